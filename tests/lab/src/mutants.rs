//! Removes parts of the protocol, one at a time. The test that depends on a part has to fail without it.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::binaries;
use crate::cargo::Build;
use crate::error::{AtPath as _, Error, Result};
use crate::progress::Progress;
use crate::shell;

struct Mutant {
    /// The part that is removed.
    without: &'static str,
    file: &'static str,
    /// Text that occurs exactly once in the file.
    from: &'static str,
    to: &'static str,
    /// Test of `tests/decide` that has to fail.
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
];

/// Removes each part in a copy of the tree. The error names every test that passed without its part.
pub(crate) fn run(words: Option<&str>, progress: Progress) -> Result<()> {
    let mutants: Vec<_> = MUTANTS
        .iter()
        .filter(|mutant| words.is_none_or(|words| mutant.without.contains(words)))
        .collect();
    let (tree, copy) = (binaries::workspace()?, binaries::cache()?.join("mutants"));
    let _ = fs::remove_dir_all(&copy);
    fs::create_dir_all(&copy).at(&copy)?;
    for part in
        ["Cargo.toml", "Cargo.lock", "rust-toolchain.toml", ".cargo", "benches", "src", "tests"]
    {
        let mut command = Command::new("cp");
        shell::output(
            command
                .arg("--recursive")
                .arg("--no-target-directory")
                .arg(tree.join(part))
                .arg(copy.join(part)),
        )?;
    }
    let build = Build::at(copy.clone());
    let stories: Vec<_> = mutants.iter().map(|mutant| mutant.story).collect();
    if !passes(&build, &copy, &stories)? {
        return Err(Error::refused("a story fails with nothing taken out"));
    }
    let mut survivors = Vec::new();
    for (mutant, nth) in mutants.iter().zip(1..) {
        progress.say(format!("{nth} of {}: without {}", mutants.len(), mutant.without));
        let file = copy.join(mutant.file);
        let text = fs::read_to_string(&file).at(&file)?;
        if text.matches(mutant.from).count() != 1 {
            return Err(Error::refused(format!(
                "{} has not exactly one {:?}",
                mutant.file, mutant.from
            )));
        }
        fs::write(&file, text.replace(mutant.from, mutant.to)).at(&file)?;
        let survived = passes(&build, &copy, &[mutant.story]);
        fs::write(&file, text).at(&file)?;
        if survived? {
            survivors.push(format!("{} passes without {}", mutant.story, mutant.without));
        }
    }
    if survivors.is_empty() { Ok(()) } else { Err(Error::refused(survivors.join("\n"))) }
}

/// Whether these tests pass. Returns an error if they did not run.
fn passes(build: &Build, copy: &Path, stories: &[&str]) -> Result<bool> {
    let mut command = build.command(&["test", "--locked", "--test=decide", "--"]);
    command.env("QUORATE_THOROUGH", "1");
    let output =
        command.args(stories).output().map_err(|source| shell::start_error(&command, source))?;
    let text = String::from_utf8_lossy(&output.stdout);
    let result =
        text.lines().find_map(|line| line.strip_prefix("test result: ")).unwrap_or_default();
    if result.is_empty() || result.starts_with("ok. 0 passed") {
        let log = copy.join("cargo.log");
        fs::write(&log, &output.stderr).at(&log)?;
        return Err(Error::refused(format!(
            "the stories did not run; the end of {}:\n{}",
            log.display(),
            shell::tail(&log, 25)
        )));
    }
    Ok(output.status.success())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_mutant_takes_out_is_there_once() {
        let tree = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        for mutant in MUTANTS {
            let text = fs::read_to_string(tree.join(mutant.file)).unwrap_or_default();
            assert_eq!(text.matches(mutant.from).count(), 1, "{}: {:?}", mutant.file, mutant.from);
        }
    }
}
