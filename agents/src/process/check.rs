//! Runs commands other than agents, such as the heuristics of a quorum device.

use super::observe::{Examiners, Observation};
use super::{ProcessState, child};
use crate::executor::KillScope;
use crate::redact::Redactor;
use crate::standard::Exit;
use crate::transcript::{Level, Transcript};
use std::io;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::Command;

/// How long to read each pipe after the end of the process. It is short, because a vote may wait for the result.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(10);

/// Runs repeating checks, with the environment of this process.
#[derive(Clone, Debug, Default)]
pub struct CheckRunner {
    examiners: Examiners,
}

impl CheckRunner {
    /// Runs a program with its arguments, and kills its process group at the timeout. The level of the transcript is
    /// [`Level::Failure`] unless it has exited with status 0 in time.
    pub async fn run(self, name: String, words: Vec<String>, timeout: Duration) -> Transcript {
        let seen = Observation::new(u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX));
        let run = async { execute(&words, timeout, &seen).await.unwrap_or_else(|error| child::refused(&error)) };
        let mut run = std::pin::pin!(run);
        let exit = match seen.watch(run.as_mut(), &self.examiners).await {
            Some(exit) => exit,
            // Or each further run would leave another process that cannot be killed.
            None => run.await,
        };
        let outline = Transcript { name, interval_ms: Some(0), ..Transcript::default() };
        let transcript = seen.complete(outline, Some(&exit), || {
            let mut redactor = Redactor::default();
            redactor.add_from(&words.join(" "));
            redactor
        });
        match exit {
            Exit::Exited { code: 0, .. } => transcript,
            _ => Transcript { level: Level::Failure, ..transcript },
        }
    }
}

async fn execute(words: &[String], timeout: Duration, seen: &Observation) -> io::Result<Exit> {
    let deadline = tokio::time::sleep(timeout);
    let (program, arguments) = words.split_first().ok_or(io::ErrorKind::InvalidInput)?;
    let mut command = Command::new(program);
    command.args(arguments).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).process_group(0);
    let mut process = command.spawn()?;
    let mut readers = child::Readers::start(&mut process, seen);
    let status = tokio::select! {
        biased;
        status = process.wait() => Some(status?),
        () = deadline => None,
    };
    // It has an id until it is reaped.
    if let Some(id) = process.id().and_then(|id| i32::try_from(id).ok()) {
        ProcessState::Running(id).kill(KillScope::Group);
        seen.note_kill();
        process.wait().await?;
    }
    readers.wait(DRAIN_TIMEOUT).await;
    readers.abort();
    Ok(status.map_or_else(Exit::killed, |status| child::exit_of(status, seen)))
}
