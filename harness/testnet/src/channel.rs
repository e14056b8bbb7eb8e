//! Totally ordered broadcast within partitions, without loss or delay.

use std::collections::VecDeque;

/// Members that receive the same messages in the same order.
pub struct Partition<M> {
    /// The ids of the members, in the order in which they may send.
    pub members: Vec<u32>,
    /// Undelivered messages with their senders. A test removes those that are to be lost.
    pub pending: VecDeque<(u32, M)>,
}

/// The current partitions. A member that is in none of them does not run.
pub type Channel<M> = Vec<Partition<M>>;

/// Connects state machines to a [`Channel`].
pub trait Group {
    /// What members broadcast.
    type Message;

    /// The most messages that a step delivers in each partition.
    const BATCH: usize = usize::MAX;

    /// The channel between the members.
    fn channel(&mut self) -> &mut Channel<Self::Message>;

    /// Carries out the outputs of a member up to its next broadcast, and returns that.
    fn poll_broadcast(&mut self, member: u32) -> Option<Self::Message>;

    /// Passes a message to a member.
    fn handle_message(&mut self, member: u32, from: u32, message: &Self::Message);

    /// Replaces the partitions, without telling the members. Undelivered messages are lost.
    fn regroup(&mut self, partitions: impl IntoIterator<Item = Vec<u32>>) {
        let partition = |members| Partition { members, pending: VecDeque::new() };
        *self.channel() = partitions.into_iter().map(partition).collect();
    }

    /// Carries out all outputs of all members.
    fn drain(&mut self) {
        let mut channel = std::mem::take(self.channel());
        for Partition { members, pending } in &mut channel {
            for &member in &*members {
                pending.extend(std::iter::from_fn(|| Some((member, self.poll_broadcast(member)?))));
            }
        }
        *self.channel() = channel;
    }

    /// Delivers a batch in each partition, and drains the members.
    fn step(&mut self) {
        let mut channel = std::mem::take(self.channel());
        for Partition { members, pending } in &mut channel {
            for (from, message) in pending.drain(..pending.len().min(Self::BATCH)) {
                members.iter().for_each(|&member| self.handle_message(member, from, &message));
            }
        }
        *self.channel() = channel;
        self.drain();
    }

    /// Delivers messages until nobody sends any more.
    fn settle(&mut self) {
        self.drain();
        for _ in 0..10_000 {
            if self.channel().iter().all(|partition| partition.pending.is_empty()) {
                return;
            }
            self.step();
        }
        panic!("the members never stop sending");
    }
}
