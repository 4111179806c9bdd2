//! Notices that the Raft log was deleted or unmounted. Its writer cannot, because writes to an open
//! file succeed after it has lost its name.
//!
//! Invariant: only a definite absence counts, never an error or a disk that hangs.

use std::path::PathBuf;
use std::{fs, io};

use super::segment;

/// The watch on the folder of a running log.
#[derive(Debug)]
pub struct LogPresence {
    folder: PathBuf,
    /// The newest segment that was ever seen. Their names sort by age.
    newest: Option<PathBuf>,
}

impl LogPresence {
    /// Watches the log in `folder`.
    pub fn new(folder: PathBuf) -> Self {
        Self { folder, newest: None }
    }

    /// Returns true if the newest segment has vanished without a successor. Blocks.
    pub fn is_gone(&mut self) -> bool {
        // The log deletes a segment only after it has made the next, so the listing comes second.
        let has_vanished =
            self.newest.as_ref().is_some_and(|path| matches!(fs::exists(path), Ok(false)));
        match self.find_newest() {
            Ok(found) if found >= self.newest => {
                self.newest = found;
                false
            }
            Ok(_older) => has_vanished,
            Err(error) => has_vanished && error.kind() == io::ErrorKind::NotFound,
        }
    }

    fn find_newest(&self) -> io::Result<Option<PathBuf>> {
        let mut newest: Option<PathBuf> = None;
        for entry in fs::read_dir(&self.folder)? {
            let entry = entry?;
            if entry.file_name().to_str().and_then(segment::number).is_some() {
                newest = newest.max(Some(entry.path()));
            }
        }
        Ok(newest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_definite_absence_counts() {
        let root = tempfile::tempdir().unwrap();
        let folder = root.path().join("log");
        let segment = |number: u64| folder.join(segment::name(number));
        let mut log = LogPresence::new(folder.clone());
        fs::create_dir(&folder).unwrap();
        fs::write(segment(9), "").unwrap();
        assert!(!log.is_gone());
        fs::rename(segment(9), segment(10)).unwrap();
        assert!(!log.is_gone(), "the log has moved on");
        fs::rename(segment(10), segment(9)).unwrap();
        assert!(log.is_gone(), "an old copy was put back");
        fs::remove_file(segment(9)).unwrap();
        assert!(log.is_gone(), "the folder is empty");
        fs::remove_dir(&folder).unwrap();
        assert!(log.is_gone(), "the folder is missing");
        std::os::unix::fs::symlink(&folder, &folder).unwrap();
        assert!(!log.is_gone(), "the folder cannot be read");
    }
}
