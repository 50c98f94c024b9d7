//! BACKUP, and the two ways to learn what a backup holds: from msdb, and from its own header.

use super::url::Media;
use crate::{
    decide::backup::receipt::Header,
    model::{
        DatabaseName, GroupName,
        backup::BackupKind,
        name::{bracket, literal},
    },
    sql::{
        Answer,
        cells::{Cells, row},
        error::guard::{NEWER_EPOCH, NOT_WRITABLE},
        facts::{AHEAD, ahead},
    },
};
use jiff::{SignedDuration, Timestamp};

/// Takes a backup of about `bytes`, if the instance still is the primary of this epoch. The
/// forwarder of a link calls itself primary, too, but cannot write: a log backup there would break
/// the chain of the group that it follows.
///
/// Without FORMAT, no file is ever overwritten. The times are taken here because msdb has only
/// whole seconds.
pub fn backup(
    group: &GroupName,
    epoch: u64,
    database: &DatabaseName,
    kind: BackupKind,
    media: &Media,
    bytes: u64,
    certificate: Option<&str>,
) -> String {
    let encryption = encryption(certificate);
    let (what, how) = match kind {
        BackupKind::Full => ("DATABASE", ""),
        BackupKind::Differential => ("DATABASE", "DIFFERENTIAL, "),
        BackupKind::Log => ("LOG", ""),
    };
    format!(
        "\
IF ISNULL(sys.fn_hadr_is_primary_replica({name}), 0) = 0 OR DATABASEPROPERTYEX({name}, N'Updateability') <> N'READ_WRITE'
BEGIN
    THROW {NOT_WRITABLE}, N'the database is not writable on this instance', 1;
END;
IF EXISTS (SELECT 1 FROM master.dbo.quorate AS q WHERE q.name = {group} AND q.epoch <> {epoch})
BEGIN
    THROW {NEWER_EPOCH}, N'there was an election meanwhile', 1;
END;
DECLARE @began datetime = GETUTCDATE();
BACKUP {what} {quoted} TO {devices}
    WITH {how}CHECKSUM, COMPRESSION, {encryption}{options};
SELECT TOP (1) s.backup_set_uuid AS BackupSetGUID, s.differential_base_guid AS DifferentialBaseGUID, s.last_recovery_fork_guid AS RecoveryForkID,
       s.first_lsn AS FirstLSN, s.last_lsn AS LastLSN, s.compressed_backup_size AS CompressedBackupSize,
       s.software_major_version AS SoftwareVersionMajor, @began AS began, GETUTCDATE() AS ended, {AHEAD}
FROM msdb.dbo.backupset AS s
JOIN msdb.dbo.backupmediafamily AS f ON f.media_set_id = s.media_set_id
WHERE f.physical_device_name = {first}
ORDER BY s.backup_set_id DESC;",
        name = database.literal(),
        quoted = database.quoted(),
        group = group.literal(),
        devices = media.devices(),
        options = media.backup_options(bytes),
        first = literal(media.urls.first().map_or("", String::as_str)),
    )
}

fn encryption(certificate: Option<&str>) -> String {
    certificate.map_or_else(String::new, |name| {
        format!("ENCRYPTION (ALGORITHM = AES_256, SERVER CERTIFICATE = {}), ", bracket(name))
    })
}

/// Backs up the log of a database that was just recovered. It first leaves the group `leaves`,
/// because a commit quorum closes a database that has no copies (error 988).
pub fn log_for_join(
    leaves: Option<&GroupName>,
    database: &DatabaseName,
    media: &Media,
    certificate: Option<&str>,
) -> String {
    let quoted = database.quoted();
    let leave = leaves.map_or_else(String::new, |group| {
        format!("ALTER AVAILABILITY GROUP {} REMOVE DATABASE {quoted};\n", group.quoted())
    });
    format!(
        "{leave}BACKUP LOG {quoted} TO {}\n    WITH CHECKSUM, COMPRESSION, {}{};",
        media.devices(),
        encryption(certificate),
        media.backup_options(0)
    )
}

pub fn read_backup(answer: &Answer) -> Result<Header, String> {
    let row = row(answer, 0)?;
    described(&row, row.timestamp("began")?, row.timestamp("ended")?, ahead(&row)?)
}

/// Reads all of a backup of Quorate.
pub fn verify(media: &Media) -> String {
    format!("RESTORE VERIFYONLY FROM {}{};", media.devices(), media.with(media.own_options()))
}

pub fn header(media: &Media) -> String {
    format!(
        "RESTORE HEADERONLY FROM {}{};\nSELECT {AHEAD};",
        media.devices(),
        media.with(Vec::new())
    )
}

/// A header has local times, cut to seconds. All instances of a group are in one time zone.
pub fn read_header(answer: &Answer) -> Result<Header, String> {
    let ahead = ahead(&row(answer, 1)?)?;
    let row = row(answer, 0)?;
    let utc = |column: &str, more: i64| {
        row.timestamp(column)?
            .checked_add(SignedDuration::from_secs(more - ahead))
            .map_err(|error| error.to_string())
    };
    described(&row, utc("BackupStartDate", 0)?, utc("BackupFinishDate", 1)?, ahead)
}

fn described(
    row: &Cells<'_>,
    began: Timestamp,
    ended: Timestamp,
    ahead: i64,
) -> Result<Header, String> {
    Ok(Header {
        broker: None,
        certificates: Vec::new(),
        set: row.word("BackupSetGUID")?,
        base: row.word("DifferentialBaseGUID")?,
        fork: row.word("RecoveryForkID")?,
        first: row.position("FirstLSN")?.ok_or("the backup has no first LSN")?,
        last: row.position("LastLSN")?.ok_or("the backup has no last LSN")?,
        bytes: row.amount("CompressedBackupSize")?,
        major: u32::try_from(row.amount("SoftwareVersionMajor")?).unwrap_or(u32::MAX),
        began,
        ended,
        ahead,
    })
}
