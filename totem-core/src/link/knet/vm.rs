//! Detects from the peers' packets that a virtual machine was paused, restored from a snapshot, or cloned.

use std::net::IpAddr;
use std::time::Duration;

use rand::rngs::ChaCha12Rng;
use rand::{Rng, SeedableRng};

use super::{Knet, WARNING_INTERVAL};
use crate::link::output::VmEvent;
use crate::link::packet::{self, Heartbeat};
use crate::link::sealed::CHALLENGE;
use crate::quorum::{Level, LogLine};
use crate::wire::NodeId;

impl Knet {
    /// The VM pause or snapshot rollback detected since the last call. Pass it to code that relies on this machine's
    /// clock or memory. [SV-12.10]
    pub fn take_vm_event(&mut self) -> Option<VmEvent> {
        self.vm_event.take()
    }

    /// Compares the clock in a ping with this machine's.
    pub(super) fn compare_clocks(&mut self, now: Duration, id: NodeId, beat: &Heartbeat) {
        if beat.timed && beat.sequence == 0 {
            self.clocks.forget(id);
        }
        if let Some(stood) = self.clocks.compare(now, id, packet::stamped(&beat.time)) {
            // A rollback takes precedence.
            self.vm_event.get_or_insert(VmEvent::Pause(stood));
            let text = format!(
                "this machine stood still for {:.1} s, by the clock of host {id}: it was paused or moved, or that \
                 clock is wrong",
                stood.as_secs_f64()
            );
            self.log(Level::Warning, text);
        }
    }

    /// Picks a new boot id after a snapshot rollback. The local random generator was rolled back too, so the peer's
    /// random value is mixed in.
    pub(super) fn renew_boot(&mut self, by: NodeId, value: &[u8; CHALLENGE]) {
        let mut seed = [0; 32];
        self.random.0.fill_bytes(&mut seed);
        seed.iter_mut().zip(value).for_each(|(byte, fresh)| *byte ^= fresh);
        self.random.0 = ChaCha12Rng::from_seed(seed);
        self.replay.renew(self.random.0.next_u64());
        self.vm_event = Some(VmEvent::Rollback(self.random.0.next_u64()));
        let text = format!(
            "host {by} has received later packets of this node than it remembers: this machine was set back to a \
             snapshot, or is a copy of one that runs. Restart the service here; if the other one runs, stop one of the \
             two first"
        );
        self.log(Level::Error, text);
    }

    /// Two machines send under the identity of one host.
    pub(super) fn warn_of_clone(&mut self, now: Duration, id: NodeId, source: IpAddr) {
        let Some(host) = self.hosts.get_mut(&id).filter(|host| host.copied <= now) else { return };
        host.copied = now + WARNING_INTERVAL;
        let text = format!(
            "host: {id} {}: traffic from {source} has its identity, too, and is ignored. If a copy \
             of its machine runs there, stop it; otherwise somebody is replaying packets",
            LogLine::RUNS_TWICE
        );
        self.log(Level::Error, text);
    }
}
