//! Changes that administrators make to the histories of resources: simulated failures and clean-ups ([CT-6.7],
//! [CT-6.8]).

use super::node_id;
use crate::RequestError;
use crate::cib::agent_in;
use crate::context::Context;
use crate::request::{Command, Session};
use cib_core::cib::screen::is_down;
use policy_core::coordinator::attributes;
use policy_core::coordinator::controller::{self, CibWrite, Deletion, NodeId};
use policy_core::scheduler::graph::Place;

impl Session<'_> {
    /// Records a failure of a resource on a node, even if it never ran there ([CT-6.8]).
    pub(crate) fn fail_resource(&mut self, resource: &str, node: &str) -> Result<(), RequestError> {
        if !self.permissions.is_privileged() {
            return Err(RequestError::CannotFail);
        }
        let node = &*self.cx.canonical_name(node);
        let host = self.cx.controller.remotes().find(|r| r.name == node && r.member).and_then(|r| r.host);
        let (to, remote) = match host {
            Some(host) => (host, Some(node.to_owned())),
            None => (node_id(&self.cx, node)?, None),
        };
        let unknown = || RequestError::Resource(resource.to_owned());
        let agent = Some(agent_in(self.cx.cib(), resource).ok_or_else(unknown)?);
        let message = controller::Message::FailResource { resource: resource.to_owned(), remote, agent };
        self.commands.push(Command::Send(to, message));
        Ok(())
    }

    /// The id of a node that is down, so that only the CIB has its histories and shutdown locks ([CT-7.9]).
    fn id_if_down(&self, node: &str) -> Option<String> {
        let cib = self.cx.replica.trusted();
        let state = cib.children(cib.child(cib.root(), "status")?).find(|&n| cib.attr(n, "uname") == Some(node))?;
        cib.id(state).filter(|_| is_down(cib, state) && !controller::is_present(cib, state)).map(str::to_owned)
    }

    pub(crate) fn clean_up(&mut self, resource: Option<String>, node: Option<String>) -> Result<(), RequestError> {
        let down = node.as_deref().and_then(|node| self.id_if_down(node));
        let places = if down.is_some() { Vec::new() } else { executors(&self.cx, node.as_deref())? };
        let resources = resource.clone().map_or_else(|| self.known_resources(), |one| vec![one]);
        let uuid =
            |(id, place): &(u32, Option<Place>)| place.as_ref().map_or_else(|| id.to_string(), |p| p.uuid.clone());
        let uuids: Vec<String> = places.iter().map(uuid).chain(down.clone()).collect();
        let history = |uuid, resource| format!("/cib/status/node_state[@id='{uuid}']//lrm_resource[@id='{resource}']");
        let deletions = resources.iter().flat_map(|r| uuids.iter().map(move |uuid| history(uuid, r)));
        let deletions: Vec<CibWrite> = deletions.map(|xpath| CibWrite::Delete { xpath }).collect();
        self.permissions.permit_writes(&deletions)?;
        let failures = attributes::Request::ClearFailure { resource, operation: None, node };
        self.permissions.permit_attributes(&failures)?;
        if down.is_some() {
            self.write(0, &deletions);
        }
        let orders = resources.iter().flat_map(|resource| deletions_of(resource, &places));
        self.commands.extend(orders.map(|(to, message)| Command::Send(to, message)));
        self.commands.push(Command::Attributes(failures, None));
        Ok(())
    }

    /// Names of resources that have a history anywhere.
    fn known_resources(&self) -> Vec<String> {
        let doc = self.cx.cib();
        let Some(status) = doc.child(doc.root(), "status") else { return Vec::new() };
        let histories = doc.descendants(status).filter(|&n| doc.name(n) == "lrm_resource");
        let mut names: Vec<String> = histories.filter_map(|n| doc.id(n)).map(str::to_owned).collect();
        names.sort();
        names.dedup();
        names
    }
}

/// The executors of a node, or of all: each with the member that reaches it, and its node if that is a remote one.
pub(super) fn executors(cx: &Context<'_>, node: Option<&str>) -> Result<Vec<(u32, Option<Place>)>, RequestError> {
    let remotes = cx.controller.remotes().filter(|r| r.member && node.is_none_or(|name| r.name == name));
    let mut places: Vec<(u32, Option<Place>)> =
        remotes.filter_map(|r| Some((r.host?, Some(Place { name: r.name.clone(), uuid: r.name.clone() })))).collect();
    match node {
        Some(name) if places.is_empty() && !cx.controller.remotes().any(|r| r.name == name) => {
            places.push((node_id(cx, name)?, None))
        }
        Some(_) => {}
        None => places.extend(cx.members().iter().map(|&id| (id, None))),
    }
    Ok(places)
}

/// The messages that ask executors to forget a resource, each with its receiver.
pub(super) fn deletions_of(
    resource: &str,
    places: &[(u32, Option<Place>)],
) -> impl Iterator<Item = (NodeId, controller::Message)> {
    places.iter().map(|(id, place)| {
        let deletion = Deletion { resource: Some(resource.to_owned()), place: place.clone(), ..Default::default() };
        (*id, controller::Message::DeleteHistory(deletion))
    })
}
