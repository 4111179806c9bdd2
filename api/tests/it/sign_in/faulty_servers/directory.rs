//! Directories whose answers would crash or flood the LDAP client.

use serde_json::json;

use super::{CONNECTOR, Stage};
use crate::harness::PASSWORD;
use crate::sign_in::{basic_works, submit};

const SEQUENCE: u8 = 0x30;
const TEXT: u8 = 0x04;
const ENTRY: u8 = 0x64;
const CONTROLS: u8 = 0xa0;
const SEARCH_DONE: &[u8] = b"\x65\x07\x0a\x01\x00\x04\x00\x04\x00";

fn head(tag: u8, length: usize) -> Vec<u8> {
    [&[tag, 0x84][..], &u32::try_from(length).expect("it fits").to_be_bytes()[..]].concat()
}

fn element(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let contents = parts.concat();
    [head(tag, contents.len()), contents].concat()
}

/// Returns an answer to the first request.
fn message(parts: &[&[u8]]) -> Vec<u8> {
    element(SEQUENCE, &[b"\x02\x01\x01", &parts.concat()])
}

fn nested() -> Vec<u8> {
    (0..150_000).rev().flat_map(|inner| head(SEQUENCE, inner * 6)).collect()
}

async fn connect(stage: &Stage, without_tls: bool) {
    let settings = json!({
        "Kind": "ldap", "Url": stage.url("ldap"), "WithoutTls": without_tls, "BaseDn": "dc=org",
    });
    stage.put(CONNECTOR, json!({"Settings": settings})).await;
}

async fn sign_in(stage: &Stage, answer: &[u8]) {
    let form = submit(&stage.node, "/login", &[("login", "ana"), ("password", "secret")]);
    let (page, ()) = tokio::join!(form, stage.answer(answer));
    assert!(matches!(page.status.as_u16(), 401 | 503), "{}", page.text());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_faulty_answer_fails_only_the_sign_in() {
    let stage = Stage::start().await;
    connect(&stage, true).await;
    let done = message(&[SEARCH_DONE]);
    let large = message(&[&element(ENTRY, &[&element(TEXT, &[&vec![b'x'; 100_000]])])]);
    for (answer, why) in [
        (head(SEQUENCE, 0), "has ended: the server's answer could not be handled (panic"),
        ([message(&[&head(ENTRY, 0)]), done.clone()].concat(), "failed: the server's answer could"),
        (nested(), "not valid LDAP"),
        (head(SEQUENCE, 1 << 31), "too large"),
        (b"HTTP/1.1 400 Bad Request".to_vec(), "not valid LDAP"),
        (large.repeat(100), "too large"),
    ] {
        sign_in(&stage, &answer).await;
        stage.assert_warns(why);
    }
    assert!(basic_works(&stage.node, &format!("admin:{PASSWORD}")).await);
    sign_in(&stage, &done).await;
    assert_eq!(stage.warnings(), "");
    stage.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_answer_to_start_tls_is_checked_too() {
    let stage = Stage::start().await;
    for (answer, why) in [
        (nested(), "not valid LDAP"),
        (message(&[b"\x78\x00"]), "panic"),
        (message(&[b"\x78\x07\x0a\x01\x02\x04\x00\x04\x00"]), "protocolError"),
    ] {
        connect(&stage, false).await;
        assert_eq!(stage.warnings(), "", "the settings are new");
        sign_in(&stage, &answer).await;
        stage.assert_warns(why);
    }
    stage.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_synchronization_that_panics_is_recorded_and_repeated() {
    let stage = Stage::start().await;
    connect(&stage, true).await;
    let paged = |value: &[u8]| {
        let name = element(TEXT, &[b"1.2.840.113556.1.4.319"]);
        let control = element(SEQUENCE, &[&name, &element(TEXT, &[value])]);
        message(&[SEARCH_DONE, &element(CONTROLS, &[&control])])
    };
    for (answer, why) in [
        (paged(&head(SEQUENCE, 0)), "panic"),
        (paged(&nested()), "not valid LDAP"),
        (message(&[SEARCH_DONE]), ""),
    ] {
        stage.node.skip_seconds(601).await;
        let (synced, ()) = tokio::join!(stage.node.app.sync_connectors(), stage.answer(&answer));
        assert_eq!(synced.is_ok(), why.is_empty(), "{synced:?}");
        let record = stage.node.metadata.system_stale().connector("sso").unwrap().unwrap();
        assert!(record.sync_problem.contains(why), "{}", record.sync_problem);
    }
    stage.node.stop().await;
}
