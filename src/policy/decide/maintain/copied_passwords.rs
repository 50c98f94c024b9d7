//! Gives a clone passwords of its own, so that its Secrets do not open the original
//! (docs/guides/snapshots.md, "Clone a namespace").

use super::{passwords, setup::as_admin};
use crate::{
    decide::{
        Election, Observation, Reason, Step,
        diagnose::{View, list},
        observation::Replica,
        part::{Concern, PartPlan},
    },
    model::passwords::{OPERATOR, up_to_date},
};
use std::collections::BTreeSet;

/// Replaces the Secrets, waits until every instance has the new passwords, and then forgets the
/// earlier ones. The group is not Ready before that.
pub fn plan(view: &View<'_>, record: &mut Election) -> PartPlan {
    let Some(cloned) = &mut record.cloned else { return PartPlan::default() };
    let Some(cloning) = cloned.copied_passwords.clone() else { return PartPlan::default() };
    let observation = view.observation;
    let upkeep = &observation.upkeep;
    // `sa` repairs the operator's logins, so its password stays until that is not needed.
    let is_current = |replica: &Replica| {
        let stored = replica.facts().and_then(|facts| facts.stored.passwords.as_deref());
        as_admin(replica) && up_to_date(&observation.passwords, stored).contains(&OPERATOR)
    };
    let mut replicas = observation.wanted().map(|(_, replica)| replica);
    let step = if upkeep.replaced_passwords.as_ref() != Some(&cloning) {
        let may_begin = replicas.all(|replica| replica.facts().is_none() || is_current(replica));
        may_begin.then_some(Step::ReplaceCopiedPasswords(cloning))
    } else if !replicas.all(is_current) {
        None
    } else if upkeep.has_earlier_passwords {
        Some(Step::ForgetEarlierPasswords)
    } else if passwords::steps(observation).is_empty()
        && upkeep.outdated_secrets.is_empty()
        && upkeep.unread_secrets.is_empty()
    {
        cloned.copied_passwords = None;
        let message = in_words(observation, &cloned.from);
        return PartPlan::work([Step::EmitEvent { reason: Reason::PasswordChanged, message }]);
    } else {
        None
    };
    let message = format!("replacing the passwords that came from namespace {}", cloned.from);
    PartPlan::work(step).waits_as(Concern::Certificates, Reason::Cloning, Some(message))
}

fn in_words(observation: &Observation, from: &str) -> String {
    let group = &observation.group;
    let given = group.logins.iter().filter(|login| !login.has_generated_password());
    let secrets: BTreeSet<_> = (given.map(|login| &login.password_secret.0))
        .chain((!group.pods.admin_generated).then_some(&group.pods.admin_secret.0))
        .collect();
    let own = list(secrets).map(|names| format!("; change those in Secret {names} yourself"));
    format!(
        "the clone has generated passwords of its own{}. Whoever has read the copied Secrets knows \
         those of namespace {from}, so rotate them there",
        own.unwrap_or_default()
    )
}
