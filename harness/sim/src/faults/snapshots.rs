//! Guests that are rolled back to a snapshot, with their memory [LK-25.2].
//!
//! Nobody takes the snapshot. The same seed gives the same run, so the simulation is run once more up to that moment,
//! and the machine is taken from there.

use crate::scenario::Action;
use crate::{Kind, NodeIx, Simulation};
use std::time::Duration;

impl Simulation {
    /// The simulation as it was at a time.
    fn replay(&self, time: Duration) -> Simulation {
        let mut again = self.builder.clone().build().expect("it was built before");
        for (steps, at, what) in self.ordered.iter().take_while(|(_, at, _)| *at < time) {
            while again.steps < *steps && again.step(*at) {}
            again.now = *at;
            match what.clone() {
                Action::Event(event) => again.order_event(event),
                Action::Step(step) => again.order_step(step),
            }
        }
        again.run_until(time);
        again
    }

    /// Executes an action that a test injects while the simulation runs, and records it for replays.
    pub(crate) fn order_action(&mut self, action: Action) {
        self.ordered.push((self.steps, self.now, action.clone()));
        self.execute(action);
    }

    /// Rolls a guest back to its state `age` ago.
    pub(crate) fn revert(&mut self, at: NodeIx, age: Duration) {
        let runs = |host: &crate::Host| host.node().is_some() && host.paused.is_none();
        let time = self.now.checked_sub(age).filter(|_| !age.is_zero() && runs(&self.hosts[at]));
        let Some(then) = time.map(|time| self.replay(time).hosts.swap_remove(at)).filter(runs) else {
            return self.note(Some(at), Kind::Fault, "is not set back: its node does not run, or did not run then");
        };
        let host = &mut self.hosts[at];
        let lost = std::mem::replace(&mut host.node, then.node);
        // Free space and disk speed belong to the host, and are not rolled back.
        let (full, slow) = (host.disk.full, host.disk.slow);
        (host.disk, host.waiting, host.clock) = (then.disk, then.waiting, then.clock);
        (host.disk.full, host.disk.slow) = (full, slow);
        host.clock.stand(age);
        host.reverted = true;
        self.check.down(self.now, at, &host.name);
        let sequence = lost.map_or(0, |node| node.member().status().ring.ring.seq);
        self.check.order.gone(at, self.has_forgotten(at, sequence));
        self.advance(at);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replay_has_each_loss_once() {
        let mut simulation = Simulation::builder(1).nodes(&["a", "b", "c"]).one_loss_at_a_time().build().unwrap();
        simulation.run_until(Duration::from_secs(61));
        assert!(simulation.timeline().iter().any(|line| line.text.starts_with("crash ")));
        assert_eq!(simulation.replay(simulation.now).timeline(), simulation.timeline());
    }
}
