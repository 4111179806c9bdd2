//! The shards of a device that the next orphan sweep must look at.
//!
//! A gateway counts its instances, so recent writes fall into few *blocks* of consecutive ids.
//! Only the blocks are kept, and only in memory: a device that was just opened needs a full pass.
//!
//! Invariant: a shard is added after it is indexed, and the sweep takes the blocks before it lists
//! the index. So this sweep or the next one sees it.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use skep_placement::ids::InstanceId;

use crate::durable_file;

/// The bits in which the counters of one block differ.
const BLOCK_MASK: u64 = 0x3ff;
const CURSOR_FILE: &str = "sweep-cursor";

/// The sweep's work on one open device.
#[derive(Debug, Default)]
pub struct SweepCandidates {
    state: Mutex<CandidateState>,
    cursor_file: Option<PathBuf>,
}

#[derive(Debug, Default)]
struct CandidateState {
    /// The first id of each block.
    blocks: BTreeSet<InstanceId>,
    /// The end of the last full pass, or `None` if one is needed.
    passed_at: Option<Instant>,
    /// The size of the shards without a datasource that the last sweep has left.
    unknown_bytes: u64,
}

impl SweepCandidates {
    /// Keeps the cursor in a folder. That is never created, because the disk may be unmounted.
    pub fn with_cursor_in(folder: &Path) -> Self {
        Self { state: Mutex::default(), cursor_file: Some(folder.join(CURSOR_FILE)) }
    }

    fn state(&self) -> MutexGuard<'_, CandidateState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Asks the sweep to look at the block of ids around this one.
    pub fn add(&self, id: InstanceId) {
        self.state().blocks.insert(InstanceId { counter: id.counter & !BLOCK_MASK, ..id });
    }

    /// Removes the blocks, and returns them in order.
    pub fn take(&self) -> Vec<RangeInclusive<InstanceId>> {
        let blocks = std::mem::take(&mut self.state().blocks);
        let ids = |id: InstanceId| id..=InstanceId { counter: id.counter | BLOCK_MASK, ..id };
        blocks.into_iter().map(ids).collect()
    }

    /// Asks the sweep to look at every shard.
    pub fn request_full_pass(&self) {
        self.state().passed_at = None;
    }

    /// Returns true if a full pass was requested, or the last one is older than `period`.
    pub fn needs_full_pass(&self, period: Duration) -> bool {
        self.state().passed_at.is_none_or(|at| at.elapsed() >= period)
    }

    /// Records that a full pass has ended.
    pub fn finish_full_pass(&self) {
        self.state().passed_at = Some(Instant::now());
    }

    /// Returns the size of the shards without a datasource that the last sweep has left.
    pub fn unknown_bytes(&self) -> u64 {
        self.state().unknown_bytes
    }

    /// Sets [`Self::unknown_bytes`].
    pub fn set_unknown_bytes(&self, bytes: u64) {
        self.state().unknown_bytes = bytes;
    }

    /// Returns the id at which a full pass begins. The pass wraps around, so any id is correct.
    pub async fn cursor(&self) -> Option<InstanceId> {
        let path = self.cursor_file.clone()?;
        let read = move || durable_file::read(&path, InstanceId::LENGTH_BYTES as u64);
        let bytes = tokio::task::spawn_blocking(read).await.ok()?.ok()??;
        InstanceId::try_from(bytes.as_slice()).ok()
    }

    /// Stores the position of a full pass, so that frequent restarts starve no part of the device.
    pub async fn store_cursor(&self, id: InstanceId) {
        let Some(path) = self.cursor_file.clone() else { return };
        let write = move || std::fs::write(path, id.to_bytes());
        let _best_effort = tokio::task::spawn_blocking(write).await;
    }
}
