//! Brings the instances of a group to what its record says. An operator changes its own instances
//! only.

use super::{
    copies, objects,
    pair::{self, Pair},
    superseded,
};
use crate::{
    decide::{
        Observation, Step,
        diagnose::View,
        distributed::{DropAs, LinkStep, Mark, Members, Peer, TWIN_SITE},
        observation::twin::{Heartbeat, OwnInstance, Row},
        role,
        step::twin::TwinStep,
        twin,
    },
    model::{
        DatabaseName, GroupName, Mode, ReplicaName, Role,
        group::ENDPOINT_PORT,
        name::hash,
        twin::{CommitMode, TwinRecord, TwinState, link_name, link_number},
    },
};
use std::time::Duration;

/// How long the new leader of a hand-over waits for the old one to step down.
const STEPS_DOWN: Duration = Duration::from_secs(10);

fn on(replica: &ReplicaName, step: TwinStep) -> Step {
    Step::Twin { replica: replica.clone(), step: Box::new(step) }
}

/// The steps for a group whose primary serves. `is_stored`: the voters have stored the present
/// record.
pub fn steps(view: &View<'_>, is_stored: bool) -> Vec<Step> {
    let observation = view.observation;
    let pair = Pair::of(view);
    let fresh = || observation.twin.instances.iter().filter(|(_, instance)| instance.is_fresh);
    if observation.twin_spec().is_none()
        && pair.is_none_or(|pair| pair.record.state.takes_writes() && !pair.record.required)
    {
        return fresh().flat_map(|(name, instance)| forget(view, name, instance)).collect();
    }
    let row = row(view);
    let mut steps = Vec::new();
    for (name, instance) in fresh() {
        // What the twin reads at the primary must survive a failover.
        let row = row.as_ref().filter(|_| is_stored || name != view.record.primary());
        for step in introduce(view, instance, row) {
            steps.push(on(name, step));
        }
    }
    if let Some(pair) = pair.filter(Pair::has_twin) {
        steps.extend(shut_out(&pair));
        steps.extend(fresh().flat_map(|(name, instance)| linking(&pair, name, instance)));
    }
    steps
}

/// What the instances report to the twin. `None`: the own card or a version is not known yet.
fn row(view: &View<'_>) -> Option<Row> {
    let observation = view.observation;
    let record = view.record.twin.as_deref();
    let spec = observation.twin_spec();
    let certificates = observation
        .certificates
        .iter()
        .filter(|(name, _)| observation.replicas.contains_key(*name));
    Some(Row {
        card: observation.twin.own.clone()?,
        first: spec.is_some_and(|spec| spec.first_leader == observation.group.name),
        record: record.cloned(),
        certificates: certificates
            .map(|(name, certificate)| (name.clone(), certificate.clone()))
            .collect(),
        version: observation.replicas.keys().filter_map(|name| view.version(name)).min()?,
        synchronous: record.is_some_and(|record| wants_synchronous(observation, record)),
        learned: pair::learned(observation),
    })
}

fn wants_synchronous(observation: &Observation, record: &TwinRecord) -> bool {
    let is_asked_for =
        observation.twin_spec().is_some_and(|spec| spec.commit != CommitMode::Asynchronous);
    is_asked_for
        || record.required
        || matches!(record.state, TwinState::Offering | TwinState::Fencing)
}

/// What the primary reports to the twin every few seconds. `None`: no primary serves, or it does
/// not show the record yet.
pub fn heartbeat(observation: &Observation) -> Option<Heartbeat> {
    let pair = Pair::observed(observation)?;
    let own = pair.fresh().filter(|own| has_record(&pair, own))?;
    let barrier =
        |name: &DatabaseName| Some((name.clone(), own.facts.marks(name)?.barrier.clone()?));
    Some(Heartbeat {
        commits: own.commits.clone(),
        positions: pair.databases().map(|name| own.facts.position(name)).collect(),
        unbroken_since: superseded::unbroken_since(&pair),
        barriers: pair.databases().filter_map(barrier).collect(),
        link: pair.link().map(|_| pair.record.link),
        diverged: has_diverged(own) || copies::is_stuck(&pair),
        heard: pair.theirs().map_or(0, |theirs| theirs.serial),
        imported: twin::reading(observation)
            .filter(|it| trusts_all(observation, &it.row))
            .map(|it| certificates(&it.row)),
        allows_contained: own.facts.server.allows_contained,
        snapshots: objects::snapshots(&pair),
        stored_snapshots: objects::stored_snapshots(&pair),
        encryptors: objects::encryptors(&pair),
        time_zone: Some(observation.group.time_zone()),
        role: Some(role::of(observation)),
        upgrades: observation.twin.upgrades.clone(),
    })
}

fn certificates(row: &Row) -> String {
    hash(&format!("{:?}", row.certificates))
}

/// Whether the instances that answer trust the replicas of the twin, and no others.
fn trusts_all(observation: &Observation, twin: &Row) -> bool {
    observation.twin.instances.values().all(|instance| trust(instance, Some(twin)).is_empty())
}

/// The twin for which the replacement of an endpoint certificate waits. One is replaced at a time,
/// and only while the twin imports them: a link that connects again would be refused otherwise.
pub fn holds_rotation<'a>(view: &View<'a>) -> Option<&'a GroupName> {
    let pair =
        Pair::of(view).filter(|pair| pair.has_twin() && view.observation.twin_spec().is_some())?;
    let imported = pair.attended().and_then(|(_, heartbeat)| heartbeat.imported.clone());
    let has_all = imported.is_some() && imported == row(view).as_ref().map(certificates);
    (!has_all).then_some(&pair.record.twin)
}

/// Whether SQL Server has stopped a copy, because it has log that the other side lacks.
pub fn has_diverged(own: &OwnInstance) -> bool {
    suspended(own, "SUSPEND_FROM_REVALIDATION").next().is_some()
}

fn suspended<'a>(own: &'a OwnInstance, reason: &'a str) -> impl Iterator<Item = &'a DatabaseName> {
    let copies = own
        .facts
        .databases
        .iter()
        .filter_map(|(name, database)| Some((name, database.own.as_ref()?)));
    copies
        .filter(move |(_, copy)| copy.suspend_reason.as_deref() == Some(reason))
        .map(|(name, _)| name)
}

fn has_record(pair: &Pair<'_>, instance: &OwnInstance) -> bool {
    instance.row.as_ref().is_some_and(|row| row.record.as_ref() == Some(pair.record))
}

/// Lets the twin read this instance, and lets its replicas connect to the mirroring endpoint.
fn introduce(view: &View<'_>, instance: &OwnInstance, row: Option<&Row>) -> Vec<TwinStep> {
    let observation = view.observation;
    // A card that was refused gets no login. The record is stored all the same, because steps
    // depend on it.
    let is_accepted = pair::refused(observation).is_none();
    let card = twin::card(observation).filter(|card| {
        is_accepted || view.record.twin.is_none() && card.name != observation.group.name
    });
    if let Some(card) = card.filter(|card| instance.admits.as_ref() != Some(&card.password_hash)) {
        return vec![TwinStep::Admit(card.password_hash)];
    }
    let is_due = |row: &&Row| instance.admits.is_some() && instance.row.as_ref() != Some(*row);
    let mut steps: Vec<_> = row
        .filter(is_due)
        .map(|row| TwinStep::StoreRow(Box::new(row.clone())))
        .into_iter()
        .collect();
    let Some(reading) =
        twin::reading(observation).filter(|_| is_accepted && view.record.twin.is_some())
    else {
        return steps;
    };
    steps.extend(trust(instance, Some(&reading.row)));
    steps
}

/// The replicas of the twin that an instance trusts.
fn trusted(instance: &OwnInstance) -> impl Iterator<Item = ReplicaName> {
    let names = instance
        .facts
        .trusted
        .keys()
        .filter_map(|key| key.strip_prefix(TWIN_SITE)?.strip_prefix('_'));
    names.filter_map(|name| ReplicaName::new(name).ok())
}

/// Makes an instance trust the replicas that the twin names, and no others.
fn trust(instance: &OwnInstance, twin: Option<&Row>) -> Vec<TwinStep> {
    let partner = |replica: &ReplicaName| Peer { site: TWIN_SITE.into(), replica: replica.clone() };
    let lacking = twin
        .iter()
        .flat_map(|row| &row.certificates)
        .filter(|(replica, certificate)| !instance.facts.trusts(TWIN_SITE, replica, certificate));
    let imports = lacking.map(|(replica, certificate)| LinkStep::TrustPartner {
        partner: partner(replica),
        certificate: certificate.clone(),
    });
    let gone = trusted(instance)
        .filter(|replica| twin.is_none_or(|row| !row.certificates.contains_key(replica)));
    let gone = gone.map(|replica| LinkStep::ForgetPartner { partner: partner(&replica) });
    imports.chain(gone).map(TwinStep::Shared).collect()
}

/// Whether an instance has a link, a login or a certificate of the twin.
pub fn knows_twin(instance: &OwnInstance) -> bool {
    let is_linked = instance.facts.links.keys().any(|link| link_number(link).is_some());
    is_linked || instance.admits.is_some() || trusted(instance).next().is_some()
}

/// Removes all of that from a group that has no twin any more.
fn forget(view: &View<'_>, name: &ReplicaName, instance: &OwnInstance) -> Vec<Step> {
    let links = instance.facts.links.keys().filter(|link| link_number(link).is_some());
    let leads = name == view.record.primary();
    let drop = |link: &GroupName| Step::drop_link(name, link, leads);
    let login = instance.admits.is_some().then_some(TwinStep::Forget);
    let others = trust(instance, None).into_iter().chain(login);
    links.map(drop).chain(others.map(|step| on(name, step))).collect()
}

/// Ends the sessions behind a closed fence. A hand-over then writes its barrier.
fn shut_out(pair: &Pair<'_>) -> Vec<Step> {
    let record = pair.record;
    let primary = pair.primary();
    let Some(own) = pair.fresh().filter(|_| record.state.is_fenced() && pair.is_fenced()) else {
        return vec![];
    };
    if !pair.is_quiesced() {
        let sessions = pair.writers().into_iter().filter(|(_, session)| !session.rolling_back);
        let sessions = sessions.map(|(id, session)| (id, session.since.clone())).collect();
        return vec![on(primary, TwinStep::Shared(LinkStep::KillSessions { sessions }))];
    }
    let Some(change) = record.change.as_ref().filter(|_| record.state == TwinState::Fencing) else {
        return vec![];
    };
    let lacks = |name: &&DatabaseName| {
        own.facts.marks(name).is_some_and(|it| it.barrier.as_ref() != Some(&change.request))
    };
    pair.databases()
        .filter(lacks)
        .map(|name| write_mark(&pair.view, name, Mark::Barrier, &change.request))
        .collect()
}

fn write_mark(view: &View<'_>, database: &DatabaseName, mark: Mark, value: &str) -> Step {
    let primary = view.record.primary();
    on(
        primary,
        TwinStep::Shared(LinkStep::WriteMark {
            database: database.clone(),
            mark,
            value: value.into(),
        }),
    )
}

/// Takes back the mark that an upgrade has superseded the databases. The caller has seen that they
/// take writes again.
pub fn reopened(view: &View<'_>) -> Vec<Step> {
    let own = Pair::of(view)
        .filter(|pair| pair.record.state.takes_writes())
        .and_then(|pair| pair.fresh());
    own.into_iter()
        .flat_map(pair::superseded)
        .map(|(name, _)| write_mark(view, name, Mark::Superseded, ""))
        .collect()
}

/// The next steps for the link and the copies on one instance.
fn linking(pair: &Pair<'_>, name: &ReplicaName, instance: &OwnInstance) -> Vec<Step> {
    let record = pair.record;
    if !has_record(pair, instance)
        || pair.fresh().is_none()
        || record.state == TwinState::Superseded
    {
        return vec![];
    }
    let leader = pair.twin_is(TwinState::Leading);
    if leader.is_some_and(|it| it.allows_contained) && !instance.facts.server.allows_contained {
        return vec![on(name, TwinStep::Shared(LinkStep::AllowContained))];
    }
    let change = |change| TwinStep::Change { serial: record.serial, change };
    let outdated: Vec<_> =
        outdated(pair, name, instance).into_iter().map(|it| on(name, change(it))).collect();
    if !outdated.is_empty() {
        return outdated;
    }
    let step = match pair.link() {
        _ if name != pair.primary() => None,
        None if objects::awaits_certificates(pair) => None,
        None => define(pair).map(change),
        Some((link, _)) => role(pair, link)
            .or_else(|| settings(pair, link, instance))
            .map(change)
            .or_else(|| mode(pair)),
    };
    // A local failover of the leader may suspend the copies here, and so does its promotion as the
    // stage of an upgrade. They hold nothing of their own.
    let resumed = suspended(instance, "SUSPEND_FROM_PARTNER")
        .filter(|_| record.state == TwinState::Following);
    let resume = |database: &DatabaseName| LinkStep::Resume { database: database.clone() };
    let link = pair.link().map(|(link, _)| link).filter(|_| name == pair.primary());
    let join = |database: &DatabaseName| {
        Some(change(LinkStep::JoinCopy { link: link?.clone(), database: database.clone() }))
    };
    step.into_iter()
        .chain(copies::joining(pair).into_iter().filter_map(join))
        .chain(resumed.map(resume).map(TwinStep::Shared))
        .map(|step| on(name, step))
        .collect()
}

/// Drops older links, and on a follower the copies that came over them. A follower does so only
/// while its leader is at work, because they may be the last copies.
fn outdated(pair: &Pair<'_>, name: &ReplicaName, instance: &OwnInstance) -> Vec<LinkStep> {
    let record = pair.record;
    let is_primary = name == pair.primary();
    let leader = pair.twin_is(TwinState::Leading);
    // A secondary would get the definition again from a primary that still has it.
    let waits = !is_primary && pair.links().any(|(number, ..)| number != record.link);
    if !record.state.leads() && leader.is_none() || waits {
        return vec![];
    }
    let old = instance
        .facts
        .links
        .keys()
        .filter(|link| link_number(link).is_some_and(|number| number != record.link));
    let old: Vec<_> =
        old.cloned().map(|link| LinkStep::DropLink { link, as_what: DropAs::Outdated }).collect();
    match leader.filter(|_| old.is_empty() && !record.state.leads() && pair.link().is_none()) {
        Some(heartbeat) => {
            let names = copies::in_the_way(pair, heartbeat, instance).into_iter();
            names
                .filter_map(|name| superseded::proof(pair, heartbeat, instance, name).ok())
                .map(|proof| LinkStep::DropCopy { proof })
                .collect()
        }
        None => old,
    }
}

/// Both members with their addresses, the leader first.
fn members(pair: &Pair<'_>) -> Option<Members> {
    let twin = twin::card(pair.observation).filter(|card| card.name == pair.record.twin)?;
    let [own, twin] = [pair.observation.twin.own.clone()?, twin].map(|card| {
        let host =
            if card.address.contains(':') { format!("[{}]", card.address) } else { card.address };
        (card.name, format!("tcp://{host}:{ENDPOINT_PORT}"))
    });
    Some(if pair.leads() { [own, twin] } else { [twin, own] })
}

/// The leader creates the link when the follower waits for it, and the follower joins when nothing
/// is in the way.
fn define(pair: &Pair<'_>) -> Option<LinkStep> {
    let link = GroupName::new(link_name(pair.record.link)).ok()?;
    let members = members(pair)?;
    let row = &twin::reading(pair.observation)?.row;
    if !trusts_all(pair.observation, row) || versions_differ(pair) || pair.is_emptied() {
        return None;
    }
    if pair.record.state == TwinState::Leading {
        return pair.twin_is(TwinState::Following).map(|_| LinkStep::CreateLink { link, members });
    }
    let leader = pair
        .twin_is(TwinState::Leading)
        .filter(|heartbeat| heartbeat.link == Some(pair.record.link))?;
    (pair.is_following() && copies::may_link(pair, leader))
        .then_some(LinkStep::JoinLink { link, members })
}

/// Whether the two run different major versions, between which SQL Server copies no database.
pub fn versions_differ(pair: &Pair<'_>) -> bool {
    let twin = twin::reading(pair.observation).map(|reading| reading.row.version);
    twin.zip(pair.view.primary_version()).is_some_and(|([twin, ..], [own, ..])| twin != own)
}

/// Gives this side of the link the role that the record says.
fn role(pair: &Pair<'_>, link: &GroupName) -> Option<LinkStep> {
    if !pair.leads() {
        return (!pair.has_role(Role::Secondary))
            .then(|| LinkStep::StepDown { link: link.clone() });
    }
    let waits = pair.theirs().is_some_and(|theirs| theirs.state == TwinState::SteppingDown)
        && !pair.has_lasted(STEPS_DOWN);
    (!pair.has_role(Role::Primary) && !waits)
        .then(|| LinkStep::Promote { link: link.clone(), unless_connected: false })
}

fn settings(pair: &Pair<'_>, link: &GroupName, own: &OwnInstance) -> Option<LinkStep> {
    let required = pair.record.required;
    if pair.leads() && pair.has_role(Role::Primary) && own.required.contains(link) != required {
        return Some(LinkStep::RequireTwin { link: link.clone(), required });
    }
    let members = members(pair)?;
    let urls = own.urls.get(link)?;
    let is_same = |(name, url): &(GroupName, String)| {
        urls.get(name).is_some_and(|known| known.eq_ignore_ascii_case(url))
    };
    (!members.iter().all(is_same))
        .then(|| LinkStep::SetLinkAddresses { link: link.clone(), members })
}

/// Each side has its own definition of the link. The follower sets what the leader wants.
fn mode(pair: &Pair<'_>) -> Option<TwinStep> {
    let (link, facts) = pair.link()?;
    let record = pair.record;
    let synchronous = match record.state {
        TwinState::Leading | TwinState::Offering => wants_synchronous(pair.observation, record),
        TwinState::Following => {
            pair.agrees(TwinState::takes_writes)
                .and(twin::reading(pair.observation))?
                .row
                .synchronous
        }
        _ => return None,
    };
    let mode = if synchronous { Mode::Synchronous } else { Mode::Asynchronous };
    let members = facts.members.keys().cloned().collect();
    (!facts.has_mode(mode))
        .then(|| TwinStep::Shared(LinkStep::SetLinkMode { link: link.clone(), members, mode }))
}
