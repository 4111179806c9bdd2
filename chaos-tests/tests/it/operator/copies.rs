//! A whole node is copied to another machine, by mistake or in order to move it.

use std::fs;
use std::process::Command;

use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::processes::skep_binary;

use crate::backup::{settled, store};

/// Copies the folders of a stopped node to a new machine, and returns that machine's index.
fn copy_node(cluster: &mut ManualCluster, from: usize) -> usize {
    let to = cluster.configure(false);
    let [source, target] = [from, to].map(|index| cluster.folder(index));
    let parts = ["node", "d1", "master.key"].map(|name| source.join(name));
    assert!(Command::new("cp").arg("-a").args(parts).arg(&target).status().unwrap().success());
    // On a real second machine, the device would have the same path as before.
    let list = target.join("node/devices.json");
    let text = fs::read_to_string(&list).unwrap();
    fs::write(list, text.replace(source.to_str().unwrap(), target.to_str().unwrap())).unwrap();
    to
}

fn assert_refused(cluster: &ManualCluster, index: usize) {
    let mut command = Command::new("timeout");
    command.arg("60").arg(skep_binary()).args(["node", "--config"]);
    let output = command.arg(cluster.folder(index).join("skep.toml")).output().unwrap();
    let text = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{text}");
    assert!(text.contains("a copy of node 2") && text.contains("skep join"), "{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_of_a_running_node_is_refused_and_a_stopped_node_can_move() {
    let (mut cluster, mut oracle) = (ManualCluster::new(5).await, Oracle::default());
    for index in 0..3 {
        cluster.configure(false);
        let output = match index {
            0 => cluster.init(0),
            _ => {
                cluster.join(index, cluster.skep(0, &["join-token"]).into_stdout().unwrap().trim())
            }
        };
        output.into_stdout().unwrap();
        cluster.start(index).await;
    }
    settled(&cluster, 3, |_status| true).await;
    store(&mut oracle, &cluster, "/common-files/file", 300_000).await;
    cluster.kill(1);
    let mistake = copy_node(&mut cluster, 1);
    cluster.start(1).await;
    assert_refused(&cluster, mistake);
    oracle.check(&cluster.client(1)).await;

    cluster.kill(1);
    assert_refused(&cluster, mistake);
    let moved = copy_node(&mut cluster, 1);
    cluster.start(moved).await;
    // After these reads, both peers know the new address. The old folder does not.
    for index in [0, 2] {
        oracle.check(&cluster.client(index)).await;
    }
    assert_refused(&cluster, 1);
    oracle.check(&cluster.client(moved)).await;
}
