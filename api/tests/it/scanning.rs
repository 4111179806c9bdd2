//! Tests virus scanning. The test with real sync clients is in `chaos-tests`.

mod blocked;
pub(crate) mod clamd;
mod faults;
mod unread;
mod ways;

use std::sync::atomic::Ordering;

use futures_util::future::join_all;
use serde_json::{Value, json};

use self::clamd::{Clamd, FILE_BYTES_MAX, FINDING, MARKER};
use crate::harness::shortcuts::COMMON;
use crate::harness::{Node, TestResponse};
use crate::people_fixtures::{column, text_of};

impl Node {
    async fn scanner(&self, method: &str, below: &str, body: Value) -> TestResponse {
        self.rest(&self.admin().await.token, method, &format!("/a/skep/scan{below}"), &body).await
    }

    async fn set_scanner(&self, settings: Value) {
        let answer = self.scanner("PUT", "", settings).await;
        assert_eq!(answer.status, 200, "{}", answer.text());
    }

    pub(crate) async fn scan_with(&self, clamd: &Clamd) {
        self.set_scanner(json!({"Enabled": true, "Address": clamd.address})).await;
    }

    async fn scan_status(&self) -> Value {
        self.scanner("GET", "/status", Value::Null).await.json()
    }

    async fn wait_for_findings(&self, count: usize) -> Value {
        let findings = async || self.scan_status().await["Findings"].clone();
        self.eventually("the findings", async || column(&findings().await, "/Id").len() == count)
            .await;
        findings().await
    }

    async fn release(&self, id: &str) -> u16 {
        self.scanner("POST", &format!("/release/{id}"), json!({})).await.status.as_u16()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_finding_is_announced_once_and_blocks_until_it_is_released() {
    let Some(clamd) = Clamd::finding(MARKER).await else { return };
    let node = Node::start().await;
    let ana = node.person("ana").await;
    node.scan_with(&clamd).await;
    let worker = node.start_worker();
    let file = json!({"Path": "common-files/a", "Type": "LEAF", "MetaStore": {"Contents": MARKER}});
    node.call_as(&ana, "POST", "/a/tree/create", json!({"Nodes": [file]})).await;
    let found = node.wait_for_findings(1).await[0].clone();
    assert_eq!(
        [&found["Name"], &found["Path"], &found["Author"]],
        [FINDING, "common-files/a", "ana"]
    );
    assert_eq!(node.read("common-files/a").await, Err(403));
    assert_eq!(node.names(&ana.token, "common-files").await, ["a"]);
    let inbox = node.call_as(&ana, "POST", "/a/activity/stream", json!({"Context": "MYFEED"}));
    assert_eq!(column(&inbox.await["items"], "/summary"), ["The virus scanner blocked a"]);

    // A copy in a datasource that is not scanned stays blocked, and so does all without a scanner.
    node.set_scanner(json!({"ExemptDatasources": ["personal"]})).await;
    let target = [("destination", "/dav/personal-files/b")];
    assert_eq!(node.dav("COPY", "/dav/common-files/a", &target, "").await.status, 201);
    assert_eq!(node.read("personal-files/b").await, Err(403));
    node.write("personal-files/exempt", MARKER).await;
    assert_eq!(node.read("personal-files/exempt").await.as_deref(), Ok(MARKER));
    node.set_scanner(json!({"Enabled": false})).await;
    assert_eq!(node.read("common-files/a").await, Err(403));

    for _twice in 0..2 {
        assert_eq!(node.release(&text_of(&found["Id"])).await, 200);
    }
    node.scan_with(&clamd).await;
    assert_eq!(node.scanner("POST", "/again", json!({})).await.status, 200);
    assert_eq!(node.read("common-files/a").await.as_deref(), Ok(MARKER));
    assert_eq!(column(&node.wait_for_findings(1).await, "/Datasource"), ["personal"]);
    let mut lines = node.audit(COMMON).await;
    lines.retain(|line| line.detail.starts_with(FINDING));
    let mut actions: Vec<_> = lines.iter().map(|line| line.action.as_str()).collect();
    actions.sort_unstable();
    assert_eq!(actions, ["find-virus", "release-file"]);
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_content_is_scanned_once_until_all_are_scanned_again() {
    let Some(old) = Clamd::finding("a text that no file has").await else { return };
    let Some(new) = Clamd::finding(MARKER).await else { return };
    let node = Node::start().await;
    for name in ["read", "unread", "while-down"] {
        node.write(&format!("common-files/{name}"), MARKER).await;
    }
    node.scan_with(&old).await;
    let reads = join_all((0..5).map(|_| node.read("common-files/read"))).await;
    assert!(reads.iter().all(Result::is_ok), "{reads:?}");
    assert_eq!(node.chunks.reads.load(Ordering::Relaxed), 5 + 1, "the readers share one scan");
    assert!(node.read("common-files/while-down").await.is_ok());
    let worker = node.start_worker();
    let scanned = async || node.chunks.reads.load(Ordering::Relaxed) == 6 + 2 + 1;
    node.eventually("the scan of the unread file", scanned).await;
    worker.stop().await;

    drop(old);
    assert_eq!(node.scanner("POST", "/again", json!({})).await.status, 200);
    assert!(node.read("common-files/while-down").await.is_ok(), "the old verdict holds");
    node.scan_with(&new).await;
    assert_eq!(node.read("common-files/read").await, Err(403));
    assert_ne!(node.scan_status().await["ScanningAgain"], json!([]));
    let worker = node.start_worker();
    node.wait_for_findings(3).await;
    node.eventually("the end", async || node.scan_status().await["ScanningAgain"] == json!([]))
        .await;
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unread_file_is_withheld_listed_and_announced_unless_it_may_pass() {
    let Some(clamd) = Clamd::finding(MARKER).await else { return };
    let node = Node::start().await;
    let ana = node.person("ana").await;
    let admin = node.admin().await;
    node.scan_with(&clamd).await;
    let text = "x".repeat(FILE_BYTES_MAX + 1);
    let file = json!({"Path": "common-files/a", "Type": "LEAF", "MetaStore": {"Contents": text}});
    node.call_as(&ana, "POST", "/a/tree/create", json!({"Nodes": [file]})).await;
    let refusal = node.dav("GET", "/dav/common-files/a", &[], "").await;
    assert!(refusal.status == 403 && refusal.text().contains("limits"), "{}", refusal.text());
    assert_eq!(column(&node.scan_status().await["Unscannable"], "/Author"), ["ana"]);
    for (reader, object) in [(&ana, "a"), (&admin, "a file")] {
        let feed = json!({"Context": "MYFEED"});
        let inbox = node.call_as(reader, "POST", "/a/activity/stream", feed).await;
        let summary = format!("The virus scanner blocked {object}");
        assert_eq!(column(&inbox["items"], "/summary"), [summary]);
    }

    let worker = node.start_worker();
    node.set_scanner(json!({"RefuseUnscannable": false, "ExemptDatasources": ["personal"]})).await;
    node.eventually("the recheck", async || node.read("common-files/a").await.is_ok()).await;

    // The verdict under which it has passed does not follow it to where nothing is scanned.
    node.set_scanner(json!({"RefuseUnscannable": true})).await;
    let target = [("destination", "/dav/personal-files/copy")];
    assert_eq!(node.dav("COPY", "/dav/common-files/a", &target, "").await.status, 201);
    assert_eq!(node.read("personal-files/copy").await, Err(403));
    assert_eq!(column(&node.scan_status().await["Unscannable"], "/Id").len(), 2);
    assert_eq!(node.release(refusal.text().split_whitespace().last().unwrap()).await, 200);
    assert!(node.read("common-files/a").await.is_ok());
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_file_is_scanned_in_pieces_that_overlap() {
    const PIECE: usize = 2 << 20;
    let Some(clamd) = Clamd::with_limit(MARKER, PIECE).await else { return };
    let node = Node::start().await;
    node.scan_with(&clamd).await;
    node.set_scanner(json!({"MaxBytes": PIECE, "RefuseUnscannable": false})).await;
    let clean = "\0".repeat(2 * PIECE + 5);
    node.write("common-files/clean", &clean).await;
    assert!(node.read("common-files/clean").await.is_ok_and(|text| text == clean));
    for offset in [0, PIECE - 5, clean.len()] {
        let path = format!("common-files/{offset}");
        node.write(&path, &[&clean[..offset], MARKER, &clean[offset..]].concat()).await;
        let refusal = node.dav("GET", &format!("/dav/{path}"), &[], "").await;
        assert!(refusal.status == 403 && refusal.text().contains(FINDING), "at {offset}");
    }
    // The scanner refuses pieces of this size, so they are halved.
    node.set_scanner(json!({"MaxBytes": 4 * PIECE})).await;
    node.write("common-files/unread", &[&clean, MARKER].concat()).await;
    let worker = node.start_worker();
    node.wait_for_findings(4).await;
    worker.stop().await;
    node.set_scanner(json!({"RefuseUnscannable": true})).await;
    assert_eq!(node.read("common-files/clean").await.err(), Some(403), "pieces are not clean");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_paused_worker_leaves_the_scan_to_the_first_reader() {
    let Some(clamd) = Clamd::finding(MARKER).await else { return };
    let node = Node::start().await;
    let worker = node.pause_worker(skep_raft::workers::WorkerName::Scanning, true).await;
    node.scan_with(&clamd).await;
    let task = node.start_worker();
    for name in ["read", "unread"] {
        node.write(&format!("common-files/{name}"), MARKER).await;
    }
    assert_eq!(node.read("common-files/read").await, Err(403));
    node.wait_for_findings(1).await;
    assert_eq!(worker.report().done, 0);
    node.pause_worker(skep_raft::workers::WorkerName::Scanning, false).await;
    node.wait_for_findings(2).await;
    assert_eq!(worker.report().done, 1);
    task.stop().await;
    node.stop().await;
}
