//! Metronome's native encryption [LK-25]: authenticated, with a new key for each boot of each sender. It is selected by
//! `crypto_model: metronome`. Corosync drops these packets.
//!
//! ```text
//!  0  "Mt"   2  version   3  kind   4  sender (u16)   6  receiver (u16, 0 = all)   8  link
//!  9  newest version that the sender reads
//! 10  zero (2 bytes)   12  name of the key (u32)   16  boot (u64)   24  number (u64)   32  the sealed packet, tag last
//! ```
//!
//! Numbers are big endian. The first 32 bytes are authenticated with the rest. The key of a packet follows from the key
//! file, the cluster's name, the sender and its boot by HKDF-SHA-256; the nonce is the link and the number.
//!
//! | version | used for | sealed with |
//! | --- | --- | --- |
//! | 1 | initial packets | ChaCha20-Poly1305 (RFC 8439) |
//! | 2 | all other packets | AES-256-GCM-SIV (RFC 8452) |
//!
//! A machine restored from a snapshot repeats its packet numbers and random values. In version 1 that is nonce reuse,
//! which breaks confidentiality and authenticity (RFC 8439, section 4). In version 2 an eavesdropper learns only
//! whether two packets are equal (RFC 8452, section 9). So version 1 is used only for
//! [initial packets](Secret::seal_initial), whose key depends on their content.

use bytes::{BufMut, Bytes};
use chacha20poly1305::aead::{Aead, Payload};
use chacha20poly1305::{ChaCha20Poly1305, KeyInit, Nonce};
use hkdf::Hkdf;
use sha2::{Digest, Sha256, Sha512};
use std::collections::BTreeMap;

use super::Siv;
use super::crypto::{KEY_LENGTH, KeyTooShort, Refused};
use crate::wire::NodeId;

const MAGIC: [u8; 2] = *b"Mt";
/// The version of initial packets.
pub(super) const OLDEST: u8 = 1;
/// The newest version that this release reads.
pub(super) const NEWEST: u8 = 2;
/// Bytes in front of the sealed packet.
pub(super) const PREFIX: usize = 32;
/// Bytes behind it.
pub(super) const TAG: usize = 16;
/// Bytes of a challenge.
pub(super) const CHALLENGE: usize = 16;

/// What is sealed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Kind {
    /// A packet of the links.
    Packet = 0,
    /// Asks the receiver to prove that its boot is current.
    Challenge = 1,
    /// Echoes the random value of a challenge.
    Answer = 2,
}

/// The unencrypted part of a packet, which is authenticated together with the rest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Envelope {
    /// How the packet is sealed.
    pub(super) version: u8,
    /// The newest version that the sender reads.
    pub(super) reads: u8,
    pub(super) kind: Kind,
    pub(super) from: NodeId,
    /// The receiver; 0 means all nodes.
    pub(super) to: NodeId,
    pub(super) link: u8,
    /// The boot id: a random number that identifies the sender's incarnation.
    pub(super) boot: u64,
    /// Counts the sender's packets on this link, from 1.
    pub(super) number: u64,
}

impl Envelope {
    fn encode(&self, key_name: u32) -> [u8; PREFIX] {
        let mut out = [0; PREFIX];
        let mut rest = &mut out[..];
        rest.put_slice(&MAGIC);
        rest.put_slice(&[self.version, self.kind as u8]);
        rest.put_u16(self.from.0 as u16);
        rest.put_u16(self.to.0 as u16);
        rest.put_slice(&[self.link, self.reads, 0, 0]);
        rest.put_u32(key_name);
        rest.put_u64(self.boot);
        rest.put_u64(self.number);
        out
    }

    /// Reads the envelope and the name of the key; `None` if the prefix is not valid.
    fn decode(prefix: &[u8; PREFIX]) -> Option<(Envelope, u32)> {
        let version = prefix[2];
        if prefix[..2] != MAGIC || !(OLDEST..=NEWEST).contains(&version) {
            return None;
        }
        let kind = match prefix[3] {
            0 => Kind::Packet,
            1 => Kind::Challenge,
            2 => Kind::Answer,
            _ => return None,
        };
        let two = |at: usize| NodeId(u16::from_be_bytes([prefix[at], prefix[at + 1]]).into());
        let eight = |at: usize| prefix[at..at + 8].iter().fold(0, |n, b| n << 8 | u64::from(*b));
        let key_name = eight(8) as u32;
        let (reads, from, to, link) = (prefix[9].max(OLDEST), two(4), two(6), prefix[8]);
        Some((Envelope { version, reads, kind, from, to, link, boot: eight(16), number: eight(24) }, key_name))
    }

    fn nonce(&self) -> Nonce {
        let mut nonce = [0; 12];
        nonce[0] = self.link;
        nonce[4..].copy_from_slice(&self.number.to_be_bytes());
        nonce.into()
    }
}

/// The cipher of a version, with its key. GCM-SIV still derives and expands a further key for each nonce (RFC 8452,
/// section 4).
#[derive(Clone)]
enum Key {
    ChaCha(ChaCha20Poly1305),
    Siv(Box<Siv>),
}

/// The key of each sender's last authentic packet, so that it need not be derived and expanded again.
#[derive(Clone, Default)]
pub(super) struct Keys(BTreeMap<NodeId, ((u32, u8, u64), Key)>);

impl std::fmt::Debug for Keys {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

impl Keys {
    /// Seals or opens a packet with its key.
    fn apply(
        &mut self,
        secret: &Secret,
        envelope: &Envelope,
        with: impl Fn(&Key) -> Option<Vec<u8>>,
    ) -> Option<Vec<u8>> {
        let id = (secret.name, envelope.version, envelope.boot);
        if let Some((_, key)) = self.0.get(&envelope.from).filter(|(cached, _)| *cached == id) {
            return with(key);
        }
        let key = secret.packets_key(envelope);
        let key = match envelope.version {
            OLDEST => Key::ChaCha(ChaCha20Poly1305::new(&key.into())),
            _ => Key::Siv(Box::new(Siv::new(&key))),
        };
        let bytes = with(&key)?;
        // Cache only after authentication, so that forged headers can neither evict keys nor grow the map.
        self.0.insert(envelope.from, (id, key));
        Some(bytes)
    }
}

/// The key file for this mode. It is only used to derive 256-bit keys.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret {
    root: [u8; 32],
    name: u32,
}

impl std::fmt::Debug for Secret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Secret").field("name", &format_args!("{:08x}", self.name)).finish_non_exhaustive()
    }
}

impl Secret {
    /// A shorter secret of a program can be guessed.
    pub const MIN_LEN: usize = 16;

    /// Expands the secret of a program to an inline `key` of the length that [`new`](Self::new) requires.
    pub fn expand(secret: &[u8]) -> String {
        Sha512::digest(secret).iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// The key file's bytes, for one cluster. Clusters with the same file but another name cannot read each other's
    /// packets.
    ///
    /// # Errors
    /// If there are fewer than 128 bytes.
    pub fn new(cluster: &str, key: &[u8]) -> Result<Self, KeyTooShort> {
        if key.len() < *KEY_LENGTH.start() {
            return Err(KeyTooShort { bits: key.len() * 8 });
        }
        let key = &key[..key.len().min(*KEY_LENGTH.end())];
        let salt = [b"metronome links 1 ", cluster.as_bytes()].concat();
        let (root, _) = Hkdf::<Sha256>::extract(Some(&salt), key);
        let mut secret = Secret { root: root.into(), name: 0 };
        let name = secret.derive(b"name");
        secret.name = u32::from_be_bytes([name[0], name[1], name[2], name[3]]);
        Ok(secret)
    }

    /// The key's name, which packets carry. It reveals nothing about the key.
    pub(super) fn name(&self) -> u32 {
        self.name
    }

    fn derive(&self, info: &[u8]) -> [u8; 32] {
        let mut key = [0; 32];
        // Both lengths are those of the hash, so this cannot fail.
        if let Ok(hkdf) = Hkdf::<Sha256>::from_prk(&self.root) {
            let _ = hkdf.expand(info, &mut key);
        }
        key
    }

    /// The key of one sender's packets in one boot.
    fn packets_key(&self, envelope: &Envelope) -> [u8; 32] {
        // Each version has its own cipher, and one key must not serve two. Sender and boot are part of the derivation
        // because the nonce holds only the link and the packet number, which repeat across senders and boots.
        let purpose = if envelope.version == OLDEST { &b"packets"[..] } else { b"packets 2" };
        self.derive(&[purpose, &envelope.from.0.to_be_bytes(), &envelope.boot.to_be_bytes()].concat())
    }

    /// Seals a packet for a host that has not been heard. It uses the oldest version and a boot id derived from the
    /// content, so that no nonce is reused with different plaintexts. The receiver responds with a challenge.
    pub(super) fn seal_initial(&self, envelope: &Envelope, clear: &[u8]) -> Bytes {
        let envelope = &Envelope { version: OLDEST, ..*envelope };
        let content = self.derive(&[&b"greeting"[..], &envelope.encode(self.name), clear].concat());
        let boot = content.iter().take(8).fold(0, |n, b| n << 8 | u64::from(*b));
        self.seal(&mut Keys::default(), &Envelope { boot, number: 1, ..*envelope }, clear)
    }

    /// Seals a clear packet. In the oldest version the envelope's number must not repeat on its link in this boot.
    pub(super) fn seal(&self, keys: &mut Keys, envelope: &Envelope, clear: &[u8]) -> Bytes {
        let (prefix, nonce) = (envelope.encode(self.name), envelope.nonce());
        let sealed = keys.apply(self, envelope, |key| match key {
            Key::ChaCha(key) => key.encrypt(&nonce, Payload { msg: clear, aad: &prefix }).ok(),
            Key::Siv(key) => key.seal(nonce.into(), &prefix, clear),
        });
        // This only fails for packets of 64 GiB.
        [&prefix[..], &sealed.unwrap_or_default()].concat().into()
    }

    /// Checks and decrypts a packet. Does not check whether it was received before, or whether its sender may send it.
    pub(super) fn open(&self, keys: &mut Keys, datagram: &[u8]) -> Result<(Envelope, Bytes), Refused> {
        let (prefix, sealed) = datagram.split_first_chunk::<PREFIX>().ok_or(Refused::OtherKey)?;
        let (envelope, name) = Envelope::decode(prefix).ok_or(Refused::OtherKey)?;
        if name != self.name {
            return Err(Refused::OtherKey);
        }
        let clear = keys.apply(self, &envelope, |key| match key {
            Key::ChaCha(key) => key.decrypt(&envelope.nonce(), Payload { msg: sealed, aad: prefix }).ok(),
            Key::Siv(key) => key.open(envelope.nonce().into(), prefix, sealed),
        });
        Ok((envelope, clear.ok_or(Refused::Altered)?.into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn secret(cluster: &str, byte: u8) -> Secret {
        Secret::new(cluster, &[byte; 128]).unwrap()
    }

    fn envelope() -> Envelope {
        let boot = 0x0123_4567_89ab_cdef;
        let (version, reads) = (NEWEST, NEWEST);
        Envelope { version, reads, kind: Kind::Packet, from: NodeId(3), to: NodeId(0), link: 1, boot, number: 7 }
    }

    #[test]
    fn the_prefix_is_what_the_table_says() {
        let sealed = secret("c", 1).seal(&mut Keys::default(), &envelope(), b"clear");
        let text: String = sealed[..PREFIX].iter().map(|b| format!("{b:02x}")).collect();
        let name = format!("{:08x}", secret("c", 1).name);
        assert_eq!(text, format!("4d7402000003000001020000{name}0123456789abcdef0000000000000007"));
        assert_eq!(sealed.len(), PREFIX + 5 + TAG);
    }

    #[test]
    fn another_file_or_cluster_is_another_key() {
        let sealed = secret("c", 1).seal(&mut Keys::default(), &envelope(), b"clear");
        assert_eq!(secret("c", 2).open(&mut Keys::default(), &sealed), Err(Refused::OtherKey));
        assert_eq!(secret("d", 1).open(&mut Keys::default(), &sealed), Err(Refused::OtherKey));
        assert!(Secret::new("c", &[1; 127]).is_err());
    }

    /// A recorded packet of version 1: the clear packet "clear" with the number 7, and the key of
    /// [`secret`]`("c", 1)`.
    #[test]
    fn the_oldest_version_stays_as_it_was() {
        let written = "4d7401000003000001000000a0bc9ebe0123456789abcdef0000000000000007\
                       8400e072f1acf5c8a71fe72c47989c33b240d0ef26";
        let byte = |at| u8::from_str_radix(&written[at..at + 2], 16).unwrap();
        let sealed: Vec<u8> = (0..written.len()).step_by(2).map(byte).collect();
        let old = Envelope { version: OLDEST, reads: OLDEST, ..envelope() };
        assert_eq!(secret("c", 1).open(&mut Keys::default(), &sealed), Ok((old, Bytes::from_static(b"clear"))));
        assert_eq!(secret("c", 1).seal(&mut Keys::default(), &Envelope { reads: 0, ..old }, b"clear"), sealed);
    }

    /// A nonce is reused only after a snapshot rollback, and then reveals nothing about the plaintexts.
    #[test]
    fn a_nonce_that_repeats_tells_nothing() {
        let seal = |clear: &[u8]| secret("c", 1).seal(&mut Keys::default(), &envelope(), clear).slice(PREFIX..);
        let (one, other) = (
            seal(b"a long content that begins alike and ends here"),
            seal(b"a long content that begins alike and ends there"),
        );
        assert!(one[..16] != other[..16]);
        let seal_initial = |clear: &[u8]| secret("c", 1).seal_initial(&envelope(), clear);
        assert_eq!(seal_initial(b"hello"), seal_initial(b"hello"));
        assert!(seal_initial(b"hello")[16..24] != seal_initial(b"hellO")[16..24], "another start, so another key");
    }

    /// The ciphertext differs for each boot, link and packet number.
    #[test]
    fn nothing_repeats() {
        let secret = secret("c", 1);
        let one = envelope();
        let clear = [0; 64];
        let texts: Vec<Bytes> = [
            one,
            Envelope { boot: 1, ..one },
            Envelope { link: 0, ..one },
            Envelope { number: 8, ..one },
            Envelope { from: NodeId(4), ..one },
            Envelope { version: OLDEST, ..one },
        ]
        .iter()
        .map(|e| secret.seal(&mut Keys::default(), e, &clear).slice(PREFIX..))
        .collect();
        for (n, text) in texts.iter().enumerate() {
            assert!(texts[..n].iter().all(|other| other[..16] != text[..16]));
        }
    }

    #[test]
    fn cached_keys_give_the_same_packets() {
        let (mut sender, mut receiver) = (Keys::default(), Keys::default());
        for (key, version, boot) in [(1, 1, 1), (1, 1, 1), (1, 2, 1), (1, 2, 1), (1, 2, 2), (2, 2, 2)] {
            let (secret, envelope) = (secret("c", key), Envelope { version, boot, ..envelope() });
            let sealed = secret.seal(&mut sender, &envelope, b"clear");
            assert_eq!(sealed, secret.seal(&mut Keys::default(), &envelope, b"clear"));
            assert_eq!(secret.open(&mut receiver, &sealed), Ok((envelope, "clear".into())));
        }
    }

    proptest! {
        #![proptest_config(testkit::seeded_cases!(256))]

        #[test]
        fn what_is_sealed_opens_and_what_is_altered_does_not(
            clear in proptest::collection::vec(any::<u8>(), 0..300),
            (version, from, to, link, boot, number) in
                (OLDEST..=NEWEST, 1u32..=0xffff, 0u32..=0xffff, 0u8..8, any::<u64>(), any::<u64>()),
            (at, change) in (any::<proptest::sample::Index>(), 1u8..),
        ) {
            let secret = secret("c", 1);
            let (from, to, reads) = (NodeId(from), NodeId(to), version);
            let envelope = Envelope { version, reads, kind: Kind::Answer, from, to, link, boot, number };
            let sealed = secret.seal(&mut Keys::default(), &envelope, &clear);
            prop_assert_eq!(secret.open(&mut Keys::default(), &sealed), Ok((envelope, clear.into())));
            let mut altered = sealed.to_vec();
            let at = at.index(altered.len());
            altered[at] ^= change;
            prop_assert!(secret.open(&mut Keys::default(), &altered).is_err());
            prop_assert!(secret.open(&mut Keys::default(), &sealed[..at]).is_err());
        }

        #[test]
        fn anything_is_refused(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            prop_assert!(secret("c", 1).open(&mut Keys::default(), &bytes).is_err());
            let mut named = envelope().encode(secret("c", 1).name).to_vec();
            named.extend(bytes);
            prop_assert_eq!(secret("c", 1).open(&mut Keys::default(), &named), Err(Refused::Altered));
        }
    }
}
