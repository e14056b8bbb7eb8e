//! The clock that leases are measured with.

use nix::time::{ClockId, clock_gettime};
#[cfg(feature = "sim")]
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};
use std::task::Poll;
use std::time::Duration;
use tokio::time::Instant;

/// clock_gettime(2): it includes the time that the system is suspended.
#[cfg(not(target_os = "macos"))]
const CLOCK: ClockId = ClockId::CLOCK_BOOTTIME;
/// Apple's clock_gettime(3): like its `CLOCK_MONOTONIC`, which "will continue to increment while the system is asleep",
/// but unaffected by adjustments of the time. The Linux clock of this name stops during a suspend.
#[cfg(target_os = "macos")]
const CLOCK: ClockId = ClockId::from_raw(nix::libc::CLOCK_MONOTONIC_RAW);

/// The time since boot, including time spent suspended: a suspend must not extend a lease. [SV-12.10]
pub(crate) fn now() -> Duration {
    clock_gettime(CLOCK).expect("Linux has had this clock since 2.6.39, macOS since 10.12").into()
}

/// The time source of a member and its handles.
#[derive(Clone, Debug)]
pub(crate) enum Clock {
    /// [`now`].
    System,
    /// Virtual time in nanoseconds, set by the simulator.
    #[cfg(feature = "sim")]
    Virtual(Arc<AtomicU64>),
}

impl Clock {
    pub(crate) fn now(&self) -> Duration {
        match self {
            Clock::System => now(),
            #[cfg(feature = "sim")]
            Clock::Virtual(nanos) => Duration::from_nanos(nanos.load(Ordering::Acquire)),
        }
    }

    /// Sleeps until `at`.
    pub(crate) async fn sleep_until(&self, at: Duration) {
        loop {
            let left = at.saturating_sub(self.now());
            if left.is_zero() {
                return;
            }
            let mut timer = std::pin::pin!(tokio::time::sleep_until(Instant::now() + left));
            // Read the clock on every poll: tokio's timers stop during a suspend, and after a pause the runtime may run
            // this task before it fires them.
            std::future::poll_fn(
                |context| if self.now() >= at { Poll::Ready(()) } else { timer.as_mut().poll(context) },
            )
            .await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::task::{Context, Waker};

    /// Otherwise work that is woken just as its lease expires would run one more step.
    #[tokio::test]
    async fn sleep_ends_before_the_runtime_fires_its_timer() {
        let pause = Duration::from_millis(50);
        let mut sleep = std::pin::pin!(Clock::System.sleep_until(now() + pause));
        let mut context = Context::from_waker(Waker::noop());
        if sleep.as_mut().poll(&mut context).is_pending() {
            std::thread::sleep(pause);
            assert!(sleep.poll(&mut context).is_ready());
        }
    }
}
