//! Converts the stored document into the one that is scheduled.
//!
//! A running coordinator, `crm_simulate` and the status displays all use this, so that they agree.

use crate::Options;
use crate::scheduler::model::{Document, Model};
use cib_core::cib::pairs;
use cib_core::rules::parse_boolean;
use cib_core::schema::{self, Invalid, UpgradeError};

/// Why a stored document cannot be scheduled.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum PrepareError {
    /// The document cannot be upgraded to the newest schema.
    #[error(transparent)]
    Upgrade(#[from] UpgradeError),
    /// The document does not follow the schema that it claims.
    #[error("The configuration does not follow its schema: {0}")]
    Invalid(Invalid),
}

/// Converts the stored document into the one that is scheduled and displayed: it follows the newest schema, and has a
/// status section ([IN-2.2], [SM-2.2]). A document without validation (`validate-with="none"`) stays as it is. Linear
/// in the document.
///
/// ```
/// use cib_core::xml::Document;
/// use policy_core::pacemaker::schedule;
/// use policy_core::{Options, prepare};
///
/// let stored = Document::parse(
///     r#"<cib have-quorum="1" validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>
///          <crm_config><cluster_property_set id="o"><nvpair id="f" name="fencing-enabled" value="false"/>
///            </cluster_property_set></crm_config>
///          <nodes><node id="1" uname="n1"/></nodes>
///          <resources><master id="ms"><primitive id="db" class="ocf" provider="pacemaker" type="Stateful"/></master>
///            </resources>
///          <constraints/></configuration>
///        <status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/></status>
///          </cib>"#,
/// )?;
/// let starts = |cib: &Document| schedule(cib, &Options::at(1_700_000_000)).unwrap().graph.synapses.len();
/// assert_eq!(starts(&stored), 0, "a scheduler does not know the element <master>");
/// assert!(starts(&prepare(stored)?) > 0);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// See [`PrepareError`].
pub fn prepare(mut stored: Document) -> Result<Document, PrepareError> {
    let root = stored.root();
    if stored.child(root, "status").is_none() {
        stored.append(root, "status");
    }
    let claimed = stored.attr(root, "validate-with").map(str::to_owned);
    schema::upgrade(&mut stored)?;
    // An upgraded document has already been checked against its new schema.
    let unchanged = claimed.as_deref() == stored.attr(stored.root(), "validate-with");
    if unchanged && claimed.as_deref() != Some("none") {
        schema::validate(&stored).map_err(PrepareError::Invalid)?;
    }
    Ok(stored)
}

/// The coordinator's request for a schedule. The values are set on the `cib` element of a copy ([CT-5.1]).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScheduleRequest {
    /// Returned with the graph; a graph with another reference is obsolete.
    pub reference: u64,
    /// Number of the transition that will carry it out.
    pub transition: u32,
    /// `dc-uuid`
    pub dc_uuid: String,
    /// `have-quorum`
    pub have_quorum: bool,
    /// Forced value of the option `have-watchdog`.
    pub have_watchdog: bool,
    /// `no-quorum-panic="1"`: this partition had quorum and lost it.
    pub no_quorum_panic: bool,
    /// Nodes that want to leave, with the epoch second of their request. It is the value of their transient attribute
    /// `shutdown`, which may not be in the CIB yet. Nothing may be started on them any more ([CT-12.1] I3).
    pub leaving: Vec<(u32, u64)>,
}

impl ScheduleRequest {
    /// Makes the document from which a coordinator [plans](crate::plan_transition) at `now`, in seconds since the
    /// epoch. It does the same as [`prepare`], and adds facts that are not in the stored document ([CT-5.1]): the
    /// coordinator's id, quorum, the watchdog, nodes that want to leave, and the time.
    ///
    /// # Errors
    /// See [`PrepareError`].
    pub fn prepare(&self, mut stored: Document, now: i64) -> Result<Document, PrepareError> {
        let root = stored.root();
        stored.set_attr(root, "dc-uuid", &self.dc_uuid);
        stored.set_attr(root, "have-quorum", if self.have_quorum { "true" } else { "false" });
        if self.no_quorum_panic {
            stored.set_attr(root, "no-quorum-panic", "1");
        }
        stored.set_attr(root, "execution-date", &now.to_string());
        force_option(&mut stored, "have-watchdog", self.have_watchdog);
        for &(id, since) in &self.leaving {
            add_transient(&mut stored, &id.to_string(), "shutdown", &since.to_string());
        }
        prepare(stored)
    }
}

/// Keeps a partition without quorum from moving resources to nodes that have joined it since it lost quorum, as
/// `no-quorum-policy=freeze` and `demote` would allow. The partition with quorum may take such a node to be down, and
/// recover the resources without fencing it. So `newcomers` are put in standby in the prepared document. Those on which
/// resources count as active are marked instead, and the safeguards let no other resource that
/// requires fencing move to them.
pub(super) fn exclude_newcomers(prepared: &mut Document, newcomers: &[u32], options: &Options) {
    if newcomers.is_empty() {
        return;
    }
    let Ok(m) = Model::read_with(prepared, options, |strict| strict.enabled = true) else { return };
    if !m.options.fencing_enabled || !m.only_recovers() {
        return;
    }
    let mut busy = Vec::new();
    for id in newcomers.iter().map(u32::to_string) {
        let Some(node) = m.node_by_id(&id) else { continue };
        if m[node].active.is_empty() {
            add_transient(prepared, &id, "standby", "true");
        } else {
            busy.push(id);
        }
    }
    super::strict::mark_newcomers(prepared, &busy);
}

/// Sets a transient attribute of a node, unless it is already set to something other than false.
fn add_transient(doc: &mut Document, id: &str, name: &str, value: &str) {
    let Some(status) = doc.path(doc.root(), &["status"]) else { return };
    let Some(state) = doc.children(status).find(|&n| doc.id(n) == Some(id)) else { return };
    let mut at = state;
    for (name, set) in [("transient_attributes", id.to_owned()), ("instance_attributes", format!("status-{id}"))] {
        at = match doc.child(at, name) {
            Some(known) => known,
            None => doc.append_with(at, name, &[("id", &set)]),
        };
    }
    let known = doc.children_named(at, "nvpair").find(|&n| doc.attr(n, "name") == Some(name));
    if known.is_some_and(|pair| doc.attr(pair, "value").is_some_and(|v| parse_boolean(v) != Some(false))) {
        return;
    }
    let pair = known.unwrap_or_else(|| doc.append(at, "nvpair"));
    pairs::fill(doc, pair, &format!("status-{id}-{name}"), name, value);
}

fn force_option(doc: &mut Document, name: &str, value: bool) {
    let value = if value { "true" } else { "false" };
    let Some(config) = doc.path(doc.root(), &["configuration", "crm_config"]) else { return };
    let sets: Vec<_> = doc.children_named(config, "cluster_property_set").collect();
    let pairs: Vec<_> = sets
        .iter()
        .flat_map(|&set| doc.children_named(set, "nvpair"))
        .filter(|&pair| doc.attr(pair, "name") == Some(name))
        .collect();
    for &pair in &pairs {
        doc.set_attr(pair, "value", value);
    }
    if let (true, Some(&set)) = (pairs.is_empty(), sets.first()) {
        pairs::append(doc, set, &format!("cib-bootstrap-options-{name}"), name, value);
    }
}
