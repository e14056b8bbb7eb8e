//! The faults that a search injects into programs. All are faults of processes, of the network and of
//! scheduling, so whatever a call returns after them can happen on real machines too.

use super::config::Timeouts;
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
    /// One call into the fleet is not polled, before or after its effect.
    SlowCall,
    /// The timers that one task sets in one poll are late.
    SlowWait,
    /// A program is late when another task wakes it, as through a channel or a mutex.
    LateWakeUp,
    /// The tasks that one task spawns in one poll start late.
    LateStart,
}

impl Fault {
    pub(crate) const ALL: [Fault; 13] = [
        Fault::Crash,
        Fault::Pause,
        Fault::Partition,
        Fault::Stall,
        Fault::Restart,
        Fault::Shutdown,
        Fault::Blackout,
        Fault::ShortPause,
        Fault::LongPartition,
        Fault::SlowCall,
        Fault::SlowWait,
        Fault::LateWakeUp,
        Fault::LateStart,
    ];

    /// How long it lasts with these timeouts, if `usual` suits the default ones and nothing else defines its length.
    pub(crate) fn length(self, usual: Duration, timeouts: Timeouts) -> Duration {
        match self {
            Fault::Restart => Duration::from_millis(100),
            Fault::ShortPause => timeouts.stretch(Duration::from_millis(2400)),
            Fault::LongPartition => timeouts.request + timeouts.stretch(Duration::from_secs(3)),
            _ if self == Fault::Stall || self.is_delay() => usual,
            _ => timeouts.stretch(usual),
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
            Fault::SlowCall => ("slow call", "delays one call"),
            Fault::SlowWait => ("slow wait", "delays one task"),
            Fault::LateWakeUp => ("late wake-up", "delays its program"),
            Fault::LateStart => ("late start", "delays a new task"),
        }
    }

    /// Whether it makes one part of a program late, while the rest of the process runs.
    pub(crate) fn is_delay(self) -> bool {
        matches!(self, Fault::SlowCall | Fault::SlowWait | Fault::LateWakeUp | Fault::LateStart)
    }
}

/// What a delay hits while the tasks run after its step: the poll or wake-up with this number. The polls of calls are
/// numbered for each line, because `select!` polls its branches in random order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Target {
    pub(crate) number: u32,
    pub(crate) line: u32,
}

/// A fault at a [step](super::tracer) of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Injection {
    pub(crate) node: NodeIx,
    pub(crate) step: u64,
    pub(crate) fault: Fault,
    pub(crate) millis: u32,
    pub(crate) target: Target,
}

impl Injection {
    /// Reads the numbers that it is displayed as.
    pub(crate) fn of(numbers: &[u64]) -> Option<Self> {
        let (&[node, step, fault, millis], target) = numbers.split_first_chunk()?;
        let fault = *Fault::ALL.get(usize::try_from(fault).ok()?)?;
        let target = match (target, fault.is_delay()) {
            ([], false) => Target::default(),
            (&[number, line], true) => Target { number: number.try_into().ok()?, line: line.try_into().ok()? },
            _ => return None,
        };
        Some(Injection { node: node.try_into().ok()?, step, fault, millis: millis.try_into().ok()?, target })
    }

    pub(crate) fn length(&self) -> Duration {
        Duration::from_millis(self.millis.into())
    }

    /// By how much it can lengthen a wait that has just begun. Timers may be late by a hundredth.
    pub(super) fn hangs_for(&self) -> Duration {
        let hangs = matches!(self.fault, Fault::Pause | Fault::ShortPause | Fault::Stall | Fault::SlowWait);
        if hangs { self.length() * 101 / 100 } else { Duration::ZERO }
    }
}

impl fmt::Display for Injection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}.{}", self.node, self.step, self.fault as u8, self.millis)?;
        if self.fault.is_delay() { write!(f, ".{}.{}", self.target.number, self.target.line) } else { Ok(()) }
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
            // The tracer has applied these.
            Fault::SlowCall | Fault::SlowWait | Fault::LateWakeUp | Fault::LateStart => {
                self.note(Some(at), Kind::Fault, format!("{} for {length:?}", injection.fault.words().1));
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
