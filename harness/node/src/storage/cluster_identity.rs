//! Keeps a node whose state directory comes from another cluster out of this one ([CB-14.9]).

use crate::config::REMEDY;
use crate::context::Context;
use crate::{NodeConfig, NodeError, Stored};
use cib_core::replica::{ClusterId, Conflict, Label, MemberId, store};

/// The name in a label whose document an administrator has left without `cluster-name`, as `pcs cluster rename` does.
pub(super) const ANY_NAME: &str = "(unnamed)";

/// The files of the CIB with which a node starts. If it has run under another cluster name without ever being
/// configured, as with the example `corosync.conf` of a distribution, it starts like a new node.
pub(crate) fn starting_files(stored: &Stored, config: &NodeConfig) -> Result<Vec<store::Stored>, NodeError> {
    let initial = config.initial_cib.as_deref();
    let files = stored.cib_files(initial)?;
    match store::unconfigured_label(&files) {
        Some(label) if label.name != Label::named(&config.cluster_name).name => Stored::default().cib_files(initial),
        _ => Ok(files),
    }
}

/// Refuses a CIB that was stored under another cluster name, unless its option `cluster-name` has the current one.
pub(crate) fn check_cluster_name(cx: &Context<'_>) -> Result<(), NodeError> {
    let (doc, configured) = (cx.cib(), &cx.config.cluster_name);
    let other = cx.replica.stored_label().filter(|label| label.name != Label::named(configured).name);
    let Some(other) = other.filter(|label| label.name != ANY_NAME) else { return Ok(()) };
    let options = doc.select_or_empty("/cib/configuration/crm_config//nvpair[@name='cluster-name']");
    if options.into_iter().filter_map(|found| doc.attr(found.element()?, "value")).any(|name| name == configured) {
        return Ok(());
    }
    Err(NodeError::OtherCluster { stored: other.name.clone(), configured: configured.clone() })
}

/// What to tell the administrator if the members have CIBs of different clusters.
pub(crate) fn describe_conflict(cx: &Context<'_>, conflict: &Conflict) -> String {
    let names = |members: &[MemberId]| members.iter().map(|m| cx.name_of(m.0)).collect::<Vec<_>>().join(", ");
    let cluster = |(id, members): &(Option<ClusterId>, Vec<MemberId>)| match id {
        Some(id) => format!("cluster {id} on {}", names(members)),
        None => format!("a cluster without an identity on {}", names(members)),
    };
    let clusters = conflict.clusters.iter().map(cluster).collect::<Vec<_>>().join("; ");
    let outcome = match &conflict.refused[..] {
        [] => "None has a majority, so these nodes wait. Start the other nodes, or stop the wrong one".to_owned(),
        refused => format!("{} cannot join and will stay down", names(refused)),
    };
    format!(
        "the nodes of '{}' have state directories of different clusters: {clusters}. \
             No configuration was replaced. {outcome}. There, {REMEDY}",
        cx.config.cluster_name
    )
}
