//! Counts what a journey costs, on the simulated clock.

use crate::{
    stage::Stage,
    world::{
        apiserver::{link::Act, request::Verb},
        bucket::Bucket,
        budget,
        history::Line,
    },
};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

/// The operator's requests to Kubernetes by verb and resource, without its watches and its Lease.
type Requests = BTreeMap<String, usize>;

pub struct Meter<'a> {
    stage: &'a Stage,
    bucket: Option<&'a Bucket>,
    requests: Arc<Mutex<Requests>>,
}

pub struct Cost {
    pub time: Duration,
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

    /// Plays a journey, and prints its row of the table. Below the row are its requests, and the
    /// longest pauses before an act of the operator. Those include the work of the instances.
    pub async fn measure(&self, name: &str, journey: impl Future<Output = impl Sized>) -> Cost {
        let plane = &self.stage.plane;
        let of_store = || self.bucket.map_or(0, |bucket| bucket.requests(""));
        let (began, statements, store) = (plane.clock.elapsed(), budget::spent(), of_store());
        plane.history.note("story", format!("journey: {name}"));
        self.requests.lock().unwrap().clear();
        journey.await;
        let mut lines = plane.history.lines();
        lines.retain(|line| line.at >= began && line.who != "quorate");
        let pauses = lines.windows(2).filter(|pair| is_act(&pair[1]));
        let mut waits: Vec<_> =
            pauses.map(|pair| (pair[1].at - pair[0].at, pair[1].what.clone())).collect();
        waits.sort_by(|one, other| other.cmp(one));
        let cost = Cost {
            time: plane.clock.elapsed() - began,
            requests: self.requests.lock().unwrap().clone(),
            acts: lines.into_iter().filter(is_act).map(|line| line.what).collect(),
        };
        println!(
            "| {name} | {:.1} | {} | {} | {} |",
            cost.time.as_secs_f64(),
            cost.all_requests(),
            budget::spent() - statements,
            of_store() - store,
        );
        println!("    {:?}", cost.requests);
        for (pause, act) in waits.iter().take(6).filter(|(pause, _)| pause.as_millis() > 700) {
            println!("    {pause:.1?} before {act:.150}");
        }
        cost
    }
}

fn is_act(line: &Line) -> bool {
    line.who.starts_with("operator") || line.who.starts_with("sql ") && line.what.starts_with("->")
}
