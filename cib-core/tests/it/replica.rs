//! Replicas agree, and keep acknowledged changes, through partitions and restarts.

use core::time::Duration;

use crate::cluster::Cluster;
use crate::support::{Random, request};
use cib_core::cib::{CallOptions, Operation, Request, Version};
use cib_core::replica::store::{self, Stored};
use cib_core::replica::{Config, MemberId, Output, Phase, Replica, RequestId, View};
use cib_core::xml::Document;
use testnet::{Group, Partition};

const NOW: Duration = Duration::from_secs(1);

fn config(m: u32) -> Config {
    Config::new(MemberId(m), format!("node{m}"))
}

fn needing_quorum(m: u32) -> Config {
    config(m).with_quorum_for_configuration()
}

impl Cluster {
    /// Members with empty disks that have not met yet.
    fn apart(count: u32, config: impl Fn(u32) -> Config) -> Cluster {
        let replicas = (1..=count).map(|m| (m, Replica::recover(config(m), &[], NOW).0)).collect();
        Cluster { replicas, now: NOW, ..Cluster::default() }
    }

    fn new(count: u32) -> Cluster {
        let mut cluster = Cluster::apart(count, config);
        cluster.partition(&[&Vec::from_iter(1..=count)]);
        cluster
    }

    /// Forms new memberships. Messages in flight are lost.
    fn partition(&mut self, parts: &[&[u32]]) {
        self.regroup(parts.iter().map(|members| members.to_vec()));
        for members in parts {
            let ids: Vec<_> = members.iter().copied().map(MemberId).collect();
            members.iter().for_each(|&m| self.replica(m).handle_peers(NOW, &ids));
        }
        self.drain();
    }

    fn check(&self, seed: u64) {
        for Partition { members, .. } in &self.channel {
            let digests: Vec<_> =
                members.iter().map(|m| (self.replicas[m].cib().version(), self.replicas[m].cib().digest())).collect();
            assert!(digests.array_windows().all(|[a, b]| a == b), "seed {seed}: {digests:?}");
            assert!(members.iter().all(|m| self.replicas[m].status().phase == Phase::Synchronized), "seed {seed}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn members_agree_whatever_happens() {
    for seed in 0..300 {
        let mut random = Random::new(seed);
        let count = 2 + random.below(4) as u32;
        let mut cluster = Cluster::new(count);
        let members: Vec<u32> = (1..=count).collect();
        let mut asked = 0;
        for _ in 0..40 {
            match random.below(10) {
                0 => {
                    let split = random.below(members.len() + 1);
                    let (a, b) = members.split_at(split);
                    // Messages are delivered in the membership in which they were sent.
                    cluster.settle();
                    cluster.partition(&[a, b]);
                }
                1..=4 => {
                    let m = random.pick(&members);
                    asked += 1;
                    cluster.request(m, asked, request(&mut random));
                }
                _ => cluster.step(),
            }
        }
        cluster.settle();
        cluster.check(seed);
        cluster.partition(&[&members]);
        cluster.settle();
        cluster.check(seed);
        assert_eq!(cluster.replies.len() as u64, asked, "seed {seed}: every request is answered once");
    }
}

#[test]
fn a_joiner_gets_the_newest_copy() {
    let mut cluster = Cluster::new(3);
    cluster.settle();
    cluster.partition(&[&[1, 2], &[3]]);
    cluster.settle();
    for i in 0..3 {
        cluster.request(2, i, Request::new(Operation::Bump));
    }
    cluster.settle();
    assert_eq!(cluster.replicas[&3].cib().version(), Version::new(0, 0, 0));
    cluster.partition(&[&[1, 2, 3]]);
    cluster.settle();
    cluster.check(0);
    assert_eq!(cluster.replicas[&3].cib().version(), Version::new(0, 3, 3));
}

#[test]
fn a_different_copy_of_the_same_version_is_found_and_replaced() {
    let mut cluster = Cluster::new(2);
    cluster.settle();
    // Both change on their own, alike in version and different in content; then one is told that nothing happened.
    let mut odd = cluster.replicas[&1].cib().document().clone();
    let root = odd.root();
    odd.set_attr(root, "execution-date", "1");
    let stored = Stored { name: "cib.xml".into(), content: odd.write().into_bytes(), changed: 1 };
    let (replica, _) = Replica::recover(config(2), &[stored], NOW);
    cluster.replicas.insert(2, replica);
    cluster.partition(&[&[1, 2]]);
    cluster.settle();
    cluster.check(0);
    assert!(cluster.replicas[&2].cib().attr(cluster.replicas[&2].cib().root(), "execution-date").is_none());
    // While nothing changes, the primary compares digests.
    cluster.request(1, 1, Request::new(Operation::Bump));
    cluster.settle();
    let due = cluster.replicas[&1].poll_timeout().expect("a check is due");
    cluster.now = due;
    cluster.replica(1).handle_timeout(due);
    cluster.settle();
    cluster.check(0);
}

/// The sender was partitioned away after its own delivery, while the change was in flight to the others.
struct PartialDelivery {
    cluster: Cluster,
    change: Vec<u8>,
}

impl PartialDelivery {
    /// Three members with quorum; member 1 has applied a change that the others have not delivered.
    fn new() -> PartialDelivery {
        let mut cluster = Cluster::apart(3, needing_quorum);
        cluster.partition(&[&[1, 2, 3]]);
        cluster.quorum(&[1, 2, 3], true);
        cluster.settle();
        cluster.bump(1, 1);
        let (from, change) = cluster.channel[0].pending.pop_front().unwrap();
        cluster.handle_message(1, from, &change);
        cluster.drain();
        assert_eq!(cluster.replies, [], "the others do not have it yet");
        PartialDelivery { cluster, change }
    }

    /// These members lose the others, and then deliver the change.
    fn part(&mut self, members: &[u32]) {
        for &m in members {
            let replica = self.cluster.replica(m);
            replica.handle_transitional(NOW, false);
            replica.handle_message(NOW, MemberId(1), &self.change).unwrap();
        }
    }
}

impl Cluster {
    fn quorum(&mut self, members: &[u32], quorate: bool) {
        for &m in members {
            self.replica(m).handle_quorum(NOW, quorate);
        }
        self.drain();
    }

    fn bump(&mut self, m: u32, id: u64) {
        self.request(m, id, Request::new(Operation::Bump));
    }

    /// Forms these partitions, with or without quorum.
    fn meet(&mut self, parts: &[(&[u32], bool)]) {
        self.partition(&parts.iter().map(|(ids, _)| *ids).collect::<Vec<_>>());
        for (ids, quorate) in parts {
            self.quorum(ids, *quorate);
        }
        self.settle();
    }

    fn epoch(&self, m: u32) -> i32 {
        self.replicas[&m].cib().version().epoch
    }
}

#[test]
fn a_change_outlives_its_sender() {
    let mut torn = PartialDelivery::new();
    torn.part(&[2, 3]);
    assert_eq!((torn.cluster.epoch(2), torn.cluster.epoch(3)), (0, 0), "without quorum nothing is decided");
    torn.cluster.meet(&[(&[1], false), (&[2, 3], true)]);
    assert_eq!((torn.cluster.epoch(2), torn.cluster.epoch(3)), (1, 1), "once, though both passed it on");
    torn.cluster.meet(&[(&[1, 2, 3], true)]);
    torn.cluster.check(0);
    assert_eq!(torn.cluster.epoch(1), 1);
}

/// A machine has a new disk and a slow clock, so its incarnation is lower than those that the others remember.
#[test]
fn requests_are_applied_after_the_incarnation_goes_back() {
    let mut cluster = Cluster::new(3);
    let begin = |cluster: &mut Cluster, m: u32, incarnation: u32| {
        let config = needing_quorum(m).with_incarnation(incarnation);
        cluster.replicas.insert(m, Replica::recover(config, &[], NOW).0);
    };
    (1..=3).for_each(|m| begin(&mut cluster, m, 1_700_000_000));
    cluster.meet(&[(&[1, 2, 3], true)]);
    (1..=5).for_each(|id| cluster.bump(3, id));
    cluster.settle();
    assert_eq!(cluster.epoch(1), 5);
    begin(&mut cluster, 3, 7);
    cluster.partition(&[&[1, 2, 3]]);
    cluster.quorum(&[1, 2, 3], true);
    // One request before the copies are compared, one while they are, one after that.
    cluster.bump(3, 6);
    cluster.step();
    cluster.bump(3, 7);
    cluster.settle();
    cluster.bump(3, 8);
    cluster.settle();
    cluster.check(0);
    assert_eq!(cluster.epoch(1), 8);
    let answered: Vec<u64> =
        cluster.replies.iter().filter(|(_, id, ok)| *ok && id.0 > 5).map(|(_, id, _)| id.0).collect();
    assert_eq!(answered, [6, 7, 8]);
}

#[test]
fn a_held_change_survives_quorum_loss() {
    let mut torn = PartialDelivery::new();
    torn.part(&[2, 3]);
    torn.cluster.meet(&[(&[1], false), (&[2], false), (&[3], false)]);
    assert_eq!((torn.cluster.epoch(2), torn.cluster.epoch(3)), (0, 0));
    torn.cluster.meet(&[(&[1], false), (&[2, 3], true)]);
    assert_eq!((torn.cluster.epoch(2), torn.cluster.epoch(3)), (1, 1));
}

#[test]
fn a_held_change_is_dropped_if_the_majority_continued_without_it() {
    let mut torn = PartialDelivery::new();
    torn.part(&[2]);
    // member 1 crashed before anything was on disk, and member 3 never had the change
    let config = needing_quorum(1).with_incarnation(1);
    torn.cluster.replicas.insert(1, Replica::recover(config, &[], NOW).0);
    torn.cluster.meet(&[(&[2], false), (&[1, 3], true)]);
    torn.cluster.bump(3, 2);
    torn.cluster.settle();
    torn.cluster.meet(&[(&[1, 2, 3], true)]);
    torn.cluster.check(0);
    assert_eq!(torn.cluster.epoch(2), 1, "only what member 3 changed");
}

#[test]
fn an_own_change_is_answered_when_quorum_is_lost() {
    let mut torn = PartialDelivery::new();
    torn.cluster.bump(2, 2);
    let (from, change) = torn.cluster.channel[0].pending.pop_front().unwrap();
    let replica = torn.cluster.replica(2);
    replica.handle_transitional(NOW, false);
    replica.handle_message(NOW, MemberId(from), &change).unwrap();
    torn.cluster.drain();
    assert_eq!(torn.cluster.replies, [], "nobody knows yet");
    torn.cluster.meet(&[(&[2], false), (&[1], false), (&[3], false)]);
    assert_eq!(torn.cluster.replies, [2, 1].map(|m| (MemberId(m), RequestId(u64::from(m)), false)));
}

/// Where quorum is kept, nobody notices that a member was lost.
#[test]
fn requests_wait_during_a_transitional_configuration() {
    for quorate in [true, false] {
        let mut cluster = Cluster::apart(3, needing_quorum);
        cluster.meet(&[(&[1, 2, 3], true)]);
        // One request is in flight when the membership ends, the other comes a moment later.
        cluster.bump(3, 1);
        for m in [2, 3] {
            cluster.replica(m).handle_transitional(NOW, false);
        }
        cluster.bump(2, 2);
        assert_eq!(cluster.replies, [], "nobody knows yet");
        cluster.meet(&[(&[1], false), (&[2, 3], quorate)]);
        cluster.replies.sort_unstable_by_key(|(_, id, _)| *id);
        assert_eq!(cluster.replies, [(3, 1), (2, 2)].map(|(m, id)| (MemberId(m), RequestId(id), quorate)));
        assert_eq!([2, 3].map(|m| cluster.epoch(m)), [if quorate { 2 } else { 0 }; 2]);
    }
}

/// A member may lose its disk or its power right afterwards. Even then there must be no majority without the change.
#[test]
fn a_change_is_acknowledged_when_all_present_members_have_it_on_disk() {
    // The members afterwards, and whether they have quorum.
    for (rest, quorate, acknowledged) in
        [([1, 2, 3].as_slice(), true, true), (&[1, 2], true, true), (&[1], false, false)]
    {
        let PartialDelivery { mut cluster, change } = PartialDelivery::new();
        for m in [2, 3] {
            cluster.handle_message(m, 1, &change);
        }
        cluster.drain();
        assert_eq!(
            (cluster.channel[0].pending.len(), cluster.replies.as_slice()),
            (2, [].as_slice()),
            "on three disks"
        );
        if rest.len() < 3 {
            // The message of member 3 is lost together with the member.
            cluster.channel[0].pending.pop_back();
        }
        cluster.step();
        assert_eq!(cluster.replies, []);
        match rest {
            [_, _, _] => cluster.settle(),
            _ => cluster.meet(&[(rest, quorate)]),
        }
        assert_eq!(cluster.replies, [(MemberId(1), RequestId(1), acknowledged)]);
        assert_eq!(cluster.epoch(1), 1, "once");
    }
}

/// A member whose disk hangs does not say so at once.
#[test]
fn a_majority_suffices_after_the_confirmation_timeout() {
    for (voters, failed_disk, acknowledged) in
        [(Some(3), None, true), (Some(3), Some(MemberId(1)), false), (Some(4), None, false), (None, None, false)]
    {
        let PartialDelivery { mut cluster, change } = PartialDelivery::new();
        cluster.replica(1).handle_storage_failures(NOW, failed_disk.as_slice());
        cluster.replica(1).set_voters(voters);
        for m in [2, 3] {
            cluster.handle_message(m, 1, &change);
        }
        cluster.drain();
        cluster.channel[0].pending.pop_back();
        cluster.settle();
        assert_eq!(cluster.replies, []);
        let later = NOW + Duration::from_secs(1);
        cluster.replica(1).handle_timeout(later);
        cluster.drain();
        assert_eq!(!cluster.replies.is_empty(), acknowledged, "{voters:?}");
    }
}

#[test]
fn nobody_waits_for_the_disk_of_a_member_that_cannot_store() {
    let PartialDelivery { mut cluster, change } = PartialDelivery::new();
    for m in [2, 3] {
        cluster.handle_message(m, 1, &change);
    }
    cluster.drain();
    // Member 3 never says that it has the change on disk.
    cluster.channel[0].pending.pop_back();
    cluster.settle();
    assert_eq!(cluster.replies, []);
    let unable = |cluster: &mut Cluster, members: &[u32]| {
        let members: Vec<MemberId> = members.iter().copied().map(MemberId).collect();
        cluster.replica(1).handle_storage_failures(NOW, &members);
        cluster.drain();
    };
    unable(&mut cluster, &[3]);
    assert_eq!(cluster.replies, [(MemberId(1), RequestId(1), true)]);
    unable(&mut cluster, &[1, 2, 3]);
    cluster.bump(1, 2);
    cluster.step();
    assert_eq!(cluster.replies.len(), 2, "a change that is made is answered although nobody can store it");
}

/// A member that died is back before anybody noticed, with what was on its disk: the configuration, and no status
/// [CB-12.5]. It may be the first to have written the newest version.
#[test]
fn a_copy_that_was_read_from_disk_does_not_take_the_status_from_the_others() {
    for ahead in [0, 1] {
        let mut cluster = Cluster::apart(3, needing_quorum);
        cluster.meet(&[(&[1, 2, 3], true)]);
        let merge = |section: &str, xml: &str| {
            let input = Document::parse(xml).unwrap();
            Request::new(Operation::Modify).section(section).options(CallOptions::MAY_CREATE).input(input)
        };
        for request in [merge("status", "<node_state id='3'/>"), merge("tags", "<tag id='t'><obj_ref id='x'/></tag>")] {
            cluster.request(2, 1, request);
            cluster.settle();
        }
        let mut disk = store::stored_form(cluster.replicas[&1].cib().document());
        assert_eq!(cluster.replicas[&2].cib().version(), Version::new(0, 1, 0), "as on disk");
        let root = disk.root();
        disk.set_attr(root, "epoch", &(1 + ahead).to_string());
        let stored = Stored { name: "cib.xml".into(), content: disk.write().into_bytes(), changed: 1 };
        let back = Replica::recover(needing_quorum(1).with_incarnation(1), &[stored], NOW).0;
        cluster.replicas.insert(1, back);
        cluster.meet(&[(&[1], false), (&[2, 3], true)]);
        cluster.meet(&[(&[1, 2], true), (&[3], false)]);
        let (one, two) = (cluster.replicas[&1].cib(), cluster.replicas[&2].cib());
        assert_eq!((one.version(), one.digest()), (two.version(), two.digest()), "{ahead}");
        assert_eq!(one.version(), Version::new(0, 1 + ahead, ahead));
        assert_eq!(
            one.select_or_empty("//node_state[@id='3']").len(),
            1,
            "{ahead}: what was known of member 3 is lost"
        );
    }
}

/// The cluster itself also writes without quorum, but its copy must never win over changes that were acknowledged
/// elsewhere.
#[test]
fn own_changes_without_quorum_do_not_outweigh_acknowledged_ones() {
    let mut cluster = Cluster::apart(3, |m| needing_quorum(m).with_own_clients(&["crmd"]));
    cluster.meet(&[(&[1, 2], true), (&[3], false)]);
    let option = |name: &str| {
        let text = format!(
            r#"<crm_config><cluster_property_set id="s"><nvpair id="{name}" name="{name}" value="1"/>
                </cluster_property_set></crm_config>"#
        );
        let options = CallOptions::MAY_CREATE;
        Request::new(Operation::Modify).section("crm_config").options(options).input(Document::parse(&text).unwrap())
    };
    let mut id = 0;
    let mut write = |cluster: &mut Cluster, m: u32, name: &str, client: &str| {
        id += 1;
        let request = option(name).from(format!("node{m}"), client);
        cluster.request(m, id, request);
        cluster.settle();
    };
    for name in ["dc-version", "cluster-name", "last-lrm-refresh"] {
        write(&mut cluster, 3, name, "crmd");
    }
    assert_eq!(cluster.epoch(3), 0);
    assert!(!cluster.replicas[&3].cib().select_or_empty("//nvpair[@id='dc-version']").is_empty());
    write(&mut cluster, 3, "wanted", "crm");
    write(&mut cluster, 1, "wanted", "crm");
    assert_eq!(cluster.replies.iter().map(|r| r.2).collect::<Vec<_>>(), [true, true, true, false, true]);
    cluster.meet(&[(&[1, 2, 3], true)]);
    cluster.check(0);
    for m in 1..=3 {
        let cib = cluster.replicas[&m].cib();
        assert_eq!(cib.version().epoch, 1);
        assert!(!cib.select_or_empty("//nvpair[@id='wanted']").is_empty(), "what was acknowledged is kept");
    }
}

/// The requests of a member keep their order, even if the membership changes several times while they are in flight.
#[test]
#[ignore = "slow"]
fn requests_of_one_member_are_never_reordered() {
    for seed in 0..500 {
        let mut random = Random::new(seed);
        let mut cluster = Cluster::new(3);
        let members: Vec<MemberId> = (1..=3).map(MemberId).collect();
        for asked in 1..=12 {
            let state = Document::parse(&format!("<node_state id='1' crmd='{asked}'/>")).unwrap();
            let write = Request::new(Operation::Modify).section("status").options(CallOptions::MAY_CREATE).input(state);
            cluster.request(2, asked, write);
            for _ in 0..random.below(4) {
                cluster.step();
            }
            if random.chance(40) {
                // The channel delivers in the next membership what it could not deliver in the last one.
                let view = View { number: asked as u32, sequence: asked };
                for replica in cluster.replicas.values_mut() {
                    replica.handle_view(NOW, view, &members);
                }
                cluster.drain();
            }
        }
        cluster.settle();
        cluster.check(seed);
        let cib = cluster.replicas[&1].cib();
        assert_eq!(cib.select_or_empty("//node_state[@crmd='12']").len(), 1, "seed {seed}: an older write came last");
        let answered: Vec<u64> = cluster.replies.iter().map(|(_, id, _)| id.0).collect();
        assert_eq!(answered, (1..=12).collect::<Vec<_>>(), "seed {seed}");
    }
}

#[test]
fn a_full_disk_costs_one_backup_however_often_it_is_tried() {
    let (mut replica, _) = Replica::recover(config(1), &[], NOW);
    replica.handle_peers(NOW, &[MemberId(1)]);
    let mut backups = Vec::new();
    for (number, stored) in [(1, true), (2, false), (3, false), (4, true), (5, true)] {
        replica.handle_request(NOW, RequestId(number), Request::new(Operation::Bump));
        while let Some(output) = replica.poll_output() {
            match output {
                Output::Broadcast(bytes) => replica.handle_message(NOW, MemberId(1), &bytes).unwrap(),
                Output::Persist(store::Step::Link { to, .. }) if !to.ends_with(".sig") => backups.push(to),
                _ => {}
            }
        }
        if !stored {
            replica.handle_write_failure();
        }
    }
    let before = backups.len() - 5;
    let number = |name: &String| name.trim_matches(|c: char| !c.is_ascii_digit()).parse::<usize>().unwrap();
    let numbers: Vec<usize> = backups[before..].iter().map(|name| number(name) - before).collect();
    assert_eq!(numbers, [0, 1, 1, 1, 2], "{backups:?}");
}
