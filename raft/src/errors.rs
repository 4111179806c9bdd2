//! Errors from starting, querying and changing the metadata, and how callers can handle them.

use std::path::PathBuf;
use std::time::Duration;

use skep_metadata::wire::meta::v1::Rejection;
use skep_placement::ids::{GroupId, NodeId};

/// The time that a caller is advised to wait before it retries.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// A failure to start a node's metadata. The node must not serve requests.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The options are invalid.
    #[error("invalid metadata options: {}", faults.join("; "))]
    Options {
        /// One message per invalid option.
        faults: Vec<String>,
    },
    /// The log cannot be opened.
    #[error(transparent)]
    Log(#[from] crate::log::LogError),
    /// The folder of a group's replica cannot be used.
    #[error("the replica of group {group} in {folder} cannot be opened: {problem}")]
    Replica {
        /// The replica's group.
        group: GroupId,
        /// The replica's folder.
        folder: String,
        /// A description of the problem.
        problem: String,
    },
    /// The other nodes have shown that the folder is an old copy.
    #[error(
        "this node was put back to a copy from before its cluster grew. Remove it with `skep node \
         remove`, and let it join again with empty folders. Only if all other nodes are gone for \
         good, delete {} instead",
        mark.display()
    )]
    RolledBack {
        /// The file that records the finding.
        mark: PathBuf,
    },
    /// An earlier process was put back to a live snapshot, together with this log.
    #[error(
        "this node was put back to a snapshot, so it must rejoin, and that needs a quorum of the \
         other nodes. Start them, or run `skep recover` on one. Only if all of them are gone for \
         good, delete {} instead",
        mark.display()
    )]
    OutdatedLog {
        /// The file that records the finding.
        mark: PathBuf,
    },
    /// The node has no replica of the system group, and the options specify none to create.
    #[error(
        "the log of this node lacks the system group, in which the node may have voted. Mount the \
         right data folder, or remove the node with `skep node remove` and let it join again with \
         empty folders"
    )]
    NoSystemReplica,
    /// The system group replica in the log differs from the one in the options.
    #[error(
        "the log of this node holds replica {found} of the system group, but the node is \
         configured as replica {expected}: correct the configured folder"
    )]
    OtherSystemReplica {
        /// The Raft id in the options.
        expected: u64,
        /// The Raft id in the log.
        found: u64,
    },
}

/// The reason why a command failed or has an unknown outcome.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum ProposeError {
    /// The state machine rejected the command. Nothing was changed.
    #[error("refused: {0:?}")]
    Rejected(Rejection),
    /// The command was not proposed. A retry may succeed.
    #[error("the metadata is not available: {why}")]
    Unavailable {
        /// A human-readable reason.
        why: String,
        /// The time to wait before retrying.
        retry_after: Duration,
    },
    /// The command may have been applied, or may be applied later. Never retry it under a new id.
    #[error("it is unknown whether the command was applied: {why}")]
    Unknown {
        /// A human-readable reason.
        why: String,
    },
    /// Too many commands are queued. The command was not proposed.
    #[error("too many commands are queued; try again later")]
    TooBusy,
    /// The command exceeds the maximum size of a log entry.
    #[error("the command has {bytes} bytes, the limit is {limit}")]
    TooLarge {
        /// The command's encoded length.
        bytes: u64,
        /// The maximum length in bytes.
        limit: u64,
    },
    /// The leader's disk is nearly full, so it accepts only commands that free space.
    #[error("the metadata disk is nearly full")]
    NoSpace,
    /// There is no such group.
    #[error("there is no group {0}")]
    NoSuchGroup(GroupId),
}

/// A failed query. A missing entry is reported in the answer, never as an error.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum QueryError {
    /// No linearizable answer was available before the deadline.
    #[error("the metadata is not available: {why}")]
    Unavailable {
        /// A human-readable reason.
        why: String,
        /// The time to wait before retrying.
        retry_after: Duration,
    },
    /// There is no such group.
    #[error("there is no group {0}")]
    NoSuchGroup(GroupId),
    /// The query was stopped at its limit of memory. Every replica would stop it too.
    #[error("the query needs too much memory; ask for less at once")]
    TooLarge,
}

/// The end of the error text with which the calls of a removed node are refused.
pub const REMOVED: &str = "was removed from the cluster";

/// The side of a refused call that was removed from the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemovedNode {
    /// The called node refuses the caller's certificate.
    Caller,
    /// The called node has learned of its own removal, and serves nothing.
    Called,
}

impl RemovedNode {
    /// Decodes a refusal, which is marked by its code and by [`REMOVED`].
    #[must_use]
    pub fn of(status: &tonic::Status) -> Option<Self> {
        match (status.code(), status.message().rsplit_once(REMOVED)?) {
            (tonic::Code::PermissionDenied, (_, "")) => Some(Self::Caller),
            (tonic::Code::Unavailable, _) => Some(Self::Called),
            _ => None,
        }
    }
}

/// The error text with which the calls of a superseded process are refused.
pub(crate) const SUPERSEDED: &str = "the caller is an older process of its node";

impl QueryError {
    /// Creates the error for a transient failure.
    pub(crate) fn unavailable(why: impl Into<String>) -> Self {
        QueryError::Unavailable { why: why.into(), retry_after: RETRY_AFTER }
    }
}

impl ProposeError {
    /// Creates the error for a command that was definitely not proposed.
    pub(crate) fn unavailable(why: impl Into<String>) -> Self {
        ProposeError::Unavailable { why: why.into(), retry_after: RETRY_AFTER }
    }
}

/// A failure to get a channel to another node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("node {node} cannot be reached: {why}")]
pub struct PeerError {
    /// The unreachable node.
    pub node: NodeId,
    /// A human-readable reason.
    pub why: String,
}
