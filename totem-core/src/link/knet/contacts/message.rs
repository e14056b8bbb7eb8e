//! The wire format of queries and introductions. They are encrypted like packets of the links.
//!
//! ```text
//! "mti"   sender (u32)   link (u8)   nonce (128 bits)   kind (u8): 0 query, 1 mutual query, 2 answer
//! answer: flags (u8): 1 provisional, 2 joining, 4 identified   name (u16 length, UTF-8)
//!     addresses: count (u8), each as text like the name   members, voters: count (u8), ids (u32)
//!     if identified: namespace, cluster, as texts
//! ```
//!
//! Integers are little endian. Other flags and further bytes are ignored.

use crate::link::Introduction;
use crate::wire::NodeId;
use bytes::{Buf, BufMut, Bytes};
use std::collections::BTreeSet;

/// Its first byte is no version of a packet of the links.
const MAGIC: &[u8] = b"mti";

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Content {
    /// A mutual query asks for a query in return.
    Query {
        is_mutual: bool,
    },
    Answer(Introduction),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Message {
    pub(super) from: NodeId,
    pub(super) link: u8,
    pub(super) nonce: u128,
    pub(super) content: Content,
}

impl Message {
    pub(super) fn encode(&self) -> Bytes {
        let mut out = MAGIC.to_vec();
        out.put_u32_le(self.from.0);
        out.put_u8(self.link);
        out.put_u128_le(self.nonce);
        match &self.content {
            Content::Query { is_mutual } => out.put_u8((*is_mutual).into()),
            Content::Answer(own) => {
                let is_identified = !(own.namespace.is_empty() && own.cluster.is_empty());
                out.put_u8(2);
                out.put_u8(u8::from(own.is_provisional) | u8::from(own.is_joining) << 1 | u8::from(is_identified) << 2);
                put_text(&mut out, &own.name);
                out.put_u8(own.addresses.len() as u8);
                own.addresses.iter().for_each(|address| put_text(&mut out, &address.to_string()));
                for ids in [&own.members, &own.voters] {
                    out.put_u8(ids.len() as u8);
                    ids.iter().for_each(|id| out.put_u32_le(id.0));
                }
                if is_identified {
                    put_text(&mut out, &own.namespace);
                    put_text(&mut out, &own.cluster);
                }
            }
        }
        out.into()
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let rest = &mut bytes.strip_prefix(MAGIC)?;
        let (from, link) = (NodeId(rest.try_get_u32_le().ok()?), rest.try_get_u8().ok()?);
        let nonce = rest.try_get_u128_le().ok()?;
        let content = match rest.try_get_u8().ok()? {
            kind @ (0 | 1) => Content::Query { is_mutual: kind == 1 },
            2 => Content::Answer(take_introduction(rest)?),
            _ => return None,
        };
        Some(Self { from, link, nonce, content })
    }
}

fn put_text(out: &mut Vec<u8>, text: &str) {
    out.put_u16_le(text.len() as u16);
    out.put_slice(text.as_bytes());
}

fn take_text<'a>(rest: &mut &'a [u8]) -> Option<&'a str> {
    let length = rest.try_get_u16_le().ok()?;
    str::from_utf8(rest.split_off(..usize::from(length))?).ok()
}

fn take_ids(rest: &mut &[u8]) -> Option<BTreeSet<NodeId>> {
    (0..rest.try_get_u8().ok()?).map(|_| rest.try_get_u32_le().ok().map(NodeId)).collect()
}

fn take_introduction(rest: &mut &[u8]) -> Option<Introduction> {
    let flags = rest.try_get_u8().ok()?;
    Some(Introduction {
        name: take_text(rest)?.to_owned(),
        addresses: (0..rest.try_get_u8().ok()?).map(|_| take_text(rest)?.parse().ok()).collect::<Option<_>>()?,
        members: take_ids(rest)?,
        voters: take_ids(rest)?,
        is_provisional: flags & 1 != 0,
        is_joining: flags & 2 != 0,
        namespace: if flags & 4 != 0 { take_text(rest)?.to_owned() } else { String::new() },
        cluster: if flags & 4 != 0 { take_text(rest)?.to_owned() } else { String::new() },
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::net::IpAddr;

    proptest! {
        #![proptest_config(testkit::seeded_cases!(32))]

        #[test]
        fn only_a_whole_message_decodes(
            texts: [String; 3], at: (IpAddr, u16), ids: [BTreeSet<u32>; 2], flags: [bool; 4]
        ) {
            let [members, voters] = ids.map(|ids| ids.into_iter().map(NodeId).collect());
            let [is_provisional, is_joining, is_mutual, is_identified] = flags;
            let ([name, identity @ ..], addresses) = (texts, vec![at.into()]);
            let [namespace, cluster] = if is_identified { identity } else { Default::default() };
            let own = Introduction { name, addresses, members, voters, is_provisional, is_joining, namespace, cluster };
            for content in [Content::Query { is_mutual }, Content::Answer(own)] {
                let message = Message { from: NodeId(7), link: 1, nonce: u128::MAX - 1, content };
                let bytes = message.encode();
                prop_assert_eq!(Message::decode(&bytes), Some(message));
                prop_assert!((0..bytes.len()).all(|end| Message::decode(&bytes[..end]).is_none()));
            }
        }
    }
}
