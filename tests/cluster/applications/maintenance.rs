//! The weekly Job of `deploy/examples/maintenance.yaml`.

use super::fixture::*;
use crate::{shop::*, support::*};

#[test]
#[ignore = "needs the lab"]
fn the_weekly_job_checks_every_replica_and_updates_statistics_once() {
    let _shop = shared_group();
    sql("orders", "CREATE TABLE dbo.ledger (id int)");
    kubectl(&["create", "job", "now", "-n", NAMESPACE, "--from=cronjob/orders-maintenance"]);
    wait_for_condition(120, &["job", "-n", NAMESPACE, "now"], "Complete", "True");
    let log = kubectl(&["logs", "-n", NAMESPACE, "--selector=job-name=now", "--tail=-1"]);
    for replica in REPLICAS {
        assert!(log.contains(&format!("checked orders on {replica}")), "{log}");
    }
    assert_eq!(log.matches("UPDATE STATISTICS [dbo].[ledger]").count(), 1, "{log}");
    kubectl(&["delete", "job", "now", "-n", NAMESPACE]);
}
