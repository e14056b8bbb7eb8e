//! Starts three members of either system, connects to them and finds the leader.

use crate::grpc::Client;
use crate::process::Process;
use crate::{Result, TIMEOUT, tls};
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{env, fmt, fs};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;

pub(crate) const NAMES: [&str; 3] = ["n1", "n2", "n3"];
/// Group ids by which the packet filter tells the members apart.
const GROUPS: [u32; 3] = [60_001, 60_002, 60_003];
const RETRY_INTERVAL: Duration = Duration::from_millis(20);
/// Several times the number of consecutive writes after which a fleet makes their sender the leader.
const HANDOVER_WRITES: usize = 64;

#[derive(Clone, Copy)]
pub(crate) enum System {
    Fleet,
    Etcd,
}

impl fmt::Display for System {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            System::Fleet => "fleet",
            System::Etcd => "etcd",
        })
    }
}

/// The discriminant is the index of such a member in a [`Cluster`].
#[derive(Clone, Copy)]
pub(crate) enum Role {
    Leader = 0,
    Follower = 1,
}

#[derive(clap::Args)]
pub(crate) struct Settings {
    /// The etcd executable
    #[arg(long, default_value = "etcd")]
    etcd: PathBuf,
    /// etcd's election timeout. Its heartbeat interval is a tenth of this
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(100..=10_000))]
    pub(crate) election_timeout_ms: u32,
    /// Where the members store their data. Choose a disk: on tmpfs, a sync does nothing
    #[arg(long, default_value = env!("CARGO_TARGET_TMPDIR"))]
    directory: PathBuf,
}

impl Settings {
    pub(crate) fn etcd_version(&self) -> Result<String> {
        let path = self.etcd.display();
        let output = Command::new(&self.etcd).arg("--version").output();
        let output = output.map_err(|error| format!("cannot run {path}: {error}; install etcd or use --etcd"))?;
        let text = String::from_utf8_lossy(&output.stdout);
        let version = text.lines().find_map(|line| line.strip_prefix("etcd Version: "));
        Ok(version.ok_or_else(|| format!("{path} --version prints no etcd version"))?.to_owned())
    }
}

/// Three running members, with the leader first. Dropping it kills them and deletes their data.
pub(crate) struct Cluster {
    pub(crate) clients: Vec<Client>,
    pub(crate) processes: Vec<Process>,
    pub(crate) groups: [u32; 3],
    _directory: TempDir,
}

impl Cluster {
    /// Returns once every member has acknowledged a write. For a packet filter, each gets a group id of its own, and
    /// the first member of a fleet holds a lease.
    pub(crate) async fn start(system: System, settings: &Settings, is_filtered: bool) -> Result<Cluster> {
        let directory = fs::create_dir_all(&settings.directory)
            .and_then(|()| TempDir::with_prefix_in("etcd-bench-", &settings.directory))
            .map_err(|error| format!("{}: {error}", settings.directory.display()))?;
        let connector = tls::generate(directory.path())?;
        let addresses = free_addresses(2 * NAMES.len())?;
        let (peers, listeners) = addresses.split_at(NAMES.len());
        let mut processes = Vec::new();
        for (index, name) in NAMES.into_iter().enumerate() {
            let member = Member { index, directory: directory.path(), listen: listeners[index], peers };
            let mut command = match system {
                System::Fleet => member.fleet_command(is_filtered && index == 0)?,
                System::Etcd => member.etcd_command(settings),
            };
            if is_filtered {
                command.gid(GROUPS[index]);
            }
            processes.push(Process::spawn(command, directory.path().join(format!("{name}.log")))?);
        }

        let mut cluster = Cluster { clients: Vec::new(), processes, groups: GROUPS, _directory: directory };
        let mut last_error = "no response".into();
        let ready = timeout(TIMEOUT, async {
            while let Err(error) = cluster.connect(system, listeners, &connector).await {
                last_error = error;
                sleep(RETRY_INTERVAL).await;
            }
        });
        ready.await.map_err(|_| cluster.explain(format!("not ready after {TIMEOUT:?}: {last_error}")))?;
        Ok(cluster)
    }

    /// Appends the end of each member's log to an error.
    pub(crate) fn explain(&self, error: impl fmt::Display) -> String {
        let logs: Vec<_> = self.processes.iter().map(Process::log_tail).collect();
        format!("{error}\n{}", logs.join("\n"))
    }

    async fn connect(&mut self, system: System, listeners: &[SocketAddr], connector: &TlsConnector) -> Result<()> {
        self.clients.clear();
        for address in listeners {
            let client = Client::connect(*address, connector).await?;
            client.put(0).await?;
            self.clients.push(client);
        }
        let leader = self.leader(system).await?;
        self.clients.swap(Role::Leader as usize, leader);
        self.processes.swap(Role::Leader as usize, leader);
        self.groups.swap(Role::Leader as usize, leader);
        Ok(())
    }

    async fn leader(&self, system: System) -> Result<usize> {
        match system {
            // A fleet does not report its leader, but a member that is the only sender becomes it. [SV-18.2] rule 5
            System::Fleet => {
                for number in 0..HANDOVER_WRITES {
                    self.clients[0].put(number).await?;
                }
                Ok(0)
            }
            System::Etcd => {
                for (index, client) in self.clients.iter().enumerate() {
                    if client.is_leader().await? {
                        return Ok(index);
                    }
                }
                Err("etcd has no leader".into())
            }
        }
    }
}

/// Distinct loopback addresses that are currently free for both TCP and UDP.
fn free_addresses(count: usize) -> Result<Vec<SocketAddr>> {
    let (mut addresses, mut reserved) = (Vec::new(), Vec::new());
    while addresses.len() < count {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?;
        reserved.push(listener);
        if UdpSocket::bind(address).is_ok() {
            addresses.push(address);
        }
    }
    Ok(addresses)
}

/// What a member's command line is made from.
struct Member<'a> {
    index: usize,
    directory: &'a Path,
    listen: SocketAddr,
    peers: &'a [SocketAddr],
}

impl Member<'_> {
    fn fleet_command(&self, holds_lease: bool) -> Result<Command> {
        let mut command = Command::new(env::current_exe()?);
        command.args(["member", NAMES[self.index]]).arg(self.directory).arg(self.listen.to_string());
        command.args(self.peers.iter().map(ToString::to_string)).args(holds_lease.then_some("--lease"));
        Ok(command)
    }

    fn etcd_command(&self, settings: &Settings) -> Command {
        let url = |address: &SocketAddr| format!("https://{address}");
        let (name, peer, client) = (NAMES[self.index], url(&self.peers[self.index]), url(&self.listen));
        let all: Vec<_> = NAMES.iter().zip(self.peers).map(|(name, peer)| format!("{name}={}", url(peer))).collect();
        let mut command = Command::new(&settings.etcd);
        command
            .args(["--name", name, "--initial-cluster", &all.join(","), "--peer-client-cert-auth"])
            .args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer])
            .args(["--listen-client-urls", &client, "--advertise-client-urls", &client])
            .arg(format!("--election-timeout={}", settings.election_timeout_ms))
            .arg(format!("--heartbeat-interval={}", settings.election_timeout_ms / 10));
        for (option, file) in [
            ("--data-dir", name),
            ("--cert-file", tls::CERTIFICATE),
            ("--key-file", tls::KEY),
            ("--peer-cert-file", tls::CERTIFICATE),
            ("--peer-key-file", tls::KEY),
            ("--peer-trusted-ca-file", tls::CERTIFICATE),
        ] {
            command.arg(option).arg(self.directory.join(file));
        }
        command
    }
}
