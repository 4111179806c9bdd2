//! Tests which events the WebSocket delivers to which users, and how it closes.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use skep_api::app::AppOptions;
use skep_api::server::{Drained, ServerOptions, serve};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::{WebSocketStream, client_async};
use tokio_util::sync::CancellationToken;

use crate::harness::Node;

const LIMIT: Duration = Duration::from_secs(30);

pub(crate) struct Server {
    address: SocketAddr,
    stop: CancellationToken,
    task: JoinHandle<Drained>,
}

impl Server {
    pub(crate) async fn start(node: &Node) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has ports");
        let address = listener.local_addr().expect("it is bound");
        let stop = CancellationToken::new();
        let options =
            ServerOptions { drain_wait: Duration::from_secs(60), ..ServerOptions::default() };
        let task = tokio::spawn(serve(options, listener, None, node.app.clone(), stop.clone()));
        Self { address, stop, task }
    }

    pub(crate) async fn connect(&self, path: &str) -> WebSocketStream<TcpStream> {
        self.connect_with(path, &[]).await
    }

    pub(crate) async fn connect_with(
        &self,
        path: &str,
        headers: &[(&'static str, &str)],
    ) -> WebSocketStream<TcpStream> {
        let mut request = format!("ws://here{path}").into_client_request().expect("an address");
        for (name, value) in headers {
            request.headers_mut().append(*name, value.parse().expect("a value"));
        }
        let stream = TcpStream::connect(self.address).await.expect("it listens");
        client_async(request, stream).await.expect("it speaks WebSocket").0
    }

    /// Stops listening. Unlike [`Self::stop`], this lets the node accept sockets again later.
    pub(crate) fn close_listener(self) {
        self.task.abort();
    }

    pub(crate) async fn stop(self) {
        let started = Instant::now();
        self.stop.cancel();
        assert_eq!(
            self.task.await.expect("the server stops"),
            Drained::All,
            "no socket is aborted"
        );
        assert!(started.elapsed() < LIMIT, "open sockets do not delay shutdown");
    }
}

pub(crate) async fn send(socket: &mut WebSocketStream<TcpStream>, message: &Value) {
    socket.send(Message::text(message.to_string())).await.expect("sent");
}

/// Returns the next text message, or the close code.
pub(crate) async fn receive(socket: &mut WebSocketStream<TcpStream>) -> Result<Value, u16> {
    loop {
        match timeout(LIMIT, socket.next())
            .await
            .expect("something in time")
            .expect("the socket is open")
            .expect("a message")
        {
            Message::Text(text) => return Ok(serde_json::from_str(text.as_str()).expect("JSON")),
            Message::Close(frame) => return Err(frame.map_or(0, |frame| frame.code.into())),
            _ping => {}
        }
    }
}

/// Returns the next event that is not about a job.
async fn node_event(socket: &mut WebSocketStream<TcpStream>) -> Value {
    loop {
        let event = receive(socket).await.expect("an event");
        if event.get("TaskUpdated").is_none() {
            return event;
        }
    }
}

/// Creates files until the socket reports one, because `subscribe` is not acknowledged.
pub(crate) async fn first_event(
    node: &Node,
    socket: &mut WebSocketStream<TcpStream>,
    folder: &str,
) -> Value {
    static FILES: AtomicU64 = AtomicU64::new(0);
    let limit = Instant::now() + LIMIT;
    loop {
        assert!(Instant::now() < limit, "no event arrived");
        let number = FILES.fetch_add(1, Ordering::Relaxed);
        node.write(&format!("{folder}/first-{number}"), "x").await;
        if let Ok(event) = timeout(Duration::from_millis(300), node_event(socket)).await {
            return event;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn subscriber_receives_events_for_readable_workspaces() {
    let node = Node::start().await;
    let token = node.token().await;
    let server = Server::start(&node).await;
    for path in ["/ws/event", "/ws/events"] {
        let mut socket = server.connect(path).await;
        send(&mut socket, &json!({"@type": "subscribe", "jwt": token})).await;
        let event = first_event(&node, &mut socket, "common-files").await;
        assert_eq!(event["Type"], "CREATE", "{event}");
        assert!(
            event["Target"]["Path"]
                .as_str()
                .is_some_and(|path| path.starts_with("common-files/first-")),
            "{event}"
        );
        assert!(
            event["Metadata"]["EventWorkspaceId"].as_str().is_some_and(|id| id.len() == 36),
            "{event}"
        );
        let first = format!("/dav/{}", event["Target"]["Path"].as_str().unwrap_or_default());
        let moved =
            node.dav("MOVE", &first, &[("destination", "/dav/common-files/moved")], "").await;
        assert!(moved.status.is_success(), "{}", moved.text());
        let event = loop {
            let event = node_event(&mut socket).await;
            if event["Type"] != "CREATE" {
                break event;
            }
        };
        assert_eq!(
            (&event["Type"], &event["Target"]["Path"]),
            (&json!("UPDATE_PATH"), &json!("common-files/moved")),
            "{event}"
        );
        assert_eq!(event["Source"]["Uuid"], event["Target"]["Uuid"], "it is the same node");
        let delete = json!({"Nodes": [{"Path": "common-files/moved"}], "RemovePermanently": true});
        assert_eq!(node.rest(&token, "POST", "/a/tree/delete", &delete).await.status, 200);
        assert_eq!(node_event(&mut socket).await["Type"], "DELETE");
        send(&mut socket, &json!({"@type": "unsubscribe"})).await;
        send(&mut socket, &json!({"@type": "subscribe", "jwt": token})).await;
        first_event(&node, &mut socket, "common-files").await;
    }
    let mut open = server.connect("/ws/event").await;
    let stopping = tokio::spawn(server.stop());
    assert_eq!(receive(&mut open).await, Err(1001), "shutdown sends a close frame");
    stopping.await.expect("it has stopped");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn personal_folder_events_reach_only_their_owner() {
    let node = Node::start().await;
    let (admin, bob) = (node.token().await, node.session_of("bob").await);
    let server = Server::start(&node).await;
    let mut bobs = server.connect("/ws/event").await;
    send(&mut bobs, &json!({"@type": "subscribe", "jwt": bob})).await;
    first_event(&node, &mut bobs, "common-files").await;
    let mut admins = server.connect("/ws/event").await;
    send(&mut admins, &json!({"@type": "subscribe", "jwt": admin})).await;
    let event = first_event(&node, &mut admins, "personal-files").await;
    assert!(
        event["Target"]["Path"].as_str().is_some_and(|path| path.starts_with("personal-files/")),
        "{event}"
    );
    assert!(node.dav("PUT", "/dav/common-files/last", &[], "x").await.status.is_success());
    loop {
        let event = receive(&mut bobs).await.expect("an event");
        let path = event["Target"]["Path"].as_str().unwrap_or_default().to_owned();
        assert!(path.starts_with("common-files/"), "personal files must stay private: {event}");
        if path == "common-files/last" {
            break;
        }
    }
    server.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_message_gets_an_error_and_closes_the_socket() {
    let node = Node::start().await;
    let server = Server::start(&node).await;
    for (sent, word) in [
        (json!({"@type": "subscribe", "jwt": "wrong"}), "token"),
        (json!({"@type": "subscribe"}), "jwt"),
        (json!({"@type": "JOIN"}), "JOIN"),
        (json!(7), "JSON object"),
    ] {
        let mut socket = server.connect("/ws/event").await;
        send(&mut socket, &sent).await;
        let error = receive(&mut socket).await.expect("an error comes before the end");
        assert_eq!(error["@type"], "error", "{sent}");
        assert!(
            error["error"].as_str().is_some_and(|error| error.contains(word)),
            "{sent}: {error}"
        );
        assert_eq!(receive(&mut socket).await, Err(1008), "{sent}");
    }
    let mut socket = server.connect("/ws/event").await;
    socket.send(Message::text("x".repeat(2_049))).await.expect("sent");
    let ended = timeout(LIMIT, async { while let Some(Ok(_)) = socket.next().await {} }).await;
    assert!(ended.is_ok(), "a message that is too long ends the socket");
    let plain = node.rest("none", "GET", "/ws/event", &Value::Null).await;
    assert_eq!(
        (plain.status.as_u16(), plain.json()["Meta"]["code"].as_str()),
        (400, Some("bad-request")),
        "{}",
        plain.text()
    );
    let tried: Vec<_> = node
        .audit(skep_placement::ids::GroupId::SYSTEM)
        .await
        .into_iter()
        .filter(|line| line.action == "sign-in")
        .collect();
    assert_eq!(tried.len(), 1, "an invalid token is audited: {tried:?}");
    server.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_socket_is_closed_if_its_unsent_events_do_not_fit() {
    let options = AppOptions { socket_messages_bytes: 16 * 1024, ..AppOptions::default() };
    let node = Node::start_with(options).await;
    let (token, server) = (node.token().await, Server::start(&node).await);
    let mut socket = server.connect("/ws/event").await;
    send(&mut socket, &json!({"@type": "subscribe", "jwt": token})).await;
    assert_eq!(first_event(&node, &mut socket, "common-files").await["Type"], "CREATE");
    let deep = json!({"Path": format!("common-files{}", "/a".repeat(50)), "Type": "COLLECTION"});
    let create = json!({"Nodes": [deep], "Recursive": true});
    assert_eq!(node.rest(&token, "POST", "/a/tree/create", &create).await.status, 200);
    while node_event(&mut socket).await["@type"] != "error" {}
    assert_eq!(receive(&mut socket).await, Err(1008));
    server.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_socket_follows_a_cell_only_if_its_account_has_room_for_that() {
    for (socket_shares_bytes, is_followed) in [(1 << 20, true), (1_024, false)] {
        let node = Node::start_with(AppOptions { socket_shares_bytes, ..Default::default() }).await;
        let (token, server) = (node.token().await, Server::start(&node).await);
        node.mkdir("common-files/f").await;
        let cell = node.create_cell(&token, "Work", &["common-files/f"], &[]).await.slug;
        let mut socket = server.connect("/ws/event").await;
        send(&mut socket, &json!({"@type": "subscribe", "jwt": token})).await;
        first_event(&node, &mut socket, "common-files").await;
        // Each change has an event for the workspace, and another if the cell is followed.
        let mut of_cell = false;
        for number in 0..10 {
            let path = format!("common-files/f/{number}");
            node.mkdir(&path).await;
            loop {
                let event = node_event(&mut socket).await.to_string();
                of_cell |= event.contains(&format!("\"{cell}/"));
                if event.contains(&path) {
                    break;
                }
            }
        }
        assert_eq!(of_cell, is_followed);
        server.stop().await;
        node.stop().await;
    }
}
