//! A node with key-value storage and agents written in Rust, as one state machine.

mod activity;
#[cfg(unix)]
mod files;
mod members;
mod requests;
mod storage;
mod survivors;

#[cfg(unix)]
pub use files::FileStorage;
pub use requests::{Outcome, RequestId};
pub use storage::MemoryStorage;

use crate::inventory;
use crate::storage::INVENTORY_FILE;
use crate::supervisor::ExitReason;
use crate::{Event, Node, NodeConfig, NodeError, Output, RemoteEvent, RemoteOutput, Reply, Request, Status};
use activity::Activity;
use agents::executor::KillScope;
use agents::native::Registry;
use agents::standard::{Call, Exit, RunId};
use bytes::Bytes;
use cib_core::xml::Document;
use members::{MemberChange, Members};
use policy_core::{Cluster, ClusterError, Place};
use requests::{Requests, Task};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;
use storage::Values;
use survivors::Survivors;
use totem_core::member;

/// What the driver of an [`EmbeddedNode`] has to do or to know.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum EmbeddedOutput {
    /// Send a datagram. It may get lost.
    Transmit {
        /// Over this link; 0 unless there are redundant links.
        link: usize,
        /// To this address.
        to: SocketAddr,
        /// The datagram's content.
        datagram: Bytes,
    },
    /// Replace the value of a key atomically, and call [`EmbeddedNode::handle_stored`] when it is durable. If that
    /// fails, try again. The node continues meanwhile, and gives no other `Store`. A start or promotion waits
    /// until the node has stored that its resource may be active.
    Store {
        /// One of a few short names of lowercase letters.
        key: &'static str,
        /// After a crash the key must have either this value or its previous one.
        value: Bytes,
    },
    /// Something has happened, such as a start, a failure or a fencing.
    Event(Event),
    /// A request that had a number has ended.
    Reply {
        /// The number of the request.
        number: u64,
        /// The request's result.
        reply: Reply,
    },
    /// Run an agent that is not in the registry, and pass its result to [`EmbeddedNode::handle_exit`]. A driver that
    /// starts no processes answers [`Exit::missing`].
    Run(Call),
    /// Kill such an agent. Its result is still expected.
    Kill {
        /// The run to kill.
        run: RunId,
        /// The whole process group, or the process alone.
        scope: KillScope,
    },
    /// Open, use or close a connection. Only if the configuration has remote nodes.
    Remote {
        /// Name of the remote node.
        remote: String,
        /// What to do.
        output: RemoteOutput,
    },
    /// The node has ended: drop it. Unless the code is 0, its resources may still run, and you must stop them. With
    /// the code 0, only those run on that are unmanaged or in maintenance.
    Exit {
        /// 0 after a clean shutdown, 1 after an error, 100 if it must not be restarted automatically.
        code: u8,
    },
    /// The node fences itself: end all its resources at once, by resetting the machine or aborting the process.
    Reset,
    /// A request that has a [`RequestId`] has ended. Each ends once, at the latest just before `Exit` or `Reset`.
    Ended {
        /// The request.
        request: RequestId,
        /// Whether it has taken effect.
        outcome: Outcome,
    },
}

/// A whole cluster node for a program that brings its own network, storage and clock.
///
/// After [`new`](Self::new) and after every input, call [`poll_output`](Self::poll_output) until it returns `None`.
/// Then wait for the next input, at most until [`poll_timeout`](Self::poll_timeout). `now` is monotonic time since any
/// origin. Agents in the registry are called from within the methods that take `now`.
///
/// [`change`](Self::change) changes the configuration, and [`running`](Self::running) tells what runs where. All
/// requests to one node take effect in the order of their calls.
///
/// The [front page](crate) has an example.
pub struct EmbeddedNode {
    node: Node,
    agents: Registry,
    native_runs: BTreeSet<RunId>,
    /// Starts and promotions whose entries are not stored yet.
    unrecorded: BTreeMap<RunId, Call>,
    survivors: Survivors,
    activity: Activity,
    values: Values,
    requests: Requests,
    members: Members,
    outputs: VecDeque<EmbeddedOutput>,
    /// The time of the last input.
    now: Duration,
    /// Set at `Exit` or `Reset`: no agent is called after them.
    ended: bool,
}

impl EmbeddedNode {
    /// Starts or restarts a node. `stored` has the latest value of each key of [`EmbeddedOutput::Store`]; it is empty
    /// at the first start.
    ///
    /// # Errors
    /// The configuration cannot be used, or the stored data is damaged or belongs to another cluster.
    pub fn new(
        config: NodeConfig,
        agents: Registry,
        stored: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<[u8]>)>,
        now: Duration,
    ) -> Result<Self, NodeError> {
        let mut values = Values::default();
        stored.into_iter().try_for_each(|(key, value)| values.load(key.as_ref(), value.as_ref()))?;
        let stored = values.stored();
        let config = members::restore(config, &stored)?;
        config.check_protection()?;
        let mut node = Node::assemble(config, &stored, now)?;
        let survivors = Survivors::restore(&stored, &mut node.services)?;
        node.confirm_writes();
        node.services.name_directory("storage");
        node.services.keep_write_results();
        let (members, ended) = (Members::new(&mut node), false);
        let (native_runs, unrecorded, requests, outputs, activity) = Default::default();
        let mut embedded = EmbeddedNode {
            node,
            agents,
            native_runs,
            unrecorded,
            survivors,
            activity,
            values,
            requests,
            members,
            outputs,
            now,
            ended,
        };
        embedded.input(now, |node| node.pump(now));
        Ok(embedded)
    }

    /// Names the present boot of the machine, right after [`new`](Self::new). Any text will do that changes with each
    /// boot and only then, such as the content of `/proc/sys/kernel/random/boot_id`.
    ///
    /// Without it, the node assumes that its services have outlived its last process, unless it was fenced. One whose
    /// probe reports "not installed" then has to be stopped, or its machine fenced, before it starts elsewhere. The id
    /// saves that after a reboot.
    pub fn set_boot_id(&mut self, now: Duration, id: &str) {
        self.survivors.set_boot_id(&mut self.node.services, id);
        self.input(now, |node| node.pump(now));
    }

    /// A datagram has arrived. `link` is 0 unless there are redundant links.
    pub fn handle_datagram(&mut self, now: Duration, link: usize, from: SocketAddr, datagram: Bytes) {
        self.input(now, |node| node.handle_datagram(now, link, from, datagram));
    }

    /// Time has passed.
    pub fn handle_timeout(&mut self, now: Duration) {
        self.input(now, |node| node.handle_timeout(now));
    }

    /// The value of the last [`EmbeddedOutput::Store`] is durable.
    pub fn handle_stored(&mut self, now: Duration) {
        self.input(now, |node| node.handle_stored(now));
    }

    /// The agent of an [`EmbeddedOutput::Run`] has ended.
    pub fn handle_exit(&mut self, now: Duration, run: RunId, exit: Exit) {
        self.input(now, |node| node.handle_exit(now, run, exit));
    }

    /// Something has happened on the connection of an [`EmbeddedOutput::Remote`].
    pub fn handle_remote(&mut self, now: Duration, remote: &str, event: RemoteEvent) {
        self.input(now, |node| node.handle_remote(now, remote, event));
    }

    /// The wall clock or the time zone has changed: see [`Node::handle_calendar`].
    pub fn handle_calendar(&mut self, now: Duration, calendar: Duration, utc_offset: i32) {
        self.input(now, |node| node.handle_calendar(now, calendar, utc_offset));
    }

    /// Resumes the agent of a resource or fence device before the time of its [`agents::Progress::Later`].
    pub fn wake(&mut self, now: Duration, resource: &str) {
        self.agents.wake(now, resource);
        self.finish_runs(now);
    }

    /// Changes the configuration. `change` is called when the earlier requests have ended, with the cluster as it is
    /// then, and again if another member's change comes first. It may use all methods of [`Cluster`] that configure
    /// something, and none that declare a state, such as `running` or `lost`. Either all its calls take effect, or
    /// none. [`EmbeddedOutput::Ended`] says which.
    ///
    /// ```
    /// # fn add(node: &mut harness_node::EmbeddedNode, now: std::time::Duration) {
    /// use std::time::Duration;
    ///
    /// let request = node.change(now, |cluster| {
    ///     cluster.service("job", "ocf:demo:Job").monitor("job", Duration::from_secs(5)).prefers("job", "n2", 100)
    /// });
    /// # }
    /// ```
    pub fn change(&mut self, now: Duration, change: impl FnMut(Cluster) -> Cluster + Send + 'static) -> RequestId {
        self.enqueue(now, Task::Change(Box::new(change)))
    }

    /// Where a service, group or clone runs, in the order of the nodes' names. A copy counts from its
    /// [`Event::Started`] to its [`Event::Stopped`], so also on a lost node until that is fenced. Without quorum, this
    /// may be stale.
    pub fn running(&self, resource: &str) -> &[Place] {
        self.activity.running(resource)
    }

    /// The configuration and the status as this node knows them; without quorum they may be stale. Its
    /// [`plan`](Cluster::plan) runs the scheduler, and tells what will run where and [why](policy_core::Plan::why).
    ///
    /// # Errors
    /// The stored configuration does not follow its schema.
    pub fn cluster(&self) -> Result<Cluster, ClusterError> {
        Cluster::from_cib(self.node.cib().clone())
    }

    /// Adds a member to the lists of all members, which must all be present. Start it after [`Outcome::Stored`], with
    /// empty storage and a configuration that lists all members. After [`Outcome::Unknown`], repeat the call.
    ///
    /// It is refused if the others would lose quorum until the new member runs, as a single one would.
    pub fn add_member(
        &mut self,
        now: Duration,
        (id, name, address): (u16, impl Into<String>, impl Into<SocketAddr>),
    ) -> RequestId {
        self.enqueue(now, Task::Members(MemberChange::Add((id, name.into(), address.into()))))
    }

    /// Removes a member with its attributes. Until this node knows that it was shut down or fenced, that is refused
    /// with [`NotNow`](crate::RequestError::NotNow). Erase its storage afterwards. If there is no such member, nothing
    /// changes. Repeat the call after [`Outcome::Unknown`], and when a member that was absent has returned.
    pub fn remove_member(&mut self, now: Duration, name: impl Into<String>) -> RequestId {
        let name = self.node.services.canonical_name(&name.into());
        self.enqueue(now, Task::Members(MemberChange::Remove(name)))
    }

    /// Submits a request that [`change`](Self::change) cannot express, such as a cleanup or a line of `crm`.
    /// [`EmbeddedOutput::Ended`] says how it has ended. A fencing ends when it has succeeded or failed. Another
    /// request that stores nothing, such as a cleanup, ends as [`Outcome::Stored`] when the node has begun it.
    pub fn submit(&mut self, now: Duration, request: Request) -> RequestId {
        self.enqueue(now, Task::Request(request))
    }

    /// Leaves the cluster cleanly: the resources move away, then comes [`EmbeddedOutput::Exit`].
    pub fn shutdown(&mut self, now: Duration) {
        self.input(now, |node| node.shutdown(now));
    }

    /// The next output.
    pub fn poll_output(&mut self) -> Option<EmbeddedOutput> {
        let write = self.node.poll_write().map(|steps| self.values.apply(steps));
        write.map(|(key, value)| EmbeddedOutput::Store { key, value }).or_else(|| self.outputs.pop_front())
    }

    /// When to call [`handle_timeout`](Self::handle_timeout), also if datagrams keep arriving. `None` after its end.
    pub fn poll_timeout(&self) -> Option<Duration> {
        let parts = [self.agents.poll_timeout(), self.requests.poll_timeout(), self.members.poll_timeout()];
        let first = parts.into_iter().chain([self.node.poll_timeout()]).flatten().min()?;
        (!self.ended).then_some(first.max(self.now))
    }

    /// The configurations that this node had, and that have lost against one which was changed apart from them. Each is
    /// a name and a CIB in XML. The attribute `discarded-configuration` of this node names them until you delete it.
    pub fn discarded_configurations(&self) -> impl Iterator<Item = (&str, &str)> {
        self.values.discarded()
    }

    /// This node's name.
    pub fn name(&self) -> &str {
        self.node.name()
    }

    /// The ids and names of all members, present or not.
    pub fn names(&self) -> &BTreeMap<u32, String> {
        self.node.names()
    }

    /// The ids of the members in this node's partition, ascending.
    pub fn group(&self) -> &[u32] {
        self.node.group()
    }

    /// Whether this node has quorum, and the state of its ring and its controller.
    pub fn status(&self) -> Status {
        self.node.status()
    }

    /// The number of votes of which quorum needs a majority; 0 if the configuration has no quorum.
    pub fn expected_votes(&self) -> u32 {
        let own = self.node.member().status().votes.and_then(|votes| votes.info(totem_core::wire::NodeId(0)).ok());
        own.map_or(0, |it| it.expected)
    }

    /// Whether this node is the coordinator, which plans for the cluster. That gives it no right to any service.
    pub fn is_dc(&self) -> bool {
        self.node.is_dc()
    }

    /// This node's copy of the configuration and the status, as a document.
    pub fn cib(&self) -> &Document {
        self.node.cib()
    }

    /// How often that copy has changed since the node started.
    pub fn cib_changes(&self) -> u64 {
        self.node.cib_changes()
    }

    /// The digest of that copy, to compare it with those of other members.
    pub fn cib_digest(&self) -> String {
        self.node.cib_digest()
    }

    fn enqueue(&mut self, now: Duration, task: Task) -> RequestId {
        self.finish_runs(now);
        let id = self.requests.add(task);
        self.advance(now);
        id
    }

    fn input<T>(&mut self, now: Duration, give: impl FnOnce(&mut Node) -> T) -> T {
        // An agent that is done by now has not timed out, however late this call is.
        self.finish_runs(now);
        let result = give(&mut self.node);
        self.advance(now);
        result
    }

    /// Passes on the results of agents. Runs that follow from them end at the next input, which bounds each call.
    fn finish_runs(&mut self, now: Duration) {
        self.now = now;
        while !self.ended
            && let Some((run, exit)) = self.agents.poll(now)
        {
            self.native_runs.remove(&run);
            self.node.services.serve_agents(now, &mut self.agents);
            self.node.handle_exit(now, run, exit);
        }
        self.node.services.serve_agents(now, &mut self.agents);
        self.advance(now);
    }

    /// Lets requests and changes of the members go on, until the node has no more outputs.
    fn advance(&mut self, now: Duration) {
        self.route_outputs(now);
        while !self.ended {
            self.members.advance(now, &mut self.node);
            self.requests.advance(now, &mut self.node, &mut self.members);
            if !self.route_outputs(now) {
                break;
            }
        }
        if !self.ended {
            let events = self.activity.follow_resources(&self.node.services.context(now));
            self.outputs.extend(events.into_iter().map(EmbeddedOutput::Event));
        }
        self.report_outcomes();
    }

    fn follow_members(&mut self, now: Duration) {
        let events = self.activity.follow_members(&self.node.services.context(now));
        // The answers arrive before the first probe, which has to know whether this machine was fenced.
        if events.iter().any(|event| matches!(event, Event::Joined { node } if node != self.node.name())) {
            self.node.services.exchange_fencing_histories(now);
            self.node.pump(now);
        }
        self.outputs.extend(events.into_iter().map(EmbeddedOutput::Event));
    }

    fn report_outcomes(&mut self) {
        if self.ended {
            self.requests.abandon();
        }
        while let Some((request, outcome)) = self.requests.poll_outcome() {
            self.outputs.push_back(EmbeddedOutput::Ended { request, outcome });
        }
    }

    fn end(&mut self, last: EmbeddedOutput) {
        self.ended = true;
        self.report_outcomes();
        self.outputs.push_back(last);
    }

    /// Returns whether the node had any outputs.
    fn route_outputs(&mut self, now: Duration) -> bool {
        if !self.ended {
            self.follow_members(now);
        }
        let mut had_outputs = false;
        while let Some(output) = self.node.poll_output() {
            had_outputs = true;
            match output {
                _ if self.ended => {}
                Output::Member(member::Output::Message { from, payload, .. }) => {
                    self.members.handle_message(now, &mut self.node, from.0, &payload);
                }
                Output::Event(event) => {
                    let derived = Activity::derive(&event);
                    self.outputs.extend([event].into_iter().chain(derived).map(EmbeddedOutput::Event));
                }
                Output::Reply { number, reply: Reply::Fenced { ok, reason } } => {
                    if let Some(number) = self.requests.handle_fenced(number, ok, reason.as_deref()) {
                        self.outputs.push_back(EmbeddedOutput::Reply { number, reply: Reply::Fenced { ok, reason } });
                    }
                }
                Output::Run(call) if call.changes_resource() && inventory::role_given_by(&call.action).is_some() => {
                    self.unrecorded.insert(call.run, call);
                }
                Output::Run(call) => self.run(now, call),
                Output::Kill { run, .. } if self.unrecorded.remove(&run).is_some() => {
                    self.node.handle_exit(now, run, Exit::killed())
                }
                Output::Kill { run, .. } if self.native_runs.contains(&run) => self.agents.kill(now, run),
                // No supervisor stops what was never probed.
                Output::Exit { code: 0 } if self.node.services.exit_reason(0) != ExitReason::Left => {
                    self.end(EmbeddedOutput::Exit { code: 1 });
                }
                Output::Exit { code } => self.end(EmbeddedOutput::Exit { code }),
                Output::Reset => self.end(EmbeddedOutput::Reset),
                output => self.outputs.extend(for_driver(output)),
            }
        }
        self.survivors.review(&mut self.node.services);
        if self.node.services.has_stored(INVENTORY_FILE) && !self.ended {
            std::mem::take(&mut self.unrecorded).into_values().for_each(|call| self.run(now, call));
        }
        had_outputs
    }

    fn run(&mut self, now: Duration, call: Call) {
        if self.agents.begin(now, &call) {
            self.native_runs.insert(call.run);
        } else {
            self.outputs.push_back(EmbeddedOutput::Run(call));
        }
    }
}

fn for_driver(output: Output) -> Option<EmbeddedOutput> {
    Some(match output {
        Output::Transmit { link, to, datagram } => EmbeddedOutput::Transmit { link, to, datagram },
        Output::Event(event) => EmbeddedOutput::Event(event),
        Output::Reply { number, reply } => EmbeddedOutput::Reply { number, reply },
        Output::Run(call) => EmbeddedOutput::Run(call),
        Output::Kill { run, scope } => EmbeddedOutput::Kill { run, scope },
        Output::Remote { remote, output } => EmbeddedOutput::Remote { remote, output },
        Output::Exit { code } => EmbeddedOutput::Exit { code },
        Output::Reset => EmbeddedOutput::Reset,
        // For Corosync's tools, which cannot connect to this node.
        Output::Member(_) => return None,
        Output::Persist(_) => unreachable!("writes are confirmed from the start, so they come from `poll_write`"),
    })
}

impl fmt::Debug for EmbeddedNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EmbeddedNode").field("node", &self.node).field("agents", &self.agents).finish_non_exhaustive()
    }
}
