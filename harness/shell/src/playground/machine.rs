//! A machine of the playground: a process below which everything runs that runs on it, as on a real one.

use super::processes;
use harness_client::playground::Folder;
use rustix::io::Errno;
use rustix::process::{WaitOptions, set_child_subreaper, wait};
use std::fs::{self, File};
use std::io::{self, Read};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Boots it: the node starts. Returns when nothing runs there any more; everything ends when standard input does, which
/// is the power.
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
            processes::end_below(processes::own());
            // Who held the power has ended without a word, and cannot tidy up.
            place.remove();
            std::process::exit(0);
        }
    })
    .inspect_err(|_| {
        processes::end_below(processes::own());
    })?;
    while !matches!(wait(WaitOptions::empty()), Err(Errno::CHILD)) {}
    if lost.load(Ordering::SeqCst) {
        let _ = power.join();
    }
    Ok(())
}
