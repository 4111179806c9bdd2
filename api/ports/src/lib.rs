//! Defines what the API and the storage share, so that neither depends on the other: the trait
//! [`ChunkIo`], the types of the status, and the [errors](error_code) that clients see.
//!
//! Both sides keep one invariant: a file's bytes are durable before any metadata refers to them.
//! [`ChunkIo::write`] returns only when the bytes are durable under the write rule. The resulting
//! [`Written`] owns them, and is either consumed by a commit or dropped, which deletes the bytes.
//!
//! The *write rule* says on how many failure domains a chunk must be durable before it is
//! acknowledged.

#![expect(clippy::missing_panics_doc, reason = "only Skep itself calls this crate")]

mod backup;
mod cluster;
pub mod drain_estimate;
pub mod error_code;
pub mod growth;
pub mod limits;
mod node_details;
pub mod outside;
pub mod peer_requests;
mod proposal;
pub mod protocols;
pub mod scanning;
mod scrub;
pub mod secret;
mod status;
pub mod tls;
pub mod tolerance;
pub mod transfer_retry;
mod warning;
mod warning_kind;
mod workers;

use std::fmt;
use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use futures_util::Stream;
use futures_util::future::BoxFuture;
use skep_metadata::wire::meta::v1::{
    Actor, Command, ContentAnswer, NewContent, TreeCommand, command, content_command, new_content,
    tree_command,
};
use skep_placement::ids::{DatasourceId, RecordId};
use skep_raft::errors::ProposeError;
use skep_raft::handle::Proposed;
pub use skep_raft::options::Clock;
use tokio::time::Instant;

use crate::error_code::Failure;
pub use backup::{BackupScheduleStatus, BackupStatus, RunningBackupStatus};
pub use cluster::{ActionMode, ClusterAction, NewDatasource, NodeReplacement, PreparedAction};
pub use node_details::{NodeSetup, ProtocolStatus, TransferStatus};
pub use proposal::Proposal;
pub use scrub::ScrubStatus;
pub use status::{
    BucketFindings, ClusterStatus, DatasourceStatus, DeviceStatus, DiskUsage, GroupStatus,
    JobStatus, NodeStatus, PoolStatus, QuotaStatus, Readiness, RoomStatus, StoredClass,
};
pub use warning::{Warning, WarningCause};
pub use warning_kind::{WarningKind, WarningSeverity};
pub use workers::{ProgressStatus, WorkerStatus};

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
    /// The account's other bodies in flight already exceed that quota.
    #[error("other unfinished uploads take the room; finish or abort them")]
    QuotaInFlight,
    /// The body does not have the digest that the request names.
    #[error("the received bytes do not match the {0} in the request; send the file again")]
    WrongDigest(&'static str),
    /// A chunk cannot be read because too few of its shards are reachable and intact.
    #[error("a part of the file cannot be read now: {0}")]
    Unreadable(String),
}

impl BodyError {
    /// Ends a response early, and keeps whether the server is at fault.
    pub fn after(failure: &Failure) -> Self {
        let why = failure.to_string();
        if failure.counts_as_failed() { Self::Unreadable(why) } else { Self::Broken(why) }
    }
}

/// The parameters of [`ChunkIo::write`].
#[derive(Clone, Debug)]
pub struct ContentWriteRequest {
    /// The datasource that will store the content.
    pub datasource: DatasourceId,
    /// The user, who is recorded in registered uploads.
    pub actor: Actor,
    /// The id of the account whose share of memory is charged.
    pub account: Bytes,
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

/// The stored bytes behind a [`Written`]. Dropping the value deletes them.
pub trait UnnamedContent: Send + Sync + fmt::Debug {
    /// Inserts the content into the command, which must be a `PutFile` without content, and
    /// proposes it to the datasource's group. The outcome determines whether the bytes are kept, so
    /// the caller has nothing to clean up. To retry after an error, write the content again.
    ///
    /// # Errors
    /// See [`ProposeError`].
    ///
    /// # Cancel safety
    /// The command continues if the future is dropped.
    fn commit(
        self: Box<Self>,
        proposal: Proposal,
        deadline: Instant,
    ) -> BoxFuture<'static, Result<Proposed, ProposeError>>;
}

/// Inserts content into a `PutFile` or `PutPart`, or a chunk list into an `AppendUpload`.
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
    if let Some(command::What::Content(inner)) = &mut command.what
        && let Some(content_command::What::PutPart(put)) = &mut inner.what
    {
        put.content = Some(content);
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
    /// The id of the account whose memory share is charged. Empty for the cluster's own reads.
    pub reader: Bytes,
    /// The connection that receives the bytes. It is closed if the read's memory is reclaimed.
    pub connection: Option<skep_admission::client_connection::ClientConnection>,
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

    /// Makes the chunks of an open upload durable under the write rule again, if devices have
    /// failed since they were written.
    ///
    /// # Errors
    /// The upload stays open, and keeps the repairs made so far.
    fn check_upload(
        &self,
        datasource: DatasourceId,
        upload: u64,
    ) -> BoxFuture<'_, Result<(), WriteError>>;

    /// Estimates the bytes that the devices of a datasource can still store, including parity.
    /// Returns `None` if too few of them have reported.
    fn room_bytes(&self, datasource: DatasourceId) -> Option<u64>;

    /// Streams a range. If data cannot be read correctly, the stream ends with an error. It never
    /// yields wrong bytes and is never silently truncated.
    fn read(&self, request: ReadRequest) -> ByteStream;

    /// Like [`Self::read`], but may verify whole chunks by their CRC-64 instead of their BLAKE3.
    /// This is only for the body of an answer: never store these bytes.
    fn read_for_client(&self, request: ReadRequest) -> ByteStream;
}

/// Returns the name of a user's home folder in a workspace with per-user folders. The name is the
/// user's id, because a login can be reassigned.
#[must_use]
pub fn home_name(user: RecordId) -> String {
    user.to_string()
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

impl fmt::Debug for dyn Random {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Random")
    }
}
