//! What virtual machines go through: they are paused, set back to a snapshot, and copied. A machine does not notice by
//! itself; its links do, by what others say.

use std::net::IpAddr;
use std::time::Duration;

use rand::rngs::ChaCha12Rng;
use rand::{Rng, SeedableRng};

use super::{COMPLAINTS, Knet};
use crate::link::output::Lapse;
use crate::link::packet::{self, Heartbeat};
use crate::link::sealed::CHALLENGE;
use crate::quorum::Level;
use crate::wire::NodeId;

impl Knet {
    /// What this machine went through since the last call without noticing. Whoever relies on its clock or its memory
    /// has to know. [SV-12.10]
    pub fn take_lapse(&mut self) -> Option<Lapse> {
        self.lapse.take()
    }

    /// Compares the clock in a ping with this machine's.
    pub(super) fn compare_clocks(&mut self, now: Duration, id: NodeId, beat: &Heartbeat) {
        if beat.timed && beat.sequence == 0 {
            self.clocks.forget(id);
        }
        if let Some(stood) = self.clocks.compare(now, id, packet::stamped(&beat.time)) {
            // Being set back says more.
            self.lapse.get_or_insert(Lapse::Standstill(stood));
            let text = format!(
                "this machine stood still for {:.1} s, by the clock of host {id}: it was paused or moved, or that \
                 clock is wrong",
                stood.as_secs_f64()
            );
            self.log(Level::Warning, text);
        }
    }

    /// A host has received more from this start than this node knows to have sent: the machine was set back to a
    /// snapshot, its numbers and random values with it. It goes on under a new start. The host's random value makes
    /// that another one each time.
    pub(super) fn start_anew(&mut self, by: NodeId, value: &[u8; CHALLENGE]) {
        let mut seed = [0; 32];
        self.random.fill_bytes(&mut seed);
        seed.iter_mut().zip(value).for_each(|(byte, fresh)| *byte ^= fresh);
        self.random = ChaCha12Rng::from_seed(seed);
        self.sentry.renew(self.random.next_u64());
        self.lapse = Some(Lapse::SetBack(self.random.next_u64()));
        let text = format!(
            "host {by} has received later packets of this node than it remembers: this machine was set back to a \
             snapshot, or is a copy of one that runs. Restart the service here; if the other one runs, stop one of the \
             two first"
        );
        self.log(Level::Error, text);
    }

    /// Two machines send under the identity of one host.
    pub(super) fn complain_of_copy(&mut self, now: Duration, id: NodeId, source: IpAddr) {
        let Some(host) = self.hosts.get_mut(&id).filter(|host| host.copied <= now) else { return };
        host.copied = now + COMPLAINTS;
        let text = format!(
            "host: {id} runs twice: what comes from {source} has its identity, too, and is not listened to. If a copy \
             of its machine runs there, stop it; otherwise somebody repeats recorded packets"
        );
        self.log(Level::Error, text);
    }
}
