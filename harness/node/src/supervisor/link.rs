//! The node's side: tells the supervisor of the inventory, the configuration and the running agents.

use super::{Configuration, ExitReason, Message, NodeState, Notice};
use crate::cib::configuration_of;
use crate::{Services, Wish, inventory};
use agents::executor::Orphan;
use agents::standard::{Call, RunId};
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

/// Whether a run may change the role of a resource.
pub fn changes_resource(call: &Call) -> bool {
    call.changes_resource()
}

/// What the supervisor has been told, and has yet to be.
#[derive(Clone, Debug, Default)]
pub(crate) struct Link {
    /// Adopted agents that have not ended.
    orphans: BTreeSet<RunId>,
    /// Set if the driver wants messages.
    messages: Option<VecDeque<Message>>,
    sent_joined: bool,
    has_ended: bool,
    /// The last value of [`Message::WatchdogFencing`].
    sent_bound: bool,
    /// That of [`Message::LastOfTwo`].
    sent_last: bool,
    pub(crate) has_configuration: bool,
}

impl Link {
    /// An agent has ended.
    pub(crate) fn exited(&mut self, run: RunId) {
        if self.orphans.remove(&run) {
            self.send(|| Message::AgentEnded(run));
        }
    }

    fn send(&mut self, message: impl FnOnce() -> Message) {
        if let Some(messages) = &mut self.messages {
            messages.push_back(message());
        }
    }
}

impl Services {
    /// From now on there are [messages](crate::ServicesOutput::Supervisor) for a supervisor. Call this before any other
    /// input.
    ///
    /// `inherited` is what an earlier process of this node has left since the machine booted. Unless
    /// that is `complete`, anything may be active.
    pub fn supervise(&mut self, inherited: &NodeState, complete: bool) {
        self.supervisor.messages = Some(VecDeque::from([Message::Serving]));
        self.machines.set_complete(complete);
        if complete {
            self.note_inheritance_complete();
        }
        self.watchdog.inherit(inherited.watchdog_fencing, complete && !inherited.resources.is_empty());

        // `wait_for_all` keeps a fenced machine from fencing back after its boot. This one has not booted.
        self.supervisor.sent_last = inherited.is_last_of_two;
        if inherited.is_last_of_two && self.config.totem.quorum.two_node {
            self.outgoing.push(Wish::CancelWaitForAll);
        }
        self.inherit(inherited.resources(), true);
    }

    /// [Adopts](agents::executor::Executor::adopt) an agent that an earlier process has left on this machine. Call this
    /// at the start, after [`Services::supervise`] if there is a supervisor.
    pub fn adopt(&mut self, now: Duration, orphan: &Orphan) -> RunId {
        let run = self.executor.adopt(now, orphan);
        self.supervisor.orphans.insert(run);
        if let Some(process) = orphan.process {
            // If this node ends too, its supervisor must not stop the resource before that agent has ended.
            self.supervisor.send(|| Message::AgentStarted { run, process, timeout_ms: orphan.timeout_ms });
        }
        self.call_attention(orphan);
        self.wake = self.next_timeout();
        run
    }

    /// The next message for the supervisor. Pass all on before carrying out other outputs.
    pub(crate) fn poll_supervisor(&mut self) -> Option<Message> {
        self.supervisor.messages.as_ref()?;
        // The configuration goes first: without it the supervisor can neither stop a resource nor send notices.
        if !self.machines.is_idle() && !std::mem::replace(&mut self.supervisor.has_configuration, true) {
            return Some(Message::Configured(self.configuration_for_supervisor()));
        }
        if !self.supervisor.sent_joined && self.has_joined() {
            self.supervisor.sent_joined = true;
            return Some(Message::Joined);
        }
        let is_bound = self.watchdog.is_bound();
        if std::mem::replace(&mut self.supervisor.sent_bound, is_bound) != is_bound {
            return Some(Message::WatchdogFencing(is_bound));
        }
        let is_last = self.config.totem.quorum.two_node
            && self.membership.is_quorate()
            && self.membership.members().len() == 1
            && !self.supervisor.has_ended;
        if std::mem::replace(&mut self.supervisor.sent_last, is_last) != is_last {
            return Some(Message::LastOfTwo(is_last));
        }
        self.machines.poll_change().or_else(|| self.supervisor.messages.as_mut()?.pop_front())
    }

    /// What a node sends itself when it [stays down](ExitReason::StaysDown), before it leaves the ring. The coordinator
    /// would make its plan before the supervisor's first notice arrives.
    pub fn last_notice(&self) -> Option<Notice> {
        let resources = &inventory::resources(self.machines.inventory());
        let needed = !resources.is_empty() && !self.is_beside_pacemaker();
        needed.then(|| Notice::of_node(self.config.id, self.config.life, resources))
    }

    /// The exit reason for this exit code. The cluster cannot have stopped resources that it has not probed yet.
    pub(crate) fn exit_reason(&self, code: u8) -> ExitReason {
        if code == 0 && self.machines.inherited().next().is_none() { ExitReason::Left } else { ExitReason::StaysDown }
    }

    pub(crate) fn report_exit(&mut self, code: u8) {
        let exit_reason = self.exit_reason(code);
        self.supervisor.has_ended = true;
        self.supervisor.send(|| Message::Ends(exit_reason));
    }

    fn has_joined(&self) -> bool {
        (self.membership.is_quorate() || self.controller.options().ignores_quorum)
            && self.last_context().has_coordinator()
    }

    pub(crate) fn configuration_for_supervisor(&self) -> Configuration {
        Configuration {
            id: self.config.id,
            name: self.config.name.clone(),
            cib: configuration_of(self.cib()).write(),
            utc_offset: self.utc_offset,
            beside_pacemaker: self.is_beside_pacemaker(),
        }
    }
}
