//! Removes parts of the protocol, one at a time. The test that depends on a part has to fail without it.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use super::{report, run::Run};
use crate::error::{AtPath as _, Error, Result};
use crate::shell;

/// The environment variable with the number of the mutant whose part is removed.
const SWITCH: &str = "QUORATE_MUTANT";
const TARGETS: [&str; 2] = ["--test=decide", "--test=stories"];

struct Mutant {
    /// The part that is removed.
    without: &'static str,
    file: &'static str,
    /// Text that occurs exactly once in the file.
    from: &'static str,
    /// What replaces it. It behaves like `from`, unless the condition `REMOVED` is true.
    to: &'static str,
    /// The test in `tests/decide` or `tests/stories` that has to fail.
    story: &'static str,
}

const MUTANTS: &[Mutant] = &[
    Mutant {
        without: "answers of a majority",
        file: "src/policy/model/quorum.rs",
        from: "commit_quorum.min(1) } else { voters / 2 + 1 }",
        to: "commit_quorum.min(1) } else { voters / 2 + u32::from(!REMOVED) }",
        story: "two_lost_replicas_block_and_say_who_is_missing",
    },
    Mutant {
        without: "both answers of two replicas whose commit quorum is 0",
        file: "src/policy/model/quorum.rs",
        from: "2 - commit_quorum.min(1)",
        to: "if REMOVED { 1 } else { 2 - commit_quorum.min(1) }",
        story: "two_replicas_without_commit_quorum_promote_nobody",
    },
    Mutant {
        without: "asking whether a voter is still connected to a silent primary",
        file: "src/policy/decide/failover/detect.rs",
        from: ".filter(|_| !at_rest)",
        to: ".filter(|_| !at_rest && !REMOVED)",
        story: "a_primary_that_only_we_cannot_reach_keeps_its_role",
    },
    Mutant {
        without: "the time at which a process ended",
        file: "src/policy/decide/diagnose.rs",
        from: "ended > process.started.saturating_add(1_000)",
        to: "REMOVED || ended > process.started.saturating_add(1_000)",
        story: "that_a_container_ended_once_is_no_proof_that_its_primary_is_gone",
    },
    Mutant {
        without: "the guard of a cut",
        file: "src/policy/decide/failover/voters.rs",
        from: "although_connected: false },",
        to: "although_connected: REMOVED },",
        story: "a_voter_that_is_connected_again_is_not_cut_off",
    },
    Mutant {
        without: "denying a primary that nobody sees",
        file: "src/policy/decide/maintain/rejoin.rs",
        from: "if stopped { hidden } else",
        to: "if stopped && REMOVED { BTreeSet::new() } else if stopped { hidden } else",
        story: "a_replica_that_was_cut_off_is_not_picked_up_by_the_primary_that_nobody_sees",
    },
    Mutant {
        without: "leaving a primary that nobody sees before the endpoint starts",
        file: "src/policy/decide/maintain/rejoin.rs",
        from: "Some(primary) => hidden.contains(primary),",
        to: "Some(primary) => hidden.contains(primary) && !REMOVED,",
        story: "a_replica_that_was_cut_off_is_not_picked_up_by_the_primary_that_nobody_sees",
    },
    Mutant {
        without: "lineage",
        file: "src/policy/decide/failover/gate.rs",
        from: "record.eligible().contains(name)",
        to: "record.eligible().contains(name) || REMOVED",
        story: "an_equal_number_from_an_election_that_nobody_joined_elects_nobody",
    },
    Mutant {
        without: "configuration-only replicas being no candidates",
        file: "src/policy/decide/failover/gate.rs",
        from: "answer.mode == Mode::Synchronous",
        to: "answer.mode == Mode::Synchronous || REMOVED",
        story: "a_configuration_only_replica_counts_and_is_never_elected",
    },
    Mutant {
        without: "starting the endpoint of a promoted replica again",
        file: "src/policy/decide/maintain/rejoin.rs",
        from: "(group.role != Role::Secondary).then(|| admission",
        to: "(group.role != Role::Secondary && !REMOVED).then(|| admission",
        story: "a_primary_cut_off_from_everyone_is_replaced_and_told_to_stand_down_when_it_returns",
    },
    Mutant {
        without: "a majority that follows before clients are sent",
        file: "src/policy/decide/failover/settle.rs",
        from: "(alone || view.is_majority(primary, &followers))",
        to: "(alone || REMOVED || view.is_majority(primary, &followers))",
        story: "clients_reach_no_primary_before_a_majority_follows_it",
    },
    Mutant {
        without: "waiting until the old primary has handed over",
        file: "src/policy/decide/failover/counting.rs",
        from: "if hands_over {",
        to: "if hands_over && (!REMOVED || counted.is_empty()) {",
        story: "nobody_is_promoted_while_the_primary_that_hands_over_is_primary_again",
    },
    Mutant {
        without: "sending clients to nobody while the old primary is elected again",
        file: "src/policy/decide/failover/voters.rs",
        from: "routed_there.then_some(",
        to: "(routed_there && !REMOVED).then_some(",
        story: "clients_reach_no_primary_before_a_majority_follows_it",
    },
    Mutant {
        without: "the record as judge between two that say PRIMARY",
        file: "src/policy/decide/maintain/rejoin.rs",
        from: "Role::Primary => return vec![Step::Offline",
        to: "Role::Primary if REMOVED => return vec![], Role::Primary => return vec![Step::Offline",
        story: "an_old_primary_that_says_primary_again_beside_a_new_one_is_taken_offline",
    },
    Mutant {
        without: "deposing a primary that no majority follows",
        file: "src/policy/decide/failover/detect.rs",
        from: "match unfollowed(view) {",
        to: "match unfollowed(view).filter(|_| !REMOVED) {",
        story: "a_primary_that_was_left_behind_while_nobody_looked_gives_way",
    },
    Mutant {
        without: "lowering the recorded commit quorum before the engine's",
        file: "src/policy/decide/maintain/commit_quorum.rs",
        from: "commit_quorum.min(wanted)",
        to: "commit_quorum.min(if REMOVED { u32::MAX } else { wanted })",
        story: "two_replicas_lower_the_recorded_commit_quorum_first_and_raise_the_engines_first",
    },
    Mutant {
        without: "raising the engine's commit quorum before the recorded one",
        file: "src/policy/decide/maintain/commit_quorum.rs",
        from: "let settled = view.record.is_settled();",
        to: "if REMOVED { record.commit_quorum = wanted; } let settled = view.record.is_settled();",
        story: "two_replicas_lower_the_recorded_commit_quorum_first_and_raise_the_engines_first",
    },
    Mutant {
        without: "trying a refused candidate again",
        file: "src/policy/decide/failover/counting.rs",
        from: "view.observation.election_age < REFUSED",
        to: "view.observation.election_age < REFUSED * if REMOVED { 1_000 } else { 1 }",
        story: "a_candidate_that_was_refused_for_a_passing_cause_is_tried_again",
    },
    Mutant {
        without: "the statement that cuts a voter off",
        file: "src/sql/statement/role.rs",
        from: r#"endpoint_state("STOPPED")]);"#,
        to: r#"endpoint_state("STOPPED")]); if REMOVED { lines.pop(); }"#,
        story: "a_primary_cut_off_from_everyone_is_replaced_acknowledges_nothing_and_comes_back",
    },
    Mutant {
        without: "the statement that drops the certificate of a hidden primary",
        file: "src/sql/statement/role.rs",
        from: ".chain(deny.iter().map(|partner| drop_certificate",
        to: ".chain(deny.iter().filter(|_| !REMOVED).map(|partner| drop_certificate",
        story: "a_voter_that_was_sent_to_the_new_primary_does_not_follow_the_old_one",
    },
    Mutant {
        without: "a lock for statements that only the operator can take",
        file: "src/sql/statement/role.rs",
        from: "Batch::new(login, text)",
        to: r#"Batch::new(login, if REMOVED { text.replace(TURN, "public") } else { text })"#,
        story: "a_login_that_takes_locks_in_master_stops_no_failover",
    },
    Mutant {
        without: "the controller listing again after a lost event",
        file: "src/controller/readers/lost_events.rs",
        from: "shared.stores.list_again();",
        to: "if !REMOVED { shared.stores.list_again(); }",
        story: "a_primary_that_is_elected_again_gets_its_clients_back_although_an_event_was_lost",
    },
    Mutant {
        without: "the controller applying objects that somebody has changed",
        file: "src/controller/group/act.rs",
        from: "if has_drifted || applied",
        to: "if has_drifted && !REMOVED || applied",
        story: "who_may_connect_is_written_put_back_and_taken_away_with_the_field",
    },
    Mutant {
        without: "the controller leaving the objects of a paused group alone",
        file: "src/controller/group/act.rs",
        from: "if self.observation.group.paused {",
        to: "if self.observation.group.paused && !REMOVED {",
        story: "what_is_changed_while_a_group_is_paused_is_not_shown_as_in_force",
    },
];

/// Whether this test has to run before a merge, because it kills a mutant.
pub(super) fn is_killer(test: &str) -> bool {
    MUTANTS.iter().any(|mutant| test.rsplit("::").next() == Some(mutant.story))
}

/// Removes each part whose description has these words. The error names every test that passed
/// without its part.
pub(super) fn kill(run: &Run<'_>, words: &str) -> Result<()> {
    for (file, text) in with_switches(run.build.tree())? {
        fs::write(&file, text).at(&file)?;
    }
    let chosen = || MUTANTS.iter().enumerate().filter(|(_, mutant)| mutant.without.contains(words));
    let mut whole = run.nextest("run")?;
    whole.args(TARGETS).args(chosen().map(|(_, mutant)| mutant.story));
    run.step("the mutants' tests", || run.count(&mut whole, "mutants"))?;
    run.has_passed("mutants")?;
    let mut survivors = Vec::new();
    run.step("mutants", || {
        chosen().try_for_each(|(number, mutant)| {
            let dies = mutant.dies(number, run)?;
            let outcome = if dies { "fails" } else { "passes" };
            let told = format!("{} {outcome} without {}", mutant.story, mutant.without);
            run.progress.say(&told);
            survivors.extend((!dies).then_some(told));
            Ok(())
        })
    })?;
    if survivors.is_empty() { Ok(()) } else { Err(Error::refused(survivors.join("\n"))) }
}

/// The files of a tree that mutants change, with a switch for each one. They are compiled once for
/// all mutants. The next command gives the copy of the tree its files back.
fn with_switches(tree: &Path) -> Result<BTreeMap<PathBuf, String>> {
    let mut files = BTreeMap::new();
    for (number, mutant) in MUTANTS.iter().enumerate() {
        let file = tree.join(mutant.file);
        let text = match files.remove(&file) {
            Some(text) => text,
            None => format!("#![allow(clippy::all)] {}", fs::read_to_string(&file).at(&file)?),
        };
        if text.matches(mutant.from).count() != 1 {
            return Err(Error::refused(format!(
                "{} does not have {:?} exactly once. To fix: correct the mutant in {}",
                mutant.file,
                mutant.from,
                file!()
            )));
        }
        let switch = format!(r#"std::env::var("{SWITCH}").is_ok_and(|on| on == "{number}")"#);
        files.insert(file, text.replace(mutant.from, &mutant.to.replace("REMOVED", &switch)));
    }
    Ok(files)
}

impl Mutant {
    /// Whether the test fails without the part. It is an error if the test did not run.
    fn dies(&self, number: usize, run: &Run<'_>) -> Result<bool> {
        let mut test = run.nextest("run")?;
        test.args(TARGETS).args(["--profile=mutants", self.story]).env(SWITCH, number.to_string());
        let results = run.results("mutants");
        let _ = fs::remove_file(&results);
        let log = run.logs.join(format!("mutant-{number}.log"));
        let outcome = shell::long_job(&mut test, &log, "mutant", run.progress);
        let has_failed = report::tests(&results).iter().any(|test| test.has_failed);
        if has_failed { Ok(true) } else { outcome.map(|()| false) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_mutant_takes_out_is_there_once() {
        with_switches(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")).unwrap();
    }
}
