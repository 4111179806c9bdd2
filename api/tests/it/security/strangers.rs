//! Tests that untrusted clients can neither get around a check nor use up a node's resources.

use std::io::{Cursor, Write};
use std::net::SocketAddr;

use axum::body::Body;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::Request;
use serde_json::{Value, json};
use skep_api::app::AppOptions;
use skep_api::auth::token::form_proof;
use skep_api::limits;
use skep_ports::secret::Secret;
use zip::write::SimpleFileOptions;

use super::{Office, always, deny, when};
use crate::harness::Node;
use crate::search::{find, while_indexing};
use crate::shares::{TestShare, link_request};

async fn link(node: &Node, quota_bytes: &str) -> TestShare {
    node.mkdir("common-files/box").await;
    let mut request = link_request("common-files/box", &["Download", "Upload"]);
    request["ShareLink"]["QuotaBytes"] = quota_bytes.into();
    TestShare::of(&node.rest(&node.token().await, "PUT", "/a/share/link", &request).await)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_accounts_password_does_not_open_a_new_one_with_its_login() {
    let Office { node, bob, .. } = Office::start().await;
    node.call_as(&bob, "PUT", "/a/user/eve", json!({"Password": "chosen by bob"})).await;
    let info = json!({"type": "credentials", "login": "eve", "password": "chosen by bob"});
    let body = json!({"AuthInfo": info}).to_string();
    assert_eq!(node.visit("POST", "/a/frontend/session", &[], &body).await.status, 200);
    node.call_as(&bob, "DELETE", "/a/user/eve", Value::Null).await;
    node.person_with("eve", json!({"Password": "known only to eve"})).await;
    assert_eq!(node.visit("POST", "/a/frontend/session", &[], &body).await.status, 401);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_forwarded_bytes_do_not_give_a_client_the_proxys_address() {
    let trusted_proxies = vec!["10.0.0.0/8".parse().unwrap()];
    let node = Node::start_with(AppOptions { trusted_proxies, ..AppOptions::default() }).await;
    let outside = when("RemoteAddress", "CIDR", json!({"cidr": "192.0.2.0/24"}));
    let rule = deny("*", "web:<.*>", "GET", outside);
    node.call_as(&node.admin().await, "PUT", "/a/policy", rule).await;
    let request = Request::get("/login")
        .header("x-forwarded-for", b"\xff, 192.0.2.7".as_slice())
        .extension(SocketAddr::from(([10, 0, 0, 1], 1)));
    assert_eq!(node.send(request.body(Body::empty()).unwrap()).await.status, 403);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rule_that_closes_links_also_closes_their_sessions() {
    let office = Office::start().await;
    let link = link(&office.node, "0").await;
    office.store(&deny("profile:anon", "public:<.*>", "GET", always())).await;
    let site = [("x-pydio-minisite", link.card["LinkHash"].as_str().unwrap())];
    assert_eq!(office.node.visit("POST", "/a/frontend/session", &site, "{}").await.status, 403);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_without_a_length_is_cut_off_at_the_quota() {
    let node = Node::start().await;
    let path = format!("{}/dav/endless", link(&node, "100").await.url);
    let pieces = stream::iter([Ok(Bytes::from(vec![0; 17 << 20])), Err("it was read too far")]);
    let answer = node.send(Request::put(path).body(Body::from_stream(pieces)).unwrap()).await;
    assert_eq!(answer.status, 507, "{}", answer.text());
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn archives_that_nobody_reads_hold_little_memory() {
    let node = Node::start().await;
    let path = format!("{}/download", link(&node, "0").await.url);
    node.write("common-files/box/large", &"x".repeat(1 << 20)).await;
    let start = async || node.open(Request::get(&path).body(Body::empty()).unwrap()).await;
    let pieces = start().await.into_body().into_data_stream();
    let sizes: Vec<usize> = pieces.map(|piece| piece.unwrap().len()).collect().await;
    assert!(sizes.iter().all(|size| *size <= 128 << 10) && sizes.iter().sum::<usize>() > 1 << 20);
    let mut unread = Vec::new();
    for _ in 0..limits::COLLECTED_BYTES_PER_NODE / limits::COLLECTED_BYTES_FREE {
        unread.push(start().await);
    }
    assert!(unread.into_iter().any(|answer| answer.headers().contains_key("retry-after")));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn long_paths_and_long_lists_are_refused_before_they_are_processed() {
    let node = Node::start().await;
    let token = node.token().await;
    for below in ["/a".repeat(300), format!("/{}", "a".repeat(250)).repeat(20)] {
        let answer = node.dav("GET", &format!("/dav/common-files{below}"), &[], "").await;
        assert!(answer.text().contains("a path has at most"), "{}", answer.status);
    }
    for (depth, count) in [(250, 3_000), (1, limits::BATCH_STEPS + 1)] {
        let step = json!({"Type": "DELETE", "Path": format!("missing{}", "/a".repeat(depth))});
        let batch = json!({"Operations": vec![step; count]});
        assert_eq!(node.rest(&token, "POST", "/a/tree/batch", &batch).await.status, 413);
    }
    // The workspace is missing, so only a refusal before any proposal can be a 413.
    let deep = |top: usize| format!("missing/{top}{}", "/a".repeat(200));
    let count = limits::BATCH_PARENTS / 200 + 1;
    let create = |top| json!({"Type": "CREATE_FOLDER", "Path": deep(top), "Recursive": true});
    let again = [create(0), json!({"Type": "DELETE", "Path": "missing/0"})];
    let nodes = (0..count).map(|top| json!({"Path": deep(top), "Type": "COLLECTION"}));
    for (path, body, status) in [
        ("/a/tree/batch", json!({"Operations": (0..count).map(create).collect::<Value>()}), 413),
        ("/a/tree/batch", json!({"Operations": vec![again; count].concat()}), 413),
        ("/a/tree/batch", json!({"Operations": vec![create(0); count]}), 404),
        ("/a/tree/create", json!({"Nodes": nodes.collect::<Value>(), "Recursive": true}), 413),
    ] {
        assert_eq!(node.rest(&token, "POST", path, &body).await.status, status, "{path}");
    }
    let parameters = json!({"nodes": vec!["missing"; 2_000], "target": "missing"});
    let job = json!({"JsonParameters": parameters.to_string()});
    assert_eq!(node.rest(&token, "PUT", "/a/jobs/user/copy", &job).await.status, 400);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn long_paths_shorten_the_pages_of_the_feed_without_a_gap() {
    let node = Node::start().await;
    let (admin, feed) = (node.admin().await, "/a/changes?workspace=common-files");
    let deep = format!("common-files{}", format!("/{}", "a".repeat(250)).repeat(15));
    let step = |name: usize| {
        let path = format!("{deep}/{name}");
        json!({"Type": "CREATE_FOLDER", "Path": path, "Recursive": true})
    };
    node.call_as(&admin, "POST", "/a/tree/batch", json!({"Operations": [step(0)]})).await;
    let mut page = node.call_as(&admin, "GET", feed, Value::Null).await;
    let steps: Vec<Value> = (1..=40).map(step).collect();
    node.call_as(&admin, "POST", "/a/tree/batch", json!({"Operations": steps})).await;
    let mut changes = 0;
    for more in [true, false] {
        let url = format!("{feed}&position={}", page["Position"].as_str().unwrap());
        page = node.call_as(&admin, "GET", &url, Value::Null).await;
        assert_eq!(page["More"], more);
        changes += page["Changes"].as_array().unwrap().len();
    }
    assert_eq!(changes, 40);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_document_whose_members_overlap_is_not_unpacked() {
    let (node, folder) = (Node::start().await, tempfile::TempDir::new().unwrap());
    for copies in [0, 20] {
        let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
        let stored =
            SimpleFileOptions::default().compression_method(zip::CompressionMethod::Stored);
        zip.start_file("content.xml", stored).unwrap();
        zip.write_all(&b"<p>honey".repeat(1_000)).unwrap();
        for number in 0..copies {
            zip.shallow_copy_file("content.xml", &format!("content.xml{number}")).unwrap();
        }
        let bytes = zip.finish().unwrap().into_inner();
        node.dav("PUT", &format!("/dav/common-files/{copies}.odt"), &[], bytes).await;
    }
    while_indexing(&node, &folder.path().join("index"), async {
        let found = find(&node, &node.token().await, json!({"FreeString": "honey"})).await;
        assert_eq!(found, ["common-files/0.odt"]);
    })
    .await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn users_cannot_have_large_json_trees_built() {
    let Office { node, bob, .. } = Office::start().await;
    let large = json!({"Padding": "x".repeat(limits::JSON_TREE_BYTES)});
    for (method, path) in [("PUT", "/a/share/link"), ("POST", "/a/skep/rights")] {
        assert_eq!(node.status_as(&bob, method, path, large.clone()).await, 413, "{path}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_if_header_below_many_locks_does_not_stall_the_datasource() {
    let node = Node::start().await;
    let shared = "<lockinfo xmlns=\"DAV:\"><lockscope><shared/></lockscope>\
                  <locktype><write/></locktype></lockinfo>";
    let folders = [1, 2, 3, 4].map(|depth| format!("/dav/common-files{}", "/a".repeat(depth)));
    for folder in &folders {
        assert_eq!(node.dav("MKCOL", folder, &[], "").await.status, 201);
    }
    for folder in folders.iter().cycle().take(256) {
        assert_eq!(node.dav("LOCK", folder, &[], shared).await.status, 200);
    }
    let token = "<opaquelocktoken:07070707-0707-0707-0707-070707070707>";
    let lists = format!("({}{token})", format!("Not{token}").repeat(63)).repeat(64);
    assert_eq!(node.dav("HEAD", &folders[3], &[("if", lists.as_str())], "").await.status, 412);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_promotion_ends_the_password_that_the_creator_chose() {
    let Office { node, admin, bob } = Office::start().await;
    node.call_as(&bob, "PUT", "/a/user/eve", json!({"Password": "chosen by bob"})).await;
    node.call_as(&admin, "PUT", "/a/user/eve", json!({"Attributes": {"profile": "admin"}})).await;
    let info = json!({"type": "credentials", "login": "eve", "password": "chosen by bob"});
    let body = json!({"AuthInfo": info}).to_string();
    assert_eq!(node.visit("POST", "/a/frontend/session", &[], &body).await.status, 401);
    node.stop().await;
}

/// Returns the token of a new session of a link.
async fn visitor_token(node: &Node, link: &TestShare) -> String {
    let site = [("x-pydio-minisite", link.card["LinkHash"].as_str().expect("a hash"))];
    let session = node.visit("POST", "/a/frontend/session", &site, "{}").await.json();
    session["JWT"].as_str().expect("a token").to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rule_against_uploads_through_links_also_holds_for_their_sessions() {
    let office = Office::start().await;
    let (node, link) = (&office.node, link(&office.node, "0").await);
    let token = visitor_token(node, &link).await;
    let form = format!(
        "--B\r\nContent-Disposition: form-data; name=\"proof\"\r\n\r\n{}\r\n--B\r\n\
         Content-Disposition: form-data; name=\"file\"; filename=\"a\"\r\n\r\ntext\r\n--B--\r\n",
        form_proof(&Secret::new(token.clone()))
    );
    let (cookie, path) = (format!("skep_session={token}"), format!("/web/upload/{}", link.slug));
    let headers = [("cookie", &*cookie), ("content-type", "multipart/form-data; boundary=B")];
    assert_eq!(node.visit("POST", &path, &headers, &form).await.status, 303);
    office.store(&deny("profile:anon", "public:<.*>", "POST", always())).await;
    let form = form.replace("\"a\"", "\"b\"");
    assert_eq!(node.visit("POST", &path, &headers, &form).await.status, 403);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_visitor_does_not_learn_the_author_of_a_version() {
    let node = Node::start().await;
    let link = link(&node, "0").await;
    node.write("common-files/box/a", "text").await;
    let body = json!({"NodePaths": [format!("{}/a", link.slug)], "Versions": true});
    let shown = node.rest(&visitor_token(&node, &link).await, "POST", "/a/tree/stats", &body).await;
    assert_eq!(shown.json()["Nodes"][0]["MetaStore"]["versionDescription"], "\"version 1\"");
    node.stop().await;
}
