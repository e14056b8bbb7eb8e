//! What programs on a remote host, a guest or a bundle's container may ask of the node that holds its connection.
//!
//! A host runs less trusted software than a member. So it reads the status and its own resources, and writes what their
//! agents need, whichever user it names. ACLs restrict its users further.

mod connection;
#[cfg(test)]
mod tests;
mod view;
mod writes;

pub use connection::restricted_hosts;

use crate::Caller;
use cib_core::cib::Cib;
use cib_core::xml::{Document, XmlNode};
use policy_core::coordinator::attributes::{Request, Update};
use policy_core::scheduler::model::base_name;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Attributes by which a host moves its resources away, or has itself fenced.
const OF_ITSELF: [&str; 3] = ["standby", "shutdown", "terminate"];
/// Attributes that decide whether a node is probed, fenced or trusted.
const SAFEGUARDS: [&str; 3] = ["maintenance", "resource-discovery-enabled", "watchdog"];
/// The cluster's own attributes of a resource are named by these and its id.
const PREFIXES: [&str; 3] = ["master-", "fail-count-", "last-failure-"];

/// The rights of a host without `remote-access=full`, at one moment.
#[derive(Clone, Debug)]
pub struct HostRights {
    host: String,
    caller: Caller,
    cib: Arc<Cib>,
    /// The id of the resource that provides the host.
    connection: String,
    /// The ids of all resources.
    resources: BTreeSet<String>,
    /// Those that run or have run there, with their groups, clones and bundles.
    own: BTreeSet<String>,
}

fn resources(cib: &Document) -> impl Iterator<Item = XmlNode> {
    let all = cib.path(cib.root(), &["configuration", "resources"]).into_iter().flat_map(|all| cib.descendants(all));
    all.filter(|&n| is_resource(cib, n))
}

fn is_resource(cib: &Document, n: XmlNode) -> bool {
    matches!(cib.name(n), "primitive" | "group" | "clone" | "master" | "bundle")
}

fn with_ancestors(cib: &Document, n: XmlNode) -> impl Iterator<Item = XmlNode> {
    std::iter::successors(Some(n), |&n| cib.parent(n))
}

fn states(cib: &Document) -> impl Iterator<Item = XmlNode> {
    cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children_named(status, "node_state"))
}

/// The resources of which a host's history has more than probes.
fn with_history<'d>(cib: &'d Document, host: &str) -> impl Iterator<Item = &'d str> {
    let is_more = |&op: &XmlNode| {
        let text = |name| cib.attr(op, name).unwrap_or_default();
        text("operation") != "monitor" || text("interval") != "0" || matches!(text("rc-code"), "0" | "8")
    };
    let state = states(cib).find(|&state| cib.attr(state, "uname") == Some(host));
    let histories = state.and_then(|it| cib.path(it, &["lrm", "lrm_resources"])).map(|all| cib.children(all));
    histories
        .into_iter()
        .flatten()
        .filter(move |&it| cib.children(it).any(|op| is_more(&op)))
        .filter_map(|it| cib.id(it))
}

impl HostRights {
    /// `None` if the host has all rights. `active` may be active there, although the status does not say so yet.
    pub(crate) fn of<'a>(
        cib: Arc<Cib>,
        host: &str,
        caller: &Caller,
        active: impl Iterator<Item = &'a str>,
    ) -> Option<HostRights> {
        let doc = cib.document();
        let provider = connection::provider(doc, host);
        if provider.is_some_and(|it| connection::has_full_access(doc, it)) {
            return None;
        }
        let mut hosted: BTreeSet<&str> = with_history(doc, host).map(base_name).collect();
        active.for_each(|id| _ = hosted.insert(base_name(id)));
        let is_in_bundle = |n| doc.parent(n) == provider;
        let primitives = resources(doc).filter(|&n| is_in_bundle(n) || doc.id(n).is_some_and(|id| hosted.contains(id)));
        let family = primitives.flat_map(|n| with_ancestors(doc, n)).filter(|&n| is_resource(doc, n));
        let own = family.filter_map(|n| doc.id(n)).map(str::to_owned).collect();
        let resources = resources(doc).filter_map(|n| doc.id(n)).map(str::to_owned).collect();
        let connection = provider.and_then(|it| doc.id(it)).unwrap_or(host).to_owned();
        Some(HostRights { host: host.to_owned(), caller: caller.clone(), cib, connection, resources, own })
    }

    /// The message for a request that the host has no right to.
    pub fn refusal(&self) -> String {
        format!(
            "Permission denied: the remote host {} may change only its own attributes and those of its resources. To \
             give it all rights, run on a member: {}",
            self.host,
            connection::granting_command(&self.connection)
        )
    }

    /// Whether this is the name of the host.
    pub fn is_host(&self, node: &str) -> bool {
        node.eq_ignore_ascii_case(&self.host)
    }

    /// Whether the host may have the failures and histories of a resource, or of all, forgotten on a node, or on all.
    pub fn may_clean_up(&self, resource: Option<&str>, node: Option<&str>) -> bool {
        node.is_some_and(|node| self.is_host(node)) || resource.is_some_and(|id| self.own.contains(base_name(id)))
    }

    /// Whether a setting is named after one of the host's resources, such as `master-db` or `db_REPL_INFO`.
    fn is_of_own_resource(&self, name: &str) -> bool {
        let is_boundary = |c: Option<char>| c.is_none_or(|c| "-_:#".contains(c));
        let rest = PREFIXES.iter().find_map(|prefix| name.strip_prefix(prefix));
        let begins =
            |id: &&String| rest.unwrap_or(name).strip_prefix(*id).is_some_and(|it| is_boundary(it.chars().next()));
        let ends =
            |id: &&String| rest.is_none() && name.strip_suffix(*id).is_some_and(|it| is_boundary(it.chars().last()));
        let first = self.resources.iter().filter(begins).max_by_key(|id| id.len());
        let named = first.or_else(|| self.resources.iter().filter(ends).max_by_key(|id| id.len()));
        // This name of `pgsql` can also begin with the id of a file system.
        named.map(String::as_str).into_iter().chain(name.strip_suffix("-data-status")).any(|id| self.own.contains(id))
    }

    /// Whether agents here write to the node of their container or virtual machine, and that is this one.
    fn writes_to(&self, node: &str) -> bool {
        let cib = self.cib.document();
        let replica = self.host.strip_prefix(&self.connection).unwrap_or_default();
        let is_launcher = |id: &str| {
            let kind = id.strip_prefix(&self.connection).and_then(|rest| rest.strip_suffix(replica));
            id == self.connection || matches!(kind, Some("-docker" | "-podman"))
        };
        let is_set =
            |n| ["name", "value"].map(|it| cib.attr(n, it)) == [Some("container-attribute-target"), Some("host")];
        self.host != self.connection
            && cib.child(cib.root(), "configuration").is_some_and(|all| cib.descendants(all).any(is_set))
            && with_history(cib, node).any(is_launcher)
    }

    /// Whether the host may set or delete an attribute of a node. The agents of replicated databases write the scores
    /// and states of the other instances, and those in bundles the attributes of the container's node.
    pub fn may_set_attribute(&self, node: &str, name: &str) -> bool {
        let topology = self.cib.path(self.cib.root(), &["configuration", "fencing-topology"]);
        let mut levels = topology.into_iter().flat_map(|all| self.cib.children(all));
        let is_safeguard = SAFEGUARDS.contains(&name)
            || (name.starts_with('#') && !name.starts_with("#health"))
            || levels.any(|level| self.cib.attr(level, "target-attribute") == Some(name));
        let is_of_container = || !PREFIXES.iter().any(|prefix| name.starts_with(prefix)) && self.writes_to(node);
        let is_shared = || !OF_ITSELF.contains(&name) && (self.is_of_own_resource(name) || is_of_container());
        !is_safeguard && (self.is_host(node) || is_shared())
    }

    /// Whether the host may ask this of the attribute manager.
    pub fn may_change_attributes(&self, request: &Request) -> bool {
        // An attribute has one delay, set and visibility for all nodes.
        let may_define = |name: &str| {
            let is_of_cluster = OF_ITSELF.contains(&name) || PREFIXES.iter().any(|prefix| name.starts_with(prefix));
            !is_of_cluster || (!OF_ITSELF.contains(&name) && self.is_of_own_resource(name))
        };
        let may_update = |it: &Update| {
            let is_plain = it.delay_ms.unwrap_or(0) == 0 && !it.set_delay && !it.private && !it.utilization;
            it.node.as_ref().is_some_and(|node| self.may_set_attribute(node, &it.name))
                && ((is_plain && (it.set.is_none() || !OF_ITSELF.contains(&&*it.name))) || may_define(&it.name))
        };
        match request {
            Request::Update(updates) => updates.iter().all(may_update),
            Request::UpdateDelay { name, .. } => self.may_set_attribute(&self.host, name) && may_define(name),
            Request::ClearFailure { resource, node, .. } => self.may_clean_up(resource.as_deref(), node.as_deref()),
            Request::Refresh => true,
            Request::UpdateMatching { .. } | Request::PeerRemove { .. } => false,
        }
    }
}
