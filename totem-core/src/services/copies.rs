//! The users' own states, by name, and what is kept for those that nobody has registered here yet.

use super::apart::Apart;
use super::codec::{Malformed, wire};
use super::ledger::Verdict;
use super::{Context, Position, Refusal, Session, Snapshot, State};
use bytes::{Bytes, BytesMut};
use sorted_runs::SortedMap;
use std::any::Any;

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
}

enum Copy {
    Live {
        state: Box<dyn State>,
        /// What it was before the first command.
        initial: Bytes,
        /// Whether there was one.
        used: bool,
    },
    Dormant(Dormant),
    Apart(Apart),
}

/// All of them.
#[derive(Default)]
pub(super) struct Copies {
    copies: SortedMap<String, Copy>,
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

fn run(state: &mut dyn State, command: Bytes, context: &Context) -> Verdict {
    match state.apply(command, context) {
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
        self.copies.insert(name.to_owned(), Copy::Live { state, initial, used });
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
            Some(Copy::Live { state, used, .. }) => {
                *used = true;
                return run(&mut **state, kept.command, context);
            }
            Some(Copy::Dormant(dormant) | Copy::Apart(Apart { kept: dormant, .. })) => dormant.commands.push(kept),
            None => {
                let dormant = Dormant { base: None, commands: vec![kept] };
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
    pub(super) fn replace(&mut self, mut others: SortedMap<String, Dormant>) -> Result<(), Malformed> {
        self.copies.retain(|_, copy| !matches!(copy, Copy::Dormant(_)));
        for (name, copy) in &mut self.copies {
            if let Copy::Apart(apart) = copy {
                apart.replace(others.remove(name).unwrap_or_default());
            }
            let Copy::Live { state, initial, used } = copy else { continue };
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
        (kept.clone(), run(state, kept.command.clone(), &context))
    };
    Ok(dormant.commands.iter().map(answer).collect())
}
