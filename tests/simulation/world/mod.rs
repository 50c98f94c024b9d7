//! The world in which a story plays: a control plane, nodes, a network, clients and their faults.

pub mod apiserver;
pub mod bucket;
pub mod budget;
pub mod clock;
pub mod cluster;
pub mod containers;
pub mod effects;
pub mod history;
mod liar;
pub mod names;
pub mod random;
pub mod sql_door;
pub mod sql_host;

use apiserver::ApiServer;
use clock::Clock;
use history::History;
use random::Random;

/// Whether the tests play every case instead of a sample.
pub fn is_long() -> bool {
    std::env::var_os("QUORATE_LONG").is_some()
}

const SEED: &str = "QUORATE_SEED";

fn has_other_seeds() -> bool {
    std::env::var_os(SEED).is_some()
}

/// The seeds of a random test: the usual ones, or those in `QUORATE_SEED`, such as `7,100..200`.
pub fn seeds(usual: impl IntoIterator<Item = u64>) -> Vec<u64> {
    let Ok(chosen) = std::env::var(SEED) else {
        return usual.into_iter().collect();
    };
    let number = |text: &str| text.trim().parse::<u64>().expect("QUORATE_SEED is like 7,100..200");
    let range = |text: &str| match text.split_once("..") {
        Some((first, end)) => number(first)..number(end),
        None => number(text)..number(text) + 1,
    };
    chosen.split(',').flat_map(range).collect()
}

/// The bare control plane of a story: a clock, a history, and an API server with its garbage
/// collector.
#[derive(Clone)]
pub struct ControlPlane {
    pub clock: Clock,
    pub history: History,
    /// The random numbers that follow from the seed.
    pub random: Random,
    pub api: ApiServer,
}

impl ControlPlane {
    /// Starts a control plane. The clock of the runtime has to be paused.
    pub fn start(seed: u64) -> Self {
        let clock = Clock::start();
        Self::beside(clock, History::new(clock), seed)
    }

    /// Starts one more in the same story.
    pub fn beside(clock: Clock, history: History, seed: u64) -> Self {
        let random = Random::new(seed);
        let api = ApiServer::new(clock, history.clone(), &random);
        tokio::spawn(apiserver::garbage::collect(api.clone()));
        Self { clock, history, random, api }
    }
}
