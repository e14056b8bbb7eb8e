//! The network between the machines. Each pair talks through a UDP relay, so that a link can be cut without privileges.

use super::plan::{MACHINES, Plan, pairs};
use std::io;
use std::net::UdpSocket;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The maximum size of a datagram.
const LONGEST: usize = 65_535;

/// Which machines are cut off.
#[derive(Debug, Default)]
pub(super) struct Network([AtomicBool; MACHINES.len()]);

impl Network {
    /// Connects all machines, for as long as this process lives.
    ///
    /// # Errors
    /// An address has been taken meanwhile.
    pub(super) fn start(plan: &Plan) -> io::Result<Arc<Network>> {
        let network = Arc::new(Network::default());
        let ends = pairs().filter(|(one, other)| one < other);
        for (one, other) in ends {
            let near = Arc::new(UdpSocket::bind(plan.ring(one, other))?);
            let far = Arc::new(UdpSocket::bind(plan.ring(other, one))?);
            for (from, to, entry, exit) in [(one, other, near.clone(), far.clone()), (other, one, far, near)] {
                let (network, source, target) = (network.clone(), plan.ring(from, from), plan.ring(to, to));
                harness_drive::threads::spawn("cable", move || {
                    let mut buffer = vec![0; LONGEST];
                    loop {
                        // The ring retransmits lost datagrams.
                        if let Ok((length, sender)) = entry.recv_from(&mut buffer)
                            && sender == source
                            && !network.is_cut(from)
                            && !network.is_cut(to)
                        {
                            let _ = exit.send_to(&buffer[..length], target);
                        }
                    }
                })?;
            }
        }
        Ok(network)
    }

    pub(super) fn cut(&self, machine: usize, cut: bool) {
        self.0[machine].store(cut, Ordering::Relaxed);
    }

    pub(super) fn is_cut(&self, machine: usize) -> bool {
        self.0[machine].load(Ordering::Relaxed)
    }
}
