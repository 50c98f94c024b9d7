//! What has to hold for all groups of a story together, whatever people and faults have done. Rows
//! are the business of the ledger.

use super::{Stage, clients::direct_in, condition_of, seconds};
use quorate::sql::{Secret, password_on};
use serde_json::Value;
use std::{collections::BTreeMap, sync::Arc};

/// Gives an instance without jobs one that is due every ten seconds, and needs no database of the
/// group.
pub const ADD_JOB: &str = "\
IF NOT EXISTS (SELECT 1 FROM msdb.dbo.sysjobs) BEGIN
EXEC msdb.dbo.sp_add_job @job_name = N'tick', @owner_login_name = N'sa';
EXEC msdb.dbo.sp_add_jobstep @job_name = N'tick', @step_name = N'tick', @database_name = N'master', @command = N'SELECT 1;';
EXEC msdb.dbo.sp_add_jobschedule @job_name = N'tick', @name = N'often', @freq_type = 4, @freq_interval = 1, @freq_subday_type = 2, @freq_subday_interval = 10;
EXEC msdb.dbo.sp_add_jobserver @job_name = N'tick';
END";
const LAST_RUN: &str =
    "SELECT CAST(MAX(h.instance_id) AS nvarchar(20)) FROM msdb.dbo.sysjobhistory AS h";

fn name(object: &Value) -> String {
    object["metadata"]["name"].as_str().unwrap().to_owned()
}

impl Stage {
    /// The objects of a kind that have the label of a group.
    pub fn of_group(&self, plural: &str, group: &str) -> Vec<Arc<Value>> {
        let mut all = self.plane.api.all(plural, &self.namespace);
        all.retain(|it| it["metadata"]["labels"]["quorate.dev/group"] == group);
        all
    }

    pub fn names_of(&self, plural: &str, group: &str) -> Vec<String> {
        self.of_group(plural, group).iter().map(|it| name(it)).collect()
    }

    pub fn object_of(&self, group: &str) -> Arc<Value> {
        self.plane.api.find("availabilitygroups", &self.namespace, group).unwrap_or_default()
    }

    /// Runs T-SQL as Quorate's administrator, whom every fence admits. Returns the first column.
    pub async fn as_administrator(&self, pod: &str, text: &str) -> Result<Vec<String>, String> {
        let group = crate::world::sql_door::group_of(pod);
        let secret = self.host.secret(&self.namespace, &format!("{group}-operator"), "admin")?;
        self.host.secret(&self.namespace, &format!("{group}-tls"), "ca.crt")?;
        let password = password_on(pod, &Secret::new(String::from_utf8(secret).unwrap()));
        let host = direct_in(&self.namespace, pod);
        let connection = self.connection_as(
            &format!("oracle-{group}"),
            &host,
            "quorate_admin",
            password.reveal(),
        );
        let answer = connection.in_master().run(text).await.map_err(|error| error.to_string())?;
        Ok(answer
            .iter()
            .flatten()
            .filter_map(|row| row.get::<&str, _>(0).map(String::from))
            .collect())
    }

    /// The last entry in the job history of each instance that answers.
    async fn last_runs(&self) -> BTreeMap<String, Vec<String>> {
        let mut runs = BTreeMap::new();
        for pod in self.plane.api.all("pods", &self.namespace) {
            let is_instance = pod["metadata"]["labels"]["quorate.dev/mode"].is_string();
            if is_instance && let Ok(last) = self.as_administrator(&name(&pod), LAST_RUN).await {
                runs.insert(self.host_of(&name(&pod)), last);
            }
        }
        runs
    }

    /// Why the status of a group hides a risk to its volumes. Quorate has a minute to show one.
    pub fn hides_a_risk(&self, group: &str) -> Option<String> {
        let object = self.object_of(group);
        let is_true =
            |kind| condition_of(&object, kind).is_some_and(|(status, _)| status == "True");
        let retains = object["status"]["effective"]["deletionPolicy"] == "Retain";
        let claims = self.of_group("persistentvolumeclaims", group);
        claims.iter().find_map(|claim| {
            let metadata = &claim["metadata"];
            let is_owned =
                metadata["ownerReferences"].as_array().is_some_and(|all| !all.is_empty());
            let is_deleted = metadata["deletionTimestamp"].is_string();
            let hides = is_owned && retains
                || is_deleted && (retains || is_true("Ready") || is_true("VolumesIntact"));
            hides.then(|| format!("the status of {group} hides the state of {claim}"))
        })
    }

    /// Creates a login on a primary, and drops it once every replica has it.
    pub async fn drops_a_login(&self, primary: &str, login: &str) {
        let group = crate::world::sql_door::group_of(primary);
        let find = format!("SELECT name FROM sys.sql_logins WHERE name = N'{login}'");
        let create = format!("CREATE LOGIN {login} WITH PASSWORD = N'Some-word-1'");
        for (text, count) in [(create, 1), (format!("DROP LOGIN {login}"), 0)] {
            let answer = self.as_administrator(primary, &text).await;
            self.check(answer.is_ok(), &format!("{primary}: {text}: {answer:?}"));
            let from = self.plane.clock.elapsed();
            for pod in self.names_of("pods", group) {
                // A replica may be scaled away meanwhile.
                while self.names_of("pods", group).contains(&pod)
                    && self.as_administrator(&pod, &find).await.map(|it| it.len()) != Ok(count)
                {
                    let is_in_time = self.plane.clock.elapsed() - from < seconds(60);
                    self.check(is_in_time, &format!("{text} does not reach {pod}"));
                    self.pass(seconds(2)).await;
                }
            }
        }
    }

    /// Checks that no instance of a group has a login whose name begins with `leaver`.
    pub async fn has_no_leaver(&self, group: &str) {
        let query =
            "SELECT name FROM sys.sql_logins WHERE name LIKE N'leaver%' AND is_disabled = 0";
        for pod in self.names_of("pods", group) {
            let found = self.as_administrator(&pod, query).await;
            self.check(found == Ok(vec![]), &format!("dropped logins on {pod}: {found:?}"));
        }
    }
}

/// The instances on which a job runs within the next 25 seconds.
pub async fn where_jobs_run(stages: &[&Stage]) -> Vec<String> {
    let mut looks = [BTreeMap::new(), BTreeMap::new()];
    for (index, look) in looks.iter_mut().enumerate() {
        stages[0].pass(seconds(25 * index as u64)).await;
        for stage in stages {
            look.extend(stage.last_runs().await);
        }
    }
    let [before, after] = looks;
    let has_run = |(pod, last): &(String, Vec<String>)| {
        !last.is_empty() && before.get(pod).is_some_and(|earlier| earlier != last)
    };
    after.into_iter().filter(has_run).map(|(pod, _)| pod).collect()
}
