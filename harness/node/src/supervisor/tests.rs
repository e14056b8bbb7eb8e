use super::machine::MAX_ATTEMPTS;
use super::*;
use agents::standard::{AgentName, Exit, RunId};
use std::time::Duration;

const CRASH: Duration = Duration::from_secs(60);
const WEB: &str = "primitive web ocf:t:A";

/// The supervisor of a node with this configuration, on which these resources run. A `+` marks a promoted one.
fn supervising(configuration: &str, active: &[&str]) -> Supervisor {
    let mut cib = crate::empty_cib();
    cib_core::crmsh::configure(&mut cib, &format!("node 2: n2\n{configuration}\n")).unwrap();
    cib.remove(cib.child(cib.root(), "status").unwrap());
    let configuration =
        Configuration { id: 1, name: "n1".into(), cib: cib.write(), utc_offset: 0, beside_pacemaker: false };
    let mut messages = vec![Message::Serving, Message::Joined, Message::Configured(configuration)];
    for name in active {
        let parameters = [("CRM_meta_timeout".to_owned(), "5000".to_owned())].into();
        let resource =
            Resource { agent: AgentName::ocf("t", "A"), parameters, promoted: name.ends_with('+'), incoming: false };
        messages.push(Message::Active(name.trim_end_matches('+').to_owned(), resource));
    }
    let mut supervisor = Supervisor::new(7, Duration::from_secs(1_700_000_000), Duration::ZERO);
    messages.into_iter().for_each(|message| supervisor.handle_message(Duration::ZERO, message));
    supervisor
}

/// The outputs of the minute after a crash. Restarts fail, and so does the operation `failing`.
fn crash(mut supervisor: Supervisor, failing: &str) -> Vec<(Duration, Output)> {
    let (mut now, mut all) = (CRASH, Vec::new());
    supervisor.handle_node_end(now);
    while now < CRASH * 2 {
        while let Some(output) = supervisor.poll_output() {
            match &output {
                Output::StartNode => supervisor.handle_node_end(now),
                Output::Run(call) => {
                    let fails = format!("{} {}", call.action, call.resource) == failing;
                    supervisor.handle_exit(now, call.run, Exit::code(fails.into()));
                }
                _ => {}
            }
            all.push((now - CRASH, output));
        }
        let Some(due) = supervisor.poll_timeout() else { break };
        assert!(due > now);
        now = due;
        supervisor.handle_timeout(now);
    }
    all
}

/// Stops and demotions, with their timeouts in seconds.
fn changes(outputs: &[(Duration, Output)]) -> Vec<String> {
    let calls = outputs.iter().filter_map(|(_, it)| if let Output::Run(call) = it { Some(call) } else { None });
    let calls = calls.filter(|call| !call.is_probe());
    calls.map(|call| format!("{} {} {}", call.action, call.resource, call.timeout_ms / 1000)).collect()
}

fn notices(outputs: &[(Duration, Output)]) -> Vec<Notice> {
    outputs
        .iter()
        .filter_map(|(_, it)| if let Output::Send(notice) = it { Some(notice.clone()) } else { None })
        .collect()
}

#[test]
fn a_node_that_returns_keeps_its_resources() {
    let mut supervisor = supervising(WEB, &["web"]);
    supervisor.handle_node_end(CRASH);
    let due = supervisor.poll_timeout().unwrap();
    supervisor.handle_timeout(due);
    supervisor.handle_message(due, Message::Serving);
    supervisor.handle_message(due, Message::Joined);
    let outputs: Vec<_> = std::iter::from_fn(|| Some((due, supervisor.poll_output()?))).collect();
    assert!(outputs.contains(&(CRASH + Duration::from_millis(200), Output::StartNode)));
    assert_eq!(notices(&outputs).iter().map(|notice| notice.names("web")).collect::<Vec<_>>(), [true, false]);
    assert_eq!((changes(&outputs), supervisor.poll_timeout()), (vec![], None));
}

#[test]
fn resources_are_stopped_once_after_two_seconds() {
    let outputs = crash(supervising(WEB, &["web"]), "");
    assert_eq!(changes(&outputs), ["stop web 20"]);
    assert!(outputs.contains(&(Duration::from_secs(2), Output::ClosePorts)));
    assert_eq!(outputs.iter().filter(|(_, output)| *output == Output::StartNode).count(), MAX_ATTEMPTS as usize + 1);
    std::assert_matches!(outputs.last(), Some((_, Output::End)));
}

#[test]
fn stops_follow_the_configuration() {
    let configuration = "primitive a ocf:t:A op demote timeout=30s\nclone c a meta promotable=true notify=true\n\
        primitive b ocf:t:A\nprimitive db ocf:t:A op stop timeout=120s\ngroup g b db\norder o c:promote g:start";
    let with = |failing| crash(supervising(configuration, &["a+", "b", "db"]), failing);
    for failing in ["", "demote a"] {
        assert_eq!(changes(&with(failing)), ["stop db 120", "stop b 20", "demote a 30", "stop a 20"]);
    }
    let blocked = with("stop b");
    assert_eq!(changes(&blocked), ["stop db 120", "stop b 20"]);
    let last = notices(&blocked).pop().unwrap();
    assert_eq!(["a", "b", "db"].map(|name| last.names(name)), [true, true, false]);
}

#[test]
fn every_kind_of_resource_is_stopped() {
    for (configuration, name) in [
        ("", "deleted"),
        ("primitive vm ocf:t:A meta remote-node=guest allow-migrate=true", "vm"),
        ("primitive a ocf:t:A\nclone c a meta globally-unique=true clone-max=3", "a:2"),
        ("primitive a ocf:t:A\nrsc_ticket t site: a loss-policy=freeze", "a"),
        ("primitive a ocf:t:A\nrsc_ticket t site: a loss-policy=fence", "a"),
        ("primitive a ocf:t:A\nprimitive s stonith:fence_scsi meta provides=unfencing", "a"),
        ("primitive a ocf:t:A\nprimitive far ocf:pacemaker:remote\norder o a far\nproperty shutdown-lock=true", "a"),
    ] {
        let outputs = crash(supervising(configuration, &[name]), "");
        assert_eq!(changes(&outputs), [format!("stop {name} 20")], "{configuration}");
    }
}

#[test]
fn unmanaged_resources_stay_and_are_announced() {
    for setting in [
        " meta is-managed=false",
        " meta maintenance=true",
        "\nrsc_defaults is-managed=false",
        "\nproperty maintenance-mode=true",
        "\nnode 1: n1 attributes maintenance=on",
    ] {
        let outputs = crash(supervising(&format!("{WEB}{setting}"), &["web"]), "");
        assert!(changes(&outputs).is_empty(), "{setting}");
        std::assert_matches!(outputs.last(), Some((_, Output::Send(notice))) if notice.names("web"), "{setting}");
    }
}

#[test]
fn a_stop_waits_for_an_agent_of_the_node() {
    let mut supervisor = supervising(WEB, &["web"]);
    supervisor.handle_message(CRASH, Message::AgentStarted { run: RunId(1), process: 99, timeout_ms: 9000 });
    let mut outputs = crash(supervisor, "");
    assert!(notices(&outputs)[0].busy);
    outputs.retain(|(_, output)| matches!(output, Output::KillOrphan(_) | Output::Run(_)));
    assert_eq!((&outputs[0], outputs.len()), (&(Duration::from_secs(9), Output::KillOrphan(99)), 2));
}

#[test]
fn a_node_that_has_decided_to_end_is_not_restarted() {
    for (exit_reason, stops) in [(ExitReason::Left, 0), (ExitReason::Replaced, 0), (ExitReason::StaysDown, 1)] {
        let mut supervisor = supervising(WEB, &["web"]);
        supervisor.handle_message(CRASH, Message::Ends(exit_reason));
        let outputs = crash(supervisor, "");
        assert_eq!((changes(&outputs).len(), outputs.last()), (stops, Some(&(Duration::ZERO, Output::End))));
    }
}

#[test]
fn a_replayed_notice_does_not_renew_the_lease() {
    let sent = notices(&crash(supervising(WEB, &["web"]), ""));
    let mut received = Notices::default();
    assert!(received.take(Duration::ZERO, sent[1].clone()));
    let lease = received.poll_timeout();
    assert!(!received.take(CRASH, sent[0].clone()) && !received.take(CRASH, sent[1].clone()));
    assert_eq!(received.poll_timeout(), lease);
}

#[test]
fn notices_name_resources_by_fnv_1a() {
    let notice = notices(&crash(supervising("", &["a"]), "")).remove(0);
    assert_eq!(serde_json::to_value(notice).unwrap()["resources"][0], 0xe40c_292c_u32);
}
