//! A code with which one other machine can fetch a secret from this one, once.
//!
//! The code names this machine and has 80 random bits. Both ends derive the key of an encrypted connection from it, of
//! the same kind as in [`remote`](crate::remote). Without the code there is no answer, recorded traffic does not help
//! to guess it, and it is worthless once it has been used or has expired.

use crate::remote::Key;
use crate::remote::channel::{HandshakeError, Receiver, Sender, accept, connect};
use crate::transport::random;
use std::fmt;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::timeout;

/// A TCP port; the ring has the UDP port of the same number.
pub const PORT: u16 = 5405;
/// How long connecting, and the first message, may take.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The most connections that may try at the same time.
const MAX_CONCURRENT: usize = 16;

/// Letters and digits that are hard to confuse.
const SYMBOLS: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
const LENGTH: usize = 16;

/// A code, written `ADDRESS/XXXX-XXXX-XXXX-XXXX`.
#[derive(Clone, PartialEq, Eq)]
pub struct Code {
    host: String,
    symbols: String,
}

impl Code {
    /// A new code for a machine that listens at this address.
    pub fn new(host: IpAddr) -> io::Result<Code> {
        let symbols = random()?.iter().take(LENGTH).map(|byte| char::from(SYMBOLS[usize::from(byte % 32)])).collect();
        Ok(Code { host: host.to_string(), symbols })
    }

    fn key(&self) -> Key {
        Key::new(format!("set-up code {}", self.symbols).as_bytes())
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (a, b, c, d) = (&self.symbols[..4], &self.symbols[4..8], &self.symbols[8..12], &self.symbols[12..]);
        write!(f, "{}/{a}-{b}-{c}-{d}", self.host)
    }
}

impl FromStr for Code {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Code, &'static str> {
        const WRONG: &str = "a code looks like 10.0.0.1/ABCD-EFGH-JKMN-PQRS";
        let (host, symbols) = text.trim().rsplit_once('/').ok_or(WRONG)?;
        let meant = |symbol: char| match symbol.to_ascii_uppercase() {
            'O' => '0',
            'I' | 'L' => '1',
            other => other,
        };
        let symbols: String = symbols.chars().filter(|c| !matches!(c, '-' | ' ')).map(meant).collect();
        let known = symbols.bytes().all(|symbol| SYMBOLS.contains(&symbol));
        let whole = known && symbols.len() == LENGTH && !host.is_empty();
        if whole { Ok(Code { host: host.to_owned(), symbols }) } else { Err(WRONG) }
    }
}

/// The other machine, which knows the code.
pub struct Other {
    sender: Sender,
    receiver: Receiver,
}

impl Other {
    pub async fn send(&mut self, message: &[u8]) -> io::Result<()> {
        self.sender.send(message).await
    }

    pub async fn receive(&mut self) -> io::Result<Vec<u8>> {
        self.receiver.receive().await
    }
}

/// Waits for the one machine that knows the code, and returns its first message. `on_rejected` is called for others.
/// Afterwards nothing listens any more.
///
/// # Errors
/// No machine came in time, or the system refuses.
pub async fn invite(
    listener: TcpListener,
    code: &Code,
    time: Duration,
    mut on_rejected: impl FnMut(IpAddr),
) -> io::Result<(SocketAddr, Vec<u8>, Other)> {
    let mut tries = JoinSet::new();
    let key = code.key();
    let first = async {
        loop {
            tokio::select! {
                came = listener.accept(), if tries.len() < MAX_CONCURRENT => {
                    let Ok((stream, from)) = came else {
                        // One that failed before it was accepted ends nothing (accept(2)), and descriptors may be free
                        // again soon.
                        tokio::time::sleep(Duration::from_millis(100)).await;
                        continue;
                    };
                    let key = key.clone();
                    tries.spawn(async move { (from, timeout(HANDSHAKE_TIMEOUT, authenticate(stream, key)).await) });
                }
                Some(tried) = tries.join_next() => match tried {
                    Ok((from, Ok(Ok((hello, other))))) => return Ok((from, hello, other)),
                    Ok((from, _)) => on_rejected(from.ip()),
                    Err(error) => return Err(io::Error::other(error)),
                }
            }
        }
    };
    timeout(time, first).await.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))?
}

/// Waits for the first message. Only that proves that the other side has the key, since the handshake's first part
/// could be a recording.
async fn authenticate(stream: TcpStream, key: Key) -> Result<(Vec<u8>, Other), HandshakeError> {
    let (sender, mut receiver) = accept(stream, &key).await?;
    let hello = receiver.receive().await?;
    Ok((hello, Other { sender, receiver }))
}

/// Connects to the machine that has given the code, and sends `hello`.
///
/// # Errors
/// A text for the administrator.
pub async fn follow(code: &Code, port: u16, hello: &[u8]) -> Result<Other, String> {
    let host = &code.host;
    let reached = timeout(HANDSHAKE_TIMEOUT, crate::threads::connect(host.clone(), port)).await;
    let stream = reached.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())).map_err(|error| {
        format!(
            "{host}, TCP port {port}: {error}. A code is valid for a few minutes and only once; or a firewall may \
            block the connection"
        )
    })?;
    let met = timeout(HANDSHAKE_TIMEOUT, async {
        let (sender, receiver) = connect(stream, &code.key()).await?;
        let mut other = Other { sender, receiver };
        other.send(hello).await?;
        Ok(other)
    });
    match met.await {
        Ok(Ok(other)) => Ok(other),
        Ok(Err(HandshakeError::OtherKey)) => Err(format!("{host} does not know this code")),
        Ok(Err(error)) => Err(format!("{host}: {error}")),
        Err(_) => Err(format!("{host} does not answer")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_are_read_as_people_type_them() {
        let code = Code { host: "fd00::1".to_owned(), symbols: "0123ABCDEFGH1XYZ".to_owned() };
        assert_eq!(code.to_string(), "fd00::1/0123-ABCD-EFGH-1XYZ");
        assert!(" fd00::1/o123abcd efgh-lxyz\n".parse() == Ok(code));
        for wrong in [
            "",
            "0123-ABCD-EFGH-1XYZ",
            "n1/",
            "n1/0123-ABCD-EFGH-1XY",
            "n1/0123-ABCD-EFGH-1XYU",
            "/0123-ABCD-EFGH-1XYZ",
        ] {
            assert!(wrong.parse::<Code>().is_err(), "{wrong}");
        }
        assert!(Code::new([10, 0, 0, 1].into()).unwrap() != Code::new([10, 0, 0, 1].into()).unwrap());
    }

    #[tokio::test]
    async fn a_code_lets_one_machine_in_and_strangers_learn_nothing() {
        let code = Code::new([127, 0, 0, 1].into()).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let mut rejected = 0;
        let inviting = invite(listener, &code, Duration::from_secs(20), |_| rejected += 1);
        let wrong = Code::new([127, 0, 0, 1].into()).unwrap();
        let joining = async {
            let refused = follow(&wrong, port, b"let me in").await.err().unwrap();
            assert_eq!(refused, "127.0.0.1 does not know this code");
            let mut other = follow(&code, port, b"n2").await.unwrap();
            let secret = other.receive().await.unwrap();
            assert!(follow(&code, port, b"once more").await.is_err(), "it is used up");
            secret
        };
        let handing = async {
            let (_, hello, mut other) = inviting.await.unwrap();
            assert_eq!(hello, b"n2");
            other.send(b"the key").await.unwrap();
        };
        let (secret, ()) = tokio::join!(joining, handing);
        assert_eq!((secret.as_slice(), rejected), (&b"the key"[..], 1));
    }

    #[tokio::test]
    async fn a_code_expires() {
        let code = Code::new([127, 0, 0, 1].into()).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let ended = invite(listener, &code, Duration::from_millis(20), |_| {}).await;
        assert_eq!(ended.err().unwrap().kind(), io::ErrorKind::TimedOut);
    }
}
