//! Released items that this crate no longer uses.

use crate::standard::Standard;

impl Standard {
    /// Whether instances of one clone may differ.
    pub fn has_unique_clones(&self) -> bool {
        matches!(self, Self::Ocf | Self::Stonith)
    }

    /// Whether `monitor` is called as `status`.
    pub fn monitors_by_status(&self) -> bool {
        matches!(self, Self::Lsb | Self::Systemd | Self::Service)
    }

    /// Whether tools may run the agent directly.
    pub fn runs_directly(&self) -> bool {
        matches!(self, Self::Ocf | Self::Lsb | Self::Stonith)
    }
}

#[cfg(all(feature = "process", unix))]
impl crate::Places {
    /// Describes where a missing agent was searched for, and suggests similar ones. `None` if the agent exists.
    pub fn why_missing(&self, agent: &crate::AgentName) -> Option<String> {
        self.why_missing_among(agent, Vec::new())
    }
}
