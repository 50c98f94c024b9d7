//! The script that restores Quorate's backups on a server without Quorate.
//!
//! It is one batch, so that nothing runs after an error. Only SQL Server can read which files a
//! backup has, so the script adds the MOVE clauses itself.

use super::url::{self, Media};
use crate::{
    model::{
        DatabaseName, GroupName, Lsn,
        backup::{BackupKind, Store},
        name::{bracket, literal},
    },
    sql::statement::recover,
};
use jiff::Timestamp;
use std::collections::BTreeSet;

pub struct PrintedDatabase {
    pub name: DatabaseName,
    /// What the names of its files begin with. By them, a later script knows the copy as its own.
    pub stem: String,
    pub moment: Timestamp,
    pub backups: Vec<PrintedBackup>,
    /// The oldest version that restores it, and the thumbprints of the certificates for that.
    pub major: u32,
    pub certificates: BTreeSet<String>,
    pub keeps_cdc: bool,
    pub enables_broker: bool,
}

pub struct PrintedBackup {
    pub kind: BackupKind,
    pub media: Media,
    pub last: Lsn,
    /// What the clock of the instance that wrote the log showed.
    pub stop: Option<Timestamp>,
}

const TABLE: &str = "\
DECLARE @backups TABLE (step int IDENTITY PRIMARY KEY, name sysname, stem nvarchar(100), kind varchar(12),
    last_lsn numeric(25, 0), stops bit, command nvarchar(max), file_list nvarchar(max));";

/// The columns are those of SQL Server docs, "RESTORE FILELISTONLY", since 2016.
const LOOP: &str = r"-- Runs these statements, with MOVE for each new file. Skips what an earlier run has restored.
DECLARE @files TABLE (LogicalName nvarchar(128), PhysicalName nvarchar(260), Type char(1), FileGroupName nvarchar(128),
    Size numeric(20, 0), MaxSize numeric(20, 0), FileId bigint, CreateLSN numeric(25, 0), DropLSN numeric(25, 0),
    UniqueId uniqueidentifier, ReadOnlyLSN numeric(25, 0), ReadWriteLSN numeric(25, 0), BackupSizeInBytes bigint,
    SourceBlockSize int, FileGroupId int, LogGroupGUID uniqueidentifier, DifferentialBaseLSN numeric(25, 0),
    DifferentialBaseGUID uniqueidentifier, IsReadOnly bit, IsPresent bit, TDEThumbprint varbinary(32), SnapshotUrl nvarchar(360));
DECLARE @step int, @name sysname, @stem nvarchar(100), @kind varchar(12), @last numeric(25, 0), @stops bit,
    @file_list nvarchar(max), @redo numeric(25, 0), @file bigint;
DECLARE @slash nchar(1) = CASE WHEN LEFT(@data_folder, 1) = N'/' THEN N'/' ELSE N'\' END;
IF RIGHT(@data_folder, 1) <> @slash SET @data_folder = @data_folder + @slash;
IF RIGHT(@log_folder, 1) <> @slash SET @log_folder = @log_folder + @slash;
WHILE EXISTS (SELECT 1 FROM @backups)
BEGIN
    SELECT TOP (1) @step = step, @name = name, @stem = stem, @kind = kind, @last = last_lsn, @stops = stops,
        @sql = command, @file_list = file_list
    FROM @backups ORDER BY step;
    DELETE FROM @backups WHERE step = @step;
    SET @redo = (SELECT redo_start_lsn FROM sys.master_files WHERE database_id = DB_ID(@name) AND file_id = 1);
    IF @redo >= @last CONTINUE;
    IF @kind = 'full' AND DB_ID(@name) IS NOT NULL
    BEGIN
        SET @message = @name + N' is incomplete, or older than this full backup. To fix: drop it, and run this again';
        THROW 50000, @message, 1;
    END;
    DELETE FROM @files;
    INSERT INTO @files EXEC (@file_list);
    WHILE EXISTS (SELECT 1 FROM @files)
    BEGIN
        SET @file = (SELECT MIN(FileId) FROM @files);
        IF NOT EXISTS (SELECT 1 FROM sys.master_files WHERE database_id = DB_ID(@name) AND file_id = @file)
            SELECT @sql = @sql + N', MOVE N''' + REPLACE(LogicalName, NCHAR(39), NCHAR(39) + NCHAR(39)) + N''' TO N'''
                + REPLACE(CASE WHEN Type = 'L' THEN @log_folder ELSE @data_folder END, NCHAR(39), NCHAR(39) + NCHAR(39))
                + @stem + N'-' + CAST(FileId AS nvarchar(20))
                + CASE WHEN Type = 'L' THEN N'.ldf' WHEN FileId = 1 THEN N'.mdf' WHEN Type = 'D' THEN N'.ndf' ELSE N'' END + NCHAR(39)
            FROM @files WHERE FileId = @file;
        DELETE FROM @files WHERE FileId = @file;
    END;
    PRINT @sql;
    EXEC (@sql);
    -- A point in time near the end of a log backup may be in that one or in the next.
    SET @redo = (SELECT redo_start_lsn FROM sys.master_files WHERE database_id = DB_ID(@name) AND file_id = 1);
    IF @stops = 1 AND @redo < @last DELETE FROM @backups WHERE name = @name;
END;";

/// `groups` are those whose folders are read.
pub fn script(store: &Store, groups: &[GroupName], databases: &[PrintedDatabase]) -> String {
    let group = groups.iter().map(GroupName::as_str).collect::<Vec<_>>().join(" and ");
    let credentials: Vec<_> = groups.iter().map(|group| credential(store, group)).collect();
    let placeholder =
        if store.provider.is_s3() { "<accessKeyId>:<secretAccessKey>" } else { "<sasToken>" };
    let each =
        |part: fn(&PrintedDatabase) -> String| databases.iter().map(part).collect::<String>();
    format!(
        "\
-- Restores backups of {group}. Set the four values below, and run all of this as sysadmin.
-- With @recover = 0 the databases stay RESTORING, and a script printed later adds newer backups.
DECLARE @secret nvarchar(max) = N'{placeholder}';
DECLARE @data_folder nvarchar(260) = CAST(SERVERPROPERTY('InstanceDefaultDataPath') AS nvarchar(260));
DECLARE @log_folder nvarchar(260) = CAST(SERVERPROPERTY('InstanceDefaultLogPath') AS nvarchar(260));
DECLARE @recover bit = 0;

SET NOCOUNT ON;
DECLARE @sql nvarchar(max), @message nvarchar(2000);
BEGIN TRY
{requirements}
-- No database is overwritten.
{guards}
{credential}

{TABLE}
{backups}
{LOOP}

-- The last step. After it, no more backups can be added.
IF @recover = 1
BEGIN
{recoveries}END
ELSE
    PRINT N'The databases are RESTORING. To open them, set @recover = 1 and run this again.';
END TRY
BEGIN CATCH
    THROW;
END CATCH;
",
        requirements = requirements(databases),
        guards = each(guard),
        credential = credentials.join("\n"),
        backups = each(backups),
        recoveries = each(recovery),
    )
}

/// THROW takes a percent sign for the beginning of a format.
fn refuse_if(condition: &str, message: &str) -> String {
    format!(
        "IF {condition}\nBEGIN\n    THROW 50000, {}, 1;\nEND;\n",
        literal(&message.replace('%', "%%"))
    )
}

fn requirements(databases: &[PrintedDatabase]) -> String {
    let major = databases.iter().map(|database| database.major).max().unwrap_or_default();
    let mut text = refuse_if(
        &format!("CAST(SERVERPROPERTY('ProductMajorVersion') AS int) < {major}"),
        &format!("The backups are from SQL Server version {major}. To fix: use a newer server"),
    );
    // Receipts come from the store, and this text is run as sysadmin.
    let is_thumbprint =
        |text: &&String| text.len() == 40 && text.chars().all(|c| c.is_ascii_hexdigit());
    let needed = databases.iter().flat_map(|database| &database.certificates).filter(is_thumbprint);
    for thumbprint in needed.collect::<BTreeSet<_>>() {
        text += &format!(
            "
-- From the files of its Secret in spec.encryption.certificates; master needs a master key:
-- CREATE CERTIFICATE [key_{thumbprint:.8}] FROM FILE = N'certificate.cer'
--     WITH PRIVATE KEY (FILE = N'private.pvk', DECRYPTION BY PASSWORD = N'<password>');
"
        );
        text += &refuse_if(
            &format!(
                "NOT EXISTS (SELECT 1 FROM master.sys.certificates WHERE thumbprint = 0x{thumbprint})"
            ),
            &format!("The backups need certificate {thumbprint}. To fix: create it in master"),
        );
    }
    text
}

/// A copy that is ahead of the backups has commits that they do not.
fn guard(PrintedDatabase { name, stem, backups, .. }: &PrintedDatabase) -> String {
    let condition = format!(
        "\
DB_ID({name}) IS NOT NULL AND NOT EXISTS (
    SELECT 1 FROM sys.databases AS d JOIN sys.master_files AS f ON f.database_id = d.database_id
    WHERE d.name = {name} AND d.state = 1 AND CHARINDEX({file}, f.physical_name) > 0
        AND ISNULL(f.redo_start_lsn, 0) <= {last})",
        name = name.literal(),
        file = literal(&format!("{stem}-1.mdf")),
        last = backups.iter().map(|backup| backup.last).max().unwrap_or_default(),
    );
    let message = format!(
        "{name} exists, and is no unfinished restore of these backups. To fix: choose another name \
         with --database and --into"
    );
    refuse_if(&condition, &message)
}

fn credential(store: &Store, group: &GroupName) -> String {
    let name = url::credential(store, group.as_str());
    let create = format!(
        "CREATE CREDENTIAL {} WITH IDENTITY = N'{}', SECRET = N'",
        bracket(&name),
        url::identity(store.provider)
    );
    format!(
        "\
-- A credential that exists is left alone. To give it another key, drop it first.
IF NOT EXISTS (SELECT 1 FROM sys.credentials WHERE name = {})
BEGIN
    IF LEFT(@secret, 1) IN (N'<', N'?')
    BEGIN
        THROW 50000, N'The key of the store is missing. To fix: set @secret, without a leading ?', 1;
    END;
    SET @sql = {}
        + REPLACE(@secret, NCHAR(39), NCHAR(39) + NCHAR(39)) + NCHAR(39);
    EXEC (@sql);
END;",
        literal(&name),
        literal(&create)
    )
}

fn backups(PrintedDatabase { name, stem, moment, backups, .. }: &PrintedDatabase) -> String {
    let mut text = format!("\n-- {} as of {moment:.0}\n", name.as_str().escape_debug());
    for PrintedBackup { kind, media, last, stop } in backups {
        let mut options = media.own_options();
        options.push("NORECOVERY".into());
        options.extend(stop.map(super::restore::stop_at));
        let what = if *kind == BackupKind::Log { "LOG" } else { "DATABASE" };
        let from = media.devices();
        text += &format!(
            "INSERT INTO @backups VALUES ({}, {}, '{kind}', {last}, {},\n    {},\n    {});\n",
            name.literal(),
            literal(stem),
            u8::from(stop.is_some()),
            literal(&format!(
                "RESTORE {what} {} FROM {from}{}",
                name.quoted(),
                media.with(options)
            )),
            literal(&format!("RESTORE FILELISTONLY FROM {from}{}", media.with(Vec::new()))),
        );
    }
    text
}

fn recovery(database: &PrintedDatabase) -> String {
    format!("    {}\n", recover(&database.name, database.keeps_cdc, database.enables_broker))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        model::backup::Provider,
        sql::{Secret, backup::take},
    };

    fn azure() -> (Store, GroupName, DatabaseName, Media) {
        let [endpoint, bucket, region, path, secret] =
            ["shop.blob.example", "backups", "", "prod", "key"].map(String::from);
        let store = Store { provider: Provider::AzureBlob, endpoint, bucket, region, path, secret };
        let media = Media::new(&store, "orders", &["a".into(), "b".into()]);
        (store, GroupName::new("orders").unwrap(), DatabaseName::new("o'rd]ers").unwrap(), media)
    }

    #[test]
    fn backups_go_to_azure_and_from_there_to_any_server() {
        let (store, group, name, media) = azure();
        let there = [
            url::set_credential(store.provider, &store.bucket_url(), &Secret::new("sv=1&sig=2")),
            take::backup(&group, 1, &name, BackupKind::Full, &media, 0, None),
            take::verify(&media),
        ];
        let moment = Timestamp::UNIX_EPOCH;
        let last = Lsn::new("37000000000100001").unwrap();
        let backup = |kind, stop| PrintedBackup { kind, media: media.clone(), last, stop };
        let database = PrintedDatabase {
            name,
            stem: "orders-1".into(),
            moment,
            backups: vec![backup(BackupKind::Full, None), backup(BackupKind::Log, Some(moment))],
            major: 15,
            certificates: ["A1".repeat(20), "no thumbprint".into()].into(),
            keeps_cdc: true,
            enables_broker: true,
        };
        // `tests/grammar` would begin a new batch at each comment.
        let back =
            script(&store, std::slice::from_ref(&group), &[database]).replace("\n-- ", "\n--- ");
        insta::assert_snapshot!(format!("{}\n{back}", there.join("\n")));
    }
}
