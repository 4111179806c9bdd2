//! Tests the parts of the sync protocol that the command-line clients do not reach.

pub(crate) mod apps;
mod desktops;

use serde_json::json;
use skep_api::app::AppOptions;

use crate::access::COMMON;
use crate::harness::{Node, PASSWORD};
use crate::people_fixtures::text_of;
use crate::server::everyday_requests::property;
use crate::server::upload_headers::SHA1;

const UPLOAD: &str = "/remote.php/dav/uploads/admin/7";
const TARGET: &str = "/remote.php/dav/files/Admin/common-files/f";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chunks_join_in_the_order_of_their_numbers() {
    let node = Node::start().await;
    let (to, joined) = (("destination", TARGET), format!("{UPLOAD}/.file"));
    // The first version does not name its target, so its parts are in another datasource.
    for (headers, status) in [(vec![], 201), (vec![to], 204)] {
        assert_eq!(node.dav("MKCOL", UPLOAD, &headers, "").await.status, 201);
        for (name, body) in [("10", "c"), ("2", "x"), ("1", "a"), ("2", "b"), ("11", "stale")] {
            assert_eq!(
                node.dav("PUT", &format!("{UPLOAD}/{name}"), &headers, body).await.status,
                201
            );
        }
        assert_eq!(node.dav("MOVE", &joined, &[to, ("oc-checksum", SHA1)], "").await.status, 400);
        assert_eq!(node.dav("DELETE", &format!("{UPLOAD}/11"), &[], "").await.status, 204);
        let listed = node.dav("PROPFIND", UPLOAD, &[], "").await.text();
        assert!(listed.contains("admin/7/10<") && !listed.contains("7/11<"), "{listed}");
        let changed = format!("<{TARGET}> ([\"other\"])");
        for (wrong, status) in [(("oc-total-length", "4"), 400), (("if", changed.as_str()), 412)] {
            assert_eq!(node.dav("MOVE", &joined, &[to, wrong], "").await.status, status);
        }
        let moved = node.dav("MOVE", &joined, &[to, ("oc-checksum", SHA1)], "").await;
        assert_eq!(moved.status, status, "{}", moved.text());
        assert_eq!(
            moved.header("oc-fileid"),
            property(&node, &node.token().await, TARGET, "oc:id").await
        );
        let got = node.dav("GET", TARGET, &[], "").await;
        assert_eq!((got.text().as_str(), got.header("etag")), ("abc", moved.header("etag")));
    }
    for (method, status) in [("MKCOL", 201), ("MKCOL", 405), ("DELETE", 204), ("PROPFIND", 404)] {
        assert_eq!(node.dav(method, UPLOAD, &[], "").await.status, status, "{method}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn etags_change_with_the_rights_of_the_caller_only() {
    let node = Node::start().await;
    let (admin, ana, bob) =
        (node.admin().await, node.person("ana").await, node.person("bob").await);
    node.dav("PUT", "/a/skep/files/common-files/d/f", &[], "x").await;
    let file = node.dav("GET", "/a/tree/stat/common-files/d/f", &[], "").await.json();
    let get = async |path: &str, name: &str| {
        property(&node, &ana.token, &format!("/remote.php/webdav/{path}"), name).await
    };
    let etags = async || [get("", "getetag").await, get("common-files/d", "getetag").await];
    let cell = node.create_cell(&admin.token, "Work", &["common-files/d"], &[(&ana.id, "r")]).await;
    let shared = format!("{}/f", cell.slug);
    for (path, letters) in [
        ("", "GCK"),
        ("common-files", "GCK"),
        ("common-files/d/f", "RGDNVW"),
        (shared.as_str(), "G"),
    ] {
        assert_eq!(get(path, "oc:permissions").await, letters, "{path}");
    }
    assert_ne!(get(&shared, "oc:id").await, get("common-files/d/f", "oc:id").await);
    for (denied, changes) in [(&bob, false), (&ana, true)] {
        let before = etags().await;
        let row = json!({
            "RoleID": denied.id, "Action": {"Name": "deny", "Value": "1"},
            "WorkspaceID": COMMON, "NodeID": file["Node"]["Uuid"], "EvenOnFile": true,
        });
        node.call_as(&admin, "PUT", "/a/acl", row).await;
        let after = etags().await;
        assert_eq!([before[0] != after[0], before[1] != after[1]], [changes; 2]);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_device_gets_one_token_after_a_sign_in_in_the_browser() {
    let node = Node::start().await;
    let form = [("content-type", "application/x-www-form-urlencoded")];
    let flow =
        node.visit("POST", "/index.php/login/v2", &[("user-agent", "Laptop")], "").await.json();
    let (page, token) =
        (text_of(&flow["login"]), format!("token={}", text_of(&flow["poll"]["token"])));
    let poll = async || node.visit("POST", "/index.php/login/v2/poll", &form, &token).await;
    assert!(node.visit("GET", &page, &[], "").await.text().contains("Laptop"));
    for (password, status) in [("wrong", 401), (PASSWORD, 200)] {
        assert_eq!(poll().await.status, 404);
        let sent = format!("{}&login=Admin&password={password}", page.split_once('?').unwrap().1);
        assert_eq!(node.visit("POST", "/login", &form, &sent).await.status, status);
    }
    let granted = poll().await.json();
    assert_eq!((poll().await.status.as_u16(), &granted["loginName"]), (404, &json!("admin")));
    node.skip_seconds(3_600).await;
    assert_eq!(node.visit("GET", &page, &[], "").await.status, 401);
    for (method, call, status) in [
        ("GET", "cloud/user", 200),
        ("DELETE", "core/apppassword", 200),
        ("GET", "cloud/user", 401),
    ] {
        let (token, url) = (text_of(&granted["appPassword"]), format!("/ocs/v2.php/{call}"));
        assert_eq!(node.rest(&token, method, &url, &json!(null)).await.status, status, "{call}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_policy_on_webdav_binds_sync_clients() {
    let node = Node::start().await;
    let rule = json!({
        "id": "r", "subjects": ["profile:admin"], "resources": ["dav:/common-files/<.*>"],
        "actions": ["PUT"], "effect": "deny",
    });
    let group = json!({"Uuid": "g", "Name": "g", "ResourceGroup": "rest", "Policies": [rule]});
    node.call_as(&node.admin().await, "PUT", "/a/policy", group).await;
    assert_eq!(node.dav("PUT", &TARGET.replace("/dav", "//dav"), &[], "x").await.status, 403);
    node.dav("MKCOL", UPLOAD, &[], "").await;
    assert_eq!(node.dav("PUT", &format!("{UPLOAD}/1"), &[], "x").await.status, 201);
    let moved = node.dav("MOVE", &format!("{UPLOAD}/.file"), &[("destination", TARGET)], "").await;
    assert_eq!(moved.status, 403);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_client_of_owncloud_is_offered_oauth_and_only_on_its_own_machine() {
    let public_url = Some("https://files.example".to_owned());
    let node = Node::start_with(AppOptions { public_url, ..AppOptions::default() }).await;
    for (agent, schemes) in [("mirall/2.11 (ownCloud)", 2), ("mirall/3.7 (Nextcloud)", 1)] {
        let refused = node.visit("PROPFIND", TARGET, &[("user-agent", agent)], "").await;
        assert_eq!(refused.headers.get_all("www-authenticate").iter().count(), schemes, "{agent}");
    }
    let start = "/index.php/apps/oauth2/authorize?response_type=code&prompt=select_account+consent\
                 &client_id=xdXOt13JKxym1B1QcEncf2XDkLAexMBFwiT9j6EfhhHFJhs2KM9jbjTmf8JBXE69";
    for (host, status) in [("localhost", 303), ("127.0.0.1", 303), ("localhost:1@x.example", 400)] {
        let url = format!("{start}&redirect_uri=http://{host}:40000");
        assert_eq!(node.visit("GET", &url, &[], "").await.status, status, "{host}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_status_code_has_the_form_that_clients_search_for() {
    let node = Node::start().await;
    let answer = node.dav("GET", "/ocs/v2.php/cloud/user", &[], "").await.text();
    assert!(answer.contains("\"statuscode\":200,"), "{answer}");
    node.stop().await;
}
