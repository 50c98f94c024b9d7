//! Turns the steps for distributed availability groups into T-SQL.
//!
//! | File | Steps | Login | Reason for this login |
//! |---|---|---|---|
//! | `partner.rs` | TrustPartner, ForgetPartner | `quorate_admin` | logins and certificates |
//! | `link.rs` | CreateLink, JoinLink | `quorate_admin` | CREATE AVAILABILITY GROUP requires membership in `sysadmin` |
//! | `link.rs` | SetLinkMode, SeedAgain, SetLinkAddresses, RequireTwin, DropLink, Promote, StepDown | `quorate_act` | ALTER ANY AVAILABILITY GROUP is enough |
//! | `link.rs` | Resume, JoinCopy | `quorate_admin` | no other login can be a user of a database that cannot be opened |
//! | `discard.rs` | Discard, DropCopy | `quorate_admin` | DROP DATABASE, KILL |
//! | `lent.rs` | TakeOutCopy, DropLentCopy | `quorate_admin` | RESTORE, DROP DATABASE, KILL |
//! | `restored.rs` | Restored | `quorate_admin` | RESTORE, ALTER and DROP DATABASE |
//! | `mark.rs` | WriteMark, NoteMigrations | `quorate_admin` | `quorate_act` is no user of the databases |
//! | `login.rs` | PrepareRunner, CreateRunner, DropRunner | `quorate_admin` | logins, users |
//! | `../database.rs` | Checkpoint | `quorate_admin` | `quorate_act` is no user of the databases |
//! | `../managed/` | Managed | `quorate_admin` | password hashes, permissions, jobs |
//! | `../session.rs` | KillSessions | `quorate_admin` | `quorate_act` has no ALTER ANY CONNECTION |
//!
//! Every batch checks the current state before it changes anything, so it may be sent again. If the
//! instance has the wrong role, or a name is already taken, the batch fails with a number of
//! [`crate::sql::error::guard`].

mod context;
pub(super) mod discard;
mod lent;
pub mod link;
mod login;
mod mark;
mod partner;
pub(super) mod restored;

pub use context::LinkSecrets;

use super::{Batch, RunAs, Unbuildable, managed, role::locked, session};
use crate::{
    decide::{distributed::LinkStep, step::RestoredStep},
    model::GroupName,
};
use link::{leads, only_where_it_follows, only_where_it_leads};
use restored::CopyOwner;

/// The batches of a step, in order. If one fails, the others are not sent.
/// `guard` is a further condition, or empty. Only the steps that twins send as a `Change` check it.
pub fn batches(
    group: &GroupName,
    step: &LinkStep,
    guard: &str,
    context: &LinkSecrets<'_>,
) -> Result<Vec<Batch>, Unbuildable> {
    let one = |batch| Ok(vec![batch]);
    let guarded =
        |login, lines| one(locked(login, &[vec![guard.into()], lines].concat()).within(60));
    match step {
        LinkStep::AllowContained => one(Batch::new(RunAs::Admin, super::ALLOW_CONTAINED.into())),
        LinkStep::TrustPartner { partner, certificate } => {
            one(partner::trust(partner, certificate, context)?)
        }
        LinkStep::ForgetPartner { partner } => one(partner::forget(partner)?),
        LinkStep::CreateLink { link, members } => one(link::create(group, link, members, guard)),
        LinkStep::JoinLink { link, members } => one(link::join(group, link, members, guard)),
        LinkStep::SetLinkMode { link, members, mode } => {
            one(link::set_mode(group, link, members, *mode)?)
        }
        LinkStep::SeedAgain { link, to } => one(link::seed_again(group, link, to)),
        LinkStep::DropLink { link, as_what } => one(link::drop(group, link, *as_what, guard)),
        LinkStep::Promote { link, unless_connected } => {
            guarded(RunAs::Act, link::promote(group, link, *unless_connected))
        }
        LinkStep::StepDown { link } => guarded(RunAs::Act, link::step_down(group, link)),
        LinkStep::SetLinkAddresses { link, members } => {
            guarded(RunAs::Act, link::set_addresses(group, link, members))
        }
        LinkStep::RequireTwin { link, required } => {
            let set = format!(
                "SET (REQUIRED_SYNCHRONIZED_SECONDARIES_TO_COMMIT = {})",
                u8::from(*required)
            );
            guarded(RunAs::Act, link::alter(group, link, &set))
        }
        LinkStep::JoinCopy { link, database } => {
            guarded(RunAs::Admin, link::join_copy(group, link, database))
        }
        LinkStep::DropCopy { proof } => one(discard::drop_copy(group, proof, guard)),
        LinkStep::Resume { database } => one(link::resume(group, database)),
        LinkStep::Checkpoint { database } => one(super::database::checkpoint(database)),
        LinkStep::Discard { proof, mark } => one(discard::discard(group, proof, mark.as_deref())),
        LinkStep::TakeOutCopy { database, mark } => lent::take_out(group, database, mark),
        LinkStep::DropLentCopy { proof, mark } => one(lent::drop(group, proof, mark.as_deref())),
        LinkStep::Restored { copy, step } => {
            let database = &copy.database;
            let owner = CopyOwner::Upgrade { uid: &copy.upgrade, end: copy.end };
            let mut batches = restored::batches(group, database, step, owner);
            if matches!(step, RestoredStep::RecoverRestored { .. }) {
                batches.push(restored::set_owner(database));
            }
            for (kind, value) in &copy.marks {
                batches.push(mark::guarded(&[owner.only_own(database)], database, *kind, value)?);
            }
            Ok(batches)
        }
        LinkStep::WriteMark { database, mark, value } => {
            one(mark::write(group, database, *mark, value)?)
        }
        LinkStep::NoteMigrations { database, attempt, files } => {
            one(mark::note_migrations(group, database, attempt, files))
        }
        LinkStep::Managed(change) => managed::batches(group, change, guard),
        LinkStep::CreateRunner { attempt, databases, lent } => {
            login::create_runner(group, *lent, attempt, databases, context)
        }
        LinkStep::PrepareRunner { attempt } => one(login::prepare_runner(attempt, context)?),
        LinkStep::DropRunner { attempt, databases } => {
            login::drop_runner(group, attempt, databases)
        }
        LinkStep::KillSessions { sessions } => one(session::kill(sessions)),
    }
}

#[cfg(test)]
pub(in crate::sql) mod tests;
