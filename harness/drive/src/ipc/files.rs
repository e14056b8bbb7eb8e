//! The two files of a ring in shared memory, used so that nothing a client does to them can end this process [CI-4.1,
//! CI-15].
//!
//! The client owns the files, and can shorten them at any time. A process that then touches its mapping gets `SIGBUS`
//! (mmap(2)). So no byte of a mapping is touched here. Bytes are copied with `pread` and `pwrite`, and the kernel
//! changes the words that both sides use at once: `FUTEX_WAKE_OP` does that atomically, and fails with `EFAULT` where
//! there is no page (futex(2)). The mapping only gives these words an address.

use rustix::fs::{FallocateFlags, fallocate};
use rustix::io::Errno;
use rustix::thread::futex::{self, Flags, WakeOp, WakeOpCmp};
use std::ffi::OsString;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use totem_core::ipc::MAX_MESSAGE;
use vm_memory::{FileOffset, MmapRegion, VolatileMemory};

/// The largest number that one operation of the kernel adds. It has 12 bits with a sign.
pub(super) const STEP: u32 = 2047;
/// Bytes of a header; that of the ring for requests has [`Word::Flow`] in addition.
pub(super) const HEADER: usize = 8248;

/// The words of a header that change, by their offsets.
#[derive(Clone, Copy, Debug)]
pub(super) enum Word {
    Written = 0,
    Read = 4,
    Semaphore = 8208,
    Flow = 8240,
}

impl Word {
    /// Clients wait only on the semaphore. For the other words the kernel need not find out which page of which file
    /// they are in.
    fn flags(self) -> Flags {
        if matches!(self, Word::Semaphore) { Flags::empty() } else { Flags::PRIVATE }
    }
}

/// The user and the group of a client.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Owner {
    pub(crate) uid: u32,
    pub(crate) gid: u32,
}

pub(super) struct Files {
    header: Arc<File>,
    mapping: MmapRegion,
    data: File,
    /// Words of four bytes in the data file. Positions count them.
    pub(super) words: u32,
}

impl Files {
    /// Makes `<stem>-header` of `size` bytes, and `<stem>-data`.
    pub(super) fn create(stem: &Path, size: usize, owner: Owner) -> io::Result<Files> {
        let length = (MAX_MESSAGE + 13).next_multiple_of(rustix::param::page_size());
        let words = (length / 4) as u32;
        let [header, data] =
            ["-header", "-data"].map(|ending| PathBuf::from(OsString::from_iter([stem.as_os_str(), ending.as_ref()])));
        let fields: [(u64, &[u8]); 5] = [
            (8, &words.to_ne_bytes()),
            (12, header.as_os_str().as_bytes()),
            (4108, data.as_os_str().as_bytes()),
            // The number of users, and that the semaphore is for several processes.
            (8204, &1u32.to_ne_bytes()),
            (8216, &0x80u32.to_ne_bytes()),
        ];
        let file = Arc::new(create(&header, size, owner)?);
        fields.into_iter().try_for_each(|(at, field)| file.write_all_at(field, at))?;
        let mapping = MmapRegion::from_file(FileOffset::from_arc(file.clone(), 0), size).map_err(io::Error::other)?;
        Ok(Files { header: file, mapping, data: create(&data, length, owner)?, words })
    }

    /// Where the bytes of `position` are in the data file, and how many of `count` come before its end.
    fn span(&self, position: u32, count: usize) -> (u64, usize) {
        let position = position % self.words;
        (u64::from(position) * 4, count.min((self.words - position) as usize * 4))
    }

    pub(super) fn read(&self, position: u32, bytes: &mut [u8]) -> io::Result<()> {
        let (at, count) = self.span(position, bytes.len());
        let (first, wrapped) = bytes.split_at_mut(count);
        self.data.read_exact_at(first, at)?;
        self.data.read_exact_at(wrapped, 0)
    }

    pub(super) fn write(&self, position: u32, bytes: &[u8]) -> io::Result<()> {
        let (at, count) = self.span(position, bytes.len());
        self.data.write_all_at(&bytes[..count], at)?;
        self.data.write_all_at(&bytes[count..], 0)
    }

    fn address(&self, word: Word) -> io::Result<&AtomicU32> {
        self.mapping.get_atomic_ref(word as usize).map_err(io::Error::other)
    }

    /// The value of a word; `None` if the client has just changed it.
    pub(super) fn load(&self, word: Word) -> io::Result<Option<u32>> {
        let mut bytes = [0; 4];
        self.header.read_exact_at(&mut bytes, word as u64)?;
        // The copy may have some bytes of an old value and some of a new one. This call moves nobody, and only compares
        // the whole word.
        let (value, address) = (u32::from_ne_bytes(bytes), self.address(word)?);
        match futex::cmp_requeue(address, word.flags(), 0, 0, address, value) {
            Ok(_) => Ok(Some(value)),
            Err(Errno::AGAIN) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Changes a word. If it is the semaphore, that wakes all who wait on it.
    fn change(&self, word: Word, operation: WakeOp, argument: u32) -> io::Result<()> {
        let (address, argument) = (self.address(word)?, (argument & 0xfff) as u16);
        futex::wake_op(address, word.flags(), i32::MAX as u32, 0, address, operation, WakeOpCmp::Lt, argument, 0)?;
        Ok(())
    }

    /// Sets a word to a value of up to [`STEP`].
    pub(super) fn set(&self, word: Word, value: u32) -> io::Result<()> {
        self.change(word, WakeOp::Set, value)
    }

    /// Adds up to [`STEP`] to a word, or takes as much from it.
    pub(super) fn add(&self, word: Word, count: i32) -> io::Result<()> {
        self.change(word, WakeOp::Add, count as u32)
    }

    /// Moves a position `count` words on, and returns the new one. That may take several steps, each of which ends
    /// between the two: a client that looks meanwhile sees less space than there is, and never more.
    pub(super) fn advance(&self, word: Word, position: u32, count: u32) -> io::Result<u32> {
        let goal = (position + count) % self.words;
        let mut left = count;
        if goal < position {
            self.set(word, 0)?;
            left = goal;
        }
        while left > STEP {
            self.change(word, WakeOp::AddShift, left.ilog2())?;
            left -= 1 << left.ilog2();
        }
        self.add(word, left as i32)?;
        Ok(goal)
    }
}

/// Makes a file with all its pages, so that a full file system refuses the connection, and does not end the client
/// later.
fn create(path: &Path, size: usize, owner: Owner) -> io::Result<File> {
    let file = OpenOptions::new().read(true).write(true).create_new(true).mode(0o600).open(path)?;
    fallocate(&file, FallocateFlags::empty(), 0, size as u64)?;
    fchown(&file, Some(owner.uid), Some(owner.gid))?;
    Ok(file)
}
