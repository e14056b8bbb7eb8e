//! Replicated state machines. All but [`Fleet::replicated`](crate::Fleet::replicated) run as a [`task`].

pub(crate) mod checkpoint;
pub(crate) mod queues;
pub(crate) mod replicated;
pub(crate) mod task;
pub(crate) mod typed;
