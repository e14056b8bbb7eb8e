//! AES-256-GCM-SIV (RFC 8452), for links and for the connections of their drivers.

use aes_gcm_siv::aead::{Aead, Payload};
use aes_gcm_siv::{Aes256GcmSiv, KeyInit};

/// AES-256-GCM-SIV with its key. A repeated nonce reveals only whether two plaintexts are equal.
#[derive(Clone)]
pub struct Siv(Aes256GcmSiv);

impl Siv {
    /// Expands the key.
    pub fn new(key: &[u8; 32]) -> Self {
        Self(Aes256GcmSiv::new(key.into()))
    }

    /// Encrypts `clear`, and appends a tag of 16 bytes that covers `associated`, too. `None` for more than 64 GiB.
    pub fn seal(&self, nonce: [u8; 12], associated: &[u8], clear: &[u8]) -> Option<Vec<u8>> {
        self.0.encrypt(&nonce.into(), Payload { msg: clear, aad: associated }).ok()
    }

    /// Decrypts `sealed`. `None` if it was altered, or sealed with another key, nonce or associated data.
    pub fn open(&self, nonce: [u8; 12], associated: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        self.0.decrypt(&nonce.into(), Payload { msg: sealed, aad: associated }).ok()
    }
}
