//! This node's part in the elections of a coordinator ([CT-3]).

use super::{Answers, Ballot, Candidate, ElectionState, Elector, FeatureSet, NodeId};
use std::collections::BTreeMap;
use std::time::Duration;

/// How often a coordinator whose disk fails calls an election.
const STEP_DOWN_ATTEMPTS: u8 = 3;
/// The time between them. Nodes do not win within two seconds after they have lost an election ([CT-3.5]), and each one
/// that they lose counts.
const STEP_DOWN_INTERVAL: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Disk {
    Works,
    /// With the number of elections that this node has called to step down.
    Fails(u8),
}

/// The votes of this node, the answers that it owes, and the age with which it competes.
#[derive(Clone, Debug)]
pub(super) struct Candidacy {
    elector: Elector,
    answers: Answers,
    /// When the controller started, and how old its process was then.
    started: Duration,
    age_at_start: Duration,
    disk: Disk,
    /// When it may next call an election to step down. This outlasts a failure, since a disk may fail intermittently.
    next_step_down: Duration,
}

impl Candidacy {
    pub(super) fn new(now: Duration, age: Duration) -> Self {
        Candidacy {
            elector: Elector::new(Duration::from_secs(120)),
            answers: Answers::default(),
            started: now,
            age_at_start: age,
            disk: Disk::Works,
            next_step_down: Duration::ZERO,
        }
    }

    pub(super) fn set_timeout(&mut self, timeout: Duration) {
        self.elector.timeout = timeout;
    }

    pub(super) fn count_like_pacemaker(&mut self, like: bool) {
        self.elector.count_like_pacemaker(like);
    }

    /// Takes the age of this process for the next elections. With a failing disk it is zero, which loses to all others.
    pub(super) fn update_age(&mut self, now: Duration) {
        let age = self.age_at_start + now.saturating_sub(self.started);
        self.elector.set_age(if self.disk == Disk::Works { age } else { Duration::ZERO });
    }

    /// Records whether the disk `fails`, and whether `others` can still write.
    pub(super) fn note_disk(&mut self, now: Duration, fails: bool, others: bool) {
        self.disk = match self.disk {
            _ if !fails => Disk::Works,
            Disk::Fails(attempts) if others => Disk::Fails(attempts),
            _ => Disk::Fails(0),
        };
        // After a repair, the age stays until the next change of the group, as that of all nodes.
        if fails {
            self.update_age(now);
        }
    }

    /// Whether a coordinator is to call an election now because its disk fails. Counts the attempt.
    pub(super) fn tries_to_step_down(&mut self, now: Duration) -> bool {
        let Disk::Fails(attempts) = &mut self.disk else { return false };
        debug_assert!(*attempts <= STEP_DOWN_ATTEMPTS);
        let is_due = *attempts < STEP_DOWN_ATTEMPTS && self.next_step_down <= now;
        if is_due {
            *attempts += 1;
            self.next_step_down = now + STEP_DOWN_INTERVAL;
        }
        is_due
    }

    /// Votes: the ballot to broadcast.
    pub(super) fn vote(&mut self, now: Duration, me: NodeId, features: FeatureSet) -> Ballot {
        // An answer after the vote would tell the others that this node has conceded.
        self.answers.clear();
        self.elector.vote(now, me, features)
    }

    /// Counts a ballot as [`Elector::count`] does, but returns an answer only if it is to be sent at once.
    pub(super) fn count(
        &mut self,
        now: Duration,
        (me, features): (Candidate<'_>, &FeatureSet),
        may_win: bool,
        (peer, ballot): (Candidate<'_>, &Ballot),
        known: usize,
    ) -> (ElectionState, Option<Ballot>) {
        let was_candidate = self.elector.is_candidate();
        let (state, answer) = self.elector.count(now, me, features, may_win, peer, ballot, known);
        debug_assert!(answer.is_none() || state == ElectionState::Lost, "a candidate concedes, and stays one");
        if state == ElectionState::Start {
            self.elector.reset();
        }
        (state, answer.and_then(|it| self.answers.admit(now, (peer, ballot), it, was_candidate, known)))
    }

    /// A node has voted again, or has answered anybody: its earlier vote needs no answer.
    pub(super) fn cancel_answer_to(&mut self, node: NodeId) {
        self.answers.cancel_for(node);
    }

    /// A node has left.
    pub(super) fn forget(&mut self, node: NodeId, was_dc: bool) {
        // Answers are compared by number with the active nodes, so that of a departed node must not count.
        self.elector.forget(node);
        if was_dc {
            self.elector.forget_loss();
        }
    }

    /// Whether the election is won now, because all active nodes have answered.
    pub(super) fn wins_by_answers(&mut self, active_nodes: usize) -> bool {
        self.elector.check(active_nodes)
    }

    /// Whether the election is won now, because nobody has objected in time.
    pub(super) fn wins_by_timeout(&mut self, now: Duration) -> bool {
        let is_due = self.elector.deadline().is_some_and(|at| at <= now);
        if is_due {
            debug_assert_eq!(self.elector.state(), ElectionState::InProgress, "the timer outlasts its election");
            self.elector.win();
        }
        is_due
    }

    /// The delayed answers that are to be sent now, by their receivers.
    pub(super) fn take_due_answers(&mut self, now: Duration) -> BTreeMap<NodeId, Ballot> {
        self.answers.take_due(now)
    }

    /// When the election times out, or answers are due.
    pub(super) fn wakes_at(&self) -> Option<Duration> {
        self.elector.deadline().into_iter().chain(self.answers.due()).min()
    }

    pub(super) fn stop_timer(&mut self) {
        self.elector.stop_timer();
    }

    /// The election is over.
    pub(super) fn reset(&mut self) {
        self.elector.reset();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failing_disk_calls_three_elections_with_pauses() {
        let mut candidacy = Candidacy::new(Duration::ZERO, Duration::ZERO);
        let mut tries = |second, fails| {
            let now = Duration::from_secs(second);
            candidacy.note_disk(now, fails, true);
            candidacy.tries_to_step_down(now)
        };
        assert_eq!(Vec::from_iter((0..20).filter(|&second| tries(second, true))), [0, 3, 6]);
        assert!(!tries(20, false) && tries(21, true), "a new failure has new attempts");
        assert!(!tries(22, false) && !tries(23, true), "but it keeps the pause");
    }
}
