//! The resource list: primitives, groups, bundles [SM-9].

use super::text::{Report, bracketed};
use super::{clones, elements, grouped, names::result_text, scope::View};
use crate::scheduler::model::{
    Kind, Model, NodeFlags, NodeIx, Replica, ResourceFlags, ResourceIx, Role, Symbol, Task, sym,
};

/// Writes the resource list [SM-9.1].
pub(super) fn section(m: &Model, view: View<'_>, report: &mut Report) {
    if let Some(tree) = report.tree() {
        return elements::resources(m, view, tree);
    }
    let title = match (view.by_node, view.inactive) {
        (true, _) => "Inactive Resources",
        (false, true) => "Full List of Resources",
        (false, false) => "Active Resources",
    };
    report.open(title);
    let start = report.length();
    items(m, view, report);
    if report.length() == start {
        report.item(match (view.by_node, view.inactive) {
            (true, _) => "No inactive resources",
            (false, true) => "No resources",
            (false, false) => "No active resources",
        });
    }
    report.close();
}

/// Writes the items of that list.
pub(super) fn items(m: &Model, view: View<'_>, report: &mut Report) {
    // Resources that are not grouped by node are shown in full.
    let counted = |r: ResourceIx| view.brief && !view.by_node && m[r].is_primitive();
    if view.brief && !view.by_node {
        let primitives: Vec<ResourceIx> = m.top.iter().copied().filter(|&r| counted(r) && !is_gone(m, r)).collect();
        grouped::brief(m, &primitives, view, None, view.inactive, report);
    }
    for &r in m.top.iter().filter(|&&r| !counted(r) && is_listed(m, r, view)) {
        resource(m, r, view, report);
    }
}

/// Whether a resource is no longer configured and not active.
fn is_gone(m: &Model, r: ResourceIx) -> bool {
    m[r].is(ResourceFlags::REMOVED) && !m.is_active(r, true)
}

/// Whether a resource of the top level is shown, if it was selected [SM-9.1, TD-5.4].
pub(super) fn is_listed(m: &Model, r: ResourceIx, view: View<'_>) -> bool {
    if is_gone(m, r) {
        return false;
    }
    if view.by_node {
        return !m.is_active(r, true);
    }
    (view.inactive || m.is_active(r, false)) && !view.is_elsewhere(m, r)
}

/// Writes one resource with everything below it that was selected.
pub(super) fn resource(m: &Model, r: ResourceIx, view: View<'_>, report: &mut Report) {
    if !view.passes(m, r, true) {
        return;
    }
    match m[r].kind() {
        Kind::Primitive => {
            if view.detail || !m[r].is(ResourceFlags::INTERNAL) {
                let shown = shown_node(m, r);
                report.item(primitive(m, r, displayed_id(m, r), shown, view));
            }
        }
        Kind::Group => group(m, r, view, report),
        Kind::Clone => clones::clone(m, r, view, report),
        Kind::Bundle => bundle(m, r, view, report),
    }
}

/// The id without the number of an anonymous instance [SM-1.2].
#[must_use]
pub fn displayed_id(m: &Model, r: ResourceIx) -> &str {
    m.text(if m[r].is(ResourceFlags::UNIQUE) { m[r].id } else { m[r].xml_id })
}

/// The node that a primitive's line shows.
fn shown_node(m: &Model, r: ResourceIx) -> Option<NodeIx> {
    if m[r].active.len() > 1 {
        return None;
    }
    m.current_node(r).or_else(|| m[r].pending.map(|(_, node)| node)).or(m[r].lock_node)
}

pub(super) fn pending_word(task: Task) -> Option<&'static str> {
    match task {
        Task::Start => Some("Starting"),
        Task::Stop => Some("Stopping"),
        Task::MigrateTo | Task::MigrateFrom => Some("Migrating"),
        Task::Promote => Some("Promoting"),
        Task::Demote => Some("Demoting"),
        _ => None,
    }
}

fn is_promotable(m: &Model, r: ResourceIx) -> bool {
    m[m.top(r)].is(ResourceFlags::PROMOTABLE)
}

/// The displayed role of a primitive. A promotable one is shown as unpromoted instead of started.
pub(super) fn shown_role(m: &Model, r: ResourceIx) -> Role {
    match m[r].role {
        Role::Started if is_promotable(m, r) => Role::Unpromoted,
        role => role,
    }
}

/// The line of a primitive under the name `id`, shown on `node` [SM-9.3].
pub(super) fn primitive(m: &Model, r: ResourceIx, id: &str, node: Option<NodeIx>, view: View<'_>) -> String {
    let node = node.filter(|_| view.places);
    let resource = &m[r];
    let promotable = is_promotable(m, r);
    let role = shown_role(m, r);
    let mut text = format!("{id}\t({}):\t", agent(m, r));
    if resource.is(ResourceFlags::REMOVED) {
        text.push_str(" ORPHANED");
    }
    if resource.is(ResourceFlags::FAILED) {
        text.push_str(" FAILED");
        if role == Role::Promoted {
            text.push_str(" Promoted");
        }
    } else {
        let pending = resource.pending.filter(|_| view.pending).and_then(|(task, _)| pending_word(task));
        text.push(' ');
        text.push_str(pending.unwrap_or(role.text()));
    }
    if let Some(node) = node {
        text.push(' ');
        text.push_str(m.node_name(node));
    }
    if role == Role::Stopped
        && let Some(rc) = masked_probe_failure(m, r, node)
    {
        text.push_str(&format!(" ({}) ", result_text(rc)));
    }
    let flags = flags(m, r, node, view, promotable);
    if !flags.is_empty() {
        text.push_str(&format!(" ({})", flags.join(", ")));
    }
    let several = resource.active.len() > 1;
    let description = if several { view.described() } else { view }.description(m, r);
    text.extend(description.map(|description| format!(" ({description})")));
    if several && !view.by_node && view.places {
        text.push(' ');
        text.push_str(&bracketed(resource.active.iter().map(|&n| m.node_name(n))));
    }
    text
}

/// `class:provider:type`; only the class `ocf` has providers.
#[must_use]
pub fn agent(m: &Model, r: ResourceIx) -> String {
    let text = |s: Option<Symbol>| s.map_or("", |s| m.text(s));
    let (class, provider, agent) = (text(m[r].class), text(m[r].provider), text(m[r].agent));
    if class.eq_ignore_ascii_case("ocf") { format!("{class}:{provider}:{agent}") } else { format!("{class}:{agent}") }
}

fn flags(m: &Model, r: ResourceIx, node: Option<NodeIx>, view: View<'_>, promotable: bool) -> Vec<String> {
    let resource = &m[r];
    let mut flags = Vec::new();
    if node.is_some_and(|n| !m[n].online() && m[n].is(NodeFlags::UNCLEAN)) {
        flags.push("UNCLEAN".to_owned());
    }
    if node.is_some() && node == resource.lock_node {
        flags.push("LOCKED".to_owned());
    }
    if view.pending && resource.pending.is_some_and(|(task, _)| task == Task::Monitor) {
        flags.push("Monitoring".to_owned());
    }
    if let Some(value) = m.meta(r, sym::TARGET_ROLE) {
        match Role::parse(value) {
            Some(Role::Stopped) => flags.push("disabled".to_owned()),
            Some(Role::Unpromoted) if promotable => flags.push(format!("target-role:{value}")),
            _ => {}
        }
    }
    if resource.is(ResourceFlags::BLOCKED) {
        flags.push("blocked".to_owned());
    } else if let Some(word) = unmanaged_word(m, r) {
        flags.push(word.to_owned());
    }
    if resource.is(ResourceFlags::IGNORE_FAILURE) {
        flags.push("failure ignored".to_owned());
    }
    flags
}

/// `maintenance` or `unmanaged`, if the resource is either.
pub(super) fn unmanaged_word(m: &Model, r: ResourceIx) -> Option<&'static str> {
    if m[r].is(ResourceFlags::MAINTENANCE) {
        Some("maintenance")
    } else if m[r].is(ResourceFlags::MANAGED) {
        None
    } else {
        Some("unmanaged")
    }
}

/// Whether the target role keeps a resource stopped or unpromoted [SM-3.2].
pub(super) fn is_disabled(m: &Model, r: ResourceIx) -> bool {
    match m.meta(r, sym::TARGET_ROLE).and_then(Role::parse) {
        Some(Role::Stopped) => true,
        Some(Role::Unpromoted) => m[m.top(r)].is(ResourceFlags::PROMOTABLE),
        _ => false,
    }
}

/// The result of a failed probe that counts as "not running" [SM-9.7].
pub(super) fn masked_probe_failure(m: &Model, r: ResourceIx, node: Option<NodeIx>) -> Option<i32> {
    let mut wanted = m[r].xml_id;
    let mut at = Some(r);
    while let Some(ancestor) = at {
        if m[ancestor].kind() == Kind::Clone {
            wanted = m[ancestor].children.first().map_or(wanted, |&c| m[c].xml_id);
        }
        at = m[ancestor].parent;
    }
    let wanted = m.text(wanted);
    m.failed.iter().find_map(|failed| {
        let entry = &m[failed.entry];
        let rc = entry.rc?;
        let masked = entry.task == Some(Task::Monitor)
            && entry.interval_ms == 0
            && (rc == 5 || rc == 2 || entry.status == Some(7));
        // Observed with Pacemaker: entries that do not name their node are ignored.
        let on = entry.on_node?;
        let here = node.is_none_or(|n| m.text(on).eq_ignore_ascii_case(m.node_name(n)));
        let named = entry.key.is_some_and(|k| m.text(k).strip_suffix("_monitor_0") == Some(wanted));
        (masked && here && named).then_some(rc)
    })
}

/// Attributes between parentheses, or nothing.
pub(super) fn in_parentheses(attributes: &[&str]) -> String {
    if attributes.is_empty() { String::new() } else { format!(" ({})", attributes.join(", ")) }
}

/// The members of a group that are shown. A member that was selected by its own name is shown even if it is not active
/// [TD-5.4].
pub(super) fn shown_members(m: &Model, r: ResourceIx, view: View<'_>) -> Vec<ResourceIx> {
    let named = view.names_exactly(m, r);
    let is_shown = |&c: &ResourceIx| {
        let asked = !view.has_all_resources() && view.passes(m, c, false);
        asked || (named && (view.inactive || m.is_active(c, false)))
    };
    m[r].children.iter().copied().filter(is_shown).collect()
}

/// [SM-9.4]
fn group(m: &Model, r: ResourceIx, view: View<'_>, report: &mut Report) {
    let mut attributes = Vec::new();
    let members = &m[r].children;
    let inactive = members.iter().filter(|&&c| !m.is_active(c, true)).count();
    let count;
    if m.is_active(r, false) && inactive > 0 && !view.inactive {
        count = format!("{inactive} member{} inactive", if inactive == 1 { "" } else { "s" });
        attributes.push(count.as_str());
    }
    if is_disabled(m, r) {
        attributes.push("disabled");
    }
    attributes.extend(unmanaged_word(m, r));
    let shown = shown_members(m, r, view);
    if shown.is_empty() {
        return;
    }
    report.open(&format!("Resource Group: {}{}{}", m.id(r), in_parentheses(&attributes), description(m, r, view)));
    if view.brief {
        grouped::brief(m, members, view, None, true, report);
        return report.close();
    }
    for member in shown {
        resource(m, member, view.whole(), report);
    }
    report.close();
}

/// The replicas of a bundle that are shown, each with its parts that are shown [TD-5.4].
pub(super) fn shown_replicas<'m>(m: &'m Model, r: ResourceIx, view: View<'_>) -> Vec<(&'m Replica, Vec<ResourceIx>)> {
    let whole = view.names(m, r);
    let replicas = m[r].bundle().map_or(&[][..], |state| &state.replicas).iter();
    let here = replicas.filter(|replica| !view.is_elsewhere(m, replica.container));
    let parts = here.map(|replica| (replica, replica.parts().filter(|&part| view.passes(m, part, whole)).collect()));
    parts.filter(|(_, parts): &(_, Vec<_>)| !parts.is_empty()).collect()
}

/// [SM-9.6]
fn bundle(m: &Model, r: ResourceIx, view: View<'_>, report: &mut Report) {
    let Some(state) = m[r].bundle() else { return };
    let shown = shown_replicas(m, r, view);
    if shown.is_empty() && !state.replicas.is_empty() {
        return;
    }
    let set = if state.replicas.len() > 1 { " set" } else { "" };
    let image = state.image.map_or("", |i| m.text(i));
    let unique = if m[r].is(ResourceFlags::UNIQUE) { " (unique)" } else { "" };
    let managed = unmanaged_word(m, r).map_or(String::new(), |word| format!(" ({word})"));
    let description = description(m, r, view);
    report.open(&format!("Container bundle{set}: {} [{image}]{unique}{description}{managed}", m.id(r)));
    for (replica, parts) in shown {
        if view.detail || !view.names(m, r) {
            // One level deeper, even if the replica has no line of its own.
            report.open_bare((state.replicas.len() > 1).then(|| format!("Replica[{}]", replica.number)));
            let view = view.whole().with(|display| display.detail = true);
            parts.into_iter().for_each(|part| resource(m, part, view, report));
            report.close();
            continue;
        }
        let mut id = displayed_id(m, replica.connection.unwrap_or(replica.container)).to_owned();
        if let Some(address) = replica.address {
            id.push_str(&format!(" ({})", m.text(address)));
        }
        let shown = replica.child.unwrap_or(replica.container);
        let node = if m[shown].active.len() > 1 { None } else { m.current_node(replica.container) };
        report.item(primitive(m, shown, &id, node, view));
    }
    report.close();
}

/// The configured description of a resource, if descriptions are shown.
pub(super) fn description(m: &Model, r: ResourceIx, view: View<'_>) -> String {
    view.description(m, r).map_or(String::new(), |text| format!(" ({text})"))
}
