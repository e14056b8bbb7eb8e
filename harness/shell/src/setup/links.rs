//! Gives a program that no package has installed the usual command names, such as `crm`.

use crate::cluster::tools::TOOLS;
use std::io::{self, ErrorKind};
use std::path::Path;

/// Where the links are made.
pub(super) const FOLDER: &str = "/usr/local/sbin";
/// Where other programs have their names.
const SYSTEM: [&str; 5] = ["/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];

/// Links each name that no other program has. Returns whether any was missing.
pub(super) fn make(program: &Path) -> io::Result<bool> {
    make_in(Path::new(FOLDER), &SYSTEM.map(Path::new), program)
}

fn make_in(folder: &Path, others: &[&Path], program: &Path) -> io::Result<bool> {
    std::fs::create_dir_all(folder)?;
    let mut has_made = false;
    for name in TOOLS.iter().chain(&["metronome"]).filter(|name| !others.iter().any(|it| it.join(name).exists())) {
        match std::os::unix::fs::symlink(program, folder.join(name)) {
            Ok(()) => has_made = true,
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            Err(error) => return Err(error),
        }
    }
    Ok(has_made)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn names_of_other_programs_are_left_alone() {
        let [folder, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let (folder, other, program) = (folder.path(), other.path(), Path::new("/root/.cargo/bin/metronome"));
        fs::write(folder.join("cibadmin"), "theirs").unwrap();
        fs::write(other.join("crm_mon"), "theirs").unwrap();
        assert_eq!([(); 2].map(|()| make_in(folder, &[other], program).unwrap()), [true, false]);
        assert_eq!(fs::read_link(folder.join("crm")).unwrap(), program);
        assert!(!folder.join("cibadmin").is_symlink() && !folder.join("crm_mon").is_symlink());
    }
}
