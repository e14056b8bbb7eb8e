//! Looks at intervals for resources whose units are enabled on this machine or its remote hosts, for the status.

use super::Driver;
use agents::process::Places;
use harness_node::risks::units::{ByMachine, LimitedUnit};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// An administrator or a package can enable a unit at any time.
pub(crate) const INTERVAL: Duration = Duration::from_secs(10);

/// Finds the enabled units of a node and of its remote hosts.
#[derive(Clone, Debug)]
pub struct UnitSource {
    node: String,
    places: Arc<Places>,
    hosts: Arc<ByMachine>,
}

impl UnitSource {
    pub(super) fn new(node: &str, places: &Places) -> UnitSource {
        UnitSource { node: node.to_owned(), places: Arc::new(places.clone()), hosts: Arc::default() }
    }

    /// Blocks on the disk.
    pub(super) fn read(&self) -> ByMachine {
        let mut all = (*self.hosts).clone();
        all.insert(self.node.clone(), self.places.enabled_units());
        all
    }
}

#[derive(Default)]
pub(super) struct EnabledUnits {
    /// The epochs of the configuration at the last look.
    epochs: Option<(i64, i64)>,
    /// When to look again although that has not changed.
    pub(super) due: Option<Duration>,
    /// The result of the look that is in progress.
    problems: Option<oneshot::Receiver<Vec<String>>>,
}

impl EnabledUnits {
    /// The problems that the next look finds.
    pub(super) async fn next(&mut self) -> Option<Vec<String>> {
        let problems = self.problems.as_mut()?.await;
        self.problems = None;
        problems.ok()
    }
}

impl Driver<'_> {
    pub(super) fn look_for_enabled_units(&mut self) {
        let (now, (admin_epoch, epoch, _), units) = (self.clock.now(), self.node.cib_version(), &mut self.units);
        let Some(source) = &mut self.beside.record_paths.units else { return };
        let hosts = self.node.enabled_units_of_hosts();
        if units.due.take_if(|due| *due <= now).is_some() || !Arc::ptr_eq(hosts, &source.hosts) {
            (units.epochs, source.hosts) = (None, hosts.clone());
        }
        if units.problems.is_some() || units.epochs.replace((admin_epoch, epoch)) == Some((admin_epoch, epoch)) {
            return;
        }
        let has_no_systemd = source.places.unit_dirs.is_empty() && hosts.is_empty();
        if has_no_systemd || !LimitedUnit::may_be_in(self.node.cib()) {
            return self.feed(|node, now| node.report_enabled_units(now, &[]));
        }
        let (tell, problems) = oneshot::channel();
        (units.problems, units.due) = (Some(problems), Some(now + INTERVAL));
        let (source, snapshot) = (source.clone(), self.node.snapshot(now));
        self.workers.act(move || {
            let enabled = source.read();
            // The node may have ended.
            let _ = tell.send(snapshot.limited_units().iter().flat_map(|it| it.problems(&enabled)).collect());
        });
    }
}
