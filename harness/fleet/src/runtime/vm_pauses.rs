//! Detects that this virtual machine was paused, migrated or rolled back to a snapshot.
//!
//! Its clocks stop during these events [SV-12.10], so an expired lease still looks valid. There are three signals:
//!
//! - VMClock: the hypervisor changes a counter in a shared page before it resumes the guest. Linux 6.13 and later
//!   expose the page as `/dev/vmclock0` (`include/uapi/linux/vmclock-abi.h`).
//! - The wall clock jumps relative to the lease clock when it is corrected afterwards. Administrators set it too, so a
//!   jump is only a reason to ask the other members.
//! - The clocks of other members, which the link layer compares.

use super::clock;
use harness_drive::transport::random;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Mutex;
use std::sync::PoisonError;
use std::time::{Duration, UNIX_EPOCH};

/// The VMClock page.
const PAGE: &str = "/dev/vmclock0";
/// The bytes to read, up to and including the generation counter.
const LENGTH: usize = 112;
/// Flag: the generation counter is present.
const HAS_GENERATION: u64 = 1 << 8;
/// Smaller wall clock errors are corrected by slewing.
const STEP: Duration = Duration::from_millis(100);

/// The VMClock counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Counters {
    /// Changes after any clock disruption, such as a migration.
    disruption: u64,
    /// Changes after a snapshot rollback or a clone.
    generation: u64,
}

impl Counters {
    fn read(page: &File) -> Option<Counters> {
        let mut bytes = [0; LENGTH];
        // The kernel never returns a partially updated page.
        page.read_exact_at(&mut bytes, 0).ok()?;
        let number = |at: usize| bytes[at..at + 8].iter().rev().fold(0, |n, byte| n << 8 | u64::from(*byte));
        let generation = if number(24) & HAS_GENERATION == 0 { 0 } else { number(104) };
        bytes.starts_with(b"VCLK").then_some(Counters { disruption: number(16), generation })
    }
}

/// Watches the VMClock page.
#[derive(Debug, Default)]
pub(crate) struct VmClock {
    page: Option<File>,
    /// The counters that the published lease accounts for.
    known: Mutex<Counters>,
}

impl VmClock {
    pub(crate) fn open() -> VmClock {
        VmClock::with_page(Path::new(PAGE))
    }

    fn with_page(path: &Path) -> VmClock {
        // Most machines have no such device, and it may not be readable.
        let page = File::open(path).ok().filter(|page| Counters::read(page).is_some());
        let known = page.as_ref().and_then(Counters::read).unwrap_or_default();
        VmClock { page, known: Mutex::new(known) }
    }

    /// Whether VMClock is available. It sends no wake-ups here, so waiters must poll.
    pub(crate) fn is_available(&self) -> bool {
        self.page.is_some()
    }

    fn change(&self) -> Option<(Counters, Counters)> {
        let counters = Counters::read(self.page.as_ref()?)?;
        let known = *self.known.lock().unwrap_or_else(PoisonError::into_inner);
        (counters != known).then_some((known, counters))
    }

    /// Whether there was a disruption that the lease does not account for yet.
    pub(crate) fn is_disrupted(&self) -> bool {
        self.change().is_some()
    }

    /// Calls `end_leases` if there was a disruption. After a rollback, it passes a new incarnation number.
    pub(crate) fn settle(&self, end_leases: impl FnOnce(Option<u64>)) {
        let Some((known, counters)) = self.change() else { return };
        let start = || random().ok()?.first_chunk().copied().map(u64::from_le_bytes);
        end_leases((known.generation != counters.generation).then(start).flatten());
        // Only after the lease has ended: from here on, handles trust the published expiry again.
        *self.known.lock().unwrap_or_else(PoisonError::into_inner) = counters;
    }
}

/// The offset of the wall clock from the lease clock.
#[derive(Debug)]
pub(crate) struct WallClock(Duration);

impl WallClock {
    pub(crate) fn read() -> WallClock {
        let time = UNIX_EPOCH.elapsed().unwrap_or_default();
        WallClock(time.saturating_sub(clock::now()))
    }

    /// Records a new reading, and returns whether the wall clock jumped forward.
    pub(crate) fn jumps_to(&mut self, present: WallClock) -> bool {
        let before = std::mem::replace(self, present);
        self.0 > before.0 + STEP
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(disruption: u64, generation: u64) -> [u8; LENGTH] {
        let mut page = [0; LENGTH];
        page[..4].copy_from_slice(b"VCLK");
        page[16..24].copy_from_slice(&disruption.to_le_bytes());
        page[24..32].copy_from_slice(&HAS_GENERATION.to_le_bytes());
        page[104..].copy_from_slice(&generation.to_le_bytes());
        page
    }

    #[test]
    fn detects_a_pause_and_a_snapshot_rollback() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, page(1, 1)).unwrap();
        let vm_clock = VmClock::with_page(file.path());
        let settle = || {
            let mut disruption = None;
            vm_clock.settle(|what| disruption = Some(what));
            disruption
        };
        assert!(vm_clock.is_available() && !vm_clock.is_disrupted() && settle().is_none());
        std::fs::write(&file, page(2, 1)).unwrap();
        assert!(vm_clock.is_disrupted());
        assert_eq!(settle(), Some(None));
        assert!(!vm_clock.is_disrupted());
        std::fs::write(&file, page(3, 2)).unwrap();
        std::assert_matches!(settle(), Some(Some(_)));

        std::fs::write(&file, [0; LENGTH]).unwrap();
        assert!(!VmClock::with_page(file.path()).is_available(), "that is another device");
        assert!(!VmClock::with_page(Path::new("/nonexistent")).is_available());
    }

    #[test]
    fn only_a_jump_forward_counts() {
        let at = |ms| WallClock(Duration::from_millis(ms));
        let mut wall_clock = at(1_000_000);
        let jumps = [1_000_050, 1_000_100, 1_003_000, 1_003_000, 5, 6].map(|ms| wall_clock.jumps_to(at(ms)));
        assert_eq!(jumps, [false, false, true, false, false, false]);
    }
}
