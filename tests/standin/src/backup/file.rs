//! The format of backup files. It is the stand-in's own, and SQL Server cannot read it.
//!
//! The content of a backup set is the image of a database or log records. It is cut into one stripe
//! for each device. A stripe is a [`Label`] and its share of the content, each with a checksum. A
//! file on a disk may hold stripes of several sets, one after the other.

use super::chain::{Chain, Lsn};
use crate::clock;
use aws_lc_rs::digest::{Context, SHA256, digest};
use bytes::{Buf, Bytes};
use jiff::tz::TimeZone;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

const MAGIC: &[u8] = b"STANDIN BACKUP 1";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    #[default]
    Full,
    Differential,
    Log,
}

/// What a BACKUP statement asks for.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Order {
    pub kind: Kind,
    pub copy_only: bool,
    pub checksum: bool,
    /// This is only noted. Nothing is compressed.
    pub compressed: bool,
    pub name: Option<String>,
    pub description: Option<String>,
    pub user: String,
    /// The backup goes to NUL and needs no content.
    pub discarded: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encryptor: Option<Encryptor>,
    /// BACKUP LOG WITH NORECOVERY
    #[serde(default)]
    pub is_tail: bool,
    /// It went on after a damaged page.
    #[serde(default)]
    pub is_damaged: bool,
}

/// WITH ENCRYPTION. Nothing is encrypted, but a restore asks for the certificate.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Encryptor {
    pub algorithm: String,
    pub thumbprint: Vec<u8>,
}

/// The description of a backup set. Times are microseconds since 1970.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Header {
    pub order: Order,
    pub set: Uuid,
    pub database: String,
    pub server: String,
    pub version: String,
    pub collation: String,
    pub full_recovery: bool,
    /// What the database remembered before this backup.
    pub chain: Chain,
    pub paths: Vec<String>,
    /// Size of the data file in bytes.
    pub data_size: u64,
    /// The bytes that a restore by SQL Server would have to move.
    #[serde(default)]
    pub counted_size: u64,
    pub first: Lsn,
    /// The first LSN after the backup.
    pub last: Lsn,
    pub created: i64,
    pub started: i64,
    pub finished: i64,
    pub last_commit: Option<i64>,
    /// By how much the local time of the server was ahead of UTC.
    pub zone: i64,
    /// The name of that zone, if it has one. Its summer time counts then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone_name: Option<String>,
    /// Whether the content is an image. Otherwise it is records.
    pub image: bool,
    /// Position and fork of the image, or of the last record before the content.
    pub from: (u64, u64),
    /// Size of the content in bytes.
    pub size: u64,
}

impl Header {
    fn named_zone(&self) -> Option<TimeZone> {
        TimeZone::get(self.zone_name.as_ref()?).ok()
    }

    /// A moment in the local time of the server that wrote the backup.
    pub fn local(&self, at: i64) -> i64 {
        at + self.named_zone().map_or(self.zone, |zone| clock::ahead(&zone, at))
    }

    /// The reverse. Of an hour that comes twice, the first one counts.
    pub fn utc(&self, local: i64) -> i64 {
        let at = self.named_zone().and_then(|zone| zone.to_timestamp(clock::civil(local)).ok());
        at.map_or(local - self.zone, |at| at.as_microsecond())
    }
}

/// What all files of a backup share. Later sets keep it, also WITH INIT. Only FORMAT makes another.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct MediaSet {
    pub id: Uuid,
    pub name: Option<String>,
}

/// The beginning of a stripe.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Label {
    pub header: Header,
    #[serde(default)]
    pub media: MediaSet,
    /// Number of this stripe, from 0 on.
    pub stripe: usize,
    pub stripes: usize,
    /// Number of bytes that follow, and their checksum.
    pub length: usize,
    pub sum: [u8; 32],
}

impl Label {
    pub fn write(&self) -> serde_json::Result<Bytes> {
        let text = serde_json::to_vec(self)?;
        Ok([MAGIC, &(text.len() as u64).to_be_bytes(), &text, digest(&SHA256, &text).as_ref()]
            .concat()
            .into())
    }

    /// Returns the label with which the bytes begin, and its size. `None`: there is none, or it is
    /// damaged.
    pub fn read(bytes: &[u8]) -> Option<(Self, usize)> {
        let mut rest = bytes.strip_prefix(MAGIC)?;
        let length = usize::try_from(rest.try_get_u64().ok()?).ok()?;
        let (text, rest) = rest.split_at_checked(length)?;
        let rest = rest.strip_prefix(digest(&SHA256, text).as_ref())?;
        Some((serde_json::from_slice(text).ok()?, bytes.len() - rest.len()))
    }
}

/// Other tasks run meanwhile, because a gigabyte takes seconds.
pub async fn checksum(bytes: &[u8]) -> [u8; 32] {
    let mut sum = Context::new(&SHA256);
    for chunk in bytes.chunks(1 << 20) {
        sum.update(chunk);
        tokio::task::yield_now().await;
    }
    sum.finish().as_ref().try_into().unwrap_or_default()
}
