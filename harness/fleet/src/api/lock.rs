//! Leader election and locks, with leases and fencing tokens.

use crate::runtime::coop::cooperative;
use crate::runtime::engine::{Claim, Handle};
use crate::runtime::ordered_watch as watch;
use crate::status::telemetry::spanned;
use crate::{Fleet, Primary, Refusal, Request, Token, Why, trace};
use std::future::Future;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::sync::oneshot;
use totem_core::services::{RequestId, View};

/// The delay before a refused lock request is retried.
pub(crate) const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Tracks a lock request, and releases it when dropped.
struct Guard {
    handle: Arc<Handle>,
    request: RequestId,
    names: Vec<String>,
    status: watch::Receiver<Claim>,
    released: AtomicBool,
}

/// The result of waiting for a lock.
enum WaitResult {
    Held(Token, Option<Token>),
    Lost,
    Refused(Refusal),
    /// This member has left.
    Left,
}

impl Guard {
    async fn request(fleet: &Fleet, request: Request, is_election: bool) -> Option<Guard> {
        trace::request(&request);
        let names = request.lock_names().to_vec();
        let (sender, status) = watch::channel(Claim::Waiting);
        let (handle, released) = (fleet.handle.clone(), AtomicBool::new(false));
        // Built on the loop: if the caller is cancelled, the unread guard is dropped and releases the lock.
        fleet
            .call(move |core| {
                Some(Guard { handle, request: core.claim(request, is_election, sender)?, names, status, released })
            })
            .await?
    }

    /// Waits until the lock is held with a valid lease, or the request has ended.
    async fn held(&mut self) -> WaitResult {
        let shared = self.handle.shared.clone();
        loop {
            // Register before reading the lease, or a renewal in between would be missed.
            let renewed = shared.renewed.notified();
            tokio::pin!(renewed);
            renewed.as_mut().enable();
            if self.is_released() {
                return WaitResult::Lost;
            }
            let claim = self.status.borrow_and_update().clone();
            match claim {
                Claim::Lost => return WaitResult::Lost,
                Claim::Refused(refusal) => return WaitResult::Refused(refusal),
                _ if self.status.has_changed().is_err() => return WaitResult::Left,
                // A grant alone is not enough: a partitioned member does not learn that it was revoked.
                Claim::Granted { token, poisoned } if shared.clock.now() < shared.lease() => {
                    return WaitResult::Held(token, poisoned);
                }
                Claim::Granted { .. } | Claim::Waiting => {}
            }
            tokio::select! {
                biased;
                () = renewed => {}
                changed = self.status.changed() => if changed.is_err() {
                    return WaitResult::Left;
                }
            }
        }
    }

    fn remaining(&self) -> Duration {
        if self.is_released() || !matches!(*self.status.borrow(), Claim::Granted { .. }) {
            return Duration::ZERO;
        }
        let shared = &self.handle.shared;
        // Read the clock last, so that a stall between the two reads can only shorten the result.
        shared.lease().saturating_sub(shared.clock.now())
    }

    fn until_lost(&self) -> impl Future<Output = ()> + Send + use<> {
        let (shared, mut status) = (self.handle.shared.clone(), self.status.clone());
        Box::pin(async move {
            loop {
                // Register before reading the lease, or this could sleep until an expiry that no longer holds.
                let shortened = shared.shortened.notified();
                tokio::pin!(shortened);
                shortened.as_mut().enable();
                if !matches!(*status.borrow_and_update(), Claim::Granted { .. }) {
                    return;
                }
                let until = shared.lease();
                if until <= shared.clock.now() {
                    return;
                }
                tokio::select! {
                    biased;
                    () = shared.clock.sleep_until(shared.next_check(until)) => {}
                    () = shortened => {}
                    // A member that was removed has ended without releasing the lock, and its lease runs out.
                    Ok(()) = status.changed() => {}
                }
            }
        })
    }

    /// Whether it was released locally. The event loop may not know yet.
    fn is_released(&self) -> bool {
        self.released.load(Ordering::Acquire)
    }

    /// Releases the lock, at most once. The receiver resolves with the outcome of the release.
    fn release(&self) -> oneshot::Receiver<crate::Outcome> {
        let (answer, answered) = oneshot::channel();
        let request = self.request;
        // Set the flag first: `remaining` must be zero before the lock can go to another member.
        if !self.released.swap(true, Ordering::AcqRel) {
            self.handle.submit(move |core| core.release(request, answer));
        }
        answered
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        drop(self.release());
    }
}

/// A future that resolves when the lease expires or the lock is lost. It is `'static`, so it can move into a task.
#[must_use = "it does nothing unless it is awaited"]
pub struct UntilLost(Pin<Box<dyn Future<Output = ()> + Send>>);

impl Future for UntilLost {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        self.0.as_mut().poll(context)
    }
}

/// A lease on leadership or on a lock.
///
/// Work done under it must take effect before [`remaining`](Turn::remaining) reaches zero.
#[doc(alias("lease", "term", "leadership"))]
#[must_use = "a lock is released when it is dropped, and a lease protects only work that checks it"]
pub struct Turn<'a> {
    guard: GuardRef<'a>,
    token: Token,
    poisoned: Option<Token>,
}

enum GuardRef<'a> {
    Owned(Guard),
    Borrowed(&'a Guard),
}

impl Turn<'_> {
    fn guard(&self) -> &Guard {
        match &self.guard {
            GuardRef::Owned(guard) => guard,
            GuardRef::Borrowed(guard) => guard,
        }
    }

    /// For traces: whether its last holder has failed.
    fn origin(&self) -> &'static str {
        if self.poisoned.is_some() { "taken over" } else { "granted" }
    }

    /// One of its locks. They are granted and lost together.
    pub(crate) fn lock_name(&self) -> &str {
        self.guard().names.first().map_or("", String::as_str)
    }

    /// Whether the lock is permanently lost. An expired lease can still be renewed.
    pub(crate) fn is_lost(&self) -> bool {
        !matches!(*self.guard().status.borrow(), Claim::Granted { .. })
    }

    /// The fencing token, which is greater than that of every earlier holder.
    ///
    /// Pass it with each external write. The receiver must store the highest token it has seen together with the data,
    /// and reject lower ones. [SV-13]
    pub fn token(&self) -> Token {
        self.token
    }

    /// The time left on the lease by the local clock, or zero if this member must stop working.
    ///
    /// The lease is renewed several times a second while the other members are reachable. No other member gets the
    /// lock within this time, unless this one releases it or leaves.
    #[must_use]
    pub fn remaining(&self) -> Duration {
        self.guard().remaining()
    }

    /// Whether the lease is valid right now.
    ///
    /// The answer may be stale by the time you use it. Prefer [`run`](Turn::run), and pass on the fencing token.
    #[must_use]
    pub fn is_mine(&self) -> bool {
        !self.remaining().is_zero()
    }

    /// Returns a future that resolves when this member must stop working.
    #[track_caller]
    pub fn until_lost(&self) -> UntilLost {
        UntilLost(Box::pin(cooperative(self.guard().until_lost())))
    }

    /// Confirms with the other members that this one still holds the lease. On `false`, it must stop working.
    ///
    /// Leases rely on the local clock, which stops while a virtual machine is paused. Call this before an irreversible
    /// action that no fencing [`token`](Turn::token) protects. It takes one or two token rotations, and `true` means
    /// that the lease was held at some time after the call. A pause between the answer and the action is still
    /// possible.
    ///
    /// Without confirmation, whether two holders can overlap depends on what happens to the first one:
    ///
    /// - **Process stopped or swapped out, or system suspended:** no overlap, because the clock keeps running.
    /// - **VM paused for less than `suspect_after`:** no overlap, because the others wait. If the membership changes at
    ///   that moment, the next case applies.
    /// - **VM paused for longer, including live migration:** at most half of `suspect_after`. A ping with another
    ///   member's clock arrives within a quarter of it, and the others then have another quarter to confirm this
    ///   member. Without a network, up to the [length of the lease](crate::Config::lease_duration).
    /// - **The same, reported through VMClock:** no overlap. The lease checks VMClock, and [`run`](Turn::run) cancels
    ///   the work within 20 ms.
    /// - **VM rolled back to a snapshot with memory:** as after a pause. The member then rejoins as a new incarnation
    ///   with the others' data, and logs what to do. Restart your program: its memory is as old as the snapshot.
    /// - **VM cloned, with both copies running:** as after a pause. With a secret, the others accept only one copy, and
    ///   log `runs twice` with the address of the other.
    ///
    /// VMClock is `/dev/vmclock0` on Linux 6.13 and later. The hypervisor must offer it, and your program must be able
    /// to read it. Hypervisors report migrations there; whether they report a plain pause varies.
    ///
    /// When the wall clock jumps forward, as it does when NTP corrects for a pause, the member checks with the others.
    /// Setting the clock manually does not end a lease.
    #[track_caller]
    pub fn confirm(&self) -> impl Future<Output = bool> {
        let result = |is_held: &bool| if *is_held { "held" } else { "lost" };
        trace::call("confirm", &["held", "lost"], result, async move {
            let handle = &self.guard().handle;
            let asked = handle.shared.clock.now();
            handle.submit(|core| {
                let now = core.clock.now();
                core.services.call_token(now);
            });
            let mut lost = pin!(self.guard().until_lost());
            loop {
                let confirmed = handle.shared.confirmed.notified();
                tokio::pin!(confirmed);
                confirmed.as_mut().enable();
                if !self.is_mine() {
                    return false;
                }
                // Strictly later: evidence from before the call may also be from before a VM pause.
                if handle.shared.proven() > asked {
                    return true;
                }
                tokio::select! {
                    biased;
                    () = &mut lost => return false,
                    () = confirmed => {}
                }
            }
        })
    }

    /// Runs `work` while the lease is valid. If the lease ends first, cancels the work and returns `None`.
    #[track_caller]
    pub fn run<T>(&self, work: impl Future<Output = T>) -> impl Future<Output = Option<T>> {
        let result = |done: &Option<T>| if done.is_some() { "finished" } else { "cancelled" };
        trace::call("run", &["finished", "cancelled"], result, async move {
            let work = spanned!(
                work,
                INFO,
                "turn",
                member = self.guard().handle.roster().config.name,
                turn = self.guard().names.join(", "),
                token = %self.token
            );
            tokio::select! {
                biased;
                // Polled first, so that the work never gets another step after the lease has ended.
                () = self.guard().until_lost() => None,
                done = work => Some(done),
            }
        })
        .enclosing()
    }

    /// Releases the lease immediately, and waits until the other members know. Stop working first.
    ///
    /// The next call to [`ExactlyOne::turn`] makes this member a candidate again.
    #[doc(alias("release", "unlock"))]
    #[track_caller]
    pub fn hand_over(self) -> impl Future<Output = ()> {
        trace::plain("hand_over", async move {
            // A member that has left holds nothing.
            let _ = self.guard().release().await;
        })
    }

    /// The token of the previous holder, if it failed without releasing the lock. Its work may be incomplete.
    #[doc(alias = "poisoned")]
    pub fn interrupted(&self) -> Option<Token> {
        self.poisoned
    }
}

/// A candidate in a leader election. At most one member is the leader at any time. Dropping it resigns immediately.
#[doc(alias("election", "leader"))]
#[must_use = "the member is a candidate only after `turn`, and resigns when this is dropped"]
pub struct ExactlyOne {
    fleet: Fleet,
    name: String,
    guard: Option<Guard>,
}

impl ExactlyOne {
    /// Waits until this member is the leader, and returns its lease. Returns `None` once the member has left.
    ///
    /// Returns immediately if it already is the leader. Cancel safe: the member keeps its place in the queue.
    #[doc(alias("lease", "campaign"))]
    #[track_caller]
    pub fn turn(&mut self) -> impl Future<Output = Option<Turn<'_>>> {
        let result = |turn: &Option<Turn<'_>>| turn.as_ref().map_or(trace::LEFT, Turn::origin);
        trace::call("turn", &["granted", "taken over"], result, async move {
            let (token, poisoned) = loop {
                if self.guard.is_none() {
                    self.guard = Some(Guard::request(&self.fleet, Request::lock(self.name.clone()), true).await?);
                }
                match self.guard.as_mut()?.held().await {
                    WaitResult::Held(token, poisoned) => break (token, poisoned),
                    WaitResult::Lost => self.guard = None,
                    WaitResult::Refused(_) => {
                        self.guard = None;
                        tokio::time::sleep(RETRY_INTERVAL).await;
                    }
                    WaitResult::Left => return None,
                }
            };
            let guard = self.guard.as_ref()?;
            Some(Turn { guard: GuardRef::Borrowed(guard), token, poisoned })
        })
    }

    /// Explains why this member is not the leader. See [`Fleet::why`].
    pub async fn why(&self) -> Why {
        self.fleet.why(&self.name).await
    }

    /// Gives up leadership immediately, and waits until the other members know. Stop working first.
    ///
    /// The next call to [`turn`](ExactlyOne::turn) makes this member a candidate again.
    #[track_caller]
    pub fn resign(&mut self) -> impl Future<Output = ()> {
        trace::plain("resign", async move {
            if let Some(guard) = self.guard.take() {
                let known = guard.release();
                let _ = known.await;
            }
        })
    }
}

/// A held lock, from [`Fleet::lock`].
pub type Lock = Turn<'static>;

#[track_caller]
fn traced_lock(
    name: &'static str,
    request: impl Future<Output = Result<Lock, Refusal>>,
) -> impl Future<Output = Result<Lock, Refusal>> {
    trace::call(
        name,
        &["granted", "taken over", "refused"],
        |lock| lock.as_ref().map_or("refused", Turn::origin),
        request,
    )
}

impl Fleet {
    /// Returns a handle to the leader election called `name`.
    ///
    /// At most one member is the leader, and another takes over when it fails. All elections of a member share one
    /// lease, so many cost no more than one.
    #[doc(alias("election", "leader"))]
    pub fn exactly_one(&self, name: impl Into<String>) -> ExactlyOne {
        ExactlyOne { fleet: self.clone(), name: name.into(), guard: None }
    }

    /// Acquires a lock. It is released when the [`Turn`] is dropped, and lost if this member is partitioned.
    ///
    /// This waits indefinitely for the current holder; use [`lock_within`](Fleet::lock_within) for a deadline. Without
    /// quorum it waits for the [request timeout](crate::Config::patience), 30 seconds by default.
    ///
    /// # Errors
    /// [`Refusal::Overdue`] after that timeout, naming the missing members. Also fails if the member has left, or a
    /// [limit](Fleet::limits) is exceeded.
    #[track_caller]
    pub fn lock(&self, name: impl Into<String>) -> impl Future<Output = Result<Lock, Refusal>> {
        traced_lock("lock", async move { self.claim(Request::lock(name)).await })
    }

    /// Acquires a lock, waiting at most `time`.
    ///
    /// # Errors
    /// [`Refusal::Overdue`] on timeout, naming the holder or the missing members. Also fails if the member has left, or
    /// a [limit](Fleet::limits) is exceeded.
    #[track_caller]
    pub fn lock_within(&self, name: impl Into<String>, time: Duration) -> impl Future<Output = Result<Lock, Refusal>> {
        traced_lock("lock_within", async move {
            self.claim_until(Request::lock(name), tokio::time::sleep(time), time).await
        })
    }

    /// Acquires a lock if it is free.
    ///
    /// # Errors
    /// [`Refusal::Taken`] if it is not.
    #[track_caller]
    pub fn try_lock(&self, name: impl Into<String>) -> impl Future<Output = Result<Lock, Refusal>> {
        traced_lock("try_lock", async move { self.claim(Request::lock(name).at_once()).await })
    }

    /// Acquires locks with a custom request, such as several locks at once or a shared lock.
    ///
    /// # Errors
    /// As [`lock`](Fleet::lock) and [`try_lock`](Fleet::try_lock).
    #[track_caller]
    pub fn claim(&self, request: Request) -> impl Future<Output = Result<Lock, Refusal>> {
        traced_lock("claim", async move {
            let request_timeout = self.handle.roster().config.request_timeout;
            self.claim_until(request, self.no_quorum_for(request_timeout), request_timeout).await
        })
    }

    /// Resolves when the fleet has been without quorum for `time`.
    async fn no_quorum_for(&self, time: Duration) {
        let mut view = self.handle.shared.view.clone();
        let acts = |view: &Option<View>| view.as_ref().is_some_and(|view| view.standing == Primary::Yes);
        // Outside a tokio runtime there is no timer, so there is no timeout.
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
            let mut guard = Guard::request(self, request.clone(), false).await.ok_or(Refusal::Withdrawn)?;
            let end = tokio::select! {
                biased;
                end = guard.held() => end,
                () = &mut deadline => {
                    WaitResult::Refused(Refusal::overdue(time, self.why_not(request.lock_names().to_vec()).await))
                }
            };
            match end {
                WaitResult::Held(token, poisoned) => {
                    return Ok(Turn { guard: GuardRef::Owned(guard), token, poisoned });
                }
                WaitResult::Lost => {}
                WaitResult::Refused(refusal) => return Err(refusal),
                WaitResult::Left => return Err(Refusal::Withdrawn),
            }
        }
    }
}
