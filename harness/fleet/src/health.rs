//! What probes ask: should this process be restarted, and should it get work?

use super::{Fleet, Trouble, View};
use std::fmt;
use std::time::Duration;

/// How long the member has to answer.
const ANSWER: Duration = Duration::from_secs(2);

/// How a member is. Printed, it is the body of an answer to a probe.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Health {
    /// A restart would not help. `false` if the member has left, does not answer within two seconds, or is cut off because its name leads elsewhere.
    /// That others are missing is no reason.
    pub live: bool,
    /// It has the state, and is with enough others to change it; a [read-only](super::Config::read_only) one follows such a member. Whether it has
    /// a turn does not matter.
    pub ready: bool,
    /// The reasons.
    pub view: View,
}

impl fmt::Display for Health {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = match (self.live, self.ready) {
            (true, true) => "ready",
            (true, false) => "not ready",
            (false, _) => "not live: this member has left, hangs or has moved",
        };
        write!(f, "{state}; {}", self.view)
    }
}

impl Fleet {
    /// Liveness and readiness. It asks no other member, and takes two seconds at most.
    pub async fn health(&self) -> Health {
        let serves =
            self.ask(|core| core.leaves.is_none() && (core.upstream.is_some() || core.services().session().is_some()));
        let serves = tokio::time::timeout(ANSWER, serves).await.ok().flatten();
        let view = self.view();
        let moved = !view.can_act && view.troubles.iter().any(|trouble| matches!(trouble, Trouble::Moved { .. }));
        Health {
            live: serves.is_some() && !moved,
            ready: serves == Some(true) && view.can_act && view.awaited.is_empty(),
            view,
        }
    }
}
