//! The script's Job. Its pod starts before production becomes read-only, and waits in a session on
//! the stage.

use super::{
    Action, Failure, LinkProbe, LinkStep, Mark, Plan, Reason, Record, UpgradeStep,
    give_up::give_up,
    links,
    observation::{ScriptFacts, ScriptJobState},
    stage_fence,
    view::{READ_ONLY_POLL_INTERVAL, UpgradeView, sql, write_mark},
};
use crate::{
    decide::{diagnose::utc, distributed},
    model::{
        DatabaseName, Message, ReplicaName,
        name::hash,
        stage_fence::StageState,
        upgrade::{Approval, Script, ScriptOrder, WAITS},
    },
};
use std::time::Duration;

/// A pod that has ended early, or does not connect, is replaced after this time.
const SCRIPT_POD_RETRY_DELAY: Duration = Duration::from_secs(60);

/// The database in which the script starts.
pub fn database<'a>(view: &UpgradeView<'a>) -> Option<&'a DatabaseName> {
    view.observation.desired.script.database().or_else(|| view.databases().first())
}

/// Names that database if the spec does not, and there are several.
pub fn remark(view: &UpgradeView<'_>) -> String {
    let is_unnamed = view.observation.desired.script.database().is_none();
    match database(view) {
        _ if view.observation.desired.script == Script::Nothing => String::new(),
        Some(name) if is_unnamed && view.databases().len() > 1 => {
            format!("; the script starts in database {name}, the first by name")
        }
        _ => String::new(),
    }
}

fn order(view: &UpgradeView<'_>) -> Option<ScriptOrder> {
    Some(ScriptOrder {
        database: database(view)?.clone(),
        barrier: view.token(),
        completion: view.value(Mark::Completion),
        hash: view.record.inputs.script.clone(),
        links: links::known_to_script(view.stage, view.link()),
        lent: None,
        waits: None,
    })
}

/// The step that creates the Job, if that comes only after production has become read-only. One
/// that starts early has proven itself by then.
pub fn late_start(view: &UpgradeView<'_>) -> Option<Action> {
    let is_late = view.record.starts_late || !view.observation.desired.script.starts_early();
    let is_valid = matches!(view.observation.script, ScriptFacts::Ready(_))
        && view.observation.desired.script != Script::Nothing;
    view.stage.primary_facts().filter(|_| is_late && is_valid)?;
    order(view).map(Action::RunScript)
}

/// The IDs of the pods that wait on this instance.
fn waiting<'a>(view: &UpgradeView<'_>, facts: &'a LinkProbe) -> Vec<&'a str> {
    let login = distributed::runner(&view.attempt());
    let own = facts.sessions.values().filter(|session| session.login == login);
    own.filter_map(|session| session.program.strip_prefix(WAITS)).collect()
}

/// Starts the pod. Its session proves that it has its image and its files, and reaches the stage.
/// `None`: it waits there.
pub fn prepare(view: &UpgradeView<'_>) -> Option<Plan> {
    let desired = &view.observation.desired;
    let primary = view.stage.primary_facts().filter(|_| desired.script.starts_early())?;
    let order = order(view)?;
    let id = hash(&serde_json::json!([order, desired.script, desired.script_time]).to_string());
    let waiting = waiting(view, primary);
    let starting =
        |message: &str| view.wait(Reason::Starting, message).recheck(READ_ONLY_POLL_INTERVAL);
    let is_slow = view.observation.lasting >= SCRIPT_POD_RETRY_DELAY / 3;
    let is_overdue = view.observation.lasting >= SCRIPT_POD_RETRY_DELAY;
    let stuck = |what: String| {
        let cause = format!("{what}; production is writable");
        let message = Message::with_remedy(cause, "correct that, or set spec.abort");
        view.wait(Reason::ScriptNotStarted, message)
    };
    let is_own = matches!(desired.script, Script::Job(_));
    let replace = is_overdue.then_some(Action::ForgetScript);
    Some(match &view.observation.job {
        ScriptJobState::Unknown(why) => {
            view.unreachable(format!("cannot read the script Job: {why}"))
        }
        ScriptJobState::Absent if view.record.starts_late && waiting.is_empty() => return None,
        _ if view.record.starts_late || waiting.iter().any(|other| *other != id) => {
            starting("terminating an earlier script pod").wave([Action::ForgetScript])
        }
        ScriptJobState::Absent => {
            let login = |(name, _)| {
                sql(view.stage, name, LinkStep::PrepareRunner { attempt: view.attempt() })
            };
            let job = Action::RunScript(ScriptOrder { waits: Some(id), ..order });
            starting("creating the script pod").wave(view.stage.answering().map(login)).wave([job])
        }
        // The user's containers have not begun, so one of Quorate's has failed.
        ScriptJobState::Failed(words) if is_own => {
            start_late(view, &format!("have failed, as on Arm nodes ({words})"))
        }
        ScriptJobState::LacksOwnImage(why) if is_slow => {
            start_late(view, &format!("cannot start ({why})"))
        }
        ScriptJobState::Failed(words) | ScriptJobState::Complete { words, .. } => {
            stuck(format!("the script pod ended early, and is replaced each minute: {words}"))
                .wave(replace)
        }
        _ if !waiting.is_empty() => return None,
        ScriptJobState::Waiting(why) | ScriptJobState::LacksOwnImage(why) => {
            let message = format!("the script pod is not running: {why}");
            if !is_slow {
                starting(&message)
            } else {
                stuck(message).wave(replace.filter(|_| view.observation.job_has_other_image))
            }
        }
        ScriptJobState::Running if !is_slow => {
            starting("the script pod is connecting to the stage")
        }
        ScriptJobState::Running if is_overdue && is_own => {
            start_late(view, "cannot reach the stage, as in some service meshes")
        }
        ScriptJobState::Running => {
            stuck("the script pod cannot reach the stage; see its log".into()).wave(replace)
        }
    })
}

/// Has a user's own Job created without Quorate's init containers, once the stage is promoted.
fn start_late(view: &UpgradeView<'_>, why: &str) -> Plan {
    let message = format!(
        "Quorate's init containers in the Job {why}, so it starts once production is read-only; \
         to skip this wait, annotate its pod template with quorate.dev/start-early: \"false\""
    );
    let event = Action::EmitEvent(Reason::ScriptNotStarted, message.clone());
    let record = Record { starts_late: true, ..view.record.clone() };
    Plan::write(record, Reason::Starting, message).wave([event])
}

/// Runs the script on the stage.
pub fn run(view: &UpgradeView<'_>) -> Plan {
    let desired = &view.observation.desired;
    let Some((primary, its)) = view.stage.primary() else {
        return view.unreachable("the stage's primary is unreachable");
    };
    let Some(order) = order(view) else {
        return give_up(view, Reason::StageLost, "production's group has no databases");
    };
    let is_marked = its.has_mark(&order.database, Mark::Completion, &order.completion);
    let has_script = desired.script != Script::Nothing;
    let waits = |message: &str| view.wait(Reason::RunningScript, message);
    let ended = |how: &str| {
        if is_marked {
            let record = Record { failure: None, ..view.record_in(UpgradeStep::Verifying) };
            return Plan::write(record, Reason::Verifying, how);
        }
        // A Job from the user's own template does not write this mark, nor does a person who
        // completes the script.
        let mark =
            write_mark(view.stage, primary, &order.database, Mark::Completion, &order.completion);
        // The queries of `spec.verify` need the login, also without a script.
        let login = (!has_script).then(|| admit(view, primary, &order));
        waits(how).wave(login).wave(note_migrations(view, primary, &order)).wave([mark])
    };
    // Kubernetes would count the time that the pod has waited. Quorate's own runner has a clock.
    let is_late = matches!(desired.script, Script::Job(_))
        && view.observation.at - view.record.since > desired.script_time.as_millis() as i64;
    let runs = matches!(view.observation.job, ScriptJobState::Running | ScriptJobState::Waiting(_));
    match (&view.record.failure, &view.observation.job) {
        _ if !has_script => ended("there is no script"),
        (Some(_), _) if view.record.approved.contains_key(&Approval::Script) => {
            ended("an administrator finished the script")
        }
        (Some(failure), _) => view
            .wait(Reason::ScriptFailed, paused(view, &failure.message))
            .wave(runs.then_some(Action::ForgetScript)),
        // The mark is there seconds before Kubernetes calls the Job complete.
        (_, job) if is_marked || matches!(job, ScriptJobState::Complete { .. }) => {
            ended("the script succeeded")
        }
        (_, ScriptJobState::Unknown(why)) => {
            view.unreachable(format!("cannot read the script Job: {why}"))
        }
        (_, ScriptJobState::Failed(words)) => failed(view, &with_lost_user(view, its, words)),
        (_, ScriptJobState::Absent) => {
            waits("starting the script").waves(starts(view, primary, order))
        }
        _ if !waiting(view, its).is_empty() => {
            waits("starting the script").wave([admit(view, primary, &order)])
        }
        _ if is_late => failed(view, "the Job exceeded spec.script.timeoutSeconds"),
        (_, ScriptJobState::Waiting(why) | ScriptJobState::LacksOwnImage(why)) => {
            let message = Message::with_remedy(
                format!("the script pod is not running: {why}"),
                "correct that, or set spec.abort to make production writable again",
            );
            view.wait(Reason::RunningScript, message)
        }
        _ => waits("the script is running; the log of its Job shows progress"),
    }
}

/// Records the files of a script that a person has finished. The runner may have failed before it
/// could.
fn note_migrations(
    view: &UpgradeView<'_>,
    primary: &ReplicaName,
    order: &ScriptOrder,
) -> Option<Action> {
    let script =
        view.observation.script_files.as_ref().filter(|_| view.record.failure.is_some())?;
    let step = LinkStep::NoteMigrations {
        database: order.database.clone(),
        attempt: order.barrier.clone(),
        files: script.files.clone(),
    };
    (!script.files.is_empty()).then(|| sql(view.stage, primary, step))
}

/// Lets the pod begin that waits on the stage's primary. `None`: none does.
pub fn admit_waiting(view: &UpgradeView<'_>) -> Option<Action> {
    let (primary, _) = view.stage.primary().filter(|(_, its)| !waiting(view, its).is_empty())?;
    Some(admit(view, primary, &order(view)?))
}

/// Gives the script's login its rights. A pod that waits begins then.
pub fn admit(view: &UpgradeView<'_>, replica: &ReplicaName, order: &ScriptOrder) -> Action {
    let leads = view.stage.facts.get(replica).is_some_and(LinkProbe::leads);
    let databases =
        view.databases().iter().map(|name| (name.clone(), order.barrier.clone())).collect();
    let lent = order.lent.is_some() && !leads;
    sql(view.stage, replica, LinkStep::CreateRunner { attempt: view.attempt(), databases, lent })
}

/// The waves for a Job that does not wait.
pub fn starts(
    view: &UpgradeView<'_>,
    replica: &ReplicaName,
    order: ScriptOrder,
) -> Vec<Vec<Action>> {
    vec![vec![admit(view, replica, &order)], vec![Action::RunScript(order)]]
}

/// The error of a script, after its likely cause if its user is gone from a database.
pub fn with_lost_user(view: &UpgradeView<'_>, facts: &LinkProbe, words: &str) -> String {
    let user = distributed::runner(&view.attempt()).to_string();
    let is_gone = |name: &&DatabaseName| {
        let users = facts.marks(name).and_then(|marks| marks.script_users.as_ref());
        users.is_some_and(|users| users.split(' ').all(|other| other != user))
    };
    let Some(database) = view.databases().iter().find(is_gone) else { return words.into() };
    format!(
        "the script's own user {user} is gone from {database}, so the script must not drop users \
         (for sqlpackage, see docs/guides/scripts.md); {words}"
    )
}

/// Goes back, or waits for an administrator to decide. A `Script` approval from before the failure
/// does not count, because it could not refer to it.
fn failed(view: &UpgradeView<'_>, words: &str) -> Plan {
    if !view.observation.desired.pauses {
        return give_up(view, Reason::ScriptFailed, words);
    }
    if let Some(plan) = stage_fence::admit(view, StageState::AdminOnly, Reason::RunningScript) {
        return plan;
    }
    let failure =
        Failure { step: view.record.step, reason: Reason::ScriptFailed, message: words.into() };
    let mut record = Record { failure: Some(failure), ..view.record.clone() };
    record.approved.remove(&Approval::Script);
    record.stale.extend(view.observation.desired.approved.get(&Approval::Script));
    Plan::write(record, Reason::ScriptFailed, paused(view, words)).announce()
}

fn paused(view: &UpgradeView<'_>, words: &str) -> String {
    let limit = utc(view.read_only_since() + view.observation.desired.read_only_limit());
    let state = view.production.fenced_state();
    format!(
        "{words}; production stays {state} until {limit} at most: finish the script on the \
         stage as sa, then add Script to spec.approved; or set spec.abort"
    )
}

/// Drops the script's login and deletes its Job. After a rollback its users stay: dropping them
/// would look like a client's commit.
pub fn forget(view: &UpgradeView<'_>) -> Vec<Action> {
    let is_switched = view.record.is_switched();
    let drops = view.stage.answering().map(|(name, facts)| {
        let databases =
            view.databases().iter().filter(|_| is_switched && facts.leads()).cloned().collect();
        sql(view.stage, name, LinkStep::DropRunner { attempt: view.attempt(), databases })
    });
    let watchdog =
        (is_switched && view.record.has_opened_stage()).then_some(Action::ForgetWatchdog);
    drops.chain([Action::ForgetScript]).chain(watchdog).collect()
}
