//! Liveness and readiness probes.

use crate::runtime::engine::Core;
use crate::{Fleet, Trouble, View, store};
use std::fmt;
use std::time::Duration;
use totem_core::services::Defect;

/// How long the event loop has to respond.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// A write that takes longer is reported as hung.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// The liveness and readiness of a member. Its `Display` output is suitable as the body of a probe response.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Health {
    /// `false` if the process should be restarted: the member has left, does not respond within two seconds, is
    /// isolated because its host name resolves to another address, or has a [stopped](Trouble::Stopped) state. Missing
    /// peers do not affect liveness.
    pub live: bool,
    /// Whether the member has the state, a vote, a working disk and quorum. A [read-only](crate::Config::read_only)
    /// member is ready if it follows such a member. Leadership does not affect readiness.
    pub ready: bool,
    /// The details.
    pub view: View,
}

impl fmt::Display for Health {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = match (self.live, self.ready) {
            (true, true) => "ready",
            (true, false) if self.view.can_act && self.view.awaited.is_empty() && self.view.troubles.is_empty() => {
                "not ready; it is leaving, or waits for the state, its vote or a majority of the disks"
            }
            (true, false) => "not ready",
            (false, _) => "not live: this member has left, hangs or has moved, or one of its states has stopped",
        };
        write!(f, "{state}; {}", self.view)
    }
}

impl Fleet {
    /// Checks liveness and readiness. The check is local, and takes at most two seconds.
    pub async fn health(&self) -> Health {
        let ready = self.call(|core| core.check_health(core.clock.now()));
        let ready = tokio::time::timeout(PROBE_TIMEOUT, ready).await.ok().flatten();
        let view = self.view();
        let needs_restart = |trouble: &Trouble| match trouble {
            Trouble::Moved { .. } => !view.can_act,
            other => matches!(other, Trouble::Stopped { .. }),
        };
        Health { live: ready.is_some() && !view.troubles.iter().any(needs_restart), ready: ready == Some(true), view }
    }
}

fn is_of_services(trouble: &Trouble) -> bool {
    use Trouble::{Damaged, Differs, DiskHangs, Foreign, Stopped};
    matches!(trouble, DiskHangs { .. } | Damaged { .. } | Foreign { .. } | Stopped { .. } | Differs { .. })
        || matches!(trouble, Trouble::Lagging { .. } | Trouble::ReplayDiffers { .. } | Trouble::ReplayUnverified { .. })
        || matches!(trouble, Trouble::LowSpace { .. } | Trouble::UnsupportedRelease { .. })
}

impl Core {
    /// Copies the health of the services into the view. Returns whether the member is ready.
    pub(crate) fn check_health(&mut self, now: Duration) -> bool {
        self.resume_voter_update();
        let (health, roster) = (self.services.health(), self.roster.borrow().clone());
        let hangs = health.writing_since.is_some_and(|since| now > since + WRITE_TIMEOUT);
        let writable = self.shared.can_act() && self.shared.view.borrow().iter().all(|view| view.awaited.is_empty());
        let has_state = self.services.has_state() && (self.upstream.is_some() || (health.caught_up && self.has_vote()));
        let ready = writable && has_state && self.leave_deadline.is_none() && !hangs && health.stopped.is_empty();

        let mut troubles =
            Vec::from_iter(hangs.then(|| Trouble::DiskHangs { file: self.config.state_file(store::STATE) }));
        troubles.extend(health.low_space.then(|| Trouble::LowSpace { file: self.config.state_file(store::STATE) }));
        if let Some(defect) = health.defect {
            let file = self.config.state_file(if defect == Defect::Commit { store::COMMIT } else { store::STATE });
            troubles.push(Trouble::Damaged { file, reason: defect.to_string() });
        }
        for (node, theirs) in health.foreign {
            troubles.push(Trouble::Foreign { member: roster.name(node), theirs, ours: health.cluster });
        }
        troubles
            .extend(health.refused.into_iter().map(|node| Trouble::UnsupportedRelease { member: roster.name(node) }));
        for (state, fault) in health.stopped {
            self.state_tasks.remove(&state);
            troubles.push(Trouble::Stopped { state, fault });
        }
        for (state, nodes) in health.differing {
            troubles
                .push(Trouble::Differs { state, members: nodes.into_iter().map(|node| roster.name(node)).collect() });
        }
        troubles.extend(health.replayed_differently.into_iter().map(|state| Trouble::ReplayDiffers { state }));
        troubles.extend(health.replayed_unverified.into_iter().map(|state| Trouble::ReplayUnverified { state }));
        let lagging = self.lagging_states(now);
        let ready = ready && lagging.is_empty() && !health.halts_rollout;
        troubles.extend(lagging);
        self.set_issues(is_of_services, troubles);
        ready
    }
}
