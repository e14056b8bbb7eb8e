//! Exactly one: locks with a lease and a token.

use super::engine::{Claim, Line};
use super::tell::spanned;
use super::{Fleet, Primary, Refusal, Request, Token, Why};
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use totem_core::services::{RequestId, View};

/// How soon a lock is asked for again that was refused for want of room.
pub(super) const AGAIN: Duration = Duration::from_millis(200);

/// A request for a lock, followed from here. Dropped, it gives the lock up.
struct Hold {
    line: Arc<Line>,
    request: RequestId,
    /// What spans call it.
    #[cfg_attr(not(feature = "tracing"), expect(dead_code))]
    name: String,
    stands: watch::Receiver<Claim>,
    released: AtomicBool,
}

/// How waiting for a lock ends.
enum End {
    Held(Token, Option<Token>),
    Lost,
    Refused(Refusal),
    /// This member has left.
    Left,
}

impl Hold {
    async fn ask(fleet: &Fleet, request: Request, turn: bool) -> Option<Hold> {
        let name = request.lock_names().join(", ");
        let (tell, stands) = watch::channel(Claim::Waiting);
        let (line, released) = (fleet.line.clone(), AtomicBool::new(false));
        // If nobody waits any more when the claim has been made, the hold is dropped, and gives it up.
        fleet
            .ask(move |core| Some(Hold { line, request: core.claim(request, turn, tell)?, name, stands, released }))
            .await?
    }

    /// Waits until this member may act, or never will under this claim.
    async fn held(&mut self) -> End {
        let shared = self.line.shared.clone();
        loop {
            let renewed = shared.renewed.notified();
            tokio::pin!(renewed);
            renewed.as_mut().enable();
            if self.is_released() {
                return End::Lost;
            }
            match self.stands.borrow_and_update().clone() {
                Claim::Lost => return End::Lost,
                Claim::Refused(refusal) => return End::Refused(refusal),
                Claim::Granted { token, poisoned } if shared.clock.now() < shared.lease() => {
                    return End::Held(token, poisoned);
                }
                Claim::Granted { .. } | Claim::Waiting => {}
            }
            tokio::select! {
                () = renewed => {}
                changed = self.stands.changed() => if changed.is_err() {
                    return End::Left;
                }
            }
        }
    }

    fn remaining(&self) -> Duration {
        if self.is_released() || !matches!(*self.stands.borrow(), Claim::Granted { .. }) {
            return Duration::ZERO;
        }
        let shared = &self.line.shared;
        shared.lease().saturating_sub(shared.clock.now())
    }

    fn until_lost(&self) -> UntilLost {
        let (shared, mut stands) = (self.line.shared.clone(), self.stands.clone());
        UntilLost(Box::pin(async move {
            loop {
                let shortened = shared.shortened.notified();
                tokio::pin!(shortened);
                shortened.as_mut().enable();
                if !matches!(*stands.borrow_and_update(), Claim::Granted { .. }) {
                    return;
                }
                let until = shared.lease();
                if until <= shared.clock.now() {
                    return;
                }
                tokio::select! {
                    biased;
                    () = shared.clock.sleep_until(shared.look_again(until)) => {}
                    () = shortened => {}
                    changed = stands.changed() => if changed.is_err() {
                        return;
                    }
                }
            }
        }))
    }

    /// Given up by this member, whether or not its loop has heard of it yet.
    fn is_released(&self) -> bool {
        self.released.load(Ordering::Acquire)
    }

    /// Gives it up, once. What it returns ends when the others know.
    fn release(&self) -> oneshot::Receiver<super::Outcome> {
        let (answer, answered) = oneshot::channel();
        let request = self.request;
        if !self.released.swap(true, Ordering::AcqRel) {
            self.line.order(move |core| core.release(request, answer));
        }
        answered
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        drop(self.release());
    }
}

/// Ends when this member must stop acting: its lease has run out, or the lock is gone. It belongs to no lifetime: hand
/// it on with the work.
pub struct UntilLost(Pin<Box<dyn Future<Output = ()> + Send>>);

impl Future for UntilLost {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        self.0.as_mut().poll(context)
    }
}

/// This member is the one, for now. What it begins must have its effect before [`remaining`](Turn::remaining) is over.
pub struct Turn<'a> {
    hold: Held<'a>,
    token: Token,
    poisoned: Option<Token>,
}

enum Held<'a> {
    Own(Hold),
    Lent(&'a Hold),
}

impl Turn<'_> {
    fn hold(&self) -> &Hold {
        match &self.hold {
            Held::Own(hold) => hold,
            Held::Lent(hold) => hold,
        }
    }

    /// Whether the lock is gone for good. A lease that has only run out may be renewed.
    pub(super) fn is_lost(&self) -> bool {
        !matches!(*self.hold().stands.borrow(), Claim::Granted { .. })
    }

    /// Greater than that of everybody who was the one before. Hand it on with each write: whoever is written to keeps
    /// the highest one that it has seen, together with the data, and refuses lower ones. [SV-13]
    pub fn token(&self) -> Token {
        self.token
    }

    /// How long this member may still act, by its own clock, unless that is prolonged in time: it is several times a
    /// second while the others are reached. Zero when it must not act any more.
    pub fn remaining(&self) -> Duration {
        self.hold().remaining()
    }

    /// Whether this member may act at this moment. The answer is old when it is read: prefer [`run`](Turn::run), and
    /// hand on the token.
    pub fn is_mine(&self) -> bool {
        !self.remaining().is_zero()
    }

    /// Ends when this member must stop acting.
    pub fn until_lost(&self) -> UntilLost {
        self.hold().until_lost()
    }

    /// Asks the others whether this member is still the one, which takes a round or two of the token. `false` means
    /// that it must stop acting.
    ///
    /// A lease is measured with a clock, and those of a virtual machine stand while it is paused. So before something
    /// that cannot be undone, and that no [`token`](Turn::token) protects, ask: the answer is true of a moment after
    /// the call. What is left is a pause between the answer and the act.
    ///
    /// Without asking:
    ///
    /// | The machine of the one | Two at a time? |
    /// | --- | --- |
    /// | stops the process, swaps it out, or is suspended | no: the clock goes on |
    /// | is paused for less than `suspect_after` | no: the others wait for it. Only if another member comes or goes just then, as below |
    /// | is paused for longer, also while it is moved to another host | for half of `suspect_after` at most: a ping of another member comes within a quarter of it and carries that member's clock, and then the others have another quarter to say that they still know this one. Without a network, for as long as `suspect_after` |
    /// | the same, and the host marks it in VMClock | no: `turn` looks at that mark, and `turn.run` stops the work within 20 ms |
    /// | is set back to a snapshot, with its memory | as after a pause. Then the member comes back as a new one, with the data of the others, and its log says what to do. What your program keeps in memory is as old as the snapshot: restart it |
    /// | is copied, and both run | as after a pause. With a secret, the others listen to only one of them, and say `runs twice` and the address of the other |
    ///
    /// - VMClock is `/dev/vmclock0`, from Linux 6.13 on, if the host offers it and your program may read it. Hosts
    ///   change its mark when they move a machine; whether they do so after a mere pause is up to them.
    /// - When the calendar jumps forward, as it does when a time service finds out about the pause, the member asks the
    ///   others. Setting the clock by hand ends no turn.
    pub async fn confirm(&self) -> bool {
        let line = &self.hold().line;
        let asked = line.shared.clock.now();
        line.order(|core| {
            let now = core.clock.now();
            core.with_services(|services| services.call_token(now));
        });
        let mut lost = self.until_lost();
        loop {
            let met = line.shared.met.notified();
            tokio::pin!(met);
            met.as_mut().enable();
            if !self.is_mine() {
                return false;
            }
            if line.shared.proven() > asked {
                return true;
            }
            tokio::select! {
                () = &mut lost => return false,
                () = met => {}
            }
        }
    }

    /// Does some work, and stops it in the middle when this member must not act any more: then it gives `None`.
    pub async fn run<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let work = spanned!(work, INFO, "turn", member = self.hold().line.roster().config.name, turn = self.hold().name, token = %self.token);
        tokio::select! {
            biased;
            () = self.until_lost() => None,
            done = work => Some(done),
        }
    }

    /// Hands over to the next one at once; this member is back in the queue when it asks for its next turn. Stop acting
    /// first. Returns when the others know.
    pub async fn hand_over(self) {
        // A member that has left holds nothing.
        let _ = self.hold().release().await;
    }

    /// The one before ended without giving up, under this token: what it was doing may be half done.
    pub fn interrupted(&self) -> Option<Token> {
        self.poisoned
    }
}

/// Takes part in being the one: at most one member of the fleet is it at any time. Dropped, it hands over at once.
pub struct ExactlyOne {
    fleet: Fleet,
    name: String,
    hold: Option<Hold>,
}

impl ExactlyOne {
    /// Waits until this member is the one, or goes on being it: at once while it is. `None` when the member has left
    /// the fleet. It may be given up and called again; the place in the queue stays.
    pub async fn turn(&mut self) -> Option<Turn<'_>> {
        let (token, poisoned) = loop {
            if self.hold.is_none() {
                self.hold = Some(Hold::ask(&self.fleet, Request::lock(self.name.clone()), true).await?);
            }
            match self.hold.as_mut()?.held().await {
                End::Held(token, poisoned) => break (token, poisoned),
                End::Lost => self.hold = None,
                End::Refused(_) => {
                    self.hold = None;
                    tokio::time::sleep(AGAIN).await;
                }
                End::Left => return None,
            }
        };
        let hold = self.hold.as_ref()?;
        Some(Turn { hold: Held::Lent(hold), token, poisoned })
    }

    /// Why the turn does not come: [`Fleet::why`].
    pub async fn why(&self) -> Why {
        self.fleet.why(&self.name).await
    }

    /// Hands over to the next one at once, and is back in the queue with the next [`turn`](ExactlyOne::turn). Stop
    /// acting first. Returns when the others know.
    pub async fn resign(&mut self) {
        if let Some(hold) = self.hold.take() {
            let known = hold.release();
            let _ = known.await;
        }
    }
}

/// Named locks: [`Fleet::lock`].
pub type Lock = Turn<'static>;

impl Fleet {
    /// At most one member of the fleet does what goes by this name, and whenever one ends another takes its place. Many
    /// names cost no more than one.
    pub fn exactly_one(&self, name: impl Into<String>) -> ExactlyOne {
        ExactlyOne { fleet: self.clone(), name: name.into(), hold: None }
    }

    /// Waits for a lock. It is given up when the [`Turn`] is dropped, and lost with the connection to the others.
    ///
    /// It waits for its holders as long as they take; [`lock_within`](Fleet::lock_within) does not. For a fleet that
    /// cannot act it waits as long as a change does: [`Config::patience`](super::Config::patience), 30 seconds.
    ///
    /// # Errors
    /// [`Refusal::Overdue`] after that time, with who is missing. Or the member has left, or is over a
    /// [limit](Fleet::limits).
    pub async fn lock(&self, name: impl Into<String>) -> Result<Lock, Refusal> {
        self.claim(Request::lock(name)).await
    }

    /// Waits for a lock, for this time at most.
    ///
    /// # Errors
    /// [`Refusal::Overdue`] after that time, with who holds it or who is missing. Or the member has left, or is over a
    /// [limit](Fleet::limits).
    pub async fn lock_within(&self, name: impl Into<String>, time: Duration) -> Result<Lock, Refusal> {
        self.claim_until(Request::lock(name), tokio::time::sleep(time), time).await
    }

    /// Takes a lock if it is free.
    ///
    /// # Errors
    /// [`Refusal::Taken`] if it is not.
    pub async fn try_lock(&self, name: impl Into<String>) -> Result<Lock, Refusal> {
        self.claim(Request::lock(name).at_once()).await
    }

    /// Any other request for locks: several at once, or shared ones.
    ///
    /// # Errors
    /// As [`lock`](Fleet::lock) and [`try_lock`](Fleet::try_lock).
    pub async fn claim(&self, request: Request) -> Result<Lock, Refusal> {
        let patience = self.line.roster().config.patience;
        self.claim_until(request, self.helpless_for(patience), patience).await
    }

    /// Ends when the fleet has not been able to act for this long.
    async fn helpless_for(&self, time: Duration) {
        let mut view = self.line.shared.view.clone();
        let acts = |view: &Option<View>| view.as_ref().is_some_and(|view| view.standing == Primary::Yes);
        // Other executors than tokio's have no timers that could be used here.
        while view.wait_for(|view| !acts(view)).await.is_ok() && tokio::runtime::Handle::try_current().is_ok() {
            if tokio::time::timeout(time, view.wait_for(acts)).await.is_err() {
                return;
            }
        }
        std::future::pending().await
    }

    async fn claim_until(
        &self,
        request: Request,
        deadline: impl Future<Output = ()>,
        time: Duration,
    ) -> Result<Lock, Refusal> {
        tokio::pin!(deadline);
        loop {
            let mut hold = Hold::ask(self, request.clone(), false).await.ok_or(Refusal::Withdrawn)?;
            let end = tokio::select! {
                biased;
                end = hold.held() => end,
                () = &mut deadline => {
                    End::Refused(Refusal::overdue(time, self.why_not(request.lock_names().to_vec()).await))
                }
            };
            match end {
                End::Held(token, poisoned) => return Ok(Turn { hold: Held::Own(hold), token, poisoned }),
                End::Lost => {}
                End::Refused(refusal) => return Err(refusal),
                End::Left => return Err(Refusal::Withdrawn),
            }
        }
    }
}
