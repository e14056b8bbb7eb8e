//! Selects the failure detection signals on which the ring acts before its timers expire.

use crate::{Services, Wish};
use cib_core::rules::is_true;
use harness_ownership::Role;
use totem_core::member::Signs;

/// Members that speak this format have a supervisor: while services run without their node, it holds the node's
/// connections and ports.
const SUPERVISED: u32 = 2;

impl Services {
    /// Tells the ring which signals to act on, after a change of the group or the configuration.
    ///
    /// With fencing, nothing starts elsewhere until the lost machine is off, so a false suspicion is safe. Silence then
    /// counts as soon as it takes the links down, or earlier if answers are long overdue. The exceptions are an
    /// explicit `token` or ping setting, and watchdog fencing, whose waiting time relies on the ring's timers. Without
    /// fencing, only closed ports count: a supervisor keeps them open while resources are active.
    pub(crate) fn update_failure_detection(&mut self) {
        let fencing = self.last_context().is_fencing_enabled();
        let watchdogs = self.relies_on_watchdogs();
        let supervised = self.releases.newest_common(self.membership.group()) >= SUPERVISED;
        let mut signs = Signs::default();
        // Without a supervisor, ports close when the node crashes, although its resources keep running.
        signs.closed_ports = (supervised || fencing) && !watchdogs;
        signs.silence = fencing && !watchdogs && self.config.totem.map.get_u32("totem.token").is_none();
        let own_pings = |key: &str| key.starts_with("totem.interface.") && key.contains(".knet_ping_");
        signs.no_answer = signs.silence && !self.config.totem.map.iter().any(|(key, _)| own_pings(key));
        signs.ignore_paths = self.config.ignores_paths() || self.controller.options().ignores_quorum;
        signs.priority = self.signs.priority;
        if self.signs != signs {
            self.signs = signs;
            self.outgoing.push(Wish::Heed(signs));
        }
    }

    /// Tells the ring what is lost if this node is excluded: promoted services count most, then active ones, then being
    /// out of standby ([PC-3]). Returns whether that has changed.
    pub(crate) fn update_priority(&mut self) -> bool {
        let entries = self.machines.own.inventory.entries();
        let count = |role| entries.values().filter(|entry| entry.role >= role).take(1023).count() as u32;
        let mut priority = count(Role::Promoted) << 21 | count(Role::Started) << 7 | u32::from(!self.is_in_standby());
        // Older releases know no priorities, and all members have to prefer the same set.
        if self.membership.group().iter().any(|&id| self.last_context().has_inventory(id) == Some(false)) {
            priority = 0;
        }
        let is_new = std::mem::replace(&mut self.signs.priority, priority) != priority;
        if is_new {
            self.outgoing.push(Wish::Prioritise(priority));
        }
        is_new
    }

    fn is_in_standby(&self) -> bool {
        let (cib, id) = (self.cib(), self.config.id);
        let mut nodes = cib.path(cib.root(), &["configuration", "nodes"]).into_iter().flat_map(|all| cib.children(all));
        let own = nodes.find(|&node| cib.id(node).and_then(|it| it.parse().ok()) == Some(id));
        own.is_some_and(|node| is_true(crate::cib::value(cib, node, "instance_attributes", "standby")))
    }
}
