//! What the loops of all objects share.

use super::{
    runtime::{
        backoff::Outage,
        keys::{Keys, Random},
        mailbox::Mailbox,
        reconcile_limit::ReconcileLimit,
        secret_read_limit::SecretReadLimit,
        update_limit::UpdateLimit,
    },
    watch::Stores,
};
use crate::{
    api::{
        Kind,
        condition::{find, renew, stalled},
        v1alpha1::AvailabilityGroupStatus,
    },
    decide::Reason,
    k8s::{self, Kube},
    leader::Permits,
    model::{condition::ConditionType, format::TooNew},
    sql::{Secret, Servers, hex},
    telemetry::Health,
};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use std::{fmt::Display, sync::Arc};

/// Data that all loops share.
pub struct Shared {
    pub kube: Kube,
    pub permits: Permits,
    pub stores: Stores,
    pub servers: Arc<Servers>,
    /// Upgrades and twins have their own connections, so that no probe of a group waits for their
    /// longer queries.
    pub upgrade_servers: Arc<Servers>,
    /// The namespace in which this process runs.
    pub namespace: String,
    pub prepare_image: String,
    /// Whether the cluster chooses the users of pods.
    pub cluster_chooses_user: bool,
    pub update_limit: UpdateLimit,
    pub reconcile_limit: ReconcileLimit,
    pub secret_read_limit: SecretReadLimit,
    /// What upgrades send to the cluster of their production's twin, and what they hear from there.
    pub outbox: Mailbox,
    pub inbox: Mailbox,
    pub health: Arc<Health>,
    pub wall: Arc<dyn Fn() -> Timestamp + Send + Sync>,
    pub random: Arc<Random>,
    pub keys: Keys,
}

impl Shared {
    pub fn wall(&self) -> Timestamp {
        (self.wall)()
    }

    /// Publishes an event about an object, in the background.
    pub fn announce(
        &self,
        about: &impl Kind,
        is_warning: bool,
        reason: impl Display,
        message: &str,
    ) {
        self.kube.announce(about, self.wall(), is_warning, reason, message);
    }

    /// Generates a password that satisfies the password policy of SQL Server: lower case, upper
    /// case, digits and punctuation.
    pub fn password(&self) -> Secret {
        Secret::new(format!("{}-Q7", hex(&(self.random)())))
    }
}

/// The previous status of a group.
pub type Before<'a> = Option<&'a AvailabilityGroupStatus>;

pub fn condition_of(
    status: Option<&AvailabilityGroupStatus>,
    kind: ConditionType,
) -> Option<&Condition> {
    find(&status?.conditions, kind)
}

/// Text for [`ErrorEvents::failed`] when a status cannot be written.
pub const UNWRITTEN: &str = "its status cannot be written, and may be outdated";
/// The same for objects that a pass needs and cannot read.
pub const UNREAD: &str = "Quorate cannot reconcile this object because API server reads fail";

/// Sends events about the errors of one object that its usual status cannot report, each once.
#[derive(Default)]
pub struct ErrorEvents {
    outage: Outage,
    /// The user was informed that the object cannot be read.
    unreadable: bool,
}

impl ErrorEvents {
    /// A call to the API server has failed.
    pub fn failed(&mut self, shared: &Shared, object: &impl Kind, what: &str, error: &k8s::Error) {
        let name = &object.meta().name;
        let namespace = &object.meta().namespace;
        tracing::warn!(name, namespace, %error, "{what}");
        if matches!(error, k8s::Error::NotLeader) {
            return;
        }
        let refused = matches!(error, k8s::Error::Refused(_));
        if self.outage.failed(refused) {
            let remedy = if refused {
                "apply the CRDs and ClusterRole for this operator version, and fix any webhook \
                 named"
            } else {
                "check the API server (kubectl get --raw '/readyz?verbose'); Quorate keeps \
                 retrying"
            };
            let message = format!("{what}: {error}. To fix: {remedy}");
            shared.announce(object, true, Reason::StepFails, &message);
        }
    }

    /// The object does not fit its type. Its status says so, too.
    pub async fn unreadable(&mut self, shared: &Shared, object: &impl Kind, why: &str) {
        if self.unreadable {
            return;
        }
        let reason = Reason::InvalidSpec;
        let generation = object.meta().generation.unwrap_or_default();
        let why = format!(
            "the object cannot be read and is not reconciled: {why}. To fix: correct that error"
        );
        let written = shared
            .kube
            .condemn(object, &renew(&[], stalled(reason, &why), generation, shared.wall()))
            .await;
        let name = &object.meta().name;
        let namespace = &object.meta().namespace;
        tracing::warn!(name, namespace, why, status = ?written, "an object cannot be read");
        // If the status could not be written, the next pass tries again, except after a refusal.
        self.unreadable = matches!(written, Ok(()) | Err(k8s::Error::Refused(_)));
        if self.unreadable {
            shared.announce(object, true, reason, &why);
        }
    }

    /// Reports, once, that a newer Quorate has written the status of an object.
    pub async fn too_new(&mut self, shared: &Shared, object: &impl Kind, too_new: TooNew) {
        if self.unreadable {
            return;
        }
        let reason = Reason::NewerFormat;
        let why = format!("its status {too_new}");
        let generation = object.meta().generation.unwrap_or_default();
        let conditions = renew(&[], stalled(reason, &why), generation, shared.wall());
        if let Err(error) = shared.kube.replace_conditions(object, &conditions).await {
            return self.failed(shared, object, UNWRITTEN, &error);
        }
        self.unreadable = true;
        shared.announce(object, true, reason, &why);
    }

    pub fn readable(&mut self) {
        self.unreadable = false;
    }
}
