//! Whether a controller is leaving, and with which exit code ([CT-7.2]).

/// Why a controller exits. The highest reason that has occurred counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ExitReason {
    #[default]
    Requested,
    Error,
    /// The node must not be started again automatically.
    StayDown,
}

/// A shutdown is never taken back, and its reason only gets worse.
///
/// It is no state of the machine: a node that wants to leave still votes, joins and coordinates until its resources
/// have stopped.
#[derive(Clone, Debug, Default)]
pub(super) struct Shutdown {
    has_begun: bool,
    reason: ExitReason,
}

impl Shutdown {
    pub(super) fn begin(&mut self) {
        self.has_begun = true;
    }

    pub(super) fn has_begun(&self) -> bool {
        self.has_begun
    }

    /// Records a reason. The shutdown begins only when the machine gets to the input that goes with it.
    pub(super) fn note(&mut self, reason: ExitReason) {
        self.reason = self.reason.max(reason);
    }

    /// The code for an exit that has this reason, apart from those that were recorded.
    pub(super) fn exit_code(&self, reason: ExitReason) -> u8 {
        debug_assert!(self.has_begun, "an exit without a shutdown");
        match self.reason.max(reason) {
            ExitReason::Requested => 0,
            ExitReason::Error => 1,
            ExitReason::StayDown => 100,
        }
    }
}
