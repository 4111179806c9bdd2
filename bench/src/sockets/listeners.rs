//! Many event sockets, which report the files that they hear of.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use futures_util::{SinkExt, StreamExt};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::json;
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{WebSocketStream, client_async_with_config};

use crate::fault::Fault;

/// The sockets that open at once. A node allows few that have not signed in yet.
const OPENING: usize = 32;
const WAIT_MAX: Duration = Duration::from_secs(60);

/// Open sockets. Dropping this closes them.
pub(crate) struct EventListeners {
    tasks: JoinSet<()>,
    messages: mpsc::UnboundedReceiver<Result<Message, Error>>,
}

/// Raises this process's limit of open files as far as it may.
pub(crate) fn allow_many_sockets() -> Result<(), Fault> {
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })
        .map_err(|error| Fault::io("raise", "the limit of open files", error))
}

impl EventListeners {
    /// Opens a socket for each token, and waits until all are subscribed.
    pub(crate) async fn open(
        address: SocketAddr,
        tokens: impl Iterator<Item = &str>,
    ) -> Result<Self, Fault> {
        allow_many_sockets()?;
        let (to, messages) = mpsc::unbounded_channel();
        let mut tasks = JoinSet::new();
        let opening = tokens.map(|token| timeout(WAIT_MAX, subscribe(address, token)));
        let mut opening = futures_util::stream::iter(opening).buffer_unordered(OPENING);
        while let Some(opened) = opening.next().await {
            let mut socket = opened.map_err(broken)??;
            let to = to.clone();
            // Reading also answers the node's pings.
            tasks.spawn(async move {
                while socket.next().await.is_some_and(|message| to.send(message).is_ok()) {}
            });
        }
        Ok(Self { tasks, messages })
    }

    /// Waits for as many events about a file as there are sockets, and returns when each came.
    pub(crate) async fn hear_of(&mut self, name: &str) -> Result<Vec<Instant>, Fault> {
        let awaited = format!("/{name}\"");
        let mut times = Vec::new();
        let hearing = async {
            while times.len() < self.tasks.len() {
                match self.messages.recv().await.transpose().map_err(broken)? {
                    Some(Message::Text(text)) if text.contains(&awaited) => {
                        times.push(Instant::now());
                    }
                    None | Some(Message::Close(_)) => return Err(broken("the node closed it")),
                    Some(_other) => {}
                }
            }
            Ok(times)
        };
        timeout(WAIT_MAX, hearing).await.map_err(broken)?
    }
}

async fn subscribe(address: SocketAddr, token: &str) -> Result<WebSocketStream<TcpStream>, Fault> {
    let stream = TcpStream::connect(address).await.map_err(broken)?;
    stream.set_nodelay(true).map_err(broken)?;
    let url = format!("ws://{address}/ws/event");
    let config = WebSocketConfig::default().read_buffer_size(4 << 10);
    let (mut socket, _answer) =
        client_async_with_config(url, stream, Some(config)).await.map_err(broken)?;
    let subscribe = json!({"@type": "subscribe", "jwt": token}).to_string();
    socket.send(Message::text(subscribe)).await.map_err(broken)?;
    // A subscription has no answer, but a node handles messages in order.
    socket.send(Message::Ping(bytes::Bytes::new())).await.map_err(broken)?;
    let mut said = String::new();
    while let Some(Ok(message)) = socket.next().await {
        if message.is_pong() {
            return Ok(socket);
        }
        said += &message.to_string();
    }
    Err(broken(said).advise("The hard limit on open files must be twice the number of sockets"))
}

fn broken(why: impl std::fmt::Display) -> Fault {
    Fault::io("use", "an event socket", why)
}
