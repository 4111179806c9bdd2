//! Tests that `GET /a/skep/files` is no way around what binds the other downloads.

use serde_json::json;

use super::{OFFICE, Office, always, deny, when};
use crate::harness::shortcuts::now;
use crate::people_fixtures::{Person, column, text_of};
use crate::shares::{TestShare, link_request};

const GET: &str = "GET /a/skep/files/common-files/d/a.html";
const HEAD: &str = "HEAD /a/skep/files/common-files/d/a.html";

async fn with_file() -> Office {
    let office = Office::start().await;
    office.expect(&office.admin, &[("MKCOL ~/d", 201), ("PUT ~/d/a.html", 201)]).await;
    office
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_answers_are_those_of_webdav() {
    let office = with_file().await;
    let node = &office.node;
    let versions = format!("POST /n/node/{}/versions", office.uuid("d/a.html").await);
    let first = text_of(&office.call(&versions, &json!({})).await["Versions"][0]["VersionId"]);
    let before = now();
    let stored = node.dav("PUT", "/dav/common-files/d/a.html", &[], "newer").await;
    let plain = ("accept", "*/*");
    for (method, query, header, status, text) in [
        ("GET", String::new(), plain, 200, "newer"),
        ("HEAD", String::new(), plain, 200, ""),
        ("GET", format!("?versionId={first}"), plain, 200, "text"),
        ("GET", format!("?at={before}"), plain, 200, "text"),
        ("GET", String::new(), ("range", "bytes=1-2"), 206, "ew"),
        ("GET", String::new(), ("if-none-match", stored.header("etag")), 304, ""),
    ] {
        let path = format!("common-files/d/a.html{query}");
        let rest = node.dav(method, &format!("/a/skep/files/{path}"), &[header], "").await;
        let dav = node.dav(method, &format!("/dav/{path}"), &[header], "").await;
        assert_eq!((rest.status.as_u16(), rest.text().as_str()), (status, text), "{path}");
        let names = "etag cache-control content-type content-length content-range \
                     content-disposition content-security-policy x-content-type-options";
        for name in names.split(' ') {
            assert_eq!(rest.headers.get(name), dav.headers.get(name), "{status}: {name}");
        }
        assert!(rest.header("content-disposition").starts_with("attachment"));
    }
    for (below, code) in [
        ("d", "is-a-folder"),
        ("d/missing", "not-found"),
        ("d/a.html?at=never", "bad-request"),
        ("d/a.html?at=1&versionId=1", "bad-request"),
    ] {
        let answer = node.dav("GET", &format!("/a/skep/files/common-files/{below}"), &[], "").await;
        assert_eq!(answer.json()["Meta"]["code"], code, "{below}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn policies_apply_and_only_a_download_is_audited() {
    let office = with_file().await;
    let pages = when("NodeMetaExtension", "StringEqual", json!({"equals": "html"}));
    office.expect(&office.bob, &[(HEAD, 200)]).await;
    for (resource, action, condition, status) in [
        ("rest:/skep/files<.*>", "GET", always(), 403),
        ("rest:/skep/content", "GET", always(), 403),
        ("rest:/skep/content", "POST", always(), 403),
        ("acl", "download", pages.clone(), 403),
        ("acl", "read", pages, 404),
    ] {
        office.store(&deny("user:bob", resource, action, condition)).await;
        office.expect(&office.bob, &[(GET, status), (HEAD, status)]).await;
    }
    office.expect(&office.admin, &[(GET, 200)]).await;
    assert_eq!(column(&office.logs("+MsgId:21").await, "/UserName"), ["admin"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_posted_selection_is_judged_like_a_signed_path() {
    let office = with_file().await;
    let wanted = json!({"Path": "common-files/d", "Selection": true});
    let signed = office.node.call_as(&office.bob, "POST", "/a/skep/content", wanted).await;
    let line = format!("POST {}", text_of(&signed["Url"]));
    let form = format!("ticket={}&names=a.html", text_of(&signed["Ticket"]));
    let pages = when("NodeMetaExtension", "StringEqual", json!({"equals": "html"}));
    for (resource, action, condition, status) in [
        ("rest:/skep/archive", "GET", always(), 200),
        ("rest:/skep/content", "GET", always(), 403),
        ("acl", "download", pages.clone(), 403),
        ("acl", "read", pages, 404),
    ] {
        office.store(&deny("user:bob", resource, action, condition)).await;
        let answer = office.send(OFFICE, &office.admin, &line, &form).await;
        assert_eq!(answer.status, status, "{resource} {action}");
    }
    assert_eq!(column(&office.logs("+MsgId:21").await, "/UserName"), ["bob"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_visitor_needs_a_rule_and_stays_within_the_limits_of_the_link() {
    let office = with_file().await;
    let node = &office.node;
    office.expect(&office.admin, &[("PUT ~/d/b.html", 201)]).await;
    let mut allowing = deny("profile:anon", "rest:/skep/<.+>", "*", always());
    allowing["Policies"][0]["effect"] = "allow".into();
    for (is_allowed, permission, statuses) in [
        (false, "Download", [403, 403]),
        (true, "Preview", [403, 403]),
        (true, "Download", [200, 404]),
    ] {
        if is_allowed {
            office.store(&allowing).await;
        }
        let mut wanted = link_request("common-files/d", &[permission]);
        wanted["ShareLink"]["MaxDownloads"] = u8::from(permission == "Download").into();
        let link = TestShare::of(&office.attempt("PUT /a/share/link", &wanted).await);
        let site = [("x-pydio-minisite", link.card["LinkHash"].as_str().expect("a hash"))];
        let session = node.visit("POST", "/a/frontend/session", &site, "{}").await.json();
        let token = text_of(&session["JWT"]);
        let visitor = Person { id: String::new(), login: permission.to_owned(), token };
        for (name, status) in ["a.html", "b.html"].into_iter().zip(statuses) {
            let line = format!("GET /a/skep/files/{}/{name}", link.slug);
            office.expect(&visitor, &[(&line, status)]).await;
        }
    }
    office.node.stop().await;
}
