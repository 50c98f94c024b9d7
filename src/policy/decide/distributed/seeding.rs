//! Seeding over a link. SQL Server never repeats one that has failed.

use super::{CopyFacts, LinkProbe, LinkStep, Seeding};
use crate::model::{DatabaseName, GroupName, Message, backup::size_in_words};
use std::time::Duration;

/// The pause after the first failure. It doubles with each further one.
const FIRST_SEEDING_RETRY_DELAY: Duration = Duration::from_mins(1);
const MAX_SEEDING_RETRY_DELAY: Duration = Duration::from_hours(1);
/// For this long a repetition is due, so that even an idle group notices it. If it has no effect,
/// another pause follows.
const SEEDING_RETRY_WINDOW: Duration = Duration::from_secs(35);

impl LinkProbe {
    fn seedings_over<'a>(
        &'a self,
        link: &'a GroupName,
    ) -> impl DoubleEndedIterator<Item = &'a Seeding> {
        self.seedings.iter().filter(move |seeding| seeding.group.as_ref() == Some(link))
    }

    /// The last seeding of a database that the following side still lacks, if it has failed. One that
    /// has met a restored copy was not needed.
    fn failed_seeding<'a>(
        &'a self,
        link: &'a GroupName,
    ) -> Option<(&'a DatabaseName, &'a Seeding)> {
        let remote = &self.links.get(link)?.databases;
        self.seedings_over(link).filter(|seeding| seeding.state == "FAILED").find_map(|failed| {
            let name = failed.database.as_ref()?;
            let last =
                self.seedings_over(link).rfind(|seeding| seeding.database == failed.database)?;
            let is_lacking = last.source && !remote.get(name).is_some_and(CopyFacts::follows);
            (is_lacking && last.state == "FAILED" && !last.found_copy).then_some((name, last))
        })
    }

    /// Says that a seeding to the group `to` has failed.
    pub fn seeding_failure(&self, link: &GroupName, to: &GroupName) -> Option<Message> {
        let (database, failed) = self.failed_seeding(link)?;
        Some(failure_in_words(database, to, failed))
    }

    /// The same on the following side, which cannot name a database that has not arrived.
    pub fn failed_arrival(
        &self,
        link: &GroupName,
        database: &DatabaseName,
        to: &GroupName,
    ) -> Option<Message> {
        let last = self.seedings_over(link).rfind(|seeding| !seeding.source)?;
        (last.state == "FAILED" && !last.found_copy).then(|| failure_in_words(database, to, last))
    }

    /// The step that repeats a failed seeding, once that is due. It would end the others.
    pub fn seed_again(&self, link: &GroupName, to: &GroupName) -> Option<LinkStep> {
        let (_, failed) = self.failed_seeding(link)?;
        let of_database =
            self.seedings_over(link).filter(|seeding| seeding.database == failed.database);
        let failures =
            of_database.filter(|seeding| seeding.state == "FAILED").count().min(10) as u32;
        let pause = MAX_SEEDING_RETRY_DELAY.min(FIRST_SEEDING_RETRY_DELAY * (1 << failures) / 2);
        let late = failed.age?.checked_sub(pause)?;
        let is_due = late.as_secs() % pause.as_secs() < SEEDING_RETRY_WINDOW.as_secs();
        let is_connected = self.links.get(link)?.members.get(to)?.connected == Some(true);
        let is_latest = |seeding: &&Seeding| {
            let last = self.seedings_over(link).rfind(|other| other.database == seeding.database);
            last.is_some_and(|last| std::ptr::eq(last, *seeding))
        };
        // An idle database stays in CATCHUP for ever, although its copy is there.
        let runs = |seeding: &Seeding| seeding.age.is_none() && seeding.state != "CATCHUP";
        let others_run = self.seedings_over(link).filter(is_latest).any(runs);
        (is_due && is_connected && !others_run)
            .then(|| LinkStep::SeedAgain { link: link.clone(), to: to.clone() })
    }

    /// Bytes a second at which this instance has sent its largest database over a link.
    pub fn seeding_rate(&self, link: &GroupName) -> Option<i64> {
        let sent = self
            .seedings_over(link)
            .filter(|seeding| seeding.source && seeding.state == "COMPLETED");
        let size = |seeding: &Seeding| {
            seeding.total.or(self.databases.get(seeding.database.as_ref()?)?.bytes)
        };
        let (bytes, took) = sent.filter_map(|seeding| size(seeding).zip(seeding.took)).max()?;
        Some(bytes.saturating_mul(1_000) / took.max(1))
    }

    /// The size of the data files in the instance's group.
    pub fn data_bytes(&self) -> i64 {
        let in_group = self.databases.values().filter(|database| database.group.is_some());
        in_group.filter_map(|database| database.bytes).fold(0, i64::saturating_add)
    }

    /// Says that an empty instance has no room for so much data.
    pub fn lacks_room_for(&self, bytes: i64) -> Option<String> {
        let free = self.server.free_bytes.filter(|_| self.databases.is_empty())?;
        (free < bytes).then(|| {
            format!(
                "{} has {} free, but the databases take {}",
                self.server.name,
                size_in_words(free.unsigned_abs()),
                size_in_words(bytes.unsigned_abs())
            )
        })
    }
}

fn failure_in_words(database: &DatabaseName, to: &GroupName, failed: &Seeding) -> Message {
    Message::with_remedy(
        format!(
            "seeding {database} to {to} failed ({}); Quorate repeats it with growing pauses",
            failed.failure.as_deref().unwrap_or("no reason given")
        ),
        "check the error log of its primary; if its volume is too small, raise spec.storage.size \
         there",
    )
}
