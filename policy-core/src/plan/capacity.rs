//! Reports capacities that the result of a plan does not keep.

use super::{Misconfiguration, Problem};
use crate::scheduler::model::{Model, NodeIx, PlacementStrategy, Symbol};
use std::collections::{BTreeMap, BTreeSet};

/// `m` is the cluster after the plan.
pub(super) fn problems(m: &Model) -> impl Iterator<Item = Problem> {
    let overloads = m.nodes_in_order().flat_map(|node| overloads(m, node));
    misread_amounts(m).chain(overloads).map(Problem::Configuration)
}

fn is_enforced(m: &Model) -> bool {
    m.options.placement != PlacementStrategy::Default
}

/// The scheduler reads the leading digits of an amount, and limits it to 32 bits [PL-20.1].
fn misread_amounts(m: &Model) -> impl Iterator<Item = Misconfiguration> {
    let nodes = m.nodes_in_order().map(|node| (m.node_name(node), &m[node].utilization));
    let services = m.top.iter().flat_map(|&top| m.leaves(top)).map(|r| (m.text(m[r].xml_id), &m[r].utilization));
    let mut found = BTreeSet::new();
    for (owner, amounts) in nodes.chain(services).filter(|_| is_enforced(m)) {
        for (what, text) in amounts.iter().filter(|(_, text)| text.trim().parse::<i32>().is_err()) {
            found.insert([owner, m.text(*what), text].map(str::to_owned));
        }
    }
    found.into_iter().map(|[owner, what, amount]| Misconfiguration::InvalidAmount { owner, what, amount })
}

fn overloads(m: &Model, node: NodeIx) -> impl Iterator<Item = Misconfiguration> {
    let amount = |(what, text): &(Symbol, String)| (m.text(*what), text.trim().parse::<i64>().ok());
    let capacity: BTreeMap<_, _> = m[node].utilization.iter().map(amount).collect();
    let mut used: BTreeMap<&str, i128> = BTreeMap::new();
    for (what, need) in m[node].active.iter().flat_map(|&r| &m[r].utilization).map(amount) {
        *used.entry(what).or_default() += i128::from(need.unwrap_or(0));
    }
    used.into_iter().filter_map(move |(what, used)| {
        // Agents also record needs in clusters that do not place by capacity.
        let limit = capacity.get(what).copied().unwrap_or(is_enforced(m).then_some(0))?;
        (used > limit.into()).then(|| Misconfiguration::OverCapacity {
            node: m.node_name(node).to_owned(),
            what: what.to_owned(),
            needed: used.try_into().unwrap_or(i64::MAX),
            capacity: limit,
            enforced: is_enforced(m),
        })
    })
}
