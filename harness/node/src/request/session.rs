//! Turns one request into commands, with the rights of its caller.

use super::agent_writes::PROMOTED_AGENT;
use super::{FenceAction, Request, TOKEN, node_id, number_of};
use crate::cib::{configured_members, node_attribute};
use crate::context::Context;
use crate::ownership::Ownership;
use crate::request::{OWN_CLIENT, Permissions, Requests, Writer};
use crate::{Caller, Cleanup, Event, NodeEvent, Obstacle, Reply, RequestError};
use agents::fencer;
use cib_core::cib::{Operation, Request as CibRequest, pairs, settings};
use cib_core::crmsh::{CommandContext, Line, command};
use cib_core::patch::Ordered;
use cib_core::rules::DateTime;
use cib_core::xml::{Document, TextError, check_text, sanitize_id};
use policy_core::coordinator::attributes::{self, Update};
use policy_core::coordinator::controller::{self, CibWrite, NodeId};
use std::collections::BTreeSet;

/// What a request makes the node do. They are carried out in order, until the attribute manager refuses one.
#[derive(Debug)]
pub(crate) enum Command {
    /// For [`Requests::submit_for_client`](super::Requests::submit_for_client).
    Submit(Writer, CibRequest),
    /// A query of the CIB that the driver computes, for the caller with this number.
    Query(u64, CibRequest),
    /// For the attribute manager; with a number, the caller is told when it has come that far.
    Attributes(attributes::Request, Option<(attributes::SyncPoint, u64)>),
    Send(NodeId, controller::Message),
    Fence(fencer::Request),
    ForgetFencing(Option<String>),
    Reply(u64, Reply),
    Log(NodeEvent),
}

/// The handling of one request. It changes nothing itself.
pub(crate) struct Session<'a> {
    pub(super) cx: Context<'a>,
    pub(super) permissions: Permissions<'a>,
    ownership: &'a Ownership,
    /// The listed nodes that have not been in the CIB since this one started.
    unseen: &'a [NodeId],
    /// Whether the driver takes the result of each write, and repeats a change that has met another one.
    takes_results: bool,
    /// Whether the driver computes queries.
    offloads_work: bool,
    pub(super) commands: Vec<Command>,
}

impl<'a> Session<'a> {
    pub(crate) fn new(
        cx: Context<'a>,
        caller: &'a Caller,
        requests: &Requests,
        ownership: &'a Ownership,
        unseen: &'a [NodeId],
        offloads_work: bool,
    ) -> Self {
        let (permissions, takes_results) = (Permissions::new(cx, caller), requests.keeps_results());
        Session { cx, permissions, ownership, unseen, takes_results, offloads_work, commands: Vec::new() }
    }

    pub(crate) fn into_commands(self) -> Vec<Command> {
        self.commands
    }

    pub(crate) fn accept(&mut self, mut request: Request) -> Result<(), RequestError> {
        if let Some(node) = request.node_mut() {
            *node = self.cx.canonical_name(node);
        }
        match request {
            Request::Configure(text) => self.configure(&text),
            Request::Crm(line) => self.crm(&line),
            Request::Standby { node, standby } => {
                let value = if standby { "on" } else { "off" };
                self.permanent_attribute(&node, "standby", Some(value))
            }
            Request::Attribute { node, name, value, permanent: true, .. } => {
                self.permanent_attribute(&node, &name, value.as_deref())
            }
            Request::Attribute { node, name, value, delay_ms, permanent: false } => {
                let mut update = Update::new(&name, value.as_deref(), &node);
                update.delay_ms = delay_ms;
                update.remote = node_id(&self.cx, &node).is_err();
                self.change_attributes(attributes::Request::Update(vec![update]))
            }
            Request::AttributeAndWait { update, until, number } => {
                self.change_attributes_and_wait(attributes::Request::Update(vec![update]), Some((until, number)))
            }
            Request::Property { name, value } => {
                check_pair("property", &name, value.as_deref())?;
                let other = settings::other_name("cluster_property_set", &name).map(|other| property(other, None));
                self.write_for_client(0, [property(&name, value.as_deref())].into_iter().chain(other).collect())
            }
            Request::Fence { number, target, action } => self.fence(number, &target, action.name()?, false),
            Request::ConfirmDown { number, target } => self.fence(number, &target, "off", true),
            Request::CleanUp { resource, node } => self.clean_up(resource, node),
            Request::ClearFailures { resource, operation, node } => {
                self.change_attributes(attributes::Request::ClearFailure { resource, operation, node })
            }
            Request::ForgetFencing(target) => {
                self.permissions.permit_fencing(target.as_deref())?;
                self.commands.push(Command::ForgetFencing(target));
                Ok(())
            }
            Request::Cib { number, request } => {
                self.cib_request(number, *request);
                Ok(())
            }
            Request::Write { number, writes } => self.write_for_client(number, writes),
        }
    }

    fn write_for_client(&mut self, number: u64, writes: Vec<CibWrite>) -> Result<(), RequestError> {
        self.permissions.permit_writes(&writes)?;
        self.write(number, &writes);
        Ok(())
    }

    pub(crate) fn change_attributes(&mut self, request: attributes::Request) -> Result<(), RequestError> {
        self.change_attributes_and_wait(request, None)
    }

    /// Like [`Self::change_attributes_and_wait`], for the names of nodes as a user has typed them.
    pub(crate) fn change_attributes_as_typed(
        &mut self,
        mut request: attributes::Request,
        wait: Option<(attributes::SyncPoint, u64)>,
    ) -> Result<(), RequestError> {
        let updates = match &mut request {
            attributes::Request::Update(updates) => &mut updates[..],
            attributes::Request::UpdateMatching { update, .. } => std::slice::from_mut(update),
            _ => &mut [],
        };
        for update in updates {
            update.node = update.node.as_deref().map(|node| self.cx.canonical_name(node));
            update.remote = update.node.as_ref().is_some_and(|node| node_id(&self.cx, node).is_err());
        }
        self.change_attributes_and_wait(request, wait)
    }

    fn change_attributes_and_wait(
        &mut self,
        request: attributes::Request,
        wait: Option<(attributes::SyncPoint, u64)>,
    ) -> Result<(), RequestError> {
        self.permissions.permit_attributes(&request)?;
        self.commands.push(Command::Attributes(request, wait));
        Ok(())
    }

    /// Writes for the client with this number; 0 if nobody waits.
    pub(super) fn write(&mut self, number: u64, writes: &[CibWrite]) {
        match CibWrite::to_request(writes) {
            Some(request) => {
                let request = self.permissions.with_rights(request).from(&self.cx.config.name, "crm");
                self.commands.push(Command::Submit(Writer::Client(number), request));
            }
            None if number == 0 => {}
            None => self.commands.push(Command::Log(Event::Acknowledged { number, ok: true }.into())),
        }
    }

    /// Fences a node. With `manual`, an administrator has confirmed that it is down, and no device runs.
    fn fence(&mut self, number: u64, target: &str, action: &str, manual: bool) -> Result<(), RequestError> {
        self.permissions.permit_fencing(Some(target))?;
        // An administrator's tool may fence without quorum, and whatever a device knows. A program may not.
        if self.takes_results && !manual {
            if !self.cx.may_act() {
                return Err(RequestError::NoQuorum);
            }
            if !self.remote_node(target) {
                node_id(&self.cx, target)?;
            }
        }
        let token = if number == 0 { String::new() } else { format!("{TOKEN}{number}") };
        let request = fencer::Request::new("stonith_admin", target, action, 60);
        if !manual {
            self.commands.extend(self.permissions.fencing_cause("a tool", target, action).map(Command::Log));
        }
        self.commands.push(Command::Fence(fencer::Request { token, manual, ..request }));
        Ok(())
    }

    /// If the request has asked for a fencing, its reply gets this number. Returns the caller's number then.
    pub(crate) fn renumber_fencing(&mut self, number: u64) -> Option<u64> {
        let Command::Fence(request) = self.commands.last_mut()? else { return None };
        Some(number_of(&std::mem::replace(&mut request.token, format!("{TOKEN}{number}"))).unwrap_or(0))
    }

    fn configure(&mut self, text: &str) -> Result<(), RequestError> {
        let mut doc = self.cx.cib().clone();
        cib_core::crmsh::configure(&mut doc, text)?;
        self.change_configuration(&doc)
    }

    /// Writes only the differences between `doc` and this node's copy, so that changes others have made in the meantime
    /// stay. If the result is taken, the write fails instead after such a change, so that it can be computed again.
    pub(crate) fn change_configuration(&mut self, doc: &Document) -> Result<(), RequestError> {
        let Some(patch) = cib_core::patch::diff_without_version(self.cx.cib(), doc, Ordered::Yes) else {
            self.confirm_unchanged();
            return Ok(());
        };
        let request = CibRequest::new(Operation::Patch).input(patch.document().clone());
        self.permissions.permit(&request)?;
        if self.takes_results {
            let kept = BTreeSet::from_iter(configured_members(doc));
            let mut deleted = configured_members(self.cx.cib()).filter(|member| !kept.contains(member));
            deleted.try_for_each(|(_, name)| self.ownership.check_down(&self.cx, name))?;
        }
        for (node, name) in settings::removed(self.cx.cib(), doc) {
            self.end_transient(&node, name)?;
        }
        let request = if self.takes_results { self.if_unchanged(&request) } else { request };
        let request = self.permissions.with_rights(request).from(&self.cx.config.name, "crm");
        self.commands.push(Command::Submit(Writer::Client(0), request));
        Ok(())
    }

    /// A transaction that fails with `Code::Enxio` unless the configuration still has its present version.
    fn if_unchanged(&self, request: &CibRequest) -> CibRequest {
        let (admin_epoch, epoch, _) = self.cx.cib_version();
        let path = format!("/cib[not(@admin_epoch!='{admin_epoch}' or @epoch!='{epoch}')]");
        let condition = CibRequest::new(Operation::Modify).xpath(path).input(Document::new("cib"));
        let mut transaction = Document::new("cib_transaction");
        for message in [condition.to_message(), request.to_message()] {
            transaction.copy(transaction.root(), &message, message.root());
        }
        CibRequest::new(Operation::Commit).input(transaction)
    }

    /// Makes a write that succeeds when the local copy is known to be current and stored. It is for a change that has
    /// found nothing to do in that copy, or an error.
    pub(crate) fn confirm_unchanged(&mut self) {
        if self.takes_results {
            let nothing = CibRequest::new(Operation::Modify).section("crm_config").input(Document::new("crm_config"));
            let request = self.permissions.with_rights(self.if_unchanged(&nothing)).from(&self.cx.config.name, "crm");
            self.commands.push(Command::Submit(Writer::Client(0), request));
        }
    }

    /// Whether there is a remote node of that name: it was connected before, or a resource is to connect to it.
    fn remote_node(&self, name: &str) -> bool {
        let cib = self.cx.cib();
        let resource = || {
            let top = cib.path(cib.root(), &["configuration", "resources"])?;
            cib.find_id(top, name).filter(|&n| cib.attr(n, "type") == Some("remote"))
        };
        self.cx.controller.remotes().any(|r| r.name == name) || resource().is_some()
    }

    fn permanent_attribute(&mut self, node: &str, name: &str, value: Option<&str>) -> Result<(), RequestError> {
        check_pair("attribute", name, value)?;
        let remote = self.remote_node(node);
        let id = match node_id(&self.cx, node) {
            Ok(id) if self.takes_results && self.is_about_to_join(id) => {
                return Err(Obstacle::NotJoined(node.to_owned()).into());
            }
            Ok(id) => id.to_string(),
            Err(_) if remote => node.to_owned(),
            Err(error) => return Err(error),
        };
        let mut writes =
            if settings::OF_NODES.contains(&name) { self.remove_other_values(&id, name) } else { Vec::new() };
        writes.push(node_attribute(&id, node, remote, name, value));
        if settings::OF_NODES.contains(&name) {
            self.write_for_client(0, writes)?;
            return if value.is_some() { self.end_transient(node, name) } else { Ok(()) };
        }
        self.permissions.permit_writes(&writes)?;
        if let Some(request) = CibWrite::to_request(&writes) {
            let request = self.permissions.with_rights(request).from(&self.cx.config.name, PROMOTED_AGENT);
            self.commands.push(Command::Submit(Writer::Client(0), request));
        }
        Ok(())
    }

    /// Whether a node was added, and has never joined. With an entry in the CIB, it would be fenced as unseen.
    fn is_about_to_join(&self, id: u32) -> bool {
        !self.cx.group().contains(&id)
            && !self.unseen.contains(&id)
            && configured_members(self.cx.cib()).all(|member| member.0 != id)
    }

    /// Deletes the unconditional values of a node attribute that have another id than [`node_attribute`] gives it.
    fn remove_other_values(&self, node_id: &str, name: &str) -> Vec<CibWrite> {
        let (doc, own) = (self.cx.cib(), sanitize_id(&format!("nodes-{node_id}-{name}")));
        let nodes = doc.path(doc.root(), &["configuration", "nodes"]).into_iter().flat_map(|all| doc.children(all));
        let values = nodes
            .filter(|&it| doc.id(it) == Some(node_id))
            .flat_map(|it| pairs::named(doc, it, "instance_attributes", name));
        let plain = values.filter(|&pair| doc.parent(pair).is_some_and(|set| doc.child(set, "rule").is_none()));
        let others = plain.filter_map(|pair| doc.id(pair)).filter(|id| *id != own);
        others.map(|id| CibWrite::Delete { xpath: format!("//nodes//nvpair[@id='{id}']") }).collect()
    }

    /// Unsets an attribute that lasts until the node's reboot, if there is one, because it would overrule the permanent
    /// one.
    fn end_transient(&mut self, node: &str, name: &str) -> Result<(), RequestError> {
        match self.cx.attributes.status().get(name).and_then(|attribute| attribute.values.get(&node.to_lowercase())) {
            // Without quorum the permanent one is refused, and a program is told that nothing has changed.
            Some(_) if self.cx.is_quorate() || !self.takes_results => {
                self.change_attributes(attributes::Request::update(name, None, node))
            }
            _ => Ok(()),
        }
    }

    /// Makes the cluster forget the state of a node: one that is present is probed again, one that is gone counts as
    /// down.
    pub(crate) fn clear_state(&mut self, node: &str) -> Result<(), RequestError> {
        let node = &*self.cx.canonical_name(node);
        let target = node.to_owned();
        match node_id(&self.cx, node) {
            Ok(id) if self.cx.group().contains(&id) => self.clean_up(None, Some(target)),
            Ok(id) if self.cx.members().contains(&id) => Err(RequestError::StillMember(target)),
            Err(error) if !self.remote_node(node) => Err(error),
            Err(_) if self.cx.controller.remotes().any(|r| r.member && r.name == node) => {
                self.clean_up(None, Some(target))
            }
            _ => self.fence(0, node, "off", true),
        }
    }

    /// Commands of the crm shell that act on a running cluster.
    fn crm(&mut self, line: &str) -> Result<(), RequestError> {
        let tokens = Line::typed(line).tokens().map_err(|error| RequestError::Syntax(Box::new(error)))?;
        let words: Vec<&str> = tokens.iter().map(|token| token.text.as_str()).collect();
        match words.as_slice() {
            ["node", "fence", node] => {
                self.accept(Request::Fence { number: 0, target: (*node).to_owned(), action: FenceAction::Reboot })
            }
            ["node", "clearstate", node] => self.clear_state(node),
            ["site", "ticket", word @ ("grant" | "revoke" | "standby" | "activate"), id] => {
                self.write_for_client(0, vec![ticket(id, word, self.cx.calendar().as_secs())])
            }
            ["resource", verb @ ("cleanup" | "refresh" | "reprobe"), arguments @ ..] => {
                let Cleanup { failures, histories } = Cleanup::of(self.cx.cib(), *verb != "cleanup", arguments)?;
                for (resource, node) in failures {
                    self.accept(Request::ClearFailures { resource, operation: None, node })?;
                }
                histories.into_iter().try_for_each(|(resource, node)| self.clean_up(resource, node))
            }
            ["resource", "fail", resource, node] => self.fail_resource(resource, node),
            words => self.on_document(line, words),
        }
    }

    /// A command that changes the configuration, as in the shell.
    fn on_document(&mut self, line: &str, words: &[&str]) -> Result<(), RequestError> {
        let mut doc = self.cx.cib().clone();
        let seconds = i64::try_from(self.cx.calendar().as_secs()).unwrap_or(i64::MAX);
        let mut context = CommandContext::default();
        context.now = Some(DateTime::from_epoch(seconds, self.cx.utc_offset));
        context.here = Some(self.cx.config.name.clone());
        let outcome = command(&mut doc, words, &mut context).ok_or_else(|| RequestError::Command(line.to_owned()))?;
        if !outcome.done {
            return Err(RequestError::CommandFailed(outcome.output));
        }
        if !outcome.changed {
            self.confirm_unchanged();
            return Ok(());
        }
        self.change_configuration(&doc)
    }

    /// Passes on a tool's request as one from this node, never as one from the cluster's own components.
    fn cib_request(&mut self, number: u64, request: CibRequest) {
        let client = request.client.clone().filter(|name| name != OWN_CLIENT);
        let modifies = request.operation.modifies();
        let durable = modifies && request.section.as_deref() != Some("status");
        let request =
            self.permissions.with_rights(request).from(&self.cx.config.name, client.as_deref().unwrap_or("tool"));
        let checked = |request| self.cx.replica.cib().refusal(&request).map_or(Ok(request), Err);
        let request = match self.permissions.acl_view().restrict(request).and_then(checked) {
            Ok(request) => request,
            Err(code) => {
                let reply = Reply::Cib { result: Err(code), output: None };
                return self.commands.push(Command::Reply(number, reply));
            }
        };
        if !modifies && self.offloads_work && self.cx.replica.is_usable() {
            return self.commands.push(Command::Query(number, request));
        }
        self.commands.push(Command::Submit(Writer::Tool { number, durable }, request));
    }
}

/// Does what `crm site ticket VERB` does, in this second of the calendar.
fn ticket(id: &str, verb: &str, since: u64) -> CibWrite {
    CibWrite::merge("status", |doc, root| {
        let tickets = doc.append(root, "tickets");
        let ticket = doc.append_with(tickets, "ticket_state", &[("id", id)]);
        let name = if matches!(verb, "grant" | "revoke") { "granted" } else { "standby" };
        doc.set_attr(ticket, name, &matches!(verb, "grant" | "standby").to_string());
        if verb == "grant" {
            doc.set_attr(ticket, "last-granted", &since.to_string());
        }
    })
}

/// Checks that the configuration can hold this name and value.
fn check_pair(what: &str, name: &str, value: Option<&str>) -> Result<(), TextError> {
    check_text(&format!("the name of the {what}"), name)?;
    check_text(&format!("the value of {what} {name}"), value.unwrap_or_default())
}

fn property(name: &str, value: Option<&str>) -> CibWrite {
    let Some(value) = value else {
        return CibWrite::Delete { xpath: format!("//crm_config//nvpair[@name='{name}']") };
    };
    CibWrite::merge("crm_config", |doc, root| {
        pairs::put(doc, root, "cluster_property_set", "cib-bootstrap-options", name, value);
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Fixture;

    #[test]
    fn a_fencing_is_logged_with_its_caller_and_an_unknown_node_is_refused() {
        let (node, caller, ownership) = (Fixture::new(2, ""), Caller::default(), Ownership::new(1, 1));
        let mut session = Session::new(node.at(0), &caller, &Requests::default(), &ownership, &[], false);
        assert_eq!(session.accept(Request::Crm("node fence N2".into())), Ok(()));
        let standby = Request::Standby { node: "n9".into(), standby: true };
        assert_eq!(session.accept(standby), Err(RequestError::Node("n9".into())));
        std::assert_matches!(&session.into_commands()[..], [Command::Log(_), Command::Fence(it)] if it.target == "n2");
    }
}
