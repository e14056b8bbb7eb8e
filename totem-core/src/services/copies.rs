//! The users' own states, by name, and what is kept for those that nobody has registered here yet.

use super::apart::Apart;
use super::codec::{Malformed, wire};
use super::ledger::Verdict;
use super::{Check, Context, Fingerprint, Position, Refusal, Report, Session, Snapshot, State};
use bytes::{Bytes, BytesMut};
use std::any::Any;
use std::collections::BTreeMap;

/// A command that waits for its state.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Kept {
    pub(super) at: Position,
    pub(super) from: Session,
    pub(super) number: u64,
    pub(super) command: Bytes,
}

wire!(struct Kept { at, from, number, command });

/// A state that is not registered here: its last snapshot, and the commands since.
#[derive(Clone, Debug, Default)]
pub(super) struct Dormant {
    pub(super) base: Option<Bytes>,
    pub(super) commands: Vec<Kept>,
    /// The memory that the commands take.
    pub(super) bytes: usize,
}

impl Dormant {
    pub(super) fn new(base: Option<Bytes>) -> Self {
        Self { base, ..Self::default() }
    }

    pub(super) fn push(&mut self, kept: Kept) {
        self.bytes += size_of::<Kept>() + kept.command.len();
        self.commands.push(kept);
    }

    /// Replaces the first commands with a snapshot that includes them. Returns the bytes that they took.
    pub(super) fn compact(&mut self, count: usize, snapshot: Bytes) -> usize {
        let freed = self.commands.drain(..count).map(|kept| size_of::<Kept>() + kept.command.len()).sum();
        (self.base, self.bytes) = (Some(snapshot), self.bytes - freed);
        freed
    }

    /// Whether the commands take this much more memory than the snapshot.
    pub(super) fn exceeds(&self, bytes: usize) -> bool {
        self.bytes.saturating_sub(self.base.as_ref().map_or(0, Bytes::len)) > bytes
    }
}

enum Copy {
    Live {
        state: Box<dyn State>,
        /// What it was before the first command.
        initial: Bytes,
        /// Whether there was one.
        used: bool,
        fingerprint: Fingerprint,
    },
    Dormant(Dormant),
    Apart(Apart),
}

/// All of them.
#[derive(Default)]
pub(super) struct Copies {
    copies: BTreeMap<String, Copy>,
    /// Whether a command has ever had to wait for its state.
    kept: bool,
}

fn whole(snapshot: Snapshot) -> Bytes {
    let mut pieces = snapshot.peekable();
    let first = pieces.next().unwrap_or_default();
    if pieces.peek().is_none() {
        return first;
    }
    let mut all = BytesMut::from(&first[..]);
    pieces.for_each(|piece| all.extend_from_slice(&piece));
    all.freeze()
}

fn verdict(reply: Result<Bytes, Bytes>) -> Verdict {
    match reply {
        Ok(reply) => Verdict::Done { reply },
        Err(answer) => Verdict::Refused { refusal: Refusal::State { answer } },
    }
}

impl Copies {
    /// Takes a user's state in, and lets it catch up; gives the answers of the commands that waited for it.
    pub(super) fn register(
        &mut self,
        name: &str,
        mut state: Box<dyn State>,
    ) -> Result<Vec<(Kept, Verdict)>, Malformed> {
        let initial = whole(state.snapshot());
        let (mut answers, mut used) = (Vec::new(), false);
        if let Some(Copy::Dormant(dormant) | Copy::Apart(Apart { kept: dormant, .. })) = self.copies.get(name) {
            used = true;
            answers = wake(name, &mut *state, dormant)?;
        }
        self.copies.insert(name.to_owned(), Copy::Live { state, initial, used, fingerprint: Fingerprint::default() });
        Ok(answers)
    }

    pub(super) fn register_apart(&mut self, name: &str) -> bool {
        if self.is_registered(name) {
            return false;
        }
        let mut apart = Apart::default();
        if let Some(Copy::Dormant(dormant)) = self.copies.remove(name) {
            apart.replace(dormant);
        }
        self.copies.insert(name.to_owned(), Copy::Apart(apart));
        true
    }

    /// From here on the commands of a state are only kept.
    pub(super) fn unregister(&mut self, name: &str) {
        let dormant = match self.copies.remove(name) {
            Some(Copy::Live { state, used, .. }) => Dormant::new(used.then(|| whole(state.snapshot()))),
            Some(Copy::Dormant(kept) | Copy::Apart(Apart { kept, .. })) => kept,
            None => return,
        };
        self.copies.insert(name.to_owned(), Copy::Dormant(dormant));
    }

    pub(super) fn registered(&self) -> Vec<String> {
        self.copies.keys().filter(|name| self.is_registered(name)).cloned().collect()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.copies.is_empty()
    }

    /// Whether any state applies its commands as they are delivered.
    pub(super) fn has_live(&self) -> bool {
        self.copies.values().any(|copy| matches!(copy, Copy::Live { .. }))
    }

    /// The reports of those states. The ones that are kept apart make theirs later.
    pub(super) fn check(&mut self, check: Check) -> Vec<(String, Report)> {
        let mut reports = Vec::new();
        for (name, copy) in &mut self.copies {
            match copy {
                Copy::Live { state, fingerprint, .. } => {
                    reports.push((name.clone(), fingerprint.report(state.checksum(), || state.snapshot())));
                }
                Copy::Apart(apart) => apart.checks.push_back(check),
                Copy::Dormant(_) => {}
            }
        }
        reports
    }

    /// Unregistered states whose commands take this much more memory than their snapshots.
    pub(super) fn overgrown(&self, bytes: usize) -> impl Iterator<Item = &str> {
        let all =
            self.copies.iter().filter(move |(_, copy)| matches!(copy, Copy::Dormant(kept) if kept.exceeds(bytes)));
        all.map(|(name, _)| name.as_str())
    }

    /// The newest snapshot of a registered state, and the place up to which it includes the commands.
    pub(super) fn snapshot(&self, name: &str, now: Position) -> Option<(Position, Snapshot)> {
        let before = |next: &Kept| Position { number: next.at.number.saturating_sub(1), ..next.at };
        match self.copies.get(name)? {
            Copy::Live { state, .. } => Some((now, state.snapshot())),
            Copy::Apart(Apart { kept, .. }) => {
                Some((kept.commands.first().map_or(now, before), kept.base.clone()?.into()))
            }
            Copy::Dormant(_) => None,
        }
    }

    /// Takes such a snapshot for an unregistered state, if it is newer than the last. Returns the bytes that are freed.
    pub(super) fn compact(&mut self, name: &str, at: Position, snapshot: Bytes) -> usize {
        let Some(Copy::Dormant(kept)) = self.copies.get_mut(name) else { return 0 };
        match kept.commands.partition_point(|command| command.at <= at) {
            0 => 0,
            count => kept.compact(count, snapshot),
        }
    }

    pub(super) fn apart(&mut self, name: &str) -> Option<&mut Apart> {
        if let Copy::Apart(apart) = self.copies.get_mut(name)? { Some(apart) } else { None }
    }

    pub(super) fn is_registered(&self, name: &str) -> bool {
        matches!(self.copies.get(name), Some(Copy::Live { .. } | Copy::Apart(_)))
    }

    /// Bytes of each state: what it says, or those of its last snapshot.
    pub(super) fn sizes(&self) -> Vec<(String, u64)> {
        let size = |copy: &Copy| match copy {
            Copy::Live { state, .. } => state.size_hint(),
            Copy::Dormant(kept) | Copy::Apart(Apart { kept, .. }) => kept.base.as_ref().map(|base| base.len() as u64),
        };
        self.copies.iter().filter_map(|(name, copy)| Some((name.clone(), size(copy)?))).collect()
    }

    pub(super) fn get(&self, name: &str) -> Option<&dyn Any> {
        match self.copies.get(name)? {
            Copy::Live { state, .. } => Some(&**state as &dyn Any),
            Copy::Dormant(_) | Copy::Apart(_) => None,
        }
    }

    pub(super) fn apply(&mut self, name: &str, command: Bytes, context: &Context, number: u64) -> Verdict {
        let kept = Kept { at: context.at, from: context.from, number, command };
        match self.copies.get_mut(name) {
            Some(Copy::Live { state, used, fingerprint, .. }) => {
                *used = true;
                let reply = state.apply(kept.command, context);
                fingerprint.add(context, &reply);
                return verdict(reply);
            }
            Some(Copy::Dormant(dormant) | Copy::Apart(Apart { kept: dormant, .. })) => dormant.push(kept),
            None => {
                let mut dormant = Dormant::default();
                dormant.push(kept);
                self.copies.insert(name.to_owned(), Copy::Dormant(dormant));
            }
        }
        self.kept = true;
        Verdict::Unread
    }

    pub(super) fn have_kept(&self) -> bool {
        self.kept
    }

    /// Commands that wait for a state of this name.
    pub(super) fn waiting(&self, name: &str) -> usize {
        match self.copies.get(name) {
            Some(Copy::Dormant(dormant)) => dormant.commands.len(),
            _ => 0,
        }
    }

    /// What there is to be sent: name, snapshot, commands after it.
    pub(super) fn snapshots(&self) -> Vec<(String, Option<Snapshot>, Vec<Kept>)> {
        let snapshot = |(name, copy): (&String, &Copy)| match copy {
            Copy::Live { used: false, .. } => None,
            Copy::Live { state, .. } => Some((name.clone(), Some(state.snapshot()), Vec::new())),
            Copy::Dormant(kept) | Copy::Apart(Apart { kept, .. }) => {
                Some((name.clone(), kept.base.clone().map(Snapshot::from), kept.commands.clone()))
            }
        };
        self.copies.iter().filter_map(snapshot).collect()
    }

    /// Takes over what others have; what they do not have is as it was in the beginning.
    pub(super) fn replace(&mut self, mut others: BTreeMap<String, Dormant>) -> Result<(), Malformed> {
        self.copies.retain(|_, copy| !matches!(copy, Copy::Dormant(_)));
        for (name, copy) in &mut self.copies {
            if let Copy::Apart(apart) = copy {
                apart.replace(others.remove(name).unwrap_or_default());
            }
            let Copy::Live { state, initial, used, fingerprint } = copy else { continue };
            *fingerprint = Fingerprint::default();
            let dormant = others.remove(name);
            if dormant.is_none() && !*used {
                continue;
            }
            *used = dormant.is_some();
            let dormant = dormant.unwrap_or_default();
            let base = dormant.base.clone().unwrap_or_else(|| initial.clone());
            wake(name, &mut **state, &Dormant { base: Some(base), ..dormant })?;
        }
        self.copies.extend(others.into_iter().map(|(name, dormant)| (name, Copy::Dormant(dormant))));
        Ok(())
    }
}

fn wake(name: &str, state: &mut dyn State, dormant: &Dormant) -> Result<Vec<(Kept, Verdict)>, Malformed> {
    if let Some(base) = &dormant.base {
        state.restore(base.clone()).map_err(|reason| Malformed::State { state: name.to_owned(), reason })?;
    }
    let answer = |kept: &Kept| {
        let context = Context { at: kept.at, from: kept.from };
        (kept.clone(), verdict(state.apply(kept.command.clone(), &context)))
    };
    Ok(dormant.commands.iter().map(answer).collect())
}
