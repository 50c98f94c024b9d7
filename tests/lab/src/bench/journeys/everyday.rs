//! The journeys on the lab, as the commands that a user types.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::meter::Meter;
use crate::error::{AtPath as _, Result};
use crate::layout::{DRIVER, Layout};
use crate::product::{ORDERS, SHOP};
use crate::progress::Progress;
use crate::{images, kubectl, network, store};

/// A journey that takes longer has failed.
const TIME_LIMIT: &str = "420s";
const MIGRATIONS_PER_DATABASE: usize = 30;
/// The upgrade runs only so many of them. The stand-in's time for a statement grows with its tables.
const NEW_MIGRATIONS_PER_DATABASE: usize = 3;

/// Shell functions for the journeys. `k` is kubectl, and `q` is its plugin.
const FUNCTIONS: &str = r#"
k() { kubectl --namespace shop "$@"; }
q() { kubectl quorate "$@" --namespace shop; }
until_() { until "$@"; do sleep 0.5; done; }
awaits() { k wait "$1" --for="$2" --timeout=-1s; }
ready() {
  awaits ag/orders "jsonpath={.status.observedGeneration}=$(k get ag/orders -o jsonpath='{.metadata.generation}')"
  awaits ag/orders condition=Ready
}
set_() { k patch ag/orders --type=merge --patch="{\"spec\": $1}"; }
add() { k patch ag/orders --type=json --patch="[{\"op\": \"add\", \"path\": \"/spec/$1/-\", \"value\": $2}]"; }
has_pods() { [ "$(k get pods --selector=quorate.dev/group,quorate.dev/mode -o name | wc -l)" = "$1" ]; }
has_jobs() { q sql orders --on orders-2 'SELECT name FROM msdb.dbo.sysjobs' | grep -c nightly | grep -qx "$SIZE"; }
has_password() { [ "$(k get secret new-db -o go-template='{{range .data}}{{base64decode .}}{{"\n"}}{{end}}' | grep -c Another-word-1)" -gt 1 ]; }
asks() { awaits rollingupgrade/orders-v2 'jsonpath={.status.conditions[?(@.type=="Ready")].reason}='"$1"; }
has_image() { [ "$(k get pods --selector=quorate.dev/mode -o jsonpath='{.items[*].spec.containers[0].image}')" = "$1 $1 $1" ]; }
"#;

/// Those that change a role come late, because a group that does not recover fails all later ones.
const JOURNEYS: &[(&str, &str)] = &[
    ("Apply to Ready", "k apply --server-side -f group.json; ready"),
    ("Until the first backups", "awaits ag/orders condition=Recoverable"),
    ("`status`", "q status orders"),
    ("`why`", "q why orders || [ $? = 3 ]"),
    ("`explain`", "q explain orders"),
    ("`connect`", "q connect orders"),
    ("`lines`", "q lines orders"),
    ("`sql`", "q sql orders 'SELECT 1'"),
    ("`report`", "q report orders --file report.tar"),
    ("`pause`", "q pause orders"),
    ("`resume`", "q resume orders; ready"),
    ("`print-upgrade`", "q print-upgrade orders --migrations migrations --output-dir next"),
    ("Add a login", r#"add logins '{"name": "new", "connectionSecret": "new-db"}'; ready"#),
    (
        "Change a password",
        r#"k patch secret new-db --patch='{"stringData": {"password": "Another-word-1"}}'
           until_ has_password"#,
    ),
    (
        "`assess`",
        r#"export SQLCMDPASSWORD=$(k get secret orders-admin -o jsonpath='{.data.password}' | base64 -d)
           q assess -C -U sa -S "$(k get service orders-rw -o jsonpath='{.spec.clusterIP}')" || [ $? = 3 ]"#,
    ),
    ("Add the jobs", "q sql orders < jobs.sql; until_ has_jobs"),
    ("`backup`", "q backup orders"),
    ("`backup --log`", "q backup orders --log"),
    ("`restore --database`", "q restore orders --database orders --into copy; ready"),
    ("`drop`", "q drop orders --database copy --accept 'I accept data loss in copy'; ready"),
    ("Add a database", r#"add databases '{"name": "new"}'; ready"#),
    ("Scale from 3 to 4", r#"set_ '{"synchronous": {"replicas": 4}}'; ready"#),
    ("Scale from 4 to 3", r#"set_ '{"synchronous": {"replicas": 3}}'; ready; until_ has_pods 3"#),
    ("`rebuild`", "q rebuild orders orders-2; awaits ag/orders condition=Ready=False; ready"),
    ("`hibernate`", "q hibernate orders; until_ has_pods 0"),
    ("`wake`", "q wake orders; ready"),
    ("`failover`", "q failover orders"),
    ("Until Ready after it", "ready"),
    ("Image update", r#"set_ "{\"image\": \"$IMAGE\"}"; until_ has_image "$IMAGE"; ready"#),
    (
        "Upgrade, until it asks for `Start`",
        "q print-upgrade orders --migrations new | k apply --server-side -f -
         asks AwaitingApproval",
    ),
    ("`abort`", "q abort orders; asks RolledBack"),
    ("`retry`, until it asks for `Start`", "q retry orders; asks AwaitingApproval"),
    (
        "`approve`, to the end",
        "q approve orders Start; awaits rollingupgrade/orders-v2 condition=Succeeded",
    ),
    // Nothing is known about the volume that scaling has left behind.
    ("`retire --delete`", "q retire orders --delete --accept 'I accept data loss on orders'"),
    ("Delete", "k delete ag --all; until_ has_pods 0"),
];

/// Plays the journeys until two in a row have failed.
pub(super) fn rows(layout: &Layout, size: usize, progress: Progress) -> Result<Vec<String>> {
    let folder = layout.lab().join("journeys");
    write_files(&folder, size)?;
    let mut meter = Meter::new(layout, progress);
    let mut failures = 0;
    for (name, commands) in JOURNEYS {
        let mut command = network::inside(DRIVER, "timeout");
        command.args([TIME_LIMIT, "bash", "-ec", &format!("{FUNCTIONS}{commands}")]);
        command.envs(kubectl::environment(layout)).current_dir(&folder);
        command.env("SIZE", size.to_string()).env("IMAGE", images::NEWER);
        failures = if meter.measure(name, &mut command)? { 0 } else { failures + 1 };
        if failures == 2 {
            break;
        }
    }
    Ok(meter.rows)
}

fn write_files(folder: &Path, size: usize) -> Result<()> {
    for (name, count) in
        [("migrations", MIGRATIONS_PER_DATABASE), ("new", NEW_MIGRATIONS_PER_DATABASE)]
    {
        let migrations = folder.join(name);
        fs::create_dir_all(&migrations).at(&migrations)?;
        for number in 1..=size * count {
            let file = migrations.join(format!("{number:04}_table.sql"));
            fs::write(&file, format!("CREATE TABLE dbo.table{number} (id int NOT NULL);"))
                .at(&file)?;
        }
    }
    let job = |number| format!("EXEC msdb.dbo.sp_add_job @job_name = N'nightly{number}';\n");
    fs::write(folder.join("jobs.sql"), (0..size).map(job).collect::<String>()).at(folder)?;
    fs::write(folder.join("group.json"), group(size).to_string()).at(folder)
}

/// One database and one login stay free for the journeys that add them.
fn group(size: usize) -> Value {
    let others = (2..size).map(|number| format!("shop{number}"));
    let databases = [ORDERS.into()].into_iter().chain(others).map(|name| json!({"name": name}));
    let logins = (1..size).map(|number| {
        json!({
            "name": format!("app{number}"), "connectionSecret": format!("app{number}-db"),
            "databases": [{"name": ORDERS, "roles": ["db_datareader"]}],
        })
    });
    json!({
        "apiVersion": "quorate.dev/v1alpha1", "kind": "AvailabilityGroup",
        "metadata": {"name": ORDERS, "namespace": SHOP},
        "spec": {
            "acceptEula": true, "image": images::STANDIN, "synchronous": {"replicas": 3},
            "storage": {"size": "20Gi"}, "backup": {"store": store::spec()},
            "resources": {"requests": {"cpu": "50m", "memory": "64Mi"}, "limits": {"memory": "4Gi"}},
            "configuration": {"sqlagent.enabled": true},
            // The default, except in 0.0.5.
            "serverObjects": {"logins": "Synchronize", "agentJobs": "Synchronize"},
            "databases": Value::from_iter(databases), "logins": Value::from_iter(logins),
        },
    })
}
