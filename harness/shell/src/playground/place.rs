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
use serde::{Deserialize, Serialize};
use std::fs::{self, Permissions};
use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How the folder's name begins.
const PREFIX: &str = "metronome-playground.";
/// A longer path is no socket's: unix(7).
const LONGEST_SOCKET: usize = 107;
/// The machines.
pub(super) const MACHINES: [&str; 3] = ["n1", "n2", "n3"];

const SERVICE: &str = include_str!("service.sh");
const FENCE: &str = include_str!("fence.sh");

/// Addresses and ports, all of this machine's loopback.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Plan {
    /// The network `127.A.B.0/24` that nobody else uses.
    network: [u8; 2],
    /// Where ring members listen.
    pub(super) ring_port: u16,
    /// The shop's port, on its own address and on each machine.
    pub(super) shop_port: u16,
    /// Where the database listens.
    pub(super) database_port: u16,
}

impl Plan {
    /// One whose addresses are free.
    fn find() -> io::Result<Plan> {
        let free = |address: Ipv4Addr| Ok::<u16, io::Error>(TcpListener::bind((address, 0))?.local_addr()?.port());
        let random = harness_drive::transport::random().map_err(io::Error::other)?;
        let mut refused = io::Error::from(ErrorKind::AddrNotAvailable);
        for (&[a, b], ring_port) in random.as_chunks::<2>().0.iter().zip([5405, 15405, 25405].into_iter().cycle()) {
            // The first networks are where others look for addresses of their own.
            let network = [64 | a >> 2, b];
            let (shop_port, database_port) = (free(Ipv4Addr::LOCALHOST)?, free(Ipv4Addr::LOCALHOST)?);
            let plan = Plan { network, ring_port, shop_port, database_port };
            let taken = |(seer, seen)| UdpSocket::bind(plan.ring(seer, seen)).err();
            match pairs().find_map(taken) {
                None => return Ok(plan),
                Some(error) => refused = error,
            }
        }
        Err(io::Error::new(refused.kind(), format!("no free addresses below 127.0.0.0/8: {refused}")))
    }

    /// Where machine `seer` finds the ring member on machine `seen`: on another one there is a cable between them.
    pub(super) fn ring(&self, seer: usize, seen: usize) -> SocketAddr {
        (self.address(seer, seen), self.ring_port).into()
    }

    fn address(&self, seer: usize, seen: usize) -> Ipv4Addr {
        let [a, b] = self.network;
        Ipv4Addr::new(127, a, b, (10 * (seer + 1) + seen + 1) as u8)
    }

    /// The web server on this machine.
    pub(super) fn web(&self, machine: usize) -> SocketAddr {
        (self.address(machine, machine), self.shop_port).into()
    }

    /// The address of the shop, on whichever machine it is.
    pub(super) fn shop(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.shop_port).into()
    }

    pub(super) fn database(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.database_port).into()
    }

    fn corosync_conf(&self, seer: usize) -> String {
        let node = |(seen, name): (usize, &&str)| {
            let (address, id) = (self.address(seer, seen), seen + 1);
            format!("    node {{\n        ring0_addr: {address}\n        name: {name}\n        nodeid: {id}\n    }}\n")
        };
        let nodes: String = MACHINES.iter().enumerate().map(node).collect();
        let port = self.ring_port;
        format!(
            "totem {{\n    version: 2\n    cluster_name: playground\n    transport: knet\n    address_translation: \
             yes\n    interface {{\n        linknumber: 0\n        mcastport: {port}\n    }}\n\
             }}\n\nnodelist {{\n{nodes}}}\n\n\
             quorum {{\n    provider: corosync_votequorum\n\
             }}\n\nlogging {{\n    to_stderr: yes\n    to_syslog: no\n    to_logfile: no\n\
             }}\n\nsystem {{\n    sched_rr: no\n\
             }}\n"
        )
    }
}

/// Every machine with every machine.
pub(super) fn pairs() -> impl Iterator<Item = (usize, usize)> {
    (0..MACHINES.len()).flat_map(|one| (0..MACHINES.len()).map(move |other| (one, other)))
}

/// A playground's folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Place(PathBuf);

impl Place {
    /// A new one with everything in it that machines need to start.
    ///
    /// # Errors
    /// The system refuses, or the folder for temporary files has too long a name.
    pub(super) fn create() -> io::Result<Place> {
        let folder = tempfile::Builder::new().prefix(PREFIX).permissions(Permissions::from_mode(0o700)).tempdir()?;
        let place = Place(folder.path().to_owned());
        let longest = place.socket(MACHINES[0]);
        if longest.as_os_str().len() > LONGEST_SOCKET {
            let text = format!("{}: too long a path for a socket: set TMPDIR to a shorter one", longest.display());
            return Err(io::Error::new(ErrorKind::InvalidInput, text));
        }
        place.fill()?;
        // From here on it goes when the playground ends.
        let _ = folder.keep();
        Ok(place)
    }

    fn fill(&self) -> io::Result<()> {
        let plan = Plan::find()?;
        fs::write(self.0.join("plan"), serde_json::to_vec(&plan)?)?;
        fs::create_dir(self.0.join("disk"))?;
        let program = harness_tool::program::path()?;
        let script = |path: PathBuf, text: &str| {
            let text = text.replace("@PROGRAM@", &quoted(&program)).replace("@PLACE@", &quoted(&self.0));
            fs::write(&path, text)?;
            fs::set_permissions(&path, Permissions::from_mode(0o755))
        };
        script(self.0.join("fence_playground"), FENCE)?;
        for (machine, name) in MACHINES.iter().enumerate() {
            let agents = self.machine(name).join("ocf/resource.d/playground");
            fs::create_dir_all(&agents)?;
            script(agents.join("service"), &SERVICE.replace("@MACHINE@", name))?;
            fs::write(self.machine(name).join("corosync.conf"), plan.corosync_conf(machine))?;
        }
        Ok(())
    }

    /// The folder behind a path, if it is one.
    pub(super) fn at(path: &Path) -> Option<Place> {
        Place::called(path).filter(|_| path.join("plan").is_file())
    }

    fn called(path: &Path) -> Option<Place> {
        path.file_name()?.to_str()?.starts_with(PREFIX).then(|| Place(path.to_owned()))
    }

    /// The playground in which a node listens at this socket, or did so: who still means that one does not mean this
    /// machine.
    pub(super) fn of_socket(socket: &Path) -> Option<Place> {
        Place::called(socket.parent()?.parent()?)
    }

    /// Those of this user that are there, whether they still run or not.
    pub(super) fn all() -> Vec<Place> {
        let own = |place: &Place| {
            fs::metadata(&place.0).is_ok_and(|found| found.uid() == rustix::process::geteuid().as_raw())
        };
        let entries = fs::read_dir(std::env::temp_dir()).into_iter().flatten().flatten();
        let mut found: Vec<Place> = entries.filter_map(|entry| Place::at(&entry.path())).filter(own).collect();
        found.sort_by(|one, other| one.0.cmp(&other.0));
        found
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    /// # Errors
    /// It cannot be read: the playground has ended, perhaps.
    pub(super) fn plan(&self) -> io::Result<Plan> {
        Ok(serde_json::from_slice(&fs::read(self.0.join("plan"))?)?)
    }

    pub(super) fn power(&self) -> PathBuf {
        self.0.join("power.sock")
    }

    pub(super) fn disk(&self) -> PathBuf {
        self.0.join("disk")
    }

    pub(super) fn machine(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    /// Where tools reach a node.
    pub(super) fn socket(&self, name: &str) -> PathBuf {
        self.machine(name).join("control.sock")
    }

    /// The agents of the machine whose node listens at this socket.
    pub(super) fn agents(&self, socket: &Path) -> Option<Places> {
        let root = socket.parent()?.join("ocf");
        let ocf_path = vec![root.join("resource.d")];
        Some(Places { ocf_root: root, ocf_path, fence_dir: self.0.clone(), ..Places::default() })
    }

    /// The file into which a node writes its next configuration.
    pub(super) fn next_configuration(&self, name: &str) -> PathBuf {
        self.machine(name).join("state/cib.new")
    }

    /// Where a service notes its process; empty after each boot.
    pub(super) fn run(&self, name: &str) -> PathBuf {
        self.machine(name).join("run")
    }

    /// Removes it. Who still writes there is about to end: it is tried for a while.
    pub(super) fn remove(&self) {
        for _ in 0..100 {
            match fs::remove_dir_all(&self.0) {
                Err(_) if self.0.exists() => std::thread::sleep(Duration::from_millis(20)),
                _ => return,
            }
        }
    }
}

/// A path as one word of a shell.
fn quoted(path: &Path) -> String {
    format!("'{}'", path.display().to_string().replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use totem_core::config::{Config, Host, Mode};

    #[test]
    fn each_machine_sees_the_others_through_cables_of_its_own() {
        let plan = Plan { network: [70, 1], ring_port: 5405, shop_port: 1, database_port: 2 };
        let mut addresses: Vec<SocketAddr> = pairs().map(|(seer, seen)| plan.ring(seer, seen)).collect();
        assert_eq!(addresses[5], "127.70.1.23:5405".parse().unwrap());
        addresses.dedup();
        assert_eq!(addresses.len(), 9);
        let config = Config::read(&plan.corosync_conf(1), Mode::Strict, &Host::new("n2", [])).unwrap();
        assert_eq!((config.local_node().id, config.nodes.len()), (2, 3));
        assert_eq!(config.links[0].bind.to_string(), "127.70.1.22");
    }

    #[test]
    fn only_a_playgrounds_folder_is_taken_for_one() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("plan"), "").unwrap();
        assert_eq!(Place::at(folder.path()), None);
        let place = Place::create().unwrap();
        assert_eq!(Place::of_socket(&place.socket("n2")).as_ref(), Some(&place));
        assert_eq!(Place::of_socket(Path::new("/run/metronome/control.sock")), None);
        place.remove();
        assert!(!place.path().exists());
        assert_eq!(Place::of_socket(&place.socket("n2")), Some(place));
    }

    #[test]
    fn a_path_is_one_word_for_a_shell() {
        assert_eq!(quoted(Path::new("/it's here/x")), r"'/it'\''s here/x'");
    }
}
