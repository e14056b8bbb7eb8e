//! Pins the formats byte for byte: one message of every kind, compared with its bytes in `format-N.txt`. Those of
//! format 1 were written by commit 4bdb6c3.

use super::{Confirmation, Envelope, Finding, Inquiry, Introduction, Message, Orders, Stamp};
use crate::{RecordPart, RecordQuestion};
use agents::fencer;
use agents::standard::{ExecutionStatus, ExitStatus};
use cib_core::cib::{Operation, Request as CibRequest, Version};
use cib_core::replica::{self, MemberId};
use cib_core::xml::Document;
use policy_core::coordinator::attributes::{self, Attribute, SyncPoint, Update, Value};
use policy_core::coordinator::controller::{
    self, Ballot, Clearing, Deletion, Generation, Receiver, RemoteNode, Report,
};
use policy_core::coordinator::transition::LoadMode;
use policy_core::scheduler::graph::{Action, Element, ElementKind, Place, Primitive};
use std::collections::BTreeMap;
use std::time::Duration;

fn place(name: &str, uuid: &str) -> Place {
    Place { name: name.into(), uuid: uuid.into() }
}

fn primitive() -> Primitive {
    Primitive {
        element: "primitive".into(),
        id: "ip".into(),
        long_id: Some("ip:0".into()),
        class: Some("ocf".into()),
        provider: Some("heartbeat".into()),
        agent: Some("IPaddr2".into()),
    }
}

fn controller() -> Vec<(&'static str, Receiver, controller::Message)> {
    use controller::Message;
    let features = || "3.20.5".parse().expect("infallible");
    let ballot = |age| Ballot { owner: 2, round: 7, age, feature_set: features() };
    let remote = || RemoteNode { name: "r1".into(), member: true, host: Some(3), since: 1_767_225_600 };
    let report = Report {
        rc: 7,
        op_status: -1,
        exit_reason: "gone".into(),
        started: 1_767_225_601,
        changed: 1_767_225_602,
        exec_ms: 300,
        queue_ms: 4,
    };
    let element = Element {
        kind: ElementKind::Resource,
        on_cib: false,
        id: 12,
        operation: "start".into(),
        key: "ip_start_0".into(),
        internal_key: Some("ip:0_start_0".into()),
        node: Some(place("n2", "2")),
        router: Some("n1".into()),
    };
    let action = Action {
        element,
        shutdown_lock: Some(1_767_225_600),
        primitive: Some(primitive()),
        attributes: vec![("CRM_meta_timeout".into(), "20000".into())],
        params: vec![("1st".into(), "x".into())],
        downed: vec!["3".into()],
        maintenance: vec![("r1".into(), true)],
    };
    let key = "4:1:7:00000001-0000-4000-8000-000000000000";
    let (all, dc, node) = (Receiver::All, Receiver::Dc, Receiver::Node(300));
    vec![
        ("hello", node, Message::Hello),
        ("noop", all, Message::Noop { from_dc: true }),
        ("vote", all, Message::Vote(ballot(Some(Duration::new(90, 5_000))))),
        ("no-vote", node, Message::NoVote(ballot(None))),
        ("join-announce", dc, Message::JoinAnnounce),
        ("join-offer", node, Message::JoinOffer { join: 3, dc_leaving: false, feature_set: features() }),
        (
            "join-request",
            node,
            Message::JoinRequest {
                join: 3,
                feature_set: features(),
                generation: Some(Generation { admin_epoch: 0, epoch: 12, num_updates: -1 }),
            },
        ),
        (
            "join-result",
            node,
            Message::JoinResult {
                join: 3,
                accepted: true,
                dc_leaving: true,
                feature_set: features(),
                remotes: vec![remote()],
            },
        ),
        ("join-confirm", node, Message::JoinConfirm { join: 3, node_state: "<node_state id=\"2\"/>".into() }),
        ("shutdown-request", all, Message::ShutdownRequest),
        ("do-shutdown", node, Message::DoShutdown),
        ("invoke", node, Message::Invoke { action: Box::new(action), key: key.into(), feature_set: "3.20.5".into() }),
        (
            "result",
            dc,
            Message::Result {
                place: place("n2", "2"),
                resource: "ip".into(),
                key: key.into(),
                operation_key: "ip_monitor_0".into(),
                report,
            },
        ),
        (
            "clear-failures",
            dc,
            Message::ClearFailures(Clearing {
                resource: "ip".into(),
                operation: Some(("monitor".into(), 10_000)),
                place: place("n2", "2"),
                key: key.into(),
            }),
        ),
        ("throttle", all, Message::Throttle { mode: LoadMode::High, max: 16 }),
        ("maintenance-nodes", node, Message::MaintenanceNodes(vec![("r1".into(), true)])),
        (
            "fail-resource",
            node,
            Message::FailResource { resource: "ip".into(), remote: Some("r1".into()), agent: Some(primitive()) },
        ),
        (
            "delete-history",
            node,
            Message::DeleteHistory(Deletion {
                resource: Some("ip".into()),
                place: Some(place("n2", "2")),
                cib_only: true,
                key: Some(key.into()),
            }),
        ),
        ("remote-state", all, Message::RemoteState(remote())),
        ("forget-node", all, Message::ForgetNode { id: Some(4), name: Some("n4".into()) }),
    ]
}

fn attributes() -> Vec<(&'static str, attributes::Message)> {
    use attributes::{Message, Request};
    let update = || Update { set: Some("s".into()), ..Update::new("site", Some("north"), "n1").dampened(5_000) };
    let mut attribute = Attribute::default();
    attribute.delay_ms = 5_000;
    attribute.values.insert("n1".into(), Value { node: "N1".into(), value: Some("north".into()), remote: false });
    let ballot = Ballot { owner: 2, round: 7, age: None, feature_set: "3.20.5".parse().expect("infallible") };
    let failure = Request::ClearFailure {
        resource: Some("ip".into()),
        operation: Some(("monitor".into(), 10_000)),
        node: Some("n1".into()),
    };
    let matching = Request::UpdateMatching { pattern: "^s".into(), update: update() };
    vec![
        ("update", Message::Request(Request::Update(vec![update()]))),
        ("update-matching", Message::Request(matching)),
        ("update-delay", Message::Request(Request::UpdateDelay { name: "site".into(), delay_ms: 70 })),
        ("clear-failure", Message::Request(failure)),
        ("peer-remove", Message::Request(Request::PeerRemove { node: "n4".into(), reap: true })),
        ("refresh", Message::Request(Request::Refresh)),
        ("awaited", Message::Awaited { ticket: 9, until: SyncPoint::Cluster, request: Request::Refresh }),
        ("confirm", Message::Confirm { to: 3, ticket: 9 }),
        ("vote", Message::Vote { to: Some(3), ballot }),
        (
            "sync",
            Message::Sync { to: None, from_writer: true, attributes: BTreeMap::from([("site".into(), attribute)]) },
        ),
    ]
}

fn fencers() -> Vec<(&'static str, Option<&'static str>, fencer::Message)> {
    use fencer::{ActionOffer, DeviceOffer, FenceResult, Message, OperationId, OperationState, Order, Record, Request};
    let id = || OperationId("a1".into());
    let result = || FenceResult {
        rc: ExitStatus(1),
        status: ExecutionStatus::Timeout,
        reason: Some("late".into()),
        output: "off".into(),
    };
    let record = || Record {
        id: id(),
        target: "n3".into(),
        action: "reboot".into(),
        origin: "n1".into(),
        delegate: Some("n2".into()),
        client: "crmd".into(),
        state: OperationState::Exec,
        completed: Some((1_767_225_600, 5)),
        result: Some(result()),
        timeout_ms: 60_000,
    };
    let offer = ActionOffer {
        timeout_ms: Some(40_000),
        delay_max_ms: 3_000,
        delay_base_ms: 1_000,
        required: true,
        disallowed: false,
    };
    let device = DeviceOffer {
        id: "switch".into(),
        agent: "fence_apc".into(),
        verified: true,
        supports_on: true,
        automatic_unfencing: false,
        reboot_action: Some("off".into()),
        requested: offer,
        off: offer,
        on: ActionOffer::default(),
    };
    let order = Order {
        id: id(),
        target: "n3".into(),
        action: "off".into(),
        device: Some("switch".into()),
        client: "crmd".into(),
        timeout_ms: 60_000,
        delay_ms: Some(0),
        allow_self: true,
    };
    let request = Request { token: "t".into(), ..Request::new("crmd", "n3", "off", 60) };
    vec![
        ("query", None, Message::Query { record: record(), relayed_from: Some(id()), allow_self: false }),
        ("offer", Some("n1"), Message::Offer { id: id(), devices: vec![device] }),
        ("execute", Some("n2"), Message::Execute(order)),
        ("executed", Some("n1"), Message::Executed { id: id(), device: Some("switch".into()), result: result() }),
        ("finished", None, Message::Finished { record: record(), merged: true }),
        ("relay", Some("n2"), Message::Relay { request, placeholder: id() }),
        ("history", None, Message::History { records: vec![record()], differential: true }),
        ("cleanup", None, Message::Cleanup { target: Some("n3".into()) }),
    ]
}

fn copies() -> Vec<(&'static str, replica::Message)> {
    use replica::{Message, Offer, Progress};
    let version = Version::new(1, 2, 3);
    let document = || Box::new(Document::parse("<cib epoch=\"2\"><configuration/></cib>").expect("well-formed"));
    let request =
        |origin| Message::Request { origin, view: 5, number: 8, request: Box::new(CibRequest::new(Operation::Erase)) };
    vec![
        ("request", request(None)),
        ("request-kept", request(Some(MemberId(4)))),
        ("stored", Message::Stored { round: 5 << 32, origin: MemberId(2), number: 8 }),
        (
            "offer",
            Message::Offer(Offer { round: 3, version, digest: "d".into(), authority: 9, applied: Progress::default() }),
        ),
        ("sync", Message::Sync { round: 1, document: document(), applied: Progress::default() }),
        ("check", Message::Check { version, digest: "d".into() }),
        ("diverged", Message::Diverged { version, digest: "e".into() }),
    ]
}

/// A message of every kind, with its name.
pub(super) fn samples() -> Vec<(String, Envelope)> {
    let controller =
        controller().into_iter().map(|(k, to, m)| (format!("controller/{k}"), Envelope::Controller(to, m)));
    let attributes = attributes().into_iter().map(|(k, m)| (format!("attributes/{k}"), Envelope::Attributes(m)));
    let fencers =
        fencers().into_iter().map(|(k, to, m)| (format!("fencer/{k}"), Envelope::Fencer(to.map(str::to_owned), m)));
    let copies = copies().into_iter().map(|(k, m)| (format!("cib/{k}"), Envelope::Cib(m.encode())));
    controller.chain(attributes).chain(fencers).chain(copies).collect()
}

/// The order among the samples, twice.
pub(super) fn orders() -> Orders {
    let is_order = |(kind, _, order)| (kind == "invoke").then_some(order);
    Orders { to: 2, all: vec![controller().into_iter().find_map(is_order).expect("there is one"); 2] }
}

/// Numbers of one byte and of more.
const STAMP: Stamp = Stamp { incarnation: 300, count: 5, safe: true };

/// A message of every kind in one format, each as the kind's name and its bytes.
fn written(format: u32) -> Vec<String> {
    let features = vec!["lease".into()];
    let introduction = Introduction {
        incarnation: 300,
        release: "0.1.0".into(),
        oldest: 1,
        newest: 2,
        confirmed: 1,
        features,
        reads_bulk: false,
        concurrent_transitions: false,
        ownership: false,
        inventory: false,
        quorums: Default::default(),
    };
    let later = Introduction { reads_bulk: true, ..introduction.clone() };
    let newest = Introduction { concurrent_transitions: true, ownership: true, ..later.clone() };
    let question = RecordQuestion::new("events").between(Some(1_767_225_600_000), None).after(41);
    let part = RecordPart::new(vec![66, 90, 104], true, Some(42));
    let first = samples().into_iter().map(|(kind, envelope)| (kind, Message::First(envelope)));
    let newer = [
        ("introduction".to_owned(), Message::Introduction(introduction)),
        ("confirmation".to_owned(), Message::Confirmation(Confirmation { format: 2, without: vec!["n4".into()] })),
        ("inquiry".to_owned(), Message::Inquiry(Inquiry { to: 2, number: (300, 7), question })),
        ("finding".to_owned(), Message::Finding(Finding { to: 1, number: (300, 7), found: Ok(part) })),
        ("finding-none".to_owned(), Message::Finding(Finding { to: 1, number: (300, 7), found: Err("no".into()) })),
        ("introduction-orders".to_owned(), Message::Introduction(later)),
        ("orders".to_owned(), Message::Orders(orders())),
        ("introduction-ownership".to_owned(), Message::Introduction(newest.clone())),
    ];
    let ownership = super::ownership::samples().into_iter().map(|it| ("ownership".to_owned(), Message::Ownership(it)));
    let inventory = [(
        "introduction-inventory".to_owned(),
        Message::Introduction(Introduction { inventory: true, ..newest.clone() }),
    )];
    let quorums = super::Quorums { together_since: [(2, 300)].into(), earlier_incarnation: 7 };
    let quorums = Message::Introduction(Introduction { inventory: true, quorums, ..newest });
    let migration = super::migration::samples().map(|it| ("migration".to_owned(), Message::Migration(it)));
    let watchdogs = super::watchdogs::samples().map(|it| ("watchdogs".to_owned(), Message::Watchdogs(it)));
    let newer = newer.into_iter().chain(ownership).chain(inventory).chain(migration).chain(watchdogs);
    let holdings = Message::Ownership(super::ownership::sample_with_holdings());
    let [known, ..] = super::watchdogs::samples();
    let totals = Message::Watchdogs(known.with_totals(&[(1, 13_410), (2, 15_000)].into()));
    let newer = newer.chain([("ownership-holdings".to_owned(), holdings), ("watchdogs-totals".to_owned(), totals)]);
    let newer = newer.chain([("introduction-quorums".to_owned(), quorums)]);
    let all = first.chain(newer.filter(|_| format > 1));
    let hex = |bytes: Vec<u8>| bytes.iter().map(|b| format!("{b:02x}")).collect::<String>();
    all.map(|(kind, message)| format!("{kind} {}", hex(message.encode(STAMP, format)))).collect()
}

#[test]
fn formats_are_unchanged() {
    for (format, pinned) in [(1, include_str!("format-1.txt")), (2, include_str!("format-2.txt"))] {
        let pinned: Vec<&str> = pinned.lines().filter(|line| !line.starts_with('#')).collect();
        let written = written(format);
        for (written, pinned) in written.iter().zip(&pinned) {
            assert_eq!(written, pinned, "format {format}");
        }
        assert_eq!(written.len(), pinned.len(), "format {format}:\n{}", written.join("\n"));
    }
}
