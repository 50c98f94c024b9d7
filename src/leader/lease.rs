//! The loop that acquires, renews and releases the Lease. It writes with PUT and `resourceVersion`,
//! and each call has a deadline.

use super::{
    Permit, Permits,
    rules::{self, LONG, LeaseFacts, Move, RETRY_PERIOD, SHORT, Validity},
};
use jiff::Timestamp;
use k8s_openapi::{
    api::coordination::v1::{Lease, LeaseSpec},
    apimachinery::pkg::apis::meta::v1::{MicroTime, ObjectMeta},
};
use kube::{Api, Client, api::PostParams};
use std::time::Duration;
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};

/// Time limit for each write to the API server. Some API servers answer only after two seconds, and
/// a leader needs time for three calls before its last renewal expires.
const LEASE_WRITE_TIMEOUT: Duration = Duration::from_secs(3);

/// Time limit for a read. From Kubernetes 1.38 on, the API server waits three seconds for a watch
/// cache that lags, and only then asks etcd ("Kubernetes API Concepts").
const LEASE_READ_TIMEOUT: Duration = Duration::from_millis(4_500);

/// Time limit for releasing the Lease, so that a process that is stopped hands over within two
/// seconds.
const LEASE_RELEASE_TIMEOUT: Duration = Duration::from_millis(1_500);

/// Pause before the operator repeats a call that failed or was overtaken by another write.
const LEASE_RETRY_DELAY: Duration = Duration::from_millis(200);

/// A call that takes longer, or fails, shows a slow API server.
const SLOW_CALL_THRESHOLD: Duration = Duration::from_millis(500);
/// After such a call, a leader writes long Leases for this time.
const LONG_LEASE_PERIOD: Duration = Duration::from_secs(30);

/// Why the Lease loop ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The process was asked to stop. It has released the Lease if it held it and the API server
    /// answered.
    Released,
    /// The process lost its leadership, or cannot be sure of its last renewal. It has to end.
    Lost,
}

/// A process that wants to lead.
pub struct Candidate {
    api: Api<Lease>,
    name: String,
    me: String,
    sender: watch::Sender<Option<Permit>>,
    lease: Option<Lease>,
    sighted: Option<(LeaseFacts, Instant)>,
    /// While it leads: when it gives up unless it has renewed the Lease. Its permit may end
    /// earlier.
    leading: Option<Instant>,
    /// When the last slow call ended.
    slow: Option<Instant>,
    /// The API server refused the last call for lack of a right.
    forbidden: bool,
    /// The refusal that was logged last: each one is logged once.
    logged: String,
    allowed: Box<dyn Fn(bool) + Send + Sync>,
}

impl Candidate {
    /// Creates a candidate `me` for the Lease `name`, and the source of the permits that it will
    /// grant.
    pub fn new(client: Client, namespace: &str, name: &str, me: &str) -> (Self, Permits) {
        let (sender, receiver) = watch::channel(None);
        let candidate = Self {
            api: Api::namespaced(client, namespace),
            name: name.into(),
            me: me.into(),
            sender,
            lease: None,
            sighted: None,
            leading: None,
            slow: None,
            forbidden: false,
            logged: String::new(),
            allowed: Box::new(|_| ()),
        };
        (candidate, Permits(receiver))
    }

    /// Sets a callback that reports, from the first call on, whether the API server allows
    /// this process to use the Lease.
    #[must_use]
    pub fn on_access(self, allowed: impl Fn(bool) + Send + Sync + 'static) -> Self {
        Self { allowed: Box::new(allowed), ..self }
    }

    /// Runs until `stop` or until leadership is lost. The permit ends with it.
    pub async fn run(mut self, stop: impl Future<Output = ()>) -> End {
        let end = tokio::select! {
            biased;
            () = stop => End::Released,
            () = self.take_turns() => End::Lost,
        };
        self.sender.send_replace(None);
        if end == End::Released && self.leading.is_some() {
            self.release().await;
        }
        end
    }

    /// Ends when leadership is lost.
    async fn take_turns(&mut self) {
        while let Some(pause) = self.turn().await {
            (self.allowed)(!self.forbidden);
            sleep(pause).await;
        }
    }

    /// Reads or renews the Lease once. Returns the pause before the next turn, or `None` when
    /// leadership is lost.
    async fn turn(&mut self) -> Option<Duration> {
        if self.leading.is_some_and(|until| until <= Instant::now()) {
            return None;
        }
        if self.lease.is_none() && !self.read().await {
            return Some(self.pause());
        }
        let observed = self.lease.as_ref().map(observe);
        let sighted = self.sight(observed.as_ref());
        match rules::evaluate(
            observed.as_ref(),
            &self.me,
            self.leading.is_some(),
            sighted,
            self.was_fast_for(SHORT.lease),
        ) {
            Move::Wait(_) | Move::Acquire if self.leading.is_some() => None,
            Move::Wait(pause) => {
                self.lease = None;
                Some(pause)
            }
            Move::Acquire => {
                Some(self.write(observed.map_or(0, |observed| observed.term + 1)).await)
            }
            Move::Renew => Some(self.write(observed.map_or(0, |observed| observed.term)).await),
        }
    }

    fn pause(&self) -> Duration {
        match self.leading {
            Some(until) => RETRY_PERIOD.min(until.saturating_duration_since(Instant::now())),
            None => RETRY_PERIOD,
        }
    }

    /// Reads the Lease. A leader does so only after a conflict or a lost answer.
    async fn read(&mut self) -> bool {
        let asked = Instant::now();
        let answer = timeout(LEASE_READ_TIMEOUT, self.api.get_opt(&self.name)).await;
        self.note_speed(asked, matches!(answer, Ok(Ok(_))));
        match answer {
            Ok(Ok(lease)) => {
                (self.lease, self.forbidden) = (lease, false);
                true
            }
            Ok(Err(error)) => {
                self.note_error(&error);
                false
            }
            Err(_) => false,
        }
    }

    fn note_speed(&mut self, asked: Instant, is_answered: bool) {
        if !is_answered || asked.elapsed() > SLOW_CALL_THRESHOLD {
            self.slow = Some(Instant::now());
        }
    }

    fn was_fast_for(&self, time: Duration) -> bool {
        self.slow.is_none_or(|slow| slow.elapsed() >= time)
    }

    /// Logs a missing right as an error, because it does not appear by itself: the user has to
    /// grant it.
    fn note_error(&mut self, error: &kube::Error) {
        let kube::Error::Api(status) = error else { return };
        self.forbidden = status.is_forbidden();
        if self.forbidden && self.logged != status.message {
            tracing::error!(%error, "no permission to use the leader Lease: apply the Role for \
                                     this operator version");
            self.logged.clone_from(&status.message);
        }
    }

    /// How long this process has observed the same holder and the same renewal.
    fn sight(&mut self, observed: Option<&LeaseFacts>) -> Duration {
        let Some(observed) = observed else { return Duration::ZERO };
        match &self.sighted {
            Some((before, since)) if before == observed => since.elapsed(),
            _ => {
                self.sighted = Some((observed.clone(), Instant::now()));
                Duration::ZERO
            }
        }
    }

    /// Writes the name of this process into the Lease. The permit counts from before the request,
    /// so that it expires before the Lease does. Returns the pause before the next turn.
    async fn write(&mut self, term: i32) -> Duration {
        let asked = Instant::now();
        let validity = if self.was_fast_for(LONG_LEASE_PERIOD) { SHORT } else { LONG };
        let until = asked + validity.permit;
        // A shorter Lease may take effect although its answer is lost.
        self.sender.send_modify(|permit| {
            permit.iter_mut().for_each(|permit| permit.until = permit.until.min(until))
        });
        self.lease = self.put(&self.next(&self.me, term, validity)).await;
        self.note_speed(asked, self.lease.is_some());
        if self.lease.is_none() {
            return if self.leading.is_some() {
                LEASE_RETRY_DELAY.min(self.pause())
            } else {
                RETRY_PERIOD
            };
        }
        self.leading = Some(asked + LONG.permit);
        self.sender.send_replace(Some(Permit { term, until }));
        RETRY_PERIOD.saturating_sub(asked.elapsed())
    }

    /// Returns the Lease as it was written. `None`: it has to be read again, because another
    /// process may have written in between, or this write may have succeeded although its answer
    /// was lost.
    async fn put(&mut self, lease: &Lease) -> Option<Lease> {
        let params = PostParams::default();
        let call = async {
            match lease.metadata.resource_version {
                Some(_) => self.api.replace(&self.name, &params, lease).await,
                None => self.api.create(&params, lease).await,
            }
        };
        // Within a short permit there has to be time for a second attempt.
        let limit = if self.leading.is_some() && self.was_fast_for(LONG_LEASE_PERIOD) {
            RETRY_PERIOD
        } else {
            LEASE_WRITE_TIMEOUT
        };
        match timeout(limit, call).await.ok()? {
            Ok(lease) => {
                self.forbidden = false;
                return Some(lease);
            }
            Err(kube::Error::Api(status)) if status.is_conflict() || status.is_already_exists() => {
            }
            Err(error) => self.note_error(&error),
        }
        None
    }

    fn next(&self, holder: &str, term: i32, validity: Validity) -> Lease {
        let now = MicroTime(Timestamp::now());
        let old = self.lease.as_ref().and_then(|lease| lease.spec.clone()).unwrap_or_default();
        let taken_over = old.lease_transitions != Some(term) || old.acquire_time.is_none();
        let metadata = self.lease.as_ref().map_or_else(
            || ObjectMeta { name: Some(self.name.clone()), ..ObjectMeta::default() },
            |lease| lease.metadata.clone(),
        );
        let spec = LeaseSpec {
            holder_identity: Some(holder.into()),
            lease_duration_seconds: Some(validity.lease.as_secs() as i32),
            acquire_time: if taken_over { Some(now.clone()) } else { old.acquire_time },
            renew_time: Some(now),
            lease_transitions: Some(term),
            ..old
        };
        Lease { metadata, spec: Some(spec) }
    }

    /// Removes the holder from the Lease, so that the next leader need not wait. The operator
    /// repeats this when a renewal that was under way at the stop came in between.
    async fn release(&mut self) {
        let _ = timeout(LEASE_RELEASE_TIMEOUT, async {
            loop {
                if self.lease.is_none() && !self.read().await {
                    sleep(LEASE_RETRY_DELAY).await;
                    continue;
                }
                let Some(observed) =
                    self.lease.as_ref().map(observe).filter(|observed| observed.holder == self.me)
                else {
                    return;
                };
                if self.put(&self.next("", observed.term, LONG)).await.is_some() {
                    return;
                }
                self.lease = None;
            }
        })
        .await;
    }
}

fn observe(lease: &Lease) -> LeaseFacts {
    let spec = lease.spec.clone().unwrap_or_default();
    LeaseFacts {
        holder: spec.holder_identity.unwrap_or_default(),
        renewed: spec.renew_time.map(|time| time.0.to_string()).unwrap_or_default(),
        term: spec.lease_transitions.unwrap_or(0),
        duration: if spec.lease_duration_seconds == Some(SHORT.lease.as_secs() as i32) {
            SHORT.lease
        } else {
            LONG.lease
        },
    }
}
