//! Writing attributes to the CIB: one transaction for each, by the elected writer ([CT-8.6]).

use super::{Attribute, Attributes, Message, Output, Request, Value};
use crate::coordinator::controller::{CibWrite, ElectionState};
use cib_core::cib::pairs;
use cib_core::xml::Document;
use cib_core::xml::sanitize_id;
use std::time::Duration;

/// How long to wait after a failed write of an undampened attribute.
const RETRY: Duration = Duration::from_secs(2);

/// A write that removes the attributes of a node from the CIB.
#[derive(Clone, Debug)]
pub(super) struct Erasure {
    node: String,
    /// The node has joined the group since. If it was this node that was cut off, the write lands in the CIB of those
    /// who were not, perhaps after their writer has written everything.
    outdated: bool,
}

impl Attributes {
    /// A write has ended.
    pub fn handle_written(&mut self, now: Duration, call: u64, ok: bool) {
        let Some(names) = self.writing.remove(&call) else { return };
        self.completed = self.completed.max(call);
        if self.erasing.remove(&call).is_some_and(|erasure| erasure.outdated) {
            self.outputs.push_back(Output::Broadcast(Message::Request(Request::Refresh)));
        }
        for name in names {
            let Some(attribute) = self.table.get_mut(&name).filter(|a| a.writing == Some(call)) else { continue };
            attribute.writing = None;
            if !ok {
                attribute.changed = true;
                let wait = match attribute.delay_ms {
                    0 => RETRY,
                    delay => Duration::from_millis(delay),
                };
                self.timers.insert(name, now + wait);
            } else if attribute.changed && !self.timers.contains_key(&name) {
                self.write_attribute(&name);
            }
        }
    }

    pub(super) fn write_or_elect(&mut self, now: Duration, name: &str) {
        if self.is_writer() {
            self.write_attribute(name);
        } else if self.writer.is_none() && self.elector.state() != ElectionState::InProgress && !self.shutting_down {
            self.vote(now);
        }
    }

    pub(super) fn write_all(&mut self) {
        if self.is_writer() {
            for name in self.table.keys().cloned().collect::<Vec<_>>() {
                self.write_attribute(&name);
            }
        }
    }

    /// Writes values that waited for the id of a node, which is now known.
    pub(super) fn write_waiting(&mut self) {
        let waiting: Vec<String> = self.table.iter().filter(|(_, a)| a.node_unknown).map(|(n, _)| n.clone()).collect();
        for name in waiting {
            self.write_attribute(&name);
        }
    }

    fn write_attribute(&mut self, name: &str) {
        let Some(attribute) = self.table.get_mut(name) else { return };
        if attribute.private {
            attribute.changed = false;
            return;
        }
        // An earlier write than the last completed one is lost.
        let in_flight = attribute.writing.is_some_and(|call| call >= self.completed);
        if in_flight || (self.timers.contains_key(name) && !attribute.force_write) {
            attribute.changed = true;
            return;
        }
        self.timers.remove(name);
        (attribute.changed, attribute.node_unknown, attribute.force_write) = (false, false, false);
        let attribute = attribute.clone();
        let mut writes = Vec::new();
        let mut told = Vec::new();
        for value in attribute.values.values() {
            let Some(id) = self.id_in_cib(value) else {
                self.table.get_mut(name).expect("looked up above").node_unknown = true;
                continue;
            };
            writes.push(write_value(name, &attribute, &id, value));
            told.push(Output::Written { name: name.to_owned(), node: value.node.clone(), value: value.value.clone() });
        }
        if writes.is_empty() {
            return;
        }
        self.calls += 1;
        let call = self.calls;
        self.table.get_mut(name).expect("looked up above").writing = Some(call);
        self.writing.insert(call, vec![name.to_owned()]);
        self.outputs.push_back(Output::Write { call, writes });
        self.outputs.extend(told);
    }

    /// The id of a value's node, if it is known.
    fn id_in_cib(&self, value: &Value) -> Option<String> {
        let known = self.nodes.iter().find(|(_, n)| n.name.eq_ignore_ascii_case(&value.node));
        known.map(|(id, _)| id.to_string()).or_else(|| value.remote.then(|| value.node.clone()))
    }

    /// The changes of the CIB that a request would lead to, as far as this node knows. The client must have permission
    /// for them, also for those of private attributes, which are never made.
    pub fn writes_of(&self, request: &Request) -> Vec<CibWrite> {
        let write = |name: &str, attribute: &Attribute, value: &Value| {
            let id = self.id_in_cib(value).unwrap_or_else(|| value.node.clone());
            write_value(name, attribute, &id, value)
        };
        match self.checked(request.clone()) {
            Ok(Some(Request::Update(updates))) => {
                let one = |update: super::Update| {
                    let attribute = self.table.get(&update.name).cloned().unwrap_or_else(|| Attribute::of(&update));
                    let (node, remote) = (update.node.unwrap_or_default(), update.remote);
                    write(&update.name, &attribute, &Value { node, value: update.value, remote })
                };
                updates.into_iter().map(one).collect()
            }
            Ok(Some(Request::ClearFailure { resource, operation, node })) => {
                let failures = self.failures_of(resource.as_deref(), operation.as_ref(), node.as_deref());
                let unset = |(name, node): (String, String)| {
                    let attribute = &self.table[&name];
                    let remote = attribute.values.get(&node.to_lowercase()).is_some_and(|value| value.remote);
                    write(&name, attribute, &Value { node, value: None, remote })
                };
                failures.into_iter().map(unset).collect()
            }
            // A delay holds back the values of all nodes, so it requires permission to remove them.
            Ok(Some(Request::UpdateDelay { name, .. })) => {
                let attribute = &self.table[&name];
                attribute
                    .values
                    .values()
                    .map(|value| write(&name, attribute, &Value { value: None, ..value.clone() }))
                    .collect()
            }
            Ok(Some(Request::PeerRemove { node, .. })) => vec![erasure(&node)],
            _ => Vec::new(),
        }
    }

    /// The write that an update of an ordinary attribute of this node will lead to, for a caller that needs the value
    /// in the CIB before its own next write. The update is still needed.
    pub fn early_write(&self, name: &str, value: &str) -> CibWrite {
        let of = Value { node: self.name.clone(), value: Some(value.to_owned()), remote: false };
        write_value(name, &Attribute::default(), &self.me.to_string(), &of)
    }

    /// Removes all transient attributes of a node from the CIB.
    pub(super) fn erase_from_cib(&mut self, node: &str) {
        self.calls += 1;
        let call = self.calls;
        self.writing.insert(call, Vec::new());
        self.erasing.insert(call, Erasure { node: node.to_owned(), outdated: false });
        self.outputs.push_back(Output::Write { call, writes: vec![erasure(node)] });
    }

    /// This node has taken the CIB of another one. If that is the first, it may have attributes of this node from
    /// before its restart, which no request could change any more.
    pub fn handle_foreign_copy(&mut self, cib: &Document) {
        if std::mem::replace(&mut self.has_taken_copy, true) {
            return;
        }
        let mut states = cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children(status));
        let own = states.find(|&state| cib.attr(state, "uname") == Some(&self.name));
        let Some(sets) = own.and_then(|state| cib.child(state, "transient_attributes")) else { return };
        let is_known =
            |name: &str| self.table.get(name).is_some_and(|a| a.values.contains_key(&self.name.to_lowercase()));
        // Every join writes the feature set again.
        let mut names = cib.descendants(sets).filter_map(|pair| cib.attr(pair, "name"));
        if names.any(|name| name != "#feature-set" && !is_known(name)) {
            let me = self.name.clone();
            self.erase_from_cib(&me);
            self.note_return(&me);
        }
    }

    /// A node has joined the group.
    pub(super) fn note_return(&mut self, node: &str) {
        for erasure in self.erasing.values_mut() {
            erasure.outdated |= erasure.node.eq_ignore_ascii_case(node);
        }
    }
}

fn erasure(node: &str) -> CibWrite {
    CibWrite::Delete { xpath: format!("/cib/status/node_state[@uname='{node}']/transient_attributes") }
}

fn write_value(name: &str, attribute: &Attribute, id: &str, of: &Value) -> CibWrite {
    let kind = if attribute.utilization { "utilization" } else { "instance_attributes" };
    let (set, prefix) = match &attribute.set {
        Some(set) => (sanitize_id(set), set.clone()),
        None => (sanitize_id(&format!("status-{id}")), format!("status-{id}")),
    };
    let pair = sanitize_id(&format!("{prefix}-{name}"));
    let Some(value) = &of.value else {
        // Selects exactly one pair by the ids and the name. The name is in the kind of quotes that it does not contain.
        let quoted = ['\'', '"'].into_iter().find(|quote| !name.contains(*quote));
        let named = quoted.map_or_else(String::new, |quote| format!(" and @name={quote}{name}{quote}"));
        let set = format!("/cib/status/node_state[@id='{id}']/transient_attributes/{kind}[@id='{set}']");
        return CibWrite::Delete { xpath: format!("{set}/nvpair[@id='{pair}'{named}]") };
    };
    CibWrite::merge("status", |doc, root| {
        let state = doc.append(root, "node_state");
        doc.set_attr(state, "id", id);
        doc.set_attr(state, "uname", &of.node);
        if of.remote {
            doc.set_attr(state, "remote_node", "true");
        }
        let transient = doc.append(state, "transient_attributes");
        doc.set_attr(transient, "id", id);
        let set = pairs::set(doc, transient, kind, &set);
        pairs::append(doc, set, &pair, name, value);
    })
}
