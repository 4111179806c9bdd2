//! Tests that a grant covers what was entered: one folder, one root or the whole workspace.

use serde_json::{Map, Value, json};
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::{
    Command, GrantRecord, IdentityCommand, PutGrants, command, identity_command,
};
use skep_placement::ids::{GroupId, RecordId};

use super::{COMMON, Office, acl_row};
use crate::people_fixtures::text_of;

/// Sets the roots and the default rights of the workspace `ws`. Returns its id and its first root.
async fn set_roots(office: &Office, folders: &[&str], rights: &str) -> (String, String) {
    let root = |(key, folder): (u8, &&str)| {
        (key.to_string(), json!({"Path": format!("pydiods1/{folder}")}))
    };
    let roots: Map<String, Value> = (0..).zip(folders).map(root).collect();
    let attributes = json!({"DEFAULT_RIGHTS": rights}).to_string();
    let body = json!({"RootNodes": roots, "Attributes": attributes, "AllowOverlap": true});
    let made = office.node.call_as(&office.admin, "PUT", "/a/workspace/ws", body).await;
    (text_of(&made["UUID"]), text_of(&made["RootUUIDs"][0]))
}

/// Adds rows such as `write=0 read=1` for Bob.
async fn enter(office: &Office, workspace: &str, node: &str, rows: &str) {
    for (action, value) in rows.split(' ').filter_map(|row| row.split_once('=')) {
        let mut row = acl_row(&office.bob.id, action, workspace, node);
        row["Action"]["Value"] = json!(value);
        office.node.call_as(&office.admin, "PUT", "/a/acl", row).await;
    }
}

/// Stores the row `read=1` for Bob, as level 1 does for a workspace and for its only root.
async fn let_read_at_level_1(office: &Office, workspace: &str) {
    let id =
        |text: &str| bytes::Bytes::copy_from_slice(&text.parse::<RecordId>().expect("an id").0);
    let (user, workspace, rights) = (id(&office.bob.id), id(workspace), Some(bits::READING));
    let put = vec![GrantRecord { user, workspace, rights, ..GrantRecord::default() }];
    let what = Some(identity_command::What::PutGrants(PutGrants { put, ..PutGrants::default() }));
    let what = Some(command::What::Identity(IdentityCommand { what }));
    office.node.propose(GroupId::SYSTEM, Command { what, ..Command::default() }).await;
}

async fn delete_rows(office: &Office, workspace: &str, node: &str) {
    let rows = json!({"RoleID": office.bob.id, "WorkspaceID": workspace, "NodeID": node});
    office.node.call_as(&office.admin, "POST", "/a/acl/bulk/delete", rows).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_grant_on_the_whole_workspace_opens_a_later_root() {
    let office = Office::with(&[]).await;
    let (workspace, public) = set_roots(&office, &["pub"], "").await;
    enter(&office, &workspace, &public, "read=1 write=1").await;
    let whole = acl_row(&office.ana.id, "read", &workspace, "");
    office.node.call_as(&office.admin, "PUT", "/a/acl", whole).await;
    office.expect(&office.bob, "PUT ws/a x 201").await;
    set_roots(&office, &["pub", "hr"], "").await;
    office.expect(&office.bob, "PUT ws/pub/a x 204\nPROPFIND ws/hr 404").await;
    assert_eq!(office.names(&office.bob, "ws").await, ["pub"]);
    assert_eq!(office.names(&office.ana, "ws").await, ["hr", "pub"]);
    enter(&office, &workspace, &public, "write=0").await;
    office.expect(&office.bob, "GET ws/pub/a 200\nPUT ws/pub/a x 403").await;
    delete_rows(&office, &workspace, &public).await;
    office.expect(&office.bob, "GET ws/pub/a 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleting_the_row_of_one_root_leaves_the_others() {
    let office = Office::with(&[]).await;
    let (workspace, one) = set_roots(&office, &["one", "two"], "rw").await;
    enter(&office, &workspace, "", "read=0").await;
    delete_rows(&office, &workspace, &one).await;
    set_roots(&office, &["one", "two", "three"], "rw").await;
    assert_eq!(office.names(&office.bob, "ws").await, ["one"]);
    for root in ["ws/two", "ws/three"] {
        delete_rows(&office, &workspace, &office.id(root).await).await;
    }
    let left = office.node.metadata.system_stale().grants_on(workspace.parse().unwrap());
    assert_eq!(left.unwrap(), [], "no rule is left for later roots");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_root_follows_the_rules_of_the_folders_above_it() {
    let office = Office::with(&[]).await;
    let (workspace, top) = set_roots(&office, &["top"], "rw").await;
    office.create(&["ws/docs/old/a.txt", "ws/side/a.txt"]).await;
    let docs = office.id("ws/docs").await;
    enter(&office, &workspace, &top, "read=1").await;
    enter(&office, &workspace, &docs, "read=1").await;
    set_roots(&office, &["top", "top/docs/old", "top/side", "other"], "rw").await;
    let script = "GET ws/old/a.txt 200
                  PUT ws/old/a.txt x 403
                  PUT ws/side/a.txt x 403
                  PUT ws/other/a.txt x 201";
    office.expect(&office.bob, script).await;
    enter(&office, &workspace, &docs, "write=1").await;
    office.expect(&office.bob, "PUT ws/old/a.txt x 204").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn can_view_ends_all_rights_to_write_until_an_exception_is_added() {
    let office = Office::with(&["common-files/own/a.txt", "common-files/team/a.txt"]).await;
    let own = office.id("common-files/own").await;
    enter(&office, COMMON, &own, "read=1 write=1").await;
    for action in ["read", "write"] {
        office.set("ROOT_GROUP", action, "common-files/team").await;
    }
    enter(&office, COMMON, "", "write=0 read=1").await;
    let script = "GET ~/own/a.txt 200\nPUT ~/own/a.txt x 403\nPUT ~/team/a.txt x 403";
    office.play(&office.bob, script).await;
    enter(&office, COMMON, &own, "write=1 read=1").await;
    office.play(&office.bob, "PUT ~/own/a.txt x 204\nPUT ~/team/a.txt x 403").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rule_from_before_the_upgrade_keeps_its_meaning_until_it_is_entered_again() {
    let office = Office::with(&["common-files/team/a.txt", "common-files/own"]).await;
    for action in ["read", "write"] {
        office.set("ROOT_GROUP", action, "common-files/team").await;
    }
    let_read_at_level_1(&office, COMMON).await;
    office.set(&office.bob.id, "read", "common-files/own").await;
    office.play(&office.bob, "PUT ~/b.txt x 403\nPUT ~/team/a.txt x 204").await;
    enter(&office, COMMON, "", "read=1").await;
    office.play(&office.bob, "PUT ~/team/a.txt x 403").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rule_from_before_the_upgrade_opens_no_later_root() {
    for (default, status) in [("", 404), ("r", 207), ("rw", 404)] {
        let office = Office::with(&[]).await;
        let (workspace, _) = set_roots(&office, &["pub"], default).await;
        let_read_at_level_1(&office, &workspace).await;
        set_roots(&office, &["pub", "hr"], default).await;
        let script = format!("PROPFIND ws/pub 207\nPUT ws/pub/a x 403\nPROPFIND ws/hr {status}");
        office.expect(&office.bob, &script).await;
        enter(&office, &workspace, "", "read=1").await;
        office.expect(&office.bob, "PROPFIND ws/hr 207\nPUT ws/hr/a x 403").await;
        office.node.stop().await;
    }
}
