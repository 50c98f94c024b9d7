use super::{
    restore::{DatabaseFile, RestoreStatement},
    url::Media,
    *,
};
use crate::{
    model::{
        DatabaseName, GroupName, Lsn,
        backup::{BackupKind, BackupReport, Provider, Store},
    },
    sql::Secret,
};
use tiberius::{ColumnData, numeric::Numeric};

fn store(path: &str) -> Store {
    let [endpoint, bucket, region, path, secret] =
        ["s3.example:9000", "shop", "eu-1", path, "key"].map(String::from);
    Store { provider: Provider::S3, endpoint, bucket, region, path, secret }
}

fn names() -> (GroupName, DatabaseName) {
    (GroupName::new("orders").unwrap(), DatabaseName::new("o'rd]ers").unwrap())
}

fn media(files: &[&str]) -> Media {
    Media::new(
        &store("prod"),
        "orders/life/db",
        &files.iter().map(ToString::to_string).collect::<Vec<_>>(),
    )
}

/// `tests/grammar` cuts a snapshot into batches at its comments.
fn titled(batches: &[(&str, &str)]) -> String {
    batches.iter().map(|(title, text)| format!("-- {title}\n{text}\n")).collect()
}

#[test]
fn a_pod_probes_and_reports() {
    let (group, database) = names();
    let report = BackupReport::Restoring {
        progress: "log 1 of 2".into(),
        transfer: None,
        moment: jiff::Timestamp::UNIX_EPOCH,
        line: None,
        import: None,
    };
    let all = titled(&[
        ("primary", &probe::primary(&group)),
        ("databases", &probe::databases(&group)),
        ("size", &probe::size(&database)),
        ("pressure", &probe::pressure()),
        ("stranger", &probe::stranger(&database, Lsn::new("37000000000100001").unwrap())),
        ("session", probe::SESSION),
        ("progress", &probe::progress(57)),
        ("reports", reports::ALL),
        ("report", &reports::write(&database, &report)),
        ("report of an import", &reports::write_own(&database, &report)),
        ("other reports", &reports::keep_only([&database].into_iter())),
    ]);
    insta::assert_snapshot!(all);
}

#[test]
fn a_backup_is_taken_only_where_the_database_is_written() {
    let ((group, database), one) = (names(), media(&["a"]));
    let all = titled(&[
        (
            "credential",
            &url::set_credential(Provider::S3, "s3://s3.example/shop", &Secret::new("id:k'ey")),
        ),
        ("log", &take::backup(&group, 7, &database, BackupKind::Log, &one, 0, None)),
        (
            "differential",
            &take::backup(&group, 7, &database, BackupKind::Differential, &one, 1 << 30, None),
        ),
        (
            "large",
            &take::backup(
                &group,
                7,
                &database,
                BackupKind::Full,
                &media(&["a.1of2", "a.2of2"]),
                200 << 30,
                Some("ke]y"),
            ),
        ),
        ("header", &take::header(&one)),
    ]);
    insta::assert_snapshot!(all);
}

#[test]
fn a_restore_changes_only_what_it_has_marked() {
    let ((_, database), one) = (names(), media(&["a"]));
    let files = [DatabaseFile {
        logical: "o'rders".into(),
        path: "/data/o-1.mdf".into(),
        log_bytes: 0,
        bytes: 0,
        certificate: None,
    }];
    let of_kind = |kind| RestoreStatement::new(&database, kind, one.clone());
    let all = titled(&[
        ("site", restore::SITE),
        ("header of a foreign file", &header::query(&one, false)),
        ("files", &of_kind(BackupKind::Full).files()),
        ("full", &of_kind(BackupKind::Full).apply(&files)),
        ("differential", &of_kind(BackupKind::Differential).apply(&files)),
        (
            "log",
            &RestoreStatement {
                stop: "2026-03-01T02:10:00Z".parse().ok(),
                ..of_kind(BackupKind::Log)
            }
            .apply(&[]),
        ),
        (
            "foreign log",
            &RestoreStatement {
                position: Some(3),
                restarts: true,
                large_blocks: true,
                ..of_kind(BackupKind::Log)
            }
            .apply(&[]),
        ),
        ("recover", &restore::recover(&database, false, false)),
        ("recover as the original", &restore::recover(&database, true, true)),
        ("owner", &crate::sql::statement::owner::set_owner(&database, "sa")),
        ("discard", &restore::discard(&database)),
        ("credential", &url::drop_credential("s3://s3.example/shop")),
        ("check", &restore::check(&database)),
        ("verify", &restore::verify("SELECT N'a'")),
    ]);
    insta::assert_snapshot!(all);
}

#[test]
fn the_credential_of_a_restore_never_takes_the_place_of_that_for_backups() {
    let groups =
        ["a", "orders", "a-group-with-a-long-name"].map(|name| GroupName::new(name).unwrap());
    for store in (1..=101).map(|length| store(&"p".repeat(length))) {
        for (own, read) in groups.iter().flat_map(|own| groups.iter().map(move |read| (own, read)))
        {
            let writing = url::writing_credential(&store, own, "12345678");
            let reading = url::reading_credential(&store, own, read);
            let fits = |name: &str, group| {
                url::url(&store, &format!("{group}/12345678/file")).starts_with(&format!("{name}/"))
            };
            assert!(
                fits(&writing, own)
                    && fits(&reading, read)
                    && writing.len().max(reading.len()) <= 128
            );
            assert!(!fits(&reading, own) || reading.len() < writing.len(), "{reading}");
        }
    }
}

#[test]
fn decimals_are_shown_as_sql_server_shows_them() {
    for (value, scale, text) in [(12, 0, "12"), (1250, 2, "12.50"), (-5, 2, "-0.05")] {
        assert_eq!(
            crate::sql::cells::shown(&ColumnData::Numeric(Some(Numeric::new_with_scale(
                value, scale
            )))),
            Ok(Some(text.into()))
        );
    }
}

#[test]
fn a_file_is_restored_under_another_name_and_renamed_last() {
    use crate::sql::statement::upload::{prepare, publish};
    let (group, database) = names();
    let media = Media::on_disk(vec!["/up/1.bak".into(), "/up/2.bak".into()]);
    let mut statement = restore::RestoreStatement::new(&database, BackupKind::Full, media);
    statement.position = Some(2);
    insta::assert_snapshot!(titled(&[
        ("destination", &upload::destination("quorate-import-1f")),
        ("other imports", &upload::other_imports()),
        ("restore", &statement.unguarded(&[], false)),
        ("prepare", &prepare(&database).join("\n")),
        ("publish", &publish(&group, &database)),
        ("copies", &upload::copies(&group, &database)),
    ]));
}
