//! Selects the wire protocol of a node: Pacemaker's or Metronome's.
//!
//! Two protocols on one ring would make two clusters with one quorum, so a node decides before it runs anything:
//!
//! | it finds | it does |
//! | --- | --- |
//! | the file `peers` in its state directory | speaks Pacemaker's protocol from its start |
//! | members in Pacemaker's group of controllers | discards its own CIB, and uses their protocol |
//! | the same, but its own cluster is in service or was confirmed | continues as it is, and warns |
//! | a coordinator of an untried release | ends and says so, unless that is allowed |
//! | that the upgrade was confirmed | switches to its own protocol permanently, at the same message as all others |

use super::{Joined, Output, Peers};
use crate::RingCommand;
use crate::context::Context;
use crate::membership::Regrouping;
use crate::pacemaker::codec::Codec;
use crate::supervisor::STAY_DOWN;
use crate::wire::Envelope;
use cib_core::cib::peer::Release;
use policy_core::coordinator::controller::{self, FeatureSet, NodeId, Receiver};
use totem_core::groups::Address;

/// The other ring members, by protocol.
#[derive(Clone, Debug, Default)]
pub(super) struct Neighbours {
    /// The members of Metronome's own group, while this node speaks Pacemaker's protocol.
    own: Vec<NodeId>,
    /// The members of Pacemaker's group, while it does not.
    theirs: Vec<NodeId>,
    /// Those of them that it has warned of.
    warned: Vec<NodeId>,
    /// Since its start, it was a member of a cluster of Metronome's nodes that has resources and quorum.
    in_service: bool,
    had_quorum: bool,
    allows_untried: bool,
    /// The feature set of the copy of Pacemaker's document with which it started.
    stored: Option<FeatureSet>,
}

impl Peers {
    /// Joins Pacemaker's groups. The components must not have seen any other group.
    pub(crate) fn join_groups(&mut self, cx: &Context<'_>) {
        debug_assert!(cx.is_beside_pacemaker(), "the replica has switched first");
        let doc = cx.cib();
        let stored = doc.attr(doc.root(), "crm_feature_set").filter(|_| cx.replica.has_pacemakers_copy());
        // Without a copy it begins with its own, with which it loses every election.
        let own = cx.config.feature_set.clone();
        let (release, stored) = (Release::of(stored.unwrap_or_default()), stored.and_then(|text| text.parse().ok()));
        self.neighbours.stored = stored;
        let feature_set = self.neighbours.stored.clone().map_or(own.clone(), |stored| own.min(stored));
        let mut codec = Codec::new(&cx.config.name, cx.config.process_id, cx.config.uuid(), feature_set.clone());
        codec.release = release;
        self.joined = Some(Box::new(Joined {
            codec,
            processes: Default::default(),
            offered: false,
            replication: Default::default(),
            rebooted: Default::default(),
            unsupported: Vec::new(),
        }));
        self.outbox.push(Output::Imitate(release, feature_set));
        self.outbox.push(Output::Ring(RingCommand::JoinPacemaker));
        self.outbox.warn("This cluster speaks Pacemaker's protocol, and so does this node".to_owned());
    }

    /// These processes are in Pacemaker's group of controllers, and this node is not.
    pub(super) fn notice_pacemaker(&mut self, cx: &Context<'_>, processes: &[Address], holds_resources: bool) {
        self.note_service(cx);
        self.neighbours.theirs = processes.iter().map(|process| process.node.0).collect();
        if processes.is_empty() || self.neighbours.in_service || cx.releases.confirmed() > 1 {
            return self.warn_of_pacemaker(cx);
        }
        if holds_resources {
            let text =
                "Pacemaker has appeared in the ring. This node ends, and joins that cluster when it is started again";
            self.outbox.call_attention(text);
            self.outbox.push(Output::Exit(1));
            return;
        }
        self.neighbours.own = cx.group().to_vec();
        self.outbox.push(Output::Switch);
    }

    /// Notes whether the cluster of Metronome's nodes is in service. Members of the ring that run Corosync alone may
    /// yet start Pacemaker, so most must be in it.
    pub(crate) fn note_service(&mut self, cx: &Context<'_>) {
        self.neighbours.had_quorum |= cx.is_quorate();
        if self.neighbours.in_service || !cx.is_quorate() || cx.is_beside_pacemaker() {
            return;
        }
        let doc = cx.cib();
        let resources = doc.path(doc.root(), &["configuration", "resources"]).is_some_and(|n| doc.has_nodes(n));
        self.neighbours.in_service =
            resources && !cx.membership.is_changing() && cx.group().len() * 2 > cx.members().len();
    }

    /// Warns of Pacemaker nodes that this node will not join. If they form the actual cluster, this node exits.
    pub(crate) fn warn_of_pacemaker(&mut self, cx: &Context<'_>) {
        if cx.membership.is_changing() || self.joined.is_some() {
            return;
        }
        let real: Vec<NodeId> = self.neighbours.theirs.iter().copied().filter(|id| !cx.group().contains(id)).collect();
        if std::mem::replace(&mut self.neighbours.warned, real.clone()) == real || real.is_empty() {
            return;
        }
        let names = real.iter().map(|&id| cx.name_of(id)).collect::<Vec<_>>().join(", ");
        let text = if self.neighbours.in_service || real.len() < cx.group().len() {
            format!(
                "Pacemaker runs on {names}, but this cluster does not speak its protocol: stop it there, or both will \
                 start the services"
            )
        } else {
            self.outbox.push(Output::Exit(STAY_DOWN));
            format!(
                "Pacemaker runs on {names}, but this node's state directory is from a cluster that has left its \
                 protocol. This node ends and stays down: move the directory away to join them"
            )
        };
        self.outbox.call_attention(text);
    }

    /// Whether this node has yet to find the cluster of Pacemaker that it belongs to.
    pub(crate) fn awaits_pacemaker(&self, cx: &Context<'_>) -> bool {
        cx.is_beside_pacemaker() && !cx.is_quorate() && !self.neighbours.had_quorum
    }

    /// Ends this node if a coordinator is of an untried release that it has not joined before: its copy of the CIB
    /// could diverge, and with it its decisions.
    pub(super) fn refuses_release(
        &mut self,
        cx: &Context<'_>,
        ending: Option<u8>,
        coordinator: NodeId,
        feature_set: &FeatureSet,
    ) -> bool {
        let is_allowed = self.neighbours.allows_untried || self.neighbours.stored.as_ref() == Some(feature_set);
        let refuses = !is_allowed && Release::is_untried(&feature_set.to_string());
        if refuses {
            self.outbox.push(Output::Exit(STAY_DOWN));
        }
        if refuses && ending.is_none() {
            self.outbox.call_attention(format!(
                "{} runs a Pacemaker of feature set {feature_set}, which is untried. This node ends and stays \
                 down: start it with --untried-pacemaker to join anyway",
                cx.name_of(coordinator)
            ));
        }
        refuses
    }

    /// Handles a change of Metronome's own group while this node speaks Pacemaker's protocol.
    pub(crate) fn handle_own_group(&mut self, members: Vec<NodeId>) {
        self.neighbours.own = members;
        self.neighbours.own.sort();
    }

    /// Whether a node that takes part runs Pacemaker.
    pub(crate) fn runs_pacemaker(&self, cx: &Context<'_>, id: NodeId) -> bool {
        cx.is_beside_pacemaker() && cx.group().contains(&id) && !self.neighbours.own.contains(&id)
    }

    /// Handles a message in Metronome's own protocol while this node speaks Pacemaker's. Nodes send some before they
    /// notice Pacemaker, but no offers to join.
    pub(crate) fn receive_native(&mut self, cx: &Context<'_>, from: NodeId, envelope: &Envelope) {
        let me = Receiver::Node(cx.config.id);
        if from != cx.config.id
            && matches!(envelope, Envelope::Controller(to, controller::Message::JoinOffer { .. }) if *to == me)
        {
            self.outbox.call_attention(format!(
                "{} coordinates a cluster that does not speak Pacemaker's protocol, but this node's state \
                 directory is from one that does. This node ends and stays down: to join, move that directory \
                 and Pacemaker's cib.xml away",
                cx.name_of(from)
            ));
            self.outbox.push(Output::Exit(STAY_DOWN));
        }
    }

    /// The upgrade was confirmed. Returns the step to Metronome's own group. Pacemaker's groups are still read until
    /// the copies have been compared, because each member's last message there comes before its part in that
    /// comparison.
    pub(crate) fn leave(&mut self, cx: &Context<'_>) -> Regrouping {
        self.neighbours.in_service = true;
        let (before, group) = (cx.group(), self.neighbours.own.clone());
        let left = before.iter().copied().filter(|id| !group.contains(id)).collect();
        let joined = group.iter().copied().filter(|id| !before.contains(id)).collect();
        Regrouping { group, joined, left }
    }

    pub(crate) fn allow_untried(&mut self, may: bool) {
        self.neighbours.allows_untried = may;
    }

    /// The copies are equal. If Pacemaker's protocol was given up before that, its groups are left.
    pub(crate) fn forget_pacemaker(&mut self, cx: &Context<'_>) {
        if !cx.is_beside_pacemaker() && self.joined.take().is_some() {
            self.outbox.push(Output::Ring(RingCommand::LeavePacemaker));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Fixture;

    #[test]
    fn a_node_joins_the_pacemaker_that_it_finds_unless_it_runs_resources() {
        let node = Fixture::new(2, "").with_group(&[1]);
        let theirs = [Address { node: totem_core::wire::NodeId(2), pid: 9, reason: totem_core::groups::Reason::None }];
        let mut peers = Peers::default();
        peers.notice_pacemaker(&node.at(0), &theirs, true);
        std::assert_matches!(peers.outbox.take()[..], [Output::Exit(1)]);
        peers.notice_pacemaker(&node.at(0), &theirs, false);
        std::assert_matches!(peers.outbox.take()[..], [Output::Switch]);
    }
}
