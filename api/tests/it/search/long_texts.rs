//! Tests long texts, the end of the index in them, and the renewal of an index.

use std::fs::File;
use std::path::Path;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::{find, while_indexing};
use crate::harness::Node;

async fn indexed_text(node: &Node, name: &str) -> Value {
    let url = format!("/a/skep/indexed-text/common-files/{name}");
    node.rest(&node.token().await, "GET", &url, &Value::Null).await.json()
}

/// Returns the answer of a search, even if it is incomplete.
async fn answer(node: &Node, words: &str) -> Value {
    let asked = json!({"Query": {"FreeString": words}, "WithPassages": true});
    node.rest(&node.token().await, "POST", "/a/search/nodes", &asked).await.json()
}

/// Makes an index seem to take a share of the room that is left, by a sparse file.
fn add_ballast(node: &Node, folder: &Path, divisor: u64) {
    let ballast = File::create(folder.join("1/ballast")).expect("the index has a folder");
    ballast.set_len(node.metadata.room_bytes() / divisor).expect("the index has a folder");
}

/// Makes an index look like that of another release, which lacks a field.
fn outdate(folder: &Path) {
    let path = folder.join("1/meta.json");
    let fields = std::fs::read_to_string(&path).expect("the index has a folder");
    std::fs::write(path, fields.replace("tag_words", "other_words"))
        .expect("the index has a folder");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_text_is_found_up_to_the_limit_which_its_details_name() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let admin = node.token().await;
    // The phrase crosses the border between two pieces.
    let mut text = " ".repeat((128 << 10) - 6) + "royal jelly";
    text += &" ".repeat((4 << 20) - text.len() - "last drone".len());
    node.write("common-files/long.txt", &(text + "last drone beyond")).await;
    node.write("common-files/short.txt", "wax").await;
    let count = async |words: &str| find(&node, &admin, json!({"Content": words})).await.len();
    while_indexing(&node, folder.path(), async {
        assert_eq!(count("\"royal jelly\" drone").await, 1);
        assert_eq!(count("beyond").await, 0);
        assert_eq!(answer(&node, "drone").await["Passages"][0][1], "drone");
        assert_eq!(find(&node, &admin, json!({"MinDate": 1, "Type": "LEAF"})).await.len(), 2);
        let end =
            json!({"Cut": true, "Bytes": 4 << 20, "LastWords": "last drone", "LacksRoom": false});
        assert_eq!(indexed_text(&node, "long.txt").await, end);
        assert_eq!(indexed_text(&node, "short.txt").await["Cut"], false);

        node.write("common-files/long.txt", "wax").await;
        assert_eq!(indexed_text(&node, "long.txt").await["Cut"], false);
        assert_eq!(count("drone").await, 0);
    })
    .await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_room_a_text_is_shortened_and_only_readers_see_its_end() {
    let (office, folder) = (crate::access::Office::with(&[]).await, TempDir::new().unwrap());
    let (node, admin) = (&office.node, office.node.token().await);
    let count = async |words: &str| find(node, &admin, json!({"Content": words})).await.len();
    while_indexing(node, folder.path(), async {
        assert_eq!(count("first").await, 0);
        add_ballast(node, folder.path(), 4);
        let text = " ".repeat((256 << 10) - 10) + "first          second";
        node.write("common-files/log.txt", &text).await;
        assert_eq!((count("first").await, count("second").await), (1, 0));
        let end = indexed_text(node, "log.txt").await;
        assert_eq!((&end["LastWords"], &end["LacksRoom"]), (&json!("first"), &json!(true)));

        office.rule("download", "NodeMetaExtension", "txt").await;
        let url = "/a/skep/indexed-text/common-files/log.txt";
        let end = node.call_as(&office.bob, "GET", url, Value::Null).await;
        assert_eq!((&end["Cut"], &end["LastWords"]), (&json!(true), &json!("")));

        std::fs::remove_file(folder.path().join("1/ballast")).unwrap();
        node.mkdir("common-files/change").await;
        assert_eq!(count("second").await, 1);
        assert_eq!(indexed_text(node, "log.txt").await["Cut"], false);
    })
    .await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_index_of_another_release_is_freed_and_rebuilt_and_searches_say_so() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let admin = node.token().await;
    node.write("common-files/kept.txt", &"nectar ".repeat(1_000)).await;
    let complete = async || {
        assert_eq!(find(&node, &admin, json!({"Content": "nectar"})).await.len(), 1);
    };
    while_indexing(&node, folder.path(), complete()).await;
    // An index with the same fields answers without reading any text again.
    node.chunks.held.send_replace(true);
    while_indexing(&node, folder.path(), complete()).await;

    outdate(folder.path());
    // Release 0.4.0 kept the index of its predecessor beside its own for a while.
    std::fs::create_dir(folder.path().join("1.former")).unwrap();
    let left = ["1/old.store", "1.former/old.store"].map(|name| folder.path().join(name));
    left.iter().for_each(|file| std::fs::write(file, "old").unwrap());
    while_indexing(&node, folder.path(), async {
        node.eventually("the name", async || answer(&node, "kept").await["Total"] == 1).await;
        let early = answer(&node, "nectar").await;
        assert_eq!(early["Total"], 0);
        assert_eq!(early["Incomplete"], true);
        assert!(!left.iter().any(|file| file.exists()));
        node.chunks.held.send_replace(false);
        complete().await;
    })
    .await;
    node.stop().await;
}
