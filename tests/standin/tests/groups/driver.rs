//! The driver of the histories: a cluster manager that keeps the rules of promotion, or breaks one
//! of them.
//!
//! It cuts off a majority of the replicas by stopping their endpoints, and reads their sequence
//! numbers. It promotes a replica with the highest number and takes the others OFFLINE. Then it
//! opens the endpoints again and makes the others follow.

use super::{cluster::DATABASE, histories::History};
use standin::{
    ddl::{GroupStatement, HadrStatement},
    group::roles::Role,
};
use std::time::Duration;
use tokio::time::sleep;

/// Which rule the driver breaks.
#[derive(Clone, Copy, PartialEq)]
pub enum Driver {
    KeepsTheRules,
    /// Promotes the first replica that answers, and lets any follow, whatever their numbers are.
    IgnoresNumbers,
    /// Promotes a replica at once, without cutting off a majority first.
    SkipsTheCut,
    /// Needs one answer less than a majority.
    NeedsOneLess,
    /// Sends clients to a new primary before a majority follows it.
    RoutesAtOnce,
    /// Denies CONNECT to replicas that it does not reach, but keeps their certificates. This is
    /// dangerous where a replica calls every partner after SET (ROLE = SECONDARY).
    OnlyDenies,
}

impl History {
    /// Replicas that the driver reaches.
    fn answering(&self) -> Vec<String> {
        let seen = self.cluster.names.iter().filter(|name| !self.hidden.contains(*name));
        seen.filter(|name| self.cluster.number(name) > 0).cloned().collect()
    }

    fn follows(&self, name: &str) -> bool {
        self.cluster.connected(name)
            && self.cluster.group(name).primary.as_ref() == Some(&self.primary)
    }

    /// One pass of the driver. It leaves a primary alone that a majority follows. Otherwise it
    /// holds an election.
    pub async fn drive(&mut self) -> Result<(), String> {
        let answering = self.answering();
        let serves = answering.contains(&self.primary)
            && self.cluster.role(&self.primary) == Some(Role::Primary);
        let followed = answering.iter().filter(|name| self.follows(name)).count() + 1;
        // Sometimes the driver suspects a healthy primary.
        let suspects = self.faults && self.dice.roll(6) == 0;
        if serves && followed > self.cluster.names.len() / 2 && !suspects {
            self.bring_back(&answering).await;
            return Ok(());
        }
        let pending = |name: &String| self.cluster.group(name).operational_state == 0;
        let need = self.cluster.names.len() / 2 + usize::from(self.driver != Driver::NeedsOneLess);
        if answering.len() < need || answering.iter().any(pending) {
            return Ok(());
        }
        let counted = self.cut(&answering).await;
        if counted.len() < need {
            return Ok(());
        }
        let is_candidate =
            |name: &&String| self.followers.contains(*name) || **name == self.primary;
        // A replica that is no candidate may have raised its number alone. Any majority will do, so
        // it is compared only if there are too few candidates.
        let mut compared: Vec<_> = counted.iter().filter(is_candidate).collect();
        if compared.len() < need {
            compared = counted.iter().collect();
        }
        let highest = compared.iter().map(|name| self.cluster.number(name)).max().unwrap_or(0);
        let candidates = counted.iter().filter(|name| {
            self.driver == Driver::IgnoresNumbers || self.cluster.number(name) == highest
        });
        let candidates: Vec<_> = candidates.filter(is_candidate).cloned().collect();
        for candidate in candidates {
            let accepted = self.failover(&candidate).await;
            self.lines.push(format!("failover {candidate} of {counted:?}: {accepted}"));
            if accepted {
                return self.settle(candidate, &counted).await;
            }
        }
        Ok(())
    }

    /// FAILOVER. A replica that was taken OFFLINE as a secondary refuses it until its instance has
    /// restarted.
    async fn failover(&mut self, name: &str) -> bool {
        if self.cluster.statement(name, GroupStatement::Failover).await.is_ok() {
            return true;
        }
        if self.cluster.role(name) != Some(Role::Resolving) {
            return false;
        }
        self.cluster.crash(name);
        self.cluster.start(name).await;
        self.cluster.statement(name, GroupStatement::Failover).await.is_ok()
    }

    /// Cuts replicas off, unless this driver skips that. Returns those that are cut off.
    async fn cut(&mut self, answering: &[String]) -> Vec<String> {
        let mut counted = Vec::new();
        for name in answering {
            if self.driver == Driver::SkipsTheCut {
                counted.extend((*name != self.primary).then(|| name.clone()));
                continue;
            }
            if self.driver == Driver::NeedsOneLess && *name == self.primary {
                continue;
            }
            self.routed.remove(name);
            if self.cluster.role(name) == Some(Role::Primary) && !self.offline(name).await {
                continue;
            }
            self.cluster.stop_endpoint(name);
            let cut = |c: &super::cluster::Cluster| !c.connected(name) && c.connections(name) == 0;
            if self.cluster.eventually(Duration::from_secs(1), cut).await {
                counted.push(name.clone());
            }
        }
        counted
    }

    async fn offline(&self, name: &str) -> bool {
        let told = self.cluster.statement(name, GroupStatement::Offline).await.is_ok();
        told && self
            .cluster
            .eventually(Duration::from_secs(3), |c| c.role(name) == Some(Role::Resolving))
            .await
    }

    /// Starts the endpoint of a replica. Partners that the driver does not reach cannot connect to
    /// it.
    fn open(&self, name: &str) {
        let seen = self.answering();
        let seen: Vec<&str> = seen.iter().map(String::as_str).collect();
        if self.cluster.switches.told_replicas_call && self.driver != Driver::OnlyDenies {
            self.cluster.know_only(name, &seen);
        } else {
            self.cluster.admit_only(name, &seen);
        }
        self.cluster.start_endpoint(name);
    }

    async fn settle(&mut self, candidate: String, counted: &[String]) -> Result<(), String> {
        let before = std::mem::replace(&mut self.primary, candidate.clone());
        let kept = std::mem::take(&mut self.followers);
        let others: Vec<String> =
            counted.iter().filter(|name| **name != candidate).cloned().collect();
        for name in &others {
            if self.offline(name).await {
                self.open(name);
            }
        }
        let left = |c: &super::cluster::Cluster| c.role(&candidate) != Some(Role::Secondary);
        if self.cluster.eventually(Duration::from_secs(3), left).await {
            self.open(&candidate);
        }
        let promoted = |c: &super::cluster::Cluster| c.role(&candidate) == Some(Role::Primary);
        self.cluster.eventually(Duration::from_secs(12), promoted).await;
        if self.driver == Driver::RoutesAtOnce {
            self.routed.insert(candidate.clone());
        }
        let number = self.cluster.number(&candidate);
        let majority = self.cluster.names.len() / 2;
        let mut settled = false;
        for _ in 0..8 {
            for name in others.iter().filter(|name| !self.follows(name)) {
                if self.cluster.role(name) == Some(Role::Resolving) {
                    let _ = self.cluster.statement(name, GroupStatement::SetRoleSecondary).await;
                }
            }
            for name in others.iter().filter(|name| self.follows(name)) {
                self.cluster.wake(name).await;
            }
            sleep(Duration::from_secs(1)).await;
            self.writes().await?;
            let shows = |name: &&String| self.follows(name) && self.cluster.number(name) >= number;
            settled = others.iter().filter(shows).count() >= majority && promoted(&self.cluster);
            if settled {
                break;
            }
        }
        self.lines.push(format!("{candidate} settled: {settled}"));
        self.followers = others.iter().filter(|name| self.follows(name)).cloned().collect();
        if settled {
            self.routed.insert(candidate);
        } else {
            // The driver did not see a majority follow the new primary. The earlier candidates
            // therefore stay candidates.
            self.followers.extend(kept);
            self.followers.insert(before);
        }
        Ok(())
    }

    /// Makes the replicas that still do not follow leave the group and join it again, as Quorate
    /// does in the end. Nothing else helps one that has promised a higher number than the primary's.
    pub async fn join_again(&mut self) {
        for name in self.answering() {
            if name == self.primary || self.follows(&name) {
                continue;
            }
            self.leave_and_join(&name).await;
        }
    }

    async fn leave_and_join(&mut self, name: &str) {
        self.lines.push(format!("{name} joins again"));
        self.cluster.statement(name, GroupStatement::Drop).await.unwrap();
        self.open(name);
        self.cluster.join(name).await.unwrap();
        self.cluster.statement(name, GroupStatement::GrantCreateAnyDatabase).await.unwrap();
        // A former primary keeps what it had alone until it is resumed.
        sleep(Duration::from_secs(5)).await;
        let resumed =
            self.cluster.running[name].execute_hadr(DATABASE, HadrStatement::Resume).await;
        self.lines.push(format!("{name} resumes: {resumed:?}"));
    }

    /// Whether a replica was promoted more often than the primary, in elections that nobody joined.
    /// If it connected, the primary would give up its role to a replica that lacks commits.
    fn would_depose(&self, name: &str) -> bool {
        let promotions = |name| self.cluster.group(name).config.major();
        self.driver != Driver::IgnoresNumbers && promotions(name) > promotions(&self.primary)
    }

    async fn bring_back(&mut self, answering: &[String]) {
        let primary = self.primary.clone();
        self.cluster.start_endpoint(&primary);
        self.cluster.know_only(&primary, &answering.iter().map(String::as_str).collect::<Vec<_>>());
        for name in answering.iter().filter(|name| **name != primary) {
            let remembers = self.cluster.group(name).primary.as_ref() == Some(&primary);
            match self.cluster.role(name) {
                Some(Role::Secondary) if self.follows(name) => {
                    if self.cluster.number(name) >= self.cluster.number(&primary) {
                        self.followers.insert(name.clone());
                    }
                    self.cluster.wake(name).await;
                }
                Some(Role::Secondary) if remembers => self.open(name),
                Some(Role::Resolving) if self.would_depose(name) => {
                    // `leave_and_join` expects every statement to succeed.
                    if !self.faults {
                        self.leave_and_join(name).await;
                    }
                }
                Some(Role::Resolving) => {
                    self.open(name);
                    let _ = self.cluster.statement(name, GroupStatement::SetRoleSecondary).await;
                }
                _ => {
                    self.cluster.stop_endpoint(name);
                    self.offline(name).await;
                }
            }
        }
        let number = self.cluster.number(&primary);
        let shown = answering
            .iter()
            .filter(|name| self.follows(name) && self.cluster.number(name) >= number);
        if shown.count() + 1 > self.cluster.names.len() / 2 {
            self.routed.insert(primary);
        }
    }
}
