//! Safety rule 17: without a fault, nothing is fenced or reset, and nothing stops that no command concerns.
//!
//! A command concerns the resources that it names, those that groups and constraints tie to them, and the services of a
//! node that it shuts down or puts in standby. Maintenance, refreshes and cleanups concern nothing. Maintenance and
//! absent nodes delay the effects of a command, so it counts until the whole cluster is managed and idle.
//!
//! Resources must be sticky, or else any command could move them to balance the load.

use super::configuration::{
    entries, has_maintenance, is_itself_unmanaged, is_unmanaged, node_is, primitives_in, related,
};
use super::instances::Active;
use crate::scenario::{Action, CibEdit, Event, ProcessFault, Step};
use crate::{NodeIx, Simulation};
use cib_core::xml::{Document, XmlNode};
use policy_core::coordinator::controller::Event as ControllerEvent;
use policy_core::scheduler::model::base_name;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long a command may take to reach the coordinator.
const DELIVERY: Duration = Duration::from_secs(3);

#[derive(Clone, Debug, Default)]
pub(crate) struct Disruptions {
    /// The resources and nodes that commands concern.
    concerned: BTreeSet<String>,
    /// The resources that a rename concerns, unless a refresh in maintenance follows.
    renamed: BTreeSet<String>,
    /// What loading the saved configuration would concern.
    since_save: BTreeSet<String>,
    last_command: Duration,
    /// The members that have not joined since nobody had quorum. Startup fencing applies to them.
    unseen: BTreeSet<String>,
    /// The connections and unfinished migrations that each member has left in maintenance, until it is back.
    left_active: BTreeMap<String, Vec<String>>,
    /// The machines whose fencing was rightly requested.
    to_fence: BTreeSet<String>,
}

/// These words, and the primitives that are tied to the resources and constraints among them.
fn with_related<'w>(cib: &'w Document, words: impl IntoIterator<Item = &'w str>) -> BTreeSet<String> {
    let of_word = |word: &'w str| {
        let constraint = entries(cib, "constraints").find(|&it| cib.id(it) == Some(word));
        let tied = related(cib, constraint.and_then(|it| cib.attr(it, "rsc")).unwrap_or(word));
        tied.into_iter().flat_map(|top| primitives_in(cib, top)).filter_map(|it| cib.id(it)).chain([word])
    };
    words.into_iter().flat_map(of_word).map(str::to_owned).collect()
}

impl Disruptions {
    /// A member shuts down. Only its history has its connections, and the services that have
    /// migrated away and still need their stop.
    pub(super) fn note_departure(&mut self, cib: &Document, node: &str) {
        let is_left = |&history: &XmlNode| {
            let last = cib.children(history).max_by_key(|&it| cib.attr(it, "call-id")?.parse::<i64>().ok());
            match last.and_then(|it| cib.attr(it, "operation").zip(cib.attr(it, "rc-code"))) {
                Some(("migrate_to", _)) => true,
                Some((operation, "0")) => operation != "stop" && cib.attr(history, "type") == Some("remote"),
                _ => false,
            }
        };
        let states = cib.child(cib.root(), "status").into_iter().flat_map(|it| cib.children(it));
        let own = states.filter(|&it| cib.attr(it, "uname") == Some(node)).flat_map(|it| cib.descendants(it));
        let left = own.filter(is_left).filter_map(|it| cib.id(it)).filter(|id| is_in_maintenance(cib, id, node));
        self.left_active.insert(node.to_owned(), left.map(str::to_owned).collect());
    }

    fn concern(&mut self, names: BTreeSet<String>) {
        self.since_save.extend(names.iter().cloned());
        self.concerned.extend(names);
    }

    /// A node becomes available, so resources that prefer it may move there.
    fn attract(&mut self, cib: &Document, node: &str) {
        let locations = entries(cib, "constraints").filter(|&it| cib.attr(it, "node") == Some(node));
        self.concern(with_related(cib, locations.filter_map(|it| cib.attr(it, "rsc"))));
    }

    /// Takes the arguments of `crm`, or any other command or configuration text.
    fn command(&mut self, cib: &Document, line: &str) {
        let words: Vec<&str> = line.strip_prefix("crm ").unwrap_or(line).split_whitespace().collect();
        match words[..] {
            ["resource", "refresh"] => self.renamed.retain(|id| !is_unmanaged(cib, id)),
            ["resource", "refresh" | "cleanup" | "manage" | "unmanage" | "maintenance", ..] => {}
            ["node", "maintenance" | "ready", ..] => {}
            // The record of its shutdown is deleted with it.
            ["node", "delete", node] => _ = self.unseen.insert(node.to_owned()),
            // These constraints keep their ids when they pass to another resource.
            ["resource", "clear", id] => {
                let is_cleared =
                    |it: &&str| *it == format!("cli-prefer-{id}") || it.starts_with(&format!("cli-ban-{id}-on-"));
                let constraints = entries(cib, "constraints").filter_map(|it| cib.id(it)).filter(is_cleared);
                self.concern(with_related(cib, constraints.chain([id])));
            }
            ["node", "online", node] => {
                self.since_save.insert(node.to_owned());
                self.attract(cib, node);
            }
            ["resource", "move" | "ban", id, ..] => self.concern(with_related(cib, [id])),
            ["configure", "rename", old, new] => {
                self.concerned.extend(self.concerned.contains(old).then(|| new.to_owned()));
                self.renamed.extend(with_related(cib, [old, new]));
                self.since_save.extend(with_related(cib, [old, new]));
            }
            _ => self.concern(with_related(cib, words)),
        }
    }
}

impl Simulation {
    fn is_fault(&self, action: &Action) -> bool {
        match action {
            // A machine may be switched off once it has left the cluster, and runs nothing.
            Action::Event(Event::Crash(name))
            | Action::Step(Step::Process(name, ProcessFault::Reset) | Step::Add(name) | Step::Remove(name)) => {
                self.index(name).is_none_or(|at| self.hosts[at].node.is_some() || self.has_services(at))
            }
            // The simulated daemon of a remote host ends without notice, and so does a member that is asked twice.
            Action::Event(Event::Stop(name)) => self.index(name).is_none_or(|at| self.is_leaving(at)),
            Action::Event(Event::Crm(line)) | Action::Step(Step::Command(_, line)) => {
                line.split_whitespace().any(|word| matches!(word, "fence" | "fail" | "stonith_admin"))
            }
            Action::Event(Event::Boot(_) | Event::Standby(_) | Event::Online(_) | Event::Configure(..))
            | Action::Event(Event::Heal | Event::Mend(_) | Event::AgentsWell)
            | Action::Step(Step::Timer(..) | Step::Reload(_) | Step::Process(_, ProcessFault::Watchdog(_)))
            | Action::Step(Step::Mark | Step::Relocate(..) | Step::Cib(CibEdit::Save | CibEdit::Push)) => false,
            _ => true,
        }
    }

    pub(super) fn note_concerns(&mut self, action: &Action) {
        let Some(mut state) = self.check.disruptions.take().filter(|_| !self.is_fault(action)) else { return };
        let empty = Document::new("cib");
        let cib = self.anyone().and_then(|at| self.hosts[at].node()).map_or(&empty, |node| node.cib());
        // This command may come too late for stops that have begun.
        if !self.can_hold_connections(&state) {
            state.concerned.extend(self.remotes.iter().map(|it| it.name.clone()));
        }
        match action {
            Action::Event(Event::Stop(node)) => _ = state.concerned.insert(node.clone()),
            Action::Event(Event::Standby(node)) => state.command(cib, &format!("node standby {node}")),
            Action::Event(Event::Online(node)) => state.command(cib, &format!("node online {node}")),
            Action::Event(Event::Crm(line) | Event::Configure(line, _))
            | Action::Step(Step::Command(_, line) | Step::Relocate(line, _)) => state.command(cib, line),
            Action::Step(Step::Cib(CibEdit::Save)) if self.idle_coordinator().is_some() => {
                state.since_save = &state.concerned | &state.renamed;
            }
            Action::Step(Step::Cib(CibEdit::Push)) => {
                let changed = state.since_save.clone();
                // Like `crm node online`, it may end a standby.
                changed.iter().filter(|node| node_is(cib, node, "standby")).for_each(|node| state.attract(cib, node));
                state.concern(changed);
            }
            _ => {}
        }
        state.last_command = self.now;
        self.check.disruptions = Some(state);
    }

    pub(super) fn expire_concerns(&mut self) {
        let Some(mut state) = self.check.disruptions.take() else { return };
        state.left_active.retain(|name, _| !self.is_back(name));
        state.unseen.retain(|name| !self.is_back(name));
        // A new coordinator is idle while the actions of the old one go on.
        let is_done = |cib: &Document| {
            !has_maintenance(cib, cib.root())
                && cib.descendants(cib.root()).all(|it| cib.attr(it, "call-id") != Some("-1"))
        };
        if self.now >= state.last_command + DELIVERY
            && !(state.concerned.is_empty() && state.renamed.is_empty())
            && (0..self.hosts.len()).all(|at| self.check.has_settled(at, self.now))
            && self.idle_coordinator().is_some_and(|node| is_done(node.cib()))
        {
            state.concerned.clear();
            state.renamed.clear();
        }
        self.check.disruptions = Some(state);
    }

    /// Call this after every input to a node.
    pub(crate) fn watch_quorum(&mut self, at: NodeIx) {
        if self.check.disruptions.is_none() || self.hosts[at].node.is_none() {
            return;
        }
        if !self.is_quorate(at) {
            return self.note_lack_of_quorum(at);
        }
        // A watchdog leaves no time to stop services afterwards.
        if self.hosts[at].processes.watchdog.is_some() && self.is_leaving(at) {
            let staying = (0..self.hosts.len()).filter(|&it| self.is_quorate(it) && !self.is_leaving(it));
            if !self.would_have_quorum(&Vec::from_iter(staying)) {
                self.concern_all_nodes();
            }
        }
    }

    /// Without a fault, only shutdowns can have taken the quorum of all nodes, if only for a moment.
    pub(crate) fn note_lack_of_quorum(&mut self, at: NodeIx) {
        let is_lost = !(0..self.hosts.len()).any(|other| other != at && self.is_quorate(other));
        if let Some(state) = self.check.disruptions.as_mut().filter(|_| is_lost) {
            state.unseen.extend(self.hosts.iter().map(|it| it.name.clone()));
            self.concern_all_nodes();
        }
    }

    fn concern_all_nodes(&mut self) {
        if let Some(state) = &mut self.check.disruptions {
            state
                .concerned
                .extend(self.remotes.iter().map(|it| &it.name).chain(self.hosts.iter().map(|it| &it.name)).cloned());
        }
    }

    fn is_quorate(&self, at: NodeIx) -> bool {
        self.hosts[at].node().is_some_and(|node| node.member().status().quorate)
    }

    fn would_have_quorum(&self, members: &[NodeIx]) -> bool {
        let has_option = |name: &str| self.builder.script.scenario.quorum.iter().any(|(key, _)| key == name);
        let lowest = (0..self.hosts.len()).min_by_key(|&at| self.hosts[at].config.id);
        let wins_tie = (has_option("device.model") && members.iter().all(|&at| self.arbiter.serves(at)))
            || (has_option("auto_tie_breaker") && lowest.is_some_and(|at| members.contains(&at)));
        members.len() * 2 + usize::from(wins_tie) > self.hosts.len()
    }

    /// Only an absent member may be fenced: at startup, or when resources that it has left are managed again.
    pub(crate) fn judge_fencing_request(&mut self, at: NodeIx, event: &ControllerEvent) {
        let (Some(state), Some(node)) = (&mut self.check.disruptions, self.hosts[at].node()) else { return };
        match event {
            ControllerEvent::NodeState { node: name, .. } => state.attract(node.cib(), name),
            ControllerEvent::FencingAsked { action, target } if action != "on" => {
                let cib = node.cib();
                let services = self.world.instances().filter(|it| it.node == target).map(|it| it.resource);
                let others = state.left_active.get(target).into_iter().flatten().map(String::as_str);
                let must_recover = (services.filter(|_| self.check.left_services.contains(target)).chain(others))
                    .any(|id| !(is_itself_unmanaged(cib, id) || node_is(cib, target, "maintenance")));
                // A loaded configuration may list a machine that was replaced, and that nobody has seen since.
                let is_replaced = self.hosts.iter().filter(|it| it.name == *target && it.node.is_none()).any(|host| {
                    let mut listed = entries(cib, "nodes").filter(|&it| cib.attr(it, "uname") == Some(target));
                    listed.any(|it| cib.id(it) != Some(&host.config.id.to_string()))
                });
                if must_recover || is_replaced || state.unseen.contains(target) {
                    state.to_fence.insert(target.clone());
                } else {
                    self.check.broken(self.now, 17, format!("{target} is to be fenced, although nothing has failed"));
                }
            }
            _ => {}
        }
    }

    /// Judges the first machine that is reset, switched off or cut off from its disk. That is a fault for the others.
    pub(super) fn judge_resets(&mut self) {
        let Some(name) = self.check.fencings.first().map(|(_, name)| name).or(self.check.fenced.first()) else {
            return;
        };
        if self.check.disruptions.take().is_some_and(|state| !state.to_fence.contains(name)) {
            self.check.broken(self.now, 17, format!("{name} is reset, although nothing has failed"));
        }
    }

    /// Whether some member is free to connect to remote hosts and guests.
    fn can_hold_connections(&self, state: &Disruptions) -> bool {
        self.names().any(|name| {
            let is_free = |cib| !node_is(cib, name, "standby") && !node_is(cib, name, "maintenance");
            !state.concerned.contains(name) && self.node(name).is_some_and(|node| is_free(node.cib()))
        })
    }

    pub(crate) fn judge_stops(&mut self, before: &Active, now: &Active) {
        self.judge_resets();
        let Some(state) = &self.check.disruptions else { return };
        let is_named = |name: &str| state.concerned.contains(name) || state.renamed.contains(name);
        let is_concerned = |(id, node): &(String, String)| is_named(base_name(id)) || is_named(node);
        let is_expected = |place: &(String, String)| {
            if self.index(&place.1).is_none() && !self.can_hold_connections(state) {
                return true;
            }
            let container = self.remote_index(&place.1).and_then(|at| self.remotes[at].container.as_ref());
            // The stop of the container has been judged.
            if container.is_some_and(|container| now.keys().all(|(id, _)| id != container)) {
                return true;
            }
            let cibs = self.hosts.iter().filter_map(|it| it.node()).map(|node| node.cib());
            let tied: BTreeSet<_> = cibs.flat_map(|cib| with_related(cib, [base_name(&place.0)])).collect();
            let matters = |it: &&(String, String)| self.check.instances.is_alias(it, place) || Some(&it.0) == container;
            before.keys().filter(matters).any(is_concerned) || tied.iter().any(|id| is_named(id))
        };
        let ended = before.iter().find(|&(place, role)| now.get(place) < Some(role) && !is_expected(place));
        if let Some((place @ (id, node), _)) = ended {
            let verb = if now.contains_key(place) { "demoted" } else { "stopped" };
            self.check.broken(self.now, 17, format!("{id} is {verb} on {node}, although no command concerns it"));
        }
        // An interrupted migration is recovered by a stop on its target, too.
        let has_left = |id| before.keys().any(|place| place.0 == id && !now.contains_key(place));
        let migrated = now.keys().filter(|place| !before.contains_key(*place) && has_left(place.0.as_str()));
        if let Some(state) = &mut self.check.disruptions {
            state.concerned.extend(migrated.map(|(id, _)| base_name(id).to_owned()));
        }
    }
}

pub(super) fn is_in_maintenance(cib: &Document, id: &str, node: &str) -> bool {
    is_unmanaged(cib, id) || node_is(cib, node, "maintenance")
}
