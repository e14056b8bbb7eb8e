//! With a secret, only members can read or send datagrams.

use crate::cluster::{Cluster, NODES, address};
use agents::native::Registry;
use harness_node::{EmbeddedNode, MemoryStorage, NodeConfig, NodeError, Outcome};
use std::collections::BTreeMap;
use std::time::Duration;

const SECRET: Option<&str> = Some("the secret of this cluster");

fn started(secrets: &[Option<&'static str>]) -> Cluster {
    let mut cluster = Cluster { capture: Some(Vec::new()), ..Cluster::unstarted(1, secrets.len()) };
    cluster.hosts.iter_mut().zip(secrets).for_each(|(host, secret)| host.secret = *secret);
    cluster.hosts[NODES..].iter_mut().for_each(|host| host.boots_at = crate::cluster::NEVER);
    cluster.pass(8000);
    cluster
}

#[test]
fn a_secret_hides_the_configuration_also_from_a_grown_cluster() {
    for secret in [None, SECRET] {
        let mut cluster = started(&[secret; NODES + 1]);
        assert_eq!(cluster.ask(0, |node, now| node.add_member(now, (4, "n3", address(3)))), Outcome::Stored);
        (cluster.hosts[3].boots_at, cluster.hosts[3].listed) = (cluster.net.now, 4);
        cluster.pass(5000);
        let change = |it: policy_core::Cluster| it.attribute("n3", "password", "qzjxkvbw");
        assert_eq!(cluster.ask(3, |node, now| node.change(now, change)), Outcome::Stored);
        let is_seen = cluster.capture.unwrap().iter().any(|it| it.windows(8).any(|part| part == b"qzjxkvbw"));
        assert_eq!(is_seen, secret.is_none());
    }
}

#[test]
fn a_node_without_the_secret_stays_outside() {
    for other in [None, Some("the secret of another cluster")] {
        let mut cluster = started(&[SECRET, SECRET, other]);
        cluster.pass_until(5000, |cluster| cluster.hosts[2].node.is_some());
        assert_eq!((cluster.node(0).group(), cluster.node(2).status().quorate), (&[1, 2][..], false));
    }
}

#[test]
fn no_nonce_repeats_after_restarts_and_lost_storage() {
    let mut cluster = started(&[SECRET; NODES]);
    for loses_storage in [false, true, true] {
        cluster.crash(2);
        if loses_storage {
            cluster.hosts[2].storage = MemoryStorage::default();
        }
        cluster.pass(15_000);
        assert_eq!(cluster.node(2).group().len(), NODES);
    }
    let (datagrams, mut contents) = (cluster.capture.unwrap(), BTreeMap::new());
    for datagram in &datagrams {
        // The version, the sender and its boot determine the key. The link and the number are the nonce.
        let key_and_nonce = (datagram[2], &datagram[4..6], datagram[8], &datagram[16..32]);
        assert_eq!(*contents.entry(key_and_nonce).or_insert(datagram), datagram);
    }
}

#[test]
fn a_corosync_conf_has_to_choose_plain_datagrams() {
    let start = |totem: &str| {
        let text = format!(
            "totem {{\nversion: 2\n{totem}\n}}\nnodelist {{\nnode {{\nring0_addr: 10.0.0.1\nnodeid: 1\n}}\n}}\n"
        );
        let config = NodeConfig::new("n1", &[address(0).ip()], &text, Duration::ZERO).unwrap();
        EmbeddedNode::new(config, Registry::default(), MemoryStorage::default().load(), Duration::ZERO).err()
    };
    let errors = ["cluster_name: c", "secauth: on", "crypto_cipher: none"].map(start);
    assert_eq!(errors, [Some(NodeError::Unprotected), Some(NodeError::Unprotected), None]);
}
