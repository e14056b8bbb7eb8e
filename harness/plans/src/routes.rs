//! Each action goes through a member that can reach its target.

use crate::execution::Execution;
use policy_core::scheduler::model::{NodeIx, Role};

pub(crate) fn check(x: &Execution<'_>, found: &mut Vec<String>) {
    // The coordinator ends a notification or cancellation itself if there is no connection.
    for at in x.steps().filter(|&at| x.resource(at).is_some() && !x.does(at, &["notify", "cancel"])) {
        if !x.node(at).is_some_and(|node| arrives(x, at, node)) {
            found.push(format!("route: {} goes through {}", x.name(at), x.action(at).receiver().unwrap_or("nobody")));
        }
    }
}

fn arrives(x: &Execution<'_>, at: usize, node: NodeIx) -> bool {
    let m = x.m;
    let Some(connection) = m[node].connection else { return m[node].online() };
    let router = x.action(at).element.router.as_deref().and_then(|name| m.node(name));
    let copies = x.of(connection, Role::Started);
    // Once a transition has sent the action that opens a connection, it routes all others through that member.
    let mut openings = copies.iter().flat_map(|it| &it.begins).filter(|&&it| x.does(it, &["start", "migrate_from"]));
    let has_opened = openings.any(|&opening| x.precedes(opening, at));
    let mut open = copies.iter().filter(|it| it.initial && m[it.node].online());
    has_opened
        || open.any(|it| {
            let stays = it.migrates || it.ends.iter().all(|&end| x.precedes(at, end));
            Some(it.node) == router && router != m[connection].partial_target && stays
        })
}
