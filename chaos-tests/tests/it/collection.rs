//! Garbage collection reclaims the space of deleted files and leaves live files intact.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use reqwest::{Method, StatusCode};
use skep_chaos_tests::client::Outcome;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::content::random_bytes;
use skep_chaos_tests::hostile::upload;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

/// The files add up to 5 GB.
const FILES: usize = 3_200;
/// One in this many files is kept.
const KEPT_OF: usize = 5;
/// Covers one second of history, two seconds of grace and the leaders' polling intervals.
const FREED_WITHIN: Duration = Duration::from_secs(90);
/// A device's overhead: its index and its active segment.
const OVERHEAD_BYTES: u64 = 6 << 20;

/// Returns the disk usage of a folder, as `du` reports it.
fn allocated_bytes(folder: &Path) -> u64 {
    let Ok(entries) = std::fs::read_dir(folder) else { return 0 };
    let of_entry = |entry: std::fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => allocated_bytes(&entry.path()),
        Ok(metadata) => metadata.blocks() * 512,
        Err(_removed_meanwhile) => 0,
    };
    entries.flatten().map(of_entry).sum()
}

fn devices_bytes(cluster: &Cluster) -> u64 {
    let folders = cluster
        .file
        .nodes
        .iter()
        .flat_map(|node| &node.data)
        .filter(|folder| folder.ends_with("d1"));
    folders.map(|folder| allocated_bytes(folder)).sum()
}

/// Starts a cluster that retains deleted data for only a few seconds.
pub(crate) async fn start_with_short_retention(options: ClusterOptions) -> Cluster {
    let arguments = ["--collect-after", "2s"].map(str::to_owned).into();
    let cluster = Cluster::start(ClusterOptions { arguments, ..options }).await;
    cluster
        .skep(0, &["datasource", "set", "pydiods1", "--history", "1s", "--policy", "none", "--yes"])
        .into_stdout()
        .unwrap();
    cluster
        .skep(0, &["workspace", "set", "common-files", "--skip-recycle", "true"])
        .into_stdout()
        .unwrap();
    cluster
}

/// Waits until device usage is at most 10% above the size of the live files.
async fn wait_until_freed(cluster: &Cluster, live_bytes: u64) {
    let nodes = u64::try_from(cluster.file.nodes.len()).unwrap();
    wait_for("space to be reclaimed", FREED_WITHIN, async || {
        let (taken, wanted) =
            (devices_bytes(cluster), live_bytes + live_bytes / 10 + nodes * OVERHEAD_BYTES);
        if taken <= wanted {
            Ok(())
        } else {
            Err(format!("devices use {taken} bytes, expected at most {wanted}"))
        }
    })
    .await;
}

/// Waits until no device holds a shard. Orphans can take two sweeps to disappear.
pub(crate) async fn wait_until_no_shard_is_left(cluster: &Cluster) {
    wait_for("all shards to be deleted", 2 * FREED_WITHIN, async || {
        let status = cluster.status(0)?;
        let devices = status["devices"].as_array().unwrap();
        let empty = devices.iter().filter(|row| row["state"] == "active" && row["shards"] == 0);
        if empty.count() == cluster.file.nodes.len() { Ok(()) } else { Err(status.to_string()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_space_is_reclaimed() {
    if is_short_run("deleted_space_is_reclaimed") {
        return;
    }
    let cluster = start_with_short_retention(ClusterOptions::nodes(3)).await;
    let (mut kept, mut deleted, mut live_bytes) =
        (Oracle::from_seed(1), Oracle::from_seed(1_000), 0);
    for file in 0..FILES {
        // Large shards are freed by hole punching, small ones by compacting their segment.
        let length = if file % 2 == 0 { 3 << 20 } else { 40_000 };
        let (client, path) = (cluster.client(file % 3), format!("/common-files/file-{file}.bin"));
        if file % KEPT_OF == 0 {
            // 2+1 shards of a large file, two whole copies of a small one.
            live_bytes += if length > 128 << 10 { length * 3 / 2 } else { length * 2 };
            assert_eq!(kept.put(&client, &path, length).await, Outcome::Acknowledged);
        } else {
            assert_eq!(deleted.put(&client, &path, length).await, Outcome::Acknowledged);
        }
    }
    for file in (0..FILES).filter(|file| file % KEPT_OF != 0) {
        assert_eq!(
            cluster.client(file % 3).delete(&format!("/common-files/file-{file}.bin")).await,
            Outcome::Acknowledged
        );
    }
    let live_bytes = u64::try_from(live_bytes).unwrap();
    wait_until_freed(&cluster, live_bytes).await;
    wait_for("the status to agree with the disks", FREED_WITHIN, async || {
        let (disk, taken) = (cluster.status(0)?["disk"].take(), devices_bytes(&cluster));
        let is_near = |name: &str, bytes: u64| {
            disk[name].as_u64().is_some_and(|shown| shown.abs_diff(bytes) <= bytes / 20)
        };
        let report = format!("{live_bytes} bytes are live and {taken} are taken; status: {disk}");
        if is_near("live_bytes", live_bytes) && is_near("total_bytes", taken) {
            println!("{report}");
            return Ok(());
        }
        Err(report)
    })
    .await;
    for client in cluster.clients() {
        kept.check(&client).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refused_uploads_leave_nothing() {
    if is_short_run("refused_uploads_leave_nothing") {
        return;
    }
    let cluster = start_with_short_retention(ClusterOptions::nodes(3)).await;
    let client = cluster.client(0);
    cluster
        .skep(0, &["workspace", "set", "common-files", "--quota", "1MiB"])
        .into_stdout()
        .unwrap();
    for size in [9 << 20, 80 << 20] {
        // Without a Content-Length, the node cannot reject the upload before it receives the body.
        let pieces = random_bytes(7, size)
            .chunks(64 << 10)
            .map(|piece| Ok::<_, std::io::Error>(Bytes::copy_from_slice(piece)))
            .collect::<Vec<_>>();
        let body = reqwest::Body::wrap_stream(futures_util::stream::iter(pieces));
        let answer =
            client.request(Method::PUT, "/dav/common-files/refused.bin").body(body).send().await;
        let status = answer.map(|answer| answer.status());
        assert!(
            status.as_ref().is_ok_and(|status| *status == StatusCode::INSUFFICIENT_STORAGE)
                || status.is_err(),
            "{status:?}"
        );
    }
    wait_until_freed(&cluster, 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_download_finishes_although_its_file_is_deleted() {
    if is_short_run("a_slow_download_finishes_although_its_file_is_deleted") {
        return;
    }
    let cluster = start_with_short_retention(ClusterOptions::nodes(3)).await;
    let client = cluster.client(0);
    // The file is much larger than the node's read-ahead and the sockets' buffers.
    let bytes = random_bytes(3, 60 << 20);
    let paths = ["/common-files/read.bin", "/common-files/unread.bin"];
    for path in paths {
        assert_eq!(client.put(path, bytes.clone()).await, Outcome::Acknowledged);
    }
    let download = client.request(Method::GET, "/dav/common-files/read.bin").send().await.unwrap();
    for path in paths {
        assert_eq!(client.delete(path).await, Outcome::Acknowledged);
    }
    // The unread file was deleted last. Once its space is freed, the other file's grace period is
    // over too, and only the download's lease (its pin) keeps its shards.
    wait_until_freed(&cluster, 90 << 20).await;
    assert!(download.bytes().await.unwrap() == bytes, "the download differs from the file");
    wait_until_no_shard_is_left(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_repeated_after_a_disconnect_at_its_end_is_readable() {
    if is_short_run("an_upload_repeated_after_a_disconnect_at_its_end_is_readable") {
        return;
    }
    let cluster = start_with_short_retention(ClusterOptions::nodes(3)).await;
    let (client, path) = (cluster.client(0), "/common-files/repeated.bin");
    let rounds = 100;
    for round in 0..rounds {
        let bytes = random_bytes(round, 68 << 20);
        let delay = Duration::from_micros(500 + 7_500 * round / rounds);
        upload::broken_off(&client, path, bytes.clone(), bytes.len(), delay).await;
        assert_eq!(client.put(path, bytes.clone()).await, Outcome::Acknowledged);
        assert!(cluster.client(1).get(path).await.unwrap() == Some(bytes), "round {round}");
    }
}
