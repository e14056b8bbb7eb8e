//! Finds the cluster's services before which a unit can be ordered without a cycle [RA-5.4].
//!
//! systemd breaks a cycle at shutdown by dropping one of its jobs, which may be the stop of the node.

use super::bus::{Bus, BusError, unless_refused};
use zbus::OwnedObjectPath;

/// The names that the service of a node or a remote host may have.
pub(super) const CLUSTER: [&str; 4] =
    ["metronome.service", "pacemaker.service", "pacemaker_remote.service", "metronome-remote.service"];
/// The most units that are examined for each of them.
const MAX_UNITS: usize = 256;

/// Those of [`CLUSTER`] that the unit is not ordered after, as `dlm.service` is after `corosync.service`.
pub(super) async fn successors(bus: &Bus, unit: &OwnedObjectPath) -> Result<Vec<&'static str>, BusError> {
    let after = bus.names(unit, "After").await?;
    let mut found = Vec::new();
    for service in CLUSTER {
        if after.is_empty() || !precedes(bus, service, &after).await? {
            found.push(service);
        }
    }
    Ok(found)
}

/// Whether a service is one of `units`, or ordered before one, directly or not.
async fn precedes(bus: &Bus, service: &str, units: &[String]) -> Result<bool, BusError> {
    let Some(path) = unless_refused(bus.loaded(service).await)? else { return Ok(false) };
    let mut later = vec![bus.property(&path, "Id").await?];
    for next in 0..MAX_UNITS {
        let Some(name) = later.get(next) else { break };
        if units.contains(name) {
            return Ok(true);
        }
        if let Some(path) = unless_refused(bus.loaded(name).await)? {
            let mut more = bus.names(&path, "Before").await?;
            more.retain(|name| !later.contains(name));
            later.append(&mut more);
        }
    }
    Ok(false)
}
