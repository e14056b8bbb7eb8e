use super::*;
use cib_core::cib::{Cib, peer};
use std::collections::BTreeMap;

/// Attributes that are free text, count messages, or that Metronome sets to its own values.
const FREE: [&str; 27] = [
    "origin",
    "reference",
    "__name__",
    "src",
    "count",
    "crm-debug-origin",
    "acl_target",
    "attr_user",
    "attr_writer",
    "attr_host_id",
    "attr_is_remote",
    "attr_is_private",
    "st_async_id",
    "st_origin",
    "st_output",
    "st_device_support_flags",
    "cib_async_id",
    "cib_clientname",
    "cib_user",
    "digest",
    "operation_key",
    "id",
    "CRM_meta_op_no_wait",
    "call-id",
    "st_clientnode",
    "update-client",
    "cib-last-written",
];

/// Decodes messages as their receiver, and encodes them again as their sender.
struct RoundTrip {
    names: BTreeMap<u32, String>,
    cib: Document,
    codec: Codec,
}

impl RoundTrip {
    fn new(names: [&str; 3]) -> RoundTrip {
        let codec = Codec::new(names[0], 7, "5ba414e6".into(), peer::FEATURE_SET.parse().unwrap());
        RoundTrip {
            names: (1..).zip(names.map(str::to_owned)).collect(),
            cib: Cib::empty_as_peer().into_document(),
            codec,
        }
    }

    /// Reads a message, writes it again, and checks that this means the same. Returns the texts written.
    fn again(&mut self, group: Group, from: &str, to: Option<&str>, text: &str) -> Vec<Document> {
        let scene = Scene { names: &self.names, cib: &self.cib, clock: 1_700_000_000, is_writer: false };
        let id = scene.id_of(from).unwrap();
        self.codec.name = to.unwrap_or("listener").to_owned();
        let decoded = self.codec.decode(group, id, &framed(group, from, to, text.as_bytes()), scene);
        let decoded = decoded.unwrap_or_else(|why| panic!("{why}: {text}"));
        let frames = match &decoded {
            Heard::Part(envelope) => self.codec.encode(envelope, scene).1,
            Heard::Manager(message) => vec![self.codec.encode_manager(message, scene).unwrap()],
            Heard::Tool(_) | Heard::FencerPing(_) | Heard::FencerPong | Heard::Nothing => Vec::new(),
            Heard::Refused(why, _) => panic!("{why}: {text}"),
        };
        let texts: Vec<Vec<u8>> = frames.iter().map(|frame| Frame::decode(frame).unwrap().text.into()).collect();
        if let (Heard::Part(first), [text]) = (&decoded, &texts[..]) {
            let second = self.codec.decode(group, id, &framed(group, from, to, text), scene);
            std::assert_matches!(&second, Ok(Heard::Part(second)) if second == first, "{first:?} became {second:?}");
        }
        texts.iter().map(|text| Document::parse_bytes(text, &Limits::file()).unwrap()).collect()
    }
}

/// The attributes of a message that none of the others has, on any element.
fn lost(text: &str, others: &[Document]) -> Vec<String> {
    let pairs = |doc: &Document| -> Vec<String> {
        let elements = std::iter::once(doc.root()).chain(doc.descendants(doc.root()));
        let kept = elements.flat_map(|n| doc.attrs(n)).filter(|(name, _)| !FREE.contains(name));
        kept.map(|(name, value)| format!("{name}={value}")).collect()
    };
    let outgoing: Vec<String> = others.iter().flat_map(pairs).collect();
    pairs(&Document::parse(text).unwrap()).into_iter().filter(|pair| !outgoing.contains(pair)).collect()
}

fn group_of(name: &str) -> Group {
    Group::named(&GroupName::new(format!("{name}\0")).unwrap()).unwrap()
}

#[test]
fn every_sample_round_trips_with_all_its_fields() {
    let mut round_trip = RoundTrip::new(["ash", "birch", "cedar"]);
    for (group, text) in include_str!("samples.txt").lines().filter_map(|line| line.split_once(' ')) {
        let to = (text.contains("_host_to=") || text.contains("cib_host=")).then_some("ash");
        let outgoing = round_trip.again(group_of(group), "birch", to, text);
        let is_of_tool = text.contains(r#"crm_task="lrm_fail""#) || text.contains(r#"crm_task="ping""#);
        let is_fencer_ping = text.contains("st_fence_history") && !text.contains("broadcast");
        assert_eq!(outgoing.is_empty(), is_of_tool || is_fencer_ping, "{text}");
        assert!(outgoing.is_empty() || lost(text, &outgoing).is_empty(), "{:?} of {text}", lost(text, &outgoing));
    }
}

/// The names of the attributes that a round trip of a recording loses.
fn lost_from_recording(name: &str, nodes: [&str; 3], release: Release) -> Vec<String> {
    let recording = std::fs::read_to_string(testkit::data("pacemaker-talk").join(name)).unwrap();
    let (mut round_trip, lines) = (RoundTrip::new(nodes), recording.lines().map(str::trim).collect::<Vec<_>>());
    (round_trip.codec.release, round_trip.codec.feature_set) = (release, release.feature_set.parse().unwrap());
    let (mut repeated, mut lacking) = (0, BTreeMap::<String, usize>::new());
    for pair in lines.windows(2).filter(|pair| pair[1].starts_with('<')) {
        // `TIME GROUP SENDER(..) -> RECEIVER(..) #NUMBER`
        let node = |part: &'_ str| part.split('(').next().unwrap().rsplit(' ').next().unwrap().to_owned();
        let (sender, receiver) = pair[0].split_once(" -> ").unwrap();
        let (group, to) = (group_of(sender.split(' ').nth(1).unwrap()), node(receiver));
        let outgoing = round_trip.again(group, &node(sender), Some(to.as_str()).filter(|&to| to != "all"), pair[1]);
        // These two have the sender's own document in them.
        if !outgoing.is_empty() && !pair[1].contains("<generation_tuple") && !pair[1].contains("<ping_response") {
            repeated += 1;
            lost(pair[1], &outgoing).into_iter().for_each(|pair| *lacking.entry(pair).or_default() += 1);
        }
    }
    println!("{repeated} messages were said again, without {lacking:?}");
    assert!(repeated > 300);
    let mut names = Vec::from_iter(lacking.keys().filter_map(|pair| pair.split('=').next()).map(str::to_owned));
    names.dedup();
    names
}

#[test]
fn recorded_traffic_round_trips() {
    let names = lost_from_recording("life.txt", ["rec1", "rec2", "rec3"], Release::V2_1_5);
    // Nobody reads these: two fields in the answer to an order that has named no device, and the key of a shutdown,
    // which has no answer.
    assert_eq!(names, ["st_device_action", "st_device_id", "transition-key"]);
}

#[test]
fn recorded_traffic_of_version_3_round_trips() {
    let names = lost_from_recording("life-3.0.txt", ["n1", "n2", "n3"], Release::V3_0_0);
    let unread = ["cib_delegated_from", "st_device_action", "st_device_id", "transition-key"];
    let defaults_and_units = ["attr_dampening", "attr_set_type", "confirm"];
    // The recording includes a refused node that writes the forms of 2.1.5.
    let older = ["attr_version", "crm_sys_from", "crm_sys_to", "t", "version"];
    let mut expected = [&unread[..], &defaults_and_units, &older].concat();
    expected.sort_unstable();
    assert_eq!(names, expected);
}

#[test]
fn what_cannot_be_read_says_why() {
    let RoundTrip { names, cib, mut codec } = RoundTrip::new(["ash", "birch", "cedar"]);
    let scene = Scene { names: &names, cib: &cib, clock: 0, is_writer: false };
    let mut why = |group, text: &str| {
        codec.decode(group, 2, &framed(group, "birch", None, text.as_bytes()), scene).unwrap_err().to_string()
    };
    assert!(why(Group::Cib, "<cib_command").starts_with("it is not XML: "));
    assert_eq!(why(Group::Cib, r#"<m cib_op="cib_dance"/>"#), "'cib_dance' is not known here");
    assert_eq!(why(Group::Attributes, r#"<m task="update" attr_name="a"/>"#), "it has no usable 'attr_host'");
    assert_eq!(
        why(Group::Controllers, r#"<m crm_task="join_offer" crm_sys_to="crmd"/>"#),
        "it has no usable 'join_id'"
    );
}

#[test]
fn a_fencing_without_a_result_has_not_succeeded() {
    let RoundTrip { names, cib, mut codec } = RoundTrip::new(["ash", "birch", "cedar"]);
    let scene = Scene { names: &names, cib: &cib, clock: 0, is_writer: false };
    let mut succeeded = |result: &str| {
        let about = r#"st_remote_op="1" st_target="cedar" st_device_action="off""#;
        let text = format!(r#"<st-reply subt="broadcast" st_op="st_notify" {about} {result}/>"#);
        match codec.decode(Group::Fencers, 3, &framed(Group::Fencers, "cedar", None, text.as_bytes()), scene) {
            Ok(Heard::Part(Envelope::Fencer(None, agents::fencer::Message::Finished { record, .. }))) => {
                record.state == agents::fencer::OperationState::Done
            }
            other => panic!("{other:?}"),
        }
    };
    assert!(succeeded(r#"st_rc="0""#) && succeeded(r#"op-status="0" rc-code="0""#));
    assert!(!succeeded("") && !succeeded(r#"st_rc="-62""#) && !succeeded(r#"op-status="99" rc-code="0""#));
}
