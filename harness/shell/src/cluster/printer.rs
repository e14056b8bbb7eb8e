//! Writes log lines to standard output or elsewhere by a thread of its own, so that a node does not wait for a stopped
//! terminal or a pipe that nobody reads.

use harness_drive::priority;
use harness_drive::threads::{self, Job};
use std::io::{self, Write};
use std::sync::mpsc::{self, Receiver, SyncSender, TrySendError};
use std::time::Duration;

/// The maximum number of lines that wait.
const WAITING: usize = 4096;
/// How long to wait for the last lines when the program ends.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) struct Printer {
    lines: Option<SyncSender<String>>,
    /// How many lines were dropped since the last one that was accepted.
    lost: usize,
    ended: Receiver<()>,
    /// The thread's work, until a thread can be spawned. Lines are queued meanwhile.
    unstarted: Option<Job>,
}

impl Printer {
    /// Starts a printer for standard output.
    pub(crate) fn start() -> Printer {
        Printer::to(io::stdout())
    }

    /// Starts a printer for another output that may block.
    pub(crate) fn to(mut out: impl Write + Send + 'static) -> Printer {
        let (lines, waiting) = mpsc::sync_channel::<String>(WAITING);
        let (end, ended) = mpsc::channel();
        let job = Box::new(move || {
            priority::ordinary();
            for line in waiting {
                // It is no reason to end the node if nobody reads.
                let _ = out.write_all(line.as_bytes()).and_then(|()| out.flush());
            }
            drop(end);
        });
        Printer { lines: Some(lines), lost: 0, ended, unstarted: threads::try_spawn("log", job).err() }
    }

    /// Prints a line. If too many wait, the line is dropped and counted.
    pub(crate) fn print(&mut self, line: &str) {
        self.unstarted = self.unstarted.take().and_then(|job| threads::try_spawn("log", job).err());
        let Some(lines) = &self.lines else { return };
        let text = match self.lost {
            0 => format!("{line}\n"),
            lost => format!("({lost} lines are missing here: the output was blocked)\n{line}\n"),
        };
        match lines.try_send(text) {
            Ok(()) => self.lost = 0,
            Err(TrySendError::Full(_) | TrySendError::Disconnected(_)) => self.lost += 1,
        }
    }
}

impl Drop for Printer {
    fn drop(&mut self) {
        self.lines = None;
        self.unstarted.take().into_iter().for_each(|job| job());
        // Waits for the end of the thread.
        let _ = self.ended.recv_timeout(FLUSH_TIMEOUT);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::{Arc, Mutex};
    use std::thread;

    /// Blocks until its gate is opened.
    struct Slow(Receiver<()>, Arc<Mutex<String>>);

    impl Write for Slow {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            // An error means that the gate is open for good.
            let _ = self.0.recv();
            self.1.lock().unwrap().push_str(std::str::from_utf8(bytes).unwrap());
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_stalled_reader_does_not_block_and_drops_are_reported() {
        let (open, gate) = mpsc::channel();
        let text = Arc::new(Mutex::new(String::new()));
        let mut printer = Printer::to(Slow(gate, text.clone()));
        for number in 0..WAITING + 10 {
            printer.print(&number.to_string());
        }
        drop(open);
        let last_accepted = format!("\n{}\n", WAITING - 1);
        while !text.lock().unwrap().contains(&last_accepted) {
            thread::sleep(Duration::from_millis(1));
        }
        printer.print("last");
        drop(printer);
        let text = text.lock().unwrap();
        assert!(text.starts_with("0\n1\n2\n"), "{text}");
        assert!(text.ends_with("lines are missing here: the output was blocked)\nlast\n"), "{text}");
    }
}
