//! Reads the Secrets of a group. To log in, the operator needs only its own passwords, and an
//! authority that it trusts.

use super::{
    instances::Access,
    login_secrets::LoginSecrets,
    passwords::{self, OwnPasswords},
    tls::{self, BEGIN, CA, CHAIN, KEY},
    trust::{KnownCertificate, Trust},
};
use crate::{
    controller::watch::pod::WatchedPods,
    k8s::{Data, Error, Kube, text, versioned},
    model::{Group, ReplicaName, backup::LOGIN, name::hash, passwords::entry_name},
    resources,
    sql::{Secret, password_on},
};
use futures::future::{join_all, try_join};
use jiff::Timestamp;
use std::{collections::BTreeMap, time::Duration};

/// How often the operator reads Secrets. An idle group has a reconcile about every 30 s, and each
/// of them has to find that due.
pub const SECRET_READ_INTERVAL: Duration = Duration::from_secs(28);

/// Reads a Secret, and a text that identifies its version. If something is wrong with it, the
/// inner error says so in a sentence.
pub async fn named(
    kube: &Kube,
    group: &Group,
    name: &str,
    keys: &[&str],
) -> Result<Result<(Data, String), String>, Error> {
    with_keys(name, keys, kube.versioned_secret(&group.namespace, name).await)
}

/// What the API server has answered for a Secret.
type Found = Result<Option<(Data, String)>, Error>;

/// Reads these Secrets at the same time, unless this round has read them.
pub async fn in_round<'a>(
    kube: &Kube,
    group: &Group,
    secrets: &LoginSecrets,
    names: Vec<&'a String>,
) -> Vec<Found> {
    let read = async |name: &'a String| {
        secrets.get(kube, &group.namespace, name).await?.map(versioned).transpose()
    };
    let reads = Vec::from_iter(names.into_iter().map(&read));
    join_all(reads).await
}

fn with_keys(
    name: &str,
    keys: &[&str],
    found: Found,
) -> Result<Result<(Data, String), String>, Error> {
    let (secret, at) = match found {
        Ok(Some(found)) => found,
        Ok(None) => return Ok(Err(format!("Secret {name} does not exist"))),
        Err(Error::Refused(why)) => return Ok(Err(why)),
        Err(error) => return Err(error),
    };
    match keys.iter().find(|key| !secret.contains_key(**key)) {
        Some(key) => Ok(Err(format!("Secret {name} has no key {key}"))),
        None => Ok(Ok((secret, at))),
    }
}

/// SQL Server and applications get these keys as they are, so it would not help to decode them
/// here.
fn check_encoding(name: &str, secret: &Data, keys: &[&str]) -> Result<(), String> {
    let Some(key) =
        keys.iter().find(|key| text(secret, key).is_none_or(|text| text.contains('\0')))
    else {
        return Ok(());
    };
    let remedy = match *key {
        CHAIN | KEY => "SQL Server reads only PEM: convert DER with openssl",
        _ => "Windows PowerShell's > writes UTF-16: use --from-literal",
    };
    Err(format!("Secret {name} has no UTF-8 text ({remedy}) in key {key}"))
}

/// The logins whose passwords have a character that nobody types.
pub fn odd_passwords(access: &Access) -> Vec<String> {
    let logins = access.logins.iter().map(|(login, password)| (login.as_str(), password));
    let all = access.sa.iter().map(|password| ("sa", password)).chain(logins);
    all.filter(|(_, password)| password.reveal().contains(['\r', '\n', crate::text::BOM]))
        .map(|(login, _)| login.into())
        .collect()
}

/// What the operator has read from the Secrets of a group.
#[derive(Clone, Default)]
pub struct Read {
    /// `None`: the operator cannot log in with them.
    pub access: Option<Access>,
    /// What is wrong with the Secrets and will not be corrected by itself, in sentences.
    pub wrong: Vec<String>,
    /// Why a pod could not start with them.
    pub unusable: Option<String>,
    /// A Secret that Quorate generates itself is missing or incomplete.
    pub gone: bool,
    /// The version of the TLS Secret, if it is good.
    pub certificate: Option<String>,
    /// The names and versions of the Secrets that the spec names.
    pub named: Vec<(String, String)>,
    /// The history of passwords and certificates was just read, and needs no change.
    pub is_history_stored: bool,
}

impl Read {
    /// Reads a Secret, and notes what is wrong with it. `needed_by` is `None` for one that Quorate
    /// generates.
    async fn secret(
        &mut self,
        kube: &Kube,
        group: &Group,
        name: &str,
        keys: &[&str],
        needed_by: Option<&str>,
    ) -> Result<(Data, String), String> {
        self.note(name, keys, needed_by, kube.versioned_secret(&group.namespace, name).await)
    }

    fn note(
        &mut self,
        name: &str,
        keys: &[&str],
        needed_by: Option<&str>,
        found: Found,
    ) -> Result<(Data, String), String> {
        let found = with_keys(name, keys, found).map(|found| {
            let (secret, version) = found?;
            check_encoding(name, &secret, keys).map(|()| (secret, version))
        });
        let why = match (found, needed_by) {
            (Ok(Ok((secret, version))), _) => {
                self.named.extend(needed_by.map(|_| (name.into(), version.clone())));
                return Ok((secret, version));
            }
            (Ok(Err(why)), None) => {
                self.gone = true;
                return Err(why);
            }
            (Ok(Err(why)), Some(needed_by)) => format!("{why}, which {needed_by} needs"),
            (Err(error), _) => error.to_string(),
        };
        self.wrong.push(why.clone());
        Err(why)
    }

    /// The authorities that pods may use: those that are known, and that of the TLS Secret if it is
    /// good.
    async fn trust(
        &mut self,
        kube: &Kube,
        group: &Group,
        mut trust: Trust,
        wall: Timestamp,
    ) -> Trust {
        let name = resources::server_secret_name(group);
        let is_own = group.pods.tls_secret.is_none();
        let keys: &[&str] = if is_own { &[] } else { &[CHAIN, KEY] };
        let (server, version) =
            match self.secret(kube, group, &name, keys, (!is_own).then_some("spec.tls")).await {
                Ok(found) => found,
                Err(why) => {
                    self.unusable = Some(why);
                    return trust;
                }
            };
        let is_copied =
            || resources::is_copied_authority(group, &text(&server, CA).unwrap_or_default());
        match tls::check(&server, group.replicas.keys().map(|replica| group.host(replica)), wall) {
            Ok(()) => self.certificate = Some(version),
            Err(_) if is_own && is_copied() => {
                self.gone = true;
                self.unusable = Some(format!(
                    "Secret {name} was created for another namespace and is being replaced"
                ));
                return trust;
            }
            Err(why) => {
                let remedy = if is_own { "delete it to regenerate it" } else { "correct it" };
                let why = format!("in Secret {name}, {why}: {remedy}");
                self.wrong.push(why.clone());
                self.unusable = Some(why);
            }
        }
        let certificate = text(&server, CHAIN).unwrap_or_default();
        // If nothing else is known, the authority of a faulty Secret may still be that of the
        // running pods.
        let counts =
            self.certificate.is_some() || trust.is_empty() && tls::end_of(&certificate) > 0;
        let Some(authorities) = tls::authorities(&server).filter(|_| counts) else { return trust };
        let has_format_1 = is_own
            && !server.contains_key(resources::NAMES)
            && resources::more_hosts(group).is_empty();
        let id = hash(certificate.split(BEGIN).nth(1).unwrap_or_default().trim());
        trust.read(KnownCertificate {
            certificate: if has_format_1 && trust.is_provisional() { String::new() } else { id },
            authorities: String::from_utf8_lossy(&authorities).into_owned(),
            ends: if is_own { 0 } else { tls::end_of(&certificate) },
            since: wall.as_second(),
            secret: Some(name),
        });
        trust
    }
}

/// Reads the Secrets with which the operator logs in, which is all that an election needs. `known`
/// is what this process has read before.
pub async fn read_own(kube: &Kube, group: &Group, known: Option<&Access>, wall: Timestamp) -> Read {
    let mut read = Read::default();
    let password = |secret: &Data, key: &str| text(secret, key).map(Secret::new);
    let operator = resources::operator_secret_name(group.name.as_str());
    let ours = read.secret(kube, group, &operator, &["look", "act"], None).await;
    let earlier = match known {
        Some(known) => Ok((known.trust.clone(), known.all_own().cloned().collect())),
        None => try_join(remembered(kube, group), passwords::read(kube, group))
            .await
            .map_err(|error| error.to_string())
            .inspect_err(|why| read.wrong.push(why.clone())),
    };
    let ((ours, ours_at), (earlier, known_passwords)) = match (ours, earlier) {
        (Ok(ours), Ok(earlier)) => (ours, earlier),
        (Err(why), _) | (_, Err(why)) => return Read { unusable: Some(why), ..read },
    };
    let (sa_name, sa_key) = &group.pods.admin_secret;
    let needed_by = (!group.pods.admin_generated).then_some("spec.adminSecret");
    let (sa, sa_at) = match read.secret(kube, group, sa_name, &[sa_key], needed_by).await {
        Ok((secret, at)) => (password(&secret, sa_key), at),
        Err(why) => {
            read.unusable = Some(why);
            (known.and_then(|known| known.sa.clone()), "none".into())
        }
    };
    let trust = read.trust(kube, group, earlier.clone(), wall).await;
    if let (Some(authorities), Some(look), Some(act)) =
        (trust.present(), password(&ours, "look"), password(&ours, "act"))
    {
        let own = OwnPasswords { look, act, admin: password(&ours, "admin") };
        read.is_history_stored =
            known.is_none() && trust == earlier && known_passwords.first() == Some(&own);
        read.access = Some(Access {
            authorities,
            trust,
            earlier: passwords::before(&own, known_passwords),
            own,
            replaced_for: text(&ours, resources::REPLACED_FOR),
            sa,
            logins: BTreeMap::new(),
            version: format!("sa {}; operator {ours_at}", with_key(&sa_at, sa_key)),
            password_versions: BTreeMap::from_iter(resource_version("sa", &sa_at)),
        });
    }
    read
}

/// Adds the passwords of the spec's logins.
pub async fn add_logins(kube: &Kube, group: &Group, secrets: &LoginSecrets, read: &mut Read) {
    let names = group.logins.iter().map(|login| &login.password_secret.0).collect();
    let found = in_round(kube, group, secrets, names).await;
    for (login, found) in group.logins.iter().zip(found) {
        let (name, key) = &login.password_secret;
        let needed_by = (login.name.as_str() != LOGIN).then(|| format!("login {}", login.name));
        let Ok((secret, at)) = read.note(name, &[key], needed_by.as_deref(), found) else {
            secrets.forget(name);
            continue;
        };
        let Some(Access { logins, version, password_versions, .. }) = &mut read.access else {
            return;
        };
        logins.extend(text(&secret, key).map(|text| (login.name.clone(), Secret::new(text))));
        version.push_str(&format!("; {} {}", entry_name(login.name.as_str()), with_key(&at, key)));
        password_versions.extend(needed_by.and(resource_version(login.name.as_str(), &at)));
    }
}

fn resource_version(login: &str, version: &str) -> Option<(String, String)> {
    Some((login.to_owned(), version.split_once('/')?.1.to_owned()))
}

/// Another key of the same Secret is another password. The usual key is left out, as in format 2.
fn with_key(version: &str, key: &str) -> String {
    if key == "password" { version.into() } else { format!("{version}/{key}") }
}

/// The earlier certificates of the servers, as another operator has stored them.
async fn remembered(kube: &Kube, group: &Group) -> Result<Trust, Error> {
    let json = passwords::history(kube, &resources::tls_history(group, "")).await?;
    let mut trust: Trust = serde_json::from_str(&json).unwrap_or_default();
    trust.forget(|held| resources::is_copied_authority(group, &held.authorities));
    Ok(trust)
}

/// Stores the certificates for other operators.
pub async fn store_trust(kube: &Kube, group: &Group, trust: &Trust) -> Result<(), Error> {
    kube.apply(&resources::tls_history(group, &serde_json::to_string(trust)?)).await
}

/// Publishes for clients which authorities signed the certificates that the pods serve.
pub async fn publish(
    kube: &Kube,
    group: &Group,
    access: &Access,
    pods: &WatchedPods,
    sealing_key: Option<String>,
) -> Result<(), Error> {
    let trust = &access.trust;

    if group.pods.tls_secret.is_none() {
        kube.apply(&resources::published_authority(group, &trust.authorities(pods))).await?;
    }
    if let Some(secret) = access.own.admin.as_ref().filter(|_| group.backups.is_asked_for()) {
        let admin =
            |replica: &ReplicaName| password_on(replica.as_str(), secret).reveal().to_string();
        let authorities = trust.authorities(pods);
        kube.apply(&resources::backup::access(group, &authorities, sealing_key, admin)).await?;
    }
    Ok(())
}

/// Public certificates of the instances, as stored in Kubernetes. Fails if the API server does not
/// answer.
pub async fn endpoint_certificates(
    kube: &Kube,
    group: &Group,
) -> Result<BTreeMap<ReplicaName, String>, Error> {
    let secret = resources::own_secret(group, &resources::certificates_name(group));
    let kept = kube.own_secret(&secret).await?.unwrap_or_default();
    let certificate =
        |(name, hex)| Some((ReplicaName::new(name).ok()?, String::from_utf8(hex).ok()?));
    Ok(kept.into_iter().filter_map(certificate).collect())
}
