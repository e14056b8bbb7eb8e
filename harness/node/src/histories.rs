//! Changes that administrators make to the histories of resources: simulated failures and clean-ups ([CT-6.7], [CT-6.8]).

use super::{RequestError, Services};
use cib_core::xml::Document;
use policy_core::coordinator::attributes;
use policy_core::coordinator::controller::{self, CibWrite};
use policy_core::scheduler::graph::{Place, Primitive};
use sorted_runs::Arrange;

impl Services {
    /// Records a failure of a resource on a node, even if it never ran there ([CT-6.8]).
    pub(super) fn fail_resource(&mut self, resource: &str, node: &str) -> Result<(), RequestError> {
        if !self.asker.is_privileged() {
            return Err(RequestError::CannotFail);
        }
        let host = self.controller.remotes().find(|r| r.name == node && r.member).and_then(|r| r.host);
        let (to, remote) = match host {
            Some(host) => (host, Some(node.to_owned())),
            None => (self.node_id(node)?, None),
        };
        let unknown = || RequestError::Command(format!("no resource '{resource}'"));
        let agent = Some(agent_in(self.cib(), resource).ok_or_else(unknown)?);
        let message = controller::Message::FailResource { resource: resource.to_owned(), remote, agent };
        self.tell_controller(to, message);
        Ok(())
    }

    pub(super) fn clean_up(&mut self, resource: Option<String>, node: Option<String>) -> Result<(), RequestError> {
        let remotes = self.controller.remotes().filter(|r| r.member);
        let mut places: Vec<(u32, Option<Place>)> = remotes
            .filter_map(|r| Some((r.host?, Some(Place { name: r.name.clone(), uuid: r.name.clone() }))))
            .filter(|(_, place)| node.is_none() || place.as_ref().map(|p| &p.name) == node.as_ref())
            .collect();
        match &node {
            Some(name) if places.is_empty() => places.push((self.node_id(name)?, None)),
            Some(_) => {}
            None => places.extend(self.members.iter().map(|&id| (id, None))),
        }
        let resources = resource.clone().map_or_else(|| self.known_resources(), |one| vec![one]);
        let uuid =
            |(id, place): &(u32, Option<Place>)| place.as_ref().map_or_else(|| id.to_string(), |p| p.uuid.clone());
        let uuids: Vec<String> = places.iter().map(uuid).collect();
        let history = |uuid, resource| format!("/cib/status/node_state[@id='{uuid}']//lrm_resource[@id='{resource}']");
        let deletions = resources.iter().flat_map(|r| uuids.iter().map(move |uuid| history(uuid, r)));
        self.permit_writes(&deletions.map(|xpath| CibWrite::Delete { xpath }).collect::<Vec<_>>())?;
        let failures = attributes::Request::ClearFailure { resource, operation: None, node };
        self.permit_attributes(&failures)?;
        for resource in resources {
            for (id, place) in &places {
                let (resource, place) = (Some(resource.clone()), place.clone());
                let deletion = controller::Deletion { resource, place, ..Default::default() };
                self.tell_controller(*id, controller::Message::DeleteHistory(deletion));
            }
        }
        Ok(self.attributes.request(failures)?)
    }

    /// Names of resources that have a history anywhere.
    fn known_resources(&self) -> Vec<String> {
        let doc = self.cib();
        let Some(status) = doc.child(doc.root(), "status") else { return Vec::new() };
        let histories = doc.descendants(status).filter(|&n| doc.name(n) == "lrm_resource");
        let mut names: Vec<String> = histories.filter_map(|n| doc.id(n)).map(str::to_owned).collect();
        names.arrange();
        names.dedup();
        names
    }
}

/// The agent of a resource, from its configuration or else its history.
pub(super) fn agent_in(doc: &Document, resource: &str) -> Option<Primitive> {
    let find = |elements: &[&str], id: &str| {
        doc.descendants(doc.root()).find(|&n| doc.id(n) == Some(id) && elements.contains(&doc.name(n)))
    };
    let known = find(&["primitive", "lrm_resource"], resource)?;
    let template = doc.attr(known, "template").and_then(|id| find(&["template"], id));
    let text = |name| doc.attr(template.unwrap_or(known), name).map(str::to_owned);
    let (class, provider, agent) = (text("class"), text("provider"), text("type"));
    Some(Primitive { element: "primitive".to_owned(), id: resource.to_owned(), long_id: None, class, provider, agent })
}
