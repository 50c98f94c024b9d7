//! Commands for people: `kubectl quorate`.

use crate::{
    stage::{Setup, Stage, seconds, upgrade::SCRIPT},
    world::apiserver::link::Act,
};
use quorate::cli::{
    KubeSession,
    change::{pause, restart},
    connect::connect,
    explain::explain,
    failover::failover,
    force::{force, known},
    report::report,
    sql::pod,
    status::{screen, status},
    upgrade::{abort, approve, step},
    why::paragraph,
};
use serde_json::json;
use std::time::Duration;

/// The session of the person who runs a command.
fn person(stage: &Stage) -> KubeSession {
    KubeSession { client: stage.plane.api.client("user"), namespace: "shop".into() }
}

/// Checks that a text fits on a screen.
fn fits(stage: &Stage, text: &str) {
    // A command is not wrapped, so that it can be pasted.
    let prose = text.lines().filter(|line| !line.starts_with("    kubectl "));
    let long: Vec<_> = prose.filter(|line| line.chars().count() > 80).collect();
    stage.check(long.is_empty(), &format!("too long: {long:?}"));
}

/// What `kubectl quorate status orders` prints.
fn shown(stage: &Stage) -> String {
    let group = serde_json::from_value(stage.group().as_ref().clone()).unwrap();
    let text = screen(&group, stage.plane.clock.now());
    fits(stage, &text);
    text
}

/// What `kubectl quorate why orders` prints, in one line, and whether all is well.
fn why(stage: &Stage) -> (String, bool) {
    let group = serde_json::from_value(stage.group().as_ref().clone()).unwrap();
    let (text, is_well) = paragraph(&group, stage.plane.clock.now());
    fits(stage, &text);
    (text.split_whitespace().collect::<Vec<_>>().join(" "), is_well)
}

#[tokio::test(start_paused = true)]
async fn a_lease_that_a_tenant_wrote_does_not_speak_for_the_operator_of_the_cluster() {
    let stage = Stage::empty(Setup::new(960));
    stage.apply();
    let system = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "quorate-system" } });
    stage.plane.api.kubectl_apply(&system).unwrap();
    let renew = |namespace: &str, at: &str| {
        let lease = json!({
            "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
            "metadata": { "name": "quorate", "namespace": namespace },
            "spec": { "holderIdentity": "somebody_1", "renewTime": at },
        });
        stage.plane.api.kubectl_apply(&lease).unwrap();
    };
    let begins = async |words: &str| {
        let text = status(person(&stage), None).await.unwrap();
        assert!(text.starts_with(words), "{text}");
    };
    renew("shop", "2999-01-01T00:00:00.000000Z");
    begins("orders: ").await;
    renew("quorate-system", "2020-01-01T00:00:00.000000Z");
    begins("OPERATOR DOWN").await;
    stage.plane.api.link("user").expect(1, Act::Answer(403), |request| request.plural == "leases");
    begins("OPERATOR STATE UNKNOWN").await;
}

#[tokio::test(start_paused = true)]
async fn a_screen_says_first_whether_a_group_is_well_and_else_what_to_do() {
    let stage = Stage::ready(Setup::new(961)).await;
    let text = shown(&stage);
    stage.check(
        text.starts_with("Clients        can write and read\nFailover       ready")
            && text.contains("orders: ready, Healthy: orders-0 is primary")
            && !text.contains("To fix"),
        &text,
    );
    let node = stage.node_of("orders-2").unwrap();
    stage.node_off(&node);
    let is_told = |stage: &Stage| shown(stage).contains("orders: NOT READY, ReplicaDown, ");
    stage.until("it is told", seconds(60), is_told).await;
    stage.pass(seconds(300)).await;
    let text = shown(&stage);
    stage.check(
        text.contains("Clients        can write") && text.contains("To fix: start node"),
        &text,
    );
    stage.check(text.contains("- orders-2 is unreachable") && text.contains("min ago"), &text);
}

#[tokio::test(start_paused = true)]
async fn a_screen_says_that_clients_cannot_write_and_which_replica_to_start() {
    let stage = Stage::ready(Setup::new(963)).await;
    for pod in ["orders-0", "orders-1"] {
        stage.node_off(&stage.node_of(pod).unwrap());
    }
    let is_told = |stage: &Stage| shown(stage).contains("To fix: start ");
    stage.until("it is told", seconds(120), is_told).await;
    let text = shown(&stage);
    stage.check(
        text.starts_with("Clients        CANNOT WRITE") && text.contains("orders: NOT READY, "),
        &text,
    );
}

#[tokio::test(start_paused = true)]
async fn a_switchover_by_command_ends_when_clients_can_write_again() {
    let stage = Stage::ready(Setup::new(962)).await;
    let client = stage.client(1, Duration::from_millis(200));
    let ask = |target: &str| {
        let target = Some(target.to_owned());
        failover(person(&stage), "orders", target, false)
    };
    let said = ask("orders-2").await.unwrap();
    stage.check(
        said.starts_with("orders-2 is primary (was orders-0)") && said.contains("it took "),
        &said,
    );
    let refused = ask("orders-9").await.unwrap_err();
    stage.check(refused.contains("orders-9 is not a replica of this group"), &refused);
    stage.ends_well(seconds(60), vec![client]).await;
    stage.delete_group().await;
    stage
        .until("its requests go with it", seconds(10), |stage| {
            stage.plane.api.all("failovers", "shop").is_empty()
        })
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_failover_is_forced_by_command_when_the_sentence_was_typed() {
    let stage = Stage::ready(Setup::new(971)).await;
    let force = |typed: fn(&str) -> String| {
        let accept = move |_: &str, sentence: &str| Ok(typed(sentence));
        force(person(&stage), "orders", "orders-2".into(), accept)
    };
    let early = force(str::to_owned).await.unwrap_err();
    stage.check(
        early.starts_with("a failover can only be forced while orders has no primary"),
        &early,
    );
    for pod in ["orders-0", "orders-1"] {
        stage.node_off(&stage.node_of(pod).unwrap());
    }
    stage
        .until("blocked", seconds(120), |stage| stage.condition("FailoverBlocked").is_some())
        .await;
    stage.pass(seconds(60)).await;
    let group: quorate::api::AvailabilityGroup =
        serde_json::from_value(stage.group().as_ref().clone()).unwrap();
    let text = known(&group, "orders-2", stage.plane.clock.now()).unwrap();
    fits(&stage, &text);
    stage.check(text.contains("  orders-0, the last primary: unreachable since "), &text);
    stage.check(text.contains("  orders-2: sequence number "), &text);
    let mut without_record = group.clone();
    without_record.status.as_mut().unwrap().election = None;
    let unknown = known(&without_record, "orders-2", stage.plane.clock.now()).unwrap_err();
    stage.check(unknown.contains("spec.expectedEpoch"), &unknown);
    let refused = force(|_| "yes".into()).await.unwrap_err();
    stage.check(refused.starts_with("the phrase does not match"), &refused);
    stage.check(stage.plane.api.all("failovers", "shop").is_empty(), "nothing was asked for");
    force(str::to_owned).await.unwrap();
    stage.until("forced", seconds(10), |stage| stage.primary() == "orders-2").await;
}

#[tokio::test(start_paused = true)]
async fn why_says_what_is_in_the_way_since_when_and_what_to_do() {
    let stage = Stage::ready(Setup::new(964)).await;
    stage.until("another replica would take over", seconds(60), |stage| why(stage).1).await;
    let (text, _) = why(&stage);
    stage.check(text.contains("orders: ready, Healthy: ") && !text.contains("To fix"), &text);
    stage.node_off(&stage.node_of("orders-2").unwrap());
    stage.until("it is told", seconds(60), |stage| why(stage).0.contains("To fix")).await;
    let (text, is_well) = why(&stage);
    stage.check(
        !is_well
            && text.contains("NOT READY, ReplicaDown, since ")
            && text.contains(" To fix: start node "),
        &text,
    );
}

#[tokio::test(start_paused = true)]
async fn why_says_that_a_paused_group_has_no_failover() {
    let stage = Stage::ready(Setup::new(965)).await;
    stage.change(|spec| spec["paused"] = true.into());
    stage
        .until("it is told", seconds(60), |stage| why(stage).0.contains("orders: ready, Paused"))
        .await;
    let (text, is_well) = why(&stage);
    stage.check(!is_well && text.contains("kubectl quorate resume orders -n shop"), &text);
    stage.check(
        text.contains("If the primary failed now, no replica would take over: spec.paused is true"),
        &text,
    );
}

#[tokio::test(start_paused = true)]
async fn a_group_is_paused_and_goes_on_by_command() {
    let stage = Stage::ready(Setup::new(966)).await;
    for (paused, reason) in [(true, "Paused"), (false, "Healthy")] {
        pause(person(&stage), "orders", paused).await.unwrap();
        let is_told =
            |stage: &Stage| stage.condition("Ready") == Some(("True".into(), reason.into()));
        stage.until(reason, seconds(60), is_told).await;
    }
}

#[tokio::test(start_paused = true)]
async fn every_pod_restarts_by_command() {
    let stage = Stage::ready(Setup::new(967)).await;
    let said = restart(person(&stage), "orders").await.unwrap();
    stage.check(said.contains("one at a time, the primary last"), &said);
    let begins = |stage: &Stage| stage.group()["status"]["update"]["updated"] == "0/3";
    stage.until("the pods are to restart", seconds(60), begins).await;
}

#[tokio::test(start_paused = true)]
async fn what_comes_from_git_is_left_alone_and_the_lines_to_commit_are_shown() {
    let stage = Stage::ready(Setup::new(968)).await;
    let marks = [
        ("annotations", "argocd.argoproj.io/tracking-id", "Argo CD"),
        ("labels", "kustomize.toolkit.fluxcd.io/name", "Flux"),
    ];
    for (field, mark, tool) in marks {
        stage.plane.api.change("git", "availabilitygroups", "shop", "orders", |group| {
            let metadata = group["metadata"].as_object_mut().unwrap();
            metadata.remove("annotations");
            metadata.insert(field.into(), json!({ mark: "shop" }));
        });
        let refused = pause(person(&stage), "orders", true).await.unwrap_err();
        stage.check(
            refused.contains(tool) && refused.ends_with("\n\nspec:\n  paused: true\n"),
            &refused,
        );
        stage.check(stage.group()["spec"]["paused"].is_null(), "nothing is changed");
    }
}

#[tokio::test(start_paused = true)]
async fn a_step_is_approved_by_command_and_for_the_next_attempt_again() {
    let (stage, user) = Stage::staged(Setup::new(969), "SELECT 1 / 0;\nGO\n").await;
    stage.upgrade(|spec| spec["approvals"] = json!({ "start": "Manual" }));
    assert!(stage.comes_to("ReadyForUpgrade").await);
    let approve = || approve(person(&stage), "shop-v2", step("start").unwrap(), Default::default());
    approve().await.unwrap();
    assert_eq!(stage.is_over_within(seconds(120)).await, "RolledBack");
    stage.with(
        ("v1", "ConfigMap"),
        ("shop", "shop-v2-sql"),
        ("data", json!({ "01-invoice.sql": SCRIPT })),
    );
    assert!(stage.comes_to_again("ReadyForUpgrade").await);
    approve().await.unwrap();
    assert_eq!(stage.is_over_within(seconds(120)).await, "Succeeded");
    let late = abort(person(&stage), "shop-v2").await.unwrap_err();
    stage.check(late.starts_with("users are on the new version"), &late);
    stage.ends_on_one_side(user).await;
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_is_given_up_by_command() {
    let (stage, user) = Stage::staged(Setup::new(970), SCRIPT).await;
    stage.upgrade(|spec| spec["approvals"] = json!({ "switch": "Manual" }));
    assert!(stage.comes_to("Switching").await);
    crate::uploads::refuses_imports(&stage, "is part of RollingUpgrade shop-v2").await;
    abort(person(&stage), "shop-v2").await.unwrap();
    assert_eq!(stage.is_over_within(seconds(120)).await, "RolledBack");
    stage.ends_on_one_side(user).await;
}

#[tokio::test(start_paused = true)]
async fn connection_strings_lead_to_the_group_from_inside_and_from_outside() {
    let stage = Stage::ready(Setup::new(972)).await;
    let ask = || connect(person(&stage), "orders");
    let text = ask().await.unwrap();
    let inside = "Server=orders-rw.shop.svc;Database=orders;";
    stage.check(
        text.contains(inside)
            && !text.contains("outside")
            && text.contains("use orders-ro.shop.svc"),
        &text,
    );
    stage.check(text.contains("kubectl get cm orders-ca -n shop"), &text);
    stage.plane.api.change("cloud", "services", "shop", "orders-rw", |service| {
        service["status"] = json!({ "loadBalancer": { "ingress": [{ "ip": "192.0.2.7" }] } });
    });
    let text = ask().await.unwrap();
    stage.check(
        text.contains("//192.0.2.7;") && text.contains("hostNameInCertificate=orders-rw.shop.svc"),
        &text,
    );
}

#[tokio::test(start_paused = true)]
async fn queries_go_to_the_primary_or_to_a_synchronized_secondary() {
    let stage = Stage::ready(Setup::new(973)).await;
    let pod = |read| pod(&serde_json::from_value(stage.group().as_ref().clone()).unwrap(), read);
    assert_eq!((pod(false), pod(true)), (Ok("orders-0".into()), Ok("orders-1".into())));
    for pod in ["orders-1", "orders-2"] {
        stage.node_off(&stage.node_of(pod).unwrap());
    }
    stage.until("no secondary is left", seconds(60), |_| pod(true).is_err()).await;
    stage.check(
        pod(true).unwrap_err().starts_with("orders has no synchronized secondary now"),
        "it says why",
    );
}

#[tokio::test(start_paused = true)]
async fn a_fenced_group_names_a_way_to_read_that_it_has() {
    let stage = Stage::ready(Setup::new(974)).await;
    let refusal = |replicas: usize, connections: &str, read: bool| {
        let mut group = stage.group().as_ref().clone();
        let status = &mut group["status"];
        status["conditions"][0]["reason"] = "ReadOnly".into();
        status["effective"]["secondaryConnections"] = connections.into();
        status["replicas"].as_array_mut().unwrap().truncate(replicas);
        pod(&serde_json::from_value(group).unwrap(), read).unwrap_err()
    };
    assert!(refusal(3, "All", false).ends_with("add --read"));
    for (replicas, connections) in [(1, "All"), (2, "No")] {
        for read in [false, true] {
            assert!(refusal(replicas, connections, read).contains("use --on orders-0"));
        }
    }
}

/// Every value of the Secrets in the namespace, plain and as base64.
fn secrets(stage: &Stage) -> Vec<String> {
    let mut found = Vec::new();
    for secret in stage.plane.api.all("secrets", "shop") {
        let name = secret["metadata"]["name"].as_str().unwrap();
        for (key, encoded) in secret["data"].as_object().into_iter().flatten() {
            let plain = stage.host.secret("shop", name, key).unwrap();
            found.extend([String::from_utf8(plain).unwrap(), encoded.as_str().unwrap().to_owned()]);
        }
    }
    // Short texts are no secrets.
    found.retain(|value| value.len() >= 8);
    found
}

#[tokio::test(start_paused = true)]
async fn a_report_has_objects_and_logs_and_no_value_of_any_secret() {
    let stage = Stage::ready(Setup::new(974)).await;
    let secrets = secrets(&stage);
    stage.check(secrets.len() > 10, "there are secrets");
    stage.plane.api.change("somebody", "availabilitygroups", "shop", "orders", |group| {
        let annotation = "kubectl.kubernetes.io/last-applied-configuration";
        group["metadata"]["annotations"] = json!({ annotation: secrets.concat() });
    });
    let denied =
        |request: &crate::world::apiserver::request::Request| request.namespace == "quorate-system";
    stage.plane.api.link("user").expect(9, Act::Answer(403), denied);
    let report = report(person(&stage), "orders", "").await.unwrap();
    let contents = &report.files[0].1;
    for part in [
        "Group shop/orders",
        "Kubernetes v1",
        "claims.yaml",
        "events.yaml",
        "logs/orders-0-mssql.log",
    ] {
        stage.check(contents.contains(part), &format!("{part} is not in {contents}"));
    }
    stage.check(contents.contains("operator/pods.yaml: the caller may not do this"), contents);
    for (name, text) in &report.files {
        stage.check(
            !secrets.iter().any(|secret| text.contains(secret)),
            &format!("{name} has a secret"),
        );
    }
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("report.tar");
    report.write(Some(file.clone())).unwrap();
    let mut archive = tar::Archive::new(std::fs::File::open(file).unwrap());
    let first = archive.entries().unwrap().next().unwrap().unwrap();
    assert!(first.path().unwrap().ends_with("contents.txt"));
}

#[tokio::test(start_paused = true)]
async fn a_group_at_rest_is_looked_at_when_somebody_asks_and_the_decision_is_explained() {
    let stage = Stage::ready(Setup::new(975)).await;
    let health = stage.health_port("operator");
    stage.pass(seconds(65)).await;
    // The public certificates of the instances are in a Secret, so that nobody else can change
    // them.
    let public: Vec<_> = stage
        .pods()
        .iter()
        .map(|pod| stage.host.secret("shop", "orders-certificates", pod).unwrap())
        .collect();
    let mut secrets = secrets(&stage);
    secrets.retain(|value| !public.contains(&value.clone().into_bytes()));
    for _ in 0..2 {
        let seen =
            tokio::time::timeout(seconds(1), health.next("shop", "orders")).await.unwrap().unwrap();
        stage.check(!secrets.iter().any(|secret| seen.contains(secret)), "it has a secret");
        let fields: serde_json::Value = serde_json::from_str(&seen).unwrap();
        stage.check(fields["format"].is_object(), "it does not name its format");
        let told = explain(&seen, false).unwrap();
        fits(&stage, &told);
        stage.check(
            told.contains("Healthy: no problems") && told.contains("orders on orders-1: 0 KiB"),
            &told,
        );
    }
    stage.node_off(&stage.node_of("orders-2").unwrap());
    stage.until("it is noticed", seconds(60), |stage| !stage.is_ready()).await;
    fits(&stage, &explain(&health.next("shop", "orders").await.unwrap(), false).unwrap());
    assert_eq!(health.next("shop", "another").await, None);
}
