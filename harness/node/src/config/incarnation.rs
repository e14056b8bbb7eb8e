//! Keeps a restarted node from repeating ids, also if its driver passes the same configuration each time.

use crate::NodeConfig;
use std::time::Duration;
use twox_hash::XxHash3_128;

impl NodeConfig {
    /// Mixes the incarnation into all seeds. They give the ids of fencing operations, the controller's UUID in
    /// transition keys, the ring's delays, and the session numbers and salts of the links.
    ///
    /// The stored ring sequence grows before an incarnation sends a message in a ring ([TM-8.3]). The time tells
    /// incarnations apart that have lost their storage.
    pub(crate) fn begin_incarnation(&mut self, sequence: u64, now: Duration) {
        if self.life == 1 {
            self.life = (sequence as u32).max(1);
        }
        let time = self.epoch.saturating_add(now).as_nanos() as u64;
        let inputs = [self.seed, self.id.into(), self.life.into(), sequence, time];
        let hash = XxHash3_128::oneshot(inputs.map(u64::to_le_bytes).as_flattened());
        self.seed = hash as u64;
        if let Some(links) = &mut self.links {
            // XOR keeps the entropy of a secret seed.
            links.seed.iter_mut().zip(hash.to_le_bytes()).for_each(|(byte, mask)| *byte ^= mask);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Node, Stored};

    fn started(life: u32, sequence: &str, seconds: u64) -> NodeConfig {
        let config = NodeConfig::builder("a", Duration::ZERO)
            .members([(1, "a", ([10, 0, 0, 1], 5405))])
            .trusted_network()
            .build();
        let stored = Stored::read(|_| Some(sequence.into()), [("ringid", 0)].into_iter());
        let node = Node::new(NodeConfig { life, ..config.unwrap() }, stored, Duration::from_secs(seconds));
        node.unwrap().services.config().clone()
    }

    #[test]
    fn any_sign_of_a_restart_changes_all_seeds() {
        let links = |config: &NodeConfig| config.links.as_ref().unwrap().seed;
        let first = started(2, "4", 0);
        assert_eq!(first.seed, started(2, "4", 0).seed);
        for next in [started(3, "4", 0), started(2, "8", 0), started(2, "4", 1)] {
            assert!(next.seed != first.seed && next.uuid() != first.uuid() && links(&next) != links(&first));
        }
    }

    #[test]
    fn only_the_default_incarnation_number_is_replaced() {
        assert_eq!([started(1, "0", 0).life, started(1, "8", 0).life, started(2, "8", 0).life], [1, 8, 2]);
    }
}
