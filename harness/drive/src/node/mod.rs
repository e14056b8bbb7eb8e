//! A whole cluster node on this machine: sockets, files, agents, clock and tools around [`Node`].
//!
//! [`drive`] runs the node in several threads. The ring member has one of its own, which waits for nothing but
//! datagrams. The calling task serves everything above the ring. Writing to disk, starting programs, long questions and
//! the scheduler have further threads.
//!
//! A slow disk delays only what relies on it: changes are acknowledged when they are written, and a ring is entered
//! when its number is. If the disk cannot be written to any more, the node says so, tries again, and keeps its
//! resources.

pub(crate) mod admin;
mod agent_runs;
mod answers;
mod device;
mod disk;
mod embedded;
pub(crate) mod enabled_units;
mod host_questions;
mod journal;
mod log_levels;
mod pacemaker_clients;
mod pauses;
mod records;
mod reloads;
mod responder;
mod ring_loop;
mod scheduler_inputs;
mod server;
mod services;
mod supervision;
pub(crate) mod trace_events;
mod workers;

pub use disk::takeover::{TakeoverError, check_takeover};
pub use disk::{Disk, DiskError, backup, restore};
pub use embedded::{Embedded, NodeHandle, StartError};
pub use server::Listener;
pub(crate) use server::{ControlServer, ToolRequest};
// Only for the program `metronome`.
#[doc(hidden)]
pub use {
    self::drive_supervised as drive_guarded,
    admin::{ConfFile, Rollback, is_private_file, read_file},
    device::DeviceSlot,
    disk::secrets::Eraser,
    journal::Journal,
    records::{InputRow, RecordPaths},
    reloads::{Reader, Reread as Rereading},
    responder::Responder,
    scheduler_inputs::Inputs,
    services::{kind_of, line_of},
};

use crate::calendar::Calendar;
use crate::control::Reply;
use crate::control_handler::ControlHandler;
use crate::notify::Manager;
use crate::remote::{Connections, Key};
use crate::supervisor::{Feeding, Sbd, Supervision, notices};
use crate::transport::Transport;
use agent_runs::Running;
use agents::native::Registry;
use agents::process::{Places, Runner};
use agents::standard::{Exit, RunId};
use agents::transcript::{RateLimit, Transcript};
use answers::{Answers, Parts};
use bytes::Bytes;
use embedded::Callback;
use harness_node::sbd::Handshake;
use harness_node::timeline::{Kind, Line};
use harness_node::{EventOr, Node, NodeEvent, Output, SavedInput, Series, Services, ServicesOutput};
use policy_core::coordinator::controller::Load;
use records::Reading;
use ring_loop::{Command, Ring, RingEvent};
use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::time::{Duration, Instant};
use thiserror::Error;
use tokio::signal::unix::Signal;
use tokio::sync::mpsc::{Receiver, UnboundedReceiver};
use totem_core::config::Config;
use totem_core::member;
use totem_core::quorum::{Level, LogLine};
use trace_events::About;
use workers::{Workers, Writer, Written};

/// The monotonic clock of a node.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    origin: Instant,
}

impl Default for Clock {
    /// A clock whose origin is now.
    fn default() -> Self {
        Clock { origin: Instant::now() }
    }
}

impl Clock {
    /// Time since the origin.
    pub fn now(&self) -> Duration {
        self.origin.elapsed()
    }

    /// Calendar time of the origin, since 1970, by the machine's present clock.
    pub fn epoch(&self) -> Duration {
        disk::since_1970().saturating_sub(self.now())
    }

    pub(crate) fn instant(&self, at: Duration) -> tokio::time::Instant {
        (self.origin + at).into()
    }
}

/// How long a node that ends waits for its last writes.
const LAST_WRITES: Duration = Duration::from_secs(5);
/// Iterations of the services' loop that take longer than this are logged.
const LONG_ITERATION: Duration = Duration::from_secs(1);

/// How often the load of the machine is measured.
const LOAD_EVERY: Duration = Duration::from_secs(30);

/// What to do on [`Output::Reset`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum OnReset {
    /// End the node, and leave the machine alone. Only fencing then makes sure that its resources are gone.
    #[default]
    End,
    /// Have the kernel restart the machine at once, without synchronising disks.
    Reboot,
}

/// Restarts this machine without synchronising or unmounting anything. Returns only if that fails.
fn restart_machine() -> std::io::Result<()> {
    // Magic SysRq is the quickest way, if the kernel has it and allows it.
    let _ = std::fs::write("/proc/sysrq-trigger", "b");
    Ok(rustix::system::reboot(rustix::system::RebootCommand::Restart)?)
}

/// Takes the lines of a node's log.
pub type Sink = Box<dyn FnMut(&Line)>;
/// Reads the cluster's configuration again.
pub type Reread = Box<dyn FnMut() -> Result<Config, String>>;

/// Everything a node needs of its machine.
pub struct Adapters {
    /// The node's clock. The node must have been made with a time from it.
    pub clock: Clock,
    /// The node's sockets.
    pub transport: Transport,
    /// The node's state directory. The node must have been made from its files.
    pub disk: Disk,
    /// Where the node's agents are.
    pub places: Places,
    /// Answers tools of the ring.
    pub control_handler: ControlHandler,
    /// Where tools connect, if anywhere.
    pub control: Option<Listener>,
    /// The secret that it shares with remote hosts; without it none can be connected.
    pub remote_key: Option<Key>,
    /// Where the node's log goes.
    pub log: Sink,
    /// Reads its configuration again when a tool asks for that.
    pub reread: Reread,
    /// Completes when the node is to leave the cluster. Its resources move away first.
    pub stop: Pin<Box<dyn Future<Output = ()>>>,
    /// What to do if the node has to reset its machine.
    pub on_reset: OnReset,
}

/// Takes events of a node. Must not block.
pub(crate) type Observer<T> = Box<dyn FnMut(&T)>;

/// What a node of the command line has in addition to its [`Adapters`].
#[derive(Default)]
#[doc(hidden)]
pub struct Beside {
    /// Reads its configuration again, in a thread that may wait; used instead of [`Adapters::reread`].
    pub reader: Option<Reader>,
    /// The file that the reader reads. With it, the node serves admin RPC.
    pub conf: Option<ConfFile>,
    /// Takes the log lines of the ring with their priorities. Without it they are details in the node's log.
    pub ring_log: Option<Observer<LogLine>>,
    /// Takes the other log lines with their priorities; used instead of [`Adapters::log`].
    pub node_log: Option<Observer<(Level, Line)>>,
    /// Takes each configuration that comes into use.
    pub reconfigured: Option<Observer<Config>>,
    /// Keeps the scheduler's inputs.
    pub inputs: Option<Inputs>,
    /// Writes the journal.
    pub journal: Option<Journal>,
    /// Files that other nodes and tools may read.
    pub record_paths: RecordPaths,
    /// The service manager that has started the node.
    pub manager: Option<Manager>,
    /// Tells of each SIGHUP, which asks for the same as `corosync-cfgtool -R`.
    pub hangup: Option<Signal>,
    /// Agents written in Rust.
    pub native: Registry,
    /// Calls from the program that embeds the node.
    pub looks: Option<UnboundedReceiver<Callback>>,
    /// Whether to open Corosync's [local sockets](crate::ipc).
    pub local_sockets: bool,
    /// Whether to open [those of Pacemaker](crate::pacemaker).
    pub pacemaker_sockets: bool,
}

/// Why a node has ended.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum DriveError {
    /// The cluster software has ended with an exit code other than 0: 1 after an error, 100 to stay down.
    #[error("the cluster software has ended (code {code})")]
    Ended {
        /// The code.
        code: u8,
    },
    /// The node had to reset its machine, which [`OnReset::End`] forbids.
    #[error("the node had to reset its machine at once, and has ended instead")]
    Reset,
    /// Something cannot be written durably.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// Sockets cannot be read, or not be used with the runtime.
    #[error("sockets: {0}")]
    Sockets(#[source] io::Error),
    /// The configuration of the quorum device is wrong.
    #[error("quorum device: {0}")]
    Device(#[source] io::Error),
}

impl DriveError {
    /// The exit status for it.
    pub fn exit_code(&self) -> u8 {
        match self {
            DriveError::Ended { code } => *code,
            DriveError::Reset => 100,
            _ => 1,
        }
    }
}

/// Runs a node until it ends. Needs a tokio runtime with I/O and time.
///
/// # Errors
/// The node ended other than by leaving cleanly.
pub async fn drive(node: Node, io: Adapters) -> Result<(), DriveError> {
    drive_supervised(node, io, &mut Supervision::default(), Beside::default()).await
}

/// Runs a node like [`drive`], with a supervisor that is told which services run here.
#[doc(hidden)]
pub async fn drive_supervised(
    node: Node,
    io: Adapters,
    supervision: &mut Supervision,
    beside: Beside,
) -> Result<(), DriveError> {
    Driver::start(node, io, supervision, beside).await?.run().await
}

/// Whether a node has ended because it, or whoever stopped it, wanted so. After any other end it may be started again
/// at once.
fn was_decided(end: &Result<(), DriveError>) -> bool {
    matches!(end, Ok(()) | Err(DriveError::Ended { .. } | DriveError::Reset))
}

struct Driver<'g> {
    node: Services,
    supervision: &'g mut Supervision,
    ring: Ring,
    clock: Clock,
    disk: Writer,
    workers: Workers,
    log: Sink,
    reread: Reread,
    reloads: reloads::Reloads,
    admin: Option<admin::AdminHandle>,
    beside: Beside,
    stop: Option<Pin<Box<dyn Future<Output = ()>>>>,
    on_reset: OnReset,
    runner: Runner,
    ends: UnboundedReceiver<(RunId, Exit)>,
    running: BTreeMap<RunId, Running>,
    transcripts: Receiver<Transcript>,
    /// Limits the transcripts of each remote host.
    remote_limits: BTreeMap<String, RateLimit>,
    control_server: ControlServer,
    clients: crate::pacemaker::Sockets,
    handshake: Handshake,
    remotes: Connections,
    answers: Answers,
    reading: Reading,
    units: enabled_units::EnabledUnits,
    /// When to measure the machine's load next.
    next_load: Duration,
    /// The process id of each agent.
    processes: UnboundedReceiver<(RunId, u32)>,
    /// Datagrams of supervisors.
    notices: Receiver<Bytes>,
    calendar: Calendar,
    end: Option<Result<(), DriveError>>,
}

impl<'g> Driver<'g> {
    async fn start(
        mut node: Node,
        mut io: Adapters,
        supervision: &'g mut Supervision,
        mut beside: Beside,
    ) -> Result<Driver<'g>, DriveError> {
        // No other node relies on this one yet, so its first outputs can be carried out here, in order.
        let (mut first, mut unwritten, mut failure) = (Vec::new(), Vec::new(), None);
        while let Some(output) = node.poll_typed() {
            let EventOr::Output(output) = output else {
                first.push(output);
                continue;
            };
            match output {
                Output::Transmit { link, to, datagram } => {
                    io.transport.queue(u8::try_from(link).unwrap_or(u8::MAX), to, datagram);
                }
                Output::Persist(step) if failure.is_some() => unwritten.push(step),
                Output::Persist(step) => {
                    if let Err(error) = io.disk.carry_out(&step) {
                        // A full disk keeps nobody from starting. Everything else is a mistake in the configuration.
                        failure = Some(error.disk_failure(io.disk.path())?);
                        unwritten.push(step);
                    }
                }
                Output::Member(said) => {
                    // The first keys of the votes are among these, and the ring's loop does not see them.
                    io.control_handler.note(&said);
                    first.push(EventOr::Output(Output::Member(said)));
                }
                other => first.push(EventOr::Output(other)),
            }
        }
        io.transport.flush();
        io.control_handler.fix_votes();
        let directory = io.disk.path().display().to_string();
        beside.record_paths.eraser =
            Some(io.disk.erase_secrets(beside.record_paths.inputs.clone()).map_err(DriveError::Sockets)?);
        let (member, services) = node.into_parts();
        let agents = io.control.as_ref().map_or_else(|| io.disk.path().join("agents"), Listener::agents_directory);
        let control_server = ControlServer::open(io.control).map_err(DriveError::Sockets)?;
        let (notices, config) = (io.transport.divert(notices::PREFIX), io.control_handler.config().clone());
        let ring = Ring::start(
            member,
            io.clock,
            io.transport,
            io.control_handler,
            control_server.events(),
            beside.local_sockets,
        )
        .await;
        beside.record_paths.units = Some(enabled_units::UnitSource::new(services.name(), &io.places));
        let (mut runner, ends) = Runner::new(io.places);
        runner.record_in(agents);
        let processes = runner.report_processes();
        let clients = crate::pacemaker::Sockets::new(control_server.requests());
        let mut driver = Driver {
            node: services,
            supervision,
            ring: ring.map_err(DriveError::Device)?,
            clock: io.clock,
            disk: Writer::start(io.disk).map_err(DriveError::Sockets)?,
            workers: Workers::start().map_err(DriveError::Sockets)?,
            log: io.log,
            reread: io.reread,
            reloads: reloads::Reloads::new(beside.reader.take(), config.clone()),
            admin: None,
            beside,
            stop: Some(io.stop),
            on_reset: io.on_reset,
            transcripts: runner.report_transcripts(),
            remote_limits: BTreeMap::new(),
            runner,
            ends,
            running: BTreeMap::new(),
            remotes: Connections::new(io.remote_key, clients.node.clone()),
            control_server,
            clients,
            handshake: Handshake::default(),
            answers: Answers::default(),
            reading: Reading::default(),
            units: Default::default(),
            next_load: Duration::ZERO,
            processes,
            notices,
            calendar: Calendar::default(),
            end: None,
        };
        #[cfg(feature = "pacemaker-remote")]
        if driver.remotes.can_reach_pacemaker_remote().await {
            driver.node.enable_pacemaker_remote();
        }
        driver.start_admin().map_err(DriveError::Sockets)?;
        driver.node.name_directory(&directory);
        if let Some(inputs) = &driver.beside.inputs {
            driver.node.keep_inputs(&inputs.prefix(), ".bz2", inputs.next());
        }
        if driver.beside.journal.is_some() {
            driver.node.tell_news();
        }
        driver.note_event(&NodeEvent::Started);
        driver.begin_supervision(&config);
        if driver.beside.pacemaker_sockets {
            driver.open_pacemaker_sockets();
        }
        for output in first {
            match output {
                EventOr::Event(event) => driver.note_event(&event),
                EventOr::Output(output) => driver.carry_out(output),
            }
        }
        if let Some(why) = failure {
            driver.node.begin_unstored(driver.clock.now(), unwritten, &why);
        }
        Ok(driver)
    }

    async fn run(mut self) -> Result<(), DriveError> {
        self.drain();
        while self.end.is_none() {
            let watchdog = self.supervision.watchdog.as_ref().map(Feeding::due);
            let manager = self.beside.manager.as_ref().and_then(Manager::due);
            let native = self.beside.native.poll_timeout();
            let sbd = self.supervision.sbd.as_ref().map(Sbd::due);
            let due =
                [self.node.poll_timeout(), watchdog, sbd, manager, native, self.units_due()].into_iter().flatten();
            let due = due.chain(self.units.due).fold(self.next_load, Duration::min);
            let due = self.clock.instant(due);
            tokio::select! {
                said = self.ring.next() => self.handle_ring_event(said),
                Some((run, exit)) = self.ends.recv() => self.agent_ended(run, exit),
                Some((run, process)) = self.processes.recv() => self.agent_started(run, process),
                Some(transcript) = self.transcripts.recv() => self.log_transcript(None, transcript),
                Some(datagram) = self.notices.recv() => self.handle_notice(&datagram),
                Some(ask) = self.control_server.next() => self.answer(ask),
                Some(message) = self.clients.next() => {
                    // An answer after the end of the lease would let sbd go on feeding, should this loop then hang.
                    self.watch_sbd();
                    self.serve_client(message);
                }
                (remote, event) = self.remotes.next() => self.handle_remote_event(&remote, event),
                Some(written) = self.disk.next() => self.written(written),
                Some(callback) = async { self.beside.looks.as_mut()?.recv().await } => self.feed(callback),
                Some(news) = self.reloads.next() => self.handle_reload_event(news),
                Some(()) = async { self.beside.hangup.as_mut()?.recv().await } => self.reload_all(),
                Some((wanted, found)) = self.reading.next() => {
                    self.feed(|node, now| node.give_record(now, &wanted, found.map_err(|error| error.to_string())));
                }
                Some(problems) = self.units.next() => self.feed(|node, now| node.report_enabled_units(now, &problems)),
                done = self.workers.next() => if let Some(done) = done {
                    self.feed(|node, now| node.handle_done(now, done));
                },
                () = tokio::time::sleep_until(due) => {}
                () = async { self.stop.as_mut().expect("checked").await }, if self.stop.is_some() => {
                    self.stop = None;
                    self.note_leaving();
                    let keeps_ring = self.is_ring_only();
                    self.feed(|node, now| node.keep_ring(now, keeps_ring));
                    self.feed(|node, now| node.shutdown(now));
                }
            }
            self.node.handle_ring_state(self.clock.now(), self.ring.is_settled(), self.ring.lease_renewal());
            self.node.handle_needed_votes(Some(self.ring.needed_votes()));
            if self.node.poll_timeout().is_some_and(|at| at <= self.clock.now()) {
                self.feed(|node, now| node.handle_timeout(now));
            }
            while let Some((run, exit)) = self.beside.native.poll(self.clock.now()) {
                self.node.serve_agents(self.clock.now(), &mut self.beside.native);
                self.agent_ended(run, exit);
            }
            self.node.serve_agents(self.clock.now(), &mut self.beside.native);
            self.measure_load();
            self.look_for_enabled_units();
            self.tell_calendar();
            self.feed_watchdog();
            self.watch_sbd();
            self.follow_units();
            if let Some(manager) = &mut self.beside.manager {
                manager.tick(self.clock.now(), self.ring.iterations());
            }
        }
        self.sign_off_from_sbd().await;
        // The last commands to the ring, such as leaving it, are carried out before the end.
        self.ring.end();
        self.write_last().await;
        let end = self.end.take().expect("the loop ended");
        let code = end.as_ref().map_or_else(DriveError::exit_code, |()| 0);
        self.note_event(&NodeEvent::Ended(code));
        // The loop may not have had to wait since a tool asked it to leave. That tool's task has yet to write the
        // answer, and ends with the runtime.
        tokio::task::yield_now().await;
        end
    }

    /// Finishes the last writes, unless the disk hangs.
    async fn write_last(&mut self) {
        let all = async {
            loop {
                let steps = self.node.poll_write();
                if steps.is_none() && !self.node.is_writing() {
                    // What is left has just failed.
                    if self.end.as_ref().is_some_and(was_decided) {
                        self.disk.write(vec![Disk::clean_exit_marker()]);
                    }
                    return self.disk.finish().await;
                }
                steps.into_iter().for_each(|steps| self.disk.write(steps));
                match self.disk.next().await {
                    Some(Written::Stored) => drop(self.node.handle_stored(self.clock.now())),
                    Some(Written::Failed(why)) => self.node.handle_write_failure(self.clock.now(), &why),
                    None => return,
                }
            }
        };
        let _ = tokio::time::timeout(LAST_WRITES, all).await;
    }

    /// Gives the node an input and carries out all its outputs.
    fn feed<T>(&mut self, input: impl FnOnce(&mut Services, Duration) -> T) -> T {
        let begin = self.clock.now();
        let result = input(&mut self.node, begin);
        self.drain();
        let took = self.clock.now().saturating_sub(begin);
        self.ring.note_iteration(took);
        if took >= LONG_ITERATION {
            self.note(Kind::Detail, format!("the services were busy for {:.1} s without a pause", took.as_secs_f64()));
        }
        result
    }

    /// Tells the node the load of its machine, at intervals. If it cannot be read, the machine counts as idle. The
    /// record of active resources is compacted as often.
    fn measure_load(&mut self) {
        let now = self.clock.now();
        if now < self.next_load {
            return;
        }
        self.next_load = now + LOAD_EVERY;
        self.compact_record();
        let text = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
        let average = text.split_whitespace().next().and_then(|t| t.parse().ok()).unwrap_or(0.0);
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        self.feed(|node, now| node.handle_load(now, Load { cib: 0.0, average, cores }));
        self.record(|recorder, moment| recorder.load(moment, (average * 100.0) as u32 / cores as u32));
    }

    fn tell_calendar(&mut self) {
        if let Some((epoch, utc_offset)) = self.calendar.poll_change(&self.clock) {
            self.feed(|node, now| node.handle_calendar(now, epoch + now, utc_offset));
        }
    }

    fn drain(&mut self) {
        while self.end.is_none()
            && let Some(output) = self.node.poll_typed()
        {
            let Some(output) = output.or_log(|event| self.note_event(&event)) else { continue };
            match output {
                ServicesOutput::Supervisor(message) => self.notify_supervisor(message),
                ServicesOutput::Ring(command) => self.ring.send(Command::Ring(command)),
                ServicesOutput::SaveInput(input) => self.keep(input),
                ServicesOutput::Fencing(number, reply) => self.answers.send(number, Reply::Fencing(reply)),
                ServicesOutput::Record(number, part) => self.answers.send(number, Reply::Record(part)),
                ServicesOutput::RecordRefused(number, reason) => self.answers.send(number, Reply::Refused { reason }),
                ServicesOutput::Node(output) => self.carry_out(output),
                ServicesOutput::Work(work) => self.workers.work(work),
                ServicesOutput::News(news) => self.record(|recorder, moment| recorder.news(moment, &news)),
                ServicesOutput::ReadRecord(wanted) => {
                    self.reading.read(&self.beside.record_paths, &mut self.workers, wanted)
                }
                ServicesOutput::Write(steps) => self.disk.write(steps),
                _ => debug_assert!(false, "an output of the services is not carried out"),
            }
        }
    }

    fn carry_out(&mut self, output: Output) {
        match output {
            Output::Run(call) => self.run_agent(&call),
            Output::Kill { run, scope } => {
                self.beside.native.kill(self.clock.now(), run);
                self.runner.kill(run, scope);
            }
            Output::Remote { remote, output } => self.remotes.carry_out(&remote, output),
            Output::Event(event) => self.note_event(&event.into()),
            Output::Member(output) => self.handle_member_output(output),
            Output::Reply { number, reply } => self.answers.end(number, reply),
            Output::Exit { code } => {
                self.supervision.may_disarm = self.node.may_disarm_watchdog(code);
                if let Some(sbd) = &mut self.supervision.sbd {
                    sbd.may_release = self.node.may_release_sbd(code, sbd.settings.has_disk);
                }
                self.end = Some(if code == 0 { Ok(()) } else { Err(DriveError::Ended { code }) });
            }
            Output::Reset => self.reset(),
            // The ring's loop sends datagrams, and writes come as `ServicesOutput::Write`.
            Output::Transmit { .. } | Output::Persist(_) => {}
        }
    }

    fn keep(&mut self, input: SavedInput) {
        let Some(inputs) = &self.beside.inputs else { return };
        let (level, remark) = match input.series {
            Series::Warned => (Level::Warning, " (with warnings)"),
            Series::Wrong => (Level::Error, " (with errors)"),
            _ => (Level::Notice, ""),
        };
        let (transition, name) = (input.transition, format!("{}{}.bz2", inputs.prefix(), input.name()));
        let place = input.place();
        let text = match inputs.save(input) {
            true => format!("Calculated transition {transition}{remark}, saving inputs in {name}"),
            false => format!("Calculated transition {transition}{remark}; the disk is too slow to save its inputs"),
        };
        let mut faults = Vec::new();
        self.record(|recorder, moment| {
            faults = recorder.take_faults(&moment);
            Some(recorder.plan(moment, &place, &text))
        });
        self.tell_at(level, Kind::Transition, text, About::default());
        if !faults.is_empty() {
            self.tell(
                Kind::Transition,
                format!("Cause of transition {transition}: {}", faults.join("; ")),
                About::default(),
            );
        }
    }

    fn handle_ring_event(&mut self, said: Option<RingEvent>) {
        match said {
            Some(RingEvent::Output(output)) => {
                if matches!(output, member::Output::Synchronized(_)) {
                    let text = "Completed service synchronization, ready to provide service.";
                    self.log_ring(LogLine { level: Level::Notice, subsystem: "MAIN", text: text.to_owned() });
                }
                self.feed(|node, now| node.handle_ring(now, output));
            }
            Some(RingEvent::Store(sequence)) => {
                self.node.store_ring(sequence);
                self.drain();
            }
            Some(RingEvent::Event(event)) => self.note_event(&event),
            Some(RingEvent::Device(kind, line)) => self.note(kind, format!("quorum device: {line}")),
            Some(RingEvent::Reloaded(Ok(config))) => self.reloaded(&config),
            Some(RingEvent::Reloaded(Err(error))) => self.not_reloaded(&error.into()),
            Some(RingEvent::Admin(from, message)) => self.handle_admin_message(from, message),
            Some(RingEvent::Late(pause)) => self.note(Kind::Fault, pause.to_string()),
            Some(RingEvent::Failed(error)) => self.end = Some(Err(DriveError::Sockets(error))),
            None => self.end = Some(Err(DriveError::Sockets(io::Error::other("the ring's loop has ended")))),
        }
    }

    fn written(&mut self, written: Written) {
        match written {
            Written::Stored => {
                self.beside.record_paths.eraser.iter().for_each(Eraser::wake);
                if let Some(sequence) = self.feed(|node, now| node.handle_stored(now)) {
                    self.ring.send(Command::Stored(sequence));
                }
            }
            Written::Failed(why) => self.feed(|node, now| node.handle_write_failure(now, &why)),
        }
    }

    fn reset(&mut self) {
        self.note(Kind::Fencing, "resets itself".to_owned());
        if self.on_reset == OnReset::Reboot
            && let Err(error) = restart_machine()
        {
            self.note(Kind::Fencing, format!("cannot reset this machine: {error}"));
        }
        self.end = Some(Err(DriveError::Reset));
    }

    fn answer(&mut self, ask: ToolRequest) {
        let local = |ask| self.intercept_reload(ask).and_then(|ask| self.intercept_admin(ask));
        let Some(ask) = (if ask.host.is_some() { Some(ask) } else { Some(ask).and_then(local) }) else { return };
        let now = self.clock.now();
        let parts = Parts { ring: &self.ring, workers: &mut self.workers, paths: &self.beside.record_paths };
        if let Some(refusal) = self.answers.ask(&mut self.node, Some(parts), now, ask) {
            self.note_event(&NodeEvent::Attention(refusal));
        }
        self.drain();
    }

    fn note_leaving(&mut self) {
        self.handshake.handle_shutdown();
        self.note_event(&NodeEvent::Leaving);
        if let Some(manager) = &mut self.beside.manager {
            manager.leaves();
        }
    }

    fn note_event(&mut self, event: &NodeEvent) {
        let mut about = About::default();
        if let NodeEvent::Basic(event) = event {
            self.answers.end_attributes(event);
            self.beside.manager.iter_mut().for_each(|manager| manager.hear(event));
            about = About::of(event);
        }
        self.record(|recorder, moment| recorder.typed_event(moment, event));
        let (kind, text) = event.headline(self.node.is_dc());
        self.tell_at(log_levels::of_event(event, kind), kind, text, about);
    }

    fn note(&mut self, kind: Kind, text: String) {
        self.note_at(log_levels::of_kind(kind), kind, text);
    }

    fn note_at(&mut self, level: Level, kind: Kind, text: String) {
        self.record(|recorder, moment| Some(recorder.message(moment, kind, &text)));
        self.tell_at(level, kind, text, About::default());
    }

    fn tell(&mut self, kind: Kind, text: String, about: About<'_>) {
        self.tell_at(log_levels::of_kind(kind), kind, text, about);
    }

    fn tell_at(&mut self, level: Level, kind: Kind, text: String, about: About<'_>) {
        let line = Line { time: self.clock.now(), node: Some(self.node.name().to_owned()), kind, text };
        trace_events::line(&line, about);
        match &mut self.beside.node_log {
            Some(log) => log(&(level, line)),
            None => (self.log)(&line),
        }
    }
}
