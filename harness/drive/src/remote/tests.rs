//! Connections over loopback.

use super::*;
use crate::cluster::{Answer, Request};
use crate::control::{self, Question, Reply};
use crate::keys::exposure;
use crate::node::{Clock, ToolRequest};
use crate::pacemaker::Sockets;
use agents::process::Places;
use harness_node::{RemoteEvent, RemoteOutput};
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap()
}

async fn pair(
    one: Key,
    other: Key,
) -> (Result<Halves, channel::HandshakeError>, Result<Halves, channel::HandshakeError>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let accept = async { channel::accept(listener.accept().await.unwrap().0, &other).await };
    let connect = async { channel::connect(TcpStream::connect(address).await.unwrap(), &one).await };
    tokio::join!(connect, accept)
}

type Halves = (channel::Sender, channel::Receiver);

#[test]
fn messages_of_all_sizes_arrive_whole_and_in_order() {
    runtime().block_on(async {
        let (one, other) = pair(Key::new(b"a secret"), Key::new(b"a secret")).await;
        let ((mut to, _keep), (_keep_too, mut from)) = (one.unwrap(), other.unwrap());
        let sizes = [0, 1, 65_000, 65_518, 65_519, 1_000_000];
        let send = async {
            for size in sizes {
                to.send(&vec![size as u8; size]).await.unwrap();
            }
            assert!(to.send(&vec![0; channel::MESSAGE_LIMIT + 1]).await.is_err());
        };
        let receive = async {
            for size in sizes {
                assert_eq!(from.receive().await.unwrap(), vec![size as u8; size]);
            }
        };
        tokio::join!(send, receive);
    });
}

#[test]
fn a_later_format_is_accepted_and_one_without_inner_encryption_is_not() {
    runtime().block_on(async {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let key = Key::new(b"a secret");
        let handshake = async |offer: &[u8]| {
            let accept = async { channel::accept(listener.accept().await.unwrap().0, &key).await };
            let connect =
                async { channel::connect_offering(TcpStream::connect(address).await.unwrap(), &key, offer).await };
            tokio::join!(connect, accept)
        };
        for offer in [&[2][..], &[3, 3]] {
            let (connected, accepted) = handshake(offer).await;
            let ((mut to, mut back), (mut answer, mut from)) = (connected.unwrap(), accepted.unwrap());
            to.send(b"question").await.unwrap();
            assert_eq!(from.receive().await.unwrap(), b"question");
            answer.send(b"answer").await.unwrap();
            assert_eq!(back.receive().await.unwrap(), b"answer");
        }
        let (connected, accepted) = handshake(&[]).await;
        assert!(connected.is_err());
        std::assert_matches!(accepted.err(), Some(channel::HandshakeError::Outdated));
    });
}

#[test]
fn a_host_without_inner_encryption_is_refused_by_name() {
    runtime().block_on(async {
        let (requests, _asked) = tokio::sync::mpsc::channel(8);
        let mut connections = Connections::new(Some(Key::new(b"a secret")), Sockets::new(requests).node);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        connections.carry_out("r1", to(listener.local_addr().unwrap()));
        let (mut host, mut buffer) = (listener.accept().await.unwrap().0, [0; 256]);
        let mut noise = channel::builder(&channel::digest(b"a secret")).build_responder().unwrap();
        noise.read_message(&channel::read_packet(&mut host).await.unwrap(), &mut buffer).unwrap();
        let length = noise.write_message(&[], &mut buffer).unwrap();
        channel::write_packet(&mut host, &buffer[..length]).await.unwrap();
        assert_eq!(event(&mut connections).await, RemoteEvent::Refused { bad_key: true });
        let note = "remote host r1 is not connected: it runs an old release of Metronome: upgrade it to 0.6.0 first";
        assert_eq!(connections.take_notes(), [note]);
    });
}

#[test]
fn another_key_is_told_apart_from_silence() {
    runtime().block_on(async {
        let (one, other) = pair(Key::new(b"a secret"), Key::new(b"another")).await;
        assert!(matches!(one, Err(channel::HandshakeError::OtherKey)));
        assert!(matches!(other, Err(channel::HandshakeError::OtherKey)));
    });
}

/// Release 0.6.0 writes frames in this way, so they must never change.
#[test]
fn frames_are_as_they_were_released() {
    let caller = Caller { user: Some("root".to_owned()), groups: vec!["g".to_owned()] };
    for (frame, bytes) in [
        (Frame::Message(vec![1, 2]), &b"\0\x02\x01\x02"[..]),
        (Frame::Ask(300, caller, "\"leave\"".to_owned()), b"\x01\xac\x02\x01\x04root\x01\x01g\x07\"leave\""),
        (Frame::Answer(7, "{}".to_owned()), b"\x02\x07\x02{}"),
    ] {
        assert_eq!(frame.encode(), bytes);
        assert_eq!(Frame::decode(bytes), Some(frame));
    }
    assert_eq!(Frame::decode(b"\x03"), None);
}

#[test]
fn a_key_file_has_a_length() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("authkey");
    assert!(Key::read(&path).unwrap_err().to_string().contains("authkey"));
    std::fs::write(&path, [7; 15]).unwrap();
    assert!(Key::read(&path).unwrap_err().to_string().ends_with("a key has 16 to 65536 bytes, not 15"));
    std::fs::write(&path, [7; 16]).unwrap();
    assert_eq!(Key::read(&path).unwrap(), Key::new(&[7; 16]));
    assert!(exposure(&path).is_none_or(|told| told.contains("chmod 400")));
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o644)).unwrap();
    assert!(exposure(&path).unwrap().contains("authkey"));
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o640)).unwrap();
    assert_eq!(exposure(&path), None);
}

/// The hello and the introduction of the node `n1` with this release.
fn greeting(release: &str) -> [Vec<u8>; 2] {
    let body = postcard::to_vec(&(2_u32, release, Some("n1"))).unwrap();
    [harness_node::remote_hello().to_vec(), postcard::to_vec(&(6_u32, "introduction", body)).unwrap()]
}

async fn greet(address: SocketAddr, key: &Key, release: &str) -> Halves {
    let mut node = channel::connect(TcpStream::connect(address).await.unwrap(), key).await.unwrap();
    for message in greeting(release) {
        node.0.send(&Frame::Message(message).encode()).await.unwrap();
    }
    node
}

/// Starts a host without resources. Returns its address, a sender that ends it, and its log.
fn host(key: &Key) -> (SocketAddr, tokio::sync::oneshot::Sender<()>, tokio::sync::mpsc::UnboundedReceiver<String>) {
    let (log, lines) = tokio::sync::mpsc::unbounded_channel();
    let listener = listen("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = listener.local_addr().unwrap();
    let (end, ended) = tokio::sync::oneshot::channel::<()>();
    let io = HostAdapters {
        clock: Clock::default(),
        listener,
        key: key.clone(),
        places: Places::default(),
        start_state: None,
        control: None,
        log: Box::new(move |line| drop(log.send(line.text.clone()))),
        stop: Box::pin(async {
            let _ = ended.await;
        }),
        abandon: Box::pin(std::future::pending()),
    };
    tokio::task::spawn_local(async { serve(io).await.unwrap() });
    (address, end, lines)
}

async fn event(connections: &mut Connections) -> RemoteEvent {
    tokio::time::timeout(Duration::from_secs(20), connections.next()).await.unwrap().1
}

fn to(address: SocketAddr) -> RemoteOutput {
    RemoteOutput::Connect { address: address.ip().to_string(), port: address.port() }
}

#[test]
fn a_node_connects_and_a_host_that_leaves_asks_to_shut_down() {
    let local = tokio::task::LocalSet::new();
    local.block_on(&runtime(), async {
        let key = Key::new(b"a secret of some length");
        let (requests, mut asked) = tokio::sync::mpsc::channel(8);
        let mut connections = Connections::new(Some(key.clone()), Sockets::new(requests).node);
        let (address, end, _) = host(&key);
        connections.carry_out("r1", to(address));
        assert_eq!(event(&mut connections).await, RemoteEvent::Connected);
        for message in greeting("0.6.0") {
            connections.carry_out("r1", RemoteOutput::Send(message.into()));
        }
        assert!(matches!(event(&mut connections).await, RemoteEvent::Message(_)));
        end.send(()).unwrap();
        let ToolRequest { question, host, reply, .. } = asked.recv().await.unwrap();
        let Question::Request(control::Request::Cluster(request)) = question else { panic!() };
        let Request::SetAttribute { node, name, value, .. } = request else { panic!() };
        assert_eq!((host.as_deref(), node, name.as_str()), (Some("r1"), None, "shutdown"));
        assert!(value.unwrap().parse::<u64>().unwrap() > 1_000_000_000);
        reply.send(Reply::Answer(control::Answer::Cluster(Answer::Accepted))).unwrap();
        // The cluster ends the connection, so the host has nothing left to wait for.
        connections.carry_out("r1", RemoteOutput::Disconnect);
        connections.carry_out("r2", to(address));
        loop {
            match event(&mut connections).await {
                RemoteEvent::Refused { bad_key } => break assert!(!bad_key),
                // The host had not ended yet.
                RemoteEvent::Connected | RemoteEvent::Closed => connections.carry_out("r2", to(address)),
                RemoteEvent::Message(_) => {}
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    });
}

/// If a ping hid the announcement of a takeover, a healthy host would be fenced.
#[test]
fn sending_to_a_closed_connection_does_not_lose_its_last_message() {
    runtime().block_on(async {
        let key = Key::new(b"a secret of some length");
        let (requests, _asked) = tokio::sync::mpsc::channel(8);
        let mut connections = Connections::new(Some(key.clone()), Sockets::new(requests).node);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        for task_ends_first in [false, true].repeat(10) {
            connections.carry_out("r1", to(listener.local_addr().unwrap()));
            let mut host = channel::accept(listener.accept().await.unwrap().0, &key).await.unwrap();
            assert_eq!(event(&mut connections).await, RemoteEvent::Connected);
            host.0.send(&Frame::Message(b"last".to_vec()).encode()).await.unwrap();
            drop(host);
            if task_ends_first {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            connections.carry_out("r1", RemoteOutput::Send("ping".into()));
            assert_eq!(event(&mut connections).await, RemoteEvent::Message("last".into()), "{task_ends_first}");
            assert_eq!(event(&mut connections).await, RemoteEvent::Closed);
        }
    });
}

#[test]
fn a_burst_of_messages_does_not_hide_a_takeover() {
    runtime().block_on(async {
        let key = Key::new(b"a secret of some length");
        let (requests, _asked) = tokio::sync::mpsc::channel(8);
        let mut connections = Connections::new(Some(key.clone()), Sockets::new(requests).node);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        connections.carry_out("r1", to(listener.local_addr().unwrap()));
        let mut host = channel::accept(listener.accept().await.unwrap().0, &key).await.unwrap();
        assert_eq!(event(&mut connections).await, RemoteEvent::Connected);
        host.0.send(&Frame::Message(b"taken over".to_vec()).encode()).await.unwrap();
        (0..2000).for_each(|_| connections.carry_out("r1", RemoteOutput::Send("execute".into())));
        assert_eq!(event(&mut connections).await, RemoteEvent::Message("taken over".into()));
        for _ in 0..2000 {
            assert_eq!(Frame::decode(&host.1.receive().await.unwrap()), Some(Frame::Message(b"execute".to_vec())));
        }
        // The memory for a host that does not read is limited.
        (0..=MAX_UNSENT_MESSAGES).for_each(|_| connections.carry_out("r1", RemoteOutput::Send("execute".into())));
        assert_eq!(event(&mut connections).await, RemoteEvent::Closed);
    });
}

#[test]
fn a_host_closes_the_connection_of_a_replaced_node_without_a_reset() {
    tokio::task::LocalSet::new().block_on(&runtime(), async {
        let key = Key::new(b"a secret of some length");
        let (address, _end, _) = host(&key);
        let (mut sender, mut receiver) = greet(address, &key, "0.6.0").await;
        receiver.receive().await.unwrap();
        let _successor = greet(address, &key, "0.6.0").await;
        while receiver.receive().await.is_ok() {}
        for _ in 0..3 {
            assert!(sender.send(b"ping").await.is_ok());
        }
    });
}

#[test]
fn a_host_refuses_a_node_of_0_5_0_before_it_takes_over() {
    tokio::task::LocalSet::new().block_on(&runtime(), async {
        let key = Key::new(b"a secret of some length");
        let (address, _end, mut log) = host(&key);
        let (_sender, mut receiver) = greet(address, &key, "0.5.0").await;
        assert!(receiver.receive().await.is_err(), "it is not welcomed");
        while log.recv().await.unwrap() != "waiting for a node of the cluster" {}
        assert_eq!(log.recv().await.unwrap(), "refused 127.0.0.1: n1 runs Metronome 0.5.0: upgrade it to 0.6.0 first");
    });
}

#[test]
fn a_node_without_the_key_is_refused() {
    let local = tokio::task::LocalSet::new();
    local.block_on(&runtime(), async {
        let (requests, _asked) = tokio::sync::mpsc::channel(8);
        let (address, _end, _) = host(&Key::new(b"a secret of some length"));
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("authkey");
        let keys = [None, Some(Key::new(b"another of some length")), Some(Key::in_file(&path))];
        for (key, why) in keys.into_iter().zip(["no key", "a different key", "authkey: No such file"]) {
            let mut connections = Connections::new(key, Sockets::new(requests.clone()).node);
            connections.carry_out("r1", to(address));
            assert_eq!(event(&mut connections).await, RemoteEvent::Refused { bad_key: true });
            let notes = connections.take_notes();
            assert!(notes.len() == 1 && notes[0].contains(why), "{notes:?}");
        }
        // It is installed while the node runs.
        let mut connections = Connections::new(Some(Key::in_file(&path)), Sockets::new(requests).node);
        std::fs::write(&path, b"a secret of some length").unwrap();
        connections.carry_out("r1", to(address));
        assert_eq!(event(&mut connections).await, RemoteEvent::Connected);
    });
}

#[test]
fn a_host_takes_both_keys_while_one_is_renewed() {
    let directory = tempfile::tempdir().unwrap();
    let (key, next) = (directory.path().join("authkey"), directory.path().join("authkey.next"));
    let admitted =
        || [1, 2, 3].map(|byte| runtime().block_on(pair(Key::new(&[byte; 32]), Key::in_file(&key))).0.is_ok());
    std::fs::write(&key, [1; 32]).unwrap();
    std::fs::write(&next, [2; 32]).unwrap();
    assert_eq!(admitted(), [true, true, false]);
    std::fs::rename(&next, &key).unwrap();
    assert_eq!(admitted(), [false, true, false]);
}
