//! Locks: FIFO queues, shared and exclusive modes, fencing tokens, and poisoning when a holder dies. [SV-6] [SV-13]

use super::{Claim, Effect, SessionState, bounds};
use crate::services::codec::{Wire, wire};
use crate::services::cow_map::CowMap;
use crate::services::{Limits, Position, Refusal, Session, Token};
use smallvec::SmallVec;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// A request for locks: waiting without, held with a token.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::services) struct Hold {
    pub(in crate::services) names: Vec<String>,
    pub(in crate::services) shared: bool,
    pub(in crate::services) token: Option<Token>,
    /// The token of a holder that died with one of them.
    pub(in crate::services) poisoned: Option<Token>,
}

wire!(struct Hold { names, shared, token, poisoned });

#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Lock {
    /// One exclusive holder, or any number of shared ones.
    holders: CowMap<Claim, ()>,
    queue: VecDeque<Claim>,
    poisoned: Option<Token>,
}

wire!(struct Lock { holders, queue, poisoned });

impl Lock {
    fn dequeue(&mut self, claim: Claim) {
        if let Some(index) = self.queue.iter().position(|waiting| *waiting == claim) {
            self.queue.remove(index);
        }
        if self.queue.is_empty() {
            self.queue.shrink_to_fit();
        }
    }

    /// An exclusive holder poisons the lock if it died, and otherwise clears the poison.
    fn release(&mut self, claim: Claim, hold: &Hold, died: bool) {
        if self.holders.remove(&claim).is_none() {
            self.dequeue(claim);
        } else if !hold.shared {
            self.poisoned = hold.token.filter(|_| died);
        }
    }

    /// The requests of a session that hold it or wait for it.
    fn claims_of(&self, session: Session) -> impl Iterator<Item = Claim> {
        let held = self.holders.range(Claim::all_of(session)).map(|(claim, ())| claim);
        held.chain(self.queue.iter().filter(move |claim| claim.session == session)).copied()
    }

    fn is_unused(&self) -> bool {
        self.holders.is_empty() && self.queue.is_empty() && self.poisoned.is_none()
    }
}

/// All locks. One that is not held, awaited or poisoned is removed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(in crate::services) struct Locks {
    grants: u64,
    locks: CowMap<String, Lock>,
    holds: CowMap<Claim, Hold>,
}

wire!(struct Locks { grants, locks, holds });

type Sessions = BTreeMap<Session, SessionState>;

impl Locks {
    pub(in crate::services) fn hold(&self, claim: Claim) -> Option<&Hold> {
        self.holds.get(&claim)
    }

    /// Who holds a lock.
    pub(in crate::services) fn holders(&self, name: &str) -> impl Iterator<Item = (Claim, &Hold)> {
        let claims = self.locks.get(name).into_iter().flat_map(|lock| lock.holders.keys());
        claims.filter_map(|claim| Some((*claim, self.holds.get(claim)?)))
    }

    pub(in crate::services) fn waiters(&self, name: &str) -> impl Iterator<Item = Session> {
        self.locks.get(name).into_iter().flat_map(|lock| &lock.queue).map(|claim| claim.session)
    }

    pub(in crate::services) fn len(&self) -> u64 {
        self.locks.len() as u64
    }

    /// Whether somebody waits for one of the locks that a claim holds.
    pub(in crate::services) fn is_wanted(&self, claim: Claim) -> bool {
        let wanted = |name: &String| self.locks.get(name).is_some_and(|lock| !lock.queue.is_empty());
        self.holds.get(&claim).is_some_and(|hold| hold.names.iter().any(wanted))
    }

    /// Enters a request at the end of each queue; with `wait` false only if it will be granted at once.
    pub(super) fn request(
        &mut self,
        claim: Claim,
        names: &[String],
        shared: bool,
        wait: bool,
        limits: &Limits,
        open: bool,
    ) -> Result<(), Refusal> {
        if names.is_empty() {
            return Err(Refusal::Missing { what: "lock without a name".to_owned() });
        }
        let fresh = names.iter().filter(|name| !self.locks.contains_key(*name)).count() as u64;
        bounds::count(self.len() + fresh, limits.entries, "locks", "all members together")?;
        for name in names {
            let Some(lock) = self.locks.get(name) else { continue };
            bounds::count(lock.queue.len() as u64 + 1, limits.waiting, "waiting requests", "one lock")?;
            if !(wait || lock.queue.is_empty() && self.admits(lock, shared)) {
                return Err(Refusal::Taken { name: name.clone() });
            }
        }
        if !wait && !open {
            return Err(Refusal::Taken { name: names[0].clone() });
        }
        for name in names {
            self.locks.get_or_default(name.clone()).queue.push_back(claim);
        }
        self.holds.insert(claim, Hold { names: names.to_vec(), shared, token: None, poisoned: None });
        Ok(())
    }

    fn admits(&self, lock: &Lock, shared: bool) -> bool {
        let is_shared = |claim| self.holds.get(claim).is_some_and(|hold| hold.shared);
        lock.holders.keys().next().is_none_or(|holder| shared && is_shared(holder))
    }

    /// The first waiter whose member is present. Absent ones do not block the queue.
    fn next(&self, name: &str, sessions: &Sessions) -> Option<Claim> {
        let present = |claim: &&Claim| sessions.get(&claim.session).is_some_and(|session_state| session_state.present);
        self.locks.get(name)?.queue.iter().find(present).copied()
    }

    /// Grants these locks where possible, and then any others that this unblocks.
    pub(super) fn settle(&mut self, names: &[String], at: Position, sessions: &Sessions, effects: &mut Vec<Effect>) {
        let mut open: Vec<String> = names.iter().rev().cloned().collect();
        // How many of its first locks each request can get. No other grant changes that, so each is checked once.
        let mut checked = BTreeMap::<Claim, usize>::new();
        while let Some(name) = open.pop() {
            while let Some(claim) = self.next(&name, sessions) {
                let Some(hold) = self.holds.get(&claim) else { break };
                let grantable = |name: &&String| {
                    self.next(name, sessions) == Some(claim)
                        && self.locks.get(*name).is_some_and(|l| self.admits(l, hold.shared))
                };
                let free = checked.remove(&claim).unwrap_or_default();
                let free = free + hold.names[free..].iter().take_while(grantable).count();
                // All locks at once or none. Requests enter all their queues in one total order, so they cannot
                // deadlock.
                if free < hold.names.len() {
                    checked.insert(claim, free);
                    break;
                }
                open.extend(hold.names.iter().filter(|other| **other != name).cloned());
                self.grant(claim, at, effects);
            }
        }
    }

    pub(super) fn settle_all(&mut self, at: Position, sessions: &Sessions, effects: &mut Vec<Effect>) {
        let waited = |(name, lock): (&String, &Lock)| (!lock.queue.is_empty()).then(|| name.clone());
        let names: Vec<_> = self.locks.iter().filter_map(waited).collect();
        self.settle(&names, at, sessions, effects);
    }

    fn grant(&mut self, claim: Claim, at: Position, effects: &mut Vec<Effect>) {
        self.grants += 1;
        let Some(hold) = self.holds.get_mut(&claim) else { return };
        // The ring comes first, so that tokens keep rising even if the state, and the counter with it, was lost.
        hold.token = Some(Token { ring: at.ring, grant: self.grants });
        for name in &hold.names {
            let Some(lock) = self.locks.get_mut(name) else { continue };
            lock.dequeue(claim);
            lock.holders.insert(claim, ());
            hold.poisoned = hold.poisoned.max(lock.poisoned);
        }
        effects.push(Effect::Lock(claim));
        if self.is_wanted(claim) {
            effects.push(Effect::Wanted(claim));
        }
    }

    /// Tells the holders that a request waits for them.
    pub(super) fn notify_holders(&self, names: &[String], claim: Claim, effects: &mut Vec<Effect>) {
        if self.holds.get(&claim).is_some_and(|hold| hold.token.is_none()) {
            let holders: BTreeSet<_> =
                names.iter().flat_map(|name| self.holders(name)).map(|(claim, _)| claim).collect();
            effects.extend(holders.into_iter().map(Effect::Wanted));
        }
    }

    /// Removes a held or waiting request, and returns the locks that may be free now.
    pub(super) fn release(&mut self, claim: Claim) -> Vec<String> {
        let Some(hold) = self.holds.remove(&claim) else { return Vec::new() };
        for name in &hold.names {
            let Some(lock) = self.locks.get_mut(name) else { continue };
            lock.release(claim, &hold, false);
            if lock.is_unused() {
                self.locks.remove(name);
            }
        }
        hold.names
    }

    /// Removes all requests of a session. It may have a million, so this scans the locks instead of looking each up.
    pub(super) fn end(&mut self, session: Session, died: bool) {
        let mut ended = BTreeMap::new();
        self.holds
            .remove_where(|claim, _| claim.session == session, |claim, hold| _ = ended.insert(claim.number, hold));
        if ended.is_empty() {
            return;
        }
        let release = |lock: &mut Lock| {
            for claim in lock.claims_of(session).collect::<SmallVec<_, 1>>() {
                ended.get(&claim.number).into_iter().for_each(|hold| lock.release(claim, hold, died));
            }
        };
        self.locks.update_where(|lock| lock.claims_of(session).next().is_some(), release);
        self.locks.remove_where(|_, lock| lock.is_unused(), |_, _| {});
    }

    pub(super) fn parts(&self) -> impl Iterator<Item = Vec<u8>> + use<> {
        let Self { grants, locks, holds } = self.clone();
        std::iter::once(grants.encoded()).chain(locks.into_parts()).chain(holds.into_parts())
    }
}
