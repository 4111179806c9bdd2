//! The study of a slow network: how many round trips and syncs in a row each request waits for.

pub(crate) mod proxy;
mod requests;
mod tables;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use serde::Serialize;

use crate::cli::RunOptions;
use crate::cluster::{BenchCluster, NodeRole};
use crate::fault::Fault;
use crate::measure::median;
use crate::output;
use crate::preload::Preload;
use crate::results::SKEP;
use crate::study::Study;
use requests::{KINDS, TimedKind, TimedUser};

/// The smallest cluster that has all roles.
const NODES: usize = 4;
const ROLES: [NodeRole; 3] = [NodeRole::Leader, NodeRole::Follower, NodeRole::NoReplica];
const OVERLAPPING_PER_NODE: usize = 4;
const REQUESTS_PER_ROUND: u32 = 3;

/// The median seconds of one kind of request. Lists have one figure for each of [`ROLES`].
#[derive(Debug, Default, Serialize)]
struct KindTimes {
    kind: &'static str,
    alone: Vec<f64>,
    overlapping: Vec<f64>,
    undelayed: Vec<f64>,
    /// On the leader, with the delay added to each sync instead of the network.
    slow_syncs: f64,
}

#[derive(Debug, Serialize)]
struct BinaryTimes {
    name: String,
    kinds: Vec<KindTimes>,
}

/// Returns the names of the study's rows.
pub(crate) fn row_names() -> Vec<String> {
    KINDS.iter().map(|kind| kind.name.to_owned()).collect()
}

/// Measures the named rows with the chosen round-trip time between the nodes.
pub(crate) async fn study(options: &RunOptions, rows: &[String]) -> Result<Study, Fault> {
    let delay = Duration::from_millis(options.study.delay.expect("it chooses this study"));
    let kinds: Vec<_> =
        KINDS.into_iter().filter(|kind| rows.iter().any(|row| row == kind.name)).collect();
    let before = options.before_name.as_deref().zip(options.before.as_deref());
    output::progress("starting the nodes");
    let binaries = before.into_iter().chain([(SKEP, options.binary()?)]);
    let starts = binaries.map(|(name, binary)| DelayedCluster::start(options, name, binary, delay));
    let mut found = Vec::new();
    for cluster in try_join_all(starts).await? {
        found.push(cluster.measure(&kinds).await?);
    }
    Ok(tables::study(delay, &kinds, &found))
}

struct DelayedCluster {
    cluster: BenchCluster,
    preload: Arc<Preload>,
    user: TimedUser,
    delay: Duration,
    /// The requests of each client in one measurement.
    requests: u32,
}

impl DelayedCluster {
    async fn start(
        options: &RunOptions,
        name: &str,
        binary: &Path,
        delay: Duration,
    ) -> Result<Self, Fault> {
        let preload = Preload::build(&options.dir, Some(delay)).await?;
        let shared = Some(Arc::clone(&preload));
        let cluster =
            BenchCluster::start_preloaded(binary, name, &options.dir, NODES, &[], shared).await?;
        let user = TimedUser::create(&cluster).await?;
        cluster.wait_calm().await?;
        Ok(Self { cluster, preload, user, delay, requests: options.rounds * REQUESTS_PER_ROUND })
    }

    async fn measure(&self, kinds: &[TimedKind]) -> Result<BinaryTimes, Fault> {
        let name = self.cluster.side().name;
        let mut found = Vec::new();
        for kind in kinds {
            output::progress(&format!("{name}: {}", kind.name));
            let roles = self.cluster.roles().await?;
            let alone = self.alone(kind, &roles, &ROLES, self.delay).await?;
            let overlapping = self.overlapping(kind, &roles).await?;
            found.push(KindTimes { kind: kind.name, alone, overlapping, ..KindTimes::default() });
        }
        // This comes last, because nodes remember their peers' shortest round trips.
        self.preload.set_round_trip(Duration::ZERO);
        let roles = self.cluster.roles().await?;
        for (kind, times) in kinds.iter().zip(&mut found) {
            self.preload.set_sync_delay(Duration::ZERO)?;
            times.undelayed = self.alone(kind, &roles, &ROLES, Duration::ZERO).await?;
            self.preload.set_sync_delay(self.delay)?;
            times.slow_syncs = self.alone(kind, &roles, &ROLES[..1], self.delay).await?[0];
        }
        Ok(BinaryTimes { name, kinds: found })
    }

    /// Times one client on a node of each wanted role in turn.
    async fn alone(
        &self,
        kind: &TimedKind,
        roles: &[NodeRole],
        wanted: &[NodeRole],
        pause_max: Duration,
    ) -> Result<Vec<f64>, Fault> {
        let mut medians = Vec::new();
        for role in wanted {
            let node = roles.iter().position(|other| other == role);
            let node = node.ok_or_else(|| Fault::new(format!("no node has the role {role:?}")))?;
            medians.push(middle(self.user.time(kind, node, self.requests, pause_max).await?));
        }
        Ok(medians)
    }

    async fn overlapping(&self, kind: &TimedKind, roles: &[NodeRole]) -> Result<Vec<f64>, Fault> {
        let clients = (0..NODES * OVERLAPPING_PER_NODE)
            .map(|client| self.user.time(kind, client % NODES, self.requests, self.delay));
        let times = try_join_all(clients).await?;
        let of_role = |role| {
            let own = times.iter().zip(roles.iter().cycle()).filter(|(_, other)| *other == role);
            middle(own.flat_map(|(times, _role)| times).copied().collect())
        };
        Ok(ROLES.iter().map(of_role).collect())
    }
}

fn middle(mut times: Vec<f64>) -> f64 {
    times.sort_by(f64::total_cmp);
    median(&times).unwrap_or(f64::NAN)
}
