//! Fencing and watchdogs. This file configures the fencer: devices, topology, node attributes.

pub mod feeder;
pub(crate) mod promises;
pub(crate) mod requests;
pub(crate) mod results;
pub mod sbd;
pub(crate) mod target;
pub(crate) mod watchdog;

use crate::Services;
use agents::fencer::{Level, LevelTarget};
use cib_core::xml::{Document, XmlNode};
use policy_core::scheduler::fencing;
use std::collections::BTreeMap;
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
        self.rely_on_watchdogs(now);
        self.update_failure_detection();
    }

    /// Tells the fencer which devices this node may use. Their rules may depend on the time and on attributes that are
    /// not part of the configuration, so this is done again whenever the devices are about to be used.
    pub(crate) fn configure_devices(&mut self, now: Duration) {
        let sources = fencing::sources(self.cib());
        if sources.is_none() || sources != self.devices.sources {
            // If the configuration cannot be read, the known devices stay: they may still be able to fence.
            let Ok(cib) = policy_core::prepare(without_histories(self.cib())) else { return };
            let Ok(found) = fencing::devices(&cib, &self.config.name, &self.scheduling(now)) else { return };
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

/// Operation histories are most of a large CIB, and do not decide which devices a node may use.
pub(crate) fn without_histories(cib: &Document) -> Document {
    let mut copy = cib.clone();
    let states = cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children(status));
    states.flat_map(|state| cib.children_named(state, "lrm")).for_each(|history| copy.remove(history));
    copy
}

fn pairs<'d>(doc: &'d Document, owner: XmlNode, set: &'d str) -> impl Iterator<Item = (&'d str, &'d str)> {
    doc.children_named(owner, set)
        .flat_map(move |s| doc.children_named(s, "nvpair"))
        .filter_map(|p| Some((doc.attr(p, "name")?, doc.attr(p, "value")?)))
}

pub(crate) fn value<'d>(doc: &'d Document, owner: XmlNode, set: &'d str, name: &str) -> Option<&'d str> {
    pairs(doc, owner, set).find(|(n, _)| *n == name).map(|(_, v)| v)
}

pub(crate) fn option<'d>(doc: &'d Document, names: &[&str]) -> Option<&'d str> {
    let config = doc.path(doc.root(), &["configuration", "crm_config"])?;
    names.iter().find_map(|name| value(doc, config, "cluster_property_set", name))
}

/// Fencing levels in document order; those that cannot be read are left out.
pub(crate) fn levels(doc: &Document) -> Vec<Level> {
    let Some(top) = doc.path(doc.root(), &["configuration", "fencing-topology"]) else { return Vec::new() };
    doc.children_named(top, "fencing-level")
        .filter_map(|n| {
            let target = match (doc.attr(n, "target"), doc.attr(n, "target-pattern"), doc.attr(n, "target-attribute")) {
                (Some(name), ..) => LevelTarget::Name(name.to_owned()),
                (_, Some(pattern), _) => LevelTarget::Pattern(pattern.to_owned()),
                (_, _, Some(name)) => {
                    LevelTarget::Attribute { name: name.to_owned(), value: doc.attr(n, "target-value")?.to_owned() }
                }
                _ => return None,
            };
            let devices = doc.attr(n, "devices")?.split(',').map(|d| d.trim().to_owned()).collect();
            Some(Level { index: doc.attr(n, "index")?.parse().ok()?, target, devices })
        })
        .collect()
}

pub(crate) fn node_attributes(doc: &Document) -> BTreeMap<String, BTreeMap<String, String>> {
    let Some(top) = doc.path(doc.root(), &["configuration", "nodes"]) else { return BTreeMap::new() };
    doc.children_named(top, "node")
        .filter_map(|n| {
            let attributes = pairs(doc, n, "instance_attributes").map(|(n, v)| (n.to_owned(), v.to_owned())).collect();
            Some((doc.attr(n, "uname")?.to_owned(), attributes))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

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
