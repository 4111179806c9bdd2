//! The way from a read to the virus scanner, which is in a higher layer.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};

use futures_util::future::BoxFuture;
use skep_metadata::wire::meta::v1::{ScanTarget, ScannerSettings, Verdict};
use skep_placement::ids::DatasourceId;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::error_code::Failure;

/// The number of contents that a node scans at once for its readers.
const READERS_SCANS_MAX: usize = 4;

/// The work of the virus scanner. `scanning` implements it for the service.
pub(crate) trait ContentScanner {
    /// Returns the verdict on a content. It scans the content unless that has just been done.
    fn judge<'a>(
        &'a self,
        settings: &'a ScannerSettings,
        datasource: DatasourceId,
        target: ScanTarget,
    ) -> BoxFuture<'a, Result<Verdict, Failure>>;

    /// Scans new contents and watches the scanner, until the future is dropped.
    fn keep_scanning(&self) -> BoxFuture<'_, ()>;
}

/// The scans of one node.
#[derive(Debug)]
pub(crate) struct RunningScans {
    pub(crate) turns: Semaphore,
    /// A lock for each content that a reader is waiting for, by datasource and content.
    contents: Mutex<BTreeMap<(DatasourceId, u64), Weak<Semaphore>>>,
    /// The address of a scanner that has stopped answering, and when it last did so.
    pub(crate) silence: Mutex<Option<(String, Instant)>>,
}

impl Default for RunningScans {
    fn default() -> Self {
        let turns = Semaphore::new(READERS_SCANS_MAX);
        Self { turns, contents: Mutex::default(), silence: Mutex::default() }
    }
}

impl RunningScans {
    /// Returns the lock that all readers of a content share.
    pub(crate) fn lock_of(&self, datasource: DatasourceId, content: u64) -> Arc<Semaphore> {
        let mut contents = self.contents.lock().expect("no holder of this lock panics");
        contents.retain(|_, lock| lock.strong_count() > 0);
        let known = contents.entry((datasource, content)).or_default();
        let lock = known.upgrade().unwrap_or_else(|| Arc::new(Semaphore::new(1)));
        *known = Arc::downgrade(&lock);
        lock
    }
}
