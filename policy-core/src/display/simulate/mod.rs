//! Simulates a graph on a copy of the CIB, with injected changes.
//!
//! [`try_inject`] makes the changes that a tester wants: nodes come and go, tickets are granted, operations fail.
//! [`execute`] then carries out the actions of a graph one after the other, each with its expected result unless a
//! failure was requested, and writes the results into the status section. It changes nothing outside the document.

mod action;
mod declare;
mod execute;
mod inject;
mod key;
mod record;
mod state;

pub use execute::{Failure, execute, execute_compact};
pub use inject::{InjectError, Injections, try_inject};
pub use key::{OperationKey, parse_key};
pub(crate) use state::{Agent, CLASSES, Target};

use crate::scheduler::model::{Document, Element};
use rustc_hash::FxHashMap;
use smallvec::SmallVec;

/// The history elements of one node state, by their ids.
type Histories = FxHashMap<Box<str>, SmallVec<Element, 1>>;

/// A copy of the CIB that is being changed.
pub struct Copy<'a> {
    /// The document.
    pub cib: &'a mut Document,
    /// The real time, in seconds since the epoch, for what is recorded.
    pub clock: i64,
    /// Whether nodes that are not configured are added to the configuration, which is so if some node was brought
    /// online.
    pub add_nodes: bool,
    /// An index of the histories of each node state that was used so far.
    histories: FxHashMap<Element, Histories>,
}

impl<'a> Copy<'a> {
    /// A copy at this real time (seconds since the epoch) that does or does not add nodes to the configuration.
    #[must_use]
    pub fn new(cib: &'a mut Document, clock: i64, add_nodes: bool) -> Self {
        Self { cib, clock, add_nodes, histories: FxHashMap::default() }
    }
}

impl Copy<'_> {
    /// The status section, which is created if there is none.
    fn status(&mut self) -> Element {
        let root = self.cib.root();
        match self.cib.child(root, "status") {
            Some(status) => status,
            None => self.cib.append(root, "status"),
        }
    }

    /// Raises the version for a change of the configuration.
    fn reconfigured(&mut self) {
        let root = self.cib.root();
        let epoch = self.cib.attr(root, "epoch").and_then(cib_core::rules::parse_integer).unwrap_or(0);
        self.cib.set_attr(root, "epoch", &epoch.saturating_add(1).to_string());
        self.cib.set_attr(root, "num_updates", "0");
    }

    /// Raises the version for a change of the status.
    fn changed(&mut self) {
        let root = self.cib.root();
        let updates = self.cib.attr(root, "num_updates").and_then(cib_core::rules::parse_integer).unwrap_or(0);
        self.cib.set_attr(root, "num_updates", &updates.saturating_add(1).to_string());
    }
}
