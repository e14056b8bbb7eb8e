//! A cluster that is described with calls, with the text of `crm configure`, or by its CIB.

mod active_plan;
mod build;
mod configuration;
pub mod copies;
mod declaration;
mod describe;
mod encoding;
mod error;
mod fencing;
mod history;
mod inventory;
mod memory;
mod monitors;
mod names;
mod progress;
mod promotion;
mod removal;
mod settings;
mod state;
mod status;
mod text;
mod time;
mod zones;

pub use encoding::{decode_name, encode_name};
pub use error::ClusterError;
pub use inventory::{Node, NodeState, Service};
pub use progress::{Role, StepResult};
pub(crate) use state::{Situation, State};
pub use time::Time;

use crate::{Plan, prepare};
use cib_core::Document;
use declaration::{Call, Fact, NodeEvent};
use error::require;
use names::Names;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};
use std::sync::{Arc, OnceLock};
use time::Date;

/// The score that means "must"; its negative means "never".
pub const INFINITY: i32 = 1_000_000;

/// Nodes, services, the constraints between them, and what runs where at the moment: all that a [`Plan`] is made from.
///
/// The calls that configure can come in any order. Of two that set the same thing, the later one counts, and repeating
/// one changes nothing. No call fails: [`plan`](Self::plan) reports mistakes. Where a *resource* is asked for, name a
/// service, a group or a clone.
///
/// A program that carries out plans reports each step with [`begun`](Self::begun) and [`ended`](Self::ended). It saves
/// the cluster with `serde` or [`to_cib`](Self::to_cib).
///
/// ```
/// use policy_core::Cluster;
///
/// let now = 1_800_000_000;
/// let cluster = Cluster::new().online("m1").online("m2")
///     .service("db", "ocf:heartbeat:pgsql").promotable("db-clone", "db").prefers_promoted("db", "m1", 100)
///     .service("ip", "ocf:heartbeat:IPaddr2").param("ip", "ip", "192.0.2.10")
///     .service("web", "ocf:heartbeat:nginx").group("site", ["ip", "web"])
///     .colocate_with_promoted("site", "db").order_after_promotion("db", "site");
/// let first = cluster.plan(now)?;
/// assert_eq!(first.places("db"), ["m1", "m2"]);
/// assert_eq!(first.place("site"), Some("m1"));
///
/// // When all that runs, m1 is needed for something else.
/// let second = first.apply().standby("m1").plan(now)?;
/// assert_eq!(second.promoted("db"), ["m2"]);
/// assert_eq!(second.place("site"), Some("m2"));
/// # Ok::<(), policy_core::ClusterError>(())
/// ```
#[derive(Clone, Debug)]
#[must_use]
pub struct Cluster {
    /// The state that the calls are added to.
    base: State,
    calls: Vec<Call>,
    /// The base with all calls, once a plan has needed that. The next call makes it the base, so that calls do not pile
    /// up.
    planned: OnceLock<State>,
    nodes: NodeList,
}

/// The source of a cluster's description, which determines the defaults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Origin {
    Calls,
    Text,
    /// A real cluster.
    Cib,
    /// A running node, whose configuration is being changed.
    Change,
}

impl Origin {
    /// Whether there are no real nodes and agents that could report their states and scores.
    fn is_described(self) -> bool {
        matches!(self, Origin::Calls | Origin::Text)
    }
}

/// How far the first list of nodes has come. After its end, only [`Cluster::online`] adds a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NodeList {
    Empty,
    Open,
    Closed,
}

impl Default for Cluster {
    fn default() -> Self {
        Cluster::new()
    }
}

/// # Input and output
impl Cluster {
    /// A cluster without nodes and services. It has quorum. Unless it gets a [`fence_device`](Self::fence_device), the
    /// services of a [`lost`](Self::lost) node wait until that is declared [`fenced`](Self::fenced).
    pub fn new() -> Cluster {
        let cluster = Cluster::of(State::new(cib_core::cib::empty(None, 1), Origin::Calls));
        Cluster { nodes: NodeList::Empty, ..cluster }.quorum(true)
    }

    /// The cluster that a text of `crm configure` describes. Its nodes are online, and nothing runs yet. As in a real
    /// cluster, nothing will start without a fence device or `property fencing-enabled=false`.
    ///
    /// # Errors
    /// [`ClusterError::Refused`] with the messages of `crm`.
    pub fn from_crm(text: &str) -> Result<Cluster, ClusterError> {
        let mut cib = text::read(text)?;
        let origin = if fencing::forget_assumption(&mut cib) { Origin::Calls } else { Origin::Text };
        Ok(Cluster::of(State::new(cib, origin)).quorum(true))
    }

    /// A cluster that [`to_cib`](Self::to_cib) has saved, or a real one with its status, as `cibadmin --query` prints
    /// it: `Cluster::from_cib(xml.parse()?)`. Older schemas are upgraded.
    ///
    /// # Errors
    /// [`ClusterError::Invalid`] if the document does not follow its schema, and [`ClusterError::Damaged`] if the saved
    /// steps cannot be read.
    pub fn from_cib(mut cib: Document) -> Result<Cluster, ClusterError> {
        cib.drop_text();
        Ok(Cluster::of(State::restore(prepare(cib)?)?).state(Fact::Undated(Date::default())))
    }

    pub(crate) fn of(base: State) -> Cluster {
        Cluster { base, calls: Vec::new(), planned: OnceLock::new(), nodes: NodeList::Closed }
    }

    /// Decides what is to run where, and the steps that lead there. `now` is a `SystemTime` or seconds since 1970; it
    /// matters for rules with dates, which are read in UTC, and for failures that expire. A failure that was declared
    /// without a time gets that of the first plan after it.
    ///
    /// It is the plan that a running node would execute: that of [`plan_transition`](crate::plan_transition).
    ///
    /// # Errors
    /// A call named an unknown node or resource, removed a node that is in use, or asked for something that no
    /// configuration can hold. What a real cluster would accept and then fail to execute, such as an ordering cycle, is
    /// among [`Plan::problems`].
    pub fn plan(&self, now: impl Into<Time>) -> Result<Plan, ClusterError> {
        let Time(now) = now.into();
        let state = self.build(Some(now))?;
        Plan::new(self.planned.get_or_init(|| state), now)
    }

    /// The configuration as a text for `crm configure load`, passwords included. It has no status. Without a fence
    /// device it turns fencing off, because nobody could tell a real cluster that a node is [`fenced`](Self::fenced).
    ///
    /// The order of resources breaks ties in placement, so the text keeps it. Where the language cannot, as for a
    /// service after a group, a final comment records the order. Only [`from_crm`](Self::from_crm) reads it.
    ///
    /// # Errors
    /// As [`plan`](Self::plan).
    pub fn to_crm(&self) -> Result<String, ClusterError> {
        let State { cib, origin } = self.build(None)?;
        let mut cib = Arc::unwrap_or_clone(cib);
        if fencing::is_left_to_caller(&cib, origin) {
            fencing::assume_off(&mut cib);
        }
        Ok(text::write(&cib))
    }

    /// The whole state as a CIB, with the steps under way. [`from_cib`](Self::from_cib) restores it without loss, and
    /// `cibadmin`, `crm_simulate` and [`plan_transition`](crate::plan_transition) can read it.
    ///
    /// # Errors
    /// As [`plan`](Self::plan).
    pub fn to_cib(&self) -> Result<Document, ClusterError> {
        self.build(None)?.save()
    }

    /// The CIB of a running cluster with the configuration that `change` gives it. Its schema stays as it is.
    #[doc(hidden)]
    pub fn reconfigured(
        cib: &Document,
        now: impl Into<Time>,
        change: impl FnOnce(Cluster) -> Cluster,
    ) -> Result<Document, ClusterError> {
        let before = Cluster::of(State::new(cib.clone(), Origin::Change));
        let after = change(before.clone());
        let is_same = Arc::ptr_eq(&before.base.cib, &after.base.cib);
        require(is_same, "another cluster", "the one that the change was given")?;
        let names = Names::of(cib);
        for fact in after.calls.iter().filter_map(Call::fact) {
            let state = match fact {
                // `online` and `standby` also set an attribute.
                Fact::Node { name, event: NodeEvent::Up | NodeEvent::Named, .. } => {
                    names.node(name)?;
                    continue;
                }
                Fact::Node { name, .. } | Fact::Resource { name, .. } => format!("the state of {name}"),
                Fact::Step { step, .. } => step.to_string(),
                Fact::Quorum(_) => "quorum".to_owned(),
                Fact::Undated(_) => continue,
            };
            require(
                false,
                &state,
                "a part of the configuration: a running cluster finds it out (a cleanup is a request)",
            )?;
        }
        let mut cib = cib.clone();
        configuration::write(&mut cib, &after.calls, Origin::Change, now.into().0)?;
        Ok(cib)
    }

    fn push(&mut self, call: Call) {
        // A change of a running node needs all its calls.
        if let Some(planned) = self.planned.take().filter(|it| it.origin != Origin::Change) {
            (self.base, self.calls) = (planned, Vec::new());
        }
        self.calls.push(call);
    }
}

/// A cluster is serialised as the text of [`Cluster::to_cib`], which later releases can read.
impl Serialize for Cluster {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.to_cib().map_err(ser::Error::custom)?.write())
    }
}

impl<'de> Deserialize<'de> for Cluster {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Cluster, D::Error> {
        let cib = String::deserialize(deserializer)?.parse().map_err(de::Error::custom)?;
        Cluster::from_cib(cib).map_err(de::Error::custom)
    }
}
