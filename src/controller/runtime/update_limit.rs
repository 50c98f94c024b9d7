//! Limits how many groups restart pods at the same time.

use super::wakeups::Key;
use parking_lot::Mutex;
use std::collections::BTreeSet;

/// The groups that restart pods at this moment. Many groups may get a new image by one commit, and
/// they share nodes.
pub struct UpdateLimit {
    most: usize,
    taken: Mutex<BTreeSet<Key>>,
}

impl UpdateLimit {
    /// At most `most` groups at a time.
    pub fn new(most: usize) -> Self {
        Self { most, taken: Mutex::default() }
    }

    /// Whether a group that `wants` to restart pods may do so. One that does not makes room for
    /// another.
    pub fn admits(&self, key: &Key, wants: bool) -> bool {
        let mut taken = self.taken.lock();
        if !wants {
            taken.remove(key);
        } else if taken.len() < self.most {
            taken.insert(key.clone());
        }
        taken.contains(key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_gets_a_place_only_while_one_is_free() {
        let limit = UpdateLimit::new(2);
        let key = |name: &str| ("shop".to_owned(), name.to_owned());
        assert!(
            limit.admits(&key("a"), true)
                && limit.admits(&key("b"), true)
                && limit.admits(&key("a"), true)
        );
        assert!(!limit.admits(&key("c"), true), "two others restart pods");
        assert!(!limit.admits(&key("a"), false) && limit.admits(&key("c"), true));
        assert!(!limit.admits(&key("a"), true), "it has to wait in its turn");
    }
}
