//! Checks options and meta-attributes, and passes on what the scheduler rejects.

use super::Primitive;
use crate::rehearsal::causes::{Cause, decide};
use crate::rehearsal::input::elements;
use crate::rehearsal::known_agents::Fact;
use cib_core::options::{CLUSTER_OPTIONS, cluster_option};
use cib_core::xml::Document;
use policy_core::Problem;
use policy_core::scheduler::model::{Kind, Level, Model, QuorumPolicy, ResourceFlags};

/// The meta-attributes on which a failover depends, and whose names no agent uses for a parameter.
const META_ATTRIBUTES: [&str; 9] = [
    "resource-stickiness",
    "migration-threshold",
    "failure-timeout",
    "allow-migrate",
    "multiple-active",
    "target-role",
    "is-managed",
    "interleave",
    "promotable",
];
const LOCAL_FILE_SYSTEMS: [&str; 5] = ["ext2", "ext3", "ext4", "xfs", "btrfs"];

pub(super) fn check(m: &Model, it: &Primitive) -> Vec<Cause> {
    let top = &m[m.top(it.index)];
    let known = it.rows().filter_map(|row| match row.fact {
        Fact::NeedsNotify if top.is(ResourceFlags::PROMOTABLE) && !m[it.index].is(ResourceFlags::NOTIFY) => {
            Some(Cause::new(format!("its clone needs the meta-attribute notify=true ({})", row.source)))
        }
        Fact::FencesStorage if m.meta(it.index, "provides") != Some("unfencing") => {
            Some(Cause::new(format!("it needs the meta-attribute provides=unfencing ({})", row.source)))
        }
        Fact::LockManager if !m.options.fencing_enabled => {
            Some(Cause::new(format!("DLM does not start, or hangs, with stonith-enabled=false ({})", row.source)))
        }
        Fact::LockManager if m.options.no_quorum_policy == QuorumPolicy::Stop && m.nodes.len() > 2 => {
            Some(Cause::note("the users of DLM cannot stop without quorum; no-quorum-policy=freeze does not try that"))
        }
        _ => None,
    });
    let mut causes: Vec<Cause> = known.collect();
    let is_local = it.agent == "Filesystem" && it.get("fstype").is_some_and(|it| LOCAL_FILE_SYSTEMS.contains(&it));
    if is_local && top.kind() == Kind::Clone && it.get("force_clones").is_none() {
        causes.push(Cause::new("a local file system cannot be cloned (ocf_heartbeat_Filesystem(7))"));
    }
    if it.agent == "drbd" && !top.is(ResourceFlags::PROMOTABLE) {
        causes.push(Cause::new("DRBD's agent must be in a promotable clone"));
    }
    let has_dlm = || m.resources.iter().any(|other| other.agent.is_some_and(|agent| m.text(agent) == "controld"));
    if it.agent == "Filesystem" && it.get("fstype") == Some("gfs2") && !has_dlm() {
        causes.push(Cause::note("GFS2 needs DLM, and the cluster has no resource ocf:pacemaker:controld"));
    }
    causes
}

/// Settings that have no effect, because they are misspelt or in the wrong place.
pub(in crate::rehearsal) fn ineffective(cib: &Document) -> Vec<Cause> {
    let check = |pair| {
        let (name, set) = (cib.attr(pair, "name")?, cib.parent(pair)?);
        let owner = cib.parent(set)?;
        let is_close = |known: &&str| strsim::levenshtein(known, name.trim_start_matches("default-")) <= 2;
        let meta = || META_ATTRIBUTES.into_iter().find(is_close);
        let hint = match (cib.name(set), cib.name(owner)) {
            ("meta_attributes", "op" | "op_defaults") | ("instance_attributes", "primitive" | "group" | "clone") => {
                META_ATTRIBUTES.contains(&name).then(|| "it is a meta-attribute of resources".to_owned())?
            }
            ("meta_attributes", _) => format!("the name is {}", meta().filter(|&known| known != name)?),
            ("cluster_property_set", _) if cluster_option(name).is_none() => match meta() {
                Some(known) => format!("set {known} in rsc_defaults"),
                None => {
                    let mut names = CLUSTER_OPTIONS.iter().flat_map(|it| [Some(it.name), it.older_name]).flatten();
                    format!("the name is {}", names.find(is_close)?)
                }
            },
            _ => return None,
        };
        Some(Cause::note(format!("{name} in {} has no effect: {hint}", cib.id(owner).unwrap_or(cib.name(owner)))))
    };
    elements(cib, "nvpair").into_iter().filter_map(check).collect()
}

/// What the scheduler ignores or cannot carry out. Its messages quote values, so the CIB must have no secrets.
pub(in crate::rehearsal) fn rejected(cib: &Document, date: i64) -> Vec<Cause> {
    let mut cib = cib.clone();
    elements(&cib, "status").into_iter().for_each(|status| cib.clear(status));
    // Runs show the lack of a fence device, with its consequences.
    let model = decide(&cib, &policy_core::PlanContext::default(), date)
        .filter(|m| m.has_fence_device || !m.options.fencing_enabled);
    let errors = model.into_iter().flat_map(|m| m.messages).filter(|it| it.level == Level::ConfigError);
    let plan = policy_core::Cluster::from_cib(cib).and_then(|cluster| cluster.plan(date));
    let problems = plan.iter().flat_map(|plan| plan.problems()).filter_map(|problem| match problem {
        Problem::Cycle(_) => Some(Cause::new(problem.to_string())),
        Problem::UnknownNode { .. } => Some(Cause::note(problem.to_string())),
        _ => None,
    });
    // One mistake often gives several messages.
    let errors: Vec<String> = errors.map(|it| it.text).collect();
    let rejected = (!errors.is_empty()).then(|| Cause::new(format!("the scheduler reports: {}", errors.join("; "))));
    rejected.into_iter().chain(problems).collect()
}
