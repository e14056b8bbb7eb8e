//! The shared disk: one thread writes this node's slot and reads all slots. If the disk hangs, the device's votes stop,
//! but not the ring.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use totem_core::quorum::{DeviceInput, SLOT_BYTES, Slot};

use super::{Reporter, WorkerEvent};

/// The thread that owns the disk.
pub(super) struct Worker {
    slots: SyncSender<Slot>,
}

impl Worker {
    /// Opens the disk. `positions` are this node's position in the node list, and the number of nodes.
    pub(super) fn start(path: String, positions: (usize, usize), reporter: Reporter) -> io::Result<Worker> {
        let disk = open(&path).map_err(|e| io::Error::new(e.kind(), format!("{path}: {e}")))?;
        let (slots, received) = sync_channel(1);
        crate::threads::spawn("quorum disk", move || serve(&disk, positions, &received, &reporter))?;
        Ok(Worker { slots })
    }

    /// Tells the thread to write this node's slot and read all slots. While it is busy, the request is dropped, and the
    /// others count that as silence.
    pub(super) fn write(&self, slot: Slot) {
        let _ = self.slots.try_send(slot);
    }
}

/// Opens the disk without this machine's cache, since other machines read and write it, too.
fn open(path: &str) -> io::Result<File> {
    // What a write to a missing device leaves behind. No other node sees it, so each would get the disk's vote.
    let real = std::fs::canonicalize(path)?;
    if real.is_file() && real.starts_with("/dev") && !real.starts_with("/dev/shm") {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "this is a regular file, not a shared device"));
    }
    let direct = nix::libc::O_SYNC | nix::libc::O_DIRECT;
    let mut options = OpenOptions::new();
    options.read(true).write(true);
    // Some file systems cannot bypass the cache. All nodes are on one machine then.
    options.clone().custom_flags(direct).open(path).or_else(|_| options.custom_flags(nix::libc::O_SYNC).open(path))
}

/// A block of memory with the alignment that direct access needs.
struct Block {
    memory: Vec<u8>,
    at: usize,
}

impl Block {
    fn new() -> Block {
        let memory = vec![0; 2 * SLOT_BYTES];
        let at = memory.as_ptr().align_offset(SLOT_BYTES).min(SLOT_BYTES);
        Block { memory, at }
    }

    fn bytes(&mut self) -> &mut [u8; SLOT_BYTES] {
        let bytes = &mut self.memory[self.at..self.at + SLOT_BYTES];
        bytes.try_into().expect("a block has the length of a slot")
    }
}

fn serve(disk: &File, (own, all): (usize, usize), slots: &Receiver<Slot>, reporter: &Reporter) {
    let mut block = Block::new();
    let place = |position: usize| (position * SLOT_BYTES) as u64;
    for slot in slots {
        block.bytes().copy_from_slice(&slot.encode());
        if disk.write_all_at(block.bytes(), place(own)).is_err() {
            // The others see that this slot does not change. So this node must not vote either, and gets no result.
            continue;
        }
        let mut seen = Vec::new();
        let mut whole = true;
        for position in 0..all {
            match disk.read_exact_at(block.bytes(), place(position)) {
                Ok(()) => seen.extend(Slot::decode(block.bytes())),
                // No node has written this far yet.
                Err(e) if e.kind() == io::ErrorKind::UnexpectedEof => {}
                Err(_) => whole = false,
            }
        }
        if whole {
            reporter.report(WorkerEvent::Device(DeviceInput::Slots(seen)));
        }
    }
}
