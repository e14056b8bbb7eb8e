//! Released items that this crate no longer uses. Each is re-exported at its released path.

use crate::display::report::{Monitor, Report};
use crate::display::simulate::{Copy, Injections, try_inject};
use crate::scheduler::model::{Model, NodeIx, ResourceIx};
use crate::scheduler::placement::banned_by_failures;

/// The released name of the queries of placement.
pub mod look {
    pub use crate::scheduler::placement::queries::*;
}

/// Calls [`try_inject`], and returns its error as text.
#[deprecated(note = "use `try_inject`, which has a typed error")]
pub fn inject(copy: &mut Copy<'_>, model: &Model, what: &Injections, report: &mut Report) -> Result<(), String> {
    try_inject(copy, model, what, report).map_err(|error| error.to_string())
}

impl Monitor {
    /// Calls [`Self::select_sections`], and returns its error as text.
    #[deprecated(note = "use `select_sections`, which has a typed error")]
    pub fn select(&mut self, words: &str, on: bool) -> Result<(), String> {
        self.select_sections(words, on).map_err(|error| error.name)
    }
}

impl Model {
    /// The resource to keep away from a node because its migration threshold was reached there [ST-15.4]: itself, or
    /// its outermost ancestor if it is not unique.
    pub fn threshold_reached(&mut self, r: ResourceIx, node: NodeIx) -> Option<ResourceIx> {
        if self[r].is_primitive() { banned_by_failures(self, r, node) } else { None }
    }
}
