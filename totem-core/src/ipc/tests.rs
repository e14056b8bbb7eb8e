//! A server beside a ring of one member. That Corosync's libraries read these bytes as they read Corosync's is checked
//! by `.ci/beneath`.

use super::*;
use crate::config::{Cmap, Config, CsError, Host, KeyChange, Mode, Value};
use crate::groups::{GroupName, MAX_PART};
use crate::member::{self, Identity, LinkIx, Member};
use crate::quorum::{Options, Roster};
use crate::wire::NodeId;
use bytes::Bytes;
use std::time::Duration;

struct Store(Config, Cmap);

impl KeyStore for Store {
    fn config(&self) -> &Config {
        &self.0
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

struct Node {
    now: Duration,
    member: Member,
    server: Server,
    store: Store,
    clients: Vec<Service>,
    outputs: Vec<Output>,
    /// Outputs of the member that were for no client.
    others: Vec<member::Output>,
}

/// A request of `size` bytes with these fields.
fn bytes(number: u32, size: usize, fields: &[(usize, &[u8])]) -> Bytes {
    let mut bytes = vec![0; size];
    for (at, field) in [(0, &number.to_le_bytes()[..]), (8, &(size as u32).to_le_bytes())].iter().chain(fields) {
        bytes[*at..at + field.len()].copy_from_slice(field);
    }
    bytes.into()
}

fn named(number: u32, size: usize, name: &[u8], more: &[(usize, &[u8])]) -> Bytes {
    bytes(number, size, &[&[(16, &[name.len() as u8][..]), (24, name)], more].concat())
}

fn join(group: &[u8]) -> Bytes {
    named(0, 168, group, &[(152, &[42])])
}

fn multicast(payload: &[u8]) -> Bytes {
    bytes(2, 40 + payload.len(), &[(32, &(payload.len() as u32).to_le_bytes()), (40, payload)])
}

fn part(kind: u8, total: usize, payload: &[u8]) -> Bytes {
    let sizes = [total, payload.len()].map(|size| (size as u32).to_le_bytes());
    bytes(12, 56 + payload.len(), &[(32, &sizes[0]), (40, &sizes[1]), (48, &[kind]), (56, payload)])
}

fn word(message: &[u8], at: usize) -> u32 {
    u32::from_le_bytes(message[at..at + 4].try_into().unwrap())
}

impl Node {
    /// A node that is in no ring yet.
    fn new(server: Server) -> Node {
        let text = "totem {\nversion: 2\ntransport: udpu\n\
            }\nnodelist {\nnode {\nnodeid: 1\n\
            name: a\nring0_addr: 10.0.0.1\n\
            }\n}\nquorum {\nprovider: corosync_votequorum\n\
            device {\nmodel: net\nvotes: 1\n\
            }\n}\nuidgid {\nuid: 7\n}\n";
        let config = Config::read(text, Mode::Strict, &Host::new("a", [])).unwrap();
        let options = Options::at_start(&config.quorum, Roster::of(&config), 0, &mut Vec::new()).unwrap();
        let now = Duration::ZERO;
        let member = Member::new(member::Config::of(&config, Some(options)), Identity::new(NodeId(1), 1), now).unwrap();
        let store = Store(config.clone(), config.view());
        Node { now, member, server, store, clients: Vec::new(), outputs: Vec::new(), others: Vec::new() }
    }

    fn running() -> Node {
        let mut node = Node::new(Server::new());
        node.run(1);
        node
    }

    fn run(&mut self, seconds: u64) {
        let end = self.now + Duration::from_secs(seconds);
        while self.now < end {
            let mut sent = Vec::new();
            for work in [true, false] {
                while let Some(output) = self.member.poll_output() {
                    match output {
                        member::Output::Transmit { to, datagram, .. } => sent.push((to, datagram)),
                        output if !self.server.handle_output(&output) => self.others.push(output),
                        _ => {}
                    }
                }
                if work {
                    self.server.work(self.now, &mut self.member, &mut self.store);
                }
            }
            self.outputs.extend(std::iter::from_fn(|| self.server.poll_output()));
            let due = [self.member.poll_timeout(), self.server.poll_timeout(), Some(end)].into_iter().flatten().min();
            self.now = due.filter(|_| sent.is_empty()).unwrap_or_default().max(self.now + Duration::from_micros(200));
            sent.into_iter()
                .for_each(|(from, datagram)| self.member.handle_datagram(self.now, LinkIx(0), from, datagram));
            self.member.handle_timeout(self.now);
        }
    }

    fn connect(&mut self, service: Service, uid: u32) -> ClientId {
        let id = ClientId(self.clients.len() as u64);
        self.clients.push(service);
        self.server.handle_connect(id, Peer::new(service, 1000 + id.0 as u32, uid, "test"));
        id
    }

    fn send(&mut self, id: ClientId, request: &Bytes) {
        self.server.handle_request(id, Request::decode(self.clients[id.0 as usize], request).unwrap());
    }

    /// Takes the responses or the events for a client.
    fn take(&mut self, id: ClientId, events: bool) -> Vec<Vec<u8>> {
        let bytes = |output: &Output| match output {
            Output::Response(to, message) if *to == id && !events => Some(message.pieces().concat()),
            Output::Event(to, message) if *to == id && events => Some(message.pieces().concat()),
            _ => None,
        };
        let taken: Vec<_> = self.outputs.iter().filter_map(bytes).collect();
        self.outputs.retain(|output| bytes(output).is_none());
        taken
            .iter()
            .for_each(|message| assert!(word(message, 8) as usize == message.len() && message.len() <= MAX_MESSAGE));
        taken
    }

    /// The results in the responses that have come within a second.
    fn ask(&mut self, id: ClientId, request: &Bytes) -> Vec<u32> {
        self.send(id, request);
        self.run(1);
        self.results(id)
    }

    fn results(&mut self, id: ClientId) -> Vec<u32> {
        self.take(id, false).iter().map(|response| word(response, 16)).collect()
    }

    fn access_list(&self) -> AccessList {
        let access_list = |output: &Output| {
            if let Output::AccessList(access_list) = output { Some(access_list.clone()) } else { None }
        };
        self.outputs.iter().rev().find_map(access_list).unwrap_or_default()
    }
}

#[test]
fn sizes_that_no_library_sends_are_malformed_and_nonsense_gets_an_error() {
    let decode = |bytes: Bytes| Request::decode(Service::Cpg, &bytes).err();
    assert_eq!(decode(Bytes::from_static(&[0; 7])), Some(Malformed::Short { need: 12, have: 7 }));
    assert_eq!(decode(join(b"g").slice(..100)), Some(Malformed::Size { said: 168, have: 100 }));
    assert_eq!(decode(bytes(2, 44, &[(32, &[5])])), Some(Malformed::Short { need: 45, have: 44 }));
    let endless = bytes(0, 300, &[(280, &[0xff; 8])]);
    assert!(Request::decode(Service::Cmap, &endless).is_err());

    let mut node = Node::running();
    let id = node.connect(Service::Cpg, 0);
    assert_eq!(node.ask(id, &bytes(99, 16, &[])), [7]);
    assert_eq!(node.ask(id, &bytes(0, 168, &[(16, &[129])])), [13]);
    assert_eq!(node.ask(id, &bytes(9, 16, &[])), [19]);
}

#[test]
fn root_and_those_named_may_connect_once_there_is_a_ring() {
    let mut node = Node::new(Server::new());
    assert_eq!(node.access_list().admit(0, 0), Err(Refusal::TryAgain));
    node.run(1);
    let admitted =
        |node: &Node| [(0, 5), (5, 0), (7, 5), (5, 7), (5, 8)].map(|(u, g)| node.access_list().admit(u, g).is_ok());
    assert_eq!(admitted(&node), [true, true, true, false, false]);
    let id = node.connect(Service::Cmap, 0);
    node.send(id, &named(0, 297, b"uidgid.gid.8", &[(280, &[1]), (288, &[2]), (296, &[1])]));
    node.run(1);
    std::assert_matches!(
        node.outputs[..],
        [.., Output::AccessList(_), Output::Response(..)],
        "who is answered can rely on it"
    );
    assert_eq!(admitted(&node), [true, true, true, false, true]);
    assert_eq!(node.ask(id, &named(1, 280, b"uidgid.gid.8", &[])), [1, 1]);
    assert_eq!(admitted(&node), [true, true, true, false, false]);
}

#[test]
fn only_root_joins_the_groups_of_the_node_and_pacemaker_none_beside_resources() {
    let mut node = Node::new(Server::beside_resources());
    node.run(1);
    node.member.join(GroupName::new("metronome").unwrap()).unwrap();
    let (user, root) = (node.connect(Service::Cpg, 7), node.connect(Service::Cpg, 0));
    for group in [&b"metronome"[..], b"metronome\0", b"metronome-errands", b"metronome.services", b"crmd\0"] {
        assert_eq!(node.ask(user, &join(group)), [11]);
    }
    assert_eq!(node.ask(user, &multicast(b"forged")), [], "a multicast has no response");
    assert_eq!(node.ask(user, &part(1, 9, b"forged")), [12]);
    assert_eq!(node.ask(root, &join(b"cib\0")), [11]);
    assert_eq!(node.ask(root, &join(b"metronome")), [1]);
    node.ask(root, &multicast(b"by root"));
    let heard = |output: &member::Output| match output {
        member::Output::Message { payload, .. } => Some(payload.clone()),
        _ => None,
    };
    assert_eq!(
        node.others.iter().filter_map(heard).collect::<Vec<_>>(),
        ["by root"],
        "once, for the node's own connection"
    );
}

#[test]
fn multicasts_wait_for_the_ring_in_their_order_also_after_their_sender_has_gone() {
    let mut node = Node::running();
    let (sender, hearer) = (node.connect(Service::Cpg, 0), node.connect(Service::Cpg, 0));
    node.ask(hearer, &named(0, 168, b"g", &[(152, &[1])]));
    node.ask(sender, &join(b"g"));
    node.take(hearer, true);
    let large = vec![7; MAX_PART];
    let mut weight = 0;
    let small = (0..3000u32).map(|n| multicast(&n.to_le_bytes().repeat(100)));
    for request in small.chain([part(1, MAX_PART + 1, &large), part(3, MAX_PART + 1, &[8]), multicast(b"last")]) {
        weight += Request::decode(Service::Cpg, &request).unwrap().weight();
        node.send(sender, &request);
    }
    node.server.handle_hang_up(sender);
    node.server.work(node.now, &mut node.member, &mut node.store);
    assert!(node.server.status().waiting > 2500, "one call does little");
    node.run(5);

    let events = node.take(hearer, true);
    assert!((0..3000).eq(events[..3000].iter().map(|event| word(event, 184))));
    let rest: Vec<_> = events[3000..].iter().map(|event| (word(event, 0), event.len())).collect();
    assert_eq!(rest, [(17, 200 + MAX_PART), (17, 201), (5, 188), (4, 184 + 2 * 24)]);
    let receipt = |output: &Output| if let Output::Receipt(_, weight) = output { *weight } else { 0 };
    assert!(node.outputs.iter().map(receipt).sum::<usize>().abs_diff(weight) < RECEIPT);
    assert!(node.outputs.contains(&Output::Forgotten(sender)));
    assert_eq!(node.server.status(), Status { clients: 1, waiting: 0 });
    assert!(
        !node.others.iter().any(|output| matches!(output, member::Output::Message { .. } | member::Output::Group(_)))
    );
}

#[test]
fn parts_must_add_up_to_a_message_that_members_take() {
    let mut node = Node::running();
    let id = node.connect(Service::Cpg, 0);
    node.ask(id, &join(b"g"));
    let parts = [(3, 2, "a"), (1, 65 << 20, "a"), (1, 1, "ab"), (1, 3, "a"), (3, 3, "b")];
    let results = parts.map(|(kind, total, payload)| node.ask(id, &part(kind, total, payload.as_bytes()))[0]);
    assert_eq!(results, [16, 26, 7, 1, 7]);
}

#[test]
fn while_the_ring_changes_joins_are_to_be_tried_again() {
    let mut node = Node::new(Server::new());
    let id = node.connect(Service::Cpg, 0);
    assert_eq!(node.ask(id, &join(b"g")), [6]);
    let holds: Vec<_> = node.outputs.iter().filter(|output| matches!(output, Output::Hold(_))).collect();
    assert_eq!(holds, [&Output::Hold(true), &Output::Hold(false)]);
    let rings: Vec<_> = node.take(id, true).iter().map(|event| [0, 40, 44].map(|at| word(event, at))).collect();
    assert_eq!(rings, [[13, 1, 1]], "also a client in no group is told of the ring");
}

#[test]
fn a_shutdown_and_a_reload_are_answered_when_their_outcome_is_known() {
    let mut node = Node::running();
    let (tracker, tool) = (node.connect(Service::Cfg, 0), node.connect(Service::Cfg, 0));
    assert_eq!(node.ask(tool, &bytes(7, 16, &[])), []);
    node.server.handle_reloaded(false);
    node.run(1);
    assert_eq!(node.results(tool), [7]);

    assert_eq!(node.ask(tracker, &bytes(10, 24, &[])), [1]);
    assert_eq!(node.ask(tool, &bytes(3, 24, &[])), []);
    assert_eq!(node.take(tracker, true).len(), 1);
    assert_eq!((node.ask(tracker, &bytes(4, 24, &[])), node.results(tool)), (vec![1], vec![10]));
    assert_eq!(node.ask(tool, &bytes(3, 24, &[])), []);
    node.server.handle_hang_up(tracker);
    node.run(1);
    assert_eq!(node.results(tool), [1], "who has gone agrees");
}

#[test]
fn a_device_registers_and_votes_for_the_ring_that_it_was_told_of() {
    let mut node = Node::running();
    let id = node.connect(Service::Votequorum, 0);
    assert_eq!(node.ask(id, &bytes(3, 32, &[(24, &[2])])), [1]);
    let list = node.take(id, true).remove(0);
    assert_eq!(node.ask(id, &bytes(5, 272, &[(16, b"disk")])), [1]);
    assert!(node.outputs.contains(&Output::Device));
    let vote = |ring: &[u8]| bytes(8, 296, &[(16, b"disk"), (272, &[1]), (280, ring)]);
    assert_eq!((node.ask(id, &vote(&[9])), node.ask(id, &vote(&list[32..48]))), (vec![22], vec![1]));
    assert_eq!(node.ask(id, &bytes(7, 528, &[(16, b"disk"), (271, b"other")])), [1]);
    node.send(id, &bytes(0, 24, &[]));
    node.run(1);
    let info = node.take(id, false).remove(0);
    assert_eq!((word(&info, 44), word(&info, 52), &info[60..66]), (2, 2 | 64 | 128 | 256, &b"other\0"[..]));
}

#[test]
fn what_one_connection_holds_is_bounded() {
    let mut node = Node::running();
    for (service, request, limit) in
        [(Service::Cmap, bytes(4, 280, &[]), 1024), (Service::Cpg, bytes(5, 160, &[(152, &[3])]), 64)]
    {
        let id = node.connect(service, 0);
        (0..limit).for_each(|_| node.send(id, &request));
        assert_eq!(node.ask(id, &request)[limit - 1..], [1, 18]);
    }
}
