//! The sessions of clients on a primary whose fence is closed.

use super::{
    Action, Instance, LinkStep,
    observation::Participant,
    view::{UpgradeView, at},
};
use crate::{
    decide::distributed::ClientSession,
    model::{name::is_same, twin::LOGIN},
};
use std::collections::BTreeMap;

/// Sessions on a group's primary that belong neither to the operator nor to a login that the fence
/// admits.
pub fn foreign<'a>(
    view: &UpgradeView<'_>,
    group: &'a Participant,
) -> BTreeMap<i64, &'a ClientSession> {
    let allowed = |login: &str| {
        login == LOGIN
            || view.observation.desired.allowed.iter().any(|name| is_same(name.as_str(), login))
    };
    let sessions = group.primary_facts().into_iter().flat_map(|facts| &facts.sessions);
    sessions
        .filter(|(_, session)| !allowed(&session.login))
        .map(|(id, session)| (*id, session))
        .collect()
}

/// The step that ends these sessions of an instance. `None`: there are none.
pub fn kill<'a>(
    at: Instance,
    sessions: impl Iterator<Item = (&'a i64, &'a &'a ClientSession)>,
) -> Option<Action> {
    let sessions: BTreeMap<_, _> =
        sessions.map(|(id, session)| (*id, session.since.clone())).collect();
    (!sessions.is_empty()).then_some(Action::Sql(at, LinkStep::KillSessions { sessions }))
}

/// The step that ends the foreign sessions on a group's primary, and a sentence about them. `None`:
/// none is left that could get a commit acknowledged. One that rolls back cannot.
pub fn kill_writers(view: &UpgradeView<'_>, group: &Participant) -> Option<(String, Action)> {
    let (primary, _) = group.primary()?;
    let mut writers = foreign(view, group);
    writers.retain(|_, session| !session.rolling_back);
    Some((
        format!("{} sessions are left on {primary}", writers.len()),
        kill(at(group, primary), writers.iter())?,
    ))
}
