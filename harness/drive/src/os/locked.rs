//! Locks on files, by which a process has a directory for itself.

use std::fs::{File, TryLockError};

/// A locked file.
///
/// When it is dropped, the lock is given up explicitly. Otherwise it would last until all copies of the descriptor are
/// closed (flock(2)), and a program that another thread is just starting has one for a moment: then this process could
/// not take the directory again at once.
#[derive(Debug)]
pub struct Locked(File);

impl Locked {
    /// Locks a file, unless somebody else has.
    pub fn new(file: File) -> Result<Locked, TryLockError> {
        file.try_lock()?;
        Ok(Locked(file))
    }
}

impl Drop for Locked {
    fn drop(&mut self) {
        // If it fails, closing the file does the same.
        let _ = self.0.unlock();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_ends_with_its_owner_although_a_copy_of_the_descriptor_lives() {
        let directory = tempfile::tempdir().unwrap();
        let open = || File::create(directory.path().join("lock")).unwrap();
        let file = open();
        let copy = file.try_clone().unwrap();
        let locked = Locked::new(file).unwrap();
        std::assert_matches!(Locked::new(open()), Err(TryLockError::WouldBlock));
        drop(locked);
        Locked::new(open()).unwrap();
        drop(copy);
    }
}
