//! Tracks whether a member or a remote host may have started resources since it was fenced ([CT-9.12]).

use std::time::Duration;

/// What this node has seen of one machine.
#[derive(Clone, Debug, Default)]
pub(crate) struct Target {
    /// When it joined the group, if it is a member; or when its last connection was made.
    pub(super) since: Option<Duration>,
    /// The same for the last incarnation that may have started resources. It outlasts a departure.
    used: Option<Duration>,
    last_reset: Option<Reset>,
}

/// A successful fencing operation.
#[derive(Clone, Debug)]
struct Reset {
    reported: Duration,
    /// Whether the target may have started resources since it was off.
    is_stale: bool,
}

impl Target {
    /// It may run operations. A coordinator requests none while it fences the machine, so fencing cannot loop.
    pub(crate) fn mark_used(&mut self) {
        if self.since.is_some() {
            self.used = self.since;
            if let Some(reset) = &mut self.last_reset {
                reset.is_stale = true;
            }
        }
    }

    /// Whether it may have started resources since an operation reset it. That is assumed if this node missed the
    /// request, or has seen the machine's activity only from a later time on.
    pub(crate) fn is_stale(
        &self,
        began_before: impl Fn(Duration) -> bool,
        missed_request: bool,
        informed_since: Option<Duration>,
    ) -> bool {
        match &self.last_reset {
            // Operations that overlap may share one run of the agent ([CT-9.6]).
            Some(last) if began_before(last.reported) => last.is_stale || informed_since > Some(last.reported),
            _ => missed_request || self.used.max(informed_since).is_some_and(began_before),
        }
    }

    pub(crate) fn note_reset(&mut self, now: Duration, is_stale: bool) {
        self.last_reset = Some(Reset { reported: now, is_stale });
    }

    /// Whether it may have started resources since its last fencing.
    pub(crate) fn last_reset_is_stale(&self) -> bool {
        self.last_reset.as_ref().is_some_and(|reset| reset.is_stale)
    }
}
