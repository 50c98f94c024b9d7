//! What follows once a database is in the group. Failovers and lost connections only delay it.

use super::{
    checks, progress,
    replicas::{DataReplicas, REPLICA_ANSWER_TIMEOUT, REPLICA_POLL_INTERVAL},
};
use crate::{
    api::{AvailabilityGroup, to_yaml},
    cli::{
        KubeSession,
        change::{applied_by, change},
        conditions::condition,
        exit::print_progress,
        screen::as_paragraph,
    },
    decide::report::orphans::in_words,
    model::{
        DatabaseName, ReplicaName,
        condition::ConditionType,
        name::{is_same, literal},
    },
    sql::{backup::upload, orphans},
};
use serde_json::json;
use tokio::time::{Instant, sleep};

/// Whether the operator has seen the database in the group. It never creates such a one.
pub(super) fn is_known(object: &AvailabilityGroup, name: &DatabaseName) -> bool {
    let mut databases = object.status.iter().flat_map(|status| &status.databases);
    databases.any(|database| database.known && database.name == name.as_str())
}

/// Adds the database to the spec. Returns what the user has to commit instead, if anything.
pub(super) async fn list(
    session: &KubeSession,
    replicas: &DataReplicas,
    name: &DatabaseName,
) -> Result<String, String> {
    let began = Instant::now();
    loop {
        match try_to_list(session, replicas.group.name.as_str(), name).await {
            Ok(to_do) => return Ok(to_do),
            Err(_) if began.elapsed() < REPLICA_ANSWER_TIMEOUT => {
                sleep(REPLICA_POLL_INTERVAL).await
            }
            Err(why) => {
                return Err(format!(
                    "{name} is in the group, but not in spec.databases: {why}. To fix: run the \
                     command again; it uploads nothing then"
                ));
            }
        }
    }
}

async fn try_to_list(
    session: &KubeSession,
    group: &str,
    name: &DatabaseName,
) -> Result<String, String> {
    let object: AvailabilityGroup = session.find(group).await?;
    if object.spec.databases.iter().any(|listed| is_same(&listed.name, name.as_str())) {
        return Ok(String::new());
    }
    if !is_known(&object, name) {
        return Err("the operator has not noticed it".into());
    }
    let spec = json!({ "databases": checks::with_database(&object, name.as_str()) });
    let Some(tool) = applied_by(&object.metadata) else {
        return change(session, &object, spec).await.map(|()| String::new());
    };
    let lines = to_yaml(&json!({ "spec": spec })).map_err(|error| error.to_string())?;
    let request = as_paragraph(&format!("{tool} applies {group} from Git, so commit this:"));
    Ok(format!("{request}\n{lines}"))
}

pub(super) async fn wait_for_copies(
    session: &KubeSession,
    replicas: &DataReplicas,
    name: &DatabaseName,
) -> Result<(), String> {
    let group = &replicas.group.name;
    let bar = progress::bar(
        "seeding; the group cannot fail over until that ends",
        replicas.names().count() as u64,
        progress::COUNT,
    );
    let mut last = String::new();
    loop {
        sleep(REPLICA_POLL_INTERVAL).await;
        let (primary, news) = match session.get::<AvailabilityGroup>(group.as_str()).await {
            Ok(None) => return Err(format!("{group} was deleted")),
            Ok(Some(object)) => {
                let status = object.status.unwrap_or_default();
                let news = condition(&status, ConditionType::Ready).map(|it| it.message.clone());
                (status.primary.and_then(|it| ReplicaName::new(it).ok()), news.unwrap_or_default())
            }
            Err(error) => (None, error),
        };
        let copies = match primary {
            Some(primary) => replicas.run(&primary, &upload::copies(group, name)).await,
            None => Err(news.clone()),
        };
        if let Ok(answer) = &copies {
            let copies = upload::read_copies(answer)?;
            let done = copies.iter().filter(|is_done| **is_done).count();
            if copies.is_empty() {
                return Err(format!(
                    "{name} is no longer in {group}. To fix: run the command again"
                ));
            }
            if done == copies.len() {
                return Ok(());
            }
            bar.set_position(done as u64);
        }
        let news = copies.err().unwrap_or(news);
        if news != last {
            bar.suspend(|| print_progress(&news));
            last = news;
        }
    }
}

/// A paragraph about the users of the database that fit no login, or nothing.
pub(super) async fn orphaned_users(replicas: &DataReplicas, name: &DatabaseName) -> String {
    let query = format!("USE {}; {}", name.quoted(), orphans::query());
    let answer = replicas.run(&replicas.primary, &format!("EXEC ({});", literal(&query))).await;
    let sentence = match answer.and_then(|answer| orphans::read(name, &answer)) {
        Ok(users) => in_words(&users),
        Err(_) => {
            Some("its users were not checked; look for UserWithoutLogin in the status".into())
        }
    };
    sentence.map(|text| as_paragraph(&format!("Warning: {text}."))).unwrap_or_default()
}
