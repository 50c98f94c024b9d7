//! The changes that give an instance the logins of another one. Replicas, stages and twins differ
//! only in their source.

use crate::model::{
    DatabaseName, LoginName,
    managed::{
        AccessRight, LoginFacts, Membership, ObjectChange, Permission, PrincipalChange, Principals,
        Securable, SystemAccess, has_name,
    },
    name::is_same,
};
use std::collections::BTreeMap;

pub struct LoginComparison<'a> {
    pub source: &'a Principals,
    pub here: &'a Principals,
    /// The user databases of the instance.
    pub databases: Vec<&'a DatabaseName>,
    /// Whether it gets roles and permissions. Otherwise it has its own administrators.
    pub with_rights: bool,
}

impl LoginComparison<'_> {
    pub fn changes(&self) -> Vec<ObjectChange> {
        let Self { here, source, .. } = self;
        let change = |change| ObjectChange::ChangePrincipal {
            change,
            even_administrators: self.with_rights,
        };
        let movable = here.logins.keys().filter(|login| self.may_change(login));
        let room = movable.filter_map(|login| makes_room(&source.logins, &here.logins, login));
        let mut steps: Vec<_> = room.map(change).collect();
        // Everything else goes by names.
        if !steps.is_empty() || self.conflict().is_some() {
            return steps;
        }
        for (login, wanted) in source.logins.iter().filter(|(login, _)| self.may_change(login)) {
            steps.extend(self.carry(login, wanted).or_else(|| self.language(login).map(change)));
        }
        if self.with_rights {
            steps.extend(self.permissions().into_iter().chain(self.system_access()).map(change));
        }
        steps
    }

    /// A login of the group's own spec is left alone, unless it is the source's.
    fn may_change(&self, login: &LoginName) -> bool {
        let is_sources = self.source.logins.get(login).is_some_and(|original| {
            self.here.logins.get(login).is_none_or(|facts| facts.sid == original.sid)
        });
        (is_sources || !has_name(&self.here.in_spec, login))
            && (self.with_rights || !self.here.is_administrator(login))
    }

    fn carry(&self, login: &LoginName, wanted: &LoginFacts) -> Option<ObjectChange> {
        let found = self.here.logins.get(login);
        // A new login has CONNECT SQL. It stays disabled for as long as it has that and
        // the source's has not.
        let is_too_open =
            !self.source.may_connect(login) && (found.is_none() || self.here.may_connect(login));
        let default_database = wanted
            .default_database
            .clone()
            .filter(|name| has_database(self.databases.iter().copied(), name));
        let facts = LoginFacts {
            disabled: wanted.disabled || is_too_open,
            default_database: default_database.or_else(|| found?.default_database.clone()),
            ..wanted.clone()
        };
        let hash = self.source.passwords.get(login)?;
        let keeps_password = has_name(&self.here.in_spec, login);
        let is_done = found.is_some_and(|own| own.is_like(&facts))
            && (keeps_password || self.here.passwords.get(login) == Some(hash));
        (!is_done).then(|| ObjectChange::CarryLogin {
            login: login.clone(),
            facts,
            hash: hash.clone(),
            even_administrators: self.with_rights,
            keeps_password,
        })
    }

    fn language(&self, login: &LoginName) -> Option<PrincipalChange> {
        let language = self.source.languages.get(login)?;
        let sid = self.here.logins.get(login)?.sid.clone();
        let differs = self.here.languages.get(login).is_none_or(|own| !is_same(own, language));
        differs.then(|| PrincipalChange::SetLanguage {
            login: login.clone(),
            sid,
            language: language.clone(),
        })
    }

    /// Only principals that both have are compared.
    pub fn is_shared(&self, name: &str) -> bool {
        self.here.has(name) && self.source.has(name)
    }

    fn permissions(&self) -> Vec<PrincipalChange> {
        use PrincipalChange::{AddMember, CreateRole, DropMember, Revoke, Set};
        let Self { here, source, .. } = self;
        let can_join = |membership: &&Membership| {
            self.is_shared(&membership.member) && here.has(&membership.role)
        };
        let can_set = |permission: &&Permission| {
            let has_securable = match &permission.on {
                Securable::Login(name) | Securable::Role(name) => {
                    here.has(name) || !source.has(name)
                }
                Securable::Server | Securable::Endpoint(_) => true,
                Securable::Other(_) => false,
            };
            has_securable && self.is_shared(&permission.grantee)
        };
        let revoked: Vec<_> =
            here.permissions.difference(&source.permissions).filter(can_set).collect();
        // A REVOKE would also undo the new state of its permission.
        let waits = |new: &Permission| {
            revoked.iter().any(|old| old.grantee == new.grantee && old.name == new.name)
        };
        let missing = source.permissions.difference(&here.permissions).filter(can_set);
        let mut changes: Vec<_> = revoked.iter().copied().cloned().map(Revoke).collect();
        changes.extend(missing.filter(|permission| !waits(permission)).cloned().map(Set));
        // SQL Server's own roles differ between builds.
        let roles = source.roles.difference(&here.roles).filter(|role| !role.starts_with("##"));
        changes.extend(roles.cloned().map(CreateRole));
        let surplus = here.memberships.difference(&source.memberships).filter(can_join);
        changes.extend(surplus.cloned().map(DropMember));
        let missing = source.memberships.difference(&here.memberships).filter(can_join);
        changes.extend(missing.cloned().map(AddMember));
        changes
    }

    /// A user or role comes before its rights, and goes after them. Removals come first, because
    /// they would also undo the new state of a permission.
    fn system_access(&self) -> Vec<PrincipalChange> {
        let Self { here, source, .. } = self;
        let counts = |access: &&SystemAccess| match &access.login {
            Some(login) => access.can_be_copied() && self.is_shared(login),
            None => access.can_be_copied() && source.has_role_of(access),
        };
        let surplus = here.system_access.difference(&source.system_access).filter(counts);
        let mut surplus: Vec<_> = surplus.cloned().collect();
        surplus.sort_by_key(|access| access.right == AccessRight::Exists);
        let waits =
            |access: &SystemAccess| surplus.iter().any(|old| old.holder() == access.holder());
        let missing = source.system_access.difference(&here.system_access).filter(counts);
        let possible = missing.filter(|access| !waits(access) && here.has_securable_of(access));
        let mut missing: Vec<_> = possible.cloned().collect();
        missing.sort_by_key(|access| access.right != AccessRight::Exists);
        let removals = surplus.into_iter().map(PrincipalChange::RemoveAccess);
        removals.chain(missing.into_iter().map(PrincipalChange::AddAccess)).collect()
    }

    /// The source's permissions in `master` and `msdb` that this instance lacks, and cannot get.
    pub fn lost_access(&self) -> impl Iterator<Item = &SystemAccess> {
        let missing = self.source.system_access.difference(&self.here.system_access);
        missing.filter(|access| !self.here.has_securable_of(access))
    }

    /// A login of the stage's spec that has only the name or only the SID of one of the source's.
    pub fn conflict(&self) -> Option<&LoginName> {
        let originals = &self.source.logins;
        let logins = self.here.logins.iter();
        let mut own = logins.filter(|(login, _)| self.with_rights && !self.may_change(login));
        let found = own.find(|(login, facts)| {
            has_name(originals.keys(), login)
                || originals.values().any(|original| original.sid == facts.sid)
        });
        found.map(|(login, _)| login)
    }
}

/// SQL Server refuses a default database that the instance does not have.
pub(super) fn has_database<'a>(
    databases: impl Iterator<Item = &'a DatabaseName>,
    name: &str,
) -> bool {
    let own = databases.map(DatabaseName::as_str);
    own.chain(["master", "model", "msdb", "tempdb"]).any(|database| is_same(database, name))
}

/// What a login of a copy needs before the logins of its source fit there: to be shut out, or
/// another name. It is known by its SID, as the users of databases know it. `here` has all logins
/// of the copy.
fn makes_room(
    source: &BTreeMap<LoginName, LoginFacts>,
    here: &BTreeMap<LoginName, LoginFacts>,
    login: &LoginName,
) -> Option<PrincipalChange> {
    let LoginFacts { sid, disabled, .. } = here.get(login)?;
    let original = source.iter().find(|(_, facts)| facts.sid == *sid);
    if !disabled && original.is_none_or(|(_, facts)| facts.disabled) {
        return Some(PrincipalChange::Disable { login: login.clone(), sid: sid.clone() });
    }
    let to = match original {
        Some((name, _)) if name == login => return None,
        Some((name, _)) if !has_name(here.keys(), name) => name.to_string(),
        // A name has at most 128 UTF-16 code units.
        _ if has_name(source.keys(), login) => format!("{:.47}_{sid}", login.as_str()),
        _ => return None,
    };
    Some(PrincipalChange::Rename { login: login.clone(), sid: sid.clone(), to })
}
