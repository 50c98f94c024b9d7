//! The transport `DistributedGroup`: SQL Server seeds the stage over a link, and sends it the log.

use super::{
    interface::{CopyProgress, Judge, NotPassed, Transport},
    lent, requirements,
};
use crate::{
    decide::{
        diagnose::list,
        distributed::{CopyFacts, DropAs, Seeding, is_link_of, side},
        timing::CHECKPOINT_DELAY,
        upgrade::{
            Action, Check, LinkProbe, LinkStep, Mark, Plan, Reason, Record, UpgradeObservation,
            UpgradeStep,
            give_up::give_up,
            links::{drops, drops_as, resumes},
            observation::Participant,
            record::Barrier,
            rehearsal::{Measured, Rehearsal},
            twins,
            view::{MIN_STABLE_RECONCILES, READ_ONLY_POLL_INTERVAL, UpgradeView, at, sql},
        },
    },
    model::{DatabaseName, GroupName, Lsn, Message, Mode, ReplicaName, Role},
};
use std::collections::BTreeMap;

pub struct DistributedGroup;

impl Transport for DistributedGroup {
    fn problems(
        &self,
        observation: &UpgradeObservation,
        production: &Participant,
        stage: Option<&Participant>,
    ) -> Vec<String> {
        let mut problems = requirements::of_link(production, stage);
        if !problems.is_empty() && observation.desired.transport.is_none() {
            let others = requirements::of_groups(observation, production);
            problems.extend(others.into_iter().map(|problem| format!("or instead: {problem}")));
        }
        problems
    }

    fn rehearsal_problem(&self, stage: &Participant) -> Option<String> {
        (stage.with_data().count() < 2).then(|| {
            Check::NothingToLend.says(format_args!(
                "spec.rehearsal: {} has no secondary to rehearse on; add one before the upgrade \
                 begins, or remove spec.rehearsal",
                stage.name
            ))
        })
    }

    /// Exchanges certificates and creates the link.
    fn connect(&self, view: &UpgradeView<'_>) -> Option<Plan> {
        let UpgradeView { production, stage, .. } = *view;
        let waits = |message: &str| view.wait(Reason::Linking, message);
        let trusts = trusts(production, stage);
        if !trusts.is_empty() {
            let plan = waits("exchanging certificates between the groups");
            return Some(plan.wave(trusts).recheck(READ_ONLY_POLL_INTERVAL));
        }
        let link = view.link();
        if let Some(step) = make(production, stage, &link) {
            let plan = waits("copying logins and creating the distributed AG");
            return Some(plan.wave([step]).recheck(READ_ONLY_POLL_INTERVAL));
        }
        let connected =
            || production.primary_facts()?.links.get(&link)?.members.get(&stage.name)?.connected;
        (connected() != Some(true)).then(|| waits("waiting for the stage to connect to production"))
    }

    /// A replica gets another certificate with a new volume, and in place of a former primary. The
    /// link of an earlier attempt may come back with a failover.
    fn upkeep(&self, view: &UpgradeView<'_>, _plan: &Plan) -> Vec<Action> {
        let (uid, own, step) = (&view.observation.desired.uid, view.link(), view.record.step);
        let is_earlier = |link: &GroupName| is_link_of(uid, link) && *link != own;
        let mut steps = Vec::new();
        if step <= UpgradeStep::Synchronizing {
            let groups = [view.production, view.stage].into_iter();
            steps.extend(groups.flat_map(|group| drops_as(group, is_earlier, DropAs::Outdated)));
        }
        if (UpgradeStep::Seeding..=UpgradeStep::Synchronizing).contains(&step) {
            steps.extend(trusts(view.production, view.stage));
        }
        steps
    }

    fn failure(&self, view: &UpgradeView<'_>) -> Option<Plan> {
        let is_seeding = view.record.step == UpgradeStep::Seeding;
        let (primary, facts) = view.production.primary().filter(|_| is_seeding)?;
        let why = facts.seeding_failure(&view.link(), &view.stage.name)?;
        let again = facts.seed_again(&view.link(), &view.stage.name);
        let again = again.map(|step| sql(view.production, primary, step));
        Some(view.wait(Reason::SeedingFailed, why).wave(again))
    }

    fn lag(&self, view: &UpgradeView<'_>) -> Option<Message> {
        behind(view).map(Message::from)
    }

    fn progress(&self, observation: &UpgradeObservation, database: &DatabaseName) -> CopyProgress {
        let primary = observation.production.primary();
        let link = primary.and_then(|facts| facts.links.get(&observation.link()));
        let remote = link.and_then(|link| link.databases.get(database));
        let seeded = primary.and_then(|facts| facts.sent(database)?.moved());
        CopyProgress {
            state: match remote.map(|copy| copy.state.as_str()) {
                _ if seeded.is_some() => Some("Seeding"),
                Some("SYNCHRONIZED") => Some("Synchronized"),
                Some("SYNCHRONIZING") => Some("Synchronizing"),
                _ => None,
            },
            seeded: seeded.map(|(bytes, total)| format!("{} of {} MiB", bytes >> 20, total >> 20)),
            send_queue: remote.map(|copy| copy.send_queue),
            redo_queue: remote.map(|copy| copy.redo_queue),
        }
    }

    fn while_draining(&self, view: &UpgradeView<'_>) -> Option<Action> {
        make_synchronous(view)
    }

    /// Makes the link commit synchronously, and waits until both sides are in sync.
    fn synchronize(&self, view: &UpgradeView<'_>) -> Result<BTreeMap<DatabaseName, Lsn>, Plan> {
        let link = view.link();
        let waits = |message: &str| view.wait(Reason::Synchronizing, message);
        let [on_production, on_stage] = [view.production, view.stage]
            .map(|group| group.primary_facts().filter(|facts| facts.links.contains_key(&link)));
        let Some((on_production, _)) = on_production.zip(on_stage) else {
            let message = "the distributed AG is missing on one side";
            return Err(give_up(view, Reason::StageLost, message));
        };
        let marks = twins::marks(view, view.production, Mark::Barrier);
        let steps: Vec<_> = make_synchronous(view).into_iter().chain(marks).collect();
        if !steps.is_empty() {
            return Err(waits("enabling synchronous commit and writing the barrier").wave(steps));
        }
        let databases = view.databases();
        if view.observation.in_sync_passes < MIN_STABLE_RECONCILES {
            let behind = databases.iter().filter(|name| !on_production.is_in_sync(&link, name));
            let behind = list(behind).unwrap_or_else(|| "none".into());
            let plan = waits(&format!("databases still behind on the stage: {behind}"));
            return Err(plan.wave(checkpoints(view)));
        }
        let last = |name: &DatabaseName| Some((name.clone(), on_production.last_commit(name)?));
        let last_commits: Option<_> = databases.iter().map(last).collect();
        last_commits.ok_or_else(|| waits("waiting to read production's last commits"))
    }

    /// Drops the link on production, and promotes the stage.
    fn open(&self, view: &UpgradeView<'_>, _barrier: &Barrier) -> Option<Plan> {
        let link = view.link();
        let cuts = drops(view.production, &view.observation.desired.uid);
        let waits = |message: &str| view.wait(Reason::Terminating, message);
        let dropping = || waits("dropping the distributed AG on production").wave(cuts.clone());
        let (Some((_, on_production)), Some((forwarder, on_stage))) =
            (view.production.primary(), view.stage.primary())
        else {
            let plan = view.unreachable("the production or stage primary is unreachable");
            return Some(plan.wave(cuts));
        };
        match on_stage.links.get(&link).map(|link| link.role) {
            _ if on_production.links.contains_key(&link) => return Some(dropping()),
            Some(role) if role != Role::Primary => {
                let step =
                    sql(view.stage, forwarder, LinkStep::Promote { link, unless_connected: true });
                return Some(waits(&format!("promoting {forwarder}")).wave(cuts).wave([step]));
            }
            Some(_) => {}
            None if writable(view, on_stage) => {}
            None => {
                let message = format!(
                    "{forwarder} lost the distributed AG before promotion: its databases cannot \
                     be opened. If that repeats, set spec.transport to LogBackups"
                );
                return Some(give_up(view, Reason::StageLost, message));
            }
        }
        if !writable(view, on_stage) {
            return Some(waits(&format!("waiting for the databases of {forwarder} to open")));
        }
        // A commit quorum keeps the promoted databases closed (error 988) until the secondaries of
        // the stage follow.
        let is_closed = view.databases().iter().any(|name| on_stage.marks(name).is_none());
        (is_closed && !resumes(view.stage, false).is_empty())
            .then(|| waits("resuming the stage's secondaries"))
    }

    fn rehearses_on_primary(&self) -> bool {
        false
    }

    fn open_for_rehearsal(
        &self,
        view: &UpgradeView<'_>,
        rehearsal: &Rehearsal,
        mark: &str,
    ) -> Result<(), NotPassed> {
        lent::take_out(view, &rehearsal.lent, mark).map(NotPassed::Waits).map_or(Ok(()), Err)
    }

    fn drop_rehearsed(
        &self,
        view: &UpgradeView<'_>,
        lent: &ReplicaName,
        stops: Vec<Action>,
    ) -> Option<Plan> {
        lent::give_back(view, lent, stops)
    }

    fn measure(&self, view: &UpgradeView<'_>, lent: &LinkProbe, measured: Measured) -> Measured {
        Measured { rate: lent::rate(view, lent), lag_bytes: lent::lag(view), ..measured }
    }

    /// Drops the recovered copies of an attempt that was given up during its rehearsal.
    fn drop_left_over(
        &self,
        _observation: &UpgradeObservation,
        stage: &Participant,
        record: &Record,
        judge: &Judge<'_>,
    ) -> Vec<Action> {
        let Some(rehearsal) = record.open_rehearsal() else { return vec![] };
        lent::drops(stage, &rehearsal.lent, &record.inputs.databases, false, judge)
    }
}

/// The next statement that is needed to create a link. The side that leads creates it, then the
/// other side joins.
pub fn make(from: &Participant, to: &Participant, link: &GroupName) -> Option<Action> {
    let ((leader, own), (follower, its)) = (from.primary()?, to.primary()?);
    let lacking = to
        .facts
        .iter()
        .find(|(_, facts)| own.server.allows_contained && !facts.server.allows_contained);
    if let Some((replica, _)) = lacking {
        return Some(sql(to, replica, LinkStep::AllowContained));
    }
    let members = [from, to].map(|group| side(&group.name, &group.namespace));
    let link = link.clone();
    match (own.links.contains_key(&link), its.links.contains_key(&link)) {
        (false, _) => Some(sql(from, leader, LinkStep::CreateLink { link, members })),
        (true, false) => Some(sql(to, follower, LinkStep::JoinLink { link, members })),
        (true, true) => None,
    }
}

/// Imports the certificates of each group on the replicas of the other group that answer and lack
/// them.
pub fn trusts(one: &Participant, other: &Participant) -> Vec<Action> {
    [imports(one, other), imports(other, one)].concat()
}

fn imports(here: &Participant, there: &Participant) -> Vec<Action> {
    let mut steps = Vec::new();
    for (name, facts) in &here.facts {
        for (partner, its) in &there.facts {
            let Some(certificate) = &its.server.certificate else { continue };
            if !facts.trusts(&there.namespace, partner, certificate) {
                let partner = at(there, partner).into();
                let step = LinkStep::TrustPartner { partner, certificate: certificate.clone() };
                steps.push(sql(here, name, step));
            }
        }
    }
    steps
}

/// One side is changed after the other, production first.
fn make_synchronous(view: &UpgradeView<'_>) -> Option<Action> {
    for group in [view.production, view.stage] {
        let (primary, facts) = group.primary()?;
        let link = facts.links.get(&view.link())?;
        if !link.has_mode(Mode::Synchronous) {
            let members = link.members.keys().cloned().collect();
            let step =
                LinkStep::SetLinkMode { link: view.link(), members, mode: Mode::Synchronous };
            return Some(sql(group, primary, step));
        }
    }
    None
}

/// The barrier usually writes the log that a copy needs to become SYNCHRONIZED.
fn checkpoints(view: &UpgradeView<'_>) -> Vec<Action> {
    let is_late =
        u128::from(view.observation.at.abs_diff(view.record.since)) >= CHECKPOINT_DELAY.as_millis();
    let Some((primary, facts)) = view.production.primary().filter(|_| is_late) else {
        return vec![];
    };
    let link = view.link();
    facts.checkpoints(&link, true).map(|step| sql(view.production, primary, step)).collect()
}

fn writable(view: &UpgradeView<'_>, on_stage: &LinkProbe) -> bool {
    view.databases()
        .iter()
        .all(|name| on_stage.databases.get(name).is_some_and(|database| database.writable))
}

/// What keeps the stage from following production.
fn behind(view: &UpgradeView<'_>) -> Option<String> {
    let Some(own) = view.production.primary_facts() else {
        return Some("production's primary is unreachable".into());
    };
    let Some((forwarder, its)) = view.stage.primary() else {
        return Some("the stage's primary is unreachable".into());
    };
    let Some(link) = own.links.get(&view.link()) else {
        return Some("the distributed AG is missing on production".into());
    };
    for database in view.databases() {
        if !link.databases.get(database).is_some_and(CopyFacts::follows) {
            return Some(format!("copying {database} to {forwarder}{}", progress(own, database)));
        }
        // Behind the fence, this shows that the stage has everything.
        if link.databases.get(database).is_some_and(|copy| copy.hardened.is_none()) {
            return Some(format!("SQL Server does not show how much of {database} the stage has"));
        }
        if let Some(name) = late_secondary(forwarder, its, database) {
            return Some(format!("copying {database} from {forwarder} to {name}"));
        }
    }
    None
}

/// A secondary of this primary that does not follow with this database, if there is one.
pub fn late_secondary<'a>(
    primary: &ReplicaName,
    its: &'a LinkProbe,
    database: &DatabaseName,
) -> Option<&'a ReplicaName> {
    its.secondaries(primary)
        .find(|(_, member)| !member.databases.get(database).is_some_and(CopyFacts::follows))
        .map(|(name, _)| name)
}

fn progress(sender: &LinkProbe, database: &DatabaseName) -> String {
    match sender.sent(database).and_then(Seeding::moved) {
        Some((bytes, total)) if total > 0 => format!(": {} of {} MiB", bytes >> 20, total >> 20),
        _ => String::new(),
    }
}
