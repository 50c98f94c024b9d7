//! What a file of unknown origin holds (SQL Server docs, "RESTORE LABELONLY" and "RESTORE
//! HEADERONLY"). Both statements read a single stripe.

use super::url::Media;
use crate::{
    model::{backup::BackupKind, backup_set::BackupSet},
    sql::{
        Answer,
        cells::{row, rows},
        facts::{AHEAD, ahead},
    },
};
use jiff::SignedDuration;

pub fn query(media: &Media, large_blocks: bool) -> String {
    let options = Vec::from_iter(large_blocks.then(|| "BLOCKSIZE = 65536".into()));
    let from = format!("FROM {}{}", media.devices(), media.with(options));
    format!("RESTORE LABELONLY {from};\nRESTORE HEADERONLY {from};\nSELECT {AHEAD};")
}

/// The full, differential and log backups in a file. A file or partial backup holds no log that
/// the chain needs, and is left out.
pub fn read(answer: &Answer, file: &str) -> Result<Vec<BackupSet>, String> {
    let label = row(answer, 0)?;
    let ahead = SignedDuration::from_secs(ahead(&row(answer, 2)?)?);
    let has_several = rows(answer, 1).nth(1).is_some();
    let mut sets = Vec::new();
    for row in rows(answer, 1) {
        let position = row.amount("Position")?;
        // The row of a backup that was cut off has hardly any values.
        let incomplete = || format!("its backup set {position} is incomplete");
        let last = row.position("LastLSN")?.ok_or_else(incomplete)?;
        let kind = match row.amount("BackupType")? {
            1 => BackupKind::Full,
            2 => BackupKind::Log,
            5 => BackupKind::Differential,
            _ => continue,
        };
        let finished = row.timestamp("BackupFinishDate")?.checked_sub(ahead);
        sets.push(BackupSet {
            database: row.word("DatabaseName")?,
            server: row.word("ServerName")?,
            kind,
            id: row.word("BackupSetGUID")?,
            base: row.word("DifferentialBaseGUID")?,
            family: row.word("FamilyGUID")?,
            first_fork: row.word("FirstRecoveryForkID")?,
            fork: row.word("RecoveryForkID")?,
            first: row.position("FirstLSN")?.ok_or_else(incomplete)?,
            last,
            is_tail: row.amount("IsForceOffline")? == 1,
            is_damaged: row.amount("IsDamaged")? == 1,
            is_simple_recovery: row.word("RecoveryModel")? == "SIMPLE",
            major: u32::try_from(row.amount("SoftwareVersionMajor")?).unwrap_or(u32::MAX),
            finished: finished.map_err(|error| error.to_string())?,
            bytes: row.amount("CompressedBackupSize")?,
            position: has_several.then_some(position),
            stripes: label.amount("FamilyCount")?,
            files: [(label.amount("FamilySequenceNumber")?, file.into())].into(),
        });
    }
    Ok(sets)
}
