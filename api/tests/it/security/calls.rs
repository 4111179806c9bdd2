//! Tests rules on calls and sign-ins, and that administrators cannot lock themselves out.

use std::net::SocketAddr;
use std::time::Duration;

use axum::body::Body;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures_util::{SinkExt, StreamExt, stream};
use http::Request;
use serde_json::{Value, json};
use skep_api::auth::rights::Authorized;
use skep_api::request::context::RequestContext;
use skep_metadata::state::rights::Facts;
use skep_metadata::state::rights::gate::Rules;
use skep_metadata::wire::meta::v1::RequestFacts;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};
use tokio_tungstenite::tungstenite::Message;

use super::{OFFICE, OUTSIDE, Office, always, deny, from_outside, since_long_ago, when};
use crate::harness::PASSWORD;
use crate::people_fixtures::column;
use crate::rest::socket::Server;

/// The calls that the default rules open to administrators only.
const FOR_ADMINISTRATORS: &str = "
    POST /a/acl, PUT /a/acl, POST /a/acl/bulk/delete,
    GET /a/config/datasource, GET /a/config/datasource/x, POST /a/config/datasource/x,
    DELETE /a/config/versioning/x, POST /a/config/versioning/x, POST /a/config/versioning/x/preview,
    POST /a/log/audit, POST /a/log/audit/chartdata, POST /a/log/audit/export,
    POST /a/policy, PUT /a/policy, DELETE /a/policy/x, DELETE /a/scheduler/jobs/x,
    PUT /a/user-meta/namespace, DELETE /a/user-meta/tags/x/x,
    DELETE /a/workspace/x, PUT /a/workspace/x,";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_default_rules_cover_every_route_for_every_profile() {
    let office = Office::start().await;
    office.node.external(&office.bob, "guest").await;
    let document = office.call("GET /openapi.json", &Value::Null).await;
    let view = office.node.metadata.system(Instant::now() + Duration::from_secs(30)).await.unwrap();
    let (rules, mut wrong) = (Rules::of(&view).unwrap(), Vec::new());
    for (path, methods) in document["paths"].as_object().unwrap() {
        let names = path.split('/').map(|name| if name.starts_with('{') { "x" } else { name });
        let path = names.collect::<Vec<_>>().join("/");
        for method in methods.as_object().unwrap().keys().map(|method| method.to_uppercase()) {
            let call = format!("{method} {path},");
            let request = RequestFacts { method, path: path.clone(), ..RequestFacts::default() };
            let facts = Facts { request: request.into(), now_micros: 1 };
            for login in ["admin", "bob", "guest"] {
                let user = view.user_by_login(login).unwrap().unwrap();
                let is_open = rules.admit(&rules.person(&view, &user).unwrap(), &facts).is_ok();
                if is_open != (user.admin || !FOR_ADMINISTRATORS.contains(&call)) {
                    wrong.push(format!("{call} {login}"));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "these need a default rule, or a place in the list: {wrong:#?}");
    drop(view);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rule_on_addresses_closes_every_protocol_despite_a_forged_header() {
    let office = Office::start().await;
    office.expect(&office.bob, &[("PUT ~/a", 201)]).await;
    let link = office.node.create_link(&office.bob.token, "common-files/a", &["Download"]).await;
    let versions = format!("POST /n/node/{}/versions", office.uuid("a").await);
    office.store(&deny("*", "*", "*", from_outside())).await;
    let download = format!("GET {}/download", link.url);
    for line in ["GET ~/a", "GET /a/tree/stat/common-files/a", "GET /login", &versions, &download] {
        office.expect(&office.bob, &[(line, 200)]).await;
        assert_eq!(office.send(OUTSIDE, &office.bob, line, "").await.status, 403, "{line}");
    }
    let server = Server::start(&office.node).await;
    for path in ["/ws/event", "/ws/chat"] {
        let mut socket = server.connect(path).await;
        let subscribe = json!({"@type": "subscribe", "jwt": office.bob.token});
        socket.send(Message::text(subscribe.to_string())).await.unwrap();
        let answer = loop {
            let message = timeout(Duration::from_secs(30), socket.next()).await.unwrap();
            if let Message::Text(text) = message.unwrap().unwrap() {
                break text;
            }
        };
        assert!(answer.contains("security policy"), "{path}: {answer}");
    }
    server.stop().await;
    let (all, hash) = (office.logs("").await.to_string(), link.url.rsplit('/').next().unwrap());
    assert!(all.contains("/public/*/download") && !all.contains(hash), "{all}");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sign_in_rule_also_stops_existing_sessions_at_a_forbidden_address() {
    let office = Office::start().await;
    office.store(&deny("*", "oidc", "login", from_outside())).await;
    let sign_in =
        json!({"AuthInfo": {"type": "credentials", "login": "admin", "password": PASSWORD}});
    for (address, status) in [(OFFICE, 200), (OUTSIDE, 403)] {
        let (bob, body) = (&office.bob, sign_in.to_string());
        assert_eq!(
            office.send(address, bob, "POST /a/frontend/session", &body).await.status,
            status
        );
        assert_eq!(office.send(address, bob, "GET /a/user/bob", "").await.status, status);
    }
    let refused = office.logs("+MsgId:3 +Rule:test/rule").await;
    assert_eq!(column(&refused, "/UserName"), ["bob", "admin"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn passwords_cannot_be_tried_from_where_signing_in_is_closed() {
    let office = Office::start().await;
    let basic = async |address: &str, credentials: &str| {
        let request = Request::get("/a/tree/stat/common-files")
            .header("authorization", format!("Basic {}", STANDARD.encode(credentials)))
            .extension(SocketAddr::new(address.parse().unwrap(), 1));
        office.node.send(request.body(Body::empty()).unwrap()).await.status
    };
    let right = format!("admin:{PASSWORD}");
    for group in [
        deny("profile:anon", "rest:/frontend/session", "POST", from_outside()),
        deny("*", "rest:/tree<.*>", "GET", from_outside()),
    ] {
        office.store(&group).await;
        assert_eq!([basic(OFFICE, &right).await, basic(OFFICE, "admin:wrong").await], [200, 401]);
        for credentials in [right.as_str(), "admin:wrong", "nobody:wrong"] {
            assert_eq!(basic(OUTSIDE, credentials).await, 403, "{credentials}: {group}");
        }
        office.call("DELETE /a/policy/test", &Value::Null).await;
    }
    office.store(&deny("user:admin", "oidc", "login", from_outside())).await;
    assert_eq!(basic(OUTSIDE, "admin:wrong").await, 403);
    let wrong = json!({"AuthInfo": {"type": "credentials", "login": "admin", "password": "wrong"}});
    let line = "POST /a/frontend/session";
    assert_eq!(office.send(OUTSIDE, &office.bob, line, &wrong.to_string()).await.status, 403);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_rule_stops_an_upload_that_is_in_progress() {
    let office = Office::start().await;
    let ((started, has_started), (resume, resumed)) = (oneshot::channel(), oneshot::channel());
    let body = Body::from_stream(stream::once(async move {
        started.send(()).unwrap();
        resumed.await.map(|()| "late")
    }));
    let bearer = format!("Bearer {}", office.bob.token);
    let request = Request::put("/dav/common-files/a").header("authorization", bearer);
    let (answer, ()) = tokio::join!(office.node.send(request.body(body).unwrap()), async {
        has_started.await.unwrap();
        office.store(&deny("user:bob", "dav:<.*>", "PUT", always())).await;
        resume.send(()).unwrap();
    });
    assert_eq!(answer.status, 403);
    office.expect(&office.bob, &[("GET ~/a", 404)]).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_dot_in_a_path_is_skipped_by_the_lookup_the_rules_and_the_log() {
    let office = Office::start().await;
    office.store(&deny("user:bob", "dav:/common-files/d/<.*>", "GET", always())).await;
    let steps = [
        ("MKCOL /dav/./common-files/d/.", 201),
        ("PUT ~/./d/%2E/a", 201),
        ("MOVE ~/d/./a /dav/./common-files/d/./b", 201),
        ("GET ~/d/b", 200),
        ("GET ~/./d/b?at=never", 400),
        ("GET ~/d/./../d/b", 400),
    ];
    office.expect(&office.admin, &steps).await;
    let listing = office.send(OFFICE, &office.admin, "PROPFIND /dav/./common-files/d", "").await;
    assert!(listing.text().contains(">/dav/common-files/d/b<"), "{}", listing.text());
    let as_bob = [
        ("PROPFIND ~/./d/b", 207),
        ("GET /dav/./common-files/d/b", 403),
        ("GET ~/%2e/d/b", 403),
        ("GET /remote.php/webdav/./common-files/d/b", 403),
    ];
    office.expect(&office.bob, &as_bob).await;
    let log = office.logs("+UserName:admin").await.to_string();
    assert!(log.contains("/dav/common-files/d/a") && !log.contains("/./"), "{log}");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_that_would_lock_its_author_out_is_refused() {
    let office = Office::start().await;
    let inside_only = deny("*", "oidc", "login", from_outside()).to_string();
    let answer = office.send(OUTSIDE, &office.admin, "PUT /a/policy", &inside_only).await;
    assert!(answer.text().contains("could not sign in from 192.0.2.7"), "{}", answer.text());
    let nobody = json!({"Uuid": "oidc-actions-policies", "ResourceGroup": "oidc"});
    for group in [
        nobody.clone(),
        deny("profile:admin", "rest:/policy", "PUT", always()),
        deny("profile:anon", "rest:/frontend/session", "POST", always()),
    ] {
        assert_eq!(office.attempt("PUT /a/policy", &group).await.status, 403, "{group}");
    }
    let mut exception = deny("user:admin", "oidc", "login", always());
    exception["Policies"][0]["effect"] = json!("allow");
    office.store(&exception).await;
    office.store(&nobody).await;
    office.expect(&office.bob, &[("GET /a/user/bob", 403)]).await;
    let steps = [("DELETE /a/policy/test", 403), ("DELETE /a/policy/oidc-actions-policies", 200)];
    office.expect(&office.admin, &steps).await;
    office.expect(&office.bob, &[("GET /a/user/bob", 200)]).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn administrators_cannot_take_a_role_that_locks_them_out() {
    let office = Office::start().await;
    let role = office.node.role(json!({"Label": "On leave"})).await;
    office.store(&deny(&format!("role:{role}"), "oidc", "login", always())).await;
    let roles = json!({"Roles": [{"Uuid": role}]});
    office.call("PUT /a/user/roles/bob", &roles).await;
    office.expect(&office.bob, &[("GET /a/user/bob", 403)]).await;
    assert_eq!(office.attempt("PUT /a/user/roles/admin", &roles).await.status, 403);
    assert_eq!(office.attempt("PUT /a/user/admin", &roles).await.status, 403);
    let automatic = json!({"Label": "On leave", "AutoApplies": ["admin"]});
    assert_eq!(office.attempt(&format!("PUT /a/role/{role}"), &automatic).await.status, 403);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_a_closing_date_administrators_can_only_sign_in_and_change_the_rules() {
    let office = Office::start().await;
    for (resource, action) in [("oidc", "login"), ("*", "*")] {
        office.store(&deny("*", resource, action, since_long_ago())).await;
        office.node.token().await;
        office.expect(&office.bob, &[("GET /a/user/bob", 403)]).await;
        let steps =
            [("GET /a/user/bob", 403), ("POST /a/policy", 200), ("DELETE /a/policy/test", 200)];
        office.expect(&office.admin, &steps).await;
        office.expect(&office.bob, &[("GET /a/user/bob", 200)]).await;
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_rule_applies_to_the_operator() {
    let office = Office::start().await;
    office.store(&deny("*", "*", "*", from_outside())).await;
    let proof = Authorized::operator(&office.node.metadata.system_stale()).unwrap();
    let context = RequestContext::new("reset".into(), OUTSIDE.parse().unwrap());
    office.node.app.service().delete_policy_group(proof, "test", &context).await.unwrap();
    assert_eq!(office.send(OUTSIDE, &office.admin, "POST /a/policy", "").await.status, 200);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reused_login_inherits_no_rule_and_a_stale_policy_update_is_refused() {
    let office = Office::start().await;
    let stored = office.store(&deny("user:bob", "dav:<.*>", "GET", always())).await;
    assert_eq!(stored["Policies"][0]["subjects"], json!(["user:bob"]));
    office.store(&stored).await;
    assert_eq!(office.attempt("PUT /a/policy", &stored).await.status, 409);
    office.expect(&office.bob, &[("PUT ~/a", 201), ("GET ~/a", 403), ("HEAD ~/a", 403)]).await;
    office.expect(&office.admin, &[("DELETE /a/user/bob", 200)]).await;
    office.expect(&office.node.person("bob").await, &[("GET ~/a", 200)]).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn malformed_rules_are_refused_and_change_nothing() {
    let office = Office::start().await;
    let before = office.call("POST /a/policy", &json!({})).await;
    let on = |key, kind, options| deny("*", "dav:<.*>", "GET", when(key, kind, options));
    for group in [
        deny("user:nobody", "dav:<.*>", "GET", always()),
        deny("profile:external", "dav:<.*>", "GET", always()),
        deny("*", "/dav/x", "GET", always()),
        deny("*", "public:/a-hash", "GET", always()),
        deny("*", "dav:<(>", "GET", always()),
        deny("*", "dav:<.*", "GET", always()),
        deny("*", "dav:<.*>", "read", always()),
        deny("*", "acl:common-files", "read", always()),
        deny("*", &format!("dav:/{}", "x".repeat(2_000)), "GET", always()),
        on("Weather", "StringEqual", json!({"equals": "fine"})),
        on("UserAgent", "CIDR", json!({"cidr": "10.0.0.0/8"})),
        on("UserAgent", "StringMatch", json!({"matches": "(a{1000}){1000}"})),
        on("RemoteAddress", "CIDR", json!({"cidr": "10.0.0.0/8", "nott": true})),
        on("ServerTime", "OfficeHours", json!({"matches": "Monday/09:00/25:00"})),
        on("ServerTime", "OfficeHours", json!({"matches": "Monday/09:00/17:00", "zone": "Mars"})),
        on("NodeMetaName", "StringMatch", json!({"matches": "x"})),
        json!({"Uuid": "a/b"}),
        json!({"Uuid": "test", "ResourceGroup": "other"}),
        json!({"Uuid": "test", "Rules": []}),
    ] {
        assert_eq!(office.attempt("PUT /a/policy", &group).await.status, 400, "{group}");
    }
    assert_eq!(office.call("POST /a/policy", &json!({})).await, before);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_dry_run_finds_the_requests_that_a_draft_would_change() {
    let office = Office::start().await;
    office.expect(&office.bob, &[("MKCOL ~/d", 201), ("PUT ~/d/a.exe", 201)]).await;
    assert_eq!(office.send(OUTSIDE, &office.bob, "PUT ~/b.exe", "").await.status, 201);
    let changed = async |draft: Value, effect: &str| {
        let run = office.call("POST /a/skep/policy/try", &json!({"PolicyGroup": draft})).await;
        assert_eq!((&run["Complete"], &run[effect]["Count"]), (&json!(true), &json!(1)), "{run}");
        column(&run[effect]["Examples"], "/RequestURI").remove(0)
    };
    let closed = deny("user:bob", "*", "*", from_outside());
    assert_eq!(changed(closed.clone(), "Refused").await, "/dav/common-files/b.exe");
    let programs = when("NodeMetaExtension", "StringEqual", json!({"equals": "exe"}));
    let in_folder = deny("*", &format!("acl:{}", office.uuid("d").await), "upload", programs);
    assert_eq!(changed(in_folder, "Refused").await, "/dav/common-files/d/a.exe");
    office.expect(&office.admin, &[("DELETE /a/policy/test", 404)]).await;
    office.store(&closed).await;
    assert_eq!(changed(json!({"Uuid": "test"}), "Allowed").await, "/dav/common-files/b.exe");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sign_in_rule_binds_the_external_users_of_its_subject() {
    let office = Office::start().await;
    let Office { node, bob, .. } = &office;
    let guest = node.external(bob, "guest").await;
    let other = node.external(&node.person("ana").await, "other").await;
    let role = node.role(json!({"Label": "On site"})).await;
    node.set_roles(bob, &[&role]).await;
    for subject in ["user:bob", &format!("role:{role}")] {
        office.store(&deny(subject, "oidc", "login", from_outside())).await;
        for (who, address, status) in
            [(&guest, OFFICE, 200), (&guest, OUTSIDE, 403), (&other, OUTSIDE, 200)]
        {
            let line = format!("GET /a/user/{}", who.login);
            assert_eq!(office.send(address, who, &line, "").await.status, status, "{subject}");
        }
    }
    office.node.stop().await;
}
