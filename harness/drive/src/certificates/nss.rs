//! The databases that `corosync-qnetd-certutil` and `corosync-qdevice-net-certutil` make. They are NSS's, so its tools
//! read them: certutil(1), pk12util(1).

use super::{AUTHORITY, unusable};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// What those tools call the certificates.
pub(super) const SERVER: &str = "QNetd Cert";
pub(super) const NODE: &str = "Cluster Cert";
const ISSUER: &str = "QNet CA";

pub(super) struct Database(PathBuf);

impl Database {
    /// The database that a directory is, or has in `nssdb`. PEM files come before the latter.
    pub(super) fn of(directory: &Path) -> Option<Database> {
        let inside = (!directory.join(AUTHORITY).exists()).then(|| directory.join("nssdb"));
        let is_one = |path: &PathBuf| ["cert9.db", "cert8.db"].iter().any(|name| path.join(name).exists());
        std::iter::once(directory.to_owned()).chain(inside).find(is_one).map(Database)
    }

    /// The authority's certificate, PEM.
    pub(super) fn authority(&self) -> io::Result<Vec<u8>> {
        self.run(self.tool("certutil").args(["-L", "-a", "-n", ISSUER]))
    }

    /// A certificate with its private key, PEM.
    pub(super) fn export(&self, name: &str) -> io::Result<Vec<u8>> {
        let file = tempfile::NamedTempFile::new()?;
        // Each key that is derived from the empty password takes a second of a slow processor, and protects nothing in
        // a file that only we can read.
        let arguments = ["-n", name, "-W", "", "-C", "NONE", "-o"];
        self.run(self.tool("pk12util").args(arguments).arg(file.path()).arg("-k").arg(self.password()))?;
        let arguments = ["pkcs12", "-nodes", "-nomacver", "-passin", "pass:", "-in"];
        self.run(Command::new("openssl").args(arguments).arg(file.path()))
    }

    /// The certificate for a request, both PEM. Its days are rounded to months.
    pub(super) fn sign(&self, request: &str, days: u16) -> io::Result<Vec<u8>> {
        let file = tempfile::NamedTempFile::new()?;
        std::fs::write(&file, request)?;
        let months = days.div_ceil(30).to_string();
        let arguments = ["-C", "-a", "-c", ISSUER, "-v", &months, "-i"];
        self.run(self.tool("certutil").args(arguments).arg(file.path()).arg("-f").arg(self.password()))
    }

    fn password(&self) -> PathBuf {
        self.0.join("pwdfile.txt")
    }

    fn tool(&self, name: &str) -> Command {
        let mut command = Command::new(name);
        command.arg("-d").arg(&self.0);
        command
    }

    fn run(&self, command: &mut Command) -> io::Result<Vec<u8>> {
        let why = match command.stdin(Stdio::null()).output() {
            Ok(done) if done.status.success() => return Ok(done.stdout),
            Ok(done) => String::from_utf8_lossy(&done.stderr).trim().to_owned(),
            Err(error) => error.to_string(),
        };
        Err(unusable(&self.0, format_args!("{}: {why}", command.get_program().display())))
    }
}
