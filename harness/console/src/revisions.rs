//! Earlier configurations, from the inputs that coordinators keep of their decisions. Each change leads to a decision,
//! unless the next one overtakes it.

use super::change;
use cib_core::xml::{Document, Limits};
use harness_client::NodeClient;
use harness_client::history::{History, Input, Place};
use harness_node::journal::{Entry, Step};
use std::sync::Arc;

/// How many transitions on each side of a change are tried, because the clocks of nodes differ.
const NEAR: usize = 3;

/// The configurations before and after the change that `entries[at]` tells, if both are kept.
pub(super) fn around(entries: &[Arc<Entry>], at: usize, live: NodeClient) -> Option<(Document, Document)> {
    let mut version = entries[at].change.as_ref()?.version.split('.');
    let (admin_epoch, epoch) = (version.next()?, version.next()?.parse::<u64>().ok()?);
    let earlier: Vec<Input> = entries[..at].iter().rev().filter_map(input).take(NEAR).collect();
    let later: Vec<Input> = entries[at..].iter().filter_map(input).take(NEAR).collect();
    let history = History { live: Some(live), ..History::default() };
    let find = |epoch: u64, likely: &[Input], others: &[Input]| {
        let read = |input| Document::parse_with(&history.input(input).ok()?, &Limits::file()).ok();
        // The names of inputs are used again: only the version tells that it is the right one.
        let is_it = |cib: &Document| change::version(cib) == format!("{admin_epoch}.{epoch}");
        likely.iter().chain(others).filter_map(read).find(is_it).map(|cib| change::configuration(&cib))
    };
    Some((find(epoch.checked_sub(1)?, &earlier, &later)?, find(epoch, &later, &earlier)?))
}

/// The input of the decision that an entry tells.
fn input(entry: &Arc<Entry>) -> Option<Input> {
    let name = entry.transition.as_ref().filter(|transition| transition.step == Step::Plan)?.input.clone()?;
    Some(Input { name, time: entry.time, place: Place::Node(entry.node.clone()) })
}
