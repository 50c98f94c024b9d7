//! What may happen to a group besides crashes: processes outlive their pods, clocks step back, and
//! volumes and the status come back from backups.

use super::world::{Fate, Instance, Volume, World};
use quorate_policy::{
    decide::{Election, observation::Request},
    model::{Mode, ReplicaName},
};
use std::{collections::BTreeMap, time::Duration};

/// A replica is named by its place: 0 is the recorded primary, and the others follow by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Event {
    Crash(usize),
    /// Its container starts, and ends before that if it runs.
    Restart(usize),
    /// Only the operator loses it.
    Hide(usize),
    /// The replicas whose bits are set are cut off from the others and from the operator, with all
    /// their processes. An earlier split ends.
    Split(u8),
    Heal,
    /// It gets a new pod.
    Replace(usize, Disk, Old),
    /// Every replica gets a new pod and a volume from a moment of its own. Each digit, in base 3,
    /// chooses last night's, a recent or the present content. With `true`, the claims are new.
    RestoreEach(u8, bool),
    ClockStepsBack(usize),
    StatusIsLost,
    /// The status is as it was so many changes ago.
    StatusGoesBack(usize),
    /// The same for the spec and the Services, too.
    EtcdGoesBack(usize),
    Scale(u32),
    CommitQuorum(u32),
    Switchover(usize),
    /// The operator ends before this effect of its next pass.
    OperatorEnds(usize),
}

/// The volume of a new pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Disk {
    Empty,
    Same,
    /// A new claim with the present content.
    Copied,
    /// A new claim from a snapshot that was taken before the first event.
    Restored,
    /// The same claim, reverted to last night's snapshot.
    Reverted,
}

/// What becomes of the process in the old pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Old {
    Ends,
    Lives,
    /// It lives, and the operator's next look pairs its answer with the new pod.
    Answers,
}

/// What can be brought back.
#[derive(Clone, Default)]
pub struct Backups {
    pub last_night: BTreeMap<ReplicaName, Instance>,
    pub recent: BTreeMap<ReplicaName, Instance>,
    /// Each record that was written, with the world around it.
    pub etcd: Vec<Etcd>,
}

#[derive(Clone)]
pub struct Etcd {
    record: Election,
    replicas: BTreeMap<ReplicaName, Mode>,
    commit_quorum: Option<u32>,
    read_write: Option<ReplicaName>,
}

impl Backups {
    pub fn save_etcd(&mut self, world: &World) {
        let last = self.etcd.last().map(|saved| &saved.record);
        if let Some(record) = world.record.as_ref().filter(|record| Some(*record) != last) {
            self.etcd.push(Etcd {
                record: record.clone(),
                replicas: world.group.replicas.clone(),
                commit_quorum: world.group.commit_quorum,
                read_write: world.routed.read_write.clone(),
            });
        }
    }

    fn before(&self, changes: usize) -> &Etcd {
        &self.etcd[self.etcd.len().saturating_sub(changes + 1)]
    }
}

impl World {
    /// The replicas that have a pod.
    pub fn pods(&self) -> Vec<ReplicaName> {
        let with_pods = self.instances.iter().filter(|(_, it)| it.orphan_of.is_none());
        with_pods.map(|(name, _)| name.clone()).collect()
    }

    pub fn undergo(&mut self, event: Event, backups: &Backups) {
        self.history.push(format!("======== {event:?}"));
        let mut pods = self.pods();
        let primary = self.record.as_ref().unwrap_or(&backups.before(0).record).primary();
        pods.sort_by_key(|name| name != primary);
        let pod = |place: usize| &pods[place % pods.len()];
        match event {
            Event::Crash(who) => self.kill(pod(who).as_str()),
            Event::Restart(who) => self.restart(pod(who).as_str()),
            Event::Hide(who) => self.instance(pod(who).as_str()).unreachable = true,
            Event::Split(bits) => self.split(bits, &pods),
            Event::Heal => self.heal(),
            Event::Replace(who, disk, old) => self.replace(pod(who), disk, old, backups),
            Event::RestoreEach(moments, are_new) => {
                self.restore_each(moments, are_new, &pods, backups)
            }
            Event::ClockStepsBack(who) => {
                self.instance(pod(who).as_str()).clock_back += Duration::from_secs(5);
            }
            Event::StatusIsLost => self.set_status(None),
            Event::StatusGoesBack(changes) => self.set_status(Some(backups.before(changes))),
            Event::EtcdGoesBack(changes) => {
                let saved = backups.before(changes);
                self.set_status(Some(saved));
                self.group.replicas.clone_from(&saved.replicas);
                self.group.commit_quorum = saved.commit_quorum;
                self.routed.read_write.clone_from(&saved.read_write);
            }
            Event::Scale(replicas) => self.scale(replicas),
            Event::CommitQuorum(value) => self.group.commit_quorum = Some(value),
            Event::Switchover(to) => {
                let uid = self.next_id().to_string();
                let target = Some(pod(to).clone());
                self.request =
                    Some(Request { name: uid.clone(), uid, target, ..Request::default() });
            }
            Event::OperatorEnds(effect) => {
                let (plan, version) = self.look();
                let mut fates = std::iter::repeat_n(Fate::Lands, effect);
                self.carry_out(&plan, version, |_| fates.next().unwrap_or(Fate::Ends));
            }
        }
        self.wait(Duration::from_millis(10));
    }

    fn split(&mut self, bits: u8, pods: &[ReplicaName]) {
        self.cuts.clear();
        self.instances.values_mut().for_each(|instance| instance.unreachable = false);
        let place = |process| pods.iter().position(|pod| pod == self.replica_of(process)).unwrap();
        let processes = self.instances.keys().map(|process| (place(process), process.clone()));
        let (away, here): (Vec<_>, Vec<_>) = processes.partition(|(at, _)| bits >> at & 1 == 1);
        for (_, one) in &away {
            self.instance(one.as_str()).unreachable = true;
            self.cuts.extend(here.iter().map(|(_, other)| (one.clone(), other.clone())));
        }
    }

    fn replace(&mut self, who: &ReplicaName, disk: Disk, old: Old, backups: &Backups) {
        let present = self.instances[who].clone();
        let volume = match disk {
            Disk::Empty => Some(Volume::Empty),
            Disk::Same => Some(Volume::Same),
            Disk::Copied => Some(Volume::Copy(&present)),
            Disk::Restored => backups.recent.get(who).map(Volume::Copy),
            Disk::Reverted => backups.last_night.get(who).map(Volume::Reverted),
        };
        if old != Old::Ends && present.up && self.orphan(who).is_none() {
            self.abandon(who);
            self.answers_late = (old == Old::Answers).then(|| who.clone());
        }
        self.replace_pod(who, volume.unwrap_or(Volume::Empty));
    }

    fn restore_each(
        &mut self,
        moments: u8,
        are_new: bool,
        pods: &[ReplicaName],
        backups: &Backups,
    ) {
        // All at once, so that no primary sees another replica go.
        pods.iter().for_each(|who| self.instance(who.as_str()).up = false);
        let present = self.instances.clone();
        for (who, place) in pods.iter().zip(0..) {
            let moment = [&backups.last_night, &backups.recent, &present]
                [usize::from(moments) / 3_usize.pow(place) % 3];
            let content = moment.get(who).unwrap_or(&present[who]);
            self.replace_pod(
                who,
                if are_new { Volume::Copy(content) } else { Volume::Reverted(content) },
            );
        }
    }

    fn set_status(&mut self, saved: Option<&Etcd>) {
        self.record = saved.map(|saved| saved.record.clone());
        self.version += 1;
        self.operator_restarts();
    }
}
