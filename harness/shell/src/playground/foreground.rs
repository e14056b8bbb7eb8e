//! The playground's user interface: the foreground process and its commands.

use super::error::Error;
use super::plan::{MACHINES, populate};
use super::{OpenConsole, Page};
use harness_client::NodeClient;
use harness_client::playground::{Action, Folder, Machine, Status, protocol};
use std::io::{self, IsTerminal, Write};
use std::path::Path;
use std::process::{Child, Command, ExitCode, Stdio};
use std::sync::mpsc::{Sender, channel};
use std::time::{Duration, Instant};
use tokio::signal::unix::{SignalKind, signal};

/// How long the cluster may take to form on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The services that can be killed.
const SHOP: [&str; 3] = ["address", "web", "database"];
const SERVICES: &str = include_str!("services.crm");

pub(super) const WORDS: &str = "Commands:
  kill n2       power a machine off: the others fence it and take over
  kill web      kill a service's process (web, address, database): the cluster starts it again
  cut n2        disconnect it from the network; `mend n2` reconnects it
  pause n2      freeze it; `slow n2` lets it run a quarter of the time; `resume n2` ends both
  fill n2       leave no space on its disk for the configuration; `free n2` frees it
  stop n2       shut it down cleanly
  start n2      switch it on
  status        show the cluster status
  shell [n2]    a shell in which crm, crm_mon and all other tools use this cluster
  help          show this list
  quit          stop and remove the playground";

/// Why a playground ends.
enum End {
    /// The user asked for it.
    Wanted,
    /// The site process has exited.
    Lost,
    /// It failed to start.
    Failed(Error),
}

/// Runs a playground until the user ends it.
pub(super) fn run(seconds: Option<u64>, open: OpenConsole) -> Result<ExitCode, Error> {
    let begin = Instant::now();
    let place = Folder::create(populate).map_err(|error| Error::Folder { error })?;
    let mut site = match launch(&place) {
        Ok(site) => site,
        Err(error) => {
            place.remove();
            return Err(error.into());
        }
    };
    let (ends, end) = channel();
    spawn(&ends, watch_signals);
    if let Some(seconds) = seconds {
        spawn(&ends, move |ends| {
            std::thread::sleep(Duration::from_secs(seconds));
            ends.send(End::Wanted)
        });
    }
    let shown = place.clone();
    spawn(&ends, move |ends| {
        let told = present(&shown, begin, &ends, open);
        ends.send(told.map_or_else(End::Failed, |()| End::Lost))
    });
    let (wanted, failed) = match end.recv() {
        Ok(End::Wanted) => (true, None),
        Ok(End::Failed(text)) => (false, Some(text)),
        _ => (false, None),
    };
    protocol::end(&place);
    // Its standard input is closed with this.
    let ended = site.wait();
    place.remove();
    if let Some(error) = failed {
        return Err(error);
    }
    match ended {
        Ok(status) if wanted || status.success() => {
            // The terminal may have gone.
            let _ = writeln!(io::stdout(), "The playground was stopped and removed.");
            Ok(ExitCode::SUCCESS)
        }
        Ok(status) => Err(Error::SiteExited { status }),
        Err(error) => Err(error.into()),
    }
}

fn launch(place: &Folder) -> io::Result<Child> {
    let mut command = Command::new(harness_tool::program::path()?);
    command.args(["playground", "--at"]).arg(place.path()).args(["--as", "site"]);
    command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn()
}

/// Runs `work` on a new thread. If none can be spawned, the playground ends.
fn spawn<T>(ends: &Sender<End>, work: impl FnOnce(Sender<End>) -> T + Send + 'static) {
    let own = ends.clone();
    if let Err(error) = harness_drive::threads::spawn("playground", move || drop(work(own))) {
        let _ = ends.send(End::Failed(Error::Thread { error }));
    }
}

/// Turns termination signals into a clean shutdown.
fn watch_signals(ends: Sender<End>) -> io::Result<()> {
    let runtime = crate::runtime()?;
    runtime.block_on(async {
        let (mut interrupt, mut terminate) = (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
        let mut hangup = signal(SignalKind::hangup())?;
        loop {
            tokio::select! {
                _ = interrupt.recv() => {}
                _ = terminate.recv() => {}
                _ = hangup.recv() => {}
            }
            let _ = ends.send(End::Wanted);
        }
    })
}

/// Configures the cluster, prints the welcome text, and then prints events until the playground ends.
fn present(place: &Folder, begin: Instant, ends: &Sender<End>, open: OpenConsole) -> Result<(), Error> {
    println!("Starting three nodes on this machine...");
    until("the machines", || protocol::query(place).ok())?;
    let first = NodeClient::at(place.socket(MACHINES[0]).to_str());
    until("a cluster of three nodes", || {
        first.status().ok().filter(|report| report.online.len() == MACHINES.len() && report.synchronized)
    })?;
    // The coordinator writes options of its own at the same time.
    let mut refused = None;
    let configured =
        until("the services' configuration", || configure(&first).map_err(|error| refused = Some(error)).ok());
    configured.map_err(|timeout| match refused {
        Some(cause) => Error::NotConfigured { timeout: Box::new(timeout), cause: Box::new(cause) },
        None => timeout,
    })?;
    let snapshot =
        until("the services", || protocol::query(place).ok().filter(|snapshot| snapshot.services.len() == SHOP.len()))?;
    let seconds = begin.elapsed().as_secs_f64();
    let console = open(MACHINES.map(|name| place.socket(name)).into());
    println!("{}", welcome(place, &snapshot, console.as_ref(), seconds));
    if io::stdin().is_terminal() {
        let place = place.clone();
        spawn(ends, move |ends| read_commands(&place, &ends));
    }
    let events = protocol::follow(place)?;
    events.for_each(|line| println!("{line}"));
    Ok(())
}

fn until<T>(what: &'static str, mut query: impl FnMut() -> Option<T>) -> Result<T, Error> {
    let begin = Instant::now();
    loop {
        match query() {
            Some(found) => return Ok(found),
            None if begin.elapsed() > START_TIMEOUT => {
                return Err(Error::Timeout { what, seconds: START_TIMEOUT.as_secs() });
            }
            None => std::thread::sleep(POLL_INTERVAL),
        }
    }
}

fn configure(node: &NodeClient) -> Result<(), Error> {
    let before = node.read()?;
    let mut after = before.clone();
    cib_core::crmsh::configure(&mut after, SERVICES)?;
    let written = node.write(&before, &after, "playground")?;
    written.map_err(Error::Cib)
}

fn welcome(place: &Folder, snapshot: &Status, console: Option<&Page>, seconds: f64) -> String {
    let socket = place.socket(MACHINES[0]);
    let console = console.map_or_else(String::new, |page| format!("  the web console:  {}\n", page.address));
    format!(
        "Ready after {seconds:.1} s: a cluster of {} with a small shop.\n\n  who serves it:    {}\n{console}\nWatch \
         them while you inject failures.\n\n{WORDS}\n\nIn another terminal: `metronome playground shell`, or one of \
         these commands after `metronome playground`;\nor  export METRONOME_SOCKET={}\n\nEverything is in {}, and is \
         removed on exit.\n",
        MACHINES.join(", "),
        snapshot.web,
        cib_core::quoting::shell_path(&socket),
        place.path().display(),
    )
}

/// Reads commands from the terminal.
fn read_commands(place: &Folder, ends: &Sender<End>) {
    for line in io::stdin().lines().map_while(Result::ok) {
        let words: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        match words.first().map(String::as_str) {
            None => {}
            Some("quit" | "exit" | "q" | "bye" | "end") => break,
            Some(_) => {
                if let Err(text) = perform(place, &words) {
                    println!("{text}");
                }
            }
        }
    }
    let _ = ends.send(End::Wanted);
}

/// Runs one command on a running playground.
pub(super) fn one(at: Option<&Path>, words: &[String]) -> Result<ExitCode, Error> {
    if words == ["help"] {
        println!("{WORDS}");
        return Ok(ExitCode::SUCCESS);
    }
    perform(&find(at)?, words)
}

/// Finds the playground that a command refers to.
fn find(at: Option<&Path>) -> Result<Folder, Error> {
    if let Some(path) = at {
        let there = Folder::at(path).filter(|place| protocol::query(place).is_ok());
        return there.ok_or_else(|| Error::NotRunning { path: path.to_owned() });
    }
    if let Some(place) = harness_client::playground::current::here() {
        return Ok(place);
    }
    let mut running: Vec<Folder> = Folder::all().into_iter().filter(|place| protocol::query(place).is_ok()).collect();
    match running.len() {
        0 => Err(Error::NoneRunning),
        1 => Ok(running.remove(0)),
        _ => {
            let paths: Vec<String> = running.iter().map(|place| format!("--at {}", place.path().display())).collect();
            Err(Error::Ambiguous { choices: paths.join(", ") })
        }
    }
}

fn perform(place: &Folder, words: &[String]) -> Result<ExitCode, Error> {
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let word = match words[..] {
        [verb, name] if verb != "shell" => Action::of(verb, name),
        ["status"] => return status(place),
        ["shell"] => return shell(place, None),
        ["shell", name] => return shell(place, Some(name)),
        ["quit"] => {
            protocol::end(place);
            return Ok(ExitCode::SUCCESS);
        }
        ["help" | "?"] => {
            println!("{WORDS}");
            return Ok(ExitCode::SUCCESS);
        }
        [verb] if Action::VERBS.contains(&verb) => {
            return Err(Error::MissingName { verb: verb.to_owned() });
        }
        _ => None,
    };
    let word = word.ok_or_else(|| Error::UnknownCommand { line: words.join(" ") })?;
    let said = protocol::perform(place, &word)?;
    if !said.is_empty() {
        println!("{said}");
    }
    Ok(ExitCode::SUCCESS)
}

/// For the fence device: 2 is the status of a machine that is off, as fence agents have it [RA-6.4].
pub(super) fn switch(place: &Folder, action: &str, machine: &str) -> Result<ExitCode, Error> {
    let word = Action::Switch { action: action.to_owned(), machine: machine.to_owned() };
    Ok(if protocol::perform(place, &word)? == "off" { ExitCode::from(2) } else { ExitCode::SUCCESS })
}

/// A machine with a running node, preferably one that is connected and not paused.
fn reachable_machine(snapshot: &Status) -> Result<&Machine, Error> {
    let mut there: Vec<&Machine> = snapshot.machines.iter().filter(|machine| machine.node.is_some()).collect();
    there.sort_by_key(|machine| (machine.paused, !machine.connected));
    there.first().copied().ok_or(Error::NoNode)
}

fn status(place: &Folder) -> Result<ExitCode, Error> {
    let snapshot = protocol::query(place)?;
    for machine in &snapshot.machines {
        let state = match machine {
            Machine { power: false, .. } => "off",
            Machine { node: None, .. } => "on, without a node",
            Machine { connected: false, .. } => "on, cut off from the others",
            Machine { paused: true, .. } => "on, paused",
            Machine { slow: true, .. } => "on, slow",
            Machine { full: true, .. } => "on, with a full disk",
            _ => "on",
        };
        let services = snapshot.services.iter().filter(|service| service.machine == machine.name);
        let services: Vec<&str> = services.map(|service| service.name.as_str()).collect();
        println!("{}  {state}{}{}", machine.name, if services.is_empty() { "" } else { ": " }, services.join(", "));
    }
    println!();
    tool(place, reachable_machine(&snapshot)?, &["crm_mon", "-1"])
}

/// Runs a part of this program, or a shell, as if on that machine.
fn tool(place: &Folder, machine: &Machine, words: &[&str]) -> Result<ExitCode, Error> {
    let program = harness_tool::program::path()?;
    let mut command = match words {
        [] => Command::new(std::env::var_os("SHELL").unwrap_or_else(|| "/bin/sh".into())),
        _ => Command::new(program),
    };
    let tools = place.machine(&machine.name).join("state/tools");
    let path = std::env::var_os("PATH").unwrap_or_default();
    let path = std::env::join_paths(std::iter::once(tools).chain(std::env::split_paths(&path)));
    command.args(words).env("METRONOME_SOCKET", &machine.socket).env("PATH", path?);
    command.env("COROSYNC_MAIN_CONFIG_FILE", place.machine(&machine.name).join("corosync.conf"));
    command.env_remove("CIB_file").env_remove("CIB_shadow");
    let status = command.status().map_err(|error| Error::Spawn { program: command.get_program().into(), error })?;
    Ok(status.code().and_then(|code| u8::try_from(code).ok()).map_or(ExitCode::FAILURE, ExitCode::from))
}

fn shell(place: &Folder, name: Option<&str>) -> Result<ExitCode, Error> {
    let snapshot = protocol::query(place)?;
    let machine = match name {
        None => reachable_machine(&snapshot)?,
        Some(name) => snapshot
            .machines
            .iter()
            .find(|machine| machine.name == name)
            .ok_or_else(|| Error::UnknownMachine { name: name.to_owned() })?,
    };
    println!(
        "Tools in this shell connect to {}: try `crm status`, `crm_mon`, `crm node standby {}`. `exit` leaves.",
        machine.name, machine.name
    );
    tool(place, machine, &[])
}
