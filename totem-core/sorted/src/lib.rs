//! An ordered map and set for the private state of Metronome's crates, which behave as `BTreeMap` and `BTreeSet`.
//!
//! ```
//! use sorted_runs::SortedMap;
//!
//! let mut votes = SortedMap::from([(3, 1), (1, 1)]);
//! *votes.entry(1).or_default() += 1;
//! assert_eq!(format!("{votes:?}"), "{1: 2, 3: 1}");
//! ```
//!
//! The engine has some hundred pairs of key and value types. The standard library's tree is compiled anew for each, and
//! again in every crate that drops a value with such a tree inside. These types are a fraction of that code, and
//! [`Arrange`] is the same for sorting. [`Outlined`] has the destructor of any large value compiled once.
//!
//! Entries lie in sorted vectors, the runs, which follow each other in a vector of their own. A look-up is two binary
//! searches. A change moves the entries of one run, of which there are at most 64; a run that is split, joined or
//! emptied also moves the list of runs, 24 bytes for each. So they serve large maps, too, which the crates with one
//! flat vector (`litemap`) do not.
//!
//! They have only the methods that the engine calls. Public signatures of the other crates have the standard library's
//! types, never these.

mod arrange;
mod iter;
pub mod map;
mod outlined;
pub mod set;
#[cfg(test)]
mod tests;

pub use arrange::Arrange;
pub use map::SortedMap;
pub use outlined::Outlined;
pub use set::SortedSet;
