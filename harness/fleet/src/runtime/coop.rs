//! Keeps a loop over calls that are ready at once from starving its runtime.
//!
//! Each call uses up tokio's budget, so its task yields in the end. Virtual time does not pass while a task yields, so
//! in a simulation such a loop also sleeps.

use std::cell::RefCell;
use std::panic::Location;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::task::coop;
use tokio::time::{Sleep, sleep};

/// How often the call at one place may be ready at once within an instant of virtual time, and the pause after that.
const CALLS_PER_INSTANT: u32 = 128;
const PAUSE: Duration = Duration::from_millis(10);

type Place = &'static Location<'static>;

thread_local! {
    /// While simulated programs run: how often each call was ready at once.
    static COUNTS: RefCell<Option<Vec<(Place, u32)>>> = const { RefCell::new(None) };
}

/// Runs simulated programs for one instant.
#[cfg(feature = "sim")]
pub(crate) fn in_virtual_time<T>(run: impl FnOnce() -> T) -> T {
    struct Reset;

    impl Drop for Reset {
        fn drop(&mut self) {
            COUNTS.set(None);
        }
    }

    COUNTS.set(Some(Vec::new()));
    let _reset = Reset;
    run()
}

/// Returns `None` outside a simulation.
fn with_counts<T>(change: impl FnOnce(&mut Vec<(Place, u32)>) -> T) -> Option<T> {
    COUNTS.try_with(|counts| counts.borrow_mut().as_mut().map(change)).ok()?
}

fn count(place: Place) {
    with_counts(|counts| match counts.iter_mut().find(|(other, _)| *other == place) {
        Some((_, count)) => *count += 1,
        None => counts.push((place, 1)),
    });
}

/// Whether the call at this place must pause first. Its count then begins again.
fn take_pause(place: Place) -> bool {
    let is_due = |(other, count): &mut (Place, u32)| *other == place && *count >= CALLS_PER_INSTANT;
    with_counts(|counts| counts.extract_if(.., is_due).next()).flatten().is_some()
}

pin_project_lite::pin_project! {
    pub(crate) struct Cooperative<F> {
        #[pin]
        future: F,
        place: Place,
        pause: Option<Pin<Box<Sleep>>>,
        has_begun: bool,
    }
}

/// Makes a call cooperate. It yields only before its work, so that its result is never stale.
#[track_caller]
pub(crate) fn cooperative<F: Future>(future: F) -> Cooperative<F> {
    Cooperative { future, place: Location::caller(), pause: None, has_begun: false }
}

impl<F: Future> Future for Cooperative<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let this = self.project();
        if !*this.has_begun && take_pause(this.place) {
            *this.pause = Some(Box::pin(sleep(PAUSE)));
        }
        if let Some(pause) = this.pause {
            ready!(pause.as_mut().poll(context));
            *this.pause = None;
        }
        // The budget is charged afterwards. Without any left, the future could miss that a lease has ended.
        drop(ready!(coop::poll_proceed(context)));
        let is_first = !std::mem::replace(this.has_begun, true);
        let output = ready!(this.future.poll(context));
        if is_first {
            count(this.place);
            if coop::has_budget_remaining()
                && let Poll::Ready(charge) = coop::poll_proceed(context)
            {
                charge.made_progress();
            }
        }
        Poll::Ready(output)
    }
}
