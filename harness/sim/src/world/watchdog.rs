//! The watchdog device of a machine. Opening and closing it restart its timer, which is the worst case.
//!
//! It counts virtual time, whatever the machine's clock does. It also counts while the machine is suspended, unless the
//! scenario says that it pauses.

use crate::world::supervision::{ProcessEvent, Processes};
use crate::{Kind, NodeIx, Simulation};
use harness_node::feeder::{Action, Feeder};
use std::time::Duration;

/// How long a machine whose watchdog has paused may run on after it resumes, before its services count again.
const GRACE: Duration = Duration::from_secs(2);

/// The device as one process of the node uses it. Its timer belongs to the machine.
#[derive(Clone, Debug)]
pub(crate) struct Watchdog {
    timeout: Duration,
    open: bool,
    feeder: Feeder,
}

impl Watchdog {
    pub(crate) fn new(timeout: Duration) -> Watchdog {
        Watchdog { timeout, open: false, feeder: Feeder::new(timeout) }
    }

    /// When the node looks at it next, by the machine's clock.
    pub(crate) fn due(&self) -> Duration {
        self.feeder.poll_timeout()
    }
}

impl Processes {
    pub(super) fn disarm_watchdog(&mut self) {
        self.reset_at = None;
        self.watchdog.iter_mut().for_each(|watchdog| watchdog.open = false);
    }
}

/// Devices count whole seconds.
pub(crate) fn whole_seconds(timeout: Duration) -> Duration {
    Duration::from_secs(timeout.as_secs().max(1))
}

impl Simulation {
    /// A node starts. It opens the device unless the timer runs already.
    pub(crate) fn open_watchdog(&mut self, at: NodeIx) {
        let host = &mut self.hosts[at];
        host.processes.watchdog = host.config.watchdog.map(Watchdog::new);
        if host.processes.reset_at.is_none() {
            self.use_watchdog(at, Action::Feed);
        }
    }

    pub(crate) fn feed_watchdog(&mut self, at: NodeIx) {
        let host = &mut self.hosts[at];
        let (Some(watchdog), Some(node)) = (&mut host.processes.watchdog, &host.node) else { return };
        let now = host.clock.local(self.now);
        // The two loops of a simulated node hang only together.
        if watchdog.due() <= now
            && let Some(action) = watchdog.feeder.handle_timeout(now, self.steps, node.feed_until())
        {
            self.use_watchdog(at, action);
        }
    }

    pub(crate) fn use_watchdog(&mut self, at: NodeIx, action: Action) {
        let Some(watchdog) = &mut self.hosts[at].processes.watchdog else { return };
        let was_open = std::mem::replace(&mut watchdog.open, action == Action::Feed);
        if was_open || action != Action::Abandon {
            let deadline = self.now + watchdog.timeout;
            self.set_watchdog_timer(at, deadline);
        }
    }

    fn set_watchdog_timer(&mut self, at: NodeIx, deadline: Duration) {
        self.hosts[at].processes.reset_at = Some(deadline);
        self.schedule_process_event(deadline, at, ProcessEvent::WatchdogDue);
    }

    /// The machine is suspended for this time.
    pub(crate) fn suspend_watchdog(&mut self, at: NodeIx, span: Duration) {
        let host = &self.hosts[at];
        let pauses = self.builder.script.supervision.pausing_watchdogs.contains(&host.name);
        if let Some(deadline) = host.processes.reset_at.filter(|_| pauses) {
            self.set_watchdog_timer(at, deadline + span);
        }
        if pauses {
            self.hosts[at].processes.excused_until = self.now + span + GRACE;
            self.schedule_process_event(self.now + span + GRACE, at, ProcessEvent::GraceEnds);
        }
        self.suspend_sbd(at, span, pauses);
    }

    /// Whether a machine is suspended together with its watchdog, or has only just resumed. No cluster can tell that
    /// from a reset.
    pub(crate) fn is_excused(&self, machine: &str) -> bool {
        self.builder.script.supervision.pausing_watchdogs.iter().any(|name| name == machine)
            && self.index(machine).is_some_and(|at| self.now < self.hosts[at].processes.excused_until)
    }

    /// Whether a machine has lost the watchdog with which it began, or has a slower one.
    pub(crate) fn has_slower_watchdog(&self, machine: &str) -> bool {
        let first = self.builder.script.supervision.timeout(machine).zip(self.index(machine));
        first.is_some_and(|(first, at)| self.hosts[at].config.watchdog.is_none_or(|timeout| timeout > first))
    }

    pub(crate) fn watchdog_due(&mut self, at: NodeIx) {
        if self.hosts[at].processes.reset_at.is_some_and(|deadline| deadline <= self.now) {
            self.fence_itself(at, "resets itself: its watchdog was not fed");
            self.boot(at);
        }
    }

    /// A machine switches itself off, which counts as its fencing.
    pub(super) fn fence_itself(&mut self, at: NodeIx, text: &str) {
        self.note(Some(at), Kind::Fencing, text);
        self.check.fencings.push((self.now, self.hosts[at].name.clone()));
        self.check.fenced.insert(self.hosts[at].name.clone());
        self.power_off(at);
    }
}
