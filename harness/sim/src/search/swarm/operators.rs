//! Draws what operators do while the faults happen.

use super::resources::{self, Kind};
use super::{Cluster, Draw, REPAIR, block};
use std::time::Duration;

type Action = fn(&mut Draw, &mut Cluster, Duration);

pub(super) fn draw(draw: &mut Draw, cluster: &mut Cluster) {
    let all: [Action; 7] = [add, change, toggle, probe_again, delete, push, delete_status];
    for action in all {
        let count = if draw.chance(25) { draw.number(1..=2) } else { 0 };
        for _ in 0..count {
            let time = draw.time();
            action(draw, cluster, time);
        }
    }
    // A pushed CIB can bring back a node's maintenance. Like that of the cluster, it ends with the repairs.
    if cluster.events.iter().any(|(_, event)| event == "push cib") {
        let events = cluster.events.iter().map(|(_, event)| event.clone());
        let ends: Vec<_> = events.filter(|event| event.starts_with("crm node ready ")).collect();
        ends.into_iter().for_each(|end| cluster.at(REPAIR, end));
    }
    if cluster.has_ticket {
        cluster.at(Duration::from_secs(25), "crm site ticket grant site1");
        for _ in 0..draw.number(0..=3) {
            let verb = draw.one_of(&["grant", "revoke", "revoke", "standby", "activate"]);
            cluster.at(draw.time(), format!("crm site ticket {verb} site1"));
        }
    }
}

fn add(draw: &mut Draw, cluster: &mut Cluster, time: Duration) {
    let unused = cluster.resources.len() + cluster.events.len();
    let resource = resources::resource(draw, cluster, unused);
    cluster.at(time, block(&resource.lines));
}

/// Changes a limit of a clone, or a parameter, which restarts or reloads the resource.
fn change(draw: &mut Draw, cluster: &mut Cluster, time: Duration) {
    let resource = draw.one_of(&cluster.resources);
    let (id, value) = (&resource.id, draw.number(1..=3));
    let command = match (resource.kind, resource.primitives().next()) {
        (Kind::Promotable, _) if draw.chance(50) => format!("meta {id} set promoted-max {value}"),
        (Kind::Clone | Kind::Promotable, _) if draw.chance(50) => format!("meta {id} set clone-max {value}"),
        (_, Some(primitive)) => format!("param {primitive} set fake {value}"),
        (_, None) => format!("meta {id} set priority {value}"),
    };
    cluster.at(time, format!("crm resource {command}"));
}

/// Gives a command, and takes it back later.
fn toggle(draw: &mut Draw, cluster: &mut Cluster, time: Duration) {
    let (id, host) = (draw.one_of(&cluster.resources).id, draw.one_of(&cluster.hosts()));
    let (command, reverse) = match draw.number(1..=5) {
        1 => (format!("resource stop {id}"), format!("resource start {id}")),
        2 => (format!("resource unmanage {id}"), format!("resource manage {id}")),
        3 => (format!("resource ban {id} {host}"), format!("resource clear {id}")),
        4 => (format!("node maintenance {host}"), format!("node ready {host}")),
        _ => (format!("node standby {host}"), format!("node online {host}")),
    };
    cluster.at(time, format!("crm {command}"));
    cluster.at(time + draw.seconds(0..=40), format!("crm {reverse}"));
}

fn probe_again(draw: &mut Draw, cluster: &mut Cluster, time: Duration) {
    let verb = draw.one_of(&["cleanup", "refresh"]);
    let words = [verb.to_owned(), draw.one_of(&cluster.resources).id, draw.one_of(&cluster.hosts())];
    cluster.at(time, format!("crm resource {}", words[..draw.number(1..=3)].join(" ")));
}

/// Deletes a resource, stopped or not, and perhaps configures it again.
fn delete(draw: &mut Draw, cluster: &mut Cluster, time: Duration) {
    let resource = draw.one_of(&cluster.resources);
    let objects = resource.objects().rev().collect::<Vec<_>>().join(" ");
    if draw.chance(50) {
        cluster.at(time, format!("crm resource stop {}", resource.id));
    }
    let deleted = time + draw.seconds(0..=10);
    cluster.at(deleted, format!("crm configure delete {objects}"));
    if draw.chance(50) {
        cluster.at(deleted + draw.seconds(0..=30), block(&resource.lines));
    }
}

fn push(draw: &mut Draw, cluster: &mut Cluster, time: Duration) {
    cluster.at(draw.seconds(20..=time.as_secs()), "save cib");
    cluster.at(time + draw.seconds(0..=30), draw.one_of(&["push cib", "push cib", "push status"]));
}

fn delete_status(draw: &mut Draw, cluster: &mut Cluster, time: Duration) {
    let event = match draw.one_of(&["status", "state", "history", "attributes"]) {
        "status" => "delete status".to_owned(),
        part => format!("delete {part} {}", draw.one_of(&cluster.hosts())),
    };
    cluster.at(time, event);
}
