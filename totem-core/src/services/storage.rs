//! The two files of a member, as bytes, and recovery from them. [SV-17.4]
//!
//! The state file is a snapshot and the changes since. It cannot tell by itself whether a broken or missing end was
//! ever acknowledged. The commit record does: it is written after each sync of the state file, and before anybody is
//! told.

use super::Position;
use super::codec::{Malformed, Wire, wire};
use super::ledger::{Change, EncodedChange};
use super::provenance::Provenance;
use super::replica::{FRAME, History, Record, Replica, SnapshotBuilder, link};
use bytes::Bytes;
use std::fmt;
use thiserror::Error;

/// Begins a commit record, and names its format.
const MAGIC: u64 = u64::from_le_bytes(*b"MTRCMT01");
/// Bytes of a commit record. It is overwritten in place, so it must fit into one sector.
const COMMIT_LEN: usize = 128;
/// Bytes of the checksum at its end.
const CHECKSUM_LEN: usize = 16;

/// The random identity that a cluster gets when it is bootstrapped.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ClusterId {
    pub(super) bits: u64,
}

wire!(struct ClusterId { bits });

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.bits)
    }
}

/// Says how far the state file is durable, and whose it is: [`Services::commit`](super::Services::commit).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Commit {
    pub(super) history: History,
    pub(super) cluster: Option<ClusterId>,
    /// A user's state in the file differs from that of the other members.
    pub(super) diverged: bool,
    pub(super) provenance: Provenance,
    /// A committed position, if no later change in the file concerns what users read.
    pub(super) readable: Option<Position>,
}

impl Commit {
    /// The bytes to store, always 128. `location` identifies the file that they go to, and differs for a copy of it.
    pub fn encode(&self, location: u64) -> Vec<u8> {
        let mut bytes = (MAGIC, (self.history, self.cluster)).encoded();
        ((self.diverged, location), (self.provenance, self.readable)).put(&mut bytes);
        bytes.resize(COMMIT_LEN - CHECKSUM_LEN, 0);
        link(0, &bytes).put(&mut bytes);
        bytes
    }

    /// Whether `record` is intact, and belongs to exactly this state file.
    ///
    /// To replace both files together, a driver syncs them under temporary names, then renames the state file, then the
    /// record. If a crash leaves only the temporary record, and this returns true, it completes the second rename.
    pub fn describes(record: &[u8], state: &Bytes) -> bool {
        Self::decode(Bytes::copy_from_slice(record)).is_some_and(|(commit, _)| end_of(state) == Some(commit.history))
    }

    fn decode(mut bytes: Bytes) -> Option<(Self, u64)> {
        let checksum = u128::decoded(bytes.split_off(bytes.len().checked_sub(CHECKSUM_LEN)?)).ok()?;
        let is_valid = checksum == link(0, &bytes) && u64::take(&mut bytes) == Ok(MAGIC);
        let ((history, cluster), ((diverged, location), (provenance, readable))) = Wire::take(&mut bytes).ok()?;
        is_valid.then_some((Self { history, cluster, diverged, provenance, readable }, location))
    }
}

/// The history at the end of a state file; `None` if a record is broken.
fn end_of(state: &Bytes) -> Option<History> {
    let (mut rest, mut end) = (state.clone(), None);
    while !rest.is_empty() {
        match Record::unframed(&mut rest).ok()?? {
            Record::Head { history } => end = Some(history),
            Record::Change { bytes } => end = Some(end?.after(&Change::decoded(bytes.clone()).ok()?, &bytes)),
            _ => {}
        }
    }
    end
}

/// Why a member does not trust its stored state. It gets the state from the others.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[non_exhaustive]
pub enum Defect {
    /// The state file is wrong or ends at this offset, before the end of what was acknowledged.
    #[error("is damaged or cut off at byte {0}")]
    State(u64),
    /// The commit record cannot be read, so the state file may lack anything.
    #[error("is damaged or missing")]
    Commit,
    /// The files were copied, or written by an older release, or their replacement was interrupted.
    #[error("was modified or copied, and may be out of date")]
    Unverified,
}

/// A state file up to a record.
#[derive(Clone, Copy, Debug)]
pub(super) struct End {
    pub(super) history: History,
    pub(super) len: u64,
}

/// What a member knows of its files.
#[derive(Default, Debug)]
pub(super) struct Recovered {
    /// The replica holds a state.
    pub(super) initialised: bool,
    pub(super) commit: Option<Commit>,
    pub(super) defect: Option<Defect>,
    /// Where the file can be resumed: all before was synced, and nothing behind was acknowledged.
    pub(super) end: Option<End>,
}

/// How far the state file could be read.
#[derive(Default)]
struct Replay {
    snapshot: Option<History>,
    /// Where the state has passed through the committed one.
    committed: Option<End>,
    /// From the first record that was not taken.
    rest: Bytes,
    /// The checksum of that record is right, and its content is not understood.
    error: Option<Malformed>,
}

/// Fills an empty replica from the files. `commit` is the commit record, if there is one, and its present location.
///
/// # Errors
/// A file without a commit record has an intact record that this release cannot read.
pub(super) fn recover(
    replica: &mut Replica,
    state: &Bytes,
    commit: Option<(Bytes, u64)>,
    recall: usize,
) -> Result<Recovered, Malformed> {
    let decoded = commit.clone().and_then(|(bytes, _)| Commit::decode(bytes));
    let mut replay = Replay { rest: state.clone(), ..Replay::default() };
    replay.error = replay.run(replica, decoded.map(|(commit, _)| commit.history), recall).err();
    let damage = Defect::State((state.len() - replay.rest.len()) as u64);
    let is_newer = |commit: Commit| replay.snapshot.is_some_and(|snapshot| snapshot.at > commit.history.at);
    let defect = match (commit, decoded) {
        (None, _) => match replay.error {
            Some(error) => return Err(error),
            None => (!state.is_empty() && replay.looks_damaged()).then_some(damage),
        },
        (Some(_), None) => Some(Defect::Commit),
        // Anything broken after the committed position was never acknowledged. But copied files may be an old backup,
        // and their owner may have acknowledged more since.
        (Some((_, here)), Some((_, there))) if replay.committed.is_some() => {
            (here != there).then_some(Defect::Unverified)
        }
        // An older release has replaced the file, and not its commit record.
        (Some(_), Some((commit, _))) if is_newer(commit) => Some(Defect::Unverified),
        (Some(_), Some(_)) => Some(damage),
    };
    // The two files of a copy may be from different moments.
    let end = replay.committed.filter(|end| defect.is_none() || end.history == replica.history);
    Ok(Recovered { initialised: replay.snapshot.is_some(), commit: decoded.map(|(commit, _)| commit), defect, end })
}

impl Replay {
    fn run(&mut self, replica: &mut Replica, committed: Option<History>, recall: usize) -> Result<(), Malformed> {
        let mut arriving = SnapshotBuilder::default();
        let (mut rest, len) = (self.rest.clone(), self.rest.len());
        while let Some(record) = Record::unframed(&mut rest)? {
            if self.snapshot.is_some() {
                let Record::Change { bytes } = record else { break };
                let change = Change::decoded(bytes.clone())?;
                // After a power loss, the end of a file may show blocks of an earlier one.
                if self.committed.is_some() && !replica.ledger.may_follow(&change) {
                    break;
                }
                replica.apply(&EncodedChange { change, bytes }, &mut Vec::new(), recall);
            } else if arriving.add(record)? {
                std::mem::take(&mut arriving).install(replica)?;
                self.snapshot = Some(replica.history);
            }
            // Compare the digest too: a file of another history may pass through the same position.
            if self.snapshot.is_some() && committed == Some(replica.history) {
                self.committed = Some(End { history: replica.history, len: (len - rest.len()) as u64 });
            }
            self.rest = rest.clone();
        }
        Ok(())
    }

    /// Without a commit record, only a last record may be broken, and only by an unfinished write. A snapshot is
    /// synced before its file gets its name.
    fn looks_damaged(&self) -> bool {
        let rest = &self.rest[..];
        let has_wrong_length =
            change_at(rest).is_some_and(|(frame, body)| frame[..8] == link(0, body).to_le_bytes()[..8]);
        let is_framed = |(frame, body): (&[u8], &[u8])| frame[8..] == (body.len() as u32).to_le_bytes();
        self.snapshot.is_none()
            || has_wrong_length
            || (1..rest.len()).any(|at| change_at(&rest[at..]).is_some_and(is_framed))
    }
}

/// The frame and the body of a [`Record::Change`], by the length within its body.
fn change_at(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (frame, body) = bytes.split_at_checked(FRAME)?;
    let [7, a, b, c, d, ..] = *body else { return None };
    Some((frame, body.get(..(u32::from_le_bytes([a, b, c, d]) as usize).checked_add(5)?)?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::NodeId;

    /// A snapshot and five changes: the file, where each change ends, and the commit record there.
    fn written() -> (Vec<u8>, Vec<(usize, Bytes)>) {
        let (mut replica, mut file) = (Replica::default(), Vec::new());
        replica.records().for_each(|record| record.framed(&mut file));
        let write = |node| {
            let next = EncodedChange::from(Change::Ready { node: NodeId(node) });
            replica.apply(&next, &mut Vec::new(), 0);
            Record::Change { bytes: next.bytes }.framed(&mut file);
            let (history, provenance) = (replica.history, Provenance::default());
            (
                file.len(),
                Commit { history, cluster: None, diverged: false, provenance, readable: None }.encode(1).into(),
            )
        };
        let commits = (1..=5).map(write).collect();
        (file, commits)
    }

    fn read(file: &[u8], commit: Option<&[u8]>) -> (Option<Defect>, u64) {
        let (mut replica, commit) = (Replica::default(), commit.map(|bytes| (Bytes::copy_from_slice(bytes), 1)));
        let recovered = recover(&mut replica, &Bytes::copy_from_slice(file), commit, 0).unwrap();
        (recovered.defect, replica.history.at.number)
    }

    fn flipped(bytes: &[u8], bit: usize) -> Vec<u8> {
        let mut bytes = bytes.to_vec();
        bytes[bit / 8] ^= 1 << (bit % 8);
        bytes
    }

    #[test]
    fn any_fault_before_the_commit_is_damage_and_none_behind_it() {
        let (file, commits) = written();
        let (committed, commit) = &commits[2];
        for bit in 0..file.len() * 8 {
            let at = bit / 8;
            for faulty in [flipped(&file, bit), file[..at].to_vec(), [&file[..at], &[!file[at]; 99]].concat()] {
                let (defect, changes) = read(&faulty, Some(commit));
                let is_right =
                    if at < *committed { matches!(defect, Some(Defect::State(_))) } else { defect.is_none() };
                assert!(is_right && (changes >= 3) == defect.is_none(), "bit {bit}: {defect:?}");
            }
        }
        for bit in 0..COMMIT_LEN * 8 {
            assert_eq!(read(&file, Some(&flipped(commit, bit))), (Some(Defect::Commit), 5));
        }
    }

    #[test]
    fn a_record_describes_only_the_file_that_ends_with_it() {
        let (file, commits) = written();
        let (end, record) = &commits[2];
        for len in 0..=file.len() {
            assert_eq!(Commit::describes(record, &Bytes::copy_from_slice(&file[..len])), len == *end);
        }
    }

    #[test]
    fn the_record_of_release_0_4_has_the_default_provenance() {
        let (history, cluster) = (History::UNKNOWN, Some(ClusterId { bits: 5 }));
        let mut old = (MAGIC, ((history, (cluster, true)), 9u64)).encoded();
        old.resize(112, 0);
        link(0, &old).put(&mut old);
        let commit = Commit { history, cluster, diverged: true, provenance: Provenance::default(), readable: None };
        assert_eq!((commit.encode(9), Commit::decode(old.clone().into())), (old, Some((commit, 9))));
    }

    #[test]
    fn records_in_another_order_are_damage() {
        let (mut file, commits) = written();
        file[commits[0].0..commits[2].0].rotate_left(commits[1].0 - commits[0].0);
        std::assert_matches!(read(&file, Some(&commits[4].1)).0, Some(Defect::State(_)));
    }

    #[test]
    fn a_file_of_an_older_release_may_only_have_an_unfinished_end() {
        let (file, commits) = written();
        let last = commits[3].0;
        for bit in (0..last * 8).chain((last + 8) * 8..(last + FRAME) * 8) {
            std::assert_matches!(read(&flipped(&file, bit), None).0, Some(Defect::State(_)), "bit {bit}");
        }
        for (end, zeros) in (last..file.len()).flat_map(|end| [(end, 0), (end, 4096)]) {
            std::assert_matches!(read(&[&file[..end], &vec![0; zeros]].concat(), None), (None, 4 | 5), "{end}");
        }
    }
}
