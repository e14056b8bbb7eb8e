//! A node's watchdog device, opened, fed and closed as its [`Feeder`] says.

use crate::watchdog::Watchdog;
use harness_node::feeder::{Action, Feeder};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

type Open = Box<dyn Fn() -> io::Result<Watchdog>>;

/// The watchdog of a node.
pub struct Feeding {
    device: Option<Watchdog>,
    open: Open,
    feeder: Feeder,
    /// Its path and timeout, if its timer runs on when it is closed.
    pub(super) armed: Option<(PathBuf, Duration)>,
    failing: bool,
}

impl Feeding {
    /// Opens the device at `path` with `open`, unless the `record` says that an earlier process has left it running.
    ///
    /// # Errors
    /// Those of `open`.
    pub fn new(path: &Path, record: &super::Record, open: Open) -> io::Result<Feeding> {
        if let Some(timeout) = record.running_watchdog(path) {
            Watchdog::check(path)?;
            let armed = Some((path.to_owned(), timeout));
            return Ok(Feeding { device: None, open, feeder: Feeder::new(timeout), armed, failing: false });
        }
        let mut device = open()?;
        if !record.is_complete() {
            // The timer may have been running. Once it was fed, a start that fails does not stop it.
            device.feed()?;
        }
        let armed = device.outlives_node().then(|| (path.to_owned(), device.timeout()));
        Ok(Feeding { feeder: Feeder::new(device.timeout()), device: Some(device), open, armed, failing: false })
    }

    /// The device, if it is open.
    pub fn device(&self) -> Option<&Watchdog> {
        self.device.as_ref()
    }

    /// The watchdog's timeout, if other nodes can [rely](Watchdog::outlives_node) on it.
    pub fn reliable_timeout(&self) -> Option<Duration> {
        self.armed.as_ref().map(|(_, timeout)| *timeout)
    }

    pub(crate) fn due(&self) -> Duration {
        self.feeder.poll_timeout()
    }

    /// As [`Feeder::handle_timeout`]. Returns the first of a series of errors.
    pub(crate) fn tick(&mut self, now: Duration, ring_iterations: u64, until: Duration) -> Option<io::Error> {
        let (action, mut first_error) = (self.feeder.handle_timeout(now, ring_iterations, until)?, None);
        if action != Action::Abandon {
            let error = self.take().and_then(|device| self.device.insert(device).feed()).err();
            let was_failing = std::mem::replace(&mut self.failing, error.is_some());
            first_error = error.filter(|_| !was_failing);
        }
        // Closing would stop the timer of any other device.
        if action != Action::Feed && self.armed.is_some() {
            self.abandon();
        }
        first_error
    }

    pub(super) fn abandon(&mut self) {
        self.device.take().into_iter().for_each(Watchdog::abandon);
    }

    pub(super) fn disarm(mut self) -> io::Result<()> {
        self.take()?.close()
    }

    fn take(&mut self) -> io::Result<Watchdog> {
        self.device.take().map_or_else(&self.open, Ok)
    }
}
