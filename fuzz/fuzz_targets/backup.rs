//! A damaged backup is restored with the configuration that was saved, or not at all.
#![no_main]

use harness_drive::node::{backup::save, restore::restore};
use libfuzzer_sys::fuzz_target;
use metronome_fuzz::{damaged, folder, state_directory};

fuzz_target!(|data: &[u8]| {
    // Damage from before the backup has the right checksums, and so gets further.
    let (before, after) = match data {
        [when, rest @ ..] if when % 2 == 0 => (rest, &[][..]),
        _ => (&[][..], data),
    };
    let (old, new, mut archive) = (state_directory(before), folder(), Vec::new());
    if save(old.path(), "n1", &mut archive).is_err() {
        return;
    }
    let restored = restore(new.path(), &damaged(&archive, after)[..]).is_ok();
    let [old, new] = [old, new].map(|folder| std::fs::read(folder.path().join("cib.xml")).ok());
    assert_eq!(new, old.filter(|_| restored));
});
