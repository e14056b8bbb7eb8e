//! Draws a long sequence of planned operations on a common cluster.
//!
//! Operations overlap: each leaves the command that undoes it for later. A command may be refused, for lack of quorum
//! for example. The checkers therefore rely on nothing that the generator believes.

mod cluster;
mod operations;

use super::{Cluster, Draw, watchdogs};
use crate::scenario::Script;
use cluster::Service;
use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;
use std::time::Duration;

impl Script {
    /// A sequence of planned operations drawn from a seed, on a cluster of two or three members: maintenance, restarts,
    /// moves, and changes of resources and members. Most sequences have no fault, and the others up to three.
    ///
    /// Another release may draw another scenario from the same seed: [write](Self::write) one that is to be kept.
    pub fn planned(seed: u64) -> Script {
        let mut draw = Draw(ChaCha8Rng::seed_from_u64(seed ^ 0x91a2_2ed0_0000_0000));
        let (cluster, service) = cluster::draw(&mut draw);
        let faults = if draw.chance(60) { 0 } else { draw.number(1..=3) };
        let (now, configured) = (Duration::from_secs(30), Configured::default());
        let mut sequence = Sequence {
            draw,
            cluster,
            service,
            now,
            faults,
            configured,
            saved: None,
            repairs: Vec::new(),
            hides_services: false,
            is_interrupted: false,
        };
        sequence.draw_all();
        sequence.vary_fencing();
        let text = sequence.cluster.write(seed);
        Script::read(&text).unwrap_or_else(|error| panic!("a drawn scenario is wrong at {error}\n{text}"))
    }
}

/// How commands have changed the configuration, if all were accepted.
#[derive(Clone, Default)]
struct Configured {
    /// The number in the id of the main service.
    name: usize,
    /// The group or clone that the main service was put in.
    parent: Option<&'static str>,
    /// The commands that are still to be given.
    undo: Vec<String>,
    /// Those that were given while a machine was away, and may have been refused.
    uncertain: Vec<String>,
}

struct Sequence {
    draw: Draw,
    cluster: Cluster,
    service: Service,
    now: Duration,
    /// How many more faults there may be.
    faults: usize,
    configured: Configured,
    saved: Option<Configured>,
    /// The events that bring machines back, or repair something.
    repairs: Vec<String>,
    /// Whether the status may lack a running service, so that only the ownership record can prevent a second start.
    hides_services: bool,
    /// Whether a machine has been away since everything was last undone.
    is_interrupted: bool,
}

impl Sequence {
    fn draw_all(&mut self) {
        if self.service == Service::UniqueDatabase {
            self.in_maintenance(true, |it| it.give("crm resource meta set set globally-unique false"));
        }
        let operations = operations::subset(&mut self.draw);
        for _ in 0..self.draw.number(8..=14) {
            if self.faults > 0 && self.draw.chance(20) {
                self.fault();
            } else if !(self.draw.chance(35) && self.undo_one()) {
                self.draw.one_of(&operations)(self);
            }
            self.pause();
        }
        // Long enough for an outage to show before the repairs.
        self.wait(100);
        self.undo_all();
        if !self.hides_services {
            self.cluster.state("refusals fail");
        }
    }

    /// With watchdogs, timers and devices change at any time of the sequence. Otherwise it may have sbd.
    fn vary_fencing(&mut self) {
        let Sequence { draw, cluster, now, .. } = self;
        let Some(timeout) = cluster.watchdog else { return watchdogs::shared_disk(draw, cluster) };
        let (all, times) = (cluster.members.join(" "), 30..=now.as_secs());
        for _ in 0..draw.number(0..=2) {
            let time = draw.seconds(times.clone());
            cluster.at(time, format!("totem token {} on {all}", draw.one_of(&[1500, 3000, 5000])));
            // Otherwise each member gets the new timeout at its next start.
            if draw.chance(70) {
                cluster.at(time, format!("reload {all}"));
            }
        }
        for _ in 0..draw.number(0..=2) {
            let event = format!("watchdog {}s {}", draw.number(3..=timeout), draw.one_of(&cluster.members));
            cluster.at(draw.seconds(times.clone()), event);
        }
    }

    fn id(&self) -> String {
        if self.configured.name == 0 { "app".to_owned() } else { format!("app{}", self.configured.name) }
    }

    fn top(&self) -> &'static str {
        if self.service.is_promotable() { "set" } else { self.configured.parent.unwrap_or("APP") }
    }

    /// Adds an event. `APP` is the current id of the main service, and `TOP` that of its top-level resource.
    fn give(&mut self, event: &str) {
        self.cluster.at(self.now, event.replace("TOP", self.top()).replace("APP", &self.id()));
        self.now += Duration::from_millis(1);
    }

    fn wait(&mut self, seconds: u64) {
        self.now += Duration::from_secs(seconds);
    }

    /// The time between two commands: of a script, of somebody who types, or of somebody who waits for the result.
    fn pause(&mut self) {
        self.now += Duration::from_millis(self.draw.one_of(&[100, 1000, 2000, 8000, 8000, 15_000, 15_000, 60_000]));
    }

    fn member(&mut self) -> String {
        // The main service prefers the first.
        if self.draw.chance(25) { "n1".to_owned() } else { self.draw.one_of(&self.cluster.members) }
    }

    /// Changes the configuration until later.
    fn change(&mut self, command: &str, undo: &str) {
        let undo = undo.replace("TOP", self.top());
        if !self.configured.undo.contains(&undo) {
            self.configured.undo.push(undo);
        }
        self.give(command);
    }

    /// Takes a machine or a part of the network away until later.
    fn interrupt(&mut self, event: &str, repair: String) {
        self.is_interrupted = true;
        if !self.repairs.contains(&repair) {
            self.repairs.push(repair);
        }
        self.give(event);
    }

    /// Returns whether there was anything to undo.
    fn undo_one(&mut self) -> bool {
        let repairs = self.configured.undo.is_empty() || (!self.repairs.is_empty() && self.draw.chance(60));
        let open = if repairs { &mut self.repairs } else { &mut self.configured.undo };
        let Some(last) = open.len().checked_sub(1) else { return false };
        let event = open.remove(self.draw.number(0..=last));
        self.give(&event);
        if !repairs && self.is_interrupted {
            self.configured.uncertain.push(event);
        }
        true
    }

    fn undo_all(&mut self) {
        let repairs = std::mem::take(&mut self.repairs);
        repairs.iter().for_each(|event| self.give(event));
        // A shutdown or fencing may still have been under way.
        for _ in 0..if std::mem::take(&mut self.is_interrupted) { 2 } else { 0 } {
            self.wait(25);
            self.cluster.members.clone().iter().for_each(|member| self.give(&format!("boot {member}")));
        }
        self.wait(5);
        self.configured.undo.append(&mut self.configured.uncertain);
        while self.undo_one() {
            self.wait(2);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_that_ci_runs_have_every_feature() {
        assert_eq!(Script::planned(5), Script::planned(5));
        let all: String = (0..150).map(|seed| Script::planned(seed).write()).collect();
        let features = "two_node,ffsplit,fence_scsi,fence_dummy,watchdog-timeout,remote far,guest  far,systemd:,\
            allow-migrate,globally-unique false,maintenance-mode,node maintenance,resource maintenance,unmanage,\
            push cib,rename,configure clone,configure group,node delete,add n,relocate,uninstall,sigkill,arbiter down,\
            fence_sbd,reload n,watchdog 3s";
        for feature in features.split(',') {
            assert!(all.contains(feature), "{feature}");
        }
    }
}
