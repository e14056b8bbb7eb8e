//! Deliberate bugs for the rules that [`Mutation`](crate::Mutation), which cannot grow, does not break.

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
    /// Nodes do not hear when a Pacemaker offers them to join.
    IgnoreOffers,
    /// Plans ignore the unfinished actions of earlier transitions.
    IgnoreUnfinished,
    /// Plans are made from a randomly falsified status. The ownership record has to keep rule 3, and the cluster has to
    /// recover; the rules about plans are not checked.
    FalsifyStatus,
    /// The same with the ownership record switched off.
    FalsifyStatusWithoutRecord,
}

impl Bug {
    /// Those that break a rule in any case.
    pub const ALL: &[Bug] = &[
        Bug::ExceedLimits,
        Bug::DropAction,
        Bug::InventFailures,
        Bug::IgnoreTimers,
        Bug::IgnoreOffers,
        Bug::IgnoreUnfinished,
    ];

    /// The others.
    pub const OF_STATUS: &[Bug] = &[Bug::FalsifyStatus, Bug::FalsifyStatusWithoutRecord];

    /// Its name after `mutation` in a scenario, and after `--mutation`.
    pub fn name(self) -> &'static str {
        match self {
            Bug::ExceedLimits => "exceed-limits",
            Bug::DropAction => "drop-action",
            Bug::InventFailures => "invent-failures",
            Bug::IgnoreTimers => "ignore-timers",
            Bug::IgnoreOffers => "ignore-offers",
            Bug::IgnoreUnfinished => "ignore-unfinished",
            Bug::FalsifyStatus => "falsify-status",
            Bug::FalsifyStatusWithoutRecord => "falsify-status-without-record",
        }
    }

    /// The bug with this name.
    pub fn of_name(name: &str) -> Option<Bug> {
        Self::ALL.iter().chain(Self::OF_STATUS).copied().find(|bug| bug.name() == name)
    }

    /// The safety invariant whose checker must find it.
    pub fn breaks(self) -> u8 {
        match self {
            Bug::ExceedLimits | Bug::FalsifyStatus | Bug::FalsifyStatusWithoutRecord => 3,
            Bug::DropAction => 9,
            Bug::InventFailures => 10,
            Bug::IgnoreTimers => 11,
            Bug::IgnoreOffers => 12,
            Bug::IgnoreUnfinished => 13,
        }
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
