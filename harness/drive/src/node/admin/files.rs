//! Reads and writes the files of admin RPC, with their permissions.

use super::access;
use crate::os::files::with_path;
use harness_file::Replacement;
use harness_node::admin::{Access, File, MAX_FILE_SIZE, Permissions};
use rustix::fs::{Mode, OFlags};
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

pub(super) fn permissions(file: &File) -> io::Result<&Permissions> {
    let missing = || io::Error::new(ErrorKind::InvalidData, "the file has no valid owner and permissions");
    file.permissions().ok_or_else(missing)
}

/// Reads an ordinary file of at most [`MAX_FILE_SIZE`] bytes, with its permissions, for admin RPC.
///
/// # Errors
/// It is something else, or the system refuses. The text names the path.
pub fn read_file(path: &Path) -> io::Result<File> {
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
        Ok(File::new(content.into(), Permissions { mode, user, group, enclosed, acl, folders: folders_around(path)? }))
    };
    read().map_err(|error| with_path(path, &error))
}

/// Whether some users of its machine may not read the file. One without permissions counts as private.
pub fn is_private_file(file: &File) -> bool {
    file.permissions().is_none_or(|it| it.mode & 0o004 == 0 || it.enclosed)
}

/// The same permissions for the owner alone.
pub(super) fn for_owner(original: &Permissions) -> Permissions {
    Permissions { mode: original.mode & 0o700, acl: Vec::new(), ..original.clone() }
}

/// Writes a file of another machine, and makes missing directories. Returns a remark if it had to get fewer
/// permissions.
pub(super) fn install(path: &Path, file: &File) -> io::Result<Option<String>> {
    let original = permissions(file)?;
    let exposed = make_folders(path, original).and_then(|()| is_exposed_at(path, original));
    if !exposed.map_err(|error| with_path(path, &error))? {
        return write(path, &file.content.bytes, original).map(|()| None);
    }
    let remark =
        format!("only {} may read the copy: its directories are open to more users than the original's", original.user);
    write(path, &file.content.bytes, &for_owner(original)).map(|()| Some(remark))
}

/// Makes the missing directories around `path` with the permissions that they have around the original.
fn make_folders(path: &Path, original: &Permissions) -> io::Result<()> {
    let folders = folder_of(path)?.ancestors().zip(&original.folders);
    let missing: Vec<_> = folders.take_while(|(path, _)| !path.exists()).collect();
    for (path, access) in missing.into_iter().rev() {
        fs::DirBuilder::new().mode(0o700).create(path)?;
        let made = rustix::fs::open(path, OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC, Mode::empty())?;
        access::apply(access, &made.into()).inspect_err(|_| drop(fs::remove_dir(path)))?;
    }
    Ok(())
}

/// Whether a directory keeps users from the original who could read it at `path`.
fn is_exposed_at(path: &Path, original: &Permissions) -> io::Result<bool> {
    if !original.enclosed || (original.mode & 0o044 == 0 && original.acl.is_empty()) {
        return Ok(false);
    }
    let real = fs::canonicalize(folder_of(path)?)?;
    let here = real.ancestors().map(access::read).collect::<io::Result<Vec<_>>>()?;
    let is_matched = |there: &Access| here.iter().any(|folder| folder.is_as_closed_as(there));
    let all_matched = original.folders.iter().filter(|there| there.is_closed()).all(is_matched);
    Ok(!all_matched || !here.iter().any(Access::is_closed))
}

/// Puts a file at `path` as a whole or not at all. A symbolic link there is replaced: whoever made it must not choose
/// what root writes to.
pub(super) fn write(path: &Path, content: &[u8], permissions: &Permissions) -> io::Result<()> {
    let write = || {
        if fs::metadata(path).is_ok_and(|found| !found.is_file()) {
            return Err(io::Error::other("not a regular file"));
        }
        folder_of(path)?;
        let new = Replacement::new(path, 0o600)?;
        new.file().write_all(content)?;
        let Permissions { mode, user, group, acl, .. } = permissions.clone();
        access::apply(&Access { mode: mode & 0o777, user, group, acl }, new.file())?;
        new.commit().map(drop)
    };
    write().map_err(|error| with_path(path, &error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn a_file_arrives_with_its_rights_and_follows_no_link() {
        let folder = tempfile::tempdir().unwrap();
        let [from, to, link] = ["a", "new/b", "link"].map(|name| folder.path().join(name));
        fs::write(&from, b"\xff\0").unwrap();
        fs::set_permissions(&from, fs::Permissions::from_mode(0o400)).unwrap();
        let file = read_file(&from).unwrap();
        assert!(is_private_file(&file));
        install(&to, &file).unwrap();
        std::os::unix::fs::symlink(&to, &link).unwrap();
        let original = permissions(&file).unwrap();
        write(&link, b"", original).unwrap();
        let copy = read_file(&to).unwrap();
        assert_eq!(copy.content, file.content);
        assert_eq!(Permissions { folders: original.folders.clone(), ..permissions(&copy).unwrap().clone() }, *original);
        assert!(write(to.parent().unwrap(), b"", original).is_err() && read_file(folder.path()).is_err());
    }

    #[test]
    fn a_folder_protects_the_copy_as_it_does_the_original() {
        // Other users must be able to reach it, and `TMPDIR` may be private.
        let root = tempfile::tempdir_in("/tmp").unwrap();
        let (folder, path) = (root.path().join("keys"), root.path().join("keys/key"));
        let set_mode = |path: &Path, mode| fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
        let modes = || [&folder, &path].map(|path| access::read(path).unwrap().mode);
        fs::create_dir(&folder).unwrap();
        fs::write(&path, "x").unwrap();
        set_mode(root.path(), 0o755);
        set_mode(&folder, 0o710);
        set_mode(&path, 0o644);
        let file = read_file(&path).unwrap();
        fs::remove_dir_all(&folder).unwrap();
        assert_eq!((install(&path, &file).unwrap(), modes()), (None, [0o710, 0o644]));
        set_mode(&folder, 0o755);
        assert_eq!((install(&path, &file).unwrap().is_some(), modes()), (true, [0o755, 0o600]));
    }
}
