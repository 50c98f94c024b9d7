//! Measures how long production is read-only in staged upgrades. Each stage is the production of
//! the next run.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::{Value, json};

use super::median;
use super::writes::{APPLICATION, Writes};
use crate::cargo::Profile;
use crate::demo_region::{exchange_cards, wait};
use crate::demo_upgrade::{application, reaches};
use crate::error::{Error, Result};
use crate::layout::Layout;
use crate::product::SHOP;
use crate::progress::Progress;
use crate::{cluster, demo, images, kubectl, product};

const METHOD: &str = "Three replicas in each group, and a script of one statement. The old and \
                      the new version each insert a row every 20 ms from before the start, and \
                      reconnect after errors. The seconds are those of status.readOnly.parts.";

/// Seconds by the name of the part, and as `total`.
type Parts = BTreeMap<String, f64>;

/// Measures on a new lab. After an error the lab stays up.
pub(super) fn measure(
    layout: &Layout,
    regions: u8,
    runs: u16,
    operator: Option<&Path>,
    progress: Progress,
) -> Result<Value> {
    let mut all = Vec::new();
    cluster::down(layout, true, progress)?;
    let up = if regions == 1 { cluster::up } else { cluster::up_with_twin };
    demo::installed(layout, up, Profile::Optimized, progress, |east, progress| {
        let clusters: Vec<_> = cluster::running(east).collect();
        operator
            .into_iter()
            .try_for_each(|program| product::replace_operator(east, program, progress))?;
        progress.say(METHOD);
        // An operator of format 2 takes SQL Server's own commits for a late writer, and rolls back.
        let configuration = json!(operator.map(|_| json!({"standin.commits_by_itself": "0"})));
        deploy(&clusters, 0, &configuration)?;
        for version in 1..=runs {
            deploy(&clusters, version, &configuration)?;
            all.push(run(east, version, progress)?);
            let upgrade = format!("rollingupgrade/shop-v{version}");
            clusters.iter().try_for_each(|layout| wait(layout, &upgrade, "condition=Succeeded"))?;
            clusters.iter().try_for_each(|layout| retire(layout, version))?;
        }
        Ok(())
    })?;
    cluster::down(layout, true, progress)?;
    let middle = |part: &String| {
        Some((part.clone(), median(all.iter().filter_map(|run| run.get(part).copied()).collect())?))
    };
    let medians: Parts = all.iter().flat_map(Parts::keys).filter_map(middle).collect();
    progress.say(format!("upgrades in {regions} region(s), medians: {}", in_words(&medians)));
    Ok(json!({"regions": regions, "method": METHOD, "median_seconds": medians, "runs": all}))
}

fn in_words(parts: &Parts) -> String {
    parts
        .iter()
        .map(|(part, seconds)| format!("{part} {seconds:.2} s"))
        .collect::<Vec<_>>()
        .join(", ")
}

fn group(layout: &Layout, version: u16) -> String {
    format!("v{version}-{}", layout.region())
}

fn object(api_version: &str, kind: &str, name: &str, field: &str, value: Value) -> Value {
    json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": name, "namespace": SHOP}, field: value})
}

/// Applies a version's group, application and upgrade in each cluster.
fn deploy(clusters: &[Layout], version: u16, configuration: &Value) -> Result<()> {
    for layout in clusters {
        let name = group(layout, version);
        let twin = clusters.iter().find(|other| other.region() != layout.region());
        let twin = twin.map(
            |it| json!({"card": format!("{}-card", group(it, version)), "firstLeader": format!("v{version}-east")}),
        );
        let (login, password) = APPLICATION;
        let owner = json!({
            "name": login, "passwordSecret": {"name": "shop-db", "key": "password"},
            "databases": [{"name": "orders", "roles": ["db_owner"]}],
        });
        let mut spec = json!({
            "acceptEula": true, "image": images::STANDIN, "edition": "Developer", "synchronous": {"replicas": 3},
            "storage": {"size": "20Gi"}, "resources": {"requests": {"cpu": "50m", "memory": "4Gi"}, "limits": {"memory": "4Gi"}},
            "services": twin.is_some().then(|| json!({"twin": {"type": "LoadBalancer"}})), "twin": twin,
            "databases": (version == 0).then(|| json!([{"name": "orders"}])), "logins": (version == 0).then_some([owner]),
            "configuration": configuration,
        });
        if let Some(fields) = spec.as_object_mut() {
            fields.retain(|_, value| !value.is_null());
        }
        let mut items = vec![
            object("v1", "Secret", "shop-db", "stringData", json!({"password": password})),
            object("quorate.dev/v1alpha1", "AvailabilityGroup", &name, "spec", spec),
        ];
        if version > 0 {
            items.extend(upgrade(layout, version));
        }
        product::apply_in_shop(
            layout,
            &json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string(),
        )?;
        kubectl::apply(layout, &application(&format!("v{version}"), &name))?;
    }
    match clusters {
        [east, west] => {
            exchange_cards((east, &group(east, version)), (west, &group(west, version)))
        }
        _ => Ok(()),
    }
}

fn upgrade(layout: &Layout, version: u16) -> [Value; 2] {
    let name = format!("shop-v{version}");
    let slot = |version| json!({"availabilityGroup": group(layout, version), "endpoint": format!("shop-v{version}")});
    let spec = json!({
        "production": slot(version - 1), "stage": slot(version), "traffic": {"service": "shop"},
        "script": {"configMap": {"name": name}},
        "verify": [{"database": "orders", "query": format!("SELECT COUNT(*) FROM dbo.invoice{version}"), "expect": "0"}],
        "approvals": {"start": "Manual"},
    });
    let files = json!({"01.sql": format!("CREATE TABLE dbo.invoice{version} (id bigint NOT NULL \
                                          PRIMARY KEY);")});
    [
        object("v1", "ConfigMap", &name, "data", files),
        object("quorate.dev/v1alpha1", "RollingUpgrade", &name, "spec", spec),
    ]
}

/// Fails unless the upgrade succeeds with every acknowledged row of both versions.
fn run(east: &Layout, version: u16, progress: Progress) -> Result<Parts> {
    let name = format!("shop-v{version}");
    let upgrade = format!("rollingupgrade/{name}");
    let stage = group(east, version);
    wait(
        east,
        &upgrade,
        "jsonpath={.status.conditions[?(@.type==\"Ready\")].reason}=AwaitingApproval",
    )?;
    let old =
        Writes::of_application(east, &format!("old{version}"), &group(east, version - 1), &stage)?;
    let new = Writes::of_application(east, &format!("new{version}"), &stage, &stage)?;
    old.wait_for_more(50)?;
    kubectl::output(
        east,
        &[
            "patch",
            &upgrade,
            "-n",
            SHOP,
            "--type=merge",
            r#"--patch={"spec":{"approved":["Start"]}}"#,
        ],
    )?;
    wait(east, &upgrade, "jsonpath={.status.readOnly.until}")?;
    let status = reaches(east, &name, &["Succeeded", "RolledBack"])?;
    if let Some(failure) = status.pointer("/record/failure") {
        return Err(Error::refused(format!("{name} went back: {failure}")));
    }
    new.wait_for_more(10)?;
    let took = status.pointer("/readOnly/parts").and_then(Value::as_object).into_iter().flatten();
    let mut parts: Parts =
        took.filter_map(|(part, took)| Some((part.clone(), took.as_f64()? / 1_000.0))).collect();
    parts.insert("total".into(), parts.values().sum());
    let rows =
        format!("{} rows of the old version and {} of the new one", old.check()?, new.check()?);
    progress.say(format!("upgrade {version}: {}; {rows}, none lost", in_words(&parts)));
    Ok(parts)
}

/// Deletes an upgrade that has succeeded, and the version before it.
fn retire(layout: &Layout, version: u16) -> Result<()> {
    let upgrade = format!("rollingupgrade/shop-v{version}");
    let old = group(layout, version - 1);
    let application = format!("deployment/shop-v{}", version - 1);
    kubectl::output(
        layout,
        &["delete", "-n", SHOP, &upgrade, &format!("availabilitygroup/{old}"), &application],
    )?;
    let pods = format!("--selector=quorate.dev/group={old}");
    kubectl::output(
        layout,
        &[
            "delete",
            "statefulsets,pods",
            "-n",
            SHOP,
            &pods,
            "--grace-period=1",
            "--wait=false",
            "--ignore-not-found",
        ],
    )
    .map(drop)
}
