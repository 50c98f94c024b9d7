//! Twins: two groups with the same databases, usually in two clusters. One of them leads, and the
//! other one follows it (docs/design/regions.md).

use super::{DatabaseName, GroupName, Lsn, position::Position, service::ServiceSettings};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The login with which the operator of the twin reads what this group reports to it.
pub const LOGIN: &str = "quorate_twin";
/// Most logins that a leader offers. Each becomes a batch for every instance of the follower.
pub const MAX_LOGINS: usize = 1_000;
/// The key of a card in its Secret.
pub const CARD: &str = "card.json";

/// What `spec.twin` asks for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Twin {
    /// The Secret with the card of the other group.
    pub card: String,
    pub first_leader: GroupName,
    pub commit: CommitMode,
    /// Where the other group reaches this one. `None`: at the address of Service `<name>-twin`.
    pub address: Option<String>,
    /// The settings of that Service.
    pub service: ServiceSettings,
    /// What Service `<name>-rw` has besides while this group takes writes.
    #[serde(default)]
    pub leader_annotations: BTreeMap<String, String>,
}

/// Whether a commit waits for the twin.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum CommitMode {
    // Never.
    #[default]
    Asynchronous,
    // While the twin is connected.
    Synchronous,
    // Always.
    Required,
}

/// What a group publishes about itself. Nothing in it is secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Card {
    pub name: GroupName,
    /// The host name or IP address that leads to its primary, on ports 1433 and 5022.
    pub address: String,
    /// A host name in the certificate of its servers.
    pub host: String,
    /// The authorities that sign that certificate, PEM.
    pub authorities: String,
    /// The hash of the random password with which its operator logs in at the twin, in hex.
    pub password_hash: String,
}

impl Card {
    /// Whether it can be used, and is small enough to be stored with the own card. The twin may
    /// send anything.
    pub fn is_usable(&self) -> bool {
        let hash = &self.password_hash;
        let is_hash = hash.len() == 140
            && hash.starts_with("0200")
            && hash.bytes().all(|it| it.is_ascii_hexdigit());
        let is_pem =
            self.authorities.chars().all(|it| it.is_ascii_graphic() || it.is_ascii_whitespace());
        is_address(&self.address)
            && is_address(&self.host)
            && is_hash
            && is_pem
            && self.authorities.len() <= 12_000
    }
}

/// Whether a text is a host name or an IP address, without a port.
pub fn is_address(text: &str) -> bool {
    let is_name = text.chars().all(|c| c.is_ascii_alphanumeric() || c == '-' || c == '.');
    (1..=253).contains(&text.len()) && is_name || text.parse::<core::net::Ipv6Addr>().is_ok()
}

/// Which of the two groups leads, as far as this one knows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TwinRecord {
    /// Increases with each change to this record. Instances store it and reject statements with a
    /// different serial.
    pub serial: i64,
    /// Increases each time the leader changes. Odd eras belong to the first leader, even ones to
    /// its twin.
    pub era: i64,
    /// Leading, Offering, Fencing, SteppingDown, Following, TakingOver, Superseded or Alone.
    pub state: TwinState,
    /// When the state began, in Unix milliseconds.
    pub since: i64,
    /// Name of the other group.
    #[schemars(with = "String")]
    pub twin: GroupName,
    /// Whether the odd eras belong to this group.
    pub odd: bool,
    /// The last era in which this group was the leader, or 0.
    pub led: i64,
    /// Number of the distributed availability group `quorate_twin_<number>`. A new number means new
    /// copies.
    pub link: i64,
    /// Whether the previous distributed AG was dropped to free the log.
    #[serde(default)]
    pub freed_log: bool,
    /// Whether every commit must reach the twin.
    #[serde(default)]
    pub required: bool,
    /// Whether to resume the copies that SQL Server suspended when this group took over.
    #[serde(default)]
    pub resumes: bool,
    /// The last leader change requested of this group or handed to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<LeaderChange>,
    /// The leader's log positions when this group joined the distributed AG with no commits that
    /// the leader lacked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub proven: Vec<Position>,
    /// Recently completed requests: a hash of name and spec, then the UID.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub served: Vec<String>,
}

/// The part that a group plays.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum TwinState {
    // It takes writes.
    Leading,
    // It takes writes, and makes the link synchronous to hand over.
    Offering,
    // It keeps writers out, until the twin has everything. It may still go back.
    Fencing,
    // The era is the twin's, and its own side of the link is about to follow.
    SteppingDown,
    Following,
    // The era is its own, and its side of the link is about to lead.
    TakingOver,
    // The era is the twin's, and it may have commits that the twin lacks. It keeps them, and keeps
    // writers out.
    Superseded,
    // It takes writes, and has no twin any more.
    Alone,
}

impl TwinState {
    pub fn takes_writes(self) -> bool {
        matches!(self, Self::Leading | Self::Offering | Self::Alone)
    }

    /// Whether the era belongs to this group.
    pub fn leads(self) -> bool {
        !matches!(self, Self::SteppingDown | Self::Following | Self::Superseded)
    }

    /// Whether SQL Server may accept writes that the group must not take.
    pub fn is_fenced(self) -> bool {
        matches!(self, Self::Fencing | Self::SteppingDown | Self::Superseded)
    }

    /// Whether it ends within seconds, if all goes well.
    pub fn is_changing(self) -> bool {
        matches!(self, Self::Offering | Self::Fencing | Self::SteppingDown | Self::TakingOver)
    }
}

/// A change of the leader.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LeaderChange {
    /// UID of the requesting `Failover`. In a planned change it is also the barrier.
    pub request: String,
    /// Whether a user accepted data loss.
    #[serde(default)]
    pub forced: bool,
    /// Whether a user allowed this group to discard commits that its twin lacks.
    #[serde(default)]
    pub discards: bool,
    /// Whether the distributed AG had stopped because the logs diverged. The new leader recreates
    /// it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub diverged: bool,
    /// The last commit of each database when the leader changed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, Commit>")]
    pub commits: Commits,
    /// What was known when the change was forced, or why it was cancelled.
    #[serde(default)]
    pub note: String,
}

pub type Commits = BTreeMap<DatabaseName, Commit>;

/// A database's last commit. Diverged logs may have different commits at the same LSN.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "LastCommit")]
pub struct Commit {
    /// LSN of the commit.
    #[schemars(with = "String")]
    pub lsn: Lsn,
    /// Commit time on the originating instance, in Unix milliseconds. 0: unknown.
    pub at: i64,
}

impl TwinRecord {
    /// The record after a step to another state.
    #[must_use]
    pub fn to(&self, state: TwinState, at: i64) -> Self {
        let led = if state.leads() { self.era } else { self.led };
        Self { state, since: at, led, ..self.clone() }
    }

    /// Whether this group may discard what only it has: a user has allowed it, or SQL Server itself
    /// has committed all of it.
    pub fn discards(&self) -> bool {
        self.change.as_ref().is_some_and(|change| change.discards)
    }

    /// The first era after the present one that belongs to this group (`own`), or to its twin.
    pub fn next_era(&self, own: bool) -> i64 {
        let next = self.era.saturating_add(1);
        if (next % 2 == 1) == (self.odd == own) { next } else { next.saturating_add(1) }
    }

    /// The record with a link that neither group has had before.
    #[must_use]
    pub fn with_new_link(&self) -> Self {
        let link = self.serial.saturating_add(1).saturating_mul(2).saturating_add(self.odd.into());
        Self { link, freed_log: false, required: false, ..self.clone() }
    }
}

const LINK: &str = "quorate_twin_";

/// The name of a link in SQL Server.
pub fn link_name(number: i64) -> String {
    format!("{LINK}{number}")
}

/// The number of a link. `None`: it is no link between twins.
pub fn link_number(name: &GroupName) -> Option<i64> {
    name.as_str().strip_prefix(LINK)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(odd: bool, era: i64, serial: i64) -> TwinRecord {
        let record = serde_json::json!({
            "serial": serial, "era": era, "state": "Leading", "since": 0, "twin": "a", "odd": odd, "led": 0, "link": 1,
        });
        serde_json::from_value(record).unwrap()
    }

    #[test]
    fn two_groups_never_claim_the_same_era_or_the_same_link_whatever_each_knows() {
        for (east, west) in (1..8).flat_map(|east| (1..8).map(move |west| (east, west))) {
            let east = record(true, east, east);
            let west = record(false, west, west);
            assert!(east.next_era(true) % 2 == 1 && west.next_era(true) % 2 == 0);
            assert!(east.next_era(false) % 2 == 0 && west.next_era(false) % 2 == 1);
            assert!(
                [true, false].iter().all(|own| (1..=2).contains(&(east.next_era(*own) - east.era)))
            );
            assert_ne!(east.with_new_link().link, west.with_new_link().link);
        }
    }

    #[test]
    fn an_address_is_a_name_or_an_ip_address_and_nothing_more() {
        assert!(["sql.west.example", "10.0.0.1", "fd00::1"].into_iter().all(is_address));
        assert!(!["", "a:5022", "a b", "a'", "tcp://a"].into_iter().any(is_address));
    }
}
