//! Tests that search follows changes, respects rights and survives the loss of its index.

use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

use serde_json::{Value, json};
use tempfile::TempDir;
use tokio_util::sync::CancellationToken;

use crate::harness::Node;

mod facets;
mod greedy;
mod long_texts;
mod mails;
mod meaning;
mod past;
mod pdf;
mod ranking;
mod rescans;
mod sheets;

/// Runs `test` while the node keeps its index in `folder`.
pub(crate) async fn while_indexing(node: &Node, folder: &Path, test: impl Future<Output = ()>) {
    let (search, stop) = (node.app.search().clone(), CancellationToken::new());
    let task = tokio::spawn(search.run(node.app.service().clone(), folder.into(), stop.clone()));
    test.await;
    stop.cancel();
    task.await.expect("indexing does not panic");
}

/// Returns the paths that a search finds once the index has caught up.
pub(crate) async fn find(node: &Node, token: &str, query: Value) -> Vec<String> {
    for _ in 0..1_200 {
        let answer = node.rest(token, "POST", "/a/search/nodes", &json!({"Query": query})).await;
        assert_eq!(answer.status, 200, "{}", answer.text());
        let answer = answer.json();
        if answer["Incomplete"] == false {
            let nodes = answer["Results"].as_array().expect("results are a list");
            assert_eq!(answer["Total"], nodes.len(), "only visible results are counted");
            return nodes.iter().map(|node| node["Path"].as_str().unwrap_or("").into()).collect();
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("the index did not catch up");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn search_follows_names_tags_texts_and_moves() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let admin = node.token().await;
    let words = async |words: &str| find(&node, &admin, json!({"FreeString": words})).await;
    node.mkdir("common-files/a").await;
    node.mkdir("common-files/b").await;
    node.write("common-files/a/notes.txt", "the resume of a beekeeper").await;
    while_indexing(&node, &folder.path().join("index"), async {
        assert_eq!(words("BEEKEEPER not").await, ["common-files/a/notes.txt"]);
        let mut sheet = rust_xlsxwriter::Workbook::new();
        sheet.add_worksheet().write(0, 0, "honey").unwrap().write(0, 1, "wax").unwrap();
        let bytes = sheet.save_to_buffer().unwrap();
        node.dav("PUT", "/dav/common-files/R%C3%A9sum%C3%A9.xlsx", &[], bytes).await;
        assert_eq!(words("wax").await, ["common-files/Résumé.xlsx"]);
        assert_eq!(words("resume").await, ["common-files/Résumé.xlsx", "common-files/a/notes.txt"]);

        let tag = json!({"Metadatas": [{"Namespace": "usermeta-tags", "JsonMeta": "\"urgent\""}]});
        assert_eq!(node.rest(&admin, "POST", "/a/meta/set/common-files/b", &tag).await.status, 200);
        assert_eq!(words("urg").await, ["common-files/b"]);

        let in_b = json!({"Content": "beekeeper", "PathPrefix": ["common-files/b"]});
        assert!(find(&node, &admin, in_b.clone()).await.is_empty());
        let to = [("destination", "/dav/common-files/b/a")];
        assert_eq!(node.dav("MOVE", "/dav/common-files/a", &to, "").await.status, 201);
        assert_eq!(find(&node, &admin, in_b).await, ["common-files/b/a/notes.txt"]);

        node.write("common-files/b/a/notes.txt", "other words").await;
        assert!(words("beekeeper").await.is_empty());
        node.dav("DELETE", "/dav/common-files/b", &[], "").await;
        assert!(words("notes").await.is_empty(), "recycle bins are not searched");
    })
    .await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn search_hides_what_the_caller_may_not_read() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let (admin, alice) = (node.token().await, node.session_of("alice").await);
    node.mkdir("common-files/hr").await;
    for path in ["personal-files/pay.txt", "common-files/hr/pay.txt", "common-files/pay.txt"] {
        node.write(path, "figures").await;
    }
    let denial = json!({
        "Action": {"Name": "deny", "Value": "1"},
        "NodeID": node.stat(&admin, "common-files/hr").await["Uuid"],
        "RoleID": node.rest(&admin, "GET", "/a/user/alice", &Value::Null).await.json()["Uuid"],
    });
    assert_eq!(node.rest(&admin, "PUT", "/a/acl", &denial).await.status, 200);
    while_indexing(&node, folder.path(), async {
        let pay = json!({"FileName": "pay"});
        assert_eq!(find(&node, &admin, pay.clone()).await.len(), 3);
        let counting = json!({"Query": pay, "Size": 1, "WithCounts": true});
        assert_eq!(find(&node, &alice, pay).await, ["common-files/pay.txt"]);
        for (token, visible) in [(&admin, 3), (&alice, 1)] {
            let answer = node.rest(token, "POST", "/a/search/nodes", &counting).await.json();
            assert_eq!(answer["Counts"]["Extensions"], json!({"txt": visible}), "{answer}");
        }
    })
    .await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_thousand_hidden_matches_do_not_displace_a_visible_one() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let (ana, bob) = (node.person("ana").await, node.person("bob").await);
    let create = async |paths: Vec<String>| {
        let nodes = paths.iter().map(|path| json!({"Path": path, "Type": "LEAF"}));
        let request = json!({"Nodes": nodes.collect::<Vec<_>>(), "Recursive": true});
        node.call_as(&ana, "POST", "/a/tree/create", request).await;
    };
    create(vec!["personal-files/x/word.txt".into()]).await;
    for hundred in 0..11 {
        let path = |number| format!("personal-files/x/word {hundred} {number}.key");
        create((0..100).map(path).collect()).await;
    }
    // The index knows nothing of rules on single files.
    let is_key = json!({"type": "StringMatchCondition", "jsonOptions": r#"{"matches":"key"}"#});
    let group = json!({"Uuid": "keys", "ResourceGroup": "acl", "Policies": [{
        "id": "rule", "effect": "deny", "subjects": ["user:bob"], "resources": ["acl"],
        "actions": ["read"], "conditions": {"NodeMetaExtension": is_key},
    }]});
    node.call_as(&node.admin().await, "PUT", "/a/policy", group).await;
    let cell = node.create_cell(&ana.token, "X", &["personal-files/x"], &[(&bob.id, "r")]).await;
    while_indexing(&node, folder.path(), async {
        let word = json!({"FileName": "word"});
        assert_eq!(find(&node, &bob.token, word.clone()).await.len(), 1);
        let first = json!({"Query": word, "Size": 1});
        let answer = node.call_as(&bob, "POST", "/a/search/nodes", first).await;
        assert_eq!(answer["Results"][0]["Path"], format!("{}/word.txt", cell.slug));
    })
    .await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_index_resumes_after_a_restart_and_is_rebuilt_after_damage() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let admin = node.token().await;
    let undivided = folder.path().join("meta.json");
    std::fs::write(&undivided, "{}").unwrap();
    for files in 1..=3 {
        node.write(&format!("common-files/{files}.txt"), "nectar").await;
        if files == 3 {
            std::fs::write(folder.path().join("1/meta.json"), "damaged").unwrap();
        }
        while_indexing(&node, folder.path(), async {
            assert_eq!(find(&node, &admin, json!({"Content": "nectar"})).await.len(), files);
            assert!(!undivided.exists(), "the index of release 0.1.0 is deleted");
        })
        .await;
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn filters_apply_and_the_newest_match_comes_first() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let admin = node.token().await;
    let [old, new, middle] = ["hive.JPG", "hive.png", "hive-20270102030405.gif"]
        .map(|name| format!("common-files/{name}"));
    for (path, mtime, size) in [(&old, "1000", 1), (&new, "3000", 2), (&middle, "2000", 3)] {
        node.dav("PUT", &format!("/dav/{path}"), &[("x-oc-mtime", mtime)], vec![0; size]).await;
    }
    let tag = json!({"Metadatas": [{"Namespace": "usermeta-tags", "JsonMeta": "\"png\""}]});
    node.rest(&admin, "POST", &format!("/a/meta/set/{old}"), &tag).await;
    node.mkdir("common-files/hives").await;
    let cases: [(Value, &[&str]); 11] = [
        (json!({"Type": "LEAF"}), &[&new, &middle, &old]),
        (json!({"Type": "LEAF", "LastStoredFirst": true}), &[&middle, &new, &old]),
        (json!({"FileName": "h", "Type": "COLLECTION"}), &["common-files/hives"]),
        (json!({"Extension": "jpg, PNG"}), &[&new, &old]),
        (json!({"MinSize": 2, "MaxSize": 2}), &[&new]),
        (json!({"MinDate": 1_001, "MaxDate": 2_000}), &[&middle]),
        (json!({"Tags": "png"}), &[&old]),
        (json!({"FileName": "202701020304"}), &[&middle]),
        (json!({"FileName": "2027010203040"}), &[&middle]),
        (json!({"FileName": "2027010203041"}), &[]),
        (json!({"FreeString": "?!"}), &[]),
    ];
    while_indexing(&node, folder.path(), async {
        for (query, expected) in cases {
            assert_eq!(find(&node, &admin, query.clone()).await, expected, "{query}");
        }
    })
    .await;
    for bad in [json!({}), json!({"Type": "FILE"}), json!({"MinSize": -1})] {
        let answer = node.rest(&admin, "POST", "/a/search/nodes", &json!({"Query": bad})).await;
        assert_eq!(answer.status, 400, "{bad}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_document_delays_no_name_and_its_old_text_is_dropped() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let admin = node.token().await;
    node.write("common-files/slow.txt", &"nectar ".repeat(1_000)).await;
    node.chunks.held.send_replace(true);
    while_indexing(&node, folder.path(), async {
        node.eventually("a read", async || node.chunks.reads.load(Ordering::Relaxed) > 0).await;
        node.write("common-files/slow.txt", &"pollen ".repeat(1_000)).await;
        node.mkdir("common-files/slower").await;
        assert_eq!(find(&node, &admin, json!({"FileName": "slow"})).await.len(), 2);
        let pollen = json!({"Query": {"Content": "pollen"}});
        let early = node.rest(&admin, "POST", "/a/search/nodes", &pollen).await.json();
        assert_eq!(early["Incomplete"], true);
        node.chunks.held.send_replace(false);
        assert_eq!(find(&node, &admin, json!({"Content": "pollen"})).await.len(), 1);
        assert!(find(&node, &admin, json!({"Content": "nectar"})).await.is_empty());
    })
    .await;
    node.stop().await;
}
