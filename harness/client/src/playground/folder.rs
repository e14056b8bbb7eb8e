//! The folder of a playground: everything that it writes is in there, and who finds it finds the playground.
//!
//! | file | what |
//! | --- | --- |
//! | `plan` | addresses and ports |
//! | `power.sock` | who speaks there switches machines, cables and services |
//! | `fence_playground` | the fence device: it speaks there, too |
//! | `disk/` | what all machines reach, as a shared disk |
//! | `n1/` | a machine: `corosync.conf`, `node.log`, `control.sock`, `state/`, `ocf/` with its agent, `run/` with what runs |

use agents::process::Places;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How the folder's name begins.
const PREFIX: &str = "metronome-playground.";

/// A playground's folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Folder(PathBuf);

impl Folder {
    /// Creates a private temporary folder, and lets `fill` populate it.
    ///
    /// # Errors
    /// It cannot be created, or `fill` fails. Nothing is left behind.
    pub fn create(fill: impl FnOnce(&Folder) -> io::Result<()>) -> io::Result<Folder> {
        let folder = tempfile::Builder::new().prefix(PREFIX).permissions(Permissions::from_mode(0o700)).tempdir()?;
        fill(&Folder(folder.path().to_owned()))?;
        Ok(Folder(folder.keep()))
    }

    /// The folder behind a path, if it is one.
    pub fn at(path: &Path) -> Option<Folder> {
        Folder::called(path).filter(|_| path.join("plan").is_file())
    }

    fn called(path: &Path) -> Option<Folder> {
        path.file_name()?.to_str()?.starts_with(PREFIX).then(|| Folder(path.to_owned()))
    }

    /// The playground in which a node listens at this socket, or did so: who still means that one does not mean this
    /// machine.
    pub fn of_socket(socket: &Path) -> Option<Folder> {
        Folder::called(socket.parent()?.parent()?)
    }

    /// Those of this user that are there, whether they still run or not.
    pub fn all() -> Vec<Folder> {
        let own = |place: &Folder| {
            fs::metadata(&place.0).is_ok_and(|found| found.uid() == rustix::process::geteuid().as_raw())
        };
        let entries = fs::read_dir(std::env::temp_dir()).into_iter().flatten().flatten();
        let mut found: Vec<Folder> = entries.filter_map(|entry| Folder::at(&entry.path())).filter(own).collect();
        found.sort_by(|one, other| one.0.cmp(&other.0));
        found
    }

    /// The folder itself.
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

    /// A machine's folder.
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

    /// Where a service notes its process; empty after each boot.
    pub fn run(&self, name: &str) -> PathBuf {
        self.machine(name).join("run")
    }

    /// Removes it. Who still writes there is about to end: it is tried for a while.
    pub fn remove(&self) {
        for _ in 0..100 {
            match fs::remove_dir_all(&self.0) {
                Err(_) if self.0.exists() => std::thread::sleep(Duration::from_millis(20)),
                _ => return,
            }
        }
    }
}
