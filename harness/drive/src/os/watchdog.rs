//! The watchdog of this machine: a timer in its hardware or kernel that resets it unless it is fed in time.
//!
//! The node's own loop feeds it. So if the node hangs, is stopped or gets no processor time, the machine is reset, and
//! the other nodes can rely on that (`stonith-watchdog-timeout`). Only a node that has left the cluster closes the
//! watchdog. If a node ends in any other way, it keeps running.
//!
//! Devices differ in what closing does (Documentation/watchdog/watchdog-api.rst of Linux):
//!
//! | Device | A node that leaves | A node that ends otherwise |
//! | --- | --- | --- |
//! | with "Magic Close" | stops it | leaves it running: the machine is reset |
//! | without | stops it | stops it, too, so the other nodes cannot [rely](Watchdog::outlives_node) on it |
//! | with `nowayout` | cannot stop it; another process feeds it from then on | leaves it running |

use nix::sys::stat;
use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::Duration;
use watchdog_device::OptionFlags;

/// A watchdog that runs.
pub struct Watchdog {
    device: Device,
    path: PathBuf,
    timeout: Duration,
    next: Duration,
    /// Whether dropping it leaves its timer running.
    in_use: bool,
    about: About,
    keeper: Option<LaunchKeeper>,
}

/// Starts a process that feeds a watchdog after its node has left.
pub(crate) type LaunchKeeper = Box<dyn Fn() -> io::Result<()> + Send + Sync>;

enum Device {
    Kernel(watchdog_device::Watchdog),
    /// For tests, a file or pipe that gets what a device would: `.` for each feeding, `V` when it is closed. If
    /// /sys/class/watchdog has an entry with the name of the file, the stand-in is a device of that kind.
    StandIn(File),
}

/// The environment variable that, set to `1`, lets a file stand in for the device.
const STAND_IN: &str = "METRONOME_TEST_WATCHDOG";
/// The device numbers of `/dev/watchdog`, another name of `/dev/watchdog0`.
const FIRST: (u64, u64) = (10, 130);
/// `WDIOF_MAGICCLOSE` in the options of a device.
const MAGIC_CLOSE: u32 = 0x0100;
/// The time that a machine has to shut down when nobody feeds its watchdog any more. Devices that cannot count so far
/// get the first that they can.
const LAST: [i32; 4] = [600, 240, 60, 30];

impl Watchdog {
    /// Starts the watchdog at `path`. It resets the machine when it was not fed for `timeout`, in whole seconds. Some
    /// devices choose another time, which [`Watchdog::timeout`] returns.
    ///
    /// It must be a character device. Tests can use a file if the environment has `METRONOME_TEST_WATCHDOG=1`.
    ///
    /// # Errors
    /// It cannot be opened, perhaps because another program feeds it, or it is no watchdog.
    pub fn open(path: &Path, timeout: Duration) -> io::Result<Watchdog> {
        Watchdog::check(path)?;
        Watchdog::open_with(Path::new("/sys"), path, timeout)
    }

    /// Refuses what cannot be a watchdog, without opening it.
    pub(crate) fn check(path: &Path) -> io::Result<()> {
        let with_path =
            |error: io::Error| io::Error::new(error.kind(), format!("watchdog {}: {error}", path.display()));
        let is_device = std::fs::metadata(path).map_err(with_path)?.file_type().is_char_device();
        if is_device || std::env::var_os(STAND_IN).is_some_and(|value| value == "1") {
            return Ok(());
        }
        let text = "this is not a character device, so it resets nothing: remove it, and load the watchdog's driver";
        Err(with_path(io::Error::new(ErrorKind::InvalidInput, text)))
    }

    fn open_with(sys: &Path, path: &Path, timeout: Duration) -> io::Result<Watchdog> {
        let with_path = |error: io::Error| {
            let more = if error.kind() == ErrorKind::ResourceBusy { ": another program feeds it" } else { "" };
            io::Error::new(error.kind(), format!("watchdog {}: {error}{more}", path.display()))
        };
        open(sys, path, timeout).map_err(with_path)
    }

    /// The time without feeding after which it resets the machine.
    pub fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Whether the watchdog resets the machine also if the node's process ends without having left. Only then can other
    /// nodes rely on it.
    pub fn outlives_node(&self) -> bool {
        let magic_close = match &self.device {
            Device::Kernel(device) => device.is_option_supported(&OptionFlags::MagicClose).ok(),
            Device::StandIn(_) => Some(self.about.has_magic_close().unwrap_or(true)),
        };
        magic_close.or_else(|| self.about.has_magic_close()).unwrap_or(false) || self.about.has_no_way_out()
    }

    /// Has `launch` start a process that feeds it if it cannot be stopped.
    #[doc(hidden)]
    pub fn kept_by(mut self, launch: LaunchKeeper) -> Watchdog {
        self.keeper = Some(launch);
        self
    }

    /// When the watchdog has to be fed next.
    pub fn due(&self) -> Duration {
        self.next
    }

    /// The periodic tick: feeds it if that is due and the node is `fit`. A node that is not fit may recover before the
    /// watchdog's time is up.
    ///
    /// # Errors
    /// It cannot be fed.
    #[doc(alias = "tick")]
    pub fn turn(&mut self, now: Duration, fit: bool) -> io::Result<()> {
        if now < self.next {
            return Ok(());
        }
        self.next = now + (self.timeout / 5).min(Duration::from_secs(1));
        self.in_use = true;
        if fit { self.feed() } else { Ok(()) }
    }

    /// Closes the device without stopping its timer.
    pub(crate) fn abandon(mut self) {
        self.in_use = true;
    }

    pub(crate) fn feed(&mut self) -> io::Result<()> {
        self.in_use = true;
        match &mut self.device {
            Device::Kernel(device) => Ok(device.keep_alive()?),
            Device::StandIn(file) => file.write_all(b"."),
        }
    }

    /// Stops it, after the node has left the cluster and nothing of it runs any more. If it is dropped without this
    /// after the first feeding, it resets the machine.
    ///
    /// # Errors
    /// It cannot be stopped, and will reset the machine.
    pub fn close(mut self) -> io::Result<()> {
        self.in_use = true;
        self.stop()
    }

    /// Gives this machine time to shut down before it is reset, if the device can count so far. For one that cannot be
    /// stopped, and is fed no longer.
    pub fn postpone(&mut self) -> Duration {
        if let Device::Kernel(device) = &self.device
            && let Some(seconds) = LAST.into_iter().find_map(|seconds| device.set_timeout(seconds).ok())
        {
            self.timeout = Duration::from_secs(u64::try_from(seconds).unwrap_or(0));
        }
        self.timeout
    }

    fn stop(&mut self) -> io::Result<()> {
        if self.about.has_no_way_out() {
            let launch = self.keeper.take().ok_or_else(|| io::Error::other("its driver has `nowayout`"))?;
            return launch();
        }
        match &mut self.device {
            Device::Kernel(device) => device.magic_close(),
            Device::StandIn(file) => file.write_all(b"V"),
        }
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        // It was never fed, so the node has not begun to work, and needs no reset.
        if !self.in_use {
            let _ = self.stop();
        }
    }
}

impl std::fmt::Display for Watchdog {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.path.display())?;
        if let Device::StandIn(_) = self.device {
            write!(f, " (a file for tests, which resets nothing: {STAND_IN} is set)")?;
        }
        if let Device::Kernel(device) = &self.device
            && let Ok(identity) = device.get_driver_identity()
        {
            write!(f, " ({})", identity.trim_end_matches('\0'))?;
        }
        Ok(())
    }
}

fn open(sys: &Path, path: &Path, timeout: Duration) -> io::Result<Watchdog> {
    let metadata = std::fs::metadata(path)?;
    let (about, device, timeout) = match metadata.file_type().is_char_device() {
        true => {
            let numbers = (stat::major(metadata.rdev()), stat::minor(metadata.rdev()));
            let about = About::device(sys, numbers)?;
            let device = match about.number() {
                Some(number) if numbers != FIRST => watchdog_device::Watchdog::new_by_id(number)?,
                _ => watchdog_device::Watchdog::new()?,
            };
            // Some devices cannot change their time. What they report afterwards counts.
            let _ = device.set_timeout(i32::try_from(timeout.as_secs().max(1)).unwrap_or(i32::MAX));
            let reported = device.get_timeout().ok().and_then(|seconds| u64::try_from(seconds).ok());
            let seconds = reported.or_else(|| about.attribute("timeout")?.parse().ok()).unwrap_or(0);
            (about, Device::Kernel(device), Duration::from_secs(seconds))
        }
        false => {
            let file = OpenOptions::new().append(true).open(path)?;
            // Only one program can have a watchdog open.
            if let Err(TryLockError::WouldBlock) = file.try_lock() {
                return Err(ErrorKind::ResourceBusy.into());
            }
            (About::stand_in(sys, path), Device::StandIn(file), timeout)
        }
    };
    // If this fails, the watchdog is stopped as it is dropped.
    let watchdog =
        Watchdog { device, path: path.to_owned(), timeout, next: Duration::ZERO, in_use: false, about, keeper: None };
    if timeout.is_zero() {
        return Err(io::Error::new(ErrorKind::InvalidData, "it does not report its timeout"));
    }
    Ok(watchdog)
}

/// What the system says about a device (Documentation/ABI/testing/sysfs-class-watchdog).
struct About {
    /// The directory of the device.
    entry: PathBuf,
    /// The directory of the kernel's modules.
    modules: Option<PathBuf>,
}

impl About {
    /// About the device with these numbers, whatever name it is opened by.
    fn device(sys: &Path, numbers: (u64, u64)) -> io::Result<About> {
        let wanted = format!("{}:{}", numbers.0, numbers.1);
        let class = sys.join("class/watchdog");
        let is_it =
            |entry: &PathBuf| std::fs::read_to_string(entry.join("dev")).is_ok_and(|text| text.trim() == wanted);
        let found = match numbers {
            FIRST => Some(class.join("watchdog0")),
            _ => std::fs::read_dir(class).into_iter().flatten().flatten().map(|entry| entry.path()).find(is_it),
        };
        let entry = found.ok_or_else(|| io::Error::new(ErrorKind::InvalidInput, "this is not a watchdog"))?;
        Ok(About { entry, modules: Some(sys.join("module")) })
    }

    fn stand_in(sys: &Path, path: &Path) -> About {
        About { entry: sys.join("class/watchdog").join(path.file_name().unwrap_or_default()), modules: None }
    }

    fn attribute(&self, name: &str) -> Option<String> {
        Some(std::fs::read_to_string(self.entry.join(name)).ok()?.trim().to_owned())
    }

    /// The N of `/dev/watchdogN`.
    fn number(&self) -> Option<u8> {
        self.entry.file_name()?.to_str()?.strip_prefix("watchdog")?.parse().ok()
    }

    /// Whether it cannot be stopped.
    fn has_no_way_out(&self) -> bool {
        if let Some(text) = self.attribute("nowayout") {
            return text == "1";
        }
        // Older drivers, such as the one for IPMI, have no entry, only this parameter of their module.
        let modules = self.modules.iter().flat_map(std::fs::read_dir).flatten().flatten();
        let mut set =
            modules.filter_map(|module| std::fs::read_to_string(module.path().join("parameters/nowayout")).ok());
        set.any(|text| matches!(text.trim(), "1" | "Y"))
    }

    fn has_magic_close(&self) -> Option<bool> {
        let options = u32::from_str_radix(self.attribute("options")?.trim_start_matches("0x"), 16).ok()?;
        Some(options & MAGIC_CLOSE != 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU32, Ordering};

    #[test]
    fn it_is_fed_in_time_by_a_fit_node_and_closed_by_one_that_leaves() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let seconds = Duration::from_secs;
        let written = || std::fs::read_to_string(file.path()).unwrap();
        let mut dog = Watchdog::open_with(Path::new("/sys"), file.path(), seconds(5)).unwrap();
        for tenth in 0..50 {
            dog.turn(Duration::from_millis(tenth * 100), true).unwrap();
        }
        assert_eq!(written(), ".....", "once a second");
        dog.turn(seconds(5), false).unwrap();
        dog.turn(seconds(6), true).unwrap();
        assert_eq!(written(), "......", "nothing from a node that is not fit");
        dog.close().unwrap();
        assert_eq!(written(), "......V");
        let mut dog = Watchdog::open_with(Path::new("/sys"), file.path(), seconds(5)).unwrap();
        dog.turn(seconds(0), true).unwrap();
        drop(dog);
        assert_eq!(written(), "......V.", "a node that ends otherwise leaves it running");
        drop(Watchdog::open_with(Path::new("/sys"), file.path(), seconds(5)).unwrap());
        assert_eq!(written(), "......V.V", "a node that could not start resets nothing");
    }

    #[test]
    fn other_devices_are_refused() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for path in ["/dev/null", file.path().to_str().unwrap(), "/nonexistent/watchdog"] {
            let error = Watchdog::open(Path::new(path), Duration::from_secs(5)).err().unwrap().to_string();
            assert!(error.contains(path), "{error}");
        }
    }

    /// A stand-in, and what the system says about it.
    fn described(directory: &Path, about: &[(&str, &str)]) -> PathBuf {
        let entry = directory.join("class/watchdog/watchdog7");
        std::fs::create_dir_all(&entry).unwrap();
        about.iter().for_each(|(name, text)| std::fs::write(entry.join(name), format!("{text}\n")).unwrap());
        let device = directory.join("watchdog7");
        std::fs::write(&device, "").unwrap();
        device
    }

    #[test]
    fn nobody_relies_on_a_device_that_stops_with_its_program() {
        let relied_on = |about: &[(&str, &str)]| {
            let directory = tempfile::tempdir().unwrap();
            let device = described(directory.path(), about);
            Watchdog::open_with(directory.path(), &device, Duration::from_secs(5)).unwrap().outlives_node()
        };
        assert!(relied_on(&[("nowayout", "0"), ("options", "0x8180")]), "softdog");
        assert!(!relied_on(&[("nowayout", "0"), ("options", "0x8080")]), "without Magic Close");
        assert!(relied_on(&[("nowayout", "1"), ("options", "0x8080")]), "nothing stops it");
    }

    #[test]
    fn one_that_cannot_be_stopped_is_handed_to_a_keeper() {
        let directory = tempfile::tempdir().unwrap();
        let device = described(directory.path(), &[("nowayout", "1"), ("options", "0x8180")]);
        let open = || Watchdog::open_with(directory.path(), &device, Duration::from_secs(5));
        let launched = Arc::new(AtomicU32::new(0));
        let kept = || {
            let launched = launched.clone();
            let launch = move || {
                launched.fetch_add(1, Ordering::Relaxed);
                Ok(())
            };
            open().unwrap().kept_by(Box::new(launch))
        };
        let mut dog = kept();
        dog.turn(Duration::ZERO, true).unwrap();
        assert_eq!(open().err().unwrap().kind(), ErrorKind::ResourceBusy);
        dog.close().unwrap();
        assert_eq!(launched.load(Ordering::Relaxed), 1, "the node has left");
        drop(kept());
        assert_eq!(launched.load(Ordering::Relaxed), 2, "the node could not start");
        let mut dog = kept();
        dog.turn(Duration::ZERO, true).unwrap();
        drop(dog);
        assert_eq!(launched.load(Ordering::Relaxed), 2, "the node has ended otherwise");
        assert_eq!(std::fs::read_to_string(&device).unwrap(), "..");
        assert!(open().unwrap().close().unwrap_err().to_string().contains("nowayout"));
    }
}
