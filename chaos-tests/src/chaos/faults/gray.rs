//! Begins and proves the gray failures. None of them needs a failpoint.

use std::collections::BTreeSet;
use std::fs;
use std::ops::Range;

use rand::RngExt;
use rand::rngs::StdRng;

use super::PAUSE_NOTICED;
use crate::chaos::sandbox::freezer::FrozenDisk;
use crate::chaos::testbed::{DATASOURCE, Host, LOG_ENTRIES_MAX, Testbed, named};
use crate::chaos::{eventually, require, slow_syncs, text};
use crate::client::Outcome;

/// The paddings that fill more than the half of a log that is kept for an absent node.
const PADDINGS: u32 = 48;
/// The delays of a slow sync. A vote must be synced within 666 ms.
const SYNC_MILLISECONDS: Range<u32> = 800..1_500;
/// Longer than the status may take to name the receiver, and shorter than the sender waits.
const SNAPSHOT_MILLISECONDS: u32 = 30_000;
/// A file that each received snapshot has exactly once.
const SNAPSHOT_FILE: &str = "*/groups/*incoming*/CURRENT";

pub(super) fn drop_large_packets(host: &Host) -> Result<(), String> {
    let large = |end: &str| format!("tcp {end} {} meta length > 1400", host.rpc_port);
    host.network()?.filter([&large("dport"), &large("sport")])
}

pub(super) fn freeze(host: &mut Host, disk: usize) -> Result<(), String> {
    host.frozen_disk = Some(FrozenDisk::freeze(&host.disks[disk])?);
    Ok(())
}

pub(super) fn delay_syncs(host: &Host, random: &mut StdRng) -> Result<(), String> {
    let files = if random.random() { "*/system/node/*" } else { "*" };
    slow_syncs::begin(host, files, random.random_range(SYNC_MILLISECONDS))
}

pub(super) fn restart_with_silent_name_server(host: &mut Host) -> Result<(), String> {
    host.kill();
    host.network()?.silence_first_name_server()?;
    host.start()
}

pub(super) async fn delay_snapshots(testbed: &mut Testbed, victim: usize) -> Result<(), String> {
    let host = &mut testbed.hosts[victim];
    host.kill();
    slow_syncs::begin(host, SNAPSHOT_FILE, SNAPSHOT_MILLISECONDS)?;
    wait_for_purge(testbed.neighbour(victim)).await?;
    testbed.hosts[victim].start()
}

/// Returns true if a thread of the node stays in one wait for a disk.
pub(super) async fn waits_for_disk(host: &Host) -> Result<bool, String> {
    let before = disk_waits(host)?;
    tokio::time::sleep(PAUSE_NOTICED).await;
    Ok(!before.is_disjoint(&disk_waits(host)?))
}

/// Waits until the clients have pushed all current entries out of the datasource's log. Each
/// quarter has its own time limit, because a slow machine needs minutes.
async fn wait_for_purge(observer: &Host) -> Result<(), String> {
    let committed_after = async |index: u64| {
        eventually("further writes", async || {
            tokio::time::sleep(PAUSE_NOTICED).await;
            let status = observer.status().await?;
            let group = named(&status, "groups", DATASOURCE);
            let committed = group["committed"].as_u64().unwrap_or(0);
            require(committed > index, group).map(|()| committed)
        })
        .await
    };
    let first = committed_after(0).await?;
    for step in 1..=4 {
        for _ in 0..PADDINGS / 4 {
            eventually("padding", async || match observer.client.pad_log().await {
                Outcome::Acknowledged => Ok(()),
                other => Err(format!("{other:?}")),
            })
            .await?;
        }
        committed_after(first + LOG_ENTRIES_MAX * step / 4).await?;
    }
    Ok(())
}

/// Identifies each wait of the node for a disk, by its thread and that thread's number of waits.
fn disk_waits(host: &Host) -> Result<BTreeSet<String>, String> {
    let process = host.process_id().ok_or("the node is not running")?;
    let threads = fs::read_dir(format!("/proc/{process}/task")).map_err(text)?.flatten();
    let identifies = |line: &&str| line.starts_with("Pid:") || line.starts_with("voluntary_ctxt");
    Ok(threads
        .filter_map(|thread| fs::read_to_string(thread.path().join("status")).ok())
        .filter(|status| status.contains("State:\tD"))
        .map(|status| status.lines().filter(identifies).collect::<String>())
        .collect())
}
