//! An application that connects with each connection Secret at the very moment at which its group
//! turns Ready, as a pipeline does after `kubectl wait`. It runs in every story.

use super::{clients::Connection, condition_of};
use crate::world::sql_host::SqlHost;
use quorate::{model::name::bracket, sql::Error};
use serde_json::Value;
use standin::sim::SimNet;
use std::{collections::BTreeSet, sync::Arc};

/// The login has failed, or cannot open a database. Other errors come from faults of a story.
const REFUSALS: [i32; 3] = [916, 4060, 18_456];

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Whether a group takes clients, and says so of its present spec.
fn is_ready(group: &Value) -> bool {
    let status = &group["status"];
    status["role"] == "Production"
        && status["observedGeneration"] == group["metadata"]["generation"]
        && status["databases"]
            .as_array()
            .is_some_and(|all| all.iter().any(|it| it["known"] == true))
        && condition_of(group, "Ready") == Some(("True".into(), "Healthy".into()))
}

pub(super) async fn watch(host: SqlHost, net: SimNet) {
    let api = host.api().clone();
    let mut revisions = api.watch_revision();
    let mut before = BTreeSet::new();
    while revisions.changed().await.is_ok() {
        let mut ready = BTreeSet::new();
        for group in api.all("availabilitygroups", "") {
            if group["status"]["connectionSecrets"].is_array() && is_ready(&group) {
                let metadata = &group["metadata"];
                let version = (text(&metadata["uid"]).to_owned(), metadata["generation"].as_i64());
                if !before.contains(&version) {
                    tokio::spawn(connect(host.clone(), net.clone(), group.clone()));
                }
                ready.insert(version);
            }
        }
        before = ready;
    }
}

async fn connect(host: SqlHost, net: SimNet, group: Arc<Value>) {
    let (namespace, name) = (text(&group["metadata"]["namespace"]), &group["metadata"]["name"]);
    let logins = group["spec"]["logins"].as_array().into_iter().flatten();
    let tries = logins.filter_map(|it| Some((it, it["connectionSecret"].as_str()?)));
    let tries = tries.map(async |(login, secret)| {
        let fail = |why: String| {
            host.history()
                .break_rule(format!("{name} has turned Ready, and Secret {secret} {why}"));
        };
        let value = |key| String::from_utf8(host.secret(namespace, secret, key).ok()?).ok();
        let Some(connection) = Connection::with_secret(&host, &net, value) else {
            return fail("is incomplete".into());
        };
        let databases = login["databases"].as_array().into_iter().flatten();
        let uses: String =
            databases.map(|it| format!("USE {};", bracket(text(&it["name"])))).collect();
        // A login without a user has to begin in master.
        let connection = if uses.is_empty() { connection.in_master() } else { connection };
        if let Err(error @ Error::Refused(_)) = connection.run(&format!("{uses} SELECT 1;")).await
            && error.number().is_some_and(|number| REFUSALS.contains(&number))
        {
            fail(format!("gets {error}"));
        }
    });
    futures::future::join_all(tries).await;
}
