//! ReadOnly, Synchronizing, Terminating: production is read-only, and the stage becomes independent of it.

use super::{
    DropAs, Facts, Instance, Mark, Observation, Plan, Reason, Record, SqlStep, Step, UpgradeStep, View, at,
    facts::{LinkFacts, Session},
    observation::Group,
    rollback::give_up,
    twins,
};
use crate::model::{DatabaseName, FenceState, GroupName, Mode, ReplicaName, Role, name::is_same, twin::LOGIN};
use std::collections::BTreeMap;

/// Number of passes in a row that have to observe the same (docs/design/upgrades.md, steps 6 and 7).
const LOOKS: u32 = 3;

/// Whether the fence is closed on production's primary and no foreign session is left there. [`Observation::quiet`]
/// counts the passes in which this is so.
pub fn is_quiet(seen: &Observation) -> bool {
    let Some(view) = view(seen) else { return false };
    let primary = view.production.primary().map(|(name, _)| name.as_str());
    let fenced = primary.is_some_and(|name| !view.without_fence(FenceState::On).contains(&name));
    fenced && foreign(&view, view.production).is_empty()
}

/// Whether every database is in sync on both sides, with the barrier in it. [`Observation::level`] counts the passes in
/// which this is so.
pub fn is_level(seen: &Observation) -> bool {
    let Some(view) = view(seen) else { return false };
    let Some((_, own)) = view.production.primary() else { return false };
    let (link, token) = (view.link(), view.token());
    let level = |database: &DatabaseName| {
        own.is_level(&link, database) && own.marks(database).and_then(|marks| marks.barrier.as_ref()) == Some(&token)
    };
    is_quiet(seen) && !view.record.inputs.databases.is_empty() && view.record.inputs.databases.iter().all(level)
}

fn view(seen: &Observation) -> Option<View<'_>> {
    let (record, production, stage) =
        (seen.record.as_ref()?, seen.production.found.as_ref()?, seen.stage.found.as_ref()?);
    Some(View { seen, record, production, stage })
}

/// Sessions on a group's primary that belong neither to the operator nor to a login that the fence admits.
pub fn foreign<'a>(view: &View<'_>, group: &'a Group) -> BTreeMap<i64, &'a Session> {
    let allowed =
        |login: &str| login == LOGIN || view.seen.desired.allowed.iter().any(|name| is_same(name.as_str(), login));
    let sessions = group.primary().into_iter().flat_map(|(_, facts)| &facts.sessions);
    sessions.filter(|(_, session)| !allowed(&session.login)).map(|(id, session)| (*id, session)).collect()
}

/// Closes the fence, and ends the sessions that could still write.
pub fn fence(view: &View<'_>) -> Plan {
    if !view.asked_for(FenceState::On) {
        let claim = view.claim(FenceState::On);
        return view.wait(Reason::Fencing, "production is told to keep writers out").wave([claim]);
    }
    let Some((primary, _)) = view.production.primary() else {
        return view.wait(Reason::Unreachable, "production's primary does not answer");
    };
    let unfenced = view.without_fence(FenceState::On);
    if !unfenced.is_empty() || !view.production.readers {
        let message = format!(
            "waiting until -rw leads to readable secondaries and every replica has the logon trigger (missing on: {})",
            list(&unfenced)
        );
        return view.wait(Reason::Fencing, message);
    }
    let foreign = foreign(view, view.production);
    if foreign.is_empty() {
        return if view.seen.quiet >= LOOKS {
            view.next(UpgradeStep::Synchronizing, Reason::Synchronizing, "nobody is left who could write")
        } else {
            view.wait(Reason::Fencing, format!("nobody is left on {primary}; looking again"))
        };
    }
    let drained = view.seen.at.saturating_sub(view.record.since) >= view.seen.desired.drain.as_millis() as i64;
    let open = foreign.values().filter(|session| session.transactions > 0).count();
    // An idle session is ended at once, since it could begin to write at any moment. Only open transactions get time to end.
    let goes = |session: &Session| !session.rolling_back && (drained || session.transactions == 0);
    let kill = kill(at(view.production, primary), foreign.iter().filter(|(_, session)| goes(session)));
    let message = format!("{} sessions are left on {primary}, {open} of them with open transactions", foreign.len());
    view.wait(Reason::Fencing, message).wave(kill)
}

/// The step that ends these sessions of an instance. `None`: there are none.
fn kill<'a>(at: Instance, sessions: impl Iterator<Item = (&'a i64, &'a &'a Session)>) -> Option<Step> {
    let sessions: BTreeMap<_, _> = sessions.map(|(id, session)| (*id, session.since.clone())).collect();
    (!sessions.is_empty()).then_some(Step::Sql(SqlStep::KillSessions { at, sessions }))
}

/// The step that ends the foreign sessions on a group's primary, and a sentence about them. `None`: none is left that could
/// get a commit acknowledged. One that rolls back cannot.
pub fn kill_writers(view: &View<'_>, group: &Group) -> Option<(String, Step)> {
    let (primary, _) = group.primary()?;
    let mut writers = foreign(view, group);
    writers.retain(|_, session| !session.rolling_back);
    Some((format!("{} sessions are left on {primary}", writers.len()), kill(at(group, primary), writers.iter())?))
}

fn list(names: &[&str]) -> String {
    if names.is_empty() { "none".into() } else { names.join(", ") }
}

/// Makes the link commit synchronously, writes the barrier into every database, and waits until both sides are in sync.
pub fn synchronize(view: &View<'_>) -> Plan {
    let (Some((global, own)), Some((forwarder, its))) = (view.production.primary(), view.stage.primary()) else {
        return view.wait(Reason::Unreachable, "a primary of the two groups does not answer");
    };
    if !is_quiet(view.seen) {
        return view.next(
            UpgradeStep::ReadOnly,
            Reason::Fencing,
            "the fence is closed again, after a failover or a new session",
        );
    }
    let (Some(here), Some(there)) = (own.links.get(&view.link()), its.links.get(&view.link())) else {
        return give_up(view, Reason::StageLost, "the link is gone on one side".into());
    };
    let mut steps = Vec::new();
    let sides = [(view.production, global, here), (view.stage, forwarder, there)];
    let late = sides.into_iter().find(|(_, _, link)| !is_synchronous(link));
    // One side is changed after the other, production first.
    steps.extend(late.map(|(group, name, link)| {
        Step::Sql(SqlStep::SetLinkMode {
            at: at(group, name),
            link: view.link(),
            members: link.members.keys().cloned().collect(),
            mode: Mode::Synchronous,
        })
    }));
    let token = view.token();
    for database in &view.record.inputs.databases {
        if own.marks(database).is_some_and(|marks| marks.barrier.as_ref() != Some(&token)) {
            steps.push(mark(view.production, global, database, Mark::Barrier, &token));
        }
    }
    if !steps.is_empty() {
        return view.wait(Reason::Synchronizing, "the link becomes synchronous, the barrier is written").wave(steps);
    }
    if view.seen.level < LOOKS {
        let behind: Vec<_> = view
            .record
            .inputs
            .databases
            .iter()
            .filter(|name| !own.is_level(&view.link(), name))
            .map(DatabaseName::as_str)
            .collect();
        return view.wait(Reason::Synchronizing, format!("databases still incomplete on the stage: {}", list(&behind)));
    }
    if let Some(waits) = twins::lacks(view, Mark::Barrier) {
        return view.wait(Reason::Synchronizing, waits);
    }
    let last = |name: &DatabaseName| Some((name.clone(), own.last_commit(name)?));
    let last_commits: BTreeMap<_, _> = view.record.inputs.databases.iter().filter_map(last).collect();
    if last_commits.len() < view.record.inputs.databases.len() {
        return view.wait(Reason::Synchronizing, "waiting for production's last commits to be told");
    }
    let record = Record { last_commits, terminating: true, ..view.record.to(UpgradeStep::Terminating, view.seen.at) };
    view.write(record, Reason::Terminating, "the stage has everything, and the barrier is in every database")
}

fn is_synchronous(link: &LinkFacts) -> bool {
    link.members.values().all(|member| member.mode == Mode::Synchronous)
}

pub fn mark(group: &Group, name: &ReplicaName, database: &DatabaseName, mark: Mark, value: &str) -> Step {
    Step::Sql(SqlStep::WriteMark { at: at(group, name), database: database.clone(), mark, value: value.into() })
}

/// Drops the link on production, promotes the stage, and checks that it shows the barrier. Every pass concludes from
/// the state of both sides what to do next.
pub fn terminate(view: &View<'_>) -> Plan {
    let link = view.link();
    let drops = drops(view.production, &link);
    if !drops.is_empty() {
        return view.wait(Reason::Terminating, "the link is cut on production").wave(drops);
    }
    let (Some((_, own)), Some((forwarder, its))) = (view.production.primary(), view.stage.primary()) else {
        return view.wait(Reason::Unreachable, "a primary of the two groups does not answer");
    };
    if own.links.contains_key(&link) {
        return view.wait(Reason::Terminating, "the link is cut on production");
    }
    match its.links.get(&link).map(|link| link.role) {
        Some(Role::Primary) => {}
        Some(_) => {
            let step = SqlStep::Promote { at: at(view.stage, forwarder), link, unless_connected: true };
            return view.wait(Reason::Terminating, format!("{forwarder} is promoted")).wave([Step::Sql(step)]);
        }
        None if writable(view, its) => {}
        None => {
            let message =
                format!("{forwarder} has lost the link without being promoted: its databases cannot be opened");
            return give_up(view, Reason::StageLost, message);
        }
    }
    if !writable(view, its) {
        return view.wait(Reason::Terminating, format!("waiting for the databases of {forwarder} to open"));
    }
    // A commit quorum keeps the promoted databases closed (error 988) until the secondaries of the stage follow.
    if !resumes(view.stage, its).is_empty() {
        return view.wait(Reason::Terminating, "the secondaries of the stage go on");
    }
    if let Some(plan) = proven(view, forwarder, its) {
        return plan;
    }
    let drops = self::drops(view.stage, &link);
    if !drops.is_empty() {
        return view.wait(Reason::Terminating, "the link is cut on the stage").wave(drops);
    }
    view.next(UpgradeStep::RunningScript, Reason::RunningScript, "the stage is a copy of its own and shows the barrier")
}

fn writable(view: &View<'_>, its: &Facts) -> bool {
    view.record.inputs.databases.iter().all(|name| its.databases.get(name).is_some_and(|database| database.writable))
}

/// Checks that every database of the promoted copy shows the barrier, and marks it as a stage. `None`: all of this is done.
fn proven(view: &View<'_>, forwarder: &ReplicaName, its: &Facts) -> Option<Plan> {
    let token = view.token();
    let mut marks = Vec::new();
    for database in &view.record.inputs.databases {
        let Some(inside) = its.marks(database) else {
            return Some(view.wait(Reason::Terminating, format!("waiting to read {database} on {forwarder}")));
        };
        if inside.barrier.as_ref() != Some(&token) {
            let message = format!("{database} on {forwarder} does not show the barrier of this attempt");
            return Some(give_up(view, Reason::BarrierMissing, message));
        }
        if inside.stage.as_ref() != Some(&token) {
            marks.push(mark(view.stage, forwarder, database, Mark::Stage, &token));
        }
    }
    let message = "the barrier is in every database of the promoted copy";
    (!marks.is_empty()).then(|| view.wait(Reason::Terminating, message).wave(marks))
}

/// Drops a link on the replicas of the side that leads, where its definition still exists. The primary comes first.
pub fn drops(group: &Group, link: &GroupName) -> Vec<Step> {
    drops_as(group, link, DropAs::Leading)
}

/// Does the same, where the caller says what is dropped with the primary's definition.
pub fn drops_as(group: &Group, link: &GroupName, primary: DropAs) -> Vec<Step> {
    let having = group.facts.iter().filter(|(_, facts)| facts.links.contains_key(link));
    let drop =
        |name: &ReplicaName, as_what| Step::Sql(SqlStep::DropLink { at: at(group, name), link: link.clone(), as_what });
    let (leading, others): (Vec<_>, Vec<_>) = having.partition(|(_, facts)| facts.leads());
    if leading.is_empty() {
        return others.into_iter().map(|(name, _)| drop(name, DropAs::Leftover)).collect();
    }
    leading.into_iter().map(|(name, _)| drop(name, primary)).collect()
}

/// Resumes copies that a promotion left suspended, on replicas of the group that answer. The primary's own copies come
/// first, since the other replicas receive their data from it.
pub fn resumes(group: &Group, its: &Facts) -> Vec<Step> {
    let resume = |name: &ReplicaName, database: &DatabaseName| {
        Step::Sql(SqlStep::Resume { at: at(group, name), database: database.clone() })
    };
    let own = its.databases.iter().filter(|(_, facts)| facts.own.as_ref().is_some_and(|own| own.suspended));
    let first: Vec<_> = group
        .primary()
        .into_iter()
        .flat_map(|(name, _)| own.clone().map(|(database, _)| resume(name, database)))
        .collect();
    if !first.is_empty() {
        return first;
    }
    let members = its.group.iter().flat_map(|group| &group.members);
    let answering = members.filter(|(name, _)| group.facts.contains_key(*name));
    let suspended = answering.flat_map(|(name, member)| {
        let copies = member.databases.iter().filter(|(_, copy)| copy.suspended);
        copies.map(|(database, _)| resume(name, database))
    });
    suspended.collect()
}
