//! The errors of the device store, with one enum per kind of operation.

use std::io;
use std::path::{Path, PathBuf};

use super::identity::{DeviceIdentity, IDENTITY_FILE};
use super::options::OptionFault;
use super::segment::RecordFault;
use super::shard::HeaderFault;
use crate::folder_format::refusal;

/// An error from opening a device. Messages include the folder and a remedy.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The options are invalid.
    #[error(
        "the device's options are invalid: {}",
        .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
    )]
    Options(Vec<OptionFault>),
    /// The folder does not exist.
    #[error(
        "the device folder {} does not exist: create it or mount its disk, then start again",
        .folder.display()
    )]
    Missing {
        /// The folder.
        folder: PathBuf,
    },
    /// The folder has no identity file, and initialization was not requested.
    #[error(
        "the folder {} is not a device of Skep ({IDENTITY_FILE} is missing): mount the disk that \
         belongs there, or an empty one to replace it",
        .folder.display()
    )]
    NotADevice {
        /// The folder.
        folder: PathBuf,
    },
    /// The folder for a new device is not empty.
    #[error(
        "the folder {} is not empty: a new device needs an empty one; choose another, or \
         move its files away",
        .folder.display()
    )]
    NotEmpty {
        /// The folder.
        folder: PathBuf,
    },
    /// Another process has locked the folder.
    #[error(
        "the device folder {} is in use by another process: stop the other skep, or give this \
         one a folder of its own",
        .folder.display()
    )]
    Locked {
        /// The folder.
        folder: PathBuf,
    },
    /// The folder belongs to a different device.
    #[error(
        "the folder {} is {found}, but {expected} belongs there: mount the right disk, or empty \
         the folder if it is a copy",
        .folder.display()
    )]
    Foreign {
        /// The folder.
        folder: PathBuf,
        /// The identity stored in the folder.
        found: DeviceIdentity,
        /// The identity that the node expects.
        expected: DeviceIdentity,
    },
    /// The folder is a copy of the original device folder.
    #[error(
        "the folder {} is a copy of {identity}: start with the original; if the original will \
         never be used again, run `skep device adopt` on the copy",
        .folder.display()
    )]
    Cloned {
        /// The folder.
        folder: PathBuf,
        /// The device that was copied.
        identity: DeviceIdentity,
    },
    /// The folder has a format that this release cannot read.
    #[error("{}", refusal("device", folder, *found))]
    Format {
        /// The folder.
        folder: PathBuf,
        /// The stored format version.
        found: u32,
    },
    /// The identity file is corrupt.
    #[error(
        "{IDENTITY_FILE} in {} is damaged: run `skep device adopt` on the folder, which writes it \
         again",
        .folder.display()
    )]
    IdentityDamaged {
        /// The folder.
        folder: PathBuf,
    },
    /// The index can be neither opened nor rebuilt.
    #[error(
        "the index of the device in {} can't be opened or rebuilt: {source}",
        .folder.display()
    )]
    Index {
        /// The folder.
        folder: PathBuf,
        /// The underlying index error.
        source: IndexError,
    },
    /// A file system operation failed.
    #[error("{} can't be used: {source}", .path.display())]
    Io {
        /// The file or folder.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
}

impl OpenError {
    pub(super) fn io(path: &Path, source: io::Error) -> Self {
        OpenError::Io { path: path.to_owned(), source }
    }
}

/// An error from the shard index.
#[derive(Debug, thiserror::Error)]
pub enum IndexError {
    /// The key-value backend failed.
    #[error("the index backend failed: {detail}")]
    Backend {
        /// The backend's error message.
        detail: String,
    },
    /// A key or value cannot be decoded.
    #[error("the index holds an entry that is damaged or of another format")]
    Damaged,
}

/// An error from storing a shard.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PutError {
    /// The header is invalid.
    #[error("the shard is refused: {0}")]
    Header(HeaderFault),
    /// The payload length or the number of checksums does not match the header.
    #[error("the shard's payload or checksums do not match the length in its header")]
    Length,
    /// A block was corrupted in transit. Send the shard again.
    #[error("block {block} of the shard fails its checksum")]
    Checksum {
        /// The index of the first corrupt block.
        block: u32,
    },
    /// A shard with the same key but different content exists. It is left unchanged.
    #[error("the shard is already stored with different content")]
    Conflict,
    /// Only the reserved space is left.
    #[error("the device is full")]
    Full,
    /// The device has failed. A write in flight may or may not have been stored.
    #[error("the device no longer accepts writes: {reason}")]
    Failed {
        /// The cause of the failure.
        reason: String,
    },
    /// The store was closed.
    #[error("the device is closed")]
    Closed,
}

/// An error from deleting a shard, compacting or closing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChangeError {
    /// Even the reserved space is used up.
    #[error("the device is full")]
    Full,
    /// The device has failed. The change may or may not be durable.
    #[error("the device no longer accepts writes: {reason}")]
    Failed {
        /// The cause of the failure.
        reason: String,
    },
    /// The store was closed.
    #[error("the device is closed")]
    Closed,
}

/// An error from reading a shard.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The shard is not on this device.
    #[error("the shard is not on this device")]
    NotFound,
    /// The block range is empty or starts past the end of the shard.
    #[error("the shard has {blocks} blocks")]
    OutOfRange {
        /// The number of blocks in the shard.
        blocks: u32,
    },
    /// The stored record is damaged. The device has sent an event about it.
    #[error("the stored shard is damaged: {0}")]
    Corrupt(RecordFault),
    /// The read failed, but the shard may be intact. Use another shard or retry later.
    #[error("the shard can't be read now: {0}")]
    Unreadable(RecordFault),
    /// The index failed, which fails the device. The index is rebuilt at the next start.
    #[error("{0}")]
    Index(IndexError),
    /// The store was closed.
    #[error("the device is closed")]
    Closed,
}
