//! `spec.logins`, and the login that takes backups.

use super::{names, validator::Validator};
use crate::{
    api::v1alpha1::{AvailabilityGroupSpec, availability_group as spec, pods::ObjectMetadata},
    model::{
        DatabaseName, GroupName, Login, LoginName,
        backup::LOGIN,
        backup_spec::login_secret,
        group::{ConnectionSecret, PUBLIC},
        name::is_same,
    },
};
use std::collections::BTreeMap;

pub(super) fn logins(
    validator: &mut Validator,
    spec: &AvailabilityGroupSpec,
    group: &GroupName,
) -> Vec<Login> {
    let mut found: Vec<Login> = Vec::new();
    for (i, login) in spec.logins.iter().enumerate() {
        let at = format!("spec.logins[{i}]");
        let Some(name) = names::login(validator, &format!("{at}.name"), &login.name) else {
            continue;
        };
        if found.iter().any(|other| is_same(other.name.as_str(), name.as_str())) {
            validator.reject(
                format!("{at}.name"),
                format!("{name:?} is listed twice"),
                "remove one",
            );
            continue;
        }
        let field = format!("{at}.connectionSecretMetadata");
        let is_used =
            login.connection_secret_metadata.is_none() || login.connection_secret.is_some();
        validator.require(is_used, &field, "needs connectionSecret", "set that, or remove this");
        let spec_metadata = login.connection_secret_metadata.clone().unwrap_or_default();
        names::labels(validator, &format!("{field}.labels"), &spec_metadata.labels);
        let connection = login.connection_secret.as_ref().map(|secret| {
            let field = format!("{at}.connectionSecret");
            check_connection(validator, &field, secret, group, &found);
            let databases = login.databases.iter().map(|it| &it.name);
            let database = databases.chain(spec.databases.iter().map(|it| &it.name)).next();
            let database = database.cloned().unwrap_or("master".into());
            let ObjectMetadata { labels, annotations } = spec_metadata;
            ConnectionSecret { name: secret.clone(), database, labels, annotations }
        });
        let Some(password_secret) = password_secret(validator, &at, spec, login) else { continue };
        let databases = login_databases(validator, &at, spec, login);
        found.push(Login { name, password_secret, databases, connection });
    }
    // Its databases are those that a pass finds in the group.
    let of_backups = LoginName::new(LOGIN).ok().filter(|_| spec.backup.is_some());
    let password_secret = (login_secret(group), "password".into());
    found.extend(of_backups.map(|name| Login {
        name,
        password_secret,
        databases: BTreeMap::new(),
        connection: None,
    }));
    found
}

/// The ends of the names of the Secrets that Quorate has for itself.
const OWN_SECRETS: [&str; 10] = [
    "admin",
    "backup-access",
    "backup-login",
    "ca-key",
    "card",
    "certificates",
    "operator",
    "operator-history",
    "tls",
    "tls-history",
];

fn check_connection(
    validator: &mut Validator,
    field: &str,
    name: &str,
    group: &GroupName,
    others: &[Login],
) {
    names::object(validator, field, name);
    let is_own = OWN_SECRETS.iter().any(|end| name == format!("{group}-{end}"));
    validator.require(
        !is_own,
        field,
        "is a Secret that Quorate needs itself",
        "choose another name",
    );
    let is_taken = others.iter().filter_map(|it| it.connection.as_ref()).any(|it| it.name == name);
    validator.require(!is_taken, field, "is that of another login", "choose another name");
}

/// A generated password is kept in the connection Secret itself.
fn password_secret(
    validator: &mut Validator,
    at: &str,
    spec: &AvailabilityGroupSpec,
    login: &spec::Login,
) -> Option<(String, String)> {
    let field = format!("{at}.passwordSecret");
    match (&login.password_secret, &login.connection_secret) {
        (Some(given), connection) => {
            validator.require(
                connection.as_ref() != Some(&given.name) || given.key == "password",
                &field,
                "names another key of connectionSecret than password",
                "use a Secret of your own",
            );
            Some(names::secret_key(validator, &field, given))
        }
        (None, Some(connection)) => {
            validator.require(
                spec.twin.is_none(),
                &field,
                "is needed with spec.twin, or each region would generate its own password",
                "name a Secret that has the same password in both",
            );
            Some((connection.clone(), "password".into()))
        }
        (None, None) => {
            validator.reject(
                field,
                "is missing",
                "set it, or set connectionSecret to have a password generated",
            );
            None
        }
    }
}

fn login_databases(
    validator: &mut Validator,
    at: &str,
    spec: &AvailabilityGroupSpec,
    login: &spec::Login,
) -> BTreeMap<DatabaseName, Vec<String>> {
    let mut found = BTreeMap::new();
    for (i, database) in login.databases.iter().enumerate() {
        let field = format!("{at}.databases[{i}]");
        let listed = spec.databases.iter().any(|known| known.name == database.name);
        validator.require(
            listed,
            &format!("{field}.name"),
            "is not one of spec.databases",
            "add it there, or remove it here",
        );
        let Some(name) = names::database(validator, &format!("{field}.name"), &database.name)
        else {
            continue;
        };
        validator.require(
            database.roles.iter().flatten().all(|role| LoginName::new(role).is_ok()),
            &format!("{field}.roles"),
            "must be names of 1 to 128 characters without control characters",
            "correct them",
        );
        let roles = match &database.roles {
            Some(roles) if roles.is_empty() => vec![PUBLIC.into()],
            roles => roles.clone().unwrap_or_default(),
        };
        found.insert(name, roles);
    }
    found
}
