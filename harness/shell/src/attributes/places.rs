//! The places of attributes in the CIB, and the attributes there [TD-7.2].

use crate::source::{Source, Unavailable};
use cib_core::cib::{CallOptions, Code, Operation, Request, pairs};
use cib_core::xml::{Document, XmlNode, sanitize_id};
use harness_client::xpath_literal;

/// A node as the CIB knows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Node {
    pub(super) name: String,
    pub(super) id: String,
    /// Whether it is a remote node, which is no member of the ring.
    pub(super) remote: bool,
}

/// Why attributes cannot be read.
#[derive(Debug)]
pub(super) enum LookupError {
    /// There is no CIB.
    NoCib(Unavailable),
    /// The query was refused.
    Code(Code),
}

/// A place of attributes in the CIB.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Place {
    /// Options of the cluster.
    Cluster,
    /// Defaults: `rsc_defaults` or `op_defaults`.
    Defaults(&'static str),
    /// Permanent attributes of a node, or its capacity if `utilization`.
    Permanent { node: Node, utilization: bool },
    /// Transient attributes of a node.
    Transient(Node),
    /// The capacity of a node until it leaves.
    Capacity(Node),
    /// Attributes of tickets.
    Tickets,
}

/// An existing attribute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Pair {
    pub(super) id: String,
    pub(super) name: String,
    pub(super) value: String,
}

impl Place {
    /// The section, as messages and `--type` name it.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Place::Cluster => "crm_config",
            Place::Defaults(name) => name,
            Place::Permanent { .. } => "nodes",
            Place::Transient(_) | Place::Capacity(_) => "status",
            Place::Tickets => "tickets",
        }
    }

    /// The section of the CIB.
    fn section(&self) -> &'static str {
        if matches!(self, Place::Tickets) { "status" } else { self.name() }
    }

    /// The name of the blocks.
    pub(super) fn block(&self) -> &'static str {
        match self {
            Place::Cluster => "cluster_property_set",
            Place::Defaults(_) => "meta_attributes",
            Place::Permanent { utilization: true, .. } | Place::Capacity(_) => "utilization",
            _ => "instance_attributes",
        }
    }

    /// The id of the block for a new attribute.
    pub(super) fn block_id(&self) -> String {
        match self {
            Place::Cluster => "cib-bootstrap-options".to_owned(),
            Place::Defaults(name) => format!("{name}-options"),
            Place::Permanent { node, utilization } => {
                sanitize_id(&format!("nodes-{}{}", node.id, if *utilization { "-utilization" } else { "" }))
            }
            Place::Transient(node) | Place::Capacity(node) => sanitize_id(&format!("status-{}", node.id)),
            Place::Tickets => "status-tickets".to_owned(),
        }
    }

    /// Elements from the section down to the block, with their attributes.
    fn path<'p>(&'p self, block: &'p str) -> Vec<(&'static str, Vec<(&'static str, &'p str)>)> {
        let id = |id: &'p str| vec![("id", id)];
        let mut path = vec![(self.section(), Vec::new())];
        match self {
            Place::Cluster | Place::Defaults(_) => {}
            Place::Permanent { node, .. } if node.remote => {
                path.push(("node", vec![("type", "remote"), ("id", &node.id), ("uname", &node.name)]));
            }
            Place::Permanent { node, .. } => path.push(("node", id(&node.id))),
            Place::Transient(node) | Place::Capacity(node) => {
                path.push(("node_state", id(&node.id)));
                path.push(("transient_attributes", id(&node.id)));
            }
            Place::Tickets => path.push(("tickets", Vec::new())),
        }
        path.push((self.block(), id(block)));
        path
    }

    /// The XPath of the element that holds the blocks.
    fn xpath(&self) -> String {
        match self {
            Place::Cluster => "/cib/configuration/crm_config".to_owned(),
            Place::Defaults(name) => format!("/cib/configuration/{name}"),
            Place::Permanent { node, .. } => format!("/cib/configuration/nodes/node[@id={}]", xpath_literal(&node.id)),
            Place::Transient(node) | Place::Capacity(node) => {
                format!("/cib/status/node_state[@id={}]/transient_attributes", xpath_literal(&node.id))
            }
            Place::Tickets => "/cib/status/tickets".to_owned(),
        }
    }

    /// All attributes of this place, in document order; with `set`, only those in the block with that id.
    pub(super) fn pairs(&self, source: &Source, set: Option<&str>) -> Result<Vec<Pair>, LookupError> {
        let Some(doc) = element(source, &self.xpath())? else {
            // This section is in every CIB. If it is not found, the user may not see it.
            return if *self == Place::Cluster { Err(LookupError::Code(Code::Eacces)) } else { Ok(Vec::new()) };
        };
        let blocks =
            doc.children_named(doc.root(), self.block()).filter(|&b| set.is_none_or(|set| doc.id(b) == Some(set)));
        let text = |n: XmlNode, name| doc.attr(n, name).unwrap_or_default().to_owned();
        let pairs = blocks.flat_map(|block| doc.descendants(block)).filter(|&n| doc.name(n) == "nvpair");
        Ok(pairs.map(|n| Pair { id: text(n, "id"), name: text(n, "name"), value: text(n, "value") }).collect())
    }

    /// The change that creates an attribute, together with missing elements around it.
    pub(super) fn create(&self, block: &str, pair: &Pair) -> Request {
        let path = self.path(block);
        let mut doc = Document::new(path[0].0);
        let mut at = doc.root();
        for (name, attributes) in &path[1..] {
            at = doc.append_with(at, name, attributes);
        }
        pairs::append(&mut doc, at, &pair.id, &pair.name, &pair.value);
        self.modify(doc)
    }

    /// The change that gives an attribute another value.
    pub(super) fn change(&self, pair: &Pair) -> Request {
        self.modify(pairs::alone(&pair.id, &pair.name, &pair.value))
    }

    fn modify(&self, input: Document) -> Request {
        // The value may be counted up: `value++`.
        let request = Request::new(Operation::Modify).section(self.section()).input(input);
        request.options(CallOptions::MAY_CREATE).options(CallOptions::SCORE)
    }

    /// The change that removes an attribute.
    pub(super) fn delete(&self, id: &str) -> Request {
        Request::new(Operation::Delete).xpath(format!("{}//nvpair[@id={}]", self.xpath(), xpath_literal(id)))
    }
}

/// The first element that a path leads to.
fn element(source: &Source, xpath: &str) -> Result<Option<Document>, LookupError> {
    let ended = source.perform(&Request::new(Operation::Query).xpath(xpath)).map_err(LookupError::NoCib)?;
    match ended.result {
        Ok(()) => Ok(ended.output),
        Err(Code::Enxio) => Ok(None),
        Err(code) => Err(LookupError::Code(code)),
    }
}

/// The node with a name, in any letter case.
pub(super) fn node(source: &Source, name: &str) -> Result<Option<Node>, LookupError> {
    if let Some(nodes) = element(source, "/cib/configuration/nodes")?
        && let Some(found) = entry(&nodes, nodes.root(), name)
    {
        return Ok(Some(found));
    }
    let cib = source.read().map_err(LookupError::NoCib)?;
    Ok(remote(&cib, name))
}

fn entry(doc: &Document, nodes: XmlNode, name: &str) -> Option<Node> {
    let is_meant = |&n: &XmlNode| doc.attr(n, "uname").is_some_and(|uname| uname.eq_ignore_ascii_case(name));
    let node = doc.children_named(nodes, "node").find(is_meant)?;
    let uname = doc.attr(node, "uname")?.to_owned();
    let remote = doc.attr(node, "type") == Some("remote");
    let id = if remote { uname.clone() } else { doc.id(node)?.to_owned() };
    Some(Node { name: uname, id, remote })
}

/// A remote node, found by its connection, its guest's options or its state.
fn remote(cib: &Document, name: &str) -> Option<Node> {
    let is_meant = |text: Option<&str>| text.filter(|text| text.eq_ignore_ascii_case(name)).map(str::to_owned);
    let below = |path: &[&str]| cib.path(cib.root(), path).into_iter().flat_map(|section| cib.descendants(section));
    let connection = below(&["configuration", "resources"]).find_map(|n| {
        let is_connection = cib.name(n) == "primitive"
            && ["class", "provider", "type"].map(|name| cib.attr(n, name))
                == [Some("ocf"), Some("pacemaker"), Some("remote")];
        is_meant(cib.id(n).filter(|_| is_connection))
    });
    let guest = || {
        below(&["configuration", "resources"]).find_map(|n| {
            let is_setting = cib.name(n) == "nvpair" && cib.attr(n, "name") == Some("remote-node");
            is_meant(cib.attr(n, "value").filter(|_| is_setting))
        })
    };
    let state = || {
        below(&["status"]).find_map(|n| {
            let is_remote = cib.name(n) == "node_state" && cib.attr(n, "remote_node") == Some("true");
            is_meant(cib.attr(n, "uname").filter(|_| is_remote))
        })
    };
    let name = connection.or_else(guest).or_else(state)?;
    Some(Node { id: name.clone(), name, remote: true })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cib_tools::tool::Environment;

    const CIB: &str = r##"<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/>
<nodes><node id="1" uname="One"><instance_attributes id="nodes-1"><nvpair id="nodes-1-site" name="site" value="a"/></instance_attributes></node></nodes>
<resources><primitive id="far" class="ocf" provider="pacemaker" type="remote"/><primitive id="vm" class="ocf" provider="heartbeat" type="VirtualDomain">
<meta_attributes id="vm-m"><nvpair id="vm-r" name="remote-node" value="guest"/></meta_attributes></primitive></resources><constraints/></configuration>
<status><node_state id="lost" uname="lost" remote_node="true"/></status></cib>"##;

    fn source() -> Source {
        let variables = [("CIB_file".to_owned(), "-".to_owned())].into();
        let env = Environment { variables, input: Some(CIB.to_owned()), ..Environment::default() };
        Source::of(&env, None)
    }

    #[test]
    fn members_remote_nodes_and_guests_have_ids() {
        let source = source();
        for (name, id, remote) in
            [("one", "1", false), ("FAR", "far", true), ("guest", "guest", true), ("lost", "lost", true)]
        {
            let found = node(&source, name).unwrap().unwrap();
            assert_eq!((found.id.as_str(), found.remote), (id, remote));
        }
        assert_eq!(node(&source, "vm").unwrap(), None);
    }

    #[test]
    fn attributes_are_created_changed_and_deleted() {
        let source = source();
        let far = node(&source, "far").unwrap().unwrap();
        for place in [
            Place::Cluster,
            Place::Defaults("rsc_defaults"),
            Place::Permanent { node: far.clone(), utilization: false },
            Place::Permanent { node: far.clone(), utilization: true },
            Place::Transient(far),
            Place::Tickets,
        ] {
            assert_eq!(place.pairs(&source, None).unwrap(), [], "{place:?}");
            let mut pair = Pair { id: format!("{}-x", place.block_id()), name: "x".into(), value: "5".into() };
            source.perform(&place.create(&place.block_id(), &pair)).unwrap().result.unwrap();
            assert_eq!(place.pairs(&source, Some(&place.block_id())).unwrap(), [pair.clone()], "{place:?}");
            pair.value = "value++".into();
            source.perform(&place.change(&pair)).unwrap().result.unwrap();
            assert_eq!(place.pairs(&source, None).unwrap()[0].value, "6");
            source.perform(&place.delete(&pair.id)).unwrap().result.unwrap();
            assert_eq!(place.pairs(&source, None).unwrap(), []);
        }
    }
}
