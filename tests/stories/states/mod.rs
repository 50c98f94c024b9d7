//! Every act of a person in every state of a group. After the act, the person does what the status
//! says, and the oracle judges.
//!
//! `QUORATE_CASE='Hibernated Delete' cargo lab test states::a_sample` plays one case. With only the
//! state or the act, it plays all of their cases. `cargo lab test --only states` plays each pair of
//! an upgrade's step and an act in one role, and with `QUORATE_LONG` in every role.

pub mod acts;
mod git;
mod scene;

use crate::{
    stage::{budget, in_a_world_of_its_own},
    world::is_long,
};
use acts::Act;
use quorate::decide::observation::upgrade::UpgradeStep;
use scene::{Scene, State};
use std::{
    collections::BTreeMap,
    panic::{AssertUnwindSafe, catch_unwind},
    time::Instant,
};

/// The cases that are played before a merge. They are named, so that a new state or act changes
/// neither them nor their cost.
fn sample() -> [(State, Act); 8] {
    [
        (State::Running, Act::DeleteOneClaim),
        (State::OneReplica, Act::DeleteAndApply),
        (State::ProductionIn(UpgradeStep::Seeding), Act::Remove("restoreFrom".into())),
        (State::ProductionIn(UpgradeStep::Succeeded), Act::RevertCommit),
        (State::SourceOfBackupsIn(UpgradeStep::Seeding), Act::RestoreWithoutStatus),
        (State::SourceOfBackupsIn(UpgradeStep::Synchronizing), Act::DeleteUpgrade),
        (State::StageIn(UpgradeStep::Synchronizing), Act::RestartOperator),
        (State::RestoredStageIn(UpgradeStep::Seeding), Act::DeleteAndApply),
    ]
}

fn cases() -> Vec<(State, Act)> {
    let acts =
        |state: State| Act::all(&state.spec()).into_iter().filter(move |act| state.allows(act));
    State::all().into_iter().flat_map(|state| acts(state).map(move |act| (state, act))).collect()
}

/// Each act once in each state. The four roles in a step of an upgrade count as one state, and take
/// turns.
fn each_pair_once() -> Vec<(State, Act)> {
    let mut pairs = BTreeMap::<_, Vec<_>>::new();
    for (state, act) in cases() {
        let place = state.step().map_or_else(|| format!("{state:?}"), |step| step.to_string());
        pairs.entry(format!("{place} {act:?}")).or_default().push((state, act));
    }
    let turn = |(number, mut roles): (usize, Vec<_>)| roles.swap_remove(number % roles.len());
    pairs.into_values().enumerate().map(turn).collect()
}

#[test]
fn each_step_meets_each_act_and_each_role_has_its_share() {
    let (all, chosen) = (cases(), each_pair_once());
    for (state, act) in &all {
        let is_like = |other: &State| {
            other == state || state.step().is_some_and(|step| other.step() == Some(step))
        };
        assert!(
            chosen.iter().any(|(other, its)| its == act && is_like(other)),
            "{state:?} {act:?}"
        );
        assert!(chosen.iter().any(|(other, _)| other == state), "{state:?} is never played");
    }
    println!("{} of {} cases", chosen.len(), all.len());
}

async fn play(state: State, act: &Act) {
    let mut scene = Box::pin(Scene::enter(state)).await;
    let is_lost = Box::pin(scene.act(act)).await;
    Box::pin(scene.watch()).await;
    if is_lost {
        return scene.admits_the_loss();
    }
    if scene.has_doomed_the_only_copy(act) {
        return Box::pin(scene.keeps_the_only_copy()).await;
    }
    Box::pin(scene.recover(act)).await;
    Box::pin(scene.audit()).await;
}

fn play_all(cases: impl Iterator<Item = (State, Act)>) {
    let mut failed = Vec::new();
    for (state, act) in cases {
        let story = || in_a_world_of_its_own(play(state, &act));
        let began = Instant::now();
        let ended = catch_unwind(AssertUnwindSafe(story));
        println!("case {state:?} {act:?}: {}, {:.1?}", ended.is_ok(), began.elapsed());
        if let Err(panic) = ended {
            let why = panic.downcast_ref::<String>().and_then(|text| text.lines().last());
            failed.push(format!("{state:?} {act:?}: {}", why.unwrap_or_default()));
        }
    }
    assert!(failed.is_empty(), "{failed:#?}");
}

#[test]
fn a_sample_of_acts_in_states_loses_nothing() {
    let all = cases();
    if let Ok(words) = std::env::var("QUORATE_CASE") {
        budget(u64::MAX);
        let is_chosen = |(state, act): &(State, Act)| {
            let names = [format!("{state:?}"), format!("{act:?}")];
            words.split(' ').all(|word| names.iter().any(|name| name == word))
        };
        assert!(all.iter().any(is_chosen), "no case has these names: {words}");
        return play_all(all.into_iter().filter(is_chosen));
    }
    budget(500_000);
    play_all(sample().into_iter());
}

/// Tests that share the cases, so that none comes near the time limit of a test.
macro_rules! parts {
    ($($name:ident $index:literal)*) => {
        const PARTS: usize = [$($index),*].len();
        $(
            #[test]
            #[ignore = "long"]
            fn $name() {
                let cases = if is_long() { cases() } else { each_pair_once() };
                play_all(cases.into_iter().skip($index).step_by(PARTS));
            }
        )*
    };
}

parts! { part_0 0 part_1 1 part_2 2 part_3 3 part_4 4 part_5 5 part_6 6 part_7 7 }
