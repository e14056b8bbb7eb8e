//! Shows where a resource runs, and why it does not run [TR-5.8, TR-5.10].

use super::{Call, Subject};
use crate::failure::Failure;
use cib_core::xml::XmlNode as Element;
use policy_core::scheduler::model::{HealthStrategy, Kind, Model, NodeIx, ResourceFlags, ResourceIx, Role, sym};

/// The nodes where a resource is active, and whether it is promoted there. A clone, or the common name of its
/// instances, means all of them.
pub(crate) fn nodes_of(m: &Model, resource: ResourceIx, name: &str) -> Vec<(NodeIx, bool)> {
    let top = m.top(resource);
    let shared = m[top].kind() == Kind::Clone && m.is_anonymous(top);
    let shared = shared && name != m.id(resource) && name == m.text(m.history_name(resource));
    let instances = match m[resource].kind() {
        Kind::Clone => m[resource].children.clone(),
        _ if shared => m[top].children.clone(),
        _ => vec![resource],
    };
    let mut nodes = Vec::new();
    for instance in instances {
        let promotable = m[m.top(instance)].is(ResourceFlags::PROMOTABLE);
        let promoted = promotable && m.role(instance) == Role::Promoted;
        nodes.extend(m.locations_of(instance, true, false, false).into_iter().map(|node| (node, promoted)));
    }
    // The last one comes first, as scripts expect it.
    nodes.reverse();
    nodes
}

pub(super) fn locate(call: &mut Call<'_>, subject: &Subject) -> Result<(), Failure> {
    let (m, name) = (subject.model(), call.name().to_owned());
    let nodes = nodes_of(m, subject.resource()?, &name);
    let list = call.output.element("nodes", &[("resource", &name)]);
    for &(node, promoted) in &nodes {
        let node = m.node_name(node);
        let role = if promoted { " Promoted" } else { "" };
        call.output.line(&if call.output.is_quiet() {
            node.to_owned()
        } else {
            format!("resource {name} is running on: {node}{role}")
        });
        let state: &[(&str, &str)] = if promoted { &[("state", "promoted")] } else { &[] };
        call.output.text_in(Some(list), "node", state, node);
    }
    if nodes.is_empty() && !call.output.is_quiet() && !call.output.is_xml() {
        call.output.complain(&format!("resource {name} is NOT running"));
    }
    Ok(())
}

/// Whether a node's health forbids resources there, which depends on the strategy.
fn is_unhealthy(m: &Model, node: NodeIx) -> bool {
    let has = |colour: &str| {
        let is = |(name, value)| m.text(name).starts_with("#health") && m.text(value).eq_ignore_ascii_case(colour);
        m[node].attributes.iter().any(is)
    };
    match m.options.health_strategy {
        HealthStrategy::MigrateOnRed => has("red"),
        HealthStrategy::OnlyGreen => has("red") || has("yellow"),
        _ => false,
    }
}

/// Whether a resource runs, on one node or anywhere.
pub(super) fn is_running(m: &Model, r: ResourceIx, node: Option<NodeIx>) -> bool {
    let nodes = m.locations_of(r, true, false, false);
    node.map_or(!nodes.is_empty(), |node| nodes.contains(&node))
}

pub(super) fn why(call: &mut Call<'_>, subject: &Subject) -> Result<(), Failure> {
    let m = subject.model();
    let host = subject.node.map(|node| m.node_name(node));
    let place = host.map(|name| format!(" on host {name}")).unwrap_or_default();
    let line = |r, runs: bool| format!("Resource {} is {}running{place}", m.id(r), if runs { "" } else { "not " });
    let truth = |runs: bool| ("running", if runs { "true" } else { "false" });
    if let Some(r) = subject.resource {
        let runs = is_running(m, r, subject.node);
        let attribute = host.map_or(Some(truth(runs)), |name| runs.then_some(("running_on", name)));
        let reason = call.output.element("reason", attribute.as_slice());
        call.output.line(&line(r, runs));
        tell(call, m, r, subject.node, Some(reason));
        return Ok(());
    }
    let reason = call.output.element("reason", &[]);
    let list = call.output.element_in(reason, "resources", &[]);
    for &r in subject.node.map_or(&m.top[..], |node| &m[node].active[..]) {
        let runs = host.is_some() || is_running(m, r, None);
        call.output.line(&line(r, runs));
        let mut attributes = vec![("id", m.id(r)), truth(runs)];
        attributes.extend(host.map(|name| ("host", name)));
        let element = call.output.element_in(list, "resource", &attributes);
        tell(call, m, r, subject.node, Some(element));
    }
    Ok(())
}

/// Writes why a resource does not run, on one node or on all where it may; as an element if `parent` is given.
pub(super) fn tell(call: &mut Call<'_>, m: &Model, r: ResourceIx, node: Option<NodeIx>, parent: Option<Element>) {
    let target = m.meta(r, sym::TARGET_ROLE).and_then(Role::parse);
    let top = m.id(m.top(r));
    let mut attributes = vec![("id", top)];
    if target == Some(Role::Stopped) {
        call.output.line(&format!("Configuration specifies '{top}' should remain stopped"));
        attributes.push(("remain_stopped", "true"));
    }
    if target == Some(Role::Unpromoted) && m[m.top(r)].is(ResourceFlags::PROMOTABLE) {
        call.output.line(&format!("Configuration specifies '{top}' should not be promoted"));
        attributes.push(("promotable", "false"));
    }
    if m.meta(r, "is-managed").is_some_and(|managed| !cib_core::rules::is_true(Some(managed))) {
        call.output.line(&format!("Configuration prevents cluster from stopping or starting unmanaged '{top}'"));
        attributes.push(("unmanaged", "true"));
    }
    if let Some(node) = m[r].lock_node.map(|node| m.node_name(node)) {
        call.output.line(&format!("'{top}' is locked to node {node} due to shutdown"));
        attributes.push(("locked-to", node));
    }
    let allowed = node.map_or_else(|| m[r].table.iter().map(|(node, _)| node).collect(), |node| vec![node]);
    if !allowed.is_empty() && allowed.iter().all(|&node| is_unhealthy(m, node)) {
        let strategy = match m.options.health_strategy {
            HealthStrategy::OnlyGreen => "only-green",
            _ => "migrate-on-red",
        };
        let text = format!("'{top}' cannot run on unhealthy nodes due to node-health-strategy='{strategy}'");
        call.output.line(&text);
        attributes.push(("unhealthy", "true"));
    }
    for reason in m.leaves(r).into_iter().filter_map(|leaf| policy_core::display::report::why_waiting(m, leaf)) {
        call.output.line(reason);
    }
    if let Some(parent) = parent {
        call.output.element_in(parent, "check", &attributes);
    }
}
