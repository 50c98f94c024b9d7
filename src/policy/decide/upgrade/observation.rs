//! Everything that one pass over an upgrade observed.

use super::Record;
use crate::{
    decide::{
        distributed::{LinkProbe, link_name},
        observation::{Failing, JobFacts, Reported, upgrade::Progress},
    },
    model::{
        ActiveUpgrade, DatabaseName, GroupName, GroupRole, LoginName, Mode, ReplicaName,
        SecondaryConnections, Slot,
        backup::Store,
        group::StageOf,
        managed::ManagedSpec,
        upgrade::{DesiredUpgrade, ScriptStatus},
    },
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UpgradeObservation {
    /// Wall clock, milliseconds since 1970.
    pub at: i64,
    /// What the spec asks for.
    pub desired: DesiredUpgrade,
    /// The field manager that last wrote `spec.approved`. `None`: it is unknown, or nothing was
    /// approved.
    pub approver: Option<String>,
    /// The record from the status, read without a cache in this pass. `None`: nothing is recorded
    /// yet.
    pub record: Option<Record>,
    /// The old version of the application, with its group.
    pub production: SlotFacts,
    /// The new version of the application, with its group.
    pub stage: SlotFacts,
    /// The group to which a later upgrade has switched the stage's users.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub successor: Option<String>,
    /// What the upgrade of this name in the cluster of production's twin reports. `None`: nothing
    /// was heard in the last seconds.
    pub heard: Option<Progress>,
    /// The traffic Service. `None`: it does not exist.
    pub traffic: Option<TrafficFacts>,
    /// The Services of `spec.traffic.database`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database: Option<DatabaseServices>,
    /// Why the dry run of a write that follows the fence did not pass. It is tried while an attempt
    /// may begin or is being prepared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dry_run: Option<DryRunProblem>,
    /// The script as it is now, which may differ from the one that the attempt began with.
    pub script: ScriptFacts,
    /// Its files, or those with which the attempt has left its preparation.
    #[serde(skip)]
    pub script_files: Option<ScriptStatus>,
    /// What keeps these files from running on production's data, by its history of migrations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<HistoryProblem>,
    /// The Job that runs the script in this step: that of the rehearsal, or that of the real run.
    pub job: ScriptJobState,
    /// Whether that Job has another image of Quorate than a new one would get.
    #[serde(default)]
    pub job_has_other_image: bool,
    /// Only with the transport `LogBackups`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transfer: Option<TransferFacts>,
    /// How long this operator process has seen this step with this state of the Job.
    #[serde(default)]
    pub lasting: Duration,
    /// Answers to the queries of `spec.verify`, in their order. Empty: the queries were not sent
    /// yet.
    pub answers: Vec<QueryResult>,
    /// Milliseconds that these queries took.
    #[serde(default)]
    pub answered_in: i64,
    /// Number of passes in a row, in this operator process, that found no foreign session on the
    /// fenced primary.
    #[serde(rename = "quiet")]
    pub quiesced_passes: u32,
    /// Number of passes in a row, in this operator process, that found every database in sync on
    /// both sides and with the barrier in it.
    #[serde(rename = "level")]
    pub in_sync_passes: u32,
}

/// What is known of the Job that restores production's backups on the stage, and of its copies.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TransferFacts {
    /// `None`: there is no Job. The error says why it could not be read.
    pub job: Result<Option<JobFacts>, String>,
    /// The reports on each replica of the stage that has answered.
    pub reports: BTreeMap<ReplicaName, BTreeMap<DatabaseName, Reported>>,
    /// The steps for the Job and the copies that have failed at each attempt.
    pub failing: Vec<Failing>,
    /// For how long the stage has been down ([`Participant::why_down`]).
    #[serde(default)]
    pub stage_down_for: Duration,
}

/// One deployment of the application with its group.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SlotFacts {
    /// Name of the group.
    pub group: String,
    /// The group. `None`: it does not exist, or its spec is invalid.
    pub found: Option<Participant>,
    /// The group exists, but has no valid spec.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_invalid: bool,
    /// The Service of the application. `None`: the spec names none.
    pub endpoint: Option<Endpoint>,
}

/// A group that takes part in an upgrade, or is to do so.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Participant {
    pub name: GroupName,
    pub namespace: String,
    pub uid: String,
    /// Its condition Ready is True, or is False for a reason that does not matter to an upgrade,
    /// such as being read-only.
    pub ready: bool,
    /// Reason and message of its condition Ready.
    pub message: String,
    /// `Ok` if its condition Recoverable is True, otherwise the message. `None`: it has no
    /// `spec.backup`.
    pub recoverable: Option<Result<(), String>>,
    /// Number of databases in its spec.
    pub databases: usize,
    /// Who may connect to its secondaries.
    pub secondary_connections: SecondaryConnections,
    /// The upgrade that it takes part in.
    pub upgrade: Option<ActiveUpgrade>,
    /// The role that it has recorded.
    pub role: Option<GroupRole>,
    /// `status.election.resumable`
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub resumable: Vec<String>,
    /// Replicas that its spec asks for, with the mode of each.
    pub replicas: BTreeMap<ReplicaName, Mode>,
    /// The facts of the replicas that answered.
    pub facts: BTreeMap<ReplicaName, LinkProbe>,
    /// Why the other replicas did not answer, where that is known.
    pub silence: BTreeMap<ReplicaName, String>,
    /// Its `-rw` Service selects readable secondaries instead of the primary.
    pub readers: bool,
    pub twin: Option<TwinSummary>,
    #[serde(default)]
    pub objects: ObjectSummary,
    /// `status.onlyCopies`
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub only_copies: Option<crate::model::status::OnlyCopies>,
}

/// What a stage needs to share with its production, besides databases.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ObjectSummary {
    pub spec: ManagedSpec,
    /// Whether condition KeysAvailable is True.
    pub has_keys: bool,
    pub time_zone: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stage_of: Option<StageOf>,
    /// The `spec.traffic.database` whose Services it has besides its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traffic_name: Option<GroupName>,
    /// The names in `spec.databases`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub databases: Vec<DatabaseName>,
    /// The Secrets of `spec.logins`, each with its key.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub passwords: BTreeMap<LoginName, (String, String)>,
    /// The connection Secrets of `spec.logins`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub connection_secrets: BTreeMap<LoginName, String>,
    /// The store of `spec.backup`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub store: Option<Store>,
    /// `status.backup.continuesPredecessor`
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub continues_predecessor: bool,
    /// A hash of each value of the spec that a stage has to share, by field and entry.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub fields: BTreeMap<String, BTreeMap<String, String>>,
}

/// The twin of a group, as the status of that group shows it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TwinSummary {
    /// The name of the other group. Empty: the two have not met.
    pub name: String,
    /// Whether this group leads, or will when the two meet.
    pub leads: bool,
    /// Why the follower does not follow, or one cannot read the other.
    pub problem: Option<String>,
    /// Whether this group follows a leader that is gone.
    pub is_silent: bool,
}

/// The Service of one version of the application.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    pub name: String,
    /// Its selector. `None`: the Service does not exist. Empty: it selects nothing.
    pub selector: Option<BTreeMap<String, String>>,
    /// Number of its pods that are ready.
    pub ready: u32,
    /// Number of all its pods.
    pub pods: u32,
    /// Its pods that lack a label of `spec.traffic.extraSelector`. They do not count as ready.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unselected: BTreeSet<String>,
    /// The ports of its pods to which it leads.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub ports: BTreeSet<i32>,
}

/// Why a dry run did not pass, in the words of the API server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DryRunProblem {
    /// The write to the traffic Service is refused.
    TrafficRefused(String),
    /// Another write is refused.
    Refused(String),
    /// There is no verdict.
    Unknown(String),
}

/// The traffic Service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrafficFacts {
    pub selector: BTreeMap<String, String>,
    /// Quorate created it for an upgrade, or its owner has offered it by a label.
    pub ours: bool,
    /// For a Service that was offered: the field managers that have set its selector.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub selector_managers: Option<BTreeSet<String>>,
    /// Number of ready pods that it selects, by the endpoint to which they belong.
    pub leads_to: BTreeMap<String, u32>,
    /// The ports of pods that it gives by number. The switch leaves those of an offered Service.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub numbered_ports: BTreeSet<i32>,
}

/// The Services of `spec.traffic.database`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseServices {
    /// Who has `-rw`, and who has `-ro`.
    pub owners: [ServiceOwner; 2],
    /// Why a client that checks certificates would not get through the switch.
    pub certificate: Option<CertificateProblem>,
    /// Whether both groups have generated Secrets for `sa`, with different passwords.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sa_password_differs: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServiceOwner {
    /// The Service does not exist.
    #[default]
    Nobody,
    /// `is_routed`: it selects pods of that group.
    Group { name: String, is_routed: bool },
    /// Quorate did not create it.
    Foreign,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CertificateProblem {
    /// A Secret could not be read, for this reason.
    Unread(String),
    /// Production's certificate is valid for none of these host names.
    NotOnProduction(Vec<String>),
    /// A client that trusts production would reject the stage's, for this reason.
    RejectedOnStage(String),
}

/// The script as it could be read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ScriptFacts {
    /// The script can be run. The value is its hash.
    Ready(String),
    /// The script does not exist or is invalid: says field, file and line.
    Wrong(String),
    /// The script could not be read. The value says why.
    Unknown(String),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HistoryProblem {
    /// A file was changed after it had run, or is out of order.
    Conflict(String),
    /// The history could not be read, for this reason.
    Unread(String),
}

/// The Job that runs the script.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ScriptJobState {
    Absent,
    /// It exists and has not ended.
    Running,
    /// It exists, but its pod does not run yet, for this reason.
    Waiting(String),
    /// The same for a user's own Job whose node cannot pull Quorate's image.
    LacksOwnImage(String),
    /// It ended successfully.
    Complete {
        /// The termination message of its pod.
        words: String,
        /// How long it took, by the clock of Kubernetes. An operator that was away meanwhile adds
        /// nothing.
        seconds: i64,
    },
    /// It failed. The value is the termination message of its pod, or the message of the Job.
    Failed(String),
    /// It could not be read. The value says why.
    Unknown(String),
}

/// Number of characters of a query's answer that are reported. The answer is data of the
/// application, and not everyone who may read the status may also read that data.
pub const MAX_REPORTED_ANSWER_LENGTH: usize = 100;

/// The answer to a query of `spec.verify`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueryResult {
    /// The first column of the first row, as text. NULL and a result without rows are empty text.
    Value(String),
    /// The query itself caused an error.
    Error(String),
    /// No answer arrived. The value says why.
    Silent(String),
}

impl UpgradeObservation {
    /// All slots, production first.
    pub fn slots(&self) -> impl Iterator<Item = (Slot, &SlotFacts)> {
        [(Slot::Production, &self.production), (Slot::Stage, &self.stage)].into_iter()
    }

    /// The groups that exist, production first.
    pub fn groups(&self) -> impl Iterator<Item = &Participant> {
        self.production.found.iter().chain(&self.stage.found)
    }

    /// Production or the stage.
    pub fn slot(&self, slot: Slot) -> &SlotFacts {
        if slot == Slot::Production { &self.production } else { &self.stage }
    }

    /// The distributed AG between production and the stage.
    pub fn link(&self) -> GroupName {
        link_name(&self.desired.uid, self.record.as_ref().and_then(|it| it.link).unwrap_or(1))
    }

    /// The record of an attempt that this object has made itself, and not only heard of.
    pub fn own_record(&self) -> Option<&Record> {
        self.record.as_ref().filter(|record| record.cutover.leader().is_none())
    }

    /// Why the old version is still needed: its last commits, or the new version, are in no backup
    /// yet.
    pub fn unprotected(&self) -> Option<String> {
        [&self.stage, &self.production].into_iter().find_map(|slot| {
            let group = slot.found.as_ref().filter(|group| group.leads())?;
            let why = group.recoverable.as_ref()?.as_ref().err()?;
            Some(format!("{} is not recoverable yet: {why}", slot.group))
        })
    }

    /// A copy to show to people: unexpected answers are cut to [`MAX_REPORTED_ANSWER_LENGTH`]
    /// characters. [`super::decide`] decides the same from it.
    pub fn reportable(&self) -> Self {
        let mut copy = self.clone();
        for (answer, query) in copy.answers.iter_mut().zip(&self.desired.verify) {
            if let QueryResult::Value(value) = answer
                && !query.accepts(value)
                && let Some((end, _)) = value.char_indices().nth(MAX_REPORTED_ANSWER_LENGTH)
            {
                value.replace_range(end.., "…");
            }
        }
        copy
    }
}

impl SlotFacts {
    /// Whether its group is known not to exist.
    pub fn is_gone(&self) -> bool {
        self.found.is_none() && !self.is_invalid
    }

    /// Says why its group was not found.
    pub fn why_missing(&self) -> String {
        let why = if self.is_invalid { "has an invalid spec" } else { "does not exist" };
        format!("{} {why}", self.group)
    }

    /// What messages call this version: its endpoint, or else its group.
    pub fn name(&self) -> &str {
        self.endpoint.as_ref().map_or(&self.group, |endpoint| &endpoint.name)
    }

    /// The selector of its endpoint, if that Service exists.
    pub fn selector(&self) -> Option<&BTreeMap<String, String>> {
        self.endpoint.as_ref()?.selector.as_ref()
    }

    /// The facts of its group's primary.
    pub fn primary(&self) -> Option<&LinkProbe> {
        self.found.as_ref()?.primary_facts()
    }

    /// Whether its group exists and leads.
    pub fn leads(&self) -> bool {
        self.found.as_ref().is_some_and(Participant::leads)
    }
}

impl Endpoint {
    /// Its selector, if users can be led there: the Service exists and selects something.
    pub fn target(&self) -> Option<BTreeMap<String, String>> {
        self.selector.clone().filter(|selector| !selector.is_empty())
    }
}

impl Participant {
    /// A placeholder for a group that does not exist.
    pub fn absent(name: GroupName, namespace: String) -> Self {
        Self {
            only_copies: None,
            objects: ObjectSummary::default(),
            name,
            namespace,
            uid: String::new(),
            ready: false,
            message: "it does not exist".into(),
            recoverable: None,
            databases: 0,
            secondary_connections: SecondaryConnections::All,
            upgrade: None,
            role: None,
            resumable: Vec::new(),
            replicas: BTreeMap::new(),
            facts: BTreeMap::new(),
            silence: BTreeMap::new(),
            readers: false,
            twin: None,
        }
    }

    /// Whether it has no twin, or leads it.
    pub fn leads(&self) -> bool {
        self.twin.as_ref().is_none_or(|twin| twin.leads)
    }

    /// What it is for its clients while it is fenced.
    pub fn fenced_state(&self) -> &'static str {
        if self.serves_reads_when_fenced() { "read-only" } else { "down for reads and writes" }
    }

    /// The databases of its group, as its primary has them.
    pub fn group_databases(&self) -> BTreeSet<DatabaseName> {
        let all = self.primary_facts().into_iter().flat_map(|facts| &facts.databases);
        all.filter(|(_, facts)| facts.group.as_ref() == Some(&self.name))
            .map(|(name, _)| name.clone())
            .collect()
    }

    /// Why copies could not join its group at this moment.
    pub fn why_down(&self) -> Option<String> {
        if let Some(silent) = crate::decide::diagnose::list(self.silent()) {
            return Some(format!("cannot reach {silent}"));
        }
        let Some((primary, facts)) = self.primary() else {
            return Some(format!("{} has no primary", self.name));
        };
        let (name, _) = facts.secondaries(primary).find(|(_, member)| !member.connected)?;
        Some(format!("{name} is not connected to {primary}"))
    }

    /// The replica that reports to be the primary of its group. `None`: no replica does, or more
    /// than one.
    pub fn primary(&self) -> Option<(&ReplicaName, &LinkProbe)> {
        let mut leading = self.facts.iter().filter(|(_, facts)| facts.leads());
        let first = leading.next()?;
        leading.next().is_none().then_some(first)
    }

    /// What the upgrade with this UID asked the group for. `None`: the group takes part in no
    /// upgrade, or in another one.
    pub fn claim(&self, uid: &str) -> Option<&ActiveUpgrade> {
        self.upgrade.as_ref().filter(|upgrade| upgrade.uid == uid)
    }

    /// The claim of another upgrade than the one with this UID.
    pub fn other_claim(&self, uid: &str) -> Option<&ActiveUpgrade> {
        self.upgrade.as_ref().filter(|upgrade| upgrade.uid != uid)
    }

    pub fn primary_facts(&self) -> Option<&LinkProbe> {
        Some(self.primary()?.1)
    }

    /// Replicas that hold data.
    pub fn with_data(&self) -> impl Iterator<Item = &ReplicaName> {
        self.replicas.iter().filter(|(_, mode)| mode.holds_data()).map(|(name, _)| name)
    }

    /// Whether the clients of `-rw` can still read while it is fenced.
    pub fn serves_reads_when_fenced(&self) -> bool {
        self.secondary_connections.serve_any_client(self.with_data().count())
    }

    /// Replicas that hold data and answer, with their facts.
    pub fn answering(&self) -> impl Iterator<Item = (&ReplicaName, &LinkProbe)> {
        self.with_data().filter_map(|name| Some((name, self.facts.get(name)?)))
    }

    /// Replicas that hold data and do not answer, with the reason where it is known.
    pub fn silent(&self) -> Vec<String> {
        let silent = self.with_data().filter(|name| !self.facts.contains_key(*name));
        let describe = |name: &ReplicaName| match self.silence.get(name) {
            Some(why) => format!("{name} ({why})"),
            None => name.to_string(),
        };
        silent.map(describe).collect()
    }
}
