//! Draws faults. Each seed leaves many kinds out, so that the others happen more often and overlap.

use super::{Cluster, Draw, LAST_FAULT, REPAIR};
use crate::scenario::{AgentFault, Event, describe};
use crate::{Faults, GrayFailures};
use rand::RngExt;
use std::time::Duration;

type Fault = fn(&mut Draw, &mut Cluster, Duration);

pub(super) fn draw(draw: &mut Draw, cluster: &mut Cluster) {
    standard(draw, cluster);
    if draw.chance(25) {
        gray_failures(draw, cluster);
    }
    let kinds: [(bool, Fault); 5] = [
        (true, agent),
        (true, service),
        (cluster.hosts().len() > cluster.members.len(), remote_host),
        (cluster.has_arbiter, arbiter),
        (cluster.has_supervisors || cluster.watchdog.is_some(), process),
    ];
    for (is_possible, fault) in kinds {
        let count = if is_possible && draw.chance(40) { draw.number(1..=3) } else { 0 };
        for _ in 0..count {
            let time = draw.time();
            fault(draw, cluster, time);
        }
    }
    for remote in cluster.remotes.clone() {
        cluster.at(REPAIR, format!("boot {remote}"));
        // Its connection may time out after that, and fencing may leave it off.
        cluster.at(REPAIR + Duration::from_secs(90), format!("boot {remote}"));
    }
}

/// A subset of the standard mix, with the events that repair everything.
fn standard(draw: &mut Draw, cluster: &mut Cluster) {
    let from = Duration::from_secs(draw.one_of(&[1, 30, 30, 30, 100]));
    let mut kinds = Faults { from, until: LAST_FAULT, most: 6, ..Faults::standard() };
    let Faults { crash, blackout, pause, partition, cut, network, agent, kill, .. } = &mut kinds;
    leave_out(draw, [crash, blackout, pause, partition, cut, network, agent, kill]);
    let Faults { restart, operator, die, flap, link, clock, disk, switch, .. } = &mut kinds;
    leave_out(draw, [restart, operator, die, flap, link, clock, disk, switch]);
    let Cluster { members, links, primitives, fence_devices, .. } = &*cluster;
    for mut event in kinds.plan(draw.0.random(), members, *links, primitives, fence_devices) {
        // A probe is the only evidence of what runs, so no cluster survives one that lies.
        if let Event::Agent { action: Some(action), fault: AgentFault::Lies | AgentFault::Fails(7), .. } =
            &mut event.what
            && action == "monitor"
        {
            *action = "recurring".to_owned();
        }
        cluster.at(event.time, describe(&event.what));
    }
}

fn leave_out<const N: usize>(draw: &mut Draw, weights: [&mut u32; N]) {
    weights.into_iter().filter(|_| draw.chance(50)).for_each(|weight| *weight = 0);
}

fn gray_failures(draw: &mut Draw, cluster: &mut Cluster) {
    let mut kinds =
        GrayFailures { from: Duration::from_secs(30), until: LAST_FAULT, pace: 2, ..GrayFailures::for_all() };
    let GrayFailures { unreachable, old_list, firewall, full_disk, notify, vm_pause, .. } = &mut kinds;
    leave_out(draw, [unreachable, old_list, firewall, full_disk, notify, vm_pause]);
    let gray_schedule = kinds.gray_schedule(draw.0.random(), &cluster.members, &cluster.primitives);
    cluster.events.extend(gray_schedule.steps.iter().map(|step| (step.time, step.what.to_string())));
    for event in &gray_schedule.events {
        cluster.at(event.time, describe(&event.what));
        // The repair of an old node list needs a restart, and other faults may keep a node from stopping.
        if let Event::Stop(node) = &event.what {
            cluster.at(event.time + Duration::from_secs(8), format!("crash {node}"));
        }
    }
}

/// An agent fails in one of the actions that the standard mix spares.
fn agent(draw: &mut Draw, cluster: &mut Cluster, time: Duration) {
    let resource = draw.one_of(&cluster.primitives);
    let action = draw.one_of(&["promote", "demote", "migrate_to", "migrate_from", "notify"]);
    let fault = draw.one_of(&["fails with 1", "hangs", "takes 10s"]);
    cluster.at(time, format!("agent {resource} {action} {fault} {} times", draw.number(1..=2)));
}

/// A service crashes, also on a remote host or in a guest.
fn service(draw: &mut Draw, cluster: &mut Cluster, time: Duration) {
    cluster.at(time, format!("kill {} on {}", draw.one_of(&cluster.primitives), draw.one_of(&cluster.hosts())));
}

fn remote_host(draw: &mut Draw, cluster: &mut Cluster, time: Duration) {
    let host = draw.one_of(&cluster.hosts()[cluster.members.len()..]);
    match draw.one_of(&["crash", "stop", "pause"]) {
        "pause" => cluster.at(time, format!("pause {host} for {}s", draw.number(1..=60))),
        verb => {
            cluster.at(time, format!("{verb} {host}"));
            cluster.at(time + draw.seconds(1..=60), format!("boot {host}"));
        }
    }
}

fn arbiter(draw: &mut Draw, cluster: &mut Cluster, time: Duration) {
    let member = draw.one_of(&cluster.members);
    let (fault, repair) =
        draw.one_of(&[("down".to_owned(), "up".to_owned()), (format!("cut {member}"), format!("mend {member}"))]);
    cluster.at(time, format!("arbiter {fault}"));
    // A firewall may reset the connections that it blocks. That takes no draw, so other seeds stay as they are.
    if fault.starts_with("cut") && time.as_secs().is_multiple_of(2) {
        cluster.at(time + Duration::from_millis(10), format!("arbiter reset {member}"));
    }
    cluster.at(time + draw.seconds(1..=60), format!("arbiter {repair}"));
}

/// A node or its supervisor is killed, the node fails to start again, or the watchdog resets the machine.
fn process(draw: &mut Draw, cluster: &mut Cluster, time: Duration) {
    let (member, repair) = (draw.one_of(&cluster.members), time + draw.seconds(1..=60));
    match draw.number(1..=5) {
        1 => cluster.at(time, format!("reset {member}")),
        2 => cluster.at(time, format!("sigkill {member} guardian")),
        3 => {
            cluster.at(time, format!("starts {member} fail"));
            cluster.at(time, format!("sigkill {member} node"));
            cluster.at(repair, format!("starts {member} work"));
        }
        _ => cluster.at(time, format!("sigkill {member} node")),
    }
    cluster.at(repair, format!("boot {member}"));
}
