//! The event loop.

use crate::{Alarms, Network};
use std::time::Duration;

/// How many datagrams the socket of a paused node holds.
const MAX_BACKLOG: usize = 500;
/// More steps at one instant count as an endless loop.
const MAX_STEPS_AT_ONCE: u32 = 100_000;

/// Connects state machines to a [`Network`]. Its methods are also called for nodes that are down.
///
/// During a run, nodes may affect each other only through the network. Between runs, a test may change anything.
pub trait Driver {
    /// A datagram, or another input that takes time.
    type Input;

    /// The network between the nodes.
    fn net(&mut self) -> &mut Network<Self::Input>;

    /// The virtual time of a node's next timer.
    fn poll_timeout(&self, node: usize) -> Option<Duration>;

    /// Fires the timers of a node.
    fn handle_timeout(&mut self, node: usize);

    /// Passes an input to a node.
    fn handle_input(&mut self, node: usize, input: Self::Input);

    /// Carries out all outputs of a node.
    fn drain(&mut self, node: usize);

    /// Checks invariants after each input and each timeout.
    fn after_step(&mut self) {}

    /// The state of the nodes, for failure messages.
    fn describe(&self) -> String {
        String::new()
    }

    /// Passes on what arrived during a pause. A driver that pauses nodes calls this in `handle_timeout`.
    fn handle_backlog(&mut self, node: usize) {
        for input in std::mem::take(&mut self.net().backlog[node]) {
            self.handle_input(node, input);
            self.drain(node);
        }
    }

    /// Lets time pass. At one instant inputs come first, and then timers in the order of the nodes.
    fn run(&mut self, length: Duration) {
        let (end, nodes) = (self.net().now + length, self.net().paths.len());
        let (mut alarms, mut steps_at_once) = (Alarms::new(nodes), 0);
        (0..nodes).for_each(|node| alarms.set(node, drain_and_poll(self, node)));
        loop {
            let net = self.net();
            let next = [net.queue.next_time().map(|at| (at, None)), alarms.first().map(|(at, node)| (at, Some(node)))];
            let Some((at, timer)) = next.into_iter().flatten().min().filter(|(at, _)| *at <= end) else { break };
            steps_at_once = if at > net.now { 0 } else { steps_at_once + 1 };
            net.now = net.now.max(at);
            if steps_at_once > MAX_STEPS_AT_ONCE {
                fail(self, "time stands still");
            }
            let node = timer.inspect(|&node| self.handle_timeout(node)).unwrap_or_else(|| deliver_next(self));
            alarms.set(node, drain_and_poll(self, node));
            if timer.is_some() && self.net().spurious_wakeups {
                for other in (0..nodes).filter(|&other| other != node) {
                    if self.poll_timeout(other).is_some() && !self.net().is_paused(other) {
                        self.handle_timeout(other);
                        alarms.set(other, drain_and_poll(self, other));
                    }
                }
            }
            self.after_step();
        }
        self.net().now = end;
    }

    /// Runs until `end`, unless that time has passed.
    fn run_until(&mut self, end: Duration) {
        let now = self.net().now;
        self.run(end.saturating_sub(now));
    }

    /// Runs until `done`, which is tested every `interval`, and returns how long that took. Panics after `limit`.
    #[track_caller]
    fn wait_for(&mut self, what: &str, interval: Duration, limit: Duration, done: impl Fn(&Self) -> bool) -> Duration {
        let mut waited = Duration::ZERO;
        while !done(self) {
            if waited >= limit {
                fail(self, &format!("timed out after {limit:?} waiting for {what}"));
            }
            self.run(interval);
            waited += interval;
        }
        waited
    }
}

fn drain_and_poll(driver: &mut (impl Driver + ?Sized), node: usize) -> Option<Duration> {
    driver.drain(node);
    Some(driver.poll_timeout(node)?.max(driver.net().paused_until[node]))
}

/// Returns the receiver.
fn deliver_next(driver: &mut (impl Driver + ?Sized)) -> usize {
    let net = driver.net();
    let (node, input) = net.queue.pop().expect("an input is due");
    if !net.is_paused(node) {
        driver.handle_input(node, input);
    } else if net.backlog[node].len() < MAX_BACKLOG {
        net.backlog[node].push(input);
    }
    node
}

#[track_caller]
fn fail(driver: &mut (impl Driver + ?Sized), what: &str) -> ! {
    let state = driver.describe();
    driver.net().fail(format_args!("{what}\n{state}"))
}
