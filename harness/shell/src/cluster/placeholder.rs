//! Processes with the names of Corosync's and Pacemaker's daemons, for monitoring and for the units of
//! `metronome-in-place`.
//!
//! `NAME --placeholder-for UNIT` lives as long as the main process of that unit, and passes requests to end or reload
//! on to it. So stopping its own unit takes as long as stopping the node. Only where other units need the ring for
//! longer does `pacemakerd` end [as soon as the resources have stopped](ring_only).

use crate::signals;
use crate::startup::name_process;
use harness_drive::notify::Manager;
use harness_drive::supervisor::ring_only;
use rustix::process::{Pid, Signal, kill_process, test_kill_process};
use std::io::{self, Read, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitCode, Stdio};
use std::time::{Duration, Instant};

const OPTION: &str = "--placeholder-for";
/// The option of a child of `pacemakerd`. It lives until its standard input closes.
const CHILD_OPTION: &str = "--placeholder";
const CHILDREN: [&str; 6] = ["based", "fenced", "execd", "attrd", "schedulerd", "controld"];
const RING_UNIT: &str = "corosync.service";
const RESOURCES_UNIT: &str = "pacemaker.service";
/// How often a failed start of that unit is repeated.
const START_RETRIES: u32 = 4;
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Runs a placeholder called `name`, if the arguments ask for one.
pub fn placeholder(name: &str, args: &[String]) -> Option<ExitCode> {
    let result = match args {
        [option, unit] if option == OPTION => follow(name, unit),
        [option] if option == CHILD_OPTION => follow_parent(name),
        _ => return None,
    };
    Some(result.inspect_err(|error| eprintln!("{name}: {error}")).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS))
}

fn main_process(unit: &str) -> io::Result<Option<Pid>> {
    let shown = Command::new("systemctl").args(["show", "--property=MainPID", "--value", "--", unit]).output()?;
    let number = String::from_utf8_lossy(&shown.stdout).trim().parse::<u32>().ok().and_then(|id| id.try_into().ok());
    let problem = || io::Error::other(format!("systemctl: {}", String::from_utf8_lossy(&shown.stderr).trim()));
    number.map(Pid::from_raw).ok_or_else(problem)
}

/// What `systemctl` prints; nothing if it fails.
fn systemctl(arguments: &[&str]) -> String {
    let output = Command::new("systemctl").args(arguments).output();
    output.map(|it| String::from_utf8_lossy(&it.stdout).into_owned()).unwrap_or_default()
}

/// Whether a unit or a command may run between the stops of Pacemaker and Corosync.
fn ring_has_users() -> bool {
    let property = |name| systemctl(&["show", "--value", "--property", name, RING_UNIT]);
    let later = property("Before");
    let units = later.split_whitespace().filter(|unit| *unit != RESOURCES_UNIT && !unit.ends_with(".target"));
    let states = systemctl(&Vec::from_iter(["is-active", "--"].into_iter().chain(units)));
    // The package has one of these itself.
    let afterwards = systemctl(&["show", "--value", "--property", "ExecStopPost", RESOURCES_UNIT]);
    states.lines().any(|state| !matches!(state, "inactive" | "failed"))
        || !property("ExecStop").trim().is_empty()
        || afterwards.lines().count() > 1
}

/// A start cancels a stop that waits for other units.
fn ring_will_stop() -> bool {
    let jobs = systemctl(&["list-jobs", "--no-legend", RING_UNIT]);
    jobs.split_whitespace().any(|word| matches!(word, "stop" | "restart"))
}

/// Starts `pacemaker.service` again if it has failed while the node waits for it. Returns whether it has tried.
///
/// `Restart=` in that unit would also restart the node, which requires it, and so the ring.
fn retry_failed_start() -> bool {
    let waits = ring_only::is_requested() && !ring_only::is_drained();
    let has_failed = waits && systemctl(&["is-failed", RESOURCES_UNIT]).trim() == "failed";
    if has_failed {
        // A stop that is queued stays.
        systemctl(&["start", "--no-block", "--job-mode=fail", RESOURCES_UNIT]);
    }
    has_failed
}

fn follow(name: &str, unit: &str) -> io::Result<()> {
    let runtime = crate::runtime()?;
    let _inside = runtime.enter();
    signals::hold()?;
    let (mut end, mut hangup) = (signals::ends(1)?, signals::hangup()?);
    let node = main_process(unit)?;
    let (is_pacemaker, is_ring) = (name == "pacemakerd", name == "corosync");
    if is_pacemaker {
        ring_only::end();
    }
    let names: &[&str] = if is_pacemaker { &CHILDREN } else { &[] };
    // A child that cannot start must not keep the node from running. It is tried again below.
    let mut children: Vec<_> = names.iter().map(|name| start_child(name).ok()).collect();
    Manager::of_environment().iter_mut().for_each(Manager::ready);
    let (mut retries, mut retry_at) = (if is_ring { START_RETRIES } else { 0 }, Instant::now() + RETRY_INTERVAL);
    runtime.block_on(async {
        while let Some(node) = node.filter(|node| test_kill_process(*node).is_ok()) {
            let request = tokio::select! {
                () = &mut end => {
                    end = signals::ends(1)?;
                    Some(Signal::TERM)
                }
                _ = hangup.recv() => Some(Signal::HUP),
                () = tokio::time::sleep(POLL_INTERVAL) => None,
            };
            let stops = request == Some(Signal::TERM);
            if is_pacemaker && stops && ring_has_users() {
                // Without the file the node stops in one step.
                let _ = ring_only::request();
            }
            // This fails only if the node has just ended.
            let _ = request.map(|signal| kill_process(node, signal));
            if is_pacemaker && ring_only::is_drained() {
                break;
            }
            if is_ring && (stops || (ring_only::is_drained() && !ring_will_stop())) {
                ring_only::end();
            }
            if retries > 0 && Instant::now() >= retry_at {
                retries -= u32::from(retry_failed_start());
                retry_at = Instant::now() + RETRY_INTERVAL;
            }
            for (name, child) in names.iter().zip(&mut children) {
                if child.as_mut().is_none_or(|child| !matches!(child.try_wait(), Ok(None))) {
                    *child = start_child(name).ok();
                }
            }
        }
        // Waiting closes their input.
        children.iter_mut().flatten().try_for_each(|child| child.wait().map(drop))
    })
}

/// Returns once the child has its name.
fn start_child(name: &str) -> io::Result<Child> {
    let mut command = Command::new("/proc/self/exe");
    command.arg0(format!("/usr/lib/pacemaker/pacemaker-{name}")).arg(CHILD_OPTION);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let _ = child.stdout.take().map(|mut output| output.read(&mut [0]));
    Ok(child)
}

fn follow_parent(name: &str) -> io::Result<()> {
    name_process(name);
    io::stdout().write_all(b"\n")?;
    io::copy(&mut io::stdin(), &mut io::sink()).map(drop)
}
