//! The settings that give up a guarantee. The log, the tools and the console name them from this table, and a test
//! compares it with the headings in `docs/hazards.md`.

use super::actions::{OnFail, failure_response, may_ignore_failure};
use super::config::constraints;
use super::model::{Kind, LossPolicy, Model, QuorumPolicy, ResourceFlags, ResourceIx, Score, Task, base_name};
use super::planner::ordered_pairs;
use cib_core::rules::parse_boolean;
use std::collections::BTreeSet;
use std::fmt;

/// How many resources a warning names.
const NAMED: usize = 10;

/// A way to give up a guarantee.
#[derive(Debug)]
#[non_exhaustive]
pub struct Choice {
    /// Identifies it, as for translations.
    pub key: &'static str,
    /// Words of its heading in the manual.
    pub in_manual: &'static str,
    /// What can happen, and what to do instead.
    pub consequence: &'static str,
    /// The settings by which a cluster makes this choice, if it does.
    find: fn(&mut Model) -> Option<String>,
}

/// A choice that a cluster has made.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Chosen {
    /// Its row of the table.
    pub choice: &'static Choice,
    /// The settings, with the resources that have them.
    pub settings: String,
}

impl fmt::Display for Chosen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.settings, self.choice.consequence)
    }
}

impl Choice {
    /// This choice, as made by these settings.
    #[must_use]
    pub fn by(&'static self, settings: String) -> Chosen {
        Chosen { choice: self, settings }
    }

    /// This choice, if the cluster has made it.
    pub fn in_effect(&'static self, m: &mut Model) -> Option<Chosen> {
        (self.find)(m).map(|settings| self.by(settings))
    }
}

/// `no-quorum-policy=ignore`
pub const IGNORED_QUORUM: Choice = Choice {
    key: "ignored-quorum",
    in_manual: "`no-quorum-policy=ignore`",
    consequence: "with three or more nodes, a service may run twice in a split network, even with fencing. Use \
        no-quorum-policy=stop, or fence with stonith-action=off",
    find: |m| {
        let members = m.nodes.iter().filter(|node| !node.is_remote_type()).count();
        let is_unfenced =
            !m.options.fencing_enabled && m.options.no_quorum_policy == QuorumPolicy::Ignore && members > 2;
        (is_unfenced || m.fenced_nodes_may_rejoin_unseen()).then(|| "no-quorum-policy=ignore".to_owned())
    },
};

/// Too few votes are expected. That is not in the CIB, but in `corosync.conf`.
pub const UNSAFE_VOTES: Choice = Choice {
    key: "unsafe-votes",
    in_manual: "Too low an `expected_votes`",
    consequence: "more nodes are listed than this allows for, so both sides of a split network can have quorum. Remove \
        the setting",
    find: |_| None,
};

/// Quorum is decided in a way for which the guarantees are not shown. That is in `corosync.conf`, too.
pub const OTHER_QUORUM: Choice = Choice {
    key: "other-quorum",
    in_manual: "Other quorum settings",
    consequence: "the guarantees are not shown for this way to decide quorum. Use a majority, or an arbiter with ffsplit",
    find: |_| None,
};

/// The nodes speak Pacemaker's protocol. Only a running node knows that.
pub const BESIDE_PACEMAKER: Choice = Choice {
    key: "beside-pacemaker",
    in_manual: "Running beside Pacemaker",
    consequence: "the cluster has only Pacemaker's guarantees. Move all nodes, and run `metronome upgrade confirm`",
    find: |_| None,
};

/// All choices that are settings of a cluster.
pub const CHOICES: &[Choice] = &[
    Choice {
        key: "no-fencing",
        in_manual: "`stonith-enabled=false`",
        consequence: "the resources of a node that stops answering start elsewhere while they may still run there, \
            which can destroy shared data. Configure fencing",
        find: |m| (!m.options.fencing_enabled).then(|| "stonith-enabled=false".to_owned()),
    },
    Choice {
        key: "fencing-not-required",
        in_manual: "`requires` leaves out fencing",
        consequence: "such a resource is recovered before its node is fenced, so it can run twice. Use \
            requires=fencing",
        find: |m| resources(m, Kind::Primitive, "requires=quorum|nothing", skips_fencing),
    },
    IGNORED_QUORUM,
    Choice {
        key: "managed-primary",
        in_manual: "An unmanaged group is colocated",
        consequence: "this unmanaged group is not ordered after that resource, which can therefore be demoted or moved \
            away from it. Add an ordering, or put both in maintenance",
        find: managed_primaries,
    },
    Choice {
        key: "unmanaged-with-ticket",
        in_manual: "A resource that needs a ticket is unmanaged",
        consequence: "such a resource is not stopped when its ticket is revoked, and can run at two sites. Stop it by \
            hand first, or use loss-policy=fence",
        find: |m| {
            resources(m, Kind::Primitive, "rsc_ticket + maintenance=true|is-managed=false", |m, r| {
                let mut tickets = std::iter::successors(Some(r), |&r| m[r].parent).flat_map(|r| &m[r].tickets);
                !m[r].is(ResourceFlags::MANAGED) && tickets.any(|it| it.loss != LossPolicy::Fence)
            })
        },
    },
    Choice {
        key: "managed-member",
        in_manual: "A member of a group has its own `maintenance=false`",
        consequence: "such a member stays managed although its group is not, and runs twice if you move it by hand. \
            Delete the member's own attribute",
        find: |m| {
            resources(m, Kind::Primitive, "maintenance=false|is-managed=true", |m, r| {
                m[r].is(ResourceFlags::MANAGED) && m[r].parent.is_some_and(|group| is_unmanaged_group(m, group))
            })
        },
    },
    Choice {
        key: "no-startup-fencing",
        in_manual: "`startup-fencing=false`",
        consequence: "a node that is missing when the cluster starts counts as off. If it is only cut off, its \
            services can run twice",
        find: |m| (m.options.fencing_enabled && !m.options.startup_fencing).then(|| "startup-fencing=false".to_owned()),
    },
    Choice {
        key: "ignored-stop",
        in_manual: "`on-fail=ignore` on a stop",
        consequence: "a service that has failed to stop is started elsewhere, and runs twice. Use on-fail=fence \
            or block",
        find: |m| resources(m, Kind::Primitive, "op stop on-fail=ignore", ignores_failed_stop),
    },
    Choice {
        key: "no-probes",
        in_manual: "`enable-startup-probes=false`",
        consequence: "a service that was started by hand or at boot is not found, and can run twice",
        find: |m| (!m.options.enable_startup_probes).then(|| "enable-startup-probes=false".to_owned()),
    },
    UNSAFE_VOTES,
    OTHER_QUORUM,
    BESIDE_PACEMAKER,
];

/// The choices that a CIB makes. `m` must be [just read](Model::read), and is not fit for scheduling afterwards.
pub fn in_effect(m: &mut Model) -> Vec<Chosen> {
    // Constraints matter only for unmanaged resources.
    if m.resources.iter().any(|it| !it.is(ResourceFlags::MANAGED)) {
        constraints::unpack(m);
    }
    CHOICES.iter().filter_map(|choice| choice.in_effect(m)).collect()
}

/// A setting with the configured resources of a kind that have it, if there are any.
fn resources(m: &mut Model, kind: Kind, setting: &str, has: fn(&mut Model, ResourceIx) -> bool) -> Option<String> {
    let mut ids = BTreeSet::new();
    for r in configured(m, kind) {
        if has(m, r) {
            ids.insert(base_name(m.id(r)).to_owned());
        }
    }
    listed(ids).map(|ids| format!("{setting} ({ids})"))
}

pub(super) fn configured(m: &Model, kind: Kind) -> Vec<ResourceIx> {
    let all = m.top.iter().flat_map(|&top| m.family(top));
    all.filter(|&r| m[r].kind() == kind && !m[r].is(ResourceFlags::REMOVED)).collect()
}

fn listed(items: BTreeSet<String>) -> Option<String> {
    let more = (items.len() > NAMED).then(|| "...".to_owned());
    let shown: Vec<String> = items.into_iter().take(NAMED).chain(more).collect();
    (!shown.is_empty()).then(|| shown.join(", "))
}

/// Fence devices and connections to remote hosts need no fencing by default, and do no harm if they run twice.
pub(super) fn skips_fencing(m: &mut Model, r: ResourceIx) -> bool {
    let exempt = ResourceFlags::NEEDS_FENCING | ResourceFlags::FENCE_DEVICE | ResourceFlags::REMOTE_CONNECTION;
    m.options.fencing_enabled && !m[r].flags.any(exempt)
}

pub(super) fn ignores_failed_stop(m: &mut Model, r: ResourceIx) -> bool {
    !m[r].is(ResourceFlags::FENCE_DEVICE)
        && failure_response(m, r, Task::Stop, 0).0 == OnFail::Ignore
        && may_ignore_failure(m, r, Task::Stop, 0)
}

fn is_unmanaged_group(m: &Model, r: ResourceIx) -> bool {
    let is = |name: &str, value| m.meta(r, name).and_then(parse_boolean) == Some(value);
    m[r].kind() == Kind::Group && (is("maintenance", true) || is("is-managed", false))
}

/// The mandatory colocations of unmanaged groups with managed resources that no ordering holds in place.
fn managed_primaries(m: &mut Model) -> Option<String> {
    let mut groups = configured(m, Kind::Group);
    groups.retain(|&group| is_unmanaged_group(m, group));
    if groups.is_empty() {
        return None;
    }
    let m = &*m;
    let ordered = ordered_pairs(m);
    let mut found = BTreeSet::new();
    let mandatory = m.colocations.iter().filter(|it| it.explicit && it.score == Score::INFINITY);
    for it in mandatory.filter(|it| !ordered.contains(&(m.top(it.primary), m.top(it.dependent)))) {
        let is_managed = || m.leaves(it.primary).into_iter().any(|r| m[r].is(ResourceFlags::MANAGED));
        let depends =
            |group: &&ResourceIx| m.top(**group) == m.top(it.dependent) && m.top(**group) != m.top(it.primary);
        if let Some(&group) = groups.iter().find(depends).filter(|_| is_managed()) {
            found.insert(format!("{} -> {}", base_name(m.id(group)), m.id(it.primary)));
        }
    }
    listed(found).map(|pairs| format!("colocation ({pairs})"))
}
