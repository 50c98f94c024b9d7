//! The names that people write into manifests, scripts, queries and values files. `crds/offered.txt`
//! lists them, one in a line. `released/` has that list and the examples of the last release.

use crate::{
    deploy::{accepted, files, read},
    text,
};
use clap::{Command, CommandFactory};
use quorate::{
    cli::{Cli, Exit},
    decide::{
        self, backup,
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
use std::{collections::BTreeSet, fmt::Display, sync::LazyLock};
use strum::{VariantArray, VariantNames};

#[derive(Default)]
struct Offered(BTreeSet<String>);

impl Offered {
    fn now() -> Self {
        let mut offered = Self::default();
        offered.command("quorate", &Cli::command());
        offered.add("exit", Exit::VARIANTS.iter().map(|exit| format!("{} {exit:?}", *exit as u8)));
        offered.words();
        for (_, definition) in quorate::api::crds().unwrap() {
            let kind = format!("field {}", definition["spec"]["names"]["kind"].as_str().unwrap());
            offered.fields(
                &kind,
                "",
                &definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"],
            );
        }
        offered.monitoring();
        offered.chart_values("", &read("deploy/chart/values.yaml")[0]);
        offered.literals("src", "key", "quorate.dev/");
        offered.literals("src", "variable", "QUORATE_");
        offered.paths();
        offered.literals("tests/standin/src", "stand-in", "STANDIN_");
        let switches = standin::faults::Switches::default()
            .two_way()
            .into_iter()
            .map(|(name, _)| name.to_uppercase())
            .collect::<Vec<_>>();
        offered.add("stand-in", switches.iter().map(|name| format!("STANDIN_{name}")));
        offered.literals("tests/standin/src", "stand-in", "MSSQL_");
        offered
    }

    fn add(&mut self, kind: &str, names: impl IntoIterator<Item: Display>) {
        self.0.extend(names.into_iter().map(|name| format!("{kind} {name}")));
    }

    /// The fields that the API reference lists.
    fn fields(&mut self, kind: &str, prefix: &str, schema: &Value) {
        static REFERENCE: LazyLock<String> =
            LazyLock::new(|| text("docs/reference/api.md").replace("[]", ""));
        let schema = schema.get("items").unwrap_or(schema);
        for (name, field) in schema["properties"].as_object().into_iter().flatten() {
            let path = format!("{prefix}{name}");
            self.add(kind, REFERENCE.contains(&format!("`{path}`")).then_some(&path));
            self.fields(kind, &format!("{path}."), field);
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
fn the_names_and_examples_of_the_last_release_work_unless_the_changelog_has_an_upgrade_step() {
    let (offered, changelog) = (Offered::now().0, text("CHANGELOG.md"));
    let released = text("tests/generated/released/offered.txt");
    assert!(released.lines().any(|line| line == "command quorate run"), "the list is lost");
    // The last word of a line, or the metric or the top field to which that word belongs.
    let has_step = |line: &str| {
        let name = line.rsplit(' ').next().unwrap().trim_start_matches('$');
        let metric = line.strip_prefix("metric ").and_then(|rest| rest.split(' ').next());
        let field = name.match_indices('.').nth(1).map(|(end, _)| &name[..end]);
        let mut names = [name].into_iter().chain(metric).chain(field);
        names.any(|name| changelog.contains(&format!("`{name}`")))
    };
    let gone = released.lines().filter(|line| !offered.contains(*line) && !has_step(line));
    assert_eq!(Vec::from_iter(gone), [""; 0], "CHANGELOG.md has no upgrade step for these");
    let [groups, upgrades] = accepted("tests/generated/released/examples");
    assert!(groups > 0 && upgrades > 0, "the examples are lost");
}
