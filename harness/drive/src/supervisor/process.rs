//! The supervisor's process.

use super::notices::Peers;
use super::ports;
use super::{Line, record};
use crate::node::Clock;
use crate::transport;
use agents::process::{Places, Runner};
use harness_node::supervisor::{Output, Supervisor};
use rustix::process::{Pid, Signal, kill_process_group};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream as StdStream;
use std::path::Path;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::net::UnixStream;
use tokio::process::Child;

/// The longest time that a starting node needs until it has the ring's ports.
const HANDOVER: Duration = Duration::from_secs(2);
/// How often to look at processes that are no children of this one.
const POLL: Duration = Duration::from_millis(100);

/// Starts the node again, with a connection to this supervisor as its standard input.
pub(super) type Relaunch<'a> = &'a dyn Fn(StdStream) -> io::Result<Child>;

/// The supervisor's end of a connection to a node.
enum Connection {
    /// The node has yet to send its ports.
    New(UnixStream),
    Open(Lines<BufReader<UnixStream>>),
    Ended,
}

impl Connection {
    fn new(stream: StdStream) -> io::Result<Connection> {
        stream.set_nonblocking(true)?;
        Ok(Connection::New(UnixStream::from_std(stream)?))
    }

    /// The next line; `None` at the end. The node's ports come first, and replace those in `held`.
    async fn next(&mut self, held: &mut Vec<OwnedFd>) -> Option<String> {
        if let Connection::New(stream) = self {
            let ports = ports::take(stream).await;
            if let (Ok(ports), Connection::New(stream)) = (ports, std::mem::replace(self, Connection::Ended)) {
                if !ports.is_empty() {
                    // When the old ones close, the others ask this node whether it is there. Just then another start,
                    // such as that of systemd, may be replacing it.
                    let old = std::mem::replace(held, ports);
                    tokio::spawn(async move {
                        tokio::time::sleep(HANDOVER).await;
                        drop(old);
                    });
                }
                *self = Connection::Open(BufReader::new(stream).lines());
            }
        }
        match self {
            Connection::Open(lines) => lines.next_line().await.ok().flatten(),
            _ => None,
        }
    }
}

/// Runs the supervisor of the node at the other end of `node`, until nothing is left to supervise. `socket` is that
/// node's control socket; `log` takes lines for the administrator.
///
/// # Errors
/// The connection cannot be used.
pub async fn supervise(
    node: StdStream,
    socket: &Path,
    places: Places,
    relaunch: Relaunch<'_>,
    log: &mut dyn FnMut(String),
) -> io::Result<()> {
    let (clock, (mut runner, mut exits)) = (Clock::default(), Runner::new(places));
    runner.record_in(record::agents_directory(socket));
    let mut transcripts = runner.report_transcripts();
    let id = u64::from_le_bytes(transport::random()?[..8].try_into().expect("eight bytes"));
    let machine = Supervisor::new(id, clock.epoch(), clock.now());
    let (connection, ports) = (Some(Connection::new(node)?), Vec::new());
    let mut driver =
        Driver { machine, clock, runner, relaunch, log, connection, ports, process: None, child: None, peers: None };
    loop {
        // Before the outputs, which may end this process.
        while let Ok(transcript) = transcripts.try_recv() {
            transcript.log_lines().for_each(&mut *driver.log);
        }
        while let Some(output) = driver.machine.poll_output() {
            if output == Output::End {
                return Ok(());
            }
            driver.carry_out(output).await;
        }
        let poll = (driver.connection.is_none() || !driver.machine.orphans().is_empty()).then(|| clock.now() + POLL);
        let due = driver.machine.poll_timeout().into_iter().chain(poll).min();
        tokio::select! {
            line = next(&mut driver.connection, &mut driver.ports) => match line {
                Some(line) => driver.read(&line),
                None => driver.node_ended().await,
            },
            Some(transcript) = transcripts.recv() => transcript.log_lines().for_each(&mut *driver.log),
            Some((run, exit)) = exits.recv() => driver.machine.handle_exit(clock.now(), run, exit),
            () = tokio::time::sleep_until(clock.instant(due.unwrap_or_default())), if due.is_some() => {
                driver.poll_processes(socket);
                driver.machine.handle_timeout(clock.now());
            }
        }
    }
}

async fn next(connection: &mut Option<Connection>, ports: &mut Vec<OwnedFd>) -> Option<String> {
    match connection {
        Some(connection) => connection.next(ports).await,
        None => std::future::pending().await,
    }
}

struct Driver<'a> {
    machine: Supervisor,
    clock: Clock,
    runner: Runner,
    relaunch: Relaunch<'a>,
    log: &'a mut dyn FnMut(String),
    connection: Option<Connection>,
    ports: Vec<OwnedFd>,
    /// The process id of the last node.
    process: Option<u32>,
    /// The node, if this supervisor has started it.
    child: Option<Child>,
    peers: Option<Peers>,
}

impl Driver<'_> {
    async fn carry_out(&mut self, output: Output) {
        match output {
            Output::StartNode => {
                if let Err(error) = self.start_node() {
                    (self.log)(format!("cannot start this node again: {error}"));
                    self.machine.handle_node_end(self.clock.now());
                }
            }
            Output::Run(call) => self.runner.start(&call),
            Output::Kill(run, scope) => self.runner.kill(run, scope),
            Output::KillOrphan(process) => {
                if let Some(group) = i32::try_from(process).ok().and_then(Pid::from_raw) {
                    // It may have ended just now.
                    let _ = kill_process_group(group, Signal::KILL);
                }
            }
            Output::Send(notice) => self.peers.iter().for_each(|peers| peers.send(&notice)),
            Output::ClosePorts => self.ports.clear(),
            Output::HandOverPorts => tokio::time::sleep(HANDOVER).await,
            Output::Log(text) => (self.log)(text),
            _ => {}
        }
    }

    fn start_node(&mut self) -> io::Result<()> {
        let (ours, theirs) = StdStream::pair()?;
        let connection = Connection::new(ours)?;
        self.child = Some((self.relaunch)(theirs)?);
        self.connection = Some(connection);
        Ok(())
    }

    fn read(&mut self, line: &str) {
        match serde_json::from_str(line) {
            Ok(Line::Process(process)) => self.process = Some(process),
            Ok(Line::Peers(peers)) => self.peers = Some(peers),
            Ok(Line::Message(message)) => self.machine.handle_message(self.clock.now(), message),
            // It was cut short when the node ended.
            Err(_) => {}
        }
    }

    async fn node_ended(&mut self) {
        self.connection = None;
        ports::share(&self.ports);
        if let Some(mut child) = self.child.take()
            && let Ok(status) = child.wait().await
            && !status.success()
        {
            (self.log)(format!("the restarted node has failed ({status})"));
        }
        self.machine.handle_node_end(self.clock.now());
    }

    fn poll_processes(&mut self, socket: &Path) {
        let is_another = |owner| Some(owner) != self.process && is_alive(owner);
        if self.connection.is_none() && record::owner(socket).is_some_and(is_another) {
            self.machine.handle_replacement(self.clock.now());
        }
        for orphan in self.machine.orphans().into_iter().filter(|orphan| !is_alive(*orphan)) {
            self.machine.handle_orphan_end(self.clock.now(), orphan);
        }
    }
}

/// Whether a process exists and is no zombie. Its state follows its name in parentheses (proc(5)).
fn is_alive(process: u32) -> bool {
    let stat = std::fs::read(format!("/proc/{process}/stat")).unwrap_or_default();
    String::from_utf8_lossy(&stat).rsplit_once(") ").is_some_and(|(_, rest)| !rest.starts_with(['Z', 'X']))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::io::Write;
    use std::os::unix::fs::PermissionsExt;

    #[tokio::test]
    async fn a_resource_is_stopped_after_the_agent_that_its_node_has_left() {
        let directory = tempfile::tempdir().unwrap();
        let (provider, calls) = (directory.path().join("test"), directory.path().join("calls"));
        std::fs::create_dir(&provider).unwrap();
        let script = format!("#!/bin/sh\necho \"$1 $OCF_RESKEY_ip\" >>{}\necho busy >&2\n", calls.display());
        std::fs::write(provider.join("address"), script).unwrap();
        std::fs::set_permissions(provider.join("address"), std::fs::Permissions::from_mode(0o755)).unwrap();
        let start = format!("sleep 0.5; echo start >>{}", calls.display());
        let mut orphan = std::process::Command::new("sh").args(["-c", &start]).spawn().unwrap();
        let mut cib = harness_node::empty_cib();
        cib.remove(cib.child(cib.root(), "status").unwrap());
        let (cib, agent) = (cib.write(), agents::standard::AgentName::ocf("test", "address"));
        let (mut node, ours) = StdStream::pair().unwrap();
        ports::give(&node, &[] as &[OwnedFd]).unwrap();
        for message in [
            json!({"Configured": {"id": 1, "name": "n1", "cib": cib, "utc_offset": 0, "beside_pacemaker": false}}),
            json!({"Active": ["vip", {"agent": agent, "parameters": {"ip": "10.0.0.9"}, "promoted": false}]}),
            json!({"AgentStarted": {"run": 1, "process": orphan.id(), "timeout_ms": 60_000}}),
            json!({"Ends": "StaysDown"}),
        ] {
            writeln!(node, "{}", json!({"Message": message})).unwrap();
        }
        drop(node);
        let places = Places { ocf_path: vec![directory.path().to_owned()], ..Places::default() };
        let (socket, never, mut lines) = (directory.path().join("socket"), |_| panic!("started again"), Vec::new());
        let mut log = |line| lines.push(line);
        let supervising = supervise(ours, &socket, places, &never, &mut log);
        tokio::time::timeout(Duration::from_secs(50), supervising).await.unwrap().unwrap();
        assert!(lines.contains(&"vip | busy".to_owned()), "{lines:?}");
        assert!(orphan.wait().unwrap().success());
        assert_eq!(std::fs::read_to_string(calls).unwrap(), "start\nstop 10.0.0.9\n");
    }

    #[tokio::test]
    async fn the_connections_of_a_crashed_node_outlast_the_start_of_the_next() {
        let [(mut peer, crashed), (node, supervisor)] = [(); 2].map(|()| StdStream::pair().unwrap());
        let mut held = vec![OwnedFd::from(crashed)];
        ports::give(&node, &[OwnedFd::from(StdStream::pair().unwrap().0)]).unwrap();
        drop(node);
        assert_eq!(Connection::new(supervisor).unwrap().next(&mut held).await, None);
        peer.set_nonblocking(true).unwrap();
        let mut read = || io::Read::read(&mut peer, &mut [0]);
        assert_eq!(read().unwrap_err().kind(), io::ErrorKind::WouldBlock);
        while read().is_err() {
            tokio::time::sleep(HANDOVER / 4).await;
        }
    }
}
