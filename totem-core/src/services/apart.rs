//! States that their user applies elsewhere, at their own pace. [SV-17.5]
//!
//! The services keep the last snapshot of such a state and the commands since, as for one that nobody has registered.
//! That is all that joiners and the disk need, so nothing ever waits for the user's code.

use super::copies::Dormant;
use super::{Check, Context, Services, StateFault};
use bytes::Bytes;
use std::collections::VecDeque;

/// What a state that is kept apart has to do next.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Step {
    /// Become this snapshot; `None`: what it was in the beginning.
    Restore(Option<Bytes>),
    /// Carry out a command.
    Apply(Bytes, Context),
    /// Give a [report](super::Fingerprint::report) to [`Services::handle_report`]. Only with
    /// [`Config::check_interval`](super::Config::check_interval); [`Services::handle_snapshot`] does not count this
    /// step.
    Check(Check),
}

/// Such a state, as far as the services know it.
#[derive(Default)]
pub(super) struct Apart {
    pub(super) kept: Dormant,
    /// Steps that were handed out.
    steps: u64,
    /// How many of the kept commands were among them; `None` if not even the snapshot was.
    handed: Option<usize>,
    /// Bytes of the commands that came with its last snapshot from elsewhere.
    inherited: usize,
    pub(super) checks: VecDeque<Check>,
}

impl Apart {
    pub(super) fn replace(&mut self, kept: Dormant) {
        (self.inherited, self.kept, self.handed) = (kept.bytes, kept, None);
        self.checks.clear();
    }

    fn next(&mut self) -> Option<Step> {
        let step = match self.handed {
            None => Step::Restore(self.kept.base.clone()),
            Some(handed) => {
                let kept = self.kept.commands.get(handed);
                if self.checks.front().is_some_and(|check| kept.is_none_or(|kept| check.at < kept.at)) {
                    return self.checks.pop_front().map(Step::Check);
                }
                let kept = kept?;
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
    /// Names a state that its user keeps and applies: [`poll_step`](Self::poll_step) says what. A command for it is
    /// [done](super::Outcome::Done) when it has its place in the order; the reply is what the user's state answers
    /// there. `false` if the name is registered already, or has stopped.
    pub fn register_apart(&mut self, name: &str) -> bool {
        let registered = self.bar_to_registering(name).is_none() && self.replica.copies.register_apart(name);
        self.check_now();
        registered
    }

    /// The next step for a state that is kept apart.
    pub fn poll_step(&mut self, name: &str) -> Option<Step> {
        let apart = self.replica.copies.apart(name)?;
        // What was there when it was restored is no sign that it is slow.
        if self.config.check_interval.is_some() && apart.kept.exceeds(apart.inherited + self.config.backlog) {
            let reason = format!("it is more than {} MiB of commands behind", self.config.backlog >> 20);
            self.stop_state(name, StateFault::Failed(reason));
            return None;
        }
        apart.next()
    }

    /// A snapshot of such a state after so many steps, counted from its registration. The commands before it are
    /// forgotten.
    pub fn handle_snapshot(&mut self, name: &str, steps: u64, snapshot: Bytes) {
        self.replica.copies.apart(name).and_then(|apart| apart.shorten(steps, snapshot));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::services::copies::Kept;
    use crate::services::{Position, Session};
    use crate::wire::NodeId;

    fn commands(all: &[&'static str]) -> Dormant {
        let at = Position::default();
        let from = Session { node: NodeId(1), opened: at };
        let kept = |command: &&'static str| Kept { at, from, number: 0, command: (*command).into() };
        let mut dormant = Dormant::default();
        all.iter().for_each(|command| dormant.push(kept(command)));
        dormant
    }

    #[test]
    fn a_snapshot_stands_for_the_commands_before_it_unless_the_copy_was_replaced() {
        let mut apart = Apart::default();
        apart.replace(commands(&["a", "b", "c"]));
        assert_eq!(std::iter::from_fn(|| apart.next()).count(), 4);
        assert_eq!(apart.shorten(3, "ab".into()), Some(()));
        assert_eq!(apart.kept.commands, commands(&["c"]).commands);
        apart.replace(commands(&["x"]));
        for _ in 0..3 {
            assert_eq!(apart.shorten(4, "abc".into()), None);
            apart.next();
        }
        assert_eq!(apart.shorten(6, "x".into()), Some(()));
        assert!(apart.kept.commands.is_empty() && apart.next().is_none());
    }
}
