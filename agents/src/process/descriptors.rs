//! A higher limit on open files for this process, but not for its agents.
//!
//! Services that use `select(2)` fail with descriptors above 1,023, so agents keep the soft limit with which this
//! process was started (systemd.exec(5), `LimitNOFILE=`). Safe Rust cannot set a limit between `fork` and `exec`, so
//! they are started through `prlimit(1)` of util-linux. Where that is missing, they inherit the higher limit.

use crate::standard::Exit;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::io;
use std::path::Path;
use std::sync::OnceLock;
use tokio::process::Command;

const PRLIMIT: &str = "/usr/bin/prlimit";
const VARIABLE: &str = "METRONOME_AGENT_NOFILE";
/// The highest error number of Linux.
const LAST_ERRNO: i32 = 133;

/// The soft limit for agents, if this process has a higher one.
static ORIGINAL: OnceLock<u64> = OnceLock::new();

/// Raises the soft limit of this process to `wanted`, as far as the hard limit allows.
pub fn raise(wanted: u64) {
    let Rlimit { current: Some(current), maximum } = getrlimit(Resource::Nofile) else { return };
    let raised = wanted.min(maximum.unwrap_or(wanted)).max(current);
    let original = std::env::var(VARIABLE).ok().and_then(|limit| limit.parse().ok()).unwrap_or(current);
    if original < raised && setrlimit(Resource::Nofile, Rlimit { current: Some(raised), maximum }).is_ok() {
        ORIGINAL.get_or_init(|| original);
    }
}

/// The environment variable from which [`raise`] in a child process learns the original limit.
pub fn variable() -> Option<(&'static str, String)> {
    ORIGINAL.get().map(|limit| (VARIABLE, limit.to_string()))
}

/// A command that runs an agent with the original limit.
pub(super) fn command(program: &Path) -> Command {
    match ORIGINAL.get() {
        Some(&limit) if Path::new(PRLIMIT).exists() => limited(program, limit),
        _ => Command::new(program),
    }
}

fn limited(program: &Path, limit: u64) -> Command {
    // The hard limit may have been lowered since.
    let limit = limit.min(getrlimit(Resource::Nofile).maximum.unwrap_or(limit));
    let mut command = Command::new(PRLIMIT);
    command.arg(format!("--nofile={limit}:")).arg("--").arg(program);
    command
}

/// Why `prlimit` could not execute the agent, if that is how it ended. Agents have `LC_ALL=C`.
pub(super) fn exec_error(program: &Path, exit: &Exit) -> Option<io::Error> {
    let Exit::Exited { code: 126 | 127, stderr, .. } = exit else { return None };
    let reason = stderr.strip_prefix(&format!("prlimit: failed to execute {}: ", program.display()))?;
    let reason = format!("{} (os error", reason.trim_end());
    (1..=LAST_ERRNO).map(io::Error::from_raw_os_error).find(|error| error.to_string().starts_with(&reason))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_agent_has_the_original_limit_and_its_own_errors() {
        let output = limited(Path::new("/bin/sh"), 99).args(["-c", "ulimit -Sn"]).output().await.unwrap();
        assert_eq!(output.stdout, b"99\n");
        for (program, kind) in [("/no/agent", io::ErrorKind::NotFound), ("/dev/null", io::ErrorKind::PermissionDenied)]
        {
            let output = limited(Path::new(program), 99).env_clear().output().await.unwrap();
            let code = output.status.code().unwrap().try_into().unwrap();
            let exit = Exit::Exited { code, stdout: String::new(), stderr: String::from_utf8(output.stderr).unwrap() };
            assert_eq!(exec_error(Path::new(program), &exit).unwrap().kind(), kind);
            assert!(exec_error(Path::new("/other"), &exit).is_none(), "an agent may call prlimit itself");
        }
    }
}
