//! An encrypted connection between two sides that have the same key. It carries whole messages, in order.
//!
//! The Noise protocol numbers its packets, and each number may seal one content only. A virtual machine that is set
//! back to a snapshot while it has a connection sends other contents with these numbers before the connection breaks.
//! So they are sealed inside in a way that allows it (AES-256-GCM-SIV, RFC 8452). The side that connects names the
//! newest format that it speaks in its part of the handshake. The other one answers with the inner key. A side
//! that leaves its part empty does not seal inside, and is refused.

use crate::Outdated;
use crate::transport::random;
use sha2::{Digest, Sha256};
use snow::{Builder, StatelessTransportState};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use thiserror::Error;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use totem_core::link::Siv;

/// A shorter file is hardly meant to be a key.
const SHORTEST_KEY: usize = 16;
/// A longer file is hardly a key either.
const LONGEST_KEY: u64 = 64 * 1024;
/// The largest size of a message in bytes. The limit for an agent's output is far smaller.
pub(super) const MESSAGE_LIMIT: usize = 16 << 20;

const PATTERN: &str = "Noise_NNpsk0_25519_ChaChaPoly_BLAKE2s";
/// The largest size of a Noise message in bytes.
const PACKET: usize = 65_535;
/// The size of an authentication tag, of the Noise protocol and inside.
const TAG: usize = 16;
/// How many bytes of a message fit into one packet, after the byte that says whether more packets follow.
const PIECE: usize = PACKET - 2 * TAG - 1;
/// The format that this release speaks.
const FORMAT: u8 = 2;
/// The first byte of a TLS alert. A packet of the handshake is short, so it begins with 0.
const TLS_ALERT: u8 = 21;

/// The secret that both ends of a connection must have.
#[derive(Clone, PartialEq, Eq)]
pub struct Key(Held);

#[derive(Clone, PartialEq, Eq)]
enum Held {
    Secret([u8; 32]),
    File(PathBuf),
}

impl std::fmt::Debug for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Key(..)")
    }
}

/// Why a key cannot be used.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum KeyError {
    /// The file cannot be read.
    #[error("{path}: {error}")]
    File {
        /// The key file.
        path: String,
        /// The reason.
        error: io::Error,
    },
    /// Too short or too long to be a key.
    #[error("{path}: a key has 16 to 65536 bytes, not {length}")]
    Length {
        /// The key file.
        path: String,
        /// The file's size in bytes.
        length: u64,
    },
}

impl Key {
    /// A key from these bytes. All of them count.
    pub fn new(secret: &[u8]) -> Key {
        Key(Held::Secret(digest(secret)))
    }

    /// A key that is read from this file for each connection, so that the file may be installed or replaced at any
    /// time. A host also lets in nodes with the key in `FILE.next`, so that a key can be renewed one machine after the
    /// other.
    pub fn in_file(path: impl Into<PathBuf>) -> Key {
        Key(Held::File(path.into()))
    }

    /// Reads a key file, such as `/etc/pacemaker/authkey`: any bytes, 16 to 65,536 of them.
    ///
    /// # Errors
    /// The file cannot be read, or is no key.
    pub fn read(path: &Path) -> Result<Key, KeyError> {
        Ok(Key(Held::Secret(digest(&read(path)?))))
    }

    /// The secret that is about to replace this one.
    async fn successor(&self) -> Option<[u8; 32]> {
        let Held::File(path) = &self.0 else { return None };
        Key::in_file(path.with_added_extension("next")).secret().await.ok()
    }

    /// The secret for the next connection. If it is in a file, another thread reads that.
    async fn secret(&self) -> Result<[u8; 32], KeyError> {
        match &self.0 {
            Held::Secret(secret) => Ok(*secret),
            Held::File(path) => Ok(digest(&read_on_thread(path).await?)),
        }
    }

    /// The bytes of the key, if it is in a file.
    #[cfg(feature = "pacemaker-remote")]
    pub(super) async fn file_content(&self) -> Result<Option<Vec<u8>>, KeyError> {
        let Held::File(path) = &self.0 else { return Ok(None) };
        read_on_thread(path).await.map(Some)
    }
}

async fn read_on_thread(path: &Path) -> Result<Vec<u8>, KeyError> {
    let (name, path) = (path.display().to_string(), path.to_owned());
    let gone = |error| KeyError::File { path: name, error };
    crate::threads::blocking("key file", move || read(&path)).await.map_err(gone)?
}

fn read(path: &Path) -> Result<Vec<u8>, KeyError> {
    let name = || path.display().to_string();
    let file = |error| KeyError::File { path: name(), error };
    let length = std::fs::metadata(path).map_err(file)?.len();
    if !(SHORTEST_KEY as u64..=LONGEST_KEY).contains(&length) {
        return Err(KeyError::Length { path: name(), length });
    }
    std::fs::read(path).map_err(file)
}

pub(super) fn digest(secret: &[u8]) -> [u8; 32] {
    Sha256::new().chain_update(b"metronome remote host\0").chain_update(secret).finalize().into()
}

/// Why a connection could not be made.
#[derive(Debug, Error)]
pub(crate) enum HandshakeError {
    #[error("the other side has a different key")]
    OtherKey,
    #[error("{}", Outdated::new("the other side"))]
    Outdated,
    #[error("the other side answers with TLS")]
    Tls,
    #[error(transparent)]
    NoKey(#[from] KeyError),
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Seals the content of packets.
#[derive(Clone)]
struct InnerCipher {
    cipher: Siv,
    /// Whether this side has connected.
    connected: bool,
}

impl InnerCipher {
    fn new(key: &[u8; 32], connected: bool) -> InnerCipher {
        InnerCipher { cipher: Siv::new(key), connected }
    }

    fn nonce(by_connected: bool, number: u64) -> [u8; 12] {
        let mut nonce = [0; 12];
        nonce[0] = by_connected.into();
        nonce[4..].copy_from_slice(&number.to_be_bytes());
        nonce
    }

    fn seal(&self, number: u64, clear: &[u8]) -> io::Result<Vec<u8>> {
        let nonce = Self::nonce(self.connected, number);
        self.cipher.seal(nonce, &[], clear).ok_or_else(|| invalid("cannot be encrypted"))
    }

    fn open(&self, number: u64, sealed: &[u8]) -> io::Result<Vec<u8>> {
        let nonce = Self::nonce(!self.connected, number);
        self.cipher.open(nonce, &[], sealed).ok_or_else(|| invalid("a packet failed authentication"))
    }
}

/// The receiving half.
pub(crate) struct Receiver {
    stream: OwnedReadHalf,
    state: Arc<StatelessTransportState>,
    inner: InnerCipher,
    nonce: u64,
}

/// The sending half.
pub(crate) struct Sender {
    stream: OwnedWriteHalf,
    state: Arc<StatelessTransportState>,
    inner: InnerCipher,
    nonce: u64,
}

fn invalid(reason: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

/// Makes the connecting side's handshake. If the stream ends without an answer, the other side has another key.
pub(crate) async fn connect(stream: TcpStream, key: &Key) -> Result<(Sender, Receiver), HandshakeError> {
    connect_offering(stream, key, &[FORMAT]).await
}

pub(super) async fn connect_offering(
    mut stream: TcpStream,
    key: &Key,
    offer: &[u8],
) -> Result<(Sender, Receiver), HandshakeError> {
    let secret = key.secret().await?;
    let mut noise = builder(&secret).build_initiator().map_err(|_| HandshakeError::OtherKey)?;
    let mut buffer = vec![0; PACKET];
    let length = noise.write_message(offer, &mut buffer).map_err(|_| HandshakeError::OtherKey)?;
    write_packet(&mut stream, &buffer[..length]).await?;
    if stream.peek(&mut buffer[..1]).await.is_ok_and(|length| buffer[..length] == [TLS_ALERT]) {
        return Err(HandshakeError::Tls);
    }
    let answer = match read_packet(&mut stream).await {
        Err(error) if is_end(&error) => return Err(HandshakeError::OtherKey),
        answer => answer?,
    };
    let length = noise.read_message(&answer, &mut buffer).map_err(|_| HandshakeError::OtherKey)?;
    let inner = buffer[..length].first_chunk().ok_or(HandshakeError::Outdated)?;
    halves(stream, noise, InnerCipher::new(inner, true))
}

/// Makes the accepting side's handshake. A side with another key gets no answer.
pub(crate) async fn accept(mut stream: TcpStream, key: &Key) -> Result<(Sender, Receiver), HandshakeError> {
    // In this order, because the successor may take the key's place in between.
    let secrets = [key.successor().await, Some(key.secret().await?)];
    let mut buffer = vec![0; PACKET];
    let hello = read_packet(&mut stream).await?;
    let opens = |secret| {
        let mut noise = builder(secret).build_responder().ok()?;
        Some((noise.read_message(&hello, &mut buffer).ok()?, noise))
    };
    let (length, mut noise) = secrets.iter().flatten().find_map(opens).ok_or(HandshakeError::OtherKey)?;
    if buffer[..length].first() < Some(&FORMAT) {
        return Err(HandshakeError::Outdated);
    }
    let inner = random()?;
    let length = noise.write_message(&inner, &mut buffer).map_err(|_| HandshakeError::OtherKey)?;
    write_packet(&mut stream, &buffer[..length]).await?;
    halves(stream, noise, InnerCipher::new(&inner, false))
}

fn is_end(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset)
}

pub(super) fn builder(secret: &[u8; 32]) -> Builder<'_> {
    let builder = Builder::new(PATTERN.parse().expect("a known pattern"));
    builder.psk(0, secret).expect("the pattern has one key, at place 0")
}

fn halves(
    stream: TcpStream,
    noise: snow::HandshakeState,
    inner: InnerCipher,
) -> Result<(Sender, Receiver), HandshakeError> {
    stream.set_nodelay(true)?;
    let state = noise.into_stateless_transport_mode().map_err(|_| HandshakeError::OtherKey)?;
    let state = Arc::new(state);
    let (read, write) = stream.into_split();
    let sender = Sender { stream: write, state: state.clone(), inner: inner.clone(), nonce: 0 };
    Ok((sender, Receiver { stream: read, state, inner, nonce: 0 }))
}

pub(super) async fn read_packet<S: AsyncReadExt + Unpin>(stream: &mut S) -> io::Result<Vec<u8>> {
    let length = stream.read_u16().await?;
    let mut packet = vec![0; length.into()];
    stream.read_exact(&mut packet).await?;
    Ok(packet)
}

pub(super) async fn write_packet<S: AsyncWriteExt + Unpin>(stream: &mut S, packet: &[u8]) -> io::Result<()> {
    stream.write_u16(u16::try_from(packet.len()).map_err(|_| invalid("a packet is too long"))?).await?;
    stream.write_all(packet).await
}

impl Receiver {
    /// The next message.
    ///
    /// # Errors
    /// The connection has ended, or the message was altered or is too long.
    pub(crate) async fn receive(&mut self) -> io::Result<Vec<u8>> {
        let mut message = Vec::new();
        loop {
            let packet = read_packet(&mut self.stream).await?;
            let mut clear = vec![0; packet.len()];
            let length = self
                .state
                .read_message(self.nonce, &packet, &mut clear)
                .map_err(|_| invalid("a packet failed authentication"))?;
            let clear = self.inner.open(self.nonce, &clear[..length])?;
            self.nonce += 1;
            let (&more, piece) = clear.split_first().ok_or_else(|| invalid("a packet is empty"))?;
            if message.len() + piece.len() > MESSAGE_LIMIT {
                return Err(invalid("a message is too long"));
            }
            message.extend_from_slice(piece);
            if more == 0 {
                return Ok(message);
            }
        }
    }
}

impl Sender {
    /// Sends a message.
    ///
    /// # Errors
    /// The connection has ended, or the message is too long.
    pub(crate) async fn send(&mut self, message: &[u8]) -> io::Result<()> {
        if message.len() > MESSAGE_LIMIT {
            return Err(invalid("a message is too long"));
        }
        let mut packet = vec![0; message.len().min(PIECE) + 1 + 2 * TAG];
        let mut rest = message;
        loop {
            let (piece, left) = rest.split_at(rest.len().min(PIECE));
            let clear = self.inner.seal(self.nonce, &[&[u8::from(!left.is_empty())], piece].concat())?;
            let length = self
                .state
                .write_message(self.nonce, &clear, &mut packet)
                .map_err(|_| invalid("cannot be encrypted"))?;
            self.nonce += 1;
            write_packet(&mut self.stream, &packet[..length]).await?;
            if left.is_empty() {
                return Ok(());
            }
            rest = left;
        }
    }
}
