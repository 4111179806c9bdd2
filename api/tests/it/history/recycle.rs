//! Tests that deleted and replaced entries go to the recycle bin and can be restored.

use axum::body::Body;
use serde_json::{Value, json};
use skep_metadata::wire::meta::v1::{PutWorkspace, WorkspaceCommand, command, workspace_command};
use skep_placement::ids::GroupId;

use crate::harness::Node;

async fn restore(node: &Node, token: &str, path: &str) -> (u16, Value) {
    let answer =
        node.rest(token, "POST", "/a/tree/restore", &json!({"Nodes": [{"Path": path}]})).await;
    (answer.status.as_u16(), answer.json())
}

async fn delete(node: &Node, path: &str) {
    let deleted = node.dav("DELETE", &format!("/dav/{path}"), &[], Body::empty()).await;
    assert_eq!(deleted.status, 204, "{path}: {}", deleted.text());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restore_recreates_parent_folders() {
    let node = Node::start().await;
    let token = node.token().await;
    node.mkdir("common-files/a").await;
    node.mkdir("common-files/a/b").await;
    node.write("common-files/a/b/f.txt", "text").await;
    delete(&node, "common-files/a/b/f.txt").await;
    delete(&node, "common-files/a").await;
    let noted = node.stat(&token, "common-files/recycle_bin/f.txt").await;
    assert_eq!(noted["MetaStore"]["pydio:recycle_restore"], "\"common-files/a/b/f.txt\"");
    let (status, done) = restore(&node, &token, "common-files/recycle_bin/f.txt").await;
    assert_eq!(status, 200, "{done}");
    assert!(
        done["RestoreJobs"][0]["Uuid"].as_str().is_some_and(|id| id.starts_with("restore-")),
        "{done}"
    );
    assert_eq!(
        node.read("common-files/a/b/f.txt").await,
        Ok("text".to_owned()),
        "its parents are recreated"
    );
    assert!(
        node.stat(&token, "common-files/a/b/f.txt").await["MetaStore"]
            .get("pydio:recycle_restore")
            .is_none()
    );

    node.write("common-files/a/new.txt", "text").await;
    let (status, taken) = restore(&node, &token, "common-files/recycle_bin/a").await;
    assert_eq!((status, &taken["Meta"]["code"]), (409, &json!("already-exists")), "{taken}");
    assert_eq!(node.names(&token, "common-files/recycle_bin").await, ["a"]);
    assert_eq!(
        restore(&node, &token, "common-files/recycle_bin/a/b").await.0,
        400,
        "only top-level entries of the bin can be restored"
    );
    assert_eq!(restore(&node, &token, "common-files/a").await.0, 400, "it is not in a bin");
    assert_eq!(restore(&node, &token, "common-files/recycle_bin/none").await.0, 404);

    let empty = json!({"Nodes": [{"Path": "common-files/recycle_bin/a"}]});
    assert_eq!(node.rest(&token, "POST", "/a/tree/delete", &empty).await.status, 200);
    assert!(
        node.names(&token, "common-files/recycle_bin").await.is_empty(),
        "deleting from the bin is permanent"
    );
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_overwritten_folder_can_be_restored() {
    let node = Node::start().await;
    let token = node.token().await;
    node.mkdir("common-files/target").await;
    node.write("common-files/target/f", "old").await;
    node.mkdir("common-files/source").await;
    for method in ["COPY", "MOVE"] {
        let over = [("destination", "/dav/common-files/target")];
        let done = node.dav(method, "/dav/common-files/source", &over, Body::empty()).await;
        assert_eq!(done.status, 204, "{method}: {}", done.text());
        assert_eq!(restore(&node, &token, "common-files/recycle_bin/target").await.0, 409);
        delete(&node, "common-files/target").await;
        assert_eq!(restore(&node, &token, "common-files/recycle_bin/target").await.0, 200);
        assert_eq!(node.read("common-files/target/f").await, Ok("old".to_owned()), "{method}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_workspace_without_a_bin_keeps_nothing() {
    let node = Node::start().await;
    let token = node.token().await;
    node.write("common-files/first", "x").await;
    let workspace = node
        .metadata
        .system_stale()
        .workspace_by_slug("common-files")
        .expect("a view")
        .expect("it is there");
    let put = PutWorkspace {
        changed_at_was: workspace.changed_at,
        workspace: Some(skep_metadata::wire::meta::v1::WorkspaceRecord {
            skip_recycle: true,
            ..workspace
        }),
        may_overlap: false,
    };
    let what = command::What::Workspace(WorkspaceCommand {
        what: Some(workspace_command::What::PutWorkspace(put)),
    });
    node.propose_command(GroupId::SYSTEM, what).await;
    delete(&node, "common-files/first").await;
    for method in ["MOVE", "COPY"] {
        node.write("common-files/old", "old").await;
        node.write("common-files/new", "new").await;
        let done = node
            .dav(
                method,
                "/dav/common-files/new",
                &[("destination", "/dav/common-files/old")],
                Body::empty(),
            )
            .await;
        assert_eq!(done.status, 204, "{}", done.text());
    }
    assert_eq!(node.names(&token, "common-files").await, ["new", "old"], "no bin was created");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deletion_that_stops_halfway_says_what_it_has_deleted() {
    let node = Node::start().await;
    let token = node.token().await;
    node.write("common-files/a", "a").await;
    node.write("common-files/c", "c").await;
    let nodes = ["a", "b", "c"].map(|name| json!({"Path": format!("common-files/{name}")}));
    let answer = node.rest(&token, "POST", "/a/tree/delete", &json!({"Nodes": nodes})).await;
    assert_eq!(answer.status, 404);
    assert!(answer.text().contains("the items before it were deleted: 1"), "{}", answer.text());
    assert!(node.read("common-files/a").await.is_err());
    assert_eq!(node.read("common-files/c").await, Ok("c".to_owned()));
    node.stop().await;
}
