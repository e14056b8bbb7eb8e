//! Keeps the answers in an election of a large group from growing with the square of its size.
//!
//! When all nodes vote at once, each would answer all others ([CT-3.5]). But a candidate that is worse than one that
//! was answered just before will lose to that one, and all nodes see it concede. So its answer waits, and is dropped
//! then. If it does not concede, the answer is only late.

use super::{Ballot, Candidate, FeatureSet, NodeId};
use crate::coordinator::FEW_MEMBERS;
use std::cmp::Reverse;
use std::time::Duration;

use std::collections::BTreeMap;

/// How long replies to worse candidates are delayed.
const WAIT: Duration = Duration::from_secs(1);

/// What candidates are compared by; the lowest wins.
type Rank = (FeatureSet, Reverse<Option<Duration>>, String);

/// The answers that one elector has not sent yet.
#[derive(Clone, Debug, Default)]
pub(crate) struct Answers {
    /// The best candidate that was answered lately, and until when it counts.
    best: Option<(Rank, Duration)>,
    waiting: BTreeMap<NodeId, Ballot>,
    due: Option<Duration>,
}

impl Answers {
    /// A node has voted again, or has answered anybody: its earlier vote needs no answer.
    pub(crate) fn cancel_for(&mut self, from: NodeId) {
        self.waiting.remove(&from);
        self.due = self.due.filter(|_| !self.waiting.is_empty());
    }

    /// Returns the `answer` to a `vote` of `peer`, if it is to be sent at once. `concedes`: this node was a candidate
    /// itself until that vote, which the others have to learn. `known`: number of known peers.
    pub(crate) fn admit(
        &mut self,
        now: Duration,
        (peer, vote): (Candidate<'_>, &Ballot),
        answer: Ballot,
        concedes: bool,
        known: usize,
    ) -> Option<Ballot> {
        if known <= FEW_MEMBERS || vote.age.is_none() {
            return Some(answer);
        }
        let rank = (vote.feature_set.clone(), Reverse(vote.age), peer.name.to_lowercase());
        match &self.best {
            Some((better, until)) if now < *until && *better < rank && !concedes => {
                self.waiting.insert(peer.id, answer);
                self.due.get_or_insert(now + WAIT);
                None
            }
            Some((better, until)) if now < *until && *better < rank => Some(answer),
            _ => {
                self.best = Some((rank, now + WAIT));
                Some(answer)
            }
        }
    }

    /// This node votes itself. An answer after that would tell the others that it has conceded.
    pub(crate) fn clear(&mut self) {
        *self = Answers::default();
    }

    /// When to call [`Answers::take_due`].
    pub(crate) fn due(&self) -> Option<Duration> {
        self.due
    }

    /// The answers that have waited long enough, by their receivers.
    pub(crate) fn take_due(&mut self, now: Duration) -> BTreeMap<NodeId, Ballot> {
        self.due.take_if(|due| *due <= now).map(|_| std::mem::take(&mut self.waiting)).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether the vote of a node, whose age is its id, is answered at once.
    fn is_answered(answers: &mut Answers, now: Duration, id: NodeId, concedes: bool, known: usize) -> bool {
        let ballot = |age| Ballot { owner: id, round: 1, age, feature_set: "3.20.5".parse().unwrap() };
        let (peer, vote) = (Candidate { id, name: "n", active: true }, ballot(Some(Duration::from_secs(id.into()))));
        answers.admit(now, (peer, &vote), ballot(None), concedes, known).is_some()
    }

    #[test]
    fn a_worse_candidate_is_answered_late_unless_it_gives_up() {
        let (mut answers, now) = (Answers::default(), Duration::ZERO);
        let answered = [5, 3, 4, 7, 7, 6].map(|id| is_answered(&mut answers, now, id, false, 9));
        assert_eq!(answered, [true, false, false, true, true, false]);
        answers.cancel_for(3);
        assert!(answers.take_due(now).is_empty());
        assert_eq!(answers.due(), Some(WAIT));
        assert_eq!(Vec::from_iter(answers.take_due(WAIT).into_keys()), [4, 6]);
        assert_eq!(answers.due(), None);
        assert!(is_answered(&mut answers, WAIT, 2, false, 9), "the better ones may have gone by now");
    }

    #[test]
    fn a_small_group_and_a_candidate_that_gives_up_answer_at_once() {
        let (mut answers, now) = (Answers::default(), Duration::ZERO);
        assert!(is_answered(&mut answers, now, 5, false, 9));
        assert!(is_answered(&mut answers, now, 4, true, 9));
        assert!(is_answered(&mut answers, now, 3, false, FEW_MEMBERS));
    }
}
