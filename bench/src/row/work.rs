//! The benchmark's workloads and their names.

use std::fmt;

use super::Unit;

/// The operation that a row's clients repeat, or the quantity that it measures. Sizes are in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Workload {
    /// Requests to Skep through S3.
    S3(S3Work),
    /// Writes new files of the given size.
    Put(u64),
    /// Reads whole files.
    Get {
        /// Bytes of each file.
        size: u64,
        /// True to drop the page cache first and read each file only once.
        cold: bool,
    },
    /// Reads ranges at random offsets.
    Range {
        /// Bytes of each file.
        size: u64,
        /// The length of each range.
        length: u64,
    },
    /// Creates the given number of empty files per request.
    CreateFiles(usize),
    /// Creates one folder per request.
    CreateFolder,
    /// Reads a file's metadata.
    Stat,
    /// Lists a page of a folder.
    List {
        /// Entries of the folder.
        entries: u64,
        /// Entries of a page.
        page: u64,
    },
    /// Writes the given number of tiny files per atomic batch.
    Batch(usize),
    /// Lists a page of a folder at a past instant.
    ListAt {
        /// Entries of the folder.
        entries: u64,
        /// Entries of a page.
        page: u64,
        /// The percentage of entries changed since. At 100, each entry was changed 20 times, and
        /// half of the entries were then deleted.
        changed: u64,
    },
    /// Lists a page of the current state of the [`Workload::ListAt`] folder.
    ListNow {
        /// Entries that the folder had.
        entries: u64,
        /// Entries of a page.
        page: u64,
        /// The percentage of changed entries, as in [`Workload::ListAt`].
        changed: u64,
    },
    /// Reads the past metadata of a file that has since changed.
    StatAt,
    /// Reads the past contents of files of the given size.
    GetAt(u64),
    /// Lists the 20 versions of a file.
    Versions,
    /// Reverts a file to one of its first two versions.
    Revert,
    /// Reads a change feed page with the given number of changes.
    Changes(u64),
    /// Measures the time from a PUT's response until a feed subscriber on another node gets the
    /// event.
    Feed(u64),
    /// Measures the time from a PUT's response until a stat on another node returns the file.
    SeenElsewhere(u64),
    /// Measures the time to restore a folder in which a tenth of the files have changed.
    Restore {
        /// Entries of the folder.
        entries: u64,
    },
    /// Overwrites a file of the given size, conditional on the ETag of the client's last write.
    PutIf(u64),
    /// Locks a file, writes the given number of bytes and unlocks it.
    LockedPut(u64),
    /// Writes new files of the given size under a quota that is never reached.
    PutInQuota(u64),
    /// Sets a tag on a file.
    SetTag,
    /// Finds a file by its exact tag value.
    FindTag,
    /// Moves a file to the recycle bin and restores it.
    Recycle,
    /// Runs jobs that copy to another datasource.
    CopyAcross(TransferSize),
    /// Runs jobs that move to another datasource and back.
    MoveAcross(TransferSize),
    /// Renames a file.
    RenameFile,
    /// Renames a folder.
    RenameFolder {
        /// Entries of the folder.
        entries: u64,
    },
    /// Deletes empty files permanently.
    Delete,
    /// Copies files of the given size.
    Copy(u64),
    /// Runs 70 % GET, 20 % PUT and 10 % stat on files of the given size.
    Mixed(u64),
    /// Measures the resident memory of an idle node.
    IdleMemory,
    /// Measures a node's peak memory over all rows of its cluster.
    LoadedMemory,
    /// Measures the time from killing a node until all others can write and read.
    TakeOver,
    /// Measures a node's peak memory while a large folder is listed once. This includes creating
    /// the folder if no earlier row did.
    MemoryWith {
        /// Entries of the folder.
        entries: u64,
    },
    /// Measures the time from restarting a killed node until it serves requests.
    Restart {
        /// The size of a folder to create first, or 0 to use only the data of earlier rows.
        entries: u64,
    },
}

/// The data that a cross-datasource job transfers: a folder of files or a single file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TransferSize {
    /// The number of files. A single file is transferred without a folder.
    pub files: u64,
    /// The size of each file, in bytes.
    pub size: u64,
}

/// The file size from which rates are reported in bytes instead of requests.
const LARGE_BYTES: u64 = 1 << 20;
/// The number of clients in the base workload of a multi-file transfer.
const WRITERS: usize = 16;

/// The work of a row that uses S3.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum S3Work {
    /// Writes files of this size. The base uses WebDAV.
    Put(u64),
    /// Reads files of this size. The base uses WebDAV.
    Get(u64),
    /// Lists 1,000 of this many keys. The base has 10,000.
    List(u64),
    /// Measures how much more memory an upload of 5 GiB takes than one of 500 MiB.
    UploadMemory {
        /// True for multipart uploads.
        in_parts: bool,
    },
}

impl fmt::Display for S3Work {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Put(size) => write!(f, "put-{}", size_word(*size)),
            Self::Get(size) => write!(f, "get-{}", size_word(*size)),
            Self::List(entries) => write!(f, "page-of-{entries}"),
            Self::UploadMemory { in_parts: false } => f.write_str("memory-whole"),
            Self::UploadMemory { in_parts: true } => f.write_str("memory-parts"),
        }
    }
}

impl Workload {
    /// Returns the unit of the workload's result.
    pub fn unit(self) -> Unit {
        match self {
            Self::Put(size) | Self::Get { size, .. } if size >= LARGE_BYTES => Unit::Bytes,
            Self::CopyAcross(TransferSize { size, .. })
            | Self::MoveAcross(TransferSize { size, .. })
                if size >= LARGE_BYTES =>
            {
                Unit::Bytes
            }
            Self::Range { .. } => Unit::Bytes,
            Self::S3(S3Work::List(_)) => Unit::Entries,
            Self::S3(S3Work::UploadMemory { .. }) => Unit::Memory,
            Self::CreateFiles(_)
            | Self::Batch(_)
            | Self::Changes(_)
            | Self::CopyAcross(_)
            | Self::MoveAcross(_) => Unit::Entries,
            Self::List { .. } | Self::ListAt { .. } | Self::ListNow { .. } => Unit::Entries,
            Self::IdleMemory | Self::LoadedMemory | Self::MemoryWith { .. } => Unit::Memory,
            Self::TakeOver | Self::Restart { .. } | Self::Restore { .. } => Unit::Seconds,
            _each_request => Unit::Requests,
        }
    }

    /// Returns the plainer workload to compare with, and its number of clients.
    pub fn base(self, clients: usize) -> Option<(Self, usize)> {
        match self {
            Self::PutIf(size) | Self::PutInQuota(size) => Some((Self::Put(size), clients)),
            Self::StatAt => Some((Self::Stat, clients)),
            Self::GetAt(size) => Some((Self::Get { size, cold: false }, clients)),
            Self::ListAt { entries, page, changed } => {
                Some((Self::ListNow { entries, page, changed }, clients))
            }
            Self::Feed(size) => Some((Self::SeenElsewhere(size), clients)),
            Self::CopyAcross(TransferSize { files: 1, size })
            | Self::MoveAcross(TransferSize { files: 1, size }) => Some((Self::Put(size), 1)),
            Self::CopyAcross(TransferSize { size, .. })
            | Self::MoveAcross(TransferSize { size, .. }) => Some((Self::Put(size), WRITERS)),
            _alone => None,
        }
    }

    /// Returns whether the limit program supports this workload. It has no feed, jobs or second
    /// datasource.
    pub fn has_limit(self) -> bool {
        !matches!(
            self,
            Self::Feed(_) | Self::SeenElsewhere(_) | Self::CopyAcross(_) | Self::MoveAcross(_)
        )
    }
}

impl fmt::Display for TransferSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.files {
            1 => write!(f, "{}", size_word(self.size)),
            many => write!(f, "{many}-files-of-{}", size_word(self.size)),
        }
    }
}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::S3(work) => write!(f, "s3/{work}"),
            Self::Put(size) => write!(f, "put/{}", size_word(*size)),
            Self::Get { size, cold: false } => write!(f, "get/{}", size_word(*size)),
            Self::Get { size, cold: true } => write!(f, "cold-get/{}", size_word(*size)),
            Self::Range { size, length } => {
                write!(f, "range/{}-of-{}", size_word(*length), size_word(*size))
            }
            Self::CreateFiles(1) => f.write_str("create/file"),
            Self::CreateFiles(many) => write!(f, "create/{many}-files"),
            Self::CreateFolder => f.write_str("create/folder"),
            Self::Stat => f.write_str("stat"),
            Self::List { entries, page } => write!(f, "list/{page}-of-{entries}"),
            Self::Batch(many) => write!(f, "batch/{many}-files"),
            Self::ListAt { entries, page, changed } => {
                write!(f, "list-at/{page}-of-{entries}-changed-{changed}")
            }
            Self::ListNow { entries, page, changed } => {
                write!(f, "list-now/{page}-of-{entries}-changed-{changed}")
            }
            Self::StatAt => f.write_str("stat-at"),
            Self::GetAt(size) => write!(f, "get-at/{}", size_word(*size)),
            Self::Versions => f.write_str("versions/20"),
            Self::Revert => f.write_str("revert"),
            Self::Changes(page) => write!(f, "changes/{page}"),
            Self::Feed(size) => write!(f, "feed/{}", size_word(*size)),
            Self::SeenElsewhere(size) => write!(f, "seen-elsewhere/{}", size_word(*size)),
            Self::PutIf(size) => write!(f, "put-if/{}", size_word(*size)),
            Self::LockedPut(size) => write!(f, "lock-put-unlock/{}", size_word(*size)),
            Self::PutInQuota(size) => write!(f, "put-in-quota/{}", size_word(*size)),
            Self::SetTag => f.write_str("tag/set"),
            Self::FindTag => f.write_str("tag/find"),
            Self::Recycle => f.write_str("recycle-restore"),
            Self::CopyAcross(what) => write!(f, "copy-across/{what}"),
            Self::MoveAcross(what) => write!(f, "move-across/{what}"),
            Self::Restore { entries } => write!(f, "restore/tenth-of-{entries}-files"),
            Self::RenameFile => f.write_str("rename/file"),
            Self::RenameFolder { entries } => write!(f, "rename/folder-of-{entries}"),
            Self::Delete => f.write_str("delete"),
            Self::Copy(size) => write!(f, "copy/{}", size_word(*size)),
            Self::Mixed(size) => write!(f, "mixed/{}", size_word(*size)),
            Self::IdleMemory => f.write_str("memory/idle"),
            Self::LoadedMemory => f.write_str("memory/loaded"),
            Self::TakeOver => f.write_str("recovery/take-over"),
            Self::MemoryWith { entries } => write!(f, "memory/of-{entries}-files"),
            Self::Restart { entries: 0 } => f.write_str("recovery/restart"),
            Self::Restart { entries } => write!(f, "recovery/restart-of-{entries}-files"),
        }
    }
}

/// Formats a size, such as `4k`, `64m` or `1g`.
fn size_word(bytes: u64) -> String {
    match bytes {
        _ if bytes >= 1 << 30 => format!("{}g", bytes >> 30),
        _ if bytes >= 1 << 20 => format!("{}m", bytes >> 20),
        _kibibytes => format!("{}k", bytes >> 10),
    }
}

#[cfg(test)]
mod tests {
    use super::{TransferSize, Workload};

    #[test]
    fn the_base_omits_the_measured_feature() {
        let base = |work: Workload, clients| {
            work.base(clients).map(|(base, clients)| format!("{base}/c{clients}"))
        };
        assert_eq!(base(Workload::PutInQuota(4 << 10), 64).as_deref(), Some("put/4k/c64"));
        assert_eq!(base(Workload::StatAt, 64).as_deref(), Some("stat/c64"));
        let at = Workload::ListAt { entries: 10_000, page: 1_000, changed: 5 };
        assert_eq!(base(at, 16).as_deref(), Some("list-now/1000-of-10000-changed-5/c16"));
        for (files, size, expected) in [(200, 4 << 10, "put/4k/c16"), (1, 64 << 20, "put/64m/c1")] {
            assert_eq!(
                base(Workload::MoveAcross(TransferSize { files, size }), 1).as_deref(),
                Some(expected)
            );
        }
        assert_eq!(base(Workload::Put(4 << 10), 64), None);
    }

    #[test]
    fn a_base_is_counted_in_the_same_unit_or_by_files() {
        let at = Workload::ListAt { entries: 10_000, page: 1_000, changed: 5 };
        for work in [
            Workload::PutIf(16 << 10),
            Workload::StatAt,
            Workload::GetAt(4 << 10),
            at,
            Workload::CopyAcross(TransferSize { files: 1, size: 64 << 20 }),
        ] {
            assert_eq!(work.base(1).map(|(base, _)| base.unit()), Some(work.unit()), "{work}");
        }
    }
}
