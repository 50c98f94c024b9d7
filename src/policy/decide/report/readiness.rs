//! What a healthy group still waits for before it is Ready: facts that nobody has read yet, and the
//! last things that a client needs (docs/design/product.md, "Not read yet").
//!
//! This only keeps Ready from turning True. A group that is Ready stays so until a fact says
//! otherwise, so a restart of the operator changes nothing.

use crate::{
    decide::{
        Reason,
        diagnose::{View, list},
        maintain::passwords,
        managed::spec_login,
    },
    model::Message,
};

/// `None`: the group may be Ready.
pub fn awaited(view: &View<'_>) -> Option<(Reason, Message)> {
    let observation = view.observation;
    let last_reason = observation.unready.as_ref()?;
    let upkeep = &observation.upkeep;
    let unread = |what: String| (Reason::NotRead, format!("{what} not been read yet").into());
    let missing = |message: String| (Reason::LoginMissing, message.into());
    if last_reason == Reason::LogFull.as_str() && observation.progress.primary.is_none() {
        return Some((Reason::LogFull, "a log was full, and has not been read since".into()));
    }
    let users = list(spec_login::unread_databases(view));
    let secrets = list(&upkeep.unread_secrets);
    let password = list(passwords::unaccepted(observation));
    users
        .map(|databases| unread(format!("the users of {databases} have")))
        .or_else(|| secrets.map(|names| unread(format!("connection Secret {names} has"))))
        .or_else(|| observation.claims.is_none().then(|| unread("the PVCs have".into())))
        .or_else(|| password.map(|login| missing(format!("the password of {login} is being set"))))
        .or_else(|| {
            let names = list(&upkeep.outdated_secrets)?;
            Some(missing(format!("connection Secret {names} is being written")))
        })
}
