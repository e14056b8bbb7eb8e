//! What a node does for its agents in Rust.

use crate::request::Writer;
use crate::{Asker, Request, Services};
use agents::native::{Fitness, Registry};
use std::time::Duration;

impl Services {
    /// Publishes the agents' promotion scores, and drops the agents that are no longer needed. Call it before the
    /// results of their runs are passed on, so that the next plan knows the scores.
    #[doc(hidden)]
    pub fn serve_agents(&mut self, now: Duration, agents: &mut Registry) {
        while let Some((resource, fitness)) = agents.poll_fitness() {
            self.take_fitness(now, &resource, fitness);
        }
        let ((admin_epoch, epoch, _), cib) = (self.cib_version(), self.cib());
        agents.keep_only((admin_epoch, epoch), || {
            let all =
                cib.path(cib.root(), &["configuration", "resources"]).into_iter().flat_map(|n| cib.descendants(n));
            all.filter(|&n| cib.name(n) == "primitive").filter_map(|n| cib.id(n)).map(str::to_owned).collect()
        });
    }

    /// Takes a result of [`Registry::poll_fitness`]. Call it before the result of the run is passed on.
    pub fn handle_fitness(&mut self, now: Duration, resource: &str, fitness: Fitness) {
        self.take_fitness(now, resource, fitness);
        self.pump(now);
    }

    fn take_fitness(&mut self, now: Duration, resource: &str, fitness: Fitness) {
        let request = self.scores.handle_fitness(&context!(self, now), resource, fitness);
        // A plan that knows of a primary, but not yet of its score, would demote it. That follows a probe.
        if let Request::Attribute { name, value: Some(value), .. } = &request
            && !self.has_attribute(name)
            && fitness != Fitness::Started
            && self.cib_is_synchronized()
        {
            self.write_cib(now, Writer::Nobody, &[self.attributes.early_write(name, value)]);
        }
        self.set_score(now, request);
        if fitness == Fitness::Started && self.scores.is_ruled_out(&self.context(now), resource) {
            let node = self.name();
            self.warn(format!("{resource} is not promoted on {node}: it has not run beside the last primary"));
        }
    }

    /// Whether this node has a transient attribute.
    fn has_attribute(&self, name: &str) -> bool {
        let own = self.attributes().get(name).and_then(|attribute| attribute.values.get(&self.name().to_lowercase()));
        own.is_some_and(|it| it.value.is_some())
    }

    /// Returns whether any score was set.
    pub(super) fn review_scores(&mut self, now: Duration) -> bool {
        let requests = self.scores.review(&context!(self, now));
        let has_any = !requests.is_empty();
        requests.into_iter().for_each(|request| self.set_score(now, request));
        has_any
    }

    fn set_score(&mut self, now: Duration, request: Request) {
        if let Err(error) = self.take_request(now, Asker::default(), request) {
            self.warn(format!("a promotion score is not set: {error}"));
        }
    }
}
