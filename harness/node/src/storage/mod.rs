//! The files that a node keeps on disk.

pub(crate) mod cluster_identity;
pub(crate) mod disk_health;
pub(crate) mod durable;
pub mod starting_cib;

use crate::{Event, NodeConfig, NodeError, NodeEvent};
use cib_core::replica::store::{Finding, Stored as CibFile, initial_files};
use std::borrow::Cow;
use std::time::Duration;

pub use cib_core::replica::store::Step as Persist;

/// Name of the file that holds the ring sequence.
const RING_FILE: &str = "ringid";
/// Name of the file that holds the highest number of expected votes.
const TRACKING_FILE: &str = "ev_tracking";
/// Name of the file that holds the message format that the cluster was confirmed for.
const FORMAT_FILE: &str = "format";
/// Name of the file that holds the leases of all watchdogs, in JSON. Every release ignores unknown files with the
/// prefix of [`RING_FILE`], and would take any other for a CIB.
pub(crate) const LEASES_FILE: &str = "ringid.leases";
/// The part of that which release 0.6.0 reads and writes.
pub(crate) const DECLARATIONS_FILE: &str = "ringid.watchdogs";
/// The same for the last quorums of a node that has shut down.
pub(crate) const QUORUMS_FILE: &str = "ringid.quorums";
/// The same for the inventory of an embedded node.
pub(crate) const INVENTORY_FILE: &str = "ringid.inventory";
/// The members of an embedded node's cluster, once they have changed.
pub(crate) const MEMBERS_FILE: &str = "ringid.members";
/// The name under which the lists of promotable copies know this storage.
pub(crate) const STORAGE_NAME_FILE: &str = "ringid.storage";

/// The files found on disk when a node starts.
#[derive(Clone, Debug, Default)]
pub struct Stored {
    ring_sequence: u64,
    /// How many numbers after that a ring may use before any is stored.
    reserved: u64,
    /// The stored number, even if the clock stands in for it.
    sequence_on_disk: u64,
    tracked_votes: u32,
    format: Option<u32>,
    /// The files that should hold a number, and do not.
    damaged: Vec<String>,
    files: Vec<CibFile>,
    json: std::collections::BTreeMap<String, Vec<u8>>,
}

impl Stored {
    /// Reads all files. `names` has each name with the time of its last change, on any scale; `read` gives the content.
    pub fn read<'n>(read: impl Fn(&str) -> Option<Vec<u8>>, names: impl Iterator<Item = (&'n str, u64)>) -> Stored {
        let mut stored = Stored::default();
        for (name, changed) in names {
            let Some(content) = read(name) else { continue };
            if name == RING_FILE {
                stored.ring_sequence = stored.number(name, &content).unwrap_or(0);
                stored.sequence_on_disk = stored.ring_sequence;
            } else if name == TRACKING_FILE {
                stored.tracked_votes = stored.number(name, &content).unwrap_or(0);
            } else if name == FORMAT_FILE {
                stored.format = stored.number(name, &content);
            } else if [LEASES_FILE, QUORUMS_FILE, DECLARATIONS_FILE, INVENTORY_FILE, MEMBERS_FILE, STORAGE_NAME_FILE]
                .contains(&name)
            {
                stored.json.insert(name.to_owned(), content);
            } else if !holds_number(name) {
                stored.files.push(CibFile { name: name.to_owned(), content, changed });
            }
        }
        stored
    }

    fn number<T: std::str::FromStr>(&mut self, name: &str, content: &[u8]) -> Option<T> {
        let number = std::str::from_utf8(content).ok().and_then(|text| text.trim().parse().ok());
        self.damaged.extend(number.is_none().then(|| name.to_owned()));
        number
    }

    /// The files with which a node can start at this time. The clock stands in for a damaged ring sequence.
    ///
    /// # Errors
    /// Another number that the node needs is damaged. A lower one could give it quorum, or an outdated protocol.
    pub(crate) fn checked(&self, config: &NodeConfig, now: Duration) -> Result<Cow<'_, Stored>, NodeError> {
        let tracks_votes = config.totem.quorum.expected_votes_tracking || config.totem.quorum.allow_downscale;
        let is_needed = |name: &&String| *name == FORMAT_FILE || (*name == TRACKING_FILE && tracks_votes);
        if let Some(file) = self.damaged.iter().find(is_needed) {
            return Err(NodeError::DamagedNumber { file: file.clone() });
        }
        Ok(match self.damaged.iter().any(|name| name == RING_FILE) {
            true => Cow::Owned(self.clone().counted_by_clock(config.epoch.saturating_add(now))),
            false => Cow::Borrowed(self),
        })
    }

    /// What to tell the administrator about the numbers that the node does without.
    pub(crate) fn complaints(&self) -> impl Iterator<Item = String> {
        self.damaged.iter().map(|name| format!("{name} in the state directory is damaged: check this machine's disk"))
    }

    /// The content of a file in JSON, or a message for the administrator.
    pub(crate) fn file<T: serde::de::DeserializeOwned + Default>(&self, name: &str) -> Result<T, String> {
        let Some(content) = self.json.get(name) else { return Ok(T::default()) };
        serde_json::from_slice(content)
            .map_err(|error| format!("{name} in the state directory is damaged and was not read: {error}"))
    }

    /// The last ring sequence that was stored.
    pub fn ring_sequence(&self) -> u64 {
        self.ring_sequence
    }

    /// For a node that cannot store numbers of rings, because its disk is full or fails. No two rings may have one
    /// number ([TM-8.3]), so each start takes higher ones than the one before: milliseconds since 1970, and there are
    /// never as many rings.
    pub fn counted_by_clock(self, since_1970: Duration) -> Stored {
        let clock = u64::try_from(since_1970.as_millis()).unwrap_or(u64::MAX / 2);
        Stored { ring_sequence: self.ring_sequence.max(clock), reserved: 1 << 20, ..self }
    }

    pub(crate) fn sequence_on_disk(&self) -> u64 {
        self.sequence_on_disk
    }

    /// Whether the node stores a ring sequence before it joins a ring.
    pub(crate) fn can_store(&self) -> bool {
        self.reserved == 0
    }

    /// The last ring sequence that may be used before a higher one is stored.
    pub(crate) fn usable_sequence(&self) -> u64 {
        self.ring_sequence.saturating_add(self.reserved)
    }

    /// The highest number of expected votes that was stored.
    pub fn tracked_votes(&self) -> u32 {
        self.tracked_votes
    }

    /// The message format that the cluster was confirmed for, as far as this node knew; 1 if it never was.
    pub fn format(&self) -> u32 {
        self.format.unwrap_or(1).max(1)
    }

    /// The files of the CIB. A node without any begins with `initial`.
    ///
    /// # Errors
    /// `initial` is needed and is not a valid CIB.
    pub(crate) fn cib_files(&self, initial: Option<&str>) -> Result<Vec<CibFile>, NodeError> {
        match (self.files.is_empty(), initial) {
            (true, Some(text)) => initial_files(text).map_err(|error| NodeError::InitialCib(error.to_string())),
            _ => Ok(self.files.clone()),
        }
    }
}

/// What to tell the administrator about a file when the node starts.
pub(crate) fn event_of(finding: &Finding) -> NodeEvent {
    match finding {
        Finding::Damaged { name, code } => NodeEvent::Attention(format!(
            "{name} in the state directory is damaged and was not read ({}): check this machine's disk",
            code.text()
        )),
        Finding::Backup { name, version } => {
            let [admin, epoch, updates] = version.fields();
            NodeEvent::Attention(format!(
                "this node starts with an older copy of the configuration, {name} of version \
                 {admin}.{epoch}.{updates}: changes after it are lost unless another member still has them"
            ))
        }
        finding => Event::CibLoaded(format!("{finding:?}")).into(),
    }
}

/// The steps that make a ring sequence durable.
pub(crate) fn ring_steps(sequence: u64) -> [Persist; 4] {
    number_steps(RING_FILE, sequence)
}

/// The steps that make the highest number of expected votes durable.
pub(crate) fn tracking_steps(votes: u32) -> [Persist; 4] {
    number_steps(TRACKING_FILE, votes.into())
}

/// The steps that make the confirmed message format durable.
pub(crate) fn format_steps(format: u32) -> [Persist; 4] {
    number_steps(FORMAT_FILE, format.into())
}

/// Whether a step writes the document, and not a number.
pub(crate) fn writes_document(step: &Persist) -> bool {
    let (Persist::Remove(name)
    | Persist::Link { from: name, .. }
    | Persist::Write { name, .. }
    | Persist::Sync(name)
    | Persist::Rename { from: name, .. }) = step
    else {
        return true;
    };
    !holds_number(name)
}

/// Whether a file is that of a number, or its temporary file.
pub(crate) fn holds_number(name: &str) -> bool {
    [RING_FILE, TRACKING_FILE, FORMAT_FILE].iter().any(|own| name.starts_with(own))
}

fn number_steps(name: &str, number: u64) -> [Persist; 4] {
    file_steps(name, format!("{number}\n"))
}

fn file_steps(name: &str, content: String) -> [Persist; 4] {
    let temporary = format!("{name}.new");
    [
        Persist::Write { name: temporary.clone(), content },
        // Sync before the rename, or a crash could leave the final name on an empty file.
        Persist::Sync(temporary.clone()),
        Persist::Rename { from: temporary, to: name.to_owned() },
        // The rename is durable only once the directory is synced (fsync(2)).
        Persist::SyncDirectory,
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_damaged_number_does_not_count_as_zero() {
        let builder = NodeConfig::builder("a", Duration::from_secs(1_800_000_000));
        let mut config = builder.members([(1, "a", ([10, 0, 0, 1], 5405))]).trusted_network().build().unwrap();
        let sequence = |config: &NodeConfig, name| {
            let stored = Stored::read(|_| Some(b"1\0".to_vec()), [(name, 0)].into_iter());
            stored.checked(config, Duration::ZERO).map(|it| it.ring_sequence())
        };
        let damaged = |file: &str| Err(NodeError::DamagedNumber { file: file.to_owned() });
        assert_eq!(sequence(&config, RING_FILE), Ok(1_800_000_000_000));
        assert_eq!(sequence(&config, FORMAT_FILE), damaged(FORMAT_FILE));
        assert_eq!(sequence(&config, TRACKING_FILE), Ok(0), "it is not used");
        config.totem.quorum.expected_votes_tracking = true;
        assert_eq!(sequence(&config, TRACKING_FILE), damaged(TRACKING_FILE));
    }
}
