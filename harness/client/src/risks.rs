//! The warnings about choices that give up a guarantee, and about nodes that cannot be fenced.

use crate::NodeClient;
use crate::clock::local_now;
use crate::history::History;
use cib_core::xml::Document;
use harness_drive::control::{Question, Reply};
use harness_node::risks::Risks;
use policy_core::Options;
use policy_core::scheduler::choices::BESIDE_PACEMAKER;

/// The risks of a CIB at this time, with those of a running node.
pub fn of(cib: &Document, live: Option<&NodeClient>) -> Risks {
    let now = local_now();
    with_live(
        Risks::of(cib, &Options { clock: now.epoch_seconds(), utc_offset: now.offset(), ..Options::default() }),
        live,
    )
}

/// Adds the risks that only a running node knows: its `corosync.conf`, and whether it runs beside Pacemaker.
pub fn with_live(mut risks: Risks, live: Option<&NodeClient>) -> Risks {
    let Some(live) = live else { return risks };
    History { live: Some(live.clone()), ..History::default() }.corosync_conf().inspect(|conf| risks.add_votes(conf));
    if matches!(live.inquire(Question::Upgrade), Ok(Reply::Upgrade(status)) if status.in_use == 0) {
        risks.choices.push(BESIDE_PACEMAKER.by("Pacemaker's protocol".to_owned()));
    }
    risks
}
