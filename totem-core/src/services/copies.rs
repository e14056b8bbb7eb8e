//! The users' states by name, and the buffered commands of those that are not registered here.

use super::codec::{Malformed, wire};
use super::external::External;
use super::initials::{self, Initials};
use super::ledger::{Map, Verdict};
use super::{Check, Context, Fingerprint, Position, Refusal, Report, Request, Session, Snapshot, State};
use bytes::{Bytes, BytesMut};
use std::any::Any;
use std::collections::{BTreeMap, VecDeque};

/// Bytes that the record of a [`BufferedCommand`] adds to the command.
const STORED_OVERHEAD: usize = 61;

/// A command that waits for its state.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct BufferedCommand {
    pub(super) at: Position,
    pub(super) from: Session,
    pub(super) number: u64,
    pub(super) command: Bytes,
}

wire!(struct BufferedCommand { at, from, number, command });

/// A state that is not registered here: its last snapshot, and the commands since.
#[derive(Clone, Debug, Default)]
pub(super) struct Buffered {
    pub(super) base: Option<Bytes>,
    pub(super) commands: Vec<BufferedCommand>,
    /// The memory that the commands take.
    pub(super) bytes: usize,
}

impl Buffered {
    pub(super) fn new(base: Option<Bytes>) -> Self {
        Self { base, ..Self::default() }
    }

    pub(super) fn push(&mut self, kept: BufferedCommand) {
        self.bytes += size_of::<BufferedCommand>() + kept.command.len();
        self.commands.push(kept);
    }

    /// Replaces the first commands with a snapshot that includes them. Returns the bytes that they took.
    pub(super) fn compact(&mut self, count: usize, snapshot: Bytes) -> usize {
        let freed = self.commands.drain(..count).map(|kept| size_of::<BufferedCommand>() + kept.command.len()).sum();
        (self.base, self.bytes) = (Some(snapshot), self.bytes - freed);
        freed
    }

    /// The snapshot that the commands follow; `None` stands for this program's initial value.
    pub(super) fn start(&self, name: &str, map: &Map) -> Option<Bytes> {
        self.base.clone().or_else(|| initials::recorded(map, name).filter(|_| !self.commands.is_empty()))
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
        /// Commands and checks that wait for their commit.
        waiting: VecDeque<BufferedCommand>,
        checks: VecDeque<Check>,
    },
    Buffered(Buffered),
    External(External),
}

impl Copy {
    fn is_unused(&self) -> bool {
        match self {
            Self::Live { used, waiting, .. } => !used && waiting.is_empty(),
            Self::Buffered(kept) | Self::External(External { kept, .. }) => {
                kept.base.is_none() && kept.commands.is_empty()
            }
        }
    }

    fn to_buffered(&self) -> Buffered {
        match self {
            Self::Live { state, used, waiting, .. } => {
                let mut kept = Buffered::new(used.then(|| whole(state.snapshot())));
                waiting.iter().for_each(|command| kept.push(command.clone()));
                kept
            }
            Self::Buffered(kept) | Self::External(External { kept, .. }) => kept.clone(),
        }
    }
}

/// All of them.
#[derive(Default)]
pub(super) struct States {
    copies: BTreeMap<String, Copy>,
    /// Whether a command has ever had to wait for its state.
    kept: bool,
    /// The change that is being applied is committed, like all before it.
    pub(super) is_committed: bool,
    /// A state has got its first snapshot since the file was last rewritten. Commands alone do not determine it: the
    /// next program may begin with another initial value.
    pub(super) has_first_snapshot: bool,
    /// Where a state last got its first command. For the same reason, a member that is behind this needs snapshots.
    pub(super) last_begun: Position,
    pub(super) initials: Initials,
}

/// The results of [`States::apply_up_to`].
#[derive(Default)]
pub(super) struct Applied {
    pub(super) verdicts: Vec<(BufferedCommand, Verdict)>,
    pub(super) reports: Vec<(String, Check, Report)>,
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

fn run(state: &mut dyn State, fingerprint: &mut Fingerprint, kept: BufferedCommand) -> Verdict {
    let context = Context { at: kept.at, from: kept.from };
    let reply = state.apply(kept.command, &context);
    fingerprint.add(&context, &reply);
    match reply {
        Ok(reply) => Verdict::Done { reply },
        Err(answer) => Verdict::Refused { refusal: Refusal::State { answer } },
    }
}

impl States {
    /// Registers a state, and returns its initial value. Its buffered commands wait for
    /// [`apply_up_to`](Self::apply_up_to).
    pub(super) fn register(&mut self, name: &str, mut state: Box<dyn State>, map: &Map) -> Result<Bytes, Malformed> {
        let initial = whole(state.snapshot());
        let kept = self.copies.get(name).map(Copy::to_buffered).unwrap_or_default();
        let used = kept.base.is_some();
        if let Some(start) = kept.start(name, map).filter(|start| used || *start != initial) {
            restore(name, &mut *state, start)?;
        }
        let (fingerprint, waiting, checks) = (Fingerprint::default(), kept.commands.into(), VecDeque::new());
        let live = Copy::Live { state, initial: initial.clone(), used, fingerprint, waiting, checks };
        self.copies.insert(name.to_owned(), live);
        Ok(initial)
    }

    /// The write that has to precede this session's next command for a state.
    pub(super) fn record_initial(&mut self, name: &str, session: Session, map: &Map) -> Option<Request> {
        self.copies.get(name).filter(|copy| copy.is_unused())?;
        self.initials.record(name, session, map)
    }

    pub(super) fn register_external(&mut self, name: &str) -> bool {
        if self.is_registered(name) {
            return false;
        }
        let mut external = External::default();
        if let Some(Copy::Buffered(buffered)) = self.copies.remove(name) {
            external.replace(buffered);
        }
        self.copies.insert(name.to_owned(), Copy::External(external));
        true
    }

    /// From here on the commands of a state are only kept.
    pub(super) fn unregister(&mut self, name: &str) {
        if let Some(copy) = self.copies.get_mut(name) {
            *copy = Copy::Buffered(copy.to_buffered());
        }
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

    /// Queues a check behind the commands so far.
    pub(super) fn check(&mut self, check: Check) {
        for copy in self.copies.values_mut() {
            if let Copy::Live { checks, .. } | Copy::External(External { checks, .. }) = copy {
                checks.push_back(check);
            }
        }
    }

    /// Queues a check of one state at its position.
    pub(super) fn insert_check(&mut self, name: &str, check: Check) {
        if let Some(Copy::Live { checks, .. } | Copy::External(External { checks, .. })) = self.copies.get_mut(name) {
            checks.insert(checks.partition_point(|queued| *queued < check), check);
        }
    }

    /// The commands that a registered state has yet to apply.
    pub(super) fn unapplied(&self, name: &str) -> impl DoubleEndedIterator<Item = &BufferedCommand> {
        let (front, back) = match self.copies.get(name) {
            Some(Copy::Live { waiting, .. }) => waiting.as_slices(),
            Some(Copy::External(external)) => (external.unapplied(), &[][..]),
            _ => Default::default(),
        };
        front.iter().chain(back)
    }

    /// The snapshot of an unregistered state.
    pub(super) fn replay_base(&self, name: &str) -> Option<Bytes> {
        let Copy::Buffered(kept) = self.copies.get(name)? else { return None };
        kept.base.clone()
    }

    /// Runs the waiting commands and checks of those states, up to a position. External states run their own.
    pub(super) fn apply_up_to(&mut self, limit: Position) -> Applied {
        let mut applied = Applied::default();
        for (name, copy) in &mut self.copies {
            let Copy::Live { state, used, fingerprint, waiting, checks, .. } = copy else { continue };
            loop {
                let check = checks.front().copied().filter(|check| check.at <= limit);
                let count = waiting.partition_point(|kept| kept.at <= check.map_or(limit, |check| check.at));
                for kept in waiting.drain(..count) {
                    self.has_first_snapshot |= !std::mem::replace(used, true);
                    applied.verdicts.push((kept.clone(), run(&mut **state, fingerprint, kept)));
                }
                let Some(check) = check.and_then(|_| checks.pop_front()) else { break };
                applied.reports.push((name.clone(), check, fingerprint.report(state.checksum(), || state.snapshot())));
            }
        }
        applied
    }

    pub(super) fn has_commands_after(&self, at: Position) -> bool {
        self.copies.keys().any(|name| self.last_waiting(name) > Some(at))
    }

    /// The position of the last command that a state may not have applied.
    pub(super) fn last_waiting(&self, name: &str) -> Option<Position> {
        let last = match self.copies.get(name)? {
            Copy::Live { waiting, .. } => waiting.back(),
            Copy::Buffered(kept) | Copy::External(External { kept, .. }) => kept.commands.last(),
        };
        Some(last?.at)
    }

    /// Unregistered states whose commands take this much more memory than their snapshots.
    pub(super) fn overgrown(&self, bytes: usize) -> impl Iterator<Item = &str> {
        let all =
            self.copies.iter().filter(move |(_, copy)| matches!(copy, Copy::Buffered(kept) if kept.exceeds(bytes)));
        all.map(|(name, _)| name.as_str())
    }

    /// The newest snapshot of a registered state, and the place up to which it includes the commands.
    pub(super) fn snapshot(&self, name: &str, now: Position) -> Option<(Position, Snapshot)> {
        let before = |next: &BufferedCommand| Position { number: next.at.number.saturating_sub(1), ..next.at };
        match self.copies.get(name)? {
            Copy::Live { state, .. } => Some((now, state.snapshot())),
            Copy::External(External { kept, .. }) => {
                Some((kept.commands.first().map_or(now, before), kept.base.clone()?.into()))
            }
            Copy::Buffered(_) => None,
        }
    }

    /// Takes such a snapshot for an unregistered state, if it is newer than the last. Returns the bytes that are freed.
    pub(super) fn compact(&mut self, name: &str, at: Position, snapshot: Bytes) -> usize {
        let Some(Copy::Buffered(kept)) = self.copies.get_mut(name) else { return 0 };
        match kept.commands.partition_point(|command| command.at <= at) {
            0 => 0,
            count => {
                self.has_first_snapshot |= kept.base.is_none();
                kept.compact(count, snapshot)
            }
        }
    }

    /// Whether an unregistered state has commands, and no snapshot.
    pub(super) fn lacks_snapshot(&self, name: &str) -> bool {
        matches!(self.copies.get(name), Some(Copy::Buffered(kept)) if kept.base.is_none() && !kept.commands.is_empty())
    }

    pub(super) fn external(&mut self, name: &str) -> Option<&mut External> {
        if let Copy::External(external) = self.copies.get_mut(name)? { Some(external) } else { None }
    }

    pub(super) fn is_registered(&self, name: &str) -> bool {
        matches!(self.copies.get(name), Some(Copy::Live { .. } | Copy::External(_)))
    }

    /// Bytes of each state: what it says, or those of its last snapshot.
    pub(super) fn sizes(&self) -> Vec<(String, u64)> {
        let size = |copy: &Copy| match copy {
            Copy::Live { state, .. } => state.size_hint(),
            Copy::Buffered(kept) | Copy::External(External { kept, .. }) => {
                kept.base.as_ref().map(|base| base.len() as u64)
            }
        };
        self.copies.iter().filter_map(|(name, copy)| Some((name.clone(), size(copy)?))).collect()
    }

    /// A lower bound of the bytes that the kept snapshots and commands take on disk.
    pub(super) fn kept_bytes(&self) -> u64 {
        const EXCESS: usize = size_of::<BufferedCommand>().saturating_sub(STORED_OVERHEAD);
        let size = |copy: &Copy| match copy {
            Copy::Live { .. } => 0,
            Copy::Buffered(kept) | Copy::External(External { kept, .. }) => {
                kept.base.as_ref().map_or(0, Bytes::len) + kept.bytes - kept.commands.len() * EXCESS
            }
        };
        self.copies.values().map(size).sum::<usize>() as u64
    }

    pub(super) fn get(&self, name: &str) -> Option<&dyn Any> {
        match self.copies.get(name)? {
            Copy::Live { state, .. } => Some(&**state as &dyn Any),
            Copy::Buffered(_) | Copy::External(_) => None,
        }
    }

    pub(super) fn apply(&mut self, name: &str, command: Bytes, context: &Context, number: u64) -> Verdict {
        let kept = BufferedCommand { at: context.at, from: context.from, number, command };
        if self.copies.get(name).is_none_or(Copy::is_unused) {
            self.last_begun = context.at;
        }
        match self.copies.get_mut(name) {
            Some(Copy::Live { state, used, fingerprint, .. }) if self.is_committed => {
                self.has_first_snapshot |= !std::mem::replace(used, true);
                return run(&mut **state, fingerprint, kept);
            }
            Some(Copy::Live { waiting, .. }) => waiting.push_back(kept),
            Some(Copy::Buffered(buffered) | Copy::External(External { kept: buffered, .. })) => buffered.push(kept),
            None => {
                let mut buffered = Buffered::default();
                buffered.push(kept);
                self.copies.insert(name.to_owned(), Copy::Buffered(buffered));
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
            Some(Copy::Buffered(buffered)) => buffered.commands.len(),
            _ => 0,
        }
    }

    /// What there is to be sent: name, snapshot, commands after it.
    pub(super) fn snapshots(&self) -> Vec<(String, Option<Snapshot>, Vec<BufferedCommand>)> {
        let snapshot = |(name, copy): (&String, &Copy)| match copy {
            Copy::Live { used: false, waiting, .. } if waiting.is_empty() => None,
            Copy::Live { state, used, waiting, .. } => {
                Some((name.clone(), used.then(|| state.snapshot()), waiting.clone().into()))
            }
            Copy::Buffered(kept) | Copy::External(External { kept, .. }) => {
                Some((name.clone(), kept.base.clone().map(Snapshot::from), kept.commands.clone()))
            }
        };
        self.copies.iter().filter_map(snapshot).collect()
    }

    /// Installs received states. Those that are missing are reset to their initial value.
    pub(super) fn replace(&mut self, mut others: BTreeMap<String, Buffered>, map: &Map) -> Result<(), Malformed> {
        self.copies.retain(|_, copy| !matches!(copy, Copy::Buffered(_)));
        for (name, copy) in &mut self.copies {
            if let Copy::External(external) = copy {
                external.replace(others.remove(name).unwrap_or_default());
            }
            let Copy::Live { state, initial, used, fingerprint, waiting, checks } = copy else { continue };
            let kept = others.remove(name).unwrap_or_default();
            let start = kept.start(name, map).unwrap_or_else(|| initial.clone());
            let had_commands = std::mem::replace(used, kept.base.is_some()) || !waiting.is_empty();
            (*fingerprint, *waiting, *checks) = (Fingerprint::default(), kept.commands.into(), VecDeque::new());
            if had_commands || *used || start != *initial {
                restore(name, &mut **state, start)?;
            }
        }
        self.copies.extend(others.into_iter().map(|(name, buffered)| (name, Copy::Buffered(buffered))));
        Ok(())
    }
}

fn restore(name: &str, state: &mut dyn State, snapshot: Bytes) -> Result<(), Malformed> {
    state.restore(snapshot).map_err(|reason| Malformed::State { state: name.to_owned(), reason })
}
