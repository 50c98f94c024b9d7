//! The manifest of a group that is like its source.

use super::{
    findings::{
        Findings,
        Heading::{Blocked, Carried, Manual, Unknown},
    },
    target::{NewGroup, object_name},
};
use crate::{
    api,
    sql::assess::{SourceServer, Topic},
};
use jiff::{Timestamp, tz::TimeZone};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use windows_timezones::WindowsTimezone;

/// Options that applications notice, with their defaults.
const OPTIONS: [(&str, i64); 6] = [
    ("clr enabled", 0),
    ("cost threshold for parallelism", 5),
    ("max degree of parallelism", 0),
    ("nested triggers", 1),
    ("optimize for ad hoc workloads", 0),
    ("two digit year cutoff", 2049),
];
const KIB_IN_GIB: u64 = 1 << 20;

/// `objects` names the Secret with logins and jobs.
pub fn write(
    source: &SourceServer,
    group: &NewGroup<'_>,
    objects: Option<&str>,
    now: Timestamp,
    findings: &mut Findings,
) -> Value {
    findings.add(
        Carried,
        format!(
            "Edition {}. By applying this you accept the licence terms of SQL Server",
            group.edition
        ),
    );
    findings.add(Carried, format!("Collation {}, which cannot be changed later", source.collation));
    findings.add(Carried, "No backups of the new group. Add spec.backup, or its log grows");
    let time_zone = time_zone(source, now, findings);
    let mut manifest = json!({
        "apiVersion": "quorate.dev/v1alpha1",
        "kind": "AvailabilityGroup",
        "metadata": {"name": group.name, "namespace": group.namespace},
        "spec": {
            "acceptEula": true,
            "image": group.image,
            "edition": group.edition,
            "collation": source.collation,
            "synchronous": {"replicas": if group.is_basic { 2 } else { 3 }},
            "configurationOnly": group.is_basic.then(|| json!({"replicas": 1})),
            "databases": databases(source, group, findings),
            "storage": {"size": storage(source, group, findings)},
            "resources": resources(source, findings),
            "pod": {
                "requireSpread": true,
                "env": time_zone.map(|it| json!([{"name": "TZ", "value": it}])),
            },
            "configuration": {"sqlagent.enabled": true},
            "serverObjects": {
                "logins": "Synchronize",
                "agentJobs": "Synchronize",
                "settings": settings(source),
            },
            "encryption": encryption(source, group, findings),
            "importFrom": import_from(source, group, objects, findings),
        },
    });
    drop_nulls(&mut manifest);
    let object = serde_json::from_value(manifest.clone()).map_err(|error| error.to_string());
    let parsed = object.and_then(|it| api::parse(&it, "").map_err(|errors| errors.to_string()));
    if let Err(why) = parsed.and_then(|_| api::schema::check(&manifest)) {
        findings.add(Blocked, format!("The manifest needs a correction: {why}"));
    }
    manifest
}

fn drop_nulls(value: &mut Value) {
    if let Value::Object(fields) = value {
        fields.retain(|_, it| !it.is_null());
        fields.values_mut().for_each(drop_nulls);
    }
}

fn import_from(
    source: &SourceServer,
    group: &NewGroup<'_>,
    objects: Option<&str>,
    findings: &mut Findings,
) -> Value {
    let secret = format!("{}-source", group.name);
    let keys = match group.location.is_azure {
        true => "a sasToken that may also write, because RESTORE leases the blobs",
        false => "accessKeyId and secretAccessKey",
    };
    findings.add(
        Manual,
        format!(
            "The group has to read and list the backups. To fix: create Secret {secret} with \
                 {keys}"
        ),
    );
    if objects.is_none() {
        findings.add(
            Manual,
            "Logins and jobs are in no backup. To fix: run this with --server-objects FILE",
        );
    }
    let has_cdc = group.databases.iter().any(|it| it.has_cdc);
    // It is on in every new database, so only queues show that it is used.
    let has_broker = group.databases.iter().filter(|it| it.has_broker).any(|it| {
        let queues = source.answers.get(&(Topic::Queues, it.name.clone()));
        !source.is_sysadmin || queues != Some(&Ok(vec![]))
    });
    for (is_used, feature) in [(has_cdc, "Change data capture"), (has_broker, "Service Broker")] {
        if is_used {
            findings.add(Carried, format!("{feature}, which a restore would turn off"));
        }
    }
    json!({
        "store": group.location.store(&secret),
        "cutover": "TailLog",
        "keepCdc": has_cdc.then_some(true),
        "enableBroker": has_broker.then_some(true),
        "serverObjectsSecret": objects,
    })
}

fn databases(source: &SourceServer, group: &NewGroup<'_>, findings: &mut Findings) -> Vec<Value> {
    let mut all = Vec::new();
    for (name, number) in group.databases.iter().map(|it| &it.name).zip(1..) {
        if source.rows(Topic::MasterKey).all(|(database, _)| database != name) {
            all.push(json!({"name": name}));
            continue;
        }
        let secret = format!("{}-master-key-{number}", group.name);
        findings.add(
            Manual,
            format!(
                "{name} has a master key. To fix: create Secret {secret} with its password in \
                     key password; if nobody knows it, first run ALTER MASTER KEY ADD ENCRYPTION \
                     BY PASSWORD"
            ),
        );
        all.push(
            json!({"name": name, "masterKeyPasswordSecret": {"name": secret, "key": "password"}}),
        );
    }
    all
}

fn encryption(
    source: &SourceServer,
    group: &NewGroup<'_>,
    findings: &mut Findings,
) -> Option<Value> {
    let rows = |topic| source.rows(topic).filter(|(database, _)| group.has(database));
    findings.about(
        Blocked,
        "The encryption key was changed, and the backups may need its former certificate",
        rows(Topic::RotatedKey).map(|(database, _)| database),
        "back up the log, then take a new full backup",
    );
    findings.about(
        Blocked,
        "A backup is encrypted with a key that is no visible certificate",
        rows(Topic::BackupCertificates)
            .filter(|(_, [name, ..])| name.is_empty())
            .map(|(database, _)| database),
        "take a new full backup, and encrypt all later ones with a server certificate",
    );
    let needed = rows(Topic::Encryptors).chain(rows(Topic::BackupCertificates));
    let names: BTreeSet<_> =
        needed.map(|(_, [name, ..])| name).filter(|it| !it.is_empty()).collect();
    let mut certificates = Vec::new();
    for (name, number) in names.into_iter().zip(1..) {
        let secret = format!(
            "{}-{}-{number}",
            group.name,
            object_name(name, api::parse::MAX_GROUP_NAME_LENGTH)
        );
        findings.add(
            Manual,
            format!(
                "The backups need certificate {name}. To fix: run BACKUP CERTIFICATE with its \
                     private key, and create Secret {secret} with certificate.cer, private.pvk and \
                     password"
            ),
        );
        certificates.push(json!({"secretName": secret}));
    }
    (!certificates.is_empty()).then(|| json!({"certificates": certificates}))
}

fn storage(source: &SourceServer, group: &NewGroup<'_>, findings: &mut Findings) -> String {
    let pages = |database: &str| {
        let (_, [_, pages, _]) =
            source.rows(Topic::Sizes).find(|(_, [name, ..])| name == database)?;
        pages.parse::<u64>().ok()
    };
    let names = group.databases.iter().map(|it| it.name.as_str()).chain(["tempdb"]);
    findings.about(
        Unknown,
        "The size is unknown of",
        names.clone().filter(|it| pages(it).is_none()),
        "set spec.storage.size yourself",
    );
    let used = names.filter_map(pages).fold(0, u64::saturating_add).div_ceil(KIB_IN_GIB / 8);
    let size = (used + used / 2).max(10);
    findings.add(
        Carried,
        format!(
            "Volumes of {size} GiB, for {used} GiB of data, log and tempdb at its startup \
             size. Add room if tempdb grows"
        ),
    );
    format!("{size}Gi")
}

fn resources(source: &SourceServer, findings: &mut Findings) -> Value {
    let known = source.rows(Topic::Hardware).find_map(|(_, [cpus, kib, _])| {
        // The container needs a quarter more than SQL Server takes.
        Some((
            cpus.parse::<u32>().ok()?,
            kib.parse::<u64>().ok()?.div_ceil(KIB_IN_GIB * 4 / 5 + 1).max(4),
        ))
    });
    let (cpus, gib) = known.unwrap_or((2, 4));
    let how = if known.is_some() { "to match the source" } else { "as a guess" };
    findings.add(Carried, format!("{cpus} processors and {gib} GiB for each replica, {how}"));
    let both = json!({"cpu": cpus.to_string(), "memory": format!("{gib}Gi")});
    json!({"requests": both, "limits": both})
}

fn settings(source: &SourceServer) -> Option<BTreeMap<&str, i64>> {
    let changed = source.rows(Topic::Options).filter_map(|(_, [name, value, _])| {
        let (name, default) = OPTIONS.iter().find(|(known, _)| known == name)?;
        Some((*name, value.parse::<i64>().ok().filter(|it| it != default)?))
    });
    Some(BTreeMap::from_iter(changed)).filter(|it| !it.is_empty())
}

/// `None`: UTC. A name counts only if it agrees with the server's clock.
fn time_zone(source: &SourceServer, now: Timestamp, findings: &mut Findings) -> Option<String> {
    let minutes = source.utc_offset;
    let named = source.rows(Topic::TimeZone).find_map(|(_, [name, ..])| {
        let name = name.parse::<WindowsTimezone>().map_or(name.as_str(), |it| it.tzdb_id());
        (TimeZone::get(name).ok()?.to_offset(now).seconds() / 60 == minutes).then_some(name)
    });
    if let Some(name) = named {
        findings.add(Carried, format!("Time zone {name}"));
        return (name != "Etc/UTC").then(|| name.into());
    }
    findings.add(
        Unknown,
        format!(
            "The time zone is unknown; the clock is {minutes:+} minutes from UTC now. To fix: \
                 set TZ in spec.pod.env, or GETDATE() and job schedules may shift"
        ),
    );
    // These names have the opposite sign.
    (minutes != 0 && minutes % 60 == 0).then(|| format!("Etc/GMT{:+}", -minutes / 60))
}
