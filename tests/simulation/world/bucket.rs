//! An S3 server with one bucket in memory, on a host of the simulated network.
//!
//! It speaks HTTPS with a CA of its own, and crate `s3s` reads the requests and checks their
//! signatures. It needs nothing else of the stories, so that other tests can include it.
#![allow(dead_code)]

// With their paths, they are also found when this file is included by its path.
mod azurite;
mod operations;
mod serve;
mod state;

pub use azurite::Azurite;
use bytes::Bytes;
use jiff::{SignedDuration, Timestamp};
use standin::sim::SimNet;
pub use state::{Effect, Fault};
use state::{Shared, State};
use tokio_rustls::TlsAcceptor;

/// The server and its bucket. All clones share them.
#[derive(Clone)]
pub struct Bucket {
    net: SimNet,
    state: Shared,
    tls: TlsAcceptor,
    ca: String,
}

impl Bucket {
    /// The name of the host in the network and in its certificate. The port is 443.
    pub const ENDPOINT: &str = "s3.example.test";
    pub const NAME: &str = state::NAME;
    /// Like most servers other than Amazon's, this one accepts signatures for any region.
    pub const REGION: &str = "us-east-1";
    pub const KEY_ID: &str = "STORIES";
    pub const KEY: &str = "key/of+TheStories0123456789";

    /// Starts the server. Its wall clock shows `now`, and goes on with tokio's.
    pub fn start(net: &SimNet, now: Timestamp) -> Self {
        let (ca, tls) = serve::certificates([Self::ENDPOINT, Azurite::ENDPOINT]);
        let bucket =
            Self { net: net.clone(), state: State::shared(now, Self::KEY_ID, Self::KEY), tls, ca };
        bucket.listen();
        bucket
    }

    fn listen(&self) {
        tokio::spawn(serve::listen(
            self.net.host(Self::ENDPOINT),
            self.tls.clone(),
            self.state.clone(),
        ));
    }

    pub fn ca_pem(&self) -> &str {
        &self.ca
    }

    /// The keys of all objects, sorted.
    pub fn keys(&self) -> Vec<String> {
        self.state.lock().objects.keys().cloned().collect()
    }

    pub fn get(&self, key: &str) -> Option<Bytes> {
        self.state.lock().objects.get(key).map(|object| object.bytes.clone())
    }

    pub fn put(&self, key: &str, bytes: impl Into<Bytes>) {
        let mut state = self.state.lock();
        let now = state.now();
        state.store(key, bytes.into(), now);
    }

    pub fn remove(&self, key: &str) {
        assert!(self.state.lock().objects.remove(key).is_some(), "there is no object {key}");
    }

    /// Changes the byte in the middle of an object. Its size and its time stay.
    pub fn damage(&self, key: &str) {
        let mut state = self.state.lock();
        let object = state.objects.get_mut(key).expect("an object to damage");
        let mut bytes = object.bytes.to_vec();
        *bytes.get_mut(object.bytes.len() / 2).expect("a byte to damage") ^= 1;
        object.bytes = bytes.into();
    }

    /// Makes every object older, as if that much time had passed.
    pub fn age(&self, by: SignedDuration) {
        self.state.lock().objects.values_mut().for_each(|object| object.modified -= by);
    }

    /// How many uploads were begun, and neither completed nor aborted.
    pub fn open_uploads(&self) -> usize {
        self.state.lock().uploads.len()
    }

    /// How many correctly signed requests have asked for an operation whose name begins like this:
    /// `ListObjectsV2`, `Delete`, or nothing for all.
    pub fn requests(&self, operation: &str) -> usize {
        let state = self.state.lock();
        state
            .requests
            .iter()
            .filter(|(name, _)| name.starts_with(operation))
            .map(|(_, count)| count)
            .sum()
    }

    /// From now on the server has this fault, and no other.
    pub fn fail(&self, fault: Fault) {
        self.heal();
        self.state.lock().fault = Some(fault);
        if fault == Fault::CutOff {
            self.net.power_off(Self::ENDPOINT);
        }
    }

    pub fn heal(&self) {
        let fault = self.state.lock().fault.take();
        if fault == Some(Fault::CutOff) {
            self.listen();
        }
    }

    /// From now on only this key is accepted.
    pub fn set_key(&self, id: &str, key: &str) {
        self.state.lock().key = (id.to_owned(), key.to_owned());
    }

    /// Sets the server's clock ahead of all others, or back. Beyond 15 minutes it refuses every
    /// request.
    pub fn set_clock_ahead(&self, by: SignedDuration) {
        self.state.lock().ahead = by;
    }

    /// A page of a listing has at most so many entries: 1000 unless said.
    pub fn set_page(&self, entries: usize) {
        self.state.lock().page = entries;
    }

    /// Asks `goes_on` before and after each change of an object, instead of the one that was asked
    /// until now. When it says `false`, the connection ends there without an answer.
    pub fn on_effect(&self, goes_on: impl FnMut(&Effect) -> bool + Send + 'static) {
        self.state.set_hook(Box::new(goes_on));
    }
}
