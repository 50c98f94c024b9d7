//! A table that exists is found, whatever other sessions do.

use super::*;

#[tokio::test(start_paused = true)]
async fn a_statement_waits_or_is_refused_but_never_misses_a_table_that_exists() {
    let server = start(&Disk::memory(), "16.0.1.1").await;
    let other = &mut login(&server, "sa", "").await.unwrap();
    run(other, "CREATE DATABASE shop; CREATE TABLE shop.dbo.t (id int);").await.fine();
    run(other, "CREATE DATABASE copy; CREATE TABLE copy.dbo.kept (id int);").await.fine();
    let old = &mut login(&server, "sa", "").await.unwrap();
    let statements = [
        "SELECT COUNT(*) FROM shop.dbo.t",
        "SELECT COUNT(*) FROM SHOP..T AS a JOIN shop.dbo.later AS b ON a.id = b.id",
        "INSERT INTO shop.dbo.later SELECT id FROM shop.dbo.t",
        "UPDATE shop.dbo.later SET id = 2 WHERE id IN (SELECT id FROM shop.dbo.t)",
        "UPDATE l SET id = 3 FROM shop.dbo.later AS l",
        "DELETE l FROM shop.dbo.later AS l WHERE l.id = 3",
        "SELECT id INTO #ids FROM shop.dbo.later; DROP TABLE #ids",
        "DECLARE @n int = (SELECT COUNT(*) FROM shop.dbo.later)",
        "SELECT id INTO #ids FROM shop.dbo.t; DELETE FROM shop.dbo.later WHERE id IN (SELECT id FROM #ids); DROP TABLE #ids",
        "CREATE TABLE #ids (id int); UPDATE #ids SET id = (SELECT MAX(id) FROM shop.dbo.t); DROP TABLE #ids",
        "DECLARE @ids TABLE (id int); INSERT INTO @ids SELECT id FROM shop.dbo.t; SELECT * FROM @ids",
        "INSERT INTO copy.dbo.kept SELECT id FROM shop.dbo.t",
        "INSERT INTO copy.dbo.kept SELECT id FROM shop.dbo.t WHERE id NOT IN (SELECT id FROM copy.dbo.kept)",
        "DELETE FROM copy.dbo.kept WHERE id IN (SELECT id FROM shop.dbo.t)",
        "UPDATE copy.dbo.kept SET id = (SELECT MAX(id) FROM shop.dbo.t)",
        "UPDATE k SET id = t.id FROM copy.dbo.kept AS k JOIN shop.dbo.t AS t ON t.id = k.id",
        "SELECT @@SERVERNAME, DB_NAME(), (SELECT COUNT(*) FROM sys.databases), COUNT(*) FROM shop.dbo.t",
        "IF EXISTS (SELECT 1 FROM shop.dbo.t) PRINT 'some'",
        "EXEC (N'USE shop; SELECT COUNT(*) FROM [dbo].[t]')",
        "EXEC shop.sys.sp_executesql N'SELECT COUNT(*) FROM dbo.t'",
        "WITH c AS (SELECT id FROM shop.dbo.t) SELECT COUNT(*) FROM c",
        "USE shop; SELECT COUNT(*) FROM later WITH (NOLOCK); USE master",
    ];
    run(old, statements[0]).await.fine();
    for meanwhile in [
        "CREATE TABLE shop.dbo.later (id int)",
        "BEGIN TRANSACTION; INSERT INTO shop.dbo.t VALUES (1)",
        "ALTER TABLE shop.dbo.t ADD more int",
        "ROLLBACK",
        "BACKUP DATABASE shop TO DISK = N'shop'; RESTORE DATABASE shop FROM DISK = N'shop' WITH REPLACE",
    ] {
        run(other, meanwhile).await.fine();
        let new = &mut login(&server, "sa", "").await.unwrap();
        for session in [&mut *old, new] {
            for sql in statements {
                let numbers = run(session, &format!("SET LOCK_TIMEOUT 100; {sql}")).await.numbers();
                assert!(!numbers.contains(&208), "after {meanwhile}: {sql}");
            }
        }
    }
}
