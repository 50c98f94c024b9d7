//! The parts that need no serving primary. Each says in which states of the group it runs, so a
//! special state replaces only the main plan.

use super::{
    Observation, Plan, Reason, Step, backup, clone,
    diagnose::View,
    failover::{switchover, unhealthy},
    growth, hibernation,
    maintain::{connection, migration, setup, upkeep},
    only_copies,
    part::Addition,
    rollout::replace,
    strays::OwnVolumes,
    volumes,
};
use PlanningState::{Electing, Hibernating, NewerFormat, Paused, Refused, Running};

/// Which rules have made the main plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlanningState {
    /// The group serves, is being built or imported, or waits for replicas.
    Running,
    /// Clients wait for each reconcile.
    Electing,
    /// Hibernation stops or starts the pods, or they are stopped.
    Hibernating,
    Paused,
    /// Kubernetes has refused an object of a group that has never served.
    Refused,
    /// The primary has a format that this program must not change.
    NewerFormat,
}

/// What a part may read.
pub struct PartInput<'a> {
    pub observation: &'a Observation,
    pub own: &'a OwnVolumes<'a>,
    pub state: PlanningState,
    /// The main plan, with what earlier parts have added.
    pub plan: &'a Plan,
}

type CommonPart = fn(&PartInput<'_>) -> Addition;

/// The order matters only for messages: a part sees the reason that the parts before it have left.
pub const COMMON_PARTS: &[(&[PlanningState], CommonPart)] = &[
    (&[Running, Electing], operator_access),
    (&[Running, Electing], copied_instances),
    (&[Running, Electing], formats),
    (&[Running, Electing], broken_pods),
    (&[Running], unresponsive_instances),
    (&[Running, Electing, Hibernating], missing_pods),
    (&[Running], |input| Addition::steps(upkeep::backup_history(&input.own.observation))),
    (&[Running, Hibernating, Refused], connection_secrets),
    (&[Running, Hibernating, Refused, NewerFormat], volume_sizes),
    (&[Running, Hibernating, Refused, Paused], deletion_policy),
    (&[Running, Paused], |input| Addition::steps(only_copies::note_on_claims(input.observation))),
    (&[Running, Electing], waiting_hibernation),
    (&[Running, Electing, Hibernating, Refused, Paused, NewerFormat], failover_requests),
    (&[Running, Hibernating, Refused, Paused, NewerFormat], backup_requests),
];

/// A migration, which `Provision` includes, would end the format from which a record is restored.
fn restores_record(plan: &Plan) -> bool {
    plan.reason == Reason::RecordRestored
}

fn operator_access(PartInput { own, plan, .. }: &PartInput<'_>) -> Addition {
    if restores_record(plan) {
        return Addition::default();
    }
    let is_new = |step: &Step| !plan.steps().any(|planned| planned == step);
    Addition::steps(setup::restore_access(&own.observation).into_iter().filter(is_new))
}

fn copied_instances(PartInput { observation, own, plan, .. }: &PartInput<'_>) -> Addition {
    let steps = clone::stop_endpoints(observation);
    Addition { steps, ..Addition::finding(own.finding(plan.reason)) }
}

fn formats(PartInput { observation, own, plan, .. }: &PartInput<'_>) -> Addition {
    if restores_record(plan) {
        return Addition::default();
    }
    let steps = migration::steps(&own.observation, plan);
    Addition { steps, ..Addition::finding(migration::explain(observation, plan.reason)) }
}

fn broken_pods(PartInput { observation, .. }: &PartInput<'_>) -> Addition {
    let steps = replace::replace_broken(observation);
    if steps.is_empty() {
        return Addition::steps(connection::restart_untrusted(observation));
    }
    Addition::steps(steps)
}

fn unresponsive_instances(PartInput { own, plan, .. }: &PartInput<'_>) -> Addition {
    let restarts = plan.steps().any(|step| matches!(step, Step::DeletePod(_)));
    let view = View::of(&own.observation).filter(|_| !restarts);
    Addition::steps(view.iter().flat_map(unhealthy::restart_unresponsive))
}

fn missing_pods(input: &PartInput<'_>) -> Addition {
    Addition::steps(upkeep::missing_pods(input.observation))
}

fn connection_secrets(input: &PartInput<'_>) -> Addition {
    Addition::steps(upkeep::connection_secrets(input.observation))
}

fn volume_sizes(input: &PartInput<'_>) -> Addition {
    let due = growth::due(input.observation);
    if due.is_empty() { Addition::default() } else { Addition::steps([Step::ResizeClaims(due)]) }
}

fn deletion_policy(input: &PartInput<'_>) -> Addition {
    Addition::steps(volumes::set_owners(input.observation))
}

fn waiting_hibernation(PartInput { observation, plan, .. }: &PartInput<'_>) -> Addition {
    Addition::finding(hibernation::finding(observation, plan))
}

/// Tells `Failover` objects why they wait. While the group runs, `twin` answers those that ask for
/// another leader.
fn failover_requests(PartInput { observation, state, plan, .. }: &PartInput<'_>) -> Addition {
    let is_running = matches!(state, Running | Electing);
    let mut steps = Vec::from_iter(switchover::report_waiting(observation, plan, is_running));
    let is_judged = is_running && observation.record.is_some();
    if !is_judged && let Some(request) = &observation.twin.request {
        let reported = request.message.as_ref();
        steps.extend(switchover::waiting(&request.name, reported, "waiting", plan.reason));
    }
    Addition::steps(steps)
}

fn backup_requests(PartInput { observation, state, plan, .. }: &PartInput<'_>) -> Addition {
    let is_planned = |step: Step| plan.steps().any(|planned| *planned == step);
    let starts_jobs = *state == Running
        && observation.settled_primary().is_some()
        && backup::job_step(observation).is_none_or(is_planned);
    Addition::steps(backup::answers(observation, (!starts_jobs).then_some(plan.reason)))
}
