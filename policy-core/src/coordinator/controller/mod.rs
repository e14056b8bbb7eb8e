//! Election, join, and the designated coordinator's loop: the controller of one node ([CT-1] to [CT-7]).
//!
//! Every node runs one [`Controller`]. It is driven by membership views, ordered group messages, changes of the CIB,
//! results of the local executor and of the fencer, and time. It answers with [`Output`]s, to be carried out **in
//! order**:
//!
//! ```
//! use policy_core::coordinator::controller::{Controller, Identity, Output, View};
//! use std::time::Duration;
//!
//! let mut controller = Controller::new(Identity::new(1, "n1"), Duration::ZERO);
//! let doc = cib_core::xml::Document::parse("<cib><configuration><crm_config/></configuration></cib>").unwrap();
//! controller.handle_cib(Duration::ZERO, &doc, &[], None);
//! let view = View { sequence: 8, members: vec![(1, "n1".into())], quorate: true };
//! controller.handle_view(Duration::ZERO, view);
//! controller.handle_group(Duration::ZERO, &[1], &[]);
//! while let Some(output) = controller.poll_output() {
//!     match output {
//!         Output::Send { .. } => {} // to the ordered group; comes back through `handle_message`
//!         Output::Write { .. } => {} // to the CIB; its end through `handle_written`
//!         _ => {}
//!     }
//! }
//! // Alone, it becomes coordinator when its timer for finding one has run out.
//! assert_eq!(controller.poll_timeout(), Some(Duration::from_secs(1)));
//! ```
//!
//! What differs from Pacemaker's controller, and why, is listed in `docs/differences.md` of the repository.

mod actions;
mod agent;
mod agent_cache;
mod alert;
mod alert_targets;
mod calls;
mod candidacy;
mod changes;
mod compatibility;
mod concurrency;
mod connection;
mod connections;
mod coordinate;
mod coordinating;
mod deletion;
mod discovery;
mod election;
mod election_answers;
mod event;
mod expectations;
mod feature;
mod fencing;
mod fencing_records;
mod formats;
mod fsa;
mod identity;
mod join;
mod join_history;
mod join_rounds;
mod lifecycle;
mod local;
mod lrm;
mod machine;
mod matching;
mod message;
mod migration;
mod options;
mod output;
mod own_join;
mod pacemaker;
mod peers;
mod perform;
mod probe_batches;
mod probe_pipeline;
mod quorum;
mod record;
mod rejoin;
mod remote;
mod remote_history;
mod reprobes;
mod role;
mod routing;
mod run;
mod settings;
mod shutdown;
mod status;
mod throttle;
mod timers;
mod voting;

pub use crate::scheduler::ScheduleRequest;
pub use agent::{AgentKey, AgentMeta, AgentParameter, Reload};
pub use alert::{Alert, AlertTarget};
pub use changes::{ChangeKind, CibChange};
pub use connection::{RemoteCommand, RemoteInput};
pub use coordinating::Repetition;
pub use election::{Ballot, Candidate, ElectionState, Elector};
pub(crate) use election_answers::Answers;
pub use event::{ActionEnd, Event};
pub use feature::FeatureSet;
pub use fencing::{FencingOutcome, FencingRequest};
pub use formats::{Formats, VersionMismatch};
pub use fsa::State;
pub use identity::{FEATURE_SET, Identity};
pub use lifecycle::View;
pub(crate) use matching::counts_as_failure;
pub use message::{Clearing, Deletion, Generation, Message, NodeId, Receiver};
pub use options::ControllerOptions;
pub use output::{CallId, Output};
pub use pacemaker::is_present;
pub use peers::{Expected, JoinPhase, Membership, Peer, Peers};
pub(crate) use record::Record;
pub use record::{Operation, Report, op_digest, op_status, operation_key};
pub use remote::RemoteNode;
pub use status::{CibWrite, Status};
pub use throttle::Load;

use calls::WriteEnd;
use coordinating::{Abort, ActionRef, Advance, COUNT_TIMEOUT, Coordinating, Transitions};
use fsa::{Act, Acts, Input};
use shutdown::ExitReason;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    AskDc,
    JoinRetry,
    Dc,
    Integration,
    Finalization,
    TransitionDelay,
    Recheck,
    Escalation,
    DelayedAbort,
    ScheduleRetry,
    Counts,
    SchedulerReply,
    FencingHistory,
    ProbeResults,
    LongProbes,
    ProbeQueue,
    PendingNode(NodeId),
    SlowAction,
    Withheld,
    Action(ActionRef),
}

impl Timer {
    /// Whether it ends with the coordinator's role. That of a pending node does not: no event would start it again if
    /// this node took the role back.
    fn needs_role(self) -> bool {
        use Timer::*;
        match self {
            TransitionDelay | Recheck | DelayedAbort | ScheduleRetry | Counts | SchedulerReply => true,
            SlowAction | Withheld | Action(_) => true,
            AskDc | JoinRetry | Dc | Integration | Finalization | Escalation | FencingHistory => false,
            ProbeResults | LongProbes | ProbeQueue | PendingNode(_) => false,
        }
    }
}

/// The controller of one node.
#[derive(Clone, Debug)]
pub struct Controller {
    me: Identity,
    /// Local time against UTC, in seconds, positive to the east.
    utc_offset: i32,
    compatibility: compatibility::Compatibility,
    machine: machine::Machine,
    shutdown: shutdown::Shutdown,
    timers: timers::Timers,
    outputs: VecDeque<Output>,

    // The CIB.
    /// The version of this node's copy; `None` before the first.
    generation: Option<Generation>,
    settings: settings::Settings,
    expectations: expectations::Expectations,
    /// Ids in `nodes` that an earlier node of a known name had.
    stale_nodes: Vec<String>,
    calls: calls::Calls,

    // The cluster.
    /// The sequence number of the last view; `None` before the first.
    view: Option<u64>,
    quorum: quorum::Quorum,
    proved_down: std::collections::BTreeSet<NodeId>,
    peers: Peers,
    /// All remote nodes that were ever known, by name.
    remotes: BTreeMap<String, RemoteNode>,
    discovery: discovery::Discovery,
    candidacy: candidacy::Candidacy,
    /// The coordinator whose offer this node has accepted. It may be this node.
    dc: Option<NodeId>,
    own_join: own_join::OwnJoin,
    since_confirmed: join_history::SinceConfirmed,

    /// What only a coordinator needs.
    coordinating: Option<Coordinating>,

    // What a coordinator needs, but must outlast the role. Each type says why.
    /// How many plans this node has requested. It numbers requests and transitions, and a late graph or result must not
    /// match a later one.
    plans: u64,
    rounds: join_rounds::JoinRounds,
    fencing: fencing_records::FencingRecords,
    migrations: migration::Migrations,
    throttle: throttle::Throttle,

    // Operations on this node, and on the remote nodes that are connected to it.
    /// This node's executor.
    own: lrm::Lrm,
    /// The executors of the remote nodes, by name.
    remote_lrms: BTreeMap<String, lrm::Lrm>,
    connections: connections::Connections,
    agents: agent_cache::AgentCache,
    probes: probe_batches::Probes,
    /// Probes that were sent ahead to this node, in order.
    ahead: VecDeque<probe_pipeline::Waiting>,
    /// Deletions of histories that wait for an operation, with the node that requested them.
    deleting: Vec<(Option<NodeId>, Deletion)>,
}

impl Controller {
    /// A controller that starts now. It does nothing before it has a CIB, options, and a membership view.
    pub fn new(me: Identity, now: Duration) -> Self {
        let mut peers = Peers::default();
        peers.learn(me.id, &me.name);
        let mut controller = Controller {
            utc_offset: 0,
            compatibility: Default::default(),
            machine: machine::Machine::new(),
            shutdown: Default::default(),
            timers: Default::default(),
            outputs: VecDeque::new(),
            generation: None,
            settings: Default::default(),
            expectations: Default::default(),
            stale_nodes: Vec::new(),
            calls: Default::default(),
            view: None,
            quorum: Default::default(),
            proved_down: Default::default(),
            peers,
            remotes: BTreeMap::new(),
            discovery: Default::default(),
            candidacy: candidacy::Candidacy::new(now, me.age),
            dc: None,
            own_join: Default::default(),
            since_confirmed: Default::default(),
            coordinating: None,
            plans: 0,
            rounds: Default::default(),
            fencing: Default::default(),
            migrations: Default::default(),
            throttle: throttle::Throttle::new(me.max_jobs),
            own: lrm::Lrm::new(&me.name, &me.id.to_string()),
            remote_lrms: BTreeMap::new(),
            connections: Default::default(),
            agents: Default::default(),
            probes: Default::default(),
            ahead: VecDeque::new(),
            deleting: Vec::new(),
            me,
        };
        controller.machine.append(Input::Startup);
        controller.run(now);
        controller
    }

    /// The next output; drain until `None` after every input.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// When to call [`Controller::handle_timeout`] at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        let timer = self.timers.first().map(|(at, _)| at);
        [timer, self.candidacy.wakes_at(), self.connections.wakes_at()].into_iter().flatten().min()
    }

    /// Whether this node coordinates.
    pub fn is_dc(&self) -> bool {
        self.coordinating.is_some()
    }

    /// When this node was last elected, if it coordinates.
    #[must_use]
    pub fn dc_since(&self) -> Option<Duration> {
        self.coordinating.as_ref().map(Coordinating::elected)
    }

    /// State of the machine.
    pub fn state(&self) -> State {
        self.machine.state()
    }

    /// A plan that the coordinator makes repeatedly, and carries out only after pauses from now on. Reported once for
    /// each such series: the driver should log it. Call it after [`Controller::handle_graph`].
    pub fn poll_repetition(&mut self) -> Option<Repetition> {
        self.coordinating.as_mut()?.repetitions_mut().poll()
    }

    /// The options as read last.
    pub fn options(&self) -> &ControllerOptions {
        self.settings.options()
    }

    /// Time has passed.
    pub fn handle_timeout(&mut self, now: Duration) {
        for (to, answer) in self.candidacy.take_due_answers(now) {
            self.send(Receiver::Node(to), Message::NoVote(answer));
        }
        if self.candidacy.wins_by_timeout(now) {
            self.machine.append(Input::ElectionDc);
            self.run(now);
        }
        while let Some((_, timer)) = self.timers.first().filter(|(at, _)| *at <= now) {
            self.timers.remove(&timer);
            self.fire(now, timer);
            self.run(now);
        }
        self.connections_due(now);
        self.run(now);
    }

    /// Sets the calendar time of `now`, counted from 1970, and the offset of local time from UTC in seconds, positive
    /// to the east. To be called at the start, when the clock was set, and when summer time begins or ends. An idle
    /// coordinator then evaluates rules with dates again.
    pub fn set_calendar(&mut self, now: Duration, calendar: Duration, utc_offset: i32) {
        self.me.epoch = calendar.saturating_sub(now);
        self.utc_offset = utc_offset;
        if self.state() == State::Idle {
            self.timers.insert(Timer::Recheck, now);
        }
    }

    /// Sets the formats that this node supports and the confirmed one. The default is format 1 alone.
    pub fn handle_formats(&mut self, formats: Formats) {
        self.compatibility.set_formats(formats);
    }

    /// The load of this node was measured. If its mode has changed, all nodes are told.
    pub fn handle_load(&mut self, now: Duration, load: Load) {
        if let Some(message) = self.throttle.announce(load, self.settings.options()) {
            self.send(Receiver::All, message);
        }
        self.run(now);
    }

    /// The termination signal: leave the cluster cleanly; a second one is an error ([CT-7.2]).
    pub fn shutdown(&mut self, now: Duration) {
        if self.shutdown.has_begun() {
            self.machine.raise_error(Input::Error);
        } else {
            self.shutdown.begin();
            self.start_timer(Timer::Escalation, now, self.options().shutdown_escalation);
            self.machine.append(Input::Shutdown);
        }
        self.run(now);
    }

    fn fire(&mut self, now: Duration, timer: Timer) {
        match timer {
            Timer::AskDc => {
                self.dc = None;
                self.send(Receiver::Dc, Message::JoinAnnounce);
            }
            Timer::JoinRetry => self.retry_join(now),
            Timer::Dc => {
                if self.discovery.note_timeout() {
                    self.log(Event::ElectionLoop);
                }
                self.machine.append(Input::DcTimeout);
            }
            Timer::Integration => {
                if self.peers.in_phase(JoinPhase::Welcomed) == 0 {
                    self.machine.raise_error(Input::Election);
                } else {
                    self.machine.prepend(Input::Integrated);
                }
            }
            Timer::Finalization => {
                if self.state() == State::FinalizeJoin {
                    self.machine.append(Input::Election);
                }
            }
            Timer::TransitionDelay => self.machine.append(Input::PeCalc),
            Timer::Recheck => self.recheck(now),
            Timer::Withheld => self.plan_withheld(now),
            Timer::SlowAction => self.want_pass(),
            Timer::Escalation => self.machine.append(Input::Stop),
            Timer::DelayedAbort => self.delayed_abort(now),
            Timer::ScheduleRetry => self.machine.append_acts(Acts::of(&[Act::Schedule])),
            Timer::Counts => self.forget_counts(),
            Timer::SchedulerReply => {
                let is_awaited = self.coordinating.as_ref().is_some_and(|role| role.calculation().is_awaited());
                if is_awaited && self.state() == State::PolicyEngine {
                    self.shutdown.note(ExitReason::StayDown);
                    self.machine.append(Input::Terminate);
                }
            }
            Timer::FencingHistory => self.outputs.push_back(Output::SyncFencing),
            Timer::ProbeResults => self.write_results(),
            Timer::LongProbes => self.record_long_probes(now),
            Timer::ProbeQueue => self.start_queued_probes(now),
            Timer::PendingNode(_) => self.abort(now, Abort::restart("Node pending timed out")),
            Timer::Action(at) => self.action_lost(now, at),
        }
    }

    // --- small helpers -----------------------------------------------------------------------------------------------

    fn send(&mut self, to: Receiver, message: Message) {
        self.outputs.push_back(Output::Send { to, message });
    }

    fn log(&mut self, event: Event) {
        self.outputs.push_back(Output::Log(event));
    }

    /// Starts a timer, unless it is running or the period is 0 ([CT-2.7]).
    fn start_timer(&mut self, timer: Timer, now: Duration, period: Duration) {
        if !period.is_zero() && !self.timers.contains_key(&timer) {
            self.timers.insert(timer, now + period);
        }
    }

    fn epoch_seconds(&self, now: Duration) -> u64 {
        (self.me.epoch + now).as_secs()
    }

    fn my_peer(&mut self) -> &mut Peer {
        let id = self.me.id;
        let name = self.me.name.clone();
        self.peers.learn(id, &name)
    }

    fn am_active(&self) -> bool {
        self.peers.get(self.me.id).is_some_and(Peer::is_active)
    }

    fn write(&mut self, writes: Vec<CibWrite>, end: WriteEnd) {
        self.write_results();
        let call = self.calls.begin_write(end);
        self.outputs.push_back(Output::Write { call, writes });
    }
}
