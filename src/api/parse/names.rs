//! Checks the names and texts of a spec.

use super::validator::Validator;
use crate::{
    api::v1alpha1::{Scalar, availability_group::SecretKey},
    model::{DatabaseName, GroupName, LoginName, name::normalized},
};
use std::collections::BTreeMap;

/// Longest name of a group. The longest text that is built from it, a label of a pod, still fits
/// into Kubernetes' limits.
pub const MAX_GROUP_NAME_LENGTH: usize = 40;
const MAX_SETTINGS: usize = 64;
/// SQL Server's own databases.
const SYSTEM_DATABASES: &[&str] = &["master", "model", "msdb", "tempdb", "distribution"];

/// A name from which those of Services are made.
pub(super) fn of_group(validator: &mut Validator, field: &str, text: &str) -> Option<GroupName> {
    let legal = text.starts_with(|c: char| c.is_ascii_lowercase())
        && !text.ends_with('-')
        && text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
        && text.len() <= MAX_GROUP_NAME_LENGTH;
    if !legal {
        validator.reject(
            field,
            format!(
                "must start with a letter, have at most {MAX_GROUP_NAME_LENGTH} characters, and \
                 only lower-case letters, digits and '-'"
            ),
            "rename it, as Service names derive from it",
        );
        return None;
    }
    GroupName::new(text).ok()
}

pub(super) fn database(validator: &mut Validator, field: &str, text: &str) -> Option<DatabaseName> {
    if SYSTEM_DATABASES.contains(&normalized(text).as_str()) {
        validator.reject(field, format!("{text:?} is a system database"), "choose another name");
        return None;
    }
    DatabaseName::new(text)
        .map_err(|error| validator.reject(field, error.to_string(), "correct it"))
        .ok()
}

pub(super) fn login(validator: &mut Validator, field: &str, text: &str) -> Option<LoginName> {
    let lower = normalized(text);
    if lower == "sa" || lower.starts_with("quorate_") || lower.starts_with("##") {
        validator.reject(
            field,
            format!("{text:?} is reserved"),
            "avoid 'sa' and the prefixes 'quorate_' and '##'",
        );
        return None;
    }
    if lower.contains('\\') {
        validator.reject(
            field,
            "must not contain a backslash",
            "use a SQL login, not a Windows login",
        );
        return None;
    }
    LoginName::new(text)
        .map_err(|error| validator.reject(field, error.to_string(), "correct it"))
        .ok()
}

pub(super) fn certificate_rotation(
    validator: &mut Validator,
    word: Option<&str>,
) -> Option<String> {
    let word = word?;
    let legal = (1..=40).contains(&word.len())
        && word.chars().all(|c| c.is_ascii_alphanumeric() || ".-".contains(c));
    validator.require(
        legal,
        "spec.certificateRotation",
        "must consist of at most 40 letters, digits, '.' and '-'",
        "write a date, such as 2026-11-29",
    );
    Some(word.to_owned())
}

/// Checks the name of a Kubernetes object. The name becomes part of a URL without escaping, where a
/// question mark would request all objects.
pub(super) fn object(validator: &mut Validator, field: &str, text: &str) {
    let edges = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let legal = (1..=253).contains(&text.len())
        && text.starts_with(edges)
        && text.ends_with(edges)
        && text.chars().all(|c| edges(c) || c == '-' || c == '.');
    validator.require(
        legal,
        field,
        "is not a valid object name (lower-case letters, digits, '-' and '.')",
        "correct it",
    );
}

pub(super) fn secret_key(
    validator: &mut Validator,
    field: &str,
    secret: &SecretKey,
) -> (String, String) {
    object(validator, &format!("{field}.name"), &secret.name);
    let legal = !secret.key.is_empty()
        && secret.key.len() <= 253
        && secret.key.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c));
    validator.require(legal, &format!("{field}.key"), "is not a valid Secret key", "correct it");
    (secret.name.clone(), secret.key.clone())
}

pub(super) fn collation(validator: &mut Validator, text: &str) -> String {
    let legal = (1..=128).contains(&text.len())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    validator.require(
        legal,
        "spec.collation",
        "is not a valid collation name",
        "omit it for the default",
    );
    text.to_owned()
}

/// Refuses the labels that the operator sets itself.
pub(super) fn labels(validator: &mut Validator, field: &str, labels: &BTreeMap<String, String>) {
    let is_own = |key: &&String| {
        let recommended = key.strip_prefix("app.kubernetes.io/");
        matches!(recommended, Some("name" | "instance" | "managed-by" | "component"))
            || key.starts_with("quorate.dev/")
    };
    for key in labels.keys().filter(is_own) {
        validator.reject(format!("{field}[{key:?}]"), "is set by the operator", "remove it");
    }
}

/// Whether a key of `mssql.conf` follows from other fields of the spec.
fn is_ours(key: &str) -> bool {
    let key = key.to_ascii_lowercase();
    let section = key.split('.').next().unwrap_or_default();
    matches!(section, "hadr" | "eula" | "filelocation")
        || matches!(
            key.as_str(),
            "network.tcpport" | "network.ipaddress" | "network.tlscert" | "network.tlskey"
        )
}

/// The remedy, if the operator could not connect with this setting. It negotiates TLS 1.2 within TDS
/// 7.4. A list with a typing error is reported with the other mistakes of an update.
fn locking_out(key: &str, value: &str) -> Option<&'static str> {
    let mut values = value.split(',').map(str::trim);
    match key.to_ascii_lowercase().as_str() {
        "network.tlsprotocols" if values.all(|it| ["1.0", "1.1", "1.3"].contains(&it)) => {
            Some("add 1.2")
        }
        "network.forcestrict" if !["0", "false"].contains(&value.trim()) => {
            Some("remove it; encryption is required without it as well")
        }
        _ => None,
    }
}

pub(super) fn configuration(
    validator: &mut Validator,
    keys: &BTreeMap<String, Scalar>,
) -> BTreeMap<String, String> {
    let flat = keys.iter().flat_map(|(key, value)| match value.0.as_object() {
        Some(section) => section
            .iter()
            .map(|(name, value)| (format!("{key}.{name}"), Scalar(value.clone())))
            .collect(),
        None => vec![(key.clone(), value.clone())],
    });
    let flat: Vec<_> = flat.collect();
    validator.require(
        flat.len() <= MAX_SETTINGS,
        "spec.configuration",
        "has more than 64 settings",
        "remove some",
    );
    let mut settings = BTreeMap::new();
    for (key, value) in flat.iter().take(MAX_SETTINGS) {
        let field = format!("spec.configuration[{key:?}]");
        let shaped = key.split_once('.').is_some_and(|(section, name)| {
            !section.is_empty()
                && !name.is_empty()
                && section.chars().all(|c| c.is_ascii_alphabetic())
                && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        });
        validator.require(
            shaped,
            &field,
            "is not of the form section.key",
            "use a key such as 'sqlagent.enabled'",
        );
        validator.require(!is_ours(key), &field, "is managed by the operator", "remove it");
        let value = validator.text(&field, value);
        if let Some(remedy) = locking_out(key, &value) {
            validator.reject(&field, format!("is {value:?}, which would lock Quorate out"), remedy);
        }
        let clean = value.len() <= 1024 && !value.contains(char::is_control);
        validator.require(
            clean,
            &field,
            "must be one line of at most 1024 characters",
            "shorten it",
        );
        validator.require(
            settings.insert(key.clone(), value).is_none(),
            &field,
            "is set twice",
            "remove one",
        );
    }
    settings
}
