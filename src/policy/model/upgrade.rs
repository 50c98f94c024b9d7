//! What the spec of a `RollingUpgrade` asks for, and what the upgrade needs from its groups
//! (docs/design/upgrades.md).

use super::{
    DatabaseName, GroupName, LoginName, ReplicaName, name::hash, stage_fence::StageFence,
    transfer::TransportKind,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_with::{As, NoneAsEmptyString, Same};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use strum::{Display, VariantArray};

/// The upgrade that a group takes part in. Until the upgrade releases it, the group neither adds or
/// removes replicas nor follows `spec.certificateRotation`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActiveUpgrade {
    /// The name of the `RollingUpgrade`.
    pub name: String,
    pub namespace: String,
    pub uid: String,
    /// The part that the group plays in the upgrade.
    pub slot: Slot,
    /// The fence that makes the group read-only. `None`: the group has no fence.
    pub fence: Option<Fence>,
    /// What keeps applications out of a stage before the switch.
    pub stage_fence: Option<StageFence>,
    /// Whether users were led to the new version. Production gets it where it follows a twin, and
    /// once it has ended the sessions that a deleted upgrade may have left.
    #[serde(default)]
    pub switched: bool,
    /// The secondary of this stage whose copies are outside the group, because the script is
    /// rehearsed on them.
    pub lent: Option<ReplicaName>,
    /// Whether the databases of this stage are dropped for another attempt. It has no link to its
    /// twin meanwhile.
    #[serde(default)]
    pub emptying: bool,
    /// Whether a Job restores the copies of this stage. Nothing is seeded until the switch.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub restores: bool,
}

/// The part that a group plays in an upgrade.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
// The last two are in statuses of format 1.
#[schemars(extend("enum" = ["Production", "Stage", "ProductionDr", "StageDr"]))]
pub enum Slot {
    // The group that serves users until the switch. It stays primary during the whole upgrade.
    #[serde(alias = "ProductionDr")]
    Production,
    // The group that holds a copy of production's databases. The script runs there.
    #[serde(alias = "StageDr")]
    Stage,
}

/// A logon trigger on every replica that holds data. On the primary it refuses every login that is
/// not listed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fence {
    pub state: FenceState,
    /// When the triggers open by themselves, in seconds since 1970 by the clock of each instance.
    /// Only [`FenceState::On`] uses it.
    pub until: i64,
    /// Logins that may connect to the primary, in addition to the operator's own.
    pub allowed: BTreeSet<LoginName>,
}

/// The state that the upgrade asks for.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum FenceState {
    // The triggers exist and are disabled.
    Prepared,
    // No user can write until the fence expires.
    On,
    // No user can write, without an end: users write to the new version now.
    Kept,
    // The triggers are dropped, and users can write again.
    Lifted,
}

/// The name of the logon trigger.
pub const TRIGGER: &str = "quorate_fence";

/// 9999-01-01: the end of a fence that never expires.
pub const PERMANENT_FENCE_END: i64 = 253_370_764_800;

impl Fence {
    /// A fence that ends when the operator drops it. Its trigger names the second before
    /// [`PERMANENT_FENCE_END`], which tells it from that of an upgrade: the operator never drops
    /// such a one by itself.
    pub fn until_dropped(allowed: &[&str]) -> Self {
        let allowed = allowed.iter().filter_map(|name| LoginName::new(*name).ok()).collect();
        Self { state: FenceState::On, until: PERMANENT_FENCE_END - 1, allowed }
    }

    /// Whether the fence refuses writers at `now`, in seconds since 1970.
    pub fn is_closed(&self, now: i64) -> bool {
        match self.state {
            FenceState::Kept => true,
            FenceState::On => now < self.until,
            FenceState::Prepared | FenceState::Lifted => false,
        }
    }

    /// When the triggers open, in seconds since 1970. Zero if the fence refuses no login.
    pub fn opens(&self) -> i64 {
        match self.state {
            FenceState::Kept => PERMANENT_FENCE_END,
            FenceState::On => self.until,
            FenceState::Prepared | FenceState::Lifted => 0,
        }
    }

    /// A hash of everything that the text of the trigger depends on. It shows whether the trigger
    /// of an instance is up to date.
    pub fn mark(&self, databases: &BTreeSet<DatabaseName>) -> String {
        let names = databases.iter().map(DatabaseName::as_str).chain([""]);
        let allowed = self.allowed.iter().map(LoginName::as_str);
        let parts: Vec<_> =
            names.chain(allowed).map(|name| serde_json::json!(name).to_string()).collect();
        hash(&format!("{} [{}]", self.opens(), parts.join(", ")))
    }
}

/// An approval of a step.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    JsonSchema,
    Display,
    VariantArray,
)]
pub enum Approval {
    // Making production read-only.
    Start,
    // Going on after a script that failed and that the user completed by hand.
    Script,
    // Leading users to the new version.
    Switch,
    // Giving up the old version.
    Retire,
}

/// What follows a rehearsal that has passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RehearsalMode {
    // Nothing: the upgrade waits.
    Only,
    // The upgrade.
    First,
}

/// What the spec of one `RollingUpgrade` asks for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DesiredUpgrade {
    /// The name of the `RollingUpgrade`.
    pub name: String,
    pub namespace: String,
    pub uid: String,
    /// The group and the Service of each version of the application: first production, then the
    /// stage. A Service that the spec does not name is stored as an empty text.
    #[serde(with = "As::<[(Same, NoneAsEmptyString); 2]>")]
    #[schemars(with = "[(GroupName, String); 2]")]
    pub slots: [(GroupName, Option<String>); 2],
    /// Whether it has `spec.geo`, which is no longer carried out.
    #[serde(default, deserialize_with = "is_present", skip_serializing_if = "std::ops::Not::not")]
    pub geo: bool,
    /// The name of the Service that users reach.
    #[serde(alias = "front", with = "As::<NoneAsEmptyString>")]
    #[schemars(with = "String")]
    pub traffic: Option<String>,
    /// Labels by which that Service selects, besides those of an endpoint.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub extra_selector: BTreeMap<String, String>,
    /// The name whose Services lead to the group that is online.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database: Option<GroupName>,
    /// Whether the application pods that users have left are restarted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub restarts_old_pods: bool,
    /// Whether clients may write on the stage before the switch. `None`: up to format 5, they may.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allows_stage_writes: Option<bool>,
    /// `None`: Preflight chooses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transport: Option<TransportKind>,
    pub script: Script,
    /// How long the script may run.
    pub script_time: Duration,
    /// What happens when the script fails. True: everything stays as it is until a user decides.
    /// False: the upgrade is rolled back.
    #[serde(default)]
    pub pauses: bool,
    /// Queries that check the stage after the script.
    pub verify: Vec<Verification>,
    /// `None`: no rehearsal is asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rehearsal: Option<RehearsalMode>,
    /// How long production may be read-only.
    pub read_only: Duration,
    /// How long running transactions may take to end before their sessions are killed.
    pub drain: Duration,
    /// Production does not become read-only after this second since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_deadline: Option<i64>,
    /// Production becomes read-only in spite of queues and long transactions.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_immediate: bool,
    /// Logins that may connect to production's primary while it is read-only.
    pub allowed: BTreeSet<LoginName>,
    /// Steps that wait for the approval of a user.
    pub manual: BTreeSet<Approval>,
    /// Steps that the user has approved in the spec.
    pub approved: BTreeSet<Approval>,
    /// The user wants to give up the upgrade.
    pub abort: bool,
    /// The user gives up what clients have written on the stage.
    #[serde(default)]
    pub discards: bool,
    /// The fields in which the stage may differ from production, or [`AGENT_JOBS`].
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub allowed_differences: BTreeSet<String>,
    /// Any text that the user chooses. A change asks for another attempt or rehearsal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry: Option<String>,
}

/// In `spec.allowedDifferences`, this stands for the jobs on the instances.
pub const AGENT_JOBS: &str = "agentJobs";

/// Up to format 5, a record has the whole of `spec.geo`.
fn is_present<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<bool, D::Error> {
    Ok(Option::<serde::de::IgnoredAny>::deserialize(deserializer)?.is_some())
}

impl DesiredUpgrade {
    /// The group and the Service of one version.
    pub fn slot(&self, slot: Slot) -> &(GroupName, Option<String>) {
        let [production, stage] = &self.slots;
        if slot == Slot::Production { production } else { stage }
    }

    /// Seconds that production may be read-only.
    pub fn read_only_limit(&self) -> i64 {
        self.read_only.as_secs() as i64
    }

    /// The claim on a group that takes part in this upgrade.
    pub fn claim(&self, slot: Slot, fence: Option<Fence>) -> ActiveUpgrade {
        let Self { name, namespace, uid, .. } = self.clone();
        ActiveUpgrade {
            name,
            namespace,
            uid,
            slot,
            fence,
            stage_fence: None,
            switched: false,
            lent: None,
            emptying: false,
            restores: false,
        }
    }

    /// What counts for an attempt that began with this spec, now that the object has another one.
    /// With `may_correct`, that includes what a rehearsal tries and what its result is compared
    /// with.
    #[must_use]
    pub fn amended(self, now: &Self, may_correct: bool) -> Self {
        let Self { script, script_time, verify, read_only, drain, retry, .. } =
            if may_correct { now } else { &self }.clone();
        Self {
            approved: now.approved.clone(),
            abort: now.abort,
            start_deadline: now.start_deadline,
            is_immediate: now.is_immediate,
            discards: now.discards,
            rehearsal: now.rehearsal,
            restarts_old_pods: now.restarts_old_pods,
            // A step that waits for an approval goes on waiting, so that no edit approves it by
            // accident.
            manual: &self.manual | &now.manual,
            script,
            script_time,
            verify,
            read_only,
            drain,
            retry,
            allowed_differences: now.allowed_differences.clone(),
            ..self
        }
    }

    /// Whether two specs differ in more than approvals and aborts, which a user sets while an
    /// attempt is running. After a rollback, such a difference starts another attempt.
    pub fn differs(&self, other: &Self) -> bool {
        let none = BTreeSet::new;
        let plain = |it: &Self| Self {
            geo: false,
            manual: none(),
            approved: none(),
            abort: false,
            start_deadline: None,
            is_immediate: false,
            discards: false,
            allowed_differences: BTreeSet::new(),
            ..it.clone()
        };
        plain(self) != plain(other)
    }
}

/// The label by which a user's Service lets an upgrade set its selector.
pub const OFFERED: &str = "quorate.dev/traffic";
/// The field manager of an upgrade's writes.
pub const FIELD_MANAGER: &str = "quorate-upgrade";

/// The first init container of a user's own Job, which has Quorate's image.
pub const COPY_CONTAINER: &str = "quorate-copy";
/// The init container in which a user's own Job waits for the stage.
pub const WAIT_CONTAINER: &str = "quorate-wait";

/// The script that a status describes. Each list has up to 1000 names.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ScriptStatus {
    /// Hash of the files with their settings, or of the Job's template.
    pub sha256: Option<String>,
    /// Files to run, in order, without those that the database has had.
    pub files: Vec<String>,
    /// Number of new migrations and changed repeatable files. Absent: the database's history has
    /// not been read, or the files do not fit it.
    pub pending: Option<i32>,
    /// Why the files do not fit the database's history, or that there is no such database.
    pub conflict: Option<String>,
    /// Skipped files, such as undo files.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<String>,
}

/// What runs on the stage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Script {
    /// The SQL files of a ConfigMap.
    Files {
        config_map: String,
        /// The database in which the first file starts. `None`: the first database of production's
        /// group.
        database: Option<DatabaseName>,
        /// The files that run, in their order. Empty: their names decide.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        files: Vec<String>,
        #[serde(default, skip_serializing_if = "std::collections::BTreeMap::is_empty")]
        variables: std::collections::BTreeMap<String, String>,
        /// The last migration that the database had before its history began.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        baseline: Option<String>,
    },
    /// The spec of a Job that the user wrote.
    Job(
        #[serde(with = "as_text")]
        #[schemars(with = "String")]
        serde_json::Map<String, serde_json::Value>,
    ),
    /// The spec has no script.
    Nothing,
}

/// A pod that waits for the stage has this `program_name`, followed by its ID.
pub const WAITS: &str = "quorate-wait ";

impl Script {
    /// Whether its pod is started before production becomes read-only. Quorate's init containers
    /// need Linux.
    pub fn starts_early(&self) -> bool {
        let Self::Job(spec) = self else { return *self != Self::Nothing };
        let is = |pointer: &str, value: &str| {
            spec.get("template").and_then(|it| it.pointer(pointer)).is_some_and(|it| it == value)
        };
        !is("/metadata/annotations/quorate.dev~1start-early", "false")
            && !is("/spec/os/name", "windows")
            && !is("/spec/nodeSelector/kubernetes.io~1os", "windows")
    }

    /// The database in which the spec lets it start.
    pub fn database(&self) -> Option<&DatabaseName> {
        if let Self::Files { database, .. } = self { database.as_ref() } else { None }
    }
}

/// A template is recorded as one text. The API server would turn an empty map in it, such as
/// `emptyDir: {}`, into null.
mod as_text {
    use serde::{Deserialize, Deserializer, Serializer, de::Error as _};
    use serde_json::{Map, Value};

    pub fn serialize<S: Serializer>(
        template: &Map<String, Value>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&Value::Object(template.clone()))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Map<String, Value>, D::Error> {
        match Value::deserialize(deserializer)? {
            Value::String(text) => serde_json::from_str(&text),
            // Older versions recorded the map itself.
            map => serde_json::from_value(map),
        }
        .map_err(D::Error::custom)
    }
}

/// The parameters for one run of the script.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScriptOrder {
    /// The database in which the script starts.
    pub database: DatabaseName,
    /// The token of the attempt. The databases of the stage have it twice: as the barrier, and as
    /// the mark of the stage. The script refuses to run anywhere else.
    pub barrier: String,
    /// The token that the script writes when it is done.
    pub completion: String,
    /// The SHA-256 hash of the files.
    pub hash: String,
    /// The links that the instance may know of. If it has any other, the script refuses to run.
    pub links: Vec<GroupName>,
    /// For a rehearsal: the replica on which it runs. `None`: it is the real run, on the stage's
    /// primary.
    pub lent: Option<ReplicaName>,
    /// The ID with which the pod waits for the promotion of the stage. `None`: it begins at once.
    pub waits: Option<String>,
}

/// A query that checks the stage, and its expected answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Verification {
    /// The database in which the query runs.
    pub database: DatabaseName,
    /// The query, exactly as the user wrote it.
    pub query: String,
    /// The expected value of the first column in the first row, as text.
    pub expect: String,
}

impl Verification {
    /// Whether this is the expected answer.
    pub fn accepts(&self, value: &str) -> bool {
        let is_bit = matches!((self.expect.as_str(), value), ("true", "1") | ("false", "0"));
        // YAML drops the zeros at the end of `12.50`.
        let is_decimal =
            value.contains('.') && value.chars().all(|c| c.is_ascii_digit() || "-.".contains(c));
        let is_same_number = is_decimal
            && value.parse::<f64>().is_ok()
            && value.trim_end_matches('0').trim_end_matches('.') == self.expect;
        self.expect == value || is_bit || is_same_number
    }
}

/// The logon trigger of a fence, as an instance has it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceFacts {
    pub enabled: bool,
    /// The hash that its text contains, see [`crate::model::Fence::mark`].
    pub mark: String,
    /// Whether the trigger never opens by itself, because users write to another group now.
    #[serde(default)]
    pub lasts: bool,
}

impl FenceFacts {
    /// Whether it keeps users from writing for good.
    pub fn is_permanent(&self) -> bool {
        self.lasts && self.enabled
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Instances keep the mark in their triggers. If it changed with a release, every fence would
    /// count as outdated.
    #[test]
    fn the_mark_of_a_fence_stays_the_same_between_releases() {
        let allowed = [LoginName::new("monitoring").unwrap()].into();
        let fence = Fence { state: FenceState::On, until: 1_800_000_000, allowed };
        let databases = ["shop", "audit"].map(|name| DatabaseName::new(name).unwrap()).into();
        assert_eq!(fence.mark(&databases), "68004285422ddfb3");
    }

    #[test]
    fn zeros_at_the_end_of_an_answer_do_not_count() {
        for (expect, value, is_accepted) in [
            ("5", "5", true),
            ("-5", "-5.0", true),
            ("5.0", "5", false),
            ("5.0", "5.0", true),
            ("5.0", "50", false),
            ("1.2.0", "1.2", false),
            (".0", "", false),
        ] {
            let database = DatabaseName::new("shop").unwrap();
            let verification =
                Verification { database, query: String::new(), expect: expect.into() };
            assert_eq!(verification.accepts(value), is_accepted, "{expect} {value}");
        }
    }
}
