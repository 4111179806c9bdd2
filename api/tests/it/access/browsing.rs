//! Tests that a user who has a right only on a nested folder can browse down to it.

use serde_json::json;

use super::Office;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_way_to_an_inner_folder_shows_nothing_else() {
    let paths = ["a/b/open/x.txt", "a/b/secret.txt", "a/secret", "secret.txt"]
        .map(|path| format!("common-files/{path}"));
    let office = Office::with(&paths.each_ref().map(String::as_str)).await;
    let Office { node, ana, .. } = &office;
    let guest = node.external(ana, "guest").await;
    office.set(&guest.id, "read", "common-files/a/b/open").await;
    office.expect(ana, "PROPPATCH common-files/a 207").await;
    let mut folder = "common-files".to_owned();
    for next in ["a", "b", "open", "x.txt"] {
        assert_eq!(office.names(&guest, &folder).await, [next]);
        let listed = office.dav(&guest, "PROPFIND", &folder, "").await;
        let text = listed.text();
        assert!(
            listed.status == 207 && !text.contains("secret") && !text.contains("urn:x"),
            "{text}"
        );
        folder = format!("{folder}/{next}");
    }
    let way = office.stat(&guest, "common-files/a").await;
    assert_eq!(way["MetaStore"]["skep:rights"], "[]", "{way}");
    assert_ne!(way["Size"], office.stat(ana, "common-files/a").await["Size"]);
    office
        .expect(&guest, "PROPFIND common-files/a/secret 404\nGET common-files/a/b/secret.txt 404")
        .await;
    let watch = json!({"ObjectType": "NODE", "ObjectId": way["Uuid"], "Events": ["change"]});
    assert_eq!(node.status_as(&guest, "POST", "/a/activity/subscribe", watch).await, 404);

    let scope = format!("node:{}:r", office.id("common-files/a/b/open").await);
    let (scoped, _) = office.with_token(&guest, json!({"Scopes": [scope]})).await;
    office.expect(&scoped, "PROPFIND common-files/a/b/open 207\nPROPFIND common-files/a 404").await;
    office.set(&guest.id, "deny", "common-files/a/b").await;
    office.expect(&guest, "PROPFIND common-files/a 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_external_user_browses_through_folders_that_its_owner_may_not_read() {
    let office = Office::with(&["common-files/a/open/x.txt", "common-files/a/secret.txt"]).await;
    let Office { node, bob, .. } = &office;
    let guest = node.external(bob, "guest").await;
    let role = node.role(json!({"Label": "Project", "AutoApplies": ["standard", "shared"]})).await;
    office.set(&role, "read", "common-files/a/open").await;
    office.set(&bob.id, "write", "common-files/a").await;
    for who in [bob, &guest] {
        assert_eq!(office.names(who, "common-files/a").await, ["open"], "{}", who.login);
    }
    office.node.stop().await;
}
