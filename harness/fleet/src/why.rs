//! Why something does not come, or was refused.

use super::engine::Core;
use super::{Fleet, Refusal, Token, View};
use std::fmt;
use std::time::Duration;

/// Members before this one that are named.
const AHEAD: usize = 8;

/// Why a turn or a lock does not come, or a change was refused. Printed, it is a sentence for whoever runs the program.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Why {
    /// The fleet cannot do it: the view says who is missing, and what differs.
    Fleet(Box<View>),
    /// Somebody has come or gone, and the members are not done with that.
    Regrouping,
    /// A member that is here has it, for as long as it wants.
    #[non_exhaustive]
    Held {
        /// The turn or lock.
        name: String,
        /// The member, which may be this one; the first, if several share it.
        by: String,
        /// Its token.
        token: Token,
        /// How long its lease lasts when it is no longer renewed.
        lease: Duration,
        /// Who gets it before this member does; eight at most.
        ahead: Vec<String>,
    },
    /// Its holder is gone, and may be at work until its lease is over.
    #[non_exhaustive]
    Lapsing {
        /// The turn or lock.
        name: String,
        /// The member; `None` in a fleet that has just begun, and cannot know who had it.
        by: Option<String>,
        /// How long that still takes.
        left: Duration,
    },
    /// Nobody has it.
    #[non_exhaustive]
    Free {
        /// The turn or lock.
        name: String,
        /// Who gets it before this member does, together with other locks that are not free.
        ahead: Vec<String>,
    },
    /// The refusal says all that there is to say.
    Refused(Refusal),
}

impl fmt::Display for Why {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Why::Fleet(view) => view.fmt(f),
            Why::Regrouping => f.write_str("a member has come or gone, and the others are regrouping"),
            Why::Held { name, by, token, lease, .. } => write!(
                f,
                "{by} holds '{name}' under token {token}, until it hands over or fails to renew its lease of {lease:?}"
            ),
            Why::Lapsing { name, by: Some(by), left } => {
                write!(f, "{by} held '{name}' and is gone: its lease is over in {} ms", left.as_millis())
            }
            Why::Lapsing { name, by: None, left } => {
                write!(f, "the fleet has just begun: any earlier lease of '{name}' is over in {} ms", left.as_millis())
            }
            Why::Free { name, .. } => write!(f, "nobody holds '{name}'"),
            Why::Refused(refusal) => refusal.fmt(f),
        }?;
        match self {
            Why::Held { ahead, .. } | Why::Free { ahead, .. } if !ahead.is_empty() => {
                write!(f, "; next in line: {}", ahead.join(", "))
            }
            _ => Ok(()),
        }
    }
}

impl std::error::Error for Why {}

impl Why {
    pub(super) fn is_about(&self, lock: &str) -> bool {
        matches!(self, Why::Held { name, .. } | Why::Lapsing { name, .. } | Why::Free { name, .. } if name == lock)
    }
}

impl Core {
    /// Why these locks do not come: the first of them that is not free says it.
    pub(super) fn why(&self, names: &[String]) -> Why {
        if self.upstream.is_some() {
            return Why::Refused(Refusal::ReadOnly);
        }
        if !self.shared.can_act() {
            return Why::Fleet(Box::new(self.shared.view()));
        }
        let services = self.services();
        let name = names.iter().find(|name| !services.holders(name).is_empty()).or(names.first());
        let Some(name) = name.filter(|_| services.is_primary()).cloned() else { return Why::Regrouping };
        let roster = self.roster.borrow().clone();
        let holder = services.holders(&name).first().copied();
        let by = holder.map(|holder| roster.name(holder.session.node));
        if let Some(end) = services.lease_ends(holder.map(|holder| holder.session)) {
            return Why::Lapsing { name, by, left: end.saturating_sub(self.clock.now()) };
        }
        let ahead = services.waiters(&name).take_while(|waiter| Some(*waiter) != services.session());
        let ahead = ahead.take(AHEAD).map(|waiter| roster.name(waiter.node)).collect();
        match holder.zip(by) {
            Some((holder, by)) => Why::Held { name, by, token: holder.token, lease: roster.config.silence, ahead },
            None => Why::Free { name, ahead },
        }
    }

    pub(super) fn explain(&self, refusal: Refusal) -> Why {
        match refusal {
            Refusal::NoMajority | Refusal::TimedOut | Refusal::Unfounded => Why::Fleet(Box::new(self.shared.view())),
            Refusal::Taken { name } | Refusal::Superseded { name } => self.why(&[name]),
            other => Why::Refused(other),
        }
    }
}

impl Fleet {
    /// Why the turn or lock of this name does not come, as things stand: who is missing, or who holds it and for how
    /// long.
    pub async fn why(&self, name: impl Into<String>) -> Why {
        self.why_not(vec![name.into()]).await
    }

    pub(super) async fn why_not(&self, names: Vec<String>) -> Why {
        self.ask(move |core| core.why(&names)).await.unwrap_or(Why::Refused(Refusal::Withdrawn))
    }

    /// A refusal with the names behind it, as things stand: who is missing for a majority, or who has the lock that was
    /// not free.
    pub async fn explain(&self, refusal: Refusal) -> Why {
        let plain = Why::Refused(refusal.clone());
        self.ask(move |core| core.explain(refusal)).await.unwrap_or(plain)
    }
}
