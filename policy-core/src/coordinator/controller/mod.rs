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
mod alert;
mod alert_targets;
mod backoff;
mod changes;
mod connection;
mod connections;
mod coordinate;
mod deletion;
mod discovery;
mod disk_failure;
mod election;
mod election_answers;
mod event;
mod feature;
mod fencing;
mod formats;
mod fsa;
mod identity;
mod join;
mod join_history;
mod lifecycle;
mod local;
mod lrm;
mod matching;
mod message;
mod migration;
mod options;
mod output;
mod pacemaker;
mod peers;
mod perform;
mod probe_batches;
mod probe_pipeline;
mod queue;
mod record;
mod rejoin;
mod remote;
mod remote_failcounts;
mod remote_history;
mod reprobes;
mod routing;
mod status;
mod throttle;
mod timers;
mod transitions;

pub use crate::scheduler::ScheduleRequest;
pub use agent::{AgentKey, AgentMeta, AgentParameter, Reload};
pub use alert::{Alert, AlertTarget};
pub use backoff::Repetition;
pub use changes::{ChangeKind, CibChange};
pub use connection::{RemoteCommand, RemoteInput};
pub use election::{Ballot, Candidate, ElectionState, Elector};
pub(crate) use election_answers::Answers;
pub use event::{ActionEnd, Event};
pub use feature::FeatureSet;
pub use fencing::{FencingOutcome, FencingRequest};
pub use formats::{Formats, Misfit};
pub use fsa::State;
pub use identity::{FEATURE_SET, Identity};
pub use lifecycle::View;
pub use message::{Clearing, Deletion, Generation, Message, NodeId, Receiver};
pub use options::ControllerOptions;
pub use output::{CallId, Output};
pub use pacemaker::is_present;
pub use peers::{Expected, JoinPhase, Membership, Peer, Peers};
pub use record::{Operation, Report, op_digest, op_status, operation_key};
pub use remote::RemoteNode;
pub use status::{CibWrite, Status};
pub use throttle::Load;

use crate::coordinator::transition::Limits;
use fsa::{Act, Acts, Input};
use peers::Peers as PeerTable;
use queue::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use transitions::ActionRef;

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

/// The next step after a CIB write.
#[derive(Clone, Debug, PartialEq, Eq)]
enum WriteEnd {
    Nothing,
    JoinCommitted,
    Fenced,
}

/// The controller of one node.
#[derive(Clone, Debug)]
pub struct Controller {
    me: Identity,
    /// Local time against UTC, in seconds, positive to the east.
    utc_offset: i32,
    formats: Formats,
    /// Whether its peers are Pacemaker's controllers.
    beside_pacemaker: bool,
    /// Whether its driver can connect to `pacemaker-remoted`.
    pacemaker_remote: bool,
    started: Duration,
    state: State,
    acts: Acts,
    queue: VecDeque<Entry>,
    message: Option<Arc<(NodeId, Message)>>,
    stalled: bool,
    /// Whether to make a pass over the graph after the current input.
    pass_wanted: bool,
    outputs: VecDeque<Output>,
    timers: timers::Timers,
    peers: PeerTable,
    options: ControllerOptions,
    elector: Elector,
    answers: Answers,
    is_dc: bool,
    /// When this node last won an election.
    elected: Duration,
    dc: Option<NodeId>,
    dc_loops: u32,
    shutting_down: bool,
    stay_down: bool,
    in_recovery: bool,
    have_cib: bool,
    generation: Generation,
    cluster_name_known: bool,
    /// The text from which options and alerts were read.
    options_from: Option<String>,
    /// Ids in `nodes` that an earlier node of a known name had.
    stale_nodes: Vec<String>,
    /// Nodes for which the CIB has an expected state.
    expectations: BTreeSet<NodeId>,
    sequence: u64,
    seen_view: bool,
    migrations: migration::Migrations,
    /// Nodes that have joined since this partition last had quorum.
    joined_inquorate: BTreeSet<NodeId>,
    /// Nodes whose controller has ever been in the group, or that any CIB has shown as members.
    arrived: BTreeSet<NodeId>,
    quorate: bool,
    had_quorum: bool,
    last_quorum: rejoin::LastQuorum,
    panic_armed: bool,
    join: join::Round,
    joined_before: bool,
    since_confirmed: join_history::SinceConfirmed,
    calls: CallId,
    writing: BTreeMap<CallId, WriteEnd>,
    syncing: Option<CallId>,
    transitions: transitions::Transitions,
    /// Whether the driver and all members support concurrent transitions.
    allows_concurrency: bool,
    /// The option `concurrent-transitions`.
    concurrent_transitions: bool,
    /// Whether a constraint keeps some resource from being probed somewhere.
    limits_discovery: bool,
    /// As coordinator: the histories that may be outdated by maintenance.
    reprobes: crate::scheduler::Reprobes,
    survivable_fencing: rejoin::SurvivableFencing,
    schedule: coordinate::Scheduling,
    repetitions: backoff::Repetitions,
    limits: Limits,
    throttle: BTreeMap<NodeId, crate::coordinator::transition::NodeLimit>,
    /// The load that this node announced last.
    load_mode: Option<crate::coordinator::transition::LoadMode>,
    handled_outside: BTreeSet<i64>,
    fencing: fencing::FencingRecords,
    /// This node's executor.
    own: lrm::Lrm,
    probes: probe_batches::Probes,
    /// Probes that were sent ahead to this node, in order.
    ahead: VecDeque<probe_pipeline::Waiting>,
    /// Whether it sends probes ahead as coordinator.
    sends_ahead: bool,
    counts: remote_failcounts::Counts,
    /// Executors of remote nodes that are connected here, by name.
    remote_lrms: BTreeMap<String, lrm::Lrm>,
    connections: connections::Connections,
    /// All remote nodes that were ever known, by name.
    remotes: BTreeMap<String, RemoteNode>,
    agents: agent::Known,
    /// Operations that wait for the meta-data of their agent.
    waiting: BTreeMap<AgentKey, Vec<Operation>>,
    /// As coordinator: the nodes that want to leave, with the epoch second of their request.
    leaving: BTreeMap<NodeId, u64>,
    discovery: discovery::Discovery,
    /// Deletions of histories that wait for an operation, with the node that requested them.
    deleting: Vec<(Option<NodeId>, Deletion)>,
    alerts: alert_targets::AlertTargets,
    disk_failure: disk_failure::DiskFailure,
}

impl Controller {
    /// A controller that starts now. It does nothing before it has a CIB, options, and a membership view.
    pub fn new(me: Identity, now: Duration) -> Self {
        let mut peers = PeerTable::default();
        peers.learn(me.id, &me.name);
        let mut controller = Controller {
            utc_offset: 0,
            formats: Formats::default(),
            beside_pacemaker: false,
            pacemaker_remote: false,
            started: now,
            state: State::Starting,
            acts: Acts::NONE,
            queue: VecDeque::new(),
            message: None,
            stalled: false,
            pass_wanted: false,
            outputs: VecDeque::new(),
            timers: timers::Timers::default(),
            peers,
            options: ControllerOptions::default(),
            elector: Elector::new(Duration::from_secs(120)),
            answers: Answers::default(),
            is_dc: false,
            elected: Duration::ZERO,
            dc: None,
            dc_loops: 0,
            shutting_down: false,
            stay_down: false,
            in_recovery: false,
            have_cib: false,
            generation: Generation::default(),
            cluster_name_known: false,
            options_from: None,
            stale_nodes: Vec::new(),
            expectations: BTreeSet::new(),
            sequence: 0,
            seen_view: false,
            migrations: migration::Migrations::default(),
            joined_inquorate: BTreeSet::new(),
            arrived: BTreeSet::new(),
            quorate: false,
            had_quorum: false,
            last_quorum: rejoin::LastQuorum::default(),
            panic_armed: false,
            join: join::Round::default(),
            joined_before: false,
            since_confirmed: join_history::SinceConfirmed::default(),
            calls: 0,
            writing: BTreeMap::new(),
            syncing: None,
            transitions: transitions::Transitions::default(),
            allows_concurrency: false,
            concurrent_transitions: true,
            limits_discovery: false,
            reprobes: Default::default(),
            survivable_fencing: Default::default(),
            schedule: coordinate::Scheduling::default(),
            repetitions: backoff::Repetitions::default(),
            limits: Limits { default_max: me.max_jobs, ..Limits::default() },
            throttle: BTreeMap::new(),
            load_mode: None,
            handled_outside: BTreeSet::new(),
            fencing: fencing::FencingRecords::default(),
            own: lrm::Lrm::new(&me.name, &me.id.to_string()),
            probes: probe_batches::Probes::default(),
            ahead: VecDeque::new(),
            sends_ahead: false,
            counts: remote_failcounts::Counts::default(),
            remote_lrms: BTreeMap::new(),
            connections: connections::Connections::default(),
            remotes: BTreeMap::new(),
            agents: BTreeMap::new(),
            waiting: BTreeMap::new(),
            leaving: BTreeMap::new(),
            discovery: discovery::Discovery::default(),
            deleting: Vec::new(),
            disk_failure: disk_failure::DiskFailure::default(),
            alerts: alert_targets::AlertTargets::default(),
            me,
        };
        controller.append(Input::Startup);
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
        [timer, self.elector.deadline(), self.answers.due(), self.connections.wakes_at()].into_iter().flatten().min()
    }

    /// Whether this node coordinates.
    pub fn is_dc(&self) -> bool {
        self.is_dc
    }

    /// When this node was last elected, if it coordinates.
    #[must_use]
    pub fn dc_since(&self) -> Option<Duration> {
        self.is_dc.then_some(self.elected)
    }

    /// State of the machine.
    pub fn state(&self) -> State {
        self.state
    }

    /// A plan that the coordinator makes repeatedly, and carries out only after pauses from now on. Reported once for
    /// each such series: the driver should log it. Call it after [`Controller::handle_compact_graph`].
    pub fn poll_repetition(&mut self) -> Option<Repetition> {
        self.repetitions.poll()
    }

    /// The options as read last.
    pub fn options(&self) -> &ControllerOptions {
        &self.options
    }

    /// Time has passed.
    pub fn handle_timeout(&mut self, now: Duration) {
        for (to, answer) in self.answers.take_due(now) {
            self.send(Receiver::Node(to), Message::NoVote(answer));
        }
        if self.elector.deadline().is_some_and(|at| at <= now) {
            self.elector.win();
            self.append(Input::ElectionDc);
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
        if self.state == State::Idle {
            self.timers.insert(Timer::Recheck, now);
        }
    }

    /// The termination signal: leave the cluster cleanly; a second one is an error ([CT-7.2]).
    pub fn shutdown(&mut self, now: Duration) {
        if self.shutting_down {
            self.raise_error(Input::Error);
        } else {
            self.shutting_down = true;
            self.start_timer(Timer::Escalation, now, self.options.shutdown_escalation);
            self.append(Input::Shutdown);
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
                self.dc_loops += 1;
                if self.dc_loops > 5 {
                    self.dc_loops = 0;
                    self.log(Event::ElectionLoop);
                }
                self.append(Input::DcTimeout);
            }
            Timer::Integration => {
                if self.peers.in_phase(JoinPhase::Welcomed) == 0 {
                    self.raise_error(Input::Election);
                } else {
                    self.prepend(Input::Integrated);
                }
            }
            Timer::Finalization => {
                if self.state == State::FinalizeJoin {
                    self.append(Input::Election);
                }
            }
            Timer::TransitionDelay => self.append(Input::PeCalc),
            Timer::Recheck => self.recheck(now),
            Timer::Withheld => self.plan_withheld(now),
            Timer::SlowAction => self.pass_wanted = true,
            Timer::Escalation => self.append(Input::Stop),
            Timer::DelayedAbort => self.delayed_abort(now),
            Timer::ScheduleRetry => self.append_acts(Acts::of(&[Act::Schedule])),
            Timer::Counts => self.forget_counts(),
            Timer::SchedulerReply => {
                if self.is_dc && self.state == State::PolicyEngine && self.schedule.is_awaited() {
                    self.stay_down = true;
                    self.append(Input::Terminate);
                }
            }
            Timer::FencingHistory => self.outputs.push_back(Output::SyncFencing),
            Timer::ProbeResults => self.write_results(),
            Timer::LongProbes => self.record_long_probes(now),
            Timer::ProbeQueue => self.start_queued_probes(now),
            Timer::PendingNode(_) => self.abort(now, coordinate::Abort::restart("Node pending timed out")),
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
        self.calls += 1;
        self.writing.insert(self.calls, end);
        self.outputs.push_back(Output::Write { call: self.calls, writes });
    }
}
