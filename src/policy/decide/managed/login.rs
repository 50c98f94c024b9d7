//! Logins that DBAs make: which ones a replica should have. [`super::principal`] finds the changes.

use super::{
    difference::{Difference, read},
    imported,
    login_items::{join, split},
    principal::{LoginComparison, has_database},
    snapshot::{self, Goal, ReplicaItems},
};
use crate::{
    decide::{Observation, Reason, diagnose::View, observation::twin::Reading, twin},
    model::{
        Message, ReplicaName,
        managed::{
            AccessRight, Items, ObjectChange, ObjectKind, Permission, PermissionState,
            PrincipalChange, Principals, Securable, ServerObject, SystemAccess, has_name,
        },
        name::is_same,
    },
};

/// The leader's application logins, unless both twins synchronize all logins.
fn offer(observation: &Observation) -> Option<&Reading> {
    let (reading, heartbeat) = twin::objects::leader(observation)?;
    let kind = ObjectKind::Logins;
    let has_all = observation.group.managed.copies(kind)
        && heartbeat.snapshots.contains_key(&kind.to_string());
    (!has_all).then_some(reading)
}

pub(super) fn has_offer(observation: &Observation) -> bool {
    offer(observation)
        .is_some_and(|leader| !leader.offered.is_empty() || !leader.dropped.is_empty())
}

pub(super) fn compare(view: &View<'_>) -> Vec<Difference> {
    let observation = view.observation;
    let found = read(view, |found| &found.logins);
    if let Some(leader) = offer(observation) {
        return found.iter().flat_map(|(name, here)| follow(view, name, here, leader)).collect();
    }
    let is_copied = |name: &str| !observation.group.managed.excludes(ObjectKind::Logins, name);
    let with_snapshot = found.iter().filter_map(|(name, here)| {
        let stored = observation.managed.found(name)?.login_snapshot.as_ref()?;
        let mut live = split(here);
        live.retain(|_, item| is_copied(item.object.name()));
        Some(ReplicaItems { name, stored, live })
    });
    let all: Vec<_> = with_snapshot.collect();
    let mut differences = Vec::from_iter(imported::unused_jobs(observation));
    let goals = snapshot::synchronize(view, ObjectKind::Logins, &all, &mut differences);
    let primary = found.iter().find(|(name, _)| *name == view.record.primary());
    for &(name, here) in &found {
        let behind = goals
            .iter()
            .find(|goal| goal.replica.name == name && !goal.replica.stored.pending.is_empty());
        differences.extend(behind.into_iter().flat_map(|goal| apply(view, goal, here)));
        if name == view.record.primary() {
            differences.extend(not_copied(here, is_copied));
        } else if let Some((_, primary)) = primary {
            let lost = primary.system_access.difference(&here.system_access);
            let lost = lost.filter(|access| !access.can_be_copied() && is_copied(access.holder()));
            differences.extend(lost.map(|access| lost_access(name, access)));
        }
    }
    differences
}

fn apply(view: &View<'_>, goal: &Goal<'_>, instance: &Principals) -> Vec<Difference> {
    let ReplicaItems { name, stored, live } = goal.replica;
    let mut items = goal.items.clone();
    let mut differences = Vec::new();
    for key in &stored.pending {
        if let Some(login) = taken_name(&items, key) {
            differences.push(other_sid(name, login));
            let is_part = |other: &String| other.starts_with(key);
            items.retain(|other, _| !is_part(other));
            items.extend(live.clone().into_iter().filter(|(other, _)| is_part(other)));
        }
    }
    let source = join(&items, instance, live);
    let here = join(live, instance, live);
    let mut changes = comparison(view, name, &source, &here, true).changes();
    // A login of the spec is created with its own password, and with the source's SID.
    if imported::source(view.observation).is_some() {
        let of_spec = view.observation.group.logins.iter().map(|login| &login.name);
        let lacking = of_spec.filter(|login| !has_name(instance.logins.keys(), login));
        changes.retain(|change| match change {
            ObjectChange::CarryLogin { login, .. } => !has_name(lacking.clone(), login),
            _ => true,
        });
    }
    let change = |change| ObjectChange::ChangePrincipal { change, even_administrators: true };
    changes.extend(of_replicas(&source, &here).into_iter().map(change));
    differences.extend(changes.into_iter().map(|change| Difference::change(view, name, change)));
    if differences.is_empty() {
        let left = stored.pending.iter().filter_map(|key| stored.entries.get(key));
        differences.extend(left.map(|entry| match &entry.item.object {
            ServerObject::SystemAccess(it) if !instance.has_securable_of(it) => {
                lost_access(name, it)
            }
            object => waiting(view, name, object),
        }));
    }
    differences
}

fn lost_access(replica: &ReplicaName, access: &SystemAccess) -> Difference {
    let message = Message::with_remedy(
        format!("{access} is not copied"),
        "create what it names with spec.serverObjects.scripts, and GRANT it there",
    );
    Difference::on(replica, Reason::NotCopied, message)
}

/// An object names something that the replica lacks.
fn waiting(view: &View<'_>, replica: &ReplicaName, object: &ServerObject) -> Difference {
    let own = view.primary().filter(|own| !own.databases.is_empty());
    match object {
        ServerObject::DefaultDatabase(_, name)
            if own.is_some_and(|own| !has_database(own.databases.keys(), name)) =>
        {
            let message = Message::with_remedy(
                format!("{object} is not in the group, so a failover replaces it"),
                "ALTER LOGIN .. WITH DEFAULT_DATABASE",
            );
            Difference::on(replica, Reason::NotCopied, message)
        }
        _ => {
            let message = format!("{object} waits for what it names to exist here");
            Difference::on(replica, Reason::Applying, message)
        }
    }
}

/// The name of the login with this key, if one with another SID has it, too.
fn taken_name<'a>(items: &'a Items, key: &str) -> Option<&'a str> {
    let ServerObject::Login(login, _) = &items.get(key)?.object else { return None };
    let logins = items.values().filter(|item| matches!(item.object, ServerObject::Login(..)));
    (logins.filter(|item| is_same(item.object.name(), login.as_str())).count() > 1)
        .then_some(login.as_str())
}

fn other_sid(replica: &ReplicaName, login: &str) -> Difference {
    let remedy = "run DROP LOGIN there; it is re-created with the right SID";
    let message = Message::with_remedy(format!("login {login} has a different SID here"), remedy);
    Difference::on(replica, Reason::LoginsDiffer, message)
}

/// The changes that need a snapshot: only that shows what was dropped.
fn of_replicas(source: &Principals, here: &Principals) -> Vec<PrincipalChange> {
    let logins = here.logins.iter().filter(|(_, facts)| {
        facts.disabled && !source.logins.values().any(|wanted| wanted.sid == facts.sid)
    });
    let directory = source.directory.iter().filter_map(|(name, &is_external)| {
        let &disabled =
            source.others.get(name).filter(|disabled| here.others.get(name) != Some(disabled))?;
        Some(PrincipalChange::SetDirectoryLogin { name: name.clone(), is_external, disabled })
    });
    let of_dropped_role =
        |access: &&SystemAccess| access.login.is_none() && !source.has_role_of(access);
    let access = here.system_access.iter().filter(|access| access.can_be_copied());
    let mut access: Vec<_> = access.filter(of_dropped_role).cloned().collect();
    access.sort_by_key(|access| access.right == AccessRight::Exists);
    let dropped = here.directory.keys().filter(|name| !source.has(name));
    logins
        .map(|(login, facts)| PrincipalChange::Drop {
            login: login.clone(),
            sid: facts.sid.clone(),
        })
        .chain(dropped.cloned().map(PrincipalChange::DropDirectoryLogin))
        .chain(here.roles.difference(&source.roles).cloned().map(PrincipalChange::DropRole))
        .chain(access.into_iter().map(PrincipalChange::RemoveAccess))
        .chain(directory)
        .collect()
}

fn comparison<'a>(
    view: &View<'a>,
    replica: &ReplicaName,
    source: &'a Principals,
    here: &'a Principals,
    with_rights: bool,
) -> LoginComparison<'a> {
    let databases =
        view.facts(replica).into_iter().flat_map(|facts| facts.databases.keys()).collect();
    LoginComparison { source, here, databases, with_rights }
}

/// Gives a replica the application logins of its leader. Those that the leader never had stay.
fn follow(
    view: &View<'_>,
    replica: &ReplicaName,
    here: &Principals,
    leader: &Reading,
) -> Vec<Difference> {
    let mut source = Principals { languages: [].into(), ..here.clone() };
    source.logins.retain(|_, facts| {
        !leader.dropped.contains(&facts.sid)
            && !leader.offered.values().any(|offered| offered.sid == facts.sid)
    });
    let own: Vec<_> = source.logins.keys().cloned().collect();
    let mut differences = Vec::new();
    for (login, facts) in &leader.offered {
        if has_name(&own, login) {
            differences.push(other_sid(replica, login.as_str()));
            continue;
        }
        if here.is_administrator(login) {
            let message = Message::with_remedy(
                format!("login {login} has a server role here"),
                "take that role from it",
            );
            differences.push(Difference::on(replica, Reason::ObjectRefused, message));
        }
        source.logins.insert(login.clone(), facts.clone());
        let hash = leader.passwords.get(login).cloned();
        source.passwords.extend(hash.map(|hash| (login.clone(), hash)));
        // One that may not connect is offered as disabled.
        source.permissions.insert(Permission {
            grantee: login.to_string(),
            name: "CONNECT SQL".into(),
            on: Securable::Server,
            state: PermissionState::Granted,
        });
    }
    for change in comparison(view, replica, &source, here, false).changes() {
        let disables = matches!(
            change,
            ObjectChange::ChangePrincipal { change: PrincipalChange::Disable { .. }, .. }
        );
        let message =
            format!("{} on {replica}: it is dropped or blocked on the leader", change.title());
        let difference = Difference::change(view, replica, change);
        differences.push(if disables {
            difference.announced(Reason::LoginDisabled, message)
        } else {
            difference
        });
    }
    differences
}

/// Why a follower cannot get its leader's logins, if it has no condition that says so.
pub fn refused_for_twin(observation: &Observation) -> Option<Message> {
    let kind = ObjectKind::Logins;
    let view = View::of(observation)
        .filter(|_| has_offer(observation) && !observation.group.managed.copies(kind))?;
    let mut instances = observation.managed.instances.iter();
    let unread = instances.find_map(|(name, instance)| {
        Some(format!("{name}: {}", instance.errors.get(&kind)?).into())
    });
    let is_refused = |difference: &Difference| difference.reason != Reason::Applying;
    unread.or_else(|| Some(compare(&view).into_iter().find(is_refused)?.in_words()))
}

fn not_copied(primary: &Principals, is_copied: impl Fn(&str) -> bool) -> Vec<Difference> {
    // Built-in accounts have a backslash, as those of a directory.
    let logins = primary.others.keys().filter(|name| {
        !primary.directory.contains_key(*name) && !name.contains('\\') && is_copied(name)
    });
    let permissions = primary.permissions.iter().filter(|permission| {
        matches!(permission.on, Securable::Other(_)) && is_copied(&permission.grantee)
    });
    let all =
        logins.map(|name| format!("login {name}")).chain(permissions.map(Permission::to_string));
    let remedy = "use spec.serverObjects.scripts, and list the login in spec.serverObjects.exclude";
    let messages = all.map(|what| Message::with_remedy(format!("{what} is not copied"), remedy));
    messages.map(|message| Difference::new(Reason::NotCopied, message)).collect()
}
