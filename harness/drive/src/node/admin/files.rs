//! Reads and writes the files of admin RPC, with their permissions.

use super::access;
use crate::control::errand::Content;
use crate::os::files::with_path;
use harness_file::Replacement;
use harness_node::admin::{Access, AclEntry, MAX_FILE_SIZE};
use rustix::fs::{Mode, OFlags};
use serde::{Deserialize, Serialize};
use std::fs;
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

/// The permissions of the directories around a file, the innermost first.
fn folders_around(path: &Path) -> io::Result<Vec<Access>> {
    std::path::absolute(path)?.ancestors().skip(1).map(access::read).collect()
}

fn folder_of(path: &Path) -> io::Result<&Path> {
    Ok(path.parent().filter(|_| path.is_absolute()).ok_or(ErrorKind::InvalidInput)?)
}

/// A file with its permissions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct File {
    /// The content.
    pub content: Content,
    /// The permission bits. With an ACL, those that are safe without it: release 0.3.0 takes only these.
    pub mode: u32,
    /// The owner: the name, or the number if there is none.
    pub user: String,
    /// The group: the name, or the number if there is none.
    pub group: String,
    /// Whether a directory around it is closed to other users. Then so is one that has to be made for it.
    pub enclosed: bool,
    /// Its access ACL; empty if it has only a mode.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) acl: Vec<AclEntry>,
    /// The directories around it, the innermost first. Release 0.3.0 sends none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) folders: Vec<Access>,
}

impl File {
    /// Reads an ordinary file of at most [`MAX_FILE_SIZE`] bytes.
    ///
    /// # Errors
    /// It is something else, or the system refuses. The text names the path.
    pub fn read(path: &Path) -> io::Result<File> {
        let read = || {
            let found = fs::metadata(path)?;
            if !found.is_file() {
                return Err(io::Error::other("not a regular file"));
            }
            let mut content = Vec::new();
            if fs::File::open(path)?.take(MAX_FILE_SIZE + 1).read_to_end(&mut content)? as u64 > MAX_FILE_SIZE {
                let text = format!("the ring carries files of at most {} MiB", MAX_FILE_SIZE >> 20);
                return Err(io::Error::new(ErrorKind::FileTooLarge, text));
            }
            let Access { mode, user, group, acl } = access::read(path)?;
            let enclosed = folders_around(&fs::canonicalize(path)?)?.iter().any(Access::is_closed);
            Ok(File { enclosed, content: Content(content), mode, user, group, acl, folders: folders_around(path)? })
        };
        read().map_err(|error| with_path(path, &error))
    }

    /// Whether some users of its machine may not read the file.
    pub fn is_private(&self) -> bool {
        self.mode & 0o004 == 0 || self.enclosed
    }

    /// Whether the file has an ACL besides its mode.
    pub fn has_acl(&self) -> bool {
        !self.acl.is_empty()
    }

    /// The same file for its owner alone.
    pub(super) fn for_owner(self) -> File {
        File { mode: self.mode & 0o700, acl: Vec::new(), ..self }
    }

    /// Writes a file of another machine, and makes missing directories. Returns a remark if it had to get fewer
    /// permissions.
    pub(super) fn install(self, path: &Path) -> io::Result<Option<String>> {
        let exposed = self.make_folders(path).and_then(|()| self.is_exposed_at(path));
        if !exposed.map_err(|error| with_path(path, &error))? {
            return self.write(path).map(|()| None);
        }
        let remark =
            format!("only {} may read the copy: its directories are open to more users than the original's", self.user);
        self.for_owner().write(path).map(|()| Some(remark))
    }

    /// Makes the missing directories around `path` with the permissions that they have around the original.
    fn make_folders(&self, path: &Path) -> io::Result<()> {
        let folder = folder_of(path)?;
        let missing: Vec<_> = folder.ancestors().zip(&self.folders).take_while(|(path, _)| !path.exists()).collect();
        for (path, access) in missing.into_iter().rev() {
            fs::DirBuilder::new().mode(0o700).create(path)?;
            let made = rustix::fs::open(path, OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC, Mode::empty())?;
            access::apply(access, &made.into()).inspect_err(|_| drop(fs::remove_dir(path)))?;
        }
        // Release 0.3.0 does not describe the directories.
        fs::DirBuilder::new().recursive(true).mode(if self.enclosed { 0o700 } else { 0o755 }).create(folder)
    }

    /// Whether a directory keeps users from the original who could read it at `path`.
    fn is_exposed_at(&self, path: &Path) -> io::Result<bool> {
        if !self.enclosed || (self.mode & 0o044 == 0 && !self.has_acl()) {
            return Ok(false);
        }
        let real = fs::canonicalize(folder_of(path)?)?;
        let here = real.ancestors().map(access::read).collect::<io::Result<Vec<_>>>()?;
        let is_matched = |there: &Access| here.iter().any(|folder| folder.is_as_closed_as(there));
        let all_matched = self.folders.iter().filter(|there| there.is_closed()).all(is_matched);
        Ok(!all_matched || !here.iter().any(Access::is_closed))
    }

    /// Puts it at `path` as a whole or not at all. A symbolic link there is replaced: whoever made it must not choose
    /// what root writes to.
    pub(super) fn write(&self, path: &Path) -> io::Result<()> {
        let write = || {
            if fs::metadata(path).is_ok_and(|found| !found.is_file()) {
                return Err(io::Error::other("not a regular file"));
            }
            folder_of(path)?;
            let new = Replacement::new(path, 0o600)?;
            new.file().write_all(&self.content.0)?;
            let (user, group, acl) = (self.user.clone(), self.group.clone(), self.acl.clone());
            access::apply(&Access { mode: self.mode & 0o777, user, group, acl }, new.file())?;
            new.commit().map(drop)
        };
        write().map_err(|error| with_path(path, &error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::Permissions;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn a_file_arrives_with_its_rights_and_follows_no_link() {
        let folder = tempfile::tempdir().unwrap();
        let [from, to, link] = ["a", "new/b", "link"].map(|name| folder.path().join(name));
        fs::write(&from, b"\xff\0").unwrap();
        fs::set_permissions(&from, Permissions::from_mode(0o400)).unwrap();
        let file = File::read(&from).unwrap();
        assert!(file.is_private());
        file.clone().install(&to).unwrap();
        std::os::unix::fs::symlink(&to, &link).unwrap();
        File { content: Content(Vec::new()), ..file.clone() }.write(&link).unwrap();
        assert_eq!(File { folders: file.folders.clone(), ..File::read(&to).unwrap() }, file);
        assert!(file.write(to.parent().unwrap()).is_err() && File::read(folder.path()).is_err());
    }

    #[test]
    fn a_folder_protects_the_copy_as_it_does_the_original() {
        // Other users must be able to reach it, and `TMPDIR` may be private.
        let root = tempfile::tempdir_in("/tmp").unwrap();
        let (folder, path) = (root.path().join("keys"), root.path().join("keys/key"));
        let set_mode = |path: &Path, mode| fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
        let modes = || [&folder, &path].map(|path| access::read(path).unwrap().mode);
        fs::create_dir(&folder).unwrap();
        fs::write(&path, "x").unwrap();
        set_mode(root.path(), 0o755);
        set_mode(&folder, 0o710);
        set_mode(&path, 0o644);
        let file = File::read(&path).unwrap();
        fs::remove_dir_all(&folder).unwrap();
        assert_eq!((file.clone().install(&path).unwrap(), modes()), (None, [0o710, 0o644]));
        set_mode(&folder, 0o755);
        assert_eq!((file.install(&path).unwrap().is_some(), modes()), (true, [0o755, 0o600]));
    }
}
