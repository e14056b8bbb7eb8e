//! The CIB as a host sees it. Hidden values are masked and not removed, so that its tools still show the status.

use super::{HostRights, is_resource, resources, with_ancestors};
use crate::Reply;
use agents::redact;
use cib_core::acl::Acl;
use cib_core::cib::{Cib, Code, Request};
use cib_core::xml::{Document, XmlNode};
use std::collections::BTreeSet;

const MASK: &str = "****";

/// Whether the status display needs this parameter of another resource.
fn is_public(name: &str) -> bool {
    name.starts_with("pcmk_") || name == "reconnect_interval"
}

/// The node whose attribute a pair is.
pub(super) fn node_of(cib: &Document, pair: XmlNode) -> Option<&str> {
    cib.attr(with_ancestors(cib, pair).find(|&n| matches!(cib.name(n), "node" | "node_state"))?, "uname")
}

impl HostRights {
    /// Whether the value of a node's attribute is hidden from the host.
    pub fn hides_attribute(&self, node: &str, name: &str, value: &str) -> bool {
        !self.may_set_attribute(node, name) && redact::value(name, value) != value
    }

    /// The ids of the host's resources, and of the templates, sets and pairs that these refer to.
    fn readable(&self) -> BTreeSet<&str> {
        let cib = self.cib.document();
        let mut ids: BTreeSet<&str> = self.own.iter().map(String::as_str).collect();
        let mut open: Vec<XmlNode> = resources(cib).filter(|&n| cib.id(n).is_some_and(|id| ids.contains(id))).collect();
        while let Some(n) = open.pop() {
            open.extend(cib.children(n).filter(|&child| !is_resource(cib, child)));
            let new = cib.attr(n, "template").or(cib.attr(n, "id-ref")).filter(|id| ids.insert(id));
            open.extend(new.and_then(|id| cib.find_id(cib.root(), id)));
        }
        ids
    }

    /// The attribute of an element whose value the host may not read.
    fn hidden(&self, cib: &Document, n: XmlNode, readable: &BTreeSet<&str>) -> Option<&'static str> {
        let attribute = match cib.name(n) {
            "nvpair" | "recipient" => "value",
            "docker" | "podman" | "rkt" | "network" | "storage-mapping" => "options",
            _ => return None,
        };
        let (name, value) = (cib.attr(n, "name").unwrap_or_default(), cib.attr(n, attribute)?);
        let owner = with_ancestors(cib, n).find(|&it| is_resource(cib, it));
        let mut within =
            with_ancestors(cib, n).take_while(|&it| owner.is_none_or(|owner| cib.parent(owner) != Some(it)));
        if within.any(|it| cib.id(it).is_some_and(|id| readable.contains(id))) && node_of(cib, n).is_none() {
            return None;
        }
        let is_hidden = match (node_of(cib, n), cib.parent(n).map(|set| cib.name(set))) {
            (Some(node), _) => self.hides_attribute(node, name, value),
            _ if cib.name(n) != "nvpair" => true,
            (_, Some("instance_attributes")) => !is_public(name),
            (_, Some("cluster_property_set")) if self.is_of_own_resource(name) => false,
            _ => redact::value(name, value) != value,
        };
        is_hidden.then_some(attribute)
    }

    pub(super) fn masked(&self, mut cib: Document) -> Document {
        let readable = self.readable();
        let hidden = cib.descendants(cib.root()).filter_map(|n| Some((n, self.hidden(&cib, n, &readable)?)));
        for (n, attribute) in hidden.collect::<Vec<_>>() {
            cib.set_attr(n, attribute, MASK);
        }
        cib
    }

    /// Answers a request that changes nothing. It runs on the masked CIB, so no XPath can test a hidden value.
    pub fn query(&self, request: Request) -> Reply {
        let (user, groups) = match self.caller.is_privileged() {
            true => (&request.user, &request.groups),
            false => (&self.caller.user, &self.caller.groups),
        };
        let cib = self.cib.document();
        let seen = Acl::for_user(cib, user.as_deref(), groups).map_or_else(|| Some(cib.clone()), |acl| acl.filter(cib));
        let Some(seen) = seen else { return Reply::Cib { result: Err(Code::Eacces), output: None } };
        let outcome = Cib::from_document(self.masked(seen)).query(&Request { user: None, ..request });
        Reply::Cib { result: outcome.result, output: outcome.output }
    }
}
