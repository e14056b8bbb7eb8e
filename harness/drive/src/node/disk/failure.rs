//! Disk failures: which errors mean that, and what an administrator can do about each.

use rustix::fs::statvfs;
use rustix::io::Errno;
use std::io;
use std::path::Path;

/// Whether an error means that the disk is full or fails. Others, such as missing permissions, are mistakes in the
/// configuration.
pub(crate) fn is_disk_failure(error: &io::Error) -> bool {
    let disk_failure = [Errno::NOSPC, Errno::DQUOT, Errno::ROFS, Errno::IO, Errno::NXIO, Errno::STALE];
    Errno::from_io_error(error).is_some_and(|errno| disk_failure.contains(&errno))
}

/// Why nothing can be written to a directory, and what to do.
pub(crate) fn describe(directory: &Path, error: &io::Error) -> String {
    let said = error.to_string();
    let said = said.split(" (os error").next().unwrap_or_default();
    // The directory itself may not have been made.
    let place = directory.ancestors().find(|place| place.exists()).unwrap_or(directory);
    let full_of_files = || statvfs(place).is_ok_and(|found| found.f_files > 0 && found.f_favail == 0);
    let advice = match Errno::from_io_error(error) {
        Some(Errno::NOSPC) if full_of_files() => "it has no inodes left (df -i), so delete files that are not needed",
        Some(Errno::NOSPC) => "delete files that are not needed, or enlarge the file system",
        Some(Errno::DQUOT) => "delete files that are not needed, or raise the quota",
        Some(Errno::ROFS) => "the kernel may have found errors (dmesg), so check the disk, then mount it writable",
        Some(Errno::IO | Errno::NXIO) => "the disk fails (dmesg), so replace it",
        Some(Errno::STALE) => "mount it again",
        _ => "fix this, and the node retries automatically",
    };
    format!("{}: {said}: {advice}", directory.display())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_of_the_disk_come_with_advice() {
        let error = |errno: Errno| io::Error::from(errno);
        let told = describe(Path::new("/nowhere"), &error(Errno::NOSPC));
        assert_eq!(
            told,
            "/nowhere: No space left on device: delete files that are not needed, or enlarge the file system"
        );
        assert!(is_disk_failure(&error(Errno::ROFS)) && !is_disk_failure(&error(Errno::ACCESS)));
    }
}
