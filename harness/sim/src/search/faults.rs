//! The faults and operator commands that a search injects.

use crate::scenario::Script;
use crate::{BuildError, Builder, checkers};

/// Whom a kind of fault hits: each of them in turn, or all members at once.
#[derive(Clone, Copy)]
enum Target {
    Member,
    AllMembers,
    Cluster,
    Arbiter,
    /// A member of a cluster with an arbiter.
    ArbiterClient,
    RemoteHost,
    Primitive,
    FenceDevice,
    Ticket,
}

use Target::{AllMembers, Arbiter, ArbiterClient, Cluster, FenceDevice, Member, Primitive, RemoteHost, Ticket};

/// Name, target, and events with their delays in milliseconds; `$` is the target, and `%` each other member. Machines
/// boot, and network and agents are repaired, without an event here.
type Kind = (&'static str, Target, &'static [(u64, &'static str)]);

/// In place of a delay: when the cluster is repaired, and accepts commands.
pub(super) const LAST: u64 = u64::MAX;

const KINDS: &[Kind] = &[
    ("crash", Member, &[(0, "crash $")]),
    ("reset", Member, &[(0, "reset $")]),
    ("shutdown", Member, &[(0, "stop $")]),
    ("kill-node", Member, &[(0, "sigkill $ node")]),
    ("kill-both", Member, &[(0, "die $"), (100, "boot $")]),
    ("failed-restart", Member, &[(0, "starts $ fail"), (0, "sigkill $ node"), (30_000, "starts $ work")]),
    ("pause", Member, &[(0, "pause $ for 20s")]),
    ("cut", Member, &[(0, "cut $")]),
    ("short-cut", Member, &[(0, "cut $"), (10_000, "mend $")]),
    ("full-disk", Member, &[(0, "disk $ full"), (30_000, "disk $ well")]),
    ("standby", Member, &[(0, "standby $"), (LAST, "online $")]),
    ("node-maintenance", Member, &[(0, "crm node maintenance $"), (LAST, "crm node ready $")]),
    ("fence", Member, &[(0, "crm node fence $")]),
    ("kill-all", AllMembers, &[(0, "sigkill $ node")]),
    ("reset-all", AllMembers, &[(0, "reset $")]),
    ("shutdown-all", AllMembers, &[(0, "stop $")]),
    ("cut-all", Cluster, &[(0, "cut all")]),
    ("refresh", Cluster, &[(0, "crm resource refresh")]),
    ("cleanup", Cluster, &[(0, "crm resource cleanup")]),
    ("delete-status", Cluster, &[(0, "delete status")]),
    ("push-status", Cluster, &[(0, "save cib"), (10_000, "push status")]),
    (
        "maintenance",
        Cluster,
        &[(0, "crm configure property maintenance-mode=true"), (LAST, "crm configure property maintenance-mode=false")],
    ),
    // Each change causes a new plan, which could hide a stall. So the other kinds make none.
    ("change-and-reset-all", Cluster, &[(0, "mark"), (50, "reset %")]),
    ("change-during-cut", Member, &[(0, "cut $"), (1, "mark"), (12_000, "mark")]),
    (
        "stale-takeover",
        Member,
        &[(0, "crash $"), (10_000, "mark"), (11_000, "crash %"), (12_000, "boot $"), (45_000, "crm resource refresh")],
    ),
    ("arbiter-down", Arbiter, &[(0, "arbiter down"), (45_000, "arbiter up")]),
    ("arbiter-restart", Arbiter, &[(0, "arbiter down"), (1000, "arbiter up")]),
    ("arbiter-cut", ArbiterClient, &[(0, "arbiter cut $"), (45_000, "arbiter mend $")]),
    ("isolation", ArbiterClient, &[(0, "cut $"), (0, "arbiter cut $"), (45_000, "arbiter mend $")]),
    ("remote-crash", RemoteHost, &[(0, "crash $")]),
    ("remote-restart", RemoteHost, &[(0, "stop $"), (1000, "boot $")]),
    ("remote-pause", RemoteHost, &[(0, "pause $ for 30s")]),
    ("remote-cut", RemoteHost, &[(0, "cut $")]),
    ("reconfigure", Primitive, &[(0, "crm resource param $ set fake 2")]),
    ("disable", Primitive, &[(0, "crm resource stop $"), (LAST, "crm resource start $")]),
    ("agent-error", Primitive, &[(0, "agent $ fails with 1 1 times"), (LAST, "crm resource cleanup")]),
    ("agent-hang", Primitive, &[(0, "agent $ hangs 1 times"), (LAST, "crm resource cleanup")]),
    ("device-error", FenceDevice, &[(0, "agent $ fails with 1 3 times"), (LAST, "crm resource cleanup")]),
    ("revoke", Ticket, &[(0, "crm site ticket revoke $"), (LAST, "crm site ticket grant $")]),
];

/// A kind of fault with its target.
pub(super) struct Fault {
    pub(super) kind: &'static str,
    /// The member or remote host that it hits, if it is one.
    pub(super) host: Option<String>,
    pub(super) events: Vec<(u64, String)>,
}

pub(super) fn kinds() -> impl Iterator<Item = &'static str> {
    KINDS.iter().map(|(name, ..)| *name)
}

/// All faults that the cluster of a scenario can have.
pub(super) fn all(script: &Script) -> Result<Vec<Fault>, BuildError> {
    let (scenario, cib) = (&script.scenario, Builder::cib(&script.scenario.configuration)?);
    let remotes: Vec<String> = scenario.remotes.iter().map(|remote| remote.name.clone()).collect();
    let mut faults = Vec::new();
    for &(kind, target, events) in KINDS {
        let names = match target {
            Arbiter | ArbiterClient if scenario.quorum.iter().all(|(key, _)| key != "device.model") => Vec::new(),
            Member | AllMembers | ArbiterClient => scenario.nodes.clone(),
            Cluster | Arbiter => vec![String::new()],
            RemoteHost => remotes.clone(),
            Primitive => checkers::primitives(&cib).into_iter().filter(|id| !remotes.contains(id)).collect(),
            FenceDevice => checkers::switches(&cib),
            Ticket => cib.descendants(cib.root()).filter_map(|it| cib.attr(it, "ticket")).map(str::to_owned).collect(),
        };
        for names in names.chunks(if matches!(target, AllMembers) { names.len() } else { 1 }) {
            let events = names.iter().flat_map(|name| events.iter().map(|(delay, it)| (*delay, it.replace('$', name))));
            let others = || scenario.nodes.iter().filter(|it| !names.contains(it));
            let events = events.flat_map(|(delay, event)| match event.contains('%') {
                true => others().map(|other| (delay, event.replace('%', other))).collect(),
                false => vec![(delay, event)],
            });
            let host = matches!(target, Member | ArbiterClient | RemoteHost).then(|| names[0].clone());
            faults.push(Fault { kind, host, events: events.collect() });
        }
    }
    Ok(faults)
}
