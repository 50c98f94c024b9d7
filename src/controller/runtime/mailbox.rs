//! Where an upgrade over twins and the loop of its production leave what they have for each other.
//! That loop carries it to the other cluster and back. Everything is sent again every few seconds,
//! so nothing has to outlive this process.

use super::wakeups::Key;
use crate::decide::observation::upgrade::{Progress, ProgressByName};
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// What is not sent again within this time counts no more. An upgrade that is over has a pass every
/// 10 s.
const MESSAGE_MAX_AGE: Duration = Duration::from_secs(15);

/// By the key of production, and the name of the upgrade.
type Letters = BTreeMap<Key, BTreeMap<String, (Instant, Progress)>>;

#[derive(Default)]
pub struct Mailbox(Mutex<Letters>);

impl Mailbox {
    /// Adds what one upgrade sends to what the others of that group have sent.
    pub fn add(&self, group: Key, name: String, progress: Progress) {
        let mut letters = self.0.lock();
        forget_old(&mut letters);
        let own = letters.entry(group).or_default();
        own.retain(|_, (at, _)| at.elapsed() < MESSAGE_MAX_AGE);
        own.insert(name, (Instant::now(), progress));
    }

    /// Takes the place of everything about a group, so that a twin cannot fill the memory with ever
    /// new names. An operator that has just started sends nothing yet, and that changes nothing.
    pub fn replace(&self, group: &Key, received: ProgressByName) {
        let mut letters = self.0.lock();
        let now = Instant::now();
        forget_old(&mut letters);
        if !received.is_empty() {
            letters.insert(
                group.clone(),
                received.into_iter().map(|(name, progress)| (name, (now, progress))).collect(),
            );
        }
    }

    pub fn get(&self, group: &Key) -> ProgressByName {
        let letters = self.0.lock();
        let recent = letters
            .get(group)
            .into_iter()
            .flatten()
            .filter(|(_, (at, _))| at.elapsed() < MESSAGE_MAX_AGE);
        recent.map(|(name, (_, progress))| (name.clone(), progress.clone())).collect()
    }
}

fn forget_old(letters: &mut Letters) {
    letters.retain(|_, own| own.values().any(|(at, _)| at.elapsed() < MESSAGE_MAX_AGE));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::decide::upgrade::Reason;

    #[tokio::test(start_paused = true)]
    async fn a_twin_that_sends_ever_new_names_takes_no_more_room_and_none_when_it_stops() {
        let inbox = Mailbox::default();
        let group = ("shop".to_owned(), "orders".to_owned());
        for name in ["one", "two"] {
            inbox.replace(
                &group,
                [(name.into(), Progress::Leads(Default::default(), Reason::Starting))].into(),
            );
        }
        inbox.replace(&group, ProgressByName::new());
        assert_eq!(inbox.get(&group).into_keys().collect::<Vec<_>>(), ["two"]);
        tokio::time::advance(MESSAGE_MAX_AGE).await;
        inbox.replace(&("other".into(), "group".into()), ProgressByName::new());
        assert!(inbox.0.lock().is_empty());
    }
}
