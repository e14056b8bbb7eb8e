//! TLS to an arbiter, as Corosync's devices use it: both sides say unencrypted whether they want it, and then
//! everything else is encrypted [QG-4.4].

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use crate::certificates::{self, ARBITER_NAME, Credentials, Summary};
use bytes::Bytes;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, ClientConnection, DigitallySignedStruct, RootCertStore, SignatureScheme,
    StreamOwned,
};
use totem_core::config::{Config, parse_device_switch};
use totem_core::quorum::arbiter::{Framing, Kind, Message};

/// `quorum.device.net.tls`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TlsMode {
    /// No encryption.
    Off,
    /// Encrypted, or not at all.
    Required,
}

impl TlsMode {
    pub(super) fn of(config: &Config) -> TlsMode {
        match config.map.get_str("quorum.device.net.tls") {
            Some(text) if parse_device_switch(text) == Some(false) => TlsMode::Off,
            _ => TlsMode::Required,
        }
    }
}

const WITHOUT_TLS: &str = "`metronome setup --renew --arbiter` sets TLS up. To vote in plain text, set `tls: off` in \
    quorum.device.net, and start the arbiter with `-s off`";

fn without_certificates(error: io::Error) -> io::Error {
    io::Error::other(format!("TLS to the arbiter needs certificates, but {error}. {WITHOUT_TLS}"))
}

/// Checks that this machine has the certificates for the arbiter of a configuration, if it needs any.
///
/// # Errors
/// Why it would get no vote.
pub fn check_certificates(config: &Config) -> io::Result<()> {
    let has_arbiter = config.quorum.device.as_ref().is_some_and(|device| device.model == "net");
    if has_arbiter && TlsMode::of(config) == TlsMode::Required {
        certificates(Path::new(certificates::OF_NODE)).map_err(without_certificates)?;
    }
    Ok(())
}

/// A connection to an arbiter.
pub(super) enum Stream {
    Clear(TcpStream),
    Encrypted(Box<StreamOwned<ClientConnection, TcpStream>>),
}

impl Stream {
    pub(super) fn socket(&self) -> &TcpStream {
        match self {
            Stream::Clear(socket) => socket,
            Stream::Encrypted(stream) => stream.get_ref(),
        }
    }
}

impl AsFd for Stream {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket().as_fd()
    }
}

impl Read for Stream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Stream::Clear(socket) => socket.read(buffer),
            Stream::Encrypted(stream) => stream.read(buffer),
        }
    }
}

impl Write for Stream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Stream::Clear(socket) => socket.write(bytes),
            Stream::Encrypted(stream) => stream.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Stream::Clear(socket) => socket.flush(),
            Stream::Encrypted(stream) => stream.flush(),
        }
    }
}

/// An open connection, and the arbiter's answer to the greeting if that was already sent.
pub(super) struct Opened {
    pub(super) line: Stream,
    pub(super) greeting: Option<Bytes>,
    /// Those of both sides.
    pub(super) certificates: Vec<Summary>,
}

/// Agrees on TLS with an arbiter. The socket must have time limits, because this waits for answers.
///
/// # Errors
/// The arbiter does not answer, one side cannot use TLS, or the arbiter's certificate is not valid.
pub(super) fn open(mut socket: TcpStream, cluster: &str, mode: TlsMode, directory: &Path) -> io::Result<Opened> {
    if mode == TlsMode::Off {
        return Ok(Opened { line: Stream::Clear(socket), greeting: None, certificates: Vec::new() });
    }
    let preinit = Message { cluster: Some(cluster.to_owned()), ..Message::numbered(Kind::Preinit, 1) };
    socket.write_all(&preinit.encode())?;
    if receive(&mut socket)?.tls.unwrap_or(0) == 0 {
        return Err(io::Error::other(format!("it offers no TLS. {WITHOUT_TLS}")));
    }
    let (config, mut certificates) = certificates(directory).map_err(without_certificates)?;
    socket.write_all(&Message::numbered(Kind::StartTls, 2).encode())?;
    let name = ServerName::IpAddress(socket.peer_addr()?.ip().into());
    let mut connection = ClientConnection::new(Arc::new(config), name).map_err(io::Error::other)?;
    while connection.is_handshaking() {
        connection.complete_io(&mut socket)?;
    }
    certificates.extend(connection.peer_certificates().and_then(|chain| Summary::of(chain.first()?)));
    let reply = Message { tls: Some(1), certificate: Some(0), ..Message::numbered(Kind::PreinitReply, 1) };
    let line = Stream::Encrypted(Box::new(StreamOwned::new(connection, socket)));
    Ok(Opened { line, greeting: Some(reply.encode()), certificates })
}

/// Reads the next message.
fn receive(socket: &mut impl Read) -> io::Result<Message> {
    let mut framing = Framing::default();
    let mut byte = [0];
    loop {
        if let Some(message) = framing.next_message().map_err(|error| io::Error::other(error.to_string()))? {
            return Ok(message);
        }
        // Reads no further than this message: what follows may already be encrypted.
        socket.read_exact(&mut byte)?;
        framing.push(&byte);
    }
}

fn certificates(directory: &Path) -> io::Result<(ClientConfig, Vec<Summary>)> {
    let Credentials { roots, own, summaries } = Credentials::read(directory, certificates::NODE)?;
    let provider = Arc::new(crate::certificates::crypto_provider());
    let verifier = Arc::new(Verifier { roots, provider: provider.clone() });
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .dangerous()
        .with_custom_certificate_verifier(verifier);
    let config = match own {
        Some((chain, key)) => config.with_client_auth_cert(chain, key).map_err(|error| {
            io::Error::other(format!("{} cannot be used: {error}", directory.join(certificates::NODE).display()))
        })?,
        None => config.with_no_client_auth(),
    };
    Ok((config, summaries))
}

/// Tries whether an arbiter and the certificates in a directory accept each other, without asking for a vote. Returns
/// the certificates of both sides.
///
/// # Errors
/// Why a node could not use them.
pub fn try_arbiter(socket: TcpStream, cluster: &str, directory: &Path) -> io::Result<Vec<Summary>> {
    // An arbiter that has just been started listens at once, but needs seconds of a processor to get its key out of an
    // NSS database.
    const TIMEOUT: Duration = Duration::from_secs(60);
    socket.set_read_timeout(Some(TIMEOUT))?;
    socket.set_write_timeout(Some(TIMEOUT))?;
    let tried = open(socket, cluster, TlsMode::Required, directory).and_then(|mut opened| {
        // In TLS 1.3 a client's handshake ends before its certificate is checked (RFC 8446, 4.4.2.4). Any answer shows
        // that it was taken.
        opened.line.write_all(&Message::numbered(Kind::EchoRequest, 3).encode())?;
        receive(&mut opened.line)?;
        Ok(opened.certificates)
    });
    tried.map_err(|error| match error.kind() {
        // What a socket says when its time is up: socket(7), SO_RCVTIMEO.
        io::ErrorKind::WouldBlock => {
            io::Error::new(io::ErrorKind::TimedOut, format!("it did not answer within {} s", TIMEOUT.as_secs()))
        }
        _ => error,
    })
}

/// Checks the issuer and the role of an arbiter's certificate, which has no host name.
#[derive(Debug)]
struct Verifier {
    roots: RootCertStore,
    provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let algorithms = self.provider.signature_verification_algorithms.all;
        let parsed = ParsedCertificate::try_from(certificate)?;
        verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, intermediates, now, algorithms)?;
        // The nodes' own certificates come from the same authority, so the name has to be checked: theirs is that of
        // the cluster.
        match Summary::of(certificate).is_some_and(|summary| summary.name == ARBITER_NAME) {
            true => Ok(ServerCertVerified::assertion()),
            false => Err(CertificateError::NotValidForName.into()),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signature, &self.provider.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.provider.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::certificates::{AUTHORITY, NODE as OWN};
    use rustls::pki_types::PrivateKeyDer;
    use rustls::pki_types::pem::PemObject;
    use rustls::server::WebPkiClientVerifier;
    use rustls::{ServerConfig, ServerConnection};
    use std::net::TcpListener;
    use std::thread;

    // Made for these tests alone, with the names that corosync-qnetd-certutil gives.
    const SERVER: &str = include_str!("testing/server.pem");
    const NODE: &str = include_str!("testing/node.pem");
    const ROOT: &str = include_str!("testing/ca.pem");

    fn parts(pem: &str) -> (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>) {
        let chain = CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<_, _>>().unwrap();
        (chain, PrivateKeyDer::from_pem_slice(pem.as_bytes()).unwrap())
    }

    /// An arbiter with the certificate in `pem`, which takes one connection, greets, and echoes what it receives.
    fn arbiter(offer: u8, pem: &'static str) -> TcpStream {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        thread::spawn(move || {
            let mut socket = listener.accept().unwrap().0;
            assert_eq!(receive(&mut socket).unwrap().kind, Kind::Preinit);
            let reply = Message { tls: Some(offer), certificate: Some(1), ..Message::numbered(Kind::PreinitReply, 1) };
            socket.write_all(&reply.encode()).unwrap();
            if !receive(&mut socket).is_ok_and(|message| message.kind == Kind::StartTls) {
                return;
            }
            let provider = Arc::new(crate::certificates::crypto_provider());
            let mut roots = RootCertStore::empty();
            roots.add(CertificateDer::from_pem_slice(ROOT.as_bytes()).unwrap()).unwrap();
            let clients =
                WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider.clone()).build().unwrap();
            let (chain, key) = parts(pem);
            let config = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
            let config = config.with_client_cert_verifier(clients).with_single_cert(chain, key).unwrap();
            let mut stream = StreamOwned::new(ServerConnection::new(Arc::new(config)).unwrap(), socket);
            let mut buffer = [0; 64];
            while let Ok(n @ 1..) = stream.read(&mut buffer) {
                stream.write_all(&buffer[..n]).unwrap();
            }
        });
        TcpStream::connect(address).unwrap()
    }

    fn directory(own: bool) -> tempfile::TempDir {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join(AUTHORITY), ROOT).unwrap();
        if own {
            std::fs::write(directory.path().join(OWN), [ROOT, NODE].concat()).unwrap();
        }
        directory
    }

    #[test]
    fn traffic_to_a_certified_arbiter_is_encrypted() {
        let directory = directory(true);
        for offer in [1, 2] {
            let mut opened = open(arbiter(offer, SERVER), "c", TlsMode::Required, directory.path()).unwrap();
            assert!(matches!(opened.line, Stream::Encrypted(_)) && opened.greeting.is_some());
            opened.line.write_all(b"hello").unwrap();
            let mut echo = [0; 5];
            opened.line.read_exact(&mut echo).unwrap();
            assert_eq!(&echo, b"hello");
        }
        let impostor = open(arbiter(2, NODE), "c", TlsMode::Required, directory.path());
        assert!(impostor.is_err(), "a node of the cluster is no arbiter");
    }

    #[test]
    fn tls_never_falls_back_to_plaintext() {
        let (full, empty) = (directory(true), tempfile::tempdir().unwrap());
        let error = |offer, mode, directory: &tempfile::TempDir| {
            open(arbiter(offer, SERVER), "c", mode, directory.path()).err().map(|error| error.to_string())
        };
        assert!(error(0, TlsMode::Required, &full).unwrap().contains("offers no TLS"));
        assert!(error(1, TlsMode::Required, &empty).unwrap().contains(AUTHORITY));
        assert!(error(2, TlsMode::Required, &empty).unwrap().contains(AUTHORITY));
        for tls in ["", "tls: on", "tls: required"] {
            let text = format!(
                "totem {{\nversion: 2\ncluster_name: c\n}}\nquorum {{\ndevice {{\nnet {{\n{tls}\n}}\n}}\n}}\n\
                 nodelist {{\nnode {{\nnodeid: 1\nring0_addr: 127.0.0.1\nname: a\n}}\n}}\n"
            );
            let config = Config::read(&text, Default::default(), &totem_core::config::Host::new("a", [])).unwrap();
            assert_eq!(TlsMode::of(&config), TlsMode::Required, "{tls}");
        }
    }
}
