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
struct Marks {
    /// Changes after any clock disruption, such as a migration.
    disruption: u64,
    /// Changes after a snapshot rollback or a clone.
    generation: u64,
}

impl Marks {
    fn read(page: &File) -> Option<Marks> {
        let mut bytes = [0; LENGTH];
        // The kernel never returns a partially updated page.
        page.read_exact_at(&mut bytes, 0).ok()?;
        let number = |at: usize| bytes[at..at + 8].iter().rev().fold(0, |n, byte| n << 8 | u64::from(*byte));
        let generation = if number(24) & HAS_GENERATION == 0 { 0 } else { number(104) };
        bytes.starts_with(b"VCLK").then_some(Marks { disruption: number(16), generation })
    }
}

/// Watches the VMClock page.
#[derive(Debug, Default)]
pub(super) struct Guest {
    page: Option<File>,
    /// The counters that the published lease accounts for.
    known: Mutex<Marks>,
}

impl Guest {
    pub(super) fn here() -> Guest {
        Guest::with_page(Path::new(PAGE))
    }

    fn with_page(path: &Path) -> Guest {
        // Most machines have no such device, and it may not be readable.
        let page = File::open(path).ok().filter(|page| Marks::read(page).is_some());
        let known = page.as_ref().and_then(Marks::read).unwrap_or_default();
        Guest { page, known: Mutex::new(known) }
    }

    /// Whether VMClock is available. It sends no wake-ups here, so waiters must poll.
    pub(super) fn is_told(&self) -> bool {
        self.page.is_some()
    }

    fn news(&self) -> Option<(Marks, Marks)> {
        let marks = Marks::read(self.page.as_ref()?)?;
        let known = *self.known.lock().unwrap_or_else(PoisonError::into_inner);
        (marks != known).then_some((known, marks))
    }

    /// Whether there was a disruption that the lease does not account for yet.
    pub(super) fn is_disturbed(&self) -> bool {
        self.news().is_some()
    }

    /// Calls `end_leases` if there was a disruption. After a rollback, it passes a new incarnation number.
    pub(super) fn settle(&self, end_leases: impl FnOnce(Option<u64>)) {
        let Some((known, marks)) = self.news() else { return };
        let start = || random().ok()?.first_chunk().copied().map(u64::from_le_bytes);
        end_leases((known.generation != marks.generation).then(start).flatten());
        // Only after the lease has ended: from here on, handles trust the published expiry again.
        *self.known.lock().unwrap_or_else(PoisonError::into_inner) = marks;
    }
}

/// The offset of the wall clock from the lease clock.
#[derive(Debug)]
pub(super) struct Calendar(Duration);

impl Calendar {
    pub(super) fn read() -> Calendar {
        let time = UNIX_EPOCH.elapsed().unwrap_or_default();
        Calendar(time.saturating_sub(clock::now()))
    }

    /// Records a new reading, and returns whether the wall clock jumped forward.
    pub(super) fn jumps_to(&mut self, present: Calendar) -> bool {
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
    fn the_host_tells_of_a_pause_and_of_a_snapshot() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, page(1, 1)).unwrap();
        let guest = Guest::with_page(file.path());
        let settle = || {
            let mut lapse = None;
            guest.settle(|what| lapse = Some(what));
            lapse
        };
        assert!(guest.is_told() && !guest.is_disturbed() && settle().is_none());
        std::fs::write(&file, page(2, 1)).unwrap();
        assert!(guest.is_disturbed());
        assert_eq!(settle(), Some(None));
        assert!(!guest.is_disturbed());
        std::fs::write(&file, page(3, 2)).unwrap();
        assert!(matches!(settle(), Some(Some(_))));

        std::fs::write(&file, [0; LENGTH]).unwrap();
        assert!(!Guest::with_page(file.path()).is_told(), "that is another device");
        assert!(!Guest::with_page(Path::new("/nonexistent")).is_told());
    }

    #[test]
    fn only_a_jump_forward_counts() {
        let at = |ms| Calendar(Duration::from_millis(ms));
        let mut calendar = at(1_000_000);
        let jumps = [1_000_050, 1_000_100, 1_003_000, 1_003_000, 5, 6].map(|ms| calendar.jumps_to(at(ms)));
        assert_eq!(jumps, [false, false, true, false, false, false]);
    }
}
