//! Lets `corosync-qdevice` in, which asks for the server `Qnetd Server`.
//!
//! That is no host name (RFC 6066, 3), and rustls ends such a handshake, without a setting against it. So rustls reads
//! a hyphen in place of the blank, and its hash function puts the blank back. The transcript that both sides sign is
//! therefore what was really sent. The arbiter makes no use of the name. This needs TLS 1.3, where only hashes of the
//! transcript are signed (RFC 8446, 4.4.3).

use crate::certificates::crypto_provider;
use rustls::crypto::hash::{Context, Hash, HashAlgorithm, Output};
use rustls::crypto::{CipherSuiteCommon, CryptoProvider};
use rustls::{SupportedCipherSuite, Tls13CipherSuite};
use std::sync::{Arc, LazyLock};

/// The whole extension `server_name`, in both spellings.
const SENT: &[u8] = b"\0\0\0\x11\0\x0f\0\0\x0cQnetd Server";
const READ: &[u8] = b"\0\0\0\x11\0\x0f\0\0\x0cQnetd-Server";
/// Types of a record and of a message, and the length of a record's header (RFC 8446, 5.1 and 4).
const HANDSHAKE: u8 = 22;
const CLIENT_HELLO: u8 = 1;
const HEADER: usize = 5;

/// Exchanges the spellings in a client's hello. Doing it twice changes nothing.
fn respelt(message: &[u8]) -> Vec<u8> {
    let mut message = message.to_vec();
    let found = message.windows(SENT.len()).position(|bytes| bytes == SENT || bytes == READ);
    if let (Some(&CLIENT_HELLO), Some(at)) = (message.first(), found) {
        let other = if message[at..].starts_with(SENT) { READ } else { SENT };
        message[at..at + other.len()].copy_from_slice(other);
    }
    message
}

/// Takes the first record from what was received, as rustls is to read it. `None` until it is complete.
pub(super) fn next_record(received: &mut Vec<u8>) -> Option<Vec<u8>> {
    let header @ [kind, _, _, high, low] = *received.first_chunk::<HEADER>()?;
    let body = received.get(HEADER..HEADER + usize::from(u16::from_be_bytes([high, low])))?;
    let record = [header.to_vec(), if kind == HANDSHAKE { respelt(body) } else { body.to_vec() }].concat();
    received.drain(..record.len());
    Some(record)
}

/// The ciphers for connections whose records come from [`next_record`].
pub(super) static PROVIDER: LazyLock<Arc<CryptoProvider>> = LazyLock::new(|| {
    let mut provider = crypto_provider();
    for suite in &mut provider.cipher_suites {
        if let SupportedCipherSuite::Tls13(suite) = suite {
            let hash_provider = Box::leak(Box::new(AsSent(suite.common.hash_provider)));
            *suite = Box::leak(Box::new(Tls13CipherSuite {
                common: CipherSuiteCommon { hash_provider, ..suite.common },
                ..**suite
            }));
        }
    }
    provider.into()
});

/// A hash function, or one use of it, that sees a hello as it was sent.
struct AsSent<H>(H);

impl Hash for AsSent<&'static dyn Hash> {
    fn start(&self) -> Box<dyn Context> {
        Box::new(AsSent(self.0.start()))
    }

    fn hash(&self, data: &[u8]) -> Output {
        self.0.hash(&respelt(data))
    }

    fn output_len(&self) -> usize {
        self.0.output_len()
    }

    fn algorithm(&self) -> HashAlgorithm {
        self.0.algorithm()
    }
}

impl Context for AsSent<Box<dyn Context>> {
    fn update(&mut self, data: &[u8]) {
        self.0.update(&respelt(data));
    }

    fn fork(&self) -> Box<dyn Context> {
        Box::new(AsSent(self.0.fork()))
    }

    fn fork_finish(&self) -> Output {
        self.0.fork_finish()
    }

    fn finish(self: Box<Self>) -> Output {
        self.0.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_transcript_is_what_was_sent() {
        let hash = |provider: &CryptoProvider, data: &[u8]| {
            let mut context = provider.cipher_suites[0].tls13().unwrap().common.hash_provider.start();
            context.update(data);
            context.finish().as_ref().to_vec()
        };
        for (sent, read) in [(SENT, READ), (READ, SENT)] {
            let hello = [&[CLIENT_HELLO], sent].concat();
            let mut received = vec![HANDSHAKE, 3, 1, 0, hello.len() as u8];
            assert_eq!(next_record(&mut received), None);
            received.extend(&hello);
            let record = next_record(&mut received).unwrap();
            assert!(record.ends_with(read) && received.is_empty());
            assert_eq!(hash(&PROVIDER, &record[HEADER..]), hash(&crypto_provider(), &hello));
        }
    }
}
