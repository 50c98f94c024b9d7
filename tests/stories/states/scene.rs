//! Brings a group into a state, and out of it again.

use super::{
    acts::{self, Act, is_true, tend_volumes},
    git::{self, CONNECTION_SECRET, Git},
};
use crate::{
    imports::{self, source::Source},
    objects, recovery,
    stage::{
        Setup, Stage,
        clients::Writer,
        condition_of, dba,
        oracle::{ADD_JOB, where_jobs_run},
        seconds,
        snapshots::Including,
        upgrade::{SCRIPT, SLOTS},
    },
    twins::regions::Regions,
    upgrades::printed,
    world::bucket::Bucket,
};
use quorate::decide::observation::upgrade::UpgradeStep;
use serde_json::{Value, json};
use std::{cell::Cell, time::Duration};
use strum::{IntoEnumIterator as _, VariantArray};

/// The longest time until a group is well again.
const BOUND: Duration = Duration::from_secs(1_200);

/// What the application writes in two log backup intervals.
const MAX_ROWS_WITHOUT_BACKUP: usize = 30;

#[derive(Clone, Copy, Debug, PartialEq, strum::EnumIter)]
pub enum State {
    Running,
    Paused,
    Hibernated,
    Invalid,
    Updating,
    Restoring,
    Leader,
    Follower,
    Import(ImportPhase),
    ProductionIn(UpgradeStep),
    StageIn(UpgradeStep),
    /// The same two, with a stage that follows log backups.
    SourceOfBackupsIn(UpgradeStep),
    RestoredStageIn(UpgradeStep),
    OneReplica,
}

/// The reasons of condition `Imported`.
#[derive(Clone, Copy, Debug, Default, PartialEq, VariantArray)]
pub enum ImportPhase {
    #[default]
    Restoring,
    Following,
    CuttingOver,
    Imported,
}

impl State {
    pub fn all() -> Vec<Self> {
        let steps = || UpgradeStep::VARIANTS.iter().copied();
        let variants = |state| match state {
            Self::Import(_) => ImportPhase::VARIANTS.iter().copied().map(Self::Import).collect(),
            Self::ProductionIn(_) => steps().map(Self::ProductionIn).collect(),
            Self::StageIn(_) => steps().map(Self::StageIn).collect(),
            Self::SourceOfBackupsIn(_) => steps().map(Self::SourceOfBackupsIn).collect(),
            Self::RestoredStageIn(_) => steps().map(Self::RestoredStageIn).collect(),
            other => vec![other],
        };
        Self::iter().flat_map(variants).collect()
    }

    /// The step of the upgrade in which the group takes part.
    pub fn step(self) -> Option<UpgradeStep> {
        match self {
            Self::ProductionIn(step)
            | Self::StageIn(step)
            | Self::SourceOfBackupsIn(step)
            | Self::RestoredStageIn(step) => Some(step),
            _ => None,
        }
    }

    pub fn allows(self, act: &Act) -> bool {
        let is_of_upgrade =
            matches!(act, Act::DeleteUpgrade | Act::AbortUpgrade) || act.needs_git();
        !is_of_upgrade || matches!(self, Self::ProductionIn(_) | Self::SourceOfBackupsIn(_))
    }

    fn follows_backups(self) -> bool {
        matches!(self, Self::SourceOfBackupsIn(_) | Self::RestoredStageIn(_))
    }

    fn setup(self) -> Setup {
        let setup = objects::setup(8_660).idle_log().spec(|spec| {
            spec["failover"] = json!({ "minimumIntervalSeconds": 0 });
            spec["storage"]["log"] = json!({ "size": "1Gi" });
        });
        let backup = recovery::setup(0).desired["spec"]["backup"].clone();
        match self {
            Self::SourceOfBackupsIn(step) | Self::RestoredStageIn(step) => {
                Self::ProductionIn(step).setup()
            }
            Self::OneReplica => Self::Running.setup().spec(crate::single::one_replica),
            Self::ProductionIn(_) | Self::StageIn(_) => setup.spec(|spec| {
                spec["backup"] = backup;
                spec["restoreFrom"] = json!({ "orCreate": true });
                spec["logins"] = json!([{
                    "name": "shop", "connectionSecret": CONNECTION_SECRET,
                    "passwordSecret": { "name": "shop-db", "key": "password" },
                    "databases": [{ "name": "orders", "roles": ["db_datareader", "db_datawriter"] }],
                }]);
            }),
            Self::Import(_) => imports::importing(setup),
            _ => setup.spec(|spec| spec["backup"] = backup),
        }
    }

    /// What puts a running group into this state.
    fn change(self, spec: &mut Value) {
        match self {
            Self::Paused => spec["paused"] = true.into(),
            Self::Hibernated => spec["hibernate"] = true.into(),
            Self::Invalid => spec["configuration"]["hadr.hadrenabled"] = "0".into(),
            Self::Updating => spec["update"] = json!({ "restart": "once" }),
            Self::Restoring => spec["restoreFrom"] = json!({}),
            _ => {}
        }
    }

    /// The fields that the group has in this state.
    pub fn spec(self) -> Value {
        let mut spec = self.setup().desired["spec"].clone();
        self.change(&mut spec);
        if matches!(self, Self::Leader | Self::Follower) {
            spec["twin"] = json!({});
        }
        spec
    }
}

enum World {
    One(Box<Stage>),
    Two(Box<Regions>),
}

pub struct Scene {
    state: State,
    world: World,
    /// The group on which the person acts, and its spec when all is well.
    pub group: String,
    spec: Value,
    writer: Option<Writer>,
    source: Option<Source>,
    has_tail: Cell<bool>,
    bucket: Option<Bucket>,
    git: Option<Git>,
    /// After the loss of the namespace: whether the bucket has writes of the new version.
    disaster: Option<bool>,
}

async fn comes_to(stage: &Stage, kind: &str, reason: &str) {
    let from = stage.plane.clock.elapsed();
    while stage.condition(kind).is_none_or(|(_, now)| now != reason) {
        stage.check(
            stage.plane.clock.elapsed() - from < seconds(300),
            &format!("no {kind}: {reason}"),
        );
        stage.pass(Duration::from_millis(20)).await;
    }
}

/// Gives a group a job, and a login that was dropped.
async fn has_a_past(stage: &Stage) {
    stage.as_administrator(&stage.primary(), ADD_JOB).await.unwrap();
    stage.drops_a_login(&stage.primary(), "leaver").await;
}

impl Scene {
    pub async fn enter(state: State) -> Self {
        match state {
            State::Leader | State::Follower => Box::pin(Self::twins(state)).await,
            State::Import(phase) => Box::pin(Self::import(state, phase)).await,
            State::ProductionIn(step) | State::SourceOfBackupsIn(step) => {
                Box::pin(Self::upgrade(state, step, SLOTS[0].0)).await
            }
            State::StageIn(step) | State::RestoredStageIn(step) => {
                Box::pin(Self::upgrade(state, step, SLOTS[1].0)).await
            }
            _ => Box::pin(Self::alone(state)).await,
        }
    }

    fn new(state: State, world: World, group: &str) -> Self {
        let mut scene = Self {
            state,
            world,
            group: group.into(),
            spec: Value::Null,
            writer: None,
            source: None,
            has_tail: Cell::new(false),
            bucket: None,
            git: None,
            disaster: None,
        };
        scene.spec = scene.stage().object_of(group)["spec"].clone();
        scene
    }

    async fn alone(state: State) -> Self {
        let (stage, bucket) = recovery::protected(state.setup()).await;
        stage.writes_rows(1).await;
        has_a_past(&stage).await;
        let is_restored = state == State::Restoring;
        let writer = (!is_restored).then(|| stage.client(2, seconds(5)));
        if is_restored {
            recovery::burn(&stage).await;
            stage.ledger.begins_again();
            stage.change(|spec| state.change(spec));
        }
        let mut scene = Self {
            writer,
            bucket: Some(bucket),
            ..Self::new(state, World::One(stage.into()), "orders")
        };
        scene.stage().change(|spec| state.change(spec));
        let reason = match state {
            State::Running | State::OneReplica => "Healthy".into(),
            State::Invalid => "InvalidSpec".into(),
            other => format!("{other:?}"),
        };
        comes_to(scene.stage(), "Ready", &reason).await;
        if state == State::Updating {
            state.change(&mut scene.spec);
        }
        scene
    }

    async fn twins(state: State) -> Self {
        let mut twins = Regions::empty(state.setup(), "Asynchronous");
        twins.west.ledger = twins.east.ledger.clone();
        let bucket = recovery::open_bucket(&twins.east);
        recovery::give_secret(&twins.west, Bucket::KEY, bucket.ca_pem());
        twins.start();
        twins.introduce().await;
        twins.follows(&twins.west).await;
        let writer = Some(twins.east.client(1, seconds(5)));
        has_a_past(&twins.east).await;
        let group = if state == State::Leader { twins.east.name() } else { twins.west.name() };
        Self { writer, bucket: Some(bucket), ..Self::new(state, World::Two(twins.into()), &group) }
    }

    async fn import(state: State, phase: ImportPhase) -> Self {
        let (stage, source) = imports::prepare(state.setup()).await;
        source.backup("FULL").await;
        source.backup("LOG").await;
        stage.apply();
        if phase != ImportPhase::Restoring {
            comes_to(&stage, "Imported", "Following").await;
            has_a_past(&stage).await;
        }
        let has_tail = matches!(phase, ImportPhase::CuttingOver | ImportPhase::Imported);
        if has_tail {
            source.backup("TAIL").await;
        }
        comes_to(&stage, "Imported", &format!("{phase:?}")).await;
        Self {
            source: Some(source),
            has_tail: has_tail.into(),
            ..Self::new(state, World::One(stage.into()), "orders")
        }
    }

    async fn upgrade(state: State, step: UpgradeStep, group: &str) -> Self {
        let fails = matches!(step, UpgradeStep::RollingBack | UpgradeStep::RolledBack);
        let stage = Stage::empty(state.setup());
        let bucket = recovery::open_bucket(&stage);
        printed::give_password(&stage);
        printed::start(&stage).await;
        recovery::says(&stage, "Recoverable", "Continuous", 90).await;
        has_a_past(&stage).await;
        let writer = Some(git::application(&stage, 2));
        let mut git = Git::print(&stage, if fails { "SELECT 1;" } else { SCRIPT }).await;
        let [group_of_stage, upgrade] = &mut git.manifests;
        let retire = if step == UpgradeStep::Soaking { "Manual" } else { "Automatic" };
        upgrade["spec"]["approvals"] = json!({ "retire": retire });
        if state.follows_backups() {
            upgrade["spec"]["transport"] = "LogBackups".into();
        }
        if step == UpgradeStep::Rehearsing {
            upgrade["spec"]["rehearsal"] = "First".into();
        }
        stage.plane.api.kubectl_apply(group_of_stage).unwrap();
        stage.until("the stage is Ready", seconds(120), |it| it.is_whole(SLOTS[1].0)).await;
        git.apply(&stage);
        // There is no record before Preflight has passed.
        if step != UpgradeStep::Preflight {
            stage.check(stage.comes_to(&step.to_string()).await, "the step was skipped");
        }
        let world = World::One(stage.into());
        Self { writer, bucket: Some(bucket), git: Some(git), ..Self::new(state, world, group) }
    }

    /// Returns whether the act itself has destroyed every copy.
    pub async fn act(&mut self, act: &Act) -> bool {
        if self.state == State::OneReplica && *act == Act::RestoreOneVolume {
            // Whoever restores the only volume gives up what was written since the snapshot.
            self.writer.take().unwrap().stop().await;
        }
        if !act.needs_git() {
            return act.on(self.stage(), &self.group).await;
        }
        if *act == Act::RevertCommit {
            Git::revert(self.stage());
            return false;
        }
        // The application is in the namespace, too.
        let stopped = self.writer.take().unwrap().stop();
        let stage = self.stage();
        stopped.await;
        if *act == Act::LoseEverything {
            let git = self.git.as_ref().unwrap();
            self.disaster = Some(git.lose_everything(stage, self.bucket.as_ref().unwrap()).await);
        } else {
            let snapshot = stage.snapshot();
            stage.delete_namespace().await;
            stage.restore_namespace(&snapshot, Including { status: false, pods: true });
        }
        false
    }

    pub fn stage(&self) -> &Stage {
        match &self.world {
            World::One(stage) => stage,
            World::Two(twins) if self.state == State::Leader => &twins.east,
            World::Two(twins) => &twins.west,
        }
    }

    fn stages(&self) -> Vec<&Stage> {
        match &self.world {
            World::One(stage) => vec![stage],
            World::Two(twins) => vec![&twins.east, &twins.west],
        }
    }

    /// The cluster and the group that users reach now.
    fn serving(&self) -> (&Stage, String) {
        let stage = self.stages()[0];
        let holder = self.git.as_ref().and_then(|_| stage.holder_of_name());
        (stage, holder.unwrap_or_else(|| stage.name()))
    }

    /// The minute after the act.
    pub async fn watch(&self) {
        let stage = self.stage();
        stage.pass(seconds(35)).await;
        let places = where_jobs_run(&self.stages()).await;
        // The primary or the version may have changed meanwhile, but only once.
        if places.len() > 1 {
            let places = where_jobs_run(&self.stages()).await;
            stage.check(places.len() <= 1, &format!("jobs run on {places:?}"));
        }
        if let Some(why) = stage.hides_a_risk(&self.group).or_else(|| stage.upgrade_misleads()) {
            stage.fail(&why);
        }
    }

    /// Whether the act has deleted the claim of the only copy, which nothing can take back.
    pub fn has_doomed_the_only_copy(&self, act: &Act) -> bool {
        self.state == State::OneReplica && matches!(act, Act::DeleteOneClaim | Act::DeleteAllClaims)
    }

    /// The person follows the status, and the pod stays until its data is saved.
    pub async fn keeps_the_only_copy(mut self) {
        let writer = self.writer.take().unwrap();
        let stage = self.stage();
        tend_volumes(stage, &self.group);
        stage.pass(seconds(90)).await;
        stage.check(stage.message("Ready").contains("save that data"), "the risk is not named");
        writer.stop().await;
        stage.accounts().await;
    }

    pub fn admits_the_loss(&self) {
        let object = self.stage().object_of(&self.group);
        let is_said =
            condition_of(&object, "Ready").is_some_and(|(_, reason)| reason == "VolumeMissing");
        self.stage().check(is_said, "the status hides that the volumes are gone");
    }

    /// The person takes the act back, and then does what the statuses say.
    pub async fn recover(&self, act: &Act) {
        let stage = self.stage();
        let mut spec = self.spec.clone();
        // It cannot be added again.
        let present = stage.object_of(&self.group);
        spec.as_object_mut().unwrap().retain(|field, _| {
            !field.ends_with("From") || present.is_null() || !present["spec"][field].is_null()
        });
        acts::apply(stage, &self.group, spec);
        let from = stage.plane.clock.elapsed();
        loop {
            stage.pass(seconds(5)).await;
            let took = stage.plane.clock.elapsed() - from;
            if self.is_well() {
                return;
            }
            let told = self.stage().object_of(&self.group)["status"]["conditions"][0].clone();
            let upgrade = &stage.rolling_upgrade()["status"]["conditions"][0];
            stage.check(
                took < BOUND,
                &format!("it is not well: {}; upgrade: {}", told["message"], upgrade["message"]),
            );
            tend_volumes(stage, &self.group);
            self.tend_import().await;
            self.tend_upgrade();
            if let Some(git) = &self.git {
                git.tend(stage).await;
            }
            let (serving, group) = self.serving();
            acts::tend_agent(serving, &group);
            Box::pin(dba::drop_blocking_copy(stage)).await;
            let has_returned = |pod: &str| {
                *act == Act::ScaleDown && pod.ends_with("-2") || *act == Act::RestoreOneVolume
            };
            Box::pin(dba::drop_named_copy(stage, &self.group, has_returned)).await;
        }
    }

    async fn tend_import(&self) {
        let stage = self.stage();
        let Some(source) = &self.source else { return };
        if stage.message("Imported").contains("spec.importFrom.cutover to Now") {
            acts::edit(stage, "orders", |spec| spec["importFrom"]["cutover"] = "Now".into());
        } else if stage.message("Imported").contains("waiting for a tail-log")
            && !self.has_tail.replace(true)
        {
            source.backup("TAIL").await;
        }
    }

    /// Approves the last step, or gives up an upgrade that needs a person.
    fn tend_upgrade(&self) {
        let stage = self.stage();
        let upgrade = stage.rolling_upgrade();
        if stage.step() == "Soaking" {
            stage.plane.api.change("person", "rollingupgrades", "shop", "orders-v2", |it| {
                it["spec"]["approved"] = json!(["Retire"])
            });
        } else if is_true(&upgrade, "Stalled") && upgrade["status"]["record"]["switching"] != true {
            stage.plane.api.remove("person", "rollingupgrades", "shop", "orders-v2", None);
        }
    }

    fn is_well(&self) -> bool {
        let (stage, group) = self.serving();
        let object = stage.object_of(&group);
        let is_over = stage.rolling_upgrade().is_null()
            || ["Succeeded", "RolledBack"].contains(&&*stage.step());
        let follows = match &self.world {
            World::One(_) => true,
            World::Two(twins) => twins.is_following(&twins.west),
        };
        is_over
            && follows
            && object["status"]["observedGeneration"] == object["metadata"]["generation"]
            && ["Ready", "Updated", objects::OBJECTS].iter().all(|kind| is_true(&object, kind))
    }

    /// Users write, no row is lost, the job runs where they write, and no dropped login is back.
    pub async fn audit(mut self) {
        let writer = self.writer.take();
        let (stage, group) = self.serving();
        if let Some(has_new) = self.disaster {
            stage.check(!has_new || group == SLOTS[1].0, "the old version has the users");
            // Only the rows since the last log backup are lost.
            let rows = stage.rows_of(&stage.primary_of(&group)).await;
            stage
                .check(stage.ledger.accept_loss(&rows) <= MAX_ROWS_WITHOUT_BACKUP, "rows are lost");
        }
        let writer = writer.unwrap_or_else(|| match self.git {
            Some(_) => git::application(stage, 3),
            None => stage.client(3, seconds(2)),
        });
        let before = stage.ledger.acknowledged();
        stage.until("users write", seconds(60), |it| it.ledger.acknowledged() > before).await;
        writer.stop().await;
        let primary = stage.primary_of(&group);
        // No backup has jobs, and that import had no instance yet.
        let is_new = matches!(self.state, State::Restoring | State::Import(ImportPhase::Restoring));
        if is_new || self.disaster.is_some() {
            stage.as_administrator(&primary, ADD_JOB).await.unwrap();
        }
        if group != stage.name() {
            stage.drops_a_login(&primary, "leaver_of_the_stage").await;
        }
        stage.pass(seconds(5)).await;
        let places = where_jobs_run(&self.stages()).await;
        stage.check(
            places == [primary.clone()],
            &format!("jobs run on {places:?}, users write on {primary}"),
        );
        stage.accounts_of(&stage.names_of("pods", &group)).await;
        stage.has_no_leaver(&group).await;
        if let World::Two(twins) = &self.world {
            twins.west.accounts().await;
            twins.west.has_no_leaver(&twins.west.name()).await;
        }
    }
}
