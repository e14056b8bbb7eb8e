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

/// Reasons why a resource does not run, or cannot be started or stopped.
#[derive(Debug, Default, PartialEq, Eq)]
struct Checks {
    stays_stopped: bool,
    is_not_promoted: bool,
    unmanaged: bool,
    locked_to: Option<String>,
    unhealthy: bool,
}

/// Looks for reasons, on one node or on all where it may run.
fn checks(m: &Model, r: ResourceIx, node: Option<NodeIx>) -> Checks {
    let target = m.meta(r, sym::TARGET_ROLE).and_then(Role::parse);
    let promotable = m[m.top(r)].is(ResourceFlags::PROMOTABLE);
    let managed = m.meta(r, "is-managed");
    let may: Vec<NodeIx> = match node {
        Some(node) => vec![node],
        None => m[r].table.iter().map(|(node, _)| node).collect(),
    };
    Checks {
        stays_stopped: target == Some(Role::Stopped),
        is_not_promoted: target == Some(Role::Unpromoted) && promotable,
        unmanaged: managed.is_some() && !cib_core::rules::is_true(managed),
        locked_to: m[r].lock_node.map(|node| m.node_name(node).to_owned()),
        unhealthy: !may.is_empty() && may.iter().all(|&node| is_unhealthy(m, node)),
    }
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

fn is_running(m: &Model, r: ResourceIx) -> bool {
    !m.locations_of(r, true, false, false).is_empty()
}

fn truth(value: bool) -> &'static str {
    if value { "true" } else { "false" }
}

pub(super) fn why(call: &mut Call<'_>, subject: &Subject) -> Result<(), Failure> {
    let m = subject.model();
    match (subject.resource, subject.node) {
        (Some(r), None) => {
            let running = is_running(m, r);
            let reason = call.output.element("reason", &[("running", truth(running))]);
            call.output.line(&format!("Resource {} is {}running", m.id(r), if running { "" } else { "not " }));
            tell(call, m, r, None, Some(reason));
        }
        (Some(r), Some(node)) => {
            let here = m.locations_of(r, true, false, false).contains(&node);
            let name = m.node_name(node);
            let place: &[(&str, &str)] = if here { &[("running_on", name)] } else { &[] };
            let reason = call.output.element("reason", place);
            call.output.line(&format!(
                "Resource {} is {}running on host {name}",
                m.id(r),
                if here { "" } else { "not " }
            ));
            tell(call, m, r, Some(node), Some(reason));
        }
        (None, None) => {
            let reason = call.output.element("reason", &[]);
            let list = call.output.element_in(reason, "resources", &[]);
            for &r in &m.top {
                let (id, running) = (m.id(r), is_running(m, r));
                call.output.line(&format!("Resource {id} is {}running", if running { "" } else { "not " }));
                let element = call.output.element_in(list, "resource", &[("id", id), ("running", truth(running))]);
                tell(call, m, r, None, Some(element));
            }
        }
        (None, Some(node)) => {
            let reason = call.output.element("reason", &[]);
            let list = call.output.element_in(reason, "resources", &[]);
            let name = m.node_name(node);
            for &r in &m[node].active {
                let id = m.id(r);
                call.output.line(&format!("Resource {id} is running on host {name}"));
                let attributes = [("id", id), ("running", "true"), ("host", name)];
                let element = call.output.element_in(list, "resource", &attributes);
                tell(call, m, r, Some(node), Some(element));
            }
        }
    }
    Ok(())
}

/// Writes the reasons that were found for a resource; as an element if `parent` is given.
pub(super) fn tell(call: &mut Call<'_>, m: &Model, r: ResourceIx, node: Option<NodeIx>, parent: Option<Element>) {
    let found = checks(m, r, node);
    let top = m.id(m.top(r));
    let mut attributes = vec![("id", top)];
    if found.stays_stopped {
        call.output.line(&format!("Configuration specifies '{top}' should remain stopped"));
        attributes.push(("remain_stopped", "true"));
    }
    if found.is_not_promoted {
        call.output.line(&format!("Configuration specifies '{top}' should not be promoted"));
        attributes.push(("promotable", "false"));
    }
    if found.unmanaged {
        call.output.line(&format!("Configuration prevents cluster from stopping or starting unmanaged '{top}'"));
        attributes.push(("unmanaged", "true"));
    }
    if let Some(node) = &found.locked_to {
        call.output.line(&format!("'{top}' is locked to node {node} due to shutdown"));
        attributes.push(("locked-to", node));
    }
    if found.unhealthy {
        let strategy = match m.options.health_strategy {
            HealthStrategy::OnlyGreen => "only-green",
            _ => "migrate-on-red",
        };
        let text = format!("'{top}' cannot run on unhealthy nodes due to node-health-strategy='{strategy}'");
        call.output.line(&text);
        attributes.push(("unhealthy", "true"));
    }
    if let Some(parent) = parent {
        call.output.element_in(parent, "check", &attributes);
    }
}
