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

/// The time since this machine was started, the time that it was suspended included: a lease must not last longer
/// because its holder slept. [SV-12.10]
pub(super) fn now() -> Duration {
    clock_gettime(CLOCK).expect("Linux has had this clock since 2.6.39, macOS since 10.12").into()
}

/// What a member and its handles read.
#[derive(Clone, Debug)]
pub(super) enum Clock {
    /// [`now`].
    Machine,
    /// The last time that a simulation has set, in nanoseconds.
    #[cfg(feature = "sim")]
    Set(Arc<AtomicU64>),
}

impl Clock {
    /// Its reading.
    pub(super) fn now(&self) -> Duration {
        match self {
            Clock::Machine => now(),
            #[cfg(feature = "sim")]
            Clock::Set(nanos) => Duration::from_nanos(nanos.load(Ordering::Acquire)),
        }
    }

    /// Waits for this reading. The runtime's timers stand while the machine is suspended, and after a pause it may run
    /// a task before it has looked at them. So the clock is read whenever this is polled.
    pub(super) async fn sleep_until(&self, at: Duration) {
        loop {
            let left = at.saturating_sub(self.now());
            if left.is_zero() {
                return;
            }
            let mut timer = std::pin::pin!(tokio::time::sleep_until(Instant::now() + left));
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

    /// Otherwise work that is woken together with the end of its turn takes one more step.
    #[tokio::test]
    async fn a_time_has_come_before_the_runtime_knows_it() {
        let pause = Duration::from_millis(50);
        let mut sleep = std::pin::pin!(Clock::Machine.sleep_until(now() + pause));
        let mut context = Context::from_waker(Waker::noop());
        if sleep.as_mut().poll(&mut context).is_pending() {
            std::thread::sleep(pause);
            assert!(sleep.poll(&mut context).is_ready());
        }
    }
}
