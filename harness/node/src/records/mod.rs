//! Remote reads of another node's records: its journal, scheduler inputs and configuration.
//!
//! A node reads no files itself: it asks its driver ([`poll`](crate::Services::poll)), which answers by
//! [`give_record`](crate::Services::give_record).
//! Questions and answers go through the ring in small parts, one at a time for each caller, so a report costs the
//! cluster no more than a few changes do.

use crate::wire::{Finding, Inquiry};
use crate::{RecordPart, RecordQuestion, upgrade};
use policy_core::coordinator::controller::NodeId;
use std::collections::VecDeque;

/// The feature of nodes that answer such questions, as in [`NodeConfig::features`](crate::NodeConfig::features).
pub const RECORDS: &str = "records";

/// The largest size of one part, in bytes.
pub const LARGEST_PART: usize = 48 * 1024;

/// The maximum number of questions that may wait for the driver; further ones are refused.
const MAX_PENDING: usize = 64;

/// A read request from another node, for the driver to answer.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Wanted {
    /// The request.
    pub question: RecordQuestion,
    from: u32,
    number: (u32, u64),
}

/// Pending requests and responses.
#[derive(Clone, Debug, Default)]
pub(crate) struct Records {
    wanted: VecDeque<Wanted>,
    found: VecDeque<(u64, Result<RecordPart, String>)>,
}

impl Wanted {
    pub(crate) fn answer(&self, found: Result<RecordPart, String>) -> Finding {
        Finding { to: self.from, number: self.number, found }
    }
}

/// The message that asks a node, or the reason why that node cannot answer.
pub(crate) fn inquiry(
    status: &upgrade::Status,
    node: &str,
    number: (u32, u64),
    question: RecordQuestion,
) -> Result<Inquiry, String> {
    let Some(release) = status.nodes.iter().find(|release| release.name.eq_ignore_ascii_case(node)) else {
        return Err(format!("there is no node '{node}'"));
    };
    let cannot = status.lacks(RECORDS).into_iter().find_map(|lack| match lack {
        upgrade::Waits::Absent { node } if node == release.name => Some(format!("{node} is not connected")),
        upgrade::Waits::Upgrade { node } if node == release.name && release.is_pacemaker() => {
            Some(format!("{node} runs Pacemaker, which cannot send its history"))
        }
        upgrade::Waits::Upgrade { node } if node == release.name => Some(match &release.release {
            Some(runs) => format!("{node} runs Metronome {runs}, which cannot send its history"),
            None => format!("{node} has not joined yet"),
        }),
        _ => None,
    });

    cannot.map_or(Ok(Inquiry { to: release.id, number, question }), Err)
}

impl Records {
    /// Keeps a question to the node `me` for the driver. Returns a refusal if too many are waiting.
    pub(crate) fn handle_inquiry(&mut self, me: NodeId, from: NodeId, inquiry: Inquiry) -> Option<Finding> {
        debug_assert!(self.wanted.len() <= MAX_PENDING);
        let Inquiry { to, number, question } = inquiry;
        if to != me {
            return None;
        }
        let wanted = Wanted { question, from, number };
        if self.wanted.len() >= MAX_PENDING {
            return Some(wanted.answer(Err("it is busy with other requests: try again".to_owned())));
        }
        self.wanted.push_back(wanted);
        None
    }

    pub(crate) fn handle_finding(&mut self, me: NodeId, incarnation: u32, finding: Finding) {
        // Request numbers start over with each incarnation, so a late response must not match a new request.
        if finding.to == me && finding.number.0 == incarnation {
            self.found.push_back((finding.number.1, finding.found));
        }
    }

    pub(crate) fn poll_wanted(&mut self) -> Option<Wanted> {
        self.wanted.pop_front()
    }

    /// The next answer of another node, with the number of its question.
    pub(crate) fn poll_found(&mut self) -> Option<(u64, Result<RecordPart, String>)> {
        self.found.pop_front()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Fixture;

    #[test]
    fn parts_are_bytes_between_nodes_and_text_for_tools() {
        let part = RecordPart::new(vec![0, 0xaf, 9], true, Some(3));
        let text = serde_json::to_string(&part).unwrap();
        assert_eq!(text, r#"{"content":"00af09","packed":true,"next":3}"#);
        assert_eq!(serde_json::from_str::<RecordPart>(&text).unwrap(), part);
        assert!(serde_json::from_str::<RecordPart>(&text.replace("09", "9")).is_err());
        let bytes = postcard::to_vec(&part).unwrap();
        assert_eq!((bytes.len(), postcard::from_bytes::<RecordPart>(&bytes).unwrap()), (7, part));
    }

    #[test]
    fn nodes_answer_what_is_asked_of_them() {
        let (node, mut records) = (Fixture::new(2, ""), Records::default());
        let status = node.releases.status(node.membership.names(), &[1], true);
        let ask = |name: &str| inquiry(&status, name, (1, 5), RecordQuestion::new("events"));
        assert_eq!(ask("n2"), Err("n2 is not connected".to_owned()));
        assert_eq!(ask("n3"), Err("there is no node 'n3'".to_owned()));
        let inquiry = |to| Inquiry { to, number: (9, 7), question: RecordQuestion::new("events") };
        records.handle_inquiry(1, 2, inquiry(2));
        assert!(records.poll_wanted().is_none(), "another node was asked");
        assert_eq!((0..=MAX_PENDING).filter_map(|_| records.handle_inquiry(1, 2, inquiry(1))).count(), 1, "refused");
        let wanted: Vec<Wanted> = std::iter::from_fn(|| records.poll_wanted()).collect();
        assert_eq!((wanted.len(), wanted[0].from, wanted[0].number), (MAX_PENDING, 2, (9, 7)));
        let incarnation = 3;
        for (to, incarnation) in [(2, incarnation), (1, incarnation + 1), (1, incarnation)] {
            records.handle_finding(1, 3, Finding { to, number: (incarnation, 5), found: Err("no".to_owned()) });
        }
        assert_eq!(records.poll_found(), Some((5, Err("no".to_owned()))));
        assert_eq!(records.poll_found(), None, "one was another's, one of an earlier incarnation");
    }
}
