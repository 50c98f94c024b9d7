//! `kubectl quorate retire`: lists what is left of the version that an upgrade has replaced, and
//! deletes it on request.
//!
//! The old version is the group that the online one names in `spec.stageOf`, or the oldest one that
//! still exists before that. Its objects go in the
//! order in which they are listed: the upgrade, the group, and then what a deleted group leaves.

mod deletion;
mod leftover;

use super::{
    Answer, KubeSession,
    change::change,
    conditions::condition,
    force::Accept,
    names,
    screen::as_paragraph,
    session::{in_words, tolerating},
};
use crate::{
    api::{
        AvailabilityGroup, Kind, RollingUpgrade,
        condition::{find, is_true},
    },
    decide::upgrade::ONLY_COPIES,
    model::{GroupRole, condition::ConditionType},
    resources::{GROUP, backup::BACKUP},
};
use k8s_openapi::api::{
    apps::v1::{DaemonSet, Deployment, StatefulSet},
    batch::v1::CronJob,
    core::v1::{ConfigMap, PersistentVolumeClaim, Pod, Secret},
};
use kube::{
    ResourceExt as _,
    api::{ApiResource, ListParams, ObjectMeta},
};
use leftover::Leftover;
use serde::Serialize;
use serde_json::json;

/// `name` is the group that is online.
pub async fn retire(
    session: KubeSession,
    name: &str,
    deletes: bool,
    accept: impl Accept,
) -> Result<Answer, String> {
    let online: AvailabilityGroup = session.find(name).await?;
    if names::role(&online) == Some(GroupRole::Retired) {
        return Err(format!(
            "nothing was done: {name} is retired itself. Name the version that has the users; if \
             there is none, the status of {name} says how to go on"
        ));
    }
    let groups = session.list::<AvailabilityGroup>().await.map_err(in_words)?;
    let old = oldest_version(&online, &groups).ok_or_else(|| {
        format!(
            "{name} has no spec.stageOf, so no version is known that it has replaced. If an \
             upgrade is under way, wait until it has succeeded"
        )
    })?;
    let old_group = groups.iter().find(|group| group.name_any() == old);
    let upgrades = upgrades_unless_needed(&session, name, old).await?;

    let mut leftovers: Vec<_> = upgrades.iter().map(Leftover::of).collect();
    leftovers.extend(old_group.map(Leftover::of));
    let mut labelled = of_group::<PersistentVolumeClaim>(&session, old).await?;
    if is_later(&online, old_group, &labelled) {
        return Err(format!(
            "{old} is newer than {name}, so it may not be the version that {name} has replaced, and \
             may have the only copy of some writes. If it is not needed, delete it with kubectl"
        ));
    }
    labelled.extend(of_group::<Secret>(&session, old).await?);
    labelled.extend(of_group::<ConfigMap>(&session, old).await?);
    let users = users(&session, &groups, old).await?;
    for leftover in &mut labelled {
        let quoted = json!(leftover.name()).to_string();
        let user = users.iter().find(|(_, spec)| spec.contains(&quoted));
        leftover.used_by = user.map(|(title, _)| title.clone());
    }
    leftovers.extend(labelled);
    let loss = deletion::loss(old_group, &leftovers).filter(|_| !deletes && !leftovers.is_empty());
    let object = |it: &Leftover| json!({ "kind": it.resource.kind, "name": it.name(), "keptFor": it.used_by });
    let objects = Vec::from_iter(leftovers.iter().map(object));
    let json = json!({ "group": old, "deleted": deletes && !objects.is_empty(), "objects": objects, "wouldBeLost": loss });
    if leftovers.is_empty() {
        let text = format!("nothing is left of {old} in the cluster\n{}", about_backups(&online));
        return Ok(Answer { text, json });
    }
    if deletes {
        let is_needless = async || upgrades_unless_needed(&session, name, old).await.map(drop);
        deletion::delete(&session, (old, old_group), &leftovers, accept, is_needless).await?;
    }
    let mut out = format!("{} of {old}:\n", if deletes { "Deleted" } else { "Left" });
    for leftover in &leftovers {
        let stays = leftover.used_by.as_ref().map(|user| format!(" stays: {user} names it"));
        out += &format!("  {}{}\n", leftover.title(), stays.unwrap_or_default());
    }
    if !deletes {
        out.extend(loss.map(|loss| as_paragraph(&format!("Would be lost: {loss}."))));
        let namespace = &session.namespace;
        let database = database_name(&online);
        let how = format!(
            "Deleting them ends the way back to {old}. To do that: kubectl quorate retire \
             {database} -n {namespace} --delete"
        );
        out += &as_paragraph(&how);
    }
    if let Some(later) = predecessor(&online).filter(|later| *later != old) {
        out += &as_paragraph(&format!(
            "This command takes the oldest version first. Run it again for the later ones, up to {later}."
        ));
    }
    Ok(Answer { text: out + &about_backups(&online), json })
}

/// The upgrades that have replaced `old`. Fails if the group `online` cannot do without it now.
async fn upgrades_unless_needed(
    session: &KubeSession,
    online: &str,
    old: &str,
) -> Result<Vec<RollingUpgrade>, String> {
    let mut upgrades = session.list::<RollingUpgrade>().await.map_err(in_words)?;
    upgrades.retain(|upgrade| upgrade.spec.production.availability_group == old);
    match obstacle(&session.find(online).await?, session.get(old).await?.as_ref(), &upgrades) {
        Some(why) => Err(format!("{old} is still needed: {why}")),
        None => Ok(upgrades),
    }
}

/// Has the backups of earlier versions deleted once they are older than the retention. `name` is
/// the group that is online.
pub async fn expire_backups(session: &KubeSession, name: &str) -> Result<(), String> {
    let online: AvailabilityGroup = session.find(name).await?;
    if online.spec.backup.is_none() || online.spec.stage_of.is_none() || !online.is_online() {
        return Err(format!(
            "nothing was changed: only a group that has the users, spec.stageOf and spec.backup \
             deletes the backups of earlier versions, and {name} is none"
        ));
    }
    change(session, &online, json!({ "stageOf": { "expireBackups": true } })).await
}

/// The name that people know.
fn database_name(online: &AvailabilityGroup) -> String {
    let name = online.spec.stage_of.as_ref().and_then(|stage| stage.database.clone());
    name.unwrap_or_else(|| online.name_any())
}

fn about_backups(online: &AvailabilityGroup) -> String {
    let expire = online.spec.stage_of.as_ref().is_some_and(|it| it.expire_backups == Some(true));
    let text = match &online.spec.backup {
        None => return String::new(),
        Some(_) if expire => {
            "The backups of earlier versions are deleted once they are older than the retention."
                .into()
        }
        Some(_) => format!(
            "The backups of earlier versions stay for ever. To have them deleted after the \
             retention: kubectl quorate retire {} -n {} --expire-backups",
            database_name(online),
            online.namespace().unwrap_or_default()
        ),
    };
    as_paragraph(&text)
}

fn predecessor(group: &AvailabilityGroup) -> Option<&str> {
    Some(&group.spec.stage_of.as_ref()?.group)
}

fn oldest_version<'a>(
    online: &'a AvailabilityGroup,
    groups: &'a [AvailabilityGroup],
) -> Option<&'a str> {
    let retired = |name: &str| {
        let is_retired = |group| names::role(group) == Some(GroupRole::Retired);
        groups.iter().find(|&group| group.name_any() == name && is_retired(group))
    };
    let mut chain = vec![predecessor(online)?];
    while let Some(earlier) = chain.last().and_then(|name| predecessor(retired(name)?))
        && retired(earlier).is_some()
        && !chain.contains(&earlier)
    {
        chain.push(earlier);
    }
    chain.pop()
}

/// Whether the name of the old version may have been used again, for a later stage.
fn is_later(
    online: &AvailabilityGroup,
    old: Option<&AvailabilityGroup>,
    claims: &[Leftover],
) -> bool {
    let is_newer =
        |metadata: &ObjectMeta| metadata.creation_timestamp > online.metadata.creation_timestamp;
    match old {
        Some(old) => is_newer(&old.metadata) && predecessor(old) == Some(&online.name_any()),
        None => !claims.is_empty() && claims.iter().all(|claim| is_newer(&claim.metadata)),
    }
}

/// Why the old version may have the only copy, or may have users again.
fn obstacle(
    online: &AvailabilityGroup,
    old: Option<&AvailabilityGroup>,
    upgrades: &[RollingUpgrade],
) -> Option<String> {
    let name = online.name_any();
    if !online.is_online() {
        return Some(format!("users are not on {name}"));
    }
    if old.is_some_and(|old| names::role(old) != Some(GroupRole::Retired)) {
        return Some("its role is not Retired".into());
    }
    let status = online.status.as_ref()?;
    if !condition(status, ConditionType::Ready).is_some_and(is_true) {
        return Some(format!("{name} is not ready"));
    }
    let is_recoverable = condition(status, ConditionType::Recoverable).is_some_and(is_true);
    let leads = names::role(online) == Some(GroupRole::Production);
    if online.spec.backup.is_some() && leads && !is_recoverable {
        return Some(format!("{name} is not recoverable"));
    }
    upgrades.iter().find_map(|upgrade| {
        if upgrade.spec.abort == Some(true) && upgrade.spec.discard_stage_writes == Some(true) {
            return Some(format!("RollingUpgrade {} is to go back to it", upgrade.name_any()));
        }
        let status = upgrade.status.as_ref();
        match status.and_then(|status| find(&status.conditions, ConditionType::SafeToRetire)) {
            // Data of its own is looked for again, and a person may give it up.
            Some(safe) if is_true(safe) || safe.reason == ONLY_COPIES => None,
            Some(not_safe) => Some(not_safe.message.clone()),
            None => Some(format!(
                "RollingUpgrade {} has not begun; if it was applied again after its switch, \
                 delete it",
                upgrade.name_any()
            )),
        }
    })
}

/// The objects of one kind that Quorate has made for a group. No content is read.
async fn of_group<K: Kind>(session: &KubeSession, group: &str) -> Result<Vec<Leftover>, String> {
    let labels = format!("{GROUP}={group}");
    let found = session.api::<K>().list_metadata(&ListParams::default().labels(&labels)).await;
    let leftover =
        |metadata| Leftover { resource: ApiResource::erase::<K>(&()), metadata, used_by: None };
    let found = found.map_err(in_words)?.into_iter().map(|object| object.metadata);
    Ok(found.filter(|metadata| metadata.deletion_timestamp.is_none()).map(leftover).collect())
}

/// The workloads and groups that are not the old version's, each with its spec as JSON.
async fn users(
    session: &KubeSession,
    groups: &[AvailabilityGroup],
    old: &str,
) -> Result<Vec<(String, String)>, String> {
    let mut users = workloads::<Deployment>(session, old).await?;
    users.extend(workloads::<StatefulSet>(session, old).await?);
    users.extend(workloads::<DaemonSet>(session, old).await?);
    users.extend(workloads::<CronJob>(session, old).await?);
    users.extend(workloads::<Pod>(session, old).await?);
    let others = groups.iter().filter(|group| group.name_any() != old);
    users.extend(others.map(|it| (format!("group {}", it.name_any()), json!(it.spec).to_string())));
    Ok(users)
}

async fn workloads<K: Kind + Serialize>(
    session: &KubeSession,
    old: &str,
) -> Result<Vec<(String, String)>, String> {
    // The cluster may not have this kind.
    let all = tolerating(404, session.list::<K>().await)?;
    let is_own = |object: &K| {
        [GROUP, BACKUP].iter().any(|key| object.labels().get(*key).is_some_and(|name| name == old))
    };
    let others = all.iter().filter(|object| !is_own(object));
    let with_spec = |object: &K| {
        let spec = json!(object).get("spec").map(ToString::to_string).unwrap_or_default();
        (format!("{} {}", K::kind(&()), object.name_any()), spec)
    };
    Ok(others.map(with_spec).collect())
}
