//! `model detailed`: what the default model simplifies. It is a statement of its own, so that the times and seeds of
//! other scenarios keep their meaning.

use crate::scenario::{Action, ProcessFault, Step};
use crate::world::remote::RemoteIx;
use crate::{Kind, NodeIx, SimEvent, Simulation};
use agents::model::Instance;
use agents::standard::{Call, Exit, RunId, Standard};
use rand::RngExt;
use std::time::Duration;

/// The disk of `fence_scsi` and `fence_mpath` without the parameter `devices`.
const SHARED_DISK: &str = "/dev/shared";

impl Simulation {
    pub(crate) fn is_detailed(&self) -> bool {
        self.builder.script.detailed
    }

    /// How long a machine takes from power on to the start of its cluster software.
    pub(crate) fn boot_time(&mut self) -> Duration {
        Duration::from_millis(if self.is_detailed() { self.rng.random_range(2_000..=18_000) } else { 10_000 })
    }

    /// The executor of a member or remote host has started an agent.
    pub(crate) fn run_begins(&mut self, host: &str, call: &Call, ends: Option<Duration>) {
        self.check.pending_actions.run_begins(self.now, host, call.run, &call.resource, ends);
        self.judge_run(host, call);
        if call.agent.standard == Standard::Stonith {
            self.poll_sbd_slots();
        }
        if self.is_detailed() && matches!(&*call.action, "start" | "promote") {
            let latest = ends.unwrap_or(self.now + Duration::from_millis(call.timeout_ms));
            let time = self.rng.random_range(self.now..=latest);
            self.schedule(time, SimEvent::TakesEffect { host: host.to_owned(), run: call.run });
        }
    }

    pub(crate) fn run_ends(&mut self, host: &str, run: RunId, exit: &Exit) {
        self.check.pending_actions.run_ends(self.now, host, run);
        let call = self.oracles.as_mut().and_then(|oracles| oracles.run_ends(host, run, exit));
        if call.is_some_and(|call| call.agent.standard == Standard::Stonith) {
            self.follow_storage_fencing();
        }
    }

    /// A member that has lost its key runs on for a while, until a check like `fence_scsi_check` resets it.
    fn follow_storage_fencing(&mut self) {
        for at in 0..self.hosts.len() {
            let name = self.hosts[at].name.clone();
            if !self.world.may_write(&name, SHARED_DISK) && self.oracles.as_mut().is_some_and(|it| it.isolate(&name)) {
                self.note(Some(at), Kind::Fencing, "loses the shared disk");
                self.check.fenced.insert(name.clone());
                let reset = Action::Step(Step::Process(name, ProcessFault::Reset));
                self.schedule_action(self.now + Duration::from_secs(5), reset);
            }
        }
        // Also after unfencing, which gives the disk back to whatever still runs.
        self.compare_instances();
    }

    /// The active instances, without those on machines that storage fencing has isolated, or that are
    /// [excused](Self::is_excused).
    pub(crate) fn effective_instances(&self) -> impl Iterator<Item = Instance<'_>> {
        let is_isolated = |node| self.oracles.as_ref().is_some_and(|it| it.is_isolated(node));
        let has_disk = move |node| !is_isolated(node) || self.world.may_write(node, SHARED_DISK);
        self.world.instances().filter(move |it| has_disk(it.node) && !self.is_excused(it.node))
    }

    /// The index of a member or remote host in the network.
    pub(crate) fn endpoint(&self, name: &str) -> Option<NodeIx> {
        self.index(name).or_else(|| Some(self.hosts.len() + self.remote_index(name)?))
    }

    /// How many endpoints `cut NODE` and `cut all` cover.
    pub(crate) fn endpoints(&self) -> usize {
        self.hosts.len() + if self.is_detailed() { self.remotes.len() } else { 0 }
    }

    /// Whether a member and a remote host can talk. A guest uses the network of the machine on which it runs.
    pub(crate) fn reaches(&self, node: NodeIx, remote: RemoteIx) -> bool {
        let container = self.remotes[remote].container.as_ref().filter(|_| self.is_detailed());
        let machine = container.and_then(|id| self.endpoint(self.world.instances().find(|it| it.resource == id)?.node));
        let other = machine.unwrap_or(self.hosts.len() + remote);
        self.network.connects(node, other) && self.network.connects(other, node)
    }
}
