//! A node serves while one of its devices rebuilds its index.

use serde_json::Value;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::skipped::is_short_run;

use super::{LIMIT, find, node_folder, scrub, store, wait_for_status};

fn is_rebuilding(status: &Value) -> bool {
    status["warnings"].to_string().contains("is rebuilding its index")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_serves_while_a_device_rebuilds_its_index() {
    if is_short_run("a_node_serves_while_a_device_rebuilds_its_index") {
        return;
    }
    let environment = vec![("SKEP_HEALING_GRACE_SECONDS".to_owned(), "3".to_owned())];
    let arguments = ["--devices-per-node", "3"].map(str::to_owned).into();
    let options = ClusterOptions { arguments, environment, ..ClusterOptions::nodes(1) };
    let mut cluster = Cluster::start(options).await;
    let mut oracle = Oracle::default();
    store(&cluster, 0, &mut oracle, 30, 300_000).await;
    cluster.wait_repaired(0, LIMIT).await;
    cluster.stop(0).await;
    let current = find(&node_folder(&cluster, 0), &["/index/CURRENT"]).remove(0);
    std::fs::remove_dir_all(current.parent().unwrap()).unwrap();

    // The first rebuild is interrupted.
    for is_last in [false, true] {
        cluster.start_armed(0, "device-slow-replay:1000");
        cluster.wait_node_ready(0).await;
        oracle.check(&cluster.client(0)).await;
        store(&cluster, 0, &mut oracle, 1, 300_000).await;
        let status = cluster.status(0).unwrap();
        assert!(is_rebuilding(&status) && status["full_redundancy"] == false, "{status}");
        if !is_last {
            cluster.stop(0).await;
        }
    }
    wait_for_status(&cluster, 0, "the device", |status| status["full_redundancy"] == true).await;
    let status = scrub(&cluster).await;
    assert!(!is_rebuilding(&status), "{status}");
    assert_eq!(status["scrubs"][super::FILES]["absent_shards"], 0);
    for unwanted in ["rebuilding a device that is silent", "tasks did not stop in time"] {
        assert!(!cluster.logs().contains(unwanted), "{unwanted}");
    }
}
