//! The feature `serde`.

use std::fmt::Debug;
use std::time::Duration;

use serde::{Serialize, de::DeserializeOwned};
use serde_json::{from_value, json};
use totem_core::config::{self, Host, Mode};
use totem_core::quorum::LogLine;
use totem_core::{Config, GroupName, Guarantee, Identity, Member, NodeId, Output, Quorum, TieBreaker};

fn round_trip<T: Serialize + DeserializeOwned + Debug>(value: &T) -> T {
    let copy: T = serde_json::from_str(&serde_json::to_string(value).unwrap()).unwrap();
    assert_eq!(format!("{copy:?}"), format!("{value:?}"));
    copy
}

#[test]
fn a_member_runs_on_what_was_serialised() {
    let config = round_trip(&Config::for_nodes(&[NodeId(1)]).quorum(Quorum::new([NodeId(1)])));
    let mut member = Member::new(config, round_trip(&Identity::new(NodeId(1), 7)), Duration::ZERO).unwrap();
    let (group, mut heard) = (round_trip(&GroupName::new(b"a\xff").unwrap()), Vec::new());
    member.join(group.clone()).unwrap();
    for now in (0..200).map(Duration::from_millis) {
        member.handle_timeout(now);
        for output in std::iter::from_fn(|| member.poll_output()).collect::<Vec<_>>() {
            match round_trip(&output) {
                Output::Transmit { link, to, datagram } => {
                    member.handle_datagram(now, link, to, datagram.slice(..20)); // is refused, with a notice
                    member.handle_datagram(now, link, to, datagram);
                }
                Output::Group(_) => member.send(&group, "hello".into(), Guarantee::Agreed).unwrap(),
                Output::Message { payload, .. } => heard.push(payload),
                _ => {}
            }
        }
    }
    assert_eq!(heard, ["hello"]);
    assert_eq!(json!(member.status())["ring"]["members"], json!([1]));
    round_trip(&member.status().votes.unwrap().info(NodeId(1)).unwrap());
    round_trip(&Quorum::new([NodeId(1)]).tie_breaker(TieBreaker::Lowest));
}

#[test]
fn checks_are_not_bypassed() {
    assert!(from_value::<GroupName>(json!("x".repeat(128))).is_ok());
    assert!(from_value::<GroupName>(json!("x".repeat(129))).is_err());
    let mut config = json!(Config::for_nodes(&[NodeId(1)]));
    config["ring"]["net_mtu"] = json!(0);
    assert!(Member::new(from_value(config).unwrap(), Identity::new(NodeId(1), 7), Duration::ZERO).is_err());
}

#[test]
fn the_key_is_not_written() {
    let key = "secret".repeat(30);
    let nodes = "nodelist {\nnode {\nring0_addr: 10.0.0.1\nnodeid: 1\nname: a\n}\n}\n";
    let text = format!("totem {{\nversion: 2\ncluster_name: c\nkey: {key}\n}}\n{nodes}");
    let config = config::Config::read(&text, Mode::Strict, &Host::new("a", [])).unwrap();
    assert_eq!(config.totem.key, Some(key));
    assert!(!json!(config).to_string().contains("secret"));
    round_trip(&(config::Totem { key: None, ..config.totem }, config.nodes, config.links, config.quorum));
}

/// A name that is missing from `STATIC_NAMES` would make a rare event unreadable.
#[test]
fn all_static_names_in_the_sources_can_be_read() {
    let is_known = |name: &str| from_value::<LogLine>(json!({"level": "Info", "subsystem": name, "text": ""})).is_ok();
    let marks = [", order, \"", "{ kind: \"", "SUBSYSTEM: &str = \"", "self.key(\"runtime", "LogLine::new("];
    let (mut paths, mut found) = (vec![std::path::PathBuf::from("src")], 0);
    while let Some(path) = paths.pop() {
        paths.extend(path.read_dir().into_iter().flatten().map(|entry| entry.unwrap().path()));
        let text = std::fs::read_to_string(&path).unwrap_or_default();
        let lines = text.lines().filter(|line| marks.iter().any(|mark| line.contains(mark)));
        for name in lines.filter(|line| !line.contains("SUBSYSTEM,")).filter_map(|line| line.split('"').nth(1)) {
            assert!(is_known(name), "{name} in {path:?}");
            found += 1;
        }
    }
    assert!(found > 40 && !is_known("other"));
}
