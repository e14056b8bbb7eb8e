//! Who is here, what they can do, and why not.

use super::engine::Shared;
use super::{Fleet, Primary, Trouble, Why};
use std::collections::BTreeSet;
use std::fmt;
use tokio::sync::watch;
use totem_core::member::{Difference, Unreachable};
use totem_core::services;
use totem_core::wire::NodeId;

/// Who is here. Printed, it also says why nothing can be done, which processes were started differently, and what this
/// one waits for.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct View {
    /// Names of the members that reach each other, this one included; ascending.
    pub members: Vec<String>,
    /// Who was not there in the view before, or has restarted since.
    pub came: Vec<String>,
    /// Who was there in the view before and is gone, or has restarted since.
    pub went: Vec<String>,
    /// Whether they are enough to grant and change anything.
    pub can_act: bool,
    /// The same in detail.
    pub standing: Primary,
    /// Members that have to be here once before anything is kept; none as a rule. Most are here for the first time, or
    /// have lost their state directories; these may remember more. Turns and events work all the same. If they will not
    /// come, [`Fleet::go_on_without_majority`] says so.
    pub awaited: Vec<String>,
    /// What processes were told differently: each needs the same [`Config`](super::Config), but for its name and
    /// directory.
    pub differences: Vec<Difference>,
    /// Names of the members that count for the majority and are not here; ascending.
    pub missing: Vec<String>,
    /// Addresses of members that have not answered for some seconds, and may simply be off. [`Views`] does not wake for
    /// them. With evidence of a fault in the network, they are a [`Difference::Blocked`] instead.
    pub unanswered: Vec<Unreachable>,
    /// What else stands in the way.
    pub troubles: Vec<Trouble>,
    /// Why the turns and locks that this member has waited for longest do not come, in a fleet that can act: sixteen at
    /// most, and up to half a second old. [`Views`] does not wake for them.
    pub waits: Vec<Why>,
}

/// Parts of the view that nobody is woken for.
#[derive(Default)]
pub(super) struct Seen {
    pub(super) voters: BTreeSet<NodeId>,
    pub(super) unanswered: Vec<Unreachable>,
    pub(super) waits: Vec<Why>,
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
                Primary::NoMajority { present, needed } => {
                    write!(f, "they cannot act: {needed} members are needed, and {present} of them are here")?;
                }
                Primary::NoMemory { remember, needed } => write!(
                    f,
                    "they cannot act: {needed} members that remember the state are needed, and {remember} of them are \
                     here. Start the others; if they are lost for good, call go_on_without_majority"
                )?,
                Primary::Damaged { lost, voters, .. } => write!(
                    f,
                    "they cannot act: {lost} of {voters} state directories are damaged or empty, so acknowledged \
                     changes may be lost. Restore a backup, or accept the loss with go_on_without_majority"
                )?,
                _ => f.write_str("they cannot act")?,
            }
        }
        if !self.missing.is_empty() {
            write!(f, "; missing: {}", self.missing.join(", "))?;
        }
        if !self.awaited.is_empty() {
            write!(f, "; {}", awaited(&self.awaited))?;
        }
        self.differences.iter().try_for_each(|difference| write!(f, "; {difference}{}", setting(difference)))?;
        self.unanswered.iter().try_for_each(|address| write!(f, "; {address}"))?;
        self.troubles.iter().try_for_each(|trouble| write!(f, "; {trouble}"))?;
        self.waits.iter().try_for_each(|why| write!(f, "; {why}"))
    }
}

/// Where in the [`Config`](super::Config) a difference comes from.
fn setting(difference: &Difference) -> &'static str {
    match difference {
        Difference::Key { .. } => " (compare `secret` and `cluster`)",
        Difference::Token { .. } => " (compare `suspect_after`)",
        Difference::Unanswered { .. } => " (compare `members`), or UDP to it is blocked",
        Difference::Apart { .. } | Difference::Blocked(_) => "",
        _ => " (compare `members`)",
    }
}

/// Why nothing is kept, and what to do.
fn awaited(names: &[String]) -> String {
    format!(
        "turns are given, but nothing is kept yet: no state directory here remembers anything, and {} may remember \
         more. Start what is missing; if it will not come, call go_on_without_majority",
        names.join(", ")
    )
}

impl Fleet {
    /// Who is here now; nobody before the members have found each other.
    pub fn view(&self) -> View {
        self.line.shared.view()
    }

    /// Follows who is here.
    pub fn views(&self) -> Views {
        let shared = &self.line.shared;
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
    pub(super) fn can_act(&self) -> bool {
        self.view.borrow().as_ref().is_some_and(|view| view.standing == Primary::Yes)
    }

    pub(super) fn view(&self) -> View {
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

/// Follows who is in a fleet.
#[derive(Clone, Debug)]
pub struct Views {
    views: watch::Receiver<Option<services::View>>,
    differences: watch::Receiver<Vec<Difference>>,
    troubles: watch::Receiver<Vec<Trouble>>,
    fleet: Fleet,
    fresh: bool,
}

impl Views {
    /// The present view at first, then each new one; several that follow each other quickly become one. `None` when the
    /// member has left.
    pub async fn next(&mut self) -> Option<View> {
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
        assert!(view.to_string().contains("n3 may remember more. Start"), "{view}");
        view.standing = Primary::NoMajority { present: 1, needed: 2 };
        assert!(view.to_string().contains("2 members are needed, and 1 of them"), "{view}");
    }
}
