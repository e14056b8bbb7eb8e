//! Creates a playground: chooses its addresses, and writes its configurations and agents.

use crate::setup::files::new_key;
use cib_core::quoting::shell_path;
use harness_client::playground::Folder;
use serde::{Deserialize, Serialize};
use std::fs::{self, Permissions};
use std::io::{self, ErrorKind, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// The maximum length of a socket's path: unix(7).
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
    /// Reads the plan of a running playground.
    pub(super) fn read(place: &Folder) -> io::Result<Plan> {
        Ok(serde_json::from_slice(&fs::read(place.path().join("plan"))?)?)
    }

    /// Finds free addresses and ports.
    fn find() -> io::Result<Plan> {
        let free = |address: Ipv4Addr| Ok::<u16, io::Error>(TcpListener::bind((address, 0))?.local_addr()?.port());
        let random = harness_drive::transport::random().map_err(io::Error::other)?;
        let mut refused = io::Error::from(ErrorKind::AddrNotAvailable);
        for (&[a, b], ring_port) in random.as_chunks::<2>().0.iter().zip([5405, 15405, 25405].into_iter().cycle()) {
            // Other programs tend to use the lowest networks.
            let network = [64 | a >> 2, b];
            let (shop_port, database_port) = (free(Ipv4Addr::LOCALHOST)?, free(Ipv4Addr::LOCALHOST)?);
            let plan = Plan { network, ring_port, shop_port, database_port };
            let taken = |(from, to)| UdpSocket::bind(plan.ring(from, to)).err();
            match pairs().find_map(taken) {
                None => return Ok(plan),
                Some(error) => refused = error,
            }
        }
        Err(io::Error::new(refused.kind(), format!("no free addresses below 127.0.0.0/8: {refused}")))
    }

    /// The address at which machine `from` reaches the ring member on machine `to`: a relay, unless they are the same.
    pub(super) fn ring(&self, from: usize, to: usize) -> SocketAddr {
        (self.address(from, to), self.ring_port).into()
    }

    fn address(&self, from: usize, to: usize) -> Ipv4Addr {
        let [a, b] = self.network;
        Ipv4Addr::new(127, a, b, (10 * (from + 1) + to + 1) as u8)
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

    fn corosync_conf(&self, from: usize, key: &Path) -> String {
        let node = |(to, name): (usize, &&str)| {
            let (address, id) = (self.address(from, to), to + 1);
            format!("    node {{\n        ring0_addr: {address}\n        name: {name}\n        nodeid: {id}\n    }}\n")
        };
        let nodes: String = MACHINES.iter().enumerate().map(node).collect();
        let (port, key) = (self.ring_port, key.display());
        format!(
            "totem {{\n    version: 2\n    cluster_name: playground\n    transport: knet\n    address_translation: \
             yes\n    crypto_model: metronome\n    keyfile: {key}\n    \
             interface {{\n        linknumber: 0\n        mcastport: {port}\n    }}\n\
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

/// Writes everything that the machines need to start.
///
/// # Errors
/// A write fails, or the path of the directory is too long for a socket.
pub(super) fn populate(place: &Folder) -> io::Result<()> {
    let longest = place.socket(MACHINES[0]);
    if longest.as_os_str().len() > LONGEST_SOCKET {
        let text = format!("{}: the path is too long for a socket: set TMPDIR to a shorter one", longest.display());
        return Err(io::Error::new(ErrorKind::InvalidInput, text));
    }
    let plan = Plan::find()?;
    fs::write(place.path().join("plan"), serde_json::to_vec(&plan)?)?;
    fs::create_dir(place.path().join("disk"))?;
    let (key, secret) = (place.path().join("authkey"), new_key().map_err(io::Error::other)?);
    harness_tool::file::write_private(&key, |file| file.write_all(&secret))?;
    let program = harness_tool::program::path()?;
    let script = |path: PathBuf, text: &str| {
        let text = text.replace("@PROGRAM@", &shell_path(&program)).replace("@PLACE@", &shell_path(place.path()));
        fs::write(&path, text)?;
        fs::set_permissions(&path, Permissions::from_mode(0o755))
    };
    script(place.path().join("fence_playground"), FENCE)?;
    for (machine, name) in MACHINES.iter().enumerate() {
        let agents = place.machine(name).join("ocf/resource.d/playground");
        fs::create_dir_all(&agents)?;
        script(agents.join("service"), &SERVICE.replace("@MACHINE@", name))?;
        fs::write(place.machine(name).join("corosync.conf"), plan.corosync_conf(machine, &key))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use totem_core::config::{Config, Host, Mode};

    #[test]
    fn each_machine_sees_the_others_through_cables_of_its_own() {
        let plan = Plan { network: [70, 1], ring_port: 5405, shop_port: 1, database_port: 2 };
        let mut addresses: Vec<SocketAddr> = pairs().map(|(from, to)| plan.ring(from, to)).collect();
        assert_eq!(addresses[5], "127.70.1.23:5405".parse().unwrap());
        addresses.dedup();
        assert_eq!(addresses.len(), 9);
        let config =
            Config::read(&plan.corosync_conf(1, Path::new("/key")), Mode::default(), &Host::new("n2", [])).unwrap();
        assert_eq!((config.local_node().id, config.nodes.len()), (2, 3));
        assert!(config.totem.is_protected());
        assert_eq!(config.links[0].bind.to_string(), "127.70.1.22");
    }

    #[test]
    fn only_a_playgrounds_folder_is_taken_for_one() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("plan"), "").unwrap();
        assert_eq!(Folder::at(folder.path()), None);
        let place = Folder::create(populate).unwrap();
        assert_eq!(Folder::of_socket(&place.socket("n2")).as_ref(), Some(&place));
        assert_eq!(Folder::of_socket(Path::new("/run/metronome/control.sock")), None);
        place.remove();
        assert!(!place.path().exists());
        assert_eq!(Folder::of_socket(&place.socket("n2")), Some(place));
    }
}
