//! Turns order constraints into relations between actions, and propagates their effects until nothing changes.

mod apply;
mod blocking;
mod collective;
mod constraints;
mod invalid;
mod members;
mod pair;
mod probes;
mod propagate;
mod relate;
mod tickets;

use crate::scheduler::model::Model;

pub(crate) use collective::{is_interleaved, recompute, subject};
pub(crate) use constraints::unpack_order;
pub(crate) use relate::{anti_colocation, order};
pub(crate) use tickets::unpack_ticket;

/// Turns constraints into relations, and propagates their effects [OR-6] [OR-7].
pub(crate) fn apply(m: &mut Model) {
    apply::apply_constraints(m);
    propagate::propagate(m);
    invalid::disable_invalid(m);
}
