//! The messages with which a node reads another node's records.

use serde::{Deserialize, Serialize};

/// A request for one chunk of a node's records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RecordQuestion {
    /// What to read: `events`, `inputs` or another name that the node knows.
    pub name: String,
    /// Only entries from this time on, in milliseconds since 1970; counts only for records that have times.
    pub from: Option<i64>,
    /// Only entries before this time.
    pub to: Option<i64>,
    /// Where to continue: 0, or [`RecordPart::next`] of the part before.
    pub after: u64,
}

impl RecordQuestion {
    /// Asks for all of it, from the beginning.
    pub fn new(name: &str) -> RecordQuestion {
        RecordQuestion { name: name.to_owned(), ..RecordQuestion::default() }
    }

    /// Limits the question to this time, in milliseconds since 1970.
    #[must_use]
    pub fn between(self, from: Option<i64>, to: Option<i64>) -> RecordQuestion {
        RecordQuestion { from, to, ..self }
    }

    /// Continues after a part.
    #[must_use]
    pub fn after(self, after: u64) -> RecordQuestion {
        RecordQuestion { after, ..self }
    }
}

/// One chunk of a record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RecordPart {
    /// The part's content.
    #[serde(with = "bytes")]
    pub content: Vec<u8>,
    /// Whether the content is compressed with bzip2.
    pub packed: bool,
    /// Where to continue; `None` at the end.
    pub next: Option<u64>,
}

impl RecordPart {
    /// A part, with the place where to continue.
    pub fn new(content: Vec<u8>, packed: bool, next: Option<u64>) -> RecordPart {
        RecordPart { content, packed, next }
    }
}

/// Writes content as bytes between nodes, and as hexadecimal digits in the text lines of the control socket.
mod bytes {
    use serde::{Deserialize, Deserializer, Serializer, de};

    pub(crate) fn serialize<S: Serializer>(bytes: &[u8], to: S) -> Result<S::Ok, S::Error> {
        if !to.is_human_readable() {
            return to.serialize_bytes(bytes);
        }
        to.serialize_str(&crate::hex::encode(bytes))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<u8>, D::Error> {
        if !from.is_human_readable() {
            return <&[u8]>::deserialize(from).map(<[u8]>::to_vec);
        }
        let text = String::deserialize(from)?;
        let digit = |digit: u8| char::from(digit).to_digit(16).and_then(|digit| u8::try_from(digit).ok());
        let byte = |pair: &[u8]| Some(digit(*pair.first()?)? << 4 | digit(*pair.get(1)?)?);
        let bytes = text.as_bytes().chunks(2).map(byte).collect::<Option<Vec<u8>>>();
        bytes.ok_or_else(|| de::Error::custom("not made of hexadecimal digits"))
    }
}

/// A read request from one node to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inquiry {
    /// Id of the node that is asked.
    pub(crate) to: u32,
    /// The caller's incarnation and request number.
    pub(crate) number: (u32, u64),
    pub(crate) question: RecordQuestion,
}

/// The answer to an [`Inquiry`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// Id of the node that has asked.
    pub(crate) to: u32,
    pub(crate) number: (u32, u64),
    pub(crate) found: Result<RecordPart, String>,
}
