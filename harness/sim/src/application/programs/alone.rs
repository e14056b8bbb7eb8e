//! Tests that have nothing but programs. Their machines run no cluster software, and get only the faults that can
//! affect a program.

use crate::scenario::{At, Event};
use crate::world::host::Power;
use crate::{Faults, Kind, NodeIx, Simulation};
use harness_fleet::{Difference, View};
use std::time::Duration;

/// From the end of the last fault to the repair of everything.
const BEFORE_REPAIR: Duration = Duration::from_secs(3);
/// The longest hold-down time of a path. [PC-2]
const LONGEST_EXCLUSION: Duration = Duration::from_secs(60);

/// Whether an event means anything without a cluster.
pub(crate) fn concerns_programs(event: &Event) -> bool {
    use Event::{Agent, AgentsWell, Calendar, Configure, Crm, Kill, Online, Standby};
    !matches!(
        event,
        Agent { .. } | AgentsWell | Calendar(..) | Configure(..) | Crm(_) | Kill(..) | Online(_) | Standby(_)
    )
}

impl Faults {
    /// The [standard](Self::standard) faults, which begin within half a minute instead of four. That is long for a
    /// fleet, whose timers are shorter than a cluster's, and a seed takes a fraction of the time. A program that works
    /// only once in a while needs the longer fault schedule for a fault to hit it while it works.
    pub fn dense() -> Self {
        Faults { from: Duration::from_secs(3), until: Duration::from_secs(30), ..Faults::standard() }
    }

    /// As [`plan`](Self::plan), for programs alone. The events that repair everything come together, soon after the
    /// last fault.
    pub(crate) fn plan_for_programs(&self, seed: u64, nodes: &[String]) -> Vec<At<Event>> {
        let mut events =
            Faults { agent: 0, kill: 0, operator: 0, switch: 0, ..self.clone() }.plan(seed, nodes, 0, &[], &[]);
        let repair =
            events.iter().rfind(|event| event.what == Event::AgentsWell).map_or(Duration::MAX, |event| event.time);
        events.retain(|event| concerns_programs(&event.what));
        let end =
            |event: &At<Event>| if let Event::Pause(_, span) = event.what { event.time + span } else { event.time };
        let over = events.iter().filter(|event| event.time < repair).map(end).fold(self.from, Duration::max);
        events.iter_mut().filter(|event| event.time >= repair).for_each(|event| event.time = over + BEFORE_REPAIR);
        events
    }
}

impl Simulation {
    /// A machine starts its process.
    pub(crate) fn start_alone(&mut self, at: NodeIx) {
        let host = &mut self.hosts[at];
        (host.boot, host.power, host.paused) = (host.boot + 1, Power::On, None);
        self.note(Some(at), Kind::Fault, "starts");
        self.programs_start(at);
    }

    /// A member whose network has failed repeatedly is kept out for a while after the repair. Then the run goes on
    /// until it is back, and for `settle_time` more.
    pub(crate) fn await_readmission(&mut self, settle_time: Duration) {
        let excludes = |view: View| view.differences.iter().any(|it| matches!(it, Difference::Excluded(_)));
        let waits = |simulation: &Simulation| {
            let mut views = simulation.programs.nodes.iter().filter_map(|node| node.process.as_ref()?.member.view());
            let is_unstable = simulation.programs.alone && simulation.fleet_instability().is_some();
            is_unstable && simulation.violations().is_empty() && views.any(excludes)
        };
        let end = self.now;
        while waits(self) && self.now < end + LONGEST_EXCLUSION {
            self.run_until(self.now + Duration::from_secs(1));
        }
        if self.now > end {
            self.run_until(self.now + settle_time);
        }
    }

    /// Why a fleet cannot act although all its members run.
    pub(crate) fn fleet_instability(&self) -> Option<String> {
        let views: Option<Vec<_>> =
            self.programs.nodes.iter().map(|node| node.process.as_ref()?.member.view()).collect();
        let (host, view) = self.hosts.iter().zip(views?).find(|(_, view)| !view.can_act)?;
        Some(format!("the fleet cannot act at the end, as {} sees it: {view}", host.name))
    }
}
