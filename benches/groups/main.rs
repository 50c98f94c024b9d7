//! Measures what groups cost the operator: `cargo bench --bench groups -- 1 10 100 1000`, or
//! `cargo lab bench`. With the argument `in-use`, each group has backups and three logins.
//!
//! The operator is a process of its own, which is measured. It reaches the API server and all
//! instances over TCP. They run in this process, as in the simulation tests, but in real time.
//! [`operator`] describes how the process differs from the shipped one.
#![allow(clippy::unwrap_used, clippy::panic, clippy::indexing_slicing, unreachable_pub)]

mod doors;
mod echo;
mod operator;

use operator::Process;
use quorate_simulation::{stage, world};
use serde_json::{Value, json};
use stage::{Setup, Stage, condition_of};
use std::{
    ops::Range,
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};
use tokio::time::sleep;
use world::bucket::Bucket;

/// How many groups are being set up at a time.
const AT_A_TIME: usize = 10;
/// How long a new operator runs before it is measured. The minute after that includes the lists
/// that its watches repeat.
const SETTLES: Duration = Duration::from_secs(90);
/// How long they are measured at rest.
const MEASURED: Duration = Duration::from_secs(60);
/// Time limit for everything that is waited for.
const LIMIT: Duration = Duration::from_secs(300);
/// How long a killed instance takes to start. One that is back within the election may be elected
/// again, and then the time until its endpoint has connections would be measured (5 to 10 s).
const RESTART: Duration = Duration::from_secs(10);
/// How many primaries are lost at once.
const LOST: usize = 15;
/// The number of the last group with stand-ins, which never loses its primary. Later groups repeat
/// its answers ([`echo`]).
const MODEL: usize = LOST;

fn main() {
    if let Some(doors) = operator::doors() {
        let (runtime, workers) = quorate::controller::runtimes().unwrap();
        return runtime.block_on(operator::run(doors, workers.handle().clone()));
    }
    let counts: Vec<usize> =
        std::env::args().filter_map(|argument| argument.parse().ok()).collect();
    let counts = if counts.is_empty() { vec![1, 10, 100, 1_000] } else { counts };
    // Controllers block their thread while they wait for the API server. The instances have to go
    // on meanwhile.
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(16).enable_all().build();
    println!("{:#}", runtime.unwrap().block_on(measure(&counts)));
}

struct Bench {
    stage: Stage,
    /// The manifest of each group, but for the name.
    manifest: Value,
    bucket: Bucket,
    operator: Process,
}

/// Measures with each of these numbers of groups, in this order.
async fn measure(counts: &[usize]) -> Value {
    let is_in_use = std::env::args().any(|argument| argument == "in-use");
    let setup = Setup::new(1).spec(|spec| {
        spec["failover"] = json!({ "minimumIntervalSeconds": 0 });
        if is_in_use {
            let store = json!({
                "endpoint": Bucket::ENDPOINT, "bucket": Bucket::NAME, "secretName": "store",
            });
            spec["backup"] = json!({ "store": store });
            spec["logins"] = (0..3).map(login).collect();
        }
    });
    let (manifest, stage) = (setup.desired.clone(), Stage::empty(setup));
    stage.cluster.restarts_take(RESTART);
    let doors = doors::open(&stage.plane.api, &stage.net).await;
    let bucket = Bucket::start(&stage.net, stage.plane.clock.now());
    let mut bench = Bench { stage, manifest, bucket, operator: Process::start(&doors) };
    let (mut there, mut first, mut report) = (0, None, json!({}));
    for count in counts {
        doors.renewals.lock().unwrap().clear();
        let began = Instant::now();
        bench.add(there..*count).await;
        there = *count;
        let lease_gap = longest_gap(began, &doors.renewals.lock().unwrap());
        let reads_before = doors.reads.load(Ordering::Relaxed);
        // Its peak of memory shows what it takes to take all groups over at once.
        bench.operator = Process::start(&doors);
        eprintln!("{count} groups are Ready; measuring them at rest");
        sleep(SETTLES).await;
        let reads = doors.reads.load(Ordering::Relaxed) - reads_before;
        let used = bench.operator.used_within(MEASURED).await;
        let (fewer, of_them) = first.get_or_insert((used, *count));
        let mut row = json!({
            "longest_seconds_between_lease_renewals_during_creation": lease_gap.as_secs_f64(),
            "reads_of_the_api_for_each_group_after_a_start": reads as f64 / *count as f64,
            "at_rest": used.report(),
        });
        if count > of_them {
            row["each_further_group"] = used.of_each(fewer, count - *of_them).report();
        }
        eprintln!("{row}");
        for lost in [1, LOST].into_iter().filter(|lost| lost <= count) {
            row[format!("seconds_after_the_loss_of_{lost}")] = bench.lose(lost).await;
        }
        eprintln!("{row}");
        report[format!("{count} groups")] = row;
    }
    report["decide_microseconds"] = bench.decide().await.into();
    report
}

impl Bench {
    fn group(&self, number: usize) -> Arc<Value> {
        self.stage
            .plane
            .api
            .find("availabilitygroups", &name(number), &name(number))
            .unwrap_or_default()
    }

    async fn add(&self, numbers: Range<usize>) {
        let mut young = Vec::new();
        for number in numbers {
            if number == MODEL + 1 {
                self.stage
                    .until("the model is Ready", LIMIT, |_| is_ready(&self.group(MODEL)))
                    .await;
                echo::start(&self.stage, &name(MODEL), |group| {
                    (0..=MODEL).all(|number| name(number) != group)
                })
                .await;
            }
            let has_room = |_: &Stage| {
                young.len() < AT_A_TIME || young.iter().any(|other| is_ready(&self.group(*other)))
            };
            self.stage.until("another one is Ready", LIMIT, has_room).await;
            young.retain(|other| !is_ready(&self.group(*other)));
            young.push(number);
            let (api, mut manifest) = (&self.stage.plane.api, self.manifest.clone());
            api.make("user", json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": name(number) } }));
            let keys = json!({
                "accessKeyId": Bucket::KEY_ID, "secretAccessKey": Bucket::KEY,
                "ca.crt": self.bucket.ca_pem(),
            });
            self.stage.with(("v1", "Secret"), (&name(number), "store"), ("stringData", keys));
            manifest["metadata"] = json!({ "name": name(number), "namespace": name(number) });
            api.kubectl_apply(&manifest).unwrap();
            if (number + 1) % 100 == 0 {
                eprintln!(
                    "{} groups exist after {} s",
                    number + 1,
                    api.clock().elapsed().as_secs()
                );
            }
        }
        self.stage
            .until("all are Ready", LIMIT, |_| {
                young.iter().all(|number| is_ready(&self.group(*number)))
            })
            .await;
    }

    /// Kills the primaries of the first groups at once. Returns the longest time that each part of
    /// a failover took.
    async fn lose(&self, groups: usize) -> Value {
        let epochs: Vec<_> = (0..groups).map(|number| epoch(&self.group(number))).collect();
        for number in 0..groups {
            let group = self.group(number);
            self.stage
                .cluster
                .kill_container(&name(number), group["status"]["primary"].as_str().unwrap());
        }
        self.stage
            .until("failovers", LIMIT, |_| {
                (0..groups).all(|number| {
                    let group = self.group(number);
                    epoch(&group) > epochs[number]
                        && group["status"]["lastFailover"]["epoch"] == epoch(&group)
                })
            })
            .await;
        self.stage
            .until("replicas return", LIMIT, |_| {
                (0..groups).all(|number| is_ready(&self.group(number)))
            })
            .await;
        let mut longest = json!({});
        for number in 0..groups {
            let steps = self.group(number)["status"]["lastFailover"]["steps"]
                .as_array()
                .cloned()
                .unwrap_or_default();
            for step in steps {
                let (name, seconds) =
                    (step["name"].as_str().unwrap(), step["seconds"].as_f64().unwrap());
                longest[name] = seconds.max(longest[name].as_f64().unwrap_or_default()).into();
            }
        }
        longest
    }

    /// How long one decision takes.
    async fn decide(&self) -> f64 {
        let saved = self.operator.get("/debug/next/group-0/group-0").await;
        let observation: quorate::decide::Observation =
            serde_json::from_str(&saved.unwrap()).unwrap();
        let (times, began) = (10_000, Instant::now());
        for _ in 0..times {
            std::hint::black_box(quorate::decide::decide(std::hint::black_box(&observation)));
        }
        began.elapsed().as_secs_f64() * 1e6 / f64::from(times)
    }
}

/// The longest time without a renewal between `began` and now.
fn longest_gap(began: Instant, renewals: &[Instant]) -> Duration {
    let times = [&[began], renewals, &[Instant::now()]].concat();
    times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or_default()
}

fn login(number: usize) -> Value {
    json!({
        "name": format!("app{number}"), "connectionSecret": format!("app{number}-db"),
        "databases": [{ "name": "orders", "roles": ["db_datareader"] }],
    })
}

/// The name of a group, and of its namespace.
fn name(number: usize) -> String {
    format!("group-{number}")
}

fn epoch(group: &Value) -> u64 {
    group["status"]["election"]["epoch"].as_u64().unwrap_or_default()
}

fn is_ready(group: &Value) -> bool {
    let holds = |kind| condition_of(group, kind).is_some_and(|(status, _)| status == "True");
    holds("Ready") && (group["spec"]["backup"].is_null() || holds("Recoverable"))
}
