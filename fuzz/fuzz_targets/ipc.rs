//! Requests of local clients to a member that is in a ring: nothing panics, no message is too large for a client, and
//! nothing is left when all have hung up.
#![no_main]

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use totem_core::config::{Cmap, Config, CsError, Host, KeyChange, Mode, Value};
use totem_core::ipc::{ClientId, KeyStore, MAX_MESSAGE, Output, Peer, Request, Server, Service};
use totem_core::member::{self, Identity, LinkIx, Member};
use totem_core::quorum::{Options, Roster};
use totem_core::wire::NodeId;

const CONF: &str = "totem {\nversion: 2\ntransport: udpu\n\
    }\nnodelist {\nnode {\nnodeid: 1\n\
    name: a\nring0_addr: 10.0.0.1\n\
    }\n}\nquorum {\nprovider: corosync_votequorum\n\
    device {\nmodel: net\nvotes: 1\n\
    }\n}\n";

struct Store(&'static Config, Cmap);

impl KeyStore for Store {
    fn config(&self) -> &Config {
        self.0
    }

    fn keys(&self) -> &Cmap {
        &self.1
    }

    fn write(&mut self, _: &mut Member, key: &str, value: Option<Value>) -> Result<(), CsError> {
        match value {
            Some(value) => self.1.client_set(key, value),
            None => self.1.client_remove(key),
        }
    }

    fn take_changes(&mut self) -> Vec<KeyChange> {
        self.1.take_changes()
    }

    fn statistics(&self, _: &Member) -> Cmap {
        Cmap::default()
    }

    fn clear_statistics(&mut self, _: &Member, _: &str) {}
}

type Datagrams = Vec<(SocketAddr, Bytes)>;

/// One iteration of a driver whose datagrams loop back in the next one.
fn run_once(now: &mut Duration, sent: &mut Datagrams, member: &mut Member, server: &mut Server, store: &mut Store) {
    *now += Duration::from_millis(20);
    server.work(*now, member, store);
    sent.drain(..).for_each(|(from, datagram)| member.handle_datagram(*now, LinkIx(0), from, datagram));
    member.handle_timeout(*now);
    while let Some(output) = member.poll_output() {
        match output {
            member::Output::Transmit { to, datagram, .. } => sent.push((to, datagram)),
            output => _ = server.handle_output(&output),
        }
    }
    while let Some(output) = server.poll_output() {
        if let Output::Response(_, message) | Output::Event(_, message) = output {
            assert!(
                message.size() <= MAX_MESSAGE && message.pieces()[0][8..12] == (message.size() as u32).to_le_bytes()
            );
        }
    }
}

fuzz_target!(|data: &[u8]| {
    static CONFIG: std::sync::LazyLock<Config> =
        std::sync::LazyLock::new(|| Config::read(CONF, Mode::Strict, &Host::new("a", [])).unwrap());
    for service in Service::ALL {
        let _ = Request::decode(service, &Bytes::copy_from_slice(data));
    }

    let (mut now, mut server, mut store) = (Duration::ZERO, Server::new(), Store(&CONFIG, Cmap::default()));
    let options = Options::at_start(&CONFIG.quorum, Roster::of(&CONFIG), 0, &mut Vec::new()).ok();
    let mut member = Member::new(member::Config::of(&CONFIG, options), Identity::new(NodeId(1), 1), now).unwrap();
    let mut sent = Vec::new();
    while member.status().synchronising {
        run_once(&mut now, &mut sent, &mut member, &mut server, &mut store);
    }
    let client = |n: u8| (ClientId(u64::from(n % 10)), Service::ALL[usize::from(n % 5)]);
    (0..10)
        .map(client)
        .for_each(|(id, service)| server.handle_connect(id, Peer::new(service, 1, id.0 as u32 / 5, "fuzz")));
    // Fields are sparse, so a request is encoded as its client, its number, and pairs of offset and byte.
    for line in data.split(|byte| *byte == 0xfe).take(32) {
        run_once(&mut now, &mut sent, &mut member, &mut server, &mut store);
        let [who, number, fields @ ..] = line else { continue };
        let ((id, service), mut bytes) = (client(*who), vec![0; 600]);
        for pair in fields.chunks_exact(2) {
            let at = usize::from(pair[0]);
            bytes[if at < 128 { 16 + at / 2 } else { 4 * (at - 128) }] = pair[1];
        }
        bytes[..12].copy_from_slice(&[u32::from(number % 14), 0, 600].map(u32::to_le_bytes).concat());
        match Request::decode(service, &bytes.into()) {
            Ok(request) => server.handle_request(id, request),
            Err(_) => server.handle_hang_up(id),
        }
    }
    (0..10).for_each(|n| server.handle_hang_up(client(n).0));
    for _ in 0..200 {
        if server.status().clients > 0 {
            run_once(&mut now, &mut sent, &mut member, &mut server, &mut store);
        }
    }
    assert_eq!(server.status().clients, 0);
});
