//! Tests the log at its default level, at which a request gets its span only when it logs.

use std::process::Stdio;
use std::time::Duration;

use reqwest::Method;
use rustix::process::Signal;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::processes::{signal, skep_binary};
use skep_chaos_tests::wait::wait_for;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_line_names_its_request() {
    let environment = vec![("SKEP_LOG_LEVEL".to_owned(), "info".to_owned())];
    let cluster = Cluster::start(ClusterOptions { environment, ..ClusterOptions::nodes(1) }).await;
    let request = cluster.client(0).request(Method::GET, "/public/secret/x?secret");
    request.header("x-request-id", "marked").send().await.unwrap();
    let fields = "request{request_id=marked method=GET path=/public/*/x remote=127.0.0.1}: \
                  skep_api::server::middleware: answered";
    let is_logged = async || cluster.logs().contains(fields).then_some(()).ok_or_else(String::new);
    wait_for("the request's line", Duration::from_secs(30), is_logged).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_serves_and_stops_while_nobody_reads_its_log() {
    let mut cluster = ManualCluster::new(1).await;
    cluster.configure(false);
    cluster.init(0).into_stdout().unwrap();
    let mut command = tokio::process::Command::new(skep_binary());
    command.args(["node", "--log-level", "info", "--config"]);
    command.arg(cluster.folder(0).join("skep.toml"));
    let mut node = command.stderr(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    cluster.wait_ready(0).await;
    let client = cluster.client(0);
    // Each request logs over 1 KiB, and a pipe holds 64 KiB.
    let path = format!("/public/secret/{}", "x".repeat(2_000));
    for _request in 0..200 {
        let (status, text) = client.open(&path).await.unwrap();
        assert!(status.is_client_error(), "{status}: {text}");
    }
    cluster.wait_ready(0).await;
    cluster.status(0).unwrap();
    signal(i32::try_from(node.id().unwrap()).unwrap(), Signal::TERM);
    let ended = tokio::time::timeout(Duration::from_secs(60), node.wait()).await;
    assert!(ended.unwrap().unwrap().success());
    let log = node.wait_with_output().await.unwrap().stderr;
    let log = String::from_utf8_lossy(&log);
    assert!(log.contains("the node is serving"), "{log}");
    assert!(!log.contains("the node has stopped"), "the pipe was never full");
}
