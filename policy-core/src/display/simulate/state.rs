//! Node states, history elements, fail counts [SM-4.1] [SM-4.3] [SM-7.3].

use super::{Copy, Histories, InjectError};
use crate::display::report::Report;
use crate::scheduler::model::Element;
use cib_core::cib::pairs;
use cib_core::rules::parse_integer;
use cib_core::xml::sanitize_id;

/// The classes of agents that can run.
pub(crate) const CLASSES: [&str; 5] = ["ocf", "stonith", "service", "systemd", "lsb"];

/// The new state of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Target {
    Up,
    Down,
    Fail,
}

/// The agent of a resource, for new histories.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Agent<'a> {
    pub(crate) class: Option<&'a str>,
    pub(crate) provider: Option<&'a str>,
    pub(crate) kind: Option<&'a str>,
}

impl Copy<'_> {
    /// Finds or creates the `node_state` of a node. An unknown node has no id, and so no state.
    pub(super) fn node_state(&mut self, name: &str, id: Option<&str>) -> Result<Element, InjectError> {
        if self.add_nodes {
            self.add_node(name);
        }
        let status = self.status();
        let by_name = |copy: &Self| {
            copy.cib
                .children_named(status, "node_state")
                .find(|&s| copy.cib.attr(s, "uname").is_some_and(|u| u == name))
        };
        if let Some(found) = by_name(self) {
            return Ok(found);
        }
        let id = match id.map(str::to_owned).or_else(|| self.node_id(name)) {
            Some(id) => id,
            None => return Err(InjectError::UnknownNode(name.into())),
        };
        let by_id = self.cib.children_named(status, "node_state").find(|&s| self.cib.id(s) == Some(&*id));
        let state = match by_id {
            Some(found) => found,
            None => {
                let state = self.cib.append_with(status, "node_state", &[("id", &id)]);
                self.changed();
                state
            }
        };
        self.cib.set_attr(state, "uname", name);
        Ok(state)
    }

    fn configured_node(&self, name: &str) -> Option<Element> {
        let nodes = self.cib.path(self.cib.root(), &["configuration", "nodes"])?;
        self.cib
            .children_named(nodes, "node")
            .find(|&n| self.cib.attr(n, "uname").is_some_and(|u| u.eq_ignore_ascii_case(name)))
    }

    /// The configured id of a node: that of its entry, or the name of a remote or guest node.
    fn node_id(&self, name: &str) -> Option<String> {
        if let Some(node) = self.configured_node(name) {
            return self.cib.id(node).map(str::to_owned);
        }
        let resources = self.cib.path(self.cib.root(), &["configuration", "resources"])?;
        let remote = self.cib.descendants(resources).any(|n| match self.cib.name(n) {
            "primitive" => {
                self.cib.id(n) == Some(name)
                    && self.cib.attr(n, "type").is_some_and(|t| t.eq_ignore_ascii_case("remote"))
                    && self.cib.attr(n, "provider").is_some_and(|p| p.eq_ignore_ascii_case("pacemaker"))
            }
            "nvpair" => self.cib.attr(n, "name") == Some("remote-node") && self.cib.attr(n, "value") == Some(name),
            _ => false,
        });
        remote.then(|| name.to_owned())
    }

    fn add_node(&mut self, name: &str) {
        if self.configured_node(name).is_some() {
            return;
        }
        if let Some(nodes) = self.cib.path(self.cib.root(), &["configuration", "nodes"]) {
            self.cib.append_with(nodes, "node", &[("id", name), ("uname", name)]);
            self.reconfigured();
        }
    }

    /// Writes the new state into a `node_state`.
    pub(crate) fn set_state(&mut self, state: Element, target: Target, origin: &str) {
        let (member, process, join, expected) = match target {
            Target::Up => ("true", "online", "member", "member"),
            Target::Down => ("false", "offline", "down", "down"),
            Target::Fail => ("false", "online", "member", "member"),
        };
        let values = [
            ("in_ccm", member),
            ("crmd", process),
            ("join", join),
            ("expected", expected),
            ("crm-debug-origin", origin),
        ];
        for (name, value) in values {
            self.cib.set_attr(state, name, value);
        }
        self.changed();
    }

    /// Removes a node's history and transient attributes.
    pub(crate) fn forget(&mut self, state: Element) {
        for name in ["lrm", "transient_attributes"] {
            for child in self.cib.children_named(state, name).collect::<Vec<_>>() {
                self.cib.remove(child);
                self.changed();
            }
        }
        self.histories.remove(&state);
    }

    fn child_or_new(&mut self, parent: Element, name: &str, id: Option<&str>) -> Element {
        match self.cib.child(parent, name) {
            Some(child) => child,
            None => {
                let child = self.cib.append(parent, name);
                if let Some(id) = id {
                    self.cib.set_attr(child, "id", id);
                }
                child
            }
        }
    }

    /// Finds or creates the history of a resource in a node state: under the first name that has one, else under `id`.
    pub(crate) fn history(
        &mut self,
        state: Element,
        names: &[&str],
        id: &str,
        agent: Agent<'_>,
        report: &mut Report,
    ) -> Option<Element> {
        let known = self.histories_of(state);
        // if there are several, none counts, and a new one is created
        let only = |name: &&str| known.get(*name).and_then(|all| <[Element; 1]>::try_from(&all[..]).ok());
        if let Some([history]) = names.iter().find_map(only) {
            return Some(history);
        }
        let node_id = self.cib.id(state).unwrap_or_default().to_owned();
        let shown = names.first().copied().unwrap_or(id);
        let (Some(class), Some(kind)) = (agent.class, agent.kind) else {
            report.error(format_args!(
                "Resource {shown} not found in the status section of {node_id} (supply class and type to continue)"
            ));
            return None;
        };
        if !CLASSES.iter().any(|k| k.eq_ignore_ascii_case(class)) {
            report.error(format_args!("Invalid class for {shown}: {class}"));
            return None;
        }
        if class.eq_ignore_ascii_case("ocf") && agent.provider.is_none() {
            report.error(format_args!("Please specify the provider for resource {shown}"));
            return None;
        }
        let lrm = self.child_or_new(state, "lrm", Some(&node_id));
        let resources = self.child_or_new(lrm, "lrm_resources", None);
        let history = self.cib.append_with(resources, "lrm_resource", &[("id", id), ("class", class)]);
        if let Some(provider) = agent.provider {
            self.cib.set_attr(history, "provider", provider);
        }
        self.cib.set_attr(history, "type", kind);
        self.histories_of(state).entry(id.into()).or_default().push(history);
        Some(history)
    }

    /// The history of a resource in a node state, if there is one.
    pub(crate) fn find_history(&mut self, state: Element, id: &str) -> Option<Element> {
        self.histories_of(state).get(id)?.first().copied()
    }

    /// The histories in a node state, which are read from the document on first use.
    fn histories_of(&mut self, state: Element) -> &mut Histories {
        let cib = &*self.cib;
        self.histories.entry(state).or_insert_with(|| {
            let mut known = Histories::default();
            let found = cib.child(state, "lrm").and_then(|lrm| cib.child(lrm, "lrm_resources"));
            for history in found.into_iter().flat_map(|resources| cib.children_named(resources, "lrm_resource")) {
                if let Some(id) = cib.id(history) {
                    known.entry(id.into()).or_default().push(history);
                }
            }
            known
        })
    }

    /// Adds a failure to the fail count of an operation [SM-4.3].
    #[allow(clippy::too_many_arguments, reason = "an operation, its result and where it goes")]
    pub(crate) fn add_failure(
        &mut self,
        state: Element,
        resource: &str,
        task: &str,
        interval_ms: u32,
        rc: i32,
        infinite: bool,
        report: &mut Report,
    ) {
        if rc == 0 || (rc == 7 && interval_ms == 0) {
            return;
        }
        let count = format!("fail-count-{resource}#{task}_{interval_ms}");
        let value = if infinite {
            "INFINITY".to_owned()
        } else {
            let known = self.transient(state, &count).and_then(|v| parse_integer(&v)).unwrap_or(0);
            known.saturating_add(1).to_string()
        };
        self.add_transient(state, &count, &value, report);
        let time = self.clock.to_string();
        self.add_transient(state, &format!("last-failure-{resource}#{task}_{interval_ms}"), &time, report);
    }

    pub(crate) fn transient(&self, state: Element, name: &str) -> Option<String> {
        let set = self.cib.path(state, &["transient_attributes", "instance_attributes"])?;
        let pair = self.cib.children_named(set, "nvpair").find(|&p| self.cib.attr(p, "name") == Some(name))?;
        self.cib.attr(pair, "value").map(str::to_owned)
    }

    /// The set of a node's transient attributes, which is created if there is none.
    pub(crate) fn transient_set(&mut self, state: Element) -> Element {
        let node_id = self.cib.id(state).unwrap_or_default().to_owned();
        let attributes = self.child_or_new(state, "transient_attributes", Some(&node_id));
        self.child_or_new(attributes, "instance_attributes", Some(&node_id))
    }

    pub(crate) fn add_transient(&mut self, state: Element, name: &str, value: &str, report: &mut Report) {
        let node_id = self.cib.id(state).unwrap_or_default().to_owned();
        report
            .tell("inject_attr", format_args!("Injecting attribute {name}={value} into /node_state '{node_id}'"))
            .with("name", name)
            .with("value", value)
            .with("node_path", "/node_state")
            .with("cib_node", &node_id);
        let set = self.transient_set(state);
        let existing = self.cib.children_named(set, "nvpair").find(|&p| self.cib.attr(p, "name") == Some(name));
        let pair = match existing {
            Some(pair) => pair,
            None => {
                let set_id = self.cib.id(set).unwrap_or_default().to_owned();
                pairs::append(self.cib, set, &sanitize_id(&format!("{set_id}-{name}")), name, value)
            }
        };
        self.cib.set_attr(pair, "value", value);
        self.changed();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cib_core::xml::Document;

    /// Observed with Pacemaker.
    #[test]
    fn changes_are_counted_as_in_a_cluster() {
        let text = r#"<cib epoch="5" num_updates="3"><configuration><nodes><node id="1" uname="a"/></nodes>
          </configuration>
<status><node_state id="1" uname="a"><lrm id="1"/><transient_attributes id="1"/></node_state></status></cib>"#;
        let mut cib = Document::parse(text).unwrap();
        let version =
            |cib: &Document| ["epoch", "num_updates"].map(|name| cib.attr(cib.root(), name).unwrap().to_owned());
        let mut copy = Copy::new(&mut cib, 0, true);
        let state = copy.node_state("a", None).unwrap();
        copy.forget(state);
        assert_eq!(version(copy.cib), ["5", "5"]);
        let state = copy.node_state("b", None).unwrap();
        assert_eq!(version(copy.cib), ["6", "1"], "the node is configured, then it has a state");
        copy.set_state(state, Target::Up, "test");
        assert_eq!(version(copy.cib), ["6", "2"]);
    }
}
