//! Messages between a node and a remote host, decoded by both. The host's replies always decode.
#![no_main]

use harness_drive::control::from_hex;
use harness_node::{RemoteExecutor, RemoteHostOutput, is_message_of_host, transcript_in, transcript_message};
use libfuzzer_sys::fuzz_target;
use std::sync::LazyLock;
use std::time::Duration;

static SAMPLES: LazyLock<Vec<Vec<u8>>> = LazyLock::new(|| {
    let lines = include_str!("../../harness/node/src/remote/format-1.txt").lines();
    let mut transcript = agents::transcript::Transcript::default();
    transcript.lines.push("ERROR: \u{1b}[2J no licence".to_owned());
    let later = transcript_message(transcript).to_vec();
    lines.filter_map(|line| from_hex(line.split_once(' ')?.1)).chain([later]).collect()
});

fuzz_target!(|data: &[u8]| {
    let mut host = RemoteExecutor::new(Duration::ZERO, Duration::ZERO);
    let mut messages = metronome_fuzz::one_damaged(&SAMPLES, data);
    messages.extend([SAMPLES[0].clone(), data.to_vec()]);
    for (now, message) in (0..).map(Duration::from_secs).zip(messages) {
        is_message_of_host(&message);
        if let Some(transcript) = transcript_in(&message) {
            assert!(!transcript.log_lines().any(|line| line.contains(char::is_control)));
        }
        host.handle_message(now, 1, &message);
        host.handle_timeout(now);
        while let Some(output) = host.poll_output() {
            if let RemoteHostOutput::Send { message, .. } = output {
                assert!(is_message_of_host(&message));
            }
        }
    }
});
