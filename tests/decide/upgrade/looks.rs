//! What the operator observes of the groups in an upgrade.

use super::world::{PRODUCTION, SIDES, STAGE, World, database, replica};
use quorate_policy::{
    decide::{
        distributed::{
            ClientSession, CopyFacts, Inside, LinkFacts, LinkMember, LinkProbe, LinkedDatabase,
            LinkedGroup, LinkedReplica, LinkedServer, LogFacts, PartnerTrust, Writes, trust_of,
        },
        observation::upgrade::UpgradeStep,
        upgrade::{
            UpgradeObservation,
            observation::{
                Endpoint, Participant, QueryResult, ScriptJobState, SlotFacts, TrafficFacts,
            },
        },
    },
    model::{GroupName, Lsn, Mode, Role, SecondaryConnections},
};
use std::{collections::BTreeMap, time::Duration};

fn selector(version: &str) -> BTreeMap<String, String> {
    BTreeMap::from([("app".into(), version.into())])
}

impl World {
    pub fn observe(&self) -> UpgradeObservation {
        let endpoint = |name: &str, version, ready| Endpoint {
            unselected: Default::default(),
            ports: Default::default(),
            name: name.into(),
            selector: Some(selector(version)),
            ready,
            pods: 2,
        };
        let slot = |side: usize, endpoint| SlotFacts {
            group: SIDES[side].into(),
            found: Some(self.group(side)),
            is_invalid: false,
            endpoint: Some(endpoint),
        };
        let traffic = self.traffic.as_ref().map(|endpoint| TrafficFacts {
            numbered_ports: Default::default(),
            selector: selector(if endpoint == "shop-v1" { "v1" } else { "v2" }),
            ours: true,
            selector_managers: None,
            leads_to: BTreeMap::from([(endpoint.clone(), 2)]),
        });
        let mut observation = UpgradeObservation {
            transfer: None,
            dry_run: None,
            successor: None,
            at: self.at,
            desired: self.desired.clone(),
            approver: (!self.desired.approved.is_empty()).then(|| "kubectl-patch".into()),
            record: self.record.clone(),
            production: slot(PRODUCTION, endpoint("shop-v1", "v1", 2)),
            stage: slot(STAGE, endpoint("shop-v2", "v2", self.stage_ready)),
            heard: None,
            traffic,
            database: None,
            script: self.script.clone(),
            script_files: None,
            history: None,
            job_has_other_image: false,
            job: match self.step() {
                UpgradeStep::Rehearsing => self.lent.job.clone().unwrap_or(ScriptJobState::Absent),
                _ => self.job.clone(),
            },
            answers: match self.step() {
                UpgradeStep::Rehearsing if self.lent.runner.is_some() => self.answers.clone(),
                UpgradeStep::Verifying if self.runner => self.answers.clone(),
                UpgradeStep::Verifying => {
                    vec![QueryResult::Error("error 18456: the login is disabled".into())]
                }
                _ => Vec::new(),
            },
            lasting: Duration::from_millis(
                self.record.as_ref().map_or(0, |record| self.at.abs_diff(record.since)),
            ),
            answered_in: 200,
            quiesced_passes: 0,
            in_sync_passes: 0,
        };
        read_logs(&mut observation, |lsn| Writes::Last { lsn, name: "INSERT".into() });
        observation
    }

    fn group(&self, side: usize) -> Participant {
        let state = &self.sides[side];
        let nodes = state.nodes.iter().enumerate();
        let replicas =
            nodes.clone().map(|(ordinal, _)| (replica(side, ordinal), Mode::Synchronous)).collect();
        let up = nodes.filter(|(_, node)| node.up);
        Participant {
            role: None,
            resumable: (0..state.nodes.len())
                .map(|ordinal| replica(side, ordinal).to_string())
                .collect(),
            only_copies: None,
            name: GroupName::new(SIDES[side]).unwrap(),
            namespace: "shop".into(),
            uid: format!("uid of {}", SIDES[side]),
            ready: state.upgrade.as_ref().is_none_or(|upgrade| upgrade.lent.is_none()),
            message: String::new(),
            databases: 0,
            secondary_connections: SecondaryConnections::All,
            upgrade: state.upgrade.clone(),
            replicas,
            facts: up
                .map(|(ordinal, _)| (replica(side, ordinal), self.facts(side, ordinal)))
                .collect(),
            silence: BTreeMap::new(),
            recoverable: None,
            twin: None,
            readers: side == PRODUCTION && self.readers,
            objects: Default::default(),
        }
    }

    fn facts(&self, side: usize, ordinal: usize) -> LinkProbe {
        let state = &self.sides[side];
        let (node, leads) = (&state.nodes[ordinal], state.primary == ordinal);
        let there =
            self.has_databases(side) && !node.discarded && self.lent.lacks(side) != Some(ordinal);
        let restoring = state.restoring.is_some_and(|all| all || !leads);
        let own = CopyFacts { committed: state.commits.last().map(lsn), ..self.copy(side) };
        let database_facts = LinkedDatabase {
            state: if restoring { "RESTORING" } else { "ONLINE" }.into(),
            writable: leads && state.writable && !restoring,
            full_recovery: true,
            log_chain: true,
            group: (!restoring).then(|| GroupName::new(SIDES[side]).unwrap()),
            fork: Some("first".into()),
            end: Some(own.committed.unwrap_or_default()),
            own: (!restoring).then_some(own),
            inside: (!restoring).then(|| Inside::Read(state.marks.clone())),
            ..LinkedDatabase::default()
        };
        LinkProbe {
            server: LinkedServer {
                version: "16.0.1".into(),
                engine_edition: 3,
                uptime: Some(i64::MAX),
                certificate: Some(format!("{side}{ordinal}")),
                ..LinkedServer::default()
            },
            group: Some(LinkedGroup {
                role: if leads { Role::Primary } else { Role::Secondary },
                connected: !leads,
                members: (0..3)
                    .map(|other| (replica(side, other), self.member(side, other)))
                    .collect(),
            }),
            links: if leads { self.link(side) } else { BTreeMap::new() },
            databases: if there {
                BTreeMap::from([(database(), database_facts)])
            } else {
                self.lent.databases(side, ordinal)
            },
            sessions: if leads { self.sessions_on(side) } else { BTreeMap::new() },
            trusted: node.trusts.iter().map(|key| (key.clone(), self.trust(key))).collect(),
            fence: node.trigger.as_ref().map(|(facts, _)| facts.clone()),
            ..LinkProbe::default()
        }
    }

    fn sessions_on(&self, side: usize) -> BTreeMap<i64, ClientSession> {
        if side == PRODUCTION {
            return self.sessions.clone();
        }
        let waiting = self
            .waiting
            .as_ref()
            .zip(self.record.as_ref())
            .filter(|_| self.job == ScriptJobState::Running);
        let waiting = waiting.map(|(id, record)| {
            let login = format!("quorate_script_shop-v2_{}", record.attempt);
            (
                52,
                ClientSession {
                    login,
                    program: format!("quorate-wait {id}"),
                    ..ClientSession::default()
                },
            )
        });
        waiting
            .into_iter()
            .chain(self.stage_session.then(|| (51, ClientSession::default())))
            .collect()
    }

    pub fn has_databases(&self, side: usize) -> bool {
        side == PRODUCTION || self.seeding == Some(0)
    }

    fn trust(&self, key: &str) -> PartnerTrust {
        let names = (0..2).flat_map(|side| (0..3).map(move |ordinal| (side, ordinal)));
        let mut found =
            names.filter(|(side, ordinal)| trust_of("shop", &replica(*side, *ordinal)) == key);
        let certificate = found.next().map(|(side, ordinal)| format!("{side}{ordinal}"));
        PartnerTrust { certificate, admitted: true }
    }

    fn copy(&self, side: usize) -> CopyFacts {
        let synchronous = self.sides.iter().all(|side| side.synchronous);
        let state = match (self.seeding, synchronous) {
            (Some(0), true) => "SYNCHRONIZED",
            (Some(0), false) => "SYNCHRONIZING",
            _ => "NOT SYNCHRONIZING",
        };
        CopyFacts {
            state: state.into(),
            hardened: self.sides[side].commits.last().map(lsn),
            ..CopyFacts::default()
        }
    }

    fn member(&self, side: usize, ordinal: usize) -> LinkedReplica {
        let state = &self.sides[side];
        let suspended = state.suspended && ordinal != state.primary;
        let copy = CopyFacts { state: "SYNCHRONIZED".into(), suspended, ..CopyFacts::default() };
        let there = self.has_databases(side) && self.lent.lacks(side) != Some(ordinal);
        LinkedReplica {
            mode: Mode::Synchronous,
            connected: true,
            databases: if there { BTreeMap::from([(database(), copy)]) } else { BTreeMap::new() },
        }
    }

    fn link(&self, side: usize) -> BTreeMap<GroupName, LinkFacts> {
        let mode =
            if self.sides[side].synchronous { Mode::Synchronous } else { Mode::Asynchronous };
        let member = LinkMember { mode, connected: Some(self.seeding.is_some()) };
        let remote = (side == PRODUCTION).then(|| (database(), self.copy(STAGE)));
        let facts = LinkFacts {
            role: if side == PRODUCTION || self.promoted { Role::Primary } else { Role::Secondary },
            connected: true,
            members: (0..2)
                .map(|other| (GroupName::new(SIDES[other]).unwrap(), member.clone()))
                .collect(),
            databases: remote.into_iter().collect(),
        };
        self.sides[side].link.iter().map(|name| (name.clone(), facts.clone())).collect()
    }
}

fn lsn(commit: &u64) -> Lsn {
    Lsn::new(&commit.to_string()).unwrap()
}

/// Adds what the logs hold between the recorded commit and the last one.
pub fn read_logs(observation: &mut UpgradeObservation, writes: impl Fn(Lsn) -> Writes) {
    let of_stage = quorate_policy::decide::upgrade::stage_commits_to_check(observation);
    let commits = of_stage.or_else(|| observation.record.as_ref()?.commits_to_check());
    let Some(&since) = commits.and_then(|commits| commits.get(&database())) else { return };
    let slot =
        if of_stage.is_some() { &mut observation.stage } else { &mut observation.production };
    for facts in slot.found.iter_mut().flat_map(|group| group.facts.values_mut()) {
        let log = |until| {
            (
                database(),
                LogFacts { since, written_at: None, since_at: None, until, writes: writes(until) },
            )
        };
        facts.logs = facts.last_commit(&database()).map(log).into_iter().collect();
    }
}
