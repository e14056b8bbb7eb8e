//! Runs the quorum device of the configuration and passes its votes to the quorum service. Everything that may block
//! has threads of its own, so that the ring's loop never waits: connecting, pinging, disks and commands.

mod arbiter;
mod checks;
mod disk;
mod ping;
mod server_name;
#[cfg(test)]
mod tests;
mod tls;
mod tls_session;

pub use arbiter::{ArbiterServer, ArbiterServerOptions};
#[doc(hidden)]
pub use tls::{check_certificates, try_arbiter};
pub use tls_session::ArbiterTls;

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use crate::certificates::{self, DAY, OF_NODE, Summary};
use crate::os::files::write_unsent;
use crate::priority;
use agents::process::CheckRunner;
use agents::transcript::{Level, LogFilter, Transcript};
use bytes::Bytes;
use harness_node::timeline::Kind;
use totem_core::config::{Config, CsError, DeviceModel, DeviceSettings, HeuristicsSettings, NetSettings};
use totem_core::member::{Member, Output};
use totem_core::quorum::arbiter::{ArbiterClient, ClientOptions};
use totem_core::quorum::{Device, DeviceInput, DeviceOutput, Output as VoteOutput, PingTarget, SharedDisk};
use totem_core::wire::NodeId;

use tls::{Opened, Stream, TlsMode};

/// The name under which the device registers, as Corosync's does.
const NAME: &str = "Qdevice";
/// Bytes that may wait for a server that does not read.
const MAX_UNSENT: usize = 1 << 20;
/// How soon sending is tried again.
const FLUSH_RETRY: Duration = Duration::from_millis(50);
/// How soon a registration that was refused for now is tried again.
const REGISTER_RETRY: Duration = Duration::from_millis(500);

/// The result of a thread's work.
enum WorkerEvent {
    Connected(io::Result<Opened>),
    Device(DeviceInput),
    Checked(io::Result<Vec<Transcript>>),
    /// What a new connection would use.
    Certificates(Vec<Summary>),
}

/// Takes results from threads: they go into a channel, and a byte into a socket wakes the loop.
#[derive(Clone)]
struct Reporter {
    events: Sender<WorkerEvent>,
    wake: std::sync::Arc<UnixStream>,
}

impl Reporter {
    fn report(&self, event: WorkerEvent) {
        if self.events.send(event).is_ok() {
            // If the socket is full, the loop is going to wake anyway.
            let _ = (&*self.wake).write(&[1]);
        }
    }
}

/// How far the registration at the quorum service has come.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Registration {
    /// To be tried at this time.
    Due(Duration),
    Asked,
    Done,
    /// Refused for good, and logged.
    Refused,
}

/// A device with its sockets, threads and clock.
pub struct DeviceDriver {
    device: Box<dyn Device>,
    settings: DeviceSettings,
    registration: Registration,
    /// When to run the checks next.
    checks_at: Option<Duration>,
    checking: bool,
    check_runner: CheckRunner,
    check_filter: LogFilter,
    disk: Option<disk::Worker>,
    stream: Option<Stream>,
    /// The arbiter's answer to a greeting that was sent while connecting, and which the device has yet to send.
    greeting: Option<Bytes>,
    tls: TlsMode,
    /// When to look at the certificates again.
    review_at: Option<Duration>,
    /// Counts the connections so far.
    connection: u64,
    unsent: Vec<u8>,
    /// When to try again to send what did not fit into the socket.
    flush_at: Option<Duration>,
    reporter: Reporter,
    events: Receiver<WorkerEvent>,
    woken: UnixStream,
    log: Vec<(Kind, String)>,
}

impl DeviceDriver {
    /// Starts the device of a configuration; `None` if it has none.
    ///
    /// # Errors
    /// If its keys are wrong, with Corosync's message, or the system refuses something that it needs.
    pub fn start(config: &Config) -> io::Result<Option<DeviceDriver>> {
        let Some(settings) = settings(config)? else { return Ok(None) };
        let (wake, woken) = UnixStream::pair()?;
        wake.set_nonblocking(true)?;
        woken.set_nonblocking(true)?;
        let (sender, events) = channel();
        let reporter = Reporter { events: sender, wake: wake.into() };
        let node = NodeId(config.local_node().id);
        let mut disk = None;
        let device: Box<dyn Device> = match &settings.model {
            DeviceModel::Net(net) => Box::new(ArbiterClient::new(ClientOptions::of(config, &settings, net))),
            DeviceModel::Ping { targets, rule, interval, timeout } => {
                Box::new(PingTarget::new(targets.clone(), *rule, *interval, *timeout))
            }
            DeviceModel::Disk { path, interval, patience: timeout } => {
                let positions = (config.local_node().position, config.nodes.len());
                disk = Some(disk::Worker::start(path.clone(), positions, reporter.clone())?);
                Box::new(SharedDisk::new(node, *interval, *timeout))
            }
        };
        Ok(Some(DeviceDriver {
            device,
            registration: Registration::Due(Duration::ZERO),
            checks_at: settings.heuristics.as_ref().and_then(|h| h.interval),
            checking: false,
            check_runner: CheckRunner::default(),
            check_filter: LogFilter::default(),
            settings,
            disk,
            stream: None,
            greeting: None,
            tls: TlsMode::of(config),
            review_at: None,
            connection: 0,
            unsent: Vec::new(),
            flush_at: None,
            reporter,
            events,
            woken,
            log: Vec::new(),
        }))
    }

    /// What to wait for.
    pub fn fds(&self) -> impl Iterator<Item = BorrowedFd<'_>> {
        std::iter::once(self.woken.as_fd()).chain(self.stream.as_ref().map(AsFd::as_fd))
    }

    /// A number that changes whenever [`fds`](DeviceDriver::fds) do.
    pub fn connection(&self) -> u64 {
        self.connection
    }

    /// When to call [`work`](DeviceDriver::work) at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        let due = if let Registration::Due(at) = self.registration { Some(at) } else { None };
        [self.device.poll_timeout(), due, self.checks_at, self.flush_at, self.review_at].into_iter().flatten().min()
    }

    pub(crate) fn lease_end(&self) -> Option<Duration> {
        self.device.lease_end()
    }

    /// Lines for the log since the last call.
    pub fn take_log(&mut self) -> Vec<String> {
        self.take_log_with_kinds().into_iter().map(|(_, line)| line).collect()
    }

    pub(crate) fn take_log_with_kinds(&mut self) -> Vec<(Kind, String)> {
        std::mem::take(&mut self.log)
    }

    fn log_detail(&mut self, line: String) {
        self.log.push((Kind::Detail, line));
    }

    /// Takes an output of the ring member.
    pub fn note(&mut self, now: Duration, output: &Output) {
        match output {
            Output::Votes(VoteOutput::NodeList { ring, members }) => {
                self.device.handle_input(now, DeviceInput::Ring { ring: *ring, members: members.clone() });
            }
            Output::Votes(VoteOutput::Quorum { quorate, .. }) => {
                self.device.handle_input(now, DeviceInput::Quorate(*quorate));
            }
            Output::Votes(VoteOutput::Registered(result)) => {
                self.registration = match result {
                    Ok(()) => Registration::Done,
                    Err(error) => {
                        self.log_detail(format!("the quorum device was not registered: {error}"));
                        Registration::Refused
                    }
                };
            }
            _ => {}
        }
    }

    /// Does what is due: registers, reads messages, lets the device act, and carries out its outputs.
    pub fn work(&mut self, now: Duration, member: &mut Member) {
        self.register(now, member);
        let mut sink = [0; 64];
        while self.woken.read(&mut sink).is_ok_and(|n| n > 0) {}
        while let Ok(event) = self.events.try_recv() {
            self.handle_event(now, event);
        }
        self.receive(now);
        if self.device.poll_timeout().is_some_and(|at| at <= now) {
            self.device.handle_timeout(now);
        }
        if self.checks_at.is_some_and(|at| at <= now) {
            let interval = self.settings.heuristics.as_ref().and_then(|h| h.interval);
            self.checks_at = interval.map(|interval| now + interval);
            self.check(false);
        }
        if self.review_at.is_some_and(|at| at <= now) {
            self.review_at = Some(now + DAY);
            self.review_certificates();
        }
        while let Some(output) = self.device.poll_output() {
            self.carry_out(now, output, member);
        }
        self.flush(now);
    }

    fn register(&mut self, now: Duration, member: &mut Member) {
        match self.registration {
            Registration::Due(at) if at <= now => {}
            _ => return,
        }
        self.registration = match member.with_votes(|votes| votes.device_register(NAME)) {
            Some(Ok(true)) => Registration::Done,
            Some(Ok(false)) => Registration::Asked,
            Some(Err(CsError::TryAgain)) => Registration::Due(now + REGISTER_RETRY),
            Some(Err(error)) => {
                self.log_detail(format!("the quorum device was not registered: {error}"));
                Registration::Refused
            }
            None => {
                self.log_detail("a quorum device needs quorum.provider: corosync_votequorum".to_owned());
                Registration::Refused
            }
        };
    }

    fn handle_event(&mut self, now: Duration, event: WorkerEvent) {
        let input = match event {
            WorkerEvent::Connected(Ok(Opened { line, greeting, certificates })) => {
                match line.socket().set_nonblocking(true) {
                    Ok(()) => {
                        let _ = line.socket().set_nodelay(true);
                        self.set_stream(Some(line));
                        self.greeting = greeting;
                        self.review_at = (!certificates.is_empty()).then_some(now + DAY);
                        self.warn_of(&certificates);
                        self.check(false);
                        DeviceInput::Connected
                    }
                    Err(_) => DeviceInput::Disconnected,
                }
            }
            WorkerEvent::Connected(Err(error)) => {
                self.log_detail(format!("can't connect to the arbiter: {error}"));
                DeviceInput::Disconnected
            }
            WorkerEvent::Certificates(certificates) => return self.warn_of(&certificates),
            WorkerEvent::Device(input) => input,
            WorkerEvent::Checked(runs) => DeviceInput::Checked(self.end_checks(now, runs)),
        };
        self.device.handle_input(now, input);
    }

    fn receive(&mut self, now: Duration) {
        let mut buffer = [0; 16384];
        while let Some(stream) = &mut self.stream {
            match stream.read(&mut buffer) {
                Ok(0) => return self.disconnect(now),
                Ok(n) => self.device.handle_input(now, DeviceInput::Received(Bytes::copy_from_slice(&buffer[..n]))),
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => return,
                Err(error) => {
                    self.log_detail(format!("the connection to the arbiter has ended: {error}"));
                    return self.disconnect(now);
                }
            }
        }
    }

    fn set_stream(&mut self, stream: Option<Stream>) {
        self.stream = stream;
        self.greeting = None;
        self.connection += 1;
        self.unsent.clear();
    }

    fn disconnect(&mut self, now: Duration) {
        self.set_stream(None);
        self.device.handle_input(now, DeviceInput::Disconnected);
    }

    fn flush(&mut self, now: Duration) {
        self.flush_at = None;
        let Some(stream) = &mut self.stream else { return };
        if write_unsent(stream, &mut self.unsent).is_err() || self.unsent.len() > MAX_UNSENT {
            self.disconnect(now);
        } else if !self.unsent.is_empty() {
            self.flush_at = Some(now + FLUSH_RETRY);
        }
    }

    fn carry_out(&mut self, now: Duration, output: DeviceOutput, member: &mut Member) {
        match output {
            DeviceOutput::Vote { yes, ring } => {
                let master_wins = self.settings.master_wins;
                member.with_votes(|votes| {
                    if master_wins {
                        let _ = votes.device_master_wins(NAME, true);
                    }
                    votes.device_votes(now, NAME, &*self.device, yes, ring);
                });
            }
            DeviceOutput::Connect => self.connect(),
            DeviceOutput::Disconnect => {
                self.flush(now);
                self.set_stream(None);
            }
            DeviceOutput::Send(bytes) => match self.greeting.take() {
                Some(answer) => self.device.handle_input(now, DeviceInput::Received(answer)),
                None => self.unsent.extend_from_slice(&bytes),
            },
            DeviceOutput::Check => self.check(true),
            DeviceOutput::Ping(targets) => {
                if let DeviceModel::Ping { timeout, .. } = self.settings.model {
                    let reporter = self.reporter.clone();
                    // The device gives up at its timeout, so the result must be there earlier.
                    let timeout = timeout.mul_f64(0.9);
                    let started = crate::threads::spawn("quorum ping", move || {
                        let answered = ping::ask(&targets, timeout).unwrap_or_default();
                        reporter.report(WorkerEvent::Device(DeviceInput::Reachable(answered)));
                    });
                    self.log.extend(started.err().map(|error| (Kind::Detail, format!("cannot ping: {error}"))));
                }
            }
            DeviceOutput::WriteSlot(slot) => {
                if let Some(disk) = &self.disk {
                    disk.write(slot);
                }
            }
            DeviceOutput::Log(text) => self.log_detail(text),
        }
    }

    fn connect(&self) {
        let DeviceModel::Net(net) = &self.settings.model else { return };
        let (net, reporter, mode) = (net.clone(), self.reporter.clone(), self.tls);
        let started = crate::threads::spawn("arbiter", move || {
            priority::ordinary();
            let opened = connect(&net).and_then(|socket| {
                socket.set_read_timeout(Some(net.connect_timeout))?;
                socket.set_write_timeout(Some(net.connect_timeout))?;
                tls::open(socket, &net.cluster, mode, Path::new(OF_NODE))
            });
            reporter.report(WorkerEvent::Connected(opened));
        });
        if let Err(error) = started {
            self.reporter.report(WorkerEvent::Connected(Err(error)));
        }
    }

    /// A connection outlasts its certificates, so only a new one shows which are in force.
    fn review_certificates(&self) {
        let DeviceModel::Net(net) = &self.settings.model else { return };
        let (net, reporter) = (net.clone(), self.reporter.clone());
        // Without a thread they are checked the next time.
        let _ = crate::threads::spawn("certificates", move || {
            priority::ordinary();
            let directory = Path::new(OF_NODE);
            let found = connect(&net).and_then(|socket| try_arbiter(socket, &net.cluster, directory));
            reporter.report(WorkerEvent::Certificates(
                found.unwrap_or_else(|_| certificates::in_file(&directory.join(certificates::NODE))),
            ));
        });
    }

    fn warn_of(&mut self, certificates: &[Summary]) {
        let advice = |warning| format!("{warning}: `metronome setup --renew --arbiter` renews the certificates");
        self.log.extend(certificates::warnings(certificates).map(|warning| (Kind::Detail, advice(warning))));
    }

    /// Runs the configured heuristics, unless they run already. They may take longer when the device waits for them
    /// after a change of the ring.
    fn check(&mut self, in_round: bool) {
        let Some(HeuristicsSettings { timeout, sync_timeout, commands, .. }) = &self.settings.heuristics else {
            return;
        };
        if std::mem::replace(&mut self.checking, true) {
            return;
        }
        let limit = if in_round { *sync_timeout } else { *timeout };
        let (commands, reporter, runner) = (commands.clone(), self.reporter.clone(), self.check_runner.clone());
        let started = crate::threads::spawn("heuristics", move || {
            priority::ordinary();
            reporter.report(WorkerEvent::Checked(checks::run(&runner, commands, limit)));
        });
        if let Err(error) = started {
            self.reporter.report(WorkerEvent::Checked(Err(error)));
        }
    }

    /// Logs new failures and warnings of the heuristics. Returns whether they have passed.
    fn end_checks(&mut self, now: Duration, runs: io::Result<Vec<Transcript>>) -> bool {
        self.checking = false;
        let Ok(runs) = runs.map_err(|error| self.log_detail(format!("cannot run the heuristics: {error}"))) else {
            return false;
        };
        let passed = checks::have_passed(&runs);
        let new = runs.into_iter().filter_map(|run| self.check_filter.admit(now, run));
        new.filter(|run| run.level != Level::Info).for_each(|run| self.log.extend(checks::log_lines(&run)));
        passed
    }
}

fn settings(config: &Config) -> io::Result<Option<DeviceSettings>> {
    DeviceSettings::read(config)
        .map_err(|e| io::Error::other(e.place().map_or_else(|| e.to_string(), |place| format!("{e} ({place})"))))
}

/// Tries every address of the arbiter, IPv6 first if both are allowed, as Corosync does.
fn connect(net: &NetSettings) -> io::Result<TcpStream> {
    let mut all: Vec<SocketAddr> = (net.host.as_str(), net.port).to_socket_addrs()?.collect();
    all.retain(|a| net.ip_version == 0 || a.is_ipv6() == (net.ip_version == 6));
    all.sort_by_key(SocketAddr::is_ipv4);
    let mut last = io::Error::new(io::ErrorKind::NotFound, format!("{} has no address", net.host));
    for address in all {
        match TcpStream::connect_timeout(&address, net.connect_timeout) {
            Ok(stream) => return Ok(stream),
            Err(error) => last = error,
        }
    }
    Err(last)
}
