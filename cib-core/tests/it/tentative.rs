//! Node attributes that agents write without quorum, or while absent nodes can have one [CB-14.10].

use crate::cluster::Cluster;
use cib_core::cib::{CallOptions, Code, Operation, Request, pairs};
use cib_core::replica::store::Stored;
use cib_core::replica::{Config, MemberId, Replica, RequestId, View};
use cib_core::xml::Document;
use std::time::Duration;
use testnet::Group;

const NOW: Duration = Duration::ZERO;
const CIB: &str = "<cib validate-with='pacemaker-3.9' admin_epoch='0' epoch='1' num_updates='0'><configuration>\
    <crm_config/><nodes><node id='1' uname='n1'><instance_attributes id='s'><nvpair id='s-data' name='data' \
    value='old'/></instance_attributes></node></nodes><resources/><constraints/></configuration></cib>";

fn set(name: &str, value: &str) -> Request {
    let mut doc = Document::parse("<node id='1'/>").unwrap();
    let node = doc.root();
    pairs::put(&mut doc, node, "instance_attributes", "s", name, value);
    Request::new(Operation::Modify).section("nodes").input(doc)
}

impl Cluster {
    /// Five replicas, of which one partition runs at a time. Member 0 is alone, and has made these changes.
    pub(crate) fn after(requests: impl IntoIterator<Item = Request>) -> Cluster {
        let mut cluster = Cluster { disks: (0..5).map(|at| (at, CIB.to_owned())).collect(), ..Cluster::default() };
        cluster.replicas = (0..5).map(|at| (at, cluster.boot(at))).collect();
        cluster.form_view(&[0]);
        for request in requests {
            cluster.replica(0).handle_tentative(NOW, RequestId(1), request);
            cluster.settle();
        }
        cluster
    }

    pub(crate) fn boot(&self, at: u32) -> Replica {
        let config = Config::new(MemberId(at), "n").with_quorum_for_configuration().with_own_clients(&["crmd"]);
        let file = Stored { name: "cib.xml".into(), content: self.disks[&at].clone().into(), changed: 0 };
        Replica::recover(config.with_incarnation(self.views), &[file], NOW).0
    }

    pub(crate) fn form_view(&mut self, members: &[u32]) {
        self.views += 1;
        self.regroup([members.to_vec()]);
        let view = View { number: self.views, sequence: self.views.into() };
        let ids: Vec<MemberId> = members.iter().map(|&at| MemberId(at)).collect();
        for &at in members {
            self.replica(at).handle_view(NOW, view, &ids);
            self.replica(at).handle_quorum(NOW, members.len() > 2);
        }
        self.settle();
    }

    fn majority_sets(&mut self, name: &str, value: &str) {
        self.form_view(&[1, 2, 3]);
        self.replica(1).handle_request(NOW, RequestId(1), set(name, value));
        self.settle();
    }

    /// One of two members has quorum alone, as with an arbiter.
    fn run_alone(&mut self, at: u32) {
        self.replica(at).set_rivals(vec![MemberId(1 - at)]);
        self.form_view(&[at]);
        self.replica(at).handle_quorum(NOW, true);
        self.settle();
    }

    fn agent_writes(&mut self, at: u32, request: Request) {
        self.replica(at).handle_agent_request(NOW, RequestId(1), request, false);
        self.settle();
    }

    fn client_writes(&mut self, at: u32, request: Request) {
        self.replica(at).handle_request(NOW, RequestId(1), request);
        self.settle();
    }

    /// Member 0 has lost power, and returns.
    fn reunite(&mut self) {
        *self.replica(0) = self.boot(0);
        self.replica(1).set_rivals(Vec::new());
        self.form_view(&[0, 1]);
        (0..2).for_each(|at| self.replica(at).handle_quorum(NOW, true));
        self.settle();
    }

    fn value(&self, at: u32, name: &str) -> Option<&str> {
        let cib = self.replicas[&at].cib();
        cib.attr(cib.find_id(cib.root(), &format!("s-{name}"))?, "value")
    }
}

#[test]
fn changes_of_both_sides_survive_merges_and_restarts() {
    let awkward = "--->\n\"<&--";
    let delete = Request::new(Operation::Delete).xpath("//nvpair[@name='data']");
    let mut c = Cluster::after([set("new", "first"), set("new", awkward), delete]);
    assert_eq!((&c.results[..], c.replicas[&0].cib().version().epoch), (&[Ok(()); 3][..], 1));
    c.majority_sets("other", "kept");
    for members in [&[0, 1][..], &[0, 2, 3]] {
        *c.replica(0) = c.boot(0);
        c.form_view(members);
        let values = ["new", "data", "other"].map(|name| c.value(members[1], name));
        assert_eq!(values, [Some(awkward), None, Some("kept")]);
    }
    assert!(c.superseded.is_empty() && !c.disks[&0].contains("tentative"));
}

#[test]
fn the_majority_wins_a_conflict_and_the_writer_is_told() {
    let mut c = Cluster::after([set("data", "minority"), set("new", "1")]);
    c.majority_sets("data", "majority");
    c.form_view(&[0, 1, 2]);
    assert_eq!([c.value(0, "data"), c.value(1, "new")], [Some("majority"), Some("1")]);
    assert_eq!(c.superseded, ["data"]);
}

#[test]
fn a_change_that_overtakes_the_commit_stays() {
    let mut c = Cluster::after([set("data", "minority")]);
    c.form_view(&[0, 1]);
    (0..2).for_each(|at| c.replica(at).handle_quorum(NOW, true));
    c.replica(1).handle_request(NOW, RequestId(1), set("data", "majority"));
    c.channel[0].members.reverse();
    c.settle();
    assert_eq!((c.value(0, "data"), c.superseded.len()), (Some("majority"), 1));
}

#[test]
fn the_commit_raises_the_epoch_also_if_the_writers_copy_was_taken() {
    let mut c = Cluster::after([set("data", "new")]);
    c.form_view(&[0, 1, 2]);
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
    c.replica(0).handle_request(NOW, RequestId(1), set("data", "by hand"));
    c.settle();
    assert_eq!(c.results, [Err(Code::NoQuorum); 4]);
}

#[test]
fn an_agent_on_a_stale_member_decides_no_merge_and_its_writes_are_kept() {
    let mut c = Cluster::after([]);
    c.run_alone(0);
    c.client_writes(0, set("data", "by hand"));
    c.run_alone(1);
    let mut section = Document::new("crm_config");
    let root = section.root();
    pairs::put(&mut section, root, "cluster_property_set", "p", "primary", "n2");
    let property = Request::new(Operation::Modify).section("crm_config").input(section);
    [set("data", "agent"), set("score", "5"), property].into_iter().for_each(|request| c.agent_writes(1, request));
    c.reunite();
    assert_eq!([c.value(0, "data"), c.value(0, "score")], [Some("by hand"), Some("5")]);
    assert_eq!(c.replicas[&0].cib().select_or_empty("//crm_config//nvpair[@value='n2']").len(), 1);
    assert!(c.superseded == ["data"] && !c.disks[&1].contains("tentative"));
}

#[test]
fn between_agents_the_member_that_ran_last_wins() {
    let mut c = Cluster::after([]);
    c.run_alone(0);
    ["1", "2", "earlier"].into_iter().for_each(|value| c.agent_writes(0, set("data", value)));
    c.run_alone(1);
    c.agent_writes(1, set("data", "later"));
    c.reunite();
    assert_eq!([c.value(0, "data"), c.value(1, "data")], [Some("later"); 2]);
}

#[test]
fn the_member_that_ran_last_keeps_the_values_of_a_name_that_it_found_right() {
    for is_changed_by_client in [false, true] {
        let mut c = Cluster::after([]);
        let elsewhere = |value| {
            let mut section = Document::new("crm_config");
            let root = section.root();
            pairs::put(&mut section, root, "cluster_property_set", "p", "data", value);
            Request::new(Operation::Modify).section("crm_config").input(section)
        };
        c.run_alone(0);
        [set("data", "outdated"), elsewhere("first"), set("score", "5")]
            .into_iter()
            .for_each(|it| c.agent_writes(0, it));
        if is_changed_by_client {
            c.client_writes(0, set("room", "by hand"));
        }
        c.run_alone(1);
        c.agent_writes(1, elsewhere("second"));
        c.reunite();
        let room = is_changed_by_client.then_some("by hand");
        assert_eq!(["data", "score", "room"].map(|name| c.value(0, name)), [Some("old"), Some("5"), room]);
        assert_eq!(c.replicas[&0].cib().select_or_empty("//crm_config//nvpair[@value='second']").len(), 1);
    }
}

#[test]
fn a_write_that_changes_nothing_still_replaces_that_of_an_earlier_side() {
    for has_restarted in [false, true] {
        let mut c = Cluster::after([]);
        c.run_alone(0);
        c.agent_writes(0, set("data", "earlier"));
        c.run_alone(1);
        c.agent_writes(1, set("data", "old"));
        if has_restarted {
            *c.replica(1) = c.boot(1);
        }
        c.reunite();
        assert_eq!([c.value(0, "data"), c.value(1, "data")], [Some("old"); 2], "{has_restarted}");
    }
}

#[test]
fn an_agents_write_that_cannot_be_repeated_is_reported_if_its_copy_loses() {
    let mut c = Cluster::after([]);
    c.run_alone(0);
    c.client_writes(0, set("data", "by hand"));
    c.run_alone(1);
    let ban = Document::parse("<rsc_location id='ban' rsc-pattern='db' node='n1' score='-INFINITY'/>").unwrap();
    c.agent_writes(1, Request::new(Operation::Create).section("constraints").input(ban));
    c.reunite();
    assert_eq!(c.value(1, "data"), Some("by hand"));
    assert!(c.disks[&1].contains("discarded-configuration") && !c.disks[&1].contains("other-settings"));
}

#[test]
fn an_agents_write_that_a_client_has_undone_stays_undone() {
    let mut c = Cluster::after([]);
    c.run_alone(1);
    c.agent_writes(1, set("data", "agent"));
    c.client_writes(1, set("data", "old"));
    c.reunite();
    assert_eq!(c.value(0, "data"), Some("old"));
}
