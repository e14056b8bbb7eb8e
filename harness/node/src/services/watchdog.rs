//! Routes between the [`Watchdog`], the fencer, the CIB and the driver's watchdog.

use super::Services;
use crate::context::Context;
use crate::ownership::Ownership;
use crate::request::Writer;
use crate::storage::{DECLARATIONS_FILE, LEASES_FILE};
use crate::supervisor::STAY_DOWN;
use crate::watchdog::{Local, Output, Watchdog};
use crate::{RingCommand, wire};
use policy_core::display::report::WATCHDOG_INEFFECTIVE;
use std::time::Duration;

impl Services {
    pub(super) fn with_watchdog<T>(
        &mut self,
        now: Duration,
        input: impl FnOnce(&mut Watchdog, &Context<'_>) -> T,
    ) -> T {
        self.with_watchdog_here(now, |watchdog, cx, _| input(watchdog, cx))
    }

    /// For an input that depends on the state of this machine.
    pub(super) fn with_watchdog_here<T>(
        &mut self,
        now: Duration,
        input: impl FnOnce(&mut Watchdog, &Context<'_>, Local<'_>) -> T,
    ) -> T {
        let local = Local {
            inventory: self.machines.inventory(),
            is_idle: self.machines.is_idle(),
            is_shutting_down: self.shutdown.is_requested(),
            is_leaving: self.shutdown.is_leaving(),
            forced_stop: self.forced_stop.progress(),
        };
        let result = input(&mut self.watchdog, &context!(self, now), local);
        self.route(|it| it.watchdog.outbox(), |it, output| it.on_watchdog(now, output));
        result
    }

    fn on_watchdog(&mut self, now: Duration, output: Output) {
        match output {
            Output::Send(message) => self.send_message(&wire::Message::Watchdogs(message)),
            Output::Renew { .. } if self.outgoing.is_held() => {}
            Output::Renew { has_device } => self.outgoing.push(RingCommand::Renew { has_device }),
            Output::Store(stored) => {
                self.store_file(DECLARATIONS_FILE, &stored.table);
                self.store_file(LEASES_FILE, &stored);
                self.with_watchdog(now, Watchdog::review);
                self.with_ownership(now, Ownership::update_nodes);
            }
            Output::Write(write) => self.write_cib(now, Writer::Nobody, &[write]),
            Output::Ineffective(text) => {
                if self.problems.set(WATCHDOG_INEFFECTIVE, text.as_deref()) {
                    self.announce_problems(now);
                    text.into_iter().for_each(|text| self.call_attention(text));
                }
            }
            Output::Nodes(names) => self.fencer.set_watchdog_nodes(names),
            Output::Wait { time, has_leases } => {
                self.fencer.set_watchdog_leases(now, has_leases);
                self.fencer.set_watchdog(now, time);
            }
            Output::EndWait { operation, is_reset } => self.fencer.end_lease_wait(now, &operation, is_reset),
            Output::RestartCountdowns => self.fencer.restart_watchdog_waits(),
            Output::Reset => self.reset_machine("it was paused, and the others have gone on without it"),
            Output::Shutdown => self.controller.shutdown(now),
            Output::BeginForcedStop => self.begin_forced_stop(now),
            Output::ForgetForcedStop => self.forced_stop = Default::default(),
        }
    }

    /// Renews and declares the lease, ends waits, and answers departures. Returns whether there were any outputs.
    pub(super) fn update_leases(&mut self, now: Duration) -> bool {
        let busy = self.watchdog.follow_waits(&context!(self, now), &self.fencer);
        self.with_watchdog_here(now, Watchdog::declare);
        busy | self.drain_declarations(now) | self.with_watchdog_here(now, Watchdog::prepare_for_departures)
    }

    pub(super) fn drain_declarations(&mut self, now: Duration) -> bool {
        let mut busy = false;
        while self.with_watchdog(now, Watchdog::advance) {
            busy = true;
        }
        busy
    }

    /// Whether this machine can go on without the cluster, and not be reset.
    pub(super) fn may_leave(&self) -> bool {
        self.watchdog.may_leave(&self.last_context(), self.machines.is_idle())
    }

    /// Takes [`RingMember::is_settled`](crate::RingMember::is_settled) and
    /// [`RingMember::lease_renewal`](crate::RingMember::lease_renewal). With watchdog fencing, a driver that runs the
    /// two apart calls this before [`handle_timeout`](Self::handle_timeout) and [`feed_until`](Self::feed_until).
    pub fn handle_ring_state(&mut self, now: Duration, settled: bool, renewal: Option<Duration>) {
        self.fencer.set_peers_settled(settled);
        match self.is_drained() {
            // It runs nothing, or has an unlimited lease. Programs such as DLM still rely on a ring that works.
            true if settled => self.watchdog.handle_acknowledged(&context!(self, now), Some(now)),
            true => {}
            false => self.watchdog.handle_acknowledged(&context!(self, now), renewal),
        }
    }

    /// Call this before a configuration that was read again is used.
    ///
    /// # Errors
    /// The watchdog would reset this machine. The text is for the administrator.
    #[doc(hidden)]
    pub fn check_reload(&self, totem: &totem_core::config::Config) -> Result<(), String> {
        self.watchdog.check_reload(&self.last_context(), totem)
    }

    /// Nothing resets this machine any more, so the node asks for an unlimited lease.
    pub fn handle_watchdog_lost(&mut self, now: Duration) {
        self.handle_watchdog(now, None);
    }

    /// Replaces [`NodeConfig::watchdog`](crate::NodeConfig::watchdog).
    #[doc(hidden)]
    pub fn handle_watchdog(&mut self, now: Duration, timeout: Option<Duration>) {
        self.config.watchdog = timeout;
        self.with_watchdog(now, Watchdog::review);
        self.pump(now);
    }

    /// Until when this machine's watchdog may be fed: the end of its lease, or [`Duration::MAX`] if it needs none. A
    /// [`Feeder`](crate::feeder::Feeder) compares that with the clock.
    ///
    /// An idle node needs none while it waits for its first lease or leaves, and after the others have shut down. One
    /// that was cut off does, because it may still receive a live migration.
    pub fn feed_until(&self) -> Duration {
        let is_leaving = self.shutdown.is_leaving() && !self.shutdown.is_drained();
        self.watchdog.feed_until(&self.last_context(), self.machines.is_idle(), is_leaving)
    }

    /// Whether a node that ends with this exit code may stop its watchdog.
    pub fn may_disarm_watchdog(&self, code: u8) -> bool {
        code == 0 && self.last_pass < self.feed_until() && self.may_leave()
    }

    /// If the driver only ends the node, its supervisor stops the resources, and its watchdog resets the machine.
    pub(super) fn reset_machine(&mut self, cause: &str) {
        self.emit(crate::NodeEvent::FencingCause { target: self.config.name.clone(), cause: cause.to_owned() });
        // Without this the supervisor would treat the exit as a crash, and restart the node.
        self.report_exit(STAY_DOWN);
        self.output(crate::Output::Reset);
    }

    /// Takes [`RingMember::needed_votes`](crate::RingMember::needed_votes), along with [`Self::handle_ring_state`].
    #[doc(hidden)]
    pub fn handle_needed_votes(&mut self, votes: Option<u32>) {
        if let Some(votes) = votes {
            self.watchdog.set_needed_votes(votes);
        }
    }

    #[cfg(test)]
    pub(crate) fn present_quorum(&self) -> Option<crate::membership::Quorum> {
        self.watchdog.present_quorum(&self.last_context())
    }
}
