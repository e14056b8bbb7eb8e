//! A damaged journal can be read and continued, and the entries that are left are written as they were read.
#![no_main]

use harness_node::journal::{Entry, Filter, Kind, Limits, Reader, Recoveries, Writer};
use libfuzzer_sys::fuzz_target;
use metronome_fuzz::{damaged, folder};

const SAMPLE: &[u8] = br#"{"number":1,"time":5,"node":"n1","kind":"node","operation":"lost","target":"n2","text":"lost"}
{"number":2,"time":6,"node":"n1","kind":"resource","severity":"error","resource":"a","operation":"start","result":{"code":1}}
{"number":3,"time":7,"node":"n1","change":{"version":"0.1.0"},"transition":{"number":1,"step":"end","tally":[1,0,0]}}
"#;

fuzz_target!(|data: &[u8]| {
    let folder = folder();
    std::fs::write(folder.path().join("events-1.jsonl"), damaged(SAMPLE, data)).expect("disk space");
    let mut writer = Writer::open(folder.path(), Limits::default()).expect("damage is no error");
    writer.write(Entry::new("n1", Kind::Engine, "goes on"));
    writer.flush();
    let entries = Reader::open(folder.path()).read(&Filter::default()).expect("damage is no error");
    assert!(entries.iter().any(|entry| entry.text == "goes on"));
    let mut recoveries = Recoveries::default();
    for entry in entries {
        recoveries.take(&entry);
        Reader::open(folder.path()).behind(entry.number).expect("the folder is there");
        assert_eq!(Entry::read(&entry.line()), Some(entry));
    }
});
