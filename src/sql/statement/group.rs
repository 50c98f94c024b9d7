//! Membership and options of the group.

use super::{
    Batch, Context, RunAs, database,
    name::ACT,
    role::{epoch_not_newer, locked},
};
use crate::model::{DatabaseName, Mode, ReplicaName, SecondaryConnections, name::literal};
use std::collections::BTreeSet;

/// CREATE AVAILABILITY GROUP on the first primary, with commit quorum 0.
pub(super) fn create(
    members: &[(ReplicaName, Mode)],
    databases: &BTreeSet<DatabaseName>,
    context: &Context<'_>,
) -> Vec<Batch> {
    let group = &context.group.name;
    // With databases, the other replicas begin with manual seeding, as in `add_replica`.
    let seeding = |place| if place == 0 || databases.is_empty() { "AUTOMATIC" } else { "MANUAL" };
    let replicas: Vec<_> = members
        .iter()
        .enumerate()
        .map(|(place, (name, mode))| replica(name, *mode, seeding(place), context))
        .collect();
    let databases: Vec<_> = databases.iter().map(DatabaseName::quoted).collect();
    let databases = if databases.is_empty() {
        String::new()
    } else {
        format!("DATABASE {} ", databases.join(", "))
    };
    let basic = if context.group.is_basic() { "BASIC, " } else { "" };
    let create = format!(
        "\
IF NOT EXISTS (SELECT 1 FROM sys.availability_groups AS g WHERE g.name = {})
CREATE AVAILABILITY GROUP {}
WITH ({basic}CLUSTER_TYPE = EXTERNAL, AUTOMATED_BACKUP_PREFERENCE = PRIMARY, DB_FAILOVER = ON, REQUIRED_SYNCHRONIZED_SECONDARIES_TO_COMMIT = 0)
FOR {databases}REPLICA ON
    {};",
        group.literal(),
        group.quoted(),
        replicas.join(",\n    ")
    );
    let names = members.iter().map(|(name, _)| context.group.host(name)).collect();
    vec![
        Batch { names, ..Batch::new(RunAs::Admin, create).within(30) },
        grant_create_any_database(context),
    ]
}

/// The same for all replicas of the spec, after each database has got a log chain.
pub(super) fn create_for(
    first: &ReplicaName,
    databases: &BTreeSet<DatabaseName>,
    context: &Context<'_>,
) -> Vec<Batch> {
    let mut members: Vec<_> = context.group.replicas.clone().into_iter().collect();
    members.sort_by_key(|(name, _)| name != first);
    databases.iter().map(database::chain).chain(create(&members, databases, context)).collect()
}

/// JOIN as an administrator, as in Microsoft's guides for Linux. Then the rights on the group, with
/// CREATE ANY DATABASE if the replica holds data.
pub(super) fn join(holds_data: bool, context: &Context<'_>) -> Vec<Batch> {
    let join = format!(
        "IF NOT EXISTS (SELECT 1 FROM sys.availability_groups AS g WHERE g.name = {})\n{}",
        context.group.name.literal(),
        alter("JOIN WITH (CLUSTER_TYPE = EXTERNAL)", context)
    );
    let grant = if holds_data { grant_create_any_database(context) } else { grant_control() };
    vec![Batch::new(RunAs::Admin, join).within(60), grant]
}

/// Lets automatic seeding create databases on this instance. It runs as the administrator.
/// Microsoft's agent for Kubernetes gives its own login ALTER ANY DATABASE for this purpose, which
/// is no smaller right.
fn grant_create_any_database(context: &Context<'_>) -> Batch {
    let grant = alter("GRANT CREATE ANY DATABASE", context);
    Batch::new(RunAs::Admin, format!("{grant}\n{}", grant_control().text))
}

/// Gives `quorate_act` CONTROL on the group and its links, as Microsoft's guide for Linux gives it
/// to Pacemaker. By the pages of the statements it is not needed, so a refusal is no error.
pub fn grant_control() -> Batch {
    let text = format!(
        "\
DECLARE @grant nvarchar(max) = (
    SELECT STRING_AGG(CAST(N'BEGIN TRY GRANT CONTROL ON AVAILABILITY GROUP::' + QUOTENAME(g.name) + N' TO [{ACT}]; END TRY BEGIN CATCH END CATCH;' AS nvarchar(max)), N' ')
    FROM sys.availability_groups AS g);
IF @grant IS NOT NULL EXEC (@grant);"
    );
    Batch::new(RunAs::Admin, text)
}

/// ADD REPLICA on the primary, with manual seeding. Automatic seeding is turned on once the replica
/// may create databases, because SQL Server does not repeat a seeding that was refused.
pub(super) fn add_replica(name: &ReplicaName, mode: Mode, context: &Context<'_>) -> Batch {
    let text =
        alter(&format!("ADD REPLICA ON {}", replica(name, mode, "MANUAL", context)), context);
    Batch { names: vec![context.group.host(name)], ..Batch::new(RunAs::Act, text).within(15) }
}

/// REMOVE REPLICA on the primary.
pub(super) fn remove_replica(name: &ReplicaName, context: &Context<'_>) -> Batch {
    Batch::new(RunAs::Act, alter(&format!("REMOVE REPLICA ON {}", name.literal()), context))
        .within(15)
}

pub(super) fn set_mode(name: &ReplicaName, mode: Mode, epoch: u64, context: &Context<'_>) -> Batch {
    modify(name, &format!("AVAILABILITY_MODE = {}", mode.keyword()), epoch, context)
}

pub(super) fn set_seeding(
    name: &ReplicaName,
    automatic: bool,
    epoch: u64,
    context: &Context<'_>,
) -> Batch {
    let mode = if automatic { "AUTOMATIC" } else { "MANUAL" };
    modify(name, &format!("SEEDING_MODE = {mode}"), epoch, context)
}

pub(super) fn set_connections(
    name: &ReplicaName,
    allowed: SecondaryConnections,
    epoch: u64,
    context: &Context<'_>,
) -> Batch {
    let option = format!("SECONDARY_ROLE (ALLOW_CONNECTIONS = {})", allowed.keyword());
    modify(name, &option, epoch, context)
}

pub(super) fn set_session_timeout(
    name: &ReplicaName,
    seconds: u32,
    epoch: u64,
    context: &Context<'_>,
) -> Batch {
    modify(name, &format!("SESSION_TIMEOUT = {seconds}"), epoch, context)
}

fn modify(name: &ReplicaName, option: &str, epoch: u64, context: &Context<'_>) -> Batch {
    in_epoch(&format!("MODIFY REPLICA ON {} WITH ({option})", name.literal()), epoch, context)
}

pub(super) fn set_commit_quorum(epoch: u64, value: u32, context: &Context<'_>) -> Batch {
    let change = format!("SET (REQUIRED_SYNCHRONIZED_SECONDARIES_TO_COMMIT = {value})");
    in_epoch(&change, epoch, context)
}

/// Changes the group on the recorded primary, unless a newer epoch is stored there.
fn in_epoch(change: &str, epoch: u64, context: &Context<'_>) -> Batch {
    locked(RunAs::Act, &[epoch_not_newer(&context.group.name, epoch), alter(change, context)])
        .within(15)
}

fn alter(change: &str, context: &Context<'_>) -> String {
    format!("ALTER AVAILABILITY GROUP {} {change};", context.group.name.quoted())
}

/// A replica with its options. SQL Server accepts no others for a configuration-only replica
/// (47110).
fn replica(name: &ReplicaName, mode: Mode, seeding: &str, context: &Context<'_>) -> String {
    let url = literal(&context.group.endpoint_url(name));
    let options = if mode.holds_data() {
        format!(
            "FAILOVER_MODE = EXTERNAL, SEEDING_MODE = {seeding}, SECONDARY_ROLE \
             (ALLOW_CONNECTIONS = {}), ",
            context.group.secondary_connections.keyword()
        )
    } else {
        String::new()
    };
    format!(
        "{} WITH (ENDPOINT_URL = {url}, {options}AVAILABILITY_MODE = {})",
        name.literal(),
        mode.keyword()
    )
}
