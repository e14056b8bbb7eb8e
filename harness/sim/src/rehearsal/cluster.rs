//! The cluster that all runs begin with: its script, and the facts about its services and fence devices.

use super::causes::Cause;
use super::checks::{fencing, placement, settings};
use super::input::{Input, configured, elements, option, read_model, words};
use super::known_agents::{self, Fact};
use super::recorded::{self, Restriction};
use super::redundancy::Goals;
use super::{RehearsalError, confined, startup, unchecked};
use crate::checkers::instances::Instances;
use crate::scenario::{AgentFault, At, Event, Remote, Script, Step};
use cib_core::rules::{DateTime, parse_boolean, parse_interval};
use cib_core::xml::Document;
use petgraph::unionfind::UnionFind;
use policy_core::scheduler::model::{Model, ResourceFlags, ResourceIx, Role, Task, base_name};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use totem_core::config::Voting;

const ASSUMPTIONS: [&str; 3] = [
    "All times are Metronome's, in virtual time. A machine boots in 10 s and then starts the cluster software.",
    "Agents work on all nodes and every running replica can be promoted, unless the status says otherwise.",
    "A fence device switches off the hosts that it is configured for, or any if it names none, also in a split network.",
];
/// A random delay of less than this rarely decides a race between two fence devices.
const USEFUL_DELAY_MS: u32 = 5000;
/// The usual timeout of a watchdog device.
const WATCHDOG: Duration = Duration::from_secs(5);

/// A primitive with all its instances, or the containers of a bundle.
pub(super) struct Service {
    /// The id of its top-level resource.
    pub(super) top: String,
    /// Equal for services that constraints connect, directly or not.
    pub(super) component: usize,
    /// The role in which it is of use; `None` if it is meant to be stopped.
    pub(super) role: Option<agents::model::Role>,
    /// The intervals of its monitors, unpromoted and promoted.
    pub(super) monitors: [Option<Duration>; 2],
    pub(super) is_ignored: bool,
    agent: String,
}

impl Service {
    /// Whether it rightly has no monitor.
    pub(super) fn cannot_crash(&self) -> bool {
        self.monitors == [None; 2] && known_agents::rows(&self.agent).any(|row| matches!(row.fact, Fact::Unmonitored))
    }
}

/// A fence device.
pub(super) struct Device {
    pub(super) agent: String,
    /// None stands for all.
    targets: Vec<String>,
    pub(super) has_random_delay: bool,
    /// The settings by which its agent waits for longer than it may run.
    pub(super) excessive_delay: Option<String>,
    /// Whether the status shows that it does not work, on some node or on all.
    pub(super) has_failed: bool,
}

/// A constraint, with the ids of the top-level resources in it.
pub(super) struct Constraint {
    pub(super) id: String,
    pub(super) is_order: bool,
    pub(super) tops: Vec<String>,
}

pub(super) struct Cluster {
    pub(super) script: Script,
    pub(super) startup: [Vec<Step>; 2],
    pub(super) services: BTreeMap<String, Service>,
    /// The bundle of each container.
    bundles: BTreeMap<String, String>,
    pub(super) devices: BTreeMap<String, Device>,
    pub(super) constraints: Vec<Constraint>,
    /// The longest monitor interval of each remote connection.
    pub(super) connections: BTreeMap<String, Duration>,
    pub(super) limits: Instances,
    pub(super) links: Vec<u8>,
    /// The number of resource instances.
    pub(super) instances: usize,
    /// That times the number of hosts.
    pub(super) size: usize,
    /// The calendar time at which a run begins.
    pub(super) date: i64,
    /// Where the status has each service, in the role in which it is of use.
    pub(super) present: BTreeMap<String, BTreeSet<String>>,
    pub(super) assumptions: Vec<String>,
    pub(super) has_status: bool,
    /// For each top-level resource, those that it is colocated with and takes along, each with the constraint.
    primaries: BTreeMap<String, Vec<(String, String)>>,
    pub(super) unchecked: Vec<String>,
    /// Why the watchdogs do not count as fencing, if the configuration relies on them.
    pub(super) ineffective_watchdog: Option<Cause>,
    pub(super) restrictions: BTreeMap<String, Restriction>,
    /// The top-level resources that are meant for one node, with that node.
    pub(super) confined: BTreeMap<String, String>,
    pub(super) redundancy: Goals,
    /// The node attributes that the rules of each location constraint test.
    pub(super) tested_attributes: BTreeMap<String, BTreeSet<String>>,
    /// What is known without a run, and the resource or node that it concerns.
    pub(super) findings: Vec<(Option<String>, Cause)>,
}

impl Cluster {
    pub(super) fn new(input: &Input) -> Result<Cluster, RehearsalError> {
        let m = read_model(&input.cib, input.date)?;
        let restrictions = recorded::restrictions(&m);
        let (cib, startup) = startup::plan(&input.cib, &m, &restrictions);
        let mut cluster = Cluster {
            script: input.script.clone(),
            startup,
            services: BTreeMap::new(),
            bundles: BTreeMap::new(),
            devices: BTreeMap::new(),
            constraints: constraints(&input.cib, &m),
            connections: BTreeMap::new(),
            limits: Instances::of_all(&m),
            links: input.links.clone(),
            instances: configured(&m).count(),
            size: input.size,
            date: input.date,
            present: BTreeMap::new(),
            assumptions: ASSUMPTIONS.map(str::to_owned).into_iter().chain(input.assumptions.clone()).collect(),
            has_status: !m.histories.is_empty(),
            restrictions,
            confined: confined::on_purpose(&m),
            redundancy: Goals::of(&m),
            tested_attributes: tested_attributes(&input.cib),
            primaries: primaries(&m),
            unchecked: Vec::new(),
            ineffective_watchdog: None,
            findings: Vec::new(),
        };
        let mut components = UnionFind::new(m.resources.len());
        for constraint in &cluster.constraints {
            let tops: Vec<usize> =
                constraint.tops.iter().filter_map(|id| Some(m.resource(id.as_str())?.index())).collect();
            tops.array_windows().for_each(|&[a, b]| _ = components.union(a, b));
        }
        for r in configured(&m) {
            if m[r].is(ResourceFlags::FENCE_DEVICE) {
                cluster.add_device(&m, r);
            } else if m[r].is(ResourceFlags::REMOTE_CONNECTION) {
                cluster.add_remote(&m, r);
            } else {
                cluster.add_service(&m, r, components.find(m.top_with_bundle(r).index()), &input.ignored);
            }
        }
        cluster.script.scenario.configuration = cib.write();
        cluster.add_environment(&input.cib, &m);
        cluster.judge_watchdogs(input);
        cluster.break_devices(&m);
        cluster.add_findings(input, &m);
        cluster.unchecked = unchecked::sentences(input, &cluster, &m);
        Ok(cluster)
    }

    fn add_findings(&mut self, input: &Input, m: &Model) {
        let mut general =
            [settings::rejected(&input.cib, self.date), settings::ineffective(&input.cib), placement::general(m)]
                .concat();
        general.extend(fencing::check(input, self).into_iter().filter(|_| m.options.fencing_enabled));
        if general.iter().all(|it| it.is_expected) && self.services.values().all(|it| it.role.is_none()) {
            general.push(Cause::new("no service is meant to run: there is none, or all have target-role=Stopped"));
        }
        let specific = input
            .findings
            .iter()
            .cloned()
            .chain(recorded::findings(m).into_iter().map(|(id, cause)| (Some(id), cause)));
        let is_ignored = |id: &String| self.services.get(id).map_or(input.ignored.contains(id), |it| it.is_ignored);
        let specific = specific.filter(|(id, _)| !id.as_ref().is_some_and(is_ignored));
        self.findings = general.into_iter().map(|cause| (None, cause)).chain(specific).collect();
    }

    /// Lets the fence devices fail that the status shows as failed.
    fn break_devices(&mut self, m: &Model) {
        for (resource, node) in recorded::failed_devices(m) {
            let Some(device) = self.devices.get_mut(&resource) else { continue };
            device.has_failed = true;
            for action in ["off", "reboot"].map(|it| Some(it.to_owned())) {
                let (resource, node) = (resource.clone(), node.clone());
                let what = Event::Agent { resource, action, fault: AgentFault::Fails(1), node, times: None };
                self.script.scenario.events.push(At { time: Duration::ZERO, what, line: 0 });
            }
        }
    }

    fn add_device(&mut self, m: &Model, r: ResourceIx) {
        let values = |name| {
            let pairs = m.config.descendants(m[r].element).filter(move |&it| m.config.attr(it, "name") == Some(name));
            pairs.filter_map(|pair| m.config.attr(pair, "value"))
        };
        let lists = values("pcmk_host_list").chain(values("pcmk_host_map"));
        let delay = |name| values(name).find_map(|it| parse_interval(it).ok()).unwrap_or(0);
        let option = format!("pcmk_{}_timeout", m.text(m.options.fencing_action));
        let (setting, timeout) = match delay(&option) {
            0 => ("stonith-timeout", m.options.fencing_timeout_ms),
            own => (&*option, own),
        };
        let (wait, seconds) = (delay("delay") / 1000, timeout / 1000);
        let device = Device {
            excessive_delay: (wait >= seconds).then(|| format!("has delay={wait}, and {setting} is only {seconds} s")),
            agent: known_agents::name(m, r).to_owned(),
            targets: lists.flat_map(words).map(str::to_lowercase).collect(),
            has_random_delay: delay("pcmk_delay_max").saturating_sub(delay("pcmk_delay_base")) >= USEFUL_DELAY_MS,
            has_failed: false,
        };
        self.devices.insert(base_name(m.id(r)).to_owned(), device);
    }

    fn add_remote(&mut self, m: &Model, r: ResourceIx) {
        let (name, container) = (m.id(r).to_owned(), m[r].launcher.map(|launcher| m.id(launcher).to_owned()));
        self.connections.insert(name.clone(), monitor(m, r, false).unwrap_or_default());
        self.script.scenario.remotes.push(Remote { name, container });
    }

    fn add_service(&mut self, m: &Model, r: ResourceIx, component: usize, ignored: &[String]) {
        let top = m.top_with_bundle(r);
        if m[r].is(ResourceFlags::REPLICA_CONTAINER) {
            self.bundles.insert(m.id(r).to_owned(), m.id(top).to_owned());
        } else if m[top].bundle().is_some_and(|bundle| bundle.replicas.iter().any(|replica| replica.ip == Some(r))) {
            return;
        }
        let id = self.bundles.get(m.id(r)).map_or(base_name(m.id(r)), String::as_str).to_owned();
        let promotes = m[m.top(r)].is(ResourceFlags::PROMOTABLE)
            && m[m.top(r)].clone_state().is_some_and(|it| it.promoted_max > 0);
        let is_left_alone = !m.histories.is_empty() && m[top].active.is_empty() && !m[top].is(ResourceFlags::MANAGED);
        let role = match m[r].target_role {
            _ if is_left_alone => None,
            Some(Role::Stopped) => None,
            target if promotes && target != Some(Role::Unpromoted) => Some(agents::model::Role::Promoted),
            _ => Some(agents::model::Role::Started),
        };
        if let Some(node) = m.current_node(r).filter(|_| !promotes || m[r].role == Role::Promoted) {
            self.present.entry(id.clone()).or_default().insert(m.node_name(node).to_owned());
        }
        let (top, monitors) = (m.id(top).to_owned(), [false, true].map(|promoted| monitor(m, r, promoted)));
        let is_ignored = ignored.contains(&id) || ignored.contains(&top);
        let agent = known_agents::name(m, r).to_owned();
        self.services.insert(id, Service { top, component, role, monitors, is_ignored, agent });
    }

    /// Sets up agents, watchdogs and calendars, and notes what is assumed about them.
    fn add_environment(&mut self, given: &Document, m: &Model) {
        let mut durations = startup::durations(given);
        durations.retain(|(id, _), _| self.service_of(id).is_some());
        let Cluster { script, assumptions, .. } = self;
        assumptions.push(match durations.len() {
            0 => "No durations are recorded: an action takes 0.1 s, and fencing 5 s.".to_owned(),
            count => format!("Durations from the history: {count}. Other actions take 0.1 s, and fencing 5 s."),
        });
        (script.ideal_agents, script.durations) = (true, durations);
        let scenario = &mut script.scenario;
        if let Some(timeout) = watchdog(given) {
            script.supervision.watchdogs = scenario.nodes.iter().map(|node| (node.clone(), timeout)).collect();
            assumptions.push(format!("Each node has a watchdog with a timeout of {} s.", timeout.as_secs_f64()));
        }
        if elements(given, "date_expression").is_empty() {
            self.date = crate::builder::EPOCH.cast_signed();
        } else {
            let offset = self.date - crate::builder::EPOCH.cast_signed();
            let set = |node: &String| At { time: Duration::ZERO, what: Event::Calendar(node.clone(), offset), line: 0 };
            scenario.events.extend(scenario.nodes.iter().map(set));
            assumptions.push(format!("Rules see the date {}, in UTC.", DateTime::from_epoch(self.date, 0)));
        }
        if m.histories.is_empty() {
            assumptions.push("There is no status: resources begin where a cold start puts them.".to_owned());
            assumptions.extend(m.tickets.first().map(|_| "All tickets are granted.".to_owned()));
        }
    }

    /// Notes why the watchdogs do not count as fencing, or would not with another arbiter than the simulated one.
    fn judge_watchdogs(&mut self, input: &Input) {
        if !self.has_watchdogs() {
            return;
        }
        self.ineffective_watchdog = fencing::ineffective_watchdog(input);
        if self.ineffective_watchdog.is_none()
            && let Some((cause, remedy)) = input.watchdog_obstacle(Voting { has_leases: false })
        {
            self.assumptions.push(format!(
                "The arbiter is Metronome's, of this release. With {cause}, a watchdog does not count as fencing: \
                 configure a fence device, or {remedy}."
            ));
        }
    }

    pub(super) fn has_watchdogs(&self) -> bool {
        !self.script.supervision.watchdogs.is_empty()
    }

    /// The service of which this is an instance.
    pub(super) fn service_of(&self, instance: &str) -> Option<(&String, &Service)> {
        self.services.get_key_value(self.bundles.get(instance).map_or(base_name(instance), String::as_str))
    }

    /// The first colocation on a path from one top-level resource to another that it takes along.
    pub(super) fn colocation_towards(&self, dependent: &str, primary: &str) -> Option<&String> {
        let mut open: Vec<_> = self.primaries.get(dependent)?.iter().map(|(top, id)| (top, id)).collect();
        let mut seen = BTreeSet::new();
        while let Some((top, id)) = open.pop() {
            if top == primary {
                return Some(id);
            }
            let further = self.primaries.get(top).filter(|_| seen.insert(top));
            open.extend(further.into_iter().flatten().map(|(next, _)| (next, id)));
        }
        None
    }

    pub(super) fn members(&self) -> &[String] {
        &self.script.scenario.nodes
    }

    /// A value of the section `quorum`.
    pub(super) fn quorum(&self, key: &str) -> Option<&str> {
        self.script.scenario.quorum.iter().find(|(name, _)| name == key).map(|(_, value)| value.as_str())
    }

    /// The fence devices that are configured for a host.
    pub(super) fn devices_for(&self, host: &str) -> Vec<&String> {
        let is_target = |targets: &[String]| targets.is_empty() || targets.contains(&host.to_lowercase());
        self.devices.iter().filter(|(_, device)| is_target(&device.targets)).map(|(id, _)| id).collect()
    }
}

/// The shortest interval of the monitors for a role.
pub(super) fn monitor(m: &Model, r: ResourceIx, promoted: bool) -> Option<Duration> {
    let ops = m[r].ops().map(|op| &m[op]).filter(|op| op.name == Task::Monitor && op.enabled && op.interval_ms > 0);
    let ops = ops.filter(|op| match op.role.map(|role| m.text(role)) {
        Some("Promoted" | "Master") => promoted,
        Some("Stopped") => false,
        _ => !promoted,
    });
    ops.map(|op| Duration::from_millis(op.interval_ms.into())).min()
}

/// The timeout of the watchdogs, if fencing relies on them. The cluster is meant to wait twice as long.
pub(super) fn watchdog(cib: &Document) -> Option<Duration> {
    option(cib, "have-watchdog").and_then(parse_boolean).unwrap_or(true).then_some(())?;
    match option(cib, "stonith-watchdog-timeout")? {
        automatic if automatic.starts_with('-') => Some(WATCHDOG),
        value => Some(Duration::from_millis(parse_interval(value).ok().filter(|&ms| ms >= 1000)?.into()) / 2),
    }
}

/// The orderings and colocations. The model does not keep the ids of the former.
fn constraints(cib: &Document, m: &Model) -> Vec<Constraint> {
    let tops = |id: &str| {
        let members = m.symbols.find(id).and_then(|id| m.tags.get(&id).or(m.templates.get(&id)));
        let ids = members.into_iter().flatten().map(|&member| m.text(member)).chain([id]);
        let resources = ids.filter_map(|id| m.resource(id).or_else(|| m.resource(format!("{id}:0").as_str())));
        resources.map(|r| m.id(m.top_with_bundle(r)).to_owned()).collect::<Vec<_>>()
    };
    let read = |element| {
        let named = ["first", "then", "with-rsc", "rsc"].into_iter().filter_map(|name| cib.attr(element, name));
        let tops = named.chain(cib.descendants(element).filter_map(|n| cib.id(n))).flat_map(tops).collect();
        Some(Constraint { id: cib.id(element)?.to_owned(), is_order: cib.name(element) == "rsc_order", tops })
    };
    [elements(cib, "rsc_order"), elements(cib, "rsc_colocation")].concat().into_iter().filter_map(read).collect()
}

fn tested_attributes(cib: &Document) -> BTreeMap<String, BTreeSet<String>> {
    let read = |constraint| {
        let names = cib.descendants(constraint).filter_map(|it| cib.attr(it, "attribute"));
        let names = BTreeSet::from_iter(names.filter(|name| !name.starts_with('#')).map(str::to_owned));
        Some((cib.id(constraint)?.to_owned(), names)).filter(|(_, names)| !names.is_empty())
    };
    elements(cib, "rsc_location").into_iter().filter_map(read).collect()
}

fn primaries(m: &Model) -> BTreeMap<String, Vec<(String, String)>> {
    let (mut all, top) = (BTreeMap::<_, Vec<_>>::new(), |r| m.id(m.top_with_bundle(r)).to_owned());
    for it in m.colocations.iter().filter(|it| it.influence && !it.score.is_negative()) {
        all.entry(top(it.dependent)).or_default().push((top(it.primary), m.text(it.id).to_owned()));
    }
    all
}
