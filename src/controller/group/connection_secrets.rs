//! The Secrets from which applications connect (docs/guides/clients.md).
//!
//! A background task compares each Secret with its desired content, and the plan gets a write for
//! each Secret that differs. The write reads the Secret again first. A new password goes into the
//! connection strings only after the primary has accepted it.

use crate::{
    api::AvailabilityGroup,
    controller::{
        connect::{instances::Access, login_secrets::LoginSecrets},
        readers::{ReadContext, Reader},
        runtime::background::{Background, MINIMAL_WAIT_TIMEOUT, QUERY_WAIT_TIMEOUT},
        shared::Shared,
    },
    decide::{desired, role, versions},
    k8s::{Error, Kube},
    model::{
        Group, GroupName, GroupRole, Login, LoginName,
        group::ConnectionSecret,
        name::hash,
        passwords::{login_of, up_to_date},
    },
    resources::{self, GROUP, PASSWORD, connection},
};
use futures::future::join_all;
use k8s_openapi::{ByteString, api::core::v1::Secret};
use kube::ResourceExt as _;
use serde_json::{Value, json};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, LazyLock},
    time::Duration,
};

#[derive(Default)]
pub struct ConnectionSecrets {
    /// The names of the connection Secrets in the spec, and of those that were removed from the
    /// spec but not deleted yet. `None`: not loaded from the status yet.
    known: Option<BTreeSet<String>>,
    /// A hash of all inputs of the connection Secrets. A change triggers a new comparison.
    inputs: String,
    /// The Services and the role for which the Secrets were read.
    place: Option<String>,
    /// The round of reads that was compared last.
    round: u64,
    /// The names of the connection Secrets whose content was outdated at the last comparison with
    /// these inputs.
    outdated: Background<BTreeSet<String>>,
    /// Writes the outdated connection Secrets in this reconcile. `None`: no Secret is outdated.
    pub writer: Option<Arc<SecretWriter>>,
}

impl Reader for ConnectionSecrets {
    fn is_due(&self) -> bool {
        self.outdated.is_running()
    }

    async fn read(&mut self, context: ReadContext<'_>) {
        let ReadContext { observation, shared, object, instances, snapshot, .. } = context;
        let group = &instances.group;
        let stored =
            || object.status.iter().flat_map(|status| status.connection_secrets.clone()).collect();
        let known = self.known.get_or_insert_with(stored);
        known.extend(listed(group).map(|(_, secret)| secret.name.clone()));
        observation.connection_secrets.clone_from(known);
        self.writer = None;
        let access = match &instances.access {
            Ok(access) if !known.is_empty() && !group.paused && !group.failover_only => access,
            _ => return self.outdated = Background::default(),
        };
        let unused = unused(shared, group, known);
        // A Secret that was renamed keeps a generated password until the new one has it.
        let lacks_password = |(login, secret): (&Login, &ConnectionSecret)| {
            login.password_secret.0 == secret.name && !access.logins.contains_key(&login.name)
        };
        if !listed(group).any(lacks_password) {
            observation.upkeep.unused_secrets.clone_from(&unused);
        }

        // A restore waits for its logins, and they wait for their generated passwords.
        let is_restored = versions::is_restored_for_users(observation);
        let traffic_name =
            desired::traffic_name(observation).or(group.database_name().filter(|_| is_restored));
        let services = traffic_name.unwrap_or(&group.name).clone();
        let authorities = access.trust.authorities(&snapshot.pods);
        let stored = observation.primary().and_then(|facts| facts.stored.passwords.as_deref());
        let accepted: BTreeSet<_> =
            up_to_date(&access.version, stored).into_iter().filter_map(login_of).collect();
        let is_restoring_stage =
            group.stage_of.is_some() && observation.running_cutover().is_some();
        let has_users = is_restored
            || has_users(object)
                && !versions::withholds_services(observation)
                && !is_restoring_stage;
        let is_stage = desired::awaits_upgrade(observation)
            || object.status.as_ref().is_some_and(|status| status.role == Some(GroupRole::Stage));
        // A restore has yet to show whether this group gets the Services of the database's name. An
        // application that started now would keep the host of the group's own.
        let lacks_host = group.database_name().is_some()
            && traffic_name.is_none()
            && !is_stage
            && matches!(role::of(observation), GroupRole::Production | GroupRole::Follower);
        let secrets = &instances.login_secrets;
        let place = format!("{:?}", (&services, has_users, lacks_host, is_stage));
        // When users move, another group may just have written the Secrets.
        if self.place.replace(place.clone()).is_some_and(|before| before != place) {
            secrets.begin_round();
        }
        if self.round != secrets.round() {
            self.round = secrets.round();
            self.outdated.expire();
        }
        let inputs = (group.generation, &access.version, place, &authorities, &accepted);
        let inputs = hash(&format!("{inputs:?}"));
        if self.inputs != inputs {
            self.inputs = inputs;
            self.outdated = Background::default();
        }
        let has_readers = !observation.routed.readable.is_empty();
        let writer = LazyLock::new(|| {
            Arc::new(SecretWriter {
                kube: shared.kube.clone(),
                group: group.clone(),
                access: access.clone(),
                secrets: secrets.clone(),
                groups: groups_beside(shared, group),
                services,
                authorities,
                accepted,
                has_users,
                is_stage,
                lacks_host,
                has_readers,
                former: unused,
            })
        });
        let compare = || Arc::clone(&writer).outdated();
        let timeout = if context.is_steady { QUERY_WAIT_TIMEOUT } else { MINIMAL_WAIT_TIMEOUT };
        self.outdated.ask_and_wait(Duration::MAX, timeout, compare).await;
        if self.outdated.get().is_none() || lacks_host {
            let names = listed(group).map(|(_, secret)| secret.name.clone());
            observation.upkeep.unread_secrets.extend(names);
        }
        if let Some(outdated) = self.outdated.get().filter(|names| !names.is_empty()) {
            observation.upkeep.outdated_secrets.clone_from(outdated);
            self.writer = Some(Arc::clone(&writer));
        }
    }
}

impl ConnectionSecrets {
    pub fn written(&mut self, name: &str) {
        if let Some(outdated) = self.outdated.get_mut() {
            outdated.remove(name);
        }
    }

    pub fn deleted(&mut self, name: &str) {
        if let Some(known) = &mut self.known {
            known.remove(name);
        }
    }
}

fn listed(group: &Group) -> impl Iterator<Item = (&Login, &ConnectionSecret)> {
    group.logins.iter().filter_map(|login| Some((login, login.connection.as_ref()?)))
}

/// The connection Secrets that were removed from the spec and may be deleted. A Secret that some
/// login still refers to may hold the only copy of a password, so it is kept, and removed from
/// `known`.
fn unused(shared: &Shared, group: &Group, known: &mut BTreeSet<String>) -> BTreeSet<String> {
    let mut unused = known.clone();
    for (_, secret) in listed(group) {
        unused.remove(&secret.name);
    }
    if unused.is_empty() {
        return unused;
    }
    let own = group.logins.iter().map(|login| login.password_secret.0.clone());
    let of_others = groups_beside(shared, group).into_iter().flat_map(|other| other.secrets);
    for name in own.chain(of_others) {
        if unused.remove(&name) {
            known.remove(&name);
        }
    }
    unused
}

/// Whether applications should connect to this group, which is not so for a stage or a retired
/// group. If a stage and production name the same connection Secret, this decides which group
/// writes it.
fn has_users(object: &AvailabilityGroup) -> bool {
    let status = object.status.as_ref();
    let has_data =
        status.is_some_and(|status| status.databases.iter().any(|database| database.known));
    !matches!(status.and_then(|status| status.role), Some(GroupRole::Stage | GroupRole::Retired))
        && (has_data || object.spec.stage_of.is_none())
}

/// Another group of the namespace.
struct GroupBeside {
    name: String,
    has_users: bool,
    /// The Secrets that the other group's logins name.
    secrets: Vec<String>,
    /// Those of them that are connection Secrets.
    connections: Vec<String>,
    /// The connection Secrets in which its generated passwords are, by login.
    generated: BTreeMap<String, String>,
}

fn groups_beside(shared: &Shared, group: &Group) -> Vec<GroupBeside> {
    let all = shared.stores.groups.within(&group.namespace, |_| true);
    let beside = all.iter().filter_map(|watched| watched.parse()).map(|guarded| {
        let object = guarded.0.as_ref().ok();
        let logins = object.iter().flat_map(|object| &object.spec.logins);
        let passwords =
            logins.clone().filter_map(|login| Some(login.password_secret.as_ref()?.name.clone()));
        let connections = logins.clone().filter_map(|login| login.connection_secret.clone());
        let generated = logins.filter(|login| login.password_secret.is_none());
        GroupBeside {
            secrets: passwords.chain(connections.clone()).collect(),
            connections: connections.collect(),
            generated: generated
                .filter_map(|login| Some((login.name.clone(), login.connection_secret.clone()?)))
                .collect(),
            name: guarded.name_any(),
            has_users: object.is_none_or(has_users),
        }
    });
    beside.filter(|other| other.name != group.name.as_str()).collect()
}

pub struct SecretWriter {
    kube: Kube,
    group: Arc<Group>,
    access: Arc<Access>,
    secrets: Arc<LoginSecrets>,
    groups: Vec<GroupBeside>,
    services: GroupName,
    authorities: String,
    /// The logins whose current password, as given in `access`, is already set on the primary.
    accepted: BTreeSet<LoginName>,
    has_users: bool,
    /// Whether the group waits for the switch of an upgrade.
    is_stage: bool,
    /// Whether it is not known yet to which Service the Secrets have to lead.
    lacks_host: bool,
    /// Whether Service `-ro` has an endpoint now.
    has_readers: bool,
    /// The connection Secrets that have left the spec.
    former: BTreeSet<String>,
}

impl SecretWriter {
    /// The names of the connection Secrets that have to be rewritten. A Secret that cannot be
    /// compared is included, so that its write hits the same error and reports it.
    async fn outdated(self: Arc<Self>) -> Option<BTreeSet<String>> {
        let checks = listed(&self.group).map(|(login, secret)| self.is_current(login, secret));
        let checks = Vec::from_iter(checks);
        let answers = join_all(checks).await;
        let outdated = listed(&self.group).zip(answers).filter(|(_, answer)| *answer != Ok(true));
        Some(outdated.map(|((_, secret), _)| secret.name.clone()).collect())
    }

    async fn is_current(&self, login: &Login, secret: &ConnectionSecret) -> Result<bool, Error> {
        let live = self.secrets.get(&self.kube, &self.group.namespace, &secret.name).await?;
        let _permit = self.secrets.calls.acquire().await;
        if self.password_to_follow(login, secret, live.as_ref()).await?.is_some() {
            return Ok(false);
        }
        // "new" is a placeholder password. It is used only for a Secret that has no password, and
        // such a Secret is outdated in any case.
        let Some(wanted) = self.wanted(login, secret, live.as_ref(), "new")? else {
            return Ok(true);
        };
        Ok(live.is_some_and(|live| Kube::is_applied(&wanted, &live)))
    }

    /// Creates or updates the connection Secret `name`. `new_password` is used only if this Secret
    /// is also the login's password Secret, and neither it nor a former one has a password.
    pub async fn write(&self, name: &str, new_password: &str) -> Result<(), Error> {
        let Some((login, secret)) = listed(&self.group).find(|(_, secret)| secret.name == name)
        else {
            return Ok(());
        };
        let former = self.former_secret(login).await;
        let _permit = self.secrets.calls.acquire().await;
        let live = self.kube.get::<Secret>(&self.group.namespace, name).await?;
        let former = if live.is_none() { former? } else { None };
        let password = former.as_ref().and_then(connection::password_in_strings);
        let database = self.database(login, secret, live.as_ref().or(former.as_ref()));
        let secret = &ConnectionSecret { database, ..secret.clone() };
        let password = password.as_deref().unwrap_or(new_password);
        let Some(mut wanted) = self.wanted(login, secret, live.as_ref(), password)? else {
            return Ok(());
        };
        if let Some(password) = self.password_to_follow(login, secret, live.as_ref()).await? {
            wanted = self.content(login, secret, live.as_ref(), &password);
        }
        self.kube.apply_over(&wanted, live.as_ref()).await
    }

    /// The generated password that this login has on production, if this group is a stage whose
    /// own connection Secret has another one. Clients that move with the name keep their password.
    async fn password_to_follow(
        &self,
        login: &Login,
        secret: &ConnectionSecret,
        live: Option<&Secret>,
    ) -> Result<Option<String>, Error> {
        let stage_of = self.group.stage_of.as_ref().filter(|_| self.is_stage);
        let production = stage_of.and_then(|stage_of| {
            self.groups.iter().find(|other| other.name == stage_of.group.as_str())
        });
        let name = production.and_then(|other| other.generated.get(login.name.as_str()));
        let is_own = login.password_secret.0 == secret.name;
        let Some(name) = name.filter(|name| is_own && **name != secret.name) else {
            return Ok(None);
        };
        let its = self.kube.get::<Secret>(&self.group.namespace, name).await?;
        let password = its.as_ref().and_then(connection::password_in_strings);
        Ok(password
            .filter(|password| live.and_then(|live| text_of(live, PASSWORD)) != Some(password)))
    }

    /// A group that only holds the Services of a new name until its upgrade switches puts that name
    /// into the Secrets that move with the users, and into no other.
    fn content(
        &self,
        login: &Login,
        secret: &ConnectionSecret,
        live: Option<&Secret>,
        password: &str,
    ) -> Value {
        let moves = self.group.database_name().is_some()
            || self.groups.iter().any(|other| other.connections.contains(&secret.name));
        let services = if moves { &self.services } else { &self.group.name };
        let login = (&login.name, secret);
        // In a group that grows from one replica, readers stay until a secondary takes them.
        let are_on_primary = live.is_some_and(connection::sends_readers_to_primary);
        let to_secondary = connection::has_readable_secondary(&self.group)
            && (self.has_readers || !are_on_primary);
        connection::secret(&self.group, services, login, password, &self.authorities, to_secondary)
    }

    /// The connection Secret that this login had under another name.
    async fn former_secret(&self, login: &Login) -> Result<Option<Secret>, Error> {
        for name in &self.former {
            let live = self.secrets.get(&self.kube, &self.group.namespace, name).await?;
            let is_own = |live: &Secret| {
                live.labels().get(GROUP).is_some_and(|owner| owner == self.group.name.as_str())
                    && text_of(live, connection::USERNAME) == Some(login.name.as_str())
            };
            if let Some(live) = live.filter(is_own) {
                return Ok(Some(live));
            }
        }
        Ok(None)
    }

    /// The database in a Secret stays as long as the login has it, in whatever order the spec lists
    /// them.
    fn database(&self, login: &Login, secret: &ConnectionSecret, live: Option<&Secret>) -> String {
        let mut names: Vec<_> = login.databases.keys().collect();
        if names.is_empty() {
            names.extend(self.group.databases.iter().map(|database| &database.name));
        }
        let present = live.and_then(|live| text_of(live, connection::DATABASE));
        let kept = present.filter(|present| names.iter().any(|name| name.as_str() == *present));
        kept.unwrap_or(&secret.database).into()
    }

    /// The desired content of a connection Secret. `None`: the Secret belongs to another group, or
    /// its host or its password is not known.
    fn wanted(
        &self,
        login: &Login,
        secret: &ConnectionSecret,
        live: Option<&Secret>,
        new_password: &str,
    ) -> Result<Option<Value>, Error> {
        let may_write = match live {
            Some(live) => self.may_write(live)?,
            None => self.may_create(&secret.name),
        };
        if !may_write || self.lacks_host {
            return Ok(None);
        }
        let secret =
            &ConnectionSecret { database: self.database(login, secret, live), ..secret.clone() };
        let present = live.and_then(|live| live.data.as_ref()?.get(PASSWORD));
        let present = present.map(|bytes| str::from_utf8(&bytes.0)).transpose().map_err(|_| {
            Error::Refused(format!("the password in Secret {} is not UTF-8 text", secret.name))
        })?;
        let present = present.filter(|password| !password.is_empty());
        let given = self.access.logins.get(&login.name).map(|password| password.reveal());
        let is_accepted = self.accepted.contains(&login.name);
        let with = |password: &str| self.content(login, secret, live, password);
        // The Secret keeps the old password until the primary has accepted the new one, because SQL
        // Server may refuse the new password.
        if login.password_secret.0 != secret.name {
            let password = if is_accepted { given.or(present) } else { present.or(given) };
            return Ok(password.map(with));
        }
        let Some(typed) = present else { return Ok(Some(with(new_password))) };
        match live.and_then(connection::password_in_strings) {
            Some(old) if !is_accepted || given != present => {
                let kept = json!({ "data": { PASSWORD: ByteString(typed.into()) } });
                Ok(Some(resources::merged(with(&old), kept)))
            }
            _ => Ok(Some(with(typed))),
        }
    }

    /// A stage or a retired group creates no Secret that another group names, because applications
    /// would get its host.
    fn may_create(&self, name: &String) -> bool {
        self.has_users || !self.groups.iter().any(|other| other.secrets.contains(name))
    }

    /// Whether this group may write an existing Secret. In a staged upgrade, the Secret moves with
    /// the applications from production to the stage and back, and keeps its password.
    fn may_write(&self, live: &Secret) -> Result<bool, Error> {
        let name = live.name_any();
        let Some(owner) = live.labels().get(GROUP) else { return Err(not_ours(&name)) };
        if live.type_.as_deref() != Some(connection::TYPE) {
            return Err(not_ours(&name));
        }
        match self.groups.iter().find(|other| other.name == *owner) {
            None => Ok(self.has_users || owner == self.group.name.as_str()),
            Some(other) if other.has_users && self.has_users && other.secrets.contains(&name) => {
                Err(Error::Refused(format!(
                    "Secret {name} leads clients to AvailabilityGroup {owner}; choose another \
                     connectionSecret"
                )))
            }
            Some(_) => Ok(self.has_users),
        }
    }
}

fn text_of<'a>(secret: &'a Secret, key: &str) -> Option<&'a str> {
    str::from_utf8(&secret.data.as_ref()?.get(key)?.0).ok()
}

fn not_ours(name: &str) -> Error {
    Error::Refused(format!(
        "Secret {name} exists, and is not a connection Secret of Quorate; choose another \
         connectionSecret, and name this one as passwordSecret"
    ))
}
