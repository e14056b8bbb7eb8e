//! A CIB that changes as that of a cluster does: by the results of actions, and by events.

use crate::run::changes_nothing;
use crate::services::Services;
use cib_core::cib::pairs;
use cib_core::xml::{Document, XmlNode};
use policy_core::Options;
use policy_core::display::report::Report;
use policy_core::display::simulate::{Copy, Injections, execute_compact, try_inject};
use policy_core::scheduler::graph::{Action, CompactGraph, ElementKind, Step};
use policy_core::scheduler::model::{Model, Role, base_name};

pub(crate) const EMPTY: &str = r#"<cib validate-with="pacemaker-4.0" crm_feature_set="3.20.5" admin_epoch="0" epoch="1"
    num_updates="0" have-quorum="1" dc-uuid="1"><configuration><crm_config/><nodes/><resources/><constraints/>
    </configuration><status/></cib>"#;

/// The meta-attribute with the promotion score that an agent sets when it starts, and deletes when it stops.
pub(crate) const AGENT_SCORE: &str = "agent-score";

/// The document for a text of `crm configure`.
pub(crate) fn configured(configuration: &str) -> Document {
    let mut cib = Document::parse(EMPTY).unwrap();
    cib_core::crmsh::configure(&mut cib, configuration).unwrap_or_else(|error| panic!("{error}\n{configuration}"));
    cib
}

#[derive(Clone)]
pub(crate) struct Cluster {
    pub(crate) cib: Document,
    pub(crate) clock: i64,
    pub(crate) services: Services,
    /// The names and ids of the members.
    members: Vec<(String, String)>,
    /// The resource and the operation that fails the next time.
    failing: Option<(String, String)>,
}

impl Cluster {
    pub(crate) fn new(configuration: &str) -> Cluster {
        Cluster::of(configured(configuration))
    }

    /// The cluster of a document with an empty status. All members are online, and all tickets are granted.
    pub(crate) fn of(cib: Document) -> Cluster {
        let clock = 1_800_000_000;
        let m = Model::read(&cib, &Options::at(clock)).unwrap();
        let members = m.nodes.iter().filter(|it| !it.is_remote_type());
        let members = members.map(|it| (m.text(it.name).to_owned(), m.text(it.id).to_owned())).collect();
        let mut cluster = Cluster { cib, clock, services: Services::default(), members, failing: None };
        cluster.members().iter().for_each(|node| cluster.set_state(node, true, true));
        cluster.apply("ticket true");
        cluster
    }

    pub(crate) fn options(&self) -> Options {
        Options::at(self.clock)
    }

    pub(crate) fn model(&self) -> Model {
        Model::read(&self.cib, &self.options()).unwrap()
    }

    pub(crate) fn members(&self) -> Vec<String> {
        self.members.iter().map(|it| it.0.clone()).collect()
    }

    fn state(&mut self, node: &str) -> XmlNode {
        let status = self.cib.child(self.cib.root(), "status").unwrap();
        let known = self.cib.children(status).find(|&it| self.cib.attr(it, "uname") == Some(node));
        known.unwrap_or_else(|| match self.members.iter().find(|it| it.0 == node) {
            Some((_, id)) => self.cib.append_with(status, "node_state", &[("id", id), ("uname", node)]),
            None => {
                self.cib.append_with(status, "node_state", &[("id", node), ("uname", node), ("remote_node", "true")])
            }
        })
    }

    pub(crate) fn is_up(&self, node: &str) -> bool {
        let mut states = self.cib.children(self.cib.child(self.cib.root(), "status").unwrap());
        states.any(|it| self.cib.attr(it, "uname") == Some(node) && self.cib.attr(it, "in_ccm") == Some("true"))
    }

    fn set_state(&mut self, node: &str, is_up: bool, is_expected: bool) {
        let state = self.state(node);
        let values = if is_up { ["true", "online", "member"] } else { ["false", "offline", "down"] };
        ["in_ccm", "crmd", "join"].iter().zip(values).for_each(|(name, value)| self.cib.set_attr(state, name, value));
        self.cib.set_attr(state, "expected", if is_expected { "member" } else { "down" });
        if let Some((_, coordinator)) = self.members.iter().find(|it| self.is_up(&it.0)) {
            self.cib.set_attr(self.cib.root(), "dc-uuid", coordinator);
        }
        if !is_up {
            self.services.end(&|it, _| it == node);
        }
    }

    /// Removes the elements of a node's status that a test of their name and id selects.
    fn erase(&mut self, node: &str, test: impl Fn(&str, &str) -> bool) {
        let state = self.state(node);
        let cib = &mut self.cib;
        let selected = |&it: &XmlNode| test(cib.name(it), cib.attr(it, "name").or(cib.id(it)).unwrap_or(""));
        cib.descendants(state).filter(selected).collect::<Vec<_>>().into_iter().for_each(|it| cib.remove(it));
    }

    fn power_off(&mut self, node: &str) {
        self.set_state(node, false, false);
        self.erase(node, |name, _| matches!(name, "lrm" | "transient_attributes"));
    }

    fn set_attribute(&mut self, node: &str, name: &str, value: &str) {
        let state = self.state(node);
        let known = self.cib.child(state, "transient_attributes");
        let owner = known.unwrap_or_else(|| pairs::set(&mut self.cib, state, "transient_attributes", node));
        pairs::put(&mut self.cib, owner, "instance_attributes", &format!("status-{node}"), name, value);
    }

    /// Whether an operation gets to its node. One on a remote node is lost if the connection is down.
    pub(crate) fn can_reach(&self, action: &Action) -> bool {
        let is_sent = action.element.kind == ElementKind::Resource && !changes_nothing(action);
        let node = action.element.node.as_ref().filter(|_| is_sent).map(|it| it.name.as_str());
        node.is_none_or(|node| self.members.iter().any(|it| it.0 == node || self.services.probe(&it.0, node) != 7))
    }

    /// Records the result of an action, and returns whether it is the expected one.
    pub(crate) fn execute(&mut self, model: &Model, action: &Action) -> bool {
        let Some(node) = action.element.node.as_ref().map(|it| it.name.as_str()) else { return true };
        let id = action.primitive.as_ref().map_or("", |it| &it.id);
        self.clock += 1;
        match action.element.operation.as_str() {
            "stonith" if action.meta("stonith_action") != Some("on") => {
                self.power_off(node);
                let state = self.state(node);
                self.cib.set_attr(state, "node_fenced", &self.clock.to_string());
            }
            _ if action.element.kind == ElementKind::Pseudo => {}
            "stonith" => {
                self.set_attribute(node, "#node-unfenced", &self.clock.to_string());
                for name in ["digests-all", "digests-secure"] {
                    action
                        .meta(&name.replace('-', "_"))
                        .inspect(|it| self.set_attribute(node, &format!("#{name}"), it));
                }
            }
            "do_shutdown" => self.power_off(node),
            "cancel" => self.erase(node, |_, it| it == action.element.key),
            "delete" | "lrm_delete" => self.erase(node, |name, it| name == "lrm_resource" && it == id),
            "clear_failcount" => {
                self.erase(node, |_, it| it.contains(&format!("-{id}#")) || it == format!("{id}_last_failure_0"));
            }
            "notify" => {}
            operation => {
                let fails = self.failing.take_if(|it| it.0 == base_name(id) && it.1 == operation).is_some();
                let is_probe = operation == "monitor" && action.interval_ms() == 0;
                let found = is_probe.then(|| self.services.probe(node, id)).filter(|&rc| rc != action.target_rc());
                let unexpected = fails.then_some(1).or(found);
                let failures = Vec::from_iter(unexpected.map(|rc| format!("{}@{node}={rc}", action.element.key)));
                let mut graph = CompactGraph::default();
                graph.steps.push(Step::new(0, action.clone(), Vec::new()));
                execute_compact(
                    &mut Copy::new(&mut self.cib, self.clock, false),
                    model,
                    &graph,
                    &failures,
                    &mut Report::new(),
                );
                if !fails {
                    self.services.apply(model, action, node, id);
                    let resource = model.resource(id).or_else(|| model.resource(format!("{id}:0").as_str()));
                    match (operation, resource.and_then(|r| model.meta(r, AGENT_SCORE))) {
                        ("start", Some(score)) => self.set_attribute(node, &format!("master-{id}"), score),
                        ("stop", Some(_)) => self.erase(node, |_, it| it.strip_prefix("master-") == Some(id)),
                        _ => {}
                    }
                }
                if found.is_some() {
                    self.erase(node, |_, it| it.ends_with(&format!("-{id}#monitor_0")));
                }
                if operation == "stop" {
                    self.erase(node, |_, it| it.starts_with(&format!("{id}_monitor_")));
                }
                if operation == "start" && model.node(id).is_some() {
                    let state = self.state(id);
                    self.cib.set_attr(state, "node_fenced", "0");
                }
                return unexpected.is_none();
            }
        }
        true
    }

    /// Makes the monitor of one instance of a primitive fail: that on a node, or else the one in the highest role.
    fn kill(&mut self, name: &str, node: Option<&str>) {
        let m = self.model();
        let nodes = m.nodes_in_order().filter(|&it| m[it].online() && node.is_none_or(|name| m.node_name(it) == name));
        let active = nodes.flat_map(|node| m[node].active.iter().map(move |&r| (r, node)));
        let Some((r, node)) = active.filter(|it| base_name(m.id(it.0)) == name).max_by_key(|it| m[it.0].role) else {
            return;
        };
        let (healthy, rc) = if m[r].role == Role::Promoted { ("8", 9) } else { ("0", 1) };
        let (id, node) = (m.text(m.history_name(r)), m.node_name(node));
        let (state, prefix) = (self.state(node), format!("{id}_monitor_"));
        let is_it = |&it: &XmlNode| {
            self.cib.id(it).is_some_and(|key| key.starts_with(&prefix)) && self.cib.attr(it, "rc-code") == Some(healthy)
        };
        let Some(monitor) = self.cib.descendants(state).find(is_it) else { return };
        self.services.end(&|here, it| (here, it) == (node, id));
        let key = self.cib.id(monitor).unwrap();
        let digest = self.cib.attr(monitor, "op-digest").unwrap().to_owned();
        let injections = Injections { operations: vec![format!("{key}@{node}={rc}")], ..Injections::default() };
        try_inject(&mut Copy::new(&mut self.cib, self.clock, false), &m, &injections, &mut Report::new()).unwrap();
        // With another digest, the failure would be cleared as one of an older configuration.
        let failure = self.cib.find_id(state, &format!("{id}_last_failure_0")).unwrap();
        self.cib.set_attr(failure, "op-digest", &digest);
    }

    /// Deletes the histories and fail counts of a primitive on all nodes that can be reached. Like the controller, it
    /// leaves an empty history where the primitive runs and might not be probed again.
    fn refresh(&mut self, name: &str) {
        let m = self.model();
        let limits_discovery = self.cib.descendants(self.cib.root()).any(|it| {
            self.cib.attr(it, "resource-discovery").is_some_and(|mode| mode != "always")
                || self.cib.attr(it, "name") == Some("resource-discovery-enabled")
        });
        for node in m.nodes_in_order().filter(|&it| m[it].online()).map(|it| m.node_name(it)) {
            let state = self.state(node);
            for element in Vec::from_iter(self.cib.descendants(state).filter(|&it| self.cib.name(it) == "lrm_resource"))
            {
                match self.cib.id(element).filter(|id| base_name(id) == name) {
                    Some(id) if limits_discovery && self.services.probe(node, id) != 7 => {
                        Vec::from_iter(self.cib.children(element)).into_iter().for_each(|it| self.cib.remove(it));
                    }
                    Some(_) => self.cib.remove(element),
                    None => {}
                }
            }
            self.erase(node, |_, id| {
                let counted =
                    ["fail-count-", "last-failure-"].iter().find_map(|it| id.strip_prefix(it)?.split_once('#'));
                counted.is_some_and(|it| base_name(it.0) == name)
            });
        }
    }

    /// Applies an event. `cases/README.md` lists them.
    pub(crate) fn apply(&mut self, event: &str) {
        self.clock += 1;
        let root = self.cib.root();
        match event.split_whitespace().collect::<Vec<_>>()[..] {
            ["lose" | "shutdown", node] if !self.is_up(node) => {}
            ["lose", node] => self.set_state(node, false, true),
            ["shutdown", node] => self.set_attribute(node, "shutdown", &self.clock.to_string()),
            ["boot", node] if self.is_up(node) => {}
            ["boot", node] => {
                // A node that runs guests would take them down, so it returns only once it is known to be empty.
                let state = self.state(node);
                if self.cib.child(state, "lrm").is_none() {
                    self.set_state(node, true, true);
                }
            }
            ["isolate", node] => {
                self.members().iter().filter(|it| *it != node).for_each(|it| self.apply(&format!("lose {it}")));
                self.cib.set_attr(root, "have-quorum", "0");
            }
            ["attribute", node, name, value] => self.set_attribute(node, name, value),
            ["kill", name] => self.kill(name, None),
            ["kill", name, node] => self.kill(name, Some(node)),
            ["refresh", name] => self.refresh(name),
            ["forget", name] => {
                for node in self.members().into_iter().filter(|it| self.is_up(it)).collect::<Vec<_>>() {
                    self.erase(&node, |element, id| element == "lrm_resource" && base_name(id) == name);
                    self.services.end(&|here, id| here == node && base_name(id) == name);
                }
            }
            ["fail", name, operation] => self.failing = Some((name.to_owned(), operation.to_owned())),
            ["ticket", granted] => {
                let status = self.cib.child(root, "status").unwrap();
                let tickets = self.cib.child(status, "tickets").unwrap_or_else(|| self.cib.append(status, "tickets"));
                let names = self.cib.descendants(root).filter_map(|it| self.cib.attr(it, "ticket"));
                for name in Vec::from_iter(names.map(str::to_owned)) {
                    let ticket = pairs::set(&mut self.cib, tickets, "ticket_state", &name);
                    self.cib.set_attr(ticket, "granted", granted);
                }
            }
            ["property", name, value] => {
                let options = self.cib.path(root, &["configuration", "crm_config"]).unwrap();
                pairs::put(&mut self.cib, options, "cluster_property_set", "cib-bootstrap-options", name, value);
            }
            ["wait", seconds] => self.clock += seconds.parse::<i64>().unwrap(),
            [kind @ ("meta" | "instance"), id, name, value] => {
                if kind == "instance" {
                    self.services.change_parameters(id);
                }
                let owner =
                    self.cib.find_id(self.cib.path(root, &["configuration", "resources"]).unwrap(), id).unwrap();
                pairs::put(&mut self.cib, owner, &format!("{kind}_attributes"), &format!("{id}-{kind}"), name, value);
            }
            ["prefer", id, node, score, ref role @ ..] => {
                let constraints = self.cib.path(root, &["configuration", "constraints"]).unwrap();
                let attributes =
                    [("id", &*format!("at-{}", self.clock)), ("rsc", id), ("node", node), ("score", score)];
                let location = self.cib.append_with(constraints, "rsc_location", &attributes);
                role.iter().for_each(|role| self.cib.set_attr(location, "role", role));
            }
            _ => panic!("unknown event: {event}"),
        }
    }
}
