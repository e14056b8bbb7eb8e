//! Refuses to delete a remote host or guest that may still run services from before a restart of the cluster.
//!
//! Until it is connected, neither the status nor the ownership record knows of them. After its deletion, nothing would
//! probe or fence it ([OW-9.4]).

use crate::context::Context;
use cib_core::cib::{Holder, Request};
use cib_core::xml::{Document, XmlNode};
use std::collections::BTreeSet;

/// The remote hosts and guests that were configured when this process joined the cluster. Those that are added later
/// have run nothing without a claim.
#[derive(Clone, Debug, Default)]
pub(super) struct InheritedRemotes {
    names: BTreeSet<String>,
    has_joined: bool,
}

fn configured(cib: &Document) -> impl Iterator<Item = &str> {
    let resources = cib.path(cib.root(), &["configuration", "resources"]).into_iter();
    resources.flat_map(|all| cib.descendants(all)).filter_map(|it| match cib.name(it) {
        "primitive" if cib.attr(it, "type") == Some("remote") => cib.id(it),
        "nvpair" if cib.attr(it, "name") == Some("remote-node") => cib.attr(it, "value"),
        _ => None,
    })
}

/// Both a connection and a fencing write the attribute `node_fenced`.
fn seen(cib: &Document) -> BTreeSet<&str> {
    let states = cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children(status));
    let is_seen = |&it: &XmlNode| cib.attr(it, "node_fenced").is_some() || cib.child(it, "lrm").is_some();
    states.filter(is_seen).filter_map(|it| cib.id(it)).collect()
}

impl InheritedRemotes {
    /// The configuration has changed.
    pub(super) fn configure(&mut self, cx: &Context<'_>) {
        self.has_joined |= cx.has_coordinator();
        if !self.has_joined {
            self.names = configured(cx.cib()).map(str::to_owned).collect();
        }
    }

    /// Why a client's request must not be executed, if it deletes such a machine.
    pub(super) fn objection(&mut self, cx: &Context<'_>, request: &Request) -> Option<String> {
        if !self.names.is_empty() && cx.has_coordinator() {
            let seen = seen(cx.cib());
            self.names.retain(|name| !seen.contains(name.as_str()));
        }
        if self.names.is_empty() || !cx.is_fencing_enabled() || cx.is_beside_pacemaker() {
            return None;
        }
        let mut after = cx.replica.trusted().clone();
        after.try_perform(request, Holder::Member).ok()?.result.ok()?;
        let kept: BTreeSet<&str> = configured(after.document()).collect();
        let mut deleted =
            configured(cx.cib()).filter(|name| self.names.contains(*name) && !kept.contains(name)).peekable();
        deleted.peek()?;
        let m = cx.read_model().filter(|m| m.options.startup_fencing)?;
        deleted.find_map(|name| {
            let remedy = match m[m[m.node(name)?].connection?].launcher {
                Some(vm) if m[vm].active.is_empty() && !m[vm].known.is_empty() => return None,
                Some(vm) => format!("stop {}", m.id(vm)),
                None => format!("switch it off and run `stonith_admin --confirm {}`", cib_core::quoting::shell(name)),
            };
            Some(format!(
                "{name} is not deleted: it has not been connected since the cluster started, and may still run \
                services. First let the cluster connect to it, or {remedy}"
            ))
        })
    }
}
