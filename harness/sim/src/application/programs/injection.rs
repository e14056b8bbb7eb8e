//! The faults that a search injects into programs. All are faults of processes and of the network, so whatever a call
//! returns after them can happen on real machines too.

use crate::scenario::Event;
use crate::world::host::Power;
use crate::{Kind, NodeIx, Simulation};
use std::fmt;
use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fault {
    Crash,
    /// The whole process hangs, so its leases expire.
    Pause,
    Partition,
    /// Only the program hangs, as in a blocking call. Its member keeps its leases, and the others can write.
    Stall,
    /// A crash, with a restart before the others notice it.
    Restart,
    Shutdown,
    /// All processes crash.
    Blackout,
    /// It ends just after the others have taken over.
    ShortPause,
    /// It outlasts the request timeout.
    LongPartition,
}

impl Fault {
    pub(crate) const ALL: [Fault; 9] = {
        use Fault::{Blackout, Crash, LongPartition, Partition, Pause, Restart, ShortPause, Shutdown, Stall};
        [Crash, Pause, Partition, Stall, Restart, Shutdown, Blackout, ShortPause, LongPartition]
    };

    /// Its length in milliseconds, if that is what defines it.
    pub(crate) fn millis(self) -> Option<u32> {
        match self {
            Fault::Restart => Some(100),
            Fault::ShortPause => Some(1200),
            Fault::LongPartition => Some(33_000),
            _ => None,
        }
    }

    /// Its name, and what its node does.
    pub(crate) fn words(self) -> (&'static str, &'static str) {
        match self {
            Fault::Crash => ("crash", "crashes"),
            Fault::Pause => ("pause", "is paused"),
            Fault::Partition => ("partition", "is cut off"),
            Fault::Stall => ("stall", "blocks its runtime"),
            Fault::Restart => ("restart", "crashes"),
            Fault::Shutdown => ("shutdown", "shuts down cleanly"),
            Fault::Blackout => ("blackout", "crashes with all others"),
            Fault::ShortPause => ("short pause", "is paused"),
            Fault::LongPartition => ("long partition", "is cut off"),
        }
    }

    pub(crate) fn loses_memory(self) -> bool {
        matches!(self, Fault::Crash | Fault::Restart | Fault::Shutdown | Fault::Blackout)
    }
}

/// A fault at a [step](super::tracer) of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Injection {
    pub(crate) node: NodeIx,
    pub(crate) step: u64,
    pub(crate) fault: Fault,
    pub(crate) millis: u32,
}

impl Injection {
    /// Reads the numbers that it is displayed as.
    pub(crate) fn of(numbers: &[u64]) -> Option<Self> {
        let &[node, step, fault, millis] = numbers else { return None };
        let fault = *Fault::ALL.get(usize::try_from(fault).ok()?)?;
        Some(Injection { node: node.try_into().ok()?, step, fault, millis: millis.try_into().ok()? })
    }

    pub(crate) fn length(&self) -> Duration {
        Duration::from_millis(self.millis.into())
    }
}

impl fmt::Display for Injection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}.{}", self.node, self.step, self.fault as u8, self.millis)
    }
}

impl Simulation {
    pub(super) fn inject(&mut self, injection: Injection) {
        let (at, length) = (injection.node, injection.length());
        let name = self.hosts[at].name.clone();
        match injection.fault {
            Fault::Crash | Fault::Restart => self.crash_for(at, length),
            Fault::Blackout => (0..self.hosts.len()).for_each(|node| self.crash_for(node, length)),
            Fault::Pause | Fault::ShortPause => self.event(Event::Pause(name, length)),
            Fault::Partition | Fault::LongPartition => {
                self.note(Some(at), Kind::Fault, format!("is cut off for {length:?}"));
                let until = &mut self.programs.nodes[at].cut_off_until;
                *until = (self.now + length).max(*until);
            }
            Fault::Stall => {
                self.note(Some(at), Kind::Fault, format!("blocks its runtime for {length:?}"));
                let until = self.hosts[at].clock.local(self.now + length);
                self.programs.nodes[at].process.iter_mut().for_each(|process| process.stalled_until = until);
            }
            Fault::Shutdown => {
                self.note(Some(at), Kind::Fault, "shuts down");
                self.restart_process(at, length);
            }
        }
    }

    fn crash_for(&mut self, at: NodeIx, downtime: Duration) {
        if self.hosts[at].power == Power::On {
            self.event(Event::Die(self.hosts[at].name.clone()));
            self.start_after(at, downtime);
        }
    }
}
