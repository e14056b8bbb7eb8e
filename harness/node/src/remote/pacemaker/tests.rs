//! A client and a scripted daemon.

use super::*;
use crate::pacemaker::codec::element::Element;
use cib_core::xml::Document;
use policy_core::coordinator::controller::op_status;
use std::time::Duration;

fn sample(part: &str) -> &'static str {
    include_str!("samples.txt").lines().find(|line| line.contains(part)).unwrap()
}

fn result(call: u32, task: &str) -> String {
    sample("lrmd_exec_rc").replace("\"40\"", &format!("\"{call}\"")).replace("monitor", task)
}

fn operation(task: &str, interval_ms: u64) -> Box<Operation> {
    let doc = Document::parse(&result(7, task).replace("&#x1B;", "")).unwrap();
    Box::new(Operation { interval_ms, ..commands::operation("far", Element::root(&doc)).unwrap() })
}

fn read(bytes: &[u8]) -> Document {
    let mut received = frame::Received::default();
    received.push(bytes);
    received.take().unwrap().unwrap()
}

/// The result of call 60, with these values as the daemon has written them.
fn with_texts(reason: &[u8], output: &[u8], parameter: &[u8]) -> Bytes {
    let pieces = sample("REASON").split('|').map(|piece| match piece {
        "REASON" => reason,
        "OUTPUT" => output,
        "PARAMETER" => parameter,
        markup => markup.as_bytes(),
    });
    frame(1, &Vec::from_iter(pieces).concat())
}

/// The outputs for one input.
#[derive(Debug, Default, PartialEq)]
struct Effects {
    commands: Vec<String>,
    to_node: Vec<FromRemote>,
    others: Vec<Output>,
}

impl Client {
    fn connected(take_over: bool) -> (Client, Effects) {
        let mut client = Client::new("far");
        client.node(&ToRemote::Hello { take_over });
        client.daemon(sample("uptime"));
        let effects = client.daemon(sample("<r "));
        (client, effects)
    }

    fn node(&mut self, message: &ToRemote) -> Effects {
        self.handle_node(&encode(message)).unwrap();
        self.effects()
    }

    fn daemon(&mut self, text: &str) -> Effects {
        frame(1, text.as_bytes()).chunks(7).for_each(|piece| self.handle_bytes(piece).unwrap());
        self.effects()
    }

    fn reply(&mut self, code: i32) -> Effects {
        self.daemon(&format!(r#"<lrmd_reply lrmd_remote_msg_id="{}" lrmd_rc="{code}"/>"#, self.last_id))
    }

    fn effects(&mut self) -> Effects {
        let mut effects = Effects::default();
        while let Some(output) = self.poll_output() {
            match output {
                Output::Send(bytes) => {
                    let doc = read(&bytes);
                    effects.commands.push(Element::root(&doc).text("lrmd_op").unwrap().replace("lrmd_rsc_", ""));
                }
                Output::ToNode(bytes) => effects.to_node.push(decode(&bytes).unwrap()),
                other => effects.others.push(other),
            }
        }
        effects
    }
}

fn reported(effects: Effects) -> (Operation, Report) {
    let [FromRemote::Report { operation, report }] = &effects.to_node[..] else { panic!("{effects:?}") };
    (*operation.clone(), report.clone())
}

#[test]
fn a_new_connection_cancels_old_monitors_and_counts_on_from_the_daemon() {
    let (mut client, effects) = Client::connected(false);
    let welcome = FromRemote::Welcome { uptime: Duration::from_secs(7), next_call: 50, standby: Some(true) };
    assert_eq!(effects.to_node[0], welcome);
    assert_eq!(effects.commands, ["cancel"]);
    assert_eq!(client.daemon(&result(40, "monitor")), Effects::default());
}

#[test]
fn an_inherited_monitor_is_reported_until_the_next_action() {
    let (mut client, _) = Client::connected(true);
    assert_eq!(client.daemon(&result(40, "monitor")).commands, ["info"]);
    let (monitor, report) = reported(client.daemon(sample("Stateful")));
    assert_eq!((monitor.call, monitor.target_rc, report.rc), (40, 8, 7));
    assert_eq!(monitor.agent.agent.unwrap(), "Stateful");
    assert!(monitor.parameters.contains(&("2nd".into(), "v".into())));
    assert_eq!(client.node(&ToRemote::Execute(operation("demote", 0))).commands, ["cancel", "exec"]);
}

#[test]
fn an_unknown_resource_is_registered_once_and_a_refusal_is_a_failure() {
    let (mut client, _) = Client::connected(true);
    client.node(&ToRemote::Execute(operation("stop", 0)));
    assert_eq!(client.reply(-19).commands, ["register", "exec"]);
    assert_eq!(reported(client.reply(-19)).1.op_status, op_status::ERROR);
}

#[test]
fn a_monitor_reports_with_the_call_of_the_node_until_it_is_cancelled() {
    let (mut client, _) = Client::connected(true);
    client.node(&ToRemote::Execute(operation("monitor", 5)));
    client.reply(60);
    for _ in 0..2 {
        assert_eq!(reported(client.daemon(&result(60, "monitor"))).0.call, 7);
    }
    client.node(&ToRemote::Cancel { resource: "db".into(), task: "monitor".into(), interval_ms: 5 });
    assert_eq!(reported(client.reply(0)).1.op_status, op_status::CANCELLED);
    assert_eq!(client.daemon(&result(60, "monitor")), Effects::default());
}

#[test]
fn a_replaced_node_sends_nothing_more() {
    let (mut client, _) = Client::connected(false);
    let effects = client.daemon(sample("new_client"));
    assert_eq!((effects.to_node, effects.others), (vec![FromRemote::TakenOver], vec![Output::Close]));
    assert_eq!(client.node(&ToRemote::Execute(operation("start", 0))), Effects::default());
}

#[test]
fn a_late_start_by_another_node_ends_the_connection() {
    let (mut client, _) = Client::connected(false);
    assert_eq!(client.daemon(&result(49, "start")), Effects::default(), "probes wait for this one");
    assert_eq!(client.handle_bytes(&frame(1, result(55, "start").as_bytes())), Err(Error::Interference("db".into())));
}

#[test]
fn a_request_without_a_user_disconnects_only_its_program() {
    let (mut client, _) = Client::connected(false);
    std::assert_matches!(client.daemon(sample("refresh")).others[..], [Output::Program(_, FromProgram::Request(_))]);
    let effects = client.daemon(&sample("refresh").replace("lrmd_ipc_user", "other"));
    assert_eq!(effects, Effects { commands: vec!["ipc_fwd".into()], ..Effects::default() });
}

#[test]
fn any_character_is_read_but_frames_and_requests_are_checked() {
    let read = |bytes: &[u8]| Client::new("far").handle_bytes(bytes);
    assert_eq!(read(&frame(1, b"<n output='\xff\x01&#x01;&#xFFFE;'/>")), Ok(()));
    assert_eq!(read(&[0; 40]), Err(Unreadable::Frame.into()));
    let (mut client, ping) = (Client::new("far"), encode(&ToRemote::Ping));
    assert_eq!((0..=MAX_OUTSTANDING).try_for_each(|_| client.handle_node(&ping)), Err(Error::Overloaded));
}

#[test]
fn values_are_read_however_the_daemon_has_escaped_them() {
    let cases: [(&[u8], &str); 7] = [
        (b"&lt;&apos;\\033 \xc3\xa9<a b=\"c\">&amp;&\n\x1b", "<'\\033 é<a b=\"c\">&amp;&\n\\033"), // 2.1.5
        (b"\xc3\xa9\"", "é\""),
        (b"\xc3\xa9&#x;&#xD800;", "é&#x;&#xD800;"),
        (b"&#x1B;\xc3\xa9&quot;&#x0A;\xef\xbf\xbe", "\\033é\"\n\\357\\277\\276"), // 3.0.0
        (b"\xc3\xa9&amp; \xe9</a&gt;&amp;", "é& \u{fffd}</a>&"),
        (b"\xf0\"&<&lt;", "\u{fffd}\"&<<"),
        (b"\xc3", "\u{fffd}"),
    ];
    for (written, meant) in cases {
        let doc = read(&with_texts(written, written, written));
        let result = Element::root(&doc);
        let parameters = result.child("attributes").unwrap();
        let values = [result.attr("lrmd_rsc_exit_reason"), result.attr("lrmd_rsc_output"), parameters.attr("p")];
        assert_eq!((values, parameters.attr("q")), ([Some(meant); 3], Some("<")));
    }
}

#[test]
fn no_text_changes_a_result_or_ends_the_connection() {
    let (mut client, _) = Client::connected(true);
    client.node(&ToRemote::Execute(operation("monitor", 5)));
    client.reply(60);
    let markup = [
        "é\"",
        " lrmd_exec_rc=\"0",
        "\" lrmd_rsc_output=\"",
        "\" lrmd_remote_msg_id=\"0\"",
        "/>",
        "></lrmd_notify><!--",
        "&\0",
    ];
    for text in markup.iter().flat_map(|first| markup.map(|second| format!("é{first}{second}"))) {
        let text = text.as_bytes();
        for message in [with_texts(text, text, b""), with_texts(b"", text, b""), with_texts(b"", b"", text)] {
            client.handle_bytes(&message).unwrap();
            assert_eq!(reported(client.effects()).1.rc, 7);
        }
    }
}

#[test]
fn secrets_are_hidden_in_exit_reasons() {
    let (mut client, _) = Client::connected(true);
    let parameters = vec![("password".to_owned(), "hunter2".to_owned())];
    client.node(&ToRemote::Execute(Box::new(Operation { parameters, ..*operation("monitor", 5) })));
    client.reply(60);
    client.handle_bytes(&with_texts(b"hunter2 is refused by db://app:other@host", b"", b"")).unwrap();
    assert_eq!(reported(client.effects()).1.exit_reason, "**** is refused by db://app:****@host");
}

#[test]
fn an_overlong_result_is_shortened_but_an_overlong_request_is_refused() {
    let (mut client, _) = Client::connected(true);
    client.node(&ToRemote::Execute(operation("start", 0)));
    client.reply(60);
    let long = "x".repeat(33 << 20);
    with_texts(b"why", long.as_bytes(), b"").chunks(1 << 20).for_each(|piece| client.handle_bytes(piece).unwrap());
    assert_eq!(reported(client.effects()).1.exit_reason, "why");
    for value in [&long, "é\"<"] {
        client.handle_bytes(&frame(1, sample("refresh").replace("refresh", value).as_bytes())).unwrap();
        assert_eq!(client.effects(), Effects { commands: vec!["ipc_fwd".into()], ..Effects::default() });
    }
}

#[test]
fn metadata_may_have_accents_and_line_breaks() {
    let (mut client, _) = Client::connected(true);
    client.node(&ToRemote::Describe(("ocf".into(), "lab".into(), "cafe".into())));
    client.reply(60);
    let metadata = "&lt;resource-agent\\n name=&quot;cafe&quot;&gt;&lt;shortdesc&gt;café &lt;</shortdesc>\n\
                    <parameters><parameter name=\"a\"/></parameters></resource-agent>";
    let effects = client.daemon(&sample("REASON").replace("|OUTPUT|", metadata).replace("rc=\"7\"", "rc=\"0\""));
    std::assert_matches!(effects.to_node[..], [FromRemote::Agent(_, Some(_))]);
}

#[test]
fn the_watchdog_check_awaits_no_reply() {
    let (mut client, _) = Client::connected(true);
    let check = ToRemote::Later(Later::CheckWatchdog("20s".to_owned()).encode());
    assert_eq!(client.node(&check).commands, ["lrmd_check"]);
    assert!(client.requests.is_empty());
}
