//! Tests that a workspace's files are visible only to users with rights on it. This must hold for
//! every protocol, however the workspace was created.

use serde_json::{Value, json};

use crate::harness::{By, Node};

/// Sends a WebDAV request as `login`, and returns the status and body.
async fn dav(node: &Node, login: &str, method: &str, path: &str) -> (u16, String) {
    let answer =
        By::Login(login).request(method, path).here().header("depth", "1").send(node).await;
    (answer.status.as_u16(), answer.text())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_workspace_shows_nothing_to_people_without_a_right_on_it() {
    let node = Node::start().await;
    let admin = node.token().await;
    let alice = node.session_of("alice").await;
    let board = json!({"Label": "Board", "RootNodes": {"r": {"Path": "pydiods1/board"}}});
    assert_eq!(node.rest(&admin, "PUT", "/a/workspace/board", &board).await.status, 200);
    let grant = json!({"Login": "admin", "Workspace": "board", "Permission": "rw"});
    assert_eq!(node.rest(&admin, "PUT", "/a/skep/grant", &grant).await.status, 200);
    node.write("board/salaries.txt", "SALARIES").await;

    for place in
        ["common-files", "common-files/board", "board", "personal-files", "personal-files/board"]
    {
        let (_status, listed) = dav(&node, "alice", "PROPFIND", &format!("/dav/{place}")).await;
        assert!(!listed.contains("salaries"), "{place}: {listed}");
        assert_eq!(
            dav(&node, "alice", "GET", &format!("/dav/{place}/salaries.txt")).await.0,
            404,
            "{place}"
        );
        let stat = node
            .rest(&alice, "GET", &format!("/a/tree/stat/{place}/salaries.txt"), &Value::Null)
            .await;
        assert_eq!(stat.status, 404, "{place}: {}", stat.text());
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn overlapping_workspace_needs_allow_overlap() {
    let node = Node::start().await;
    let admin = node.token().await;
    node.write("common-files/plan", "x").await;
    for (slug, root) in [
        ("whole", json!({"RootUUIDs": ["DATASOURCE:pydiods1"]})),
        ("same", json!({"RootNodes": {"r": {"Path": "pydiods1/common-files"}}})),
        ("inner", json!({"RootNodes": {"r": {"Path": "pydiods1/common-files/inner/most"}}})),
        ("home", json!({"RootNodes": {"r": {"Path": "personal/alice"}}})),
    ] {
        let refused = node.rest(&admin, "PUT", &format!("/a/workspace/{slug}"), &root).await;
        assert!(
            refused.status == 409 && refused.text().contains("allow the overlap"),
            "{slug}: {} {}",
            refused.status,
            refused.text()
        );
    }
    let asked =
        json!({"RootNodes": {"r": {"Path": "pydiods1/common-files"}}, "AllowOverlap": true});
    let made = node.rest(&admin, "PUT", "/a/workspace/same", &asked).await;
    assert_eq!(made.status, 200, "{}", made.text());
    let grant = json!({"Login": "admin", "Workspace": "same", "Permission": "r"});
    assert_eq!(node.rest(&admin, "PUT", "/a/skep/grant", &grant).await.status, 200);
    assert_eq!(node.read("same/plan").await, Ok("x".to_owned()));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_root_that_has_moved_still_counts_as_an_overlap() {
    let node = Node::start().await;
    let admin = node.token().await;
    let put = async |slug: &str, folder: &str, may_overlap: bool| {
        let root = json!({"Path": format!("pydiods1/{folder}")});
        let body = json!({"RootNodes": {"r": root}, "AllowOverlap": may_overlap});
        node.rest(&admin, "PUT", &format!("/a/workspace/{slug}"), &body).await.status
    };
    assert_eq!(put("board", "common-files/board", true).await, 200);
    assert_eq!(put("other", "other", false).await, 200);
    node.dav("MKCOL", "/dav/common-files/public", &[], "").await;
    let target = [("destination", "/dav/common-files/public/board")];
    assert_eq!(node.dav("MOVE", "/dav/common-files/board", &target, "").await.status, 201);
    assert_eq!(node.dav("DELETE", "/a/workspace/common-files", &[], "").await.status, 200);
    for slug in ["new", "other"] {
        assert_eq!(put(slug, "common-files/public", false).await, 409, "{slug}");
    }
    assert_eq!(put("new", "common-files/public", true).await, 200);
    node.stop().await;
}
