//! Finds out which ports between the machines of a cluster are closed.

use super::machines::Located;
use super::present::{Cluster, within};
use super::task::Task;
use super::ways::Way;
use super::{Problem, SetupError, name_of};
use harness_drive::control::{Answer, Client, LinkReport, Request, socket_path};
use std::io;
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

/// Long enough for one lost packet: TCP sends it again after a second (RFC 6298, 2.1).
const PATIENCE: Duration = Duration::from_secs(2);
/// How long a service may take to listen, or a link to come up.
const STARTED: Duration = Duration::from_secs(8);
/// How far a link's TCP port is above its UDP port.
const LIFELINE: u16 = 10;

fn knock(address: SocketAddr) -> io::Result<TcpStream> {
    TcpStream::connect_timeout(&address, PATIENCE)
}

/// Connects to a service that has just been started.
pub(super) fn reach(name: &str, address: SocketAddr) -> Result<TcpStream, SetupError> {
    let mut reached = Err(io::ErrorKind::TimedOut.into());
    within(STARTED, || {
        reached = knock(address);
        reached.is_ok()
    });
    let (port, ip) = (address.port(), address.ip());
    reached.map_err(|error| SetupError::PortClosed { port, name: name.to_owned(), ip, error })
}

/// One link from this node to another one.
struct Stretch {
    node: String,
    to: SocketAddr,
    connected: bool,
    /// Whether any link reaches that node.
    reachable: bool,
    has_lifeline: bool,
}

impl Stretch {
    fn lifeline(&self) -> SocketAddr {
        SocketAddr::new(self.to.ip(), self.to.port().saturating_add(LIFELINE))
    }
}

fn stretches() -> Result<Vec<Stretch>, Problem> {
    let config = Cluster::here(false)?.config;
    let Answer::Links(LinkReport { node: own, nodes, transport, .. }) =
        Client::connect(&socket_path())?.ask(Request::Links)?
    else {
        return Err("the node does not show its links".into());
    };
    let mut all = Vec::new();
    for node in config.nodes.iter().filter(|node| node.id != own) {
        let row = nodes.iter().find(|row| row.node == node.id);
        all.extend(config.links.iter().filter_map(|link| {
            Some(Stretch {
                node: name_of(node),
                to: SocketAddr::new(*node.addresses.get(&link.number)?, link.port),
                connected: row.is_some_and(|row| row.links.iter().any(|it| it.link == link.number && it.connected)),
                reachable: row.is_some_and(|row| row.reachable),
                has_lifeline: transport == "knet",
            })
        }));
    }
    Ok(all)
}

/// A line for each TCP port of another member that this machine does not reach.
pub(super) fn closed_lifelines() -> Result<Vec<String>, Problem> {
    let closed = stretches()?.into_iter().filter(|it| it.has_lifeline && it.connected && knock(it.lifeline()).is_err());
    let line = |it: Stretch| {
        format!(
            "TCP port {} of {} ({}) is closed. The cluster works, but notices later when that node ends",
            it.lifeline().port(),
            it.node,
            it.to.ip()
        )
    };
    Ok(closed.map(line).collect())
}

/// Says why this node does not see another one.
pub(super) fn explain_absence(own: &str, name: &str) {
    for stretch in stretches().unwrap_or_default().iter().filter(|stretch| stretch.node == name) {
        let (port, ip) = (stretch.to.port(), stretch.to.ip());
        match knock(stretch.lifeline()) {
            Ok(_) if stretch.connected => {
                println!("{name} runs and answers, but has not joined: `crm status` and its log say why")
            }
            Ok(_) => {
                println!("{name} ({ip}) runs, but UDP port {port} is closed between it and {own}: open it on both")
            }
            Err(_) => println!(
                "{own} does not see {name} ({ip}) yet: is the node started there, and do firewalls let UDP port {port} \
                 through?"
            ),
        }
    }
}

/// Says what is closed between nodes that have found each other. `others` look from their side, too, if `ssh` reaches
/// them.
pub(super) fn survey(own: &Located, others: &[Located], way: Way) {
    let down =
        || stretches().unwrap_or_default().into_iter().filter(|it| it.has_lifeline && it.reachable && !it.connected);
    within(STARTED, || down().next().is_none());
    for Stretch { node, to, .. } in down() {
        println!(
            "{}: UDP port {} to {node} ({}) is closed, or that network is down. The cluster works without this link",
            own.name,
            to.port(),
            to.ip()
        );
    }
    closed_lifelines().unwrap_or_default().iter().for_each(|line| println!("{}: {line}", own.name));
    for other in others.iter().filter(|_| way == Way::Ssh) {
        // An older release cannot look, and is a good node all the same.
        let _ = way.order(other, &Task::Knock);
    }
}
