//! A damaged archive is refused, or yields no more bytes than it has.
#![no_main]

use libfuzzer_sys::fuzz_target;
use metronome_fuzz::damaged;
use std::io;

/// The checksum is at these bytes of a header, and counts as blanks (POSIX's description of pax).
const CHECKSUM: std::ops::Range<usize> = 148..156;

fuzz_target!(|data: &[u8]| {
    let mut sample = tar::Builder::new(Vec::new());
    for name in ["report/cib.xml".to_owned(), "long/".repeat(40) + "corosync.conf"] {
        let mut header = tar::Header::new_gnu();
        header.set_size(6);
        sample.append_data(&mut header, name, &b"<cib/>"[..]).unwrap();
    }
    let mut archive = damaged(&sample.into_inner().unwrap(), data);
    // With right checksums, the damage gets further.
    for header in archive.chunks_exact_mut(512).filter(|block| block[257..].starts_with(b"ustar")) {
        header[CHECKSUM].fill(b' ');
        let sum: u32 = header.iter().copied().map(u32::from).sum();
        header[CHECKSUM].copy_from_slice(format!("{sum:07o}\0").as_bytes());
    }
    let mut read = 0;
    _ = harness_tool::archive::files(&archive[..], |_, file| read += io::copy(file, &mut io::sink()).unwrap_or(0));
    assert!(read <= archive.len() as u64);
});
