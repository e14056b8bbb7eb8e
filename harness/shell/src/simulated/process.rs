//! A process as a tool of a simulation. It is served one request at a time, and the simulation waits for each, so a
//! run does not depend on how fast the process is.

use harness_client::clock::{SLEEP, VARIABLE};
use harness_drive::node::Responder;
use harness_node::Services;
use harness_sim::tools::{Progress, Tool};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, ErrorKind, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::process::{Child, Command, Output};
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// The virtual time that a request takes at least.
const REQUEST: Duration = Duration::from_millis(10);
/// The virtual time after which an unanswered request is given up.
const UNANSWERED: Duration = Duration::from_secs(1200);
/// The real time for which a process may neither ask nor end.
const SILENCE: Duration = Duration::from_secs(120);
/// The exit status of a command that could not be run, as in sh(1).
const NOT_RUN: i32 = 126;

pub(super) struct Process {
    /// The command, until it is started.
    command: Option<io::Result<Command>>,
    running: Option<Running>,
    ended: Sender<io::Result<Output>>,
}

impl Process {
    /// Also returns where its result arrives.
    pub(super) fn new(command: io::Result<Command>) -> (Process, Receiver<io::Result<Output>>) {
        let (ended, result) = mpsc::channel();
        (Process { command: Some(command), running: None, ended }, result)
    }

    fn running(&mut self, now: Duration, calendar: Duration) -> io::Result<&mut Running> {
        if let Some(command) = self.command.take() {
            self.running = Some(Running::start(command?, now, calendar)?);
        }
        self.running.as_mut().ok_or_else(|| ErrorKind::NotFound.into())
    }
}

impl Tool for Process {
    fn resume(&mut self, node: Option<&mut Services>, now: Duration, calendar: Duration) -> Progress {
        let result = match self.running(now, calendar).and_then(|running| Ok((running.serve(node, now)?, running))) {
            Ok((Some(pause), _)) => return Progress::Waits(pause),
            Ok((None, running)) => running.output(),
            Err(error) => Err(error),
        };
        let progress = match &result {
            Ok(Output { status, stdout, stderr }) => {
                let text = String::from_utf8_lossy(stdout) + String::from_utf8_lossy(stderr);
                Progress::Exited(status.code().unwrap_or(NOT_RUN), text.into_owned())
            }
            Err(error) => Progress::Exited(NOT_RUN, error.to_string()),
        };
        // In a scenario nobody waits for it.
        let _ = self.ended.send(result);
        progress
    }

    fn handle_output(&mut self, output: &harness_node::ServicesOutput) {
        self.running.iter_mut().for_each(|running| running.responder.handle_output(output));
    }
}

struct Running {
    child: Child,
    /// Has its socket and its output.
    folder: TempDir,
    listener: UnixListener,
    connection: Option<BufReader<UnixStream>>,
    responder: Responder,
    /// When the open request was made.
    asked: Option<Duration>,
}

impl Running {
    fn start(mut command: Command, now: Duration, calendar: Duration) -> io::Result<Running> {
        let folder = tempfile::tempdir()?;
        let [socket, stdout, stderr] = ["socket", "stdout", "stderr"].map(|name| folder.path().join(name));
        let listener = UnixListener::bind(&socket)?;
        listener.set_nonblocking(true)?;
        command.env("METRONOME_SOCKET", socket).env(VARIABLE, calendar.as_secs().to_string());
        let child = command.stdout(File::create(stdout)?).stderr(File::create(stderr)?).spawn()?;
        Ok(Running { child, folder, listener, connection: None, responder: Responder::new(now), asked: None })
    }

    /// Answers the last request, and takes the next. Returns how long to wait, or `None` if the process has ended.
    fn serve(&mut self, node: Option<&mut Services>, now: Duration) -> io::Result<Option<Duration>> {
        if let Some(asked) = self.asked {
            match node.is_some().then(|| self.responder.poll_line()) {
                Some(Some(reply)) => self.write(&reply),
                Some(None) if now < asked + UNANSWERED => return Ok(Some(REQUEST)),
                _ => self.connection = None,
            }
            self.asked = None;
        }
        let Some(line) = self.next_line()? else { return Ok(None) };
        if let Some(milliseconds) = line.strip_prefix(SLEEP).and_then(|text| text.trim().parse().ok()) {
            // Its next request is not read before the time is over.
            self.write(b"\n");
            return Ok(Some(Duration::from_millis(milliseconds)));
        }
        node.into_iter().for_each(|node| self.responder.handle_line(node, now, line.as_bytes()));
        self.asked = Some(now);
        Ok(Some(REQUEST))
    }

    fn write(&mut self, line: &[u8]) {
        self.connection.take_if(|connection| connection.get_mut().write_all(line).is_err());
    }

    fn next_line(&mut self) -> io::Result<Option<String>> {
        let (began, mut line) = (Instant::now(), String::new());
        while began.elapsed() < SILENCE {
            if self.connection.as_mut().is_some_and(|stream| matches!(stream.read_line(&mut line), Ok(1..))) {
                return Ok(Some(line));
            }
            self.connection = self.listener.accept().ok().map(|(stream, _)| BufReader::new(stream));
            match &self.connection {
                Some(stream) => stream.get_ref().set_read_timeout(Some(SILENCE))?,
                None if self.child.try_wait()?.is_some() => return Ok(None),
                None => std::thread::sleep(Duration::from_millis(1)),
            }
        }
        Err(io::Error::new(ErrorKind::TimedOut, "the command has neither sent a request nor exited"))
    }

    fn output(&mut self) -> io::Result<Output> {
        let read = |name| fs::read(self.folder.path().join(name));
        Ok(Output { status: self.child.wait()?, stdout: read("stdout")?, stderr: read("stderr")? })
    }
}

/// A simulation may end before its command.
impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}
