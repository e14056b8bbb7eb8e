//! Reduces a host's write to the CIB to the settings that it may change.
//!
//! The write is tried on the masked CIB, and only its differences are passed on. So its result reveals no hidden value,
//! and it cannot undo a change that an administrator makes at the same time.

use super::view::node_of;
use super::{HostRights, states, with_ancestors};
use crate::AclView;
use cib_core::cib::{Cib, Code, Holder, Request};
use cib_core::options::cluster_option;
use cib_core::patch::path_of;
use cib_core::xml::{Document, Style, XmlNode};
use policy_core::coordinator::controller::CibWrite;
use std::collections::BTreeMap;

/// How the ids of the constraints of DRBD's fence handler begin.
const DRBD_CONSTRAINT: &str = "drbd-fence-by-";

impl HostRights {
    fn is_own(&self, id: Option<&str>) -> bool {
        id.is_some_and(|id| self.own.contains(id))
    }

    fn may_write(&self, cib: &Document, n: XmlNode) -> bool {
        let text = |name| cib.attr(n, name);
        if cib.name(n) == "rsc_location" {
            let is_of_drbd = cib.id(n).is_some_and(|id| id.starts_with(DRBD_CONSTRAINT));
            return is_of_drbd && self.is_own(text("rsc")) && text("resource-discovery").is_none();
        }
        let set = cib.parent(n).filter(|_| cib.name(n) == "nvpair" && text("id-ref").is_none());
        let Some(((set, owner), name)) = set.zip(set.and_then(|set| cib.parent(set))).zip(text("name")) else {
            return false;
        };
        match (cib.name(owner), cib.name(set)) {
            ("node", _) => node_of(cib, n).is_some_and(|node| self.may_set_attribute(node, name)),
            ("crm_config", _) => cluster_option(name).is_none() && self.is_of_own_resource(name),
            ("primitive", "utilization") => self.is_own(cib.id(owner)),
            _ => false,
        }
    }

    /// The elements of the configuration that the host may write, by their paths.
    fn writable(&self, cib: &Document) -> BTreeMap<String, XmlNode> {
        let all = cib.child(cib.root(), "configuration").into_iter().flat_map(|all| cib.descendants(all));
        all.filter(|&n| self.may_write(cib, n)).map(|n| (path_of(cib, n), n)).collect()
    }

    /// Whether an element says nothing by itself: an empty set, or the empty entry of a known remote node.
    fn is_empty_container(&self, cib: &Document, n: XmlNode) -> bool {
        let is_remote = |id: &str| {
            let is_it = |state| cib.id(state) == Some(id) && cib.attr(state, "remote_node") == Some("true");
            id == self.host || states(cib).any(is_it)
        };
        !cib.has_nodes(n)
            && match cib.name(n) {
                "instance_attributes" | "utilization" | "cluster_property_set" => {
                    cib.attrs(n).all(|(name, _)| name == "id")
                }
                "node" => {
                    cib.attr_count(n) == 3
                        && cib.attr(n, "type") == Some("remote")
                        && cib.id(n).is_some_and(|id| cib.attr(n, "uname") == Some(id) && is_remote(id))
                }
                _ => false,
            }
    }

    /// All that the host must leave as it is.
    fn protected(&self, cib: &Document, writable: &BTreeMap<String, XmlNode>) -> String {
        let mut rest = cib.clone();
        writable.values().for_each(|&n| rest.remove(n));
        let all = rest.child(rest.root(), "configuration").into_iter().flat_map(|all| rest.descendants(all));
        for n in all.collect::<Vec<_>>().into_iter().rev() {
            if self.is_empty_container(&rest, n) {
                rest.remove(n);
            }
        }
        rest.write_node(rest.root(), Style::PacemakerCompact)
    }

    /// The request to execute instead of a write; `None` if that changes nothing.
    ///
    /// # Errors
    /// The write fails: with `Code::Eperm` if the host has no right to it.
    pub fn reduce(&self, request: Request) -> Result<Option<Request>, Code> {
        let request = AclView::of(&self.cib, &self.caller).restrict(request)?;
        let before = self.masked(self.cib.document().clone());
        let mut after = Cib::from_document(before.clone());
        let trial = Request { user: None, final_versions: true, ..request.clone() };
        after.try_perform(&trial, Holder::File).map_err(|_| Code::Error)?.result?;
        let (old, new) = (self.writable(&before), self.writable(&after));
        if self.protected(&before, &old) != self.protected(&after, &new) {
            return Err(Code::Eperm);
        }
        let is_kept = |path: &String| {
            let text = |cib: &Document, n: &XmlNode| cib.write_node(*n, Style::PacemakerCompact);
            old.get(path).map(|n| text(&before, n)) == new.get(path).map(|n| text(&after, n))
        };
        // A merge gives a pair its new value, but would leave the old rules of a constraint.
        let is_deleted = |path, n| !new.contains_key(path) || (before.name(n) != "nvpair" && !is_kept(path));
        let deleted = old.iter().filter(|&(path, &n)| is_deleted(path, n));
        let mut writes: Vec<CibWrite> = deleted.map(|(path, _)| CibWrite::Delete { xpath: path.clone() }).collect();
        writes.extend(new.iter().filter(|(path, _)| !is_kept(path)).map(|(_, &n)| merge(&after, n)));
        let Request { user, groups, client, written, .. } = request;
        Ok(CibWrite::to_request(&writes).map(|reduced| Request { user, groups, client, written, ..reduced }))
    }
}

/// Writes one element of a section, and creates the set and the node that it is in.
fn merge(cib: &Document, n: XmlNode) -> CibWrite {
    let mut above: Vec<XmlNode> = with_ancestors(cib, n).skip(1).collect();
    above.reverse();
    // The first two are the root and `configuration`.
    CibWrite::merge(cib.name(above[2]), |doc, section| {
        let parent = above[3..].iter().fold(section, |parent, &it| match cib.name(it) {
            "node" => doc.copy_bare(parent, cib, it),
            name => doc.append_with(parent, name, &[("id", cib.id(it).unwrap_or_default())]),
        });
        doc.copy(parent, cib, n);
    })
}
