//! Clients that are generated from Cells' API description send `null` for unset lists.

use serde_json::{Value, json};

use crate::harness::Node;
use crate::people_fixtures::column;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn null_stands_for_an_absent_field() {
    let node = Node::start().await;
    let (ana, bob) = (node.person("ana").await, node.person("bob").await);
    let users = node.call_as(&ana, "POST", "/a/user", json!({"Queries": null})).await;
    assert_eq!(column(&users["Users"], "/Login"), ["admin", "ana", "bob"]);
    node.dav("MKCOL", "/dav/common-files/plans", &[], "").await;
    let folder = node.call_as(&ana, "GET", "/a/tree/stat/common-files/plans", Value::Null).await;
    let roots = json!([{"Uuid": folder["Node"]["Uuid"], "AppearsIn": null, "Commits": null}]);
    let members = json!({&bob.id: {"RoleId": bob.id, "Actions": [{"Name": "read", "Value": "1"}]}});
    let room = json!({"Label": "Plans", "ACLs": members, "RootNodes": null, "Policies": null});
    node.call_as(&ana, "PUT", "/a/share/cell", json!({"Room": room, "CreateEmptyRoot": true}))
        .await;
    let link = json!({"RootNodes": roots, "Permissions": ["Preview"], "Policies": null});
    node.call_as(&ana, "PUT", "/a/share/link", json!({"ShareLink": link})).await;
    node.person_with("eva", json!({"Roles": null, "Policies": null})).await;
    node.call_as(&ana, "POST", "/a/auth/token/personal", json!({"Scopes": null})).await;
    node.stop().await;
}
