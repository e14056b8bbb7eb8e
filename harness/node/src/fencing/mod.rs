//! Stands between the fencer and the rest of a node: gives it its devices, answers administrators, and judges its
//! results.

mod devices;
pub mod feeder;
pub(crate) mod requests;
mod results;
pub mod sbd;
mod target;

use crate::context::Context;
use crate::outbox::Outbox;
use crate::{FencingReply, Reply};
use agents::fencer::Verdict;
use devices::Devices;
use policy_core::coordinator::controller::{FencingOutcome, NodeId};
use results::Remote;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use target::Target;

/// What a node knows about fencing beyond its fencer. Methods that act on the fencer take it as an argument.
#[derive(Clone, Debug, Default)]
pub(crate) struct Fencing {
    devices: Devices,
    /// When this node started.
    started: Duration,
    /// When each node joined the group, to decide whether it has rebooted since it was fenced.
    members: BTreeMap<u32, Target>,
    remotes: BTreeMap<String, Remote>,
    /// When this node last gained quorum. It has not seen what another partition did until then.
    quorate_since: Option<Duration>,
    /// A member has left at some time, so this node may have been cut off.
    saw_departure: bool,
    /// Nodes that were back in the group before their fencing had ended, with the time by which the ring would have
    /// noticed their reset. They stay here until they show that they are alive, or are asked for an operation.
    unconfirmed: BTreeMap<u32, (Duration, FencingOutcome)>,
    /// Answers for this node's transitions, which wait while their targets are unconfirmed.
    deferred: Vec<(u32, Verdict)>,
    /// Results of the operations that administrators ordered.
    replies: VecDeque<(u64, FencingReply)>,
    outbox: Outbox<Output>,
}

/// All but the last two are for the controller.
#[derive(Clone, Debug)]
pub(crate) enum Output {
    /// The target of a result is this member.
    Member(NodeId, String),
    /// A result about the present incarnation of its target.
    Fenced(FencingOutcome),
    /// One about an earlier incarnation.
    FencedBefore(FencingOutcome),
    /// Such a result explains why its target has now left.
    Reset(FencingOutcome),
    /// The transition that has asked for a fencing can continue.
    Answer { token: String, ok: bool, no_device: bool },
    /// An earlier incarnation of this node was switched off.
    Rebooted,
    /// The answer to [`Request::Fence`](crate::Request::Fence).
    Reply(u64, Reply),
}

impl Fencing {
    pub(crate) fn new(started: Duration) -> Self {
        Fencing { started, ..Fencing::default() }
    }

    pub(crate) fn outbox(&mut self) -> &mut Outbox<Output> {
        &mut self.outbox
    }

    /// An operation that this node has asked for has ended. Its token says for whom.
    pub(crate) fn handle_verdict(&mut self, cx: &Context<'_>, verdict: &Verdict) {
        if let Some(number) = requests::number_of(&verdict.token) {
            self.replies.push_back((number, FencingReply::Ended(verdict.result.clone())));
        } else if let Some(number) = crate::request::number_of(&verdict.token) {
            let reply = Reply::Fenced { ok: verdict.result.is_ok(), reason: verdict.result.reason.clone() };
            self.outbox.push(Output::Reply(number, reply));
        } else {
            self.answer_transition(cx, verdict);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Fixture;
    use crate::{Caller, FencingQuestion, RequestError};

    #[test]
    fn an_administrator_sees_the_configured_devices_and_a_stranger_cannot_add_one() {
        let (node, mut fencing) = (Fixture::new(2, "primitive power stonith:fence_x"), Fencing::default());
        let mut fencer = node.fencer.clone();
        let mut ask = |caller, question| fencing.ask(&node.at(0), &mut fencer, (1, &caller), false, question);
        let devices = ask(Caller::default(), FencingQuestion::Devices);
        assert_eq!(devices, Ok(Some(FencingReply::Devices(vec!["power".into()]))));
        let stranger = Caller { user: Some("nobody".into()), groups: Vec::new() };
        let register = FencingQuestion::Register { device: "d".into(), agent: "a".into(), parameters: [].into() };
        assert_eq!(ask(stranger, register), Err(RequestError::Denied));
    }
}
