//! Reads the requests of clients [CI-7 to CI-12].

use super::Service;
use crate::config::{CsError, Value};
use crate::control::ShutdownFlag;
use crate::groups::{GroupName, Part};
use crate::ring::Guarantee;
use crate::wire::{NodeId, RingId};
use bytes::Bytes;

/// The most bytes of a request, a response or an event, with its header [CI-13].
pub const MAX_MESSAGE: usize = 1 << 20;
/// The most bytes of a value in the key store.
const MAX_VALUE: usize = 16 * 1024;
/// Bytes that a waiting request takes in addition to its own.
const ENVELOPE: usize = 256;

/// Bytes that no library sends. Their connection has to end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Malformed {
    /// The header names another size.
    #[error("a request of {have} bytes declares a size of {said}")]
    Size {
        /// The size in the header.
        said: u32,
        /// The bytes that came.
        have: usize,
    },
    /// A field lies beyond the end.
    #[error("a request of {have} bytes needs {need} for its fields")]
    Short {
        /// The end of the field.
        need: usize,
        /// The bytes that came.
        have: usize,
    },
}

/// A request of a client.
#[derive(Clone, Debug, PartialEq)]
pub struct Request {
    pub(super) number: u32,
    /// What it asks for, or why it is refused whatever the state.
    pub(super) body: Result<Body, CsError>,
    size: usize,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Body {
    Cmap(Cmap),
    Cfg(Cfg),
    Cpg(Cpg),
    Quorum(Quorum),
    Votequorum(Votequorum),
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Cmap {
    Set { key: String, value: Value },
    Delete { key: String },
    Get { key: String, capacity: u64 },
    Adjust { key: String, step: i32 },
    Iterate { prefix: String },
    Next(u64),
    EndIteration(u64),
    Track { key: String, flags: u32, handle: u64 },
    Untrack(u64),
    Choose { statistics: bool },
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Cfg {
    Links,
    Kill { node: NodeId, reason: String },
    TryShutdown(ShutdownFlag),
    Agree(bool),
    Addresses(NodeId),
    LocalNode,
    Reload,
    ReopenLogs,
    NodeStatus(NodeId),
    Track,
    Untrack,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Cpg {
    Join { group: GroupName, pid: u32, tell_ring: bool },
    Leave,
    Multicast { guarantee: Guarantee, payload: Bytes },
    Part { guarantee: Guarantee, total: usize, part: Part, payload: Bytes },
    Members(GroupName),
    LocalNode,
    Iterate(Listing),
    Next(u64),
    EndIteration(u64),
    Finalize,
}

/// What an iteration over groups has [QG-5.7].
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Listing {
    Names,
    Group(GroupName),
    All,
}

/// What a client wants to be told of quorum [QG-2.11].
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Tracking {
    pub(super) present: bool,
    pub(super) changes: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Quorum {
    IsQuorate,
    Track(Tracking),
    Untrack,
    Kind,
    Model { node_lists: bool },
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Votequorum {
    Info(NodeId),
    SetExpected(u32),
    SetVotes { node: NodeId, votes: u32 },
    Track { context: u64, tracking: Tracking },
    Untrack,
    Register(String),
    Unregister(String),
    Rename { old: String, new: String },
    Vote { name: String, yes: bool, ring: RingId },
    MasterWins { name: String, on: bool },
}

impl Request {
    /// Reads a request to `service`. One that is whole but makes no sense, such as an unknown number, is a request,
    /// too: it gets an error.
    ///
    /// # Errors
    /// If its size is not what its header and its fields need.
    pub fn decode(service: Service, bytes: &Bytes) -> Result<Request, Malformed> {
        let fields = Fields(bytes);
        let (number, said) = (fields.u32(0)?, fields.u32(8)?);
        if said as usize != bytes.len() {
            return Err(Malformed::Size { said, have: bytes.len() });
        }
        let body = match service {
            Service::Cmap => cmap(number, fields).map(Body::Cmap),
            Service::Cfg => cfg(number, fields).map(Body::Cfg),
            Service::Cpg => cpg(number, fields).map(Body::Cpg),
            Service::Quorum => quorum(number, fields).map(Body::Quorum),
            Service::Votequorum => votequorum(number, fields).map(Body::Votequorum),
        };
        let body = match body {
            Ok(body) => Ok(body),
            Err(Fault::Refused(error)) => Err(error),
            Err(Fault::Malformed(malformed)) => return Err(malformed),
        };
        Ok(Request { number, body, size: bytes.len() })
    }

    /// The bytes of memory that it holds while it waits, roughly. [Receipts](super::Output::Receipt) count in this
    /// measure.
    pub fn weight(&self) -> usize {
        self.size + ENVELOPE
    }
}

enum Fault {
    Malformed(Malformed),
    Refused(CsError),
}

impl From<Malformed> for Fault {
    fn from(malformed: Malformed) -> Self {
        Fault::Malformed(malformed)
    }
}

impl From<CsError> for Fault {
    fn from(error: CsError) -> Self {
        Fault::Refused(error)
    }
}

const INVALID: Fault = Fault::Refused(CsError::InvalidParam);

/// The fields of a request, by their offsets.
#[derive(Clone, Copy)]
struct Fields<'a>(&'a Bytes);

impl<'a> Fields<'a> {
    fn bytes(self, at: usize, count: usize) -> Result<&'a [u8], Malformed> {
        let need = at.saturating_add(count);
        self.0.get(at..need).ok_or(Malformed::Short { need, have: self.0.len() })
    }

    fn array<const N: usize>(self, at: usize) -> Result<[u8; N], Malformed> {
        self.bytes(at, N).map(|bytes| bytes.try_into().expect("N bytes"))
    }

    fn u32(self, at: usize) -> Result<u32, Malformed> {
        self.array(at).map(u32::from_le_bytes)
    }

    fn u64(self, at: usize) -> Result<u64, Malformed> {
        self.array(at).map(u64::from_le_bytes)
    }

    fn node(self, at: usize) -> Result<NodeId, Malformed> {
        self.u32(at).map(NodeId)
    }

    /// The bytes from `at` on whose number is at `count_at`.
    fn payload(self, count_at: usize, at: usize) -> Result<Bytes, Malformed> {
        Ok(self.0.slice_ref(self.bytes(at, self.u32(count_at)? as usize)?))
    }

    /// The text in a field of `capacity` bytes.
    fn text(self, at: usize, capacity: usize) -> Result<String, Malformed> {
        Ok(String::from_utf8_lossy(before_zero(self.bytes(at, capacity)?)).into_owned())
    }

    /// The generic name that follows the header [QG-1.4].
    fn key(self) -> Result<String, Fault> {
        match usize::from(u16::from_le_bytes(self.array(16)?)) {
            length @ ..256 => Ok(self.text(24, length)?),
            _ => Err(CsError::NameTooLong.into()),
        }
    }

    /// The name of a group that follows the header.
    fn group(self) -> Result<GroupName, Fault> {
        let name = self.bytes(24, 128)?.get(..self.u32(16)? as usize).ok_or(CsError::NameTooLong)?;
        Ok(GroupName::new(name)?)
    }

    fn device(self, at: usize) -> Result<String, Malformed> {
        self.text(at, 255)
    }

    fn guarantee(self) -> Result<Guarantee, Malformed> {
        Ok(if self.u32(24)? == 3 { Guarantee::Safe } else { Guarantee::Agreed })
    }

    fn tracking(self, at: usize) -> Result<Tracking, Malformed> {
        let flags = self.u32(at)?;
        Ok(Tracking { present: flags & (1 | 2) != 0, changes: flags & (2 | 4) != 0 })
    }
}

fn before_zero(bytes: &[u8]) -> &[u8] {
    bytes.split(|byte| *byte == 0).next().unwrap_or_default()
}

/// The value of the type with this number [CI-8].
fn value(kind: u8, bytes: &[u8]) -> Option<Value> {
    Some(match kind {
        _ if bytes.len() > MAX_VALUE => return None,
        1 => Value::I8(i8::from_le_bytes(bytes.try_into().ok()?)),
        2 => Value::U8(u8::from_le_bytes(bytes.try_into().ok()?)),
        3 => Value::I16(i16::from_le_bytes(bytes.try_into().ok()?)),
        4 => Value::U16(u16::from_le_bytes(bytes.try_into().ok()?)),
        5 => Value::I32(i32::from_le_bytes(bytes.try_into().ok()?)),
        6 => Value::U32(u32::from_le_bytes(bytes.try_into().ok()?)),
        7 => Value::I64(i64::from_le_bytes(bytes.try_into().ok()?)),
        8 => Value::U64(u64::from_le_bytes(bytes.try_into().ok()?)),
        9 => Value::Float(f32::from_le_bytes(bytes.try_into().ok()?)),
        10 => Value::Double(f64::from_le_bytes(bytes.try_into().ok()?)),
        11 => Value::Str(str::from_utf8(before_zero(bytes)).ok()?.to_owned()),
        12 => Value::Bin(bytes.to_vec()),
        _ => return None,
    })
}

fn cmap(number: u32, fields: Fields<'_>) -> Result<Cmap, Fault> {
    Ok(match number {
        0 => {
            let bytes = fields.bytes(296, usize::try_from(fields.u64(280)?).unwrap_or(usize::MAX))?;
            let [kind] = fields.array(288)?;
            Cmap::Set { key: fields.key()?, value: value(kind, bytes).ok_or(INVALID)? }
        }
        1 => Cmap::Delete { key: fields.key()? },
        2 => Cmap::Get { key: fields.key()?, capacity: fields.u64(280)? },
        3 => Cmap::Adjust { key: fields.key()?, step: i32::from_le_bytes(fields.array(280)?) },
        4 => Cmap::Iterate { prefix: fields.key()? },
        5 => Cmap::Next(fields.u64(16)?),
        6 => Cmap::EndIteration(fields.u64(16)?),
        7 => Cmap::Track { key: fields.key()?, flags: fields.u32(280)?, handle: fields.u64(288)? },
        8 => Cmap::Untrack(fields.u64(16)?),
        9 => match fields.u32(16)? {
            map @ (0 | 1) => Cmap::Choose { statistics: map == 1 },
            _ => return Err(CsError::NotExist.into()),
        },
        _ => return Err(INVALID),
    })
}

fn cfg(number: u32, fields: Fields<'_>) -> Result<Cfg, Fault> {
    Ok(match number {
        0 => Cfg::Links,
        1 => return Err(CsError::NotSupported.into()),
        2 => {
            let length = usize::from(u16::from_le_bytes(fields.array(24)?)).min(256);
            Cfg::Kill { node: fields.node(16)?, reason: fields.text(26, length)? }
        }
        3 => Cfg::TryShutdown(match fields.u32(16)? {
            1 => ShutdownFlag::Regardless,
            2 => ShutdownFlag::Immediate,
            _ => ShutdownFlag::Request,
        }),
        4 => Cfg::Agree(fields.u32(16)? != 0),
        5 => Cfg::Addresses(fields.node(16)?),
        6 => Cfg::LocalNode,
        7 => Cfg::Reload,
        8 => Cfg::ReopenLogs,
        9 if fields.u32(24)? == 1 => Cfg::NodeStatus(fields.node(16)?),
        9 => return Err(CsError::NotSupported.into()),
        10 => Cfg::Track,
        11 => Cfg::Untrack,
        _ => return Err(INVALID),
    })
}

fn cpg(number: u32, fields: Fields<'_>) -> Result<Cpg, Fault> {
    Ok(match number {
        0 => Cpg::Join { group: fields.group()?, pid: fields.u32(152)?, tell_ring: fields.u32(160)? & 1 != 0 },
        1 => Cpg::Leave,
        2 => Cpg::Multicast { guarantee: fields.guarantee()?, payload: fields.payload(32, 40)? },
        3 => Cpg::Members(fields.group()?),
        4 => Cpg::LocalNode,
        5 => Cpg::Iterate(match fields.u32(152)? {
            1 => Listing::Names,
            2 => Listing::Group(fields.group()?),
            3 => Listing::All,
            _ => return Err(INVALID),
        }),
        6 => Cpg::Next(fields.u64(16)?),
        7 => Cpg::EndIteration(fields.u64(16)?),
        8 => Cpg::Finalize,
        9..=11 => return Err(CsError::NotSupported.into()),
        12 => Cpg::Part {
            guarantee: fields.guarantee()?,
            total: fields.u32(32)? as usize,
            payload: fields.payload(40, 56)?,
            part: match fields.u32(48)? {
                1 => Part::First,
                2 => Part::Continued,
                3 => Part::Last,
                _ => return Err(INVALID),
            },
        },
        _ => return Err(INVALID),
    })
}

fn quorum(number: u32, fields: Fields<'_>) -> Result<Quorum, Fault> {
    Ok(match number {
        0 => Quorum::IsQuorate,
        1 => Quorum::Track(fields.tracking(16)?),
        2 => Quorum::Untrack,
        3 => Quorum::Kind,
        4 => match fields.u32(16)? {
            model @ (0 | 1) => Quorum::Model { node_lists: model == 1 },
            _ => return Err(INVALID),
        },
        _ => return Err(INVALID),
    })
}

fn votequorum(number: u32, fields: Fields<'_>) -> Result<Votequorum, Fault> {
    Ok(match number {
        0 => Votequorum::Info(fields.node(16)?),
        1 => Votequorum::SetExpected(fields.u32(16)?),
        2 => Votequorum::SetVotes { votes: fields.u32(16)?, node: fields.node(20)? },
        3 => Votequorum::Track { context: fields.u64(16)?, tracking: fields.tracking(24)? },
        4 => Votequorum::Untrack,
        5 => Votequorum::Register(fields.device(16)?),
        6 => Votequorum::Unregister(fields.device(16)?),
        7 => Votequorum::Rename { old: fields.device(16)?, new: fields.device(271)? },
        8 => Votequorum::Vote {
            name: fields.device(16)?,
            yes: fields.u32(272)? != 0,
            ring: RingId::new(fields.node(280)?, fields.u64(288)?),
        },
        9 => Votequorum::MasterWins { name: fields.device(16)?, on: fields.u32(272)? != 0 },
        _ => return Err(INVALID),
    })
}
