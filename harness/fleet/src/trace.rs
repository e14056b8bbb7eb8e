//! Tells the simulator which calls a program makes, from where, and with what result, and lets it delay one.
//!
//! `#[track_caller]` has no effect on an `async fn`, so the methods that are traced return `impl Future` instead.

use crate::runtime::coop::{Cooperative, cooperative};
use crate::{NotDone, Outcome, Request, RequestError};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write};
use std::panic::Location;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::time::{Sleep, sleep};

/// A call in a program's source.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct CallSite {
    /// The source location.
    pub location: &'static Location<'static>,
    /// The method.
    pub name: &'static str,
    /// The results that it can have while its member runs.
    pub results: &'static [&'static str],
    /// Whether the call is a write, whose outcome a fault can leave unknown.
    pub is_write: bool,
    /// Whether the call only runs other code of the program.
    pub is_enclosing: bool,
}

impl CallSite {
    /// The results of a read of the local replica. It reports the first: only the simulator knows the other replicas.
    pub const READ: &[&str] = &["current", "from a lagging replica"];

    /// Whether this crate makes the call itself. In generic code its paths can be absolute.
    fn is_internal(&self) -> bool {
        self.location.file().contains(file!().trim_end_matches("trace.rs"))
    }
}

impl fmt::Display for CallSite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` at {}:{}", self.name, self.location.file(), self.location.line())
    }
}

/// What a program did while it was [recorded](Trace::record).
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Trace {
    /// The calls that began (without a result) or returned, in order. The number counts the earlier polls of calls on
    /// the same line.
    pub calls: Vec<(CallSite, Option<&'static str>, u32)>,
    /// The calls that were polled and had to wait, except for enclosing ones.
    pub waiting: BTreeSet<CallSite>,
    /// A digest of the requests in their order, if it was asked for. The order of the bytes within one has no effect,
    /// so that a value may contain a `HashMap`.
    pub digest: Option<u64>,
    /// The number of polls, by line.
    polls: BTreeMap<u32, u32>,
    /// The line and number of the poll that is delayed, and for how long.
    delay: Option<((u32, u32), Duration)>,
}

thread_local! {
    static TRACE: RefCell<Option<Trace>> = const { RefCell::new(None) };
}

impl Trace {
    /// An empty trace.
    pub fn new(with_digest: bool) -> Self {
        Trace { digest: with_digest.then_some(0), ..Trace::default() }
    }

    /// Delays the call that gets this poll, as numbered in [`calls`](Self::calls).
    pub fn delay(&mut self, line: u32, poll: u32, length: Duration) {
        self.delay = Some(((line, poll), length));
    }

    /// Records what `run` does on this thread.
    pub fn record<T>(self, run: impl FnOnce() -> T) -> (T, Trace) {
        TRACE.set(Some(self));
        (run(), TRACE.take().unwrap_or_default())
    }

    /// Runs programs for one instant of virtual time. A loop over calls that are always ready then lets time pass.
    #[cfg(feature = "sim")]
    pub fn in_virtual_time<T>(run: impl FnOnce() -> T) -> T {
        crate::runtime::coop::in_virtual_time(run)
    }

    /// Counts a poll. Returns its number, and its delay if it has one.
    fn poll(&mut self, site: &CallSite) -> (u32, Option<Duration>) {
        let line = site.location.line();
        let count = self.polls.entry(line).or_default();
        let number = std::mem::replace(count, *count + 1);
        (number, self.delay.take_if(|(poll, _)| *poll == (line, number)).map(|(_, length)| length))
    }
}

fn note(change: impl FnOnce(&mut Trace)) {
    // It fails only while the thread ends.
    _ = TRACE.try_with(|trace| trace.borrow_mut().as_mut().map(change));
}

/// As [`note`], if the program itself makes the call.
fn note_call(site: &CallSite, change: impl FnOnce(&mut Trace)) {
    note(|trace| {
        if !site.is_internal() {
            change(trace);
        }
    });
}

pub(super) fn request(request: &Request) {
    struct Sum<'a>(&'a mut u64);

    impl Write for Sum<'_> {
        fn write_str(&mut self, text: &str) -> fmt::Result {
            *self.0 = text.bytes().fold(*self.0, |sum, byte| sum.wrapping_add(u64::from(byte).pow(7)));
            Ok(())
        }
    }

    note(|trace| {
        if let Some(digest) = &mut trace.digest {
            *digest = digest.rotate_left(7);
            _ = write!(Sum(digest), "{request:?}");
        }
    });
}

pin_project_lite::pin_project! {
    pub(super) struct Traced<F, T> {
        #[pin]
        future: Cooperative<F>,
        site: CallSite,
        result: fn(&T) -> &'static str,
        has_begun: bool,
        // The future is not polled meanwhile. Holding back its output instead would break cancel safety.
        delay: Option<Pin<Box<Sleep>>>,
    }
}

impl<F, T> Traced<F, T> {
    pub(crate) fn enclosing(mut self) -> Self {
        self.site.is_enclosing = true;
        self
    }
}

impl<F: Future<Output = T>, T> Future for Traced<F, T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let this = self.project();
        let (site, is_first) = (*this.site, !std::mem::replace(this.has_begun, true));
        let (mut number, mut delay) = (0, None);
        note_call(&site, |trace| {
            (number, delay) = trace.poll(&site);
            trace.calls.extend(is_first.then_some((site, None, number)));
        });
        if let Some(length) = delay {
            *this.delay = Some(Box::pin(sleep(length)));
        }
        if let Some(timer) = this.delay {
            ready!(timer.as_mut().poll(context));
            *this.delay = None;
        }
        let output = this.future.poll(context);
        note_call(&site, |trace| match &output {
            Poll::Ready(output) => trace.calls.push((site, Some((this.result)(output)), number)),
            Poll::Pending => trace.waiting.extend((!site.is_enclosing).then_some(site)),
        });
        output
    }
}

/// Traces a call, whose `result` is one of the `results` or [`LEFT`].
#[track_caller]
pub(super) fn call<F: Future<Output = T>, T>(
    name: &'static str,
    results: &'static [&'static str],
    result: fn(&T) -> &'static str,
    future: F,
) -> Traced<F, T> {
    let site = CallSite { location: Location::caller(), name, results, is_write: false, is_enclosing: false };
    Traced { future: cooperative(future), site, result, has_begun: false, delay: None }
}

/// The result of a call after its member has left.
pub(super) const LEFT: &str = "left";

/// Traces a call that has only one result.
#[track_caller]
pub(super) fn plain<F: Future<Output = T>, T>(name: &'static str, future: F) -> Traced<F, T> {
    call(name, &[], |_| "done", future)
}

#[track_caller]
pub(super) fn read<F: Future<Output = T>, T>(name: &'static str, future: F) -> Traced<F, T> {
    call(name, CallSite::READ, |_| CallSite::READ[0], future)
}

/// Traces a call that changes nothing, and can be refused.
#[track_caller]
pub(super) fn query<F: Future<Output = Result<T, E>>, T, E>(name: &'static str, future: F) -> Traced<F, Result<T, E>> {
    call(name, &["done", "refused"], |result| if result.is_ok() { "done" } else { "refused" }, future)
}

#[track_caller]
pub(super) fn write<F: Future<Output = T>, T: WriteResult>(name: &'static str, future: F) -> Traced<F, T> {
    let mut traced = call(name, &["done", "refused", "unknown"], T::name, future);
    traced.site.is_write = true;
    traced
}

pub(super) trait WriteResult {
    fn name(&self) -> &'static str;
}

impl WriteResult for Outcome {
    fn name(&self) -> &'static str {
        match self {
            Outcome::Done { .. } => "done",
            Outcome::Refused(_) => "refused",
            _ => "unknown",
        }
    }
}

impl<T> WriteResult for Result<T, NotDone> {
    fn name(&self) -> &'static str {
        match self {
            Ok(_) => "done",
            Err(NotDone::Refused(_)) => "refused",
            Err(_) => "unknown",
        }
    }
}

impl<T> WriteResult for Result<T, RequestError> {
    fn name(&self) -> &'static str {
        match self {
            Ok(_) | Err(RequestError::Reply(_)) => "done",
            Err(RequestError::Unknown) => "unknown",
            Err(_) => "refused",
        }
    }
}
