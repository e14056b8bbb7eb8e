//! Messages that travel as a piece of the transfer with the serial 0, which no transfer has. [SV-17.3]
//!
//! A member ignores unknown kinds, and bytes behind the fields that it knows.

use super::codec::{Wire, wire};
use super::message::Message;
use super::replica::Record;
use super::screening::Details;
use super::space::SpaceReport;
use super::{Check, Position, Report, Services};
use crate::ring::Guarantee;
use crate::wire::NodeId;
use bytes::Bytes;
use std::time::Duration;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Extension {
    /// Precedes the `Hello` with this serial.
    Details {
        serial: u64,
        details: Details,
    },
    /// All members report on their states as they are here, unless a check with this number was made already.
    Check {
        number: u64,
    },
    Report {
        state: String,
        check: Check,
        report: Box<Report>,
    },
    /// The sender has not registered this state, and asks a member for its snapshot.
    NeedSnapshot {
        state: String,
        from: NodeId,
    },
    /// A part of the snapshot that includes the commands up to `at`.
    Snapshot {
        state: String,
        at: Position,
        offset: u64,
        part: Bytes,
        last: bool,
    },
    /// Whether the sender is behind with applying commands.
    Behind {
        behind: bool,
    },
    /// The newest format of typed values that the sender reads. Members of 0.6.0 hold back snapshots in format 2 until
    /// all have announced it.
    Formats {
        typed: u8,
    },
    /// The sender has stored the activation of this view.
    Durable,
    /// The changes up to each position were applied at least this long ago.
    Ages {
        ages: Vec<(Position, Duration)>,
    },
    /// The sender's request timeout.
    Timeout {
        patience: Duration,
    },
    /// The state of the sender's volume.
    Space {
        report: Box<SpaceReport>,
    },
}

wire!(enum Extension, "extension" {
    0 = Details { serial, details },
    1 = Check { number },
    2 = Report { state, check, report },
    3 = NeedSnapshot { state, from },
    4 = Snapshot { state, at, offset, part, last },
    5 = Behind { behind },
    6 = Formats { typed },
    7 = Durable,
    8 = Ages { ages },
    10 = Timeout { patience },
    12 = Space { report },
});

impl Services {
    pub(super) fn send_extension(&mut self, extension: &Extension) {
        let records = vec![Record::Part { part: extension.encoded().into() }];
        self.view.send(&Message::Piece { serial: 0, number: 0, records, digest: None }, Guarantee::Safe);
    }

    pub(super) fn on_extension(&mut self, from: NodeId, mut records: Vec<Record>) {
        let Some(Record::Part { mut part }) = records.pop() else { return };
        let Ok(extension) = Extension::take(&mut part) else { return };
        match extension {
            Extension::Details { serial, details } => self.hello_state.note_details(from, serial, details),
            Extension::Space { report } => self.on_space(from, *report),
            _ if self.view.agreement().is_none() => {}
            Extension::Check { number } => self.on_check(number),
            Extension::Report { state, check, report } => self.on_report(from, state, check, *report),
            Extension::NeedSnapshot { state, from } => self.on_snapshot_needed(state, from),
            Extension::Snapshot { state, at, offset, part, last } => {
                self.on_snapshot_part(from, (state, at), offset, &part, last);
            }
            Extension::Behind { behind } => self.on_behind(from, behind),
            Extension::Durable => self.on_durable(from),
            Extension::Formats { .. } => {}
            Extension::Timeout { patience } => self.retention.note_timeout(patience),
            Extension::Ages { ages } => self.on_ages(from, ages),
        }
    }
}
