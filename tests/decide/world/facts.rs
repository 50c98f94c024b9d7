//! What the operator reads when it probes an instance.

use super::*;

impl World {
    pub(super) fn facts(&self, who: &ReplicaName) -> Facts {
        let instance = &self.instances[who];
        let partners = instance.partners.iter().map(|(p, admitted)| {
            (
                p.clone(),
                Partner {
                    certificate: instance.imported.get(p).map(|it| model::name::hash(it)),
                    admitted: *admitted,
                },
            )
        });
        let databases = instance.databases.iter().map(|d| {
            let in_group = instance.copy.as_ref().is_some_and(|c| c.databases.contains(d));
            (
                d.clone(),
                DatabaseFacts {
                    state: "ONLINE".into(),
                    full_recovery: true,
                    in_group,
                    ..DatabaseFacts::default()
                }
                .into(),
            )
        });
        let replica = self.replica_of(who);
        let origin = Origin {
            pod: instance.place.pod_uid(replica),
            container: Some(instance.place.container.to_string()),
        };
        Facts {
            origin: Some(origin),
            server: Server {
                name: self.replica_of(who).to_string(),
                version: "16.0.4225.2".into(),
                edition: "Developer".into(),
                collation: String::new(),
                hadr_enabled: true,
                allows_contained: false,
                is_sa_enabled: true,
                uptime: (self.clock - instance.started).as_millis() as i64,
                started: instance.clock(instance.started),
                ticks: Some(instance.started.as_millis() as i64),
                backup_for: None,
                has_long_request: false,
            },
            setup: Setup {
                format: quorate_policy::model::format::Format::CURRENT,
                lacks_logins: false,
                certificate: instance.provisioned.then(|| self.certificate(who)),
                partners: partners.collect(),
                rotation: String::new(),
                endpoint_started: instance.provisioned.then_some(!instance.stopped),
                connections: u32::from(self.connected(who).is_some()),
            },
            stored: Stored {
                epoch: instance.epoch,
                follows: instance.follows,
                promoted_before: instance
                    .promoted
                    .is_some_and(|process| process != instance.started),
                taken_offline: instance.taken_offline,
                settled: instance.settled.clone(),
                passwords: None,
            },
            group: instance.copy.as_ref().map(|copy| self.group_facts(who, copy)),
            databases: databases.collect(),
            logins: BTreeMap::new(),
            fence: None,
        }
    }

    pub(super) fn group_facts(&self, who: &ReplicaName, copy: &Copy) -> GroupFacts {
        let follower = |n: &ReplicaName| {
            let mut processes = self.instances.keys().filter(|it| self.replica_of(it) == n);
            processes.any(|it| self.connected(it).as_ref() == Some(who))
        };
        let own = self.replica_of(who);
        let instance = &self.instances[who];
        let knows_end =
            !self.hides_log_end || copy.role != Role::Resolving || instance.taken_offline;
        let has_log = knows_end && copy.members.get(own).is_some_and(|mode| mode.holds_data());
        let members = copy.members.iter().map(|(n, m)| {
            let connected = copy.role == Role::Primary && follower(n);
            (
                n.clone(),
                Member {
                    mode: *m,
                    connected,
                    seeded_by_hand: copy.seeded_by_hand.contains(n),
                    connections: None,
                    session_timeout: None,
                },
            )
        });
        let remote = |n: &ReplicaName| {
            copy.role == Role::Primary && n != own && copy.synchronized.contains(n) && follower(n)
        };
        let databases = copy.databases.iter().map(|d| {
            let remote = copy
                .members
                .keys()
                .filter(|n| remote(n))
                .map(|n| (n.clone(), SYNCHRONIZED.into()))
                .collect();
            let local = if copy.role == Role::Primary || self.connected(who).is_some() {
                SYNCHRONIZED
            } else {
                "NOT SYNCHRONIZING"
            };
            (
                d.clone(),
                Box::new(GroupDatabase {
                    failover_ready: copy.synchronized.contains(own),
                    end_of_log: has_log.then(|| instance.log.len().to_string()),
                    local: Some(local.into()),
                    remote,
                    ..GroupDatabase::default()
                }),
            )
        });
        GroupFacts {
            id: Some("the group".into()),
            role: copy.role,
            pending_failover: self.instances[who].pending.is_some(),
            basic: false,
            number: copy.number,
            commit_quorum: copy.commit_quorum,
            connected: self.connected(who).is_some(),
            primary: match copy.role {
                Role::Primary => Some(own.clone()),
                _ => copy
                    .follows
                    .clone()
                    .filter(|_| !self.forgets_names || self.connected(who).is_some()),
            },
            commit_pending: copy.accepted.is_some(),
            copied_from: None,
            geo_link: None,
            hides_role: false,
            links: BTreeMap::new(),
            commit_pending_for: copy
                .accepted
                .as_ref()
                .map_or(Duration::ZERO, |_| self.clock - copy.proposed),
            members: members.collect(),
            databases: databases.collect(),
        }
    }
}
