//! Typed values of a fleet, in both formats: nothing panics, and what has been saved can be loaded.
#![no_main]

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Serialize, Deserialize)]
enum Value {
    A,
    B(i128, u128, f32),
    C(BTreeMap<Option<Option<String>>, Vec<Value>>),
    D { a: Option<()> },
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| totem_core::services::typed::fuzz_codec::<Value>(data).unwrap());
