//! The node's side: tells the guardian which services run here, and starts another guardian if it ends.

use super::{Service, Word};
use crate::ports;
use crate::watchdog::Watchdog;
use agents::standard::outcome::outcome;
use agents::standard::{Call, Exit, ExitStatus, RunId, Standard};
use sorted_runs::SortedMap;
use std::io::{self, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream as StdStream;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinHandle;

/// Runs with higher numbers are for meta-data and fencing, and leave no service running.
const OPERATIONS: u64 = 1 << 62;
/// How long to wait after a guardian could not be started.
const AGAIN: Duration = Duration::from_secs(10);
/// How long to wait for the guardian to read the last message.
const PATIENCE: Duration = Duration::from_secs(1);

/// Starts a guardian process, and returns the node's end of the connection to it.
pub(super) type Launch = Arc<dyn Fn() -> io::Result<StdStream> + Send + Sync>;

/// The node's connection to its guardian.
#[derive(Default)]
pub struct Guard {
    line: Option<(UnboundedSender<Word>, JoinHandle<()>)>,
    running: SortedMap<RunId, Call>,
    /// Resets this machine if the node hangs.
    pub watchdog: Option<Watchdog>,
}

impl Guard {
    /// Connects a starting node to the guardian that has started it, or else to a new one. The guardian keeps `ports` open for as long as services may
    /// run here. Needs a tokio runtime.
    pub fn open(started_by: Option<StdStream>, ports: Vec<OwnedFd>, launch: Launch) -> Guard {
        let (words, received) = unbounded_channel();
        let task = tokio::spawn(talk(received, started_by, ports, launch));
        Guard { line: Some((words, task)), running: SortedMap::new(), watchdog: None }
    }

    fn say(&self, word: Word) {
        if let Some((words, _)) = &self.line {
            // The task that receives this ends only with the process.
            let _ = words.send(word);
        }
    }

    /// An agent is about to start.
    pub(crate) fn begins(&mut self, call: &Call) {
        if self.line.is_none() || call.run.0 > OPERATIONS || call.agent.standard == Standard::Stonith {
            return;
        }
        if matches!(call.action.as_str(), "start" | "promote" | "migrate_from") {
            self.say(Word::Runs(Service::of(call)));
        }
        self.running.insert(call.run, call.clone());
    }

    /// An agent has ended.
    pub(crate) fn ended(&mut self, run: RunId, exit: &Exit) {
        let Some(call) = self.running.remove(&run) else { return };
        let rc = outcome(&call, exit.clone()).rc;
        match (call.action.as_str(), rc) {
            ("stop" | "migrate_to", ExitStatus::OK) | ("monitor" | "status", ExitStatus::NOT_RUNNING) => {
                self.say(Word::Stopped(call.resource));
            }
            ("monitor" | "status", ExitStatus::OK | ExitStatus::RUNNING_PROMOTED) if call.interval_ms == 0 => {
                self.say(Word::Runs(Service::of(&call)));
            }
            _ => {}
        }
    }

    /// Another process of this node takes over.
    pub async fn make_room(&mut self) {
        self.close_watchdog();
        self.say(Word::Followed);
        self.hang_up().await;
    }

    fn close_watchdog(&mut self) {
        if let Some(watchdog) = self.watchdog.take()
            && let Err(error) = watchdog.close()
        {
            eprintln!("node: the watchdog cannot be stopped and will reset this machine: {error}");
        }
    }

    /// The node ends because it has decided to. With `down`, it leaves services that it could not stop.
    pub async fn farewell(&mut self, down: bool) {
        if !down {
            self.close_watchdog();
        }
        self.say(if down { Word::StaysDown } else { Word::Left });
        self.hang_up().await;
    }

    async fn hang_up(&mut self) {
        if let Some((words, task)) = self.line.take() {
            drop(words);
            let _ = tokio::time::timeout(PATIENCE, task).await;
        }
    }
}

/// Tells the guardian which started this process that another process of this node was faster. That one finds the services, and has a guardian of
/// its own.
///
/// # Errors
/// It does not read.
pub fn step_aside(mut guardian: &StdStream) -> io::Result<()> {
    let mut line = serde_json::to_vec(&Word::Followed)?;
    line.push(b'\n');
    ports::give(guardian, &[] as &[OwnedFd])?;
    guardian.write_all(&line)
}

/// Passes messages to a guardian until the node ends, and starts a new one if needed.
async fn talk(mut words: UnboundedReceiver<Word>, started_by: Option<StdStream>, ports: Vec<OwnedFd>, launch: Launch) {
    let mut services = SortedMap::new();
    let mut next = started_by;
    loop {
        let stream = match next.take() {
            Some(stream) => Ok(stream),
            None => {
                let launch = launch.clone();
                tokio::task::spawn_blocking(move || launch()).await.unwrap_or_else(|e| Err(io::Error::other(e)))
            }
        };
        let stream = stream.and_then(|stream| {
            ports::give(&stream, &ports)?;
            stream.set_nonblocking(true)?;
            UnixStream::from_std(stream)
        });
        match stream {
            Ok(stream) => {
                if keep_informed(&mut words, &mut services, stream).await {
                    return;
                }
            }
            Err(_) => {
                // Messages wait in the queue meanwhile.
                tokio::time::sleep(AGAIN).await;
            }
        }
    }
}

/// Sends everything to one guardian. Returns true when there is nothing more to send, false if the guardian has gone.
async fn keep_informed(
    words: &mut UnboundedReceiver<Word>,
    services: &mut SortedMap<String, Service>,
    mut stream: UnixStream,
) -> bool {
    let known = services.values().cloned().map(Word::Runs).collect::<Vec<_>>();
    for word in std::iter::once(Word::Serving).chain(known) {
        if write(&mut stream, &word).await.is_err() {
            return false;
        }
    }
    let mut nothing = [0; 1];
    loop {
        let word = tokio::select! {
            word = words.recv() => word,
            // A guardian never sends anything, so this means that it has ended.
            _ = stream.read(&mut nothing) => return false,
        };
        let Some(word) = word else { return true };
        match &word {
            Word::Runs(service) => drop(services.insert(service.resource.clone(), service.clone())),
            Word::Stopped(resource) => drop(services.remove(resource)),
            _ => {}
        }
        if write(&mut stream, &word).await.is_err() {
            return false;
        }
    }
}

async fn write(stream: &mut UnixStream, word: &Word) -> io::Result<()> {
    let mut line = serde_json::to_vec(word)?;
    line.push(b'\n');
    stream.write_all(&line).await
}
