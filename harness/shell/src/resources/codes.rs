//! Numbers and names of results, for `crm_error` [TR-3.1, TR-15].

use crate::texts::error_text;
use cib_core::cib::{Code, exit_text};
use nix::errno::Errno;

/// The name of a code, if it has one, and its meaning.
pub(super) struct Described {
    pub(super) name: Option<String>,
    pub(super) text: String,
}

/// Kinds of numbers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Numbers {
    /// Exit codes of the tools.
    Exit,
    /// Pacemaker's internal result codes.
    Internal,
    /// Results in messages of older releases.
    Legacy,
}

/// Internal codes that this project never returns.
const OTHERS: &[(i32, &str, &str)] = &[
    (-1018, "ipc_unauthorized", "IPC server is blocked by unauthorized process"),
    (-1019, "ipc_unresponsive", "IPC server is unresponsive"),
    (-1020, "ipc_pid_only", "IPC server process is active but not accepting connections"),
    (-1021, "op_unsatisfied", "Not applicable under current conditions"),
    (-1022, "undetermined", "Result undetermined"),
    (-1023, "before_range", "Result occurs before given range"),
    (-1024, "within_range", "Result occurs within given range"),
    (-1025, "after_range", "Result occurs after given range"),
    (-1028, "underflow", "Value too small to be stored in data type"),
    (-1029, "dot_error", "Error writing dot(1) file"),
    (-1030, "graph_error", "Error writing graph file"),
    (-1031, "invalid_transition", "Cluster simulation produced invalid transition"),
    (-1033, "duplicate_id", "Two or more XML elements have the same ID"),
    (-1034, "disabled", "Disabled"),
    (-1038, "ns_resolution", "Nameserver resolution error"),
    (-1039, "compression", "Compression/decompression error"),
    (-1040, "no_dc", "DC is not yet elected"),
    (-1041, "ipc_more", "More IPC message fragments to send"),
    (-1042, "cs_internal", "Internal corosync error"),
];

/// Names of exit codes; the texts are [`exit_text`]'s.
const EXITS: &[(u8, &str)] = &[
    (0, "OK"),
    (1, "ERROR"),
    (2, "INVALID_PARAM"),
    (3, "UNIMPLEMENT_FEATURE"),
    (4, "INSUFFICIENT_PRIV"),
    (5, "NOT_INSTALLED"),
    (6, "NOT_CONFIGURED"),
    (7, "NOT_RUNNING"),
    (8, "PROMOTED"),
    (9, "FAILED_PROMOTED"),
    (64, "USAGE"),
    (65, "DATAERR"),
    (66, "NOINPUT"),
    (67, "NOUSER"),
    (68, "NOHOST"),
    (69, "UNAVAILABLE"),
    (70, "SOFTWARE"),
    (71, "OSERR"),
    (72, "OSFILE"),
    (73, "CANTCREAT"),
    (74, "IOERR"),
    (75, "TEMPFAIL"),
    (76, "PROTOCOL"),
    (77, "NOPERM"),
    (78, "CONFIG"),
    (100, "FATAL"),
    (101, "PANIC"),
    (102, "DISCONNECT"),
    (103, "OLD"),
    (104, "DIGEST"),
    (105, "NOSUCH"),
    (106, "QUORUM"),
    (107, "UNSAFE"),
    (108, "EXISTS"),
    (109, "MULTIPLE"),
    (110, "EXPIRED"),
    (111, "NOT_YET_IN_EFFECT"),
    (112, "INDETERMINATE"),
    (113, "UNSATISFIED"),
    (114, "NO_DC"),
    (124, "TIMEOUT"),
    (190, "DEGRADED"),
    (191, "DEGRADED_PROMOTED"),
    (193, "NONE"),
];

impl Numbers {
    /// The range that contains all codes with a name, in the order of lists.
    pub(super) fn range(self) -> impl Iterator<Item = i32> {
        let (negative, positive) = match self {
            Numbers::Exit => (0..0, 0..=255),
            Numbers::Internal => (-1043..0, 0..=256),
            Numbers::Legacy => (0..0, 0..=256),
        };
        negative.chain(positive)
    }

    /// Describes a number.
    pub(super) fn describe(self, code: i32) -> Described {
        let known = |name: &str, text: &str| Described { name: Some(name.to_owned()), text: text.to_owned() };
        match self {
            Numbers::Exit => {
                let exit = u8::try_from(code).ok();
                let name = exit.and_then(|code| EXITS.iter().find(|(exit, _)| *exit == code));
                let name = name.map(|(_, name)| format!("CRM_EX_{name}"));
                Described { name, text: exit.map_or("Unknown exit status", exit_text).to_owned() }
            }
            Numbers::Internal if code == 0 => known("pcmk_rc_ok", "OK"),
            Numbers::Internal if code < 0 => {
                let own =
                    Code::ALL.iter().find(|known| known.internal() == code).map(|code| (code.name(), code.text()));
                let other = OTHERS.iter().find(|(other, ..)| *other == code).map(|&(_, name, text)| (name, text));
                match own.or(other) {
                    Some((name, text)) => known(&format!("pcmk_rc_{name}"), text),
                    None => Described { name: None, text: "Error".to_owned() },
                }
            }
            Numbers::Legacy if code == 0 => known("pcmk_ok", "OK"),
            Numbers::Legacy => {
                let code = code.saturating_abs();
                let found = Code::ALL.iter().find(|known| known.legacy() == code);
                match found {
                    // It has a name only as an internal code.
                    Some(found @ Code::SchemaUnchanged) => Described { name: None, text: found.text().to_owned() },
                    Some(Code::Error) => known("pcmk_err_generic", Code::Error.text()),
                    Some(found) => known(&format!("pcmk_err_{}", found.name()), found.text()),
                    None => system(code),
                }
            }
            Numbers::Internal => system(code),
        }
    }
}

/// An error of the operating system, in the C library's words.
fn system(code: i32) -> Described {
    let text = error_text(&std::io::Error::from_raw_os_error(code));
    let name = match Errno::from_raw(code) {
        Errno::UnknownErrno => None,
        // Codes that only the kernel or other systems use have no name.
        _ if matches!(code, 50 | 55 | 59 | 68 | 69 | 73 | 109 | 118 | 119 | 130..=133) => None,
        Errno::EDEADLK => Some("EDEADLOCK".to_owned()),
        errno => Some(format!("{errno:?}")),
    };
    Described { name, text }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_have_names_and_texts() {
        for (numbers, code, name, text) in [
            (Numbers::Exit, 114, Some("CRM_EX_NO_DC"), "DC is not yet elected"),
            (Numbers::Exit, -1, None, "Unknown exit status"),
            (Numbers::Exit, 140, None, "Interrupted by signal"),
            (Numbers::Internal, 0, Some("pcmk_rc_ok"), "OK"),
            (Numbers::Internal, -1013, Some("pcmk_rc_old_data"), "Update was older than existing configuration"),
            (Numbers::Internal, -1040, Some("pcmk_rc_no_dc"), "DC is not yet elected"),
            (Numbers::Internal, -9999, None, "Error"),
            (Numbers::Internal, 6, Some("ENXIO"), "No such device or address"),
            (Numbers::Internal, 11, Some("EAGAIN"), "Resource temporarily unavailable"),
            (Numbers::Internal, 35, Some("EDEADLOCK"), "Resource deadlock avoided"),
            (Numbers::Legacy, 201, Some("pcmk_err_generic"), "Error"),
            (Numbers::Legacy, 211, None, "Schema is already the latest available"),
            (Numbers::Legacy, -6, Some("ENXIO"), "No such device or address"),
        ] {
            let found = numbers.describe(code);
            assert_eq!((found.name.as_deref(), found.text.as_str()), (name, text), "{numbers:?} {code}");
        }
    }

    #[test]
    fn every_internal_code_is_known() {
        assert!((-1043..=-1001).all(|code| Numbers::Internal.describe(code).name.is_some()));
        assert_eq!(
            Numbers::Legacy
                .range()
                .filter(|&code| Numbers::Legacy.describe(code).name.is_some())
                .filter(|&code| code > 200)
                .count(),
            16
        );
    }
}
