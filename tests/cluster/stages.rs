//! The pods that an upgrade runs beside its stage: a user's own Job, which has to wait, and the
//! watchdog.

use std::{process::Command, thread::sleep, time::Duration};

use serde_json::json;

use crate::{shop::*, support::*, upgrade::*};

const STAGE: (&str, &str) = (NAMESPACE, "orders-v2");

fn with_own_job(image: &str) -> String {
    let script = "read -r SQLCMDPASSWORD <$QUORATE_PASSWORD_FILE; export SQLCMDPASSWORD; \
                  /opt/mssql-tools18/bin/sqlcmd -C -b -S $QUORATE_SERVER -U $QUORATE_LOGIN -Q \
                  'USE orders; CREATE TABLE dbo.invoice (id int)'";
    let container = json!({
        "name": "migrate", "image": image, "imagePullPolicy": "Never", "command": ["/bin/sh", "-c", script],
        "env": [{"name": "HOME", "value": "/var/opt/mssql"}],
        "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
    });
    let pod = json!({
        "serviceAccountName": "default", "restartPolicy": "Never", "containers": [container],
        "securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}},
    });
    let job = json!({"job": {"template": {"template": {"spec": pod}}}});
    let upgrade = upgrade().replace("{configMap: {name: shop-v2-sql}}", &job.to_string());
    staged(
        &upgrade
            .replace("switch: Automatic", "switch: Manual")
            .replace("maximumSeconds: 900", "maximumSeconds: 45"),
    )
}

fn says(reason: &str) {
    wait_for(180, reason, &UPGRADE, |upgrade| {
        upgrade["status"]["conditions"].to_string().contains(reason).then_some(())
    });
}

#[test]
#[ignore = "needs the lab"]
fn a_job_without_its_image_costs_nothing_and_an_open_stage_closes_without_an_operator() {
    let (_namespace, _healed) = in_service();
    let old = Writer::start();
    apply(&with_own_job("lab.local/mistyped:1"));
    says("ErrImageNeverPull");
    ends_in("ReadyForUpgrade");
    old.wait_for_more("writes while the Job cannot start");
    patch_upgrade(r#"{"abort":true}"#);
    ends_in("RolledBack");
    apply(&with_own_job("lab.local/sqlservr:dev"));
    patch_upgrade(r#"{"abort":false}"#);
    tell(&ends_in("Switching"));

    let mut command = Command::new("lab");
    command
        .args(["writer", "--host", &host(STAGE), "--database", "orders"])
        .env("LAB_PASSWORD", password_of(STAGE));
    let mut new = Writer::spawn(command, "queue");
    new.wait_for_more("writes of the new version");
    let away = Away::new("");
    // No operator routes the Service back.
    let primary = kubectl_json(&["get", "pod", "-n", NAMESPACE, text(&group(), "/status/primary")]);
    let write = || try_sql_at(text(&primary, "/status/podIP"), APPLICATION, "orders", "SELECT 1");
    assert!(write().is_err());
    wait_until(90, "production opens", write);
    let rows = new.acknowledged();
    sleep(Duration::from_secs(3));
    assert_eq!(new.acknowledged(), rows, "both versions take writes");

    drop(away);
    says("clients committed on orders-v2 in orders");
    old.wait_for_more("writes after the rollback");
    new.check("a rollback", STAGE.1);
}
