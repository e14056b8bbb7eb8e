//! Certificates of the arbiter, its clusters and the web console: reading them, noticing that they were renewed, and
//! warning before they expire.

pub mod authority;
mod nss;

use jiff::Timestamp;
use rustls::RootCertStore;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::fmt::Display;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;
use yasna::tags::TAG_UTCTIME;
use yasna::{ASN1Result, BERReader, Tag};

/// The directory of an arbiter's certificates.
pub const OF_ARBITER: &str = "/etc/corosync/qnetd";
/// The directory of those with which a node reaches its arbiter.
pub const OF_NODE: &str = "/etc/corosync/qdevice/net";
/// In both directories: the certificates of the authorities that are trusted.
pub const AUTHORITY: &str = "qnetd-cacert.crt";
/// The arbiter's certificate with its private key.
pub const SERVER: &str = "server.pem";
/// The cluster's certificate with its private key.
pub const NODE: &str = "node.pem";
/// The common name in an arbiter's certificate. That of a node's is the name of its cluster.
pub(crate) const ARBITER_NAME: &str = "Qnetd Server";

/// How often a warning is repeated.
pub const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// How many days before the expiry the warnings begin.
const NOTICE_DAYS: i64 = 30;

/// The subject and expiry of a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Summary {
    /// The common name of its subject; empty if it has none.
    pub name: String,
    /// The last moment at which it is valid.
    pub end: Timestamp,
}

impl Summary {
    /// Reads a certificate in DER (RFC 5280, 4.1), without checking its signature. `None` if it is none.
    pub fn of(certificate: &[u8]) -> Option<Summary> {
        let parts = |der: &[u8]| yasna::parse_der(der, |all| all.collect_sequence_of(|one| one.read_tagged_der())).ok();
        let der = |part| yasna::construct_der(|writer| writer.write_tagged_der(part));
        let whole = parts(certificate)?;
        let signed = parts(&der(whole.first()?))?;
        // The version may be missing. Serial number, algorithm and issuer follow it.
        let mut fields = signed.iter().skip_while(|field| field.tag() == Tag::context(0)).skip(3).map(der);
        let validity = yasna::parse_der(&fields.next()?, |times| times.collect_sequence_of(seconds)).ok()?;
        let name = yasna::parse_der(&fields.next()?, common_name).ok()?;
        Some(Summary { name, end: Timestamp::from_second(*validity.get(1)?).unwrap_or(Timestamp::MAX) })
    }

    /// The day of its expiry, in UTC.
    pub fn last_day(&self) -> impl Display {
        self.end.strftime("%F")
    }

    /// A warning if it expires within 30 days, or has expired.
    pub fn warning(&self, now: Timestamp) -> Option<String> {
        let (name, day) = (self.name.escape_debug(), self.last_day());
        match now.duration_until(self.end).as_hours() / 24 {
            _ if self.end < now => Some(format!("the certificate '{name}' expired on {day}")),
            ..NOTICE_DAYS => Some(format!("the certificate '{name}' expires on {day}")),
            _ => None,
        }
    }
}

/// A time as seconds since 1970.
fn seconds(time: BERReader<'_, '_>) -> ASN1Result<i64> {
    Ok(match time.lookahead_tag()? {
        TAG_UTCTIME => time.read_utctime()?.datetime().unix_timestamp(),
        _ => time.read_generalized_time()?.datetime().unix_timestamp(),
    })
}

fn common_name(name: BERReader<'_, '_>) -> ASN1Result<String> {
    const COMMON_NAME: [u64; 4] = [2, 5, 4, 3];
    let pair =
        |pair: BERReader<'_, '_>| pair.read_sequence(|it| Ok((it.next().read_oid()?, it.next().read_tagged_der()?)));
    let pairs = name.collect_sequence_of(|set| set.collect_set_of(pair))?;
    let found = pairs.iter().flatten().rfind(|(kind, _)| *kind.components() == COMMON_NAME);
    Ok(found.map(|(_, text)| String::from_utf8_lossy(text.value()).into_owned()).unwrap_or_default())
}

/// The certificates in a PEM file; none if it cannot be read.
pub fn in_file(path: &Path) -> Vec<Summary> {
    let all = CertificateDer::pem_file_iter(path).into_iter().flatten().map_while(Result::ok);
    all.filter_map(|one| Summary::of(&one)).collect()
}

/// Warnings for those of these certificates that expire soon.
pub fn warnings(certificates: &[Summary]) -> impl Iterator<Item = String> {
    certificates.iter().filter_map(|one| one.warning(Timestamp::now()))
}

/// Notices when files are written or replaced.
#[derive(Debug)]
pub struct Watched {
    paths: Vec<PathBuf>,
    seen: Vec<Option<(u64, u64, i64, i64)>>,
}

impl Watched {
    /// Begins with the files as they are. Read them after this.
    pub fn new(paths: impl Into<Vec<PathBuf>>) -> Watched {
        let mut watched = Watched { paths: paths.into(), seen: Vec::new() };
        watched.changed();
        watched
    }

    /// Whether one has changed since the last call.
    pub fn changed(&mut self) -> bool {
        let stamp = |path: &PathBuf| path.metadata().ok().map(|it| (it.ino(), it.len(), it.ctime(), it.ctime_nsec()));
        let now = self.paths.iter().map(stamp).collect();
        std::mem::replace(&mut self.seen, now) != self.seen
    }
}

fn unusable(path: &Path, error: impl Display) -> io::Error {
    io::Error::other(format!("{} cannot be used: {error}", path.display()))
}

#[derive(Debug, thiserror::Error)]
enum PemError {
    #[error("{AUTHORITY}: {0}")]
    Authority(pem::Error),
    #[error("{AUTHORITY} has no certificate in PEM")]
    NoAuthority,
    #[error("this machine's certificate: {0}")]
    Certificate(pem::Error),
    #[error("the private key: {0}")]
    Key(pem::Error),
}

/// What an arbiter or a node needs for TLS.
pub(crate) struct Credentials {
    pub(crate) roots: RootCertStore,
    /// Its own certificate and key. Some arbiters ask nodes for none.
    pub(crate) own: Option<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>)>,
    /// All of these certificates.
    pub(crate) summaries: Vec<Summary>,
}

impl Credentials {
    /// Reads [`AUTHORITY`] and the file `own` in a directory. Without them, Corosync's database there counts.
    pub(crate) fn read(directory: &Path, own: &str) -> io::Result<Credentials> {
        if let Some(database) = nss::Database::of(directory) {
            let own = database.export(if own == SERVER { nss::SERVER } else { nss::NODE })?;
            return Self::parse(&database.authority()?, Some(&own)).map_err(|error| unusable(directory, error));
        }
        let read = |name| std::fs::read(directory.join(name)).map_err(|error| unusable(&directory.join(name), error));
        let pem = directory.join(own).exists().then(|| read(own)).transpose()?;
        Self::parse(&read(AUTHORITY)?, pem.as_deref()).map_err(|error| unusable(directory, error))
    }

    fn parse(authorities: &[u8], own: Option<&[u8]>) -> Result<Credentials, PemError> {
        let all = |pem| CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>();
        let authorities = all(authorities).map_err(PemError::Authority)?;
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(authorities.clone());
        if roots.is_empty() {
            return Err(PemError::NoAuthority);
        }
        let mut chain = all(own.unwrap_or_default()).map_err(PemError::Certificate)?;
        // Programs that export a certificate add its issuer, before or after it.
        chain.retain(|one| !authorities.contains(one));
        let key = own.map(PrivateKeyDer::from_pem_slice).transpose().map_err(PemError::Key)?;
        let summaries = chain.iter().chain(&authorities).filter_map(|one| Summary::of(one)).collect();
        Ok(Credentials { roots, own: key.map(|key| (chain, key)), summaries })
    }
}

/// The cryptography of all TLS connections: that of `ring`, which has no post-quantum key exchange.
#[allow(deprecated, reason = "rustls 0.23.48 deprecates it for that lack; its other provider compiles all of AWS-LC")]
pub fn crypto_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

#[cfg(test)]
mod tests {
    use super::authority::Authority;
    use super::*;

    #[test]
    fn warnings_begin_thirty_days_before_the_end() {
        let summary = Summary { name: "web".to_owned(), end: "2030-01-31T12:00:00Z".parse().unwrap() };
        let at = |time: &str| summary.warning(time.parse().unwrap());
        assert_eq!(at("2030-01-01T11:00:00Z"), None);
        assert_eq!(at("2030-01-01T13:00:00Z").unwrap(), "the certificate 'web' expires on 2030-01-31");
        assert_eq!(at("2030-01-31T12:00:01Z").unwrap(), "the certificate 'web' expired on 2030-01-31");
    }

    #[test]
    fn name_and_end_are_read_in_both_forms_of_time() {
        let directory = tempfile::tempdir().unwrap();
        let authority = Authority::open(directory.path()).unwrap();
        for days in [10, 20_000] {
            let der = CertificateDer::from_pem_slice(authority.for_cluster("web", days).unwrap().as_bytes()).unwrap();
            let summary = Summary::of(&der).unwrap();
            let left = (Timestamp::now().duration_until(summary.end).as_hours() + 12) / 24;
            assert_eq!((summary.name.as_str(), left), ("web", days.into()));
            assert!((0..der.len()).all(|cut| Summary::of(&der[..cut]).is_none()));
        }
    }
}
