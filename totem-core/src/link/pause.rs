//! Detects pauses of this virtual machine from the clocks of its peers.
//!
//! While a virtual machine is paused, all its clocks stop [SV-12.10]. But pings carry their sender's clock [LK-4], so a
//! pause shows as a jump in the clock offset. Network delay can only lower the measured offset, so the highest of the
//! recent ones is the reference.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use crate::wire::NodeId;

/// How many pings of a host are remembered, and how many it takes to judge by them.
const PINGS: std::ops::RangeInclusive<usize> = 8..=16;
/// Pings read within this many nanoseconds were queued together, and count as one sample.
const SAME_BATCH: i128 = 10_000_000;
/// Clocks may differ in rate by one part in this many: while `chrony` removes an offset, it lets a clock go up to a
/// twelfth faster or slower.
const RATE: i128 = 6;
/// Smaller jumps are ignored: all recent pings may have been delayed by as much.
const MIN_PAUSE: Duration = Duration::from_millis(100);

/// By how much the clocks of others are ahead of this machine's.
#[derive(Clone, Debug, Default)]
pub(super) struct Clocks {
    /// For the last pings of each host, the own time and the difference, in nanoseconds.
    ahead: BTreeMap<NodeId, VecDeque<(i128, i128)>>,
}

fn nanos(time: Duration) -> i128 {
    // 584 billion years fit in.
    i128::try_from(time.as_nanos()).unwrap_or(i128::MAX / 4)
}

impl Clocks {
    /// Takes the timestamp of a host's ping. Returns a lower bound of the pause since the previous ping, if there was
    /// one.
    pub(super) fn compare(&mut self, now: Duration, host: NodeId, theirs: Duration) -> Option<Duration> {
        let (now, theirs) = (nanos(now), nanos(theirs));
        let difference = theirs - now;
        let pings = self.ahead.entry(host).or_default();
        let least_late = pings.iter().max_by_key(|(at, ahead)| (*ahead, *at)).filter(|_| pings.len() >= *PINGS.start());
        let jump = least_late.map_or(0, |(at, ahead)| difference - ahead - (now - at).max(0) / RATE);
        if jump <= nanos(MIN_PAUSE) {
            match pings.back_mut() {
                Some((at, ahead)) if now - *at < SAME_BATCH => *ahead = difference.max(*ahead),
                _ => pings.push_back((now, difference)),
            }
            if pings.len() > *PINGS.end() {
                pings.pop_front();
            }
            return None;
        }
        // The other hosts would report the same pause.
        self.ahead.clear();
        Some(Duration::from_nanos(u64::try_from(jump).unwrap_or(u64::MAX)))
    }

    /// A host has started again. Its clock may begin anywhere.
    pub(super) fn forget(&mut self, host: NodeId) {
        self.ahead.remove(&host);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ORIGIN: Duration = Duration::from_secs(70_000);

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn a_pause_is_noticed_once() {
        let mut clocks = Clocks::default();
        for n in 0..40 {
            for host in [2, 3] {
                assert_eq!(clocks.compare(ms(n * 100), NodeId(host), ORIGIN + ms(n * 100)), None);
            }
        }
        // Three seconds are missing here.
        let paused = clocks.compare(ms(4000), NodeId(2), ORIGIN + ms(7000)).unwrap();
        assert!(paused > ms(2900) && paused <= ms(3000), "{paused:?}");
        assert_eq!(clocks.compare(ms(4010), NodeId(3), ORIGIN + ms(7010)), None);
        assert_eq!(clocks.compare(ms(4100), NodeId(2), ORIGIN + ms(7100)), None);
    }

    /// Late pings, a process that was stopped, a clock that is corrected, and a host that was paused itself.
    #[test]
    fn everything_else_is_no_pause() {
        let mut clocks = Clocks::default();
        let mut theirs = ORIGIN;
        for n in 0..2000u64 {
            let now = ms(n * 100);
            // a twelfth too fast for some time
            theirs += if n < 600 { ms(108) } else { ms(100) };
            let late = ms([0, 3, 90, 0, 40][n as usize % 5] + if n % 50 > 40 { 900 } else { 0 });
            let paused = if n > 1000 { ms(5000) } else { Duration::ZERO };
            assert_eq!(clocks.compare(now + late, NodeId(2), theirs - paused), None, "{n}");
        }
        clocks.forget(NodeId(2));
        assert_eq!(clocks.compare(ms(300_000), NodeId(2), ORIGIN * 2), None);
    }
}
