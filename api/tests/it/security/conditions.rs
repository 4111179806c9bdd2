//! Tests conditions on headers, on the path and kind of an entry, and on resource policies.

use serde_json::json;

use super::{OFFICE, OUTSIDE, Office, deny, when};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rules_see_the_content_type_and_foreign_cookies() {
    let office = Office::start().await;
    let bearer = format!("Bearer {}", office.bob.token);
    for (key, header, harmless, refused) in [
        ("ContentType", "content-type", "text/plain", "text/canary"),
        ("CookiesString", "cookie", "a=1; skep_session=canary", "a=1; b=canary"),
    ] {
        let condition = when(key, "StringMatch", json!({"matches": "canary"}));
        office.store(&deny("user:bob", "rest:<.*>", "GET", condition)).await;
        for (value, status) in [(harmless, 200), (refused, 403)] {
            let headers = [("authorization", bearer.as_str()), (header, value)];
            assert_eq!(office.node.visit("GET", "/a/user/bob", &headers, "").await.status, status);
        }
        office.call("DELETE /a/policy/test", &json!({})).await;
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rule_on_paths_holds_against_renames_and_in_the_bin() {
    let office = Office::start().await;
    let Office { admin, bob, .. } = &office;
    office
        .expect(
            admin,
            &[("MKCOL ~/hr", 201), ("PUT ~/hr/a", 201), ("PUT ~/hr/b", 201), ("PUT ~/a", 201)],
        )
        .await;
    let condition = when("NodeMetaPath", "StringMatch", json!({"matches": "/hr/[ab]$"}));
    office.store(&deny("user:bob", "acl", "read", condition)).await;
    office.expect(bob, &[("GET ~/a", 200), ("GET ~/hr/a", 404), ("MOVE ~/hr ~/x", 403)]).await;
    office
        .expect(admin, &[("DELETE ~/a", 204), ("DELETE ~/hr/a", 204), ("DELETE ~/hr", 204)])
        .await;
    for (name, status) in [("a", 200), ("a%20(2)", 404), ("hr/b", 404)] {
        let line = format!("GET ~/recycle_bin/{name}");
        office.expect(admin, &[(&line, 200)]).await;
        office.expect(bob, &[(&line, status)]).await;
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rule_on_the_kind_of_entry_keeps_the_folders_as_they_are() {
    let office = Office::start().await;
    office.expect(&office.admin, &[("MKCOL ~/d", 201)]).await;
    let rule = |action, kind: &str| {
        deny(
            "user:bob",
            "acl",
            action,
            when("NodeMetaType", "StringEqual", json!({"equals": kind})),
        )
    };
    for bad in [rule("read", "collection"), rule("delete", "folder")] {
        assert_eq!(office.attempt("PUT /a/policy", &bad).await.status, 400);
    }
    office.store(&rule("<upload|delete>", "COLLECTION")).await;
    let steps = [
        ("PUT ~/d/a", 201),
        ("MKCOL ~/e", 403),
        ("COPY ~/d ~/e", 403),
        ("DELETE ~/d", 403),
        ("DELETE ~/d/a", 204),
    ];
    office.expect(&office.bob, &steps).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_resource_policy_holds_only_under_its_conditions() {
    let office = Office::start().await;
    let Office { node, bob, .. } = &office;
    node.person("eva").await;
    let rows = |key: &str| {
        let conditions = json!({key: {"type": "CIDRCondition", "options": {"cidr": "10.0.0.0/8"}}});
        json!({"Policies": [{
            "Subject": "profile:standard", "Action": "READ", "Effect": "allow",
            "JsonConditions": conditions.to_string(),
        }]})
    };
    assert_eq!(office.attempt("PUT /a/user/eva", &rows("Weather")).await.status, 400);
    let saved = office.call("PUT /a/user/eva", &rows("RemoteAddress")).await;
    assert!(saved["Policies"].to_string().contains("CIDRCondition"), "{saved}");
    for (address, status) in [(OFFICE, 200), (OUTSIDE, 404)] {
        assert_eq!(office.send(address, bob, "GET /a/user/eva", "").await.status, status);
    }
    node.external(bob, "guest").await;
    assert_eq!(node.status_as(bob, "PUT", "/a/user/guest", rows("RemoteAddress")).await, 403);
    let unparsed = node.status_as(bob, "PUT", "/a/user/guest", rows("Weather")).await;
    assert_eq!(unparsed, 403, "only an administrator's conditions are compiled");
    office.node.stop().await;
}
