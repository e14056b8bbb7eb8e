//! Clients that break the rules, on sockets with names of their own, beside a ring of one member.

use super::connection::LIMIT;
use super::rings::MARK;
use super::*;
use crate::control_handler::ControlHandler;
use std::fs::{File, OpenOptions};
use std::io::{ErrorKind, Read, Write};
use std::os::unix::fs::FileExt;
use std::os::unix::net::UnixStream;
use std::thread;
use std::time::Instant;
use tempfile::TempDir;
use totem_core::config::{Host, Mode};
use totem_core::member::{Identity, LinkIx};
use totem_core::wire::NodeId;

const CONNECTIONS: usize = 4;

struct Node {
    member: Member,
    handler: ControlHandler,
    sockets: Sockets,
    now: Duration,
    /// Whether the token gets back to the member.
    turning: bool,
    datagrams: Vec<(std::net::SocketAddr, bytes::Bytes)>,
    log: String,
    memory: TempDir,
}

fn settings(memory: &TempDir) -> Settings {
    let prefix = format!("{}/", memory.path().file_name().unwrap().display());
    Settings { prefix, memory: memory.path().to_owned(), connections: CONNECTIONS, backlog: BACKLOG }
}

impl Node {
    fn new() -> Node {
        Node::with_backlog(BACKLOG)
    }

    fn with_backlog(backlog: usize) -> Node {
        let user = rustix::process::geteuid().as_raw();
        let text = format!(
            "totem {{\nversion: 2\ntransport: udpu\n\
             }}\nnodelist {{\nnode {{\nnodeid: 1\n\
             name: a\nring0_addr: 10.0.0.1\n\
             }}\n}}\nuidgid {{\nuid: {user}\n\
             }}\n"
        );
        let config = Config::read(&text, Mode::Strict, &Host::new("a", [])).unwrap();
        let (now, memory) = (Duration::ZERO, tempfile::tempdir().unwrap());
        let ring = member::Config::of(&config, None).without_quorum();
        let member = Member::new(ring, Identity::new(NodeId(1), 1), now).unwrap();
        let sockets =
            Sockets::at(Server::new(), Service::ALL.into_iter(), Settings { backlog, ..settings(&memory) }).unwrap();
        let (handler, log) = (ControlHandler::new(config), String::new());
        let mut node = Node { member, handler, sockets, now, turning: true, datagrams: Vec::new(), log, memory };
        let mut first = None;
        node.until(|node| {
            first = first.take().or_else(|| node.connect().ok());
            node.sockets.server.status().clients == 1
        });
        drop(first);
        node.until(|node| node.sockets.server.status().clients == 0);
        node
    }

    fn turn(&mut self) {
        self.sockets.receive();
        for work in [true, false] {
            while let Some(output) = self.member.poll_output() {
                match output {
                    member::Output::Transmit { to, datagram, .. } => self.datagrams.push((to, datagram)),
                    output => _ = self.sockets.note(&output),
                }
            }
            if work {
                self.sockets.work(self.now, &mut self.member, &mut self.handler);
            }
        }
        self.log.extend(self.sockets.send().into_iter().map(|line| line.text));
        if self.turning {
            self.now += Duration::from_millis(1);
            self.datagrams
                .drain(..)
                .for_each(|(from, bytes)| self.member.handle_datagram(self.now, LinkIx(0), from, bytes));
            self.member.handle_timeout(self.now);
        }
    }

    fn until(&mut self, mut holds: impl FnMut(&mut Node) -> bool) {
        let begin = Instant::now();
        while !holds(self) {
            assert!(begin.elapsed() < Duration::from_secs(120), "{}", self.log);
            self.turn();
            thread::sleep(Duration::from_micros(100));
        }
    }

    fn directories(&self) -> usize {
        self.memory.path().read_dir().unwrap().count()
    }

    fn call(&self) -> UnixStream {
        UnixStream::connect_addr(&settings(&self.memory).address(Service::Cpg).unwrap()).unwrap()
    }

    /// A client, or the error in the answer.
    fn connect(&mut self) -> Result<Client, i32> {
        let (mut stream, mut answer) = (self.call(), vec![0; 12328]);
        stream.write_all(&[u32::MAX, 0, 24, 0, 1 << 20, 0].map(u32::to_ne_bytes).concat()).unwrap();
        stream.read_exact(&mut answer).unwrap();
        if let error @ ..0 = i32::from_ne_bytes(answer[16..20].try_into().unwrap()) {
            return Err(error);
        }
        stream.set_nonblocking(true).unwrap();
        let [requests, _, events] = [40, 4136, 8232].map(|at| {
            let stem = std::ffi::CStr::from_bytes_until_nul(&answer[at..]).unwrap().to_str().unwrap();
            let open = |ending| OpenOptions::new().read(true).write(true).open(format!("{stem}-{ending}")).unwrap();
            Ring { header: open("header"), data: open("data"), at: 0 }
        });
        Ok(Client { stream, requests, events })
    }

    /// A client that has joined the group `g` as the process `pid`.
    fn join(&mut self, pid: u8) -> Client {
        let mut client = self.connect().unwrap();
        let mut join = [0; 168];
        (join[16], join[24], join[152]) = (1, b'g', pid);
        assert!(client.send(&mut join));
        self.until(|_| client.event().is_some());
        client
    }

    /// Sends messages of `size` bytes, each when the last one has come back.
    fn echo(&mut self, client: &mut Client, count: u8, size: usize) {
        for n in 0..count {
            self.until(|_| client.multicast(n, size));
            self.until(|_| client.message().inspect(|message| assert_eq!(*message, vec![n; size])).is_some());
        }
    }
}

/// A client's side of a ring. It leaves the semaphore alone, and goes by the bytes of the stream.
struct Ring {
    header: File,
    data: File,
    /// Its own position, in bytes.
    at: usize,
}

impl Ring {
    fn word(&self, at: u64) -> usize {
        let mut bytes = [0; 4];
        self.header.read_exact_at(&mut bytes, at).unwrap();
        u32::from_ne_bytes(bytes) as usize
    }

    fn set(&self, at: u64, word: u32) {
        self.header.write_all_at(&word.to_ne_bytes(), at).unwrap();
    }

    /// Reads or writes the next bytes.
    fn pass(&mut self, bytes: &mut [u8], copy: impl Fn(&File, &mut [u8], u64) -> io::Result<()>) {
        let (all, count) = (4 * self.word(8), bytes.len());
        let (first, wrapped) = bytes.split_at_mut(count.min(all - self.at));
        copy(&self.data, first, self.at as u64).and_then(|()| copy(&self.data, wrapped, 0)).unwrap();
        self.at = (self.at + count.next_multiple_of(4)) % all;
    }
}

struct Client {
    stream: UnixStream,
    requests: Ring,
    events: Ring,
}

impl Client {
    /// Returns whether there was space.
    fn send(&mut self, request: &mut [u8]) -> bool {
        let (ring, size) = (&mut self.requests, (request.len() as u32).to_ne_bytes());
        let all = 4 * ring.word(8);
        if (4 * ring.word(4) + all - ring.at - 4) % all <= request.len() + 12 {
            return false;
        }
        request[8..12].copy_from_slice(&size);
        ring.pass(&mut [&size, &MARK.to_ne_bytes(), &*request].concat(), |file, bytes, at| {
            file.write_all_at(bytes, at)
        });
        ring.set(0, ring.at as u32 / 4);
        self.stream.write(&[0]).is_ok()
    }

    fn multicast(&mut self, byte: u8, size: usize) -> bool {
        let head = [2, 0, 0, 0, 0, 0, 2, 0, size as u32, 0].map(u32::to_ne_bytes).concat();
        self.send(&mut [head, vec![byte; size]].concat())
    }

    fn event(&mut self) -> Option<Vec<u8>> {
        self.stream.read_exact(&mut [0]).ok()?;
        let mut lead = [0; 8];
        self.events.pass(&mut lead, File::read_exact_at);
        assert_eq!(lead[4..], MARK.to_ne_bytes());
        let mut event = vec![0; u32::from_ne_bytes(lead[..4].try_into().unwrap()) as usize];
        self.events.pass(&mut event, File::read_exact_at);
        self.events.set(4, self.events.at as u32 / 4);
        Some(event)
    }

    fn message(&mut self) -> Option<Vec<u8>> {
        std::iter::from_fn(|| self.event()).find(|event| event[0] == 5).map(|event| event[184..].to_vec())
    }

    fn is_disconnected(&mut self) -> bool {
        !self.stream.read_to_end(&mut Vec::new()).is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
    }
}

#[test]
fn events_wait_behind_a_full_ring_and_a_client_that_never_reads_is_disconnected() {
    let mut node = Node::with_backlog(2 << 20);
    let (mut good, mut late) = (node.join(1), node.join(2));
    node.echo(&mut good, 15, 100_001);
    for n in 0..15 {
        node.until(|_| late.message().inspect(|message| assert_eq!(*message, vec![n; 100_001])).is_some());
    }
    node.echo(&mut good, 33, 100_001);
    node.until(|node| node.log.contains("it does not read its events, and at most 2 MiB wait"));
    assert!(late.is_disconnected());
    node.echo(&mut good, 1, 1);
}

#[test]
fn a_client_that_damages_its_files_loses_only_its_own_connection() {
    let damages: [fn(&mut Client); 8] = [
        |client| client.events.header.set_len(0).unwrap(),
        |client| client.events.set(4, u32::MAX),
        |client| client.requests.data.set_len(0).unwrap(),
        |client| client.requests.data.write_all_at(&[0xa1; 4096], 0).unwrap(),
        |client| client.requests.data.write_all_at(&[0; 4096], 0).unwrap(),
        // A request that is shorter than a header.
        |client| client.requests.data.write_all_at(&[3, MARK].map(u32::to_ne_bytes).concat(), 176).unwrap(),
        // One that seems to be there again and again.
        |client| {
            let size = 4 * client.requests.word(8) as u32 / 2;
            let lead = [size - 8, MARK, 4, 0, size - 8].map(u32::to_ne_bytes).concat();
            [176, 176 + size].into_iter().for_each(|at| client.requests.data.write_all_at(&lead, at.into()).unwrap());
            client.stream.write_all(&[0; 1000]).unwrap();
        },
        |client| {
            client.requests.data.write_all_at(&[16, MARK, 4, 0, 16, 0].map(u32::to_ne_bytes).concat(), 176).unwrap();
            client.requests.header.set_len(0).unwrap();
        },
    ];
    let mut node = Node::new();
    let mut good = node.join(0);
    for (n, damage) in (1..).zip(damages) {
        let mut bad = node.join(n);
        damage(&mut bad);
        if n > 2 {
            // It may be disconnected already.
            let _ = bad.stream.write(&[0]);
        }
        node.echo(&mut good, if n == 2 { 3 } else { 1 }, if n == 2 { 400_000 } else { 1 });
        node.until(|node| {
            node.log.matches("is disconnected from cpg").count() == usize::from(n) && bad.is_disconnected()
        });
        node.until(|node| node.sockets.server.status().clients == 1);
    }
    node.echo(&mut good, 1, 1);
    assert_eq!(node.directories(), 0);
}

#[test]
fn a_sender_is_held_back_while_the_ring_stands_and_loses_nothing_even_if_it_dies() {
    const SIZE: usize = 50_000;
    let mut node = Node::new();
    let (mut sender, mut receiver) = (node.join(1), node.join(2));
    node.turning = false;
    // It goes on although it is told not to, until its ring stays full.
    let (mut sent, mut refused) = (0, 0);
    node.until(|node| {
        let taken = sender.multicast(sent, SIZE);
        (sent, refused) = if taken { (sent + 1, 0) } else { (sent, refused + 1) };
        refused > 100 && node.sockets.server.status().waiting * SIZE > LIMIT - 3 * SIZE
    });
    node.until(|_| sender.requests.word(8240) == 2);
    assert!(node.sockets.server.status().waiting * SIZE < LIMIT + (1 << 20) + SIZE);
    assert_eq!(receiver.requests.word(8240), 0);
    drop(sender);
    node.turning = true;
    // The receiver is as late as it can be: some 8 MB wait for it.
    node.until(|node| node.sockets.server.status().clients == 1);
    for n in 0..sent {
        node.until(|_| receiver.message().inspect(|message| assert_eq!(*message, vec![n; SIZE])).is_some());
    }
}

#[test]
fn requests_that_gather_are_all_taken_in_order_although_no_more_follow() {
    let mut node = Node::new();
    let mut clients = [node.join(1), node.join(2)];
    // Each takes its events only afterwards, and so gets further ahead with every message.
    for n in 0..100 {
        for (size, client) in (1..).zip(&mut clients) {
            assert!(client.multicast(n, size));
        }
        node.turn();
    }
    for client in &mut clients {
        let mut received = Vec::new();
        node.until(|_| {
            received.extend(client.message());
            received.len() == 200
        });
        for size in [1, 2] {
            assert!(received.iter().filter(|message| message.len() == size).map(|message| message[0]).eq(0..100));
        }
    }
}

#[test]
fn connections_are_limited_and_silent_callers_keep_out_nobody() {
    let mut node = Node::new();
    let silent: Vec<_> = (0..100).map(|_| node.call()).collect();
    node.call().write_all(&[b'x'; 24]).unwrap();
    let mut clients: Vec<_> = std::iter::from_fn(|| node.connect().ok()).collect();
    assert_eq!(clients.len(), if rustix::process::geteuid().is_root() { CONNECTIONS } else { CONNECTIONS / 2 });
    assert_eq!(node.connect().err(), Some(-24));
    assert_eq!((&silent[0]).read(&mut [0]).unwrap(), 0, "the oldest have been sent away");
    clients.pop();
    node.until(|node| node.connect().is_ok());
    assert!(node.log.contains("the limit is 4 connections"), "{}", node.log);
    let taken = Sockets::at(Server::new(), Service::ALL.into_iter(), settings(&node.memory)).err().unwrap();
    assert!(not_opened(&taken).ends_with("another ring member on this machine has them"));
}
