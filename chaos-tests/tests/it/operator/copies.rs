//! A whole node is copied to another machine, by mistake or in order to move it, or is put back
//! to an old copy.

use std::fs;
use std::process::Command;

use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::processes::skep_binary;
use skep_chaos_tests::skipped::is_short_run;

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

/// Runs a node until it ends, and returns its exit code and its messages.
fn run_to_end(cluster: &ManualCluster, index: usize) -> (Option<i32>, String) {
    let mut command = Command::new("timeout");
    command.arg("60").arg(skep_binary()).args(["node", "--config"]);
    let output = command.arg(cluster.folder(index).join("skep.toml")).output().unwrap();
    (output.status.code(), String::from_utf8_lossy(&output.stderr).into_owned())
}

fn assert_refused(cluster: &ManualCluster, index: usize) {
    let (code, text) = run_to_end(cluster, index);
    assert_eq!(code, Some(1), "{text}");
    assert!(text.contains("a copy of node 2") && text.contains("skep join"), "{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_of_a_running_node_is_refused_and_a_stopped_node_can_move() {
    if is_short_run("a_copy_of_a_running_node_is_refused_and_a_stopped_node_can_move") {
        return;
    }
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
    let mut adopt = Command::new(skep_binary());
    adopt.args(["device", "adopt"]).arg(cluster.folder(moved).join("d1"));
    assert!(adopt.status().unwrap().success());
    cluster.start(moved).await;
    // After these reads, both peers know the new address. The old folder does not.
    for index in [0, 2] {
        oracle.check(&cluster.client(index)).await;
    }
    assert_refused(&cluster, 1);
    oracle.check(&cluster.client(moved)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_is_put_back_to_when_it_was_alone_stops_and_stays_stopped() {
    if is_short_run("a_node_that_is_put_back_to_when_it_was_alone_stops_and_stays_stopped") {
        return;
    }
    let (mut cluster, mut oracle) = (ManualCluster::new(3).await, Oracle::default());
    cluster.configure(false);
    cluster.init(0).into_stdout().unwrap();
    cluster.start(0).await;
    store(&mut oracle, &cluster, "/common-files/before", 300_000).await;
    cluster.kill(0);
    let (folder, copy) = (cluster.folder(0), cluster.root().join("copy"));
    assert!(Command::new("cp").arg("-a").args([&folder, &copy]).status().unwrap().success());
    cluster.start(0).await;
    for index in 1..3 {
        cluster.configure(false);
        let token = cluster.skep(0, &["join-token"]).into_stdout().unwrap();
        cluster.join(index, token.trim()).into_stdout().unwrap();
        cluster.start(index).await;
    }
    settled(&cluster, 3, |status| status["settled"] == true).await;
    store(&mut oracle, &cluster, "/common-files/after", 300_000).await;
    cluster.kill(0);
    let put_back = |part: &str| {
        fs::remove_dir_all(folder.join(part)).unwrap();
        fs::rename(copy.join(part), folder.join(part)).unwrap();
    };

    put_back("node");
    let (code, text) = run_to_end(&cluster, 0);
    assert!(code == Some(1) && text.contains("skep-has-peers"), "the devices show it: {text}");

    put_back("d1");
    let (_aborted, text) = run_to_end(&cluster, 0);
    assert!(text.contains("from before its cluster grew"), "the peers show it: {text}");
    for index in 1..3 {
        oracle.check(&cluster.client(index)).await;
    }
    for index in 1..3 {
        cluster.kill(index);
    }
    let (code, text) = run_to_end(&cluster, 0);
    assert!(code == Some(1) && text.contains("rolled-back"), "the node remembers it: {text}");
}
