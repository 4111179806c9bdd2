//! Tests the change feed: pages, streams, and valid and invalid positions.

use std::time::Duration;

use axum::body::{Body, BodyDataStream};
use futures_util::StreamExt;
use serde_json::{Value, json};
use skep_api::server::{Drained, ServerOptions, serve};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use crate::harness::{By, Node, TestResponse};

const LIMIT: Duration = Duration::from_secs(30);

async fn changes(node: &Node, token: &str, more: &str) -> TestResponse {
    node.rest(token, "GET", &format!("/a/changes?workspace=common-files{more}"), &Value::Null).await
}

async fn position(node: &Node, token: &str) -> String {
    let reported = changes(node, token, "").await;
    assert_eq!(
        (reported.status.as_u16(), reported.json().get("Changes")),
        (200, None),
        "{}",
        reported.text()
    );
    reported.json()["Position"].as_str().expect("a position").to_owned()
}

/// Returns the type, source path and target path of each change.
fn kinds(answer: &Value) -> Vec<(String, String, String)> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let changes = answer["Changes"].as_array().expect("changes");
    changes
        .iter()
        .map(|change| {
            (
                text(&change["Type"]),
                text(&change["Source"]["Path"]),
                text(&change["Target"]["Path"]),
            )
        })
        .collect()
}

async fn change_some(node: &Node) {
    for (method, path, headers, body) in [
        ("MKCOL", "/dav/common-files/d", vec![], ""),
        ("PUT", "/dav/common-files/d/f", vec![], "one"),
        ("PUT", "/dav/common-files/d/f", vec![], "two!"),
        ("MOVE", "/dav/common-files/d/f", vec![("destination", "/dav/common-files/g")], ""),
    ] {
        let done = node.dav(method, path, &headers, body).await;
        assert!(done.status.is_success(), "{method} {path}: {}", done.text());
    }
    let token = node.token().await;
    let delete = json!({"Nodes": [{"Path": "common-files/g"}], "RemovePermanently": true});
    assert_eq!(
        node.rest(&token, "POST", "/a/tree/delete", &delete).await.status,
        200,
        "the file is deleted permanently"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changes_are_reported_once_and_in_order_for_any_page_size() {
    let node = Node::start().await;
    let token = node.token().await;
    let begin = position(&node, &token).await;
    change_some(&node).await;
    let reported = changes(&node, &token, &format!("&position={begin}")).await;
    let all = reported.json();
    let expected = [
        ("CREATE", "", "common-files/d"),
        ("CREATE", "", "common-files/d/f"),
        ("UPDATE_CONTENT", "", "common-files/d/f"),
        ("UPDATE_PATH", "common-files/d/f", "common-files/g"),
        ("DELETE", "common-files/g", ""),
    ];
    assert_eq!(
        kinds(&all),
        expected.map(|(kind, from, to)| (kind.to_owned(), from.to_owned(), to.to_owned())),
        "{all}"
    );
    assert_eq!(
        reported.text().matches("\"Uuid\"").count(),
        expected.len(),
        "one id for each change: {all}"
    );
    let file = &all["Changes"][2];
    assert_eq!(
        (&file["Target"]["Size"], &file["Target"]["Type"]),
        (&json!("4"), &json!("LEAF")),
        "{file}"
    );
    assert_eq!(file["Metadata"]["skep:login"], "admin");

    let (mut at, mut joined, mut pages) = (begin.clone(), Vec::new(), 0);
    loop {
        let page = changes(&node, &token, &format!("&position={at}&limit=2")).await.json();
        joined.extend(page["Changes"].as_array().expect("changes").clone());
        at = page["Position"].as_str().expect("a position").to_owned();
        pages += 1;
        if page["More"] == false {
            break;
        }
    }
    assert_eq!(
        (pages, &Value::from(joined)),
        (3, &all["Changes"]),
        "nothing is missing and nothing comes twice"
    );
    let end = changes(&node, &token, &format!("&position={at}")).await.json();
    assert_eq!(
        (end["Changes"].as_array().map(Vec::len), end["Position"].as_str()),
        (Some(0), Some(at.as_str()))
    );
    // A client can resume from the position of any change, not only from that of a page.
    let third = all["Changes"][2]["Position"].as_str().expect("a position");
    assert_eq!(kinds(&changes(&node, &token, &format!("&position={third}")).await.json()).len(), 2);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changes_carry_historical_paths_and_parent_ids() {
    let node = Node::start().await;
    let token = node.token().await;
    let begin = position(&node, &token).await;
    for folder in ["a", "b"] {
        node.mkdir(&format!("common-files/{folder}")).await;
    }
    node.write("common-files/a/file", "x").await;
    let above = node.stat(&token, "common-files/a").await["Uuid"].clone();
    for (from, to) in [("a", "spare"), ("b", "a"), ("spare", "b")] {
        let to = format!("/dav/common-files/{to}");
        let moved = node
            .dav(
                "MOVE",
                &format!("/dav/common-files/{from}"),
                &[("destination", &to)],
                Body::empty(),
            )
            .await;
        assert_eq!(moved.status, 201, "{}", moved.text());
    }
    let reported = changes(&node, &token, &format!("&position={begin}")).await.json();
    let file = &reported["Changes"][2]["Target"];
    assert_eq!(
        (&file["Path"], &file["ParentUuid"]),
        (&json!("common-files/a/file"), &above),
        "{reported}"
    );
    let (mut events, page) = (
        Events::open(&node, &token, &format!("&position={begin}"), None).await,
        &reported["Changes"],
    );
    events.next().await;
    for change in page.as_array().expect("changes") {
        assert_eq!(&events.next().await.2, change, "the stream matches the page");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_positions_are_rejected() {
    let node = Node::start().await;
    let token = node.token().await;
    let now = position(&node, &token).await;
    let (generation, rest) = now.split_once('.').expect("parts");
    let index: u64 = rest.split('.').next().and_then(|index| index.parse().ok()).expect("an index");
    for (bad, status) in [
        ("&position=x".to_owned(), 400),
        (format!("&position={generation}.{}.1", index + 1_000), 400),
        ("&position=99.1.1".to_owned(), 400),
        (format!("&position={now}&limit=1001"), 400),
        (format!("&position={now}&wait=61"), 400),
        (format!("&position={now}&wait=-1"), 400),
    ] {
        let refused = changes(&node, &token, &bad).await;
        assert_eq!(refused.status, status, "{bad}: {}", refused.text());
    }
    let gone = changes(&node, &token, "&position=0.5.1").await;
    assert_eq!(
        (gone.status.as_u16(), gone.json()["Meta"]["code"].as_str()),
        (410, Some("outside-retention")),
        "{}",
        gone.text()
    );
    let resume_at = gone.json()["Meta"]["position"].as_str().expect("a position").to_owned();
    assert_eq!(changes(&node, &token, &format!("&position={resume_at}")).await.status, 200);
    for (workspace, status) in [
        ("none", 404),
        ("", 400),
        ("common-files/d", 400),
        ("common-files@2020-01-01T00:00:00Z", 400),
    ] {
        let refused = node
            .rest(&token, "GET", &format!("/a/changes?workspace={workspace}"), &Value::Null)
            .await;
        assert_eq!(refused.status, status, "{workspace}: {}", refused.text());
    }
    assert_eq!(
        node.rest("none", "GET", "/a/changes?workspace=common-files", &Value::Null).await.status,
        401
    );
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn long_poll_returns_at_the_next_change() {
    let node = Node::start().await;
    let token = node.token().await;
    let begin = position(&node, &token).await;
    let asked = format!("&position={begin}&wait=1");
    let nothing = changes(&node, &token, &asked).await.json();
    assert_eq!(nothing["Changes"].as_array().map(Vec::len), Some(0), "nothing happened: {nothing}");
    let at = nothing["Position"].as_str().expect("a position").to_owned();
    let started = Instant::now();
    let asked = format!("&position={at}&wait=60");
    let (reported, made) = tokio::join!(
        changes(&node, &token, &asked),
        node.dav("PUT", "/dav/common-files/new", &[], "x")
    );
    assert!(made.status.is_success());
    assert_eq!(
        kinds(&reported.json()),
        [("CREATE".to_owned(), String::new(), "common-files/new".to_owned())]
    );
    assert!(started.elapsed() < LIMIT, "the poll returns before its timeout");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn note_changes_require_read_access() {
    let node = Node::start().await;
    let (token, bobs) = (node.token().await, node.session_of("bob").await);
    node.write("common-files/f", "x").await;
    let begin = position(&node, &token).await;
    let policy = json!({"Subject": "profile:admin", "Action": "OWNER", "Effect": "allow"});
    let secret = json!({"Namespace": "usermeta-secret", "Label": "Secret", "Policies": [policy]});
    let defined = json!({"Namespaces": [secret], "Operation": "PUT"});
    let defined = node.rest(&token, "PUT", "/a/user-meta/namespace", &defined).await;
    assert_eq!(defined.status, 200, "{}", defined.text());
    let entry = node.stat(&token, "common-files/f").await["Uuid"].clone();
    for (namespace, value) in [("usermeta-secret", "\"x\""), ("usermeta-tags", "\"blue\"")] {
        let note = json!({
            "MetaDatas": [{"NodeUuid": entry, "Namespace": namespace, "JsonValue": value}],
            "Operation": "PUT",
        });
        let noted = node.rest(&token, "PUT", "/a/user-meta/update", &note).await;
        assert_eq!(noted.status, 200, "{}", noted.text());
    }
    for (token, seen) in
        [(&token, vec!["usermeta-secret", "usermeta-tags"]), (&bobs, vec!["usermeta-tags"])]
    {
        let reported = changes(&node, token, &format!("&position={begin}")).await.json();
        let noted = reported["Changes"]
            .as_array()
            .expect("changes")
            .iter()
            .filter(|change| change["Type"] == "UPDATE_USER_META");
        let namespaces: Vec<&str> = noted
            .map(|change| change["Metadata"]["skep:namespace"].as_str().unwrap_or_default())
            .collect();
        assert_eq!(namespaces, seen, "{reported}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bookmark_changes_are_private_and_root_changes_are_reported() {
    let node = Node::start().await;
    let (token, bobs) = (node.token().await, node.session_of("bob").await);
    node.mkdir("common-files/d").await;
    let entry = node.stat(&token, "common-files/d").await["Uuid"].clone();
    node.workspace_of("team", entry.as_str().expect("an id")).await;
    let begin = position(&node, &token).await;
    let etag = node.stat(&token, "common-files/d").await["Etag"].clone();
    for operation in ["PUT", "DELETE"] {
        let mark = json!({
            "MetaDatas": [{"NodeUuid": entry, "Namespace": "bookmark", "JsonValue": "true"}],
            "Operation": operation,
        });
        let marked = node.rest(&bobs, "PUT", "/a/user-meta/update", &mark).await;
        assert_eq!(marked.status, 200, "{}", marked.text());
    }
    assert_eq!(
        node.stat(&token, "common-files/d").await["Etag"],
        etag,
        "a bookmark does not change the etag that other users see"
    );
    let noted = json!({"Metadatas": [{"Namespace": "usermeta-tags", "JsonMeta": "\"blue\""}]});
    assert_eq!(node.rest(&token, "POST", "/a/meta/set/common-files/d", &noted).await.status, 200);
    for (token, seen) in
        [(&token, vec!["usermeta-tags"]), (&bobs, vec!["bookmark", "bookmark", "usermeta-tags"])]
    {
        let reported = changes(&node, token, &format!("&position={begin}")).await.json();
        let all = reported["Changes"].as_array().expect("changes");
        let namespaces: Vec<&str> = all
            .iter()
            .map(|change| change["Metadata"]["skep:namespace"].as_str().unwrap_or_default())
            .collect();
        assert_eq!(namespaces, seen, "{reported}");
        assert!(all.iter().all(|change| change["Type"] == "UPDATE_USER_META"), "{reported}");
    }
    let reported = node
        .rest(&token, "GET", &format!("/a/changes?workspace=team&position={begin}"), &Value::Null)
        .await
        .json();
    assert_eq!(
        kinds(&reported),
        [("UPDATE_USER_META".to_owned(), String::new(), "team".to_owned())],
        "{reported}"
    );
    assert_eq!(reported["Changes"][0]["Target"]["Type"], "COLLECTION", "{reported}");
    node.stop().await;
}

/// A reader of server-sent events, which yields their name, id and data.
struct Events {
    body: BodyDataStream,
    read: String,
}

impl Events {
    async fn open(node: &Node, token: &str, query: &str, last: Option<&str>) -> Self {
        let uri = format!("/a/changes?workspace=common-files{query}");
        let request = By::Token(token).request("GET", &uri).header("accept", "text/event-stream");
        let response = request.header_if("last-event-id", last).open(node).await;
        assert_eq!(response.status(), 200, "{query}");
        assert_eq!(
            response.headers()["content-type"],
            "text/event-stream",
            "the response is an event stream"
        );
        Self { body: response.into_body().into_data_stream(), read: String::new() }
    }

    async fn next(&mut self) -> (String, String, Value) {
        loop {
            if let Some(end) = self.read.find("\n\n") {
                let rest = self.read.split_off(end + 2);
                let event = std::mem::replace(&mut self.read, rest);
                let field = |name: &str| {
                    let line =
                        event.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default();
                    line.trim_start_matches(": ").to_owned()
                };
                let data = serde_json::from_str(&field("data"))
                    .unwrap_or_else(|error| panic!("{error}: {event}"));
                return (field("event"), field("id"), data);
            }
            let piece = timeout(LIMIT, self.body.next())
                .await
                .expect("an event in time")
                .expect("the stream stays open")
                .expect("bytes");
            self.read += std::str::from_utf8(&piece).expect("events are UTF-8");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stream_resumes_from_last_event_id() {
    let node = Node::start().await;
    let token = node.token().await;
    let mut events = Events::open(&node, &token, "", None).await;
    let (kind, begin, _) = events.next().await;
    assert_eq!(kind, "position");
    change_some(&node).await;
    let mut reported = Vec::new();
    for _ in 0..3 {
        reported.push(events.next().await);
    }
    drop(events);
    let mut events = Events::open(&node, &token, "&position=x", Some(&reported[2].1)).await;
    assert_eq!(
        events.next().await.1,
        reported[2].1,
        "Last-Event-ID overrides the position in the URL"
    );
    for _ in 0..2 {
        reported.push(events.next().await);
    }
    let page = changes(&node, &token, &format!("&position={begin}")).await.json();
    let streamed: Vec<Value> = reported.iter().map(|(_, _, data)| data.clone()).collect();
    assert_eq!(Value::from(streamed), page["Changes"]);
    assert!(
        reported.iter().all(|(kind, id, data)| kind == "change" && data["Position"] == id.as_str()),
        "{reported:?}"
    );
    let mut events = Events::open(&node, &token, "&position=0.1.1", None).await;
    assert_eq!(events.next().await.0, "position");
    assert_eq!(events.next().await.0, "anew");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn open_streams_do_not_delay_shutdown() {
    let node = Node::start().await;
    let token = node.token().await;
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has ports");
    let address = listener.local_addr().expect("it is bound");
    let stop = CancellationToken::new();
    let options = ServerOptions { drain_wait: Duration::from_secs(60), ..ServerOptions::default() };
    let server = tokio::spawn(serve(options, listener, None, node.app.clone(), stop.clone()));
    let begin = position(&node, &token).await;
    let mut clients = Vec::new();
    for (query, accept, sign) in [
        ("", "text/event-stream", "event: position"),
        (&format!("&position={begin}&wait=60"), "*/*", ""),
    ] {
        let mut client = TcpStream::connect(address).await.expect("it listens");
        let head = format!(
            "GET /a/changes?workspace=common-files{query} HTTP/1.1\r\nhost: here\r\n\
             authorization: Bearer {token}\r\naccept: {accept}\r\n\r\n"
        );
        client.write_all(head.as_bytes()).await.expect("sent");
        let mut got = String::new();
        while !got.contains(sign) {
            let mut piece = [0; 1_024];
            let length =
                timeout(LIMIT, client.read(&mut piece)).await.expect("in time").expect("read");
            got += std::str::from_utf8(&piece[..length]).expect("text");
        }
        clients.push(client);
    }
    let started = Instant::now();
    stop.cancel();
    assert_eq!(server.await.expect("the server stops"), Drained::All);
    assert!(started.elapsed() < LIMIT, "shutdown must not wait for long polls");
    let mut rest = String::new();
    clients[0].read_to_string(&mut rest).await.expect("the stream closes cleanly");
    node.stop().await;
}
