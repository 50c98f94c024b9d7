//! The runner's own T-SQL. Each batch answers with one row. If no row comes back, the session
//! executes nothing (NOEXEC or a similar option).

use super::{BARRIER, DONE, File, Order, STAGE, history::FileState};
use crate::model::{DatabaseName, migration, name::literal};

/// Error number of all the guard's errors, which differ only in their text.
const GUARD_ERROR: i32 = 50_020;
/// Milliseconds to wait for the lock. The session of a runner whose pod was deleted ends at once,
/// so a lock that is held for longer belongs to a run that is still alive.
const LOCK_TIMEOUT_MS: u32 = 10_000;

/// Options that are set before every file, whatever the file before it changed. They are those of
/// sqlcmd, and those that indexed views need (QUOTED_IDENTIFIER, which the sqlcmd of ODBC turns
/// off).
const OPTIONS: &str = "\
SET NOEXEC OFF;
SET PARSEONLY OFF;
SET FMTONLY OFF;
SET IMPLICIT_TRANSACTIONS OFF;
SET XACT_ABORT OFF;
SET NOCOUNT ON;
SET ROWCOUNT 0;
SET ANSI_NULLS, ANSI_PADDING, ANSI_WARNINGS, ANSI_NULL_DFLT_ON ON;
SET ARITHABORT, CONCAT_NULL_YIELDS_NULL, QUOTED_IDENTIFIER ON;
SET NUMERIC_ROUNDABORT OFF;
SET LOCK_TIMEOUT -1;
SET DEADLOCK_PRIORITY HIGH;
SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
";

/// The first batch: the guard, then the lock that only one runner can hold at a time. It keeps the
/// lock until its session ends.
pub(super) fn open(order: &Order) -> String {
    let busy = throw(
        "another run of this script has not ended: its session has the program_name quorate-script",
    );
    format!(
        "{OPTIONS}{}\nDECLARE @got int;\nEXEC @got = sp_getapplock @Resource = N'quorate_script', \
         @LockMode = N'Exclusive', @LockOwner = N'Session', @LockTimeout = {LOCK_TIMEOUT_MS};\nIF @got \
         < 0\n{busy}\nSELECT N'open' AS answer;",
        guard(order)
    )
}

/// Notes in the journal which migrations this attempt is to run. If it fails, and a person finishes
/// the script, the next release finds them there.
pub(super) fn planned(order: &Order, files: &[&File]) -> String {
    note(order, files.iter().map(|file| entry(order, file, FileState::Planned)))
}

/// The batch before a file: it sets the options, and notes in the journal that the file begins.
pub(super) fn started(order: &Order, file: &File) -> String {
    format!("{OPTIONS}{}", note(order, [entry(order, file, FileState::Started)]))
}

/// Notes in the journal that a file was run, unless it left a transaction open. Of the options that
/// the file may have changed, only those that would disturb this batch are reset. NOEXEC is not
/// among them: a file that left it on was not executed to its end, and the missing answer shows
/// that.
pub(super) fn done(order: &Order, file: &File) -> String {
    let open = throw(
        "it left a transaction open, which is rolled back: end it with COMMIT in the same file",
    );
    format!(
        "SET IMPLICIT_TRANSACTIONS OFF;\nSET XACT_ABORT ON;\nSET NOCOUNT ON;\nSET ROWCOUNT 0;\nIF \
         @@TRANCOUNT > 0\n{open}\n{}",
        note(order, [entry(order, file, FileState::Done)])
    )
}

/// Writes the completion token after the last file.
pub(super) fn finished(order: &Order) -> String {
    note(order, [set(&order.database, DONE, &order.completion)])
}

/// The guard, then statements that set properties.
fn note(order: &Order, statements: impl IntoIterator<Item = String>) -> String {
    let statements = Vec::from_iter(statements).join("\n");
    format!("{}\n{statements}\nSELECT N'noted' AS answer;", guard(order))
}

/// T-SQL that sets an extended property of a database, whether it exists or not. The session then
/// uses that database.
pub fn set(database: &DatabaseName, name: &str, value: &str) -> String {
    let arguments = format!("@name = {}, @value = {}", literal(name), literal(value));
    format!(
        "USE {};\nIF EXISTS (SELECT 1 {})\n    EXEC sys.sp_updateextendedproperty \
         {arguments};\nELSE\n    EXEC sys.sp_addextendedproperty {arguments};",
        database.quoted(),
        property(name)
    )
}

/// Writes a file's entry in the journal.
fn entry(order: &Order, file: &File, state: FileState) -> String {
    let value = format!("{} {} {state}", order.attempt, file.sha256);
    set(&order.database, &migration::property(&file.name), &value)
}

fn property(name: &str) -> String {
    format!("FROM sys.extended_properties AS p WHERE p.class = 0 AND p.name = {}", literal(name))
}

/// Throws an error everywhere except in a promoted database of the stage. Production is writable
/// and has the barrier, too, so only the stage property distinguishes them. The texts must not
/// contain percent signs, because THROW formats them.
fn guard(order: &Order) -> String {
    let without = |name: &str, value: &str| {
        format!(
            "IF NOT EXISTS (SELECT 1 {} AND CAST(p.value AS nvarchar(4000)) = {})",
            property(name),
            literal(value)
        )
    };
    let links: Vec<_> =
        order.links.iter().map(|link| format!(" AND g.name <> {}", link.literal())).collect();
    [
        format!("USE {};", order.database.quoted()),
        without(STAGE, &order.attempt),
        throw(
            "this is not the stage of this attempt: extended property quorate_stage, set after \
             promotion, is different or missing",
        ),
        without(BARRIER, &order.barrier),
        throw(
            "extended property quorate_barrier is different or missing: this is not the promoted \
             copy, or a file dropped the property (sqlpackage: IgnoreExtendedProperties)",
        ),
        "IF ISNULL(CAST(DATABASEPROPERTYEX(DB_NAME(), N'Updateability') AS nvarchar(20)), N'') <> \
         N'READ_WRITE'"
            .into(),
        throw("the database is not writable here: this replica is not the primary of the stage"),
        "IF ISNULL(HAS_PERMS_BY_NAME(NULL, NULL, N'VIEW ANY DEFINITION'), 0) = 0".into(),
        throw("the login cannot see distributed AGs: grant it VIEW ANY DEFINITION"),
        format!(
            "IF EXISTS (SELECT 1 FROM sys.availability_groups AS g WHERE g.is_distributed = 1{})",
            links.concat()
        ),
        throw(
            "a distributed AG still exists: the stage is linked to production, or this is \
             production",
        ),
    ]
    .join("\n")
}

fn throw(message: &str) -> String {
    format!("BEGIN\n    THROW {GUARD_ERROR}, {}, 1;\nEND;", literal(message))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{model::GroupName, sql::Secret};
    use std::time::Duration;

    #[test]
    fn a_run_is_guarded_and_keeps_a_journal() {
        let order = Order {
            host: "orders-v2-rw".into(),
            port: 1433,
            authorities: [].into(),
            login: "quorate_script_shop_1".into(),
            password: Secret::new("run'pw"),
            database: DatabaseName::new("o'rd]ers").unwrap(),
            barrier: "uid/1/o'nce".into(),
            attempt: "uid/1".into(),
            completion: "uid/1/done".into(),
            links: vec![GroupName::new("shop-dr").unwrap()],
            within: Duration::from_secs(900),
            batch_within: None,
        };
        let script = super::super::ParsedScript::new([("01_tables.sql", "SELECT 1")]).unwrap();
        let file = &script.files[0];
        let batches = [
            ("first of all", open(&order)),
            ("to read the journal", super::super::History::query()),
            ("before the first file", planned(&order, &[file])),
            ("before a file", started(&order, file)),
            ("at its end", done(&order, file)),
            ("last of all", finished(&order)),
        ];
        let shown: Vec<_> =
            batches.iter().map(|(when, batch)| format!("-- {when}\n{batch}\n")).collect();
        insta::assert_snapshot!(shown.concat());
    }
}
