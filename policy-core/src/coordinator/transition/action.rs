//! Properties of one action of a graph that the coordinator needs.

use crate::scheduler::graph::{Action, Element, ElementKind, Place, Primitive};

impl Action {
    /// An action without node, resource or attributes.
    pub fn new(id: u32, kind: ElementKind, operation: &str, key: &str) -> Self {
        let element = Element {
            kind,
            on_cib: false,
            id,
            operation: operation.to_owned(),
            key: key.to_owned(),
            internal_key: None,
            node: None,
            router: None,
        };
        Action {
            element,
            shutdown_lock: None,
            primitive: None,
            attributes: Vec::new(),
            params: Vec::new(),
            downed: Vec::new(),
            maintenance: Vec::new(),
        }
    }

    /// Assigns the action to the node with this name and XML id.
    #[must_use]
    pub fn on(mut self, name: &str, uuid: &str) -> Self {
        self.element.node = Some(Place { name: name.to_owned(), uuid: uuid.to_owned() });
        self
    }

    /// A `CRM_meta_*` attribute, `name` without the prefix.
    pub fn meta(&self, name: &str) -> Option<&str> {
        let is_it = |(full, _): &&(String, String)| full.strip_prefix("CRM_meta_") == Some(name);
        self.attributes.iter().find(is_it).map(|(_, value)| value.as_str())
    }

    /// A numeric `CRM_meta_*` attribute.
    pub fn meta_number(&self, name: &str) -> Option<i64> {
        self.meta(name)?.parse().ok()
    }

    /// Timeout with start delay, in milliseconds; 0 if none is given ([CT-5.3]).
    pub fn timeout_ms(&self) -> u64 {
        let part = |name| self.meta_number(name).unwrap_or(0).max(0) as u64;
        part("timeout").saturating_add(part("start_delay"))
    }

    /// How often the executor repeats it after a timeout ([RA-8.13]).
    pub(in crate::coordinator) fn timeout_retries(&self) -> u64 {
        const MAX_RETRIES: u64 = 10;
        let named = |wanted: &str| self.attributes.iter().chain(&self.params).find(|(name, _)| name == wanted);
        let setting = named("timeout-retries").or_else(|| named("CRM_meta_timeout_retries"));
        let setting = setting.filter(|_| self.element.operation == "monitor" && self.interval_ms() > 0);
        let retries = setting.and_then(|(_, value)| u64::try_from(cib_core::rules::parse_integer(value)?).ok());
        retries.map_or(0, |retries| MAX_RETRIES.min(retries))
    }

    /// The result that is expected.
    pub fn target_rc(&self) -> i32 {
        self.meta_number("op_target_rc").unwrap_or(0) as i32
    }

    /// Interval in milliseconds; 0 for an operation that runs once.
    pub fn interval_ms(&self) -> u64 {
        self.meta_number("interval").unwrap_or(0).max(0) as u64
    }

    /// Whether the action's result is not awaited.
    pub fn no_wait(&self) -> bool {
        self.meta("op_no_wait") == Some("true")
    }

    /// Whether the action moves a resource from one node to another.
    pub fn is_migration(&self) -> bool {
        matches!(self.element.operation.as_str(), "migrate_to" | "migrate_from")
    }

    /// Its description in messages, as `db_start_0 on n1` or `fencing (reboot) of n3`.
    pub(in crate::coordinator) fn name(&self) -> String {
        let node = self.element.node.as_ref().map_or("an unknown node", |node| node.name.as_str());
        match self.meta("stonith_action") {
            Some(action) => format!("fencing ({action}) of {node}"),
            None => format!("{} on {node}", self.element.key),
        }
    }

    /// Name of the node that is asked to carry it out.
    pub fn receiver(&self) -> Option<&str> {
        self.element.router.as_deref().or(self.element.node.as_ref().map(|p| p.name.as_str()))
    }

    /// Nodes to whose load it adds ([CT-5.7]).
    pub(super) fn loaded_nodes(&self) -> Vec<&str> {
        if self.element.router.is_none() && self.is_migration() {
            return [self.meta("migrate_source"), self.meta("migrate_target")].into_iter().flatten().collect();
        }
        match &self.element.node {
            // The member that passes a probe on has next to no work with it. A guest has no processors of its own.
            Some(host) if self.is_probe() && self.meta("physical_host").is_none() => vec![&host.name],
            _ => self.receiver().into_iter().collect(),
        }
    }

    /// Whether it only asks whether a resource runs.
    pub(crate) fn is_probe(&self) -> bool {
        self.element.operation == "monitor" && self.interval_ms() == 0
    }

    /// Whether it is an awaited probe, for which a member runs an agent on its own machine.
    pub(super) fn is_own_probe(&self) -> bool {
        let is_local = self.element.kind == ElementKind::Resource && self.element.router.is_none();
        is_local && self.is_probe() && !self.no_wait() && !self.connects()
    }

    /// Whether it probes, starts or monitors the connection to a remote node.
    pub(crate) fn connects(&self) -> bool {
        matches!(self.element.operation.as_str(), "start" | "monitor")
            && self.primitive.as_ref().is_some_and(Primitive::is_connection)
    }
}

impl Primitive {
    /// Whether it is the connection to a remote node.
    pub(in crate::coordinator) fn is_connection(&self) -> bool {
        [&self.class, &self.provider, &self.agent].map(Option::as_deref) == ["ocf", "pacemaker", "remote"].map(Some)
    }
}
