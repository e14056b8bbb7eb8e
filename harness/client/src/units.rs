//! Refuses a new resource whose systemd unit is enabled on a member or a remote host.

use crate::history::{Period, read_record};
use crate::{ClientError, NodeClient};
use cib_core::xml::Document;
use harness_node::risks::units::{LimitedUnit, RECORD};
use policy_core::Options;

impl NodeClient {
    /// Checks the units that a change adds, or that it no longer runs on all nodes. A member that cannot be asked, such
    /// as one of an older release, does not prevent the change.
    ///
    /// # Errors
    /// One is enabled. The text has the commands that disable it.
    #[doc(hidden)]
    pub fn check_units(&self, before: &Document, after: &Document) -> Result<(), ClientError> {
        let options = Options::at(crate::clock::local_now().epoch_seconds());
        let mut added = LimitedUnit::all(after, &options);
        if !added.is_empty() {
            added = &added - &LimitedUnit::all(before, &options);
        }
        let mut problems = Vec::new();
        for node in if added.is_empty() { Vec::new() } else { self.status()?.online } {
            let record = read_record(self, &node, RECORD, Period::default()).ok();
            let enabled = record.and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default();
            problems.extend(added.iter().flat_map(|it| it.problems(&enabled)));
        }
        if problems.is_empty() { Ok(()) } else { Err(ClientError::Refused(problems.join("\n"))) }
    }
}
