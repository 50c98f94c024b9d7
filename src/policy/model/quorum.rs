//! The rules for counting votes. No other file has its own.

use super::ReplicaName;
use std::collections::BTreeSet;

/// The commit quorum for a number of synchronous replicas: 0 for one or two of them, otherwise half
/// of them, rounded down.
///
/// Microsoft's agent computes the same value (`CalculateRequiredSynchronizedSecondariesToCommit`).
pub fn default_commit_quorum(synchronous: u32) -> u32 {
    if synchronous <= 2 { 0 } else { synchronous / 2 }
}

/// The largest commit quorum that SQL Server accepts: the number of synchronous replicas without
/// the primary. Above it, SQL Server answers with error 35248.
pub fn largest_commit_quorum(synchronous: u32) -> u32 {
    synchronous.saturating_sub(1)
}

/// How many of the `voters` have to answer before a replica may be promoted, while `commit_quorum`
/// is in force.
///
/// In general it is a majority, so that at least one answer knows the last configuration that was
/// committed. With two voters and commit quorum 1, the one survivor is enough: the lost replica
/// cannot have committed alone.
pub fn need(voters: u32, commit_quorum: u32) -> u32 {
    if voters == 2 { 2 - commit_quorum.min(1) } else { voters / 2 + 1 }
}

/// How many voters have to store a change of the configuration, the primary included. With two
/// voters the primary alone is enough.
pub fn majority(voters: u32) -> u32 {
    if voters == 2 { 1 } else { voters / 2 + 1 }
}

/// Whose answers an election needs. While the members change, nobody knows which of them SQL Server
/// counts, so the answers have to be enough for every membership that may be in force.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quorum {
    /// All replicas that may be voters.
    pub voters: BTreeSet<ReplicaName>,
    /// Those of them that may also be none.
    pub changing: BTreeSet<ReplicaName>,
    pub commit_quorum: u32,
    /// The last primary, if every other voter answers that it has no copy. No quorum could tell
    /// more than the answer of this replica.
    pub only_copy: Option<ReplicaName>,
}

impl Quorum {
    pub fn is_met_by<'a>(&self, answers: impl IntoIterator<Item = &'a ReplicaName>) -> bool {
        self.lacks(answers) == 0
    }

    /// How many more voters have to answer, in the membership that is worst for these answers.
    pub fn lacks<'a>(&self, answers: impl IntoIterator<Item = &'a ReplicaName>) -> u32 {
        let answers = answers.into_iter().filter(|name| self.voters.contains(*name));
        let (changing, lasting): (Vec<_>, Vec<_>) =
            answers.partition(|name| self.changing.contains(*name));
        if self.only_copy.as_ref().is_some_and(|only| lasting.contains(&only)) {
            return 0;
        }
        let smallest = self.voters.difference(&self.changing).count();
        let silent = self.voters.len() - smallest - changing.len();
        let lacks = |answering: usize, silent: usize| {
            let need = need((smallest + answering + silent) as u32, self.commit_quorum);
            need.saturating_sub((lasting.len() + answering) as u32)
        };
        let memberships =
            (0..=changing.len()).flat_map(|some| (0..=silent).map(move |more| (some, more)));
        memberships.map(|(answering, silent)| lacks(answering, silent)).max().unwrap_or_default()
    }

    /// How many answers are needed in all, given these.
    pub fn need<'a>(&self, answers: impl IntoIterator<Item = &'a ReplicaName> + Clone) -> u32 {
        match self.lacks(answers.clone()) {
            0 => need(self.voters.len() as u32, self.commit_quorum),
            more => answers.into_iter().count() as u32 + more,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_have_to_be_enough_with_and_without_each_changing_voter() {
        let names = |ordinals: &str| -> BTreeSet<_> {
            ordinals.chars().map(|it| ReplicaName::new(format!("orders-{it}")).unwrap()).collect()
        };
        for (voters, changing, commit_quorum, answers, lacks) in [
            ("012", "", 0, "12", 0),
            ("012", "", 1, "1", 1),
            ("012", "2", 0, "12", 1),
            ("012", "2", 1, "12", 0),
            ("012", "2", 1, "1", 1),
            ("012", "2", 0, "01", 0),
            ("01234", "34", 1, "234", 1),
            ("01234", "34", 1, "123", 1),
            ("01234", "34", 1, "1234", 0),
            ("01234", "34", 1, "012", 0),
            ("01", "", 1, "17", 0),
            ("01", "1", 1, "1", 1),
        ] {
            let quorum = Quorum {
                voters: names(voters),
                changing: names(changing),
                commit_quorum,
                only_copy: None,
            };
            assert_eq!(quorum.lacks(&names(answers)), lacks, "{quorum:?} {answers}");
        }
    }

    #[test]
    fn the_default_commit_quorum_is_half_of_three_or_more() {
        let table: Vec<u32> = (1..=9).map(default_commit_quorum).collect();
        assert_eq!(table, [0, 0, 1, 2, 2, 3, 3, 4, 4]);
    }

    #[test]
    fn the_default_never_exceeds_what_the_engine_accepts() {
        for s in 1..=9 {
            assert!(
                default_commit_quorum(s) <= largest_commit_quorum(s),
                "{s} synchronous replicas"
            );
        }
    }

    #[test]
    fn needed_answers_for_one_to_nine_voters_and_every_commit_quorum() {
        let expected = [1, 2, 2, 3, 3, 4, 4, 5, 5];
        for n in 1..=9u32 {
            for rsstc in 0..n {
                let want = if n == 2 && rsstc >= 1 { 1 } else { expected[n as usize - 1] };
                assert_eq!(need(n, rsstc), want, "{n} voters, commit quorum {rsstc}");
            }
        }
    }

    #[test]
    fn any_two_majorities_share_a_voter_unless_there_are_two_voters() {
        for n in (1..=9u32).filter(|n| *n != 2) {
            assert!(2 * majority(n) > n);
            assert!(need(n, 0) + majority(n) > n);
        }
    }

    #[test]
    fn two_voters_promote_alone_only_where_no_commit_could_happen_alone() {
        assert_eq!(need(2, 0) + majority(2), 3);
        assert_eq!(need(2, 1), 1);
    }
}
