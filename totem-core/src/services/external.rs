//! External states: the user applies their commands outside the services, asynchronously. [SV-17.5]
//!
//! The services keep the last snapshot of such a state and the commands since, as for one that nobody has registered.
//! That is all that joiners and the disk need, so nothing ever waits for the user's code.

use super::copies::{Buffered, BufferedCommand};
use super::{Check, Context, Position, Services, StateFault};
use bytes::Bytes;
use std::collections::VecDeque;

/// The next step for an external state.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Step {
    /// Restore this snapshot; `None` means the initial state.
    Restore(Option<Bytes>),
    /// Apply a command.
    Apply(Bytes, Context),
    /// Give a [report](super::Fingerprint::report) to [`Services::handle_report`]. Only with
    /// [`Config::check_interval`](super::Config::check_interval); [`Services::handle_snapshot`] does not count this
    /// step.
    Check(Check),
}

/// The snapshot and the log of an external state.
#[derive(Default)]
pub(super) struct External {
    pub(super) kept: Buffered,
    /// Steps that were handed out.
    steps: u64,
    /// How many of the kept commands were among them; `None` if not even the snapshot was.
    handed: Option<usize>,
    /// Bytes of the commands that came with its last snapshot from elsewhere.
    inherited: usize,
    pub(super) checks: VecDeque<Check>,
}

impl External {
    pub(super) fn replace(&mut self, kept: Buffered) {
        (self.inherited, self.kept, self.handed) = (kept.bytes, kept, None);
        self.checks.clear();
    }

    pub(super) fn unapplied(&self) -> &[BufferedCommand] {
        self.kept.commands.get(self.handed.unwrap_or(0)..).unwrap_or_default()
    }

    fn next(&mut self, limit: Position) -> Option<Step> {
        let step = match self.handed {
            None => Step::Restore(self.kept.base.clone()),
            Some(handed) => {
                let kept = self.kept.commands.get(handed);
                if self.checks.front().is_some_and(|check| kept.is_none_or(|kept| check.at < kept.at)) {
                    return self.checks.pop_front().map(Step::Check);
                }
                let kept = kept.filter(|kept| kept.at <= limit)?;
                Step::Apply(kept.command.clone(), Context { at: kept.at, from: kept.from })
            }
        };
        self.handed = Some(self.handed.map_or(0, |handed| handed + 1));
        self.steps += 1;
        Some(step)
    }

    /// `None` if the snapshot is of a copy that was replaced since.
    fn shorten(&mut self, steps: u64, snapshot: Bytes) -> Option<()> {
        let later = usize::try_from(self.steps.checked_sub(steps)?).ok()?;
        self.kept.compact(self.handed?.checked_sub(later)?, snapshot);
        self.handed = Some(later);
        Some(())
    }
}

impl Services {
    /// Registers an external state, which the user drives with [`poll_step`](Self::poll_step). A command for it is
    /// [done](super::Outcome::Done) once it is ordered; the reply is what the user's state returns for it. `false` if
    /// the name is registered already, or has stopped.
    pub fn register_external(&mut self, name: &str) -> bool {
        let base = self.replica.copies.replay_base(name);
        let registered = self.registration_error(name).is_none() && self.replica.copies.register_external(name);
        if registered {
            self.begin_replay(name, base);
        }
        self.check_now();
        registered
    }

    /// The next step for an external state.
    pub fn poll_step(&mut self, name: &str) -> Option<Step> {
        let external = self.replica.copies.external(name)?;
        // What was there when it was restored is no sign that it is slow.
        if self.config.check_interval.is_some() && external.kept.exceeds(external.inherited + self.config.backlog) {
            let reason = format!("it is more than {} MiB of commands behind", self.config.backlog >> 20);
            self.stop_state(name, StateFault::Failed(reason));
            return None;
        }
        match external.next(self.committed.at())? {
            Step::Restore(None) => Some(Step::Restore(external.kept.start(name, &self.replica.ledger.map))),
            step => Some(step),
        }
    }

    /// A snapshot of such a state after so many steps, counted from its registration. The commands before it are
    /// forgotten. Hand in the initial state, with 0 steps, before you send a command: a program with another initial
    /// state then replays the commands on this one.
    pub fn handle_snapshot(&mut self, name: &str, steps: u64, snapshot: Bytes) {
        let Some(external) = self.replica.copies.external(name) else { return };
        if steps == 0 {
            return self.note_initial(name, snapshot);
        }
        let is_first = external.kept.base.is_none();
        self.replica.copies.has_first_snapshot |= external.shorten(steps, snapshot).is_some() && is_first;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::services::Session;
    use crate::wire::NodeId;

    fn commands(all: &[&'static str]) -> Buffered {
        let at = Position::default();
        let from = Session { node: NodeId(1), opened: at };
        let kept = |command: &&'static str| BufferedCommand { at, from, number: 0, command: (*command).into() };
        let mut buffered = Buffered::default();
        all.iter().for_each(|command| buffered.push(kept(command)));
        buffered
    }

    #[test]
    fn a_snapshot_stands_for_the_commands_before_it_unless_the_copy_was_replaced() {
        let mut external = External::default();
        external.replace(commands(&["a", "b", "c"]));
        assert_eq!(std::iter::from_fn(|| external.next(Position::default())).count(), 4);
        assert_eq!(external.shorten(3, "ab".into()), Some(()));
        assert_eq!(external.kept.commands, commands(&["c"]).commands);
        external.replace(commands(&["x"]));
        for _ in 0..3 {
            assert_eq!(external.shorten(4, "abc".into()), None);
            external.next(Position::default());
        }
        assert_eq!(external.shorten(6, "x".into()), Some(()));
        assert!(external.kept.commands.is_empty() && external.next(Position::default()).is_none());
    }
}
