//! `spec.backup`, `spec.restoreFrom`, and `restoreFrom` of databases.

use super::{
    names,
    upgrade::verifications,
    validator::{FieldErrors, Validator},
};
use crate::{
    api::{AvailabilityGroup, v1alpha1::backup as spec},
    model::{
        DatabaseName, GroupName,
        backup::{Policy, Provider, Source, Store},
        backup_spec::{Backup, BackupSettings, Drill, ImportFrom, RestoreFrom},
        moment,
        schedule::Schedule,
    },
};
use jiff::{Timestamp, tz::TimeZone};
use std::time::Duration;

/// SQL Server takes URLs of 259 characters. The names of group, database and file need the rest.
const MAX_STORE_PATH_LENGTH: usize = 120;

pub(super) fn backups(
    validator: &mut Validator,
    object: &AvailabilityGroup,
    name: &GroupName,
) -> BackupSettings {
    let spec = &object.spec;
    let namespace = object.metadata.namespace.as_deref().unwrap_or_default();
    let backup = spec.backup.as_ref().and_then(|policy| backup(validator, policy, namespace));
    // A restore reads the store of `spec.backup`, unless it names another.
    let store_of = |validator: &mut Validator, field: &str, own: &Option<spec::Store>| match own {
        Some(own) => Some(store(validator, &format!("{field}.store"), own, namespace)),
        None => backup.as_ref().map(|backup| backup.store.clone()),
    };
    let restore_from = spec.restore_from.as_ref().and_then(|from| {
        let has_store = from.store.is_some() || spec.backup.is_some();
        validator.require(
            has_store,
            "spec.restoreFrom.store",
            "is missing",
            "set it, or spec.backup",
        );
        let store = store_of(validator, "spec.restoreFrom", &from.store);
        let group = GroupName::new(from.group.as_deref().unwrap_or(name.as_str()));
        validator.require(
            group.is_ok(),
            "spec.restoreFrom.group",
            "is not a valid group name",
            "correct it",
        );
        // A stage has no backups before its switch.
        let names_source =
            from.group.is_some() || from.point_in_time.is_some() || from.line.is_some();
        Some(RestoreFrom {
            store: store?,
            group: group.ok()?,
            moment: point_in_time(validator, "spec.restoreFrom", from.point_in_time.as_deref()),
            line: from.line.as_deref().map(str::to_lowercase),
            is_default: false,
            or_create: from.or_create.unwrap_or(spec.stage_of.is_some() && !names_source),
        })
    });
    let import_from = import_from(validator, object, name);
    let sources = spec.databases.iter().enumerate().filter_map(|(i, database)| {
        let from = database.restore_from.as_ref()?;
        let field = format!("spec.databases[{i}].restoreFrom");
        validator.require(
            spec.backup.is_some(),
            &field,
            "reads the backups of this group",
            "set spec.backup",
        );
        let source = names::database(validator, &format!("{field}.database"), &from.database)?;
        let moment = point_in_time(validator, &field, from.point_in_time.as_deref());
        let source = Source {
            database: source,
            moment,
            era: from.era.map(i32::unsigned_abs),
            line: from.line.as_deref().map(str::to_lowercase),
        };
        let store = store_of(validator, &field, &from.store);
        Some((DatabaseName::new(&database.name).ok()?, (source, store?)))
    });
    let settings = BackupSettings { sources: sources.collect(), backup, restore_from, import_from };
    one_secret_per_container(validator, &settings);
    settings
}

fn import_from(
    validator: &mut Validator,
    object: &AvailabilityGroup,
    name: &GroupName,
) -> Option<ImportFrom> {
    const FIELD: &str = "spec.importFrom";
    let spec = &object.spec;
    let from = spec.import_from.as_ref()?;
    validator.require(
        spec.restore_from.is_none(),
        FIELD,
        "excludes spec.restoreFrom",
        "remove one",
    );
    validator.require(
        !spec.databases.is_empty(),
        FIELD,
        "needs spec.databases",
        "list the databases by their names on the source",
    );
    validator.require(
        spec.twin.as_ref().is_none_or(|twin| twin.first_leader == name.as_str()),
        FIELD,
        "is set on a group that follows its twin",
        "import into the group that spec.twin.firstLeader names",
    );
    if let Some(secret) = &from.server_objects_secret {
        names::object(validator, "spec.importFrom.serverObjectsSecret", secret);
    }
    Some(ImportFrom {
        store: store(validator, "spec.importFrom.store", &from.store, ""),
        cutover: from.cutover.unwrap_or_default(),
        keep_cdc: from.keep_cdc.unwrap_or_default(),
        enable_broker: from.enable_broker.unwrap_or_default(),
        server_objects_secret: from.server_objects_secret.clone(),
    })
}

fn point_in_time(validator: &mut Validator, field: &str, text: Option<&str>) -> Option<Timestamp> {
    moment::parse(text?)
        .map_err(|why| validator.reject(format!("{field}.pointInTime"), why, "correct it"))
        .ok()
}

fn backup(validator: &mut Validator, spec: &spec::BackupPolicy, namespace: &str) -> Option<Backup> {
    let store = store(validator, "spec.backup.store", &spec.store, namespace);
    let seconds = validator.number(
        "spec.backup.logIntervalSeconds",
        spec.log_interval_seconds,
        30..=3_600,
        spec::DEFAULT_LOG_INTERVAL_SECONDS,
    );
    let retention_days =
        validator.number("spec.backup.retentionDays", spec.retention_days, 1..=3_650, 14);
    let drill = spec.drill.as_ref().and_then(|drill| {
        let schedule = schedule(validator, "spec.backup.drill.schedule", &drill.schedule)?;
        Some(Drill {
            schedule,
            verify: verifications(validator, "spec.backup.drill.verify", &drill.verify),
        })
    });
    let schedule = schedule(
        validator,
        "spec.backup.schedule",
        spec.schedule.as_deref().unwrap_or("0 2 * * *"),
    )?;
    let policy =
        Policy { log_interval: Duration::from_secs(seconds.into()), schedule, retention_days };
    let abandoned_line = spec.start_empty_after_line.as_deref().map(str::to_lowercase);
    Some(Backup { store, policy, drill, abandoned_line })
}

fn schedule(validator: &mut Validator, field: &str, text: &str) -> Option<Schedule> {
    let occurs = |schedule: Schedule| match schedule.next(Timestamp::UNIX_EPOCH, &TimeZone::UTC) {
        Some(_) => Ok(schedule),
        None => Err(format!("{text:?} matches no date")),
    };
    let remedy = "use five fields, such as \"0 2 * * *\" for daily at 2:00 UTC";
    Schedule::new(text).and_then(occurs).map_err(|why| validator.reject(field, why, remedy)).ok()
}

fn store(validator: &mut Validator, field: &str, spec: &spec::Store, namespace: &str) -> Store {
    let endpoint = spec.endpoint.trim().to_ascii_lowercase();
    let endpoint =
        endpoint.trim_start_matches("https://").trim_start_matches("s3://").trim_end_matches('/');
    // A bucket's URL may stand for its host.
    let endpoint = endpoint
        .strip_suffix(&format!("/{}", spec.bucket))
        .unwrap_or(endpoint)
        .trim_end_matches('/');
    let place = [
        spec.bucket.trim().trim_start_matches("s3://"),
        spec.path.as_deref().unwrap_or_default().trim(),
    ];
    let mut names =
        place.iter().flat_map(|text| text.split(['/', '\\'])).filter(|name| !name.is_empty());
    let bucket = names.next().unwrap_or_default();
    let folders: Vec<_> = names.collect();
    let path = if folders.is_empty() { namespace.into() } else { folders.join("/") };
    validator.require(
        endpoint.len() + bucket.len() + path.chars().count() <= MAX_STORE_PATH_LENGTH,
        field,
        "has more than 120 characters in endpoint, bucket and path (SQL Server limits URLs to 259)",
        "set a shorter path",
    );
    let has_port = endpoint.split_once(':').is_none_or(|(_, port)| port.parse::<u16>().is_ok());
    validator.require(
        has_port && !endpoint.contains('/'),
        &format!("{field}.endpoint"),
        "must be a host or host:port",
        "correct it",
    );
    names::object(validator, &format!("{field}.secretName"), &spec.secret_name);
    let is_in_azure = endpoint.contains(".blob.core.");
    let provider =
        spec.provider.unwrap_or(if is_in_azure { Provider::AzureBlob } else { Provider::S3 });
    let endpoint = match provider {
        Provider::S3 => endpoint,
        Provider::AzureBlob => azure_host(validator, field, endpoint),
    };
    Store {
        provider,
        endpoint: endpoint.into(),
        bucket: bucket.into(),
        region: spec.region.clone().unwrap_or_else(|| "us-east-1".into()),
        path,
        secret: spec.secret_name.clone(),
    }
}

/// `spec.backup.store`, whatever is wrong with the rest of its group.
pub fn store_alone(spec: &spec::Store, namespace: &str) -> Result<Store, FieldErrors> {
    let mut validator = Validator::default();
    let store = store(&mut validator, "spec.backup.store", spec, namespace);
    let errors = FieldErrors(validator.0);
    if errors.0.is_empty() { Ok(store) } else { Err(errors) }
}

fn azure_host<'a>(validator: &mut Validator, field: &str, endpoint: &'a str) -> &'a str {
    let host = endpoint.trim_end_matches(":443");
    validator.require(
        host.chars().all(|c| c.is_ascii_alphanumeric() || "-.".contains(c))
            && host.chars().any(|c| c.is_ascii_alphabetic()),
        &format!("{field}.endpoint"),
        "must be a DNS name without a port for AzureBlob",
        "set the storage account's host, such as shop.blob.core.windows.net",
    );
    host
}

/// A restore with another token would replace the one that backups are using.
fn one_secret_per_container(validator: &mut Validator, settings: &BackupSettings) {
    let mut pairs = settings.stores().flat_map(|a| settings.stores().map(move |b| (a, b)));
    let Some((a, b)) = pairs.find(|(a, b)| a.shares_credential_with(b) && a.secret != b.secret)
    else {
        return;
    };
    // Either may be the one that was changed, so both parts of the spec have to wait.
    for (store, other) in [(a, b), (b, a)] {
        let part = if settings.backup.as_ref().is_some_and(|own| own.store == *store) {
            "backup"
        } else if settings.restore_from.as_ref().is_some_and(|own| own.store == *store) {
            "restoreFrom"
        } else if settings.sources.values().any(|(_, own)| own == store) {
            "databases[].restoreFrom"
        } else {
            "importFrom"
        };
        validator.reject(
            format!("spec.{part}.store.secretName"),
            format!(
                "is not {}, which another store has for container {}",
                other.secret, store.bucket
            ),
            "use one Secret, as SQL Server has one credential per container",
        );
    }
}
