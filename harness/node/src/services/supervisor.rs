//! Connects the components to the node's supervisor, and to what an earlier process has left.

use super::Services;
use crate::supervisor::{ExitReason, Message, NodeState, Notice};
use crate::{RingCommand, inventory};
use agents::executor::Orphan;
use agents::standard::RunId;
use std::time::Duration;

impl Services {
    /// From now on there are [messages](crate::ServicesOutput::Supervisor) for a supervisor. Call this before any other
    /// input.
    ///
    /// `inherited` is what an earlier process of this node has left since the machine booted. Unless
    /// that is `complete`, anything may be active.
    pub fn supervise(&mut self, inherited: &NodeState, complete: bool) {
        self.link.open(inherited);
        self.machines.set_complete(complete);
        if complete {
            self.note_inheritance_complete();
        }
        self.watchdog.inherit(inherited.watchdog_fencing, complete && !inherited.resources.is_empty());
        // `wait_for_all` keeps a fenced machine from fencing back after its boot. This one has not booted.
        if inherited.is_last_of_two && self.config.totem.quorum.two_node {
            self.outgoing.push(RingCommand::CancelWaitForAll);
        }
        self.inherit(inherited.resources());
    }

    /// [Adopts](agents::executor::Executor::adopt) an agent that an earlier process has left on this machine. Call this
    /// at the start, after [`Services::supervise`] if there is a supervisor.
    pub fn adopt(&mut self, now: Duration, orphan: &Orphan) -> RunId {
        let run = self.executor.adopt(now, orphan);
        self.link.adopted(run, orphan);
        self.call_attention(orphan);
        self.wake = self.next_timeout();
        run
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

    pub(super) fn report_exit(&mut self, code: u8) {
        self.link.report_exit(self.exit_reason(code));
    }

    /// The next message for the supervisor. Pass all on before carrying out other outputs.
    pub(super) fn poll_supervisor(&mut self) -> Option<Message> {
        let (is_idle, is_bound) = (self.machines.is_idle(), self.watchdog.is_bound());
        self.link.poll(&context!(self, self.last_pass), is_idle, is_bound, || self.machines.poll_change())
    }
}
