//! The released versions of Quorate. The last one can run in stories, before or beside this tree's.
//!
//! With the feature `history`, its source is taken from the repository's history and compiled with
//! this tree's libraries. The lab builds every release with its own (`cargo lab test --long`).
#![allow(clippy::panic, clippy::unwrap_used)]

#[cfg(feature = "history")]
include!(concat!(env!("OUT_DIR"), "/last.rs"));
#[cfg(feature = "history")]
mod programs;

use futures::future::BoxFuture;
use jiff::Timestamp;
use std::{io, sync::Arc};
use tokio::io::{AsyncRead, AsyncWrite};

/// Makes Cargo build each clone for itself, as in `src/lib.rs`.
const _: Option<&str> = option_env!("QUORATE_TREE");

/// A release, by the format that it stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd)]
pub enum Release {
    Format1,
    Format2,
    Format3,
    Format4,
}

impl Release {
    pub const ALL: [Self; 4] = [Self::Format1, Self::Format2, Self::Format3, Self::Format4];
    /// The only one that can run, and the one to which an update can be rolled back.
    pub const LAST: Self = Self::Format4;

    pub fn commit(self) -> &'static str {
        match self {
            Self::Format1 => "c68f967",
            Self::Format2 => "4204bb0",
            Self::Format3 => "621f7de8",
            Self::Format4 => "20112db7",
        }
    }

    pub fn image(self) -> String {
        format!("quorate:{}", self.commit())
    }

    /// The release in an image, if it can run here.
    pub fn of_image(image: &str) -> Option<Self> {
        Some(Self::LAST).filter(|release| cfg!(feature = "history") && release.image() == image)
    }
}

#[cfg(not(feature = "history"))]
impl Release {
    pub fn crds(self) -> Vec<serde_json::Value> {
        self.missing()
    }

    pub fn operator(self, _: Options, _: BoxFuture<'static, ()>) -> Process {
        self.missing()
    }

    pub fn backup_pod(self, _: serde_json::Value, _: Pod) -> BoxFuture<'static, String> {
        self.missing()
    }

    fn missing(self) -> ! {
        panic!("{} is not compiled; add --features quorate-released/history", self.commit())
    }
}

pub trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

pub type Stream = Box<dyn Duplex>;
/// Connects to a host and a port.
pub type Dial = Arc<dyn Fn(String, u16) -> BoxFuture<'static, io::Result<Stream>> + Send + Sync>;
pub type Clock = Arc<dyn Fn() -> Timestamp + Send + Sync>;
/// Reads the file with a path.
pub type Read = Arc<dyn Fn(&str) -> Result<Vec<u8>, String> + Send + Sync>;

/// What an operator needs from its world.
pub struct Options {
    pub client: kube::Client,
    pub dial: Dial,
    pub identity: String,
    pub wall: Clock,
    pub random: Arc<dyn Fn() -> [u8; 24] + Send + Sync>,
    pub new_key: Arc<dyn Fn() -> Result<rcgen::KeyPair, rcgen::Error> + Send + Sync>,
}

/// An operator.
pub struct Process {
    /// Runs it to its end.
    pub has_lost_lease: BoxFuture<'static, bool>,
    pub health_port: axum::Router,
}

/// What `quorate pod` needs from its world.
pub struct Pod {
    pub dial: Dial,
    pub read: Read,
    pub now: Clock,
    pub say: Arc<dyn Fn(&str) + Send + Sync>,
}
