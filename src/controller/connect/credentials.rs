//! The passwords and certificates with which the operator logs in to the instances of a group.

use super::{
    access::{self, Read, SECRET_READ_INTERVAL},
    instances::{Access, Instances},
    passwords,
    trust::Trust,
};
use crate::{
    controller::{
        runtime::{failures::Failures, requeue::UNDECIDED_RETRY_DELAY},
        shared::Shared,
        watch::{pod::WatchedPod, snapshot::Snapshot},
    },
    decide::observation::{Facts, managed::ManagedFacts},
    k8s::Kube,
    model::{
        Group, Message, ReplicaName,
        name::hash,
        passwords::{OPERATOR, up_to_date},
    },
    sql::{managed::key_files::sealing_key, statement::name::SA},
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::Instant;

/// How often the operator reads the Secrets while something is wrong with them.
const WRONG_SECRET_READ_INTERVAL: Duration = Duration::from_secs(5);
/// An election waits for Secrets only if they are older than any that an idle group can have.
const ELECTION_SECRET_MAX_AGE: Duration = Duration::from_mins(20);

/// The status names an earlier version only while a replica is down.
const MAX_KEPT_VERSIONS: usize = 8;

/// How soon a change of a Secret has to be noticed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Urgency {
    Idle,
    Working,
    /// Clients wait for each reconcile.
    Electing,
    LoginRefused,
}

#[derive(Default)]
pub struct Credentials {
    /// What the Secrets hold.
    access: Option<Arc<Access>>,
    /// When they were read, and for which generation of the spec. `None`: they have to be read.
    read: Option<(Instant, i64)>,
    /// Until this time, an idle group does not reread the Secrets that Quorate generates.
    turn: Option<Instant>,
    /// When all Secrets were last read, including the generated ones.
    read_all: Option<Instant>,
    /// The names and versions of the Secrets that the spec names.
    named: Vec<(String, String)>,
    /// What was wrong with them.
    error: Option<String>,
    /// Why a pod could not start with them.
    unusable: Option<String>,
    /// A Secret that Quorate generates is missing.
    pub lacks_own_secret: bool,
    /// Whether an earlier process has stored the history of passwords and certificates as it is
    /// now.
    is_history_stored: bool,
    /// The Secrets that the spec named for pods at that time.
    checked: ((String, String), Option<String>),
    /// The version of a good TLS Secret, and when it was first read, in seconds since 1970.
    certificate: Option<(String, i64)>,
    /// The hash of the authorities that were published for clients since the Secrets were read.
    published: Option<String>,
    /// The key that seals the logins and jobs in the store, as it was derived last.
    sealing_key: Option<String>,
    /// The passwords that each instance accepted last, until it has received the present ones.
    accepted: BTreeMap<ReplicaName, Arc<Access>>,
    /// For each login, the last earlier versions of its Secret that had the present password.
    same_password: BTreeMap<String, Vec<String>>,
    /// Certificates of the mirroring endpoints, as stored in Kubernetes. `None` until they were
    /// read.
    pub endpoint_certificates: Option<BTreeMap<ReplicaName, String>>,
}

impl Credentials {
    /// Reads the Secrets if that is due. Returns whether a Secret that Quorate generates itself has
    /// to be re-created.
    pub async fn refresh(&mut self, shared: &Shared, group: &Group, urgency: Urgency) -> bool {
        let is_wrong = self.error.is_some() || self.unusable.is_some();
        let is_routine = urgency == Urgency::Idle && !is_wrong;
        let read = self.read.filter(|(_, generation)| *generation == group.generation);
        let age = read
            .and_then(|(at, _)| if is_routine { Some(at) } else { self.read_all })
            .map(|at| at.elapsed());
        let every = match urgency {
            Urgency::LoginRefused => UNDECIDED_RETRY_DELAY,
            _ if is_wrong => WRONG_SECRET_READ_INTERVAL,
            Urgency::Electing => ELECTION_SECRET_MAX_AGE,
            _ => SECRET_READ_INTERVAL,
        };
        if self.access.is_some() && age.is_some_and(|age| age <= every) {
            return false;
        }
        let waits =
            is_routine && age.is_some() && self.turn.is_some_and(|turn| turn > Instant::now());
        if waits && self.named_are_unchanged(&shared.kube, group).await {
            self.read = Some((Instant::now(), group.generation));
            return false;
        }
        let Read { access, wrong, unusable, gone, certificate, named, is_history_stored } =
            access::read(&shared.kube, group, self.access.as_deref(), shared.wall()).await;
        self.read = Some((Instant::now(), group.generation));
        self.read_all = Some(Instant::now());
        self.turn = Some(shared.secret_read_limit.next_turn(self.turn));
        self.named = named;
        self.lacks_own_secret = gone;
        self.is_history_stored = is_history_stored;
        self.unusable = unusable;
        self.checked = (group.pods.admin_secret.clone(), group.pods.tls_secret.clone());
        if self.certificate.as_ref().map(|(version, _)| version) != certificate.as_ref() {
            self.certificate = certificate.map(|version| (version, shared.wall().as_second()));
        }
        self.error = (!wrong.is_empty()).then(|| wrong.join("; "));
        // A missing Secret is not re-created at once if that was just tried.
        let is_missing = gone && self.access.is_some() && age.is_some();
        // If a Secret is gone, the operator goes on with the passwords that it read before.
        if let Some(access) = access {
            // If nothing has changed, the old value stays. Open connections refer to it, so a new
            // one would be a second copy.
            if self.access.as_deref() != Some(&access) {
                self.compare_passwords(&access);
                self.access = Some(Arc::new(access));
            }
            self.published = None;
        }
        is_missing
    }

    fn compare_passwords(&mut self, new: &Access) {
        let Some(old) = &self.access else { return };
        self.same_password.retain(|login, _| old.password(login) == new.password(login));
        for (login, version) in &old.password_versions {
            if old.password(login) == new.password(login)
                && new.password_versions.get(login) != Some(version)
            {
                let versions = self.same_password.entry(login.clone()).or_default();
                versions.insert(0, version.clone());
                versions.truncate(MAX_KEPT_VERSIONS);
            }
        }
    }

    /// Whether this earlier version of a login's Secret is known to have had the present password.
    pub fn is_present(&self, login: &str, version: &str) -> bool {
        self.same_password.get(login).is_some_and(|all| all.iter().any(|known| known == version))
    }

    async fn named_are_unchanged(&self, kube: &Kube, group: &Group) -> bool {
        for (name, known) in &self.named {
            if !matches!(kube.versioned_secret(&group.namespace, name).await, Ok(Some((_, now))) if now == *known)
            {
                return false;
            }
        }
        true
    }

    /// Makes the next reconcile read the Secrets.
    pub fn expire(&mut self) {
        self.read = None;
    }

    /// Every instance has the present passwords, and their Secret has no earlier ones any more.
    pub fn forget_earlier(&mut self) {
        if let Some(access) = &mut self.access {
            Arc::make_mut(access).earlier.clear();
        }
        // A write of the history may have overtaken that step.
        self.is_history_stored = false;
        self.published = None;
    }

    /// Why no pod may be made with the Secrets that this spec names.
    pub fn unusable_for_pods(&self, group: &Group) -> Option<Message> {
        let (admin, tls) = &self.checked;
        if *admin != group.pods.admin_secret || *tls != group.pods.tls_secret {
            return Some("the referenced Secrets have not been read yet".into());
        }
        Some(Message::with_remedy(self.unusable.as_ref()?, "correct that Secret or the spec"))
    }

    /// Whether the TLS Secret is good, and may have been another one when this pod was made.
    pub fn has_newer_certificate(&self, pod: &WatchedPod) -> bool {
        self.certificate
            .as_ref()
            .zip(pod.started)
            .is_some_and(|((_, read), (made, _))| made < *read)
    }

    pub fn odd_passwords(&self) -> Vec<String> {
        self.access.as_deref().map(access::odd_passwords).unwrap_or_default()
    }

    pub fn trust(&self) -> Option<&Trust> {
        self.access.as_ref().map(|access| &access.trust)
    }

    /// The instances of a group, with what the operator needs to log in.
    pub fn instances(&self, shared: &Shared, group: &Arc<Group>, snapshot: &Snapshot) -> Instances {
        let format_1 = snapshot.pods.iter().filter(|(_, pod)| pod.facts.has_format_1);
        Instances {
            format_1: format_1.map(|(name, _)| name.clone()).collect(),
            group: group.clone(),
            older: Arc::new(
                self.trust().map(|trust| trust.older(&snapshot.pods)).unwrap_or_default(),
            ),
            access: self.access.clone().ok_or_else(|| {
                self.unusable.clone().unwrap_or_else(|| "its Secrets do not exist yet".into())
            }),
            credentials: Arc::new(self.accepted.clone()),
            addresses: Arc::new(snapshot.addresses()),
            origins: Arc::new(snapshot.origins()),
            servers: shared.servers.clone(),
            health: shared.health.clone(),
        }
    }

    /// An instance has answered. The passwords that it accepted stay in use until it has received
    /// the present ones.
    pub fn answered(&mut self, replica: &ReplicaName, facts: &Facts) {
        let Some(present) = &self.access else { return };
        let current = up_to_date(&present.version, facts.stored.passwords.as_deref());
        let has_present = current.contains(&OPERATOR) && current.contains(&SA);
        if has_present || !self.accepted.contains_key(replica) {
            self.accepted.insert(replica.clone(), present.clone());
        }
    }

    /// For a group's own reconcile: reports what is wrong with the Secrets, and reads the
    /// certificates of the mirroring endpoints.
    pub async fn review(&mut self, kube: &Kube, group: &Group, failures: &mut Failures) {
        failures.work("reading its Secrets", self.error.clone());
        if self.endpoint_certificates.is_none() {
            let read = access::endpoint_certificates(kube, group).await;
            failures.result("reading its endpoint certificates", &read);
            self.endpoint_certificates = read.ok();
        }
    }

    /// After each time that the Secrets were read, stores the earlier passwords and certificates,
    /// and publishes the CA bundle.
    pub async fn publish(
        &mut self,
        kube: &Kube,
        group: &Group,
        snapshot: &Snapshot,
        managed: &ManagedFacts,
        failures: &mut Failures,
    ) {
        let Some(access) = &self.access else { return };
        // Certificates are read only while a primary serves.
        self.sealing_key = group
            .managed
            .sealing_certificate()
            .and_then(|name| managed.given(name).map(sealing_key).or(self.sealing_key.take()));
        let authorities = access.trust.authorities(&snapshot.pods);
        let authorities = Some(hash(&format!("{authorities}{:?}", self.sealing_key)));
        if group.paused || self.published == authorities {
            return;
        }
        self.published = authorities;
        if !self.is_history_stored {
            let of_passwords = passwords::store(kube, group, access.all_own()).await;
            let of_trust = access::store_trust(kube, group, &access.trust).await;
            failures.result(
                "storing its earlier passwords and certificates",
                &of_passwords.and(of_trust),
            );
        }
        let published =
            access::publish(kube, group, access, &snapshot.pods, self.sealing_key.clone()).await;
        failures.result("publishing its CA bundle", &published);
    }
}
