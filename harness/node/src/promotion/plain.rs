//! Records where plain services run, because any of them may become promotable later.

use super::{MAX_FAILURES, Output, Scores, history, lists};
use crate::context::Context;
use policy_core::copies::List;
use policy_core::scheduler::model::base_name;
use std::collections::BTreeSet;

/// A node has one write under way at a time, so many starts cause few changes of the configuration.
#[derive(Clone, Debug, Default)]
pub(super) struct Runs {
    /// The resources that were seen running since their lists were last compared.
    pub(super) seen: BTreeSet<String>,
    /// The number of the write, and its resources.
    writing: Option<(u64, BTreeSet<String>)>,
    failures: u8,
}

impl Runs {
    pub(super) fn handle_written(&mut self, number: u64, ok: bool) {
        let Some((_, resources)) = self.writing.take_if(|(last, _)| *last == number) else { return };
        self.failures = if ok { 0 } else { self.failures.saturating_add(1) };
        if (1..=MAX_FAILURES).contains(&self.failures) {
            self.seen.extend(resources);
        }
    }
}

impl Scores {
    /// Stores the lists of the plain services that have come here.
    pub(super) fn record_runs(&mut self, cx: &Context<'_>) -> Option<Output> {
        if self.runs.writing.is_some() {
            return None;
        }
        let seen = std::mem::take(&mut self.runs.seen);
        let changed = Vec::from_iter(seen.iter().filter_map(|it| Some((base_name(it), self.new_list(cx, it)?))));
        if changed.is_empty() {
            return None;
        }
        let write = lists::write(changed.iter().map(|(service, list)| (service, list)));
        self.last_write += 1;
        self.runs.writing = Some((self.last_write, seen));
        Some(Output::Record(self.last_write, write))
    }

    /// The list of a resource that still runs here, if that differs from the last one.
    fn new_list(&self, cx: &Context<'_>, resource: &str) -> Option<List> {
        let (me, service) = (self.name(resource).filter(|_| self.copies.contains_key(resource))?, base_name(resource));
        // The other copies of a clone stay while they run.
        let runs = |name: &&String| {
            let mut nodes = cx.group().iter().map(|&id| cx.name_of(id));
            nodes.any(|node| name.starts_with(&lists::prefix(&node)) && history::runs(cx.cib(), &node, service))
        };
        let last = self.lists.get(service);
        let others = last.into_iter().flat_map(|it| &it.names).filter(|it| **it != me).filter(runs);
        let names = others.chain([&me]).cloned().collect();
        Some(List::of_plain(last, names, self.definitions.get(service)?)).filter(|it| Some(it) != last)
    }
}
