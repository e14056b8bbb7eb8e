//! Corrupt supervisor notices, which anyone can send to a cluster without a key, and corrupt records of active
//! resources: nothing panics.
#![no_main]

use harness_drive::supervisor::Record;
use harness_node::{Node, NodeConfig, Stored};
use libfuzzer_sys::fuzz_target;
use metronome_fuzz::{damaged, folder};
use std::time::Duration;

const CONF: &str = "totem {\n version: 2\n transport: udpu\n}\n\
    nodelist {\n node {\n ring0_addr: 10.0.0.1\n name: ash\n nodeid: 1\n }\n}\n";
const NOTICES: &[u8] = &[3, 0, 1, 0, 0, 3, 7, 1, 1, 1, 2, 42, 43, 3, 7, 2, 0, 1, 0];
const RECORD: &str = r#"{"format":1,"boot":"BOOT","process":9,"watchdog":["d",{"secs":5,"nanos":0}],"incomplete":false}
{"Active":["db",{"agent":{"standard":"Ocf","provider":"p","type_name":"A"},"parameters":{"a":"b"},"promoted":true}]}
{"Inactive":"db"}
"#;

fuzz_target!(|data: &[u8]| {
    let config = NodeConfig::new("ash", &["10.0.0.1".parse().unwrap()], CONF, Duration::ZERO).unwrap();
    let (_, mut services) = Node::new(config, Stored::default(), Duration::ZERO).unwrap().into_parts();
    let notices = damaged(NOTICES, data);
    let mut rest = &notices[..];
    while let Ok((notice, after)) = postcard::take_from_bytes(rest) {
        services.handle_notice(Duration::ZERO, notice);
        rest = after;
    }
    services.handle_timeout(Duration::from_secs(6));

    let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    let folder = folder();
    let record = damaged(RECORD.replace("BOOT", boot.trim()).as_bytes(), data);
    std::fs::write(folder.path().join("s.active"), record).unwrap();
    Record::read(&folder.path().join("s"), true);
});
