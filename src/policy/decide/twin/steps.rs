//! Plans the statements that bring a group's instances in line with its twin record. An operator
//! changes only the instances of its own group.
//!
//! The work spans several reconciles, because each stage waits until a probe shows that the earlier
//! ones have taken effect:
//!
//! 1. Every instance gets the twin's login, then this group's state as a row of table
//!    `quorate_twin`, and the twin's endpoint certificates. The primary gets the row only after the
//!    voters have stored the twin record, so that the twin never acts on a record that a failover
//!    could lose.
//! 2. While the group is fenced, client sessions are ended. A handover writes its barrier only
//!    after that, so that no client commit can follow the barrier.
//! 3. The distributed AG changes only on an instance whose `quorate_twin` has the current twin
//!    record, because the statements check the record's serial number. Outdated distributed AGs are
//!    dropped first, and then a follower's old copies, which would block seeding.
//! 4. The leader creates the new distributed AG, and the follower joins. Both wait for the
//!    certificates, without which the endpoints cannot connect.
//! 5. The primary sets its role in the distributed AG, then the required commit and the listener
//!    URLs, then the availability mode, one change in each reconcile.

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
        timing::CHECKPOINT_DELAY,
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

/// In a handover, the new leader waits at most this long for the old leader to step down before
/// promoting itself.
const STEP_DOWN_TIMEOUT: Duration = Duration::from_secs(10);

fn on(replica: &ReplicaName, step: TwinStep) -> Step {
    Step::Twin { replica: replica.clone(), step: Box::new(step) }
}

/// Plans the statements that set up and maintain replication with the twin, for a group with a
/// serving primary. `is_stored`: the voters have stored the current twin record.
pub fn steps(view: &View<'_>, is_stored: bool) -> Vec<Step> {
    let observation = view.observation;
    let pair = Pair::of(view);
    let fresh = || observation.twin.instances.iter().filter(|(_, instance)| instance.is_fresh);
    if observation.twin_spec().is_none()
        && pair.is_none_or(|pair| pair.record.state.takes_writes() && !pair.record.required)
    {
        return fresh().flat_map(|(name, instance)| remove_twin(name, instance)).collect();
    }
    let row = row(view);
    let mut steps = Vec::new();
    for (name, instance) in fresh() {
        // The twin reads table `quorate_twin` on this group's primary. So the primary publishes a
        // new twin record only after the voters have stored it, when a failover can no longer lose
        // it.
        let row = if is_stored || name != view.record.primary() { row.as_ref() } else { None };
        for step in grant_access(view, instance, row) {
            steps.push(on(name, step));
        }
    }
    if let Some(pair) = pair.filter(Pair::has_twin) {
        steps.extend(end_sessions_then_barrier(&pair));
        steps.extend(fresh().flat_map(|(name, instance)| link_steps(&pair, name, instance)));
    }
    steps
}

/// The state that this group publishes for its twin, as a row of `master.dbo.quorate_twin`. `None`:
/// this group's connection card or SQL Server version is not known yet.
fn row(view: &View<'_>) -> Option<Row> {
    let observation = view.observation;
    let record = view.record.twin.as_deref();
    let spec = observation.twin_spec();
    let mut certificates = observation.certificates.clone();
    certificates.retain(|name, _| observation.replicas.contains_key(name));
    Some(Row {
        card: observation.twin.own.clone()?,
        first: spec.is_some_and(|spec| spec.first_leader == observation.group.name),
        record: record.cloned(),
        certificates,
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

/// The heartbeat that the operator writes into the primary's `master.dbo.quorate_twin` every few
/// seconds, for the twin to read. `None`: no primary is serving, or that table does not have the
/// current twin record yet.
pub fn heartbeat(observation: &Observation) -> Option<Heartbeat> {
    let pair = Pair::observed(observation)?;
    let own = pair.fresh_primary().filter(|own| has_record(&pair, own))?;
    let barrier =
        |name: &DatabaseName| Some((name.clone(), own.facts.marks(name)?.barrier.clone()?));
    Some(Heartbeat {
        commits: own.commits.clone(),
        positions: pair.databases().map(|name| own.facts.position(name)).collect(),
        unbroken_since: superseded::unbroken_since(&pair),
        barriers: pair.databases().filter_map(barrier).collect(),
        link: pair.link().map(|_| pair.record.link),
        diverged: has_diverged(own) || copies::is_stuck(&pair),
        heard: pair.twin_record().map_or(0, |theirs| theirs.serial),
        imported: twin::reading(observation)
            .filter(|reading| trusts_all(observation, &reading.row))
            .map(|reading| certificates(&reading.row)),
        allows_contained: own.facts.server.allows_contained,
        data_bytes: Some(own.facts.data_bytes()),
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

/// Whether every reachable instance has the endpoint certificates of exactly the twin's current
/// replicas.
fn trusts_all(observation: &Observation, twin: &Row) -> bool {
    observation.twin.instances.values().all(|instance| trust(instance, Some(twin)).is_empty())
}

/// The twin's name, if rotating an endpoint certificate must wait because the twin has not imported
/// all current certificates. Rotating another one before then could keep the distributed AG from
/// reconnecting.
pub fn holds_rotation<'a>(view: &View<'a>) -> Option<&'a GroupName> {
    let pair =
        Pair::of(view).filter(|pair| pair.has_twin() && view.observation.twin_spec().is_some())?;
    let imported = pair.twin_heartbeat().and_then(|(_, heartbeat)| heartbeat.imported.clone());
    let has_all = imported.is_some() && imported == row(view).as_ref().map(certificates);
    (!has_all).then_some(&pair.record.twin)
}

/// Whether SQL Server has suspended a copy because the copy has log that the other group lacks.
pub fn has_diverged(own: &OwnInstance) -> bool {
    suspended(own, "SUSPEND_FROM_REVALIDATION").next().is_some()
}

fn suspended<'a>(own: &'a OwnInstance, reason: &'a str) -> impl Iterator<Item = &'a DatabaseName> {
    own.facts.databases.iter().filter_map(move |(name, database)| {
        (database.own.as_ref()?.suspend_reason.as_deref() == Some(reason)).then_some(name)
    })
}

fn has_record(pair: &Pair<'_>, instance: &OwnInstance) -> bool {
    instance.row.as_ref().is_some_and(|row| row.record.as_ref() == Some(pair.record))
}

/// The statements that let the twin's operator log in to this instance and read the group's state,
/// and let the twin's replicas connect to the mirroring endpoint.
fn grant_access(view: &View<'_>, instance: &OwnInstance, row: Option<&Row>) -> Vec<TwinStep> {
    let observation = view.observation;
    // If the pairing is refused, the twin still gets its login, unless this group was paired before
    // or the twin has this group's name. The group's own state is published either way, because
    // other statements depend on it.
    let is_accepted = pair::refused(observation).is_none();
    let card = twin::card(observation).filter(|card| {
        is_accepted || view.record.twin.is_none() && card.name != observation.group.name
    });
    if let Some(card) = card.filter(|card| instance.admits.as_ref() != Some(&card.password_hash)) {
        return vec![TwinStep::Admit(card.password_hash)];
    }
    let mut steps = Vec::new();
    if let Some(row) = row
        && instance.admits.is_some()
        && instance.row.as_ref() != Some(row)
    {
        steps.push(TwinStep::StoreRow(Box::new(row.clone())));
    }
    if is_accepted
        && view.record.twin.is_some()
        && let Some(reading) = twin::reading(observation)
    {
        steps.extend(trust(instance, Some(&reading.row)));
    }
    steps
}

/// The twin's replicas whose endpoint certificates an instance has imported.
fn trusted(instance: &OwnInstance) -> impl Iterator<Item = ReplicaName> {
    let keys = instance.facts.trusted.keys();
    let names = keys.filter_map(|key| key.strip_prefix(TWIN_SITE)?.strip_prefix('_'));
    names.filter_map(|name| ReplicaName::new(name).ok())
}

/// The statements that import the endpoint certificates that the twin publishes, and drop the
/// certificates of replicas that the twin no longer lists.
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

/// Whether an instance has a distributed AG, a login or a certificate of the twin.
pub fn knows_twin(instance: &OwnInstance) -> bool {
    let is_linked = instance.facts.links.keys().any(|link| link_number(link).is_some());
    is_linked || instance.admits.is_some() || trusted(instance).next().is_some()
}

/// Removes the twin's distributed AG, certificates and login from an instance, after `spec.twin`
/// was removed.
fn remove_twin(name: &ReplicaName, instance: &OwnInstance) -> Vec<Step> {
    let links = instance.facts.links.keys().filter(|link| link_number(link).is_some());
    let drop = |link: &GroupName| Step::drop_link(name, link);
    let login = instance.admits.is_some().then_some(TwinStep::Forget);
    let others = trust(instance, None).into_iter().chain(login);
    links.map(drop).chain(others.map(|step| on(name, step))).collect()
}

/// Kills the client sessions that remain after the logon trigger was enabled. Once no client can
/// commit, a handover writes a barrier (a last marker commit) into each database.
fn end_sessions_then_barrier(pair: &Pair<'_>) -> Vec<Step> {
    let record = pair.record;
    let primary = pair.primary();
    if !record.state.is_fenced() || !pair.is_fenced() {
        return vec![];
    }
    let Some(own) = pair.fresh_primary() else { return vec![] };
    if !pair.is_quiesced() {
        let sessions = pair.writers().into_iter().filter(|(_, session)| !session.rolling_back);
        let sessions = sessions.map(|(id, session)| (id, session.since.clone())).collect();
        return vec![on(primary, TwinStep::Shared(LinkStep::KillSessions { sessions }))];
    }
    let (TwinState::Fencing, Some(change)) = (record.state, &record.change) else {
        return vec![];
    };
    let lacks = |name: &&DatabaseName| {
        own.facts.marks(name).is_some_and(|marks| marks.barrier.as_ref() != Some(&change.request))
    };
    pair.databases()
        .filter(lacks)
        .map(|name| write_mark(&pair.view, name, Mark::Barrier, &change.request))
        .collect()
}

fn write_mark(view: &View<'_>, database: &DatabaseName, mark: Mark, value: &str) -> Step {
    let step = LinkStep::WriteMark { database: database.clone(), mark, value: value.into() };
    on(view.record.primary(), TwinStep::Shared(step))
}

/// Clears the extended property with which an upgrade marked the databases as superseded. The
/// caller runs these statements only once the logon trigger admits clients again.
pub fn reopened(view: &View<'_>) -> Vec<Step> {
    let own = Pair::of(view)
        .filter(|pair| pair.record.state.takes_writes())
        .and_then(|pair| pair.fresh_primary());
    own.into_iter()
        .flat_map(pair::superseded)
        .map(|(name, _)| write_mark(view, name, Mark::Superseded, ""))
        .collect()
}

/// The next statements on one instance to create, change or drop the distributed AG, and to join,
/// resume or drop the follower's database copies.
fn link_steps(pair: &Pair<'_>, name: &ReplicaName, instance: &OwnInstance) -> Vec<Step> {
    let record = pair.record;
    if !has_record(pair, instance)
        || pair.fresh_primary().is_none()
        || record.state == TwinState::Superseded
    {
        return vec![];
    }
    let leader = pair.twin_is(TwinState::Leading);
    if leader.is_some_and(|leader| leader.allows_contained)
        && !instance.facts.server.allows_contained
    {
        return vec![on(name, TwinStep::Shared(LinkStep::AllowContained))];
    }
    let change = |change| TwinStep::Change { serial: record.serial, change };
    let outdated: Vec<_> = drop_outdated(pair, name, instance)
        .into_iter()
        .map(|step| on(name, change(step)))
        .collect();
    if !outdated.is_empty() {
        return outdated;
    }
    let mut steps = Vec::new();
    if name == pair.primary() {
        if let Some((link, _)) = pair.link() {
            let step = set_role(pair, link).or_else(|| set_settings(pair, link, instance));
            steps.extend(step.map(change).or_else(|| set_mode(pair)));
            steps.extend(instance.facts.seed_again(link, &record.twin).map(TwinStep::Shared));
            // A required link refuses writes until it is SYNCHRONIZED, and was synchronous before.
            let since = u128::from(pair.observation.at.abs_diff(record.since));
            let is_fenced =
                record.state == TwinState::Fencing && since >= CHECKPOINT_DELAY.as_millis();
            let may_write = (record.state.takes_writes() || is_fenced) && !record.required;
            if may_write && pair.twin_is(TwinState::Following).is_some() {
                steps.extend(instance.facts.checkpoints(link, is_fenced).map(TwinStep::Shared));
            }
            for database in copies::joining(pair) {
                steps.push(change(LinkStep::JoinCopy {
                    link: link.clone(),
                    database: database.clone(),
                }));
            }
        } else if !objects::awaits_certificates(pair) {
            steps.extend(create_or_join(pair).map(change));
        }
    }
    // SQL Server may suspend the follower's databases when the leader has a local failover, or is
    // an upgrade's stage and gets promoted. Resuming them is safe, because a follower has no
    // commits of its own.
    if record.state == TwinState::Following {
        let restarted = suspended(instance, "SUSPEND_FROM_RESTART")
            .filter(|_| pair.view.record.resumable.contains(name));
        for database in suspended(instance, "SUSPEND_FROM_PARTNER").chain(restarted) {
            steps.push(TwinStep::Shared(LinkStep::Resume { database: database.clone() }));
        }
    }
    steps.into_iter().map(|step| on(name, step)).collect()
}

/// Drops outdated distributed AGs and then, on a follower, the database copies that came through
/// them. A follower drops nothing without a heartbeat from its leader, because its copies may be
/// the last that exist.
fn drop_outdated(pair: &Pair<'_>, name: &ReplicaName, instance: &OwnInstance) -> Vec<LinkStep> {
    let record = pair.record;
    let is_primary = name == pair.primary();
    let leader = pair.twin_is(TwinState::Leading);
    // The copies of a secondary stay until the primary has dropped their distributed AG.
    let waits = !is_primary && pair.links().any(|(number, ..)| number != record.link);
    if !record.state.leads() && leader.is_none() || waits {
        return vec![];
    }
    let links = instance.facts.links.keys();
    let old = links.filter(|link| link_number(link).is_some_and(|number| number != record.link));
    let old: Vec<_> =
        old.cloned().map(|link| LinkStep::DropLink { link, as_what: DropAs::Outdated }).collect();
    if !old.is_empty() || record.state.leads() || pair.link().is_some() {
        return old;
    }
    let Some(heartbeat) = leader else { return vec![] };
    copies::to_drop(pair, heartbeat, instance)
        .into_iter()
        .filter_map(|name| superseded::proof(pair, heartbeat, instance, name).ok())
        .map(|proof| LinkStep::DropCopy { proof })
        .collect()
}

/// The two groups of the distributed AG with their listener URLs, the leader first.
fn members(pair: &Pair<'_>) -> Option<Members> {
    let twin = twin::card(pair.observation).filter(|card| card.name == pair.record.twin)?;
    let [own, twin] = [pair.observation.twin.own.clone()?, twin].map(|card| {
        let host =
            if card.address.contains(':') { format!("[{}]", card.address) } else { card.address };
        (card.name, format!("tcp://{host}:{ENDPOINT_PORT}"))
    });
    Some(if pair.leads() { [own, twin] } else { [twin, own] })
}

/// The leader creates the distributed AG once the twin is in state Following. The follower joins
/// once the leader has created it and [`copies::may_link`] allows the join.
fn create_or_join(pair: &Pair<'_>) -> Option<LinkStep> {
    let link = GroupName::new(link_name(pair.record.link)).ok()?;
    let members = members(pair)?;
    let row = &twin::reading(pair.observation)?.row;
    if !trusts_all(pair.observation, row) || versions_differ(pair) || pair.is_being_emptied() {
        return None;
    }
    if pair.record.state == TwinState::Leading {
        // A new link would hold the log for which the last one was dropped.
        let is_full = pair.own()?.facts.log_space.is_nearly_full();
        let may_link =
            pair.twin_is(TwinState::Following).is_some() && !(pair.record.freed_log && is_full);
        return may_link.then_some(LinkStep::CreateLink { link, members });
    }
    let leader = pair
        .twin_is(TwinState::Leading)
        .filter(|heartbeat| heartbeat.link == Some(pair.record.link))?;
    (pair.is_following() && copies::may_link(pair, leader))
        .then_some(LinkStep::JoinLink { link, members })
}

/// Whether the twins run different major versions of SQL Server, between which seeding does not
/// work.
pub fn versions_differ(pair: &Pair<'_>) -> bool {
    let twin = twin::reading(pair.observation).map(|reading| reading.row.version);
    twin.zip(pair.view.primary_version()).is_some_and(|([twin, ..], [own, ..])| twin != own)
}

/// Promotes or demotes this group in the distributed AG to match the twin record.
fn set_role(pair: &Pair<'_>, link: &GroupName) -> Option<LinkStep> {
    if !pair.leads() {
        return (!pair.has_role(Role::Secondary))
            .then(|| LinkStep::StepDown { link: link.clone() });
    }
    let waits = pair.twin_record().is_some_and(|theirs| theirs.state == TwinState::SteppingDown)
        && !pair.has_lasted(STEP_DOWN_TIMEOUT);
    (!pair.has_role(Role::Primary) && !waits)
        .then(|| LinkStep::Promote { link: link.clone(), unless_connected: false })
}

/// The statement that makes the distributed AG match the twin record on whether commits must wait
/// for the follower. If that already matches, the statement that corrects the listener URLs, if
/// needed.
fn set_settings(pair: &Pair<'_>, link: &GroupName, own: &OwnInstance) -> Option<LinkStep> {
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

/// Sets the distributed AG to synchronous or asynchronous commit. SQL Server keeps this setting
/// separately in each group, so the follower copies the value that the leader publishes.
fn set_mode(pair: &Pair<'_>) -> Option<TwinStep> {
    let (link, facts) = pair.link()?;
    let record = pair.record;
    let synchronous = match record.state {
        TwinState::Leading | TwinState::Offering => wants_synchronous(pair.observation, record),
        TwinState::Following => {
            pair.heartbeat_if(TwinState::takes_writes)?;
            twin::reading(pair.observation)?.row.synchronous
        }
        _ => return None,
    };
    let mode = if synchronous { Mode::Synchronous } else { Mode::Asynchronous };
    let members = facts.members.keys().cloned().collect();
    (!facts.has_mode(mode))
        .then(|| TwinStep::Shared(LinkStep::SetLinkMode { link: link.clone(), members, mode }))
}
