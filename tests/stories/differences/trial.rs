//! One journey on an engine that differs, and the oracle that judges it.

use crate::stage::{Stage, clients::direct, seconds};
use standin::{
    distortions::Distortion,
    faults::{Faults, Switches},
};
use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
    fmt,
    time::Duration,
};
use tokio::time::{Instant, sleep};

/// The database in which nobody writes during a journey.
pub const IDLE: &str = "archive";
/// The longest wait for one step of a journey, without the delays of distortions.
const PATIENCE: Duration = Duration::from_secs(180);
const LOOK: Duration = Duration::from_millis(250);

/// One way in which the engine differs from the stand-in's defaults.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Difference {
    Switch(&'static str),
    Distortion(Distortion),
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Switch(name) => write!(f, "switch {name} is flipped"),
            Self::Distortion(distortion) => distortion.fmt(f),
        }
    }
}

/// The journey does not go on.
#[derive(Clone, Debug)]
pub struct Stall {
    pub awaited: String,
    /// The conditions of every object at that moment.
    pub status: String,
}

/// How far a journey has come.
pub type Way = Result<(), Stall>;

/// The end of a journey in which nothing was lost. Any other end is a panic.
#[derive(Clone, Debug)]
pub struct Ending {
    pub stall: Option<Stall>,
    /// The longest pause of writes, without the delays of distortions.
    pub pause: Duration,
    /// The distortions that a journey without differences could have met.
    pub possible: BTreeSet<Distortion>,
}

pub struct Trial {
    differences: Vec<Difference>,
    /// The faults of each cluster, with their switches from before the differences.
    engines: RefCell<Vec<(Faults, Switches)>>,
    /// When the story began, and after what time the differences did.
    began: Cell<Option<(Instant, Duration)>>,
}

impl Trial {
    pub fn new(differences: &[Difference]) -> Self {
        Self {
            differences: differences.into(),
            engines: RefCell::default(),
            began: Cell::new(None),
        }
    }

    /// From now on, the engine of this cluster differs.
    pub fn differ(&self, stage: &Stage) {
        let faults = stage.host.faults();
        let elapsed = stage.plane.clock.elapsed();
        self.began.set(Some((Instant::now() - elapsed, elapsed)));
        self.engines.borrow_mut().push((faults.clone(), faults.get()));
        stage.plane.history.note("story", format!("the engine differs: {:?}", self.differences));
        if self.differences.is_empty() {
            faults.distortions().watch();
        }
        for difference in &self.differences {
            match difference {
                Difference::Distortion(it) => faults.distortions().active.push(it.clone()),
                Difference::Switch(flipped) => faults.set(|switches| {
                    let all = switches.two_way().into_iter();
                    all.filter(|(name, _)| name == flipped).for_each(|(_, is_on)| *is_on ^= true);
                }),
            }
        }
    }

    /// The part of a period of the story in which no distortion has delayed anything.
    fn unexplained(&self, from: Duration, to: Duration) -> Duration {
        let (origin, _) = self.began.get().unwrap();
        let mut delays = Vec::new();
        for (faults, _) in self.engines.borrow().iter() {
            delays.extend(
                faults.distortions().delays().iter().map(|(a, b)| (*a - origin, *b - origin)),
            );
        }
        delays.sort();
        let (mut covered, mut rest) = (from, Duration::ZERO);
        for (begin, end) in delays.into_iter().chain([(to, to)]) {
            rest += begin.min(to).saturating_sub(covered);
            covered = covered.max(end);
        }
        rest
    }

    pub async fn until(&self, stages: &[&Stage], awaited: &str, holds: impl Fn() -> bool) -> Way {
        let clock = stages[0].plane.clock;
        let from = clock.elapsed();
        while !holds() {
            stages.iter().for_each(|stage| stage.keeps_the_rules());
            let now = clock.elapsed();
            // Delays that never end explain nothing.
            if self.unexplained(from, now) > PATIENCE || now - from > 5 * PATIENCE {
                let status = stages.iter().map(|stage| conditions(stage)).collect();
                return Err(Stall { awaited: awaited.into(), status });
            }
            sleep(LOOK).await;
        }
        Ok(())
    }

    /// Ends the differences. `times` are those of the acknowledged writes.
    pub fn end(&self, stage: &Stage, way: Way, mut times: Vec<Duration>) -> Ending {
        let (_, began) = self.began.get().unwrap();
        // The last write before the differences begins the first pause.
        times.drain(..times.partition_point(|at| *at < began).saturating_sub(1));
        times.push(stage.plane.clock.elapsed());
        let pauses = times.array_windows().map(|[from, to]| self.unexplained(*from, *to));
        let pause = pauses.max().unwrap_or_default();
        let mut possible = BTreeSet::new();
        for (faults, switches) in self.engines.take() {
            possible.extend(faults.distortions().possible());
            faults.distortions().active.clear();
            faults.set(|now| *now = switches);
        }
        stage.plane.history.note("story", format!("the engine differs no more: {way:?}"));
        if std::env::var_os("QUORATE_CASE").is_some() && !self.differences.is_empty() {
            println!("{}", stage.plane.history.text());
        }
        Ending { stall: way.err(), pause, possible }
    }
}

fn conditions(stage: &Stage) -> String {
    let kinds = ["rollingupgrades", "failovers", "availabilitygroups"];
    let mut text = String::new();
    for object in kinds.iter().flat_map(|kind| stage.plane.api.all(kind, "shop")) {
        let all = object["status"]["conditions"].as_array().into_iter().flatten();
        for condition in all.filter(|it| {
            ["Ready", "Succeeded", "Recoverable"].iter().any(|kind| it["type"] == *kind)
        }) {
            let word = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
            let [status, reason, message] =
                ["status", "reason", "message"].map(|field| word(&condition[field]));
            text +=
                &format!("{}: {status} {reason}: {message}\n", word(&object["metadata"]["name"]));
        }
    }
    text
}

/// Gives the idle database its only row.
pub async fn fill_idle(stage: &Stage) {
    let text = "CREATE TABLE dbo.ledger (id int); INSERT INTO dbo.ledger (id) VALUES (1);";
    let from = format!("archivist-{}", stage.name());
    let connection = stage.connection(&from, &direct(&stage.primary())).in_database(IDLE);
    connection.patient().run(text).await.unwrap_or_else(|error| stage.fail(&error.to_string()));
}

/// Checks that the primary of a group has every acknowledged row, and that of the idle database.
pub async fn audit(stage: &Stage, group: impl Fn() -> String, acknowledged: &BTreeSet<i64>) {
    let from = stage.plane.clock.elapsed();
    let read = async |database: &str| {
        let primary = Some(stage.primary_of(&group())).filter(|name| !name.is_empty())?;
        let auditor = format!("auditor-{}", stage.name());
        stage.connection(&auditor, &direct(&primary)).in_database(database).rows().await.ok()
    };
    loop {
        if let Some((rows, idle)) = read("orders").await.zip(read(IDLE).await) {
            stage.check(idle.len() == 1, "the idle database has lost its row");
            stage.ledger.compare("the primary", acknowledged, &rows);
            return stage.keeps_the_rules();
        }
        let is_in_time = stage.plane.clock.elapsed() - from < 2 * PATIENCE;
        stage.check(is_in_time, &format!("nothing can be read: {}", conditions(stage)));
        stage.pass(seconds(2)).await;
    }
}
