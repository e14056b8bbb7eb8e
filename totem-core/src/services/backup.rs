//! A backup of the whole state, and the files of a new cluster that begins with it. [SV-21]

use super::codec::{Malformed, Wire, take_format};
use super::ledger::Bootstrap;
use super::provenance::Provenance;
use super::replica::{Record, Records, Replica, SnapshotBuilder, link};
use super::{ClusterId, Commit, Config, Position, Services};
use bytes::Bytes;
use std::fmt;

/// Begins a backup. Its format follows, then the framed records of a snapshot, then the digest of all of them.
const MAGIC: &[u8] = b"metronome backup\n";
const FORMAT: u8 = 1;

/// The bytes of a backup, piece by piece. The state goes on changing meanwhile.
pub struct Backup {
    at: Position,
    header: Option<Bytes>,
    records: Records,
    /// `None` after the end.
    digest: Option<u128>,
}

impl Backup {
    /// The last change that the backup includes.
    pub fn position(&self) -> Position {
        self.at
    }

    /// The position of a stored backup, from its first 128 bytes. The rest is not verified.
    pub fn position_of(start: &[u8]) -> Option<Position> {
        match Record::unframed(&mut records_of(&Bytes::copy_from_slice(start)).ok()?) {
            Ok(Some(Record::Head { history })) => Some(history.at),
            _ => None,
        }
    }
}

impl fmt::Debug for Backup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Backup").field("at", &self.at).finish_non_exhaustive()
    }
}

impl Iterator for Backup {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        if self.header.is_some() {
            return self.header.take();
        }
        let Some(record) = self.records.next() else { return Some(self.digest.take()?.encoded().into()) };
        let mut bytes = Vec::new();
        record.framed(&mut bytes);
        self.digest = self.digest.map(|digest| link(digest, &bytes));
        Some(bytes.into())
    }
}

impl Services {
    /// A backup of this member's copy as it is now; `None` unless that is a sound copy of a primary view.
    pub fn backup(&self) -> Option<Backup> {
        let is_sound = (self.is_open() || self.config.read_only) && self.has_state() && !self.status.has_diverged();
        let is_sound = is_sound && !self.has_worse_replay();
        let header = Some([MAGIC, &[FORMAT]].concat().into());
        is_sound.then(|| Backup { at: self.delivered(), header, records: self.replica.records(), digest: Some(0) })
    }
}

/// The files of a member of a cluster that begins with a backup.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Restored {
    /// The state file.
    pub state: Bytes,
    /// The commit record. The identity is that of the backup, until the first view chooses a new one.
    pub commit: Commit,
    /// The last change of the backup. The member's ring sequence must not be lower than its ring.
    pub position: Position,
}

impl Restored {
    /// Verifies a backup, and makes it the state of the configured voters. All sessions end, and the entries whose keys
    /// are not to be kept are deleted.
    ///
    /// # Errors
    /// The bytes are not exactly those of a backup.
    pub fn new(backup: &Bytes, config: &Config, keep: impl Fn(&[u8]) -> bool) -> Result<Self, Malformed> {
        let (mut replica, digest) = read(backup)?;
        let ledger = &mut replica.ledger;
        let voters = config.voters.iter().copied().collect();
        let bootstrap = Bootstrap { voters, limits: ledger.limits, wait: config.timing.wait() };
        ledger.bootstrap(ledger.ring, &bootstrap, &mut Vec::new());
        let entries = std::mem::take(&mut ledger.map).into_entries();
        ledger.map.extend(entries.into_iter().filter(|(key, _)| keep(key)));
        replica.history.chain = link(digest, &bootstrap.encoded());
        let mut state = Vec::new();
        replica.records().for_each(|record| record.framed(&mut state));
        let (history, cluster) = (replica.history, Some(ClusterId { bits: digest as u64 }));
        let commit =
            Commit { history, cluster, diverged: false, provenance: Provenance::default(), readable: Some(history.at) };
        Ok(Self { state: state.into(), commit, position: history.at })
    }
}

fn records_of(backup: &Bytes) -> Result<Bytes, Malformed> {
    let mut rest = backup.slice_ref(backup.strip_prefix(MAGIC).ok_or(Malformed::NoBackup)?);
    take_format(&mut rest, FORMAT)?;
    Ok(rest)
}

fn read(backup: &Bytes) -> Result<(Replica, u128), Malformed> {
    let mut rest = records_of(backup)?;
    let (mut arriving, mut digest, mut complete) = (SnapshotBuilder::default(), 0, false);
    while !complete {
        let offset = backup.len() - rest.len();
        complete = arriving.add(Record::unframed(&mut rest)?.ok_or(Malformed::Damaged(offset as u64))?)?;
        digest = link(digest, &backup[offset..backup.len() - rest.len()]);
    }
    if u128::decoded(rest)? != digest {
        return Err(Malformed::Digest { what: "the backup" });
    }
    let mut replica = Replica::default();
    arriving.install(&mut replica)?;
    Ok((replica, digest))
}
