//! Records the results of executed plan steps, as returned by SQL Server or the API server.

use super::{in_flight::shows_early, state::State};
use crate::{
    controller::{
        execute::{Ended, StepResult, describe_step, late_answers},
        managed,
        shared::Shared,
    },
    decide::Step,
    k8s,
    model::ReplicaName,
    sql::{
        Answer, Error,
        error::{COMMIT_QUORUM, guard},
    },
};

/// Collects the results of plan steps that were still running when their reconcile ended.
pub async fn collect(shared: &Shared, state: &mut State) {
    for (step, answer) in late_answers(&mut state.in_flight.running).await {
        let ended = store(shared, &step, answer, state);
        shared.health.metrics.step(step.name(), ended.outcome);
        tracing::info!(step = describe_step(&step), %ended, "late answer");
    }
}

pub fn store(shared: &Shared, step: &Step, answer: StepResult, state: &mut State) -> Ended {
    match answer {
        StepResult::Instance(answer) => of_instance(step, answer, state),
        StepResult::Kubernetes(answer) => of_kubernetes(shared, step, answer, state),
    }
}

fn of_instance(step: &Step, answer: Result<Answer, Error>, state: &mut State) -> Ended {
    if let Step::TrimHistory { replica, .. } = step {
        state.readers.backup_history.answered(replica, &answer);
        return answer.map(drop).into();
    }
    let answer = answer.map(drop);
    if matches!(step, Step::DiscardLog { .. }) {
        state.readers.log_backups.forget();
    }
    // Writers may wait for the new copy.
    if let (Step::DropOldCopy { replica, is_partial: false, .. }, Ok(())) = (step, &answer) {
        state.copy_dropped(replica);
    }
    state.refusals.extend(state.failures.new_refusal(step, &answer));
    if let Step::Managed { replica, change, .. } = step {
        state.readers.managed.answered(replica, change, &answer);
        let why = answer.as_ref().err().map(|error| managed::redacted(change, error));
        return Ended { why, ..answer.into() };
    }
    if let Some(replica) = step.instance() {
        state.touched(replica);
        if !shows_early(step) {
            state.probes.outdate(replica);
        }
        let error = answer.as_ref().err();
        if !error.is_some_and(|error| has_own_reason(step, error)) {
            let number = error.and_then(Error::number);
            state.failures.step(step, error.map(ToString::to_string), number);
        }
        state.in_flight.answered(step, replica, &answer, state.probes.facts(replica));
    }
    answer.into()
}

fn of_kubernetes(
    shared: &Shared,
    step: &Step,
    answer: Result<(), k8s::Error>,
    state: &mut State,
) -> Ended {
    match step {
        Step::Route(_)
        | Step::Label { .. }
        | Step::SetReadiness { .. }
        | Step::UpdateFailoverStatus { .. }
        | Step::DeletePod(_) => state.readers.lost_events.written(),
        // Even after an error the certificate may have been stored, so the Secret is read again.
        Step::KeepCertificate { .. } => state.credentials.endpoint_certificates = None,
        Step::StartJob(job) => state.readers.backups.forget(job.kind, &answer),
        Step::DeleteJob(kind) => state.readers.backups.forget(*kind, &answer),
        Step::CheckImage(replica) => {
            if let Some(node) = node_of(shared, replica, state) {
                state.readers.image_checks.began(node, &answer);
            }
        }
        Step::CheckPlacement(mode) => state.readers.placement_checks.began(*mode, &answer),
        Step::WriteConnectionSecret(name) if answer.is_ok() => {
            state.readers.connection_secrets.written(name);
            // It may hold a new password, which the instances need at once.
            state.credentials.expire_secret(name);
        }
        Step::ReplaceCopiedPasswords(_) => state.credentials.expire(),
        Step::ForgetEarlierPasswords if answer.is_ok() => state.credentials.forget_earlier(),
        Step::DeleteConnectionSecret(name) if answer.is_ok() => {
            state.readers.connection_secrets.deleted(name);
        }
        Step::ResizeClaims(_) if answer.is_ok() => state.expansion.requested(),
        Step::RetryPods(_) => state.in_flight.delay_repetition(step),
        _ => {}
    }
    let ended = Ended::from(answer);
    state.failures.step(step, ended.why.clone(), None);
    ended
}

fn node_of(shared: &Shared, replica: &ReplicaName, state: &State) -> Option<String> {
    let pod = shared.stores.pods.get(&state.spec.group()?.namespace, replica.as_str())?;
    pod.facts.node.clone()
}

/// Whether the status already has a specific reason for this error. Any other error that persists
/// is reported with its original message.
fn has_own_reason(step: &Step, error: &Error) -> bool {
    /// SQL Server errors that go away by waiting. 41104: the replica is not accepted back yet. 988:
    /// too few copies are synchronized for a CHECKPOINT.
    const WAITS: [i32; 2] = [41_104, 988];
    let number = error.number().unwrap_or_default();
    let is_taken = number == guard::TAKEN
        && matches!(
            step,
            Step::Twin { .. }
                | Step::Cutover { .. }
                | Step::SetPassword { .. }
                | Step::SetAccess { .. }
                | Step::DisableSa { .. }
        );
    error.is_login_refused()
        || guard::ALL.contains(&number)
            && step.proof().is_none()
            && number != guard::BUSY
            && !is_taken
        || WAITS.contains(&number)
        || COMMIT_QUORUM.contains(&number)
        || matches!(step, Step::Failover { .. })
}
