//! Translates a spec into the model. Values that cannot be used are refused here, with the field,
//! the problem and the remedy.

pub mod backup;
mod logins;
mod managed;
mod names;
mod pod_fields;
mod pods;
mod services;
mod upgrade;
mod validator;

pub use names::MAX_GROUP_NAME_LENGTH;
pub use upgrade::parse_upgrade;
pub use validator::{FieldError, FieldErrors};

use super::{
    size,
    v1alpha1::{AvailabilityGroup, AvailabilityGroupSpec, pods::DeletionPolicy, status::Effective},
};
use crate::model::{
    Database, Group, GroupName, Mode, ReplicaName, SecondaryConnections,
    group::{DEFAULT_COLLATION, Failover, HealthCheck, Pods, StageOf},
    name::is_same,
    quorum,
};
use services::is_standard;
use std::{collections::BTreeMap, time::Duration};
use validator::Validator;

/// Most replicas with data that SQL Server allows.
const MAX_DATA_REPLICAS: i64 = 9;

/// Reads a group. `prepare_image` is the image with `quorate prepare`, which is the operator's own.
///
/// Errors: all problems of the spec at once.
pub fn parse(object: &AvailabilityGroup, prepare_image: &str) -> Result<Group, FieldErrors> {
    match parse_leniently(object, prepare_image) {
        (Some(group), errors) if errors.0.is_empty() => Ok(group),
        (_, errors) => Err(errors),
    }
}

/// Reads as much of a group as can be read. If there are errors, it is good for failovers only.
pub(super) fn parse_leniently(
    object: &AvailabilityGroup,
    prepare_image: &str,
) -> (Option<Group>, FieldErrors) {
    let mut validator = Validator::default();
    let spec = &object.spec;
    let name = names::of_group(
        &mut validator,
        "metadata.name",
        object.metadata.name.as_deref().unwrap_or_default(),
    );
    validator.require(
        spec.accept_eula,
        "spec.acceptEula",
        "must be true",
        "read and accept the SQL Server licence terms",
    );
    check_counts(&mut validator, spec);
    for field in size::emptied(&object.metadata) {
        let message =
            format!("is too large: the spec is limited to {} KiB", size::MAX_SPEC_BYTES / 1_024);
        validator.reject(format!("spec.{field}"), message, "shorten it");
    }
    let rotation = spec
        .certificate_rotation
        .as_ref()
        .map(|word| validator.text("spec.certificateRotation", word));
    let group = name.map(|name| Group {
        replicas: replicas(&name, spec),
        namespace: object.metadata.namespace.clone().unwrap_or_default(),
        uid: object.metadata.uid.clone().unwrap_or_default(),
        generation: object.metadata.generation.unwrap_or_default(),
        commit_quorum: spec
            .required_synchronized_secondaries_to_commit
            .and_then(|value| u32::try_from(value).ok()),
        databases: databases(&mut validator, spec),
        unlisted_databases: spec.unlisted_databases,
        logins: logins::logins(&mut validator, spec, &name),
        backups: backup::backups(&mut validator, object, &name),
        managed: managed::managed(&mut validator, spec, object.follows_primary()),
        twin: services::twin(&mut validator, spec),
        stage_of: stage_of(&mut validator, spec, &name),
        // The secondary of a basic group cannot be read.
        secondary_connections: spec.secondary_connections.unwrap_or(if is_standard(spec) {
            SecondaryConnections::No
        } else {
            SecondaryConnections::All
        }),
        secondary_max_lag: secondary_max_lag(&mut validator, spec),
        failover: failover(&mut validator, spec),
        update: pods::update(&mut validator, spec),
        certificate_rotation: names::certificate_rotation(&mut validator, rotation.as_deref()),
        disable_sa: spec.disable_sa.unwrap_or_default(),
        paused: spec.paused.unwrap_or_default(),
        hibernate: spec.hibernate.unwrap_or_default(),
        pods: pods(&mut validator, spec, &name, prepare_image),
        failover_only: !validator.0.is_empty(),
        name,
    });
    let group = group.map(|group| with_earlier_defaults(group, object));
    // Without its twin, a group might take writes that belong to the other one.
    (group.filter(|group| group.twin.is_some() == spec.twin.is_some()), FieldErrors(validator.0))
}

/// In a group that an earlier version has created, `roles: []` changes no role.
fn with_earlier_defaults(mut group: Group, object: &AvailabilityGroup) -> Group {
    if object.follows_primary() {
        return group;
    }
    for listed in &object.spec.logins {
        let Some(login) = group.logins.iter_mut().find(|it| it.name.as_str() == listed.name) else {
            continue;
        };
        for (name, roles) in &mut login.databases {
            let mut entries = listed.databases.iter().filter(|it| it.name == name.as_str());
            if entries.any(|it| it.roles.as_ref().is_some_and(Vec::is_empty)) {
                roles.clear();
            }
        }
    }
    let chosen = object.spec.server_objects.as_ref().and_then(|objects| objects.logins);
    group.managed.keeps_logins_apart = chosen.is_none() && group.data_replicas() > 1;
    group
}

/// Every value of a group that was computed or taken from a default, as the status shows it.
pub fn effective(group: &Group) -> Effective {
    let pods = &group.pods;
    let seconds = |time: Duration| i32::try_from(time.as_secs()).unwrap_or(i32::MAX);
    Effective {
        required_synchronized_secondaries_to_commit: i32::try_from(group.wanted_commit_quorum())
            .unwrap_or(i32::MAX),
        required_synchronized_secondaries_to_commit_computed: group.commit_quorum.is_none(),
        edition: pods.edition.clone(),
        configuration_only_edition: pods
            .by_mode
            .contains_key(&Mode::ConfigurationOnly)
            .then(|| pods.configuration_only_edition.clone()),
        collation: pods.collation.clone(),
        secondary_connections: group.secondary_connections.to_string(),
        failover_mode: group.failover.mode.to_string(),
        suspect_after_seconds: seconds(group.failover.suspect_after),
        minimum_interval_seconds: seconds(group.failover.minimum_interval),
        session_timeout_seconds: None,
        health_check_level: Some(group.failover.health_check.level.to_string()),
        health_check_timeout_seconds: Some(seconds(group.failover.health_check.timeout)),
        admin_secret: format!("{}/{}", pods.admin_secret.0, pods.admin_secret.1),
        tls_secret: pods.tls_secret.clone().unwrap_or_else(|| group.name.tls_secret()),
        memory_limit_mib: pods
            .by_mode
            .iter()
            .map(|(mode, settings)| {
                (mode.to_string(), i64::try_from(settings.server_memory_mib()).unwrap_or(i64::MAX))
            })
            .collect(),
        deletion_policy: if pods.delete_volumes { "Delete" } else { "Retain" }.into(),
    }
}

/// Numbers of replicas that the spec asks for: synchronous, asynchronous, configuration-only.
fn counts(spec: &AvailabilityGroupSpec) -> (i64, i64, i64) {
    let asynchronous = spec.asynchronous.as_ref().map_or(0, |block| block.replicas);
    let configuration_only = spec.configuration_only.as_ref().map_or(0, |block| block.replicas);
    (spec.synchronous.replicas.into(), asynchronous.into(), configuration_only.into())
}

fn check_counts(validator: &mut Validator, spec: &AvailabilityGroupSpec) {
    let (s, a, c) = counts(spec);
    let data = s + a;
    validator.require(
        s >= 1,
        "spec.synchronous.replicas",
        "must be at least 1",
        "set it to 3 for automatic failover without loss",
    );
    validator.require(
        a >= 0,
        "spec.asynchronous.replicas",
        "must not be negative",
        "set it to 0 or more",
    );
    validator.require(
        (0..=1).contains(&c),
        "spec.configurationOnly.replicas",
        "must be 0 or 1",
        "set it to 1: SQL Server allows one",
    );
    validator.require(
        data != 1 || c == 0,
        "spec.configurationOnly.replicas",
        "must be 0 in a group with one data replica, because SQL Server needs two beside it",
        "remove it, or add a synchronous replica",
    );
    validator.require(
        data <= MAX_DATA_REPLICAS,
        "spec.synchronous.replicas",
        "and spec.asynchronous.replicas together must be at most 9",
        "remove replicas",
    );
    if is_standard(spec) {
        check_basic(validator, spec, data);
    }
    if let Some(value) = spec.required_synchronized_secondaries_to_commit {
        let most = i64::from(quorum::largest_commit_quorum(u32::try_from(s).unwrap_or(0)));
        validator.require(
            (0..=most).contains(&i64::from(value)),
            "spec.requiredSynchronizedSecondariesToCommit",
            &format!(
                "is {value} and must be from 0 to {most}, one less than spec.synchronous.replicas"
            ),
            "lower it, or omit it for the default",
        );
    }
}

/// Standard only has basic availability groups (SQL Server docs, "Basic availability groups for a
/// single database").
fn check_basic(validator: &mut Validator, spec: &AvailabilityGroupSpec, data: i64) {
    validator.require(
        data != 1,
        "spec.synchronous.replicas",
        "must be 2 with edition Standard, whose groups cannot get a replica later",
        "add a replica, or set spec.edition to Developer",
    );
    validator.require(
        data <= 2,
        "spec.edition",
        "Standard allows 2 data replicas plus a configuration-only one",
        "remove replicas or set it to Enterprise",
    );
    validator.require(
        spec.databases.len() <= 1,
        "spec.databases",
        "must hold one database with edition Standard",
        "create one group per database, or set spec.edition to Enterprise",
    );
    validator.require(
        matches!(spec.secondary_connections, None | Some(SecondaryConnections::No)),
        "spec.secondaryConnections",
        "must be No with edition Standard, whose secondaries cannot be read",
        "omit it, or set spec.edition to Enterprise",
    );
}

/// Replicas by name: `<name>-0..`, `<name>-a-0..`, `<name>-c-0`.
fn replicas(name: &GroupName, spec: &AvailabilityGroupSpec) -> BTreeMap<ReplicaName, Mode> {
    let (s, a, c) = counts(spec);
    let sets = [(s, Mode::Synchronous), (a, Mode::Asynchronous), (c, Mode::ConfigurationOnly)];
    sets.into_iter()
        .flat_map(|(count, mode)| {
            (0..count.clamp(0, MAX_DATA_REPLICAS)).map(move |ordinal| (ordinal, mode))
        })
        .filter_map(|(ordinal, mode)| {
            let text = format!("{}-{ordinal}", name.stateful_set(mode));
            Some((ReplicaName::new(text).ok()?, mode))
        })
        .collect()
}

fn databases(validator: &mut Validator, spec: &AvailabilityGroupSpec) -> Vec<Database> {
    let mut found: Vec<Database> = Vec::new();
    for (i, database) in spec.databases.iter().enumerate() {
        let field = format!("spec.databases[{i}].name");
        let Some(name) = names::database(validator, &field, &database.name) else { continue };
        if found.iter().any(|other| is_same(other.name.as_str(), name.as_str())) {
            validator.reject(
                field,
                format!("{name:?} is listed twice"),
                "remove one (names are case-insensitive)",
            );
            continue;
        }
        found.push(Database { name, management: database.management.unwrap_or_default() });
    }
    found
}

fn stage_of(
    validator: &mut Validator,
    spec: &AvailabilityGroupSpec,
    own: &GroupName,
) -> Option<Box<StageOf>> {
    let wanted = spec.stage_of.as_ref()?;
    validator.require(
        spec.import_from.is_none(),
        "spec.stageOf",
        "excludes spec.importFrom",
        "remove one",
    );
    let mut other = |field: &str, name: &str| {
        validator.require(
            name != own.as_str(),
            field,
            "is the group's own name",
            "use production's",
        );
        names::of_group(validator, field, name)
    };
    let database = wanted.database.as_ref().and_then(|name| other("spec.stageOf.database", name));
    let group = other("spec.stageOf.group", &wanted.group)?;
    let expires_backups = wanted.expire_backups.unwrap_or_default();
    Some(Box::new(StageOf { group, database, expires_backups }))
}

fn secondary_max_lag(validator: &mut Validator, spec: &AvailabilityGroupSpec) -> Option<Duration> {
    let seconds = spec.secondary_max_lag_seconds.unwrap_or(300);
    let why = "must be at least 30, because the lag is read that seldom";
    validator.require(seconds >= 30, "spec.secondaryMaxLagSeconds", why, "raise it, or remove it");
    Some(Duration::from_secs(seconds.unsigned_abs().into()))
}

fn failover(validator: &mut Validator, spec: &AvailabilityGroupSpec) -> Failover {
    let policy = spec.failover.clone().unwrap_or_default();
    let suspect = validator.number(
        "spec.failover.suspectAfterSeconds",
        policy.suspect_after_seconds,
        1..=600,
        3,
    );
    let interval = validator.number(
        "spec.failover.minimumIntervalSeconds",
        policy.minimum_interval_seconds,
        0..=86_400,
        60,
    );
    let session_timeout = policy.session_timeout_seconds.map(|seconds| {
        validator.number("spec.failover.sessionTimeoutSeconds", Some(seconds), 5..=i32::MAX, 10)
    });
    let default = HealthCheck::default();
    let timeout = validator.number(
        "spec.failover.healthCheckTimeoutSeconds",
        policy.health_check_timeout_seconds,
        15..=3_600,
        default.timeout.as_secs() as i32,
    );
    Failover {
        session_timeout,
        health_check: HealthCheck {
            level: policy.health_check_level.unwrap_or(default.level),
            timeout: Duration::from_secs(timeout.into()),
        },
        mode: policy.mode.unwrap_or_default(),
        suspect_after: Duration::from_secs(suspect.into()),
        minimum_interval: Duration::from_secs(interval.into()),
    }
}

fn tls_names(validator: &mut Validator, spec: &AvailabilityGroupSpec) -> Vec<String> {
    let names = spec.tls.as_ref().map(|tls| tls.names.clone()).unwrap_or_default();
    for (i, name) in names.iter().enumerate() {
        let is_address = name.parse::<std::net::IpAddr>().is_ok();
        validator.require(
            !is_address,
            &format!("spec.tls.names[{i}]"),
            "is an IP address",
            "use a host name",
        );
    }
    names
}

fn pods(
    validator: &mut Validator,
    spec: &AvailabilityGroupSpec,
    name: &GroupName,
    prepare_image: &str,
) -> Pods {
    let image = spec.image.trim();
    validator.require(
        !image.is_empty() && image.len() <= 512 && !image.contains(char::is_whitespace),
        "spec.image",
        "must be an image name without spaces",
        "use a SQL Server image with a fixed tag",
    );
    let services = spec.services.clone().unwrap_or_default();
    let metadata = spec.metadata.clone().unwrap_or_default();
    names::labels(validator, "spec.metadata.labels", &metadata.labels);
    let tls_secret =
        spec.tls.as_ref().and_then(|tls| tls.secret_name.clone()).filter(|name| !name.is_empty());
    if let Some(name) = &tls_secret {
        names::object(validator, "spec.tls.secretName", name);
    }
    let edition =
        spec.configuration_only.as_ref().and_then(|block| block.edition).unwrap_or_default();
    let configuration = names::configuration(validator, &spec.configuration);
    let mut by_mode = pods::by_mode(validator, spec);
    pods::choose_memory(validator, &configuration, &mut by_mode);
    Pods {
        image: image.to_owned(),
        prepare_image: prepare_image.to_owned(),
        cluster_chooses_user: false,
        edition: spec.edition.unwrap_or_default().to_string(),
        configuration_only_edition: edition.to_string(),
        collation: names::collation(
            validator,
            spec.collation.as_deref().unwrap_or(DEFAULT_COLLATION),
        ),
        configuration,
        restart: spec.update.as_ref().and_then(|update| {
            Some(validator.text("spec.update.restart", update.restart.as_ref()?))
        }),
        admin_secret: match &spec.admin_secret {
            Some(secret) => names::secret_key(validator, "spec.adminSecret", secret),
            None => (name.admin_secret(), "password".into()),
        },
        admin_generated: spec.admin_secret.is_none(),
        tls_secret,
        store_authorities: Default::default(),
        tls_names: tls_names(validator, spec),
        labels: metadata.labels,
        annotations: metadata.annotations,
        by_mode,
        delete_volumes: spec.storage.deletion_policy.unwrap_or_default() == DeletionPolicy::Delete,
        read_write: services::service(validator, "readWrite", services.read_write),
        read_only: services::service(validator, "readOnly", services.read_only),
        full_host_names: services.full_host_names.unwrap_or_default(),
        upgrades_from: spec.upgrades_from.clone(),
        allow_from: services.allow_from.map(|peers| services::allow_from(validator, peers)),
    }
}

#[cfg(test)]
mod tests;
