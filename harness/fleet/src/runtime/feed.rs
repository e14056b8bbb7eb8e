//! Bounded queues from the loop to a subscription or a watch. The loop never waits for a reader.

use crate::{Bytes, Change, News, Position};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::mpsc;

/// The buffer size per reader, in bytes.
const LIMIT: usize = 16 << 20;
/// The bytes counted per item in addition to its content.
const OVERHEAD: usize = 160;
/// The bytes of changes that may wait for each initial entry of a watch.
const BYTES_PER_INITIAL: usize = 16;

/// The items queued for one reader.
pub(crate) trait Buffer: Default {
    type Item;

    fn push(&mut self, item: Self::Item);
    fn pop(&mut self) -> Option<Self::Item>;
}

pub(crate) struct Sender<B> {
    buffer: Arc<Mutex<B>>,
    wake: mpsc::Sender<()>,
}

#[derive(Debug)]
pub(crate) struct Receiver<B> {
    buffer: Arc<Mutex<B>>,
    woken: mpsc::Receiver<()>,
}

pub(crate) fn channel<B: Buffer>() -> (Sender<B>, Receiver<B>) {
    let (buffer, (wake, woken)) = (Arc::<Mutex<B>>::default(), mpsc::channel(1));
    (Sender { buffer: buffer.clone(), wake }, Receiver { buffer, woken })
}

impl<B: Buffer> Sender<B> {
    pub(crate) fn send(&self, item: B::Item) {
        self.update(|buffer| buffer.push(item));
    }

    fn update(&self, update: impl FnOnce(&mut B)) {
        update(&mut self.buffer.lock().unwrap_or_else(PoisonError::into_inner));
        // Fails if the reader is already woken, or gone.
        let _ = self.wake.try_send(());
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.wake.is_closed()
    }
}

impl<B: Buffer> Receiver<B> {
    /// Returns the next item, or `None` when the sender is gone. Cancel safe.
    pub(crate) async fn next(&mut self) -> Option<B::Item> {
        tokio::task::consume_budget().await;
        loop {
            let item = self.buffer.lock().unwrap_or_else(PoisonError::into_inner).pop();
            if item.is_some() {
                return item;
            }
            self.woken.recv().await?;
        }
    }
}

/// Events beyond the limit become a gap.
#[derive(Debug, Default)]
pub(crate) struct Events {
    queue: VecDeque<News>,
    bytes: usize,
}

fn size_of_news(news: &News) -> usize {
    OVERHEAD + if let News::Event { topic, payload, .. } = news { topic.len() + payload.len() } else { 0 }
}

impl Buffer for Events {
    type Item = News;

    fn push(&mut self, mut news: News) {
        if self.bytes >= LIMIT {
            let end = match news {
                News::Event { mut at, .. } => {
                    at.number += 1;
                    at
                }
                News::Gap { to, .. } => to,
            };
            let from = match self.queue.back_mut() {
                Some(News::Gap { to, .. }) => return *to = end,
                Some(News::Event { at, .. }) => *at,
                None => Position::default(),
            };
            news = News::Gap { from, to: end };
        }
        self.bytes += size_of_news(&news);
        self.queue.push_back(news);
    }

    fn pop(&mut self) -> Option<News> {
        debug_assert_eq!(self.queue.is_empty(), self.bytes == 0, "the size of the queue is miscounted");
        self.queue.pop_front().inspect(|news| self.bytes -= size_of_news(news))
    }
}

/// Beyond the limit, only the last change of each key is kept, so the size of the map bounds the buffer.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    queue: VecDeque<Change>,
    bytes: usize,
    /// The keys that exist for a reader at the end of the queue.
    keys: BTreeSet<Bytes>,
    overflow: BTreeMap<Bytes, Change>,
    /// Whether changes in the overflow were coalesced.
    skipped: bool,
    initial: Option<Initial>,
}

/// The entries that existed when a watch began. They are queued gradually, so that many do not stall the loop.
struct Initial {
    entries: Box<dyn Iterator<Item = Change> + Send>,
    /// The changes that follow them.
    later: VecDeque<Change>,
}

impl fmt::Debug for Initial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Initial").finish_non_exhaustive()
    }
}

impl Sender<Changes> {
    /// Sends these before any change.
    pub(crate) fn begin_with(&self, entries: impl Iterator<Item = Change> + Send + 'static) {
        let initial = Initial { entries: Box::new(entries.fuse()), later: VecDeque::new() };
        self.update(|changes| changes.initial = Some(initial));
    }
}

fn size_of_change(change: &Change) -> usize {
    OVERHEAD + change.key.len() + change.entry.as_ref().map_or(0, |entry| entry.value.len())
}

impl Changes {
    fn enqueue(&mut self, mut change: Change) {
        match change.entry {
            // Copy the key: a slice would keep its whole message allocated.
            Some(_) if !self.keys.contains(&change.key) => drop(self.keys.insert(Bytes::copy_from_slice(&change.key))),
            Some(_) => {}
            None => drop(self.keys.remove(&change.key)),
        }
        change.lagged = std::mem::take(&mut self.skipped);
        self.bytes += size_of_change(&change);
        self.queue.push_back(change);
    }

    /// Takes up to `count` of the initial entries and of the changes that wait for them.
    fn advance_initial(&mut self, count: usize) {
        let Some(mut initial) = self.initial.take() else { return };
        for _ in 0..count {
            let Some(change) = initial.entries.next().or_else(|| initial.later.pop_front()) else { return };
            self.add(change);
        }
        self.initial = Some(initial);
    }

    fn add(&mut self, change: Change) {
        // Also below the limit, a change must not overtake an older one in the overflow.
        if self.bytes < LIMIT && self.overflow.is_empty() {
            return self.enqueue(change);
        }
        self.skipped |= self.overflow.remove(&change.key).is_some();
        if change.entry.is_some() || self.keys.contains(&change.key) {
            self.overflow.insert(change.key.clone(), change);
        }
    }
}

impl Buffer for Changes {
    type Item = Change;

    fn push(&mut self, change: Change) {
        let Some(initial) = &mut self.initial else { return self.add(change) };
        let count = size_of_change(&change) / BYTES_PER_INITIAL;
        initial.later.push_back(change);
        self.advance_initial(count);
    }

    fn pop(&mut self) -> Option<Change> {
        self.advance_initial(1);
        // A deletion may cancel the only change in the overflow.
        while self.queue.is_empty() && self.overflow.is_empty() && self.initial.is_some() {
            self.advance_initial(1);
        }
        debug_assert_eq!(self.queue.is_empty(), self.bytes == 0, "the size of the queue is miscounted");
        if self.queue.is_empty() {
            let mut latest: Vec<Change> = std::mem::take(&mut self.overflow).into_values().collect();
            latest.sort_by_key(|change| change.at);
            latest.into_iter().for_each(|change| self.enqueue(change));
        }
        // The reader sleeps after `None`, until the next change is sent.
        debug_assert!(!self.queue.is_empty() || (self.overflow.is_empty() && self.initial.is_none()), "changes wait");
        self.queue.pop_front().inspect(|change| self.bytes -= size_of_change(change))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_follow_the_initial_entries_of_a_watch() {
        let change = |n: u32| Change { key: n.to_string().into(), entry: None, at: Position::default(), lagged: false };
        for initial in [0, 1, 50, 990] {
            let (sender, receiver) = channel::<Changes>();
            sender.begin_with((0..initial).map(change));
            (initial..1000).for_each(|number| sender.send(change(number)));
            assert!(std::iter::from_fn(|| receiver.buffer.lock().unwrap().pop()).eq((0..1000).map(change)));
        }
    }

    #[test]
    fn a_deletion_that_empties_the_overflow_hides_no_later_change() {
        let change =
            |key: &'static str| Change { key: key.into(), entry: None, at: Position::default(), lagged: false };
        let later = [change("gone"), change("next")].into();
        let initial = Some(Initial { entries: Box::new(std::iter::empty()), later });
        let mut changes = Changes { initial, overflow: [("gone".into(), change("gone"))].into(), ..Changes::default() };
        assert_eq!(changes.pop().unwrap().key, "next");
    }
}
