//! Two nodes talk to an arbiter, and one message is corrupted: neither side panics or replies forever.
#![no_main]

use libfuzzer_sys::fuzz_target;
use metronome_fuzz::damaged;
use std::time::Duration;
use totem_core::quorum::arbiter::{
    Algorithm, Arbiter, ArbiterClient, ArbiterOutput, ClientId, ClientOptions, Preference,
};
use totem_core::quorum::{Device, DeviceInput, DeviceOutput};
use totem_core::wire::{NodeId, RingId};

fn client(node: u32, how: u8) -> ArbiterClient {
    let (node, nodes) = (NodeId(node), vec![NodeId(1), NodeId(2)]);
    let members = if how & 1 == 0 { nodes.clone() } else { vec![node] };
    let mut client = ArbiterClient::new(ClientOptions {
        node,
        cluster: "c".to_owned(),
        nodes,
        algorithm: if how & 2 == 0 { Algorithm::FfSplit } else { Algorithm::Lms },
        preference: Preference::Lowest,
        timeout: Duration::from_secs(10),
        keep_active: how & 4 == 0,
        wait_for_all: false,
        heuristics: false,
    });
    client.handle_input(Duration::ZERO, DeviceInput::Ring { ring: RingId::default(), members });
    client
}

fuzz_target!(|data: &[u8]| {
    let [how, which, edits @ ..] = data else { return };
    let (mut arbiter, mut clients, mut count) = (Arbiter::new(), [client(1, *how), client(2, *how)], 0);
    let mut carried = |bytes: &[u8]| {
        count += 1;
        damaged(bytes, if count == u32::from(which % 40) { edits } else { &[] })
    };
    for now in (0..12).map(Duration::from_secs) {
        for (id, client) in (0..).map(ClientId).zip(&mut clients) {
            client.handle_timeout(now);
            while let Some(output) = client.poll_output() {
                match output {
                    DeviceOutput::Connect => {
                        arbiter.handle_connect(now, id);
                        client.handle_input(now, DeviceInput::Connected);
                    }
                    DeviceOutput::Disconnect => arbiter.handle_disconnect(now, id),
                    DeviceOutput::Send(bytes) => arbiter.handle_bytes(now, id, &carried(&bytes)),
                    _ => {}
                }
            }
        }
        arbiter.handle_timeout(now);
        while let Some(output) = arbiter.poll_output() {
            if let ArbiterOutput::Send { to: id, bytes } = output {
                clients[id.0 as usize].handle_input(now, DeviceInput::Received(carried(&bytes).into()));
            }
        }
    }
});
