//! Rehearsing: the script runs on copies of the stage that are opened for that, and replaced
//! afterwards. Production serves as before (docs/design/upgrades.md, "Rehearsal").

use super::{
    Action, LinkProbe, LinkStep, Mark, Plan, Reason, Record, UpgradeStep, links,
    observation::{ScriptFacts, ScriptJobState},
    prepare,
    rehearsal::{
        JOB_OVERHEAD_MS, Measured, Ping, Rehearsal, RehearsalNeed, RehearsalOutcome,
        RehearsalPhase, subject,
    },
    release, script, sessions, stage_fence,
    transport::{self, NotPassed, Transport},
    twins,
    view::{NEW_STEP_POLL_INTERVAL, UpgradeView, at, quick_pause},
};
use crate::model::{
    Message,
    stage_fence::StageState,
    upgrade::{self, ScriptOrder},
};
use std::collections::BTreeSet;

/// Characters of a file's name that are recorded. A key of a ConfigMap has no more.
const MAX_NAME_LENGTH: usize = 253;
/// Milliseconds after which a region that has not answered counts as this slow.
const MAX_REGION_LATENCY_MS: i64 = 15_000;

pub fn rehearse(view: &UpgradeView<'_>) -> Plan {
    if let Some(plan) = prepare::held_back(view) {
        return plan;
    }
    let Some(rehearsal) = view.record.open_rehearsal() else { return between(view) };
    let Some(facts) = view.stage.facts.get(&rehearsal.lent) else {
        return view.unreachable(format!("the rehearsal waits for {}", rehearsal.lent));
    };
    let run = RehearsalRun { view, rehearsal, facts, transport: transport::of(view.record) };
    match &rehearsal.phase {
        RehearsalPhase::Returning(outcome) | RehearsalPhase::Over(outcome) => {
            run.give_back(outcome)
        }
        _ if run.is_in_vain() => run.end(RehearsalOutcome::Abandoned, "cancelling the rehearsal"),
        RehearsalPhase::TakingOut => run.take_out(),
        RehearsalPhase::Running { since, log_before } => run.script(*since, *log_before),
        RehearsalPhase::Verifying { since, measured } => run.verify(*since, measured),
    }
}

/// No rehearsal is under way.
fn between(view: &UpgradeView<'_>) -> Plan {
    if let Some(plan) = prepare::changed(view) {
        return plan;
    }
    match view.record.verdict(view.observation.at) {
        RehearsalNeed::Rehearse => begin(view),
        RehearsalNeed::Wait(reason, message) => view.wait(reason, message),
        RehearsalNeed::GoOn => {
            let last = view.record.rehearsal.as_ref();
            let last = last.filter(|last| last.counts(&view.record.inputs, view.observation.at));
            let (reason, message) = match last.map(|last| &last.phase) {
                Some(RehearsalPhase::Over(RehearsalOutcome::Passed(measured))) => {
                    (Reason::Rehearsed, measured.in_words(&view.observation.desired))
                }
                _ => (Reason::Seeding, "a rehearsal is no longer requested".into()),
            };
            view.next(UpgradeStep::EndpointsOffline, reason, message)
        }
    }
}

/// Chooses the replica, once the stage follows production.
fn begin(view: &UpgradeView<'_>) -> Plan {
    let stage = view.stage;
    let inputs = &view.record.inputs;
    let waits =
        |why: Message| view.wait(Reason::Rehearsing, why.prefixed("the rehearsal has not begun: "));
    if !stage.ready {
        let why = format!("AvailabilityGroup {} is not ready: {}", stage.name, stage.message);
        return waits(why.into());
    }
    let transport = transport::of(view.record);
    if let Some(why) = transport.lag(view) {
        return transport.failure(view).unwrap_or_else(|| waits(why));
    }
    let fits = |facts: &LinkProbe| facts.leads() == transport.rehearses_on_primary();
    let Some((lent, _)) = stage.answering().filter(|(_, facts)| fits(facts)).last() else {
        return waits("no stage secondary is reachable".into());
    };
    let rehearsal = Rehearsal {
        at: view.observation.at,
        script: inputs.script.clone(),
        subject: subject(inputs),
        timeout: inputs.desired.script_time.as_secs(),
        retry: inputs.desired.retry.clone(),
        lent: lent.clone(),
        phase: RehearsalPhase::TakingOut,
        fence: None,
        ping: None,
        tail: None,
    };
    view.note_rehearsal(rehearsal, format!("rehearsing on {lent}"))
}

/// A rehearsal that is under way, with the probe of its replica.
struct RehearsalRun<'a> {
    view: &'a UpgradeView<'a>,
    rehearsal: &'a Rehearsal,
    facts: &'a LinkProbe,
    transport: &'a dyn Transport,
}

impl RehearsalRun<'_> {
    /// The mark of the lent copies. The real run accepts no copy with it.
    fn token(&self) -> String {
        format!("{}/rehearsal", self.view.token())
    }

    fn to(&self, phase: RehearsalPhase, message: impl Into<Message>) -> Plan {
        self.view.note_rehearsal(Rehearsal { phase, ping: None, ..self.rehearsal.clone() }, message)
    }

    /// Ends the run with this outcome, and begins to drop the copies.
    fn end(&self, outcome: RehearsalOutcome, message: impl Into<Message>) -> Plan {
        self.to(RehearsalPhase::Returning(outcome), message)
    }

    fn wait(&self, message: impl Into<Message>) -> Plan {
        self.view.wait(Reason::Rehearsing, message)
    }

    fn fail(&self, why: &str) -> Plan {
        let outcome = match self.rehearsal.phase {
            RehearsalPhase::TakingOut => RehearsalOutcome::NotOpened(why.into()),
            _ => RehearsalOutcome::Failed(why.into()),
        };
        let message = outcome.failure().unwrap_or_default();
        Plan { reason: Reason::RehearsalFailed, ..self.end(outcome, message) }
    }

    /// Waits no longer than the real run could.
    fn unless_late(&self, since: i64, waits: Plan) -> Plan {
        let limit = self.view.observation.desired.read_only_limit();
        let is_late = self.view.observation.at.saturating_sub(since) > limit * 1_000;
        if is_late {
            self.fail(&format!("after {limit} s: {}", waits.message.cause()))
        } else {
            waits
        }
    }

    fn is_script_corrected(&self) -> bool {
        let script = &self.view.observation.script;
        matches!(script, ScriptFacts::Ready(hash) if *hash != self.rehearsal.script)
    }

    /// Whether its result would not count, or its replica has lost its volume or changed its role.
    fn is_in_vain(&self) -> bool {
        let inputs = &self.view.record.inputs;
        let is_unwanted = inputs.rehearsal().is_none() || self.rehearsal.subject != subject(inputs);
        let has_other_role = self.facts.leads() != self.transport.rehearses_on_primary();
        self.is_script_corrected() || is_unwanted || self.facts.group.is_none() || has_other_role
    }

    /// Bytes of log in all lent copies. `None`: one of them was not read.
    fn log_bytes(&self) -> Option<i64> {
        let mut databases = self.view.databases().iter();
        databases.try_fold(0, |sum: i64, name| {
            Some(sum.saturating_add(self.facts.marks(name)?.log_bytes.unwrap_or(0)))
        })
    }

    fn take_out(&self) -> Plan {
        let view = self.view;
        let lent = &self.rehearsal.lent;
        let claim = match self.transport.rehearses_on_primary() {
            true => stage_fence::claim(view, Some(StageState::Closed)),
            false => view.claim_stage(Some(lent.clone())),
        };
        if let Some(claim) = claim {
            return self
                .wait(format!("closing {lent} to clients for the rehearsal"))
                .wave([claim])
                .recheck(quick_pause(view.observation));
        }
        if let Some(why) = stage_fence::lacks(view, StageState::Closed) {
            return self.wait(why).recheck(quick_pause(view.observation));
        }
        if self.rehearsal.fence.is_none() {
            let fence = Some(view.observation.at.saturating_sub(self.rehearsal.at).max(0));
            let rehearsal = Rehearsal { fence, ..self.rehearsal.clone() };
            return view.note_rehearsal(rehearsal, "opening the copies");
        }
        // The Job of the last rehearsal has stayed for its log.
        let old =
            (view.observation.job != ScriptJobState::Absent).then_some(Action::ForgetRehearsal);
        match self.transport.open_for_rehearsal(view, self.rehearsal, &self.token()) {
            Ok(()) => {}
            Err(NotPassed::Waits(plan)) => return plan.in_lanes(old),
            Err(NotPassed::Fails(why)) => return self.fail(&why),
        }
        let plan = self.wait(format!("waiting to read the copies on {lent}")).wave(old);
        match self.log_bytes().filter(|_| plan.is_empty()) {
            Some(log_before) => self.to(
                RehearsalPhase::Running { since: view.observation.at, log_before },
                "starting the script",
            ),
            None => plan,
        }
    }

    fn script(&self, since: i64, log_before: i64) -> Plan {
        let view = self.view;
        let lent = &self.rehearsal.lent;
        let opening = Measured {
            tail: self.rehearsal.tail.map(|tail| tail.took),
            recovery: self.rehearsal.tail.map(|tail| since.saturating_sub(tail.at).max(0)),
            ..Measured::default()
        };
        match &view.observation.job {
            ScriptJobState::Unknown(why) => {
                view.unreachable(format!("cannot read the rehearsal Job: {why}"))
            }
            ScriptJobState::Absent => {
                let Some(database) = script::database(view).cloned() else {
                    return self.fail("production's group has no databases");
                };
                let barrier = self.token();
                let completion = Mark::Completion.value(&view.observation.desired.name, &barrier);
                let links = links::known_to_script(view.stage, view.link());
                let order = ScriptOrder {
                    database,
                    barrier,
                    completion,
                    hash: self.rehearsal.script.clone(),
                    links,
                    lent: Some(lent.clone()),
                    waits: None,
                };
                if view.observation.desired.script != upgrade::Script::Nothing {
                    return self
                        .wait("starting the script")
                        .waves(script::starts(view, lent, order));
                }
                let phase =
                    RehearsalPhase::Verifying { since: view.observation.at, measured: opening };
                let rehearsal = Some(Rehearsal { phase, ..self.rehearsal.clone() });
                self.wait("there is no script")
                    .wave([script::admit(view, lent, &order)])
                    .record(Record { rehearsal, ..view.record.clone() })
                    .recheck_now()
            }
            ScriptJobState::Running => self.wait(format!(
                "the script is running on {lent}; the log of its Job shows progress"
            )),
            ScriptJobState::Waiting(why) | ScriptJobState::LacksOwnImage(why) => {
                let cause = format!("the script pod is not running: {why}");
                self.wait(Message::with_remedy(cause, "correct that"))
            }
            ScriptJobState::Failed(words) => {
                self.fail(&script::with_lost_user(view, self.facts, words))
            }
            ScriptJobState::Complete { words, seconds } => {
                let script = seconds.saturating_mul(1_000).saturating_add(JOB_OVERHEAD_MS);
                let Some(log_after) = self.log_bytes() else {
                    let waits = self
                        .wait(format!("the script ended, but a database on {lent} cannot be read"));
                    return self.unless_late(since.saturating_add(script), waits);
                };
                let is_ours =
                    matches!(view.observation.desired.script, upgrade::Script::Files { .. })
                        && !words.is_empty();
                let measured = Measured {
                    script,
                    log_bytes: log_after.saturating_sub(log_before).max(0),
                    slowest: is_ours.then(|| words.chars().take(MAX_NAME_LENGTH).collect()),
                    ..opening
                };
                let since = view.observation.at;
                self.to(RehearsalPhase::Verifying { since, measured }, "the script succeeded")
            }
        }
    }

    fn verify(&self, since: i64, measured: &Measured) -> Plan {
        match release::answered(self.view, Reason::Rehearsing) {
            Ok(()) => {
                let measured =
                    Measured { verify: self.view.observation.answered_in, ..measured.clone() };
                self.end(RehearsalOutcome::Passed(measured), "every query passed")
            }
            Err(NotPassed::Waits(plan)) => self.unless_late(since, plan),
            Err(NotPassed::Fails(why)) => self.fail(&why),
        }
    }

    /// Drops the copies, and waits until the stage follows production again.
    fn give_back(&self, outcome: &RehearsalOutcome) -> Plan {
        let view = self.view;
        let lent = &self.rehearsal.lent;
        let counts = self.rehearsal.counts(&view.record.inputs, view.observation.at)
            && !self.is_script_corrected();
        let with_outcome = |plan: Plan| match outcome.failure().filter(|_| counts) {
            // People can begin to correct the script at once.
            Some(why) => {
                Plan { reason: Reason::RehearsalFailed, message: why.and(plan.message), ..plan }
            }
            None => plan,
        };
        if let Some(plan) = self.transport.drop_rehearsed(view, lent, stops(view)) {
            return with_outcome(plan);
        }
        let release = view.claim_stage(None);
        let behind = self.transport.lag(view);
        if release.is_some() || behind.is_some() {
            let what = behind.unwrap_or_else(|| format!("reattaching {lent}").into());
            let usual = || self.wait(what.clone().prefixed("resynchronizing the stage: "));
            return with_outcome(self.transport.failure(view).unwrap_or_else(usual).wave(release));
        }
        // The seeding of the stage's twin gives the rate to the other region.
        let twin_is_seeded = view.stage.primary_facts().is_some_and(|facts| {
            let runs = |name| facts.sent(name).and_then(|seeding| seeding.group.as_ref());
            view.databases().iter().filter_map(runs).any(|link| facts.links.contains_key(link))
        });
        if twin_is_seeded && matches!(outcome, RehearsalOutcome::Passed(_)) {
            return self.wait("waiting until the stage's twin is seeded");
        }
        let outcome = match outcome {
            RehearsalOutcome::Passed(measured) => RehearsalOutcome::Passed(Measured {
                round_trip: match self.round_trip() {
                    Ok(took) => took,
                    Err(plan) => return plan,
                },
                fence: self.rehearsal.fence,
                transaction: longest_transaction(view),
                twin_rate: twin_rate(view),
                ..self.transport.measure(view, self.facts, measured.clone())
            }),
            other => other.clone(),
        };
        with_outcome(self.to(RehearsalPhase::Over(outcome), "the stage is back in sync"))
    }

    /// Milliseconds that the other region takes to answer. `None`: there is none. Errors: the plan
    /// that goes on timing it.
    fn round_trip(&self) -> Result<Option<i64>, Plan> {
        let message = "timing the answers of the other region";
        let now = self.view.observation.at;
        let send = |is_first| {
            let ping = Some(Ping { sent: now, is_first });
            Err(self.view.note_rehearsal(Rehearsal { ping, ..self.rehearsal.clone() }, message))
        };
        if self.view.production.twin.is_none() {
            return Ok(None);
        }
        let Some(Ping { sent, is_first }) = self.rehearsal.ping else { return send(true) };
        let took = now.saturating_sub(sent).clamp(0, MAX_REGION_LATENCY_MS);
        match twins::echo(self.view) == Some(sent) {
            true if is_first => send(false),
            false if took < MAX_REGION_LATENCY_MS => {
                Err(self.wait(message).recheck(NEW_STEP_POLL_INTERVAL))
            }
            _ => Ok(Some(took)),
        }
    }
}

/// Bytes a second at which the stage has seeded its twin, or else production.
fn twin_rate(view: &UpgradeView<'_>) -> Option<i64> {
    [view.stage, view.production].into_iter().find_map(|group| {
        let facts = group.primary_facts()?;
        let links = facts.links.keys().filter(|link| **link != view.link());
        links.filter_map(|link| facts.seeding_rate(link)).min()
    })
}

/// Milliseconds for which the oldest transaction on production has been open.
fn longest_transaction(view: &UpgradeView<'_>) -> Option<i64> {
    let open = sessions::foreign(view, view.production).into_values();
    Some(open.filter_map(|session| session.oldest_transaction).max()?.as_millis() as i64)
}

/// Drops the login of a rehearsal that is under way, and deletes its Job unless that has ended.
pub fn stops(view: &UpgradeView<'_>) -> Vec<Action> {
    let Some(rehearsal) = view.record.open_rehearsal() else { return vec![] };
    // Its users go with the copies.
    let at = at(view.stage, &rehearsal.lent);
    let attempt = view.attempt();
    let databases = BTreeSet::new();
    let has_ended =
        matches!(view.observation.job, ScriptJobState::Complete { .. } | ScriptJobState::Failed(_));
    let job = (!has_ended).then_some(Action::ForgetRehearsal);
    job.into_iter().chain([Action::Sql(at, LinkStep::DropRunner { attempt, databases })]).collect()
}
