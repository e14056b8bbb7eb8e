//! Taking the coordinator's role, and giving it up ([CT-2.4]).

use super::fsa::Input;
use super::{CibWrite, Controller, Coordinating, Expected, Timer, Transitions, WriteEnd, status};
use crate::coordinator::transition::Transition;
use std::time::Duration;

impl Controller {
    /// This node has won an election.
    pub(super) fn take_over(&mut self, now: Duration) {
        match &mut self.coordinating {
            None => self.coordinating = Some(Coordinating::new(now)),
            Some(role) => {
                role.reelect(now);
                self.timers.retain(|timer| !matches!(timer, Timer::Action(_)));
            }
        }
        self.candidacy.reset();
        for (target, name) in self.fencing.take_unrecorded() {
            self.mark_fenced(target, &name);
        }
        if !self.compatibility.is_beside_pacemaker() {
            self.write_dc_options();
        }
    }

    /// Ends the role. Late answers of the scheduler, the fencer and other nodes then find nothing to continue.
    pub(super) fn drop_role(&mut self) {
        self.coordinating = None;
        self.timers.retain(|timer| !timer.needs_role());
    }

    /// The second part of giving up the role, after all actions that may still be pending.
    pub(super) fn release(&mut self, now: Duration) {
        if self.shutdown.has_begun() {
            self.my_peer().expected = Some(Expected::Down);
            self.write_node(now, self.me.id, status::Fields::EXPECTED);
        }
        self.machine.append(Input::ReleaseSuccess);
    }

    /// Writes which release coordinates. That raises the epoch if it was another one before. In a mixed cluster with
    /// Pacemaker it therefore waits for quorum and the end of the join: otherwise an outdated copy could become the
    /// newest one.
    pub(super) fn write_dc_options(&mut self) {
        let mut writes = vec![CibWrite::root(&[("crm_feature_set", self.me.feature_set.to_string())])];
        let watchdog = self.me.watchdog.to_string();
        // In the order in which Pacemaker's coordinator writes them.
        let mut options = vec![
            ("have-watchdog", watchdog),
            ("dc-version", self.me.version.clone()),
            ("cluster-infrastructure", "corosync".to_owned()),
        ];
        if let (false, Some(name)) = (self.settings.has_cluster_name(), &self.me.cluster_name) {
            options.push(("cluster-name", name.clone()));
        }
        writes.extend(options.into_iter().map(|(name, value)| status::option_write(name, &value)));
        self.write(writes, WriteEnd::Nothing);
    }

    // --- access to the transitions, which only a coordinator has -----------------------------------------------------

    pub(super) fn transitions(&self) -> Option<&Transitions> {
        self.coordinating.as_ref().map(Coordinating::transitions)
    }

    pub(super) fn transitions_mut(&mut self) -> Option<&mut Transitions> {
        self.coordinating.as_mut().map(Coordinating::transitions_mut)
    }

    pub(super) fn current_transition(&self) -> Option<&Transition> {
        self.transitions().map(Transitions::current)
    }

    /// Whether the current transition has begun to take the node with this XML id down.
    pub(super) fn takes_down(&self, node: &str) -> bool {
        self.current_transition().is_some_and(|it| it.takes_down(node).is_some())
    }

    /// Asks for a pass over the graph after the current input.
    pub(super) fn want_pass(&mut self) {
        if let Some(role) = &mut self.coordinating {
            role.want_pass();
        }
    }
}
