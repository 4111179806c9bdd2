//! Clusters that are too old to be served: they rise first, or say what keeps them from it.

use std::fs;
use std::process::Command;

use reqwest::Method;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::processes::skep_binary;
use skep_chaos_tests::skipped::{is_long_run, is_short_run};
use skep_chaos_tests::wait::wait_for;

use super::answers::assert_same_answers;
use super::release::{Release, format_at, newest_level};
use super::rolling::{Contents, form};
use super::stored_data::{folder_formats, spawn, start_all, unpack};
use super::{LIMIT, command, json, output, refused, skep, succeeds};
use crate::backup::{settled, store};

const NOT_SERVED: &str = "serves no clients until it has risen";

/// Returns the releases that are too old. The quick run takes only the first, which lacks the most.
fn old_releases() -> impl Iterator<Item = Release> {
    let old = Release::all().into_iter().filter(|release| !release.is_served());
    old.take(if is_long_run() { usize::MAX } else { 1 })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_old_cluster_serves_once_its_dead_node_is_removed() {
    for release in old_releases() {
        let mut cluster = unpack(&release).await;
        spawn(&mut cluster, 0..2);
        logs(&cluster, 0, "run `skep node remove n3` if it is gone for good").await;
        assert_not_served(&cluster, 1).await;
        let warnings = json(&cluster, 0, "status").await["warnings"].to_string();
        assert!(warnings.contains("run `skep node remove`"), "{warnings}");
        refused(&cluster, 0, "user list", NOT_SERVED).await;
        refused(&cluster, 0, "workspace list", NOT_SERVED).await;

        succeeds(&cluster, 0, "node remove n3 --yes --no-wait").await;
        cluster.wait_ready(1).await;
        assert_eq!(json(&cluster, 1, "upgrade status").await["level"], newest_level());
        assert_same_answers(&cluster, 1).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_old_cluster_without_a_quorum_is_recovered() {
    if is_short_run("an_old_cluster_without_a_quorum_is_recovered") {
        return;
    }
    for release in old_releases() {
        let mut cluster = unpack(&release).await;
        spawn(&mut cluster, 0..1);
        logs(&cluster, 0, "run `skep recover`").await;
        succeeds(&cluster, 0, "recover --group system --yes").await;
        let status = cluster.status(0).unwrap();
        for group in status["groups"].as_array().unwrap().iter().skip(1) {
            succeeds(&cluster, 0, &format!("recover --group {} --yes", group["id"])).await;
        }
        for node in ["n2", "n3"] {
            succeeds(&cluster, 0, &format!("node remove {node} --yes --force --no-wait")).await;
        }
        cluster.wait_ready(0).await;
        assert_eq!(json(&cluster, 0, "upgrade status").await["level"], newest_level());
        let mut oracle = Oracle::default();
        store(&mut oracle, &cluster, "/common-files/new", 100).await;
        oracle.check(&cluster.client(0)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stored_hold_keeps_an_old_cluster_back_but_not_its_restored_backup() {
    for release in old_releases() {
        let mut cluster = unpack(&release).await;
        spawn(&mut cluster, 0..2);
        succeeds(&cluster, 0, "upgrade hold").await;
        for index in 0..2 {
            cluster.stop(index);
        }
        spawn(&mut cluster, 0..3);
        logs(&cluster, 2, "\"the level is held: run `skep upgrade finish`").await;
        succeeds(&cluster, 0, "backup ./held").await;
        assert_not_served(&cluster, 2).await;
        assert_eq!(folder_formats(&cluster), [format_at(release.level); 3], "it can go back");
        assert_eq!(json(&cluster, 0, "upgrade finish").await["level"], newest_level());
        cluster.wait_ready(2).await;

        for index in 0..3 {
            cluster.kill(index);
            fs::remove_dir_all(cluster.folder(index).join("node")).unwrap();
            skep(&cluster, index, "restore-cluster held --prepare").unwrap();
        }
        skep(&cluster, 0, "restore-cluster held --yes").unwrap();
        start_all(&mut cluster).await;
        assert_same_answers(&cluster, 1).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn old_and_new_nodes_never_serve_together() {
    let test = "old_and_new_nodes_never_serve_together";
    if is_short_run(test) {
        return;
    }
    for release in Release::to_run(test).iter().filter(|release| !release.is_served()) {
        let mut cluster = ManualCluster::new(3).await;
        let old = release.binary();
        form(&mut cluster, &old, 3, Contents::Plain).await;
        let mut oracle = Oracle::default();
        store(&mut oracle, &cluster, "/common-files/old", 200_000).await;
        settled(&cluster, 3, |status| status["settled"] == true).await;

        cluster.stop(0);
        let before = digest_of_first_node(&cluster);
        let mut start = Command::new("timeout");
        start.arg("60").arg(skep_binary()).args(["node", "--config", "n1/skep.toml"]);
        let refusal = output(start.current_dir(cluster.root())).unwrap_err();
        for part in ["runs an older release", "node by node to release 0.4.0", "stop all nodes"] {
            assert!(refusal.contains(part), "{refusal}");
        }
        assert_eq!(digest_of_first_node(&cluster), before);

        // The last node is forgotten, and starts with the old release after the others.
        for index in [1, 2] {
            cluster.stop(index);
        }
        spawn(&mut cluster, 0..2);
        logs(&cluster, 0, "node 3 (n3) last started as").await;
        cluster.spawn(2, command(&old, &cluster, 2, "node"));
        wait_for("the old node to be refused", LIMIT, async || {
            let (status, text) = cluster.client(2).open("/readyz").await?;
            assert!(!status.is_success());
            if text.contains("install the release") { Ok(()) } else { Err(text) }
        })
        .await;
        assert_not_served(&cluster, 0).await;
        let status = json(&cluster, 0, "status").await;
        assert_eq!(status["warning_kinds"][0], "old_node_running", "{}", status["warnings"]);
        assert!(!status["warnings"].to_string().contains("firewall"), "{}", status["warnings"]);

        cluster.stop(2);
        cluster.start(2).await;
        assert_eq!(json(&cluster, 2, "upgrade status").await["level"], newest_level());
        oracle.check(&cluster.client(2)).await;
    }
}

/// Checks that a node is alive, and that every protocol gets 503 with the reason.
async fn assert_not_served(cluster: &ManualCluster, index: usize) {
    let client = cluster.client(index);
    wait_for("the port to open", LIMIT, async || client.open("/healthz").await).await;
    for (method, path) in [
        (Method::GET, "/readyz"),
        (Method::GET, "/"),
        (Method::GET, "/a/tree/stat/common-files"),
        (Method::POST, "/a/skep/cluster/actions"),
        (Method::PUT, "/dav/common-files/new"),
        (Method::GET, "/remote.php/webdav/"),
        (Method::GET, "/io/common-files/new?X-Amz-Algorithm=AWS4-HMAC-SHA256"),
        (Method::GET, "/wopi/files/1"),
        (Method::GET, "/public/link"),
    ] {
        let answer = client.request(method, path).send().await.unwrap();
        assert_eq!(answer.status(), 503, "{path}");
        let text = answer.text().await.unwrap();
        assert!(text.contains(NOT_SERVED), "{path}: {text}");
        assert_eq!(text.contains("<Error>"), path.contains("X-Amz"), "{path}: {text}");
    }
    assert!(client.open("/healthz").await.unwrap().0.is_success());
}

async fn logs(cluster: &ManualCluster, index: usize, text: &str) {
    wait_for(text, LIMIT, async || {
        let log = fs::read_to_string(cluster.log_file(index)).unwrap_or_default();
        if log.contains(text) { Ok(()) } else { Err(log) }
    })
    .await;
}

fn digest_of_first_node(cluster: &ManualCluster) -> String {
    let script = "find n1/node n1/d1 -type f -exec cksum {} + | sort";
    output(Command::new("sh").args(["-c", script]).current_dir(cluster.root())).unwrap()
}
