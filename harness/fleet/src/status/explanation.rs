//! Explains why a lock is not granted, or a request was refused.

use crate::runtime::engine::Core;
use crate::{Fleet, Refusal, Token, View};
use std::fmt;
use std::time::Duration;

/// How many earlier waiters are listed.
const AHEAD: usize = 8;

/// The reason why a lock or leadership is not granted, or a request was refused. Displays as a message for operators.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Why {
    /// The fleet is unavailable. The view lists missing members and configuration mismatches.
    Fleet(Box<View>),
    /// A membership change is in progress.
    Regrouping,
    /// A connected member holds the lock.
    #[non_exhaustive]
    Held {
        /// The name of the lock or election.
        name: String,
        /// The holder, which may be this member. For a shared lock, the first holder.
        by: String,
        /// The holder's token.
        token: Token,
        /// How long its lease lasts without renewal.
        lease: Duration,
        /// The members ahead of this one in the queue, at most eight.
        ahead: Vec<String>,
    },
    /// The holder is gone, and its lease is expiring. It may still be working until then.
    #[non_exhaustive]
    Expiring {
        /// The name of the lock or election.
        name: String,
        /// The holder, or `None` if the fleet has just started and cannot know it.
        by: Option<String>,
        /// The time until the lease expires.
        left: Duration,
    },
    /// The lock is free.
    #[non_exhaustive]
    Free {
        /// The name of the lock or election.
        name: String,
        /// The members ahead of this one in the queue, which also wait for other locks.
        ahead: Vec<String>,
    },
    /// A refusal that needs no further explanation.
    Refused(Refusal),
    /// This member gets the lock, or has it back, as soon as a majority of the members has stored that.
    #[non_exhaustive]
    Uncommitted {
        /// The name of the lock or election.
        name: String,
    },
}

impl fmt::Display for Why {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Why::Fleet(view) => view.fmt(f),
            Why::Regrouping => f.write_str("a member has joined or left, and the others are regrouping"),
            Why::Held { name, by, token, lease, .. } => write!(
                f,
                "{by} holds '{name}' under token {token}, until it hands over or fails to renew its lease of {lease:?}"
            ),
            Why::Expiring { name, by: Some(by), left } => {
                write!(f, "{by} held '{name}' and is gone: its lease expires in {} ms", left.as_millis())
            }
            Why::Expiring { name, by: None, left } => {
                write!(
                    f,
                    "the fleet has just started: any earlier lease of '{name}' expires in {} ms",
                    left.as_millis()
                )
            }
            Why::Free { name, .. } => write!(f, "nobody holds '{name}'"),
            Why::Uncommitted { name } => write!(f, "the lease of '{name}' waits for a majority of the disks"),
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
    pub(crate) fn is_about(&self, lock: &str) -> bool {
        matches!(self, Why::Held { name, .. } | Why::Expiring { name, .. } | Why::Free { name, .. }
            | Why::Uncommitted { name } if name == lock)
    }
}

impl Core {
    /// Explains the wait for these locks by the first one that is held.
    pub(crate) fn why(&self, names: &[String]) -> Why {
        if self.upstream.is_some() {
            return Why::Refused(Refusal::ReadOnly);
        }
        if !self.shared.can_act() {
            return Why::Fleet(Box::new(self.shared.view()));
        }
        let services = &self.services;
        let name = names.iter().find(|name| !services.holders(name).is_empty()).or(names.first());
        let Some(name) = name.filter(|_| services.is_primary()).cloned() else { return Why::Regrouping };
        let roster = self.roster.borrow().clone();
        let holder = services.holders(&name).first().copied();
        let by = holder.map(|holder| roster.name(holder.session.node));
        if let Some(end) = services.lease_ends(holder.map(|holder| holder.session)) {
            return Why::Expiring { name, by, left: end.saturating_sub(self.clock.now()) };
        }
        let is_unconfirmed = self.shared.lease() <= self.clock.now();
        let is_withheld = holder.map_or(is_unconfirmed, |holder| {
            Some(holder.session) == services.session() && (is_unconfirmed || !self.is_granted(holder.token))
        });
        if is_withheld && services.position() < services.delivered() {
            return Why::Uncommitted { name };
        }
        let ahead = services.waiters(&name).take_while(|waiter| Some(*waiter) != services.session());
        let ahead = ahead.take(AHEAD).map(|waiter| roster.name(waiter.node)).collect();
        match holder.zip(by) {
            Some((holder, by)) => Why::Held { name, by, token: holder.token, lease: roster.config.lease(), ahead },
            None => Why::Free { name, ahead },
        }
    }

    pub(crate) fn explain(&self, refusal: Refusal) -> Why {
        match refusal {
            Refusal::NoMajority | Refusal::TimedOut | Refusal::Unfounded => Why::Fleet(Box::new(self.shared.view())),
            Refusal::Taken { name } | Refusal::Superseded { name } => self.why(&[name]),
            other => Why::Refused(other),
        }
    }
}

impl Fleet {
    /// Explains why the lock or leadership called `name` is not granted: who is missing, or who holds it and for how
    /// long.
    pub async fn why(&self, name: impl Into<String>) -> Why {
        self.why_not(vec![name.into()]).await
    }

    pub(crate) async fn why_not(&self, names: Vec<String>) -> Why {
        self.call(move |core| core.why(&names)).await.unwrap_or(Why::Refused(Refusal::Withdrawn))
    }

    /// Adds current details to a refusal: which members are missing for quorum, or who holds the lock.
    pub async fn explain(&self, refusal: Refusal) -> Why {
        let plain = Why::Refused(refusal.clone());
        self.call(move |core| core.explain(refusal)).await.unwrap_or(plain)
    }
}
