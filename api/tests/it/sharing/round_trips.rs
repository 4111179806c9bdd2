//! Counts the read ids that requests fetch: not more than one per group, and not too few.

pub(crate) mod recorder;

use std::sync::atomic::Ordering;

use axum::body::Body;
use http::Request;
use serde_json::json;

use super::{Office, PLAN, PLANS};
use crate::harness::By;
use crate::people_fixtures::text_of;

/// The first attempt teaches the guess. A stalled process fetches its ids again, so there are more.
const ATTEMPTS: usize = 5;

async fn open() -> Office {
    recorder::install();
    Office::unspread().await
}

/// Builds a request from `METHOD target [name=header]... [body]`.
fn request(token: &str, line: &str) -> Request<Body> {
    let mut words = line.split_whitespace().peekable();
    let who = if line.contains(" /public/") { By::Stranger } else { By::Token(token) };
    let method = words.next().expect("a method");
    let mut request = who.request(method, words.next().expect("a path")).here();
    while let Some(header) = words.next_if(|word| word.contains('=')) {
        let (name, value) = header.split_once('=').expect("a header");
        request = request.header(name, value);
    }
    let body = words.collect::<Vec<_>>().join(" ").replace("{100K}", &"x".repeat(100 << 10));
    request.header("content-length", &body.len().to_string()).body(body).build()
}

/// Sends a request as Ana. Returns its status and its calls.
async fn calls(office: &Office, line: &str) -> String {
    let sending = Box::pin(office.node.send(request(&office.ana.token, line)));
    let (answer, calls) = recorder::record(sending).await;
    format!("{} {calls}", answer.status.as_u16())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_short_request_confirms_each_group_once() {
    let mut office = open().await;
    let link = office.link(PLANS, json!({"Permissions": ["Upload", "Download", "Preview"]})).await;
    let file = office.uuid(PLAN).await;
    // A personal token needs the most lookups.
    let wanted = json!({"UserLogin": "ana", "Label": "script"});
    let token = office.administer("POST", "/a/auth/token/impersonate", wanted).await;
    office.ana.token = text_of(&token["AccessToken"]);
    let table = std::fs::read_to_string("tests/it/sharing/round_trips.txt").unwrap();
    let table = table.replace("{link}", &link.url).replace("{file}", &file).replace('~', PLANS);
    let mut wrong = Vec::new();
    for (row, line) in table.lines().enumerate().filter(|(_, line)| line.contains(" | ")) {
        let (expected, sent) = line.split_once(" | ").unwrap();
        let mut seen = Vec::new();
        while seen.len() < ATTEMPTS && seen.last().map(String::as_str) != Some(expected.trim()) {
            let name = format!("{row}-{}", seen.len());
            if sent.contains("{old}") {
                office.write(&format!("{PLANS}/{name}/a"), "text").await;
            }
            seen.push(calls(&office, &sent.replace("{old}", &name).replace("{new}", &name)).await);
        }
        if !seen.iter().any(|calls| calls == expected.trim()) {
            wrong.push(format!("{line}\n    {seen:?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rights_are_confirmed_again_after_a_late_body() {
    let office = open().await;
    for line in [
        "PUT /dav/~/a expect=100-continue text",
        "PUT /dav/~/b {100K}",
        "PUT /io/~/c expect=100-continue {100K}",
    ] {
        let calls = calls(&office, &line.replace('~', PLANS)).await;
        assert!(calls.ends_with("sC") && calls.matches('s').count() > 1, "{line}: {calls}");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refused_short_upload_stores_nothing_for_a_client_that_waits() {
    let office = open().await;
    let writes = office.node.chunks.writes.load(Ordering::Relaxed);
    let line = format!("PUT /dav/{PLAN} if-none-match=* expect=100-continue {{100K}}");
    assert!(calls(&office, &line).await.starts_with("412"));
    assert_eq!(office.node.chunks.writes.load(Ordering::Relaxed), writes);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_audit_search_confirms_its_groups_after_writing_the_queued_lines() {
    let office = open().await;
    let admin = office.node.token().await;
    for _attempt in 0..ATTEMPTS {
        assert_eq!(office.send(&office.ana, "GET", "/a/skep/status").await.status, 403);
        let search = Box::pin(office.node.send(request(&admin, "POST /a/log/audit {}")));
        let (_answer, calls) = recorder::record(search).await;
        let (_, after_write) = calls.rsplit_once('C').or_else(|| calls.split_once('s')).unwrap();
        assert!(after_write.contains('s') && after_write.contains('d'), "{calls}");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_poll_keeps_no_read_id() {
    let office = open().await;
    let feed = "/a/changes?workspace=personal-files";
    let begin = text_of(&office.send(&office.ana, "GET", feed).await.json()["Position"]);
    office.write(&format!("{PLANS}/news"), "text").await;
    let calls = calls(&office, &format!("GET {feed}&position={begin}&wait=30")).await;
    assert!(calls.starts_with("200 ds") && calls.matches('d').count() > 1, "{calls}");
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_ids_end_with_the_commit_of_a_file() {
    let office = open().await;
    let files = [PLANS, "common-files"].map(|folder| {
        json!({"Path": format!("{folder}/a"), "Type": "LEAF", "MetaStore": {"Contents": "x"}})
    });
    let calls = calls(&office, &format!("POST /a/tree/create {}", json!({"Nodes": files}))).await;
    assert_eq!(calls.replace('d', "").matches("sC").count(), 2, "{calls}");
    office.close().await;
}
