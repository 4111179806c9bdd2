//! Measures what many idle groups and event sockets cost a node.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use super::people::{FILES, Office};
use crate::cluster::BenchCluster;
use crate::fault::Fault;
use crate::processes;
use crate::side::Side;
use crate::sockets::listeners::EventListeners;

const GROUPS: usize = 64;
const SOCKETS: usize = 1_000;
/// Long enough for each socket to check its rights twice.
const WATCH: Duration = Duration::from_secs(64);

/// The highest use of any of three nodes, each of which has a replica of every group.
#[derive(Debug, Serialize, Deserialize)]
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

    // All users can see this file. Its event proves that their sockets were working.
    let last = FILES * 5;
    let tokens = users.iter().map(|user| user.token.as_str()).cycle().take(SOCKETS);
    let mut listeners = EventListeners::open(side.addresses[0].socket, tokens).await?;
    sleep(WATCH / 4).await;
    costs.push(watch(&side, GROUPS, SOCKETS).await);
    users[0].client.perform(&mut side.connection(1), &users[0].put(last)).await?;
    listeners.hear_of(&format!("f{last}")).await?;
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
