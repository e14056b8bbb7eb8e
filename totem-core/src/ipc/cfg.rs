//! `libcfg`: the state of links, reloads, and the end of nodes [CI-12, QG-6.2].

use super::ClientId;
use super::clients::Clients;
use super::reply::{Answer, Event};
use super::request::Cfg as Request;
use super::server::{Call, Outcome};
use crate::config::{Config, CsError, Transport};
use crate::control::{ControlOutput, ShutdownFlag};
use crate::member::Member;
use crate::wire::NodeId;
use std::net::IpAddr;
use std::time::Duration;

/// Frame and header bytes that a message of the ring does not have, on IPv4 [QG-6.2].
const OVERHEAD: u32 = 90;
/// The default of `cfg.shutdown_timeout`, in milliseconds.
const SHUTDOWN_TIMEOUT: u32 = 5000;

/// A node of the node list, as a member's links see it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeStatus {
    /// The node.
    pub node: NodeId,
    /// Whether messages reach the node.
    pub reachable: bool,
    /// The links for which it has an address.
    pub links: Vec<LinkState>,
}

/// One link to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LinkState {
    /// The link's number.
    pub number: u8,
    /// Whether the other end answers.
    pub connected: bool,
    /// The largest payload, in bytes.
    pub mtu: u32,
    /// The member's own address. Without redundant links it is that of the node, as with Corosync.
    pub from: Option<IpAddr>,
    /// The node's address, with redundant links.
    pub to: Option<IpAddr>,
}

impl NodeStatus {
    /// The state of `node`; `None` if `config` does not list it.
    pub fn of(node: NodeId, member: &Member, config: &Config) -> Option<NodeStatus> {
        let (status, knet) = (member.status(), config.totem.transport == Transport::Knet);
        let reachable = status.links.map_or(status.ring.members.contains(&node), |links| links.is_reachable(node));
        let link = |(&number, &address): (&u8, &IpAddr)| {
            let state = status.links.and_then(|links| links.links().find(|s| s.host == node && s.link == number));
            LinkState {
                number,
                connected: state.as_ref().map_or(reachable, |state| state.connected),
                mtu: state.map_or(config.totem.net_mtu.saturating_sub(OVERHEAD), |state| state.mtu),
                from: if knet { config.local_node().addresses.get(&number).copied() } else { Some(address) },
                to: knet.then_some(address),
            }
        };
        Some(NodeStatus { node, reachable, links: config.node(node.0)?.addresses.iter().map(link).collect() })
    }
}

/// The service.
#[derive(Debug, Default)]
pub(super) struct Cfg {
    /// Clients that wait to hear whether the node stops.
    stopping: Vec<ClientId>,
    /// Clients that wait for their request to reload to come back, with this node's id.
    asking: Vec<(ClientId, NodeId)>,
    /// Clients that wait until the configuration has been read again.
    reloading: Vec<ClientId>,
}

impl Cfg {
    pub(super) fn serve(&mut self, call: Call<'_>, request: Request) -> Outcome {
        if matches!(request, Request::Kill { .. } | Request::TryShutdown(_) | Request::Reload) {
            call.check_ring()?;
        }
        let Call { now, id, member, store, .. } = call;
        let (config, me) = (store.config(), member.node());
        match request {
            Request::LocalNode => return Ok(Some(Answer::Number(me.0))),
            Request::Links => return Ok(Some(Answer::Links(links(member, config)))),
            Request::NodeStatus(node) => {
                // Without redundant links, an unknown node is one that cannot be reached.
                let plain = config.totem.transport != Transport::Knet;
                let unknown = plain.then_some(NodeStatus { node, reachable: false, links: Vec::new() });
                let status = NodeStatus::of(node, member, config).or(unknown);
                return Ok(Some(Answer::Node(status.ok_or(CsError::FailedOperation)?)));
            }
            Request::Addresses(node) => {
                let node = config.node(if node.0 == 0 { me.0 } else { node.0 }).ok_or(CsError::NotExist)?;
                return Ok(Some(Answer::Addresses(node.addresses.values().copied().collect())));
            }
            Request::Reload => {
                self.asking.push((id, me));
                member.with_control(|control| control.reload());
                return Ok(None);
            }
            Request::TryShutdown(flag) => {
                let timeout = store.keys().get_u32("cfg.shutdown_timeout").unwrap_or(SHUTDOWN_TIMEOUT);
                return self.try_shutdown(now, id, flag, Duration::from_millis(timeout.into()), member);
            }
            Request::Kill { node, reason } => {
                let joined = store.keys().get_str(&format!("runtime.members.{node}.status")) == Some("joined");
                member.with_control(|control| control.kill(node, &reason, joined))?;
            }
            Request::Agree(agrees) => member.with_control(|control| control.reply(id.0, agrees))?,
            Request::Track => member.with_control(|control| control.track(id.0)),
            Request::Untrack => member.with_control(|control| control.untrack(id.0)),
            // The log notices by itself when its file has been moved away.
            Request::ReopenLogs => {}
        }
        Ok(Some(Answer::Done))
    }

    fn try_shutdown(
        &mut self,
        now: Duration,
        id: ClientId,
        flag: ShutdownFlag,
        timeout: Duration,
        member: &mut Member,
    ) -> Outcome {
        member.with_control(|control| {
            control.set_shutdown_timeout(timeout);
            control.try_shutdown(now, id.0, flag)
        })?;
        self.stopping.push(id);
        Ok(None)
    }

    pub(super) fn handle_output(&mut self, output: &ControlOutput, clients: &mut Clients) {
        match *output {
            ControlOutput::AskShutdown(id) => clients.tell(ClientId(id), Event::Shutdown { timed_out: false }),
            ControlOutput::ShutdownTimedOut(id) => clients.tell(ClientId(id), Event::Shutdown { timed_out: true }),
            ControlOutput::ShutdownAnswer(result) => {
                self.stopping.drain(..).for_each(|id| clients.answer(id, result.map(|()| Answer::Done)));
            }
            ControlOutput::Reload { by } => {
                self.reloading.extend(self.asking.extract_if(.., |(_, me)| *me == by).map(|(id, _)| id));
            }
            _ => {}
        }
    }

    pub(super) fn handle_reloaded(&mut self, used: bool, clients: &mut Clients) {
        for id in self.reloading.drain(..) {
            clients.answer(id, if used { Ok(Answer::Done) } else { Err(CsError::InvalidParam) });
        }
    }

    pub(super) fn forget(&mut self, id: ClientId, member: &mut Member) {
        self.stopping.retain(|other| *other != id);
        self.asking.retain(|(other, _)| *other != id);
        self.reloading.retain(|other| *other != id);
        member.with_control(|control| control.untrack(id.0));
    }
}

/// The number of each link and the member's address on it, with a text about the link.
fn links(member: &Member, config: &Config) -> Vec<(String, String)> {
    let mut nodes: Vec<_> =
        config.nodes.iter().filter_map(|node| NodeStatus::of(NodeId(node.id), member, config)).collect();
    nodes.sort_by_key(|status| status.node);
    let sign = |number: u8, status: &NodeStatus| match status.links.iter().find(|link| link.number == number) {
        _ if status.node == member.node() => 'n',
        Some(link) if link.connected => '3',
        Some(_) => '1',
        None => '0',
    };
    let text = |number| match config.totem.transport {
        Transport::Knet => nodes.iter().map(|status| sign(number, status)).collect(),
        _ => "OK".to_owned(),
    };
    config
        .local_node()
        .addresses
        .iter()
        .map(|(number, address)| (format!("{number} {address}"), text(*number)))
        .collect()
}
