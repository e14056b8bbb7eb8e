//! Fencing. This file configures the fencer: devices, topology, node attributes.

pub mod feeder;

pub(crate) mod requests;
pub(crate) mod results;
pub mod sbd;
pub(crate) mod target;

use crate::Services;
use crate::cib::{levels, node_attributes, without_histories};
use crate::watchdog::Watchdog;
use policy_core::scheduler::fencing;
use std::time::Duration;

/// The fence devices that this node may use, as read last.
#[derive(Clone, Debug, Default)]
pub(crate) struct Devices {
    /// The text they were read from, if the result depends on nothing else.
    sources: Option<String>,
    found: Vec<fencing::Device>,
}

impl Services {
    /// Gives the fencer the current configuration.
    pub(crate) fn configure_fencer(&mut self, now: Duration) {
        self.configure_devices(now);
        let doc = self.replica.cib().document();
        let levels = levels(doc);
        let attributes = node_attributes(doc);
        self.fencer.set_node_attributes(attributes);
        if let Err(error) = self.fencer.set_topology(levels) {
            self.warn(error.to_string());
        }
        self.with_watchdog(now, Watchdog::review);
        self.update_failure_detection();
    }

    /// Tells the fencer which devices this node may use. Their rules may depend on the time and on attributes that are
    /// not part of the configuration, so this is done again whenever the devices are about to be used.
    pub(crate) fn configure_devices(&mut self, now: Duration) {
        let sources = fencing::sources(self.cib());
        if sources.is_none() || sources != self.devices.sources {
            // If the configuration cannot be read, the known devices stay: they may still be able to fence.
            let Ok(cib) = policy_core::prepare(without_histories(self.cib())) else { return };
            let Ok(found) = fencing::devices(&cib, &self.config.name, &self.context(now).scheduling()) else { return };
            self.devices = Devices { sources, found };
        }
        let found = &self.devices.found;
        self.fencer
            .configure_devices(now, found.iter().map(|d| (d.id.as_str(), d.agent.as_str(), d.parameters.clone())));
    }

    /// Whether no other node could run a fence device, so that this one may fence itself.
    pub(crate) fn is_only_fencer(&self) -> bool {
        self.fencers().into_iter().all(|id| id == self.config.id)
    }

    /// The longest time the ring takes to notice that a member is gone and to form without it [TM-8.8, TM-8.9].
    pub(crate) fn detection_bound(&self) -> Duration {
        let timers = &self.config.totem.totem.timers;
        timers.token + 2 * timers.consensus
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cib_core::xml::Document;

    #[test]
    fn a_recorded_failure_takes_no_device_from_a_node() {
        let cib = Document::parse(
            "<cib have-quorum='1'><configuration><nodes><node id='1' uname='n1'/></nodes>
             <resources><primitive id='power' class='stonith' type='fence_x'/></resources></configuration>
             <status><node_state id='1' uname='n1' in_ccm='true' crmd='online' join='member' expected='member'>
             <lrm id='1'><lrm_resources><lrm_resource id='power' class='stonith' type='fence_x'>
             <lrm_rsc_op id='power_last_0' operation='start' interval='0' call-id='1' op-status='0' rc-code='5'
               transition-key='1:1:0:u'/></lrm_resource></lrm_resources></lrm></node_state></status></cib>",
        )
        .unwrap();
        let count = |cib| fencing::devices(cib, "n1", &policy_core::Options::at(0)).unwrap().len();
        let stripped = without_histories(&cib);
        assert_eq!((count(&cib), count(&stripped)), (0, 1));
    }
}
