//! Changes that administrators make to the histories of resources: simulated failures and clean-ups ([CT-6.7],
//! [CT-6.8]).

use crate::cib::agent_in;
use crate::services::Writer;
use crate::{RequestError, Services};
use cib_core::cib::screen::is_down;
use policy_core::coordinator::attributes;
use policy_core::coordinator::controller::{self, CibWrite};
use policy_core::scheduler::graph::Place;
use std::time::Duration;

impl Services {
    /// Records a failure of a resource on a node, even if it never ran there ([CT-6.8]).
    pub(crate) fn fail_resource(&mut self, resource: &str, node: &str) -> Result<(), RequestError> {
        if !self.caller.is_privileged() {
            return Err(RequestError::CannotFail);
        }
        let node = &*self.canonical_name(node);
        let host = self.controller.remotes().find(|r| r.name == node && r.member).and_then(|r| r.host);
        let (to, remote) = match host {
            Some(host) => (host, Some(node.to_owned())),
            None => (self.node_id(node)?, None),
        };
        let unknown = || RequestError::Command(format!("no resource '{resource}'"));
        let agent = Some(agent_in(self.cib(), resource).ok_or_else(unknown)?);
        let message = controller::Message::FailResource { resource: resource.to_owned(), remote, agent };
        self.send_to_controller(to, message);
        Ok(())
    }

    /// The executors of a node, or of all: each with the member that reaches it, and its node if that is a remote one.
    fn executors(&self, node: Option<&str>) -> Result<Vec<(u32, Option<Place>)>, RequestError> {
        let remotes = self.controller.remotes().filter(|r| r.member && node.is_none_or(|name| r.name == name));
        let mut places: Vec<(u32, Option<Place>)> = remotes
            .filter_map(|r| Some((r.host?, Some(Place { name: r.name.clone(), uuid: r.name.clone() }))))
            .collect();
        match node {
            Some(name) if places.is_empty() && !self.controller.remotes().any(|r| r.name == name) => {
                places.push((self.node_id(name)?, None))
            }
            Some(_) => {}
            None => places.extend(self.membership.members().iter().map(|&id| (id, None))),
        }
        Ok(places)
    }

    /// Asks executors to forget a resource.
    fn order_deletions(&mut self, resource: &str, places: &[(u32, Option<Place>)]) {
        for (id, place) in places {
            let (resource, place) = (Some(resource.to_owned()), place.clone());
            let deletion = controller::Deletion { resource, place, ..Default::default() };
            self.send_to_controller(*id, controller::Message::DeleteHistory(deletion));
        }
    }

    /// Has a resource probed again on a node, and keeps its fail counts. Returns whether the node was asked.
    pub(crate) fn forget_history(&mut self, resource: &str, node: &str) -> bool {
        let places = self.executors(Some(node)).unwrap_or_default();
        self.order_deletions(resource, &places);
        !places.is_empty()
    }

    /// The id of a node that is down, so that only the CIB has its histories and shutdown locks ([CT-7.9]).
    fn id_if_down(&self, node: &str) -> Option<String> {
        let cib = self.replica.trusted();
        let state = cib.children(cib.child(cib.root(), "status")?).find(|&n| cib.attr(n, "uname") == Some(node))?;
        cib.id(state).filter(|_| is_down(cib, state) && !controller::is_present(cib, state)).map(str::to_owned)
    }

    pub(crate) fn clean_up(
        &mut self,
        now: Duration,
        resource: Option<String>,
        node: Option<String>,
    ) -> Result<(), RequestError> {
        let down = node.as_deref().and_then(|node| self.id_if_down(node));
        let places = if down.is_some() { Vec::new() } else { self.executors(node.as_deref())? };
        let resources = resource.clone().map_or_else(|| self.known_resources(), |one| vec![one]);
        let uuid =
            |(id, place): &(u32, Option<Place>)| place.as_ref().map_or_else(|| id.to_string(), |p| p.uuid.clone());
        let uuids: Vec<String> = places.iter().map(uuid).chain(down.clone()).collect();
        let history = |uuid, resource| format!("/cib/status/node_state[@id='{uuid}']//lrm_resource[@id='{resource}']");
        let deletions = resources.iter().flat_map(|r| uuids.iter().map(move |uuid| history(uuid, r)));
        let deletions: Vec<CibWrite> = deletions.map(|xpath| CibWrite::Delete { xpath }).collect();
        self.permit_writes(&deletions)?;
        let failures = attributes::Request::ClearFailure { resource, operation: None, node };
        self.permit_attributes(&failures)?;
        if down.is_some() {
            self.write_cib(now, Writer::Client(0), &deletions);
        }
        resources.iter().for_each(|resource| self.order_deletions(resource, &places));
        Ok(self.attributes.request(failures)?)
    }

    /// Names of resources that have a history anywhere.
    fn known_resources(&self) -> Vec<String> {
        let doc = self.cib();
        let Some(status) = doc.child(doc.root(), "status") else { return Vec::new() };
        let histories = doc.descendants(status).filter(|&n| doc.name(n) == "lrm_resource");
        let mut names: Vec<String> = histories.filter_map(|n| doc.id(n)).map(str::to_owned).collect();
        names.sort();
        names.dedup();
        names
    }
}
