//! No key is written under an old token, shares are even, and few shards move.

use super::*;
use harness::fleet::{Shard, Token};

#[derive(Default)]
struct Seen {
    tokens: BTreeMap<u8, Token>,
    stale_writes: u32,
    /// By count and index.
    holders: BTreeMap<(u16, u16), String>,
    moves: Vec<Duration>,
}

#[derive(Clone, Copy, PartialEq)]
enum Bug {
    WorksOn,
    StaysOut,
}

async fn write(member: String, shard: (u16, u16), token: Token, keys: Vec<u8>, seen: Arc<History<Seen>>) {
    loop {
        let now = seen.now();
        seen.with(|seen| {
            for key in &keys {
                seen.stale_writes += u32::from(seen.tokens.insert(*key, token) > Some(token));
            }
            if seen.holders.insert(shard, member.clone()).as_ref() != Some(&member) {
                seen.moves.push(now);
            }
        });
        pause(100).await;
    }
}

async fn program(fleet: Fleet, seen: Arc<History<Seen>>, count: u16, bug: Option<Bug>) {
    if bug == Some(Bug::StaysOut) && fleet.name() == "n3" {
        std::future::pending::<()>().await;
    }
    let shards = fleet.shards("orders", count);
    let routes: Vec<_> = (0..64).map(|key| shards.shard_of([key])).collect();
    let work = move |shard: Shard| {
        let keys = (0..64).filter(|key| routes[usize::from(*key)] == shard.index()).collect();
        let work = write(fleet.name().into(), (count, shard.index()), shard.token(), keys, seen.clone());
        async move { if bug == Some(Bug::WorksOn) { tokio::spawn(work).await.unwrap() } else { work.await } }
    };
    shards.run(work).await;
}

fn check(seen: &mut Seen) {
    assert_eq!(seen.stale_writes, 0, "a key had two holders");
    let mut shares = NODES.map(|node| seen.holders.range((13, 0)..).filter(|(_, holder)| *holder == node).count());
    shares.sort_unstable();
    assert_eq!(shares, [4, 4, 5], "uneven shares");
}

fn thirteen(bug: Option<Bug>) -> Builder {
    fleet_of(move |fleet, seen| program(fleet, seen, 13, bug), check)
}

#[test]
#[ignore = "slow"]
fn shards_have_one_holder_and_spread_evenly() {
    with_fixed_faults(thirteen(None)).test();
    with_random_faults(thirteen(None)).test();
}

#[test]
#[ignore = "slow"]
fn two_holders_and_uneven_shares_are_found() {
    assert_found(with_fixed_faults(thirteen(Some(Bug::WorksOn))).until(SECONDS(12)), "two holders");
    assert_found(thirteen(Some(Bug::StaysOut)).until(SECONDS(5)), "uneven shares");
}

#[test]
fn only_the_shards_of_a_member_that_goes_or_comes_move() {
    let test = thirteen(None).at(SECONDS(6), Event::Crash("n3".into())).at(SECONDS(12), Event::Boot("n3".into()));
    let moves = |seen: &mut Seen| [1, 3].map(|n| seen.moves.iter().filter(|at| at.as_secs() / 6 == n).count());
    test.until(SECONDS(24))
        .finally(move |world| assert_eq!(world.shared::<History<Seen>>().with(moves), [4, 4]))
        .test();
}

#[test]
fn a_deploy_changes_the_count_without_two_holders_of_a_key() {
    let deploy = |fleet: Fleet, seen: Arc<History<Seen>>| async move {
        let after = SECONDS(3 + 2 * fleet.name()[1..].parse::<u64>().unwrap());
        tokio::time::timeout(after, program(fleet.clone(), seen.clone(), 5, None)).await.unwrap_err();
        program(fleet, seen, 13, None).await;
    };
    fleet_of(deploy, check).until(SECONDS(12)).test();
}

#[test]
fn every_member_knows_the_owner_of_each_shard() {
    let route = |fleet: Fleet, seen: Arc<History<Seen>>| async move {
        let shards = fleet.shards("orders", 13);
        assert_eq!(shards.owner(0).await, None);
        tokio::spawn(program(fleet, seen.clone(), 13, None));
        pause(6000).await;
        for index in 0..=13 {
            assert_eq!(shards.owner(index).await, seen.with(|seen| seen.holders.get(&(13, index)).cloned()));
        }
        std::future::pending().await
    };
    fleet_of(route, check).until(SECONDS(8)).test();
}
