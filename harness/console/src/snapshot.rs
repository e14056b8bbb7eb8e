//! A snapshot of a cluster for the pages: the status from a CIB, with the scheduler's explanations.

use super::constraints::{self, Constraint};
use crate::error::SourceError;
use cib_core::options::ClusterOption;
use cib_core::rules::DateTime;
use cib_core::xml::{Document, XmlNode};
use harness_client::clock::local_now;
use harness_client::history::is_secret;
use harness_client::{NodeClient, fencing_history, risks};
use harness_drive::cluster::NodeReport;
use harness_node::SavedInput;
use harness_node::journal::Outcome;
use harness_node::risks::Risks;
use policy_core::display::report::{
    DISK_FAILURE, EXCLUDED, Explanation, Monitor, Report, execution_status_text, monitor,
};
use policy_core::scheduler::model::{Level, Model, Wants};
use policy_core::{Options, plan_transition, prepare};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

/// The maximum number of resources that get an explanation, which is slow in a large cluster.
const EXPLAINED: usize = 200;
/// A cluster with more resources times nodes keeps the scheduler busy for longer than a page may take.
const LARGE: usize = 10_000;

/// The mask for secrets.
pub(super) const HIDDEN: &str = "****";

/// The state of a cluster at one time.
#[derive(Clone)]
pub(super) struct Snapshot {
    /// The status of the queried node; `None` in a report.
    pub(super) view: Option<NodeReport>,
    /// When it was taken, if it comes from a report.
    pub(super) taken: Option<SystemTime>,
    pub(super) cib: Arc<Document>,
    pub(super) state: Arc<State>,
    /// The choices that give up a guarantee, and the nodes that cannot be fenced.
    pub(super) risks: Risks,
    /// What the scheduler has decided, with its reasons.
    decided: Arc<Model>,
    /// Cached results of expensive queries on this CIB.
    answers: Arc<Mutex<BTreeMap<String, String>>>,
}

/// What a CIB says.
#[derive(Clone, Debug, Default)]
pub(super) struct State {
    pub(super) cluster: String,
    pub(super) coordinator: Option<String>,
    pub(super) quorate: bool,
    pub(super) nodes: Vec<Node>,
    /// The outermost ones; the others are below them.
    pub(super) resources: Vec<Resource>,
    pub(super) failures: Vec<Failure>,
    pub(super) fencings: Vec<Fencing>,
    pub(super) constraints: Vec<Constraint>,
    /// Cluster options that are set, by name.
    pub(super) options: BTreeMap<String, String>,
    /// What is wrong with the configuration, in the scheduler's words.
    pub(super) complaints: Vec<String>,
    /// For the id of each resource, the place of its outermost one in `resources`.
    tops: BTreeMap<String, usize>,
}

/// A node.
#[derive(Clone, Debug, Default)]
pub(super) struct Node {
    pub(super) name: String,
    /// `member`, `remote`, `guest`.
    pub(super) kind: String,
    pub(super) online: bool,
    pub(super) standby: bool,
    pub(super) maintenance: bool,
    pub(super) pending: bool,
    pub(super) unclean: bool,
    pub(super) leaving: bool,
    pub(super) attributes: Vec<(String, String)>,
}

impl Node {
    /// Why it cannot store changes, if it cannot.
    pub(super) fn disk_failure(&self) -> Option<&str> {
        let failure = self.attributes.iter().find(|(name, _)| name == DISK_FAILURE)?;
        Some(&failure.1)
    }

    /// Why it has excluded other nodes.
    pub(super) fn exclusions(&self) -> impl Iterator<Item = &str> {
        let own = self.attributes.iter().filter(|(name, _)| self.online && name.starts_with(EXCLUDED));
        own.map(|(_, reason)| reason.as_str())
    }
}

/// The kind of a resource.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Form {
    #[default]
    Primitive,
    Group,
    Clone,
    Bundle,
    /// One copy of a bundle's container.
    Replica,
}

/// A resource, or an instance of one.
#[derive(Clone, Debug, Default)]
pub(super) struct Resource {
    pub(super) id: String,
    pub(super) form: Form,
    pub(super) agent: String,
    /// `Started`, `Stopped`, `Promoted`, `Starting`, …
    pub(super) role: String,
    pub(super) nodes: Vec<String>,
    pub(super) managed: bool,
    pub(super) failed: bool,
    pub(super) blocked: bool,
    /// It is not in the configuration any more.
    pub(super) orphaned: bool,
    /// Its target role is `Stopped`.
    pub(super) disabled: bool,
    /// Failures that count, by node.
    pub(super) fail_counts: Vec<(String, String)>,
    /// The explanation of its state, if that is unexpected.
    pub(super) reason: Option<Vec<Explanation>>,
    pub(super) children: Vec<Resource>,
}

/// An operation that failed.
#[derive(Clone, Debug, Default)]
pub(super) struct Failure {
    pub(super) resource: String,
    pub(super) task: String,
    pub(super) node: String,
    pub(super) result: Outcome,
    /// Milliseconds since 1970, if it is known.
    pub(super) time: Option<i64>,
}

/// A node that was fenced, or is to be.
#[derive(Clone, Debug, Default)]
pub(super) struct Fencing {
    pub(super) target: String,
    pub(super) status: String,
    /// Milliseconds since 1970, once it has ended.
    pub(super) time: Option<i64>,
}

impl Resource {
    /// Its id in the configuration: without the number of an instance.
    pub(super) fn configured_id(&self) -> &str {
        self.id.split(':').next().unwrap_or(&self.id)
    }

    /// The nodes on which anything of it runs.
    pub(super) fn places(&self) -> BTreeSet<&str> {
        self.all().into_iter().flat_map(|part| &part.nodes).map(String::as_str).collect()
    }

    /// Whether it is a leaf that runs, or has one.
    pub(super) fn is_active(&self) -> bool {
        !self.nodes.is_empty() || self.children.iter().any(Resource::is_active)
    }

    /// It and everything below it.
    pub(super) fn all(&self) -> Vec<&Resource> {
        std::iter::once(self).chain(self.children.iter().flat_map(Resource::all)).collect()
    }

    /// Whether it needs attention.
    pub(super) fn needs_attention(&self) -> bool {
        self.failed || self.blocked || self.orphaned && self.is_active() || self.waits()
    }

    /// Whether it is stopped although it is enabled. Surplus clone instances do not count.
    fn waits(&self) -> bool {
        self.form == Form::Primitive && self.reason.is_some() && self.nodes.is_empty() && !self.disabled
    }
}

impl Snapshot {
    /// Reads a CIB; `live` is asked what it remembers of fencing.
    ///
    /// # Errors
    /// The scheduler cannot read the CIB.
    pub(super) fn of(
        cib: Document,
        view: Option<NodeReport>,
        live: Option<&NodeClient>,
    ) -> Result<Snapshot, SourceError> {
        let mut doc = prepare(cib.clone())?;
        let context = SavedInput::take_context(&mut doc);
        let decided = plan_transition(&doc, &context, &options(true))?.model;
        let state = State::displayed(&doc, live)?.completed(&cib, &decided);
        let risks = risks::of(&doc, live);
        let (cib, state, decided) = (Arc::new(cib), Arc::new(state), Arc::new(decided));
        Ok(Snapshot { view, taken: None, cib, state, risks, decided, answers: Arc::default() })
    }

    /// Why a resource runs where it does and not elsewhere.
    pub(super) fn why(&self, id: &str) -> Vec<Explanation> {
        reasons(&self.decided, id).unwrap_or_default()
    }

    /// Whether pages should not wait for the scheduler.
    pub(super) fn is_large(&self) -> bool {
        self.state.tops.len() * self.state.nodes.len() > LARGE
    }

    /// Computes the result of a query on this CIB, and caches it.
    pub(super) fn answer(&self, question: String, work: impl FnOnce() -> String) -> String {
        let answers = || crate::locked(&self.answers);
        let known = answers().get(&question).cloned();
        known.unwrap_or_else(|| {
            let answer = work();
            answers().entry(question).or_insert(answer).clone()
        })
    }
}

impl State {
    /// What the status display tells of a prepared CIB: no reasons, constraints or options, which take longer.
    pub(super) fn displayed(doc: &Document, live: Option<&NodeClient>) -> Result<State, SourceError> {
        let options = options(false);
        let mut model = Model::read(doc, &options)?;
        let mut what = Monitor::whole();
        what.fencing.history = live.map(|live| fencing_history(live, None).map_err(|error| error.to_string()));
        let mut report = Report::of_elements("console");
        monitor(&mut model, doc, &what, options.clock, &mut report);
        Ok(report.elements().map(read).unwrap_or_default())
    }

    /// Adds the scheduler's reasons and warnings, the constraints and the options.
    fn completed(mut self, cib: &Document, decided: &Model) -> State {
        let asked = Cell::new(0);
        let why = |id: &str| match asked.replace(asked.get() + 1) {
            ..EXPLAINED => reasons(decided, id),
            _ => Some(Vec::new()),
        };
        for (top, resource) in self.resources.iter_mut().enumerate() {
            explain(resource, false, &why);
            for part in resource.all().into_iter().filter(|part| part.form != Form::Replica) {
                self.tops.extend([&*part.id, part.configured_id()].map(|id| (id.to_owned(), top)));
            }
        }
        self.constraints = constraints::read(cib);
        self.options = set_options(cib);
        self.cluster = self.options.get("cluster-name").cloned().unwrap_or_default();
        let grave = decided.messages.iter().filter(|message| matches!(message.level, Level::Error | Level::Warning));
        self.complaints = grave.map(|message| message.text.clone()).collect();
        self
    }

    /// The outermost resource that one is part of, by its place in the list.
    pub(super) fn top(&self, id: &str) -> Option<usize> {
        self.tops.get(id).copied()
    }

    /// The ids of all resources.
    pub(super) fn ids(&self) -> impl Iterator<Item = &str> {
        self.tops.keys().map(String::as_str)
    }

    /// All instances of a resource, wherever it stands in the tree.
    fn instances(&self, id: &str) -> Vec<&Resource> {
        let mut all = self.top(id).map(|top| self.resources[top].all()).unwrap_or_default();
        all.retain(|resource| resource.id == id || resource.configured_id() == id);
        all
    }

    /// A resource, or its first instance.
    pub(super) fn resource(&self, id: &str) -> Option<&Resource> {
        self.instances(id).first().copied()
    }

    /// The nodes on which anything of a resource runs.
    pub(super) fn places(&self, id: &str) -> Vec<&str> {
        let nodes: BTreeSet<&str> = self.instances(id).into_iter().flat_map(Resource::places).collect();
        nodes.into_iter().collect()
    }

    /// Its id and those of all that it is part of, the outermost first.
    pub(super) fn family(&self, id: &str) -> Vec<&str> {
        let parts = self.top(id).into_iter().flat_map(|top| self.resources[top].all());
        let holds = |part: &&Resource| part.all().iter().any(|part| part.id == id || part.configured_id() == id);
        let mut family: Vec<&str> = Vec::new();
        for part in parts.filter(holds).filter(|part| part.form != Form::Replica) {
            if !family.contains(&part.configured_id()) {
                family.push(part.configured_id());
            }
        }
        family
    }

    pub(super) fn node(&self, name: &str) -> Option<&Node> {
        self.nodes.iter().find(|node| node.name == name)
    }

    /// The value of an option, if it is set under one of its names.
    pub(super) fn option(&self, option: &ClusterOption) -> Option<&str> {
        option_in(&self.options, option)
    }
}

/// The value of an option among those that are set.
pub(super) fn option_in<'o>(options: &'o BTreeMap<String, String>, option: &ClusterOption) -> Option<&'o str> {
    options.get(option.name).or_else(|| options.get(option.older_name?)).map(String::as_str)
}

/// `trace`: whether the scheduler notes its reasons.
pub(super) fn options(trace: bool) -> Options {
    let now = local_now();
    Options {
        now: None,
        clock: now.epoch_seconds(),
        utc_offset: now.offset(),
        wants: Wants { trace, ..Wants::default() },
    }
}

/// The scheduler's reasons for a resource, or for its first instance.
fn reasons(decided: &Model, id: &str) -> Option<Vec<Explanation>> {
    let resource = decided.resource(id).or_else(|| decided.resource(format!("{id}:0").as_str()))?;
    Some(decided.leaves(resource).into_iter().map(|leaf| Explanation::of(decided, leaf, None)).collect())
}

/// Reads the XML output of the status display.
fn read(doc: &Document) -> State {
    let root = doc.root();
    let attr = |node: XmlNode, name: &str| doc.attr(node, name).unwrap_or_default().to_owned();
    let is = |node: XmlNode, name: &str| doc.attr(node, name) == Some("true");
    let time = |node: XmlNode, name: &str| {
        let time = DateTime::parse(doc.attr(node, name)?, &local_now()).ok()?;
        Some(time.epoch_seconds() * 1000)
    };
    let section = |name: &str| doc.child(root, name).into_iter().flat_map(|section| doc.children(section));
    let coordinator = doc.path(root, &["summary", "current_dc"]);
    let coordinator_name = coordinator.filter(|&dc| is(dc, "present")).map(|dc| attr(dc, "name"));
    let attributes = |name: &str| {
        let of_node = section("node_attributes").filter(|&node| doc.attr(node, "name") == Some(name));
        let all = of_node.flat_map(|node| doc.children_named(node, "attribute"));
        let value = |name: &str, value: String| {
            if is_secret(name) { HIDDEN.to_owned() } else { agents::redact::value(name, &value) }
        };
        all.map(|pair| (attr(pair, "name"), value(&attr(pair, "name"), attr(pair, "value")))).collect()
    };
    let nodes = section("nodes").map(|node| Node {
        name: attr(node, "name"),
        kind: attr(node, "type"),
        online: is(node, "online"),
        standby: is(node, "standby") || is(node, "standby_onfail"),
        maintenance: is(node, "maintenance"),
        pending: is(node, "pending"),
        unclean: is(node, "unclean"),
        leaving: is(node, "shutdown"),
        attributes: attributes(doc.attr(node, "name").unwrap_or_default()),
    });
    let mut counts: BTreeMap<String, Vec<(String, String)>> = BTreeMap::new();
    for node in section("node_history") {
        for history in doc.children_named(node, "resource_history") {
            if let Some(count) = doc.attr(history, "fail-count").filter(|count| *count != "0") {
                let known = counts.entry(attr(history, "id")).or_default();
                let row = (attr(node, "name"), count.to_owned());
                if !known.contains(&row) {
                    known.push(row);
                }
            }
        }
    }
    let failures = section("failures").map(|failure| {
        let key = attr(failure, "op_key");
        let task = attr(failure, "task");
        let resource = key.rsplit_once(&format!("_{task}_")).map_or(key.clone(), |(resource, _)| resource.to_owned());
        let mut result = Outcome::default();
        result.code = attr(failure, "exitcode").parse().unwrap_or(1);
        let is_named = |status: &i32| execution_status_text(*status).eq_ignore_ascii_case(&attr(failure, "status"));
        result.status = (0..16).find(is_named).unwrap_or(0);
        result.said = Some(attr(failure, "exitreason")).filter(|said| said != "none").unwrap_or_default();
        Failure {
            resource: if resource.is_empty() { attr(failure, "id") } else { resource },
            task,
            node: attr(failure, "node"),
            result,
            time: time(failure, "last-rc-change"),
        }
    });
    let fencings = section("fence_history").filter(|&event| attr(event, "action") != "on").map(|event| Fencing {
        target: attr(event, "target"),
        status: attr(event, "status"),
        time: time(event, "completed"),
    });
    State {
        coordinator: coordinator_name,
        quorate: coordinator.is_some_and(|dc| is(dc, "with_quorum")),
        nodes: nodes.collect(),
        resources: section("resources").map(|node| resource(doc, node, &counts)).collect(),
        failures: failures.collect(),
        fencings: fencings.collect(),
        ..State::default()
    }
}

fn resource(doc: &Document, node: XmlNode, counts: &BTreeMap<String, Vec<(String, String)>>) -> Resource {
    let attr = |name: &str| doc.attr(node, name).unwrap_or_default().to_owned();
    let is = |name: &str| doc.attr(node, name) == Some("true");
    let (id, form) = (attr("id"), doc.name(node));
    let parts = doc.children(node).filter(|&child| !matches!(doc.name(child), "node" | "resource_attributes"));
    Resource {
        fail_counts: counts.get(&id).cloned().unwrap_or_default(),
        id,
        form: match form {
            "group" => Form::Group,
            "clone" => Form::Clone,
            "bundle" => Form::Bundle,
            "replica" => Form::Replica,
            _ => Form::Primitive,
        },
        agent: attr("resource_agent"),
        role: attr("role"),
        nodes: doc.children_named(node, "node").filter_map(|node| doc.attr(node, "name")).map(str::to_owned).collect(),
        managed: doc.attr(node, "managed") != Some("false"),
        failed: is("failed"),
        blocked: is("blocked"),
        orphaned: is("orphaned"),
        disabled: is("disabled")
            || doc.attr(node, "target_role").is_some_and(|role| role.eq_ignore_ascii_case("stopped")),
        reason: None,
        children: parts.map(|part| resource(doc, part, counts)).collect(),
    }
}

/// Adds the scheduler's reasons to resources in an unexpected state. Unplaced clone instances may just be surplus.
fn explain(resource: &mut Resource, spare: bool, why: &dyn Fn(&str) -> Option<Vec<Explanation>>) {
    let spare = spare || matches!(resource.form, Form::Clone | Form::Bundle) && resource.is_active();
    let stopped = resource.form == Form::Primitive && !resource.is_active() && !spare;
    if (stopped && !resource.disabled) || resource.failed || resource.blocked || !resource.managed {
        resource.reason = why(&resource.id);
    }
    let disabled = resource.disabled;
    for child in &mut resource.children {
        child.disabled |= disabled;
        explain(child, spare, why);
    }
}

/// The cluster options that are set, by name.
pub(super) fn set_options(cib: &Document) -> BTreeMap<String, String> {
    let options = cib.path(cib.root(), &["configuration", "crm_config"]);
    let sets = options.into_iter().flat_map(|options| cib.children_named(options, "cluster_property_set"));
    let pairs = sets.flat_map(|set| cib.children_named(set, "nvpair"));
    let pair = |node| Some((cib.attr(node, "name")?.to_owned(), cib.attr(node, "value")?.to_owned()));
    pairs.filter_map(pair).collect()
}
