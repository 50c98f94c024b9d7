//! Deletes all objects of an old version, or none.

use super::leftover::Leftover;
use crate::{
    api::AvailabilityGroup,
    cli::{KubeSession, change::applied_by, force::Accept, fresh::fresh, session::tolerating},
    decide::diagnose::list,
    model::status::OnlyCopies,
    resources::{ONLY_COPIES, PROTECTION},
};
use kube::{
    Api,
    api::{DeleteParams, DynamicObject, Patch, PatchParams, Preconditions},
};
use serde_json::json;
use std::collections::BTreeSet;

/// `group` is the group named `old`, if that still exists. `is_needless` checks the new version again,
/// after a person has taken their time.
pub(super) async fn delete(
    session: &KubeSession,
    (old, group): (&str, Option<&AvailabilityGroup>),
    leftovers: &[Leftover],
    accept: impl Accept,
    is_needless: impl AsyncFn() -> Result<(), String>,
) -> Result<(), String> {
    let refused = |why: String| format!("nothing was deleted, because {why}");
    if let Some(why) = obstacle(leftovers) {
        return Err(refused(why));
    }
    for leftover in leftovers {
        let tried = remove(session, leftover, true).await;
        tried.map_err(|why| refused(format!("Kubernetes refuses {why}")))?;
    }
    let look = async || match group {
        None => loss(None, leftovers),
        Some(group) => match fresh(session, group).await {
            Ok(group) => loss(Some(&group), leftovers),
            Err(why) => {
                let last = loss(Some(group), leftovers).map(|lost| format!("; {lost}"));
                Some(why + &last.unwrap_or_default())
            }
        },
    };
    if let Some(lost) = look().await {
        let phrase = format!("I accept data loss on {old}");
        let known = format!("{old} may hold data that no other version has: {lost}.");
        if accept(&known, &phrase).map_err(|why| refused(format!("{lost}. There is {why}")))?
            != phrase
        {
            return Err(refused(format!("{lost}, and the phrase does not match")));
        }
        if let Some(now) = look().await.filter(|now| *now != lost) {
            return Err(refused(format!("more has turned up meanwhile: {now}")));
        }
    }
    is_needless().await?;
    // Under `deletionPolicy: Delete`, those that stay would go with their owner.
    let (staying, going): (Vec<_>, Vec<_>) = leftovers.iter().partition(|it| it.used_by.is_some());
    for leftover in staying {
        remove(session, leftover, false).await.map_err(refused)?;
    }
    for (done, leftover) in going.iter().enumerate() {
        remove(session, leftover, false).await.map_err(|why| {
            match list(going.iter().take(done).map(|gone| gone.title())) {
                Some(deleted) => {
                    format!(
                        "{why}. Deleted before that: {deleted}. Run this command again for the rest"
                    )
                }
                None => refused(why),
            }
        })?;
    }
    Ok(())
}

/// What only the volumes of the old version hold, or may hold. The operator notes that on the claims,
/// too, for the time when the group's object is gone.
pub(super) fn loss(group: Option<&AvailabilityGroup>, leftovers: &[Leftover]) -> Option<String> {
    let unread = "nobody has looked at the volumes since the switch";
    let notes = match group {
        Some(group) => {
            let copies = group.status.as_ref().and_then(|status| status.only_copies.as_ref());
            BTreeSet::from([copies.map_or_else(|| unread.into(), OnlyCopies::to_note)])
        }
        None => {
            let claims = leftovers.iter().filter(|it| it.resource.kind == "PersistentVolumeClaim");
            let note = |it: &Leftover| it.metadata.annotations.as_ref()?.get(ONLY_COPIES).cloned();
            let going = claims.filter(|claim| claim.used_by.is_none());
            going.map(|claim| note(claim).unwrap_or_else(|| unread.into())).collect()
        }
    };
    let notes: Vec<_> = notes.into_iter().filter(|note| note != OnlyCopies::NOTHING).collect();
    (!notes.is_empty()).then(|| notes.join("; "))
}

/// Why the objects may not be deleted with this command.
fn obstacle(leftovers: &[Leftover]) -> Option<String> {
    let in_git = leftovers.iter().filter(|left| applied_by(&left.metadata).is_some());
    if let Some(titles) = list(in_git.map(Leftover::title)) {
        return Some(format!(
            "Argo CD or Flux would apply {titles} again. Remove that from Git, then run this \
             command again for the rest"
        ));
    }
    let is_protected = |left: &&Leftover| {
        let label = left.metadata.labels.as_ref().and_then(|labels| labels.get(PROTECTION));
        // The admission policy protects these kinds only.
        ["AvailabilityGroup", "PersistentVolumeClaim"].contains(&left.resource.kind.as_str())
            && label.is_some_and(|value| value == "true")
            && left.used_by.is_none()
    };
    let titles = list(leftovers.iter().filter(is_protected).map(Leftover::title))?;
    Some(format!(
        "of label {PROTECTION} on {titles}. Remove that label, then run this command again"
    ))
}

/// Deletes an object, or frees one that stays from its owners. A dry run passes authorization and
/// admission, and changes nothing.
async fn remove(session: &KubeSession, leftover: &Leftover, dry_run: bool) -> Result<(), String> {
    let client = session.client.clone();
    let api = Api::<DynamicObject>::namespaced_with(client, &session.namespace, &leftover.resource);
    let answer = if leftover.used_by.is_none() {
        let same = Preconditions { uid: leftover.metadata.uid.clone(), resource_version: None };
        let params = DeleteParams { preconditions: Some(same), dry_run, ..DeleteParams::default() };
        api.delete(leftover.name(), &params).await.map(drop)
    } else if leftover.metadata.owner_references.is_some() {
        let release = Patch::Merge(json!({ "metadata": { "ownerReferences": null } }));
        let params = PatchParams { dry_run, ..PatchParams::default() };
        api.patch(leftover.name(), &params, &release).await.map(drop)
    } else {
        Ok(())
    };
    // It may have been deleted with its owner.
    tolerating(404, answer).map_err(|why| format!("{}: {why}", leftover.title()))
}
