//! A run in progress, and what its steps share: waiting, T-SQL, and the check of the ledger.

use super::{
    exec::{PodCommand, exec},
    objects,
    terminal::progress,
};
use crate::{
    api::{
        AvailabilityGroup, Failover, Kind,
        condition::{find, is_true},
        v1alpha1::AvailabilityGroupStatus,
    },
    cli::{KubeSession, cluster::Cluster},
    decide::Reason,
    model::condition::ConditionType,
    selftest::{
        pods::{AUTHORITY, LEDGERS, WRITER, password_file},
        result::{FailureCause, SelftestResult, StepRecord},
        scratch::{DATABASE, Scratch},
    },
    sql::excerpt,
};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use parking_lot::Mutex;
use quorate_writer::{
    endpoint::SqlEndpoint,
    rows::{RowWriter, WriteReport},
};
use serde_json::{Value, json};
use std::{ops::ControlFlow, time::Duration};
use tokio::time::{Instant, sleep};

const STATUS_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Progress is printed at most this often, and at least as often as the second.
const PROGRESS_INTERVALS: [Duration; 2] = [Duration::from_secs(5), Duration::from_secs(60)];
/// How long the API server or the writer's pod may be out of reach.
const UNREACHABLE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long SQL Server may refuse every candidate of a switchover.
const REFUSED_SWITCHOVER_TIMEOUT: Duration = Duration::from_secs(30);

/// Why a step ends without passing.
#[derive(Debug)]
pub enum StepEnd {
    Failed(FailureCause, String),
    Unsupported(String),
    Skipped(String),
    /// The test itself cannot go on.
    Error(String),
}

impl From<String> for StepEnd {
    fn from(error: String) -> Self {
        Self::Error(error)
    }
}

pub fn refused(message: impl Into<String>) -> StepEnd {
    StepEnd::Failed(FailureCause::Refused, message.into())
}

pub type Stepped<T = ()> = Result<T, StepEnd>;
/// What was awaited, or else what it waits for.
pub type Awaited<T> = ControlFlow<T, String>;

pub fn done_if(is_done: bool, otherwise: impl Into<String>) -> Awaited<()> {
    if is_done { ControlFlow::Break(()) } else { ControlFlow::Continue(otherwise.into()) }
}

/// Whether a condition is True, or else what it says.
pub fn holds(conditions: &[Condition], kind: ConditionType) -> Awaited<()> {
    match find(conditions, kind) {
        Some(it) => {
            done_if(is_true(it), format!("{kind} is {}: {}: {}", it.status, it.reason, it.message))
        }
        None => ControlFlow::Continue(format!("{kind} is not reported yet")),
    }
}

pub struct RunningTest<'a> {
    pub session: KubeSession,
    pub cluster: &'a Cluster,
    pub scratch: Scratch,
    /// The image to which the group is updated.
    pub next_image: Option<String>,
    /// The group that has the writer's rows. The stage becomes that.
    pub group: String,
    pub result: SelftestResult,
    /// The step that runs, and when it fails.
    pub record: StepRecord,
    pub deadline: Instant,
    /// The writer's time at the last check of its ledger.
    pub checked: Timestamp,
    pub failovers: u32,
    /// The name of who runs the test, once a report needs it.
    pub user: String,
    /// Another group that a failed step was about.
    pub troubled: Option<String>,
    /// What earlier groups of this test may have left in the store.
    pub leftovers: Vec<String>,
    /// The test's own last batch with its error, if it has failed.
    pub last_refusal: Mutex<Option<String>>,
}

impl RunningTest<'_> {
    /// Asks until the answer is there, or the step's time is over.
    pub async fn wait<T>(&self, mut ask: impl AsyncFnMut() -> Stepped<Awaited<T>>) -> Stepped<T> {
        let mut shown = (String::new(), Instant::now());
        let mut reached = Instant::now();
        loop {
            let waits_for = match ask().await {
                Ok(ControlFlow::Break(answer)) => return Ok(answer),
                Ok(ControlFlow::Continue(waits_for)) => {
                    reached = Instant::now();
                    if reached > self.deadline {
                        let message = format!("timed out: {waits_for}");
                        return Err(StepEnd::Failed(FailureCause::TimedOut, message));
                    }
                    waits_for
                }
                Err(StepEnd::Error(error)) if reached.elapsed() < UNREACHABLE_TIMEOUT => error,
                Err(end) => return Err(end),
            };
            let [changed, same] = PROGRESS_INTERVALS;
            if shown.1.elapsed() > if waits_for == shown.0 { same } else { changed } {
                progress(&waits_for);
                shown = (waits_for, Instant::now());
            }
            sleep(STATUS_POLL_INTERVAL).await;
        }
    }

    /// The same for an object.
    pub async fn wait_for<K: Kind, T>(
        &self,
        name: &str,
        mut look: impl FnMut(&K) -> Stepped<Awaited<T>>,
    ) -> Stepped<T> {
        self.wait(async || look(&self.session.find(name).await?)).await
    }

    /// The same for the status of a group, once that is about its present spec.
    pub async fn wait_for_status<T>(
        &self,
        group: &str,
        mut look: impl FnMut(&AvailabilityGroupStatus) -> Stepped<Awaited<T>>,
    ) -> Stepped<T> {
        self.wait_for(group, |group: &AvailabilityGroup| match &group.status {
            Some(status) if status.observed_generation == group.metadata.generation => look(status),
            _ => Ok(ControlFlow::Continue(
                "the operator has not answered; does it run, and watch this namespace?".into(),
            )),
        })
        .await
    }

    pub async fn wait_for_condition(&self, group: &str, kind: ConditionType) -> Stepped {
        self.wait_for_status(group, |status| Ok(holds(&status.conditions, kind))).await
    }

    /// Waits until the group is ready, with every copy synchronized.
    pub async fn healthy(&self) -> Stepped<AvailabilityGroupStatus> {
        self.wait_for_status(&self.group, |status| {
            let all = [ConditionType::Ready, ConditionType::Synchronized];
            let lacking = all.iter().find_map(|it| holds(&status.conditions, *it).continue_value());
            Ok(lacking.map_or_else(|| ControlFlow::Break(status.clone()), ControlFlow::Continue))
        })
        .await
    }

    pub async fn create(&self, manifest: Value) -> Stepped {
        Ok(objects::create(&self.session, manifest, false).await.map(drop)?)
    }

    pub async fn change_spec(&self, spec: Value) -> Stepped {
        let patch = json!({ "spec": spec });
        Ok(self.session.merge::<AvailabilityGroup>(&self.group, patch).await?)
    }

    /// Adds an entry to `spec.databases`.
    pub async fn list_database(&self, entry: Value) -> Stepped {
        let group: AvailabilityGroup = self.session.find(&self.group).await?;
        let listed = group.spec.databases.iter().map(|database| json!(database));
        self.change_spec(json!({ "databases": Vec::from_iter(listed.chain([entry])) })).await
    }

    /// A planned switchover, to any secondary unless one is named.
    pub async fn switch_over(&mut self, target: Option<&str>) -> Stepped<AvailabilityGroupStatus> {
        let old = self.healthy().await?.primary;
        self.failovers += 1;
        let name = self.scratch.named(&format!("-{}", self.failovers));
        let spec = json!({ "availabilityGroup": self.group, "mode": "Planned", "target": target });
        self.create(self.scratch.resource("Failover", &name, spec)).await?;
        let mut first_refusal = None;
        self.wait(async || {
            let request: Failover = self.session.find(&name).await?;
            let conditions = request.status.clone().unwrap_or_default().conditions;
            match holds(&conditions, ConditionType::Succeeded) {
                ControlFlow::Continue(why) if request.finished() => return Err(refused(why)),
                ControlFlow::Continue(_) => {}
                done => return Ok(done),
            }
            let group: AvailabilityGroup = self.session.find(&self.group).await?;
            let of_group = group.status.unwrap_or_default().conditions;
            let refusal = of_group.iter().find(|it| it.reason == Reason::EngineRefused.as_str());
            if let Some(refusal) = refusal
                && first_refusal.get_or_insert(Instant::now()).elapsed()
                    > REFUSED_SWITCHOVER_TIMEOUT
            {
                return Err(refused(&refusal.message));
            }
            Ok(done_if(false, conditions.first().map_or("the request waits", |it| &it.message)))
        })
        .await?;
        self.wait_for_status(&self.group, |status| {
            let has_moved = status.primary.is_some() && status.primary != old;
            Ok(done_if(has_moved, "the primary has not moved"))
        })
        .await?;
        self.healthy().await
    }

    /// `sa`, through the Service for writers. Its name follows the upgrade.
    pub fn server(&self, database: &str) -> SqlEndpoint {
        SqlEndpoint {
            host: format!("{}-rw.{}.svc", self.scratch.name, self.scratch.namespace),
            port: 1433,
            database: database.into(),
            user: "sa".into(),
            password_file: Some(password_file().into()),
            ca: Some(format!("{AUTHORITY}/ca.crt").into()),
            connect_timeout: 2_000,
            login_timeout: 15_000,
            answer_timeout: 120_000,
            ..SqlEndpoint::default()
        }
    }

    /// `sa` in `master` of one replica of the group.
    pub fn replica(&self, name: &str) -> SqlEndpoint {
        let host = format!("{name}.{}-replicas.{}.svc", self.group, self.scratch.namespace);
        SqlEndpoint { host, ..self.server("master") }
    }

    /// A writer with the ledger of this database.
    pub fn writer(&self, database: &str) -> RowWriter {
        RowWriter {
            server: SqlEndpoint { answer_timeout: 15_000, ..self.server(database) },
            table: "ledger".into(),
            ledger: format!("{LEDGERS}/{database}").into(),
            pause: 20,
            connect_every: Some(250),
            outage: 500,
            ..RowWriter::default()
        }
    }

    pub async fn order(&self, command: &PodCommand) -> Stepped<Result<Value, String>> {
        let kubectl = self.cluster.kubectl(&self.scratch.namespace);
        Ok(exec(kubectl, &self.scratch.named(WRITER), command).await?)
    }

    /// Runs a batch once, and returns its first value as text.
    pub async fn try_sql(
        &self,
        server: SqlEndpoint,
        batch: &str,
    ) -> Stepped<Result<String, String>> {
        let rows = self.order(&PodCommand::Sql(server, batch.into())).await?;
        let refusal = |error| format!("the self-test's own: {error} Statement: {}", excerpt(batch));
        *self.last_refusal.lock() = rows.as_ref().err().map(refusal);
        Ok(rows.map(|rows| match rows.pointer("/0/0") {
            Some(Value::String(text)) => text.clone(),
            Some(Value::Null) | None => String::new(),
            Some(other) => other.to_string(),
        }))
    }

    pub async fn sql(&self, database: &str, batch: &str) -> Stepped<String> {
        self.try_sql(self.server(database), batch).await?.map_err(refused)
    }

    /// Repeats a query until it returns `wanted`.
    pub async fn wait_for_sql(
        &self,
        server: SqlEndpoint,
        query: &str,
        wanted: &str,
        waits_for: &str,
    ) -> Stepped {
        self.wait(async || {
            Ok(match self.try_sql(server.clone(), query).await? {
                Ok(found) => done_if(found == wanted, waits_for),
                Err(error) => ControlFlow::Continue(format!("{waits_for}: {error}")),
            })
        })
        .await
    }

    /// Compares a table with its ledger, as soon as it can be read and `is_enough` agrees.
    pub async fn compare(
        &self,
        writer: RowWriter,
        is_enough: impl Fn(&WriteReport) -> bool,
    ) -> Stepped<WriteReport> {
        let command = PodCommand::Check(writer);
        self.wait(async || {
            let report: WriteReport = match self.order(&command).await? {
                Ok(report) => serde_json::from_value(report).map_err(|error| error.to_string())?,
                Err(why) => return Ok(ControlFlow::Continue(format!("the writer: {why}"))),
            };
            Ok(match is_enough(&report) || !report.contradictions.is_empty() {
                true => ControlFlow::Break(report),
                false => ControlFlow::Continue("no write is acknowledged".into()),
            })
        })
        .await
    }

    /// Waits until writes are acknowledged, and fails unless every acknowledged row is there. The
    /// step gets the outages since the last check.
    pub async fn check_ledger(&mut self) -> Stepped {
        let writes = |report: &WriteReport| {
            let age = report.last_acknowledged.map(|last| report.at.duration_since(last));
            age.is_some_and(|age| age.as_millis() < 500)
        };
        let report = self.compare(self.writer(DATABASE), writes).await?;
        let new = report.outages.iter().filter(|outage| outage.until > self.checked);
        let before = self.record.writes_stopped_seconds.unwrap_or(0.0);
        self.record.writes_stopped_seconds = Some(new.fold(before, |sum, gap| sum + gap.seconds));
        self.checked = report.at;
        self.result.commit_seconds = report.commit_seconds;
        self.judge(&report)
    }

    pub fn judge(&mut self, report: &WriteReport) -> Stepped {
        self.record.acknowledged_rows = Some(report.acknowledged);
        self.record.missing_rows = report.missing;
        if report.contradictions.is_empty() {
            return Ok(());
        }
        let is_loss = report.missing > Some(0);
        let cause = if is_loss { FailureCause::RowsMissing } else { FailureCause::WrongRows };
        Err(StepEnd::Failed(cause, report.contradictions.join("; ")))
    }
}
