//! Keeps the output pipes of an agent readable for as long as any process can write to them.
//!
//! A write to a pipe without a reader raises SIGPIPE (pipe(7)). That would kill an agent when this process ends, and
//! its background jobs when the agent ends. A file would grow without bound. So each agent has a sink: a shell that
//! also holds the read ends, and waits for the end of its standard input. That comes when this process stops reading,
//! for whatever reason. The shell then leaves one `cat` for each pipe, which discards the output and ends with the
//! last writer. Before that, it kills the process group that its last line of input names, if any.

use super::child::{Readers, is_transient};
use super::observe::Observation;
use std::fs::File;
use std::io::{self, PipeReader, PipeWriter};
use std::os::fd::{AsRawFd, OwnedFd};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::unix::pipe::Receiver;
use tokio::process::{Child, Command};

const SHELL: &str = "/bin/sh";
/// Safe Rust passes only three descriptors, so the read ends arrive as standard output and error. Signals for a whole
/// session or control group are ignored, because a service may still log while it handles them.
const SCRIPT: &str = "trap '' HUP INT QUIT TERM USR1 USR2; exec 3<&1 4<&2 >/dev/null 2>&1; \
                      while read -r line; do group=$line; done; [ -z \"$group\" ] || kill -s KILL -- \"-$group\"; \
                      drain <&3 3<&- 4<&- & drain <&4 3<&- 4<&- &";
const BLOCKING: &str = "drain() { exec cat; }";
/// `cat` fails whenever a non-blocking pipe is empty.
const POLLING: &str = "drain() { while cat; [ $? = 1 ] && sleep 1; do :; done; }";

/// The read ends of an agent's standard output and error.
pub(super) struct Pipes {
    ends: [Receiver; 2],
    sink: Sink,
}

impl Pipes {
    /// Creates the pipes and starts their sink. Also returns the write ends.
    pub(super) fn open() -> io::Result<(Pipes, [PipeWriter; 2])> {
        let ((stdout, to_stdout), (stderr, to_stderr)) = (io::pipe()?, io::pipe()?);
        let sink = match spawn(&stdout, &stderr) {
            Err(error) if is_transient(&error) => return Err(error),
            // A container may have no shell.
            shell => Sink { shell: shell.ok(), ends_agent: false },
        };
        let ends = [Receiver::from_owned_fd(stdout.into())?, Receiver::from_owned_fd(stderr.into())?];
        Ok((Pipes { ends, sink }, [to_stdout, to_stderr]))
    }

    /// The agent must not outlive this process.
    pub(super) fn end_agent_with_runner(&mut self) {
        self.sink.ends_agent = true;
    }

    /// Starts to capture the output.
    pub(super) fn read(self, seen: &Observation) -> (Readers, Sink) {
        let [stdout, stderr] = self.ends;
        (Readers::of(Some(stdout), Some(stderr), seen), self.sink)
    }

    /// The agent could not be started.
    pub(super) fn close(self) {
        if let Some(mut shell) = self.sink.shell {
            // It may have ended.
            let _ = shell.start_kill();
            tokio::spawn(async move { shell.wait().await });
        }
    }
}

/// The shell that stands by. It takes over the pipes when this is dropped.
pub(super) struct Sink {
    shell: Option<Child>,
    ends_agent: bool,
}

impl Sink {
    /// Names the process group of the agent; `None` once that has ended.
    pub(super) async fn note_agent(&mut self, group: Option<u32>) {
        if let Some(input) = self.shell.as_mut().filter(|_| self.ends_agent).and_then(|shell| shell.stdin.as_mut()) {
            let line = group.map_or_else(|| "\n".to_owned(), |group| format!("{group}\n"));
            // It may have been killed.
            let _ = input.write_all(line.as_bytes()).await;
        }
    }

    /// After the end of the agent: reads each pipe for at most `limit`, and hands over those that are still open.
    pub(super) async fn finish(mut self, mut readers: Readers, limit: Duration) {
        let is_closed = readers.wait(limit).await;
        // Without a shell the readers go on, which serves for as long as this process lives.
        let Some(mut shell) = self.shell.take_if(|shell| matches!(shell.try_wait(), Ok(None))) else { return };
        readers.abort();
        if is_closed {
            // It may have ended.
            let _ = shell.start_kill();
        }
        // Waiting closes its standard input. If it is slow, tokio reaps it later.
        let _ = tokio::time::timeout(limit, shell.wait()).await;
    }
}

fn spawn(stdout: &PipeReader, stderr: &PipeReader) -> io::Result<Child> {
    // A duplicate shares `O_NONBLOCK` with the end that this process reads. One that is opened anew does not.
    let reopen = |pipe: &PipeReader| File::open(format!("/proc/self/fd/{}", pipe.as_raw_fd())).map(OwnedFd::from);
    match (reopen(stdout), reopen(stderr)) {
        (Ok(stdout), Ok(stderr)) => shell(BLOCKING, stdout, stderr),
        _ => shell(POLLING, stdout.try_clone()?.into(), stderr.try_clone()?.into()),
    }
}

fn search_path() -> String {
    format!("/usr/bin:/bin:{}", std::env::var("PATH").unwrap_or_default())
}

/// Tells an administrator if this system lacks a program that discards the late output of agents.
#[doc(hidden)]
pub fn output_warning() -> Option<String> {
    warning(Path::new(SHELL), &search_path())
}

fn warning(shell: &Path, search_path: &str) -> Option<String> {
    let has_cat = std::env::split_paths(search_path).any(|directory| directory.join("cat").is_file());
    let missing = if shell.is_file() { (!has_cat).then_some("cat")? } else { SHELL };
    Some(format!(
        "{missing} is missing, so an agent or service that writes to the agent's output can be killed by SIGPIPE. \
        Install it"
    ))
}

/// It has its own process group, so that it survives a kill of the agent's or of ours, and keeps no mount busy.
fn shell(drain: &str, stdout: OwnedFd, stderr: OwnedFd) -> io::Result<Child> {
    let mut command = Command::new(SHELL);
    command.args(["-c", &format!("{drain}; {SCRIPT}"), "agent-output"]).env_clear().env("PATH", search_path());
    command.current_dir("/").process_group(0).stdin(Stdio::piped()).stdout(stdout).stderr(stderr).spawn()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;

    #[test]
    fn a_missing_program_is_named() {
        let empty = tempfile::tempdir().unwrap();
        assert_eq!(output_warning(), None);
        assert!(warning(&empty.path().join("sh"), &search_path()).unwrap().starts_with("/bin/sh is missing"));
        assert!(warning(Path::new(SHELL), empty.path().to_str().unwrap()).unwrap().starts_with("cat is missing"));
    }

    #[tokio::test]
    async fn a_non_blocking_pipe_is_drained_too() {
        let (reader, mut writer) = io::pipe().unwrap();
        let reader = Receiver::from_owned_fd(reader.into()).unwrap().into_nonblocking_fd().unwrap();
        shell(POLLING, reader, io::pipe().unwrap().0.into()).unwrap().wait().await.unwrap();
        tokio::time::sleep(Duration::from_millis(200)).await;
        writer.write_all(&vec![0; 100_000]).unwrap();
    }
}
