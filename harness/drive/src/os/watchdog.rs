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
//!
//! A device whose expiry resets nothing is refused.

use nix::sys::stat;
use std::collections::BTreeMap;
use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, BufRead, BufReader, ErrorKind, Write};
use std::os::unix::fs::{FileTypeExt, MetadataExt, OpenOptionsExt};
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
/// The identity of a driver that has Magic Close, but does not report it (Documentation/driver-api/ipmi.rst).
const IPMI: &str = "IPMI";
/// `WDIOF_ALARMONLY`: the expiry raises an alarm instead of a reboot (linux/watchdog.h).
const ALARM_ONLY: u32 = 0x0400;
const ONLY_ALARMS: &str = "its driver only raises an alarm (WDIOF_ALARMONLY), so it resets nothing: use another device";
/// Module parameters that turn the reset off: a part of the driver's identity in lower case, its module, the parameter,
/// and the values with which it does end the machine (Documentation/watchdog/watchdog-parameters.rst).
const RESET_PARAMETERS: [(&str, &str, &str, &[&str]); 5] = [
    ("software watchdog", "softdog", "soft_noboot", &["0"]),
    ("ipmi", "ipmi_watchdog", "action", &["reset", "power_cycle", "power_off"]),
    ("it87 ", "it87_wdt", "testmode", &["0"]),
    ("s3c2410", "s3c2410_wdt", "soft_noboot", &["0"]),
    ("mpc8xxx", "mpc8xxx_wdt", "reset", &["1", "y", "Y"]),
];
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
    /// It cannot be opened, perhaps because another program feeds it, or it is no watchdog that resets the machine.
    pub fn open(path: &Path, timeout: Duration) -> io::Result<Watchdog> {
        Watchdog::check(path)?;
        Watchdog::open_with(Path::new("/sys"), path, timeout)
    }

    /// Refuses what cannot reset the machine, without opening it.
    pub(crate) fn check(path: &Path) -> io::Result<()> {
        let with_path =
            |error: io::Error| io::Error::new(error.kind(), format!("watchdog {}: {error}", path.display()));
        let metadata = std::fs::metadata(path).map_err(with_path)?;
        let is_device = metadata.file_type().is_char_device();
        if is_device || std::env::var_os(STAND_IN).is_some_and(|value| value == "1") {
            let sys = Path::new("/sys");
            let about =
                if is_device { About::device(sys, numbers(&metadata)).ok() } else { Some(About::stand_in(sys, path)) };
            return about.map_or(Ok(()), |about| about.check_reset(Path::new("/"))).map_err(with_path);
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
        let (magic_close, identity) = match &self.device {
            Device::Kernel(device) => {
                (device.is_option_supported(&OptionFlags::MagicClose).ok(), device.get_driver_identity().ok())
            }
            Device::StandIn(_) => {
                (Some(self.about.has_magic_close().unwrap_or(true)), self.about.attribute("identity"))
            }
        };
        magic_close.or_else(|| self.about.has_magic_close()).unwrap_or(false)
            || identity.is_some_and(|identity| identity.trim_end_matches('\0') == IPMI)
            || self.about.has_no_way_out()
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
    pub fn tick(&mut self, now: Duration, fit: bool) -> io::Result<()> {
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
            let numbers = numbers(&metadata);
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
    // Not all kernels show the options in sysfs.
    if let Device::Kernel(device) = &watchdog.device
        && device.is_option_supported(&OptionFlags::AlarmOnly).unwrap_or(false)
    {
        return Err(io::Error::new(ErrorKind::InvalidInput, ONLY_ALARMS));
    }
    Ok(watchdog)
}

fn numbers(device: &std::fs::Metadata) -> (u64, u64) {
    (stat::major(device.rdev()), stat::minor(device.rdev()))
}

/// The value of a kernel module's parameter. Most watchdog drivers hide theirs from sysfs. Then the last value that the
/// driver has logged counts, as softdog does when it is loaded, or else the configured one.
fn module_parameter(root: &Path, module: &str, name: &str) -> Option<String> {
    if let Ok(value) = std::fs::read_to_string(root.join(format!("sys/module/{module}/parameters/{name}"))) {
        return Some(value.trim().to_owned());
    }
    let last = |file: PathBuf, marker: &str, key: &str| {
        // At its end, /dev/kmsg would wait for the next message.
        let file = OpenOptions::new().read(true).custom_flags(nix::libc::O_NONBLOCK).open(file).ok()?;
        let value = |line: String| {
            let words: Vec<&str> = line.split('#').next()?.split([' ', '\t', ';']).collect();
            let value = words.iter().rev().find_map(|word| word.strip_prefix(key)?.strip_prefix('='))?;
            (marker.is_empty() || words.contains(&marker)).then(|| value.trim_matches('"').to_owned())
        };
        BufReader::new(file).lines().map_while(Result::ok).filter_map(value).last()
    };
    let configured = || {
        let folders = ["lib", "run", "etc"].map(|top| std::fs::read_dir(root.join(top).join("modprobe.d")));
        // A file replaces one with its name in an earlier directory (modprobe.d(5)).
        let files: BTreeMap<_, _> =
            folders.into_iter().flatten().flatten().flatten().map(|file| (file.file_name(), file.path())).collect();
        let files = files.into_values().filter(|file| file.extension().is_some_and(|it| it == "conf"));
        files.rev().find_map(|file| last(file, module, name))
    };
    last(root.join("dev/kmsg"), &format!("{module}:"), name)
        .or_else(|| last(root.join("proc/cmdline"), "", &format!("{module}.{name}")))
        .or_else(configured)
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

    /// Fails if its expiry is known to reset nothing. `root` is the root of the file system.
    fn check_reset(&self, root: &Path) -> io::Result<()> {
        if self.has_option(ALARM_ONLY) == Some(true) {
            return Err(io::Error::new(ErrorKind::InvalidInput, ONLY_ALARMS));
        }
        let identity = self.attribute("identity").map(|text| text.to_lowercase());
        for (driver, module, name, resetting) in RESET_PARAMETERS {
            // A device without an identity may belong to any driver that is loaded.
            let is_loaded = || root.join("sys/module").join(module).exists();
            if identity.as_ref().map_or_else(is_loaded, |identity| identity.contains(driver))
                && let Some(value) = module_parameter(root, module, name).filter(|it| !resetting.contains(&&**it))
            {
                let text = format!("{module} has {name}={value}, so it resets nothing: load the driver without that");
                return Err(io::Error::new(ErrorKind::InvalidInput, text));
            }
        }
        Ok(())
    }

    fn has_magic_close(&self) -> Option<bool> {
        self.has_option(MAGIC_CLOSE)
    }

    fn has_option(&self, flag: u32) -> Option<bool> {
        let options = u32::from_str_radix(self.attribute("options")?.trim_start_matches("0x"), 16).ok()?;
        Some(options & flag != 0)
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
            dog.tick(Duration::from_millis(tenth * 100), true).unwrap();
        }
        assert_eq!(written(), ".....", "once a second");
        dog.tick(seconds(5), false).unwrap();
        dog.tick(seconds(6), true).unwrap();
        assert_eq!(written(), "......", "nothing from a node that is not fit");
        dog.close().unwrap();
        assert_eq!(written(), "......V");
        let mut dog = Watchdog::open_with(Path::new("/sys"), file.path(), seconds(5)).unwrap();
        dog.tick(seconds(0), true).unwrap();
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
        assert!(relied_on(&[("identity", "IPMI\0\0"), ("options", "0x0")]), "Magic Close that is not reported");
        assert!(!relied_on(&[("identity", "iTCO_wdt"), ("options", "0x0")]), "another driver without options");
    }

    #[test]
    fn a_device_that_resets_nothing_is_refused() {
        let resets = |about: &[(&str, &str)], files: &[(&str, &str)]| {
            let root = tempfile::tempdir().unwrap();
            for (name, text) in files {
                std::fs::create_dir_all(root.path().join(name).parent().unwrap()).unwrap();
                std::fs::write(root.path().join(name), text).unwrap();
            }
            About::stand_in(root.path(), &described(root.path(), about)).check_reset(root.path()).is_ok()
        };
        assert!(resets(&[("options", "0x8180")], &[]));
        assert!(!resets(&[("options", "0x8580"), ("nowayout", "1")], &[]));
        let action = "sys/module/ipmi_watchdog/parameters/action";
        assert!(resets(&[], &[(action, "power_cycle\n")]) && !resets(&[], &[(action, "none\n")]));
        let softdog = [("identity", "Software Watchdog")];
        let logged = |value| format!("6,1,2,-;softdog: initialized. soft_noboot={value} soft_margin=60 sec\n");
        let configured = ("etc/modprobe.d/dog.conf", "options softdog soft_noboot=1\n");
        for file in [configured, ("proc/cmdline", "ro softdog.soft_noboot=1\n"), ("dev/kmsg", &logged(1))] {
            assert!(!resets(&softdog, &[file]), "{file:?}");
            assert!(resets(&[("identity", "iTCO_wdt")], &[file]), "another driver");
        }
        assert!(resets(&softdog, &[configured, ("dev/kmsg", &(logged(1) + &logged(0)))]), "loaded anew");
        assert!(resets(&softdog, &[(configured.0, "# options softdog soft_noboot=1\n")]));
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
        dog.tick(Duration::ZERO, true).unwrap();
        assert_eq!(open().err().unwrap().kind(), ErrorKind::ResourceBusy);
        dog.close().unwrap();
        assert_eq!(launched.load(Ordering::Relaxed), 1, "the node has left");
        drop(kept());
        assert_eq!(launched.load(Ordering::Relaxed), 2, "the node could not start");
        let mut dog = kept();
        dog.tick(Duration::ZERO, true).unwrap();
        drop(dog);
        assert_eq!(launched.load(Ordering::Relaxed), 2, "the node has ended otherwise");
        assert_eq!(std::fs::read_to_string(&device).unwrap(), "..");
        assert!(open().unwrap().close().unwrap_err().to_string().contains("nowayout"));
    }
}
