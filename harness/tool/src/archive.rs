//! Reads tar archives as streams, with bounded memory.

use std::cell::Cell;
use std::io::{self, ErrorKind, Read};
use std::path::PathBuf;

/// How much may lie between two files. The crate `tar` keeps that in memory: long names, and other extended headers.
const HEADERS: u64 = 1 << 20;

/// Fails instead of reading beyond a position.
struct Bounded<'a, R> {
    stream: R,
    position: u64,
    end: &'a Cell<u64>,
}

impl<R: Read> Read for Bounded<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.position > self.end.get() {
            let text = format!("a file in the archive has a name or header of more than {} MiB", HEADERS >> 20);
            return Err(io::Error::new(ErrorKind::InvalidData, text));
        }
        let count = self.stream.read(buffer)?;
        self.position += count as u64;
        Ok(count)
    }
}

/// Calls `visit` for each regular file. What it has seen is reliable only if the result is `Ok`, because the checksum of
/// a compressed stream comes at its end (RFC 1952, 2.3.1).
///
/// # Errors
/// The archive cannot be read, or is damaged.
pub fn files(stream: impl Read, mut visit: impl FnMut(PathBuf, &mut dyn Read)) -> io::Result<()> {
    let end = Cell::new(HEADERS);
    let mut archive = tar::Archive::new(Bounded { stream, position: 0, end: &end });
    for entry in archive.entries()? {
        let mut entry = entry?;
        let kind = entry.header().entry_type();
        let stored = if kind.is_gnu_sparse() { entry.header().entry_size()? } else { entry.size() };
        end.set(entry.raw_file_position().saturating_add(stored).saturating_add(HEADERS));
        if kind.is_file() {
            visit(entry.path()?.into_owned(), &mut entry);
        }
    }
    io::copy(&mut archive.into_inner().stream, &mut io::sink()).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compression::Compression;

    fn archive(files: &[(&str, usize)]) -> Vec<u8> {
        let mut archive = tar::Builder::new(Vec::new());
        for &(name, size) in files {
            let mut header = tar::Header::new_gnu();
            header.set_size(size as u64);
            archive.append_data(&mut header, name, &vec![b'x'; size][..]).unwrap();
        }
        archive.into_inner().unwrap()
    }

    #[test]
    fn large_files_are_passed_over_and_endless_names_are_refused() {
        let (long, mut lengths) = ("n".repeat(4000), Vec::new());
        let note = |name: PathBuf, _: &mut dyn Read| lengths.push(name.as_os_str().len());
        files(&archive(&[("a", 3 << 20), (&long, 1)])[..], note).unwrap();
        assert_eq!(lengths, [1, 4000]);
        let error = files(&archive(&[("a", 3 << 20), (&"n".repeat(3 << 20), 1)])[..], |_, _| {}).unwrap_err();
        assert!(error.to_string().contains("name or header"), "{error}");
    }

    #[test]
    fn a_wrong_checksum_is_noticed() {
        let mut packed = Compression::Gzip.pack(&archive(&[("a", 1)])).unwrap();
        let checksum = packed.len() - 8;
        packed[checksum] ^= 1;
        assert!(files(Compression::Gzip.unpack(&packed[..]), |_, _| {}).is_err());
    }
}
