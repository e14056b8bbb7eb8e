//! Draws slow agents, and failures while they run, so that transitions overlap.

use super::{Cluster, Draw};
use std::time::Duration;

pub(super) fn draw(draw: &mut Draw, cluster: &mut Cluster) {
    if draw.chance(5) {
        cluster.configure("property sequential: concurrent-transitions=false");
    }
    if cluster.resources.len() == 1 {
        let retries = draw.some_of(30, &["timeout-retries=1"]);
        cluster.configure(format!("primitive other ocf:pacemaker:Dummy op monitor interval=5s{retries}"));
        cluster.primitives.push("other".to_owned());
    }
    for _ in 0..draw.number(1..=2) {
        let (slow, time) = (draw.one_of(&cluster.primitives), draw.time());
        // These also meet the other faults. They stay below the default timeout of 20 s.
        let from = draw.one_of(&[Duration::from_secs(1), time, time]);
        for action in ["start", "stop", "promote", "demote", "migrate_to", "migrate_from"] {
            if draw.chance(60) {
                let (seconds, times) = (draw.number(4..=16), draw.number(1..=3));
                cluster.at(from, format!("agent {slow} {action} takes {seconds}s {times} times"));
            }
        }
        kill(draw, cluster, time, &slow);
        let (victim, delay) = (draw.one_of(&cluster.primitives), draw.seconds(0..=15));
        kill(draw, cluster, time + delay, &victim);
    }
}

/// Kills a service on some hosts. Most services start on the first ones.
fn kill(draw: &mut Draw, cluster: &mut Cluster, time: Duration, primitive: &str) {
    for (at, host) in cluster.hosts().iter().enumerate() {
        if draw.chance(if at < 4 { 70 } else { 20 }) {
            cluster.at(time, format!("kill {primitive} on {host}"));
        }
    }
}
