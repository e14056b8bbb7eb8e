//! Finds out which ports between the machines of a cluster are closed.

use super::cluster::{Cluster, within};
use super::machines::Located;
use super::task::Task;
use super::transport::Transport;
use super::{Problem, SetupError, name_of};
use harness_drive::control::{Answer, Client, LinkReport, Request, socket_path};
use std::io;
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

/// Long enough for one lost packet: TCP sends it again after a second (RFC 6298, 2.1).
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a service may take to listen, or a link to come up.
const START_TIMEOUT: Duration = Duration::from_secs(8);
/// The offset of the liveness connection's TCP port from the link's UDP port.
const LIVENESS_PORT_OFFSET: u16 = 10;

fn probe(address: SocketAddr) -> io::Result<TcpStream> {
    TcpStream::connect_timeout(&address, CONNECT_TIMEOUT)
}

/// Connects to a service that has just been started.
pub(super) fn reach(name: &str, address: SocketAddr) -> Result<TcpStream, SetupError> {
    let mut reached = Err(io::ErrorKind::TimedOut.into());
    within(START_TIMEOUT, || {
        reached = probe(address);
        reached.is_ok()
    });
    let (port, ip) = (address.port(), address.ip());
    reached.map_err(|error| SetupError::PortClosed { port, name: name.to_owned(), ip, error })
}

/// One link from this node to another one.
struct PeerLink {
    node: String,
    to: SocketAddr,
    connected: bool,
    /// Whether any link reaches that node.
    reachable: bool,
    has_liveness: bool,
}

impl PeerLink {
    fn liveness_address(&self) -> SocketAddr {
        SocketAddr::new(self.to.ip(), self.to.port().saturating_add(LIVENESS_PORT_OFFSET))
    }
}

fn peer_links() -> Result<Vec<PeerLink>, Problem> {
    let config = Cluster::here(false)?.config;
    let Answer::Links(LinkReport { node: own, nodes, transport, .. }) =
        Client::connect(&socket_path())?.ask(Request::Links)?
    else {
        return Err("the node did not report its links".into());
    };
    let mut all = Vec::new();
    for node in config.nodes.iter().filter(|node| node.id != own) {
        let row = nodes.iter().find(|row| row.node == node.id);
        all.extend(config.links.iter().filter_map(|link| {
            Some(PeerLink {
                node: name_of(node),
                to: SocketAddr::new(*node.addresses.get(&link.number)?, link.port),
                connected: row.is_some_and(|row| row.links.iter().any(|it| it.link == link.number && it.connected)),
                reachable: row.is_some_and(|row| row.reachable),
                has_liveness: transport == "knet",
            })
        }));
    }
    Ok(all)
}

/// A line for each TCP port of another member that this machine does not reach.
pub(super) fn closed_liveness_ports() -> Result<Vec<String>, Problem> {
    let closed =
        peer_links()?.into_iter().filter(|it| it.has_liveness && it.connected && probe(it.liveness_address()).is_err());
    let line = |it: PeerLink| {
        format!(
            "TCP port {} of {} ({}) is closed. The cluster works, but takes longer to notice when that node stops",
            it.liveness_address().port(),
            it.node,
            it.to.ip()
        )
    };
    Ok(closed.map(line).collect())
}

/// Says why this node does not see another one.
pub(super) fn explain_absence(own: &str, name: &str) {
    for peer_link in peer_links().unwrap_or_default().iter().filter(|peer_link| peer_link.node == name) {
        let (port, ip) = (peer_link.to.port(), peer_link.to.ip());
        match probe(peer_link.liveness_address()) {
            Ok(_) if peer_link.connected => {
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

/// Reports closed ports between nodes that have joined. `others` also check from their side, if `ssh` reaches them.
pub(super) fn survey(own: &Located, others: &[Located], transport: Transport) {
    let down =
        || peer_links().unwrap_or_default().into_iter().filter(|it| it.has_liveness && it.reachable && !it.connected);
    within(START_TIMEOUT, || down().next().is_none());
    for PeerLink { node, to, .. } in down() {
        println!(
            "{}: UDP port {} to {node} ({}) is closed, or that network is down. The cluster works without this link",
            own.name,
            to.port(),
            to.ip()
        );
    }
    closed_liveness_ports().unwrap_or_default().iter().for_each(|line| println!("{}: {line}", own.name));
    for other in others.iter().filter(|_| transport == Transport::Ssh) {
        // The result is only advice, so a failure does not stop the setup.
        let _ = transport.order(other, &Task::ProbePorts);
    }
}
