//! State files, commit records, backups and messages of a fleet member: nothing panics, and a member that accepts a
//! modified file has all acknowledged data.
#![no_main]

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use std::time::Duration;
use totem_core::member::{self, Member};
use totem_core::ring::Guarantee;
use totem_core::services::{Batch, Config, RawEnsemble, Identity, Request, Restored, Services};
use totem_core::wire::NodeId;

const NODE: NodeId = NodeId(1);

fn run(one: &mut RawEnsemble, now: &mut Duration) {
    for _ in 0..50 {
        *now = one.poll_timeout().unwrap().max(*now);
        one.handle_timeout(*now);
    }
}

/// A valid file, partly overwritten with these bytes.
fn overwritten(file: &[u8], at: u8, bytes: &[u8]) -> Bytes {
    let at = file.len() * usize::from(at) / 255;
    [&file[..at], bytes, file.get(at + bytes.len()..).unwrap_or_default()].concat().into()
}

fuzz_target!(|data: &[u8]| {
    let Some((&at, bytes)) = data.split_first() else { return };
    let (mut config, mut now) = (Config::new([NODE]).in_memory(), Duration::ZERO);
    config.check_interval = Some(Duration::from_secs(1));
    let ring = member::Config::for_nodes(&[NODE]).without_quorum();
    let member = Member::new(ring, member::Identity::new(NODE, 1), now).unwrap();
    let mut one = RawEnsemble::new(member, config.clone(), Identity::new(NODE, 1), now).unwrap();
    one.request(now, Request::write(Batch::new().put("key", "value")));
    run(&mut one, &mut now);

    let backup: Bytes = one.services().backup().unwrap().flatten().collect();
    let changed = overwritten(&backup, at, bytes);
    assert_eq!(Restored::new(&changed, &config, |_| true).is_ok(), changed == backup);

    let files = Restored::new(&backup, &config, |_| true).unwrap();
    let commit = files.commit.encode(0);
    for commit in [None, Some(overwritten(&commit, at, bytes)), Some(commit.into())] {
        let identity = Identity::new(NODE, 2).with_stored(overwritten(&files.state, at, bytes));
        if let Ok(services) = Services::new(config.clone(), identity.with_commit(commit.map(|bytes| (bytes, 0))), now) {
            let is_accepted = services.health().defect.is_none() && services.position() != Default::default();
            assert!(!is_accepted || services.get(b"key").unwrap().value == "value");
        }
    }

    // As an extension [SV-17.3]: a piece with the serial 0 and one part.
    let sized = |bytes: &[u8]| [&(bytes.len() as u32).to_le_bytes(), bytes].concat();
    let piece = [&[2][..], &[0; 16], &[1, 0, 0, 0, 4], &sized(bytes), &[0]].concat();
    let (message, connection) = ([&[1][..], &sized(&piece)].concat(), one.services().connection().unwrap());
    let _ = one.with_member(now, |member| member.multicast(connection, message.into(), Guarantee::Safe));
    run(&mut one, &mut now);
});
