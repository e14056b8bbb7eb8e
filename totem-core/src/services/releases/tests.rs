//! Fleets of mixed releases in virtual time. Each member runs this code. One that stands for an earlier release sees
//! all process ids as marked, so it sends its `Hello` at once and counts every member, as those releases do.

use super::{PID, marked};
use crate::member::{self, LinkIx, Member};
use crate::ring::Guarantee;
use crate::services::message::{Message, Messages};
use crate::services::replica::Record;
use crate::services::view::ViewState;
use crate::services::{
    Batch, Config, Event, Identity, Outcome, Output, Primary, Request, RequestId, Services, Standing,
};
use crate::wire::NodeId;
use Release::{Current, V3, V5, V6};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::time::Duration;

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const TICK: Duration = Duration::from_millis(10);
/// The end of the extension `Details` without announcements: its leases, a flag and an empty set.
const DETAILS_OF_0_6: usize = 1 + 8 + 8 + 1 + 4;

#[derive(Clone, Copy, PartialEq, Debug)]
enum Release {
    /// 0.3.0 sends no details.
    V3,
    /// 0.5.0 sends short ones.
    V5,
    V6,
    Current,
}

impl Release {
    /// The payload as this release sends it.
    fn rewrite(self, payload: &Bytes) -> Bytes {
        let Ok(messages) = Messages::read(payload, true) else { return payload.clone() };
        let mut view = ViewState::default();
        for (mut message, _) in messages.map(Result::unwrap) {
            if let Message::Piece { serial: 0, records, .. } = &mut message
                && let [Record::Part { part }] = &mut records[..]
                && part[0] == 0
            {
                match self {
                    V3 => continue,
                    V5 => part.truncate(part.len() - DETAILS_OF_0_6),
                    V6 | Current => {}
                }
            }
            view.send(&message, Guarantee::Safe);
        }
        view.poll_send().unwrap().0
    }
}

struct Process {
    member: Member,
    services: Services,
    lock: RequestId,
    /// The key of each write that has no answer.
    writes: BTreeMap<RequestId, String>,
    standing: Primary,
}

/// Each member always wants one lock, and writes a new key every second.
struct Fleet {
    releases: [Release; 3],
    processes: [Option<Process>; 3],
    sequences: [u64; 3],
    datagrams: Vec<(usize, usize, Bytes)>,
    now: Duration,
    acknowledged: Vec<String>,
    /// Who has had a write acknowledged, and who the lock, in the last run.
    writers: [bool; 3],
    holders: [bool; 3],
}

impl Fleet {
    fn new(releases: [Release; 3]) -> Self {
        let (processes, sequences, datagrams, now, acknowledged, writers, holders) = Default::default();
        let mut fleet = Self { releases, processes, sequences, datagrams, now, acknowledged, writers, holders };
        (0..3).for_each(|i| fleet.restart(i, releases[i]));
        fleet.run();
        fleet
    }

    /// The member loses its replica.
    fn restart(&mut self, i: usize, release: Release) {
        self.restart_with(i, release, &NODES);
    }

    fn restart_with(&mut self, i: usize, release: Release, voters: &[NodeId]) {
        let identity = member::Identity { ring_sequence: self.sequences[i], ..member::Identity::new(NODES[i], 7) };
        let mut member = Member::new(member::Config::for_nodes(&NODES), identity, self.now).unwrap();
        let identity = Identity::new(NODES[i], self.now.as_secs() + 1);
        let config = Config { fast_path: true, ..Config::new(voters.iter().copied()).in_memory() };
        let mut services = Services::new(config, identity, self.now).unwrap();
        services.join(&mut member).unwrap();
        let lock = services.request(self.now, Request::lock("lock"));
        self.releases[i] = release;
        self.processes[i] =
            Some(Process { member, services, lock, writes: BTreeMap::new(), standing: Primary::default() });
    }

    fn process(&self, i: usize) -> &Process {
        self.processes[i].as_ref().unwrap()
    }

    /// Runs for a minute, and checks that no two members hold the lock at once.
    fn run(&mut self) {
        (self.writers, self.holders) = Default::default();
        for _ in 0..6000 {
            self.now += TICK;
            let (now, datagrams) = (self.now, std::mem::take(&mut self.datagrams));
            let peers = member::Config::for_nodes(&NODES).peers;
            for i in 0..3 {
                let Some(mut process) = self.processes[i].take() else { continue };
                for (from, _, datagram) in datagrams.iter().filter(|(_, to, _)| *to == i) {
                    process.member.handle_datagram(now, LinkIx(0), peers[*from].addresses[0], datagram.clone());
                }
                process.member.handle_timeout(now);
                self.settle(i, &mut process, &peers);
                process.services.handle_timeout(now);
                if now.subsec_millis() == 0 {
                    let key = format!("{i} {now:?}");
                    let request = process.services.request(now, Request::write(Batch::new().put(key.clone(), "")));
                    process.writes.insert(request, key);
                }
                if process.services.standing(now, process.lock) == Standing::Lost {
                    process.lock = process.services.request(now, Request::lock("lock"));
                }
                self.settle(i, &mut process, &peers);
                self.processes[i] = Some(process);
            }
            let holds = |it: &Process| matches!(it.services.standing(now, it.lock), Standing::Held { .. });
            let holders: Vec<_> = (0..3).filter(|i| self.processes[*i].as_ref().is_some_and(holds)).collect();
            assert!(holders.len() < 2, "{holders:?} hold the lock at {now:?}");
            holders.into_iter().for_each(|i| self.holders[i] = true);
        }
    }

    fn settle(&mut self, i: usize, process: &mut Process, peers: &[member::Peer]) {
        let release = |node: NodeId| self.releases[node.0 as usize - 1];
        loop {
            while let Some(mut output) = process.member.poll_output() {
                match &mut output {
                    member::Output::PersistRingSequence(sequence) => self.sequences[i] = *sequence,
                    member::Output::Transmit { to, datagram, .. } => {
                        let to = peers.iter().position(|peer| peer.addresses[0] == *to).unwrap();
                        self.datagrams.push((i, to, datagram.clone()));
                    }
                    member::Output::Group(change) if self.releases[i] == Current => {
                        for member in &mut change.members {
                            assert_eq!(member.pid, marked(1));
                            member.pid &= if release(member.node) == Current { u32::MAX } else { PID };
                        }
                    }
                    member::Output::Message { from, payload, .. }
                        if self.releases[i] == Current && matches!(release(*from), V3 | V5) =>
                    {
                        *payload = release(*from).rewrite(payload);
                    }
                    _ => {}
                }
                process.services.handle_output(self.now, &output);
            }
            if !process.services.handle_member(self.now, &mut process.member) {
                break;
            }
        }
        while let Some(output) = process.services.poll_output() {
            match output {
                Output::Answer { request, outcome: Outcome::Done { .. } } if process.writes.contains_key(&request) => {
                    self.acknowledged.extend(process.writes.remove(&request));
                    self.writers[i] = true;
                }
                Output::Event(Event::View(view)) => process.standing = view.standing,
                Output::Event(Event::Malformed { error, .. }) => panic!("{error}"),
                _ => {}
            }
        }
    }

    fn refused(&self, i: usize) -> Vec<NodeId> {
        self.process(i).services.health().refused
    }

    /// Checks that a member has every write that any member has acknowledged.
    fn assert_complete(&self, i: usize) {
        let lost = self.acknowledged.iter().find(|key| self.process(i).services.get(key.as_bytes()).is_none());
        assert!(!self.acknowledged.is_empty() && lost.is_none(), "{lost:?} is lost");
    }
}

#[test]
fn a_majority_goes_on_without_an_old_member_until_it_is_upgraded() {
    for old in [V3, V5] {
        let mut fleet = Fleet::new([Current; 3]);
        let holder = fleet.holders.iter().position(|holds| *holds).unwrap();
        let other = (holder + 1) % 3;
        fleet.restart(holder, old);
        fleet.run();
        assert_eq!(fleet.refused(other), [NODES[holder]]);
        assert_eq!(fleet.writers, [0, 1, 2].map(|i| i != holder));
        assert!(!fleet.holders[holder] && fleet.holders.contains(&true));
        fleet.assert_complete(other);

        fleet.restart(holder, V6);
        fleet.run();
        assert!(fleet.refused(other).is_empty() && fleet.writers == [true; 3]);
        fleet.assert_complete(holder);
    }
}

#[test]
fn a_new_member_among_old_ones_names_them_and_leaves_so_that_they_go_on() {
    for old in [V3, V5] {
        let mut fleet = Fleet::new([old; 3]);
        fleet.restart(2, Current);
        fleet.run();
        assert_eq!(fleet.refused(2), NODES[..2]);
        assert!(fleet.process(2).services.must_leave());
        assert_eq!(fleet.writers, [true, true, false]);
        assert!(!fleet.holders[2] && fleet.holders.contains(&true));
        fleet.assert_complete(0);
    }
}

#[test]
fn an_old_member_that_lists_only_itself_drives_no_majority_away() {
    let mut fleet = Fleet::new([Current; 3]);
    fleet.restart_with(0, V5, &NODES[..1]);
    fleet.run();
    assert_eq!(fleet.writers, [false, true, true]);
    fleet.assert_complete(1);
}

#[test]
fn a_member_stays_beside_an_old_majority_that_names_other_voters() {
    let mut fleet = Fleet::new([V6; 3]);
    fleet.restart_with(0, V5, &NODES[..1]);
    fleet.restart(2, Current);
    fleet.run();
    assert!(!fleet.process(2).services.must_leave() && fleet.writers == [false; 3]);
}

#[test]
fn a_member_stays_beside_an_old_majority_that_lacks_its_writes() {
    let mut fleet = Fleet::new([Current; 3]);
    (0..2).for_each(|i| fleet.restart(i, V5));
    fleet.run();
    assert!(!fleet.process(2).services.must_leave() && fleet.writers == [false; 3]);
    fleet.assert_complete(2);
}

#[test]
fn a_majority_without_replicas_does_not_bootstrap_beside_an_old_member_that_has_one() {
    let mut fleet = Fleet::new([V5; 3]);
    (1..3).for_each(|i| fleet.restart(i, Current));
    fleet.run();
    fleet.run();
    assert_eq!(fleet.process(1).standing, Primary::NoMemory { remember: 0, needed: 2 });
    assert_eq!((fleet.writers, fleet.holders), Default::default());

    (1..3).for_each(|i| fleet.restart(i, V6));
    fleet.run();
    assert_eq!(fleet.writers, [true; 3]);
    fleet.assert_complete(1);
}

#[test]
fn a_member_of_0_6_beside_an_old_one_is_not_refused_and_goes_on_with_it() {
    let mut fleet = Fleet::new([V5, V6, V6]);
    fleet.restart(2, Current);
    fleet.run();
    fleet.run();
    assert_eq!(fleet.refused(2), [NODES[0]]);
    assert_eq!(fleet.writers, [true, true, false]);

    for (i, release) in [(0, V6), (2, Current)] {
        fleet.restart(i, release);
        fleet.run();
    }
    assert!(fleet.refused(2).is_empty() && fleet.writers == [true; 3]);
    fleet.assert_complete(2);
}

#[test]
fn members_of_0_6_take_part_through_an_upgrade_and_a_downgrade() {
    let mut fleet = Fleet::new([V6; 3]);
    for (release, i) in [Current, V6].into_iter().flat_map(|release| (0..3).map(move |i| (release, i))) {
        fleet.restart(i, release);
        fleet.run();
        assert!(fleet.writers == [true; 3] && (0..3).all(|i| fleet.refused(i).is_empty()), "{:?}", fleet.releases);
        fleet.assert_complete(i);
    }
}
