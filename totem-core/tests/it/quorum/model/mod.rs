//! Checks [`Config::quorum_overlap`] against every sequence of a few faults [QG-4.12]. `METRONOME_FULL_MODEL=1` adds one
//! fault to each.

mod qnetd;
mod world;

use std::time::Duration;
use totem_core::config::{Config, Host, Mode, Overlap, Voting};
use totem_core::quorum::arbiter::Arbiter;
use world::{Server, Step, World};

/// An overlap of this length has no end: every lease and timeout is shorter.
const UNBOUNDED: Duration = Duration::from_secs(60);

const FFSPLIT: &str = "device {\nmodel: net\nvotes: 1\nnet {\nhost: a\nalgorithm: ffsplit\n}\n}\n";
const LMS: &str = "device {\nmodel: net\nnet {\nhost: a\nalgorithm: lms\n}\n}\n";
const WAIT: &str = "wait_for_all: 1\n";
const QNETD: Voting = Voting { has_leases: false, has_older_nodes: false };

fn configs(nodes: usize, quorum: &str) -> Vec<Config> {
    let list: String =
        (1..=nodes).map(|n| format!("node {{\nring0_addr: 10.0.0.{n}\nname: n{n}\nnodeid: {n}\n}}\n")).collect();
    let text = format!(
        "totem {{\nversion: 2\ncluster_name: c\n}}\nquorum {{\nprovider: corosync_votequorum\n{quorum}}}\nnodelist {{\n{list}}}\n"
    );
    (1..=nodes).map(|n| Config::read(&text, Mode::Legacy, &Host::new(format!("n{n}"), [])).unwrap()).collect()
}

fn start(nodes: usize, quorum: &str, voting: Voting) -> World {
    let own = Server::Own(Arbiter::restarted(Duration::ZERO));
    let server = if voting.has_leases { own } else { Server::Foreign(qnetd::Qnetd::default()) };
    World::new(configs(nodes, quorum), server, voting.has_older_nodes)
}

#[derive(Default)]
struct Search {
    sequences: u64,
    /// The longest overlap, and the steps that lead to it.
    longest: Option<Duration>,
    steps: Vec<Step>,
}

impl Search {
    /// Tries every sequence of up to `depth` further steps, and lets all timers expire after each.
    fn explore(&mut self, world: &World, path: &mut Vec<Step>, depth: u32) {
        self.sequences += 1;
        let mut rest = world.clone();
        rest.apply(Step::Wait(20));
        if rest.quorums().count() > 1 {
            rest.apply(Step::Wait(UNBOUNDED.as_secs()));
        }
        if rest.overlap > self.longest {
            (self.longest, self.steps) = (rest.overlap, path.clone());
        }
        for step in if depth > 0 { world.steps() } else { Vec::new() } {
            if self.longest < Some(UNBOUNDED) {
                let mut next = world.clone();
                next.apply(step);
                path.push(step);
                self.explore(&next, path, depth - 1);
                path.pop();
            }
        }
    }
}

/// Searches from the whole cluster, from a split, and from clusters that have lost their nodes one by one.
fn check(nodes: usize, quorum: &str, voting: Voting) {
    let (whole, mut search) = (start(nodes, quorum, voting), Search::default());
    let split = [Step::Split((1 << (nodes / 2)) - 1), Step::Wait(13)];
    let mut beginnings = vec![Vec::new(), split.to_vec()];
    // One side still waits for the arbiter.
    beginnings.extend(quorum.contains("device").then(|| [&[Step::Cut(nodes - 1)], &split[..]].concat()));
    // The arbiter restarts in a split, and the holder has yet to reach it.
    beginnings.extend(quorum.contains("device").then(|| [&split[..], &[Step::Cut(0), Step::RestartArbiter]].concat()));
    // The arbiter has forgotten the holder, and given the vote to the other side.
    let forgotten = [Step::ResetAtArbiter(0), Step::Wait(6)];
    beginnings.extend((!voting.has_leases && nodes == 2).then(|| [&split[..], &forgotten].concat()));
    let shrinks = |to: usize| {
        (to..nodes).rev().flat_map(|left| [Step::Form(1 << left), Step::Form((1 << left) - 1), Step::Wait(13)])
    };
    beginnings.extend((1..nodes).filter(|_| nodes > 2).map(|to| shrinks(to).collect()));
    let depth = if nodes == 2 { 3 } else { 2 } + u32::from(std::env::var_os("METRONOME_FULL_MODEL").is_some());
    for mut path in beginnings {
        let mut world = whole.clone();
        path.iter().for_each(|&step| world.apply(step));
        search.explore(&world, &mut path, depth);
    }
    let (Search { sequences, longest, steps }, claim) = (search, configs(nodes, quorum)[0].quorum_overlap(voting));
    let name = format!("{nodes} nodes, {}, {voting:?}", quorum.replace('\n', " "));
    println!("{name}: {sequences} sequences, longest overlap {longest:?}");
    let holds = match claim {
        Overlap::None => longest.is_none(),
        Overlap::Bounded(limit) => longest <= Some(limit),
        Overlap::Unbounded { .. } => longest >= Some(UNBOUNDED),
    };
    assert!(holds, "{name}: the product says {claim:?}, but the longest overlap is {longest:?}, after {steps:?}");
}

fn check_sizes(quorum: &str, voting: Voting) {
    (2..=4).for_each(|nodes| check(nodes, quorum, voting));
}

#[test]
#[ignore = "slow"]
fn ffsplit() {
    check_sizes(FFSPLIT, Voting::CURRENT);
    check(2, &[WAIT, FFSPLIT].concat(), Voting::CURRENT);
    check(4, &[WAIT, FFSPLIT].concat(), Voting::CURRENT);
}

#[test]
#[ignore = "slow"]
fn lms() {
    check_sizes(LMS, Voting::CURRENT);
    check_sizes(&[WAIT, LMS].concat(), Voting::CURRENT);
}

#[test]
#[ignore = "slow"]
fn corosync_qnetd() {
    check_sizes(FFSPLIT, QNETD);
    check_sizes(LMS, QNETD);
}

/// Each side in turn is forgotten by the arbiter, and reloads before its vote has expired.
#[test]
fn with_corosync_qnetd_reloads_can_prolong_two_quorums_but_no_wait_outlasts_the_bound() {
    let Overlap::Bounded(bound) = configs(2, FFSPLIT)[0].quorum_overlap(QNETD) else { panic!("no bound") };
    let mut world = start(2, FFSPLIT, QNETD);
    [Step::Split(0b01), Step::Wait(13), Step::ResetAtArbiter(0)].into_iter().for_each(|step| world.apply(step));
    for forgotten in [1, 0].repeat(10) {
        for step in [Step::Wait(5), Step::ResetAtArbiter(forgotten), Step::Reload(1 - forgotten)] {
            world.apply(step);
            assert_eq!(world.quorums().count(), 2, "{step:?}");
        }
    }
    assert!(world.overlap.is_some_and(|longest| longest <= bound), "{:?}", world.overlap);
}

#[test]
#[ignore = "slow"]
fn older_releases() {
    check(2, FFSPLIT, Voting { has_leases: true, has_older_nodes: true });
    check(2, FFSPLIT, Voting { has_leases: false, has_older_nodes: true });
}

#[test]
#[ignore = "slow"]
fn without_a_device() {
    check(2, "two_node: 1\n", Voting::CURRENT);
    for options in ["", WAIT, "auto_tie_breaker: 1\n", "auto_tie_breaker: 1\nwait_for_all: 1\n"] {
        let sizes = (2..=4).filter(|nodes| options != "auto_tie_breaker: 1\n" || nodes % 2 == 0);
        for nodes in sizes {
            check(nodes, options, Voting::CURRENT);
            check(nodes, &format!("last_man_standing: 1\n{options}"), Voting::CURRENT);
        }
    }
}

/// The lease delays nothing if the next ring has a member of the one that holds the vote.
#[test]
fn the_last_of_two_nodes_gets_the_vote_at_once_when_the_other_has_left() {
    for quorum in [FFSPLIT, LMS] {
        let mut world = start(2, quorum, Voting::CURRENT);
        [Step::ResetAtArbiter(0), Step::Pause(0), Step::Form(0b10)].into_iter().for_each(|step| world.apply(step));
        assert_eq!(world.quorums().collect::<Vec<_>>(), [0b10]);
    }
}

#[test]
fn the_holder_keeps_its_quorum_through_a_restart_of_the_arbiter() {
    for (quorum, nodes) in [FFSPLIT, LMS].into_iter().flat_map(|quorum| [(quorum, 2), (quorum, 4)]) {
        // The tie breaker prefers the other half.
        let (mut world, others) = (start(nodes, quorum, Voting::CURRENT), 0..nodes / 2);
        let holder = world.all() >> others.end << others.end;
        others.clone().for_each(|at| world.apply(Step::Cut(at)));
        [Step::Split(holder), Step::Wait(20)].into_iter().for_each(|step| world.apply(step));
        for is_connected in [false, true] {
            others.clone().filter(|_| is_connected).for_each(|at| world.apply(Step::Mend(at)));
            world.apply(Step::Wait(10));
            for step in [Step::RestartArbiter].into_iter().chain([Step::Wait(1); 30]) {
                world.apply(step);
                assert_eq!(world.quorums().collect::<Vec<_>>(), [holder], "{quorum} {nodes} {is_connected}");
            }
        }
    }
}

#[test]
fn the_holder_keeps_its_quorum_through_a_reload_in_a_split() {
    let mut world = start(2, FFSPLIT, Voting::CURRENT);
    for step in [Step::Cut(0), Step::Split(0b01), Step::Wait(20), Step::Mend(0), Step::Wait(10)] {
        world.apply(step);
    }
    for step in [Step::Reload(1), Step::Wait(1), Step::Wait(30)] {
        world.apply(step);
        assert_eq!(world.quorums().collect::<Vec<_>>(), [0b10], "{step:?}");
    }
}
