//! Selects the failure detection signals on which the ring acts before its timers expire.

use crate::RingCommand;
use crate::context::Context;
use crate::inventory::Inventory;
use cib_core::rules::is_true;
use harness_ownership::Role;
use totem_core::member::FailureDetectors;

/// Members that announce this format run Metronome, not Pacemaker, and so have a supervisor: while services run without
/// their node, it holds the node's connections and ports.
const SUPERVISED: u32 = 2;

/// What the ring was last told about the detection of failures.
#[derive(Clone, Debug, Default)]
pub(crate) struct Detection {
    detectors: FailureDetectors,
}

impl Detection {
    /// The command with the signals to act on, if they are new. Call it after a change of the group or the
    /// configuration.
    ///
    /// With fencing, nothing starts elsewhere until the lost machine is off, so a false suspicion is safe. Silence then
    /// counts as soon as it takes the links down, or earlier if answers are long overdue. The exceptions are an
    /// explicit `token` or ping setting, and watchdog fencing, whose waiting time relies on the ring's timers. Without
    /// fencing, only closed ports count: a supervisor keeps them open while resources are active.
    pub(crate) fn update_detectors(&mut self, cx: &Context<'_>, watchdogs: bool) -> Option<RingCommand> {
        let fencing = cx.is_fencing_enabled();
        let supervised = cx.releases.newest_common(cx.group()) >= SUPERVISED;
        let mut detectors = FailureDetectors::default();
        // Without a supervisor, ports close when the node crashes, although its resources keep running.
        detectors.closed_ports = (supervised || fencing) && !watchdogs;
        detectors.silence = fencing && !watchdogs && cx.config.totem.map.get_u32("totem.token").is_none();
        let own_pings = |key: &str| key.starts_with("totem.interface.") && key.contains(".knet_ping_");
        detectors.no_answer = detectors.silence && !cx.config.totem.map.iter().any(|(key, _)| own_pings(key));
        detectors.ignore_paths = cx.config.emulates_pacemaker() || cx.controller.options().ignores_quorum;
        detectors.priority = self.detectors.priority;
        debug_assert!(!watchdogs || !(detectors.closed_ports || detectors.silence || detectors.no_answer));
        (std::mem::replace(&mut self.detectors, detectors) != detectors)
            .then_some(RingCommand::SetFailureDetectors(detectors))
    }

    /// Tells the ring what is lost if this node is excluded: promoted services count most, then active ones, then being
    /// out of standby ([PC-3]). Returns the command if that has changed.
    pub(crate) fn update_priority(&mut self, cx: &Context<'_>, inventory: &Inventory) -> Option<RingCommand> {
        let entries = inventory.entries();
        let count = |role| entries.values().filter(|entry| entry.role >= role).take(1023).count() as u32;
        let mut priority = count(Role::Promoted) << 21 | count(Role::Started) << 7 | u32::from(!is_in_standby(cx));
        // Corosync beneath Pacemaker knows no priorities, and all members have to prefer the same set.
        if cx.is_in_pacemaker_group() {
            priority = 0;
        }
        (std::mem::replace(&mut self.detectors.priority, priority) != priority)
            .then_some(RingCommand::Prioritise(priority))
    }
}

fn is_in_standby(cx: &Context<'_>) -> bool {
    let (cib, id) = (cx.cib(), cx.config.id);
    let mut nodes = cib.path(cib.root(), &["configuration", "nodes"]).into_iter().flat_map(|all| cib.children(all));
    let own = nodes.find(|&node| cib.id(node).and_then(|it| it.parse().ok()) == Some(id));
    own.is_some_and(|node| is_true(crate::cib::value(cib, node, "instance_attributes", "standby")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Fixture;

    #[test]
    fn with_watchdogs_only_the_timers_of_the_ring_count() {
        let (node, mut detection) = (Fixture::new(3, ""), Detection::default());
        let command = detection.update_detectors(&node.at(0), false);
        std::assert_matches!(command, Some(RingCommand::SetFailureDetectors(it)) if it.closed_ports);
        assert!(detection.update_detectors(&node.at(1), false).is_none());
        let command = detection.update_detectors(&node.at(2), true);
        std::assert_matches!(command, Some(RingCommand::SetFailureDetectors(it)) if !it.closed_ports);
    }
}
