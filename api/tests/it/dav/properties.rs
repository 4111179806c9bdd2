//! Tests stored, live and missing WebDAV properties.

use axum::body::Body;
use serde_json::{Value, json};

use crate::harness::{Node, TestResponse};

const FILE: &str = "/dav/common-files/photo.jpg";

/// Builds a PROPPATCH body from names in the namespace `urn:x` and their values. An empty value
/// removes the property.
fn update(properties: &[(&str, &str)]) -> String {
    let instruction = |(name, text): &(&str, &str)| match *text {
        "" => format!("<D:remove><D:prop><x:{name}/></D:prop></D:remove>"),
        text => format!("<D:set><D:prop><x:{name}>{text}</x:{name}></D:prop></D:set>"),
    };
    let instructions: String = properties.iter().map(instruction).collect();
    format!(
        "<D:propertyupdate xmlns:D=\"DAV:\" xmlns:x=\"urn:x\">{instructions}</D:propertyupdate>"
    )
}

async fn patch(node: &Node, path: &str, properties: &[(&str, &str)]) -> TestResponse {
    node.dav("PROPPATCH", path, &[], update(properties)).await
}

/// Requests properties in the namespace `urn:x`. Returns the XML of the found and of the missing
/// ones.
async fn ask(node: &Node, path: &str, names: &[&str]) -> (String, String) {
    let names: String = names.iter().map(|name| format!("<{name} xmlns=\"urn:x\"/>")).collect();
    let question = format!("<D:propfind xmlns:D=\"DAV:\"><D:prop>{names}</D:prop></D:propfind>");
    let answer = node.dav("PROPFIND", path, &[("depth", "0")], question).await;
    assert_eq!(answer.status, 207, "{}", answer.text());
    let text = answer.text();
    match text.split_once("200 OK") {
        Some((found, missing)) => (found.to_owned(), missing.to_owned()),
        None => (String::new(), text),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn properties_of_clients_stay_with_their_entry() {
    let node = Node::start().await;
    let worker = node.start_worker();
    assert_eq!(node.dav("PUT", FILE, &[], "photo").await.status, 201);
    assert_eq!(node.dav("MKCOL", "/dav/common-files/dir", &[], Body::empty()).await.status, 201);
    let set = patch(&node, FILE, &[("a", "one &amp; two"), ("b", "<y/>"), ("a", "three")]).await;
    assert!(set.status == 207 && set.text().contains("200 OK"), "{}", set.text());
    assert_eq!(patch(&node, "/dav/common-files/dir", &[("a", "of a folder")]).await.status, 207);
    let (found, missing) = ask(&node, FILE, &["a", "b", "c"]).await;
    assert!(
        found.contains(">three</x:a>") && found.contains("<y/></x:b>") && !found.contains("two"),
        "{found}"
    );
    assert!(
        missing.contains("<c xmlns=\"urn:x\"/>") && missing.contains("404 Not Found"),
        "{missing}"
    );

    let to = |path: &'static str| [("destination", path)];
    assert_eq!(
        node.dav("COPY", FILE, &to("/dav/common-files/dir/copy.jpg"), Body::empty()).await.status,
        201
    );
    assert_eq!(
        node.dav("MOVE", FILE, &to("/dav/common-files/moved.jpg"), Body::empty()).await.status,
        201
    );
    assert_eq!(
        node.dav("COPY", "/dav/common-files/dir", &to("/dav/common-files/other"), Body::empty())
            .await
            .status,
        201
    );
    // A copy to another datasource runs as a job, which must keep the properties too.
    assert_eq!(
        node.dav("COPY", "/dav/common-files/dir", &to("/dav/personal-files/mine"), Body::empty())
            .await
            .status,
        201
    );
    for path in
        ["moved.jpg", "dir/copy.jpg", "other/copy.jpg"].map(|path| format!("common-files/{path}"))
    {
        assert!(
            ask(&node, &format!("/dav/{path}"), &["a"]).await.0.contains(">three</x:a>"),
            "{path}"
        );
    }
    assert!(
        ask(&node, "/dav/personal-files/mine/copy.jpg", &["a"]).await.0.contains(">three</x:a>")
    );
    assert!(ask(&node, "/dav/common-files/other", &["a"]).await.0.contains("of a folder"));
    assert_eq!(node.dav("PUT", FILE, &[], "another").await.status, 201);
    assert_eq!(
        ask(&node, FILE, &["a"]).await.0,
        "",
        "a new file does not inherit properties from an earlier file of the same name"
    );

    let listed = node
        .dav("PROPFIND", "/dav/common-files/dir", &[("depth", "1")], Body::empty())
        .await
        .text();
    assert!(listed.contains("of a folder") && listed.contains(">three</x:a>"), "{listed}");
    assert_eq!(
        patch(&node, "/dav/common-files/moved.jpg", &[("a", ""), ("never", "")]).await.status,
        207
    );
    assert_eq!(ask(&node, "/dav/common-files/moved.jpg", &["a"]).await.0, "");
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_changes_all_properties_or_none() {
    let node = Node::start().await;
    assert_eq!(patch(&node, FILE, &[("a", "1")]).await.status, 404);
    let put = node.dav("PUT", FILE, &[], "photo").await;
    assert_eq!(patch(&node, FILE, &[("a", "1")]).await.status, 207);
    let protected = "<propertyupdate xmlns=\"DAV:\"><set><prop><a xmlns=\"urn:x\">2</a>\
        <getetag>mine</getetag></prop></set></propertyupdate>";
    let refused = node.dav("PROPPATCH", FILE, &[], protected).await.text();
    assert!(
        refused.contains("403 Forbidden")
            && refused.contains("424 Failed Dependency")
            && !refused.contains("200 OK"),
        "{refused}"
    );
    let large = "x".repeat(9_000);
    assert_eq!(patch(&node, FILE, &[("a", "2"), ("b", &large)]).await.status, 507);
    assert_eq!(patch(&node, FILE, &[("a", "2"), (&"b".repeat(250), "1")]).await.status, 507);
    let many: String = (0..130).map(|number| format!("<x:p{number}>1</x:p{number}>")).collect();
    let too_many = update(&[("a", "2")]).replace("</x:a>", &format!("</x:a>{many}"));
    assert_eq!(node.dav("PROPPATCH", FILE, &[], too_many).await.status, 507);
    let stale =
        node.dav("PROPPATCH", FILE, &[("if-match", "\"other\"")], update(&[("a", "2")])).await;
    assert_eq!(stale.status, 412, "{}", stale.text());
    assert_eq!(
        node.dav("PROPPATCH", FILE, &[("if", "([\"other\"])")], update(&[("a", "2")])).await.status,
        412
    );
    let (found, missing) = ask(&node, FILE, &["a", "b", "p0"]).await;
    assert!(
        found.contains(">1</x:a>") && missing.contains("<p0") && missing.contains("<b "),
        "{found} {missing}"
    );
    let good = format!("([{}])", put.header("etag"));
    assert_eq!(
        node.dav("PROPPATCH", FILE, &[("if", &good)], update(&[("a", "2")])).await.status,
        207
    );
    assert_eq!(
        patch(&node, "/dav/common-files", &[("a", "1")]).await.status,
        403,
        "a workspace root cannot be patched"
    );
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn properties_are_hidden_from_the_rest_api() {
    let node = Node::start().await;
    let token = node.token().await;
    assert_eq!(node.dav("PUT", FILE, &[], "photo").await.status, 201);
    let started =
        node.rest(&token, "GET", "/a/changes?workspace=common-files", &Value::Null).await.json();
    let changes = format!(
        "/a/changes?workspace=common-files&position={}",
        started["Position"].as_str().expect("a position")
    );
    assert_eq!(patch(&node, FILE, &[("a", "hidden")]).await.status, 207);
    for (method, path, body) in [
        ("GET", "/a/tree/stat/common-files/photo.jpg", &Value::Null),
        (
            "POST",
            "/a/tree/stats",
            &json!({"NodePaths": ["common-files/*"], "AllMetaProviders": true}),
        ),
        ("POST", "/a/meta/get/common-files/photo.jpg", &json!({"Namespace": ["dav:{urn:x}a"]})),
        ("GET", changes.as_str(), &Value::Null),
    ] {
        let answer = node.rest(&token, method, path, body).await;
        assert!(
            !answer.text().contains("hidden") && !answer.text().contains("dav:{"),
            "{path}: {}",
            answer.text()
        );
    }
    let note = json!({"Metadatas": [{"Namespace": "dav:{urn:x}a", "JsonMeta": "\"mine\""}]});
    assert_eq!(
        node.rest(&token, "POST", "/a/meta/set/common-files/photo.jpg", &note)
            .await
            .status
            .as_u16()
            / 100,
        4
    );
    assert!(ask(&node, FILE, &["a"]).await.0.contains("hidden"));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_time_that_windows_sets_is_kept() {
    let node = Node::start().await;
    assert_eq!(node.dav("PUT", FILE, &[], "photo").await.status, 201);
    let time = "Wed, 01 Jan 2020 00:00:00 GMT";
    let names = ["Win32CreationTime", "Win32LastAccessTime", "Win32LastModifiedTime"];
    let times: String = names.iter().map(|name| format!("<Z:{name}>{time}</Z:{name}>")).collect();
    let set = format!(
        "<D:propertyupdate xmlns:D=\"DAV:\" xmlns:Z=\"urn:schemas-microsoft-com:\"><D:set>\
         <D:prop>{times}<Z:Win32FileAttributes>00000020</Z:Win32FileAttributes></D:prop></D:set>\
         </D:propertyupdate>"
    );
    let answer = node.dav("PROPPATCH", FILE, &[], set).await.text();
    assert!(answer.contains("200 OK") && !answer.contains("HTTP/1.1 4"), "{answer}");
    assert_eq!(node.dav("HEAD", FILE, &[], Body::empty()).await.header("last-modified"), time);
    let all = names
        .iter()
        .map(|name| format!("<{name} xmlns=\"urn:schemas-microsoft-com:\"/>"))
        .collect::<String>();
    let question = format!("<D:propfind xmlns:D=\"DAV:\"><D:prop>{all}</D:prop></D:propfind>");
    let found = node.dav("PROPFIND", FILE, &[("depth", "0")], question).await.text();
    assert_eq!(found.matches(time).count(), names.len(), "{found}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn propfind_with_many_namespaces_is_rejected_quickly() {
    let node = Node::start().await;
    let namespaces: String = (0..1_900).map(|number| format!(" xmlns:n{number}=\"u\"")).collect();
    let question = format!(
        "<D:propfind xmlns:D=\"DAV:\"{namespaces}><D:prop>{}</D:prop></D:propfind>",
        "<D:a/>".repeat(200)
    );
    let answer = node.dav("PROPFIND", "/dav/common-files", &[("depth", "0")], question).await;
    assert_eq!(answer.status, 400, "{}", answer.text());
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn server_root_lists_the_dav_folder() {
    let node = Node::start().await;
    for path in ["/", "/dav", "/dav/"] {
        let options = node.dav("OPTIONS", path, &[], Body::empty()).await;
        assert_eq!(
            (options.status.as_u16(), options.header("dav"), options.header("ms-author-via")),
            (200, "1, 2, 3", "DAV"),
            "{path}"
        );
        let itself = node.dav("PROPFIND", path, &[("depth", "0")], Body::empty()).await;
        assert!(
            itself.status == 207 && itself.text().contains("<D:collection/>"),
            "{path}: {}",
            itself.text()
        );
    }
    let root = node.dav("PROPFIND", "/", &[("depth", "1")], Body::empty()).await.text();
    assert!(
        root.contains("<D:href>/</D:href>") && root.contains("<D:href>/dav/</D:href>"),
        "{root}"
    );
    let anonymous = http::Request::builder()
        .method("PROPFIND")
        .uri("/")
        .body(Body::empty())
        .expect("a request");
    assert_eq!(node.send(anonymous).await.status, 401);
    assert_eq!(node.dav("PUT", "/", &[], "x").await.status, 405);
    let page = node.dav("GET", "/", &[], Body::empty()).await;
    assert!(
        page.status == 200 && page.header("content-type").starts_with("text/html"),
        "a browser gets the web page"
    );
    assert_eq!(
        node.dav("MKCOL", "/dav/common-files/x", &[], "<mkcol xmlns=\"DAV:\"/>").await.status,
        415
    );
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deep_path_is_not_repeated_for_hundreds_of_properties() {
    let node = Node::start().await;
    let path = format!("common-files{}", "/a".repeat(250));
    let folder = serde_json::json!({"Path": path, "Type": "COLLECTION"});
    let create = serde_json::json!({"Nodes": [folder], "Recursive": true});
    assert_eq!(node.rest(&node.token().await, "POST", "/a/tree/create", &create).await.status, 200);
    for (count, status) in [(500, 413), (10, 207)] {
        let body = format!(
            "<propertyupdate xmlns='DAV:'><remove><prop>{}</prop></remove></propertyupdate>",
            "<a xmlns='x'/>".repeat(count)
        );
        assert_eq!(node.dav("PROPPATCH", &format!("/dav/{path}"), &[], body).await.status, status);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_idempotency_key_cannot_be_reused_for_other_properties() {
    let node = Node::start().await;
    assert_eq!(node.dav("PUT", FILE, &[], "x").await.status, 201);
    for (value, status) in [("one", 207), ("one", 207), ("two", 422)] {
        let (key, body) = ([("idempotency-key", "the-same-key")], update(&[("colour", value)]));
        assert_eq!(node.dav("PROPPATCH", FILE, &key, body).await.status, status, "{value}");
    }
    node.stop().await;
}
