//! The entries of an inventory: what the operations of agents prove about them, and the form in which they are
//! recorded.

use crate::translate;
use agents::executor;
use agents::standard::{AgentName, Call, Parameters, Standard};
use harness_ownership::inventory::{Entry, State};
use harness_ownership::{Outcome, Role};
use policy_core::coordinator::controller::{Controller, Operation, Report, op_status};
use policy_core::scheduler::graph::Primitive;
use policy_core::scheduler::holdings::Holding;
use policy_core::scheduler::status::RUNS_OUTSIDE;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

const META: &str = "CRM_meta_";
/// With a number, the name under which an entry keeps a parameter that a refresh has replaced, as `NAME=VALUE`.
const FORMER: &str = "CRM_meta_former_parameter_";
/// The meta-attributes by which an agent knows its instance, and the kind of its clone.
const OF_INSTANCE: [&str; 8] = [
    "clone",
    "clone_max",
    "clone_node_max",
    "globally_unique",
    "master_max",
    "master_node_max",
    "promoted_max",
    "promoted_node_max",
];
/// The exit codes of a monitor for a promoted instance: running, failed and degraded.
const PROMOTED: [i32; 3] = [8, 9, 191];
/// Those for a running instance that is not promoted.
const UNPROMOTED: [i32; 2] = [0, 190];

pub(crate) type Inventory = harness_ownership::inventory::Inventory<Definition>;

/// An agent, with the parameters and meta-attributes of one of its operations.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Definition {
    pub(crate) agent: AgentName,
    parameters: Arc<Parameters>,
}

fn is_parameter(name: &str) -> bool {
    !name.starts_with(META) && name != "crm_feature_set"
}

impl Definition {
    pub(crate) fn of(operation: &Operation) -> Self {
        Definition { agent: translate::agent(&operation.agent), parameters: translate::operation(operation).parameters }
    }

    /// That of a connection to a remote host, or to the guest in this VM or container.
    pub(crate) fn of_connection(launcher: Option<&str>) -> Self {
        let parameters = launcher.map(|it| (format!("{META}container"), it.to_owned())).into_iter().collect();
        let agent =
            AgentName { standard: Standard::Ocf, provider: Some("pacemaker".into()), type_name: "remote".into() };
        Definition { agent, parameters: Arc::new(parameters) }
    }

    fn parameters(&self) -> impl Iterator<Item = (&String, &String)> {
        self.parameters.iter().filter(|(name, _)| is_parameter(name))
    }

    pub(crate) fn is_same_service(&self, other: &Definition) -> bool {
        self.agent.same(&other.agent) && self.parameters().eq(other.parameters())
    }

    fn pairs(&self) -> Vec<(String, String)> {
        self.parameters.iter().map(|(name, value)| (name.clone(), value.clone())).collect()
    }

    /// What a service with this definition holds ([OW-12.1]).
    pub(crate) fn holding(&self, controller: &Controller) -> Holding {
        let agent = self.primitive("");
        let meta = controller.agent_meta(&agent);
        let mut holding = Holding::of(&agent, &self.pairs(), meta.as_deref());
        for (name, value) in self.former().filter_map(|it| it.1.split_once('=')) {
            let mut pairs = self.pairs();
            pairs.retain(|it| it.0 != name);
            pairs.push((name.to_owned(), value.to_owned()));
            holding.identifiers.extend(Holding::of(&agent, &pairs, meta.as_deref()).identifiers);
        }
        holding
    }

    fn former(&self) -> impl Iterator<Item = (&String, &String)> {
        self.parameters.iter().filter(|it| it.0.starts_with(FORMER))
    }

    /// This one as the service was started, if a refresh has replaced a disk or address since.
    pub(crate) fn before_refresh(&self) -> Option<Definition> {
        let mut earlier = self.clone();
        let former =
            self.former().filter_map(|it| it.1.split_once('=')).map(|(name, value)| (name.into(), value.into()));
        Arc::make_mut(&mut earlier.parameters).extend(Vec::from_iter(former).into_iter().rev());
        (earlier != *self).then_some(earlier)
    }

    /// What another definition needs in order to hold the disks and addresses of this one, too.
    pub(crate) fn kept_by(&self, controller: &Controller, other: &Definition) -> Vec<(String, String)> {
        let is_kept = |&(name, value): &(&String, &String)| {
            let mut changed = other.clone();
            Arc::make_mut(&mut changed.parameters).insert(name.clone(), value.clone());
            changed.compare_identifiers(controller, other).contains(&false)
        };
        let numbered = (self.former().count()..).zip(self.parameters().filter(is_kept));
        numbered.map(|(number, (name, value))| (format!("{FORMER}{number}"), format!("{name}={value}"))).collect()
    }

    /// For each value that is known to identify its service, whether another definition has that, too.
    pub(crate) fn compare_identifiers(&self, controller: &Controller, other: &Definition) -> Vec<bool> {
        let taken = Holding::taken_by(&other.primitive(""), &other.pairs()).identifiers;
        self.holding(controller).identifiers.iter().filter(|it| it.is_certain()).map(|it| taken.contains(it)).collect()
    }

    pub(crate) fn has_parameter(&self, name: &str, value: &str) -> bool {
        self.parameters.get(name).is_some_and(|it| it == value)
    }

    /// The source of a migration, if these are the parameters of one.
    pub(crate) fn migration_source(&self) -> Option<&str> {
        self.parameters.get("CRM_meta_migrate_source").map(String::as_str)
    }

    pub(crate) fn primitive(&self, id: &str) -> Primitive {
        Primitive {
            id: id.to_owned(),
            class: Some(self.agent.standard.to_string()),
            provider: self.agent.provider.clone(),
            agent: Some(self.agent.type_name.clone()),
            ..Primitive::default()
        }
    }

    /// Gives an operation this agent and these parameters. It keeps its meta-attributes.
    pub(crate) fn apply_to(&self, operation: &mut Operation) {
        operation.agent = self.primitive(&operation.agent.id);
        operation.parameters.retain(|(name, _)| !is_parameter(name));
        operation.parameters.extend(self.parameters().map(|(name, value)| (name.clone(), value.clone())));
    }

    /// Gives an operation the meta-attributes of this instance, if it has no clone. The scheduler plans those for
    /// surplus and deleted instances. An agent may reject them, or address another instance.
    pub(crate) fn restore_instance(&self, operation: &mut Operation) {
        if operation.meta("globally_unique").is_some() {
            return;
        }
        for name in OF_INSTANCE.map(|it| format!("{META}{it}")) {
            if let Some(value) = self.parameters.get(&name) {
                operation.parameters.retain(|it| it.0 != name);
                operation.parameters.push((name, value.clone()));
            }
        }
    }

    /// A probe that no plan has asked for.
    pub(crate) fn probe(&self, remote: Option<&str>, resource: &str) -> Operation {
        let mut parameters = (*self.parameters).clone();
        parameters.retain(|it, _| {
            !matches!(it.strip_prefix(META), Some("name" | "interval" | "on_fail" | "reprobe" | RUNS_OUTSIDE))
        });
        parameters.extend(resource.split_once(':').map(|(_, number)| (format!("{META}clone"), number.to_owned())));
        Operation {
            call: 0,
            remote: remote.map(str::to_owned),
            agent: self.primitive(resource),
            resource: resource.to_owned(),
            task: "monitor".to_owned(),
            interval_ms: 0,
            timeout_ms: timeout_ms(&parameters),
            start_delay_ms: 0,
            parameters: parameters.into_iter().collect(),
            target_rc: 7,
            key: None,
            feature_set: String::new(),
            shutdown_lock: None,
        }
    }
}

/// The timeout of the operation that had these parameters.
pub(crate) fn timeout_ms(parameters: &Parameters) -> u64 {
    const DEFAULT: u64 = 20_000;
    parameters.get("CRM_meta_timeout").and_then(|ms| ms.parse().ok()).unwrap_or(DEFAULT)
}

/// The result of an operation on a service.
pub(crate) struct Observation<'a> {
    pub(crate) resource: &'a str,
    pub(crate) task: &'a str,
    interval_ms: u64,
    rc: i32,
    status: i32,
    pub(crate) definition: Definition,
}

impl<'a> Observation<'a> {
    /// `None` for a fence device.
    pub(crate) fn of(report: &'a executor::Report) -> Option<Self> {
        (report.agent.standard != Standard::Stonith).then(|| Observation {
            resource: &report.resource,
            task: &report.action,
            interval_ms: report.interval_ms,
            rc: report.rc.0.into(),
            status: report.status.code(),
            definition: Definition { agent: report.agent.clone(), parameters: report.parameters.clone() },
        })
    }

    pub(crate) fn of_remote(operation: &'a Operation, report: &Report) -> Self {
        let (Operation { resource, task, .. }, definition) = (operation, Definition::of(operation));
        Observation {
            resource,
            task,
            interval_ms: operation.interval_ms,
            rc: report.rc,
            status: report.op_status,
            definition,
        }
    }

    pub(crate) fn is_probe(&self) -> bool {
        self.task == "monitor" && self.interval_ms == 0
    }

    fn has_code(&self, codes: &[i32]) -> bool {
        self.status == op_status::DONE && codes.contains(&self.rc)
    }

    pub(crate) fn finds_it_running(&self) -> bool {
        self.task == "monitor" && (self.has_code(&PROMOTED) || self.has_code(&UNPROMOTED))
    }

    /// Whether it is a probe in a guest, of a resource that belongs and runs outside it, and has no answer ([OW-2.3]).
    pub(crate) fn fails_in_guest(&self) -> bool {
        let has_answer = self.finds_it_running() || self.has_code(&[7]) || self.status == op_status::CANCELLED;
        self.is_probe() && !has_answer && self.definition.has_parameter(&format!("{META}{RUNS_OUTSIDE}"), "true")
    }

    /// The scheduler reads such a probe as "not running" ([ST-10.7]).
    fn is_not_installed(&self) -> bool {
        self.has_code(&[2, 5]) || self.status == op_status::NOT_INSTALLED || self.fails_in_guest()
    }

    /// What it proves ([OW-3.1]).
    pub(crate) fn outcome(&self) -> Outcome {
        let on_fail = self.definition.parameters.get("CRM_meta_on_fail");
        let (ignores_failure, is_ok) =
            (on_fail.is_some_and(|it| it.eq_ignore_ascii_case("ignore")), self.has_code(&[0]));
        match self.task {
            _ if self.status == op_status::CANCELLED => Outcome::Unknown,
            "stop" if is_ok || ignores_failure => Outcome::Stopped,
            "demote" if is_ok => Outcome::Demoted,
            "migrate_to" if is_ok => Outcome::Migrated,
            "promote" if is_ok => Outcome::Active(Role::Promoted),
            "start" | "migrate_from" if is_ok => Outcome::Active(Role::Started),
            "monitor" if PROMOTED.contains(&self.rc) => Outcome::Active(Role::Promoted),
            // A recurring monitor ends nothing. If it finds too little, it has failed, and a stop or demotion follows.
            "monitor" if !self.is_probe() && self.has_code(&UNPROMOTED) => Outcome::Active(Role::Started),
            _ if !self.is_probe() => Outcome::Unknown,
            _ if self.has_code(&[7]) => Outcome::Stopped,
            _ if self.has_code(&UNPROMOTED) => Outcome::Unpromoted,
            _ if self.is_not_installed() => Outcome::NotInstalled,
            _ if ignores_failure || self.definition.parameters.contains_key("CRM_meta_reprobe") => Outcome::Unknown,
            // The coordinator stops a resource whose probe has failed.
            _ => Outcome::Active(Role::Started),
        }
    }

    /// Updates an inventory with its outcome, which may have been judged already.
    pub(crate) fn record_in(&self, inventory: &mut Inventory, outcome: Outcome, is_target: bool) {
        if self.status == op_status::CANCELLED || self.task == "notify" {
            return;
        }
        if let Some(entry) = inventory.entries().get(self.resource) {
            // After a refresh, the cluster takes a service that answers to new parameters to run with them.
            let is_found = self.finds_it_running() && matches!(entry.state, State::Inherited | State::Unprobed);
            let is_reloaded = self.task.starts_with("reload") && self.has_code(&[0]);
            if (is_found || is_reloaded) && !entry.definition.is_same_service(&self.definition) {
                let mut definition = self.definition.clone();
                let former = entry.definition.former().map(|(name, value)| (name.clone(), value.clone()));
                Arc::make_mut(&mut definition.parameters).extend(former);
                inventory.insert(self.resource, Entry { definition, ..*entry });
            }
        }
        inventory.handle_result(self.resource, outcome, is_target, || self.definition.clone());
        let is_unchecked = self.is_not_installed() && outcome != self.outcome();
        if self.finds_it_running() || is_unchecked || (role_given_by(self.task).is_some() && !self.is_not_installed()) {
            inventory.note_run(self.resource);
        }
    }
}

/// The role that an action may give its resource on the machine that runs it.
pub(crate) fn role_given_by(task: &str) -> Option<Role> {
    match task {
        "start" | "migrate_from" => Some(Role::Started),
        "promote" => Some(Role::Promoted),
        _ => None,
    }
}

/// An agent is about to run.
pub(crate) fn record_call(inventory: &mut Inventory, call: &Call) {
    if let Some(role) = role_given_by(&call.action).filter(|_| call.changes_resource()) {
        let definition = Definition { agent: call.agent.clone(), parameters: call.parameters.clone() };
        inventory.begin(&call.resource, role, definition);
    }
}

/// A resource that may be active on this machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resource {
    pub(crate) agent: AgentName,
    /// Those with which it was started or found.
    pub(crate) parameters: Parameters,
    /// Whether it may be promoted.
    pub(crate) promoted: bool,
    /// Whether a live migration may still bring it here. Then the parameters are those of `migrate_to`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) incoming: bool,
}

impl Resource {
    pub(crate) fn of(entry: &Entry<Definition>) -> Self {
        Resource {
            agent: entry.definition.agent.clone(),
            parameters: (*entry.definition.parameters).clone(),
            promoted: entry.role == Role::Promoted,
            incoming: entry.state == State::Incoming,
        }
    }

    /// The entry for a recorded resource.
    pub(crate) fn inherited(self) -> Entry<Definition> {
        let role = if self.promoted { Role::Promoted } else { Role::Started };
        let definition = Definition { agent: self.agent, parameters: Arc::new(self.parameters) };
        Entry { definition, role, state: if self.incoming { State::Incoming } else { State::Inherited }, has_run: true }
    }
}

/// All entries, as they are recorded.
pub(crate) fn resources(inventory: &Inventory) -> BTreeMap<String, Resource> {
    inventory.entries().iter().map(|(name, entry)| (name.to_string(), Resource::of(entry))).collect()
}
