//! The promise of docs/reference/compatibility.md, checked against what `crds/released/` holds of
//! each release. This file is about custom resources: what a release accepts, every later one
//! accepts, too.

#[path = "promise/commands.rs"]
mod commands;
#[path = "promise/names.rs"]
mod names;
#[path = "promise/observations.rs"]
mod observations;

use super::deploy::{accepted, files, read};
use serde_json::Value;
use std::{collections::BTreeSet, fs, path::Path};

/// Changes that refuse nothing that worked with a release. Say beside each one why.
const HARMLESS: &str = include_str!("promise/harmless.txt");

/// The exception of docs/reference/compatibility.md. No later change may lower such a limit.
fn is_first_limit(change: &str) -> bool {
    change.split_once(": max").is_some_and(|(path, limit)| {
        let is_passed_on = |name| quorate::api::PASSED_ON.iter().any(|(field, _)| *field == name);
        limit.contains(" was null ") && path.split(['.', '[']).any(is_passed_on)
    })
}

fn text(path: &str) -> String {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    fs::read_to_string(file).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// The folder of each release.
fn releases() -> Vec<String> {
    let found = files("crds/released");
    for release in ["c68f967", "4204bb0", "621f7de8", "20112db7", "19a0a39b"] {
        assert!(found.iter().any(|name| name == release), "crds/released lacks {release}");
    }
    found.iter().map(|release| format!("crds/released/{release}")).collect()
}

/// What the schema `new` refuses or lacks, and `old` did not, in sentences. Keywords that are not
/// listed below must not change.
fn broken(at: &str, old: &Value, new: &Value) -> Vec<String> {
    let keywords: BTreeSet<&String> = [old, new]
        .into_iter()
        .filter_map(Value::as_object)
        .flat_map(|schema| schema.keys())
        .collect();
    keywords
        .into_iter()
        .flat_map(|keyword| broken_by(keyword, at, &old[keyword], &new[keyword]))
        .collect()
}

fn broken_by(keyword: &str, at: &str, old: &Value, new: &Value) -> Vec<String> {
    let accepts_as_much = match keyword {
        "properties" => {
            return old
                .as_object()
                .into_iter()
                .flatten()
                .flat_map(|field| broken_field(at, field, new))
                .collect();
        }
        "items" | "additionalProperties" => return broken(&format!("{at}[]"), old, new),
        "required" => {
            return lacking(new, old).map(|name| format!("{at} must have {name}")).collect();
        }
        "enum" if old.is_array() && new.is_array() => {
            return lacking(old, new).map(|value| format!("{at} must not be {value}")).collect();
        }
        "x-kubernetes-validations" => {
            return new_rules(old, new)
                .map(|rule| format!("{at} has a new rule: {rule}"))
                .collect();
        }
        "description" | "title" => true,
        "minimum" | "minLength" | "minItems" | "minProperties" => new.as_f64() <= old.as_f64(),
        "maximum" | "maxLength" | "maxItems" | "maxProperties" => {
            new.is_null() || old.as_f64().is_some_and(|old| new.as_f64() >= Some(old))
        }
        "enum" | "pattern" | "type" => new.is_null(),
        "format" => new.is_null() || old == "int32" && new == "int64",
        "x-kubernetes-preserve-unknown-fields" => new == true,
        _ => false,
    };
    if accepts_as_much || old == new {
        vec![]
    } else {
        vec![format!("{at}: {keyword} was {old} and is {new}")]
    }
}

fn broken_field(at: &str, (name, old): (&String, &Value), fields: &Value) -> Vec<String> {
    let at = format!("{at}.{name}");
    match fields.get(name) {
        Some(new) => broken(&at, old, new),
        None => vec![format!("{at} is gone")],
    }
}

/// The items of a list that another one does not have.
fn lacking<'a>(list: &'a Value, other: &'a Value) -> impl Iterator<Item = &'a Value> {
    let other = other.as_array().map(Vec::as_slice).unwrap_or_default();
    list.as_array().into_iter().flatten().filter(move |item| !other.contains(item))
}

/// Rules that can refuse what was accepted before. Kubernetes 1.30 and later skips them for values
/// that an update does not change, but not when the same manifest creates an object.
fn new_rules<'a>(old: &'a Value, new: &'a Value) -> impl Iterator<Item = &'a str> {
    let rules = |list: &'a Value| list.as_array().into_iter().flatten();
    let text = |rule: &'a Value| rule["rule"].as_str().unwrap();
    let known: Vec<&str> = rules(old).map(text).collect();
    rules(new).map(text).filter(move |rule| !known.contains(rule))
}

#[test]
fn whatever_a_schema_no_longer_accepts_is_found() {
    for (old, new, sentence) in [
        (
            "{properties: {a: {type: string}}}",
            "{properties: {a: {type: string}, b: {type: string}}}",
            "",
        ),
        ("{properties: {a: {type: string}}}", "{properties: {}}", "spec.a is gone"),
        ("{properties: {a: {type: string}}}", "{}", "spec.a is gone"),
        ("{required: [a]}", "{required: [a, b]}", r#"spec must have "b""#),
        ("{required: [a]}", "{}", ""),
        ("{type: string}", "{type: integer}", r#"spec: type was "string" and is "integer""#),
        (
            "{items: {type: string}}",
            "{items: {type: integer}}",
            r#"spec[]: type was "string" and is "integer""#,
        ),
        (
            "{additionalProperties: {maxLength: 9}}",
            "{additionalProperties: {maxLength: 8}}",
            "spec[]: maxLength was 9 and is 8",
        ),
        ("{description: old}", "{description: new}", ""),
        ("{enum: [A, B]}", "{enum: [B, C]}", r#"spec must not be "A""#),
        ("{enum: [A]}", "{}", ""),
        ("{}", "{enum: [A]}", r#"spec: enum was null and is ["A"]"#),
        ("{minimum: 1}", "{minimum: 0}", ""),
        ("{minimum: 1}", "{}", ""),
        ("{minimum: 0}", "{minimum: 1}", "spec: minimum was 0 and is 1"),
        ("{}", "{minLength: 1}", "spec: minLength was null and is 1"),
        ("{maxItems: 9}", "{maxItems: 10}", ""),
        ("{maxItems: 9}", "{}", ""),
        ("{maxItems: 9}", "{maxItems: 8}", "spec: maxItems was 9 and is 8"),
        ("{}", "{maximum: 8}", "spec: maximum was null and is 8"),
        ("{pattern: a}", "{}", ""),
        ("{pattern: a}", "{pattern: b}", r#"spec: pattern was "a" and is "b""#),
        ("{format: int32}", "{format: int64}", ""),
        ("{format: int64}", "{format: int32}", r#"spec: format was "int64" and is "int32""#),
        ("{}", "{x-kubernetes-preserve-unknown-fields: true}", ""),
        (
            "{x-kubernetes-preserve-unknown-fields: true}",
            "{}",
            "spec: x-kubernetes-preserve-unknown-fields was true and is null",
        ),
        ("{default: 1}", "{default: 2}", "spec: default was 1 and is 2"),
        (
            "{x-kubernetes-validations: [{rule: self > 1, message: old}]}",
            "{x-kubernetes-validations: [{rule: self > 1, message: new}]}",
            "",
        ),
        ("{x-kubernetes-validations: [{rule: self > 1}]}", "{}", ""),
        ("{}", "{x-kubernetes-validations: [{rule: self > 1}]}", "spec has a new rule: self > 1"),
    ] {
        let [was, is]: [Value; 2] =
            [old, new].map(|schema| serde_saphyr::from_str(schema).unwrap());
        assert_eq!(broken("spec", &was, &is).join("; "), sentence, "{old} to {new}");
    }
}

/// The same for the specs of two definitions, with their names and columns.
fn broken_definition(old: &Value, new: &Value) -> Vec<String> {
    let plural = old["names"]["plural"].as_str().unwrap();
    let mut found = Vec::new();
    for pointer in
        ["/group", "/scope", "/names/kind", "/names/plural", "/names/singular", "/versions/0/name"]
    {
        found.extend(
            (old.pointer(pointer) != new.pointer(pointer))
                .then(|| format!("{plural}: {pointer} differs")),
        );
    }
    for list in ["shortNames", "categories"] {
        found.extend(
            lacking(&old["names"][list], &new["names"][list])
                .map(|name| format!("{plural} lacks {name}")),
        );
    }
    let columns = |spec: &Value| -> Value {
        let all = spec["versions"][0]["additionalPrinterColumns"].as_array().unwrap();
        all.iter().map(|column| column["name"].clone()).collect()
    };
    found.extend(
        lacking(&columns(old), &columns(new)).map(|name| format!("{plural} lacks column {name}")),
    );
    let schema = "/versions/0/schema/openAPIV3Schema";
    found.extend(broken(plural, old.pointer(schema).unwrap(), new.pointer(schema).unwrap()));
    found
}

#[test]
fn what_the_definitions_of_a_release_accepted_is_still_accepted() {
    let mut found = Vec::new();
    for release in releases() {
        let definitions = read(&format!("{release}/kustomization.yaml")).remove(0);
        let definitions = definitions["resources"].as_array().unwrap();
        assert!(!definitions.is_empty(), "{release} lacks its definitions");
        for file in definitions.iter().map(|file| file.as_str().unwrap()) {
            let old = read(&format!("{release}/{file}")).remove(0);
            let new = read(&format!("crds/{file}")).remove(0);
            let changes = broken_definition(&old["spec"], &new["spec"]).into_iter();
            let harmful = changes.filter(|change| {
                !HARMLESS.lines().any(|line| line == change) && !is_first_limit(change)
            });
            found.extend(harmful.map(|change| format!("{release}: {change}")));
        }
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[test]
fn the_examples_of_a_release_are_still_accepted() {
    for release in releases() {
        let [groups, upgrades] = accepted(&format!("{release}/examples"));
        assert!(groups > 0 && upgrades > 0, "{release} lacks its examples");
    }
}
