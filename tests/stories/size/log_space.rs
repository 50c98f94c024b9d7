//! A stage or a twin holds production's log. It is given up before the log has no room, and not
//! earlier. Each volume has 16 GiB free.

use super::{GIB, MIB, back_up_log, give_data, write_log};
use crate::{
    stage::{Setup, Stage, budget, seconds, upgrade::SCRIPT},
    twins::regions::{Regions, has, record},
    upgrades::printed,
};
use serde_json::Value;

/// An upgrade whose stage needs 100 s for its copy.
async fn seeding(seed: u64) -> (Stage, Value) {
    budget(150_000);
    let stage = printed::with_login(Setup::new(seed));
    printed::start(&stage).await;
    give_data(&stage, 2_000 * MIB).await;
    stage.host.faults().set(|it| it.distributed_link_rate = Some(20 * MIB));
    let [_, upgrade] = printed::begin(&stage, printed::of("orders"), SCRIPT).await;
    printed::says(&stage, &upgrade, "of 2000 MiB").await;
    (stage, upgrade)
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_goes_on_while_production_has_room_for_its_log() {
    let (stage, upgrade) = seeding(11_001).await;
    for _ in 0..8 {
        write_log(&stage, 50 * MIB).await;
        back_up_log(&stage).await;
        stage.pass(seconds(10)).await;
    }
    printed::comes_to(&stage, &upgrade, "Succeeded").await;
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_is_given_up_before_production_stops() {
    let (stage, upgrade) = seeding(11_002).await;
    for round in 1..=20 {
        write_log(&stage, GIB).await;
        back_up_log(&stage).await;
        stage.pass(seconds(4)).await;
        let step = printed::status(&stage, &upgrade)["step"].clone();
        stage.check(round > 10 || step == "Seeding", &format!("{step} after {round} GiB"));
    }
    printed::says(&stage, &upgrade, "LogHeldBack").await;
}

#[tokio::test(start_paused = true)]
async fn an_outage_costs_no_copy_of_a_twin_whose_volume_is_full_of_data() {
    let regions = Regions::linked(Setup::new(11_003), "Asynchronous").await;
    let Regions { east, west, .. } = &regions;
    give_data(east, 12 * GIB).await;
    let link = record(east)["link"].clone();
    regions.cut();
    write_log(east, 100 * MIB).await;
    back_up_log(east).await;
    east.pass(seconds(120)).await;
    east.heal_all();
    regions.follows(west).await;
    assert_eq!(record(west)["link"], link);
}

#[tokio::test(start_paused = true)]
async fn a_connected_twin_with_blocked_redo_does_not_stop_the_leader() {
    budget(150_000);
    let regions = Regions::linked(Setup::new(11_004), "Asynchronous").await;
    let (Regions { east, west, .. }, writers) = (&regions, regions.writers());
    west.host.faults().set(|it| it.redo_rate = Some(0));
    for _ in 0..14 {
        write_log(east, GIB).await;
        back_up_log(east).await;
    }
    let is_dropped = || has(east, "TwinFollows", "False", "LogHeldBack");
    regions.until("the link is dropped", 60, is_dropped).await;
    // A new link would hold the same log again.
    east.pass(seconds(30)).await;
    regions.check(is_dropped(), "it has linked again before the log was truncated");
    west.host.faults().set(|it| it.redo_rate = None);
    back_up_log(east).await;
    regions.follows(west).await;
    write_log(east, 4 * GIB).await;
    regions.nothing_is_lost(writers).await;
}
