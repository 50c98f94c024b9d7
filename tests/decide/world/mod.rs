//! The real `decide` with a small model of SQL Server.
//!
//! Unless a test says otherwise, every effect happens at once and completely, so that a test reads
//! as a story of passes. Faults are switches on instances and links. The protocol inside SQL Server
//! is modelled only as far as a pass can observe it.

use quorate_policy::{
    decide::{
        self, Election, Observation, Plan, Step,
        observation::{
            ClaimFacts, DatabaseFacts, Facts, FailoverAnswer, FailoverMemo, GroupDatabase,
            GroupFacts, InstanceHealth, Member, Origin, Partner, Pod, Probe, Replica, Request,
            Routed, Server, ServerHealth, Setup, Stored, UpdateFacts,
        },
    },
    model::{
        self, DatabaseName, Group, GroupName, Management, Mode, ReplicaName, Role, SequenceNumber,
        group::Failover, replica::SYNCHRONIZED, update::Update,
    },
};
use standin::faults::FailoverEngine;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

mod batches;
mod engine;
mod facts;
mod operator;
mod pods;

pub use pods::{Place, Volume};

pub fn name(text: &str) -> ReplicaName {
    ReplicaName::new(text).unwrap()
}

/// A process of SQL Server, with what it has on its volume.
#[derive(Clone, Debug, Default)]
pub struct Instance {
    pub place: Place,
    /// Set if its pod is gone: the replica that it was. Only those who know its address reach it.
    pub orphan_of: Option<ReplicaName>,
    /// By how much the clock of its node was set back.
    pub clock_back: Duration,
    /// The certificate of its endpoint.
    pub certificate: u32,
    /// The certificates of partners that it has imported.
    pub imported: BTreeMap<ReplicaName, String>,
    pub up: bool,
    /// The operator cannot reach this instance.
    pub unreachable: bool,
    pub provisioned: bool,
    /// What the health check finds wrong with it. It goes on committing all the same.
    pub diagnosis: Option<ServerHealth>,
    /// OFFLINE has no effect while it is primary.
    pub keeps_its_role: bool,
    /// Replicas that are connected to it cannot stop their endpoints.
    pub holds_partners: bool,
    /// The step that such a partner has made fail here.
    pub failing: Option<String>,
    pub partners: BTreeMap<ReplicaName, bool>,
    pub epoch: u64,
    /// The epoch of the last SET (ROLE = SECONDARY).
    pub follows: u64,
    /// When the process started that accepted the last FAILOVER. SET (ROLE = SECONDARY) clears it.
    pub promoted: Option<Duration>,
    /// Whether the instance was taken OFFLINE as a secondary since its process started.
    pub taken_offline: bool,
    /// Whether the mirroring endpoint is stopped.
    pub stopped: bool,
    /// The process with which a session is open. The session stays open until something ends it.
    pub session: Option<ReplicaName>,
    /// When the instance accepted FAILOVER, and whether that was a forced one. `None`: no failover
    /// is under way.
    pub pending: Option<(Duration, bool)>,
    pub settled: Option<Election>,
    pub copy: Option<Copy>,
    pub databases: BTreeSet<DatabaseName>,
    pub silent_for: Duration,
    pub refuses_failover: bool,
    pub rejoining_for: Duration,
    pub incomplete_for: Duration,
    /// When its process started.
    pub started: Duration,
    /// The highest promotion that it has promised to follow. Only one variant of SQL Server uses
    /// promises.
    pub promised: u32,
    /// The writes that it has hardened, in their order.
    pub log: Vec<u32>,
}

#[derive(Clone, Debug, Hash)]
pub struct Copy {
    pub role: Role,
    pub number: SequenceNumber,
    pub commit_quorum: u32,
    pub members: BTreeMap<ReplicaName, Mode>,
    pub follows: Option<ReplicaName>,
    /// The replicas that this configuration marks as synchronized.
    pub synchronized: BTreeSet<ReplicaName>,
    /// On a primary: the synchronized replicas and the commit quorum of the last committed
    /// configuration.
    pub committed: (BTreeSet<ReplicaName>, u32),
    /// On a primary: the replicas that have accepted the configuration that is not committed yet.
    pub accepted: Option<BTreeSet<ReplicaName>>,
    /// When that configuration was proposed.
    pub proposed: Duration,
    /// The primary that this replica followed last.
    pub last: Option<ReplicaName>,
    pub databases: BTreeSet<DatabaseName>,
    /// The replicas whose seeding mode is MANUAL.
    pub seeded_by_hand: BTreeSet<ReplicaName>,
    /// Whether this replica was promoted by force. It then changes the configuration without the
    /// votes of others.
    pub alone: bool,
}

/// A write that is not acknowledged yet.
#[derive(Clone, Debug, Hash)]
pub struct Write {
    pub at: ReplicaName,
    /// All replicas that ever hardened it.
    pub hardened: BTreeSet<ReplicaName>,
}

/// The state that one operator process keeps between passes.
#[derive(Clone, Default)]
pub struct Operator {
    pub memo: Option<FailoverMemo>,
    suspected_since: Option<Duration>,
    /// Epoch and state of the observed election, and since when the operator has observed them.
    election: Option<(u64, (&'static str, bool), Duration)>,
    /// For how long each replica had been on its way back at the pass before.
    rejoined_for: BTreeMap<ReplicaName, Duration>,
}

/// What happens to a step of a plan.
#[derive(Clone, Copy, PartialEq)]
pub enum Fate {
    /// It takes effect at once, and the operator gets the answer.
    Lands,
    /// The operator sends it, but the answer is lost. It takes effect later or never.
    Hangs,
    /// The operator process ends before it sends the step.
    Ends,
}

#[derive(Clone)]
pub struct World {
    pub group: Group,
    pub record: Option<Election>,
    /// The process in the pod of each replica, and under other names those whose pods are gone.
    pub instances: BTreeMap<ReplicaName, Instance>,
    /// The last number that a pod, container, claim or certificate has got.
    pub last_id: u32,
    /// The next look gets the answer of this replica's orphan, and sees its new pod.
    pub answers_late: Option<ReplicaName>,
    pub routed: Routed,
    pub certificates: BTreeMap<ReplicaName, String>,
    pub known: BTreeSet<DatabaseName>,
    pub clock: Duration,
    pub operator: Operator,
    /// Batches whose answer was lost and that have not taken effect yet.
    pub mail: Vec<Step>,
    /// Grows with every write of the record, and decides whether a compare-and-swap succeeds.
    pub version: u64,
    pub request: Option<Request>,
    pub answers: Vec<(String, Option<bool>, String)>,
    pub deleting: BTreeSet<ReplicaName>,
    pub gates: BTreeMap<ReplicaName, bool>,
    pub cuts: BTreeSet<(ReplicaName, ReplicaName)>,
    pub unplanned_at: Option<Duration>,
    pub history: Vec<String>,
    /// How FAILOVER works inside SQL Server.
    pub variant: FailoverEngine,
    /// A secondary follows a primary even if the number of the primary is lower than its own. This
    /// applies only if FAILOVER is local.
    pub follows_lower_numbers: bool,
    /// A RESOLVING replica returns by itself to the primary that it followed last.
    pub returns_by_itself: bool,
    /// A replica can connect to a partner that it denies itself, provided that the partner does not
    /// deny the replica.
    pub calls_the_denied: bool,
    /// A secondary that lost its primary does not report whom it followed.
    pub forgets_names: bool,
    /// SQL Server refuses FAILOVER while the candidate's own endpoint is stopped.
    pub needs_endpoint: bool,
    /// A secondary that was taken OFFLINE can be promoted without a restart.
    pub promotes_taken_offline: bool,
    /// A replica that has restarted does not know the end of its log until it has a role.
    pub hides_log_end: bool,
    /// Kubelets do not report that containers have ended.
    pub kubelets_are_away: bool,
    /// The time from FAILOVER to PRIMARY. `None`: it lasts until a test calls [`World::complete`].
    pub failover_takes: Option<Duration>,
    /// A new primary marks only itself as synchronized.
    pub marks_itself_alone: bool,
    /// Secondaries that are connected but do not keep up.
    pub lagging: BTreeSet<ReplicaName>,
    /// Replicas to which clients were routed while they were primary. A replica is removed when it
    /// is no primary any more.
    pub clients: BTreeSet<ReplicaName>,
    pub open: BTreeMap<u32, Write>,
    pub acknowledged: BTreeSet<u32>,
    /// A stopped endpoint cuts nothing: every replica goes on hardening for every primary.
    pub follows_on: bool,
}

pub fn group(synchronous: u32, configuration_only: bool) -> Group {
    let mut replicas: BTreeMap<_, _> =
        (0..synchronous).map(|i| (name(&format!("orders-{i}")), Mode::Synchronous)).collect();
    if configuration_only {
        replicas.insert(name("orders-c-0"), Mode::ConfigurationOnly);
    }
    Group {
        unlisted_databases: None,
        name: GroupName::new("orders").unwrap(),
        namespace: "shop".into(),
        uid: "u".into(),
        stage_of: None,
        generation: 1,
        replicas,
        commit_quorum: None,
        twin: None,
        databases: vec![model::Database {
            name: DatabaseName::new("orders").unwrap(),
            management: Management::Managed,
        }],
        logins: vec![],
        secondary_connections: model::SecondaryConnections::All,
        secondary_max_lag: None,
        failover: Failover {
            mode: model::FailoverMode::Automatic,
            suspect_after: Duration::from_secs(3),
            minimum_interval: Duration::from_secs(60),
            session_timeout: None,
            health_check: Default::default(),
        },
        backups: Default::default(),
        certificate_rotation: None,
        update: Update::default(),
        disable_sa: false,
        paused: false,
        hibernate: false,
        managed: Default::default(),
        failover_only: false,
        pods: model::group::Pods::default(),
    }
}

impl World {
    pub fn new(group: Group) -> Self {
        let instances = group
            .replicas
            .keys()
            .map(|name| (name.clone(), Instance { up: true, ..Instance::default() }))
            .collect();
        Self {
            group,
            record: None,
            instances,
            last_id: 0,
            answers_late: None,
            hides_log_end: false,
            routed: Routed::default(),
            certificates: BTreeMap::new(),
            known: BTreeSet::new(),
            // The instances have been running for a while.
            clock: Duration::from_secs(100),
            operator: Operator::default(),
            mail: vec![],
            version: 0,
            request: None,
            answers: vec![],
            deleting: BTreeSet::new(),
            gates: BTreeMap::new(),
            cuts: BTreeSet::new(),
            unplanned_at: None,
            history: vec![],
            variant: FailoverEngine::Local,
            follows_lower_numbers: true,
            returns_by_itself: false,
            calls_the_denied: true,
            forgets_names: false,
            needs_endpoint: false,
            promotes_taken_offline: false,
            kubelets_are_away: false,
            failover_takes: Some(Duration::from_secs(1)),
            marks_itself_alone: false,
            lagging: BTreeSet::new(),
            clients: BTreeSet::new(),
            open: BTreeMap::new(),
            acknowledged: BTreeSet::new(),
            follows_on: false,
        }
    }

    pub fn instance(&mut self, who: &str) -> &mut Instance {
        self.instances.get_mut(&name(who)).unwrap()
    }

    /// Ends the process of an instance. The kubelet reports that, unless kubelets are away.
    pub fn kill(&mut self, who: &str) {
        let (now, away) = (self.clock, self.kubelets_are_away);
        let instance = self.instance(who);
        if instance.up && !away {
            instance.place.ended = Some((instance.place.container, instance.clock(now)));
        }
        instance.up = false;
        self.engine();
    }

    /// Restarts an instance. As after a real restart it is RESOLVING and follows no primary. Its
    /// endpoint stays as it was.
    pub fn restart(&mut self, who: &str) {
        if self.instance(who).up {
            self.kill(who);
        }
        let now = self.clock;
        let container = (!self.kubelets_are_away).then(|| self.next_id());
        let instance = self.instance(who);
        instance.place.container = container.unwrap_or(instance.place.container);
        (instance.up, instance.started, instance.taken_offline) = (true, now, false);
        (instance.session, instance.pending) = (None, None);
        instance.unreachable &= instance.diagnosis.take().is_none();
        instance.keeps_its_role = false;
        instance.holds_partners = false;
        let Some(copy) = &mut instance.copy else { return };
        (copy.role, copy.accepted, copy.follows) = (Role::Resolving, None, None);
    }

    /// The replica that a process takes itself for.
    pub fn replica_of<'a>(&'a self, process: &'a ReplicaName) -> &'a ReplicaName {
        self.instances[process].orphan_of.as_ref().unwrap_or(process)
    }

    /// The name of the recorded election's phase.
    pub fn state(&self) -> &'static str {
        self.record.as_ref().map_or("None", Election::state)
    }

    /// The name of the recorded primary. Empty: there is no record.
    pub fn recorded(&self) -> String {
        self.record.as_ref().map_or_else(String::new, |record| record.primary().to_string())
    }

    /// Cuts an instance off from all other instances and from the operator.
    pub fn isolate(&mut self, who: &str) {
        self.instance(who).unreachable = true;
        let others: Vec<_> =
            self.instances.keys().filter(|other| other.as_str() != who).cloned().collect();
        self.cuts.extend(others.into_iter().map(|other| (name(who), other)));
        self.engine();
    }

    pub fn heal(&mut self) {
        self.cuts.clear();
        self.instances.values_mut().for_each(|instance| instance.unreachable = false);
        self.engine();
    }

    pub fn primaries(&self) -> Vec<String> {
        self.instances.keys().filter(|name| self.serves(name)).map(ToString::to_string).collect()
    }

    /// Fails the test if a rule of the protocol is broken.
    pub fn check(&mut self) {
        let written = serde_json::to_value(&self.record).unwrap();
        assert!(!has_empty_map(&written), "an empty map is null once it is written: {written}");
        // `broken` copies the world, of which a long history would be the largest part.
        let history = std::mem::take(&mut self.history);
        if let Some(broken) = self.broken() {
            panic!("{broken}\n{}", history.join("\n"));
        }
        self.history = history;
    }
}

/// Whether a value contains a map without fields. Server-side apply turns such a map into null if
/// it had fields before.
pub fn has_empty_map(value: &serde_json::Value) -> bool {
    match value {
        serde_json::Value::Object(fields) => {
            fields.is_empty() || fields.values().any(has_empty_map)
        }
        serde_json::Value::Array(items) => items.iter().any(has_empty_map),
        _ => false,
    }
}
