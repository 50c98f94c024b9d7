//! The result of a comparison, and the rules that hold for every kind.

use crate::{
    decide::{Reason, Step, diagnose::View},
    model::{
        Message, ReplicaName,
        managed::{FoundObjects, ObjectChange},
    },
};

/// Characters of a message. An instance or a twin may report names of any length.
const MAX_MESSAGE_LENGTH: usize = 800;
/// "Keyword or statement option is not supported on the 'Linux' platform."
const NOT_ON_LINUX: i32 = 16_202;

/// Something is not as it should be. The plan takes the steps and the status the message, so the
/// two cannot disagree.
#[derive(Clone, Debug, PartialEq)]
pub struct Difference {
    /// `None`: it is about the whole group.
    pub replica: Option<ReplicaName>,
    pub reason: Reason,
    pub message: Message,
    pub steps: Vec<Step>,
}

impl Difference {
    pub fn new(reason: Reason, message: impl Into<Message>) -> Self {
        let message = message.into().map_cause(|cause| format!("{cause:.MAX_MESSAGE_LENGTH$}"));
        Self { replica: None, reason, message, steps: vec![] }
    }

    pub fn on(replica: &ReplicaName, reason: Reason, message: impl Into<Message>) -> Self {
        Self { replica: Some(replica.clone()), ..Self::new(reason, message) }
    }

    /// A difference that `change` fixes. The step is planned only if the instance was read after
    /// its last change.
    pub fn change(view: &View<'_>, replica: &ReplicaName, change: ObjectChange) -> Self {
        let facts = &view.observation.managed;
        let title = change.title();
        let failed = facts.instances.get(replica).and_then(|instance| instance.failed.get(&title));
        let mut difference = match failed.and_then(|failed| failed.lasting.as_ref()) {
            Some(error) => {
                let (reason, remedy) = if_refused(&change, failed.and_then(|failed| failed.number));
                let message = Message::with_remedy(format!("{title} fails: {error}"), remedy);
                Self::on(replica, reason, message)
            }
            None => Self::on(replica, Reason::Applying, title),
        };
        if facts.is_fresh(replica) && failed.is_none_or(|failed| failed.is_due) {
            difference.steps.push(Step::Managed {
                replica: replica.clone(),
                epoch: view.record.epoch,
                change: Box::new(change),
            });
        }
        difference
    }

    /// Adds an event to the first attempt.
    #[must_use]
    pub fn announced(mut self, reason: Reason, message: String) -> Self {
        if self.reason == Reason::Applying && !self.steps.is_empty() {
            self.steps.push(Step::EmitEvent { reason, message });
        }
        self
    }

    pub fn in_words(&self) -> Message {
        match &self.replica {
            Some(replica) => self.message.clone().prefixed(format!("{replica}: ")),
            None => self.message.clone(),
        }
    }
}

fn if_refused(change: &ObjectChange, number: Option<i32>) -> (Reason, &'static str) {
    match change {
        // The remedy is an update, so this must not hold one up.
        ObjectChange::ChangePrincipal { .. } if number == Some(NOT_ON_LINUX) => (
            Reason::NotCopied,
            "for bulk operations without sysadmin, use an image of 2022 CU24, 2025 CU3 or later",
        ),
        ObjectChange::InstallCertificate { .. } => (
            Reason::CertificateRefused,
            "check that the Secret's key and password belong to its certificate",
        ),
        ObjectChange::RunServerScript { .. } => {
            (Reason::ScriptFailed, "correct the script in its Secret")
        }
        ObjectChange::Configure { .. } => {
            (Reason::ObjectRefused, "correct spec.serverObjects.settings")
        }
        ObjectChange::CopyAgentJob { .. } => (
            Reason::ObjectRefused,
            "create what it needs there, or list it in spec.serverObjects.exclude",
        ),
        _ => (Reason::ObjectRefused, "resolve that error on the replica"),
    }
}

/// The replicas on which a kind was read. Nothing is assumed of the others.
pub fn read<'a, T: 'a>(
    view: &View<'a>,
    kind: fn(&FoundObjects) -> &Option<T>,
) -> Vec<(&'a ReplicaName, &'a T)> {
    let instances = view.observation.managed.instances.iter();
    instances.filter_map(|(name, instance)| Some((name, kind(&instance.found).as_ref()?))).collect()
}

/// The content of a Secret, or why there is none. `reason` is that for a wrong one.
pub fn given<T>(secret: Option<&Result<T, Message>>, reason: Reason) -> Result<&T, Difference> {
    let unread = || Difference::new(Reason::NotRead, "a Secret has not been read yet");
    secret.ok_or_else(unread)?.as_ref().map_err(|why| Difference::new(reason, why.clone()))
}
