//! Limits for the answers of instances. Every answer has its own limit. Large answers also share
//! one, since many instances may answer at once.

use parking_lot::{Mutex, MutexGuard};
use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    task::{Context, Poll, Waker},
};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A byte stream in both directions.
pub trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

pub type Stream = Box<dyn Duplex>;

/// Bytes that all large answers may have together.
const MAX_TOTAL_ANSWER_BYTES: usize = 16 * 1024 * 1024;
/// From this size on an answer is large. A probe of a group with 300 databases is smaller, and is
/// therefore always read.
const LARGE_ANSWER_BYTES: usize = 1024 * 1024;

/// Counts the bytes of the large answers. Clones share the counter.
#[derive(Clone, Default)]
pub struct Budget(Arc<AtomicUsize>);

/// The size of the answer that one connection is reading.
pub struct AnswerSize {
    budget: Budget,
    /// Bytes of the answer so far.
    bytes: usize,
}

impl Budget {
    /// Begins to count for one more connection.
    pub fn held(&self) -> AnswerSize {
        AnswerSize { budget: self.clone(), bytes: 0 }
    }
}

impl AnswerSize {
    /// Adds bytes of the answer. False: the large answers are too large together.
    pub fn add(&mut self, bytes: usize) -> bool {
        let before = self.large();
        self.bytes = self.bytes.saturating_add(bytes);
        let more = self.large() - before;
        self.budget.0.fetch_add(more, Relaxed) + more <= MAX_TOTAL_ANSWER_BYTES || more == 0
    }

    /// Stops counting the answer, because it is no longer in memory.
    pub fn end(&mut self) {
        self.budget.0.fetch_sub(self.large(), Relaxed);
        self.bytes = 0;
    }

    fn large(&self) -> usize {
        self.bytes.saturating_sub(LARGE_ANSWER_BYTES)
    }
}

impl Drop for AnswerSize {
    fn drop(&mut self) {
        self.end();
    }
}

/// A stream that stops reading an answer that is too large, alone or together with others.
pub(super) struct Limited {
    pub stream: Stream,
    /// Bytes that the answer may still have.
    pub left: usize,
    /// `None`: the caller does not keep the rows, so they do not count.
    pub held: Option<AnswerSize>,
}

impl Limited {
    /// Counts bytes that the answer takes in memory. False: it is too large.
    pub fn hold(&mut self, bytes: usize) -> bool {
        self.held.as_mut().is_none_or(|held| held.add(bytes))
    }
}

/// A stream that both the driver and this module use.
#[derive(Clone)]
pub(super) struct SharedStream(Arc<Mutex<Limited>>);

impl SharedStream {
    pub fn new(limited: Limited) -> Self {
        Self(Arc::new(Mutex::new(limited)))
    }

    pub fn lock(&self) -> MutexGuard<'_, Limited> {
        self.0.lock()
    }

    /// Whether nothing has arrived since the last answer. The end of the stream, a TLS alert or an
    /// unexpected byte all mean that this connection could lose the next batch, while a new
    /// connection would deliver it.
    pub fn is_quiet(&self) -> bool {
        let mut limited = self.lock();
        let mut byte = [0; 1];
        Pin::new(&mut limited.stream)
            .poll_read(&mut Context::from_waker(Waker::noop()), &mut ReadBuf::new(&mut byte))
            .is_pending()
    }
}

impl AsyncRead for SharedStream {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let mut limited = self.lock();
        let before = buf.filled().len();
        std::task::ready!(Pin::new(&mut limited.stream).poll_read(cx, buf))?;
        let read = buf.filled().len() - before;
        let fits = limited.hold(read);
        match limited.left.checked_sub(read).filter(|_| fits) {
            Some(left) => {
                limited.left = left;
                Poll::Ready(Ok(()))
            }
            None => Poll::Ready(Err(io::Error::other(super::error::TOO_LARGE))),
        }
    }
}

impl AsyncWrite for SharedStream {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.lock().stream).poll_write(cx, buf)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.lock().stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.lock().stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_large_answers_at_once_are_refused_and_small_ones_never() {
        let budget = Budget::default();
        let mut large: Vec<_> = (0..4).map(|_| budget.held()).collect();
        assert!(
            large.iter_mut().all(|held| held.add(LARGE_ANSWER_BYTES + MAX_TOTAL_ANSWER_BYTES / 4)),
            "each has a small part that does not count"
        );
        let mut one_more = budget.held();
        assert!(!one_more.add(LARGE_ANSWER_BYTES + 1));
        assert!(budget.held().add(LARGE_ANSWER_BYTES));
        drop(large);
        one_more.end();
        assert!(one_more.add(LARGE_ANSWER_BYTES + MAX_TOTAL_ANSWER_BYTES / 4));
        drop(one_more);
        assert_eq!(budget.0.load(Relaxed), 0);
    }
}
