//! The messages between replicas: XML elements in compact form.

use thiserror::Error;

use super::MemberId;
use super::history::History;
use super::identity::Claim;
use super::progress::{Numbers, Progress};
use super::term::Term;
use crate::cib::{Code, Request, Version};
use crate::xml::{Document, Limits, Style, XmlError, XmlNode};

/// A message of the ordered stream.
#[derive(Clone, Debug)]
pub enum Message {
    /// A request to apply.
    Request {
        /// The member that made the request, if it is not the sender: members pass on requests that they held.
        origin: Option<MemberId>,
        /// The number of the membership in which it was sent. In another one it is ignored, and its sender sends it
        /// again.
        view: u32,
        /// The number that this member gave it. Numbers grow by one, and are never used twice.
        number: u64,
        /// The request.
        request: Box<Request>,
    },
    /// The sender has the effect of a request on disk.
    Stored {
        /// The synchronization round in which the copies became equal.
        round: u64,
        /// The member that the request comes from.
        origin: MemberId,
        /// The request's number at its origin.
        number: u64,
    },
    /// The state of a member's copy, in a synchronization round.
    Offer(Offer),
    /// A member's whole document, which all members take.
    Sync {
        /// The synchronization round.
        round: u64,
        /// The document.
        document: Box<Document>,
        /// The requests that the document contains.
        applied: Progress,
    },
    /// The state of the primary's copy, sent while nothing changes.
    Check {
        /// Version of its document.
        version: Version,
        /// Versioned digest of its document.
        digest: String,
    },
    /// The sender's document differs from the primary's although the version is the same.
    Diverged {
        /// The version.
        version: Version,
        /// Versioned digest of the sender's document.
        digest: String,
    },
}

/// The state of a member's copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Offer {
    /// The round it belongs to: counted from each membership change.
    pub round: u64,
    /// Version of its document.
    pub version: Version,
    /// Versioned digest of its document.
    pub digest: String,
    /// The sequence of the last membership with quorum in which the copy changed; 0 if none since it was read from
    /// disk.
    pub authority: u64,
    /// The requests that the document contains.
    pub applied: Progress,
}

/// A message with its optional extensions, as [`Replica::decode`](super::Replica::decode) returns it.
#[derive(Clone, Debug)]
pub struct Decoded {
    pub(super) message: Message,
    /// With a [`Message::Check`]: the [fingerprint](crate::patch::digest::fingerprint) of the document.
    pub(super) fingerprint: Option<u64>,
    /// With a [`Message::Offer`].
    pub(super) claim: Option<Claim>,
    /// The same.
    pub(super) term: Option<Term>,
    /// The same.
    pub(super) history: Option<History>,
    /// The same, if two quorums may have no member in common.
    pub(super) tentative: Option<Written>,
}

/// The ids and names of the pairs that a member has changed tentatively, each with the sequence of that membership.
pub(super) type Written = Vec<(String, String, u64)>;

impl Decoded {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut doc = self.message.to_document();
        if let Some(claim) = self.claim {
            doc.set_attr(doc.root(), "cluster", &claim.encode());
        }
        if let Some(Term(term)) = self.term {
            doc.set_attr(doc.root(), "term", &term.to_string());
        }
        if let Some(history) = &self.history {
            doc.set_attr(doc.root(), "history", history.to_string().trim_start());
        }
        if let Some(pairs) = &self.tentative {
            let list = doc.append(doc.root(), "tentative");
            for (id, name, sequence) in pairs {
                let pair = doc.append(list, "nvpair");
                doc.set_attr(pair, "id", id);
                doc.set_attr(pair, "name", name);
                doc.set_attr(pair, "sequence", &sequence.to_string());
            }
        }
        if let Some(fingerprint) = self.fingerprint {
            doc.set_attr(doc.root(), "fingerprint", &format!("{fingerprint:016x}"));
        }
        doc.write_node(doc.root(), Style::PacemakerCompact).into_bytes()
    }

    pub(super) fn decode(bytes: &[u8], max: usize) -> Result<Decoded, MessageError> {
        let doc = Document::parse_bytes(bytes, &Limits::file().with_bytes(max).with_depth(512))?;
        let fingerprint = doc.attr(doc.root(), "fingerprint").and_then(|text| u64::from_str_radix(text, 16).ok());
        let claim = doc.attr(doc.root(), "cluster").and_then(Claim::decode);
        let term = doc.attr(doc.root(), "term").and_then(|text| text.parse().ok()).map(Term);
        let history = doc.attr(doc.root(), "history").and_then(History::parse);
        let read = |pair| {
            let sequence = doc.attr(pair, "sequence")?.parse().ok()?;
            Some((doc.id(pair)?.to_owned(), doc.attr(pair, "name")?.to_owned(), sequence))
        };
        let tentative = doc.child(doc.root(), "tentative").map(|list| doc.children(list).filter_map(read).collect());
        Ok(Decoded { message: Message::of_document(doc)?, fingerprint, claim, term, history, tentative })
    }
}

/// Why a message was refused.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum MessageError {
    /// Not XML.
    #[error("message is not XML: {0}")]
    Xml(#[from] XmlError),
    /// XML, but not a message.
    #[error("element '{0}' is not a message")]
    Unknown(String),
    /// A message without a necessary part.
    #[error("message '{message}' has no usable '{part}'")]
    Malformed {
        /// The kind of message.
        message: &'static str,
        /// What is missing.
        part: &'static str,
    },
    /// A request that cannot be understood.
    #[error("invalid request: {0}")]
    Request(Code),
}

impl Message {
    /// The bytes to send.
    pub fn encode(&self) -> Vec<u8> {
        let doc = self.to_document();
        doc.write_node(doc.root(), Style::PacemakerCompact).into_bytes()
    }

    /// Reads a message of at most `max` bytes.
    pub fn decode(bytes: &[u8], max: usize) -> Result<Message, MessageError> {
        Decoded::decode(bytes, max).map(|decoded| decoded.message)
    }

    fn to_document(&self) -> Document {
        match self {
            Message::Request { origin, view, number, request } => {
                let mut doc = request.to_message();
                doc.set_attr(doc.root(), "view", &view.to_string());
                doc.set_attr(doc.root(), "number", &number.to_string());
                if let Some(origin) = origin {
                    doc.set_attr(doc.root(), "member", &origin.to_string());
                }
                doc
            }
            Message::Stored { round, origin, number } => {
                let mut doc = Document::new("cib_stored");
                let root = doc.root();
                doc.set_attr(root, "round", &round.to_string());
                doc.set_attr(root, "member", &origin.to_string());
                doc.set_attr(root, "number", &number.to_string());
                doc
            }
            Message::Offer(offer) => {
                let mut doc = state("cib_offer", offer.version, &offer.digest);
                let root = doc.root();
                doc.set_attr(root, "round", &offer.round.to_string());
                doc.set_attr(root, "authority", &offer.authority.to_string());
                write_progress(&mut doc, root, &offer.applied);
                doc
            }
            Message::Sync { round, document, applied } => {
                let mut doc = Document::new("cib_sync");
                let root = doc.root();
                doc.set_attr(root, "round", &round.to_string());
                write_progress(&mut doc, root, applied);
                let data = doc.append(root, "cib_calldata");
                doc.copy(data, document, document.root());
                doc
            }
            Message::Check { version, digest } => state("cib_check", *version, digest),
            Message::Diverged { version, digest } => state("cib_diverged", *version, digest),
        }
    }

    fn of_document(doc: Document) -> Result<Message, MessageError> {
        let root = doc.root();
        match doc.name(root) {
            "cib_command" => Ok(Message::Request {
                origin: match doc.attr(root, "member") {
                    Some(_) => Some(member(&doc, root, "cib_command")?),
                    None => None,
                },
                view: small(&doc, root, "cib_command", "view")?,
                number: number(&doc, root, "cib_command", "number")?,
                request: Box::new(Request::from_document(doc).map_err(MessageError::Request)?),
            }),
            "cib_stored" => Ok(Message::Stored {
                round: number(&doc, root, "cib_stored", "round")?,
                origin: member(&doc, root, "cib_stored")?,
                number: number(&doc, root, "cib_stored", "number")?,
            }),
            "cib_offer" => {
                let (version, digest) = read_state(&doc, "cib_offer")?;
                let round = number(&doc, root, "cib_offer", "round")?;
                let authority = number(&doc, root, "cib_offer", "authority")?;
                let applied = read_progress(&doc, "cib_offer")?;
                Ok(Message::Offer(Offer { round, version, digest, authority, applied }))
            }
            "cib_sync" => {
                let missing = MessageError::Malformed { message: "cib_sync", part: "cib_calldata" };
                let data = doc.child(root, "cib_calldata").and_then(|data| doc.children(data).next()).ok_or(missing)?;
                let applied = read_progress(&doc, "cib_sync")?;
                let round = number(&doc, root, "cib_sync", "round")?;
                Ok(Message::Sync { round, document: Box::new(doc.fragment(data)), applied })
            }
            "cib_check" => read_state(&doc, "cib_check").map(|(version, digest)| Message::Check { version, digest }),
            "cib_diverged" => {
                read_state(&doc, "cib_diverged").map(|(version, digest)| Message::Diverged { version, digest })
            }
            other => Err(MessageError::Unknown(other.into())),
        }
    }
}

fn state(name: &str, version: Version, digest: &str) -> Document {
    let mut doc = Document::new(name);
    let root = doc.root();
    for (name, value) in crate::cib::VERSION_ATTRIBUTES.iter().zip(version.fields()) {
        doc.set_attr(root, name, &value.to_string());
    }
    doc.set_attr(root, "digest", digest);
    doc
}

fn read_state(doc: &Document, message: &'static str) -> Result<(Version, String), MessageError> {
    let root = doc.root();
    let digest = doc.attr(root, "digest").ok_or(MessageError::Malformed { message, part: "digest" })?;
    Ok((Version::of(doc, root, 0), digest.to_owned()))
}

fn write_progress(doc: &mut Document, parent: XmlNode, progress: &Progress) {
    for (member, numbers) in progress.iter() {
        let n = doc.append(parent, "applied");
        doc.set_attr(n, "member", &member.to_string());
        doc.set_attr(n, "number", &numbers.last.to_string());
        if !numbers.missing.is_empty() {
            let run =
                |(first, last): (u64, u64)| if first == last { first.to_string() } else { format!("{first}-{last}") };
            let missing: Vec<String> = numbers.missing_ranges().into_iter().map(run).collect();
            doc.set_attr(n, "missing", &missing.join(" "));
        }
    }
}

fn read_progress(doc: &Document, message: &'static str) -> Result<Progress, MessageError> {
    let mut progress = Progress::default();
    for n in doc.children_named(doc.root(), "applied") {
        let mut numbers = Numbers { last: number(doc, n, message, "number")?, ..Numbers::default() };
        for run in doc.attr(n, "missing").unwrap_or_default().split_whitespace() {
            let (first, last) = run.split_once('-').unwrap_or((run, run));
            let both = first.parse().ok().zip(last.parse().ok());
            if !both.is_some_and(|(first, last)| numbers.add_missing(first, last)) {
                return Err(MessageError::Malformed { message, part: "missing" });
            }
        }
        progress.insert(member(doc, n, message)?, numbers);
    }
    Ok(progress)
}

fn member(doc: &Document, n: XmlNode, message: &'static str) -> Result<MemberId, MessageError> {
    small(doc, n, message, "member").map(MemberId)
}

fn small(doc: &Document, n: XmlNode, message: &'static str, part: &'static str) -> Result<u32, MessageError> {
    u32::try_from(number(doc, n, message, part)?).map_err(|_| MessageError::Malformed { message, part })
}

fn number(doc: &Document, n: XmlNode, message: &'static str, part: &'static str) -> Result<u64, MessageError> {
    doc.attr(n, part).and_then(|text| text.parse().ok()).ok_or(MessageError::Malformed { message, part })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cib::Operation;

    #[test]
    fn messages_round_trip() {
        let version = Version::new(1, 2, 3);
        let mut applied = Progress::default();
        applied.take(MemberId(1), 7);
        applied.take(MemberId(1), 10);
        applied.mark_seen(MemberId(2), 1);
        let messages = [
            Message::Request {
                origin: None,
                view: 5,
                number: 1 << 40,
                request: Box::new(Request::new(Operation::Erase)),
            },
            Message::Request {
                origin: Some(MemberId(4)),
                view: 0,
                number: 7,
                request: Box::new(Request::new(Operation::Erase)),
            },
            Message::Stored { round: 5 << 32, origin: MemberId(2), number: 8 },
            Message::Offer(Offer { round: 3, version, digest: "d".into(), authority: 9, applied: applied.clone() }),
            Message::Sync {
                round: 1,
                document: Box::new(Document::parse("<cib epoch='1'><configuration/></cib>").unwrap()),
                applied,
            },
            Message::Check { version, digest: "d".into() },
            Message::Diverged { version, digest: "e".into() },
        ];
        for message in messages {
            let bytes = message.encode();
            assert_eq!(Message::decode(&bytes, 1 << 20).unwrap().encode(), bytes);
        }
        std::assert_matches!(Message::decode(b"<x/>", 100), Err(MessageError::Unknown(_)));
        std::assert_matches!(Message::decode(b"<cib_offer/>", 100), Err(MessageError::Malformed { .. }));
        assert!(Message::decode(b"nonsense", 100).is_err());
        assert!(Message::decode(&[b' '; 200], 100).is_err());
    }
}
