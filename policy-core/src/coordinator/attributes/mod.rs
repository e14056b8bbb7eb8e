//! The node attribute manager ([CT-8]): transient attributes, held in memory on every node and written to the CIB by
//! one elected writer.
//!
//! A request is checked and expanded on the node where it is made, and broadcast in total order. Every node applies it
//! when the broadcast arrives, so all copies stay equal. A dampened attribute is written once it has not changed for
//! its delay.
//!
//! Every manager announces its protocol version in the private attribute `#attrd-protocol` of its node ([CT-8.3]),
//! which tools show. Pacemaker's managers treat older versions differently. This one need not, because its messages
//! have been complete from the start.

mod request;
mod values;
mod waiting;
mod write;

pub use request::{AttributeError, Message, Request, SyncPoint, Update};
pub use values::{Attribute, Value};

use crate::coordinator::FEW_MEMBERS;
use crate::coordinator::controller::{Answers, Ballot, CibWrite, ElectionState, Elector, FeatureSet, NodeId};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

/// The protocol version, in Pacemaker's numbering ([CT-8.3]).
const PROTOCOL: &str = "7";

/// What the driver has to do, in order.
#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    /// Send to the ordered group of the attribute managers; comes back to this node, too.
    Broadcast(Message),
    /// Write to the CIB in one transaction; answer with [`Attributes::handle_written`].
    Write {
        /// Number of the write.
        call: u64,
        /// What to write.
        writes: Vec<CibWrite>,
    },
    /// A value has been sent to the CIB. Alerts report this ([CT-10.2]).
    Written {
        /// Attribute.
        name: String,
        /// Node.
        node: String,
        /// The value.
        value: Option<String>,
    },
    /// Answer a client of [`Attributes::request_and_wait`].
    Answered {
        /// The request's number.
        ticket: u64,
        /// `false`: the request was not applied in time; a tool then exits with 124.
        in_time: bool,
    },
    /// A value has changed in this node's copy; with the texts for the log.
    Changed {
        /// Attribute.
        name: String,
        /// Node.
        node: String,
        /// Value before.
        old: Option<String>,
        /// Value now.
        new: Option<String>,
    },
}

/// The attribute manager of one node.
#[derive(Clone, Debug)]
pub struct Attributes {
    me: NodeId,
    name: String,
    feature_set: FeatureSet,
    age: Duration,
    started: Duration,
    table: BTreeMap<String, Attribute>,
    nodes: BTreeMap<NodeId, Node>,
    removed: BTreeSet<String>,
    elector: Elector,
    answers: Answers,
    /// The values of its own node that it has sent again because a writer lacked them, until they come back.
    repeated: Vec<Update>,
    writer: Option<NodeId>,
    shutting_down: bool,
    has_taken_copy: bool,
    calls: u64,
    /// The latest write that has ended.
    completed: u64,
    writing: BTreeMap<u64, Vec<String>>,
    /// The writes under way that erase the attributes of a node.
    erasing: BTreeMap<u64, write::Erasure>,
    timers: BTreeMap<String, Duration>,
    waiting: BTreeMap<u64, waiting::Waiting>,
    outputs: VecDeque<Output>,
}

#[derive(Clone, Debug)]
struct Node {
    name: String,
    active: bool,
}

impl Attributes {
    /// A manager that starts now. `age` is for elections. The attributes of its node in the CIB are outdated.
    pub fn new(me: NodeId, name: &str, age: Duration, now: Duration) -> Self {
        let mut manager = Attributes {
            me,
            name: name.to_owned(),
            feature_set: crate::coordinator::controller::FEATURE_SET.parse().expect("infallible"),
            age,
            started: now,
            table: BTreeMap::new(),
            nodes: BTreeMap::from([(me, Node { name: name.to_owned(), active: false })]),
            removed: BTreeSet::new(),
            elector: Elector::new(Duration::from_secs(120)),
            answers: Answers::default(),
            repeated: Vec::new(),
            writer: None,
            shutting_down: false,
            has_taken_copy: false,
            calls: 0,
            completed: 0,
            writing: BTreeMap::new(),
            erasing: BTreeMap::new(),
            timers: BTreeMap::new(),
            waiting: BTreeMap::new(),
            outputs: VecDeque::new(),
        };
        manager.erase_from_cib(name);
        manager
    }

    /// The next output; drain until `None` after every input.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// When to call [`Attributes::handle_timeout`] at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        let waiting = self.waiting.values().map(|w| w.until);
        self.timers.values().copied().chain(self.elector.deadline()).chain(self.answers.due()).chain(waiting).min()
    }

    /// All attributes with their values, by name.
    pub fn status(&self) -> &BTreeMap<String, Attribute> {
        &self.table
    }

    /// Whether this node writes the CIB.
    pub fn is_writer(&self) -> bool {
        self.elector.state() == ElectionState::Won
    }

    /// Time has passed.
    pub fn handle_timeout(&mut self, now: Duration) {
        for (to, ballot) in self.answers.take_due(now) {
            self.outputs.push_back(Output::Broadcast(Message::Vote { to: Some(to), ballot }));
        }
        if self.elector.deadline().is_some_and(|at| at <= now) {
            self.elector.win();
            self.become_writer();
        }
        self.give_up_waiting(now);
        let due: Vec<String> = self.timers.iter().filter(|(_, at)| **at <= now).map(|(n, _)| n.clone()).collect();
        for name in due {
            self.timers.remove(&name);
            self.write_or_elect(now, &name);
        }
    }

    /// Sets the message format that the cluster was confirmed for. Managers that do not know it never become writer.
    pub fn handle_confirmed_format(&mut self, format: u32) {
        let features: FeatureSet = crate::coordinator::controller::FEATURE_SET.parse().expect("infallible");
        self.feature_set = features.ranked(format);
    }

    /// Makes this manager a peer of Pacemaker's, or, with `false`, of Metronome's alone. It votes with `feature_set`
    /// from here on, and with an age that compares with those of its peers.
    pub fn set_beside_pacemaker(&mut self, beside: bool, feature_set: FeatureSet) {
        self.feature_set = feature_set;
        self.elector.count_like_pacemaker(beside);
    }

    /// Nodes have joined the group, given with their names, or left it.
    pub fn handle_group(&mut self, now: Duration, joined: &[(NodeId, String)], left: &[NodeId]) {
        self.elector.set_age(self.age + (now - self.started));
        self.repeated.clear();
        // One broadcast of the table replaces a separate message to each new node.
        let is_crowd = joined.len() > FEW_MEMBERS;
        for (id, name) in joined {
            // A machine that replaces another one may have its name and a new id ([CT-1.6]).
            self.nodes.retain(|other, node| *other == self.me || node.active || !node.name.eq_ignore_ascii_case(name));
            self.nodes.insert(*id, Node { name: name.clone(), active: true });
            if *id == self.me {
                continue;
            }
            self.note_return(name);
            if self.is_writer() && !is_crowd {
                self.outputs.push_back(Output::Broadcast(self.sync_response(Some(*id))));
            }
        }
        if self.is_writer() && is_crowd {
            self.outputs.push_back(Output::Broadcast(self.sync_response(None)));
        }
        if !joined.is_empty() && self.is_writer() {
            self.write_waiting();
        }
        for id in left {
            self.node_left(now, *id);
        }
        if self.elector.state() == ElectionState::InProgress && self.elector.check(self.active()) {
            self.become_writer();
        }
        if joined.iter().any(|(id, _)| *id == self.me) {
            let protocol = Update { private: true, ..Update::new("#attrd-protocol", Some(PROTOCOL), &self.name) };
            self.outputs.push_back(Output::Broadcast(Message::Request(Request::Update(vec![protocol]))));
            self.vote(now);
        }
    }

    fn active(&self) -> usize {
        self.nodes.values().filter(|n| n.active).count()
    }

    fn node_left(&mut self, now: Duration, id: NodeId) {
        let Some(node) = self.nodes.get_mut(&id) else { return };
        node.active = false;
        let name = node.name.clone();
        self.elector.forget(id);
        self.stop_waiting_for(id);
        let was_writer = self.writer == Some(id);
        if was_writer {
            self.writer = None;
            self.elector.forget_loss();
        }
        self.forget_values(&name);
        if self.is_writer() {
            self.erase_from_cib(&name);
        } else {
            self.removed.insert(name);
            if self.writer.is_none() && !self.shutting_down {
                self.vote(now);
            }
        }
    }

    fn forget_values(&mut self, node: &str) {
        for attribute in self.table.values_mut() {
            attribute.values.remove(&node.to_lowercase());
        }
    }

    // --- election of the writer ([CT-8.7]) ---------------------------------------------------------------------------

    /// Has the writer elected again. The winner writes all attributes, also if it is a Pacemaker, which takes no
    /// [`Request::Refresh`] from its peers ([PP-7.10]).
    pub fn call_election(&mut self, now: Duration) {
        if !self.shutting_down {
            self.writer = None;
            self.vote(now);
        }
    }

    fn vote(&mut self, now: Duration) {
        if self.nodes.get(&self.me).is_some_and(|n| n.active) {
            self.answers.clear();
            let ballot = self.elector.vote(now, self.me, self.feature_set.clone());
            self.outputs.push_back(Output::Broadcast(Message::Vote { to: None, ballot }));
        }
    }

    fn count(&mut self, now: Duration, from: NodeId, ballot: &Ballot) {
        let Some(peer) = self.nodes.get(&from) else { return };
        let me = crate::coordinator::controller::Candidate {
            id: self.me,
            name: &self.name,
            active: self.nodes.get(&self.me).is_some_and(|n| n.active),
        };
        let candidate = crate::coordinator::controller::Candidate { id: from, name: &peer.name, active: peer.active };
        let (before, was_candidate) = (self.elector.state(), self.elector.is_candidate());
        let known = self.nodes.len();
        let may_win = !self.shutting_down;
        let (state, answer) = self.elector.count(now, me, &self.feature_set, may_win, candidate, ballot, known);
        if let Some(ballot) =
            answer.and_then(|it| self.answers.admit(now, (candidate, ballot), it, was_candidate, known))
        {
            self.outputs.push_back(Output::Broadcast(Message::Vote { to: Some(from), ballot }));
        }
        match state {
            ElectionState::Start => {
                self.writer = None;
                self.vote(now);
            }
            ElectionState::Lost => {
                if self.writer.is_none() || before != ElectionState::Lost {
                    self.writer = Some(from);
                }
            }
            ElectionState::InProgress => {
                if self.elector.check(self.active()) {
                    self.become_writer();
                }
            }
            ElectionState::Won => {}
        }
    }

    fn become_writer(&mut self) {
        self.writer = Some(self.me);
        self.outputs.push_back(Output::Broadcast(self.sync_response(None)));
        for node in std::mem::take(&mut self.removed) {
            self.erase_from_cib(&node);
        }
        self.write_all();
    }

    fn sync_response(&self, to: Option<NodeId>) -> Message {
        Message::Sync { to, from_writer: true, attributes: self.table.clone() }
    }

    /// This node is about to leave, so it must not become writer any more.
    pub fn shutdown(&mut self) {
        self.shutting_down = true;
    }
}

#[cfg(test)]
mod tests;
