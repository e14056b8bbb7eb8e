//! What a cluster knows beyond a real one's CIB. It is kept in an element of the status, which other readers ignore.

use super::active_plan::{ActivePlan, Stage, Task};
use super::copies::{List, Lists, SOURCES};
use super::{ClusterError, Origin};
use crate::Step;
use crate::scheduler::graph::{Action, ElementKind, Primitive};
use cib_core::{Document, XmlNode};
use std::collections::BTreeMap;
use std::str::FromStr;

const ELEMENT: &str = "metronome";
/// How many removals are remembered, so that repeating one is no error.
const MAX_REMOVED: usize = 1024;

const ORIGINS: [(&str, Origin); 2] = [("calls", Origin::Calls), ("text", Origin::Text)];
const STAGES: [(&str, Stage); 2] = [("waiting", Stage::Waiting), ("begun", Stage::Begun)];
const KINDS: [(&str, ElementKind); 3] =
    [("pseudo", ElementKind::Pseudo), ("resource", ElementKind::Resource), ("cluster", ElementKind::Cluster)];

#[derive(Debug, Default)]
pub(super) struct Memory {
    /// The origin of a described cluster that has been saved.
    pub(super) origin: Option<Origin>,
    /// How many results have been recorded. It orders those of different nodes.
    pub(super) results: u32,
    /// The names that were removed, oldest first.
    pub(super) removed: Vec<String>,
    pub(super) replicas: Lists,
    pub(super) active_plan: ActivePlan,
    /// The steps that `begun` has named, and whether a result from before the node was switched off may still come.
    announced: BTreeMap<StepKey, bool>,
    /// By node and service, the digest of the parameters that it may run with, where its history no longer has that.
    pub(super) digests: BTreeMap<(String, String), String>,
}

/// The node, service and operation of a step.
type StepKey = [String; 3];

fn key(step: &Step) -> StepKey {
    [step.node(), step.service(), Some(step.operation())].map(|it| it.unwrap_or_default().to_owned())
}

fn element(cib: &Document) -> Option<XmlNode> {
    cib.path(cib.root(), &["status", ELEMENT])
}

impl Memory {
    pub(super) fn was_removed(&self, name: &str) -> bool {
        self.removed.iter().any(|removed| removed == name)
    }

    pub(super) fn announce(&mut self, step: &Step) {
        self.announced.entry(key(step)).or_default();
    }

    pub(super) fn was_announced(&self, step: &Step) -> bool {
        self.announced.contains_key(&key(step))
    }

    /// Whether a result may be the one that was missing when the node was switched off. That holds for one result.
    pub(super) fn take_overdue(&mut self, step: &Step) -> bool {
        self.announced.get_mut(&key(step)).is_some_and(std::mem::take)
    }

    /// Notes that nothing runs on a node any more. The results of its steps under way are overdue from now on.
    pub(super) fn switch_off(&mut self, node: &str) {
        let interrupted = self.active_plan.under_way().filter(|step| step.node() == Some(node));
        self.announced.extend(interrupted.map(|step| (key(&step), true)));
        self.active_plan.leave(node, true);
        self.digests.retain(|(other, _), _| other != node);
    }

    pub(super) fn note_removal(&mut self, name: &str) {
        // A later node of this name is another machine.
        self.replicas.0.values_mut().for_each(|list| list.names.retain(|node| node != name));
        self.announced.retain(|[node, service, _], is_overdue| *is_overdue || node != name && service != name);
        if !self.was_removed(name) {
            self.removed.push(name.to_owned());
            self.removed.drain(..self.removed.len().saturating_sub(MAX_REMOVED));
        }
    }

    pub(super) fn read(cib: &Document) -> Result<Memory, ClusterError> {
        let Some(top) = element(cib).map(|n| Reader(cib, n)) else { return Ok(Memory::default()) };
        let list = |it: Reader<'_>| {
            let (names, source) = (it.all("node", |node| node.value("name"))?, it.choice("source", &SOURCES)?);
            let removal = it.text("removal").map(|_| it.value("removal")).transpose()?;
            Ok((it.value("service")?, List { names, source, definition: it.value("definition")?, removal }))
        };
        let announced = |it: Reader<'_>| {
            Ok(([it.value("node")?, it.value("service")?, it.value("operation")?], it.value("overdue")?))
        };
        let digest = |it: Reader<'_>| Ok(((it.value("node")?, it.value("service")?), it.value("value")?));
        Ok(Memory {
            announced: top.all("announced", announced)?,
            digests: top.all("digest", digest)?,
            origin: top.text("origin").map(|_| top.choice("origin", &ORIGINS)).transpose()?,
            results: top.value("results")?,
            removed: top.all("removed", |it| it.value("name"))?,
            replicas: Lists(top.all("replicas", list)?),
            active_plan: ActivePlan::new(
                top.all("task", read_task)?,
                top.text("configuration").unwrap_or_default(),
                top.text("valid-until").map(|_| top.value("valid-until")).transpose()?,
            ),
        })
    }

    pub(super) fn write(&self, cib: &mut Document) {
        if let Some(old) = element(cib) {
            cib.remove(old);
        }
        let is_empty = self.removed.is_empty() && self.replicas.0.is_empty() && self.active_plan.is_empty();
        if is_empty && self.announced.is_empty() && self.origin.is_none() && self.results == 0 {
            return;
        }
        let root = cib.root();
        let status = cib.child(root, "status").unwrap_or_else(|| cib.append(root, "status"));
        let top = cib.append_with(status, ELEMENT, &[("results", &self.results.to_string())]);
        if let Some(origin) = self.origin {
            cib.set_attr(top, "origin", name_of(origin, &ORIGINS));
        }
        self.removed.iter().for_each(|name| _ = cib.append_with(top, "removed", &[("name", name)]));
        for (service, List { names, source, definition, removal }) in &self.replicas.0 {
            let values = [("service", &**service), ("source", name_of(*source, &SOURCES)), ("definition", definition)];
            let list = cib.append_with(top, "replicas", &values);
            removal.iter().for_each(|number| cib.set_attr(list, "removal", &number.to_string()));
            names.iter().for_each(|node| _ = cib.append_with(list, "node", &[("name", node)]));
        }
        for ([node, service, operation], is_overdue) in &self.announced {
            let step = [("node", &**node), ("service", service), ("operation", operation)];
            let element = cib.append_with(top, "announced", &step);
            cib.set_attr(element, "overdue", &is_overdue.to_string());
        }
        for ((node, service), digest) in &self.digests {
            cib.append_with(top, "digest", &[("node", node), ("service", service), ("value", digest)]);
        }
        if !self.active_plan.is_empty() {
            cib.set_attr(top, "configuration", &self.active_plan.configuration);
            self.active_plan.valid_until.iter().for_each(|time| cib.set_attr(top, "valid-until", &time.to_string()));
            self.active_plan.tasks().for_each(|task| write_task(cib, top, task));
        }
    }
}

pub(super) fn name_of<T: PartialEq>(value: T, names: &[(&'static str, T)]) -> &'static str {
    names.iter().find(|(_, it)| *it == value).map_or("", |(name, _)| name)
}

fn write_task(cib: &mut Document, parent: XmlNode, task: &Task) {
    let Action { element, primitive, attributes, .. } = &task.action;
    let inputs = task.inputs.iter().map(u32::to_string).collect::<Vec<_>>().join(" ");
    let [number, priority, superseded] =
        [element.id.to_string(), task.priority.to_string(), task.is_superseded.to_string()];
    let (node, service) = (element.node.as_ref(), primitive.as_ref());
    let values = [
        ("number", Some(number.as_str())),
        ("kind", Some(name_of(element.kind, &KINDS))),
        ("operation", Some(&element.operation)),
        ("key", Some(&element.key)),
        ("stage", Some(name_of(task.stage, &STAGES))),
        ("superseded", Some(&superseded)),
        ("priority", Some(&priority)),
        ("inputs", Some(&inputs)),
        ("node", node.map(|it| it.name.as_str())),
        ("node-id", node.map(|it| it.uuid.as_str())),
        ("router", element.router.as_deref()),
        ("service", service.map(|it| it.id.as_str())),
        ("class", service.and_then(|it| it.class.as_deref())),
        ("provider", service.and_then(|it| it.provider.as_deref())),
        ("type", service.and_then(|it| it.agent.as_deref())),
    ];
    let present = Vec::from_iter(values.into_iter().filter_map(|(name, value)| Some((name, value?))));
    let written = cib.append_with(parent, "task", &present);
    for (name, value) in attributes {
        cib.append_with(written, "attribute", &[("key", name), ("value", value)]);
    }
}

fn read_task(it: Reader<'_>) -> Result<Task, ClusterError> {
    let (operation, key): (String, String) = (it.value("operation")?, it.value("key")?);
    let number = it.value("number").ok().filter(|&number| number < u32::MAX / 2).ok_or_else(|| it.damaged("number"))?;
    let mut action = Action::new(number, it.choice("kind", &KINDS)?, &operation, &key);
    if let Some(node) = it.text("node") {
        action = action.on(&node, &it.value::<String>("node-id")?);
    } else if action.element.kind != ElementKind::Pseudo {
        return Err(it.damaged("node"));
    }
    action.element.router = it.text("router");
    let [class, provider, agent] = ["class", "provider", "type"].map(|name| it.text(name));
    action.primitive = it.text("service").map(|id| Primitive { id, class, provider, agent, ..Primitive::default() });
    action.attributes = it.all("attribute", |pair| Ok((pair.value("key")?, pair.value("value")?)))?;
    action.attributes.sort();
    // Tasks are numbered in topological order, which rules out cycles.
    let earlier = |text: &str| text.parse().ok().filter(|&input| input < number);
    let inputs: Option<_> = it.value::<String>("inputs")?.split_whitespace().map(earlier).collect();
    Ok(Task {
        action,
        inputs: inputs.ok_or_else(|| it.damaged("inputs"))?,
        priority: it.value("priority")?,
        stage: it.choice("stage", &STAGES)?,
        is_superseded: it.value("superseded")?,
    })
}

#[derive(Clone, Copy)]
struct Reader<'a>(&'a Document, XmlNode);

impl<'a> Reader<'a> {
    fn text(self, name: &str) -> Option<String> {
        self.0.attr(self.1, name).map(str::to_owned)
    }

    fn value<T: FromStr>(self, name: &str) -> Result<T, ClusterError> {
        self.0.attr(self.1, name).and_then(|text| text.parse().ok()).ok_or_else(|| self.damaged(name))
    }

    fn choice<T: Copy>(self, name: &str, names: &[(&str, T)]) -> Result<T, ClusterError> {
        let found = names.iter().find(|(text, _)| self.0.attr(self.1, name) == Some(text));
        found.map(|&(_, value)| value).ok_or_else(|| self.damaged(name))
    }

    fn all<T, C: FromIterator<T>>(
        self,
        name: &str,
        read: impl Fn(Reader<'a>) -> Result<T, ClusterError>,
    ) -> Result<C, ClusterError> {
        self.0.children_named(self.1, name).map(|child| read(Reader(self.0, child))).collect()
    }

    fn damaged(self, attribute: &str) -> ClusterError {
        let Reader(cib, n) = self;
        ClusterError::Damaged { element: cib.name(n).to_owned(), attribute: attribute.to_owned(), line: cib.line(n) }
    }
}
