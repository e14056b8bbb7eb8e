//! Tests of `totem_core::ring`. They are in this crate because they need its checker, `evs`.

mod ring;
