//! Tests that large folders are indexed in the background, and that a full index can shrink.

use std::sync::atomic::Ordering;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::{find, while_indexing};
use crate::harness::Node;

async fn batch(node: &Node, operations: impl IntoIterator<Item = Value>) {
    let batch = json!({"Operations": Vec::from_iter(operations)});
    let answer = node.rest(&node.token().await, "POST", "/a/tree/batch", &batch).await;
    assert_eq!(answer.status, 200, "{}", answer.text());
}

async fn create_big_folder(node: &Node, hundreds: usize) {
    node.mkdir("common-files/big").await;
    for hundred in 0..hundreds {
        let path = |number| format!("common-files/big/m{hundred}-{number}");
        batch(node, (0..100).map(|it| json!({"Type": "CREATE_FOLDER", "Path": path(it)}))).await;
    }
}

fn moving(paths: [&str; 2]) -> Value {
    let [from, to] = paths.map(|path| format!("common-files/{path}"));
    json!({"Type": "MOVE", "Path": from, "Target": to})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_move_delays_no_other_change_and_is_finished_after_a_restart() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let admin = node.token().await;
    create_big_folder(&node, 30).await;
    for path in ["common-files/big/z", "common-files/small", "common-files/to"] {
        node.mkdir(path).await;
    }
    node.write("common-files/big/z/bee.txt", "nectar").await;
    node.write("common-files/small/bee", "").await;
    let bees = json!({"FileName": "bee", "PathPrefix": ["common-files/to"]});
    let count = async |expected: usize| {
        assert_eq!(find(&node, &admin, bees.clone()).await.len(), expected);
    };
    while_indexing(&node, folder.path(), count(0)).await;

    batch(&node, [["big", "to/big"], ["small", "to/small"]].map(moving)).await;
    node.write("common-files/to/bee", "").await;
    // The rescan blocks at the only text, which lies beyond its first slice.
    node.chunks.held.send_replace(true);
    let reads = || node.chunks.reads.load(Ordering::Relaxed);
    let before = reads();
    while_indexing(&node, folder.path(), async {
        node.eventually("the rescan", async || reads() > before).await;
        let early = node.rest(&admin, "POST", "/a/search/nodes", &json!({"Query": bees})).await;
        assert_eq!(early.json()["Total"], 2, "{}", early.text());
        assert_eq!(early.json()["Incomplete"], true);
    })
    .await;

    // The new name lies in the part of the listing that is already done.
    batch(&node, [moving(["to/big/z", "to/big/a"])]).await;
    node.chunks.held.send_replace(false);
    while_indexing(&node, folder.path(), async {
        count(3).await;
        let last = json!({"FileName": "m9 99", "PathPrefix": ["common-files/to"]});
        assert_eq!(find(&node, &admin, last).await, ["common-files/to/big/m9-99"]);
    })
    .await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_index_without_room_is_rebuilt_once_most_entries_are_deleted() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let admin = node.admin().await;
    create_big_folder(&node, 1).await;
    while_indexing(&node, folder.path(), async {
        let bee = json!({"FileName": "bee"});
        assert!(find(&node, &admin.token, bee.clone()).await.is_empty());
        // A sparse file makes the index seem larger than the room that is left.
        let ballast = std::fs::File::create(folder.path().join("1/ballast")).unwrap();
        ballast.set_len(2 * node.metadata.room_bytes()).unwrap();
        let purge = json!({"Nodes": [{"Path": "common-files/big"}], "RemovePermanently": true});
        node.call_as(&admin, "POST", "/a/tree/delete", purge).await;
        node.write("common-files/bee", "").await;
        node.eventually("a rebuild", async || !folder.path().join("1/ballast").exists()).await;
        assert_eq!(find(&node, &admin.token, bee).await, ["common-files/bee"]);
    })
    .await;
    node.stop().await;
}
