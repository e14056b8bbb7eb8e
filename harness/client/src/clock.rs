//! The clock of a command: the system's, or the virtual one if it runs against a simulated node.

use cib_core::rules::DateTime;
use harness_drive::calendar::utc_offset;
use harness_drive::control::socket_path;
use std::io::{self, Read, Write};
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// Set for a command in a simulation, to the seconds since 1970 at its start.
pub const VARIABLE: &str = "METRONOME_SIMULATED_TIME";
/// The prefix of the request by which such a command advances virtual time by a number of milliseconds.
pub const SLEEP: &str = "sleep ";

/// The seconds since 1970, if this command runs in a simulation.
pub fn calendar() -> Option<i64> {
    std::env::var(VARIABLE).ok()?.parse().ok()
}

/// Measures the time of a wait.
#[derive(Debug)]
pub struct Timer {
    /// `None` in a simulation, where only sleep counts.
    began: Option<Instant>,
    slept: Duration,
}

impl Timer {
    /// Begins now.
    pub fn start() -> Timer {
        Timer { began: calendar().is_none().then(Instant::now), slept: Duration::ZERO }
    }

    /// The time since its start.
    pub fn elapsed(&self) -> Duration {
        self.began.map_or(self.slept, |began| began.elapsed())
    }

    /// Lets time pass.
    pub fn sleep(&mut self, time: Duration) {
        self.slept += time;
        if self.began.is_some() || sleep_in_simulation(time).is_err() {
            std::thread::sleep(time);
        }
    }
}

fn sleep_in_simulation(time: Duration) -> io::Result<()> {
    let mut stream = UnixStream::connect(socket_path())?;
    stream.write_all(format!("{SLEEP}{}\n", time.as_millis()).as_bytes())?;
    stream.read_exact(&mut [0])
}

/// The current local time.
pub fn local_now() -> DateTime {
    let seconds = match SystemTime::now().duration_since(UNIX_EPOCH) {
        Ok(since) => i64::try_from(since.as_secs()).unwrap_or(i64::MAX),
        Err(before) => -i64::try_from(before.duration().as_secs()).unwrap_or(i64::MAX),
    };
    let seconds = calendar().unwrap_or(seconds);
    DateTime::from_epoch(seconds, utc_offset(seconds))
}
