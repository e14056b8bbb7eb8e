//! Keeps the votes of nodes that run only their ring from giving the others quorum [CT-9.17].
//!
//! Such a node stores no change, and tells nobody what it has stored. So with its vote, a stale node would act without
//! what the last quorum knew, such as that a watchdog was stopped. Clients of the ring still see the ring's quorum.

use std::collections::BTreeSet;
use totem_core::groups::{Address, GroupName};
use totem_core::member::{Member, QuorumChange};
use totem_core::quorum::NodeState;
use totem_core::wire::NodeId;

/// A [held](crate::Node::held) node is in this group before it meets the others, so they learn of that with its votes.
/// One that keeps its ring after a shutdown joins it again.
pub(crate) fn group() -> GroupName {
    GroupName::new("metronome-waiting").expect("short enough")
}

/// The waiting members, and the quorum of the others.
#[derive(Clone, Default)]
pub(super) struct Waiting {
    nodes: BTreeSet<NodeId>,
    /// The number of changes of all groups when `nodes` was read.
    changes: u64,
    /// Whether `nodes` has changed since the services were told.
    is_news: bool,
    /// Whether a member has waited since the last report for the services was computed.
    affects_quorum: bool,
    /// The last report of the ring.
    report: Option<QuorumChange>,
    /// The members that have had quorum without waiting ones, if the services were last told of quorum.
    holders: Option<Vec<NodeId>>,
    has_had_quorum: bool,
}

impl Waiting {
    /// The votes of the waiting members. With `allow_downscale`, one that has shut down has withdrawn them already.
    fn votes(&self, member: &Member) -> u32 {
        let infos = self.nodes.iter().filter_map(|&node| member.status().votes?.info(node).ok());
        infos.filter(|info| info.state == NodeState::Member).map(|info| info.votes).fold(0, u32::saturating_add)
    }

    /// Turns a report of the ring into the one for the services.
    pub(super) fn translate(&mut self, member: &Member, report: QuorumChange) -> QuorumChange {
        self.read(member);
        let active = Vec::from_iter(report.members.iter().copied().filter(|node| !self.nodes.contains(node)));
        let quorate = report.quorate && (self.nodes.is_empty() || self.suffice(member, &active));
        self.has_had_quorum |= quorate;
        self.affects_quorum = !self.nodes.is_empty();
        self.holders = quorate.then_some(active);
        self.report = Some(report.clone());
        QuorumChange { quorate, ..report }
    }

    /// Whether the members that do not wait have quorum, given that the ring has it.
    fn suffice(&self, member: &Member, active: &[NodeId]) -> bool {
        let Some(info) = member.status().votes.and_then(|votes| votes.info(NodeId(0)).ok()) else { return false };
        let (votes, holders) = (info.total.saturating_sub(self.votes(member)), self.holders.as_deref());
        // A node that arrives can raise the quorum, as with `last_man_standing`. That must not stop the services.
        let is_kept = holders.is_some_and(|all| all.iter().all(|node| active.contains(node)));
        // The ring has quorum, so the other half has none, and this one knows all that the last quorum knew.
        let wins_tie = info.auto_tie_breaker
            && votes.saturating_mul(2) >= info.highest_expected
            && holders.is_some_and(|all| active.iter().all(|node| all.contains(node)));
        // With `wait_for_all`, only a waiting node may have the latest configuration.
        is_kept || wins_tie || (votes >= info.quorum && (self.has_had_quorum || !info.wait_for_all))
    }

    /// A new report for the services, if they gain or lose quorum although the ring does not. The ring must be settled.
    pub(super) fn poll(&mut self, member: &Member) -> Option<QuorumChange> {
        let (was_quorate, report) = (self.holders.is_some(), self.report.clone()?);
        Some(self.translate(member, report)).filter(|report| report.quorate != was_quorate)
    }

    /// The waiting members, if they have changed.
    pub(super) fn poll_members(&mut self, member: &Member) -> Option<Vec<Address>> {
        self.read(member);
        std::mem::take(&mut self.is_news).then(|| member.in_group(&group()))
    }

    /// Whether [`Self::poll`] can have a result.
    pub(super) fn may_change(&mut self, member: &Member) -> bool {
        self.read(member);
        self.affects_quorum
    }

    fn read(&mut self, member: &Member) {
        if std::mem::replace(&mut self.changes, member.group_changes()) != member.group_changes() {
            let nodes = member.in_group(&group()).iter().map(|process| process.node).collect();
            self.is_news |= self.nodes != nodes;
            self.nodes = nodes;
            self.affects_quorum |= !self.nodes.is_empty();
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::{Node, NodeConfig, Output, Stored};
    use std::net::SocketAddr;
    use std::time::Duration;
    use testnet::ms;

    fn address(at: usize) -> SocketAddr {
        ([10, 0, 0, at as u8 + 1], 7000).into()
    }

    #[derive(Default)]
    struct Ring {
        nodes: Vec<Option<Node>>,
        /// Changes the options of the nodes that start.
        quorum: Option<fn(&mut NodeConfig)>,
        now: Duration,
    }

    impl Ring {
        fn new(size: usize) -> Ring {
            Ring { nodes: (0..size).map(|_| None).collect(), ..Ring::default() }
        }

        fn start(&mut self, at: usize, is_held: bool) {
            let members = (0..self.nodes.len()).map(|at| (at as u16 + 1, format!("n{at}"), address(at)));
            let config = NodeConfig::builder(format!("n{at}"), Duration::from_secs(1_800_000_000)).members(members);
            let mut config =
                config.initial_configuration("property stonith-enabled=false").trusted_network().build().unwrap();
            self.quorum.into_iter().for_each(|change| change(&mut config));
            let start = if is_held { Node::held } else { Node::new };
            self.nodes[at] = Some(start(config, Stored::default(), self.now).unwrap());
        }

        /// Lets 20 s pass. Returns whether the services of n0 have had quorum at any time, and whether they have it.
        fn pass(&mut self) -> (bool, bool) {
            let (end, mut has_had) = (self.now + ms(20_000), false);
            while self.now < end {
                self.now += ms(5);
                for at in 0..self.nodes.len() {
                    self.nodes[at].iter_mut().for_each(|node| node.handle_timeout(self.now));
                    for output in Vec::from_iter(std::iter::from_fn(|| self.nodes[at].as_mut()?.poll_output())) {
                        let Output::Transmit { to, datagram, .. } = output else { continue };
                        let target = (0..self.nodes.len()).find(|&other| address(other).ip() == to.ip()).unwrap();
                        if let Some(node) = &mut self.nodes[target] {
                            node.handle_datagram(self.now, 0, address(at), datagram);
                        }
                    }
                    has_had |= self.first().services.is_quorate();
                }
            }
            (has_had, self.first().services.is_quorate())
        }

        fn stop_services(&mut self, at: usize) {
            let node = self.nodes[at].as_mut().unwrap();
            node.services.keep_ring(self.now, true);
            node.shutdown(self.now);
        }

        fn first(&self) -> &Node {
            self.nodes[0].as_ref().unwrap()
        }
    }

    #[test]
    fn a_held_node_gives_quorum_to_the_ring_and_not_to_the_services() {
        let mut ring = Ring::new(3);
        ring.start(0, false);
        ring.start(1, true);
        assert_eq!(ring.pass(), (false, false));
        assert!(ring.first().member().status().votes.unwrap().is_quorate());

        ring.start(2, false);
        assert_eq!(ring.pass(), (true, true));
        ring.nodes[2] = None;
        assert_eq!(ring.pass(), (true, false));

        ring.nodes[1].as_mut().unwrap().services.release(ring.now);
        ring.nodes[1].as_mut().unwrap().pump(ring.now);
        assert_eq!(ring.pass(), (true, true));
    }

    #[test]
    fn a_held_node_does_not_end_the_wait_for_all() {
        let mut ring = Ring { quorum: Some(|config| config.totem.quorum.two_node = true), ..Ring::new(2) };
        ring.start(0, false);
        ring.start(1, true);
        assert_eq!(ring.pass(), (false, false));
        assert!(ring.first().member().status().votes.unwrap().is_quorate());
    }

    #[test]
    fn a_held_node_takes_no_tie_breaker_away() {
        let mut ring = Ring { quorum: Some(|config| config.totem.quorum.auto_tie_breaker = true), ..Ring::new(4) };
        (0..4).for_each(|at| ring.start(at, false));
        assert_eq!(ring.pass(), (true, true));
        ring.nodes[3] = None;
        ring.pass();
        ring.start(3, true);
        ring.pass();
        ring.nodes[2] = None;
        assert_eq!(ring.pass(), (true, true));
    }

    #[test]
    fn a_coordinator_that_keeps_its_ring_is_replaced() {
        let mut ring = Ring::new(3);
        (0..3).for_each(|at| ring.start(at, false));
        (0..2).for_each(|_| _ = ring.pass());
        let leaving = ring.nodes.iter().flatten().position(|node| node.is_dc()).unwrap();
        ring.stop_services(leaving);
        ring.pass();
        let others = || ring.nodes.iter().flatten().filter(|node| !node.services.is_drained());
        assert_eq!(others().filter(|node| node.is_dc()).count(), 1);
        assert!(others().all(|node| node.services.members().len() == 3 && node.services.group().len() == 2));
        // Else a node with a watchdog would expect to lose its quorum.
        let quorum = others().next().unwrap().services.present_quorum().unwrap();
        assert!(!quorum.ends_without(&[leaving as u32 + 1].into()));
        assert!(quorum.ends_without(&[(leaving as u32 + 1) % 3 + 1].into()));

        ring.nodes[leaving].as_mut().unwrap().services.keep_ring(ring.now, false);
        ring.nodes[leaving].as_mut().unwrap().pump(ring.now);
        ring.pass();
        assert_eq!(ring.nodes[(leaving + 1) % 3].as_ref().unwrap().services.members().len(), 2);
    }

    #[test]
    fn a_node_that_has_shut_down_gives_quorum_only_to_the_ring() {
        for downscales in [false, true] {
            let downscale: fn(&mut NodeConfig) = |config| config.totem.quorum.allow_downscale = true;
            let mut ring = Ring { quorum: downscales.then_some(downscale), ..Ring::new(3) };
            (0..3).for_each(|at| ring.start(at, false));
            (0..2).for_each(|_| _ = ring.pass());
            ring.stop_services(1);
            assert_eq!(ring.pass(), (true, true));
            ring.stop_services(2);
            assert_eq!(ring.pass(), (true, false));
            assert_eq!(ring.first().member().status().votes.unwrap().is_quorate(), !downscales);
        }
    }

    #[test]
    fn a_node_that_is_shut_down_while_it_joins_tells_the_others() {
        let mut ring = Ring::new(3);
        (0..2).for_each(|at| ring.start(at, false));
        (0..2).for_each(|_| _ = ring.pass());
        ring.start(2, true);
        ring.pass();
        let node = ring.nodes[2].as_mut().unwrap();
        node.services.release(ring.now);
        node.shutdown(ring.now);
        ring.pass();
        let cib = ring.first().cib();
        let mut states = cib.children(cib.child(cib.root(), "status").unwrap());
        let state = states.find(|&state| cib.attr(state, "uname") == Some("n2")).unwrap();
        assert_eq!([cib.attr(state, "expected"), cib.attr(state, "join")], [Some("down"); 2]);
        assert_eq!(ring.first().services.members(), [1, 2]);
    }
}
