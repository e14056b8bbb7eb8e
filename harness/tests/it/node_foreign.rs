//! Whole nodes in virtual time, one of which starts with the state directory of another cluster.

use crate::nodes::{Cluster, Machine, NAMES, conf};
use harness::node::{NodeConfig, Request, empty_cib};
use testnet::{Driver, seconds};

fn unconfigured(config: &mut NodeConfig) {
    config.initial_cib = Some(empty_cib().write());
}

impl Machine {
    /// The identity in the last line of `cib.xml`.
    fn id(&self) -> Option<String> {
        Some(cib_core::replica::Label::of_file(self.files["cib.xml"].as_bytes())?.id?.to_string())
    }

    /// Makes the directory one that was stored without an identity.
    fn remove_label(&mut self) {
        let text = self.files.get_mut("cib.xml").unwrap();
        text.truncate(text.rfind("<!-- cluster").unwrap());
    }
}

impl Cluster {
    /// The nodes `up` of a new cluster run one resource.
    fn new(size: usize, up: &[usize], resource: &str, seed: u32) -> Cluster {
        let conf = conf(&NAMES[..size], "cluster_name: web", &format!("two_node: {}", u8::from(size == 2)));
        let mut cluster = Cluster { seed, ..Cluster::stopped(size, conf, 2000) };
        cluster.start(up);
        cluster.configure(&format!("property stonith-enabled=false\nprimitive {resource} ocf:lab:web"));
        cluster
    }

    fn ours(size: usize) -> Cluster {
        Cluster::new(size, &[0, 1, 2][..size], "ours", 100)
    }

    fn start(&mut self, nodes: &[usize]) {
        nodes.iter().for_each(|&at| self.boot(at, unconfigured).unwrap());
        self.run(seconds(40));
    }

    fn crash(&mut self, nodes: &[usize]) {
        for &at in nodes {
            self.machines[at].node = None;
            self.machines[at].active.clear();
        }
        self.run(seconds(20));
    }

    fn configure(&mut self, text: &str) {
        let at = self.machines.iter().position(|machine| machine.node.is_some()).unwrap();
        self.with(at, |node, now| node.request(now, Request::Configure(text.into()))).unwrap();
        self.run(seconds(1));
    }

    /// All nodes but `refused` run our resource and take changes. That one has ended, and still has its configuration.
    #[track_caller]
    fn expect(&mut self, refused: Option<usize>) {
        let mark = format!("mark{}", self.net.now.as_secs());
        self.configure(&format!("rsc_defaults note={mark}"));
        assert_eq!(self.active(), ["ours"]);
        for (at, machine) in self.machines.iter().enumerate() {
            let found = ["\"ours\"", &mark, "\"theirs\""].map(|part| machine.files["cib.xml"].contains(part));
            let out = refused == Some(at);
            assert_eq!((found, machine.exit), ([!out, !out, out], out.then_some(100)), "{at}: {}", machine.warnings);
        }
    }
}

/// A machine with the directory of a cluster that has the same `corosync.conf` and a higher epoch.
fn twin(size: usize) -> Machine {
    let mut twin = Cluster::new(size, &[0, 1, 2][..size], "theirs", 1);
    (1..20).for_each(|limit| twin.configure(&format!("property batch-limit={limit}")));
    Machine { files: twin.machines.remove(0).files, ..Machine::default() }
}

#[test]
#[ignore = "slow"]
fn running_nodes_refuse_a_twin_until_its_directory_is_moved_away() {
    for (size, at, labelled) in [(3, 0, true), (3, 2, true), (2, 0, true), (3, 0, false), (2, 1, false)] {
        let mut cluster = Cluster::ours(size);
        let ours = cluster.machines[at].id();
        cluster.crash(&[at]);
        cluster.machines[at] = twin(size);
        if !labelled {
            cluster.machines[at].remove_label();
        }
        let theirs = cluster.machines[at].id();
        cluster.start(&[at]);
        cluster.expect(Some(at));
        for Machine { warnings, .. } in &cluster.machines {
            let parts = [ours.as_deref().unwrap(), theirs.as_deref().unwrap_or("without an identity"), "move the"];
            assert!(parts.iter().all(|part| warnings.contains(part)), "{warnings}");
        }
        cluster.machines[at].files.clear();
        cluster.start(&[at]);
        cluster.expect(None);
        assert_eq!(cluster.machines[at].id(), ours);
    }
}

#[test]
#[ignore = "slow"]
fn a_cold_start_waits_for_a_majority_of_one_cluster() {
    let orders: [&[&[usize]]; 3] = [&[&[0, 1, 2]], &[&[0], &[1], &[2]], &[&[0], &[1, 2]]];
    for order in orders {
        let mut cluster = Cluster::ours(3);
        cluster.crash(&[0, 1, 2]);
        cluster.machines[0] = twin(3);
        for nodes in order {
            assert!(cluster.active().is_empty(), "{order:?}: {:?}", cluster.active());
            cluster.start(nodes);
        }
        cluster.expect(Some(0));
    }
}

#[test]
fn two_nodes_that_start_cold_wait_for_the_administrator() {
    let mut cluster = Cluster::ours(2);
    cluster.crash(&[0, 1]);
    cluster.machines[0] = twin(2);
    cluster.start(&[0, 1]);
    assert!(cluster.active().is_empty());
    assert!(cluster.machines.iter().all(|machine| machine.warnings.contains("these nodes wait")));
    cluster.machines[0].node.as_mut().unwrap().shutdown(cluster.net.now);
    cluster.run(seconds(20));
    assert_eq!(cluster.machines[0].exit, Some(0));
    cluster.machines[0].files.clear();
    cluster.start(&[0]);
    cluster.expect(None);
}

#[test]
fn a_configured_majority_refuses_a_twin_before_it_has_an_identity() {
    let mut cluster = Cluster::new(3, &[1, 2], "ours", 100);
    assert_eq!(cluster.machines[1].id(), None);
    cluster.machines[0] = twin(3);
    cluster.start(&[0]);
    cluster.expect(Some(0));
}

#[test]
fn the_last_copy_restores_a_majority_that_has_lost_its_disks() {
    let mut cluster = Cluster::ours(3);
    cluster.crash(&[0, 1, 2]);
    cluster.machines[..2].fill_with(Machine::default);
    cluster.start(&[0, 1]);
    cluster.start(&[2]);
    cluster.expect(None);
}

#[test]
fn directories_without_an_identity_get_the_same_one() {
    let mut cluster = Cluster::ours(3);
    cluster.crash(&[0, 1, 2]);
    cluster.machines.iter_mut().for_each(Machine::remove_label);
    cluster.start(&[0, 1]);
    cluster.start(&[2]);
    let id = cluster.machines[0].id();
    assert!(id.is_some() && cluster.machines.iter().all(|machine| machine.id() == id));
    cluster.expect(None);
}

#[test]
fn another_name_is_refused_at_the_start_unless_the_cluster_was_renamed() {
    let mut cluster = Cluster::ours(3);
    cluster.crash(&[2]);
    cluster.configure("property cluster-name=new--shop");
    cluster.crash(&[0, 1]);
    cluster.conf = cluster.conf.replace("web", "new--shop");
    let error = cluster.boot(2, unconfigured).unwrap_err().to_string();
    assert!(error.contains("'web'") && error.contains("'new--shop'"), "{error}");
    cluster.machines[2].remove_label();
    cluster.start(&[0, 1, 2]);
    cluster.crash(&[0, 1, 2]);
    cluster.start(&[0, 1, 2]);
    cluster.expect(None);
}

/// A machine of a cluster with this name that was never configured.
fn unused(name: &str, seed: u32) -> Machine {
    let conf = conf(&NAMES[..2], &format!("cluster_name: {name}"), "two_node: 1");
    let mut other = Cluster { seed, ..Cluster::stopped(2, conf, 2000) };
    other.start(&[0, 1]);
    assert!(other.machines[0].id().is_some());
    Machine { files: other.machines.remove(0).files, ..Machine::default() }
}

#[test]
fn a_directory_that_was_never_configured_blocks_no_start() {
    for name in ["debian", "web"] {
        let mut cluster = Cluster::stopped(2, conf(&NAMES[..2], "cluster_name: web", "two_node: 1"), 2000);
        (cluster.machines[0], cluster.machines[1]) = (unused(name, 10), unused(name, 20));
        cluster.start(&[0, 1]);
        cluster.configure("property stonith-enabled=false\nprimitive ours ocf:lab:web");
        cluster.expect(None);
        assert!(!cluster.machines[0].files["cib.xml"].contains("debian"));

        cluster.crash(&[1]);
        cluster.machines[1] = unused(name, 30);
        cluster.start(&[1]);
        cluster.expect(None);
        assert_eq!(cluster.machines[0].id(), cluster.machines[1].id());
    }
}

#[test]
fn a_cluster_that_was_never_configured_still_refuses_a_twin() {
    let conf = conf(&NAMES[..3], "cluster_name: web", "two_node: 0");
    let mut cluster = Cluster { seed: 100, ..Cluster::stopped(3, conf, 2000) };
    cluster.start(&[0, 1, 2]);
    cluster.crash(&[0]);
    cluster.machines[0] = twin(3);
    cluster.start(&[0]);
    assert_eq!((cluster.machines[0].exit, cluster.active().len()), (Some(100), 0));
}
