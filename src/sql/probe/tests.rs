use super::*;
use crate::sql::{space::VOLUME, statement::tests::group};

#[test]
fn everything_is_asked_in_one_batch() {
    let group = group();
    let replica = ReplicaName::new("orders-0").unwrap();
    let batch = |major| ProbeQuery { group: &group, replica: &replica, major }.batch();
    insta::assert_snapshot!(format!(
        "-- any version\n{}\n-- from 2019 on\n{}",
        batch(None),
        batch(Some(15))
    ));
}

#[test]
fn what_elections_need_is_asked_first() {
    let group = group();
    let replica = ReplicaName::new("orders-0").unwrap();
    insta::assert_snapshot!(
        ProbeQuery { group: &group, replica: &replica, major: Some(16) }.first_batch()
    );
}

#[test]
fn users_and_log_backups_are_asked_apart() {
    let users = users_batch(&DatabaseName::new("o'rd]ers").unwrap());
    insta::assert_snapshot!(format!(
        "{users}\n-- in master\n{LOG_BACKUPS}\n{VOLUME}\n{REPORTS}\nSELECT \
         p.name FROM sys.server_principals AS p WHERE {IS_COMPLETE};"
    ));
}

#[test]
fn a_group_at_rest_asks_little() {
    insta::assert_snapshot!(
        [&super::watch_batch(&super::GroupName::new("orders").unwrap()), super::DIAGNOSTICS]
            .join("\n")
    );
}
