//! Typed values of a fleet, in both formats: nothing panics, and what has been saved can be loaded.
#![no_main]

/// The codec is private to its crate.
#[path = "../../harness/fleet/src"]
#[allow(dead_code, unused_imports)]
mod fleet {
    use bytes::Bytes;
    use serde::{Deserialize, Serialize};
    use std::collections::BTreeMap;
    use std::fmt;
    use totem_core::services::{NotDone, Outcome, Position, Refusal};

    mod codec;

    impl fmt::Debug for codec::CodecError {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            write!(f, "{self}")
        }
    }

    impl fmt::Debug for codec::RequestError {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            write!(f, "{self}")
        }
    }

    #[derive(Serialize, Deserialize)]
    enum Value {
        A,
        B(i128, u128, f32),
        C(BTreeMap<Option<Option<String>>, Vec<Value>>),
        D { a: Option<()> },
    }

    pub fn run(data: &[u8]) {
        _ = codec::decode::<Value>(data);
        let (Ok(value), mut saved) = (codec::decode_lossless::<Value>(data), Vec::new()) else { return };
        if codec::encode_any_format(&value, &mut saved).is_ok() {
            codec::decode_lossless::<Value>(&saved).unwrap();
        }
    }
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| fleet::run(data));
