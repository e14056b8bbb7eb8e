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

use super::Peers;
use crate::pacemaker::codec::Codec;
use crate::supervisor::STAY_DOWN;
use crate::wire::Envelope;
use crate::{Services, Wish};
use cib_core::cib::peer::Release;
use policy_core::coordinator::attributes::{self, Attributes};
use policy_core::coordinator::controller::{self, Controller, FeatureSet, NodeId, Receiver};
use std::time::Duration;
use totem_core::groups::Address;

/// The other ring members, by protocol.
#[derive(Clone, Debug, Default)]
pub(crate) struct Neighbours {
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

impl Services {
    /// Joins Pacemaker's groups. The components must not have seen any other group.
    pub(crate) fn join_pacemaker_groups(&mut self) {
        let doc = self.cib();
        let stored = doc.attr(doc.root(), "crm_feature_set").filter(|_| self.replica.has_pacemakers_copy());
        // Without a copy it begins with its own, with which it loses every election.
        let own = self.config.feature_set.clone();
        let (release, stored) = (Release::of(stored.unwrap_or_default()), stored.and_then(|text| text.parse().ok()));
        self.replica.set_pacemaker_release(release);
        self.neighbours.stored = stored;
        let feature_set = self.neighbours.stored.clone().map_or(own.clone(), |stored| own.min(stored));
        self.peers = Some(Box::new(Peers {
            codec: Codec::new(&self.config.name, self.config.process_id, self.config.uuid(), feature_set),
            processes: Default::default(),
            offered: false,
            replication: Default::default(),
            rebooted: Default::default(),
            unsupported: Vec::new(),
        }));
        self.controller.handle_formats(controller::Formats::default());
        self.claim_feature_set();
        self.outgoing.push(Wish::JoinPacemaker);
        self.warn("This cluster speaks Pacemaker's protocol, and so does this node".to_owned());
    }

    /// These processes are in Pacemaker's group of controllers, and this node is not.
    pub(super) fn notice_pacemaker(&mut self, now: Duration, processes: &[Address]) {
        self.note_service();
        self.neighbours.theirs = processes.iter().map(|process| process.node.0).collect();
        if processes.is_empty() || self.neighbours.in_service || self.releases.confirmed() > 1 {
            return self.warn_of_pacemaker();
        }
        if self.executor.may_hold_something() {
            let text =
                "Pacemaker has appeared in the ring. This node ends, and joins that cluster when it is started again";
            self.call_attention(text);
            self.ending = Some(1);
            return;
        }
        self.neighbours.own = self.group().to_vec();
        self.membership.set_group(Vec::new());
        self.replica.join_pacemaker();
        self.requests.forget_own_writes();
        let leaving = self.controller.status().shutting_down;
        self.syncing = None;
        self.controller = Controller::new(self.config.identity(), now);
        if self.pacemaker_remote {
            self.controller.enable_pacemaker_remote();
        }
        self.attributes = Attributes::new(self.config.id, &self.config.name, Duration::ZERO, now);
        self.controller.set_nodes(self.config.whole_cluster());
        self.controller.set_calendar(now, self.config.epoch + now, self.utc_offset);
        self.join_pacemaker_groups();
        self.controller.handle_cib(now, self.replica.cib().document(), &[], None);
        self.configure_fencer(now);
        self.membership.repeat_view();
        if !self.membership.is_changing() {
            self.show_view(now);
        }
        if leaving {
            self.controller.shutdown(now);
        }
    }

    /// Notes whether the cluster of Metronome's nodes is in service. Members of the ring that run Corosync alone may
    /// yet start Pacemaker, so most must be in it.
    pub(crate) fn note_service(&mut self) {
        self.neighbours.had_quorum |= self.membership.is_quorate();
        if self.neighbours.in_service || !self.membership.is_quorate() || self.is_beside_pacemaker() {
            return;
        }
        let doc = self.cib();
        let resources = doc.path(doc.root(), &["configuration", "resources"]).is_some_and(|n| doc.has_nodes(n));
        self.neighbours.in_service = resources
            && !self.membership.is_changing()
            && self.membership.group().len() * 2 > self.membership.members().len();
    }

    /// Warns of Pacemaker nodes that this node will not join. If they form the actual cluster, this node exits.
    pub(crate) fn warn_of_pacemaker(&mut self) {
        if self.membership.is_changing() || self.peers.is_some() {
            return;
        }
        let real: Vec<NodeId> =
            self.neighbours.theirs.iter().copied().filter(|id| !self.membership.group().contains(id)).collect();
        if std::mem::replace(&mut self.neighbours.warned, real.clone()) == real || real.is_empty() {
            return;
        }
        let names = real.iter().map(|&id| self.name_of(id)).collect::<Vec<_>>().join(", ");
        let text = if self.neighbours.in_service || real.len() < self.membership.group().len() {
            format!(
                "Pacemaker runs on {names}, but this cluster does not speak its protocol: stop it there, or both will \
                 start the services"
            )
        } else {
            self.ending = Some(STAY_DOWN);
            format!(
                "Pacemaker runs on {names}, but this node's state directory is from a cluster that has left its \
                 protocol. This node ends and stays down: move the directory away to join them"
            )
        };
        self.call_attention(text);
    }

    /// Whether this node has yet to find the cluster of Pacemaker that it belongs to.
    pub(crate) fn awaits_pacemaker(&self) -> bool {
        self.is_beside_pacemaker() && !self.membership.is_quorate() && !self.neighbours.had_quorum
    }

    /// Lets this node join a Pacemaker whose release is [untried](Release::is_untried).
    pub fn allow_untried_pacemaker(&mut self, may: bool) {
        self.neighbours.allows_untried = may;
    }

    /// Ends this node if a coordinator is of an untried release that it has not joined before: its copy of the CIB
    /// could diverge, and with it its decisions.
    pub(super) fn refuses_release(&mut self, coordinator: NodeId, feature_set: &FeatureSet) -> bool {
        let is_allowed = self.neighbours.allows_untried || self.neighbours.stored.as_ref() == Some(feature_set);
        let refuses = !is_allowed && Release::is_untried(&feature_set.to_string());
        if refuses && self.ending.replace(STAY_DOWN).is_none() {
            self.call_attention(format!(
                "{} runs a Pacemaker of feature set {feature_set}, which is untried. This node ends and stays \
                 down: start it with --untried-pacemaker to join anyway",
                self.name_of(coordinator)
            ));
        }
        refuses
    }

    /// Handles a change of Metronome's own group while this node speaks Pacemaker's protocol.
    pub(crate) fn neighbours_changed(&mut self, members: Vec<NodeId>, joined: &[NodeId]) {
        self.neighbours.own = members;
        self.neighbours.own.sort();
        if !joined.is_empty() {
            self.introduce(joined);
        }
    }

    /// Whether a node that takes part runs Pacemaker.
    pub(crate) fn runs_pacemaker(&self, id: NodeId) -> bool {
        self.is_beside_pacemaker() && self.membership.group().contains(&id) && !self.neighbours.own.contains(&id)
    }

    /// Handles a message in Metronome's own protocol while this node speaks Pacemaker's. Nodes send some before they
    /// notice Pacemaker, but no offers to join.
    pub(crate) fn receive_native(&mut self, from: NodeId, envelope: &Envelope) {
        let me = Receiver::Node(self.config.id);
        if from != self.config.id
            && matches!(envelope, Envelope::Controller(to, controller::Message::JoinOffer { .. }) if *to == me)
        {
            self.call_attention(format!(
                "{} coordinates a cluster that does not speak Pacemaker's protocol, but this node's state \
                 directory is from one that does. This node ends and stays down: to join, move that directory \
                 and Pacemaker's cib.xml away",
                self.name_of(from)
            ));
            self.ending = Some(STAY_DOWN);
        }
    }

    /// The upgrade was confirmed: all components continue in Metronome's own group. Pacemaker's groups are still read
    /// until the copies have been compared, because each member's last message there comes before its part in that
    /// comparison.
    pub(crate) fn leave_pacemaker(&mut self, now: Duration) {
        self.replica.leave_pacemaker();
        self.neighbours.in_service = true;
        self.controller.set_beside_pacemaker(false, self.config.feature_set.clone());
        self.attributes.set_beside_pacemaker(false, self.config.feature_set.clone());
        self.begin_formats();
        let before = self.group().to_vec();
        self.membership.set_group(self.neighbours.own.clone());
        let left: Vec<NodeId> = before.iter().copied().filter(|id| !self.membership.group().contains(id)).collect();
        let joined: Vec<NodeId> = self.membership.group().iter().copied().filter(|id| !before.contains(id)).collect();
        self.notify_group_change(now, &joined, &left);
        self.begin_ownership_view();
        // As in a join ([PP-4.5]). Otherwise the next node that starts would make the cluster one of mixed versions.
        let feature_set = self.config.feature_set.to_string();
        let _ =
            self.attributes.request(attributes::Request::update("#feature-set", Some(&feature_set), &self.config.name));
        self.update_failure_detection();
    }

    /// The copies are equal. If Pacemaker's protocol was given up before that, its groups are left.
    pub(crate) fn forget_pacemaker(&mut self) {
        if !self.is_beside_pacemaker() && self.peers.take().is_some() {
            self.outgoing.push(Wish::LeavePacemaker);
        }
    }
}
