//! Every member sends every command until it has a reply. Each applies once, and all get the same reply.

use super::*;
use bytes::Bytes;
use totem_core::services::IdempotencyTable;

#[derive(Default)]
struct Seen {
    replies: Vec<(u32, usize)>,
    unknown: u32,
    logs: BTreeMap<String, Vec<u32>>,
}

/// After a restart it begins with the first command again, whose key is in a snapshot by then.
async fn program(fleet: Fleet, seen: Arc<History<Seen>>, key: fn(u32, u32) -> String) {
    let log = fleet.state("log", Log::default()).await.unwrap();
    let (mut number, mut tries) = (0, 0);
    while number < 150 {
        match log.command_once(&key(number, tries), &number).await {
            Ok(index) => {
                seen.with(|seen| seen.replies.push((number, index)));
                (number, tries) = (number + 1, 0);
            }
            Err(error) => {
                seen.with(|seen| seen.unknown += u32::from(error == RequestError::Unknown));
                tries += 1;
            }
        }
        if tries > 0 || seen.now() < LAST_WORK * number / 150 {
            pause(200).await;
        }
    }
    loop {
        if let Ok(all) = log.read_current(|log| log.0.clone()).await {
            seen.with(|seen| seen.logs.insert(fleet.name().into(), all));
        }
        pause(3000).await;
    }
}

fn check(seen: &mut Seen) {
    for log in NODES.map(|node| &seen.logs[node]) {
        assert_eq!(BTreeSet::from_iter(log).len(), log.len(), "a command was applied twice");
        for (number, index) in &seen.replies {
            assert_eq!(log.get(*index), Some(number), "not the first reply");
        }
    }
}

#[test]
#[ignore = "slow"]
fn retried_commands_apply_once() {
    let test = fleet_of(|fleet, seen| program(fleet, seen, |number, _| number.to_string()), check);
    with_fixed_faults(test.clone())
        .finally(|world| world.shared::<History<Seen>>().with(|seen| seen.unknown > 0))
        .test();
    with_random_faults(test).test();
}

#[test]
#[ignore = "slow"]
fn a_new_key_for_each_retry_is_found() {
    let test = fleet_of(|fleet, seen| program(fleet, seen, |number, tries| format!("{number}/{tries}")), check);
    assert_found(with_fixed_faults(test), "applied twice");
}

#[test]
fn the_oldest_key_is_forgotten_at_either_limit_also_after_a_snapshot() {
    for (keys, reply) in [(IdempotencyTable::KEYS as u32, 0), (16, IdempotencyTable::BYTES / 16 - 4)] {
        let applies = |table: &mut IdempotencyTable, key: u32| {
            let mut applied = false;
            let apply = |_| {
                applied = true;
                Ok::<Bytes, ()>(vec![0; reply].into())
            };
            table.apply(IdempotencyTable::command(Some(&(!key).to_be_bytes()), b""), apply).unwrap().unwrap();
            applied
        };
        let mut table = IdempotencyTable::default();
        assert!((0..keys).all(|key| applies(&mut table, key)));
        let (mut table, _) = IdempotencyTable::restore(table.snapshot(b"")).unwrap();
        assert_eq!([0, keys, 1, 0].map(|key| applies(&mut table, key)), [false, true, false, true]);
    }
}
