//! The watchdog device of a machine. Opening and closing it restart its timer, which is the worst case.
//!
//! It counts virtual time, whatever the machine's clock does, and also while the machine is suspended.

use crate::world::supervision::ProcessEvent;
use crate::{Kind, NodeIx, Simulation};
use harness_node::feeder::{Action, Feeder};
use std::time::Duration;

#[derive(Clone, Debug)]
pub(crate) struct Watchdog {
    timeout: Duration,
    /// When it resets the machine, if its timer runs.
    deadline: Option<Duration>,
    open: bool,
    feeder: Feeder,
}

impl Watchdog {
    pub(crate) fn new(timeout: Duration) -> Watchdog {
        Watchdog { timeout, deadline: None, open: false, feeder: Feeder::new(timeout) }
    }

    /// When the node looks at it next, by the machine's clock.
    pub(crate) fn due(&self) -> Duration {
        self.feeder.poll_timeout()
    }

    pub(crate) fn disarm(&mut self) {
        (self.deadline, self.open) = (None, false);
    }
}

impl Simulation {
    /// A node starts. It opens the device unless the timer runs already.
    pub(crate) fn open_watchdog(&mut self, at: NodeIx) {
        let Some(watchdog) = &mut self.hosts[at].processes.watchdog else { return };
        watchdog.feeder = Feeder::new(watchdog.timeout);
        if watchdog.deadline.is_none() {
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
            let deadline = *watchdog.deadline.insert(self.now + watchdog.timeout);
            self.schedule_process_event(deadline, at, ProcessEvent::WatchdogDue);
        }
    }

    pub(crate) fn watchdog_due(&mut self, at: NodeIx) {
        let deadline = self.hosts[at].processes.watchdog.as_ref().and_then(|watchdog| watchdog.deadline);
        if deadline.is_some_and(|deadline| deadline <= self.now) {
            self.note(Some(at), Kind::Fencing, "resets itself: its watchdog was not fed");
            self.check.fencings.push((self.now, self.hosts[at].name.clone()));
            self.check.fenced.insert(self.hosts[at].name.clone());
            self.power_off(at);
            self.boot(at);
        }
    }
}
