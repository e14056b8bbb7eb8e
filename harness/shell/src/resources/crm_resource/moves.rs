//! Moves resources by constraints, and removes these again [TR-7].

use super::{Call, Subject};
use crate::failure::{EXISTS, Failure, MULTIPLE};
use cib_core::cib::moves::{self, MoveRequest};
use cib_core::rules::{DateStyle, IsoDuration};
use harness_client::clock::local_now;
use policy_core::scheduler::model::{Kind, Model, NodeIx, ResourceFlags, ResourceIx, Role};

/// The nodes where a resource counts as active. If it needs no fencing, only nodes that are online and clean count.
pub(crate) fn active_nodes(m: &Model, r: ResourceIx) -> Vec<NodeIx> {
    let fenced = m[r].is(ResourceFlags::NEEDS_FENCING);
    let counts = |&node: &NodeIx| fenced || (m[node].online() && !m[node].unclean());
    m.locations_of(r, true, false, false).into_iter().filter(counts).collect()
}

/// The nodes of the promoted instances, in order.
fn promoted_nodes(m: &Model, r: ResourceIx) -> Vec<NodeIx> {
    if !m[r].is(ResourceFlags::PROMOTABLE) {
        return Vec::new();
    }
    let promoted = m[r].children.iter().copied().filter(|&child| m.role(child) == Role::Promoted);
    promoted.filter_map(|child| m.locations_of(child, true, false, false).first().copied()).collect()
}

impl Call<'_> {
    /// When the constraint expires. Reports it, too.
    fn end(&mut self) -> Result<Option<String>, Failure> {
        let Some(text) = self.args.value("lifetime") else { return Ok(None) };
        let Ok(duration) = IsoDuration::parse(text) else {
            self.output.complain(&format!(
                "Invalid duration specified: {text}\n\
                 Please refer to https://en.wikipedia.org/wiki/ISO_8601#Durations for examples of valid durations"
            ));
            return Err(Failure::silent(super::USAGE));
        };
        let end = duration.after(local_now()).format(DateStyle::Calendar, true);
        self.output.info(&format!("Migration will take effect until: {end}"));
        Ok(Some(end))
    }

    fn write(&mut self, request: &MoveRequest<'_>) -> Result<(), Failure> {
        let done = self.source.edit("crm_resource", |cib| request.give(cib));
        done.map_err(|error| Failure::unavailable("Could not write the constraint", &error))
    }

    /// Bans the resource from a node, and explains the effect.
    pub(super) fn ban_from(&mut self, node: &str) -> Result<(), Failure> {
        let (name, promoted) = (self.name().to_owned(), self.args.has("promoted"));
        let end = self.end()?;
        let request = MoveRequest::ban(&name, node).of_promoted(promoted).until(end.as_deref());
        let doing = if promoted { "being promoted" } else { "running" };
        self.output.info(&format!(
            "WARNING: Creating rsc_location constraint '{}' with a score of -INFINITY for resource {name} on {node}.\n\
             \tThis will prevent {name} from {doing} on {node} until the constraint is removed using the clear option \
             or by editing the CIB with an appropriate tool.\n\
             \tThis will be the case even if {node} is the last node in the cluster",
            request.id()
        ));
        self.write(&request)
    }

    /// Deletes constraints by their ids.
    pub(super) fn forget(&mut self, ids: &[String]) -> Result<(), Failure> {
        let done = self.source.edit("crm_resource", |cib| moves::remove(cib, ids));
        done.map_err(|error| Failure::unavailable("Could not delete the constraint", &error))
    }
}

pub(super) fn ban(call: &mut Call<'_>, subject: &Subject) -> Result<(), Failure> {
    let m = subject.model();
    let node = match subject.node {
        Some(node) => node,
        None => {
            let r = subject.resource()?;
            let promoted = m[r].is(ResourceFlags::PROMOTABLE).then(|| promoted_nodes(m, r));
            moves::source_node(call.name(), &active_nodes(m, r), promoted.as_deref())
                .map_err(|error| Failure::usage(error.to_string()))?
        }
    };
    call.ban_from(m.node_name(node))
}

pub(super) fn relocate(call: &mut Call<'_>, subject: &Subject) -> Result<(), Failure> {
    let (m, r) = (subject.model(), subject.resource()?);
    let Some(node) = subject.node else { return ban(call, subject) };
    let name = call.name().to_owned();
    let mut promoted = call.args.has("promoted");
    if promoted && !m[r].is(ResourceFlags::PROMOTABLE) {
        call.output.info(&format!("Ignoring --promoted option: {name} is not promotable"));
        promoted = false;
    }
    let (mut active, masters) = (active_nodes(m, r), promoted_nodes(m, r));
    if m[r].is(ResourceFlags::PROMOTABLE) && (promoted || !masters.is_empty()) {
        active = masters.clone();
    }
    let current = match &active[..] {
        [_, _, ..] if m[r].kind() == Kind::Clone && masters.is_empty() => None,
        [_, _, ..] => return Err(Failure::silent(MULTIPLE)),
        nodes => nodes.last().copied(),
    };
    if current == Some(node) && !call.force() {
        return Err(Failure::silent(EXISTS));
    }
    let target = m.node_name(node);
    let end = call.end()?;
    let request = MoveRequest::prefer(&name, target).of_promoted(promoted).until(end.as_deref());
    // Pacemaker removes each earlier constraint in a separate change, which shows in the epoch.
    request.replaces().into_iter().try_for_each(|id| call.forget(&[id]))?;
    call.write(&request)?;
    if !call.force() || current == Some(node) {
        return Ok(());
    }
    if let Some(current) = current {
        return call.ban_from(m.node_name(current));
    }
    if active.len() > 1 {
        let doing = if promoted { "promoted" } else { "active" };
        call.output.info(&format!(
            "Resource '{name}' is currently {doing} in {} locations. One may now move to {target}\n\
             To prevent '{name}' from being {doing} at a specific location, specify a node",
            active.len()
        ));
    }
    Ok(())
}

pub(super) fn clear(call: &mut Call<'_>, subject: &Subject) -> Result<(), Failure> {
    let (m, cib) = (subject.model(), &subject.reading.stored);
    let node = subject.node.map(|node| m.node_name(node));
    let mut ids: Vec<String> = if call.args.has("expired") {
        let is_meant = |request: &&MoveRequest<'_>| {
            call.args.value("resource").is_none_or(|name| request.resource == name)
                && node.is_none_or(|node| request.node == node)
                && (request.promoted || !call.args.has("promoted"))
        };
        moves::expired(cib, &local_now()).iter().filter(is_meant).map(MoveRequest::id).collect()
    } else {
        let elsewhere =
            moves::given(cib).filter(|request| call.force() && !request.ban && request.resource == call.name());
        elsewhere.map(|request| request.id()).chain(moves::to_clear(cib, call.name(), node)).collect()
    };
    ids.sort();
    ids.dedup();
    call.forget(&ids)?;
    ids.iter().for_each(|id| call.output.info(&format!("Removing constraint: {id}")));
    Ok(())
}
