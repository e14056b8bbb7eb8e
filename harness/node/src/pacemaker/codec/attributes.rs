//! The messages between attribute managers ([PP-7]).

use std::collections::{BTreeMap, VecDeque};

use super::controller::decode_ballot;
use super::element::{Draft, Element};
use super::{Codec, Dialect, Outgoing, Scene, Unreadable};
use cib_core::rules::parse_interval;
use policy_core::coordinator::attributes::{Attribute, Message, Request, SyncPoint, Update, Value};

/// The first protocol with confirmations, and the first with `reap` ([CT-8.3]).
const CONFIRMS: u8 = 5;
const REAPS: u8 = 6;
/// The number of a request whose client waits. Only its sender looks at it.
const TICKET: &str = "metronome_ticket";

/// The latest tickets that asked for confirmations. Peers repeat only a call id, which has 31 bits.
#[derive(Clone, Debug, Default)]
pub(super) struct Tickets(VecDeque<u64>);

impl Tickets {
    const CAPACITY: usize = 1024;
    const CALL_ID: u64 = (1 << 31) - 1;

    /// Returns the call id.
    fn add(&mut self, ticket: u64) -> u64 {
        self.0.push_front(ticket);
        self.0.truncate(Self::CAPACITY);
        ticket & Self::CALL_ID
    }

    fn find(&self, call_id: u64) -> u64 {
        self.0.iter().copied().find(|ticket| ticket & Self::CALL_ID == call_id).unwrap_or(call_id)
    }
}

impl Codec {
    pub(super) fn encode_attributes(&mut self, message: &Message, scene: Scene<'_>) -> Vec<Outgoing> {
        let name = |id: &Option<u32>| id.and_then(|id| scene.names.get(&id)).map(String::as_str);
        let to_all = |texts: Vec<Draft>| texts.into_iter().map(|text| Outgoing::to(None, text)).collect();
        match message {
            Message::Request(request) => to_all(self.encode_request(request, scene)),
            Message::Awaited { ticket, until, request } => {
                let confirms = *until == SyncPoint::Cluster && self.attribute_protocol() >= CONFIRMS;
                let mut texts = self.encode_request(request, scene);
                let last = texts.pop().map(|text| match confirms {
                    true => text
                        .with("attr_sync_point", "cluster")
                        .with("confirm", true)
                        .with("call-id", self.tickets.add(*ticket)),
                    false => text.with(TICKET, ticket),
                });
                to_all(texts.into_iter().chain(last).collect())
            }
            Message::Confirm { to, ticket } => {
                let text = self.attribute_envelope("confirm", scene.is_writer).with("call-id", ticket);
                Vec::from_iter(name(&Some(*to)).map(|to| Outgoing::to(Some(to), text.with("src", &self.name))))
            }
            Message::Vote { to, ballot } => {
                vec![self.encode_ballot(Dialect::of(self.release).voters, name(to), ballot, scene)]
            }
            Message::Sync { to, from_writer, attributes } => {
                let values = attributes.iter().flat_map(|(name, attribute)| {
                    attribute.values.values().map(move |value| encode_value(name, attribute, value, scene))
                });
                vec![Outgoing::to(name(to), self.attribute_envelope("sync-response", *from_writer).children(values))]
            }
        }
    }

    /// Updates go one by one, which every release of 2.1 understands. No manager sends its peers a `refresh`.
    fn encode_request(&self, request: &Request, scene: Scene<'_>) -> Vec<Draft> {
        let envelope = |task| self.attribute_envelope(task, scene.is_writer);
        match request {
            Request::Update(updates) => updates.iter().map(|update| self.encode_update(update, scene)).collect(),
            Request::UpdateDelay { name, delay_ms } => {
                let text = envelope("update-delay").with("attr_name", name).with("attr_host", &self.name);
                vec![text.with("attr_dampening", format_args!("{delay_ms}ms"))]
            }
            Request::ClearFailure { resource, operation, node } => vec![
                envelope("clear-failure")
                    .maybe("attr_host", node.as_ref())
                    .maybe("attr_resource", resource.as_ref())
                    .maybe("attr_clear_operation", operation.as_ref().map(|(task, _)| task))
                    .maybe("attr_clear_interval", operation.as_ref().map(|(_, interval)| format!("{interval}ms"))),
            ],
            Request::PeerRemove { node, reap: true } => vec![envelope("peer-remove").with("attr_host", node)],
            Request::PeerRemove { node, .. } if self.attribute_protocol() >= REAPS => {
                vec![envelope("peer-remove").with("attr_host", node).with("reap", false)]
            }
            Request::PeerRemove { .. } | Request::UpdateMatching { .. } | Request::Refresh => Vec::new(),
        }
    }

    fn encode_update(&self, update: &Update, scene: Scene<'_>) -> Draft {
        let node = update.node.as_deref().unwrap_or(&self.name);
        self.attribute_envelope(if update.set_delay { "update-both" } else { "update" }, scene.is_writer)
            .with("attr_name", &update.name)
            .maybe("attr_value", update.value.as_ref())
            .with("attr_host", node)
            .maybe("attr_host_id", scene.id_of(node))
            .maybe("attr_dampening", update.delay_ms.map(|delay| format!("{delay}ms")))
            .maybe("attr_set", update.set.as_ref())
            .maybe("attr_set_type", update.utilization.then_some("utilization"))
            .with("attr_is_remote", u8::from(update.remote))
            .with("attr_is_private", u8::from(update.private))
            .maybe("attrd_is_force_write", update.force_write.then_some(1))
    }

    fn attribute_protocol(&self) -> u8 {
        Dialect::of(self.release).attribute_protocol
    }

    fn attribute_envelope(&self, task: &str, is_writer: bool) -> Draft {
        let text = Draft::new("create_attrd_op").with("t", "attrd").with("task", task);
        text.with("attr_version", self.attribute_protocol()).with("attr_writer", if is_writer { 3 } else { 2 })
    }
}

fn encode_value(name: &str, attribute: &Attribute, value: &Value, scene: Scene<'_>) -> Draft {
    Draft::new("attrd_add_value_xml")
        .with("attr_name", name)
        .maybe("attr_set", attribute.set.as_ref())
        .maybe("attr_set_type", attribute.utilization.then_some("utilization"))
        .with("attr_host", &value.node)
        .maybe("attr_host_id", scene.id_of(&value.node))
        .maybe("attr_is_remote", value.remote.then_some(1))
        .maybe("attr_value", value.value.as_ref())
        .with("attr_dampening", attribute.delay_ms.div_ceil(1000))
        .with("attr_is_private", u8::from(attribute.private))
        .with("attrd_is_force_write", 0)
}

pub(super) fn decode(
    root: Element<'_>,
    to: Option<&str>,
    tickets: &Tickets,
    scene: Scene<'_>,
) -> Result<Message, Unreadable> {
    let to = to.and_then(|name| scene.id_of(name));
    if matches!(root.attr("crm_task"), Some("vote" | "no-vote")) {
        return Ok(Message::Vote { to, ballot: decode_ballot(root)? });
    }
    let request = match root.attr("task").unwrap_or_default() {
        "confirm" => {
            return Ok(Message::Confirm {
                to: to.ok_or(Unreadable::Frame)?,
                ticket: tickets.find(root.number("call-id")?),
            });
        }
        "sync-response" => {
            let attributes = decode_values(root, scene)?;
            return Ok(Message::Sync { to, from_writer: root.attr("attr_writer") == Some("3"), attributes });
        }
        "update" | "update-both" if root.children().next().is_some() => {
            Request::Update(root.children().map(|op| decode_update(op, scene)).collect::<Result<_, _>>()?)
        }
        "update" | "update-both" => Request::Update(vec![decode_update(root, scene)?]),
        "update-delay" => {
            let delay_ms = milliseconds(root, "attr_dampening").ok_or(Unreadable::Lacks("attr_dampening"))?;
            Request::UpdateDelay { name: root.text("attr_name")?, delay_ms }
        }
        "clear-failure" => {
            let interval = milliseconds(root, "attr_clear_interval").unwrap_or(0);
            let operation = root.owned("attr_clear_operation").map(|task| (task, interval));
            Request::ClearFailure { resource: root.owned("attr_resource"), operation, node: root.owned("attr_host") }
        }
        "peer-remove" => {
            Request::PeerRemove { node: root.text("attr_host")?, reap: root.attr("reap") != Some("false") }
        }
        other => return Err(Unreadable::task(other)),
    };
    let (ticket, until) = if root.is("confirm") { ("call-id", SyncPoint::Cluster) } else { (TICKET, SyncPoint::Local) };
    Ok(match root.number(ticket) {
        Ok(ticket) => Message::Awaited { ticket, until, request },
        Err(_) => Message::Request(request),
    })
}

fn milliseconds(element: Element<'_>, name: &str) -> Option<u64> {
    element.attr(name).and_then(|text| parse_interval(text).ok()).map(u64::from)
}

fn decode_update(element: Element<'_>, scene: Scene<'_>) -> Result<Update, Unreadable> {
    let node = element.owned("attr_host").filter(|node| !node.is_empty()).ok_or(Unreadable::Lacks("attr_host"))?;
    Ok(Update {
        delay_ms: milliseconds(element, "attr_dampening"),
        set_delay: element.attr("task") == Some("update-both"),
        private: element.is("attr_is_private"),
        utilization: element.attr("attr_set_type") == Some("utilization"),
        set: element.owned("attr_set"),
        remote: element.is("attr_is_remote") || is_remote(&node, scene),
        force_write: element.is("attrd_is_force_write"),
        ..Update::new(&element.text("attr_name")?, element.attr("attr_value"), &node)
    })
}

/// Tools on a remote node do not say that it is one.
fn is_remote(node: &str, scene: Scene<'_>) -> bool {
    let doc = scene.cib;
    let mut states = doc.child(doc.root(), "status").into_iter().flat_map(|status| doc.children(status));
    scene.id_of(node).is_none() && states.any(|n| doc.id(n) == Some(node) && doc.attr(n, "remote_node").is_some())
}

fn decode_values(root: Element<'_>, scene: Scene<'_>) -> Result<BTreeMap<String, Attribute>, Unreadable> {
    let mut attributes = BTreeMap::<String, Attribute>::new();
    for element in root.children() {
        let update = decode_update(element, scene)?;
        let (attribute, node) = (attributes.entry(update.name).or_default(), update.node.unwrap_or_default());
        (attribute.private, attribute.utilization) = (update.private, update.utilization);
        (attribute.delay_ms, attribute.set) = (update.delay_ms.unwrap_or(0), update.set);
        attribute.values.insert(node.to_lowercase(), Value { node, value: update.value, remote: update.remote });
    }
    Ok(attributes)
}
