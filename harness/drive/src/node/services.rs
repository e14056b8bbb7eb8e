//! Handles what the ring's services tell the driver: lines for the log, and requests to stop or to read the
//! configuration again.

use super::trace_events::{self, About};
use super::{DriveError, Driver};
use harness_node::timeline::Kind;
use totem_core::control::ControlOutput;
use totem_core::member;
use totem_core::quorum::{Level, LogLine};
use totem_core::ring::Notice;

impl Driver<'_> {
    pub(super) fn handle_member_output(&mut self, output: member::Output) {
        match output {
            member::Output::Log(line) => self.log_ring(line),
            member::Output::Notice(notice) => self.log_ring(line_of(&notice)),
            member::Output::Control(control) => self.handle_control_output(control),
            _ => {}
        }
    }

    fn handle_control_output(&mut self, output: ControlOutput) {
        match output {
            ControlOutput::Killed { by, reason } => {
                self.note(Kind::Fault, format!("killed by node {by}: {reason}"));
                self.end = Some(Err(DriveError::Ended { code: 1 }));
            }
            ControlOutput::Stop => {
                let now = self.clock.now();
                self.note_leaving();
                self.node.shutdown(now);
            }
            ControlOutput::Reload { .. } => self.reload(),
            ControlOutput::Log(line) => self.log_ring(line),
            _ => {}
        }
    }

    /// Logs a line of the ring and its services, with its priority.
    pub(super) fn log_ring(&mut self, line: LogLine) {
        self.record(|recorder, moment| recorder.ring(moment, &line));
        match &mut self.beside.ring_log {
            Some(log) => {
                trace_events::ring(self.node.name(), &line);
                log(&line);
            }
            None => self.tell(kind_of(line.level), line.to_string(), About::default()),
        }
    }
}

/// The kind of a line of the ring in the node's own log. Errors and warnings are shown in every log.
pub fn kind_of(level: Level) -> Kind {
    match level {
        Level::Critical | Level::Error => Kind::Fault,
        Level::Warning => Kind::Ring,
        Level::Notice | Level::Info | Level::Debug => Kind::Detail,
    }
}

/// The log line for a notice of the ring.
pub fn line_of(notice: &Notice) -> LogLine {
    let level = match notice {
        Notice::Gather(_) | Notice::Recovery | Notice::Leave(_) => Level::Debug,
        Notice::FailedToReceive | Notice::FragmentMismatch { .. } => Level::Error,
        Notice::CannotForm => Level::Warning,
        _ => Level::Notice,
    };
    LogLine { level, subsystem: "TOTEM", text: notice.to_string() }
}
