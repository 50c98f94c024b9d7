//! Agent jobs are on every replica, and enabled only where writers are let in.

use super::{
    difference::{Difference, read},
    serving::{held_jobs, may_run_jobs},
    snapshot::{self, ReplicaItems},
};
use crate::{
    decide::{Reason, desired, diagnose::View},
    model::{
        Message, ReplicaName,
        group::agent_needs_short_name,
        managed::{
            AgentJob, AgentJobs, FoundObjects, Hidden, Item, Items, JobSwitch, ManagedSpec,
            ObjectChange, ObjectKind, ServerObject, StoredSnapshot,
        },
        name::MAX_SERVER_NAME_LENGTH,
    },
};

pub(super) fn compare(view: &View<'_>) -> Vec<Difference> {
    let observation = view.observation;
    let spec = &observation.group.managed;
    let found = read(view, |found| &found.jobs);
    let with_snapshot = found.iter().filter_map(|(name, jobs)| {
        let stored = observation.managed.found(name)?.job_snapshot.as_ref()?;
        Some(ReplicaItems { name, stored, live: items(spec, jobs, stored) })
    });
    let all: Vec<_> = with_snapshot.collect();
    let mut differences = Vec::from_iter(held_jobs(observation));
    let goals = snapshot::synchronize(view, ObjectKind::Jobs, &all, &mut differences);
    for (replica, jobs) in found {
        let goal = goals.iter().find(|goal| goal.replica.name == replica);
        let is_primary = replica == view.record.primary();
        let runs = is_primary && may_run_jobs(observation);
        // A job that cannot be replaced is disabled all the same.
        let switches = jobs.iter().filter_map(|(name, job)| {
            let is_current = goal.is_some_and(|goal| !goal.replica.stored.pending.contains(name));

            match (job.is_enabled, job.is_held) {
                // A DBA has enabled it, so Quorate no longer holds it.
                (true, true) if runs => Some(switch(name, job, JobSwitch::Enabled)),
                _ if spec.excludes(ObjectKind::Jobs, name) => None,
                (_, true) if runs && is_current => Some(switch(name, job, JobSwitch::Enabled)),
                (true, _) if !runs => Some(switch(name, job, JobSwitch::Held)),
                _ => None,
            }
        });
        let goal = goal.filter(|_| !awaits_databases(view, replica));
        let copies =
            goal.into_iter().flat_map(|goal| changes(&goal.items, &goal.replica.live, jobs));
        let all = switches.chain(copies);
        differences.extend(all.map(|change| announced(view, replica, jobs, change)));
        differences.extend(stopped_agent(view, replica));
        let own =
            jobs.iter().filter(|(name, _)| is_primary && !spec.excludes(ObjectKind::Jobs, name));
        differences.extend(own.filter_map(|(name, job)| not_copied(name, job)));
    }
    differences
}

/// Disabling a job that a person has enabled gets an event.
fn announced(
    view: &View<'_>,
    replica: &ReplicaName,
    jobs: &AgentJobs,
    change: ObjectChange,
) -> Difference {
    let undone = match &change {
        ObjectChange::SetAgentJob { name, was_enabled: true, to: JobSwitch::Held, .. } => {
            jobs.get_key_value(name).filter(|(_, job)| job.is_held)
        }
        _ => None,
    };
    let difference = Difference::change(view, replica, change);
    let Some((name, _)) = undone else { return difference };
    let message = format!(
        "job {name} was enabled on {replica}, and is disabled again: jobs run only on production's \
         primary. To keep it enabled, list it in spec.serverObjects.exclude"
    );
    difference.announced(Reason::ObjectOverwritten, message)
}

/// Agent refuses a step whose database an import has not begun to restore.
fn awaits_databases(view: &View<'_>, replica: &ReplicaName) -> bool {
    let is_there =
        |name| view.facts(replica).is_some_and(|facts| facts.databases.contains_key(name));
    view.observation.is_importing() && !desired::managed(view.observation).all(is_there)
}

/// The changes that give an instance of a stage the jobs of production's primary. A job that
/// production never had stays. Until the switch, a new one waits for production's snapshot, which
/// is what would show that it was dropped.
pub fn for_stage(
    specs: [&ManagedSpec; 2],
    production: &FoundObjects,
    stage: &FoundObjects,
    is_switching: bool,
) -> Option<Vec<ObjectChange>> {
    let [of_production, of_stage] = specs;
    let stored = production.job_snapshot.as_ref()?;
    let jobs = stage.jobs.as_ref()?;
    let live = items(of_stage, jobs, &StoredSnapshot::default());
    let mut wanted = live.clone();
    wanted.retain(|name, _| !stored.entries.contains_key(name));
    let all = snapshot::applied(&items(of_production, production.jobs.as_ref()?, stored), stored);
    wanted.extend(
        all.into_iter().filter(|(name, _)| is_switching || stored.entries.contains_key(name)),
    );
    wanted.retain(|name, _| !of_stage.excludes(ObjectKind::Jobs, name));
    Some(changes(&wanted, &live, jobs))
}

/// The jobs that are copied, each in the state that a DBA has given it.
/// One that can no longer be copied is not gone: it counts with its last recorded definition.
fn items(spec: &ManagedSpec, jobs: &AgentJobs, stored: &StoredSnapshot) -> Items {
    let copied = jobs.iter().filter(|(name, _)| !spec.excludes(ObjectKind::Jobs, name));
    let item = |(name, job): (&String, &AgentJob)| {
        let object =
            ServerObject::Job { name: name.clone(), is_enabled: job.is_enabled || job.is_held };
        let secret = match &job.definition {
            Ok(definition) => definition.clone(),
            Err(_) if stored.pending.contains(name) => Hidden::default(),
            Err(_) => stored.entries.get(name)?.wanted()?.secret.clone(),
        };
        Some((name.clone(), Item { object, secret }))
    };
    copied.filter_map(item).collect()
}

/// The changes that give an instance the `wanted` jobs. No change enables a job.
fn changes(wanted: &Items, live: &Items, jobs: &AgentJobs) -> Vec<ObjectChange> {
    let dropped =
        jobs.iter().filter(|(name, _)| live.contains_key(*name) && !wanted.contains_key(*name));
    let mut changes: Vec<_> = dropped
        .map(|(name, job)| ObjectChange::DropAgentJob { name: name.clone(), id: job.id.clone() })
        .collect();
    for (name, item) in wanted.iter().filter(|(name, item)| live.get(*name) != Some(item)) {
        let ServerObject::Job { is_enabled, .. } = item.object else { continue };
        let same = jobs.get(name).filter(|job| job.definition.as_ref() == Ok(&item.secret));
        changes.push(match same {
            Some(job) if is_enabled => switch(name, job, JobSwitch::Held),
            Some(job) => switch(name, job, JobSwitch::Disabled),
            None => ObjectChange::CopyAgentJob {
                name: name.clone(),
                definition: item.secret.clone(),
                is_held: is_enabled,
            },
        });
    }
    changes
}

fn switch(name: &str, job: &AgentJob, to: JobSwitch) -> ObjectChange {
    ObjectChange::SetAgentJob {
        name: name.into(),
        id: job.id.clone(),
        was_enabled: job.is_enabled,
        to,
    }
}

fn not_copied(name: &str, job: &AgentJob) -> Option<Difference> {
    let what = match &job.definition {
        Err(why) => format!("job {name} is not copied: {why}"),
        Ok(_) if job.notifies_operator => format!("job {name} is copied without its notifications"),
        Ok(_) => return None,
    };
    let remedy = "maintain it on every replica yourself, and list it in spec.serverObjects.exclude";
    Some(Difference::new(Reason::NotCopied, Message::with_remedy(what, remedy)))
}

fn stopped_agent(view: &View<'_>, replica: &ReplicaName) -> Option<Difference> {
    /// Milliseconds in which Agent starts, and is seen by a routine read.
    const AGENT_START_TIMEOUT_MS: i64 = 60_000;
    let is_stopped = view.observation.managed.found(replica)?.is_agent_stopped
        && view.facts(replica)?.server.uptime > AGENT_START_TIMEOUT_MS
        && !view.replica(replica)?.pod.outdated;
    is_stopped.then(|| match replica.is_too_long() {
        true => {
            let message = agent_needs_short_name(&format!(
                "its name exceeds {MAX_SERVER_NAME_LENGTH} characters"
            ));
            Difference::on(replica, Reason::NotCopied, message)
        }
        false => {
            let message =
                Message::with_remedy("SQL Server Agent is not running", "kubectl quorate restart");
            Difference::on(replica, Reason::RestartRequired, message)
        }
    })
}
