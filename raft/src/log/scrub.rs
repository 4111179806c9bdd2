//! Checks the files of an open log, so that damage is found before a restart needs them.
//!
//! A running node still has its votes and states. It therefore repairs its log by *retiring* the
//! segments: it begins a new one, and has every group take a snapshot and purge the old ones.

use std::sync::atomic::Ordering;

use super::{Log, LogError, recovery, segment};

impl Log {
    /// Reads all segments from the disk as a restart would, and retires them if that fails. Blocks.
    ///
    /// # Errors
    /// Returns the damage that was found. The log remains usable.
    pub fn scrub(&self) -> Result<(), LogError> {
        let segments = || {
            let _settled = self.shared.folder();
            self.shared.memory().files.keys().copied().collect::<Vec<u64>>()
        };
        // The writer may add or unlink a segment during a pass, which can look like damage.
        let found = self.read_all().or_else(|_unconfirmed| {
            let before = segments();
            self.read_all().or_else(|error| if segments() == before { Err(error) } else { Ok(()) })
        });
        if found.is_err() {
            let memory = self.shared.memory();
            let newest = memory.files.keys().next_back().copied().unwrap_or(0);
            self.shared.retired_up_to.fetch_max(newest, Ordering::Relaxed);
            drop(memory);
            self.shared.work.notify_one();
        }
        found
    }

    fn read_all(&self) -> Result<(), LogError> {
        let (end, open) = (self.end(), self.shared.memory().files.clone());
        open.values().for_each(|file| file.drop_cache());
        let found = recovery::recover(self.files.as_ref(), self.owner)?;
        if let Some(missing) = open.keys().find(|number| !found.files.contains_key(*number)) {
            return Err(LogError::damaged(segment::name(*missing), 0, "the file is missing"));
        }
        if found.next_number <= end.batch {
            return Err(found.damaged_end(format!("batch {} is missing", found.next_number)));
        }
        Ok(())
    }
}
