//! When a device is full, writes use other devices or fail with 507. Reads and deletions still
//! work.

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use reqwest::{Method, StatusCode};
use serde_json::json;
use skep_chaos_tests::client::{Client, Outcome};
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::power::{Disk, is_skipped};
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;
use tempfile::TempDir;

const DISK_MIB: u64 = 128;
const FILE_BYTES: usize = 5 << 20;

/// Creates a small disk for a node's only device.
fn small_device(cluster: &Path, node: usize) -> Disk {
    let folder = cluster.join(format!("n{node}"));
    std::fs::create_dir_all(&folder).unwrap();
    Disk::create(&folder, "d1", DISK_MIB).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_go_around_a_full_device() {
    if is_short_run("writes_go_around_a_full_device") {
        return;
    }
    if is_skipped("writes_go_around_a_full_device") {
        return;
    }
    let images = TempDir::new().unwrap();
    let folder = images.path().join("cluster");
    let _disk = small_device(&folder, 2);
    // The automatic profile would choose 1+1, and leave so small a device out.
    let arguments = vec!["--profile".to_owned(), "2+1".to_owned()];
    let options = ClusterOptions { folder: Some(folder), arguments, ..ClusterOptions::nodes(3) };
    let cluster = Cluster::start(options).await;
    let mut oracle = Oracle::default();
    // At 2+1 each device gets half of every file: more than the small one holds.
    let files = usize::try_from(DISK_MIB).unwrap() * 5 / 10;
    for file in 0..files {
        let client = cluster.client(file % 3);
        assert_eq!(
            oracle.put(&client, &format!("/common-files/{file}.bin"), FILE_BYTES).await,
            Outcome::Acknowledged,
            "file {file}"
        );
    }
    let status = cluster.status(0).unwrap();
    assert!(status["below_profile"].as_u64().unwrap() > 0, "the device never got full: {status}");
    oracle.check(&cluster.client(1)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_cluster_rejects_writes_with_507_and_serves_reads() {
    if is_skipped("a_full_cluster_rejects_writes_with_507_and_serves_reads") {
        return;
    }
    let images = TempDir::new().unwrap();
    let folder = images.path().join("cluster");
    let _disk = small_device(&folder, 1);
    let cluster =
        Cluster::start(ClusterOptions { folder: Some(folder), ..ClusterOptions::nodes(1) }).await;
    let client = cluster.client(0);
    let mut oracle = Oracle::default();
    let most = usize::try_from(DISK_MIB).unwrap() / 5 + 5;
    let mut refused = None;
    for file in 0..most {
        match oracle.put(&client, &format!("/common-files/{file}.bin"), FILE_BYTES).await {
            Outcome::Acknowledged => {}
            other => {
                refused = Some((file, other));
                break;
            }
        }
    }
    let (file, outcome) = refused.expect("the disk fills up before all files are written");
    assert!(file > 10, "refused after {file} files already: {outcome:?}");
    let Outcome::Refused(status, text) = outcome else { panic!("{outcome:?}") };
    assert_eq!(status, StatusCode::INSUFFICIENT_STORAGE, "{text}");
    assert!(text.contains("full"), "{text}");
    oracle.check(&client).await;
    // Inline files and deletions still succeed.
    assert_eq!(oracle.put(&client, "/common-files/small.txt", 100).await, Outcome::Acknowledged);
    assert_eq!(client.delete("/common-files/0.bin").await, Outcome::Acknowledged);
}

pub(crate) async fn delete_permanently(client: &Client, path: &str) {
    let token = client.token().await.unwrap();
    let delete = json!({"Nodes": [{"Path": path}], "RemovePermanently": true});
    let answer = client.rest(&token, Method::POST, "/a/tree/delete", Some(delete)).await.unwrap();
    assert_eq!(answer.0, StatusCode::OK, "{path} is deleted");
}

fn has_purged(cluster: &Cluster) -> bool {
    let lines = cluster.skep(0, &["audit", "search", "+Action:purge-deleted"]).into_stdout();
    lines.unwrap().contains("purge-deleted")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_disk_keeps_the_history_until_it_is_purged() {
    let name = "a_full_disk_keeps_the_history_until_it_is_purged";
    if is_short_run(name) || is_skipped(name) {
        return;
    }
    let images = TempDir::new().unwrap();
    let folder = images.path().join("cluster");
    let _disk = small_device(&folder, 1);
    let cluster =
        Cluster::start(ClusterOptions { folder: Some(folder), ..ClusterOptions::nodes(1) }).await;
    let (client, mut oracle) = (cluster.client(0), Oracle::default());
    let keep_least = ["datasource", "set", "pydiods1", "--policy", "none", "--yes"];
    cluster.skep(0, &keep_least).into_stdout().unwrap();
    let doomed = client.put("/common-files/doomed", vec![7; 4 * FILE_BYTES].into()).await;
    assert_eq!(doomed, Outcome::Acknowledged);
    let past = format!("/common-files@{}/doomed", crate::retention::now());
    delete_permanently(&client, "common-files/doomed").await;
    for file in 0.. {
        match oracle.put(&client, &format!("/common-files/{file}"), 2 << 20).await {
            Outcome::Acknowledged => assert!(file < DISK_MIB, "the disk never fills up"),
            Outcome::Refused(StatusCode::INSUFFICIENT_STORAGE, _) => break,
            other => panic!("{other:?}"),
        }
    }
    // Release 0.3.0 purged under this policy after 30 seconds.
    tokio::time::sleep(Duration::from_secs(45)).await;
    assert!(!has_purged(&cluster), "nobody has asked for it");
    assert!(client.get(&past).await.unwrap().is_some());
    let warnings = cluster.status(0).unwrap()["warnings"].to_string();
    assert!(warnings.contains("20.00 MiB; if nobody needs them back, `skep purge`"), "{warnings}");
    cluster.skep(0, &["purge", "--yes"]).into_stdout().unwrap();
    wait_for("room for a file", Duration::from_secs(120), async || {
        match oracle.put(&client, "/common-files/new", FILE_BYTES).await {
            Outcome::Acknowledged => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await;
    assert!(has_purged(&cluster), "the purge is audited");
    oracle.check(&client).await;
}

/// Fills a file system to the last byte.
fn fill(folder: &Path) {
    let mut ballast = std::fs::File::create(folder.join("ballast")).unwrap();
    for bytes in [1 << 20, 4096, 1] {
        while ballast.write_all(&vec![1; bytes]).is_ok() {}
        // A sync releases blocks that the file system had reserved for delayed allocation.
        let _may_be_full = ballast.sync_data();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_starts_on_a_full_disk_and_serves_reads_and_deletions() {
    if is_short_run("node_starts_on_a_full_disk_and_serves_reads_and_deletions") {
        return;
    }
    if is_skipped("node_starts_on_a_full_disk_and_serves_reads_and_deletions") {
        return;
    }
    let images = TempDir::new().unwrap();
    // The disk holds the data folder, the device and another program's ballast file.
    let disk = Disk::create(images.path(), "disk", 400).unwrap();
    let folder = disk.folder().join("cluster");
    let mut cluster =
        Cluster::start(ClusterOptions { folder: Some(folder), ..ClusterOptions::nodes(1) }).await;
    let mut oracle = Oracle::default();
    for file in 0..4 {
        assert_eq!(
            oracle.put(&cluster.client(0), &format!("/common-files/{file}"), 9_000).await,
            Outcome::Acknowledged
        );
        assert_eq!(
            cluster
                .client(0)
                .put(&format!("/common-files/doomed-{file}"), Bytes::from_static(b"x"))
                .await,
            Outcome::Acknowledged
        );
    }
    wait_for("space to be set aside", Duration::from_secs(20), async || {
        let metadata = disk
            .folder()
            .join("cluster/n1/node/metadata/log/set-aside")
            .metadata()
            .map_err(|error| error.to_string())?;
        if metadata.len() > 0 { Ok(()) } else { Err("none yet".to_owned()) }
    })
    .await;
    // A running node would release its reserve meanwhile, and the ballast would take that too.
    cluster.freeze(0);
    fill(disk.folder());
    cluster.thaw(0);
    for start in 0..3 {
        // The free space is measured once a second.
        wait_for("a refusal", Duration::from_secs(20), async || {
            match oracle.put(&cluster.client(0), "/common-files/more", 3_000).await {
                Outcome::Refused(StatusCode::INSUFFICIENT_STORAGE, _) => Ok(()),
                other => Err(format!("{other:?}")),
            }
        })
        .await;
        oracle.check(&cluster.client(0)).await;
        assert_eq!(
            cluster.client(0).delete(&format!("/common-files/doomed-{start}")).await,
            Outcome::Acknowledged
        );
        cluster.stop(0).await;
        cluster.start_again(0).await;
    }
    oracle.check(&cluster.client(0)).await;
}
