//! The checks of [CT-8.11] on managers that share one ordered channel.

use super::*;

struct Net {
    managers: Vec<Attributes>,
    now: Duration,
    writes: Vec<(NodeId, Vec<CibWrite>)>,
    answers: Vec<(u64, bool)>,
    sent: usize,
}

impl Net {
    fn new(nodes: u32) -> Self {
        let start = Duration::from_secs(1);
        let managers = (1..=nodes)
            .map(|id| Attributes::new(id, &format!("n{id}"), Duration::from_secs(u64::from(100 - id)), start))
            .collect();
        let mut net = Net { managers, now: Duration::from_secs(10), writes: Vec::new(), answers: Vec::new(), sent: 0 };
        let all: Vec<_> = (1..=nodes).map(|id| (id, format!("n{id}"))).collect();
        for manager in &mut net.managers {
            manager.handle_group(net.now, &all, &[]);
        }
        net.settle();
        net.writes.clear();
        net
    }

    fn settle(&mut self) {
        loop {
            let mut wire = Vec::new();
            for manager in &mut self.managers {
                while let Some(output) = manager.poll_output() {
                    match output {
                        Output::Broadcast(message) => wire.push((manager.me, message)),
                        Output::Write { call, writes } => {
                            self.writes.push((manager.me, writes));
                            manager.handle_written(self.now, call, true);
                        }
                        Output::Answered { ticket, in_time } => self.answers.push((ticket, in_time)),
                        Output::Changed { .. } | Output::Written { .. } => {}
                    }
                }
            }
            if wire.is_empty() {
                return;
            }
            self.sent += wire.len();
            for (from, message) in wire {
                for manager in &mut self.managers {
                    manager.handle_message(self.now, from, message.clone());
                }
            }
        }
    }

    fn ask(&mut self, node: usize, request: Request) {
        self.managers[node].request(request).unwrap();
        self.settle();
    }

    fn value(&self, node: usize, name: &str, of: &str) -> Option<&str> {
        self.managers[node].status().get(name)?.values.get(of)?.value.as_deref()
    }

    fn pass(&mut self, seconds: u64) {
        self.now += Duration::from_secs(seconds);
        for manager in &mut self.managers {
            manager.handle_timeout(self.now);
        }
        self.settle();
    }
}

#[test]
fn one_writer_writes_once() {
    let mut net = Net::new(3);
    assert_eq!(net.managers.iter().filter(|m| m.is_writer()).count(), 1);
    assert!(net.managers[0].is_writer(), "the oldest");
    net.ask(2, Request::update("A", Some("111"), "n3"));
    for node in 0..3 {
        assert_eq!(net.value(node, "A", "n3"), Some("111"));
    }
    assert_eq!(net.writes.len(), 1);
    assert_eq!(net.writes[0].0, 1);
    net.ask(1, Request::update("A", Some("111"), "n3"));
    assert_eq!(net.writes.len(), 1, "unchanged values are not written again");
}

#[test]
fn many_writers_that_meet_exchange_their_values_with_few_messages() {
    let mut net = Net::new(0);
    let all: Vec<_> = (1..=40).map(|id| (id, format!("n{id}"))).collect();
    for (id, name) in &all {
        let mut alone = Net::new(0);
        alone.managers.push(Attributes::new(*id, name, Duration::from_secs(u64::from(id * 7 % 41)), net.now));
        alone.managers[0].handle_group(net.now, &[(*id, name.clone())], &[]);
        alone.ask(0, Request::update("A", Some(name), name));
        assert!(alone.managers[0].is_writer());
        net.managers.append(&mut alone.managers);
    }
    for manager in &mut net.managers {
        let others: Vec<_> = all.iter().filter(|(id, _)| *id != manager.me).cloned().collect();
        manager.handle_group(net.now, &others, &[]);
    }
    net.settle();
    net.pass(2);
    assert_eq!(net.managers.iter().filter(|m| m.is_writer()).count(), 1);
    assert!((0..40).all(|node| all.iter().all(|(_, name)| net.value(node, "A", name) == Some(name))));
    assert!(net.sent < 40 * 20, "{} messages", net.sent);
}

#[test]
fn values_count_up_to_infinity() {
    let mut net = Net::new(2);
    for (start, end) in
        [(None, "1"), (Some("3"), "4"), (Some("INFINITY"), "1000000"), (Some("x"), "0"), (Some(""), "1")]
    {
        net.ask(0, Request::update("fail-count-r#start_0", start, "n2"));
        net.ask(0, Request::update("fail-count-r#start_0", Some("value++"), "n2"));
        assert_eq!(net.value(1, "fail-count-r#start_0", "n2"), Some(end));
    }
}

#[test]
fn dampening_waits_for_quiet() {
    let mut net = Net::new(2);
    net.ask(0, Request::Update(vec![Update::new("p", Some("1"), "n1").dampened(5_000)]));
    net.pass(3);
    net.ask(0, Request::update("p", Some("2"), "n1"));
    net.pass(3);
    assert_eq!(net.writes.len(), 0);
    net.pass(3);
    assert_eq!(net.writes.len(), 1);
    std::assert_matches!(
        net.managers[0].request(Request::UpdateDelay { name: "q".into(), delay_ms: 1 }),
        Err(AttributeError::Unknown(_))
    );
}

#[test]
fn failures_are_cleared_by_pattern() {
    let mut net = Net::new(1);
    for name in
        ["fail-count-r#start_0", "last-failure-r#start_0", "fail-count-r#monitor_10000", "fail-count-rr#start_0"]
    {
        net.ask(0, Request::update(name, Some("1"), "n1"));
    }
    let clear = |operation| Request::ClearFailure { resource: Some("r".into()), operation, node: None };
    net.ask(0, clear(Some(("monitor".into(), 10_000))));
    assert_eq!(net.value(0, "fail-count-r#monitor_10000", "n1"), None);
    assert_eq!(net.value(0, "fail-count-r#start_0", "n1"), Some("1"));
    net.ask(0, clear(None));
    assert_eq!(net.value(0, "last-failure-r#start_0", "n1"), None);
    assert_eq!(net.value(0, "fail-count-rr#start_0", "n1"), Some("1"));
}

#[test]
fn a_lost_writer_is_replaced_and_its_values_go() {
    let mut net = Net::new(3);
    net.ask(0, Request::update("A", Some("1"), "n1"));
    net.writes.clear();
    net.now += Duration::from_secs(5);
    net.managers.remove(0);
    for manager in &mut net.managers {
        manager.handle_group(net.now, &[], &[1]);
    }
    net.settle();
    assert!(net.managers[0].is_writer());
    assert_eq!(net.value(0, "A", "n1"), None);
    let erased = CibWrite::Delete { xpath: "/cib/status/node_state[@uname='n1']/transient_attributes".into() };
    assert!(net.writes.iter().any(|(from, w)| *from == 2 && w.contains(&erased)));
}

#[test]
fn expressions_set_all_that_match_and_refuse_nonsense() {
    let mut net = Net::new(2);
    for name in ["AAA", "ABB", "XAX", "XBX", "YAY"] {
        net.ask(0, Request::update(name, Some("0"), "n1"));
    }
    let matching = |pattern: &str, value| Request::UpdateMatching {
        pattern: pattern.into(),
        update: Update::new("", value, "n1"),
    };
    net.ask(1, matching("^A.*", Some("7")));
    for (name, value) in [("AAA", "7"), ("ABB", "7"), ("XAX", "0"), ("YAY", "0")] {
        assert_eq!(net.value(0, name, "n1"), Some(value), "{name}");
    }
    net.ask(1, matching("X[A|B]X", None));
    assert_eq!((net.value(0, "XAX", "n1"), net.value(0, "XBX", "n1")), (None, None));
    std::assert_matches!(net.managers[0].request(matching("(", None)), Err(AttributeError::Pattern { .. }));
    let before = net.writes.len();
    net.ask(0, matching("nothing like this", Some("1")));
    assert_eq!(net.writes.len(), before);
}

#[test]
fn clients_wait_for_this_node_or_for_all() {
    let mut net = Net::new(3);
    for (ticket, until) in [(1, SyncPoint::Local), (2, SyncPoint::Cluster)] {
        let now = net.now;
        net.managers[1].request_and_wait(now, Request::update("A", Some("1"), "n2"), until, ticket).unwrap();
        net.settle();
    }
    assert_eq!(net.answers, [(1, true), (2, true)]);
    // For a node that does not answer, the wait ends after 15 s; a node that has left is not waited for.
    let now = net.now;
    let silent = net.managers.remove(2);
    net.managers[0].request_and_wait(now, Request::Refresh, SyncPoint::Cluster, 3).unwrap();
    net.settle();
    net.pass(16);
    assert_eq!(net.answers[2..], [(3, false)]);
    let now = net.now;
    net.managers[0].request_and_wait(now, Request::Refresh, SyncPoint::Cluster, 4).unwrap();
    net.settle();
    for manager in &mut net.managers {
        manager.handle_group(now, &[], &[silent.me]);
    }
    net.settle();
    assert_eq!(net.answers[3..], [(4, true)]);
}

#[test]
fn delays_change_only_when_asked_and_unsetting_twice_is_no_error() {
    let mut net = Net::new(1);
    let dampened = |value, delay| Update::new("A", Some(value), "n1").dampened(delay);
    net.ask(0, Request::Update(vec![dampened("777", 10_000)]));
    net.ask(0, Request::Update(vec![dampened("888", 7_000)]));
    assert_eq!((net.value(0, "A", "n1"), net.managers[0].status()["A"].delay_ms), (Some("888"), 10_000));
    net.ask(0, Request::Update(vec![Update { set_delay: true, ..dampened("333", 5_000) }]));
    assert_eq!((net.value(0, "A", "n1"), net.managers[0].status()["A"].delay_ms), (Some("333"), 5_000));
    for name in ["A", "A", "never"] {
        net.ask(0, Request::update(name, None, "n1"));
    }
    assert_eq!(net.value(0, "A", "n1"), None);
}

#[test]
fn private_values_are_never_written_and_sets_and_utilization_are() {
    let mut net = Net::new(2);
    net.ask(
        0,
        Request::Update(vec![Update { private: true, set: Some("foo".into()), ..Update::new("p", Some("1"), "n1") }]),
    );
    assert_eq!(net.value(1, "p", "n1"), Some("1"));
    assert!(net.writes.is_empty());
    net.ask(0, Request::Update(vec![Update { utilization: true, ..Update::new("cpu", Some("4"), "n2") }]));
    net.ask(0, Request::Update(vec![Update { set: Some("foo".into()), ..Update::new("q", Some("1"), "n1") }]));
    let text = format!("{:?}", net.writes);
    assert!(text.contains("utilization id=\\\"status-2\\\"") && text.contains("id=\\\"foo-q\\\""), "{text}");
}

#[test]
fn values_of_remote_nodes_are_written_under_their_names() {
    let mut net = Net::new(2);
    net.ask(1, Request::Update(vec![Update { remote: true, ..Update::new("A", Some("1"), "rem") }]));
    let text = format!("{:?}", net.writes);
    assert!(text.contains("node_state id=\\\"rem\\\"") && text.contains("remote_node"), "{text}");
    // A node that is not known is written when it comes.
    net.writes.clear();
    net.ask(1, Request::update("B", Some("1"), "n9"));
    assert!(net.writes.is_empty());
    for manager in &mut net.managers {
        manager.handle_group(net.now, &[(9, "n9".into())], &[]);
    }
    net.settle();
    assert!(format!("{:?}", net.writes).contains("status-9-B"));
}

#[test]
fn a_joining_node_keeps_its_own_values_and_adopts_the_others() {
    let mut net = Net::new(2);
    net.ask(0, Request::update("A", Some("cluster"), "n1"));
    net.ask(0, Request::update("A", Some("cluster"), "n3"));
    let mut joiner = Attributes::new(3, "n3", Duration::from_secs(1), net.now);
    let all: Vec<_> = (1..=3).map(|id| (id, format!("n{id}"))).collect();
    joiner.handle_group(net.now, &all, &[]);
    let own = Message::Request(Request::update("A", Some("own"), "n3"));
    joiner.handle_message(net.now, 3, own);
    joiner.handle_message(net.now, 3, Message::Request(Request::update("A", Some("stale"), "n1")));
    net.managers.push(joiner);
    for manager in &mut net.managers[..2] {
        manager.handle_group(net.now, &[(3, "n3".into())], &[]);
    }
    net.settle();
    for node in 0..3 {
        assert_eq!(net.value(node, "A", "n3"), Some("own"), "on {node}");
        assert_eq!(net.value(node, "A", "n1"), Some("cluster"), "on {node}");
    }
}

/// [CT-8.4]: only a change starts the delay again.
#[test]
fn the_same_value_again_does_not_prolong_the_delay() {
    let mut net = Net::new(2);
    net.ask(0, Request::Update(vec![Update::new("p", Some("Up"), "n1").dampened(5_000)]));
    net.pass(3);
    net.ask(0, Request::update("p", Some("uP"), "n1"));
    net.pass(2);
    assert_eq!(net.writes.len(), 1);
}

/// [CT-8.4], [CT-8.11]: `update` leaves the delay alone, `update-both` changes it at once, and does nothing without
/// one.
#[test]
fn delays_change_only_when_they_are_given_to_be_changed() {
    let mut net = Net::new(2);
    let delay = |net: &Net| net.managers[1].status()["A"].delay_ms;
    let both = |value: &str, delay_ms| {
        Request::Update(vec![Update { set_delay: true, delay_ms, ..Update::new("A", Some(value), "n1") }])
    };
    net.ask(0, Request::Update(vec![Update::new("A", Some("777"), "n1").dampened(10_000)]));
    net.ask(0, Request::Update(vec![Update::new("A", Some("888"), "n1").dampened(7_000)]));
    assert_eq!((net.value(1, "A", "n1"), delay(&net)), (Some("888"), 10_000));
    assert_eq!(net.writes.len(), 0);
    // What waited for the old delay is written, the new value waits for the new one.
    net.ask(0, both("333", Some(5_000)));
    assert_eq!((net.value(1, "A", "n1"), delay(&net), net.writes.len()), (Some("333"), 5_000, 1));
    net.pass(5);
    assert_eq!(net.writes.len(), 2);
    net.ask(0, both("333", Some(2_000)));
    assert_eq!((delay(&net), net.writes.len()), (2_000, 3), "a new delay writes, though the value is the same");
    net.ask(0, both("444", None));
    assert_eq!((net.value(1, "A", "n1"), delay(&net)), (Some("333"), 2_000));
}

/// [CT-8.4], [CT-8.6]: a forced write does not wait for its delay when a new writer writes all attributes.
#[test]
fn a_forced_write_does_not_wait_for_quiet() {
    for force_write in [false, true] {
        let mut net = Net::new(2);
        let update = || Update::new("p", Some("1"), "n2").dampened(60_000);
        net.ask(1, Request::Update(vec![update()]));
        net.ask(1, Request::Update(vec![Update { force_write, ..update() }]));
        assert!(net.writes.is_empty());
        let now = net.now + Duration::from_secs(5);
        net.managers.remove(0);
        net.managers[0].handle_group(now, &[], &[1]);
        net.settle();
        assert!(net.managers[0].is_writer());
        let written = |net: &Net| format!("{:?}", net.writes).contains("status-2-p");
        assert_eq!(written(&net), force_write);
        net.pass(60);
        assert!(written(&net));
    }
}

/// [CT-8.3]: every node knows the protocol of all others, even if it joins later; the CIB does not have it.
#[test]
fn managers_announce_their_protocol() {
    let mut net = Net::new(2);
    net.managers.push(Attributes::new(3, "n3", Duration::from_secs(1), net.now));
    let all: Vec<_> = (1..=3).map(|id| (id, format!("n{id}"))).collect();
    for (i, manager) in net.managers.iter_mut().enumerate() {
        manager.handle_group(net.now, if i == 2 { &all } else { &all[2..] }, &[]);
    }
    net.settle();
    for node in 0..3 {
        for of in ["n1", "n2", "n3"] {
            assert_eq!(net.value(node, "#attrd-protocol", of), Some("7"), "of {of} on {node}");
        }
    }
    assert!(!format!("{:?}", net.writes).contains("attrd-protocol"));
}

/// [CT-8.6]: exactly one pair is removed, by its ids and its name.
#[test]
fn unset_removes_one_pair() {
    let mut net = Net::new(1);
    for (name, quoted) in [("it's", "@name=\"it's\""), ("plain", "@name='plain'"), ("b'\"", "@id='status-1-b..'")] {
        net.ask(0, Request::update(name, Some("1"), "n1"));
        net.ask(0, Request::update(name, None, "n1"));
        let (_, writes) = net.writes.last().unwrap();
        let [CibWrite::Delete { xpath }] = writes.as_slice() else { panic!("{writes:?}") };
        assert!(xpath.contains("/instance_attributes[@id='status-1']/nvpair[@id="), "{xpath}");
        assert!(xpath.ends_with(&format!("{quoted}]")), "{xpath}");
    }
}

/// If messages take long, and ages went on growing, every node would find itself older than the ballots that it reads.
#[test]
fn late_ballots_cause_no_election_storm() {
    let ms = Duration::from_millis;
    let nodes: Vec<_> = (1..=5).map(|id| (id, format!("n{id}"))).collect();
    let age = |id: NodeId| ms(60_000 + u64::from(id) * 10);
    let mut managers: Vec<_> = nodes.iter().map(|(id, name)| Attributes::new(*id, name, age(*id), ms(0))).collect();
    for manager in &mut managers {
        manager.handle_group(ms(u64::from(manager.me)), &nodes, &[]);
    }
    // A token goes round a lossy ring: the node that has it sends its messages, and gets those sent since it last held
    // the token.
    let (mut ballots, mut order, mut delivered) = (0, Vec::new(), [0; 5]);
    for hop in 0..200 {
        let (now, node) = (ms(1000 + hop * 400), hop as usize % 5);
        let manager = &mut managers[node];
        for (from, message) in order.iter().skip(std::mem::replace(&mut delivered[node], order.len())) {
            manager.handle_message(now, *from, Message::clone(message));
        }
        while let Some(output) = manager.poll_output() {
            if let Output::Broadcast(message) = output {
                ballots += usize::from(matches!(message, Message::Vote { .. }));
                order.push((manager.me, message));
            }
        }
    }
    let writers: Vec<NodeId> = managers.iter().filter(|m| m.is_writer()).map(|m| m.me).collect();
    assert_eq!(writers, [5], "after {ballots} ballots");
    assert!(ballots < 200, "{ballots} ballots");
}

#[test]
fn a_node_without_a_name_gets_no_attribute() {
    let mut net = Net::new(1);
    let update = Update::new("x", Some("1"), "");
    assert_eq!(net.managers[0].request(Request::Update(vec![update])), Err(AttributeError::Nameless));
}

/// [CT-1.6]: under the old id the value would bring back the `node_state` of the old machine.
#[test]
fn a_machine_that_takes_over_a_name_is_written_under_its_own_id() {
    let mut net = Net::new(2);
    net.managers.pop();
    net.managers[0].handle_group(net.now, &[], &[2]);
    net.settle();
    net.managers[0].handle_group(net.now, &[(7, "n2".to_owned())], &[]);
    net.ask(0, Request::update("load", Some("1"), "n2"));
    let written = format!("{:?}", net.writes.last());
    assert!(written.contains("status-7-load"), "{written}");
}

#[test]
fn a_late_erasure_of_a_rejoined_node_is_repaired() {
    let mut net = Net::new(2);
    net.ask(1, Request::update("score", Some("10"), "n2"));
    // The writer is cut off, and its write waits until it is back.
    net.managers[0].handle_group(net.now, &[], &[2]);
    let Some(Output::Write { call, .. }) = net.managers[0].poll_output() else { panic!("no erasure") };
    net.managers[1].handle_group(net.now, &[], &[1]);
    let votes: Vec<Output> = std::iter::from_fn(|| net.managers[1].poll_output()).collect();
    for vote in votes {
        let Output::Broadcast(message) = vote else { continue };
        net.managers[1].handle_message(net.now, 2, message);
    }
    net.managers[0].handle_group(net.now, &[(2, "n2".into())], &[]);
    net.managers[1].handle_group(net.now, &[(1, "n1".into())], &[]);
    net.settle();
    assert_eq!(net.value(0, "score", "n2"), Some("10"));
    net.writes.clear();
    net.managers[0].handle_written(net.now, call, true);
    net.settle();
    std::assert_matches!(&net.writes[..], [(_, writes)] if format!("{writes:?}").contains("score"), "{:?}", net.writes);
}
