//! Converts a cluster that commit d1205f2a wrote. `record.sh` describes the archive.

use std::fs;
use std::process::Command;

use reqwest::Method;
use serde_json::{Value, json};
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::processes::skep_binary;

use super::answers::assert_same_answers;
use super::release::newest_level;
use super::stored_data::start_all;
use super::{assert_intact, json, output, refused, skep, succeeds, workspace};
use crate::backup::store;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_of_the_first_format_is_converted_whole() {
    let mut cluster = unpack().await;
    let before = digest_of_old(&cluster);
    convert(&cluster, "old", "new").unwrap();
    assert_eq!(digest_of_old(&cluster), before);
    prepare(&cluster, "new", 3);
    skep(&cluster, 0, "restore-cluster new/backup --yes").unwrap();
    start_all(&mut cluster).await;
    assert_eq!(json(&cluster, 0, "upgrade status").await["level"], newest_level());
    assert_same_answers(&cluster, 1).await;

    let alice = cluster.client(2).signed_in_as("alice", "a-password-for-tests");
    let recycled = json!({"Nodes": [{"Path": "plans/recycle_bin/recycled"}]});
    for (request, status) in [
        (alice.request(Method::POST, "/a/tree/restore").json(&recycled), 200),
        (alice.request(Method::GET, "/dav/plans/deep/er/recycled"), 200),
        (alice.request(Method::PUT, "/dav/personal-files/own/file").body("new"), 204),
    ] {
        let answer = request.send().await.unwrap();
        assert_eq!(answer.status(), status, "{:?}", answer.text().await);
    }
    let above_root = alice.request(Method::DELETE, "/dav/common-files/teams").send().await;
    assert!(above_root.unwrap().status().is_client_error());
    store(&mut Oracle::default(), &cluster, "/common-files/new", 200_000).await;
    assert_intact(&cluster).await;
    succeeds(&cluster, 0, "debug check").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_conversion_that_would_lose_something_says_so_and_can_be_repeated() {
    let cluster = unpack().await;
    refused(&cluster, 0, "node --set node.data_dir=../old/n1/node", "upgrade first-format").await;
    for (sources, why) in [
        ("crashed old/n1/d1 old/n2/d1 old/n3/d1", "may lack its last changes"),
        ("old/n1", "may lack its last changes"),
        ("old crashed", "is a copy of"),
        ("answers", "found no data folder"),
    ] {
        let error = convert(&cluster, sources, "new").unwrap_err();
        assert!(error.contains(why), "{sources}: {error}");
    }
    // The refused attempts have left an unfinished target. One of three nodes may be missing.
    let converted = convert(&cluster, "old/n1 old/n3", "new").unwrap();
    assert_eq!(converted["devices"][1]["new_folder"], Value::Null, "{converted}");
    assert!(convert(&cluster, "old", "new").unwrap_err().contains("already holds"));

    let error = convert(&cluster, "old/n1 old/n2/node", "short").unwrap_err();
    assert!(error.contains("too few intact shards"), "{error}");
    prepare(&cluster, "short", 1);
    let report = skep(&cluster, 0, "restore-cluster short/backup").unwrap();
    assert!(report.contains("unreadable: pydiods1 \"/teams/plans/long\""), "{report}");
}

async fn unpack() -> ManualCluster {
    let mut cluster = ManualCluster::new(3).await;
    let archive = workspace().join("chaos-tests/fixtures/first-format/cluster.tar.gz");
    output(Command::new("tar").arg("-xozf").arg(archive).current_dir(cluster.root())).unwrap();
    for _ in 0..3 {
        let index = cluster.configure(false);
        let key = cluster.root().join("old/n1/master.key");
        fs::copy(key, cluster.folder(index).join("master.key")).unwrap();
    }
    cluster
}

fn convert(cluster: &ManualCluster, sources: &str, target: &str) -> Result<Value, String> {
    let line = format!("upgrade first-format {sources} --master-key n1/master.key --to {target}");
    let mut command = Command::new(skep_binary());
    command.args(line.split(' ')).arg("--json").current_dir(cluster.root());
    output(&mut command).map(|text| serde_json::from_str(&text).unwrap())
}

/// Gives the first nodes their new devices, and prepares them for the restore.
fn prepare(cluster: &ManualCluster, target: &str, nodes: usize) {
    for (index, id) in (0..nodes).zip(1..) {
        let device = cluster.root().join(format!("{target}/node-{id}-device-{id}"));
        fs::rename(device, cluster.folder(index).join("d1")).unwrap();
        skep(cluster, index, &format!("restore-cluster {target}/backup --prepare")).unwrap();
    }
}

fn digest_of_old(cluster: &ManualCluster) -> String {
    let script = "find old -type f -exec cksum {} + | sort";
    output(Command::new("sh").args(["-c", script]).current_dir(cluster.root())).unwrap()
}
