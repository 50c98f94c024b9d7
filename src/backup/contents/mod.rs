//! The databases, logins and jobs of a group, as its store describes them. The backup pod writes
//! them, and the restore of a new group reads them.

pub(super) mod check;
pub(super) mod read;
mod seal;
pub(super) mod write;

use super::{error::BackupResult, pod::BackupPod};
use crate::{
    decide::backup::{contents::ContentsFile, lines::RECORDS},
    model::GroupName,
};

fn folder(group: &GroupName) -> String {
    format!("{group}/{RECORDS}")
}

async fn list(pod: &BackupPod, group: &GroupName) -> BackupResult<Vec<ContentsFile>> {
    let all = pod.list(&folder(group)).await?;
    Ok(all.iter().filter_map(|object| ContentsFile::parse(&object.name)).collect())
}
