//! Safety rule 15: a machine that counts as fenced really was.
//!
//! It is enough that it has been off since it was last in service. A watchdog does not reset a machine that waits for
//! its first quorum, nor one whose cluster was shut down with nothing active on it. Nor does it reset one that keeps
//! its quorum because of an old node list, which an assumption in `docs/guarantees.md` rules out,
//! or one that is suspended together with it. A machine whose watchdog has become slower may get no lease, and is not
//! in service while it only probes.

use super::Oracles;
use crate::{NodeIx, Simulation};
use agents::standard::{Call, Standard};
use policy_core::coordinator::controller::Event;
use std::time::Duration;

/// How long the others take to form a ring without a member that has shut down.
const LEAVING: Duration = Duration::from_secs(2);

/// An unanswered fencing.
#[derive(Clone, Debug)]
pub(super) struct Request {
    time: Duration,
    /// The target had a quorum of its own, because of an old node list.
    keeps_quorum: bool,
}

impl Oracles {
    /// A machine has no access to the shared disk. Returns whether it was in service.
    pub(crate) fn isolate(&mut self, host: &str) -> bool {
        self.in_service.remove(host).is_some() && self.isolated.insert(host.to_owned())
    }

    pub(crate) fn is_isolated(&self, host: &str) -> bool {
        self.isolated.contains(host)
    }
}

impl Simulation {
    pub(super) fn note_service(&mut self, host: &str, call: &Call) {
        if call.agent.standard != Standard::Stonith
            && !(call.action == "monitor" && self.has_slower_watchdog(host))
            && self.node(host).is_none_or(|node| node.status().quorate)
            && let Some(oracles) = &mut self.oracles
        {
            if oracles.shut_down.remove(host) {
                oracles.in_service.remove(host);
            }
            oracles.in_service.entry(host.to_owned()).or_insert(self.now);
        }
    }

    /// A node shuts down. The members that it leaves behind may lose their quorum without being cut off.
    pub(crate) fn note_shutdown(&mut self, at: NodeIx) {
        let Some((oracles, node)) = self.oracles.as_mut().zip(self.hosts[at].node()) else { return };
        let group = self.hosts.iter().filter(|host| node.group().contains(&host.config.id));
        oracles.saw_shutdown.extend(group.map(|host| (host.name.clone(), self.now)));
    }

    /// A node has lost its quorum, or has ended.
    pub(crate) fn note_end_of_service(&mut self, at: NodeIx) {
        let (Some(oracles), name) = (&mut self.oracles, &self.hosts[at].name) else { return };
        if oracles.saw_shutdown.get(name).is_some_and(|shutdown| self.now < *shutdown + LEAVING) {
            oracles.shut_down.insert(name.clone());
        }
    }

    pub(crate) fn judge_event(&mut self, at: NodeIx, event: &Event) {
        if let Event::Executing { resource, node, task } = event {
            self.note_orderings(at, node, resource, task);
        }
        let keeps_quorum = match event {
            Event::FencingAsked { target, .. } | Event::Fenced { target, .. } => {
                self.old_list_splits_quorum(at, target)
            }
            _ => false,
        };
        let is_excused = matches!(event, Event::Fenced { target, .. } if self.is_excused(target));
        let Some(oracles) = &mut self.oracles else { return };
        match event {
            Event::FencingAsked { action, target } if action != "on" => {
                oracles.requested.entry(target.clone()).or_insert(Request { time: self.now, keeps_quorum });
            }
            Event::Fenced { action, target, by, ok, .. } if action != "on" => {
                let by_watchdog = by == target;
                let request =
                    oracles.requested.remove(target).filter(|it| !((it.keeps_quorum || keeps_quorum) && by_watchdog));
                let times = request.map(|it| it.time).zip(oracles.in_service.get(target));
                let is_harmless =
                    oracles.shut_down.contains(target) && self.world.instances().all(|it| it.node != target);
                if *ok && !is_harmless && !is_excused && times.is_some_and(|(requested, since)| *since < requested) {
                    self.check.broken(self.now, 15, format!("{target} counts as fenced, but was not reset"));
                }
            }
            _ => {}
        }
    }
}
