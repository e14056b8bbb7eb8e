//! Finds the file of this program, also after a package upgrade has replaced it.

use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

/// A path by which other processes can start this program: the installed release, which may be newer than this one.
/// If none is installed any more, the path is valid while this process runs.
///
/// # Errors
/// `/proc` cannot be read.
pub fn path() -> io::Result<PathBuf> {
    let called = PathBuf::from(std::env::args_os().next().unwrap_or_default());
    let running = || format!("/proc/{}/exe", std::process::id()).into();
    Ok(installed(&called, &std::env::current_exe()?).unwrap_or_else(running))
}

/// `running` is the target of `/proc/self/exe`. It follows a file that is moved aside, and has " (deleted)" appended
/// once the file is replaced (proc(5)). So the path by which the program was `called` comes first.
fn installed(called: &Path, running: &Path) -> Option<PathBuf> {
    let called = Some(called).filter(|path| path.is_absolute() && path.ends_with("metronome"));
    let replaced = running.as_os_str().as_bytes().strip_suffix(b" (deleted)").map(OsStr::from_bytes).map(Path::new);
    [called, Some(running), replaced].into_iter().flatten().find(|path| path.is_file()).map(Path::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replaced_program_is_found_at_its_old_path() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name| folder.path().join(name);
        for name in ["metronome", "metronome.old", "crm"] {
            std::fs::write(at(name), "").unwrap();
        }
        let expected = Some(at("metronome"));
        assert_eq!(installed(Path::new("metronome"), &at("metronome (deleted)")), expected);
        assert_eq!(installed(&at("metronome"), &at("metronome.old")), expected);
        assert_eq!(installed(&at("crm"), &at("metronome")), expected, "that name would start another command");
        assert_eq!(installed(&at("gone/metronome"), &at("gone/metronome (deleted)")), None);
    }
}
