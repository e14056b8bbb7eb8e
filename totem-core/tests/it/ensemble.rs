//! A replicated service on `Ensemble`, as a user writes it, on the public test network.

use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde::{Deserialize, Serialize};
use std::assert_matches;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;
use testnet::{ms, seconds};
use totem_core::services::{LimitKind, OpenError, Refusal, RequestId, Standing, StateFault, Token, VoterFault};
use totem_core::testing::Network;
use totem_core::{Context, Ensemble, EnsembleConfig, EnsembleOutput, NodeId, RequestError, StateMachine};

/// Its commands in their order. The reply is their number, and the command 0 panics.
#[derive(Serialize, Deserialize, Default, Clone, PartialEq, Debug)]
struct Log(Vec<u32>);

impl StateMachine for Log {
    type Command = u32;
    type Reply = usize;

    fn apply(&mut self, entry: u32, _: &Context) -> usize {
        assert_ne!(entry, 0);
        self.0.push(entry);
        self.0.len()
    }
}

type Net = Network<Ensemble<Log>>;

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);
const N4: NodeId = NodeId(4);
const N5: NodeId = NodeId(5);

/// All members share a machine, so that their addresses do not keep unlisted ones out.
fn address(id: NodeId) -> SocketAddr {
    ([127, 0, 0, 1], 7000 + id.0 as u16).into()
}

fn config(members: &[NodeId]) -> EnsembleConfig {
    EnsembleConfig::new(members.iter().map(|&id| (id, address(id))))
}

/// Every start has the same entropy.
fn start(net: &mut Net, id: NodeId, members: &[NodeId]) {
    let config = config(members);
    net.start(id, move |boot| Ensemble::new(config.clone(), id, Log::default(), boot.stored, 7, boot.now));
}

fn await_ready(net: &mut Net, members: &[NodeId]) {
    net.run_until(|net| members.iter().all(|&id| net[id].is_ready()));
}

fn founded(seed: u64, members: &[NodeId]) -> Net {
    let mut net = Net::new(seed);
    for &id in members {
        start(&mut net, id, members);
        net.call(id, Ensemble::bootstrap);
    }
    await_ready(&mut net, members);
    net
}

fn running(seed: u64) -> Net {
    founded(seed, &[N1, N2, N3])
}

#[track_caller]
fn append(net: &mut Net, id: NodeId, entry: u32) -> Result<Option<usize>, RequestError> {
    net.request(id, |node, now| node.propose(now, &entry))
}

#[track_caller]
fn current(net: &mut Net, id: NodeId) -> Vec<u32> {
    net.request(id, Ensemble::current).unwrap();
    net[id].state().unwrap().0.clone()
}

#[track_caller]
fn grow(net: &mut Net, at: NodeId, new: NodeId, members: &[NodeId]) {
    net.request(at, |node, now| node.add_member(now, new, address(new))).unwrap();
    start(net, new, members);
    net.run_until(|net| net[at].voters().contains(&new) && net[new].is_ready());
}

fn token(net: &Net, id: NodeId, lock: RequestId) -> Option<Token> {
    if let Standing::Held { token, .. } = net.get(id)?.standing(net.now(), lock) { Some(token) } else { None }
}

#[track_caller]
fn lock(net: &mut Net, id: NodeId) -> (RequestId, Token) {
    let lock = net.call(id, |node, now| node.lock(now, "billing"));
    net.run_until(|net| token(net, id, lock).is_some());
    assert!(net.outputs(id).contains(&EnsembleOutput::Ended { request: lock, result: Ok(None) }));
    (lock, token(net, id, lock).unwrap())
}

#[test]
fn commands_survive_restarts_of_one_member_and_of_all() {
    let mut net = running(1);
    assert_eq!(append(&mut net, N1, 1), Ok(Some(1)));
    net.restart(N1);
    await_ready(&mut net, &[N1]);
    assert_eq!(append(&mut net, N1, 2), Ok(Some(2)));
    [N1, N2, N3].into_iter().for_each(|id| net.crash(id));
    [N2, N3].into_iter().for_each(|id| net.restart(id));
    await_ready(&mut net, &[N2, N3]);
    assert_eq!(current(&mut net, N3), [1, 2]);
}

#[test]
fn a_member_that_has_lost_its_disk_acknowledges_only_what_is_applied() {
    let mut net = running(2);
    for entry in 1..=3 {
        assert_eq!(append(&mut net, N1, entry), Ok(Some(entry as usize)));
        net.lose_disk(N1);
        net.restart(N1);
        await_ready(&mut net, &[N1]);
    }
    assert_eq!(current(&mut net, N2), [1, 2, 3]);
}

#[test]
fn two_empty_members_do_not_replace_the_state_of_the_third() {
    let mut net = running(3);
    append(&mut net, N1, 1).unwrap();
    net.crash(N3);
    for id in [N1, N2] {
        net.lose_disk(id);
    }
    [N1, N2].into_iter().for_each(|id| net.restart(id));
    let waiting = net.call(N1, |node, now| node.lock(now, "billing"));
    net.run_for(seconds(15));
    assert_matches!(append(&mut net, N1, 2), Err(RequestError::Refused(_)));
    assert!(net[N1].state().is_none() && token(&net, N1, waiting).is_none());
}

#[test]
fn nothing_ends_and_no_lock_is_granted_until_writes_are_confirmed() {
    let mut one = Ensemble::new(config(&[N1]), N1, Log::default(), Vec::new(), 7, Duration::ZERO).unwrap();
    one.bootstrap(Duration::ZERO);
    let (lock, _) = (one.lock(Duration::ZERO, "billing"), one.propose(Duration::ZERO, &1));
    while let Some(now) = one.poll_timeout().filter(|now| *now < seconds(20)) {
        one.handle_timeout(now);
        assert_eq!(one.standing(now, lock), Standing::Waiting);
        assert!(std::iter::from_fn(|| one.poll_output()).all(|it| !matches!(it, EnsembleOutput::Ended { .. })));
    }
}

#[test]
fn tokens_rise_with_each_restart() {
    let mut net = founded(4, &[N1]);
    let restarted = |_| {
        net.restart(N1);
        lock(&mut net, N1).1
    };
    assert!((0..3).map(restarted).is_sorted_by(|a, b| a < b));
}

#[test]
fn a_lock_passes_on_only_after_the_lease_of_a_cut_off_holder() {
    let mut net = running(5);
    let (first, first_token) = lock(&mut net, N1);
    let second = net.call(N2, |node, now| node.lock(now, "billing"));
    net.run_for(seconds(1));
    assert!(!net.outputs(N2).iter().any(|it| matches!(it, EnsembleOutput::Ended { .. })));
    net.partition(&[N1]);
    net.run_until(|net| token(net, N2, second).is_some());
    assert!(token(&net, N1, first).is_none() && token(&net, N2, second) > Some(first_token));
    assert_eq!(append(&mut net, N1, 1), Err(Refusal::NoMajority.into()));
}

#[test]
fn a_member_that_was_down_during_a_growth_rejoins_with_its_old_list() {
    let mut net = running(6);
    append(&mut net, N1, 1).unwrap();
    net.crash(N3);
    grow(&mut net, N1, N4, &[N1, N2, N3, N4]);
    // This list lacks the first member.
    grow(&mut net, N4, N5, &[N2, N3, N4, N5]);
    net.restart(N3);
    await_ready(&mut net, &[N1, N2, N3, N4, N5]);

    [N1, N2, N3, N4, N5].into_iter().for_each(|id| net.restart(id));
    await_ready(&mut net, &[N1, N2, N3, N4, N5]);
    net.partition(&[N1, N2]);
    net.run_for(seconds(5));
    assert_eq!((append(&mut net, N1, 2), append(&mut net, N3, 3)), (Err(Refusal::NoMajority.into()), Ok(Some(2))));
}

#[test]
fn new_members_that_reach_only_each_other_begin_no_second_ensemble() {
    let mut net = founded(7, &[N1]);
    append(&mut net, N1, 1).unwrap();
    for id in [N2, N3] {
        net.request(N1, |node, now| node.add_member(now, id, address(id))).unwrap();
    }
    net.partition(&[N1]);
    [N2, N3].into_iter().for_each(|id| start(&mut net, id, &[N1, N2, N3]));
    let waiting = net.call(N2, |node, now| node.lock(now, "billing"));
    net.run_for(seconds(15));
    assert!(token(&net, N2, waiting).is_none() && append(&mut net, N2, 2).is_err());
    net.heal();
    net.run_until(|net| net[N1].voters().len() == 3 && net[N3].is_ready());
    assert_eq!(current(&mut net, N3), [1]);
}

#[test]
fn a_removed_member_leaves_and_cannot_disturb_the_others_or_return() {
    for asked in [N1, N3] {
        let mut net = running(8);
        let (held, _) = lock(&mut net, N3);
        assert_eq!(net.request(asked, |node, now| node.remove_member(now, N3)), Ok(None));
        assert!(token(&net, N3, held).is_none() && net.outputs(N3).contains(&EnsembleOutput::Removed));
        net.run_for(seconds(3));
        let views = net.outputs(N1).len();
        net.lose_disk(N3);
        net.restart(N3);
        net.run_for(seconds(10));
        assert_eq!((net.outputs(N1).len(), net[N1].voters()), (views, [N1, N2].into()));
        let again = net.request(N1, |node, now| node.add_member(now, N3, address(N3)));
        assert_eq!(again, Err(Refusal::from(VoterFault::IdTaken(N3)).into()));
    }
}

#[test]
fn a_founder_that_has_lost_its_file_begins_no_second_ensemble() {
    let mut net = founded(15, &[N1]);
    grow(&mut net, N1, N2, &[N1, N2]);
    grow(&mut net, N1, N3, &[N1, N2, N3]);
    append(&mut net, N1, 1).unwrap();
    net.lose_disk(N1);
    net.restart(N1);
    net.run_for(seconds(15));
    assert!(!net[N1].is_ready());
    start(&mut net, N1, &[N1, N2, N3]);
    await_ready(&mut net, &[N1]);
    assert_eq!(current(&mut net, N1), [1]);
}

#[test]
fn a_bootstrap_that_a_power_failure_interrupts_is_completed_by_repeating_it() {
    let all = [N1, N2, N3];
    for seed in 0..12 {
        let mut net = Net::new(seed);
        for id in all {
            start(&mut net, id, &all);
            net.call(id, Ensemble::bootstrap);
        }
        let has_met = |it: &EnsembleOutput<_>| matches!(it, EnsembleOutput::View(view) if view.members.len() == 3);
        net.run_until(|net| net.outputs(N1).iter().any(has_met));
        net.run_for(ms(seed * 2));
        all.into_iter().for_each(|id| net.crash(id));
        for id in all {
            net.restart(id);
            net.call(id, Ensemble::bootstrap);
        }
        await_ready(&mut net, &all);
        assert_eq!(append(&mut net, N1, 1), Ok(Some(1)));
    }
}

#[test]
fn a_voter_that_was_cut_off_together_with_a_removed_member_rejoins() {
    let mut net = founded(16, &[N1, N2, N3, N4, N5]);
    net.partition(&[N4, N5]);
    net.run_for(seconds(5));
    net.request(N1, |node, now| node.remove_member(now, N5)).unwrap();
    net.heal();
    net.run_until(|net| net[N4].is_ready() && net.outputs(N5).contains(&EnsembleOutput::Removed));
}

#[test]
fn copies_that_all_differ_are_reported() {
    let (mut net, all) = (Net::new(17), [N1, N2, N3]);
    for id in all {
        net.start(id, move |boot| Ensemble::new(config(&all), id, Log(vec![id.0]), boot.stored, 7, boot.now));
        net.call(id, Ensemble::bootstrap);
    }
    await_ready(&mut net, &all);
    append(&mut net, N1, 1).unwrap();
    net.run_until(|net| net.outputs(N1).contains(&EnsembleOutput::Differs(vec![N2, N3])));
}

#[test]
fn a_dead_member_is_replaced_at_its_address() {
    let mut net = running(9);
    append(&mut net, N1, 1).unwrap();
    net.crash(N3);
    let add = |node: &mut Ensemble<Log>, now| node.add_member(now, N4, address(N3));
    assert_eq!(net.request(N1, add), Err(Refusal::from(VoterFault::AddressTaken(N3)).into()));
    net.request(N1, |node, now| node.remove_member(now, N3)).unwrap();
    assert_eq!((net.request(N1, add), net.request(N2, add)), (Ok(None), Ok(None)));
    let config = EnsembleConfig::new([(N1, address(N1)), (N2, address(N2)), (N4, address(N3))]);
    net.start(N4, move |boot| Ensemble::new(config.clone(), N4, Log::default(), boot.stored, 7, boot.now));
    net.run_until(|net| net[N1].voters() == [N1, N2, N4].into());
    net.run_for(seconds(1));
    net.lose_disk(N2);
    net.restart(N2);
    net.run_until(|net| net[N2].is_ready());
    net.run_for(seconds(1));
    net.crash(N1);
    assert_eq!(append(&mut net, N4, 2), Ok(Some(2)));
    let unknown = net.request(N2, |node, now| node.remove_member(now, N5));
    assert_eq!(unknown, Err(Refusal::from(VoterFault::NoMember(N5)).into()));
}

#[test]
fn the_survivor_of_a_lost_majority_goes_on_when_it_is_told_to() {
    let mut net = running(10);
    append(&mut net, N1, 1).unwrap();
    [N2, N3].into_iter().for_each(|id| net.crash(id));
    net.run_for(seconds(5));
    net.call(N1, Ensemble::go_on_without_majority);
    await_ready(&mut net, &[N1]);
    assert_eq!((append(&mut net, N1, 2), net[N1].voters()), (Ok(Some(2)), [N1].into()));
}

#[test]
fn a_repeated_key_gets_the_first_reply_on_any_member() {
    let mut net = running(11);
    for id in [N1, N2] {
        assert_eq!(net.request(id, |node, now| node.propose_once(now, "order", &1)), Ok(Some(1)));
    }
    assert_eq!(current(&mut net, N3), [1]);
}

#[test]
fn a_state_that_has_panicked_is_not_used_again() {
    let mut net = founded(12, &[N1]);
    append(&mut net, N1, 1).unwrap();
    assert!(catch_unwind(AssertUnwindSafe(|| append(&mut net, N1, 0))).is_err());
    net.run_for(seconds(1));
    assert_matches!(append(&mut net, N1, 2), Err(RequestError::Refused(Refusal::Stopped { .. })));
    assert!(net.outputs(N1).iter().any(|it| matches!(it, EnsembleOutput::Stopped(StateFault::Failed(_)))));
    assert!(net[N1].state().is_none());
}

#[test]
fn a_start_is_refused_with_a_wrong_list_file_or_type() {
    let mut net = running(13);
    append(&mut net, N1, 1).unwrap();
    net.run_for(seconds(3));
    let (all, file) = (config(&[N1, N2, N3]), net.file(N1).to_vec());
    let open = |config: &EnsembleConfig, id, file| Ensemble::new(config.clone(), id, (), file, 7, Duration::ZERO).err();
    assert_matches!(open(&all, N4, Vec::new()), Some(OpenError::Members(_)));
    assert_matches!(open(&all, N2, file.clone()), Some(OpenError::OtherMember(N1)));
    assert_matches!(open(&all, N1, file[..100].to_vec()), Some(OpenError::Damaged(_)));
    assert_matches!(open(&all, N1, file), Some(OpenError::State(_)));
}

/// Counts the bytes of its commands.
#[derive(Serialize, Deserialize)]
struct Texts(usize);

impl StateMachine for Texts {
    type Command = String;
    type Reply = usize;

    fn apply(&mut self, text: String, _: &Context) -> usize {
        self.0 += text.len();
        self.0
    }
}

#[test]
fn a_large_command_fits_datagrams_and_a_larger_one_is_refused() {
    let mut net = Network::new(14);
    for id in [N1, N2, N3] {
        net.start(id, move |boot| Ensemble::new(config(&[N1, N2, N3]), id, Texts(0), boot.stored, 7, boot.now));
        net.call(id, Ensemble::bootstrap);
    }
    net.run_until(|net| net[N1].is_ready());
    net.run_for(seconds(1));
    let propose = |len| move |node: &mut Ensemble<Texts>, now| node.propose(now, &"x".repeat(len));
    assert_eq!(net.request(N1, propose(200_000)), Ok(Some(200_000)));
    let refused = net.request(N1, propose(1 << 20));
    assert_matches!(refused, Err(RequestError::Refused(Refusal::Limit { kind: LimitKind::Value, .. })));
    for (id, len) in [(N1, 1400), (N2, 1400), (N3, 20_000)] {
        let sizes = net.call(id, |node, now| {
            propose(len)(node, now);
            let outputs = std::iter::from_fn(|| node.poll_output());
            Vec::from_iter(outputs.filter_map(|it| match it {
                EnsembleOutput::Transmit { datagram, .. } => Some(datagram.len()),
                _ => None,
            }))
        });
        assert!(sizes.iter().all(|size| *size <= 1500), "{sizes:?}");
    }
}

/// Random faults and changes of members, while every member proposes and waits for one lock. Returns how many
/// commands were acknowledged.
fn run_faults(seed: u64) -> usize {
    let (mut net, mut rng) = (running(seed), ChaCha8Rng::seed_from_u64(seed));
    let mut members = vec![N1, N2, N3];
    let (mut asked, mut locks) = (Vec::<(NodeId, RequestId, u32)>::new(), Vec::<(NodeId, RequestId)>::new());
    let mut additions = Vec::<(NodeId, RequestId, NodeId)>::new();
    let (mut done, mut refused, mut last_token) = (Vec::new(), Vec::new(), None);
    for entry in 1..=40 {
        let id = members[rng.random_range(0..members.len())];
        match rng.random_range(0..12) {
            0 => net.crash(id),
            1 => net.partition(&[id]),
            2 => net.lose_datagrams(0.1),
            3 => net.break_disk(id),
            4 => net.pause(id, ms(rng.random_range(0..5000))),
            5 => members.iter().for_each(|&id| net.crash(id)),
            6 if net.get(id).is_some() && members.len() < 5 => {
                let new = NodeId(members.len() as u32 + 1);
                additions.push((id, net.call(id, |node, now| node.add_member(now, new, address(new))), new));
            }
            _ => net.heal(),
        }
        for &id in &members {
            if net.get(id).is_none() {
                asked.retain(|(at, ..)| *at != id);
                locks.retain(|(at, _)| *at != id);
                additions.retain(|(at, ..)| *at != id);
                if rng.random() {
                    continue;
                }
                net.restart(id);
            }
            let entry = entry * 10 + id.0;
            asked.push((id, net.call(id, |node, now| node.propose(now, &entry)), entry));
            if !locks.iter().any(|&(at, lock)| at == id && net[id].standing(net.now(), lock) != Standing::Lost) {
                locks.push((id, net.call(id, |node, now| node.lock(now, "billing"))));
            }
        }
        let end = net.now() + ms(rng.random_range(0..1500));
        net.run_until(|net| {
            let held = Vec::from_iter(locks.iter().filter_map(|&(id, lock)| token(net, id, lock)));
            assert!(held.len() < 2 && held.iter().all(|it| Some(*it) >= last_token), "seed {seed}: {held:?}");
            last_token = held.first().copied().or(last_token);
            net.now() >= end
        });
        let result = |id, asked| {
            net.outputs(id).iter().find_map(|output| match output {
                EnsembleOutput::Ended { request, result } if *request == asked => Some(result.clone()),
                _ => None,
            })
        };
        asked.retain(|&(id, request, entry)| {
            match result(id, request) {
                Some(Ok(place)) => done.push((place.unwrap(), entry)),
                Some(Err(RequestError::Refused(_))) => refused.push(entry),
                other => return other.is_none(),
            }
            false
        });
        let added = additions
            .iter()
            .find(|&&(id, request, new)| result(id, request) == Some(Ok(None)) && !members.contains(&new));
        if let Some(&(.., new)) = added {
            members.push(new);
            start(&mut net, new, &members);
        }
    }
    net.heal();
    members.iter().for_each(|&id| net.restart(id));
    net.run_until(|net| members.iter().all(|&id| net[id].is_ready() && net[id].voters().len() == members.len()));
    net.run_for(seconds(1));
    let log = current(&mut net, N1);
    assert!(done.iter().all(|(place, entry)| log.get(place - 1) == Some(entry)), "seed {seed}: {done:?} {log:?}");
    assert!(refused.iter().all(|entry| !log.contains(entry)), "seed {seed}");
    assert_eq!(BTreeSet::from_iter(&log).len(), log.len(), "seed {seed}");
    members.iter().for_each(|&id| assert_eq!(current(&mut net, id), log, "seed {seed}"));
    done.len()
}

#[test]
fn under_faults_no_reply_is_lost_and_no_lock_has_two_holders() {
    assert!(testkit::seeds(0..3).map(run_faults).sum::<usize>() > 0);
}
