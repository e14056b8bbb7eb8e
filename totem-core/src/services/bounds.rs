//! Refusals that name the limit, and how far a request is over it.

use super::codec::{Malformed, Wire};
use super::request::Operation;
use super::{Limits, Refusal};
use bytes::Bytes;

/// The limit behind a [`Refusal::Limit`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum LimitKind {
    /// [`Limits::value`], or the size of one request. The same request is refused again.
    Value,
    /// [`Limits::entries`]. Delete entries, or raise the limit.
    Entries,
    /// [`Limits::bytes`]. Delete data, or raise the limit.
    Bytes,
    /// [`Limits::waiting`]. Try again later.
    Waiting,
    /// Too few members have disk space. Delete data, or enlarge their volumes.
    DiskSpace,
    /// New idempotency keys come too fast. Try again later.
    KeyRate,
}

impl LimitKind {
    /// The kind of a sentence from [`bytes`] or [`count`].
    fn of(sentence: &str) -> Self {
        let is_single = sentence.contains(" that one ") || sentence.contains(" that the name of ");
        match (sentence.contains(" are more than "), is_single) {
            (false, true) => Self::Value,
            (false, false) => Self::Bytes,
            (true, true) => Self::Waiting,
            (true, false) => Self::Entries,
        }
    }
}

/// Snapshots have no bytes for the kind, only the sentence that follows it.
impl Wire for LimitKind {
    fn put(&self, _: &mut Vec<u8>) {}

    fn take(from: &mut Bytes) -> Result<Self, Malformed> {
        Ok(Self::of(&String::take(&mut from.clone())?))
    }
}

fn exceeded(what: String) -> Refusal {
    Refusal::Limit { kind: LimitKind::of(&what), what }
}

/// Refuses more bytes than `what` may have.
pub(super) fn bytes(found: u64, most: u64, what: &str) -> Result<(), Refusal> {
    if found <= most {
        return Ok(());
    }
    // rounded, they could look the same
    let close = found - most <= most / 10;
    let found = if close { format!("{found} bytes") } else { size(found) };
    Err(exceeded(format!("{found} is more than the {} that {what} may have", size(most))))
}

/// Refuses more `things` than `what` may have.
pub(super) fn count(found: u64, most: u64, things: &str, what: &str) -> Result<(), Refusal> {
    if found <= most {
        return Ok(());
    }
    Err(exceeded(format!("{found} {things} are more than the {most} that {what} may have")))
}

/// Refuses content that is too large, whatever else the state holds.
pub(super) fn content(operation: &Operation, limits: &Limits) -> Result<(), Refusal> {
    let fits = |len: usize, what| bytes(len as u64, limits.value, what);
    match operation {
        Operation::Apply { command, .. } => fits(command.len(), "one command"),
        Operation::Publish { payload, .. } => fits(payload.len(), "one event"),
        Operation::Send { payload, .. } => fits(payload.len(), "one message"),
        Operation::Timer { name, timer: Some(timer) } => fits(name.len() + timer.payload.len(), "one timer"),
        Operation::Lock { names, .. } => names.iter().try_for_each(|name| fits(name.len(), "the name of a lock")),
        Operation::Write { batch } => {
            let mut sizes = batch.changes.iter().filter_map(|(key, new)| Some(key.len() + new.as_ref()?.value.len()));
            sizes.try_for_each(|size| fits(size, "one entry"))
        }
        _ => Ok(()),
    }
}

/// A size as its author would have written it: in the largest unit of which it is nearly a whole number.
fn size(bytes: u64) -> String {
    const UNITS: [(u64, &str); 6] =
        [(1 << 30, "GiB"), (1_000_000_000, "GB"), (1 << 20, "MiB"), (1_000_000, "MB"), (1 << 10, "KiB"), (1000, "kB")];
    let whole = UNITS.iter().find(|(unit, _)| bytes >= *unit && bytes % unit <= unit / 2000);
    whole.map_or_else(|| format!("{bytes} bytes"), |(unit, name)| format!("{} {name}", bytes / unit))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_keeps_its_kind_in_a_snapshot_that_has_only_its_sentence() {
        for (refused, expected) in [
            (bytes(2, 1, "one entry"), LimitKind::Value),
            (bytes(2, 1, "the name of a lock"), LimitKind::Value),
            (bytes(2, 1, "all maps together"), LimitKind::Bytes),
            (count(2, 1, "entries", "all maps together"), LimitKind::Entries),
            (count(2, 1, "waiting requests", "one lock"), LimitKind::Waiting),
        ] {
            let refusal = refused.unwrap_err();
            std::assert_matches!(refusal, Refusal::Limit { kind, .. } if kind == expected);
            assert_eq!(refusal.encoded(), (4u8, refusal.to_string()).encoded());
            assert_eq!(Refusal::decoded(refusal.encoded().into()), Ok(refusal));
        }
    }

    #[test]
    fn sizes_are_told_as_people_write_them() {
        let told = |found| bytes(found, 1 << 20, "one entry").unwrap_err().to_string();
        assert_eq!(told(10_000_012), "10 MB is more than the 1 MiB that one entry may have");
        assert!(told((2 << 20) + 9).starts_with("2 MiB is more"));
        assert!(told((1 << 20) + 9).starts_with("1048585 bytes is more"));
        assert_eq!(bytes(1 << 20, 1 << 20, "one entry"), Ok(()));
    }
}
