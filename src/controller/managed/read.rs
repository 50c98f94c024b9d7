//! Reads the server objects of one instance.

use crate::{
    controller::connect::instances::Instances,
    model::{
        Message, ReplicaName,
        managed::{FoundObjects, ObjectKind},
        passwords,
    },
    sql::{
        Error,
        backup::contents,
        managed::{self, tables},
        statement::managed::aside,
    },
};

/// Adds one kind, and its snapshot if the group keeps one.
pub async fn kind(
    instances: &Instances,
    replica: &ReplicaName,
    kind: ObjectKind,
    found: &mut FoundObjects,
) -> Result<(), String> {
    let in_words = |error: Error| match kind {
        ObjectKind::Logins | ObjectKind::Jobs if error.is_too_large() => Message::with_remedy(
            "they are too many, or too large together",
            format!(
                "delete {kind} that you do not need, or set them to Ignore in spec.serverObjects"
            ),
        )
        .to_string(),
        _ => error.to_string(),
    };
    let ask = async |text| instances.run(replica, &aside(text)).await.map_err(in_words);
    managed::read(kind, &ask(managed::query(kind, &instances.group.name)).await?, found)?;
    if instances.group.managed.copies(kind) {
        let stored = if kind == ObjectKind::Jobs {
            &mut found.job_snapshot
        } else {
            &mut found.login_snapshot
        };
        *stored = Some(tables::read_snapshot(&ask(tables::snapshot(kind)).await?)?);
    }
    if let Some(snapshot) = found.job_snapshot.as_mut().filter(|_| kind == ObjectKind::Jobs) {
        snapshot.compare_msdb(found.msdb_serial);
    }
    Ok(())
}

/// Adds the objects of one kind that a restore has left on the instance.
pub async fn restored(
    instances: &Instances,
    replica: &ReplicaName,
    kind: ObjectKind,
    found: &mut FoundObjects,
) -> Result<(), String> {
    let query = aside(tables::snapshot(format!("restored {kind}")));
    let answer = instances.run(replica, &query).await.map_err(|error| error.to_string())?;
    let entries = tables::read_snapshot(&answer)?.entries;
    if !entries.is_empty() {
        found.restored.insert(kind, entries.into_iter().map(|(key, it)| (key, it.item)).collect());
    }
    Ok(())
}

/// What the spec of a group has given and taken away.
pub async fn access(instances: &Instances, replica: &ReplicaName) -> Result<String, String> {
    let query = aside(contents::passwords_query(&instances.group.name));
    let answer = instances.run(replica, &query).await.map_err(|error| error.to_string())?;
    Ok(passwords::inherited(contents::read_passwords(&answer)?.as_deref()))
}
