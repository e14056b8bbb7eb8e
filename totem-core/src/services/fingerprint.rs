//! The digests of a user's state that members exchange. [SV-20.1]

use super::codec::{Malformed, Wire, wire};
use super::replica::link;
use super::{Check, Context, Position, Snapshot};
use bytes::Bytes;
use std::collections::BTreeSet;

/// Larger snapshots of a state that is not external are not compared: making them would hold up the member.
pub(super) const LARGEST_SNAPSHOT: usize = 4 << 20;
const BUCKETS: usize = 32;

/// What tells a divergence of typed values from a difference in order or in their types.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Structure {
    ordered: u64,
    /// Sums of layouts, by location. Zero if there is none.
    layouts: [u32; BUCKETS],
}

impl Structure {
    /// `ordered` is a digest that includes the order of lists. `layouts` has a pair of hashes for each type among the
    /// values: of where it occurs, and of the names of its fields.
    pub fn new(ordered: u64, layouts: &BTreeSet<(u64, u64)>) -> Self {
        let mut structure = Self { ordered, ..Self::default() };
        for &(location, layout) in layouts {
            let sum = &mut structure.layouts[(location % BUCKETS as u64) as usize];
            *sum = sum.wrapping_add(link(location.into(), &layout.to_le_bytes()) as u32);
        }
        structure
    }

    fn has_same_types(&self, other: &Self) -> bool {
        self.layouts.iter().zip(&other.layouts).all(|(&own, &other)| own == other || own == 0 || other == 0)
    }
}

impl Wire for Structure {
    fn put(&self, out: &mut Vec<u8>) {
        self.ordered.put(out);
        self.layouts.iter().for_each(|sum| sum.put(out));
    }

    fn take(from: &mut Bytes) -> Result<Self, Malformed> {
        let mut structure = Self { ordered: u64::take(from)?, ..Self::default() };
        for sum in &mut structure.layouts {
            *sum = u32::take(from)?;
        }
        Ok(structure)
    }
}

/// The digest of replies, or of a state's content.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Digest {
    pub(super) value: u64,
    structure: Structure,
}

wire!(struct Digest { value, structure });

impl Digest {
    pub(super) fn matches(&self, other: &Self) -> bool {
        (self.value, self.structure.ordered) == (other.value, other.structure.ordered)
    }

    /// Its value, unless a change of types may be why it differs from `own`.
    pub(super) fn evidence(&self, own: &Self) -> Option<u64> {
        (self.value == own.value || self.structure.has_same_types(&own.structure)).then_some(self.value)
    }
}

/// What makes a report comparable with one that covers other commands, or is from another program.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Outline {
    pub(super) first: Position,
    pub(super) last: Position,
    last_reply: u64,
    /// The content is the state's own checksum.
    is_checksum: bool,
}

wire!(struct Outline { first, last, last_reply, is_checksum });

/// What a member tells the others about one state, from [`Fingerprint::report`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Report {
    /// The first command since the last check, and how many there were.
    pub(super) commands: (Position, u64),
    replies: u64,
    pub(super) content: Option<u64>,
    pub(super) state_version: u32,
    /// The content is left to a later check.
    pub(super) deferred: bool,
    /// For a typed state: the structure of its replies, and its content.
    typed: Option<(Structure, Option<Digest>)>,
    /// `None` without commands.
    pub(super) outline: Option<Outline>,
    /// The state has replayed commands to another result.
    pub(super) replay_differs: bool,
}

/// A report ends its message. The last two or four fields are left out if they are empty.
impl Wire for Report {
    fn put(&self, out: &mut Vec<u8>) {
        ((self.commands, self.replies), (self.content, self.state_version)).put(out);
        let has_tail = self.outline.is_some() || self.replay_differs;
        if self.deferred || self.typed.is_some() || has_tail {
            (self.deferred, self.typed).put(out);
        }
        if has_tail {
            (self.outline, self.replay_differs).put(out);
        }
    }

    fn take(from: &mut Bytes) -> Result<Self, Malformed> {
        let ((commands, replies), (content, state_version)) = Wire::take(from)?;
        let (deferred, typed) = if from.is_empty() { (false, None) } else { Wire::take(from)? };
        let (outline, replay_differs) = if from.is_empty() { (None, false) } else { Wire::take(from)? };
        Ok(Self { commands, replies, content, state_version, deferred, typed, outline, replay_differs })
    }
}

impl Report {
    /// Marks its digests as those of typed values, which ignore order. It is compared only with other such reports.
    #[must_use]
    pub fn with_structure(mut self, replies: Structure, content: Structure) -> Self {
        // Beside a report without structure, this shows replies to other commands and no content: nothing is compared.
        self.commands.0.number = !self.commands.0.number;
        self.typed = Some((replies, self.content.take().map(|value| Digest { value, structure: content })));
        self
    }

    /// The digest of its replies, if it can be compared with that of `own`.
    pub(super) fn replies(&self, own: &Self) -> Option<Digest> {
        let structure = self.typed.unwrap_or_default().0;
        (self.commands == own.commands).then_some(Digest { value: self.replies, structure })
    }

    /// The same for its content.
    pub(super) fn content(&self, own: &Self) -> Option<Digest> {
        let content = match own.typed {
            Some(_) => self.typed?.1?,
            None => Digest { value: self.content?, structure: Structure::default() },
        };
        (self.state_version == own.state_version).then_some(content)
    }

    /// Whether two programs have come to different results after the same command, and a change of types cannot be the
    /// cause. Snapshots of bytes count only if they are known to have the `same_encoding`.
    pub(super) fn contradicts(&self, other: &Self, same_encoding: bool) -> bool {
        let Some((ours, theirs)) = self.outline.zip(other.outline).filter(|(a, b)| a.last == b.last) else {
            return false;
        };
        let differ = |a: Option<Digest>, b: Option<Digest>| {
            a.zip(b).is_some_and(|(a, b)| a.evidence(&b).is_some_and(|value| value != b.value))
        };
        let reply = |report: &Self, value| Some(Digest { value, structure: report.typed.unwrap_or_default().0 });
        let compares_content = match (ours.is_checksum, theirs.is_checksum) {
            (true, true) => self.state_version == other.state_version,
            (false, false) => self.typed.is_some() || same_encoding,
            _ => false,
        };
        differ(self.replies(other), other.replies(self))
            || differ(reply(self, ours.last_reply), reply(other, theirs.last_reply))
            || (compares_content && differ(self.content(self), other.content(other)))
    }

    /// A number that is equal for reports that agree.
    pub(super) fn summary(&self) -> u64 {
        self.replies ^ self.content(self).map_or(0, |content| content.value)
    }
}

/// The digest of what a state has answered. Begin a new one when the state is restored.
#[derive(Clone, Debug, Default)]
pub struct Fingerprint {
    next: Box<Report>,
    /// The last command since the last report, and the digest of its reply.
    last: Option<(Position, u64)>,
    too_large: bool,
}

impl Fingerprint {
    /// The state has applied a command.
    pub fn add(&mut self, context: &Context, reply: &Result<Bytes, Bytes>) {
        let Report { commands: (first, count), replies, content, .. } = &mut *self.next;
        if *count == 0 {
            (*first, *content) = (context.at, None);
        }
        let (Ok(bytes) | Err(bytes)) = reply;
        (*count, *replies) = (*count + 1, link((*replies ^ u64::from(reply.is_ok())).into(), bytes) as u64);
        self.last = Some((context.at, link(reply.is_ok().into(), bytes) as u64));
    }

    /// Sums up the commands since the last call, and the state: by its [checksum](super::State::checksum), or else by
    /// its snapshot.
    pub fn report(&mut self, checksum: Option<u64>, snapshot: impl FnOnce() -> Snapshot) -> Report {
        let mut content = checksum.or(self.next.content);
        if content.is_none() && !self.too_large {
            content = digest(snapshot(), LARGEST_SNAPSHOT);
            self.too_large = content.is_none();
        }
        self.finish(content, checksum.is_some())
    }

    /// Reports on an external state of about `size` bytes, without a limit. `digest` is called if the state has no
    /// checksum, has changed, and is [included](Check::includes) in this check. Checks continue until it is.
    pub fn report_paced(
        &mut self,
        check: Check,
        size: usize,
        checksum: Option<u64>,
        digest: impl FnOnce() -> Option<u64>,
    ) -> Report {
        match checksum.or(self.next.content) {
            None if !check.includes(size) => Report { deferred: true, ..self.finish(None, false) },
            known => self.finish(known.or_else(digest), checksum.is_some()),
        }
    }

    /// The digest that [`report`](Self::report) takes of a snapshot.
    pub fn of_snapshot(snapshot: Snapshot) -> Option<u64> {
        digest(snapshot, usize::MAX)
    }

    fn finish(&mut self, content: Option<u64>, is_checksum: bool) -> Report {
        let first = self.next.commands.0;
        let outline = self.last.take().map(|(last, last_reply)| Outline { first, last, last_reply, is_checksum });
        Report { content, outline, ..std::mem::replace(&mut *self.next, Report { content, ..Report::default() }) }
    }
}

/// Ignores the order of the bytes: their structure is unknown, and equal states may list a hash map in any order.
fn digest(snapshot: Snapshot, mut capacity: usize) -> Option<u64> {
    let mut counts = vec![0_u32; 256];
    for piece in snapshot {
        capacity = capacity.checked_sub(piece.len())?;
        piece.iter().for_each(|&byte| counts[usize::from(byte)] = counts[usize::from(byte)].wrapping_add(1));
    }
    Some(link(0, &counts.encoded()) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn release_0_4_0_and_this_one_do_not_compare_typed_states() {
        for count in [0, 3] {
            let old = Report { commands: (Position::default(), count), content: Some(7), ..Report::default() };
            let structure = Structure::new(1, &[(2, 3)].into());
            let new = old.with_structure(structure, structure);
            for report in [old, new] {
                assert_eq!(Report::decoded(report.encoded().into()), Ok(report));
            }
            assert_eq!((old.replies(&new), old.content(&new)), (None, None));

            type Released = (((Position, u64), u64), (Option<u64>, u32));
            assert!(Released::decoded(old.encoded().into()).is_ok());
            let ((commands, _), (content, _)) = Released::take(&mut new.encoded().into()).unwrap();
            assert!(commands != old.commands && commands.1 == count && content.is_none());
        }
    }
}
