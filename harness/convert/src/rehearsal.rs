//! `--try`: runs the result in the simulator. Services must start on their preferred nodes. Then each node is lost
//! once.

use std::fmt::Write as _;
use std::time::Duration;

use cib_core::xml::{Document, XmlNode};

use super::model::{Conversion, Member};
use harness_sim::scenario::{Condition, Event};
use harness_sim::{Builder, Simulation};

/// How long to wait for the cluster to become stable.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(1800);
/// How often to check where services run.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A service: a group, or a resource on its own.
struct Service {
    name: String,
    /// The last of its resources to start, which shows where the service runs.
    resource: String,
    /// `Started` or `Promoted`.
    condition: fn(String, Option<String>) -> Condition,
    /// Whether the old configuration does not start it.
    is_off: bool,
    /// Nodes where it may not run.
    banned: Vec<String>,
}

/// Runs the test and prints the result. Returns `false` if a service was on the wrong node or the cluster broke a rule.
pub(super) fn run(conversion: &Conversion) -> bool {
    let (Some(ring), Some(resources)) = (&conversion.ring, &conversion.resources) else {
        println!("\nThere is nothing to try: that needs nodes and resources.");
        return true;
    };
    let names: Vec<&str> = ring.nodes.iter().map(|node| &*node.name).collect();
    let mut builder = Simulation::builder(1).nodes(&names).configure(&resources.text);
    if let Some(token) = ring.token {
        builder = builder.totem("token", &token.to_string());
    }
    if names.len() == 2 {
        builder = builder.quorum("two_node", "1");
    }
    for node in &ring.nodes {
        if let Some(votes) = node.votes {
            builder = builder.votes(&node.name, votes);
        }
    }
    let (mut simulation, services) = match (builder.build(), Builder::cib(&resources.text)) {
        (Ok(simulation), Ok(doc)) => (simulation, services(&doc)),
        (Err(error), _) | (_, Err(error)) => {
            println!("\nThe result cannot be tried: {error}");
            return false;
        }
    };
    // Corosync declares a node gone after 2.2 times the token timeout.
    let dead = Duration::from_millis(ring.token.unwrap_or(3000).saturating_mul(11) / 5);
    let columns = simulate_failures(&mut simulation, &names, &services, dead);
    let mut out = String::from("\nThe result in the simulator:\n\n");
    for line in simulation.timeline() {
        let _ = writeln!(out, "{line}");
    }
    let _ = write!(out, "\n{}", table(&names, &services, &columns));
    let mismatches = mismatches(&simulation, &ring.nodes, &services, &columns, &resources.homes);
    for line in &mismatches {
        let _ = writeln!(out, "{line}");
    }
    if mismatches.is_empty() {
        out.push_str(
            "Every service that starts by itself was at home, moved when its node was lost, and never ran twice.\n",
        );
    }
    harness_tool::print(&out);
    mismatches.is_empty()
}

/// The node of each service, with all nodes up and after each loss.
fn simulate_failures(
    simulation: &mut Simulation,
    names: &[&str],
    services: &[Service],
    dead: Duration,
) -> Vec<Vec<Option<String>>> {
    let place = |simulation: &Simulation, service: &Service, without: Option<&str>| {
        let runs_on = |node: &str| (service.condition)(service.resource.clone(), Some(node.to_owned()));
        let runs = |node: &&&str| simulation.holds(&runs_on(node));
        names.iter().filter(|node| Some(**node) != without).find(runs).map(|node| (*node).to_owned())
    };
    run_until_stable(simulation, Duration::from_secs(60) + dead, &mut |_| {});
    let mut columns = vec![services.iter().map(|service| place(simulation, service, None)).collect::<Vec<_>>()];
    for lost in names {
        simulation.order_event(Event::Crash((*lost).to_owned()));
        // A fenced node comes back at once and may take its services back. What counts is where they were in the
        // meantime.
        let mut found: Vec<Option<String>> = vec![None; services.len()];
        run_until_stable(simulation, dead * 2 + Duration::from_secs(30), &mut |simulation| {
            for (at, service) in services.iter().enumerate() {
                if let Some(other) = place(simulation, service, Some(lost)) {
                    found[at] = Some(other);
                }
            }
        });
        for (found, service) in found.iter_mut().zip(services) {
            found.take_if(|_| place(simulation, service, None).is_none());
        }
        columns.push(found);
        simulation.order_event(Event::Boot((*lost).to_owned()));
        run_until_stable(simulation, Duration::from_secs(60) + dead, &mut |_| {});
    }
    columns
}

/// Lets this much time pass, and then more until the cluster is stable.
fn run_until_stable(simulation: &mut Simulation, least: Duration, observe: &mut dyn FnMut(&Simulation)) {
    let begin = simulation.now();
    loop {
        simulation.run_until(simulation.now() + POLL_INTERVAL);
        observe(simulation);
        let passed = simulation.now() - begin;
        if !simulation.violations().is_empty() || passed > SETTLE_TIMEOUT || (passed >= least && simulation.is_stable())
        {
            return;
        }
    }
}

/// Services that run on one node: groups, single resources and promoted instances. Fence devices and clones have no
/// home.
fn services(doc: &Document) -> Vec<Service> {
    let all = doc.path(doc.root(), &["configuration", "resources"]);
    let sets = |pair, name, value| doc.attr(pair, "name") == Some(name) && doc.attr(pair, "value") == Some(value);
    let service = |node: XmlNode| {
        let name = doc.id(node)?.to_owned();
        let last = doc.children_named(node, "primitive").last();
        let resource = last.and_then(|last| doc.id(last)).unwrap_or(&name).to_owned();
        let mut meta = doc.children_named(node, "meta_attributes").flat_map(|set| doc.children_named(set, "nvpair"));
        let is_off = meta.any(|pair| sets(pair, "target-role", "Stopped"));
        let promotable = doc.descendants(node).any(|pair| sets(pair, "promotable", "true"));
        let condition = if promotable { Condition::Promoted } else { Condition::Started };
        let runs_once = match doc.name(node) {
            "primitive" => doc.attr(node, "class") != Some("stonith"),
            "group" => true,
            "clone" | "master" => promotable,
            _ => false,
        };
        let banned = banned(doc, &name);
        runs_once.then_some(Service { name, resource, condition, is_off, banned })
    };
    all.into_iter().flat_map(|all| doc.children(all)).filter_map(service).collect()
}

/// Nodes that a resource may not use.
fn banned(doc: &Document, resource: &str) -> Vec<String> {
    let all = doc.path(doc.root(), &["configuration", "constraints"]);
    let locations = all.into_iter().flat_map(|all| doc.children_named(all, "rsc_location"));
    let ban = |location: &XmlNode| {
        doc.attr(*location, "rsc") == Some(resource) && doc.attr(*location, "score") == Some("-INFINITY")
    };
    locations.filter(ban).filter_map(|location| doc.attr(location, "node")).map(str::to_owned).collect()
}

fn table(names: &[&str], services: &[Service], columns: &[Vec<Option<String>>]) -> String {
    let heads: Vec<String> =
        std::iter::once("all up".to_owned()).chain(names.iter().map(|name| format!("{name} lost"))).collect();
    let first = services.iter().map(|service| service.name.len()).max().unwrap_or(0);
    let width = heads.iter().map(String::len).max().unwrap_or(0);
    let row = |head: &str, cells: &mut dyn Iterator<Item = String>| {
        let cells: String = cells.map(|cell| format!("  {cell:<width$}")).collect();
        format!("{head:<first$}{cells}").trim_end().to_owned() + "\n"
    };
    let mut out = row("", &mut heads.iter().cloned());
    for (at, service) in services.iter().enumerate() {
        let nowhere = if service.is_off { "off" } else { "-" };
        out.push_str(&row(
            &service.name,
            &mut columns.iter().map(|column| column[at].clone().unwrap_or_else(|| nowhere.to_owned())),
        ));
    }
    out + "\n"
}

/// Whether the others have quorum without this node. The old cluster needed the same votes.
fn is_quorate(nodes: &[Member], lost: &Member) -> bool {
    let votes = |node: &Member| u64::from(node.votes.unwrap_or(1));
    let all: u64 = nodes.iter().map(votes).sum();
    nodes.len() == 2 || (all - votes(lost)) * 2 > all
}

/// Everything that was different from the old configuration.
fn mismatches(
    simulation: &Simulation,
    nodes: &[Member],
    services: &[Service],
    columns: &[Vec<Option<String>>],
    homes: &[(String, String)],
) -> Vec<String> {
    if let Some(violation) = simulation.violations().first() {
        // The simulation stops there, so later places mean nothing.
        return vec![format!("After {} s: {}", violation.time.as_secs(), violation.text)];
    }
    let mut mismatches = Vec::new();
    for (at, service) in services.iter().enumerate().filter(|(_, service)| !service.is_off) {
        let home = homes.iter().find(|(resource, _)| *resource == service.name).map(|(_, node)| &**node);
        match (&columns[0][at], home) {
            (None, _) => mismatches.push(format!("{} does not run, with all nodes up", service.name)),
            (Some(place), Some(home)) if home != place => {
                mismatches.push(format!("{} runs on {place}, and was at home on {home}", service.name));
            }
            _ => {}
        }
        for (lost, column) in nodes.iter().zip(&columns[1..]) {
            let could = nodes.iter().any(|node| node != lost && !service.banned.contains(&node.name));
            if column[at].is_none() && could && is_quorate(nodes, lost) {
                mismatches.push(format!("{} runs nowhere while {} is lost", service.name, lost.name));
            }
        }
    }
    mismatches
}
