use super::*;
use crate::{
    decide::Election,
    model::{
        Database, DatabaseName, FailoverMode, Fence, FenceState, Group, GroupName,
        Login as AppLogin, LoginName, Management, Mode, ReplicaName, SecondaryConnections,
        SequenceNumber,
        group::{DEFAULT_COLLATION, Failover, Pods},
        stage_fence::{StageFence, StageState},
    },
    sql::Secret,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

fn replica(text: &str) -> ReplicaName {
    ReplicaName::new(text).unwrap()
}

/// A group with names that need quotes.
pub(in crate::sql) fn group() -> Group {
    let database = DatabaseName::new("ord]ers").unwrap();
    Group {
        unlisted_databases: None,
        name: GroupName::new("orders").unwrap(),
        namespace: "shop".into(),
        uid: "u".into(),
        stage_of: None,
        generation: 1,
        replicas: [
            (replica("orders-0"), Mode::Synchronous),
            (replica("orders-1"), Mode::Synchronous),
            (replica("orders-c-0"), Mode::ConfigurationOnly),
        ]
        .into(),
        commit_quorum: None,
        twin: None,
        databases: vec![Database { name: database.clone(), management: Management::Managed }],
        logins: vec![AppLogin {
            name: LoginName::new("o'shop").unwrap(),
            password_secret: ("shop-db".into(), "password".into()),
            connection: None,
            databases: [(database, vec!["db_datareader".into(), "db_datawriter".into()])].into(),
        }],
        secondary_connections: SecondaryConnections::All,
        secondary_max_lag: None,
        backups: Default::default(),
        certificate_rotation: Some("2026-11".into()),
        failover: Failover {
            mode: FailoverMode::Automatic,
            suspect_after: Duration::from_secs(3),
            minimum_interval: Duration::from_secs(60),
            session_timeout: None,
            health_check: Default::default(),
        },
        update: crate::model::update::Update::default(),
        disable_sa: false,
        paused: false,
        hibernate: false,
        managed: Default::default(),
        failover_only: false,
        pods: Pods { collation: DEFAULT_COLLATION.into(), ..Pods::default() },
    }
}

#[test]
fn a_clone_leaves_its_original_and_gets_a_group_of_its_own() {
    let database = DatabaseName::new("ord]ers").unwrap();
    let record = Box::new(Election::first(replica("orders-1"), 0));
    let steps = [
        Step::LeaveOriginal { replica: replica("orders-0"), record },
        Step::RecoverCopy { replica: replica("orders-1"), database: database.clone(), epoch: 1 },
        Step::DropClonedCopy {
            replica: replica("orders-0"),
            proof: distributed::tests::proof(&database),
            epoch: 1,
        },
        Step::CreateGroupFor { replica: replica("orders-1"), databases: [database].into() },
    ];
    insta::assert_snapshot!(steps.iter().map(text).collect::<String>());
}

#[test]
fn a_cutover_touches_only_marked_copies() {
    use crate::decide::step::RestoredStep::*;
    let database = DatabaseName::new("ord]ers").unwrap();
    let steps = [
        RecoverRestored { keep_cdc: true, enable_broker: true },
        AddRestored { backs_up_first: true },
        JoinRestored,
        DropRestored(distributed::tests::proof(&database)),
    ];
    let steps = steps.map(|step| Step::Cutover {
        replica: replica("orders-0"),
        database: database.clone(),
        epoch: 1,
        step,
    });
    insta::assert_snapshot!(steps.iter().map(text).collect::<String>());
}

pub(super) fn text(step: &Step) -> String {
    text_for(&group(), step)
}

fn text_for(group: &Group, step: &Step) -> String {
    let [look, act, admin, sa] = ["look'pw", "act-pw", "admin-pw", "sa-pw"].map(Secret::new);
    let logins = [(LoginName::new("o'shop").unwrap(), Secret::new("s'1"))].into();
    let context = Context {
        group,
        partners: group.replicas.keys().cloned().collect(),
        look: &look,
        act: &act,
        admin: Some(&admin),
        sa: Some(&sa),
        logins: &logins,
        random: &|| Secret::new("random-pw"),
    };
    let batches = batches(step, &context).unwrap();
    let show = |batch: &Batch| {
        let inside =
            batch.database.as_ref().map_or_else(String::new, |database| format!(" in {database}"));
        let login = batch.login.name();
        let seconds = batch.within.as_secs();
        let program = batch.program;
        let names = batch.names.iter().map(|name| format!(", {name} is known")).collect::<String>();
        format!("-- {login}{inside}, {seconds} s, {program}{names}\n{}\n", batch.text)
    };
    batches.iter().map(show).collect()
}

fn record() -> Election {
    Election::first(replica("orders-0"), 0).settle(None, [replica("orders-1")].into())
}

#[test]
fn an_instance_that_changes_its_collation_is_left_alone() {
    insta::assert_snapshot!(collation::refuse_during_rebuild());
}

#[test]
fn an_instance_is_provisioned_in_one_batch_that_may_run_again() {
    insta::assert_snapshot!(text(&Step::Provision(replica("orders-0"))));
}

#[test]
fn two_own_certificates_take_turns_when_one_is_replaced() {
    insta::assert_snapshot!(text(&Step::RotateCertificate(replica("orders-0"))));
}

#[test]
fn a_fence_is_a_trigger_that_knows_the_primary_the_time_and_who_may_pass() {
    let fence = |state| {
        let allowed = [LoginName::new("monitor'ing").unwrap()].into();
        text(&Step::SetFence {
            replica: replica("orders-0"),
            fence: Some(Fence { state, until: 1_800_000_000, allowed }),
            open: state == FenceState::Prepared,
            databases: [
                DatabaseName::new("ord]ers").unwrap(),
                DatabaseName::new("o'ther").unwrap(),
            ]
            .into(),
        })
    };
    let lifted = Step::SetFence {
        replica: replica("orders-0"),
        fence: None,
        open: true,
        databases: BTreeSet::new(),
    };
    let ends = Step::EndSessions { replica: replica("orders-1") };
    let all = [
        fence(FenceState::On),
        fence(FenceState::Prepared),
        fence(FenceState::Kept),
        text(&lifted),
        text(&ends),
    ];
    insta::assert_snapshot!(all.join("\n"));
}

#[test]
fn the_fence_of_a_stage_closes_by_itself() {
    let until = 1_800_000_000;
    let fence = |state, until| {
        let fence =
            StageFence { state, until, allowed: [LoginName::new("script'1").unwrap()].into() };
        text(&Step::SetStageFence { replica: replica("orders-0"), fence })
    };
    let all = [
        fence(StageState::Closed, 0),
        fence(StageState::AdminOnly, until),
        text(&Step::EndWriters { replica: replica("orders-0") }),
    ];
    insta::assert_snapshot!(all.join("\n"));
}

#[test]
fn a_partner_is_imported_with_its_public_half() {
    insta::assert_snapshot!(text(&Step::ImportPartner {
        replica: replica("orders-0"),
        partner: replica("orders-1"),
        certificate: "30ab".into(),
    }));
}

#[test]
fn a_certificate_that_is_not_hexadecimal_never_reaches_an_instance() {
    let group = group();
    let secret = Secret::new("");
    let context = Context {
        group: &group,
        partners: BTreeSet::new(),
        look: &secret,
        act: &secret,
        admin: Some(&secret),
        sa: Some(&secret),
        logins: &BTreeMap::new(),
        random: &|| Secret::new(""),
    };
    let step = Step::ImportPartner {
        replica: replica("orders-0"),
        partner: replica("orders-1"),
        certificate: "30; DROP".into(),
    };
    assert_eq!(batches(&step, &context), Err(Unbuildable::NotHex("certificate")));
}

#[test]
fn the_password_of_a_login_is_set_before_its_version_is_stored() {
    let step = |login: &str| Step::SetPassword {
        enables: false,
        replica: replica("orders-1"),
        login: LoginName::new(login).unwrap(),
        version: "u/3".into(),
    };
    insta::assert_snapshot!(text(&step("sa")) + &text(&step("o'shop")));
}

#[test]
fn the_operators_passwords_are_set_before_their_versions_are_stored() {
    let step = Step::SetPasswords {
        replica: replica("orders-1"),
        version: "sa u/1; operator u/2; o'shop u/3".into(),
    };
    insta::assert_snapshot!(text(&step));
}

#[test]
fn the_group_is_created_with_the_first_primary_first() {
    insta::assert_snapshot!(text(&Step::CreateGroup {
        replica: replica("orders-0"),
        members: group().replicas.into_iter().collect(),
    }));
}

#[test]
fn edition_standard_has_a_basic_group() {
    let pods = Pods { edition: "Standard".into(), ..Pods::default() };
    let members = vec![(replica("orders-0"), Mode::Synchronous)];
    let replica = replica("orders-0");
    insta::assert_snapshot!(text_for(
        &Group { pods, ..group() },
        &Step::CreateGroup { replica, members }
    ));
}

#[test]
fn a_replica_joins_and_may_be_seeded() {
    insta::assert_snapshot!(text(&Step::Join { replica: replica("orders-1"), holds_data: true }));
}

#[test]
fn a_replica_is_added_and_removed_on_the_primary() {
    let primary = replica("orders-0");
    let replica = replica("orders-c-0");
    let add = Step::AddReplica {
        primary: primary.clone(),
        replica: replica.clone(),
        mode: Mode::ConfigurationOnly,
    };
    insta::assert_snapshot!(text(&add) + &text(&Step::RemoveReplica { primary, replica }));
}

#[test]
fn a_replica_with_data_is_added_without_seeding() {
    let primary = replica("orders-0");
    let replica = replica("orders-1");
    insta::assert_snapshot!(text(&Step::AddReplica { primary, replica, mode: Mode::Synchronous }));
}

#[test]
fn sa_is_disabled_only_by_the_operators_own_administrator() {
    insta::assert_snapshot!(text(&Step::DisableSa { replica: replica("orders-0") }));
}

#[test]
fn a_checkpoint_is_for_the_database_of_the_session() {
    let database = DatabaseName::new("ord]ers").unwrap();
    insta::assert_snapshot!(text(&Step::Checkpoint { replica: replica("orders-0"), database }));
}

#[test]
fn a_mode_is_set_on_the_primary_of_this_epoch() {
    let primary = replica("orders-a-0");
    let replica = replica("orders-a-0");
    insta::assert_snapshot!(text(&Step::SetMode {
        primary,
        replica,
        mode: Mode::Synchronous,
        epoch: 7
    }));
}

#[test]
fn who_may_connect_to_a_secondary_is_set_on_the_primary_of_this_epoch() {
    let primary = replica("orders-0");
    let replica = replica("orders-1");
    let allowed = SecondaryConnections::ReadIntentOnly;
    insta::assert_snapshot!(text(&Step::SetConnections { primary, replica, allowed, epoch: 7 }));
}

#[test]
fn a_voter_is_cut_off_unless_it_is_connected_or_a_newer_epoch_is_stored() {
    insta::assert_snapshot!(text(&Step::StopEndpoint {
        replica: replica("orders-1"),
        epoch: 7,
        although_connected: false
    }));
}

#[test]
fn an_epoch_is_stored_and_a_replica_goes_offline_or_becomes_secondary() {
    let replica = replica("orders-1");
    let steps = [
        Step::StoreEpoch { replica: replica.clone(), epoch: 7 },
        Step::Offline { replica: replica.clone(), epoch: 7 },
        Step::FollowEarly { replica: replica.clone(), epoch: 7 },
        Step::Follow { replica, epoch: 7 },
    ];
    insta::assert_snapshot!(steps.iter().map(text).collect::<Vec<_>>().join("\n"));
}

#[test]
fn an_endpoint_is_started_for_everybody_but_those_who_may_be_a_hidden_primary() {
    let deny = [replica("orders-0")].into();
    insta::assert_snapshot!(text(&Step::StartEndpoint {
        replica: replica("orders-1"),
        epoch: 7,
        deny
    }));
}

#[test]
fn an_endpoint_is_stopped_for_three_seconds() {
    let step =
        |offline| text(&Step::RestartEndpoint { replica: replica("orders-1"), epoch: 7, offline });
    insta::assert_snapshot!(step(false) + &step(true));
}

#[test]
fn a_secondary_leaves_its_group_unless_it_follows_or_a_newer_epoch_is_stored() {
    let (replica, primary) = (replica("orders-1"), replica("orders-0"));
    insta::assert_snapshot!(text(&Step::Leave { replica, epoch: 7, primary }));
}

fn failover(force: bool, start_endpoint_without: Option<BTreeSet<ReplicaName>>) -> String {
    let replica = replica("orders-1");
    let number = SequenceNumber::new(2, 5);
    text(&Step::Failover { replica, epoch: 7, number, force, start_endpoint_without })
}

#[test]
fn failover_is_guarded_by_epoch_role_and_number() {
    insta::assert_snapshot!(failover(false, None));
}

#[test]
fn failover_starts_the_endpoint_first_where_the_engine_wants_it() {
    insta::assert_snapshot!(failover(false, Some([replica("orders-0")].into())));
}

#[test]
fn a_forced_failover_has_the_same_guards_and_another_verb() {
    let forced = failover(true, None);
    insta::assert_snapshot!(forced);
    assert_eq!(forced.replace("FORCE_FAILOVER_ALLOW_DATA_LOSS", "FAILOVER"), failover(false, None));
}

#[test]
fn only_what_a_forced_failover_left_behind_is_resumed() {
    let replica = replica("orders-1");
    let database = DatabaseName::new("ord]ers").unwrap();
    let cause = crate::decide::step::Suspension::LeftBehind;
    insta::assert_snapshot!(text(&Step::Resume { replica, database, epoch: 7, cause }));
}

#[test]
fn a_settled_election_is_stored_beside_its_epoch() {
    insta::assert_snapshot!(text(&Step::StoreSettled {
        replica: replica("orders-1"),
        record: Box::new(record())
    }));
}

#[test]
fn the_commit_quorum_is_set_unless_a_newer_epoch_is_stored() {
    insta::assert_snapshot!(text(&Step::SetCommitQuorum {
        replica: replica("orders-0"),
        epoch: 7,
        value: 1
    }));
}

#[test]
fn seeding_is_switched_on_the_primary() {
    let primary = replica("orders-0");
    let replica = replica("orders-1");
    let step = |automatic| Step::SetSeeding {
        primary: primary.clone(),
        replica: replica.clone(),
        automatic,
        epoch: 7,
    };
    insta::assert_snapshot!(text(&step(true)) + &text(&step(false)));
}

#[test]
fn a_database_is_created_and_added_with_a_log_chain() {
    let replica = replica("orders-0");
    let database = DatabaseName::new("ord]ers").unwrap();
    let create = Step::CreateDatabase { replica: replica.clone(), database: database.clone() };
    insta::assert_snapshot!(text(&create) + &text(&Step::AddDatabase { replica, database }));
}

#[test]
fn a_login_has_one_sid_and_its_users_their_roles() {
    let replica = replica("orders-0");
    let login = LoginName::new("o'shop").unwrap();
    let ensure = Step::EnsureLogin {
        replica: replica.clone(),
        login: login.clone(),
        sid: Some("0A".repeat(16)),
    };
    insta::assert_snapshot!(
        text(&ensure)
            + &text(&Step::EnsureUsers {
                replica,
                login,
                roles: group().logins.remove(0).databases
            })
    );
}

#[test]
fn a_batch_does_not_print_its_text() {
    let batch = Batch::new(RunAs::Admin, "CREATE LOGIN x WITH PASSWORD = N'y'".into());
    assert_eq!(format!("{batch:?}"), "Batch(Admin, 35 bytes)");
}

#[test]
fn a_migration_has_only_what_later_formats_add_and_stores_the_format_last() {
    insta::assert_snapshot!(text(&Step::Migrate { replica: replica("orders-0"), from: 2 }));
}

#[test]
fn the_session_timeout_is_set_for_one_replica() {
    let primary = ReplicaName::new("orders-0").unwrap();
    let replica = ReplicaName::new("orders-1").unwrap();
    insta::assert_snapshot!(text(&Step::SetSessionTimeout {
        primary,
        replica,
        seconds: 5,
        epoch: 7
    }));
}

#[test]
fn an_unfinished_import_is_dropped_only_after_its_command() {
    insta::assert_snapshot!(text(&Step::DropUnfinishedImport { replica: replica("orders-0") }));
}
