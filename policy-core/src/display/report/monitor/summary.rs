//! The head of the display [SM-12.2, SM-12.3].

use super::Monitor;
use crate::display::report::failures::{c_time, instances};
use crate::display::report::names::node_label;
use crate::display::report::scope::Scope;
use crate::display::report::text::Report;
use crate::scheduler::model::{Document, Model, NodeFlags, QuorumPolicy};

/// Lines of the summary.
#[derive(Clone, Copy, Debug)]
#[allow(clippy::struct_excessive_bools)]
pub struct Summary {
    /// The messaging layer.
    pub stack: bool,
    /// The designated coordinator.
    pub dc: bool,
    /// The current time, and the last change of the configuration.
    pub times: bool,
    /// Numbers of nodes and resources.
    pub counts: bool,
    /// Cluster options.
    pub options: bool,
}

impl Summary {
    /// All lines or none.
    #[must_use]
    pub fn all(on: bool) -> Self {
        Self { stack: on, dc: on, times: on, counts: on, options: on }
    }
}

impl Default for Summary {
    fn default() -> Self {
        Self { stack: true, dc: true, times: true, counts: true, options: false }
    }
}

/// Writes the summary; false if it is empty.
pub(super) fn section(
    m: &Model,
    cib: &Document,
    what: &Monitor,
    scope: &Scope,
    clock: i64,
    report: &mut Report,
) -> bool {
    let wanted = what.summary;
    // A missing coordinator is always reported.
    let dc = wanted.dc || m.dc.is_none();
    if !(wanted.stack || dc || wanted.times || wanted.counts || wanted.options) {
        return false;
    }
    report.open_as("summary", "Cluster Summary");
    if wanted.stack {
        let stack = option(m, "cluster-infrastructure").unwrap_or("unknown");
        // Monitoring programs search for these words.
        let (state, running) = match scope.origin {
            Some(_) => (Some("running"), " (Pacemaker is running)"),
            None => (None, ""),
        };
        report
            .tell("stack", format_args!("Stack: {stack}{running}"))
            .with("type", stack)
            .maybe("pacemakerd-state", state);
    }
    if dc {
        coordinator(m, what, report);
    }
    if wanted.times {
        let now = c_time(m, clock);
        let origin = scope.origin.as_ref();
        let on = origin.map_or(String::new(), |origin| format!(" on {origin}"));
        report.tell("last_update", format_args!("Last updated: {now}{on}")).with("time", &now).maybe("origin", origin);
        last_change(cib, report);
    }
    if wanted.counts {
        counts(m, report);
    }
    if wanted.options {
        options(m, report);
    }
    report.close();
    true
}

/// A cluster property that the scheduler does not use.
fn option<'m>(m: &'m Model, name: &str) -> Option<&'m str> {
    let doc = &m.config;
    let sets = doc.path(doc.root(), &["configuration", "crm_config"])?;
    let pairs = doc.children_named(sets, "cluster_property_set").flat_map(|set| doc.children_named(set, "nvpair"));
    pairs.filter(|&pair| doc.attr(pair, "name") == Some(name)).find_map(|pair| doc.attr(pair, "value"))
}

fn coordinator(m: &Model, what: &Monitor, report: &mut Report) {
    let Some(dc) = m.dc else {
        report.tell("current_dc", "Current DC: NONE").with("present", false);
        return;
    };
    let version = option(m, "dc-version");
    let mixed = has_mixed_versions(m);
    let text = format!(
        "Current DC: {} (version {}) - {}partition {} quorum",
        node_label(m, dc, what.display),
        version.unwrap_or("unknown"),
        if mixed { "MIXED-VERSION " } else { "" },
        if m.quorate { "with" } else { "WITHOUT" }
    );
    report
        .tell("current_dc", text)
        .with("present", true)
        .with("version", version.unwrap_or_default())
        .with("name", m.node_name(dc))
        .with("id", m.text(m[dc].id))
        .with("with_quorum", m.quorate)
        .with("mixed_version", mixed);
}

/// The feature set that a node reports.
pub(in crate::display::report) fn feature_set(m: &Model, node: crate::scheduler::model::NodeIx) -> &str {
    m.attribute(node, "#feature-set").unwrap_or("<3.15.1")
}

fn has_mixed_versions(m: &Model) -> bool {
    let up = m.nodes_in_order().filter(|&n| !m[n].is_remote_type() && m[n].online() && m[n].is(NodeFlags::EXPECTED_UP));
    let sets: Vec<&str> = up.map(|n| feature_set(m, n)).collect();
    sets.array_windows().any(|[a, b]| a != b)
}

/// There are two blanks after the colon, as in all Pacemaker releases.
fn last_change(cib: &Document, report: &mut Report) {
    let get = |name: &str| cib.attr(cib.root(), name).filter(|value| !value.is_empty());
    let time = get("cib-last-written").unwrap_or_default();
    let [user, client, origin] = ["update-user", "update-client", "update-origin"].map(get);
    let mut line = format!("Last change:  {time}");
    for (word, value) in [("by", user), ("via", client), ("on", origin)] {
        line.extend(value.map(|value| format!(" {word} {value}")));
    }
    report
        .tell("last_change", line)
        .with("time", time)
        .with("user", user.unwrap_or_default())
        .with("client", client.unwrap_or_default())
        .with("origin", origin.unwrap_or_default());
}

fn counts(m: &Model, report: &mut Report) {
    let (all, disabled, blocked) = instances(m);
    let plural = |count: usize| if count == 1 { "" } else { "s" };
    let note = match (disabled, blocked) {
        (0, 0) => String::new(),
        (disabled, 0) => format!(" ({disabled} DISABLED)"),
        (0, blocked) => format!(" ({blocked} BLOCKED from further action due to failure)"),
        _ => format!(" ({disabled} DISABLED, {blocked} BLOCKED from further action due to failure)"),
    };
    let nodes = m.nodes.len();
    report.tell("nodes_configured", format_args!("{nodes} node{} configured", plural(nodes))).with("number", nodes);
    report
        .tell("resources_configured", format_args!("{all} resource instance{} configured{note}", plural(all)))
        .with("number", all)
        .with("disabled", disabled)
        .with("blocked", blocked);
}

fn options(m: &Model, report: &mut Report) {
    let options = &m.options;
    let (policy, value) = match options.no_quorum_policy {
        QuorumPolicy::Freeze => ("Freeze resources", "freeze"),
        QuorumPolicy::Stop => ("Stop ALL resources", "stop"),
        QuorumPolicy::Demote => ("Demote promotable resources and stop all other resources", "demote"),
        QuorumPolicy::Ignore => ("Ignore", "ignore"),
        QuorumPolicy::Fence => ("Fence nodes in partition", "fence"),
    };
    if let Some(tree) = report.tree() {
        tree.leaf("cluster_options")
            .with("fencing-enabled", options.fencing_enabled)
            .with("fencing-timeout-ms", options.fencing_timeout_ms)
            .with("symmetric-cluster", options.symmetric_cluster)
            .with("no-quorum-policy", value)
            .with("maintenance-mode", options.maintenance_mode)
            .with("stop-all-resources", options.stop_all_resources)
            .with("priority-fencing-delay-ms", options.priority_fencing_delay_ms)
            // The older names of the first two.
            .with("stonith-enabled", options.fencing_enabled)
            .with("stonith-timeout-ms", options.fencing_timeout_ms);
    }
    let fencing = if options.fencing_enabled { "enabled" } else { "disabled" };
    report.item(format_args!("Fencing of failed nodes {fencing}"));
    let symmetry = if options.symmetric_cluster { "symmetric" } else { "asymmetric" };
    report.item(format_args!("Cluster is {symmetry}"));
    report.item(format_args!("No quorum policy: {policy}"));
}

/// Writes a notice if the cluster takes no action.
pub(super) fn maintenance(m: &Model, report: &mut Report) -> bool {
    let (title, text) = if m.options.maintenance_mode {
        (
            "              *** Resource management is DISABLED ***",
            "  The cluster will not attempt to start, stop or recover services",
        )
    } else if m.options.stop_all_resources {
        ("    *** Resource management is DISABLED ***", "  The cluster will keep all resources stopped")
    } else {
        return false;
    };
    report.blank();
    report.info(title);
    report.info(text);
    true
}
