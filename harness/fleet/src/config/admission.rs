//! Admits new members that this one does not list, and keeps new members from starting a second fleet. [SV-17.8]

use super::member_list::{AddressBook, Roster};
use super::{MAX_MEMBERS, is_name};
use crate::runtime::engine::Core;
use crate::runtime::ring::RingCommand;
use crate::{Config, Primary, Trouble};
use std::collections::BTreeSet;
use totem_core::link::Introduction;
use totem_core::services::BootstrapRule;
use totem_core::wire::NodeId;

/// This member's own admission.
#[derive(Default)]
pub(super) struct Admission {
    announced: Introduction,
    /// It has voted while most members listed it. If they no longer do, they mean to remove it.
    is_complete: bool,
}

impl Core {
    /// The introductions of processes that could be members.
    pub(super) fn introductions(&self) -> impl Iterator<Item = (NodeId, &Introduction)> {
        let roster = self.roster.borrow().clone();
        let all = self.lists.contacts().into_iter().flat_map(|contacts| &contacts.introductions);
        all.map(|(node, theirs)| (*node, theirs)).filter(move |(node, theirs)| {
            let has_same_links =
                theirs.addresses.iter().map(|at| at.is_ipv4()).eq(roster.own().iter().map(|at| at.is_ipv4()));
            let is_other = |name: &String| Config::number(name) == *node && *name != theirs.name;
            let is_named = is_name(&theirs.name) && Config::number(&theirs.name) == *node;
            has_same_links && is_named && !roster.configured.keys().any(is_other)
        })
    }

    pub(super) fn is_verified(&self, node: NodeId) -> bool {
        self.lists.contacts().is_some_and(|contacts| contacts.verified.contains(&node))
    }

    /// The identity of this member's fleet, as in its introduction. A fleet without directories has none.
    pub(super) fn identity(&self) -> &str {
        &self.reconfiguration.admission.announced.cluster
    }

    /// Whether a process has the state of another fleet.
    fn is_foreign(&self, theirs: &Introduction) -> bool {
        !self.identity().is_empty() && !theirs.cluster.is_empty() && theirs.cluster != self.identity()
    }

    /// The processes that list this member, and that it neither lists nor knows to be removed.
    fn unlisted<'a>(&'a self, roster: &'a Roster) -> impl Iterator<Item = (NodeId, &'a Introduction)> {
        self.introductions().filter(|(_, theirs)| {
            theirs.members.contains(&Config::number(&self.config.name))
                && !roster.configured.contains_key(&theirs.name)
                && !self.is_removed(&theirs.name)
        })
    }

    /// The new members whose lists extend this member's.
    pub(super) fn admitted(&self, roster: &Roster) -> AddressBook {
        let (own, voters) = (roster.nodes(), self.services.voters());
        let admitted = self.unlisted(roster).filter(|(node, theirs)| {
            let is_known = roster.admitted.contains_key(&theirs.name);
            let asks = theirs.is_joining && own.is_subset(&theirs.members) && !self.is_rival(roster, theirs);
            let asks = asks && !self.is_foreign(theirs);
            // Only the state tells who was removed. It cannot be read while the view waits for this very member.
            let is_awaited = self.shared.view.borrow().iter().any(|view| view.awaited.contains(node));
            let may_join = self.services.has_state() || theirs.voters.contains(node) || is_awaited;
            if voters.contains(node) { is_known } else { self.is_verified(*node) && (is_known || (asks && may_join)) }
        });
        let admitted = admitted.take(MAX_MEMBERS.saturating_sub(own.len()));
        admitted.map(|(_, theirs)| (theirs.name.clone(), theirs.addresses.clone())).collect()
    }

    /// The members that this one does not list, but that vote or are in the lists of others.
    pub(super) fn adopted(&self, roster: &Roster) -> AddressBook {
        let (lacking, voters) = (self.lists.lacking(), self.services.voters());
        let listed = lacking.iter().filter(|(node, listed)| {
            Config::number(&listed.name) == **node && listed.addresses.len() == roster.own().len()
        });
        let mut adopted: AddressBook =
            listed.map(|(_, listed)| (listed.name.clone(), listed.addresses.values().copied().collect())).collect();
        // The others may have removed and disconnected these already. A ring with them would keep this member out.
        let (me, unlisted) = (Config::number(&self.config.name), self.unlisted_voters(&voters));
        let remembers = |node: &NodeId| {
            let has_state = self.introductions().any(|(other, theirs)| other == *node && !theirs.voters.is_empty());
            *node == me || (has_state && self.is_verified(*node))
        };
        // A member that can act needs their votes until it has removed them.
        let may_drop = !self.shared.can_act() && voters.difference(&unlisted).all(remembers);
        for (node, theirs) in self.introductions().filter(|(_, it)| !roster.configured.contains_key(&it.name)) {
            let is_dropped = may_drop && unlisted.contains(&node) && !theirs.is_joining;
            if lacking.contains_key(&node) || (voters.contains(&node) && !is_dropped) {
                adopted.retain(|_, at| *at != theirs.addresses);
                adopted.insert(theirs.name.clone(), theirs.addresses.clone());
            }
        }
        adopted.retain(|name, _| !self.is_removed(name));
        adopted
    }

    /// Whether this member is a majority by itself because it lists no other.
    fn is_alone(&self, roster: &Roster) -> bool {
        roster.config.members.len() == 1 && self.services.voters().len() == 1
    }

    /// Whether this member is alone, and the other one belongs to a fleet that can act without it.
    fn is_rival(&self, roster: &Roster, theirs: &Introduction) -> bool {
        let others = theirs.voters.iter().filter(|node| **node != Config::number(&self.config.name)).count();
        // A volume from before this fleet has shrunk still names the removed voters.
        let is_outdated = || self.changed_members().any(|node| theirs.voters.contains(&node));
        self.is_alone(roster)
            && (others * 2 > theirs.voters.len() || (others > 0 && !theirs.is_joining))
            && !is_outdated()
    }

    pub(super) fn leave_if_second_fleet(&mut self, roster: &Roster) {
        let rival = self.unlisted(roster).find(|(node, theirs)| {
            self.is_verified(*node) && !roster.admitted.contains_key(&theirs.name) && self.is_rival(roster, theirs)
        });
        let anonymous = self.lists.contacts().and_then(|contacts| contacts.anonymous).filter(|_| self.is_alone(roster));
        let from = rival.and_then(|(_, theirs)| theirs.addresses.first().copied()).or(anonymous);
        if let Some(from) = from.filter(|_| self.leave_deadline.is_none()) {
            (self.log)(&format!(
                "this process lists only itself, but {from} lists it in a fleet: it leaves before there are two \
                 leaders. Start it with all members, or at another port"
            ));
            self.leave(None);
        }
    }

    /// Decides whether this member joins or may bootstrap, and tells the others.
    pub(super) fn introduce(&mut self, roster: &Roster) {
        let (me, members) = (Config::number(&self.config.name), roster.nodes());
        let listed = || self.introductions().filter(|(node, _)| members.contains(node)).map(|(_, theirs)| theirs);
        let is_new_to = |theirs: &Introduction| !theirs.members.contains(&me) || !theirs.voters.contains(&me);
        let running = listed().find(|theirs| is_new_to(theirs) && !theirs.voters.is_empty() && !theirs.is_provisional);
        let rule = running.map_or(BootstrapRule::AllVoters, |it| BootstrapRule::Join(it.voters.clone()));
        let omitting = listed().filter(|theirs| !theirs.members.contains(&me)).count();
        let listing = 1 + listed().filter(|theirs| theirs.members.contains(&me)).count();
        self.services.set_bootstrap_rule(self.clock.now(), rule);
        let awaited = self.services.awaited_for_bootstrap().into_iter().map(|node| roster.name(node));
        let awaited = Vec::from_iter(awaited.collect::<BTreeSet<_>>());
        let standing = self.shared.view.borrow().as_ref().map(|view| view.standing);
        let waits = !awaited.is_empty() && matches!(standing, Some(Primary::NoMemory { remember: 0, .. }));
        let trouble = waits.then_some(Trouble::NotBootstrapped { awaited });
        self.set_issues(|trouble| matches!(trouble, Trouble::NotBootstrapped { .. }), trouble);

        let has_vote = self.reconfiguration.votes.is_voter && self.has_vote();
        let (admission, state) = (&mut self.reconfiguration.admission, self.services.is_provisional());
        admission.is_complete |= has_vote && listing * 2 > members.len();
        let mut own = Introduction::default();
        (own.name, own.addresses, own.members) = (self.config.name.clone(), roster.own().to_vec(), members);
        own.voters = state.map(|_| self.services.voters()).unwrap_or_default();
        (own.is_provisional, own.is_joining) = (state == Some(true), omitting > 0 && !admission.is_complete);
        own.namespace = self.config.namespace.clone().unwrap_or_default();
        own.cluster = self.services.health().cluster.map(|id| id.to_string()).unwrap_or_default();
        if admission.announced != own {
            admission.announced.clone_from(&own);
            self.ring_commands.push(RingCommand::Describe(own));
        }
    }
}
