//! The copies on a secondary that is lent to a rehearsal (SQL Server docs, "Remove a secondary
//! database from an availability group").

use super::{
    Batch, RunAs, Unbuildable,
    discard::{drop_after, is, kill_users, only_as_judged},
    mark::{self, only_stage},
    only_where_it_follows,
};
use crate::{
    decide::{distributed::Mark, proof::Proof},
    model::{DatabaseName, GroupName},
    sql::{
        error::guard,
        statement::role::{locked, refuse_if, refuse_unless},
    },
};

/// Seconds for the recovery, which redoes the log that has arrived and undoes open transactions.
const RECOVERY_TIMEOUT_SECONDS: u64 = 3_600;

/// Refuses unless the group has a database of this name. No other database can have that name on
/// one of its replicas.
fn only_of(group: &GroupName, database: &DatabaseName) -> String {
    let listed = format!(
        "EXISTS (SELECT 1 FROM sys.availability_databases_cluster AS c JOIN \
         sys.availability_groups AS g ON g.group_id = c.group_id WHERE g.name = {} AND \
         c.database_name = {})",
        group.literal(),
        database.literal()
    );
    refuse_unless(&listed, guard::NOT_A_STAGE, &format!("the group has no database {database}"))
}

fn only_outside(database: &DatabaseName) -> String {
    let message = format!("the copy of database {database} is in the group");
    refuse_if(&is(database, "d.replica_id IS NOT NULL"), guard::NOT_A_STAGE, &message)
}

/// Refuses unless this is a copy of one of the group's databases that has left the group.
pub(super) fn only_taken_out(group: &GroupName, database: &DatabaseName) -> String {
    format!("{}\n{}", only_of(group, database), only_outside(database))
}

/// On the stage's primary, SET HADR OFF would end the link for this database. The recovery runs
/// without the lock of the operator's batches, because an election cannot wait for it.
pub(super) fn take_out(
    group: &GroupName,
    database: &DatabaseName,
    token: &str,
) -> Result<Vec<Batch>, Unbuildable> {
    let quoted = database.quoted();
    let leave = [
        only_where_it_follows(group),
        only_of(group, database),
        format!(
            "IF {}\n    ALTER DATABASE {quoted} SET HADR OFF;",
            is(database, "d.replica_id IS NOT NULL")
        ),
    ];
    let guards = [only_taken_out(group, database)];
    let recover = format!(
        "SET XACT_ABORT ON;\n{}\nIF {}\n    RESTORE DATABASE {quoted} WITH RECOVERY;",
        guards.concat(),
        is(database, "d.state = 1")
    );
    Ok(vec![
        locked(RunAs::Admin, &leave).within(30),
        Batch::new(RunAs::Admin, recover).within(RECOVERY_TIMEOUT_SECONDS),
        mark::guarded(&guards, database, Mark::Barrier, token)?,
        // This one comes last, because the policy takes it as the sign that everything is done.
        mark::guarded(&guards, database, Mark::Stage, token)?,
    ])
}

/// Ends the sessions in the copy, and drops it.
pub(super) fn drop(group: &GroupName, proof: &Proof, token: Option<&str>) -> Batch {
    let database = &proof.copy.database;
    let ours = token.map_or_else(|| only_of(group, database), |token| only_stage(database, token));
    drop_after(
        vec![ours, only_outside(database), only_as_judged(proof), kill_users(database)],
        database,
    )
}
