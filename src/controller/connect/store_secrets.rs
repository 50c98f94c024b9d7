//! The Secrets of the stores that a group names. The operator only checks that they have their
//! keys, and takes the CAs.

use super::{
    access::{SECRET_READ_INTERVAL, named},
    tls::BEGIN,
};
use crate::{
    k8s::Kube,
    model::{
        Group, Message,
        backup::{SAS_TOKEN, STORE_AUTHORITIES},
        group::Pods,
    },
    text,
};
use std::collections::{BTreeMap, BTreeSet};
use tokio::time::Instant;

const END: &str = "-----END CERTIFICATE-----";
/// The longest `ca.crt` in bytes. It becomes a part of each pod, and SQL Server reads 50
/// certificates at most.
const MAX_CA_BUNDLE_BYTES: usize = 12 * 1_024;

#[derive(Default)]
pub struct StoreSecrets {
    /// When they were read, and for which generation of the spec.
    read: Option<(Instant, i64)>,
    /// The certificates of the CAs, by the name of their Secret.
    authorities: BTreeMap<String, Vec<String>>,
    pub wrong: BTreeMap<String, Message>,
}

impl StoreSecrets {
    /// Reads them, if that is due.
    pub async fn read(&mut self, kube: &Kube, group: &Group) {
        if self.read.is_some_and(|(at, generation)| {
            at.elapsed() < SECRET_READ_INTERVAL && generation == group.generation
        }) {
            return;
        }
        self.read = Some((Instant::now(), group.generation));
        let names: BTreeSet<_> = group.backups.stores().map(|store| &store.secret).collect();
        self.authorities.retain(|name, _| names.contains(name));
        // One Secret may hold the keys of both providers.
        for name in names {
            let stores = group.backups.stores().filter(|store| store.secret == *name);
            let keys: BTreeSet<_> =
                stores.flat_map(|store| store.provider.keys()).copied().collect();
            let keys = Vec::from_iter(keys);
            // An API server that does not answer is reported for the other Secrets of the group.
            let Ok(found) = named(kube, group, name, &keys).await else {
                continue;
            };
            let remedy = |why| {
                let noun = if keys.len() == 1 { "key" } else { "keys" };
                let other = match keys.contains(&SAS_TOKEN) {
                    true => String::new(),
                    false => format!("; for a {SAS_TOKEN}, set provider: AzureBlob in the store"),
                };
                let keys = keys.join(" and ");
                Message::with_remedy(why, format!("give it the {noun} {keys}{other}"))
            };
            let authorities = found.map_err(remedy).and_then(|(secret, _)| {
                let bundle = secret.get(STORE_AUTHORITIES).map(|file| text::certificates(file));
                certificates(name, &bundle.unwrap_or_default())
            });
            match authorities {
                Ok(certificates) => {
                    self.wrong.remove(name);
                    self.authorities.insert(name.clone(), certificates);
                }
                Err(why) => drop(self.wrong.insert(name.clone(), why)),
            }
        }
    }

    /// The CAs that SQL Server should trust. Pods keep those that they have as long as no other one
    /// is needed, so that a Secret which is gone restarts nothing.
    pub fn authorities(&self, settled: Option<&Pods>) -> BTreeSet<String> {
        let needed: BTreeSet<_> = self.authorities.values().flatten().cloned().collect();
        settled
            .map(|pods| &pods.store_authorities)
            .filter(|there| there.is_superset(&needed))
            .cloned()
            .unwrap_or(needed)
    }
}

/// The certificates of a PEM file. Anything else in it, such as a key, must not get into the spec
/// of a pod.
fn certificates(secret: &str, bundle: &str) -> Result<Vec<String>, Message> {
    let blocks = bundle.split(BEGIN).skip(1).filter_map(|rest| Some(rest.split_once(END)?.0));
    let is_base64 =
        |block: &&str| block.chars().all(|c| c.is_ascii_alphanumeric() || "+/=\r\n ".contains(c));
    let found: Vec<_> =
        blocks.filter(is_base64).map(|block| format!("{BEGIN}{block}{END}\n")).collect();
    if bundle.len() > MAX_CA_BUNDLE_BYTES || found.is_empty() && !bundle.trim().is_empty() {
        return Err(Message::with_remedy(
            format!(
                "{STORE_AUTHORITIES} in Secret {secret} must be a PEM or DER file of at most 12 KiB"
            ),
            "put only the object store's CA there",
        ));
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_certificates_are_taken_from_a_bundle() {
        let one = format!("{BEGIN}\nAAAA\n{END}\n");
        let key = "-----BEGIN PRIVATE KEY-----\nBBBB\n-----END PRIVATE KEY-----\n";
        assert_eq!(
            certificates("s", &format!("{key}{one}{BEGIN}\n{key}{END}")),
            Ok(vec![one.clone()])
        );
        assert_eq!(certificates("s", ""), Ok(vec![]));
        assert!(certificates("s", key).is_err() && certificates("s", &one.repeat(300)).is_err());
    }
}
