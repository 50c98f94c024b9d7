//! The choice among another server's backups.

use quorate_policy::{
    decide::backup::sets::SourceBackups,
    model::{Lsn, backup::BackupKind, backup_set::BackupSet},
};

/// Reads "F1-2 L1-3 T3-4": full, differential, log or tail, with their LSNs, in the order of time.
/// After a slash: `half` of its stripes, `damaged`, of an `other` server's database, of an
/// `earlier` one, or its recovery forks. Differential backups are based on the first of all.
pub fn sets(text: &str) -> Vec<BackupSet> {
    let set = |(word, index): (&str, i64)| {
        let (name, flaw) = word.split_once('/').unwrap_or((word, ""));
        let (first, last) = name[1..].split_once('-').unwrap();
        let family = if ["other", "earlier"].contains(&flaw) { flaw } else { "a" };
        let (first_fork, fork) = flaw.split_once('>').unwrap_or((family, family));
        BackupSet {
            database: "shop".into(),
            server: if flaw == "other" { "TEST" } else { "SQL1" }.into(),
            kind: match &name[..1] {
                "F" => BackupKind::Full,
                "D" => BackupKind::Differential,
                _ => BackupKind::Log,
            },
            id: index.to_string(),
            base: "0".into(),
            family: family.into(),
            first_fork: first_fork.into(),
            fork: fork.into(),
            first: Lsn::new(first).unwrap(),
            last: Lsn::new(last).unwrap(),
            is_tail: name.starts_with('T'),
            is_damaged: flaw == "damaged",
            is_simple_recovery: false,
            major: 15,
            finished: jiff::Timestamp::from_second(index).unwrap(),
            bytes: 1,
            position: None,
            stripes: if flaw == "half" { 2 } else { 1 },
            files: [(1, name.into())].into(),
        }
    };
    text.split(' ').zip(0..).map(set).collect()
}

fn outcome(all: Vec<&BackupSet>) -> String {
    let backups = SourceBackups::new(all, None);
    if backups.ambiguity().is_some() {
        return "two databases".into();
    }
    let chain = match backups.for_new_copy() {
        Ok(chain) => chain,
        Err(problem) => return format!("{:?}", problem.cause),
    };
    let mut words: Vec<_> = chain.sets.iter().map(|it| it.title()).collect();
    words.extend(backups.gap(&chain.end).map(|it| format!("{:?}", it.cause)));
    words.extend(backups.tail(&chain.end).map(|_| "cutover".into()));
    words.join(" ")
}

#[test]
fn headers_decide_in_whatever_order_the_files_come() {
    for (found, expected) in [
        ("L1-3", "BackupMissing"),
        ("F1-2/half", "WaitingForFile"),
        ("F1-2 F3-4/damaged", "RestoreFailed"),
        ("F1-2 L1-3 F4-5/half T3-6", "F1-2 L1-3 T3-6 cutover"),
        ("F1-2 L1-3 F4-5 L3-6", "F4-5 L3-6"),
        ("F1-2 D3-4 F5-6 D7-8 L1-9", "F1-2 D7-8 L1-9"),
        ("F1-2 L1-3 L1-5 L5-6", "F1-2 L1-5 L5-6"),
        ("F1-2 L1-3 T4-5", "F1-2 L1-3 LogChainBroken"),
        ("F1-2 L1-3/half T3-5", "F1-2 WaitingForFile"),
        ("F1-2 T1-3/damaged", "F1-2 RestoreFailed"),
        ("F1-2 L1-3 T3-3", "F1-2 L1-3 cutover"),
        ("F1-2 T1-3 L3-3", "F1-2 T1-3"),
        ("F1-2 T1-3 L3-4", "F1-2 T1-3 L3-4"),
        ("F1-2 T1-3 F4-5/half", "F1-2 T1-3"),
        ("F1-2 T1-3 L3-4/a>b T4-5/b>b", "F1-2 T1-3 L3-4 T4-5 cutover"),
        ("F1-2 L1-3 T3-9/a>b L3-4", "two databases"),
        ("F1-2 L1-3 F4-5/b>b L3-4", "two databases"),
        ("F7-8/other F1-2", "two databases"),
        ("F7-8/earlier F1-2 T1-3", "F1-2 T1-3 cutover"),
    ] {
        let all = sets(found);
        assert_eq!(outcome(all.iter().collect()), expected, "{found}");
        assert_eq!(outcome(all.iter().rev().collect()), expected, "{found}, backwards");
    }
}
