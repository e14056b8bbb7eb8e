//! Reads a journal, also while it grows.

use super::{Entry, Filter};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Seek, SeekFrom};
use std::path::{Path, PathBuf};

/// The longest line that can be an entry, in bytes.
const LONGEST: u64 = 1024 * 1024;

/// Reads a journal, and keeps its place there.
#[derive(Clone, Debug)]
pub struct Reader {
    folder: PathBuf,
    /// The number in the name of the file that is being read, and the offset there.
    place: Option<(u64, u64)>,
    /// Entries with this number or a lower one need not be read.
    behind: Option<u64>,
}

/// The files of a journal with the numbers in their names, the oldest first.
pub(super) fn files(folder: &Path) -> io::Result<Vec<(u64, PathBuf)>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        let number = path
            .file_name()
            .and_then(|name| name.to_str())
            .and_then(|name| name.strip_prefix("events-")?.strip_suffix(".jsonl")?.parse().ok());
        files.extend(number.map(|number| (number, path)));
    }
    files.sort();
    Ok(files)
}

impl Reader {
    /// Begins to read the journal in this folder.
    pub fn open(folder: &Path) -> Reader {
        Reader { folder: folder.to_owned(), place: None, behind: None }
    }

    /// All entries since the last call that the filter selects. Lines that are no entries or not yet complete are no error.
    ///
    /// # Errors
    /// The folder or a file in it cannot be read.
    pub fn read(&mut self, filter: &Filter) -> io::Result<Vec<Entry>> {
        let mut entries = Vec::new();
        self.each(|entry| {
            if filter.admits(&entry) {
                entries.push(entry);
            }
            true
        })?;
        Ok(entries)
    }

    /// Skips the entries up to this number, without the work of reading them.
    ///
    /// # Errors
    /// The folder cannot be read.
    pub fn behind(mut self, number: u64) -> io::Result<Reader> {
        let begins = files(&self.folder)?
            .into_iter()
            .map(|(first, _)| first)
            .take_while(|&first| first <= number.saturating_add(1));
        self.place = begins.last().map(|first| (first, 0));
        self.behind = Some(number).filter(|&number| number > 0);
        Ok(self)
    }

    /// Gives the entries one by one to `take`, until it returns false. The last one counts as read.
    ///
    /// # Errors
    /// As [`read`](Reader::read).
    pub fn each(&mut self, mut take: impl FnMut(Entry) -> bool) -> io::Result<()> {
        for (number, path) in files(&self.folder)? {
            let begin = match self.place {
                Some((at, _)) if number < at => continue,
                Some((at, offset)) if number == at => offset,
                _ => 0,
            };
            let file = match File::open(&path) {
                // It was the oldest file, and was deleted to make room.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                file => file?,
            };
            let (end, goes_on) = read_lines(file, begin, self.behind, &mut take)?;
            self.place = Some((number, end));
            if !goes_on {
                break;
            }
        }
        Ok(())
    }
}

/// The number with which a line begins.
fn number_of(line: &[u8]) -> Option<u64> {
    let digits = line.strip_prefix(b"{\"number\":")?.split(|&byte| byte == b',').next()?;
    std::str::from_utf8(digits).ok()?.parse().ok()
}

/// Reads the entries from an offset on. Returns the offset after the last line, and whether `take` wants more.
fn read_lines(
    mut file: File,
    mut offset: u64,
    behind: Option<u64>,
    take: &mut impl FnMut(Entry) -> bool,
) -> io::Result<(u64, bool)> {
    file.seek(SeekFrom::Start(offset))?;
    let mut file = BufReader::new(file);
    let mut line = Vec::new();
    loop {
        line.clear();
        let length = io::Read::take(&mut file, LONGEST).read_until(b'\n', &mut line)?;
        let whole = line.ends_with(b"\n");
        if length == 0 || (!whole && (length as u64) < LONGEST) {
            return Ok((offset, true));
        }
        offset += length as u64;
        if behind.is_some_and(|behind| number_of(&line).is_some_and(|number| number <= behind)) {
            continue;
        }
        if let Some(entry) = std::str::from_utf8(&line).ok().and_then(Entry::read)
            && !take(entry)
        {
            return Ok((offset, false));
        }
    }
}
