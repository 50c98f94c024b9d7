//! What each format adds to an instance (docs/design/formats.md). A new instance gets the same
//! statements as an old one.
//!
//! Every statement may run again. The format is stored last.

use super::{
    Batch, Context, RunAs, Unbuildable,
    fence::{MAY_BE_PROMOTED, PRIMARY_FUNCTION},
    name::{self, FENCE},
    operator_logins,
    role::{has_column, indented},
};
use crate::{
    model::{
        format::Format,
        name::{bracket, literal},
    },
    sql::error::guard,
};

type Migration = fn(&Context<'_>) -> Result<Vec<String>, Unbuildable>;

/// The statements that lead to each format from the one before it.
const MIGRATIONS: [(i32, Migration); 3] = [(2, to_format_2), (3, to_format_3), (6, to_format_6)];

/// Brings an instance from a format to the current one.
pub(super) fn migrate(from: i32, context: &Context<'_>) -> Result<Batch, Unbuildable> {
    let lines = ["SET XACT_ABORT ON;".into(), refuse_too_new(), since(from, context)?];
    Ok(Batch::new(RunAs::Admin, lines.join("\n")).within(30))
}

/// The migrations after a format. Then the current one is stored, unless a newer one is.
pub(super) fn since(from: i32, context: &Context<'_>) -> Result<String, Unbuildable> {
    let mut lines = Vec::new();
    for (_, migration) in MIGRATIONS.iter().filter(|(format, _)| *format > from) {
        lines.extend(migration(context)?);
    }
    let Format { number, needs } = Format::CURRENT;
    lines.push(format!(
        "UPDATE master.dbo.quorate_format SET number = {number}, needs = {needs} WHERE number < \
         {number};"
    ));
    Ok(lines.join("\n"))
}

/// Refuses an instance with which this program cannot work.
pub(in crate::sql) fn refuse_too_new() -> String {
    format!(
        "\
DECLARE @newer nvarchar(200);
IF OBJECT_ID(N'master.dbo.quorate_format') IS NOT NULL
    SELECT @newer = N'it has a newer format. To fix: install a version of Quorate with format ' + CAST(f.needs AS nvarchar(11)) + N' or later'
    FROM master.dbo.quorate_format AS f WHERE f.needs > {};
IF @newer IS NOT NULL
BEGIN
    THROW {}, @newer, 1;
END;",
        Format::CURRENT.number,
        guard::NEWER_FORMAT
    )
}

/// Format 2 is known by its last column.
fn to_format_2(context: &Context<'_>) -> Result<Vec<String>, Unbuildable> {
    let add = |column| {
        // Probes would queue behind an ALTER TABLE that waits for a lock. The setting ends with
        // EXEC.
        let alter = format!(
            "SET LOCK_TIMEOUT 500; ALTER TABLE master.dbo.quorate ADD {} bigint NULL;",
            bracket(column)
        );
        format!("IF NOT {}\n    EXEC ({});", has_column(column), literal(&alter))
    };
    let mut lines = vec![admit_administrator()];
    lines.extend(operator_logins::all(context)?);
    lines.extend(["follows", "promoted", "offline"].map(add));
    Ok(lines)
}

/// Adds `quorate_admin` to the logins that a fence of format 1 lets in.
fn admit_administrator() -> String {
    let listed = |logins: &[&str]| {
        literal(&logins.iter().map(|login| literal(login)).collect::<Vec<_>>().join(", "))
    };
    let old = listed(&[name::LOOK, name::FENCE_GUARD]);
    let new = listed(&[name::LOOK, name::ADMIN, name::FENCE_GUARD]);
    edit_fence(2, &format!("CHARINDEX({old}, m.definition) > 0"), &old, &new)
}

/// Replaces a part of the fence's trigger if the condition holds for its text, `m.definition`. The
/// trigger may be all that is left of its upgrade, so it cannot be written from scratch. ALTER
/// TRIGGER enables a trigger. Migrations share a batch, so the variables have the format's number.
fn edit_fence(format: i32, condition: &str, old: &str, new: &str) -> String {
    let text = format!("@fence{format}");
    let disabled = format!("@disabled{format}");
    format!(
        "\
DECLARE {text} nvarchar(max), {disabled} bit;
SELECT {text} = m.definition, {disabled} = t.is_disabled
FROM sys.server_triggers AS t JOIN sys.server_sql_modules AS m ON m.object_id = t.object_id
WHERE t.name = {} AND {condition};
IF {text} IS NOT NULL
BEGIN
    SET {text} = N'ALTER ' + REPLACE(SUBSTRING({text}, CHARINDEX(N'TRIGGER', {text}), LEN({text})), {old}, {new});
    EXEC ({text});
    IF {disabled} = 1 EXEC (N'DISABLE TRIGGER {} ON ALL SERVER;');
END;",
        literal(FENCE),
        bracket(FENCE)
    )
}

/// One transaction, so that no probe finds a table that it may not read.
fn to_format_3(_: &Context<'_>) -> Result<Vec<String>, Unbuildable> {
    let Format { number, needs } = Format::SECOND;
    let lines = [
        "IF OBJECT_ID(N'master.dbo.quorate_format') IS NULL\n    CREATE TABLE \
         master.dbo.quorate_format (id int NOT NULL PRIMARY KEY, number int NOT NULL, needs int \
         NOT NULL);"
            .into(),
        format!("GRANT SELECT ON dbo.quorate_format TO {};", bracket(name::LOOK)),
        format!(
            "IF NOT EXISTS (SELECT 1 FROM master.dbo.quorate_format)\n    INSERT INTO \
             master.dbo.quorate_format (id, number, needs) VALUES (1, {number}, {needs});"
        ),
    ];
    Ok(vec![
        super::grant_control().text,
        "BEGIN TRANSACTION;".into(),
        indented(&lines),
        "COMMIT TRANSACTION;".into(),
    ])
}

/// Makes a fence refuse clients on a secondary that has lost its primary. A stage's trigger asks
/// for no role, and stays as it is. Format 5 has this, too, unless an older operator wrote the trigger.
fn to_format_6(_: &Context<'_>) -> Result<Vec<String>, Unbuildable> {
    let lacks_the_case = format!(
        "CHARINDEX({}, m.definition) > 0 AND CHARINDEX({}, m.definition) = 0",
        literal(PRIMARY_FUNCTION),
        literal(MAY_BE_PROMOTED)
    );
    let old = "N'ROLLBACK;' + NCHAR(10) + N'END;'";
    let new = format!("{} + {old}", literal(&format!("OR {MAY_BE_PROMOTED} ")));
    Ok(vec![edit_fence(6, &lacks_the_case, old, &new), super::managed::tables::GRANT_BACKUP.into()])
}
