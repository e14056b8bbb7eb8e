//! What Kubernetes, an operator or a failure does to a fleet.

use super::oracle::{Rule, Stuck};
use super::setup::{PATIENCE, PODS, name};
use super::workload::{Throttled, WRITES};
use super::world::{Exit, World};
use harness_fleet::Fleet;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::time::Duration;
use testnet::{Driver, ms, seconds};

/// How long anything may take. A member that has failed repeatedly is excluded for up to a minute.
const LIMIT: Duration = seconds(100);
const PROBE_INTERVAL: Duration = ms(50);
/// The map of large values.
const BALLAST: &str = "ballast";

type Done = Result<(), Stuck>;

/// Waiting and checking.
impl World {
    fn until<T>(&mut self, what: impl Display, mut found: impl FnMut(&mut World) -> Option<T>) -> Result<T, Stuck> {
        let end = self.net.now + LIMIT;
        self.run(Duration::ZERO);
        while self.net.now < end {
            if let Some(found) = found(self) {
                return Ok(found);
            }
            self.run(PROBE_INTERVAL);
        }
        Err(self.stuck(format!("waited {LIMIT:?} for {what}")))
    }

    fn stuck(&self, why: String) -> Stuck {
        self.oracle().report(Rule::Completes, why + &self.describe())
    }

    /// Makes a call that must succeed.
    pub(super) fn call<T, E, F>(&mut self, pod: usize, what: &str, call: impl FnOnce(Fleet) -> F) -> Result<T, Stuck>
    where
        T: Send,
        E: Send + Display,
        F: Future<Output = Result<T, E>> + Send + 'static,
    {
        let (mut result, what) = (self.spawn(pod, call), format!("{what} on {}", name(pod)));
        self.until(&what, |_| result.try_recv().ok())?.map_err(|error| self.stuck(format!("{what}: {error}")))
    }

    fn is_ready(&mut self, pod: usize) -> bool {
        let mut probe = self.spawn(pod, |fleet| async move { fleet.health().await.ready });
        self.drain(pod);
        probe.try_recv() == Ok(true)
    }

    /// Waits until all members are ready. In a planned operation they are bystanders from then on.
    pub(super) fn await_ready(&mut self) -> Done {
        let members = self.members();
        self.until("all members to be ready", |world| members.iter().all(|&pod| world.is_ready(pod)).then_some(()))?;
        self.is_bootstrapped = true;
        if self.is_planned {
            members.into_iter().for_each(|pod| _ = self.oracle().bystanders.entry(pod).or_insert(self.net.now));
        }
        Ok(())
    }

    fn await_holders(&mut self) -> Done {
        (0..self.locks).try_for_each(|lock| self.holder(lock).map(drop))
    }

    /// Waits until a lock has a holder.
    pub(super) fn holder(&mut self, lock: usize) -> Result<usize, Stuck> {
        self.until(format!("a holder of lock {lock}"), |world| world.oracle().holder(lock))
    }

    pub(super) fn members_except(&self, pod: usize) -> Vec<usize> {
        self.members().into_iter().filter(|&other| other != pod).collect()
    }

    pub(super) fn begin(&mut self, operation: &'static str) {
        self.oracle().operation = operation;
        self.oracle().note(operation);
    }

    /// Runs an operation on a healthy fleet that only the pods which it stops, pauses or removes may notice.
    pub(super) fn planned(&mut self, name: &'static str, operation: impl FnOnce(&mut World) -> Done) -> Done {
        self.begin(name);
        self.is_planned = true;
        self.oracle().write_limit = Duration::ZERO;
        self.extend_write_limit();
        self.await_ready()?;
        operation(self)?;
        self.await_ready()?;
        self.await_holders()?;
        let aftermath = self.oracle().write_limit;
        self.run(aftermath);
        self.is_planned = false;
        self.oracle().bystanders.clear();
        Ok(())
    }

    /// A write may wait until a silent member is excluded and the others have formed a ring.
    fn extend_write_limit(&mut self) {
        let mut oracle = self.oracle();
        oracle.write_limit = oracle.write_limit.max(self.setup.suspect_after * 3 + seconds(1));
    }

    /// Ends all faults, starts the missing members, and waits until the fleet is healthy.
    pub(super) fn repair(&mut self) -> Done {
        self.note("everything works");
        self.net.heal();
        for pod in 0..PODS {
            self.repair_disk(pod);
            self.dns().freeze(pod, Duration::ZERO);
        }
        for pod in self.members() {
            if self.pods[pod].process.is_none() {
                self.start(pod)?;
            }
            (0..self.locks).for_each(|lock| self.compete(pod, lock));
        }
        // Members are ready until they have noticed a fault, so each has to prove that it reaches the others.
        let members = self.members();
        self.await_ready()?;
        for &pod in &members {
            let count = members.len();
            self.call(pod, "a write with all members", |fleet| async move {
                while fleet.view().members.len() < count || fleet.map("probe").put("", "").await.is_err() {
                    tokio::time::sleep(PROBE_INTERVAL).await;
                }
                Ok::<_, String>(())
            })?;
        }
        self.await_holders()
    }

    pub(super) fn bootstrap(&mut self) -> Done {
        self.begin("bootstrap");
        self.repair()
    }

    /// Idles until the links have their shortest timeouts, as in a fleet that has run for long.
    pub(super) fn warm_up(&mut self) -> Done {
        self.planned("warm-up", |world| {
            world.run(seconds(10));
            Ok(())
        })
    }

    /// Repairs everything, and checks that each member has every acknowledged write.
    pub(super) fn finish(&mut self) -> Done {
        self.repair()?;
        self.planned("idle", |_| Ok(()))?;
        let acknowledged = self.oracle().acknowledged.clone();
        for pod in self.members() {
            let entries = self.call(pod, "a current read", |fleet| async move {
                Ok::<_, harness_fleet::RequestError>(fleet.map(WRITES).current().await?.entries("").await?)
            })?;
            let keys: BTreeSet<_> = entries.iter().map(|(key, _)| String::from_utf8_lossy(key).into_owned()).collect();
            let lost: Vec<_> = acknowledged.difference(&keys).collect();
            if !lost.is_empty() {
                self.oracle().report(Rule::WritesStay, format!("{} lacks {lost:?}", name(pod)));
            }
        }
        Ok(())
    }
}

/// Planned operations.
impl World {
    /// Ends processes and frees their addresses.
    pub(super) fn delete(&mut self, pods: &[usize], exit: Exit) {
        self.stop(pods, exit);
        pods.iter().for_each(|&pod| self.dns().records[pod] = None);
    }

    /// Replaces one pod after another, each when all members are ready.
    pub(super) fn roll_out(&mut self, order: &[usize], downtime: Duration) -> Done {
        for &pod in order {
            self.delete(&[pod], Exit::Leaves);
            self.run(downtime);
            self.start(pod)?;
            self.await_ready()?;
        }
        Ok(())
    }

    /// Changes the timing of the processes that start from now on.
    pub(super) fn set_timing(&mut self, suspect_after: Duration, lease_factor: Option<u32>) {
        self.note(format_args!("new processes get suspect_after {suspect_after:?}, lease factor {lease_factor:?}"));
        (self.setup.suspect_after, self.setup.lease_factor) = (suspect_after, lease_factor);
        self.extend_write_limit();
    }

    /// Changes `replicas` and the voters of a StatefulSet together. Kubernetes first adds or deletes pods, and replaces
    /// the others when all are ready, from the highest ordinal down.
    pub(super) fn scale(&mut self, replicas: usize, downtime: Duration) -> Done {
        let before = self.setup.members.len();
        self.note(format_args!("replicas: {before} to {replicas}"));
        self.delete(&Vec::from_iter(replicas..before), Exit::Leaves);
        self.setup.members = (0..replicas).collect();
        for pod in before..replicas {
            self.start(pod)?;
        }
        self.await_ready()?;
        self.roll_out(&Vec::from_iter((0..before.min(replicas)).rev()), downtime)
    }

    pub(super) fn add_member(&mut self, caller: usize, pod: usize) -> Done {
        self.note(format_args!("{} calls add_member({})", name(caller), name(pod)));
        self.schedule(pod);
        let at = self.setup.endpoint(pod);
        self.call(caller, "add_member", |fleet| async move { fleet.add_member(name(pod), at).await })?;
        self.setup.members.insert(pod);
        self.start(pod)
    }

    /// Removes a member. Its program goes on until the others have taken over, and then its volume is deleted.
    pub(super) fn remove_member(&mut self, caller: usize, pod: usize) -> Done {
        self.note(format_args!("{} calls remove_member({})", name(caller), name(pod)));
        self.oracle().bystanders.remove(&pod);
        self.call(caller, "remove_member", |fleet| async move { fleet.remove_member(&name(pod)).await })?;
        self.setup.members.remove(&pod);
        let has_moved = |world: &World, lock| world.oracle().holder(lock).is_some_and(|holder| holder != pod);
        self.until("other holders", |world| (0..world.locks).all(|lock| has_moved(world, lock)).then_some(()))?;
        self.delete(&[pod], Exit::Leaves);
        self.pods[pod].directory.remove();
        Ok(())
    }
}

/// Faults.
impl World {
    pub(super) fn freeze_resolver(&mut self, pod: usize, length: Duration) {
        self.note(format_args!("the resolver of {} keeps its answers for {length:?}", name(pod)));
        self.dns().freeze(pod, self.net.now + length);
    }

    pub(super) fn pause(&mut self, pod: usize, length: Duration) {
        self.note(format_args!("{} is paused for {length:?}", name(pod)));
        self.oracle().bystanders.remove(&pod);
        self.net.pause(pod, length);
        // Until it has noticed the pause, it would pass for ready.
        self.run(length + self.setup.suspect_after * 4);
    }

    pub(super) fn cut_off(&mut self, pods: &[usize]) {
        self.note(format_args!("the pods {pods:?} are cut off from the others"));
        self.net.partition(|pod| pods.contains(&pod));
    }

    pub(super) fn stall_disk(&mut self, pod: usize) {
        self.note(format_args!("the disk of {} stalls", name(pod)));
        self.pods[pod].is_stalled = true;
    }

    pub(super) fn fill_disk(&mut self, pod: usize) {
        self.note(format_args!("the disk of {} is full", name(pod)));
        self.pods[pod].volume.full = true;
    }

    pub(super) fn repair_disk(&mut self, pod: usize) {
        if std::mem::take(&mut self.pods[pod].is_stalled) | std::mem::take(&mut self.pods[pod].volume.full) {
            self.note(format_args!("the disk of {} works", name(pod)));
        }
    }
}

/// Load.
impl World {
    /// Lets a pod ask for a new lock. The others do so when they start, or after the repair.
    pub(super) fn new_lock(&mut self, pod: usize) {
        self.note(format_args!("{} asks for lock {}", name(pod), self.locks));
        self.compete(pod, self.locks);
        self.locks += 1;
    }

    pub(super) fn hand_over(&mut self, pod: usize) {
        self.note(format_args!("{} hands over", name(pod)));
        self.process(pod).program.hand_over.notify_waiters();
    }

    /// Overwrites one entry, and deletes it.
    pub(super) fn overwrite(&mut self, pod: usize, bytes: usize, times: usize) -> Done {
        self.note(format_args!("{} writes {bytes} bytes to one key {times} times", name(pod)));
        self.call(pod, "overwriting", |fleet| async move {
            for _ in 0..times {
                fleet.map(BALLAST).put("0", vec![1; bytes]).await?;
            }
            fleet.map(BALLAST).delete("0").await.map(drop)
        })
    }

    /// Fills a part of the volumes with data, restarts all members at once, and deletes the data.
    pub(super) fn restart_with_data(&mut self, pod: usize, percent: usize, exit: Exit) -> Done {
        self.begin("restart on filled volumes");
        self.note(format_args!("{} fills {percent} % of the volumes", name(pod)));
        let bytes = self.setup.capacity.expect("the volumes are small") / 100;
        let written = self.call(pod, "filling", |fleet| async move {
            let (map, mut count) = (fleet.map(BALLAST), 0);
            // A fleet may refuse data that would leave it too little space.
            while count < percent && map.put(count.to_string(), vec![1; bytes]).await.is_ok() {
                count += 1;
            }
            Ok::<_, String>(count)
        })?;
        self.delete(&self.members(), exit);
        self.members().into_iter().try_for_each(|pod| self.start(pod))?;
        self.await_holders()?;
        self.await_ready()?;
        self.call(pod, "deleting", |fleet| async move {
            for key in 0..written {
                fleet.map(BALLAST).delete(key.to_string()).await?;
            }
            Ok::<_, harness_fleet::NotDone>(())
        })?;
        self.repair()
    }

    /// Sends more commands than a slow member applies within the request timeout, and then one from that member.
    pub(super) fn outpace(&mut self, fast: usize, slow: usize, commands: u32) -> Done {
        self.begin("slow state");
        let (cost, state) = (PATIENCE * 3 / 2 / commands, format!("state {}", self.net.now.as_millis()));
        self.note(format_args!("{} sends {commands} commands, which take {} {cost:?} each", name(fast), name(slow)));
        let mut register = |pod, cost, state| {
            self.call(pod, "registering", |fleet| async move { fleet.replicated_async(state, Throttled(cost)).await })
        };
        let (sender, lagging) = (register(fast, Duration::ZERO, state.clone())?, register(slow, cost, state)?);
        self.call(fast, "commands", |_| async move {
            for _ in 0..commands {
                sender.command("").await?;
            }
            Ok::<_, harness_fleet::NotDone>(())
        })?;
        let mut outcome = self.spawn(slow, |_| async move { lagging.command("").await });
        self.run(PATIENCE + seconds(1));
        if outcome.try_recv().is_err() && self.is_ready(slow) {
            self.oracle().report(Rule::ReadyMeansServing, format!("{} is ready, and its command hangs", name(slow)));
        }
        self.repair()
    }
}
