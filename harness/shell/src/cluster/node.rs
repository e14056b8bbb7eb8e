//! `metronome node`: a whole cluster node on this machine.

use super::printer::Printer;
use super::settings::{self, BadSetting};
use super::{in_place, nowayout, stored_cib, tools};
use crate::ring::conf;
use crate::ring::logger::{Logger, Terminal};
use crate::signals;
use crate::startup::{Cause, name_process};
use agents::process::{Places, descriptors};
use clap::{Parser, ValueEnum};
use harness_drive::control::{DEFAULT_SOCKET, socket_path};
use harness_drive::control_handler::ControlHandler;
use harness_drive::device::check_certificates;
use harness_drive::keys;
use harness_drive::node::{
    Adapters, Beside, Clock, Disk, DiskError, DriveError, Inputs, Journal, Listener, OnReset, RecordPaths, Rollback,
    TakeoverError, check_takeover, drive_supervised,
};
use harness_drive::notify::Manager;
use harness_drive::priority;
use harness_drive::remote::{Key, KeyError};
use harness_drive::ring::RingError;
use harness_drive::supervisor::takeover::{self, TakeoverSocket};
use harness_drive::supervisor::{Feeding, Record, Sbd, Supervision, ring_only, step_aside};
use harness_drive::transport::{Transport, check_addresses, random};
use harness_node::timeline::{Kind, Line};
use harness_node::{Node, NodeConfig, RECORDS, empty_cib};
use std::cell::RefCell;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{ExitCode, Stdio};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use totem_core::config::{Config, ProcessSettings};
use totem_core::link::Settings;
use totem_core::quorum::Level;

/// The default state directory.
const STATE: &str = "/var/lib/metronome";
/// The default directory for `cib.xml`.
pub(crate) const CIB_FOLDER: &str = "/var/lib/pacemaker/cib";
/// The directory of the journal in the state directory.
const JOURNAL: &str = "journal";
/// The limit on open files. A node may be connected to 1,000 remote hosts, beside its agents and local programs.
const DESCRIPTORS: u64 = 16_384;

/// Run a node of a high-availability cluster on this machine: ring, quorum, configuration, scheduler, resource agents
/// and fencing in one process. If it finds Pacemaker in its ring, it joins that cluster as one of its nodes.
///
/// The cluster is described by corosync.conf, the resources by the configuration that all nodes share: see it and
/// change it with `metronome crm` while the node runs. SIGTERM, SIGINT or SIGQUIT makes the node leave: its resources
/// move away first. The exit status is 0 then, 1 after an error, 100 if the node must stay down. SIGHUP does the same
/// as `corosync-cfgtool -R`: all nodes read corosync.conf again, and the log says whether this one can use it.
#[derive(Parser)]
#[command(name = "metronome node")]
pub struct Arguments {
    /// The cluster's configuration.
    #[arg(long, value_name = "FILE", default_value = "/etc/corosync/corosync.conf")]
    config: PathBuf,
    /// The directory for the node's state: its copy of the shared configuration, ring and vote numbers.
    #[arg(long, value_name = "DIR", default_value = STATE)]
    state_dir: PathBuf,
    /// The directory for the scheduler's inputs, from which `crm_simulate -x FILE` repeats a decision; the default is
    /// `pengine` in the state directory if that is given, or else /var/lib/pacemaker/pengine.
    #[arg(long, value_name = "DIR")]
    inputs: Option<PathBuf>,
    /// The directory for a current `cib.xml`, which other programs read and restore; the default is
    /// /var/lib/pacemaker/cib if the state directory is the usual one or lies in /var/lib/pacemaker, or else none.
    #[arg(long, value_name = "DIR")]
    cib_dir: Option<PathBuf>,
    /// Join or take over a cluster of a Pacemaker release that is later than 2.1.5, and not 3.0.0.
    #[arg(long)]
    untried_pacemaker: bool,
    /// Only check that the node can use corosync.conf and its configuration, and take over from Pacemaker. An earlier
    /// release or Pacemaker may still run.
    #[arg(long)]
    check: bool,
    /// The node's name; the default is the host's.
    #[arg(long)]
    name: Option<String>,
    /// The directory of OCF agents, which are in resource.d/PROVIDER/AGENT.
    #[arg(long, value_name = "DIR", default_value = "/usr/lib/ocf")]
    agents_root: PathBuf,
    /// The directory of fence agents.
    #[arg(long, value_name = "DIR", default_value = "/usr/sbin")]
    fence_dir: PathBuf,
    /// The key shared with remote hosts (`metronome remote`), if there are any; the default is
    /// $PCMK_authkey_location or /etc/pacemaker/authkey.
    #[arg(long, value_name = "FILE")]
    remote_key: Option<PathBuf>,
    /// The socket for tools; the default is $METRONOME_SOCKET or /run/metronome/control.sock.
    #[arg(long, value_name = "PATH")]
    socket: Option<PathBuf>,
    /// Whether the node joins in standby or online; the default is $PCMK_node_start_state, or else its last state.
    #[arg(long, value_enum)]
    start_state: Option<StartState>,
    /// What to do if this machine has to be reset at once; the default is `end`, unless $PCMK_panic_action is `reboot`.
    #[arg(long, value_enum)]
    on_reset: Option<Reset>,
    /// The watchdog device. It resets this machine if the node hangs, or has lost its cluster while services run. The
    /// other nodes rely on `stonith-watchdog-timeout` only for nodes that have one.
    #[arg(long, value_name = "DEVICE")]
    watchdog: Option<PathBuf>,
    /// The time after which the watchdog resets the machine unless it is fed. The cluster's `stonith-watchdog-timeout`
    /// must be at least twice as long.
    #[arg(long, value_name = "SECONDS", default_value_t = 5)]
    watchdog_timeout: u64,
    /// Log everything, not only what matters to administrators.
    #[arg(short, long)]
    verbose: bool,
    /// Which of a node's processes this is. The supervisor starts the node again if it ends without having left.
    #[arg(long = "guard", value_enum, value_name = "ROLE", hide = true)]
    role: Option<Role>,
}

impl Arguments {
    fn settings(&self) -> settings::Settings {
        if self.check { settings::Settings::of_files() } else { settings::Settings::of_environment() }
    }

    fn remote_key(&self) -> PathBuf {
        self.remote_key.clone().unwrap_or_else(|| self.settings().remote_key())
    }

    fn on_reset(&self) -> OnReset {
        let reboots = self.on_reset.map_or_else(|| self.settings().reboots(), |it| matches!(it, Reset::Reboot));
        if reboots { OnReset::Reboot } else { OnReset::End }
    }

    fn node_name(&self) -> Option<String> {
        self.name.clone().or_else(|| nix::unistd::gethostname().ok()?.into_string().ok())
    }
}

/// The state of a host after its start.
#[derive(Clone, Copy, ValueEnum)]
pub(super) enum StartState {
    /// Run nothing until an administrator puts it online.
    Standby,
    /// Run resources, even if it was in standby before.
    Online,
}

impl StartState {
    /// Pacemaker's setting. Any other value, such as `default`, keeps the last state.
    pub(super) fn of_environment() -> Option<StartState> {
        StartState::from_str(&std::env::var("PCMK_node_start_state").ok()?, true).ok()
    }

    pub(super) fn is_standby(self) -> bool {
        matches!(self, StartState::Standby)
    }
}

/// The role of a process that was started by a node or its supervisor. Standard input of the first two is the
/// connection to the other one.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Role {
    /// Supervises the node.
    #[value(name = "guardian")]
    Supervisor,
    /// The node, started again by its supervisor.
    Returned,
    /// Neither: feeds a watchdog that cannot be stopped after the node has left.
    #[value(name = "keeper")]
    Feeder,
}

impl Role {
    /// Only the node is called `metronome`, so that `killall metronome` spares its supervisor and the feeder.
    fn process_name(self) -> &'static str {
        match self {
            Role::Supervisor => "metronome-super",
            Role::Returned => "metronome",
            Role::Feeder => "metronome-wdog",
        }
    }
}

#[derive(Clone, Copy, ValueEnum)]
enum Reset {
    /// Exit with status 100 and leave the machine alone, so that the other nodes have to fence it.
    End,
    /// Restart the machine without synchronising disks.
    Reboot,
}

/// `node`: run a whole cluster node.
pub fn node(args: &[String]) -> ExitCode {
    let arguments: Arguments = match harness_tool::options::read(args) {
        Ok(arguments) => arguments,
        Err(code) => return code,
    };
    if arguments.check {
        return exit_code("", check(&arguments));
    }
    arguments.role.map(Role::process_name).into_iter().for_each(name_process);
    descriptors::raise(DESCRIPTORS);
    if arguments.role == Some(Role::Supervisor) {
        return exit_code("its supervisor: ", supervise(&arguments));
    }
    if let (Some(Role::Feeder), Some(device)) = (arguments.role, &arguments.watchdog) {
        let timeout = Duration::from_secs(arguments.watchdog_timeout);
        let result = nowayout::keep(device, timeout, &arguments.state_dir);
        return exit_code("the watchdog is not being fed, and will reset this machine: ", result);
    }
    match run(&arguments) {
        Ok(Ok(())) => ExitCode::SUCCESS,
        Ok(Err(end)) => {
            eprintln!("node: {end}");
            ExitCode::from(end.exit_code())
        }
        Err(error) => {
            eprintln!("node: {error}");
            cause(&error).exit()
        }
    }
}

/// Prints an error after its context, and returns the exit status.
fn exit_code(context: &str, result: Result<(), impl std::fmt::Display>) -> ExitCode {
    result.inspect_err(|error| eprintln!("node: {context}{error}")).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

pub(super) type Problem = Box<dyn std::error::Error>;

/// Why a node or a remote host cannot start. What is not known to be permanent is tried again.
pub(super) fn cause(error: &Problem) -> Cause {
    let permanent = error.is::<KeyError>()
        || error.is::<BadSetting>()
        || matches!(error.downcast_ref(), Some(TakeoverError::Untried(_) | TakeoverError::LongKey { .. }))
        || matches!(error.downcast_ref(), Some(RingError::Config(_)))
        || matches!(error.downcast_ref(), Some(DiskError::Newer { .. } | DiskError::Unnumbered(_)));
    match error.downcast_ref::<conf::Refused>() {
        Some(refused) => refused.cause,
        None if permanent => Cause::Configuration,
        None => Cause::Transient,
    }
}

/// `--check`.
fn check(arguments: &Arguments) -> Result<(), Problem> {
    let conf = conf::read(&arguments.config, arguments.name.as_deref())?;
    conf.remarks.iter().chain(&arguments.settings().unused()).for_each(|remark| eprintln!("node: {remark}"));
    for file in settings::drop_ins().iter().filter(|_| !in_place::is_installed()) {
        eprintln!("node: {} applies only once the package metronome-in-place is installed", file.display());
    }
    arguments.settings().remote_port()?;
    keys::protection(&conf.config)?;
    check_addresses(&conf.config)?;
    check_certificates(&conf.config)?;
    let file = cib_folder(arguments).map(|folder| folder.join("cib.xml"));
    if let Some(file) = &file
        && let Some(error) = std::fs::File::open(file).err().filter(|it| it.kind() != io::ErrorKind::NotFound)
    {
        return Err(format!("{}: {error}", file.display()).into());
    }
    let takeover = match takes_over(arguments, &conf.config)? {
        true => "can take over Pacemaker's configuration",
        false if file.as_ref().is_some_and(|file| file.exists()) && !arguments.state_dir.join("cib.xml").exists() => {
            return Err("Pacemaker's cib.xml is unsigned, lacks this node's id, or has a different cluster-name than \
                corosync.conf: the node would start without it"
                .into());
        }
        false => "has nothing to take over from Pacemaker",
    };
    let places = Places { fence_dir: arguments.fence_dir.clone(), ..Places::default() };
    stored_cib::check(std::iter::once(arguments.state_dir.join("cib.xml")).chain(file), &places)?;
    println!("the node can use {}, and {takeover}", arguments.config.display());
    Ok(())
}

fn takes_over(arguments: &Arguments, config: &Config) -> Result<bool, TakeoverError> {
    let Some(folder) = cib_folder(arguments) else { return Ok(false) };
    let (cluster, node) = (config.totem.cluster_name.as_deref(), config.local_node().id);
    check_takeover(&arguments.state_dir, &folder, cluster, node, arguments.untried_pacemaker, &arguments.remote_key())
}

/// Runs the node. The outer error is about starting it, and the inner result says how it ended.
fn run(arguments: &Arguments) -> Result<Result<(), DriveError>, Problem> {
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().on_thread_start(priority::ordinary).build()?;
    let _inside = runtime.enter();
    signals::hold()?;
    let (stop, hangup) = (signals::ends(1)?, signals::hangup()?);
    let locked = roll_back(arguments);
    let conf = conf::read(&arguments.config, arguments.name.as_deref())?;
    let config = conf.config.clone();
    takes_over(arguments, &config)?;
    let remote_port = arguments.settings().remote_port()?;
    let mut logger = open_log(arguments, &conf);
    let Some(mut disk) = claim_state(arguments, locked, &mut logger)? else { return Ok(Ok(())) };
    let (transport, links) = open_ring(&config)?;
    let ports = if links.is_some() { transport.ports()? } else { Vec::new() };
    let clock = Clock::default();
    let incarnation = disk.next_incarnation()?;
    take_over(arguments, &config, &mut disk)?;
    let name = arguments.node_name();
    let socket = arguments.socket.clone().unwrap_or_else(socket_path);
    let record = Record::read(&socket, arguments.role == Some(Role::Returned));
    let watchdog = watchdog(arguments, &config, &record, &mut logger)?;
    announce_watchdog(watchdog.as_ref(), &mut logger);
    // A node with another socket may be one of several on this machine, and must not answer for the real one.
    let is_main = socket == Path::new(DEFAULT_SOCKET);
    let sbd = is_main.then(Sbd::find).flatten();
    sbd.iter().flat_map(Sbd::warnings).for_each(|warning| logger.warn(warning));
    let node_config = NodeConfig {
        watchdog: watchdog.as_ref().map_or_else(|| sbd.as_ref()?.reliable_timeout(), Feeding::reliable_timeout),
        watchdog_delay: if watchdog.is_none() && sbd.is_some() { harness_node::sbd::DETECTION } else { Duration::ZERO },
        seed: u64::from_le_bytes(random()?[..8].try_into().expect("eight bytes")),
        life: incarnation,
        initial_cib: Some(empty_cib().write()),
        links,
        receive_buffer_size: Some(transport.receive_buffer_size()),
        process_id: std::process::id(),
        start_state: arguments.start_state.or_else(StartState::of_environment).map(StartState::is_standby),
        features: vec![RECORDS.to_owned()],
        ..NodeConfig::of(config.clone(), name.as_deref().unwrap_or("localhost"), clock.epoch())
    };
    // A node that inherits active resources has to look after them at once.
    let waits = sbd.is_some() || (is_main && ring_only::is_requested());
    let start = if waits && record.is_empty() { Node::held } else { Node::new };
    let mut node = start(node_config, disk.stored()?, clock.now())?;
    node.parts().1.allow_untried_pacemaker(arguments.untried_pacemaker);
    if let Some(port) = remote_port {
        node.parts().1.with_controller(clock.now(), |controller| controller.set_remote_port(port));
    }
    let places = places(arguments, &socket)?;
    priority::of_process(&config).iter().for_each(|refused| logger.warn(refused));
    let again = conf::reader(arguments.config.clone(), arguments.name.clone(), conf.clone());
    let control = Some(listener(socket)?.with_ring_users(&config)?);
    let begins = format!(
        "Corosync Cluster Engine ('Metronome {}'): started and ready to provide service.",
        env!("CARGO_PKG_VERSION")
    );
    logger.note(Level::Notice, &begins);
    let logger = Rc::new(RefCell::new(logger));
    let beside = Beside {
        reader: Some(again.clone()),
        journal: journal(arguments, node.name(), incarnation),
        hangup: Some(hangup),
        pacemaker_sockets: is_main,
        ..beside(arguments, conf, &logger)
    };
    let adapters = Adapters {
        clock,
        transport,
        disk,
        places,
        control_handler: ControlHandler::new(config),
        control,
        remote_key: Some(Key::in_file(arguments.remote_key())),
        log: Box::new(|_| ()),
        reread: Box::new(move || again().map(|read| read.config)),
        stop,
        on_reset: arguments.on_reset(),
    };
    let (started_by, takeover) = match arguments.role {
        Some(_) => (Some(other_process()?), TakeoverSocket::open(&arguments.state_dir)),
        None => (None, TakeoverSocket::none(&arguments.state_dir)),
    };
    Ok(runtime.block_on(async {
        let mut supervision = Supervision::open(started_by, ports, record, Arc::new(launch_supervisor));
        (supervision.watchdog, supervision.sbd, supervision.follows_units) = (watchdog, sbd, is_main);
        let end = tokio::select! {
            end = drive_supervised(node, adapters, &mut supervision, beside) => end,
            _caller = takeover.wanted() => {
                supervision.hand_over().await;
                println!("another start of this node replaces it, and takes over its services");
                return Ok(());
            }
        };
        supervision.close().await;
        if end.is_ok() {
            logger.borrow_mut().note(Level::Notice, "Corosync Cluster Engine exiting normally");
        }
        end
    }))
}

/// Opens the log, and writes the warnings about the configuration and the keys to it.
fn open_log(arguments: &Arguments, conf: &conf::Conf) -> Logger {
    let (mut logger, problem) = Logger::open(&conf.config, Terminal::Node, arguments.verbose);
    conf.remarks.iter().chain(&problem).chain(&arguments.settings().unused()).for_each(|remark| logger.warn(remark));
    let exposed = [keys::ring_exposure(&conf.config), keys::exposure(&arguments.remote_key())];
    check_certificates(&conf.config).unwrap_or_else(|error| logger.warn(&format!("this node gets no vote: {error}")));
    exposed.iter().flatten().for_each(|warning| logger.warn(warning));
    logger
}

/// Opens the state directory, unless it is `locked` already. Returns `None` if another process has replaced this one.
fn claim_state(arguments: &Arguments, locked: Option<Disk>, logger: &mut Logger) -> Result<Option<Disk>, Problem> {
    let mut disk = match locked.map_or_else(|| open_disk(&arguments.state_dir), Ok) {
        Err(DiskError::InUse(_)) if arguments.role == Some(Role::Returned) => {
            println!("another start of this node has replaced it, and takes over its services");
            step_aside(&other_process()?)?;
            return Ok(None);
        }
        opened => opened?,
    };
    if arguments.role == Some(Role::Returned) && disk.was_left() {
        println!("another start of this node has replaced it, and was then stopped");
        step_aside(&other_process()?)?;
        return Ok(None);
    }
    if let Some(folder) = cib_folder(arguments) {
        disk = in_place::follow_removal(disk, &arguments.state_dir, &folder, |text| logger.warn(text))?;
    }
    Ok(Some(disk))
}

/// Takes over Pacemaker's `cib.xml` if there is one, and keeps that file current from now on.
fn take_over(arguments: &Arguments, config: &Config, disk: &mut Disk) -> Result<(), Problem> {
    if let Some(folder) = cib_folder(arguments) {
        let cluster = config.totem.cluster_name.as_deref();
        if disk.take_over(&folder, cluster, config.local_node().id, arguments.untried_pacemaker)? {
            println!("{}/cib.xml: the node takes this configuration over from Pacemaker", folder.display());
        }
        disk.mirror_in(&folder, |text| eprintln!("node: {text}"))?;
    }
    Ok(())
}

/// Logs when the watchdog resets the machine, and whether other nodes can rely on it.
fn announce_watchdog(watchdog: Option<&Feeding>, logger: &mut Logger) {
    if let Some(watchdog) = watchdog.and_then(Feeding::device) {
        println!("the watchdog {watchdog} resets this machine {} s after the node hangs", watchdog.timeout().as_secs());
        if !watchdog.outlives_node() {
            logger.warn(&format!(
                "the watchdog {watchdog} stops when the node's process ends, whatever the reason: its driver has no \
                 \"Magic Close\". So the other nodes do not rely on it (stonith-watchdog-timeout). They can if the \
                 driver is loaded with nowayout=1"
            ));
        }
    }
}

/// The optional parts of a node that follow from its command line: its logs, and the files that it keeps or serves.
fn beside(arguments: &Arguments, conf: conf::Conf, logger: &Rc<RefCell<Logger>>) -> Beside {
    Beside {
        conf: Some(conf::file(&arguments.config, arguments.name.clone(), conf)),
        ring_log: Some(to_log(logger, Logger::ring)),
        node_log: Some(to_log(logger, |logger, (level, line): &(Level, Line)| logger.node(*level, line))),
        reconfigured: Some(to_log(logger, Logger::reconfigure)),
        record_paths: RecordPaths {
            journal: Some(arguments.state_dir.join(JOURNAL)),
            inputs: Some(inputs_folder(arguments)),
            conf: Some(arguments.config.clone()),
            ..RecordPaths::default()
        },
        inputs: inputs(arguments),
        manager: Manager::of_environment(),
        local_sockets: true,
        ..Beside::default()
    }
}

/// Takes back a `crm corosync push` during which the node has ended. Returns the state directory if it was opened for
/// that: its lock shows that no running node is still making the change.
fn roll_back(arguments: &Arguments) -> Option<Disk> {
    let rollback = Some(Rollback::of(&arguments.config)).filter(Rollback::is_pending)?;
    let disk = open_disk(&arguments.state_dir).ok()?;
    match rollback.recover() {
        Ok(files) => {
            files.iter().for_each(|file| eprintln!("node: {}: an unconfirmed change was rolled back", file.display()))
        }
        Err(error) => eprintln!("node: cannot roll back an unconfirmed change: {error}"),
    }
    Some(disk)
}

/// Opens the journal. A node works without it.
fn journal(arguments: &Arguments, node: &str, incarnation: u32) -> Option<Journal> {
    let folder = arguments.state_dir.join(JOURNAL);
    let opened = Journal::open(&folder, node, incarnation);
    opened.inspect_err(|error| eprintln!("node: {}: {error}: no journal is kept", folder.display())).ok()
}

/// The directory for `cib.xml`. A node with a state directory elsewhere may be one of several on this machine, so it
/// leaves Pacemaker's directory alone.
fn cib_folder(arguments: &Arguments) -> Option<PathBuf> {
    let (state, pacemaker) = (&arguments.state_dir, Path::new("/var/lib/pacemaker"));
    let usual = (state == Path::new(STATE) || state.starts_with(pacemaker)).then(|| CIB_FOLDER.into());
    arguments.cib_dir.clone().or(usual).filter(|folder| folder != state)
}

fn inputs_folder(arguments: &Arguments) -> PathBuf {
    let beside = || match arguments.state_dir == Path::new(STATE) {
        true => PathBuf::from("/var/lib/pacemaker/pengine"),
        false => arguments.state_dir.join("pengine"),
    };
    arguments.inputs.clone().unwrap_or_else(beside)
}

/// Opens the directory for the scheduler's inputs. A node works without it.
fn inputs(arguments: &Arguments) -> Option<Inputs> {
    let folder = inputs_folder(arguments);
    let opened = Inputs::open(&folder);
    opened.inspect_err(|error| eprintln!("node: {}: {error}: scheduler inputs are not saved", folder.display())).ok()
}

/// Returns a callback that logs events.
fn to_log<T: ?Sized + 'static>(logger: &Rc<RefCell<Logger>>, take: fn(&mut Logger, &T)) -> Box<dyn FnMut(&T)> {
    let logger = logger.clone();
    Box::new(move |said| take(&mut logger.borrow_mut(), said))
}

/// Opens the watchdog from the command line, or else from `resources {}` in `corosync.conf`. As with Corosync, the
/// device of the latter may be missing.
fn watchdog(
    arguments: &Arguments,
    config: &Config,
    record: &Record,
    logger: &mut Logger,
) -> io::Result<Option<Feeding>> {
    let open = |path: &Path, timeout| {
        // One that is running keeps the timeout on which the other nodes rely.
        let timeout = record.running_watchdog(path).unwrap_or(timeout);
        let (device, state) = (path.to_owned(), arguments.state_dir.clone());
        Feeding::new(path, record, Box::new(move || nowayout::open(&device, timeout, &state)))
    };
    if let Some(path) = &arguments.watchdog {
        return open(path, Duration::from_secs(arguments.watchdog_timeout)).map(Some);
    }
    let settings = ProcessSettings::of(config);
    let Some(path) = settings.watchdog else { return Ok(None) };
    match open(Path::new(&path), settings.watchdog_timeout) {
        Ok(watchdog) => Ok(Some(watchdog)),
        Err(error) => {
            logger.warn(&format!("resources.watchdog_device: this machine has no active watchdog: {error}"));
            Ok(None)
        }
    }
}

/// Opens the state directory. If a node that its supervisor has restarted holds it, asks that node to hand it over.
fn open_disk(path: &Path) -> Result<Disk, DiskError> {
    const LOOK_AGAIN: Duration = Duration::from_millis(20);
    // A node that is just being started cannot be asked yet.
    let (mut looks, mut asked) = (25, false);
    loop {
        match Disk::open(path) {
            Err(DiskError::InUse(_)) if looks > 0 => {
                looks -= 1;
                if !asked && takeover::ask(path) {
                    // That process releases the lock only when it has ended.
                    (looks, asked) = (250, true);
                }
            }
            other => return other,
        }
        std::thread::sleep(LOOK_AGAIN);
    }
}

/// Opens the ring's sockets. The supervisor of a node that has just ended keeps their ports for a moment.
fn open_ring(config: &Config) -> Result<(Transport, Option<Settings>), RingError> {
    const LOOK_AGAIN: Duration = Duration::from_millis(50);
    for _ in 0..40 {
        match Transport::open_held(config) {
            Err(RingError::Sockets(error)) if error.kind() == io::ErrorKind::AddrInUse => {
                std::thread::sleep(LOOK_AGAIN)
            }
            other => return other,
        }
    }
    Transport::open_held(config)
}

/// The directories of agents, and of the tools that they call.
fn places(arguments: &Arguments, socket: &Path) -> Result<Places, Problem> {
    let mut places = Places {
        ocf_root: arguments.agents_root.clone(),
        ocf_path: vec![arguments.agents_root.join("resource.d")],
        fence_dir: arguments.fence_dir.clone(),
        ..Places::default()
    };
    places.inherit(std::env::vars_os());
    // The state directory may be on a full disk. The socket is in memory, usually.
    let beside = socket.parent().unwrap_or(Path::new("/run")).join("tools");
    tools::offer(&mut places, &arguments.state_dir.join("tools"), socket)
        .or_else(|_| tools::offer(&mut places, &beside, socket))?;
    Ok(places)
}

/// The connection to the process that started this one.
fn other_process() -> io::Result<UnixStream> {
    Ok(io::stdin().as_fd().try_clone_to_owned()?.into())
}

/// A command that starts this program again with the same arguments, in the other role.
fn other_role(role: &str, connection: UnixStream) -> tokio::process::Command {
    let mut before = std::env::args_os();
    // This is the running program even if its file was replaced.
    let mut command = tokio::process::Command::new("/proc/self/exe");
    command.arg0(before.next().unwrap_or_else(|| "metronome".into()));
    let mut arguments: Vec<_> = before.collect();
    if let Some(place) = arguments.iter().position(|argument| argument == "--guard") {
        arguments.truncate(place);
    }
    command.envs(descriptors::variable());
    command.args(arguments).args(["--guard", role]).stdin(Stdio::from(OwnedFd::from(connection)));
    command
}

fn launch_supervisor() -> io::Result<UnixStream> {
    let (ours, theirs) = UnixStream::pair()?;
    other_role("guardian", theirs).spawn()?;
    Ok(ours)
}

/// Runs the supervisor as long as it has a node. It ignores signals, because those that are meant for both
/// are handled by the node.
fn supervise(arguments: &Arguments) -> Result<(), Problem> {
    let socket = arguments.socket.clone().unwrap_or_else(socket_path);
    let places = places(arguments, &socket)?;
    let runtime = crate::runtime()?;
    let _inside = runtime.enter();
    signals::hold()?;
    let mut log = log(true);
    let name = arguments.node_name();
    let mut say = |text| log(&Line { time: Duration::ZERO, node: name.clone(), kind: Kind::Fault, text });
    let relaunch = |connection| other_role("returned", connection).spawn();
    Ok(runtime.block_on(harness_drive::supervisor::supervise(
        other_process()?,
        &socket,
        places,
        &relaunch,
        &mut say,
    ))?)
}

pub(super) fn listener(path: PathBuf) -> Result<Listener, Problem> {
    Listener::open(&path).map_err(|e| format!("{}: {e}", path.display()).into())
}

/// Prints lines with the time of day.
pub(super) fn log(verbose: bool) -> Box<dyn FnMut(&Line)> {
    let mut printer = Printer::start();
    Box::new(move |line| {
        if line.kind != Kind::Detail || verbose {
            let now = jiff::ZonedDateTime::now().strftime("%F %T%.3f");
            let node = line.node.as_deref().unwrap_or("-");
            let text = policy_core::display::report::printable(&line.text);
            printer.print(&format!("{now}  {:<10} {node:<10} {text}", line.kind.name()));
        }
    })
}
