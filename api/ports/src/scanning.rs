//! The way from a read to the virus scanner, which is in a higher layer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, Weak};

use futures_util::future::BoxFuture;
use skep_metadata::wire::meta::v1::{ScanTarget, ScannerSettings, Verdict};
use skep_placement::ids::DatasourceId;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::error_code::Failure;

/// The number of contents that a node scans at once for its readers.
const READERS_SCANS_MAX: usize = 4;
/// The number of large contents, or of their pieces, that a node scans at once.
const PIECE_SCANS_MAX: usize = 2;
/// The number of large contents whose scans can outlast their readers.
const DETACHED_SCANS_MAX: usize = 64;
/// The number of pieces whose failed scans a node remembers.
const SUSPECTS_MAX: usize = 1_000;

/// A piece of a content: its datasource, the content's id, and its offset.
pub type ScannedPiece = (DatasourceId, u64, u64);

/// The time for which a caller waits for the scan of a large content.
#[derive(Clone, Copy, Debug)]
pub enum ScanWait {
    /// The caller is a client, which is told to come back.
    Briefly,
    /// The caller is a job.
    ToTheEnd,
}

/// The work of the virus scanner. `scanning` implements it for the service.
pub trait ContentScanner {
    /// Returns the verdict on a content. It scans the content unless that has just been done.
    fn judge<'a>(
        &'a self,
        settings: &'a ScannerSettings,
        datasource: DatasourceId,
        target: ScanTarget,
        wait: ScanWait,
    ) -> BoxFuture<'a, Result<Verdict, Failure>>;

    /// Scans new contents and watches the scanner, until the future is dropped.
    fn keep_scanning(&self) -> BoxFuture<'_, ()>;
}

/// The abilities of a scanner, as harmless samples have shown them.
#[derive(Clone, Copy, Debug)]
pub struct ScannerAbilities {
    /// The way in which it calls files clean that it has not read, or `None`.
    pub gap: Option<&'static str>,
    /// The size of the largest file that it takes.
    pub bytes_max: u64,
    /// True if it is known to lack the library for RAR archives.
    pub skips_rar: bool,
}

/// The latest examination of the scanner by this node.
#[derive(Debug)]
pub struct ScannerExamination {
    /// The settings under which it was made.
    pub settings: ScannerSettings,
    /// The time at which it ended.
    pub ended: Instant,
    /// Its result.
    pub abilities: ScannerAbilities,
}

/// The scans of one node.
#[derive(Debug)]
pub struct RunningScans {
    /// Limits the scans that readers wait for.
    pub turns: Arc<Semaphore>,
    /// Limits the scans of large files and of their pieces.
    pub piece_turns: Semaphore,
    /// Lets one suspect be scanned at a time, so that a crash is not blamed on its neighbours.
    pub suspect_turn: Semaphore,
    /// The pieces whose last scan did not finish. Such a piece may have crashed the scanner.
    suspects: Mutex<BTreeSet<ScannedPiece>>,
    detached: Mutex<JoinSet<()>>,
    /// A lock for each content that a reader is waiting for, by datasource and content.
    contents: Mutex<BTreeMap<(DatasourceId, u64), Weak<Semaphore>>>,
    /// The address of a scanner that has stopped answering, and when it last did so.
    pub silence: Mutex<Option<(String, Instant)>>,
    /// The latest examination, unless the scanner has failed or restarted since.
    pub examination: Mutex<Option<ScannerExamination>>,
}

impl Default for RunningScans {
    fn default() -> Self {
        Self {
            turns: Arc::new(Semaphore::new(READERS_SCANS_MAX)),
            piece_turns: Semaphore::new(PIECE_SCANS_MAX),
            suspect_turn: Semaphore::new(1),
            suspects: Mutex::default(),
            detached: Mutex::default(),
            contents: Mutex::default(),
            silence: Mutex::default(),
            examination: Mutex::default(),
        }
    }
}

/// Ends a node's detached scans when it is dropped.
#[derive(Debug)]
pub struct DetachedScansGuard<'a>(&'a RunningScans);

impl Drop for DetachedScansGuard<'_> {
    fn drop(&mut self) {
        self.0.detached.lock().expect("no holder of this lock panics").abort_all();
    }
}

impl RunningScans {
    /// Returns true if another scan of a large content may be detached.
    pub fn has_room(&self) -> bool {
        let mut detached = self.detached.lock().expect("no holder of this lock panics");
        while detached.try_join_next().is_some() {}
        detached.len() < DETACHED_SCANS_MAX
    }

    /// Runs a scan apart from its reader's request. The caller has a turn, or has found room.
    pub fn detach(&self, scan: impl Future<Output = ()> + Send + 'static) {
        let mut detached = self.detached.lock().expect("no holder of this lock panics");
        while detached.try_join_next().is_some() {}
        detached.spawn(scan);
    }

    /// Returns true if the last scan of this piece did not finish.
    pub fn is_suspect(&self, piece: ScannedPiece) -> bool {
        self.suspects.lock().expect("no holder of this lock panics").contains(&piece)
    }

    /// Remembers whether the scan of this piece has failed to finish.
    pub fn set_suspect(&self, piece: ScannedPiece, is_suspect: bool) {
        let mut suspects = self.suspects.lock().expect("no holder of this lock panics");
        suspects.remove(&piece);
        if is_suspect {
            if suspects.len() == SUSPECTS_MAX {
                suspects.pop_first();
            }
            suspects.insert(piece);
        }
    }

    /// Returns a guard that ends the detached scans.
    pub fn end_detached_on_drop(&self) -> DetachedScansGuard<'_> {
        DetachedScansGuard(self)
    }

    /// Returns the lock that all readers of a content share.
    pub fn lock_of(&self, datasource: DatasourceId, content: u64) -> Arc<Semaphore> {
        let mut contents = self.contents.lock().expect("no holder of this lock panics");
        contents.retain(|_, lock| lock.strong_count() > 0);
        let known = contents.entry((datasource, content)).or_default();
        let lock = known.upgrade().unwrap_or_else(|| Arc::new(Semaphore::new(1)));
        *known = Arc::downgrade(&lock);
        lock
    }
}
