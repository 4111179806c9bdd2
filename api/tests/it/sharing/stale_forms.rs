//! Tests that saving an outdated copy of a record does not undo the changes since it was read.

use serde_json::{Value, json};

use super::{Office, PLAN, PLANS, card_path, changed, without_revision};
use crate::shares::link_request;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stale_workspace_or_role_is_refused() {
    let office = Office::open().await;
    let admin = office.node.admin().await;
    let rights =
        |rights: &str| json!({"Attributes": json!({"DEFAULT_RIGHTS": rights}).to_string()});
    let role = "/a/role/01234567-89ab-4def-8123-456789abcdef";
    for (path, open, closed) in [
        ("/a/workspace/common-files", rights("rw"), rights("")),
        (role, json!({"Label": "All", "AutoApplies": ["standard"]}), json!({"AutoApplies": []})),
    ] {
        let read = office.administer("PUT", path, open).await;
        office.administer("PUT", path, changed(&read, &closed)).await;
        let with_roots = changed(&read, &json!({"ReplaceRoots": path != role}));
        for stale in [read, with_roots] {
            assert_eq!(office.node.status_as(&admin, "PUT", path, stale).await, 412, "{path}");
        }
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stale_cell_or_link_is_refused() {
    let office = Office::open().await;
    let members = json!({&office.bob.id: {"Actions": [{"Name": "read", "Value": "1"}]}});
    let cell = json!({"Room": {"Label": "Plans", "RootNodes": [{"Path": PLANS}], "ACLs": members}});
    let link = link_request(PLAN, &["Preview", "Download"]);
    for (path, key, open, closed) in [
        ("/a/share/cell", "Room", cell, json!({"ACLs": {}})),
        ("/a/share/link", "ShareLink", link, json!({"Permissions": ["Preview"]})),
    ] {
        let read: Value = office.call("PUT", path, open).await;
        office.call("PUT", path, json!({key: changed(&read, &closed)})).await;
        let stale = office.node.status_as(&office.ana, "PUT", path, json!({key: read})).await;
        assert_eq!(stale, 412, "{path}");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_card_without_its_revision_brings_a_right_back_only_deliberately() {
    let office = Office::open().await;
    let (cell, link) =
        (office.cell(&[(&office.bob.id, "r")]).await, office.link(PLAN, json!({})).await);
    for (share, path, key, closed) in [
        (&cell, "/a/share/cell", "Room", json!({"ACLs": {}})),
        (&link, "/a/share/link", "ShareLink", json!({"Permissions": ["Preview"]})),
        (&link, "/a/share/link", "ShareLink", json!({"MaxDownloads": 1})),
    ] {
        let read = without_revision(&office.call("GET", &card_path(share), Value::Null).await);
        let narrowed = office.call("PUT", path, json!({key: changed(&read, &closed)})).await;
        let stale = json!({key: changed(&read, &json!({"Description": "edited"}))});
        assert_eq!(office.node.status_as(&office.ana, "PUT", path, stale).await, 409, "{closed}");
        assert_eq!(office.call("GET", &card_path(share), Value::Null).await, narrowed);
        office.call("PUT", path, json!({key: read})).await;
    }
    assert_eq!(office.on_plan(&office.bob, "GET", &cell).await, 200);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stale_workspace_role_or_namespace_needs_no_revision_to_be_refused() {
    let office = Office::open().await;
    let admin = office.node.admin().await;
    let rights =
        |rights: &str| json!({"Attributes": json!({"DEFAULT_RIGHTS": rights}).to_string()});
    let readers = |subject: &str| {
        let row = json!({"Subject": subject, "Action": "READ", "Effect": "allow"});
        json!({"Namespace": "usermeta-pay", "Policies": [row]})
    };
    let role = "/a/role/01234567-89ab-4def-8123-456789abcdef";
    for (path, open, closed) in [
        ("/a/workspace/common-files", rights("rw"), rights("r")),
        (role, json!({"Label": "All", "AutoApplies": ["standard"]}), json!({"AutoApplies": []})),
        ("/a/user-meta/namespace", readers("*"), readers("profile:admin")),
    ] {
        let stale = changed(&open, &json!({"Label": "Edited"}));
        for (form, status) in [(open, 200), (closed, 200), (stale, 409)] {
            let body =
                if path.ends_with("namespace") { json!({"Namespaces": [form]}) } else { form };
            assert_eq!(office.node.status_as(&admin, "PUT", path, body).await, status, "{path}");
        }
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_field_that_would_not_be_stored_is_refused() {
    let office = Office::open().await;
    let (cell, link) = (office.cell(&[]).await, office.link(PLAN, json!({})).await);
    let row = json!({"Subject": "user:bob", "Action": "READ", "Effect": "allow"});
    let other_path = json!({"RootNodes": [{"Uuid": office.uuid(PLANS).await, "Path": PLAN}]});
    for (share, path, key, fields) in [
        (&link, "/a/share/link", "ShareLink", json!({"LinkHash": "another-address"})),
        (&link, "/a/share/link", "ShareLink", json!({"Policies": [row]})),
        (&cell, "/a/share/cell", "Room", json!({"RootNodes": []})),
        (&cell, "/a/share/cell", "Room", json!({"Slug": "other"})),
        (&cell, "/a/share/cell", "Room", other_path),
    ] {
        let read = office.call("GET", &card_path(share), Value::Null).await;
        let sent = json!({key: changed(&read, &fields)});
        assert_eq!(office.node.status_as(&office.ana, "PUT", path, sent).await, 400, "{fields}");
        assert_eq!(office.call("GET", &card_path(share), Value::Null).await, read);
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refused_update_of_several_namespaces_changes_none() {
    let office = Office::open().await;
    let (admin, path) = (office.node.admin().await, "/a/user-meta/namespace");
    let named = |name: &str| json!({"Namespace": name, "Label": "New"});
    office
        .administer("PUT", path, json!({"Namespaces": [named("usermeta-a"), named("usermeta-b")]}))
        .await;
    let before = office.administer("GET", path, Value::Null).await;
    for (operation, last) in [
        ("PUT", named("pydio:reserved")),
        ("PUT", named("usermeta-a")),
        ("PUT", json!({"Namespace": "usermeta-b", "Revision": "1"})),
        ("PUT", json!({"Namespace": "usermeta-c", "JsonDefinition": "{"})),
        ("DELETE", named("usermeta-missing")),
    ] {
        let body = json!({"Operation": operation, "Namespaces": [named("usermeta-a"), last]});
        assert!(office.node.rest(&admin.token, "PUT", path, &body).await.status.is_client_error());
        assert_eq!(office.administer("GET", path, Value::Null).await, before, "{body}");
    }
    office.close().await;
}
