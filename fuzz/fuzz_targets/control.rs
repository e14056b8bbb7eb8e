//! Both ends of the control socket: the node answers every line, and a tool reads or refuses every line.
#![no_main]

use harness_drive::control::{Answer, Client, Server};
use libfuzzer_sys::fuzz_target;
use metronome_fuzz::{damaged, folder};
use std::io::{Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};

const SAMPLES: &str = concat!(
    include_str!("../../harness/drive/src/control/format1.txt"),
    include_str!("../../harness/drive/src/control/later.txt")
);
/// The bytes that fit into a socket buffer without a reader.
const SOCKET_BUFFER: usize = 4000;

fuzz_target!(|data: &[u8]| {
    let Some((&which, edits)) = data.split_first() else { return };
    let sample = SAMPLES.lines().filter(|line| line.starts_with('{')).cycle().nth(which.into()).expect("samples");
    let mut line = damaged(sample.as_bytes(), edits);
    line.truncate(SOCKET_BUFFER);
    line.push(b'\n');
    let folder = folder();
    let [node, other] = ["node", "other"].map(|name| folder.path().join(name));

    let mut server = Server::open(node.clone()).expect("a socket");
    let mut tool = UnixStream::connect(node).expect("it listens");
    tool.write_all(&line).expect("it fits into the socket buffer");
    server.serve(|_| Answer::Ok);
    drop(server);
    tool.read_exact(&mut [0]).expect("an answer");

    let listener = UnixListener::bind(&other).expect("a socket");
    let mut client = Client::connect(&other).expect("it listens");
    listener.accept().and_then(|(mut stream, _)| stream.write_all(&line)).expect("it fits into the socket buffer");
    while client.next_answer().is_ok() {}
});
