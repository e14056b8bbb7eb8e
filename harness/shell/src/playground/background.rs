//! The playground's background process, which owns the machines, the network and the directory. When its parent exits,
//! it removes them all.

use super::error::Refusal;
use super::network::Network;
use super::plan::{MACHINES, Plan};
use super::processes;
use harness_client::NodeClient;
use harness_client::playground::{Action, Folder, Machine, Pace, Service, Status};
use harness_drive::cluster::Request;
use rustix::process::{Signal, set_child_subreaper};
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How long a machine takes to boot: long enough to be noticed.
const BOOT: Duration = Duration::from_secs(2);
/// How long a node may take to shut down. Its services move away first.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(60);
/// The polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// A slow machine is stopped for this long, and then runs for a third of it.
const HALT: Duration = Duration::from_millis(300);
/// Writes to it fail as on a full disk: full(4).
const FULL: &str = "/dev/full";
/// The number of events that are kept.
const MAX_EVENTS: usize = 1000;

/// A machine that has power.
struct Running {
    process: Child,
    /// Closing this pipe powers the machine off.
    _power: ChildStdin,
}

/// The power state of a machine.
#[derive(Default)]
struct Switch {
    running: Option<Running>,
    /// Counts power changes, so that a later one cancels a delayed boot.
    switched: u64,
    pace: Pace,
}

struct Site {
    place: Folder,
    network: Arc<Network>,
    switches: [Mutex<Switch>; MACHINES.len()],
    /// The number of discarded events, and the latest ones.
    events: Mutex<(usize, Vec<String>)>,
    web: String,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs the machines until standard input closes or a client ends the playground.
///
/// # Errors
/// They cannot be run.
pub(super) fn run(place: Folder) -> io::Result<()> {
    // Keeps the terminal's SIGINT and SIGHUP away from the machines.
    let _ = rustix::process::setsid();
    set_child_subreaper(Some(rustix::process::getpid()))?;
    let held = place.clone();
    let opened = open(place);
    if opened.is_err() {
        held.remove();
    }
    let (site, listener) = opened?;
    let over = site.clone();
    harness_drive::threads::spawn("input", move || {
        let _ = io::stdin().lock().read_to_end(&mut Vec::new());
        over.end();
    })?;
    for part in [Site::watch_services as fn(&Site), Site::watch_cluster, Site::throttle] {
        let site = site.clone();
        harness_drive::threads::spawn("site", move || part(&site))?;
    }
    for client in listener.incoming().flatten() {
        let site = site.clone();
        // Without a thread, the client finds its connection closed.
        let _ = harness_drive::threads::spawn("client", move || site.answer(client));
    }
    Ok(())
}

fn open(place: Folder) -> io::Result<(Arc<Site>, UnixListener)> {
    let plan = Plan::read(&place)?;
    let listener = UnixListener::bind(place.power())?;
    let (network, web) = (Network::start(&plan)?, format!("http://{}/", plan.shop()));
    let site = Site { place, network, switches: Default::default(), events: Mutex::default(), web };
    for machine in 0..MACHINES.len() {
        site.power_on(machine, &mut lock(&site.switches[machine]))?;
    }
    Ok((Arc::new(site), listener))
}

impl Site {
    fn log(&self, text: &str) {
        let time = jiff::ZonedDateTime::now().strftime("%T%.3f");
        let mut events = lock(&self.events);
        events.1.push(format!("{time}  {text}"));
        if events.1.len() > MAX_EVENTS {
            events.1.remove(0);
            events.0 += 1;
        }
    }

    fn power_on(&self, machine: usize, switch: &mut Switch) -> io::Result<()> {
        let name = MACHINES[machine];
        let mut command = Command::new(harness_tool::program::path()?);
        command.args(["playground", "--at"]).arg(self.place.path()).args(["--as", "machine", name]);
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn()?;
        let _power = process.stdin.take().expect("it was asked for");
        switch.running = Some(Running { process, _power });
        switch.switched += 1;
        Ok(())
    }

    /// Returns when nothing runs there any more.
    fn power_off(&self, machine: usize, switch: &mut Switch) {
        switch.switched += 1;
        if let Some(mut running) = switch.running.take() {
            if let Ok(root) = i32::try_from(running.process.id()) {
                processes::kill_descendants(root);
            }
            let _ = running.process.kill().and_then(|()| running.process.wait());
        }
        switch.pace = Pace::Full;
        self.free(MACHINES[machine]);
        let _ = fs::remove_dir_all(self.place.run(MACHINES[machine]));
    }

    /// Sends a signal to everything that runs on a machine.
    fn signal(switch: &Switch, signal: Signal) {
        let root = switch.running.as_ref().and_then(|running| i32::try_from(running.process.id()).ok());
        root.into_iter().flat_map(processes::descendants).for_each(|pid| processes::signal(pid, signal));
    }

    fn pace(&self, machine: usize, pace: Pace) -> Result<String, Refusal> {
        let (name, mut switch) = (MACHINES[machine], lock(&self.switches[machine]));
        let what = match pace {
            Pace::Full => "runs at full speed",
            Pace::Slow => "runs only a quarter of the time",
            Pace::Paused => "is paused",
        };
        if switch.running.is_none() {
            return Err(Refusal::PoweredOff { name: name.to_owned() });
        }
        if std::mem::replace(&mut switch.pace, pace) == pace {
            return Err(Refusal::Unchanged { name: name.to_owned(), what });
        }
        Site::signal(&switch, if pace == Pace::Paused { Signal::STOP } else { Signal::CONT });
        self.log(&format!("{name} {what}"));
        Ok(String::new())
    }

    /// Throttles slow machines by stopping and continuing their processes.
    fn throttle(&self) {
        for (signal, time) in [(Signal::STOP, HALT), (Signal::CONT, HALT / 3)].into_iter().cycle() {
            let slow = self.switches.iter().map(lock).filter(|switch| switch.pace == Pace::Slow);
            slow.for_each(|switch| Site::signal(&switch, signal));
            std::thread::sleep(time);
        }
    }

    fn is_full(&self, name: &str) -> bool {
        self.place.next_configuration(name).is_symlink()
    }

    /// A real disk cannot be filled without rights, but the file that the node writes next can lead to a device that is
    /// always full.
    fn fill(&self, machine: usize) -> Result<String, Refusal> {
        let name = MACHINES[machine];
        let switch = lock(&self.switches[machine]);
        if switch.running.is_none() || self.is_full(name) {
            return Err(Refusal::CannotFill { name: name.to_owned() });
        }
        let linked = std::os::unix::fs::symlink(FULL, self.place.next_configuration(name));
        linked.map_err(|error| Refusal::DiskBusy { name: name.to_owned(), error })?;
        drop(switch);
        self.log(&format!("the disk of {name} is full"));
        // A node notices it when it has something to store.
        let (node, value) = (Some(name.to_owned()), Some(jiff::ZonedDateTime::now().strftime("%T%.3f").to_string()));
        let note = Request::SetAttribute { node, name: "filled-at".to_owned(), value, delay_ms: None, permanent: true };
        let live = NodeClient::at(self.place.socket(name).to_str());
        harness_drive::threads::spawn_or_run("order", move || _ = live.submit(note));
        Ok(String::new())
    }

    /// Returns whether the disk was full.
    fn free(&self, name: &str) -> bool {
        self.is_full(name) && fs::remove_file(self.place.next_configuration(name)).is_ok()
    }

    fn boot_later(self: &Arc<Site>, machine: usize, switch: &Switch) {
        let (site, switched) = (self.clone(), switch.switched);
        let started = harness_drive::threads::spawn("boot", move || {
            std::thread::sleep(BOOT);
            let mut switch = lock(&site.switches[machine]);
            if switch.switched == switched {
                site.boot(machine, &mut switch);
            }
        });
        if let Err(error) = started {
            self.log(&format!("{} does not start: {error}", MACHINES[machine]));
        }
    }

    fn boot(&self, machine: usize, switch: &mut Switch) {
        match self.power_on(machine, switch) {
            Ok(()) => self.log(&format!("{} starts", MACHINES[machine])),
            Err(error) => self.log(&format!("{} does not start: {error}", MACHINES[machine])),
        }
    }

    fn end(&self) -> ! {
        // Holding the lock suppresses events about the shutdown itself.
        let _silent = lock(&self.events);
        for (machine, switch) in self.switches.iter().enumerate() {
            self.power_off(machine, &mut lock(switch));
        }
        processes::kill_descendants(processes::own());
        self.place.remove();
        std::process::exit(0);
    }

    fn answer(self: &Arc<Site>, mut client: UnixStream) {
        let mut line = String::new();
        let read = BufReader::new((&client).take(1000)).read_line(&mut line);
        // An error means that the client has gone.
        let _ = match read.map(|_| serde_json::from_str(&line)) {
            Ok(Ok(Action::Follow)) => self.follow(&mut client),
            Ok(Ok(Action::Look)) => serde_json::to_writer(&client, &self.snapshot()).map_err(io::Error::from),
            Ok(Ok(Action::End)) => self.end(),
            Ok(Ok(word)) => {
                let reply = self.act(&word).map_err(|refusal| refusal.to_string());
                serde_json::to_writer(&client, &reply).map_err(io::Error::from)
            }
            _ => Ok(()),
        };
    }

    /// Streams events until the client disconnects.
    fn follow(&self, client: &mut UnixStream) -> io::Result<()> {
        let mut next = 0;
        loop {
            let lines: Vec<String> = {
                let events = lock(&self.events);
                let (forgotten, lines) = &*events;
                let from = usize::saturating_sub(next, *forgotten);
                next = forgotten + lines.len();
                lines[from..].to_vec()
            };
            for line in lines {
                writeln!(client, "{line}")?;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Carries out a command of the user or the fence agent. Returns the text to print.
    fn act(self: &Arc<Site>, word: &Action) -> Result<String, Refusal> {
        let number = |name: &str| {
            let known = MACHINES.iter().position(|known| *known == name);
            known.ok_or_else(|| Refusal::UnknownMachine { name: name.to_owned(), machines: MACHINES.join(", ") })
        };
        match word {
            Action::Kill(name) if !MACHINES.contains(&name.as_str()) => self.kill_service(name),
            Action::Kill(name) => {
                let machine = number(name)?;
                let mut switch = lock(&self.switches[machine]);
                if switch.running.is_none() {
                    return Err(Refusal::PoweredOff { name: name.to_owned() });
                }
                self.log(&format!("{name} loses its power"));
                self.power_off(machine, &mut switch);
                Ok(String::new())
            }
            Action::Start(name) => {
                let machine = number(name)?;
                let mut switch = lock(&self.switches[machine]);
                if self.node(&switch).is_some() {
                    return Err(Refusal::Running { name: name.to_owned() });
                }
                self.power_off(machine, &mut switch);
                self.boot(machine, &mut switch);
                Ok(String::new())
            }
            Action::Stop(name) => self.stop(number(name)?),
            Action::Pace(name, pace) => self.pace(number(name)?, *pace),
            Action::Fill(name) => self.fill(number(name)?),
            Action::Free(name) if self.free(MACHINES[number(name)?]) => {
                self.log(&format!("the disk of {name} has space again"));
                Ok(String::new())
            }
            Action::Free(name) => Err(Refusal::NotFull { name: name.to_owned() }),
            Action::Cut(name) | Action::Mend(name) => {
                let (machine, cut) = (number(name)?, matches!(word, Action::Cut(_)));
                if self.network.is_cut(machine) == cut {
                    return Err(Refusal::NetworkUnchanged {
                        name: name.to_owned(),
                        state: if cut { "is not" } else { "is" },
                    });
                }
                self.network.cut(machine, cut);
                let what = if cut { "is cut off from the others" } else { "is connected again" };
                self.log(&format!("{name} {what}"));
                Ok(String::new())
            }
            Action::Switch { action, machine: name } => {
                let machine = number(name)?;
                let mut switch = lock(&self.switches[machine]);
                match action.as_str() {
                    "off" => {
                        self.log(&format!("the cluster switches {name} off"));
                        self.power_off(machine, &mut switch);
                    }
                    "reboot" => {
                        self.log(&format!(
                            "the cluster switches {name} off and on again, to be sure that nothing runs there"
                        ));
                        self.power_off(machine, &mut switch);
                        self.boot_later(machine, &switch);
                    }
                    "on" if switch.running.is_none() => self.boot(machine, &mut switch),
                    "on" => {}
                    "status" => return Ok(if switch.running.is_some() { "on" } else { "off" }.to_owned()),
                    _ => return Err(Refusal::UnknownAction { action: action.to_owned() }),
                }
                Ok(String::new())
            }
            Action::Look | Action::Follow | Action::End => Ok(String::new()),
        }
    }

    /// The process of the node on a machine.
    fn node(&self, switch: &Switch) -> Option<i32> {
        let root = i32::try_from(switch.running.as_ref()?.process.id()).ok()?;
        processes::descendants(root).into_iter().find(|&pid| {
            let words = processes::words(pid);
            words.get(1).is_some_and(|word| word == "node") && !words.iter().any(|word| word == "guardian")
        })
    }

    /// Shuts a node down cleanly, and powers its machine off.
    fn stop(self: &Arc<Site>, machine: usize) -> Result<String, Refusal> {
        let name = MACHINES[machine];
        let (node, switched) = {
            let switch = lock(&self.switches[machine]);
            (self.node(&switch).ok_or_else(|| Refusal::NoNode { name: name.to_owned() })?, switch.switched)
        };
        self.log(&format!("{name} shuts down: its services move away first"));
        processes::signal(node, Signal::TERM);
        let begin = Instant::now();
        while processes::is_alive(node) && begin.elapsed() < SHUTDOWN_TIMEOUT {
            std::thread::sleep(POLL_INTERVAL);
        }
        let mut switch = lock(&self.switches[machine]);
        if switch.switched == switched {
            self.power_off(machine, &mut switch);
            self.log(&format!("{name} is off"));
        }
        Ok(String::new())
    }

    fn kill_service(&self, name: &str) -> Result<String, Refusal> {
        let services = self.services();
        let Some((machine, pid)) = services.get(name) else {
            let known: Vec<&str> = services.keys().map(String::as_str).collect();
            let running = if known.is_empty() { "nothing runs".to_owned() } else { known.join(", ") };
            return Err(Refusal::UnknownTarget { name: name.to_owned(), machines: MACHINES.join(", "), running });
        };
        self.log(&format!("{name} is killed on {machine}"));
        processes::signal(*pid, Signal::KILL);
        Ok(String::new())
    }

    /// The services that run, with their machines and processes.
    fn services(&self) -> BTreeMap<String, (&'static str, i32)> {
        let mut found = BTreeMap::new();
        for machine in MACHINES {
            for entry in fs::read_dir(self.place.run(machine)).into_iter().flatten().flatten() {
                let path = entry.path();
                let service = path.file_name().and_then(|name| name.to_str()?.strip_suffix(".pid").map(str::to_owned));
                let pid = fs::read_to_string(&path).ok().and_then(|text| text.trim().parse().ok());
                if let (Some(service), Some(pid)) = (service, pid.filter(|&pid| processes::is_alive(pid))) {
                    found.insert(service, (machine, pid));
                }
            }
        }
        found
    }

    fn snapshot(&self) -> Status {
        let services = self.services();
        let machines = MACHINES.iter().enumerate().map(|(machine, name)| {
            let switch = lock(&self.switches[machine]);
            Machine {
                name: (*name).to_owned(),
                power: switch.running.is_some(),
                node: self.node(&switch),
                connected: !self.network.is_cut(machine),
                paused: switch.pace == Pace::Paused,
                slow: switch.pace == Pace::Slow,
                full: self.is_full(name),
                socket: self.place.socket(name),
            }
        });
        let service =
            |(name, (machine, process)): (String, (&str, i32))| Service { name, machine: machine.to_owned(), process };
        Status {
            machines: machines.collect(),
            services: services.into_iter().map(service).collect(),
            web: self.web.clone(),
        }
    }

    /// Logs services that start and stop, and reaps machines that have exited.
    fn watch_services(&self) {
        let mut before = self.services();
        let mut lost: BTreeMap<String, Instant> = BTreeMap::new();
        loop {
            std::thread::sleep(POLL_INTERVAL);
            let now = self.services();
            for (service, (machine, _)) in before.iter().filter(|(service, _)| !now.contains_key(*service)) {
                lost.insert(service.clone(), Instant::now());
                self.log(&format!("{service} no longer runs on {machine}"));
            }
            for (service, (machine, _)) in now.iter().filter(|(service, place)| before.get(*service) != Some(place)) {
                let after = lost.remove(service).map(|since| format!(", {:.1} s later", since.elapsed().as_secs_f64()));
                self.log(&format!("{service} runs on {machine}{}", after.unwrap_or_default()));
            }
            before = now;
            self.reap_machines();
        }
    }

    fn reap_machines(&self) {
        // Listed first, so that a machine that starts meanwhile is not mistaken for an orphan.
        let children = processes::children();
        let mut machines = Vec::new();
        for (machine, switch) in self.switches.iter().enumerate() {
            // Another thread is switching it. Try again at the next poll.
            let Ok(mut switch) = switch.try_lock() else { return };
            if let Some(running) = &mut switch.running {
                match running.process.try_wait() {
                    Ok(None) => machines.extend(i32::try_from(running.process.id()).ok()),
                    _ => {
                        self.power_off(machine, &mut switch);
                        self.log(&format!("{} is off: nothing ran there any more", MACHINES[machine]));
                    }
                }
            }
        }
        // Orphans of a machine whose first process was killed.
        for stray in children.into_iter().filter(|child| !machines.contains(child)) {
            processes::signal(stray, Signal::KILL);
            processes::reap(stray);
        }
    }

    /// Logs membership changes.
    fn watch_cluster(&self) {
        let mut before = Vec::new();
        loop {
            std::thread::sleep(4 * POLL_INTERVAL);
            let reports = MACHINES.iter().filter_map(|name| {
                let socket = self.place.socket(name);
                // A paused node does not answer.
                let live = NodeClient::at(Some(socket.to_str()?)).with_timeout(2 * HALT);
                live.status().ok().filter(|report| report.quorate && report.dc.is_some())
            });
            let Some(mut now) = reports.map(|report| report.online).next() else { continue };
            now.sort();
            if now != before {
                self.log(&format!("the cluster has {}", now.join(", ")));
                before = now;
            }
        }
    }
}
