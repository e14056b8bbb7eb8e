//! Messages between a cluster node and the executor of a remote host, and the rules for changing them.
//!
//! Node and host need not run the same release: either may be upgraded first.
//!
//! | format | defined by | a message is |
//! | --- | --- | --- |
//! | 1 | commit 4bdb6c3 | a [`ToRemote`] or [`FromRemote`] in postcard; `format-1.txt` pins every kind |
//! | 2 | commit fb5cf2f | the same, or `Later`: the name of a kind, and its body |
//!
//! A program that speaks format 1 silently ignores `Later`, as it does everything that it cannot read. So both sides
//! may send an [`Introduction`] first, and a side that has sent none speaks format 1.
//!
//! # Rules
//!
//! **The kinds of format 1** stay as they are, with all that they carry: their numbers and fields are on the wire.
//!
//! **A new kind** gets a struct of its own, a variant of [`Later`], and a name in [`Later::decode`] that no other kind
//! ever had. It may be sent at any time; a program that does not know it says so in its log and continues. A kind that
//! must not be missed is sent only to those whose [`Introduction`] names a format that has it: for such a kind,
//! [`FORMAT`] grows by one and the table gets a row.
//!
//! **To change a kind**, append a new field to its struct, and read it with [`field`], which gives `None` if an older
//! sender leaves it out. **To retire a kind**, stop sending it; its name is never used again.

use crate::inventory::Resource;
use crate::wire::{MAX_NAME_LEN, encoded};
use agents::executor::ToleratedTimeout;
use agents::transcript::Transcript;
use bytes::Bytes;
use policy_core::coordinator::controller::{AgentKey, AgentMeta, Operation, Report};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The newest format of the connection between cluster nodes and remote hosts that this release speaks.
pub const FORMAT: u32 = 2;

/// From a cluster node to a remote executor.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum ToRemote {
    Hello { take_over: bool },
    Ping,
    Execute(Box<Operation>),
    Cancel { resource: String, task: String, interval_ms: u64 },
    Unregister { resource: String },
    Describe(AgentKey),
    Later(Named),
}

/// From a remote executor to a cluster node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum FromRemote {
    Welcome { uptime: Duration, next_call: u32, standby: Option<bool> },
    Pong,
    TakenOver,
    Report { operation: Box<Operation>, report: Report },
    Agent(AgentKey, Option<AgentMeta>),
    Later(Named),
}

/// A message of a later kind, from either side.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Named {
    kind: String,
    body: Vec<u8>,
}

/// The kinds that came after format 1.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Later {
    /// Which program this is: each side's first message after its greeting.
    Introduction(Introduction),
    /// From a host: what an agent has printed, for the journal. The body is JSON, as there.
    Transcript(Box<Transcript>),
    /// From a host: it repeats a monitor that has timed out. The body is JSON.
    ToleratedTimeout(ToleratedTimeout),
    /// To the client of `pacemaker-remoted` alone: the `stonith-watchdog-timeout` that its host must honour.
    CheckWatchdog(String),
    /// From a host, before its welcome: its inventory. The body is JSON.
    Inventory(std::collections::BTreeMap<String, Resource>),
    /// From a host, before its welcome: an earlier process may have left resources that the inventory lacks.
    IncompleteInventory,
    /// To a host: an entry of its inventory begins or ends without an operation there. The body is JSON.
    Entry(String, Option<Resource>),
    /// From a host: its enabled systemd units, whenever they change. The body is JSON.
    EnabledUnits(std::collections::BTreeMap<String, String>),
}

/// The program at one end of the connection between a cluster node and a remote host.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Introduction {
    /// The newest format of this connection that it speaks.
    pub format: u32,
    /// The program's release.
    pub release: String,
    /// Name of the node. A remote host leaves it out, because it does not know its own.
    pub node: Option<String>,
}

impl Introduction {
    /// The introduction of this program.
    pub(crate) fn here(node: Option<&str>) -> Introduction {
        Introduction { format: FORMAT, release: env!("CARGO_PKG_VERSION").to_owned(), node: node.map(str::to_owned) }
    }
}

/// Why a message was ignored.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(crate) enum Unread {
    /// This release does not know its kind.
    #[error("of the kind '{0}', which this release does not know")]
    Kind(String),
    /// The message is truncated or corrupt.
    #[error("that is incomplete or damaged")]
    Cut,
}

impl Later {
    /// Writes the message.
    pub(crate) fn encode(&self) -> Named {
        match self {
            Later::Introduction(Introduction { format, release, node }) => {
                Named { kind: "introduction".to_owned(), body: encoded(&(format, release, node)) }
            }
            Later::CheckWatchdog(timeout) => Named { kind: "check-watchdog".to_owned(), body: encoded(timeout) },
            Later::ToleratedTimeout(timeout) => json("tolerated-timeout", timeout),
            Later::Transcript(transcript) => json("transcript", transcript),
            Later::Inventory(resources) => json("inventory", resources),
            Later::IncompleteInventory => Named { kind: "incomplete-inventory".to_owned(), body: Vec::new() },
            Later::EnabledUnits(units) => json("enabled-units", units),
            Later::Entry(name, resource) => json("entry", &(name, resource)),
        }
    }

    /// Reads a message of the other side.
    pub(crate) fn decode(message: &Named) -> Result<Later, Unread> {
        let mut body = &message.body[..];
        match message.kind.as_str() {
            "introduction" => {
                let introduction = Introduction {
                    format: field(&mut body)?.ok_or(Unread::Cut)?,
                    release: field(&mut body)?.ok_or(Unread::Cut)?,
                    node: field::<Option<String>>(&mut body)?.flatten(),
                };
                Ok(Later::Introduction(introduction))
            }
            "transcript" => serde_json::from_slice(body).map(Later::Transcript).map_err(|_| Unread::Cut),
            "tolerated-timeout" => serde_json::from_slice(body).map(Later::ToleratedTimeout).map_err(|_| Unread::Cut),
            "inventory" => serde_json::from_slice(body).map(Later::Inventory).map_err(|_| Unread::Cut),
            "incomplete-inventory" => Ok(Later::IncompleteInventory),
            "entry" => serde_json::from_slice(body).map(|(name, it)| Later::Entry(name, it)).map_err(|_| Unread::Cut),
            "enabled-units" => serde_json::from_slice(body).map(Later::EnabledUnits).map_err(|_| Unread::Cut),
            "check-watchdog" => field(&mut body)?.map(Later::CheckWatchdog).ok_or(Unread::Cut),
            kind => Err(Unread::Kind(kind.escape_debug().take(MAX_NAME_LEN).collect())),
        }
    }
}

fn json(kind: &str, body: &impl Serialize) -> Named {
    Named { kind: kind.to_owned(), body: serde_json::to_vec(body).expect("texts and numbers") }
}

/// The next field of a body; `None` if the sender's release did not have it yet.
fn field<T: for<'de> Deserialize<'de>>(body: &mut &[u8]) -> Result<Option<T>, Unread> {
    if body.is_empty() {
        return Ok(None);
    }
    let (value, rest) = postcard::take_from_bytes(body).map_err(|_| Unread::Cut)?;
    *body = rest;
    Ok(Some(value))
}

pub(crate) fn encode(message: &impl Serialize) -> Bytes {
    Bytes::from(encoded(message))
}

/// Reads a message of the other side.
pub(crate) fn decode<T: for<'de> Deserialize<'de>>(bytes: &[u8]) -> Result<T, Unread> {
    postcard::from_bytes(bytes).map_err(|_| Unread::Cut)
}

#[cfg(test)]
mod tests {
    use super::*;
    use policy_core::coordinator::controller::{AgentParameter, Reload};
    use policy_core::scheduler::graph::Primitive;

    fn operation() -> Box<Operation> {
        Box::new(Operation {
            call: 300,
            remote: Some("r1".into()),
            agent: Primitive {
                element: "primitive".into(),
                id: "web".into(),
                long_id: Some("web:0".into()),
                class: Some("ocf".into()),
                provider: Some("heartbeat".into()),
                agent: Some("apache".into()),
            },
            resource: "web".into(),
            task: "monitor".into(),
            interval_ms: 10_000,
            timeout_ms: 20_000,
            start_delay_ms: 0,
            parameters: vec![("CRM_meta_timeout".into(), "20000".into())],
            target_rc: 7,
            key: Some("4:1:7:00000001-0000-4000-8000-000000000000".into()),
            feature_set: "3.20.5".into(),
            shutdown_lock: Some(-1),
        })
    }

    fn agent() -> AgentKey {
        ("ocf".into(), "heartbeat".into(), "apache".into())
    }

    fn hex(bytes: &[u8]) -> String {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// A message of every kind of format 1 with its name, written, read and written again.
    fn all() -> Vec<(&'static str, Bytes)> {
        let parameter = AgentParameter { name: "port".into(), unique: true, reloadable: false, private: true };
        let meta = AgentMeta { reload: Reload::Agent, parameters: vec![parameter] };
        let report = Report {
            rc: 7,
            op_status: -1,
            exit_reason: "gone".into(),
            started: 1_767_225_601,
            changed: 1_767_225_602,
            exec_ms: 300,
            queue_ms: 4,
        };
        let cancel = ToRemote::Cancel { resource: "web".into(), task: "monitor".into(), interval_ms: 10_000 };
        let to = [
            ("hello", ToRemote::Hello { take_over: true }),
            ("ping", ToRemote::Ping),
            ("execute", ToRemote::Execute(operation())),
            ("cancel", cancel),
            ("unregister", ToRemote::Unregister { resource: "web".into() }),
            ("describe", ToRemote::Describe(agent())),
        ];
        let uptime = Duration::new(90, 5_000);
        let from = [
            ("welcome", FromRemote::Welcome { uptime, next_call: 300, standby: Some(true) }),
            ("pong", FromRemote::Pong),
            ("taken-over", FromRemote::TakenOver),
            ("report", FromRemote::Report { operation: operation(), report }),
            ("agent", FromRemote::Agent(agent(), Some(meta))),
            ("no-agent", FromRemote::Agent(agent(), None)),
        ];
        let mut all = Vec::new();
        for (name, message) in to {
            let bytes = encode(&message);
            assert_eq!(decode(&bytes), Ok(message));
            all.push((name, bytes));
        }
        for (name, message) in from {
            let bytes = encode(&message);
            assert_eq!(decode(&bytes), Ok(message));
            all.push((name, bytes));
        }
        all
    }

    #[test]
    fn format_1_is_as_it_was_released() {
        let text: String = all().iter().map(|(name, bytes)| format!("{name} {}\n", hex(bytes))).collect();
        assert_eq!(text, include_str!("format-1.txt"));
    }

    #[test]
    fn an_introduction_may_grow_at_its_end_and_unknown_kinds_are_named() {
        let introduction = Later::Introduction(Introduction::here(Some("n1")));
        let mut named = introduction.encode();
        assert_eq!(Later::decode(&named).as_ref(), Ok(&introduction));
        named.body.extend(encoded(&"what a later release adds"));
        assert_eq!(Later::decode(&named), Ok(introduction));
        named.body.truncate(3);
        assert_eq!(Later::decode(&named), Err(Unread::Cut));
        let unknown = Named { kind: "weather\n".to_owned(), body: Vec::new() };
        let why = Later::decode(&unknown).unwrap_err().to_string();
        assert_eq!(why, "of the kind 'weather\\n', which this release does not know");
    }
}
