//! The traits through which the API uses the node that runs it. The node implements them.
//!
//! Nothing here depends on HTTP. Both sides keep one invariant: data first, metadata last.
//! [`ChunkIo::write`] returns only when the bytes are durable under the write rule. The resulting
//! [`Written`] owns them, and is either consumed by a commit or dropped, which deletes the bytes.

mod cluster;
mod proposal;

use std::fmt;
use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use futures_util::Stream;
use futures_util::future::BoxFuture;
use serde::Serialize;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    Actor, Command, ContentAnswer, NewContent, TreeCommand, command, content_command, new_content,
    tree_command,
};
use skep_placement::ids::DatasourceId;
use skep_raft::errors::ProposeError;
use skep_raft::handle::Proposed;
pub use skep_raft::options::Clock;
use tokio::time::Instant;
use utoipa::ToSchema;

use crate::error_code::Failure;
pub use cluster::{ClusterAction, NewDatasource, PreparedAction};
pub use proposal::Proposal;

/// A stream of bytes. An error ends the stream; the bytes before it are correct but incomplete.
pub type ByteStream = Pin<Box<dyn Stream<Item = Result<Bytes, BodyError>> + Send>>;

/// The reason why a byte stream ended early.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BodyError {
    /// The client closed the connection or sent a malformed body.
    #[error("the transfer was interrupted: {0}")]
    Broken(String),
    /// No data arrived for this long.
    #[error("no data was received for {0:?}")]
    TooSlow(Duration),
    /// The body exceeded the size limit.
    #[error("the body is longer than the limit of {limit} bytes")]
    TooLong {
        /// The limit in bytes.
        limit: u64,
    },
    /// The body is larger than a quota that applies to it.
    #[error("the file is larger than the quota")]
    OverQuota,
    /// A chunk cannot be read because too few of its shards are reachable and intact.
    #[error("a part of the file cannot be read now: {0}")]
    Unreadable(String),
}

/// The parameters of [`ChunkIo::write`].
#[derive(Clone, Debug)]
pub struct ContentWriteRequest {
    /// The datasource that will store the content.
    pub datasource: DatasourceId,
    /// The user, who is recorded in registered uploads.
    pub actor: Actor,
    /// The length that the sender declared. Any other length causes [`WriteError::LengthMismatch`].
    pub expected_length: Option<u64>,
    /// Also compute the MD5.
    pub want_md5: bool,
    /// True for a part of a resumable upload. It always becomes a chunk list, and is committed with
    /// an `AppendUpload` command.
    pub is_part: bool,
    /// The id of the client request.
    pub request_id: String,
    /// The client's address, for the audit log.
    pub from: String,
    /// The system index of the authorization decision. A registered upload's commands carry it.
    pub rights_index: u64,
}

/// Durable content that no version references yet. Dropping it deletes the bytes.
#[derive(Debug)]
#[must_use = "dropped, what was written is deleted"]
pub struct Written {
    /// The length in bytes.
    pub size: u64,
    /// The BLAKE3 hash of the whole content.
    pub blake3: [u8; 32],
    /// The MD5 hash of the whole content, if requested.
    pub md5: Option<[u8; 16]>,
    /// The only handle to the stored bytes.
    pub content: Box<dyn UnnamedContent>,
}

impl Written {
    /// Inserts the content into `command`, which must be a `PutFile` without content, and proposes
    /// it to the datasource's group. The outcome determines whether the bytes are kept, so the
    /// caller has nothing to clean up. To retry after an error, write the content again.
    ///
    /// # Errors
    /// See [`ProposeError`].
    ///
    /// # Cancel safety
    /// The command continues if the future is dropped.
    pub async fn commit(
        self,
        command: impl Into<Proposal>,
        deadline: Instant,
    ) -> Result<Proposed, ProposeError> {
        self.content.commit(command.into(), deadline).await
    }
}

/// The stored bytes behind a [`Written`]. Dropping the value deletes them.
pub trait UnnamedContent: Send + Sync + fmt::Debug {
    /// See [`Written::commit`].
    fn commit(
        self: Box<Self>,
        proposal: Proposal,
        deadline: Instant,
    ) -> BoxFuture<'static, Result<Proposed, ProposeError>>;
}

/// Inserts content into a `PutFile` command, or a chunk list into an `AppendUpload` command.
///
/// # Panics
/// For any other command, because the content would be acknowledged but unreferenced.
#[must_use]
pub fn with_content(mut command: Command, content: NewContent) -> Command {
    if let Some(command::What::Content(inner)) = &mut command.what
        && let Some(content_command::What::AppendUpload(append)) = &mut inner.what
        && let Some(new_content::From::Chunks(list)) = &content.from
    {
        append.chunks.clone_from(&list.chunks);
        return command;
    }
    let Some(command::What::Tree(TreeCommand { what: Some(tree_command::What::PutFile(put)) })) =
        &mut command.what
    else {
        panic!("only a PutFile command can reference new content");
    };
    put.content = Some(content);
    command
}

/// The reason why a write failed.
#[derive(Debug, thiserror::Error)]
pub enum WriteError {
    /// The body ended with an error.
    #[error(transparent)]
    Body(#[from] BodyError),
    /// The body was shorter or longer than declared.
    #[error("{expected} bytes were announced but {got} were received")]
    LengthMismatch {
        /// The declared length in bytes.
        expected: u64,
        /// A lower bound on the number of bytes received.
        got: u64,
    },
    /// Fewer failure domains are reachable than the write rule needs.
    #[error("{why}")]
    Unavailable {
        /// A message that names the unreachable domains.
        why: String,
        /// The delay after which the client may retry.
        retry_after: Duration,
    },
    /// No device has room.
    #[error("{why}")]
    NoSpace {
        /// A message that names the full devices.
        why: String,
    },
    /// The byte budget's queue is full.
    #[error("too many writes are waiting for memory")]
    TooBusy,
    /// A command of a registered upload failed.
    #[error(transparent)]
    Metadata(#[from] ProposeError),
}

/// The parameters of [`ChunkIo::read`].
#[derive(Clone, Debug)]
pub struct ReadRequest {
    /// The datasource that stores the content.
    pub datasource: DatasourceId,
    /// The record id of the user whose memory share is charged. Empty for the cluster's own reads.
    pub reader: Bytes,
    /// The first manifest page for the requested range. Further pages are fetched by its content
    /// id.
    pub first: ContentAnswer,
    /// The file offset of the first byte.
    pub offset: u64,
    /// The number of bytes. `offset + length` must not exceed the file's size.
    pub length: u64,
}

/// Writes and reads contents in chunks over the devices of the cluster.
pub trait ChunkIo: Send + Sync {
    /// Reads the whole body and makes it durable under the write rule: inline, as a chunk list, or,
    /// if it is large or slow, as a registered upload. Commit the result promptly, because the
    /// commit does not check for devices that have failed since.
    ///
    /// # Errors
    /// A failed write leaves nothing that a version could reference. The caller need not clean up.
    ///
    /// # Cancel safety
    /// Dropping the future deletes the bytes written so far.
    fn write<'a>(
        &'a self,
        request: ContentWriteRequest,
        body: ByteStream,
    ) -> BoxFuture<'a, Result<Written, WriteError>>;

    /// Streams a range. If data cannot be read correctly, the stream ends with an error. It never
    /// yields wrong bytes and is never silently truncated.
    fn read(&self, request: ReadRequest) -> ByteStream;
}

/// Reports the state of the node and the cluster.
pub trait NodePort: Send + Sync {
    /// Reports whether this node should receive requests.
    fn ready(&self) -> Readiness;

    /// Renders all metrics in the Prometheus text format, with help texts.
    fn metrics_text(&self) -> String;

    /// Returns the key that seals secrets in the metadata. All nodes have the same one.
    fn sealing_key(&self) -> zeroize::Zeroizing<[u8; 32]>;

    /// Returns the cluster status as this node sees it. Takes bounded time: components that do not
    /// respond are reported as silent.
    fn status<'a>(&'a self) -> BoxFuture<'a, ClusterStatus>;

    /// Like [`NodePort::status`], but may reuse a status that is up to a second old.
    fn recent_status(&self) -> BoxFuture<'_, ClusterStatus> {
        self.status()
    }

    /// Returns the names of the node's running background tasks.
    fn tasks(&self) -> Vec<String>;

    /// Checks an action and returns the command that carries it out.
    ///
    /// # Errors
    /// Fails for invalid settings, and for a node or device that is unknown or still responds.
    fn prepare<'a>(
        &'a self,
        view: &'a SystemView,
        action: ClusterAction,
    ) -> BoxFuture<'a, Result<PreparedAction, Failure>>;
}

/// A cryptographically secure random source.
pub trait Random: Send + Sync {
    /// Fills the buffer. Terminates the process if the system cannot provide randomness.
    fn fill(&self, buffer: &mut [u8]);
}

impl fmt::Debug for dyn ChunkIo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ChunkIo")
    }
}

impl fmt::Debug for dyn NodePort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("NodePort")
    }
}

impl fmt::Debug for dyn Random {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Random")
    }
}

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
    /// All nodes that were not removed.
    pub nodes: Vec<NodeStatus>,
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
    /// The number of chunks stored with a weaker code than the current profile, within the scanned
    /// part of the repair queues.
    pub below_profile: u64,
    /// True if the repair queues were only partly scanned, so that `below_profile` is a lower
    /// bound.
    pub below_profile_at_least: bool,
    /// Bytes awaiting garbage collection: unreferenced contents, and instances that devices have
    /// yet to delete.
    pub awaiting_collection_bytes: u64,
    /// The space that all devices take, by purpose.
    pub disk: DiskUsage,
    /// Logical bytes of permanently deleted entries that are kept until their history expires.
    pub unlinked_bytes: u64,
    /// The first hundred workspace and user quotas, with their usage.
    pub quotas: Vec<QuotaStatus>,
    /// Unfinished jobs.
    pub jobs: Vec<JobStatus>,
    /// Warnings for the operator, for example about unprotected or missing data.
    pub warnings: Vec<String>,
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
    /// `active` or `draining`.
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
    /// `active`, `draining`, `failed` or `silent`.
    pub state: String,
    /// The capacity of the file system.
    pub total_bytes: u64,
    /// The free space in the file system.
    pub free_bytes: u64,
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
    /// The applied index of the responding replica.
    pub applied: u64,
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
    /// Bytes on devices and inline, all shards counted.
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
    /// The number of locks, including expired ones that have not been removed yet.
    pub locks: u64,
    /// The limit on stored bytes. 0 means unlimited.
    pub quota_bytes: u64,
    /// The limit on entries. 0 means unlimited.
    pub quota_entries: u64,
    /// The name of the versioning policy in force.
    pub policy: String,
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
    /// Bytes used on devices (counting all shards) or in the metadata.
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
