//! One machine: power, disk, clock, and the node that runs on it.

use crate::application::native_agents::NativeAgents;
use crate::application::replicated::Copies;
use crate::faults::tampering::Tampering;
use crate::world::driver::Waiting;
use crate::world::pacemaker;
use crate::world::supervision::Processes;
use crate::{Clock, Disk};
use harness_node::{DecodeCache, Node, NodeConfig, Stored};
use std::collections::VecDeque;
use std::time::Duration;

/// The power state of a host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Power {
    /// No power.
    #[default]
    Off,
    /// The machine works, but its cluster software has ended.
    Ended,
    /// Is booting.
    Booting,
    /// Works.
    On,
}

pub(crate) struct Host {
    pub(crate) name: String,
    pub(crate) config: NodeConfig,
    pub(crate) node: Option<Box<Node>>,
    /// Shared by all hosts.
    pub(crate) decode_cache: DecodeCache,
    pub(crate) disk: Disk,
    /// Whether the software that was started last emulates Pacemaker.
    pub(crate) is_pacemaker: bool,
    /// The files of Pacemaker while Metronome runs, and the reverse.
    pub(crate) other_files: Disk,
    /// The CIB in Pacemaker's directory when Metronome last wrote it or took it over.
    pub(crate) last_copy: Option<Vec<u8>>,
    /// The queues between the node's ring member and its services.
    pub(crate) waiting: Waiting,
    /// Changes the node's inputs and outputs, to break a rule on purpose.
    pub(crate) tampering: Option<Tampering>,
    /// The members whose messages it gets as those of a release before 0.6.0.
    #[cfg(test)]
    pub(crate) disguises: super::unsupported::Disguises,
    /// Its supervisor and its watchdog.
    pub(crate) processes: Processes,
    pub(crate) clock: Clock,
    pub(crate) power: Power,
    /// Number of starts. Events for an earlier start are dropped.
    pub(crate) boot: u32,
    /// The last incarnation number. With an empty disk there is none, and it is derived from the wall clock.
    pub(crate) incarnation: Option<u32>,
    /// How wrong the calendar is, in seconds.
    pub(crate) calendar_off: i64,
    /// Whether it was stopped to install another release, and starts again.
    pub(crate) installing: bool,
    /// It ran Pacemaker, which has no ownership record, and has not joined a coordinator since.
    pub(crate) had_no_record: bool,
    /// Whether its node runs with the memory of a snapshot. Its own state is not checked, only its effect on others.
    pub(crate) reverted: bool,
    /// The test's own agents in its process.
    pub(crate) own: NativeAgents,
    /// Its copies of replicated states.
    pub(crate) copies: Copies,
    /// The boot and iteration at which it was last checked, if it was not the coordinator.
    pub(crate) observed: Option<(u32, u64)>,
    /// Inputs that wait while the process hangs.
    pub(crate) paused: Option<VecDeque<crate::SimEvent>>,
}

impl Host {
    /// Its node, if that runs and was not rolled back.
    pub(crate) fn node(&self) -> Option<&Node> {
        self.node.as_deref().filter(|_| !self.reverted)
    }

    /// Virtual time of its next timer.
    pub(crate) fn wakes_at(&self) -> Option<Duration> {
        let feeding = self.processes.watchdog.as_ref().map(|watchdog| watchdog.due());
        let local = self.node.as_ref().and_then(|n| n.poll_timeout().into_iter().chain(feeding).min());
        let due = local.map(|local| self.clock.virtual_time(local)).into_iter().chain(self.waiting.due()).min();
        due.filter(|_| self.paused.is_none())
    }

    /// Calendar time at the origin of the simulation's time, according to this machine.
    pub(crate) fn epoch(&self) -> Duration {
        Duration::from_secs(self.config.epoch.as_secs().saturating_add_signed(self.calendar_off))
    }

    /// Starts the software with the files on disk.
    pub(crate) fn start(&mut self, now: Duration) -> Result<(), harness_node::NodeError> {
        self.boot += 1;
        let mut config = self.config.clone();
        if std::mem::replace(&mut self.is_pacemaker, pacemaker::is_installed(&config)) != self.is_pacemaker {
            self.disk.exchange(&mut self.other_files);
            if self.is_pacemaker { self.hand_back() } else { self.take_over() }
        }
        if self.is_pacemaker {
            pacemaker::emulate(&mut config);
        }
        config.seed = config.seed.wrapping_add(u64::from(self.boot) << 32);
        if let Some(links) = &mut config.links {
            links.seed[..8].copy_from_slice(&config.seed.to_le_bytes());
        }
        let by_calendar = u32::try_from((self.epoch() + now).as_secs()).unwrap_or(u32::MAX / 2);
        config.life = self.incarnation.map_or(by_calendar, |last| last + 1);
        self.incarnation = Some(config.life);
        config.epoch = self.epoch();
        let stored = Stored::read(|name| self.disk.read(name).map(<[u8]>::to_vec), self.disk.names());
        let node = self.node.insert(Box::new(Node::new(config, stored, self.clock.local(now))?));
        node.parts().1.share_decode_cache(self.decode_cache.clone());
        if let Some(tampering) = &mut self.tampering {
            tampering.starts();
        }
        self.power = Power::On;
        self.installing = false;
        self.reverted = false;
        self.paused = None;
        Ok(())
    }
}
