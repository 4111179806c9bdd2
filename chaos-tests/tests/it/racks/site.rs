//! A cluster whose nodes have zones and small disks, and the files that were written to it.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use futures_util::future::join_all;
use reqwest::StatusCode;
use serde_json::Value;
use skep_chaos_tests::client::Outcome;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::{Oracle, READABLE_WITHIN};
use skep_chaos_tests::power::is_skipped;
use skep_chaos_tests::processes::skep_binary;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;
use tempfile::TempDir;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use crate::upgrade::{command, output};

pub(super) const ZONES: [&str; 3] = ["a", "b", "c"];
pub(super) const MIB: usize = 1 << 20;
pub(super) const LIMIT: Duration = Duration::from_secs(300);
const NODES_MAX: u16 = 12;
const UPLOADS_AT_ONCE: usize = 12;
/// The lengths of a file that is inline, copied, coded, and coded in two chunks.
const KINDS: [usize; 4] = [100, 10_000, 150_000, 4 * MIB + 200_000];
/// The pause between the files of a load, so that it does not fill the disks.
const LOAD_PAUSE: Duration = Duration::from_millis(400);

/// A cluster. The fields must drop in order: the processes, and then their disks.
pub(super) struct Site {
    cluster: ManualCluster,
    machines: Vec<Machine>,
    /// The binary of the nodes that are added.
    pub(super) binary: PathBuf,
    files: Oracle,
    /// The number of names that files and loads have taken.
    names: u64,
}

struct Machine {
    zone: &'static str,
    binary: PathBuf,
    disks: Vec<MemoryDisk>,
}

/// A tmpfs. Unlike a small ext4, it offers its whole size.
struct MemoryDisk(TempDir);

/// A client that writes and reads through one node, without retries.
pub(super) struct Load {
    stop: oneshot::Sender<()>,
    task: JoinHandle<Oracle>,
}

/// The place of a shard.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ShardPlace {
    device: String,
    pub(super) zone: String,
}

/// Returns the code of the common files, as `k+m`.
pub(super) fn code(status: &Value) -> &str {
    let datasource = rows(status, "datasources").iter().find(|row| row["name"] == "pydiods1");
    let pool = rows(status, "pools").iter().find(|row| row["id"] == datasource.unwrap()["pool"]);
    pool.unwrap()["code"].as_str().unwrap()
}

fn rows<'a>(status: &'a Value, list: &str) -> &'a [Value] {
    status[list].as_array().unwrap()
}

fn is_settled(status: &Value) -> bool {
    status["settled"] == true && status["full_redundancy"] == true
}

impl Site {
    /// Returns a site without nodes, or `None` if the test is skipped.
    pub(super) async fn new(test: &str) -> Option<Self> {
        if is_short_run(test) || is_skipped(test) {
            return None;
        }
        let cluster = ManualCluster::new(NODES_MAX).await;
        let files = Oracle::default();
        Some(Self { cluster, machines: Vec::new(), binary: skep_binary(), files, names: 0 })
    }

    /// Adds nodes without zones, each with disks of these sizes in MiB, and lets them settle.
    pub(super) async fn form(&mut self, layout: &[&[u64]]) {
        for disks_mib in layout {
            self.add("default", disks_mib).await;
        }
        self.settle().await;
    }

    /// Adds a node. Its weights count MiB, because the default of whole GiB would make all equal.
    pub(super) async fn add(&mut self, zone: &'static str, disks_mib: &[u64]) {
        let index = self.cluster.configure(false);
        let folder = self.cluster.folder(index);
        let disks: Vec<MemoryDisk> = disks_mib.iter().copied().map(MemoryDisk::mount).collect();
        let mut config = fs::read_to_string(folder.join("skep.toml"))
            .unwrap()
            .replace("[node]\n", &format!("[node]\nzone = \"{zone}\"\n"))
            .replace(&format!("[[device]]\npath = \"{}/d1\"\n", folder.display()), "");
        for (disk, size) in disks.iter().zip(disks_mib) {
            let path = disk.device();
            config += &format!("[[device]]\npath = \"{}\"\nweight = {size}\n", path.display());
        }
        fs::write(folder.join("skep.toml"), config).unwrap();
        self.machines.push(Machine { zone, binary: self.binary.clone(), disks });
        if index == 0 {
            self.skep(0, "init --admin-password-file password").unwrap();
        } else {
            fs::write(self.cluster.root().join("token"), self.operate("join-token").await).unwrap();
            wait_for("a join", LIMIT, async || self.skep(index, "join --token-file token")).await;
        }
        self.start(&[index]).await;
    }

    /// Restarts each node in turn with the binary under test, under load, and raises the level.
    pub(super) async fn upgrade(&mut self) {
        for index in 0..self.machines.len() {
            let load = self.start_load((index + 1) % self.machines.len());
            self.skep(index, "node ok-to-stop --wait 180").unwrap();
            self.cluster.stop(index);
            self.machines[index].binary = skep_binary();
            self.start(&[index]).await;
            self.finish(load).await;
        }
        self.operate("upgrade finish").await;
    }

    /// Repeats an operator's command on the first node until it succeeds.
    pub(super) async fn operate(&self, line: &str) -> String {
        wait_for(line, LIMIT, async || self.skep(0, line)).await
    }

    /// Returns the first status that meets a condition.
    pub(super) async fn until(&self, what: &str, holds: impl Fn(&Value) -> bool) -> Value {
        wait_for(what, LIMIT, async || {
            let status: Value = serde_json::from_str(&self.skep(0, "status --json")?).unwrap();
            if holds(&status) { Ok(status) } else { Err(self.skep(0, "status")?) }
        })
        .await
    }

    pub(super) async fn settle(&self) -> Value {
        self.until("a settled cluster with full redundancy", is_settled).await
    }

    /// Waits until the cluster has settled with this code, and every device holds shards.
    pub(super) async fn settle_on_all_devices(&self, wanted: &str) {
        self.until(&format!("a settled {wanted} on all devices"), |status| {
            let are_used = rows(status, "devices").iter().all(|device| device["shards"] != 0);
            is_settled(status) && code(status) == wanted && are_used
        })
        .await;
    }

    /// Returns the places of a file's shards, in their order.
    pub(super) fn shards(&self, path: &str) -> Result<Vec<ShardPlace>, String> {
        let table =
            self.skep(0, &format!("debug chunk --path {}", path.trim_start_matches('/')))?;
        let place = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
            [_shard, device, _node, _name, zone, "durable", ..] => {
                Some(ShardPlace { device: device.to_owned(), zone: zone.to_owned() })
            }
            _ => None,
        };
        let places: Vec<ShardPlace> = table.lines().filter_map(place).collect();
        if places.is_empty() { Err(table) } else { Ok(places) }
    }

    /// Uploads files that must all fit, and returns their paths.
    pub(super) async fn store(&mut self, count: usize, length: usize) -> Vec<String> {
        let first = self.names;
        let stored = self.store_until_full(count, length).await;
        assert_eq!(stored, count, "uploads got 507: {}", self.operate("status").await);
        (first..self.names).map(path_of).collect()
    }

    pub(super) async fn store_every_kind(&mut self) {
        for length in KINDS {
            self.store(if length > MIB { 3 } else { 24 }, length).await;
        }
    }

    /// Uploads through all nodes until one answers 507. Returns the number of stored files.
    pub(super) async fn store_until_full(&mut self, count_max: usize, length: usize) -> usize {
        let mut stored = 0;
        while stored < count_max {
            let count = UPLOADS_AT_ONCE.min(count_max - stored);
            let uploads = (stored..stored + count).zip(self.names..).map(|(number, name)| {
                let client = self.cluster.client(number % self.machines.len());
                let mut file = Oracle::from_seed(name);
                async move { (file.put(&client, &path_of(name), length).await, file) }
            });
            let results = join_all(uploads).await;
            self.names += count as u64;
            let mut is_full = false;
            for (outcome, file) in results {
                self.files.absorb(file);
                match outcome {
                    Outcome::Acknowledged => stored += 1,
                    Outcome::Refused(StatusCode::INSUFFICIENT_STORAGE, _) => is_full = true,
                    other => panic!("{other:?}"),
                }
            }
            if is_full {
                break;
            }
        }
        stored
    }

    pub(super) fn start_load(&mut self, index: usize) -> Load {
        let client = self.cluster.client(index);
        let prefix = self.next_path();
        let (stop, mut stopped) = oneshot::channel();
        let task = tokio::spawn(async move {
            let mut files = Oracle::default();
            for (number, length) in KINDS[..3].iter().cycle().enumerate() {
                let outcome = files.put(&client, &format!("{prefix}-{number}"), *length).await;
                assert_eq!(outcome, Outcome::Acknowledged);
                let read = client.get(&format!("{prefix}-{number}")).await.unwrap();
                assert_eq!(read.map(|bytes| bytes.len()), Some(*length));
                if tokio::time::timeout(LOAD_PAUSE, &mut stopped).await.is_ok() {
                    break;
                }
            }
            files
        });
        Load { stop, task }
    }

    /// Ends a load, none of whose requests may have failed. Later checks read its files too.
    pub(super) async fn finish(&mut self, load: Load) {
        drop(load.stop);
        self.files.absorb(load.task.await.unwrap());
    }

    /// Reads every file and writes one of each kind while a zone is down, and settles again.
    pub(super) async fn serves_without_zone(&mut self, zone: &str) {
        let (lost, others): (Vec<usize>, Vec<usize>) =
            (0..self.machines.len()).partition(|index| self.machines[*index].zone == zone);
        lost.iter().for_each(|index| self.cluster.kill(*index));
        let client = self.cluster.client(others[0]);
        for length in KINDS {
            let path = self.next_path();
            wait_for("a write while a zone is down", READABLE_WITHIN, async || {
                match self.files.put(&client, &path, length).await {
                    Outcome::Acknowledged => Ok(()),
                    other => Err(format!("{other:?}")),
                }
            })
            .await;
        }
        self.check_files(others[1], &lost).await;
        wait_for("a status that reports no outage", READABLE_WITHIN, async || {
            let text = self.skep(others[0], "status --json")?;
            let status: Value = serde_json::from_str(&text).unwrap();
            if status["can_fail"]["now"] == 0 { Ok(()) } else { Err(text) }
        })
        .await;
        self.start(&lost).await;
        self.settle().await;
    }

    /// Reads every file while these nodes are down, and settles again.
    pub(super) async fn reads_without(&mut self, lost: &[usize]) {
        lost.iter().for_each(|index| self.cluster.kill(*index));
        let reader = (0..self.machines.len()).find(|index| !lost.contains(index)).unwrap();
        self.check_files(reader, lost).await;
        self.start(lost).await;
        self.settle().await;
    }

    /// Restarts a node without one of its disks, reads every file, and puts the disk back.
    pub(super) async fn reads_without_disk(&mut self, index: usize, disk: usize) {
        let device = self.machines[index].disks[disk].device();
        let aside = device.with_extension("aside");
        for (from, to) in [(&device, &aside), (&aside, &device)] {
            self.cluster.kill(index);
            fs::rename(from, to).unwrap();
            self.start(&[index]).await;
            self.files.check(&self.cluster.client(index)).await;
        }
    }

    async fn check_files(&self, reader: usize, lost: &[usize]) {
        let wrong = self.files.first_mismatch(&self.cluster.client(reader), READABLE_WITHIN).await;
        assert_eq!(wrong, None, "without the nodes at {lost:?} of {}", self.machines.len());
    }

    fn next_path(&mut self) -> String {
        self.names += 1;
        path_of(self.names - 1)
    }

    async fn start(&mut self, indexes: &[usize]) {
        for index in indexes {
            self.cluster.spawn(*index, self.command(*index, "node"));
        }
        for index in indexes {
            self.cluster.wait_ready(*index).await;
        }
    }

    fn skep(&self, index: usize, line: &str) -> Result<String, String> {
        output(&mut self.command(index, line))
    }

    fn command(&self, index: usize, line: &str) -> Command {
        command(&self.machines[index].binary, &self.cluster, index, line)
    }
}

fn path_of(name: u64) -> String {
    format!("/common-files/{name}")
}

impl MemoryDisk {
    fn mount(mebibytes: u64) -> Self {
        let folder = TempDir::new().unwrap();
        let size = format!("size={mebibytes}m");
        output(
            Command::new("mount").args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(folder.path()),
        )
        .unwrap();
        Self(folder)
    }

    fn device(&self) -> PathBuf {
        self.0.path().join("device")
    }
}

impl Drop for MemoryDisk {
    fn drop(&mut self) {
        let _left_to_the_kernel = output(Command::new("umount").arg("--lazy").arg(self.0.path()));
    }
}
