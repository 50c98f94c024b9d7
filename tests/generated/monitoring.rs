//! Alerts and the dashboard, tested by Prometheus' own tool. `QUORATE_PROMTOOL` names it.

use serde_json::{Value, json};
use std::{collections::BTreeSet, fs, process::Command};

const TESTS: &str = include_str!("alerts-test.yaml");
const DASHBOARD: &str = include_str!("../../deploy/monitoring/dashboard.json");

/// Those of Quorate's dashboard, and of the example for SQL Server's own metrics.
fn panels() -> Vec<Value> {
    let example = &super::deploy::read("deploy/examples/exporter-monitoring.yaml")[1];
    let panels = |text: &str| -> Vec<Value> {
        serde_json::from_value(serde_json::from_str::<Value>(text).unwrap()["panels"].take())
            .unwrap()
    };
    [DASHBOARD, example["data"]["sql-server.json"].as_str().unwrap()].map(panels).concat()
}

/// Runs the tool in a folder with these files.
fn promtool(arguments: &[&str], files: &[(&str, &str)]) {
    let Ok(promtool) = std::env::var("QUORATE_PROMTOOL") else {
        return println!("skipped: QUORATE_PROMTOOL does not name the tool of Prometheus");
    };
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in files {
        fs::write(folder.path().join(name), text).unwrap();
    }
    let said = Command::new(promtool).args(arguments).current_dir(&folder).output().unwrap();
    assert!(
        said.status.success(),
        "{}{}",
        String::from_utf8_lossy(&said.stdout),
        String::from_utf8_lossy(&said.stderr)
    );
}

#[test]
fn each_alert_has_a_description_and_a_runbook_that_begin_with_one_command() {
    let rules = &super::deploy::read("deploy/monitoring/alerts.yaml")[0]["spec"];
    let runbooks = include_str!("../../docs/guides/alerts.md");
    for rule in rules["groups"][0]["rules"].as_array().unwrap() {
        let name = rule["alert"].as_str().unwrap();
        let annotation = |key: &str| rule["annotations"][key].as_str().unwrap_or_default();
        let url = format!("docs/guides/alerts.md#{}", name.to_lowercase());
        assert_eq!(annotation("runbook_url"), url);
        let (_, command) = annotation("description").split_once(". Start with: ").expect(name);
        assert!(command.starts_with("kubectl quorate "), "{name}");
        let mut command = command.to_string();
        for label in ["group", "namespace"] {
            let value = format!("{{{{ $labels.{label} }}}}");
            let kept = rule["expr"].as_str().unwrap().split(')').next().unwrap();
            assert!(!command.contains(&value) || kept.contains(label), "{name} has no {label}");
            command = command.replace(&value, &label.to_uppercase());
        }
        assert!(runbooks.contains(&format!("\n## {name}\n\nRun `{command}`")), "{name}: {command}");
    }
}

#[test]
fn each_alert_fires_in_time_and_only_for_its_cause() {
    let mut rules = super::deploy::read("deploy/monitoring/alerts.yaml")[0]["spec"].take();
    promtool(&["check", "rules", "alerts.yaml"], &[("alerts.yaml", &rules.to_string())]);
    for rule in rules["groups"][0]["rules"].as_array_mut().unwrap() {
        let name = format!("alertname: {}\n", rule["alert"].as_str().unwrap());
        assert!(TESTS.contains(&name), "no test for {name}");
        // The tool compares all annotations, and the test above has checked the others.
        rule["annotations"] = json!({ "summary": rule["annotations"]["summary"] });
    }
    let rules = rules.to_string();
    promtool(
        &["test", "rules", "test.yaml"],
        &[("alerts.yaml", rules.as_str()), ("test.yaml", TESTS)],
    );
}

#[test]
fn each_panel_of_the_dashboard_says_what_its_numbers_mean() {
    for panel in panels() {
        let (title, shown) = (&panel["title"], &panel["fieldConfig"]["defaults"]);
        assert!(
            title.is_string() && panel["description"].is_string(),
            "{title} has no description"
        );
        assert!(
            shown["unit"].is_string() || shown["mappings"].is_array(),
            "{title} has neither a unit nor words"
        );
    }
}

#[test]
fn prometheus_understands_each_query_of_the_dashboard() {
    let dashboard: Value = serde_json::from_str(DASHBOARD).unwrap();
    let panels = panels();
    let targets = panels.iter().flat_map(|panel| panel["targets"].as_array().unwrap());
    let queries = targets.chain(dashboard["annotations"]["list"].as_array().unwrap());
    let rules = queries.enumerate().map(|(index, query)| {
        let expression = query["expr"]
            .as_str()
            .unwrap()
            .replace("$namespace", "shop")
            .replace("$group", "orders");
        json!({"record": format!("query_{index}"), "expr": expression})
    });
    let rules: Vec<_> = rules.collect();
    let rules = json!({"groups": [{"name": "dashboard", "rules": rules}]}).to_string();
    promtool(&["check", "rules", "dashboard.yaml"], &[("dashboard.yaml", rules.as_str())]);
}

#[test]
fn alerts_leave_out_the_reasons_that_their_tables_mark() {
    use quorate::decide::{Reason, backup, reason::Effect::NoAlert};
    let of_groups = Reason::ALL.iter().filter(|it| it.has(NoAlert)).map(|it| it.as_str());
    let of_backups = backup::Reason::ALL.iter().filter(|it| it.has(NoAlert)).map(|it| it.as_str());
    let filters = include_str!("../../deploy/monitoring/alerts.yaml").split("reason!").skip(1);
    let left_out = filters.flat_map(|rest| rest.split('"').nth(1).unwrap().split('|'));
    assert_eq!(left_out.collect::<BTreeSet<_>>(), of_groups.chain(of_backups).collect());
}
