//! A node list, and its wire format.
//!
//! A member appends an advertisement to its joins and merge detects. Corosync ignores it
//! [TM-4.3] [TM-4.4]:
//!
//! ```text
//! format 1   asks (u8)   token timeout in use, configured (u32, ms)   digest of its nodes (XXH3, 128 bits)
//! reached: count (u8), ids (u32)   members of its ring: count (u8), ids (u32)
//! nodes, if it was asked: count (u8), each: id (u32), name (u8 length, UTF-8), links (u8),
//!     each: number (u8), port (u16), 4 or 6 (u8), address
//! length of all this (u16)   "mtl"
//! ```
//!
//! Integers are little endian. A later format has another first byte. An advertisement of unknown format counts as
//! absent.
//!
//! Equal lists have equal digests, and the list itself is sent only on request (`asks` is 1). These requests and
//! responses are not passed to the ring.

use crate::config::Config;
use crate::wire::NodeId;
use bytes::{Buf, BufMut, Bytes, TryGetError};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use twox_hash::XxHash3_128;

/// The format that is written, and the newest that is read.
const FORMAT: u8 = 1;
const MARK: &[u8] = b"mtl";
/// Longer lists are not encoded: joins of large clusters are many, and long already.
const LONGEST: usize = 64;

/// A node as a member lists it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Listed {
    /// The node's name.
    pub name: String,
    /// The node's addresses, by link.
    pub addresses: BTreeMap<u8, SocketAddr>,
}

/// What a member was configured with, as far as all members must have the same.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct NodeList {
    /// The nodes.
    pub nodes: BTreeMap<NodeId, Listed>,
    /// How long the ring may be silent: the token timeout.
    pub token: Duration,
    /// `totem.address_translation`: other members list other addresses on purpose. This is not sent to them.
    pub address_translation: bool,
}

impl NodeList {
    /// The list of a configuration. `ports` are those that differ from the link's, by node and link.
    pub fn of(config: &Config, ports: &BTreeMap<(NodeId, u8), u16>) -> Self {
        let port = |id, link| {
            let usual = config.links.iter().find(|known| known.number == link).map_or(0, |known| known.port);
            ports.get(&(id, link)).copied().unwrap_or(usual)
        };
        let listed = |node: &crate::config::Node| {
            let id = NodeId(node.id);
            let addresses = node.addresses.iter().map(|(link, ip)| (*link, SocketAddr::new(*ip, port(id, *link))));
            let name = node.name.clone().unwrap_or_else(|| format!("node {id}"));
            (id, Listed { name, addresses: addresses.collect() })
        };
        // A file that names only a multicast group has no list.
        let nodes = config.nodes.iter().filter(|_| !config.implicit_nodes).map(listed).collect();
        let address_translation = config.map.get_str("totem.address_translation") == Some("yes");
        Self { nodes, token: config.totem.timers.token, address_translation }
    }
}

/// The nodes of a list.
pub(super) type Nodes = BTreeMap<NodeId, Listed>;

/// This member's list, and its encoding.
#[derive(Clone, Debug)]
pub(super) struct Own {
    pub(super) list: NodeList,
    pub(super) encoded: Bytes,
    pub(super) digest: u128,
}

impl Own {
    pub(super) fn new(list: NodeList) -> Self {
        let mut own = Self { list, encoded: Bytes::new(), digest: 0 };
        own.encoded = own.encode().into();
        own.digest = XxHash3_128::oneshot(&own.encoded);
        own
    }

    fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(40 * self.list.nodes.len());
        out.put_u8(self.list.nodes.len() as u8);
        for (id, listed) in &self.list.nodes {
            out.put_u32_le(id.0);
            // They fit into 255 bytes.
            let name: String = listed.name.chars().take(63).collect();
            out.put_u8(name.len() as u8);
            out.put_slice(name.as_bytes());
            // Links have the numbers 0 to 7.
            out.put_u8(listed.addresses.len() as u8);
            for (link, address) in &listed.addresses {
                out.put_u8(*link);
                out.put_u16_le(address.port());
                match address.ip() {
                    IpAddr::V4(ip) => {
                        out.put_u8(4);
                        out.put_slice(&ip.octets());
                    }
                    IpAddr::V6(ip) => {
                        out.put_u8(6);
                        out.put_slice(&ip.octets());
                    }
                }
            }
        }
        out
    }
}

/// What a member appends to its joins and merge detects.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Advertisement {
    /// Whether it wants to know the receiver's list.
    pub(super) asks: bool,
    /// The token timeout in use, and the one that was configured.
    pub(super) token: Duration,
    pub(super) configured: Duration,
    /// The digest of its nodes.
    pub(super) digest: u128,
    pub(super) reached: Vec<NodeId>,
    pub(super) ring: Vec<NodeId>,
    /// Its encoded nodes; empty unless requested.
    pub(super) encoded: Bytes,
}

impl Advertisement {
    /// The datagram with this advertisement appended.
    pub(super) fn behind(&self, datagram: &Bytes) -> Bytes {
        let ids = 4 * (self.reached.len() + self.ring.len());
        let mut out = Vec::with_capacity(datagram.len() + 64 + ids + self.encoded.len());
        out.extend_from_slice(datagram);
        out.put_u8(FORMAT);
        out.put_u8(self.asks.into());
        for timeout in [self.token, self.configured] {
            out.put_u32_le(u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX));
        }
        out.put_u128_le(self.digest);
        for ids in [&self.reached, &self.ring] {
            out.put_u8(ids.len() as u8);
            ids.iter().for_each(|id| out.put_u32_le(id.0));
        }
        out.put_slice(&self.encoded);
        out.put_u16_le((out.len() - datagram.len()) as u16);
        out.put_slice(MARK);
        out.into()
    }

    /// Whether it is too long to send, with a list of this many nodes.
    pub(super) fn is_long(&self, nodes: usize) -> bool {
        nodes.max(self.reached.len()).max(self.ring.len()) > LONGEST
    }

    /// The advertisement at the end of a datagram; `None` if it is absent or unreadable.
    pub(super) fn of(datagram: &[u8]) -> Option<Self> {
        let (rest, length) = datagram.strip_suffix(MARK)?.split_last_chunk()?;
        let start = rest.len().checked_sub(u16::from_le_bytes(*length).into())?;
        Self::read(&rest[start..]).ok().flatten()
    }

    fn read(mut from: &[u8]) -> Result<Option<Self>, TryGetError> {
        if from.try_get_u8()? != FORMAT {
            return Ok(None);
        }
        let mut advert = Self { asks: from.try_get_u8()? == 1, ..Self::default() };
        advert.token = Duration::from_millis(from.try_get_u32_le()?.into());
        advert.configured = Duration::from_millis(from.try_get_u32_le()?.into());
        advert.digest = from.try_get_u128_le()?;
        for ids in [&mut advert.reached, &mut advert.ring] {
            let requested = 4 * usize::from(from.try_get_u8()?);
            let (listed, rest) =
                from.split_at_checked(requested).ok_or(TryGetError { requested, available: from.len() })?;
            ids.extend(listed.as_chunks().0.iter().map(|id| NodeId(u32::from_le_bytes(*id))));
            from = rest;
        }
        advert.encoded = Bytes::copy_from_slice(from);
        Ok(Some(advert))
    }

    /// Its nodes; `None` if they are absent, or do not match the digest.
    pub(super) fn nodes(&self) -> Option<Nodes> {
        (XxHash3_128::oneshot(&self.encoded) == self.digest).then(|| Self::read_nodes(&self.encoded).ok()).flatten()
    }

    fn read_nodes(mut from: &[u8]) -> Result<Nodes, TryGetError> {
        let mut nodes = Nodes::new();
        for _ in 0..from.try_get_u8()? {
            let id = NodeId(from.try_get_u32_le()?);
            let mut name = vec![0; from.try_get_u8()?.into()];
            from.try_copy_to_slice(&mut name)?;
            let mut listed = Listed { name: String::from_utf8_lossy(&name).into_owned(), ..Listed::default() };
            for _ in 0..from.try_get_u8()? {
                let (link, port) = (from.try_get_u8()?, from.try_get_u16_le()?);
                let ip = if from.try_get_u8()? == 4 {
                    let mut octets = [0; 4];
                    from.try_copy_to_slice(&mut octets)?;
                    IpAddr::from(octets)
                } else {
                    let mut octets = [0; 16];
                    from.try_copy_to_slice(&mut octets)?;
                    IpAddr::from(octets)
                };
                listed.addresses.insert(link, SocketAddr::new(ip, port));
            }
            nodes.insert(id, listed);
        }
        Ok(nodes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::{Body, Datagram, Join, MergeDetect, RingId};

    fn advert() -> Advertisement {
        let listed = |name: &str, at: &str| Listed {
            name: name.to_owned(),
            addresses: [(0, at.parse().unwrap()), (1, "[fd00::1]:5406".parse().unwrap())].into(),
        };
        let nodes = [(NodeId(1), listed("n1", "10.0.0.1:5405")), (NodeId(70_000), listed("ü", "10.0.0.2:1"))];
        let own = Own::new(NodeList { nodes: nodes.into(), token: Duration::from_millis(500), ..NodeList::default() });
        let (token, configured) = (Duration::from_secs(1), own.list.token);
        let (reached, ring) = (vec![NodeId(70_000)], vec![NodeId(1)]);
        let advert =
            Advertisement { asks: true, token, configured, digest: own.digest, reached, ring, encoded: own.encoded };
        assert_eq!(advert.nodes(), Some(own.list.nodes));
        advert
    }

    #[test]
    fn what_stands_behind_a_message_changes_nothing_for_those_who_do_not_know_it() {
        let merge = MergeDetect { system_from: NodeId(1), ring: RingId::new(NodeId(1), 8) };
        let join = Join { system_from: NodeId(1), ring_seq: 8, proc: vec![NodeId(1)], failed: vec![], width: 16 };
        for body in [Body::MergeDetect(merge), Body::Join(join.clone()), Body::Join(Join { width: 0, ..join })] {
            let plain = Datagram::new(NodeId(1), body).encode();
            let datagram = advert().behind(&plain);
            assert_eq!(Datagram::decode(datagram.clone()).unwrap(), Datagram::decode(plain.clone()).unwrap());
            assert_eq!((Advertisement::of(&datagram), Advertisement::of(&plain)), (Some(advert()), None));
        }
    }

    #[test]
    fn damaged_advertisements_are_ignored_or_read_as_others() {
        let datagram = advert().behind(&Bytes::new());
        (0..datagram.len()).for_each(|end| assert_eq!(Advertisement::of(&datagram[..end]), None));
        for bit in 0..datagram.len() * 8 {
            let mut damaged = datagram.to_vec();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(
                Advertisement::of(&damaged)
                    .is_none_or(|read| read.nodes().is_none_or(|nodes| Some(nodes) == advert().nodes()))
            );
        }
    }

    #[test]
    fn long_lists_are_not_told() {
        assert!(advert().is_long(65) && !advert().is_long(64));
    }
}
