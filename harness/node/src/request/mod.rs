//! Requests of administrators, tools and agents to a node.

pub(crate) mod acl_view;
pub mod agent_writes;
pub(crate) mod cleanup;
pub(crate) mod operation_history;
pub(crate) mod permissions;

mod status_protection;

use crate::agent_writes::PROMOTED_AGENT;
use crate::cib::{configured_members, node_attribute};
use crate::services::work::Task;
use crate::services::{OWN_CLIENT, Writer};
use crate::{Asker, Cleanup, Services};
use agents::fencer;
use cib_core::cib::{Code, Operation, Request as CibRequest, pairs, settings};
use cib_core::crmsh::{Circumstances, Line, command};
use cib_core::patch::Ordered;
use cib_core::rules::DateTime;
use cib_core::xml::{Document, TextError, check_text, sanitize_id};
use policy_core::coordinator::attributes::{self, Update};
use policy_core::coordinator::controller::CibWrite;
use std::collections::BTreeSet;
use std::time::Duration;

/// A request to a node.
///
/// This is the input of the state machine, with parsed documents and the caller's numbers, whereas a tool's `Question`
/// is a wire message that may also be for the ring or the driver.
#[derive(Clone, Debug)]
pub enum Request {
    /// Apply configuration text in the crm language.
    Configure(String),
    /// One command of the crm shell: every one in [`cib_core::crmsh::command`], such as `resource move R N` and
    /// `node standby N`, and those that need a running cluster: `resource cleanup|refresh [R [N]]`,
    /// `site ticket grant|revoke|standby|activate T`, `resource fail R N`, `node fence N`, `node clearstate N`.
    Crm(String),
    /// Set or clear standby of a node.
    Standby {
        /// The node.
        node: String,
        /// On or off.
        standby: bool,
    },
    /// Set a node attribute, as a resource agent does ([CB-14.10]).
    Attribute {
        /// The node.
        node: String,
        /// Name of the attribute.
        name: String,
        /// The value; `None` unsets it.
        value: Option<String>,
        /// Dampening, milliseconds.
        delay_ms: Option<u64>,
        /// Whether the attribute outlives a reboot: it is written to `nodes` instead of `status`.
        permanent: bool,
    },
    /// Set a transient attribute. [`crate::Event::Acknowledged`] with this number says when it is known here or
    /// everywhere, or that this will not happen.
    AttributeAndWait {
        /// The change.
        update: Update,
        /// What to wait for.
        until: attributes::SyncPoint,
        /// The caller's number.
        number: u64,
    },
    /// Set a cluster property.
    Property {
        /// Name of the property.
        name: String,
        /// The value; `None` unsets it.
        value: Option<String>,
    },
    /// Fence a node.
    Fence {
        /// The caller's number for [`crate::Output::Reply`]; 0 if nobody waits.
        number: u64,
        /// The target.
        target: String,
        /// `off`, `reboot` or `on`.
        action: String,
    },
    /// An administrator has checked that a node is down, because fencing cannot ([CT-9.13]). Answered like
    /// [`Request::Fence`].
    ConfirmDown {
        /// The caller's number; 0 if nobody waits.
        number: u64,
        /// The node.
        target: String,
    },
    /// Forget failures and histories, so that resources are probed again.
    CleanUp {
        /// Of this resource, or of all.
        resource: Option<String>,
        /// On this node, or on all.
        node: Option<String>,
    },
    /// Forget fail counts.
    ClearFailures {
        /// Of this resource, or of all.
        resource: Option<String>,
        /// Of this operation and interval in milliseconds, or of all.
        operation: Option<(String, u64)>,
        /// On this node, or on all.
        node: Option<String>,
    },
    /// Forget finished fencing operations of a target, or of all.
    ForgetFencing(Option<String>),
    /// Query or change the CIB. [`crate::Output::Reply`] with this number has the answer; for a change it comes once
    /// that is durable on this node.
    Cib {
        /// The caller's number.
        number: u64,
        /// What to do.
        request: Box<CibRequest>,
    },
    /// Write to the CIB. [`crate::Event::Acknowledged`] with this number has the result.
    Write {
        /// The caller's number.
        number: u64,
        /// What to write.
        writes: Vec<CibWrite>,
    },
}

impl Request {
    /// The name of the node that it is about.
    fn node_mut(&mut self) -> Option<&mut String> {
        match self {
            Request::Standby { node, .. } | Request::Attribute { node, .. } => Some(node),
            Request::Fence { target, .. } | Request::ConfirmDown { target, .. } => Some(target),
            Request::CleanUp { node, .. } | Request::ClearFailures { node, .. } | Request::ForgetFencing(node) => {
                node.as_mut()
            }
            Request::AttributeAndWait { update, .. } => update.node.as_mut(),
            _ => None,
        }
    }
}

/// The result of a request that had a number.
#[derive(Clone, Debug)]
pub enum Reply {
    /// [`Request::Cib`].
    Cib {
        /// Whether the request succeeded.
        result: Result<(), Code>,
        /// The answer, if there is one.
        output: Option<Document>,
    },
    /// [`Request::Fence`].
    Fenced {
        /// Whether the fencing succeeded.
        ok: bool,
        /// One line that explains it.
        reason: Option<String>,
    },
}

/// Marks fencing requests that a tool waits for.
const TOKEN: &str = "tool:";

/// The caller's number, if a tool asked for this fencing.
pub(crate) fn number_of(token: &str) -> Option<u64> {
    token.strip_prefix(TOKEN)?.parse().ok()
}

/// Why a request was refused at once.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RequestError {
    /// The configuration text is wrong.
    #[error("configuration: {0}")]
    Configuration(String),
    /// The command is not known.
    #[error("unknown command: {0}")]
    Command(String),
    /// The command failed with this message.
    #[error("{0}")]
    Refused(String),
    /// There is no node of that name.
    #[error("no node '{0}'")]
    Node(String),
    /// The node's controller has ended, but it is still a member of the ring.
    #[error("Node is offline according to Pacemaker, but online according to corosync. First shut down node '{0}'")]
    StillMember(String),
    /// The caller has no right to do that.
    #[error("Permission denied")]
    Denied,
    /// Only root and the cluster's own user may do that ([CT-6.8]).
    #[error("Unprivileged user cannot fail resources")]
    CannotFail,
    /// The attribute manager refused it.
    #[error(transparent)]
    Attribute(#[from] attributes::AttributeError),
    /// A name or value that the configuration cannot hold.
    #[error(transparent)]
    Text(#[from] TextError),
    /// The node has no quorum, or has not joined its cluster yet. Try again later, or on another node.
    #[error("this node has no quorum")]
    NoQuorum,
    /// The state of the cluster does not allow it now, for this reason. Try again later.
    #[error("{0}")]
    NotNow(String),
}

impl Services {
    /// Handles a request with the rights of the caller ([CB-13]).
    pub(crate) fn take_request(&mut self, now: Duration, caller: Asker, request: Request) -> Result<(), RequestError> {
        self.caller = caller;
        let result = self.accept(now, request);
        self.caller = Asker::default();
        result
    }

    /// A request with the rights of the caller ([CB-13]).
    ///
    /// # Errors
    /// It was refused at once, and nothing is changed.
    pub fn request_by(&mut self, now: Duration, caller: Asker, request: Request) -> Result<(), RequestError> {
        self.on_behalf(now, caller, |services| services.accept(now, request))
    }

    /// Sets a private node attribute: all nodes know it, and none writes it to the CIB ([CT-8.1]).
    ///
    /// # Errors
    /// It was refused, and nothing is changed.
    pub fn set_private_attribute(&mut self, now: Duration, caller: Asker, update: Update) -> Result<(), RequestError> {
        let request = attributes::Request::Update(vec![Update { private: true, ..update }]);
        self.on_behalf(now, caller, |services| services.change_attributes(request))
    }

    /// Records that `resource` has failed on `node`, so that the cluster recovers it ([CT-6.8]).
    ///
    /// # Errors
    /// `caller` is not privileged, or there is no such resource or node.
    pub fn fail_by(&mut self, now: Duration, caller: Asker, resource: &str, node: &str) -> Result<(), RequestError> {
        self.on_behalf(now, caller, |services| services.fail_resource(resource, node))
    }

    /// Makes the cluster forget the state of `node`, as `crm node clearstate` does.
    ///
    /// # Errors
    /// `caller` has no right to, there is no such node, or only its controller has ended.
    pub fn clear_state_by(&mut self, now: Duration, caller: Asker, node: &str) -> Result<(), RequestError> {
        self.on_behalf(now, caller, |services| services.clear_state(now, node))
    }

    /// Passes a request to the attribute manager. With `wait`, [`crate::Event::Acknowledged`] with that number says
    /// when it has come that far.
    ///
    /// # Errors
    /// It was refused, and nothing is changed.
    pub fn change_attributes_by(
        &mut self,
        now: Duration,
        caller: Asker,
        mut request: attributes::Request,
        wait: Option<(attributes::SyncPoint, u64)>,
    ) -> Result<(), RequestError> {
        let updates = match &mut request {
            attributes::Request::Update(updates) => &mut updates[..],
            attributes::Request::UpdateMatching { update, .. } => std::slice::from_mut(update),
            _ => &mut [],
        };
        for update in updates {
            update.node = update.node.as_deref().map(|node| self.canonical_name(node));
            update.remote = update.node.as_ref().is_some_and(|node| self.node_id(node).is_err());
        }
        self.on_behalf(now, caller, |services| {
            let Some((until, number)) = wait else { return services.change_attributes(request) };
            services.permit_attributes(&request)?;
            Ok(services.attributes.request_and_wait(now, request, until, number)?)
        })
    }

    fn on_behalf<T>(&mut self, now: Duration, caller: Asker, act: impl FnOnce(&mut Services) -> T) -> T {
        self.caller = caller;
        let result = act(self);
        self.caller = Asker::default();
        self.pump(now);
        result
    }

    fn accept(&mut self, now: Duration, mut request: Request) -> Result<(), RequestError> {
        if let Some(node) = request.node_mut() {
            *node = self.canonical_name(node);
        }
        match request {
            Request::Configure(text) => self.configure(now, &text),
            Request::Crm(line) => self.crm(now, &line),
            Request::Standby { node, standby } => {
                let value = if standby { "on" } else { "off" };
                self.permanent_attribute(now, &node, "standby", Some(value))
            }
            Request::Attribute { node, name, value, permanent: true, .. } => {
                self.permanent_attribute(now, &node, &name, value.as_deref())
            }
            Request::Attribute { node, name, value, delay_ms, permanent: false } => {
                let mut update = Update::new(&name, value.as_deref(), &node);
                update.delay_ms = delay_ms;
                update.remote = self.node_id(&node).is_err();
                self.change_attributes(attributes::Request::Update(vec![update]))
            }
            Request::AttributeAndWait { update, until, number } => {
                let request = attributes::Request::Update(vec![update]);
                self.permit_attributes(&request)?;
                Ok(self.attributes.request_and_wait(now, request, until, number)?)
            }
            Request::Property { name, value } => {
                check_pair("property", &name, value.as_deref())?;
                let other = settings::other_name("cluster_property_set", &name).map(|other| property(other, None));
                self.write_for_client(now, 0, [property(&name, value.as_deref())].into_iter().chain(other).collect())
            }
            Request::Fence { number, target, action } => self.fence(now, number, &target, &action, false),
            Request::ConfirmDown { number, target } => self.fence(now, number, &target, "off", true),
            Request::CleanUp { resource, node } => self.clean_up(now, resource, node),
            Request::ClearFailures { resource, operation, node } => {
                self.change_attributes(attributes::Request::ClearFailure { resource, operation, node })
            }
            Request::ForgetFencing(target) => {
                self.permit_fencing(target.as_deref())?;
                self.fencer.clean_up(target.as_deref());
                Ok(())
            }
            Request::Cib { number, request } => {
                self.cib_request(now, number, *request);
                Ok(())
            }
            Request::Write { number, writes } => self.write_for_client(now, number, writes),
        }
    }

    fn write_for_client(&mut self, now: Duration, number: u64, writes: Vec<CibWrite>) -> Result<(), RequestError> {
        self.permit_writes(&writes)?;
        self.write_cib(now, Writer::Client(number), &writes);
        Ok(())
    }

    fn change_attributes(&mut self, request: attributes::Request) -> Result<(), RequestError> {
        self.permit_attributes(&request)?;
        Ok(self.attributes.request(request)?)
    }

    /// Fences a node. With `manual`, an administrator has confirmed that it is down, and no device runs.
    fn fence(
        &mut self,
        now: Duration,
        number: u64,
        target: &str,
        action: &str,
        manual: bool,
    ) -> Result<(), RequestError> {
        self.permit_fencing(Some(target))?;
        let token = if number == 0 { String::new() } else { format!("{TOKEN}{number}") };
        let request = fencer::Request::new("stonith_admin", target, action, 60);
        let allow_self = self.is_only_fencer();
        if !manual {
            self.log_fencing_order("a tool", target, action);
        }
        self.fencer.request(now, fencer::Request { token, manual, allow_self, ..request });
        Ok(())
    }

    fn configure(&mut self, now: Duration, text: &str) -> Result<(), RequestError> {
        let mut doc = self.cib().clone();
        cib_core::crmsh::configure(&mut doc, text).map_err(|e| RequestError::Configuration(e.to_string()))?;
        self.change_configuration(now, &doc)
    }

    /// Writes only the differences between `doc` and this node's copy, so that changes others have made in the meantime
    /// stay. If the result is taken, the write fails instead after such a change, so that it can be computed again.
    pub(crate) fn change_configuration(&mut self, now: Duration, doc: &Document) -> Result<(), RequestError> {
        let Some(patch) = cib_core::patch::diff_without_version(self.cib(), doc, Ordered::Yes) else {
            self.confirm_unchanged(now);
            return Ok(());
        };
        let request = CibRequest::new(Operation::Patch).input(patch.document().clone());
        self.permit(&request)?;
        if self.write_results.is_some() {
            let kept = BTreeSet::from_iter(configured_members(doc));
            let mut deleted = configured_members(self.cib()).filter(|member| !kept.contains(member));
            deleted.try_for_each(|(_, name)| self.check_down(now, name)).map_err(RequestError::NotNow)?;
        }
        for (node, name) in settings::lapsed(self.cib(), doc) {
            self.end_transient(&node, name)?;
        }
        let request = if self.write_results.is_some() { self.if_unchanged(&request) } else { request };
        let request = self.with_rights(request).from(&self.config.name, "crm");
        self.submit_for_client(now, Writer::Client(0), request);
        Ok(())
    }

    /// A transaction that fails with [`Code::Enxio`] unless the configuration still has its present version.
    fn if_unchanged(&self, request: &CibRequest) -> CibRequest {
        let (admin_epoch, epoch, _) = self.cib_version();
        let path = format!("/cib[not(@admin_epoch!='{admin_epoch}' or @epoch!='{epoch}')]");
        let condition = CibRequest::new(Operation::Modify).xpath(path).input(Document::new("cib"));
        let mut transaction = Document::new("cib_transaction");
        for message in [condition.to_message(), request.to_message()] {
            transaction.copy(transaction.root(), &message, message.root());
        }
        CibRequest::new(Operation::Commit).input(transaction)
    }

    /// As [`Self::confirm_configuration`], for a change that has found nothing to do in the local copy, or an error.
    pub(crate) fn confirm_unchanged(&mut self, now: Duration) {
        if self.write_results.is_some() {
            let nothing = CibRequest::new(Operation::Modify).section("crm_config").input(Document::new("crm_config"));
            let request = self.with_rights(self.if_unchanged(&nothing)).from(&self.config.name, "crm");
            self.submit_for_client(now, Writer::Client(0), request);
        }
    }

    /// Makes a write that changes nothing. It succeeds when the configuration is stored with quorum, after all earlier
    /// writes of this node. The local copy alone may be stale, or on no disk yet.
    pub(crate) fn confirm_configuration(&mut self, now: Duration) {
        self.write_cib(now, Writer::Client(0), &[CibWrite::merge("crm_config", |_, _| {})]);
    }

    /// Whether there is a remote node of that name: it was connected before, or a resource is to connect to it.
    fn remote_node(&self, name: &str) -> bool {
        let cib = self.cib();
        let resource = || {
            let top = cib.path(cib.root(), &["configuration", "resources"])?;
            cib.find_id(top, name).filter(|&n| cib.attr(n, "type") == Some("remote"))
        };
        self.controller.remotes().any(|r| r.name == name) || resource().is_some()
    }

    pub(crate) fn node_id(&self, name: &str) -> Result<u32, RequestError> {
        self.membership.id_of(name).ok_or_else(|| RequestError::Node(name.to_owned()))
    }

    fn permanent_attribute(
        &mut self,
        now: Duration,
        node: &str,
        name: &str,
        value: Option<&str>,
    ) -> Result<(), RequestError> {
        check_pair("attribute", name, value)?;
        let remote = self.remote_node(node);
        let id = match self.node_id(node) {
            Ok(id) if self.write_results.is_some() && self.is_about_to_join(id) => {
                return Err(RequestError::NotNow(format!("{node} has not joined yet")));
            }
            Ok(id) => id.to_string(),
            Err(_) if remote => node.to_owned(),
            Err(error) => return Err(error),
        };
        let mut writes =
            if settings::OF_NODES.contains(&name) { self.remove_other_values(&id, name) } else { Vec::new() };
        writes.push(node_attribute(&id, node, remote, name, value));
        if settings::OF_NODES.contains(&name) {
            self.write_for_client(now, 0, writes)?;
            return if value.is_some() { self.end_transient(node, name) } else { Ok(()) };
        }
        self.permit_writes(&writes)?;
        if let Some(request) = CibWrite::to_request(&writes) {
            let request = self.with_rights(request).from(&self.config.name, PROMOTED_AGENT);
            self.submit_for_client(now, Writer::Client(0), request);
        }
        Ok(())
    }

    /// Whether a node was added, and has never joined. With an entry in the CIB, it would be fenced as unseen.
    fn is_about_to_join(&self, id: u32) -> bool {
        !self.membership.group().contains(&id)
            && !self.planning.unseen.contains(&id)
            && configured_members(self.cib()).all(|member| member.0 != id)
    }

    /// Deletes the unconditional values of a node attribute that have another id than [`node_attribute`] gives it.
    fn remove_other_values(&self, node_id: &str, name: &str) -> Vec<CibWrite> {
        let (doc, own) = (self.cib(), sanitize_id(&format!("nodes-{node_id}-{name}")));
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
        match self.attributes().get(name).and_then(|attribute| attribute.values.get(&node.to_lowercase())) {
            // Without quorum the permanent one is refused, and a program is told that nothing has changed.
            Some(_) if self.membership.is_quorate() || self.write_results.is_none() => {
                self.change_attributes(attributes::Request::update(name, None, node))
            }
            _ => Ok(()),
        }
    }

    /// Makes the cluster forget the state of a node: one that is present is probed again, one that is gone counts as
    /// down.
    fn clear_state(&mut self, now: Duration, node: &str) -> Result<(), RequestError> {
        let node = &*self.canonical_name(node);
        let target = node.to_owned();
        match self.node_id(node) {
            Ok(id) if self.membership.group().contains(&id) => self.clean_up(now, None, Some(target)),
            Ok(id) if self.membership.members().contains(&id) => Err(RequestError::StillMember(target)),
            Err(error) if !self.remote_node(node) => Err(error),
            Err(_) if self.controller.remotes().any(|r| r.member && r.name == node) => {
                self.clean_up(now, None, Some(target))
            }
            _ => self.fence(now, 0, node, "off", true),
        }
    }

    /// Commands of the crm shell that act on a running cluster.
    fn crm(&mut self, now: Duration, line: &str) -> Result<(), RequestError> {
        let tokens = Line::typed(line).tokens().map_err(|error| RequestError::Refused(error.to_string()))?;
        let words: Vec<&str> = tokens.iter().map(|token| token.text.as_str()).collect();
        match words.as_slice() {
            ["node", "fence", node] => {
                let (target, action) = ((*node).to_owned(), "reboot".to_owned());
                self.accept(now, Request::Fence { number: 0, target, action })
            }
            ["node", "clearstate", node] => self.clear_state(now, node),
            ["site", "ticket", word @ ("grant" | "revoke" | "standby" | "activate"), id] => {
                self.write_for_client(now, 0, vec![ticket(id, word, (self.config.epoch + now).as_secs())])
            }
            ["resource", verb @ ("cleanup" | "refresh" | "reprobe"), arguments @ ..] => {
                let Cleanup { failures, histories } = Cleanup::of(self.cib(), *verb != "cleanup", arguments)?;
                for (resource, node) in failures {
                    self.accept(now, Request::ClearFailures { resource, operation: None, node })?;
                }
                histories.into_iter().try_for_each(|(resource, node)| self.clean_up(now, resource, node))
            }
            ["resource", "fail", resource, node] => self.fail_resource(resource, node),
            words => self.on_document(now, line, words),
        }
    }

    /// A command that changes the configuration, as in the shell.
    fn on_document(&mut self, now: Duration, line: &str, words: &[&str]) -> Result<(), RequestError> {
        let mut doc = self.cib().clone();
        let seconds = i64::try_from((self.config.epoch + now).as_secs()).unwrap_or(i64::MAX);
        let mut circumstances = Circumstances::default();
        circumstances.now = Some(DateTime::from_epoch(seconds, self.utc_offset));
        circumstances.here = Some(self.config.name.clone());
        let outcome =
            command(&mut doc, words, &mut circumstances).ok_or_else(|| RequestError::Command(line.to_owned()))?;
        if !outcome.done {
            let said: Vec<String> = outcome.said.iter().map(ToString::to_string).collect();
            return Err(RequestError::Refused(said.join("\n")));
        }
        if !outcome.changed {
            self.confirm_unchanged(now);
            return Ok(());
        }
        self.change_configuration(now, &doc)
    }

    /// Passes on a tool's request as one from this node, never as one from the cluster's own components.
    fn cib_request(&mut self, now: Duration, number: u64, request: CibRequest) {
        let client = request.client.clone().filter(|name| name != OWN_CLIENT);
        let modifies = request.operation.modifies();
        let durable = modifies && request.section.as_deref() != Some("status");
        let request = self.with_rights(request).from(&self.config.name, client.as_deref().unwrap_or("tool"));
        let request = match self.sight(&self.caller).restrict(request) {
            Ok(request) => request,
            Err(code) => {
                let reply = Reply::Cib { result: Err(code), output: None };
                return self.output(crate::Output::Reply { number, reply });
            }
        };
        if !modifies && self.offloads_work && self.replica.is_usable() {
            let cib = self.replica.snapshot();
            return self.offload(now, Task::Query { number, cib, request: Box::new(request) });
        }
        self.submit_for_client(now, Writer::Tool { number, durable }, request);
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
