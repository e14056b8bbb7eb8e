//! Draws what fencing by watchdogs or sbd must survive: timers and devices that change, and nodes that fall behind.

use super::{Cluster, Draw, REPAIR};
use std::time::Duration;

pub(super) fn draw(draw: &mut Draw, cluster: &mut Cluster) {
    let Some(timeout) = cluster.watchdog else {
        return shared_disk(draw, cluster);
    };
    if draw.chance(35) {
        timers(draw, cluster);
    }
    if draw.chance(35) {
        device(draw, cluster, timeout);
    }
    for _ in 0..if draw.chance(35) { draw.number(1..=2) } else { 0 } {
        lag(draw, cluster);
    }
}

/// May replace the only power switch of the members with sbd and a shared disk.
pub(super) fn shared_disk(draw: &mut Draw, cluster: &mut Cluster) {
    let mut switches = cluster.configuration.iter_mut().filter(|line| line.contains("fence_dummy params"));
    if let (Some(line), None) = (switches.next(), switches.next())
        && cluster.remotes.is_empty()
        && draw.chance(15)
    {
        *line = line.replace("fence_dummy params", "fence_sbd params devices=/dev/sbd");
        cluster.state(format!("sbd {}", cluster.members.join(" ")));
    }
}

/// The token timeout changes, but one member misses that or gets it alone.
fn timers(draw: &mut Draw, cluster: &mut Cluster) {
    let (member, time) = (draw.one_of(&cluster.members), draw.seconds(25..=80));
    let token = draw.one_of(&[1000, 3000, 5000, 12_000]);
    let others = Vec::from_iter(cluster.members.iter().filter(|it| **it != member).cloned());
    let changed = if others.is_empty() || draw.chance(50) { member.clone() } else { others.join(" ") };
    cluster.at(time, format!("totem token {token} on {changed}"));
    let done = if changed != member || draw.chance(50) {
        cluster.at(time, format!("reload {changed}"));
        time
    } else {
        restart(draw, cluster, &member, time)
    };
    lose(draw, cluster, done);
    let all = cluster.members.join(" ");
    cluster.at(REPAIR, format!("totem token {token} on {all}"));
    cluster.at(REPAIR, format!("reload {all}"));
}

/// A member starts with another watchdog or none, perhaps while a second one is away.
fn device(draw: &mut Draw, cluster: &mut Cluster, timeout: usize) {
    let (member, time) = (draw.one_of(&cluster.members), draw.seconds(30..=70));
    let new = draw.one_of(&[None, Some(2), Some(timeout + 1), Some(4 * timeout)]);
    if let Some(longer) = new.filter(|new| *new > timeout && draw.chance(70)) {
        cluster.at(
            time - Duration::from_secs(2),
            format!("crm configure property stonith-watchdog-timeout={}", 2 * longer),
        );
    }
    cluster.at(time, format!("watchdog {} {member}", new.map_or("none".to_owned(), |it| format!("{it}s"))));
    let done = restart(draw, cluster, &member, time);
    let absent = draw.one_of(&cluster.members);
    if absent != member {
        cluster.at(time - Duration::from_secs(5), format!("{} {absent}", draw.one_of(&["stop", "crash"])));
        cluster.at(done + draw.seconds(10..=40), format!("boot {absent}"));
    }
    lose(draw, cluster, done);
    cluster.at(REPAIR, format!("watchdog {timeout}s {member}"));
    cluster.at(REPAIR, format!("reset {member}"));
}

/// A member falls behind its ring, and the network may fail meanwhile.
fn lag(draw: &mut Draw, cluster: &mut Cluster) {
    let (member, time) = (draw.one_of(&cluster.members), draw.seconds(25..=100));
    let by = draw.one_of(&[1, 3, 8, 20, 45]);
    cluster.at(time, format!("lag {member} by {by}s for {}s", draw.number(1..=30)));
    if draw.chance(70) {
        let (lost, cut) = (draw.one_of(&cluster.members), time + draw.seconds(0..=20) - Duration::from_secs(12));
        cluster.at(cut, format!("cut {lost}"));
        cluster.at(cut + draw.seconds(5..=60), format!("mend {lost}"));
    }
}

/// Returns when the member starts again.
fn restart(draw: &mut Draw, cluster: &mut Cluster, member: &str, time: Duration) -> Duration {
    let boot = time + draw.seconds(1..=15);
    cluster.at(time, format!("{} {member}", draw.one_of(&["stop", "stop", "die", "reset"])));
    cluster.at(boot, format!("boot {member}"));
    boot
}

/// Some time after a change, a member hangs or is cut off for long enough to be fenced.
fn lose(draw: &mut Draw, cluster: &mut Cluster, after: Duration) {
    let (member, time) = (draw.one_of(&cluster.members), after + draw.seconds(0..=25));
    if draw.chance(30) {
        cluster.at(time, format!("pause {member} for 55s"));
    } else {
        cluster.at(time, format!("cut {member}"));
        cluster.at(time + Duration::from_secs(55), format!("mend {member}"));
    }
}
