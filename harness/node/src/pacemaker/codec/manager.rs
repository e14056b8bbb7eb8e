//! The messages between managers of the CIB ([PP-6]).

use super::element::{Draft, Element};
use super::{Codec, Group, Outgoing, Scene, Unreadable};
use bytes::Bytes;
use cib_core::cib::{Code, Operation, Request};
use cib_core::xml::Document;

/// The longest request of a tool. After a longer one, Pacemaker's managers have lost their connections ([PP-2.6]).
const MAX_REQUEST_LEN: usize = 1 << 20;

/// Who waits for the answer to a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Client {
    /// The node that it is connected to.
    pub node: String,
    /// Its id there.
    pub id: String,
    /// Its number for the request.
    pub call: i32,
    /// The options of the request.
    pub options: u32,
}

/// One message of the managers' group.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Manager {
    /// A request to execute: by all, or by the node that it names as its host.
    Request(Client, Box<Request>),
    /// The answer to a request that had a host.
    Reply(Client, Operation, Result<Option<Document>, Code>),
    /// The coordinator's manager does not upgrade the schema ([PP-6.9]).
    NoUpgrade(Client, Code),
    /// A whole document ([PP-6.6]).
    Copy {
        /// Who has asked for it.
        client: Client,
        /// The one node whose copy it repairs ([PP-6.7]); `None`: it is for all.
        repairs: Option<String>,
        /// The document.
        document: Box<Document>,
    },
    /// The coordinator asks for digests ([PP-6.5]).
    Ping {
        /// The number of its question.
        number: u64,
    },
    /// The answer. When it is sent, the root of the document goes with it.
    Pong {
        /// The node that has asked.
        to: String,
        /// The number of its question.
        number: u64,
        /// The digest of the sender's document.
        digest: String,
    },
    /// The sender ends ([PP-6.10]).
    Farewell,
}

impl Codec {
    /// This node as the client of a request with this call number.
    pub fn client(&self, call: i32) -> Client {
        Client { node: self.name.clone(), id: self.client.clone(), call, options: 0 }
    }

    /// Whether a request was made by this incarnation of this node.
    pub fn is_client(&self, client: &Client) -> bool {
        client.id == self.client
    }

    /// A message of this node's manager.
    ///
    /// # Errors
    /// It is a request of more than 1 MiB.
    pub fn encode_manager(&mut self, message: &Manager, scene: Scene<'_>) -> Result<Bytes, Code> {
        let reply = |client: &Client, operation: &str| {
            let text = of_client(Draft::new("cib-reply").with("t", "cib").with("cib_op", operation), client);
            text.with("cib_isreplyto", &client.node)
        };
        let outgoing = match message {
            Manager::Request(client, request) => {
                let user = request.user.as_deref().unwrap_or("hacluster");
                let text = of_client(Draft(request.to_message()), client)
                    .with("cib_callopt", request.options.bits())
                    .with("acl_target", user)
                    .with("cib_user", user)
                    .with("src", &self.name)
                    .with("cib_delegated_from", &client.node);
                if request.section.as_deref() != Some("status")
                    && self.release.write(&text.0, text.0.root()).len() > MAX_REQUEST_LEN
                {
                    return Err(Code::Einval);
                }
                Outgoing::to(request.host.as_deref(), text)
            }
            Manager::Reply(client, operation, result) => {
                let code = result.as_ref().err().map_or(0, |code| number_of(*code));
                let text = reply(client, operation.wire_name()).with("cib_rc", code);
                let output = result.iter().flatten();
                Outgoing::to(Some(&client.node), output.fold(text, |text, output| text.payload("cib_calldata", output)))
            }
            Manager::NoUpgrade(client, code) => {
                let text = reply(client, "cib_upgrade").with("cib_delegated_from", &client.node);
                Outgoing::to(Some(&client.node), text.with("cib_upgrade_rc", number_of(*code)))
            }
            Manager::Copy { client, repairs, document } => {
                let text = of_client(Draft::new("copy").with("t", "cib").with("cib_op", "cib_replace"), client)
                    .with("cib_clientname", "crmd")
                    .with("cib_isreplyto", repairs.as_ref().unwrap_or(&client.node))
                    .with("original_cib_op", if repairs.is_some() { "ping" } else { "cib_sync" })
                    .with("cib_update", true)
                    .with("crm_feature_set", &self.feature_set)
                    .with("digest", self.release.digest(document, document.root()));
                Outgoing::to(repairs.as_deref(), text.payload("cib_calldata", document))
            }
            Manager::Ping { number } => {
                let text = Draft::new("ping").with("t", "cib").with("cib_op", "ping").with("cib_ping_id", number);
                Outgoing::to(None, text.with("crm_feature_set", &self.feature_set))
            }
            Manager::Pong { to, number, digest } => {
                let answer = Draft::new("ping_response")
                    .with("crm_feature_set", &self.feature_set)
                    .with("digest", digest)
                    .with("cib_ping_id", number)
                    .payload("cib_calldata", &Draft::of_root("cib", scene.cib).0);
                let text = reply(&Client { node: to.clone(), ..Client::default() }, "ping").with("cib_rc", 0);
                Outgoing::to(Some(to), text.payload("cib_calldata", &answer.0))
            }
            Manager::Farewell => {
                Outgoing::to(None, Draft::new("exit-notification").with("t", "cib").with("cib_op", "cib_shutdown_req"))
            }
        };
        Ok(self.frame(Group::Cib, outgoing, scene))
    }
}

/// Between nodes every error is negative.
fn number_of(code: Code) -> i32 {
    -code.legacy().abs()
}

fn of_client(text: Draft, client: &Client) -> Draft {
    let id = Some(&client.id).filter(|id| !id.is_empty());
    text.maybe("cib_callid", id.map(|_| client.call)).maybe("cib_clientid", id).with("cib_callopt", client.options)
}

/// Reads a message for the node `me`; `None` if it needs no reaction.
pub(super) fn decode(root: Element<'_>, me: &str) -> Result<Option<Manager>, Unreadable> {
    let operation = root.attr("cib_op").unwrap_or_default();
    let client = |node| Client {
        node: root.owned(node).unwrap_or_default(),
        id: root.owned("cib_clientid").unwrap_or_default(),
        call: root.number("cib_callid").unwrap_or(0),
        options: root.number("cib_callopt").unwrap_or(0),
    };
    Ok(Some(match (operation, root.attr("cib_isreplyto")) {
        _ if root.attr("cib_host").is_some_and(|host| !host.is_empty() && !host.eq_ignore_ascii_case(me)) => {
            return Ok(None);
        }
        ("cib_replace", _) if root.is("cib_update") => {
            let payload = root.payload("cib_calldata").ok().filter(|payload| payload.name() == "cib");
            let document =
                payload.map(|payload| Box::new(payload.doc.fragment(payload.node))).ok_or(Unreadable::Lacks("cib"))?;
            let repairs = (root.attr("original_cib_op") == Some("ping")).then(|| me.to_owned());
            Manager::Copy { client: client("cib_isreplyto"), repairs, document }
        }
        ("ping", None) => Manager::Ping { number: root.number("cib_ping_id").unwrap_or(0) },
        ("ping", Some(to)) => {
            let answer = root.payload("cib_calldata")?;
            Manager::Pong { to: to.to_owned(), number: answer.number("cib_ping_id")?, digest: answer.text("digest")? }
        }
        ("cib_shutdown_req", None) => Manager::Farewell,
        // This node asks nothing else of single managers.
        (_, Some(_)) => return Ok(None),
        _ => {
            let request = Request::from_message(root.doc, root.node).map_err(|_| Unreadable::task(operation))?;
            Manager::Request(client("cib_delegated_from"), Box::new(request))
        }
    }))
}
