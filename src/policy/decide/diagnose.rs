//! Answers the questions about an observation that all rules ask. Each answer is computed in one
//! place.

use super::{
    Election, Observation, Phase,
    observation::{Facts, GroupFacts, Probe, QuorumRefused, Replica},
    timing::{BUSY_SILENCE_TIMEOUT, CONTAINER_START_TIMEOUT, NEW_PRIMARY_GRACE_PERIOD},
};
use crate::model::{
    FailoverMode, Message, Mode, ReplicaName, Role, SequenceNumber,
    quorum::{self, Quorum},
    version::parts,
};
use std::collections::{BTreeMap, BTreeSet};

/// An observation, together with the record of elections that applies to it.
#[derive(Clone, Copy)]
pub struct View<'a> {
    pub observation: &'a Observation,
    pub record: &'a Election,
}

/// Whether the primary is silent while enough voters answer and none of them is connected to it.
/// When this has lasted for `suspectAfterSeconds`, an election begins.
///
/// While a new candidate is elected but not settled, this is about the last primary that served. If
/// the election fails, that one has been lost the whole time.
pub fn primary_is_lost(observation: &Observation) -> bool {
    let Some(view) = View::of(observation) else { return false };
    let record = view.record;
    let primary = if matches!(record.phase, Phase::Elected { .. }) {
        &record.last().primary
    } else {
        record.primary()
    };
    observation.member(primary).is_none()
        && view.enough_answer()
        && view.connected_to(primary).is_empty()
}

impl<'a> View<'a> {
    pub fn of(observation: &'a Observation) -> Option<Self> {
        Some(Self { observation, record: observation.record.as_ref()? })
    }

    pub fn replica(&self, name: &ReplicaName) -> Option<&'a Replica> {
        self.observation.replicas.get(name)
    }

    pub fn facts(&self, name: &ReplicaName) -> Option<&'a Facts> {
        self.observation.facts(name)
    }

    pub fn member(&self, name: &ReplicaName) -> Option<&'a GroupFacts> {
        self.observation.member(name)
    }

    /// Whether a primary that was promoted at this moment is younger than
    /// [`NEW_PRIMARY_GRACE_PERIOD`]. The clock may have been set back since.
    pub fn is_young(&self, promoted: i64) -> bool {
        let observation = self.observation;
        let watched = if self.record.is_settled() {
            observation.election_age
        } else {
            observation.promoted_for
        };
        watched < NEW_PRIMARY_GRACE_PERIOD
            && observation.at.saturating_sub(promoted) < NEW_PRIMARY_GRACE_PERIOD.as_millis() as i64
    }

    pub fn voters(&self) -> u32 {
        self.voter_names().len() as u32
    }

    /// All replicas that may be voters at present: those in the record, and those in the newest
    /// copy of the configuration.
    pub fn voter_names(&self) -> BTreeSet<ReplicaName> {
        let configured = self.newest_copy().into_iter().flat_map(GroupFacts::voters);
        self.as_voters(self.record.voters.iter().chain(configured))
    }

    /// The copy of the configuration with the highest number, among those of the recorded voters.
    /// A replica that was removed keeps its copy for ever.
    fn newest_copy(&self) -> Option<&'a GroupFacts> {
        let record = self.record;
        let counts = |name: &ReplicaName| {
            (record.voters.contains(name) || record.left_behind.contains_key(name))
                && !self.has_gone_back(name)
        };
        let members = self.observation.members().filter(|(name, ..)| counts(name));
        let copies = members.map(|(_, _, group)| group).filter(|_| !record.bootstrapping);
        copies.max_by_key(|group| group.number)
    }

    /// A membership, corrected for forced failovers.
    fn as_voters<'n>(&self, names: impl Iterator<Item = &'n ReplicaName>) -> BTreeSet<ReplicaName> {
        let mut voters: BTreeSet<_> = names.cloned().collect();
        voters.extend(self.record.left_behind.keys().cloned());
        // A replica that a forced failover left behind does not count if it answers with an older
        // epoch. It cannot have joined the new primary since then.
        voters.retain(|name| match (self.record.left_behind.get(name), self.facts(name)) {
            (Some(left), Some(facts)) => facts.stored.epoch >= *left,
            _ => true,
        });
        // The replica that a user named for a forced failover takes part in the election, whatever
        // its mode.
        voters.extend(self.forced_target().cloned());
        voters
    }

    fn forced_target(&self) -> Option<&'a ReplicaName> {
        let cause = &self.record.cause;
        cause.target.as_ref().filter(|_| cause.forced.is_some() && !self.record.is_settled())
    }

    /// Whose answers an election needs: enough by the record and by the newest configuration.
    pub fn quorum(&self) -> Quorum {
        let record = self.record;
        let voters = self.voter_names();
        let copy = self.newest_copy();
        let is_configured =
            |name: &&ReplicaName| copy.is_none_or(|group| group.voters().any(|v| v == *name));
        let lasting = record.voters.difference(&record.changing_voters).filter(is_configured);
        let changing = voters.difference(&self.as_voters(lasting)).cloned().collect();
        let only_copy = self.only_copy(&voters).cloned();
        Quorum { voters, changing, commit_quorum: self.commit_quorum(), only_copy }
    }

    /// The last primary, if it waits for its role, nobody was elected since, and the other voters
    /// answer that they are no members. They can join only a primary, so they would never vote.
    fn only_copy(&self, voters: &BTreeSet<ReplicaName>) -> Option<&'a ReplicaName> {
        let primary = &self.record.last().primary;
        let has_nothing = |name| self.facts(name).is_some_and(Facts::is_in_no_group);
        let is_alone = self.record.primary() == primary
            && !self.record.bootstrapping
            && !self.primary_serves()
            && voters.iter().filter(|name| *name != primary).all(has_nothing);
        is_alone.then_some(primary)
    }

    /// The replicas of the spec, and the leaving voters that the primary needs for a majority.
    /// Without one, SQL Server cannot even remove them.
    pub fn needed(&self) -> impl Iterator<Item = (&'a ReplicaName, &'a Replica)> {
        let own = self.serving().filter(|own| {
            let present = self.connected_to_primary().len() as u32 + 1;
            present < quorum::majority(own.voters().count() as u32) || own.commit_pending
        });
        let voters = self.record.voters.clone();
        let lacks_majority = own.is_some();
        let replicas = self.observation.replicas.iter();
        replicas.filter(move |(name, replica)| {
            replica.wanted || lacks_majority && voters.contains(*name)
        })
    }

    /// The lowest commit quorum that may be in force.
    pub fn commit_quorum(&self) -> u32 {
        let group = &self.observation.group;
        let default = || quorum::default_commit_quorum(group.synchronous());
        let wanted = (!group.failover_only).then(|| group.commit_quorum.unwrap_or_else(default));
        wanted.into_iter().fold(self.configured_commit_quorum(), u32::min)
    }

    /// The same, without what only the spec asks for.
    pub fn configured_commit_quorum(&self) -> u32 {
        let configured = self.newest_copy().map(|copy| copy.commit_quorum);
        configured.into_iter().fold(self.record.commit_quorum, u32::min)
    }

    /// How many voters have to answer before a replica may be promoted.
    pub fn need(&self) -> u32 {
        self.quorum().need(self.voting())
    }

    /// Whether enough voters answer for an election without this replica.
    pub fn has_quorum_without(&self, name: &ReplicaName) -> bool {
        self.quorum().is_met_by(self.voting().into_iter().filter(|voter| *voter != name))
    }

    /// The voters that answer and have forgotten nothing.
    pub fn voting(&self) -> BTreeSet<&'a ReplicaName> {
        let votes =
            |name: &&ReplicaName| !self.has_gone_back(name) || self.forced_target() == Some(*name);
        self.answering().map(|(name, ..)| name).filter(votes).collect()
    }

    /// Voters that answer, are members of the group and have a usable sequence number.
    pub fn answering(&self) -> impl Iterator<Item = (&'a ReplicaName, &'a Facts, &'a GroupFacts)> {
        let voters = self.voter_names();
        self.observation
            .members()
            .filter(move |(name, _, group)| voters.contains(*name) && group.number.usable())
    }

    /// Synchronous secondaries that could become primary without losing a commit.
    pub fn synchronized_secondaries(&self) -> impl Iterator<Item = &'a ReplicaName> {
        let own = self.primary();
        let is_synchronized = move |name: &&ReplicaName| {
            let mode = own.and_then(|own| own.members.get(*name)).map(|member| member.mode);
            mode == Some(Mode::Synchronous) && own.is_some_and(|own| own.synchronized(name))
        };
        self.connected_to_primary().into_iter().filter(is_synchronized)
    }

    /// Whether enough voters answer for a promotion.
    pub fn enough_answer(&self) -> bool {
        self.quorum().is_met_by(self.voting())
    }

    /// What the recorded primary answered about the group. `None`: it did not answer, or it is not
    /// a member.
    pub fn primary(&self) -> Option<&'a GroupFacts> {
        self.member(self.record.primary())
    }

    /// The same, if it lists its members. A list without the primary itself says nothing about who
    /// else is missing.
    pub fn primary_with_members(&self) -> Option<&'a GroupFacts> {
        self.primary().filter(|own| own.members.contains_key(self.record.primary()))
    }

    /// The commit quorum that SQL Server refused last, if it has the same primary and members now.
    pub fn refused_quorum(&self) -> Option<&'a QuorumRefused> {
        let members = self.primary()?.members.keys();
        self.observation.commit_quorum_refused.as_ref().filter(|refused| {
            refused.primary == *self.record.primary() && refused.members.iter().eq(members)
        })
    }

    pub fn primary_facts(&self) -> Option<&'a Facts> {
        self.facts(self.record.primary())
    }

    pub fn primary_version(&self) -> Option<[u32; 3]> {
        self.version(self.record.primary())
    }

    /// The same, only if it has the role PRIMARY.
    pub fn serving(&self) -> Option<&'a GroupFacts> {
        self.primary().filter(|own| own.role == Role::Primary)
    }

    pub fn primary_serves(&self) -> bool {
        self.serving().is_some()
    }

    /// Whether the pod of a replica is being deleted.
    pub fn is_leaving(&self, name: &ReplicaName) -> bool {
        self.replica(name).is_some_and(|replica| replica.pod.deleting)
    }

    /// Why a silent replica does not run, as far as Kubernetes knows. `None`: its container runs.
    pub fn error_of(&self, name: &ReplicaName) -> Option<String> {
        if let Some(lost) = self.lost_node(name) {
            return Some(lost);
        }
        let replica = self.replica(name)?;
        let pod = &replica.pod;
        if replica.is_in_upgrade() {
            return Some("SQL Server is upgrading its system databases".into());
        }

        // Kubernetes may return text of any length, and the text becomes part of the record.
        let error = pod.error.as_ref()?.replace(&format!("pods \"{name}\" is forbidden: "), "");
        let mut error: String = error.chars().take(300).collect();
        // Otherwise it may be re-created from the former settings.
        let stays =
            self.observation.group.update.is_manual() && self.observation.update.former.is_none();
        if stays && pod.exists && pod.outdated && !pod.running {
            error += &format!(
                "; its pod is outdated: delete pod {name} to re-create it with the current \
                 settings"
            );
        }
        Some(error)
    }

    /// The name of the upgrade that rehearses its script on this replica, if one does.
    pub fn lent_to(&self, name: &ReplicaName) -> Option<&str> {
        let upgrade =
            self.observation.upgrade.as_ref().filter(|upgrade| upgrade.lent.as_ref() == Some(name));
        upgrade.map(|upgrade| upgrade.name.as_str())
    }

    /// The end of a sentence about a change that has to wait for a staged upgrade. Empty if the
    /// group takes part in none.
    pub fn postponed(&self) -> String {
        let upgrade = self.observation.upgrade.as_ref();
        upgrade.map_or_else(String::new, |upgrade| {
            format!("; postponed by RollingUpgrade {}", upgrade.name)
        })
    }

    /// Major, minor and build of a replica's SQL Server. `None`: it does not answer.
    pub fn version(&self, name: &ReplicaName) -> Option<[u32; 3]> {
        parts(&self.facts(name)?.server.version)
    }

    /// Whether the node of a replica accepts no new pods.
    pub fn is_cordoned(&self, name: &ReplicaName) -> bool {
        self.replica(name).is_some_and(|replica| replica.pod.cordoned)
    }

    /// A sentence about the node of a replica, if the node does not report to Kubernetes.
    fn lost_node(&self, name: &ReplicaName) -> Option<String> {
        let pod = &self.replica(name)?.pod;
        let node = pod.node.as_ref()?;
        Some(format!("node {node} is unreachable since {}", utc(pod.node_silent_since?)))
    }

    /// Whether a replica has fallen silent, or got a new pod, a moment ago.
    pub fn is_starting(&self, name: &ReplicaName) -> bool {
        self.replica(name).is_some_and(|replica| {
            replica.is_in_upgrade() || self.observation.silence(replica) < CONTAINER_START_TIMEOUT
        })
    }

    /// Whether a forced failover has left a replica behind with a higher sequence number than the
    /// primary's. No recovery step brings it back, unless the step may discard its data.
    pub fn cannot_rejoin(&self, name: &ReplicaName) -> bool {
        let both = self.member(name).zip(self.primary());
        let knows_more = both.is_some_and(|(group, own)| group.number > own.number);
        self.record.left_behind.contains_key(name) && knows_more && !self.record.may_discard()
    }

    /// The replicas of the spec that do not answer, grouped by what Kubernetes says of them.
    pub fn silent_by_cause(&self) -> Vec<(Vec<&'a ReplicaName>, Option<String>)> {
        let silent = self.observation.wanted().filter(|(_, replica)| replica.facts().is_none());
        by_cause(silent.map(|(name, _)| (name, self.error_of(name))))
    }

    /// `orders-1, orders-2 are unreachable since ..: ..`
    pub fn silence_in_words(&self, names: &[&ReplicaName], error: Option<&str>) -> Message {
        let verb = if names.len() > 1 { "are" } else { "is" };
        let who = list(names).unwrap_or_default();
        let cause = format!("{who} {verb} {}", self.unreachable(names, error));
        Message::from(cause).about(names.iter().copied())
    }

    /// The time is left out if the error has one.
    fn unreachable(&self, names: &[&ReplicaName], error: Option<&str>) -> String {
        let since = names.iter().filter_map(|name| self.replica(name)?.silent_since).max();
        let since = since.filter(|_| names.iter().all(|name| self.lost_node(name).is_none()));
        let since = since.map_or_else(String::new, |since| format!(" since {}", utc(since)));
        let error = error.map_or_else(String::new, |error| format!(": {error}"));
        format!("unreachable{since}{error}")
    }

    /// Whether a replica has been silent for a short time only. Then it may just be busy.
    pub fn is_late(&self, name: &ReplicaName) -> bool {
        self.replica(name).is_some_and(|replica| {
            matches!(replica.probe, Probe::Silent { .. })
                && replica.silent_for < BUSY_SILENCE_TIMEOUT
        })
    }

    /// The mode of a replica: from its own copy of the group's configuration, otherwise from the
    /// spec.
    pub fn mode_of(&self, name: &ReplicaName) -> Mode {
        let own =
            self.member(name).and_then(|group| group.members.get(name)).map(|member| member.mode);
        own.or_else(|| self.replica(name).map(|replica| replica.mode)).unwrap_or(Mode::Asynchronous)
    }

    /// Whether a replica answers and follows the recorded primary.
    pub fn is_following(&self, name: &ReplicaName) -> bool {
        self.member(name).is_some_and(|group| follows(group, self.record.primary()))
    }

    /// Voters that answer and are connected to the recorded primary. A voter that does not report
    /// to which primary it is connected counts as well.
    pub fn connected_to_primary(&self) -> BTreeSet<&'a ReplicaName> {
        self.connected_to(self.record.primary())
    }

    /// Voters that answer and are connected to `primary`.
    pub fn connected_to(&self, primary: &ReplicaName) -> BTreeSet<&'a ReplicaName> {
        self.answering()
            .filter(|(name, _, group)| *name != primary && follows(group, primary))
            .map(|(name, ..)| name)
            .collect()
    }

    /// Voters that follow `primary` and have at least its sequence number. While an election is not
    /// settled, the first number of the new primary is enough, because its number may rise while
    /// the voters connect.
    pub fn followers_of(&self, primary: &ReplicaName) -> BTreeSet<ReplicaName> {
        let Some(own) = self.member(primary) else { return BTreeSet::new() };
        let promoted = self.observation.promoted_at.filter(|_| primary == self.record.primary());
        let number = promoted.map_or(own.number, |promoted| promoted.min(own.number));
        self.answering()
            .filter(|(name, _, group)| {
                *name != primary && follows(group, primary) && group.number >= number
            })
            .map(|(name, ..)| name.clone())
            .collect()
    }

    /// Members that a forced failover left behind and that follow the recorded primary again. They
    /// count as voters from now on.
    pub fn returned(&self) -> Vec<ReplicaName> {
        let primary = self.record.primary();
        let Some(own) = self.member(primary) else { return vec![] };
        let back = self.observation.members().filter(|(name, _, group)| {
            self.record.left_behind.contains_key(*name)
                && follows(group, primary)
                && group.number >= own.number
        });
        back.map(|(name, ..)| name.clone()).collect()
    }

    /// Whether `followers` and the primary together are a majority of all voters.
    pub fn is_majority(&self, primary: &ReplicaName, followers: &BTreeSet<ReplicaName>) -> bool {
        let mut voters = self.voter_names();
        if let Some(own) = self.member(primary) {
            // A voter that the primary has removed cannot follow it.
            voters.retain(|name| !self.record.changing_voters.contains(name));
            voters.extend(own.voters().cloned());
        }
        // A primary that was forced is alone until other replicas are observed following it.
        voters.retain(|name| !self.record.left_behind.contains_key(name));
        followers.len() as u32 + 1 >= quorum::majority(voters.len() as u32)
    }

    /// Members that report PRIMARY although the record names another primary.
    pub fn other_primaries(&self) -> impl Iterator<Item = &'a ReplicaName> {
        let recorded = self.record.primary();
        let others = self.observation.members().filter(move |(name, ..)| *name != recorded);
        others.filter(|(_, _, group)| group.role == Role::Primary).map(|(name, ..)| name)
    }

    /// The highest sequence number of the voters that answer, without the recorded primary and
    /// without replicas that a forced failover left behind.
    pub fn highest_elsewhere(&self) -> Option<SequenceNumber> {
        let others = self.answering().filter(|(name, ..)| *name != self.record.primary());
        others
            .filter(|(name, ..)| !self.record.left_behind.contains_key(*name))
            .map(|(_, _, group)| group.number)
            .max()
    }

    /// The highest epoch that the record or any instance has stored.
    pub fn newest_epoch(&self) -> u64 {
        let stored = self.observation.answers().map(|facts| facts.stored.epoch);
        stored.max().unwrap_or(0).max(self.record.epoch)
    }

    pub fn next_epoch(&self) -> u64 {
        self.newest_epoch().saturating_add(1)
    }

    /// Voters whose answer is missing, each with the reason.
    pub fn missing(&self) -> BTreeMap<ReplicaName, String> {
        let voting = self.voting();
        let missing = self.voter_names().into_iter().filter(|name| !voting.contains(name));
        missing.map(|name| (name.clone(), self.why_missing(&name))).collect()
    }

    /// The same in words, with each reason once.
    pub fn missing_in_words(&self) -> Option<String> {
        let missing = self.missing();
        let causes = missing.iter().map(|(name, why)| match self.why_silent(name) {
            Some(error) => (name, (true, error)),
            None => (name, (false, why.clone())),
        });
        list(by_cause(causes).into_iter().map(|(names, (is_silent, why))| {
            let why = if is_silent { self.unreachable(&names, Some(&why)) } else { why };
            let names: Vec<_> = names.iter().map(|name| name.as_str()).collect();
            format!("{} ({why})", names.join(" and "))
        }))
    }

    /// What Kubernetes or the last probe says about a replica that does not answer.
    pub fn why_silent(&self, name: &ReplicaName) -> Option<String> {
        let Probe::Silent { why, .. } = &self.replica(name)?.probe else { return None };
        Some(self.error_of(name).unwrap_or_else(|| why.chars().take(300).collect()))
    }

    fn why_missing(&self, name: &ReplicaName) -> String {
        let Some(replica) = self.replica(name) else { return "no pod found".into() };
        match &replica.probe {
            Probe::Answered(facts) if facts.is_in_no_group() => {
                "reachable, but not a member: its volume is new, it is joining again, or the \
                 availability group was dropped there"
                    .into()
            }
            Probe::Answered(_) if self.has_gone_back(name) => {
                "its volume is older than what it had, or is a copy, so it may lack commits".into()
            }
            Probe::Answered(_) => "reports no usable sequence number".into(),
            Probe::LoginRefused => "refuses the operator's logins".into(),
            Probe::Silent { .. } => self.unreachable(&[name], self.why_silent(name).as_deref()),
        }
    }

    /// Whether `spec.failover.mode` forbids an automatic failover now.
    pub fn is_manual(&self) -> bool {
        let mode = self.observation.group.failover.mode;
        mode == FailoverMode::Manual
            || mode == FailoverMode::RequireCommitQuorum && self.commit_quorum() == 0
    }

    /// A summary such as `1 of 2 sequence numbers seen (orders-1 at 1:7); missing: orders-2
    /// (unreachable since ..)`.
    pub fn count_in_words(&self) -> Message {
        let number = |name| Some(format!("{name} at {}", self.member(name)?.number));
        let seen: Vec<_> = self.voting().into_iter().filter_map(number).collect();
        let need = self.need();
        let of = if seen.len() < need as usize { format!(" of {need}") } else { String::new() };
        let which = list(&seen).map_or_else(String::new, |seen| format!(" ({seen})"));
        let missing = self
            .missing_in_words()
            .map_or_else(String::new, |missing| format!("; missing: {missing}"));
        let cause = format!("{}{of} sequence numbers seen{which}{missing}", seen.len());
        Message::from(cause).about(self.missing().keys())
    }
}

/// Whether a member is a secondary that is connected to `primary`.
pub fn follows(group: &GroupFacts, primary: &ReplicaName) -> bool {
    group.role == Role::Secondary
        && group.connected
        && group.primary.as_ref().is_none_or(|named| named == primary)
}

/// Puts replicas with the same cause together, in the order in which the causes appear.
pub fn by_cause<'a, T: PartialEq>(
    all: impl Iterator<Item = (&'a ReplicaName, T)>,
) -> Vec<(Vec<&'a ReplicaName>, T)> {
    let mut groups: Vec<(Vec<_>, T)> = Vec::new();
    for (name, cause) in all {
        match groups.iter_mut().find(|(_, known)| *known == cause) {
            Some((names, _)) => names.push(name),
            None => groups.push((vec![name], cause)),
        }
    }
    groups
}

/// Formats a second of the wall clock for messages.
pub fn utc(second: i64) -> String {
    jiff::Timestamp::from_second(second)
        .map_or_else(|_| format!("second {second}"), |time| time.to_string())
}

/// Items for a message, with commas between them. `None`: there are none.
pub fn list(items: impl IntoIterator<Item = impl ToString>) -> Option<String> {
    let items: Vec<_> = items.into_iter().map(|item| item.to_string()).collect();
    (!items.is_empty()).then(|| items.join(", "))
}
