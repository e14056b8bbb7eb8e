//! Serialises actions on a remote node with the moves of its connection, so that none is lost during a move.

use super::{Stage, Transition};
use crate::scheduler::graph::Action;
use std::collections::{BTreeMap, BTreeSet};

/// What a transition has done to connections so far.
#[derive(Clone, Debug, Default)]
pub(super) struct Routes {
    /// By remote node: the last action that was sent to open its connection, and the member that got it.
    opened: BTreeMap<String, (u32, String)>,
    /// Actions that count as in flight, but have not been sent.
    deferred: BTreeSet<u32>,
}

impl Action {
    /// The remote node, if this is one of these operations on its connection.
    fn on_connection(&self, tasks: [&str; 2]) -> Option<&str> {
        let connection = self.primitive.as_ref().filter(|primitive| primitive.is_connection())?;
        tasks.contains(&self.element.operation.as_str()).then_some(&connection.id)
    }

    fn fences(&self, node: &str) -> bool {
        self.element.operation == "stonith" && self.element.node.as_ref().is_some_and(|place| place.name == node)
    }

    /// The remote node to which a member passes it on.
    fn routed_to(&self) -> Option<&str> {
        self.element.router.as_ref().and(self.element.node.as_ref()).map(|place| place.name.as_str())
    }
}

impl Transition {
    /// Which of the fired actions, and of those deferred before, are to be sent now.
    ///
    /// A connection migrates or stops when the actions that use it have ended. While it is being opened, actions on
    /// its node wait, and then go through the member that has opened it.
    ///
    /// `holder` names the present member that has the connection to a remote node. While that member is being fenced,
    /// the connection is not started elsewhere: the member would live to report the takeover as a failure.
    pub(in crate::coordinator) fn route<'p>(
        &mut self,
        fired: &[u32],
        holder: impl Fn(&str) -> Option<&'p str>,
    ) -> Vec<u32> {
        let earlier = std::mem::take(&mut self.routes.deferred).into_iter().filter(|&id| self.is_in_flight(id));
        let mut due: Vec<u32> = earlier.chain(fired.iter().copied()).collect();
        due.iter().for_each(|&id| self.route_connection(id, &holder));
        due.iter().for_each(|&id| self.route_operation(id));
        due.retain(|&id| !self.is_deferred(id));
        due
    }

    /// Leaves the deferred actions to the next plan, except notifications. Call it together with an abort.
    pub(in crate::coordinator) fn hold_back_deferred(&mut self) {
        for id in std::mem::take(&mut self.routes.deferred) {
            if self.action(id).is_some_and(|action| action.element.operation == "notify") {
                self.routes.deferred.insert(id);
            } else if let Some(at) = self.end(id, Stage::HeldBack) {
                self.states[at].executed = false;
                self.counts.held_back += 1;
                self.routes.opened.retain(|_, (opening, _)| *opening != id);
            }
        }
    }

    /// Whether an action in flight has not been sent yet.
    pub(in crate::coordinator) fn is_deferred(&self, id: u32) -> bool {
        self.routes.deferred.contains(&id)
    }

    fn route_connection<'p>(&mut self, id: u32, holder: impl Fn(&str) -> Option<&'p str>) {
        let Some(action) = self.action(id) else { return };
        let is_used = |node| self.in_flight().any(|other| other.routed_to() == Some(node));
        let is_old = |node: &&str| !self.routes.opened.contains_key(*node);
        if action.on_connection(["migrate_from", "stop"]).filter(is_old).is_some_and(is_used) {
            self.routes.deferred.insert(id);
        } else if let Some((node, member)) = action.on_connection(["start", "migrate_from"]).zip(action.receiver()) {
            let (node, member) = (node.to_owned(), member.to_owned());
            if holder(&node).is_some_and(|holder| self.in_flight().any(|other| other.fences(holder))) {
                self.routes.deferred.insert(id);
            }
            self.routes.opened.insert(node, (id, member));
        }
    }

    fn route_operation(&mut self, id: u32) {
        let Some(&at) = self.by_action.get(&id) else { return };
        let node = self.synapses[at].action.routed_to();
        let Some((opening, member)) = node.and_then(|node| self.routes.opened.get(node)).cloned() else { return };
        self.synapses[at].action.element.router = Some(member);
        if self.is_in_flight(opening) {
            self.routes.deferred.insert(id);
        }
    }
}
