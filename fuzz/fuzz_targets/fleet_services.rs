//! Commands and snapshots with idempotency keys, and the entries of job queues: nothing panics, and a table survives
//! its snapshot.
#![no_main]

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use std::time::Duration;
use totem_core::member::{self, Member};
use totem_core::services::RetainedKeys;
use totem_core::services::{AttemptEnd, Batch, Config, RawEnsemble, IdempotencyTable, Identity, Request, Retry};
use totem_core::wire::NodeId;

const NODE: NodeId = NodeId(1);

fuzz_target!(|data: &[u8]| {
    let data = Bytes::copy_from_slice(data);
    let (mut table, rest) = IdempotencyTable::restore(data.clone()).unwrap_or((Default::default(), data.clone()));
    let _ = table.apply(rest.clone(), Ok::<_, ()>);
    assert_eq!(IdempotencyTable::restore(table.snapshot(&rest)), Ok((table, rest)));

    // As the evicted keys of a snapshot [SV-22.2], behind which the table is full. That is slow, so it is rare.
    if data.starts_with(b"keys") {
        let sized = |bytes: &[u8]| [&(bytes.len() as u32).to_le_bytes(), bytes].concat();
        let entries = [&b"\xffevicted"[..], &data[4..], b"", &vec![0; IdempotencyTable::BYTES]].map(sized).concat();
        let _ = RetainedKeys::default().restore(Duration::ZERO, [&[1, 2, 0, 0, 0], &entries[..]].concat().into());
    }

    let mut now = Duration::ZERO;
    let ring = member::Config::for_nodes(&[NODE]).without_quorum();
    let member = Member::new(ring, member::Identity::new(NODE, 1), now).unwrap();
    let mut one = RawEnsemble::new(member, Config::new([NODE]).in_memory(), Identity::new(NODE, 1), now).unwrap();
    let mut batch = Batch::new().put([b"\0jobs\0", &data[..]].concat(), "");
    for table in ['p', 'l', 'd'] {
        batch = batch.put(format!("\0jobs\0\x01\0\0\0q{table}{:032}", 1), data.clone());
    }
    let mut requests = vec![Request::write(batch)];
    for _ in 0..3 {
        requests.drain(..).for_each(|request| _ = one.request(now, request));
        for _ in 0..50 {
            now = one.poll_timeout().unwrap().max(now);
            one.handle_timeout(now);
        }
        let retry = Retry::new(100, Duration::from_millis(1)).backoff(Duration::MAX);
        if let Some(claim) = one.with_services(now, |services| services.poll_job("q", retry)) {
            requests.extend([claim.begin(), claim.end(&AttemptEnd::Abandoned)]);
        }
        requests.extend(one.services().dead_letters("q", 1).iter().map(|letter| letter.requeue()));
    }
});
