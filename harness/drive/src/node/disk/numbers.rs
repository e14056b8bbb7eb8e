//! Files with one number each, which a node can write on a full disk.
//!
//! A node may enter a new ring only when its number is durable, so a full disk must not keep it from writing that.
//! Therefore each of these files has a second one in the directory `spare`. A new number is written over the old
//! content of that one, in the block that it has already, and then the two change their names at once. After a crash at
//! any moment the file has the old number or the new one.

use super::{INCARNATION_FILE, format, write_over};
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

/// The directory of the second files. Nodes of all releases ignore directories.
const SPARE: &str = "spare";
/// The names of the files.
pub(super) const NUMBERS: [&str; 5] = ["ringid", "ev_tracking", INCARNATION_FILE, LEASES[0], LEASES[1]];
/// The leases of the watchdogs are no number, but fit into one block for about seventy nodes.
pub(super) const LEASES: [&str; 2] = ["ringid.leases", "ringid.watchdogs"];

/// Where a new number is written, if `name` is that of such a file.
pub(super) fn place(directory: &Path, name: &str) -> Option<PathBuf> {
    let number = name.strip_suffix(".new").filter(|number| NUMBERS.contains(number))?;
    Some(directory.join(SPARE).join(number))
}

/// Writes a new number, without making it durable.
pub(super) fn write(spare: &Path, content: &str) -> io::Result<()> {
    match (write_over(spare, content), spare.parent()) {
        (Err(error), Some(folder)) if error.kind() == ErrorKind::NotFound => {
            fs::DirBuilder::new().mode(0o700).create(folder)?;
            write_over(spare, content)
        }
        (written, _) => written,
    }
}

/// Puts a new number, which is durable, in the place of the old one.
pub(super) fn replace(spare: &Path, file: &Path) -> io::Result<()> {
    match format::exchange(spare, file) {
        Ok(true) => return Ok(()),
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => fs::rename(spare, file)?,
    }
    // The next number gets its disk block while there is some. If there is none, it may come later.
    let _ = fs::read_to_string(file).and_then(|text| write(spare, &text)).and_then(|()| File::open(spare)?.sync_all());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::MetadataExt;

    #[test]
    fn a_new_number_needs_no_new_file() {
        let folder = tempfile::tempdir().unwrap();
        let (file, spare) = (folder.path().join("ringid"), place(folder.path(), "ringid.new").unwrap());
        let files = || [&file, &spare].map(|path| fs::metadata(path).unwrap().ino());
        let set = |number: &str| {
            write(&spare, number).unwrap();
            replace(&spare, &file).unwrap();
            assert_eq!(fs::read_to_string(&file).unwrap(), number);
        };
        set("1000\n");
        let [one, other] = files();
        set("7\n");
        assert_eq!(files(), [other, one]);
        assert_eq!(place(folder.path(), "cib.new"), None);
    }
}
