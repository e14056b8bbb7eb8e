//! Chains of mandatory dependents, such as the members of a group: their combined effect on a table is summed up only
//! once.
//!
//! Merging [PL-13.3] asks each member of a chain for the preferences of all later ones. Level by level, this work grows
//! with the square of the length. But as long as each level follows one colocation of score INFINITY, and only adds
//! scores or bans nodes, the result of all levels is, for each node, a sum and the position of the first ban. Both are
//! kept for each member, for the part of the chain that begins there. A chain ends where anything else happens, and
//! merging continues from there level by level.
//!
//! Every mutable access to a resource of the model calls [`Chains::touched`], so changed members are known. The sums
//! after such a member stay valid.

use rustc_hash::FxHashMap;

use super::colocations::{Side, has_influence, relevant};
use super::merge::{Merging, compensates, factor_of, merge};
use super::queries::may_ask_host;
use crate::scheduler::model::caches::{Chain, Chains};
use crate::scheduler::model::{ColocationIx, Model, NodeIx, NodeTable, ResourceFlags, ResourceIx, Score, sym};

/// Marks a node that no later member of the chain bans.
const NEVER: usize = usize::MAX;

impl Chains {
    /// Whether a resource is being merged as part of a chain.
    pub(super) fn merging(&self, r: ResourceIx) -> bool {
        self.at.get(&r).is_some_and(|&(chain, at)| self.all[chain].merging_from.is_some_and(|from| at >= from))
    }
}

/// Merges a source and the chain that depends on it into the table, if there is such a chain. Otherwise it does
/// nothing.
pub(super) fn merge_chain(
    m: &mut Model,
    source: ResourceIx,
    table: &mut NodeTable,
    via: ColocationIx,
    how: Merging,
) -> bool {
    if how.only_positive || how.side != Side::WithThis || how.target.is_none_or(|target| may_ask_host(m, target)) {
        return false;
    }
    // A sum does not show which level would make a bad node good.
    if table
        .iter()
        .any(|(node, entry)| entry.score.is_negative() && !entry.score.is_neg_infinite() && m[node].available())
    {
        return false;
    }
    let Some((chain, from)) = find(m, source, via) else { return false };
    let whole = add(m, chain, from, table);
    if whole && !m.chains.all[chain].rest.is_empty() {
        merge_rest(m, chain, from, table, how);
    }
    true
}

/// The chain of the source by this colocation, and the source's position in it. It is created if there is none.
fn find(m: &mut Model, source: ResourceIx, via: ColocationIx) -> Option<(usize, usize)> {
    let available: Vec<bool> = m.nodes.iter().map(|node| node.available()).collect();
    let seen = (available, m.colocations.len());
    if let Some(&(chain, at)) = m.chains.at.get(&source) {
        let known = &m.chains.all[chain];
        if known.merging_from.is_some() {
            return None;
        }
        if at >= known.good_from && known.seen == seen {
            return is_plain(m, source, via).then_some((chain, at));
        }
    }
    let chain = follow(m, source, via, seen)?;
    let ix = m.chains.all.len();
    for (at, &member) in chain.members.iter().enumerate() {
        // Its old chain will not be told of changes any more.
        m.chains.touched(member);
        if let Some((old, _)) = m.chains.at.insert(member, (ix, at))
            && member == source
        {
            m.chains.all[old].forget();
        }
        m.resources[member.index()].flags.insert(ResourceFlags::CHAINED);
    }
    m.chains.all.push(chain);
    Some((ix, 0))
}

impl Chain {
    /// Makes the whole chain invalid.
    fn forget(&mut self) {
        *self = Chain {
            members: Vec::new(),
            ends: Vec::new(),
            rest: Vec::new(),
            good_from: NEVER,
            seen: (Vec::new(), 0),
            merging_from: None,
        };
    }
}

/// Follows the chain from the source to its end.
fn follow(m: &Model, source: ResourceIx, via: ColocationIx, seen: (Vec<bool>, usize)) -> Option<Chain> {
    let mut members: Vec<ResourceIx> = Vec::new();
    let mut preferences: Vec<Vec<Option<i64>>> = Vec::new();
    let mut known: FxHashMap<ResourceIx, ()> = FxHashMap::default();
    let mut next = Some((source, via));
    let mut rest = Vec::new();
    while let Some((member, c)) = next.take() {
        let preference = preferences_of(m, member, c).filter(|_| !known.contains_key(&member));
        let Some(preference) = preference else {
            rest = vec![c];
            break;
        };
        known.insert(member, ());
        members.push(member);
        preferences.push(preference);
        let list = relevant(m, member, Side::WithThis);
        match list[..] {
            [only] if m[m[only].dependent].is_primitive() && has_influence(m, only, m[only].primary) => {
                next = Some((m[only].dependent, only));
            }
            _ => rest = list,
        }
    }
    if members.len() < 2 {
        return None;
    }
    let mut ends = vec![vec![(0, NEVER); m.nodes.len()]];
    for (at, preference) in preferences.iter().enumerate().rev() {
        let later = &ends[ends.len() - 1];
        let with = |(preference, &(sum, ban)): (&Option<i64>, &(i64, usize))| match preference {
            Some(score) => (sum + score, ban),
            None => (sum, at),
        };
        ends.push(preference.iter().zip(later).map(with).collect());
    }
    ends.reverse();
    let rest = rest.into_iter().map(|c| (c, m[m[c].dependent].priority)).collect();
    Some(Chain { members, ends, rest, good_from: 0, merging_from: None, seen })
}

/// The score that a member adds to each node (`None` is a ban), if it has no other effect.
fn preferences_of(m: &Model, r: ResourceIx, c: ColocationIx) -> Option<Vec<Option<i64>>> {
    if !is_plain(m, r, c) {
        return None;
    }
    let preference = |at: usize| {
        let node = NodeIx::new(at);
        match m[r].table.score(node).filter(|_| m[node].available()) {
            Some(score) if !score.is_negative() => Some(Some(i64::from(score.value()))),
            Some(score) if !score.is_neg_infinite() => None,
            _ => Some(None),
        }
    };
    (0..m.nodes.len()).map(preference).collect()
}

/// Whether a colocation adds a member's own scores to those of nodes of the same name, once.
fn is_plain(m: &Model, r: ResourceIx, c: ColocationIx) -> bool {
    m[r].is_primitive()
        && !m[r].is(ResourceFlags::MERGING)
        && !m.chains.merging(r)
        && !m.in_bundle(r)
        && m[c].score == Score::INFINITY
        && m[c].node_attribute == sym::UNAME
        && !may_ask_host(m, r)
        && !m[r].parent.is_some_and(|group| compensates(m, r, group, c))
}

/// Adds the scores of the members from a position on, up to the one that would leave no node. Returns whether all were
/// added.
fn add(m: &Model, chain: usize, from: usize, table: &mut NodeTable) -> bool {
    let chain = &m.chains.all[chain];
    let ends = &chain.ends[from];
    let live = table.iter().filter(|&(node, entry)| !entry.score.is_negative() && m[node].available());
    // The first member that would leave no node is skipped, together with all later ones.
    let stop = live.map(|(node, _)| ends[node.index()].1).max().unwrap_or(from);
    let last = stop.min(chain.members.len());
    for (node, entry) in table.iter_mut() {
        let (sum, ban) = ends[node.index()];
        entry.score = if ban < last {
            Score::NEG_INFINITY
        } else {
            entry.score.add(Score::clamped(sum - chain.ends[last][node.index()].0))
        };
    }
    for _ in from..last {
        table.note_copied();
    }
    stop == NEVER
}

/// Drops all chains, since merging is over.
pub(super) fn forget(m: &mut Model) {
    for (r, _) in core::mem::take(&mut m.chains).at {
        m[r].flags.remove(ResourceFlags::CHAINED);
    }
}

/// Merges what follows after the chain.
fn merge_rest(m: &mut Model, chain: usize, from: usize, table: &mut NodeTable, how: Merging) {
    let known = &m.chains.all[chain];
    let Some(&last) = known.members.last() else { return };
    let ordered =
        known.rest.len() < 2 || known.rest.iter().all(|&(c, priority)| m[m[c].dependent].priority == priority);
    let rest = if ordered { known.rest.iter().map(|&(c, _)| c).collect() } else { relevant(m, last, Side::WithThis) };
    m.chains.all[chain].merging_from = Some(from);
    let mut work = Some(core::mem::take(table));
    for c in rest {
        if has_influence(m, c, m[c].primary) {
            let dependent = m[c].dependent;
            merge(m, dependent, &mut work, Some(c), factor_of(m[c].score), true, how);
        }
    }
    *table = work.unwrap_or_default();
    m.chains.all[chain].merging_from = None;
}
