//! Tests of `/a/acl`, and of the rights on folders that it sets.

use futures_util::future::join_all;
use serde_json::json;

use super::{COMMON, Office, acl_row, now};
use crate::people_fixtures::{column, new_uuid};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_rule_on_the_nearest_folder_decides() {
    let office =
        Office::with(&["common-files/docs/a.txt", "common-files/docs/inbox", "common-files/b.txt"])
            .await;
    let Office { bob, .. } = &office;
    office.set(&bob.id, "read", "common-files/docs").await;
    office.set(&bob.id, "read", "common-files/docs/inbox").await;
    office.set(&bob.id, "write", "common-files/docs/inbox").await;
    let script = "GET common-files/docs/a.txt 200
                  PUT common-files/docs/a.txt x 403
                  MKCOL common-files/docs/new 403
                  LOCK common-files/docs/a.txt 403
                  DELETE common-files/docs/a.txt 403
                  MOVE common-files/docs/a.txt common-files/a.txt 403
                  COPY common-files/b.txt common-files/docs/b.txt 403
                  COPY common-files/docs/a.txt common-files/a.txt 201
                  PUT common-files/docs/inbox/c.txt x 201
                  PUT common-files/b.txt x 204";
    office.expect(bob, script).await;
    let shown = &office.stat(bob, "common-files/docs/a.txt").await["MetaStore"];
    assert_eq!(shown["ws_permissions"], "\"r\"");
    assert_eq!(shown["skep:rights"], r#"["read","download"]"#);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_denial_holds_until_it_is_deleted() {
    let office = Office::with(&["common-files/hr/a.txt"]).await;
    let Office { node, admin, bob, .. } = &office;
    let role = node.role(json!({"Label": "Interns"})).await;
    node.set_roles(bob, &[&role]).await;
    let denial = office.set(&role, "deny", "common-files/hr").await;
    let own = office.set(&bob.id, "read", "common-files/hr").await;
    office.expect(bob, "GET common-files/hr/a.txt 404").await;
    let search = json!({"Queries": [{"NodeIDs": [denial["NodeID"]], "RoleIDs": null}]});
    assert_eq!(
        node.call_as(admin, "POST", "/a/acl", search.clone()).await["ACLs"],
        json!([denial, own])
    );
    let deleted = node.call_as(admin, "POST", "/a/acl/bulk/delete", denial).await;
    assert_eq!(deleted["NumRows"], "1");
    office.expect(bob, "GET common-files/hr/a.txt 200").await;
    assert_eq!(node.call_as(admin, "POST", "/a/acl", search).await["ACLs"], json!([own]));
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_later_role_can_take_a_workspace_away() {
    let office = Office::with(&["common-files/a.txt"]).await;
    let Office { node, admin, bob, .. } = &office;
    let mut row = acl_row(&bob.id, "read", COMMON, "");
    row["Action"]["Value"] = json!("0");
    node.call_as(admin, "PUT", "/a/acl", row).await;
    assert_eq!(office.names(bob, "").await, ["personal-files"]);
    node.call_as(admin, "POST", "/a/acl/bulk/delete", json!({"RoleID": bob.id})).await;
    office.expect(bob, "PUT common-files/a.txt x 204").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_rows_of_one_grant_are_all_kept() {
    let office = Office::with(&[]).await;
    let Office { bob, .. } = &office;
    let paths = ["common-files/a", "common-files/b", "common-files/c", "common-files/d"];
    office.create(&paths).await;
    join_all(paths.map(|path| office.set(&bob.id, "deny", path))).await;
    assert!(office.names(bob, "common-files").await.is_empty());
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_rows_are_refused_and_change_nothing() {
    let office = Office::with(&["common-files/a", "personal-files/b"]).await;
    let Office { node, admin, ana, bob } = &office;
    let cell = node.create_cell(&ana.token, "Work", &["common-files/a"], &[]).await;
    let team = node.team(ana, "Team", &[bob]).await;
    let before = node.call_as(admin, "POST", "/a/acl", json!({})).await;
    let mut misspelt = acl_row(&bob.id, "read", COMMON, "");
    misspelt["NodeId"] = json!(office.id("common-files/a").await);
    for row in [
        misspelt,
        acl_row(&bob.id, "read", &cell.uuid, ""),
        acl_row(&team, "read", COMMON, ""),
        acl_row(&new_uuid(), "read", COMMON, ""),
        acl_row(&bob.id, "read", "", COMMON),
        acl_row(&bob.id, "read", COMMON, &office.id("personal-files/b").await),
        acl_row(&bob.id, "deny", "", ""),
        acl_row(&bob.id, "deny", COMMON, ""),
        acl_row(&bob.id, "policy", COMMON, ""),
        acl_row(&bob.id, "action:core:upload", COMMON, ""),
    ] {
        let status = node.status_as(admin, "PUT", "/a/acl", row.clone()).await;
        assert!(matches!(status, 400 | 403 | 404), "{status}: {row}");
    }
    for no_filter in [json!({}), json!({"EvenOnFile": true})] {
        assert_eq!(node.status_as(admin, "POST", "/a/acl/bulk/delete", no_filter).await, 400);
    }
    assert_eq!(node.call_as(admin, "POST", "/a/acl", json!({})).await, before);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_folder_with_a_hidden_part_is_copied_without_it_and_never_removed() {
    let office = Office::with(&["common-files/d/hr/a.txt", "common-files/d/b.txt"]).await;
    let Office { ana, bob, .. } = &office;
    let _jobs = office.node.start_worker();
    office.set(&bob.id, "deny", "common-files/d/hr").await;
    let script = "DELETE common-files/d 403
                  PROPFIND personal-files/ 207
                  MOVE common-files/d personal-files/d 403
                  COPY common-files/d common-files/near 201
                  COPY common-files/d personal-files/far 201";
    office.expect(bob, script).await;
    let past = format!("common-files@{}", now());
    office.expect(bob, &format!("COPY {past}/d common-files/past 201")).await;
    for copy in ["common-files/near", "personal-files/far", "common-files/past"] {
        assert_eq!(office.names(bob, copy).await, ["b.txt"], "{copy}");
    }
    assert_eq!(office.names(ana, "common-files/d").await, ["b.txt", "hr"]);
    office.expect(bob, "MOVE common-files/near personal-files/near 201").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pages_are_not_shared_between_callers_who_see_different_members() {
    let office =
        Office::with(&["common-files/a", "common-files/b", "common-files/c", "common-files/d"])
            .await;
    let Office { node, ana, bob, .. } = &office;
    office.set(&bob.id, "deny", "common-files/a").await;
    for (who, offset, path) in [(ana, 0, "a"), (bob, 1, "c"), (ana, 2, "c")] {
        let body = json!({"NodePaths": ["common-files/*"], "Offset": offset, "Limit": 1});
        let page = node.call_as(who, "POST", "/a/tree/stats", body).await;
        assert_eq!(column(&page["Nodes"], "/Path"), [format!("common-files/{path}")]);
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_folder_can_accept_files_without_showing_them() {
    let office = Office::with(&["common-files/drop/a.txt"]).await;
    let Office { bob, .. } = &office;
    office.set(&bob.id, "write", "common-files/drop").await;
    assert_eq!(
        office.dav(bob, "PUT", "common-files/drop/b.txt", &"x".repeat(9_000)).await.status,
        201
    );
    let script = "GET common-files/drop/a.txt 404
                  GET common-files/drop/b.txt 404
                  PROPFIND common-files/drop 404
                  MOVE common-files/drop/a.txt common-files/a.txt 404";
    office.expect(bob, script).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_scope_covers_an_inner_folder_and_nothing_else() {
    let office = Office::with(&["personal-files/f/a.txt", "personal-files/b.txt"]).await;
    let Office { ana, .. } = &office;
    let scope = format!("node:{}:r", office.id("personal-files/f").await);
    let (scoped, _) = office.with_token(ana, json!({"Scopes": [scope]})).await;
    let script = "GET personal-files/f/a.txt 200
                  PUT personal-files/f/a.txt x 403
                  GET personal-files/b.txt 404";
    office.expect(&scoped, script).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn external_users_get_nothing_from_default_rights() {
    let office = Office::with(&["common-files/f/a.txt"]).await;
    let Office { node, ana, .. } = &office;
    let guest = node.external(ana, "guest").await;
    let cell = node.create_cell(&ana.token, "Work", &["common-files/f"], &[(&guest.id, "r")]).await;
    assert_eq!(office.names(&guest, "").await, [cell.slug]);
    let script = "GET common-files/f/a.txt 404
                  PUT personal-files/a.txt x 404";
    office.expect(&guest, script).await;
    office.node.stop().await;
}
