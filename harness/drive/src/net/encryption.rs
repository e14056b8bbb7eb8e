//! Encrypts and signs single datagrams of `udp` and `udpu`, for rings without a node list, which redundant links would
//! need. Whoever has the key can be a member.

use bytes::Bytes;
use rand::rngs::ChaCha20Rng;
use rand::{Rng, SeedableRng};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};
use totem_core::link::Protection;
use totem_core::quorum::{Level, LogLine};

/// The most unknown senders that are reported. If there are more, something else is wrong than a forgotten key.
const MAX_UNKNOWN_SENDERS: usize = 64;
/// How long to wait before the same sender is reported again.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) struct Seal {
    protection: Protection,
    salts: ChaCha20Rng,
    /// When each unknown sender was last reported.
    unknown_senders: BTreeMap<IpAddr, Instant>,
    log: Vec<LogLine>,
}

impl Seal {
    /// `seed` must come from the system's random numbers.
    pub(crate) fn new(protection: Protection, seed: [u8; 32]) -> Seal {
        Seal { protection, salts: ChaCha20Rng::from_seed(seed), unknown_senders: BTreeMap::new(), log: Vec::new() }
    }

    pub(crate) fn close(&mut self, datagram: &Bytes) -> Bytes {
        let mut salt = [0; 16];
        self.salts.fill_bytes(&mut salt);
        self.protection.seal_salted(datagram, &salt)
    }

    /// Decrypts a datagram. `None` if it was not made with this key; then its sender is reported from time to time.
    pub(crate) fn open(&mut self, from: IpAddr, datagram: &Bytes) -> Option<Bytes> {
        let opened = self.protection.open(datagram).ok();
        let told = || {
            self.unknown_senders
                .get(&from)
                .map_or(self.unknown_senders.len() >= MAX_UNKNOWN_SENDERS, |at| at.elapsed() < REPORT_INTERVAL)
        };
        if opened.is_none() && !told() {
            self.unknown_senders.insert(from, Instant::now());
            let text = format!(
                "Unable to decrypt packet from {from}: its node has a different key, or different values of \
                 crypto_cipher, crypto_hash or secauth"
            );
            self.log.push(LogLine { level: Level::Error, subsystem: "TOTEM", text });
        }
        opened
    }

    pub(crate) fn take_log(&mut self) -> Vec<LogLine> {
        std::mem::take(&mut self.log)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use totem_core::config::{Cipher, Crypto, Hash};

    #[test]
    fn datagrams_without_the_key_are_dropped_and_logged() {
        let seal = |key: u8| {
            let crypto = Crypto { cipher: Cipher::Aes256, hash: Hash::Sha256 };
            Seal::new(Protection::new(crypto, Bytes::from(vec![key; 128])).unwrap(), [key; 32])
        };
        let (mut a, mut b, mut stranger) = (seal(1), seal(1), seal(2));
        let from = "10.0.0.1".parse().unwrap();
        let token = Bytes::from_static(b"token");
        let (first, second) = (a.close(&token), a.close(&token));
        assert_ne!(first, second, "each has a salt of its own");
        assert_eq!(b.open(from, &first), Some(token.clone()));
        assert_eq!(stranger.open(from, &first), None);
        assert_eq!(stranger.open(from, &token), None, "nothing is taken in clear");
        assert_eq!(stranger.take_log().len(), 1);
    }
}
