//! Records a real directory at every storage call, and lists what a kill or a power loss there can leave of it.
//!
//! A kill keeps everything. After a power loss, each name independently leads to any file that it has had since the
//! last sync of the directory, and each file has its synced content, its latest one, or an incomplete write.

use harness_file::faults::{Call, observe};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::rc::Rc;
use std::{fs, io};
use tempfile::TempDir;

/// The files of a directory, with their inode numbers and contents.
pub(super) type Image = BTreeMap<OsString, (u64, Vec<u8>)>;

/// A state directory, and a hard link to every file that it has had, since the store detects copies.
pub(super) struct Volume(TempDir);

impl Volume {
    pub(super) fn new() -> Rc<Self> {
        // Syncs are free in memory.
        Rc::new(Self(tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap()))
    }

    pub(super) fn directory(&self) -> PathBuf {
        self.0.path().join("state")
    }

    fn link(&self, inode: u64) -> PathBuf {
        self.0.path().join(inode.to_string())
    }

    pub(super) fn image(&self) -> Image {
        let read = |entry: fs::DirEntry| {
            let inode = entry.metadata().unwrap().ino();
            if !self.link(inode).exists() {
                fs::hard_link(entry.path(), self.link(inode)).unwrap();
            }
            (entry.file_name(), (inode, fs::read(entry.path()).unwrap()))
        };
        fs::read_dir(self.directory()).into_iter().flatten().map(Result::unwrap).map(read).collect()
    }

    pub(super) fn load(&self, image: &Image) {
        let _ = fs::remove_dir_all(self.directory());
        for (name, (inode, content)) in image {
            fs::create_dir_all(self.directory()).unwrap();
            fs::write(self.link(*inode), content).unwrap();
            fs::hard_link(self.link(*inode), self.directory().join(name)).unwrap();
        }
    }
}

pub(super) struct Recording {
    volume: Rc<Volume>,
    /// The directory's own name is durable.
    exists: bool,
    /// The directory at its last sync, and at each call since.
    versions: Vec<Image>,
    synced: BTreeMap<u64, Vec<u8>>,
    acknowledged: usize,
    pub(super) calls: usize,
    /// What a crash can leave, with the last step that was acknowledged by then.
    pub(super) crashes: BTreeMap<Image, usize>,
}

impl Recording {
    /// Runs `work`, which reports each step that it acknowledges. The call with the number `failing` returns an error.
    pub(super) fn of(volume: &Rc<Volume>, failing: Option<usize>, work: impl FnOnce(&dyn Fn(usize))) -> Self {
        let start = volume.image();
        let recording = Rc::new(RefCell::new(Self {
            volume: volume.clone(),
            exists: !start.is_empty(),
            synced: start.values().cloned().collect(),
            versions: vec![start],
            acknowledged: 0,
            calls: 0,
            crashes: BTreeMap::new(),
        }));
        let shared = recording.clone();
        let acknowledge = |step| {
            recording.borrow_mut().acknowledged = step;
            recording.borrow_mut().crash();
        };
        observe(move |call| shared.borrow_mut().before(call, failing), || work(&acknowledge));
        recording.borrow_mut().crash();
        Rc::into_inner(recording).unwrap().into_inner()
    }

    fn before(&mut self, call: Call<'_>, failing: Option<usize>) -> io::Result<()> {
        self.crash();
        self.calls += 1;
        if failing == Some(self.calls) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let Call::Sync(file) = call else { return Ok(()) };
        let synced = file.metadata()?;
        let is = |other: fs::Metadata| (other.dev(), other.ino()) == (synced.dev(), synced.ino());
        if synced.is_file() {
            self.synced.insert(synced.ino(), fs::read(self.volume.link(synced.ino()))?);
        } else if is(self.volume.directory().metadata()?) {
            self.versions = vec![self.volume.image()];
        }
        self.exists |= is(self.volume.0.path().metadata()?);
        Ok(())
    }

    fn crash(&mut self) {
        self.versions.push(self.volume.image());
        let mut images = vec![Image::new()];
        for name in self.versions.iter().flat_map(Image::keys).collect::<BTreeSet<_>>() {
            let choices = self.versions.iter().flat_map(|version| match version.get(name) {
                Some(&(inode, _)) => self.contents(inode).into_iter().map(|content| Some((inode, content))).collect(),
                None => vec![None],
            });
            let with = |choice: Option<_>| {
                let entry = choice.map(|file| (name.clone(), file));
                images.iter().map(move |image| image.clone().into_iter().chain(entry.clone()).collect())
            };
            images = choices.collect::<BTreeSet<_>>().into_iter().flat_map(with).collect();
        }
        images.retain(|image| self.renames_are_atomic(image));
        images.extend((!self.exists).then(Image::new));
        self.crashes.extend(images.into_iter().map(|image| (image, self.acknowledged)));
    }

    /// A renamed file never has both of its names, and keeps one of them if the old one was durable.
    fn renames_are_atomic(&self, image: &Image) -> bool {
        let inode = |image: &Image, name: &OsString| image.get(name).map(|file| file.0);
        self.versions.iter().flatten().all(|(name, (file, _))| {
            let staged = harness_file::staged_path(name.as_ref()).into_os_string();
            let [old, new] = [&staged, name].map(|name| inode(image, name) == Some(*file));
            old != new || (!old && inode(&self.versions[0], &staged) != Some(*file))
        })
    }

    fn contents(&self, inode: u64) -> Vec<Vec<u8>> {
        let synced = self.synced.get(&inode).cloned().unwrap_or_default();
        let latest = fs::read(self.volume.link(inode)).unwrap();
        // A file was truncated, or it was overwritten and fits into a sector.
        let Some(tail) = latest.strip_prefix(&synced[..]) else { return vec![synced, latest] };
        [&[], &tail[..tail.len() / 2], &vec![0; tail.len()], tail].map(|tail| [&synced, tail].concat()).into()
    }
}
