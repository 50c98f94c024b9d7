//! The rows that describe a backup set (SQL Server docs, "RESTORE HEADERONLY", "RESTORE
//! FILELISTONLY", "backupset").
//!
//! Some types and the spelling of `FileId` differ from the documentation. They agree with what the
//! emulator msduck says it has captured from SQL Server 2022.

use super::{int, lsn, maybe, present, text};
use crate::{
    backup::file::{Header, Kind, Label},
    clock::SECOND,
    store::whole::FIRST_SIZE,
    value::{Column, Output, SqlType, Value},
    version,
};
use uuid::Uuid;

const SETS: &str = "BackupName nvarchar(128), BackupDescription nvarchar(255), BackupType \
                    tinyint, ExpirationDate datetime, Compressed tinyint, Position smallint, \
                    DeviceType tinyint, UserName nvarchar(128), ServerName nvarchar(128), \
                    DatabaseName nvarchar(128), DatabaseVersion int, DatabaseCreationDate \
                    datetime, BackupSize bigint, FirstLSN numeric(25,0), LastLSN numeric(25,0), \
                    CheckpointLSN numeric(25,0), DatabaseBackupLSN numeric(25,0), BackupStartDate \
                    datetime, BackupFinishDate datetime, SortOrder smallint, CodePage smallint, \
                    UnicodeLocaleId int, UnicodeComparisonStyle int, CompatibilityLevel tinyint, \
                    SoftwareVendorId int, SoftwareVersionMajor int, SoftwareVersionMinor int, \
                    SoftwareVersionBuild int, MachineName nvarchar(128), Flags int, BindingID \
                    uniqueidentifier, RecoveryForkID uniqueidentifier, Collation nvarchar(128), \
                    FamilyGUID uniqueidentifier, HasBulkLoggedData bit, IsSnapshot bit, \
                    IsReadOnly bit, IsSingleUser bit, HasBackupChecksums bit, IsDamaged bit, \
                    BeginsLogChain bit, HasIncompleteMetaData bit, IsForceOffline bit, IsCopyOnly \
                    bit, FirstRecoveryForkID uniqueidentifier, ForkPointLSN numeric(25,0), \
                    RecoveryModel nvarchar(60), DifferentialBaseLSN numeric(25,0), \
                    DifferentialBaseGUID uniqueidentifier, BackupTypeDescription nvarchar(128), \
                    BackupSetGUID uniqueidentifier, CompressedBackupSize bigint, Containment \
                    tinyint, KeyAlgorithm nvarchar(32), EncryptorThumbprint varbinary(20), \
                    EncryptorType nvarchar(32), LastValidRestoreTime datetime >=16, TimeZone \
                    smallint >=16, CompressionAlgorithm nvarchar(32) >=16";
const FILES: &str = "LogicalName nvarchar(128), PhysicalName nvarchar(260), Type nchar(1), \
                     FileGroupName nvarchar(128), Size bigint, MaxSize bigint, FileId bigint, \
                     CreateLSN numeric(25,0), DropLSN numeric(25,0), UniqueId uniqueidentifier, \
                     ReadOnlyLSN numeric(25,0), ReadWriteLSN numeric(25,0), BackupSizeInBytes \
                     bigint, SourceBlockSize int, FileGroupId int, LogGroupGUID uniqueidentifier, \
                     DifferentialBaseLSN numeric(25,0), DifferentialBaseGUID uniqueidentifier, \
                     IsReadOnly bit, IsPresent bit, TDEThumbprint varbinary(20), SnapshotUrl \
                     nvarchar(336)";

const LABEL: &str = "MediaName nvarchar(128), MediaSetId uniqueidentifier, FamilyCount int, \
                     FamilySequenceNumber int, MediaFamilyId uniqueidentifier, \
                     MediaSequenceNumber int, MediaLabelPresent tinyint, MediaDescription \
                     nvarchar(255), SoftwareName nvarchar(128), SoftwareVendorId int, MediaDate \
                     datetime, Mirror_Count int, IsCompressed bit";

/// About what the labels of a backup add to its content, in bytes.
const LABELS: u64 = 1_024;

fn columns(list: &str, major: u32) -> Vec<Column> {
    present(list, major)
        .iter()
        .map(|(_, name, kind)| Column { name: name.clone(), kind: *kind, nullable: true })
        .collect()
}

pub(super) fn device_type(name: &str) -> Value {
    int(if name.starts_with("s3://") { 9 } else { 2 })
}

/// The answer to RESTORE LABELONLY (SQL Server docs, the page of that name).
pub fn label(label: &Label, major: u32) -> Output {
    let Label { header, media, stripe, .. } = label;
    let id = if media.id.is_nil() { header.set } else { media.id };
    let row = vec![
        maybe(media.name.as_ref(), text),
        Value::Guid(id),
        int(label.stripes as i64),
        int(*stripe as i64 + 1),
        Value::Guid(Uuid::from_u128(id.as_u128() ^ (*stripe as u128 + 1))),
        int(1),
        int(0),
        Value::Null,
        text("Microsoft SQL Server"),
        int(4_608),
        value(header, "BackupStartDate", SqlType::DateTime),
        int(1),
        Value::Bit(header.order.compressed),
    ];
    Output::Rows { rows: vec![row], columns: columns(LABEL, major) }
}

/// The answer to RESTORE HEADERONLY. Each set comes with its number. A set that is cut off has a
/// row without values, as administrators know it from SQL Server. That is not documented.
pub fn sets(sets: &[(usize, Option<&Header>)], device: &str, major: u32) -> Output {
    let columns = columns(SETS, major);
    let row = |(number, header): &(usize, Option<&Header>)| {
        let cell = |column: &Column| match column.name.as_str() {
            "Position" => int(*number as i64),
            "DeviceType" => device_type(device),
            "BackupName" if header.is_none() => text("*** INCOMPLETE ***"),
            name => maybe(*header, |header| value(header, name, column.kind)),
        };
        columns.iter().map(cell).collect()
    };
    Output::Rows { rows: sets.iter().map(row).collect(), columns }
}

/// The value of a column of RESTORE HEADERONLY or of `backupset`. Times are local, in whole
/// seconds.
pub(super) fn value(header: &Header, column: &str, kind: SqlType) -> Value {
    let (order, chain, [major, minor, build, _]) =
        (&header.order, &header.chain, version::parts(&header.version));
    let time = |at: i64| Value::DateTime(header.local(at) / SECOND * SECOND);
    let (log, base) =
        (order.kind == Kind::Log, chain.base.filter(|_| order.kind == Kind::Differential));
    let (number, letter, words) = match order.kind {
        Kind::Full => (1, "D", "Database"),
        Kind::Differential => (5, "I", "Database Differential"),
        Kind::Log => (2, "L", "Transaction Log"),
    };
    match column {
        "BackupName" | "name" => maybe(order.name.as_ref(), text),
        "BackupDescription" | "description" => maybe(order.description.as_ref(), text),
        "BackupType" => int(number),
        "type" => text(letter),
        "BackupTypeDescription" => text(words),
        "Compressed" => int(order.compressed),
        "CompressionAlgorithm" | "compression_algorithm" if order.compressed => text("MS_XPRESS"),
        "KeyAlgorithm" | "key_algorithm" => {
            maybe(order.encryptor.as_ref(), |it| text(&it.algorithm))
        }
        "EncryptorThumbprint" | "encryptor_thumbprint" => {
            maybe(order.encryptor.as_ref(), |it| Value::Binary(it.thumbprint.clone()))
        }
        "EncryptorType" | "encryptor_type" if order.encryptor.is_some() => text("CERTIFICATE"),
        "UserName" | "user_name" => text(&order.user),
        "ServerName" | "MachineName" | "server_name" | "machine_name" => text(&header.server),
        "DatabaseName" | "database_name" => text(&header.database),
        "DatabaseVersion" | "database_version" => int(version::of_files(&header.version)),
        "DatabaseCreationDate" | "database_creation_date" => time(header.created),
        "BackupSize" | "CompressedBackupSize" => int((header.size + LABELS) as i64),
        "backup_size" | "compressed_backup_size" => Value::Decimal((header.size + LABELS).into()),
        "FirstLSN" | "first_lsn" | "CheckpointLSN" | "checkpoint_lsn" => lsn(header.first),
        "LastLSN" | "last_lsn" => lsn(header.last),
        "DatabaseBackupLSN" | "database_backup_lsn" => {
            chain.base.map_or(Value::Decimal(0), |base| lsn(base.lsn))
        }
        "BackupStartDate" | "backup_start_date" => time(header.started),
        "BackupFinishDate" | "backup_finish_date" => time(header.finished),
        "LastValidRestoreTime" | "last_valid_restore_time" if log => {
            maybe(header.last_commit, time)
        }
        "TimeZone" | "time_zone" => int(header.zone / (15 * 60 * SECOND)),
        "SortOrder" | "sort_order" => int(52),
        "CodePage" | "code_page" => int(0),
        "Containment" => int(chain.settings.is_contained),
        "UnicodeLocaleId" | "unicode_locale" => int(1_033),
        "UnicodeComparisonStyle" | "unicode_compare_style" => int(196_609),
        "CompatibilityLevel" | "compatibility_level" => int(major * 10),
        "SoftwareVendorId" | "software_vendor_id" => int(4_608),
        "SoftwareVersionMajor" | "software_major_version" => int(major),
        "SoftwareVersionMinor" | "software_minor_version" => int(minor),
        "SoftwareVersionBuild" | "software_build_version" => int(build),
        "Flags" | "flags" => int(if order.checksum { 16 } else { 0 }),
        "BindingID" | "database_guid" => Value::Guid(chain.guid),
        "FamilyGUID" | "family_guid" => Value::Guid(chain.family),
        "BackupSetGUID" | "backup_set_uuid" => Value::Guid(header.set),
        "FirstRecoveryForkID" | "first_recovery_fork_guid" => {
            Value::Guid(chain.fork_before(header.first))
        }
        "RecoveryForkID" | "last_recovery_fork_guid" => Value::Guid(chain.fork_before(header.last)),
        "ForkPointLSN" | "fork_point_lsn" => maybe(chain.fork_point(header.first), lsn),
        "Collation" | "collation_name" => text(&header.collation),
        "HasBackupChecksums" | "has_backup_checksums" => Value::Bit(order.checksum),
        "BeginsLogChain" | "begins_log_chain" => Value::Bit(log && chain.log_backup.is_none()),
        "IsForceOffline" | "is_force_offline" => Value::Bit(order.is_tail),
        "IsDamaged" | "is_damaged" => Value::Bit(order.is_damaged),
        "IsReadOnly" | "is_readonly" => Value::Bit(chain.settings.is_read_only),
        "IsSingleUser" | "is_single_user" => Value::Bit(chain.settings.user_access == 1),
        "RecoveryModel" | "recovery_model" if chain.settings.is_bulk_logged => text("BULK-LOGGED"),
        "IsCopyOnly" | "is_copy_only" => Value::Bit(order.copy_only),
        "RecoveryModel" | "recovery_model" => {
            text(if header.full_recovery { "FULL" } else { "SIMPLE" })
        }
        "DifferentialBaseLSN" | "differential_base_lsn" => maybe(base, |base| lsn(base.lsn)),
        "DifferentialBaseGUID" | "differential_base_guid" => {
            maybe(base, |base| Value::Guid(base.set))
        }
        _ if kind == SqlType::Bit => Value::Bit(false),
        _ => Value::Null,
    }
}

/// The answer to RESTORE FILELISTONLY.
pub fn files(header: &Header, major: u32, grown_log_bytes: u64) -> Output {
    let (chain, none) = (&header.chain, || Value::Decimal(0));
    let rows = chain.files(&header.paths).into_iter().zip(1_u8..).map(|(file, id)| {
        let data = !file.is_log;
        let base = chain.base.filter(|_| data);
        let grown = if data { 0 } else { grown_log_bytes };
        vec![
            text(file.name),
            text(file.path),
            text(if data { "D" } else { "L" }),
            maybe(data.then_some("PRIMARY"), text),
            int(if id == 1 { header.data_size } else { FIRST_SIZE + grown } as i64),
            int(if data { 35_184_372_080_640_i64 } else { 2 << 40 }),
            int(id),
            file.added.map_or_else(none, lsn),
            none(),
            Value::Guid(Uuid::from_u128(chain.family.as_u128() ^ u128::from(id))),
            none(),
            none(),
            int(if id > 2 || data == (header.order.kind == Kind::Log) {
                0
            } else {
                header.size as i64
            }),
            int(4_096),
            int(data),
            Value::Null,
            base.map_or_else(none, |base| lsn(base.lsn)),
            Value::Guid(base.map(|base| base.set).unwrap_or_default()),
            Value::Bit(false),
            Value::Bit(true),
            maybe(chain.key.clone(), |key| Value::Binary(key.thumbprint)),
            Value::Null,
        ]
    });
    Output::Rows { rows: rows.collect(), columns: columns(FILES, major) }
}
