//! The names in a simulation. A test that uses another name has a typing mistake, and would test nothing.

use crate::application::native_agents::Maker;
use crate::scenario::{Between, Condition, Event, Step};
use crate::{BuildError, Builder};
use cib_core::xml::Document;
use std::collections::BTreeSet;

/// Names of nodes, resources and replicated states.
#[derive(Clone, Debug, Default)]
pub(crate) struct Names {
    nodes: BTreeSet<String>,
    resources: BTreeSet<String>,
    /// Bundles. The names of their parts begin with the bundle's.
    bundles: BTreeSet<String>,
    /// Agents of resources, as `ocf:PROVIDER:TYPE`.
    agents: BTreeSet<String>,
    states: BTreeSet<String>,
}

impl Builder {
    /// The names of nodes, resources and states.
    ///
    /// # Errors
    /// Something refers to a node or resource that does not exist.
    pub(super) fn known(&self, doc: &Document) -> Result<Names, BuildError> {
        let (script, scenario) = (&self.script, &self.script.scenario);
        let nodes = scenario.nodes.iter().chain(scenario.remotes.iter().map(|remote| &remote.name));
        let states = self.states.iter().map(|state| state.name.clone()).collect();
        let mut known = Names { nodes: nodes.cloned().collect(), states, ..Names::default() };
        known.learn(doc);
        scenario.events.iter().for_each(|event| known.learn_from(&event.what));
        script.steps.iter().for_each(|step| known.learn_from_step(&step.what));
        for stored in self.stored.iter().filter_map(|(_, xml)| Document::parse(xml).ok()) {
            known.learn(&stored);
        }
        let named = script.votes.iter().map(|(node, _)| node).chain(self.stored.iter().map(|(node, _)| node));
        let releases = self.feature_sets.iter().map(|(node, _)| node).chain(&script.pacemakers);
        let users = self.commands.iter().map(|command| &command.node);
        let users = users.chain(script.spared.iter().flat_map(|spared| &spared.what));
        let named = named.chain(&script.nat);
        named.chain(releases).chain(users).chain(script.supervision.nodes()).try_for_each(|node| known.node(node))?;
        self.commands.iter().try_for_each(|command| known.state(&command.state))?;
        scenario.remotes.iter().filter_map(|it| it.container.as_ref()).try_for_each(|id| known.resource(id))?;
        scenario.events.iter().try_for_each(|event| known.event(&event.what).map_err(|e| e.on(event.line)))?;
        script.steps.iter().try_for_each(|step| known.step(&step.what).map_err(|e| e.on(step.line)))?;
        let mut own = self.own.iter().filter_map(|maker| match maker {
            Maker::Resource { provider, type_name, .. } => Some((provider, type_name)),
            Maker::Fence { .. } => None,
        });
        let served = own.clone().map(|(provider, type_name)| format!("ocf:{provider}:{type_name}")).collect();
        own.try_for_each(|(provider, type_name)| known.agent(provider, type_name, &served))?;
        script.durations.keys().try_for_each(|(resource, _)| known.resource(resource))?;
        Ok(known)
    }
}

impl Names {
    /// Learns names that are configured while the simulation runs.
    pub(crate) fn learn_from(&mut self, event: &Event) {
        if let Event::Configure(text, _) | Event::Crm(text) = event {
            self.resources.extend(text.split_whitespace().map(str::to_owned));
            let pairs = text.split_whitespace().zip(text.split_whitespace().skip(1));
            self.bundles.extend(pairs.filter(|(word, _)| *word == "bundle").map(|(_, id)| format!("{id}-")));
            self.agents.extend(text.split_whitespace().filter(|word| word.starts_with("ocf:")).map(str::to_owned));
        }
    }

    /// Any name in a command may be that of a new resource.
    pub(crate) fn learn_from_step(&mut self, step: &Step) {
        if let Step::Command(_, line) = step {
            self.resources.extend(line.split([' ', '"', '\'']).map(str::to_owned));
        }
    }

    /// Learns resources of another configuration, which a node may have on its disk.
    pub(crate) fn learn(&mut self, cib: &Document) {
        let top = cib.path(cib.root(), &["configuration", "resources"]);
        for node in top.into_iter().flat_map(|top| cib.descendants(top)) {
            let Some(id) = cib.id(node) else { continue };
            self.resources.insert(id.to_owned());
            if cib.name(node) == "bundle" {
                self.bundles.insert(format!("{id}-"));
            }
            if let (Some(provider), Some(of)) = (cib.attr(node, "provider"), cib.attr(node, "type")) {
                self.agents.insert(format!("ocf:{provider}:{of}"));
            }
        }
    }

    /// # Errors
    /// No node and no remote host has this name.
    pub(crate) fn node(&self, name: &str) -> Result<(), BuildError> {
        check("node", name, &self.nodes)
    }

    /// # Errors
    /// No resource has this id.
    pub(crate) fn resource(&self, name: &str) -> Result<(), BuildError> {
        if self.bundles.iter().any(|bundle| name.starts_with(bundle)) {
            return Ok(());
        }
        check("resource", policy_core::scheduler::model::base_name(name), &self.resources)
    }

    /// # Errors
    /// No resource uses this agent, but one uses an agent with a similar name, which would run as a model instead.
    pub(crate) fn agent(&self, provider: &str, of: &str, served: &BTreeSet<String>) -> Result<(), BuildError> {
        let name = format!("ocf:{provider}:{of}");
        let alike = |other: &&String| {
            let mut parts = other.split(':').skip(1);
            parts.next() == Some(provider) || parts.next() == Some(of)
        };
        let forgotten: BTreeSet<String> = self.agents.difference(served).filter(alike).cloned().collect();
        if self.agents.contains(&name) || forgotten.is_empty() {
            return Ok(());
        }
        check("resource's agent", &name, &forgotten)
    }

    /// # Errors
    /// No replicated state has this name.
    pub(crate) fn state(&self, name: &str) -> Result<(), BuildError> {
        check("state", name, &self.states)
    }

    /// # Errors
    /// It refers to a node or a resource that does not exist.
    pub(crate) fn event(&self, event: &Event) -> Result<(), BuildError> {
        match event {
            Event::Crash(node)
            | Event::Boot(node)
            | Event::Stop(node)
            | Event::Die(node)
            | Event::Pause(node, _)
            | Event::Jump(node, _)
            | Event::Calendar(node, _)
            | Event::Disk(node, _)
            | Event::Erase(node)
            | Event::Standby(node)
            | Event::Online(node) => self.node(node),
            Event::Partition(sides) => sides.iter().flatten().try_for_each(|node| self.node(node)),
            Event::Cut(stretch) | Event::Mend(stretch) => match &stretch.between {
                Between::Pair(a, b, _) => self.node(a).and_then(|()| self.node(b)),
                Between::Node(node) => self.node(node),
                Between::All => Ok(()),
            },
            Event::Kill(resource, node) => self.resource(resource).and_then(|()| self.node(node)),
            Event::Agent { resource, node, .. } => {
                self.resource(resource)?;
                node.iter().try_for_each(|node| self.node(node))
            }
            _ => Ok(()),
        }
    }

    /// # Errors
    /// It refers to a node that does not exist.
    pub(crate) fn step(&self, step: &Step) -> Result<(), BuildError> {
        match step {
            Step::Upgrade(node) | Step::Remove(node) | Step::Add(node) => self.node(node),
            Step::Pacemaker(node) | Step::Unreachable(node) | Step::Revert(node, _) => self.node(node),
            Step::Mark => Ok(()),
            Step::Relocate(id, node) | Step::Uninstall(id, node) => self.resource(id).and_then(|()| self.node(node)),
            Step::Process(node, _) => self.node(node),
            Step::Confirm(nodes) | Step::Suspend(nodes, _) | Step::Timer(_, _, nodes) | Step::Reload(nodes) => {
                nodes.iter().try_for_each(|node| self.node(node))
            }
            Step::Arbiter(fault) => fault.node().map_or(Ok(()), |node| self.node(node)),
            Step::Command(node, _) => node.iter().try_for_each(|node| self.node(node)),
            Step::Cib(edit) => edit.node().map_or(Ok(()), |node| self.node(node)),
            Step::List(node, listed) => std::iter::once(node).chain(listed).try_for_each(|node| self.node(node)),
        }
    }

    /// # Errors
    /// It refers to a node or a resource that does not exist, so it would never hold, or always.
    pub(crate) fn condition(&self, condition: &Condition) -> Result<(), BuildError> {
        match condition {
            Condition::Started(resource, node)
            | Condition::Promoted(resource, node)
            | Condition::Stopped(resource, node) => {
                self.resource(resource)?;
                node.iter().try_for_each(|node| self.node(node))
            }
            Condition::Instances(resource, _)
            | Condition::AtMostOne(resource)
            | Condition::AtMostOnePromoted(resource) => self.resource(resource),
            Condition::Dc(node)
            | Condition::NodeOnline(node)
            | Condition::NodeOffline(node)
            | Condition::Quorate(node)
            | Condition::Inquorate(node)
            | Condition::Fenced(node) => self.node(node),
            Condition::FailCount(resource, node, _) => self.resource(resource).and_then(|()| self.node(node)),
            Condition::Reaches(a, b, _) | Condition::SendsOn(a, b, _) => self.node(a).and_then(|()| self.node(b)),
            Condition::Not(inner) => self.condition(inner),
            Condition::OneDc | Condition::Stable | Condition::NewRing => Ok(()),
        }
    }
}

fn check(what: &'static str, name: &str, known: &BTreeSet<String>) -> Result<(), BuildError> {
    if known.contains(name) {
        return Ok(());
    }
    let distance = |other: &&String| strsim::damerau_levenshtein(&name.to_lowercase(), &other.to_lowercase());
    let nearest = known.iter().min_by_key(distance).cloned();
    Err(BuildError::Unknown { what, name: name.to_owned(), nearest })
}
