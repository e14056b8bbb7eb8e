//! A machine of the playground: a subreaper process whose descendants are the node and its services.

use super::processes;
use harness_client::playground::Folder;
use rustix::io::Errno;
use rustix::process::{WaitOptions, set_child_subreaper, wait};
use std::fs::{self, File};
use std::io::{self, Read};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Starts the node, and returns when no process is left. End of standard input counts as a power cut, and kills them
/// all.
///
/// # Errors
/// The node cannot be started.
pub(super) fn boot(place: &Folder, name: &str) -> io::Result<()> {
    set_child_subreaper(Some(rustix::process::getpid()))?;
    let folder = place.machine(name);
    let _ = fs::remove_dir_all(place.run(name));
    fs::create_dir_all(place.run(name))?;
    let log = File::options().create(true).append(true).open(folder.join("node.log"))?;
    let kept = std::env::vars_os().filter(|(name, _)| name == "PATH" || name == "TZ" || name == "TZDIR");
    let mut node = Command::new(harness_tool::program::path()?);
    node.env_clear().envs(kept.collect::<Vec<_>>());
    node.args(["node", "--name", name, "--config"]).arg(folder.join("corosync.conf"));
    node.arg("--state-dir").arg(folder.join("state")).arg("--socket").arg(place.socket(name));
    node.arg("--agents-root").arg(folder.join("ocf")).arg("--fence-dir").arg(place.path());
    node.arg("--remote-key").arg(place.path().join("authkey"));
    node.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
    // Waited for below, with all others.
    let _node = node.spawn()?;
    let (place, lost) = (place.clone(), Arc::new(AtomicBool::new(false)));
    let power = harness_drive::threads::spawn("power", {
        let lost = lost.clone();
        move || {
            let _ = io::stdin().lock().read_to_end(&mut Vec::new());
            lost.store(true, Ordering::SeqCst);
            processes::kill_descendants(processes::own());
            // The site process has died, and cannot clean up.
            place.remove();
            std::process::exit(0);
        }
    })
    .inspect_err(|_| {
        processes::kill_descendants(processes::own());
    })?;
    while !matches!(wait(WaitOptions::empty()), Err(Errno::CHILD)) {}
    if lost.load(Ordering::SeqCst) {
        let _ = power.join();
    }
    Ok(())
}
