//! What a node does for its agents in Rust.

use crate::promotion::Output;
use crate::request::Writer;
use crate::storage::STORAGE_NAME_FILE;
use crate::{Caller, Request, Services};
use agents::native::{Fitness, Registry};
use agents::standard::{Call, Exit};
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
        for output in self.scores.handle_fitness(&context!(self, now), resource, fitness) {
            // A plan that knows of a primary, but not yet of its score, would demote it. That follows a probe.
            if let Output::Attribute(Request::Attribute { name, value: Some(value), .. }) = &output
                && self.own_attribute(name).is_none_or(|old| old != value && fitness == Fitness::Promoted)
                && fitness != Fitness::Started
                && self.cib_is_synchronized()
            {
                self.write_cib(now, Writer::Nobody, &[self.attributes.early_write(name, value)]);
            }
            self.on_scores(now, output);
        }
    }

    /// A transient attribute of this node.
    fn own_attribute(&self, name: &str) -> Option<&str> {
        let own = self.attributes().get(name).and_then(|attribute| attribute.values.get(&self.name().to_lowercase()));
        own?.value.as_deref()
    }

    /// Returns whether anything was due.
    pub(super) fn review_scores(&mut self, now: Duration) -> bool {
        let outputs = self.scores.review(&context!(self, now));
        let has_any = !outputs.is_empty();
        outputs.into_iter().for_each(|output| self.on_scores(now, output));
        has_any
    }

    fn on_scores(&mut self, now: Duration, output: Output) {
        match output {
            Output::Attribute(request) => {
                if let Err(error) = self.take_request(now, Caller::default(), request) {
                    self.warn(format!("a promotion score is not set: {error}"));
                }
            }
            Output::Write(number, write) => self.write_cib(now, Writer::Copies(number), &[write]),
            Output::Record(number, write) => self.write_cib(now, Writer::Record(number), &[write]),
            Output::Store(name) => self.store_file(STORAGE_NAME_FILE, &name),
            Output::Promote(call) => self.spawn(call),
            Output::Refuse(run, reason) => self.take_exit(now, run, Exit::reason(1, reason)),
            Output::Warn(text) => self.warn(text),
        }
    }

    pub(super) fn spawn(&mut self, call: Call) {
        // Record the resource before its agent runs, so that a crash in between errs towards "active".
        self.machines.record_call(&call);
        self.output(crate::Output::Run(call));
    }
}
