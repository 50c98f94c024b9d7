//! A link, on one of its two sides (SQL Server docs, "Configure an Always On distributed
//! availability group").

use crate::{
    decide::distributed::{DropAs, Members},
    model::{DatabaseName, GroupName, Mode, Role, name::literal},
    sql::{
        error::guard,
        statement::{
            Batch, RunAs, Unbuildable, backup_login,
            role::{indented, is_here, locked, refuse_if, refuse_unless},
        },
    },
};
use std::collections::BTreeSet;

/// CREATE on the side that leads. `guard` is a further condition, or empty.
pub fn create(group: &GroupName, link: &GroupName, sides: &Members, guard: &str) -> Batch {
    let create = format!(
        "CREATE AVAILABILITY GROUP {} WITH (DISTRIBUTED) AVAILABILITY GROUP ON",
        link.quoted()
    );
    define(group, link, sides, Role::Secondary, guard, &create)
}

/// JOIN on the side that follows.
pub fn join(group: &GroupName, link: &GroupName, sides: &Members, guard: &str) -> Batch {
    let join = format!("ALTER AVAILABILITY GROUP {} JOIN AVAILABILITY GROUP ON", link.quoted());
    define(group, link, sides, Role::Primary, guard, &join)
}

/// Checks the instance's role, the members of an existing link, and the role of this side. Then it
/// runs the statement.
fn define(
    group: &GroupName,
    link: &GroupName,
    sides: &Members,
    never: Role,
    guard: &str,
    statement: &str,
) -> Batch {
    let members = sides.each_ref().map(|(name, url)| {
        format!(
            "{} WITH (LISTENER_URL = {}, AVAILABILITY_MODE = ASYNCHRONOUS_COMMIT, FAILOVER_MODE = \
             MANUAL, SEEDING_MODE = AUTOMATIC)",
            name.literal(),
            literal(url)
        )
    });
    let known = sides.each_ref().map(|(name, url)| {
        format!("r.replica_server_name = {} AND r.endpoint_url = {}", name.literal(), literal(url))
    });
    let other = format!(
        "EXISTS (SELECT 1 FROM sys.availability_groups AS g WHERE g.name = {} AND \
         (g.is_distributed = 0 OR (SELECT COUNT(*) FROM sys.availability_replicas AS r WHERE \
         r.group_id = g.group_id AND ({})) <> 2))",
        link.literal(),
        known.join(" OR ")
    );
    let lines = [
        guard.into(),
        only_where_it_leads(group),
        refuse_if(&other, guard::TAKEN, "a group of this name has other members"),
        refuse_if(
            &with_role(link, never),
            guard::CHANGED,
            "it is the other side of the distributed AG",
        ),
        format!(
            "IF NOT {}\n    {statement}\n        {};",
            is_defined(link),
            members.join(",\n        ")
        ),
    ];
    locked(RunAs::Admin, &lines).within(30)
}

/// MODIFY AVAILABILITY GROUP, if a member has another mode.
pub fn set_mode(
    group: &GroupName,
    link: &GroupName,
    members: &BTreeSet<GroupName>,
    mode: Mode,
) -> Result<Batch, Unbuildable> {
    let number = match mode {
        Mode::Asynchronous => 0,
        Mode::Synchronous => 1,
        Mode::ConfigurationOnly => return Err(Unbuildable::NotSql),
    };
    let modes: Vec<_> = members
        .iter()
        .map(|member| format!("{} WITH (AVAILABILITY_MODE = {})", member.literal(), mode.keyword()))
        .collect();
    let lines = [
        only_where_it_leads(group),
        only_where_it_is_defined(link),
        format!(
            "IF EXISTS (SELECT 1 FROM sys.availability_groups AS g \
             JOIN sys.availability_replicas AS r ON r.group_id = g.group_id \
             WHERE g.name = {} AND r.availability_mode <> {number})\n    \
             ALTER AVAILABILITY GROUP {} MODIFY AVAILABILITY GROUP ON {};",
            link.literal(),
            link.quoted(),
            modes.join(", ")
        ),
    ];
    Ok(locked(RunAs::Act, &lines).within(15))
}

/// AUTOMATIC alone changes nothing, as within a group.
pub fn seed_again(group: &GroupName, link: &GroupName, to: &GroupName) -> Batch {
    let [off, on] = ["MANUAL", "AUTOMATIC"].map(|mode| {
        format!(
            "ALTER AVAILABILITY GROUP {} MODIFY AVAILABILITY GROUP ON {} WITH (SEEDING_MODE = {mode});",
            link.quoted(),
            to.literal()
        )
    });
    let lines = [only_where_it_leads(group), only_where_it_is_defined(link), off, on];
    locked(RunAs::Act, &lines).within(30)
}

/// DROP on a primary. Where the instance has no role in the link, there is nothing to check.
pub fn drop(group: &GroupName, link: &GroupName, as_what: DropAs, guard: &str) -> Batch {
    let role = |role: Role, number, why: &str| refuse_unless(&with_role(link, role), number, why);
    let guards = match as_what {
        DropAs::Leading => vec![
            only_where_it_leads(group),
            role(Role::Primary, guard::CHANGED, "it is not the distributed AG's primary side"),
        ],
        DropAs::Abandoned => vec![
            only_where_it_leads(group),
            role(Role::Secondary, guard::CHANGED, "it is not the distributed AG's secondary side"),
            not_connected(link),
        ],
        DropAs::Outdated => vec![only_where_it_leads(group)],
    };
    let lines = [
        guard.into(),
        format!("IF {}\nBEGIN", is_here(link, "g.is_distributed = 1")),
        indented(&guards),
        format!("    DROP AVAILABILITY GROUP {};\nEND;", link.quoted()),
    ];
    locked(RunAs::Act, &lines).within(if as_what == DropAs::Outdated { 60 } else { 15 })
}

/// FORCE_FAILOVER_ALLOW_DATA_LOSS on the forwarder, unless its side leads already. An ordinary
/// group requires the session key for this (47104). For a link this is not documented, so the key
/// is always set.
pub fn promote(group: &GroupName, link: &GroupName, unless_connected: bool) -> Vec<String> {
    let mut guards = Vec::new();
    if unless_connected {
        guards.push(refuse_unless(
            &with_role(link, Role::Secondary),
            guard::CHANGED,
            "its side's role does not allow promotion",
        ));
        guards.push(not_connected(link));
    }
    // A forced failover of such a copy leaves a database that cannot start
    // (sys.dm_hadr_database_replica_states).
    guards.push(refuse_if(
        "EXISTS (SELECT 1 FROM sys.dm_hadr_database_replica_states AS ds \
         WHERE ds.is_local = 1 AND ds.synchronization_state IN (3, 4))",
        guard::UNSETTLED,
        "a database is reverting or initializing",
    ));
    vec![
        only_where_it_leads(group),
        only_where_it_is_defined(link),
        format!("IF NOT {}\nBEGIN", with_role(link, Role::Primary)),
        indented(&guards),
        "    EXEC sp_set_session_context @key = N'external_cluster', @value = N'yes';".to_string(),
        format!(
            "    ALTER AVAILABILITY GROUP {} FORCE_FAILOVER_ALLOW_DATA_LOSS;\nEND;",
            link.quoted()
        ),
    ]
}

pub fn alter(group: &GroupName, link: &GroupName, what: &str) -> Vec<String> {
    let statement = format!("ALTER AVAILABILITY GROUP {} {what};", link.quoted());
    vec![only_where_it_leads(group), only_where_it_is_defined(link), statement]
}

pub fn set_addresses(group: &GroupName, link: &GroupName, members: &Members) -> Vec<String> {
    let urls = members
        .each_ref()
        .map(|(name, url)| format!("{} WITH (LISTENER_URL = {})", name.literal(), literal(url)));
    alter(group, link, &format!("MODIFY AVAILABILITY GROUP ON {}", urls.join(", ")))
}

pub fn step_down(group: &GroupName, link: &GroupName) -> Vec<String> {
    let steps = indented(&alter(group, link, "SET (ROLE = SECONDARY)"));
    vec![format!("IF NOT {}\nBEGIN\n{steps}\nEND;", with_role(link, Role::Secondary))]
}

pub fn join_copy(group: &GroupName, link: &GroupName, database: &DatabaseName) -> Vec<String> {
    let join = format!(
        "ALTER DATABASE {} SET HADR AVAILABILITY GROUP = {};",
        database.quoted(),
        link.quoted()
    );
    vec![only_where_it_leads(group), join, format!("DELETE {};", backup_login::mark(database))]
}

/// SET HADR RESUME, unless the copy is known to be suspended by a person or an error. A forced failover
/// leaves reason 1, and a restart 5.
/// On a forwarder, the row of its own group shows that. The value of `is_primary_replica` is not
/// documented there, so it is not used.
pub fn resume(group: &GroupName, database: &DatabaseName) -> Batch {
    let text = format!(
        "\
IF EXISTS (SELECT 1 FROM sys.dm_hadr_database_replica_states AS ds
           JOIN sys.availability_groups AS g ON g.group_id = ds.group_id
           WHERE g.name = {} AND ds.is_local = 1 AND ds.is_suspended = 1
               AND ISNULL(ds.suspend_reason, 5) NOT IN (0, 2, 3, 4, 6, 7, 8) AND ds.database_id = DB_ID({}))
    ALTER DATABASE {} SET HADR RESUME;",
        group.literal(),
        database.literal(),
        database.quoted()
    );
    locked(RunAs::Admin, &[text]).within(30)
}

pub fn is_defined(link: &GroupName) -> String {
    format!(
        "EXISTS (SELECT 1 FROM sys.availability_groups AS g WHERE g.name = {} AND \
         g.is_distributed = 1)",
        link.literal()
    )
}

pub fn with_role(link: &GroupName, role: Role) -> String {
    is_here(link, &format!("g.is_distributed = 1 AND rs.role = {}", role.number()))
}

pub fn only_where_it_is_defined(link: &GroupName) -> String {
    refuse_unless(&is_defined(link), guard::NO_LINK, "the distributed AG does not exist here")
}

pub fn only_without_links() -> String {
    let linked = "EXISTS (SELECT 1 FROM sys.availability_groups AS g JOIN \
                  sys.dm_hadr_availability_replica_states AS rs ON rs.group_id = g.group_id AND \
                  rs.is_local = 1 WHERE g.is_distributed = 1 AND rs.role IN (1, 2))";
    refuse_if(linked, guard::TAKEN, "a distributed AG exists here")
}

/// Refuses while the other side is connected. If the instance reports no state, the other side
/// counts as not connected.
fn not_connected(link: &GroupName) -> String {
    refuse_if(
        &is_here(link, "g.is_distributed = 1 AND rs.connected_state = 1"),
        guard::STILL_CONNECTED,
        "the distributed AG's other side is connected",
    )
}

/// A condition: this instance is the primary replica of its own group, which is not a link.
pub fn leads(group: &GroupName) -> String {
    let primary = Role::Primary.number();
    is_here(group, &format!("g.is_distributed = 0 AND rs.role = {primary}"))
}

/// Refuses unless this instance is the primary replica of its group.
pub fn only_where_it_leads(group: &GroupName) -> String {
    refuse_unless(&leads(group), guard::CHANGED, "not the primary of its group")
}

/// Refuses unless this instance is a secondary replica of its group.
pub fn only_where_it_follows(group: &GroupName) -> String {
    let follows =
        is_here(group, &format!("g.is_distributed = 0 AND rs.role = {}", Role::Secondary.number()));
    refuse_unless(&follows, guard::CHANGED, "not a secondary of its group")
}
