//! `metronome ring`: runs a ring member on UDP, which can also join Corosync daemons, with requests from standard
//! input. `corosync` runs the same loop.

use super::conf::{self, Conf};
use super::daemon::Daemon;
use super::logger::Logger;
use crate::signals::{self, SignalRequest};
use bytes::Bytes;
use clap::Parser;
use harness_drive::control::{Answer, Event, Question, Reply, Request, Server, socket_path};
use harness_drive::control_handler::ControlHandler;
use harness_drive::event_loop::Attention;
use harness_drive::ipc;
use harness_drive::node::{DeviceSlot, Reader, Rereading, line_of};
use harness_drive::priority;
use harness_drive::ring::{RingDriver, RingError};
use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::mpsc::{Receiver, TryRecvError, channel};
use std::time::{Duration, Instant};
use totem_core::config::CsError;
use totem_core::control::{ControlOutput, CryptoPhase};
use totem_core::groups::GroupName;
use totem_core::member::{Busy, Output};
use totem_core::quorum::{Level, VoteQuorum};
use totem_core::ring::{ConfigurationKind, Guarantee};
use totem_core::wire::NodeId;

const REREAD: u8 = b'r';
/// How often idle tool connections are served, since the rest of a long reply may be pending.
const TOOLS: Duration = Duration::from_millis(5);
/// How long the last messages of a daemon that stops may wait for the token.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// Run a ring member on real sockets. Requests are lines on standard input: `join GROUP`, `leave GROUP`,
/// `send GROUP TEXT`, `burst GROUP COUNT BYTES`, `status`, `quit`. Messages and events of the ring are printed, one on
/// each line. SIGTERM and SIGINT make it leave, SIGHUP does the same as `corosync-cfgtool -R`.
#[derive(Parser)]
#[command(name = "metronome ring")]
pub struct Arguments {
    /// The cluster's configuration.
    #[arg(long, default_value = "/etc/corosync/corosync.conf")]
    config: PathBuf,
    /// The directory for the ring sequence.
    #[arg(long, default_value = "/var/lib/corosync")]
    state_dir: PathBuf,
    /// Print only the number of messages.
    #[arg(long)]
    quiet: bool,
    /// Also print the log for administrators.
    #[arg(long)]
    log: bool,
    /// The socket for the corosync tools; the default is `$METRONOME_SOCKET`.
    #[arg(long)]
    socket: Option<PathBuf>,
    /// Leave after this many seconds.
    #[arg(long)]
    seconds: Option<u64>,
}

/// `ring`: run a ring member on real sockets.
pub fn ring(args: &[String]) -> ExitCode {
    harness_tool::options::run("ring", args, run)
}

/// A burst of messages that is being sent: the group, how many are left, and the size of each in bytes.
struct Burst {
    group: GroupName,
    left: u32,
    payload: Bytes,
}

/// A member with its options.
pub(super) struct MemberOptions {
    path: PathBuf,
    conf: Conf,
    state: PathBuf,
    socket: Option<PathBuf>,
    end: Option<Instant>,
    /// If set, takes requests from standard input and prints events.
    talks: Option<Verbosity>,
    /// What signals ask for, from [`listen`].
    pub(super) signals: Option<UnixStream>,
    /// The log for administrators.
    pub(super) log: Option<Logger>,
}

/// Why a member has ended.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    /// It was told to, and has left the ring.
    Left,
    /// Another node has killed it [QG-6.2].
    Killed,
}

/// What to print.
#[derive(Clone, Copy)]
struct Verbosity {
    quiet: bool,
    log: bool,
}

impl MemberOptions {
    /// A member with this configuration, which was read at `path`. It keeps its ring sequence in `state`.
    pub(super) fn new(path: &Path, conf: Conf, state: PathBuf) -> MemberOptions {
        MemberOptions {
            path: path.to_owned(),
            conf,
            state,
            socket: None,
            end: None,
            talks: None,
            signals: None,
            log: None,
        }
    }
}

/// The state of a running member.
#[derive(Default)]
struct Session {
    talks: Option<Verbosity>,
    logger: Option<Logger>,
    daemon: Daemon,
    /// For tools that watch, and for the quorum device.
    events: Vec<Event>,
    votes: Vec<Output>,
    received: u64,
    bytes: u64,
    bursts: VecDeque<Burst>,
    reload: bool,
    /// The whole cluster is to reload, once the file has been checked here.
    reload_all: bool,
    phases: Vec<(NodeId, CryptoPhase)>,
    end: Option<End>,
}

fn run(arguments: &Arguments) -> Result<(), Box<dyn std::error::Error>> {
    let conf = conf::read(&arguments.config, None)?;
    conf.remarks.iter().for_each(|remark| eprintln!("ring: {remark}"));
    drive(MemberOptions {
        signals: Some(listen()?),
        socket: arguments.socket.clone(),
        end: arguments.seconds.map(|s| Instant::now() + Duration::from_secs(s)),
        talks: Some(Verbosity { quiet: arguments.quiet, log: arguments.log }),
        ..MemberOptions::new(&arguments.config, conf, arguments.state_dir.clone())
    })
    .map(drop)
}

/// A socket with a byte for each signal that asks for something: [`REREAD`], or any other to leave.
pub(super) fn listen() -> io::Result<UnixStream> {
    let (mut waker, woken) = UnixStream::pair()?;
    // An error means that the loop has already ended.
    signals::watch(move |asked| drop(waker.write_all(if asked == SignalRequest::Reread { &[REREAD] } else { b"!" })))?;
    Ok(woken)
}

/// Runs a member until it is to leave. One that takes no requests from standard input is the machine's
/// [daemon](Daemon).
pub(super) fn drive(options: MemberOptions) -> Result<End, Box<dyn std::error::Error>> {
    let MemberOptions { path, conf, state, socket, end, talks, signals, log: logger } = options;
    let config = conf.config.clone();
    // Warnings about the votes are already among the remarks.
    let mut driver = RingDriver::start(&config, &state, &mut Vec::new())?;
    let daemon = if talks.is_some() { Daemon::default() } else { Daemon::new() };
    let mut session = Session { talks, logger, daemon, ..Session::default() };
    session.say(|| format!("node {}", driver.member().node()));
    let clients = talks.is_none().then(|| session.daemon.open(&config));
    let clients = clients.and_then(|opened| opened.inspect_err(|error| session.complain(&ipc::not_opened(error))).ok());
    let handler = ControlHandler::new(config);
    let server = match Server::open(socket.unwrap_or_else(socket_path)) {
        Ok(server) => Some(server),
        Err(e) => {
            session.complain(&format!("tools cannot reach this member: {e}"));
            None
        }
    };
    let device = DeviceSlot::open(handler.config())?;
    let reloads = Reloads::new(conf::reader(path, None, conf));
    let input = talks.map(|_| BufReader::new(io::stdin()));
    EventLoop { input, reloads, device, server, served: Duration::ZERO, handler, clients, session, driver, signals }
        .run(end)
}

/// A member with all its sources of input. The fields are dropped in this order: interfaces first, then the ring.
struct EventLoop {
    /// Standard input, while requests can come from it.
    input: Option<BufReader<io::Stdin>>,
    reloads: Reloads,
    device: DeviceSlot,
    server: Option<Server>,
    /// When the tools were last served.
    served: Duration,
    handler: ControlHandler,
    clients: Option<OwnedFd>,
    session: Session,
    driver: RingDriver,
    signals: Option<UnixStream>,
}

/// The sources that are readable.
struct Ready {
    input: bool,
    signals: bool,
    clients: bool,
    tools: bool,
}

impl EventLoop {
    fn run(mut self, end: Option<Instant>) -> Result<End, Box<dyn std::error::Error>> {
        while self.session.end.is_none() && end.is_none_or(|end| Instant::now() < end) {
            self.session.work(&mut self.driver);
            let now = self.driver.now();
            let ready = self.poll(now)?;
            self.session.daemon.work(ready.clients, &mut self.driver, &mut self.handler);
            if ready.signals {
                self.read_signal()?;
            }
            self.serve_device();
            self.advance_reload();
            if ready.tools || self.served + TOOLS <= now {
                self.serve_tools();
            }
            self.session.events.extend(self.handler.events());
            self.session.events.extend(self.handler.link_events(self.driver.member()));
            for event in self.session.events.drain(..) {
                self.server.iter_mut().for_each(|server| server.publish(&event));
            }
            if ready.input {
                self.read_requests()?;
            }
            self.driver.carry_out(&mut |output| self.session.dispatch(output, &mut self.handler))?;
            for line in self.session.daemon.send(&mut self.driver, self.handler.config()) {
                self.session.log(&Output::Log(line));
            }
            std::io::stdout().flush()?;
        }
        if self.session.talks.is_none() {
            if self.session.end == Some(End::Killed) {
                return Ok(End::Killed);
            }
            self.session.daemon = Daemon::default();
            flush_on_exit(&mut self.driver, &mut self.session)?;
        }
        self.driver.shutdown(&mut |output| self.session.tell(output))?;
        self.session.say(|| "left".to_owned());
        self.session.main("Corosync Cluster Engine exiting normally");
        Ok(End::Left)
    }

    /// Runs the ring until another source is readable or a timer is due.
    fn poll(&mut self, now: Duration) -> Result<Ready, RingError> {
        let wait = Duration::from_millis(if self.session.bursts.is_empty() { 200 } else { 1 });
        let due = self.device.poll_timeout().into_iter().chain(self.session.daemon.poll_timeout());
        let wait = due.map(|at| at.saturating_sub(now)).fold(wait, Duration::min);
        let (attention, wait) = match self.session.daemon.keeps_token(&mut self.driver) {
            Some(timeout) => (Attention::Nothing, wait.min(timeout)),
            None => (Attention::All, wait),
        };
        let mut others: Vec<_> = self.input.iter().map(|input| input.get_ref().as_fd()).collect();
        let of_signals = others.len();
        others.extend(self.signals.as_ref().map(AsFd::as_fd));
        let of_clients = others.len();
        others.extend(self.clients.as_ref().map(AsFd::as_fd));
        let of_tools = others.len();
        others.extend(self.server.iter().flat_map(Server::fds));
        others.extend(self.device.fds());
        let ready = self.driver.poll_while_idle(attention, wait, &others, &mut |output| {
            self.session.dispatch(output, &mut self.handler)
        })?;
        Ok(Ready {
            input: ready[..of_signals].contains(&true),
            signals: ready[of_signals..of_clients].contains(&true),
            clients: ready[of_clients..of_tools].contains(&true),
            tools: ready[of_tools..].contains(&true),
        })
    }

    fn read_signal(&mut self) -> io::Result<()> {
        if let Some(signals) = &mut self.signals {
            let mut asked = [0];
            signals.read_exact(&mut asked)?;
            if asked == [REREAD] {
                self.session.reload_all = true;
            } else {
                self.session.main("Node was shut down by a signal");
                self.session.stop();
            }
        }
        Ok(())
    }

    fn serve_device(&mut self) {
        self.session.votes.drain(..).for_each(|output| self.device.note(self.driver.now(), &output));
        let aside = self.session.daemon.has_device().then(|| self.device.stand_aside()).flatten();
        for line in aside.into_iter().chain(self.device.work(self.driver.now(), self.driver.member())) {
            self.session.main(&format!("quorum device: {line}"));
            self.session.say(|| format!("device {line}"));
        }
    }

    /// Begins a reload that was requested, and applies one that has been read.
    fn advance_reload(&mut self) {
        let EventLoop { reloads, device, handler, session, driver, .. } = self;
        if session.reload_all {
            let checked = reloads.check(driver, session);
            session.reload_all = checked == Err(CsError::TryAgain);
            if checked.is_ok() {
                handler.reply(driver.now(), driver.member(), Question::Request(Request::Reload));
            }
        }
        if std::mem::take(&mut session.reload) {
            reloads.begin();
        }
        if let Some(read) = reloads.ended() {
            reload(read, handler, driver, session);
            if let Err(error) = device.reconfigure(driver.now(), handler.config(), driver.member()) {
                session.complain(&format!("the quorum device was not reconfigured: {error}"));
            }
        }
        std::mem::take(&mut session.phases).into_iter().for_each(|(by, said)| driver.crypto_phase(by, said));
    }

    fn serve_tools(&mut self) {
        let Some(server) = &mut self.server else { return };
        let now = self.driver.now();
        self.served = now;
        server.serve_all(|question| match &question {
            Question::Request(Request::Reload) => match self.reloads.check(&self.driver, &mut self.session) {
                Ok(()) => self.handler.reply(now, self.driver.member(), question),
                Err(why) => Reply::Answer(Answer::Error(why.code())),
            },
            _ => self.handler.reply(now, self.driver.member(), question),
        });
    }

    /// Runs the lines that have arrived on standard input.
    fn read_requests(&mut self) -> io::Result<()> {
        while let Some(input) = &mut self.input {
            let mut line = String::new();
            if input.read_line(&mut line)? == 0 {
                self.input = None;
                break;
            }
            self.session.request(&mut self.driver, line.trim());
            if input.buffer().is_empty() {
                break;
            }
        }
        Ok(())
    }
}

/// Flushes the messages that were acknowledged to clients, and announces that this node's vote is withdrawn if the
/// others need to know [QG-14.3].
fn flush_on_exit(driver: &mut RingDriver, session: &mut Session) -> Result<(), RingError> {
    driver.member().with_votes(VoteQuorum::leave);
    let end = driver.now() + FLUSH_TIMEOUT;
    while let Some(left) = end.checked_sub(driver.now()) {
        let status = driver.member().status();
        if status.outgoing + status.ring.queued == 0 {
            break;
        }
        driver.poll(Some(left), &[], &mut |output| session.log(&output))?;
    }
    Ok(())
}

/// Reads the configuration again, in threads that may wait for a name service while the loop passes the token.
struct Reloads {
    reader: Reader,
    reading: Option<Receiver<Result<Rereading, String>>>,
    /// The result of a check, for a tool that asks until there is one.
    checking: Option<Receiver<Result<Rereading, String>>>,
}

impl Reloads {
    fn new(reader: Reader) -> Reloads {
        Reloads { reader, reading: None, checking: None }
    }

    fn begin(&mut self) {
        self.reading = Some(self.read());
    }

    fn read(&self) -> Receiver<Result<Rereading, String>> {
        let (tell, told) = channel();
        let (reader, refuse) = (self.reader.clone(), tell.clone());
        // If the file is read again meanwhile, nobody takes this result.
        let started = harness_drive::threads::spawn("reload", move || {
            priority::ordinary();
            drop(tell.send(reader()));
        });
        if let Err(error) = started {
            drop(refuse.send(Err(format!("cannot start a thread to read it: {error}"))));
        }
        told
    }

    fn ended(&mut self) -> Option<Result<Rereading, String>> {
        let read = self.reading.as_ref()?.try_recv().ok()?;
        self.reading = None;
        Some(read)
    }

    /// Checks whether the file can be used. Returns "try again" until that is known.
    fn check(&mut self, driver: &RingDriver, session: &mut Session) -> Result<(), CsError> {
        let checking = self.checking.take().unwrap_or_else(|| self.read());
        let checked = match checking.try_recv() {
            Err(TryRecvError::Empty) => {
                self.checking = Some(checking);
                return Err(CsError::TryAgain);
            }
            Err(TryRecvError::Disconnected) => return Err(CsError::InvalidParam),
            Ok(read) => read.and_then(|read| driver.check(&read.config).map_err(|error| error.to_string())),
        };
        checked
            .inspect_err(|why| session.complain(&format!("Unable to reload config file: {why}")))
            .or(Err(CsError::InvalidParam))
    }
}

/// Takes over a configuration that was read again. If it cannot be used, everything stays as it was.
fn reload(
    read: Result<Rereading, String>,
    handler: &mut ControlHandler,
    driver: &mut RingDriver,
    session: &mut Session,
) {
    let read = read.and_then(|read| driver.reload(&read.config).map(|()| read).map_err(|e| e.to_string()));
    session.daemon.reloaded(read.is_ok());
    match read {
        Ok(Rereading { config, mut remarks, .. }) => {
            remarks.extend(harness_node::admin::reload_warning(handler.config(), &config));
            remarks.iter().for_each(|text| session.complain(text));
            if let Some(log) = &mut session.logger {
                log.reconfigure(&config);
            }
            session.events.extend(handler.replace_config(config));
        }
        Err(e) => session.complain(&format!("Unable to reload config file: {e}")),
    }
}

fn list(nodes: &[NodeId]) -> String {
    if nodes.is_empty() {
        return "-".into();
    }
    nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

impl Session {
    /// Prints a line, if requests come from standard input.
    fn say(&self, line: impl FnOnce() -> String) {
        if self.talks.is_some() {
            println!("{}", line());
        }
    }

    /// Logs a line about the program itself.
    fn main(&mut self, text: &str) {
        if let Some(log) = &mut self.logger {
            log.main(Level::Notice, text);
        }
    }

    /// Writes a problem to the log and to the terminal.
    fn complain(&mut self, text: &str) {
        match &mut self.logger {
            Some(log) => log.main(Level::Warning, text),
            None => println!("{text}"),
        }
    }

    /// Logs an output of the member, if it belongs there.
    fn log(&mut self, output: &Output) {
        let Some(log) = &mut self.logger else { return };
        match output {
            Output::Log(line) | Output::Control(ControlOutput::Log(line)) => log.ring(line),
            Output::Notice(notice) => log.ring(&line_of(notice)),
            Output::Synchronized(_) => {
                log.main(Level::Notice, "Completed service synchronization, ready to provide service.");
            }
            _ => {}
        }
    }

    /// Dispatches an output of the member.
    fn dispatch(&mut self, output: Output, handler: &mut ControlHandler) {
        if !self.daemon.note(&output) {
            self.events.extend(handler.note(&output));
            self.votes.extend(matches!(output, Output::Votes(_)).then(|| output.clone()));
            self.tell(output);
        }
    }

    fn stop(&mut self) {
        self.end.get_or_insert(End::Left);
    }

    fn tell(&mut self, output: Output) {
        self.log(&output);
        let Some(Verbosity { quiet, log }) = self.talks else {
            match output {
                Output::Stop => self.stop(),
                Output::Control(control) => self.control(control),
                _ => {}
            }
            return;
        };
        match output {
            Output::Configuration(c) => {
                let kind = match c.kind {
                    ConfigurationKind::Transitional => "transitional",
                    ConfigurationKind::Regular => "regular",
                };
                let (members, joined, left) = (list(&c.members), list(&c.joined), list(&c.left));
                println!("configuration {kind} {} members {members} joined {joined} left {left}", c.ring);
            }
            Output::Synchronized(ring) => println!("synchronized {ring}"),
            Output::Quorum(q) => println!("quorum {} {} members {}", q.quorate, q.ring, list(&q.members)),
            Output::Message { group, from, pid, payload, .. } => {
                self.received += 1;
                self.bytes += payload.len() as u64;
                if !quiet {
                    println!("message {group} from {from}/{pid}: {}", String::from_utf8_lossy(&payload));
                }
            }
            Output::Group(g) => {
                let show = |list: &[totem_core::groups::Address], reasons: bool| {
                    let reason = |r: totem_core::groups::Reason| {
                        if reasons { format!("/{}", r.number()) } else { String::new() }
                    };
                    let each: Vec<_> =
                        list.iter().map(|a| format!("{}/{}{}", a.node, a.pid, reason(a.reason))).collect();
                    if each.is_empty() { "-".into() } else { each.join(",") }
                };
                println!(
                    "group {} members {} joined {} left {}",
                    g.group,
                    show(&g.members, false),
                    show(&g.joined, true),
                    show(&g.left, true)
                );
            }
            Output::Notice(n) if log => println!("log [TOTEM] {n}"),
            Output::Log(line) if log => println!("log {line}"),
            Output::Stop => self.stop(),
            Output::Control(control) => self.control(control),
            _ => {}
        }
    }

    fn control(&mut self, control: ControlOutput) {
        match control {
            ControlOutput::Killed { by, reason } => {
                self.complain(&format!("Killed by node {by} : {reason}"));
                self.end = Some(End::Killed);
            }
            ControlOutput::Stop => self.stop(),
            ControlOutput::Reload { .. } => self.reload = true,
            ControlOutput::CryptoPhase { by, said } => self.phases.push((by, said)),
            _ => {}
        }
    }

    fn request(&mut self, driver: &mut RingDriver, line: &str) {
        let mut words = line.splitn(3, ' ');
        let (verb, group, rest) = (words.next().unwrap_or(""), words.next(), words.next());
        let group = || GroupName::new(group.unwrap_or("").as_bytes());
        match verb {
            "" => {}
            "quit" => self.stop(),
            "status" => self.status(driver),
            "join" | "leave" | "send" | "burst" => {
                let Ok(group) = group() else { return println!("refused: group name") };
                self.group_request(driver, verb, group, rest.unwrap_or(""));
            }
            other => println!("unknown request '{other}'"),
        }
    }

    fn group_request(&mut self, driver: &mut RingDriver, verb: &str, group: GroupName, rest: &str) {
        match verb {
            "join" => {
                if let Err(e) = driver.member().join(group) {
                    println!("refused: {e:?}");
                }
            }
            "leave" => {
                if let Err(e) = driver.member().leave(&group) {
                    println!("refused: {e:?}");
                }
            }
            "send" => {
                let payload = Bytes::copy_from_slice(rest.as_bytes());
                self.bursts.push_back(Burst { group, left: 1, payload });
            }
            _ => {
                let mut numbers = rest.split(' ').map(|n| n.parse::<u32>().unwrap_or(0));
                let (count, size) = (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0));
                let payload = Bytes::from(vec![b'.'; size as usize]);
                self.bursts.push_back(Burst { group, left: count, payload });
            }
        }
    }

    /// Sends messages of bursts, as far as the ring takes them.
    fn work(&mut self, driver: &mut RingDriver) {
        while let Some(burst) = self.bursts.front_mut() {
            while burst.left > 0 {
                match driver.member().send(&burst.group, burst.payload.clone(), Guarantee::Agreed) {
                    Ok(()) => burst.left -= 1,
                    Err(Busy::Synchronising | Busy::Queue { .. }) => return,
                    Err(e) => {
                        println!("refused: {e}");
                        break;
                    }
                }
            }
            self.bursts.pop_front();
        }
    }

    fn status(&self, driver: &mut RingDriver) {
        let (sent, received, dropped) = driver.counts();
        let s = driver.member().status();
        println!(
            "status node {} state {:?} ring {} members {} quorate {} synchronising {} messages {} bytes {} datagrams \
             {sent}/{received}/{dropped}",
            s.ring.node,
            s.ring.state,
            s.ring.ring,
            list(s.ring.members),
            s.quorate,
            s.synchronising,
            self.received,
            self.bytes,
        );
        if let Some(links) = s.links {
            println!("links refused {:?}", links.refusals());
        }
        let c = s.ring.counters;
        println!(
            "counters operational {} gather {} token-lost {} retransmitted {} refused {:?}",
            c.operational_entered, c.gather_entered, c.operational_token_lost, c.mcast_retx, c.refused
        );
    }
}
