//! Work that fails again and again. It is listed here until it succeeds or is no longer needed.

use super::{backoff::Tries, step::Executable};
use crate::{
    decide::observation::{Failing, Work},
    sql,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A step that has failed for this long needs a person. Before that it may only be waiting for SQL
/// Server, because connections between replicas take up to two minutes.
pub const BACKOFF_THRESHOLD: Duration = Duration::from_secs(300);

/// What ends the report of a failure, besides a success.
#[derive(PartialEq)]
enum Until {
    /// The step is no longer in the plan.
    Unplanned,
    /// The same, but not during an election, whose plans leave out most other work.
    UnplannedWithPrimary,
    /// Nothing is wrong with the whole group. The plan contains the step in one pass, and no longer
    /// in the next.
    Healthy,
    /// Nothing: the work is no step of a plan.
    Success,
}

/// How far a plan says that its group is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum GroupProgress {
    Electing,
    Working,
    Healthy,
}

struct FailedWork {
    tries: Tries,
    why: String,
    work: Option<Work>,
    number: Option<i32>,
    until: Until,
}

/// Where work takes effect, and what it does.
type WorkKey = (String, String);

#[derive(Default)]
pub struct Failures {
    /// What messages name as the place of work that runs on no replica.
    owner: String,
    all: BTreeMap<WorkKey, FailedWork>,
    /// The numbers of the errors of SQL Server that have had their event.
    announced: BTreeMap<WorkKey, BTreeSet<i32>>,
}

impl Failures {
    pub fn new(owner: &str) -> Self {
        Self { owner: owner.into(), ..Self::default() }
    }

    fn key(&self, step: &impl Executable) -> WorkKey {
        (step.instance().map_or_else(|| self.owner.clone(), ToString::to_string), step.title())
    }

    fn store(
        &mut self,
        key: WorkKey,
        error: Option<String>,
        until: Until,
        work: Option<Work>,
        number: Option<i32>,
    ) {
        let Some(why) = error else { return drop(self.all.remove(&key)) };
        let tries = self.all.get(&key).map_or_else(Tries::first, |known| known.tries.again());
        self.all.insert(key, FailedWork { tries, why, work, number, until });
    }

    /// Stores how a step ended. A success removes its earlier failures.
    pub fn step(&mut self, step: &impl Executable, error: Option<String>, number: Option<i32>) {
        let until = if step.is_seldom() {
            Until::Healthy
        } else if step.outlasts_elections() {
            Until::UnplannedWithPrimary
        } else {
            Until::Unplanned
        };
        self.store(self.key(step), error, until, step.work(), number);
    }

    /// The same for work that is no step of a plan. `title` may stand before "fails".
    pub fn work(&mut self, title: &str, error: Option<String>) {
        self.store((self.owner.clone(), title.into()), error, Until::Success, None, None);
    }

    /// The same for work that returns a `Result`.
    pub fn result<T>(&mut self, title: &str, result: &Result<T, impl ToString>) {
        self.work(title, result.as_ref().err().map(ToString::to_string));
    }

    pub fn applied(&mut self, error: Option<String>) {
        let key = (self.owner.clone(), "applying its Kubernetes objects".into());
        self.store(key, error, Until::Success, Some(Work::Apply), None);
    }

    /// Whether the last attempt of a step has failed.
    pub fn has(&self, step: &impl Executable) -> bool {
        self.all.contains_key(&self.key(step))
    }

    /// Whether this work fails.
    pub fn is_failing(&self, work: &Work) -> bool {
        self.all.values().any(|failure| failure.work.as_ref() == Some(work))
    }

    /// The message of the event about a statement that SQL Server has refused. `None`: it is
    /// another answer, or that refusal was announced since the step last succeeded.
    pub fn new_refusal(
        &mut self,
        step: &impl Executable,
        answer: &Result<(), sql::Error>,
    ) -> Option<String> {
        let key = self.key(step);
        let Err(error) = answer else {
            self.announced.remove(&key);
            return None;
        };
        let statement = error.refused_statement()?;
        let (replica, title) = &key;
        let message =
            format!("{title} on {replica}: {} Statement: {statement}", error.redacted(false));
        let number = error.number()?;
        self.announced.entry(key).or_default().insert(number).then_some(message)
    }

    /// Whether a step has failed for at least `threshold`, and its next attempt is not due yet.
    pub fn is_backing_off(&self, step: &impl Executable, threshold: Duration) -> bool {
        let Some(failure) = self.all.get(&self.key(step)) else { return false };
        failure.tries.lasting() >= threshold && !failure.tries.is_due()
    }

    /// Removes steps that are no longer planned.
    pub fn retain<'a, S: Executable + 'a>(
        &mut self,
        planned: impl Iterator<Item = &'a S>,
        progress: GroupProgress,
    ) {
        let planned: BTreeSet<_> = planned.map(|step| self.key(step)).collect();
        self.all.retain(|key, FailedWork { until, .. }| {
            let stays = match until {
                Until::Unplanned => false,
                Until::UnplannedWithPrimary => progress == GroupProgress::Electing,
                Until::Healthy => progress != GroupProgress::Healthy,
                Until::Success => true,
            };
            stays || planned.contains(key)
        });
    }

    /// Everything that has failed at each attempt since the first.
    pub fn all(&self) -> Vec<Failing> {
        let failing = self.all.iter().map(|((of, step), failure)| Failing {
            work: failure.work.clone(),
            number: failure.number,
            of: of.clone(),
            step: step.clone(),
            why: failure.why.clone(),
            lasting: failure.tries.lasting(),
        });
        failing.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_step_that_is_seldom_tried_is_reported_until_nothing_is_wrong_and_other_work_until_it_succeeds()
     {
        use crate::{decide::Step, model::ReplicaName};
        let mut failures = Failures::new("orders");
        let replica = ReplicaName::new("orders-1").unwrap();
        let seldom = Step::DeletePod(replica.clone());
        for step in [&Step::Follow { replica, epoch: 1 }, &seldom] {
            failures.step(step, Some("error 1".into()), Some(1));
        }
        failures.work("reading", Some("error 2".into()));
        let mut left = |progress| {
            failures.retain::<Step>([].iter(), progress);
            failures.all().into_iter().map(|failing| failing.step).collect::<BTreeSet<_>>()
        };
        assert_eq!(left(GroupProgress::Working), [seldom.title(), "reading".into()].into());
        assert_eq!(left(GroupProgress::Healthy), ["reading".into()].into());
        failures.work("reading", None);
        assert!(failures.all().is_empty());
    }

    #[test]
    fn a_refused_statement_is_announced_once_and_without_what_the_error_quotes() {
        let step = crate::decide::Step::Route(None);
        let refusal = |number| {
            let message = "The identifier that starts with 'pa55' is too long.".into();
            let statement = Some("ALTER LOGIN [a]".into());
            Err(sql::Error::Refused(sql::error::Refusal { number, class: 15, message, statement }))
        };
        let mut failures = Failures::new("orders");
        let first = failures.new_refusal(&step, &refusal(103)).unwrap();
        assert!(first.ends_with("starts with (redacted) Statement: ALTER LOGIN [a]"), "{first}");
        assert_eq!(failures.new_refusal(&step, &refusal(103)), None);
        assert_eq!(failures.new_refusal(&step, &refusal(sql::error::guard::CHANGED)), None);
        assert_eq!(failures.new_refusal(&step, &Ok(())), None);
        assert_eq!(failures.new_refusal(&step, &refusal(103)), Some(first));
    }
}
