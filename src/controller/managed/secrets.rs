//! Reads the Secrets with certificates, scripts, passwords of master keys, and imported objects.

use crate::{
    controller::connect::{access::named, tls},
    k8s::{Data, Kube},
    model::{
        Group, Message,
        managed::{Hidden, ManagedSecrets, RouteTo, ServerScript, Versioned},
    },
    resources,
    sql::{
        hex,
        managed::{imported, key_files},
        script,
    },
};
use jiff::Timestamp;
use sha2::{Digest as _, Sha256};
use std::iter::repeat_n;

/// Bytes of all batches of a script, as they are sent.
const MAX_SCRIPT_BYTES: usize = 4 << 20;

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
        let parse = |data: &Data, _| {
            let file = |key: &str| value(data, key).to_vec();
            let given = key_files::parse(file)?;
            // Pods that take backups get no private key.
            match spec.backup_certificate.as_ref() == Some(name) {
                true => key_files::public_thumbprint(file).map(|_| given),
                false => Ok(given),
            }
        };
        all.certificates.insert(name.clone(), one(kube, group, name, &[], parse).await?);
    }
    for (database, (name, key)) in &spec.master_keys {
        let parse = |data: &Data, version| {
            Ok(Versioned {
                version: Hidden::new(format!("{version}/{key}")),
                content: key_files::parse_password(value(data, key))?,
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
                .map_err(|why| Message::with_remedy(why, remedy))
        };
        all.address =
            Some(one(kube, group, &resources::server_secret_name(group), &[], check).await?);
    }
    if let Some(name) = of_import {
        all.imported = Some(match named(kube, group, &name, &[]).await.ok()? {
            Ok((data, _)) => {
                imported::decode(&data).map_err(|why| why.prefixed(format!("in Secret {name}, ")))
            }
            Err(why) => Err(Message::with_remedy(why, imported::REMEDY)),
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
    parse: impl FnOnce(&Data, String) -> Result<T, Message>,
) -> Option<Result<T, Message>> {
    Some(match named(kube, group, name, keys).await.ok()? {
        Ok((data, version)) => {
            parse(&data, version).map_err(|why| why.prefixed(format!("in Secret {name}, ")))
        }
        Err(why) if keys.is_empty() => Err(Message::with_remedy(why, "create it")),
        Err(why) => Err(Message::with_remedy(why, format!("give it the keys {}", keys.join(", ")))),
    })
}

fn value<'a>(data: &'a Data, key: &str) -> &'a [u8] {
    data.get(key).map(Vec::as_slice).unwrap_or_default()
}

/// An error names only the line, which may hold a password.
fn parse_script(file: &str, bytes: &[u8]) -> Result<ServerScript, Message> {
    let batches =
        script::batches(file, bytes, &mut script::Variables::default()).map_err(|faults| {
            let place = faults.first().map_or(file, |fault| &fault.place);
            let remedy = "check its quotes, comments and sqlcmd variables";
            Message::with_remedy(format!("{place} cannot be read"), remedy)
        })?;
    if batches.iter().map(|batch| batch.text.len() * batch.times as usize).sum::<usize>()
        > MAX_SCRIPT_BYTES
    {
        let cause = format!("{file} repeats too much by GO with a count");
        return Err(Message::with_remedy(cause, "use a loop"));
    }
    let repeated = batches.into_iter().flat_map(|batch| repeat_n(batch.text, batch.times as usize));
    Ok(Versioned {
        version: Hidden::new(hex(&Sha256::digest(bytes))),
        content: repeated.map(Hidden::new).collect(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_script_knows_the_rules_of_sqlcmd_and_no_others() {
        let batches = |text: &str| {
            let script = parse_script("a.sql", text.as_bytes())?;
            Ok::<_, Message>(Vec::from_iter(
                script.content.iter().map(|batch| batch.reveal().trim().to_owned()),
            ))
        };
        for text in [
            "PRINT N'{ServerName}${InstanceName} ${name} $word$ {{ServerName}}';",
            "-- +goose Down\nPRINT 1;",
            "SELECT\ngo.id FROM t AS [go];",
        ] {
            assert_eq!(batches(text), Ok(vec![text.into()]));
        }
        assert_eq!(batches(":setvar a 1\nPRINT $(a)\nGO 2"), Ok(vec!["PRINT 1".into(); 2]));
        assert!(batches("PRINT $(a)").is_err_and(|why| why.cause().starts_with("a.sql:1 ")));
        assert!(batches(&format!("{}\nGO 10000", "x".repeat(999))).is_err());
    }
}
