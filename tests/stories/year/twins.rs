//! Events of two regions. They keep one ledger.

use super::{Year, wait};
use crate::{
    stage::{Stage, dba, ledger::Told, seconds},
    twins::regions::{has, record},
};

fn era(stage: &Stage) -> i64 {
    record(stage)["era"].as_i64().unwrap()
}

impl<'a> Year<'a> {
    fn follower(&self) -> &'a Stage {
        self.twins.unwrap().other(self.stage)
    }

    fn change_leader(&mut self) {
        self.stage = self.follower();
        self.stage.ledger.begins_again();
        self.follower_snapshot = self.snapshot.take();
        // Each twin has its own backups and requests.
        self.moments.clear();
        self.git.clear();
    }

    pub(super) async fn hand_over(&mut self) {
        let twins = self.twins.unwrap();
        let request = format!("lead-{}", self.next());
        let writer = self.stage.client(self.next(), seconds(1));
        twins.hand_over(self.stage, &request);
        twins.succeeds(self.stage, &request).await;
        writer.stop().await;
        self.stage.plane.api.remove("person", "failovers", "shop", &request, None);
        self.change_leader();
    }

    /// Waits until the other region follows. If its status asks for that, a person gives its copies
    /// up.
    async fn follows_again(&mut self) {
        let twins = self.twins.unwrap();
        let follower = self.follower();
        let asks = || {
            follower.message("Ready").contains("a Failover here of mode")
                || has(follower, "TwinFollows", "False", "FollowerAhead")
        };
        // A secondary that was away when the link was replaced still has its copy.
        let has_old_copy =
            || follower.message("Ready").contains("these copies are not in the group");
        let is_over = || twins.is_following(follower) || asks();
        follower.pass(seconds(20)).await;
        twins.until("it follows, or asks a person", 600, || is_over() || has_old_copy()).await;
        Box::pin(dba::drop_named_copy(follower, &follower.name(), |_| true)).await;
        twins.until("it follows, or asks a person", 600, is_over).await;
        if asks() {
            let request = format!("follow-{}", self.next());
            twins.force(follower, &request, (&self.stage.name(), era(follower)), true);
            twins.succeeds(follower, &request).await;
            follower.plane.api.remove("person", "failovers", "shop", &request, None);
        }
        twins.follows(follower).await;
    }

    /// Turns the leader off, and forces the follower.
    async fn force_follower(&mut self) {
        let twins = self.twins.unwrap();
        twins.power_off(self.stage).await;
        self.stage.heal_all();
        self.change_leader();
        let request = format!("lead-{}", self.next());
        twins.force(self.stage, &request, (&self.stage.name(), era(self.stage)), false);
        twins.succeeds(self.stage, &request).await;
        wait(self.stage, "it serves", Stage::is_ready).await;
        twins.power_on(self.follower());
        self.follows_again().await;
    }

    /// A person accepts the loss of what had not arrived.
    pub(super) async fn region_lost(&mut self) {
        let safe = self.stage.ledger.rows(Told::Acknowledged);
        self.twins.unwrap().cut_link();
        self.stage.writes_rows(self.next()).await;
        self.force_follower().await;
        let rows = self.stage.rows_of(&self.stage.primary()).await;
        self.stage.ledger.compare("the new leader", &safe, &rows);
        self.stage.ledger.accept_loss(&rows);
    }

    /// The follower has the only copy of the rows since the snapshot, and takes the lead with all
    /// of them.
    pub(super) async fn leader_goes_back(&mut self) {
        let follower = self.follower();
        self.stage.writes_rows(self.next()).await;
        self.stage.pass(seconds(3)).await;
        let ledger = self.stage.ledger.copy();
        let dropped = follower.events("CopyDropped").len();
        self.stage.put_back(self.snapshot.as_ref().unwrap());
        self.stage.ledger.rewind(&ledger);
        let says_so = || {
            has(follower, "TwinFollows", "False", "FollowerAhead")
                || has(self.stage, "Ready", "False", "LaterCommits")
        };
        self.twins.unwrap().until("the follower keeps its copies", 600, says_so).await;
        follower.check(
            follower.events("CopyDropped").len() <= dropped,
            "the follower has dropped its copies",
        );
        self.force_follower().await;
    }

    /// The snapshot may be from the time when it led.
    pub(super) async fn follower_goes_back(&mut self) {
        let snapshot = self.follower_snapshot.take().unwrap_or_else(|| self.follower().snapshot());
        self.stage.writes_rows(self.next()).await;
        let ledger = self.stage.ledger.copy();
        self.follower().put_back(&snapshot);
        self.stage.ledger.rewind(&ledger);
        let intruder = self.follower().client(self.next(), seconds(1));
        self.follows_again().await;
        intruder.stop().await;
    }
}
