//! The checks that run at intervals, and what the checkers have to know of a scenario's events.

use super::configuration::top;
use crate::scenario::{Action, AgentFault, Event, Step};
use crate::{NodeIx, Simulation};
use harness_node::Node;
use policy_core::coordinator::controller::State;
use policy_core::scheduler::model::base_name;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(2);

impl Simulation {
    /// Call this after every step. It schedules nothing and draws nothing, so it changes no run.
    pub(crate) fn audit(&mut self) {
        self.judge_resets();
        if self.now < self.check.next_audit {
            return;
        }
        self.check.next_audit = self.now + INTERVAL;
        self.check.left_services = self.check.left_services.iter().filter(|it| !self.is_back(it)).cloned().collect();
        (0..self.hosts.len()).for_each(|at| self.judge_marks(at));
        self.expire_concerns();
        self.judge_outages();
    }

    /// Call this before an event or step of the scenario is executed.
    pub(crate) fn note_action(&mut self, action: &Action) {
        self.note_concerns(action);
        self.check.outages.note(action);
        match action {
            Action::Event(Event::Agent { fault: AgentFault::Slow(_), .. }) => {}
            Action::Event(Event::Agent { resource, .. }) | Action::Step(Step::Uninstall(resource, _)) => {
                self.check.faulty_agents.insert(base_name(resource).to_owned());
            }
            Action::Event(Event::AgentsWell) => self.check.faulty_agents.clear(),
            Action::Event(Event::Disk(name, _)) => _ = self.check.faulty_disks.insert(name.clone()),
            Action::Event(Event::Stop(name)) => {
                let running = self.index(name).filter(|&at| self.hosts[at].node.is_some());
                self.check.leaving.extend(running.map(|at| (at, self.hosts[at].boot)));
            }
            Action::Event(Event::Crm(line)) | Action::Step(Step::Command(_, line))
                if ["refresh", "reprobe", "cleanup"].iter().any(|verb| line.contains(verb)) =>
            {
                self.release_unconfigured();
            }
            _ => {}
        }
    }

    fn release_unconfigured(&mut self) {
        let Some(node) = self.anyone().and_then(|at| self.hosts[at].node()) else { return };
        let unconfigured = self.world.instances().filter(|it| top(node.cib(), base_name(it.resource)).is_none());
        self.check.released.extend(unconfigured.map(|it| (it.resource.to_owned(), it.node.to_owned())));
    }

    /// The software of a member ends by itself.
    pub(crate) fn note_departure(&mut self, at: NodeIx) {
        if let Some((disruptions, node)) = self.check.disruptions.as_mut().zip(self.hosts[at].node()) {
            disruptions.note_departure(node.cib(), &self.hosts[at].name);
        }
        self.note_left_behind(at);
        if self.has_services(at) {
            self.check.left_services.insert(self.hosts[at].name.clone());
        }
    }

    /// Whether a member runs a service, is starting one, or holds the connection to a remote host.
    pub(super) fn has_services(&self, at: NodeIx) -> bool {
        let name = &self.hosts[at].name;
        self.world.instances().any(|it| it.node == name)
            || self.world.runs_on(name).any(|call| call.action == "start")
            || self.links.keys().any(|(holder, _)| *holder == at)
    }

    pub(super) fn is_leaving(&self, at: NodeIx) -> bool {
        self.check.leaving.contains(&(at, self.hosts[at].boot))
    }

    /// Whether a member runs, has quorum, and has joined a coordinator.
    pub(super) fn is_back(&self, name: &str) -> bool {
        self.node(name).is_some_and(|node| node.status().quorate) && self.joined(name)
    }

    /// The coordinator, if it is idle, and all members have joined it and are staying.
    pub(crate) fn idle_coordinator(&self) -> Option<&Node> {
        let coordinator = self.hosts[self.anyone()?].node().filter(|node| node.state() == State::Idle)?;
        let is_whole = coordinator.status().controller.confirmed.len() == self.hosts.len()
            && (0..self.hosts.len()).all(|at| self.hosts[at].node.is_some() && !self.is_leaving(at));
        is_whole.then_some(coordinator)
    }

    /// Rule 2: a coordinator with quorum has the changes that its members had acknowledged before its ring formed.
    fn judge_marks(&mut self, at: NodeIx) {
        let host = &self.hosts[at];
        let has_settled = host.paused.is_none() && self.check.has_settled(at, self.now);
        let is_judged = |it: &&Node| has_settled && it.is_dc() && it.cib_is_synchronized() && it.status().quorate;
        let Some(node) = host.node().filter(|_| !self.check.marks.is_empty()).filter(is_judged) else { return };
        let (mut lost, outvoted) = self.check.marks.missing(node.cib(), node.group(), self.check.ring_since[at]);
        // A disk that fails may not have the file yet.
        if !outvoted.is_empty() && self.check.faulty_disks.is_empty() && self.hosts.iter().all(|it| !it.reverted) {
            let kept = self.discarded_marks();
            lost.extend(outvoted.into_iter().filter(|mark| !kept.contains(mark)));
        }
        if !lost.is_empty() {
            self.check.broken(self.now, 2, format!("acknowledged writes are lost: {lost:?}"));
        }
    }

    /// The marks in the files that keep the configurations which have lost a merge.
    fn discarded_marks(&self) -> Vec<u64> {
        let files = self.hosts.iter().flat_map(|host| {
            let names = host.disk.names().filter(|(name, _)| name.starts_with("discarded-"));
            names.filter_map(|(name, _)| {
                cib_core::xml::Document::parse(str::from_utf8(host.disk.read(name)?).ok()?).ok()
            })
        });
        files.flat_map(|cib| super::durability::marks_in(&cib)).collect()
    }
}
