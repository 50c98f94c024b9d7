//! The sessions of clients on a primary whose fence is closed.

use super::{
    Action, Instance, LinkProbe, LinkStep,
    observation::Participant,
    view::{UpgradeView, at},
};
use crate::{
    decide::distributed::ClientSession,
    model::{name::is_same, twin::LOGIN},
};
use std::collections::BTreeMap;

/// Sessions by their ID.
type Sessions<'a> = BTreeMap<i64, &'a ClientSession>;

/// Sessions on a group's primary that belong neither to the operator nor to a login that the fence
/// admits.
pub fn foreign<'a>(view: &UpgradeView<'_>, group: &'a Participant) -> Sessions<'a> {
    let allowed = |login: &str| {
        login == LOGIN
            || view.observation.desired.allowed.iter().any(|name| is_same(name.as_str(), login))
    };
    let Some(facts) = group.primary_facts() else { return BTreeMap::new() };
    matching(facts, |session| !allowed(&session.login))
}

/// The sessions of an instance that meet a condition.
pub fn matching(facts: &LinkProbe, condition: impl Fn(&ClientSession) -> bool) -> Sessions<'_> {
    let all = facts.sessions.iter().map(|(id, session)| (*id, session));
    all.filter(|(_, session)| condition(session)).collect()
}

/// The step that ends these sessions of an instance. `None`: there are none.
pub fn kill(at: Instance, sessions: Sessions<'_>) -> Option<Action> {
    let sessions: BTreeMap<_, _> =
        sessions.into_iter().map(|(id, session)| (id, session.since.clone())).collect();
    (!sessions.is_empty()).then_some(Action::Sql(at, LinkStep::KillSessions { sessions }))
}

/// The step that ends the foreign sessions on a group's primary, and a sentence about them. `None`:
/// none is left that could get a commit acknowledged. One that rolls back cannot.
pub fn kill_writers(view: &UpgradeView<'_>, group: &Participant) -> Option<(String, Action)> {
    let (primary, _) = group.primary()?;
    let mut writers = foreign(view, group);
    writers.retain(|_, session| !session.rolling_back);
    let message = format!("{} sessions are left on {primary}", writers.len());
    Some((message, kill(at(group, primary), writers)?))
}
