//! Tests that saving an outdated copy of a record does not undo the changes since it was read.

use serde_json::{Value, json};

use super::{Office, PLAN, PLANS, changed};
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
        let with_roots = changed(&read, &json!({"ReplaceRoots": true}));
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
