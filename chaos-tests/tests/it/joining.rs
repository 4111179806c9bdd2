//! A new node finds its way into the cluster after a false start, but never forgets a vote.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::processes::skep_binary;
use skep_chaos_tests::wait::wait_for;

const LIMIT: Duration = Duration::from_secs(30);

/// Runs the second node until it logs `text`.
async fn run_until(cluster: &mut ManualCluster, arguments: &[&str], text: &str) {
    fs::write(cluster.log_file(1), "").unwrap();
    let mut command = Command::new(skep_binary());
    command.args(["node", "--config"]).arg(cluster.folder(1).join("skep.toml")).args(arguments);
    cluster.spawn(1, command);
    wait_for(text, LIMIT, async || {
        let log = fs::read_to_string(cluster.log_file(1)).unwrap();
        if log.contains(text) { Ok(()) } else { Err(log) }
    })
    .await;
}

fn remove_end_marks(folder: &Path) {
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            remove_end_marks(&path);
        } else if path.ends_with("log-end") {
            fs::remove_file(path).unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_false_start_is_mended_but_a_lost_log_is_refused() {
    let mut cluster = ManualCluster::new(2).await;
    cluster.configure(false);
    cluster.configure(false);
    cluster.init(0).into_stdout().unwrap();
    cluster.start(0).await;
    let token = cluster.skep(0, &["join-token"]).into_stdout().unwrap();
    // The first node's API port is no RPC port.
    let wrong = cluster.base(0).replace("http://", "rpc.advertise=");
    cluster.skep(1, &["join", "--token", token.trim(), "--set", &wrong]).into_stdout().unwrap();
    run_until(&mut cluster, &["--set", &wrong], "started a replica").await;
    wait_for("the RPC port", LIMIT, async || {
        let refusal = cluster.status(1).unwrap_err();
        if refusal.contains("is starting") { Ok(()) } else { Err(refusal) }
    })
    .await;
    cluster.kill(1);
    let log = cluster.folder(1).join("node/metadata/log");
    let empty_log = cluster.root().join("empty-log");
    assert!(Command::new("cp").arg("-a").args([&log, &empty_log]).status().unwrap().success());

    // The node has no replica yet, and must still replace a certificate that its peer refuses.
    let path = cluster.folder(1).join("node/tls/node.der");
    let mut certificate = fs::read(&path).unwrap();
    *certificate.last_mut().unwrap() ^= 1;
    fs::write(path, certificate).unwrap();
    run_until(&mut cluster, &[], "the node is serving").await;
    cluster.wait_ready(1).await;

    cluster.kill(1);
    fs::remove_dir_all(&log).unwrap();
    fs::rename(empty_log, log).unwrap();
    remove_end_marks(&cluster.folder(1));
    run_until(&mut cluster, &[], "lacks the system group").await;
}
