//! The arbiter's side of TLS [QG-4.4]. It stands between a connection and the arbiter, which sees only messages that
//! may count.

use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use super::server_name::{PROVIDER, next_record};
use crate::certificates::{self, AUTHORITY, Credentials, DAY, OF_ARBITER, SERVER, Summary, Watched};
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::{ServerConfig, ServerConnection};
use totem_core::quorum::arbiter::{ArbiterError, Framing, Kind, Message};

/// The value by which a greeting says that TLS is required.
const REQUIRED: u8 = 2;

/// How an arbiter uses TLS. It refuses nodes that do not.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ArbiterTls {
    /// The directory with `qnetd-cacert.crt` and `server.pem`, or with the `nssdb` of `corosync-qnetd-certutil`.
    pub folder: PathBuf,
    /// Whether nodes must show a certificate with the name of their cluster.
    pub client_certificates: bool,
}

impl Default for ArbiterTls {
    fn default() -> ArbiterTls {
        ArbiterTls { folder: OF_ARBITER.into(), client_certificates: true }
    }
}

/// The certificates that new connections get.
pub(super) struct TlsAcceptor {
    options: ArbiterTls,
    files: Watched,
    config: Arc<ServerConfig>,
    summaries: Vec<Summary>,
    warn_at: Duration,
}

fn load(folder: &Path, client_certificates: bool) -> io::Result<(Arc<ServerConfig>, Vec<Summary>)> {
    let Credentials { roots, own, summaries } = Credentials::read(folder, SERVER)?;
    let wrong = |why: &dyn std::fmt::Display| io::Error::other(format!("{}: {why}", folder.join(SERVER).display()));
    let (chain, key) = own.ok_or_else(|| wrong(&"there is no such file"))?;
    let provider = PROVIDER.clone();
    let clients = match client_certificates {
        true => WebPkiClientVerifier::builder_with_provider(roots.into(), provider.clone())
            .build()
            .map_err(io::Error::other)?,
        false => WebPkiClientVerifier::no_client_auth(),
    };
    let config = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let config = config.and_then(|config| config.with_client_cert_verifier(clients).with_single_cert(chain, key));
    let mut config = config.map_err(|error| wrong(&error))?;
    // Every connection presents its certificates again.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    Ok((config.into(), summaries))
}

impl TlsAcceptor {
    pub(super) fn read(options: &ArbiterTls) -> io::Result<TlsAcceptor> {
        let files = Watched::new([AUTHORITY, SERVER, "nssdb/cert9.db"].map(|name| options.folder.join(name)));
        let (config, summaries) = load(&options.folder, options.client_certificates)?;
        Ok(TlsAcceptor { options: options.clone(), files, config, summaries, warn_at: Duration::ZERO })
    }

    /// Takes renewed certificates, and warns daily of those that expire.
    pub(super) fn refresh(&mut self, now: Duration, log: &mut dyn FnMut(&str)) {
        if self.files.changed() {
            match load(&self.options.folder, self.options.client_certificates) {
                Ok(loaded) => {
                    (self.config, self.summaries) = loaded;
                    self.warn_at = now;
                    log("has reloaded its certificates");
                }
                Err(error) => log(&format!("keeps its old certificates: {error}")),
            }
        }
        if self.warn_at <= now {
            self.warn_at = now + DAY;
            certificates::warnings(&self.summaries).for_each(|warning| log(&warning));
        }
    }

    pub(super) fn tls_session(&self) -> TlsSession {
        TlsSession {
            options: self.options.clone(),
            config: self.config.clone(),
            tls: None,
            records: Vec::new(),
            cluster: None,
            framing: Framing::default(),
            partial: Vec::new(),
        }
    }
}

/// One connection. Its methods append what is to be sent to `unsent`; after an error the connection is to be closed.
pub(super) struct TlsSession {
    options: ArbiterTls,
    config: Arc<ServerConfig>,
    tls: Option<ServerConnection>,
    /// What has come of the next record of TLS.
    records: Vec<u8>,
    /// The cluster that the node has named.
    cluster: Option<String>,
    framing: Framing,
    /// The message that is coming in.
    partial: Vec<u8>,
}

impl TlsSession {
    /// Takes bytes from the socket, and returns those for the arbiter.
    pub(super) fn receive(&mut self, mut bytes: &[u8], unsent: &mut Vec<u8>) -> io::Result<Vec<u8>> {
        let mut admitted = Vec::new();
        while !bytes.is_empty() {
            let mut clear = Vec::new();
            match &mut self.tls {
                // One at a time, because the next one may be encrypted.
                None => clear.extend(bytes.split_off_first()),
                Some(tls) => {
                    self.records.extend(std::mem::take(&mut bytes));
                    while let Some(record) = next_record(&mut self.records) {
                        clear.extend(decrypt(tls, &record, unsent)?);
                    }
                }
            }
            for byte in clear {
                self.partial.push(byte);
                self.framing.push(&[byte]);
                let message = self.framing.next_message().map_err(|error| self.refuse(None, error, unsent))?;
                let Some(message) = message else { continue };
                let whole = std::mem::take(&mut self.partial);
                if self.admits(message, unsent)? {
                    admitted.extend(whole);
                }
            }
        }
        Ok(admitted)
    }

    fn admits(&mut self, message: Message, unsent: &mut Vec<u8>) -> io::Result<bool> {
        let error = match (message.kind, &self.tls, &self.cluster) {
            (Kind::Preinit, None, _) => {
                self.cluster = message.cluster;
                return Ok(true);
            }
            (Kind::StartTls, None, Some(_)) => {
                self.tls = Some(ServerConnection::new(self.config.clone()).map_err(io::Error::other)?);
                return Ok(false);
            }
            // It would name a cluster that the certificate does not.
            (Kind::Preinit, Some(_), _) => ArbiterError::UnexpectedMessage,
            (_, None, _) => ArbiterError::TlsRequired,
            (_, Some(tls), Some(cluster)) if self.options.client_certificates => {
                return check_name(tls, cluster).map(|()| true);
            }
            _ => return Ok(true),
        };
        Err(self.refuse(message.sequence, error, unsent))
    }

    fn refuse(&mut self, sequence: Option<u32>, error: ArbiterError, unsent: &mut Vec<u8>) -> io::Error {
        let refusal = Message { sequence, error: Some(error as u16), ..Message::new(Kind::ServerError) };
        self.send(&refusal.encode(), unsent).err().unwrap_or_else(|| io::Error::other(error))
    }

    /// Takes a message of the arbiter. Its answer to a greeting gets the demand for TLS.
    pub(super) fn send(&mut self, message: &[u8], unsent: &mut Vec<u8>) -> io::Result<()> {
        if let Some(tls) = &mut self.tls {
            tls.writer().write_all(message)?;
            return drain(tls, unsent);
        }
        let mut framing = Framing::default();
        framing.push(message);
        match framing.next_message() {
            Ok(Some(reply)) if reply.kind == Kind::PreinitReply => {
                let tls = Some(REQUIRED);
                unsent.extend(
                    Message { tls, certificate: Some(self.options.client_certificates.into()), ..reply }.encode(),
                );
            }
            _ => unsent.extend(message),
        }
        Ok(())
    }
}

fn decrypt(tls: &mut ServerConnection, mut record: &[u8], unsent: &mut Vec<u8>) -> io::Result<Vec<u8>> {
    let mut clear = Vec::new();
    while !record.is_empty() && tls.read_tls(&mut record)? > 0 {
        let state = tls.process_new_packets();
        drain(tls, unsent)?;
        let length = state.map_err(io::Error::other)?.plaintext_bytes_to_read();
        tls.reader().take(length as u64).read_to_end(&mut clear)?;
    }
    Ok(clear)
}

fn check_name(tls: &ServerConnection, cluster: &str) -> io::Result<()> {
    let shown = tls.peer_certificates().and_then(|chain| Summary::of(chain.first()?));
    match shown.map(|shown| shown.name) {
        Some(name) if name == cluster => Ok(()),
        name => Err(io::Error::other(format!(
            "its cluster is {cluster:?}, its certificate is for {:?}",
            name.unwrap_or_default()
        ))),
    }
}

fn drain(tls: &mut ServerConnection, unsent: &mut Vec<u8>) -> io::Result<()> {
    while tls.wants_write() {
        tls.write_tls(unsent)?;
    }
    Ok(())
}
