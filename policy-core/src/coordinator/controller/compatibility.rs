//! What the driver and the other members support.

use super::Formats;

/// The declarations of the driver, and what follows from them together.
#[derive(Clone, Debug, Default)]
pub(super) struct Compatibility {
    formats: Formats,
    /// Whether the peers are Pacemaker's controllers.
    beside_pacemaker: bool,
    /// Whether the driver can connect to `pacemaker-remoted`.
    pacemaker_remote: bool,
    /// Whether the driver and all members support concurrent transitions.
    concurrency: bool,
    /// Whether all members queue probes that are sent ahead.
    probes_ahead: bool,
}

impl Compatibility {
    pub(super) fn set_formats(&mut self, formats: Formats) {
        self.formats = formats;
    }

    pub(super) fn set_beside_pacemaker(&mut self, beside: bool) {
        self.beside_pacemaker = beside;
    }

    pub(super) fn enable_pacemaker_remote(&mut self) {
        self.pacemaker_remote = true;
    }

    pub(super) fn allow_concurrency(&mut self, may: bool) {
        self.concurrency = may;
    }

    pub(super) fn allow_probes_ahead(&mut self, may: bool) {
        self.probes_ahead = may;
    }

    pub(super) fn formats(&self) -> Formats {
        self.formats
    }

    pub(super) fn is_beside_pacemaker(&self) -> bool {
        self.beside_pacemaker
    }

    /// The remote nodes of a mixed cluster run `pacemaker-remoted`.
    pub(super) fn can_connect_to_remotes(&self) -> bool {
        !self.beside_pacemaker || self.pacemaker_remote
    }

    pub(super) fn allows_concurrency(&self) -> bool {
        self.concurrency && !self.beside_pacemaker
    }

    pub(super) fn allows_probes_ahead(&self) -> bool {
        self.probes_ahead
    }
}
