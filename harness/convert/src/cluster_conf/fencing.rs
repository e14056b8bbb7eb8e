//! The fence devices of `cluster.conf`, and the nodes that each is for [OS-6.1].

use cib_core::xml::{Document, XmlNode};
use std::collections::BTreeMap;

use super::super::model::{Cluster, Notes, Pairs, Primitive, Ring, pair};
use super::{attributes, section};

/// The use of a device by a node.
#[derive(Debug)]
struct Use {
    node: String,
    /// The outlets of the node at the device, or its names there.
    ports: Vec<String>,
    /// Parameters for this node only.
    more: Pairs,
}

/// Whether Pacemaker did the fencing, which means that it also had the resources [OS-5.2].
pub(super) fn is_pacemaker(doc: &Document) -> bool {
    let mut agents = devices(doc).map(|device| doc.attr(device, "agent").unwrap_or_default()).peekable();
    agents.peek().is_some() && agents.all(|agent| agent == "fence_pcmk")
}

fn devices(doc: &Document) -> impl Iterator<Item = XmlNode> {
    let all = section(doc, &["fencedevices"]);
    all.into_iter().flat_map(|all| doc.children_named(all, "fencedevice"))
}

/// Adds the devices. Returns whether there are any.
pub(super) fn add(doc: &Document, ring: &Ring, cluster: &mut Cluster, notes: &mut Notes) -> bool {
    let mut uses: BTreeMap<String, Vec<Use>> = BTreeMap::new();
    let mut methods: Vec<(String, Vec<Vec<String>>)> = Vec::new();
    let all = section(doc, &["clusternodes"]);
    for element in all.into_iter().flat_map(|all| doc.children_named(all, "clusternode")) {
        let Some(node) = doc.attr(element, "name").and_then(|name| ring.node(name.trim())) else { continue };
        if methods.iter().all(|(name, _)| name != node) {
            methods.push((node.to_owned(), levels(doc, element, node, &mut uses, notes)));
        }
    }
    let unfencing = unfencing(doc);
    // The resource for each device and node.
    let mut resources: BTreeMap<(String, String), String> = BTreeMap::new();
    for device in devices(doc) {
        let name = doc.attr(device, "name").unwrap_or_default();
        let Some(uses) = uses.get(name) else { continue };
        let meta: Pairs = unfencing.contains(&name).then(|| pair("provides", "unfencing")).into_iter().collect();
        let apart = uses.len() > 1 && uses.iter().any(|one| !one.more.is_empty());
        let parts: Vec<&[Use]> = if apart { uses.chunks(1).collect() } else { vec![&uses[..]] };
        for part in parts {
            let id = if apart { format!("{name}-{}", part[0].node) } else { name.to_owned() };
            let agent = format!("stonith:{}", doc.attr(device, "agent").unwrap_or_default());
            let primitive =
                Primitive { meta: meta.clone(), ..Primitive::new(&id, &agent, params(doc, device, part), 3600) };
            let id = cluster.add(primitive);
            resources.extend(part.iter().map(|one| ((name.to_owned(), one.node.clone()), id.clone())));
        }
    }
    for (node, levels) in &methods {
        let levels = levels.iter().map(|level| {
            let ids = level.iter().filter_map(|device| resources.get(&(device.clone(), node.clone())));
            ids.map(String::as_str).collect::<Vec<_>>().join(",")
        });
        let levels: Vec<String> = levels.filter(|level| !level.is_empty()).collect();
        if levels.len() > 1 || levels.iter().any(|level| level.contains(',')) {
            cluster.topology.push((node.clone(), levels));
        } else if levels.is_empty() && !resources.is_empty() {
            notes
                .check("fencing", format!("{node} has no fence device: what it runs is not recovered when it is lost"));
        }
    }
    !resources.is_empty()
}

/// The devices of each method for a node, each once, because the cluster itself turns a reboot into switching all off,
/// then all on.
fn levels(
    doc: &Document,
    element: XmlNode,
    node: &str,
    uses: &mut BTreeMap<String, Vec<Use>>,
    notes: &mut Notes,
) -> Vec<Vec<String>> {
    let mut levels = Vec::new();
    let fence = doc.child(element, "fence");
    for method in fence.into_iter().flat_map(|fence| doc.children_named(fence, "method")) {
        let mut level: Vec<String> = Vec::new();
        for device in doc.children_named(method, "device") {
            let name = doc.attr(device, "name").unwrap_or_default();
            let Some(defined) = devices(doc).find(|other| doc.attr(*other, "name") == Some(name)) else {
                notes.lost("device", format!("{node}: fence device {name} is not defined"));
                continue;
            };
            if doc.attr(defined, "agent") == Some("fence_manual") {
                notes.skip("fencedevices", "fence_manual");
                continue;
            }
            let more = attributes(doc, device, &["name", "port", "nodename", "action", "option"]);
            let all = uses.entry(name.to_owned()).or_default();
            let at = all.iter().position(|one| one.node == node).unwrap_or_else(|| {
                all.push(Use { node: node.to_owned(), ports: Vec::new(), more });
                all.len() - 1
            });
            if let Some(port) = doc.attr(device, "port").filter(|port| !all[at].ports.iter().any(|other| other == port))
            {
                all[at].ports.push(port.to_owned());
            }
            if !level.iter().any(|other| other == name) {
                level.push(name.to_owned());
            }
        }
        levels.push(level);
    }
    levels
}

/// Devices that need unfencing.
fn unfencing(doc: &Document) -> Vec<&str> {
    let all = section(doc, &["clusternodes"]).into_iter().flat_map(|all| doc.children_named(all, "clusternode"));
    let unfence = all.filter_map(|node| doc.child(node, "unfence")).flat_map(|unfence| doc.descendants(unfence));
    unfence.filter_map(|device| doc.attr(device, "name")).collect()
}

/// Whether the methods only ever switch a node off with this device, so that it stays off.
fn leaves_off(doc: &Document, device: XmlNode) -> bool {
    let action = |element| doc.attr(element, "action").or(doc.attr(element, "option"));
    let methods = doc.descendants(doc.root()).filter(|one| doc.name(*one) == "method");
    let mut uses = methods
        .flat_map(|method| doc.children(method))
        .filter(|one| doc.attr(*one, "name") == doc.attr(device, "name"));
    uses.all(|one| action(one).or(action(device)).is_some_and(|action| action.eq_ignore_ascii_case("off")))
}

/// The agent's parameters with today's names, and the nodes that the device is for.
fn params(doc: &Document, device: XmlNode, uses: &[Use]) -> Pairs {
    let own = attributes(doc, device, &["name", "agent", "action", "option"]);
    let more = uses.iter().flat_map(|one| &one.more).cloned();
    let mut params: Pairs = Vec::new();
    for (name, value) in own.into_iter().chain(more) {
        let name = match &*name {
            "ipaddr" => "ip",
            "login" => "username",
            "passwd" => "password",
            "passwd_script" => "password_script",
            "secure" => "ssh",
            "cmd_prompt" => "command_prompt",
            same => same,
        };
        match params.iter_mut().find(|(other, _)| other == name) {
            // A parameter for the node takes precedence.
            Some((_, old)) => *old = value,
            None => params.push(pair(name, value)),
        }
    }
    params.extend(leaves_off(doc, device).then(|| pair("pcmk_reboot_action", "off")));
    let names: Vec<&str> = uses.iter().map(|one| &*one.node).collect();
    params.push(if uses.iter().all(|one| one.ports.is_empty()) {
        pair("pcmk_host_list", names.join(" "))
    } else {
        let port = |one: &Use| if one.ports.is_empty() { one.node.clone() } else { one.ports.join(",") };
        let map = uses.iter().map(|one| format!("{}:{}", one.node, port(one)));
        pair("pcmk_host_map", map.collect::<Vec<_>>().join(";"))
    });
    params
}

#[cfg(test)]
mod tests {
    use super::super::tests::converted;

    fn cluster(nodes: &str, devices: &str) -> (String, Vec<String>) {
        converted(&format!(
            "<cluster name='x'><clusternodes>{nodes}</clusternodes><fencedevices>{devices}</fencedevices></cluster>"
        ))
    }

    fn node(name: &str, methods: &str) -> String {
        format!("<clusternode name='{name}'><fence>{methods}</fence></clusternode>")
    }

    #[test]
    fn second_methods_are_second_levels() {
        let method = |device: &str| format!("<method name='m'><device name='{device}' port='7'/></method>");
        let nodes = node("a", &(method("ilo") + &method("pdu"))) + &node("b", &method("pdu")) + &node("c", "");
        let devices = "<fencedevice name='pdu' agent='fence_apc' ipaddr='1.1.1.1' login='u' passwd='p' secure='on'/>\
            <fencedevice name='ilo' agent='fence_ilo' ipaddr='1.1.1.2'/><fencedevice name='spare' agent='fence_ilo'/>";
        let (text, notes) = cluster(&nodes, devices);
        assert!(text.contains("params ip=1.1.1.1 username=u password=p ssh=on pcmk_host_map=a:7;b:7 op"), "{text}");
        assert!(text.contains("fencing_topology a: ilo pdu\n") && !text.contains("spare"), "{text}");
        assert!(
            text.contains("stonith-enabled=true") && notes.contains(&"check fencing".to_owned()),
            "{text}{notes:?}"
        );
    }

    #[test]
    fn nodes_with_settings_of_their_own_get_devices_of_their_own() {
        let method = |delay: &str| format!("<method name='m'><device name='vm' port='x' delay='{delay}'/></method>");
        let (text, _) = cluster(
            &(node("a", &method("5")) + &node("b", &method("0"))),
            "<fencedevice name='vm' agent='fence_virsh'/>",
        );
        assert!(text.contains("primitive vm-a stonith:fence_virsh params delay=5 pcmk_host_map=a:x "), "{text}");
        assert!(text.contains("primitive vm-b stonith:fence_virsh params delay=0 pcmk_host_map=b:x "), "{text}");
    }

    #[test]
    fn manual_fencing_is_not_converted() {
        let method = "<method name='m'><device name='human'/></method>";
        let (text, notes) = cluster(&node("a", method), "<fencedevice name='human' agent='fence_manual'/>");
        assert!(text.contains("stonith-enabled=false") && notes.iter().filter(|n| *n == "check fencing").count() == 1);
    }
}
