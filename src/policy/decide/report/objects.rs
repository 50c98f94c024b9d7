//! What the status says about settings, keys, logins, jobs and routing.

use crate::{
    decide::{
        Reason,
        managed::Difference,
        reason::{Effect, Severity},
    },
    model::{Message, ReplicaName, condition::ConditionType},
};
use std::collections::BTreeSet;

/// So many differences are in one message, and so many are listed for one replica.
const MAX_DIFFERENCES_PER_MESSAGE: usize = 3;
const MAX_DIFFERENCES_PER_REPLICA: usize = 10;

/// The condition for these differences. Reasons that need a user rank first, unknown states last.
pub fn condition(kind: ConditionType, all: &[Difference]) -> (Option<bool>, Reason, Message) {
    let reasons = reasons(all).filter(|reason| !reason.has(Effect::Advisory));
    let worst = reasons
        .min_by_key(|reason| (reason.severity() == Severity::Note, reason.has(Effect::Unknown)));
    if let Some(reason) = worst {
        return ((!reason.has(Effect::Unknown)).then_some(false), reason, message(all, reason));
    }
    let (reason, message) = match kind {
        ConditionType::ReadOnlyRouting => {
            (Reason::Routed, "a login with read intent was redirected")
        }
        ConditionType::KeysAvailable => (Reason::Healthy, "every replica has the listed keys"),
        _ => (Reason::Healthy, "no replica is behind"),
    };
    (Some(true), reason, message.into())
}

fn reasons(all: &[Difference]) -> impl Iterator<Item = Reason> {
    all.iter().map(|difference| difference.reason)
}

fn message(all: &[Difference], reason: Reason) -> Message {
    let own = all.iter().filter(|difference| difference.reason == reason);
    let sentences: BTreeSet<_> = own.map(Difference::in_words).collect();
    let more = sentences.len().saturating_sub(MAX_DIFFERENCES_PER_MESSAGE);
    let rest = (more > 0).then(|| format!("{more} more").into());
    sentences.into_iter().take(MAX_DIFFERENCES_PER_MESSAGE).chain(rest).collect()
}

pub fn warnings(all: &[Difference]) -> impl Iterator<Item = (Reason, Message)> {
    let reasons =
        BTreeSet::from_iter(reasons(all).filter(|reason| reason.severity() != Severity::Note));
    reasons.into_iter().map(|reason| (reason, message(all, reason)))
}

pub fn behind(replica: &ReplicaName, all: &[Difference]) -> Vec<String> {
    let own = all.iter().filter(|difference| {
        difference.replica.as_ref() == Some(replica)
            && !difference.reason.has(Effect::Advisory)
            && difference.reason != Reason::NotRead
    });
    own.take(MAX_DIFFERENCES_PER_REPLICA).map(|difference| difference.message.to_string()).collect()
}
