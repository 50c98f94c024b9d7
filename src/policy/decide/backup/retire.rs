//! What may be deleted from the folder of a database.
//!
//! Nothing here knows what time it is. An age is the distance to the newest receipt, by the store's
//! clock or by the primary's, whichever is less. So no single clock can delete anything, and
//! nothing ages while no backups are taken.

use super::{
    chain::Chain,
    receipt::{Catalogue, Receipt},
};
use crate::model::backup::BackupKind;
use jiff::{SignedDuration, Timestamp};
use std::collections::BTreeSet;

/// Files that could not be given a receipt stay for at least so many days.
const MIN_ORPHAN_FILE_DAYS: u32 = 2;

fn days(days: u32) -> SignedDuration {
    SignedDuration::from_hours(24 * i64::from(days))
}

/// The names to delete, in this order: old backups before newer ones, and a receipt before its
/// files.
pub fn retire(catalogue: &Catalogue, retention_days: u32) -> Vec<String> {
    let Some(newest) =
        catalogue.receipts.iter().max_by_key(|receipt| (receipt.stored, receipt.ended))
    else {
        return Vec::new();
    };
    let age = |of: &Receipt| {
        newest.stored.duration_since(of.stored).min(newest.ended.duration_since(of.ended))
    };
    let chain = Chain::new(&catalogue.receipts);
    // The anchor is the full backup from which the oldest moment of the window is restored.
    let anchor =
        chain.fulls().rfind(|full| age(full) > days(retention_days) && chain.goes_on_from(full));
    let is_over = |receipt: &&Receipt| {
        let before = |anchor: &Receipt| {
            let is_earlier =
                (receipt.files.epoch, receipt.last) < (anchor.files.epoch, anchor.last);
            is_earlier && receipt.ended < anchor.began
        };
        anchor.is_some_and(before) && receipt.keep.is_none_or(|keep| age(receipt) > days(keep))
    };
    let (mut over, mut staying): (Vec<_>, Vec<_>) =
        catalogue.receipts.iter().chain(&catalogue.void).partition(is_over);
    let differentials = chain
        .data()
        .iter()
        .filter(|data| data.files.kind == BackupKind::Differential && !is_over(data));
    let bases: BTreeSet<_> = differentials.map(|receipt| &receipt.base).collect();
    staying.extend(over.extract_if(.., |receipt| {
        receipt.files.kind == BackupKind::Full && bases.contains(&receipt.base)
    }));
    let needed: BTreeSet<_> = staying.iter().map(|receipt| &receipt.files).collect();
    over.sort_by_key(|receipt| &receipt.files);
    let mut names = Vec::new();
    for same in over.chunk_by(|a, b| a.files == b.files) {
        names.extend(same.iter().map(|receipt| receipt.name()));
        names.extend(
            same.iter()
                .take(1)
                .filter(|it| !needed.contains(&it.files))
                .flat_map(|it| it.files.names()),
        );
    }
    let orphans = catalogue
        .orphans
        .iter()
        .filter(|orphan| newest.stored.duration_since(orphan.stored) > days(MIN_ORPHAN_FILE_DAYS));
    // A whole one may be the only copy of a piece of log, and may be readable tomorrow.
    let orphans = orphans.filter(|orphan| {
        !orphan.whole || anchor.is_some_and(|anchor| orphan.stored < anchor.stored)
    });
    names.extend(orphans.flat_map(|orphan| orphan.files.names()));
    names
}

/// The names to delete from a folder of an earlier version: all at once, when its newest backup is
/// older than the retention, except for what a `Backup` still keeps. `newest` is the time of the
/// present version's newest backup.
pub fn expire(catalogue: &Catalogue, newest: Timestamp, retention_days: u32) -> Vec<String> {
    let age = |of: &Receipt| newest.duration_since(of.ended.max(of.stored));
    let receipts = || catalogue.receipts.iter().chain(&catalogue.void);
    let is_old = receipts().all(|receipt| age(receipt) > days(retention_days))
        && catalogue
            .orphans
            .iter()
            .all(|it| newest.duration_since(it.stored) > days(retention_days));
    if !is_old {
        return Vec::new();
    }
    let (kept, over): (Vec<_>, Vec<_>) =
        receipts().partition(|receipt| receipt.keep.is_some_and(|keep| age(receipt) <= days(keep)));
    let needed: BTreeSet<_> = kept.iter().map(|receipt| &receipt.files).collect();
    let orphans = catalogue.orphans.iter().map(|orphan| &orphan.files);
    let files: BTreeSet<_> = over.iter().map(|receipt| &receipt.files).chain(orphans).collect();
    let names = over.iter().map(|receipt| receipt.name());
    names.chain(files.difference(&needed).flat_map(|files| files.names())).collect()
}
