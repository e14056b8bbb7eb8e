//! Node, remote host and arbiter as systemd services: installed, enabled and started. Without systemd, the
//! administrator has to start them.

use super::{SetupError, links};
use harness_client::NodeClient;
use harness_client::playground::current;
use harness_drive::control::{Answer, Client, Request, socket_path};
use harness_tool::file;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

pub(super) const UNIT: &str = NODE.name;
const NODE: Unit = Unit { name: "metronome.service", command: "node", text: include_str!("metronome.service") };
pub(super) const REMOTE: Unit =
    Unit { name: "metronome-remote.service", command: "remote", text: include_str!("metronome-remote.service") };
pub(super) const ARBITER: Unit = Unit {
    name: "metronome-arbiter.service",
    command: "corosync-qnetd -s req",
    text: include_str!("metronome-arbiter.service"),
};
/// The path of the packaged program.
const PACKAGED: &str = "/usr/sbin/metronome";
/// How long a node may need to move its resources away: the default of `shutdown-escalation`.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(20 * 60);
/// The directory for a unit that is not from a package.
const OWN: &str = "/etc/systemd/system";

/// What to tell an administrator if there is no systemd.
pub(super) const BY_HAND: &str =
    "this machine has no systemd: start the node with `metronome node`, now and whenever the machine starts";

fn is_there() -> bool {
    Path::new("/run/systemd/system").is_dir()
}

/// Runs `systemctl`. The error is its message.
fn systemctl(words: &[&str]) -> Result<(), SetupError> {
    let done = Command::new("systemctl").args(words).stdin(Stdio::null()).output();
    let done = done.map_err(|error| SetupError::SpawnSystemctl { error })?;
    if done.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&done.stderr);
    let said = said.trim().lines().next().unwrap_or_default().to_owned();
    Err(SetupError::Systemctl {
        arguments: words.join(" "),
        output: if said.is_empty() { done.status.to_string() } else { said },
    })
}

pub(super) fn is_active(unit: &str) -> bool {
    is_there() && systemctl(&["is-active", "--quiet", unit]).is_ok()
}

/// A service of this program.
pub(super) struct Unit {
    name: &'static str,
    command: &'static str,
    /// The unit file that packages install. A program that was built by hand installs it itself.
    text: &'static str,
}

impl Unit {
    /// Writes the unit file, unless systemd has one.
    fn install(&self) -> Result<(), SetupError> {
        if systemctl(&["cat", self.name]).is_err() {
            let program = harness_tool::program::path()?;
            let path = format!("{OWN}/{}", self.name);
            let text = self.text.replace(PACKAGED, &program.display().to_string());
            file::write(&path, text).map_err(|error| SetupError::File { path: path.into(), error })?;
            systemctl(&["daemon-reload"])?;
        }
        Ok(())
    }

    /// Installs what a package would have, and starts the service whenever the machine starts.
    fn enable(&self) -> Result<(), SetupError> {
        self.install()?;
        let program = harness_tool::program::path()?;
        if Path::new(OWN).join(self.name).is_file() && program != Path::new(PACKAGED) {
            match links::make(&program) {
                Ok(true) => eprintln!("{}: `crm` and the other commands are now links to this program", links::FOLDER),
                Ok(false) => {}
                Err(error) => eprintln!("{}: {error}. Type `metronome crm` for `crm`, and so on", links::FOLDER),
            }
        }
        systemctl(&["enable", self.name])
    }

    /// Starts it, now and whenever the machine starts. Returns a message for the administrator.
    pub(super) fn start(&self) -> Result<String, SetupError> {
        if !is_there() {
            return Ok(format!(
                "this machine has no systemd: start `metronome {}`, now and whenever the machine starts",
                self.command
            ));
        }
        self.enable()?;
        systemctl(&["start", self.name]).map(|()| format!("{} runs", self.name))
    }

    /// Stops it for good.
    pub(super) fn disable(&self) -> Result<(), SetupError> {
        let known = is_there() && systemctl(&["cat", self.name]).is_ok();
        if known { systemctl(&["disable", "--now", self.name]) } else { Ok(()) }
    }
}

/// A command for the service of a node.
#[derive(Clone, Copy, Debug)]
pub enum Service {
    /// `systemctl start`.
    Start,
    /// `systemctl stop`.
    Stop,
    /// `systemctl restart`.
    Restart,
    /// `systemctl enable`.
    Enable,
    /// `systemctl disable`.
    Disable,
}

impl Service {
    /// Carries it out here, or by `ssh` on another machine.
    ///
    /// # Errors
    /// The message of systemd, or why it was not asked.
    pub fn act(self, machine: Option<&str>) -> Result<(), SetupError> {
        let verb = match self {
            Service::Start => "start",
            Service::Stop => "stop",
            Service::Restart => "restart",
            Service::Enable => "enable",
            Service::Disable => "disable",
        };
        if let Some(done) = current::serve(verb, machine) {
            return Ok(done?);
        }
        if let Some(machine) = machine {
            let done = Command::new("ssh").args(["--", machine, "systemctl", verb, UNIT]).stdin(Stdio::null()).status();
            let done = done.map_err(|error| SetupError::Ssh { error })?;
            return if done.success() { Ok(()) } else { Err(SetupError::RemoteSystemctl { verb }) };
        }
        match self {
            Service::Stop if !is_there() => shut_down(),
            _ if !is_there() => Err(SetupError::NoSystemd),
            Service::Start => start_after(Unit::install).map(drop),
            _ => systemctl(&[verb, UNIT]),
        }
    }
}

/// Asks the node to leave, and waits until it has ended. Its resources move away first.
fn shut_down() -> Result<(), SetupError> {
    let answer = Client::reach(&socket_path()).and_then(|mut node| node.ask(Request::Shutdown { force: false }));
    match answer? {
        Answer::Ok => {}
        other => return Err(SetupError::StopRefused(Box::new(other))),
    }
    let end = Instant::now() + SHUTDOWN_TIMEOUT;
    while runs() {
        if Instant::now() > end {
            return Err(SetupError::StopTimeout { minutes: SHUTDOWN_TIMEOUT.as_secs() / 60 });
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    Ok(())
}

/// Whether a node answers on this machine.
pub(super) fn runs() -> bool {
    NodeClient::at(None).status().is_ok()
}

/// Makes the node here, if it runs, and those in its ring read `corosync.conf` again.
pub(super) fn reload() -> Result<(), SetupError> {
    let ask = || Client::connect(&socket_path())?.ask(Request::Reload);
    if runs() && ask()? != Answer::Ok {
        return Err(SetupError::ReloadRefused);
    }
    Ok(())
}

/// Starts the node, now and whenever the machine starts. Returns a message for the administrator.
///
/// # Errors
/// The message of systemd.
pub(super) fn start() -> Result<&'static str, SetupError> {
    start_after(Unit::enable)
}

/// Refuses to start the node while Corosync or Pacemaker runs here.
pub(super) fn check_port() -> Result<(), SetupError> {
    let active = ["pacemaker.service", "corosync.service"].into_iter().find(|unit| is_active(unit));
    // They may stand for the node's service.
    active.filter(|_| !runs() && !is_active(UNIT)).map_or(Ok(()), |unit| Err(SetupError::PortInUse { unit }))
}

fn start_after(prepare: fn(&Unit) -> Result<(), SetupError>) -> Result<&'static str, SetupError> {
    let ran = runs();
    if !is_there() {
        return Ok(if ran { "the node runs" } else { BY_HAND });
    }
    check_port()?;
    prepare(&NODE)?;
    if ran {
        return Ok("the node runs");
    }
    systemctl(&["start", UNIT]).map_err(|error| SetupError::StartFailed { error: Box::new(error) })?;
    Ok("the node has started")
}

/// Stops the node and disables its service. Its resources move away first.
///
/// # Errors
/// The message of systemd, or why the node goes on.
pub(super) fn stop() -> Result<(), SetupError> {
    NODE.disable()?;
    if runs() { shut_down() } else { Ok(()) }
}
