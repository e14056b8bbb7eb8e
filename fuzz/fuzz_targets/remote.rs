//! Messages between a node and a remote host, read by both. What the host says in return is always readable.
#![no_main]

use harness_drive::control::from_hex;
use harness_node::{RemoteExecutor, RemoteHostOutput, is_message_of_host};
use libfuzzer_sys::fuzz_target;
use std::sync::LazyLock;
use std::time::Duration;

static SAMPLES: LazyLock<Vec<Vec<u8>>> = LazyLock::new(|| {
    let lines = include_str!("../../harness/node/src/remote/format-1.txt").lines();
    lines.filter_map(|line| from_hex(line.split_once(' ')?.1)).collect()
});

fuzz_target!(|data: &[u8]| {
    let mut host = RemoteExecutor::new(Duration::ZERO, Duration::ZERO);
    let mut messages = metronome_fuzz::one_damaged(&SAMPLES, data);
    messages.extend([SAMPLES[0].clone(), data.to_vec()]);
    for (now, message) in (0..).map(Duration::from_secs).zip(messages) {
        is_message_of_host(&message);
        host.handle_message(now, 1, &message);
        host.handle_timeout(now);
        while let Some(output) = host.poll_output() {
            if let RemoteHostOutput::Send { message, .. } = output {
                assert!(is_message_of_host(&message));
            }
        }
    }
});
