//! What holds for every action that starts, whatever the graph and the results are.

use super::{ElementKind, Stage, Step, Transition};

impl Transition {
    pub(super) fn assert_may_start(&self, i: usize) {
        let Step { priority, action, .. } = &self.synapses[i];
        let (state, key) = (&self.states[i], &action.element.key);
        debug_assert_eq!(state.waiting, 0, "{key} starts before its inputs are confirmed");
        debug_assert_eq!(state.stage, Stage::Ready, "{key} starts although it was withdrawn");
        debug_assert!(!self.in_flight.contains(&i), "{key} starts twice");
        if action.element.kind != ElementKind::Pseudo {
            // Only an abort without exemptions raises this priority.
            debug_assert!(*priority >= self.connection_priority, "{key} starts after an abort");
            debug_assert!(!self.superseded || action.element.operation == "notify", "{key} is of a superseded plan");
        }
    }
}
