//! Checks that constraints and groups put each resource with and after what it needs.

use super::Primitive;
use crate::rehearsal::causes::Cause;
use crate::rehearsal::known_agents::{self, ADDRESSES, DEVICES, Fact, Link, PATHS, STORAGE, is_among};
use crate::rehearsal::list;
use policy_core::scheduler::model::{ActionKey, End, Kind, Kinds, Model, ResourceFlags, ResourceIx, Role, Score, Task};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// A resource is identified by its id, which all of its instances share.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Vertex<'m> {
    Started(&'m str),
    Promoted(&'m str),
    /// An ordering, between the primitives on its two sides.
    Order(usize),
    /// The action that waits for some members of a set or clone.
    Action(usize),
}

#[derive(Default)]
struct Graph<'m>(BTreeMap<Vertex<'m>, Vec<Vertex<'m>>>);

impl<'m> Graph<'m> {
    fn add(&mut self, from: Vertex<'m>, to: Vertex<'m>) {
        self.0.entry(from).or_default().push(to);
    }

    fn reachable(&self, from: Vertex<'m>) -> BTreeSet<Vertex<'m>> {
        let (mut seen, mut open) = (BTreeSet::from([from]), vec![from]);
        while let Some(next) = open.pop() {
            open.extend(self.0.get(&next).into_iter().flatten().filter(|&&it| seen.insert(it)));
        }
        seen
    }
}

pub(super) struct Relations<'m> {
    m: &'m Model,
    primitives: &'m [Primitive],
    /// From a primitive to those that come before it.
    after: Graph<'m>,
    /// From a top-level resource to those that must be on its node.
    with: Graph<'m>,
    /// The same with optional colocations.
    near: Graph<'m>,
}

fn vertex(m: &Model, r: ResourceIx, promoted: bool) -> Vertex<'_> {
    let id = m.text(m[r].xml_id);
    if promoted { Vertex::Promoted(id) } else { Vertex::Started(id) }
}

fn orderings(m: &Model) -> Graph<'_> {
    let vertices = |end: &End| match (end.resource, end.key, end.action) {
        (Some(r), Some(ActionKey::Op { task: task @ (Task::Start | Task::Promote), .. }), _) => {
            m.leaves(r).into_iter().map(|leaf| vertex(m, leaf, task == Task::Promote)).collect()
        }
        (_, _, action) => Vec::from_iter(action.map(|it| Vertex::Action(it.index()))),
    };
    let mut graph = Graph::default();
    for (at, order) in m.orders.iter().enumerate().filter(|(_, it)| !it.kinds.has(Kinds::SERIALIZE)) {
        vertices(&order.then).into_iter().for_each(|then| graph.add(then, Vertex::Order(at)));
        vertices(&order.first).into_iter().for_each(|first| graph.add(Vertex::Order(at), first));
    }
    for r in (0..m.resources.len()).map(ResourceIx::new) {
        graph.add(vertex(m, r, true), vertex(m, r, false));
        for &[first, then] in m[r].children.array_windows().filter(|_| m[r].group().is_some_and(|group| group.ordered))
        {
            graph.add(vertex(m, then, false), vertex(m, first, false));
        }
    }
    graph
}

fn colocations(m: &Model, counts: fn(Score) -> bool) -> Graph<'_> {
    let mut graph = Graph::default();
    for it in m.colocations.iter().filter(|it| counts(it.score) && m.text(it.node_attribute) == "#uname") {
        let (primary, is_promoted) = (m.top_with_bundle(it.primary), it.primary_role == Some(Role::Promoted));
        let dependent = vertex(m, m.top_with_bundle(it.dependent), it.dependent_role == Some(Role::Promoted));
        graph.add(dependent, vertex(m, primary, is_promoted));
        // If the primary has only one place, the direction does not matter.
        if is_promoted || m[primary].kind() < Kind::Clone {
            graph.add(vertex(m, primary, is_promoted), dependent);
        }
    }
    m.top.iter().for_each(|&top| graph.add(vertex(m, top, true), vertex(m, top, false)));
    graph
}

impl<'m> Relations<'m> {
    pub(super) fn new(m: &'m Model, primitives: &'m [Primitive]) -> Self {
        let (with, near) = (colocations(m, Score::is_infinite), colocations(m, |score| score > Score::ZERO));
        Relations { m, primitives, after: orderings(m), with, near }
    }

    pub(super) fn check(&self, it: &Primitive) -> Vec<Cause> {
        let unmet = it.rows().filter_map(|row| {
            let Fact::Needs(agents, link) = row.fact else { return None };
            let others = self.primitives.iter().filter(|other| other.id != it.id && is_among(&other.agent, agents));
            let mut linked: Vec<&Primitive> = others.filter(|other| self.is_linked(it, other, link)).collect();
            // Of nested file systems, only the innermost holds the path.
            let depth = |other: &Primitive| other.get("directory").map(|path| Path::new(path).components().count());
            let deepest = linked.iter().map(|other| depth(other)).max()?;
            linked.retain(|other| depth(other) == deepest);
            // Any one of them is enough.
            let causes: Option<Vec<_>> = linked.iter().map(|other| self.unmet(it, other, row.source)).collect();
            causes?.into_iter().min_by_key(|(missing, _)| *missing).map(|(_, cause)| cause)
        });
        let is_unused = it.agent == "drbd"
            && self
                .m
                .colocations
                .iter()
                .all(|with| [with.primary, with.dependent].iter().all(|&r| !self.m.is_ancestor(r, it.index)));
        let has_sibling = || self.primitives.iter().any(|other| other.agent == it.agent && other.id != it.id);
        let unused = (is_unused && has_sibling()).then(|| Cause::note("nothing is colocated with this DRBD resource"));
        unmet.chain(self.loose_address(it)).chain(unused).collect()
    }

    fn top(&self, it: &Primitive, promoted: bool) -> Vertex<'m> {
        vertex(self.m, self.m.top_with_bundle(it.index), promoted)
    }

    fn is_promotable(&self, it: &Primitive) -> bool {
        self.m[self.m.top(it.index)].is(ResourceFlags::PROMOTABLE)
    }

    fn is_after(&self, it: &Primitive, other: &Primitive, promoted: bool) -> bool {
        self.after.reachable(vertex(self.m, it.index, false)).contains(&vertex(self.m, other.index, promoted))
    }

    fn is_linked(&self, it: &Primitive, other: &Primitive, link: Link) -> bool {
        let device = DEVICES.iter().find_map(|name| it.get(name)).unwrap_or_default();
        match link {
            Link::Drbd => match device.strip_prefix("/dev/drbd/by-res/") {
                Some(rest) => rest.split('/').next() == other.get("drbd_resource"),
                None => device.strip_prefix("/dev/drbd").is_some_and(|minor| minor.parse::<u32>().is_ok()),
            },
            Link::Volume => logical_volume(device).is_some_and(|(group, volume)| {
                other.get("vgname").or(other.get("volgrpname")) == Some(&group)
                    && other.get("lvname").is_none_or(|name| name == volume)
            }),
            Link::Device(name, prefix) => {
                other.get(name).is_some_and(|all| all.split(' ').any(|one| device.strip_prefix(prefix) == Some(one)))
            }
            Link::Mount => other.get("directory").map(Path::new).is_some_and(|mount| {
                let is_alternative = it.agent == other.agent && it.get("directory").map(Path::new) == Some(mount);
                let mut paths = PATHS.iter().filter_map(|name| it.get(name));
                !is_alternative && mount.is_absolute() && paths.any(|path| Path::new(path).starts_with(mount))
            }),
            Link::Equal(own, theirs) => it.get(own).is_some() && it.get(own) == other.get(theirs),
            Link::Value(name, values) => it.get(name).is_some_and(|value| values.contains(&value)),
            Link::Colocated => {
                let direct = self.near.0.get(&self.top(it, false)).map_or(&[][..], Vec::as_slice);
                [false, true].iter().any(|&promoted| direct.contains(&self.top(other, promoted)))
                    && !self.is_after(other, it, false)
            }
            Link::Always => true,
        }
    }

    /// The number of constraints that are missing between two resources, and the finding.
    fn unmet(&self, it: &Primitive, other: &Primitive, source: &str) -> Option<(usize, Cause)> {
        let (m, promoted) = (self.m, self.is_promotable(other));
        let top = m.top_with_bundle(other.index);
        let is_with = self.with.reachable(self.top(it, false)).contains(&self.top(other, promoted));
        let is_after = self.is_after(it, other, promoted);
        let (state, colocation, ordering) = match promoted {
            true => ("promoted", "mandatory colocation with its role Promoted", "ordering after its promotion"),
            false => ("started", "mandatory colocation with it", "ordering after its start"),
        };
        let missing: Vec<_> =
            [(is_with, colocation), (is_after, ordering)].iter().filter(|it| !it.0).map(|it| it.1).collect();
        let is_clone = m[top].kind() >= Kind::Clone;
        let needed = if is_clone && top != m.top_with_bundle(it.index) { m.id(top) } else { &other.id };
        let text = format!("needs {needed} {state} on its node, but has no {} ({source})", missing.join(" and no "));
        // A plain clone is on every node, unless an instance fails.
        let cause = Cause::new(text).note_if(is_after && is_clone && !promoted);
        (!missing.is_empty()).then_some((missing.len(), cause))
    }

    /// The resources that have only one of a colocation and a mandatory ordering.
    pub(super) fn half_related(&self, is_reported: impl Fn(ResourceIx) -> bool) -> Vec<Cause> {
        let m = self.m;
        let top = |r, promoted| vertex(m, m.top_with_bundle(r), promoted);
        let apart = m.orders.iter().filter(|it| it.kinds.has(Kinds::BLOCKS)).filter_map(|it| {
            let (first, then) = (it.first.resource?, it.then.resource?);
            let promoted = it.first.key == Some(ActionKey::of(Task::Promote));
            let is_single = |r| m[m.top_with_bundle(r)].kind() < Kind::Clone;
            let is_apart = !self.near.reachable(top(then, false)).contains(&top(first, promoted));
            (is_single(then) && (promoted || is_single(first)) && is_apart && !is_reported(then))
                .then(|| format!("{} after {}", m.id(then), m.id(first)))
        });
        let unordered = m.colocations.iter().filter(|it| it.score.is_infinite()).filter_map(|it| {
            let is_storage = |&r: &ResourceIx| is_among(known_agents::name(m, r), STORAGE);
            let (storage, user) = (m.leaves(it.primary).into_iter().find(is_storage)?, *m.leaves(it.dependent).last()?);
            let promoted = it.primary_role == Some(Role::Promoted);
            let is_ordered = self.after.reachable(vertex(m, user, true)).contains(&vertex(m, storage, promoted))
                || self.after.reachable(vertex(m, storage, true)).contains(&vertex(m, user, false));
            let needs_none = is_storage(&user) || is_among(known_agents::name(m, user), ADDRESSES);
            (!is_ordered && !needs_none && !is_reported(it.dependent))
                .then(|| format!("{} with {}", m.id(it.dependent), m.id(it.primary)))
        });
        let optional = m.orders.iter().filter(|it| it.kinds == Kinds::ORDERED).filter_map(|it| {
            let (first, then) = (it.first.resource?, it.then.resource?);
            let is_start = [it.first.key, it.then.key] == [Some(ActionKey::of(Task::Start)); 2];
            let is_needed = is_start && self.with.reachable(top(then, false)).contains(&top(first, false));
            is_needed.then(|| format!("{} after {}", m.id(then), m.id(first)))
        });
        let notes = [
            (list(optional), "colocated, but only optionally ordered, so one can run while what it follows is stopped"),
            (list(apart), "ordered but not colocated, so they can run on different nodes"),
            (list(unordered), "colocated with storage, but not ordered after its start or promotion"),
        ];
        notes
            .iter()
            .filter(|it| !it.0.is_empty())
            .map(|(pairs, text)| Cause::note(format!("{text}: {pairs}")))
            .collect()
    }

    /// An address that need not be where any service is.
    fn loose_address(&self, it: &Primitive) -> Option<Cause> {
        let (m, is_address) = (self.m, |it: &Primitive| is_among(&it.agent, ADDRESSES));
        let near = is_address(it).then(|| self.near.reachable(self.top(it, false)))?;
        let is_service = |other: &&Primitive| !is_address(other) && !m[other.index].is(ResourceFlags::FENCE_DEVICE);
        let (tied, others): (Vec<_>, Vec<_>) =
            self.primitives.iter().filter(is_service).partition(|other| near.contains(&self.top(other, false)));
        let has_bundle = m.top.iter().any(|&top| m[top].bundle().is_some() && near.contains(&vertex(m, top, false)));
        if tied.is_empty() && !has_bundle && !others.is_empty() {
            let services = list(others.iter().map(|other| &other.id));
            return Some(Cause::note(format!("no colocation or group ties this address to a service ({services})")));
        }
        let any_role = m.colocations.iter().find(|with| {
            m.is_ancestor(with.dependent, it.index)
                && with.score > Score::ZERO
                && matches!(with.primary_role, None | Some(Role::Started))
                && m[with.primary].is(ResourceFlags::PROMOTABLE)
                && !near.contains(&vertex(m, with.primary, true))
        })?;
        let (id, clone) = (m.text(any_role.id), m.id(any_role.primary));
        Some(Cause::note(format!("constraint {id} puts it with any instance of {clone}, not with the promoted one")))
    }
}

/// SAP's replication server holds the locks until the central services have started again, as SUSE's guides order it.
pub(super) fn enqueue_replication(m: &Model, it: &Primitive) -> Option<Cause> {
    it.get("IS_ERS").filter(|value| it.agent == "SAPInstance" && value.eq_ignore_ascii_case("true"))?;
    let is_ordered = m.orders.iter().any(|order| {
        [order.first.key, order.then.key] == [Task::Start, Task::Stop].map(|task| Some(ActionKey::of(task)))
            && order.then.resource.is_some_and(|then| m.is_ancestor(then, it.index))
    });
    let text = "its stop is not ordered after the start of the central services, so a failover can lose the locks";
    (!is_ordered).then(|| Cause::note(text))
}

/// The group and the volume of `/dev/GROUP/VOLUME`, or of `/dev/mapper/GROUP-VOLUME`, where their hyphens are doubled.
fn logical_volume(device: &str) -> Option<(String, String)> {
    let Some(name) = device.strip_prefix("/dev/mapper/") else {
        return device.strip_prefix("/dev/")?.split_once('/').map(|(group, volume)| (group.into(), volume.into()));
    };
    name.replace("--", "/").split_once('-').map(|(group, volume)| (group.replace('/', "-"), volume.replace('/', "-")))
}
