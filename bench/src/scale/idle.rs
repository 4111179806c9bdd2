//! Measures what many idle groups and event sockets cost a node.

use std::net::SocketAddr;
use std::time::Duration;

use futures_util::{SinkExt, StreamExt};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde::Serialize;
use serde_json::json;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_tungstenite::tungstenite::Message;

use super::people::{FILES, Office};
use crate::cluster::BenchCluster;
use crate::fault::Fault;
use crate::processes;
use crate::side::Side;

const GROUPS: usize = 64;
const SOCKETS: usize = 1_000;
/// Long enough for each socket to check its rights twice.
const WATCH: Duration = Duration::from_secs(64);
/// The pause between two sockets, because a node allows few that have not signed in yet.
const OPEN_PAUSE: Duration = Duration::from_millis(10);

/// The highest use of any of three nodes, each of which has a replica of every group.
#[derive(Debug, Serialize)]
pub(super) struct IdleCost {
    pub(super) groups: usize,
    pub(super) sockets: usize,
    pub(super) core_percent: f64,
    pub(super) resident_bytes: u64,
}

/// Measures the cluster as it is, then with many groups, and then with sockets on its first node.
pub(super) async fn measure(cluster: BenchCluster) -> Result<Vec<IdleCost>, Fault> {
    let Office { cluster, users } = Office::open(cluster).await?;
    let side = cluster.side();
    let groups = cluster.wait_calm().await?["groups"].as_array().map_or(0, Vec::len);
    let mut costs = vec![watch(&side, groups, 0).await];
    for number in groups..GROUPS {
        cluster.command(&["datasource", "create", &format!("idle{number}")]).await?;
    }
    cluster.wait_calm().await?;
    costs.push(watch(&side, GROUPS, 0).await);

    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })
        .map_err(|error| Fault::io("raise", "the limit of open files", error))?;
    // All users can see this file. Its event proves that their sockets were working.
    let last = FILES * 5;
    let mut sockets = JoinSet::new();
    for user in users.iter().cycle().take(SOCKETS) {
        sockets.spawn(listen(side.addresses[0].socket, user.token.clone(), format!("/f{last}\"")));
        sleep(OPEN_PAUSE).await;
    }
    sleep(WATCH / 4).await;
    costs.push(watch(&side, GROUPS, SOCKETS).await);
    users[0].client.perform(&mut side.connection(1), &users[0].put(last)).await?;
    let heard = timeout(WATCH, sockets.join_all()).await;
    let heard = heard.map_err(|error| Fault::io("get", "an event on every socket", error))?;
    heard.into_iter().collect::<Result<(), Fault>>()?;
    Ok(costs)
}

async fn watch(side: &Side, groups: usize, sockets: usize) -> IdleCost {
    let before = processes::cpu_seconds_of_each(&side.pids);
    sleep(WATCH).await;
    let after = processes::cpu_seconds_of_each(&side.pids);
    let most = after.iter().zip(before).map(|(after, before)| after - before).fold(0.0, f64::max);
    let core_percent = 100.0 * most / WATCH.as_secs_f64();
    IdleCost { groups, sockets, core_percent, resident_bytes: side.resident_bytes() }
}

/// Subscribes to a user's events, and answers pings until an event contains `awaited`.
async fn listen(address: SocketAddr, token: String, awaited: String) -> Result<(), Fault> {
    let broken = |error| Fault::io("use", "an event socket", error);
    let stream = TcpStream::connect(address).await;
    let stream = stream.map_err(|error| Fault::io("connect to", address, error))?;
    let url = format!("ws://{address}/ws/event");
    let (mut socket, _answer) =
        tokio_tungstenite::client_async(url, stream).await.map_err(broken)?;
    let subscribe = json!({"@type": "subscribe", "jwt": token}).to_string();
    socket.send(Message::text(subscribe)).await.map_err(broken)?;
    let mut last = String::new();
    while let Some(message) = socket.next().await {
        last = message.map_err(broken)?.to_string();
        if last.contains(&awaited) {
            return Ok(());
        }
    }
    Err(Fault::new(format!("the node closed an event socket: {last}")))
}
