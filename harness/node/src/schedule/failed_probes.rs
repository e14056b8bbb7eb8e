//! Explains why a resource counts as active on several nodes, if a failed probe is the cause.

use policy_core::scheduler::model::{Model, MultipleActive, NodeIx, Resource, ResourceFlags, Task, base_name};

/// The exit codes of a probe that has found a healthy or degraded instance.
const RUNNING: [i32; 4] = [0, 8, 190, 191];

/// A text for each such probe, with what follows from it, and what the administrator can do.
pub(super) fn explain(m: &Model) -> Vec<String> {
    let doubled = m.resources.iter().filter(|it| it.is_primitive() && it.active.len() > 1);
    let places = doubled.flat_map(|it| it.active.iter().map(move |&node| (it, node)));
    places.filter(|&(it, node)| has_failed_probe(m, it, node)).map(|(it, node)| describe(m, it, node)).collect()
}

/// [`Model::failed`] lacks the failures on absent nodes.
fn has_failed_probe(m: &Model, resource: &Resource, node: NodeIx) -> bool {
    let id = m.text(resource.id);
    let histories = m[node].histories.iter().filter(|&&it| [id, base_name(id)].contains(&m.text(m[it].id)));
    let last = histories.flat_map(|&it| m[it].entries()).map(|it| &m[it]).max_by_key(|it| it.call_id);
    last.is_some_and(|it| {
        let is_probe = it.task == Some(Task::Monitor) && it.interval_ms == 0 && it.call_id >= 0;
        // It may be the target of a migration, although a probe has not found it there.
        is_probe && it.rc.is_some_and(|rc| rc != 7 && !RUNNING.contains(&rc))
    })
}

fn describe(m: &Model, resource: &Resource, node: NodeIx) -> String {
    let others = resource.active.iter().filter(|&&it| it != node).map(|&it| m.node_name(it));
    let (id, name, others) = (m.text(resource.id), m.node_name(node), others.collect::<Vec<_>>().join(", "));
    let mut text =
        format!("{id} counts as active on {name} as well as on {others}, because its probe has failed there");
    if resource.multiple_active == MultipleActive::StopStart {
        text += ". Recovery stops all copies and starts one (multiple-active=stop_start)";
    }
    if !resource.is(ResourceFlags::MANAGED) {
        text += &format!(
            ". Before it is managed again, repair its agent on {name} and refresh it while that node is up; or switch \
            {name} off and run `stonith_admin --confirm {}`",
            cib_core::quoting::shell(name)
        );
    }
    text
}
