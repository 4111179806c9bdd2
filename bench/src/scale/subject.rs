//! One of the two clusters of a comparison, with its users and the files that they read.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use serde_json::Value;

use super::catalog::{RequestMix, ScaleLoad, ScaledStore};
use super::footprint::IndexSizes;
use super::people::{BenchUser, FILE_BYTES, FILES, Office, USERS};
use crate::cli::RunOptions;
use crate::cluster::BenchCluster;
use crate::fault::Fault;
use crate::preload::{PACE_NOTICE, Preload};
use crate::protocol::Operation;
use crate::rivals::{Rival, RivalCluster, RivalSetup};
use crate::side::Side;
use crate::workload::as_f64;

/// The time in which all nodes of a rival learn of new buckets.
const BUCKETS_KNOWN: Duration = Duration::from_secs(2);
/// The leaders of the base. Left to chance, two of these groups would often share one.
const BASE_LEADERS: [(&str, &str); 3] = [("system", "n1"), ("personal", "n2"), ("pydiods1", "n3")];

#[derive(Debug)]
enum SubjectServers {
    Skep(BenchCluster),
    Rival { _running: RivalCluster },
}

#[derive(Debug)]
pub(super) struct ScaleSubject {
    servers: SubjectServers,
    pub(super) side: Side,
    pub(super) users: Vec<BenchUser>,
    /// Missing if the store's clock cannot be slowed.
    pub(super) preload: Option<Arc<Preload>>,
    /// The sizes of the files that are ready to be read.
    prepared: BTreeSet<u64>,
}

impl ScaleSubject {
    pub(super) async fn start(
        options: &RunOptions,
        binary: &Path,
        store: ScaledStore,
        nodes: u16,
    ) -> Result<Self, Fault> {
        let (first_nodes, flags) = match store {
            ScaledStore::Skep(flags) => (nodes, flags),
            ScaledStore::GrownSkep => (3, &["--spread"][..]),
            ScaledStore::BaseSkep => (3, &[][..]),
            ScaledStore::Rival(rival) => return Self::start_rival(options, rival, nodes).await,
        };
        let preload = Some(Preload::build(&options.dir, None).await?);
        let name = format!("{nodes} nodes,");
        let cluster = BenchCluster::start_preloaded(
            binary,
            &name,
            &options.dir,
            first_nodes.into(),
            flags,
            preload.clone(),
        );
        let cluster = cluster.await?;
        if first_nodes > 3 {
            // The homes are divided equally only if all parts are open.
            cluster.wait_calm().await?;
        }
        if matches!(store, ScaledStore::BaseSkep) {
            for (group, node) in BASE_LEADERS {
                cluster.command(&["raft", "set-leader", group, node]).await?;
            }
        }
        let Office { mut cluster, users } = Office::open(cluster).await?;
        cluster.grow_to(nodes.into()).await?;
        cluster.wait_calm().await?;
        let side = cluster.side();
        let servers = SubjectServers::Skep(cluster);
        Ok(Self { servers, side, users, preload, prepared: BTreeSet::new() })
    }

    async fn start_rival(options: &RunOptions, rival: Rival, nodes: u16) -> Result<Self, Fault> {
        let programs = options.rivals.as_ref().ok_or_else(|| Fault::new("--rivals is required"))?;
        let preload = match rival {
            Rival::Garage => Some(Preload::build(&options.dir, None).await?),
            // Go reads the clock without the C library.
            Rival::Minio | Rival::Seaweedfs => None,
        };
        let cluster = RivalCluster::start(
            rival,
            programs,
            &options.dir,
            RivalSetup { nodes, preload: preload.clone(), tls: None },
        )
        .await?;
        let side = cluster.side()?;
        let mut users = Vec::new();
        for number in 0..USERS {
            users.push(BenchUser::of_rival(&cluster, number).await?);
        }
        tokio::time::sleep(BUCKETS_KNOWN).await;
        let servers = SubjectServers::Rival { _running: cluster };
        Ok(Self { servers, side, users, preload, prepared: BTreeSet::new() })
    }

    pub(super) fn is_skep(&self) -> bool {
        matches!(self.servers, SubjectServers::Skep(_))
    }

    /// Returns Skep's status, or null for a rival.
    pub(super) async fn status(&self) -> Result<Value, Fault> {
        match &self.servers {
            SubjectServers::Skep(cluster) => cluster.status().await,
            SubjectServers::Rival { .. } => Ok(Value::Null),
        }
    }

    /// Returns once the nodes' clocks run at this pace, if they can be slowed.
    pub(super) async fn set_slowdown(&self, slowdown: u32) -> Result<(), Fault> {
        self.preload.iter().try_for_each(|preload| preload.set_slowdown(slowdown))?;
        tokio::time::sleep(PACE_NOTICE).await;
        Ok(())
    }

    /// Returns the mean number of connections that a node has with its peers, if they are counted.
    pub(super) fn peer_connections(&self) -> Result<Option<f64>, Fault> {
        let sockets = self.preload.as_deref().map(Preload::peer_sockets).transpose()?;
        Ok(sockets.map(|sockets| as_f64(sockets) / super::load::count(self.side.pids.len())))
    }

    /// Fails if Skep's replicas have applied the load differently.
    pub(super) async fn check_replicas(&self) -> Result<(), Fault> {
        match &self.servers {
            SubjectServers::Skep(cluster) => cluster.check_replicas().await,
            SubjectServers::Rival { .. } => Ok(()),
        }
    }

    /// Returns how many files of a size each user reads.
    pub(super) fn files_to_read(&self, file_bytes: u64) -> u64 {
        match file_bytes {
            FILE_BYTES if self.is_skep() => FILES,
            0..0x10_0000 => 10,
            _large => 1,
        }
    }

    /// Builds the search indexes if the load needs them, and returns the largest node's part.
    pub(super) async fn index(&self, load: ScaleLoad) -> Result<Option<f64>, Fault> {
        match &self.servers {
            SubjectServers::Skep(cluster) if load.mix == RequestMix::MixedIndexed => {
                Ok(Some(IndexSizes::build(cluster, &self.users).await?.largest_share()))
            }
            _no_index => Ok(None),
        }
    }

    /// Writes the files that the load reads, and reads each through every node of Skep.
    ///
    /// A node audits only the first of a user's repeated downloads. Three nodes would be past those
    /// writes within the warm-up, while twelve would still make one for most measured `GET`s.
    pub(super) async fn prepare(&mut self, load: ScaleLoad) -> Result<(), Fault> {
        let only_writes = matches!(load.mix, RequestMix::Puts | RequestMix::CommonPuts);
        if only_writes || !self.prepared.insert(load.file_bytes) {
            return Ok(());
        }
        let side = &self.side;
        let count = self.files_to_read(load.file_bytes);
        let is_written = self.is_skep() && load.file_bytes == FILE_BYTES;
        let readers = if self.is_skep() { side.pids.len() } else { 0 };
        try_join_all(self.users.iter().enumerate().map(|(place, user)| async move {
            let files = (0..count).map(|number| user.sized_file(number, load.file_bytes));
            let mut connection = side.connection(place);
            for (name, content) in files.clone().filter(|_file| !is_written) {
                user.client.perform(&mut connection, &Operation::Put(name, content)).await?;
            }
            for node in 0..readers {
                let mut connection = side.connection(node);
                for (name, content) in files.clone() {
                    let get = Operation::Get(name, content, None);
                    user.client.perform(&mut connection, &get).await?;
                }
            }
            Ok(())
        }))
        .await
        .map(drop)
    }
}
