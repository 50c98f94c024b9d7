//! Creates the CA and the server certificate of a group. Both are reissued only if the namespace or
//! the host names in the spec change.

use crate::{
    controller::{
        connect::tls::{self, CA, CHAIN, KEY},
        runtime::keys::Keys,
    },
    decide::{Observation, desired},
    k8s::{Data, Error, Kube, text},
    model::{Group, Message},
    resources::{self, Authority},
};
use jiff::Timestamp;
use serde_json::Value;

pub async fn apply(kube: &Kube, observation: &Observation, keys: &Keys) -> Result<(), Error> {
    let group = &observation.group;
    let own = |name: &str| resources::own_secret(group, name);
    let has_names = |secret: &Data| {
        text(secret, resources::NAMES).unwrap_or_default() == resources::more_hosts(group)
            && !resources::is_copied_authority(group, &text(secret, CA).unwrap_or_default())
    };
    let name = resources::authority_secret_name(&group.name);
    let kept = kube.own_secret(&own(&name)).await?;
    let authority = match &kept {
        Some(secret) if has_names(secret) => read_authority(secret)
            .ok_or_else(|| Error::Refused(format!("Secret {name} holds no CA")))?,
        _ => {
            let made = match inherited(kube, observation, keys).await? {
                Some(authority) => authority,
                None => resources::authority(group, &keys.next().await?).map_err(Error::retry)?,
            };
            let secret = resources::authority_secret(group, &made);
            if kept.is_some() {
                kube.apply(&secret).await?;
            } else {
                kube.create_if_absent(&secret).await?;
            }
            made
        }
    };
    let there = kube.own_secret(&own(&resources::server_secret_name(group))).await?;
    let outdated = there.as_ref().is_some_and(|there| {
        let old =
            |key: String| resources::is_outdated(text(there, CA).as_deref(), &key, &authority);
        !has_names(there) || text(there, KEY).is_some_and(old)
    });
    if there.is_some() && !outdated {
        return Ok(());
    }
    let server = server_secret(group, &authority, keys).await?;
    if outdated { kube.apply(&server).await } else { kube.create_if_absent(&server).await }
}

async fn server_secret(group: &Group, authority: &Authority, keys: &Keys) -> Result<Value, Error> {
    resources::server_certificate(group, authority, &keys.next().await?).map_err(Error::retry)
}

/// Production's CA, for a stage that takes over production's clients. `None`: the group inherits no
/// CA.
async fn inherited(
    kube: &Kube,
    observation: &Observation,
    keys: &Keys,
) -> Result<Option<Authority>, Error> {
    let group = &observation.group;
    let Some(production) = desired::inherits_from(observation) else { return Ok(None) };
    let name = resources::authority_secret_name(production);
    let secret = kube.secret(&group.namespace, &name).await?;
    let is_there =
        async || Ok::<_, Error>(kube.group(&group.namespace, production.as_str()).await?.is_some());
    let Some(authority) = secret.as_ref().and_then(read_authority) else {
        // After a disaster, production's CA may be gone together with production.
        if !is_there().await? {
            return Ok(None);
        }
        return Err(Error::Refused(format!(
            "waiting for Secret {name}, the CA that spec.stageOf.database needs; if {production} \
             has spec.tls.secretName, set that here, too"
        )));
    };
    let server = server_secret(group, &authority, keys).await?;
    let value = |key: &str| {
        let text = server.get("stringData")?.get(key)?.as_str()?;
        Some((key.to_owned(), text.as_bytes().to_vec()))
    };
    let server: Data = [CA, CHAIN, KEY].into_iter().filter_map(value).collect();
    let hosts = group.replicas.keys().map(|replica| group.host(replica));
    let now = Timestamp::from_millisecond(observation.at).unwrap_or_default();
    if tls::check(&server, hosts, now).is_ok() {
        return Ok(Some(authority));
    }
    if !is_there().await? {
        return Ok(None);
    }
    let remedy = match group.database_name().filter(|name| *name != production) {
        Some(name) => {
            let hosts = resources::service_hosts(name, &group.namespace).join(", ");
            format!("list {hosts} and this group's other spec.tls.names in those of {production}")
        }
        None => format!("list this group's spec.tls.names in those of {production}"),
    };
    Err(Error::CannotSign(Message::with_remedy(
        format!("the CA of {production} may not sign for this stage"),
        format!(
            "{remedy}, or, if Quorate 0.0.3 or earlier made that CA, delete Secrets {name} and {}; \
             clients then need the new CA once",
            production.tls_secret()
        ),
    )))
}

fn read_authority(secret: &Data) -> Option<Authority> {
    Some(Authority { certificate: text(secret, CA)?, key: text(secret, "ca.key")? })
}
