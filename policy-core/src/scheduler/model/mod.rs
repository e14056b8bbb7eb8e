//! The data model: nodes, resources and actions in arenas, named by index newtypes.
//!
//! A [`Model`] has the data of one run. `config` and `status` fill it, and each later pass adds its own decisions
//! without changing those of earlier ones. All text is interned ([`Symbol`]); all cross references are indices; tables
//! of nodes are dense.
//!
//! ```
//! use policy_core::scheduler::model::{Model, Node, NodeFlags, NodeKind, Score};
//!
//! let mut model = Model::new();
//! let name = model.symbols.intern("alpha");
//! let alpha = model.add_node(Node::new(name, name, NodeKind::Cluster, Score::ZERO));
//! model[alpha].flags.insert(NodeFlags::ONLINE);
//! assert!(model[alpha].available());
//! assert_eq!(model.node("ALPHA"), Some(alpha));
//! ```

mod action;
pub(in crate::scheduler) mod caches;
mod constraint;
mod flags;
mod history;
mod ids;
mod node;
mod options;
mod queries;
mod reason;
mod resource;
mod score;
mod symbol;
mod table;
mod task;
mod text;

pub use action::{Action, Input, Needs, Relation};
pub use cib_core::xml::{Document, XmlNode as Element};
pub use constraint::{Colocation, End, Location, LossPolicy, Order, Ticket, TicketUse};
pub use flags::{ActionFlags, Kinds, NodeFlags, ResourceFlags};
pub use history::{DeferredCheck, Entry, FailedAction, History, TransitionKey};
pub use ids::{ActionIx, ColocationIx, EntryIx, HistoryIx, LocationIx, NodeIx, OpIx, OrderIx, ResourceIx, TicketIx};
pub use node::{Node, NodeKind, NodeSet};
pub use options::{ClusterOptions, HealthStrategy, PlacementStrategy, QuorumPolicy};
pub use reason::{Cause, Reason};
pub use resource::{
    Assigned, BundleState, CloneState, Group, Kind, MultipleActive, Notifications, Op, Replica, Resource, Variant,
};
pub use score::{Role, Score};
pub use symbol::{Symbol, Symbols, sym};
pub use table::{NodeEntry, NodeTable, ProbeMode};
pub use task::{ActionKey, NotifyWhen, Task};
pub use text::{Name, TextMap, base_name};

use caches::{Chains, FailCounts, HistoryIndex, ParameterSets, Record};
use cib_core::rules::DateTime;
use hashbrown::HashMap;
use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};
use smallvec::SmallVec;
use std::sync::{Arc, OnceLock};

/// How serious a [`Message`] is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Level {
    /// The configuration is wrong.
    ConfigError,
    /// The configuration is doubtful.
    ConfigWarning,
    /// Something in the cluster is wrong.
    Error,
    /// Something in the cluster needs attention.
    Warning,
    /// Worth knowing.
    Notice,
    /// Detail.
    Info,
}

/// A message about the input.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Message {
    /// How serious.
    pub level: Level,
    /// The text, without a level.
    pub text: String,
}

/// Beginnings of texts that tools reword. A message is exhaustive, so it cannot carry a type for them.
#[doc(hidden)]
impl Message {
    pub const NO_FENCE_DEVICE: &str = "Resource start-up disabled";
    pub const NO_STARTUP_FENCING: &str = "Blind faith";
}

/// A line of the score output [PL-22], as data.
#[derive(Clone, PartialEq, Debug)]
pub enum ScoreLine {
    /// `FUNCTION: RESOURCE allocation score on NODE: SCORE`
    Allocation {
        /// The step that printed it.
        function: &'static str,
        /// The resource.
        resource: ResourceIx,
        /// The node.
        node: NodeIx,
        /// The score.
        score: Score,
    },
    /// `INSTANCE promotion score on NODE: SCORE`
    Promotion {
        /// The instance.
        instance: ResourceIx,
        /// The instance's assigned node.
        node: Option<NodeIx>,
        /// The score.
        score: Score,
    },
    /// `COMMENT: NODE capacity: …`
    Capacity {
        /// `Original` or `Remaining`.
        comment: &'static str,
        /// The node.
        node: NodeIx,
        /// Attributes in output order.
        values: Vec<(Symbol, String)>,
    },
    /// `FUNCTION: RESOURCE utilization on NODE: …`
    Utilization {
        /// The step that printed it.
        function: &'static str,
        /// The resource.
        resource: ResourceIx,
        /// The node.
        node: NodeIx,
        /// Attributes in output order.
        values: Vec<(Symbol, String)>,
    },
}

/// What to record, and how to set up the run.
#[derive(Clone, Debug, Default)]
#[allow(clippy::struct_excessive_bools)]
pub struct Wants {
    /// Score lines.
    pub scores: bool,
    /// Utilization lines.
    pub utilization: bool,
    /// The reasons for each resource's node and actions.
    pub trace: bool,
    /// Only placement, no actions.
    pub location_only: bool,
}

/// The inputs of an operation's meta values: its `<op>`, those that it may inherit from, the agent's class, provider
/// and type, the name and the interval.
pub(crate) type OpMetaKey =
    (Option<OpIx>, std::ops::Range<u32>, Option<Symbol>, Option<Symbol>, Option<Symbol>, Task, u32);

/// The current depth of recursion in placement. Colocations may form chains and lattices of any size. Beyond these
/// limits, which no sensible configuration reaches, placement ignores further ones, and reports that once.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Effort {
    /// Assignments that are waiting for a colocation's primary.
    pub assigning: u32,
    /// Tables that are being merged, each as part of merging the one before.
    pub merging: u32,
    /// Merges of this run so far.
    pub merges: u32,
    /// Whether a limit was reached.
    pub exhausted: bool,
}

impl Effort {
    /// How many assignments may wait for each other.
    pub const ASSIGNING: u32 = 500;
    /// How many merges may wait for each other.
    pub const MERGING: u32 = 1_000;
    /// How many merges there may be in one run.
    pub const MERGES: u32 = 10_000_000;
}

/// One run: all data and decisions.
#[derive(Debug)]
pub struct Model {
    /// All text.
    pub symbols: Symbols,
    /// The configuration (the document without its status), with implied connections, merged templates and bundle
    /// parts.
    pub config: Document,
    /// Cluster options.
    pub options: ClusterOptions,
    /// What to record.
    pub wants: Wants,
    /// "Now" [IN-7].
    pub time: DateTime,
    /// "Now", seconds since the epoch.
    pub now: i64,
    /// Offset from UTC of dates that are written without one, in seconds.
    pub utc_offset: i32,
    /// The `rsc_defaults` element.
    pub rsc_defaults: Option<Element>,
    /// The `op_defaults` element.
    pub op_defaults: Option<Element>,
    /// The earliest time at which the result could change by itself, seconds since the epoch; 0 if none [ST-2.3].
    pub recheck_by: i64,
    /// When the first failed operation expires. One without a fail count is not in `recheck_by`.
    pub(crate) failure_expires: Option<i64>,
    /// The partition has quorum.
    pub quorate: bool,
    /// The input comes from a file or pipe: private parameters may be masked [AC-6.5]. Always so in a simulation.
    pub sanitized: bool,
    /// The input could not be read because of its feature set [IN-1.2].
    pub unreadable: bool,
    /// `crm_feature_set` of the document.
    pub feature_set: Option<Symbol>,
    /// `dc-uuid` of the document.
    pub dc_uuid: Option<Symbol>,
    /// The designated coordinator.
    pub dc: Option<NodeIx>,
    /// Some fence device or watchdog exists ("fencing available").
    pub has_fence_device: bool,
    /// Some resource may need unfencing [IN-8.3].
    pub unfencing: bool,
    /// Some remote, guest or bundle node exists.
    pub has_remote_nodes: bool,
    pub(crate) strict: super::strict::Strict,
    /// Nodes in order of creation.
    pub nodes: Vec<Node>,
    /// Nodes in name order [PL-1.4].
    pub node_order: Vec<NodeIx>,
    nodes_by_name: FxHashMap<Box<str>, SmallVec<NodeIx, 1>>,
    /// Resources in order of creation, parents before their children.
    pub resources: Vec<Resource>,
    /// Top-level resources in "resource order".
    pub top: Vec<ResourceIx>,
    resources_by_name: FxHashMap<Symbol, SmallVec<ResourceIx, 1>>,
    /// Operations of primitives.
    pub ops: Vec<Op>,
    /// Which of [`Model::ops`] belong to an element: instances share them.
    pub(crate) ops_of: FxHashMap<Element, std::ops::Range<u32>>,
    /// Actions in order of creation.
    pub actions: Vec<Action>,
    /// By resource: its actions other than probes, which are few however many nodes there are.
    unprobing: Vec<SmallVec<ActionIx, 4>>,
    /// The nodes for which the probes of resources were made.
    probed: FxHashSet<(ResourceIx, Option<NodeIx>)>,
    /// Actions without resource, by key.
    pub singletons: FxHashMap<Symbol, ActionIx>,
    /// All kinds ever given to a pair of actions [OR-1.4].
    pub relations: FxHashMap<(ActionIx, ActionIx), Kinds>,
    /// Colocations in order of creation.
    pub colocations: Vec<Colocation>,
    /// Location constraints in order of creation; applied from the last to the first [PL-6.6].
    pub locations: Vec<Location>,
    /// Pending orderings in order of creation.
    pub orders: Vec<Order>,
    /// Tickets.
    pub tickets: Vec<Ticket>,
    /// Tags: id to object ids [IN-16.1].
    pub tags: FxHashMap<Symbol, Vec<Symbol>>,
    /// Templates: id to the ids of resources derived from them [IN-15.1].
    pub templates: FxHashMap<Symbol, Vec<Symbol>>,
    /// Templates and what is derived from them, as pairs.
    pub(crate) derived: FxHashSet<(Symbol, Symbol)>,
    /// The elements of templates by id, once one was looked for.
    pub(crate) template_elements: Option<FxHashMap<Box<str>, Element>>,
    /// Histories in order of reading.
    pub histories: Vec<History>,
    /// Entries of all histories.
    pub entries: Vec<Entry>,
    /// Built on first use: most runs do not need it.
    pub(crate) history_index: OnceLock<HistoryIndex>,
    /// The list of failed actions [ST-17].
    pub failed: Vec<FailedAction>,
    pub(crate) failed_keys: FxHashSet<(Symbol, NodeIx)>,
    /// Checks that wait for the assignment, in order of recording; run from the newest [ST-16.8].
    pub deferred: Vec<DeferredCheck>,
    /// Fail counts by node.
    pub(crate) fail_counts: FxHashMap<NodeIx, FailCounts>,
    /// Digests by resource, operation and node [ST-16.5].
    pub(crate) digests: FxHashMap<(ResourceIx, Task, u32, NodeIx), Record>,
    /// Digests by their sorted parameters, which many operations share.
    pub(crate) parameter_digests: FxHashMap<Vec<(Symbol, Symbol)>, String>,
    /// The recursion depth of placement.
    pub effort: Effort,
    /// Chains of mandatory dependents, summed up.
    pub(crate) chains: Chains,
    /// Score lines in order of output.
    pub scores: Vec<ScoreLine>,
    /// Messages in order.
    pub messages: Vec<Message>,
    /// Lines that a simulation prints among its scores: parameter changes found while checking unfencing [ST-16.9].
    pub notes: Vec<String>,
    /// The recorded decisions in order, if wanted: resource and text.
    pub trace: Vec<(ResourceIx, String)>,
    /// The recorded reasons why nodes are better or worse for resources, in order, if wanted.
    pub reasons: Vec<Reason>,
    pub(crate) decisions: reason::Decisions,
    /// Meta values of operations by their inputs [AC-3.2].
    pub(crate) op_meta: FxHashMap<OpMetaKey, TextMap>,
    /// Facts about the instance attributes in an element.
    pub(crate) parameter_sets: FxHashMap<Element, ParameterSets>,
    /// Evaluated parameters by resource and node [IN-13].
    pub parameters: HashMap<(ResourceIx, Option<NodeIx>), Arc<TextMap>, FxBuildHasher>,
}

impl Default for Model {
    fn default() -> Self {
        Self::new()
    }
}

impl Model {
    /// An empty model.
    #[must_use]
    pub fn new() -> Self {
        let mut symbols = Symbols::new();
        let options = ClusterOptions::defaults(&mut symbols);
        Self {
            symbols,
            config: Document::new("cib"),
            options,
            wants: Wants::default(),
            time: DateTime::from_epoch(0, 0),
            now: 0,
            utc_offset: 0,
            rsc_defaults: None,
            op_defaults: None,
            recheck_by: 0,
            failure_expires: None,
            quorate: false,
            sanitized: true,
            unreadable: false,
            feature_set: None,
            dc_uuid: None,
            dc: None,
            has_fence_device: false,
            unfencing: false,
            has_remote_nodes: false,
            strict: super::strict::Strict::default(),
            nodes: Vec::new(),
            node_order: Vec::new(),
            nodes_by_name: FxHashMap::default(),
            resources: Vec::new(),
            top: Vec::new(),
            resources_by_name: FxHashMap::default(),
            ops: Vec::new(),
            ops_of: FxHashMap::default(),
            actions: Vec::new(),
            unprobing: Vec::new(),
            probed: FxHashSet::default(),
            singletons: FxHashMap::default(),
            relations: FxHashMap::default(),
            colocations: Vec::new(),
            locations: Vec::new(),
            orders: Vec::new(),
            tickets: Vec::new(),
            tags: FxHashMap::default(),
            templates: FxHashMap::default(),
            derived: FxHashSet::default(),
            template_elements: None,
            histories: Vec::new(),
            entries: Vec::new(),
            history_index: OnceLock::new(),
            failed: Vec::new(),
            failed_keys: FxHashSet::default(),
            deferred: Vec::new(),
            fail_counts: FxHashMap::default(),
            digests: FxHashMap::default(),
            parameter_digests: FxHashMap::default(),
            effort: Effort::default(),
            chains: Chains::default(),
            scores: Vec::new(),
            messages: Vec::new(),
            notes: Vec::new(),
            trace: Vec::new(),
            reasons: Vec::new(),
            decisions: reason::Decisions::default(),
            op_meta: FxHashMap::default(),
            parameter_sets: FxHashMap::default(),
            parameters: HashMap::default(),
        }
    }

    /// The text of `symbol`.
    #[must_use]
    pub fn text(&self, symbol: Symbol) -> &str {
        self.symbols.text(symbol)
    }

    /// Adds a message.
    pub fn tell(&mut self, level: Level, text: impl Into<String>) {
        self.messages.push(Message { level, text: text.into() });
    }

    /// Adds a configuration error.
    pub fn config_error(&mut self, text: impl Into<String>) {
        self.tell(Level::ConfigError, text);
    }

    /// Adds a configuration warning.
    pub fn config_warning(&mut self, text: impl Into<String>) {
        self.tell(Level::ConfigWarning, text);
    }

    /// Asks for a new run at `time`; honoured if it is in the future and earlier than other requests [ST-2.3].
    pub fn recheck_at(&mut self, time: i64) {
        if time > self.now && (self.recheck_by == 0 || time < self.recheck_by) {
            self.recheck_by = time;
        }
    }

    /// Records the reason of a decision, if wanted. The text is made only in that case.
    pub fn trace(&mut self, resource: ResourceIx, text: impl FnOnce(&Self) -> String) {
        if self.wants.trace {
            let text = text(self);
            self.trace.push((resource, text));
        }
    }

    /// Actions of a resource, oldest first, among which are all that have this key and are on this node, or on none.
    /// `None`: on any node.
    pub(crate) fn candidates(&self, resource: ResourceIx, key: ActionKey, node: Option<NodeIx>) -> &[ActionIx] {
        let is_probed = |node| self.probed.contains(&(resource, node));
        if key != ActionKey::of(Task::Monitor) {
            self.unprobing.get(resource.index()).map_or(&[], |actions| actions)
        } else if node.is_none() || is_probed(node) || is_probed(None) {
            &self[resource].actions
        } else {
            &[]
        }
    }

    /// Adds an action; its visible id is the next number [AC-1.3].
    pub fn add_action(&mut self, action: Action) -> ActionIx {
        let ix = ActionIx::new(self.actions.len());
        if let Some(resource) = action.resource {
            self[resource].actions.push(ix);
            if action.key == ActionKey::of(Task::Monitor) {
                self.probed.insert((resource, action.node));
            } else {
                self.unprobing.resize(self.resources.len(), SmallVec::new());
                self.unprobing[resource.index()].push(ix);
            }
        } else if let ActionKey::Named(name) = action.key {
            self.singletons.entry(name).or_insert(ix);
        }
        self.actions.push(action);
        ix
    }

    /// Adds a relation [OR-1.4]; whether it is new. `first` and `then` being one action is refused.
    pub fn relate(&mut self, first: ActionIx, then: ActionIx, kinds: Kinds) -> bool {
        if kinds.is_empty() || first == then {
            return false;
        }
        let known = self.relations.entry((first, then)).or_default();
        if known.any(kinds) {
            return false;
        }
        known.insert(kinds);
        self[first].after.push(Relation { then, kinds });
        self[then].before.push(Input { first, kinds, graphed: false });
        true
    }

    /// The text of an action's key.
    #[must_use]
    pub fn key(&self, action: ActionIx) -> String {
        let action = &self[action];
        let resource = action.resource.map_or("", |r| self.text(self[r].id));
        action.key.text(resource, &self.symbols)
    }

    /// Whether both sides of a partition fence, and a node that one side has reset can rejoin the other. The first side
    /// then considers it down while it runs resources. With two members, it has nobody to rejoin.
    #[must_use]
    pub fn fenced_nodes_may_rejoin_unseen(&self) -> bool {
        self.options.fencing_enabled
            && self.options.no_quorum_policy == QuorumPolicy::Ignore
            && self.text(self.options.fencing_action).eq_ignore_ascii_case("reboot")
            && self.nodes.iter().filter(|node| !node.is_remote_type()).count() > 2
    }
}

macro_rules! arena {
    ($($ix:ty => $item:ty, $field:ident;)*) => {
        $(
            impl std::ops::Index<$ix> for Model {
                type Output = $item;
                #[inline]
                fn index(&self, ix: $ix) -> &$item {
                    &self.$field[ix.index()]
                }
            }

            impl std::ops::IndexMut<$ix> for Model {
                #[inline]
                fn index_mut(&mut self, ix: $ix) -> &mut $item {
                    &mut self.$field[ix.index()]
                }
            }
        )*
    };
}

impl std::ops::Index<ResourceIx> for Model {
    type Output = Resource;
    #[inline]
    fn index(&self, ix: ResourceIx) -> &Resource {
        &self.resources[ix.index()]
    }
}

/// Mutable access to a resource also invalidates the cached sums that depend on its scores.
impl std::ops::IndexMut<ResourceIx> for Model {
    #[inline]
    fn index_mut(&mut self, ix: ResourceIx) -> &mut Resource {
        if self.resources[ix.index()].flags.has(ResourceFlags::CHAINED) {
            self.chains.touched(ix);
        }
        &mut self.resources[ix.index()]
    }
}

arena! {
    NodeIx => Node, nodes;
    ActionIx => Action, actions;
    ColocationIx => Colocation, colocations;
    LocationIx => Location, locations;
    OrderIx => Order, orders;
    OpIx => Op, ops;
    TicketIx => Ticket, tickets;
    HistoryIx => History, histories;
    EntryIx => Entry, entries;
}
