//! The reference server of docs/reference/measurements.md, its work, and the rules that hold on it.
//!
//! A journey divides sizes and hours by its `scale`, and keeps the rates. Its queues and pauses thus
//! meet Quorate's limits as they would at full size, which `QUORATE_LONG` plays.

use super::{give_data, was_killed_in_its_shutdown};
use crate::{
    recovery,
    stage::{
        Setup, Stage,
        clients::{Client, Connection},
        is_long, seconds,
    },
};
use serde_json::{Value, json};
use standin::{faults::Switches, server::Server};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const MB: u64 = 1_000_000;
const DATA_BYTES: u64 = 2_000_000 * MB;
const SMALL_DATABASES: usize = 20;
pub const SESSIONS: u32 = 3_000;
const DAY_LOG_RATE: u64 = 5 * MB;
const NIGHT_LOG_RATE: u64 = 100 * MB;
const HOUR: Duration = Duration::from_hours(1);
const LOG_INTERVAL: Duration = Duration::from_secs(30);
/// Each of these says that something was given up or called failed.
const ALARMS: [&str; 5] =
    ["UpdateStopped", "RejoiningFromScratch", "EndpointRestarted", "RedoBlocked", "BackupFailed"];

pub fn set_rates(switches: &mut Switches) {
    switches.disk_rate = Some(200 * MB);
    switches.link_rate = Some(1_250 * MB);
    switches.distributed_link_rate = Some(25 * MB);
    switches.redo_rate = Some(50 * MB);
    switches.undo_rate = Some(100 * MB);
    switches.view_compilation_takes = Duration::from_millis(2);
}

#[derive(Clone, Copy, Debug)]
pub struct Reference {
    /// `None`: a server with 10 MB and no other work, for comparison.
    scale: Option<u32>,
    /// The journey begins in the middle of the nightly hour. Otherwise twelve hours before it.
    pub is_night: bool,
    pub percent_full: u64,
}

impl Reference {
    pub const SMALL: Self = Self { scale: None, is_night: false, percent_full: 50 };

    pub fn new(scale: u32, is_night: bool, percent_full: u64) -> Self {
        Self { scale: Some(if is_long() { 1 } else { scale }), is_night, percent_full }
    }

    pub fn is_large(self) -> bool {
        self.scale.is_some()
    }

    pub fn data_bytes(self) -> u64 {
        self.scale.map_or(10 * MB, |scale| DATA_BYTES / u64::from(scale))
    }

    fn hours(self, hours: f64) -> Duration {
        self.scale.map_or(Duration::ZERO, |scale| HOUR.mul_f64(hours) / scale)
    }

    pub fn setup(self, seed: u64) -> Setup {
        let small = (1..=SMALL_DATABASES).map(|number| format!("small{number}"));
        let names = ["orders".to_owned()].into_iter().chain(small);
        let setup = recovery::setup(seed).spec(|spec| {
            spec["databases"] = names.map(|name| json!({ "name": name })).collect();
            spec["backup"]["logIntervalSeconds"] = LOG_INTERVAL.as_secs().into();
        });
        if !self.is_large() {
            return setup.switch(set_rates);
        }
        let volume = self.data_bytes() * 100 / self.percent_full;
        setup.spec(|spec| spec["storage"]["size"] = volume.to_string().into()).switch(|it| {
            set_rates(it);
            it.shutdown_takes = self.hours(5.0 / 60.0);
            // The stand-in adds what a claim has beyond 20 GiB.
            it.free_bytes = volume.min(20 << 30) as i64;
        })
    }

    /// Gives a running group its data, and begins the work of this client.
    pub async fn begin(self, stage: &Stage, connection: Connection) -> Client<()> {
        give_data(stage, self.data_bytes()).await;
        let history = stage.plane.history.clone();
        let day = self.hours(24.0).as_secs_f64();
        let night = self.hours(1.0).as_secs_f64();
        let first = if self.is_night { 0.0 } else { day / 2.0 };
        let began = Instant::now();
        let work = Client::start(move |stop| async move {
            while self.is_large() && !stop.was_told() {
                let is_night = (first + began.elapsed().as_secs_f64()) % day < night;
                let bytes = if is_night { NIGHT_LOG_RATE } else { DAY_LOG_RATE };
                let commit = format!("EXEC sp_standin_load @log_bytes = {bytes}");
                let (done, ()) = tokio::join!(connection.run(&commit), sleep(seconds(1)));
                if done.is_err_and(|error| error.number() == Some(9002)) {
                    history.break_rule("the log is full".to_owned());
                }
            }
        });
        stage.pass(if self.is_night { self.hours(0.5) } else { seconds(5) }).await;
        work
    }

    /// Waits until a condition holds, for at most so many hours at full size, and five minutes. The
    /// rules are checked meanwhile.
    pub async fn until(self, stage: &Stage, what: &str, hours: f64, holds: impl Fn() -> bool) {
        let began = Instant::now();
        let mut unshown_since = began;
        while !holds() {
            let is_in_time = began.elapsed() < self.hours(hours) + seconds(300);
            stage.check(is_in_time, &format!("{self:?}: not in time: {what}"));
            let servers = servers(stage);
            if began.elapsed() > LOG_INTERVAL * 3 {
                stage.check(
                    !is_log_backup_late(stage, &servers),
                    "a log backup is two intervals late",
                );
            }
            if !servers.iter().any(seeds) || shows_seeding(stage) {
                unshown_since = Instant::now();
            }
            stage.check(unshown_since.elapsed() < seconds(30), "no status shows the seeding");
            stage.pass(seconds(1)).await;
        }
        for alarm in ALARMS {
            stage.check(stage.events(alarm).is_empty(), &format!("{:?}", stage.events(alarm)));
        }
        stage.check(!was_killed_in_its_shutdown(stage), "an instance was killed");
        let history = stage.plane.history.text();
        stage.check(!history.contains("cancelled for lack of progress"), "a backup was cancelled");
    }
}

fn servers(stage: &Stage) -> Vec<Server> {
    let pods = stage.plane.api.all("pods", &stage.namespace);
    pods.iter().filter_map(|pod| stage.host.server(pod["metadata"]["name"].as_str()?)).collect()
}

/// It counts only while an instance has taken commits for that long.
fn is_log_backup_late(stage: &Stage, servers: &[Server]) -> bool {
    let last =
        servers.iter().filter_map(|it| it.instance.shared().chain("orders").log_backup).max();
    let limit = stage.plane.clock.now() - LOG_INTERVAL * 3;
    let is_open_since_then = |group: &Value| {
        let mut conditions = group["status"]["conditions"].as_array().into_iter().flatten();
        conditions.any(|it| {
            let since = it["lastTransitionTime"].as_str().and_then(|time| time.parse().ok());
            it["type"] == "Available" && it["status"] == "True" && since < Some(limit)
        })
    };
    let groups = stage.plane.api.all("availabilitygroups", &stage.namespace);
    let serves =
        groups.iter().any(|it| it["status"]["role"] == "Production" && is_open_since_then(it));
    serves && last < Some(limit.as_microsecond())
}

fn seeds(server: &Server) -> bool {
    let groups = server.instance.shared().all_groups();
    groups.iter().any(|group| {
        let state = group.state();
        state.seeding.iter().any(|it| it.source && it.state == "SEEDING" && it.moved < it.size)
    })
}

fn shows_seeding(stage: &Stage) -> bool {
    let groups = stage.plane.api.all("availabilitygroups", &stage.namespace);
    let mut all = groups.iter().filter_map(|it| it["status"]["progress"].as_array()).flatten();
    all.any(|it| it["activity"] == "Seeding")
}
