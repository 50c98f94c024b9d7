//! Decides what an operator does about the Lease that it has read. Pure.

use std::time::Duration;

/// How long one renewal holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validity {
    /// The leader may act for this long after it asked for the renewal.
    pub permit: Duration,
    /// Another operator may take over after it has observed the same renewal for this long:
    /// `leaseDurationSeconds`.
    pub lease: Duration,
}

/// While the API server is fast. It is below the shortest session timeout, so that a leader which
/// is lost together with a primary delays no election.
pub const SHORT: Validity =
    Validity { permit: Duration::from_secs(3), lease: Duration::from_secs(4) };
/// While the API server is slow.
pub const LONG: Validity =
    Validity { permit: Duration::from_secs(10), lease: Duration::from_secs(15) };
/// Time between two renewals.
pub const RETRY_PERIOD: Duration = Duration::from_secs(1);
/// How often a waiting operator reads the Lease. It takes a released Lease over within this time.
pub const POLL_PERIOD: Duration = Duration::from_millis(500);

/// The fields of a Lease that matter here.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LeaseFacts {
    /// `holderIdentity`. It is empty after a release.
    pub holder: String,
    /// `renewTime` as text, because only a change of it matters.
    pub renewed: String,
    /// `leaseTransitions`.
    pub term: i32,
    /// `leaseDurationSeconds`.
    pub duration: Duration,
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

/// Decides what to do next. `sighted` is how long this process has observed the same holder and the
/// same renewal, by its own monotonic clock. A short Lease counts only if the API server `is_fast`
/// for this process, too. Otherwise it may be the API server, and not the leader, that was away.
///
/// `leading` says that this very process acquired the Lease. A Lease that an earlier process of the
/// same name left behind has to expire like any other, because statements of that process may still
/// be running.
pub fn evaluate(
    lease: Option<&LeaseFacts>,
    me: &str,
    leading: bool,
    sighted: Duration,
    is_fast: bool,
) -> Move {
    let duration = lease
        .filter(|lease| is_fast && lease.holder != me)
        .map_or(LONG.lease, |lease| lease.duration);
    match lease {
        None => Move::Acquire,
        Some(lease) if lease.holder.is_empty() => Move::Acquire,
        Some(lease) if lease.holder == me && leading => Move::Renew,
        Some(_) if sighted >= duration => Move::Acquire,
        Some(_) => Move::Wait((duration - sighted).min(POLL_PERIOD)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lease(holder: &str) -> LeaseFacts {
        LeaseFacts { holder: holder.into(), renewed: "t".into(), term: 3, duration: LONG.lease }
    }

    #[test]
    fn what_is_done_about_every_lease() {
        let short = Duration::from_secs(14);
        let table = [
            (None, false, Duration::ZERO, Move::Acquire),
            (Some(lease("")), false, Duration::ZERO, Move::Acquire),
            (Some(lease("me")), true, Duration::ZERO, Move::Renew),
            (Some(lease("me")), true, LONG.lease, Move::Renew),
            (Some(lease("me")), false, Duration::ZERO, Move::Wait(POLL_PERIOD)),
            (Some(lease("other")), false, short, Move::Wait(POLL_PERIOD)),
            (Some(lease("other")), false, LONG.lease, Move::Acquire),
            (Some(lease("other")), true, Duration::ZERO, Move::Wait(POLL_PERIOD)),
        ];
        for (observed, leading, sighted, expected) in table {
            assert_eq!(
                evaluate(observed.as_ref(), "me", leading, sighted, true),
                expected,
                "{observed:?} {leading} {sighted:?}"
            );
        }
    }

    #[test]
    fn a_leader_stops_acting_well_before_anybody_may_take_over() {
        assert!(
            [SHORT, LONG].iter().all(|validity| validity.permit + RETRY_PERIOD <= validity.lease)
        );
    }

    #[test]
    fn a_short_lease_is_taken_early_only_while_the_api_server_is_fast() {
        let short = LeaseFacts { duration: SHORT.lease, ..lease("other") };
        assert_eq!(evaluate(Some(&short), "me", false, SHORT.lease, true), Move::Acquire);
        assert_eq!(
            evaluate(Some(&short), "me", false, SHORT.lease, false),
            Move::Wait(POLL_PERIOD)
        );
    }
}
