//! Tests the recycle bin that a cell leaves in its folder, when that folder moves.

use serde_json::{Value, json};

use super::{CLOSED, move_as, send};
use crate::sharing::Office;

const MOVED: &str = "common-files/moved";
const BIN: &str = "common-files/moved/recycle_bin";

/// Checks that Bob neither finds nor reads the file that was deleted before the move.
async fn expect_hidden(office: &Office, folder: &str) {
    let bob = &office.bob;
    let bin = format!("{folder}/recycle_bin");
    assert_eq!(office.node.names(&bob.token, &bin).await, ["later.txt"], "{bin}");
    for top in ["/dav", "/io", "/a/skep/files", "/a/tree/stat"] {
        let answer = office.send(bob, "GET", &format!("{top}/{bin}/secret.txt")).await;
        assert_eq!(answer.status, 404, "{top}");
    }
    for call in [
        format!("PROPFIND /dav/{bin}"),
        format!("GET /io?prefix={folder}/"),
        format!("GET /a/skep/nodes/{folder}?recursive=true"),
        format!("GET /a/skep/archive?path={folder}"),
        format!("GET /a/skep/archive?path={bin}"),
        format!("GET /a/skep/recent/{folder}"),
    ] {
        let answer = send(office, bob, &call, ("depth", "1")).await;
        assert!(!answer.status.is_server_error(), "{call}: {}", answer.text());
        assert!(!answer.text().contains("secret"), "{call}: {}", answer.text());
    }
    let secret = format!("{bin}/secret.txt");
    assert_eq!(move_as(office, bob, &secret, "common-files/out").await, 404, "a move");
    let target = ("destination", "/dav/common-files/out");
    let copied = send(office, bob, &format!("COPY /dav/{secret}"), target).await;
    assert_eq!(copied.status, 404, "a copy");
    let nodes = json!({"Nodes": [{"Path": secret}]});
    assert_eq!(
        office.node.status_as(bob, "POST", "/a/tree/restore", nodes).await,
        404,
        "a restore"
    );
    let emptying = json!({"Nodes": [{"Path": bin}], "RemovePermanently": true});
    let emptied = office.node.status_as(bob, "POST", "/a/tree/delete", emptying).await;
    assert_eq!(emptied, 403, "emptying {bin}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_moved_folder_shows_its_bin_only_to_those_who_could_read_it() {
    let office = Office::open().await;
    let worker = office.node.start_worker();
    let Office { node, ana, bob } = &office;
    let carl = node.person("carl").await;
    for name in ["secret.txt", "later.txt"] {
        office.write(&format!("{CLOSED}/in/{name}"), name).await;
    }
    office.deny(bob, CLOSED).await;
    let shared = format!("{CLOSED}/in");
    let cell = node.create_cell(&ana.token, "In", &[&shared], &[(&carl.id, "rw")]).await;
    let delete = async |name: &str| {
        let url = format!("/dav/{}/{name}", cell.slug);
        assert_eq!(office.send(&carl, "DELETE", &url).await.status, 204);
    };
    delete("secret.txt").await;
    office.relocate(&shared, MOVED).await;
    delete("later.txt").await;
    expect_hidden(&office, MOVED).await;
    let in_cell = format!("{}/recycle_bin", cell.slug);
    for (who, bin) in [(ana, BIN), (&carl, BIN), (&carl, in_cell.as_str())] {
        let names = node.names(&who.token, bin).await;
        assert_eq!(names, ["later.txt", "secret.txt"], "{} in {bin}", who.login);
    }
    let uuid = office.uuid(&format!("{BIN}/secret.txt")).await;
    let by_id = format!("/a/skep/path/{uuid}");
    assert_eq!(node.status_as(bob, "GET", &by_id, Value::Null).await, 404);
    assert_eq!(move_as(&office, bob, MOVED, "common-files/mine").await, 201);
    expect_hidden(&office, "common-files/mine").await;
    let emptying =
        json!({"Nodes": [{"Path": "common-files/mine/recycle_bin"}], "RemovePermanently": true});
    node.call_as(ana, "POST", "/a/tree/delete", emptying).await;
    worker.stop().await;
    office.close().await;
}
