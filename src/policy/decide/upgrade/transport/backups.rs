//! The transport `LogBackups`: a Job restores production's backups on every replica of the stage
//! (docs/design/upgrades.md, "A stage that follows log backups").

use super::{
    interface::{CopyProgress, Judge, NotPassed, Transport},
    job, requirements,
    restored::{self, Opening},
};
use crate::{
    decide::{
        diagnose::list,
        proof::{Successor, superseded},
        upgrade::{
            Action, Inputs, LinkProbe, Mark, Plan, Reason, Record, UpgradeObservation,
            give_up::give_up,
            observation::Participant,
            record::Barrier,
            rehearsal::{Rehearsal, RestoredTail},
            twins,
            view::{READ_ONLY_POLL_INTERVAL, UpgradeView, quick_pause},
        },
    },
    model::{DatabaseName, Lsn, Message, ReplicaName, transfer::TransferMode},
};
use std::{borrow::Cow, collections::BTreeMap, time::Duration};

/// Behind the fence, a fault of the Job or of a stage replica may last this long.
const FAULT_GRACE_PERIOD: Duration = Duration::from_secs(30);
/// A probe of production that began before the tail was reported is over after this time.
const PROBE_LAG_MARGIN: Duration = Duration::from_secs(5);
/// The Job must have reported this recently when the fence closes.
const MAX_STARTING_REPORT_AGE: Duration = Duration::from_secs(6);
const ONLY_BACKUPS: &str = "it was restored from production's backups, and never had a client";

pub struct RestoredBackups;

impl Transport for RestoredBackups {
    fn problems(
        &self,
        observation: &UpgradeObservation,
        production: &Participant,
        stage: Option<&Participant>,
    ) -> Vec<String> {
        let mut problems = requirements::of_groups(observation, production);
        problems.extend(requirements::of_instances(production, stage));
        problems
    }

    fn converts(&self, observation: &UpgradeObservation) -> Option<bool> {
        requirements::is_newer(observation)
    }

    fn without_kept_copies<'a>(
        &self,
        observation: &'a UpgradeObservation,
    ) -> Cow<'a, UpgradeObservation> {
        if observation.own_record().is_some_and(restored::has_begun) {
            return Cow::Borrowed(observation);
        }
        let mut rest = observation.clone();
        let on_production = observation.production.primary();
        let replicas = rest.stage.found.iter_mut().flat_map(|stage| &mut stage.facts);
        for (replica, facts) in replicas {
            let kept = facts.databases.extract_if(.., |name, _| {
                on_production.is_some_and(|primary| primary.copy(name).is_some())
                    && job::report(observation, replica, name)
                        .is_some_and(|report| report.is_untouched)
            });
            let bytes: i64 = kept.filter_map(|(_, copy)| copy.bytes).sum();
            facts.server.free_bytes =
                facts.server.free_bytes.map(|free| free.saturating_add(bytes));
        }
        Cow::Owned(rest)
    }

    fn upkeep(&self, view: &UpgradeView<'_>, plan: &Plan) -> Vec<Action> {
        Vec::from_iter(job::step(view, plan))
    }

    fn failure(&self, view: &UpgradeView<'_>) -> Option<Plan> {
        // The Job fails for a database that has left production's group.
        let present = view.production.primary().map(|_| view.production.group_databases());
        if let Some(databases) = present.filter(|present| !present.is_superset(view.databases())) {
            let inputs = Inputs { databases, ..view.record.inputs.clone() };
            let record = Record { inputs, ..view.record.clone() };
            return Some(Plan::write(record, Reason::Seeding, "production's databases changed"));
        }
        job::problem(view).map(|why| view.wait(Reason::TransferFailed, why))
    }

    fn lag(&self, view: &UpgradeView<'_>) -> Option<Message> {
        if let Some(silent) = list(view.stage.silent()) {
            return Some(format!("cannot reach {silent}").into());
        }
        let late = job::copies(view).find_map(|(replica, name, report)| {
            match report.filter(job::CopyReport::is_fresh) {
                Some(report) if report.is_following() => None,
                Some(report) => Some(format!("restoring {name} on {replica}: {}", report.progress)),
                None => Some(format!("waiting for the restore of {name} on {replica}")),
            }
        });
        restored::other_members(view).or_else(|| job::problem(view)).or(late.map(Message::from))
    }

    fn progress(&self, observation: &UpgradeObservation, database: &DatabaseName) -> CopyProgress {
        let replicas = observation.stage.found.iter().flat_map(Participant::with_data);
        let reports = replicas.map(|replica| job::report(observation, replica, database));
        let reports: Option<Vec<_>> =
            reports.map(|report| report.filter(job::CopyReport::is_fresh)).collect();
        let Some(reports) = reports.filter(|all| all.iter().any(|report| report.is_untouched))
        else {
            return CopyProgress::default();
        };
        let late = reports.iter().find(|report| !report.is_following());
        CopyProgress {
            state: Some(if late.is_some() { "Seeding" } else { "Synchronizing" }),
            seeded: late.map(|report| format!("{:.100}", report.progress)),
            ..CopyProgress::default()
        }
    }

    fn before_fence(&self, view: &UpgradeView<'_>) -> Option<Plan> {
        if let Some(why) = view.stage.why_down() {
            return Some(view.wait(Reason::NotReady, why));
        }
        let id = job::transfer(view, TransferMode::Cutover).id;
        let is_ready = |report: job::CopyReport<'_>| {
            report.transfer.job == id
                && report.age <= MAX_STARTING_REPORT_AGE
                && (report.transfer.is_current || view.observation.desired.is_immediate)
        };
        let (replica, name, _) =
            job::copies(view).find(|(.., report)| !report.is_some_and(is_ready))?;
        let message = format!(
            "taking log backups until the stage is within seconds of production; {name} on \
             {replica} is not yet"
        );
        Some(view.wait(Reason::Starting, message).recheck(READ_ONLY_POLL_INTERVAL))
    }

    fn lost_stage(&self, view: &UpgradeView<'_>) -> Option<Plan> {
        view.observation
            .transfer
            .as_ref()
            .filter(|transfer| transfer.stage_down_for >= FAULT_GRACE_PERIOD)?;
        Some(give_up(view, Reason::StageLost, view.stage.why_down()?))
    }

    /// The Job takes the tail when it sees the barrier.
    fn synchronize(&self, view: &UpgradeView<'_>) -> Result<BTreeMap<DatabaseName, Lsn>, Plan> {
        let waits = |message: &str| view.wait(Reason::Synchronizing, message);
        let marks = twins::marks(view, view.production, Mark::Barrier);
        if !marks.is_empty() {
            return Err(waits("writing the barrier").wave(marks));
        }
        let Some(tails) = job::tails(view, TransferMode::Cutover) else {
            if let Some((replica, name, _)) = job::copies(view)
                .find(|(.., report)| report.is_some_and(|report| !report.is_following()))
            {
                let message = format!("{name} on {replica} has to be restored again");
                return Err(give_up(view, Reason::StageLost, message));
            }
            let is_late = view.observation.lasting >= FAULT_GRACE_PERIOD;
            if let Some(why) = job::problem(view).filter(|_| is_late) {
                return Err(give_up(view, Reason::TransferFailed, why));
            }
            let usual = "taking and restoring production's last log backup";
            return Err(waits(self.lag(view).as_ref().map_or(usual, Message::cause)));
        };
        let ends = tails.into_iter().map(|(name, tail)| (name, tail.end)).collect();
        let barrier = Barrier { last_commits: ends, superseded: false };
        let broken =
            view.production.primary_facts().and_then(|facts| self.broken_log(facts, &barrier));
        let is_settled = job::copies(view)
            .any(|(.., it)| it.is_some_and(|report| report.age >= PROBE_LAG_MARGIN));
        match broken {
            None => Ok(barrier.last_commits),
            Some(why) if is_settled => Err(give_up(view, Reason::LateCommit, why)),
            Some(_) => Err(waits("waiting until production shows its last log backup")),
        }
    }

    fn open(&self, view: &UpgradeView<'_>, barrier: &Barrier) -> Option<Plan> {
        Some(match restored::open(view, &view.token(), Some(&barrier.last_commits))? {
            Opening::Fails(reason, why) => give_up(view, reason, why),
            Opening::Goes(message, steps) => view.wait(Reason::Terminating, message).wave(steps),
        })
    }

    /// Whatever was committed after the tail is in the log only until the next log backup.
    fn broken_log(&self, on_production: &LinkProbe, barrier: &Barrier) -> Option<String> {
        let mut ends = barrier.last_commits.iter();
        let (name, _) = ends
            .find(|(name, end)| on_production.backed_up(name).is_some_and(|last| last != **end))?;
        Some(format!(
            "cannot rule out writes to {name}: its last log backup is not the one that the stage \
             has, because production has failed over or another tool has taken one"
        ))
    }

    fn rehearses_on_primary(&self) -> bool {
        true
    }

    /// Steps 7 and 8 without fence and barrier.
    fn open_for_rehearsal(
        &self,
        view: &UpgradeView<'_>,
        rehearsal: &Rehearsal,
        mark: &str,
    ) -> Result<(), NotPassed> {
        let waits = |message: &str| view.wait(Reason::Rehearsing, message);
        if rehearsal.tail.is_some() {
            return match restored::open(view, mark, None) {
                None => Ok(()),
                Some(Opening::Fails(_, why)) => Err(NotPassed::Fails(why)),
                Some(Opening::Goes(message, steps)) => {
                    // The time of this counts for the prediction.
                    let is_whole = view.stage.silent().is_empty();
                    let pause = if is_whole {
                        quick_pause(view.observation)
                    } else {
                        READ_ONLY_POLL_INTERVAL
                    };
                    Err(NotPassed::Waits(waits(&message).wave(steps).recheck(pause)))
                }
            };
        }
        let Some(tails) = job::tails(view, TransferMode::Rehearsal) else {
            let usual = || waits("restoring production's newest log");
            return Err(NotPassed::Waits(self.failure(view).unwrap_or_else(usual)));
        };
        let took = tails.values().map(|tail| tail.took).max().unwrap_or_default();
        let tail = Some(RestoredTail { at: view.observation.at, took });
        let rehearsal = Rehearsal { tail, ..rehearsal.clone() };
        Err(NotPassed::Waits(view.note_rehearsal(rehearsal, "recovering the copies")))
    }

    /// The stage stays closed until none is left. The Job then restores them again.
    fn drop_rehearsed(
        &self,
        view: &UpgradeView<'_>,
        _lent: &ReplicaName,
        stops: Vec<Action>,
    ) -> Option<Plan> {
        let rehearsal =
            view.record.open_rehearsal().filter(|rehearsal| rehearsal.tail.is_some())?;
        let judge = |facts: &LinkProbe, name: &DatabaseName| {
            let production = view.production.name.as_str();
            superseded(facts.position(name), production, Successor::Vouched(ONLY_BACKUPS))
        };
        let drops = restored::drops(view.observation, view.stage, view.databases(), &judge);
        let has_copy = |facts: &LinkProbe| {
            view.databases().iter().any(|name| facts.databases.contains_key(name))
        };
        let left =
            view.stage.with_data().filter(|name| view.stage.facts.get(*name).is_none_or(has_copy));
        let Some(left) = list(left) else {
            let rehearsal = Rehearsal { tail: None, ..rehearsal.clone() };
            return Some(view.note_rehearsal(rehearsal, "restoring the copies again").wave(stops));
        };
        let hindrance = match drops.is_empty() {
            true => {
                "; that waits for the stage's primary and for silent replicas. Drop databases of \
                     those names yourself if they are no such copies"
            }
            false => "",
        };
        let message = format!("dropping the rehearsal's copies on {left}{hindrance}");
        Some(view.wait(Reason::Rehearsing, message).wave(stops).wave(drops))
    }

    fn why_superseded(&self) -> Option<&'static str> {
        Some(ONLY_BACKUPS)
    }

    fn drop_left_over(
        &self,
        observation: &UpgradeObservation,
        stage: &Participant,
        record: &Record,
        judge: &Judge<'_>,
    ) -> Vec<Action> {
        restored::drops(observation, stage, &record.inputs.databases, judge)
    }
}
