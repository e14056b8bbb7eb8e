//! Retries tests that miss a deadline, such as a lease renewal, because of CPU starvation.
//!
//! Only a [`MissedDeadline`] is retried. A failed assertion, or any other panic, is final.

use harness::fleet::{ChangeError, NotDone, Refusal};
use std::cell::Cell;
use std::fmt::Debug;
use std::panic::{self, AssertUnwindSafe, Location};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

/// The probe sleeps so long, and then computes for a moment.
const SLEEP: Duration = Duration::from_millis(50);
const WORK: Duration = Duration::from_millis(1);
/// The process is starved if ten of these rounds together are this late.
const LATE: Duration = Duration::from_millis(100);
const ATTEMPTS: usize = 4;

/// The payload with which [`missed`] unwinds.
struct MissedDeadline;

/// Ends the attempt because something was late. Never use it for a wrong result.
#[track_caller]
pub(crate) fn missed(what: &str) -> ! {
    println!("missed deadline at {}: {what}", Location::caller());
    // As its documentation says, this does not call the panic hook.
    panic::resume_unwind(Box::new(MissedDeadline))
}

/// Ends the attempt unless a deadline was met.
#[track_caller]
pub(crate) fn deadline(met: bool, otherwise: &str) {
    if !met {
        missed(otherwise);
    }
}

/// An answer by which a fleet may report that a request or a member has timed out.
pub(crate) trait Answer: Debug + Sized {
    fn is_timeout(&self) -> bool;

    /// Ends the attempt on a timeout, and returns any other answer for the test to check.
    #[track_caller]
    fn in_time(self) -> Self {
        deadline(!self.is_timeout(), &format!("{self:?}"));
        self
    }
}

impl Answer for Refusal {
    fn is_timeout(&self) -> bool {
        matches!(self, Self::NoMajority | Self::TimedOut)
    }
}

impl Answer for NotDone {
    fn is_timeout(&self) -> bool {
        matches!(self, Self::Unknown) || matches!(self, Self::Refused(refusal) if refusal.is_timeout())
    }
}

impl Answer for ChangeError {
    fn is_timeout(&self) -> bool {
        matches!(self, Self::Unknown | Self::AtWork(_)) || matches!(self, Self::Refused(why) if why.is_timeout())
    }
}

impl<T: Debug, E: Answer> Answer for Result<T, E> {
    fn is_timeout(&self) -> bool {
        self.as_ref().is_err_and(E::is_timeout)
    }
}

thread_local! {
    /// During an attempt on this thread: whether the test or one of its tasks has panicked.
    static PANICKED: Cell<Option<bool>> = const { Cell::new(None) };
}

/// A panic outside any attempt, as in a member's thread. It may belong to any test, so none is retried after it.
static PANICKED_ELSEWHERE: AtomicBool = AtomicBool::new(false);

/// Records panics of tasks and threads, which a test might otherwise notice only as a missed deadline.
pub(crate) fn record_panics() {
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        match PANICKED.get() {
            Some(_) => PANICKED.set(Some(true)),
            None => PANICKED_ELSEWHERE.store(true, Ordering::SeqCst),
        }
        print(panic);
    }));
}

/// Runs a test, and again if it has missed a deadline while the process was starved and nothing has panicked.
pub(crate) fn unless_starved(test: impl AsyncFn()) {
    run(test, latest).unwrap_or_else(|failure| panic::resume_unwind(failure));
}

fn run(test: impl AsyncFn(), probe: fn(&mpsc::Receiver<()>) -> Duration) -> thread::Result<()> {
    for attempt in 1..=ATTEMPTS {
        let (running, ended) = mpsc::channel::<()>();
        let probe = thread::spawn(move || probe(&ended));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        PANICKED.set(Some(false));
        let result = panic::catch_unwind(AssertUnwindSafe(|| runtime.block_on(test())));
        drop((running, runtime));
        match (result, PANICKED.take()) {
            (Err(failure), _) if !failure.is::<MissedDeadline>() => return Err(failure),
            (_, Some(true)) => return Err(Box::new("a task of the test has panicked")),
            (Ok(()), _) => return Ok(()),
            (Err(_), _) => {}
        }
        let late = probe.join().unwrap();
        println!("attempt {attempt} has missed a deadline, and the machine was up to {late:.0?} late");
        if late < LATE || PANICKED_ELSEWHERE.load(Ordering::SeqCst) {
            break;
        }
    }
    Err(Box::new("a deadline was missed"))
}

/// How late ten rounds were at worst, until the test has ended.
fn latest(ended: &mpsc::Receiver<()>) -> Duration {
    let used = || Duration::try_from(rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime)).unwrap();
    let (mut lates, mut begun) = (Vec::new(), Instant::now());
    while ended.recv_timeout(SLEEP) == Err(RecvTimeoutError::Timeout) {
        let enough = used() + WORK;
        while used() < enough {}
        lates.push(std::mem::replace(&mut begun, Instant::now()).elapsed().saturating_sub(SLEEP + WORK));
    }
    lates.push(begun.elapsed().saturating_sub(SLEEP));
    lates.windows(lates.len().min(10)).map(|ten| ten.iter().sum()).max().unwrap_or_default()
}

/// Whether a test passes, and after how many attempts. It is given the number of the attempt.
fn verdict(starved: bool, test: impl AsyncFn(usize)) -> (bool, usize) {
    let attempts = Cell::new(0);
    let counted = async || {
        attempts.set(attempts.get() + 1);
        test(attempts.get()).await;
    };
    (run(counted, if starved { |_| LATE } else { |_| Duration::ZERO }).is_ok(), attempts.get())
}

pub(crate) fn a_deadline_is_retried_only_on_a_starved_machine() {
    assert_eq!(verdict(true, async |attempt| deadline(attempt > 1, "on purpose")), (true, 2));
    assert_eq!(verdict(false, async |attempt| deadline(attempt > 1, "on purpose")), (false, 1));
    assert_eq!(verdict(true, async |_| missed("on purpose")), (false, ATTEMPTS));
}

pub(crate) fn a_safety_failure_is_not_retried() {
    assert_eq!(verdict(true, async |attempt| assert!(attempt > 1, "on purpose")), (false, 1));
    let also_late = async |attempt: usize| {
        let task = tokio::spawn(async move { assert!(attempt > 1, "on purpose") });
        deadline(task.await.is_ok(), "on purpose");
    };
    assert_eq!(verdict(true, also_late), (false, 1));
}
