//! What a step does on an instance for which it is not meant.

use super::{
    drop_link,
    fleet::{Fleet, PRODUCTION, STAGE, at, group_name, link, shop, sides},
    mark, promote, resume,
};
use quorate::decide::distributed::Instance;
use quorate::decide::distributed::side;
use quorate::{
    decide::distributed::{DropAs, LinkStep, Mark, Side},
    model::Mode,
    sql::error::guard,
};

fn create(pod: &str, (from, to): (Side, Side)) -> (Instance, LinkStep) {
    (at(pod), LinkStep::CreateLink { link: link(), members: [from, to] })
}

fn join(pod: &str, (from, to): (Side, Side)) -> (Instance, LinkStep) {
    (at(pod), LinkStep::JoinLink { link: link(), members: [from, to] })
}

fn set_mode(pod: &str) -> (Instance, LinkStep) {
    let members = [group_name("orders"), group_name("orders-v2")].into();
    (at(pod), LinkStep::SetLinkMode { link: link(), members, mode: Mode::Synchronous })
}

#[tokio::test(start_paused = true)]
async fn without_a_link_nothing_is_done_to_one() {
    let fleet = Fleet::new().await;
    assert_eq!(fleet.refused(set_mode(PRODUCTION[0])).await, Some(guard::NO_LINK));
    assert_eq!(fleet.refused(promote(STAGE[0])).await, Some(guard::NO_LINK));
    for as_what in [DropAs::Leading, DropAs::Abandoned, DropAs::Outdated] {
        fleet.fine(drop_link(PRODUCTION[0], as_what)).await;
    }
    assert_eq!(
        fleet.refused(create(PRODUCTION[1], sides())).await,
        Some(guard::CHANGED),
        "a secondary"
    );
    assert_eq!(fleet.refused(join(STAGE[1], sides())).await, Some(guard::CHANGED), "a secondary");
}

#[tokio::test(start_paused = true)]
async fn a_step_for_a_primary_or_for_the_other_side_is_refused() {
    let fleet = Fleet::linked().await;
    let (from, to) = sides();
    for (step, number) in [
        (create(STAGE[0], sides()), guard::CHANGED),
        (join(PRODUCTION[0], sides()), guard::CHANGED),
        (create(PRODUCTION[0], (from.clone(), side(&to.0, "other"))), guard::TAKEN),
        (create(PRODUCTION[0], (from, side(&group_name("third"), "shop"))), guard::TAKEN),
        (set_mode(PRODUCTION[1]), guard::CHANGED),
        (set_mode(STAGE[1]), guard::CHANGED),
        (promote(STAGE[0]), guard::STILL_CONNECTED),
        (promote(STAGE[1]), guard::CHANGED),
        (drop_link(STAGE[0], DropAs::Leading), guard::CHANGED),
        (drop_link(STAGE[0], DropAs::Abandoned), guard::STILL_CONNECTED),
        (drop_link(PRODUCTION[0], DropAs::Abandoned), guard::CHANGED),
        (mark(PRODUCTION[1], Mark::Barrier, "x"), guard::CHANGED),
        (mark(STAGE[0], Mark::Stage, "x"), guard::NOT_WRITABLE),
    ] {
        assert_eq!(fleet.refused(step.clone()).await, Some(number), "{step:?}");
    }
    // A secondary has no link to drop.
    fleet.fine(drop_link(STAGE[1], DropAs::Abandoned)).await;
    fleet.fine(drop_link(PRODUCTION[1], DropAs::Leading)).await;
    // It is no error to promote a group that leads already.
    fleet.fine(promote(PRODUCTION[0])).await;
    let facts = fleet.look(PRODUCTION[0]).await;
    assert!(
        facts.leads()
            && facts.databases[&shop()].writable
            && facts.links[&link()].databases.len() == 1
    );
    fleet.fine(resume(STAGE[1])).await;
}

#[tokio::test(start_paused = true)]
async fn an_ordinary_group_of_that_name_is_no_link() {
    let fleet = Fleet::new().await;
    let (from, to) = sides();
    let step = (
        at(PRODUCTION[0]),
        LinkStep::CreateLink { link: group_name("orders"), members: [from, to] },
    );
    assert_eq!(fleet.refused(step).await, Some(guard::TAKEN));
    for as_what in [DropAs::Leading, DropAs::Outdated, DropAs::Abandoned] {
        fleet
            .fine((at(PRODUCTION[0]), LinkStep::DropLink { link: group_name("orders"), as_what }))
            .await;
    }
    assert!(fleet.look(PRODUCTION[0]).await.leads(), "it is never dropped");
}
