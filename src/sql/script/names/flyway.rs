//! Flyway's names, by its documentation: "Migrations", "Callback events" and "Script
//! configuration". Prefixes and events are case-sensitive.

use super::version::{LIST, Number, number, sorted, stem};
use crate::sql::script::{FileKind, tools::own_job};

/// Callbacks for other commands than `migrate`, and for its failure, begin with one of these.
const OTHER_CALLBACKS: [&str; 10] = [
    "Baseline",
    "Clean",
    "Connect",
    "EachMigrateError",
    "EachUndo",
    "Info",
    "MigrateError",
    "Repair",
    "Undo",
    "ValidateError",
];

/// When a file runs.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum FlywayPhase {
    AfterConnect,
    BeforeValidate,
    AfterValidate,
    BeforeMigrate,
    Versioned(Vec<Number>),
    BeforeRepeatables,
    Repeatable,
    AfterApplied,
    AfterMigrate,
}

/// Whether a name shows that its folder is Flyway's. `V1.sql` alone does not.
pub fn is_migration(stem: &str) -> bool {
    stem.split_once("__").is_some_and(|(head, _)| {
        head == "R" || ['V', 'U', 'B'].iter().any(|prefix| version(head, *prefix).is_some())
    })
}

pub fn sequence<'a>(names: &[&'a str]) -> Result<Vec<&'a str>, Vec<String>> {
    let mut running = Vec::new();
    let mut faults = Vec::new();
    for name in names {
        let (head, description) = stem(name).split_once("__").unwrap_or((stem(name), ""));
        match phase(head, description) {
            Ok(Some(phase @ FlywayPhase::Versioned(_))) => {
                running.push(((phase, String::new()), *name));
            }
            // Descriptions are compared as text, with blanks for underscores.
            Ok(Some(phase)) => running.push(((phase, description.replace('_', " ")), *name)),
            Ok(None) => {}
            Err(why) => faults.push(format!("{name}: {why}; or {LIST}; or {}", own_job("Flyway"))),
        }
    }
    sorted(running, faults)
}

/// Names that are not Flyway's are those of migrations.
pub fn kind(name: &str) -> FileKind {
    let (head, description) = stem(name).split_once("__").unwrap_or((stem(name), ""));
    match phase(head, description) {
        Ok(Some(FlywayPhase::Versioned(_)) | None) | Err(_) => FileKind::Migration,
        Ok(Some(FlywayPhase::Repeatable)) => FileKind::Repeatable,
        Ok(Some(_)) => FileKind::Callback,
    }
}

/// The version of `V1_2__name.sql`.
pub fn version_of(name: &str) -> Option<Vec<Number>> {
    version(name.split_once("__")?.0, 'V')
}

/// `None`: Flyway would not run it on a database that exists.
fn phase(head: &str, description: &str) -> Result<Option<FlywayPhase>, &'static str> {
    if let Some(version) = version(head, 'V') {
        return Ok(Some(FlywayPhase::Versioned(version)));
    }
    let command =
        head.strip_prefix("before").or_else(|| head.strip_prefix("after")).unwrap_or_default();
    Ok(Some(match head {
        "afterConnect" => FlywayPhase::AfterConnect,
        "beforeValidate" => FlywayPhase::BeforeValidate,
        "afterValidate" => FlywayPhase::AfterValidate,
        "beforeMigrate" => FlywayPhase::BeforeMigrate,
        "afterVersioned" | "beforeRepeatables" => FlywayPhase::BeforeRepeatables,
        "R" if !description.is_empty() => FlywayPhase::Repeatable,
        "afterMigrateApplied" => FlywayPhase::AfterApplied,
        "afterMigrate" => FlywayPhase::AfterMigrate,
        _ if OTHER_CALLBACKS.iter().any(|other| command.starts_with(other)) => return Ok(None),
        _ if ['B', 'U'].iter().any(|prefix| version(head, *prefix).is_some()) => return Ok(None),
        _ if command.starts_with("EachMigrate") => {
            return Err("Quorate runs each file once: put this callback into the migrations");
        }
        _ => return Err("Flyway would ignore it: give it a name such as V2__name.sql"),
    }))
}

/// The version of `V1_2`. Zeros at its end do not count.
fn version(head: &str, prefix: char) -> Option<Vec<Number>> {
    let parts = head.strip_prefix(prefix)?.split(['.', '_']);
    let mut version: Vec<_> = parts.map(number).collect::<Option<_>>()?;
    while version.pop_if(|(digits, _)| *digits == 0).is_some() {}
    Some(version)
}

/// Whether the settings of a migration leave its effect the same. A failure discards the whole
/// stage, so transactions do not matter.
pub fn is_harmless(settings: &[u8]) -> bool {
    crate::text::unicode(settings).is_some_and(|text| {
        let lines = text.lines().map(|line| line.trim_start_matches(crate::text::BOM).trim());
        let mut settings = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
        settings.all(|line| line.starts_with("executeInTransaction"))
    })
}
