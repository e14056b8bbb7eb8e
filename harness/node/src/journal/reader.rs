//! Reads a journal, also while it grows.

use super::{Entry, Filter};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Seek, SeekFrom};
use std::ops::Range;
use std::path::{Path, PathBuf};

/// The longest line that can be an entry, in bytes.
const MAX_LEN: u64 = 1024 * 1024;

/// Reads a journal, and keeps its position in it.
#[derive(Clone, Debug)]
pub struct Reader {
    folder: PathBuf,
    /// The number in the name of the file that is being read, and the offset there.
    place: Option<(u64, u64)>,
    /// Entries with this number or a lower one need not be read.
    behind: Option<u64>,
    /// Entries outside this period are skipped, too.
    times: Range<i64>,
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
    /// Begins to read the journal in this directory.
    pub fn open(folder: &Path) -> Reader {
        Reader { folder: folder.to_owned(), place: None, behind: None, times: i64::MIN..i64::MAX }
    }

    /// All entries since the last call that the filter selects. Lines that are not entries or not yet complete are not
    /// an error.
    ///
    /// # Errors
    /// The directory or a file in it cannot be read.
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
    /// The directory cannot be read.
    pub fn behind(mut self, number: u64) -> io::Result<Reader> {
        let begins = files(&self.folder)?
            .into_iter()
            .map(|(first, _)| first)
            .take_while(|&first| first <= number.saturating_add(1));
        self.place = begins.last().map(|first| (first, 0));
        self.behind = Some(number).filter(|&number| number > 0);
        Ok(self)
    }

    /// Skips the entries outside of a filter's period, without the work of reading them.
    #[must_use]
    pub fn within(self, filter: &Filter) -> Reader {
        Reader { times: filter.from.unwrap_or(i64::MIN)..filter.to.unwrap_or(i64::MAX), ..self }
    }

    /// Whether the beginning of a line shows that it need not be read.
    fn skips(&self, line: &[u8]) -> bool {
        let Some((number, rest)) = field::<u64>(line, b"{\"number\":") else { return false };
        self.behind.is_some_and(|behind| number <= behind)
            || field(rest, b"\"time\":").is_some_and(|(time, _)| !self.times.contains(&time))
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
                // It was the oldest file, and was deleted to free space.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                file => file?,
            };
            let (end, goes_on) = read_lines(file, begin, |line| self.skips(line), &mut take)?;
            self.place = Some((number, end));
            if !goes_on {
                break;
            }
        }
        Ok(())
    }
}

/// The number after this field name at the beginning of a text, and what follows its comma.
fn field<'t, N: std::str::FromStr>(text: &'t [u8], name: &[u8]) -> Option<(N, &'t [u8])> {
    let mut parts = text.strip_prefix(name)?.splitn(2, |&byte| byte == b',');
    Some((std::str::from_utf8(parts.next()?).ok()?.parse().ok()?, parts.next()?))
}

/// Reads the entries from an offset on. Returns the offset after the last line, and whether `take` wants more.
fn read_lines(
    mut file: File,
    mut offset: u64,
    skips: impl Fn(&[u8]) -> bool,
    take: &mut impl FnMut(Entry) -> bool,
) -> io::Result<(u64, bool)> {
    file.seek(SeekFrom::Start(offset))?;
    let mut file = BufReader::new(file);
    let mut line = Vec::new();
    loop {
        line.clear();
        let length = io::Read::take(&mut file, MAX_LEN).read_until(b'\n', &mut line)?;
        let whole = line.ends_with(b"\n");
        if length == 0 || (!whole && (length as u64) < MAX_LEN) {
            return Ok((offset, true));
        }
        offset += length as u64;
        if skips(&line) {
            continue;
        }
        if let Some(entry) = std::str::from_utf8(&line).ok().and_then(Entry::read)
            && !take(entry)
        {
            return Ok((offset, false));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::journal::Kind;

    #[test]
    fn a_period_is_found_though_the_clock_was_set_back() {
        let folder = tempfile::tempdir().unwrap();
        let line = |(number, time)| Entry { number, time, ..Entry::new("n1", Kind::Engine, "") }.line();
        fs::write(folder.path().join("events-1.jsonl"), (1..).zip([5, 20, 30, 9, 10]).map(line).collect::<String>())
            .unwrap();
        let mut reader = Reader::open(folder.path()).within(&Filter::default().since(10).until(30));
        let numbers: Vec<u64> = reader.read(&Filter::default()).unwrap().iter().map(|entry| entry.number).collect();
        assert_eq!(numbers, [2, 5]);
    }
}
