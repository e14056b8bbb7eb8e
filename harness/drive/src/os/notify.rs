//! Tells the machine's service manager when a node is a member of a ring, its status, that it leaves, and that it is
//! alive. The protocol is that of `sd_notify(3)`: lines in a datagram to the socket in `$NOTIFY_SOCKET`.

use harness_node::Event;
use std::ffi::{OsStr, OsString};
use std::io::{self, ErrorKind};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

/// The connection to the service manager that has started this process.
pub struct Manager {
    socket: UnixDatagram,
    to: SocketAddr,
    /// Lines that it has not taken yet.
    unsent: String,
    /// How often to tell it that the node is alive, if it wants that.
    alive_every: Option<Duration>,
    next_alive: Duration,
    /// Number of iterations of the ring's loop when it was last told.
    ring_iterations: u64,
    members: Vec<String>,
    quorate: bool,
    leaves: bool,
}

impl Manager {
    /// Reads the environment. `None` if no service manager wants to be told, or its socket cannot be used.
    pub fn of_environment() -> Option<Manager> {
        let variable = |name: &str| std::env::var_os(name);
        let own = std::process::id();
        // `$WATCHDOG_USEC` is only for the process in `$WATCHDOG_PID`, and not for a node that was started by its
        // supervisor.
        let meant =
            variable("WATCHDOG_PID").is_none_or(|pid| pid.to_str().and_then(|pid| pid.parse().ok()) == Some(own));
        let timeout = variable("WATCHDOG_USEC").filter(|_| meant);
        Manager::open(&variable("NOTIFY_SOCKET")?, timeout).ok()
    }

    fn open(name: &OsStr, timeout: Option<OsString>) -> io::Result<Manager> {
        let to = match name.as_bytes() {
            [b'@', name @ ..] => SocketAddr::from_abstract_name(name)?,
            _ => SocketAddr::from_pathname(name)?,
        };
        let socket = UnixDatagram::unbound()?;
        socket.set_nonblocking(true)?;
        let timeout = timeout.and_then(|time| time.to_str()?.parse().ok()).filter(|time| *time > 0);
        Ok(Manager {
            socket,
            to,
            unsent: String::new(),
            // Several messages in the manager's time, so that a single late one does not end the node.
            alive_every: timeout.map(|time| Duration::from_micros(time) / 4),
            next_alive: Duration::ZERO,
            ring_iterations: 0,
            members: Vec::new(),
            quorate: false,
            leaves: false,
        })
    }

    /// Takes an event of the node.
    pub fn hear(&mut self, event: &Event) {
        match event {
            Event::Ring { members, .. } => {
                if self.members.is_empty() {
                    self.queue("READY=1");
                }
                self.members.clone_from(members);
            }
            Event::Quorum(quorate) => self.quorate = *quorate,
            _ => return,
        }
        if !self.leaves && !self.members.is_empty() {
            let quorum = if self.quorate { "with quorum" } else { "WITHOUT QUORUM: no resource is started" };
            self.queue(&format!(
                "STATUS=Member of a ring of {}: {}; {quorum}",
                self.members.len(),
                self.members.join(" ")
            ));
        }
    }

    /// Reports that a process without a ring has started.
    pub fn ready(&mut self) {
        self.queue("READY=1");
    }

    /// The node has begun to leave.
    pub(crate) fn leaves(&mut self) {
        self.leaves = true;
        self.queue("STOPPING=1\nSTATUS=Leaves the cluster: its resources move away first");
    }

    /// When to call [`Manager::tick`] next.
    pub fn due(&self) -> Option<Duration> {
        self.alive_every.map(|_| self.next_alive)
    }

    /// Call this in each iteration of the services' loop, with the number of iterations of the ring's loop. The node
    /// counts as alive only while both run.
    pub fn tick(&mut self, now: Duration, ring_iterations: u64) {
        if let Some(every) = self.alive_every.filter(|_| self.next_alive <= now) {
            self.next_alive = now + every;
            if std::mem::replace(&mut self.ring_iterations, ring_iterations) != ring_iterations {
                self.queue("WATCHDOG=1");
            }
        }
        self.send();
    }

    fn queue(&mut self, lines: &str) {
        self.unsent.push_str(lines);
        self.unsent.push('\n');
        self.send();
    }

    /// Sends without waiting. What a busy manager does not take is sent in a later iteration.
    fn send(&mut self) {
        if self.unsent.is_empty() {
            return;
        }
        match self.socket.send_to_addr(self.unsent.as_bytes(), &self.to) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            // Any other error means that nobody listens any more.
            _ => self.unsent.clear(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ring(members: &[&str]) -> Event {
        Event::Ring { id: "1.4".to_owned(), members: members.iter().map(|name| (*name).to_owned()).collect() }
    }

    /// The messages since the last call.
    fn heard(socket: &UnixDatagram) -> Vec<String> {
        socket.set_nonblocking(true).unwrap();
        let mut buffer = [0; 1024];
        let next =
            || socket.recv(&mut buffer).ok().map(|length| String::from_utf8_lossy(&buffer[..length]).into_owned());
        std::iter::from_fn(next).flat_map(|text| text.lines().map(str::to_owned).collect::<Vec<_>>()).collect()
    }

    #[test]
    fn readiness_and_status_are_reported() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("notify");
        let socket = UnixDatagram::bind(&path).unwrap();
        let mut manager = Manager::open(path.as_os_str(), None).unwrap();
        assert_eq!(manager.due(), None);
        manager.hear(&Event::Quorum(false));
        assert_eq!(heard(&socket), [""; 0], "a node that is in no ring is not ready");
        manager.hear(&ring(&["a"]));
        assert_eq!(
            heard(&socket),
            ["READY=1", "STATUS=Member of a ring of 1: a; WITHOUT QUORUM: no resource is started"]
        );
        manager.hear(&ring(&["a", "b"]));
        manager.hear(&Event::Quorum(true));
        assert_eq!(heard(&socket).last().unwrap(), "STATUS=Member of a ring of 2: a b; with quorum");
        manager.leaves();
        manager.hear(&ring(&["a"]));
        assert_eq!(heard(&socket)[0], "STOPPING=1");
        assert_eq!(heard(&socket), [""; 0], "what it does last stays to be seen");
    }

    #[test]
    fn its_watchdog_is_fed_while_both_loops_run() {
        let name = format!("metronome-test-{}", std::process::id());
        let socket = UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(&name).unwrap()).unwrap();
        let mut manager = Manager::open(OsStr::new(&format!("@{name}")), Some("4000000".into())).unwrap();
        let mut fed = |second: u64, ring_iterations: u64| {
            assert!(manager.due().is_some());
            manager.tick(Duration::from_secs(second), ring_iterations);
            heard(&socket).len()
        };
        assert_eq!([fed(0, 1), fed(0, 2), fed(1, 3), fed(2, 3), fed(3, 3), fed(4, 4)], [1, 0, 1, 0, 0, 1]);
    }
}
