//! The election ([CT-3]) of the coordinator, and by the same rules of the writer of node attributes.
//!
//! The **lowest** feature set wins, then the **oldest** process, then the name that sorts first.
//!
//! An elector takes its age when the group changes, and uses it in all votes and comparisons until the next change. If
//! the age went on growing, two processes of nearly the same age would each find themselves older than a ballot that
//! took long to arrive. Both would win and vote again, and flood a lossy ring with votes.
//!
//! A vote that is still in flight answers all votes that arrive before it: their senders receive it later in the same
//! order, and lose. The rule asks for a new vote for each of them. If all nodes of a group elect at once, that costs
//! the fourth power of its size in messages.

use super::NodeId;
use crate::coordinator::controller::feature::FeatureSet;
use std::time::Duration;

use std::collections::BTreeSet;

/// For this long after a loss, wins do not count; and election storms are counted in windows of this length.
const WINDOW: Duration = Duration::from_secs(2);

/// The state of an elector.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum ElectionState {
    /// This node has to vote.
    #[default]
    Start,
    /// This node has voted and counts answers.
    InProgress,
    /// A better candidate has answered.
    Lost,
    /// All have answered, and none was better.
    Won,
}

/// A vote, or the answer to one ([CT-3.2]).
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Ballot {
    /// The node whose vote this is, or is answered.
    pub owner: NodeId,
    /// The ballot's round.
    pub round: u32,
    /// Age of the voter's process; `None` in an answer.
    pub age: Option<Duration>,
    /// Feature set of the sender.
    pub feature_set: FeatureSet,
}

/// The facts about a node that are compared.
#[derive(Clone, Copy, Debug)]
pub struct Candidate<'a> {
    /// The candidate's id.
    pub id: NodeId,
    /// The candidate's name.
    pub name: &'a str,
    /// Member of the ring with its process in the group.
    pub active: bool,
}

/// One elector ([CT-3]).
#[derive(Clone, Debug)]
pub struct Elector {
    state: ElectionState,
    round: u32,
    votes: BTreeSet<NodeId>,
    /// Its latest vote has not come back, so nobody has received it yet.
    vote_in_flight: bool,
    deadline: Option<Duration>,
    /// How long to wait for answers.
    pub timeout: Duration,
    lost_at: Option<Duration>,
    wins: usize,
    window_end: Duration,
    age: Duration,
    /// Whether its age has to compare with those of Pacemaker's processes.
    like_pacemaker: bool,
    /// The number of election storms detected: bursts of repeated votes.
    pub storms: u64,
}

impl Elector {
    /// An elector that has not voted.
    pub fn new(timeout: Duration) -> Self {
        Elector {
            state: ElectionState::Start,
            round: 0,
            votes: BTreeSet::new(),
            vote_in_flight: false,
            deadline: None,
            timeout,
            lost_at: None,
            wins: 0,
            window_end: Duration::ZERO,
            age: Duration::ZERO,
            like_pacemaker: false,
            storms: 0,
        }
    }

    /// The current state.
    pub fn state(&self) -> ElectionState {
        self.state
    }

    /// Whether it has voted, and has not lost.
    pub(crate) fn is_candidate(&self) -> bool {
        matches!(self.state, ElectionState::InProgress | ElectionState::Won)
    }

    /// When the election is won because nobody has answered.
    pub fn deadline(&self) -> Option<Duration> {
        self.deadline
    }

    /// Stops waiting for answers.
    pub fn stop_timer(&mut self) {
        self.deadline = None;
    }

    /// Returns to the start, without any votes.
    pub fn reset(&mut self) {
        self.deadline = None;
        self.votes.clear();
        self.state = ElectionState::Start;
    }

    /// Clears the dampening after a loss, because the winner has gone.
    pub fn forget_loss(&mut self) {
        self.lost_at = None;
    }

    /// Removes a vote of a node that has left.
    pub fn forget(&mut self, node: NodeId) {
        self.votes.remove(&node);
    }

    /// Takes the age of this process, for all ballots until the group changes again.
    pub fn set_age(&mut self, age: Duration) {
        self.age = if self.like_pacemaker { Duration::from_micros(age.as_millis() as u64) } else { age };
    }

    /// Pacemaker's age is the processor time of its process, in whole microseconds ([CT-3.2]). Among such voters a
    /// thousandth of the age counts, about what one of them uses. So a newcomer does not take the coordinator role from
    /// a node that has had it for long.
    pub(crate) fn count_like_pacemaker(&mut self, like: bool) {
        self.like_pacemaker = like;
    }

    /// Votes: the message to broadcast ([CT-3.3]). Only for an active node.
    pub fn vote(&mut self, now: Duration, me: NodeId, feature_set: FeatureSet) -> Ballot {
        self.votes.clear();
        self.state = ElectionState::InProgress;
        self.round += 1;
        self.vote_in_flight = true;
        self.deadline = Some(now + self.timeout);
        Ballot { owner: me, round: self.round, age: Some(self.age), feature_set }
    }

    /// Whether all active nodes have answered; if so the election is won ([CT-3.4]).
    pub fn check(&mut self, active_nodes: usize) -> bool {
        // Every active node must concede, not just a majority: a partition without quorum needs a coordinator too, and
        // any node that has not answered may be the better candidate.
        let won = self.state == ElectionState::InProgress && self.votes.len() >= active_nodes;
        if won {
            self.win();
        }
        won
    }

    /// The timer has fired and nobody has objected, so the election is won.
    pub fn win(&mut self) {
        self.deadline = None;
        self.votes.clear();
        self.state = ElectionState::Won;
    }

    /// Counts a vote or an answer from `peer` ([CT-3.5]). Returns the state to react to, and the answer to send to the
    /// peer if it is better. `may_win`: whether this node may coordinate at all; `known`: number of known peers.
    #[allow(clippy::too_many_arguments)]
    pub fn count(
        &mut self,
        now: Duration,
        me: Candidate<'_>,
        my_features: &FeatureSet,
        may_win: bool,
        peer: Candidate<'_>,
        ballot: &Ballot,
        known: usize,
    ) -> (ElectionState, Option<Ballot>) {
        // A candidate that does not know the confirmed message format must not win, even if this node cannot coordinate
        // itself.
        let too_old = ballot.age.is_some() && ballot.feature_set.rank() < my_features.rank();
        if !may_win || !me.active {
            return if too_old { (self.state, None) } else { self.lose(now, ballot, my_features) };
        }
        // An answer to an earlier round does not count, because its sender may have voted again since. Neither does
        // that of an inactive node, which `check` would count in place of an active one.
        if (ballot.owner == me.id && ballot.round != self.round) || !peer.active {
            return (self.state, None);
        }
        if peer.id == me.id {
            self.vote_in_flight = false;
        }
        let Some(age) = ballot.age.filter(|_| peer.id != me.id) else {
            if ballot.owner == me.id && self.state == ElectionState::InProgress {
                self.votes.insert(peer.id);
            }
            return (self.state, None);
        };
        // Both nodes compare the same two tuples, and names are unique, so they agree on the winner. The lowest feature
        // set comes first because newer nodes can follow an older coordinator, but not the reverse.
        let mine = (my_features, std::cmp::Reverse(self.age), me.name.to_lowercase());
        let theirs = (&ballot.feature_set, std::cmp::Reverse(age), peer.name.to_lowercase());
        let won = mine <= theirs;
        self.detect_storm(now, won, known);
        // After a recent loss a better candidate exists, which beats this peer too. Voting again would only restart the
        // election.
        if !won || self.lost_at.is_some_and(|at| now <= at + WINDOW) {
            return if too_old { (self.state, None) } else { self.lose(now, ballot, my_features) };
        }
        if self.vote_in_flight && self.state == ElectionState::InProgress {
            return (self.state, None);
        }
        self.lost_at = None;
        self.deadline = None;
        self.state = ElectionState::Start;
        (ElectionState::Start, None)
    }

    fn lose(&mut self, now: Duration, ballot: &Ballot, features: &FeatureSet) -> (ElectionState, Option<Ballot>) {
        self.lost_at = Some(now);
        self.deadline = None;
        self.votes.clear();
        self.state = ElectionState::Lost;
        let answer = Ballot { owner: ballot.owner, round: ballot.round, age: None, feature_set: features.clone() };
        (ElectionState::Lost, Some(answer))
    }

    fn detect_storm(&mut self, now: Duration, won: bool, known: usize) {
        if now >= self.window_end {
            self.wins = 0;
            self.window_end = now + WINDOW;
        } else if won {
            self.wins += 1;
            if self.wins > (1 + known).pow(2) {
                self.storms += 1;
                self.wins = 0;
                self.window_end = now + WINDOW;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AGES: [u64; 3] = [30, 20, 10];
    const NAMES: [&str; 3] = ["a", "b", "c"];

    fn candidate(i: usize) -> Candidate<'static> {
        Candidate { id: i as u32 + 1, name: NAMES[i], active: true }
    }

    fn elector(age: u64) -> Elector {
        let mut elector = Elector::new(Duration::from_secs(120));
        elector.set_age(Duration::from_secs(age));
        elector
    }

    /// The winner among nodes of these ages if `starters` vote in this order, and the number of ballots that it took.
    fn elect(ages: &[u64], starters: &[usize]) -> (usize, usize) {
        let features: FeatureSet = "3.20.5".parse().unwrap();
        let now = Duration::from_secs(100);
        let names: Vec<String> = (0..ages.len()).map(|i| format!("n{i:02}")).collect();
        let candidate = |i: usize| Candidate { id: i as u32 + 1, name: &names[i], active: true };
        let mut electors: Vec<Elector> = ages.iter().copied().map(elector).collect();
        // (to, from, ballot) in total order
        let mut wire: std::collections::VecDeque<(Option<usize>, usize, Ballot)> = Default::default();
        for &i in starters {
            let vote = electors[i].vote(now, i as u32 + 1, features.clone());
            wire.push_back((None, i, vote));
        }
        let (mut winner, mut ballots) = (None, 0);
        while let Some((to, from, ballot)) = wire.pop_front() {
            ballots += 1;
            for (i, elector) in electors.iter_mut().enumerate() {
                if to.is_some_and(|t| t != i) {
                    continue;
                }
                let known = ages.len();
                let (state, answer) =
                    elector.count(now, candidate(i), &features, true, candidate(from), &ballot, known);
                if let Some(answer) = answer {
                    wire.push_back((Some(from), i, answer));
                }
                if state == ElectionState::Start {
                    let vote = elector.vote(now, i as u32 + 1, features.clone());
                    wire.push_back((None, i, vote));
                } else if elector.check(known) {
                    assert_eq!(winner.replace(i), None, "two winners");
                }
            }
        }
        (winner.expect("somebody wins"), ballots)
    }

    /// The example at the end of [CT-3.6]: b starts, a wins.
    #[test]
    fn the_oldest_wins_whoever_starts() {
        assert_eq!(elect(&AGES, &[1]).0, 0);
        assert_eq!(elect(&AGES, &[2, 1]).0, 0);
    }

    /// All nodes of a group start together: each of them must answer each vote only a few times.
    #[test]
    fn simultaneous_votes_cause_no_election_storm() {
        let nodes = 32;
        let ages: Vec<u64> = (0..nodes as u64).map(|i| 1000 + i * 7 % 32).collect();
        let oldest = ages.iter().enumerate().max_by_key(|(_, age)| **age).unwrap().0;
        let forth: Vec<usize> = (0..nodes).collect();
        let by_age = |i: &usize| ages[*i];
        let (mut rising, mut falling) = (forth.clone(), forth.clone());
        rising.sort_by_key(by_age);
        falling.sort_by_key(|i| std::cmp::Reverse(by_age(i)));
        for order in [forth, rising, falling] {
            let (winner, ballots) = elect(&ages, &order);
            assert_eq!(winner, oldest);
            assert!(ballots < 3 * nodes * nodes, "{ballots} ballots");
        }
    }

    #[test]
    fn feature_set_before_age_and_name_last() {
        let old: FeatureSet = "3.19.0".parse().unwrap();
        let new: FeatureSet = "3.20.5".parse().unwrap();
        let now = Duration::from_secs(10);
        let ballot = |features: &FeatureSet, age| Ballot {
            owner: 2,
            round: 1,
            age: Some(Duration::from_secs(age)),
            feature_set: features.clone(),
        };
        let outcome = |mine: &FeatureSet, my_age, theirs: &FeatureSet, age| {
            elector(my_age).count(now, candidate(0), mine, true, candidate(1), &ballot(theirs, age), 2).0
        };
        assert_eq!(outcome(&old, 1, &new, 99), ElectionState::Start);
        assert_eq!(outcome(&new, 99, &old, 1), ElectionState::Lost);
        assert_eq!(outcome(&new, 5, &new, 6), ElectionState::Lost);
        assert_eq!(outcome(&new, 5, &new, 5), ElectionState::Start, "name a < b");
    }

    /// Ballots without the confirmed format lose. Nobody agrees to them, not even nodes that have
    /// just lost.
    #[test]
    fn a_node_without_the_confirmed_format_never_wins() {
        let old: FeatureSet = "3.1.0".parse().unwrap();
        let new = "3.20.5".parse::<FeatureSet>().unwrap().ranked(2);
        let ballot = |features: &FeatureSet, age| Ballot {
            owner: 2,
            round: 1,
            age: Some(Duration::from_secs(age)),
            feature_set: features.clone(),
        };
        let ask = |e: &mut Elector, now, mine: &FeatureSet, may_win, theirs: &FeatureSet, age| {
            e.count(Duration::from_secs(now), candidate(0), mine, may_win, candidate(1), &ballot(theirs, age), 2)
        };
        let (state, answer) = ask(&mut elector(99), 10, &old, true, &new, 1);
        assert_eq!((state, answer.is_some()), (ElectionState::Lost, true));
        let mut member = elector(5);
        assert_eq!(ask(&mut member, 10, &new, false, &old, 99), (ElectionState::Start, None), "still starting");
        assert_eq!(ask(&mut member, 10, &new, true, &new, 99).0, ElectionState::Lost);
        assert_eq!(ask(&mut member, 11, &new, true, &old, 99), (ElectionState::Lost, None), "dampened");
        assert_eq!(ask(&mut member, 20, &new, true, &old, 99), (ElectionState::Start, None));
    }

    #[test]
    fn a_loss_dampens_the_next_win_for_two_seconds() {
        let features: FeatureSet = "3.20.5".parse().unwrap();
        let mut e = elector(50);
        let me = candidate(0);
        let mut ask = |now: u64, age: u64| {
            let ballot =
                Ballot { owner: 2, round: 1, age: Some(Duration::from_secs(age)), feature_set: features.clone() };
            e.count(Duration::from_secs(now), me, &features, true, candidate(1), &ballot, 2).0
        };
        assert_eq!(ask(10, 60), ElectionState::Lost);
        assert_eq!(ask(11, 1), ElectionState::Lost);
        assert_eq!(ask(20, 1), ElectionState::Start);
    }

    /// A node with a failed disk votes with age zero.
    #[test]
    fn a_node_without_age_loses_to_all_others() {
        assert_eq!(elect(&[0, 20, 10], &[0]).0, 1);
        assert_eq!(elect(&[0, 0, 10], &[1, 0]).0, 2);
        assert_eq!(elect(&[0, 0, 0], &[2]).0, 0, "somebody has to");
    }
}
