//! Tests that limits are counted for the responsible account, whichever protocol it uses.

use std::convert::Infallible;

use axum::body::Body;
use bytes::Bytes;
use futures_util::future::join_all;
use futures_util::{FutureExt, SinkExt, StreamExt, stream};
use http::Request;
use serde_json::{Value, json};
use skep_admission::fair_share::{Meter, admit};
use skep_admission::limits::ACCOUNT_REQUESTS_MAX;
use skep_api::app::AppOptions;
use skep_api::limits;
use skep_api::server::{ServerOptions, serve};
use skep_placement::ids::{GroupId, RecordId};
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio::task::unconstrained;
use tokio_tungstenite::tungstenite::Message;
use tokio_util::sync::CancellationToken;

use crate::harness::Node;
use crate::people_fixtures::{Person, text_of};
use crate::rest::socket::{Server, receive};

fn id_of(person: &Person) -> RecordId {
    RecordId(uuid::Uuid::parse_str(&person.id).expect("a UUID").into_bytes())
}

/// Takes all of an account's slots for requests in flight. Dropping the result frees them.
fn exhaust(node: &Node, account: RecordId) -> Vec<Meter> {
    let meters = (0..ACCOUNT_REQUESTS_MAX).map(|_| Meter::new(node.metadata.shares()));
    meters.filter(|meter| meter.measure(|| admit(account)).is_ok()).collect()
}

async fn status(node: &Node, who: &Person) -> u16 {
    node.status_as(who, "POST", "/a/jobs/user", json!({})).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_user_has_one_account_on_all_protocols_and_external_users_share_another() {
    let node = Node::start().await;
    let (eve, bob) = (node.person("eve").await, node.person("bob").await);
    let guest = node.external(&eve, "guest").await;
    let server = Server::start(&node).await;
    let flood = exhaust(&node, id_of(&eve));
    assert_eq!([status(&node, &eve).await, status(&node, &guest).await], [503, 200]);
    assert_eq!(status(&node, &bob).await, 200);
    assert_eq!(node.rest(&eve.token, "PROPFIND", "/dav/", &Value::Null).await.status, 503);
    let mut socket = server.connect("/ws/event").await;
    let subscribe = json!({"@type": "subscribe", "jwt": eve.token});
    socket.send(Message::text(subscribe.to_string())).await.expect("sent");
    let refusal = receive(&mut socket).await.expect("an error");
    assert!(refusal.to_string().contains("too many requests"), "{refusal}");
    drop(flood);
    let flood = exhaust(&node, RecordId(id_of(&eve).0.map(|byte| byte ^ 0x55)));
    assert_eq!([status(&node, &eve).await, status(&node, &guest).await], [200, 503]);
    drop((flood, socket));
    assert_eq!(status(&node, &guest).await, 200);
    server.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_visitors_of_all_links_share_an_account_that_is_not_the_owners() {
    let node = Node::start().await;
    let owner = node.admin().await;
    let mut links = Vec::new();
    for path in ["common-files/a", "common-files/b"] {
        node.mkdir(path).await;
        links.push(node.create_link(&owner.token, path, &["Preview", "Download"]).await);
    }
    assert_eq!(node.visit("GET", &links[0].url, &[], "").await.status, 200);
    let flood = exhaust(&node, RecordId(id_of(&owner).0.map(|byte| !byte)));
    for link in &links {
        assert_eq!(node.visit("GET", &link.url, &[], "").await.status, 503);
    }
    assert_eq!(status(&node, &owner).await, 200);
    drop(flood);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_address_has_a_bounded_queue_of_visitors_without_a_session() {
    let node = Node::start().await;
    node.mkdir("common-files/a").await;
    let link = node.create_link(&node.token().await, "common-files/a", &["Preview"]).await;
    let visit = || Box::pin(node.visit("GET", &link.url, &[], ""));
    let mut waiting = Vec::new();
    let stall = node.stall(GroupId(1)).await;
    // A visit that is not polled keeps its place.
    let refused = loop {
        assert!(waiting.len() <= 2 * limits::SIGN_INS_WAITING, "all are let in at once");
        let mut next = visit();
        match unconstrained(&mut next).now_or_never() {
            Some(answer) if answer.status != 200 => break answer,
            Some(_served) => {}
            None => waiting.push(next),
        }
    };
    assert_eq!(refused.status, 429);
    drop((waiting, stall));
    assert_eq!(visit().await.status, 200);
    node.stop().await;
}

/// Returns a request whose body stalls after `start`, and a receiver that tells when it has.
fn stalling(head: http::request::Builder, start: &str) -> (Request<Body>, oneshot::Receiver<()>) {
    let (stall, stalled) = oneshot::channel();
    let rest = stream::once(async move {
        let _unwatched = stall.send(());
        std::future::pending::<Result<Bytes, Infallible>>().await
    });
    let body = Body::from_stream(stream::iter([Ok(Bytes::from(start.to_owned()))]).chain(rest));
    (head.header("host", "here").body(body).expect("a request"), stalled)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stalled_uploads_of_any_kind_are_charged_to_their_account() {
    // The budget has no room, so each account has only its own upload.
    let node =
        Node::start_with(AppOptions { bodies_bytes: 1 << 10, ..AppOptions::default() }).await;
    let (eve, bob) = (node.person("eve").await, node.person("bob").await);
    node.mkdir("common-files/box").await;
    let link = node.create_link(&node.token().await, "common-files/box", &["Upload"]).await;
    let field = "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a\"\r\n\r\na";
    let form = || {
        let head = Request::post(format!("{}/upload", link.url));
        stalling(head.header("content-type", "multipart/form-data; boundary=b"), field)
    };
    let put = |path: &str| {
        stalling(Request::put(path).header("authorization", format!("Bearer {}", eve.token)), "a")
    };
    let mut open = Vec::new();
    for (request, stalled) in [form(), put("/dav/personal-files/a")] {
        let mut upload = Box::pin(node.send(request));
        tokio::select! {
            answer = &mut upload => panic!("it ended: {}", answer.text()),
            _stalled = stalled => open.push(upload),
        }
    }
    let more = [form(), put("/dav/personal-files/b"), put("/a/skep/files/personal-files/c")];
    for answer in join_all(more.map(|(request, _stalled)| node.send(request))).await {
        assert_eq!(answer.status, 503, "{}", answer.text());
    }
    let (mut elsewhere, _stalled) = form();
    elsewhere.extensions_mut().insert(std::net::SocketAddr::from(([192, 0, 2, 1], 1)));
    *elsewhere.body_mut() = Body::from(format!("{field}\r\n--b--\r\n"));
    assert_eq!(node.send(elsewhere).await.status, 303, "a visitor at another address has room");
    let text = json!("x".repeat(100_000));
    assert_eq!(node.rest(&bob.token, "PUT", "/dav/personal-files/a", &text).await.status, 201);
    drop(open);
    assert_eq!(node.rest(&eve.token, "PUT", "/dav/personal-files/a", &text).await.status, 201);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unfinished_copies_of_a_part_count_towards_the_quota() {
    let (node, part_bytes) = (Node::start().await, 16 << 20);
    let quota = json!({"Attributes": {"skep:quota_bytes": part_bytes.to_string()}});
    let eve = node.person_with("eve", quota).await;
    let open = json!({"Path": "personal-files/a", "Size": part_bytes, "PartBytes": part_bytes});
    let id = text_of(&node.call_as(&eve, "POST", "/a/skep/uploads", open).await["Id"]);
    let head = || {
        Request::put(format!("/a/skep/uploads/{id}/personal-files/a"))
            .header("authorization", format!("Bearer {}", eve.token))
            .header("x-skep-part", "0")
            .header("x-skep-digest", "A".repeat(43) + "=")
    };
    let mut open = Vec::new();
    for _ in 0..2 {
        let (request, stalled) = stalling(head(), &"x".repeat(part_bytes - 1));
        let mut upload = Box::pin(node.send(request));
        tokio::select! {
            answer = &mut upload => panic!("it ended: {}", answer.text()),
            _stalled = stalled => open.push(upload),
        }
    }
    let third = head().header("host", "here").body(Body::from("x")).expect("a request");
    let refused = node.send(third).await;
    assert_eq!(refused.status, 422, "{}", refused.text());
    drop(open);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_feeds_of_greedy_accounts_leave_each_other_account_its_allowance() {
    let node = Node::start().await;
    let mut open = Vec::new();
    for login in ["a", "b", "c", "d", "e", "f"] {
        let bearer = format!("Bearer {}", node.person(login).await.token);
        let before = open.len();
        loop {
            let request = Request::get("/a/changes?workspace=personal-files")
                .header("accept", "text/event-stream")
                .header("authorization", &bearer);
            let answer = node.open(request.body(Body::empty()).expect("a request")).await;
            if answer.status() != 200 {
                break;
            }
            open.push(answer);
        }
        assert!(open.len() - before >= limits::FEEDS_ALLOWANCE, "{login}");
    }
    drop(open);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_overlong_text_does_not_enter_the_log() {
    let node = Node::start().await;
    let eve = node.person("eve").await;
    let index = || node.metadata.system_stale().index().expect("the index is read");
    let before = index();
    let team = json!({"Label": "x".repeat(100_000), "IsTeam": true});
    let path = format!("/a/role/{}", crate::people_fixtures::new_uuid());
    assert_eq!(node.status_as(&eve, "PUT", &path, team).await, 400);
    assert_eq!(index(), before);
    node.stop().await;
}

fn frame(kind: u8, flags: u8, stream: u8, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).expect("a short payload").to_be_bytes();
    [&length[1..], &[kind, flags, 0, 0, 0, stream], payload].concat()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_signed_in_client_cannot_send_without_end_beside_an_open_body() {
    let node = Node::start().await;
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has ports");
    let (address, stop) = (listener.local_addr().expect("it is bound"), CancellationToken::new());
    let server = tokio::spawn(serve(
        ServerOptions::default(),
        listener,
        None,
        node.app.clone(),
        stop.clone(),
    ));
    let bearer = format!("Bearer {}", node.token().await);
    let mut head = Vec::new();
    for (name, value) in [
        (":method", "PUT"),
        (":scheme", "http"),
        (":authority", "here"),
        (":path", "/dav/common-files/a"),
        ("authorization", &bearer),
    ] {
        // A literal header without indexing. Source: RFC 7541, section 6.2.2.
        head.push(0);
        for text in [name, value] {
            head.push(u8::try_from(text.len()).ok().filter(|it| *it < 127).expect("a short text"));
            head.extend(text.bytes());
        }
    }
    let mut stream = TcpStream::connect(address).await.expect("it listens");
    let preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    let opening = [preface, frame(4, 0, 0, &[]), frame(1, 4, 1, &head)].concat();
    stream.write_all(&opening).await.expect("sent");
    // Frames of an unknown type are ignored, and flow control does not count them.
    let junk = frame(0xf0, 0, 0, &[0; 16_000]);
    let mut sent = 0;
    while stream.write_all(&junk).await.is_ok() {
        sent += junk.len();
        assert!(sent < limits::STREAMS_BYTES, "the connection stays open");
    }
    assert!(sent > limits::STREAMS_BYTES / 4, "it was closed after only {sent} bytes");
    stop.cancel();
    server.await.expect("the server stops");
    node.stop().await;
}
