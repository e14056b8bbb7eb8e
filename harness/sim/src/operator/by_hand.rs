//! An administrator runs agents by hand, without telling the cluster.

use crate::checkers::configuration::is_itself_unmanaged;
use crate::{Kind, NodeIx, Simulation};
use agents::model::Role;
use agents::standard::{Call, RunId};

/// No executor gives a run this number.
const RUN: RunId = RunId(u64::MAX);

impl Simulation {
    /// Moves a service, or its promoted role, so that it never runs twice.
    pub(crate) fn relocate(&mut self, resource: &str, target: NodeIx) {
        let Some((source, call, [end, begin])) = self.relocation(resource, target) else {
            return self.note(Some(target), Kind::Fault, format!("{resource} cannot be moved here by hand now"));
        };
        self.check.started_by_hand.insert((resource.to_owned(), self.hosts[target].name.clone()));
        self.run_by_hand(source, &call, end);
        self.run_by_hand(target, &call, begin);
    }

    /// The source, a call with the service's parameters, and the actions on source and target.
    fn relocation(&self, resource: &str, target: NodeIx) -> Option<(NodeIx, Call, [&'static str; 2])> {
        self.idle_coordinator()
            .filter(|it| is_itself_unmanaged(it.cib(), resource) && self.check.faulty_agents.is_empty())?;
        let instances = || self.world.instances().filter(|it| it.resource == resource);
        let source = instances().max_by_key(|it| it.role)?;
        let actions = match (source.role, instances().find(|it| it.node == self.hosts[target].name).map(|it| it.role)) {
            (Role::Promoted, Some(Role::Started)) => ["demote", "promote"],
            (Role::Started, None) => ["stop", "start"],
            _ => return None,
        };
        Some((self.index(source.node)?, self.world.last_call(source.node, resource)?.clone(), actions))
    }

    fn run_by_hand(&mut self, at: NodeIx, like: &Call, action: &str) {
        let call = Call { run: RUN, action: action.to_owned(), interval_ms: 0, ..like.clone() };
        self.world.start(self.now, &self.hosts[at].name, &call, &mut self.rng);
        let ended = self.world.finish(self.now, &self.hosts[at].name, RUN);
        self.watch_resources();
        ended.into_iter().flat_map(|it| it.effects).for_each(|effect| self.effect(at, effect));
    }
}
