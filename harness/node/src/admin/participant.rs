//! A node's side of a push: executes requests, and rolls back a change that is not committed.

use super::undo::{Replacement, UndoRecord};
use super::{Content, Host, ROLLBACK_TIMEOUT, Request, Response, RingStatus, Step, Validated, overlap};
use crate::hex;
use sha2::{Digest, Sha256};
use std::io;
use std::path::PathBuf;
use std::time::Duration;

/// Why a request has failed on this node.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error(
        "a change from {origin} is under way. If it was interrupted, it is rolled back after {} s",
        ROLLBACK_TIMEOUT.as_secs()
    )]
    Busy { origin: String },
    #[error("it was restarted, or has timed out")]
    UnknownChange,
    #[error("corosync.conf has changes that are not in use: run `crm corosync push` first")]
    ConfEdited,
    #[error("the key is in corosync.conf: change it there, and run `crm corosync push`")]
    InlineKey,
    #[error("without a node list with ids below 65536, the key cannot change while the ring runs")]
    NoLinks,
    #[error("the file is secret, and the ring is not encrypted")]
    Secret,
    #[error(transparent)]
    Host(#[from] io::Error),
}

/// An uncommitted change.
#[derive(Debug)]
struct Change {
    id: u64,
    /// The name of the tool's node.
    origin: String,
    record: UndoRecord,
    written: bool,
    reloaded: bool,
    deadline: Duration,
}

#[derive(Debug, Default)]
pub(super) struct Participant {
    change: Option<Change>,
}

impl Participant {
    pub(super) fn handle_request(
        &mut self,
        now: Duration,
        host: &mut dyn Host,
        from: u32,
        request: Request,
    ) -> Result<Response, Error> {
        let ring = host.ring()?;
        let origin = ring.name(from);
        let response = match request {
            Request::Status => status(host)?,
            Request::Fetch { path } => fetch(host, &ring, path)?,
            Request::Put { path, file } => {
                let remarks = host.storage().install(&path, &file)?.into_iter().collect();
                host.log(format!("has written {} for root on {origin}", path.display()));
                Response { remarks, writes_acls: true, ..Response::default() }
            }
            Request::Prepare { change: id, conf, key } => {
                // A second undo record would replace the first, and name uncommitted files as the old ones.
                if let Some(other) = &self.change {
                    return Err(Error::Busy { origin: other.origin.clone() });
                }
                let (record, response) = prepare(host, &ring, id, conf, key)?;
                let deadline = now + ROLLBACK_TIMEOUT;
                self.change = Some(Change { id, origin, record, written: false, reloaded: false, deadline });
                response
            }
            Request::Step { change, step } => self.step(now, host, change, step).map(|()| Response::default())?,
        };
        Ok(Response { change: self.change.as_ref().map(|change| change.id), ..response })
    }

    /// Rolls back a change whose next step is overdue: its tool has ended, or this node is cut off.
    pub(super) fn handle_timeout(&mut self, now: Duration, host: &mut dyn Host) {
        if self.poll_timeout().is_some_and(|deadline| deadline <= now)
            && let Err(error) = self.roll_back(host)
        {
            host.log(format!("cannot roll back an unconfirmed change: {error}"));
        }
    }

    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        self.change.as_ref().map(|change| change.deadline)
    }

    fn step(&mut self, now: Duration, host: &mut dyn Host, id: u64, step: Step) -> Result<(), Error> {
        let Some(change) = self.change.as_mut().filter(|change| change.id == id) else {
            // This node has refused the change, or has already rolled it back.
            return if step == Step::Abort { Ok(()) } else { Err(Error::UnknownChange) };
        };
        change.deadline = now + ROLLBACK_TIMEOUT;
        match step {
            Step::Write => {
                // Set first, because a write that fails may have replaced some of the files.
                change.written = true;
                change.record.apply(host.storage())?;
                let what = if change.record.key.is_some() { "a new key" } else { "corosync.conf" };
                host.log(format!("received {what} from root on {}", change.origin));
            }
            Step::Reload => {
                change.reloaded = true;
                host.reload()?;
            }
            Step::Commit => {
                // The commit point. If it fails, the change stays pending, and the timeout does what a restart would.
                host.storage().remove_undo_record()?;
                let saved = change.record.save_copy(host.storage(), "previous", &change.record.conf.old);
                self.change = None;
                saved?;
            }
            Step::Abort => self.roll_back(host)?,
        }
        Ok(())
    }

    fn roll_back(&mut self, host: &mut dyn Host) -> io::Result<()> {
        let Some(change) = self.change.take().filter(|change| change.written) else { return Ok(()) };
        host.log(format!("rolls back the change from {}", change.origin));
        // The record stays until the old files are durable, so that a restart completes the rollback.
        change.record.restore(host.storage(), |file, on_disk| on_disk != Some(&file.old))?;
        let removed = host.storage().remove_undo_record();
        if change.reloaded {
            host.reload()?;
        }
        removed
    }
}

fn status(host: &dyn Host) -> io::Result<Response> {
    // In this order: the first waits for reloads in progress, whose effect the second has to show.
    let (last, ring) = (host.last_reload()?, host.ring()?);
    let old_key = ring.rekeying || (ring.links.is_some() && host.has_stale_key(&ring));
    let links_down = ring.links_down();
    Ok(Response { remarks: last.remarks, refused: last.error, links_down, old_key, ..Response::default() })
}

fn fetch(host: &mut dyn Host, ring: &RingStatus, path: Option<PathBuf>) -> Result<Response, Error> {
    let storage = host.storage();
    let file = storage.read(path.as_deref().unwrap_or(storage.conf_path()))?;
    if !ring.is_encrypted() && if path.is_some() { storage.is_private(&file) } else { file.content.holds_key() } {
        return Err(Error::Secret);
    }
    Ok(Response { file: Some(file), ..Response::default() })
}

fn prepare(
    host: &mut dyn Host,
    ring: &RingStatus,
    id: u64,
    conf: Option<Content>,
    key: Option<Content>,
) -> Result<(UndoRecord, Response), Error> {
    let (in_use, only_key) = (host.last_reload()?.in_use, conf.is_none());
    let storage = host.storage();
    let mut conf = Replacement::new(storage, storage.conf_path(), conf.unwrap_or_else(|| in_use.clone()))?;
    if only_key && conf.old.content != in_use {
        return Err(Error::ConfEdited);
    }
    // On the tool's node the file already has the edit. A rollback has to restore what is known to work.
    conf.old.content = in_use;
    let Validated { config, remarks, mut risks } = host.validate(&conf.new.content)?;
    let key = match key {
        Some(_) if config.totem.key.is_some() => return Err(Error::InlineKey),
        Some(_) if ring.links.is_none() => return Err(Error::NoLinks),
        Some(key) => Some(Replacement::new(host.storage(), config.totem.keyfile.as_ref(), key)?),
        None => None,
    };
    let secret = match &key {
        Some(key) => Some(key.new.content.clone()),
        None => host.read_key(&config)?,
    };
    // Salted with the id, because the digest may cross a ring that is not encrypted yet.
    let digest = |key: &Content| hex::encode(&Sha256::digest([&id.to_le_bytes(), &key.bytes[..]].concat()));
    let key_digest = secret.as_ref().map(digest);
    risks.extend(ring.loss_of_quorum(&config));
    let overlap = overlap::risk(&ring.config, &config);
    let risk_unless_stopped = overlap.as_ref().is_some_and(|risk| risk.unless_stopped).then_some(risks.len());
    risks.extend(overlap.map(|risk| risk.text));
    host.prepare(config, secret)?;
    let links_down = ring.links_down();
    let response = Response { remarks, risks, risk_unless_stopped, links_down, key_digest, ..Response::default() };
    Ok((UndoRecord { conf, key }, response))
}
