//! Tests nodes with a damaged log. Such a node must never use its old Raft ids again.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;

use skep_chaos_tests::cluster::Cluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::processes::failpoints;
use skep_chaos_tests::skipped::is_short_run;

use super::{
    LIMIT, SEGMENTS, STEPS, find, flip, node_folder, rows, start, store, wait_for_status,
    wait_until_equal,
};

/// The first node never joined, so it knows the others only from the cluster map.
const VICTIM: usize = 0;

/// Returns the names of the victim's replicas, each of which is a group and a Raft id.
fn placements(cluster: &Cluster) -> BTreeSet<OsString> {
    let folders = fs::read_dir(node_folder(cluster, VICTIM).join("node/metadata/groups"));
    folders.into_iter().flatten().flatten().map(|folder| folder.file_name()).collect()
}

async fn rejoin(cluster: &mut Cluster, old: &BTreeSet<OsString>) {
    cluster.start_again(VICTIM).await;
    wait_for_status(cluster, 1, "three voters in every group", |status| {
        let new = placements(cluster);
        assert!(new.is_disjoint(old), "a Raft id came back without its log: {new:?}");
        new.len() == old.len()
            && rows(status, "groups").all(|group| rows(group, "voters").count() == 3)
            && find(&node_folder(cluster, VICTIM), &["/abandoned/"]).is_empty()
    })
    .await;
    wait_until_equal(cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_with_a_damaged_log_rejoins_under_new_raft_ids() {
    let (mut cluster, mut oracle) = (start(3, &[]).await, Oracle::default());
    store(&cluster, VICTIM, &mut oracle, 4, 200_000).await;
    cluster.kill(VICTIM);
    let old = placements(&cluster);
    flip(&cluster, VICTIM, SEGMENTS, 30);
    rejoin(&mut cluster, &old).await;
    cluster.kill(2);
    store(&cluster, VICTIM, &mut oracle, 1, 1_000).await;
    oracle.check(&cluster.client(VICTIM)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_log_that_is_marked_as_outdated_is_abandoned() {
    if is_short_run("a_log_that_is_marked_as_outdated_is_abandoned") {
        return;
    }
    let (mut cluster, mut oracle) = (start(3, &[]).await, Oracle::default());
    store(&cluster, VICTIM, &mut oracle, 1, 1_000).await;
    cluster.kill(VICTIM);
    let (old, mark) = (placements(&cluster), "node/metadata/log/OUTDATED");
    let mark = node_folder(&cluster, VICTIM).join(mark);
    fs::write(&mark, "").unwrap();
    rejoin(&mut cluster, &old).await;
    assert!(!mark.exists());
    oracle.check(&cluster.client(VICTIM)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_node_notices_a_deleted_log_file_and_changes_nothing() {
    let (mut cluster, mut oracle) = (start(1, &[]).await, Oracle::default());
    store(&cluster, VICTIM, &mut oracle, 2, 1_000).await;
    cluster.kill(VICTIM);
    let newest = find(&node_folder(&cluster, VICTIM), SEGMENTS).pop().unwrap();
    let aside = cluster.folder().join("aside");
    fs::rename(&newest, &aside).unwrap();
    cluster.start_unready(VICTIM);
    cluster.wait_ended(VICTIM, LIMIT).await;
    assert!(cluster.logs().contains("the file is missing"));
    fs::rename(aside, newest).unwrap();
    cluster.start_again(VICTIM).await;
    oracle.check(&cluster.client(VICTIM)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rejoin_needs_a_quorum_and_survives_a_crash_at_any_step() {
    let name = "a_rejoin_needs_a_quorum_and_survives_a_crash_at_any_step";
    if is_short_run(name) || failpoints().is_empty() {
        return;
    }
    let (mut cluster, mut oracle) = (start(3, &[]).await, Oracle::default());
    // Only the victim and node 1 get these files. So once the victim has lost its log, it must not
    // form a quorum with node 2.
    cluster.kill(2);
    store(&cluster, VICTIM, &mut oracle, 4, 1_000).await;
    cluster.kill_nodes(&[VICTIM, 1]);
    let old = placements(&cluster);
    fs::remove_file(find(&node_folder(&cluster, VICTIM), SEGMENTS).pop().unwrap()).unwrap();
    cluster.start_unready(2);
    cluster.start_unready(VICTIM);
    cluster.wait_ended(VICTIM, LIMIT).await;
    assert_eq!(placements(&cluster), old);
    cluster.start_again(1).await;
    for step in STEPS.iter().filter(|step| step.starts_with("rejoin-")) {
        cluster.start_armed(VICTIM, &format!("{step}:1"));
        cluster.wait_ended(VICTIM, LIMIT).await;
    }
    assert!(placements(&cluster).is_empty(), "the last step was not reached");
    rejoin(&mut cluster, &old).await;
    oracle.check(&cluster.client(VICTIM)).await;
}
