//! Finds the members of releases before 0.6.0, which send no history with their offers [CB-14.14].

use std::collections::BTreeMap;

use super::Replica;
use crate::replica::message::Offer;
use crate::replica::{MemberId, Output};

/// Members of releases before 0.6.0 are present. No copy is taken and no request is applied until they have left, or
/// this member has.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Unsupported {
    /// The members of those releases.
    pub members: Vec<MemberId>,
    /// Whether they have to leave. Otherwise they may be running the cluster, and this member has to leave.
    pub must_leave: bool,
}

impl Replica {
    /// Whether a present member has shown that it runs a release before 0.6.0.
    pub fn is_unsupported(&self, member: MemberId) -> bool {
        self.unsupported.contains_key(&member)
    }

    /// The members that keep the copies from being compared. `None` until all offers are there.
    pub fn unsupported(&self) -> Option<Unsupported> {
        if self.unsupported.is_empty() || self.offers.len() < self.peers.len() {
            return None;
        }
        let supported = self.offers.iter().filter(|(member, _)| !self.is_unsupported(**member));
        let ours = Vec::from_iter(supported.map(|(_, offer)| offer.authority));
        let is_majority = ours.len() * 2 > self.cluster.nodes.max(self.peers.len());
        let can_run = is_majority || self.is_upgraded();
        let must_leave = are_outranked(&self.unsupported, &ours, can_run);
        Some(Unsupported { members: self.unsupported.keys().copied().collect(), must_leave })
    }

    /// Whether the newest offered configuration was made without an unsupported member.
    fn is_upgraded(&self) -> bool {
        let epochs = |offer: &Offer| (offer.version.admin_epoch, offer.version.epoch);
        let newest = self.offers.values().map(epochs).max();
        let is_newest = |member| self.offers.get(member).map(epochs) == newest;
        self.histories.iter().any(|(member, history)| is_newest(member) && history.is_last_change_listed())
    }

    /// A member has sent an offer without a history.
    pub(super) fn note_missing_history(&mut self, member: MemberId, authority: u64) {
        if self.history().is_some() && self.peers.contains(&member) {
            // Only its first offer counts. It completes the round by itself, and then has the authority of the others.
            self.unsupported.entry(member).or_insert(authority);
        }
    }

    /// All offers are there. Returns whether all members are supported, and reports it if not.
    pub(super) fn compare_releases(&mut self) -> bool {
        self.outputs.extend((!self.unsupported.is_empty()).then_some(Output::Unsupported));
        self.unsupported.is_empty()
    }
}

/// Whether the authorities of the offers show that the unsupported members do not run the cluster, and that the others
/// do or can. `can_run`: those are a majority, or the cluster was last changed without an unsupported member.
fn are_outranked(unsupported: &BTreeMap<MemberId, u64>, supported: &[u64], can_run: bool) -> bool {
    let ours = supported.iter().copied().max().unwrap_or(0);
    match unsupported.values().copied().max().unwrap_or(0) {
        0 => ours > 0 || can_run,
        // With `no-quorum-policy=ignore`, a node that has just started alone has the highest authority.
        theirs => ours > theirs && supported.len() > unsupported.len(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replica::{Config, Phase};
    use core::time::Duration;

    fn must_leave(unsupported: &[u64], supported: &[u64]) -> bool {
        are_outranked(&(1..).map(MemberId).zip(unsupported.iter().copied()).collect(), supported, supported.len() > 1)
    }

    #[test]
    fn members_that_have_just_started_yield_to_a_running_cluster_or_a_majority() {
        assert!(must_leave(&[0], &[8, 8]) && must_leave(&[0, 0], &[8]) && must_leave(&[0], &[0, 0]));
        assert!(!must_leave(&[0], &[0]) && !must_leave(&[0, 0], &[0]));
    }

    #[test]
    fn members_that_have_had_quorum_yield_only_to_more_members_that_had_it_later() {
        assert!(must_leave(&[4], &[8, 8]));
        assert!(!must_leave(&[8, 8], &[0]), "one node was upgraded too far");
        assert!(!must_leave(&[8], &[8, 0]), "it runs the cluster together with a member of 0.6.0");
        assert!(!must_leave(&[8], &[12]) && !must_leave(&[12], &[8, 8]));
    }

    #[test]
    fn a_member_without_history_stops_the_comparison_until_it_has_left() {
        let (now, [me, other]) = (Duration::ZERO, [1, 2].map(MemberId));
        let mut replica = Replica::recover(Config::new(me, "n1").with_quorum_for_configuration(), &[], now).0;
        let exchange = |replica: &mut Replica, authority: &str| {
            replica.handle_peers(now, &[me, other]);
            let sent = |output| if let Output::Broadcast(bytes) = output { Some(bytes) } else { None };
            let own = std::iter::from_fn(|| replica.poll_output()).filter_map(sent).last().unwrap();
            let theirs = String::from_utf8(own.clone()).unwrap().replace(" history=", " unknown=");
            let theirs = theirs.replace("authority=\"0\"", &format!("authority=\"{authority}\""));
            replica.handle_message(now, other, theirs.as_bytes()).unwrap();
            assert!(replica.is_unsupported(other) && replica.unsupported().is_none());
            replica.handle_message(now, me, &own).unwrap();
            std::assert_matches!(replica.poll_output(), Some(Output::Unsupported));
            assert_eq!(replica.phase(), Phase::Exchanging);
        };
        exchange(&mut replica, "0");
        exchange(&mut replica, "8");
        assert_eq!(replica.unsupported, [(other, 0)].into(), "it has taken that authority from the first round");
        assert_eq!(replica.unsupported(), Some(Unsupported { members: vec![other], must_leave: false }));
        replica.handle_peers(now, &[me]);
        assert!(!replica.is_unsupported(other) && replica.phase() == Phase::Synchronized);
    }
}
