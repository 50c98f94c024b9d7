//! Removes parts of the protocol, one at a time. The test that depends on a part has to fail without it.

use std::fs;

use super::{report, run::Run};
use crate::error::{AtPath as _, Error, Result};
use crate::shell;

struct Mutant {
    /// The part that is removed.
    without: &'static str,
    file: &'static str,
    /// Text that occurs exactly once in the file.
    from: &'static str,
    to: &'static str,
    /// The test that has to fail. It is in `tests/decide` if the file is a part of the policy, and
    /// otherwise in `tests/stories`.
    story: &'static str,
}

const MUTANTS: &[Mutant] = &[
    Mutant {
        without: "answers of a majority",
        file: "src/model/quorum.rs",
        from: "2 - commit_quorum.min(1) } else { voters / 2 + 1 }",
        to: "2 - commit_quorum.min(1) } else { voters / 2 }",
        story: "two_lost_replicas_block_and_say_who_is_missing",
    },
    Mutant {
        without: "both answers of two replicas whose commit quorum is 0",
        file: "src/model/quorum.rs",
        from: "2 - commit_quorum.min(1)",
        to: "1",
        story: "two_replicas_without_commit_quorum_promote_nobody",
    },
    Mutant {
        without: "asking whether a voter is still connected to a silent primary",
        file: "src/decide/failover/detect.rs",
        from: ".filter(|_| !at_rest)",
        to: ".filter(|_| false)",
        story: "a_primary_that_only_we_cannot_reach_keeps_its_role",
    },
    Mutant {
        without: "the time at which a process ended",
        file: "src/decide/diagnose.rs",
        from: "pod.ended.is_some_and(|ended| ended > process.started.saturating_add(1_000))",
        to: "pod.ended.is_some()",
        story: "that_a_container_ended_once_is_no_proof_that_its_primary_is_gone",
    },
    Mutant {
        without: "the guard of a cut",
        file: "src/decide/failover/voters.rs",
        from: "Step::StopEndpoint { replica, epoch, although_connected: false },",
        to: "Step::StopEndpoint { replica, epoch, although_connected: true },",
        story: "a_voter_that_is_connected_again_is_not_cut_off",
    },
    Mutant {
        without: "denying a primary that nobody sees",
        file: "src/decide/maintain/rejoin.rs",
        from: "if stopped { hidden } else",
        to: "if stopped { BTreeSet::new() } else",
        story: "a_replica_that_was_cut_off_is_not_picked_up_by_the_primary_that_nobody_sees",
    },
    Mutant {
        without: "leaving a primary that nobody sees before the endpoint starts",
        file: "src/decide/maintain/rejoin.rs",
        from: "Some(primary) => hidden.contains(primary),",
        to: "Some(_) => false,",
        story: "a_replica_that_was_cut_off_is_not_picked_up_by_the_primary_that_nobody_sees",
    },
    Mutant {
        without: "lineage",
        file: "src/decide/failover/gate.rs",
        from: "record.eligible().contains(name)",
        to: "record.eligible().contains(name) || true",
        story: "an_equal_number_from_an_election_that_nobody_joined_elects_nobody",
    },
    Mutant {
        without: "configuration-only replicas being no candidates",
        file: "src/decide/failover/gate.rs",
        from: "answer.mode == Mode::Synchronous",
        to: "answer.mode == Mode::Synchronous || true",
        story: "a_configuration_only_replica_counts_and_is_never_elected",
    },
    Mutant {
        without: "starting the endpoint of a promoted replica again",
        file: "src/decide/maintain/rejoin.rs",
        from: "(group.role != Role::Secondary).then(|| admission(view, name, facts)).flatten()",
        to: "None::<Step>",
        story: "a_primary_cut_off_from_everyone_is_replaced_and_told_to_stand_down_when_it_returns",
    },
    Mutant {
        without: "a majority that follows before clients are sent",
        file: "src/decide/failover/settle.rs",
        from: "(alone || view.is_majority(primary, &followers))",
        to: "(alone || true)",
        story: "clients_reach_no_primary_before_a_majority_follows_it",
    },
    Mutant {
        without: "waiting until the old primary has handed over",
        file: "src/decide/failover/counting.rs",
        from: "if hands_over {",
        to: "if hands_over && counted.is_empty() {",
        story: "nobody_is_promoted_while_the_primary_that_hands_over_is_primary_again",
    },
    Mutant {
        without: "sending clients to nobody while the old primary is elected again",
        file: "src/decide/failover/voters.rs",
        from: "first.extend(routed_there.then_some(Step::Route(None)));",
        to: "let _ = routed_there;",
        story: "clients_reach_no_primary_before_a_majority_follows_it",
    },
    Mutant {
        without: "the record as judge between two that say PRIMARY",
        file: "src/decide/maintain/rejoin.rs",
        from: "Role::Primary => return vec![Step::Offline { replica: name.clone(), epoch }],",
        to: "Role::Primary => return vec![],",
        story: "an_old_primary_that_says_primary_again_beside_a_new_one_is_taken_offline",
    },
    Mutant {
        without: "deposing a primary that no majority follows",
        file: "src/decide/failover/detect.rs",
        from: "match unfollowed(view) {",
        to: "match unfollowed(view).filter(|_| false) {",
        story: "a_primary_that_was_left_behind_while_nobody_looked_gives_way",
    },
    Mutant {
        without: "lowering the recorded commit quorum before the engine's",
        file: "src/decide/maintain/commit_quorum.rs",
        from: "record.commit_quorum.min(wanted).min(own.commit_quorum)",
        to: "record.commit_quorum.min(own.commit_quorum)",
        story: "two_replicas_lower_the_recorded_commit_quorum_first_and_raise_the_engines_first",
    },
    Mutant {
        without: "raising the engine's commit quorum before the recorded one",
        file: "src/decide/maintain/commit_quorum.rs",
        from: "record.commit_quorum.min(wanted).min(own.commit_quorum)",
        to: "wanted",
        story: "two_replicas_lower_the_recorded_commit_quorum_first_and_raise_the_engines_first",
    },
    Mutant {
        without: "trying a refused candidate again",
        file: "src/decide/failover/counting.rs",
        from: "view.observation.election_age < REFUSED",
        to: "view.observation.election_age < REFUSED * 1_000",
        story: "a_candidate_that_was_refused_for_a_passing_cause_is_tried_again",
    },
    Mutant {
        without: "the statement that cuts a voter off",
        file: "src/sql/statement/role.rs",
        from: r#"lines.extend([store_epoch(group, epoch), endpoint_state("STOPPED")]);"#,
        to: "lines.push(store_epoch(group, epoch));",
        story: "a_killed_primary_is_replaced_and_routed_around_within_six_seconds",
    },
    Mutant {
        without: "the statement that drops the certificate of a hidden primary",
        file: "src/sql/statement/role.rs",
        from: ".chain(deny.iter().map(|partner| drop_certificate(&name::partner(partner))))",
        to: "",
        story: "a_voter_that_was_sent_to_the_new_primary_does_not_follow_the_old_one",
    },
    Mutant {
        without: "a lock for statements that only the operator can take",
        file: "src/sql/statement/role.rs",
        from: "THEN N'public' ELSE N'{TURN}' END",
        to: "THEN N'public' ELSE N'public' END",
        story: "a_login_that_takes_locks_in_master_stops_no_failover",
    },
    Mutant {
        without: "the controller listing again after a lost event",
        file: "src/controller/group/lost_events.rs",
        from: "shared.stores.list_again();",
        to: "",
        story: "a_primary_that_is_elected_again_gets_its_clients_back_although_an_event_was_lost",
    },
    Mutant {
        without: "the controller applying objects that somebody has changed",
        file: "src/controller/group/act.rs",
        from: "if has_drifted || applied.is_due(self.observation) {",
        to: "if applied.is_due(self.observation) {",
        story: "who_may_connect_is_written_put_back_and_taken_away_with_the_field",
    },
    Mutant {
        without: "the controller sending no statement once its Lease is over",
        file: "src/controller/execute.rs",
        from: "if permits.permit().is_none() {",
        to: "if false {",
        story: "a_leader_that_sleeps_for_a_minute_in_a_failover_undoes_nothing_when_it_wakes",
    },
];

/// Whether this test has to run before a merge, because it kills a mutant.
pub(super) fn is_killer(test: &str) -> bool {
    MUTANTS.iter().any(|mutant| test.ends_with(mutant.story))
}

/// Removes each part whose description has these words, in the copy of the tree. The error names
/// every test that passed without its part.
pub(super) fn kill(run: &Run<'_>, words: &str) -> Result<()> {
    let mutants: Vec<_> = MUTANTS.iter().filter(|mutant| mutant.without.contains(words)).collect();
    let mut unchanged = run.nextest("run")?;
    unchanged.args(["--test=decide", "--test=stories"]).args(mutants.iter().map(|it| it.story));
    run.step("the mutants' tests", || run.count(&mut unchanged, "mutants"))?;
    let mut survivors = Vec::new();
    for (mutant, nth) in mutants.iter().zip(1..) {
        let what = format!("{nth} of {}: without {}", mutants.len(), mutant.without);
        if !run.step(&what, || mutant.dies(run))? {
            survivors.push(format!("{} passes without {}", mutant.story, mutant.without));
        }
    }
    if survivors.is_empty() { Ok(()) } else { Err(Error::refused(survivors.join("\n"))) }
}

impl Mutant {
    /// Whether the test fails without the part. It is an error if the test did not run.
    fn dies(&self, run: &Run<'_>) -> Result<bool> {
        let is_policy = self.file.starts_with("src/decide/") || self.file.starts_with("src/model/");
        let mut test = run.nextest("run")?;
        test.args(["--profile=mutants", "--test", if is_policy { "decide" } else { "stories" }]);
        let results = run.results("mutants");
        let _ = fs::remove_file(&results);

        let file = run.build.tree().join(self.file);
        let text = fs::read_to_string(&file).at(&file)?;
        let mutated = format!("#![allow(clippy::all)] {}", text.replace(self.from, self.to));
        fs::write(&file, mutated).at(&file)?;
        let log = run.logs.join("mutants.log");
        let outcome = shell::long_job(test.arg(self.story), &log, "mutant", run.progress);
        fs::write(&file, text).at(&file)?;

        let has_failed = report::tests(&results).iter().any(|test| test.has_failed);
        if has_failed { Ok(true) } else { outcome.map(|()| false) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_mutant_takes_out_is_there_once() {
        let tree = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        for mutant in MUTANTS {
            let text = fs::read_to_string(tree.join(mutant.file)).unwrap_or_default();
            assert_eq!(text.matches(mutant.from).count(), 1, "{}: {:?}", mutant.file, mutant.from);
        }
    }
}
