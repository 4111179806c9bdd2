//! Tests that one account's documents and tags cannot occupy the index.

use std::sync::Arc;

use serde_json::json;
use tempfile::TempDir;

use super::{find, while_indexing};
use crate::harness::{FakePort, Node};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_drop_boxes_of_one_owner_share_their_turns_at_reading_texts() {
    let (port, folder) = (Arc::new(FakePort::default()), TempDir::new().unwrap());
    let node = Node::start_behind(Arc::clone(&port)).await;
    let (admin, bob) = (node.token().await, node.person("bob").await);
    // The size of a file shows through which link it came.
    for size in 1..=2 {
        let path = format!("common-files/{size}");
        node.mkdir(&path).await;
        let link = node.create_link(&admin, &path, &["Upload"]).await;
        let parts = (0..20).map(|number| {
            let head = format!("form-data; name=\"file\"; filename=\"{number}.pdf\"");
            format!("--B\r\nContent-Disposition: {head}\r\n\r\n{}\r\n", "x".repeat(size))
        });
        let form = parts.collect::<String>() + "--B--\r\n";
        let headers =
            [("content-type", "multipart/form-data; boundary=B"), ("prefer", "return=minimal")];
        let sent = node.visit("POST", &format!("{}/upload", link.url), &headers, &form).await;
        assert_eq!(sent.status, 204, "{}", sent.text());
    }
    let saved = node.rest(&bob.token, "PUT", "/dav/common-files/bob.pdf", &json!(123)).await;
    assert_eq!(saved.status, 201);
    while_indexing(&node, folder.path(), async {
        assert!(find(&node, &admin, json!({"Content": "anything"})).await.is_empty());
    })
    .await;
    let mut sizes = port.converted.lock().unwrap().clone();
    assert_eq!(sizes.len(), 41);
    let before_bob = sizes.iter().position(|size| *size == 3).unwrap();
    assert!(before_bob <= 32, "Bob waits for at most one turn: {sizes:?}");
    sizes.remove(before_bob);
    assert!(sizes.is_sorted(), "both links have one queue: {sizes:?}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_beginning_of_long_tags_is_indexed() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let admin = node.admin().await;
    node.write("common-files/a", "").await;
    // The limit falls inside a letter.
    let tags = format!("first,{}last", "é,".repeat(1_000));
    let note = json!({"Namespace": "usermeta-tags", "JsonMeta": json!(tags).to_string()});
    node.call_as(&admin, "POST", "/a/meta/set/common-files/a", json!({"Metadatas": [note]})).await;
    while_indexing(&node, folder.path(), async {
        assert_eq!(find(&node, &admin.token, json!({"Tags": "first"})).await, ["common-files/a"]);
        assert!(find(&node, &admin.token, json!({"Tags": "last"})).await.is_empty());
    })
    .await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_folder_that_a_batch_moves_many_times_is_indexed_once() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let admin = node.token().await;
    for path in ["common-files/a", "common-files/a/big", "common-files/b"] {
        node.mkdir(path).await;
    }
    for number in 0..20 {
        node.write(&format!("common-files/a/big/file{number}"), "").await;
    }
    let indexed = || node.metadata.worker(skep_raft::workers::WorkerName::Search).report().done;
    while_indexing(&node, &folder.path().join("index"), async {
        let query = json!({"FileName": "file", "PathPrefix": ["common-files/b"]});
        assert!(find(&node, &admin, query).await.is_empty());
        let (before, places) = (indexed(), ["common-files/a/big", "common-files/b/big"]);
        let moves = (0..101).map(
            |it| json!({"Type": "MOVE", "Path": places[it % 2], "Target": places[1 - it % 2]}),
        );
        let wrappings = (0..40).flat_map(|_| {
            [
                json!({"Type": "CREATE_FOLDER", "Path": "common-files/b/new"}),
                json!({"Type": "MOVE", "Path": places[1], "Target": "common-files/b/new/big"}),
                json!({"Type": "MOVE", "Path": "common-files/b/new", "Target": places[1]}),
            ]
        });
        let batch = json!({"Operations": moves.chain(wrappings).collect::<Vec<_>>()});
        assert_eq!(node.rest(&admin, "POST", "/a/tree/batch", &batch).await.status, 200);
        let query = json!({"FileName": "file7", "PathPrefix": ["common-files/b"]});
        assert_eq!(
            find(&node, &admin, query).await,
            [format!("common-files/b/{}file7", "big/".repeat(41))]
        );
        assert!(indexed() - before < 500, "{} entries were indexed", indexed() - before);
    })
    .await;
    node.stop().await;
}
