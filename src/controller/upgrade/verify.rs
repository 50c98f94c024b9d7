//! Runs the queries of `spec.verify` in the background, since they may take minutes.

use crate::{
    controller::{
        connect::instances::Instances,
        runtime::background::{self, QUERY_WAIT_TIMEOUT, Task},
        shared::Shared,
    },
    decide::{
        distributed::{self, runner},
        upgrade::observation::QueryResult,
    },
    k8s::text,
    model::{ReplicaName, upgrade::DesiredUpgrade},
    resources::{PASSWORD, upgrade::script_name},
    sql::{self, Secret},
};
use futures::future::join_all;
use tokio::time::Instant;

/// The queries of one attempt or rehearsal. Dropping this cancels them.
#[derive(Default)]
pub struct VerifyQueries {
    /// Empty until each query has ended once.
    pub answers: Vec<QueryResult>,
    /// Milliseconds that the longest round took.
    pub took: i64,
    task: Option<Task<(Vec<QueryResult>, i64)>>,
}

impl VerifyQueries {
    /// Takes the answers if they are there. A query that got none is sent again. `at` is the
    /// instance for that, if its databases can be read.
    pub async fn advance(
        &mut self,
        shared: &Shared,
        desired: &DesiredUpgrade,
        attempt: u32,
        at: Option<(&Instances, &ReplicaName)>,
    ) {
        let is_answered = |number| {
            self.answers.get(number).is_some_and(|it| !matches!(it, QueryResult::Silent(_)))
        };
        if self.task.is_none() && !(0..desired.verify.len()).all(is_answered) {
            let known: Vec<_> = (0..desired.verify.len())
                .map(|number| self.answers.get(number).filter(|_| is_answered(number)).cloned())
                .collect();
            match start(shared, desired, attempt, at, known.clone()).await {
                Ok(task) => self.task = Some(task),
                Err(why) => {
                    let silent = || QueryResult::Silent(why.clone());
                    self.answers = known.into_iter().map(|it| it.unwrap_or_else(silent)).collect();
                }
            }
        }
        if let Some(Ok((answers, took))) =
            background::ended(&mut self.task, QUERY_WAIT_TIMEOUT).await
        {
            self.answers = answers;
            self.took = self.took.max(took);
        }
    }
}

/// Runs the queries without a `known` answer as the login of the script, so that they have no more
/// rights than the stage's databases give.
async fn start(
    shared: &Shared,
    desired: &DesiredUpgrade,
    attempt: u32,
    at: Option<(&Instances, &ReplicaName)>,
    known: Vec<Option<QueryResult>>,
) -> Result<Task<(Vec<QueryResult>, i64)>, String> {
    let (stage, replica) = at.ok_or("the stage databases are unreadable")?;
    let secret = shared.kube.secret(&desired.namespace, &script_name(desired, attempt)).await;
    let secret = secret.map_err(|error| error.to_string())?;
    let password = secret.and_then(|secret| text(&secret, PASSWORD));
    let password = password.map(Secret::new).ok_or("the script login does not exist yet")?;
    let login = runner(&distributed::attempt(&desired.name, attempt));
    let stage = stage.clone();
    let replica = replica.clone();
    let queries = desired.verify.clone();
    let limit = desired.read_only;
    Ok(Task::spawn(async move {
        let began = Instant::now();
        let asked = queries.iter().zip(known).map(async |(it, known)| match known {
            Some(known) => known,
            None => {
                let login = (login.as_str(), &password);
                answer(stage.run_as(&replica, login, &it.database, &it.query, limit).await)
            }
        });
        let asked: Vec<_> = asked.collect();
        (join_all(asked).await, began.elapsed().as_millis() as i64)
    }))
}

fn answer(result: Result<sql::Answer, sql::Error>) -> QueryResult {
    match result {
        Ok(answer) => {
            sql::distributed::first_cell(&answer).map_or_else(QueryResult::Error, |value| {
                // `expect` has at most 1024 characters, so a longer answer can never be equal to
                // it.
                QueryResult::Value(value.chars().take(1_025).collect())
            })
        }
        // That says nothing about the script.
        Err(error) if error.is_not_accessible() => QueryResult::Silent(error.to_string()),
        Err(error) if error.number().is_some() && !error.is_transient() => {
            QueryResult::Error(error.to_string())
        }
        Err(error) => QueryResult::Silent(error.to_string()),
    }
}
