//! Reads the Secrets with certificates, scripts, passwords of master keys, and imported objects.

use crate::{
    controller::connect::{access::named, tls},
    k8s::{Data, Kube},
    model::{
        Group,
        managed::{CERTIFICATE_KEYS, Hidden, ManagedSecrets, RouteTo, ServerScript, Versioned},
    },
    resources,
    sql::{
        hex,
        managed::{certificate, imported},
        script,
    },
};
use jiff::Timestamp;
use sha2::{Digest as _, Sha256};

/// `None`: the API server does not answer. That is reported for the other Secrets of the group.
pub async fn read(
    kube: &Kube,
    group: &Group,
    of_import: Option<String>,
    wall: Timestamp,
) -> Option<ManagedSecrets> {
    let spec = &group.managed;
    let mut all = ManagedSecrets::default();
    for name in &spec.certificates {
        let parse = |data: &Data, _| certificate::parse(|key| value(data, key).into());
        all.certificates
            .insert(name.clone(), one(kube, group, name, &CERTIFICATE_KEYS, parse).await?);
    }
    for (database, (name, key)) in &spec.master_keys {
        let parse = |data: &Data, version| {
            Ok(Versioned {
                version: Hidden::new(format!("{version}/{key}")),
                content: certificate::parse_password(value(data, key))?,
            })
        };
        all.master_keys.insert(database.clone(), one(kube, group, name, &[key], parse).await?);
    }
    for (script, (name, key)) in &spec.scripts {
        let parse = |data: &Data, _| parse_script(key, value(data, key));
        all.scripts.insert(script.clone(), one(kube, group, name, &[key], parse).await?);
    }
    if let Some(RouteTo::Address { host, .. }) = &spec.routing {
        let remedy = "add spec.readOnlyRouting.address to spec.tls.names, or to your certificate";
        let check = |data: &Data, _| {
            tls::check(data, [host.clone()].into_iter(), wall)
                .map_err(|why| format!("{why}. To fix: {remedy}"))
        };
        all.address =
            Some(one(kube, group, &resources::server_secret_name(group), &[], check).await?);
    }
    if let Some(name) = of_import {
        all.imported = Some(match named(kube, group, &name, &[]).await.ok()? {
            Ok((data, _)) => {
                imported::decode(&data).map_err(|why| format!("in Secret {name}, {why}"))
            }
            Err(why) => Err(format!("{why}. To fix: {}", imported::REMEDY)),
        });
    }
    Some(all)
}

/// `parse` gets the data and the version of the Secret.
async fn one<T>(
    kube: &Kube,
    group: &Group,
    name: &str,
    keys: &[&str],
    parse: impl FnOnce(&Data, String) -> Result<T, String>,
) -> Option<Result<T, String>> {
    Some(match named(kube, group, name, keys).await.ok()? {
        Ok((data, version)) => {
            parse(&data, version).map_err(|why| format!("in Secret {name}, {why}"))
        }
        Err(why) => Err(format!("{why}. To fix: give it the keys {}", keys.join(", "))),
    })
}

fn value<'a>(data: &'a Data, key: &str) -> &'a [u8] {
    data.get(key).map(Vec::as_slice).unwrap_or_default()
}

/// An error names only the line, which may hold a password.
fn parse_script(file: &str, bytes: &[u8]) -> Result<ServerScript, String> {
    let batches =
        script::batches(file, bytes, &mut script::Variables::default()).map_err(|faults| {
            let place = faults.first().and_then(|fault| fault.split(": ").next()).unwrap_or(file);
            format!(
                "{place} cannot be read. To fix: check its quotes, comments and sqlcmd variables"
            )
        })?;
    if let Some(batch) = batches.iter().find(|batch| batch.times > 1) {
        return Err(format!("{file}:{} has GO with a count. To fix: use a loop", batch.last + 1));
    }
    Ok(Versioned {
        version: Hidden::new(hex(&Sha256::digest(bytes))),
        content: batches.into_iter().map(|batch| Hidden::new(batch.text)).collect(),
    })
}
