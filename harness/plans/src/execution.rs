//! What holds in all executions of a graph. A step precedes another in all of them exactly if a path leads from it to
//! the other, so no orders need to be enumerated. An abort only cuts an execution short.

use policy_core::scheduler::graph::{Action, CompactGraph, ElementKind};
use policy_core::scheduler::model::{Model, NodeFlags, NodeIx, NodeKind, ResourceFlags, ResourceIx, Role};
use std::collections::BTreeMap;

/// The role `Started` or `Promoted` of a primitive on a node. Steps are named by their positions.
#[derive(Debug)]
pub(crate) struct Copy {
    pub(crate) resource: ResourceIx,
    pub(crate) node: NodeIx,
    /// Whether it has the role before the first step.
    pub(crate) initial: bool,
    pub(crate) begins: Vec<usize>,
    pub(crate) ends: Vec<usize>,
    /// Whether it leaves or arrives by a live migration.
    pub(crate) migrates: bool,
}

pub(crate) struct Execution<'a> {
    pub(crate) m: &'a Model,
    graph: &'a CompactGraph,
    /// For each step that can be reached, a bit set of those that precede it.
    earlier: Vec<Option<Vec<u64>>>,
    /// By the name of the service, and its role.
    pub(crate) copies: BTreeMap<(&'a str, Role), Vec<Copy>>,
}

/// The name under which agents know a primitive. Anonymous instances share one.
pub(crate) fn service(m: &Model, r: ResourceIx) -> &str {
    m.text(if m[r].is(ResourceFlags::UNIQUE) { m[r].id } else { m[r].xml_id })
}

fn precedence(graph: &CompactGraph) -> Vec<Option<Vec<u64>>> {
    let mut followers = BTreeMap::<u32, Vec<usize>>::new();
    for (at, step) in graph.steps.iter().enumerate() {
        step.inputs.iter().for_each(|&input| followers.entry(input).or_default().push(at));
    }
    let mut waiting: Vec<usize> = graph.steps.iter().map(|step| step.inputs.len()).collect();
    let mut earlier = vec![vec![0u64; waiting.len().div_ceil(64)]; waiting.len()];
    let mut ready: Vec<usize> = (0..waiting.len()).filter(|&at| waiting[at] == 0).collect();
    while let Some(at) = ready.pop() {
        let mut done = earlier[at].clone();
        done[at / 64] |= 1 << (at % 64);
        for &next in followers.get(&graph.steps[at].action.element.id).into_iter().flatten() {
            earlier[next].iter_mut().zip(&done).for_each(|(own, new)| *own |= new);
            waiting[next] -= 1;
            ready.extend((waiting[next] == 0).then_some(next));
        }
    }
    earlier.into_iter().zip(waiting).map(|(earlier, waiting)| (waiting == 0).then_some(earlier)).collect()
}

impl<'a> Execution<'a> {
    pub(crate) fn new(m: &'a Model, graph: &'a CompactGraph) -> Self {
        let mut this = Execution { m, graph, earlier: precedence(graph), copies: BTreeMap::new() };
        for (node, r) in m.nodes_in_order().flat_map(|node| m[node].active.iter().map(move |&r| (node, r))) {
            // The status can list the target of an old migration, although the resource is stopped.
            if m[r].role > Role::Stopped {
                this.copy(r, Role::Started, node).initial = true;
            }
            if m[r].role == Role::Promoted {
                this.copy(r, Role::Promoted, node).initial = true;
            }
        }
        this.steps().collect::<Vec<_>>().into_iter().for_each(|at| _ = this.record(at));
        this
    }

    fn copy(&mut self, resource: ResourceIx, role: Role, node: NodeIx) -> &mut Copy {
        let all = self.copies.entry((service(self.m, resource), role)).or_default();
        let at = all.iter().position(|it| it.node == node).unwrap_or(all.len());
        if at == all.len() {
            all.push(Copy { resource, node, initial: false, begins: Vec::new(), ends: Vec::new(), migrates: false });
        }
        &mut all[at]
    }

    /// Records the effect of a step. An implied stop has none: it is the fencing that ends a service.
    fn record(&mut self, at: usize) -> Option<()> {
        let (m, action, node) = (self.m, self.action(at), self.node(at)?);
        if self.fences(at) {
            self.copies.values_mut().flatten().filter(|it| it.node == node).for_each(|it| it.ends.push(at));
        }
        let r = self.resource(at)?;
        let ended: &[Role] = match action.element.operation.as_str() {
            "stop" => &[Role::Started, Role::Promoted],
            "demote" => &[Role::Promoted],
            // Any other result aborts the transition.
            "monitor" if self.is_probe(at) && action.target_rc() == 7 => &[Role::Started, Role::Promoted],
            operation => {
                if action.is_migration() {
                    self.copy(r, Role::Started, m.node(action.meta("migrate_source")?)?).migrates = true;
                    let target = self.copy(r, Role::Started, m.node(action.meta("migrate_target")?)?);
                    target.migrates = true;
                    target.begins.push(at);
                } else if matches!(operation, "start" | "promote") {
                    self.copy(r, if operation == "start" { Role::Started } else { Role::Promoted }, node)
                        .begins
                        .push(at);
                }
                &[]
            }
        };
        for &role in ended {
            let all = self.copies.get_mut(&(service(m, r), role)).into_iter().flatten();
            all.filter(|it| it.node == node && it.initial).for_each(|it| it.ends.push(at));
        }
        Some(())
    }

    /// The steps that can be reached.
    pub(crate) fn steps(&self) -> impl Iterator<Item = usize> {
        (0..self.earlier.len()).filter(|&at| self.earlier[at].is_some())
    }

    pub(crate) fn stuck(&self) -> impl Iterator<Item = usize> {
        (0..self.earlier.len()).filter(|&at| self.earlier[at].is_none())
    }

    pub(crate) fn precedes(&self, first: usize, then: usize) -> bool {
        self.earlier[then].as_ref().is_some_and(|bits| bits[first / 64] >> (first % 64) & 1 == 1)
    }

    pub(crate) fn action(&self, at: usize) -> &'a Action {
        &self.graph.steps[at].action
    }

    pub(crate) fn does(&self, at: usize, operations: &[&str]) -> bool {
        operations.contains(&self.action(at).element.operation.as_str())
    }

    pub(crate) fn is_probe(&self, at: usize) -> bool {
        self.does(at, &["monitor"]) && self.action(at).interval_ms() == 0
    }

    /// The probes that can begin at once, and expect to find nothing.
    pub(crate) fn first_probes(&self) -> impl Iterator<Item = (usize, ResourceIx)> {
        let probes = self.steps().filter(|&at| self.is_probe(at) && self.graph.steps[at].inputs.is_empty());
        probes.filter(|&at| self.action(at).target_rc() == 7).filter_map(|at| Some((at, self.resource(at)?)))
    }

    pub(crate) fn fences(&self, at: usize) -> bool {
        self.action(at).meta("stonith_action").is_some_and(|it| it != "on")
    }

    pub(crate) fn node(&self, at: usize) -> Option<NodeIx> {
        self.m.node(&self.action(at).element.node.as_ref()?.name)
    }

    /// The primitive whose agent a step runs, or any of its anonymous instances.
    pub(crate) fn resource(&self, at: usize) -> Option<ResourceIx> {
        let action = self.action(at);
        let id = &action.primitive.as_ref().filter(|_| action.element.kind == ElementKind::Resource)?.id;
        self.m.resource(id.as_str()).or_else(|| self.m.resource(format!("{id}:0").as_str()))
    }

    pub(crate) fn name(&self, at: usize) -> String {
        let key = &self.action(at).element.key;
        self.node(at).map_or(key.clone(), |node| format!("{key} on {}", self.m.node_name(node)))
    }

    pub(crate) fn describe(&self, copy: &Copy) -> String {
        format!("{} on {}", service(self.m, copy.resource), self.m.node_name(copy.node))
    }

    pub(crate) fn of(&self, r: ResourceIx, role: Role) -> &[Copy] {
        self.copies.get(&(service(self.m, r), role)).map_or(&[], |all| all)
    }

    /// Whether the services on a node count as working: it is up or gets connected, and is not fenced.
    pub(crate) fn is_reachable(&self, node: NodeIx) -> bool {
        let it = &self.m[node];
        let connects = it.connection.is_some_and(|r| self.of(r, Role::Started).iter().any(|it| !it.begins.is_empty()));
        let is_open = it.connection.is_none_or(|r| self.m[r].active.iter().any(|&member| self.m[member].online()));
        ((it.online() && !it.unclean() && is_open) || connects)
            && !it.is(NodeFlags::REMOTE_RESET)
            && !self.steps().any(|at| self.does(at, &["stonith"]) && self.fences(at) && self.node(at) == Some(node))
    }

    /// The node itself, or for that of a bundle's replica the one with its container, before or after the graph.
    pub(crate) fn host(&self, node: NodeIx, after: bool) -> NodeIx {
        let connection = self.m[node].connection.filter(|_| self.m[node].kind == NodeKind::Bundle);
        let copies = connection.and_then(|r| self.m[r].launcher).map_or(&[][..], |r| self.of(r, Role::Started));
        let new = copies.iter().find(|it| after && !it.begins.is_empty());
        new.or(copies.iter().find(|it| it.initial)).map_or(node, |it| it.node)
    }

    /// Whether the role from before the graph can last into a step.
    pub(crate) fn may_remain(&self, copy: &Copy, at: usize) -> bool {
        copy.initial && !copy.ends.iter().any(|&end| self.precedes(end, at))
    }

    /// Whether a copy has its role in some execution during a step.
    pub(crate) fn possibly(&self, copy: &Copy, at: usize) -> bool {
        self.may_remain(copy, at) || copy.begins.iter().any(|&begin| !self.precedes(at, begin))
    }
}
