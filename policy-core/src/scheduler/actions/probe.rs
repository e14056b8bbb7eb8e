//! Probes, which check whether a resource is active on a node `[AC-9]`.

use super::create::{create_op, find_loose, set_meta};
use super::fence::{launcher, mark_for_fencing};
use super::remote::{Connection, connection_state};
use super::unfence;
use crate::scheduler::collectives;
use crate::scheduler::model::{
    ActionFlags, ActionKey, HistoryIx, Kind, Kinds, Model, NodeFlags, NodeIx, NodeKind, ProbeMode, ResourceFlags,
    ResourceIx, Role, Task,
};
use crate::scheduler::ordering::order;
use crate::scheduler::planner::{Level, ordered_pairs, reprobes};
use crate::scheduler::status::{RUNS_OUTSIDE, awaits_maintenance};
use crate::scheduler::survivors::{instances, may_have_survived};
use std::collections::{BTreeMap, BTreeSet};

/// Probes of all resources, node by node `[AC-9.1]`.
pub(crate) fn probes(m: &mut Model) {
    for node in m.strict.kept_fenced.clone() {
        // The plan has to have the unfencing, to say why it is blocked.
        unfence::trigger(m, None, node, None);
    }
    if !(m.options.enable_startup_probes || m.strict.enabled) {
        return;
    }
    let has_guests = m.strict.enabled && m.nodes.iter().any(|it| it.kind == NodeKind::Guest);
    let prerequisites = if has_guests { m.restarting_prerequisites() } else { BTreeMap::new() };
    let pairs = if has_guests { ordered_pairs(m) } else { BTreeSet::new() };
    let by_dependent = pairs.into_iter().map(|(first, then)| (then, first)).collect();
    let mut last_probes = Vec::new();
    for node in m.nodes_in_order() {
        if !m[node].online() {
            let failed =
                m[node].is_remote() && m[node].connection.is_some_and(|c| connection_state(m, c) == Connection::Failed);
            // Each fencing aborts the transition, so that the member with the connection would never be fenced.
            let is_fenced = m.strict.enabled && m[node].is(NodeFlags::REMOTE_FENCED) && m[node].active.is_empty();
            if failed && !is_fenced && m.options.enable_startup_probes && !awaits_maintenance(m, node) {
                mark_for_fencing(m, node, "the connection is unrecoverable", false);
            }
            continue;
        }
        let has_lost_track = || m.strict.enabled && m[node].histories.iter().any(|&h| has_no_result(m, h));
        if m[node].unclean() || !(allows_probes(m, node) || has_lost_track()) {
            continue;
        }
        let guest = launcher(m, node).filter(|_| has_guests && m[node].kind == NodeKind::Guest);
        let is_needed = |r| prerequisites.get(&node).is_some_and(|all| all.contains(&(r, Level::Active)));
        let earlier = guest.map(|guest| ordered_before(&by_dependent, m.top(guest))).unwrap_or_default();
        for top in m.top.clone() {
            let stays_outside =
                earlier.contains(&top) && m.leaves(top).into_iter().all(|r| m[r].assigned_node() != Some(node));
            if stays_outside && m[top].kind() == Kind::Clone {
                last_probes.extend(probe_cloned_prerequisite(m, top, node).into_iter().map(|r| (r, node)));
                continue;
            }
            let Some(guest) = guest.filter(|_| m[top].kind() < Kind::Clone && !is_never_probed(m, top, node)) else {
                probe(m, top, node);
                continue;
            };
            let is_beside = m[guest].parent == Some(top) && m[top].group().is_some_and(|group| group.colocated);
            for r in m.leaves(top) {
                if !(is_beside || stays_outside || is_needed(r)) {
                    probe(m, r, node);
                } else if runs_outside(m, r, node) {
                    probe_for_copy(m, r, node);
                } else if !(is_needed(r) && starts_after_guest(m, r, node, guest)) {
                    last_probes.extend(probe(m, r, node).then_some((r, node)));
                }
            }
        }
    }
    for (r, guest) in last_probes {
        probe_members_first(m, r, guest);
    }
}

/// The top-level resources that one is ordered after, directly or not. Each pair has the dependent first.
fn ordered_before(pairs: &BTreeSet<(ResourceIx, ResourceIx)>, top: ResourceIx) -> BTreeSet<ResourceIx> {
    let (mut open, mut found) = (vec![top], BTreeSet::new());
    while let Some(then) = open.pop() {
        let own = pairs.range((then, ResourceIx::new(0))..).take_while(|it| it.0 == then);
        open.extend(own.map(|it| it.1).filter(|&first| first != top && found.insert(first)));
    }
    found
}

/// Whether a resource or another of its instances is active, and nothing says that one may be so in this guest.
fn runs_outside(m: &Model, r: ResourceIx, guest: NodeIx) -> bool {
    let has_lost_track = || histories(m, r, guest).any(|h| m[h].entries.is_empty());
    let nodes: Vec<NodeIx> = if m[m.top(r)].kind() == Kind::Clone {
        instances(m, r).flat_map(|it| m[it].active.iter().copied()).collect()
    } else {
        m[r].active.to_vec()
    };
    !(nodes.is_empty() || nodes.contains(&guest) || has_lost_track())
}

/// Looks in a guest for a second copy of a resource that belongs outside it, and whose agent may not work there. The
/// probe waits for a plan in which the guest is connected, because the connection may be ordered after the resource.
fn probe_for_copy(m: &mut Model, r: ResourceIx, guest: NodeIx) {
    if is_probed_at_once(m, guest) && probe_primitive(m, r, guest) {
        for a in find_loose(m, r, ActionKey::of(Task::Monitor), Some(guest)) {
            set_meta(m, a, RUNS_OUTSIDE, "true");
        }
    }
}

/// The same for a clone. Returns the primitives that are probed in the guest although they do not run outside it.
fn probe_cloned_prerequisite(m: &mut Model, clone: ResourceIx, guest: NodeIx) -> Vec<ResourceIx> {
    let (leaves, mut others) = (m.leaves(clone), Vec::new());
    let waits = !is_probed_at_once(m, guest) && leaves.first().is_some_and(|&r| runs_outside(m, r, guest));
    if waits || !probe(m, clone, guest) {
        return others;
    }
    for r in leaves {
        for a in find_loose(m, r, ActionKey::of(Task::Monitor), Some(guest)) {
            if runs_outside(m, r, guest) {
                set_meta(m, a, RUNS_OUTSIDE, "true");
            } else {
                others.push(r);
            }
        }
    }
    others
}

/// If a member finds such a resource, that aborts the transition before the probe in the guest.
fn probe_members_first(m: &mut Model, r: ResourceIx, guest: NodeIx) {
    let key = ActionKey::of(Task::Monitor);
    let Some(last) = find_loose(m, r, key, None).into_iter().find(|&a| m[a].node == Some(guest)) else { return };
    let copies = if m[m.top(r)].kind() == Kind::Clone { instances(m, r).collect() } else { vec![r] };
    for a in copies.into_iter().flat_map(|it| find_loose(m, it, key, None)).collect::<Vec<_>>() {
        if m[a].node.is_some_and(|node| !m[node].is_remote_type()) {
            m.relate(a, last, Kinds::ORDERED);
        }
    }
}

/// Whether a stopped prerequisite of a running guest starts after the stop of its launcher, instead of being probed
/// there. A new connection would wait for that start, which restarts the guest anyway.
fn starts_after_guest(m: &mut Model, r: ResourceIx, node: NodeIx, guest: ResourceIx) -> bool {
    let runs = m[guest].is(ResourceFlags::MANAGED) && !m[guest].active.is_empty();
    let waits = runs && m[r].active.is_empty() && !is_probed_at_once(m, node);
    if waits {
        order(m, (guest, Task::Stop), (r, Task::Start), Kinds::THEN_IMPLIES_FIRST | Kinds::BLOCKS);
    }
    waits
}

fn allows_probes(m: &Model, node: NodeIx) -> bool {
    m.options.enable_startup_probes && m[node].is(NodeFlags::PROBES_ALLOWED)
}

/// Probes a resource, or the parts of a collective, on a node. Returns whether there is any probe `[AC-9.2]`.
pub(crate) fn probe(m: &mut Model, r: ResourceIx, node: NodeIx) -> bool {
    match m[r].kind() {
        Kind::Primitive => probe_primitive(m, r, node),
        Kind::Group if is_never_probed(m, r, node) => false,
        _ => collectives::probe(m, r, node),
    }
}

/// Whether the resource must not run on this remote node, and so is not probed there `[AC-9.3]` 2.
fn is_never_probed(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    let resource = &m[r];
    let launches = || resource.launched.iter().any(|&c| m[c].is(ResourceFlags::REMOTE_CONNECTION));
    m[node].is_remote_type()
        && (resource.flags.any(ResourceFlags::FENCE_DEVICE | ResourceFlags::REMOTE_CONNECTION)
            || (m[node].is_guest() && launches() && !may_nest(m, r, node)))
}

/// Whether it is the container of a bundle that is allowed on this guest. Pacemaker's rules never probe it there
/// ([AC-9.3]), so that a replica runs twice once the guest's history is deleted.
fn may_nest(m: &Model, r: ResourceIx, guest: NodeIx) -> bool {
    let is_allowed = |bundle: ResourceIx| m[bundle].table.score(guest).is_some_and(|score| !score.is_negative());
    m.strict.enabled && m[guest].kind == NodeKind::Guest && m[r].replica.is_some_and(|(bundle, _)| is_allowed(bundle))
}

/// Whether a primitive is probed on the node when its state there is not known.
pub(crate) fn is_discoverable(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    let inside = m[r].launcher.is_some() && !m[r].is(ResourceFlags::REMOTE_CONNECTION);
    !is_never_probed(m, r, node)
        && (!m[r].is(ResourceFlags::REMOVED) || stands_for_clone(m, r, node))
        && ((!inside && discovers(m, r, node)) || may_be_active(m, r, node))
}

/// Whether a removed primitive is in an instance beyond `clone-max`, which may be the only one that is probed on the
/// node. A unique one has to be known there: its history is deleted once it is stopped, so the probes would never end.
fn stands_for_clone(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    m.strict.enabled && m[r].parent.is_some() && (!m[r].is(ResourceFlags::UNIQUE) || m[r].known.contains(node))
}

/// The histories of a resource on a node, except shutdown locks.
pub(crate) fn histories(m: &Model, r: ResourceIx, node: NodeIx) -> impl Iterator<Item = HistoryIx> {
    // Anonymous instances have no number in the history.
    let names = [Some(m.id(r)), m.id(r).split_once(':').map(|(name, _)| name)];
    let named = move |name: Option<&str>| Some(m.histories_of(m[node].name, m.symbols.find(name?)?));
    names.into_iter().filter_map(named).flatten().copied().filter(|&h| m[h].lock == 0)
}

/// Whether the node has an empty history of the resource, by which it says that it has lost track of it.
pub(crate) fn may_be_active(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    m.strict.enabled && histories(m, r, node).any(|h| has_no_result(m, h))
}

/// Whether a history is empty, but for a probe that has not ended.
fn has_no_result(m: &Model, history: HistoryIx) -> bool {
    m[history].entries().all(|it| m[it].call_id < 0 && m[it].task == Some(Task::Monitor) && m[it].interval_ms == 0)
}

/// Whether the node is a guest that works. It is then probed through its present connection, so that what runs there
/// gets a stop of its own if the guest stops, moves or restarts.
pub(crate) fn is_probed_at_once(m: &Model, node: NodeIx) -> bool {
    let is_up = |node: NodeIx| m[node].online() && !m[node].flags.any(NodeFlags::UNCLEAN | NodeFlags::REMOTE_RESET);
    let works = |r: ResourceIx| !m[r].is(ResourceFlags::FAILED) && matches!(m[r].active[..], [host] if is_up(host));
    m.strict.enabled
        && m[node].is_guest()
        && is_up(node)
        && [m[node].connection, launcher(m, node)].into_iter().all(|it| it.is_some_and(works))
}

/// Whether the state of a primitive on a node is known. After an interrupted migration, the results of an anonymous
/// group's members can count for different instances, and so would those of each further probe.
fn is_known(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    let is_in_group = || m[r].parent.is_some_and(|parent| m[parent].kind() == Kind::Group);
    let shares_history = || m.strict.enabled && is_in_group() && !m[r].is(ResourceFlags::UNIQUE);
    m[r].known.contains(node) || (shares_history() && instances(m, r).any(|other| m[other].known.contains(node)))
}

fn probe_primitive(m: &mut Model, r: ResourceIx, node: NodeIx) -> bool {
    let is_known = is_known(m, r, node);
    if (is_known && !reprobes::is_due(m, r, node))
        || (m.strict.enabled && !allows_probes(m, node) && !may_be_active(m, r, node))
        || !is_discoverable(m, r, node)
        || (!is_probed_at_once(m, node) && waits_for_guest(m, r, node))
    {
        return false;
    }
    let may_have_survived = may_have_survived(m, r, node);
    if !may_have_survived && m.strict.kept_fenced.contains(&node) && unfence::is_required(m, r) {
        // The probe would wait for the unfencing, and the starts on other nodes for the probe.
        return false;
    }
    let probe = create_op(m, r, Task::Monitor, Some(node), false);
    // Unmanaged resources are probed, too.
    m[probe].flags.remove(ActionFlags::OPTIONAL);
    // A clone that was unique can be known by its old histories, while the one of its present name has been emptied.
    if is_known && !reprobes::is_emptied(m, r, node) {
        reprobes::note_probe(m, probe, r, node);
    }
    if may_have_survived {
        // If the probe finds it, the next plan stops it before the unfencing.
        let on = unfence::on_action(m, node);
        m.relate(probe, on, Kinds::ORDERED);
    } else {
        unfence::order_after(m, r, node, probe, Kinds::ORDERED);
    }
    if !m[r].active.contains(&node) {
        set_meta(m, probe, "op_target_rc", "7");
    } else if m[r].role == Role::Promoted {
        set_meta(m, probe, "op_target_rc", "8");
    }
    // Observed with Pacemaker: if unfencing is in use, the probe of a cloned fence device comes before the start of its
    // instance, because an order before the clone's start would close a cycle.
    let top = m.top(r);
    let unfences = m.unfencing && m[r].is(ResourceFlags::FENCE_DEVICE);
    let target = if m[top].kind() == Kind::Clone && !unfences { top } else { r };
    let blocks = !m[probe].runnable() && m.locations_of(target, true, false, false).is_empty();
    let kinds = if blocks { Kinds::ORDERED | Kinds::BLOCKS } else { Kinds::ORDERED };
    order(m, probe, (target, Task::Start), kinds);
    order(m, probe, (target, Task::ReloadAgent), Kinds::ORDERED);
    true
}

/// Whether the probe modes of resource and node allow it `[AC-9.3]` 7 and 8.
fn discovers(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    let entry = m[r].table.get(node).map(|entry| entry.probe);
    let top = m.top(r);
    let exclusive = m[r].is(ResourceFlags::EXCLUSIVE_PROBES) || m[top].is(ResourceFlags::EXCLUSIVE_PROBES);
    if exclusive && entry != Some(ProbeMode::Exclusive) {
        return false;
    }
    entry.unwrap_or(m[node].base.probe) != ProbeMode::Never
}

/// Whether the node is a guest that is not up or will not stay up. The start then waits for the action that decides
/// this `[AC-9.3]` 9 and 10.
fn waits_for_guest(m: &mut Model, r: ResourceIx, node: NodeIx) -> bool {
    if !m[node].is_guest() {
        return false;
    }
    let Some(guest) = launcher(m, node) else { return false };
    let top = m.top(r);
    if m.role(guest) == Role::Stopped {
        if m[guest].assigned_node().is_some_and(|host| !m[guest].known.contains(host)) {
            order(m, (guest, Task::Monitor), (top, Task::Start), Kinds::ORDERED);
        }
        return true;
    }
    let moves =
        m.role(guest) > Role::Stopped && m[guest].assigned_node().is_some_and(|host| !m[guest].active.contains(&host));
    let stops = m[node].flags.any(NodeFlags::REMOTE_RESET | NodeFlags::UNCLEAN)
        || m[guest].is(ResourceFlags::FAILED)
        || m.next_role(guest) == Role::Stopped
        || moves;
    if stops {
        order(m, (guest, Task::Stop), (top, Task::Start), Kinds::ORDERED);
    }
    stops
}
