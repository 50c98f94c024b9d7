//! The rules for counting votes. No other file has its own.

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

#[cfg(test)]
mod tests {
    use super::*;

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
