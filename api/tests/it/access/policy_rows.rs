//! Tests that a row with a policy restricts its entry like any narrower grant.

use serde_json::{Value, json};

use super::{COMMON, Office, acl_row, now};
use crate::people_fixtures::column;

/// Like [`lone_row`], together with the rights to read and write.
async fn only_ana(office: &Office, group: &str, role: &str, path: &str) -> Value {
    let mut row = lone_row(office, group, role, path).await;
    let policy = row.as_object_mut().and_then(|fields| fields.remove("Action"));
    let right = |name: &str| json!({"Name": name, "Value": "1"});
    row["Actions"] = json!([right("read"), right("write"), policy]);
    row
}

/// Stores a policy group that allows only Ana, and returns a row that names it.
async fn lone_row(office: &Office, group: &str, role: &str, path: &str) -> Value {
    let rule = json!({
        "effect": "allow",
        "subjects": ["user:ana"],
        "resources": ["acl"],
        "actions": ["read", "write"],
    });
    let stored = json!({"Uuid": group, "Name": group, "ResourceGroup": "acl", "Policies": [rule]});
    office.node.call_as(&office.admin, "PUT", "/a/policy", stored).await;
    let mut row = acl_row(role, "policy", COMMON, &office.id(path).await);
    row["Action"]["Value"] = json!(group);
    row
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_policy_row_survives_a_save_by_rename_and_a_copy_from_the_past() {
    let office = Office::with(&["common-files/pay.xls", "common-files/hr/a.txt"]).await;
    let Office { node, admin, ana, bob } = &office;
    for path in ["common-files/pay.xls", "common-files/hr"] {
        node.call_as(admin, "PUT", "/a/acl", only_ana(&office, "ana", &bob.id, path).await).await;
    }
    let script = format!(
        "PUT common-files/draft second 201
         MOVE common-files/draft common-files/pay.xls 204
         COPY common-files@{}/hr common-files/hr-old 201",
        now()
    );
    office.expect(ana, &script).await;
    office.expect(bob, "GET common-files/pay.xls 404\nGET common-files/hr-old/a.txt 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_policy_row_of_the_root_group_limits_an_external_user() {
    let office = Office::with(&["common-files/hr/a.txt", "common-files/b.txt"]).await;
    let Office { node, admin, ana, .. } = &office;
    let guest = node.external(ana, "guest").await;
    node.call_as(admin, "PUT", "/a/acl", acl_row(&guest.id, "read", COMMON, "")).await;
    let row = lone_row(&office, "ana", "ROOT_GROUP", "common-files/hr").await;
    node.call_as(admin, "PUT", "/a/acl", row).await;
    office.expect(&guest, "GET common-files/b.txt 200\nGET common-files/hr/a.txt 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_policy_row_of_the_root_group_gives_no_right() {
    let office = Office::with(&["common-files/hr/a.txt"]).await;
    let Office { node, admin, ana, .. } = &office;
    let inner = lone_row(&office, "ana", "ROOT_GROUP", "common-files/hr").await;
    let mut whole = inner.clone();
    whole["NodeID"] = json!("");
    for (default, status) in [("", 400), ("r", 200)] {
        let settings = json!({"Attributes": json!({"DEFAULT_RIGHTS": default}).to_string()});
        node.call_as(admin, "PUT", "/a/workspace/common-files", settings).await;
        for row in [&inner, &whole] {
            assert_eq!(node.status_as(admin, "PUT", "/a/acl", row.clone()).await, status, "{row}");
        }
    }
    office.expect(ana, "GET common-files/hr/a.txt 200\nPUT common-files/hr/b.txt b 403").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_policy_row_does_not_replace_the_policy_of_another_entry() {
    let office = Office::with(&["common-files/a", "common-files/b"]).await;
    let Office { node, admin, bob, .. } = &office;
    for (group, path, status) in
        [("one", "a", 200), ("two", "b", 409), ("two", "a", 200), ("two", "b", 200)]
    {
        let row = only_ana(&office, group, &bob.id, &format!("common-files/{path}")).await;
        assert_eq!(node.status_as(admin, "PUT", "/a/acl", row).await, status, "{group} on {path}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cell_ends_if_the_heir_is_free_of_the_policy_of_its_owner() {
    let office = Office::with(&["common-files/hr/a.txt"]).await;
    let Office { node, admin, bob, .. } = &office;
    let (cell, heir) = (office.share(&["common-files/hr"], "r").await, node.person("eva").await);
    let row = lone_row(&office, "ana", "ROOT_GROUP", "common-files/hr").await;
    for action in ["read", "write"] {
        office.set(&heir.id, action, "common-files/hr").await;
    }
    node.call_as(admin, "PUT", "/a/acl", row).await;
    let may_read =
        async || office.dav(bob, "GET", &format!("{cell}/a.txt"), "").await.status == 200;
    assert!(may_read().await);
    node.call_as(admin, "POST", "/a/skep/user/ana/hand-over", json!({"Heir": "eva"})).await;
    assert!(!may_read().await);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cell_stays_closed_if_the_heir_loses_a_restriction_that_its_owner_had_too() {
    let office = Office::with(&["common-files/hr/a.txt"]).await;
    let Office { node, admin, ana, bob, .. } = &office;
    let (cell, heir) = (office.share(&["common-files/hr"], "r").await, node.person("eva").await);
    let folder = office.id("common-files/hr").await;
    for (who, action) in [(ana, "read"), (ana, "write"), (&heir, "read"), (&heir, "write")] {
        let mut row = acl_row(&who.id, action, COMMON, &folder);
        row["Action"]["Value"] = "0".into();
        node.call_as(admin, "PUT", "/a/acl", row).await;
    }
    let read = async || office.dav(bob, "GET", &format!("{cell}/a.txt"), "").await.status;
    assert_eq!(read().await, 404);
    node.call_as(admin, "POST", "/a/skep/user/ana/hand-over", json!({"Heir": "eva"})).await;
    node.call_as(admin, "PUT", "/a/acl", acl_row(&heir.id, "read", COMMON, &folder)).await;
    assert_eq!(read().await, 404);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_personal_cell_ends_if_a_hand_over_could_move_it_out_of_a_rule_on_paths() {
    let office = Office::with(&["personal-files/pay/a.txt"]).await;
    let Office { node, admin, bob, .. } = &office;
    let (cell, _heir) =
        (office.share(&["personal-files/pay"], "r").await, node.person("eva").await);
    let read = async || office.dav(bob, "GET", &format!("{cell}/a.txt"), "").await.status;
    assert_eq!(read().await, 200);
    office.rule("read", "NodeMetaPath", "[0-9a-f]{12}/pay/").await;
    assert_eq!(read().await, 404);
    node.call_as(admin, "POST", "/a/skep/user/ana/hand-over", json!({"Heir": "eva"})).await;
    assert_eq!(read().await, 404);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_last_rule_that_allows_something_through_a_grant_is_deleted_only_by_force() {
    let office = Office::with(&["common-files/a"]).await;
    let Office { node, admin, ana, .. } = &office;
    node.call_as(admin, "PUT", "/a/acl", only_ana(&office, "one", &ana.id, "common-files/a").await)
        .await;
    let group = |logins: &[&str]| {
        let rule = |login: &&str| {
            json!({"effect": "allow", "subjects": [format!("user:{login}")],
            "resources": ["acl"], "actions": ["read"]})
        };
        let rules: Vec<Value> = logins.iter().map(rule).collect();
        json!({"Uuid": "one", "ResourceGroup": "acl", "Policies": rules})
    };
    for (logins, status) in
        [(&["ana", "bob"][..], 200), (&["bob"], 409), (&["ana"], 200), (&[], 409)]
    {
        assert_eq!(
            node.status_as(admin, "PUT", "/a/policy", group(logins)).await,
            status,
            "{logins:?}"
        );
    }
    let refused = node.rest(&admin.token, "DELETE", "/a/policy/one", &Value::Null).await;
    assert_eq!(refused.status, 409);
    assert!(refused.text().contains("ana (Common Files)"), "{}", refused.text());
    office.expect(ana, "GET common-files/a 200").await;
    node.call_as(admin, "DELETE", "/a/policy/one?force=true", Value::Null).await;
    office.expect(ana, "GET common-files/a 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rights_and_policy_are_set_in_one_step_or_not_at_all() {
    let office = Office::with(&["common-files/a", "common-files/b"]).await;
    let Office { node, admin, bob, .. } = &office;
    let limited = only_ana(&office, "one", &bob.id, "common-files/a").await;
    let set = async |path: &str, policy: Option<&str>| {
        let mut actions =
            vec![json!({"Name": "write", "Value": "0"}), json!({"Name": "read", "Value": "1"})];
        actions.extend(policy.map(|group| json!({"Name": "policy", "Value": group})));
        let entry = office.id(path).await;
        let sent =
            json!({"RoleID": bob.id, "WorkspaceID": COMMON, "NodeID": entry, "Actions": actions});
        node.status_as(admin, "PUT", "/a/acl", sent).await
    };
    node.call_as(admin, "PUT", "/a/acl", limited).await;
    assert_eq!(set("common-files/a", Some("missing")).await, 404);
    assert_eq!(set("common-files/b", None).await, 409, "it would lift the policy on a");
    office.expect(bob, "GET common-files/a 404").await;
    assert_eq!(set("common-files/a", None).await, 200);
    office.expect(bob, "GET common-files/a 200\nPUT common-files/a/new.txt new 403").await;
    assert_eq!(set("common-files/a", Some("one")).await, 200);
    office.expect(bob, "GET common-files/a 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lone_policy_row_gives_an_outsider_nothing_and_lets_no_reader_write() {
    let office = Office::with(&["common-files/hr/a.txt"]).await;
    let Office { node, admin, ana, .. } = &office;
    let inner = lone_row(&office, "ana", &ana.id, "common-files/hr").await;
    let mut whole = inner.clone();
    whole["NodeID"] = json!("");
    for (default, read) in [("", 404), ("r", 200)] {
        let settings = json!({"Attributes": json!({"DEFAULT_RIGHTS": default}).to_string()});
        node.call_as(admin, "PUT", "/a/workspace/common-files", settings).await;
        for row in [&inner, &whole] {
            let refused = node.rest(&admin.token, "PUT", "/a/acl", row).await;
            assert_eq!(refused.status, 400, "{row}");
            assert!(refused.text().contains("together as Actions"), "{}", refused.text());
        }
        office.expect(ana, &format!("GET common-files/hr/a.txt {read}")).await;
    }
    let mut listed = whole.clone();
    let policy = listed.as_object_mut().and_then(|fields| fields.remove("Action"));
    listed["Actions"] = json!([policy]);
    assert_eq!(node.status_as(admin, "PUT", "/a/acl", listed.clone()).await, 400);
    listed["Actions"] = json!([policy, {"Name": "read", "Value": "1"}]);
    for row in [listed, whole, inner] {
        node.call_as(admin, "PUT", "/a/acl", row).await;
        office.expect(ana, "GET common-files/hr/a.txt 200\nPUT common-files/hr/b.txt b 403").await;
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lone_policy_row_limits_the_rights_that_its_role_has() {
    let office = Office::with(&["common-files/hr/a.txt", "common-files/b.txt"]).await;
    let Office { node, admin, bob, .. } = &office;
    office.set(&bob.id, "read", "common-files/hr").await;
    let row = lone_row(&office, "ana", &bob.id, "common-files/hr").await;
    node.call_as(admin, "PUT", "/a/acl", row).await;
    office.expect(bob, "GET common-files/hr/a.txt 404\nGET common-files/b.txt 200").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lone_policy_row_overrides_no_narrower_rule_of_another_role() {
    let office = Office::with(&["common-files/hr/in/a.txt"]).await;
    let Office { node, admin, ana, .. } = &office;
    office.set(&ana.id, "read", "common-files/hr").await;
    let row = lone_row(&office, "ana", "ROOT_GROUP", "common-files/hr/in").await;
    assert_eq!(node.status_as(admin, "PUT", "/a/acl", row).await, 400);
    office.expect(ana, "PUT common-files/hr/in/b.txt b 403").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_policy_row_is_deleted_only_together_with_its_rights() {
    let office = Office::with(&["common-files/hr/a.txt"]).await;
    let Office { node, admin, ana, .. } = &office;
    let mut row = lone_row(&office, "ana", &ana.id, "common-files/hr").await;
    let search = json!({"Queries": [{"RoleIDs": [ana.id]}]});
    for place in [office.id("common-files/hr").await, String::new()] {
        row["NodeID"] = json!(place);
        node.call_as(admin, "PUT", "/a/acl", acl_row(&ana.id, "read", COMMON, &place)).await;
        node.call_as(admin, "PUT", "/a/acl", row.clone()).await;
        let found = node.call_as(admin, "POST", "/a/acl", search.clone()).await;
        assert_eq!(column(&found["ACLs"], "/Action/Name"), ["read", "policy"]);
        let by_id = json!({"ID": found["ACLs"][1]["ID"]});
        for lone in [row.clone(), by_id, json!({"Action": {"Name": "policy"}})] {
            let refused = node.rest(&admin.token, "POST", "/a/acl/bulk/delete", &lone).await;
            assert_eq!(refused.status, 400, "{lone}");
        }
        office.expect(ana, "GET common-files/hr/a.txt 200\nPUT common-files/hr/b.txt b 403").await;
        let both = json!({"RoleID": ana.id, "NodeID": place});
        assert_eq!(node.call_as(admin, "POST", "/a/acl/bulk/delete", both).await["NumRows"], "2");
        assert_eq!(node.call_as(admin, "POST", "/a/acl", search.clone()).await["Total"], 0);
    }
    office.node.stop().await;
}
