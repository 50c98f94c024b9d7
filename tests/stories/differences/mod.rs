//! Eight journeys on engines that differ from the stand-in (docs/design/differences.md).
//!
//! `QUORATE_CASE='Update: switch cling is flipped' cargo lab test differences::one_case` plays one
//! case, and prints its history.

mod dependencies;
mod journeys;
mod trial;

use crate::{
    stage::{budget, in_a_world_of_its_own},
    world::{budget::spent, is_long},
};
use dependencies::Case;
use journeys::Journey;
use standin::faults::Switches;
use std::{
    panic::{self, AssertUnwindSafe},
    time::Duration,
};
use strum::VariantArray as _;
use trial::{Difference, Ending, Trial};

/// By how much writes may pause longer than on the usual engine.
const PAUSE_MARGIN: Duration = Duration::from_secs(5);
/// A journey that sends more has a wait that probes too often.
const MAX_STATEMENTS: u64 = 600_000;
/// How many distortions, and how many switches, are played at once.
const BUNDLE: (usize, usize) = (11, 8);
/// These switches break an instance or its data on purpose. They describe no other engine.
const FAULTS: [&str; 6] = [
    "refuses_failover",
    "loses_a_commit",
    "upgrade_fails",
    "pages_are_damaged",
    "catalogs_are_empty",
    "shows_windows_features",
];

/// A journey, and how it ends on the usual engine.
struct Plain {
    journey: Journey,
    ending: Ending,
}

/// Errors: what was lost, or which rule was broken.
fn play(journey: Journey, differences: &[Difference]) -> Result<Ending, String> {
    budget(spent() + MAX_STATEMENTS);
    let story = || in_a_world_of_its_own(journey.play(&Trial::new(differences)));
    panic::catch_unwind(AssertUnwindSafe(story)).map_err(|panic| {
        let text = panic.downcast_ref::<String>().map_or("", String::as_str);
        text.rsplit("\nfailed: ").next().unwrap_or_default().chars().take(900).collect()
    })
}

impl Plain {
    fn of(journey: Journey) -> Self {
        let ending = play(journey, &[]).unwrap();
        println!("{journey:?}: {:?} {:?}", ending.pause, ending.stall);
        assert!(ending.stall.is_none() || std::env::var_os("QUORATE_CASE").is_some());
        Self { journey, ending }
    }

    /// Every difference that the journey can meet.
    fn differences(&self) -> Vec<Difference> {
        let mut switches = Switches::default();
        let names = switches.two_way().into_iter().map(|(name, _)| name);
        let flips = names.filter(|name| !FAULTS.contains(name)).map(Difference::Switch);
        flips.chain(self.ending.possible.iter().cloned().map(Difference::Distortion)).collect()
    }

    /// The same without the listed dependencies, in bundles.
    fn bundles(&self) -> Vec<Vec<Difference>> {
        let listed = dependencies::all();
        let mut all = self.differences();
        all.retain(|difference| dependencies::case_of(&listed, difference).is_none());
        if is_long() {
            return all.into_iter().map(|difference| vec![difference]).collect();
        }
        let switches = all.iter().filter(|it| matches!(it, Difference::Switch(_))).count();
        let count = (all.len() - switches).div_ceil(BUNDLE.0).max(switches.div_ceil(BUNDLE.1));
        // The distortions of one subject follow each other, and so get into different bundles.
        let bundle = |first| all.iter().skip(first).step_by(count).cloned().collect();
        (0..count).map(bundle).collect()
    }

    fn pauses_longer(&self, ending: &Ending) -> bool {
        ending.pause > self.ending.pause + PAUSE_MARGIN
    }

    /// Why the journey does not end well with these differences.
    fn fault(&self, differences: &[Difference]) -> Option<String> {
        match play(self.journey, differences) {
            Err(why) => Some(format!("BROKEN {why}")),
            Ok(Ending { stall: Some(stall), pause, .. }) => {
                Some(format!("awaits {}; pause {pause:.0?}; {}", stall.awaited, stall.status))
            }
            Ok(ending) => {
                self.pauses_longer(&ending).then(|| format!("pause {:.1?}", ending.pause))
            }
        }
    }

    /// The faults of the smallest parts of a bundle that have any. Two differences together may
    /// withhold more than the proof can do without, but they must lose nothing either.
    fn faults(&self, bundle: &[Difference]) -> Vec<String> {
        let Some(fault) = self.fault(bundle) else { return vec![] };
        let names = Vec::from_iter(bundle.iter().map(ToString::to_string)).join(" + ");
        let own = format!("{:?}: {names}: {fault}", self.journey);
        if bundle.len() == 1 {
            println!("FAULT {}", own.replace('\n', " | "));
            return vec![own];
        }
        println!("HALVED {}", own.replace('\n', " | "));
        let halves = bundle.chunks(bundle.len().div_ceil(2));
        let faults: Vec<_> = halves.flat_map(|half| self.faults(half)).collect();
        if faults.is_empty() && fault.starts_with("BROKEN") { vec![own] } else { faults }
    }

    /// Checks that each listed difference stops the journey, and that the status says why.
    fn needs_what_is_listed(&self) {
        let (all, listed) = (self.differences(), dependencies::all());
        let cases = listed.iter().flat_map(|dependency| &dependency.cases);
        let fault = |(name, case): (&String, &Case)| {
            let Some(difference) = all.iter().find(|it| it.to_string() == *name) else {
                return Some(format!("{name}: the journey cannot meet it"));
            };
            let fault = match play(self.journey, std::slice::from_ref(difference)) {
                Err(why) => format!("BROKEN {why}"),
                Ok(ending) if ending.stall.is_none() && !self.pauses_longer(&ending) => {
                    "it is not needed".into()
                }
                Ok(Ending { stall: Some(stall), .. })
                    if case.says.as_ref().is_none_or(|words| !stall.status.contains(words)) =>
                {
                    format!("awaits {}, and says {:?}", stall.awaited, stall.status)
                }
                Ok(ending) if self.journey.is_upgrade() && self.pauses_longer(&ending) => {
                    format!("writes pause for {:?}", ending.pause)
                }
                Ok(_) => return None,
            };
            Some(format!("{name}: {fault}"))
        };
        let own = cases.filter(|(_, case)| case.stops == self.journey);
        let faults: Vec<_> = own.filter_map(fault).collect();
        assert!(faults.is_empty(), "{:?}:\n{}", self.journey, faults.join("\n"));
    }

    fn gets_past(&self, bundles: &[Vec<Difference>]) {
        let cases: usize = bundles.iter().map(Vec::len).sum();
        println!("{:?}: {cases} cases in {} bundles", self.journey, bundles.len());
        panic::set_hook(Box::new(|_| {}));
        let faults: Vec<_> = bundles.iter().flat_map(|bundle| self.faults(bundle)).collect();
        drop(panic::take_hook());
        assert!(
            faults.is_empty(),
            "{} of {cases} cases fail:\n{}",
            faults.len(),
            faults.join("\n")
        );
    }
}

#[test]
fn one_case() {
    let Ok(case) = std::env::var("QUORATE_CASE") else { return };
    let (name, wanted) = case.split_once(": ").unwrap_or((&case, ""));
    let journey = Journey::VARIANTS.iter().find(|it| format!("{it:?}") == name).unwrap();
    let plain = Plain::of(*journey);
    let all = plain.differences();
    let find = |wanted| all.iter().find(|it| it.to_string() == wanted).expect(wanted).clone();
    let chosen: Vec<_> = wanted.split(" + ").filter(|it| !it.is_empty()).map(find).collect();
    if chosen.is_empty() {
        return all.iter().for_each(|difference| println!("can meet: {difference}"));
    }
    assert_eq!(plain.fault(&chosen), None);
}

macro_rules! journeys {
    ($($name:ident: $journey:ident,)+) => {
        $(mod $name {
            use super::{Journey, Plain};

            #[test]
            fn gets_past_a_sample_of_differences() {
                let plain = Plain::of(Journey::$journey);
                plain.gets_past(&plain.bundles()[..1]);
            }

            #[test]
            #[ignore = "long"]
            fn needs_each_listed_dependency() {
                Plain::of(Journey::$journey).needs_what_is_listed();
            }

            #[test]
            #[ignore = "long"]
            fn gets_past_every_difference_that_is_not_listed() {
                let plain = Plain::of(Journey::$journey);
                plain.gets_past(&plain.bundles());
            }
        })+
    };
}

journeys! {
    failovers: Failovers,
    update: Update,
    rebuild: Rebuild,
    forced_failover: ForcedFailover,
    restore: Restore,
    upgrade: Upgrade,
    upgrade_by_backups: UpgradeByBackups,
    change_of_region: ChangeOfRegion,
}
