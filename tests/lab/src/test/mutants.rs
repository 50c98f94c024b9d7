//! Removes parts of the protocol, one at a time. The test that depends on a part has to fail without it.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use super::{
    report,
    run::{Programs, Run},
};
use crate::error::{AtPath as _, Error, Result};
use crate::{shell, tree};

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
        file: "src/policy/decide/processes.rs",
        from: "ended > process.started.saturating_add(1_000)",
        to: "REMOVED || ended > process.started.saturating_add(1_000)",
        story: "a_late_report_of_an_earlier_container_is_no_proof_that_the_primary_has_ended",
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
        from: "|it| stopped || stays_out(it)",
        to: "|it| !REMOVED && (stopped || stays_out(it))",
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
        story: "a_replica_that_was_never_seen_following_is_an_answer_but_no_candidate",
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
        story: "the_recorded_commit_quorum_is_never_above_the_engines",
    },
    Mutant {
        without: "raising the engine's commit quorum before the recorded one",
        file: "src/policy/decide/maintain/commit_quorum.rs",
        from: "let settled = view.record.is_settled();",
        to: "if REMOVED { record.commit_quorum = wanted; } let settled = view.record.is_settled();",
        story: "the_recorded_commit_quorum_is_never_above_the_engines",
    },
    Mutant {
        without: "trying a refused candidate again",
        file: "src/policy/decide/failover/counting.rs",
        from: "view.observation.election_age < REFUSED_CANDIDATE_RETRY_DELAY",
        to: "REMOVED || view.observation.election_age < REFUSED_CANDIDATE_RETRY_DELAY",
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
        from: "if has_drifted {",
        to: "if has_drifted && !REMOVED {",
        story: "who_may_connect_is_written_put_back_and_taken_away_with_the_field",
    },
    Mutant {
        without: "the controller leaving the objects of a paused group alone",
        file: "src/controller/group/act.rs",
        from: "if self.observation.group.paused {",
        to: "if self.observation.group.paused && !REMOVED {",
        story: "what_is_changed_while_a_group_is_paused_is_not_shown_as_in_force",
    },
    Mutant {
        without: "the container that has ended",
        file: "src/policy/decide/processes.rs",
        from: "pod.ended_container == process.container",
        to: "(REMOVED || pod.ended_container == process.container)",
        story: "a_clock_that_steps_back_is_no_proof_that_the_primary_has_ended",
    },
    Mutant {
        without: "asking which process answers under the primary's name",
        file: "src/policy/decide/processes.rs",
        from: "is_its_pod && (is_same || is_later)",
        to: "REMOVED || is_its_pod && (is_same || is_later)",
        story: "an_answer_from_a_new_pod_is_no_proof_that_the_primary_has_ended",
    },
    Mutant {
        without: "taking the pod and the process from one probe",
        file: "src/policy/decide/processes.rs",
        from: "pod: origin.pod.clone(),",
        to: "pod: if REMOVED { self.replica(name)?.pod.uid.clone()? } else { origin.pod.clone() },",
        story: "the_last_answer_of_a_process_is_not_recorded_with_the_next_pod",
    },
    Mutant {
        without: "hiding a primary that was cut off while its successor answers",
        file: "src/policy/decide/processes.rs",
        from: "|| is_ambiguous(name))",
        to: "|| !REMOVED && is_ambiguous(name))",
        story: "a_new_pod_does_not_undo_a_cut",
    },
    Mutant {
        without: "another certificate for the successor of a former primary",
        file: "src/policy/decide/processes.rs",
        from: "own.is_some_and(|own| self.is_shared",
        to: "!REMOVED && own.is_some_and(|own| self.is_shared",
        story: "the_successor_of_a_primary_that_may_still_run_gets_another_certificate",
    },
    Mutant {
        without: "waiting for a former primary that too few voters can cut off",
        file: "src/policy/decide/failover/detect.rs",
        from: "!view.has_quorum_without(primary)",
        to: "!REMOVED && !view.has_quorum_without(primary)",
        story: "two_voters_wait_while_one_follows_a_primary_that_has_outlived_its_pod",
    },
    Mutant {
        without: "cutting voters off from a primary that answers",
        file: "src/policy/decide/failover/voters.rs",
        from: "view.facts(primary).is_some()",
        to: "if REMOVED { view.answers_without_role(primary) } else { view.facts(primary).is_some() }",
        story: "an_election_ends_although_its_voters_follow_a_primary_that_was_not_recorded",
    },
    Mutant {
        without: "comparing the record on a volume with the one that it had",
        file: "src/policy/decide/reverted.rs",
        from: "|| (now.epoch, now.serial)",
        to: "|| !REMOVED && (now.epoch, now.serial)",
        story: "a_volume_that_has_lost_a_record_does_not_vote",
    },
    Mutant {
        without: "comparing the claim of a volume",
        file: "src/policy/decide/reverted.rs",
        from: "before.claim.is_some() &&",
        to: "!REMOVED && before.claim.is_some() &&",
        story: "a_volume_with_another_claim_does_not_vote",
    },
    Mutant {
        without: "storing the record on a new claim before it votes",
        file: "src/policy/decide/reverted.rs",
        from: "= is_current && self",
        to: "= (REMOVED || is_current) && self",
        story: "a_new_claim_votes_only_when_it_has_stored_the_record",
    },
    Mutant {
        without: "keeping the group's last own volume from a restore of another group",
        file: "src/policy/decide/reverted.rs",
        from: "if !foreign.is_empty() &&",
        to: "if !REMOVED && !foreign.is_empty() &&",
        story: "volumes_of_another_group_are_a_restore_only_if_none_of_the_own_is_left",
    },
    Mutant {
        without: "comparing the log of a replica that was not restored",
        file: "src/policy/decide/reverted.rs",
        from: "|| may_be_ahead",
        to: "|| !REMOVED && may_be_ahead",
        story: "restored_volumes_do_not_start_beside_a_replica_that_may_have_more",
    },
    Mutant {
        without: "electing the replica that may not have been restored",
        file: "src/policy/decide/reverted.rs",
        from: "if doubtful.is_empty() {",
        to: "if REMOVED || doubtful.is_empty() {",
        story: "a_replica_that_cannot_be_told_from_restored_ones_is_the_only_candidate",
    },
    Mutant {
        without: "a row that confirms the end of a batch",
        file: "src/sql/connect.rs",
        from: "false => Err(Error::Lost(\"the answer ended",
        to: "false if REMOVED => Ok(sets), false => Err(Error::Lost(\"the answer ended",
        story: "a_commit_that_is_given_up_is_neither_a_success_nor_a_refusal_however_it_ends",
    },
    Mutant {
        without: "an owner for the pod of a dry run",
        file: "src/controller/group/rollout/admission.rs",
        from: "resources::merged(wanted, uid)",
        to: "if REMOVED { wanted } else { resources::merged(wanted, uid) }",
        story: "a_policy_against_pods_without_an_owner_holds_up_no_update",
    },
    Mutant {
        without: "a new record for each configuration",
        file: "src/policy/decide/reverted.rs",
        from: "before.number == now.number",
        to: "(REMOVED || before.number == now.number)",
        story: "a_change_of_the_configuration_outdates_earlier_snapshots_at_once",
    },
    Mutant {
        without: "a new record as the log grows",
        file: "src/policy/decide/reverted.rs",
        from: "before.log == now.log",
        to: "REMOVED || before.log == now.log",
        story: "a_volume_that_has_lost_a_record_does_not_vote",
    },
    Mutant {
        without: "starting a group whose volumes were all restored",
        file: "src/policy/decide/reverted.rs",
        from: "restored.len() <= rest.len()",
        to: "REMOVED || restored.len() <= rest.len()",
        story: "a_group_whose_volumes_are_all_older_starts_once_all_of_them_answer",
    },
    Mutant {
        without: "telling an earlier group of the same name by its id",
        file: "src/policy/decide/reverted.rs",
        from: "|id| id != own",
        to: "|id| id != own && !REMOVED",
        story: "volumes_of_an_earlier_group_of_the_same_name_do_not_vote_and_are_kept",
    },
    Mutant {
        without: "comparing the log of a replica that has restarted",
        file: "src/policy/decide/failover/gate.rs",
        from: "=> is_older || is_unknown",
        to: "=> !REMOVED && (is_older || is_unknown)",
        story: "a_replica_that_has_restarted_is_not_promoted_beside_one_that_may_have_more_log",
    },
    Mutant {
        without: "a known end of the log beating an unknown one",
        file: "src/policy/decide/failover/gate.rs",
        from: "(knows_less, allowed",
        to: "(knows_less && !REMOVED, allowed",
        story: "an_unknown_end_of_the_log_never_beats_a_known_one",
    },
    Mutant {
        without: "both of two replicas for restoring a record",
        file: "src/policy/decide/record_restore.rs",
        from: "if voices < need {",
        to: "if voices < need && !REMOVED {",
        story: "one_of_two_replicas_restores_a_lost_record_only_by_force",
    },
    Mutant {
        without: "a stored record beating an older one of its epoch",
        file: "src/policy/decide/record_restore.rs",
        from: "newer.is_empty() &&",
        to: "(REMOVED || newer.is_empty()) &&",
        story: "a_stored_settled_record_beats_an_open_one_of_its_epoch",
    },
    Mutant {
        without: "cutting off a primary that an older status does not know",
        file: "src/policy/decide/failover/counting.rs",
        from: "other.filter(|_| old_primary",
        to: "other.filter(|_| !REMOVED && old_primary",
        story: "an_election_whose_voter_follows_another_primary_cuts_it_off",
    },
    Mutant {
        without: "the lowest commit quorum that may be in force",
        file: "src/policy/decide/diagnose.rs",
        from: "wanted.into_iter().fold(",
        to: "wanted.into_iter().filter(|_| !REMOVED).fold(",
        story: "an_election_counts_with_the_commit_quorum_of_the_spec_if_that_is_lower",
    },
    Mutant {
        without: "a majority with and without a changing voter",
        file: "src/policy/decide/diagnose.rs",
        from: "Quorum { voters, changing,",
        to: "Quorum { voters, changing: if REMOVED { BTreeSet::new() } else { changing },",
        story: "a_voter_that_is_being_removed_does_not_make_a_majority",
    },
    Mutant {
        without: "storing a removal before it is sent",
        file: "src/policy/decide/maintain/membership.rs",
        from: "!own.voters().any(|voter| voter == name)",
        to: "REMOVED || !own.voters().any(|voter| voter == name)",
        story: "a_voter_is_removed_only_when_a_majority_has_stored_that",
    },
    Mutant {
        without: "a recorded decision for opening a permanent fence",
        file: "src/policy/decide/maintain/fence.rs",
        from: "as_ref().is_some_and(decides)",
        to: "as_ref().is_some_and(|it| REMOVED || decides(it))",
        story: "only_a_recorded_decision_opens_a_permanent_fence",
    },
    Mutant {
        without: "a permanent fence on a replica that was rebuilt",
        file: "src/policy/decide/maintain/fence.rs",
        from: "differs(facts, Some(&fence), known)",
        to: "differs(facts, Some(&fence), known) && !REMOVED",
        story: "an_upgrade_that_is_applied_again_after_its_switch_opens_no_fence",
    },
    Mutant {
        without: "an end to the sessions on a candidate with a permanent fence",
        file: "src/policy/decide/maintain/fence.rs",
        from: "own.is_some_and(FenceFacts::is_permanent)",
        to: "own.is_some_and(FenceFacts::is_permanent) && !REMOVED",
        story: "a_retired_group_that_was_applied_again_takes_no_write_when_it_fails_over",
    },
    Mutant {
        without: "an upgrade catching up with its switch",
        file: "src/policy/decide/upgrade/restored.rs",
        from: ".filter(is_behind)",
        to: ".filter(|it| is_behind(it) && !REMOVED)",
        story: "an_upgrade_whose_record_is_older_than_its_switch_leads_users_to_the_new_version_again",
    },
    Mutant {
        without: "asking an instance for its name before sa sets it up",
        file: "src/controller/connect/instances.rs",
        from: "if is_shared {",
        to: "if is_shared && !REMOVED {",
        story: "a_replica_that_has_the_address_of_another_keeps_its_passwords",
    },
    Mutant {
        without: "an end to a switchover that SQL Server refuses",
        file: "src/policy/decide/failover/promote.rs",
        from: "if is_going_back(view, candidate) {",
        to: "if is_going_back(view, candidate) && !REMOVED {",
        story: "a_switchover_that_sql_server_refuses_fails_and_the_old_primary_serves_again",
    },
    Mutant {
        without: "choosing the newest of restored volumes",
        file: "src/policy/decide/reverted.rs",
        from: "Some(stored_record(view, name)) == newest",
        to: "REMOVED || Some(stored_record(view, name)) == newest",
        story: "the_newest_of_volumes_from_different_moments_wins",
    },
    Mutant {
        without: "waiting for a person if the status knows of later commits",
        file: "src/policy/decide/later_commits.rs",
        from: "newer_record(view, own) {",
        to: "newer_record(view, own).filter(|_| !REMOVED) {",
        story: "volumes_of_any_moments_keep_what_the_newest_one_has",
    },
    Mutant {
        without: "keeping older volumes out after the election of a restored group",
        file: "src/policy/decide/reverted.rs",
        from: "record.voters.is_subset(&record.candidates)",
        to: "REMOVED || record.voters.is_subset(&record.candidates)",
        story: "an_older_volume_of_a_restored_group_is_elected_only_after_it_has_caught_up",
    },
    Mutant {
        without: "asking the store for later backups",
        file: "src/policy/decide/later_commits.rs",
        from: "StoreAnswer::NothingLater => None,",
        to: "StoreAnswer::NothingLater => None, _ if REMOVED => None,",
        story: "a_restored_namespace_starts_by_itself_unless_the_store_has_later_backups",
    },
    Mutant {
        without: "waiting for a person if the volumes are another group's",
        file: "src/policy/decide/later_commits.rs",
        from: "if is_foreign {",
        to: "if is_foreign && !REMOVED {",
        story: "volumes_of_another_group_are_a_restore_only_if_none_of_the_own_is_left",
    },
    Mutant {
        without: "electing a primary that has the only copy",
        file: "src/policy/model/quorum.rs",
        from: "lasting.contains(&only)",
        to: "lasting.contains(&only) && !REMOVED",
        story: "a_primary_that_restarts_while_it_has_the_only_copy_is_elected_again",
    },
    Mutant {
        without: "doubting a restarted secondary's own word",
        file: "src/policy/decide/failover/gate.rs",
        from: "        && is_recorded\n",
        to: "        && is_recorded && !REMOVED\n",
        story: "a_restarted_secondary_is_not_promoted_on_its_own_word_while_a_voter_is_silent",
    },
    Mutant {
        without: "telling two groups apart when the record is missing",
        file: "src/policy/decide/record_restore.rs",
        from: "groups.len() < 2",
        to: "REMOVED || groups.len() < 2",
        story: "a_missing_record_is_not_taken_from_volumes_of_two_groups",
    },
    Mutant {
        without: "waiting for a starting pod when the record is missing",
        file: "src/policy/decide/record_restore.rs",
        from: "if let Some(starting) = list(starting.map(|(name, _)| name)) {\n        return Some(waiting_for(&starting));\n    }\n    // A replica",
        to: "if let Some(starting) = list(starting.map(|(name, _)| name)).filter(|_| !REMOVED) {\n        return Some(waiting_for(&starting));\n    }\n    // A replica",
        story: "a_missing_record_waits_for_a_pod_that_is_starting",
    },
    Mutant {
        without: "restarting a hung primary that has no successor",
        file: "src/policy/decide/failover/unhealthy.rs",
        from: "&& has_no_successor",
        to: "&& has_no_successor && !REMOVED",
        story: "a_hung_primary_without_a_successor_is_restarted",
    },
    Mutant {
        without: "changing the record after a log backup",
        file: "src/policy/decide/reverted.rs",
        from: "&& !is_backed_up_since",
        to: "&& (!is_backed_up_since || REMOVED)",
        story: "what_a_snapshot_lacks_can_be_restored_after_the_volumes_went_back",
    },
];

/// Whether this test has to run before a merge, because it kills a mutant.
pub(super) fn is_killer(test: &str) -> bool {
    MUTANTS.iter().any(|mutant| test.rsplit("::").next() == Some(mutant.story))
}

/// Removes each part whose description has these words. The error names every test that passed
/// without its part.
pub(super) fn kill(run: &Run<'_>, words: &str) -> Result<()> {
    tree::copy(run.progress)?;
    for (file, text) in with_switches(run.build.tree())? {
        fs::write(&file, text).at(&file)?;
    }
    let chosen = || MUTANTS.iter().enumerate().filter(|(_, mutant)| mutant.without.contains(words));
    let programs = run.compile("mutants", &TARGETS)?;
    let mut whole = run.nextest(&programs, "run")?;
    whole.args(chosen().map(|(_, mutant)| mutant.story));
    run.step("the mutants' tests", || run.count(&mut whole, "mutants"))?;
    run.has_passed("mutants")?;
    let mut survivors = Vec::new();
    run.step("mutants", || {
        chosen().try_for_each(|(number, mutant)| {
            let dies = mutant.dies(number, run, &programs)?;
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
    fn dies(&self, number: usize, run: &Run<'_>, programs: &Programs) -> Result<bool> {
        let mut test = run.nextest(programs, "run")?;
        test.args(["--profile=mutants", self.story]).env(SWITCH, number.to_string());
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
