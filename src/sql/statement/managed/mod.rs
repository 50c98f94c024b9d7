//! Turns changes of settings, keys, logins, jobs and routing into T-SQL.

pub mod certificate;
pub mod job;
pub(in crate::sql) mod login;
mod principal;
mod routing;
mod setting;
pub mod tables;

use super::{
    Batch, RunAs, SCRIPT_PROGRAM, Unbuildable,
    role::{is_here, locked, refuse_unless},
};
use crate::{
    model::{
        DatabaseName, GroupName,
        managed::{JobSwitch, ObjectChange, ObjectKind, ServerScript},
    },
    sql::error::guard::CHANGED,
};

/// Seconds for one batch of a script.
const SCRIPT_BATCH_TIMEOUT_SECONDS: u64 = 600;

/// `guard` is a further condition, or empty.
pub fn batches(
    group: &GroupName,
    change: &ObjectChange,
    guard: &str,
) -> Result<Vec<Batch>, Unbuildable> {
    let on_primary = |is_needed: bool, text: String| {
        let check = refuse_unless(&is_here(group, "rs.role = 1"), CHANGED, "it is not the primary");
        if is_needed { format!("{check}\n{text}") } else { text }
    };
    let alter_group = |clause: String| {
        let alter = format!("ALTER AVAILABILITY GROUP {} {clause};", group.quoted());
        Ok(vec![locked(RunAs::Act, &[guard.into(), alter]).within(15)])
    };
    let text = match change {
        ObjectChange::InstallCertificate { certificate, existing } => {
            certificate::install(certificate, existing.as_deref())
        }
        ObjectChange::GrantCertificate(name) => certificate::grant(name),
        ObjectChange::RegisterMasterKey { database, password } => {
            certificate::register(database, password)
        }
        ObjectChange::Configure { name, value } => setting::configure(name, *value),
        &ObjectChange::CarryLogin {
            ref login,
            ref facts,
            ref hash,
            even_administrators,
            keeps_password,
        } => login::carry(
            login,
            facts,
            login::Carry { even_administrators, keeps_password },
            hash.reveal(),
        )?,
        ObjectChange::ChangePrincipal { change, even_administrators } => {
            principal::change(change, *even_administrators)?
        }
        ObjectChange::InheritAccess(entries) => {
            super::password_list::append_entries(group, entries)
        }
        ObjectChange::CopyAgentJob { name, definition, is_held } => {
            job::copy(name, definition, *is_held)?
        }
        ObjectChange::SetAgentJob { id, was_enabled, to, .. } => {
            on_primary(*to == JobSwitch::Enabled, job::set(id, *was_enabled, *to))
        }
        ObjectChange::DropAgentJob { id, .. } => job::delete(id),
        ObjectChange::StoreSnapshot { kind, snapshot } => {
            on_primary(snapshot.was_primary, tables::store(*kind, snapshot)?)
        }
        ObjectChange::RunServerScript { name, script } => return Ok(run(name, script, guard)),
        ObjectChange::SetRoutingUrl { replica, url } => {
            return alter_group(routing::url(replica, url));
        }
        ObjectChange::SetRoutingList { replica, list } => {
            return alter_group(routing::list(replica, list));
        }
        ObjectChange::AddListener => return alter_group(routing::add_listener()),
        ObjectChange::RemoveListener => return alter_group(routing::remove_listener()),
    };
    // System procedures raise errors that would not end the batch. The text is not indented,
    // because the commands of jobs have lines.
    Ok(vec![aside(format!(
        "\
SET NOCOUNT ON;
BEGIN TRY
{guard}
{text}
END TRY
BEGIN CATCH
    IF @@TRANCOUNT > 0 ROLLBACK TRANSACTION;
    THROW;
END CATCH;"
    ))])
}

/// A batch that shares neither a connection nor a lock with those of elections and fences.
pub fn aside(text: String) -> Batch {
    Batch { database: DatabaseName::new("master").ok(), ..Batch::new(RunAs::Admin, text) }
        .within(10)
}

fn run(name: &str, script: &ServerScript, guard: &str) -> Vec<Batch> {
    let own = script.content.iter().map(|text| text.reveal().to_owned());
    let done = tables::mark(ObjectKind::Scripts, name, &script.version);
    let batch = |text| {
        Batch { program: SCRIPT_PROGRAM, ..Batch::new(RunAs::Admin, text) }
            .within(SCRIPT_BATCH_TIMEOUT_SECONDS)
    };
    [guard.to_owned()].into_iter().chain(own).chain([done]).map(batch).collect()
}

#[cfg(test)]
mod tests;
