//! Tests the requests that everyday programs send, although a strict server could refuse them.

use skep_api::app::AppOptions;

use crate::harness::Node;

const FILE: &str = "/dav/common-files/d/f";
const FOLDER: &str = "/dav/common-files/d";

/// Returns one property of an entry as a user sees it. `name` may begin with `oc:`.
pub(crate) async fn property(node: &Node, token: &str, url: &str, name: &str) -> String {
    let asked = format!(
        "<propfind xmlns='DAV:' xmlns:oc='http://owncloud.org/ns'>\
         <prop><{name}/></prop></propfind>"
    );
    let bearer = format!("Bearer {token}");
    let answer = node.visit("PROPFIND", url, &[("authorization", &bearer)], &asked).await.text();
    let document = roxmltree::Document::parse(&answer).expect("the answer is XML");
    let found = document.descendants().find(|it| it.tag_name().name() == "prop").expect(&answer);
    found.descendants().filter(|it| it.is_text()).filter_map(|it| it.text()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_with_one_meaning_is_served() {
    let public_url = Some("https://files.example:8443".to_owned());
    let node = Node::start_with(AppOptions { public_url, ..AppOptions::default() }).await;
    for (method, url, header, status) in [
        ("MKCOL", FOLDER, ("if-none-match", "Ignore-1"), 201),
        ("PUT", "//dav//common-files/d//f", ("if-none-match", "Ignore-2"), 201),
        ("PUT", FILE, ("if-match", "other"), 412),
        ("PUT", FILE, ("if", "(Not [other])"), 204),
        ("PROPFIND", FILE, ("depth", "infinity"), 207),
        ("PROPFIND", FOLDER, ("accept", "*/*"), 207),
        ("PROPFIND", FOLDER, ("depth", "1,noroot"), 207),
        ("PROPFIND", "/dav/common-files/a%00", ("depth", "0"), 404),
        ("HEAD", FOLDER, ("accept", "*/*"), 200),
        ("GET", "/dav/", ("accept", "*/*"), 200),
        ("COPY", FILE, ("destination", "https://HERE:443/dav/common-files/ü b"), 201),
        ("COPY", FILE, ("destination", "https://files.example:8443/dav/common-files//c"), 201),
        ("DELETE", "/dav/common-files/%C3%BC%20b", ("depth", "0"), 204),
        ("DELETE", FOLDER, ("depth", "0"), 400),
    ] {
        let answer = node.dav(method, url, &[header], "").await;
        assert_eq!(answer.status, status, "{method} {url} {header:?}: {}", answer.text());
    }
    let index = node.dav("GET", "/dav/common-files", &[], "").await.text();
    assert!(index.contains("\"/dav/common-files/d/\"") && !index.contains("recycle"), "{index}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_set_the_modification_time_but_not_the_creation_time() {
    let node = Node::start().await;
    let token = node.token().await;
    let get = async |url: &str, name: &str| property(&node, &token, url, name).await;
    node.dav("MKCOL", FOLDER, &[("x-oc-mtime", "1500000000.5")], "").await;
    assert_eq!(get(FOLDER, "lastmodified").await, "1500000000");
    node.dav("PUT", FILE, &[], "first").await;
    let created = get(FILE, "creationdate").await;
    node.skip_seconds(5).await;
    for early in ["0", "-86400"] {
        assert_eq!(node.dav("PUT", FILE, &[("x-oc-mtime", early)], "x").await.status, 204);
        assert_eq!(get(FILE, "getlastmodified").await, "Thu, 01 Jan 1970 00:00:00 GMT");
    }
    let patch = "<propertyupdate xmlns='DAV:'><set><prop><lastmodified>86400</lastmodified>\
                 </prop></set></propertyupdate>";
    node.dav("PROPPATCH", FILE, &[], patch).await;
    assert_eq!(get(FILE, "getlastmodified").await, "Fri, 02 Jan 1970 00:00:00 GMT");
    // WinSCP sets this name, and writes the day with one digit.
    let patch = patch.replace("lastmodified", "getlastmodified");
    node.dav("PROPPATCH", FILE, &[], patch.replace("86400", "Tue, 4 Jul 2017 02:40:00 GMT")).await;
    assert_eq!(get(FILE, "getlastmodified").await, "Tue, 04 Jul 2017 02:40:00 GMT");
    let listed = node.dav("PROPFIND", FOLDER, &[("depth", "1,noroot")], "").await.text();
    assert!(listed.contains(&format!("creationdate>{created}<")), "{listed}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn folders_that_changed_together_have_different_etags() {
    let node = Node::start().await;
    node.dav("PUT", "/a/skep/files/common-files/d/e/f", &[], "").await;
    let etag = property(&node, &node.token().await, FOLDER, "getetag").await;
    for (url, status) in [("/dav/common-files/d/e", 412), (FOLDER, 204)] {
        assert_eq!(node.dav("DELETE", url, &[("if-match", &etag)], "").await.status, status);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_listed_origins_read_answers_and_never_with_cookies() {
    let listed = "https://app.example";
    let cors_origins = vec![listed.to_owned()];
    let node = Node::start_with(AppOptions { cors_origins, ..AppOptions::default() }).await;
    for (origin, url, allowed) in
        [(listed, FILE, listed), (listed, "/login", ""), ("null", FILE, "")]
    {
        for method in ["OPTIONS", "GET"] {
            let headers = [("origin", origin), ("access-control-request-method", "MOVE")];
            let answer = node.visit(method, url, &headers, "").await;
            assert_eq!(answer.header("access-control-allow-origin"), allowed, "{method} {url}");
            assert_eq!(answer.header("access-control-allow-credentials"), "");
        }
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_xml_body_may_be_in_utf_16() {
    let node = Node::start().await;
    let xml = "\u{feff}<?xml version='1.0' encoding='UTF-16'?>\
               <propfind xmlns='DAV:'><prop><größe xmlns='urn:x'/></prop></propfind>";
    for bytes_of in [u16::to_le_bytes, u16::to_be_bytes] {
        let body: Vec<u8> = xml.encode_utf16().flat_map(bytes_of).collect();
        let answer = node.dav("PROPFIND", "/dav/common-files", &[], body).await;
        assert!(answer.status == 207 && answer.text().contains("größe"), "{}", answer.text());
    }
    node.stop().await;
}
