//! Writes responses and events [CI-7 to CI-12].

use super::{NodeStatus, Service};
use crate::config::{CsError, KeyChange, Value};
use crate::groups::{Address, GroupName, Part, Process};
use crate::quorum::{Flags, Info, NodeState};
use crate::wire::{NodeId, RingId};
use bytes::Bytes;
use std::net::IpAddr;

/// Bytes of the header, after which the fields begin.
const HEADER: usize = 24;
/// The result that means success.
const OK: u32 = 1;
/// The most processes in a list for which the library has room [QG-5.8].
const MAX_LISTED: usize = 128;

/// A response or an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    head: Vec<u8>,
    payload: Bytes,
}

impl Message {
    /// The message's bytes, in two pieces. Together they have [`MAX_MESSAGE`](super::MAX_MESSAGE) at most.
    pub fn pieces(&self) -> [&[u8]; 2] {
        [&self.head, &self.payload]
    }

    /// The number of its bytes.
    pub fn size(&self) -> usize {
        self.head.len() + self.payload.len()
    }

    /// A message of `size` bytes, whose fields are zero.
    fn new(number: u32, size: usize) -> Message {
        Message { head: vec![0; size], payload: Bytes::new() }.u32(0, number).u32(16, OK)
    }

    /// Sets a field. The message grows if that lies beyond its end.
    fn bytes(mut self, at: usize, field: &[u8]) -> Message {
        let end = at + field.len();
        self.head.resize(self.head.len().max(end), 0);
        self.head[at..end].copy_from_slice(field);
        self
    }

    fn u32(self, at: usize, field: u32) -> Message {
        self.bytes(at, &field.to_le_bytes())
    }

    fn u64(self, at: usize, field: u64) -> Message {
        self.bytes(at, &field.to_le_bytes())
    }

    fn count(self, at: usize, count: usize) -> Message {
        self.u32(at, count as u32)
    }

    fn words(self, at: usize, words: impl IntoIterator<Item = u32>) -> Message {
        words.into_iter().enumerate().fold(self, |message, (n, word)| message.u32(at + 4 * n, word))
    }

    fn nodes(self, at: usize, nodes: &[NodeId]) -> Message {
        self.words(at, nodes.iter().map(|node| node.0))
    }

    fn ring(self, at: usize, ring: RingId) -> Message {
        self.u32(at, ring.rep.0).u64(at + 8, ring.seq)
    }

    fn group(self, group: &GroupName) -> Message {
        self.count(HEADER, group.as_bytes().len()).bytes(HEADER + 8, group.as_bytes())
    }

    fn key(self, at: usize, key: &str) -> Message {
        self.count(at, key.len()).bytes(at + 8, key.as_bytes())
    }

    /// Sets a text in a field of `capacity` bytes, the last of which stays zero.
    fn text(self, at: usize, capacity: usize, text: &str) -> Message {
        self.bytes(at, &text.as_bytes()[..text.len().min(capacity - 1)])
    }

    fn addresses(self, at: usize, addresses: &[Address]) -> Message {
        self.words(at, addresses.iter().flat_map(|a| [a.node.0, 0, a.pid, 0, a.reason.number(), 0]))
    }

    fn followed_by(self, payload: Bytes) -> Message {
        Message { payload, ..self }
    }

    fn finish(self) -> Message {
        let size = self.size();
        self.count(8, size)
    }
}

/// What a response says.
#[derive(Debug)]
pub(super) enum Answer {
    Done,
    Number(u32),
    Handle(u64),
    /// A value of the key store; without `capacity` only its length and type.
    Value {
        value: Value,
        capacity: u64,
    },
    Key(String, Value),
    Members(Vec<Address>),
    Process(Process),
    Votes(Info),
    /// The address and the state of each link, as texts.
    Links(Vec<(String, String)>),
    Addresses(Vec<IpAddr>),
    Node(NodeStatus),
}

/// Number and size of the response to the request with this number.
fn shape(service: Service, request: u32) -> (u32, usize) {
    #[rustfmt::skip]
    let shapes: &[(u32, usize)] = match service {
        Service::Cmap => &[(0, 24), (1, 24), (2, 40), (3, 24), (4, 32), (5, 304), (6, 24), (7, 32), (8, 32), (10, 24)],
        Service::Cfg => &[
            (0, 10272), (1, 24), (8, 24), (9, 24), (13, 24), (11, 32), (12, 32), (14, 24), (15, 24),
            (16, 4200), (2, 24), (3, 24),
        ],
        Service::Cpg => &[
            (0, 24), (1, 24), (2, 24), (3, 9248), (7, 32), (9, 32), (10, 168), (11, 24), (12, 24), (14, 24), (15, 24),
            (16, 24), (18, 24),
        ],
        Service::Quorum => &[(0, 32), (1, 24), (2, 24), (4, 32), (5, 32)],
        Service::Votequorum => &[(1, 320)],
    };
    shapes.get(request as usize).copied().unwrap_or((0, HEADER))
}

/// The response to the request with this number.
pub(super) fn response(service: Service, request: u32, result: Result<Answer, CsError>) -> Message {
    let (number, size) = shape(service, request);
    let message = Message::new(number, size);
    match result {
        Err(error) => message.u32(16, error.code().into()),
        Ok(Answer::Done) => message,
        Ok(Answer::Number(number)) => message.u32(24, number),
        Ok(Answer::Handle(handle)) => message.u64(24, handle),
        Ok(Answer::Value { value, capacity }) => {
            let bytes = bytes_of(&value);
            let message = message.count(24, bytes.len()).u32(32, value.type_number().into());
            match capacity {
                0 => message,
                _ if capacity < bytes.len() as u64 => {
                    Message::new(number, size).u32(16, CsError::InvalidParam.code().into())
                }
                _ => message.followed_by(bytes.into()),
            }
        }
        Ok(Answer::Key(key, value)) => {
            message.key(24, &key).count(288, bytes_of(&value).len()).u32(296, value.type_number().into())
        }
        Ok(Answer::Members(members)) => message.count(24, listed(&members).len()).addresses(32, listed(&members)),
        Ok(Answer::Process(Process { node, pid, group })) => message.group(&group).u32(160, node.0).u32(164, pid),
        Ok(Answer::Votes(info)) => votes(message, &info),
        Ok(Answer::Links(links)) => {
            links.iter().enumerate().fold(message.count(24, links.len()), |message, (n, link)| {
                message.text(32 + 128 * n, 128, &link.0).text(2080 + 512 * n, 512, &link.1)
            })
        }
        Ok(Answer::Addresses(all)) => addresses(message, &all),
        Ok(Answer::Node(status)) => node(message, &status),
    }
    .finish()
}

fn listed(processes: &[Address]) -> &[Address] {
    &processes[..processes.len().min(MAX_LISTED)]
}

/// A value as clients get it: a text with the zero that ends it.
fn bytes_of(value: &Value) -> Vec<u8> {
    match value {
        Value::I8(number) => number.to_le_bytes().into(),
        Value::U8(number) => number.to_le_bytes().into(),
        Value::I16(number) => number.to_le_bytes().into(),
        Value::U16(number) => number.to_le_bytes().into(),
        Value::I32(number) => number.to_le_bytes().into(),
        Value::U32(number) => number.to_le_bytes().into(),
        Value::I64(number) => number.to_le_bytes().into(),
        Value::U64(number) => number.to_le_bytes().into(),
        Value::Float(number) => number.to_le_bytes().into(),
        Value::Double(number) => number.to_le_bytes().into(),
        Value::Str(text) => [text.as_bytes(), &[0]].concat(),
        Value::Bin(bytes) => bytes.clone(),
    }
}

fn votes(message: Message, info: &Info) -> Message {
    let options = [
        info.two_node,
        info.quorate,
        info.wait_for_all,
        info.last_man_standing,
        info.auto_tie_breaker,
        info.allow_downscale,
    ];
    let device =
        [Flags::REGISTERED, Flags::ALIVE, Flags::CAST_VOTE, Flags::MASTER_WINS].map(|flag| info.flags.has(flag));
    let flags = options.into_iter().chain(device).enumerate().map(|(bit, on)| u32::from(on) << bit).sum();
    let Info { node, state, votes, expected, highest_expected, total, quorum, device_votes, .. } = *info;
    message
        .words(24, [node.0, state.number(), votes, expected, highest_expected, total, quorum, flags, device_votes])
        .text(60, 255, &info.device)
}

fn addresses(message: Message, all: &[IpAddr]) -> Message {
    const AF_INET: u32 = 2;
    const AF_INET6: u32 = 10;
    let family = if all.first().is_some_and(IpAddr::is_ipv6) { AF_INET6 } else { AF_INET };
    let message = message.u32(24, family).count(28, all.len());
    all.iter().enumerate().fold(message, |message, (n, address)| match address {
        IpAddr::V4(address) => message.bytes(32 + 16 * n, &address.octets()).bytes(36 + 16 * n, &[0; 12]),
        IpAddr::V6(address) => message.bytes(32 + 16 * n, &address.octets()),
    })
}

fn node(message: Message, status: &NodeStatus) -> Message {
    const VERSION: u32 = 1;
    const LINK: usize = 520;
    let message = message.words(24, [VERSION, status.node.0]).bytes(32, &[status.reachable.into()]);
    status.links.iter().fold(message, |message, link| {
        let at = 40 + LINK * usize::from(link.number);
        let message = message.bytes(at, &[1, link.connected.into()]).u32(at + 4, link.mtu);
        let [from, to] = [link.from, link.to].map(|address| address.map(|a| a.to_string()).unwrap_or_default());
        message.text(at + 8, 256, &from).text(at + 264, 256, &to)
    })
}

/// An unsolicited message to a client.
#[derive(Clone, Copy, Debug)]
pub(super) enum Event<'a> {
    Key {
        handle: u64,
        what: u32,
        change: &'a KeyChange,
    },
    /// The node is to stop, or it is too late to say whether it may.
    Shutdown {
        timed_out: bool,
    },
    Group {
        group: &'a GroupName,
        members: &'a [Address],
        left: &'a [Address],
        joined: &'a [Address],
    },
    Message {
        group: &'a GroupName,
        node: NodeId,
        pid: u32,
        payload: &'a Bytes,
    },
    Part {
        group: &'a GroupName,
        node: NodeId,
        pid: u32,
        total: usize,
        part: Part,
        payload: &'a Bytes,
    },
    GroupRing {
        ring: RingId,
        members: &'a [NodeId],
    },
    /// For clients of the quorum service with model 0.
    PlainQuorum {
        quorate: bool,
        ring: RingId,
        members: &'a [NodeId],
    },
    Quorum {
        quorate: bool,
        ring: RingId,
        members: &'a [NodeId],
    },
    NodeList {
        ring: RingId,
        members: &'a [NodeId],
        joined: &'a [NodeId],
        left: &'a [NodeId],
    },
    Votes {
        context: u64,
        quorate: bool,
        nodes: &'a [(NodeId, Option<NodeState>)],
    },
    ExpectedVotes {
        context: u64,
        votes: u32,
    },
    Voters {
        context: u64,
        ring: RingId,
        members: &'a [NodeId],
    },
}

impl Event<'_> {
    pub(super) fn encode(self) -> Message {
        match self {
            Event::Key { handle, what, change } => {
                let parts = |value: &Option<Value>| value.as_ref().map(|v| (v.type_number().into(), bytes_of(v)));
                let [(new_kind, new), (old_kind, old)] =
                    [&change.new, &change.old].map(|v| parts(v).unwrap_or_default());
                let message = Message::new(9, 336).u64(24, handle).key(32, &change.key).u32(296, what);
                let message = message.u32(304, new_kind).u32(312, old_kind).count(320, new.len()).count(328, old.len());
                message.followed_by([new, old].concat().into())
            }
            Event::Shutdown { timed_out: false } => Message::new(10, 32),
            Event::Shutdown { timed_out: true } => Message::new(10, 32).u32(16, CsError::Timeout.code().into()),
            Event::Group { group, members, left, joined } => {
                let [members, left, joined] = [members, left, joined].map(listed);
                let message = Message::new(4, 184).group(group).count(160, members.len()).count(168, joined.len());
                message.count(176, left.len()).addresses(184, &[members, left, joined].concat())
            }
            Event::Message { group, node, pid, payload } => {
                let message = Message::new(5, 184).group(group).count(160, payload.len());
                message.u32(168, node.0).u32(176, pid).followed_by(payload.clone())
            }
            Event::Part { group, node, pid, total, part, payload } => {
                let kind = match part {
                    Part::First => 1,
                    Part::Continued => 2,
                    Part::Last => 3,
                };
                let message = Message::new(17, 200).group(group).count(160, total).count(168, payload.len());
                message.u32(176, node.0).u32(184, pid).u32(192, kind).followed_by(payload.clone())
            }
            Event::GroupRing { ring, members } => {
                Message::new(13, 48 + 4 * members.len()).ring(24, ring).count(40, members.len()).nodes(44, members)
            }
            Event::PlainQuorum { quorate, ring, members } => {
                let message = Message::new(3, 48 + 4 * members.len()).u32(24, quorate.into()).u64(32, ring.seq);
                message.count(40, members.len()).nodes(44, members)
            }
            Event::Quorum { quorate, ring, members } => {
                let message = Message::new(6, 56 + 4 * members.len()).u32(24, quorate.into()).ring(32, ring);
                message.count(48, members.len()).nodes(52, members)
            }
            Event::NodeList { ring, members, joined, left } => {
                let all = [members, joined, left].concat();
                let message = Message::new(7, 64 + 4 * all.len()).ring(24, ring).count(40, members.len());
                message.count(48, joined.len()).count(56, left.len()).nodes(60, &all)
            }
            Event::Votes { context, quorate, nodes } => {
                let pairs = nodes.iter().flat_map(|(node, state)| [node.0, state.map_or(0, NodeState::number)]);
                Message::new(3, 48).u32(24, quorate.into()).u64(32, context).count(40, nodes.len()).words(48, pairs)
            }
            Event::ExpectedVotes { context, votes } => Message::new(4, 40).u64(24, context).u32(32, votes),
            Event::Voters { context, ring, members } => {
                Message::new(5, 56).u64(24, context).ring(32, ring).count(48, members.len()).nodes(56, members)
            }
        }
        .finish()
    }
}
