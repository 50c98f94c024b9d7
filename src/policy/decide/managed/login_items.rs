//! Logins and server roles as the objects of a snapshot, and back.

use crate::model::{
    LoginName,
    managed::{AccessRight, Item, Items, PART, Principals, Securable, ServerObject},
};

/// A SQL login is known by its SID, as the users of databases know it. SQL Server's own roles
/// differ between builds, and are left out.
fn key(principals: &Principals, name: &str) -> Option<String> {
    match LoginName::new(name).ok().and_then(|login| principals.logins.get(&login)) {
        Some(facts) => Some(facts.sid.clone()),
        None if principals.directory.contains_key(name) => Some(format!("login {name}")),
        None => (principals.roles.contains(name) && !name.starts_with("##"))
            .then(|| format!("role {name}")),
    }
}

/// What follows the key of its login or role. `None`: it is that login or role.
fn part(object: &ServerObject) -> Option<String> {
    Some(match object {
        ServerObject::Password(_) => "password".into(),
        ServerObject::DefaultDatabase(..) => "database".into(),
        ServerObject::Language(..) => "language".into(),
        ServerObject::Membership(it) => format!("in {}", it.role),
        ServerObject::NoConnect(_) => "CONNECT SQL".into(),
        ServerObject::Permission(it) => match &it.on {
            Securable::Server => it.name.clone(),
            Securable::Endpoint(name) => format!("{} on endpoint {name}", it.name),
            Securable::Login(name) | Securable::Role(name) | Securable::Other(name) => {
                format!("{} on {name}", it.name)
            }
        },
        ServerObject::SystemAccess(it) => match &it.right {
            AccessRight::Exists => it.login.as_ref().map(|_| format!("{} user", it.database))?,
            AccessRight::MemberOf(role) => format!("{} in {role}", it.database),
            AccessRight::Permission { name, on, .. } => format!("{} {name} on {on}", it.database),
        },
        ServerObject::Login(..)
        | ServerObject::DirectoryLogin { .. }
        | ServerObject::Role(_)
        | ServerObject::Job { .. } => return None,
    })
}

pub fn split(principals: &Principals) -> Items {
    let mut objects = Vec::new();
    for (login, facts) in &principals.logins {
        let mut facts = facts.clone();
        let database = facts.default_database.take();
        objects.push(ServerObject::Login(login.clone(), facts));
        objects.push(ServerObject::NoConnect(login.to_string()));
        objects.extend(database.map(|name| ServerObject::DefaultDatabase(login.clone(), name)));
    }
    for (name, &is_external) in &principals.directory {
        let disabled = principals.others.get(name) == Some(&true);
        objects.push(ServerObject::DirectoryLogin { name: name.clone(), is_external, disabled });
        objects.push(ServerObject::NoConnect(name.clone()));
    }
    for (login, language) in &principals.languages {
        objects.push(ServerObject::Language(login.clone(), language.clone()));
    }
    objects.extend(principals.roles.iter().cloned().map(ServerObject::Role));
    objects.extend(principals.memberships.iter().cloned().map(ServerObject::Membership));
    // A row for CONNECT SQL takes the place of `NoConnect`.
    let permissions = principals.permissions.iter();
    let permissions = permissions.filter(|right| !matches!(right.on, Securable::Other(_)));
    objects.extend(permissions.cloned().map(ServerObject::Permission));
    let access = principals.system_access.iter().filter(|access| access.can_be_copied());
    objects.extend(access.cloned().map(ServerObject::SystemAccess));
    let passwords = principals.passwords.iter().map(|(login, hash)| Item {
        object: ServerObject::Password(login.clone()),
        secret: hash.clone(),
    });
    let mut items = Items::new();
    for item in objects.into_iter().map(Item::from).chain(passwords) {
        let owner = match &item.object {
            ServerObject::SystemAccess(it) if it.login.is_none() => {
                Some(format!("{} role {}", it.database, it.principal))
            }
            other => key(principals, other.name()),
        };
        let Some(mut key) = owner else { continue };
        key.extend(part(&item.object).map(|part| format!("{PART}{part}")));
        items.insert(key, item);
    }
    items
}

/// `instance` adds the roles that are not among its `live` objects: SQL Server's own, and excluded
/// ones.
pub(super) fn join(items: &Items, instance: &Principals, live: &Items) -> Principals {
    let is_local = |name: &&String| key(instance, name).is_none_or(|key| !live.contains_key(&key));
    let roles = instance.roles.iter().filter(is_local).cloned().collect();
    let securables = instance.securables.clone();
    let mut all = Principals { roles, securables, ..Principals::default() };
    let has_owner =
        |key: &str| key.split_once(PART).is_none_or(|(owner, _)| items.contains_key(owner));
    for (_, item) in items.iter().filter(|(key, _)| has_owner(key)) {
        match item.object.clone() {
            ServerObject::Login(login, facts) => all.logins.extend([(login, facts)]),
            ServerObject::Password(login) => all.passwords.extend([(login, item.secret.clone())]),
            ServerObject::DefaultDatabase(login, database) => {
                all.logins.entry(login).and_modify(|facts| facts.default_database = Some(database));
            }
            ServerObject::Language(login, language) => all.languages.extend([(login, language)]),
            ServerObject::DirectoryLogin { name, is_external, disabled } => {
                all.others.insert(name.clone(), disabled);
                all.directory.insert(name, is_external);
            }
            ServerObject::Role(role) => all.roles.extend([role]),
            ServerObject::Membership(it) => all.memberships.extend([it]),
            ServerObject::Permission(it) => all.permissions.extend([it]),
            ServerObject::SystemAccess(it) => all.system_access.extend([it]),
            ServerObject::NoConnect(_) | ServerObject::Job { .. } => {}
        }
    }
    all
}
