//! The network between the machines: each reaches each other one through a socket here, so that a cable can be cut
//! without any rights.

use super::plan::{MACHINES, Plan, pairs};
use std::io;
use std::net::UdpSocket;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// No datagram is longer.
const LONGEST: usize = 65_535;

/// Which machines are cut off.
#[derive(Debug, Default)]
pub(super) struct Cables([AtomicBool; MACHINES.len()]);

impl Cables {
    /// Connects all machines, for as long as this process lives.
    ///
    /// # Errors
    /// An address has been taken meanwhile.
    pub(super) fn lay(plan: &Plan) -> io::Result<Arc<Cables>> {
        let cables = Arc::new(Cables::default());
        let ends = pairs().filter(|(one, other)| one < other);
        for (one, other) in ends {
            let near = Arc::new(UdpSocket::bind(plan.ring(one, other))?);
            let far = Arc::new(UdpSocket::bind(plan.ring(other, one))?);
            for (from, to, entry, exit) in [(one, other, near.clone(), far.clone()), (other, one, far, near)] {
                let (cables, source, target) = (cables.clone(), plan.ring(from, from), plan.ring(to, to));
                harness_drive::threads::spawn("cable", move || {
                    let mut room = vec![0; LONGEST];
                    loop {
                        // What gets lost is sent again by those who miss it.
                        if let Ok((length, sender)) = entry.recv_from(&mut room)
                            && sender == source
                            && !cables.is_cut(from)
                            && !cables.is_cut(to)
                        {
                            let _ = exit.send_to(&room[..length], target);
                        }
                    }
                })?;
            }
        }
        Ok(cables)
    }

    pub(super) fn cut(&self, machine: usize, cut: bool) {
        self.0[machine].store(cut, Ordering::Relaxed);
    }

    pub(super) fn is_cut(&self, machine: usize) -> bool {
        self.0[machine].load(Ordering::Relaxed)
    }
}
