use super::*;
use crate::cluster::{Answer, FencingRow};
use cib_core::patch::Patch;
use cib_core::xml::Document;
use harness_node::FencingQuestion;

fn view() -> View {
    let report = NodeReport { id: 1, name: "ash".into(), ..NodeReport::default() };
    View { report, names: [(1, "ash".into()), (2, "birch".into())].into(), members: vec![1], ..View::default() }
}

/// The first request that has this text.
fn sample(part: &str) -> &'static str {
    include_str!("samples.txt").lines().find(|line| line.contains(part)).unwrap().split_once(' ').unwrap().1
}

fn decode(bytes: &[u8]) -> Result<Frame, Unreadable> {
    Framing::default().decode(bytes).map(Option::unwrap)
}

/// A request as Pacemaker 3.0.1 frames it.
fn part(id: u32, flags: u32, number: u32, text: &[u8]) -> Vec<u8> {
    let length = text.len() as u32 + 1;
    let header = [id, 0, 40 + length, 0, 0, 0, length, flags, number << 16 | 1, 0].map(u32::to_le_bytes);
    [header.as_flattened(), text, &[0]].concat()
}

fn request(session: &mut Session, xml: &str) -> Option<Question> {
    session.handle_request(&encode(7, frame::WAITS, xml).unwrap(), view()).unwrap()
}

fn reply(session: &mut Session, answer: Answer) -> Document {
    session.handle_reply(Reply::Answer(control::Answer::Cluster(answer))).unwrap();
    message(session)
}

fn message(session: &mut Session) -> Document {
    let Some(Output::Response(bytes) | Output::Event(bytes)) = session.poll_output() else { panic!("no message") };
    decode(&bytes).unwrap().xml
}

fn payload(message: &Document, wrapper: &'static str) -> Document {
    message.fragment(Element::root(message).payload(wrapper).unwrap().node)
}

fn row(action: &str, state: &str) -> FencingRow {
    let [target, origin, client, action, state] = ["birch", "ash", "c", action, state].map(str::to_owned);
    FencingRow {
        target,
        action,
        origin,
        delegate: None,
        client,
        state,
        completed: Some(9),
        nanoseconds: 0,
        reason: None,
    }
}

#[test]
fn frames_are_those_of_the_library() {
    let recorded = "0100000000000000770000000000000000000000000000004f000000000000000002000001000000";
    assert_eq!(control::to_hex(&encode(1, frame::WAITS, sample("stonith-api")).unwrap()[..40]), recorded);

    let long = format!("<a b=\"{}\"/>", "x".repeat(200_000));
    let mut bytes = encode(1, 0, &long).unwrap();
    assert!(bytes.len() < 1000 && decode(&bytes).unwrap().xml == Document::parse(&long).unwrap());
    assert!((0..bytes.len()).all(|length| decode(&bytes[..length]).is_err()));
    bytes[24..28].fill(0xff);
    std::assert_matches!(decode(&bytes), Err(Unreadable::TooLong { .. }));
}

#[test]
fn a_client_of_3_0_1_sends_and_gets_long_messages_in_parts() {
    let mut session = Session::new(Service::Cib, 9);
    let (first, second) = sample("cib_query").as_bytes().split_at(20);
    assert_eq!(session.handle_request(&part(2, 0x8_0200, 0, first), view()), Ok(None));
    assert_eq!(session.poll_output(), None);
    assert!(session.handle_request(&part(2, 0x18_0200, 1, second), view()).unwrap().is_some());

    let long = format!("<a b=\"{}\"/>", "€".repeat(50_000));
    let answer = Answer::Cib { code: 0, output: Some(long.clone()) };
    session.handle_reply(Reply::Answer(control::Answer::Cluster(answer))).unwrap();
    let [Output::Response(first), Output::Response(second)] = session.outputs.make_contiguous() else { panic!() };
    assert_eq!(first[..40], part(2, 0x8_0000, 0, &[b'x'; 131_031])[..40]);
    assert_eq!(second[28..40], part(2, 0x18_0000, 1, b"")[28..40]);
    let mut framing = Framing::default();
    assert!(framing.decode(first).unwrap().is_none());
    let whole = framing.decode(second).unwrap().unwrap().xml;
    assert_eq!(payload(&whole, "cib_calldata"), Document::parse(&long).unwrap());
}

#[test]
fn parts_must_belong_together_and_are_bounded() {
    let after_first = |next: &[u8]| {
        let mut framing = Framing::default();
        framing.decode(&part(2, 0x8_0000, 0, b"<a")).unwrap();
        framing.decode(next).map(|frame| frame.unwrap().id)
    };
    assert_eq!(after_first(&part(2, 0x18_0000, 1, b"/>")), Ok(2));
    assert_eq!(after_first(&part(3, 0, 0, b"<b/>")), Ok(3));
    assert_eq!(after_first(&part(3, 0x18_0000, 1, b"/>")), Err(Unreadable::Frame));
    assert_eq!(after_first(&part(2, 0x18_0000, 2, b"/>")), Err(Unreadable::Frame));
    let (mut framing, text) = (Framing::default(), vec![b' '; 1 << 20]);
    let endless = (0..33).try_for_each(|number| framing.decode(&part(2, 0x8_0000, number, &text)).map(drop));
    std::assert_matches!(endless, Err(Unreadable::TooLong { .. }));
}

#[test]
fn the_dlm_sees_a_success_only_if_its_node_was_fenced() {
    let mut session = Session::new(Service::Fencer, 9);
    let asked = request(&mut session, sample("st_fence_history"));
    assert_eq!(asked, Some(Question::cluster(cluster::Request::FencingHistory { target: Some("birch".into()) })));
    let rows = vec![row("on", "completed"), row("off", "failed"), row("off", "executing"), row("reboot", "completed")];
    let history = reply(&mut session, Answer::Fencing(rows));
    assert_eq!(history.select_or_empty("//st_execute[@st_state='2' or @st_rc='0']").len(), 1);

    let fence = sample("st_tolerance");
    let Some(Question::Fencing(FencingQuestion::Fence(order))) = request(&mut session, fence) else { panic!() };
    assert_eq!((&*order.target, order.timeout_s, order.delay_s), ("birch", 300, None));
    let refused = reply(&mut session, Answer::Refused { reason: "Permission denied".into() });
    assert_eq!(request(&mut session, &fence.replace("target=\"2\"", "target=\"3\"")), None);
    for failed in [refused, message(&mut session)] {
        assert_eq!(failed.attr(failed.root(), "st_rc"), Some("-201"));
    }
}

#[test]
fn a_subscriber_hears_of_each_new_fencing_once() {
    let mut session = Session::new(Service::Fencer, 9);
    request(&mut session, sample("st_notify")).unwrap();
    reply(&mut session, Answer::Fencing(vec![row("off", "failed")]));
    session.refresh(&view()).unwrap();
    let event = reply(&mut session, Answer::Fencing(vec![row("reboot", "completed"), row("off", "failed")]));
    assert_eq!(event.select_or_empty("/notify[@st_rc='0']//st_notify_fence[@st_device_action='reboot']").len(), 1);
    assert_eq!(session.poll_output(), None);
}

#[test]
fn a_notification_patches_the_copy_that_the_client_has() {
    let cib = |updates, since| {
        let root = format!("cib admin_epoch='0' epoch='1' num_updates='{updates}' validate-with='pacemaker-4.0'");
        let output = Some(format!("<{root}><status><node_state id='2' crmd='{since}'/></status></cib>"));
        Answer::Cib { code: 0, output }
    };
    let mut session = Session::new(Service::CibReadOnly, 9);
    request(&mut session, sample("cib_query")).unwrap();
    let mut copy = payload(&reply(&mut session, cib(1, 1_700_000_000)), "cib_calldata");
    request(&mut session, sample("cib_notify"));
    message(&mut session);
    assert_eq!(session.refresh(&view()), None);
    session.refresh(&View { cib_changes: 4, ..view() }).unwrap();
    Patch::from_document(payload(&reply(&mut session, cib(5, 0)), "cib_update_result"))
        .apply_checked(&mut copy)
        .unwrap();
    assert_eq!(copy.select_or_empty("/cib[@validate-with='pacemaker-3.9']//node_state[@crmd='offline']").len(), 1);
}

#[test]
fn the_read_only_socket_passes_on_no_change() {
    let mut session = Session::new(Service::CibReadOnly, 9);
    assert_eq!(request(&mut session, sample("cib_modify")), None);
    assert_eq!(message(&mut session).select_or_empty("/cib-reply[@cib_rc='-13']").len(), 1);
}

#[test]
fn only_a_ping_of_sbd_counts_and_only_after_its_answer() {
    let last = |ping: &str| {
        let mut session = Session::new(Service::Supervisor, 9);
        request(&mut session, ping);
        session.outputs.pop_back().unwrap()
    };
    assert_eq!(last(sample("ping")), Output::SbdKnows(Phase::Running));
    std::assert_matches!(last(&sample("ping").replace("sbd:pcmk", "crm_mon")), Output::Event(_));
}
