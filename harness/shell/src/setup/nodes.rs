//! Adds, replaces, moves and removes the nodes of a running cluster.

use super::cluster::{Cluster, within};
use super::files::{Bundle, check};
use super::machines::{Located, Machine, is_called, locate};
use super::transport::{self, Transport};
use super::{Arguments, Problem, arrived, cib, conclude, corosync_conf, look_up, machines_of};
use cib_core::xml::Document;
use harness_client::NodeClient;
use harness_drive::transport::host;
use std::io::IsTerminal;
use std::time::Duration;

const UNUSUAL: &str = "corosync.conf is written in an unusual way: change the node by hand, then `crm corosync push`";
/// How long the others may take to see that a node has left.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(10);

/// Adds the machines one at a time, so that the running nodes stay a majority.
pub(super) fn add(arguments: &Arguments, cluster: &mut Cluster) -> Result<bool, Problem> {
    if arguments.hand_over && std::io::stdout().is_terminal() {
        return Err("refusing to print the key to a terminal".into());
    }
    let start = !arguments.no_start;
    let mut reached = Vec::new();
    for machine in &arguments.machines {
        let (node, text) = listed(cluster, machine)?;
        let (before, configuration) =
            (Some(cluster.text.clone()), text.clone().unwrap_or_else(|| cluster.text.clone()));
        let bundle = Bundle { configuration, before, replace: arguments.replace, start, ..cluster.bundle()? };
        let (is_changed, is_own) = (text.is_some(), node.name == cluster.nodes[0].name);
        let mut channel = cluster.transport.to(&node);
        // The list changes only if the machine accepts its files, and the node starts only once it is listed.
        let has_files = is_changed && !arguments.hand_over && !is_own && !runs(&node);
        if has_files && !channel.deliver(&Bundle { start: false, start_follows: start, ..bundle.clone() }) {
            eprintln!("The cluster has not changed.");
            return Ok(false);
        }
        text.map(|text| cluster.change(text, !start)).transpose().inspect_err(|_| {
            if has_files {
                eprintln!(
                    "{} keeps its files for the next attempt. `metronome setup --leave` there removes them.",
                    node.name
                );
            }
        })?;
        if arguments.hand_over {
            println!("{}", serde_json::to_string(&bundle)?);
            return Ok(true);
        }
        if is_own || (!has_files && (is_changed || cluster.transport != Transport::Ssh) && runs(&node)) {
            continue;
        }
        if (start || !has_files) && !channel.deliver(&bundle) {
            eprintln!("{} is listed. When that is fixed, run the same command again to finish.", node.name);
            return Ok(false);
        }
        if start && !arrived(std::slice::from_ref(&node)) {
            return Ok(false);
        }
        reached.push(node);
    }
    if start {
        conclude(&cluster.nodes, &reached, cluster.transport);
    }
    Ok(true)
}

fn runs(node: &Located) -> bool {
    NodeClient::at(None).status().is_ok_and(|report| report.online.contains(&node.name))
}

/// The machine with its addresses, and the `corosync.conf` that lists it so, unless the present one does.
fn listed(cluster: &Cluster, machine: &Machine) -> Result<(Located, Option<String>), Problem> {
    let known = cluster.node(&machine.name).cloned();
    if let Some(node) = known.as_ref().filter(|_| machine.given.is_empty()) {
        return Ok((node.clone(), None));
    }
    // Resolved together with the others, so that the address families match and no address is used twice.
    let others = cluster.nodes.iter().filter(|node| Some(*node) != known.as_ref()).map(Machine::from);
    let name = known.as_ref().map_or(&machine.name, |node| &node.name).clone();
    let all: Vec<Machine> = others.chain([Machine { name, ..machine.clone() }]).collect();
    let node = locate(&all, &host(), &look_up)?.pop().expect("one for each");
    println!("{node}");
    let text = match known {
        Some(known) if known == node => return Ok((node, None)),
        Some(_) => corosync_conf::with_addresses(&cluster.text, &node),
        None => {
            let listed: Vec<u32> = cluster.config.nodes.iter().map(|node| node.id).collect();
            let id = id_for(&node.name, &listed, &NodeClient::at(None).read().unwrap_or_else(|_| Document::new("cib")));
            corosync_conf::with_node(&cluster.text, &node, id, all.len())
        }
    };
    if !machines_of(&check(&text, &host())?).contains(&node) {
        return Err(UNUSUAL.into());
    }
    Ok((node, Some(text)))
}

/// The CIB keeps attributes by id. So a machine gets the id that its name has there, and never that of another name.
fn id_for(name: &str, listed: &[u32], cib: &Document) -> u32 {
    let id = |node| cib.id(node)?.parse::<u32>().ok();
    let own = cib::entry(cib, "node", name).and_then(id).filter(|own| !listed.contains(own));
    let last = cib::all(cib, "node").filter_map(id).chain(listed.iter().copied()).max();
    own.unwrap_or(last.unwrap_or(0).saturating_add(1))
}

/// Removes the machines one at a time, those that are down first, so that the running nodes stay a majority.
pub(super) fn remove(machines: &[Machine], cluster: &mut Cluster) -> Result<(), Problem> {
    let mut gone = Vec::new();
    for Machine { name, .. } in machines {
        let node = cluster.node(name).ok_or_else(|| format!("{name} is not a node of this cluster"))?;
        if *node == cluster.nodes[0] || is_called(&host(), name) {
            return Err(format!("{name} is this machine: remove it from another node").into());
        }
        super::removal::check(&node.name)?;
        gone.push(node.clone());
    }
    gone.sort_by_cached_key(runs);
    for node in gone {
        let (name, left) = (&node.name, cluster.nodes.len() - 1);
        let text = corosync_conf::without_node(&cluster.text, name, left);
        let config = check(&text, &host())?;
        if config.nodes.len() != left {
            return Err(UNUSUAL.into());
        }
        // This needs quorum, which may end when the node leaves.
        cluster.prepare_for(&config)?;
        let stopped = match cluster.transport {
            Transport::Ssh => transport::ssh(&transport::target(&node), name, &["--leave"], b"", &mut |line| {
                transport::say(name, line)
            })
            .is_ok(),
            Transport::Code(_) => false,
        };
        // The node must have left before it is taken off the list: afterwards it could keep running services
        // outside the membership.
        if !within(LEAVE_TIMEOUT, || !runs(&node)) {
            return Err(format!("{name} still runs: `metronome setup --leave` there, then this command again").into());
        }
        // The status settles only after an election, if the node was the coordinator.
        if !within(LEAVE_TIMEOUT, || super::removal::check(name).is_ok()) {
            super::removal::check(name)?;
        }
        if !stopped {
            // A machine that is broken for good can still be removed.
            println!("{name} was not reached. If it ever runs again: `metronome setup --leave` there");
        }
        cluster.change(text, false)?;
    }
    println!("`crm node delete NAME` deletes the data of a removed node.");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_machine_inherits_only_from_its_own_name() {
        let cib =
            Document::parse("<nodes><node id='1' uname='a'/><node id='3' uname='c'/><node id='r' uname='r'/></nodes>")
                .unwrap();
        assert_eq!([id_for("C", &[1, 2], &cib), id_for("d", &[1, 2], &cib), id_for("c", &[1, 3, 5], &cib)], [3, 4, 6]);
    }
}
