//! Node attributes that are written without quorum [CB-14.10].

use cib_core::cib::{CallOptions, Code, Operation, Request, pairs};
use cib_core::replica::store::{Step, Stored};
use cib_core::replica::{Config, MemberId, Output, Replica, RequestId, View};
use cib_core::xml::Document;
use std::collections::VecDeque;
use std::time::Duration;

pub(crate) const NOW: Duration = Duration::ZERO;
const CIB: &str = "<cib validate-with='pacemaker-3.9' admin_epoch='0' epoch='1' num_updates='0'><configuration>\
    <crm_config/><nodes><node id='1' uname='n1'><instance_attributes id='s'><nvpair id='s-data' name='data' \
    value='old'/></instance_attributes></node></nodes><resources/><constraints/></configuration></cib>";

/// Five replicas, of which one partition runs at a time.
#[derive(Default)]
pub(crate) struct Cluster {
    pub(crate) replicas: Vec<Replica>,
    disks: Vec<String>,
    present: Vec<usize>,
    views: u32,
    pub(crate) replies: Vec<Result<(), Code>>,
    superseded: Vec<String>,
}

fn set(name: &str, value: &str) -> Request {
    let mut doc = Document::parse("<node id='1'/>").unwrap();
    let node = doc.root();
    pairs::put(&mut doc, node, "instance_attributes", "s", name, value);
    Request::new(Operation::Modify).section("nodes").input(doc)
}

impl Cluster {
    /// Member 0 is alone, and has made these changes.
    pub(crate) fn after(requests: impl IntoIterator<Item = Request>) -> Cluster {
        let mut cluster = Cluster { disks: vec![CIB.to_owned(); 5], ..Cluster::default() };
        cluster.replicas = (0..5).map(|at| cluster.boot(at)).collect();
        cluster.meet(&[0]);
        for request in requests {
            cluster.replicas[0].handle_tentative(NOW, RequestId(1), request);
            cluster.run();
        }
        cluster
    }

    pub(crate) fn boot(&self, at: usize) -> Replica {
        let config = Config::new(MemberId(at as u32), "n").with_quorum_for_configuration().with_own_clients(&["crmd"]);
        let file = Stored { name: "cib.xml".into(), content: self.disks[at].clone().into(), changed: 0 };
        Replica::recover(config.with_incarnation(self.views), &[file], NOW).0
    }

    pub(crate) fn meet(&mut self, members: &[usize]) {
        self.views += 1;
        self.present = members.to_vec();
        let ids: Vec<MemberId> = members.iter().map(|&at| MemberId(at as u32)).collect();
        for &at in members {
            self.replicas[at].handle_view(NOW, View { number: self.views, sequence: self.views.into() }, &ids);
            self.replicas[at].handle_quorum(NOW, members.len() > 2);
        }
        self.run();
    }

    pub(crate) fn run(&mut self) {
        let mut wire = VecDeque::new();
        loop {
            for &at in &self.present {
                while let Some(output) = self.replicas[at].poll_output() {
                    match output {
                        Output::Broadcast(bytes) => wire.push_back((MemberId(at as u32), bytes)),
                        Output::Persist(Step::Write { name, content }) if name == "cib.new" => self.disks[at] = content,
                        Output::Reply { result, .. } => self.replies.push(result),
                        Output::Superseded(change) => self.superseded.push(change.name),
                        _ => {}
                    }
                }
            }
            let Some((from, bytes)) = wire.pop_front() else { return };
            self.present.iter().for_each(|&at| self.replicas[at].handle_message(NOW, from, &bytes).unwrap());
        }
    }

    fn majority_sets(&mut self, name: &str, value: &str) {
        self.meet(&[1, 2, 3]);
        self.replicas[1].handle_request(NOW, RequestId(1), set(name, value));
        self.run();
    }

    fn value(&self, at: usize, name: &str) -> Option<&str> {
        let cib = self.replicas[at].cib();
        cib.attr(cib.find_id(cib.root(), &format!("s-{name}"))?, "value")
    }
}

#[test]
fn changes_of_both_sides_survive_merges_and_restarts() {
    let awkward = "--->\n\"<&--";
    let delete = Request::new(Operation::Delete).xpath("//nvpair[@name='data']");
    let mut c = Cluster::after([set("new", "first"), set("new", awkward), delete]);
    assert_eq!((&c.replies[..], c.replicas[0].cib().version().epoch), (&[Ok(()); 3][..], 1));
    c.majority_sets("other", "kept");
    for members in [&[0, 1][..], &[0, 2, 3]] {
        c.replicas[0] = c.boot(0);
        c.meet(members);
        let values = ["new", "data", "other"].map(|name| c.value(members[1], name));
        assert_eq!(values, [Some(awkward), None, Some("kept")]);
    }
    assert!(c.superseded.is_empty() && !c.disks[0].contains("tentative"));
}

#[test]
fn the_majority_wins_a_conflict_and_the_writer_is_told() {
    let mut c = Cluster::after([set("data", "minority"), set("new", "1")]);
    c.majority_sets("data", "majority");
    c.meet(&[0, 1, 2]);
    assert_eq!([c.value(0, "data"), c.value(1, "new")], [Some("majority"), Some("1")]);
    assert_eq!(c.superseded, ["data"]);
}

#[test]
fn a_change_that_overtakes_the_commit_stays() {
    let mut c = Cluster::after([set("data", "minority")]);
    c.meet(&[0, 1]);
    c.replicas[..2].iter_mut().for_each(|replica| replica.handle_quorum(NOW, true));
    c.replicas[1].handle_request(NOW, RequestId(1), set("data", "majority"));
    c.present.reverse();
    c.run();
    assert_eq!((c.value(0, "data"), c.superseded.len()), (Some("majority"), 1));
}

#[test]
fn the_commit_raises_the_epoch_also_if_the_writers_copy_was_taken() {
    let mut c = Cluster::after([set("data", "new")]);
    c.meet(&[0, 1, 2]);
    assert!(c.boot(2).cib().version() > c.boot(4).cib().version());
    assert_eq!(c.value(2, "data"), Some("new"));
}

#[test]
fn everything_else_needs_quorum() {
    let modify = |xml| Request::new(Operation::Modify).input(Document::parse(xml).unwrap());
    let mut c = Cluster::after([
        modify("<cib epoch='9'/>"),
        modify("<cluster_property_set id='p'/>").section("crm_config").options(CallOptions::MAY_CREATE),
        Request::new(Operation::Delete).xpath("//node"),
    ]);
    c.replicas[0].handle_request(NOW, RequestId(1), set("data", "by hand"));
    c.run();
    assert_eq!(c.replies, [Err(Code::NoQuorum); 4]);
}
