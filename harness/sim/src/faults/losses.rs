//! One machine after the other is lost, and comes back before the next one goes.

use crate::Builder;
use crate::scenario::{At, Event};
use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use std::time::Duration;

/// The least time that a cluster gets to start, to do without a machine, and to take it back.
const PAUSE: Duration = Duration::from_secs(40);
/// How much longer than any allowed outage a machine stays away, so that its return cannot mask a failed recovery.
const MARGIN: Duration = Duration::from_secs(10);
/// A loss comes up to this much later, so that it meets the timers of the cluster in any phase.
const SPREAD_MS: u64 = 20_000;

impl Builder {
    /// Every node is lost twice in each run, once by losing its power and once by losing its network. The order and the
    /// moments are drawn from the seed.
    ///
    /// A lost node stays out of reach for 40 seconds, even if fencing reboots it, and always for longer than
    /// [`back_within`](Self::back_within) allows. Then it returns, and the cluster has as long again before the next
    /// loss. For faults that overlap, see [`faults`](Self::faults).
    #[must_use]
    pub fn one_loss_at_a_time(mut self) -> Self {
        self.single_losses = true;
        self
    }

    /// The events of each loss, up to the return of its node.
    pub(crate) fn losses(&self, seed: u64) -> Vec<Vec<At<Event>>> {
        if !self.single_losses {
            return Vec::new();
        }
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let pause = PAUSE.max(self.allowed_outage + MARGIN);
        let (mut losses, mut back) = (Vec::new(), Duration::ZERO);
        // One round for each kind of loss, so that each kind hits a service wherever it has moved.
        for loses_power in [true, false] {
            let mut nodes = self.script.scenario.nodes.clone();
            nodes.shuffle(&mut rng);
            for node in nodes {
                let gone = back + pause + Duration::from_millis(rng.random_range(0..SPREAD_MS));
                back = gone + pause;
                let others = self.script.scenario.nodes.iter().filter(|other| **other != node).cloned().collect();
                let crash = loses_power.then(|| (gone, Event::Crash(node.clone())));
                let away = [
                    (gone, Event::Partition(vec![vec![node.clone()], others])),
                    (back, Event::Heal),
                    (back, Event::Boot(node)),
                ];
                losses.push(crash.into_iter().chain(away).map(|(time, what)| At { time, what, line: 0 }).collect());
            }
        }
        losses
    }
}
