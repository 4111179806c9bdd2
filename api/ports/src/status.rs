//! The reports about the state of a node and of its cluster.

use serde::Serialize;
use utoipa::ToSchema;

use super::{
    BackupStatus, NodeSetup, ProgressStatus, ProtocolStatus, ScrubStatus, TransferStatus, Warning,
    WarningKind, WorkerStatus,
};
use crate::growth::StorageGrowth;
use crate::tolerance::{FailureMargin, ZoneMargin};

/// A node's readiness to serve requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct Readiness {
    /// True if the node should receive requests.
    pub ready: bool,
    /// The reasons why the node is not ready. Empty if it is ready.
    pub reasons: Vec<String>,
}

/// The state of the whole cluster, for people and scripts.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct ClusterStatus {
    /// The cluster's id as a UUID.
    pub cluster: String,
    /// The id of the node that produced this status.
    pub answered_by: u64,
    /// True if the cluster encrypts what it stores.
    pub encrypted: bool,
    /// All nodes that were not removed.
    pub nodes: Vec<NodeStatus>,
    /// The names of the twenty newest nodes that were removed and not forgotten.
    pub removed_nodes: Vec<String>,
    /// All devices that are not lost.
    pub devices: Vec<DeviceStatus>,
    /// All Raft groups.
    pub groups: Vec<GroupStatus>,
    /// All pools.
    pub pools: Vec<PoolStatus>,
    /// All datasources.
    pub datasources: Vec<DatasourceStatus>,
    /// The number of chunks awaiting repair.
    pub repair_queue: u64,
    /// The number of chunks in the repair queue that already survive all that their pool promises.
    pub harmless_chunks: u64,
    /// The number of chunks in the repair queue that have too few shards to be read.
    pub unreadable_chunks: u64,
    /// The number of chunks stored with a weaker code than the current profile.
    pub below_profile: u64,
    /// True if the repair queues were only partly scanned, so that `below_profile` is a lower
    /// bound.
    pub below_profile_at_least: bool,
    /// Bytes awaiting garbage collection: unreferenced contents, and instances that devices have
    /// yet to delete.
    pub awaiting_collection_bytes: u64,
    /// The space that all devices take, by purpose.
    pub disk: DiskUsage,
    /// The bytes of large files that still fit, in the pool that takes the fewest. It is `None`
    /// while too few devices work to take an upload.
    pub usable_bytes: Option<u64>,
    /// The details of that room.
    pub room: RoomStatus,
    /// The growth of the stored data, once the responding node has measured it for a day.
    pub growth: Option<StorageGrowth>,
    /// Logical bytes of permanently deleted entries that are kept until their history expires.
    pub unlinked_bytes: u64,
    /// Logical bytes of all versions of permanently deleted files, which `skep purge` frees.
    pub deleted_bytes: u64,
    /// The first hundred workspace and user quotas, with their usage.
    pub quotas: Vec<QuotaStatus>,
    /// The background workers of each node.
    pub workers: Vec<WorkerStatus>,
    /// The client protocols of each node. The overview leaves them out.
    pub protocols: Vec<ProtocolStatus>,
    /// The configuration of each responding node. The overview leaves it out.
    pub setups: Vec<NodeSetup>,
    /// The devices that repairs and moves are working on.
    pub transfers: TransferStatus,
    /// The checks of each group's replicas and shards.
    pub scrubs: Vec<ScrubStatus>,
    /// The progress of all moves and repairs, if there are any.
    pub progress: Option<ProgressStatus>,
    /// True if every chunk is known to have its profile's parity shards on responding devices,
    /// and every Raft group has all its voters, responding and intact.
    pub full_redundancy: bool,
    /// The further failures that both the contents and the metadata survive.
    pub can_fail: FailureMargin,
    /// The same for the loss of a whole zone, if the cluster has several named ones.
    pub zone_can_fail: Option<ZoneMargin>,
    /// True if the redundancy is full, no vote has to move, no node or device is leaving, and no
    /// data has to move, except harmless chunks that wait for a full device.
    pub settled: bool,
    /// The off-site backups.
    pub backup: BackupStatus,
    /// Unfinished jobs.
    pub jobs: Vec<JobStatus>,
    /// Warnings for the operator, for example about unprotected or missing data.
    #[schema(value_type = Vec<String>)]
    pub warnings: Vec<Warning>,
    /// The stable name of each warning's kind, in the same order, for example `node_silent`.
    #[schema(value_type = Vec<String>)]
    pub warning_kinds: Vec<WarningKind>,
    /// Commands that would free space. Unlike warnings, they need no action.
    pub advice: Vec<String>,
}

/// The room of the pool that takes the fewest further files.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct RoomStatus {
    /// The bytes of large files that would fit if the devices held no shards.
    pub capacity_bytes: u64,
    /// The usable bytes together with their parity, in the unit of `growth`.
    pub with_parity_bytes: u64,
    /// The names of the hardware in the lists below, as a phrase. It is `None` if the devices fill
    /// up together.
    pub limited_by: Option<String>,
    /// The ids of the devices that fill up first, while others have room left.
    pub limiting_devices: Vec<u64>,
    /// The ids of such nodes.
    pub limiting_nodes: Vec<u64>,
    /// The names of such zones.
    pub limiting_zones: Vec<String>,
}

/// The status of a node.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct NodeStatus {
    /// The node's id.
    pub id: u64,
    /// The node's name.
    pub name: String,
    /// The node's zone.
    pub zone: String,
    /// `active`, `draining` or `leaving`.
    pub state: String,
    /// True if the node is responding.
    pub alive: bool,
    /// The URL of the node's API.
    pub api: String,
    /// The node's RPC address, as `host:port`.
    pub rpc: String,
    /// The version of the node's binary.
    pub version: String,
    /// The milliseconds by which the node's clock is ahead of the cluster median, if known.
    pub clock_offset_ms: Option<i64>,
    /// The time since an unresponsive node last responded, if known.
    pub silent_seconds: Option<u64>,
    /// The expiry of the certificate that a responding node shows to the others, in seconds since
    /// the Unix epoch. The node renews it by itself.
    pub certificate_expires_at: Option<u64>,
}

/// The status of a device.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct DeviceStatus {
    /// The device's id.
    pub id: u64,
    /// The id of the device's node.
    pub node: u64,
    /// The device's directory.
    pub label: String,
    /// The device's share of the data, usually its size in GiB.
    pub weight: u64,
    /// `active`, `draining`, `leaving`, `full`, `failed` or `silent`.
    pub state: String,
    /// The capacity of the file system.
    pub total_bytes: u64,
    /// The free space in the file system.
    pub free_bytes: u64,
    /// The part of that which uploads may use. Devices on one file system each have a share.
    pub room_bytes: u64,
    /// A number that the devices of a node have in common if they are on one file system.
    pub file_system: Option<u64>,
    /// The size of the stored shards. Shards of deleted files count until they are collected.
    pub live_bytes: u64,
    /// The space still taken by deleted shards, which compaction will free.
    pub reclaimable_bytes: u64,
    /// The directory's size as `du` reports it: shards, reclaimable space and the device's own
    /// records.
    pub allocated_bytes: u64,
    /// The number of stored shards.
    pub shards: u64,
}

/// The status of a Raft group.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct GroupStatus {
    /// The group's id. 0 is the system group.
    pub id: u64,
    /// `system`, or the datasource's name.
    pub name: String,
    /// The leader's node id, if a leader is known.
    pub leader: Option<u64>,
    /// The voters' node ids.
    pub voters: Vec<u64>,
    /// The learners' node ids.
    pub learners: Vec<u64>,
    /// The number of log entries by which the slowest voter trails the leader, as seen by the
    /// leader.
    pub lag: u64,
    /// The age of the oldest entry that a member lacks, as seen by the leader.
    pub lag_ms: u64,
    /// The node id of the member that trails furthest, if any trails.
    pub lagging_node: Option<u64>,
    /// The index of the last entry that a quorum has stored.
    pub committed: u64,
    /// The bytes of the group's entries in the log of the responding replica.
    pub log_bytes: u64,
    /// The age of that replica's latest snapshot, if it has had one since its node started.
    pub snapshot_age_seconds: Option<u64>,
    /// The reason for the last election, if the leader responds: `only_voter`, `timeout`, or one
    /// of the transfers `shutdown`, `balance`, `preference`, `membership`, `clock`, `disk_full`,
    /// `damage`, `unreachable` and `slow_disk`.
    pub election_reason: Option<String>,
    /// The time since the last election, if the leader responds.
    pub election_seconds_ago: Option<u64>,
    /// The applied index of the responding replica.
    pub applied: u64,
    /// The current term, which grows with each election.
    pub term: u64,
    /// The number of log entries after the latest snapshot.
    pub entries_since_snapshot: u64,
    /// The id of the node that an operator wants to lead.
    pub preferred_leader: Option<u64>,
}

/// The status of a pool.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct PoolStatus {
    /// The pool's id.
    pub id: u64,
    /// The current erasure code, as `k+m`.
    pub code: String,
    /// The failure domain: `device`, `node` or `zone`.
    pub domain: String,
    /// True if the code adapts to the number of nodes.
    pub automatic: bool,
    /// True if a zone gets at most m shards of a chunk.
    pub protects_zones: bool,
    /// True if its stored chunks survive the loss of one zone, as far as the status knows.
    pub survives_zone: bool,
    /// False for a pool of an earlier release, until its hardware grows or `skep rebalance` is run.
    pub balanced: bool,
    /// The profile that the pool is about to take, as `k+m/domain`.
    pub next_profile: Option<String>,
    /// The number of placement groups.
    pub placement_groups: u32,
    /// The number of placement groups with fewer devices than shards.
    pub incomplete: u32,
}

/// The status of a datasource.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct DatasourceStatus {
    /// The datasource's id.
    pub id: u64,
    /// The datasource's name.
    pub name: String,
    /// The id of the datasource's pool.
    pub pool: u64,
    /// The number of files and folders.
    pub entries: u64,
    /// Bytes of current versions.
    pub logical_bytes: u64,
    /// Bytes that count towards the quota: all shards, and one copy of the inline contents.
    pub stored_bytes: u64,
    /// The number of live chunks.
    pub chunks: u64,
    /// Contents stored inline in the metadata.
    pub inlined: StoredClass,
    /// Small chunks, kept as whole copies.
    pub copies: StoredClass,
    /// Large chunks, erasure-coded.
    pub coded: StoredClass,
    /// True if the datasource's group responded. Otherwise its counters are zero.
    pub available: bool,
    /// The number of file versions, including current ones.
    pub versions: u64,
    /// Bytes awaiting garbage collection: unreferenced contents, and instances that devices have
    /// yet to delete.
    pub condemned_bytes: u64,
    /// Logical bytes of permanently deleted entries that are kept until their history expires.
    pub unlinked_bytes: u64,
    /// Logical bytes of all versions of permanently deleted files, which `skep purge` frees.
    pub deleted_bytes: u64,
    /// The part of `deleted_bytes` that the history has passed, and only the policy keeps.
    pub expired_bytes: u64,
    /// True if the datasource was only partly scanned, so that those two are lower bounds.
    pub deleted_at_least: bool,
    /// The number of locks, including expired ones that have not been removed yet.
    pub locks: u64,
    /// The limit on stored bytes. 0 means unlimited.
    pub quota_bytes: u64,
    /// The limit on entries. 0 means unlimited.
    pub quota_entries: u64,
    /// The name of the versioning policy in force.
    pub policy: String,
    /// True if an administrator has made the datasource read-only.
    pub frozen: bool,
    /// True if an administrator keeps the versioning policy from removing versions.
    pub pruning_paused: bool,
    /// Logical bytes of the versions that are not current, without `unlinked_bytes` and
    /// `expired_bytes`.
    pub old_version_bytes: u64,
}

/// The quota of a workspace, or of a user's home folder in a workspace.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct QuotaStatus {
    /// The owner of the quota: `workspace` or `user`.
    pub kind: String,
    /// The slug of the workspace.
    pub workspace: String,
    /// The owner of the home folder. Empty for the workspace root.
    pub login: String,
    /// Logical bytes of current versions.
    pub used_bytes: u64,
    /// The limit on logical bytes. 0 means unlimited.
    pub quota_bytes: u64,
    /// The number of files and folders.
    pub used_entries: u64,
    /// The limit on files and folders. 0 means unlimited.
    pub quota_entries: u64,
    /// True if the datasource responded. Otherwise the usage is zero.
    pub available: bool,
}

/// The disk space that devices take. The first four fields add up to the total.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct DiskUsage {
    /// Shards that are not condemned, including those of old versions and running uploads.
    pub live_bytes: u64,
    /// Shards that will be deleted after the grace period.
    pub condemned_bytes: u64,
    /// Deleted shards whose space compaction can free.
    pub reclaimable_bytes: u64,
    /// Indexes, record headers and padding.
    pub overhead_bytes: u64,
    /// The size of all device folders, as `du` reports it.
    pub total_bytes: u64,
}

/// The storage used by one size class. Content shared by several files counts once.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct StoredClass {
    /// Plaintext bytes.
    pub logical_bytes: u64,
    /// Bytes used on devices (counting all shards) or in the metadata (counting all voters).
    pub stored_bytes: u64,
}

/// The status of a job.
#[derive(Clone, Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct JobStatus {
    /// The job's id as a UUID.
    pub id: String,
    /// The kind of job, such as `copy`, `move` or `delete`.
    pub name: String,
    /// The user who started the job.
    pub login: String,
    /// The job's state, such as `queued` or `running`.
    pub state: String,
    /// The node that runs the job.
    pub node: Option<u64>,
    /// The progress, from 0 to 1,000.
    pub progress_permille: u64,
    /// The job's current activity, or the reason why it failed.
    pub message: String,
}

/// The status's lines about buckets.
#[derive(Debug)]
pub struct BucketFindings {
    /// The buckets whose policy has no effect.
    pub warnings: Vec<Warning>,
    /// The buckets that need attention, although nothing is wrong.
    pub advice: Vec<String>,
}

impl BucketFindings {
    /// Adds the lines to a status.
    pub fn add_to(self, status: &mut ClusterStatus) {
        status.warnings.extend(self.warnings);
        status.advice.extend(self.advice);
    }
}
