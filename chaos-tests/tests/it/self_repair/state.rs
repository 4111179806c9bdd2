//! Damaged and diverged states of replicas.

use skep_chaos_tests::cluster::Cluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::processes::failpoints;
use skep_chaos_tests::skipped::{is_short_run, skip};
use skep_chaos_tests::wait::wait_for;

use super::{
    FILES, LIMIT, STEPS, SYSTEM, find, flip, node_folder, scrub, start, store, wait_for_status,
    wait_until_equal,
};

/// Makes the nodes purge their logs, so that a state cannot be rebuilt from the local log.
const SHORT_LOG: &[(&str, &str)] = &[("SKEP_RAFT_SNAPSHOT_COMMANDS", "100")];

/// Flips a bit in the first block of rows of all the group's files of one kind.
pub(super) fn damage(cluster: &Cluster, node: usize, group: usize, kind: &str) {
    flip(cluster, node, &[&format!("/groups/{group}-"), "/state-", kind], 12);
}

pub(super) async fn wait_counted(cluster: &Cluster, node: usize, group: usize, what: &str) {
    wait_for(what, LIMIT, async || counted(cluster, node, group, what).await).await;
}

async fn counted(cluster: &Cluster, node: usize, group: usize, what: &str) -> Result<(), String> {
    let (name, label) = (format!("skep_raft_{what}_total"), format!("group=\"{group}\""));
    match cluster.client(node).counter_of(&name, &label).await? {
        0 => Err(format!("none of group {group} on node {node}")),
        _ => Ok(()),
    }
}

/// Starts a cluster whose replica states have been written to files and whose datasource logs have
/// been purged.
pub(super) async fn filled(nodes: usize) -> (Cluster, Oracle) {
    let (cluster, mut oracle) = (start(nodes, SHORT_LOG).await, Oracle::default());
    store(&cluster, 0, &mut oracle, 105, 1_000).await;
    for node in 0..nodes {
        wait_counted(&cluster, node, FILES, "snapshots_built").await;
    }
    wait_until_equal(&cluster).await;
    (cluster, oracle)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damaged_states_are_rebuilt_while_running_and_at_start() {
    let (mut cluster, mut oracle) = filled(3).await;
    // The caches hide this damage from clients, so only a check that reads the files can find it.
    // A compaction can also rewrite the files from the caches, and leave nothing to rebuild.
    for group in [SYSTEM, FILES] {
        wait_for("a rebuild", LIMIT, async || {
            damage(&cluster, 0, group, ".sst");
            wait_until_equal(&cluster).await;
            counted(&cluster, 0, group, "replicas_rebuilt").await
        })
        .await;
    }
    store(&cluster, 0, &mut oracle, 3, 1_000).await;

    // Now a majority is damaged, and the rebuilt replicas are the only good ones.
    cluster.kill_nodes(&[1, 2]);
    for (node, kind) in [(1, ".sst"), (2, "MANIFEST")] {
        damage(&cluster, node, SYSTEM, kind);
        damage(&cluster, node, FILES, kind);
        cluster.start_unready(node);
    }
    wait_until_equal(&cluster).await;
    for node in [1, 2] {
        wait_counted(&cluster, node, SYSTEM, "replicas_rebuilt").await;
        wait_counted(&cluster, node, FILES, "replicas_rebuilt").await;
        oracle.check(&cluster.client(node)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_differs_from_the_majority_is_rebuilt() {
    if is_short_run("a_replica_that_differs_from_the_majority_is_rebuilt") {
        return;
    }
    if failpoints().is_empty() {
        return skip("a_replica_that_differs_from_the_majority_is_rebuilt", "no failpoints");
    }
    let (mut cluster, mut oracle) = (start(3, &[]).await, Oracle::default());
    cluster.kill(2);
    cluster.start_armed(2, "state-flip-bit:1");
    store(&cluster, 2, &mut oracle, 1, 1_000).await;
    scrub(&cluster).await;
    wait_counted(&cluster, 2, FILES, "replicas_diverged").await;
    wait_until_equal(&cluster).await;
    oracle.check(&cluster.client(2)).await;
    for node in 0..3 {
        let is_kept = !find(&node_folder(&cluster, node), &["/diverged-"]).is_empty();
        assert_eq!(is_kept, node == 2, "only the minority sets its state aside");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_last_copy_of_a_state_is_kept() {
    if is_short_run("the_last_copy_of_a_state_is_kept") {
        return;
    }
    let (mut cluster, oracle) = super::single_node::with_purged_log().await;
    cluster.stop(0).await;
    flip(&cluster, 0, &["/spare-1-", "MANIFEST"], 12);
    damage(&cluster, 0, FILES, "MANIFEST");
    cluster.start_again(0).await;
    wait_for_status(&cluster, 0, "a failed rebuild", |status| {
        status["warnings"].to_string().contains("group 1 on node 1 is damaged")
            && cluster.logs().contains("cannot be rebuilt yet")
    })
    .await;
    let mut others = Oracle::default();
    others.put(&cluster.client(0), "/personal-files/other", 10_000).await;
    assert_eq!(others.acknowledged(), 1, "the other groups and the device still work");
    // Flipping the same bit again undoes the damage. That works only if the node has kept its
    // damaged state instead of discarding it.
    cluster.kill(0);
    damage(&cluster, 0, FILES, "MANIFEST");
    cluster.start_again(0).await;
    oracle.check(&cluster.client(0)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rebuild_survives_a_crash_at_any_step() {
    if is_short_run("a_rebuild_survives_a_crash_at_any_step") || failpoints().is_empty() {
        return;
    }
    let (mut cluster, mut oracle) = filled(3).await;
    for step in STEPS.iter().filter(|step| step.starts_with("rebuild-")) {
        cluster.kill(2);
        damage(&cluster, 2, FILES, "MANIFEST");
        // Write while the node is down, so that the state it copies from a peer is ahead of its
        // log.
        store(&cluster, 0, &mut oracle, 5, 1_000).await;
        cluster.start_armed(2, &format!("{step}:1"));
        cluster.wait_ended(2, LIMIT).await;
        cluster.start_again(2).await;
        wait_until_equal(&cluster).await;
        oracle.check(&cluster.client(2)).await;
    }
}
