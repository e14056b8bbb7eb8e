//! The facts on which parsing depends besides the text: the schema, the agents, the nodes.

use crate::rules::compare_versions;

/// A source of meta-data of resource agents. Library users without agents take [`NoAgents`].
pub trait Agents {
    /// The providers of class `ocf` that have an agent of this name.
    fn providers(&self, agent: &str) -> Vec<String>;
    /// The meta-data of an agent, if it is available.
    fn meta_data(&self, class: &str, provider: Option<&str>, agent: &str) -> Option<AgentMetaData>;
}

/// Knows no agents: types without provider get `heartbeat`, and parameters are taken as they are.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoAgents;

impl Agents for NoAgents {
    fn providers(&self, _agent: &str) -> Vec<String> {
        Vec::new()
    }

    fn meta_data(&self, _class: &str, _provider: Option<&str>, _agent: &str) -> Option<AgentMetaData> {
        None
    }
}

/// The part of an agent's meta-data that the language uses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AgentMetaData {
    /// The parameters.
    pub parameters: Vec<AgentParameter>,
    /// The operations, with their advised attributes in order, the name left out.
    pub actions: Vec<AgentAction>,
}

/// A parameter of an agent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AgentParameter {
    /// The parameter's name.
    pub name: String,
    /// Whether the parameter is required.
    pub required: bool,
    /// Whether no two resources of the agent may have the same value.
    pub unique: bool,
    /// Whether it is deprecated or obsoletes another one; it is then never required.
    pub deprecated: bool,
}

/// An operation that an agent offers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AgentAction {
    /// The action's name.
    pub name: String,
    /// The action's advised attributes, such as `timeout`.
    pub advised: Vec<(String, String)>,
}

impl AgentAction {
    /// An advised attribute.
    #[must_use]
    pub fn advice(&self, name: &str) -> Option<&str> {
        self.advised.iter().find(|(own, _)| own == name).map(|(_, value)| value.as_str())
    }
}

/// The facts on which parsing depends besides the text.
#[derive(Clone)]
pub struct Dialect<'a> {
    /// The schema that the configuration declares, such as `pacemaker-3.9`.
    pub schema: String,
    /// Whether the old role names are turned into the new ones.
    pub new_role_names: bool,
    /// The agents.
    pub agents: &'a dyn Agents,
    /// The cluster nodes, for a fencing topology without targets.
    pub nodes: Vec<String>,
    /// Whether characters outside ASCII become character references, as crmsh does with files [SH-2.5].
    pub ascii: bool,
}

impl Default for Dialect<'_> {
    fn default() -> Self {
        Dialect {
            schema: "pacemaker-3.9".to_owned(),
            new_role_names: false,
            agents: &NoAgents,
            nodes: Vec::new(),
            ascii: false,
        }
    }
}

impl Dialect<'_> {
    /// Whether the schema is at least `version`. An unknown schema counts as newer.
    pub(super) fn schema_is_at_least(&self, version: &str) -> bool {
        match self.schema.strip_prefix("pacemaker-") {
            Some(own) if own.starts_with(|c: char| c.is_ascii_digit()) => compare_versions(own, version).is_ge(),
            _ => true,
        }
    }

    /// Whether the schema knows `Promoted` and `Unpromoted`.
    pub(super) fn knows_promoted(&self) -> bool {
        self.schema_is_at_least("3.7")
    }

    /// The roles of the schema, in the order in which they are compared with a word [SH-3.9].
    pub(super) fn roles(&self) -> &'static [&'static str] {
        if self.knows_promoted() {
            &["Stopped", "Started", "Promoted", "Unpromoted", "Master", "Slave"]
        } else {
            &["Stopped", "Started", "Master", "Slave"]
        }
    }
}

/// The actions that constraints name.
pub(super) const ACTIONS: [&str; 4] = ["start", "promote", "demote", "stop"];
/// The kinds of orders.
pub(super) const KINDS: [&str; 3] = ["Optional", "Mandatory", "Serialize"];
/// The attributes of an operation [SH-4.3].
pub(super) const OP_ATTRIBUTES: [&str; 10] = [
    "id",
    "name",
    "interval",
    "description",
    "start-delay",
    "interval-origin",
    "timeout",
    "enabled",
    "record-pending",
    "role",
];

/// The canonical spelling of `name`, if it is an attribute of an operation.
pub(super) fn op_attribute(name: &str, dialect: &Dialect<'_>) -> Option<&'static str> {
    let more: &[&'static str] = if dialect.schema_is_at_least("3.0") { &["on-fail"] } else { &["on-fail", "requires"] };
    OP_ATTRIBUTES.iter().chain(more).find(|known| known.eq_ignore_ascii_case(name)).copied()
}
