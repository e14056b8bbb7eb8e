//! Finds the resource for a name in the history of a node [ST-8.2] [ST-8.3].

use crate::scheduler::model::{
    Document, HistoryIx, Kind, Model, NodeIx, ResourceFlags, ResourceIx, Symbol, base_name, sym,
};
use cib_core::rules::{is_true, parse_boolean};
use std::net::IpAddr;

/// The resource for `name` in the history of `node`.
pub(super) fn resource(m: &mut Model, name: Symbol, node: NodeIx) -> Option<ResourceIx> {
    let candidate = match primitive_of_replica(m, name, node).or_else(|| first_named(m, name)) {
        Some(found) if !m[found].is_primitive() => return None,
        Some(found) => found,
        None => {
            let first = format!("{}:0", base_name(m.text(name)));
            let found = m.symbols.find(&first).and_then(|s| first_named(m, s))?;
            if m[found].is(ResourceFlags::UNIQUE) {
                return None;
            }
            found
        }
    };
    let top = m.top(candidate);
    let mut result = Some(candidate);
    if m[top].kind() == Kind::Clone && m.is_anonymous(top) {
        result = match m.bundle_of(top) {
            Some(bundle) => bundled_instance(m, bundle, node),
            None => instance(m, top, name, node),
        };
    }
    let r = result?;
    if name != m[r].id && m[r].history_id != Some(name) {
        m.set_history_id(r, Some(name));
    }
    Some(r)
}

/// The primitive of the replica whose node this is, if it has that name. Once a surplus replica has been read, the name
/// is also the id of a removed resource, which would get the histories of the remaining replicas.
pub(crate) fn primitive_of_replica(m: &Model, name: Symbol, node: NodeIx) -> Option<ResourceIx> {
    let container = m[m[node].connection.filter(|_| m.strict.enabled)?].launcher?;
    bundled_instance(m, m[container].replica?.0, node).filter(|&r| m[r].xml_id == name)
}

/// The first resource with this id or history id. In one family any will do, because the instance is chosen later.
fn first_named(m: &Model, name: Symbol) -> Option<ResourceIx> {
    let all = m.named(name);
    let (&first, rest) = all.split_first()?;
    if rest.is_empty() || (m.is_anonymous(first) && rest.iter().all(|&r| m.top(r) == m.top(first))) {
        return Some(first);
    }
    m.resource(name)
}

/// The instance of the replica whose bundle node this is.
fn bundled_instance(m: &Model, bundle: ResourceIx, node: NodeIx) -> Option<ResourceIx> {
    let replicas = &m[bundle].bundle()?.replicas;
    replicas.iter().find(|replica| replica.node == Some(node))?.child
}

/// The instance of an anonymous clone [ST-8.3].
fn instance(m: &mut Model, clone: ResourceIx, name: Symbol, node: NodeIx) -> Option<ResourceIx> {
    let base = base_name(m.text(name)).to_owned();
    let base = m.symbols.intern(&base);
    let (mut active, mut free, mut skip_inactive) = (None, None, false);
    for &i in &m[clone].children {
        match m.locations_of(i, true, true, false).first() {
            Some(&first) if first == node => {
                let Some(member) = member(m, i, base) else { continue };
                if m[member].active.is_empty() {
                    active = Some(member);
                    break;
                }
                skip_inactive = true;
            }
            Some(_) => {}
            None if skip_inactive || free.is_some() || m[i].is(ResourceFlags::BLOCKED) => {}
            None => {
                free = member(m, i, base);
                if free.is_some_and(|f| m[f].pending.is_some_and(|(_, at)| at != node)) {
                    free = None;
                }
            }
        }
    }
    let mut result = active.or(if skip_inactive { None } else { free });
    if let Some(r) = result {
        let n = &m[node];
        let clone_max = m[clone].clone_state().map_or(0, |c| c.clone_max);
        let lost = (!n.online() || n.unclean()) && !n.is_guest();
        if !m[r].is(ResourceFlags::NEEDS_FENCING) && lost && usize::try_from(clone_max) != Ok(m.nodes.len()) {
            result = None;
        }
    }
    result.or_else(|| {
        let new = m.add_removed_instance(clone)?;
        member(m, new, base)
    })
}

/// The resource in an instance that is, or was created from, the one with the name `base`.
fn member(m: &Model, instance: ResourceIx, base: Symbol) -> Option<ResourceIx> {
    let is = |r: ResourceIx| m[r].id == base || m[r].xml_id == base;
    if is(instance) {
        return Some(instance);
    }
    m[instance].children.iter().find_map(|&c| member(m, c, base))
}

/// Creates a removed resource for a history that matches no other one [ST-8.4].
pub(super) fn removed(m: &mut Model, cib: &Document, history: HistoryIx) -> Option<ResourceIx> {
    let h = &m[history];
    let id = m.text(h.id).to_owned();
    let attributes: Vec<(String, String)> = cib
        .attrs(h.element)
        .map(|(name, value)| (name.to_owned(), if name == "id" { id.clone() } else { value.to_owned() }))
        .collect();
    let r = crate::scheduler::config::unpack_removed(m, &attributes)?;
    // The flags of the counterpart may be due to its own node or failures.
    if let Some(configured) = m.counterpart(r) {
        let maintenance = is_true(m.meta(configured, sym::MAINTENANCE));
        if maintenance {
            m[r].flags.insert(ResourceFlags::MAINTENANCE);
        }
        if maintenance || m.meta(configured, sym::IS_MANAGED).and_then(parse_boolean) == Some(false) {
            m[r].flags.remove(ResourceFlags::MANAGED);
        }
    }
    Some(r)
}

impl Model {
    /// For a primitive beyond `clone-max` of a unique clone or `replicas` of a bundle, the same one in the first
    /// instance or replica.
    pub(crate) fn counterpart(&self, r: ResourceIx) -> Option<ResourceIx> {
        let id = (self[r].is(ResourceFlags::REMOVED) && self[r].parent.is_none()).then(|| self.id(r))?;
        let is_part = |&it: &ResourceIx| self[it].is_primitive() && self[it].parent.is_some();
        let find = |id: String| self.resource(id.as_str()).filter(is_part);
        let numbered = || {
            let (name, _) = id.rsplit_once('-').filter(|(_, number)| number.parse::<u32>().is_ok())?;
            find(format!("{name}-0")).filter(|&it| self.in_bundle(it))
        };
        let address = || {
            let (bundle, _) = id.rsplit_once("-ip-").filter(|(_, address)| address.parse::<IpAddr>().is_ok())?;
            self[self.resource(bundle)?].bundle()?.replicas.first()?.ip
        };
        // The primitive of a replica has no number in the history.
        let instance = find(format!("{}:0", base_name(id))).filter(|&it| id.contains(':') || self.in_bundle(it));
        instance.or_else(numbered).or_else(address)
    }
}
