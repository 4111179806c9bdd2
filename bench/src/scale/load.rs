//! Loads a cluster through all its nodes, and measures the processor time of each.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use serde::Serialize;

use super::people::{FILES, Office};
use crate::fault::Fault;
use crate::http_client::Connection;
use crate::processes;
use crate::workload::as_f64;

const CONNECTIONS_PER_NODE: usize = 8;
/// The unmeasured start of a round, which opens the connections and fills the caches.
const WARM_UP_SECONDS: f64 = 1.0;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RequestMix {
    Gets,
    /// Every other request writes a new file.
    PutsAndGets,
}

/// The sums over all rounds of one load on one cluster.
#[derive(Debug, Default, Serialize)]
pub(super) struct LoadCost {
    requests: f64,
    seconds: f64,
    /// The processor time of each node.
    cpu_seconds: Vec<f64>,
}

impl LoadCost {
    pub(super) async fn add_round(
        &mut self,
        office: &Office,
        mix: RequestMix,
        seconds: f64,
    ) -> Result<(), Fault> {
        let side = office.cluster.side();
        let clients = 0..CONNECTIONS_PER_NODE * side.pids.len();
        let mut connections: Vec<_> = clients.map(|client| side.connection(client)).collect();
        send_requests(office, &mut connections, mix, WARM_UP_SECONDS).await?;
        let (before, begun) = (processes::cpu_seconds_of_each(&side.pids), Instant::now());
        self.requests += as_f64(send_requests(office, &mut connections, mix, seconds).await?);
        self.seconds += begun.elapsed().as_secs_f64();
        let after = processes::cpu_seconds_of_each(&side.pids);
        self.cpu_seconds.resize(after.len(), 0.0);
        for ((sum, after), before) in self.cpu_seconds.iter_mut().zip(after).zip(before) {
            *sum += after - before;
        }
        Ok(())
    }

    /// Returns the requests per second that the nodes served on the shared machine.
    pub(super) fn rate(&self) -> f64 {
        self.requests / self.seconds
    }

    /// Returns the requests per second at which the busiest node would fill one core.
    pub(super) fn capacity(&self) -> f64 {
        self.requests / self.busiest_seconds()
    }

    /// Returns the busiest node's part of all processor time, from 0 to 1.
    pub(super) fn busiest_share(&self) -> f64 {
        self.busiest_seconds() / self.cpu_seconds.iter().sum::<f64>()
    }

    fn busiest_seconds(&self) -> f64 {
        self.cpu_seconds.iter().copied().fold(0.0, f64::max)
    }
}

/// Reads every file through every node.
///
/// A node audits only the first of a user's repeated downloads. Three nodes would be past those
/// writes within the warm-up, while twelve would still make one for most measured `GET`s.
pub(super) async fn read_everywhere(office: &Office) -> Result<(), Fault> {
    let side = &office.cluster.side();
    for node in 0..side.pids.len() {
        try_join_all(office.users.iter().map(|user| async move {
            let mut connection = side.connection(node);
            for number in 0..FILES {
                user.client.perform(&mut connection, &user.get(number)).await?;
            }
            Ok::<_, Fault>(())
        }))
        .await?;
    }
    Ok(())
}

/// Sends requests back to back on each connection, and returns their number.
///
/// Each request is that of a random user, as behind a load balancer. If a connection kept its user,
/// those whose files are on their own node would send most of the requests.
async fn send_requests(
    office: &Office,
    connections: &mut [Connection],
    mix: RequestMix,
    seconds: f64,
) -> Result<u64, Fault> {
    static NEXT_FILE: AtomicU64 = AtomicU64::new(FILES);
    let until = Instant::now() + Duration::from_secs_f64(seconds);
    let clients = connections.iter_mut().map(|connection| async move {
        let mut sent = 0_u64;
        while Instant::now() < until {
            let user = &office.users[rand::random_range(0..office.users.len())];
            let operation = if mix == RequestMix::PutsAndGets && sent.is_multiple_of(2) {
                user.put(NEXT_FILE.fetch_add(1, Ordering::Relaxed))
            } else {
                user.get(rand::random_range(0..FILES))
            };
            user.client.perform(connection, &operation).await?;
            sent += 1;
        }
        Ok::<_, Fault>(sent)
    });
    Ok(try_join_all(clients).await?.into_iter().sum())
}

#[cfg(test)]
mod tests {
    use super::LoadCost;

    #[test]
    fn the_busiest_node_sets_the_capacity() {
        let cost = LoadCost { requests: 1_000.0, seconds: 4.0, cpu_seconds: vec![1.0, 2.0, 1.0] };
        assert_eq!((cost.rate(), cost.capacity(), cost.busiest_share()), (250.0, 500.0, 0.5));
    }
}
