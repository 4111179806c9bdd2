//! The scale and the further rules of `--lived-in`: a large, full cluster on slow disks.
//!
//! The limits are scaled down instead of the data up, so the ratios between these numbers matter.

pub(super) mod stock;

use std::path::PathBuf;
use std::time::Duration;

use super::faults::files_below;
use super::results::lived_in::LivedInFigures;
use super::testbed::{Host, Testbed};
use super::workload::{self, ROOT, Workload};
use super::{eventually, require, text, verdict};
use crate::wait::try_wait_for;

pub(super) const NODES: usize = 3;
pub(super) const DEVICE_MIB: u64 = 256;
pub(super) const LOG_MIB: u64 = 8;
pub(super) const LOG_SEGMENT_MIB: u64 = 1;
pub(super) const SYNC_MILLISECONDS: u32 = 8;
/// The time between two looks at the status during a long wait. Each starts a process.
pub(super) const STATUS_PAUSE: Duration = Duration::from_secs(1);
const FULL_PERCENT: u64 = 70;
/// The fill up to which a run may begin. It allows for dead records that are not worth compacting.
const FULL_PERCENT_MAX: u64 = 76;
const STATE_MIB_MIN: u64 = 3 * LOG_MIB;
/// The time to regain full redundancy. The clients cannot fill the disks within it.
pub(super) const RECOVERY_LIMIT: Duration = Duration::from_secs(240);

/// Measures the cluster before a run. Fails if its state is too small to prove anything.
pub(super) fn measure(testbed: &Testbed) -> Result<LivedInFigures, String> {
    let state_mib = state_mib(testbed);
    require(state_mib >= STATE_MIB_MIN, format!("the state has only {state_mib} MiB"))?;
    Ok(LivedInFigures { full_percent: fullest_percent(testbed)?, state_mib, recovery_ms: None })
}

/// Waits until the cluster is settled, at a moment when it also takes the import's writes.
pub(super) async fn wait_for_redundancy(
    testbed: &Testbed,
    workload: &Workload,
) -> Result<(), String> {
    try_wait_for("full redundancy while the writes go on", RECOVERY_LIMIT, async || {
        let before = workload.import.written_bytes();
        tokio::time::sleep(STATUS_PAUSE).await;
        testbed.check_settled().await?;
        require(workload.import.written_bytes() > before, "the import stands still")
    })
    .await
}

/// Fails if a client was told that the cluster is full.
pub(super) fn check_room(testbed: &Testbed, workload: &Workload) -> Result<(), String> {
    let percent = fullest_percent(testbed)?;
    let why = format!("an upload got 507, and a disk is now {percent} % full");
    require(!workload.has_lacked_room(), why)
}

/// Deletes the files of the last run, so that the next one finds the same room.
pub(super) async fn clear_last_run(testbed: &Testbed) -> Result<(), String> {
    let client = &testbed.hosts[0].client;
    verdict::delete_folder(client, ROOT).await?;
    workload::prepare_series(client).await?;
    eventually("the room of deleted files", async || {
        let percent = fullest_percent(testbed)?;
        require(percent <= FULL_PERCENT_MAX, format!("a disk is {percent} % full"))
    })
    .await
}

/// Returns the fill of the fullest device's disk, as `df` counts it.
fn fullest_percent(testbed: &Testbed) -> Result<u64, String> {
    testbed.hosts.iter().try_fold(0, |fullest: u64, host| {
        let space = rustix::fs::statvfs(host.device_folder()).map_err(text)?;
        let used = space.f_blocks - space.f_bfree;
        Ok(fullest.max(100 * used / (used + space.f_bavail)))
    })
}

/// Returns the size of the largest state. Each state and each snapshot has its own folder.
pub(super) fn state_mib(testbed: &Testbed) -> u64 {
    let folders = testbed.hosts.iter().map(|host| host.metadata_folder().join("groups"));
    let files: Vec<_> = folders.flat_map(|it| files_below(&it, &[".sst", ".blob"])).collect();
    files.chunk_by(|a, b| a.parent() == b.parent()).map(size_mib).max().unwrap_or(0)
}

pub(super) fn log_mib(host: &Host) -> u64 {
    size_mib(&files_below(&host.metadata_folder().join("log"), &["segment-"]))
}

fn size_mib(files: &[PathBuf]) -> u64 {
    files.iter().filter_map(|path| path.metadata().ok()).map(|file| file.len()).sum::<u64>() >> 20
}
