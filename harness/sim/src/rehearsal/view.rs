//! Explains the state in which a fault has left the cluster.

use super::causes::{Cause, by_constraints, candidates, decide, instances, location, on_fail, orderings, placement};
use super::checks::fencing::only_ineffective_watchdog;
use super::checks::placement::idle_node;
use super::cluster::Cluster;
use super::failures::Fault;
use super::fixes::Fix;
use super::input::elements;
use super::known_agents::{self, Fact};
use super::list;
use crate::{Kind, Simulation};
use policy_core::prepare;
use policy_core::scheduler::model::{
    Model, NodeFlags, NodeIx, QuorumPolicy, ResourceFlags, ResourceIx, Role, base_name,
};
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

/// The cluster after a fault, as its coordinator sees it.
pub(super) struct View<'a> {
    cluster: &'a Cluster,
    simulation: &'a Simulation,
    fault: Option<&'a Fault>,
    model: OnceCell<Option<Model>>,
}

fn ignores_quorum(m: &Model) -> bool {
    m.options.no_quorum_policy == QuorumPolicy::Ignore
}

impl<'a> View<'a> {
    pub(super) fn new(cluster: &'a Cluster, simulation: &'a Simulation, fault: Option<&'a Fault>) -> Self {
        View { cluster, simulation, fault, model: OnceCell::new() }
    }

    /// `None` if no node is up.
    pub(super) fn model(&self) -> Option<&Model> {
        let read = || {
            let up = self.simulation.hosts.iter().filter(|host| host.paused.is_none()).filter_map(|host| host.node());
            let node = up.max_by_key(|node| (node.status().quorate, node.group().len(), node.is_dc()))?;
            let mut cib = node.cib().clone();
            cib.set_attr(cib.root(), "have-quorum", &node.status().quorate.to_string());
            let date = self.cluster.date + self.simulation.now.as_secs().cast_signed();
            decide(&prepare(cib).ok()?, &policy_core::PlanContext::default(), date)
        };
        self.model.get_or_init(read).as_ref()
    }

    pub(super) fn runs_twice(&self, id: &str, seen: &str) -> Cause {
        let Some(m) = self.model() else { return Cause::new(format!("it {seen}")) };
        let requires = instances(self.cluster, m, id).find(|&r| !m[r].is(ResourceFlags::NEEDS_FENCING));
        if !m.options.fencing_enabled {
            Cause::new("nothing stops a lost node (stonith-enabled=false)").option("stonith-enabled", "true")
        } else if let Some(requires) = requires.and_then(|r| m.meta(r, "requires")) {
            Cause::new(format!("it does not wait for fencing (requires={requires})")).with([Fix::Meta(
                id.to_owned(),
                "requires",
                "fencing",
            )])
        } else if let Some(cause) = only_ineffective_watchdog(self.cluster, self.cluster.devices.keys()) {
            cause
        } else if self.cluster.has_watchdogs() && ignores_quorum(m) {
            Cause::new("a watchdog does not reset a node that may go on alone (no-quorum-policy=ignore)")
                .option("no-quorum-policy", "stop")
        } else if let Some(cause) = self.cluster.ineffective_watchdog.clone() {
            cause
        } else if m.nodes.iter().any(|node| !node.is(NodeFlags::PROBES_ALLOWED)) {
            Cause::new("a remote node is not probed (resource-discovery-enabled=false)")
        } else if !m.options.enable_startup_probes {
            Cause::new("nothing is probed (enable-startup-probes=false)").option("enable-startup-probes", "true")
        } else if !m.options.startup_fencing {
            Cause::new("unseen nodes are not fenced (startup-fencing=false)").option("startup-fencing", "true")
        } else if m.fenced_nodes_may_rejoin_unseen() {
            Cause::new("a fenced node reboots, and rejoins the other partition (no-quorum-policy=ignore)")
                .option("no-quorum-policy", "stop")
        } else {
            Cause::new(format!("it {seen}, although fencing is enabled"))
        }
    }

    pub(super) fn mutual_fencing(&self, mut nodes: [&str; 2]) -> Cause {
        nodes.sort_by_key(|name| name.to_lowercase());
        // Pacemaker 2.1.5 and 3.0.0 take a name in the map of delays as a prefix: `db:10s` delays db2 as well.
        let first = nodes[usize::from(nodes[1].to_lowercase().starts_with(&nodes[0].to_lowercase()))];
        let delay = |id: &String| {
            let is_shared =
                self.cluster.members().iter().filter(|it| self.cluster.devices_for(it).contains(&id)).count() > 1;
            Fix::Delay(id.clone(), if is_shared { format!("{first}:10s") } else { "10s".to_owned() })
        };
        let devices = || self.cluster.devices.values().filter(|it| it.agent != "fence_kdump");
        if devices().all(|it| known_agents::rows(&it.agent).any(|row| matches!(row.fact, Fact::FencesStorage))) {
            return Cause::note("both try at once; on a real disk, the first one that removes the other's key wins");
        }
        if devices().any(|it| it.has_random_delay) {
            return Cause::note("their random delays (pcmk_delay_max) can be nearly equal");
        }
        let cause = Cause::new("both may act alone, and no delay lets one of them win");
        if self.cluster.members().len() > 2 && self.model().is_some_and(ignores_quorum) {
            return Cause::new(format!("{} (no-quorum-policy=ignore)", cause.text)).option("no-quorum-policy", "stop");
        }
        cause.with(self.cluster.devices_for(first).into_iter().map(delay))
    }

    pub(super) fn fencing_loop(&self) -> Cause {
        if let Some(Fault::Crash(id) | Fault::Action(id, _)) = self.fault {
            let text = format!("{id} returns to the node on which it fails, because fencing clears its fail count");
            Cause::new(text)
        } else if self.cluster.quorum("wait_for_all") == Some("0") {
            Cause::new("a node that boots has quorum alone (wait_for_all: 0)").with([Fix::Quorum("wait_for_all")])
        } else if self.model().is_some_and(|m| m.options.no_quorum_policy == QuorumPolicy::Stop) {
            self.unsettled()
        } else {
            Cause::new("a node that boots acts without quorum (no-quorum-policy)").option("no-quorum-policy", "stop")
        }
    }

    pub(super) fn unsettled(&self) -> Cause {
        let last = self.simulation.timeline().iter().rfind(|line| line.kind != Kind::Transition);
        Cause::new(format!("the last event was: {}", last.map_or("none", |line| &line.text)))
    }

    /// The nodes that a partition with the right to do so has failed to fence.
    pub(super) fn unfenced(&self) -> Vec<String> {
        let mut fencing = self.simulation.timeline().iter().filter(|line| line.kind == Kind::Fencing);
        let has_tried = fencing.any(|line| !line.text.contains(" will be fenced: "));
        let may_fence = |m: &&Model| m.quorate || ignores_quorum(m);
        let Some(m) = has_tried.then(|| self.model()).flatten().filter(may_fence) else { return Vec::new() };
        m.nodes_in_order().filter(|&n| m[n].unclean() && !m[n].is_guest()).map(|n| m.node_name(n).to_owned()).collect()
    }

    pub(super) fn cannot_fence(&self, node: &str) -> Cause {
        let devices = self.cluster.devices_for(node);
        if let Some(cause) = only_ineffective_watchdog(self.cluster, devices.iter().copied()) {
            return cause;
        }
        let causes: Vec<Cause> = devices.iter().filter_map(|id| self.device(id, node)).collect();
        if causes.is_empty() {
            let unnamed = self.cluster.members().iter().filter(|it| self.cluster.devices_for(it).is_empty());
            let nodes: BTreeSet<&str> = unnamed.map(String::as_str).chain([node]).collect();
            let (names, them) = (list(&nodes), if nodes.len() == 1 { "it" } else { "them" });
            return Cause::new(format!(
                "no device can fence {names}, since no pcmk_host_list or pcmk_host_map names {them}"
            ));
        }
        let since = list(causes.iter().map(|cause| &cause.text).collect::<BTreeSet<_>>());
        let key = Some(list(causes.iter().map(|it| it.key.as_ref().unwrap_or(&it.text))));
        Cause { key, ..Cause::new(format!("no device can fence {node}, since {since}")) }
            .with(causes.into_iter().flat_map(|it| it.fixes))
    }

    /// Why a device that is configured for a node has not fenced it.
    fn device(&self, id: &str, node: &str) -> Option<Cause> {
        let m = self.model()?;
        let r = instances(self.cluster, m, id).next()?;
        let is_banned = |n: NodeIx| {
            m.locations.iter().any(|it| {
                m.is_ancestor(it.resource, r) && it.nodes.iter().any(|&(of, score)| of == n && score.is_negative())
            })
        };
        let mut others = m.nodes_in_order().filter(|&n| m[n].online() && !m[n].unclean() && !m[n].is_remote_type());
        let cib = self.simulation.hosts.iter().find_map(|host| host.node())?.cib();
        let levels = elements(cib, "fencing-level").into_iter().filter(|&it| cib.attr(it, "target") == Some(node));
        let levels = list(levels.filter_map(|level| cib.attr(level, "devices")));
        Some(if m[r].target_role == Some(Role::Stopped) {
            Cause::new(format!("{id} is disabled (target-role=Stopped)"))
        } else if self.cluster.devices[id].has_failed {
            Cause::new(format!("{id} has failed, according to the status"))
        } else if others.all(|n| is_banned(n) || !m[r].table.contains(n)) {
            let Cause { text, fixes, .. } = placement(self.cluster, m, r, None);
            Cause::new(format!("{id} is allowed on no other node ({text})"))
                .about(format!("places of {id}"))
                .with(fixes)
        } else if let Some(text) = self.cluster.devices[id].excessive_delay.as_ref() {
            Cause::new(format!("{id} {text}"))
        } else if !levels.is_empty() {
            Cause::new(format!("none of its fencing levels succeeds ({levels})"))
        } else {
            Cause::new(format!("{id} ({}) fails", m[r].agent.map_or("", |agent| m.text(agent))))
        })
    }

    /// Why a service has ended without a plan for that.
    pub(super) fn lost_host(&self, node: &str) -> Cause {
        let is_fenced = self.simulation.check.fencings.iter().any(|(_, fenced)| fenced == node);
        match self.fault {
            _ if !is_fenced => Cause::note(format!("{node} is restarted")),
            Some(Fault::Crash(id) | Fault::Action(id, _)) => {
                Cause::note(format!("{node} is fenced, since {id} has on-fail=fence")).about("on-fail=fence")
            }
            _ => Cause::new(format!("{node} is fenced by a node without quorum, or resets itself (no-quorum-policy)"))
                .option("no-quorum-policy", "stop"),
        }
    }

    fn no_quorum(&self) -> Cause {
        let (cluster, is_on) = (self.cluster, |key| self.cluster.quorum(key) == Some("1"));
        let waits = is_on("wait_for_all") || (is_on("two_node") && cluster.quorum("wait_for_all").is_none());
        match self.fault {
            Some(Fault::ColdStart(_)) if waits => {
                Cause::note("there is no quorum until all nodes were seen (wait_for_all, which two_node implies)")
            }
            Some(fault) if fault.cuts_only_link(cluster) => Cause::note("no node has quorum without the only link"),
            _ => {
                let options = cluster.script.scenario.quorum.iter().map(|(key, value)| format!("{key}: {value}"));
                let votes = cluster.script.votes.iter().map(|(node, votes)| format!("quorum_votes of {node}: {votes}"));
                let options = Some(list(options.chain(votes))).filter(|all| !all.is_empty());
                let options = options.unwrap_or_else(|| "neither two_node, auto_tie_breaker nor an arbiter".to_owned());
                let can_tie = cluster.members().len() > 2 && cluster.quorum("device.model").is_none();
                let fences = self.model().is_some_and(|m| m.options.fencing_enabled && !cluster.devices.is_empty());
                Cause::new(format!("the remaining nodes have no quorum (corosync.conf has {options})"))
                    .with((fences && can_tie).then_some(Fix::Quorum("auto_tie_breaker")))
            }
        }
    }

    /// Why services are down. Those that constraints connect get the most specific of their causes.
    pub(super) fn stay_down<'s>(&self, services: &[&'s String]) -> Vec<(Vec<&'s String>, Cause)> {
        if services.is_empty() {
            return Vec::new();
        }
        let all = |cause| vec![(services.to_vec(), cause)];
        let Some(m) = self.model() else { return all(Cause::new("no cluster node is left")) };
        if !m.quorate && !ignores_quorum(m) {
            return all(self.no_quorum());
        }
        if m.options.fencing_enabled && self.cluster.devices.is_empty() && !self.cluster.has_watchdogs() {
            return all(Cause::new("there is no fence device and no watchdog fencing, and stonith-enabled is true"));
        }
        if let Some(node) = self.unfenced().first().filter(|_| !m.options.maintenance_mode) {
            return all(self.cannot_fence(node));
        }
        match self.fault {
            Some(Fault::CutOff(node))
                if ignores_quorum(m)
                    && m.node(node).is_some_and(|n| m[n].online() && m.nodes.iter().any(|it| !it.online())) =>
            {
                let text = "the node that is cut off goes on alone (no-quorum-policy=ignore)";
                return all(Cause::new(text).option("no-quorum-policy", "stop"));
            }
            Some(Fault::Action(id, "start"))
                if !m.options.start_failure_is_fatal
                    && instances(self.cluster, m, id).any(|r| m[r].migration_threshold.is_infinite()) =>
            {
                let text = "a failed start is repeated on the same node (start-failure-is-fatal=false)";
                return all(Cause::new(text).with([Fix::Meta(id.clone(), "migration-threshold", "3")]));
            }
            Some(Fault::Leave(_)) if m.quorate && m.options.shutdown_lock => {
                return all(Cause::note("services wait for a node that has shut down (shutdown-lock=true)"));
            }
            Some(Fault::Action(_, "stop")) if !m.options.fencing_enabled => {
                let text = "only fencing recovers from a failed stop (stonith-enabled=false)";
                return all(Cause::new(text).option("stonith-enabled", "true"));
            }
            _ => {}
        }
        let (mut components, mut found) = (BTreeMap::<usize, Vec<&String>>::new(), Vec::new());
        for &id in services {
            match self.lost_only_node(m, id) {
                Some(cause) => found.push((vec![id], cause)),
                None => components.entry(self.cluster.services[id].component).or_default().push(id),
            }
        }
        let down = |ids: Vec<&'s String>| (ids.clone(), self.component_down(m, &ids).unwrap_or_default());
        components.into_values().map(down).chain(found).collect()
    }

    /// A service that is confined to one node on purpose, if the fault has taken that node away from it.
    fn lost_only_node(&self, m: &Model, id: &str) -> Option<Cause> {
        let home = |id: &str| self.cluster.confined.get(&self.cluster.services[id].top);
        let node = home(id)?;
        let is_lost = match self.fault? {
            Fault::Action(failed, "start") => home(failed) == Some(node),
            _ => m.node(node).is_some_and(|n| !m[n].available()),
        };
        is_lost.then(|| Cause::note("each is confined to one node on purpose").about("confined"))
    }

    fn component_down(&self, m: &Model, ids: &[&String]) -> Option<Cause> {
        let causes = ids.iter().filter_map(|id| Some((id, self.service_down(m, id)?)));
        let is_derived = |id: &str, cause: &Cause| {
            let mut named = cause.resources.iter().map(|it| base_name(it));
            cause.is_derived || named.any(|other| other != id && ids.iter().any(|it| *it == other))
        };
        let rank = |id: &str, it: &Cause| (is_derived(id, it), !self.is_hit(id), it.is_expected, it.fixes.is_empty());
        let (id, cause) = causes.min_by_key(|(id, cause)| rank(id, cause))?;
        let component = self.cluster.services[*id].component;
        let disabled = self.cluster.services.iter().filter(|(_, it)| it.component == component && it.role.is_none());
        let as_disabled = |named: &String| disabled.clone().find(|(id, it)| *id == named || it.top == *named);
        if let Some((other, _)) = cause.resources.iter().find_map(as_disabled).filter(|_| self.fault.is_none()) {
            return Some(Cause::note(format!("{id} depends on {other}, which is disabled (target-role=Stopped)")));
        }
        let text = if ids.len() > 1 { format!("{id}: {}", cause.text) } else { cause.text.clone() };
        let is_derived = is_derived(id, &cause);
        Some(Cause { key: cause.key.or(Some(cause.text)), text, is_derived, ..cause })
    }

    /// The standby or maintenance of a node that the input has, if that keeps a resource down.
    fn idle_node(&self, m: &Model, r: ResourceIx) -> Option<Cause> {
        let is_injected = |n| matches!(self.fault, Some(Fault::Standby(node)) if node == m.node_name(n));
        let holds = |n: NodeIx| m[n].is(NodeFlags::MAINTENANCE) && (m[r].active.contains(&n) || !m[n].online());
        let nodes = m.nodes_in_order().filter(|&n| !is_injected(n) && (holds(n) || candidates(m, r).is_empty()));
        nodes.filter(|_| !m.options.maintenance_mode).find_map(|n| idle_node(m, n))
    }

    fn is_hit(&self, id: &str) -> bool {
        matches!(self.fault, Some(Fault::Crash(hit) | Fault::Action(hit, _)) if hit == id)
    }

    fn not_promoted(&self, m: &Model, id: &str, r: ResourceIx) -> Cause {
        let bans = m.locations.iter().filter(|it| {
            it.role == Some(Role::Promoted)
                && m.is_ancestor(it.resource, r)
                && it.nodes.iter().any(|&(node, score)| score.is_negative() && m[node].available())
        });
        let bans: BTreeSet<&str> = bans.map(|it| m.text(it.id)).collect();
        let tickets = m[m.top(r)].tickets.iter().filter(|it| !m[it.ticket].granted);
        let tickets: Vec<&str> = tickets.map(|it| m.text(it.id)).collect();
        let others = self.cluster.constraints.iter().filter(|it| it.tops.contains(&self.cluster.services[id].top));
        let others = others.map(|it| it.id.as_str()).filter(|_| bans.is_empty() && tickets.is_empty());
        let others = tickets.iter().copied().chain(others).map(|id| format!("constraint {id}"));
        let ids = list(bans.iter().map(|id| location(self.cluster, id).to_string()).chain(others));
        let see = if ids.is_empty() { ids } else { format!(" ({ids})") };
        let is_derived = bans.is_empty() && tickets.is_empty();
        let cause = by_constraints(format!("no instance may be promoted{see}"), &bans);
        let resources = bans.iter().filter_map(|id| location(self.cluster, id).resource().map(str::to_owned)).collect();
        Cause { is_derived, resources, ..cause.note_if(!tickets.is_empty()) }
    }

    fn service_down(&self, m: &Model, id: &str) -> Option<Cause> {
        let r = instances(self.cluster, m, id).min_by_key(|&r| std::cmp::Reverse(m[r].role))?;
        if let Some(cause) = self.idle_node(m, r).filter(|_| m[r].active.is_empty() || !m[r].is(ResourceFlags::MANAGED))
        {
            return Some(cause);
        }
        let promotes = self.cluster.services[id].role == Some(agents::model::Role::Promoted);
        let Some(node) = m.current_node(r).filter(|_| m[r].is(ResourceFlags::MANAGED)) else {
            let mut cause = placement(self.cluster, m, r, None);
            let is_held = m[r].is(ResourceFlags::BLOCKED) || cause.is_stopped_on_failure;
            if let Some(setting) = on_fail(m).filter(|_| is_held) {
                return Some(setting);
            }
            if let Some(orderings) = m[r].assigned.and_then(|_| orderings(self.cluster, m, r)) {
                cause.text = format!("{}; {}", cause.text, orderings.text);
                cause.resources.extend(orderings.resources);
            }
            return Some(cause);
        };
        if promotes && m[r].role != Role::Promoted {
            return Some(self.not_promoted(m, id, r));
        }
        if m[r].ops().any(|op| !m[op].enabled) {
            return Some(Cause::new(format!("a monitor of {id} is switched off (enabled=false)")));
        }
        let host = m.node_name(node);
        let (unnoticed, promoted) =
            if m[node].is_remote() && !self.simulation.remote_runs(host) { (host, false) } else { (id, promotes) };
        let role = if promoted { " with role=Promoted" } else { "" };
        let unmonitored = Cause::new(format!("no monitor of {unnoticed}{role} notices the failure"));
        Some(on_fail(m).unwrap_or(unmonitored.with([Fix::Monitor(unnoticed.to_owned(), promoted)])))
    }
}
