//! Tests what the managers of a cell and the editors of a link can and cannot do.

use serde_json::{Value, json};

use super::{Office, PLANS, card_path, changed, in_days};
use crate::shares::member;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_manager_changes_members_within_their_own_rights() {
    let office = Office::open().await;
    let (bob, eve) = (&office.bob, office.node.person("eve").await);
    let cell = office.cell(&[(&bob.id, "r")]).await;
    let members = format!("/a/skep/share/cell/{}/members", cell.uuid);
    let as_bob = async |method: &str, path: &str, body: Value| {
        office.node.rest(&bob.token, method, path, &body).await.status
    };
    let invite = |rights: &str| json!({"Add": [member(&eve.id, rights)]});
    assert_eq!(as_bob("PATCH", &members, invite("r")).await, 403);

    let appoint = json!({"Room": {"Uuid": cell.uuid}, "Managers": [bob.id]});
    office.call("PUT", "/a/share/cell", appoint).await;
    assert_eq!(as_bob("PATCH", &members, invite("rw")).await, 403);
    assert_eq!(as_bob("PATCH", &members, invite("r")).await, 200);
    assert_eq!(office.on_plan(&eve, "GET", &cell).await, 200);
    for beyond in [
        json!({"Room": {"Uuid": cell.uuid}, "Managers": [bob.id, eve.id]}),
        json!({"Room": {"Uuid": cell.uuid, "AccessEnd": in_days(1)}}),
        json!({"Room": {"Uuid": cell.uuid, "ACLs": {"": member(&bob.id, "rw")}}}),
    ] {
        assert_eq!(as_bob("PUT", "/a/share/cell", beyond).await, 403);
    }
    assert_eq!(as_bob("DELETE", &card_path(&cell), Value::Null).await, 403);
    assert_eq!(as_bob("PATCH", &members, json!({"Remove": [eve.id]})).await, 200);

    office.call("PATCH", &members, json!({"Remove": [bob.id]})).await;
    office.call("PATCH", &members, json!({"Add": [member(&bob.id, "r")]})).await;
    assert_eq!(as_bob("PATCH", &members, invite("r")).await, 403);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_editor_widens_only_a_link_that_they_could_create() {
    let office = Office::open().await;
    office.cell(&[(&office.bob.id, "rw")]).await;
    office.write("common-files/open/a", "a").await;
    office.write("common-files/partly/secret", "s").await;
    for (path, widening) in [(PLANS, 403), ("common-files/open", 200), ("common-files/partly", 403)]
    {
        if path.ends_with("partly") {
            office.deny(&office.bob, "common-files/partly/secret").await;
        }
        let link = office.link(path, json!({})).await;
        let end_in = async |days: u64| {
            let card = office.send(&office.bob, "GET", &card_path(&link)).await.json();
            let body = json!({"ShareLink": changed(&card, &json!({"AccessEnd": in_days(days)}))});
            office.node.rest(&office.bob.token, "PUT", "/a/share/link", &body).await.status
        };
        office.show(&link, &office.bob, &["READ"]).await;
        assert_eq!(end_in(2).await, 403, "{path}");
        office.show(&link, &office.bob, &["READ", "WRITE"]).await;
        assert_eq!(end_in(2).await, 200, "{path}");
        assert_eq!(end_in(9).await.as_u16(), widening, "{path}");
    }
    office.close().await;
}
