//! The logins of `spec.logins`, and their users. Condition Ready depends on them, so the probe
//! reads them, and a pass waits for their steps.

use super::{difference::Difference, imported};
use crate::{
    decide::{
        Observation, Reason, Step,
        backup::recoverable,
        desired::{self, LoginScope},
        diagnose::{View, list},
        maintain::fence,
        observation::{DatabaseUser, Facts},
        role,
    },
    model::{
        DatabaseName, GroupRole, Login, Message, ReplicaName, backup, group::unwanted_roles,
        stage_fence::StageState,
    },
};
use std::collections::BTreeSet;

/// The logins that apply now. A follower gets its leader's instead. The backup login has its role
/// in every database of the group, whether the spec lists that or not.
pub fn desired(observation: &Observation) -> Vec<Login> {
    let scope = desired::login_scope(observation);
    // A database that only the new version has is created then.
    let is_after_switch = |name: &DatabaseName| {
        observation.group.stage_of.is_some()
            && role::of(observation) == GroupRole::Stage
            && !observation.has_arrived(name)
    };
    let in_force = |login: &Login| {
        let databases = if login.name.as_str() == backup::LOGIN {
            let all = recoverable::databases(observation)
                .filter(|_| recoverable::paused(observation).is_none());
            all.map(|name| (name.clone(), vec!["db_backupoperator".into()])).collect()
        } else if scope == LoginScope::Nothing {
            return None;
        } else {
            let all = login.databases.iter();
            all.map(|(name, roles)| (observation.spelled(name).clone(), roles.clone()))
                .filter(|(name, _)| scope == LoginScope::Everything && !is_after_switch(name))
                .collect()
        };
        Some(Login { databases, ..login.clone() })
    };
    observation.group.logins.iter().filter_map(in_force).collect()
}

pub fn compare(view: &View<'_>) -> Vec<Difference> {
    let Some(facts) = view.primary_facts().filter(|facts| facts.group.is_some()) else {
        return vec![];
    };
    let logins = desired(view.observation);
    let missing =
        logins.iter().flat_map(|login| [missing(view, facts, login), users(view, facts, login)]);
    missing.flatten().chain(other_sids(view, facts, &logins)).collect()
}

/// The message of the first difference with this reason.
pub fn first(view: &View<'_>, reason: Reason) -> Option<Message> {
    compare(view).into_iter().find(|found| found.reason == reason).map(|found| found.message)
}

/// A login that the primary has yet to get with the SID from the Secret of an import.
pub(super) fn awaits_sid(view: &View<'_>) -> Option<Difference> {
    let facts = view.primary_facts()?;
    let logins = view.observation.group.logins.iter();
    let absent = logins.filter(|login| !facts.logins.contains_key(&login.name));
    absent
        .filter(|login| imported::sid(view.observation, &login.name).is_some())
        .find_map(|login| missing(view, facts, login))
}

/// The SID on the primary counts. If the primary does not have the login, the SID of the first
/// replica that has it counts.
fn missing(view: &View<'_>, on_primary: &Facts, login: &Login) -> Option<Difference> {
    let without = list(lacking(view, login))?;
    let ensure = |replica: &ReplicaName, sid: Option<&String>| Step::EnsureLogin {
        replica: replica.clone(),
        login: login.name.clone(),
        sid: sid.cloned(),
    };
    let anywhere =
        view.observation.members().find_map(|(_, facts, _)| facts.logins.get(&login.name));
    let is_imported =
        login.name.as_str() != backup::LOGIN && imported::may_bring(view.observation, &login.name);
    let sid = match is_imported {
        true => Some(imported::sid(view.observation, &login.name)?),
        false => on_primary.logins.get(&login.name),
    };
    let mut steps = match sid {
        Some(sid) => lacking(view, login).map(|name| ensure(name, Some(sid))).collect(),
        None => vec![ensure(view.record.primary(), anywhere)],
    };
    if sid.is_none() && anywhere.is_some() {
        steps.extend(granted(view, login, &format!("is created on {}", view.record.primary())));
    }
    let (secret, key) = &login.password_secret;
    let message = format!(
        "login {} is not on {without} yet; it needs key {key} of Secret {secret}, with a password \
         that SQL Server's policy accepts",
        login.name
    );
    Some(Difference { steps, ..Difference::new(Reason::LoginMissing, message) })
}

fn users(view: &View<'_>, on_primary: &Facts, login: &Login) -> Option<Difference> {
    let name = &login.name;
    // While a fence is closed, the operator writes nothing to the databases. An upgrade would
    // mistake it for a late commit. The readers of a stage need their users.
    let may_write = !fence::is_closed(view.observation)
        || view.observation.stage_state() == Some(StageState::Readers);
    let unlike = unlike_users(on_primary, login).next().filter(|_| may_write);
    let absent = login.databases.keys().find(|name| !on_primary.databases.contains_key(*name));
    let message = match absent {
        Some(database) => format!(
            "spec.logins lists {database} for login {name}, but the primary has no such database; \
             create it, or remove it from that list"
        ),
        None => format!("login {name} has no user with the specified roles in {} yet", unlike?),
    };
    let events = taken_roles(on_primary, login)
        .map(|message| Step::EmitEvent { reason: Reason::RoleTaken, message });
    let roles = login.databases.iter().filter(|(database, _)| !owns(on_primary, login, database));
    let ensure = Step::EnsureUsers {
        replica: view.record.primary().clone(),
        login: name.clone(),
        roles: roles.map(|(database, roles)| (database.clone(), roles.clone())).collect(),
    };
    let granted = list(lacking_access(on_primary, login))
        .and_then(|databases| granted(view, login, &format!("gets its access to {databases}")));
    let steps = [ensure].into_iter().chain(events).chain(granted);
    let steps = steps.filter(|_| unlike.is_some()).collect();
    Some(Difference { steps, ..Difference::new(Reason::LoginMissing, message) })
}

/// The event for access that a DBA may have taken away on purpose.
fn granted(view: &View<'_>, login: &Login, what: &str) -> Option<Step> {
    let name = &login.name;
    let message = format!(
        "login {name} {what}, as spec.logins says. To take that away, remove it there first"
    );
    let may_be_undone = view.observation.has_served() && name.as_str() != backup::LOGIN;
    may_be_undone.then_some(Step::EmitEvent { reason: Reason::AccessGranted, message })
}

/// Databases in which a login has no user, or lacks a role.
fn lacking_access<'a>(
    on_primary: &'a Facts,
    login: &'a Login,
) -> impl Iterator<Item = &'a DatabaseName> {
    unlike_users(on_primary, login).filter(|database| {
        let roles = login.databases.get(*database).into_iter().flatten();
        user(on_primary, database, login.name.as_str())
            .is_none_or(|user| !roles.into_iter().all(|role| user.has_role(role)))
    })
}

fn user<'a>(facts: &'a Facts, database: &DatabaseName, name: &str) -> Option<&'a DatabaseUser> {
    facts.databases.get(database)?.users.as_ref()?.get(name)
}

/// The owner of a database is its `dbo`, and can have no other user there.
fn owns(on_primary: &Facts, login: &Login, database: &DatabaseName) -> bool {
    let dbo = user(on_primary, database, "dbo");
    dbo.is_some_and(|dbo| on_primary.logins.get(&login.name) == Some(&dbo.sid))
}

/// The logins of the spec with which clients get in on the primary, and would not on this replica.
pub fn absent_on(view: &View<'_>, replica: &ReplicaName) -> Option<String> {
    let primary = view.primary_facts()?;
    let there = view.facts(replica)?;
    let names = view.observation.group.logins.iter().map(|login| &login.name);
    list(names.filter(|name| {
        name.as_str() != backup::LOGIN
            && primary.logins.contains_key(*name)
            && !there.logins.contains_key(*name)
    }))
}

/// The members that hold data and do not have a login.
fn lacking<'a>(view: &'a View<'_>, login: &'a Login) -> impl Iterator<Item = &'a ReplicaName> {
    let lacks = |facts: &Facts| facts.group.is_some() && !facts.logins.contains_key(&login.name);
    let with_data =
        view.observation.replicas.iter().filter(|(_, replica)| replica.mode.holds_data());
    with_data.filter(move |(_, replica)| replica.facts().is_some_and(lacks)).map(|(name, _)| name)
}

/// Sentences about the fixed roles that users of a login lose because the spec does not list them.
fn taken_roles<'a>(on_primary: &'a Facts, login: &'a Login) -> impl Iterator<Item = String> {
    login.databases.iter().flat_map(move |(database, roles)| {
        let user = user(on_primary, database, login.name.as_str());
        let taken = unwanted_roles(roles)
            .filter(move |role| user.is_some_and(|user| user.roles.contains(*role)));
        taken.map(move |role| {
            format!(
                "{} loses {role} in {database}: spec.logins does not list that role. To keep it, \
                 list it there",
                login.name
            )
        })
    })
}

/// How the user of a login in one database compares with the spec.
#[derive(Clone, Copy, PartialEq, Eq)]
enum UserState {
    Right,
    Wrong,
    NotRead,
}

/// `None`: the primary lacks the login, or the database is not online. That is reported instead.
fn user_state(on_primary: &Facts, login: &Login, database: &DatabaseName) -> Option<UserState> {
    let sid = on_primary.logins.get(&login.name)?;
    let roles = login.databases.get(database)?;
    let facts = on_primary.databases.get(database)?;
    let Some(users) = &facts.users else {
        return (facts.state == "ONLINE").then_some(UserState::NotRead);
    };
    let is_right = users.get(login.name.as_str()).is_some_and(|user| {
        let has = |role: &str| user.has_role(role);
        user.sid == *sid && roles.iter().all(|role| has(role)) && !unwanted_roles(roles).any(has)
    });
    let is_right = is_right || owns(on_primary, login, database);
    Some(if is_right { UserState::Right } else { UserState::Wrong })
}

/// Databases in which the user of a login is missing or differs from the spec.
fn unlike_users<'a>(
    on_primary: &'a Facts,
    login: &'a Login,
) -> impl Iterator<Item = &'a DatabaseName> {
    let all = login.databases.keys();
    all.filter(move |database| user_state(on_primary, login, database) == Some(UserState::Wrong))
}

/// Databases in which a login needs a user, and whose users have not been read.
pub fn unread_databases(view: &View<'_>) -> BTreeSet<DatabaseName> {
    let Some(on_primary) = view.primary_facts() else { return BTreeSet::new() };
    let mut unread = BTreeSet::new();
    for login in desired(view.observation) {
        let is_unread = |database: &&DatabaseName| {
            user_state(on_primary, &login, database) == Some(UserState::NotRead)
        };
        unread.extend(login.databases.keys().filter(is_unread).cloned());
    }
    unread
}

/// After a failover to a replica with another SID, the login could not use its databases.
fn other_sids(view: &View<'_>, primary: &Facts, logins: &[Login]) -> Option<Difference> {
    let mut found = Vec::new();
    for login in logins {
        let Some(on_primary) = primary.logins.get(&login.name) else { continue };
        for (name, facts, _) in view.observation.members() {
            if facts.logins.get(&login.name).is_some_and(|sid| sid != on_primary) {
                found.push(format!("{} on {name}", login.name));
            }
        }
    }
    let remedy = "run DROP LOGIN there; it is re-created with the primary's SID";
    let cause = format!("login SID differs from the primary: {}", list(found)?);
    Some(Difference::new(Reason::LoginsDiffer, Message::with_remedy(cause, remedy)))
}

/// How many logins are on every replica and have their users, if more than one is incomplete.
pub fn progress(view: &View<'_>) -> Option<String> {
    let on_primary = view.primary_facts()?;
    let mut logins = desired(view.observation);
    logins.retain(|login| login.name.as_str() != backup::LOGIN);
    let is_complete = |login: &&Login| {
        let is_right = |database| user_state(on_primary, login, database) == Some(UserState::Right);
        lacking(view, login).next().is_none() && login.databases.keys().all(is_right)
    };
    let complete = logins.iter().filter(is_complete).count();
    (complete + 1 < logins.len())
        .then(|| format!("{complete} of {} logins are complete; ", logins.len()))
}
