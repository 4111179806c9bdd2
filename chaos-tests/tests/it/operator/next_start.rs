//! A running node loses files that its next start needs.

use std::fs;

use skep_chaos_tests::client::Outcome;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::{LIMIT, fill, refused, run, until};
use crate::backup::{settled, store};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_key_forbids_a_stop_and_a_lost_log_ends_the_node() {
    if is_short_run("a_lost_key_forbids_a_stop_and_a_lost_log_ends_the_node") {
        return;
    }
    let strange_key = {
        let other = Cluster::start(ClusterOptions::nodes(1)).await;
        fs::read(other.folder().join("n1/master.key")).unwrap()
    };
    let mut cluster = Cluster::start(ClusterOptions::nodes(3)).await;
    let oracle = fill(&cluster).await;
    let own = cluster.folder().join("n3");
    for (name, contents, words) in [
        ("master.key", None, "master.key is missing"),
        ("master.key", Some(strange_key), "holds another master key"),
        ("master.key", Some(Vec::new()), "is not a master key"),
        ("node/skep-node.json", None, "skep-node.json is missing"),
    ] {
        let file = own.join(name);
        fs::copy(&file, own.join("aside")).unwrap();
        match contents {
            Some(contents) => fs::write(&file, contents).unwrap(),
            None => fs::remove_file(&file).unwrap(),
        }
        until(&cluster, 0, words, |status| status["warnings"].to_string().contains(words)).await;
        refused(&cluster, 0, "node ok-to-stop n3", words).await;
        run(&cluster, 0, "node ok-to-stop n2").await;
        fs::rename(own.join("aside"), &file).unwrap();
        run(&cluster, 0, "node ok-to-stop n3").await;
    }

    fs::rename(own.join("node/metadata/log"), own.join("aside")).unwrap();
    cluster.wait_ended(2, LIMIT).await;
    assert!(cluster.logs().contains("was deleted or unmounted"));
    refused(&cluster, 0, "node ok-to-stop n2", "would lose its quorum").await;
    oracle.check(&cluster.client(0)).await;
    wait_for("one cause", LIMIT, async || {
        let text = cluster.skep(0, &["status", "--brief"]).into_stdout()?;
        let is_short = !text.contains("group") && !text.contains("chunks have shards");
        if is_short && text.contains("skep node replace") { Ok(()) } else { Err(text) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_node_without_its_log_stays_up_for_a_backup() {
    let mut cluster = ManualCluster::new(1).await;
    cluster.configure(false);
    cluster.init(0).into_stdout().unwrap();
    cluster.start(0).await;
    let mut oracle = Oracle::default();
    store(&mut oracle, &cluster, "/common-files/file", 10_000).await;
    fs::rename(cluster.folder(0).join("node/metadata/log"), cluster.root().join("aside")).unwrap();
    let words = "the Raft log is gone";
    settled(&cluster, 1, |status| status["warnings"].to_string().contains(words)).await;
    let (status, text) = cluster.client(0).open("/readyz").await.unwrap();
    assert!(status.is_server_error() && text.contains(words), "{status}: {text}");
    let write = cluster.client(0).make_folder("/common-files/late").await;
    assert!(matches!(write, Outcome::Refused(..)), "{write:?}");
    let brief = cluster.skep(0, &["status", "--brief"]).into_stdout().unwrap();
    assert!(brief.starts_with("CRITICAL") && brief.matches(words).count() == 1, "{brief}");
    let refusal = cluster.skep(0, &["node", "ok-to-stop"]).into_stdout().unwrap_err();
    assert!(refusal.contains(words) && !refusal.contains("without this check"), "{refusal}");
    oracle.check(&cluster.client(0)).await;
    let target = cluster.root().join("backup");
    for step in ["run", "verify"] {
        cluster.skep(0, &["backup", step, target.to_str().unwrap()]).into_stdout().unwrap();
    }
}
