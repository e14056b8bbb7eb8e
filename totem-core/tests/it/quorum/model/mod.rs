//! Checks the list of [`Config::quorum_overlap`] and kept votes against every sequence of a few faults [QG-4.12].
//! `METRONOME_FULL_MODEL=1` adds one fault to each.

mod kept;
mod qnetd;
mod settings;
mod world;

use settings::{FFSPLIT, LAST_MAN, LMS, QNETD, Setting, TIE, WAIT};
use std::sync::LazyLock;
use std::time::Duration;
use totem_core::config::{Config, Host, Mode, Overlap, Voting};
use totem_core::quorum::arbiter::Arbiter;
use world::{Server, Step, World};

/// An overlap of this length has no end: every lease and timeout is shorter.
const UNBOUNDED: Duration = Duration::from_secs(60);

fn start(setting: &Setting) -> World {
    let own = Server::Own(Arbiter::restarted(Duration::ZERO));
    let server = if setting.voting.has_leases { own } else { Server::Foreign(qnetd::Qnetd::default()) };
    let configs = (1..=setting.votes.len()).map(|id| setting.config(id)).collect();
    World::new(configs, server)
}

/// The rings that have quorum a while after these steps.
fn quorums_after(setting: &Setting, steps: &[Step]) -> Vec<u8> {
    let mut world = start(setting);
    steps.iter().chain(&[Step::Wait(UNBOUNDED.as_secs())]).for_each(|&step| world.apply(step));
    world.quorums().collect()
}

#[derive(Default)]
struct Search {
    sequences: u64,
    /// The longest overlap, and the steps that lead to it.
    longest: Option<Duration>,
    steps: Vec<Step>,
    /// How many sequences have a kept vote, and the shortest that has a wrong one.
    kept_votes: u64,
    wrong_kept_vote: Option<Vec<Step>>,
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
        self.kept_votes += u64::from(rest.has_kept_vote);
        if rest.has_wrong_kept_vote && self.wrong_kept_vote.as_ref().is_none_or(|it| path.len() < it.len()) {
            self.wrong_kept_vote = Some(path.clone());
        }
        let mut steps = if depth > 0 { world.steps() } else { Vec::new() };
        // One ring of a sequence may be interrupted. That shows only in a later one.
        if depth > 1 && !path.iter().any(|step| matches!(step, Step::Interrupt { .. })) {
            steps.extend(world.interruptions());
        }
        for step in steps {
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

/// The lower half of the nodes has the vote and then loses the arbiter. The others still believe in the old ring.
fn unnoticed_split(nodes: usize) -> Vec<Step> {
    let (lower, others) = (0..nodes.div_ceil(2), nodes.div_ceil(2)..nodes);
    let form = [Step::Form((1 << lower.end) - 1), Step::Wait(20)];
    others.clone().map(Step::Cut).chain(form).chain(lower.map(Step::Cut)).chain(others.map(Step::Mend)).collect()
}

/// Searches from the whole cluster, from a split, and from clusters that have lost their nodes one by one.
fn search(setting: &Setting) -> Search {
    let (mut whole, mut search) = (start(setting), Search::default());
    // Only the kept votes of the sequences count. With qnetd there must be none at all.
    whole.has_kept_vote &= !setting.voting.has_leases;
    let (nodes, voting, has_device) = (setting.votes.len(), setting.voting, setting.has_device());
    let split = [Step::Split((1 << (nodes / 2)) - 1), Step::Wait(13)];
    let mut beginnings = vec![Vec::new(), split.to_vec()];
    // One side still waits for the arbiter.
    beginnings.extend(has_device.then(|| [&[Step::Cut(nodes - 1)], &split[..]].concat()));
    // The arbiter restarts in a split, and the holder has yet to reach it.
    beginnings.extend(has_device.then(|| [&split[..], &[Step::Cut(0), Step::RestartArbiter]].concat()));
    // The arbiter has forgotten the holder, and given the vote to the other side.
    let forgotten = [Step::ResetAtArbiter(0), Step::Wait(6)];
    beginnings.extend((!voting.has_leases && nodes == 2).then(|| [&split[..], &forgotten].concat()));
    beginnings.extend((has_device && voting.has_leases).then(|| unnoticed_split(nodes)));
    let shrinks = |to: usize| {
        (to..nodes).rev().flat_map(|left| [Step::Form(1 << left), Step::Form((1 << left) - 1), Step::Wait(13)])
    };
    beginnings.extend((1..nodes).filter(|_| nodes > 2).map(|to| shrinks(to).collect()));
    let is_full = std::env::var_os("METRONOME_FULL_MODEL").is_some();
    let depth = if nodes == 2 { 3 } else { 2 } + u32::from(is_full) - u32::from(setting.is_variation);
    for mut path in beginnings {
        let mut world = whole.clone();
        path.iter().for_each(|&step| world.apply(step));
        search.explore(&world, &mut path, depth);
    }
    let Search { sequences, kept_votes, longest, .. } = search;
    println!("{setting}: {sequences} sequences, {kept_votes} with a kept vote, longest overlap {longest:?}");
    search
}

fn check(setting: &Setting) {
    let (Search { longest, steps, kept_votes, wrong_kept_vote, .. }, claim) = (search(setting), setting.claim());
    let holds = match claim {
        Overlap::None => longest.is_none(),
        Overlap::Bounded(limit) => longest <= Some(limit),
        Overlap::Unbounded { .. } => longest >= Some(UNBOUNDED),
    };
    assert!(holds, "{setting}: the product says {claim:?}, but the longest overlap is {longest:?}, after {steps:?}");
    if !matches!(claim, Overlap::Unbounded { .. }) {
        assert_eq!(wrong_kept_vote, None, "{setting}: another ring has had quorum despite a kept vote");
        // Some variations never have quorum.
        let can_keep = setting.has_device() && setting.voting.has_leases;
        assert!(if can_keep { kept_votes > 0 || setting.is_variation } else { kept_votes == 0 }, "{setting}");
    }
}

/// Each listed setting belongs to one of these, and each of these has a test.
#[derive(PartialEq)]
enum Part {
    NoDevice,
    OwnArbiter,
    Qnetd,
    ArbiterVariations,
}

fn check_listed(part: &Part) {
    static LISTED: LazyLock<Vec<Setting>> = LazyLock::new(settings::listed);
    let part_of = |setting: &Setting| match setting {
        _ if !setting.has_device() => Part::NoDevice,
        Setting { is_variation: true, .. } => Part::ArbiterVariations,
        Setting { voting: Voting::CURRENT, .. } => Part::OwnArbiter,
        Setting { .. } => Part::Qnetd,
    };
    let settings = Vec::from_iter(LISTED.iter().filter(|setting| part_of(setting) == *part));
    assert!(!settings.is_empty());
    settings.into_iter().for_each(check);
}

#[test]
#[ignore = "slow"]
fn no_listed_setting_without_a_device_has_two_quorums() {
    check_listed(&Part::NoDevice);
}

#[test]
#[ignore = "slow"]
fn no_listed_setting_with_our_arbiter_has_two_quorums() {
    check_listed(&Part::OwnArbiter);
}

#[test]
#[ignore = "slow"]
fn listed_settings_with_corosync_qnetd_keep_their_bound() {
    check_listed(&Part::Qnetd);
}

#[test]
#[ignore = "slow"]
fn listed_variations_of_an_arbiter_keep_their_bound() {
    check_listed(&Part::ArbiterVariations);
}

#[test]
#[ignore = "slow"]
fn the_search_finds_two_lasting_quorums_in_settings_that_are_not_listed() {
    let with_each_size = |keys: &[&str]| [2, 3, 4].map(|nodes| Setting::new(nodes, keys));
    let settings = [
        Setting::new(2, &["two_node: 1"]),
        Setting::new(2, &["two_node: 1", TIE, "auto_tie_breaker_node: n1"]),
        Setting::new(2, &[TIE, "auto_tie_breaker_node: 1 2"]),
        Setting::new(4, &[TIE, "auto_tie_breaker_node: 4 3 2 1"]),
        Setting::new(2, &["expected_votes: 1"]),
        Setting::new(4, &[LAST_MAN]),
        Setting::new(4, &[LAST_MAN, WAIT]),
        Setting::new(4, &[LAST_MAN, TIE]),
        Setting::new(3, &[LAST_MAN, TIE, WAIT]),
        Setting::new(4, &[LAST_MAN, TIE, WAIT]),
        Setting::new(3, &[LMS]).with(QNETD),
        Setting::new(4, &[LMS]).with(QNETD),
    ];
    for setting in settings.into_iter().chain(with_each_size(&[LMS, WAIT])) {
        assert!(matches!(setting.claim(), Overlap::Unbounded { .. }), "{setting}");
        check(&setting);
    }
}

#[test]
fn the_search_finds_an_arbiter_that_calls_every_vote_kept() {
    // With `ffsplit`, any two quorums of three nodes share a node.
    for (quorum, nodes) in [(FFSPLIT, 2), (FFSPLIT, 4), (LMS, 2), (LMS, 3), (LMS, 4)] {
        let (mut world, mut search) = (start(&Setting::new(nodes, &[quorum])), Search::default());
        world.is_always_kept = true;
        let mut path = [unnoticed_split(nodes), vec![Step::Wait(13)]].concat();
        path.iter().for_each(|&step| world.apply(step));
        search.explore(&world, &mut path, 1);
        assert!(search.wrong_kept_vote.is_some(), "{quorum} {nodes}");
    }
}

/// Whether the second of two nodes is told of a kept vote when it forms its own ring after these steps, and has quorum.
fn last_node_has_kept_vote(quorum: &str, steps: &[Step]) -> bool {
    let mut world = start(&Setting::new(2, &[quorum]));
    steps.iter().for_each(|&step| world.apply(step));
    [Step::Form(0b10), Step::Wait(20)].into_iter().for_each(|step| world.apply(step));
    assert_eq!(world.quorums().collect::<Vec<_>>(), [0b10], "{quorum} {steps:?}");
    assert!(!world.has_wrong_kept_vote, "{quorum} {steps:?}");
    world.keeps_vote(1)
}

#[test]
fn the_survivor_of_a_power_loss_has_kept_the_vote() {
    for quorum in [FFSPLIT, LMS] {
        assert!(last_node_has_kept_vote(quorum, &[Step::Pause(0)]), "{quorum}");
    }
}

/// The arbiter votes for the ring of both nodes, which only the second still reports.
#[test]
fn a_vote_for_an_outdated_ring_is_not_kept_while_a_lost_node_may_hold_one() {
    for quorum in [FFSPLIT, LMS] {
        for fault in [Step::ResetAtArbiter(0), Step::RestartArbiter] {
            let steps = [unnoticed_split(2), vec![fault, Step::Wait(5)]].concat();
            assert!(!last_node_has_kept_vote(quorum, &steps), "{quorum} {fault:?}");
        }
    }
}

/// The key must become 0 in the ring of both nodes, after the first one has had the vote and lost it.
#[test]
fn a_reload_without_a_connection_hides_no_vote_of_a_lost_node() {
    for quorum in [FFSPLIT, LMS] {
        let lower_has_vote = [Step::Cut(1), Step::Form(0b01), Step::Wait(20), Step::Cut(0)];
        let steps = [&lower_has_vote[..], &[Step::Wait(13), Step::Reload(1), Step::Mend(1)]].concat();
        assert!(last_node_has_kept_vote(quorum, &steps), "{quorum}");
    }
}

#[test]
fn common_settings_are_listed() {
    let without_device: [&[&str]; 5] = [&[], &[WAIT], &[TIE], &[TIE, WAIT], &[TIE, "auto_tie_breaker_node: 2"]];
    for nodes in 2..=8 {
        for keys in without_device.into_iter().chain([&[FFSPLIT][..], &[FFSPLIT, WAIT], &[LMS]]) {
            assert_eq!(Setting::new(nodes, keys).claim(), Overlap::None, "{nodes} nodes with {keys:?}");
        }
    }
    // `two_node` is not in effect with these.
    assert_eq!(Setting::new(2, &["two_node: 1", TIE]).claim(), Overlap::None);
    assert_eq!(Setting::new(3, &["two_node: 1"]).claim(), Overlap::None);
}

#[test]
fn a_ring_without_counted_votes_or_a_node_list_is_not_listed() {
    let multicast = "transport: udp\ninterface {\nbindnetaddr: 10.0.0.0\nmcastaddr: 239.1.1.1\n}";
    let votes = "quorum {\nprovider: corosync_votequorum\nexpected_votes: 3\n}";
    let list = "nodelist {\nnode {\nring0_addr: 10.0.0.1\nname: n1\nnodeid: 1\n}\n}";
    for (totem, quorum, list, expected) in [
        ("", "", list, "no quorum provider"),
        (multicast, votes, "", "multicast"),
        (multicast, votes, list, "multicast"),
    ] {
        let text = format!("totem {{\nversion: 2\ncluster_name: c\n{totem}\n}}\n{quorum}\n{list}\n");
        let config = Config::read(&text, Mode::Legacy, &Host::new("n1", ["10.0.0.1".parse().unwrap()])).unwrap();
        let claim = config.quorum_overlap(Voting::CURRENT);
        assert!(matches!(claim, Overlap::Unbounded { cause, .. } if cause.starts_with(expected)), "{text}{claim:?}");
    }
}

#[test]
fn a_tie_breaker_with_too_few_expected_votes_gives_two_quorums_and_is_not_listed() {
    let setting = Setting::new(3, &[TIE, WAIT, "expected_votes: 2"]);
    let steps = [Step::Restart(0), Step::Restart(1), Step::Form(0b011), Step::Split(0b001)];
    assert_eq!(quorums_after(&setting, &steps), [0b001, 0b110]);
    assert!(matches!(setting.claim(), Overlap::Unbounded { .. }));
}

/// The second node is the lowest of the interrupted ring, and the first one that of the ring before.
#[test]
fn a_ring_that_only_some_members_know_does_not_let_both_halves_win_the_tie() {
    let interrupted = |has_announced| {
        let steps = [Step::Interrupt { ring: 0b1110, late: 3, has_announced }, Step::Split(0b1001)];
        quorums_after(&Setting::new(4, &[TIE]), &steps)
    };
    assert_eq!((interrupted(false), interrupted(true)), (vec![0b1001], vec![0b0110]));
}

#[test]
fn the_next_majority_decides_ties_again_after_an_interrupted_ring() {
    let interruption = Step::Interrupt { ring: 0b1110, late: 3, has_announced: false };
    let steps = [interruption, Step::Form(0b1110), Step::Split(0b1001)];
    assert_eq!(quorums_after(&Setting::new(4, &[TIE]), &steps), [0b0110]);
}

/// Each side in turn is forgotten by the arbiter, and reloads before its vote has expired.
#[test]
fn with_corosync_qnetd_reloads_can_prolong_two_quorums_but_no_wait_outlasts_the_bound() {
    let setting = Setting::new(2, &[FFSPLIT]).with(QNETD);
    let Overlap::Bounded(bound) = setting.claim() else { panic!("no bound") };
    let mut world = start(&setting);
    [Step::Split(0b01), Step::Wait(13), Step::ResetAtArbiter(0)].into_iter().for_each(|step| world.apply(step));
    for forgotten in [1, 0].repeat(10) {
        for step in [Step::Wait(5), Step::ResetAtArbiter(forgotten), Step::Reload(1 - forgotten)] {
            world.apply(step);
            assert_eq!(world.quorums().count(), 2, "{step:?}");
        }
    }
    assert!(world.overlap.is_some_and(|longest| longest <= bound), "{:?}", world.overlap);
}

/// The lease delays nothing if the next ring has a member of the one that holds the vote.
#[test]
fn the_last_of_two_nodes_gets_the_vote_at_once_when_the_other_has_left() {
    for quorum in [FFSPLIT, LMS] {
        let mut world = start(&Setting::new(2, &[quorum]));
        [Step::ResetAtArbiter(0), Step::Pause(0), Step::Form(0b10)].into_iter().for_each(|step| world.apply(step));
        assert_eq!(world.quorums().collect::<Vec<_>>(), [0b10]);
    }
}

#[test]
fn the_holder_keeps_its_quorum_through_a_restart_of_the_arbiter() {
    for (quorum, nodes) in [FFSPLIT, LMS].into_iter().flat_map(|quorum| [(quorum, 2), (quorum, 4)]) {
        // The tie breaker prefers the other half.
        let (mut world, others) = (start(&Setting::new(nodes, &[quorum])), 0..nodes / 2);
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
    let mut world = start(&Setting::new(2, &[FFSPLIT]));
    for step in [Step::Cut(0), Step::Split(0b01), Step::Wait(20), Step::Mend(0), Step::Wait(10)] {
        world.apply(step);
    }
    for step in [Step::Reload(1), Step::Wait(1), Step::Wait(30)] {
        world.apply(step);
        assert_eq!(world.quorums().collect::<Vec<_>>(), [0b10], "{step:?}");
    }
}
