//! Decides which signs of a member's end the ring acts on before its timers expire.

use super::ring::Wish;
use super::{Services, fence};
use cib_core::rules::is_true;
use totem_core::member::Signs;

/// Members that speak this format have a guardian: while services run without their node, it holds the node's
/// connections and ports.
const GUARDED: u32 = 2;

impl Services {
    pub(super) fn is_fencing_enabled(&self) -> bool {
        fence::option(self.cib(), &["fencing-enabled", "stonith-enabled"]).is_none_or(|text| is_true(Some(text)))
    }

    /// Tells the ring which signs to act on, after a change of the group or the configuration.
    ///
    /// With fencing, nothing is started elsewhere before the lost machine is off. So silence counts as soon as it takes
    /// links down, and before that if answers are long overdue, except where an administrator has set `token` or the
    /// links' pings to say how long silence may last, or where machines are reset by watchdogs, which needs its own
    /// time. Without fencing only the word of the machine itself counts, because a guardian with running services keeps
    /// it from saying that its node has ended.
    pub(super) fn heed_signs(&mut self) {
        let fencing = self.is_fencing_enabled();
        let watchdogs = self.relies_on_watchdogs();
        let guarded = self.releases.newest_common(&self.in_group) >= GUARDED;
        let mut signs = Signs::default();
        signs.closed_ports = (guarded || fencing) && !watchdogs;
        signs.silence = fencing && !watchdogs && self.config.totem.map.get_u32("totem.token").is_none();
        let own_pings = |key: &str| key.starts_with("totem.interface.") && key.contains(".knet_ping_");
        signs.no_answer = signs.silence && !self.config.totem.map.iter().any(|(key, _)| own_pings(key));
        if self.signs != signs {
            self.signs = signs;
            self.wishes.push_back(Wish::Heed(signs));
        }
    }
}
