//! Simulates pushes of `corosync.conf` and of the key: the state machines of [`harness_node::admin`] on real ring
//! members, with faults at each step. [`check`] has the invariants.
//!
//! `METRONOME_SEEDS=FROM..TO` runs other seeds. The output of a failed test has the trace of the failed run.

mod check;
mod cluster;
mod node;

use check::Violation;
use cluster::Cluster;
use std::collections::BTreeMap;

/// The call of the tool at which a fault is injected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Discover,
    Prepare,
    Write,
    Reload,
    Verify,
    Commit,
    Abort,
}

#[derive(Clone, Copy, Debug)]
enum Fault {
    Loss,
    Partition,
    /// A node is down for up to 90 seconds.
    Crash,
    /// A node is back before the others miss the token.
    Restart,
    /// A node crashes between two disk writes, and perhaps again during its recovery.
    CrashAtWrite,
    KillTool,
}

/// What is pushed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Change {
    Timeout,
    Address,
    SecondLink,
    Key,
    /// An address that no datagram reaches.
    DeadAddress,
    /// Other votes or members. Added nodes already run with the new file, and removed ones start during the push.
    Voters(Voters),
}

/// The votes of each node, and a line of `quorum {}`.
type Voters = (&'static [u32], &'static str);

const TIE_BREAKER: &str = "auto_tie_breaker: 1";
/// Changes in which every old quorum overlaps every new one.
const OVERLAPPING: [(Voters, Voters); 6] = [
    ((&[1; 3], ""), (&[2, 1, 1], "")),
    ((&[3, 1, 1], ""), (&[2, 1, 1], "")),
    ((&[1; 3], ""), (&[1; 4], "")),
    ((&[1; 4], ""), (&[1; 3], "")),
    ((&[1; 2], "two_node: 1"), (&[1; 2], "")),
    ((&[1; 4], TIE_BREAKER), (&[1; 4], "auto_tie_breaker: 1\nexpected_votes: 5")),
];
/// Changes in which they do not.
const DISJOINT: [(Voters, Voters); 5] = [
    ((&[1; 3], ""), (&[1, 1, 3], "")),
    ((&[1; 3], ""), (&[1; 5], "")),
    ((&[1; 5], ""), (&[1; 3], "")),
    ((&[1; 2], "two_node: 1"), (&[1; 3], "")),
    ((&[1; 3], TIE_BREAKER), (&[2, 1, 1], TIE_BREAKER)),
];

/// A deliberate bug, in the surroundings of the state machines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Bug {
    /// A crash loses the undo record.
    VolatileUndoRecord,
    /// The tool does not learn of links that are down.
    IgnoreLinks,
    /// The tool does not learn that a node has lost the change.
    IgnoreRestarts,
    /// The tool does not learn of errors at the commit.
    IgnoreCommitErrors,
}

const PHASES: [Phase; 7] =
    [Phase::Discover, Phase::Prepare, Phase::Write, Phase::Reload, Phase::Verify, Phase::Commit, Phase::Abort];
const FAULTS: [Fault; 6] =
    [Fault::Loss, Fault::Partition, Fault::Crash, Fault::Restart, Fault::CrashAtWrite, Fault::KillTool];

/// Consecutive seeds go through all pairs of phase and fault.
fn first_fault(seed: usize) -> (Phase, Fault) {
    (PHASES[seed % PHASES.len()], FAULTS[seed / PHASES.len() % FAULTS.len()])
}

#[test]
#[ignore = "slow"]
fn the_invariants_hold_with_each_fault_at_each_step() {
    check_seeds(|seed| Cluster::new(seed, Some(first_fault(seed)), None));
}

/// 462 consecutive seeds go through all triples of change, phase and fault.
#[test]
#[ignore = "slow"]
fn the_invariants_hold_while_votes_and_members_change() {
    let changes = [&OVERLAPPING[..], &DISJOINT].concat();
    check_seeds(|seed| Cluster::changing_voters(seed, Some(first_fault(seed)), changes[seed % changes.len()]));
}

fn check_seeds(cluster_of: impl Fn(usize) -> Cluster) {
    let (mut outcomes, mut failed) = (BTreeMap::<_, u32>::new(), Vec::new());
    for seed in testkit::seeds(0..(2 * PHASES.len() * FAULTS.len()) as u64) {
        let mut cluster = cluster_of(seed as usize);
        if let Err(violation) = cluster.run() {
            println!("seed {seed}: {violation:?}\n{}", cluster.trace.join("\n"));
            failed.push((seed, violation));
        }
        cluster.outcomes.iter().for_each(|outcome| *outcomes.entry(*outcome).or_default() += 1);
    }
    println!("{outcomes:?}");
    assert_eq!(failed, []);
}

#[test]
#[ignore = "slow"]
fn without_faults_exactly_the_working_changes_are_committed() {
    for seed in 0..12 {
        let mut cluster = Cluster::new(seed, None, None);
        let expected = if cluster.change == Change::DeadAddress { "rolled back" } else { "committed" };
        assert_eq!((cluster.run(), cluster.outcomes), (Ok(()), vec![expected]), "{}", cluster.trace.join("\n"));
    }
}

#[test]
fn exactly_the_changes_whose_quorums_overlap_are_accepted() {
    for (changes, expected) in [(&OVERLAPPING[..], "committed"), (&DISJOINT, "rejected")] {
        for change in changes {
            let mut cluster = Cluster::changing_voters(0, None, *change);
            assert_eq!((cluster.run(), cluster.outcomes[0]), (Ok(()), expected), "{}", cluster.trace.join("\n"));
        }
    }
}

/// Random partitions rarely hit the commit, separate the right nodes and outlast the rollback.
#[test]
#[ignore = "slow"]
fn exactly_the_refused_changes_can_give_two_quorums_if_they_are_forced() {
    for change @ ((old, _), (new, _)) in OVERLAPPING.into_iter().chain(DISJOINT) {
        let last = old.len().min(new.len()) - 1;
        let mut splits = (1..old.len().max(new.len())).flat_map(|size| [(0, size), (last, size)]);
        let found = splits.find_map(|split| {
            let mut cluster = Cluster::changing_voters(0, None, change);
            (cluster.force, cluster.split) = (true, Some(split));
            cluster.run().err()
        });
        assert_eq!(found, DISJOINT.contains(&change).then_some(Violation::TwoQuorums), "{change:?}");
    }
}

#[test]
#[ignore = "slow"]
fn the_checker_finds_each_bug() {
    for (bug, change, fault, violation) in [
        (Bug::VolatileUndoRecord, Change::Address, (Phase::Reload, Fault::Crash), Violation::Uncommitted),
        (Bug::IgnoreLinks, Change::DeadAddress, (Phase::Abort, Fault::Loss), Violation::BrokenChangeCommitted),
        (Bug::IgnoreRestarts, Change::Timeout, (Phase::Verify, Fault::Restart), Violation::CommitAfterRollback),
        (Bug::IgnoreCommitErrors, Change::Timeout, (Phase::Commit, Fault::Partition), Violation::FalseSuccess),
    ] {
        let run = |seed, bug| Cluster::new(seed, Some(fault), bug).run();
        let mut seeds = (0..200).filter(|seed| Cluster::new(*seed, Some(fault), None).change == change);
        let seed = seeds.find(|seed| run(*seed, Some(bug)) == Err(violation));
        println!("{bug:?}: seed {seed:?}");
        assert_eq!(seed.map(|seed| run(seed, None)), Some(Ok(())), "{bug:?}");
    }
}

/// The commit is not atomic, and `crm corosync diff` does not show different keys.
#[test]
#[ignore = "slow"]
fn a_node_that_misses_the_commit_of_a_key_is_reported() {
    let clusters = (0..200).map(|seed| Cluster::new(seed, Some((Phase::Commit, Fault::Partition)), None));
    let mut traces = clusters.filter(|cluster| cluster.change == Change::Key).filter_map(|mut cluster| {
        cluster.run().unwrap();
        (cluster.outcomes == ["in doubt", "files differ at the end"]).then_some(cluster.trace)
    });
    assert!(traces.next().unwrap().iter().any(|line| line.contains("KeyInDoubt")));
}
