//! Adds entries to a journal. Only a thread of its own waits for the disk.

use super::{Entry, Kind, Severity, reader};
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
#[cfg(unix)]
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::thread;
use std::time::Duration;

/// The maximum number of entries that wait while the disk is full or hangs.
const MAX_QUEUED: usize = 16 * 1024;
/// The maximum number of entries that are written at a time.
const MAX_BATCH: usize = 1024;
/// How long to wait before a failed write is tried again. Tests wait less.
const RETRY_INTERVAL: Duration = Duration::from_millis(if cfg!(test) { 200 } else { 5000 });
/// How long a flush waits.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a node that ends waits for its last entries.
const EXIT_TIMEOUT: Duration = Duration::from_secs(1);
/// How many bytes at the end of a file are read to find its last entry.
const TAIL: u64 = 256 * 1024;

/// The size of a journal. The oldest file is deleted when a new one is begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Limits {
    /// The size in bytes at which another file is begun.
    pub file_bytes: u64,
    /// The number of files, including the one that is being written.
    pub files: usize,
}

impl Default for Limits {
    /// 16 files of 4 MiB, enough for about 200,000 entries.
    fn default() -> Self {
        Limits { file_bytes: 4 * 1024 * 1024, files: 16 }
    }
}

impl Limits {
    /// Other limits.
    pub fn new(file_bytes: u64, files: usize) -> Limits {
        Limits { file_bytes, files }
    }
}

enum Message {
    Entry(Box<Entry>),
    /// The sender is dropped when everything before it is written.
    Flush(mpsc::Sender<()>),
}

/// Adds entries to a journal without waiting for the disk. While writes fail, for instance because it is full, up to
/// 16,384 entries wait in memory. Further ones are lost, and the journal later says how many.
#[derive(Debug)]
pub struct Writer {
    messages: SyncSender<Message>,
    next: u64,
    lost: u64,
    over: Arc<AtomicBool>,
}

impl Writer {
    /// Continues the journal in a directory. If there is none, it is made, and on Unix only its owner can read it.
    /// On a disk that is full or fails, it is made later.
    ///
    /// # Errors
    /// The directory cannot be made or read for another reason, or the thread cannot be made.
    pub fn open(folder: &Path, limits: Limits) -> io::Result<Writer> {
        let next = match make(folder).and_then(|()| last_number(folder)) {
            Err(error) if is_disk_error(&error) => 1,
            last => last?.saturating_add(1),
        };
        let (messages, waiting) = mpsc::sync_channel(MAX_QUEUED);
        let over = Arc::new(AtomicBool::new(false));
        let mut store = Store { folder: folder.to_owned(), limits, open: None };
        let ended = over.clone();
        thread::Builder::new().name("journal".to_owned()).spawn(move || store.serve(&waiting, &ended))?;
        Ok(Writer { messages, next, lost: 0, over })
    }

    /// Adds an entry and gives it its number.
    pub fn write(&mut self, entry: Entry) {
        if self.lost > 0 {
            let text =
                format!("{} events before this one are missing, because they could not be written to disk", self.lost);
            let gap =
                Entry { severity: Severity::Warning, text, kind: Kind::Engine, transcript: None, ..entry.clone() };
            let gap = Entry { resource: None, operation: None, result: None, transition: None, change: None, ..gap };
            if self.send(gap) {
                self.lost = 0;
            }
        }
        if !self.send(entry) {
            self.lost += 1;
        }
    }

    fn send(&mut self, entry: Entry) -> bool {
        let sent = self.messages.try_send(Message::Entry(Box::new(Entry { number: self.next, ..entry }))).is_ok();
        self.next = self.next.saturating_add(1);
        sent
    }

    /// Waits until all entries are written, for five seconds at most.
    pub fn flush(&self) {
        self.flush_within(FLUSH_TIMEOUT);
    }

    fn flush_within(&self, timeout: Duration) {
        let (done, all) = mpsc::channel();
        if self.messages.try_send(Message::Flush(done)).is_ok() {
            // The other end is dropped when everything is written.
            let _ = all.recv_timeout(timeout);
        }
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        // A disk that hangs must not keep a node from ending.
        self.flush_within(EXIT_TIMEOUT);
        self.over.store(true, Ordering::Relaxed);
    }
}

fn make(folder: &Path) -> io::Result<()> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    builder.mode(0o700);
    builder.recursive(true).create(folder)
}

/// Whether a disk is full, cannot be written to, or fails: `EIO` has no kind of its own.
fn is_disk_error(error: &io::Error) -> bool {
    const EIO: i32 = 5;
    let full =
        matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::ReadOnlyFilesystem);
    full || (cfg!(unix) && error.raw_os_error() == Some(EIO))
}

/// The number of the last entry; 0 if there is none.
fn last_number(folder: &Path) -> io::Result<u64> {
    let mut last = 0;
    for (number, path) in reader::files(folder)?.into_iter().rev() {
        let mut file = File::open(path)?;
        let length = file.metadata()?.len();
        file.seek(SeekFrom::Start(length.saturating_sub(TAIL)))?;
        let mut tail = Vec::new();
        file.read_to_end(&mut tail)?;
        let tail = String::from_utf8_lossy(&tail);
        last = tail
            .lines()
            .filter_map(Entry::read)
            .map(|entry| entry.number)
            .max()
            .unwrap_or(0)
            .max(number.saturating_sub(1));
        if last > 0 {
            break;
        }
    }
    Ok(last)
}

struct Open {
    file: File,
    path: PathBuf,
    length: u64,
}

/// Lines that are written together.
#[derive(Default)]
struct Batch {
    messages: usize,
    lines: String,
    /// The number of the first line.
    number: u64,
    /// Threads that wait until it is written.
    waiters: Vec<mpsc::Sender<()>>,
}

impl Batch {
    fn take(&mut self, message: Message) {
        self.messages += 1;
        match message {
            Message::Entry(entry) => {
                if self.lines.is_empty() {
                    self.number = entry.number;
                }
                self.lines.push_str(&entry.line());
            }
            Message::Flush(done) => self.waiters.push(done),
        }
    }
}

/// The thread's side.
struct Store {
    folder: PathBuf,
    limits: Limits,
    open: Option<Open>,
}

impl Store {
    fn serve(&mut self, messages: &Receiver<Message>, over: &AtomicBool) {
        let mut failing = false;
        while let Ok(first) = messages.recv() {
            let mut batch = Batch::default();
            batch.take(first);
            while batch.messages < MAX_BATCH
                && let Ok(message) = messages.try_recv()
            {
                batch.take(message);
            }
            while let Err(error) = self.append(&batch.lines, batch.number) {
                if !std::mem::replace(&mut failing, true) {
                    let (folder, error) = (self.folder.display(), error.to_string());
                    let error = error.split(" (os error").next().unwrap_or_default();
                    // Only the node's loop can write to its log, and it does not wait for this thread.
                    eprintln!("node: {folder}: {error}: the journal stays in memory until it can be written");
                }
                if over.load(Ordering::Relaxed) {
                    return;
                }
                thread::sleep(RETRY_INTERVAL);
            }
            if std::mem::take(&mut failing) {
                eprintln!("node: {}: the journal can be written again", self.folder.display());
            }
        }
    }

    /// Appends lines durably. `number` is that of the first one.
    fn append(&mut self, lines: &str, number: u64) -> io::Result<()> {
        if lines.is_empty() {
            return Ok(());
        }
        // An administrator may have moved the directory away.
        let mut open = match self.open.take().filter(|open| open.path.exists()) {
            Some(open) => open,
            None => self.last()?,
        };
        if open.length >= self.limits.file_bytes {
            open = self.begin(number)?;
            self.delete_oldest()?;
        }
        // Removes what an earlier attempt has written in part.
        let done = open.file.set_len(open.length).and_then(|()| {
            open.file.seek(SeekFrom::Start(open.length))?;
            open.file.write_all(lines.as_bytes())?;
            open.file.sync_data()
        });
        if done.is_ok() {
            open.length += lines.len() as u64;
        }
        self.open = Some(open);
        done
    }

    /// Opens the newest file, or makes the first one.
    fn last(&self) -> io::Result<Open> {
        make(&self.folder)?;
        let Some((_, path)) = reader::files(&self.folder)?.pop() else { return self.begin(1) };
        let mut file = OpenOptions::new().read(true).write(true).open(&path)?;
        let length = whole_lines(&mut file)?;
        Ok(Open { file, path, length })
    }

    fn begin(&self, number: u64) -> io::Result<Open> {
        let path = self.folder.join(format!("events-{number}.jsonl"));
        let mut options = OpenOptions::new();
        #[cfg(unix)]
        options.mode(0o600);
        let file = options.write(true).create(true).truncate(true).open(&path)?;
        Ok(Open { file, path, length: 0 })
    }

    fn delete_oldest(&self) -> io::Result<()> {
        let files = reader::files(&self.folder)?;
        let surplus = files.len().saturating_sub(self.limits.files.max(1));
        files.into_iter().take(surplus).try_for_each(|(_, path)| fs::remove_file(path))
    }
}

/// The length up to the last line end, since a power cut may have left an incomplete line.
fn whole_lines(file: &mut File) -> io::Result<u64> {
    let length = file.metadata()?.len();
    let begin = length.saturating_sub(TAIL);
    file.seek(SeekFrom::Start(begin))?;
    let mut tail = Vec::new();
    file.read_to_end(&mut tail)?;
    Ok(tail.iter().rposition(|&byte| byte == b'\n').map_or(begin, |at| begin + at as u64 + 1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::journal::{Filter, Reader};

    fn texts(folder: &Path) -> Vec<String> {
        Reader::open(folder).read(&Filter::default()).unwrap().into_iter().map(|entry| entry.text).collect()
    }

    fn entry(number: usize) -> Entry {
        Entry::new("n1", Kind::Engine, &format!("event {number}"))
    }

    #[test]
    fn the_oldest_entries_are_deleted() {
        let folder = tempfile::tempdir().unwrap();
        let mut writer = Writer::open(folder.path(), Limits::new(500, 3)).unwrap();
        for number in 1..=40 {
            writer.write(entry(number));
            writer.flush();
        }
        let left = texts(folder.path());
        assert_eq!(left.last().unwrap(), "event 40");
        assert!((4..20).contains(&left.len()), "{left:?}");
        assert_eq!(reader::files(folder.path()).unwrap().len(), 3);
    }

    #[test]
    fn numbers_go_on_and_half_a_line_is_written_over() {
        let folder = tempfile::tempdir().unwrap();
        let mut writer = Writer::open(folder.path(), Limits::default()).unwrap();
        writer.write(entry(1));
        drop(writer);
        let (_, path) = reader::files(folder.path()).unwrap().pop().unwrap();
        OpenOptions::new().append(true).open(path).unwrap().write_all(b"{\"number\":2,\"ti").unwrap();
        let mut reader = Reader::open(folder.path());
        assert_eq!(reader.read(&Filter::default()).unwrap().len(), 1);
        let mut writer = Writer::open(folder.path(), Limits::default()).unwrap();
        writer.write(entry(2));
        drop(writer);
        let more = reader.read(&Filter::default()).unwrap();
        assert_eq!(more.iter().map(|entry| (entry.number, entry.text.as_str())).collect::<Vec<_>>(), [(2, "event 2")]);
    }

    /// A file in place of the directory makes all writes fail, like a full disk.
    #[test]
    fn failed_writes_are_retried() {
        let folder = tempfile::tempdir().unwrap();
        let journal = folder.path().join("journal");
        let mut writer = Writer::open(&journal, Limits::default()).unwrap();
        fs::remove_dir(&journal).unwrap();
        fs::write(&journal, "").unwrap();
        writer.write(entry(1));
        thread::sleep(Duration::from_millis(100));
        fs::remove_file(&journal).unwrap();
        writer.write(entry(2));
        for _ in 0..200 {
            if journal.is_dir() && texts(&journal).len() == 2 {
                return;
            }
            thread::sleep(Duration::from_millis(50));
        }
        panic!("not written");
    }
}
