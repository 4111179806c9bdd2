//! A restore loses a datasource that is newer than its backup.

use std::fs;

use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::skipped::is_short_run;

use super::{settled, store, succeeds};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_shards_of_a_lost_datasource_need_their_own_purge() {
    if is_short_run("the_shards_of_a_lost_datasource_need_their_own_purge") {
        return;
    }
    let mut cluster = ManualCluster::new(1).await;
    let mut oracle = Oracle::default();
    cluster.configure(false);
    let config = cluster.folder(0).join("skep.toml");
    let quick = "[collection]\norphan_seconds = 10\n";
    fs::write(&config, fs::read_to_string(&config).unwrap() + quick).unwrap();
    cluster.init(0).into_stdout().unwrap();
    cluster.start(0).await;
    store(&mut oracle, &cluster, "/common-files/kept", 10_000).await;
    for line in [
        "purge --unknown-shards --yes",
        "backup @backup",
        "datasource create later",
        "workspace create newer --datasource later",
        "workspace grant newer --user admin --permission rw",
    ] {
        succeeds(&cluster, 0, line).await;
    }
    store(&mut Oracle::default(), &cluster, "/newer/lost", 20_000).await;
    cluster.kill(0);
    fs::remove_dir_all(cluster.folder(0).join("node")).unwrap();
    succeeds(&cluster, 0, "restore-cluster @backup --prepare --force").await;
    succeeds(&cluster, 0, "restore-cluster @backup --yes").await;
    cluster.start(0).await;
    for line in ["purge --yes", "purge --unknown-shards", "worker resume sweep"] {
        succeeds(&cluster, 0, line).await;
    }
    settled(&cluster, 1, |status| status["advice"].to_string().contains("--unknown-shards")).await;
    assert!(succeeds(&cluster, 0, "purge --unknown-shards").await.contains("KiB of shards"));
    succeeds(&cluster, 0, "purge --unknown-shards --yes").await;
    settled(&cluster, 1, |status| status["devices"][0]["shards"] == 1).await;
    oracle.check(&cluster.client(0)).await;
}
