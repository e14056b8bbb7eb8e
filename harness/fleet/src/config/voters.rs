//! Changes the voters as members come and go, one committed change at a time. [SV-17.8]

use super::member_list::{PREFIX, RETRY_INTERVAL};
use crate::runtime::engine::Core;
use crate::{Config, Outcome, Request, Trouble};
use std::collections::BTreeSet;
use std::time::Duration;
use totem_core::services::RequestId;
use totem_core::wire::NodeId;

/// How long a running member that has lost its vote waits for the entry that removes it.
const REJOIN_DELAY: Duration = Duration::from_secs(5);
/// How long changes fail before that is reported. Concurrent ones refuse each other for a moment.
const REPORT_DELAY: Duration = Duration::from_secs(5);
/// Fewer voters tolerate no failure, so departures never shrink a fleet further.
const MIN_VOTERS: usize = 3;

#[derive(Default)]
pub(super) struct Votes {
    /// This member's pending voter change.
    pending: Option<RequestId>,
    /// The voters are to be checked as soon as this member has stored the state.
    postponed: bool,
    /// Whether this member was a voter at the last check, and when it may ask for a vote that it has lost.
    pub(super) is_voter: bool,
    may_vote_at: Duration,
    /// Since when every attempt at a change has failed, and the last reason.
    failure: Option<(Duration, String)>,
}

/// How many of `present` voters may stop; `None` if they are no majority.
fn spare(present: usize, voters: usize) -> Option<usize> {
    present.checked_sub(voters / 2 + 1)
}

impl Core {
    /// Adds this member as a voter, or removes a voter that has left or that no member lists any more.
    pub(crate) fn update_voters(&mut self) {
        // One change at a time: only then does every majority of the old voters overlap every one of the new.
        if self.reconfiguration.votes.pending.is_some() {
            return;
        }
        // After a crash, a new voter that has stored nothing would look like one that has lost its data.
        self.reconfiguration.votes.postponed = !(self.services.is_primary() && self.services.health().caught_up);
        if self.reconfiguration.votes.postponed {
            return;
        }
        let (me, voters) = (Config::number(&self.roster.borrow().config.name), self.services.voters());
        let now = self.clock.now();
        if std::mem::replace(&mut self.reconfiguration.votes.is_voter, voters.contains(&me)) && !voters.contains(&me) {
            self.reconfiguration.votes.may_vote_at = now + REJOIN_DELAY;
        }
        let is_leaving = self.leave_deadline.is_some();
        let gone = self.unlisted_voters(&voters).pop_first();
        let gone = gone.or_else(|| self.lost_newcomer(&voters));
        let request = match gone.filter(|_| !is_leaving).or_else(|| self.departed_voter()) {
            _ if !voters.contains(&me) && is_leaving => return,
            _ if !voters.contains(&me) && self.may_be_removed(now) => {
                return self.reconfiguration.votes.postponed = true;
            }
            _ if !voters.contains(&me) => Request::add_voter(me),
            Some(gone) => {
                debug_assert!(voters.contains(&gone), "{gone} has no vote to remove");
                debug_assert!(voters.len() > 2, "one of two voters would take the majority for itself");
                Request::remove_voter(gone)
            }
            None => return self.reconfiguration.votes.failure = None,
        };
        self.reconfiguration.votes.pending = Some(self.services.request(now, request));
    }

    /// Whether this member has been removed, or may be between the two steps of [`crate::Fleet::remove_member`].
    fn may_be_removed(&self, now: Duration) -> bool {
        self.is_removed(&self.config.name)
            || now < self.reconfiguration.votes.may_vote_at
            || self.services.has_uncommitted_writes(PREFIX)
    }

    /// Whether this member counts towards the majority, by a committed change.
    pub(crate) fn has_vote(&self) -> bool {
        let is_pending = self.reconfiguration.votes.pending.is_some() && !self.reconfiguration.votes.is_voter;
        !is_pending && self.services.voters().contains(&Config::number(&self.config.name))
    }

    pub(crate) fn resume_voter_update(&mut self) {
        let Votes { postponed, pending, .. } = self.reconfiguration.votes;
        debug_assert!(!postponed || pending.is_none(), "a change is both postponed and pending");
        if postponed {
            self.update_voters();
        }
    }

    /// The voters that none of the remaining voters lists, even as an admitted member.
    pub(super) fn unlisted_voters(&self, voters: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
        // A member whose name does not resolve is missing from the ring's lists, but must remain a voter.
        self.unkept_voters(voters, |by, node| {
            self.lists.is_listed(node, [by]) != Some(false) || self.is_configured_at(by, node) == Some(true)
        })
    }

    /// An absent voter that was only admitted, if the others can afford a restart only without such votes.
    fn lost_newcomer(&self, voters: &BTreeSet<NodeId>) -> Option<NodeId> {
        let missing = self.missing_voters();
        // Otherwise the removed members and one that restarts empty could be a majority of their list.
        if missing.is_empty() || !self.services.is_durable() || !self.shared.can_act() {
            return None;
        }
        let admitted = self.unkept_voters(voters, |by, node| self.is_configured_at(by, node) != Some(false));
        let (mut lost, present) = (&admitted & &missing, voters.len() - missing.len());
        let (before, after) = (spare(present, voters.len()), spare(present, voters.len() - lost.len()));
        lost.pop_last().filter(|_| before == Some(0) && after > before)
    }

    /// Whether a member has another in its `Config`, or through `add_member`; `None` if it has not said so.
    fn is_configured_at(&self, by: NodeId, node: NodeId) -> Option<bool> {
        if by == Config::number(&self.config.name) {
            return Some(self.roster.borrow().nodes().contains(&node));
        }
        self.introductions().find(|(other, _)| *other == by).map(|(_, theirs)| theirs.members.contains(&node))
    }

    /// The voters that none of the remaining voters `keeps`. Those are the ones that this member is configured with,
    /// the ones that they keep, and so on: members that are removed together do not keep each other.
    fn unkept_voters(&self, voters: &BTreeSet<NodeId>, keeps: impl Fn(NodeId, NodeId) -> bool) -> BTreeSet<NodeId> {
        let mut remaining = voters & &self.roster.borrow().nodes();
        while let Some(&kept) = voters.difference(&remaining).find(|node| remaining.iter().any(|by| keeps(*by, **node)))
        {
            remaining.insert(kept);
        }
        // A minority with a wrong list must not remove the others.
        if remaining.len() * 2 > voters.len() { voters - &remaining } else { BTreeSet::new() }
    }

    /// Returns whether `request` is the pending voter change. A failed one, as after a concurrent change, is retried.
    pub(crate) fn handle_voter_outcome(&mut self, request: RequestId, outcome: &Outcome) -> bool {
        if self.reconfiguration.votes.pending.take_if(|asked| *asked == request).is_none() {
            if self.leave_deadline.is_some() {
                self.update_voters();
            }
            return false;
        }
        // A change is refused while the one before is uncommitted, but not after that answer.
        let now = self.clock.now();
        let since = self.reconfiguration.votes.failure.take().map(|(since, _)| since);
        let reason = match outcome {
            Outcome::Done { .. } => None,
            Outcome::Refused(refusal) => Some(refusal.to_string()),
            _ => Some("the outcome is unknown".to_owned()),
        };
        self.reconfiguration.votes.failure = reason.map(|reason| (since.unwrap_or(now), reason));
        if since.is_some() && self.reconfiguration.votes.failure.is_some() {
            self.reconfiguration.retry_at = Some(now + RETRY_INTERVAL);
        } else {
            self.update_voters();
        }
        self.report_voters();
        true
    }

    /// The voters that are not in the view.
    fn missing_voters(&self) -> BTreeSet<NodeId> {
        let mut missing = self.services.voters();
        self.shared.view.borrow().iter().flat_map(|view| &view.members).for_each(|it| _ = missing.remove(&it.node));
        missing
    }

    /// The last voter of the list, if it has left, and the others can afford a restart only without such votes.
    fn departed_voter(&self) -> Option<NodeId> {
        // Otherwise the departed members and one more could restart empty, and be a majority of their list.
        let is_safe = self.services.is_durable() || self.config.is_stateful_set;
        let departed = self.services.departed();
        if !is_safe || departed.is_empty() || !self.shared.can_act() || !self.missing_voters().is_subset(&departed) {
            return None;
        }
        let mut voters = Vec::from_iter(self.services.voters());
        voters.sort_by_cached_key(|node| self.config.voters().position(|it| it == *node).unwrap_or(usize::MAX));
        let staying = voters.iter().filter(|node| !departed.contains(node)).count();
        let removable = voters.iter().skip(MIN_VOTERS).rev().take_while(|node| departed.contains(node)).count();
        let (before, after) = (spare(staying, voters.len()), spare(staying, voters.len() - removable));
        voters.pop().filter(|_| before <= Some(0) && after > before && self.services.is_provisional() == Some(false))
    }

    /// Whether a leaving member should stay, because the votes of departed members are being removed.
    pub(crate) fn is_shrinking(&self) -> bool {
        self.reconfiguration.votes.pending.is_some() || self.departed_voter().is_some()
    }

    /// Reports a change that keeps failing, and a majority that cannot spare a voter unless a change is about to help.
    pub(super) fn report_voters(&mut self) {
        let failure = self.reconfiguration.votes.failure.as_ref();
        let failure = failure.filter(|(since, _)| self.clock.now() >= *since + REPORT_DELAY && self.shared.can_act());
        let refused = failure.map(|(_, reason)| Trouble::VotersUnchanged { reason: reason.clone() });
        let (voters, missing) = (self.services.voters().len(), self.missing_voters());
        let is_bare = voters > MIN_VOTERS && spare(voters - missing.len(), voters) == Some(0);
        let trouble = (is_bare && self.shared.can_act() && (refused.is_some() || !self.is_shrinking())).then(|| {
            let names: BTreeSet<_> = missing.iter().map(|node| self.roster.borrow().name(*node)).collect();
            Trouble::BareMajority { missing: names.into_iter().collect() }
        });
        let is_own = |it: &Trouble| matches!(it, Trouble::BareMajority { .. } | Trouble::VotersUnchanged { .. });
        self.set_issues(is_own, trouble.into_iter().chain(refused));
    }
}
