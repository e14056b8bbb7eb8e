//! Tests the refusal of members that run a release before 0.6.0.
//!
//! Such a member is an ordinary node here, whose messages lose what its release does not send. A node that gets them
//! unchanged accepts it, as release 0.6.0 does.

use crate::scenario::Script;
use crate::{Simulation, scenario::Event};
use harness_node::wire::{Envelope, Message};
use std::collections::BTreeMap;
use std::time::Duration;
use totem_core::member::Output;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Release {
    /// 0.1.0.
    WithoutIntroduction,
    /// 0.2.0 to 0.5.0.
    WithoutInventory,
}

/// The releases of senders, by node id.
#[derive(Clone, Debug, Default)]
pub(crate) struct Disguises(BTreeMap<u32, Release>);

impl Disguises {
    pub(crate) fn apply(&self, mut output: Output) -> Output {
        let Output::Message { from, payload, .. } = &mut output else { return output };
        let Some(&release) = self.0.get(&from.0) else { return output };
        match Message::decode(payload, u32::MAX) {
            // The checker of the total order needs a message with this stamp, so it becomes an unreadable one.
            (Some(stamp), Ok(Message::Introduction(_))) if release == Release::WithoutIntroduction => {
                *payload = Message::First(Envelope::Cib(Vec::new())).encode(stamp, 1).into();
            }
            // The last byte is the flag `inventory`.
            (_, Ok(Message::Introduction(_))) => *payload = [&payload[..payload.len() - 1], &[0]].concat().into(),
            (Some(stamp), Ok(Message::First(Envelope::Cib(bytes)))) => {
                let text = String::from_utf8_lossy(&bytes).replace(" history=", " unknown=");
                *payload = Message::First(Envelope::Cib(text.into_bytes())).encode(stamp, 1).into();
            }
            _ => {}
        }
        output
    }
}

struct Cluster {
    simulation: Simulation,
    seed: u64,
}

impl Cluster {
    /// Three nodes with fencing, of which n3 is to run the service.
    fn new(seed: u64, statements: &str) -> Cluster {
        let text = format!(
            "nodes n1 n2 n3
            guardian n1 n2 n3
            model detailed
            refusals fail
            configure {{
              primitive db ocf:pacemaker:Dummy op monitor interval=10s
              location home db 100: n3
              primitive power stonith:fence_dummy params pcmk_host_list='n1 n2 n3'
            }}
            {statements}"
        );
        Cluster { simulation: Script::read(&text).unwrap().begin(seed).unwrap().0, seed }
    }

    /// From now on the nodes `old` run this release, and `new` the present one. Any others run 0.6.0.
    fn install(&mut self, release: Release, old: &[u32], new: &[u32]) {
        for (id, host) in (1..).zip(&mut self.simulation.hosts) {
            host.disguises.0 = old.iter().filter(|_| new.contains(&id)).map(|&id| (id, release)).collect();
        }
    }

    fn run_until(&mut self, seconds: u64) {
        self.simulation.run_until(Duration::from_secs(seconds));
        assert_eq!(self.simulation.violations(), [], "{}", self.trace());
    }

    fn trace(&self) -> String {
        let lines = self.simulation.timeline().iter().map(|line| format!("{line}\n"));
        format!("seed {}\n{}", self.seed, lines.collect::<String>())
    }

    /// The number of lines of the timeline with all these texts, from a time on.
    fn count(&self, from: u64, texts: &[&str]) -> usize {
        let lines = self.simulation.timeline().iter().filter(|line| line.time >= Duration::from_secs(from));
        lines.filter(|line| texts.iter().all(|text| line.to_string().contains(text))).count()
    }

    /// Asserts which nodes are up and where the service runs, and that nothing was fenced since a time.
    fn assert_state(&self, since: u64, up: &[&str], home: &str) {
        let running = self.simulation.hosts.iter().filter(|host| host.node.is_some());
        assert_eq!(Vec::from_iter(running.map(|host| host.name.as_str())), up, "{}", self.trace());
        assert_eq!(self.homes(), [home], "{}", self.trace());
        assert_eq!(self.count(since, &["loses power"]), 0, "{}", self.trace());
    }

    /// Asserts that the log names a member, and the node that ends.
    fn assert_refusal(&self, member: &str, leaver: &str) {
        let remedy = format!("upgrade it to 0.6.0 first. {leaver} ends and stays down");
        assert!(self.count(0, &[&format!("{member} runs Metronome "), &remedy]) > 0, "{}", self.trace());
    }

    /// Where the service runs.
    fn homes(&self) -> Vec<String> {
        self.simulation.world.instances().filter(|it| it.resource == "db").map(|it| it.node.to_owned()).collect()
    }

    fn boot(&mut self, node: &str) {
        self.simulation.order_event(Event::Boot(node.to_owned()));
    }
}

fn each_case(check: impl Fn(u64, Release)) {
    // With seed 3, a coordinator of 0.6.0 accepts the request to join of a node that then refuses the cluster.
    for seed in testkit::seeds(3..5) {
        [Release::WithoutInventory, Release::WithoutIntroduction].into_iter().for_each(|it| check(seed, it));
    }
}

#[test]
#[ignore = "slow"]
fn a_node_that_is_upgraded_too_far_ends_and_disturbs_nothing() {
    each_case(|seed, release| {
        for old in [&[2, 3][..], &[3], &[2]] {
            let mut cluster = Cluster::new(seed, "at 30s stop n1\nat 50s boot n1");
            cluster.run_until(45);
            cluster.install(release, old, &[1]);
            cluster.run_until(90);
            cluster.assert_refusal(&format!("n{}", old[0]), "This node");
            cluster.assert_state(0, &["n2", "n3"], "n3");
            assert_eq!(
                cluster.count(50, &["db", "start"]) + cluster.count(50, &["db", "stop"]),
                0,
                "{}",
                cluster.trace()
            );

            cluster.install(release, &[], &[]);
            cluster.boot("n1");
            cluster.run_until(120);
            cluster.assert_state(0, &["n1", "n2", "n3"], "n3");
        }
    });
}

#[test]
#[ignore = "slow"]
fn an_old_node_that_boots_into_a_running_cluster_ends_until_it_is_upgraded() {
    each_case(|seed, release| {
        let mut cluster = Cluster::new(seed, "at 30s stop n3\nat 50s boot n3");
        cluster.run_until(45);
        let home = cluster.homes().remove(0);
        cluster.install(release, &[3], &[1, 2]);
        cluster.run_until(90);
        cluster.assert_refusal("n3", "n3");
        cluster.assert_state(0, &["n1", "n2"], &home);
        assert_eq!(cluster.simulation.unsettled(), None, "{}", cluster.trace());

        cluster.install(release, &[], &[]);
        cluster.boot("n3");
        cluster.run_until(120);
        cluster.assert_state(0, &["n1", "n2", "n3"], "n3");
    });
}

#[test]
#[ignore = "slow"]
fn an_old_node_that_has_elected_itself_in_a_partition_ends_when_that_heals() {
    each_case(|seed, release| {
        let mut cluster =
            Cluster::new(seed, "at 30s stop n3\nat 45s partition n1 n2 | n3\nat 50s boot n3\nat 90s heal");
        cluster.run_until(89);
        assert!(cluster.simulation.hosts[2].node().unwrap().is_dc());
        let home = cluster.homes().remove(0);
        cluster.install(release, &[3], &[1, 2]);
        cluster.run_until(130);
        cluster.assert_refusal("n3", "n3");
        cluster.assert_state(0, &["n1", "n2"], &home);
        assert_eq!(cluster.simulation.unsettled(), None, "{}", cluster.trace());
    });
}

#[test]
#[ignore = "slow"]
fn an_old_node_that_boots_first_does_not_end_the_nodes_of_an_upgraded_cluster() {
    each_case(|seed, release| {
        let events = "at 20s crm configure property batch-limit=7\nat 30s crash n1\nat 30s crash n2\nat 30s crash n3
            at 50s boot n3\nat 52s boot n1\nat 60s boot n2";
        let mut cluster = Cluster::new(seed, events);
        cluster.run_until(45);
        cluster.install(release, &[3], &[1, 2]);
        cluster.run_until(150);
        cluster.assert_refusal("n3", "n3");
        assert!(["n1", "n2"].iter().all(|node| cluster.simulation.node(node).is_some()), "{}", cluster.trace());
        assert_eq!(cluster.homes().len(), 1, "{}", cluster.trace());
    });
}

#[test]
#[ignore = "slow"]
fn a_new_node_that_boots_first_with_a_stale_configuration_ends_no_old_node() {
    each_case(|seed, release| {
        let events = "at 20s crm configure property batch-limit=7\nat 25s stop n1
            at 35s crm configure property batch-limit=8\nat 40s crash n2\nat 40s crash n3
            at 50s boot n1\nat 52s boot n2\nat 60s boot n3";
        let mut cluster = Cluster::new(seed, events);
        cluster.run_until(45);
        cluster.install(release, &[2, 3], &[1]);
        cluster.run_until(80);
        cluster.assert_refusal("n2", "This node");
        assert!(["n2", "n3"].iter().all(|node| cluster.simulation.node(node).is_some()), "{}", cluster.trace());
    });
}

#[test]
fn a_node_that_starts_alone_with_an_old_one_ends_and_starts_nothing() {
    each_case(|seed, release| {
        let mut cluster = Cluster::new(seed, "at 0s partition n1 n3 | n2");
        cluster.install(release, &[3], &[1, 2]);
        cluster.run_until(60);
        cluster.assert_refusal("n3", "This node");
        assert!(cluster.homes().is_empty() && cluster.simulation.node("n1").is_none(), "{}", cluster.trace());
    });
}
