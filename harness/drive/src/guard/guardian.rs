//! The guardian's process.

use super::watch::{Step, Watch};
use super::{Service, Word};
use crate::ports;
use agents::process::{Places, run_once};
use agents::standard::RunId;
use agents::standard::outcome::outcome;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream as StdStream;
use std::process::ExitStatus;
use std::time::{Duration, Instant};
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::net::UnixStream;
use tokio::process::Child;
use tokio::task::JoinSet;

/// The longest time that a starting node needs until it has the ring's ports.
const HANDOVER: Duration = Duration::from_secs(2);

/// Starts the node again, with a connection to this guardian as its standard input.
pub(super) type Relaunch<'a> = &'a dyn Fn(StdStream) -> io::Result<Child>;

/// The guardian's end of a connection to a node.
enum Connection {
    /// The node has yet to send its ports.
    New(UnixStream),
    Open(Lines<BufReader<UnixStream>>),
    Ended,
}

impl Connection {
    fn new(stream: StdStream) -> io::Result<Connection> {
        stream.set_nonblocking(true)?;
        Ok(Connection::New(UnixStream::from_std(stream)?))
    }

    /// The next line; `None` at the end. The node's ports come first, and replace those in `held`.
    async fn next(&mut self, held: &mut Vec<OwnedFd>) -> Option<String> {
        if let Connection::New(stream) = self {
            let ports = ports::take(stream).await;
            if let (Ok(ports), Connection::New(stream)) = (ports, std::mem::replace(self, Connection::Ended)) {
                if !ports.is_empty() {
                    *held = ports;
                }
                *self = Connection::Open(BufReader::new(stream).lines());
            }
        }
        match self {
            Connection::Open(lines) => lines.next_line().await.ok().flatten(),
            _ => None,
        }
    }
}

/// Guards the node at the other end of `node` until there is nothing left to guard. `log` takes lines for the administrator.
///
/// # Errors
/// The connection cannot be used.
pub async fn guardian(
    node: StdStream,
    places: &Places,
    relaunch: Relaunch<'_>,
    mut log: impl FnMut(String),
) -> io::Result<()> {
    let origin = Instant::now();
    let mut watch = Watch::default();
    let mut words = Some(Connection::new(node)?);
    let mut held = Vec::new();
    // The node that this guardian started, to reap it when it ends.
    let mut child: Option<Child> = None;
    loop {
        while let Some(step) = watch.poll_step() {
            match step {
                Step::Start => {
                    let (ours, theirs) = StdStream::pair()?;
                    ports::share(&held);
                    match relaunch(theirs) {
                        Ok(started) => {
                            child = Some(started);
                            words = Some(Connection::new(ours)?);
                        }
                        Err(error) => {
                            log(format!("cannot start this node again: {error}"));
                            watch.handle_end(origin.elapsed());
                        }
                    }
                }
                Step::Stop(services) => {
                    if stop_all(&services, places, &mut log).await {
                        // This tells the other nodes that nothing runs here any more.
                        held.clear();
                    }
                }
                Step::End => return Ok(()),
                Step::EndLater => {
                    ports::share(&held);
                    tokio::time::sleep(HANDOVER).await;
                    return Ok(());
                }
            }
        }
        let due = watch.poll_timeout().map(|at| tokio::time::Instant::from_std(origin + at));
        tokio::select! {
            line = next(&mut words, &mut held) => match line {
                Some(line) => {
                    // Both ends run the same release, so a line that cannot be read was cut short when the node ended.
                    if let Ok(word) = serde_json::from_slice::<Word>(line.as_bytes()) {
                        watch.handle_word(origin.elapsed(), word);
                    }
                }
                None => {
                    words = None;
                    let status = match child.take() {
                        Some(mut child) => Some(child.wait().await?),
                        None => None,
                    };
                    watch.handle_end(origin.elapsed());
                    if watch.poll_timeout().is_some() {
                        log(format!("the node's process has ended{}: it is started again", how(status)));
                    }
                }
            },
            () = async { tokio::time::sleep_until(due.expect("checked")).await }, if due.is_some() => {}
        }
        watch.handle_timeout(origin.elapsed());
    }
}

async fn next(words: &mut Option<Connection>, held: &mut Vec<OwnedFd>) -> Option<String> {
    match words {
        Some(words) => words.next(held).await,
        None => std::future::pending().await,
    }
}

fn how(status: Option<ExitStatus>) -> String {
    status.map_or_else(String::new, |status| format!(" ({status})"))
}

/// Stops all services at the same time, each within its own timeout. Returns whether all have stopped.
async fn stop_all(services: &[Service], places: &Places, log: &mut impl FnMut(String)) -> bool {
    log("stopping the resources that still run here, because other nodes may start them".to_owned());
    let mut stops = JoinSet::new();
    for (run, service) in (1..).zip(services) {
        let ((call, timeout), places) = (service.stop(RunId(run)), places.clone());
        stops.spawn(async move {
            let exit = run_once(&call, &places, timeout).await;
            (call.resource.clone(), outcome(&call, exit))
        });
    }
    let mut stopped = 0;
    while let Some(Ok((resource, outcome))) = stops.join_next().await {
        if outcome.is_ok() {
            stopped += 1;
            log(format!("{resource} stopped"));
        } else {
            let why = outcome.reason.unwrap_or_else(|| outcome.rc.text().to_owned());
            log(format!("{resource} could not be stopped: {why}"));
        }
    }
    stopped == services.len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use agents::standard::AgentName;
    use std::io::Write;
    use std::time::Duration;

    /// An agent that writes down its arguments.
    fn agent(folder: &std::path::Path) -> Places {
        use std::os::unix::fs::PermissionsExt;
        let provider = folder.join("resource.d/test");
        std::fs::create_dir_all(&provider).unwrap();
        let script = format!("#!/bin/sh\necho \"$1 $OCF_RESKEY_ip\" >>{}/calls\n", folder.display());
        std::fs::write(provider.join("address"), script).unwrap();
        std::fs::set_permissions(provider.join("address"), std::fs::Permissions::from_mode(0o755)).unwrap();
        Places { ocf_root: folder.to_owned(), ocf_path: vec![folder.join("resource.d")], ..Places::default() }
    }

    #[tokio::test]
    async fn the_services_of_a_node_that_cannot_be_started_again_are_stopped() {
        let folder = tempfile::tempdir().unwrap();
        let places = agent(folder.path());
        let (mut node, ours) = StdStream::pair().unwrap();
        ports::give(&node, &[] as &[OwnedFd]).unwrap();
        let parameters = [("ip".to_owned(), "10.0.0.9".to_owned())].into();
        let service = Service { resource: "vip".into(), agent: AgentName::ocf("test", "address"), parameters };
        for word in [Word::Serving, Word::Runs(service)] {
            writeln!(node, "{}", serde_json::to_string(&word).unwrap()).unwrap();
        }
        drop(node);
        let mut said = Vec::new();
        let refused = |_| Err(io::Error::from(io::ErrorKind::NotFound));
        let guard = guardian(ours, &places, &refused, |line| said.push(line));
        assert!(tokio::time::timeout(Duration::from_secs(4), guard).await.is_err(), "it goes on trying");
        let calls = std::fs::read_to_string(folder.path().join("calls")).unwrap();
        assert_eq!(calls, "stop 10.0.0.9\n");
        assert!(said.iter().any(|line| line == "vip stopped"), "{said:?}");
    }

    #[tokio::test]
    async fn nobody_is_called_back_who_has_left() {
        let (mut node, ours) = StdStream::pair().unwrap();
        ports::give(&node, &[] as &[OwnedFd]).unwrap();
        writeln!(node, "{}", serde_json::to_string(&Word::Left).unwrap()).unwrap();
        drop(node);
        let never = |_| panic!("started again");
        guardian(ours, &Places::default(), &never, |line| panic!("{line}")).await.unwrap();
    }
}
