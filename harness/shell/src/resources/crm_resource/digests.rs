//! Shows digests of a resource's parameters. The resource is restarted when they change [TR-5.11].

use super::{Call, Subject};
use crate::failure::Failure;
use policy_core::scheduler::model::{Entry, EntryIx, Model, NodeIx, ResourceIx, Task, TextMap};
use policy_core::scheduler::placement::hashing::table_order;
use policy_core::scheduler::status::digest::{Digested, digests};
use policy_core::scheduler::status::order::newer;

pub(super) fn show(call: &mut Call<'_>, subject: &mut Subject) -> Result<(), Failure> {
    let r = subject.resource()?;
    let node = subject.node.ok_or_else(|| Failure::usage("Must supply a node name with -N/--node"))?;
    let m = &mut subject.reading.model;
    if !m[r].is_primitive() {
        return Err(Failure::silent(3));
    }
    let entry = best_entry(m, r, node).map(|entry| m[entry].clone());
    let task = entry.as_ref().and_then(|entry| entry.task).unwrap_or(Task::Start);
    let recorded = entry.as_ref().map_or(0, |entry| entry.interval_ms);
    let given = |name: &str| call.overrides.iter().find(|(other, _)| other == name).map(|(_, value)| value);
    let interval = given("CRM_meta_interval").and_then(|ms| ms.parse().ok()).unwrap_or(recorded);
    let overrides = overrides(m, &call.overrides);
    let found = digests(m, r, node, (task, interval), entry.as_ref(), &overrides);
    let attributes = [
        ("resource", call.name().to_owned()),
        ("node", m.node_name(node).to_owned()),
        ("task", task.text(&m.symbols).to_owned()),
        ("interval", format!("{interval}ms")),
    ];
    let attributes = attributes.each_ref().map(|(name, value)| (*name, value.as_str()));
    let list = call.output.element("digests", &attributes);
    let kinds = [
        ("all", "all", Some(&found.all)),
        ("nonprivate", "non-private", Some(&found.nonprivate)),
        ("nonreloadable", "non-reloadable", found.nonreloadable.as_ref()),
    ];
    for (kind, words, digest) in kinds {
        let Some(Digested { hash, parameters, .. }) = digest else { continue };
        call.output.line(&format!("{hash} ({words} parameters)"));
        let element = call.output.element_in(list, "digest", &[("type", kind), ("hash", hash)]);
        let parameters: Vec<(&str, &str)> = parameters.iter().map(|(n, v)| (n.as_str(), v.as_str())).collect();
        call.output.element_in(element, "parameters", &parameters);
    }
    Ok(())
}

fn overrides(m: &mut Model, given: &[(String, String)]) -> TextMap {
    let names: Vec<&str> = given.iter().map(|(name, _)| name.as_str()).collect();
    let mut map = TextMap::new();
    for at in table_order(&names, 0) {
        let (name, value) = (m.symbols.intern(&given[at].0), m.symbols.intern(&given[at].1));
        map.set(name, value);
    }
    map
}

/// The entry that shows best with which parameters the resource runs.
fn best_entry(m: &Model, r: ResourceIx, node: NodeIx) -> Option<EntryIx> {
    let history = m[node].histories.iter().copied().find(|&history| m[history].id == m[r].id)?;
    let mut entries = m[history].entries();
    let first = entries.next()?;
    Some(entries.fold(first, |best, new| if stays(m, best, new) { best } else { new }))
}

fn stays(m: &Model, best: EntryIx, new: EntryIx) -> bool {
    let (b, n) = (&m[best], &m[new]);
    let effective = |entry: &Entry| {
        let started = matches!(entry.task, Some(Task::Monitor | Task::Start | Task::Promote | Task::MigrateFrom));
        entry.interval_ms == 0 && started
    };
    let failed = |entry: &Entry| entry.id.is_some_and(|id| m.text(id).ends_with("_last_failure_0"));
    let recurring = |entry: &Entry| entry.interval_ms > 0;
    (effective(b) && !effective(n))
        || (!effective(b) && !effective(n) && recurring(b) && !recurring(n))
        || (failed(n) && !failed(b))
        || (b.restart_digest.is_some() && n.restart_digest.is_none())
        || newer(m, best, new)
}
