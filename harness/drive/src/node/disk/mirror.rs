//! A current copy of the configuration in the directory where Pacemaker keeps `cib.xml`, for programs that read that
//! file or put a saved one back.
//!
//! The state directory has a note with the digest of the copy. A file with another digest was put there by somebody
//! else, and becomes the node's configuration at its next start. A thread of its own writes the copy, so no change
//! waits for it.

use super::format::remove;
use crate::threads;
use cib_core::replica::store::{self, BACKUPS, FILE, SIGNATURE};
use harness_file::Replacement;
use harness_node::starting_cib::{Candidates, Choice};
use sha2::{Digest, Sha256};
use std::fs;
use std::io::{self, ErrorKind, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, fchown};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError, mpsc};
use std::thread;
use std::time::Duration;

/// A subdirectory, because a state directory of format 1 may get no new files.
pub(super) const NOTES: &str = "mirror";
/// The digest of the copy. While the copy is replaced: the old and the new one, a line each.
const NOTE: &str = "sha256";
/// The path of the directory, while the state depends on the copy there: see [`super::Disk::require_mirror`].
const REQUIRED: &str = "required";
/// The configuration that the node had before it took one from the directory.
const REPLACED: &str = "replaced.xml";
/// The least time between two copies, so that a burst of changes has the disk to itself.
const PAUSE: Duration = Duration::from_millis(100);
/// The time after which a copy that has failed is tried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// How long a node that ends waits for the last copy.
const LAST: Duration = Duration::from_secs(2);

/// Keeps the copy current.
#[derive(Debug)]
pub(super) struct Mirror {
    pub(super) folder: PathBuf,
    wake: Option<mpsc::SyncSender<()>>,
    /// Closes when the thread has ended. The lock only keeps `Disk` `Sync`.
    ended: Mutex<mpsc::Receiver<()>>,
}

impl Mirror {
    /// Takes a configuration that was put into the directory, and starts to copy. `log` gets what an administrator
    /// should know.
    pub(super) fn start(paths: Paths, is_required: bool, log: impl Fn(&str) + Send + 'static) -> io::Result<Mirror> {
        let file = paths.folder.join(FILE).display().to_string();
        let log = move |text: &str| log(&format!("{file}: {text}"));
        match paths.take() {
            Ok(true) => log("this file was restored or edited, so the node starts with it"),
            Ok(false) => {}
            Err(error) => log(&format!("{error}: the node starts with its own configuration")),
        }
        let (wake, woken) = mpsc::sync_channel(1);
        let ((running, ended), folder) = (mpsc::channel(), paths.folder.clone());
        threads::spawn("mirror", move || {
            crate::priority::ordinary();
            paths.follow(is_required, &woken, &log);
            drop(running);
        })?;
        Ok(Mirror { folder, wake: Some(wake), ended: Mutex::new(ended) })
    }

    /// The state directory has a new document and its signature.
    pub(super) fn renew(&self) {
        // If the channel is full, a copy is due already.
        let _ = self.wake.as_ref().map(|wake| wake.try_send(()));
    }
}

impl Drop for Mirror {
    fn drop(&mut self) {
        self.wake = None;
        let _ = self.ended.lock().unwrap_or_else(PoisonError::into_inner).recv_timeout(LAST);
    }
}

/// The state directory, and the directory of the copy.
pub(super) struct Paths {
    pub(super) state: PathBuf,
    pub(super) folder: PathBuf,
}

impl Paths {
    fn follow(&self, is_required: bool, woken: &mpsc::Receiver<()>, log: &dyn Fn(&str)) {
        // Only now, because the installation of a package may add the note while the node runs.
        if let Some(Err(error)) = (!is_required).then(|| forget_required(&self.state)) {
            log(&error.to_string());
        }
        let mut failed = false;
        loop {
            let copied = self.copy(log).and_then(|()| if is_required { self.note_required() } else { Ok(()) });
            if let (Err(error), false) = (&copied, failed) {
                log(&format!("{error}: this copy of the configuration is not current"));
            }
            failed = copied.is_err();
            thread::sleep(PAUSE);
            if woken.recv_timeout(if failed { RETRY_INTERVAL } else { Duration::MAX })
                == Err(mpsc::RecvTimeoutError::Disconnected)
            {
                return;
            }
        }
    }

    /// Notes that the copy is required, but only once there is one.
    fn note_required(&self) -> io::Result<()> {
        if self.is_required() || !self.folder.join(FILE).exists() {
            return Ok(());
        }
        put(&self.state.join(NOTES), REQUIRED, self.folder.as_os_str().as_bytes())
    }

    fn is_required(&self) -> bool {
        fs::read(self.state.join(NOTES).join(REQUIRED)).is_ok_and(|path| path == self.folder.as_os_str().as_bytes())
    }

    /// Whether a required copy is gone, and so are all earlier ones, to which Pacemaker would fall back [CB-12.5].
    pub(super) fn is_removed(&self) -> bool {
        let is_copy = |name: &str| name == FILE || (name.starts_with("cib-") && !name.ends_with(".sig"));
        self.is_required()
            && match fs::read_dir(&self.folder) {
                Ok(mut entries) => {
                    entries.all(|entry| entry.is_ok_and(|entry| !is_copy(&entry.file_name().to_string_lossy())))
                }
                Err(error) => error.kind() == ErrorKind::NotFound,
            }
    }

    pub(super) fn is_signed(&self) -> bool {
        self.folder.join(SIGNATURE).exists()
    }

    /// Reads what is needed to choose between the node's own file and one that was found in the directory.
    pub(super) fn candidates(&self, found: Vec<u8>) -> io::Result<Candidates> {
        let (own, note) = (content(&self.state.join(FILE))?, content(&self.state.join(NOTES).join(NOTE))?);
        let has_written = note.map(|note| String::from_utf8_lossy(&note).contains(&digest(&found)));
        Ok(Candidates { own, found, is_signed: self.is_signed(), has_written })
    }

    fn note(&self, copies: &[&[u8]]) -> io::Result<()> {
        let lines: Vec<String> = copies.iter().map(|copy| digest(copy) + "\n").collect();
        put(&self.state.join(NOTES), NOTE, lines.concat().as_bytes())
    }

    /// Makes a file that somebody has put into the directory the node's configuration. Returns whether there was one.
    fn take(&self) -> io::Result<bool> {
        let Some(found) = content(&self.folder.join(FILE))? else { return Ok(false) };
        let candidates = self.candidates(found)?;
        let Choice::Restored = candidates.choose(None) else { return Ok(false) };
        let files = candidates.files().map_err(io::Error::other)?;
        if let Some(own) = &candidates.own {
            put(&self.state.join(NOTES), REPLACED, own)?;
        }
        self.install(&candidates.found, &files).map(|()| true)
    }

    pub(super) fn install(&self, found: &[u8], files: &[store::Stored]) -> io::Result<()> {
        // A document without a signature is accepted, so a crash leaves the old or the new one.
        remove(&self.state.join(SIGNATURE))?;
        files.iter().try_for_each(|file| put(&self.state, &file.name, &file.content))?;
        self.note(&[found])
    }

    /// Copies the document and its signature. A file of somebody else is kept under another name.
    fn copy(&self, log: &dyn Fn(&str)) -> io::Result<()> {
        let candidates = self.candidates(content(&self.folder.join(FILE))?.unwrap_or_default())?;
        let Candidates { own: Some(new), found: old, has_written, .. } = &candidates else { return Ok(()) };
        let Some(signature) = content(&self.state.join(SIGNATURE))? else { return Ok(()) };
        if !old.is_empty() && candidates.must_keep_found(self.state.join(store::PEERS).exists()) {
            return Ok(());
        }
        if !old.is_empty() && old != new && *has_written != Some(true) {
            let kept = format!("kept-{}.xml", &digest(old)[..8]);
            put(&self.folder, &kept, old)?;
            log(&format!("this node did not write the file; it is kept beside it as {kept}"));
        } else if !old.is_empty() && old != new {
            // The current copy matters more, and reports what is wrong with the directory.
            let _ = self.archive();
        }
        // Both digests first: after a crash, neither file may be mistaken for a restore and replace a newer CIB.
        self.note(&[old, new])?;
        put(&self.folder, SIGNATURE, &signature)?;
        put(&self.folder, FILE, new)?;
        self.note(&[new])
    }

    /// Keeps the present copy as the next `cib-N.raw`, as Pacemaker does [CB-12.3]. pcs lists these as checkpoints.
    fn archive(&self) -> io::Result<()> {
        let last = content(&self.folder.join(store::LAST))?.unwrap_or_default();
        let number = String::from_utf8_lossy(&last).trim().parse().unwrap_or(0) % BACKUPS;
        for (from, ending) in [(FILE, "raw"), (SIGNATURE, "raw.sig")] {
            let to = self.folder.join(format!("cib-{number}.{ending}"));
            remove(&to)?;
            fs::hard_link(self.folder.join(from), to)?;
        }
        put(&self.folder, store::LAST, ((number + 1) % BACKUPS).to_string().as_bytes())
    }
}

/// Makes a state directory independent of its copy, until the next one is written.
pub(super) fn forget_required(state: &Path) -> io::Result<()> {
    let note = state.join(NOTES).join(REQUIRED);
    if !note.exists() {
        return Ok(());
    }
    remove(&note)?;
    fs::File::open(state.join(NOTES))?.sync_all()
}

fn digest(content: &[u8]) -> String {
    crate::control::to_hex(&Sha256::digest(content))
}

/// The content of a file, if there is one.
pub(super) fn content(path: &Path) -> io::Result<Option<Vec<u8>>> {
    match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        read => read.map(Some),
    }
}

/// Replaces a file at once and durably. Only the owner of its directory can read it.
pub(super) fn put(folder: &Path, name: &str, content: &[u8]) -> io::Result<()> {
    folder.parent().map_or(Ok(()), fs::create_dir_all)?;
    fs::DirBuilder::new().recursive(true).mode(0o750).create(folder)?;
    let (owner, new) = (fs::metadata(folder)?, Replacement::new(&folder.join(name), 0o600)?);
    // A node that is not root keeps the file for itself.
    let _ = fchown(new.file(), Some(owner.uid()), Some(owner.gid()));
    new.file().write_all(content)?;
    new.commit().map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;
    use cib_core::cib::empty;
    use cib_core::replica::{Label, store::first_files};

    fn paths(root: &Path) -> Paths {
        Paths { state: root.join("state"), folder: root.join("pacemaker/cib") }
    }

    /// Writes a document and its signature, as a cluster does.
    fn store(folder: &Path, text: &str) {
        first_files(text).unwrap().iter().for_each(|file| put(folder, &file.name, &file.content).unwrap());
    }

    fn document(folder: &Path) -> String {
        fs::read_to_string(folder.join(FILE)).unwrap()
    }

    #[test]
    fn a_restored_file_gets_the_label_of_the_state_directory() {
        let root = tempfile::tempdir().unwrap();
        let paths = paths(root.path());
        let file = |epoch, name| format!("{}{}", empty(None, epoch).write(), Label::named(name));
        store(&paths.state, &file(1, "ours"));
        paths.copy(&|text| panic!("{text}")).unwrap();
        fs::write(paths.folder.join(FILE), file(2, "theirs")).unwrap();
        assert!(paths.take().unwrap());
        assert_eq!(document(&paths.state), file(2, "ours"));
    }

    #[test]
    fn a_restored_file_is_taken_once_and_a_late_copy_never() {
        let root = tempfile::tempdir().unwrap();
        let (paths, [first, second]) = (paths(root.path()), [1, 2].map(|epoch| empty(None, epoch).write()));
        store(&paths.state, &first);
        paths.copy(&|text| panic!("{text}")).unwrap();
        store(&paths.state, &second);
        assert!(!paths.take().unwrap());
        paths.copy(&|text| panic!("{text}")).unwrap();
        assert_eq!(document(&paths.folder), second);

        fs::write(paths.folder.join(FILE), "<cib").unwrap();
        assert!(paths.take().is_err());
        fs::write(paths.folder.join(FILE), &first).unwrap();
        assert!(paths.take().unwrap() && !paths.take().unwrap());
        assert_eq!(document(&paths.state), first);
        assert_eq!(fs::read_to_string(paths.state.join(NOTES).join(REPLACED)).unwrap(), second);
    }

    #[test]
    fn what_an_earlier_cluster_has_left_is_kept_but_not_taken() {
        let root = tempfile::tempdir().unwrap();
        let (paths, [own, left]) = (paths(root.path()), [1, 900].map(|epoch| empty(None, epoch).write()));
        store(&paths.folder, &left);
        assert!(!paths.take().unwrap());
        store(&paths.state, &own);
        assert!(!paths.take().unwrap());
        paths.copy(&|_| ()).unwrap();
        assert_eq!(document(&paths.folder), left, "the node has not joined");
        let own = own + "<!-- cluster ours 00000000000000ab -->\n";
        store(&paths.state, &own);
        paths.copy(&|_| ()).unwrap();
        let kept = paths.folder.join(format!("kept-{}.xml", &digest(left.as_bytes())[..8]));
        assert_eq!((document(&paths.folder), fs::read_to_string(kept).unwrap()), (own, left));
    }

    #[test]
    fn a_new_machine_starts_with_a_restored_file() {
        let root = tempfile::tempdir().unwrap();
        let (paths, saved) = (paths(root.path()), empty(None, 7).write());
        put(&paths.folder, FILE, saved.as_bytes()).unwrap();
        assert!(paths.take().unwrap());
        assert_eq!(document(&paths.state), saved);
    }

    #[test]
    fn a_copy_counts_as_removed_only_if_it_was_required_and_none_is_left() {
        let root = tempfile::tempdir().unwrap();
        let paths = paths(root.path());
        paths.note_required().unwrap();
        assert!(!paths.is_removed(), "there has never been one");
        for epoch in [1, 2] {
            store(&paths.state, &empty(None, epoch).write());
            paths.copy(&|text| panic!("{text}")).unwrap();
            paths.note_required().unwrap();
        }
        for name in [FILE, "cib-0.raw"] {
            assert!(!paths.is_removed(), "{name} is left");
            fs::remove_file(paths.folder.join(name)).unwrap();
        }
        assert!(paths.is_removed());
        fs::remove_dir_all(&paths.folder).unwrap();
        assert!(paths.is_removed());
        assert!(!Paths { state: paths.state.clone(), folder: root.path().join("other") }.is_removed());
        forget_required(&paths.state).unwrap();
        assert!(!paths.is_removed());
    }

    #[test]
    fn earlier_copies_are_archived_in_rotation() {
        let root = tempfile::tempdir().unwrap();
        let paths = paths(root.path());
        put(&paths.folder, store::LAST, b"99").unwrap();
        for epoch in [1, 2, 2, 3] {
            store(&paths.state, &empty(None, epoch).write());
            paths.copy(&|text| panic!("{text}")).unwrap();
        }
        let archived = [99, 0, 1].map(|n| fs::read_to_string(paths.folder.join(format!("cib-{n}.raw"))).ok());
        assert_eq!(archived, [Some(empty(None, 1).write()), Some(empty(None, 2).write()), None]);
    }
}
