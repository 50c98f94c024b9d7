//! Observations that the released operators saved (`tests/stories/releases/observations.rs`). Each
//! file has the name of the reason that its operator decided, as that reason is called today.

use crate::{deploy::files, text};
use quorate::{
    cli::explain::explain,
    decide::{
        self, Observation,
        saved::{self, Saved},
    },
    model::{Writers, format::Format},
};
use serde_json::{Value, json};

const FOLDER: &str = "tests/generated/observations";

fn observation(release: &str, reason: &str) -> Value {
    serde_json::from_str(&text(&format!("{FOLDER}/{release}/{reason}.json"))).unwrap()
}

fn group(observation: &Value) -> Observation {
    let (Saved::Group(group), _) = saved::read(&observation.to_string()).unwrap() else {
        panic!("it is an upgrade")
    };
    group
}

#[test]
fn each_is_explained_with_the_reason_that_its_release_gave_and_can_be_saved_again() {
    for release in ["c68f967", "4204bb0", "621f7de8", "20112db7", "19a0a39b"] {
        let names = files(&format!("{FOLDER}/{release}"));
        assert!(!names.is_empty(), "{release} lacks observations");
        for name in names {
            let path = format!("{FOLDER}/{release}/{name}");
            let json = text(&path);
            let words = explain(&json, false).unwrap_or_else(|error| panic!("{path} {error}"));
            let plan: Value = serde_json::from_str(&explain(&json, true).unwrap()).unwrap();
            let reason = plan["reason"].as_str().unwrap();
            assert_eq!(reason, name.trim_end_matches(".json"), "{path}\n{words}");
            let (read, _) = saved::read(&json).unwrap();
            let again = match &read {
                Saved::Group(group) => saved::write(group),
                Saved::Upgrade(upgrade) => saved::write(upgrade),
                Saved::Import(import) => saved::write(import),
            };
            assert_eq!(saved::read(&again).unwrap(), (read, Format::CURRENT), "{path}");
        }
    }
}

#[test]
fn a_healthy_group_of_each_format_has_its_certificates() {
    for (release, format) in [("c68f967", Format::FIRST), ("4204bb0", Format::SECOND)] {
        let healthy = observation(release, "Healthy");
        assert_eq!(saved::read(&healthy.to_string()).unwrap().1, format);
        let healthy = group(&healthy);
        assert_eq!(healthy.primary().unwrap().setup.format, format);
        let plan = decide::decide(&healthy);
        assert!(plan.steps().all(|step| step.name() != "ImportPartner"), "{release}: {plan:?}");
    }
}

#[test]
fn the_service_for_writers_leads_where_format_1_says() {
    let mut saved = observation("c68f967", "Healthy");
    assert_eq!(group(&saved).routed.writers, Writers::Primary);
    *saved.pointer_mut("/routed/readers").unwrap() = json!(true);
    assert_eq!(group(&saved).routed.writers, Writers::Readers);
}

#[test]
fn a_cure_of_format_1_is_the_recovery_step_that_is_due_at_its_time() {
    let mut saved = observation("c68f967", "Healthy");
    for (cure, step) in [(0, 0), (1, 0), (2, 1), (3, 0), (5, 2), (11, 3)] {
        saved["replicas"]["orders-0"]["cure"] = json!(cure);
        assert_eq!(
            group(&saved).replicas.values().next().unwrap().recovery_step,
            step,
            "cure {cure}"
        );
    }
}

#[test]
fn a_newer_format_and_a_malformed_observation_are_refused_with_the_cause() {
    for (field, value, cause) in [
        ("format", json!({ "number": 99, "needs": 98 }), "use a version with format 98 or later"),
        ("format", json!("3"), "expected struct Format"),
        ("routed", json!(7), "expected struct Routed"),
    ] {
        let mut saved = observation("c68f967", "Healthy");
        saved[field] = value;
        let error = explain(&saved.to_string(), false).unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
}
