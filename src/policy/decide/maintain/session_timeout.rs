//! `SESSION_TIMEOUT` of the replicas: how long they wait for a silent partner. Unless the spec sets
//! it, a value that a DBA has set stays.

use crate::{
    decide::{Observation, Reason, Step, diagnose::View},
    model::group::DEFAULT_SESSION_TIMEOUT,
};
use std::time::Duration;

/// The longest session timeout in the newest configuration that is known.
pub fn in_force(observation: &Observation) -> Duration {
    let newest = observation.newest_member();
    let longest = newest
        .and_then(|group| group.members.values().filter_map(|member| member.session_timeout).max());
    let seconds =
        longest.or(observation.group.failover.session_timeout).unwrap_or(DEFAULT_SESSION_TIMEOUT);
    Duration::from_secs(seconds.into())
}

/// Sets the value of the spec, or the default in place of a value that was taken out of the spec.
pub fn steps(view: &View<'_>) -> Vec<Step> {
    let of_spec = view.observation.group.failover.session_timeout;
    let members = view.primary().into_iter().flat_map(|own| &own.members);
    let steps = members.filter_map(|(name, member)| {
        let now = member.session_timeout?;
        let default =
            (view.observation.session_timeout_set == Some(now)).then_some(DEFAULT_SESSION_TIMEOUT);
        let seconds = of_spec.or(default).filter(|wanted| *wanted != now)?;
        let primary = view.record.primary().clone();
        let set = Step::SetSessionTimeout {
            primary,
            replica: name.clone(),
            seconds,
            epoch: view.record.epoch,
        };
        let message = format!(
            "the session timeout is {now} s on {name}, and is set to {seconds} s. To keep another \
             value, change spec.failover.sessionTimeoutSeconds"
        );
        Some([set, Step::EmitEvent { reason: Reason::SettingChanged, message }])
    });
    steps.flatten().collect()
}

/// The value that the status has to remember as set by Quorate.
pub fn remembered(observation: &Observation) -> Option<u32> {
    let view = View::of(observation);
    let is_undone = view.is_some_and(|view| view.primary_serves() && steps(&view).is_empty());
    let of_spec = observation.group.failover.session_timeout;
    of_spec.or(observation.session_timeout_set.filter(|_| !is_undone))
}
