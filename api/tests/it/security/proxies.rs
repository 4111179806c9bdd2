//! Tests that conditions on addresses hold behind a proxy that is not in `trusted_proxies`.

use axum::body::Body;
use serde_json::{Value, json};
use skep_api::app::AppOptions;
use skep_metadata::level::Level;

use super::{OFFICE, OUTSIDE, deny, from_outside, when};
use crate::access::{COMMON, Office};
use crate::harness::stand_in_editor::{EditorSession, StandInEditor};
use crate::harness::{By, Node, PASSWORD, TestResponse};
use crate::jobs::end_of;
use crate::people_fixtures::text_of;
use crate::rest::socket::{Server, receive, send};

const PROXY: &str = "10.0.0.9";
const LISTED: &str = "10.0.0.8";
const FOR: &str = "x-forwarded-for";
const SETTING: &str = "api.trusted_proxies";
const OPEN: &str = "POST /a/skep/office/open";
const FILE: &str = "common-files/d/a.txt";

/// The peer of a request, and its headers.
type Route<'a> = (&'a str, &'a [(&'a str, &'a str)]);

const FROM_OFFICE: Route<'_> = (PROXY, &[(FOR, OFFICE)]);
const FROM_OUTSIDE: Route<'_> = (PROXY, &[(FOR, OUTSIDE)]);

async fn start(level: Level) -> Office {
    let trusted_proxies = vec![format!("{LISTED}/32").parse().expect("a network")];
    let options = AppOptions { trusted_proxies, ..AppOptions::default() };
    let office = Office::on(Node::start_at_level(level, options).await).await;
    office.create(&[FILE, "common-files/d/inner/b.txt", "common-files/to"]).await;
    office
}

async fn call(node: &Node, by: By<'_>, route: Route<'_>, line: &str, body: &Value) -> TestResponse {
    let (method, path) = line.split_once(' ').expect("a method and a path");
    by.request(method, path).here().remote(route.0).headers(route.1).json(body).send(node).await
}

async fn as_bob(office: &Office, route: Route<'_>, line: &str, body: &Value) -> TestResponse {
    call(&office.node, By::Token(&office.bob.token), route, line, body).await
}

async fn read(office: &Office, route: Route<'_>) -> TestResponse {
    as_bob(office, route, &format!("GET /dav/{FILE}"), &Value::Null).await
}

async fn store(office: &Office, group: Value) {
    office.node.call_as(&office.admin, "PUT", "/a/policy", group).await;
}

async fn limit_bob(office: &Office, policy: &str) {
    let actions = json!([{"Name": "read", "Value": "1"}, {"Name": "policy", "Value": policy}]);
    let row = json!({"RoleID": office.bob.id, "WorkspaceID": COMMON, "Actions": actions});
    office.node.call_as(&office.admin, "PUT", "/a/acl", row).await;
}

fn banned() -> Value {
    when("RemoteAddress", "CIDR", json!({"cidr": "192.0.2.0/24, 2001:db8::/32"}))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_proxy_on_the_server_is_not_the_server_itself() {
    let office = start(Level::NEWEST).await;
    limit_bob(&office, "no-external-access-acl-policy").await;
    let routes: [(Route<'_>, u16); 9] = [
        (("127.0.0.1", &[]), 200),
        (("127.0.0.1", &[(FOR, "[::1]:4711")]), 200),
        (("127.0.0.1", &[(FOR, OUTSIDE)]), 404),
        (("127.0.0.1", &[(FOR, "127.0.0.1"), (FOR, OUTSIDE)]), 404),
        (("127.0.0.1", &[(FOR, "192.0.2.7, 127.0.0.1")]), 404),
        (("::ffff:127.0.0.1", &[(FOR, "unknown")]), 404),
        (("::1", &[(FOR, "::1"), ("x-real-ip", OUTSIDE)]), 404),
        (("::1", &[("forwarded", "for=\"[2001:db8::7]:1\";proto=https")]), 404),
        ((OUTSIDE, &[(FOR, "127.0.0.1")]), 404),
    ];
    for (route, status) in routes {
        let answer = read(&office, route).await;
        assert_eq!(answer.status, status, "{route:?}");
        let is_for_proxy = status == 404 && route.0 != OUTSIDE;
        assert_eq!(answer.text().contains(SETTING), is_for_proxy, "{route:?}: {}", answer.text());
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_banned_network_stays_out_of_every_protocol_and_all_others_get_in() {
    for level in [Level::FIVE, Level::NEWEST] {
        let office = start(level).await;
        let Office { node, ana, bob, .. } = &office;
        let link = node.create_link(&ana.token, FILE, &["Download"]).await;
        store(&office, deny("*", "*", "*", banned())).await;
        let info = json!({"type": "credentials", "login": "admin", "password": PASSWORD});
        let (by_bob, none) = (By::Token(&bob.token), Value::Null);
        for (by, line, body) in [
            (by_bob, format!("GET /a/tree/stat/{FILE}"), &none),
            (by_bob, format!("GET /dav/{FILE}"), &none),
            (by_bob, format!("PUT /dav/{FILE}"), &json!("new")),
            (by_bob, format!("GET /remote.php/webdav/{FILE}"), &none),
            (by_bob, format!("GET /io/{FILE}"), &none),
            (By::Login("admin"), format!("GET /dav/{FILE}"), &none),
            (By::Stranger, format!("GET {}/download", link.url), &none),
            (By::Stranger, "POST /a/frontend/session".to_owned(), &json!({"AuthInfo": info})),
        ] {
            let inside = call(node, by, FROM_OFFICE, &line, body).await;
            assert!(inside.status.is_success(), "{level} {line}: {}", inside.text());
            let outside = call(node, by, FROM_OUTSIDE, &line, body).await;
            assert_eq!(outside.status, 403, "{level} {line}");
            assert!(outside.text().contains(SETTING), "{level} {line}: {}", outside.text());
        }
        let server = Server::start(node).await;
        let mut socket = server.connect_with("/ws/event", &[(FOR, OUTSIDE)]).await;
        send(&mut socket, &json!({"@type": "subscribe", "jwt": bob.token})).await;
        assert!(receive(&mut socket).await.unwrap().to_string().contains(SETTING));
        drop(socket);
        server.stop().await;
        let search = json!({"Query": "+Rule:test/rule +UserName:bob"});
        let logs = node.call_as(&office.admin, "POST", "/a/log/audit", search).await;
        assert!(logs.to_string().contains("forwarded for 192.0.2.7"), "{level}: {logs}");
        office.node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_form_of_a_header_hides_a_banned_address_or_bans_everybody() {
    let office = start(Level::NEWEST).await;
    store(&office, deny("user:bob", "oidc", "login", banned())).await;
    let routes: [(Route<'_>, u16); 9] = [
        ((PROXY, &[(FOR, "unknown")]), 200),
        ((PROXY, &[(FOR, "::ffff:192.0.2.7")]), 403),
        ((PROXY, &[(FOR, "unknown, [2001:db8::7]:4711")]), 403),
        ((OUTSIDE, &[(FOR, "unknown"), ("x-real-ip", OFFICE)]), 403),
        ((LISTED, &[(FOR, "10.1.2.3, 10.0.0.9")]), 200),
        ((LISTED, &[(FOR, "192.0.2.7, 10.0.0.9")]), 403),
        ((LISTED, &[(FOR, OFFICE), ("x-real-ip", OUTSIDE)]), 403),
        ((LISTED, &[("forwarded", "for=192.0.2.7")]), 403),
        ((PROXY, &[(FOR, "::1, ::2, ::3, ::4, ::5, ::6, ::7, ::8, 192.0.2.7")]), 400),
    ];
    for (route, status) in routes {
        assert_eq!(read(&office, route).await.status, status, "{route:?}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_address_needs_a_rule_that_allows_it() {
    let office = start(Level::NEWEST).await;
    let networks = ["10.0.0.0/24", "10.1.0.0/16"];
    let rules = networks.map(|cidr| {
        json!({
            "effect": "allow", "subjects": ["policy:<.+>"], "resources": ["acl"],
            "actions": ["read"], "conditions": when("RemoteAddress", "CIDR", json!({"cidr": cidr})),
        })
    });
    store(&office, json!({"Uuid": "two", "ResourceGroup": "acl", "Policies": rules})).await;
    limit_bob(&office, "two").await;
    let rows = networks.map(|cidr| {
        let test = json!({"RemoteAddress": {"type": "CIDRCondition", "options": {"cidr": cidr}}});
        json!({
            "Subject": "profile:standard", "Action": "READ", "Effect": "allow",
            "JsonConditions": test.to_string(),
        })
    });
    office.node.call_as(&office.admin, "PUT", "/a/user/ana", json!({"Policies": rows})).await;
    let forged: Route<'_> = (OUTSIDE, &[(FOR, OFFICE)]);
    for (route, status) in [(FROM_OFFICE, 200), (FROM_OUTSIDE, 404), (forged, 404)] {
        assert_eq!(read(&office, route).await.status, status, "{route:?}");
        let ana = as_bob(&office, route, "GET /a/user/ana", &Value::Null).await;
        assert_eq!(ana.status, status, "{route:?}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_auditors_duty_does_not_excuse_a_banned_address() {
    let office = start(Level::NEWEST).await;
    let (auditor, _role) = office.node.person_on_duty("eva", "auditor").await;
    store(&office, deny("user:eva", "rest:<.*>", "POST", banned())).await;
    for (route, status) in [(FROM_OFFICE, 200), (FROM_OUTSIDE, 403)] {
        let by = By::Token(&auditor.token);
        let answer = call(&office.node, by, route, "POST /a/log/audit", &json!({})).await;
        assert_eq!(answer.status, status, "{route:?}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_job_keeps_every_address() {
    for level in [Level::FIVE, Level::NEWEST] {
        let office = start(level).await;
        let Office { node, ana, bob, .. } = &office;
        let worker = node.start_worker();
        let inner = format!("acl:{}", office.id("common-files/d/inner").await);
        store(&office, deny("user:bob", &inner, "read", from_outside())).await;
        for (route, names) in [(FROM_OFFICE, &["a.txt", "inner"][..]), (FROM_OUTSIDE, &["a.txt"])] {
            let target = format!("common-files/to/{}", names.len());
            let copy = json!({"nodes": ["common-files/d"], "target": target}).to_string();
            let start = json!({"JsonParameters": copy});
            let started = as_bob(&office, route, "PUT /a/jobs/user/copy", &start).await;
            assert_eq!(started.status, 200, "{level}: {}", started.text());
            let ended = end_of(node, &bob.token, &text_of(&started.json()["JobUuid"])).await;
            assert_eq!(ended["Status"], "Finished", "{level}: {ended}");
            let mut copied = office.names(ana, &target).await;
            copied.sort();
            assert_eq!(copied, names, "{level}");
        }
        store(&office, deny("user:bob", &inner, "write", from_outside())).await;
        let line = "DELETE /dav/common-files/d/inner/b.txt";
        let refused = as_bob(&office, FROM_OUTSIDE, line, &Value::Null).await;
        assert!(refused.status == 403 && refused.text().contains(SETTING), "{}", refused.text());
        worker.stop().await;
        office.node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_editor_keeps_every_address_of_the_person_and_none_of_its_own() {
    for level in [Level::FIVE, Level::NEWEST] {
        let (office, editor) = (start(level).await, StandInEditor::start().await);
        office.node.call_as(&office.admin, "PUT", "/a/skep/office", editor.settings()).await;
        let file = json!({"Path": FILE});
        let open = async |route: Route<'_>| {
            EditorSession::of(&as_bob(&office, route, OPEN, &file).await.json())
        };
        let (inside, outside) = (open(FROM_OFFICE).await, open(FROM_OUTSIDE).await);
        store(&office, deny("user:bob", "acl", "read", from_outside())).await;
        // A token of level 5 has only the proxy's address, so the opening alone tests the other.
        let refused = as_bob(&office, FROM_OUTSIDE, OPEN, &file).await;
        assert_eq!(refused.status, 404, "{level}");
        let later = if level < Level::SIX { 200 } else { 404 };
        for (session, headers, status) in [
            (&inside, &[][..], 200),
            (&outside, &[], later),
            (&inside, &[(FOR, "192.0.2.8")], 200),
            (&inside, &[(FOR, "198.51.100.7")], 401),
        ] {
            let request = session.request("GET", headers).body(Body::empty()).unwrap();
            assert_eq!(office.node.send(request).await.status, status, "{level} {headers:?}");
        }
        office.node.stop().await;
    }
}
