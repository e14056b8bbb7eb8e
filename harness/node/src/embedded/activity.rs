//! Follows what runs where, and reports its changes as events.
//!
//! The scheduler counts all that may be active, such as a start in progress. This reads only the results of finished
//! actions from the status, which is cheap enough for every member after every change.

use crate::Event;
use crate::cib::{fencing::primitives, last_failure};
use crate::context::Context;
use agents::ExitStatus;
use cib_core::xml::{Document, XmlNode};
use policy_core::Place;
use policy_core::coordinator::controller::{Event as ControllerEvent, NodeId, is_present, op_status};
use policy_core::display::report::{execution_status_text, result_text};
use policy_core::scheduler::model::base_name;
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Role {
    #[default]
    Stopped,
    Started,
    Promoted,
}

/// A resource on a node.
#[derive(Default)]
struct Instance {
    role: Role,
    /// The call and the time of the last failure that was reported.
    failure: Option<(i64, i64)>,
    /// The change of the CIB after which it last had a history.
    seen: u64,
}

#[derive(Default)]
pub(super) struct Activity {
    /// By node and resource.
    instances: BTreeMap<String, BTreeMap<String, Instance>>,
    /// By the name of a service, and of its group or clone.
    places: BTreeMap<String, Vec<Place>>,
    members: BTreeMap<NodeId, String>,
    cib_changes: u64,
    /// The version of the configuration.
    epochs: (i64, i64),
}

impl Activity {
    pub(super) fn running(&self, resource: &str) -> &[Place] {
        self.places.get(resource).map_or(&[], Vec::as_slice)
    }

    /// The event for programs that follows from one for logs.
    pub(super) fn derive(event: &Event) -> Option<Event> {
        let Event::Controller(ControllerEvent::Fenced { action, target, ok, .. }) = event else { return None };
        let node = target.clone();
        (action != "on").then_some(if *ok { Event::Fenced { node } } else { Event::FencingFailed { node } })
    }

    /// The changes of the members since the last call.
    pub(super) fn follow_members(&mut self, cx: &Context<'_>) -> Vec<Event> {
        if self.members.keys().eq(cx.group()) {
            return Vec::new();
        }
        let left = self.members.extract_if(.., |id, _| !cx.group().contains(id));
        let mut events = Vec::from_iter(left.map(|(_, node)| Event::Left { node }));
        for &id in cx.group() {
            self.members.entry(id).or_insert_with(|| {
                events.push(Event::Joined { node: cx.name_of(id) });
                cx.name_of(id)
            });
        }
        events
    }

    /// The changes of the resources since the last call.
    pub(super) fn follow_resources(&mut self, cx: &Context<'_>) -> Vec<Event> {
        if std::mem::replace(&mut self.cib_changes, cx.cib_changes) == cx.cib_changes {
            return Vec::new();
        }
        let (cib, mut events, mut present) = (cx.replica.trusted().document(), Vec::new(), Vec::new());
        let states = cib.child(cib.root(), "status").into_iter().flat_map(|all| cib.children_named(all, "node_state"));
        for (state, node) in states.filter_map(|state| Some((state, cib.attr(state, "uname")?))) {
            if is_present(cib, state) {
                present.push(node);
            } else if !cx.is_fencing_enabled() {
                // Otherwise the history of an absent node counts until a fencing erases it.
                continue;
            }
            let instances = entry(&mut self.instances, node);
            let histories = cib.path(state, &["lrm", "lrm_resources"]).into_iter().flat_map(|all| cib.children(all));
            for (history, resource) in histories.filter_map(|history| Some((history, cib.id(history)?))) {
                let instance = entry(instances, resource);
                instance.seen = cx.cib_changes;
                let failure = last_failure(cib, history);
                let key = failure.map(|failure| order(cib, failure));
                if std::mem::replace(&mut instance.failure, key) != key {
                    events.extend(failure.map(|failure| failed(cib, failure, resource, node)));
                }
                instance.enter(role_in(cib, history).unwrap_or(instance.role), resource, node, &mut events);
            }
        }
        self.end_unseen(cib, &present, &mut events);
        let (admin_epoch, epoch, _) = cx.cib_version();
        if std::mem::replace(&mut self.epochs, (admin_epoch, epoch)) != (admin_epoch, epoch) || !events.is_empty() {
            self.list_places(cib);
        }
        // A resource that has moved stops before it starts.
        events.sort_by_key(|event| matches!(event, Event::Started { .. } | Event::Promoted { .. }));
        events
    }

    /// Ends the instances without a history, unless a probe follows, as after a cleanup or a join.
    fn end_unseen(&mut self, cib: &Document, present: &[&str], events: &mut Vec<Event>) {
        let configured = std::cell::LazyCell::new(|| configured(cib));
        self.instances.retain(|node, instances| {
            instances.retain(|resource, instance| {
                let stays = instance.seen == self.cib_changes
                    || (present.contains(&node.as_str()) && configured.contains_key(base_name(resource)));
                if !stays {
                    instance.enter(Role::Stopped, resource, node, events);
                }
                stays
            });
            !instances.is_empty()
        });
    }

    fn list_places(&mut self, cib: &Document) {
        let configured = configured(cib);
        self.places.clear();
        for (node, instances) in &self.instances {
            for (resource, instance) in instances.iter().filter(|(_, it)| it.role != Role::Stopped) {
                let (service, place) = (base_name(resource), Place::new(node, instance.role == Role::Promoted));
                entry(&mut self.places, service).push(place.clone());
                let parent = configured.get(service).and_then(|&element| cib.parent(element));
                let around = std::iter::successors(parent, |&it| cib.parent(it)).map_while(|it| cib.id(it));
                for name in around.chain((service != resource).then_some(resource.as_str())) {
                    let places = entry(&mut self.places, name);
                    if !places.contains(&place) {
                        places.push(place.clone());
                    }
                }
            }
        }
    }
}

impl Instance {
    fn enter(&mut self, role: Role, resource: &str, node: &str, events: &mut Vec<Event>) {
        while self.role != role {
            let (resource, node) = (resource.to_owned(), node.to_owned());
            let (next, event) = match (self.role, role) {
                (Role::Stopped, _) => (Role::Started, Event::Started { resource, node }),
                (Role::Promoted, _) => (Role::Started, Event::Demoted { resource, node }),
                (Role::Started, Role::Promoted) => (role, Event::Promoted { resource, node }),
                (Role::Started, _) => (role, Event::Stopped { resource, node }),
            };
            self.role = next;
            events.push(event);
        }
    }
}

/// Copies the key only if it is new.
fn entry<'a, T: Default>(map: &'a mut BTreeMap<String, T>, key: &str) -> &'a mut T {
    if !map.contains_key(key) {
        map.insert(key.to_owned(), T::default());
    }
    map.get_mut(key).expect("it was inserted")
}

fn configured(cib: &Document) -> BTreeMap<&str, XmlNode> {
    primitives(cib).filter_map(|it| Some((cib.id(it.element)?, it.element))).collect()
}

fn number<T: std::str::FromStr + Default>(cib: &Document, entry: XmlNode, name: &str) -> T {
    cib.attr(entry, name).and_then(|text| text.parse().ok()).unwrap_or_default()
}

/// Later results are greater. Those of a recurring monitor share their call.
fn order(cib: &Document, entry: XmlNode) -> (i64, i64) {
    (number(cib, entry, "call-id"), number(cib, entry, "last-rc-change"))
}

/// The role that a history proves, if any.
fn role_in(cib: &Document, history: XmlNode) -> Option<Role> {
    let is_pending = |&entry: &XmlNode| number::<i32>(cib, entry, "op-status") == op_status::PENDING;
    // An action in progress replaces the result of the one before it.
    if cib.children(history).any(|entry| is_pending(&entry) && cib.attr(entry, "interval") == Some("0")) {
        return None;
    }
    let is_failure = |entry| cib.id(entry).is_some_and(|id| id.ends_with("_last_failure_0"));
    let last = cib.children(history).filter(|it| !is_pending(it)).max_by_key(|&it| (order(cib, it), is_failure(it)))?;
    match (cib.attr(last, "operation")?, answer(cib, last)?) {
        ("stop" | "migrate_to", ExitStatus::OK) | ("monitor", ExitStatus::NOT_RUNNING) => Some(Role::Stopped),
        ("start" | "demote" | "migrate_from", ExitStatus::OK) | ("monitor", ExitStatus::OK | ExitStatus::DEGRADED) => {
            Some(Role::Started)
        }
        ("promote", ExitStatus::OK) | ("monitor", ExitStatus::RUNNING_PROMOTED | ExitStatus::DEGRADED_PROMOTED) => {
            Some(Role::Promoted)
        }
        // The node records this only if the service cannot have survived.
        ("monitor", ExitStatus::INSTALLED | ExitStatus::ARGS) if cib.attr(last, "interval") == Some("0") => {
            Some(Role::Stopped)
        }
        _ => None,
    }
}

/// The answer of the agent, if it has given one or is missing.
fn answer(cib: &Document, entry: XmlNode) -> Option<ExitStatus> {
    match number(cib, entry, "op-status") {
        op_status::DONE => Some(ExitStatus(number(cib, entry, "rc-code"))),
        op_status::NOT_INSTALLED => Some(ExitStatus::INSTALLED),
        _ => None,
    }
}

fn failed(cib: &Document, entry: XmlNode, resource: &str, node: &str) -> Event {
    let status = answer(cib, entry);
    let result = match status {
        Some(status) => result_text(status.0.into()),
        None => execution_status_text(number(cib, entry, "op-status")),
    };
    Event::Failed {
        resource: resource.to_owned(),
        node: node.to_owned(),
        action: cib.attr(entry, "operation").unwrap_or_default().to_owned(),
        status,
        reason: cib.attr(entry, "exit-reason").filter(|reason| !reason.is_empty()).unwrap_or(result).to_owned(),
    }
}
