//! The passwords and certificates with which the operator logs in to the instances of a group.

use super::{
    access::{self, Read, SECRET_READ_INTERVAL},
    instances::{Access, Instances},
    login_secrets::LoginSecrets,
    passwords,
    trust::Trust,
};
use crate::{
    controller::{
        runtime::{background::Housekeeping, failures::Failures, requeue::UNDECIDED_RETRY_DELAY},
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
use futures::future::{OptionFuture, join};
use std::{collections::BTreeMap, future::pending, sync::Arc, time::Duration};
use tokio::{sync::oneshot, time::Instant};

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

/// A read of the Secrets that has not been taken yet.
struct PendingRead {
    /// `None`: the Secrets that the spec names are unchanged, and the others were not due.
    work: Housekeeping<Option<Read>>,
    /// Its first part, without the Secrets of the logins.
    own: Option<oneshot::Receiver<Read>>,
    group: Arc<Group>,
    /// Whether it follows a change, and not the passing of time.
    was_expired: bool,
}

#[derive(Default)]
pub struct Credentials {
    reading: Option<PendingRead>,
    login_secrets: Arc<LoginSecrets>,
    /// When their present round began, and for which generation of the spec.
    round: Option<(Instant, i64)>,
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
    /// Reads the Secrets with which the operator logs in, if that is due. An upgrade needs none of
    /// the applications' passwords.
    pub async fn refresh_own(&mut self, shared: &Shared, group: &Arc<Group>) {
        self.begin(shared, group, Urgency::Working, false);
        self.finish_read(shared, pending()).await;
    }

    pub fn is_reading(&self) -> bool {
        self.reading.is_some()
    }

    /// Begins to read the Secrets if that is due.
    pub fn begin_read(&mut self, shared: &Shared, group: &Arc<Group>, urgency: Urgency) {
        self.begin(shared, group, urgency, true);
    }

    fn begin(&mut self, shared: &Shared, group: &Arc<Group>, urgency: Urgency, with_logins: bool) {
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
        let is_round_over = self.round.is_none_or(|(at, generation)| {
            generation != group.generation || at.elapsed() > every.max(SECRET_READ_INTERVAL)
        });
        let is_fresh = self.access.is_some() && age.is_some_and(|age| age <= every);
        if is_fresh && !is_round_over || self.is_reading() && read.is_some() {
            return;
        }
        self.read = Some((Instant::now(), group.generation));
        if is_round_over {
            self.round = self.read;
            self.login_secrets.begin_round();
        }
        let waits =
            is_routine && age.is_some() && self.turn.is_some_and(|turn| turn > Instant::now());
        let named = waits.then(|| self.named.clone());
        let (kube, wall) = (shared.kube.clone(), shared.wall());
        let (spec, secrets, known) =
            (group.clone(), self.login_secrets.clone(), self.access.clone());
        let (send_own, own) = oneshot::channel();
        let work = Housekeeping::spawn(async move {
            if let Some(named) = named
                && are_unchanged(&kube, &spec, &secrets, &named).await
            {
                return None;
            }
            let mut read = access::read_own(&kube, &spec, known.as_deref(), wall).await;
            if with_logins && read.access.is_some() {
                if known.is_none() {
                    let _ = send_own.send(read.clone());
                }
                access::add_logins(&kube, &spec, &secrets, &mut read).await;
            }
            Some(read)
        });
        let own = self.access.is_none().then_some(own);
        self.reading =
            Some(PendingRead { work, own, group: group.clone(), was_expired: read.is_none() });
    }

    /// A process that cannot log in yet waits for the first part of the read. It can then elect
    /// while the Secrets of the logins are still being read.
    pub async fn await_own_passwords(&mut self) {
        let own = self.reading.as_mut().and_then(|reading| reading.own.take());
        if let Some(Ok(read)) = OptionFuture::from(own).await {
            // Without a version, no password is changed. This one lacks the logins.
            let partial = |access| Arc::new(Access { version: String::new(), ..access });
            self.access = read.access.map(partial);
            self.is_history_stored = read.is_history_stored;
        }
    }

    /// Takes the read that has begun, unless `urgent` ends first. Returns whether a Secret that
    /// Quorate generates itself has to be re-created.
    pub async fn finish_read(&mut self, shared: &Shared, urgent: impl Future<Output = ()>) -> bool {
        let Some(reading) = &mut self.reading else { return false };
        let Some(read) = reading.work.unless(urgent).await else { return false };
        let (Some(PendingRead { group, was_expired, .. }), Some(read)) =
            (self.reading.take(), read)
        else {
            return false;
        };
        let Read { access, wrong, unusable, gone, certificate, named, is_history_stored } = read;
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
        let is_missing = gone && self.access.is_some() && !was_expired;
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

    /// Makes the next reconcile read all Secrets.
    pub fn expire(&mut self) {
        (self.read, self.round) = (None, None);
    }

    /// The same without those of the logins.
    pub fn expire_generated(&mut self) {
        self.read = None;
    }

    /// The same with this one of them.
    pub fn expire_secret(&mut self, name: &str) {
        self.login_secrets.forget(name);
        self.expire_generated();
    }

    /// Every instance has the present passwords, and their Secret has no earlier ones any more.
    pub fn forget_earlier(&mut self) {
        if let Some(access) = &mut self.access {
            Arc::make_mut(access).earlier.clear();
        }
        // A read that runs still has them.
        if self.reading.take().is_some() {
            self.read = None;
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
            login_secrets: self.login_secrets.clone(),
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
        let history = OptionFuture::from((!self.is_history_stored).then(|| {
            let of_passwords = passwords::store(kube, group, access.all_own());
            join(of_passwords, access::store_trust(kube, group, &access.trust))
        }));
        let bundle = access::publish(kube, group, access, &snapshot.pods, self.sealing_key.clone());
        let (history, published) = join(history, bundle).await;
        if let Some((of_passwords, of_trust)) = history {
            let stored = of_passwords.and(of_trust);
            failures.result("storing its earlier passwords and certificates", &stored);
        }
        failures.result("publishing its CA bundle", &published);
    }
}

/// Whether Secrets still have these versions.
async fn are_unchanged(
    kube: &Kube,
    group: &Group,
    secrets: &LoginSecrets,
    known: &[(String, String)],
) -> bool {
    let names = known.iter().map(|(name, _)| name).collect();
    let found = access::in_round(kube, group, secrets, names).await;
    let mut pairs = found.iter().zip(known);
    pairs.all(|(found, (_, known))| matches!(found, Ok(Some((_, now))) if now == known))
}
