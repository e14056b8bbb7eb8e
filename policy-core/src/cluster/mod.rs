//! A cluster that is described with calls, with the text of `crm configure`, or by its CIB.

mod configuration;
mod declaration;
mod describe;
mod encoding;
mod error;
mod names;
mod removal;
mod settings;
mod status;
mod text;
mod time;

pub use encoding::{decode_name, encode_name};
pub use error::ClusterError;
pub use time::Time;

use crate::display::simulate::Target;
use crate::{Plan, prepare};
use cib_core::Document;
use declaration::{Declaration, Edit, Fact};
use error::require;
use names::Names;
use std::sync::Arc;

/// The score that means "must"; its negative means "never".
pub const INFINITY: i32 = 1_000_000;

/// Nodes, services, the constraints between them, and what runs where at the moment: all that a [`Plan`] is made from.
///
/// Calls can come in any order; of two that set the same thing, the later one counts. None of them fails:
/// [`plan`](Self::plan) reports mistakes. Where a *resource* is asked for, name a service, a group or a clone.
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
    /// The document that the declarations and facts are added to.
    base: Arc<Document>,
    origin: Origin,
    declarations: Vec<Declaration>,
    facts: Vec<Fact>,
}

/// The source of a cluster's description, which determines the defaults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Origin {
    Calls,
    Text,
    Cib,
}

impl Origin {
    /// Turns fencing off if that is the default for this configuration. Returns whether it did.
    fn assume_fencing_off(self, cib: &mut Document) -> bool {
        self == Origin::Calls && settings::fence_only_with_device(cib)
    }
}

impl Default for Cluster {
    fn default() -> Self {
        Cluster::new()
    }
}

/// # Input and output
impl Cluster {
    /// A cluster without nodes and services. It has quorum, and fencing is off unless it gets a
    /// [`fence_device`](Self::fence_device).
    pub fn new() -> Cluster {
        Cluster::of(cib_core::cib::empty(None, 1), Origin::Calls).quorum(true)
    }

    /// The cluster that a text of `crm configure` describes. Its nodes are online, and nothing runs yet. As in a real
    /// cluster, nothing will start without a fence device or `property fencing-enabled=false`.
    ///
    /// # Errors
    /// [`ClusterError::Refused`] with the messages of `crm`.
    pub fn from_crm(text: &str) -> Result<Cluster, ClusterError> {
        Ok(Cluster::of(text::read(text)?, Origin::Text).quorum(true))
    }

    /// A real cluster with its status, as `cibadmin --query` prints it: `Cluster::from_cib(xml.parse()?)`. Older
    /// schemas are upgraded.
    ///
    /// # Errors
    /// [`ClusterError::Invalid`] if the document does not follow its schema.
    pub fn from_cib(mut cib: Document) -> Result<Cluster, ClusterError> {
        cib.drop_text();
        Ok(Cluster::of(prepare(cib)?, Origin::Cib))
    }

    fn of(cib: Document, origin: Origin) -> Cluster {
        Cluster { base: Arc::new(cib), origin, declarations: Vec::new(), facts: Vec::new() }
    }

    /// Decides what is to run where, and the steps that lead there. `now` is a `SystemTime` or seconds since 1970; it
    /// matters for rules with dates, which are read in UTC, and for failures that expire.
    ///
    /// It is the plan that a running node would execute: that of [`plan_transition`](crate::plan_transition).
    ///
    /// # Errors
    /// A call named an unknown node or resource, removed a node that is in use, or asked for something that no
    /// configuration can hold. What a real cluster would accept and then fail to execute, such as an ordering cycle, is
    /// among [`Plan::problems`].
    pub fn plan(&self, now: impl Into<Time>) -> Result<Plan, ClusterError> {
        let Time(now) = now.into();
        let (cib, resume) = self.build(now)?;
        Ok(Plan::new(cib, now, resume)?)
    }

    /// The configuration as a text for `crm configure load`, passwords included. It has no status.
    ///
    /// The order of resources breaks ties in placement, so the text keeps it. Where the language cannot, as for a
    /// service after a group, a final comment records the order. Only [`from_crm`](Self::from_crm) reads it.
    ///
    /// # Errors
    /// As [`plan`](Self::plan).
    pub fn to_crm(&self) -> Result<String, ClusterError> {
        Ok(text::write(&self.to_cib()?))
    }

    /// Configuration and status as a CIB, for `cibadmin`, `crm_simulate` or [`schedule`](crate::schedule). Failures
    /// that calls have declared are dated 1970.
    ///
    /// # Errors
    /// As [`plan`](Self::plan).
    pub fn to_cib(&self) -> Result<Document, ClusterError> {
        Ok(self.build(0)?.0)
    }

    /// The CIB of a running cluster with the configuration that `change` gives it. Its schema stays as it is.
    #[doc(hidden)]
    pub fn reconfigured(
        cib: &Document,
        now: impl Into<Time>,
        change: impl FnOnce(Cluster) -> Cluster,
    ) -> Result<Document, ClusterError> {
        let before = Cluster::of(cib.clone(), Origin::Cib);
        let after = change(before.clone());
        require(Arc::ptr_eq(&before.base, &after.base), "another cluster", "the one that the change was given")?;
        let names = Names::of(cib);
        for fact in &after.facts {
            let state = match fact {
                // `online` and `standby` also set an attribute.
                Fact::Node { name, state: Target::Up } => {
                    names.node(name)?;
                    continue;
                }
                Fact::Node { name, .. } | Fact::Resource { name, .. } => format!("the state of {name}"),
                Fact::Quorum(_) => "quorum".to_owned(),
            };
            require(
                false,
                &state,
                "a part of the configuration: a running cluster finds it out (a cleanup is a request)",
            )?;
        }
        let mut cib = cib.clone();
        configuration::write(&mut cib, &after.declarations, Origin::Cib, now.into().0)?;
        Ok(cib)
    }

    /// The CIB, and the function that makes a cluster of it again, or of a later state of it.
    fn build(&self, now: i64) -> Result<(Document, impl FnOnce(Document) -> Cluster + use<>), ClusterError> {
        let mut base = Document::clone(&self.base);
        let (mut declared, mut stated) = (0, 0);
        // The state of a node or resource can be recorded only while it is configured, so before its removal.
        for (at, declaration) in self.declarations.iter().enumerate() {
            let Declaration::Edit(edit @ Edit::Remove { earlier_facts, .. }) = declaration else { continue };
            let (declarations, facts) = (&self.declarations[declared..at], &self.facts[stated..*earlier_facts]);
            if !declarations.is_empty() || !facts.is_empty() {
                // Later calls may supply what is missing. If not, the error is reported below.
                let Ok((cib, resume)) = self.write(base.clone(), declarations, facts, now) else { continue };
                base = Arc::unwrap_or_clone(resume(cib).base);
            }
            configuration::edit(&mut base, edit, self.origin, now)?;
            (declared, stated) = (at + 1, *earlier_facts);
        }
        self.write(base, &self.declarations[declared..], &self.facts[stated..], now)
    }

    /// As [`build`](Self::build), for some of the calls.
    fn write(
        &self,
        mut cib: Document,
        declarations: &[Declaration],
        facts: &[Fact],
        now: i64,
    ) -> Result<(Document, impl FnOnce(Document) -> Cluster + use<>), ClusterError> {
        let origin = self.origin;
        status::add_nodes(&mut cib, facts)?;
        configuration::write(&mut cib, declarations, origin, now)?;
        let fencing_assumed_off = origin.assume_fencing_off(&mut cib);
        let mut cib = prepare(cib)?;
        status::write(&mut cib, facts, origin, now)?;
        Ok((cib, move |mut later| {
            // The cluster may still get a device.
            if fencing_assumed_off {
                settings::leave_fencing_open(&mut later);
            }
            Cluster::of(later, origin)
        }))
    }
}
