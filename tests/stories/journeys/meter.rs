//! Counts what a journey costs, on the simulated clock.
//!
//! Quorate's own waiting is the sum of the pauses in which nothing happens, and which Quorate ends.
//! The rest of the time is the floor. The sum is an estimate: it counts a pause during which a pod
//! is starting, and misses one that another event interrupts.

use crate::{
    stage::Stage,
    world::{
        apiserver::{link::Act, request::Verb},
        bucket::Bucket,
        budget,
        history::Line,
    },
};
use standin::server::Server;
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

/// How often the meter looks at the instances.
const LOOK: Duration = Duration::from_millis(50);
/// A shorter pause is the time of a request or of a statement.
const SHORTEST_PAUSE: Duration = Duration::from_millis(100);

/// The operator's requests to Kubernetes by verb and resource, without its watches and its Lease.
type Requests = BTreeMap<String, usize>;

pub struct Meter<'a> {
    stage: &'a Stage,
    bucket: Option<&'a Bucket>,
    requests: Arc<Mutex<Requests>>,
}

pub struct Cost {
    pub time: Duration,
    pub waiting: Duration,
    pub requests: Requests,
    /// The operator's batches that change an instance, and its writes to Kubernetes.
    pub acts: Vec<String>,
}

impl Cost {
    pub fn all_requests(&self) -> usize {
        self.requests.values().sum()
    }

    pub fn acts_with(&self, words: &str) -> usize {
        self.acts.iter().filter(|act| act.contains(words)).count()
    }
}

impl<'a> Meter<'a> {
    pub fn new(stage: &'a Stage, bucket: Option<&'a Bucket>) -> Self {
        let requests = Arc::<Mutex<Requests>>::default();
        let counted = requests.clone();
        // The rule sees every request, and matches none.
        stage.link("operator").expect(1, Act::Hang, move |request| {
            if !request.is_lease() && request.verb != Verb::Watch {
                let kind = format!("{:?} {}", request.verb, request.plural);
                *counted.lock().unwrap().entry(kind).or_default() += 1;
            }
            false
        });
        Self { stage, bucket, requests }
    }

    /// Plays a journey, and prints its row of the table. Below the row are its requests, and
    /// Quorate's longest pauses.
    pub async fn measure(&self, name: &str, journey: impl Future<Output = impl Sized>) -> Cost {
        let plane = &self.stage.plane;
        let of_store = || self.bucket.map_or(0, |bucket| bucket.requests(""));
        let (began, statements, store) = (plane.clock.elapsed(), budget::spent(), of_store());
        plane.history.note("story", format!("journey: {name}"));
        self.requests.lock().unwrap().clear();
        tokio::select! {
            biased;
            _ = journey => {}
            () = self.note_changes() => {}
        }
        let mut lines = plane.history.lines();
        lines.retain(|line| line.at >= began && line.who != "quorate");
        let waits = pauses(&lines);
        let cost = Cost {
            time: plane.clock.elapsed() - began,
            waiting: waits.iter().map(|(pause, _)| *pause).sum(),
            requests: self.requests.lock().unwrap().clone(),
            acts: lines.into_iter().filter(is_act).map(|line| line.what).collect(),
        };
        println!(
            "| {name} | {:.1} | {:.1} | {:.1} | {} | {} | {} |",
            cost.time.as_secs_f64(),
            (cost.time - cost.waiting).as_secs_f64(),
            cost.waiting.as_secs_f64(),
            cost.all_requests(),
            budget::spent() - statements,
            of_store() - store,
        );
        println!("    {:?}", cost.requests);
        for (pause, act) in waits.iter().take(12).filter(|(pause, _)| pause.as_millis() > 400) {
            println!("    {pause:.1?} before {act:.150}");
        }
        cost
    }

    /// Notes in the history when the roles or copies of an instance change. Never returns.
    async fn note_changes(&self) {
        let mut known = BTreeMap::new();
        loop {
            for pod in self.stage.plane.api.all("pods", "shop") {
                let name = pod["metadata"]["name"].as_str().unwrap();
                let now = self.stage.host.server(name).map(|it| states(&it));
                if known.insert(name.to_owned(), now.clone()).is_some_and(|before| before != now) {
                    self.stage.plane.history.note("meter", format!("{name} has changed"));
                }
            }
            tokio::time::sleep(LOOK).await;
        }
    }
}

fn states(server: &Server) -> String {
    let snapshot = server.instance.snapshot();
    let of_groups = snapshot.groups.values().map(|group| {
        let copies = group.databases.values().map(|database| {
            Vec::from_iter(database.local.iter().chain(database.remote.values()).map(|it| it.state))
        });
        let partners = group.partners.values().filter(|partner| partner.connected).count();
        (group.role, group.operational_state, group.connected, partners, Vec::from_iter(copies))
    });
    let of_databases = snapshot.databases.values().map(|database| database.state);
    format!(
        "{:?}",
        (server.is_in_upgrade(), Vec::from_iter(of_groups), Vec::from_iter(of_databases))
    )
}

/// Quorate's pauses, the longest first, each with the act that ends it. A query ends no pause. Nor
/// does a status, unless the journey has waited for that one.
fn pauses(lines: &[Line]) -> Vec<(Duration, String)> {
    let is_status = |line: &Line| is_act(line) && line.what.contains("/status ");
    let last_status = lines.iter().rposition(is_status);
    let counts = |(index, line): &(usize, &Line)| {
        let is_query = ["<- done", "-> SELECT", "-> SET LOCK_TIMEOUT", "-> IF OBJECT_ID"]
            .iter()
            .any(|start| line.what.starts_with(start));
        let reports = is_status(line) || line.what.starts_with("Create events");
        Some(*index) == last_status || !is_query && !reports
    };
    let lines: Vec<_> = lines.iter().enumerate().filter(counts).map(|(_, line)| line).collect();
    let pairs = lines.array_windows().filter(|[_, next]| is_act(next));
    let mut pauses: Vec<_> =
        pairs.map(|[before, act]| (act.at - before.at, act.what.clone())).collect();
    pauses.retain(|(pause, _)| *pause > SHORTEST_PAUSE);
    pauses.sort_by(|one, other| other.cmp(one));
    pauses
}

fn is_act(line: &Line) -> bool {
    line.who.starts_with("operator") || line.who.starts_with("sql ") && line.what.starts_with("->")
}
