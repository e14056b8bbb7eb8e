//! The commands of level `cluster` that `metronome setup` carries out: add and remove machines, start and stop their
//! nodes [SH-15.4].

use super::corosync::nodes_of_file;
use super::error::{Result, exit_ok, fail};
use super::session::Session;
use super::unsupported::absent;
use harness_shell::internal::Service;
use harness_shell::setup::{self};
use std::panic::resume_unwind;

/// The default name of a cluster.
const UNNAMED: &str = "hacluster";

/// The options of `init`, `join` and `remove`.
#[derive(Debug, Default, PartialEq, Eq)]
struct Words {
    yes: bool,
    force: bool,
    name: Option<String>,
    interfaces: Vec<String>,
    /// `-N`, `-c` and plain words.
    nodes: Vec<String>,
}

/// Reads the options. An option that does not exist here is an error that names it.
fn read(arguments: &[String]) -> Result<Words, String> {
    let mut found = Words::default();
    let mut words = arguments.iter();
    while let Some(word) = words.next() {
        let (option, joined) = match word.split_once('=') {
            Some((option, value)) if option.starts_with("--") => (option, Some(value.to_owned())),
            _ => (word.as_str(), None),
        };
        let mut value =
            || joined.clone().or_else(|| words.next().cloned()).ok_or_else(|| format!("{option} needs a value"));
        match option {
            "-y" | "--yes" => found.yes = true,
            "-F" | "--force" => found.force = true,
            // These ask for something that is always so here.
            "-q" | "--quiet" | "-u" | "--unicast" | "--no-overwrite-sshkey" => {}
            "-n" | "--name" => found.name = Some(value()?),
            "-i" | "--interface" => found.interfaces.push(value()?),
            "-N" | "--node" | "--nodes" | "-c" | "--cluster-node" => {
                found.nodes.extend(value()?.split_whitespace().map(str::to_owned));
            }
            _ if option.starts_with('-') => {
                return Err(format!("{option} is not part of this program: see `metronome setup --help`"));
            }
            _ => found.nodes.push(word.clone()),
        }
    }
    Ok(found)
}

fn run_setup(words: &[&str], machines: Vec<String>) -> Result {
    let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).chain(machines).collect();
    exit_ok(setup::setup(&words))
}

/// `init [-n NAME] [-i INTERFACE]... [-N NODE]...`: makes a cluster of this machine and the named ones.
pub(super) fn init(_session: &mut Session, arguments: &[String]) -> Result {
    let words = read(arguments)?;
    let stages = ["ssh", "csync2", "corosync", "sbd", "cluster", "ocfs2", "vgfs", "admin", "qdevice"];
    if let Some(stage) = words.nodes.iter().find(|word| stages.contains(&word.as_str())) {
        return fail(format!("stages such as '{stage}' are not supported: without one, all remaining steps are run"));
    }
    let own = setup::this_machine(&words.interfaces)?;
    let name = own.split('=').next().unwrap_or_default().to_owned();
    let others = words.nodes.iter().filter(|node| node.split('=').next() != Some(&name)).cloned();
    let machines = std::iter::once(own).chain(others).collect();
    run_setup(&["--name", words.name.as_deref().unwrap_or(UNNAMED)], machines)
}

/// `join -c NODE [-i INTERFACE]...`: adds this machine to the cluster of that node.
pub(super) fn join(_session: &mut Session, arguments: &[String]) -> Result {
    let words = read(arguments)?;
    let [host] = &words.nodes[..] else { return fail("name one node of the cluster with -c NODE") };
    Ok(setup::join_host(host, &setup::this_machine(&words.interfaces)?)?)
}

/// `add NODE...`: adds machines to this cluster.
pub(super) fn add(_session: &mut Session, arguments: &[String]) -> Result {
    run_setup(&["--add"], read(arguments)?.nodes)
}

/// `remove NODE...`: removes machines from it, with everything that the cluster knows of them.
pub(super) fn remove(session: &mut Session, arguments: &[String]) -> Result {
    let words = read(arguments)?;
    if words.nodes.is_empty() {
        return fail("name the nodes to remove");
    }
    let question = format!("Removing {} from the cluster, are you sure", words.nodes.join(" "));
    if !words.yes && !words.force {
        session.confirm(&question)?;
    }
    // Remote hosts and the arbiter leave nothing behind.
    let mut members = nodes_of_file(session);
    members.retain(|member| words.nodes.iter().any(|node| node.eq_ignore_ascii_case(member)));
    run_setup(&["--remove"], words.nodes.clone())?;
    members.iter().try_for_each(|node| super::verbs::run(session, "node", "delete", std::slice::from_ref(node)))
}

/// `test-fencing NODE`: switches a node off and on.
pub(super) fn test_fencing(session: &mut Session, arguments: &[String]) -> Result {
    let words = read(arguments)?;
    let [node] = &words.nodes[..] else { return fail("name one node") };
    if session.store.live().is_none() || session.store.shadow().is_some() {
        return fail("this tests the running cluster, not a file or a shadow CIB");
    }
    if !words.yes && !words.force {
        session.confirm(&format!("This really switches {node} off and on, are you sure"))?;
    }
    Ok(harness_shell::internal::test_fencing(node)?)
}

/// `start`, `stop`, `restart`, `enable` and `disable`, here or on the named nodes.
pub(super) fn services(session: &mut Session, arguments: &[String]) -> Result {
    let (service, done) = match session.command {
        "start" => (Service::Start, "started"),
        "stop" => (Service::Stop, "stopped"),
        "restart" => (Service::Restart, "restarted"),
        "enable" => (Service::Enable, "enabled"),
        _ => (Service::Disable, "disabled"),
    };
    let here = super::live::local_name(session);
    let mut nodes: Vec<String> = arguments.iter().filter(|word| !word.starts_with('-')).cloned().collect();
    if arguments.iter().any(|word| word == "--all") {
        nodes = nodes_of_file(session);
        if nodes.is_empty() {
            return fail("corosync.conf lists no nodes: name them instead of --all");
        }
    } else if let Some(option) = arguments.iter().find(|word| word.starts_with('-')) {
        return absent(&format!("{option} is not supported"));
    } else if nodes.is_empty() {
        nodes.push(here.clone());
    }
    let act = |node: &String| service.act((*node != here).then_some(node.as_str()));
    // Nodes that stopped one after the other would pass their resources on. A restart does that on purpose.
    let mut stops = std::thread::scope(|scope| {
        let all = nodes.iter().filter(|_| matches!(service, Service::Stop)).map(|node| scope.spawn(|| act(node)));
        let results = Vec::from_iter(all).into_iter().map(|it| it.join().unwrap_or_else(|panic| resume_unwind(panic)));
        Vec::from_iter(results).into_iter()
    });
    let mut result = Ok(());
    for node in &nodes {
        match stops.next().unwrap_or_else(|| act(node)) {
            Ok(()) => session.inform(&format!("Cluster services {done} on {node}")),
            Err(text) => result = session.report(fail(format!("{node}: {text}"))),
        }
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Result<Words, String> {
        read(&line.split(' ').map(str::to_owned).collect::<Vec<_>>())
    }

    #[test]
    fn options_are_those_that_people_know() {
        let found = words("-y -n web --interface=eth1 -N n2 --node n3").unwrap();
        let expected = Words {
            yes: true,
            name: Some("web".into()),
            interfaces: vec!["eth1".into()],
            nodes: vec!["n2".into(), "n3".into()],
            ..Words::default()
        };
        assert_eq!(found, expected);
        assert!(words("-s /dev/sda1").unwrap_err().starts_with("-s is not part"));
        assert!(words("-n").is_err());
    }
}
