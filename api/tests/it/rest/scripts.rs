//! Tests REST as scripts use it: cursors, deletions by address, and the answers to uploads.

use std::collections::BTreeSet;
use std::convert::Infallible;

use axum::body::Body;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures_util::stream;
use proptest::collection::vec;
use proptest::prelude::any;
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};

use crate::access::{Office, request};
use crate::harness::shortcuts::now;
use crate::harness::{Node, TestResponse};
use crate::people_fixtures::{Person, column, text_of};

const FILES: &str = "/a/skep/files/common-files";
const NODE: (&str, &str) = ("prefer", "return=representation");
const FORM_TYPE: &str = "multipart/form-data; boundary=cut";
const FORM: &str =
    "--cut\r\nContent-Disposition: form-data; name=\"f\"; filename=\"a\"\r\n\r\nx\r\n--cut--\r\n";

async fn page(office: &Office, who: &Person, address: &str) -> TestResponse {
    office.node.rest(&who.token, "GET", &format!("/a/skep/nodes/{address}"), &Value::Null).await
}

/// Returns the paths of all pages, and calls `between` with the number of each page but the last.
async fn all_pages(
    office: &Office,
    who: &Person,
    address: &str,
    mut between: impl AsyncFnMut(usize),
) -> Vec<String> {
    let mut paths = Vec::new();
    let mut cursor = String::new();
    for number in 0..100 {
        let answer = page(office, who, &format!("{address}&cursor={cursor}")).await;
        assert_eq!(answer.status, 200, "{address}: {}", answer.text());
        let answer = answer.json();
        paths.extend(column(&answer["Nodes"], "/Path"));
        let Some(next) = answer["NextCursor"].as_str() else { return paths };
        next.clone_into(&mut cursor);
        between(number).await;
    }
    panic!("{address} does not end: {paths:?}");
}

fn below_d(names: &str) -> Vec<String> {
    names.split(' ').map(|name| format!("common-files/d/{name}")).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cursor_neither_skips_nor_repeats_while_the_folder_changes() {
    let office = Office::with(&[]).await;
    let ana = &office.ana;
    let files = below_d("b.txt c/x.txt c/y/z.txt c.txt e/f.txt g.txt é.txt");
    office.create(&files.iter().map(String::as_str).collect::<Vec<_>>()).await;
    let before = now();
    let tree = below_d("b.txt c c/x.txt c/y c/y/z.txt c.txt e e/f.txt g.txt é.txt");
    for limit in [1, 3, 10, 1_000] {
        let address = format!("common-files/d?recursive=true&limit={limit}");
        assert_eq!(all_pages(&office, ana, &address, async |_| {}).await, tree, "{limit}");
    }
    // The folder that the cursor is in disappears.
    let listed = all_pages(&office, ana, "common-files/d?recursive=true&limit=3", async |number| {
        if number == 0 {
            office.expect(ana, "DELETE common-files/d/c 204").await;
        }
    });
    assert_eq!(listed.await, below_d("b.txt c c/x.txt c.txt e e/f.txt g.txt é.txt"));
    // An offset would skip after the first page, and repeat after the second.
    let listed = all_pages(&office, ana, "common-files/d?limit=2", async |number| {
        let change = ["DELETE common-files/d/c.txt 204", "PUT common-files/d/a.txt x 201"];
        office.expect(ana, change[number]).await;
    });
    assert_eq!(listed.await, below_d("b.txt c.txt e g.txt é.txt"));
    let past = format!("common-files/d?recursive=true&limit=4&at={before}");
    assert_eq!(all_pages(&office, ana, &past, async |_| {}).await, tree);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cursor_gives_no_rights_and_fits_only_its_listing() {
    let files = below_d("a/1.txt a/2.txt b.txt");
    let office = Office::with(&files.iter().map(String::as_str).collect::<Vec<_>>()).await;
    let Office { ana, bob, .. } = &office;
    let listing = "common-files/d?recursive=true&limit=2";
    let cursor = text_of(&page(&office, ana, listing).await.json()["NextCursor"]);
    office.set(&bob.id, "deny", "common-files/d/a").await;
    let next = page(&office, bob, &format!("{listing}&cursor={cursor}")).await.json();
    assert_eq!(column(&next["Nodes"], "/Path"), below_d("b.txt"));
    for (address, code) in [
        (format!("common-files/d?cursor={cursor}"), "bad-request"),
        (format!("common-files/d/a?recursive=true&cursor={cursor}"), "bad-request"),
        (format!("{listing}&Cursor={cursor}"), "bad-request"),
        (format!("{listing}&cursor=null"), "bad-request"),
        ("common-files/d?limit=0".to_owned(), "bad-request"),
        ("common-files/d?limit=1001".to_owned(), "bad-request"),
        ("common-files/d/b.txt?recursive=true".to_owned(), "not-a-folder"),
        ("common-files/missing".to_owned(), "not-found"),
    ] {
        assert_eq!(page(&office, ana, &address).await.json()["Meta"]["code"], code, "{address}");
    }
    let start = URL_SAFE_NO_PAD.decode(&cursor).expect("base64");
    let start = start.strip_suffix(b"a/1.txt").expect("the position");
    let mut runner = TestRunner::deterministic();
    let mut statuses = BTreeSet::new();
    for _ in 0..100 {
        let end = vec(any::<u8>(), 0..4).new_tree(&mut runner).expect("bytes").current();
        let damaged = URL_SAFE_NO_PAD.encode([start, &end].concat());
        let answer = page(&office, bob, &format!("{listing}&cursor={damaged}")).await;
        assert!(!answer.text().contains("d/a"), "{}", answer.text());
        statuses.insert(answer.status.as_u16());
    }
    assert_eq!(Vec::from_iter(statuses), [200, 400]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deletion_obeys_its_conditions_and_uses_the_bin() {
    let node = Node::start().await;
    let file = format!("{FILES}/d/a.txt");
    let old = node.dav("PUT", &file, &[], "old").await;
    let new = node.dav("PUT", &file, &[], "new").await;
    let key = ("idempotency-key", "once");
    for (url, header, status) in [
        (file.as_str(), ("if-match", old.header("etag")), 412),
        (&format!("{file}?versionId=1"), key, 400),
        (FILES, ("accept", "*/*"), 403),
        (&file, ("if-match", new.header("etag")), 204),
        (&file, ("accept", "*/*"), 404),
        (&format!("{FILES}/d/"), key, 204),
    ] {
        assert_eq!(node.dav("DELETE", url, &[header], "").await.status, status, "{url}");
    }
    node.dav("PUT", &file, &[], "later").await;
    assert_eq!(node.dav("DELETE", &format!("{FILES}/d/"), &[key], "").await.status, 204);
    assert_eq!(node.read("common-files/d/a.txt").await.as_deref(), Ok("later"));
    assert_eq!(node.read("common-files/recycle_bin/a.txt").await.as_deref(), Ok("new"));
    node.dav("DELETE", &format!("{FILES}/recycle_bin/a.txt"), &[], "").await;
    assert_eq!(node.names(&node.token().await, "common-files/recycle_bin").await, ["d"]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_returns_its_node_to_readers_who_prefer_it() {
    let office = Office::with(&["common-files/drop"]).await;
    let node = &office.node;
    for (prefer, status) in [
        ("return=minimal, return=representation", 204),
        ("other; return=representation", 204),
        ("wait=5, Return = \"representation\"; a=b", 200),
    ] {
        let answer = node.dav("PUT", &format!("{FILES}/a.txt"), &[("prefer", prefer)], "x").await;
        assert_eq!(answer.status, status, "{prefer}");
    }
    let answer = node.dav("PUT", &format!("{FILES}/a.txt"), &[NODE], "four").await;
    assert_eq!(answer.header("preference-applied"), NODE.1);
    let stat = office.stat(&office.ana, "common-files/a.txt").await;
    for field in ["Uuid", "Path", "Type", "Size", "MTime", "Etag"] {
        assert_eq!(text_of(&answer.json()["Node"][field]), text_of(&stat[field]), "{field}");
    }
    let cell = office.share(&["common-files/drop"], "w").await;
    let mut blind = request(&office.bob.token, "PUT", &format!("/a/skep/files/{cell}/a.txt"), "x");
    blind.headers_mut().insert(NODE.0, NODE.1.parse().expect("a value"));
    assert_eq!(node.send(blind).await.status, 204);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_body_that_contradicts_its_request_is_refused() {
    let node = Node::start().await;
    let in_pieces = |text: &str, length: usize| {
        let pieces = text.as_bytes().chunks(length).map(|it| Ok::<_, Infallible>(it.to_vec()));
        Body::from_stream(stream::iter(pieces.collect::<Vec<_>>()))
    };
    let large = format!("{FORM}{}", "x".repeat(200_000));
    for (number, (end, kind, text, status)) in [
        ("", FORM_TYPE, FORM, 400),
        ("/", "Multipart/Form-Data; charset=utf-8; Boundary=\"cut\"", &large, 400),
        ("/", "text/plain", "", 400),
        ("", "text/plain", "", 204),
        ("/", "text/plain", "a file", 204),
        ("", "application/octet-stream", FORM, 204),
        ("", "multipart/mixed; boundary=cut", FORM, 204),
        ("", "multipart/form-data", FORM, 204),
        ("", "multipart/form-data; boundary=cu", FORM, 204),
        ("", FORM_TYPE, "--cut", 204),
        ("", FORM_TYPE, "a file", 204),
    ]
    .into_iter()
    .enumerate()
    {
        let url = format!("{FILES}/{number}{end}");
        for body in [Body::from(text.to_owned()), in_pieces(text, 1), in_pieces(text, 5)] {
            let answer = node.dav("PUT", &url, &[("content-type", kind)], body).await;
            assert_eq!(answer.status, status, "{number}: {}", answer.text());
            let stored = if status == 204 { Ok(text.to_owned()) } else { Err(404) };
            assert_eq!(node.read(&format!("common-files/{number}")).await, stored, "{number}");
        }
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bans_on_the_older_calls_cover_deletions_and_cursors() {
    let office = Office::with(&["common-files/a.txt"]).await;
    let Office { node, admin, bob, .. } = &office;
    let delete = ("DELETE", "/a/skep/files/common-files/a.txt");
    let list = ("GET", "/a/skep/nodes/common-files");
    for (kind, resource, action, (method, url)) in [
        ("rest", "rest:/tree/delete", "POST", delete),
        ("rest", "rest:/skep/files<.*>", "DELETE", delete),
        ("acl", "acl", "delete", delete),
        ("rest", "rest:/tree/stats", "POST", list),
    ] {
        let group = json!({"Uuid": "test", "ResourceGroup": kind, "Policies": [{
            "id": "rule", "effect": "deny", "subjects": ["user:bob"], "resources": [resource],
            "actions": [action],
        }]});
        node.call_as(admin, "PUT", "/a/policy", group).await;
        assert_eq!(
            node.rest(&bob.token, method, url, &Value::Null).await.status,
            403,
            "{resource}"
        );
    }
    assert_eq!(node.rest(&bob.token, delete.0, delete.1, &Value::Null).await.status, 204);
    office.node.stop().await;
}
