//! What is stored changes only with a new format. `formats/` has the inventory of each one.

use super::inventory;
use crate::{
    objects, recovery,
    stage::{Setup, Stage, in_a_world_of_its_own, seconds, upgrade::SCRIPT},
    twins::regions::{Regions, has},
    world::bucket::Bucket,
};
use quorate::model::format::Format;
use serde_json::json;
use std::{collections::BTreeSet, fs, path::PathBuf};

const RECIPE: &str = "see \"Change what is stored\" in CONTRIBUTING.md";

fn path(format: i32) -> PathBuf {
    format!("{}/tests/stories/releases/formats/{format}.txt", env!("CARGO_MANIFEST_DIR")).into()
}

fn written(format: i32) -> BTreeSet<String> {
    let text = fs::read_to_string(path(format))
        .unwrap_or_else(|error| panic!("format {format}: {error}; {RECIPE}"));
    text.lines().map(String::from).collect()
}

async fn of_a_twin_with_backups() -> BTreeSet<String> {
    let regions = Regions::empty(recovery::setup(2_060), "Asynchronous");
    let Regions { east, west, .. } = &regions;
    let bucket = recovery::open_bucket(east);
    recovery::give_secret(west, Bucket::KEY, bucket.ca_pem());
    regions.start();
    regions.introduce().await;
    regions.follows(west).await;
    regions.until("it takes backups", 120, || has(east, "Recoverable", "True", "Continuous")).await;
    east.pass(seconds(35)).await;
    &inventory::of_instance(east, "orders-east-0").await | &inventory::of_objects(east)
}

async fn of_server_objects() -> BTreeSet<String> {
    let stage = objects::ready(objects::setup(2_062)).await;
    objects::give_script(&stage, &objects::add_job("nightly"));
    objects::settles(&stage).await;
    inventory::of_instance(&stage, "orders-1").await
}

async fn of_an_upgrade() -> BTreeSet<String> {
    let (stage, _user) = Stage::staged(Setup::new(2_061), SCRIPT).await;
    stage.upgrade(|spec| spec["approvals"] = json!({ "retire": "Manual" }));
    assert!(stage.comes_to("RunningScript").await);
    stage
        .until("the script runs", seconds(30), |stage| {
            !stage.plane.api.all("jobs", "shop").is_empty()
        })
        .await;
    let mut lines = inventory::of_objects(&stage);
    assert!(stage.comes_to("Soaking").await);
    stage.pass(seconds(10)).await;
    lines.extend(inventory::of_objects(&stage));
    lines.extend(inventory::of_instance(&stage, "orders-1").await);
    lines.extend(inventory::of_database(&stage, "orders-v2-0").await);
    // If the same settings got another hash, every pod would restart.
    let pod = stage.plane.api.find("pods", "shop", "orders-0").unwrap();
    lines.insert(format!(
        "hash of a pod's settings {}",
        pod["metadata"]["labels"]["quorate.dev/revision"]
    ));
    lines
}

#[test]
fn what_is_stored_changes_only_with_a_new_format() {
    let mut now = inventory::of_documents();
    now.extend(inventory::of_names());
    now.extend(in_a_world_of_its_own(of_a_twin_with_backups()));
    now.extend(in_a_world_of_its_own(of_an_upgrade()));
    now.extend(in_a_world_of_its_own(of_server_objects()));
    let current = Format::CURRENT.number;
    // The inventory of a format is written once.
    if std::env::var_os("QUORATE_REGENERATE").is_some() && !path(current).exists() {
        fs::write(path(current), now.iter().map(|line| format!("{line}\n")).collect::<String>())
            .unwrap();
    }
    let before = written(current);
    let gone: Vec<_> = before.difference(&now).collect();
    let new: Vec<_> = now.difference(&before).collect();
    assert!(
        now == before,
        "format {current} has changed; {RECIPE}\ngone: {gone:#?}\nnew: {new:#?}"
    );
}

#[test]
fn formats_only_grow_and_each_is_documented() {
    let Format { number, needs } = Format::CURRENT;
    assert!(needs <= super::LAST as i32, "the last release could not work with format {number}");
    let formats = include_str!("../../../docs/design/formats.md");
    let releases = include_str!("../../../docs/reference/compatibility.md");
    for format in 1..=number {
        assert!(formats.contains(&format!("\n| {format} | ")), "the table lacks format {format}");
        assert!(releases.contains(&format!("` | {format} |\n")), "no commit has format {format}");
    }
    // Formats 1 and 2 have recordings, and no inventory.
    let current = written(number);
    // A trigger grows by one more case in which it refuses. Since format 6 the permanent one always
    // admits the backup pod, and its mark follows from its logins. All else stays.
    let has_grown = |line: &str| {
        let line = line
            .replace("quorate 1f201f7f7683f809", "quorate 2f96a4fdf86efcb1")
            .replace("N'quorate_twin')", "N'quorate_backup', N'quorate_twin')");
        let start = line.strip_suffix(" ROLLBACK; END;").map(|start| format!("{start} OR "));
        current.contains(&line)
            || start.is_some_and(|start| current.iter().any(|now| now.starts_with(&start)))
    };
    // `geo.rs` shows how a record with `spec.geo` is read. No release has stored that reason.
    let is_migrated = |line: &str| line.contains(".geo") || line.ends_with("\"Deprecated\"");
    for format in 3..=number {
        let mut gone = &written(format) - &current;
        gone.retain(|line| !has_grown(line) && !is_migrated(line));
        assert!(
            gone.is_empty(),
            "format {number} lacks what format {format} has; {RECIPE}\n{gone:#?}"
        );
    }
}

/// People update the clusters of twins one after the other.
#[test]
fn the_last_release_can_read_what_its_twin_tells_it() {
    let of_twins = |format| written(format).into_iter().filter(|line| line.starts_with("twin "));
    let known = BTreeSet::from_iter(of_twins(super::LAST as i32));
    // It skips a new field, but fails at a new value.
    let values = of_twins(Format::CURRENT.number).filter(|line| line.contains(" may be "));
    assert_eq!(Vec::from_iter(values.filter(|line| !known.contains(line))), [""; 0]);
    assert!(
        known.iter().any(|line| line.contains(" may be ")),
        "the inventory has changed its form"
    );
}
