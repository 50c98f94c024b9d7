//! `ALTER DATABASE .. SET HADR`: suspends, resumes, joins or removes a database (SQL Server docs:
//! ALTER DATABASE SET HADR).

use super::{
    membership::leave_database,
    roles::{Group, Role},
};
use crate::{
    ddl::HadrStatement,
    errors::{Message, SqlResult},
    instance::{SYSTEM, Shared},
};
use std::sync::Arc;

pub async fn execute(
    shared: &Arc<Shared>,
    database: &str,
    statement: HadrStatement,
) -> SqlResult<Vec<Message>> {
    super::statements::enabled(shared)?;
    let name = shared.database(database).map(|known| known.name().to_string());
    if let HadrStatement::Join(group) = statement {
        return join(shared, database, name, &group).await;
    }
    let name = name.unwrap_or_else(|| database.to_string());
    if SYSTEM.contains(&name.as_str()) {
        return Err(Message::new(
            35_261,
            16,
            format!(
                "Attempt to perform an Always On Availability Groups operation on a system \
                 database, '{name}', failed. System databases are not supported by Always On \
                 Availability Groups."
            ),
        ));
    }
    let Some(group) = shared.group_of(&name) else { return Err(not_joined(&name)) };
    let (role, forwards) = {
        let state = group.state();
        (state.role, group.is_forwarder(&state))
    };
    match statement {
        HadrStatement::Off if forwards => forget(shared, &group, &name),
        HadrStatement::Off if role == Role::Primary => Err(on_primary(&name, &group.name)),
        HadrStatement::Off
            if follows_a_forwarder(&group)
                && !shared.faults.get().secondaries_of_forwarders_leave =>
        {
            Err(group.not_primary("remove-database"))
        }
        HadrStatement::Off => leave(shared, &group, &name),
        HadrStatement::Suspend | HadrStatement::Resume if role == Role::Resolving => {
            Err(not_started(&name, &group.name))
        }
        // The statement returns once it is accepted, and the copy fails again.
        HadrStatement::Resume
            if shared.damage_of(&name).is_some() || shared.has_page_that_stops_redo(&name) =>
        {
            Ok(vec![])
        }
        HadrStatement::Suspend if forwards => side(shared, &group, &name, true),
        HadrStatement::Resume if forwards => side(shared, &group, &name, false),
        HadrStatement::Suspend => suspend(&group, &name),
        HadrStatement::Resume => resume(&group, &name),
        HadrStatement::Join(_) => Ok(vec![]),
    }
}

fn follows_a_forwarder(group: &Group) -> bool {
    group.state().copy.config.links.values().any(|link| !link.primary)
}

async fn join(
    shared: &Arc<Shared>,
    asked: &str,
    known: Option<String>,
    group: &str,
) -> SqlResult<Vec<Message>> {
    let Some(group) = shared.group(group) else { return Err(super::statements::not_there(group)) };
    let Some(database) = known else { return Err(not_here(asked, &group.name)) };
    if SYSTEM.contains(&database.as_str()) {
        return Err(super::membership::system_database(&database));
    }
    if group.state().role == Role::Primary {
        return Err(on_primary(&database, &group.name));
    }
    if let Some(other) = shared.group_of(&database) {
        if other.name == group.name {
            return Ok(vec![already_joined(&database, &group.name)]);
        }
        let text = format!(
            "Database '{database}' is already participating in a different availability group."
        );
        return Err(Message::new(35_259, 16, text));
    }
    if group.state().following.is_none() {
        return Err(not_connected());
    }
    let id = group.state().copy.config.databases.get(&database).map(|config| config.id);
    let id = id.ok_or_else(|| not_a_member(&database, &group.name))?;
    match shared.left(&database) {
        _ if group.distributed => return join_link(shared, &group, &database).await,
        Some(left) if left == id => {}
        Some(_) => return Err(lacks_log(&database)),
        None => return super::restored::join(shared, &group, &database).await.map(|()| vec![]),
    }
    let mut state = group.state();
    // A copy that left the group is adopted again when a new session begins.
    group.persist(&mut state, |copy| {
        copy.asked.insert(database, true);
    })?;
    state.again += 1;
    drop(state);
    group.touch();
    Ok(vec![])
}

/// On a forwarder: a copy that is RESTORING joins the distributed group, and continues from the log
/// that it has (SQL Server docs, "Configure a distributed availability group": manual seeding).
/// The primary must still have the log that follows (the text of error 1478).
async fn join_link(shared: &Arc<Shared>, link: &Arc<Group>, name: &str) -> SqlResult<Vec<Message>> {
    let restoring = shared.entries().get(name).is_some_and(|entry| entry.restoring);
    let database =
        shared.database(name).filter(|_| restoring).ok_or_else(|| not_restoring(name))?;
    if shared.left(name).is_some() && !shared.faults.get().dropped_copies_join_links {
        return Err(lacks_log(name));
    }
    let question =
        super::transport::Frame::HasLog { database: name.into(), forks: database.forks() };
    super::restored::ask(link, name, question).await?;
    super::sides::take_in(shared, link, &database)?;
    // The other side learns of it in a new session.
    link.state().again += 1;
    link.touch();
    Ok(vec![])
}

pub(super) fn not_connected() -> Message {
    Message::new(
        35_250,
        16,
        "The connection to the primary replica is not active. The command cannot be processed.",
    )
}

pub(super) fn lacks_log(database: &str) -> Message {
    Message::new(
        1478,
        16,
        format!(
            "The mirror database, \"{database}\", has insufficient transaction log data to \
             preserve the log backup chain of the principal database. This may happen if a log \
             backup from the principal database has not been taken or has not been restored on \
             the mirror database."
        ),
    )
}

pub(super) fn not_restoring(database: &str) -> Message {
    Message::new(
        1464,
        16,
        format!(
            "Database \"{database}\" is not in a recovering state which is required for a mirror \
             database or secondary database. The remote database must be restored using WITH \
             NORECOVERY."
        ),
    )
}

/// On a forwarder: removes the database from this side of the distributed group.
fn forget(shared: &Arc<Shared>, group: &Arc<Group>, database: &str) -> SqlResult<Vec<Message>> {
    for link in shared.links_of(&group.name) {
        if link.state().copy.local.contains(database) {
            super::sides::give_up(shared, &link, vec![database.into()])?;
        }
    }
    Ok(vec![])
}

/// On a forwarder: suspends or resumes the log that arrives from the other side. RESUME also
/// resumes data movement to its own group.
fn side(
    shared: &Arc<Shared>,
    group: &Arc<Group>,
    database: &str,
    suspends: bool,
) -> SqlResult<Vec<Message>> {
    for link in shared.links_of(&group.name) {
        let mut state = link.state();
        if state.copy.was_primary {
            continue;
        }
        link.persist(&mut state, |copy| {
            if suspends {
                copy.suspended.insert(database.into(), 0);
            } else {
                copy.suspended.remove(database);
            }
        })?;
        // The other side learns of it in a new session.
        state.again += 1;
    }
    group.touch();
    if suspends { Ok(vec![]) } else { resume(group, database) }
}

/// Removes the copy from the group. It is RESTORING until it joins again or is dropped.
fn leave(shared: &Arc<Shared>, group: &Arc<Group>, database: &str) -> SqlResult<Vec<Message>> {
    leave_database(group, shared, database, true)?;
    let mut state = group.state();
    group.persist(&mut state, |copy| {
        copy.asked.insert(database.into(), false);
    })?;
    // The primary learns of it in a new session. Until then, the primary would continue to wait for
    // this copy.
    state.again += 1;
    drop(state);
    group.touch();
    Ok(vec![])
}

/// Suspends data movement. On the primary this applies to all secondaries, and on a secondary only
/// to itself.
fn suspend(group: &Arc<Group>, database: &str) -> SqlResult<Vec<Message>> {
    let mut state = group.state();
    group.persist(&mut state, |copy| {
        copy.suspended.insert(database.into(), 0);
    })?;
    drop(state);
    tracing::info!(group = group.name, database, "data movement has been suspended (35264)");
    group.reconcile();
    Ok(vec![])
}

/// Resumes data movement. After a forced failover, log that only this copy has is cut off when the
/// new session begins.
fn resume(group: &Arc<Group>, database: &str) -> SqlResult<Vec<Message>> {
    let mut state = group.state();
    group.persist(&mut state, |copy| {
        copy.suspended.remove(database);
    })?;
    state.again += 1;
    drop(state);
    tracing::info!(group = group.name, database, "data movement has been resumed (35265)");
    group.reconcile();
    Ok(vec![])
}

fn already_joined(database: &str, group: &str) -> Message {
    Message::new(
        41_145,
        10,
        format!(
            "Cannot join database '{database}' to availability group '{group}'. The database has \
             already joined the availability group. This is an informational message. No user \
             action is required."
        ),
    )
}

fn not_a_member(database: &str, group: &str) -> Message {
    Message::new(
        41_132,
        16,
        format!(
            "Cannot join database '{database}' to availability group '{group}'. The specified \
             database does not belong to the availability group. Verify the names of the database \
             and the availability group, and retry the command specifying the correct names."
        ),
    )
}

fn not_here(database: &str, group: &str) -> Message {
    Message::new(
        41_148,
        16,
        format!(
            "Cannot add or join database '{database}' to availability group '{group}'. The \
             database does not exist on this instance of SQL Server. Verify that the database \
             name is correct and that the database exists on the server instance. Then retry the \
             command specifying the correct database name."
        ),
    )
}

fn on_primary(database: &str, group: &str) -> Message {
    Message::new(
        35_240,
        16,
        format!(
            "Database '{database}' cannot be joined to or unjoined from availability group \
             '{group}'. This operation is not supported on the primary replica of the \
             availability group."
        ),
    )
}

fn not_started(database: &str, group: &str) -> Message {
    Message::new(
        35_239,
        16,
        format!(
            "The ALTER DATABASE <database-name> SET HADR SUSPEND (or SET HADR RESUME) statement \
             failed on database '{database}' of availability group '{group}'. Either the \
             availability group does not contain the specified database, or the database has not \
             joined the availability group, or the database has not yet started. Reenter the \
             command after the database is online and has joined the availability group."
        ),
    )
}

fn not_joined(database: &str) -> Message {
    Message::new(
        35_242,
        16,
        format!(
            "Cannot complete this ALTER DATABASE <database-name> SET HADR operation on database \
             '{database}'. The database is not joined to an availability group. After the \
             database has joined the availability group, retry the command."
        ),
    )
}
