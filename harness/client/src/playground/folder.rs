//! The directory of a playground, which holds all its files and identifies it.
//!
//! | file | what |
//! | --- | --- |
//! | `plan` | addresses and ports |
//! | `power.sock` | the control socket for machines, network and services |
//! | `fence_playground` | the fence agent, a client of that socket |
//! | `disk/` | the shared disk |
//! | `n1/` | a machine: `corosync.conf`, `node.log`, `control.sock`, `state/`, `ocf/` (agents), `run/` (PID files) |

use agents::process::Places;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How the directory's name begins.
const PREFIX: &str = "metronome-playground.";

/// A playground's directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Folder(PathBuf);

impl Folder {
    /// Creates a private temporary directory, and lets `fill` populate it.
    ///
    /// # Errors
    /// It cannot be created, or `fill` fails. Nothing is left behind.
    pub fn create(fill: impl FnOnce(&Folder) -> io::Result<()>) -> io::Result<Folder> {
        let folder = tempfile::Builder::new().prefix(PREFIX).permissions(Permissions::from_mode(0o700)).tempdir()?;
        fill(&Folder(folder.path().to_owned()))?;
        Ok(Folder(folder.keep()))
    }

    /// The playground at this path, if there is one.
    pub fn at(path: &Path) -> Option<Folder> {
        Folder::called(path).filter(|_| path.join("plan").is_file())
    }

    fn called(path: &Path) -> Option<Folder> {
        path.file_name()?.to_str()?.starts_with(PREFIX).then(|| Folder(path.to_owned()))
    }

    /// The playground that a control socket belongs to. It may have ended: commands meant for it must still not change
    /// the host.
    pub fn of_socket(socket: &Path) -> Option<Folder> {
        Folder::called(socket.parent()?.parent()?)
    }

    /// All playground directories of this user, running or not.
    pub fn all() -> Vec<Folder> {
        let own = |folder: &Folder| {
            fs::metadata(&folder.0).is_ok_and(|found| found.uid() == rustix::process::geteuid().as_raw())
        };
        let entries = fs::read_dir(std::env::temp_dir()).into_iter().flatten().flatten();
        let mut found: Vec<Folder> = entries.filter_map(|entry| Folder::at(&entry.path())).filter(own).collect();
        found.sort_by(|one, other| one.0.cmp(&other.0));
        found
    }

    /// The directory itself.
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// The socket that accepts commands for the playground.
    pub fn power(&self) -> PathBuf {
        self.0.join("power.sock")
    }

    /// The shared disk.
    pub fn disk(&self) -> PathBuf {
        self.0.join("disk")
    }

    /// A machine's directory.
    pub fn machine(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    /// Where tools reach a node.
    pub fn socket(&self, name: &str) -> PathBuf {
        self.machine(name).join("control.sock")
    }

    /// The agents of the machine whose node listens at this socket.
    pub fn agents(&self, socket: &Path) -> Option<Places> {
        let root = socket.parent()?.join("ocf");
        let ocf_path = vec![root.join("resource.d")];
        Some(Places { ocf_root: root, ocf_path, fence_dir: self.0.clone(), ..Places::default() })
    }

    /// The file into which a node writes its next configuration.
    pub fn next_configuration(&self, name: &str) -> PathBuf {
        self.machine(name).join("state/cib.new")
    }

    /// The directory for the PID files of services. It is emptied at each boot.
    pub fn run(&self, name: &str) -> PathBuf {
        self.machine(name).join("run")
    }

    /// Removes the directory. Retries for a while, because exiting processes may still write there.
    pub fn remove(&self) {
        for _ in 0..100 {
            match fs::remove_dir_all(&self.0) {
                Err(_) if self.0.exists() => std::thread::sleep(Duration::from_millis(20)),
                _ => return,
            }
        }
    }
}
