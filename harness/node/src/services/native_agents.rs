//! What a node does for its agents in Rust.

use crate::{Asker, Request, Services};
use agents::native::Registry;
use std::time::Duration;

impl Services {
    /// Publishes the agents' promotion scores, and drops the agents that are no longer needed. Call it before the
    /// results of their runs are passed on, so that the next plan knows the scores.
    #[doc(hidden)]
    pub fn serve_agents(&mut self, now: Duration, agents: &mut Registry) {
        while let Some((name, value)) = agents.poll_score() {
            let request =
                Request::Attribute { node: self.name().to_owned(), name, value, delay_ms: None, permanent: false };
            if let Err(error) = self.take_request(now, Asker::default(), request) {
                self.warn(format!("a promotion score is not set: {error}"));
            }
        }
        let ((admin_epoch, epoch, _), cib) = (self.cib_version(), self.cib());
        agents.keep_only((admin_epoch, epoch), || {
            let all =
                cib.path(cib.root(), &["configuration", "resources"]).into_iter().flat_map(|n| cib.descendants(n));
            all.filter(|&n| cib.name(n) == "primitive").filter_map(|n| cib.id(n)).map(str::to_owned).collect()
        });
    }
}
