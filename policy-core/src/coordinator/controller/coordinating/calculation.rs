//! The request to the scheduler, and its answer ([CT-5.1]).

use crate::scheduler::Switchover;
use crate::scheduler::graph::CompactGraph;

/// At most one request counts: the last, until its graph is accepted or an abort makes it obsolete.
#[derive(Clone, Debug, Default)]
pub(crate) struct Calculation {
    /// The reference of the request that counts.
    expected: Option<u64>,
    /// A graph that waits for its input in the queue, with its reference and the name of the stored input.
    answer: Option<(u64, CompactGraph, String)>,
    /// When the last accepted plan has to be recomputed, even if it was not carried out, in seconds since 1970.
    expires: Option<i64>,
    /// The switchovers that the last accepted plan passes on.
    switchovers: Vec<Switchover>,
}

impl Calculation {
    pub(crate) fn request(&mut self, reference: u64) {
        debug_assert_eq!(self.expected, None, "two requests count");
        debug_assert!(self.answer.as_ref().is_none_or(|(old, ..)| *old < reference), "{reference} is used twice");
        self.expected = Some(reference);
    }

    /// The request no longer counts.
    pub(crate) fn forget(&mut self) {
        self.expected = None;
    }

    pub(crate) fn expects(&self, reference: u64) -> bool {
        self.expected == Some(reference)
    }

    pub(crate) fn is_awaited(&self) -> bool {
        self.expected.is_some()
    }

    /// Keeps a graph if it is the expected one, and returns whether it is.
    pub(crate) fn answer(&mut self, reference: u64, graph: CompactGraph, source: &str) -> bool {
        let is_expected = self.expects(reference);
        if is_expected {
            self.answer = Some((reference, graph, source.to_owned()));
        }
        is_expected
    }

    /// Takes the graph, which may have become obsolete since it came.
    pub(crate) fn take_answer(&mut self) -> Option<(u64, CompactGraph, String)> {
        self.answer.take()
    }

    /// The graph becomes the current plan.
    pub(crate) fn accept(&mut self, reference: u64, graph: &CompactGraph) {
        debug_assert!(self.expects(reference), "the obsolete graph {reference} is accepted");
        self.expected = None;
        self.expires = graph.header.recheck_by;
        self.switchovers.clone_from(&graph.switchovers);
    }

    pub(crate) fn switchovers(&self) -> &[Switchover] {
        &self.switchovers
    }

    pub(crate) fn expires(&self) -> Option<i64> {
        self.expires
    }
}
