//! Records the agents that are changing a resource, so that the next process finds those that outlive this one.
//!
//! Each has an empty file named `1,BOOT,UNIQUE,TIMEOUT_MS,PID,START_TIME,RESOURCE`, where 1 is the format. A name needs
//! no data block on a full disk, and changes atomically. The file is created before the agent, with the process id 0,
//! and renamed once that is known. It counts only until the machine boots, so it is not synchronised.
//! A resource id that does not fit into a file name is left out there, and is the content of the file.

use super::{ActiveRuns, ProcessState, Runner, lock};
use crate::executor::Orphan;
use crate::standard::{Call, Exit, RunId};
use std::fs::{self, DirBuilder};
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

const FORMAT: &str = "1";
/// File names have at most 255 bytes, and the other fields at most 113.
const LONGEST_ID: usize = 142;
/// How often to look at an orphan, which is no child of this process.
const POLL: Duration = Duration::from_millis(100);

/// Changes with each boot (random(4)).
fn boot_id() -> io::Result<String> {
    Ok(fs::read_to_string("/proc/sys/kernel/random/boot_id")?.trim().to_owned())
}

/// When a process has started, which tells it from a later one with its id. `None` if it has ended. State and start
/// time are the fields 3 and 22 of `stat`, after the name in parentheses (proc(5)).
fn start_time(process: u32) -> io::Result<Option<u64>> {
    let stat = match fs::read(format!("/proc/{process}/stat")) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        stat => stat?,
    };
    let stat = String::from_utf8_lossy(&stat);
    let (_, fields) = stat.rsplit_once(") ").ok_or(io::ErrorKind::InvalidData)?;
    let time = fields.split(' ').nth(19).and_then(|time| time.parse().ok()).ok_or(io::ErrorKind::InvalidData)?;
    Ok((!fields.starts_with(['Z', 'X'])).then_some(time))
}

/// Whether a call must not run unrecorded: it could activate its resource after the next process has found it stopped.
/// Refusing a stop or a demotion would only keep the resource active. Other systems than Linux never have records.
pub(super) fn needs_record(call: &Call) -> bool {
    cfg!(target_os = "linux") && !matches!(&*call.action, "stop" | "demote")
}

/// The file of one agent. It stays when this is dropped, as the agent does.
#[derive(Debug)]
pub(super) struct Record {
    folder: PathBuf,
    boot: String,
    unique: u64,
    agent: Orphan,
    started: u64,
    /// Whether the resource id is in the name of the file, rather than its content.
    is_named: bool,
}

impl Record {
    pub(super) fn create(folder: &Path, call: &Call) -> io::Result<Record> {
        let (unique, agent) =
            (RandomState::new().hash_one(call.run.0), Orphan::new(&call.resource, call.timeout_ms, None));
        let is_named = call.resource.len() <= LONGEST_ID && !call.resource.contains('/');
        let record = Record { folder: folder.to_owned(), boot: boot_id()?, unique, agent, started: 0, is_named };
        create_folder(folder)?;
        if let Err(error) = fs::write(record.path(), if is_named { "" } else { &call.resource }) {
            record.remove();
            return Err(error);
        }
        Ok(record)
    }

    fn parse(folder: &Path, name: &str) -> Option<Record> {
        let fields: Vec<&str> = name.splitn(7, ',').collect();
        let [FORMAT, boot, unique, timeout_ms, process, started, resource] = fields[..] else { return None };
        let process = Some(process.parse().ok()?).filter(|process| *process != 0);
        let is_named = !resource.is_empty();
        let resource = if is_named { resource.to_owned() } else { fs::read_to_string(folder.join(name)).ok()? };
        let agent = Orphan::new(&resource, timeout_ms.parse().ok()?, process);
        let (unique, started) = (unique.parse().ok()?, started.parse().ok()?);
        Some(Record { folder: folder.to_owned(), boot: boot.to_owned(), unique, agent, started, is_named })
    }

    fn path(&self) -> PathBuf {
        let Record { folder, boot, unique, agent: Orphan { resource, timeout_ms, process }, started, is_named } = self;
        let resource = if *is_named { resource } else { "" };
        folder.join(format!("{FORMAT},{boot},{unique},{timeout_ms},{},{started},{resource}", process.unwrap_or(0)))
    }

    /// If this fails, the process stays unknown.
    pub(super) fn set_process(&mut self, process: u32) {
        let (before, Ok(started)) = (self.path(), start_time(process)) else { return };
        (self.agent.process, self.started) = (Some(process), started.unwrap_or(0));
        if fs::rename(before, self.path()).is_err() {
            (self.agent.process, self.started) = (None, 0);
        }
    }

    pub(super) fn remove(self) {
        // A file that stays is removed by the next process.
        let _ = fs::remove_file(self.path());
    }

    /// `None` if that cannot be found out.
    fn is_running(&self) -> Option<bool> {
        Some(start_time(self.agent.process?).ok()? == Some(self.started))
    }

    /// Waits for the end of the agent, and kills it on request.
    async fn watch(&self, active: &ActiveRuns, run: RunId) {
        loop {
            let state = lock(active).get(&run).copied();
            match (self.is_running(), self.agent.process, state) {
                // For an unknown process, the end of its timeout is all there is to wait for.
                (Some(false), ..) | (_, None, Some(ProcessState::KillPending(_))) => return,
                (Some(true), Some(process), Some(ProcessState::KillPending(scope))) => {
                    i32::try_from(process).into_iter().for_each(|id| ProcessState::Running(id).kill(scope));
                }
                _ => {}
            }
            tokio::time::sleep(POLL).await;
        }
    }
}

/// Private, because its files name processes to kill.
fn create_folder(folder: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)
}

impl Runner {
    /// From now on, agents that [change a resource](Call::changes_resource) are recorded in this directory while they
    /// run. A start, promotion or migration that cannot be recorded fails; a stop or demotion runs all the same, but
    /// is killed if this runner ends. Needs Linux's `/proc`.
    pub fn record_in(&mut self, folder: PathBuf) {
        self.records = Some(folder);
    }

    /// Takes over the agents that other processes have [recorded](Runner::record_in), and that have not ended. `adopt`
    /// numbers each, as [`Executor::adopt`](crate::executor::Executor::adopt) does. Such a run ends and is killed like
    /// any other, but its exit says nothing. Call this before any run is started.
    ///
    /// # Errors
    /// The directory cannot be created or read.
    pub fn adopt_orphans(&mut self, mut adopt: impl FnMut(&Orphan) -> RunId) -> io::Result<()> {
        let Some(folder) = &self.records else { return Ok(()) };
        let boot = boot_id()?;
        create_folder(folder)?;
        for file in fs::read_dir(folder)? {
            let Some(record) = Record::parse(folder, &file?.file_name().to_string_lossy()) else { continue };
            if record.boot != boot || record.is_running() == Some(false) {
                record.remove();
                continue;
            }
            let (run, active, ends) = (adopt(&record.agent), self.active.clone(), self.ends.clone());
            // Never `Running`: another process reaps it, so its id is checked before each kill.
            lock(&active).insert(run, ProcessState::Starting);
            tokio::spawn(async move {
                record.watch(&active, run).await;
                record.remove();
                lock(&active).remove(&run);
                // An error means that the driver is gone.
                let _ = ends.send((run, Exit::killed()));
            });
        }
        Ok(())
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use crate::executor::KillScope;
    use crate::process::Places;
    use std::fs::File;
    use std::os::unix::process::CommandExt;

    #[tokio::test]
    async fn only_agents_that_may_still_run_are_adopted() {
        let folder = tempfile::tempdir().unwrap();
        let mut agent = std::process::Command::new("sleep").arg("60").process_group(0).spawn().unwrap();
        let (boot, id, started) = (boot_id().unwrap(), agent.id(), start_time(agent.id()).unwrap().unwrap());
        for name in [
            format!("1,{boot},1,9000,{id},{started},running"),
            format!("1,{boot},2,9000,0,0,unknown"),
            format!("1,{boot},3,9000,{id},{},reused-id", started - 1),
            format!("1,earlier,4,9000,{id},{started},rebooted"),
        ] {
            File::create(folder.path().join(name)).unwrap();
        }
        let ((mut runner, mut ends), mut found) = (Runner::new(Places::default()), Vec::new());
        runner.record_in(folder.path().to_owned());
        let adopt = |orphan: &Orphan| {
            found.push(orphan.resource.clone());
            RunId(found.len() as u64)
        };
        runner.adopt_orphans(adopt).unwrap();
        found.sort();
        assert_eq!(found, ["running", "unknown"]);
        assert!(tokio::time::timeout(POLL * 3, ends.recv()).await.is_err());
        for run in [RunId(1), RunId(2)] {
            runner.kill(run, KillScope::Group);
            assert_eq!(ends.recv().await.unwrap().0, run);
        }
        assert!(!agent.wait().unwrap().success());
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
    }
}
