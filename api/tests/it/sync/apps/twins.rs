//! Tests that each call of an app is bound and audited like its twin.

use serde_json::{Value, json};
use skep_placement::ids::GroupId;

use super::{Phone, SHARES, search_for, store_picture};
use crate::harness::Node;
use crate::people_fixtures::{Person, text_of};

/// Replaces the one rule that denies something to standard users.
pub(super) async fn ban(node: &Node, action: &str, resource: &str) {
    let admin = node.admin().await;
    node.rest(&admin.token, "DELETE", "/a/policy/g", &Value::Null).await;
    let rule = json!({
        "id": "r", "subjects": ["profile:standard"], "resources": [resource],
        "actions": [action], "effect": "deny",
    });
    let group = json!({"Uuid": "g", "Name": "g", "ResourceGroup": "rest", "Policies": [rule]});
    node.call_as(&admin, "PUT", "/a/policy", group).await;
}

/// Stores files, and returns a line for each call: the request, and the rules that must stop it.
async fn calls(ana: &Phone<'_>) -> String {
    let file = "common-files/a.png";
    for name in ["b", "c"] {
        store_picture(ana.node, file).await;
        ana.expect(201, &format!("PUT ~/common-files/{name}"), "x").await;
        ana.expect(204, &format!("DELETE ~/common-files/{name}"), "").await;
    }
    let id = ana.property(file, "oc:fileid").await;
    let versions = format!("rest:/n/node/{}/versions", ana.uuid(file).await);
    let version = ana.listed(&format!("$/versions/{id}"), "href").await.remove(1);
    let items = ana.listed("^/trash", "href").await;
    let [_itself, b, c] = &items[..] else { panic!("{items:?}") };
    let create = format!("?shareType=3&path={file}");
    let link = format!("{SHARES}/{}", text_of(&ana.shares("POST", &create, "").await["id"]));
    let thumbnail = format!("GET rest:/skep/thumbnail/{file}");
    let bin = "dav:/common-files/recycle_bin";
    format!(
        "GET /index.php/core/preview?fileId={id} | {thumbnail}
         GET /index.php/apps/files/api/v1/thumbnail/9/9/{file} | {thumbnail}
         GET {SHARES} | POST rest:/share/resources
         POST {SHARES}/{create} | PUT rest:/share/link
         PUT {link} | PUT rest:/share/link
         GET {link} | GET rest:/share/link/<..+>
         DELETE {link} | DELETE rest:/share/link/<..+>
         PROPFIND $/versions/{id} | POST {versions} | PROPFIND dav:/{file}
         GET {version} | GET dav:/{file}
         MOVE {version} $/restore/x | POST {versions}/<.+>/promote | PUT dav:/{file}
         DELETE {version} | DELETE {versions}/<.+> | DELETE dav:/{file}
         PROPFIND ^/trash | GET rest:/skep/bins | PROPFIND dav:<.*>
         GET {b} | GET {bin}/b
         MOVE {b} ^/restore/x | POST rest:/tree/restore | MOVE {bin}/b
         DELETE {c} | POST rest:/tree/delete | DELETE {bin}/c
         DELETE ^/trash | POST rest:/tree/delete | DELETE dav:<.*>
         SEARCH /remote.php/dav | GET rest:/skep/path/<.+> | PROPFIND dav:/{file}"
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_policies_and_scopes_of_a_twin_bind_a_call() {
    let node = Node::start().await;
    let ana = Phone::of(&node, "ana").await;
    let table = calls(&ana).await;
    let search = search_for("ana", &ana.property("common-files/a.png", "oc:fileid").await);
    ana.expect(201, "MKCOL ~/common-files/other", "").await;
    let scope = format!("node:{}:rw", ana.uuid("common-files/other").await);
    let wanted = json!({"UserLogin": "ana", "Label": "narrow", "Scopes": [scope]});
    let made = node.call_as(&node.admin().await, "POST", "/a/auth/token/personal", wanted).await;
    let person = Person { token: text_of(&made["AccessToken"]), ..ana.person.clone() };
    let scoped = Phone { node: &node, person };
    for row in table.lines() {
        let (line, rules) = row.trim().split_once(" | ").unwrap();
        let body = if line.starts_with("SEARCH") { search.as_str() } else { "" };
        for (action, resource) in rules.split(" | ").filter_map(|rule| rule.split_once(' ')) {
            ban(&node, action, resource).await;
            ana.expect(403, line, body).await;
        }
        ban(&node, "GET", "rest:/templates").await;
        let narrow = scoped.send(line, &[], body).await;
        let is_list = line.ends_with("/trash") || !body.is_empty();
        let is_empty = is_list && !narrow.text().contains("common-files");
        assert!(is_empty || narrow.status.is_client_error(), "{line}: {}", narrow.text());
        let allowed = ana.send(line, &[], body).await;
        assert!(allowed.status.is_success(), "{line}: {}", allowed.text());
    }
    let records = node.audit(GroupId::SYSTEM).await;
    let facts = records.into_iter().filter_map(|record| record.origin?.facts);
    let calls = Vec::from_iter(facts.map(|facts| format!("{} {}", facts.method, facts.path)));
    let names_link =
        |call: &String| call.starts_with("DELETE /a/share/link/") && call.contains('-');
    assert!(calls.iter().any(names_link), "{calls:?}");
    node.stop().await;
}
