//! Measures how long production is read-only in staged upgrades. Each stage is the production of
//! the next run.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::writes::{APPLICATION, Writes};
use super::{Bench, median};
use crate::cargo::Profile;
use crate::demo_region::{exchange_cards, wait};
use crate::demo_upgrade::{application, reaches};
use crate::error::{Error, Result};
use crate::layout::Layout;
use crate::product::SHOP;
use crate::progress::Progress;
use crate::{cluster, demo, images, kubectl, product, source, store};

const METHOD: &str = "Three replicas in each group, and a script of one statement. The old and \
                      the new version each insert a row every 20 ms from before the start, and \
                      reconnect after errors. The seconds are those of status.readOnly.parts.";

/// Seconds by the name of the part, and as `total`.
type Parts = BTreeMap<String, f64>;

/// What a run adds to the specs of its stage and its upgrade.
struct Variant {
    group: Value,
    transport: Option<&'static str>,
}

/// Measures on a new lab. After an error the lab stays up. In one region, this tree's operator then
/// goes on with as many runs whose stage follows log backups.
pub(super) fn measure(
    layout: &Layout,
    regions: u8,
    options: &Bench,
    progress: Progress,
) -> Result<Value> {
    let operator = options.operator.as_deref();
    let tries_backups = regions == 1 && operator.is_none();
    let mut over_link = Vec::new();
    let mut by_backups = Vec::new();
    cluster::down(layout, true, progress)?;
    let up = if regions == 1 { store::with_cluster } else { cluster::up_with_twin };
    demo::installed(layout, up, Profile::Optimized, progress, |east, progress| {
        let clusters: Vec<_> = cluster::running(east).collect();
        operator
            .into_iter()
            .try_for_each(|program| product::replace_operator(east, program, progress))?;
        progress.say(METHOD);
        let group = if tries_backups {
            store::offer(east, SHOP, progress)?;
            json!({"configuration": source::switches(true), "backup": {"store": store::spec()}})
        } else {
            // An operator of format 2 takes SQL Server's own commits for a late writer.
            json!({"configuration": operator.map(|_| json!({"standin.commits_by_itself": "0"}))})
        };
        let mut variant = Variant { group, transport: None };
        deploy(&clusters, 0, &variant)?;
        for version in 1..=options.runs * (1 + u16::from(tries_backups)) {
            variant.transport = (version > options.runs).then_some("LogBackups");
            deploy(&clusters, version, &variant)?;
            let all = if variant.transport.is_some() { &mut by_backups } else { &mut over_link };
            all.push(run(east, version, progress)?);
            let upgrade = format!("rollingupgrade/shop-v{version}");
            clusters.iter().try_for_each(|layout| wait(layout, &upgrade, "condition=Succeeded"))?;
            clusters.iter().try_for_each(|layout| retire(layout, version))?;
        }
        Ok(())
    })?;
    cluster::down(layout, true, progress)?;
    let of_link = medians(&over_link);
    progress.say(format!("upgrades in {regions} region(s), medians: {}", in_words(&of_link)));
    let of_backups = tries_backups.then(|| {
        let of_backups = medians(&by_backups);
        progress.say(format!("with log backups, medians: {}", in_words(&of_backups)));
        json!({"median_seconds": of_backups, "runs": by_backups})
    });
    Ok(json!({
        "regions": regions, "method": METHOD, "median_seconds": of_link, "runs": over_link,
        "log_backups": of_backups,
    }))
}

fn medians(all: &[Parts]) -> Parts {
    let middle = |part: &String| {
        Some((part.clone(), median(all.iter().filter_map(|run| run.get(part).copied()).collect())?))
    };
    all.iter().flat_map(Parts::keys).filter_map(middle).collect()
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
fn deploy(clusters: &[Layout], version: u16, variant: &Variant) -> Result<()> {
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
            "services": twin.is_some().then(|| json!({"twin": {"type": "LoadBalancer", "loadBalancerSourceRanges": ["0.0.0.0/0"]}})), "twin": twin,
            "databases": (version == 0).then(|| json!([{"name": "orders"}])), "logins": (version == 0).then_some([owner]),
        });
        if let Some(fields) = spec.as_object_mut() {
            fields.extend(variant.group.as_object().cloned().unwrap_or_default());
            fields.retain(|_, value| !value.is_null());
        }
        let mut items = vec![
            object("v1", "Secret", "shop-db", "stringData", json!({"password": password})),
            object("quorate.dev/v1alpha1", "AvailabilityGroup", &name, "spec", spec),
        ];
        if version > 0 {
            items.extend(upgrade(layout, version, variant.transport));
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

fn upgrade(layout: &Layout, version: u16, transport: Option<&str>) -> [Value; 2] {
    let name = format!("shop-v{version}");
    let slot = |version| json!({"availabilityGroup": group(layout, version), "endpoint": format!("shop-v{version}")});
    let mut spec = json!({
        "production": slot(version - 1), "stage": slot(version), "traffic": {"service": "shop"},
        "script": {"configMap": {"name": name}},
        "verify": [{"database": "orders", "query": format!("SELECT COUNT(*) FROM dbo.invoice{version}"), "expect": "0"}],
        "approvals": {"start": "Manual"},
    });
    if let Some((fields, transport)) = spec.as_object_mut().zip(transport) {
        fields.insert("transport".into(), transport.into());
    }
    let files = json!({format!("{version}.sql"): format!("CREATE TABLE dbo.invoice{version} (id bigint NOT NULL \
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
