//! Reads show only committed data, and never mistake a missing replica for an empty one.

use super::*;
use harness::fleet::ReadError;

#[derive(Default)]
struct Seen {
    next: u32,
    /// The numbers that each kind of read has shown at any time, and at the end.
    shown: BTreeMap<&'static str, BTreeSet<u32>>,
    kept: BTreeMap<&'static str, BTreeSet<u32>>,
}

async fn program(fleet: Fleet, seen: Arc<History<Seen>>, trusts_unknown: bool) {
    let (map, log) = (fleet.map("numbers").typed::<u32>(), fleet.state("log", Log::default()).await.unwrap());
    let show = |kind, numbers: Vec<u32>| seen.with(|seen| seen.shown.entry(kind).or_default().extend(numbers));
    let entries = async || map.entries("").await.unwrap().into_iter().map(|(_, entry)| entry.unwrap().value).collect();
    let watch = async {
        let mut watch = map.watch("").await;
        while let Some(change) = watch.next().await {
            show("map", vec![change.value.unwrap().expect("nothing is deleted")]);
        }
    };
    let work = async {
        while seen.now() < LAST_WORK {
            let number = seen.with(|seen| (seen.next += 1, seen.next).1);
            let key = number.to_string();
            let writes = async { tokio::join!(map.put(&key, &number), log.command(&number)) };
            if tokio::time::timeout(Duration::from_millis(100), writes).await.is_err() && trusts_unknown {
                show("map", vec![number]);
            }
            show("map", map.get(&key).await.unwrap().map(|entry| entry.value).into_iter().collect());
            show("map", entries().await);
            show("state", log.read(|log| log.0.clone()).await.unwrap_or_default());
            pause(300).await;
        }
        loop {
            if let Ok(state) = log.read_current(|log| log.0.clone()).await {
                let kept = [("state", state), ("map", entries().await)];
                seen.with(|seen| seen.kept = kept.map(|(kind, all)| (kind, all.into_iter().collect())).into());
            }
            pause(3000).await;
        }
    };
    tokio::join!(watch, work);
}

fn numbers(trusts_unknown: bool) -> Builder {
    let check = |seen: &mut Seen| {
        for kind in ["map", "state"] {
            let lost: Vec<_> = seen.shown[kind].difference(&seen.kept[kind]).collect();
            assert!(lost.is_empty() && !seen.shown[kind].is_empty(), "aborted reads of the {kind}: {lost:?}");
        }
    };
    fleet_of(move |fleet, seen| program(fleet, seen, trusts_unknown), check)
}

/// The last writes are delivered to all members, and reach no disk.
fn with_lost_writes(test: Builder) -> Builder {
    let fail = |test: Builder, node: &str| {
        test.at(SECONDS(4), Event::Disk(node.into(), DiskFault::Slow(SECONDS(20))))
            .at(SECONDS(12), Event::Crash(node.into()))
            .at(SECONDS(13), Event::Disk(node.into(), DiskFault::Well))
            .at(SECONDS(20), Event::Boot(node.into()))
    };
    NODES.into_iter().fold(test, fail).until(SECONDS(45))
}

#[test]
#[ignore = "slow"]
fn what_was_read_is_never_lost() {
    with_lost_writes(numbers(false)).test();
    with_fixed_faults(numbers(false)).test();
    with_random_faults(numbers(false)).test();
}

#[test]
#[ignore = "slow"]
fn a_read_of_a_lost_write_is_found() {
    assert_found(with_lost_writes(numbers(true)), "aborted reads");
}

/// One empty member has no quorum, and two wait for the third.
#[test]
fn reads_without_a_replica_fail_after_the_request_timeout() {
    let program = |fleet: Fleet, reads: Arc<History<u32>>| async move {
        let (map, jobs) = (fleet.map("blocked").typed::<bool>(), fleet.jobs::<u32>("mails", Retry::new(1, SECONDS(1))));
        if reads.now() < SECONDS(5) {
            map.put("alice", &true).await.unwrap();
            jobs.send(&1).await.unwrap();
        }
        let (one, all, is_empty) = tokio::join!(map.get("alice"), map.entries(""), jobs.is_empty());
        if reads.now() < SECONDS(6) {
            assert!(one.unwrap().is_some() && all.unwrap().len() == 1 && !is_empty.unwrap());
        } else {
            assert_eq!([one.err(), all.err(), is_empty.err()], [const { Some(ReadError::NoReplica) }; 3]);
            assert!(reads.now() >= SECONDS(38));
        }
        reads.with(|reads| *reads += 1);
        std::future::pending().await
    };
    let checks: [fn(&mut u32); 2] = [|reads| assert_eq!(*reads, 4), |reads| assert_eq!(*reads, 5)];
    for (empty, check) in [&NODES[..1], &NODES[..2]].into_iter().zip(checks) {
        let mut test = fleet_of(program, check);
        test = NODES.into_iter().fold(test, |test, node| test.at(SECONDS(6), Event::Crash(node.into())));
        for node in empty {
            test = test.at(SECONDS(7), Event::Erase((*node).into())).at(SECONDS(8), Event::Boot((*node).into()));
        }
        test.until(SECONDS(60)).test();
    }
}

#[test]
fn a_member_that_has_left_reads_its_last_replica() {
    alone(|fleet| async move {
        let map = fleet.map("blocked").typed::<bool>();
        map.put("alice", &true).await.unwrap();
        fleet.leave().await;
        assert!(map.get("alice").await.unwrap().unwrap().value);
    });
}

#[test]
fn the_next_holder_of_a_lock_reads_what_the_last_one_wrote() {
    let program = |fleet: Fleet, count: Arc<History<u32>>| async move {
        let map = fleet.map("counter").typed::<u32>();
        for _ in 0..20 {
            let _lock = fleet.lock("counter").await.unwrap();
            let before = map.get("").await.unwrap().map_or(0, |entry| entry.value);
            map.put("", &(before + 1)).await.unwrap();
            count.with(|count| *count = before + 1);
        }
        std::future::pending().await
    };
    fleet_of(program, |count| assert_eq!(*count, 60)).until(SECONDS(15)).test();
}

#[test]
fn so_does_a_holder_that_returns_from_a_partition_to_slow_disks() {
    let program = |fleet: Fleet, read: Arc<History<Option<u32>>>| async move {
        let map = fleet.map("counter").typed::<u32>();
        pause(12_000).await;
        if fleet.name() == NODES[0] {
            let _lock = fleet.lock("counter").await.unwrap();
            map.put("", &1).await.unwrap();
        } else if fleet.name() == NODES[2] {
            while !fleet.view().can_act {
                pause(10).await;
            }
            let _lock = fleet.lock("counter").await.unwrap();
            let value = map.get("").await.unwrap().map(|entry| entry.value);
            read.with(|read| *read = value);
        }
        std::future::pending().await
    };
    let cut = Event::Partition(vec![vec!["n1".into(), "n2".into()], vec!["n3".into()]]);
    let test = fleet_of(program, |read| assert_eq!(*read, Some(1))).at(SECONDS(4), cut);
    let slow = |test: Builder, node: &str| test.at(SECONDS(22), Event::Disk(node.into(), DiskFault::Slow(SECONDS(4))));
    NODES.into_iter().fold(test, slow).at(SECONDS(23), Event::Heal).until(SECONDS(70)).test();
}
