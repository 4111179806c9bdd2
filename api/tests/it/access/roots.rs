//! Tests of workspaces with several roots, and of files as roots.

use serde_json::{Value, json};

use super::{Office, acl_row};
use crate::people_fixtures::{column, text_of};
use crate::rest::socket::{Server, first_event, send};

/// Creates or changes the workspace `both`.
async fn put_workspace(office: &Office, roots: Value, rights: &str) -> Value {
    let attributes = json!({"DEFAULT_RIGHTS": rights}).to_string();
    let body = json!({"RootNodes": roots, "Attributes": attributes, "AllowOverlap": true});
    office.node.call_as(&office.admin, "PUT", "/a/workspace/both", body).await
}

fn two_roots() -> Value {
    json!({"1": {"Path": "pydiods1/one"}, "2": {"Path": "personal/two"}})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn roots_in_two_datasources_form_one_workspace() {
    let office = Office::with(&[]).await;
    let Office { node, bob, .. } = &office;
    let _jobs = office.node.start_worker();
    put_workspace(&office, two_roots(), "rw").await;
    assert_eq!(office.names(bob, "both").await, ["one", "two"]);
    let before = office.stat(bob, "both").await;
    let script = "PUT both/one/a.txt x 201
                  MOVE both/one/a.txt both/two/a.txt 201
                  GET both/two/a.txt 200
                  PROPFIND both 207
                  DELETE both/one 403
                  MOVE both/one both/two/one 403
                  MKCOL both/three 404
                  DELETE both/two/a.txt 204";
    office.expect(bob, script).await;
    assert_ne!(office.stat(bob, "both").await["Etag"], before["Etag"]);
    node.call_as(
        bob,
        "POST",
        "/a/tree/restore",
        json!({"Nodes": [{"Path": "both/two/recycle_bin/a.txt"}]}),
    )
    .await;
    office.expect(bob, "LOCK both/two/a.txt 200").await;
    let locks = node.call_as(bob, "GET", "/a/skep/locks/both/two/a.txt", Value::Null).await;
    assert_eq!(column(&locks["Locks"], "/Path"), ["both/two/a.txt"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_second_root_changes_the_paths_and_the_answer_says_so() {
    let office = Office::with(&[]).await;
    let Office { node, bob, .. } = &office;
    put_workspace(&office, json!({"1": {"Path": "pydiods1/one"}}), "rw").await;
    let script = "PUT both/a.txt x 201
                  DELETE both/a.txt 204";
    office.expect(bob, script).await;
    assert!(put_workspace(&office, two_roots(), "rw").await["Notice"].is_string());
    node.call_as(
        bob,
        "POST",
        "/a/tree/restore",
        json!({"Nodes": [{"Path": "both/one/recycle_bin/a.txt"}]}),
    )
    .await;
    let script = "GET both/one/a.txt 200
                  GET both/a.txt 404";
    office.expect(bob, script).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_right_at_one_root_does_not_open_the_other() {
    let office = Office::with(&[]).await;
    let Office { node, admin, bob, .. } = &office;
    let roots = json!({"1": {"Path": "pydiods1/one"}, "2": {"Path": "pydiods1/two"}});
    let made = put_workspace(&office, roots, "").await;
    let (workspace, one) = (text_of(&made["UUID"]), text_of(&made["RootUUIDs"][0]));
    for action in ["read", "write"] {
        node.call_as(admin, "PUT", "/a/acl", acl_row(&bob.id, action, &workspace, &one)).await;
    }
    assert_eq!(office.names(bob, "both").await, ["one"]);
    let steps =
        ["both/one/a", "both/two/a"].map(|path| json!({"Type": "CREATE_FOLDER", "Path": path}));
    assert_ne!(
        node.status_as(bob, "POST", "/a/tree/batch", json!({"Operations": steps})).await,
        200
    );
    let script = "MKCOL both/one/a 201
                  PROPFIND both/two 404";
    office.expect(bob, script).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_shared_file_can_be_edited_and_followed_but_not_removed() {
    let office = Office::with(&["personal-files/plan.txt", "personal-files/other.txt"]).await;
    let Office { node, ana, bob, .. } = &office;
    let cell = office.share(&["personal-files/plan.txt"], "rw").await;
    assert_eq!(office.names(bob, &cell).await, ["plan.txt"]);
    let feed = format!("/a/changes?workspace={cell}/plan.txt");
    let position = text_of(&node.call_as(bob, "GET", &feed, Value::Null).await["Position"]);
    let script = format!(
        "PUT {cell}/plan.txt second 204
         GET {cell}/plan.txt 200
         GET {cell}/other.txt 404
         DELETE {cell}/plan.txt 403
         COPY {cell}/plan.txt personal-files/mine.txt 201
         MOVE {cell}/plan.txt personal-files/taken.txt 403"
    );
    office.expect(bob, &script).await;
    let changes =
        node.call_as(bob, "GET", &format!("{feed}&position={position}"), Value::Null).await;
    assert_eq!(column(&changes["Changes"], "/Target/Path"), [format!("{cell}/plan.txt")]);
    assert_eq!(office.dav(ana, "GET", "personal-files/plan.txt", "").await.text(), "second");
    let script = format!(
        "PROPFIND {cell}/plan.txt 207
         LOCK {cell}/plan.txt 200"
    );
    office.expect(bob, &script).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_event_socket_follows_every_root() {
    let office = Office::with(&[]).await;
    put_workspace(&office, two_roots(), "rw").await;
    let server = Server::start(&office.node).await;
    for root in ["both/one", "both/two"] {
        let mut socket = server.connect("/ws/event").await;
        send(&mut socket, &json!({"@type": "subscribe", "jwt": office.bob.token})).await;
        let event = first_event(&office.node, &mut socket, root).await;
        assert!(event.to_string().contains("first-"), "{event}");
    }
    server.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_root_cannot_be_moved_into_another_workspace() {
    let office = Office::with(&[]).await;
    let attributes = json!({"DEFAULT_RIGHTS": "rw"}).to_string();
    for (slug, path) in [("outer", "outer"), ("inner", "outer/a/inner"), ("side", "side")] {
        let roots = json!({"1": {"Path": format!("pydiods1/{path}")}});
        let body = json!({"RootNodes": roots, "Attributes": attributes, "AllowOverlap": true});
        office.node.call_as(&office.admin, "PUT", &format!("/a/workspace/{slug}"), body).await;
    }
    let script = "MOVE outer/a/inner side/inner 409
                  MOVE outer/a side/a 409
                  MKCOL outer/deleted 201
                  DELETE outer/deleted 204
                  MOVE outer/a outer/recycle_bin/a 409
                  MOVE outer/a/inner outer/renamed 201";
    office.expect(&office.bob, script).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_cannot_nest_a_workspace_and_a_cells_entries() {
    let office = Office::with(&["common-files/c/a.txt"]).await;
    let roots = json!({
        "1": {"Path": "pydiods1/common-files/c/inside"},
        "2": {"Path": "pydiods1/common-files/beside"},
    });
    put_workspace(&office, roots, "rw").await;
    let cell = office.share(&["common-files/c"], "rw").await;
    let script = format!(
        "MOVE common-files/beside {cell}/beside 403
         MOVE {cell}/a.txt {cell}/inside/a.txt 403"
    );
    office.expect(&office.bob, &script).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_access_to_a_workspace_overrides_a_right_at_one_root() {
    let office = Office::with(&[]).await;
    let Office { node, admin, ana, bob } = &office;
    let roots = json!({"1": {"Path": "pydiods1/one"}, "2": {"Path": "pydiods1/two"}});
    let made = put_workspace(&office, roots, "").await;
    let (workspace, one) = (text_of(&made["UUID"]), text_of(&made["RootUUIDs"][0]));
    for (role, user) in [(bob.id.as_str(), bob), ("ROOT_GROUP", ana)] {
        node.call_as(admin, "PUT", "/a/acl", acl_row(role, "read", &workspace, &one)).await;
        office.expect(user, "PROPFIND both/one 207").await;
        let mut closed = acl_row(&user.id, "read", &workspace, "");
        closed["Action"]["Value"] = json!("0");
        node.call_as(admin, "PUT", "/a/acl", closed).await;
        office.expect(user, "PROPFIND both/one 404").await;
    }
    node.call_as(admin, "PUT", "/a/acl", acl_row(&bob.id, "read", &workspace, "")).await;
    assert_eq!(office.names(bob, "both").await, ["two"], "a hidden root stays hidden");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_users_permission_holds_in_the_whole_workspace() {
    let office = Office::with(&["common-files/hr/pay.txt", "common-files/team/plan.txt"]).await;
    let Office { node, admin, bob, .. } = &office;
    let grant = async |permission: &str| {
        let body = json!({"Login": "bob", "Workspace": "common-files", "Permission": permission});
        node.status_as(admin, "PUT", "/a/skep/grant", body).await
    };
    let mut hidden = acl_row(&bob.id, "read", super::COMMON, &office.id("common-files/hr").await);
    hidden["Action"]["Value"] = json!("0");
    node.call_as(admin, "PUT", "/a/acl", hidden).await;
    assert_eq!(grant("r").await, 200);
    office.play(bob, "GET ~/team/plan.txt 200\nPUT ~/new.txt x 403").await;
    for action in ["read", "write"] {
        office.set("ROOT_GROUP", action, "common-files/team").await;
    }
    assert_eq!(grant("r").await, 200);
    office.play(bob, "GET ~/team/plan.txt 200\nPUT ~/team/plan.txt x 403").await;
    assert_eq!(grant("").await, 200);
    office.play(bob, "GET ~/team/plan.txt 404\nGET ~/hr/pay.txt 404").await;
    assert_eq!(grant("rw").await, 200);
    office.play(bob, "PUT ~/team/plan.txt x 204\nGET ~/hr/pay.txt 404").await;
    office.set(&bob.id, "read", "common-files/team").await;
    for action in ["write", "read"] {
        let mut closed = acl_row(&bob.id, action, super::COMMON, "");
        closed["Action"]["Value"] = json!("0");
        node.call_as(admin, "PUT", "/a/acl", closed).await;
    }
    office.play(bob, "GET ~/team/plan.txt 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_is_not_narrowed_by_naming_another_path() {
    let Office { node, ana, .. } = Office::with(&["common-files/all/part"]).await;
    let link = |id: &Value, path: &str| {
        let roots = json!([{"Path": format!("common-files/{path}")}]);
        json!({"ShareLink": {"Uuid": id, "RootNodes": roots, "Permissions": ["Download"]}})
    };
    let made = node.call_as(&ana, "PUT", "/a/share/link", link(&json!(""), "all")).await;
    for (path, status) in [("all", 200), ("all/part", 400)] {
        let change = link(&made["Uuid"], path);
        assert_eq!(node.status_as(&ana, "PUT", "/a/share/link", change).await, status);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn read_only_default_rights_also_limit_the_guests_of_a_user() {
    let office = Office::with(&[]).await;
    let Office { node, admin, bob, .. } = &office;
    let guest = node.external(bob, "guest").await;
    let role = node.role(json!({"Label": "Guests", "AutoApplies": ["shared"]})).await;
    let id = text_of(&put_workspace(&office, two_roots(), "rw").await["UUID"]);
    for action in ["read", "write"] {
        node.call_as(admin, "PUT", "/a/acl", acl_row(&role, action, &id, &id)).await;
    }
    office.expect(&guest, "PUT both/one/a x 201").await;
    put_workspace(&office, two_roots(), "r").await;
    office.expect(&guest, "GET both/one/a 200\nPUT both/one/a x 403").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_grant_on_the_first_root_of_the_common_files_opens_no_other() {
    let office = Office::with(&["common-files/a.txt"]).await;
    let Office { node, admin, bob, .. } = &office;
    let path = "/a/workspace/common-files";
    let kept = node.call_as(admin, "PUT", path, json!({})).await["RootUUIDs"].take();
    let added = json!({"0": {"Path": "pydiods1/pay"}});
    let body = json!({"ReplaceRoots": true, "RootUUIDs": kept, "RootNodes": added});
    let name = text_of(&node.call_as(admin, "PUT", path, body).await["RootNames"][0]);
    office.expect(admin, "PUT common-files/pay/b x 201").await;
    let guest = node.external(bob, "guest").await;
    office.set(&guest.id, "read", &format!("common-files/{name}")).await;
    office.expect(&guest, &format!("GET common-files/{name}/a.txt 200")).await;
    office.expect(&guest, "GET common-files/pay/b 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_folder_is_never_that_of_a_deleted_workspace() {
    let Office { node, admin, .. } = Office::with(&[]).await;
    for (method, status) in [("PUT", 200), ("DELETE", 200), ("PUT", 409)] {
        let body = json!({"NewFoldersIn": ["pydiods1"]});
        assert_eq!(node.status_as(&admin, method, "/a/workspace/hr", body).await, status);
    }
    node.stop().await;
}
