//! Sends requests in the shapes that Cells' Go SDK produces. The SDK itself is not run.
//!
//! The SDK leaves out empty strings, zeros and `false`, sends `null` for an unset list, and escapes
//! the slashes in a path parameter. It cannot decode a number where it expects a string, or the
//! reverse.

#![expect(clippy::missing_assert_message, reason = "these functions are the steps of one test")]

use serde_json::{Value, json};

use crate::harness::{Node, PASSWORD};
use crate::people_fixtures::{Person, column, text_of};

const NO_BODY: Value = Value::Null;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_requests_of_the_go_sdk_are_served() {
    let node = Node::start().await;
    let ana = create_user_and_sign_in(&node).await;
    let folder = create_and_list(&node, &ana).await;
    copy_move_and_delete(&node, &ana).await;
    share_in_a_cell(&node, &ana).await;
    share_by_link(&node, &ana, &folder).await;
    a_policy_without_an_effect_denies(&node, &ana).await;
    node.call_as(&ana, "POST", "/a/auth/token/revoke", json!({})).await;
    assert_eq!(node.status_as(&ana, "GET", "/a/user/ana", NO_BODY).await, 401);
    node.stop().await;
}

fn tree_node(field: &str, value: &str) -> Value {
    json!({field: value, "AppearsIn": null, "Commits": null})
}

fn allow(action: &str, subject: &str) -> Value {
    json!({"Action": action, "Effect": "allow", "Subject": subject})
}

/// Checks that the fields in `texts` are strings, and that those in `numbers` fit an `int32`.
fn check_types(message: &Value, texts: &[&str], numbers: &[&str]) {
    for field in texts {
        assert!(message[field].is_string(), "{field} in {message}");
    }
    for field in numbers {
        let number = message[field].as_i64().and_then(|number| i32::try_from(number).ok());
        assert!(number.is_some(), "{field} in {message}");
    }
}

async fn create_user_and_sign_in(node: &Node) -> Person {
    let user = json!({
        "Attributes": {"profile": "standard"},
        "GroupPath": "/",
        "Password": PASSWORD,
        "Policies": [allow("READ", "profile:standard"), allow("WRITE", "user:ana")],
        "Roles": null,
    });
    let user = node.call_as(&node.admin().await, "PUT", "/a/user/ana", user).await;
    assert!(column(&user["Policies"], "/Subject").contains(&"profile:standard".to_owned()));
    let info = json!({"AuthInfo": {"login": "ana", "password": PASSWORD, "type": "credentials"}});
    let session = node.rest("none", "POST", "/a/frontend/session", &info).await.json();
    check_types(&session, &["JWT"], &["ExpireTime"]);
    let (id, token) = (text_of(&user["Uuid"]), text_of(&session["JWT"]));
    let ana = Person { id, login: "ana".to_owned(), token };
    let search = json!({"Queries": [{"Login": "*"}], "Limit": "10"});
    let found = node.call_as(&ana, "POST", "/a/user", search).await;
    assert_eq!(column(&found["Users"], "/Login"), ["admin", "ana"]);
    check_types(&found, &[], &["Total"]);
    ana
}

/// Creates `common-files/a b/file`, and returns the id of the folder.
async fn create_and_list(node: &Node, ana: &Person) -> String {
    let (folder, file) = ("common-files/a b", "common-files/a b/file");
    let stat = "/a/tree/stat/common-files%2Fa%20b";
    let missing = node.rest(&ana.token, "GET", stat, &NO_BODY).await;
    assert_eq!(missing.status, 404);
    assert_eq!(missing.header("content-type"), "application/json");
    check_types(&missing.json(), &["Code", "Title", "Detail", "Source"], &[]);
    let nodes = [(folder, "COLLECTION"), (file, "LEAF")].map(|(path, kind)| {
        let mut new = tree_node("Path", path);
        new["Type"] = json!(kind);
        new
    });
    node.call_as(ana, "POST", "/a/tree/create", json!({"Nodes": nodes})).await;
    for (path, expected) in [
        ("", vec!["", "common-files", "personal-files"]),
        (folder, vec![folder, file]),
        (file, vec![file]),
    ] {
        let both = json!({"NodePaths": [path, format!("{path}/*")]});
        let listed = node.call_as(ana, "POST", "/a/meta/bulk/get", both).await;
        assert_eq!(column(&listed["Nodes"], "/Path"), expected);
        check_types(&listed["Pagination"], &[], &["Total", "Limit", "CurrentOffset"]);
    }
    let members = json!({"NodePaths": [format!("{file}/*")]});
    assert_eq!(node.status_as(ana, "POST", "/a/tree/stats", members).await, 400);
    let found = node.call_as(ana, "GET", stat, NO_BODY).await;
    check_types(&found["Node"], &["Size", "MTime", "Etag", "Type"], &["Mode"]);
    text_of(&found["Node"]["Uuid"])
}

async fn copy_move_and_delete(node: &Node, ana: &Person) {
    let worker = node.start_worker();
    for (name, source, target, is_parent) in [
        ("copy", "common-files/a b/file", "common-files/a b/copy", false),
        ("move", "common-files/a b/copy", "common-files/", true),
    ] {
        let parameters = json!({"target": target, "nodes": [source], "targetParent": is_parent});
        let start = json!({"JsonParameters": parameters.to_string()});
        let job = node.call_as(ana, "PUT", &format!("/a/jobs/user/{name}"), start).await;
        wait_for(node, ana, &job["JobUuid"]).await;
    }
    let nodes = json!({"Nodes": [tree_node("Path", "common-files/copy")]});
    let deleted = node.call_as(ana, "POST", "/a/tree/delete", nodes).await;
    wait_for(node, ana, &deleted["DeleteJobs"][0]["Uuid"]).await;
    let all = json!({"JobIDs": null, "LoadTasks": "Any", "Owner": "*", "TasksLimit": 100});
    let jobs = node.call_as(ana, "POST", "/a/jobs/user", all).await;
    assert_eq!(column(&jobs["Jobs"], "/Owner"), ["ana"; 3]);
    check_types(&jobs["Jobs"][0]["Tasks"][0], &["ID", "JobID"], &["StartTime", "EndTime"]);
    worker.stop().await;
}

async fn wait_for(node: &Node, ana: &Person, job: &Value) {
    let is_finished = async || {
        let poll = json!({"JobIDs": [job], "LoadTasks": "Any"});
        let jobs = node.call_as(ana, "POST", "/a/jobs/user", poll).await;
        jobs["Jobs"][0]["Tasks"][0]["Status"] == "Finished"
    };
    node.eventually("the job has finished", is_finished).await;
}

async fn share_in_a_cell(node: &Node, ana: &Person) {
    let admin = node.admin().await;
    let user = node.call_as(ana, "GET", "/a/user/admin", NO_BODY).await;
    let member =
        json!({"RoleId": admin.id, "User": user, "Actions": [{"Name": "read", "Value": "1"}]});
    let room =
        json!({"Label": "Plans", "ACLs": {&admin.id: member}, "Policies": null, "RootNodes": null});
    let wanted = json!({"Room": room, "CreateEmptyRoot": true});
    let cell = node.call_as(ana, "PUT", "/a/share/cell", wanted).await;
    let path = format!("/a/share/cell/{}", text_of(&cell["Uuid"]));
    let cell = node.call_as(ana, "GET", &path, NO_BODY).await;
    check_types(&cell, &["Uuid", "AccessEnd"], &[]);
    let saved = node.call_as(ana, "PUT", "/a/share/cell", json!({"Room": cell})).await;
    assert_eq!(saved["ACLs"], cell["ACLs"]);
    search_workspaces(node, ana, &cell).await;
    let cells = json!({"Queries": [{"scope": "ROOM"}, {"slug": "common-files"}]});
    let found = node.call_as(&admin, "POST", "/a/workspace", cells).await;
    assert_eq!(column(&found["Workspaces"], "/Scope"), ["ADMIN", "ROOM"]);
    assert_eq!(node.call_as(ana, "DELETE", &path, NO_BODY).await["Success"], true);
    assert_eq!(node.status_as(ana, "GET", &path, NO_BODY).await, 404);
}

async fn search_workspaces(node: &Node, ana: &Person, cell: &Value) {
    let (common, personal) = ("common-files", "personal-files");
    let plans = cell["Slug"].as_str().expect("a cell has a slug");
    let both = json!([{"scope": "ADMIN"}, {"slug": "common*", "not": true}]);
    for (search, slugs, total) in [
        (json!({"Queries": null, "CountOnly": true}), vec![common, personal, plans], 3),
        (json!({"Queries": null, "Offset": "1", "Limit": "1"}), vec![personal], 3),
        (json!({"Queries": [{"uuid": cell["Uuid"]}]}), vec![plans], 1),
        (json!({"Queries": [{"label": "plan*", "scope": "ANY"}]}), vec![plans], 1),
        (json!({"Queries": both, "Operation": "AND"}), vec![personal], 1),
    ] {
        let found = node.call_as(ana, "POST", "/a/workspace", search.clone()).await;
        assert_eq!(column(&found["Workspaces"], "/Slug"), slugs, "{search}");
        assert_eq!(found["Total"], total, "{search}");
        check_types(&found["Workspaces"][0], &["UUID", "Attributes"], &["LastUpdated"]);
    }
}

async fn share_by_link(node: &Node, ana: &Person, folder: &str) {
    let link = json!({
        "Permissions": ["Download", "Preview"],
        "Policies": null,
        "RootNodes": [tree_node("Uuid", folder)],
        "MaxDownloads": "5",
    });
    let wanted = json!({"ShareLink": link, "PasswordEnabled": true, "CreatePassword": PASSWORD});
    let link = node.call_as(ana, "PUT", "/a/share/link", wanted).await;
    let path = format!("/a/share/link/{}", text_of(&link["Uuid"]));
    let mut link = node.call_as(ana, "GET", &path, NO_BODY).await;
    check_types(&link, &["LinkUrl", "AccessEnd", "MaxDownloads", "CurrentDownloads"], &[]);
    assert_eq!(
        link.as_object_mut().expect("a link is an object").remove("PasswordRequired"),
        Some(json!(true))
    );
    let open = node.call_as(ana, "PUT", "/a/share/link", json!({"ShareLink": link})).await;
    assert_eq!(open["PasswordRequired"], false);
    let shares = node.call_as(ana, "POST", "/a/share/resources", json!({})).await;
    assert_eq!(column(&shares["Resources"], "/Node/Uuid"), [folder]);
    check_types(&shares, &[], &["Offset", "Limit", "Total"]);
    assert_eq!(node.call_as(ana, "DELETE", &path, NO_BODY).await["Success"], true);
    assert_eq!(node.status_as(ana, "GET", &path, NO_BODY).await, 404);
}

async fn a_policy_without_an_effect_denies(node: &Node, ana: &Person) {
    let rows = json!([allow("READ", "*"), {"Action": "READ", "Subject": "user:ana"}]);
    node.person_with("bob", json!({"Policies": rows, "Roles": null})).await;
    assert_eq!(node.status_as(ana, "GET", "/a/user/bob", NO_BODY).await, 404);
}
