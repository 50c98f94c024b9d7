//! What the names of a script's files mean: which ones run, and in which order
//! (docs/guides/scripts.md). Names are read as their tool reads them, or refused.

mod flyway;
pub mod folders;
mod numbered;
mod version;

use super::{FileKind, tools::own_job};
use version::{LIST, Number, number, sorted, stem};

/// Endings of migrations that are programs.
const PROGRAMS: [&str; 9] = ["bash", "bat", "cmd", "cs", "go", "java", "ps1", "py", "sh"];
/// Other endings under which T-SQL is saved.
const SQL_ENDINGS: [&str; 8] = ["ddl", "prc", "sql_", "tab", "trg", "tsql", "udf", "viw"];

/// The names of `*.sql` files in the order in which they run, without those that do not. Errors: a
/// sentence for each name whose meaning is in doubt.
pub fn sequence<'a>(names: &[&'a str]) -> Result<Vec<&'a str>, Vec<String>> {
    if names.iter().any(|name| flyway::is_migration(stem(name))) {
        flyway::sequence(names)
    } else if names.iter().any(|name| golang_migrate(name).is_some()) {
        of_golang_migrate(names)
    } else {
        numbered::sequence(names)
    }
}

/// In which releases a file of this name runs.
pub fn kind(name: &str) -> FileKind {
    if numbered::is_deployment_script(name) { FileKind::Callback } else { flyway::kind(name) }
}

/// The version of a migration, for a tool that counts through all releases.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version {
    pub tool: &'static str,
    numbers: Vec<Number>,
}

pub fn version(name: &str) -> Option<Version> {
    let of_flyway = flyway::version_of(name).map(|numbers| Version { tool: "Flyway", numbers });
    of_flyway.or_else(|| {
        Some(Version { tool: "golang-migrate", numbers: vec![golang_migrate(name)?.0] })
    })
}

/// Why a file that is no SQL changes what its tool would run.
pub fn other_file(name: &str, bytes: &[u8]) -> Option<String> {
    let lower = name.to_ascii_lowercase();
    let (stem, ending) = lower.rsplit_once('.')?;
    let is_migration = stem.starts_with(|c: char| c.is_ascii_digit()) || stem.contains("__");
    if is_migration && (SQL_ENDINGS.contains(&ending) || lower.ends_with(".sql.txt")) {
        return Some(format!(
            "{name}: it looks like a migration, but only *.sql files run: rename it, or {LIST}"
        ));
    }
    let (what, tool) = match ending {
        "conf" if stem.ends_with(".sql") && !flyway::is_harmless(bytes) => {
            ("its settings decide whether and how Flyway runs a migration", "Flyway")
        }
        "conf" | "toml" if stem == "flyway" => ("its settings decide what Flyway runs", "Flyway"),
        "plan" if stem == "sqitch" => ("it decides what Sqitch runs", "Sqitch"),
        _ if is_migration && PROGRAMS.contains(&ending) => ("Quorate runs only SQL", "your tool"),
        _ => return None,
    };
    Some(format!("{name}: {what}: {LIST}, or {}", own_job(tool)))
}

/// The version of `2_name.up.sql`, and whether it is `up` or `down` (golang-migrate's
/// documentation, "Migration filename format").
fn golang_migrate(name: &str) -> Option<(Number, bool)> {
    let (rest, direction) = stem(name).rsplit_once('.')?;
    let version = number(rest.split_once('_')?.0)?;
    ["up", "down"].contains(&direction).then_some((version, direction == "up"))
}

fn of_golang_migrate<'a>(names: &[&'a str]) -> Result<Vec<&'a str>, Vec<String>> {
    let mut running = Vec::new();
    let mut faults = Vec::new();
    for name in names {
        match golang_migrate(name) {
            Some((version, is_up)) => running.extend(is_up.then_some((version, *name))),
            None => faults.push(format!(
                "{name}: golang-migrate would ignore it: give it a name such as 2_name.up.sql, or \
                 {LIST}"
            )),
        }
    }
    sorted(running, faults)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn order(stems: &str) -> Result<String, Vec<String>> {
        let names: Vec<_> =
            stems.split_whitespace().rev().map(|stem| format!("{stem}.sql")).collect();
        let names: Vec<_> = names.iter().map(String::as_str).collect();
        Ok(sequence(&names)?.join(" ").replace(".sql", ""))
    }

    #[test]
    fn files_run_in_the_order_that_their_author_meant() {
        for (running, skipped) in [
            ("V1__z V1.1__a V1_2__a V1.10 V2__a V10__a R__a R__b", "U1__z U10__a B2__all"),
            ("R__10_a R__9_a R__B R__a_b R__a-b R__a1", ""),
            ("beforeMigrate V1__a R__views afterMigrate__grants", "afterMigrateError beforeClean"),
            ("V1__a V2__undo_a V3__rollback", ""),
            (
                "afterConnect beforeValidate afterValidate beforeMigrate V1__a \
                 afterMigrateApplied afterMigrate",
                "",
            ),
            ("2_z.up 010_a.up 11_a.up", "2_z.down 010_a.down"),
            ("9_a 10_b 011_c 99999999999999999999999_d", ""),
            ("1_a 2_scale_down 3_revert_prices", ""),
            ("Script01 Script2 Script10", ""),
            ("Script0001_AddChoice Script0002_AddDropDownValues Script0003_RevertPrices", ""),
            ("1.1_a 1.9_a 1.10_a 02", ""),
            ("01_a 01_b", ""),
            ("202401011200_a 20240102_b 20240102000001_c", ""),
            ("2020-05-22_00_z 2020-05-22_01_a 2020-10-01_00_a", ""),
            ("2025-09-22_00_a 2025-10-3_00_b 2025-10-30_00_c", ""),
            ("2024-02-28_a 2024-02-30_b 2024-03-01_c", ""),
            ("afterMigrate b1 u1 v1 views", ""),
            ("Script.PreDeployment 1_a 2_post_deploy 3_b Shop.publish Script.PostDeployment1", ""),
        ] {
            assert_eq!(order(&format!("{running} {skipped}")), Ok(running.into()));
        }
    }

    #[test]
    fn names_whose_meaning_is_in_doubt_are_refused() {
        for (why, folders) in [
            ("the same version", "V1__a V1.0__b, V01__a V1__b, 1_a.up 001_b.up, 1_a 01_a"),
            ("runs each file once", "V1__a afterEachMigrate"),
            (
                "Flyway would ignore it",
                "V1__a seed_data, V1__a U1_a, V1__a V2_b, V1__a v2__b, V1__a 00_setup, V1__a \
                 aftermigrate, V1__a R",
            ),
            ("golang-migrate would ignore it", "1_a.up 2_b, 1_a.up 2_b.DOWN"),
            ("some environments", "0001_a 0002_reset.ENV.TEST, local.env.seed"),
            (
                "may undo",
                "1_a_up 1_a_down, 002_AddEmail 002_AddEmailRollback, 002_add_email \
                 002_rollback_email, 2_a 2_b_downgrade, 2_a 2_RollBack, 2_a 2_backout, 001.do.a \
                 001.undo.a, deploy rollback, rollback_003, 2_email 2_email_zurueck, Script2_a Script2_a_down, add_email_v2 email_v3_rollback",
            ),
            (
                "differ about their order",
                "a_x B_y, script01 Script02, V1_init V1_1_fix, 20240101_a 2024-12-01_b",
            ),
            ("before or after", "1_a post-deploy"),
        ] {
            for stems in folders.split(", ") {
                let faults = order(stems).unwrap_err();
                assert!(faults[0].contains(why), "{stems}: {faults:?}");
                assert!(faults[0].contains("spec.script.configMap.files"), "{faults:?}");
            }
        }
    }

    #[test]
    fn files_beside_the_sql_are_refused_if_they_change_what_runs() {
        for (name, text, is_refused) in [
            ("V2__a.sql.conf", "shouldExecute=${environment}==test", true),
            ("V2__a.sql.conf", "placeholderReplacement=false", true),
            ("V2__a.sql.conf", "# why\r\nexecuteInTransaction = false\r\n", false),
            ("flyway.toml", "", true),
            ("sqitch.plan", "", true),
            ("V3__fill.java", "", true),
            ("00003_fill.go", "", true),
            ("README.md", "", false),
            ("run.sh", "", false),
        ] {
            assert_eq!(other_file(name, text.as_bytes()).is_some(), is_refused, "{name} {text}");
        }
    }
}
