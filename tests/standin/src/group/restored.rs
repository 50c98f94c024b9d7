//! Restored databases enter a group (SQL Server docs, "Prepare a secondary database", "Join a
//! secondary database", the prerequisites for availability databases, and the texts of the errors).
//!
//! A secondary asks its primary whether the log of its copy meets that of the database.

use super::{follow::Following, roles::Group, transport::Frame};
use crate::{
    backup::chain::Lsn,
    errors::{Message, SqlResult},
    instance::Shared,
};
use serde::{Deserialize, Serialize};
use std::{io, sync::Arc, time::Duration};
use uuid::Uuid;

/// Time for which a copy waits for the answer of the primary.
const PATIENCE: Duration = Duration::from_secs(10);

/// How far a copy is restored.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Applicant {
    pub database: String,
    family: Uuid,
    recovery_fork: Uuid,
    lsn: Lsn,
    forks: Vec<(u64, u64)>,
}

/// Why a copy cannot join.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Misfit {
    Unrelated,
    Unfinished,
    OtherPath,
    LacksLog,
}

impl Misfit {
    pub(super) fn error(self, name: &str) -> Message {
        let copy = format!("The remote copy of database \"{name}\"");
        match self {
            Self::Unrelated => Message::new(
                1407,
                16,
                format!("{copy} is not related to the local copy of the database."),
            ),
            Self::Unfinished => Message::new(
                1408,
                16,
                format!(
                    "{copy} is not recovered far enough to enable database mirroring or to join \
                     it to the availability group."
                ),
            ),
            Self::OtherPath => Message::new(
                1412,
                16,
                format!(
                    "{copy} has not been rolled forward to a point in time that is encompassed in \
                     the local copy of the database log."
                ),
            ),
            Self::LacksLog => super::hadr::lacks_log(name),
        }
    }
}

pub fn has_one_user(name: &str) -> Message {
    let text = format!("Database '{name}' is already open and can only have one user at a time.");
    Message::new(924, 14, text)
}

/// Checks the settings that ADD DATABASE needs. The error for one that is not MULTI_USER is a guess.
pub(super) fn may_add(shared: &Shared, name: &str) -> SqlResult<()> {
    let settings = shared.chain(name).settings;
    if shared.entries().get(name).is_some_and(|entry| entry.restoring) {
        return Err(crate::instance::being_restored(name));
    }
    let unfit = |what| {
        format!(
            "Database \"{name}\" is {what} on one of the server instances, which is incompatible \
             with participating in database mirroring or in an availability group."
        )
    };
    if settings.is_read_only {
        return Err(Message::new(1466, 16, unfit("read-only")));
    }
    if settings.is_auto_close {
        return Err(Message::new(1469, 16, unfit("an auto-close database")));
    }
    if settings.user_access == 0 { Ok(()) } else { Err(has_one_user(name)) }
}

/// On a secondary: SET HADR AVAILABILITY GROUP for a copy that RESTORE has made.
pub(super) async fn join(shared: &Arc<Shared>, group: &Group, name: &str) -> SqlResult<()> {
    let entry = shared.entries().get(name).filter(|entry| entry.restoring).cloned();
    let (entry, database) =
        entry.zip(shared.database(name)).ok_or_else(|| super::hadr::not_restoring(name))?;
    let needs_log = !shared.faults.get().copies_join_without_log;
    let redo = entry.redo.filter(|redo| redo.unfinished.is_none() && (redo.has_log || !needs_log));
    let applicant = Applicant {
        database: name.into(),
        family: entry.chain.family,
        recovery_fork: entry.chain.fork(),
        lsn: redo.ok_or_else(|| Misfit::Unfinished.error(name))?.lsn,
        forks: database.forks(),
    };
    ask(group, name, Frame::MayJoin(applicant)).await
}

/// Sends a question about a copy to the primary, and waits for its verdict.
pub(super) async fn ask(group: &Group, name: &str, question: Frame) -> SqlResult<()> {
    let mut changes = group.changes();
    group.state().verdicts.remove(name);
    group.state().untold.push(question);
    group.touch();
    let answer = async {
        loop {
            if let Some(verdict) = group.state().verdicts.remove(name) {
                return verdict.map_err(|misfit| misfit.error(name));
            }
            // The sender lives as long as the group.
            let _ = changes.changed().await;
        }
    };
    tokio::time::timeout(PATIENCE, answer).await.map_err(|_| super::hadr::not_connected())?
}

/// On the primary: whether its log goes on where that of the copy ends.
pub(super) fn judge(shared: &Shared, copy: &Applicant) -> Result<(), Misfit> {
    let database = shared.database(&copy.database).ok_or(Misfit::Unrelated)?;
    let chain = shared.chain(&copy.database);
    if chain.family != copy.family {
        return Err(Misfit::Unrelated);
    }
    if chain.fork_before(copy.lsn) != copy.recovery_fork {
        return Err(Misfit::OtherPath);
    }
    let is_doubted =
        chain.fork() != copy.recovery_fork && !shared.faults.get().restored_copies_join;
    if is_doubted || chain.backed_up.is_none_or(|begins| begins > copy.lsn) {
        return Err(Misfit::LacksLog);
    }
    if database.common(&copy.forks) == Some(copy.lsn.position) {
        Ok(())
    } else {
        Err(Misfit::OtherPath)
    }
}

impl Following<'_> {
    /// Takes the answer of the primary. The other databases of the session are not disturbed.
    pub(super) fn judged(
        &mut self,
        name: String,
        verdict: Result<(), Misfit>,
    ) -> io::Result<Vec<Frame>> {
        if self.group.distributed {
            self.group.state().verdicts.insert(name, verdict);
            self.group.touch();
            return Ok(vec![]);
        }
        let id = self.take(|state| Ok(state.copy.config.databases.get(&name).map(|own| own.id)))?;
        let waits = self.shared.entries().get(&name).is_some_and(|entry| entry.redo.is_some());
        if id.is_none() || !waits || self.shared.is_claimed(&name) {
            return Ok(vec![]);
        }
        let mut answers = Vec::new();
        if verdict.is_ok() {
            self.take(|state| {
                let ask = |copy: &mut super::Copy| {
                    copy.asked.insert(name.clone(), true);
                };
                self.group.persist(state, ask).map_err(io::Error::other)?;
                self.shared.set_restoring(&name, id).map_err(io::Error::other)
            })?;
            answers.push(self.first_position(name.clone())?);
        }
        self.group.state().verdicts.insert(name, verdict);
        self.group.touch();
        Ok(answers)
    }
}
