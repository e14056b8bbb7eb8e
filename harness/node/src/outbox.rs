//! The queue in which a component leaves its outputs and events.

use crate::{Event, EventOr, NodeEvent};
use std::collections::VecDeque;

/// The outputs of a component, in batches: one for each input.
///
/// Carrying out an output may give the same component another input. The batch of that input goes before the rest of
/// the earlier one, as it would if the component made the calls itself.
#[derive(Clone, Debug)]
pub(crate) struct Outbox<T> {
    queue: VecDeque<EventOr<T>>,
    /// How many outputs at the back belong to no batch yet.
    fresh: usize,
}

impl<T> Default for Outbox<T> {
    fn default() -> Self {
        Outbox { queue: VecDeque::new(), fresh: 0 }
    }
}

impl<T> Outbox<T> {
    pub(crate) fn push(&mut self, output: T) {
        self.queue.push_back(EventOr::Output(output));
        self.fresh += 1;
    }

    pub(crate) fn emit(&mut self, event: impl Into<NodeEvent>) {
        self.queue.push_back(EventOr::Event(event.into()));
        self.fresh += 1;
    }

    /// Logs a problem that needs no action.
    pub(crate) fn warn(&mut self, text: String) {
        self.emit(Event::Warning(text));
    }

    /// Logs a problem on which an administrator has to act.
    pub(crate) fn call_attention(&mut self, text: impl ToString) {
        self.emit(NodeEvent::Attention(text.to_string()));
    }

    /// Moves the outputs of the last input to the front, and returns their number.
    pub(crate) fn begin_batch(&mut self) -> usize {
        self.queue.rotate_right(self.fresh);
        std::mem::take(&mut self.fresh)
    }

    pub(crate) fn pop(&mut self) -> Option<EventOr<T>> {
        debug_assert_eq!(self.fresh, 0, "the outputs of each input are routed before anything else");
        self.queue.pop_front()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Takes the outputs, and drops the events.
    #[cfg(test)]
    pub(crate) fn take(&mut self) -> Vec<T> {
        std::mem::take(self).queue.into_iter().filter_map(|it| it.or_log(drop)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_outputs_of_a_nested_input_go_first() {
        let mut outbox = Outbox::default();
        ["first", "last"].into_iter().for_each(|it| outbox.push(it));
        assert_eq!(outbox.begin_batch(), 2);
        std::assert_matches!(outbox.pop(), Some(EventOr::Output("first")));
        outbox.push("nested");
        assert_eq!(outbox.begin_batch(), 1);
        assert_eq!(outbox.take(), ["nested", "last"]);
    }
}
