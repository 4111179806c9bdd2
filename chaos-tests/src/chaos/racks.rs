//! The machines and the old files of `--racks`: three zones of nodes with unequal, filled disks.

use std::time::{Duration, Instant};

use futures_util::future::{join_all, try_join_all};

use super::testbed::{Host, Testbed};
use super::{eventually, require, say, text, verdict};
use crate::client::{Client, Outcome};
use crate::oracle::Oracle;
use crate::power::Disk;

pub(super) const NODES: usize = DISKS_MIB.len();
/// The size beyond which the cluster does not grow.
pub(super) const NODES_MAX: usize = 12;
pub(super) const SMALL_NODE_MIB: u64 = 56;
pub(super) const ADDED_DISK_MIB: u64 = 128;
/// The nodes take these zones in turn.
const ZONES: [&str; 3] = ["a", "b", "c"];
/// The disks of each node. The zones are equal, or the larger ones could not be filled.
const DISKS_MIB: [&[u64]; 9] = [
    &[64, 128],
    &[64, 64, 96],
    &[96, 112],
    &[64, 64, 96],
    &[64, 96],
    &[64, 80],
    &[64, 96],
    &[128, 64],
    &[64, 96, 64],
];
const FULL_PERCENT: u64 = 60;
const FOLDER: &str = "common-files/old";

/// The zone of a machine, and the sizes of its devices' disks.
#[derive(Clone, Copy, Debug)]
pub(super) struct RackMachine {
    pub(super) zone: &'static str,
    pub(super) disks_mib: &'static [u64],
}

/// The files that fill the disks. No run changes them.
#[derive(Debug, Default)]
pub(super) struct OldFiles {
    /// One file each, so that they can be read through different nodes.
    files: Vec<Oracle>,
}

impl RackMachine {
    /// Returns one of the machines with which the cluster begins.
    pub(super) fn at(index: usize) -> Self {
        Self { zone: ZONES[index % ZONES.len()], disks_mib: DISKS_MIB[index] }
    }
}

/// Returns the weight of a disk, which is its size in MiB. The default counts whole GiB, and so
/// would be the same for all of these disks.
pub(super) fn weight(disk: &Disk) -> Result<u64, String> {
    let space = rustix::fs::statvfs(disk.folder()).map_err(text)?;
    Ok((space.f_bavail * space.f_frsize) >> 20)
}

impl OldFiles {
    /// Uploads through all nodes until the disks together are full enough, also after growth.
    pub(super) async fn top_up(&mut self, testbed: &Testbed) -> Result<(), String> {
        let began = Instant::now();
        let before = self.files.len();
        while fill_percent(testbed)? < FULL_PERCENT {
            let uploads = testbed.hosts.iter().zip(self.files.len()..);
            let uploads = uploads.map(|(host, number)| store(&host.client, number));
            self.files.extend(try_join_all(uploads).await?);
        }
        testbed.wait_until_settled().await?;
        if self.files.len() > before {
            let count = self.files.len();
            say(&format!("the disks hold {count} old files ({:.1?})", began.elapsed()));
        }
        Ok(())
    }

    /// Reads every file through one of the hosts. A read may fail for at most `limit`.
    pub(super) async fn check(&self, hosts: &[&Host], limit: Duration) -> Result<(), String> {
        let readers = hosts.iter().enumerate().map(|(first, host)| async move {
            for file in self.files.iter().skip(first).step_by(hosts.len()) {
                if let Some(wrong) = file.first_mismatch(&host.client, limit).await {
                    return Err(format!("{} did not read {}", host.name, wrong.why));
                }
            }
            Ok(())
        });
        join_all(readers).await.into_iter().collect()
    }

    pub(super) async fn delete(&self, client: &Client) -> Result<(), String> {
        verdict::delete_folder(client, FOLDER).await
    }
}

async fn store(client: &Client, number: usize) -> Result<Oracle, String> {
    let mut file = Oracle::from_seed(number as u64);
    let path = format!("/{FOLDER}/{number}");
    eventually("an old file to be stored", async || {
        if number < NODES {
            let _may_exist = client.make_folder(&format!("/{FOLDER}")).await;
        }
        let outcome = file.put(client, &path, file_bytes(number)).await;
        require(outcome == Outcome::Acknowledged, format!("{outcome:?}"))
    })
    .await?;
    Ok(file)
}

/// Returns the length of an old file: two chunks, whole copies or one coded chunk. Large shards are
/// rare, because chance alone would otherwise fill some of these small disks.
fn file_bytes(number: usize) -> usize {
    match number {
        _ if number.is_multiple_of(128) => (4 << 20) + 200_000,
        _ if number.is_multiple_of(5) => 10_000,
        _ => 600_000,
    }
}

/// Returns the fill of all devices' disks together, as `df` counts it.
fn fill_percent(testbed: &Testbed) -> Result<u64, String> {
    let mut used = 0;
    let mut available = 0;
    for disk in testbed.hosts.iter().flat_map(|host| &host.disks[1..]) {
        let space = rustix::fs::statvfs(disk.folder()).map_err(text)?;
        used += (space.f_blocks - space.f_bfree) * space.f_frsize;
        available += space.f_bavail * space.f_frsize;
    }
    Ok(100 * used / (used + available))
}
