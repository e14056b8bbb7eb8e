//! Reads and writes the files of errands, with their rights.

use crate::control::errand::{Content, File, LARGEST_FILE};
use nix::unistd::{Group, User};
use std::fs::{self, OpenOptions, Permissions};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

/// The path with something added to its name.
pub(super) fn beside(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(ending);
    name.into()
}

fn named(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

impl File {
    /// Reads an ordinary file of at most [`LARGEST_FILE`] bytes.
    ///
    /// # Errors
    /// It is something else, or the system refuses. The text names the path.
    pub fn read(path: &Path) -> io::Result<File> {
        let read = || {
            let found = fs::metadata(path)?;
            if !found.is_file() {
                return Err(io::Error::other("not an ordinary file"));
            }
            let mut content = Vec::new();
            if fs::File::open(path)?.take(LARGEST_FILE + 1).read_to_end(&mut content)? as u64 > LARGEST_FILE {
                let text = format!("the ring carries files of at most {} MiB", LARGEST_FILE >> 20);
                return Err(io::Error::new(ErrorKind::FileTooLarge, text));
            }
            let (uid, gid) = (found.uid(), found.gid());
            let user = User::from_uid(uid.into()).ok().flatten().map_or_else(|| uid.to_string(), |user| user.name);
            let group = Group::from_gid(gid.into()).ok().flatten().map_or_else(|| gid.to_string(), |group| group.name);
            let closed = |folder: &Path| fs::metadata(folder).is_ok_and(|found| found.mode() & 0o001 == 0);
            let enclosed = fs::canonicalize(path)?.ancestors().skip(1).any(closed);
            Ok(File { enclosed, content: Content(content), mode: found.mode() & 0o777, user, group })
        };
        read().map_err(|error| named(path, &error))
    }

    /// Whether not every user of its machine may read it.
    pub fn is_private(&self) -> bool {
        self.mode & 0o004 == 0 || self.enclosed
    }

    /// The same rights with another content.
    pub(super) fn with(&self, content: Content) -> File {
        File { content, ..self.clone() }
    }

    /// Puts it at `path` as a whole or not at all, and makes missing folders. A symbolic link there is replaced: whoever made it must not choose what root writes to.
    pub(super) fn write(&self, path: &Path) -> io::Result<()> {
        let new = beside(path, ".metronome-new");
        let write = || {
            if fs::metadata(path).is_ok_and(|found| !found.is_file()) {
                return Err(io::Error::other("not an ordinary file"));
            }
            let (user, group) = self.owner()?;
            let folder = path.parent().filter(|_| path.is_absolute()).ok_or(ErrorKind::InvalidInput)?;
            fs::DirBuilder::new().recursive(true).mode(if self.enclosed { 0o700 } else { 0o755 }).create(folder)?;
            // It may be left from a crash.
            let _ = fs::remove_file(&new);
            let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&new)?;
            file.write_all(&self.content.0)?;
            fchown(&file, Some(user), Some(group))?;
            file.set_permissions(Permissions::from_mode(self.mode & 0o777))?;
            file.sync_all()?;
            fs::rename(&new, path)?;
            fs::File::open(folder)?.sync_all()
        };
        write().inspect_err(|_| drop(fs::remove_file(&new))).map_err(|error| named(path, &error))
    }

    /// The numbers that owner and group have on this machine.
    fn owner(&self) -> io::Result<(u32, u32)> {
        let number = |found: Option<u32>, what: &str, name: &str| {
            found.or_else(|| name.parse().ok()).ok_or_else(|| io::Error::other(format!("there is no {what} {name}")))
        };
        let user = User::from_name(&self.user).ok().flatten().map(|user| user.uid.as_raw());
        let group = Group::from_name(&self.group).ok().flatten().map(|group| group.gid.as_raw());
        Ok((number(user, "user", &self.user)?, number(group, "group", &self.group)?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_arrives_with_its_rights_and_follows_no_link() {
        let folder = tempfile::tempdir().unwrap();
        let [from, to, link] = ["a", "new/b", "link"].map(|name| folder.path().join(name));
        fs::write(&from, b"\xff\0").unwrap();
        fs::set_permissions(&from, Permissions::from_mode(0o400)).unwrap();
        let file = File::read(&from).unwrap();
        assert!(file.is_private());
        file.write(&to).unwrap();
        std::os::unix::fs::symlink(&to, &link).unwrap();
        file.with(Content(Vec::new())).write(&link).unwrap();
        assert_eq!(File::read(&to).unwrap(), file);
        assert!(file.write(to.parent().unwrap()).is_err() && File::read(folder.path()).is_err());
    }
}
