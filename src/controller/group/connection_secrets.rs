//! Keeps the Secrets from which applications connect (docs/guides/clients.md). No plan depends on
//! them, so that happens in the background.

use crate::{
    api::AvailabilityGroup,
    controller::{
        connect::{access::SECRETS, instances::Access},
        readers::{ReadContext, Reader},
        runtime::background::{BRIEF, Background},
        shared::Shared,
    },
    decide::desired,
    k8s::{Error, Kube},
    model::{Group, GroupName, GroupRole, Login, group::ConnectionSecret, name::hash},
    resources::{self, GROUP, PASSWORD, connection},
};
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt as _;
use std::{collections::BTreeSet, sync::Arc};

const TITLE: &str = "writing its connection Secrets";

#[derive(Default)]
pub struct ConnectionSecrets {
    /// The names that have left the spec and are yet to be deleted. `None`: the status has them.
    known: Option<BTreeSet<String>>,
    /// Changes when the Secrets have to.
    inputs: String,
    /// The names that needed deleting and do so no longer, and the first error.
    work: Background<(Vec<String>, Option<String>)>,
}

impl Reader for ConnectionSecrets {
    fn is_due(&self) -> bool {
        self.work.is_due(SECRETS)
    }

    async fn read(&mut self, context: ReadContext<'_>) {
        let ReadContext { observation, failures, shared, object, instances, snapshot, .. } =
            context;
        let group = &instances.group;
        let stored = || object.status.iter().flat_map(|it| it.connection_secrets.clone()).collect();
        let known = self.known.get_or_insert_with(stored);
        known.extend(listed(group).map(|(_, secret)| secret.name.clone()));
        observation.connection_secrets.clone_from(known);
        let works = !known.is_empty() && !group.paused && !group.failover_only;
        let Some(access) = instances.access.as_ref().ok().filter(|_| works) else {
            self.work = Background::default();
            return failures.work(TITLE, None);
        };
        let services = desired::traffic_name(observation).unwrap_or(&group.name).clone();
        let authorities = access.trust.authorities(&snapshot.pods);
        let stored = observation.primary().and_then(|it| it.stored.passwords.as_ref());
        let are_passwords_set = stored == Some(&access.version);
        let has_users = has_users(object);
        let inputs = (
            group.generation,
            &access.version,
            &services,
            &authorities,
            are_passwords_set,
            has_users,
        );
        let inputs = hash(&format!("{inputs:?}"));
        if !self.work.is_running() && std::mem::replace(&mut self.inputs, inputs.clone()) != inputs
        {
            self.work.expire();
        }
        let work = || {
            let writer = SecretWriter {
                kube: shared.kube.clone(),
                group: group.clone(),
                access: access.clone(),
                groups: groups_beside(shared, group),
                new_passwords: listed(group)
                    .map(|_| resources::password(&(shared.random)()))
                    .collect(),
                services,
                authorities,
                are_passwords_set,
                has_users,
            };
            writer.run(known.clone())
        };
        match context.is_steady {
            true => self.work.ask_and_wait(SECRETS, BRIEF, work).await,
            false => self.work.ask(SECRETS, work).await,
        }
        if let Some((gone, error)) = self.work.take() {
            known.retain(|name| !gone.contains(name));
            failures.work(TITLE, error);
        }
    }
}

fn listed(group: &Group) -> impl Iterator<Item = (&Login, &ConnectionSecret)> {
    group.logins.iter().filter_map(|login| Some((login, login.connection.as_ref()?)))
}

/// Whether applications belong on a group. A stage and its production may name the same Secret.
fn has_users(object: &AvailabilityGroup) -> bool {
    let status = object.status.as_ref();
    let has_data = status.is_some_and(|it| it.databases.iter().any(|database| database.known));
    !matches!(status.and_then(|it| it.role), Some(GroupRole::Stage | GroupRole::Retired))
        && (has_data || object.spec.stage_of.is_none())
}

/// Another group of the namespace.
struct GroupBeside {
    name: String,
    has_users: bool,
    /// The Secrets that its logins name.
    secrets: Vec<String>,
}

fn groups_beside(shared: &Shared, group: &Group) -> Vec<GroupBeside> {
    let all = shared.stores.groups.within(&group.namespace, |_| true);
    let beside = all.iter().filter_map(|it| it.parse()).map(|guarded| {
        let object = guarded.0.as_ref().ok();
        let secrets = object.iter().flat_map(|it| &it.spec.logins).flat_map(|login| {
            login
                .password_secret
                .iter()
                .map(|it| it.name.clone())
                .chain(login.connection_secret.clone())
        });
        GroupBeside {
            name: guarded.name_any(),
            has_users: object.is_none_or(has_users),
            secrets: secrets.collect(),
        }
    });
    beside.filter(|it| it.name != group.name.as_str()).collect()
}

struct SecretWriter {
    kube: Kube,
    group: Arc<Group>,
    access: Arc<Access>,
    groups: Vec<GroupBeside>,
    /// One for each listed Secret, in case it has none.
    new_passwords: Vec<String>,
    services: GroupName,
    authorities: String,
    /// Whether the primary has the passwords of `access`.
    are_passwords_set: bool,
    has_users: bool,
}

impl SecretWriter {
    async fn run(self, mut unlisted: BTreeSet<String>) -> Option<(Vec<String>, Option<String>)> {
        let mut errors = Vec::new();
        for ((login, secret), new_password) in listed(&self.group).zip(&self.new_passwords) {
            unlisted.remove(&secret.name);
            errors.extend(self.write(login, secret, new_password).await.err());
        }
        let mut gone = Vec::new();
        for name in unlisted {
            // It may have the only copy of a password that is still in use.
            let is_needed = self.group.logins.iter().any(|it| it.password_secret.0 == name)
                || self.groups.iter().any(|it| it.secrets.contains(&name));
            let unwanted = resources::own_secret(&self.group, &name);
            match if is_needed { Ok(()) } else { self.kube.remove(&unwanted).await } {
                Ok(()) => gone.push(name),
                Err(error) => errors.push(error),
            }
        }
        Some((gone, errors.first().map(ToString::to_string)))
    }

    async fn write(
        &self,
        login: &Login,
        wanted: &ConnectionSecret,
        new_password: &str,
    ) -> Result<(), Error> {
        let live = self.kube.get::<Secret>(&self.group.namespace, &wanted.name).await?;
        if let Some(live) = &live
            && !self.may_write(live)?
        {
            return Ok(());
        }
        let present = live.as_ref().and_then(|it| it.data.as_ref()?.get(PASSWORD));
        let present = present.map(|it| str::from_utf8(&it.0)).transpose().map_err(|_| {
            Error::Refused(format!("the password in Secret {} is not UTF-8 text", wanted.name))
        })?;
        let present = present.filter(|it| !it.is_empty());
        let given = self.access.logins.get(&login.name).map(|it| it.reveal());
        let password = match login.password_secret.0 == wanted.name {
            true => present.or(Some(new_password)),
            // SQL Server may refuse a new one, and the old one then still works.
            false if self.are_passwords_set => given.or(present),
            false => present.or(given),
        };
        let Some(password) = password else { return Ok(()) };
        let secret = connection::secret(
            &self.group,
            &self.services,
            (&login.name, wanted),
            password,
            &self.authorities,
        );
        self.kube.apply_over(&secret, live.as_ref()).await
    }

    /// The Secret goes with the users, from production to its stage and back, and keeps its
    /// password.
    fn may_write(&self, live: &Secret) -> Result<bool, Error> {
        let name = live.name_any();
        let owner =
            live.labels().get(GROUP).filter(|_| live.type_.as_deref() == Some(connection::TYPE));
        let Some(owner) = owner else {
            return Err(Error::Refused(format!(
                "Secret {name} exists, and is not a connection Secret of Quorate; choose another \
                 connectionSecret, and name this one as passwordSecret"
            )));
        };
        match self.groups.iter().find(|it| it.name == *owner) {
            None => Ok(true),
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
