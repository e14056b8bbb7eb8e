//! Arbitrary messages for an ownership record: nothing panics.
#![no_main]

use harness_ownership::{Limit, Name, Operation, Outcome, Record, Task, View};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    let me = Name::from("a");
    let mut record = Record::new(me.clone(), 0);
    record.handle_view(View { members: [me.clone()].into(), ..View::default() });
    let operation = Operation { call: 1, machine: me.clone(), resource: me.clone(), task: Task::Start, guests: vec![] };
    record.request(operation.clone(), Some(Limit::ONE));
    let mut rest = data;
    while let Ok((message, after)) = postcard::take_from_bytes(rest) {
        record.handle_message(&me, message);
        rest = after;
    }
    record.handle_result(&operation, Outcome::Stopped);
});
