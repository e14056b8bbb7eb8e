//! The other units that a start or stop acts on (systemd.unit(5), "Mapping of unit properties to their inverses").
//!
//! The job of a unit may end long before the jobs that it has caused. Debian's `postgresql.service`, for example, is
//! empty, and its servers are instances with `PartOf=`. They are found by their dependencies and not by their jobs, so
//! a process that has not seen the stop finds them too.

use super::bus::{Bus, BusError, UnitStatus, unless_refused};
use super::is_active;
use super::ordering::CLUSTER;
use std::collections::BTreeSet;
use zbus::OwnedObjectPath;

/// The dependencies along which a stop propagates.
const STOPS: &[&str] = &["ConsistsOf", "PropagatesStopTo", "BoundBy", "RequiredBy", "RequisiteOf"];
/// Those of them that do not keep a unit with `StopWhenUnneeded=` running.
const CONTAINS: &[&str] = &["ConsistsOf", "PropagatesStopTo"];
/// The dependencies along which a start propagates.
const STARTS: &[&str] = &["Requires", "BindsTo", "Wants", "Upholds"];
/// Those of them that a unit cannot do without.
const NEEDS: &[&str] = &["Requires", "BindsTo"];
/// These lead to most units of the machine.
const BOOT: [&str; 3] = ["sysinit.target", "basic.target", "multi-user.target"];

type Names = BTreeSet<String>;

/// What has happened to the resource's own unit.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Event {
    Started,
    Stopped,
    /// It is inactive, and systemd may never have stopped the others.
    FoundInactive,
}

/// A related unit that is not yet as it should be.
pub(super) struct Unfinished {
    /// Whether systemd is still working on it.
    pub(super) is_changing: bool,
    pub(super) reason: String,
}

/// The units that are related to the unit of a resource.
pub(super) struct Related {
    event: Event,
    /// Its stop stops them.
    stopped: Names,
    /// Its start starts them.
    started: Names,
    /// All whose jobs count.
    watched: Names,
}

impl Related {
    pub(super) async fn find(bus: &Bus, unit: &OwnedObjectPath, event: Event) -> Result<Related, BusError> {
        let (stopped, started) = (reachable(bus, unit, STOPS).await?, reachable(bus, unit, STARTS).await?);
        let mut watched = stopped.clone();
        for name in started.difference(&stopped) {
            if let Some(path) = bus.load_related(name).await?
                && bus.stops_when_unneeded(&path).await?
            {
                watched.insert(name.clone());
                watched.append(&mut reachable(bus, &path, CONTAINS).await?);
            }
        }
        if event == Event::Started {
            // A unit that is merely wanted, such as a backup, is no part of the service, and its job may take hours.
            watched.retain(|name| started.contains(name));
            if !started.is_empty() {
                watched.append(&mut reachable(bus, unit, NEEDS).await?);
            }
            watched.extend(bus.dependencies(unit, &["Conflicts", "ConflictedBy"]).await?);
        }
        // A target runs nothing, and at shutdown its job may wait for this very process.
        watched.retain(|name| !name.ends_with(".target"));
        Ok(Related { event, stopped, started, watched })
    }

    /// Stops the parts that a stop has missed: systemd does not propagate it through a unit that is already inactive.
    pub(super) async fn stop_missed_parts(&self, bus: &Bus) -> Result<(), BusError> {
        for unit in bus.statuses(self.stopped.intersection(&self.started).map(String::as_str).collect()).await? {
            let is_up = is_active(&unit.state) || unit.state == "activating";
            if unit.job.as_ref().map_or(is_up, |job| job != "stop") {
                // One that refuses stays unfinished.
                unless_refused(bus.job("StopUnit", &unit.name).await)?;
            }
        }
        Ok(())
    }

    /// One of them that is unfinished, preferably one that is still changing.
    pub(super) async fn unfinished(&self, bus: &Bus, of: &str) -> Result<Option<Unfinished>, BusError> {
        let units = bus.statuses(self.watched.iter().map(String::as_str).collect()).await?;
        let found = |is_changing, UnitStatus { name, .. }: &UnitStatus, what: String| {
            let reason = format!("{name}, which goes with {of}, {what} (systemctl status {name})");
            Ok(Some(Unfinished { is_changing, reason }))
        };
        if let Some(unit) = units.iter().find(|unit| self.is_changing(unit)) {
            let what = unit.job.as_ref().map_or_else(|| format!("is {}", unit.state), |job| format!("has a {job} job"));
            return found(true, unit, what);
        }
        for unit in units.iter().filter(|unit| self.event != Event::Started && self.stopped.contains(&unit.name)) {
            let is_up = is_active(&unit.state) || unit.state == "activating";
            if is_up && !self.is_part(unit) {
                continue;
            }
            if is_up && (self.event == Event::Stopped || unit.name.ends_with(".mount")) {
                return found(false, unit, format!("is still {}", unit.state));
            }
            if let Some(process) = bus.survivor(&unit.name, &unit.path, &unit.state).await? {
                return found(false, unit, format!("still runs process {process}"));
            }
        }
        Ok(None)
    }

    fn is_changing(&self, unit: &UnitStatus) -> bool {
        if self.event == Event::Started {
            return unit.job.is_some();
        }
        let is_stopping = unit.job.as_deref() == Some("stop") || unit.state == "deactivating";
        is_stopping || (self.is_part(unit) && (unit.job.is_some() || unit.state == "activating"))
    }

    /// Whether it both starts and stops with the resource. Others may run on: a start elsewhere would not double them.
    fn is_part(&self, unit: &UnitStatus) -> bool {
        self.stopped.contains(&unit.name) && self.started.contains(&unit.name)
    }
}

/// The other units that these dependencies lead to, directly or not.
async fn reachable(bus: &Bus, from: &OwnedObjectPath, kinds: &[&str]) -> Result<Names, BusError> {
    let (mut found, mut queue) = (Names::new(), vec![from.clone()]);
    while let Some(unit) = queue.pop() {
        for name in bus.dependencies(&unit, kinds).await? {
            // The cluster's own service cannot stop before this operation has ended.
            let is_skipped = BOOT.contains(&&*name) || CLUSTER.contains(&&*name) || name == "system.slice";
            if !is_skipped
                && !found.contains(&name)
                && let Some(path) = bus.load_related(&name).await?.filter(|path| path != from)
            {
                found.insert(name);
                queue.push(path);
            }
        }
    }
    Ok(found)
}
