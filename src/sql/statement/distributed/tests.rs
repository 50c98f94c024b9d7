use super::*;
use crate::{
    decide::{
        distributed::{DropAs, Instance, Mark, Side, TransferredCopy, runner},
        proof::Proof,
        step::RestoredStep,
    },
    model::{
        DatabaseName, LoginName, Lsn, Mode, ReplicaName,
        managed::{Hidden, LoginFacts, ObjectChange},
        name::bracket,
        position::Position,
    },
    sql::Secret,
};

fn group(text: &str) -> GroupName {
    GroupName::new(text).unwrap()
}

fn database(text: &str) -> DatabaseName {
    DatabaseName::new(text).unwrap()
}

fn login(text: &str) -> LoginName {
    LoginName::new(text).unwrap()
}

fn at(namespace: &str, name: &str, replica: &str) -> Instance {
    Instance {
        namespace: namespace.into(),
        group: group(name),
        replica: ReplicaName::new(replica).unwrap(),
    }
}

fn production() -> Instance {
    at("shop", "orders", "orders-0")
}

fn stage() -> Instance {
    at("shop", "orders-v2", "orders-v2-0")
}

fn side(name: &str) -> Side {
    crate::decide::distributed::side(&group(name), "shop")
}

fn link() -> GroupName {
    group("shop-v2")
}

fn built(step: &(Instance, LinkStep)) -> Result<Vec<Batch>, Unbuildable> {
    let runner = Secret::new("run'pw");
    batches(
        &step.0.group,
        &step.1,
        "",
        &LinkSecrets { runner: Some(&runner), random: &|| Secret::new("random-pw") },
    )
}

fn text(step: &(Instance, LinkStep)) -> String {
    let show = |batch: &Batch| {
        let inside =
            batch.database.as_ref().map_or_else(String::new, |database| format!(" in {database}"));
        format!(
            "-- {}{inside}, {} s, {}\n{}\n",
            batch.login.name(),
            batch.within.as_secs(),
            batch.program,
            batch.text
        )
    };
    built(step).unwrap().iter().map(show).collect()
}

fn carrying(name: &str, facts: LoginFacts) -> (Instance, LinkStep) {
    (
        stage(),
        LinkStep::Managed(ObjectChange::CarryLogin {
            login: login(name),
            facts,
            hash: Hidden::new(if name == "other" { "02; DROP" } else { "0200AB" }),
            even_administrators: false,
            keeps_password: false,
        }),
    )
}

#[test]
fn logins_server_roles_and_permissions_are_changed_with_quoted_names() {
    use crate::model::managed::{
        Membership, Permission, PermissionState::*, PrincipalChange::*, Securable,
    };
    let name = || "o'sh]op".to_owned();
    let sid = || carried().sid;
    let step = |change| {
        (
            stage(),
            LinkStep::Managed(ObjectChange::ChangePrincipal { change, even_administrators: true }),
        )
    };
    let permission =
        |what: &str, on, state| Permission { grantee: name(), name: what.into(), on, state };
    let changes = [
        Disable { login: login(&name()), sid: sid() },
        Rename { login: login("shop"), sid: sid(), to: name() },
        SetLanguage { login: login("shop"), sid: sid(), language: name() },
        CreateRole(name()),
        DropRole(name()),
        Drop { login: login(&name()), sid: sid() },
        SetDirectoryLogin { name: name(), is_external: false, disabled: true },
        DropDirectoryLogin(name()),
        AddMember(Membership { role: name(), member: name() }),
        DropMember(Membership { role: name(), member: name() }),
        Set(permission("CONNECT SQL", Securable::Server, Denied)),
        Set(permission("IMPERSONATE", Securable::Login(name()), WithGrantOption)),
        Set(permission("ALTER", Securable::Role(name()), Granted)),
        Revoke(permission("CONNECT", Securable::Endpoint(name()), Granted)),
    ];
    insta::assert_snapshot!(changes.map(|change| text(&step(change))).concat());
    for wrong in ["", "ALTER TRACE;", "ALTER TRACE TO X GRANT SHUTDOWN"] {
        assert!(
            built(&step(Set(permission(wrong, Securable::Server, Granted)))).is_err(),
            "{wrong}"
        );
    }
    assert!(
        built(&step(Rename { login: login("shop"), sid: sid(), to: "quorate_guard".into() }))
            .is_err()
    );
}

fn carried() -> LoginFacts {
    LoginFacts {
        sid: "0A".repeat(16),
        disabled: true,
        default_database: Some("ord]ers".into()),
        check_policy: true,
        check_expiration: true,
    }
}

pub fn proof(database: &DatabaseName) -> Proof {
    let copy = Position {
        database: database.clone(),
        fork: Some(database.to_string()),
        lsn: Lsn::new("37").ok(),
    };
    Proof { copy, why: String::new() }
}

#[test]
fn a_replica_of_another_group_is_trusted_and_forgotten() {
    let at = production();
    let partner = stage();
    let trust = (
        at.clone(),
        LinkStep::TrustPartner { partner: partner.clone().into(), certificate: "30ab".into() },
    );
    insta::assert_snapshot!(
        text(&trust) + &text(&(at, LinkStep::ForgetPartner { partner: partner.into() }))
    );
}

#[test]
fn a_link_is_created_on_one_side_and_joined_on_the_other() {
    let from = side("orders");
    let to = side("orders-v2");
    let create =
        (production(), LinkStep::CreateLink { link: link(), members: [from.clone(), to.clone()] });
    insta::assert_snapshot!(
        text(&create) + &text(&(stage(), LinkStep::JoinLink { link: link(), members: [from, to] }))
    );
}

#[test]
fn the_mode_of_a_link_is_set_on_one_side_where_it_is_another() {
    insta::assert_snapshot!(text(&(
        production(),
        LinkStep::SetLinkMode {
            link: link(),
            members: [group("orders"), group("orders-v2")].into(),
            mode: Mode::Synchronous
        }
    )));
}

#[test]
fn a_failed_seeding_is_repeated_by_turning_it_off_and_on() {
    let step = LinkStep::SeedAgain { link: link(), to: group("orders-v2") };
    insta::assert_snapshot!(text(&(production(), step)));
}

#[test]
fn a_link_is_dropped_only_as_what_it_is() {
    let drop = |as_what| text(&(stage(), LinkStep::DropLink { link: link(), as_what }));
    insta::assert_snapshot!(
        drop(DropAs::Leading) + &drop(DropAs::Abandoned) + &drop(DropAs::Outdated)
    );
}

#[test]
fn a_forwarder_is_promoted_while_every_copy_is_at_rest() {
    insta::assert_snapshot!(text(&(
        stage(),
        LinkStep::Promote { link: link(), unless_connected: true }
    )));
}

#[test]
fn only_what_the_promotion_left_behind_is_resumed() {
    insta::assert_snapshot!(text(&(stage(), LinkStep::Resume { database: database("ord]ers") })));
}

#[test]
fn a_mark_is_written_inside_its_database_and_not_twice() {
    insta::assert_snapshot!(text(&(
        production(),
        LinkStep::WriteMark {
            database: database("ord]ers"),
            mark: Mark::Barrier,
            value: "uid/1/o'nce".into()
        }
    )));
}

#[test]
fn a_login_is_carried_with_sid_and_hash() {
    insta::assert_snapshot!(text(&carrying("o'shop", carried())));
}

#[test]
fn a_script_has_a_login_where_its_stage_is_and_nowhere_afterwards() {
    let marks = [(database("ord]ers"), "uid/1".to_string())];
    let create = (
        stage(),
        LinkStep::CreateRunner { attempt: "shop_1".into(), databases: marks.into(), lent: false },
    );
    let drop = (
        stage(),
        LinkStep::DropRunner { attempt: "shop_1".into(), databases: [database("ord]ers")].into() },
    );
    let prepare = (stage(), LinkStep::PrepareRunner { attempt: "shop_1".into() });
    insta::assert_snapshot!(text(&prepare) + &text(&create) + &text(&drop));
}

#[test]
fn a_copy_that_is_given_up_goes_by_its_mark_or_because_it_belongs_to_nobody() {
    let discard = |mark: Option<&str>| {
        text(&(
            stage(),
            LinkStep::Discard { proof: proof(&database("ord]e'rs")), mark: mark.map(Into::into) },
        ))
    };
    insta::assert_snapshot!(discard(Some("u'id/1")) + &discard(None));
}

#[test]
fn a_lent_copy_leaves_its_group_gets_a_login_and_is_dropped() {
    let at = at("shop", "orders-v2", "orders-v2-2");
    let of = database("ord]e'rs");
    let mark = "uid/1/rehearsal".to_string();
    let steps = [
        (at.clone(), LinkStep::TakeOutCopy { database: of.clone(), mark: mark.clone() }),
        (
            at.clone(),
            LinkStep::CreateRunner {
                attempt: "shop_1".into(),
                databases: [(of.clone(), mark.clone())].into(),
                lent: true,
            },
        ),
        (at.clone(), LinkStep::DropLentCopy { proof: proof(&of), mark: Some(mark) }),
        (at, LinkStep::DropLentCopy { proof: proof(&of), mark: None }),
    ];
    insta::assert_snapshot!(steps.iter().map(text).collect::<String>());
}

#[test]
fn a_copy_from_backups_is_recovered_added_joined_and_dropped_only_by_its_upgrade() {
    let database = database("ord]e'rs");
    let copy = TransferredCopy { database, upgrade: "uid".into(), end: None, marks: vec![] };
    let recovered = TransferredCopy {
        end: Some(Lsn::new("37000000001000001").unwrap()),
        marks: vec![(Mark::Stage, "uid/1".into())],
        ..copy.clone()
    };
    let steps = [
        (&recovered, RestoredStep::RecoverRestored { keep_cdc: true, enable_broker: true }),
        (&copy, RestoredStep::AddRestored { backs_up_first: false }),
        (&copy, RestoredStep::JoinRestored),
        (&copy, RestoredStep::DropRestored(proof(&copy.database))),
    ];
    let steps = steps.map(|(copy, step)| LinkStep::Restored { copy: copy.clone(), step });
    insta::assert_snapshot!(steps.map(|step| text(&(stage(), step))).concat());
}

#[test]
fn sessions_are_killed_by_number_and_time() {
    let sessions = [(57, "2026-01-31T10:00:00.123".to_string()), (60, "x'y".into())];
    insta::assert_snapshot!(text(&(
        production(),
        LinkStep::KillSessions { sessions: sessions.into() }
    )));
}

#[test]
fn what_is_not_hexadecimal_too_long_or_unknown_never_reaches_an_instance() {
    let trust = (
        production(),
        LinkStep::TrustPartner { partner: stage().into(), certificate: "30; DROP".into() },
    );
    assert_eq!(built(&trust), Err(Unbuildable::NotHex("certificate")));
    let long = at(&"n".repeat(63), "g", &"r".repeat(63));
    let trust =
        (production(), LinkStep::TrustPartner { partner: long.into(), certificate: "30".into() });
    assert_eq!(built(&trust), Err(Unbuildable::TooLong("partner name")));
    let facts = LoginFacts { sid: "0A; DROP".into(), ..carried() };
    let carry = carrying("o'shop", facts);
    assert_eq!(built(&carry), Err(Unbuildable::NotHex("SID")));
    let facts = LoginFacts { sid: "01".into(), ..carried() };
    let carry = carrying("o'shop", facts);
    assert_eq!(built(&carry), Err(Unbuildable::NotCarried(login("o'shop"))));
    let carry = carrying("other", carried());
    assert_eq!(built(&carry), Err(Unbuildable::NotHex("password hash")));
    for name in ["SA", "##MS_PolicyTsqlExecutionLogin##", "quorate_act"] {
        let carry = carrying(name, carried());
        assert_eq!(built(&carry), Err(Unbuildable::NotCarried(login(name))));
    }
    let value = "x".repeat(3501);
    let mark =
        (production(), LinkStep::WriteMark { database: database("d"), mark: Mark::Stage, value });
    assert_eq!(built(&mark), Err(Unbuildable::TooLong("marker value")));
    let drop = (stage(), LinkStep::DropRunner { attempt: "\n".into(), databases: [].into() });
    assert_eq!(built(&drop), Err(Unbuildable::NotAName("script login")));
}

/// All steps, with the text of a user in every place where one can occur.
fn steps(evil: &str) -> Vec<(Instance, LinkStep)> {
    let at = at(evil, evil, evil);
    let side = crate::decide::distributed::side(&group(evil), evil);
    let other = crate::decide::distributed::side(&group("g"), evil);
    let facts = LoginFacts { default_database: Some(evil.into()), ..carried() };
    let link = group(evil);
    let of = database(evil);
    let mut steps = vec![
        (
            at.clone(),
            LinkStep::TrustPartner { partner: at.clone().into(), certificate: "30".into() },
        ),
        (at.clone(), LinkStep::ForgetPartner { partner: at.clone().into() }),
        (
            at.clone(),
            LinkStep::CreateLink { link: link.clone(), members: [side.clone(), other.clone()] },
        ),
        (at.clone(), LinkStep::JoinLink { link: link.clone(), members: [other, side] }),
        (
            at.clone(),
            LinkStep::SetLinkMode {
                link: link.clone(),
                members: [link.clone()].into(),
                mode: Mode::Asynchronous,
            },
        ),
        (at.clone(), LinkStep::Promote { link: link.clone(), unless_connected: true }),
        (at.clone(), LinkStep::Resume { database: of.clone() }),
        (at.clone(), LinkStep::Checkpoint { database: of.clone() }),
        (at.clone(), LinkStep::Discard { proof: proof(&of), mark: Some(evil.into()) }),
        (at.clone(), LinkStep::Discard { proof: proof(&of), mark: None }),
        carrying(evil, facts),
        (
            at.clone(),
            LinkStep::CreateRunner {
                attempt: evil.into(),
                databases: [(of.clone(), evil.to_string())].into(),
                lent: false,
            },
        ),
        (
            at.clone(),
            LinkStep::CreateRunner {
                attempt: evil.into(),
                databases: [(of.clone(), evil.to_string())].into(),
                lent: true,
            },
        ),
        (at.clone(), LinkStep::TakeOutCopy { database: of.clone(), mark: evil.into() }),
        (at.clone(), LinkStep::DropLentCopy { proof: proof(&of), mark: Some(evil.into()) }),
        (at.clone(), LinkStep::DropLentCopy { proof: proof(&of), mark: None }),
        (at.clone(), LinkStep::DropRunner { attempt: evil.into(), databases: [of.clone()].into() }),
        (at.clone(), LinkStep::KillSessions { sessions: [(57, evil.to_string())].into() }),
    ];
    steps.extend(
        [DropAs::Leading, DropAs::Abandoned, DropAs::Outdated]
            .map(|as_what| (at.clone(), LinkStep::DropLink { link: link.clone(), as_what })),
    );
    steps.extend([Mark::Barrier, Mark::Stage, Mark::Completion].map(|mark| {
        (at.clone(), LinkStep::WriteMark { database: of.clone(), mark, value: evil.into() })
    }));
    let files = vec![evil.into()];
    steps.push((at, LinkStep::NoteMigrations { database: of, attempt: evil.into(), files }));
    steps
}

/// The part of a batch outside identifiers in brackets and literals in quotes.
pub(in crate::sql) fn outside(sql: &str) -> String {
    let mut left = String::new();
    let mut rest = sql.chars().peekable();
    while let Some(c) = rest.next() {
        let end = match c {
            '[' => ']',
            '\'' => '\'',
            other => {
                left.push(other);
                continue;
            }
        };
        while let Some(c) = rest.next() {
            if c == end && rest.next_if_eq(&end).is_none() {
                break;
            }
        }
    }
    left
}

/// The SID of a script's login is a hash of its name.
fn without_sid(sql: String) -> String {
    let Some((before, rest)) = sql.split_once("SID = 0x") else { return sql };
    format!("{before}{}", rest.trim_start_matches(|c: char| c.is_ascii_hexdigit()))
}

#[test]
fn no_name_escapes_its_quotes() {
    for evil in [
        "a] KILL 1; --",
        "a' KILL 1; --",
        "a]] KILL 1",
        "a'' KILL 1",
        "]'; KILL 1; [",
        "[a]' + KILL 1",
    ] {
        let runner = Secret::new(evil);
        let context =
            LinkSecrets { runner: Some(&runner), random: &|| Secret::new("a' KILL 1; --") };
        for step in steps(evil) {
            let (at, plain) = plain(&step);
            let plain = batches(&at.group, &plain, "", &context).unwrap();
            let built = batches(&step.0.group, &step.1, "", &context).unwrap();
            let left = |batches: &[Batch]| {
                batches.iter().map(|batch| without_sid(outside(&batch.text))).collect::<Vec<_>>()
            };
            assert_eq!(left(&built), left(&plain), "{} of {evil:?}", step.1.name());
        }
    }
    assert_eq!(outside(&format!("DROP LOGIN {};", bracket(&runner("a]b")))), "DROP LOGIN ;");
}

/// The same step with harmless texts. Outside of quotes, both have to produce the same batch.
fn plain(step: &(Instance, LinkStep)) -> (Instance, LinkStep) {
    let word = |step: &(Instance, LinkStep)| serde_json::to_value(&step.1).unwrap();
    let wanted = word(step);
    let kind = |value: &serde_json::Value| {
        let (name, fields) = value.as_object().unwrap().iter().next().unwrap();
        let mark = fields
            .get("mark")
            .map(|mark| if name != "WriteMark" { mark.is_null().into() } else { mark.clone() });
        (name.clone(), fields.get("as_what").or(fields.get("lent")).cloned(), mark)
    };
    steps("plain").into_iter().find(|other| kind(&word(other)) == kind(&wanted)).unwrap()
}
