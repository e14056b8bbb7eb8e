//! What a controller reads from the configuration ([CT-1.7]).

use super::ControllerOptions;
use super::alert_targets::AlertTargets;
use super::options::properties;
use crate::scheduler::config::cluster_option;
use crate::scheduler::{prepare, sources};
use cib_core::rules::{Context, DateTime, is_true, parse_milliseconds};
use cib_core::xml::{Document, XmlNode};
use std::collections::BTreeSet;

/// The configuration as it was read last. Only the `read_` functions change it.
#[derive(Clone, Debug)]
pub(super) struct Settings {
    /// The text from which options and alerts were read.
    source: Option<String>,
    options: ControllerOptions,
    alerts: AlertTargets,
    has_cluster_name: bool,
    /// The option `concurrent-transitions`.
    concurrent_transitions: bool,
    /// Whether `no-quorum-policy` has ever been `fence` or `suicide`.
    panics_without_quorum: bool,
    fences_by_watchdog: bool,
    fences_by_storage: bool,
    limits_discovery: bool,
    remote_hosts: BTreeSet<String>,
}

impl Default for Settings {
    fn default() -> Self {
        Settings {
            source: None,
            options: ControllerOptions::default(),
            alerts: AlertTargets::default(),
            has_cluster_name: false,
            concurrent_transitions: true,
            panics_without_quorum: false,
            fences_by_watchdog: false,
            fences_by_storage: false,
            limits_discovery: false,
            remote_hosts: BTreeSet::new(),
        }
    }
}

impl Settings {
    /// Reads `crm_config` and `alerts`, unless they are unchanged. `at` is the moment for rules.
    pub(super) fn read_options(&mut self, cib: &Document, at: DateTime) {
        let source = sources::text(cib, |section| matches!(section, "crm_config" | "alerts"));
        if source.is_some() && source == self.source {
            return;
        }
        // Older schemas have other names for some options. A document that cannot be upgraded cannot be scheduled
        // either.
        let prepared = prepare(cib.clone()).ok();
        let cib = prepared.as_ref().unwrap_or(cib);
        (self.options, self.has_cluster_name) = ControllerOptions::read_at(cib, at);
        let values = properties(cib, at);
        let option = |name| cluster_option(name, |name| values.get(name).copied());
        self.concurrent_transitions = is_true(Some(option("concurrent-transitions")));
        self.fences_by_watchdog = !matches!(parse_milliseconds(option("fencing-watchdog-timeout")), Ok(0));
        self.panics_without_quorum |= self.options.fence_without_quorum;
        self.alerts = AlertTargets::read(cib, &Context::at(at));
        self.source = source.filter(|_| prepared.is_some());
    }

    pub(super) fn read_constraints(&mut self, cib: &Document) {
        let mut all = section(cib, "constraints").flat_map(|it| cib.children(it));
        self.limits_discovery = all.any(|it| cib.attr(it, "resource-discovery").is_some_and(|mode| mode != "always"));
    }

    pub(super) fn read_resources(&mut self, cib: &Document) {
        let names_unfencing = |it: XmlNode| {
            matches!(cib.attr(it, "name"), Some("provides" | "requires"))
                && cib.attr(it, "value").is_some_and(|value| value.eq_ignore_ascii_case("unfencing"))
        };
        let sections = section(cib, "resources").chain(section(cib, "rsc_defaults"));
        self.fences_by_storage = sections
            .flat_map(|all| cib.descendants(all))
            .any(|it| names_unfencing(it) || matches!(cib.attr(it, "type"), Some("fence_scsi" | "fence_mpath")));
        let resources = section(cib, "resources").flat_map(|all| cib.descendants(all));
        let connections = resources.filter(|&it| cib.name(it) == "primitive" && cib.attr(it, "type") == Some("remote"));
        self.remote_hosts = connections.filter_map(|it| cib.id(it)).map(str::to_owned).collect();
    }

    pub(super) fn has_remote_host(&self, name: &str) -> bool {
        self.remote_hosts.contains(name)
    }

    pub(super) fn options(&self) -> &ControllerOptions {
        &self.options
    }

    pub(super) fn alerts(&self) -> &AlertTargets {
        &self.alerts
    }

    pub(super) fn has_cluster_name(&self) -> bool {
        self.has_cluster_name
    }

    pub(super) fn allows_concurrency(&self) -> bool {
        self.concurrent_transitions
    }

    /// Whether a node with a watchdog resets itself when it loses quorum. Once set, that stays ([CT-7.6]).
    pub(super) fn panics_without_quorum(&self) -> bool {
        debug_assert!(self.panics_without_quorum || !self.options.fence_without_quorum);
        self.panics_without_quorum
    }

    /// Whether a fence device only cuts its target off from storage.
    pub(super) fn fences_by_storage(&self) -> bool {
        self.fences_by_storage
    }

    /// Whether a node may still be up after it was fenced.
    pub(super) fn is_fencing_survivable(&self) -> bool {
        self.fences_by_watchdog || self.fences_by_storage
    }

    /// Whether a constraint keeps some resource from being probed somewhere.
    pub(super) fn limits_discovery(&self) -> bool {
        self.limits_discovery
    }
}

fn section(cib: &Document, name: &str) -> impl Iterator<Item = XmlNode> + use<> {
    cib.path(cib.root(), &["configuration", name]).into_iter()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn storage_fencing_is_recognised_in_all_its_forms() {
        for (section, name, value, expected) in [
            ("resources", "provides", "Unfencing", true),
            ("resources", "requires", "unfencing", true),
            ("rsc_defaults", "requires", "unfencing", true),
            ("resources", "requires", "fencing", false),
        ] {
            let pair = format!("<meta_attributes><nvpair name='{name}' value='{value}'/></meta_attributes>");
            let cib = format!("<cib><configuration><{section}>{pair}</{section}></configuration></cib>");
            let mut settings = Settings::default();
            settings.read_resources(&Document::parse(&cib).unwrap());
            assert_eq!(settings.fences_by_storage(), expected, "{cib}");
        }
    }
}
