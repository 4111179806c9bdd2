//! Keeps the sealed indexes of a target's packs, so that a run reads only those of new packs.
//!
//! Invariant: the cache never says that a pack exists. It answers only for an object that the
//! target has just listed, with the name, size and ETag under which its index was read. Only runs
//! use it, and no failure of it fails one.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use object_store::ObjectMeta;
use skep_chunks::clock::System;
use skep_cluster::tls::authority::hex;
use skep_devices::durable_file;
use skep_metadata::store::{Changes, Direction, Family, StateError, StateStore};
use skep_placement::chunk::hash;
use skep_raft::store::{RocksOptions, RocksShared, RocksStore};

use super::limits::{INDEX_CACHE_UNUSED_MAX, INDEXES_READ_AGAIN};
use super::target::BackupTarget;

const FOLDER: &str = "skep-pack-indexes";
const LOCK: &str = "lock";
const ROWS: &str = "rows";
/// Maps the name of a pack to its [`revision`], followed by its sealed index.
const BY_PACK: Family = Family::Meta;
const DATABASE: RocksOptions =
    RocksOptions { block_cache_bytes: 8 << 20, write_buffer_bytes: 4 << 20, background_threads: 2 };

/// The kept indexes of one target.
pub(crate) struct IndexCache {
    // The database must close before its folder is removed.
    rows: RocksStore,
    /// The packs that this run reads although they are kept.
    sample: BTreeSet<Bytes>,
    folder: CacheFolder,
}

/// A locked folder, which is emptied at the end if its contents are in doubt.
struct CacheFolder {
    path: PathBuf,
    is_doubted: AtomicBool,
    _lock: File,
}

impl IndexCache {
    /// Opens the cache below `parent`. Returns `None` if it is damaged, or another run has it.
    pub(crate) fn open(target: &BackupTarget, parent: &Path) -> Option<Self> {
        let parent = parent.join(FOLDER);
        let name = format!("{} {}", target.key.fingerprint(), target.location);
        let folder = CacheFolder::lock(parent.join(hex(&hash(name.as_bytes()))))?;
        remove_unused(&parent);
        let shared = RocksShared::new(DATABASE, None).ok()?;
        let rows = folder.checked(RocksStore::open(&folder.path.join(ROWS), &shared))?;
        let sample = folder.checked(draw_sample(&rows))?;
        Some(Self { rows, sample, folder })
    }

    /// Returns the sealed index of a listed pack, unless it must be read from the target.
    pub(super) fn get(&self, pack: &str, listed: &ObjectMeta) -> Option<Bytes> {
        self.kept(pack, listed).filter(|_| !self.sample.contains(pack.as_bytes()))
    }

    /// Records what the target has answered: an intact index, or `None`.
    pub(super) fn record(&self, pack: &str, listed: &ObjectMeta, sealed: Option<&[u8]>) {
        if sealed.is_none() && self.kept(pack, listed).is_some() {
            // This target loses data without a sign in its listing, so other packs may be gone too.
            self.folder.is_doubted.store(true, Ordering::Relaxed);
        }
        if let Some((sealed, revision)) = sealed.zip(revision(listed)) {
            let mut changes = Changes::new();
            changes.put(BY_PACK, pack.to_owned().into(), [&revision[..], sealed].concat().into());
            self.folder.checked(self.rows.commit(changes));
        }
    }

    /// Returns true if no answer of this cache may be relied on.
    pub(super) fn is_doubted(&self) -> bool {
        self.folder.is_doubted.load(Ordering::Relaxed)
    }

    /// Forgets the packs that the target no longer lists.
    pub(super) async fn retain(&self, is_listed: impl Fn(&[u8]) -> bool) {
        let mut after = Bytes::new();
        while let Some(Some(pack)) = self.folder.checked(self.pack_after(&after)) {
            if !is_listed(&pack) {
                let mut changes = Changes::new();
                changes.delete(BY_PACK, pack.clone());
                self.folder.checked(self.rows.commit(changes));
            }
            after = pack;
            // The leases are renewed on this thread.
            tokio::task::coop::consume_budget().await;
        }
    }

    /// Makes the recorded indexes durable, and ends the sampling.
    pub(super) fn save(&mut self) {
        self.sample.clear();
        self.folder.checked(self.rows.flush());
    }

    fn pack_after(&self, pack: &[u8]) -> Result<Option<Bytes>, StateError> {
        let state = self.rows.snapshot();
        let start = if pack.is_empty() { Unbounded } else { Excluded(pack) };
        let row = state.scan(BY_PACK, start, Unbounded, Direction::Forward).next().transpose()?;
        Ok(row.map(|(name, _)| name))
    }

    fn kept(&self, pack: &str, listed: &ObjectMeta) -> Option<Bytes> {
        let revision = revision(listed)?;
        let row = self.folder.checked(self.rows.snapshot().get(BY_PACK, pack.as_bytes()))??;
        row.starts_with(&revision).then(|| row.slice(revision.len()..))
    }
}

impl CacheFolder {
    fn lock(path: PathBuf) -> Option<Self> {
        durable_file::create_folder(&path).ok()?;
        // Truncating the file also dates it.
        let lock = File::create(path.join(LOCK)).ok()?;
        lock.try_lock().ok()?;
        Some(Self { path, is_doubted: AtomicBool::new(false), _lock: lock })
    }

    fn checked<T>(&self, result: Result<T, StateError>) -> Option<T> {
        self.is_doubted.fetch_or(result.is_err(), Ordering::Relaxed);
        result.ok()
    }
}

impl Drop for CacheFolder {
    fn drop(&mut self) {
        if *self.is_doubted.get_mut() {
            let _or_by_the_next_run = fs::remove_dir_all(self.path.join(ROWS));
        }
    }
}

/// Identifies the stored bytes of an object. Returns `None` if the target gives no ETag.
fn revision(listed: &ObjectMeta) -> Option<[u8; 32]> {
    Some(hash(format!("{} {}", listed.size, listed.e_tag.as_ref()?).as_bytes()))
}

/// Names of packs are random, so those that follow a random one are a random sample.
fn draw_sample(rows: &RocksStore) -> Result<BTreeSet<Bytes>, StateError> {
    let mut random = [0; 16];
    System.fill(&mut random);
    let start = hex(&random);
    let state = rows.snapshot();
    let later = state.scan(BY_PACK, Included(start.as_bytes()), Unbounded, Direction::Forward);
    let earlier = state.scan(BY_PACK, Unbounded, Excluded(start.as_bytes()), Direction::Forward);
    later.chain(earlier).take(INDEXES_READ_AGAIN).map(|row| Ok(row?.0)).collect()
}

/// Removes the caches of targets that have long had no run.
fn remove_unused(parent: &Path) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let Ok(lock) = File::open(entry.path().join(LOCK)) else { continue };
        let age = lock.metadata().ok().and_then(|found| found.modified().ok()?.elapsed().ok());
        if age.is_some_and(|age| age > INDEX_CACHE_UNUSED_MAX) && lock.try_lock().is_ok() {
            let _of_another_user = fs::remove_dir_all(entry.path());
        }
    }
}
