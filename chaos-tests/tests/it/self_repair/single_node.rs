//! A single node has no peer, so it repairs itself from its spares and its log.

use std::fs;
use std::os::unix::fs::MetadataExt;

use skep_chaos_tests::cluster::Cluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::state::{damage, filled, wait_counted};
use super::{
    FILES, LIMIT, SEGMENTS, SYSTEM, find, flip, node_folder, restore_offline, run, start, store,
    wait_for_status,
};

/// Damages the log while the node runs, and waits until all its segments have been replaced.
async fn replace_log(cluster: &Cluster) {
    let old = find(&node_folder(cluster, 0), SEGMENTS);
    flip(cluster, 0, SEGMENTS, 30);
    run(cluster, &["scrub"]).await;
    wait_for_status(cluster, 0, "new segments", |status| {
        status["warnings"].to_string().contains("the Raft log was damaged")
            && status["warning_kinds"].to_string().contains("log_damaged")
            && old.iter().all(|segment| !segment.exists())
    })
    .await;
}

/// Returns a node whose log has only its last few files.
pub(super) async fn with_purged_log() -> (Cluster, Oracle) {
    let (cluster, mut oracle) = filled(1).await;
    wait_counted(&cluster, 0, FILES, "spares_written").await;
    replace_log(&cluster).await;
    store(&cluster, 0, &mut oracle, 5, 10_000).await;
    (cluster, oracle)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_node_repairs_its_log_and_its_states() {
    let (mut cluster, oracle) = with_purged_log().await;
    cluster.kill(0);
    let inodes = |part| -> Vec<u64> {
        let files = find(&node_folder(&cluster, 0), &[part, ".sst"]);
        files.iter().map(|file| file.metadata().unwrap().ino()).collect()
    };
    let (spares, states) = (inodes("/spare-"), inodes("/state-"));
    assert!(!spares.is_empty() && spares.iter().all(|file| !states.contains(file)));
    damage(&cluster, 0, SYSTEM, "MANIFEST");
    damage(&cluster, 0, FILES, ".sst");
    cluster.start_again(0).await;
    let backup = cluster.folder().join("backup");
    cluster.skep(0, &["backup", backup.to_str().unwrap()]).into_stdout().unwrap();
    oracle.check(&cluster.client(0)).await;
    wait_counted(&cluster, 0, FILES, "replicas_rebuilt").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_spare_is_replaced_and_an_offline_backup_uses_it() {
    if is_short_run("a_damaged_spare_is_replaced_and_an_offline_backup_uses_it") {
        return;
    }
    let (mut cluster, mut oracle) = with_purged_log().await;
    let old = find(&node_folder(&cluster, 0), &["/spare-1-"]);
    flip(&cluster, 0, &["/spare-1-", ".sst"], 12);
    run(&cluster, &["scrub"]).await;
    let is_gone = || old.iter().all(|file| !file.exists());
    wait_for("a new spare", LIMIT, async || is_gone().then_some(()).ok_or_else(String::new)).await;
    store(&cluster, 0, &mut oracle, 5, 1_000).await;
    cluster.kill(0);
    damage(&cluster, 0, FILES, ".sst");
    assert!(restore_offline(&mut cluster, &[]).await.contains("the metadata is complete"));
    oracle.check(&cluster.client(0)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_offline_backup_replays_the_intact_entries_of_a_damaged_log() {
    let (mut cluster, mut oracle) = (start(1, &[]).await, Oracle::default());
    store(&cluster, 0, &mut oracle, 5, 10_000).await;
    cluster.kill(0);
    flip(&cluster, 0, SEGMENTS, 30);
    fs::remove_dir_all(node_folder(&cluster, 0).join("node/metadata/groups")).unwrap();
    let report = restore_offline(&mut cluster, &[]).await;
    assert!(report.contains("the log is damaged") && !report.contains("EMPTY"), "{report}");
    oracle.check(&cluster.client(0)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_datasource_of_which_nothing_is_left_does_not_cost_the_others() {
    if is_short_run("a_datasource_of_which_nothing_is_left_does_not_cost_the_others") {
        return;
    }
    let (mut cluster, oracle) = with_purged_log().await;
    cluster.kill(0);
    flip(&cluster, 0, &["/spare-2-", "MANIFEST"], 12);
    damage(&cluster, 0, 2, "MANIFEST");
    assert!(restore_offline(&mut cluster, &[]).await.contains("so it is EMPTY"));
    oracle.check(&cluster.client(0)).await;
}
