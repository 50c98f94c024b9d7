//! Tells the processes of SQL Server apart that answer, or have answered, under the name of one
//! replica (docs/design/promotion.md, "When no voter has to be cut").
//!
//! A process may outlive its pod. So whatever answers under a name says nothing about the process
//! that had the name before.

use super::{
    Phase,
    diagnose::View,
    election::{Leadership, OldPrimary},
    observation::{Facts, GroupFacts},
};
use crate::model::{ReplicaName, Role, election::Process, name::hash};
use std::collections::{BTreeMap, BTreeSet};

impl<'a> View<'a> {
    /// The process that has answered for a replica. All of it comes from one probe.
    pub fn process_of(&self, name: &ReplicaName) -> Option<Process> {
        let facts = self.facts(name)?;
        let origin = facts.origin.as_ref()?;
        let now = Process {
            pod: origin.pod.clone(),
            started: facts.server.started,
            container: origin.container.clone(),
            ticks: Some(facts.server.ticks?),
            certificate: certificate(facts),
        };
        // The start time follows the clock, and would change the record with each answer.
        let known = self.record.last().process.as_ref();
        let known = known.filter(|known| known.pod == now.pod && known.ticks == now.ticks);
        Some(Process { started: known.map_or(now.started, |known| known.started), ..now })
    }

    /// The UID of the pod that has answered for a replica.
    pub fn answering_pod(&self, name: &ReplicaName) -> Option<&'a String> {
        match &self.facts(name)?.origin {
            Some(origin) => Some(&origin.pod),
            None => self.replica(name)?.pod.uid.as_ref(),
        }
    }

    /// Whether the process in which a replica was primary is known to have ended.
    pub fn has_ended(&self, leadership: &Leadership) -> bool {
        leadership.process.as_ref().is_some_and(|it| self.has_exited(&leadership.primary, it))
    }

    /// The proof is that Kubernetes reports the end of its container. That has to be after the
    /// process had started, because a late report may have named the container before its own. For
    /// a process that ran for less than two seconds there is no proof: the report has whole
    /// seconds.
    fn has_exited(&self, name: &ReplicaName, process: &Process) -> bool {
        self.replica(name).map(|replica| &replica.pod).is_some_and(|pod| {
            pod.uid.as_ref() == Some(&process.pod)
                && process.container.is_some()
                && pod.ended_container == process.container
                && pod.ended.is_some_and(|ended| ended > process.started.saturating_add(1_000))
        })
    }

    /// Whether the process in which a replica was primary cannot acknowledge commits any more.
    pub fn is_at_rest(&self, leadership: &Leadership) -> bool {
        leadership.process.as_ref().is_some_and(|it| self.rests(&leadership.primary, it))
    }

    /// It has exited, or its pod answers without the role: in that process, or in a later
    /// container. An instance in a group with `CLUSTER_TYPE = EXTERNAL` is RESOLVING after a
    /// restart.
    fn rests(&self, name: &ReplicaName, process: &Process) -> bool {
        let Some(facts) = self.facts(name) else { return self.has_exited(name, process) };
        let container = facts.origin.as_ref().and_then(|origin| origin.container.as_ref());
        let is_later = container.zip(process.container.as_ref()).is_some_and(|(it, own)| it != own);
        let is_same = self.knows_role_of(name)
            && process.started_as(facts.server.ticks, facts.server.started);
        let is_its_pod = self.answering_pod(name) == Some(&process.pod);
        self.answers_without_role(name)
            && (is_its_pod && (is_same || is_later) || self.has_exited(name, process))
    }

    /// Whether a replica shows its role, or is in no group. A row that is missing in a view proves
    /// neither.
    pub fn knows_role_of(&self, name: &ReplicaName) -> bool {
        self.member(name).is_some_and(|group| !group.hides_role)
            || self.facts(name).is_some_and(Facts::is_in_no_group)
    }

    /// Whether something answers under this name that is not primary, and is not becoming it.
    pub fn answers_without_role(&self, name: &ReplicaName) -> bool {
        let has_role = |group: &GroupFacts| group.role == Role::Primary || group.pending_failover;
        self.facts(name).is_some_and(|facts| !facts.group.as_ref().is_some_and(has_role))
    }

    /// A voter whose connection shows that the recorded primary runs. It shows nothing of use once
    /// another process has the primary's name: no new client reaches the old one.
    pub fn witness(&self) -> Option<&'a ReplicaName> {
        let first = self.connected_to_primary().first().copied();
        first.filter(|_| !self.answers_without_role(self.record.primary()))
    }

    /// The process under this name that may still act as primary, beside the recorded one.
    fn former_primary(&self, name: &ReplicaName) -> Option<&'a Process> {
        let process = self.record.former_primaries.get(name)?;
        (Some(name) != self.acting_primary() && !self.rests(name, process)).then_some(process)
    }

    /// The primary, or the replica that is being promoted.
    fn acting_primary(&self) -> Option<&'a ReplicaName> {
        (!matches!(self.record.phase, Phase::Open { .. })).then(|| self.record.primary())
    }

    /// Whether a former primary that may still run has this certificate, which is given as a hash.
    /// If its own is not known, it may have any.
    pub fn is_shared_with_former_primary(&self, name: &ReplicaName, certificate: &str) -> bool {
        self.former_primary(name).is_some_and(|process| {
            self.certificate_of(name, process).is_none_or(|own| own == certificate)
        })
    }

    fn certificate_of(&self, name: &ReplicaName, process: &Process) -> Option<String> {
        let kept = || self.observation.certificates.get(name).map(|it| hash(it));
        process.certificate.clone().or_else(kept)
    }

    /// Whether a replica answers in place of a former primary that may still run.
    pub fn is_successor(&self, name: &ReplicaName) -> bool {
        self.answers_without_role(name) && self.former_primary(name).is_some()
    }

    /// Whether nobody can admit such a replica without admitting the former primary, too.
    pub fn needs_new_certificate(&self, name: &ReplicaName) -> bool {
        let own = self.facts(name).and_then(certificate);
        self.is_successor(name)
            && own.is_some_and(|own| self.is_shared_with_former_primary(name, &own))
    }

    /// Whether an instance has the certificate of a former primary that may still run.
    pub fn trusts_former_primary(&self, facts: &Facts, name: &ReplicaName) -> bool {
        let imported = facts.setup.partners.get(name).and_then(|it| it.certificate.as_ref());
        imported.is_some_and(|imported| self.is_shared_with_former_primary(name, imported))
    }

    /// The partners that a replica must not connect to, because they may act as primary without
    /// the operator's knowledge. They are silent, or they report PRIMARY although the record names
    /// another primary, or the replica cannot tell them from a former primary that may still run.
    /// The last primary is not one of them if its process has ended and it cannot have been
    /// promoted again since then.
    pub fn hidden_from(&self, replica: &ReplicaName) -> BTreeSet<ReplicaName> {
        let last = self.record.last();
        let rested = match &self.record.phase {
            Phase::Open { unsettled, .. } => unsettled.is_none(),
            Phase::Elected { old_primary, .. } => *old_primary != OldPrimary::CutOff,
            Phase::Settled(_) => false,
        };
        let ended = rested && self.has_ended(last);
        let is_trusted = |name: &ReplicaName| {
            Some(name) == self.acting_primary() || ended && *name == last.primary
        };
        let shows_itself = |name: &ReplicaName| {
            self.facts(name).is_some_and(|facts| {
                facts.group.as_ref().is_none_or(|group| group.role != Role::Primary)
            })
        };
        let is_ambiguous = |name: &ReplicaName| {
            self.needs_new_certificate(name)
                || self.is_successor(name) && self.facts(name).and_then(certificate).is_none()
                || self.facts(replica).is_some_and(|it| self.trusts_former_primary(it, name))
        };
        let partners = self.observation.answers().flat_map(|facts| facts.setup.partners.keys());
        let all = self.observation.replicas.keys().chain(partners).filter(|name| *name != replica);
        all.filter(|name| !is_trusted(name) && (!shows_itself(name) || is_ambiguous(name)))
            .cloned()
            .collect()
    }

    /// The former primaries that the record has to keep. One goes when it is at rest and no
    /// FAILOVER can reach it any more, or when no replica has its certificate.
    pub fn former_primaries(&self) -> BTreeMap<ReplicaName, Process> {
        let record = self.record;
        let is_needed = |name: &ReplicaName, process: &Process| {
            if Some(name) == self.acting_primary() {
                return !record.is_settled();
            }
            if self.rests(name, process) {
                let is_behind = |facts: &Facts| facts.stored.epoch < record.epoch;
                return !record.is_settled() && self.facts(name).is_some_and(is_behind);
            }
            let mut replicas = self.observation.replicas.values();
            let has_certificate = |facts| self.trusts_former_primary(facts, name);
            let is_replaced = self.is_successor(name) && !self.needs_new_certificate(name);
            !(is_replaced || self.replica(name).is_none())
                || replicas.any(|replica| replica.facts().is_none_or(has_certificate))
        };
        let needed = record.former_primaries.iter().filter(|(name, it)| is_needed(name, it));
        let completed = needed.map(|(name, process)| {
            let answered = || self.facts(name).and_then(certificate);
            let certificate = self.certificate_of(name, process).or_else(answered);
            (name.clone(), Process { certificate, ..process.clone() })
        });
        completed.collect()
    }
}

/// The hash of an instance's own certificate.
fn certificate(facts: &Facts) -> Option<String> {
    facts.setup.certificate.as_deref().map(hash)
}
