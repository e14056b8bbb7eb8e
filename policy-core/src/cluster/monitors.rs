//! The monitors of services: those that calls declare, and the default ones.

use super::ClusterError;
use super::configuration::duration_text;
use super::error::require;
use super::names::{clone_around, within};
use super::settings::Sets;
use cib_core::cib::pairs;
use cib_core::rules::{is_true, parse_interval};
use cib_core::{Document, XmlNode};
use std::time::Duration;

const DEFAULT_INTERVAL: Duration = Duration::from_secs(10);
/// The `description` of a default monitor.
const DEFAULT: &str = "default";

fn monitors(cib: &Document, service: XmlNode) -> Vec<XmlNode> {
    let operations = cib.children_named(service, "operations").flat_map(|all| cib.children(all));
    operations.filter(|&op| cib.attr(op, "name") == Some("monitor") && !interval(cib, op).is_zero()).collect()
}

fn interval(cib: &Document, op: XmlNode) -> Duration {
    Duration::from_millis(cib.attr(op, "interval").and_then(|text| parse_interval(text).ok()).unwrap_or(0).into())
}

fn is_default(cib: &Document, op: XmlNode) -> bool {
    cib.attr(op, "description") == Some(DEFAULT)
}

/// Whether a monitor is for the promoted role, or else for a service that merely runs.
fn has_role(cib: &Document, op: XmlNode, promoted: bool) -> bool {
    match cib.attr(op, "role") {
        Some("Promoted" | "Master") => promoted,
        Some("Stopped") => false,
        _ => !promoted,
    }
}

fn is_promotable(cib: &Document, service: XmlNode) -> bool {
    let settings = clone_around(cib, service).map(|clone| pairs::named(cib, clone, "meta_attributes", "promotable"));
    settings.into_iter().flatten().any(|pair| is_true(cib.attr(pair, "value")))
}

/// The services that have a default monitor.
pub(super) fn services_with_default(cib: &Document) -> Vec<String> {
    let services = within(cib, "resources").filter(|&n| monitors(cib, n).into_iter().any(|op| is_default(cib, op)));
    services.filter_map(|n| cib.id(n)).map(str::to_owned).collect()
}

pub(super) fn is_monitored(cib: &Document, service: XmlNode) -> bool {
    !monitors(cib, service).is_empty()
}

/// Removes the default monitors of a service. [`Sets::add_default_monitors`] gives their timeout to the next ones.
pub(super) fn remove_defaults(cib: &mut Document, service: XmlNode) -> Option<String> {
    let defaults = Vec::from_iter(monitors(cib, service).into_iter().filter(|&op| is_default(cib, op)));
    let timeout = defaults.iter().find_map(|&op| cib.attr(op, "timeout")).map(str::to_owned);
    defaults.into_iter().for_each(|op| cib.remove(op));
    timeout
}

impl Sets<'_> {
    /// Sets the interval of a service's monitor for one role; zero turns it off.
    pub(super) fn monitor(&mut self, name: &str, every: Duration, promoted: bool) -> Result<(), ClusterError> {
        let service = self.names.resource(name)?;
        require(self.cib.name(service) == "primitive", name, "a single service")?;
        let is_valid = every.is_zero() || (1..=i32::MAX as u128).contains(&every.as_millis());
        require(is_valid, &format!("{every:?}"), "an interval from a millisecond to 24 days")?;
        let cib = &*self.cib;
        let all = monitors(cib, service);
        let same = all.iter().copied().find(|&op| interval(cib, op).as_millis() == every.as_millis());
        let earlier = same.into_iter().chain(all.iter().copied()).find(|&op| has_role(cib, op, promoted));
        let op = match earlier {
            Some(op) => op,
            None => self.add_monitor(service, promoted),
        };
        self.cib.remove_attr(op, "description");
        if every.is_zero() {
            if interval(self.cib, op).is_zero() {
                self.set_interval(service, op, self.free_interval(service));
            }
            self.cib.set_attr(op, "enabled", "false");
            return Ok(());
        }
        self.cib.remove_attr(op, "enabled");
        // Monitors are told apart by their intervals, so a default one gives way.
        if let Some(other) = same.filter(|&other| other != op && is_default(self.cib, other)) {
            self.set_interval(service, other, self.free_interval(service));
        }
        if same != Some(op) {
            self.set_interval(service, op, every);
        }
        Ok(())
    }

    /// Refuses two monitors of a service with one interval.
    pub(super) fn check_monitors(&self, name: &str) -> Result<(), ClusterError> {
        let mut intervals =
            Vec::from_iter(monitors(self.cib, self.names.resource(name)?).into_iter().map(|op| interval(self.cib, op)));
        intervals.sort();
        let Some(&[every, _]) = intervals.array_windows().find(|[a, b]| a == b) else { return Ok(()) };
        require(false, &duration_text(every), &format!("free: '{name}' already has a monitor with that interval"))
    }

    /// Adds a monitor for each role of a service that has none. Fence devices get none.
    pub(super) fn add_default_monitors(&mut self, name: &str, timeout: Option<&str>) {
        let Ok(service) = self.names.resource(name) else { return };
        if self.cib.name(service) != "primitive" || self.cib.attr(service, "class") == Some("stonith") {
            return;
        }
        for promoted in [false].into_iter().chain(is_promotable(self.cib, service).then_some(true)) {
            if !monitors(self.cib, service).into_iter().any(|op| has_role(self.cib, op, promoted)) {
                let op = self.add_monitor(service, promoted);
                self.cib.set_attr(op, "description", DEFAULT);
                timeout.into_iter().for_each(|timeout| self.cib.set_attr(op, "timeout", timeout));
                self.set_interval(service, op, self.free_interval(service));
            }
        }
    }

    /// A monitor without an interval, with the timeout of the service's other monitors.
    fn add_monitor(&mut self, service: XmlNode, promoted: bool) -> XmlNode {
        let cib = &mut *self.cib;
        let all = cib.child(service, "operations").unwrap_or_else(|| cib.append(service, "operations"));
        let mut others = cib.children(all).filter(|&op| cib.attr(op, "name") == Some("monitor"));
        let timeout = others.find_map(|op| cib.attr(op, "timeout")).map(str::to_owned);
        let op = cib.append_with(all, "op", &[("name", "monitor")]);
        promoted.then(|| cib.set_attr(op, "role", "Promoted"));
        cib.set_attr(op, "interval", "0s");
        timeout.iter().for_each(|timeout| cib.set_attr(op, "timeout", timeout));
        op
    }

    fn set_interval(&mut self, service: XmlNode, op: XmlNode, every: Duration) {
        let every = duration_text(every);
        self.cib.set_attr(op, "interval", &every);
        self.identify(op, &format!("{}-monitor-{every}", self.cib.id(service).unwrap_or_default()));
    }

    /// The default interval, or the next whole second that no monitor of the service has.
    fn free_interval(&self, service: XmlNode) -> Duration {
        let taken = Vec::from_iter(monitors(self.cib, service).into_iter().map(|op| interval(self.cib, op)));
        let mut candidates = (0..).map(|seconds| DEFAULT_INTERVAL + Duration::from_secs(seconds));
        candidates.find(|every| !taken.contains(every)).unwrap_or(DEFAULT_INTERVAL)
    }
}
