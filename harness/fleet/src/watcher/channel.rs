//! An encrypted TCP connection to a member, authenticated with the fleet's secret. [SV-17.6]
//!
//! ```text
//! both sides   "mfd", the format (1), 32 bytes that look random
//! then frames  length (u32, big endian), sealed: kind (u8), content
//! ```
//!
//! Each direction has its own key, derived with HKDF-SHA-256 from the secret, the fleet's name and both handshake
//! messages. Frames are sealed with AES-256-GCM-SIV, which tolerates nonce reuse after a VM snapshot rollback. The
//! nonce is the frame number, so frames cannot be replayed, dropped or moved to another connection.
//!
//! A process with a namespace replaces the last 16 of the 32 bytes by two tags of the first 16. One says that it has a
//! namespace, and the other says which. To release 0.6.0, these are random bytes.

use crate::Config;
use bytes::Bytes;
use harness_drive::transport::random;
use hkdf::Hkdf;
use sha2::{Digest, Sha256};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::time::timeout;
use totem_core::link::Siv;

const MAGIC: &[u8; 4] = b"mfd\x01";
/// Size limit of the first frame, before the peer is authenticated.
const MAX_FIRST_FRAME: usize = 1024;
/// Size limit of later frames: enough for a chunk that contains the largest request.
const MAX_FRAME: usize = 32 << 20;
/// Timeout for connecting and for the handshake.
pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);

/// A message on the connection.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Frame {
    /// The member's name.
    Name(String),
    /// The watcher has the state up to this bookmark, and requests the rest.
    From(Bytes),
    /// A chunk of the state, and whether the watcher has caught up with it.
    Chunk(Bytes, bool),
    /// A read barrier: requested by the watcher, confirmed by the member.
    Current,
    /// The member refuses to serve the watcher, for this reason.
    Refused(String),
}

impl Frame {
    fn encode(&self) -> Vec<u8> {
        let (kind, content): (u8, &[u8]) = match self {
            Frame::Name(name) => (0, name.as_bytes()),
            Frame::From(bookmark) => (1, bookmark),
            Frame::Chunk(records, complete) => (2 + u8::from(*complete), records),
            Frame::Current => (4, &[]),
            Frame::Refused(why) => (5, why.as_bytes()),
        };
        [&[kind], content].concat()
    }

    fn decode(bytes: Bytes) -> Option<Frame> {
        let (kind, content) = (*bytes.first()?, bytes.slice(1..));
        Some(match kind {
            0 => Frame::Name(String::from_utf8(content.into()).ok()?),
            1 => Frame::From(content),
            2 | 3 => Frame::Chunk(content, kind == 3),
            4 => Frame::Current,
            5 => Frame::Refused(String::from_utf8(content.into()).ok()?),
            _ => return None,
        })
    }
}

pub(crate) fn protocol_error() -> io::Error {
    io::Error::other("the peer is not a fleet member, or runs a later release")
}

/// One direction of a connection.
pub(crate) struct Half<S> {
    stream: S,
    cipher: Siv,
    frames: u64,
}

pub(crate) type Reader = Half<OwnedReadHalf>;
pub(crate) type Writer = Half<OwnedWriteHalf>;

impl<S> Half<S> {
    fn new(stream: S, config: &Config, sender: &[u8], receiver: &[u8]) -> Self {
        let mut key = [0; 32];
        let keys =
            Hkdf::<Sha256>::new(Some(&[sender, receiver].concat()), config.secret.as_deref().unwrap_or_default());
        keys.expand(config.cluster.as_bytes(), &mut key).expect("the key is as long as one digest");
        Half { stream, cipher: Siv::new(&key), frames: 0 }
    }

    fn next_nonce(&mut self) -> [u8; 12] {
        let mut nonce = [0; 12];
        nonce[4..].copy_from_slice(&self.frames.to_be_bytes());
        self.frames += 1;
        nonce
    }
}

impl Reader {
    /// Reads the next frame. Not cancel safe: cancellation leaves the connection unusable.
    pub(crate) async fn read(&mut self) -> io::Result<Frame> {
        let length = self.stream.read_u32().await? as usize;
        if length > if self.frames == 0 { MAX_FIRST_FRAME } else { MAX_FRAME } {
            return Err(protocol_error());
        }
        let (mut sealed, nonce) = (vec![0; length], self.next_nonce());
        self.stream.read_exact(&mut sealed).await?;
        let clear = self.cipher.open(nonce, &[], &sealed);
        Frame::decode(clear.ok_or_else(|| io::Error::other("it has another secret, or another cluster name"))?.into())
            .ok_or_else(protocol_error)
    }
}

impl Writer {
    pub(crate) async fn write(&mut self, frame: Frame) -> io::Result<()> {
        let nonce = self.next_nonce();
        let sealed = self.cipher.seal(nonce, &[], &frame.encode()).ok_or(io::ErrorKind::InvalidInput)?;
        let length = u32::try_from(sealed.len()).map_err(io::Error::other)?;
        self.stream.write_all(&[&length.to_be_bytes(), &sealed[..]].concat()).await
    }
}

/// The tag of a namespace in a handshake message. That of the empty name marks a message with tags.
fn tag(message: &[u8; 36], namespace: &str) -> [u8; 8] {
    let digest = Sha256::new().chain_update(&message[..20]).chain_update(namespace).finalize();
    std::array::from_fn(|index| digest[index])
}

fn greeting(random: [u8; 32], namespace: Option<&str>) -> [u8; 36] {
    let mut message = [0; 36];
    message[..4].copy_from_slice(MAGIC);
    message[4..].copy_from_slice(&random);
    if let Some(namespace) = namespace {
        let tags = [tag(&message, ""), tag(&message, namespace)];
        message[20..].copy_from_slice(tags.as_flattened());
    }
    message
}

/// Whether a handshake message is from another namespace than `own`.
fn is_foreign(message: &[u8; 36], own: Option<&str>) -> bool {
    own.is_some_and(|own| message[20..28] == tag(message, "") && message[28..] != tag(message, own))
}

/// Performs the handshake on a new connection.
pub(crate) async fn handshake(mut stream: TcpStream, config: &Config) -> io::Result<(Reader, Writer)> {
    stream.set_nodelay(true)?;
    let (own, mut other) = (greeting(random()?, config.namespace.as_deref()), [0; 36]);
    stream.write_all(&own).await?;
    stream.read_exact(&mut other).await?;
    // A reflected handshake would give both directions the same key.
    if !other.starts_with(MAGIC) || own == other {
        return Err(protocol_error());
    }
    if is_foreign(&other, config.namespace.as_deref()) {
        return Err(io::Error::other("it is in another namespace"));
    }
    let (reader, writer) = stream.into_split();
    Ok((Half::new(reader, config, &other, &own), Half::new(writer, config, &own, &other)))
}

/// Connects to a member and returns its name.
pub(crate) async fn connect(at: SocketAddr, config: &Config) -> io::Result<(String, Reader, Writer)> {
    let connect = async {
        let (mut reader, writer) = handshake(TcpStream::connect(at).await?, config).await?;
        let Frame::Name(name) = reader.read().await? else { return Err(protocol_error()) };
        Ok((name, reader, writer))
    };
    timeout(HANDSHAKE_TIMEOUT, connect).await?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_is_foreign_only_if_both_have_a_namespace_and_these_differ() {
        let all = [None, Some("production"), Some("staging")];
        let foreign = all.map(|theirs| all.map(|own| is_foreign(&greeting([7; 32], theirs), own)));
        assert_eq!(foreign, [[false; 3], [false, false, true], [false, true, false]]);
    }

    #[test]
    fn frames_are_read_as_they_were_written() {
        let chunk = |complete| Frame::Chunk("abc".into(), complete);
        for frame in [
            Frame::Name("ü".into()),
            Frame::From("x".into()),
            chunk(true),
            chunk(false),
            Frame::Current,
            Frame::Refused(String::new()),
        ] {
            assert_eq!(Frame::decode(frame.encode().into()), Some(frame));
        }
        for damaged in [&[][..], &[6], &[0, 255]] {
            assert_eq!(Frame::decode(Bytes::copy_from_slice(damaged)), None);
        }
    }
}
