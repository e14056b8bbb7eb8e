//! What a driver can read of the services.

use super::Services;
use agents::fencer;
use cib_core::patch::Patch;
use cib_core::xml::Document;
use policy_core::coordinator::attributes::Attribute;
use policy_core::coordinator::controller::{self, State};
use std::collections::BTreeMap;

/// The state of a node.
#[derive(Clone, Debug)]
pub struct Status {
    /// The node's controller.
    pub controller: controller::Status,
    /// The ring: representative and sequence.
    pub ring: String,
    /// Whether its partition has quorum.
    pub quorate: bool,
}

impl Services {
    /// Id of the node.
    pub fn id(&self) -> u32 {
        self.config.id
    }

    /// The node's name.
    pub fn name(&self) -> &str {
        &self.config.name
    }

    /// Ids and names of all nodes of the configuration.
    pub fn names(&self) -> &BTreeMap<u32, String> {
        self.membership.names()
    }

    /// The node's current state.
    pub fn status(&self) -> Status {
        Status {
            controller: self.controller.status(),
            ring: self.ring().to_owned(),
            quorate: self.membership.is_quorate(),
        }
    }

    pub(crate) fn is_quorate(&self) -> bool {
        self.membership.is_quorate()
    }

    /// Whether this node is the coordinator.
    pub fn is_dc(&self) -> bool {
        self.controller.is_dc()
    }

    /// The state of the controller.
    pub fn state(&self) -> State {
        self.controller.state()
    }

    /// The current ring: representative and sequence.
    pub fn ring(&self) -> &str {
        self.membership.ring_text()
    }

    /// Ids of the nodes in its ring.
    pub fn members(&self) -> &[u32] {
        self.membership.members()
    }

    /// Ids of the nodes in its process group, ascending.
    pub fn group(&self) -> &[u32] {
        self.membership.group()
    }

    /// The node's copy of the CIB.
    pub fn cib(&self) -> &Document {
        self.replica.cib().document()
    }

    /// The version of the local CIB: `admin_epoch`, `epoch`, `num_updates`.
    pub fn cib_version(&self) -> (i64, i64, i64) {
        self.last_context().cib_version()
    }

    /// How often the local CIB has changed since the node started.
    pub fn cib_changes(&self) -> u64 {
        self.cib_changes
    }

    /// The last change of its copy, if a request has made it and the node is [observed](crate::NodeConfig::observed).
    pub fn last_patch(&self) -> Option<&Patch> {
        self.last_patch.as_ref()
    }

    /// Iteration count: the number of inputs so far that reached the services. While it is unchanged, so is all visible
    /// state except the ring's timers.
    pub fn iterations(&self) -> u64 {
        self.iterations
    }

    /// Whether the local CIB is known to equal that of all members.
    pub fn cib_is_synchronized(&self) -> bool {
        self.last_context().cib_is_synchronized()
    }

    /// The digest of the local CIB.
    pub fn cib_digest(&self) -> String {
        self.replica.cib().digest()
    }

    /// The node attributes that this node knows.
    pub fn attributes(&self) -> &BTreeMap<String, Attribute> {
        self.attributes.status()
    }

    /// The state of the fencer.
    pub fn fencing(&self) -> fencer::Status {
        self.fencer.status()
    }
}
