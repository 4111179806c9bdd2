//! Notices a disk that hangs instead of failing, also while nobody writes to it.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::DeviceStore;
use super::identity::LOCK_FILE;

/// A disk that completes no sync for this long counts as hung. Writers give up at the same time.
const HUNG_AFTER: Duration = Duration::from_secs(10);

/// The evidence that a disk completes its syncs.
#[derive(Debug, Default)]
pub(super) struct StallWatch(Mutex<Progress>);

#[derive(Debug, Default)]
struct Progress {
    /// The number of the store's own syncs at the last check.
    syncs: u64,
    /// While a probe runs: the time since which no sync has completed.
    waiting_since: Option<Instant>,
}

impl Progress {
    /// Returns true if a probe must start.
    fn check(&mut self, syncs: u64, now: Instant) -> bool {
        if std::mem::replace(&mut self.syncs, syncs) != syncs {
            self.waiting_since = self.waiting_since.and(Some(now));
            return false;
        }
        let is_due = self.waiting_since.is_none();
        self.waiting_since.get_or_insert(now);
        is_due
    }

    fn is_hung(&self, now: Instant) -> bool {
        self.waiting_since.is_some_and(|since| now - since >= HUNG_AFTER)
    }
}

impl StallWatch {
    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl DeviceStore {
    /// Starts a sync in the background, unless the store has synced since the last call.
    pub fn probe_disk(&self) {
        let syncs = self.shared.counts.fsyncs.load(Ordering::Relaxed);
        if self.shared.stall.progress().check(syncs, Instant::now()) {
            let stall = Arc::clone(&self.shared.stall);
            let path = self.shared.folder.join(LOCK_FILE);
            tokio::task::spawn_blocking(move || {
                // Only the time matters. A full or vanished disk has a report of its own.
                let _outcome = touch(&path);
                stall.progress().waiting_since = None;
            });
        }
    }

    /// Returns true while the disk completes neither a probe nor the store's own syncs.
    pub fn is_hung(&self) -> bool {
        self.shared.stall.progress().is_hung(Instant::now())
    }
}

/// Writes to the disk without taking any space.
fn touch(path: &Path) -> io::Result<()> {
    let file = File::open(path)?;
    file.set_modified(file.metadata()?.modified()?)?;
    file.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_hung_only_while_nothing_syncs() {
        let start = Instant::now();
        let later = start + HUNG_AFTER;
        let mut progress = Progress::default();
        assert!(!progress.check(1, start), "a busy store needs no probe");
        assert!(!progress.is_hung(later));
        assert!(progress.check(1, start));
        assert!(!progress.check(1, later), "one probe at a time");
        assert!(progress.is_hung(later));
        assert!(!progress.check(2, later));
        assert!(!progress.is_hung(later));
        assert!(progress.is_hung(later + HUNG_AFTER));
    }
}
