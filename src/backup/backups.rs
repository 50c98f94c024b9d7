//! Reads the backups of a group one database at a time. Those of all databases together may be a million objects.

use super::{pod::Pod, trouble::Trouble};
use crate::{
    decide::backup::{
        archive::Archive,
        receipt::{Object, is_folder_of},
    },
    model::{DatabaseName, GroupName},
};
use std::{collections::BTreeSet, time::Duration};

/// Until the store has answered once, a Job gives up early: only then do people see why.
const FIRST_ANSWER: Duration = Duration::from_secs(15);

pub(super) struct Backups<'a> {
    pod: &'a Pod,
    group: &'a GroupName,
    /// The full backups, and the first receipt of each folder with its file. They show which folders there are, and in which
    /// order the lives came.
    outline: Vec<Object>,
}

fn folder(name: &str) -> &str {
    name.rsplit_once('/').map_or("", |(folder, _)| folder)
}

impl<'a> Backups<'a> {
    pub async fn open(pod: &'a Pod, group: &'a GroupName) -> Result<Self, Trouble> {
        let list = || async {
            let mut known = BTreeSet::<String>::new();
            let wanted = |name: &str| {
                let is_first = !known.contains(folder(name));
                known.extend((is_first && name.ends_with(".json")).then(|| folder(name).into()));
                is_first || name.contains("Z-full-")
            };
            pod.stored(pod.bucket()?.list(group.as_str(), wanted).await)
        };
        Ok(Self { pod, group, outline: pod.for_up_to(FIRST_ANSWER, list).await? })
    }

    /// Enough to say which databases there are, but not to plan.
    pub fn outline(&self) -> Archive {
        Archive::new(self.group, &self.outline)
    }

    /// With all backups of this database, or with those of one era.
    pub async fn of(&self, database: &DatabaseName, era: Option<u32>) -> Result<Archive, Trouble> {
        let (own, mut objects): (Vec<_>, Vec<_>) =
            self.outline.iter().cloned().partition(|it| is_folder_of(folder(&it.name), database));
        let folders: BTreeSet<_> = own.iter().map(|it| folder(&it.name)).collect();
        for folder in folders {
            let (pod, path) = (self.pod, format!("{}/{folder}", self.group));
            let listed = pod.patiently(|| async { pod.stored(pod.bucket()?.list(&path, |_| true).await) }).await?;
            objects.extend(listed.into_iter().map(|it| Object { name: format!("{folder}/{}", it.name), ..it }));
        }
        Ok(Archive::of_era(self.group, &objects, era))
    }
}
