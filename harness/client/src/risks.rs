//! The warnings about choices that give up a guarantee, and about nodes that cannot be fenced.

use crate::NodeClient;
use crate::clock::local_now;
use crate::history::History;
use cib_core::xml::Document;
use harness_node::risks::{Risks, unsafe_votes};
use policy_core::Options;

/// The risks of a CIB at this time, with those in the `corosync.conf` of a running node.
pub fn of(cib: &Document, live: Option<&NodeClient>) -> Risks {
    let now = local_now();
    with_votes(
        Risks::of(cib, &Options { clock: now.epoch_seconds(), utc_offset: now.offset(), ..Options::default() }),
        live,
    )
}

/// Adds the risks in the `corosync.conf` of a running node.
pub fn with_votes(mut risks: Risks, live: Option<&NodeClient>) -> Risks {
    let conf = live.and_then(|live| History { live: Some(live.clone()), ..History::default() }.corosync_conf());
    risks.choices.extend(conf.as_deref().and_then(unsafe_votes));
    risks
}
