//! Cuts the power of one node or all nodes during writes. Each node has its own disk, which loses
//! unsynced data. A control test verifies that the harness detects a skipped sync.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use skep_chaos_tests::client::{Client, Outcome};
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::power::{Disk, is_skipped};
use skep_chaos_tests::processes::failpoints;
use skep_chaos_tests::skipped::{is_short_run, short_or_long, skip};
use skep_chaos_tests::wait::wait_for;
use tempfile::TempDir;
use tokio::task::JoinHandle;

use crate::failpoints::{SMALL, pad_log};

/// The size of each node's disk.
const DISK_MIB: u64 = 1024;
const NODES: usize = 3;
/// How long reads are retried before the test inspects the shards on the devices.
const LOSS_LIMIT: Duration = Duration::from_secs(30);
/// How long a start may take on a busy machine.
const START_LIMIT: Duration = Duration::from_secs(120);
/// How long a node may keep running after its log becomes unwritable.
const END_LIMIT: Duration = Duration::from_secs(20);
/// How long the log may take to roll over, be snapshotted and be purged.
const ROLLOVER_LIMIT: Duration = Duration::from_secs(60);
const WRITERS: usize = 6;

/// A cluster with one disk per node. The fields must drop in order: processes, mounts, images.
struct ClusterOnDisks {
    cluster: Cluster,
    disks: Vec<Disk>,
    _images: TempDir,
}

/// Background writers that run until stopped, each with its own oracle.
struct Writers {
    ending: Arc<AtomicBool>,
    written: Arc<AtomicU64>,
    tasks: Vec<JoinHandle<Oracle>>,
}

impl Writers {
    /// Starts writing through all nodes. Small files go to the log, larger ones to the devices.
    fn begin(cluster: &Cluster, round: u64) -> Self {
        let (ending, written) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
        let tasks = (0..WRITERS).map(|worker| {
            let (client, ending, written) =
                (cluster.client(worker % NODES), Arc::clone(&ending), Arc::clone(&written));
            tokio::spawn(write_until_stopped(
                client,
                round * 100 + u64::try_from(worker).unwrap(),
                ending,
                written,
            ))
        });
        Self { tasks: tasks.collect(), ending, written }
    }

    fn written(&self) -> u64 {
        self.written.load(Ordering::Relaxed)
    }

    /// Stops the writers and merges their oracles. Writes in flight during the power cut are
    /// unknown.
    async fn end(self, oracle: &mut Oracle) {
        self.ending.store(true, Ordering::Relaxed);
        for task in self.tasks {
            oracle.absorb(task.await.unwrap());
        }
    }
}

async fn write_until_stopped(
    client: Client,
    worker: u64,
    ending: Arc<AtomicBool>,
    written: Arc<AtomicU64>,
) -> Oracle {
    let mut oracle = Oracle::from_seed(worker * 1_000_000);
    let mut number = 0;
    while !ending.load(Ordering::Relaxed) {
        number += 1;
        let length = if number % 10 == 0 { 150_000 } else { 4_000 };
        match oracle.put(&client, &format!("/common-files/w{worker}-{number:05}.bin"), length).await
        {
            Outcome::Acknowledged => drop(written.fetch_add(1, Ordering::Relaxed)),
            // The power is off. Wait and retry, since the node may come back.
            Outcome::Unknown(_) | Outcome::Refused(..) => {
                tokio::time::sleep(skep_chaos_tests::wait::INTERVAL).await;
            }
        }
    }
    oracle
}

impl ClusterOnDisks {
    async fn start() -> Self {
        let images = TempDir::new().unwrap();
        let folder = images.path().join("cluster");
        std::fs::create_dir(&folder).unwrap();
        let disks = (1..=NODES)
            .map(|node| Disk::create(&folder, &format!("n{node}"), DISK_MIB).unwrap())
            .collect();
        // The images are next to the mount points. `skep dev` ignores files that are not its own.
        let environment = SMALL.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec();
        let cluster = Cluster::start(ClusterOptions {
            folder: Some(folder),
            environment,
            ..ClusterOptions::nodes(NODES)
        })
        .await;
        Self { cluster, disks, _images: images }
    }

    /// Writes `count` files of all size classes through all nodes.
    async fn write(&self, oracle: &mut Oracle, count: usize) {
        for index in 0..count {
            assert_eq!(
                oracle.put_next(&self.cluster.client(index % NODES), "/common-files").await,
                Outcome::Acknowledged
            );
        }
    }

    /// Waits until every node has built two more snapshots and unlinked its earlier log segments.
    async fn wait_for_log_rollover(&self, writers: &Writers) {
        let mut before = Vec::new();
        for index in 0..NODES {
            before
                .push((self.snapshots(index).await.unwrap(), newest_segment(&self.cluster, index)));
        }
        wait_for("every node to snapshot and purge its log", ROLLOVER_LIMIT, async || {
            pad_log(&self.cluster.client(0)).await;
            for (index, (snapshots, newest)) in before.iter().enumerate() {
                let (now, oldest) =
                    (self.snapshots(index).await?, oldest_segment(&self.cluster, index));
                if now < snapshots + 2 || oldest <= *newest {
                    let written = writers.written();
                    return Err(format!(
                        "node {index}: {now} snapshots (was {snapshots}), oldest segment {oldest} \
                         (must exceed {newest}), {written} files written"
                    ));
                }
            }
            Ok(())
        })
        .await;
    }

    async fn snapshots(&self, index: usize) -> Result<u64, String> {
        self.cluster.client(index).counter("skep_raft_snapshots_built_total").await
    }

    /// Cuts and restores the power of all nodes at once, without restarting the processes.
    async fn cut_all(&mut self) {
        Disk::cut_all(&self.disks).unwrap();
        self.cluster.kill_all();
        for disk in &mut self.disks {
            disk.remount().await.unwrap();
        }
    }

    /// Cuts the power of all nodes and describes the data that was lost, or returns `None`.
    ///
    /// # Panics
    /// If data is unavailable without evidence of loss, since the machine may just be slow.
    async fn loss_after_power_cut(&mut self, oracle: &Oracle) -> Option<String> {
        self.cut_all().await;
        if let Err(why) = self.cluster.try_start_all(START_LIMIT).await {
            let damaged =
                self.cluster.logs().lines().find(|line| reports_damage(line)).map(str::to_owned);
            return Some(
                damaged.unwrap_or_else(|| {
                    panic!("the nodes do not start but report no damage: {why}")
                }),
            );
        }
        let wrong = oracle.first_mismatch(&self.cluster.client(0), LOSS_LIMIT).await?;
        if !wrong.is_refused {
            return Some(wrong.why);
        }
        // The file is unreadable. Confirm the loss by asking each device for its shard.
        let path = wrong.path.strip_prefix('/').unwrap();
        let output =
            self.cluster.skep(0, &["debug", "chunk", "--path", path]).into_stdout().unwrap();
        let gone = output
            .lines()
            .filter(|line| line.contains(" missing ") || line.contains("damaged:"))
            .count();
        assert!(
            gone >= 2,
            "{}; and two of three shards are there, so this machine is slow: {output}",
            wrong.why
        );
        Some(format!("{gone} shards of {path} are gone"))
    }
}

/// Returns whether a log line reports corrupt or missing stored data.
fn reports_damage(line: &str) -> bool {
    [
        "is damaged",
        "was removed from this node's log",
        "does not follow",
        "but got entry",
        "can't be opened or rebuilt",
    ]
    .iter()
    .any(|word| line.contains(word))
}

/// Numbers of the segments of a node's log.
fn segments(cluster: &Cluster, index: usize) -> Vec<u64> {
    let folder = cluster.folder().join(format!("n{}", index + 1)).join("node/metadata/log");
    let names = std::fs::read_dir(&folder)
        .unwrap()
        .map(|file| file.unwrap().file_name().to_string_lossy().into_owned());
    let digits =
        |name: String| name.chars().filter(char::is_ascii_digit).collect::<String>().parse().ok();
    names.filter_map(digits).collect()
}

fn newest_segment(cluster: &Cluster, index: usize) -> u64 {
    segments(cluster, index).into_iter().max().expect("a node has a log")
}

fn oldest_segment(cluster: &Cluster, index: usize) -> u64 {
    segments(cluster, index).into_iter().min().expect("a node has a log")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn power_cuts_lose_nothing_that_was_acknowledged() {
    if is_skipped("power_cuts_lose_nothing_that_was_acknowledged") {
        return;
    }
    let mut on = ClusterOnDisks::start().await;
    let mut oracle = Oracle::default();
    on.write(&mut oracle, 16).await;
    for round in 0..short_or_long(1, 2) {
        // Cut all nodes during writes, while they take snapshots and create and unlink segments.
        let writers = Writers::begin(&on.cluster, 2 * round);
        on.wait_for_log_rollover(&writers).await;
        on.cut_all().await;
        writers.end(&mut oracle).await;
        on.cluster.start_all().await;
        for client in on.cluster.clients() {
            oracle.check(&client).await;
        }
        // Cut a single node. It exits because it cannot write its log, and the others continue.
        let index = usize::try_from(round).unwrap() % NODES;
        let writers = Writers::begin(&on.cluster, 2 * round + 1);
        let count = async |more: u64| {
            let started = writers.written();
            wait_for("files written", ROLLOVER_LIMIT, async || match writers.written() - started {
                done if done >= more => Ok(()),
                done => Err(format!("{done} of {more}")),
            })
            .await;
        };
        count(20).await;
        on.disks[index].cut().unwrap();
        on.cluster.wait_ended(index, END_LIMIT).await;
        count(20).await;
        writers.end(&mut oracle).await;
        on.disks[index].remount().await.unwrap();
        on.cluster.start_again(index).await;
        on.cluster.wait_repaired(0, Duration::from_secs(90)).await;
        oracle.check(&on.cluster.client(index)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_skipped_sync_is_detected() {
    if is_short_run("a_skipped_sync_is_detected") || is_skipped("a_skipped_sync_is_detected") {
        return;
    }
    if failpoints().is_empty() {
        skip("a_skipped_sync_is_detected", "the binary was built without the feature failpoints");
        return;
    }
    let honest = SMALL.to_vec();
    for failpoint in ["device-skip-sync", "log-skip-sync"] {
        let mut on = ClusterOnDisks::start().await;
        let mut oracle = Oracle::default();
        // As a control, run the same steps without skipping any sync.
        on.write(&mut oracle, 16).await;
        assert_eq!(on.loss_after_power_cut(&oracle).await, None, "no sync was skipped");
        let armed = format!("{failpoint}:on");
        on.cluster.set_environment(&[honest.as_slice(), &[("SKEP_FAILPOINTS", &armed)]].concat());
        on.cluster.restart_all().await;
        on.write(&mut oracle, 16).await;
        on.cluster.set_environment(&honest);
        let taken = on.loss_after_power_cut(&oracle).await;
        assert!(
            taken.is_some(),
            "{failpoint}: the power cut lost nothing, so this test cannot detect a missing sync"
        );
    }
}
