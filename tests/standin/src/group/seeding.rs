//! The seedings of a group, as the views show them.

use std::time::SystemTime;

#[derive(Clone, Debug)]
pub struct Seeding {
    pub database: String,
    /// The other replica.
    pub partner: String,
    /// This replica is the source.
    pub source: bool,
    /// `SEEDING`, `COMPLETED` or `FAILED`.
    pub state: &'static str,
    /// The documented failure number. 0: there was no failure.
    pub failure: i64,
    /// Number of bytes that were transferred.
    pub moved: u64,
    /// Size of the image in bytes.
    pub size: u64,
    pub started: SystemTime,
    pub ended: Option<SystemTime>,
    /// The position of an asynchronous copy that has received no log since its image. Until it
    /// does, the row shows CATCHUP and no end. Seen (N), lab; (E), nocentino.
    pub catches_up_from: Option<u64>,
}

impl Seeding {
    /// Whether an image is being sent to this partner.
    pub fn is_sent_to(&self, partner: &str) -> bool {
        self.source && self.state == "SEEDING" && self.partner == partner
    }

    /// Creates the row of a seeding that begins.
    pub fn new(database: &str, partner: &str, source: bool, size: u64, now: SystemTime) -> Self {
        Self {
            database: database.into(),
            partner: partner.into(),
            source,
            state: "SEEDING",
            failure: 0,
            moved: 0,
            size,
            started: now,
            ended: None,
            catches_up_from: None,
        }
    }
}
