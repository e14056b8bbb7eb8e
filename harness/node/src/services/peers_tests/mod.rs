//! Tests the node `ash`, with the test acting as the Pacemaker node `birch`.

mod rebooted;

use super::Services;
use crate::pacemaker::codec::{Group, framed, unframed};
use crate::{Event, Node, NodeConfig, OutgoingMessage, Output, Persist, RingCommand, Stored};
use bytes::Bytes;
use cib_core::xml::{Document, Limits};
use std::collections::BTreeMap;
use std::time::Duration;
use totem_core::groups::{Address, ConnectionId, GroupName, Reason};
use totem_core::member::{self, GroupChange, QuorumChange};
use totem_core::ring::{ConfigurationChange, ConfigurationKind};
use totem_core::wire::{NodeId, RingId};

const CONF: &str = "totem {\n version: 2\n transport: udpu\n\
    }\nquorum {\n provider: corosync_votequorum\n\
    }\nnodelist {\n node {\n ring0_addr: 10.0.0.1\n name: ash\n nodeid: 1\n }\n node {\n ring0_addr: 10.0.0.2\n name: \
    birch\n nodeid: 2\n }\n node {\n ring0_addr: 10.0.0.3\n name: cedar\n nodeid: 3\n }\n\
    }\n";
/// A document that would replace everybody's.
const OWN: &str = r#"<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="100"
    num_updates="0"><configuration><crm_config/><nodes/>
    <resources><primitive id="mine" class="ocf" provider="pacemaker"
        type="Dummy"/></resources><constraints/></configuration><status/></cib>"#;
/// Selects the sample of a fencer's reply to a ping.
const PONG: &str = r#"<st-reply t="stonith-ng" st_op="st_fence_history""#;
const RING: RingId = RingId { rep: NodeId(1), seq: 8 };
const NOW: Duration = Duration::from_secs(1);

struct Ash {
    services: Services,
    files: BTreeMap<String, String>,
    /// The messages that it has sent to Pacemaker's groups.
    sent: Vec<Document>,
    warnings: Vec<String>,
    exit: Option<u8>,
    now: Duration,
}

fn processes(nodes: &[u32]) -> Vec<Address> {
    nodes.iter().map(|&node| Address { node: NodeId(node), pid: 9, reason: Reason::None }).collect()
}

/// The sample that contains this.
fn sample(part: &str) -> (Group, &'static str) {
    let line = include_str!("../../pacemaker/codec/samples.txt").lines().find(|line| line.contains(part)).unwrap();
    let (group, text) = line.split_once(' ').unwrap();
    (Group::named(&GroupName::new(format!("{group}\0")).unwrap()).unwrap(), text)
}

impl Ash {
    /// It starts from these files, or with a document of its own, and is in a ring with quorum.
    fn start(files: BTreeMap<String, String>) -> Ash {
        let mut config = NodeConfig::new("ash", &["10.0.0.1".parse().unwrap()], CONF, Duration::ZERO).unwrap();
        config.initial_cib = Some(OWN.to_owned());
        let stored = Stored::read(|name| Some(files[name].clone().into()), files.keys().map(|name| (name.as_str(), 1)));
        let (_, services) = Node::new(config, stored, Duration::ZERO).unwrap().into_parts();
        let mut ash = Ash { services, files, sent: Vec::new(), warnings: Vec::new(), exit: None, now: NOW };
        let members = vec![NodeId(1), NodeId(2)];
        let (kind, left, joined) = (ConfigurationKind::Regular, Vec::new(), Vec::new());
        ash.take(member::Output::Configuration(ConfigurationChange {
            kind,
            ring: RING,
            members: members.clone(),
            left,
            joined,
        }));
        ash.take(member::Output::Quorum(QuorumChange { quorate: true, ring: RING, members }));
        ash
    }

    /// It has joined birch's cluster.
    fn joined() -> Ash {
        let mut ash = Ash::start(BTreeMap::new());
        ash.meet();
        ["join_offer", PONG, "<copy", "join_ack_nack"].into_iter().for_each(|part| ash.receive(sample(part)));
        ash
    }

    /// Then birch's controller has left.
    fn coordinator() -> Ash {
        let mut ash = Ash::joined();
        let (group, members, left) = (Group::Controllers.name(), processes(&[1]), processes(&[2]));
        ash.take(member::Output::Group(GroupChange { to: ConnectionId(0), group, members, left, joined: Vec::new() }));
        assert!(ash.services.is_dc());
        ash
    }

    fn group(&mut self, group: GroupName, members: &[u32], joined: &[u32]) {
        let (members, joined) = (processes(members), processes(joined));
        self.take(member::Output::Group(GroupChange { to: ConnectionId(0), group, members, left: Vec::new(), joined }));
    }

    fn meet(&mut self) {
        self.group(Group::Controllers.name(), &[2], &[]);
        if self.services.is_beside_pacemaker() {
            Group::ALL.into_iter().for_each(|group| self.group(group.name(), &[1, 2], &[1]));
        }
    }

    fn receive(&mut self, (group, text): (Group, &str)) {
        let to = (text.contains("_host_to=") || text.contains("cib_host=")).then_some("ash");
        self.deliver(group.name(), 2, framed(group, "birch", to, text.as_bytes()));
    }

    fn deliver(&mut self, group: GroupName, from: u32, payload: Bytes) {
        self.take(member::Output::Message {
            to: ConnectionId(0),
            group,
            from: NodeId(from),
            pid: 9,
            ring: RING,
            seq: 1,
            transitional: false,
            payload,
        });
    }

    fn take(&mut self, output: member::Output) {
        self.services.handle_ring(self.now, output);
        self.drain();
    }

    fn wait(&mut self, seconds: u32) {
        for _ in 0..seconds {
            self.now += Duration::from_secs(1);
            self.services.handle_timeout(self.now);
            self.drain();
        }
    }

    /// Stores what it writes, and returns its messages to it.
    fn drain(&mut self) {
        while let Some(steps) = self.services.poll_write() {
            steps.into_iter().for_each(|step| self.store(step));
            self.services.handle_stored(self.now);
        }
        while let Some(output) = self.services.outputs.pop_front() {
            match output.released(Output::Event) {
                Output::Event(Event::Warning(text)) => self.warnings.push(text),
                Output::Exit { code } => self.exit = Some(code),
                _ => {}
            }
        }
        while let Some(command) = self.services.next_ring_command() {
            let RingCommand::Send(outgoing) = command else { continue };
            let (group, payload) = OutgoingMessage::into_parts(outgoing);
            if Group::named(&group).is_some() {
                self.sent.push(Document::parse_bytes(&unframed(&payload), &Limits::file()).unwrap());
            }
            self.deliver(group, 1, payload);
        }
    }

    fn store(&mut self, step: Persist) {
        match step {
            Persist::Write { name, content } => drop(self.files.insert(name, content)),
            Persist::Rename { from, to } => {
                self.files.extend(self.files.clone().remove(&from).map(|content| (to, content)))
            }
            Persist::Remove(name) => drop(self.files.remove(&name)),
            _ => {}
        }
    }

    /// The value that an XPath finds in the last message in which it finds one.
    fn has_sent(&self, xpath: &str) -> Option<String> {
        self.sent.iter().rev().find_map(|doc| match doc.select_or_empty(xpath).first()? {
            cib_core::xml::Found::Attribute { value, .. } => Some((*value).to_owned()),
            _ => None,
        })
    }

    fn has_warned(&self, part: &str) -> bool {
        self.warnings.iter().any(|text| text.contains(part))
    }
}

#[test]
fn a_newcomer_brings_no_document_of_its_own() {
    let mut ash = Ash::start(BTreeMap::new());
    ash.meet();
    ash.receive(sample("cib_modify"));
    ash.receive(sample("join_offer"));
    let version =
        ["admin_epoch", "epoch", "num_updates"].map(|name| ash.has_sent(&format!("//generation_tuple/@{name}")));
    assert_eq!(version.map(Option::unwrap), ["0"; 3]);
    assert_eq!(ash.has_sent("/*[@crm_task='join_request']/@crm_feature_set").unwrap(), "3.16.1");
    assert!(!ash.files.contains_key("peers"), "after a crash, the stored document would count as the cluster's");
}

#[test]
fn the_copy_is_kept_with_its_note_and_brought_to_the_next_join() {
    let ash = Ash::joined();
    assert_eq!(ash.has_sent("/*[@crm_task='join_confirm']//node_state/@crmd").unwrap(), "online");
    let mut again = Ash::start(ash.files);
    assert!(again.services.is_beside_pacemaker());
    again.meet();
    again.receive(sample("join_offer"));
    assert_eq!(again.has_sent("//generation_tuple/@epoch").unwrap(), "7");
}

#[test]
fn nothing_is_left_unanswered() {
    let mut ash = Ash::joined();
    let mut answer = |question: (Group, &str), xpath: &str| {
        ash.sent.clear();
        ash.receive(question);
        ash.has_sent(xpath).unwrap_or_else(|| panic!("no answer to {}", question.1))
    };
    assert_eq!(answer(sample("cib_sync\" cib_host"), "/copy[@cib_callid='161']//cib/@epoch"), "7");
    assert_eq!(answer(sample("cib_query"), "/cib-reply[@cib_isreplyto='birch']//node/@uname"), "birch");
    assert_eq!(answer(sample("<ping"), "//ping_response/@digest").len(), 32);
    assert_eq!(answer(sample("exit-notification"), "/cib-reply/@cib_op"), "cib_shutdown_req");
    assert_eq!(answer(sample("ping-1"), "/*[@reference='ping-1']//ping_response/@crmd_state"), "S_NOT_DC");
    assert_eq!(answer(sample("lrm_fail"), "/*[@crm_sys_to='2d9c6a13']//lrm_rsc_op/@rc-code"), "0");
    assert_eq!(answer(sample("old_delete_0"), "/*[@crm_sys_to='tengine']//lrm_rsc_op/@operation"), "delete");
    assert_eq!(answer(sample("election-id=\"4\""), "/*[@crm_task='no-vote']/@election-id"), "4");
    assert_eq!(answer((Group::Fencers, "<stonith_command st_op='st_dance'/>"), "/st-reply/@st_rc"), "-71");
    assert!(
        ash.has_warned(
            "birch sent a message in Pacemaker's protocol that cannot be used: 'st_dance' is not known here"
        )
    );
}

#[test]
fn an_older_copy_is_taken_only_as_a_repair() {
    let mut ash = Ash::joined();
    let older = sample("<copy").1.replace("epoch=\"7\"", "epoch=\"6\"");
    ash.receive((Group::Cib, &older));
    assert_eq!(ash.services.cib_version().1, 7);
    ash.receive((Group::Cib, &older.replace("cib_sync", "ping")));
    assert_eq!(ash.services.cib_version().1, 6);
}

/// When two nodes join shortly after each other, one of them may name a later version of the coordinator's own document
/// than the coordinator did.
#[test]
fn a_coordinator_that_gets_its_own_document_back_calls_no_election() {
    let mut ash = Ash::coordinator();
    let mut votes_after = |attribute: &str, value: &str| {
        let mut copy = ash.services.cib().clone();
        copy.set_attr(copy.root(), attribute, value);
        let (envelope, _) = sample("<copy").1.split_once("<cib ").unwrap();
        ash.sent.clear();
        ash.receive((Group::Cib, &format!("{envelope}{copy}</cib_calldata></copy>")));
        assert_eq!(ash.services.cib().attr(ash.services.cib().root(), attribute), Some(value));
        ash.has_sent("/*[@crm_task='vote']/@election-id").is_some()
    };
    assert!(!votes_after("cib-last-written", "Thu Jan  1 00:00:05 1970"));
    assert!(votes_after("admin_epoch", "1"));
}

#[test]
fn a_newcomer_with_an_older_copy_gets_the_coordinators() {
    let mut ash = Ash::coordinator();
    (0..2).for_each(|_| ash.receive((Group::Cib, "<cib_command cib_op='cib_bump'/>")));
    ash.sent.clear();
    ash.group(Group::Controllers.name(), &[1, 2], &[2]);
    let (join, epoch) = (ash.has_sent("/*[@crm_task='join_offer']/@join_id").unwrap(), ash.services.cib_version().1);
    let request = format!(
        "<m t='crmd' version='3.16.1' subt='request' crm_task='join_request' crm_sys_to='dc' crm_sys_from='crmd'
         crm_host_to='ash' join_id='{join}' crm_feature_set='3.16.1'><crm_xml>
         <generation_tuple admin_epoch='0' epoch='{}' num_updates='0'/></crm_xml></m>",
        epoch - 1
    );
    ash.receive((Group::Controllers, &request));
    assert_eq!(ash.has_sent("/*[@cib_op='cib_sync']/@cib_host"), None);
    assert_eq!(ash.has_sent("/copy//cib/@epoch"), Some(epoch.to_string()));
}

#[test]
fn a_pacemaker_that_has_counted_more_updates_gets_a_repair_that_it_accepts() {
    let mut ash = Ash::coordinator();
    ash.group(Group::Controllers.name(), &[1, 2], &[2]);
    let epoch = ash.services.cib_version().1;
    let mut repair_after = |ping: u8, num_updates: u32| {
        ash.services.with_peers(NOW * 10, |it, cx, _| it.handle_timeout(cx));
        ash.sent.clear();
        let pong = format!(
            "<cib-reply cib_op='ping' cib_isreplyto='ash'><cib_calldata><ping_response digest='0' cib_ping_id='{ping}'>
             <cib_calldata><cib admin_epoch='0' epoch='{epoch}' num_updates='{num_updates}'/></cib_calldata>
             </ping_response></cib_calldata></cib-reply>"
        );
        ash.receive((Group::Cib, &pong));
        ash.has_sent("/copy//cib/@num_updates")
    };
    assert_eq!(repair_after(1, 500), None);
    assert_eq!(repair_after(2, 502).unwrap(), "502");
}

#[test]
fn it_says_what_it_cannot_run_and_what_the_others_do_not_know() {
    let mut ash = Ash::joined();
    let far = r#"<primitive id="far" class="ocf" provider="pacemaker" type="remote"/></resources>"#;
    let option = r#"<crm_config><cluster_property_set id="s"><nvpair id="p" name="fencing-enabled"
        value="false"/></cluster_property_set></crm_config>"#;
    let copy = sample("<copy").1.replace("epoch=\"7\"", "epoch=\"8\"");
    ash.receive((Group::Cib, &copy.replace("</resources>", far).replace("<crm_config/>", option)));
    assert!(ash.has_warned("must run on nodes with Pacemaker: far"), "{:?}", ash.warnings);
    assert!(ash.has_warned("does not know the option fencing-enabled: call it stonith-enabled"), "{:?}", ash.warnings);
    let probe = sample("web_monitor_3000").1.replace("Dummy", "remote").replace("CRM_meta_interval=\"3000\"", "");
    ash.receive((Group::Controllers, &probe));
    assert_eq!(ash.has_sent("//lrm_rsc_op/@exit-reason").unwrap(), "Metronome cannot connect to Pacemaker Remote");
}

#[test]
fn guests_and_their_containers_cannot_run_on_it() {
    let mut ash = Ash::joined();
    let guest = r#"<primitive id="vm" class="ocf" provider="heartbeat" type="VirtualDomain"><meta_attributes id="m">
        <nvpair id="n" name="remote-node" value="guest"/></meta_attributes></primitive>"#;
    let bundles = r#"<bundle id="b"><podman image="i"/><primitive id="in" class="ocf" provider="pacemaker"
        type="Dummy"/></bundle>
        <bundle id="plain"><podman image="i"/></bundle></resources>"#;
    let copy = sample("<copy").1.replace("epoch=\"7\"", "epoch=\"8\"");
    ash.receive((Group::Cib, &copy.replace("</resources>", &format!("{guest}{bundles}"))));
    let probed = |(resource, rc)| {
        let mut report = policy_core::coordinator::controller::Report { rc, ..Default::default() };
        ash.services.peers.reject_guest_probe(&ash.services.last_context(), resource, &mut report);
        report.rc
    };
    let results = [("vm", 7), ("b-podman-0", 7), ("vm", 0), ("plain-podman-0", 7), ("power", 7)];
    assert_eq!(results.map(probed), [5, 5, 0, 7, 7]);
}

#[test]
fn without_a_watchdog_it_leaves_a_cluster_that_relies_on_one() {
    let mut ash = Ash::joined();
    let option = r#"<crm_config><cluster_property_set id="s"><nvpair id="p" name="stonith-watchdog-timeout"
        value="10s"/></cluster_property_set></crm_config>"#;
    ash.receive((
        Group::Cib,
        &sample("<copy").1.replace("epoch=\"7\"", "epoch=\"8\"").replace("<crm_config/>", option),
    ));
    assert!(ash.has_warned("this node has no active watchdog. It leaves the cluster"));
    assert_eq!(ash.has_sent("/*[@crm_task='req_shutdown']/@crm_sys_to").unwrap(), "crmd");
}

#[test]
fn a_cluster_in_service_does_not_follow_a_stray_pacemaker() {
    let mut ash = Ash::start(BTreeMap::new());
    ash.group(GroupName::new("metronome").unwrap(), &[1, 2], &[1, 2]);
    ash.group(Group::Controllers.name(), &[3], &[]);
    assert!(!ash.services.is_beside_pacemaker() && ash.exit.is_none());
    assert_eq!(ash.services.cib_version().1, 100);
    assert!(
        ash.has_warned("Pacemaker runs on cedar, but this cluster does not speak its protocol"),
        "{:?}",
        ash.warnings
    );
}

#[test]
fn a_node_of_a_confirmed_cluster_stays_out_of_pacemakers() {
    let mut ash = Ash::start(BTreeMap::from([("format".to_owned(), "2\n".to_owned())]));
    ash.group(GroupName::new("metronome").unwrap(), &[1], &[1]);
    ash.meet();
    assert_eq!(ash.exit, Some(100));
    assert!(ash.has_warned("move the directory away to join them"));
}

#[test]
fn it_claims_the_coordinators_feature_set_if_it_can_keep_to_it() {
    let offered = |feature_set: &str, allows_untried| {
        let mut ash = Ash::start(BTreeMap::new());
        ash.services.allow_untried_pacemaker(allows_untried);
        ash.meet();
        ash.receive((Group::Controllers, &sample("join_offer").1.replace("3.16.1", feature_set)));
        (ash.has_sent("/*[@crm_task='join_request']/@crm_feature_set"), ash.exit)
    };
    assert_eq!(offered("3.20.0", false), (Some("3.20.0".to_owned()), None));
    for untried in ["3.17.4", "3.19.0", "3.20.1"] {
        assert_eq!(offered(untried, true), (Some(untried.to_owned()), None));
        assert_eq!(offered(untried, false), (None, Some(100)));
    }
}

#[test]
fn the_move_is_confirmed_only_without_pacemakers() {
    let mut ash = Ash::joined();
    ash.group(GroupName::new("metronome").unwrap(), &[1], &[1]);
    let without = ["birch".to_owned(), "cedar".to_owned()];
    let status = ash.services.upgrade().to_string();
    assert!(status.contains("\nbirch: Pacemaker\n") && status.contains("waits until birch is upgraded"), "{status}");
    assert!(ash.services.confirm_upgrade(NOW, &without[1..]).is_err());
    Group::ALL.into_iter().for_each(|group| ash.group(group.name(), &[1], &[]));
    assert_eq!(ash.services.confirm_upgrade(NOW, &without), Ok(2));
    ash.take(member::Output::Synchronized(RING));
    assert!(
        !ash.services.is_beside_pacemaker() && ash.services.cib_is_synchronized() && !ash.files.contains_key("peers")
    );
    assert_eq!(ash.services.attributes()["#feature-set"].values["ash"].value.as_deref(), Some("3.20.5"));
}
