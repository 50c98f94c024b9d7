//! What a person does to a group. The random years have these acts, too.

use crate::{
    objects::OBJECTS,
    ordinary,
    stage::{Stage, condition_of, pods::Volumes, seconds},
    twins::regions,
};
use quorate::model::metadata::RESTARTED_AT;
use serde_json::{Value, json};
use std::sync::LazyLock;
use strum::IntoEnumIterator as _;

const CLAIMS: &str = "persistentvolumeclaims";

/// The schema of a spec.
pub static SCHEMA: LazyLock<Value> = LazyLock::new(|| {
    let crd: Value =
        serde_saphyr::from_str(include_str!("../../../crds/availabilitygroups.yaml")).unwrap();
    crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"].clone()
});

#[derive(Clone, Debug, PartialEq, strum::EnumIter)]
pub enum Act {
    Delete,
    DeleteAndApply,
    DeleteOneClaim,
    DeleteAllClaims,
    ChangeDeletionPolicy,
    ScaleUp,
    ScaleDown,
    Hibernate,
    RestartOperator,
    DeleteUpgrade,
    AbortUpgrade,
    Pause,
    RolloutRestart,
    /// Sets `storage.maxSize` for volumes that are nearly full.
    LetVolumesGrow,
    AddConnectionSecret,
    /// Restores etcd from a snapshot that is a switchover and a minute old, and no volume.
    RestoreEtcd,
    /// Restores the volumes of the primary from a snapshot, and no others.
    RestoreOneVolume,
    /// Deletes the stage and its upgrade together.
    RevertCommit,
    /// Loses the namespace with its volumes, and applies Git again.
    LoseEverything,
    /// Restores the volumes and every object from a snapshot, without any status.
    RestoreWithoutStatus,
    Remove(String),
}

pub fn apply(stage: &Stage, group: &str, spec: Value) {
    stage.with(
        ("quorate.dev/v1alpha1", "AvailabilityGroup"),
        (&stage.namespace, group),
        ("spec", spec),
    );
}

pub fn edit(stage: &Stage, group: &str, change: impl FnOnce(&mut Value)) {
    let mut spec = stage.object_of(group)["spec"].clone();
    change(&mut spec);
    apply(stage, group, spec);
}

/// Does what condition `VolumesIntact` asks of a person.
pub fn tend_volumes(stage: &Stage, group: &str) {
    let claims = stage.of_group(CLAIMS, group);
    let deleted = claims.iter().filter_map(|it| it["metadata"]["deletionTimestamp"].as_str()).max();
    if let Some(deleted) = deleted.filter(|_| !stage.object_of(group).is_null()) {
        edit(stage, group, |spec| spec["update"]["restart"] = deleted.into());
    }
}

/// Asks for the restart that the status wants, if any. Agent may end when a fence refuses the step
/// of a job.
pub fn tend_agent(stage: &Stage, group: &str) -> bool {
    let objects = condition_of(&stage.object_of(group), OBJECTS);
    let has_ended = objects.is_some_and(|(_, reason)| reason == "RestartRequired");
    if has_ended {
        edit(stage, group, |spec| spec["update"]["restart"] = "for Agent".into());
    }
    has_ended
}

pub fn is_true(object: &Value, kind: &str) -> bool {
    condition_of(object, kind).is_some_and(|(status, _)| status == "True")
}

impl Act {
    /// With the removal of each optional field that this spec has.
    pub fn all(spec: &Value) -> Vec<Self> {
        let is_optional =
            |field: &&String| !SCHEMA["required"].as_array().unwrap().contains(&json!(field));
        let fields = spec.as_object().unwrap().keys().filter(is_optional);
        let plain = Self::iter().filter(|act| !matches!(act, Self::Remove(_)));
        plain.chain(fields.cloned().map(Self::Remove)).collect()
    }

    /// Whether it concerns all manifests of an upgrade, so that `git.rs` carries it out.
    pub fn needs_git(&self) -> bool {
        matches!(self, Self::RevertCommit | Self::LoseEverything | Self::RestoreWithoutStatus)
    }

    /// Returns whether the act itself has destroyed every copy.
    pub async fn on(&self, stage: &Stage, group: &str) -> bool {
        stage.plane.history.note("person", format!("{self:?} {group}"));
        let remove = |plural, name: &str| {
            stage.plane.api.remove("person", plural, &stage.namespace, name, None);
        };
        let object = stage.object_of(group);
        let edit = |change: &dyn Fn(&mut Value)| edit(stage, group, change);
        let primary = object["status"]["election"]["primary"].as_str();
        let primary = primary.map_or_else(|| format!("{group}-0"), String::from);
        let has_twin = stage.spec()["twin"].is_object();
        let operator = if has_twin { regions::operator(stage) } else { "operator".into() };
        match self {
            Self::Delete => remove("availabilitygroups", group),
            Self::DeleteAndApply => {
                remove("availabilitygroups", group);
                apply(stage, group, object["spec"].clone());
            }
            Self::DeleteOneClaim => remove(CLAIMS, &format!("data-{primary}")),
            Self::DeleteAllClaims => {
                stage.names_of(CLAIMS, group).iter().for_each(|claim| remove(CLAIMS, claim));
                return stage.of_group("pods", group).is_empty();
            }
            Self::ChangeDeletionPolicy => {
                for policy in ["Delete", "Retain"] {
                    edit(&|spec| spec["storage"]["deletionPolicy"] = policy.into());
                    let is_shown = |it: &Stage| {
                        it.object_of(group)["status"]["effective"]["deletionPolicy"] == policy
                    };
                    stage.until(policy, seconds(60), is_shown).await;
                    stage.check(stage.hides_a_risk(group).is_none(), "Retain is not true");
                    stage.pass(seconds(2)).await;
                }
            }
            Self::ScaleUp => edit(&|spec| spec["synchronous"]["replicas"] = 4.into()),
            Self::ScaleDown => edit(&|spec| spec["synchronous"]["replicas"] = 2.into()),
            Self::Hibernate => edit(&|spec| spec["hibernate"] = true.into()),
            Self::RestartOperator => {
                stage.crash(&operator).await;
                stage.start(&operator);
            }
            Self::RestoreEtcd => {
                let snapshot = stage.snapshot();
                let spec = json!({ "availabilityGroup": group, "mode": "Planned" });
                let kind = ("quorate.dev/v1alpha1", "Failover");
                stage.with(kind, (&stage.namespace, "before-etcd"), ("spec", spec));
                stage.pass(seconds(60)).await;
                stage.restore_etcd(&snapshot, &operator).await;
            }
            Self::RestoreOneVolume => {
                let snapshot = stage.snapshot();
                stage.pass(seconds(10)).await;
                stage.replace_pod(&primary, Volumes::Restored(&snapshot));
            }
            Self::DeleteUpgrade => remove("rollingupgrades", "orders-v2"),
            Self::RevertCommit | Self::LoseEverything | Self::RestoreWithoutStatus => {
                unreachable!("it needs Git")
            }
            Self::AbortUpgrade => {
                stage.plane.api.change("person", "rollingupgrades", "shop", "orders-v2", |it| {
                    it["spec"]["abort"] = true.into()
                });
            }
            Self::Pause => edit(&|spec| spec["paused"] = true.into()),
            Self::RolloutRestart => {
                let now = stage.plane.clock.stamp();
                stage.plane.api.change("person", "statefulsets", &stage.namespace, group, |set| {
                    set["spec"]["template"]["metadata"]["annotations"][RESTARTED_AT] = now.into();
                });
            }
            Self::LetVolumesGrow => {
                stage.host.faults().set(|it| it.free_bytes = 3 << 30);
                edit(&|spec| spec["storage"]["maxSize"] = "50Gi".into());
            }
            Self::AddConnectionSecret => {
                let mut login = ordinary::login(stage, "report", "Report-word-1");
                login["connectionSecret"] = "of-report".into();
                let mut logins = object["spec"]["logins"].as_array().cloned().unwrap_or_default();
                logins.retain(|it| it["name"] != "report");
                logins.push(login);
                edit(&|spec| spec["logins"] = json!(logins));
            }
            // The schema refuses this, and the simulated API server knows no such rules.
            Self::Remove(field)
                if field.ends_with("From") && object["status"]["restored"].is_null() => {}
            Self::Remove(field) => edit(&|spec| drop(spec.as_object_mut().unwrap().remove(field))),
        }
        false
    }
}
