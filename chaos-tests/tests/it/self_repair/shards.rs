//! The scrub finds damaged and absent shards that no client reads.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use reqwest::Method;
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};
use skep_chaos_tests::cluster::Cluster;
use skep_chaos_tests::content::random_bytes;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::processes::skep_binary;
use skep_chaos_tests::skipped::is_short_run;

use super::{
    FILES, LIMIT, find, flip, node_folder, run, scrub, scrubbed, start, store, wait_for_log,
    wait_for_status,
};
use crate::resumable::accepted;

const COUNT: usize = 8;
const LENGTH: usize = 300_000;
/// An offset inside the payload of a device's first large shard.
const IN_FIRST_SHARD: u64 = 100_000;

/// Returns the numbers of damaged, absent and unread shards.
fn findings(status: &Value) -> [u64; 3] {
    ["damaged_shards", "absent_shards", "unread_shards"]
        .map(|name| status["scrubs"][FILES][name].as_u64().unwrap())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_scrub_repairs_damaged_and_absent_shards() {
    let (mut cluster, mut oracle) = (start(3, &[]).await, Oracle::default());
    store(&cluster, 0, &mut oracle, COUNT, LENGTH).await;
    cluster.wait_repaired(0, LIMIT).await;
    assert!(crate::refusals::flip_bits(&cluster.file.nodes[1].data) > 0);
    let found = findings(&scrub(&cluster).await);
    assert!(matches!(found, [(1..), 0, 0]), "{found:?}");
    cluster.wait_repaired(0, LIMIT).await;

    // The index check would otherwise find the absent shards first.
    run(&cluster, &["worker", "pause", "damage"]).await;
    run(&cluster, &["worker", "pause", "scrub"]).await;
    cluster.kill(2);
    for segment in find(&node_folder(&cluster, 2), &["/segments/"]) {
        fs::remove_file(segment).unwrap();
    }
    cluster.start_again(2).await;
    wait_for_status(&cluster, 0, "the report of the loss", has_loss).await;
    run(&cluster, &["worker", "resume", "scrub"]).await;
    let found = findings(&scrubbed(&cluster).await);
    assert!(matches!(found, [0, (1..), 0]), "{found:?}");
    cluster.wait_repaired(0, LIMIT).await;
    assert!(run(&cluster, &["scrub", "--wait"]).await.contains("EQUAL REPLICAS"));
    assert_eq!(findings(&scrubbed(&cluster).await), [0, 0, 0]);
    cluster.kill(0);
    oracle.check(&cluster.client(1)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pass_resumes_after_a_restart_and_repeats_by_itself() {
    if is_short_run("a_pass_resumes_after_a_restart_and_repeats_by_itself") {
        return;
    }
    let (mut cluster, mut oracle) = (start(1, &[]).await, Oracle::default());
    store(&cluster, 0, &mut oracle, 4 * COUNT, LENGTH).await;
    run(&cluster, &["worker", "throttle", "scrub", "128KiB"]).await;
    run(&cluster, &["scrub"]).await;
    wait_for_status(&cluster, 0, "a first step", |status| {
        status["scrubs"][FILES]["done_bytes"] != 0
    })
    .await;
    cluster.stop(0).await;
    cluster.start_again(0).await;
    run(&cluster, &["worker", "throttle", "scrub", "none"]).await;
    let status = scrubbed(&cluster).await;
    assert_eq!(status["scrubs"][FILES]["done_bytes"], 4 * COUNT * LENGTH);
    assert_eq!(findings(&status), [0, 0, 0]);
    let read = cluster.client(0).counter("skep_scrub_shards_total").await.unwrap();
    assert!((1..4 * COUNT as u64).contains(&read), "{read} shards were read after the restart");

    cluster.stop(0).await;
    flip(&cluster, 0, &["/index/", ".sst"], 12);
    cluster.start_again(0).await;
    let status = scrub(&cluster).await;
    assert_eq!(findings(&status), [0, 0, 0], "the device has rebuilt its index");

    cluster.stop(0).await;
    cluster.set_environment(&[("SKEP_SCRUB_PERIOD_SECONDS", "2")]);
    cluster.start_again(0).await;
    flip(&cluster, 0, &["/segments/"], IN_FIRST_SHARD);
    wait_for_status(&cluster, 0, "a check that nobody asked for", |now| {
        let compared = |status: &Value| status["scrubs"][FILES]["compared_index"].as_u64();
        now["repair_queue"] == 1 && compared(now) > compared(&status)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_device_that_has_lost_a_segment_requests_a_scrub() {
    if is_short_run("a_device_that_has_lost_a_segment_requests_a_scrub") {
        return;
    }
    let (mut cluster, mut oracle) = (start(3, &[]).await, Oracle::default());
    store(&cluster, 0, &mut oracle, COUNT, LENGTH).await;
    cluster.wait_repaired(0, LIMIT).await;
    // The index check would otherwise find the absent shards first.
    run(&cluster, &["worker", "pause", "damage"]).await;
    cluster.stop(2).await;
    for segment in find(&node_folder(&cluster, 2), &["/segments/"]) {
        fs::remove_file(segment).unwrap();
    }
    run(&cluster, &["worker", "pause", "scrub"]).await;
    cluster.start_again(2).await;
    wait_for_status(&cluster, 0, "a warning that nobody asked for", has_loss).await;
    run(&cluster, &["worker", "resume", "scrub"]).await;
    let found = findings(&scrubbed(&cluster).await);
    assert!(matches!(found, [0, (1..), 0]), "{found:?}");
    cluster.wait_repaired(0, LIMIT).await;
    cluster.kill(0);
    oracle.check(&cluster.client(1)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_whose_unrecorded_shards_may_be_lost_is_refused() {
    if is_short_run("an_upload_whose_unrecorded_shards_may_be_lost_is_refused") {
        return;
    }
    let (mut cluster, mut oracle) = (start(3, &[]).await, Oracle::default());
    cluster.wait_repaired(0, LIMIT).await;
    let upload = begin_upload(&cluster).await;
    wait_for_status(&cluster, 0, "the shards of the first chunk", |status| {
        status["devices"].as_array().unwrap().iter().all(|device| device["live_bytes"] != 0)
    })
    .await;
    run(&cluster, &["worker", "pause", "scrub"]).await;
    cluster.kill(2);
    for segment in find(&node_folder(&cluster, 2), &["/segments/"]) {
        fs::remove_file(segment).unwrap();
    }
    cluster.start_again(2).await;
    wait_for_status(&cluster, 0, "the report of the loss", has_loss).await;
    run(&cluster, &["worker", "resume", "scrub"]).await;
    scrubbed(&cluster).await;
    let answer = finish_upload(upload);
    assert!(
        answer.starts_with("HTTP/1.1 503") && answer.contains("send the file again"),
        "{answer}"
    );
    store(&cluster, 0, &mut oracle, 1, LENGTH).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_beyond_repair_is_named_and_does_not_block_the_removal_of_a_dead_node() {
    if is_short_run("a_file_beyond_repair_is_named_and_does_not_block_the_removal_of_a_dead_node") {
        return;
    }
    let (mut cluster, mut oracle) = (start(3, &[]).await, Oracle::default());
    store(&cluster, 0, &mut oracle, 1, LENGTH).await;
    cluster.wait_repaired(0, LIMIT).await;
    for node in [1, 2] {
        flip(&cluster, node, &["/segments/"], IN_FIRST_SHARD);
    }
    scrub(&cluster).await;
    wait_for_status(&cluster, 0, "the count", |status| status["unreadable_chunks"] == 1).await;
    let listed = run(&cluster, &["unreadable"]).await;
    assert!(listed.contains("pydiods1 \"/common-files/0\", current version 1"), "{listed}");
    let waited = cluster.skep(0, &["progress"]).into_stdout().unwrap_err();
    assert!(waited.contains("cannot be repaired"), "{waited}");
    let client = cluster.client(0);
    let transfer = async |method: &str, from: &str, to: &str| {
        let request = client.request(method.parse().unwrap(), &format!("/dav/{from}"));
        let answer = request.header("destination", format!("/dav/{to}")).send().await.unwrap();
        format!("{}: {}", answer.status(), answer.text().await.unwrap())
    };
    let copy = transfer("COPY", "common-files/0", "personal-files/0").await;
    let range = client.get_range("/common-files/0", 0, LENGTH as u64 - 2).await.unwrap_err();
    for refusal in [client.get("/common-files/0").await.unwrap_err(), range, copy] {
        assert!(refusal.starts_with("500") && refusal.contains("0: its stored"), "{refusal}");
    }
    assert!(client.get_range("/common-files/0", 0, 9).await.is_ok(), "intact blocks are served");
    client.make_folder("/common-files/d").await;
    transfer("MOVE", "common-files/0", "common-files/d/0").await;
    client.put("/common-files/d/0", "new".into()).await;
    let moved = transfer("MOVE", "common-files/d", "personal-files/d").await;
    assert!(moved.contains("common-files/d/0: an earlier version's contents are lost"), "{moved}");
    assert_eq!(client.get("/common-files/d/0").await, Ok(Some("new".into())));
    cluster.kill(2);
    assert!(run(&cluster, &["node", "remove", "n3", "--yes"]).await.contains("declared lost"));
}

fn has_loss(status: &Value) -> bool {
    status["warnings"].to_string().contains("has lost records")
        && status["full_redundancy"] == false
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_resumable_upload_whose_parts_are_lost_is_not_committed() {
    let mut cluster = start(1, &[]).await;
    let (client, part) = (cluster.client(0), random_bytes(1, 1 << 20));
    let file = json!({"Path": "common-files/file", "Size": part.len(), "PartBytes": part.len()});
    let opened = accepted(client.request(Method::POST, "/a/skep/uploads").json(&file)).await;
    let url = format!("/a/skep/uploads/{}/common-files/file", opened["Id"].as_str().unwrap());
    let chained = digest(&SHA256, &[&[0; 32], digest(&SHA256, &part).as_ref()].concat());
    let request = client.request(Method::PUT, &url).header("x-skep-part", 0).body(part.to_vec());
    accepted(request.header("x-skep-digest", STANDARD.encode(chained))).await;
    run(&cluster, &["worker", "pause", "scrub"]).await;
    cluster.stop(0).await;
    for segment in find(&node_folder(&cluster, 0), &["/segments/"]) {
        fs::remove_file(segment).unwrap();
    }
    cluster.start_again(0).await;
    accepted(client.request(Method::GET, &url)).await;
    let committed = client.request(Method::POST, &url).send().await.unwrap();
    assert_eq!(committed.status(), 503);
}

/// Sends an upload whose first chunk is complete, but holds back the last byte of its body.
async fn begin_upload(cluster: &Cluster) -> TcpStream {
    let client = cluster.client(0);
    let address = &client.base()["http://".len()..];
    let token = client.token().await.unwrap();
    let body = vec![7; 4 * 1024 * 1024 + 2];
    let head = format!(
        "PUT /dav/common-files/slow HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\
         Authorization: Bearer {token}\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    let mut upload = TcpStream::connect(address).unwrap();
    upload.set_read_timeout(Some(LIMIT)).unwrap();
    upload.write_all(&[head.as_bytes(), &body[1..]].concat()).unwrap();
    upload
}

fn finish_upload(mut upload: TcpStream) -> String {
    upload.write_all(&[7]).unwrap();
    let mut answer = String::new();
    upload.read_to_string(&mut answer).unwrap();
    answer
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_tail_that_is_lost_in_a_crash_is_repaired_without_a_scrub() {
    let mut cluster = start(3, &[]).await;
    let mut oracle = Oracle::default();
    store(&cluster, 0, &mut oracle, 3, LENGTH).await;
    cluster.wait_repaired(0, LIMIT).await;
    run(&cluster, &["worker", "pause", "scrub"]).await;
    cluster.kill(2);
    let newest = find(&node_folder(&cluster, 2), &["/segments/large"]).pop().unwrap();
    flip(&cluster, 2, &["/segments/large"], fs::metadata(newest).unwrap().len() - 10_000);
    cluster.start_again(2).await;
    wait_for_log(&cluster, "a device lacks a shard").await;
    cluster.wait_repaired(2, LIMIT).await;
    assert!(!has_loss(&cluster.status(2).unwrap()), "the damage passes for a torn write");
    cluster.kill(0);
    oracle.check(&cluster.client(1)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_crash_and_a_rewritten_identity_fail_no_upload() {
    if is_short_run("a_crash_and_a_rewritten_identity_fail_no_upload") {
        return;
    }
    let mut cluster = start(3, &[]).await;
    cluster.wait_repaired(0, LIMIT).await;
    let upload = begin_upload(&cluster).await;
    wait_for_status(&cluster, 0, "the shards of the first chunk", |status| {
        status["devices"].as_array().unwrap().iter().all(|device| device["live_bytes"] != 0)
    })
    .await;
    run(&cluster, &["worker", "pause", "scrub"]).await;
    cluster.kill(2);
    let label = find(&node_folder(&cluster, 2), &["skep-device.json"]).remove(0);
    fs::write(&label, [0xff; 40]).unwrap();
    cluster.start_again(2).await;
    wait_for_log(&cluster, "run `skep device adopt`").await;
    let mut adopt = Command::new(skep_binary());
    adopt.args(["device", "adopt"]).arg(label.parent().unwrap());
    assert!(adopt.status().unwrap().success());
    wait_for_status(&cluster, 0, "the report of the reopened device", has_loss).await;
    run(&cluster, &["worker", "resume", "scrub"]).await;
    scrubbed(&cluster).await;
    let answer = finish_upload(upload);
    assert!(answer.starts_with("HTTP/1.1 201"), "{answer}");
}
