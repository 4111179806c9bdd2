//! Bits are flipped in the files of real nodes, which must repair themselves without an operator.

mod device_index;
mod leaders;
mod log;
mod lost_writes;
mod shards;
mod single_node;
mod state;

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::Value;
use skep_chaos_tests::client::Outcome;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::wait::wait_for;

/// The failpoints in rebuilding a state and in abandoning a log.
pub(crate) const STEPS: [&str; 4] =
    ["rebuild-copied", "rebuild-replaced", "rejoin-recorded", "rejoin-moved"];
const LIMIT: Duration = Duration::from_secs(120);
const SEGMENTS: &[&str] = &["/metadata/log/segment-"];
const SYSTEM: usize = 0;
const FILES: usize = 1;

async fn start(nodes: usize, environment: &[(&str, &str)]) -> Cluster {
    let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    let environment = environment.iter().map(owned).collect();
    Cluster::start(ClusterOptions { environment, ..ClusterOptions::nodes(nodes) }).await
}

/// Stores `count` new files of `length` bytes through a node.
async fn store(cluster: &Cluster, node: usize, oracle: &mut Oracle, count: usize, length: usize) {
    let client = cluster.client(node);
    for _ in 0..count {
        let path = format!("/common-files/{}", oracle.acknowledged());
        wait_for("a write", LIMIT, async || match oracle.put(&client, &path, length).await {
            Outcome::Acknowledged => Ok(()),
            other => Err(format!("{other:?}")),
        })
        .await;
    }
}

fn node_folder(cluster: &Cluster, node: usize) -> PathBuf {
    cluster.folder().join(format!("n{}", node + 1))
}

/// Lists, in order, the files below a folder whose paths contain all the given parts.
fn find(folder: &Path, parts: &[&str]) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for path in fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()) {
        if path.is_dir() {
            found.extend(find(&path, parts));
        } else if parts.iter().all(|part| path.to_string_lossy().contains(part)) {
            found.push(path);
        }
    }
    found.sort();
    found
}

/// Flips a bit in each of a node's files whose path contains all the given parts.
fn flip(cluster: &Cluster, node: usize, parts: &[&str], offset: u64) {
    let flip_in = |path: &PathBuf| {
        let (file, mut byte) = (File::options().read(true).write(true).open(path)?, [0]);
        file.read_exact_at(&mut byte, offset)?;
        file.write_all_at(&[byte[0] ^ 4], offset)
    };
    let files = find(&node_folder(cluster, node), parts);
    assert!(files.iter().flat_map(flip_in).count() > 0, "node {node} has no file like {parts:?}");
}

async fn wait_for_status(
    cluster: &Cluster,
    node: usize,
    what: &str,
    holds: impl Fn(&Value) -> bool,
) -> Value {
    wait_for(what, LIMIT, async || match cluster.status(node)? {
        status if holds(&status) => Ok(status),
        status => Err(format!("{} {} {}", status["warnings"], status["groups"], status["scrubs"])),
    })
    .await
}

async fn wait_for_log(cluster: &Cluster, words: &str) {
    let is_logged = async || cluster.logs().contains(words).then_some(()).ok_or_else(String::new);
    wait_for(words, LIMIT, is_logged).await;
}

/// Restores a stopped cluster from an offline backup of its first node, whose report it returns.
async fn restore_offline(cluster: &mut Cluster, flags: &[&str]) -> String {
    let (backup, nodes) = (cluster.folder().join("offline"), 0..cluster.file.nodes.len());
    let backup = backup.to_str().unwrap();
    let arguments = [&["backup", backup, "--offline"][..], flags].concat();
    let report = cluster.skep(0, &arguments).into_stdout().unwrap();
    for node in nodes.clone() {
        fs::remove_dir_all(node_folder(cluster, node).join("node")).unwrap();
        cluster.skep(node, &["restore-cluster", backup, "--prepare"]).into_stdout().unwrap();
    }
    cluster.skep(0, &["restore-cluster", backup, "--yes"]).into_stdout().unwrap();
    nodes.for_each(|node| cluster.start_unready(node));
    cluster.wait_node_ready(0).await;
    report
}

fn rows<'a>(status: &'a Value, name: &str) -> impl Iterator<Item = &'a Value> {
    status[name].as_array().unwrap().iter()
}

/// Runs a command that may be repeated, until it succeeds.
async fn run(cluster: &Cluster, arguments: &[&str]) -> String {
    wait_for("a command", LIMIT, async || cluster.skep(0, arguments).into_stdout()).await
}

/// Scrubs everything, and returns the status afterwards.
async fn scrub(cluster: &Cluster) -> Value {
    run(cluster, &["scrub"]).await;
    scrubbed(cluster).await
}

async fn scrubbed(cluster: &Cluster) -> Value {
    let is_done = |status: &Value| rows(status, "scrubs").all(|row| row["pending"] == false);
    wait_for_status(cluster, 0, "the scrub to end", is_done).await
}

/// Waits until every node has a readable replica of every group, with the same rows.
async fn wait_until_equal(cluster: &Cluster) {
    wait_for("equal replicas", LIMIT, async || {
        let status = scrub(cluster).await;
        let is_equal = |row: &Value| row["equal_replicas"] == cluster.file.nodes.len();
        let failure = format!("{} {}", status["warnings"], status["scrubs"]);
        rows(&status, "scrubs").all(is_equal).then_some(()).ok_or(failure)
    })
    .await;
}
