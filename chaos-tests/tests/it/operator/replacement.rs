//! A node of a cluster that is 60 % full dies, and a new machine takes its name.

use std::fs;

use serde_json::Value;
use skep_chaos_tests::client::Outcome;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::power::{Disk, is_skipped};
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::{LIMIT, rows};
use crate::backup::{settled, store};

const FILE_BYTES: usize = 1 << 20;
const HOLD: &str = "kept for a successor of node 3";
const NO_ROOM: &str = "stopped to leave room for uploads";

async fn run(cluster: &ManualCluster, line: &str) -> String {
    let words: Vec<_> = line.split(' ').collect();
    wait_for(line, LIMIT, async || cluster.skep(0, &words).into_stdout()).await
}

/// Starts a node with a small disk.
async fn add_node(cluster: &mut ManualCluster, disk: &Disk, name: &str) {
    let index = cluster.configure(false);
    let folder = cluster.folder(index);
    let text = fs::read_to_string(folder.join("skep.toml"))
        .unwrap()
        .replace(&format!("\"n{}\"", index + 1), &format!("\"{name}\""))
        .replace(folder.join("d1").to_str().unwrap(), disk.folder().to_str().unwrap());
    fs::write(folder.join("skep.toml"), text).unwrap();
    let output = match index {
        0 => cluster.init(index),
        _ => cluster.join(index, run(cluster, "join-token").await.trim()),
    };
    output.into_stdout().unwrap();
    cluster.start(index).await;
}

fn fullest_percent(status: &Value) -> u64 {
    let percents = rows(status, "devices").iter().filter_map(|device| {
        let live = device["live_bytes"].as_u64()?;
        (100 * live).checked_div(live + device["free_bytes"].as_u64()?)
    });
    percents.max().unwrap()
}

fn warns(status: &Value, text: &str) -> bool {
    status["warnings"].to_string().contains(text)
}

/// Uploads small files until the status is as wanted. None may be refused for a lack of room.
async fn write_until(
    cluster: &ManualCluster,
    oracle: &mut Oracle,
    is_reached: impl Fn(&Value) -> bool,
) -> Value {
    let client = cluster.client(0);
    wait_for("the repair", LIMIT, async || {
        let path = format!("/common-files/small-{}", oracle.acknowledged());
        if let Outcome::Refused(code, why) = oracle.put(&client, &path, 5_000).await {
            assert_ne!(code.as_u16(), 507, "{why}");
        }
        let status = cluster.status(0)?;
        assert!(fullest_percent(&status) <= 85, "{}", status["devices"]);
        if is_reached(&status) { Ok(status) } else { Err(status.to_string()) }
    })
    .await
}

/// Gives up the third node with `verb`, after which the cluster has the erasure code `meanwhile`.
async fn change_a_node(test: &str, verb: &str, meanwhile: &str) {
    if is_short_run(test) || is_skipped(test) {
        return;
    }
    let images = tempfile::tempdir().unwrap();
    let disks = ["a", "b", "c", "d"].map(|name| Disk::create(images.path(), name, 96).unwrap());
    let mut cluster = ManualCluster::new(4).await;
    for (disk, name) in disks.iter().zip(["n1", "n2", "n3"]) {
        add_node(&mut cluster, disk, name).await;
    }
    let is_whole = |now: &Value| now["settled"] == true && now["pools"][0]["code"] == "2+1";
    settled(&cluster, 3, is_whole).await;
    let mut oracle = Oracle::default();
    let free_bytes = cluster.status(0).unwrap()["devices"][0]["free_bytes"].as_u64().unwrap();
    for file in 0..(free_bytes * 6 / 10).div_ceil(FILE_BYTES as u64 / 2) {
        store(&mut oracle, &cluster, &format!("/common-files/{file}"), FILE_BYTES).await;
    }
    settled(&cluster, 3, |now| is_whole(now) && fullest_percent(now) >= 60).await;
    for (line, reason) in [
        ("node replace n3 --yes", "still answers"),
        ("node remove n3 --yes", "with the profile 1+1/node, the data needs"),
        ("datasource set-profile pydiods1 1+2", "first add a device"),
    ] {
        let output = cluster.skep(0, &line.split(' ').collect::<Vec<_>>());
        assert!(!output.is_success && output.err.contains(reason), "{line}: {output:?}");
    }

    cluster.kill(2);
    let dry_run = run(&cluster, &format!("node {verb} n3 --json")).await;
    let message = serde_json::from_str::<Value>(&dry_run).unwrap()["message"].to_string();
    assert!(message.contains(&format!("profile {meanwhile}/node, the data needs")), "{message}");
    assert!(message.contains("do not fit"), "{message}");
    assert_eq!(rows(&cluster.status(0).unwrap(), "nodes").len(), 3, "nothing has changed");
    run(&cluster, &format!("node {verb} n3 --yes")).await;
    let has_stopped = |now: &Value| warns(now, NO_ROOM) && fullest_percent(now) >= 77;
    let status = write_until(&cluster, &mut oracle, has_stopped).await;
    assert_eq!(status["pools"][0]["code"], meanwhile, "the profile");
    assert_eq!(warns(&status, HOLD), verb == "replace", "{}", status["warnings"]);
    store(&mut oracle, &cluster, "/common-files/meanwhile", FILE_BYTES).await;

    add_node(&mut cluster, &disks[3], "n3").await;
    write_until(&cluster, &mut oracle, is_whole).await;
    let is_calm = |now: &Value| !warns(now, HOLD) && !warns(now, NO_ROOM);
    settled(&cluster, 3, |now| is_whole(now) && is_calm(now) && fullest_percent(now) < 70).await;
    cluster.kill(1);
    oracle.check(&cluster.client(3)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replacement_keeps_the_profile_and_room_for_uploads() {
    change_a_node("a_replacement_keeps_the_profile_and_room_for_uploads", "replace", "2+1").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removal_leaves_room_for_uploads() {
    change_a_node("a_removal_leaves_room_for_uploads", "remove", "1+1").await;
}
