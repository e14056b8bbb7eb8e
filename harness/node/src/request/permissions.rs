//! What each user may ask of a node ([CT-6.7], [CT-6.8], [CB-13]).

use crate::context::Context;
use crate::{AclView, NodeEvent, RequestError};
use cib_core::acl::{Acl, is_privileged};
use cib_core::cib::{CallOptions, Code, Holder, Request as CibRequest};
use cib_core::xml::XmlNode;
use policy_core::coordinator::attributes;
use policy_core::coordinator::controller::CibWrite;
use policy_core::display::report::printable;
use serde::{Deserialize, Serialize};

/// The caller (principal) of a request. The default is the program that embeds the node, which has all rights.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Caller {
    /// Name of the user; `None`: the program that embeds the node.
    pub user: Option<String>,
    /// The groups that the user is a member of.
    pub groups: Vec<String>,
}

impl Caller {
    /// Whether this user may do everything, whatever the configuration says.
    pub fn is_privileged(&self) -> bool {
        self.user.as_deref().is_none_or(is_privileged)
    }
}

/// The rights of one caller under the present configuration.
#[derive(Clone, Copy)]
pub(crate) struct Permissions<'a> {
    cx: Context<'a>,
    caller: &'a Caller,
}

impl<'a> Permissions<'a> {
    pub(crate) fn new(cx: Context<'a>, caller: &'a Caller) -> Self {
        Permissions { cx, caller }
    }

    pub(crate) fn is_privileged(&self) -> bool {
        self.caller.is_privileged()
    }

    pub(crate) fn acl_view(&self) -> AclView<'a> {
        AclView::of(self.cx.cib(), self.caller)
    }

    /// The event that names the caller as the cause of a fencing.
    pub(crate) fn fencing_cause(&self, client: &str, target: &str, action: &str) -> Option<NodeEvent> {
        (action != "on").then(|| {
            let user = self.caller.user.as_ref().map(|user| format!(" as user {user}")).unwrap_or_default();
            let cause = printable(&format!("{client} has requested it ({action}){user}")).to_string();
            NodeEvent::FencingCause { target: printable(target).to_string(), cause }
        })
    }

    /// Puts the caller's rights on a request. Only privileged users may ask in the name of others.
    pub(crate) fn with_rights(&self, mut request: CibRequest) -> CibRequest {
        if !self.caller.is_privileged() {
            request.user.clone_from(&self.caller.user);
            request.groups.clone_from(&self.caller.groups);
            request.final_versions = false;
        } else if request.user.is_none() {
            request.user.clone_from(&self.caller.user);
        }
        request
    }

    /// Checks the caller's right to make a change, by trying it on a copy of the CIB.
    pub(crate) fn permit(&self, request: &CibRequest) -> Result<(), RequestError> {
        if self.caller.is_privileged() {
            return Ok(());
        }
        let request = self.with_rights(request.clone().options(CallOptions::DRY_RUN));
        if Acl::for_user(self.cx.cib(), request.user.as_deref(), &request.groups).is_none() {
            return Ok(());
        }
        match self.cx.replica.cib().clone().perform(&request, Holder::File).result {
            // These are found after the rights have been checked ([CB-6.2]).
            Ok(()) | Err(Code::SchemaValidation | Code::OldData) => Ok(()),
            Err(Code::Eacces) => Err(RequestError::Denied),
            Err(code) => Err(RequestError::Cib(code)),
        }
    }

    /// The same for writes that the cluster's own components make on behalf of the caller.
    pub(crate) fn permit_writes(&self, writes: &[CibWrite]) -> Result<(), RequestError> {
        if self.caller.is_privileged() {
            return Ok(());
        }
        CibWrite::to_request(writes).map_or(Ok(()), |request| self.permit(&request))
    }

    /// The same for attributes, which the attribute manager writes.
    pub(crate) fn permit_attributes(&self, request: &attributes::Request) -> Result<(), RequestError> {
        if self.caller.is_privileged() {
            return Ok(());
        }
        self.permit_writes(&self.cx.attributes.writes_of(request))
    }

    /// To have a node fenced, or to confirm that it is down, a user must have the right to change the node's state in
    /// the CIB. Pacemaker's fencer lets everybody who can reach it do so.
    pub(crate) fn permit_fencing(&self, target: Option<&str>) -> Result<(), RequestError> {
        let doc = self.cx.cib();
        let known = |&n: &XmlNode| target.is_none_or(|name| doc.attr(n, "uname") == Some(name));
        let status = doc.child(doc.root(), "status");
        let states = status.into_iter().flat_map(|n| doc.children_named(n, "node_state")).filter(known);
        let mut ids: Vec<&str> = states.filter_map(|n| doc.id(n)).collect();
        ids.extend(target.filter(|_| ids.is_empty()));
        let write = CibWrite::merge("status", |doc, root| {
            for id in ids {
                doc.append_with(root, "node_state", &[("id", id), ("expected", "fenced by hand")]);
            }
        });
        self.permit_writes(&[write])
    }
}
