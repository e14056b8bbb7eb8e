//! States that their user applies elsewhere, at their own pace. [SV-17.5]
//!
//! The services keep the last snapshot of such a state and the commands since, as for one that nobody has registered. That is all that joiners and the
//! disk need, so nothing ever waits for the user's code.

use super::copies::Dormant;
use super::{Context, Services};
use bytes::Bytes;

/// What a state that is kept apart has to do next.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Step {
    /// Become this snapshot; `None`: what it was in the beginning.
    Restore(Option<Bytes>),
    /// Carry out a command.
    Apply(Bytes, Context),
}

/// Such a state, as far as the services know it.
#[derive(Default)]
pub(super) struct Apart {
    pub(super) kept: Dormant,
    /// Steps that were handed out.
    steps: u64,
    /// How many of the kept commands were among them; `None` if not even the snapshot was.
    handed: Option<usize>,
}

impl Apart {
    pub(super) fn replace(&mut self, kept: Dormant) {
        (self.kept, self.handed) = (kept, None);
    }

    fn next(&mut self) -> Option<Step> {
        let step = match self.handed {
            None => Step::Restore(self.kept.base.clone()),
            Some(handed) => {
                let kept = self.kept.commands.get(handed)?;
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
        self.kept.commands.drain(..self.handed?.checked_sub(later)?);
        (self.kept.base, self.handed) = (Some(snapshot), Some(later));
        Some(())
    }
}

impl Services {
    /// Names a state that its user keeps and applies: [`poll_step`](Self::poll_step) says what. A command for it is [done](super::Outcome::Done) when it has
    /// its place in the order; the reply is what the user's state answers there. `false` if the name is registered already.
    pub fn register_apart(&mut self, name: &str) -> bool {
        self.replica.copies.register_apart(name)
    }

    /// The next step for a state that is kept apart.
    pub fn poll_step(&mut self, name: &str) -> Option<Step> {
        self.replica.copies.apart(name)?.next()
    }

    /// A snapshot of such a state after so many steps, counted from its registration. The commands before it are forgotten.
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
        Dormant { base: None, commands: all.iter().map(kept).collect() }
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
