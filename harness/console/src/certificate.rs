//! The console's certificate, which may be renewed while it runs.

use super::error::AccessError;
use harness_drive::certificates::{self, DAY, Summary, Watched};
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

/// The TLS server configuration, loaded from PEM files.
pub(super) struct Certificate {
    chain: PathBuf,
    key: PathBuf,
    files: Watched,
    config: Arc<ServerConfig>,
    summaries: Vec<Summary>,
    warned: Option<Instant>,
}

impl Certificate {
    pub(super) fn read(chain: &Path, key: &Path) -> Result<Certificate, AccessError> {
        let files = Watched::new([chain.to_owned(), key.to_owned()]);
        let wrong = |path: &Path, error| AccessError::Pem { path: path.to_owned(), error };
        let all = CertificateDer::pem_file_iter(chain).and_then(Iterator::collect);
        let all: Vec<CertificateDer<'static>> = all.map_err(|error| wrong(chain, error))?;
        let summaries = all.iter().filter_map(|one| Summary::of(one)).collect();
        let private = PrivateKeyDer::from_pem_file(key).map_err(|error| wrong(key, error))?;
        let provider = Arc::new(harness_drive::certificates::crypto_provider());
        let builder = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
        let builder = builder?.with_no_client_auth();
        let config = builder
            .with_single_cert(all, private)
            .map_err(|error| AccessError::Certificate { path: chain.to_owned(), error })?
            .into();
        Ok(Certificate { chain: chain.to_owned(), key: key.to_owned(), files, config, summaries, warned: None })
    }

    /// The certificate of the chain that expires first.
    pub(super) fn first_to_end(&self) -> Option<&Summary> {
        self.summaries.iter().min_by_key(|summary| summary.end)
    }

    /// The configuration for the next connection, with the newest certificate that matches its key. Logs reloads, and
    /// expiry warnings once a day.
    pub(super) fn current(&mut self) -> Arc<ServerConfig> {
        if self.files.changed() {
            match Certificate::read(&self.chain, &self.key) {
                Ok(renewed) => {
                    *self = renewed;
                    eprintln!("console: uses the new certificate");
                }
                Err(error) => eprintln!("console: keeps the old certificate: {error}"),
            }
        }
        if self.warned.is_none_or(|at| at.elapsed() >= DAY) {
            self.warned = Some(Instant::now());
            for warning in certificates::warnings(&self.summaries) {
                eprintln!("console: {warning}: replace {}", self.chain.display());
            }
        }
        self.config.clone()
    }
}
