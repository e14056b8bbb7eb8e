//! Configurations of older clusters are converted with notes, or refused with a reason.
#![no_main]

use libfuzzer_sys::fuzz_target;
use metronome_fuzz::one_damaged;
use testkit::older_stacks::SAMPLES;

fuzz_target!(|data: &[u8]| {
    let Some((&which, rest)) = data.split_first() else { return };
    let files = match SAMPLES.get(usize::from(which) % (SAMPLES.len() + 1)) {
        Some(files) => one_damaged(&files.iter().map(|(_, text)| text).collect::<Vec<_>>(), rest),
        None => vec![rest.to_vec()],
    };
    match harness_convert::convert_contents(&files.iter().map(Vec::as_slice).collect::<Vec<_>>()) {
        Ok(result) => assert!(result.contains("notes.txt")),
        Err(reason) => assert!(!reason.is_empty()),
    }
});
