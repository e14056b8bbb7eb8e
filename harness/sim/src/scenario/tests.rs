use super::*;

fn parse(text: &str) -> Result<Scenario, ScenarioError> {
    Script::read(text).map(|script| script.scenario)
}

fn wrong(text: &str) -> String {
    Script::read(text).unwrap_err().to_string()
}

#[test]
fn a_scenario_reads_as_written() {
    let text = "\
title  Loss of a node   # not part of it
nodes  n1 n2 n3
totem  token 1000
network delay 1ms..3ms
configure {
  primitive ip ocf:heartbeat:IPaddr2 params ip=10.0.0.9
}
at 30s crash n1
at 40s partition n2 | n3 n1
at 41s agent ip monitor fails with 7 on n2 3 times
by 1min ip started on n2
never ip started on n3
always at most one ip
";
    let s = parse(text).unwrap();
    assert_eq!(s.title, "Loss of a node");
    assert_eq!(s.nodes, ["n1", "n2", "n3"]);
    assert_eq!(s.configuration_line, 6);
    assert!(s.configuration.contains("IPaddr2"));
    assert_eq!(s.events[0], At { time: Duration::from_secs(30), what: Event::Crash("n1".into()), line: 8 });
    assert_eq!(s.events[1].what, Event::Partition(vec![vec!["n2".into()], vec!["n3".into(), "n1".into()]]));
    assert_eq!(s.expectations[0].what.to_string(), "ip started on n2");
    assert_eq!(s.expectations[0].time, Duration::from_secs(60));
    assert!(s.invariants[0].never);
}

#[test]
fn a_value_with_a_blank_is_read_and_written_in_quotes() {
    let s = parse("nodes a b\nquorum auto_tie_breaker_node \"1 2\"\ntotem token \"1000\"\n").unwrap();
    assert_eq!((&*s.quorum[0].1, &*s.totem[0].1), ("1 2", "1000"));
    let again = parse(&Script::from(s.clone()).write()).unwrap();
    assert_eq!((again.quorum, again.totem), (s.quorum, s.totem));
    assert_eq!(wrong("nodes a\nquorum k \"1 2\n"), "2:14: expected a closing quote, found the end of the line");
}

#[test]
fn errors_have_line_and_column() {
    assert_eq!(wrong("nodes a\nat 5s crash b\n"), "2:13: expected a node (a), found 'b'");
    assert_eq!(wrong("nodes a\nat soon crash a\n"), "2:4: expected a time such as 500ms, 30s or 2min, found 'soon'");
    assert!(wrong("nodes a a\n").starts_with("1:9: expected a name that is not used yet"));
    assert!(wrong("nodes a\nconfigure {\n primitive\n").starts_with("2:1: expected a line '}'"));
    assert!(wrong("title x\n").contains("expected a statement 'nodes NAME...'"));
    assert_eq!(
        wrong("nodes a\nby 5s a\n"),
        "2:8: expected 'is dc', 'online', 'offline', 'quorate', 'inquorate', 'fenced', 'reaches NODE' or 'sends to \
         NODE', found the end of the line"
    );
}

#[test]
fn remote_hosts_are_places_for_resources() {
    let text = "\
nodes  n1 n2
remote r1 r2
guest  g1 in vm
at 30s crash g1
at 40s kill web on r2
by 1min web started on r2
by 1min r1 started on n2
by 1min r1 online
by 1min failcount web on g1 is 1
";
    let s = parse(text).unwrap();
    let remote =
        |name: &str, container: Option<&str>| Remote { name: name.into(), container: container.map(str::to_owned) };
    assert_eq!(s.remotes, [remote("r1", None), remote("r2", None), remote("g1", Some("vm"))]);
    assert_eq!(s.events[0].what, Event::Crash("g1".into()));
    assert_eq!(s.expectations[1].what, Condition::Started("r1".into(), Some("n2".into())));
    assert_eq!(s.expectations[2].what, Condition::NodeOnline("r1".into()));
    assert_eq!(parse(&Script::from(s.clone()).write()).unwrap().remotes, s.remotes);
    assert_eq!(wrong("nodes a\nremote a\n"), "2:8: expected a name that is not used yet, found 'a'");
    assert_eq!(wrong("nodes a\nremote r\nat 5s die r\n"), "3:11: expected a node (a), found 'r'");
    assert_eq!(parse("nodes a\nremote r\nat 5s partition a | r\n").unwrap().events.len(), 1);
}

#[test]
fn links_are_named_where_one_is_meant() {
    let text = "\
nodes  n1 n2 n3
links  2
link   1 knet_link_priority 5
network loss 10% on link 1
network delay 1ms..2ms
at 30s cut n1 -> n2 on link 0
at 31s cut n1 <-> n2
at 32s cut n1 on link 1
at 33s cut all on link 1
at 34s mend n3
at 35s network spikes 5% 2s on link 0
by 1min n1 reaches n2
by 1min not n1 reaches n2 on link 0
by 1min n1 sends to n2 on link 1
during 40s..50s never new ring
during 40s..50s always n1 online
";
    let s = parse(text).unwrap();
    assert_eq!((s.links, &s.interfaces[0]), (2, &(1, "knet_link_priority".into(), "5".into())));
    assert_eq!(s.network[0], (NetworkSetting::Loss(0.1), Some(1)));
    assert_eq!(s.network[1].1, None);
    let events: Vec<Event> = s.events.iter().map(|e| e.what.clone()).collect();
    let wanted = [
        Event::Cut(Stretch::pair("n1", "n2", false).on(0)),
        Event::Cut(Stretch::pair("n1", "n2", true)),
        Event::Cut(Stretch::from(Between::Node("n1".into())).on(1)),
        Event::Cut(Stretch::from(Between::All).on(1)),
        Event::Mend(Between::Node("n3".into()).into()),
        Event::Network(NetworkSetting::Spikes(0.05, Duration::from_secs(2)), Some(0)),
    ];
    assert_eq!(events, wanted);
    let during = Some((Duration::from_secs(40), Duration::from_secs(50)));
    let never = Invariant { condition: Condition::NewRing, never: true, during, line: 15 };
    assert_eq!(s.invariants[0], never);
    let again = parse(&Script::from(s.clone()).write()).unwrap();
    let plain = |s: &Scenario| {
        let events: Vec<Event> = s.events.iter().map(|e| e.what.clone()).collect();
        let conditions: Vec<Condition> = s.expectations.iter().map(|e| e.what.clone()).collect();
        let invariants: Vec<_> = s.invariants.iter().map(|i| (i.condition.clone(), i.never, i.during)).collect();
        (s.links, s.interfaces.clone(), s.network.clone(), events, conditions, invariants)
    };
    assert_eq!(plain(&s), plain(&again));
}

#[test]
fn a_link_that_does_not_exist_is_a_mistake() {
    let link = "expected a link from 0 to 1 (after a statement 'links N')";
    assert_eq!(wrong("nodes a b\nlinks 2\nat 5s cut a -> b on link 2\n"), format!("3:26: {link}, found '2'"));
    assert!(wrong("nodes a b\nat 5s cut a on link 1\n").contains("a link from 0 to 0"));
    assert_eq!(wrong("nodes a b\nlinks 9\n"), "2:7: expected a number of links from 1 to 8, found '9'");
    assert_eq!(wrong("nodes a b\nat 5s cut a b\n"), "2:13: expected '->', '<->' or 'on link L', found 'b'");
    assert!(wrong("nodes a b\nby 5s a sends to b\n").contains("'on link L'"));
    assert!(wrong("nodes a\nduring 5s..6s a online\n").contains("'always' or 'never'"));
}

#[test]
fn gray_failures_are_read_and_written() {
    let text = "nodes a b c\nat 5s unreachable a\n\
        at 6s list a a b\nat 7s suspend a b for 20s\n\
        at 9s revert a by 3s\nspared b c from 1min\n";
    let script = Script::read(text).unwrap();
    assert_eq!(script.steps[1].what, Step::List("a".into(), vec!["a".into(), "b".into()]));
    assert_eq!(script.steps[2].what, Step::Suspend(vec!["a".into(), "b".into()], Duration::from_secs(20)));
    assert_eq!(script.spared.as_ref().map(|s| (s.time.as_secs(), s.what.len())), Some((60, 2)));
    assert_eq!(Script::read(&script.write()).unwrap().write(), script.write());
}

#[test]
fn statements_about_the_ring_are_read_and_written() {
    let text = "votes a 2\nnat a b\nsequence 4294967290\nat 5s arbiter down\nat 6s arbiter cut b\n";
    assert!(Script::read(&format!("nodes a b\n{text}")).unwrap().write().ends_with(text));
}

#[test]
fn every_bug_is_read_and_written() {
    for name in crate::Bug::names() {
        let text = format!("nodes  a\nmutation {name}\n");
        let script = Script::read(&text).unwrap();
        assert_eq!((script.bug.map(crate::Bug::name), script.write()), (Some(name), text));
    }
}

#[test]
fn pacemakers_are_read_and_written() {
    let script = Script::read("nodes a b c\npacemaker a b\nat 5s pacemaker c\n").unwrap();
    assert_eq!(script.pacemakers, ["a", "b"]);
    assert!(script.write().ends_with("pacemaker a\npacemaker b\nat 5s pacemaker c\n"));
}

#[test]
fn statements_for_unsupported_releases_are_errors() {
    assert!(wrong("nodes a\nformat 1 a\n").starts_with("2:1: releases before 0.6.0 are not simulated: "));
    assert!(wrong("nodes a\nat 5s downgrade a\n").starts_with("2:7: releases before 0.6.0 are not simulated: "));
}

#[test]
fn upgrades_are_read_and_written() {
    let text = "nodes a b c\nat 5s upgrade a\nat 6s confirm upgrade without b c\nby 7s format 2 confirmed\n";
    let script = Script::read(text).unwrap();
    assert_eq!(script.steps[1].what, Step::Confirm(vec!["b".into(), "c".into()]));
    assert_eq!(Script::read(&script.write()).unwrap().write(), script.write());
    assert_eq!(wrong("nodes a\nat 5s upgrade x\n"), "2:15: expected a node (a), found 'x'");
    assert!(wrong("nodes a\nat 5s confirm\n").starts_with("2:14: expected 'upgrade'"));
}
