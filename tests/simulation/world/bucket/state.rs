//! What the S3 server holds, and what is wrong with it.

use bytes::Bytes;
use jiff::{SignedDuration, Timestamp};
use s3s::{S3Error, S3Result, dto::ETag, s3_error};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};
use tokio::time::Instant;

pub const NAME: &str = "backups";

/// An answer with this status is never sent: the connection ends instead.
pub const UNANSWERED: http::StatusCode = http::StatusCode::IM_A_TEAPOT;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// No packet comes back. Afterwards the old connections are reset.
    CutOff,
    /// Each request waits so long.
    Slow(Duration),
    /// 503 SlowDown to everything.
    Busy,
    /// 507 to whatever brings bytes.
    Full,
    /// 404 NoSuchBucket.
    Missing,
    /// 403 AccessDenied to whatever writes or deletes.
    ReadOnly,
    /// AccessDenied for each object that is to be deleted.
    DeletesRefused,
    /// Object Lock with a default retention: an upload needs a checksum (S3 API reference,
    /// PutObject).
    Locked,
    /// The next upload in parts is completed, but not answered. That ends this fault.
    LastAnswerLost,
    /// Each GET is answered with status 200 and this body, as by a gateway before the store (S3 API
    /// reference, ListObjectsV2).
    Page(&'static str),
    /// A listing that goes on says so, and has no continuation token, as in ListObjects.
    NoToken,
    /// 403 InvalidObjectState for objects with this in their key (S3 API reference, GetObject).
    Archived(&'static str),
}

/// A change of one object.
#[derive(Clone, Copy, Debug)]
pub struct Effect<'a> {
    /// `put`, `complete` or `delete`.
    pub verb: &'static str,
    pub key: &'a str,
    /// Whether it has happened, or is about to.
    pub done: bool,
}

#[derive(Clone)]
pub struct Object {
    pub bytes: Bytes,
    pub modified: Timestamp,
    pub tag: ETag,
}

pub struct Upload {
    pub began: Timestamp,
    pub parts: BTreeMap<i32, (ETag, Bytes)>,
}

pub struct State {
    pub objects: BTreeMap<String, Object>,
    /// By the key of the object and the ID of the upload.
    pub uploads: BTreeMap<(String, String), Upload>,
    pub requests: BTreeMap<String, usize>,
    pub fault: Option<Fault>,
    pub key: (String, String),
    pub ahead: SignedDuration,
    pub page: usize,
    began: (Timestamp, Instant),
    names: u64,
}

impl State {
    pub fn shared(now: Timestamp, id: &str, key: &str) -> Shared {
        let state = Self {
            objects: BTreeMap::new(),
            uploads: BTreeMap::new(),
            requests: BTreeMap::new(),
            fault: None,
            key: (id.to_owned(), key.to_owned()),
            ahead: SignedDuration::ZERO,
            page: 1000,
            began: (now, Instant::now()),
            names: 0,
        };
        Shared {
            state: Arc::new(Mutex::new(state)),
            hook: Arc::new(Mutex::new(Box::new(|_| true))),
        }
    }

    /// The server's time. S3 keeps whole seconds.
    pub fn now(&self) -> Timestamp {
        let now = self.began.0 + self.began.1.elapsed() + self.ahead;
        Timestamp::from_second(now.as_second()).expect("a time")
    }

    pub fn new_name(&mut self) -> String {
        self.names += 1;
        format!("{:032x}", self.names)
    }

    pub fn store(&mut self, key: &str, bytes: Bytes, modified: Timestamp) -> ETag {
        let tag = ETag::Strong(self.new_name());
        self.objects.insert(key.to_owned(), Object { bytes, modified, tag: tag.clone() });
        tag
    }
}

type Hook = Box<dyn FnMut(&Effect) -> bool + Send>;

#[derive(Clone)]
pub struct Shared {
    state: Arc<Mutex<State>>,
    /// It has a lock of its own, so that it may look at the bucket.
    hook: Arc<Mutex<Hook>>,
}

impl Shared {
    pub fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("nobody has panicked")
    }

    pub fn set_hook(&self, hook: Hook) {
        *self.hook.lock().expect("nobody has panicked") = hook;
    }

    /// Changes an object, and asks the hook before and after.
    pub fn effect<T>(
        &self,
        verb: &'static str,
        key: &str,
        act: impl FnOnce(&mut State) -> S3Result<T>,
    ) -> S3Result<T> {
        let mut hook = self.hook.lock().expect("nobody has panicked");
        let mut ask =
            |done| if hook(&Effect { verb, key, done }) { Ok(()) } else { Err(unanswered()) };
        ask(false)?;
        let result = act(&mut self.lock())?;
        ask(true)?;
        Ok(result)
    }
}

pub fn unanswered() -> S3Error {
    let mut error = s3_error!(InternalError);
    error.set_status_code(UNANSWERED);
    error
}
