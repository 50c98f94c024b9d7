//! Waits for an upgrade, and takes no status about an earlier spec or script for its result.

use super::ReleaseOutcome;
use crate::{
    api::{self, RollingUpgrade},
    cli::{
        KubeSession,
        exit::print_progress,
        names,
        session::in_words,
        upgrade_facts::{is_switched, message, ready_reason, script_status},
    },
    decide::{observation::upgrade::UpgradeStep, upgrade::Reason},
    model::upgrade::Script,
    sql::script::ParsedScript,
};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt as _;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const UPGRADE_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A check may fail for a moment after the stage has become ready, because some facts are only read
/// every few seconds.
const PREFLIGHT_REFUSAL_DELAY: Duration = Duration::from_secs(8);
/// The message of a state is printed once the state has lasted this long, and then at most this
/// often. The messages of short states would read like failures.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(20);

pub struct Follower<'a> {
    session: &'a KubeSession,
    /// As it was read last.
    pub upgrade: RollingUpgrade,
    /// The hash of the script that is waited for. `None`: any.
    sha256: Option<String>,
    deadline: Option<Instant>,
    /// The step and the reason, and since when the upgrade has had them.
    state: Option<((UpgradeStep, Option<Reason>), Instant)>,
    /// The step that was printed last.
    announced: Option<UpgradeStep>,
    /// The last line of progress, and when it was printed.
    shown: Option<(String, Instant)>,
}

impl<'a> Follower<'a> {
    pub fn new(
        session: &'a KubeSession,
        upgrade: RollingUpgrade,
        sha256: Option<String>,
        timeout: Option<Duration>,
    ) -> Self {
        let deadline = timeout.and_then(|timeout| Instant::now().checked_add(timeout));
        Self { session, upgrade, sha256, deadline, state: None, announced: None, shown: None }
    }

    /// Waits for the files that the upgrade's ConfigMap has now. An edit of those changes no
    /// generation.
    pub async fn of_present_script(
        session: &'a KubeSession,
        upgrade: RollingUpgrade,
        timeout: Option<Duration>,
    ) -> Self {
        let sha256 = Box::pin(present_hash(session, &upgrade)).await;
        Self::new(session, upgrade, sha256, timeout)
    }

    fn has_script(&self) -> bool {
        let described = script_status(&self.upgrade).and_then(|script| script.sha256.as_ref());
        self.sha256.is_none() || described == self.sha256.as_ref()
    }

    fn has_spec(&self) -> bool {
        let observed = self.upgrade.status.as_ref().and_then(|status| status.observed_generation);
        observed == self.upgrade.metadata.generation
    }

    /// Whether the status is about the present spec and script. An aborted upgrade takes no other
    /// script, and an invalid spec has none.
    pub fn is_current(&self) -> bool {
        let is_halted = self.upgrade.spec.abort == Some(true)
            || ready_reason(&self.upgrade) == Some(Reason::InvalidSpec);
        self.has_spec() && (self.has_script() || is_halted)
    }

    /// The result, as far as the last read shows one.
    pub fn present(&self) -> ReleaseOutcome {
        match ReleaseOutcome::of(&self.upgrade) {
            _ if !self.has_spec() => ReleaseOutcome::Open,
            _ if is_switched(&self.upgrade) && !self.has_script() => ReleaseOutcome::Replaced,
            _ if !self.is_current() => ReleaseOutcome::Open,
            _ if !self.has_lasted(PREFLIGHT_REFUSAL_DELAY)
                && !self.is_late()
                && ready_reason(&self.upgrade) == Some(Reason::PreflightFailed) =>
            {
                ReleaseOutcome::Open
            }
            outcome => outcome,
        }
    }

    /// Whether the upgrade has had its step and reason for so long.
    fn has_lasted(&self, time: Duration) -> bool {
        self.state.is_some_and(|(_, since)| since.elapsed() >= time)
    }

    fn is_late(&self) -> bool {
        self.deadline.is_some_and(|deadline| deadline <= Instant::now())
    }

    /// Waits for a result, or until `awaits_approval` holds.
    pub async fn outcome(
        &mut self,
        awaits_approval: impl Fn(&RollingUpgrade) -> bool,
    ) -> Result<ReleaseOutcome, String> {
        let outcome = |it: &Self| match it.present() {
            ReleaseOutcome::Open if it.is_current() && awaits_approval(&it.upgrade) => {
                ReleaseOutcome::AwaitingApproval
            }
            outcome => outcome,
        };
        self.until(|it| outcome(it) != ReleaseOutcome::Open).await?;
        Ok(outcome(self))
    }

    /// Returns false if the time is over first.
    pub async fn until(&mut self, is_over: impl Fn(&Self) -> bool) -> Result<bool, String> {
        loop {
            self.note_state();
            if is_over(self) || self.is_late() {
                return Ok(is_over(self));
            }
            let step = names::step(&self.upgrade);
            if self.is_current() && self.announced.replace(step) != Some(step) {
                print_progress(&format!("Step {step}"));
            }
            if self.has_spec() && self.has_lasted(PROGRESS_INTERVAL) {
                self.show(format!("{}: {}", names::step(&self.upgrade), message(&self.upgrade)));
            }
            sleep(UPGRADE_POLL_INTERVAL).await;
            Box::pin(self.read()).await?;
        }
    }

    fn note_state(&mut self) {
        let state = (names::step(&self.upgrade), ready_reason(&self.upgrade));
        if self.state.is_none_or(|(known, _)| known != state) || !self.has_spec() {
            (self.state, self.shown) = (Some((state, Instant::now())), None);
        }
    }

    fn show(&mut self, line: String) {
        let is_due =
            |(shown, at): &(String, Instant)| *shown != line && at.elapsed() >= PROGRESS_INTERVAL;
        if self.shown.as_ref().is_none_or(is_due) {
            print_progress(&line);
            self.shown = Some((line, Instant::now()));
        }
    }

    /// A release may take hours, so the wait outlasts an API server that is away.
    async fn read(&mut self) -> Result<(), String> {
        let name = self.upgrade.name_any();
        match self.session.api::<RollingUpgrade>().get_opt(&name).await {
            Ok(Some(now)) if now.uid() == self.upgrade.uid() => self.upgrade = now,
            Ok(_) => return Err(format!("RollingUpgrade {name} was deleted")),
            Err(kube::Error::Api(status)) if [401, 403].contains(&status.code) => {
                return Err(in_words(kube::Error::Api(status)));
            }
            Err(error) => self.show(format!("{}; trying again", in_words(error))),
        }
        Ok(())
    }
}

/// `None`: the script has no files, or they cannot be read.
async fn present_hash(session: &KubeSession, upgrade: &RollingUpgrade) -> Option<String> {
    let Script::Files { config_map, files, variables, baseline, .. } =
        api::parse_upgrade(upgrade).ok()?.script
    else {
        return None;
    };
    let found: ConfigMap = session.get(&config_map).await.ok()??;
    let found = api::files_of(found);
    Some(ParsedScript::read(found, &files, &variables, baseline.as_deref()).ok()?.sha256)
}
