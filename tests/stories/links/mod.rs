//! Links between two groups. Instances get every statement of an upgrade, in its normal order and
//! out of order.

mod ends;
pub mod fleet;
mod guards;
mod logins;

use fleet::{Fleet, PRODUCTION, STAGE, at, group_name, insert, link, shop};
use quorate::decide::distributed::Instance;
use quorate::{
    decide::distributed::{DropAs, LinkProbe, LinkStep, Mark},
    model::{Mode, Role},
};
use std::time::Duration;
use tokio::time::sleep;

fn mark(pod: &str, mark: Mark, value: &str) -> (Instance, LinkStep) {
    (at(pod), LinkStep::WriteMark { database: shop(), mark, value: value.into() })
}

fn drop_link(pod: &str, as_what: DropAs) -> (Instance, LinkStep) {
    (at(pod), LinkStep::DropLink { link: link(), as_what })
}

fn promote(pod: &str) -> (Instance, LinkStep) {
    (at(pod), LinkStep::Promote { link: link(), unless_connected: true })
}

fn resume(pod: &str) -> (Instance, LinkStep) {
    (at(pod), LinkStep::Resume { database: shop() })
}

fn is_promoted(facts: &LinkProbe) -> bool {
    facts.leads() && facts.databases[&shop()].writable
}

#[tokio::test(start_paused = true)]
async fn a_stage_is_linked_seeded_levelled_cut_off_and_promoted_with_everything() {
    let fleet = Fleet::level().await;
    fleet.person(PRODUCTION[0], &insert(2)).await.unwrap();
    fleet.fine(mark(PRODUCTION[0], Mark::Barrier, "uid/1/a")).await;
    fleet
        .until(PRODUCTION[0], "level", |facts| {
            facts.is_in_sync(&link(), &shop())
                && facts
                    .marks(&shop())
                    .is_some_and(|marks| marks.barrier.as_deref() == Some("uid/1/a"))
        })
        .await;

    fleet.fine(drop_link(PRODUCTION[0], DropAs::Leading)).await;
    let production = fleet.look(PRODUCTION[0]).await;
    assert!(
        production.leads() && production.databases[&shop()].writable && production.links.is_empty()
    );
    fleet.person(PRODUCTION[0], &insert(3)).await.unwrap();
    // A secondary goes on listing the link, and there is nothing to drop.
    fleet.fine(drop_link(PRODUCTION[1], DropAs::Outdated)).await;
    let second = fleet.look(PRODUCTION[1]).await;
    assert!(second.links.is_empty() && second.listed_links.contains(&link()));

    fleet.until(STAGE[0], "alone", |facts| !facts.links[&link()].connected).await;
    fleet.fine(promote(STAGE[0])).await;
    let stage = fleet.until(STAGE[0], "promoted", is_promoted).await;
    assert_eq!(stage.links[&link()].role, Role::Primary);
    assert_eq!(stage.marks(&shop()).unwrap().barrier.as_deref(), Some("uid/1/a"));
    assert_eq!(fleet.rows(STAGE[0]).await, [1, 2]);

    fleet.fine(mark(STAGE[0], Mark::Stage, "uid/1")).await;
    fleet.fine(drop_link(STAGE[0], DropAs::Leading)).await;
    let stage = fleet.look(STAGE[0]).await;
    assert!(is_promoted(&stage) && stage.links.is_empty());
    let suspended =
        |facts: &LinkProbe| facts.databases[&shop()].own.as_ref().is_some_and(|own| own.suspended);
    let left = fleet.until(STAGE[1], "left behind", suspended).await;
    let reason = left.databases[&shop()].own.as_ref().unwrap().suspend_reason.clone();
    assert_eq!(reason.as_deref(), Some("SUSPEND_FROM_PARTNER"));
    fleet.fine(resume(STAGE[1])).await;
    fleet.until(STAGE[1], "resumed", |facts| !suspended(facts)).await;

    fleet.person(STAGE[0], &insert(20)).await.unwrap();
    fleet.fine(mark(STAGE[0], Mark::Completion, "uid/1/done")).await;
    let told =
        |facts: &LinkProbe| facts.marks(&shop()).is_some_and(|marks| marks.completion.is_some());
    let second = fleet.until(STAGE[1], "told", told).await;
    let marks = second.marks(&shop()).unwrap();
    assert_eq!(
        (marks.stage.as_deref(), marks.completion.as_deref()),
        (Some("uid/1"), Some("uid/1/done"))
    );
    assert_eq!(fleet.rows(STAGE[1]).await, [1, 2, 20]);
    assert_eq!(fleet.rows(PRODUCTION[0]).await, [1, 2, 3]);
    let ready = |facts: &LinkProbe| {
        let members = &facts.group.as_ref().unwrap().members;
        members
            .values()
            .all(|member| member.databases.values().all(|copy| copy.state == "SYNCHRONIZED"))
    };
    fleet.until(STAGE[0], "synchronized within", ready).await;
}

#[tokio::test(start_paused = true)]
async fn a_look_at_a_link_says_who_is_who_and_how_far_each_is() {
    let fleet = Fleet::linked().await;
    let facts = fleet.look(PRODUCTION[0]).await;
    assert_eq!((facts.server.name.as_str(), facts.server.engine_edition), (PRODUCTION[0], 3));
    assert!(facts.server.version.starts_with("16."));
    let own = facts.group.as_ref().unwrap();
    assert_eq!((own.role, own.members.len()), (Role::Primary, 2));
    assert!(own.members.values().all(|member| member.connected));
    assert_eq!(own.members[&at(PRODUCTION[1]).replica].databases[&shop()].state, "SYNCHRONIZED");
    let found = &facts.links[&link()];
    assert_eq!(found.role, Role::Primary);
    let member = |name: &str| found.members[&group_name(name)].clone();
    let remote = member("orders-v2");
    assert_eq!((remote.mode, remote.connected), (Mode::Asynchronous, Some(true)));
    let there = &found.databases[&shop()];
    assert_eq!((there.state.as_str(), there.hardened.is_some()), ("SYNCHRONIZING", true));
    assert!(!facts.is_in_sync(&link(), &shop()), "it does not commit synchronously");
    let sent = facts.seedings.iter().rfind(|seeding| seeding.group == Some(link())).unwrap();
    assert_eq!(
        (sent.source, sent.state.as_str(), sent.partner.as_deref()),
        (true, "CATCHUP", Some("orders-v2")),
        "nothing was written since the seeding"
    );
    assert_eq!((&sent.database, sent.failure.as_deref()), (&Some(shop()), None));
    assert!(sent.total.is_some_and(|total| total > 0) && sent.bytes == sent.total);
    let database = &facts.databases[&shop()];
    assert!(database.writable && database.full_recovery && database.log_chain);
    assert_eq!((database.state.as_str(), &database.group), ("ONLINE", &Some(group_name("orders"))));
    assert!(database.own.as_ref().unwrap().committed.is_some());
    assert!(facts.marks(&shop()).unwrap().log_bytes.is_some());
    for other in STAGE {
        assert_eq!(
            facts.trusted[&format!("shop_{other}")].certificate,
            fleet.look(other).await.server.certificate
        );
        assert!(facts.trusted[&format!("shop_{other}")].admitted);
    }
}

#[tokio::test(start_paused = true)]
async fn a_look_at_the_other_side_knows_itself_alone() {
    let fleet = Fleet::linked().await;
    let facts = fleet.look(STAGE[0]).await;
    assert!(facts.leads());
    let found = &facts.links[&link()];
    assert_eq!((found.role, found.connected), (Role::Secondary, true));
    assert_eq!(found.members[&group_name("orders")].connected, None);
    assert!(found.databases.is_empty());
    let database = &facts.databases[&shop()];
    assert!(!database.writable && database.own.is_some());
    assert_eq!(database.group, Some(group_name("orders-v2")));
    let received = facts.seedings.iter().rfind(|seeding| seeding.group == Some(link())).unwrap();
    assert_eq!((received.source, received.state.as_str()), (false, "COMPLETED"));
    let second = fleet.look(STAGE[1]).await;
    assert!(!second.leads() && second.listed_links.contains(&link()));
    let text = serde_json::to_string(&facts).unwrap();
    assert_eq!(
        serde_json::from_str::<LinkProbe>(&text).unwrap(),
        facts,
        "a look can be kept and read again"
    );
}

#[tokio::test(start_paused = true)]
async fn copies_are_level_when_both_sides_commit_synchronously_and_hardened_the_same() {
    let fleet = Fleet::linked().await;
    let there = |facts: &LinkProbe| facts.links[&link()].databases[&shop()].clone();
    let level = |facts: &LinkProbe| facts.is_in_sync(&link(), &shop());
    fleet.mode(Mode::Synchronous).await;
    fleet.until(PRODUCTION[0], "level", level).await;
    fleet.person(PRODUCTION[0], &insert(2)).await.unwrap();
    let same = |facts: &LinkProbe| {
        there(facts).hardened == facts.databases[&shop()].own.as_ref().unwrap().hardened
    };
    fleet.until(PRODUCTION[0], "level", |facts| level(facts) && same(facts)).await;
    fleet.net.isolate(STAGE[0]);
    fleet
        .until(PRODUCTION[0], "apart", |facts| {
            there(facts).state == "NOT SYNCHRONIZING"
                && facts.links[&link()].members[&group_name("orders-v2")].connected == Some(false)
        })
        .await;
    assert!(!level(&fleet.look(PRODUCTION[0]).await));
    fleet.net.heal_all();
    fleet.until(PRODUCTION[0], "level", level).await;
    // If a secondary of production is away, that says nothing about the other side.
    fleet.net.isolate(PRODUCTION[1]);
    sleep(Duration::from_secs(15)).await;
    fleet.person(PRODUCTION[0], &insert(3)).await.unwrap();
    fleet.until(PRODUCTION[0], "level without its secondary", level).await;
}

#[tokio::test(start_paused = true)]
async fn a_mark_that_is_written_again_is_no_further_commit() {
    let fleet = Fleet::linked().await;
    let committed =
        async || fleet.look(PRODUCTION[0]).await.databases[&shop()].own.clone().unwrap().committed;
    fleet.send(&mark(PRODUCTION[0], Mark::Barrier, "uid/1/a")).await.unwrap();
    let first = committed().await;
    fleet.send(&mark(PRODUCTION[0], Mark::Barrier, "uid/1/a")).await.unwrap();
    assert_eq!(committed().await, first);
    fleet.send(&mark(PRODUCTION[0], Mark::Barrier, "uid/2/b'")).await.unwrap();
    assert!(committed().await > first);
    let barrier = fleet.look(PRODUCTION[0]).await.marks(&shop()).unwrap().barrier.clone();
    assert_eq!(barrier.as_deref(), Some("uid/2/b'"));
}
