//! Requests of administrators, tools and agents to a node.
//!
//! A [`Session`] turns one into commands. [`Requests`] follows the writes to the CIB until they are answered.

pub(crate) mod acl_view;
pub mod agent_writes;
pub(crate) mod cleanup;
pub(crate) mod durability;
pub(crate) mod host_rights;
mod operation_history;
pub(crate) mod permissions;
mod session;
mod status_protection;
mod writes;

pub(crate) use permissions::Permissions;
pub(crate) use session::{Command, Session};
pub(crate) use writes::{OWN_CLIENT, Output, Requests, Writer};

use crate::RequestError;
use crate::context::Context;
use cib_core::cib::{Cib, Code, Holder, Request as CibRequest};
use cib_core::xml::Document;
use policy_core::coordinator::attributes::{self, Update};
use policy_core::coordinator::controller::{CibWrite, NodeId};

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
        /// What to do to it.
        action: FenceAction,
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

/// What a fence device does to its target.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FenceAction {
    /// Powers it off.
    Off,
    /// Powers it off and on again.
    Reboot,
    /// Powers it on, or unfences it.
    On,
    /// A text that names none of these. A request with it is refused.
    Unknown(String),
}

impl FenceAction {
    /// The name by which fence agents know it.
    pub(crate) fn name(&self) -> Result<&'static str, RequestError> {
        match self {
            FenceAction::Off => Ok("off"),
            FenceAction::Reboot => Ok("reboot"),
            FenceAction::On => Ok("on"),
            FenceAction::Unknown(text) => Err(RequestError::FenceAction(text.clone())),
        }
    }
}

impl From<&str> for FenceAction {
    fn from(text: &str) -> FenceAction {
        let named =
            [FenceAction::Off, FenceAction::Reboot, FenceAction::On].into_iter().find(|it| it.name() == Ok(text));
        named.unwrap_or_else(|| FenceAction::Unknown(text.to_owned()))
    }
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

/// The CIB after a request, if that succeeds and changes the configuration of this node's copy.
pub(crate) fn changed_configuration(cx: &Context<'_>, request: &CibRequest) -> Option<Cib> {
    if !request.operation.modifies() || request.section.as_deref() == Some("status") {
        return None;
    }
    let mut after = cx.replica.trusted().clone();
    let outcome = after.try_perform(request, Holder::Member).ok()?;
    (outcome.result.is_ok() && outcome.configuration).then_some(after)
}

fn node_id(cx: &Context<'_>, name: &str) -> Result<NodeId, RequestError> {
    cx.membership.id_of(name).ok_or_else(|| RequestError::Node(name.to_owned()))
}
