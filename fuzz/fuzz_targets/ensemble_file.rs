//! The file of an `Ensemble`: any bytes, and a valid file with some overwritten. It is refused, or has the command.
#![no_main]

use libfuzzer_sys::fuzz_target;
use std::sync::LazyLock;
use std::time::Duration;
use totem_core::services::OpenError;
use totem_core::testing::Network;
use totem_core::{Context, Ensemble, EnsembleConfig, NodeId, StateMachine};

const NODE: NodeId = NodeId(1);

#[derive(serde::Serialize, serde::Deserialize)]
struct Last(u8);

impl StateMachine for Last {
    type Command = u8;
    type Reply = ();

    fn apply(&mut self, value: u8, _: &Context) {
        self.0 = value;
    }
}

fn open(file: Vec<u8>, now: Duration) -> Result<Ensemble<Last>, OpenError> {
    Ensemble::new(EnsembleConfig::new([(NODE, ([10, 0, 0, 1], 5405).into())]), NODE, Last(0), file, 1, now)
}

static FILE: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let mut net = Network::new(1);
    net.start(NODE, |boot| open(boot.stored.into(), boot.now));
    net.call(NODE, Ensemble::bootstrap);
    net.run_until(|net| net[NODE].is_ready());
    net.request(NODE, |node, now| node.propose(now, &7)).unwrap();
    net.run_for(Duration::from_secs(5));
    net.file(NODE).to_vec()
});

fuzz_target!(|data: &[u8]| {
    _ = open([b"MTRENS01", data].concat(), Duration::ZERO);
    let Some((&at, bytes)) = data.split_first() else { return };
    let at = FILE.len() * usize::from(at) / 255;
    let changed = [&FILE[..at], bytes, FILE.get(at + bytes.len()..).unwrap_or_default()].concat();
    if let Ok(member) = open(changed, Duration::ZERO) {
        assert!(member.state().is_none_or(|last| last.0 == 7));
    }
});
