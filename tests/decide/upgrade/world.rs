//! Two groups, a link, a fence and users: the smallest model with which the policy of an upgrade
//! can be tested.

use super::lent::Lent;
use crate::world::has_empty_map;
use quorate_policy::{
    decide::{
        distributed::{ClientSession, Marks},
        observation::upgrade::UpgradeStep,
        upgrade::{
            Action, Plan, Record, decide, is_in_sync, is_quiesced,
            observation::{QueryResult, ScriptFacts, ScriptJobState},
        },
    },
    model::{
        ActiveUpgrade, DatabaseName, Fence, FenceState, GroupName, ReplicaName, Slot,
        stage_fence::StageState,
        upgrade::{self, Approval, DesiredUpgrade, FenceFacts, Verification},
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The time between two passes, in milliseconds.
pub const TICK: i64 = 250;
pub const SIDES: [&str; 2] = ["orders", "orders-v2"];
pub const PRODUCTION: usize = 0;
pub const STAGE: usize = 1;

/// The state of one instance.
#[derive(Clone, Default)]
pub struct Node {
    pub up: bool,
    pub trusts: BTreeSet<String>,
    pub trigger: Option<(FenceFacts, i64)>,
    /// When the trigger of a stage closes.
    pub closes: Option<i64>,
    /// Whether the instance has dropped its copy from an attempt that was given up.
    pub discarded: bool,
}

/// The state of one availability group.
pub struct Side {
    pub nodes: Vec<Node>,
    pub primary: usize,
    /// Only the primary shows it.
    pub link: Option<GroupName>,
    pub upgrade: Option<ActiveUpgrade>,
    /// The numbers of the commits that it has.
    pub commits: BTreeSet<u64>,
    pub marks: Marks,
    pub writable: bool,
    pub suspended: bool,
    pub synchronous: bool,
    /// Copies that an upgrade left behind outside any group. `true`: on all replicas, `false`: on
    /// secondaries only.
    pub restoring: Option<bool>,
}

pub struct World {
    pub at: i64,
    pub desired: DesiredUpgrade,
    pub record: Option<Record>,
    pub job: ScriptJobState,
    /// The ID with which the pod of the Job waits.
    pub waiting: Option<String>,
    pub lent: Lent,
    pub script: ScriptFacts,
    pub answers: Vec<QueryResult>,
    /// Whether the script's login exists on the stage. The operator runs the verification queries
    /// with this login.
    pub runner: bool,
    pub sides: [Side; 2],
    /// How long seeding still takes, in milliseconds. `None`: the stage has not joined the link.
    pub seeding: Option<i64>,
    /// Whether the stage leads the link.
    pub promoted: bool,
    pub traffic: Option<String>,
    pub sessions: BTreeMap<i64, ClientSession>,
    /// Whether a client that writes is connected to the stage.
    pub stage_session: bool,
    pub readers: bool,
    pub next: u64,
    /// The commits that were acknowledged to users, on production and on the stage.
    pub told: [BTreeSet<u64>; 2],
    quiesced_passes: u32,
    in_sync_passes: u32,
    pub stage_ready: u32,
    pub journal: Vec<String>,
}

pub fn replica(side: usize, ordinal: usize) -> ReplicaName {
    ReplicaName::new(format!("{}-{ordinal}", SIDES[side])).unwrap()
}

pub fn database() -> DatabaseName {
    DatabaseName::new("orders").unwrap()
}

impl World {
    pub fn new() -> Self {
        let side = |writable| Side {
            nodes: vec![Node { up: true, ..Node::default() }; 3],
            primary: 0,
            link: None,
            upgrade: None,
            commits: BTreeSet::new(),
            marks: Marks::default(),
            writable,
            suspended: false,
            synchronous: false,
            restoring: None,
        };
        let desired = DesiredUpgrade {
            transport: None,
            start_deadline: None,
            is_immediate: false,
            extra_selector: Default::default(),
            allowed_differences: Default::default(),
            retry: None,
            geo: false,
            name: "shop-v2".into(),
            namespace: "shop".into(),
            uid: "u".into(),
            slots: [SIDES[PRODUCTION], SIDES[STAGE]]
                .map(|name| (GroupName::new(name).unwrap(), None)),
            traffic: Some("shop".into()),
            database: None,
            restarts_old_pods: false,
            allows_stage_writes: Some(true),
            script: upgrade::Script::Files {
                config_map: "shop-v2-sql".into(),
                database: None,
                files: Vec::new(),
                variables: Default::default(),
                baseline: None,
            },
            script_time: Duration::from_secs(600),
            pauses: false,
            read_only: Duration::from_secs(60),
            drain: Duration::from_secs(5),
            allowed: BTreeSet::new(),
            manual: BTreeSet::new(),
            approved: BTreeSet::new(),
            abort: false,
            discards: false,
            rehearsal: None,
            verify: vec![Verification {
                database: database(),
                query: "SELECT 1".into(),
                expect: "1".into(),
            }],
        };
        Self {
            at: 1_000_000_000,
            desired,
            record: None,
            job: ScriptJobState::Absent,
            waiting: None,
            lent: Lent::default(),
            script: ScriptFacts::Ready("hash".into()),
            answers: Vec::new(),
            runner: false,
            sides: [side(true), side(false)],
            seeding: None,
            promoted: false,
            traffic: None,
            sessions: BTreeMap::new(),
            stage_session: false,
            readers: false,
            next: 1,
            told: [BTreeSet::new(), BTreeSet::new()],
            quiesced_passes: 0,
            in_sync_passes: 0,
            stage_ready: 2,
            journal: Vec::new(),
        }
    }

    pub fn step(&self) -> UpgradeStep {
        UpgradeStep::of(self.record.as_ref())
    }

    /// The name of the endpoint that users reach.
    pub fn online(&self) -> &str {
        self.traffic.as_deref().unwrap_or("shop-v1")
    }

    /// Whether the primary of a side accepts logins of users at this moment.
    pub fn is_open(&self, side: usize) -> bool {
        let side = &self.sides[side];
        let node = &side.nodes[side.primary];
        node.up
            && node.closes.is_none_or(|closes| self.at / 1_000 < closes)
            && node
                .trigger
                .as_ref()
                .is_none_or(|(facts, opens)| !facts.enabled || self.at / 1_000 >= *opens)
    }

    pub fn fence(&self) -> Option<FenceState> {
        self.sides[PRODUCTION].upgrade.as_ref()?.fence.as_ref().map(|fence| fence.state)
    }

    pub fn has_link(&self, side: usize) -> bool {
        self.sides[side].link.is_some()
    }

    /// Makes another replica primary, at once.
    pub fn fail_over(&mut self, side: usize) {
        let (lacks, group) = (self.lent.lacks(side), &mut self.sides[side]);
        let next = (1..3)
            .map(|n| (group.primary + n) % 3)
            .find(|node| group.nodes[*node].up && lacks != Some(*node));
        let Some(next) = next else { return };
        group.primary = next;
        self.journal.push(format!("{}: {} is primary", self.at, replica(side, group.primary)));
        match side {
            PRODUCTION => self.sessions.clear(),
            _ => self.stage_session = false,
        }
    }

    pub fn power(&mut self, side: usize, ordinal: usize, up: bool) {
        if up || ordinal != self.sides[side].primary {
            self.sides[side].nodes[ordinal].up = up;
        }
    }

    /// Whether the stage has every commit that production acknowledged to users.
    pub fn stage_has_all(&self) -> bool {
        self.told[PRODUCTION].iter().all(|commit| self.sides[STAGE].commits.contains(commit))
    }

    /// One moment without the upgrade's controller: users do what they can, the groups' own
    /// controllers set the fences, and time goes by.
    pub fn lives(&mut self) {
        self.at += TICK;
        [PRODUCTION, STAGE].into_iter().for_each(|side| self.keep_fence(side));
        let (open, on_stage) = (self.is_open(PRODUCTION), self.online() == "shop-v2");
        if open && !self.readers && !on_stage {
            let session = ClientSession {
                login: "app".into(),
                transactions: self.next.is_multiple_of(3).into(),
                ..ClientSession::default()
            };
            self.sessions.insert(self.next as i64 + 50, session);
        }
        // A session that is already open may write, even if the fence refuses new ones.
        let ids: Vec<_> = self.sessions.keys().copied().collect();
        for id in ids.into_iter().take(2) {
            self.commit(PRODUCTION);
            if self.next.is_multiple_of(5) {
                self.sessions.remove(&id);
            }
        }
        // The new version writes as soon as it is let in.
        if self.has_databases(STAGE) && self.is_open(STAGE) {
            self.stage_session = true;
        }
        if self.stage_session && self.sides[STAGE].writable {
            self.commit(STAGE);
        }
        if let Some(left) = &mut self.seeding {
            *left = (*left - TICK).max(0);
            let linked = self.sides.iter().all(|side| side.link.is_some());
            if *left == 0 && linked && !self.promoted {
                let [production, stage] = &mut self.sides;
                stage.commits.clone_from(&production.commits);
                stage.marks.barrier.clone_from(&production.marks.barrier);
            }
        }
        self.seeds_again();
    }

    /// A login that may pass the fence writes to production.
    pub fn slips_through(&mut self) {
        if self.record.as_ref().is_some_and(|record| !record.cutover.has_switched()) {
            self.commit(PRODUCTION);
            self.journal.push(format!("{}: a write past the fence", self.at));
        }
    }

    fn commit(&mut self, side: usize) {
        self.sides[side].commits.insert(self.next);
        self.told[side].insert(self.next);
        self.next += 1;
    }

    /// Sets the fence, as the group's own controller does.
    fn keep_fence(&mut self, which: usize) {
        let side = &mut self.sides[which];
        let fence = side.upgrade.as_ref().and_then(|upgrade| upgrade.fence.clone());
        let lent = side.upgrade.as_ref().and_then(|upgrade| upgrade.lent.clone());
        let mut of_stage = side.upgrade.as_ref().and_then(|upgrade| upgrade.stage_fence.clone());
        let given_up = of_stage.take_if(|fence| fence.state == StageState::ReadOnly);
        let fence = fence.or(given_up.map(|it| Fence {
            state: FenceState::Kept,
            until: 0,
            allowed: it.allowed,
        }));
        let now = self.at / 1_000;
        let wanted = fence.as_ref().filter(|fence| fence.state != FenceState::Lifted);
        let trigger = wanted.map(|fence| {
            let facts = FenceFacts {
                enabled: fence.state != FenceState::Prepared,
                mark: fence.mark(&BTreeSet::from([database()])),
                lasts: fence.state == FenceState::Kept,
            };
            (facts, fence.opens())
        });
        for (ordinal, node) in side.nodes.iter_mut().enumerate().filter(|(_, node)| node.up) {
            let of_stage = of_stage
                .as_ref()
                .filter(|_| lent.as_ref().is_none_or(|lent| *lent == replica(which, ordinal)));
            let own = of_stage
                .map(|fence| (FenceFacts { enabled: true, mark: fence.mark(), lasts: false }, 0));
            node.trigger = own.or(trigger.clone());
            node.closes =
                of_stage.map(|fence| if fence.state == StageState::Open { fence.until } else { 0 });
        }
        if which == PRODUCTION {
            self.readers = wanted.is_some_and(|fence| fence.is_closed(now));
        }
        if fence.is_some_and(|fence| fence.state == FenceState::Lifted)
            && let Some(upgrade) = &mut side.upgrade
        {
            upgrade.fence = None;
        }
    }

    /// Runs one pass. With `lost`, the operator process ends before the step with this number.
    pub fn pass(&mut self, lost: Option<usize>) -> Plan {
        let mut observation = self.observe();
        self.quiesced_passes = if is_quiesced(&observation) { self.quiesced_passes + 1 } else { 0 };
        self.in_sync_passes = if is_in_sync(&observation) { self.in_sync_passes + 1 } else { 0 };
        (observation.quiesced_passes, observation.in_sync_passes) =
            (self.quiesced_passes, self.in_sync_passes);
        let plan = decide(&observation);
        let steps: Vec<_> = plan.steps().cloned().collect();
        let waves = plan.chain.iter().enumerate();
        let of_chain = waves.flat_map(|(wave, steps)| steps.iter().map(move |it| (it, Ok(wave))));
        let of_lanes =
            plan.lanes.iter().flat_map(|lane| lane.steps.iter().map(move |it| (it, Err(lane))));
        let mut failed_wave = None;
        for (number, (step, place)) in of_chain.chain(of_lanes).enumerate() {
            let may_start = match place {
                Ok(_) => failed_wave.is_none(),
                Err(lane) => plan.may_start(lane, failed_wave.unwrap_or(plan.chain.len()), true),
            };
            if !may_start {
                continue;
            }
            if lost.is_some_and(|lost| number >= lost) {
                self.journal.push(format!("{}: lost before {}", self.at, step.name()));
                (self.quiesced_passes, self.in_sync_passes) = (0, 0);
                break;
            }
            if !self.carry_out(step) {
                self.journal.push(format!("{}: {} refused", self.at, step.name()));
                failed_wave = failed_wave.or(place.ok());
            }
        }
        let words: Vec<_> = steps.iter().map(Action::name).collect();
        self.journal.push(format!(
            "{}: {:?} {} {:?} {}",
            self.at,
            plan.upgrade_step(self.record.as_ref()),
            plan.reason,
            words,
            plan.message
        ));
        plan
    }

    fn carry_out(&mut self, step: &Action) -> bool {
        match step {
            Action::Record(record) => {
                if self.record.as_ref().is_some_and(|before| before.attempt != record.attempt) {
                    (self.job, self.lent.job) = (ScriptJobState::Absent, None);
                    self.waiting = None;
                }
                self.record = Some((**record).clone());
            }
            Action::Claim(slot, upgrade) => {
                let side = usize::from(*slot == Slot::Stage);
                self.sides[side].upgrade = upgrade.as_deref().cloned();
            }
            Action::Lead { endpoint, .. } => self.traffic = Some(endpoint.clone()),
            Action::RunScript(order) if order.lent.is_some() => self.rehearses(),
            Action::RunScript(order) => {
                self.job = ScriptJobState::Running;
                self.waiting.clone_from(&order.waits);
            }
            Action::ForgetScript => {
                self.job = ScriptJobState::Absent;
                self.waiting = None;
            }
            Action::ForgetRehearsal => self.lent.job = None,
            Action::StartWatchdog { .. } | Action::ForgetWatchdog | Action::EmitEvent(..) => {}
            Action::LeadDatabase { .. }
            | Action::RestartPods { .. }
            | Action::StartTransfer(_)
            | Action::ForgetTransfer => self.fail("the spec does not ask for that"),
            Action::Sql(at, statement) => return self.tell(at, statement),
        }
        true
    }

    /// Fails the test and prints the whole journal.
    pub fn fail(&self, what: &str) -> ! {
        panic!("{}\n{:#?}\nfailed: {what}", self.journal.join("\n"), self.record)
    }

    pub fn check(&self, holds: bool, what: &str) {
        if !holds {
            self.fail(what);
        }
    }

    /// Checks what has to hold at every moment.
    pub fn keeps_the_rules(&self) {
        let written = serde_json::to_value(&self.record).unwrap();
        self.check(
            !has_empty_map(&written),
            "an empty map in the record is null once it is written",
        );
        if self.online() == "shop-v2" {
            self.check(
                self.stage_has_all(),
                "users are on a stage that lacks what they were told of",
            );
            let back = self.record.as_ref().is_some_and(|record| !record.is_switched());
            self.check(
                self.fence() == Some(FenceState::Kept) || back,
                "production may open though users left it",
            );
            self.check(
                !self.is_open(PRODUCTION) || back,
                "production is open though users left it",
            );
        }
        // An instance that is down when its fence closes has the fence closed when it comes back.
        let stage = self.sides[STAGE].writable && (self.stage_session || self.is_open(STAGE));
        self.check(!(stage && self.is_open(PRODUCTION)), "two versions take writes");
        let is_verified = self.step() >= UpgradeStep::Verifying;
        self.check(!stage || is_verified, "the stage takes writes before its script has ended");
        let is_kept = self.told[STAGE].is_subset(&self.sides[STAGE].commits);
        self.check(is_kept || self.desired.discards, "rows of the new version are gone");
        if self.fence() == Some(FenceState::Kept) {
            self.check(
                self.record.as_ref().is_some_and(|record| record.cutover.has_switched()),
                "kept for good before the decision",
            );
        }
    }

    pub fn approve(&mut self, approval: Approval) {
        self.desired.approved.insert(approval);
    }
}
