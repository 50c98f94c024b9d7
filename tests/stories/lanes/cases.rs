//! For each kind of step: where its fault is injected, what makes the operator take it, and which
//! work really depends on it.

use super::steps::{NEW_REPLICA, run_on, set_older_format};
use crate::{
    ordinary::login,
    stage::{Stage, seconds},
    world::apiserver::request::{Request, Verb},
};
use futures::{FutureExt as _, future::LocalBoxFuture};
use serde_json::{Value, json};

/// What has to finish while a step fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Work {
    Backup,
    /// Of `orders-2`, which loses its volume.
    Reseeding,
    /// Of the broken pod of [`NEW_REPLICA`].
    Replacement,
    /// Of login `app`, on the primary and in its connection Secret.
    PasswordChange,
    /// Of the primary.
    Migration,
}

impl Work {
    pub const ALL: [Self; 5] =
        [Self::Backup, Self::Reseeding, Self::Replacement, Self::PasswordChange, Self::Migration];
}

#[derive(Clone, Copy)]
pub enum Target {
    /// Batches for this pod that contain this text.
    Statement(&'static str, &'static str),
    StatementEverywhere(&'static str),
    /// Writes to this resource of Kubernetes.
    Request(&'static str, fn(&Request) -> bool),
}

type Provocation = fn(&Stage) -> LocalBoxFuture<'_, ()>;

pub struct Case {
    /// The name of the step in the metrics.
    pub kind: &'static str,
    /// Its variant of `Step`.
    pub variant: &'static str,
    pub target: Target,
    /// `None`: the five pieces of work lead to the step.
    pub provoke: Option<Provocation>,
    /// Work that depends on the step, and why.
    exception: Option<(Work, &'static str)>,
}

impl Case {
    fn new(kind: &'static str, target: Target) -> Self {
        Self { kind, variant: kind, target, provoke: None, exception: None }
    }

    fn after(self, provoke: Provocation) -> Self {
        Self { provoke: Some(provoke), ..self }
    }

    fn except(self, work: Work, why: &'static str) -> Self {
        Self { exception: Some((work, why)), ..self }
    }

    pub fn holds_up(&self, work: Work) -> bool {
        self.exception.is_some_and(|(held, _)| held == work)
    }
}

/// The kinds that have no case, and why.
pub const NOT_PLAYED: [(&[&str], &str); 9] = [
    (&["ReplaceCopiedPasswords", "ForgetEarlierPasswords"], "only a new clone gets them"),
    (
        &["StoreEpoch", "StopEndpoint", "Offline", "FollowEarly", "Failover"],
        "an election takes them, and the five pieces of work need the primary that it brings",
    ),
    (
        &["CreateGroup", "CreateGroupFor", "LeaveOriginal", "RecoverCopy", "DropClonedCopy"],
        "they come before the group has its first primary",
    ),
    (
        &["SetHibernation", "EndWriters"],
        "the group is about to stop, or is a stage without backups",
    ),
    (
        &["Cutover", "Twin", "Link", "SetUpgrade", "SetStageFence", "NoteOnlyCopies"],
        "they need an import, a twin or an upgrade, which pause backups or changes of replicas",
    ),
    (
        &[
            "StartEndpoint",
            "RestartEndpoint",
            "Leave",
            "Suspend",
            "Resume",
            "FollowAgain",
            "JoinOldCopy",
            "DropOldCopy",
            "Checkpoint",
            "EndSessions",
            "SetMode",
        ],
        "they repair what a second fault has left, in the same lanes as Follow and AddDatabase",
    ),
    (
        &["DisableLogin", "SetAccess", "DiscardLog"],
        "they are in the lanes of one login, like SetPassword, or of one log",
    ),
    (&["MigratePod"], "only pods of the first release get it"),
    (&["EmitEvent"], "no reconcile waits for an event"),
];

fn on_primary(text: &'static str) -> Target {
    Target::Statement("orders-0", text)
}

fn on_new_replica(text: &'static str) -> Target {
    Target::Statement(NEW_REPLICA, text)
}

fn edit(stage: &Stage, change: impl FnOnce(&mut Value)) -> LocalBoxFuture<'_, ()> {
    stage.change(change);
    async {}.boxed_local()
}

fn add_login<'a>(stage: &'a Stage, password: &str, more: &Value) -> LocalBoxFuture<'a, ()> {
    let mut reports = login(stage, "reports", password);
    reports.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    edit(stage, |spec| spec["logins"].as_array_mut().unwrap().push(reports))
}

fn add_database(stage: &Stage) -> LocalBoxFuture<'_, ()> {
    edit(stage, |spec| spec["databases"].as_array_mut().unwrap().push(json!({ "name": "stock" })))
}

async fn scale_up(stage: &Stage, replicas: u32) {
    stage.change(|spec| spec["synchronous"]["replicas"] = replicas.into());
    stage.pass(seconds(5)).await;
    stage.becomes_ready_within(seconds(300)).await;
}

fn has(request: &Request, text: &str) -> bool {
    request.body.to_string().contains(text)
}

pub fn cases() -> Vec<Case> {
    [of_replicas(), of_databases(), of_logins(), of_kubernetes()].into_iter().flatten().collect()
}

fn of_replicas() -> Vec<Case> {
    vec![
        Case::new("Provision", on_new_replica("CREATE MASTER KEY")),
        Case::new("ImportPartner", on_new_replica("FROM BINARY")),
        Case::new("AddReplica", on_primary("ADD REPLICA")),
        Case::new("Join", on_new_replica("] JOIN")),
        Case::new("Follow", Target::Statement("orders-4", "ROLE = SECONDARY")).after(|stage| {
            async {
                scale_up(stage, 5).await;
                stage.kill("orders-4");
            }
            .boxed_local()
        }),
        Case::new("StoreSettled", Target::Statement("orders-1", "SET settled")),
        Case::new("Migrate", Target::Statement("orders-1", "WHERE number < "))
            .after(|stage| set_older_format(stage, "orders-1").boxed_local()),
        Case::new("SetSeeding", on_primary("WITH (SEEDING_MODE = MANUAL)"))
            .except(Work::Reseeding, "the step starts the seeding"),
        Case::new("RemoveReplica", on_primary("REMOVE REPLICA")).after(|stage| {
            async {
                scale_up(stage, 4).await;
                stage.change(|spec| spec["synchronous"]["replicas"] = 3.into());
            }
            .boxed_local()
        }),
        Case::new("SetConnections", on_primary("WITH (SECONDARY_ROLE (ALLOW_CONNECTIONS = READ"))
            .after(|stage| {
                edit(stage, |spec| spec["secondaryConnections"] = "ReadIntentOnly".into())
            }),
        Case::new("SetSessionTimeout", on_primary("WITH (SESSION_TIMEOUT")).after(|stage| {
            edit(stage, |spec| spec["failover"]["sessionTimeoutSeconds"] = 12.into())
        }),
        Case::new("SetCommitQuorum", on_primary("SET (REQUIRED_SYNCHRONIZED")).after(|stage| {
            edit(stage, |spec| spec["requiredSynchronizedSecondariesToCommit"] = 0.into())
        }),
        Case::new("RotateCertificate", Target::Statement("orders-1", "ALTER ENDPOINT"))
            .after(|stage| edit(stage, |spec| spec["certificateRotation"] = "next".into())),
        Case::new("SetFence", on_primary("DROP TRIGGER")).after(|stage| {
            let left = "CREATE TRIGGER quorate_fence ON ALL SERVER FOR LOGON AS RETURN;";
            run_on(stage, "orders-0", left).boxed_local()
        }),
        Case {
            variant: "Managed",
            ..Case::new("Configure", on_primary("sp_configure N'cost threshold")).after(|stage| {
                let settings = json!({ "cost threshold for parallelism": 50 });
                edit(stage, |spec| spec["serverObjects"]["settings"] = settings)
            })
        },
        Case::new("TrimHistory", on_primary("DELETE FROM msdb.dbo.backupset"))
            .after(|stage| stage.pass(seconds(1)).boxed_local()),
    ]
}

fn of_databases() -> Vec<Case> {
    vec![
        Case::new("CreateDatabase", on_primary("CREATE DATABASE [stock]")).after(add_database),
        Case::new("AddDatabase", on_primary("ADD DATABASE [stock]")).after(add_database),
        Case::new("DropUnfinishedImport", on_primary("DROP DATABASE [quorate_import]")).after(
            |stage| run_on(stage, "orders-0", "CREATE DATABASE quorate_import").boxed_local(),
        ),
        Case::new("AllowContained", Target::Statement("orders-1", "RECONFIGURE")).after(|stage| {
            async {
                let allow =
                    "EXEC sp_configure 'contained database authentication', 1; RECONFIGURE;";
                run_on(stage, "orders-0", allow).await;
                run_on(stage, "orders-0", "CREATE DATABASE stock").await;
                run_on(stage, "orders-0", "ALTER DATABASE stock SET CONTAINMENT = PARTIAL").await;
                add_database(stage).await;
            }
            .boxed_local()
        }),
    ]
}

fn of_logins() -> Vec<Case> {
    let connection_secret = |request: &Request| request.name == "reports-db";
    vec![
        Case::new("EnsureLogin", on_primary("CREATE LOGIN [reports]"))
            .after(|stage| add_login(stage, "Third-word-3", &json!({}))),
        Case::new("EnsureUsers", on_primary("CREATE USER [reports]")).after(|stage| {
            let databases = json!([{ "name": "orders", "roles": ["db_datareader"] }]);
            add_login(stage, "Third-word-3", &json!({ "databases": databases }))
        }),
        Case::new("SetPassword", on_primary("ALTER LOGIN [reports] WITH PASSWORD"))
            .after(|stage| add_login(stage, "Third-word-3", &json!({}))),
        Case::new("SetPasswords", on_primary("ALTER LOGIN [quorate_look] WITH PASSWORD")),
        Case::new("DisableSa", Target::StatementEverywhere("ALTER LOGIN [sa] DISABLE"))
            .after(|stage| edit(stage, |spec| spec["disableSa"] = true.into())),
        Case::new("WriteConnectionSecret", Target::Request("secrets", connection_secret)).after(
            |stage| add_login(stage, "Third-word-3", &json!({ "connectionSecret": "reports-db" })),
        ),
        Case::new(
            "DeleteConnectionSecret",
            Target::Request("secrets", |request| request.verb == Verb::Delete),
        )
        .after(|stage| {
            async {
                add_login(stage, "Third-word-3", &json!({ "connectionSecret": "reports-db" }))
                    .await;
                stage.pass(seconds(10)).await;
                stage.change(|spec| drop(spec["logins"].as_array_mut().unwrap().pop()));
            }
            .boxed_local()
        }),
    ]
}

fn of_kubernetes() -> Vec<Case> {
    let claims = Target::Request("persistentvolumeclaims", |_| true);
    vec![
        Case::new("Record", Target::Request("availabilitygroups", |it| has(it, "\"election\"")))
            .except(Work::Reseeding, "a voter joins only after the record counts it"),
        Case::new(
            "KeepCertificate",
            Target::Request("secrets", |it| it.name == "orders-certificates"),
        )
        .except(Work::Reseeding, "partners need the certificate while its instance is down"),
        Case::new("Route", Target::Request("services", |it| has(it, "pod-name"))).after(|stage| {
            stage.plane.api.change("user", "services", "shop", "orders-rw", |service| {
                service["spec"]["selector"]["statefulset.kubernetes.io/pod-name"] =
                    "orders-1".into();
            });
            async {}.boxed_local()
        }),
        Case::new("Label", Target::Request("pods", |it| has(it, "quorate.dev/readable"))),
        Case::new("SetReadiness", Target::Request("pods", |it| it.subresource == "status")),
        Case::new("DeletePod", Target::Request("pods", |it| it.verb == Verb::Delete))
            .except(Work::Replacement, "the step replaces the pod"),
        Case::new("UpdateFailoverStatus", Target::Request("failovers", |_| true)).after(|stage| {
            stage.ask("stay", "orders-0");
            async {}.boxed_local()
        }),
        Case::new("StartJob", Target::Request("jobs", |it| has(it, "orders-backup")))
            .except(Work::Backup, "the Job takes the backup"),
        Case::new("DeleteJob", Target::Request("jobs", |it| it.verb == Verb::Delete)),
        Case::new("UpdateBackupStatus", Target::Request("backups", |_| true))
            .except(Work::Backup, "the step writes the answer"),
        // The StatefulSet controller sets the owners of the claims that its pods have.
        Case::new("SetOwners", claims).after(|stage| {
            async {
                scale_up(stage, 4).await;
                stage.change(|spec| spec["synchronous"]["replicas"] = 3.into());
                stage.pass(seconds(60)).await;
                stage.change(|spec| spec["storage"]["deletionPolicy"] = "Delete".into());
            }
            .boxed_local()
        }),
        Case::new("ResizeClaims", claims)
            .after(|stage| edit(stage, |spec| spec["storage"]["size"] = "900Gi".into())),
        Case::new("CheckImage", Target::Request("jobs", |it| !has(it, "orders-backup")))
            .after(|stage| edit(stage, |spec| spec["image"] = "lab.local/sqlservr:next".into()))
            .except(Work::Replacement, "a pod gets a new image only after that was tried"),
        Case::new("CheckPlacement", Target::Request("jobs", |it| !has(it, "orders-backup"))).after(
            |stage| {
                let selector = json!({ "kubernetes.io/os": "linux" });
                edit(stage, |spec| spec["synchronous"]["pod"] = json!({ "nodeSelector": selector }))
            },
        ),
        Case::new("RetryPods", Target::Request("statefulsets", |it| has(it, "quorate.dev/retry")))
            .after(|stage| {
                stage.plane.api.set_policy(Some(|object, _| {
                    let is_refused =
                        object["kind"] == "Pod" && object["metadata"]["name"] == "orders-3";
                    is_refused.then(|| "exceeded quota".into())
                }));
                edit(stage, |spec| spec["synchronous"]["replicas"] = 4.into())
            }),
    ]
}
