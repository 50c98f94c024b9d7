//! Statements that tools and scripts send to a server: Management Studio's library, Ansible roles,
//! courses.

use super::*;
use crate::catalog::Hold;
use std::time::Duration;

#[tokio::test]
async fn select_into_makes_a_table_of_what_a_view_of_the_server_shows() {
    let mut session = sa().await;
    let sql = "SELECT d.name, d.database_id, d.create_date, 1 AS one INTO #d FROM master.sys.databases AS d WHERE d.database_id < 3;
        SELECT @@ROWCOUNT; SELECT d.name FROM #d AS d WHERE d.create_date > '2000-01-01' AND d.one = 1 ORDER BY d.database_id;
        SELECT OBJECT_ID(N'tempdb..#d'); DROP TABLE #d; SELECT OBJECT_ID(N'tempdb..#d')";
    let answer = run(&mut session, sql).await.fine();
    let shown: Vec<Vec<String>> = answer
        .sets
        .iter()
        .map(|(_, rows)| rows.iter().flatten().map(super::shown).collect())
        .collect();
    assert_eq!(
        (&shown[0], &shown[1]),
        (&vec!["2".to_string()], &vec!["master".to_string(), "tempdb".into()])
    );
    assert_ne!(shown[2], ["NULL"]);
    assert_eq!(shown[3], ["NULL"]);
    run(&mut session, "SELECT name INTO #none FROM sys.databases WHERE 1 = 0").await.fine();
    assert_eq!(run(&mut session, "SELECT COUNT(*) FROM #none").await.row(), ["0"]);
    assert_eq!(
        run(&mut session, "SELECT name INTO #none FROM sys.databases").await.numbers(),
        [2714]
    );
    assert_eq!(
        run(&mut session, "SELECT COUNT(*) INTO #unnamed FROM sys.databases").await.numbers(),
        [1038]
    );
    run(&mut session, "CREATE DATABASE shop; SELECT 1 AS a INTO shop.dbo.t UNION ALL SELECT 2")
        .await
        .fine();
    assert_eq!(run(&mut session, "SELECT SUM(a) FROM shop.dbo.t").await.row(), ["3"]);
}

#[tokio::test]
async fn rows_of_views_functions_and_other_databases_are_inserted() {
    let mut session = sa().await;
    run(&mut session, "CREATE DATABASE shop").await.fine();
    run(&mut session, "USE shop; CREATE TABLE t (name nvarchar(128), n int IDENTITY(1,1))")
        .await
        .fine();
    run(&mut session, "INSERT INTO t (name) SELECT name FROM sys.databases WHERE database_id < 3")
        .await
        .fine();
    run(&mut session, "INSERT INTO t (name) VALUES (DB_NAME()), (NULL)").await.fine();
    run(
        &mut session,
        "CREATE TABLE #t (name nvarchar(128)); INSERT #t SELECT name FROM shop.dbo.t",
    )
    .await
    .fine();
    let sql = "SELECT ISNULL(name, N'-') + CAST(n AS varchar(9)) FROM t ORDER BY n";
    assert_eq!(run(&mut session, sql).await.column(), ["master1", "tempdb2", "shop3", "-4"]);
    assert_eq!(run(&mut session, "SELECT COUNT(*), COUNT(name) FROM #t").await.row(), ["4", "3"]);
    assert_eq!(
        run(&mut session, "INSERT INTO t (name) SELECT name, 1 FROM sys.databases").await.numbers(),
        [109]
    );
}

#[tokio::test]
async fn a_table_variable_lives_as_long_as_its_batch() {
    let mut session = sa().await;
    let sql = "DECLARE @i int = 0; WHILE @i < 3 BEGIN DECLARE @t TABLE (id int PRIMARY KEY, name sysname NULL);
        SET @i = @i + 1; INSERT INTO @t (id) VALUES (@i); END;
        EXEC (N'DECLARE @t TABLE (other int); INSERT INTO @t VALUES (7); SELECT other FROM @t');
        UPDATE t SET name = N'x' FROM @t AS t WHERE t.id = 2; SELECT COUNT(*), COUNT(t.name) FROM @t AS t";
    let answer = run(&mut session, sql).await.fine();
    assert_eq!(answer.sets[0].1, [[Value::Int(7)]]);
    assert_eq!(answer.sets[1].1, [[Value::Int(3), Value::Int(1)]]);
    assert_eq!(run(&mut session, "SELECT * FROM @t").await.numbers(), [137]);
    run(&mut session, "DECLARE @t TABLE (name int); INSERT INTO @t VALUES (1)").await.fine();
}

#[tokio::test]
async fn who_enters_a_database_is_known_from_any_other() {
    let server = server().await;
    let mut sa = login(&server, "sa", "").await.unwrap();
    run(&mut sa, "CREATE DATABASE shop; CREATE DATABASE other").await.fine();
    run(&mut sa, &format!("CREATE LOGIN app WITH PASSWORD = N'{PASSWORD}'")).await.fine();
    run(&mut sa, "USE shop; CREATE USER app FOR LOGIN app").await.fine();
    let sql = "SELECT HAS_DBACCESS(N'Shop'), HAS_DBACCESS(N'other'), HAS_DBACCESS(N'master'), \
               HAS_DBACCESS(N'none')";
    assert_eq!(run(&mut sa, sql).await.row(), ["1", "1", "1", "NULL"]);
    let mut app = login(&server, "app", "").await.unwrap();
    assert_eq!(run(&mut app, sql).await.row(), ["1", "0", "1", "NULL"]);
}

#[tokio::test]
async fn certificates_are_exchanged_in_files() {
    let disk = Disk::memory();
    let (one, two) = (start(&disk, "16.0.4225.2").await, server().await);
    let mut a = login(&one, "sa", "").await.unwrap();
    let export =
        "CREATE MASTER KEY ENCRYPTION BY PASSWORD = N'Key-1-word'; CREATE CERTIFICATE own WITH SUBJECT = N'own';
        BACKUP CERTIFICATE own TO FILE = N'/var/opt/mssql/data/own.cer'
        WITH PRIVATE KEY (FILE = N'/var/opt/mssql/data/own.pvk', ENCRYPTION BY PASSWORD = N'File-1-word')";
    run(&mut a, export).await.fine();
    let again = "BACKUP CERTIFICATE own TO FILE = N'/var/opt/mssql/data/own.cer'";
    assert_eq!(run(&mut a, again).await.numbers(), [15_240]);
    // Administrators copy the files from one machine to the other.
    for file in ["own.cer", "own.pvk"] {
        two.instance.config().disk.write(file, &disk.read(file).unwrap().unwrap()).unwrap();
    }
    let mut b = login(&two, "sa", "").await.unwrap();
    let import = |password: &str| {
        format!(
            "CREATE CERTIFICATE theirs FROM FILE = N'own.cer' WITH PRIVATE KEY (FILE = \
             N'own.pvk', DECRYPTION BY PASSWORD = N'{password}')"
        )
    };
    run(&mut b, "CREATE MASTER KEY ENCRYPTION BY PASSWORD = N'Key-2-word'").await.fine();
    assert_eq!(run(&mut b, &import("File-2-word")).await.numbers(), [15_297]);
    run(&mut b, &import("File-1-word")).await.fine();
    let thumbprint = "SELECT CONVERT(varchar(50), thumbprint, 1) FROM sys.certificates";
    assert_eq!(run(&mut a, thumbprint).await.row(), run(&mut b, thumbprint).await.row());
    assert_eq!(run(&mut b, "CREATE CERTIFICATE x FROM FILE = N'x.cer'").await.numbers(), [15_208]);
}

#[tokio::test]
async fn msdb_remembers_every_backup() {
    let mut session = sa().await;
    let asked = "SELECT b.type FROM msdb.dbo.backupset AS b WHERE b.database_name = N'shop' ORDER \
                 BY b.backup_set_id";
    run(&mut session, "CREATE DATABASE shop; ALTER DATABASE shop SET RECOVERY FULL").await.fine();
    assert!(run(&mut session, asked).await.column().is_empty());
    run(&mut session, "BACKUP DATABASE shop TO DISK = N'NUL'; BACKUP LOG shop TO DISK = N'NUL'")
        .await
        .fine();
    assert_eq!(run(&mut session, asked).await.column(), ["D", "L"]);
    assert_eq!(run(&mut session, "USE msdb; SELECT COUNT(*) FROM backupset").await.row(), ["2"]);
    assert_eq!(
        run(&mut session, "USE shop; SELECT COUNT(*) FROM dbo.backupset").await.numbers(),
        [208]
    );
}

#[tokio::test(start_paused = true)]
async fn a_full_backup_takes_its_time_and_is_seen_meanwhile() {
    let server = server().await;
    server
        .instance
        .faults()
        .set(|switches| switches.backups_take = (Duration::from_secs(60), Duration::from_secs(60)));
    let (mut session, mut other) =
        (login(&server, "sa", "").await.unwrap(), login(&server, "sa", "").await.unwrap());
    run(&mut session, "CREATE DATABASE shop").await.fine();
    let backup = tokio::spawn(async move {
        run(&mut session, "BACKUP DATABASE shop TO DISK = N'NUL'").await.fine()
    });
    let runs =
        "SELECT COUNT(*) FROM sys.dm_exec_requests AS q WHERE q.command = N'BACKUP DATABASE'";
    tokio::time::sleep(Duration::from_secs(59)).await;
    assert_eq!(run(&mut other, runs).await.row(), ["1"]);
    backup.await.unwrap();
    assert_eq!(run(&mut other, runs).await.row(), ["0"]);
}

#[tokio::test]
async fn a_backup_into_a_folder_that_is_not_there_is_3201() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(&Disk::Folder(folder.path().into()), "16.0.4225.2").await;
    let mut session = login(&server, "sa", "").await.unwrap();
    run(&mut session, "CREATE DATABASE shop").await.fine();
    let to = |place: &str| format!("BACKUP DATABASE shop TO DISK = N'{place}'");
    assert_eq!(run(&mut session, &to("/no/such/folder/shop.bak")).await.numbers(), [3201, 3013]);
    for place in [
        "shop.bak",
        "/var/opt/mssql/data/shop.bak",
        folder.path().join("shop.bak").to_str().unwrap(),
    ] {
        run(&mut session, &to(place)).await.fine();
    }
}

#[tokio::test]
async fn a_login_that_is_disabled_locked_or_expired_is_told_so_when_its_password_is_right() {
    let server = server().await;
    let mut sa = login(&server, "sa", "").await.unwrap();
    run(
        &mut sa,
        &format!(
            "CREATE LOGIN app WITH PASSWORD = N'{PASSWORD}' MUST_CHANGE, CHECK_EXPIRATION = ON"
        ),
    )
    .await
    .fine();
    let refused = async || login(&server, "app", "").await.err().map(|message| message.number);
    assert_eq!(run(&mut sa, "ALTER LOGIN app WITH CHECK_POLICY = OFF").await.numbers(), [15_128]);
    assert_eq!(refused().await, Some(18_488));
    run(&mut sa, &format!("ALTER LOGIN app WITH PASSWORD = N'{PASSWORD}'")).await.fine();
    assert_eq!(refused().await, None);
    server.catalog.hold_login("app", Hold::Expired).unwrap();
    assert_eq!(refused().await, Some(18_487));
    server.catalog.hold_login("app", Hold::Locked).unwrap();
    assert_eq!(refused().await, Some(18_486));
    assert_eq!(
        run(
            &mut sa,
            "SELECT LOGINPROPERTY(N'app', 'IsLocked'), LOGINPROPERTY(N'app', 'IsExpired')"
        )
        .await
        .row(),
        ["1", "0"]
    );
    run(
        &mut sa,
        &format!("ALTER LOGIN app WITH PASSWORD = N'{PASSWORD}' UNLOCK; ALTER LOGIN app DISABLE"),
    )
    .await
    .fine();
    assert_eq!(refused().await, Some(18_470));
    let wrong = LoginRequest {
        user: "app".into(),
        password: "Secret-2-word".into(),
        ..LoginRequest::default()
    };
    assert_eq!(Backend::login(&server, wrong).await.err().unwrap().number, 18_456);
}

#[tokio::test]
async fn an_error_inside_exec_jumps_to_the_catch_around_it() {
    let mut session = sa().await;
    let sql = "BEGIN TRY EXEC (N'PRINT N''a''; KILL 29999; SELECT 1'); SELECT 2; END TRY BEGIN \
               CATCH SELECT ERROR_NUMBER(); END CATCH";
    let answer = run(&mut session, sql).await.fine();
    assert_eq!(
        answer.sets.iter().map(|(_, rows)| rows.clone()).collect::<Vec<_>>(),
        [vec![vec![Value::Int(6106)]]]
    );
}

#[tokio::test]
async fn the_version_is_one_number_and_databases_have_all_their_columns() {
    let mut session = sa().await;
    let sql = "SELECT @@MICROSOFTVERSION / 0x01000000, @@MICROSOFTVERSION & 0xFFFF, \
               d.is_trustworthy_on, d.target_recovery_time_in_seconds, d.is_ledger_on, \
               d.physical_database_name FROM sys.databases AS d WHERE d.name = N'master'";
    assert_eq!(run(&mut session, sql).await.row(), ["16", "4225", "0", "60", "0", "master"]);
}

#[tokio::test]
async fn a_listener_is_an_entry_of_the_catalog_with_an_address_that_is_offline() {
    let (_server, mut session) = super::groups::grouped().await;
    let on = "ALTER AVAILABILITY GROUP ag1";
    let add = format!(
        "{on} ADD LISTENER N'ag1-listener' (WITH IP ((N'192.168.122.148', N'255.255.255.0'), \
         (N'2001::7')), PORT = 1434)"
    );
    run(&mut session, &add).await.fine();
    assert_eq!(run(&mut session, &add).await.numbers(), [19_477]);
    let shown = "SELECT l.dns_name, l.port, a.ip_subnet_mask, a.network_subnet_ip, a.network_subnet_prefix_length, a.state_desc
        FROM sys.availability_group_listeners AS l JOIN sys.availability_groups AS g ON g.group_id = l.group_id
        JOIN sys.availability_group_listener_ip_addresses AS a ON a.listener_id = l.listener_id WHERE a.ip_address = N'192.168.122.148'";
    let row = ["ag1-listener", "1434", "255.255.255.0", "192.168.122.0", "24", "OFFLINE"];
    assert_eq!(run(&mut session, shown).await.row(), row);
    run(&mut session, "ALTER AVAILABILITY GROUP ag1 MODIFY LISTENER 'ag1-listener' (PORT = 1435)")
        .await
        .fine();
    let wrong = [
        ("MODIFY LISTENER 'ag1-listener' (PORT = 1435)", 19_468),
        ("MODIFY LISTENER 'ag1-listener' (PORT = 65536)", 19_482),
        ("MODIFY LISTENER 'ag1-listener' (ADD IP ('10.0.0.256', '255.255.255.0'))", 19_483),
        ("MODIFY LISTENER 'ag1-listener' (ADD IP ('2001::0007'))", 19_484),
        ("MODIFY LISTENER 'other' (PORT = 1433)", 19_469),
        ("REMOVE LISTENER 'other'", 19_469),
        ("ADD LISTENER 'other' (WITH DHCP)", 40_517),
    ];
    for (statement, number) in wrong {
        assert_eq!(
            run(&mut session, &format!("{on} {statement}")).await.numbers(),
            [number],
            "{statement}"
        );
    }
    run(&mut session, "ALTER AVAILABILITY GROUP ag1 REMOVE LISTENER 'AG1-Listener'").await.fine();
    assert_eq!(
        run(&mut session, "SELECT COUNT(*) FROM sys.availability_group_listeners").await.row(),
        ["0"]
    );
    let long =
        format!("{on} ADD LISTENER N'{}' (WITH IP ((N'10.0.0.9', N'0.0.0.0')))", "l".repeat(64));
    assert_eq!(run(&mut session, &long).await.numbers(), [19_485]);
}

/// `templates/configure_listener.j2` of linux-system-roles/mssql, shortened. It runs through
/// sqlcmd, where "x" is a string.
#[tokio::test]
async fn red_hats_role_changes_a_listener_through_dynamic_sql() {
    let server = server().await;
    let mut session = login(&server, "sa", "").await.unwrap();
    run(&mut session, super::groups::SETUP).await.fine();
    let create = format!(
        "{} LISTENER N'ag1-listener' (WITH IP (('10.0.0.9', '255.255.255.0')))",
        super::groups::CREATE
    );
    run(&mut session, &create).await.fine();
    let sql = r#"DECLARE @ListenerName VARCHAR(30) = (SELECT dns_name FROM sys.availability_group_listeners);
        IF NOT EXISTS (SELECT port FROM sys.availability_group_listeners WHERE port = '1435')
        EXEC ('ALTER AVAILABILITY GROUP ag1 MODIFY LISTENER "'+@ListenerName+'" (PORT = 1435)');
        IF NOT EXISTS (SELECT listener_id FROM sys.availability_group_listener_ip_addresses WHERE ip_address = '10.0.0.8' AND ip_subnet_mask = '255.255.255.0')
        EXEC ('ALTER AVAILABILITY GROUP ag1 MODIFY LISTENER "'+@ListenerName+'" (ADD IP ("10.0.0.8","255.255.255.0"))')"#;
    run(&mut session, sql).await.fine();
    let shown = "SELECT l.port, COUNT(*) FROM sys.availability_group_listeners AS l
        JOIN sys.availability_group_listener_ip_addresses AS a ON a.listener_id = l.listener_id GROUP BY l.port";
    assert_eq!(run(&mut session, shown).await.row(), ["1435", "2"]);
}

#[tokio::test(start_paused = true)]
async fn every_replica_lists_the_listener_and_only_the_primary_changes_it() {
    let mut replicas = super::replicas::Replicas::new("AUTOMATIC").await;
    let add = "ALTER AVAILABILITY GROUP ag ADD LISTENER 'l' (WITH IP (('10.0.0.9', '0.0.0.0')))";
    assert_eq!(replicas.numbers(1, add).await, [41_140]);
    replicas.fine(0, add).await;
    replicas
        .until(1, "SELECT dns_name, port FROM sys.availability_group_listeners", &["l", "1433"])
        .await;
}

#[tokio::test]
async fn without_a_windows_cluster_its_views_are_empty_and_the_group_is_listed() {
    let (_server, mut session) = super::groups::grouped().await;
    let nothing = [
        "dm_hadr_cluster",
        "dm_hadr_cluster_members",
        "dm_hadr_availability_replica_cluster_nodes",
        "dm_exec_session_wait_stats",
    ];
    for view in nothing {
        assert_eq!(
            run(&mut session, &format!("SELECT COUNT(*) FROM sys.{view}")).await.row(),
            ["0"],
            "{view}"
        );
    }
    let sql = "SELECT name, automated_backup_preference_desc FROM sys.availability_groups_cluster";
    assert_eq!(run(&mut session, sql).await.row(), ["ag1", "secondary"]);
    let sql = "SELECT COUNT(*), COUNT(m.mirroring_guid) FROM sys.databases AS d JOIN \
               sys.database_mirroring AS m ON m.database_id = d.database_id";
    assert_eq!(run(&mut session, sql).await.row(), ["4", "0"]);
}

/// The query with which Management Studio's library reads the properties of a server, shortened.
#[tokio::test]
async fn the_version_of_the_server_is_collected_in_a_table() {
    let mut session = sa().await;
    let sql = "create table #SVer(ID int,  Name  sysname, Internal_Value int, Value nvarchar(512))
        insert #SVer exec master.dbo.xp_msver
        if exists (select 1 from sys.all_objects where name = 'dm_os_host_info' and type = 'V' and is_ms_shipped = 1)
        begin
          insert #SVer select t.* from sys.dm_os_host_info
          CROSS APPLY (VALUES (1001, 'host_platform', 0, host_platform), (1005, 'host_sku', host_sku, ''), (1006, 'HardwareGeneration', '', '')) t(id, [name], internal_value, [value])
        end
        declare @HkeyLocal nvarchar(18) = N'HKEY_LOCAL_MACHINE', @Mode int
        exec master.dbo.xp_instance_regread @HkeyLocal, N'Software\\Microsoft\\MSSQLServer\\MSSQLServer', N'Performance', @Mode OUTPUT
        if @Mode is null begin set @Mode = 1000 end
        SELECT (select Value from #SVer where Name = N'ProductName'), (select Internal_Value from #SVer where Name = N'PhysicalMemory'),
          (select Value from #SVer where Name = N'host_platform'), (select Internal_Value from #SVer where Name = 'HardwareGeneration'), @Mode";
    assert_eq!(
        run(&mut session, sql).await.row(),
        ["Microsoft SQL Server", "4096", "Linux", "0", "1000"]
    );
    assert_eq!(run(&mut session, "EXEC xp_msver ProductVersion").await.row()[3], "16.0.4225.2");
    assert_eq!(
        run(&mut session, "INSERT #SVer (ID, Name) EXEC (N'SELECT 1')").await.numbers(),
        [109]
    );
}

/// Management Studio's library uses this expression for the dates of replicas.
#[tokio::test]
async fn a_number_beside_a_date_is_a_date() {
    let mut session = sa().await;
    let sql =
        "SELECT ISNULL(r.create_date, 0) FROM (SELECT CAST(NULL AS datetime) AS create_date) AS r";
    let answer = run(&mut session, sql).await.fine();
    assert_eq!(answer.sets[0].1, [[Value::DateTime(-2_208_988_800_000_000)]]);
}

#[tokio::test]
async fn columns_of_applied_values_are_used_like_any_others() {
    let mut session = sa().await;
    let sql = "SELECT d.name, v.kind, v.value FROM sys.databases AS d
        CROSS APPLY (VALUES ('state', d.state_desc), ('model', d.recovery_model_desc)) AS v(kind, value)
        WHERE d.database_id = 1 AND v.value <> 'OFFLINE' ORDER BY v.kind DESC";
    let answer = run(&mut session, sql).await.fine();
    let names: Vec<_> = answer.sets[0].0.iter().map(|column| column.name.as_str()).collect();
    assert_eq!(names, ["name", "kind", "value"]);
    let rows: Vec<Vec<String>> =
        answer.sets[0].1.iter().map(|row| row.iter().map(super::shown).collect()).collect();
    assert_eq!(rows, [["master", "state", "ONLINE"], ["master", "model", "SIMPLE"]]);
    let sql = "SELECT * FROM (SELECT 2 AS a) AS t CROSS APPLY (VALUES (t.a * 3)) AS u(b)";
    assert_eq!(run(&mut session, sql).await.row(), ["2", "6"]);
    let sql = "SELECT 1 FROM (SELECT 2 AS a) AS t CROSS APPLY (VALUES (1, 2)) AS u(b)";
    assert_eq!(run(&mut session, sql).await.numbers(), [8158]);
}

#[tokio::test]
async fn numbers_and_dates_are_formatted_as_in_net() {
    let mut session = sa().await;
    let formats = [
        (
            "DATEDIFF(millisecond, '2026-01-01 00:00:00', '2026-01-01 00:00:01.250') / 1000.0, \
             N'0.0'",
            "1.3",
        ),
        ("123456789, 'N'", "123,456,789.00"),
        ("1234, '#,##0'", "1,234"),
        ("-0.5, '#.##'", "-.5"),
        ("-0.04, 'F1'", "0.0"),
        ("7, '000'", "007"),
        ("CAST('2018-01-01 14:05' AS datetime2), N'hh:mm tt'", "02:05 PM"),
        (
            "CAST('2018-01-02 14:05:06.789' AS datetime2), N'yyyy-MM-dd HH:mm:ss.fff', 'en-us'",
            "2018-01-02 14:05:06.789",
        ),
        ("NULL, N'0'", "NULL"),
    ];
    for (arguments, expected) in formats {
        assert_eq!(
            run(&mut session, &format!("SELECT FORMAT({arguments})")).await.row(),
            [expected],
            "{arguments}"
        );
    }
    for (arguments, number) in [
        ("1, 'C'", 40_517),
        ("GETDATE(), 'd'", 40_517),
        ("1, 'N', 'de-de'", 40_517),
        ("'a', 'N'", 8116),
    ] {
        assert_eq!(
            run(&mut session, &format!("SELECT FORMAT({arguments})")).await.numbers(),
            [number],
            "{arguments}"
        );
    }
}

#[tokio::test]
async fn the_event_session_of_groups_is_switched_and_no_other() {
    let mut session = sa().await;
    for how in ["STATE = START", "STATE = stop", "WITH (STARTUP_STATE=ON)"] {
        run(&mut session, &format!("ALTER EVENT SESSION  AlwaysOn_health ON SERVER {how};"))
            .await
            .fine();
    }
    for statement in
        ["own ON SERVER STATE = START", "AlwaysOn_health ON SERVER ADD EVENT sqlserver.login"]
    {
        assert_eq!(
            run(&mut session, &format!("ALTER EVENT SESSION {statement}")).await.numbers(),
            [40_517]
        );
    }
}
