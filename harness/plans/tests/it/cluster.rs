//! A CIB that changes as that of a cluster does: by the results of actions, and by events.

use cib_core::cib::pairs;
use cib_core::xml::{Document, XmlNode};
use policy_core::Options;
use policy_core::display::report::Report;
use policy_core::display::simulate::{Copy, Injections, execute_compact, try_inject};
use policy_core::scheduler::graph::{Action, CompactGraph, ElementKind, Step};
use policy_core::scheduler::model::{Model, Role, base_name};

const EMPTY: &str = r#"<cib validate-with="pacemaker-4.0" crm_feature_set="3.20.5" admin_epoch="0" epoch="1"
    num_updates="0" have-quorum="1" dc-uuid="1"><configuration><crm_config/><nodes/><resources/><constraints/>
    </configuration><status/></cib>"#;

#[derive(Clone)]
pub(crate) struct Cluster {
    pub(crate) cib: Document,
    pub(crate) clock: i64,
    /// The resource and the operation that fails the next time.
    failing: Option<(String, String)>,
}

impl Cluster {
    /// All members are online, and nothing has been probed. Members are named n1, n2 and so on.
    pub(crate) fn new(configuration: &str) -> Cluster {
        let mut cib = Document::parse(EMPTY).unwrap();
        cib_core::crmsh::configure(&mut cib, configuration).unwrap_or_else(|error| panic!("{error}\n{configuration}"));
        let mut cluster = Cluster { cib, clock: 1_800_000_000, failing: None };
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

    fn members(&self) -> Vec<String> {
        let nodes = self.cib.children(self.cib.path(self.cib.root(), &["configuration", "nodes"]).unwrap());
        nodes.filter_map(|it| self.cib.attr(it, "uname")).filter(|it| it.starts_with('n')).map(str::to_owned).collect()
    }

    fn state(&mut self, node: &str) -> XmlNode {
        let status = self.cib.child(self.cib.root(), "status").unwrap();
        let known = self.cib.children(status).find(|&it| self.cib.attr(it, "uname") == Some(node));
        known.unwrap_or_else(|| match node.strip_prefix('n') {
            Some(id) => self.cib.append_with(status, "node_state", &[("id", id), ("uname", node)]),
            None => {
                self.cib.append_with(status, "node_state", &[("id", node), ("uname", node), ("remote_node", "true")])
            }
        })
    }

    fn is_up(&mut self, node: &str) -> bool {
        let state = self.state(node);
        self.cib.attr(state, "in_ccm") == Some("true")
    }

    fn set_state(&mut self, node: &str, is_up: bool, is_expected: bool) {
        let state = self.state(node);
        let values = if is_up { ["true", "online", "member"] } else { ["false", "offline", "down"] };
        ["in_ccm", "crmd", "join"].iter().zip(values).for_each(|(name, value)| self.cib.set_attr(state, name, value));
        self.cib.set_attr(state, "expected", if is_expected { "member" } else { "down" });
        if let Some(coordinator) = self.members().into_iter().find(|it| self.is_up(it)) {
            self.cib.set_attr(self.cib.root(), "dc-uuid", &coordinator[1..]);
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

    /// Records the result of an action, and returns whether it has succeeded.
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
            "do_shutdown" => self.power_off(node),
            "cancel" => self.erase(node, |_, it| it == action.element.key),
            "delete" | "lrm_delete" => self.erase(node, |name, it| name == "lrm_resource" && it == id),
            "clear_failcount" => {
                self.erase(node, |_, it| it.contains(&format!("-{id}#")) || it == format!("{id}_last_failure_0"));
            }
            "notify" => {}
            operation => {
                let fails = self.failing.take_if(|it| it.0 == base_name(id) && it.1 == operation).is_some();
                let failures = Vec::from_iter(fails.then(|| format!("{}@{node}=1", action.element.key)));
                let mut graph = CompactGraph::default();
                graph.steps.push(Step::new(0, action.clone(), Vec::new()));
                execute_compact(
                    &mut Copy::new(&mut self.cib, self.clock, false),
                    model,
                    &graph,
                    &failures,
                    &mut Report::new(),
                );
                if operation == "stop" {
                    self.erase(node, |_, it| it.starts_with(&format!("{id}_monitor_")));
                }
                if operation == "start" && model.node(id).is_some() {
                    let state = self.state(id);
                    self.cib.set_attr(state, "node_fenced", "0");
                }
                return !fails;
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
        let (interval, rc) = if m[r].role == Role::Promoted { (9000, 9) } else { (10_000, 1) };
        let (id, node) = (m.text(m.history_name(r)), m.node_name(node));
        let (state, key) = (self.state(node), format!("{id}_monitor_{interval}"));
        let Some(monitor) = self.cib.find_id(state, &key) else { return };
        let digest = self.cib.attr(monitor, "op-digest").unwrap().to_owned();
        let injections = Injections { operations: vec![format!("{key}@{node}={rc}")], ..Injections::default() };
        try_inject(&mut Copy::new(&mut self.cib, self.clock, false), &m, &injections, &mut Report::new()).unwrap();
        // With another digest, the failure would be cleared as one of an older configuration.
        let failure = self.cib.find_id(state, &format!("{id}_last_failure_0")).unwrap();
        self.cib.set_attr(failure, "op-digest", &digest);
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
            ["refresh", name] => {
                for node in self.members().into_iter().filter(|it| self.is_up(it)).collect::<Vec<_>>() {
                    self.erase(&node, |element, id| element == "lrm_resource" && base_name(id) == name);
                }
            }
            ["fail", name, operation] => self.failing = Some((name.to_owned(), operation.to_owned())),
            ["ticket", granted] => {
                let status = self.cib.child(root, "status").unwrap();
                let tickets = self.cib.child(status, "tickets").unwrap_or_else(|| self.cib.append(status, "tickets"));
                let ticket = pairs::set(&mut self.cib, tickets, "ticket_state", "site");
                self.cib.set_attr(ticket, "granted", granted);
            }
            ["wait", seconds] => self.clock += seconds.parse::<i64>().unwrap(),
            [kind @ ("meta" | "instance"), id, name, value] => {
                let owner =
                    self.cib.find_id(self.cib.path(root, &["configuration", "resources"]).unwrap(), id).unwrap();
                pairs::put(&mut self.cib, owner, &format!("{kind}_attributes"), &format!("{id}-{kind}"), name, value);
            }
            ["prefer", id, node, score] => {
                let constraints = self.cib.path(root, &["configuration", "constraints"]).unwrap();
                let attributes =
                    [("id", &*format!("at-{}", self.clock)), ("rsc", id), ("node", node), ("score", score)];
                self.cib.append_with(constraints, "rsc_location", &attributes);
            }
            _ => panic!("unknown event: {event}"),
        }
    }
}
