//! The options and injected dependencies of a node's metadata.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use skep_placement::ids::{BootNumber, ClusterId, Generation, NodeId, RaftId};
use tokio::io::{AsyncRead, AsyncWrite};
use tonic::transport::Channel;

use crate::errors::PeerError;
use crate::store::StoreFactory;

/// A wall clock. It is injected so that simulations can control time.
pub trait Clock: Send + Sync {
    /// Returns the microseconds since the Unix epoch.
    fn now_micros(&self) -> u64;

    /// Returns true if the jumps of this clock stand for time that has passed, as in a simulation.
    /// Otherwise they make no data older.
    fn skips_time(&self) -> bool {
        false
    }
}

impl<F: Fn() -> u64 + Send + Sync> Clock for F {
    fn now_micros(&self) -> u64 {
        self()
    }
}

/// Provides connections to other nodes.
pub trait Peers: Send + Sync {
    /// Returns a channel to `node` that verifies the node's certificate.
    ///
    /// # Errors
    /// The node has no known address.
    fn channel(&self, node: NodeId) -> Result<Channel, PeerError>;

    /// Returns a channel for calls that are made for clients. It should have its own connection, so
    /// that their replies do not delay heartbeats.
    ///
    /// # Errors
    /// The node has no known address.
    fn channel_for_clients(&self, node: NodeId) -> Result<Channel, PeerError> {
        self.channel(node)
    }

    /// Opens a connection that `node` passes to [`crate::handle::Metadata::serve_line`]. With
    /// `None`, small calls use a stream on the node's channel instead.
    ///
    /// # Errors
    /// The node cannot be reached.
    fn connect_line(&self, _node: NodeId) -> ConnectingLine<'_> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Completes when `node` gets another address. Its lines are then opened again, so that a wrong
    /// address shows at once, and not only when an old connection breaks.
    fn address_changed(&self, _node: NodeId) -> BoxFuture<'_, ()> {
        Box::pin(std::future::pending())
    }

    /// Lists the nodes that can be reached without a readable replica of the system group.
    fn known(&self) -> Vec<NodeId> {
        Vec::new()
    }
}

/// An encrypted connection between two nodes that have verified each other's certificates.
pub trait LineConnection: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> LineConnection for T {}

/// The future of [`Peers::connect_line`].
pub type ConnectingLine<'a> = BoxFuture<'a, Result<Option<Box<dyn LineConnection>>, PeerError>>;

/// The caller's identity, taken from its certificate. The node adds it to the extensions of each
/// request, and calls without it are rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerIdentity {
    /// The calling node.
    pub node: NodeId,
}

/// The default free-space floor, as a percentage of the file system. Below the floor, only commands
/// that free space are accepted.
pub const FREE_SPACE_FLOOR_PERCENT: u64 = 5;

/// The upper limit of the free-space floor in bytes, however large the file system is.
pub const FREE_SPACE_FLOOR_BYTES_MAX: u64 = 8 << 30;

/// Measures the file system of the data folder.
pub trait FreeSpace: Send + Sync {
    /// Returns the free and total bytes, or `None` if unknown, in which case no floor is enforced.
    fn free_and_total(&self) -> Option<(u64, u64)>;
}

/// A hook that runs once, with a message, on a fatal error. In production it terminates the
/// process.
pub type OnFatal = Arc<dyn Fn(&str) + Send + Sync>;

/// Lists a folder on each of the node's devices, for end marks and spare copies. The folders need
/// not exist yet. It blocks.
pub type DeviceFolderList = Arc<dyn Fn() -> Vec<PathBuf> + Send + Sync>;

/// The options for starting a node's metadata.
#[derive(Clone)]
pub struct MetadataOptions {
    /// The cluster's id.
    pub cluster: ClusterId,
    /// This node's id.
    pub node: NodeId,
    /// This process's boot number.
    pub boot: BootNumber,
    /// The folder for the log and the groups' states.
    pub data_dir: PathBuf,
    /// The folders on other disks, or `None` to keep nothing outside `data_dir`.
    pub device_folders: Option<DeviceFolderList>,
    /// The Raft id of the local system replica: 1 on the first node, otherwise the id from the join
    /// response. May be `None` if the replica already exists.
    pub system_raft_id: Option<RaftId>,
    /// The system group's generation from the join response, used until the local replica has it.
    pub system_generation: Generation,
    /// Allows an empty log. Set this only on a node's first start.
    pub first_start: bool,
    /// Opens the state store of each replica.
    pub stores: Arc<dyn StoreFactory>,
    /// The node's clock.
    pub clock: Arc<dyn Clock>,
    /// A number that differs between restarts. It seeds the log's salts and names this process.
    pub salt: u32,
    /// Terminates the process after a fatal error.
    pub on_fatal: OnFatal,
    /// Measures the data folder's free space. The default asks the file system.
    pub free_space: Arc<dyn FreeSpace>,
    /// The percentage of free space, at most 50, below which only commands that free space are
    /// accepted. The floor is capped at [`FREE_SPACE_FLOOR_BYTES_MAX`].
    pub free_space_floor_percent: u64,
    /// The interval between a leader's heartbeats.
    pub heartbeat: Duration,
    /// The minimum time without a leader before a voter starts an election.
    pub election_timeout_min: Duration,
    /// The maximum time without a leader before a voter starts an election.
    pub election_timeout_max: Duration,
    /// The size of a log segment in bytes.
    pub log_segment_bytes: u64,
    /// The maximum size of this node's log in bytes, across all groups.
    pub log_kept_bytes: u64,
    /// The memory for the log's newest entries.
    pub log_cache_bytes: usize,
    /// The number of log bytes that triggers a snapshot.
    pub snapshot_log_bytes: u64,
    /// The number of commands that triggers a snapshot.
    pub snapshot_commands: u64,
    /// The number of entries retained before a snapshot, for followers that lag slightly.
    pub kept_entries: u64,
    /// The interval between reconciler runs.
    pub reconcile_interval: Duration,
    /// The time until an unresponsive voter is replaced, unless the cluster overrides it.
    pub silent_voter: Duration,
    /// The time for which a voter must have been fit to lead before it is made leader to balance
    /// the load.
    pub spread_leaders_after: Duration,
    /// The interval at which other nodes' clocks are sampled.
    pub clock_interval: Duration,
    /// The interval at which a group's leader closes idle sessions.
    pub session_sweep_interval: Duration,
    /// The interval at which a datasource's leader aborts expired uploads.
    pub upload_sweep_interval: Duration,
    /// The interval at which a datasource's leader prunes versions and history and reaps deleted
    /// entries.
    pub prune_sweep_interval: Duration,
    /// The grace period for which an unreferenced content stays readable before its chunks are
    /// deleted. At least one second.
    pub collect_after: Duration,
}

impl fmt::Debug for MetadataOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MetadataOptions")
            .field("cluster", &self.cluster)
            .field("node", &self.node)
            .field("boot", &self.boot)
            .field("data_dir", &self.data_dir)
            .finish_non_exhaustive()
    }
}

/// A node's identity and data folder, which have no defaults.
#[derive(Clone, Debug)]
pub struct NodeIdentity {
    /// The cluster's id.
    pub cluster: ClusterId,
    /// This node's id.
    pub node: NodeId,
    /// This process's boot number.
    pub boot: BootNumber,
    /// The folder for the log and the groups' states.
    pub data_dir: PathBuf,
}

impl MetadataOptions {
    /// Creates options with production defaults.
    #[must_use]
    pub fn new(
        identity: NodeIdentity,
        stores: Arc<dyn StoreFactory>,
        clock: Arc<dyn Clock>,
        on_fatal: OnFatal,
    ) -> Self {
        let free_space = Arc::new(FileSystemSpace { folder: identity.data_dir.clone() });
        Self {
            cluster: identity.cluster,
            node: identity.node,
            boot: identity.boot,
            data_dir: identity.data_dir,
            device_folders: None,
            system_raft_id: None,
            system_generation: Generation(1),
            first_start: false,
            stores,
            clock,
            salt: u32::try_from(identity.boot.0).unwrap_or(u32::MAX),
            on_fatal,
            free_space,
            free_space_floor_percent: FREE_SPACE_FLOOR_PERCENT,
            heartbeat: Duration::from_millis(250),
            election_timeout_min: Duration::from_secs(1),
            election_timeout_max: Duration::from_secs(2),
            log_segment_bytes: crate::log::limits::SEGMENT_BYTES_MAX,
            log_cache_bytes: crate::log::limits::CACHE_BYTES_MAX,
            log_kept_bytes: crate::log::limits::KEPT_BYTES_MAX,
            snapshot_log_bytes: 64 * 1024 * 1024,
            snapshot_commands: 100_000,
            kept_entries: 1_000,
            reconcile_interval: Duration::from_secs(1),
            silent_voter: Duration::from_secs(15 * 60),
            spread_leaders_after: Duration::from_secs(10),
            clock_interval: Duration::from_secs(2),
            session_sweep_interval: Duration::from_secs(10 * 60),
            upload_sweep_interval: Duration::from_secs(60),
            prune_sweep_interval: Duration::from_secs(10),
            collect_after: Duration::from_secs(24 * 3_600),
        }
    }

    /// Returns the current folders on the node's devices. Blocks.
    pub(crate) fn list_device_folders(&self) -> Vec<PathBuf> {
        self.device_folders.as_ref().map(|list| list()).unwrap_or_default()
    }

    /// Checks everything that can be checked without the disk.
    ///
    /// # Errors
    /// Returns one message per invalid option.
    pub fn validate(&self) -> Result<(), Vec<String>> {
        let mut faults = Vec::new();
        if self.heartbeat < Duration::from_millis(10) {
            faults.push("the heartbeat is shorter than 10 ms".to_owned());
        }
        if self.election_timeout_min < self.heartbeat.saturating_mul(2) {
            faults.push("the shortest election time-out is less than two heartbeats".to_owned());
        }
        if self.election_timeout_max <= self.election_timeout_min {
            faults.push("the longest election time-out is not longer than the shortest".to_owned());
        }
        if self.free_space_floor_percent > 50 {
            faults.push("the free-space floor is above 50 %".to_owned());
        }
        if self.snapshot_log_bytes == 0 || self.snapshot_commands == 0 {
            faults.push("the snapshot thresholds must be greater than zero".to_owned());
        }
        if self.log_kept_bytes < self.log_segment_bytes.saturating_mul(4) {
            faults.push("fewer than four segments of log are kept".to_owned());
        }
        if self.reconcile_interval.is_zero()
            || self.clock_interval.is_zero()
            || self.session_sweep_interval.is_zero()
            || self.upload_sweep_interval.is_zero()
            || self.prune_sweep_interval.is_zero()
        {
            faults.push("all intervals must be greater than zero".to_owned());
        }
        if self.collect_after < Duration::from_secs(1) {
            faults.push("the grace period (collect_after) is less than a second".to_owned());
        }
        if faults.is_empty() { Ok(()) } else { Err(faults) }
    }
}

/// Measures a folder's free space with `statvfs`.
struct FileSystemSpace {
    folder: PathBuf,
}

impl FreeSpace for FileSystemSpace {
    fn free_and_total(&self) -> Option<(u64, u64)> {
        let found = rustix::fs::statvfs(&self.folder).ok()?;
        Some((
            found.f_bavail.checked_mul(found.f_frsize)?,
            found.f_blocks.checked_mul(found.f_frsize)?,
        ))
    }
}
