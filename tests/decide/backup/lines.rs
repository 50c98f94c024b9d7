//! Which lines a restore reads, and when a group has to begin a new one.

use super::receipts::*;
use quorate_policy::{
    decide::backup::{
        chain::Chain,
        due::{BackupHistory, Primary},
        lines::{Lines, is_ahead},
        receipt::{Receipt, StoredObject},
    },
    model::{
        Lsn,
        line::{LineRecord, Owner, Parent},
    },
};
use std::time::Duration;

/// Name, owner as `namespace/uid` (empty: it has no record), first and last backup (0: it has
/// none), and parent.
type Row = (&'static str, &'static str, i64, i64, &'static str);

fn owner(text: &str) -> Option<Owner> {
    text.split_once('/')
        .map(|(namespace, uid)| Owner { namespace: namespace.into(), uid: uid.into() })
}

fn add(lines: &mut Lines, name: &str, receipts: &[Receipt]) {
    listing(receipts).iter().for_each(|it| {
        lines.add_object(&StoredObject { name: format!("{name}/shop/{}", it.name), ..*it })
    });
}

fn lines(rows: &[Row]) -> Lines {
    let mut lines = Lines::default();
    for (name, whose, first, last, parent) in rows {
        if *last > 0 {
            add(&mut lines, name, &[full(*first, 5), log(*last, 1, 10)]);
        }
        let Some(owner) = owner(whose) else { continue };
        let parent = (!parent.is_empty())
            .then(|| Parent { line: parent.to_string(), at: Some(at(first - 50)) });
        lines.add_record(
            name,
            LineRecord {
                owner,
                number: lines.next_number(),
                life: String::new(),
                began: at(*first),
                parent,
            },
        );
    }
    lines
}

/// `line<second` stands for a line that counts up to that moment.
fn read(lines: &Lines, asker: &str, named: Option<&str>, is_standing: bool) -> String {
    let Ok(history) = lines.history(&owner(asker).unwrap(), named, is_standing) else {
        return "refused".into();
    };
    let words = history
        .into_iter()
        .map(|(line, until)| until.map(|at| format!("{line}<{}", at.as_second())).unwrap_or(line));
    words.collect::<Vec<_>>().join(" ")
}

const PRODUCTION: Row = ("p", "prod/1", 100, 500, "");
const UNRECORDED: Row = ("p", "", 100, 500, "");
const STAGING: Row = ("s", "staging/2", 300, 900, "p");
const NAMESAKE: Row = ("n", "prod/3", 300, 550, "p");

#[test]
fn a_restore_reads_its_own_history_or_refuses() {
    let table: &[(&[Row], &str, &str)] = &[
        (&[], "prod/9", ""),
        (&[PRODUCTION], "staging/9", "refused"),
        (&[PRODUCTION, STAGING], "prod/9", "p"),
        (&[PRODUCTION, STAGING], "staging/2", "s p<250"),
        (&[PRODUCTION, STAGING], "third/9", "refused"),
        (&[PRODUCTION, NAMESAKE], "prod/9", "refused"),
        (&[PRODUCTION, NAMESAKE], "prod/1", "p"),
        (&[PRODUCTION, NAMESAKE], "prod/3", "n p<250"),
        (&[PRODUCTION, NAMESAKE, ("q", "prod/4", 600, 700, "p")], "prod/9", "q p"),
        (&[PRODUCTION, ("q", "prod/4", 600, 700, ""), STAGING], "prod/9", "q p"),
        // The volumes went back twice, and the clock with them.
        (
            &[PRODUCTION, ("q", "prod/1", 200, 300, "p"), ("r", "prod/1", 150, 160, "p")],
            "prod/9",
            "r q p",
        ),
        (&[UNRECORDED], "prod/9", "p"),
        (&[UNRECORDED, ("q", "", 600, 700, "")], "prod/9", "q p"),
        (&[UNRECORDED, ("s", "", 300, 900, "")], "prod/9", "refused"),
        (&[UNRECORDED, STAGING], "prod/9", "refused"),
        (&[UNRECORDED, ("s", "staging/2", 600, 900, "p")], "prod/9", "refused"),
        (&[UNRECORDED, ("s", "staging/2", 600, 900, "")], "prod/9", "refused"),
        // A lifecycle rule has deleted production's backups.
        (&[("p", "prod/1", 100, 0, ""), STAGING], "prod/9", "refused"),
        (&[UNRECORDED, ("q", "prod/4", 600, 700, "p")], "prod/9", "q p"),
    ];
    for (rows, asker, expected) in table {
        assert_eq!(read(&lines(rows), asker, None, true), *expected, "{rows:?} for {asker}");
    }
    assert_eq!(read(&lines(&[PRODUCTION]), "staging/9", None, false), "p", "as restoreFrom asks");
}

#[test]
fn a_named_line_counts_unless_it_is_left_over_from_the_last_disaster() {
    assert_eq!(read(&lines(&[PRODUCTION, NAMESAKE]), "prod/9", Some("p"), true), "p");
    let lines = lines(&[PRODUCTION, ("q", "prod/4", 600, 700, "p")]);
    assert_eq!(read(&lines, "prod/9", Some("p"), false), "p");
    assert_eq!(read(&lines, "prod/9", Some("p"), true), "refused");
    assert_eq!(read(&lines, "prod/9", Some("x"), false), "refused");
}

#[test]
fn a_receipt_from_next_year_does_not_bring_an_old_line_back() {
    let mut lines = lines(&[UNRECORDED, ("q", "", 600, 700, "")]);
    add(&mut lines, "p", &[Receipt { stored: at(400), ..log(365 * DAY, 10, 20) }]);
    assert_eq!(read(&lines, "prod/9", None, true), "q p");
}

#[test]
fn a_folder_is_ahead_only_of_an_instance_that_has_started_since() {
    let chain = Chain::new(&[in_epoch(3, full(100, 5)), in_epoch(3, log(200, 1, 20))]);
    let table = [
        (4, None, 50, Some("20"), Some(false)),
        (4, None, 50, Some("10"), Some(true)),
        (2, None, 50, Some("20"), Some(true)),
        (4, None, 50, None, None),
        (4, None, 500, Some("10"), Some(false)),
        (2, None, 500, Some("20"), Some(false)),
        (4, Some(4), 50, Some("10"), Some(false)),
    ];
    for (epoch, forced, uptime, backed_up, expected) in table {
        let primary = Primary {
            epoch,
            forced,
            now: at(300),
            uptime: Duration::from_secs(uptime),
            ..Primary::default()
        };
        let database = BackupHistory {
            backed_up: backed_up.map(|it| Lsn::new(it).unwrap()),
            ..BackupHistory::default()
        };
        assert_eq!(
            is_ahead(&chain, &primary, &database, at(300)),
            expected,
            "{primary:?} {backed_up:?}"
        );
    }
}
