//! Deliberate bugs, to test the checkers.

use agents::standard::Exit;
use harness_node::{Done, Work};
use totem_core::member;

/// A bug that is injected to show that a checker finds it. The code of the nodes is not changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Bug {
    /// The scheduler sees each configured `clone-max`, `clone-node-max` and `promoted-max` one too high.
    ExceedLimits,
    /// The last action of each plan is dropped.
    DropAction,
    /// Monitors report that promoted instances have failed.
    InventFailures,
    /// The timers of a node's services are not served.
    IgnoreTimers,
    /// Nodes miss the join offers of Pacemaker nodes.
    IgnoreOffers,
    /// Plans ignore the unfinished actions of earlier transitions.
    IgnoreUnfinished,
    /// Plans are made from a randomly falsified status. The ownership record has to keep rule 3, and the cluster has to
    /// recover; the rules about plans are not checked.
    FalsifyStatus,
    /// Plans are made from a falsified status, with the ownership record switched off.
    FalsifyStatusWithoutRecord,
    /// Disks report changes of the CIB as durable too early, so they are acknowledged too early.
    AcknowledgeEarly,
    /// On node 2, two ordered messages are sometimes swapped.
    OutOfOrder,
    /// Changes of the CIB are sometimes altered on their way to node 2.
    DivergeCopy,
    /// Fence devices report success without cutting the power.
    RecoverUnfenced,
    /// The controller of the node with the highest id is cut off from the others, so each side elects a coordinator.
    Deaf,
    /// Monitors that fail are reported as successful.
    ForgetFailures,
    /// The scheduler sees standby reversed, and no requests to shut down.
    StartAnywhere,
    /// The results of operations are sometimes lost.
    LoseResults,
    /// In every second join round, the node with the highest id counts as joined without having confirmed it.
    HalfJoined,
}

impl Bug {
    /// The bugs that a checker finds without random faults.
    pub const ALL: &[Bug] = &[
        Bug::ExceedLimits,
        Bug::DropAction,
        Bug::InventFailures,
        Bug::IgnoreTimers,
        Bug::IgnoreOffers,
        Bug::IgnoreUnfinished,
    ];

    /// The bugs that each host injects, through its disk or its [`Tampering`](super::tampering::Tampering).
    const PER_HOST: &[Bug] = &[
        Bug::AcknowledgeEarly,
        Bug::OutOfOrder,
        Bug::DivergeCopy,
        Bug::RecoverUnfenced,
        Bug::Deaf,
        Bug::ForgetFailures,
        Bug::StartAnywhere,
        Bug::LoseResults,
        Bug::HalfJoined,
    ];

    /// The bugs that test the ownership record.
    pub(crate) const OF_STATUS: &[Bug] = &[Bug::FalsifyStatus, Bug::FalsifyStatusWithoutRecord];

    fn name_and_rule(self) -> (&'static str, u8) {
        match self {
            Bug::AcknowledgeEarly => ("acknowledge-early", 2),
            Bug::OutOfOrder => ("out-of-order", 1),
            Bug::DivergeCopy => ("diverge-copy", 2),
            Bug::RecoverUnfenced => ("recover-unfenced", 3),
            Bug::Deaf => ("deaf", 4),
            Bug::ForgetFailures => ("forget-failures", 5),
            Bug::StartAnywhere => ("start-anywhere", 6),
            Bug::LoseResults => ("lose-results", 7),
            Bug::HalfJoined => ("half-joined", 8),
            Bug::ExceedLimits => ("exceed-limits", 3),
            Bug::DropAction => ("drop-action", 9),
            Bug::InventFailures => ("invent-failures", 10),
            Bug::IgnoreTimers => ("ignore-timers", 11),
            Bug::IgnoreOffers => ("ignore-offers", 12),
            Bug::IgnoreUnfinished => ("ignore-unfinished", 13),
            Bug::FalsifyStatus => ("falsify-status", 3),
            Bug::FalsifyStatusWithoutRecord => ("falsify-status-without-record", 3),
        }
    }

    /// The name that follows `mutation` in a scenario, and `--mutation`.
    pub fn name(self) -> &'static str {
        self.name_and_rule().0
    }

    /// The names of all bugs.
    #[doc(hidden)]
    pub fn names() -> Vec<&'static str> {
        Self::PER_HOST.iter().chain(Self::ALL).chain(Self::OF_STATUS).map(|bug| bug.name()).collect()
    }

    /// The bug with this name.
    pub fn of_name(name: &str) -> Option<Bug> {
        Self::PER_HOST.iter().chain(Self::ALL).chain(Self::OF_STATUS).copied().find(|bug| bug.name() == name)
    }

    /// The safety invariant whose checker must find this bug.
    pub fn breaks(self) -> u8 {
        self.name_and_rule().1
    }

    pub(crate) fn is_per_host(self) -> bool {
        Self::PER_HOST.contains(&self)
    }

    /// Runs a computation of a node.
    pub(crate) fn perform(bug: Option<Bug>, mut work: Work) -> Done {
        if let (Some(Bug::ExceedLimits), Some((cib, _))) = (bug, work.scheduled()) {
            let is_limit = |name| matches!(name, "clone-max" | "clone-node-max" | "promoted-max");
            let pairs = cib.descendants(cib.root()).filter(|&pair| cib.attr(pair, "name").is_some_and(is_limit));
            for pair in pairs.collect::<Vec<_>>() {
                let limit: u32 = cib.attr(pair, "value").and_then(|value| value.parse().ok()).unwrap_or(1);
                cib.set_attr(pair, "value", &limit.saturating_add(1).to_string());
            }
        }
        if let (Some(Bug::IgnoreUnfinished), Some(actions)) = (bug, work.unfinished_actions()) {
            actions.clear();
        }
        if let (Some(Bug::IgnoreUnfinished), Some((cib, _))) = (bug, work.scheduled()) {
            let pending = cib.descendants(cib.root()).filter(|&entry| cib.attr(entry, "op-status") == Some("-1"));
            // No plan waits for an entry of an unknown member.
            pending.collect::<Vec<_>>().into_iter().for_each(|entry| cib.set_attr(entry, "on_node", "nobody"));
        }
        let mut done = work.perform();
        if let (Some(Bug::DropAction), Some(plan)) = (bug, done.plan()) {
            plan.graph.steps.pop();
        }
        done
    }

    /// What a node is told of the end of an agent.
    pub(crate) fn report(bug: Option<Bug>, exit: Exit) -> Exit {
        // The OCF codes for a promoted instance that works, and one that has failed.
        if bug == Some(Bug::InventFailures) && exit == Exit::code(8) { Exit::code(9) } else { exit }
    }

    /// Whether a Metronome node misses this output of its ring member.
    pub(crate) fn hides(self, output: &member::Output) -> bool {
        let member::Output::Message { payload, .. } = output else { return false };
        self == Bug::IgnoreOffers && String::from_utf8_lossy(payload).contains("join_offer")
    }
}
