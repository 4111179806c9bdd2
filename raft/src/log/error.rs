//! The log's errors. Messages name the file and offset, and tell the operator what to do.

use std::io;
use std::sync::Arc;

use skep_placement::ids::{ClusterId, NodeId};

use super::GroupKey;

/// The advice appended to every report of corruption.
const ADVICE: &str = "Nothing was changed. Do not edit or delete the log: restore the file from an \
    exact copy, or start this node while the others have a quorum, so that it can rejoin them. If \
    no other node is left, see `skep backup --help` for --offline";

/// A failure of the log.
#[derive(Clone, Debug, thiserror::Error)]
pub enum LogError {
    /// A system call failed.
    #[error(
        "cannot {action} the log file {file}: {source}. The node is stopping because the state on \
         disk is unknown; check the device, then start the node again"
    )]
    Io {
        /// The failed operation, as a verb.
        action: &'static str,
        /// The name of the file.
        file: String,
        /// The operating system's error.
        source: Arc<io::Error>,
    },
    /// A segment is corrupt.
    #[error("the log file {file} is damaged at byte {offset}: {problem}. {ADVICE}")]
    Damaged {
        /// The name of the file.
        file: String,
        /// The byte offset of the corruption.
        offset: u64,
        /// A description of the corruption.
        problem: String,
    },
    /// The folder belongs to another cluster.
    #[error(
        "the log file {file} belongs to cluster {found}, not to {expected}: this is the folder of \
         another cluster; correct the configured folder"
    )]
    WrongCluster {
        /// The name of the file.
        file: String,
        /// The configured cluster.
        expected: ClusterId,
        /// The cluster in the segment's header.
        found: ClusterId,
    },
    /// The folder belongs to another node.
    #[error(
        "the log file {file} belongs to node {found}, not to node {expected}: this is the folder \
         of another node or a copy of it; correct the configured folder"
    )]
    WrongNode {
        /// The name of the file.
        file: String,
        /// The configured node.
        expected: NodeId,
        /// The node in the segment's header.
        found: NodeId,
    },
    /// A segment has an unsupported format version.
    #[error(
        "the log file {file} has format version {found}, but this program supports version \
         {known}: start the version of skep that wrote it, or a newer one"
    )]
    UnknownVersion {
        /// The name of the file.
        file: String,
        /// The version in the segment's header.
        found: u32,
        /// The newest supported version.
        known: u32,
    },
    /// Another process uses the folder.
    #[error("the log folder {folder} is in use by another process: stop it first")]
    Locked {
        /// The path of the log folder.
        folder: String,
    },
    /// The folder contains no log, although this is not the node's first start.
    #[error(
        "the log folder {folder} holds no log, though this node had one: mount the right device or \
         correct the configured folder. If the log is lost, remove this node from the cluster and \
         let it join again. If no other node is left, see `skep backup --help` for --offline"
    )]
    Missing {
        /// The path of the log folder.
        folder: String,
    },
    /// An entry is too large to be stored.
    #[error("an entry of {length} bytes exceeds the limit of {limit} bytes")]
    TooLarge {
        /// The payload's length in bytes.
        length: usize,
        /// The limit in bytes.
        limit: usize,
    },
    /// A group's entries would not be consecutive.
    #[error("{key}: expected entry {expected}, but got entry {found}")]
    OutOfOrder {
        /// The affected replica.
        key: GroupKey,
        /// The expected next index.
        expected: u64,
        /// The index that was submitted.
        found: u64,
    },
    /// The group's log was removed from this node.
    #[error("{key} was removed from this node's log")]
    Removed {
        /// The affected replica.
        key: GroupKey,
    },
    /// The log already holds the maximum number of groups.
    #[error("the log already holds the maximum of {limit} groups")]
    TooManyGroups {
        /// The maximum number of groups.
        limit: usize,
    },
    /// The log was closed or has failed. Only acknowledged requests are known to be durable.
    #[error("the log has stopped: {reason}")]
    Stopped {
        /// The reason for stopping.
        reason: Arc<str>,
    },
}

impl LogError {
    /// Creates the error for a failed system call.
    pub(crate) fn io(action: &'static str, file: impl Into<String>, source: io::Error) -> Self {
        LogError::Io { action, file: file.into(), source: Arc::new(source) }
    }

    /// Creates the error for corruption at an offset of a file.
    pub(crate) fn damaged(
        file: impl Into<String>,
        offset: u64,
        problem: impl Into<String>,
    ) -> Self {
        LogError::Damaged { file: file.into(), offset, problem: problem.into() }
    }
}

impl From<LogError> for io::Error {
    fn from(error: LogError) -> Self {
        let kind = match &error {
            LogError::Io { source, .. } => source.kind(),
            LogError::Damaged { .. } | LogError::UnknownVersion { .. } => {
                io::ErrorKind::InvalidData
            }
            LogError::Missing { .. } | LogError::Removed { .. } => io::ErrorKind::NotFound,
            LogError::Locked { .. } => io::ErrorKind::WouldBlock,
            LogError::Stopped { .. } => io::ErrorKind::BrokenPipe,
            LogError::WrongCluster { .. }
            | LogError::WrongNode { .. }
            | LogError::TooLarge { .. }
            | LogError::OutOfOrder { .. }
            | LogError::TooManyGroups { .. } => io::ErrorKind::InvalidInput,
        };
        io::Error::new(kind, error)
    }
}
