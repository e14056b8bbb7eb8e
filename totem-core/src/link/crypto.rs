//! Encryption and signature of packets as in Corosync [LK-13], and the two slots for changing keys while the ring runs
//! [LK-14].

use aes::cipher::block_padding::Pkcs7;
use aes::cipher::consts::U16;
use aes::cipher::{BlockCipherDecrypt, BlockCipherEncrypt, BlockModeDecrypt, BlockModeEncrypt, InnerIvInit};
use bytes::Bytes;
use hmac::{Hmac, KeyInit, Mac};
use smallvec::SmallVec;
use std::panic::RefUnwindSafe;
use std::sync::Arc;
use subtle::ConstantTimeEq;

use super::Siv;
use super::mtu::Overhead;
use super::sealed::{self, Envelope, Keys, Secret};
use crate::config::{Cipher, Crypto, Hash};

const SALT: usize = 16;
/// Shortest and longest key in bytes; a longer one is cut.
pub const KEY_LENGTH: std::ops::RangeInclusive<usize> = 128..=4096;

/// A key that is too short.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("Could only read {bits} bits of minimum 1024 bits")]
pub struct KeyTooShort {
    /// The number of bits.
    pub bits: usize,
}

/// A packet that no loaded key can decrypt. The reason is counted, but its sender is never told.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("Unable to decrypt packet")]
pub enum Refused {
    /// The packet names another key, or another kind of encryption.
    OtherKey,
    /// The packet was changed, or made with another key.
    Altered,
}

/// Algorithms and the bytes of the key file.
#[derive(Clone)]
pub struct Protection {
    crypto: Crypto,
    key: Bytes,
    cipher: Option<Arc<dyn Cbc>>,
    signer: Box<Signer>,
    /// Makes salts. Its key follows from the other one.
    salts: Box<Siv>,
}

impl PartialEq for Protection {
    fn eq(&self, other: &Self) -> bool {
        (self.crypto, &self.key) == (other.crypto, &other.key)
    }
}

impl Eq for Protection {}

impl std::fmt::Debug for Protection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Protection").field("crypto", &self.crypto).finish_non_exhaustive()
    }
}

/// AES in CBC mode, with an expanded key of any length. Both directions work in place.
trait Cbc: Send + Sync + RefUnwindSafe {
    /// Pads and encrypts the first `len` bytes. `buffer` has the padded length.
    fn encrypt(&self, salt: &[u8; SALT], buffer: &mut [u8], len: usize);

    /// Returns the length without padding.
    fn decrypt(&self, salt: &[u8; SALT], buffer: &mut [u8]) -> Option<usize>;
}

impl<C: BlockCipherEncrypt<BlockSize = U16> + BlockCipherDecrypt + Send + Sync + RefUnwindSafe> Cbc for C {
    fn encrypt(&self, salt: &[u8; SALT], buffer: &mut [u8], len: usize) {
        cbc::Encryptor::inner_iv_init(self, salt.into()).encrypt_padded::<Pkcs7>(buffer, len).expect("padding fits");
    }

    fn decrypt(&self, salt: &[u8; SALT], buffer: &mut [u8]) -> Option<usize> {
        cbc::Decryptor::inner_iv_init(self, salt.into()).decrypt_padded::<Pkcs7>(buffer).ok().map(<[u8]>::len)
    }
}

/// Expands the first bytes of the key file.
fn expand<C: Cbc + KeyInit + 'static>(key: &[u8]) -> Arc<dyn Cbc> {
    Arc::new(C::new_from_slice(&key[..C::key_size()]).expect("the slice has the key's size"))
}

/// A keyed HMAC. It is cached, because keying costs more than signing a token.
#[derive(Clone)]
enum Signer {
    None,
    Md5(Hmac<md5::Md5>),
    Sha1(Hmac<sha1::Sha1>),
    Sha256(Hmac<sha2::Sha256>),
    Sha384(Hmac<sha2::Sha384>),
    Sha512(Hmac<sha2::Sha512>),
}

impl Signer {
    fn new(hash: Hash, key: &[u8]) -> Signer {
        fn keyed<M: KeyInit>(key: &[u8]) -> M {
            M::new_from_slice(key).expect("HMAC takes keys of every length")
        }
        match hash {
            Hash::None => Signer::None,
            Hash::Md5 => Signer::Md5(keyed(key)),
            Hash::Sha1 => Signer::Sha1(keyed(key)),
            Hash::Sha256 => Signer::Sha256(keyed(key)),
            Hash::Sha384 => Signer::Sha384(keyed(key)),
            Hash::Sha512 => Signer::Sha512(keyed(key)),
        }
    }

    fn sign(&self, bytes: &[u8]) -> SmallVec<u8, 64> {
        fn with<M: Mac + Clone>(mac: &M, bytes: &[u8]) -> SmallVec<u8, 64> {
            SmallVec::from(&mac.clone().chain_update(bytes).finalize().into_bytes()[..])
        }
        match self {
            Signer::None => SmallVec::new(),
            Signer::Md5(mac) => with(mac, bytes),
            Signer::Sha1(mac) => with(mac, bytes),
            Signer::Sha256(mac) => with(mac, bytes),
            Signer::Sha384(mac) => with(mac, bytes),
            Signer::Sha512(mac) => with(mac, bytes),
        }
    }
}

impl Protection {
    /// The key file's bytes, used as they are: no key is derived from them.
    ///
    /// # Errors
    /// If there are fewer than 128.
    pub fn new(crypto: Crypto, key: Bytes) -> Result<Self, KeyTooShort> {
        if key.len() < *KEY_LENGTH.start() {
            return Err(KeyTooShort { bits: key.len() * 8 });
        }
        let len = key.len().min(*KEY_LENGTH.end());
        let key = key.slice(..len);
        let mut salts = [0; 32];
        salts.copy_from_slice(&Signer::new(Hash::Sha256, &key).sign(b"metronome salts"));
        let signer = Box::new(Signer::new(crypto.hash, &key));
        let cipher = match crypto.cipher {
            Cipher::None => None,
            Cipher::Aes128 => Some(expand::<aes::Aes128>(&key)),
            Cipher::Aes192 => Some(expand::<aes::Aes192>(&key)),
            Cipher::Aes256 => Some(expand::<aes::Aes256>(&key)),
        };
        Ok(Protection { crypto, key, cipher, signer, salts: Box::new(Siv::new(&salts)) })
    }

    /// The algorithms.
    pub fn crypto(&self) -> Crypto {
        self.crypto
    }

    /// Bytes of the signature.
    pub(super) fn hash_len(&self) -> usize {
        match self.crypto.hash {
            Hash::None => 0,
            Hash::Md5 => 16,
            Hash::Sha1 => 20,
            Hash::Sha256 => 32,
            Hash::Sha384 => 48,
            Hash::Sha512 => 64,
        }
    }

    /// Bytes of the salt, and of a block of the cipher.
    pub(super) fn salt_len(&self) -> usize {
        if self.crypto.cipher == Cipher::None { 0 } else { SALT }
    }

    /// Encrypts and signs a clear packet with a salt made from these random bytes and the packet. So a machine that is
    /// restored from a snapshot, whose random numbers repeat, gives two packets the same salt only if they are equal.
    pub fn seal_salted(&self, clear: &[u8], random: &[u8; SALT]) -> Bytes {
        let mut salt = [0; SALT];
        if self.crypto.cipher != Cipher::None
            && let Some(nonce) = random.first_chunk::<12>()
            // The tag is a pseudo-random function of both (RFC 8452, section 4). This only fails for packets of 64 GiB.
            && let Some(tag) = self.salts.seal(*nonce, clear, &[])
        {
            salt.copy_from_slice(&tag);
        }
        self.seal(clear, &salt)
    }

    /// Encrypts and signs a clear packet. The salt must not repeat: see [`seal_salted`](Self::seal_salted).
    pub fn seal(&self, clear: &[u8], salt: &[u8; SALT]) -> Bytes {
        let padded = (clear.len() + 1).next_multiple_of(SALT);
        let mut out = Vec::with_capacity(SALT + padded + self.hash_len());
        match &self.cipher {
            Some(cipher) => {
                out.extend_from_slice(salt);
                out.extend_from_slice(clear);
                out.resize(SALT + padded, 0);
                cipher.encrypt(salt, &mut out[SALT..], clear.len());
            }
            None => out.extend_from_slice(clear),
        }
        let signature = self.signer.sign(&out);
        out.extend_from_slice(&signature);
        out.into()
    }

    /// Checks the signature, then decrypts.
    ///
    /// # Errors
    /// The same error for every fault.
    pub fn open(&self, packet: &Bytes) -> Result<Bytes, Refused> {
        let signed = packet.len().checked_sub(self.hash_len()).filter(|n| *n > 0).ok_or(Refused::Altered)?;
        let signature = self.signer.sign(&packet[..signed]);
        if !bool::from(signature.ct_eq(&packet[signed..])) {
            return Err(Refused::Altered);
        }
        let Some(cipher) = &self.cipher else { return Ok(packet.slice(..signed)) };
        let (salt, text) = packet[..signed].split_first_chunk().filter(|_| signed > SALT).ok_or(Refused::Altered)?;
        let mut clear = text.to_vec();
        let length = cipher.decrypt(salt, &mut clear).ok_or(Refused::Altered)?;
        clear.truncate(length);
        Ok(clear.into())
    }
}

/// How packets are protected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Guard {
    /// Corosync's encryption.
    Corosync(Protection),
    /// Metronome's native encryption.
    Own(Secret),
}

impl From<Protection> for Guard {
    fn from(protection: Protection) -> Self {
        Guard::Corosync(protection)
    }
}

impl From<Secret> for Guard {
    fn from(secret: Secret) -> Self {
        Guard::Own(secret)
    }
}

impl Guard {
    /// The key's name, which only native encryption has.
    pub(super) fn name(&self) -> Option<u32> {
        match self {
            Guard::Corosync(_) => None,
            Guard::Own(secret) => Some(secret.name()),
        }
    }

    pub(super) fn overhead(&self) -> Overhead {
        match self {
            Guard::Corosync(p) => Overhead::new(p.salt_len() as u32, p.hash_len() as u32, p.salt_len() as u32),
            Guard::Own(_) => Overhead::new(sealed::PREFIX as u32, sealed::TAG as u32, 0),
        }
    }
}

/// A decrypted packet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Opened {
    /// Encrypted as in Corosync, or not at all. It could be a recording.
    Corosync(Bytes),
    /// Natively encrypted, with its authenticated sender and number.
    Native(Envelope, Bytes),
}

/// Two slots for keys. One is used for sending, and both are tried for received packets. Slot 0 means no encryption.
#[derive(Clone, Debug, Default)]
pub(super) struct Slots {
    loaded: [Option<Guard>; 2],
    in_use: usize,
    allow_clear: bool,
    keys: Keys,
}

impl Slots {
    pub(super) fn new(guard: Option<Guard>) -> Self {
        let (in_use, allow_clear) = if guard.is_some() { (1, false) } else { (0, true) };
        Slots { loaded: [guard, None], in_use, allow_clear, keys: Keys::default() }
    }

    /// What is in a slot.
    pub(super) fn loaded(&self, slot: usize) -> Option<&Guard> {
        slot.checked_sub(1).and_then(|slot| self.loaded[slot].as_ref())
    }

    /// The slot that sends.
    pub(super) fn in_use(&self) -> usize {
        self.in_use
    }

    pub(super) fn sending(&self) -> Option<&Guard> {
        self.loaded(self.in_use)
    }

    /// Seals a packet with native encryption, if that is in use.
    pub(super) fn seal_native(&mut self, envelope: &Envelope, clear: &[u8]) -> Option<Bytes> {
        match self.in_use.checked_sub(1).and_then(|slot| self.loaded[slot].as_ref()) {
            Some(Guard::Own(secret)) => Some(secret.seal(&mut self.keys, envelope, clear)),
            _ => None,
        }
    }

    /// The bytes that encryption adds to every packet.
    pub(super) fn overhead(&self) -> Overhead {
        self.sending().map_or(Overhead::new(0, 0, 0), Guard::overhead)
    }

    /// Loads new keys in addition to those in use. Packets with either are accepted from now on.
    pub(super) fn load(&mut self, guard: Option<Guard>) -> usize {
        let slot = if self.in_use == 1 { 2 } else { 1 };
        let on = guard.is_some();
        self.loaded[slot - 1] = guard;
        self.allow_clear |= !on;
        if on { slot } else { 0 }
    }

    pub(super) fn activate(&mut self, slot: usize) {
        if slot == 0 || self.loaded.get(slot - 1).is_some_and(Option::is_some) {
            self.in_use = slot;
        }
    }

    /// Forgets everything but what is in use.
    pub(super) fn clean_up(&mut self) {
        for slot in 1..=2 {
            if slot != self.in_use {
                self.loaded[slot - 1] = None;
            }
        }
        self.allow_clear = self.in_use == 0;
        self.keys = Keys::default();
    }

    /// Decrypts a packet. Returns the slot that was used as well.
    pub(super) fn open(&mut self, packet: &Bytes) -> Result<(Opened, usize), Refused> {
        let first = self.in_use.checked_sub(1);
        let order = first.into_iter().chain((0..2).filter(|slot| Some(*slot) != first));
        let mut refused = Refused::OtherKey;
        for (slot, guard) in order.filter_map(|slot| Some((slot + 1, self.loaded[slot].as_ref()?))) {
            let opened = match guard {
                Guard::Corosync(protection) => protection.open(packet).map(Opened::Corosync),
                Guard::Own(secret) => {
                    secret.open(&mut self.keys, packet).map(|(envelope, clear)| Opened::Native(envelope, clear))
                }
            };
            match opened {
                Ok(opened) => return Ok((opened, slot)),
                // If one of the keys is the one that the packet names, that error counts.
                Err(Refused::Altered) => refused = Refused::Altered,
                Err(Refused::OtherKey) => {}
            }
        }
        if self.allow_clear { Ok((Opened::Corosync(packet.clone()), 0)) } else { Err(refused) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_blocks_with_their_padding_open() {
        for cipher in [Cipher::Aes128, Cipher::Aes192, Cipher::Aes256] {
            let protection = Protection::new(Crypto { cipher, hash: Hash::Sha1 }, (0..128).collect()).unwrap();
            for length in (0..40).chain([1400]) {
                let clear: Vec<u8> = (b'a'..=b'z').cycle().take(length).collect();
                let packet = protection.seal(&clear, &[1; SALT]);
                assert_eq!(protection.open(&packet).unwrap(), clear);
                // Rightly signed, but without the last byte, or without the block that has the padding.
                for cut in [1, SALT] {
                    let text = &packet[..packet.len() - protection.hash_len() - cut];
                    let signed = [text, &protection.signer.sign(text)].concat();
                    assert_eq!(protection.open(&signed.into()), Err(Refused::Altered));
                }
            }
        }
    }

    /// The random numbers of a machine that was rolled back repeat.
    #[test]
    fn a_salt_repeats_only_with_the_packet() {
        let crypto = Crypto { cipher: Cipher::Aes256, hash: Hash::Sha256 };
        let protection = Protection::new(crypto, Bytes::from(vec![7; 128])).unwrap();
        let seal = |clear: &[u8], random: u8| protection.seal_salted(clear, &[random; SALT]);
        assert_eq!(seal(b"sixteen bytes, and one", 1), seal(b"sixteen bytes, and one", 1));
        for other in [seal(b"sixteen bytes, and two", 1), seal(b"sixteen bytes, and one", 2)] {
            assert!(
                seal(b"sixteen bytes, and one", 1)[..2 * SALT]
                    .chunks(SALT)
                    .zip(other.chunks(SALT))
                    .all(|(a, b)| a != b)
            );
            assert!(protection.open(&other).is_ok());
        }
    }
}
