//! The content of messages between nodes, and the rules for changing it.
//!
//! # Formats
//!
//! | format | defined by | a message is |
//! | --- | --- | --- |
//! | 1 | commit 4bdb6c3 | a [`Stamp`] and an [`Envelope`] in postcard; `wire/format-1.txt` pins every kind |
//! | 2 | commit fb5cf2f | a [`Stamp`], the number 4, and a [`Frame`]: format, kind by its name, length, body |
//!
//! No envelope has the number 4, and all other kinds begin with it. A new cluster sends its envelopes in format 1. A
//! node sends them in format 2 when the cluster was confirmed for it ([`upgrade`](crate::upgrade)) and every member of
//! the group speaks it. Elections and joins stay in format 1 forever, so that a node that is refused can read the
//! refusal.
//!
//! In a large group whose members have all sent their [`Introduction`], a long message of either format
//! travels inside one of the kind `packed`.
//!
//! # Rules
//!
//! **A new kind of message** gets a `#[non_exhaustive]` type of its own, like [`Introduction`] and [`Confirmation`],
//! because the enums of the core crates are closed. It also gets a variant of [`Message`], and a name in
//! [`Message::decode`] that no other kind ever had. It may be sent at once: older members ignore it, and log one
//! line about it. If they must not miss it, its sender first asks
//! [`Status::lacks`](crate::upgrade::Status::lacks), and reports the answer.
//!
//! **To change a kind**, append a new field to its body. It is read as an `Option`, because older senders leave it out
//! ([`Fields::next`]). Fields are never removed, reordered, or given another type. A change that needs more than that
//! is a new kind.
//!
//! **To retire a kind**, stop sending it. Keep reading it until [`OLDEST`] is a format in which nobody sends it.
//!
//! **A new format** is needed only if known kinds are to be written differently. [`NEWEST`] grows by one, the table
//! gets a row, and [`Message::encode`] writes the format that it is given. `wire/format-N.txt` pins the format before.

pub(crate) mod decode_cache;
pub(crate) mod migration;
mod orders;
pub(crate) mod ownership;
mod packed;
pub(crate) mod records;
mod releases;
pub(crate) mod watchdogs;

pub(crate) use orders::Orders;
pub(crate) use records::{Finding, Inquiry};
pub(crate) use releases::{Confirmation, Introduction, PACEMAKERS, Quorums};

use self::packed::Packed;

use policy_core::coordinator::{attributes, controller};
use serde::{Deserialize, Serialize};

/// The oldest format that this release speaks.
pub(crate) const OLDEST: u32 = 1;

/// The newest format that this release speaks.
pub(crate) const NEWEST: u32 = 2;

/// The number that begins a [`Frame`], where an [`Envelope`] has its own number.
const FRAMED: u32 = 4;

/// The number of [`controller::Message::Invoke`] among the messages of controllers.
const INVOKE: u32 = 11;

/// One message of the cluster's group.
#[derive(Clone, Debug, PartialEq)]
pub enum Message {
    /// A message of one of the cores. Format 1 has only these.
    First(Envelope),
    /// Who the sender is.
    Introduction(Introduction),
    /// An upgrade was confirmed.
    Confirmation(Confirmation),
    /// A request to read another node's records.
    Inquiry(Inquiry),
    /// The answer to an inquiry.
    Finding(Finding),
    /// A batch of operation requests for one node.
    Orders(Orders),
    /// Between ownership records.
    Ownership(ownership::Message),
    /// Between the two ends of a live migration.
    Migration(migration::Message),
    /// About the leases of watchdogs.
    Watchdogs(watchdogs::Message),
}

/// The kinds of format 1. This enum is closed: its numbers are on the wire.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Envelope {
    /// Between controllers.
    Controller(controller::Receiver, controller::Message),
    /// Between attribute managers.
    Attributes(attributes::Message),
    /// Between fencers, to one node or to all.
    Fencer(Option<String>, agents::fencer::Message),
    /// Between copies of the CIB.
    Cib(#[serde(with = "block")] Vec<u8>),
}

/// Names of the kinds of format 1, by their numbers.
const FIRST_KINDS: [&str; 4] = ["controller", "attributes", "fencer", "cib"];

/// Writes bytes as one block. The result is the same as byte by byte, but faster.
mod block {
    use serde::{Deserialize, Deserializer, Serializer};

    pub(crate) fn serialize<S: Serializer>(bytes: &[u8], to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(bytes)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<u8>, D::Error> {
        <&[u8]>::deserialize(from).map(<[u8]>::to_vec)
    }
}

/// The number of a message among those of its sender, which tells messages of equal content apart. Every message of
/// every format begins with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamp {
    /// The incarnation of the sender.
    pub(crate) incarnation: u32,
    /// Counts its messages from 0.
    pub(crate) count: u32,
    /// It was sent with [`Guarantee::Safe`](totem_core::ring::Guarantee::Safe).
    pub(crate) safe: bool,
}

/// The kind and length of a message, so that a node that does not know the kind can name it and skip it. Every format
/// from 2 on begins like this.
#[derive(Serialize, Deserialize)]
struct Frame<'a> {
    format: u32,
    kind: &'a str,
    #[serde(borrow, serialize_with = "block::serialize")]
    body: &'a [u8],
}

/// The body of a message, field by field.
struct Fields<'a>(&'a [u8]);

/// A field is missing, truncated or corrupt.
#[derive(Debug, PartialEq)]
struct BadField;

impl<'a> Fields<'a> {
    /// The next field; `None` if the sender's release did not have it yet. Fields that a newer sender has appended are
    /// never read.
    fn next<T: Deserialize<'a>>(&mut self) -> Result<Option<T>, BadField> {
        if self.0.is_empty() {
            return Ok(None);
        }
        let (field, rest) = postcard::take_from_bytes(self.0).map_err(|_| BadField)?;
        self.0 = rest;
        Ok(Some(field))
    }

    /// A field that the kind has always had.
    fn first<T: Deserialize<'a>>(&mut self) -> Result<T, BadField> {
        self.next()?.ok_or(BadField)
    }
}

/// Why a message was ignored.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Unread {
    /// This release does not know its kind.
    #[error("of the kind '{0}', which this release does not know")]
    Kind(String),
    /// The payload does not begin like any message.
    #[error("in a format that this release does not know")]
    Format,
    /// The payload is truncated or corrupt.
    #[error("of the kind '{0}' that is incomplete or damaged")]
    Cut(String),
    /// The payload came in one of Pacemaker's groups; with the reason.
    #[error("in Pacemaker's protocol that cannot be used: {0}")]
    Pacemakers(String),
}

/// Where a message is found. Only an outer one may be packed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Layer {
    Outer,
    Inner,
}

/// Names of unknown kinds are shown up to this length.
pub(crate) const MAX_NAME_LEN: usize = 40;

impl Message {
    /// Writes the message in a format that all members read.
    pub fn encode(&self, stamp: Stamp, format: u32) -> Vec<u8> {
        match self {
            // Elections and joins stay in format 1, so that a node that is too old can read its refusal.
            Message::First(envelope) if format < 2 || envelope.is_election_or_join() => encoded(&(stamp, envelope)),
            Message::First(Envelope::Controller(to, message)) => framed(stamp, "controller", &(to, message)),
            Message::First(Envelope::Attributes(message)) => framed(stamp, "attributes", message),
            Message::First(Envelope::Fencer(to, message)) => framed(stamp, "fencer", &(to, message)),
            Message::First(Envelope::Cib(bytes)) => frame(stamp, "cib", bytes),
            Message::Introduction(introduction) => {
                let Introduction { reads_bulk, concurrent_transitions, ownership, inventory, .. } = *introduction;
                let flags = [reads_bulk, concurrent_transitions, ownership, inventory];
                let count = flags.iter().rposition(|&flag| flag).map_or(0, |last| last + 1);
                let mut body = encoded(introduction);
                body.extend(flags[..count].iter().flat_map(encoded));
                if inventory && introduction.quorums != Quorums::default() {
                    body.extend(encoded(&introduction.quorums));
                }
                frame(stamp, "introduction", &body)
            }
            Message::Confirmation(confirmation) => framed(stamp, "confirmation", confirmation),
            Message::Inquiry(inquiry) => framed(stamp, "inquiry", inquiry),
            Message::Finding(finding) => framed(stamp, "finding", finding),
            Message::Orders(orders) => framed(stamp, "orders", orders),
            Message::Ownership(message) if message.1.is_empty() => framed(stamp, "ownership", message),
            Message::Ownership(message) => framed(stamp, "ownership", &(message, &message.1)),
            Message::Migration(message) => framed(stamp, "migration", message),
            Message::Watchdogs(message) => match message.totals() {
                Some(totals) => framed(stamp, "watchdogs", &(message, totals)),
                None => framed(stamp, "watchdogs", message),
            },
        }
    }

    /// The same, compressed if it is long, for members that [read bulk](Introduction::reads_bulk).
    pub(crate) fn encode_packed(&self, stamp: Stamp, format: u32) -> Vec<u8> {
        let orders_for = if let Message::Orders(orders) = self { Some(orders.to) } else { None };
        packed::pack(stamp, orders_for, self.encode(stamp, format))
    }

    /// Reads a message, as a node does whose newest format is `newest`. Gives the stamp as well, unless not even that
    /// can be read.
    pub fn decode(bytes: &[u8], newest: u32) -> (Option<Stamp>, Result<Message, Unread>) {
        Self::decode_layer(bytes, newest, Layer::Outer)
    }

    fn decode_layer(bytes: &[u8], newest: u32, layer: Layer) -> (Option<Stamp>, Result<Message, Unread>) {
        let Ok((stamp, rest)) = postcard::take_from_bytes::<Stamp>(bytes) else { return (None, Err(Unread::Format)) };
        let message = match postcard::take_from_bytes::<u32>(rest) {
            Ok((FRAMED, frame)) => Self::decode_frame(frame, newest, layer),
            Ok((kind, _)) if (kind as usize) < FIRST_KINDS.len() => {
                let cut = |_| Unread::Cut(FIRST_KINDS[kind as usize].to_owned());
                postcard::from_bytes(rest).map(Message::First).map_err(cut)
            }
            _ => Err(Unread::Format),
        };
        (Some(stamp), message)
    }

    /// The stamp and the receiver of a message that asks a node for operations. Only its beginning is read.
    pub(crate) fn order_header(bytes: &[u8]) -> Option<(Stamp, u32)> {
        let (stamp, body) = match postcard::take_from_bytes::<(Stamp, u32)>(bytes).ok()? {
            ((stamp, 0), body) => (stamp, body),
            ((stamp, FRAMED), frame) => match postcard::from_bytes(frame).ok()? {
                Frame { format: 2, kind: "controller", body } => (stamp, body),
                Frame { format: 2, kind: "orders", body } => {
                    return Some((stamp, postcard::take_from_bytes::<u32>(body).ok()?.0));
                }
                Frame { format: 2, kind: packed::KIND, body } => {
                    return Some((stamp, postcard::from_bytes::<Packed<'_>>(body).ok()?.orders_for?));
                }
                _ => return None,
            },
            _ => return None,
        };
        match postcard::take_from_bytes::<(controller::Receiver, u32)>(body).ok()?.0 {
            (controller::Receiver::Node(to), INVOKE) => Some((stamp, to)),
            _ => None,
        }
    }

    fn decode_frame(bytes: &[u8], newest: u32, layer: Layer) -> Result<Message, Unread> {
        let shown = |kind: &str| kind.escape_debug().take(MAX_NAME_LEN).collect::<String>();
        let Ok(Frame { format, kind, body }) = postcard::from_bytes(bytes) else {
            let begins = postcard::take_from_bytes::<(u32, &str)>(bytes);
            return Err(begins.map_or(Unread::Format, |((_, kind), _)| Unread::Cut(shown(kind))));
        };
        let mut fields = Fields(body);
        let message = match kind {
            // Checked first: a known kind may have another layout in a newer format, and postcard would not notice.
            _ if format > newest => return Err(Unread::Kind(format!("{} in format {format}", shown(kind)))),
            "controller" => fields.first().map(|(to, m)| Message::First(Envelope::Controller(to, m))),
            "attributes" => fields.first().map(|m| Message::First(Envelope::Attributes(m))),
            "fencer" => fields.first().map(|(to, m)| Message::First(Envelope::Fencer(to, m))),
            "cib" => Ok(Message::First(Envelope::Cib(body.to_vec()))),
            "introduction" => fields.first().and_then(|first| {
                let reads_bulk = fields.next()?.unwrap_or(false);
                let concurrent_transitions = fields.next()?.unwrap_or(false);
                let ownership = fields.next()?.unwrap_or(false);
                let inventory = fields.next()?.unwrap_or(false);
                Ok(Message::Introduction(Introduction {
                    reads_bulk,
                    concurrent_transitions,
                    ownership,
                    inventory,
                    quorums: fields.next()?.unwrap_or_default(),
                    ..first
                }))
            }),
            "confirmation" => fields.first().map(Message::Confirmation),
            "inquiry" => fields.first().map(Message::Inquiry),
            "finding" => fields.first().map(Message::Finding),
            "orders" => fields.first().map(Message::Orders),
            "ownership" => fields.first().and_then(|content| {
                Ok(Message::Ownership(ownership::Message(content, fields.next()?.unwrap_or_default())))
            }),
            "migration" => fields.first().map(Message::Migration),
            "watchdogs" => fields.first().and_then(|first: watchdogs::Message| {
                Ok(Message::Watchdogs(first.with_totals(&fields.next()?.unwrap_or_default())))
            }),
            // Only one level of compression, which bounds recursion and expansion.
            packed::KIND if layer == Layer::Outer => {
                let inner = fields.first().ok().and_then(|packed: Packed<'_>| packed.unpack());
                return Self::decode_layer(&inner.ok_or_else(|| Unread::Cut(kind.to_owned()))?, newest, Layer::Inner).1;
            }
            _ => return Err(Unread::Kind(shown(kind))),
        };
        message.map_err(|_| Unread::Cut(kind.to_owned()))
    }
}

impl Envelope {
    /// Whether it is part of an election or a join, which is always sent in format 1.
    fn is_election_or_join(&self) -> bool {
        use controller::Message::{
            Hello, JoinAnnounce, JoinConfirm, JoinOffer, JoinRequest, JoinResult, NoVote, Noop, Vote,
        };
        let Envelope::Controller(_, message) = self else { return false };
        let elects = matches!(message, Hello | Noop { .. } | Vote(_) | NoVote(_) | JoinAnnounce);
        elects || matches!(message, JoinOffer { .. } | JoinRequest { .. } | JoinResult { .. } | JoinConfirm { .. })
    }
}

pub(crate) fn encoded(value: &impl Serialize) -> Vec<u8> {
    postcard::to_vec(value).expect("writing to memory cannot fail")
}

fn framed(stamp: Stamp, kind: &str, body: &impl Serialize) -> Vec<u8> {
    frame(stamp, kind, &encoded(body))
}

fn frame(stamp: Stamp, kind: &str, body: &[u8]) -> Vec<u8> {
    encoded(&(stamp, FRAMED, Frame { format: 2, kind, body }))
}

#[cfg(test)]
mod golden;
#[cfg(test)]
mod tests;
