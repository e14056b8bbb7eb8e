//! The messages that forward the local sockets of a remote host [PP-18.6].

use crate::pacemaker::codec::Unreadable;
use crate::pacemaker::codec::element::{Draft, Element};
use cib_core::xml::{Document, Style};

/// What a program on the host has done.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FromProgram {
    /// The client has connected to the socket with this name.
    Opened(String),
    /// The client has sent a request.
    Request(IpcRequest),
    /// The client has disconnected.
    Closed,
}

/// A request on a local socket of the host.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct IpcRequest {
    /// The user who runs the program.
    pub user: String,
    /// The response repeats it.
    pub id: u32,
    /// The flags of its frame [PP-17.1].
    pub flags: u32,
    /// The request's text.
    pub xml: String,
}

/// What a program on the host is sent.
#[derive(Debug)]
#[non_exhaustive]
pub enum ToProgram {
    /// The response to the request with this id, or without one an event.
    Message(Option<u32>, Box<Document>),
    /// The client's connection ends.
    Close,
}

impl FromProgram {
    pub(super) fn read(message: Element<'_>) -> Result<Option<FromProgram>, Unreadable> {
        Ok(Some(match message.attr("lrmd_ipc_op") {
            Some("new") => FromProgram::Opened(message.text("lrmd_ipc_server")?),
            Some("destroy") => FromProgram::Closed,
            Some("request") => FromProgram::Request(IpcRequest {
                user: message.text("lrmd_ipc_user")?,
                id: message.number("lrmd_ipc_msg_id")?,
                flags: message.number("lrmd_ipc_msg_flags")?,
                xml: message.doc.write_node(message.payload("lrmd_ipc_msg")?.node, Style::PacemakerCompact),
            }),
            _ => return Ok(None),
        }))
    }
}

impl ToProgram {
    pub(super) fn draft(&self, session: &str) -> Draft {
        match self {
            ToProgram::Message(id, xml) => {
                let kind = if id.is_some() { "response" } else { "event" };
                envelope(kind, session).maybe("lrmd_ipc_msg_id", *id).payload("lrmd_ipc_msg", xml)
            }
            ToProgram::Close => envelope("destroy", session),
        }
    }
}

pub(super) fn envelope(kind: &str, session: &str) -> Draft {
    Draft::new("lrmd_ipc_proxy").with("lrmd_op", "ipc_fwd").with("lrmd_ipc_op", kind).with("lrmd_ipc_session", session)
}
