//! Bounded capture of what a process prints [RA-8.5].

use super::tail::Tail;
use crate::executor::OUTPUT_LIMIT;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::io::{AsyncRead, AsyncReadExt};

/// The output kept so far. It is shared, so that it can be taken while a leftover child still holds the pipe open.
#[derive(Debug, Clone, Default)]
pub(super) struct Capture(Arc<Mutex<Buffers>>);

#[derive(Debug, Default)]
struct Buffers {
    /// The beginning, for the result.
    head: Vec<u8>,
    /// The end, for the log.
    tail: Tail,
}

impl Capture {
    /// Reads to the end, and keeps what fits. The rest is read and thrown away, so that the agent does not block on a
    /// full pipe. Returns `false` if a read has failed.
    pub(super) async fn fill(self, mut from: impl AsyncRead + Unpin) -> bool {
        let mut piece = [0; 8192];
        while let Ok(read) = from.read(&mut piece).await {
            if read == 0 {
                return true;
            }
            self.push(&piece[..read]);
            // An agent that prints without end must not hold up the other tasks of this thread.
            if read == piece.len() {
                tokio::task::yield_now().await;
            }
        }
        false
    }

    fn buffers(&self) -> MutexGuard<'_, Buffers> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn push(&self, bytes: &[u8]) {
        let Buffers { head, tail } = &mut *self.buffers();
        head.extend_from_slice(&bytes[..OUTPUT_LIMIT.saturating_sub(head.len()).min(bytes.len())]);
        tail.push(bytes);
    }

    pub(super) fn take_tail(&self) -> Tail {
        std::mem::take(&mut self.buffers().tail)
    }

    /// The text up to the first NUL; bytes that are not UTF-8 are replaced.
    pub(super) fn take_text(&self) -> String {
        let kept = std::mem::take(&mut self.buffers().head);
        let end = kept.iter().position(|b| *b == 0).unwrap_or(kept.len());
        String::from_utf8_lossy(&kept[..end]).into_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn bounded_and_always_text() {
        let kept = Capture::default();
        kept.clone().fill(&[b'a', 0xff, b'b', 0, b'c'][..]).await;
        assert_eq!(kept.take_text(), "a\u{fffd}b");
        let kept = Capture::default();
        kept.clone().fill(&*vec![b'x'; OUTPUT_LIMIT + 5000]).await;
        assert_eq!(kept.take_text().len(), OUTPUT_LIMIT);
    }
}
