//! Decides what an operator does about the Lease that it has read. Pure.

use std::time::Duration;

/// An operator may take a Lease over after it has observed the same renewal for this long.
pub const LEASE_DURATION: Duration = Duration::from_secs(15);
/// A leader may act for this long after it asked for its last renewal.
pub const RENEW_DEADLINE: Duration = Duration::from_secs(10);
/// Time between two renewals.
pub const RETRY_PERIOD: Duration = Duration::from_secs(2);
/// How often a waiting operator reads the Lease. It takes a released Lease over within this time.
pub const POLL_PERIOD: Duration = Duration::from_secs(1);

/// The fields of a Lease that matter here.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Observed {
    /// `holderIdentity`. It is empty after a release.
    pub holder: String,
    /// `renewTime` as text, because only a change of it matters.
    pub renewed: String,
    /// `leaseTransitions`.
    pub term: i32,
}

/// What an operator does next about the Lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Move {
    /// Write the name of this process into the Lease, with the next term.
    Acquire,
    /// Write the name of this process again, with the same term.
    Renew,
    /// Read the Lease again after this time.
    Wait(Duration),
}

/// Decides what to do next. `sighted` is how long this process has observed the same holder and the same
/// renewal, by its own monotonic clock.
///
/// `leading` says that this very process acquired the Lease. A Lease that an earlier process of the same name left
/// behind has to expire like any other, because statements of that process may still be running.
pub fn evaluate(lease: Option<&Observed>, me: &str, leading: bool, sighted: Duration) -> Move {
    match lease {
        None => Move::Acquire,
        Some(lease) if lease.holder.is_empty() => Move::Acquire,
        Some(lease) if lease.holder == me && leading => Move::Renew,
        Some(_) if sighted >= LEASE_DURATION => Move::Acquire,
        Some(_) => Move::Wait((LEASE_DURATION - sighted).min(POLL_PERIOD)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lease(holder: &str) -> Observed {
        Observed { holder: holder.into(), renewed: "t".into(), term: 3 }
    }

    #[test]
    fn what_is_done_about_every_lease() {
        let short = Duration::from_secs(14);
        let table = [
            (None, false, Duration::ZERO, Move::Acquire),
            (Some(lease("")), false, Duration::ZERO, Move::Acquire),
            (Some(lease("me")), true, Duration::ZERO, Move::Renew),
            (Some(lease("me")), true, LEASE_DURATION, Move::Renew),
            (Some(lease("me")), false, Duration::ZERO, Move::Wait(POLL_PERIOD)),
            (Some(lease("other")), false, short, Move::Wait(Duration::from_secs(1))),
            (Some(lease("other")), false, LEASE_DURATION, Move::Acquire),
            (Some(lease("other")), true, Duration::ZERO, Move::Wait(POLL_PERIOD)),
        ];
        for (observed, leading, sighted, expected) in table {
            assert_eq!(
                evaluate(observed.as_ref(), "me", leading, sighted),
                expected,
                "{observed:?} {leading} {sighted:?}"
            );
        }
    }

    #[test]
    fn a_leader_stops_acting_well_before_anybody_may_take_over() {
        assert!(RENEW_DEADLINE + 2 * RETRY_PERIOD < LEASE_DURATION);
    }
}
