//! Tests watches, the inbox, and the live events about workspaces, jobs and activities.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::harness::Node;
use crate::people_fixtures::{Person, column};
use crate::rest::socket::{Server, first_event, receive, send};

const STREAM: &str = "/a/activity/stream";

async fn watch(node: &Node, who: &Person, path: &str, events: &[&str]) {
    let id = &node.stat(&who.token, path).await["Uuid"];
    let body = json!({"ObjectType": "NODE", "ObjectId": id, "Events": events});
    node.call_as(who, "POST", "/a/activity/subscribe", body).await;
}

async fn summaries(node: &Node, who: &Person, request: Value) -> Vec<String> {
    column(&node.call_as(who, "POST", STREAM, request).await["items"], "/summary")
}

/// Waits until `newest` heads the inbox, and returns the rest.
async fn inbox_below(node: &Node, who: &Person, newest: &str) -> Vec<String> {
    let inbox = async || summaries(node, who, json!({"KeepUnread": true})).await;
    node.eventually(newest, async || inbox().await.first().is_some_and(|first| first == newest))
        .await;
    inbox().await.split_off(1)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn watchers_hear_once_of_each_change_by_others() {
    let node = Node::start().await;
    let (workers, bob) = ([node.start_worker(), node.start_worker()], node.person("bob").await);
    node.mkdir("common-files/a").await;
    node.mkdir("common-files/a/b").await;
    for path in ["common-files/a", "common-files/a/b", "common-files"] {
        watch(&node, &bob, path, &["change"]).await;
    }
    watch(&node, &bob, "common-files", &[]).await;
    let watches = node.call_as(&bob, "POST", "/a/activity/subscriptions", json!({})).await;
    assert_eq!(column(&watches["subscriptions"], "/Path").len(), 2);
    let own = json!({"Nodes": [{"Path": "common-files/a/own", "Type": "COLLECTION"}]});
    node.call_as(&bob, "POST", "/a/tree/create", own).await;
    for (path, text) in [("outside", "1"), ("a/b/plan", "1"), ("a/b/plan", "2")] {
        node.write(&format!("common-files/{path}"), text).await;
    }
    assert_eq!(node.dav("DELETE", "/dav/common-files/a/b/plan", &[], "").await.status, 204);
    let earlier = inbox_below(&node, &bob, "admin deleted plan").await;
    assert_eq!(earlier, ["admin changed plan", "admin created plan"]);
    for unread in [3, 0] {
        let count = node.call_as(&bob, "POST", STREAM, json!({"UnreadCountOnly": true})).await;
        assert_eq!(count["totalItems"], unread);
        assert_eq!(summaries(&node, &bob, json!({})).await.len(), 3);
    }
    for worker in workers {
        worker.stop().await;
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn activities_show_only_what_their_reader_may_see_now() {
    let node = Node::start().await;
    let (worker, admin) = (node.start_worker(), node.admin().await);
    let guest = node.person_with("guest", json!({"Attributes": {"profile": "shared"}})).await;
    node.mkdir("common-files/a").await;
    node.mkdir("common-files/a/hr").await;
    let hr = &node.stat(&admin.token, "common-files/a/hr").await["Uuid"];
    let denial =
        json!({"RoleID": guest.id, "NodeID": hr, "Action": {"Name": "deny", "Value": "1"}});
    node.call_as(&admin, "PUT", "/a/acl", denial).await;
    let cell = node.create_cell(&admin.token, "A", &["common-files/a"], &[(&guest.id, "r")]).await;
    watch(&node, &guest, &cell.slug, &["change"]).await;
    let hidden = json!({"ObjectId": hr, "Events": ["change"]});
    assert_eq!(node.status_as(&guest, "POST", "/a/activity/subscribe", hidden).await, 404);
    node.write("common-files/a/hr/salaries", "x").await;
    node.write("common-files/a/plan", "x").await;
    assert_eq!(inbox_below(&node, &guest, "admin created plan").await, ["admin added you to A"]);
    let of_folder = json!({"Context": "NODE_ID", "ContextData": cell.uuid});
    assert_eq!(summaries(&node, &guest, of_folder.clone()).await, ["admin created plan"]);
    assert_eq!(summaries(&node, &admin, of_folder).await.len(), 4);

    let leave = format!("/a/skep/share/cell/{}/leave", cell.uuid);
    node.call_as(&guest, "POST", &leave, Value::Null).await;
    let count = node.call_as(&guest, "POST", STREAM, json!({"UnreadCountOnly": true})).await;
    assert_eq!(count["totalItems"], 0);
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_activity_keeps_the_action_and_the_name_of_its_time() {
    let node = Node::start().await;
    let (admin, bob) = (node.admin().await, node.person("bob").await);
    let rename = async |from: &str, to: &str| {
        let target = format!("/dav/{to}");
        let moved = node
            .dav("MOVE", &format!("/dav/{from}"), &[("destination", target.as_str())], "")
            .await;
        assert_eq!(moved.status, 201);
    };
    node.write("common-files/idea", "x").await;
    rename("common-files/idea", "common-files/draft").await;
    let id = node.stat(&admin.token, "common-files/draft").await["Uuid"].take();
    let of_file = json!({"Context": "NODE_ID", "ContextData": id});
    assert_eq!(node.dav("DELETE", "/dav/common-files/draft", &[], "").await.status, 204);
    let recycled = json!({"Nodes": [{"Path": "common-files/recycle_bin/draft"}]});
    node.call_as(&admin, "POST", "/a/tree/restore", recycled).await;
    rename("common-files/draft", "common-files/final").await;
    let seen = summaries(&node, &bob, of_file).await;
    let lately = ["admin moved or renamed final", "admin restored draft", "admin deleted draft"];
    assert_eq!(seen[..3], lately);
    assert_eq!(seen[3..], ["admin moved or renamed draft", "admin created idea"]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deletion_does_not_tell_the_name_from_a_closed_place() {
    let node = Node::start().await;
    let (admin, bob) = (node.admin().await, node.person("bob").await);
    node.mkdir("common-files/hr").await;
    let hr = &node.stat(&admin.token, "common-files/hr").await["Uuid"];
    let denial = json!({"RoleID": bob.id, "NodeID": hr, "Action": {"Name": "deny", "Value": "1"}});
    node.call_as(&admin, "PUT", "/a/acl", denial).await;
    node.write("common-files/hr/dismissal", "x").await;
    let id = node.stat(&admin.token, "common-files/hr/dismissal").await["Uuid"].take();
    assert_eq!(node.dav("DELETE", "/dav/common-files/hr/dismissal", &[], "").await.status, 204);
    let target = [("destination", "/dav/common-files/letter")];
    let moved = node.dav("MOVE", "/dav/common-files/recycle_bin/dismissal", &target, "").await;
    assert_eq!(moved.status, 201);
    let of_file = json!({"Context": "NODE_ID", "ContextData": id});
    assert_eq!(summaries(&node, &bob, of_file.clone()).await, ["admin moved or renamed letter"]);
    let all = ["admin restored letter", "admin deleted dismissal", "admin created dismissal"];
    assert_eq!(summaries(&node, &admin, of_file).await, all);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_activity_of_a_colleague_leaves_out_private_files_and_the_inbox() {
    let node = Node::start().await;
    let bob = node.person("bob").await;
    node.write("personal-files/diary", "x").await;
    node.write("common-files/plan", "x").await;
    let mut request = json!({"Context": "USER_ID", "ContextData": "admin"});
    let seen = summaries(&node, &bob, request.clone()).await.join("; ");
    assert!(seen.starts_with("admin created plan") && !seen.contains("diary"), "{seen}");
    request["BoxName"] = json!("inbox");
    assert_eq!(node.status_as(&bob, "POST", STREAM, request).await, 403);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_event_socket_reports_new_cells_activities_and_own_jobs() {
    let node = Node::start().await;
    let (admin, bob) = (node.admin().await, node.person("bob").await);
    let server = Server::start(&node).await;
    let mut socket = server.connect("/ws/event").await;
    send(&mut socket, &json!({"@type": "subscribe", "jwt": bob.token})).await;
    first_event(&node, &mut socket, "common-files").await;
    node.mkdir("personal-files/a").await;
    let cell = node.create_cell(&admin.token, "A", &["personal-files/a"], &[(&bob.id, "r")]).await;
    for who in [&admin, &bob] {
        node.write("common-files/old", "x").await;
        let nodes = json!({"Nodes": [{"Path": "common-files/old"}]});
        node.call_as(who, "POST", "/a/tree/delete", nodes).await;
    }
    let mut awaited = BTreeSet::from(["idm", "activity", "job", "file"]);
    while !awaited.is_empty() {
        let event = receive(&mut socket).await.expect("an event");
        if event["@type"] == "idm" {
            assert!(awaited.remove("idm") && event["Workspace"]["UUID"] == cell.uuid, "{event}");
            node.write("personal-files/a/new", "x").await;
        } else if event["@type"] == "activity" {
            assert!(awaited.remove("activity") && event["Activity"]["type"] == "Share", "{event}");
        } else if event.get("TaskUpdated").is_some() {
            assert_eq!(event["Job"]["Owner"], "bob");
            awaited.remove("job");
        } else if event["Target"]["Path"] == format!("{}/new", cell.slug) {
            awaited.remove("file");
        }
    }
    server.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_new_member_of_a_cell_gets_one_mail() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let settings = json!({
        "Host": "127.0.0.1", "Port": 1, "Security": "none",
        "From": "skep@example.org", "SiteUrl": "https://files.example.org",
    });
    node.call_as(&admin, "PUT", "/a/skep/mail", settings).await;
    let fields = json!({"Attributes": {"email": "somebody@example.org"}});
    let ana = node.person_with("ana", fields.clone()).await;
    let bob = node.person_with("bob", fields).await;
    let team = node.team(&ana, "Design", &[&ana, &bob]).await;
    node.mkdir("common-files/a").await;
    node.create_cell(&ana.token, "A", &["common-files/a"], &[(&team, "r"), (&bob.id, "rw")]).await;
    assert_eq!(node.call_as(&admin, "GET", "/a/skep/mail", Value::Null).await["Queued"], 1);
    assert_eq!(summaries(&node, &bob, json!({})).await, ["ana added you to A"]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_watch_for_reads_reports_each_download_once_and_names_only_contacts() {
    let node = Node::start().await;
    let (worker, ana) = (node.start_worker(), node.person("ana").await);
    let (guest, bob) = (node.external(&ana, "guest").await, node.person("bob").await);
    node.mkdir("common-files/a").await;
    let cell = node.create_cell(&ana.token, "A", &["common-files/a"], &[(&guest.id, "r")]).await;
    watch(&node, &bob, "common-files/a", &["read"]).await;
    watch(&node, &guest, &cell.slug, &["read"]).await;
    for name in ["outside", "a/plan", "a/last"] {
        node.write(&format!("common-files/{name}"), "text").await;
    }
    let download = async |name: &str| node.read(&format!("common-files/{name}")).await.unwrap();
    download("outside").await;
    download("a/plan").await;
    assert!(inbox_below(&node, &bob, "admin opened plan").await.is_empty());
    download("a/plan").await;
    download("a/last").await;
    assert_eq!(inbox_below(&node, &bob, "admin opened last").await, ["admin opened plan"]);
    assert_eq!(inbox_below(&node, &guest, "Somebody opened last").await.len(), 2);

    watch(&node, &bob, "common-files/a", &["read", "change"]).await;
    let watches = node.call_as(&bob, "POST", "/a/activity/subscriptions", json!({})).await;
    assert_eq!(watches["subscriptions"][0]["Events"], json!(["change", "read"]));
    node.write("common-files/a/plan", "again").await;
    assert_eq!(inbox_below(&node, &bob, "admin changed plan").await.len(), 2);
    worker.stop().await;
    node.stop().await;
}
