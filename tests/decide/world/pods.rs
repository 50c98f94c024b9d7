//! Pods, processes and volumes. A process may outlive its pod, and a volume may go back in time.

use super::*;

/// Where a process runs, as Kubernetes reports it. The numbers stand for UIDs.
#[derive(Clone, Debug, Default)]
pub struct Place {
    pub pod: u32,
    pub claim: u32,
    /// The present container, or the last one.
    pub container: u32,
    /// The container that has ended last, and the time on its node's clock then.
    pub ended: Option<(u32, i64)>,
    /// Whether the other replicas count this one in their majorities. They do not notice an empty
    /// volume.
    pub has_joined: bool,
}

impl Place {
    pub fn pod_uid(&self, replica: &ReplicaName) -> String {
        format!("pod-{replica}-{}", self.pod)
    }
}

/// What a new pod finds on its volume.
#[derive(Clone, Debug)]
pub enum Volume<'a> {
    Empty,
    Same,
    /// A new claim with the content of this instance's volume.
    Copy(&'a Instance),
    /// The same claim, reverted to that content.
    Reverted(&'a Instance),
}

impl Instance {
    /// What the clock of its node says of a moment, in milliseconds.
    pub fn clock(&self, moment: Duration) -> i64 {
        moment.as_millis() as i64 - self.clock_back.as_millis() as i64
    }
}

fn orphan_name(replica: &ReplicaName) -> ReplicaName {
    name(&format!("orphan-of-{replica}"))
}

impl World {
    pub fn next_id(&mut self) -> u32 {
        self.last_id += 1;
        self.last_id
    }

    pub(super) fn certificate(&self, process: &ReplicaName) -> String {
        format!("cert-{}-{}", self.replica_of(process), self.instances[process].certificate)
    }

    /// The process of a replica that has outlived its pod.
    pub fn orphan(&self, replica: &ReplicaName) -> Option<ReplicaName> {
        Some(orphan_name(replica)).filter(|name| self.instances.contains_key(name))
    }

    /// Lets the process of a replica go on without its pod. It keeps its sessions and its clients.
    /// [`Self::replace_pod`] has to follow.
    pub fn abandon(&mut self, who: &ReplicaName) {
        let orphan = orphan_name(who);
        let process = Instance { orphan_of: Some(who.clone()), ..self.instances[who].clone() };
        self.instances.insert(orphan.clone(), process);
        let sessions = self.instances.values_mut().filter_map(|it| it.session.as_mut());
        let writes = self.open.values_mut().map(|write| &mut write.at);
        sessions.chain(writes).filter(|it| *it == who).for_each(|it| *it = orphan.clone());
        if self.clients.remove(who) {
            self.clients.insert(orphan.clone());
        }
        // The new pod is on another node.
        let rename = |it: ReplicaName| if it == *who { orphan.clone() } else { it };
        let cuts = std::mem::take(&mut self.cuts).into_iter();
        self.cuts = cuts.map(|(one, other)| (rename(one), rename(other))).collect();
    }

    /// Ends the processes whose pods are gone.
    pub fn end_orphans(&mut self) {
        let orphans = self.instances.values_mut().filter(|it| it.orphan_of.is_some());
        orphans.for_each(|orphan| orphan.up = false);
        self.engine();
    }

    /// Gives a replica a new pod. Nobody reports the end of the old one.
    pub fn replace_pod(&mut self, who: &ReplicaName, volume: Volume<'_>) {
        self.instances.get_mut(who).unwrap().up = false;
        self.engine();
        let id = self.next_id();
        let old = &self.instances[who];
        let (content, claim) = match volume {
            Volume::Empty => (Instance { certificate: id, ..Instance::default() }, id),
            Volume::Same => (old.clone(), old.place.claim),
            Volume::Copy(content) => (content.clone(), id),
            Volume::Reverted(content) => (content.clone(), old.place.claim),
        };
        let has_joined = old.place.has_joined;
        let place = Place { pod: id, claim, container: id, ended: None, has_joined };
        let instance = Instance {
            place,
            up: false,
            unreachable: false,
            clock_back: Duration::ZERO,
            ..content
        };
        self.instances.insert(who.clone(), instance);
        self.gates.remove(who);
        self.restart(who.as_str());
    }

    /// Sets the number of synchronous replicas in the spec. A replica that leaves goes on running.
    pub fn scale(&mut self, synchronous: u32) {
        self.group.replicas.retain(|_, mode| *mode != Mode::Synchronous);
        for (name, mode) in group(synchronous, false).replicas {
            let new = Instance { up: true, started: self.clock, ..Instance::default() };
            self.instances.entry(name.clone()).or_insert(new);
            self.group.replicas.insert(name, mode);
        }
    }
}
