//! Configures the fencer: devices, topology, node attributes.

use crate::cib::fencing::Topology;
use crate::cib::without_histories;
use crate::context::Context;
use crate::fencing::Fencing;
use agents::fencer::Fencer;
use policy_core::scheduler::fencing;

/// The fence devices that this node may use, as read last.
#[derive(Clone, Debug, Default)]
pub(super) struct Devices {
    /// The text they were read from, if the result depends on nothing else.
    sources: Option<String>,
    found: Vec<fencing::Device>,
}

impl Fencing {
    /// Gives the fencer the current configuration.
    pub(crate) fn configure(&mut self, cx: &Context<'_>, fencer: &mut Fencer) {
        self.configure_devices(cx, fencer);
        let Topology { levels, nodes } = Topology::of(cx.cib());
        fencer.set_node_attributes(nodes);
        if let Err(error) = fencer.set_topology(levels) {
            self.outbox.warn(error.to_string());
        }
    }

    /// Tells the fencer which devices this node may use. Their rules may depend on the time and on attributes that are
    /// not part of the configuration, so this is done again whenever the devices are about to be used.
    pub(crate) fn configure_devices(&mut self, cx: &Context<'_>, fencer: &mut Fencer) {
        let sources = fencing::sources(cx.cib());
        if sources.is_none() || sources != self.devices.sources {
            // If the configuration cannot be read, the known devices stay: they may still be able to fence.
            let Ok(cib) = policy_core::prepare(without_histories(cx.cib())) else { return };
            let Ok(found) = fencing::devices(&cib, &cx.config.name, &cx.scheduling()) else { return };
            self.devices = Devices { sources, found };
        }
        let found = &self.devices.found;
        fencer.configure_devices(cx.now, found.iter().map(|d| (d.id.as_str(), d.agent.as_str(), d.parameters.clone())));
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
