//! Tests the sizes by extension, the recent changes of a cell, and how far back contents are kept.

use serde_json::{Value, json};

use crate::harness::Node;
use crate::people_fixtures::column;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn usage_adds_up_current_versions_by_extension_and_the_bin_apart() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let usage =
        async || node.call_as(&admin, "GET", "/a/skep/usage/personal-files", Value::Null).await;
    assert_eq!(usage().await["Extensions"], json!({}), "a new home folder is empty");
    node.mkdir("personal-files/a.jpg").await;
    for (name, text) in [("a.jpg/b.JPG", "123"), ("c.jpg", "old"), ("c.jpg", "1"), ("d.jpg", "12")]
    {
        node.write(&format!("personal-files/{name}"), text).await;
    }
    node.dav("DELETE", "/dav/personal-files/d.jpg", &[], "").await;
    let file = |number| json!({"Type": "PUT_FILE", "Path": format!("personal-files/{number}")});
    let batch = json!({"Operations": (0..1_100).map(file).collect::<Vec<_>>()});
    node.call_as(&admin, "POST", "/a/tree/batch", batch).await;
    let expected = json!({
        "Extensions": {"": {"Files": 1_100, "Bytes": 0}, "jpg": {"Files": 2, "Bytes": 4}},
        "Recycled": {"Files": 1, "Bytes": 2},
        "IsComplete": true,
    });
    assert_eq!(usage().await, expected);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn contents_are_kept_as_far_back_as_the_policy_says() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let recent =
        async || node.call_as(&admin, "GET", "/a/skep/recent/common-files", Value::Null).await;
    assert_eq!(recent().await["KeptSince"], 0);
    let policy = json!({"VersioningPolicyName": "regular-pruning"});
    node.call_as(&admin, "POST", "/a/config/datasource/pydiods1", policy).await;
    let answer = recent().await;
    assert_eq!(answer["KeptSince"], answer["Now"].as_u64().unwrap() - 86_400_000_000);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cell_with_several_items_has_their_changes_since_it_was_shared() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let guest = node.external(&admin, "guest").await;
    node.mkdir("common-files/a").await;
    node.write("common-files/b", "before").await;
    let roots = ["common-files/a", "common-files/b"];
    let cell = node.create_cell(&admin.token, "A", &roots, &[(&guest.id, "r")]).await;
    for name in ["b", "outside", "a/new"] {
        node.write(&format!("common-files/{name}"), "after").await;
    }
    let url = format!("/a/skep/recent/{}", cell.slug);
    let recent = node.call_as(&guest, "GET", &url, Value::Null).await;
    let changed = ["b", "a/new"].map(|name| format!("{}/{name}", cell.slug));
    assert_eq!(column(&recent["Changes"], "/To"), changed);
    let first = recent["Changes"][0]["Stamp"].as_u64().unwrap();
    assert!((1..first).contains(&recent["KeptSince"].as_u64().unwrap()), "{recent}");
    node.stop().await;
}
