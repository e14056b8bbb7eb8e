//! Remote reads of another node's records: its journal, scheduler inputs and configuration.
//!
//! A node reads no files itself: it asks its driver ([`Services::poll`]), which answers by [`Services::give_record`].
//! Questions and answers go through the ring in small parts, one at a time for each caller, so a report costs the
//! cluster no more than a few changes do.

use crate::wire::{Finding, Inquiry, Message};
use crate::{RecordPart, RecordQuestion, Services, upgrade};
use std::collections::VecDeque;
use std::time::Duration;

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
    pub(crate) wanted: VecDeque<Wanted>,
    pub(crate) found: VecDeque<(u64, Result<RecordPart, String>)>,
}

impl Services {
    /// Asks another node. [`Services::poll`] gives the answer with this number; if the node goes away, there is none.
    ///
    /// # Errors
    /// The node cannot answer; the text says why.
    pub fn ask_record(
        &mut self,
        now: Duration,
        number: u64,
        node: &str,
        question: RecordQuestion,
    ) -> Result<(), String> {
        let status = self.upgrade();
        let Some(release) = status.nodes.iter().find(|release| release.name.eq_ignore_ascii_case(node)) else {
            return Err(format!("there is no node '{node}'"));
        };
        let cannot = status.lacks(RECORDS).into_iter().find_map(|lack| match lack {
            upgrade::Waits::Absent { node } if node == release.name => Some(format!("{node} is not connected")),
            upgrade::Waits::Upgrade { node } if node == release.name && release.is_pacemaker() => {
                Some(format!("{node} runs Pacemaker, which cannot send its history"))
            }
            upgrade::Waits::Upgrade { node } if node == release.name => {
                let runs = release.release.as_deref().unwrap_or("0.1.0");
                Some(format!("{node} runs Metronome {runs}, which cannot send its history"))
            }
            _ => None,
        });
        if let Some(cannot) = cannot {
            return Err(cannot);
        }
        let number = (self.config.life, number);
        self.send_message(&Message::Inquiry(Inquiry { to: release.id, number, question }));
        self.pump(now);
        Ok(())
    }

    /// Answers a question of another node; an error says why it cannot be answered.
    pub fn give_record(&mut self, now: Duration, wanted: &Wanted, found: Result<RecordPart, String>) {
        self.send_message(&Message::Finding(Finding { to: wanted.from, number: wanted.number, found }));
        self.pump(now);
    }

    pub(crate) fn receive_record_request(&mut self, from: u32, inquiry: Inquiry) {
        let Inquiry { to, number, question } = inquiry;
        if to != self.config.id {
            return;
        }
        if self.records.wanted.len() >= MAX_PENDING {
            let found = Err("it is busy with other requests: try again".to_owned());
            return self.send_message(&Message::Finding(Finding { to: from, number, found }));
        }
        self.records.wanted.push_back(Wanted { question, from, number });
    }

    pub(crate) fn receive_record_response(&mut self, finding: Finding) {
        // Request numbers start over with each incarnation, so a late response must not match a new request.
        if finding.to == self.config.id && finding.number.0 == self.config.life {
            self.records.found.push_back((finding.number.1, finding.found));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Node, NodeConfig, Stored};

    #[test]
    fn parts_are_bytes_between_nodes_and_text_for_tools() {
        let part = RecordPart::new(vec![0, 0xaf, 9], true, Some(3));
        let text = serde_json::to_string(&part).unwrap();
        assert_eq!(text, r#"{"content":"00af09","packed":true,"next":3}"#);
        assert_eq!(serde_json::from_str::<RecordPart>(&text).unwrap(), part);
        assert!(serde_json::from_str::<RecordPart>(&text.replace("09", "9")).is_err());
        let bytes = postcard::to_allocvec(&part).unwrap();
        assert_eq!((bytes.len(), postcard::from_bytes::<RecordPart>(&bytes).unwrap()), (7, part));
    }

    #[test]
    fn nodes_answer_what_is_asked_of_them() {
        let conf = "totem {\n version: 2\n transport: udpu\n\
            }\nquorum {\n provider: corosync_votequorum\n\
            }\nnodelist {\n node {\n  ring0_addr: 10.0.0.1\n  nodeid: 1\n  name: n1\n }\n node {\n  ring0_addr: \
            10.0.0.2\n  nodeid: 2\n  name: n2\n }\n\
            }\n";
        let config = NodeConfig::new("n1", &["10.0.0.1".parse().unwrap()], conf, Duration::ZERO).unwrap();
        let mut node = Node::new(config, Stored::default(), Duration::ZERO).unwrap().services;
        // A node that has not introduced itself is away, or runs a release that does not know such questions.
        let ask =
            |node: &mut Services, name: &str| node.ask_record(Duration::ZERO, 5, name, RecordQuestion::new("events"));
        assert_eq!(ask(&mut node, "n2"), Err("n2 is not connected".to_owned()));
        assert_eq!(ask(&mut node, "n3"), Err("there is no node 'n3'".to_owned()));
        let inquiry = |to| Inquiry { to, number: (9, 7), question: RecordQuestion::new("events") };
        node.receive_record_request(2, inquiry(2));
        assert!(node.records.wanted.pop_front().is_none(), "another node was asked");
        (0..=MAX_PENDING).for_each(|_| node.receive_record_request(2, inquiry(1)));
        let wanted: Vec<Wanted> = std::iter::from_fn(|| node.records.wanted.pop_front()).collect();
        assert_eq!((wanted.len(), wanted[0].from, wanted[0].number), (MAX_PENDING, 2, (9, 7)));
        let incarnation = node.config.life;
        for (to, incarnation) in [(2, incarnation), (1, incarnation + 1), (1, incarnation)] {
            node.receive_record_response(Finding { to, number: (incarnation, 5), found: Err("no".to_owned()) });
        }
        assert_eq!(node.records.found.pop_front(), Some((5, Err("no".to_owned()))));
        assert_eq!(node.records.found.pop_front(), None, "one was another's, one of an earlier incarnation");
    }
}
