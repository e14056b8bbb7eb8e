//! The authority on an arbiter's machine. It signs the arbiter's certificate, and one for each cluster.

use super::{ARBITER_NAME, AUTHORITY, DAY, SERVER, nss, unusable};
use crate::os::files::with_path;
use harness_file::Replacement;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use std::fs::{self, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// How many days a certificate lasts unless something else is asked for.
pub const USUAL_DAYS: u16 = 3650;
/// The authority outlasts the machines, as Corosync's does.
const OWN_DAYS: u16 = 36_500;
const KEY: &str = "authority.key";

/// The authority in a directory.
pub struct Authority {
    directory: PathBuf,
    signer: Signer,
}

enum Signer {
    Own(Box<Issuer<'static, KeyPair>>),
    Corosync(nss::Database),
}

fn subject(name: &str, days: u16) -> CertificateParams {
    let mut subject = CertificateParams::default();
    subject.distinguished_name = DistinguishedName::new();
    subject.distinguished_name.push(DnType::CommonName, name);
    // The clocks of other machines may be behind.
    subject.not_before = (SystemTime::now() - DAY).into();
    subject.not_after = (SystemTime::now() + DAY * days.into()).into();
    subject
}

impl Authority {
    /// Opens the authority in a directory, also one of `corosync-qnetd-certutil`. Makes one if there is none.
    ///
    /// # Errors
    /// A file cannot be read or written, or the directory has the certificate of an authority without its key.
    pub fn open(directory: &Path) -> io::Result<Authority> {
        if let Some(database) = nss::Database::of(directory) {
            return Ok(Authority { directory: directory.to_owned(), signer: Signer::Corosync(database) });
        }
        let mut own = subject("QNet CA", OWN_DAYS);
        own.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        own.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        let path = directory.join(KEY);
        if !directory.join(AUTHORITY).exists() {
            let key = KeyPair::generate().map_err(io::Error::other)?;
            save(&path, key.serialize_pem().as_bytes(), 0o400)?;
            save(&directory.join(AUTHORITY), own.self_signed(&key).map_err(io::Error::other)?.pem().as_bytes(), 0o644)?;
        }
        let key = fs::read_to_string(&path).map_err(|error| unusable(&path, error))?;
        let key = KeyPair::from_pem(&key).map_err(|error| unusable(&path, error))?;
        Ok(Authority { directory: directory.to_owned(), signer: Signer::Own(Box::new(Issuer::new(own, key))) })
    }

    /// The authority's certificate, in PEM.
    ///
    /// # Errors
    /// It cannot be read.
    pub fn certificate(&self) -> io::Result<Vec<u8>> {
        match &self.signer {
            Signer::Own(_) => fs::read(self.directory.join(AUTHORITY)),
            Signer::Corosync(database) => database.authority(),
        }
    }

    /// Gives the arbiter a new key and certificate, and returns their file. `None`: they are in Corosync's database,
    /// and stay.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn renew_arbiter(&self, days: u16) -> io::Result<Option<PathBuf>> {
        if matches!(self.signer, Signer::Corosync(_)) {
            return Ok(None);
        }
        let path = self.directory.join(SERVER);
        save(&path, self.issue(ARBITER_NAME, days, ExtendedKeyUsagePurpose::ServerAuth)?.as_bytes(), 0o400)?;
        Ok(Some(path))
    }

    /// A new certificate with its key for the nodes of a cluster, PEM.
    ///
    /// # Errors
    /// Signing fails.
    pub fn for_cluster(&self, cluster: &str, days: u16) -> io::Result<String> {
        self.issue(cluster, days, ExtendedKeyUsagePurpose::ClientAuth)
    }

    fn issue(&self, name: &str, days: u16, purpose: ExtendedKeyUsagePurpose) -> io::Result<String> {
        let key = KeyPair::generate().map_err(io::Error::other)?;
        let mut subject = subject(name, days);
        subject.extended_key_usages = vec![purpose];
        subject.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        let certificate = match &self.signer {
            Signer::Own(issuer) => subject.signed_by(&key, issuer).map_err(io::Error::other)?.pem(),
            Signer::Corosync(database) => {
                let request = subject.serialize_request(&key).and_then(|request| request.pem());
                String::from_utf8_lossy(&database.sign(&request.map_err(io::Error::other)?, days)?).into_owned()
            }
        };
        Ok(certificate + &key.serialize_pem())
    }
}

/// Replaces a key or certificate in one step, and makes its directory.
///
/// # Errors
/// What the system refuses, with the path.
pub fn save(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    let directory = path.parent().unwrap_or(Path::new("/"));
    let write = || {
        fs::create_dir_all(directory)?;
        let new = Replacement::new(path, 0o600)?;
        new.file().write_all(content)?;
        new.file().set_permissions(Permissions::from_mode(mode))?;
        new.commit().map(drop)
    };
    write().map_err(|error| with_path(path, &error))
}
