//! One process from its start to its end [RA-2.2], [RA-2.5].

use super::blocking::run_in_thread;
use super::observe::Observation;
use super::orphans::{self, Record};
use super::sink::Pipes;
use super::{ActiveRuns, Places, ProcessState, Tracking, descriptors, lock, record_pid};
use crate::executor::KillScope;
use crate::standard::call::{OsError, OsErrorKind};
use crate::standard::invocation::Invocation;
use crate::standard::outcome::NEVER_RAN;
use crate::standard::{Answer, Call, ExecutionStatus, Exit, ExitStatus, RunId, Standard};
use nix::errno::Errno;
use nix::unistd::{Uid, User};
use std::io::{self, PipeWriter};
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWriteExt};
use tokio::process::{Child, Command};
use tokio::task::JoinHandle;

/// How long to read output after the end of its process: a leftover child may hold the pipes open forever.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(200);
/// The delay before retrying a start that failed for lack of system resources.
pub(super) const PAUSE: Duration = Duration::from_millis(500);
/// The longest string that Linux passes to a program: execve(2), "Limits on size of arguments and environment".
const LONGEST: usize = 131_072;
const ENOEXEC: i32 = 8;

pub(super) async fn run(
    call: &Call,
    program: &Path,
    it: Invocation,
    places: &Arc<Places>,
    active: &ActiveRuns,
    tracking: &Tracking,
    seen: &Observation,
) -> Exit {
    let it = Arc::new(it);
    let exit = loop {
        let error = match begin(call, program, &it, places, tracking.records.clone()).await {
            Err(exit) => break exit,
            Ok(Err(error)) => error,
            Ok(Ok((child, record))) => {
                let exit = wait(child, call, program, &it, active, tracking.processes.as_ref(), seen).await;
                if let Some(record) = record {
                    // Without a thread the file stays, and names a process that has ended.
                    let _ = run_in_thread(move || record.remove(), drop).await;
                }
                let Some(error) = descriptors::exec_error(program, &exit) else { break exit };
                error
            }
        };
        if !may_retry(&error, active, call.run) {
            break not_started(call, program, &it, &error);
        }
        tokio::time::sleep(PAUSE).await;
    };
    lock(active).remove(&call.run);
    exit
}

/// Gives a process its input, and collects its output and exit status.
async fn wait(
    (mut child, pipes): (Child, Pipes),
    call: &Call,
    program: &Path,
    it: &Invocation,
    active: &ActiveRuns,
    processes: Option<&super::Processes>,
    seen: &Observation,
) -> Exit {
    // The process id is forgotten as soon as this task has reaped the process, so a kill hits this run's own group.
    if let Some(pid) = child.id().and_then(|pid| i32::try_from(pid).ok()) {
        record_pid(active, call.run, pid);
        // An error means that the driver is gone.
        let _ = processes.map(|processes| processes.send((call.run, pid.unsigned_abs())));
    }
    if let (Some(mut stdin), Some(text)) = (child.stdin.take(), it.stdin.clone()) {
        tokio::spawn(async move {
            // An agent that does not read its parameters will report it itself.
            let _ = stdin.write_all(text.as_bytes()).await;
        });
    }
    seen.note_start(child.id().unwrap_or(0));
    let (readers, mut sink) = pipes.read(seen);
    sink.note_agent(child.id()).await;
    let status = child.wait().await;
    lock(active).insert(call.run, ProcessState::Starting);
    sink.note_agent(None).await;
    sink.finish(readers, DRAIN_TIMEOUT).await;
    match status {
        Err(error) => not_started(call, program, &Invocation::default(), &error),
        Ok(status) => exit_of(status, seen),
    }
}

/// The tasks that read the output of a process.
pub(super) struct Readers([Option<JoinHandle<bool>>; 2]);

impl Readers {
    pub(super) fn start(child: &mut Child, seen: &Observation) -> Self {
        seen.note_start(child.id().unwrap_or(0));
        Self::of(child.stdout.take(), child.stderr.take(), seen)
    }

    pub(super) fn of(
        stdout: Option<impl AsyncRead + Unpin + Send + 'static>,
        stderr: Option<impl AsyncRead + Unpin + Send + 'static>,
        seen: &Observation,
    ) -> Self {
        Self([
            stdout.map(|pipe| tokio::spawn(seen.stdout.clone().fill(pipe))),
            stderr.map(|pipe| tokio::spawn(seen.stderr.clone().fill(pipe))),
        ])
    }

    /// Waits a limited time for each pipe to reach end of file, and returns whether both have. Call it only once.
    pub(super) async fn wait(&mut self, limit: Duration) -> bool {
        let mut is_closed = true;
        for task in self.0.iter_mut().flatten() {
            is_closed &= matches!(tokio::time::timeout(limit, task).await, Ok(Ok(true)));
        }
        is_closed
    }

    pub(super) fn abort(self) {
        self.0.iter().flatten().for_each(JoinHandle::abort);
    }
}

pub(super) fn exit_of(status: std::process::ExitStatus, seen: &Observation) -> Exit {
    let (stdout, stderr) = (seen.stdout.take_text(), seen.stderr.take_text());
    match (status.code(), status.signal()) {
        (Some(code), _) => Exit::Exited { code: u8::try_from(code & 0xff).unwrap_or(1), stdout, stderr },
        (None, signal) => Exit::Signalled { signal: signal.unwrap_or(9), stdout, stderr },
    }
}

/// The outer error is the run's end where nothing was started.
type Begun = Result<io::Result<((Child, Pipes), Option<Record>)>, Exit>;

/// Starts the program, in a thread of its own.
async fn begin(
    call: &Call,
    program: &Path,
    it: &Arc<Invocation>,
    places: &Arc<Places>,
    records: Option<PathBuf>,
) -> Begun {
    let (call, program, it, places) = (call.clone(), program.to_owned(), it.clone(), places.clone());
    let begin = move || {
        let user = user_of(&call, &places)?;
        let is_tracked = cfg!(target_os = "linux") && records.is_some();
        let mut record = match records.map(|folder| (Record::create(&folder, &call), folder)) {
            Some((Err(error), folder)) if orphans::needs_record(&call) => {
                return if is_transient(&error) { Ok(Err(error)) } else { Err(unrecorded(&folder, &error)) };
            }
            created => created.and_then(|(record, _)| record.ok()),
        };
        let mut child = start(&program, &it, &places, user.as_ref());
        if let (Ok((_, pipes)), None, true) = (&mut child, &record, is_tracked) {
            // The next process would not wait for it, and it could stop what that has started.
            pipes.end_agent_with_runner();
        }
        match child.as_ref().ok().and_then(|(child, _)| child.id()) {
            Some(process) => record.iter_mut().for_each(|record| record.set_process(process)),
            None => record.take().into_iter().for_each(Record::remove),
        }
        Ok(child.map(|child| (child, record)))
    };
    // The task that started it is gone by now, and others may run the same service.
    let stop = |begun: Begun| {
        if let Ok(Ok(((child, _), _))) = begun
            && let Some(pid) = child.id().and_then(|pid| i32::try_from(pid).ok())
        {
            ProcessState::Running(pid).kill(KillScope::Group);
        }
    };
    run_in_thread(begin, stop).await.unwrap_or_else(|error| Ok(Err(error)))
}

/// The exit of a run whose agent could not be looked up for lack of system resources.
pub(super) fn refused(error: &io::Error) -> Exit {
    Exit::NotStarted(OsError { kind: OsErrorKind::Other, file: String::new(), text: error.to_string() })
}

fn unrecorded(folder: &Path, error: &io::Error) -> Exit {
    let reason = format!("the agent was not run, because it cannot be recorded in {}: {error}", folder.display());
    Exit::Answered(Answer::failed(ExitStatus::GENERIC, ExecutionStatus::Error, reason))
}

/// Alert agents run as the cluster's user, if this process may choose [RA-7], [RA-2.5]; everything else runs as this
/// process.
fn user_of(call: &Call, places: &Places) -> Result<Option<User>, Exit> {
    let name =
        places.alert_user.as_deref().filter(|_| call.agent.standard == Standard::Alert && Uid::effective().is_root());
    let Some(name) = name else { return Ok(None) };
    match User::from_name(name) {
        Ok(Some(user)) => Ok(Some(user)),
        _ => {
            let reason = format!("this machine has no user '{name}' to run alert agents as: create it");
            Err(Exit::Answered(Answer::failed(ExitStatus::PERM, ExecutionStatus::Done, reason)))
        }
    }
}

fn start(program: &Path, it: &Invocation, places: &Places, user: Option<&User>) -> io::Result<(Child, Pipes)> {
    let (pipes, output) = Pipes::open()?;
    match spawn(program, it, places, user, &output) {
        Ok(child) => Ok((child, pipes)),
        Err(error) => {
            pipes.close();
            Err(error)
        }
    }
}

fn spawn(
    program: &Path,
    it: &Invocation,
    places: &Places,
    user: Option<&User>,
    [stdout, stderr]: &[PipeWriter; 2],
) -> io::Result<Child> {
    let launch = |mut command: Command| {
        command
            .args(&it.arguments)
            .env_clear()
            .envs(&places.environment)
            .envs(&it.environment)
            .stdin(if it.stdin.is_some() { Stdio::piped() } else { Stdio::null() })
            .stdout(stdout.try_clone()?)
            .stderr(stderr.try_clone()?)
            .process_group(0);
        if let Some(user) = user {
            // Supplementary groups go with it.
            command.gid(user.gid.as_raw()).uid(user.uid.as_raw());
        }
        command.spawn()
    };
    match launch(descriptors::command(program)) {
        // Like execvp(3), run a script without a shebang line with /bin/sh.
        Err(error) if error.raw_os_error() == Some(ENOEXEC) => {
            let mut command = Command::new("/bin/sh");
            command.arg(program);
            launch(command)
        }
        result => result,
    }
}

/// A shortage will pass; the caller's timeout ends the wait.
pub(super) fn may_retry(error: &io::Error, active: &ActiveRuns, run: RunId) -> bool {
    is_transient(error) && is_awaited(active, run)
}

/// Memory, processes or open files have run out for the moment, or the file is being written.
pub(super) fn is_transient(error: &io::Error) -> bool {
    use Errno::{EAGAIN, EMFILE, ENFILE, ENOMEM, ETXTBSY};
    matches!(error.raw_os_error().map(Errno::from_raw), Some(EAGAIN | EMFILE | ENFILE | ENOMEM | ETXTBSY))
}

/// Whether a run that has no process yet has not been killed.
fn is_awaited(active: &ActiveRuns, run: RunId) -> bool {
    !matches!(lock(active).get(&run), Some(ProcessState::KillPending(_)))
}

/// Names the value that is too long for the operating system to pass on.
fn too_long(it: &Invocation) -> String {
    let long = it.environment.iter().find(|(name, value)| name.len() + value.len() + 2 > LONGEST);
    let what = long.map(|(name, value)| {
        let name = name.strip_prefix("OCF_RESKEY_").unwrap_or(name);
        format!("parameter {name} has {} bytes, but the system's limit is {LONGEST}", value.len())
    });
    what.unwrap_or_else(|| "the total size of the parameters exceeds the system's limit".to_owned())
}

/// In Pacemaker, the child process detects that a file cannot be executed, and exits with the code for its standard
/// [RA-1.6].
fn not_started(call: &Call, program: &Path, it: &Invocation, error: &io::Error) -> Exit {
    let lsb = matches!(call.agent.standard, Standard::Lsb | Standard::Service);
    let init_status = lsb && matches!(call.action.as_str(), "monitor" | "status");
    let denied = error.kind() == io::ErrorKind::PermissionDenied;
    let missing = matches!(
        error.kind(),
        io::ErrorKind::NotFound
            | io::ErrorKind::IsADirectory
            | io::ErrorKind::NotADirectory
            | io::ErrorKind::InvalidInput
    ) || error.raw_os_error() == Some(ENOEXEC);
    if !denied && !missing {
        let text = error.to_string();
        let mut text = text.split(" (os error").next().unwrap_or_default().to_owned();
        if error.raw_os_error() == Some(Errno::E2BIG as i32) {
            text = format!("{text}: {}", too_long(it));
        }
        return Exit::NotStarted(OsError { kind: OsErrorKind::Other, file: program.display().to_string(), text });
    }
    let code = match (denied, init_status) {
        (true, false) => 4,
        (true, true) => 151,
        (false, false) => 5,
        (false, true) => 150,
    };
    Exit::Exited { code, stdout: String::new(), stderr: NEVER_RAN.to_owned() }
}
