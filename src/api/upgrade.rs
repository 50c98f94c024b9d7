//! Converts `status.upgrade` of a group from and to the model, and reads who approved an
//! upgrade and the files of its script.

use super::{RollingUpgrade, v1alpha1::status::Upgrade};
use crate::model::{
    ActiveUpgrade, Fence, FenceState, LoginName, ReplicaName, stage_fence::StageFence,
};
use k8s_openapi::{
    api::core::v1::ConfigMap, apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp,
};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The value for a merge patch, which names missing fields as null so that they are removed.
/// `None`: removes all of it.
pub fn upgrade_to_merge(upgrade: Option<&ActiveUpgrade>) -> Value {
    let Some(upgrade) = upgrade else { return Value::Null };
    let fence = upgrade.fence.as_ref().map(|fence| {
        let until =
            Timestamp::from_second(fence.until).ok().filter(|_| fence.state == FenceState::On);
        json!({ "state": fence.state, "until": until.map(Time), "allowedLogins": fence.allowed })
    });
    let stage_fence = upgrade.stage_fence.as_ref().map(|fence| {
        let until =
            Timestamp::from_second(fence.until).ok().filter(|_| fence.state.admits_clients());
        json!({ "state": fence.state, "until": until.map(Time), "allowedLogins": fence.allowed })
    });
    json!({
        "stageFence": stage_fence,
        "name": upgrade.name, "namespace": upgrade.namespace, "uid": upgrade.uid, "slot": upgrade.slot, "fence": fence,
        "switched": upgrade.switched.then_some(true), "lent": upgrade.lent, "emptying": upgrade.emptying.then_some(true),
        "restores": upgrade.restores.then_some(true),
    })
}

/// Reads the value from a status. Names of logins that cannot exist are left out.
pub fn upgrade_from_status(upgrade: &Upgrade) -> ActiveUpgrade {
    ActiveUpgrade {
        name: upgrade.name.clone(),
        namespace: upgrade.namespace.clone(),
        uid: upgrade.uid.clone(),
        slot: upgrade.slot,
        switched: upgrade.switched,
        emptying: upgrade.emptying,
        restores: upgrade.restores,
        lent: upgrade.lent.as_ref().and_then(|name| ReplicaName::new(name).ok()),
        stage_fence: upgrade.stage_fence.as_ref().map(|fence| StageFence {
            state: fence.state,
            until: fence.until.as_ref().map_or(0, |time| time.0.as_second()),
            allowed: logins(&fence.allowed_logins),
        }),
        fence: upgrade.fence.as_ref().map(|fence| Fence {
            state: fence.state,
            until: fence.until.as_ref().map_or(0, |time| time.0.as_second()),
            allowed: logins(&fence.allowed_logins),
        }),
    }
}

fn logins<C: FromIterator<LoginName>>(names: &[String]) -> C {
    names.iter().filter_map(|name| LoginName::new(name).ok()).collect()
}

/// The files of a script's ConfigMap, whether they are kept as text or as bytes.
pub fn files_of(map: ConfigMap) -> BTreeMap<String, Vec<u8>> {
    let texts = map.data.into_iter().flatten().map(|(name, text)| (name, text.into_bytes()));
    let binary = map.binary_data.into_iter().flatten().map(|(name, bytes)| (name, bytes.0));
    texts.chain(binary).collect()
}

/// The field manager that last wrote `spec.approved`. Kubernetes shows a controller no more about
/// the author. `None`: no manager wrote it.
pub fn approver(object: &RollingUpgrade) -> Option<&str> {
    let managers = object.metadata.managed_fields.iter().flatten();
    let wrote = managers.filter(|entry| {
        let fields = entry.fields_v1.as_ref();
        fields.is_some_and(|fields| fields.0.pointer("/f:spec/f:approved").is_some())
    });
    wrote
        .max_by_key(|entry| entry.time.as_ref().map(|time| time.0))
        .and_then(|entry| entry.manager.as_deref())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{Slot, stage_fence::StageState};

    #[test]
    fn the_manager_that_wrote_the_approvals_last_is_the_one_who_approved() {
        let entry = |manager: &str, minute: u8, field: &str| {
            json!({
                "manager": manager, "operation": "Update", "time": format!("2026-01-01T10:{minute:02}:00Z"),
                "fieldsV1": { "f:spec": { field: {} } },
            })
        };
        let slot = |group: &str, endpoint: &str| json!({ "availabilityGroup": group, "endpoint": endpoint });
        let upgrade = |entries: Value| -> RollingUpgrade {
            let upgrade = json!({
                "apiVersion": "quorate.dev/v1alpha1", "kind": "RollingUpgrade",
                "metadata": { "name": "shop-v2", "managedFields": entries },
                "spec": {
                    "production": slot("orders", "shop-v1"), "stage": slot("orders-v2", "shop-v2"),
                    "traffic": { "service": "shop" }, "script": { "configMap": { "name": "shop-v2-sql" } },
                },
            });
            serde_json::from_value(upgrade).unwrap()
        };
        let entries = json!([
            entry("argocd-controller", 1, "f:approved"),
            entry("kubectl-patch", 2, "f:approved"),
            entry("kubectl-edit", 3, "f:abort"),
        ]);
        assert_eq!(approver(&upgrade(entries)), Some("kubectl-patch"));
        assert_eq!(approver(&upgrade(json!([entry("kubectl-edit", 3, "f:abort")]))), None);
    }

    #[test]
    fn what_is_written_is_read_back() {
        for (state, until) in
            [(FenceState::Prepared, 0), (FenceState::On, 1_800_000_000), (FenceState::Kept, 0)]
        {
            for slot in [Slot::Production, Slot::Stage] {
                let allowed = [LoginName::new("monitoring").unwrap()].into();
                let upgrade = ActiveUpgrade {
                    switched: true,
                    emptying: true,
                    restores: true,
                    lent: ReplicaName::new("orders-v2-2").ok(),
                    name: "shop-v2".into(),
                    namespace: "shop".into(),
                    uid: "1".into(),
                    slot,
                    stage_fence: Some(StageFence {
                        state: StageState::Open,
                        until: 1_800_000_000,
                        allowed: [].into(),
                    }),
                    fence: Some(Fence { state, until, allowed }),
                };
                let status = serde_json::from_value(upgrade_to_merge(Some(&upgrade))).unwrap();
                assert_eq!(upgrade_from_status(&status), upgrade);
            }
        }
    }
}
