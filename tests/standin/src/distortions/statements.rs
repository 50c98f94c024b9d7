//! Distortions of the statements about availability groups.

use super::{Distortion, LONG, Place, StatementFault, place_of};
use crate::{
    ddl::{GroupStatement, HadrStatement},
    errors::{Message, SqlResult},
    instance::Shared,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::time::{Instant, sleep};

const UNKNOWN_ERROR: i32 = 41_999;
/// Repetitions within this time of a slow statement count as part of its delay.
const QUICK_REPETITIONS: Duration = Duration::from_secs(5);
/// Elections rely on a promotion that happens soon, or shows that it is pending. One that came
/// unannounced after an election was given up would be a false premise.
const PROMOTIONS: [&str; 2] = ["FAILOVER", "FORCE_FAILOVER_ALLOW_DATA_LOSS"];

#[derive(Default)]
pub(super) struct Memory {
    /// The labels of the statements that this process has got.
    got: BTreeSet<&'static str>,
    /// For each effect that is due: when it was first asked for, and the number of the statement
    /// that asked last.
    due: BTreeMap<String, (Instant, u64)>,
    count: u64,
}

/// A statement as distortions see it.
pub(crate) struct Sent {
    label: &'static str,
    /// A later statement with the same effect replaces this one.
    effect: String,
}

impl Sent {
    pub(crate) fn of_group(shared: &Shared, name: &str, statement: &GroupStatement) -> Self {
        use GroupStatement as Is;
        let is_link = shared.group(name).is_some_and(|group| group.distributed);
        let label = match statement {
            Is::CreateDistributed { .. } => "CREATE of a distributed AG",
            Is::JoinDistributed(_) => "JOIN of a distributed AG",
            Is::ModifyGroups(_) => "MODIFY of a distributed AG",
            Is::ForceFailover if is_link => "the promotion of a distributed AG",
            Is::SetRoleSecondary if is_link => "SET (ROLE = SECONDARY) of a distributed AG",
            Is::Set(_) if is_link => "SET of a distributed AG",
            Is::Drop if is_link => "DROP of a distributed AG",
            Is::Create { .. } => "CREATE AVAILABILITY GROUP",
            Is::Join { .. } => "JOIN",
            Is::GrantCreateAnyDatabase => "GRANT CREATE ANY DATABASE",
            Is::DenyCreateAnyDatabase => "DENY CREATE ANY DATABASE",
            Is::AddReplica(..) => "ADD REPLICA",
            Is::ModifyReplica(..) => "MODIFY REPLICA",
            Is::RemoveReplica(_) => "REMOVE REPLICA",
            Is::AddDatabases(_) => "ADD DATABASE",
            Is::RemoveDatabases(_) => "REMOVE DATABASE",
            Is::AddListener(..) => "ADD LISTENER",
            Is::ModifyListener(..) => "MODIFY LISTENER",
            Is::RemoveListener(_) => "REMOVE LISTENER",
            Is::Failover => PROMOTIONS[0],
            Is::ForceFailover => PROMOTIONS[1],
            Is::Offline => "OFFLINE",
            Is::SetRoleSecondary => "SET (ROLE = SECONDARY)",
            Is::Set(_) => "SET of a group",
            Is::Drop => "DROP AVAILABILITY GROUP",
        };
        let effect = match statement {
            Is::Failover | Is::ForceFailover | Is::Offline | Is::SetRoleSecondary => "role".into(),
            other => format!("{other:?}"),
        };
        Self { label, effect: format!("{name} {effect}") }
    }

    pub(crate) fn of_database(name: &str, statement: &HadrStatement) -> Self {
        let label = match statement {
            HadrStatement::Join(_) => "SET HADR AVAILABILITY GROUP",
            HadrStatement::Off => "SET HADR OFF",
            HadrStatement::Suspend => "SET HADR SUSPEND",
            HadrStatement::Resume => "SET HADR RESUME",
        };
        Self { label, effect: format!("database {name}") }
    }
}

pub(super) fn possible(sent: &BTreeSet<(&'static str, Place)>) -> impl Iterator<Item = Distortion> {
    sent.iter().flat_map(|(label, _)| {
        // The documentation says where each statement belongs that is sent to one role only.
        let has_both_roles =
            [Place::Primary, Place::Others].iter().all(|place| sent.contains(&(label, *place)));
        let faults = [
            Some(StatementFault::NoEffectAtFirst),
            Some(StatementFault::RefusedOnce),
            has_both_roles.then_some(StatementFault::RefusedOnSecondary),
            (!PROMOTIONS.contains(label)).then_some(StatementFault::Slow),
        ];
        faults.into_iter().flatten().map(|fault| Distortion::Statement { label, fault })
    })
}

/// Does the `work` of a statement, unless a distortion refuses, drops or delays it.
pub(crate) async fn run(
    shared: &Arc<Shared>,
    Sent { label, effect }: Sent,
    work: impl Future<Output = SqlResult<Vec<Message>>> + Send + 'static,
) -> SqlResult<Vec<Message>> {
    let place = place_of(shared);
    let fault = {
        let mut distortions = shared.faults.distortions();
        distortions.seen.iter_mut().for_each(|seen| seen.statements.extend([(label, place)]));
        distortions.active.iter().find_map(|distortion| match distortion {
            Distortion::Statement { label: of, fault } if *of == label => Some(*fault),
            _ => None,
        })
    };
    let is_first = fault.is_some() && shared.distorted().statements.got.insert(label);
    let refusal = || Message::new(UNKNOWN_ERROR, 16, "The statement is refused by a distortion.");
    match fault {
        Some(StatementFault::NoEffectAtFirst) if is_first => Ok(vec![]),
        Some(StatementFault::RefusedOnce) if is_first => Err(refusal()),
        Some(StatementFault::RefusedOnSecondary) if place == Place::Others => Err(refusal()),
        Some(StatementFault::Slow) => {
            delay(shared, effect, work);
            Ok(vec![])
        }
        _ => {
            shared.distorted().statements.due.remove(&effect);
            work.await
        }
    }
}

fn delay(
    shared: &Arc<Shared>,
    effect: String,
    work: impl Future<Output = SqlResult<Vec<Message>>> + Send + 'static,
) {
    let now = Instant::now();
    let (first, number) = {
        let memory = &mut shared.distorted().statements;
        memory.count += 1;
        let due = memory.due.entry(effect.clone()).or_insert((now, 0));
        due.1 = memory.count;
        *due
    };
    if now - first <= QUICK_REPETITIONS {
        shared.faults.distortions().delays.push((first, now + LONG));
    }
    let instance = shared.clone();
    shared.spawn(async move {
        sleep(LONG).await;
        if instance.distorted().statements.due.get(&effect) != Some(&(first, number)) {
            return;
        }
        instance.distorted().statements.due.remove(&effect);
        if let Err(error) = work.await {
            tracing::warn!(effect, %error, "a slow statement has failed");
        }
    });
}
