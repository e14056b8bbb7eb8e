//! Refuses new resources that are unsafe for reasons which the CIB does not show.

use crate::history::{Period, read_record};
use crate::resource_agents::{metadata, places};
use crate::{ClientError, NodeClient};
use agents::fencer::Addressing;
use agents::process::Places;
use agents::standard::{AgentName, Metadata, Standard};
use cib_core::xml::Document;
use harness_node::risks::units::{LimitedUnit, RECORD};
use harness_node::risks::{Fault, added_without_target};
use policy_core::Options;

/// The fence devices to which a change leaves no target, by the meta-data of the agents in these `places`.
pub fn devices_without_target(places: &Places, before: &Document, after: &Document) -> Vec<Fault> {
    let addressing = |agent: &str| {
        // A legacy plugin runs in a wrapper, which passes the target on.
        let agent = places.fence_dir.join(agent).is_file().then(|| AgentName::plain(Standard::Stonith, agent))?;
        Some(Addressing::from(&Metadata::parse(&metadata(places, &agent).ok()?).ok()?))
    };
    added_without_target(&addressing, before, after)
}

impl NodeClient {
    /// Checks the resources of a change.
    ///
    /// # Errors
    /// A fence device lacks a target, or a unit is enabled. The text says what to do.
    #[doc(hidden)]
    pub fn check_resources(&self, before: &Document, after: &Document) -> Result<(), ClientError> {
        let faults = Vec::from_iter(devices_without_target(&places(), before, after).iter().map(Fault::to_string));
        if faults.is_empty() { self.check_units(before, after) } else { Err(ClientError::Refused(faults.join("\n"))) }
    }

    /// Checks the units that a change adds, or that it no longer runs on all nodes. A member that cannot be asked, such
    /// as one of an older release, does not prevent the change.
    fn check_units(&self, before: &Document, after: &Document) -> Result<(), ClientError> {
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
