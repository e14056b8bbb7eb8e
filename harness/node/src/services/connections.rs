//! Routes between the [`Connections`] to remote hosts, the controller and the driver.

use super::Services;
use crate::connections::{Connections, Output};
use crate::context::Context;
use crate::inventory::Observation;
use crate::remote::{Introduction, Later, ToRemote};
use crate::watchdog::check_for_remote;
use crate::{Caller, HostRights, RemoteEvent};
use policy_core::coordinator::controller::{AgentKey, RemoteInput};
use std::time::Duration;

impl Services {
    pub(super) fn with_connection(
        &mut self,
        now: Duration,
        remote: &str,
        input: impl FnOnce(&mut Connections, &Context<'_>),
    ) {
        input(&mut self.connections, &context!(self, now));
        self.route(|it| it.connections.outbox(), |it, output| it.on_connection(now, remote, output));
    }

    fn on_connection(&mut self, now: Duration, remote: &str, output: Output) {
        match output {
            Output::Driver(output) => self.output(crate::Output::Remote { remote: remote.to_owned(), output }),
            Output::Controller(input) => self.controller.handle_remote(now, remote, input),
            Output::Connected { inventory, is_complete, is_handed_over } => {
                self.on_connection(now, remote, Output::Disconnected);
                self.ownership.handle_connected(remote);
                self.with_machines(now, |it, cx, _| {
                    it.inherit_remote(cx, remote, inventory, is_complete, is_handed_over)
                });
            }
            Output::Disconnected => {
                self.machines.disconnect(remote);
                self.ownership.handle_disconnected(remote);
            }
            Output::Result(operation, report) => {
                let seen = Observation::of_remote(&operation, &report);
                if let Some(report) = self.observe(now, (Some(remote), operation.call), &seen, report) {
                    self.controller.handle_remote(now, remote, RemoteInput::Report { operation, report });
                }
            }
            Output::Agent(agent, meta) => self.controller.handle_agent(now, agent, meta),
            Output::DescribeHere(agent) => self.describe_here(now, &agent),
            Output::FoundPacemaker => {
                if let Some(timeout) = check_for_remote(&self.context(now), &self.fencer, remote) {
                    self.send_to_remote(remote, &ToRemote::Later(Later::CheckWatchdog(timeout).encode()));
                }
            }
        }
    }

    pub(crate) fn take_remote(&mut self, now: Duration, remote: &str, event: RemoteEvent) {
        self.with_connection(now, remote, |it, cx| it.handle_event(&cx.config.name, remote, event));
    }

    pub(super) fn send_to_remote(&mut self, remote: &str, message: &ToRemote) {
        self.with_connection(self.last_pass, remote, |it, _| it.send(message));
    }

    /// Asks an agent on this machine for its meta-data.
    pub(super) fn describe_here(&mut self, now: Duration, agent: &AgentKey) {
        let call = self.runs.describe(now, agent);
        self.output(crate::Output::Run(call));
    }

    /// The enabled units of the connected hosts. A change gives another pointer than one that the caller has kept.
    #[doc(hidden)]
    pub fn enabled_units_of_hosts(&self) -> &std::sync::Arc<crate::risks::units::ByMachine> {
        self.connections.enabled_units()
    }

    /// The rights of a program on a remote host; `None` if they are those of a local one.
    #[doc(hidden)]
    pub fn host_rights(&self, host: &str, caller: &Caller) -> Option<HostRights> {
        HostRights::of(self.replica.snapshot(), host, caller, self.machines.active_on(host))
    }

    /// The remote hosts that this node is connected to, by name, with their introductions; `None` until a host has
    /// sent one.
    pub fn remote_hosts(&self) -> impl Iterator<Item = (&str, Option<&Introduction>)> {
        self.connections.hosts()
    }
}
