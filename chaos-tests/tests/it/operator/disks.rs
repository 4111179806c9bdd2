//! Disks are added, emptied, unmounted and copied while their nodes run.

use std::fs;
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::{Path, PathBuf};

use serde_json::Value;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::skipped::{is_short_run, skip};

use super::{fill, refused, rows, run, settled, until};

const IDENTITY: &str = "skep-device.json";

fn folder_of(cluster: &Cluster, index: usize) -> PathBuf {
    let mut folders = cluster.file.nodes[index].data.iter();
    folders.find(|folder| folder.join(IDENTITY).exists()).unwrap().clone()
}

/// Returns the row of the device in a folder, or null.
pub(super) fn device(status: &Value, folder: &Path) -> Value {
    let mut devices = rows(status, "devices").iter();
    devices.find(|row| row["label"] == folder.to_str().unwrap()).cloned().unwrap_or_default()
}

pub(super) fn warnings(status: &Value, words: &str) -> usize {
    status["warnings"].to_string().matches(words).count()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_empty_disk_is_refilled_unless_its_data_would_be_lost() {
    if is_short_run("an_empty_disk_is_refilled_unless_its_data_would_be_lost") {
        return;
    }
    let mut cluster = Cluster::start(ClusterOptions::nodes(3)).await;
    let oracle = fill(&cluster).await;
    let folders = [1, 2].map(|index| folder_of(&cluster, index));
    let before = settled(&cluster, 0).await;
    let [wiped, returning] = folders.each_ref().map(|it| device(&before, it)["id"].clone());
    refused(&cluster, 0, &format!("device replace {wiped} --yes"), "still works").await;

    for folder in &folders {
        fs::rename(folder, folder.with_extension("aside")).unwrap();
    }
    until(&cluster, 0, "two failures", |status| warnings(status, "has failed") == 2).await;
    folders.iter().for_each(|folder| fs::create_dir(folder).unwrap());
    until(&cluster, 0, "two refusals", |status| warnings(status, "would be lost") == 2).await;
    refused(&cluster, 0, &format!("device remove {wiped} --yes"), "would be lost").await;
    let copy = folders[0].with_extension("aside");
    refused(&cluster, 2, &format!("device add {} --node n1", copy.display()), "a copy").await;

    fs::remove_dir_all(&folders[1]).unwrap();
    fs::rename(folders[1].with_extension("aside"), &folders[1]).unwrap();
    let after = settled(&cluster, 0).await;
    assert_ne!(device(&after, &folders[0])["id"], wiped);
    assert_eq!(device(&after, &folders[1])["id"], returning);
    assert!(run(&cluster, 0, &format!("device replace {wiped} --yes")).await.contains("already"));
    cluster.kill(2);
    oracle.check(&cluster.client(0)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_added_disk_that_is_not_mounted_is_left_alone() {
    if is_short_run("an_added_disk_that_is_not_mounted_is_left_alone") {
        return;
    }
    let number = |path: &Path| path.metadata().unwrap().dev();
    let disk = tempfile::tempdir_in("/dev/shm").ok();
    let Some(disk) = disk.filter(|disk| number(disk.path()) != number(&std::env::temp_dir()))
    else {
        return skip("an_added_disk_that_is_not_mounted_is_left_alone", "no second file system");
    };
    let mut cluster = Cluster::start(ClusterOptions::nodes(1)).await;
    let oracle = fill(&cluster).await;
    let inner = folder_of(&cluster, 0).join("inner");
    refused(&cluster, 0, &format!("device add {}", inner.display()), "overlaps").await;
    refused(&cluster, 0, "device add disk", "absolute path").await;
    refused(&cluster, 0, "device drain 1", "last zone").await;
    let [added, third] = ["added", "third"].map(|name| cluster.folder().join(name));
    refused(&cluster, 0, &format!("device add {} --weight 0", added.display()), "weight").await;
    assert!(!added.exists() && !inner.exists(), "a refused command creates nothing");

    // A link to another file system stands for a mount, which would need privileges.
    symlink(disk.path(), &added).unwrap();
    run(&cluster, 0, &format!("device add {} --weight 1", added.display())).await;
    run(&cluster, 0, "device set-weight 1 1").await;
    until(&cluster, 0, "data to arrive", |now| device(now, &added)["shards"].as_u64() > Some(0))
        .await;
    settled(&cluster, 0).await;
    cluster.kill(0);
    fs::remove_file(&added).unwrap();
    fs::create_dir(&added).unwrap();
    cluster.start_again(0).await;
    until(&cluster, 0, "the reason", |status| warnings(status, "is not mounted") == 1).await;
    refused(&cluster, 0, "device replace 2 --yes --force", "is not mounted").await;
    fs::remove_dir(&added).expect("nothing was written below the mount point");
    symlink(disk.path(), &added).unwrap();
    assert_eq!(device(&settled(&cluster, 0).await, &added)["id"], 2);

    run(&cluster, 0, &format!("device replace 2 --path {} --yes", third.display())).await;
    assert_eq!(device(&settled(&cluster, 0).await, &added), Value::Null);
    oracle.check(&cluster.client(0)).await;
}
