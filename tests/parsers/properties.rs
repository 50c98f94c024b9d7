//! What has to hold for any input of scripts, of names in a bucket, and of what a twin sends.

#![allow(clippy::unwrap_used)]

use jiff::Timestamp;
use quorate::{
    decide::backup::{
        chain::Chain,
        receipt::{Catalogue, Files, StoredObject, format_in},
        retire::retire,
    },
    model::{GroupName, backup::BackupKind},
    sql::{script::ParsedScript, twin},
};
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub struct Parser {
    pub name: &'static str,
    /// Panics if a property does not hold. Returns whether the input was accepted.
    pub check: fn(&[u8]) -> bool,
    /// A valid input with so many items.
    pub sample: fn(usize) -> String,
    /// The number of items in a large input of real life.
    pub usual: usize,
}

pub const PARSERS: [Parser; 3] = [
    Parser { name: "script", check: check_script, sample: script, usual: 500 },
    Parser { name: "bucket", check: check_bucket, sample: bucket, usual: 6_000 },
    Parser { name: "twin", check: check_twin, sample: twin, usual: 100 },
];

/// Stands between the files of a script. The first line of each is its name.
const NEXT_FILE: u8 = b'~';

fn script(files: usize) -> String {
    let text = ":setvar a \"b c\"\n:on error exit\n/* /* GO */ */ SELECT N'it''s $(a)', [x]]] -- \
                $env$\nGO 2\nRAISERROR('${env}', 10, 1);\r\nGO;\n";
    (0..files).map(|number| format!("V{number}.1__a.sql\n{text}{}", NEXT_FILE as char)).collect()
}

/// Every file runs once or is named as skipped, and a refusal says why.
fn check_script(input: &[u8]) -> bool {
    let files = input.split(|byte| *byte == NEXT_FILE).filter_map(|file| {
        let (name, content) = file.split_at(file.iter().position(|byte| *byte == b'\n')? + 1);
        Some((String::from_utf8_lossy(name).trim().to_owned(), content))
    });
    let script = match ParsedScript::read(
        files.clone(),
        &[],
        &[("env".into(), "it's]".into())].into(),
        None,
    ) {
        Ok(script) => script,
        Err(faults) => {
            assert!((1..=11).contains(&faults.len()), "{faults:?}");
            return false;
        }
    };
    let given: BTreeSet<_> =
        files.map(|(name, _)| name).filter(|name| quorate::sql::script::counts(name)).collect();
    let mut named: Vec<_> =
        script.files.iter().map(|file| &file.name).chain(&script.skipped).collect();
    named.sort();
    assert_eq!(named, Vec::from_iter(&given));
    for file in &script.files {
        assert!(
            file.batches.iter().flat_map(|batch| [batch.first, batch.last]).is_sorted(),
            "{file:?}"
        );
    }
    true
}

/// A log backup every five minutes, and a data backup each day.
fn bucket(backups: usize) -> String {
    let names = |number: i64, kind: BackupKind| {
        let at = 1_700_000_000_000 + number * 300_000;
        let files = Files::new(Timestamp::from_millisecond(at).unwrap(), kind, 1, 2, 7);
        let last = number * 10 + if kind == BackupKind::Log { 10 } else { 1 };
        format!(
            "{}\n{}_{}_{last}_{at}_{}_0_2.json\n",
            files.names().join("\n"),
            files.stem,
            number * 10,
            at + 1_000
        )
    };
    let data = (0..backups as i64).step_by(288).map(|number| names(number, BackupKind::Full));
    data.chain((0..backups as i64).map(|number| names(number, BackupKind::Log))).collect()
}

/// A restore needs only objects that exist, and retention leaves it the last moment.
fn check_bucket(input: &[u8]) -> bool {
    let text = String::from_utf8_lossy(input);
    let names: BTreeSet<_> = text.lines().collect();
    let stored = Timestamp::from_second(1_800_000_000).unwrap();
    let objects: Vec<_> =
        names.iter().map(|name| StoredObject { name: (*name).into(), bytes: 1, stored }).collect();
    for object in &objects {
        assert!(object.written().is_none_or(|at| at <= stored));
        assert!(format_in(&object.name).is_none() || object.name.contains("format-"));
    }
    let catalogue = Catalogue::new(&objects);
    let deleted = BTreeSet::from_iter(retire(&catalogue, 14));
    let chain = Chain::new(&catalogue.receipts);
    std::hint::black_box((chain.spans(), chain.gaps()));
    let Some(plan) = chain.plan(None) else { return false };
    for name in plan
        .steps
        .iter()
        .flat_map(|step| step.receipt.files.names().into_iter().chain([step.receipt.name()]))
    {
        assert!(names.contains(name.as_str()) && !deleted.contains(&name), "{name}");
    }
    true
}

/// The row in the first line, and the heartbeat in the second.
fn twin(databases: usize) -> String {
    let names = (0..databases).map(|number| format!("db{number}"));
    let positions: Value =
        names.clone().map(|name| json!({ "database": name, "fork": "f", "lsn": "37" })).collect();
    let commits: Value = names.map(|name| (name, json!({ "lsn": "37", "at": 5 }))).collect();
    let hash = format!("0200{}", "a".repeat(136));
    let row = json!({
        "card": { "name": "west", "address": "fd00::1", "host": "west-rw", "authorities": "PEM", "passwordHash": hash },
        "record": {
            "serial": 1, "era": 1, "state": "Leading", "since": 5, "twin": "east", "odd": true, "led": 1, "link": 1,
            "proven": positions,
        },
        "first": true, "certificates": { "west-0": "30ab" }, "version": [16, 0, 1], "synchronous": false,
    });
    format!(
        "{row}\n{}",
        json!({ "commits": commits, "positions": positions, "link": 1, "upgrades": {} })
    )
}

/// What is accepted can be stored and read again, and has nothing that could end a literal of
/// T-SQL.
fn check_twin(input: &[u8]) -> bool {
    let text = String::from_utf8_lossy(input);
    let (row, heartbeat) = text.split_once('\n').unwrap_or((&text, &text));
    match twin::read_heartbeat(heartbeat) {
        (Some(heartbeat), _) => {
            assert_eq!(
                twin::read_heartbeat(&json!(heartbeat).to_string()),
                (Some(heartbeat), false)
            )
        }
        (None, unreadable) => assert!(unreadable),
    }
    let west = GroupName::new("west").unwrap();
    let Ok(row) = twin::read_row(&west, row) else { return false };
    for text in row.certificates.values().chain([
        &row.card.address,
        &row.card.host,
        &row.card.password_hash,
    ]) {
        assert!(text.chars().all(|c| c.is_ascii_alphanumeric() || "-.:".contains(c)), "{text}");
    }
    assert_eq!(twin::read_row(&west, &json!(row).to_string()), Ok(row));
    true
}
