//! Membership and quorum status.

use crate::runtime::engine::Shared;
use crate::runtime::ordered_watch as watch;
use crate::{Fleet, Primary, Trouble, Why, trace};
use std::collections::BTreeSet;
use std::fmt;
use totem_core::member::{Difference, Unreachable};
use totem_core::services;
use totem_core::wire::NodeId;

/// The membership and quorum status, as this member sees it.
///
/// Its `Display` output also explains missing quorum, configuration mismatches and pending locks.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct View {
    /// The connected members, including this one, sorted by name.
    pub members: Vec<String>,
    /// The members that have joined or restarted since the previous view.
    pub came: Vec<String>,
    /// The members that have left or restarted since the previous view.
    pub went: Vec<String>,
    /// Whether these members have quorum, so that they can grant locks and commit changes.
    #[doc(alias = "quorate")]
    pub can_act: bool,
    /// The quorum status in detail.
    pub standing: Primary,
    /// The members that were being added or removed when half of the directories were lost; normally none. The fleet
    /// waits for them. At its first start it reports [`Trouble::NotBootstrapped`] instead.
    ///
    /// With quorum, members of release 0.6.0 have started without these, and refuse writes until they have joined.
    pub awaited: Vec<String>,
    /// Configuration mismatches. All members need the same [`Config`](crate::Config), except for name and directory.
    /// Members with bad network paths are listed as [`Difference::Excluded`].
    pub differences: Vec<Difference>,
    /// The voting members that are not connected, sorted by name.
    pub missing: Vec<String>,
    /// Addresses that have not responded for several seconds; the members may simply be down. Changes do not wake
    /// [`Views`]. With evidence of a network fault, they are reported as [`Difference::Blocked`] instead.
    pub unanswered: Vec<Unreachable>,
    /// Other health issues.
    #[doc(alias = "health_issues")]
    pub troubles: Vec<Trouble>,
    /// Why this member's oldest pending locks and elections (at most 16) are waiting. Empty without quorum, and up to
    /// half a second old. Changes do not wake [`Views`].
    pub waits: Vec<Why>,
}

/// The parts of the view whose changes do not wake [`Views`].
#[derive(Default)]
pub(crate) struct ViewDetails {
    pub(crate) voters: BTreeSet<NodeId>,
    pub(crate) unanswered: Vec<Unreachable>,
    pub(crate) waits: Vec<Why>,
}

impl fmt::Display for View {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.members.is_empty() {
            f.write_str("the members have not found each other yet")?;
        } else {
            write!(f, "here: {}; ", self.members.join(", "))?;
            match self.standing {
                Primary::Yes => f.write_str("they can act")?,
                Primary::Transferring => f.write_str("they can act as soon as enough of them have the state")?,
                Primary::NoMajority { present, needed } if present > 0 => {
                    write!(f, "they cannot act: {needed} members are needed, and {present} of them are here")?;
                }
                Primary::NoMemory { .. } if !self.awaited.is_empty() => write!(
                    f,
                    "they cannot act: at least half of the state directories are damaged or empty, and the vote of {} \
                     was being changed, so the fleet may have gone on with other voters. Mount missing volumes, and \
                     start all other members that have a state. If one of those does not join, stop the members that \
                     were removed, and restart the rest with the current list. Only if no absent member has a state, \
                     keep these running and accept a possible loss with go_on_without_majority",
                    self.awaited.join(", ")
                )?,
                Primary::NoMemory { .. } if self.troubles.iter().any(is_bootstrap) => {
                    f.write_str("they cannot act: none of them has a state")?;
                }
                Primary::NoMemory { remember, needed } => write!(
                    f,
                    "they cannot act: {needed} members that remember the state are needed, and {remember} of them are \
                     here. Start the others; if they are lost for good, call go_on_without_majority"
                )?,
                Primary::Damaged { lost, voters, .. } => write!(
                    f,
                    "they cannot act: {lost} of {voters} state directories are damaged or empty, so acknowledged \
                     changes may be lost. Restart those members with their own volumes, restore a backup, or accept \
                     the loss with go_on_without_majority"
                )?,
                _ => f.write_str("they cannot act")?,
            }
        }
        if !self.missing.is_empty() {
            write!(f, "; missing: {}", self.missing.join(", "))?;
        }
        if !self.awaited.is_empty() && !matches!(self.standing, Primary::NoMemory { .. }) {
            write!(f, "; {}", awaited(&self.awaited))?;
        }
        self.differences.iter().try_for_each(|difference| write!(f, "; {difference}{}", setting(difference)))?;
        self.unanswered.iter().try_for_each(|address| write!(f, "; {address}"))?;
        self.troubles.iter().try_for_each(|trouble| write!(f, "; {trouble}"))?;
        self.waits.iter().try_for_each(|why| write!(f, "; {why}"))
    }
}

fn is_bootstrap(trouble: &Trouble) -> bool {
    matches!(trouble, Trouble::NotBootstrapped { .. })
}

/// Names the [`Config`](crate::Config) setting behind a mismatch.
fn setting(difference: &Difference) -> &'static str {
    match difference {
        Difference::Key { .. } => " (compare `secret` and `cluster`)",
        Difference::Token { .. } => " (compare `suspect_after`)",
        Difference::Unanswered { .. } => {
            " (compare `members`; add_member there admits this one), or UDP to it is blocked"
        }
        Difference::Apart { .. } | Difference::Blocked(_) | Difference::Excluded(_) => "",
        _ => " (compare `members`)",
    }
}

/// Explains why writes are refused, and what to do.
fn awaited(names: &[String]) -> String {
    format!(
        "leases are granted, but writes are refused: the state directories here are empty, and {} may hold \
         data. Start the missing members; if they are lost for good, call go_on_without_majority",
        names.join(", ")
    )
}

impl Fleet {
    /// Returns the current view. It has no members until the first membership has formed.
    pub fn view(&self) -> View {
        self.handle.shared.view()
    }

    /// Subscribes to view changes.
    pub fn views(&self) -> Views {
        let shared = &self.handle.shared;
        Views {
            views: shared.view.clone(),
            differences: shared.differences.clone(),
            troubles: shared.troubles.clone(),
            fleet: self.clone(),
            fresh: true,
        }
    }
}

impl Shared {
    pub(crate) fn can_act(&self) -> bool {
        self.view.borrow().as_ref().is_some_and(|view| view.standing == Primary::Yes)
    }

    pub(crate) fn view(&self) -> View {
        let roster = self.roster.borrow().clone();
        let sorted = |nodes: &mut dyn Iterator<Item = NodeId>| {
            let mut names: Vec<String> = nodes.map(|node| roster.name(node)).collect();
            names.sort();
            names
        };
        let view = self.view.borrow().clone();
        let is_here = |node: &NodeId| match &view {
            Some(view) => view.members.iter().any(|member| member.node == *node),
            None => roster.name(*node) == roster.config.name,
        };
        let (differences, troubles) = (self.differences.borrow().clone(), self.troubles.borrow().clone());
        let seen = self.seen();
        let missing = sorted(&mut seen.voters.iter().copied().filter(|node| !is_here(node)));
        let (unanswered, waits) = (seen.unanswered.clone(), seen.waits.clone());
        let around = View { differences, missing, unanswered, troubles, waits, ..View::default() };
        let Some(view) = view else { return around };
        View {
            members: sorted(&mut view.members.iter().map(|member| member.node)),
            came: sorted(&mut view.came.iter().copied()),
            went: sorted(&mut view.went.iter().copied()),
            can_act: view.standing == Primary::Yes,
            standing: view.standing,
            awaited: sorted(&mut view.awaited.iter().copied()),
            ..around
        }
    }
}

/// A stream of views, from [`Fleet::views`].
#[derive(Clone, Debug)]
#[must_use = "it does nothing until `next`"]
pub struct Views {
    views: watch::Receiver<Option<services::View>>,
    differences: watch::Receiver<Vec<Difference>>,
    troubles: watch::Receiver<Vec<Trouble>>,
    fleet: Fleet,
    fresh: bool,
}

impl Views {
    /// Returns the current view first, then each new one. Rapid changes are coalesced. Returns `None` once the member
    /// has left.
    #[track_caller]
    #[expect(clippy::should_implement_trait, reason = "it is asynchronous")]
    pub fn next(&mut self) -> impl Future<Output = Option<View>> {
        trace::plain("next", async move {
            if !std::mem::take(&mut self.fresh) || self.views.borrow().is_none() {
                loop {
                    tokio::select! {
                        biased;
                        changed = self.troubles.changed() => changed.ok()?,
                        changed = self.views.changed() => changed.ok()?,
                        changed = self.differences.changed() => changed.ok()?,
                    }
                    if self.views.borrow().is_some() {
                        break;
                    }
                }
            }
            self.differences.mark_unchanged();
            self.troubles.mark_unchanged();
            self.views.borrow_and_update().as_ref()?;
            Some(self.fleet.view())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_view_says_what_to_do() {
        let mut view = View { members: vec!["n1".into(), "n2".into()], standing: Primary::Yes, ..View::default() };
        assert_eq!(view.to_string(), "here: n1, n2; they can act");
        view.awaited = vec!["n3".into()];
        assert!(view.to_string().contains("n3 may hold data. Start"), "{view}");
        view.standing = Primary::NoMajority { present: 1, needed: 2 };
        assert!(view.to_string().contains("2 members are needed, and 1 of them"), "{view}");
    }
}
