//! Writes files that belong to users.

#[cfg_attr(unix, path = "file/unix.rs")]
#[cfg_attr(not(unix), path = "file/portable.rs")]
mod sys;

use std::fs::{self, File, Metadata, OpenOptions};
use std::io::{self, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};

use harness_file::{Replacement, directory_of};
use tempfile::TempPath;

/// The most symbolic links to follow from a name to its file.
const LINKS: usize = 40;
/// How the name of a file begins while it is overwritten in place.
const TEMPORARY: &str = ".metronome-";

/// Replaces the content of a file. The old content stays until all of the new is on disk, and also after an error, and
/// no other files are left behind. Mode and owner stay the same, and links to the file stay valid. A device or a pipe
/// is written to.
///
/// # Errors
/// An I/O operation failed.
pub fn write(path: impl AsRef<Path>, content: impl AsRef<[u8]>) -> io::Result<()> {
    replace_with(path.as_ref(), Mode::Kept { new: 0o666 }, content.as_ref())
}

/// Writes a configuration, which may have passwords: only the owner can read a new file. An existing file is written in
/// place, so a program that holds it open reads the new content, as `pcs` expects of Pacemaker's tools.
///
/// # Errors
/// An I/O operation failed.
pub fn write_configuration(path: impl AsRef<Path>, content: impl AsRef<[u8]>) -> io::Result<()> {
    replace_with(path.as_ref(), Mode::InPlace { new: 0o600 }, content.as_ref())
}

/// Like [`write_configuration`], for a text without secrets: the user's umask decides who can read a new file.
///
/// # Errors
/// An I/O operation failed.
pub fn write_in_place(path: impl AsRef<Path>, content: impl AsRef<[u8]>) -> io::Result<()> {
    replace_with(path.as_ref(), Mode::InPlace { new: 0o666 }, content.as_ref())
}

/// Like [`write()`], for a web page: everybody can read a new file, whatever the umask is.
///
/// # Errors
/// An I/O operation failed.
pub fn write_page(path: impl AsRef<Path>, content: impl AsRef<[u8]>) -> io::Result<()> {
    let is_new = !path.as_ref().exists();
    replace(path.as_ref(), Mode::Kept { new: 0o644 }, |file| {
        if is_new {
            sys::set_mode(file, 0o644)?;
        }
        file.write_all(content.as_ref())
    })
}

/// Atomically replaces a file that only the owner may read, whatever its mode was before. `fill` writes the content.
///
/// # Errors
/// An I/O operation or `fill` failed.
pub fn write_private<T, E: From<io::Error>>(path: &Path, fill: impl FnOnce(&mut File) -> Result<T, E>) -> Result<T, E> {
    replace(path, Mode::Private, fill)
}

/// What stays of the old file.
#[derive(Clone, Copy)]
enum Mode {
    /// Its mode. A new file gets this mode, reduced by the user's umask.
    Kept { new: u32 },
    /// The file itself. A new one gets its mode in the same way.
    InPlace { new: u32 },
    /// Nothing: the file is only for the owner.
    Private,
}

impl Mode {
    fn after(self, old: Option<&Metadata>) -> u32 {
        match (self, old) {
            (Mode::Private, _) => 0o600,
            (Mode::Kept { .. } | Mode::InPlace { .. }, Some(old)) => sys::mode(old),
            (Mode::Kept { new } | Mode::InPlace { new }, None) => new,
        }
    }
}

fn replace_with(path: &Path, mode: Mode, content: &[u8]) -> io::Result<()> {
    replace(path, mode, |file| file.write_all(content))
}

fn replace<T, E: From<io::Error>>(
    path: &Path,
    mode: Mode,
    fill: impl FnOnce(&mut File) -> Result<T, E>,
) -> Result<T, E> {
    let mut writable = OpenOptions::new().write(true).clone();
    let old = match fs::metadata(path) {
        // Outside Linux, opening /dev/fd/N duplicates the descriptor, so the file is a stream with a shared position.
        Ok(old) if !old.is_file() || is_below(&followed(path)?, "/dev/fd") => {
            return fill(&mut writable.truncate(true).open(path)?);
        }
        Ok(old) => {
            // A user who may replace a file in its directory may still lack the right to write to it, which must count.
            writable.open(path)?;
            Some(old)
        }
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        Err(error) => return Err(error.into()),
    };
    let path = followed(path)?;
    // Names such as /dev/stdout lead to a file that is open already. It has to stay, and may have no other name.
    if old.is_some() && is_below(&path, "/proc") {
        return over(&path, Mode::Kept { new: 0 }, fill);
    }
    let fresh = if old.is_some() { 0o600 } else { mode.after(None) };
    let new = match (Replacement::new(&path, fresh), &old) {
        (Ok(new), Some(old)) if !alike(new.file(), old, mode)? => return over(&path, mode, fill),
        // The user owns the file but not its directory.
        (Err(error), Some(_)) if error.kind() == ErrorKind::PermissionDenied => return over(&path, mode, fill),
        (new, _) => new?,
    };
    let result = fill(&mut new.file().try_clone()?)?;
    new.file().sync_all()?;
    match (mode, old) {
        (Mode::InPlace { .. }, Some(_)) => in_place(&path, new, &mut || ())?,
        _ => drop(new.rename()?),
    }
    sync_name(&path);
    Ok(result)
}

/// Copies `new` into the file at `path`. Meanwhile `new` stands in for it under its name, so after a crash at any
/// moment the name leads to all of the old content or all of the new. Tests look at the name in `between`, which is
/// called between the steps.
fn in_place(path: &Path, new: Replacement, between: &mut dyn FnMut()) -> io::Result<()> {
    let (mut new, name) = new.into_parts();
    let name = TempPath::try_from_path(name)?;
    let content = content_of(&mut new)?;
    let mut file = OpenOptions::new().write(true).open(path)?;
    sys::reserve(&file, content.len() as u64)?;
    between();
    // A file that is mounted by itself, as in containers, cannot leave its name.
    let Ok(aside) = stand_in(path, name) else { return overwrite(&mut file, &content) };
    if !sys::is_same_file(&fs::symlink_metadata(&aside)?, &file.metadata()?) {
        // Another writer has taken the file aside first. Both writing into it would mix their contents.
        return Ok(());
    }
    sync_name(path);
    between();
    overwrite(&mut file, &content)?;
    between();
    aside.persist(path).map_err(|error| error.error)
}

/// Gives `new` the name `path`, and returns a temporary name of the file that had it.
fn stand_in(path: &Path, new: TempPath) -> io::Result<TempPath> {
    // The old file has no lock, so under the name of a `Replacement` it would be taken for abandoned.
    let renamed = tempfile::Builder::new().prefix(TEMPORARY).tempfile_in(directory_of(path))?.into_temp_path();
    let new = new.persist(&renamed).map(|()| renamed)?;
    if sys::exchange(&new, path) {
        return Ok(new);
    }
    // Not every file system can exchange names, see rename(2).
    let aside =
        tempfile::Builder::new().prefix(TEMPORARY).make_in(directory_of(path), |name| fs::hard_link(path, name))?;
    new.persist(path).map_err(|error| error.error)?;
    Ok(aside.into_temp_path())
}

/// Makes a renaming durable. This only matters after a power cut, so an error is ignored.
fn sync_name(path: &Path) {
    let _ = harness_file::sync_parent(path);
}

fn content_of(file: &mut File) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    io::Seek::rewind(file)?;
    file.read_to_end(&mut content)?;
    Ok(content)
}

fn overwrite(file: &mut File, content: &[u8]) -> io::Result<()> {
    file.write_all(content)?;
    file.set_len(content.len() as u64)?;
    file.sync_all()
}

/// Whether the directory that really holds a name is `top` or lies below it.
fn is_below(path: &Path, top: &str) -> bool {
    fs::canonicalize(directory_of(path)).is_ok_and(|directory| directory.starts_with(top))
}

/// Follows symbolic links to the file, or to a link in `/proc`, whose text only describes an open file.
fn followed(path: &Path) -> io::Result<PathBuf> {
    let mut path = path.to_owned();
    for _ in 0..LINKS {
        match fs::read_link(&path) {
            Ok(target) if !is_below(&path, "/proc") => path = path.parent().unwrap_or(Path::new("")).join(target),
            _ => return Ok(path),
        }
    }
    Err(sys::too_many_links())
}

/// Gives a new file the owner and mode of the old one; `false` if this user may not.
fn alike(new: &File, old: &Metadata, mode: Mode) -> io::Result<bool> {
    match sys::copy_owner(new, old) {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => return Ok(false),
        done => done?,
    }
    sys::set_mode(new, mode.after(Some(old)))?;
    Ok(true)
}

/// A file without a name. It is in memory if possible, so that passwords stay off the disk.
fn scratch() -> io::Result<File> {
    #[cfg(target_os = "linux")]
    if let Ok(memory) = rustix::fs::memfd_create("metronome", rustix::fs::MemfdFlags::CLOEXEC) {
        return Ok(memory.into());
    }
    tempfile::tempfile()
}

/// Overwrites a file that cannot be replaced. It begins only when the new content is complete and there is enough
/// space.
fn over<T, E: From<io::Error>>(path: &Path, mode: Mode, fill: impl FnOnce(&mut File) -> Result<T, E>) -> Result<T, E> {
    let mut aside = scratch()?;
    let result = fill(&mut aside)?;
    let content = content_of(&mut aside)?;
    let mut file = OpenOptions::new().write(true).open(path)?;
    let old = file.metadata()?;
    if mode.after(Some(&old)) != sys::mode(&old) {
        sys::set_mode(&file, mode.after(Some(&old)))?;
    }
    sys::reserve(&file, content.len() as u64)?;
    overwrite(&mut file, &content)?;
    Ok(result)
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;
    use std::fs::Permissions;
    use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};

    fn names(folder: &Path) -> Vec<String> {
        let mut names: Vec<_> =
            fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).unwrap().mode() & 0o7777
    }

    #[test]
    fn a_file_keeps_mode_and_link() {
        let folder = tempfile::tempdir().unwrap();
        let (file, link) = (folder.path().join("cib.xml"), folder.path().join("current"));
        fs::write(&file, "a longer text than the next one").unwrap();
        fs::set_permissions(&file, Permissions::from_mode(0o640)).unwrap();
        symlink("cib.xml", &link).unwrap();
        write(&link, "new").unwrap();
        assert_eq!((fs::read_to_string(&file).unwrap().as_str(), mode(&file)), ("new", 0o640));
        assert!(link.is_symlink());
        write_private(&file, |file| writeln!(file, "secret")).unwrap();
        assert_eq!(mode(&file), 0o600);
        assert_eq!(names(folder.path()), ["cib.xml", "current"]);
        write_configuration(folder.path().join("new"), "secret").unwrap();
        assert_eq!(mode(&folder.path().join("new")), 0o600);
    }

    #[test]
    fn a_write_that_fails_changes_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("cib.xml");
        fs::write(&file, "old").unwrap();
        let broken = write_private(&file, |file| {
            file.write_all(b"half of it")?;
            Err::<(), _>(io::Error::from(ErrorKind::StorageFull))
        });
        assert_eq!(broken.unwrap_err().kind(), ErrorKind::StorageFull);
        assert_eq!((fs::read_to_string(&file).unwrap().as_str(), names(folder.path()).len()), ("old", 1));
        assert!(write(folder.path().join("none/cib.xml"), "x").is_err());
        let looped = folder.path().join("loop");
        symlink("loop", &looped).unwrap();
        assert!(write(&looped, "x").is_err());
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_regular_file_below_dev_or_proc_survives_a_failed_write() {
        use std::os::fd::AsRawFd;

        let folder = tempfile::tempdir_in("/dev/shm").unwrap();
        let (file, link) = (folder.path().join("cib.xml"), folder.path().join("link"));
        fs::write(&file, "").unwrap();
        let mut held = File::open(&file).unwrap();
        let descriptor = PathBuf::from(format!("/dev/fd/{}", held.as_raw_fd()));
        symlink(&descriptor, &link).unwrap();
        let from_root = PathBuf::from(format!("/proc/self/root{}", file.display()));
        for name in [&file, &from_root, &descriptor, &link] {
            fs::write(&file, "the old text").unwrap();
            let broken = write_private(name, |file| {
                file.write_all(b"half")?;
                Err::<(), _>(io::Error::from(ErrorKind::StorageFull))
            });
            assert_eq!(broken.unwrap_err().kind(), ErrorKind::StorageFull);
            assert_eq!(fs::read_to_string(&file).unwrap(), "the old text", "{}", name.display());
            write_configuration(name, "new").unwrap();
            assert_eq!(content_of(&mut held).unwrap(), b"new", "{}", name.display());
        }
        fs::remove_file(&file).unwrap();
        write(&link, "nameless").unwrap();
        assert_eq!(content_of(&mut held).unwrap(), b"nameless");
        assert_eq!(names(folder.path()), ["link"]);
    }

    #[test]
    fn a_file_that_cannot_be_replaced_is_written_over() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("cib.xml");
        fs::write(&file, "a longer text than the next one").unwrap();
        over::<(), io::Error>(&file, Mode::Kept { new: 0 }, |file| file.write_all(b"new")).unwrap();
        assert_eq!(fs::read_to_string(&file).unwrap(), "new");
        assert_eq!(write("/dev/full", "x").unwrap_err().kind(), ErrorKind::StorageFull);
        write("/dev/null", "x").unwrap();
        assert!(!fs::metadata("/dev/null").unwrap().is_file());
    }

    #[test]
    fn whoever_holds_a_configuration_open_reads_each_change() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("cib.xml");
        fs::write(&file, "old").unwrap();
        let mut held = File::open(&file).unwrap();
        for text in ["a longer text", "short", ""] {
            write_configuration(&file, text).unwrap();
            assert_eq!(content_of(&mut held).unwrap(), text.as_bytes());
            assert_eq!(fs::read_to_string(&file).unwrap(), text);
        }
        assert_eq!(names(folder.path()), ["cib.xml"]);
    }

    #[test]
    fn the_name_never_leads_to_a_file_that_is_being_written() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("cib.xml");
        fs::write(&file, "old").unwrap();
        let first = fs::metadata(&file).unwrap().ino();
        let new = Replacement::new(&file, 0o600).unwrap();
        new.file().write_all(b"newer").unwrap();
        let mut seen = Vec::new();
        let mut look = || seen.push((fs::read_to_string(&file).unwrap(), fs::metadata(&file).unwrap().ino() == first));
        in_place(&file, new, &mut look).unwrap();
        look();
        let expected = [("old", true), ("newer", false), ("newer", false), ("newer", true)];
        assert_eq!(seen, expected.map(|(text, same)| (text.to_owned(), same)));
    }
}
