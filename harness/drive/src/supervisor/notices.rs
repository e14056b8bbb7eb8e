//! A supervisor's [`Notice`] as a datagram to the ring's ports, which firewalls let through with every transport.
//!
//! It consists of [`PREFIX`], the notice in postcard, and an HMAC-SHA256 of that. The key is derived from the cluster's
//! name and key.

use crate::ring::RingError;
use crate::{keys, transport};
use harness_node::supervisor::Notice;
use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
use sha2::Sha256;
use std::net::{SocketAddr, UdpSocket};
use totem_core::config::Config;

/// Its last byte is the number of the format.
pub(crate) const PREFIX: &[u8] = b"metronome guardian\x01";
/// Longer datagrams are no notices.
const LONGEST: usize = 1232;

/// Where notices go, and their key.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Peers {
    key: [u8; 32],
    /// This machine's address on each link, and those of all nodes.
    links: Vec<(SocketAddr, Vec<SocketAddr>)>,
}

fn mac(key: &[u8], text: &[u8]) -> Hmac<Sha256> {
    <Hmac<Sha256> as KeyInit>::new_from_slice(key).expect("HMAC takes keys of any length").chain_update(text)
}

fn derive(key: &[u8], cluster: &str) -> [u8; 32] {
    mac(key, PREFIX).chain_update(cluster).finalize().into_bytes().into()
}

impl Peers {
    /// Reads the key file.
    pub(crate) fn of(config: &Config) -> Result<Peers, RingError> {
        let name = config.totem.cluster_name.as_deref().unwrap_or_default();
        let key = derive(&keys::key(config)?.unwrap_or_default(), name);
        let mut links = Vec::new();
        for link in &config.links {
            let listed = config.nodes.iter().filter_map(|node| node.addresses.get(&link.number).copied());
            let all = listed.chain(link.multicast.filter(|_| config.implicit_nodes));
            links.push((transport::source(config, link)?, all.map(|ip| SocketAddr::new(ip, link.port)).collect()));
        }
        Ok(Peers { key, links })
    }

    /// Errors count as lost datagrams: a notice is repeated.
    pub(super) fn send(&self, notice: &Notice) {
        let Ok(body) = postcard::to_vec(notice) else { return };
        let datagram = [PREFIX, &body, &mac(&self.key, &body).finalize().into_bytes()].concat();
        for (own, all) in &self.links {
            let Ok(socket) = UdpSocket::bind(own) else { continue };
            let _ = socket.set_nonblocking(true).and_then(|()| socket.set_broadcast(true));
            all.iter().for_each(|to| _ = socket.send_to(&datagram, to));
        }
    }

    /// The notice in a datagram of this cluster.
    pub(crate) fn open(&self, datagram: &[u8]) -> Option<Notice> {
        let (body, tag) =
            datagram.strip_prefix(PREFIX).filter(|_| datagram.len() <= LONGEST)?.split_last_chunk::<32>()?;
        mac(&self.key, body).verify_slice(tag).ok()?;
        postcard::from_bytes(body).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unchanged_notice_of_this_cluster_is_accepted() {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        let links = vec![("127.0.0.1:0".parse().unwrap(), vec![socket.local_addr().unwrap()])];
        let peers = Peers { key: derive(b"secret", "lab"), links };
        let notice = r#"{"node":3,"sender":7,"sequence":1,"busy":false,"resources":[42]}"#;
        let notice: Notice = serde_json::from_str(notice).unwrap();
        peers.send(&notice);
        let mut buffer = [0; LONGEST];
        let length = socket.recv(&mut buffer).unwrap();
        // Format 1, byte for byte.
        let tag = buffer[..length].strip_prefix(b"metronome guardian\x01\x03\x07\x01\x00\x01\x01\x2a").unwrap();
        let tag: Vec<String> = tag.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(tag.concat(), "193dee2786ebf64dd4ec27f27387d982fd7802134d4a545d3a83c2423fc60647");
        assert_eq!(peers.open(&buffer[..length]), Some(notice));
        assert_eq!(Peers { key: [2; 32], ..peers.clone() }.open(&buffer[..length]), None);
        for place in 0..length {
            let mut changed = buffer;
            changed[place] ^= 1;
            assert_eq!((peers.open(&changed[..length]), peers.open(&buffer[..place])), (None, None));
        }
    }
}
