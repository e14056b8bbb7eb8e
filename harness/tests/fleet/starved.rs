//! Tests of what must happen in time, such as the renewal of a lease. No member can keep that while its machine gives it no processor.

use std::panic::{self, AssertUnwindSafe};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

/// The probe sleeps so long, and then computes for a moment.
const NAP: Duration = Duration::from_millis(50);
const WORK: Duration = Duration::from_millis(1);
/// The process is starved if ten of these rounds together are this late.
const LATE: Duration = Duration::from_millis(100);
const ATTEMPTS: usize = 4;

/// Runs a test. It fails with its first failure, unless the process was starved meanwhile: then the test begins again, and the last attempt counts.
pub(crate) fn unless_starved(test: impl AsyncFn()) {
    for attempt in 1.. {
        let (running, ended) = mpsc::channel::<()>();
        let probe = thread::spawn(move || latest(&ended));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let Err(failure) = panic::catch_unwind(AssertUnwindSafe(|| runtime.block_on(test()))) else { return };
        drop((running, runtime));
        let late = probe.join().unwrap();
        println!("attempt {attempt} has failed, and the machine was up to {late:.0?} late");
        if late < LATE || attempt == ATTEMPTS {
            panic::resume_unwind(failure);
        }
    }
}

/// How late ten rounds were at worst, until the test has ended.
fn latest(ended: &mpsc::Receiver<()>) -> Duration {
    let used = || Duration::try_from(rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime)).unwrap();
    let (mut lates, mut begun) = (Vec::new(), Instant::now());
    while ended.recv_timeout(NAP) == Err(RecvTimeoutError::Timeout) {
        let enough = used() + WORK;
        while used() < enough {}
        lates.push(std::mem::replace(&mut begun, Instant::now()).elapsed().saturating_sub(NAP + WORK));
    }
    lates.push(begun.elapsed().saturating_sub(NAP));
    lates.windows(lates.len().min(10)).map(|ten| ten.iter().sum()).max().unwrap_or_default()
}
