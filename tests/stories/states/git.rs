//! The manifests of an upgrade as a team has them in Git, and what happens to all of them at once.

use super::acts;
use crate::{
    recovery::give_secret,
    stage::{
        Stage,
        clients::Writer,
        condition_of, seconds,
        upgrade::{SLOTS, with_application},
    },
    upgrades::printed,
    world::bucket::Bucket,
};
use serde_json::Value;

const OLD: &str = SLOTS[0].0;
const NEW: &str = SLOTS[1].0;
pub const CONNECTION_SECRET: &str = "shop-connection";

pub struct Git {
    /// The stage and the upgrade, from `print-upgrade`.
    pub manifests: [Value; 2],
    script: &'static str,
}

impl Git {
    pub async fn print(stage: &Stage, script: &'static str) -> Self {
        Self { manifests: stage.printed_automatic(with_application()).await, script }
    }

    pub fn apply(&self, stage: &Stage) {
        SLOTS.iter().for_each(|(_, service)| stage.application(service, 1));
        printed::apply(stage, &self.manifests, self.script);
    }

    pub fn revert(stage: &Stage) {
        for kind in ["rollingupgrades", "availabilitygroups"] {
            stage.plane.api.remove("git", kind, "shop", NEW, None);
        }
    }

    /// Returns whether the bucket has writes of the new version, so that only that may serve.
    pub async fn lose_everything(&self, stage: &Stage, bucket: &Bucket) -> bool {
        stage.delete_namespace().await;
        stage.ledger.begins_again();
        let is_of_new = |key: &String| key.contains("/orders-v2/") && key.contains("Z-log-");
        let has_new = bucket.keys().iter().any(|key| is_of_new(key) && key.ends_with(".json"));
        give_secret(stage, Bucket::KEY, bucket.ca_pem());
        printed::give_password(stage);
        stage.apply();
        self.apply(stage);
        has_new
    }

    /// Does what the old group says while no version has the users.
    pub async fn tend(&self, stage: &Stage) {
        let old = stage.object_of(OLD);
        let new = stage.object_of(NEW);
        let message = stage.message("Ready");
        let since = old["status"]["election"]["role"]["since"].clone();
        let is_lost = condition_of(&old, "Ready").is_some_and(|(_, it)| it == "NewVersionLost");
        let is_given_up = new.is_null() || new["status"]["role"] == "Retired";
        if is_lost && new.is_null() && message.contains("apply orders-v2 again") {
            stage.plane.api.kubectl_apply(&self.manifests[0]).unwrap();
        } else if (is_lost || is_given_up) && message.contains(&format!("reinstate to {since}")) {
            acts::edit(stage, OLD, |spec| spec["serverObjects"]["reinstate"] = since);
        } else if is_given_up && message.contains("run DROP TRIGGER") {
            let drop = "DROP TRIGGER [quorate_fence] ON ALL SERVER";
            let _ = stage.as_administrator(&stage.primary(), drop).await;
        }
    }
}

/// An application that reads its connection Secret once, as a pod does.
pub fn application(stage: &Stage, number: i64) -> Writer {
    let key = |key| {
        String::from_utf8(stage.host.secret("shop", CONNECTION_SECRET, key).unwrap()).unwrap()
    };
    let holder = stage.holder_of_name().unwrap();
    let connection = stage
        .connection_as(
            &format!("client-{number}"),
            &key("host"),
            &key("username"),
            &key("password"),
        )
        .trusting(&holder);
    stage.client_with(number, seconds(2), connection.kept())
}
