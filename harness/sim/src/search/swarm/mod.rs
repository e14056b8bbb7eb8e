//! Swarm testing: a seed draws the cluster, its operators, and which kinds of fault there are at all.
//!
//! The result is the text of a scenario, so it can be recorded, shrunk and edited like any other. `docs/testing.md`
//! lists what is not drawn, and why.

mod faults;
mod fencing;
mod operators;
mod planned;
mod rare;
mod resources;
mod ring;
mod slow;
mod watchdogs;

use crate::scenario::Script;
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::ops::RangeInclusive;
use std::time::Duration;

/// When the last fault or action of an operator begins.
const LAST_FAULT: Duration = Duration::from_secs(120);
/// When everything is repaired. [`Faults::plan`](crate::Faults::plan) does that a minute after the last fault.
const REPAIR: Duration = Duration::from_secs(180);

impl Script {
    /// A whole scenario drawn from a seed: 1 to 9 members with their transport, quorum and fencing, resources of every
    /// kind, faults, and operators. Everything is repaired in the end, and then the cluster has to settle.
    ///
    /// Another release may draw another scenario from the same seed: [write](Self::write) one that is to be kept.
    ///
    /// ```
    /// # mod harness { pub use harness_sim as sim; }
    /// use harness::sim::{RunOptions, scenario::Script};
    ///
    /// let script = Script::swarm(7);
    /// let outcome = script.run(7, &RunOptions::default())?;
    /// assert!(outcome.is_ok(), "{}", script.minimize(7, 300).write());
    /// # Ok::<(), harness_sim::BuildError>(())
    /// ```
    pub fn swarm(seed: u64) -> Script {
        let mut draw = Draw(ChaCha8Rng::seed_from_u64(seed ^ 0x5a4a_2300_0000_0000));
        let mut cluster = Cluster::default();
        ring::draw(&mut draw, &mut cluster);
        resources::draw(&mut draw, &mut cluster);
        fencing::draw(&mut draw, &mut cluster);
        operators::draw(&mut draw, &mut cluster);
        faults::draw(&mut draw, &mut cluster);
        slow::draw(&mut draw, &mut cluster);
        rare::draw(&mut draw, &mut cluster);
        watchdogs::draw(&mut draw, &mut cluster);
        cluster.unblock();
        cluster.power_on();
        let text = cluster.write(seed);
        let script = Script::read(&text).unwrap_or_else(|error| panic!("a drawn scenario is wrong at {error}\n{text}"));
        Script { refusals_fail: true, with_oracles: true, ..script }
    }
}

/// The source of all choices.
struct Draw(ChaCha8Rng);

impl Draw {
    fn chance(&mut self, percent: u32) -> bool {
        self.0.random_ratio(percent, 100)
    }

    fn number(&mut self, range: RangeInclusive<usize>) -> usize {
        self.0.random_range(range)
    }

    fn one_of<T: Clone>(&mut self, choices: &[T]) -> T {
        choices.choose(&mut self.0).expect("there is a choice").clone()
    }

    /// Each of the words with this chance, each after a space.
    fn some_of(&mut self, percent: u32, words: &[&str]) -> String {
        words.iter().filter(|_| self.chance(percent)).flat_map(|word| [" ", word]).collect()
    }

    /// A time at which the cluster has started, and faults may still begin.
    fn time(&mut self) -> Duration {
        self.seconds(25..=LAST_FAULT.as_secs())
    }

    fn seconds(&mut self, range: RangeInclusive<u64>) -> Duration {
        Duration::from_millis(self.0.random_range(range.start() * 1000..=range.end() * 1000))
    }
}

/// What was drawn so far.
#[derive(Default)]
struct Cluster {
    members: Vec<String>,
    remotes: Vec<String>,
    guests: Vec<String>,
    links: u8,
    has_arbiter: bool,
    /// Whether the quorum options let two partitions act at once, so that only a fence device protects.
    has_two_quorums: bool,
    /// Whether it has `last_man_standing`.
    has_shrinking_quorum: bool,
    /// The watchdogs' timeout in seconds, if the cluster relies on them.
    watchdog: Option<usize>,
    has_supervisors: bool,
    has_utilization: bool,
    has_ticket: bool,
    /// The resources at the top of the first configuration.
    resources: Vec<resources::Resource>,
    /// Everything that an agent runs, also if it is configured later.
    primitives: Vec<String>,
    fence_devices: Vec<String>,
    statements: Vec<String>,
    configuration: Vec<String>,
    events: Vec<(Duration, String)>,
}

impl Cluster {
    fn state(&mut self, statement: impl Into<String>) {
        self.statements.push(statement.into());
    }

    fn configure(&mut self, line: impl Into<String>) {
        self.configuration.push(line.into());
    }

    fn at(&mut self, time: Duration, event: impl Into<String>) {
        self.events.push((time, event.into()));
    }

    /// Members, remote hosts and guests.
    fn hosts(&self) -> Vec<String> {
        self.members.iter().chain(&self.remotes).chain(&self.guests).cloned().collect()
    }

    /// A dead service with `on-fail=block` waits for an operator. With a `failure-timeout` it is checked again and
    /// again until then, so the cluster could not become idle.
    fn unblock(&mut self) {
        let texts = self.configuration.iter().chain(self.events.iter().map(|(_, event)| event));
        let lines = texts.flat_map(|text| text.lines());
        let rechecked = lines.filter(|line| line.contains("on-fail=block") && line.contains("failure-timeout"));
        let ids = rechecked.filter_map(|line| line.split_whitespace().nth(1));
        for refresh in ids.map(|id| format!("crm resource refresh {id}")).collect::<Vec<_>>() {
            self.at(REPAIR, refresh);
        }
    }

    /// A lost ticket with `loss-policy=fence` fences every node that runs its resource, and that can wait until
    /// fencing is repaired. With `stonith-action=off` no member may be left, so an operator switches them on again.
    fn power_on(&mut self) {
        let has = |option| self.configuration.iter().any(|line| line.contains(option));
        let is_lost = self.events.iter().any(|(_, it)| it.contains("ticket revoke") || it.contains("ticket standby"));
        if is_lost && has("loss-policy=fence") && has("stonith-action=off") {
            for member in self.members.clone() {
                self.at(REPAIR + Duration::from_secs(120), format!("boot {member}"));
            }
            // The members may fence these only now.
            for remote in self.remotes.clone() {
                self.at(REPAIR + Duration::from_secs(180), format!("boot {remote}"));
            }
        }
    }

    fn write(mut self, seed: u64) -> String {
        self.events.sort_by_key(|(time, _)| *time);
        let mut lines = vec![format!("title A drawn cluster\nseed {seed}\nnodes {}", self.members.join(" "))];
        lines.append(&mut self.statements);
        lines.extend([block(&self.configuration), "settles".to_owned()]);
        lines.extend(self.events.iter().map(|(time, event)| format!("at {}ms {event}", time.as_millis())));
        lines.join("\n")
    }
}

fn block(configuration: &[String]) -> String {
    format!("configure {{\n  {}\n}}", configuration.join("\n  "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_that_ci_runs_have_every_feature() {
        let scripts: Vec<Script> = (0..400).map(Script::swarm).collect();
        assert_eq!(scripts[5], Script::swarm(5));
        for members in 1..=9 {
            assert!(scripts.iter().any(|script| script.scenario.nodes.len() == members), "{members} members");
        }
        let all: String = scripts.iter().map(Script::write).collect();
        let features = "transport udp,link_mode,crypto_model,crypto_cipher,sequence,two_node,wait_for_all,\
            auto_tie_breaker,last_man_standing,allow_downscale,ffsplit,algorithm lms,arbiter down,fencing_topology,\
            stonith-watchdog-timeout,sigkill,bundle,rsc_ticket,utilization,globally-unique,remote-node,\
            resource cleanup,resource refresh,configure delete,push cib,suspend,promote takes,timeout-retries,\
            concurrent-transitions,model detailed, delay=,fence_scsi,clearstate,resource-discovery,requires=,\
            record-pending,start-delay,order in-sequence,primitive unmonitored,erase n,fence_sbd,reload n,watchdog none,\
            lag n";
        for feature in features.split(',') {
            assert!(all.contains(feature), "{feature}");
        }
    }
}
