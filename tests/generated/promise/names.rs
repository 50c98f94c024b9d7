//! The names that people write into scripts, queries and values files. `crds/offered.txt` lists
//! them, one in a line, and each release has a copy of that list.

use super::{releases, text};
use crate::deploy::{files, read};
use clap::{Command, CommandFactory};
use quorate::{
    cli::{Cli, Exit},
    decide::{
        self, backup, deprecated,
        distributed::LinkStep,
        observation::upgrade::UpgradeStep,
        step::twin::TwinStep,
        twin,
        upgrade::{self, Action},
    },
    model::condition::ConditionType,
    telemetry::metrics::Outcome,
};
use serde_json::Value;
use std::{collections::BTreeSet, fmt::Display};
use strum::{VariantArray, VariantNames};

#[derive(Default)]
struct Offered(BTreeSet<String>);

impl Offered {
    fn now() -> Self {
        let mut offered = Self::default();
        offered.command("quorate", &Cli::command());
        offered.add("exit", Exit::VARIANTS.iter().map(|exit| format!("{} {exit:?}", *exit as u8)));
        offered.words();
        offered.monitoring();
        offered.chart_values("", &read("deploy/chart/values.yaml")[0]);
        offered.literals("src", "key", "quorate.dev/");
        offered.literals("src", "variable", "QUORATE_");
        offered.paths();
        offered.literals("tests/standin/src", "stand-in", "STANDIN_");
        offered.literals("tests/standin/src", "stand-in", "MSSQL_");
        offered
    }

    fn add(&mut self, kind: &str, names: impl IntoIterator<Item: Display>) {
        self.0.extend(names.into_iter().map(|name| format!("{kind} {name}")));
    }

    /// A deprecated name counts only while there is the name that it stands for.
    fn add_deprecated(&mut self, kind: &str, names: &deprecated::Names) {
        for (name, deprecated) in names.0 {
            assert!(
                self.0.contains(&format!("{kind} {name}")),
                "{deprecated} stands for {name}, which is no {kind}"
            );
            self.add(kind, [deprecated]);
        }
    }

    fn command(&mut self, path: &str, command: &Command) {
        self.add("command", [path]);
        let kind = format!("command {path}");
        self.add(
            &kind,
            (1..=command.get_positionals().count()).map(|number| format!("ARGUMENT{number}")),
        );
        for argument in command.get_arguments() {
            let long = argument
                .get_long()
                .into_iter()
                .chain(argument.get_all_aliases().unwrap_or_default());
            self.add(&kind, long.map(|long| format!("--{long}")));
            self.add(&kind, argument.get_short().map(|short| format!("-{short}")));
            self.add(&kind, argument.get_env().map(|variable| format!("${}", variable.display())));
        }
        for below in command.get_subcommands() {
            self.command(&format!("{path} {}", below.get_name()), below);
        }
    }

    /// The words of statuses, events and labels of metrics.
    fn words(&mut self) {
        self.add("condition", ConditionType::VARIANTS);
        self.add("group-reason", decide::Reason::ALL);
        self.add("upgrade-reason", upgrade::Reason::ALL);
        self.add("backup-reason", backup::Reason::ALL);
        self.add("twin-reason", twin::Reason::ALL);
        self.add("upgrade-step", UpgradeStep::VARIANTS);
        self.add("check", upgrade::Check::VARIANTS);
        self.add("part", decide::Part::VARIANTS);
        self.add("outcome", Outcome::VARIANTS);
        self.add("step", decide::Step::VARIANTS);
        self.add("step", Action::VARIANTS);
        self.add("step", LinkStep::VARIANTS);
        self.add("step", TwinStep::VARIANTS);
        self.add("step", quorate::model::managed::ObjectChange::VARIANTS);
        self.add_deprecated("group-reason", &deprecated::REASONS);
        self.add_deprecated("check", &deprecated::CHECKS);
        self.add_deprecated("part", &deprecated::PARTS);
        self.add_deprecated("step", &deprecated::STEPS);
    }

    /// Alerts, and the documented metrics with their labels. `tests/stories/metrics.rs` compares
    /// these with what is served.
    fn monitoring(&mut self) {
        let quoted =
            |cell: &str| cell.split('`').skip(1).step_by(2).map(String::from).collect::<Vec<_>>();
        for row in
            text("docs/reference/metrics.md").lines().filter(|line| line.starts_with("| `quorate_"))
        {
            let cells: Vec<_> = row.split('|').collect();
            for metric in quoted(cells[1]) {
                self.add(&format!("metric {metric}"), quoted(cells[2]));
                self.add("metric", [metric]);
            }
        }
        let rules = &read("deploy/monitoring/alerts.yaml")[0]["spec"]["groups"][0]["rules"];
        self.add(
            "alert",
            rules.as_array().unwrap().iter().map(|rule| rule["alert"].as_str().unwrap()),
        );
    }

    /// `chart.rs` checks that values take effect.
    fn chart_values(&mut self, prefix: &str, values: &Value) {
        for (name, value) in values.as_object().into_iter().flatten() {
            self.add("chart", [format!("{prefix}{name}")]);
            // What is below these belongs to Kubernetes.
            if !["affinity", "nodeSelector", "resources"].contains(&name.as_str()) {
                self.chart_values(&format!("{prefix}{name}."), value);
            }
        }
    }

    /// The paths of the health port. `{*name}` matches all that `{name}` does.
    fn paths(&mut self) {
        let source = text("src/telemetry/http.rs").replace("{*", "{");
        self.add(
            "path",
            source.split(".route(\"").skip(1).filter_map(|rest| rest.split('"').next()),
        );
    }

    /// Names that no type lists: the strings in the source, without its tests, that are one name
    /// with this prefix.
    fn literals(&mut self, folder: &str, kind: &str, prefix: &str) {
        let is_name =
            |text: &&str| text.chars().all(|c| c.is_ascii_alphanumeric() || "./_-".contains(c));
        for file in files(folder).iter().filter(|file| !file.starts_with("tests")) {
            let path = format!("{folder}/{file}");
            if file.ends_with(".rs") {
                let source = text(&path);
                let code = source.split("mod tests {").next().unwrap().lines();
                // `option_env!` reads variables of the build.
                let strings = code
                    .filter(|line| !line.contains("option_env!"))
                    .flat_map(|line| line.split('"'));
                self.add(
                    kind,
                    strings
                        .filter(|text| text.starts_with(prefix) && *text != prefix)
                        .filter(is_name),
                );
            } else {
                self.literals(&path, kind, prefix);
            }
        }
    }
}

#[test]
fn the_list_of_offered_names_is_what_the_code_says() {
    crate::same(
        "crds/offered.txt",
        &Offered::now().0.into_iter().map(|line| line + "\n").collect::<String>(),
    );
}

#[test]
fn every_name_that_a_release_offered_is_still_there() {
    let offered = Offered::now().0;
    let mut gone = Vec::new();
    for release in releases() {
        let released = text(&format!("{release}/offered.txt"));
        assert!(
            released.lines().any(|line| line == "command quorate run"),
            "{release} lacks its list of names"
        );
        gone.extend(
            released
                .lines()
                .filter(|line| !offered.contains(*line))
                .map(|line| format!("{release}: {line}")),
        );
    }
    assert!(
        gone.is_empty(),
        "deprecate these instead of removing them (docs/reference/compatibility.md):\n{}",
        gone.join("\n")
    );
}

#[test]
fn every_deprecated_name_is_in_the_documentation() {
    let mut rows = "| What | Deprecated | Use |\n|---|---|---|\n".to_string();
    for (kind, names) in [
        ("reason", deprecated::REASONS),
        ("check", deprecated::CHECKS),
        ("part", deprecated::PARTS),
        ("step", deprecated::STEPS),
    ] {
        rows.extend(
            names
                .0
                .iter()
                .map(|(name, deprecated)| format!("| {kind} | `{deprecated}` | `{name}` |\n")),
        );
    }
    crate::table("docs/reference/compatibility.md", "src/policy/decide/deprecated.rs", &rows);
}
