//! Draws the detailed model, and options and events that few clusters have.

use super::{Cluster, Draw};
use std::time::Duration;

pub(super) fn draw(draw: &mut Draw, cluster: &mut Cluster) {
    let is_detailed = draw.chance(50);
    if is_detailed {
        cluster.state("model detailed");
        if draw.chance(20) {
            storage_fencing(cluster);
        }
    }
    for kind in [slow_fencing, confirmation, discovery, requires, unrecorded, set, unmonitored, erase] {
        if draw.chance(7) {
            kind(draw, cluster);
        }
    }
    // Only the detailed model records the inventories, as real nodes do. Nothing else shows a restarted process a
    // service that a crash or a shutdown in maintenance has left running, if it is deleted or not probed there.
    let has = |start: &str| cluster.events.iter().any(|(_, event)| event.starts_with(start));
    let is_hidden =
        has("crm configure delete ") || cluster.configuration.iter().any(|it| it.contains("resource-discovery"));
    if !is_detailed && (has("die ") || has("stop ")) && is_hidden {
        cluster.state("model detailed");
    }
    if is_detailed && draw.chance(if cluster.hosts().len() > cluster.members.len() { 25 } else { 6 }) {
        loss_of_all_processes(draw, cluster);
    }
}

/// The status is lost while services run on, also those of remote hosts and guests.
fn loss_of_all_processes(draw: &mut Draw, cluster: &mut Cluster) {
    let time = draw.seconds(25..=90);
    for member in cluster.members.clone() {
        cluster.at(time, format!("die {member}"));
        cluster.at(time + draw.seconds(1..=15), format!("boot {member}"));
    }
}

/// Replaces a single power switch. Only members can be unfenced, and none can remove its own key.
fn storage_fencing(cluster: &mut Cluster) {
    let mut texts = cluster.configuration.iter().chain(cluster.events.iter().map(|(_, event)| event));
    let is_unfit = texts.any(|text| ["remote", "bundle", "suicide", "watchdog"].iter().any(|word| text.contains(word)));
    if cluster.fence_devices == ["pdu1"] && cluster.members.len() > 2 && !cluster.has_two_quorums && !is_unfit {
        for line in cluster.configuration.iter_mut().filter(|line| line.contains("fence_dummy")) {
            *line = line.replace("fence_dummy", "fence_scsi") + " meta provides=unfencing";
        }
    }
}

fn slow_fencing(draw: &mut Draw, cluster: &mut Cluster) {
    for line in cluster.configuration.iter_mut().filter(|line| line.contains("fence_dummy")) {
        *line += &format!(" delay={} pcmk_action_limit=-1", draw.number(3..=12));
    }
}

/// An operator switches a member off, and confirms that.
fn confirmation(draw: &mut Draw, cluster: &mut Cluster) {
    let (member, time) = (draw.one_of(&cluster.members), draw.time());
    let confirmed = time + draw.seconds(1..=20);
    cluster.at(time, format!("crash {member}"));
    // A fence device may have switched it on again.
    cluster.at(confirmed, format!("crash {member}"));
    cluster.at(confirmed, format!("crm node clearstate {member}"));
}

/// Adds a service that crashes at some time, and starts slowly then.
fn add(draw: &mut Draw, cluster: &mut Cluster, id: &str, options: &str) {
    cluster.configure(format!("primitive {id} ocf:pacemaker:Dummy {options}"));
    let time = draw.time();
    cluster.at(time, format!("agent {id} start takes 10s 2 times"));
    cluster.at(time, format!("kill {id} on {}", draw.one_of(&cluster.members)));
}

fn discovery(draw: &mut Draw, cluster: &mut Cluster) {
    add(draw, cluster, "confined", "op monitor interval=10s");
    let mode = draw.one_of(&["exclusive 100", "never -inf"]);
    let [first, second] = [(); 2]
        .map(|()| format!("location confine confined resource-discovery={mode}: {}", draw.one_of(&cluster.members)));
    cluster.configure(first);
    cluster.at(draw.time(), super::block(&[second]));
}

/// A clone, because a primitive that needs no fencing may run twice.
fn requires(draw: &mut Draw, cluster: &mut Cluster) {
    let options = format!("meta requires={} op monitor interval=10s", draw.one_of(&["nothing", "quorum"]));
    add(draw, cluster, "unfenced", &options);
    cluster.configure(format!("clone all-unfenced unfenced meta clone-max={}", cluster.hosts().len()));
}

fn unrecorded(_: &mut Draw, cluster: &mut Cluster) {
    cluster.configure("op_defaults record-pending=false");
}

fn set(draw: &mut Draw, cluster: &mut Cluster) {
    for id in ["first", "second", "third"] {
        let delay = draw.one_of(&["", " start-delay=5s", " op start start-delay=3s"]);
        add(draw, cluster, id, &format!("op monitor interval=10s{delay}"));
    }
    cluster.configure("order in-sequence Mandatory: first second third");
    if draw.chance(50) {
        cluster.configure("colocation together inf: first second third");
    }
}

fn unmonitored(draw: &mut Draw, cluster: &mut Cluster) {
    add(draw, cluster, "unmonitored", "");
}

fn erase(draw: &mut Draw, cluster: &mut Cluster) {
    if cluster.members.len() > 2 {
        let (member, time) = (draw.one_of(&cluster.members), draw.time());
        cluster.at(time, format!("crash {member}"));
        cluster.at(time, format!("erase {member}"));
        cluster.at(time + Duration::from_secs(20), format!("boot {member}"));
    }
}
