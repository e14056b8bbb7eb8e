//! Signs that this machine, if it is a virtual one, was paused, moved or set back to a snapshot.
//!
//! Its clocks stand meanwhile [SV-12.10], so a lease seems to last. The best sign comes from the host: a page in which
//! it changes a number before the machine goes on. Linux shows that page as `/dev/vmclock0` from 6.13 on, if the host
//! offers VMClock (`include/uapi/linux/vmclock-abi.h`). Without it there is the calendar: hosts and time services
//! correct it afterwards, so it jumps against the clock of leases. Administrators set it, too, so that is only a reason
//! to ask the other members. What their own clocks show, the links notice.

use super::clock;
use harness_drive::transport::random;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Mutex;
use std::sync::PoisonError;
use std::time::{Duration, UNIX_EPOCH};

/// The page of the host.
const PAGE: &str = "/dev/vmclock0";
/// Its bytes that are read: all up to the generation.
const LENGTH: usize = 112;
/// In its flags: there is a generation.
const HAS_GENERATION: u64 = 1 << 8;
/// The calendar is corrected little by little, if it is less wrong than this.
const STEP: Duration = Duration::from_millis(100);

/// What the host says of the machine's past.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Marks {
    /// Another one after everything that disturbs clocks, such as a migration.
    disruption: u64,
    /// Another one after the machine was set back or copied.
    generation: u64,
}

impl Marks {
    fn read(page: &File) -> Option<Marks> {
        let mut bytes = [0; LENGTH];
        // The kernel gives no half-written page.
        page.read_exact_at(&mut bytes, 0).ok()?;
        let number = |at: usize| bytes[at..at + 8].iter().rev().fold(0, |n, byte| n << 8 | u64::from(*byte));
        let generation = if number(24) & HAS_GENERATION == 0 { 0 } else { number(104) };
        bytes.starts_with(b"VCLK").then_some(Marks { disruption: number(16), generation })
    }
}

/// Looks for these signs.
#[derive(Debug, Default)]
pub(super) struct Guest {
    page: Option<File>,
    /// What the leases that are told take into account.
    known: Mutex<Marks>,
}

impl Guest {
    /// This machine.
    pub(super) fn here() -> Guest {
        Guest::with_page(Path::new(PAGE))
    }

    fn with_page(path: &Path) -> Guest {
        // Most machines have none, and not everybody may read it.
        let page = File::open(path).ok().filter(|page| Marks::read(page).is_some());
        let known = page.as_ref().and_then(Marks::read).unwrap_or_default();
        Guest { page, known: Mutex::new(known) }
    }

    /// Whether the host tells of such events. Nobody is woken by them: whoever waits has to look again.
    pub(super) fn is_told(&self) -> bool {
        self.page.is_some()
    }

    fn news(&self) -> Option<(Marks, Marks)> {
        let marks = Marks::read(self.page.as_ref()?)?;
        let known = *self.known.lock().unwrap_or_else(PoisonError::into_inner);
        (marks != known).then_some((known, marks))
    }

    /// Whether something has happened that the leases do not take into account yet.
    pub(super) fn is_disturbed(&self) -> bool {
        self.news().is_some()
    }

    /// Has something that happened taken into account: leases end. If the machine was set back, its new start has this
    /// number.
    pub(super) fn settle(&self, end_leases: impl FnOnce(Option<u64>)) {
        let Some((known, marks)) = self.news() else { return };
        let start = || random().ok()?.first_chunk().copied().map(u64::from_le_bytes);
        end_leases((known.generation != marks.generation).then(start).flatten());
        *self.known.lock().unwrap_or_else(PoisonError::into_inner) = marks;
    }
}

/// The calendar, as far as it is ahead of the clock of leases.
#[derive(Debug)]
pub(super) struct Calendar(Duration);

impl Calendar {
    pub(super) fn read() -> Calendar {
        let time = UNIX_EPOCH.elapsed().unwrap_or_default();
        Calendar(time.saturating_sub(clock::now()))
    }

    /// Whether it has jumped forward since it was read before.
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
