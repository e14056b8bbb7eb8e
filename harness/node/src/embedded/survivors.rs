//! Stores what may be active on this machine, and decides whether that can have outlived the node's last process.
//!
//! It can, unless the boot id has changed or the machine has been fenced since ([OW-9]). Without the second proof, a
//! service that can be neither probed nor stopped would have its machine fenced after every boot.

use super::storage::RING;
use crate::inventory::{self, Resource};
use crate::storage::INVENTORY_FILE;
use crate::{NodeError, Services, Stored};
use agents::fencer::OperationId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// More than the history of a fencer holds.
const MAX_FENCINGS: usize = 1000;

/// The content of [`INVENTORY_FILE`].
#[derive(Default, Serialize, Deserialize)]
struct StoredInventory {
    /// The boot of the machine in which it was written, if the driver names that.
    boot: Option<String>,
    resources: BTreeMap<String, Resource>,
    /// The fencings of this node before it was written, the latest last; `None` if those are not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    fencings: Option<Vec<OperationId>>,
}

pub(super) struct Survivors {
    /// The boot of the last process, and of this one.
    earlier_boot: Option<String>,
    boot: Option<String>,
    fencings: Option<Vec<OperationId>>,
    /// Whether a fencing that is missing in `fencings` has ended the inherited resources.
    awaits_fencings: bool,
    /// The iteration of the services at the last review.
    reviewed: u64,
}

impl Survivors {
    /// Passes the stored entries to the services.
    pub(super) fn restore(stored: &Stored, services: &mut Services) -> Result<Survivors, NodeError> {
        let StoredInventory { boot, resources, fencings } =
            stored.file(INVENTORY_FILE).map_err(|_| NodeError::UnreadableValue(RING.to_owned()))?;
        let awaits_fencings = fencings.is_some() && !resources.is_empty();
        services.inherit(resources);
        // A single machine has nobody to tell it of its fencing, and nobody who could start its services again.
        if !services.has_other_machines() {
            services.note_survival(false);
        }
        Ok(Survivors { earlier_boot: boot, boot: None, fencings, awaits_fencings, reviewed: 0 })
    }

    pub(super) fn set_boot_id(&mut self, services: &mut Services, id: &str) {
        // An id that could not be read proves nothing.
        if id.trim().is_empty() {
            return;
        }
        if let Some(earlier) = self.earlier_boot.take().filter(|earlier| !earlier.trim().is_empty()) {
            services.note_survival(earlier.trim() == id.trim());
            self.awaits_fencings = false;
        }
        self.boot = Some(id.to_owned());
        self.store(services);
    }

    /// Looks for new fencings of this node, and stores what has changed.
    pub(super) fn review(&mut self, services: &mut Services) {
        let is_new_iteration = std::mem::replace(&mut self.reviewed, services.iterations()) != services.iterations();
        let has_learnt = is_new_iteration && self.follow_fencings(services);
        if services.take_inventory_changes() || has_learnt {
            self.store(services);
        }
    }

    /// Returns whether `fencings` has changed.
    fn follow_fencings(&mut self, services: &mut Services) -> bool {
        // By then the node has the histories of the others, for which it has asked when it met them.
        let is_first = self.fencings.is_none() && services.is_quorate() && services.last_context().has_coordinator();
        if is_first {
            self.fencings = Some(Vec::new());
        }
        let Some(known) = &mut self.fencings else { return false };
        let new = Vec::from_iter(services.own_fencings().filter(|id| !known.contains(id)).cloned());
        if new.is_empty() {
            return is_first;
        }
        known.extend(new);
        known.drain(..known.len().saturating_sub(MAX_FENCINGS));
        if std::mem::take(&mut self.awaits_fencings) {
            services.note_survival(false);
        }
        true
    }

    fn store(&self, services: &mut Services) {
        let (boot, fencings) = (self.boot.clone(), self.fencings.clone());
        let resources = inventory::resources(services.inventory());
        services.store_file(INVENTORY_FILE, &StoredInventory { boot, resources, fencings });
    }
}
