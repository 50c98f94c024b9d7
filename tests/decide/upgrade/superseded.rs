//! When the copies of a failed attempt may go.

use super::*;
use crate::fewer_facts::destroy_no_more;
use quorate_policy::{
    decide::{
        distributed::{LinkProbe, LinkStep},
        upgrade::{Action, UpgradeObservation},
    },
    model::Lsn,
};
use std::collections::BTreeSet;

fn destroys(observation: &UpgradeObservation) -> BTreeSet<String> {
    let named = |step: &Action| match step {
        Action::Record(record) => (!record.proven.is_empty()).then(|| "a record".into()),
        Action::Sql(at, LinkStep::DropLink { .. } | LinkStep::Discard { .. }) => {
            Some(at.replica.to_string())
        }
        _ => None,
    };
    decide(observation).steps().filter_map(named).collect()
}

#[test]
fn a_stage_stays_unless_production_has_everything_and_fewer_facts_do_not_change_that() {
    type Change = fn(&mut LinkProbe);
    let table: [(Change, &str); 6] = [
        (|_| (), "has everything"),
        (|it| it.databases.clear(), "has no database"),
        (
            |it| it.databases.values_mut().for_each(|it| it.fork = Some("other".into())),
            "another recovery fork",
        ),
        (
            |it| it.databases.values_mut().for_each(|it| it.end = Some(Lsn::default())),
            "later commits",
        ),
        (|it| it.databases.values_mut().for_each(|it| it.end = None), "reports no log position"),
        (|it| it.server.uptime = Some(0), "instances restarted"),
    ];
    let mut world = World::new();
    fails_in_its_script(&mut world);
    world.script = ScriptFacts::Ready("another hash".into());
    for (row, (change, words)) in table.into_iter().enumerate() {
        let mut observation = world.observe();
        for facts in observation.production.found.as_mut().unwrap().facts.values_mut() {
            // It does not show the barrier.
            for database in facts.databases.values_mut() {
                database.inside = None;
                database.end = Lsn::new(&"9".repeat(20)).ok();
            }
            change(facts);
        }
        let plan = decide(&observation);
        assert!(
            plan.message.to_string().contains(words)
                && destroys(&observation).is_empty() == (row > 0),
            "{plan:?}"
        );
        destroy_no_more(&observation, &["/production", "/stage"], destroys);
    }
}

#[test]
fn a_stage_whose_primary_is_silent_is_not_called_empty() {
    let mut world = World::new();
    fails_in_its_script(&mut world);
    world.script = ScriptFacts::Ready("another hash".into());
    let mut observation = world.observe();
    let stage = observation.stage.found.as_mut().unwrap();
    let (lent, mut facts) = stage.facts.pop_last().unwrap();
    facts.databases.clear();
    facts.links.clear();
    stage.facts = [(lent.clone(), facts)].into();
    stage.upgrade.as_mut().unwrap().lent = Some(lent);
    let plan = decide(&observation);
    assert!(!plan.steps().any(|step| matches!(step, Action::Claim(..))), "{plan:?}");
}
