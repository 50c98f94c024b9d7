//! The statements of a cutover (SQL Server docs, "Prepare a secondary database for an Always On
//! availability group", and "Availability database prerequisites and restrictions").

use super::{
    Batch, Context, RunAs,
    backup_login::{mark, mark_as_restored},
    database,
    distributed::discard::{drop_after, is},
    name::FENCE,
    owner,
    role::{epoch_not_newer, locked, refuse_unless},
    session,
};
use crate::{
    decide::step::CutoverStep,
    model::{DatabaseName, name::literal},
    sql::error::guard,
};

/// Recovery also upgrades a database of an older version, and undoes its open transactions.
const RECOVERY_TIMEOUT_SECONDS: u64 = 12 * 3_600;

pub(super) fn batches(
    step: &CutoverStep,
    database: &DatabaseName,
    epoch: u64,
    context: &Context<'_>,
) -> Vec<Batch> {
    let group = context.group.name.quoted();
    let quoted = database.quoted();
    let epoch = epoch_not_newer(&context.group.name, epoch);
    let unmark = format!("DELETE {};", mark(database));
    let is_fenced = format!(
        "EXISTS (SELECT 1 FROM sys.server_triggers AS t WHERE t.name = {} AND t.is_disabled = 0)",
        literal(FENCE)
    );
    match step {
        // It takes no lock, because an election must not wait for it.
        CutoverStep::RecoverRestored { keep_cdc, enable_broker } => {
            let lines = [
                epoch,
                only_restored(database, &format!("d.state = 1 AND {is_fenced}")),
                session::kill_all(&session::foreign()),
                database::recover(database, *keep_cdc, *enable_broker),
            ];
            vec![Batch::new(RunAs::Admin, lines.join("\n")).within(RECOVERY_TIMEOUT_SECONDS)]
        }
        CutoverStep::AddRestored { backs_up_first } => {
            let add = format!("ALTER AVAILABILITY GROUP {group} ADD DATABASE {quoted};");
            let mut batches = vec![
                Batch::new(RunAs::Admin, format!("{epoch}\n{}", database::open_to_all(database)))
                    .within(60),
                Batch::new(RunAs::Admin, owner::in_group(database)).within(60),
            ];
            if *backs_up_first {
                batches.extend([back_up_again(database), database::chain(database)]);
            }
            batches.push(Batch::new(RunAs::Admin, format!("{epoch}\n{add}")).within(60));
            batches.push(Batch::new(RunAs::Admin, mark_as_restored(database)));
            batches
        }
        CutoverStep::JoinRestored => {
            let join = format!("ALTER DATABASE {quoted} SET HADR AVAILABILITY GROUP = {group};");
            let lines = [epoch, only_restored(database, "d.state = 1"), join, unmark];
            // A session from before the fence could write here after a promotion.
            let end_sessions =
                session::kill_all(&format!("{} AND {is_fenced}", session::foreign()));
            vec![Batch::new(RunAs::Admin, end_sessions), locked(RunAs::Admin, &lines).within(30)]
        }
        CutoverStep::CheckpointRestored => vec![database::checkpoint(database)],
        CutoverStep::DropRestored(_) => {
            let guards =
                vec![epoch, only_restored(database, &format!("(d.state = 1 OR {is_fenced})"))];
            vec![drop_after(guards, database), Batch::new(RunAs::Admin, unmark)]
        }
    }
}

/// Error 1475 also comes for a database that shows a log chain, and then asks for a log backup.
fn back_up_again(database: &DatabaseName) -> Batch {
    let quoted = database.quoted();
    let has_chain = is(
        database,
        "d.recovery_model = 1 AND EXISTS (SELECT 1 FROM sys.database_recovery_status AS r WHERE \
         r.database_id = d.database_id AND r.last_log_backup_lsn IS NOT NULL)",
    );
    let text = format!(
        "IF {has_chain}\nBEGIN\n    BACKUP DATABASE {quoted} TO DISK = N'NUL';\n    BACKUP LOG \
         {quoted} TO DISK = N'NUL';\nEND;"
    );
    Batch::new(RunAs::Admin, text).within(RECOVERY_TIMEOUT_SECONDS)
}

fn only_restored(database: &DatabaseName, state: &str) -> String {
    let is_unchanged = is(database, &format!("d.replica_id IS NULL AND {state}"));
    let changed = format!("database {database} has changed since it was restored");
    let foreign = format!("Quorate did not restore this {database}. To fix: drop or rename it");
    [
        refuse_unless(&is_unchanged, guard::CHANGED, &changed),
        refuse_unless(&format!("EXISTS (SELECT 1 {})", mark(database)), guard::TAKEN, &foreign),
    ]
    .join("\n")
}
