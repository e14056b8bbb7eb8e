//! What [`Node`](crate::Node) and [`EmbeddedNode`](crate::EmbeddedNode) need beyond the inputs and outputs of a driver.

use super::Services;
use crate::inventory::Inventory;
use crate::request::Requests;
use crate::{EventOr, NodeConfig, Output, RequestError};
use agents::fencer::{OperationId, OperationState};
use cib_core::cib::Code;
use policy_core::coordinator::controller::NodeId;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::time::Duration;

impl Services {
    pub(crate) fn config(&self) -> &NodeConfig {
        &self.config
    }

    pub(crate) fn set_ports(&mut self, ports: BTreeMap<(totem_core::wire::NodeId, u8), u16>) {
        self.config.ports = ports;
    }

    /// Only the ring runs until [`Services::release`].
    pub(crate) fn hold(&mut self) {
        self.outgoing.hold();
    }

    /// The queue of outputs, which the ring member of the same node shares.
    pub(crate) fn outputs(&mut self) -> &mut VecDeque<EventOr<Output>> {
        &mut self.outputs
    }

    /// Takes the exit code, for a node that leaves the ring by itself.
    pub(crate) fn take_ending(&mut self) -> Option<u8> {
        self.ending.take()
    }

    /// From now on the results of clients' writes are kept for [`Self::take_write_results`].
    pub(crate) fn keep_write_results(&mut self) {
        self.requests.keep_results();
    }

    pub(crate) fn take_write_results(&mut self, ids: Range<u64>) -> impl Iterator<Item = (u64, Result<(), Code>)> {
        self.requests.take_results(ids)
    }

    pub(crate) fn requests(&self) -> &Requests {
        &self.requests
    }

    /// The listed nodes that have not been in the CIB since this one started.
    pub(crate) fn unseen(&self) -> &[NodeId] {
        self.planning.unseen()
    }

    /// What may be active on this machine.
    pub(crate) fn inventory(&self) -> &Inventory {
        self.machines.inventory()
    }

    /// Whether that has changed since the last call.
    pub(crate) fn take_inventory_changes(&mut self) -> bool {
        std::iter::from_fn(|| self.machines.poll_change()).count() > 0
    }

    /// Whether the inherited resources can still run.
    pub(crate) fn note_survival(&mut self, has_run: bool) {
        self.machines.note_survival(has_run);
    }

    pub(crate) fn has_other_machines(&mut self) -> bool {
        self.ownership.has_other_machines(&context!(self, self.last_pass))
    }

    /// The successful fencings of this node in the history.
    pub(crate) fn own_fencings(&self) -> impl Iterator<Item = &OperationId> {
        let done = self.fencer.history().into_iter().filter(|it| it.state == OperationState::Done && it.action != "on");
        done.filter(|it| it.target.eq_ignore_ascii_case(self.name())).map(|it| &it.id)
    }

    /// Has the fencers exchange their histories now. The controller asks for that only seconds after a join.
    pub(crate) fn exchange_fencing_histories(&mut self, now: Duration) {
        self.fencer.synchronize(now);
    }

    /// Fails unless a member is known to run nothing.
    pub(crate) fn check_down(&self, now: Duration, name: &str) -> Result<(), RequestError> {
        self.ownership.check_down(&self.context(now), name)
    }

    /// Whether the latest content of such a file is durable.
    pub(crate) fn has_stored(&self, name: &str) -> bool {
        self.storage.has_stored(name)
    }
}
