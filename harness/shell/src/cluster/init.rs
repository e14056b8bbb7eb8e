//! The duties of a container's first process.

use rustix::process::{Pid, Signal, WaitOptions, kill_process, wait};
use std::io;
use std::process::{Command, ExitCode};
use tokio::signal::unix::{SignalKind, signal};

/// Runs a command, passes on requests to end, and reaps orphans: to an agent, a zombie looks like a running service.
/// Returns the command's exit status.
pub(super) fn supervise(command: &mut Command) -> io::Result<ExitCode> {
    crate::runtime()?.block_on(async {
        let (mut exits, mut end) = (signal(SignalKind::child())?, crate::signals::ends(1)?);
        let child = Pid::from_child(&command.spawn()?);
        loop {
            tokio::select! {
                _ = exits.recv() => {}
                () = &mut end => {
                    end = crate::signals::ends(1)?;
                    kill_process(child, Signal::TERM)?;
                }
            }
            while let Some((pid, status)) = wait(WaitOptions::NOHANG)? {
                if pid == child {
                    let code = status.exit_status().and_then(|code| u8::try_from(code).ok());
                    return Ok(code.map_or(ExitCode::FAILURE, ExitCode::from));
                }
            }
        }
    })
}
