//! Requests on Pacemaker's local sockets: nothing panics, whatever is damaged in a text or its header, and a client
//! that waits gets exactly one response.
#![no_main]

use harness_drive::cluster::Answer;
use harness_drive::control::{self, Reply};
use harness_drive::pacemaker::codec::{Output, Service, Session, View, encode};
use libfuzzer_sys::fuzz_target;

const SAMPLES: &str = include_str!("../../harness/drive/src/pacemaker/codec/samples.txt");
const WAITS: u32 = 0x200;

fuzz_target!(|data: &[u8]| {
    let (names, texts): (Vec<_>, Vec<_>) = SAMPLES.lines().filter_map(|line| line.split_once(' ')).unzip();
    let mut view = View::default();
    view.names.insert(2, "birch".to_owned());
    let requests = metronome_fuzz::one_damaged(&texts, data);
    for service in Service::ALL {
        let mut session = Session::new(service, 9);
        for (_, text) in names.iter().zip(&requests).filter(|(name, _)| **name == service.name()) {
            let text = String::from_utf8_lossy(text);
            let Ok(bytes) = encode(1, WAITS, &text) else { continue };
            let _ = Session::new(service, 9).handle_request(&metronome_fuzz::damaged(&bytes, data), view.clone());
            let Ok(question) = session.handle_request(&bytes, view.clone()) else { break };
            let answer = control::Answer::Cluster(Answer::Cib { code: 0, output: Some(text.into_owned()) });
            if question.is_some() && session.handle_reply(Reply::Answer(answer)).is_err() {
                break;
            }
            let outputs = std::iter::from_fn(|| session.poll_output());
            assert_eq!(outputs.filter(|output| matches!(output, Output::Response(_))).count(), 1);
        }
    }
});
