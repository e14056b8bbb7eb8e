//! The files that make a machine a member of a cluster: `corosync.conf`, the key, and the node's state.

use super::secrets::Secrets;
use super::{SetupError, corosync_conf};
use crate::cluster::in_place;
use crate::cluster::node::CIB_FOLDER;
use crate::ring::conf;
use harness_drive::names::{resolve, with_accounts};
use harness_drive::transport::{host, random};
use harness_tool::file;
use serde::{Deserialize, Serialize};
use std::fs::{self, DirBuilder, Permissions};
use std::io::{self, ErrorKind, Write};
use std::net::IpAddr;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use totem_core::config::{Accounts, Config, Host, Mode, Problem, parse};

/// The size of a new key in bytes.
const KEY: usize = 256;

/// The files that one machine sends to another. Their releases may differ, so new fields need a default.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Bundle {
    /// `corosync.conf`.
    pub(super) configuration: String,
    /// The previous `corosync.conf` of an existing cluster. A machine with this one accepts the new one.
    #[serde(default)]
    pub(super) before: Option<String>,
    /// The key file; empty if the cluster has none.
    pub(super) key: Vec<u8>,
    /// Whether to rename files of another cluster.
    #[serde(default)]
    pub(super) replace: bool,
    /// Whether to start the node.
    #[serde(default)]
    pub(super) start: bool,
    /// Whether a second bundle will start it.
    #[serde(default)]
    pub(super) start_follows: bool,
    #[serde(default)]
    pub(super) secrets: Secrets,
}

impl std::fmt::Debug for Bundle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Bundle(..)")
    }
}

/// The result of installing the files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Installed {
    New,
    Changed,
    /// The same files were already there.
    Unchanged,
    /// `corosync.conf` of the same cluster was there, with other settings, which stay.
    Different,
}

/// The paths of these files on a machine.
#[derive(Clone, Debug)]
pub(super) struct Paths {
    pub(super) configuration: PathBuf,
    pub(super) key: PathBuf,
    state: PathBuf,
}

impl Default for Paths {
    fn default() -> Paths {
        Paths {
            configuration: "/etc/corosync/corosync.conf".into(),
            key: "/etc/corosync/authkey".into(),
            state: "/var/lib/metronome".into(),
        }
    }
}

/// Turns a missing file into `None`.
pub(super) fn there<T>(read: io::Result<T>, path: &Path) -> Result<Option<T>, SetupError> {
    match read {
        Ok(found) => Ok(Some(found)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(SetupError::File { path: path.to_owned(), error }),
    }
}

/// Renames those of the files that exist.
pub(super) fn put_aside(paths: impl IntoIterator<Item = impl AsRef<Path>>) -> Result<(), SetupError> {
    let now = jiff::ZonedDateTime::now();
    for path in paths {
        there(fs::rename(&path, dated(path.as_ref(), &now)), path.as_ref())?;
    }
    Ok(())
}

/// The name under which a file is put aside.
pub(crate) fn dated(path: &Path, now: &jiff::ZonedDateTime) -> PathBuf {
    path.with_added_extension(now.strftime("%Y%m%dT%H%M%S").to_string())
}

/// Reads a text in the same way as the node on this host.
///
/// # Errors
/// Why the node could not use it.
pub(super) fn check(text: &str, host: &Host) -> Result<Config, SetupError> {
    let parsed = with_accounts(&mut Accounts::default(), |accounts| parse(text, Mode::default(), accounts));
    let parsed = parsed?;
    resolve(parsed, Mode::default(), host).map_err(|error| {
        if matches!(error.problem, Problem::NoLocalNode) {
            let own: Vec<String> = host.addresses.iter().map(|own| own.address.to_string()).collect();
            SetupError::NotListed { name: host.name.clone(), addresses: own.join(", ") }
        } else {
            Box::new(error).into()
        }
    })
}

/// A new random key.
pub(crate) fn new_key() -> Result<Vec<u8>, SetupError> {
    let mut key = Vec::with_capacity(KEY);
    while key.len() < KEY {
        key.extend(random().map_err(|error| SetupError::File { path: "/dev/urandom".into(), error })?);
    }
    Ok(key)
}

/// Names and addresses of the nodes. Two files with the same ones belong to the same cluster.
fn nodes(config: &Config) -> Vec<(Option<&str>, Vec<String>)> {
    let addresses = |node: &totem_core::config::Node| node.addresses.values().map(ToString::to_string).collect();
    let mut nodes: Vec<_> = config.nodes.iter().map(|node| (node.name.as_deref(), addresses(node))).collect();
    nodes.sort();
    nodes
}

impl Paths {
    /// The text of `corosync.conf`.
    pub(super) fn text(&self) -> Result<Option<String>, SetupError> {
        there(fs::read(&self.configuration).and_then(|bytes| conf::text(&bytes)), &self.configuration)
    }

    /// The key file of a configuration, if it has one.
    fn key_of(&self, config: &Config) -> Option<PathBuf> {
        let totem = &config.totem;
        let usual = totem.keyfile == "/etc/corosync/authkey";
        let path = if usual { self.key.clone() } else { PathBuf::from(&totem.keyfile) };
        (totem.is_protected() && totem.key.is_none()).then_some(path)
    }

    /// The key of a configuration. If there is none and the configuration needs one, makes a new one.
    pub(super) fn key(&self, config: &Config) -> Result<Vec<u8>, SetupError> {
        match self.key_of(config) {
            Some(path) => there(fs::read(&path), &path)?.map_or_else(new_key, Ok),
            None => Ok(Vec::new()),
        }
    }

    /// Whether there is the state of a node that ran here before, and that the next node would use.
    fn remembers(&self) -> bool {
        fs::read_dir(&self.state).is_ok_and(|mut entries| entries.next().is_some())
            && !in_place::is_removed(&self.state, Path::new(CIB_FOLDER))
    }

    /// Refuses to join the cluster of the node at these addresses if this machine has the files of another one.
    pub(super) fn check_free_for(&self, addresses: &[IpAddr]) -> Result<(), SetupError> {
        let text = self.text()?;
        let lists =
            |config: Config| config.nodes.iter().flat_map(|it| it.addresses.values()).any(|it| addresses.contains(it));
        match &text {
            Some(text) if check(text, &host()).is_ok_and(lists) => Ok(()),
            None if !self.remembers() && !self.key.exists() => Ok(()),
            _ => Err(self.other_cluster(&(text, None))),
        }
    }

    /// Installs the files on this machine. If that is refused, nothing changes.
    ///
    /// # Errors
    /// The files are invalid, conflict with those of another cluster, or cannot be written.
    pub(super) fn install(&self, bundle: &Bundle) -> Result<Installed, SetupError> {
        let installed = self.install_on(bundle, &host())?;
        bundle.secrets.install().map(|()| installed)
    }

    fn install_on(&self, bundle: &Bundle, host: &Host) -> Result<Installed, SetupError> {
        let wanted = check(&bundle.configuration, host)?;
        let key = self.key_of(&wanted);
        let old_key = match &key {
            Some(path) => there(fs::read(path), path)?,
            // A cluster without a key does not conflict with a key of another one.
            None => self.text()?.map(|_| Vec::new()),
        };
        let old = (self.text()?, old_key);
        let installed = match &old {
            (None, None) if !self.remembers() => Installed::New,
            (None, Some(key)) if *key == bundle.key && !self.remembers() => Installed::New,
            (Some(text), Some(key))
                if *key == bundle.key && corosync_conf::cluster_name(text) == wanted.totem.cluster_name =>
            {
                if *text == bundle.configuration {
                    return Ok(Installed::Unchanged);
                }
                let same = check(text, host).is_ok_and(|present| nodes(&present) == nodes(&wanted));
                match &bundle.before {
                    Some(before) if before == text => Installed::Changed,
                    _ if same => return Ok(Installed::Different),
                    _ if bundle.replace => Installed::Changed,
                    _ => {
                        return Err(SetupError::ConfigurationDiffers { path: self.configuration.clone() });
                    }
                }
            }
            _ if bundle.replace => {
                self.put_aside()?;
                Installed::New
            }
            _ => return Err(self.other_cluster(&old)),
        };
        self.write(bundle, key.as_deref(), wanted.totem.key.is_some())
            .map_err(|error| SetupError::File { path: self.configuration.clone(), error })?;
        Ok(installed)
    }

    fn other_cluster(&self, (text, _key): &(Option<String>, Option<Vec<u8>>)) -> SetupError {
        let name = text.as_deref().and_then(corosync_conf::cluster_name);
        let what = match (text, name) {
            (Some(_), Some(name)) => format!("{} belongs to another cluster, '{name}'", self.configuration.display()),
            (Some(_), None) => format!("{} belongs to another cluster", self.configuration.display()),
            (None, _) if self.remembers() => format!("{} holds the state of another cluster", self.state.display()),
            (None, _) => format!("{} is another cluster's key", self.key.display()),
        };
        SetupError::OtherCluster { what }
    }

    /// Renames the present files.
    pub(super) fn put_aside(&self) -> Result<(), SetupError> {
        put_aside([&self.configuration, &self.key, &self.state])
    }

    fn write(&self, bundle: &Bundle, key: Option<&Path>, has_inline_key: bool) -> io::Result<()> {
        for path in key.into_iter().chain([self.configuration.as_path()]) {
            let folder = path.parent().unwrap_or(Path::new("/"));
            DirBuilder::new().recursive(true).mode(0o755).create(folder)?;
        }
        if let Some(path) = key.filter(|path| fs::read(path).ok().as_ref() != Some(&bundle.key)) {
            file::write_private(path, |file| {
                file.set_permissions(Permissions::from_mode(0o400))?;
                file.write_all(&bundle.key)
            })?;
        }
        if has_inline_key {
            return file::write_private(&self.configuration, |file| file.write_all(bundle.configuration.as_bytes()));
        }
        let is_new = !self.configuration.exists();
        file::write(&self.configuration, &bundle.configuration)?;
        if is_new {
            // Tools of other users have to read it, so the umask must not count.
            fs::set_permissions(&self.configuration, Permissions::from_mode(0o644))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::machines::Located;
    use super::*;

    fn place(folder: &Path) -> Paths {
        Paths {
            configuration: folder.join("corosync/corosync.conf"),
            key: folder.join("corosync/authkey"),
            state: folder.join("state"),
        }
    }

    fn machine(name: &str, last: u8) -> Located {
        Located { name: name.to_owned(), addresses: vec![[10, 0, 0, last].into()] }
    }

    fn bundle(cluster: &str, key: u8) -> Bundle {
        let configuration = corosync_conf::fresh(cluster, &[machine("n1", 1), machine("n2", 2)]);
        Bundle { configuration, key: vec![key; 256], ..Bundle::default() }
    }

    fn names(folder: &Path) -> Vec<String> {
        let mut names: Vec<String> =
            fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }

    #[test]
    fn files_are_written_once_for_those_who_may_read_them() {
        let folder = tempfile::tempdir().unwrap();
        let (place, host) = (place(folder.path()), Host::new("n1", []));
        assert_eq!(place.install_on(&bundle("web", 1), &host).unwrap(), Installed::New);
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!((mode(&place.configuration), mode(&place.key)), (0o644, 0o400));
        assert_eq!(place.install_on(&bundle("web", 1), &host).unwrap(), Installed::Unchanged);
        let config = check(&place.text().unwrap().unwrap(), &host).unwrap();
        assert_eq!(place.key(&config).unwrap(), [1; 256]);
        // A setting of a single machine stays.
        let own = place.text().unwrap().unwrap().replace("to_syslog: yes", "to_syslog: no");
        fs::write(&place.configuration, &own).unwrap();
        assert_eq!(place.install_on(&bundle("web", 1), &host).unwrap(), Installed::Different);
        assert_eq!(place.text().unwrap().unwrap(), own);
    }

    #[test]
    fn another_cluster_stays_until_it_is_to_be_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let (place, host) = (place(folder.path()), Host::new("n1", []));
        place.install_on(&bundle("old", 1), &host).unwrap();
        let mut new = bundle("web", 2);
        let refused = place.install_on(&new, &host).unwrap_err().to_string();
        assert!(refused.contains("belongs to another cluster, 'old'"), "{refused}");
        fs::create_dir_all(folder.path().join("state/cib")).unwrap();
        new.replace = true;
        assert_eq!(place.install_on(&new, &host).unwrap(), Installed::New);
        assert_eq!((fs::read(&place.key).unwrap()[0], place.remembers()), (2, false));
        assert_eq!(names(&folder.path().join("corosync")).len(), 4, "nothing is lost");
        assert_eq!(names(folder.path()).len(), 2);
    }

    #[test]
    fn what_an_old_cluster_remembers_is_not_taken_along() {
        let folder = tempfile::tempdir().unwrap();
        let (place, host) = (place(folder.path()), Host::new("n1", []));
        fs::create_dir_all(folder.path().join("state/cib")).unwrap();
        assert!(
            place.install_on(&bundle("web", 1), &host).unwrap_err().to_string().contains("state of another cluster")
        );
    }

    #[test]
    fn a_member_takes_what_follows_from_its_file_alone() {
        let folder = tempfile::tempdir().unwrap();
        let (place, host) = (place(folder.path()), Host::new("n2", []));
        let first = bundle("web", 1);
        place.install_on(&first, &host).unwrap();
        let configuration = corosync_conf::with_node(&first.configuration, &machine("n3", 3), 3, 3);
        let next = Bundle { configuration, before: Some(first.configuration.clone()), ..first };
        assert_eq!(place.install_on(&next, &host).unwrap(), Installed::Changed);
        assert_eq!(place.install_on(&next, &host).unwrap(), Installed::Unchanged);
        let unknown = corosync_conf::with_node(&next.configuration, &machine("n4", 4), 4, 4);
        let other = Bundle { configuration: unknown, ..next };
        assert!(
            place.install_on(&other, &host).unwrap_err().to_string().contains("differs from that of the other nodes")
        );
    }

    #[test]
    fn a_cluster_without_encryption_has_no_key() {
        let folder = tempfile::tempdir().unwrap();
        let (place, host) = (place(folder.path()), Host::new("n1", []));
        let mut open = bundle("web", 1);
        open.configuration = open.configuration.replace("crypto_model: metronome", "secauth: off");
        open.key = place.key(&check(&open.configuration, &host).unwrap()).unwrap();
        assert_eq!(open.key, b"");
        assert_eq!(place.install_on(&open, &host).unwrap(), Installed::New);
        assert_eq!(place.install_on(&open, &host).unwrap(), Installed::Unchanged);
        assert!(!place.key.exists());
        let other = Bundle { configuration: open.configuration.replace("web", "other"), ..open };
        assert!(place.install_on(&other, &host).is_err());
    }

    #[test]
    fn a_machine_that_is_no_node_is_told_so() {
        let error =
            check(&bundle("web", 1).configuration, &Host::new("x", [[10, 0, 0, 9].into()])).unwrap_err().to_string();
        assert!(error.ends_with("its name is x, and it has 10.0.0.9"), "{error}");
    }
}
