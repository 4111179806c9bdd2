//! The closed list of background workers.

use std::fmt;
use std::str::FromStr;

macro_rules! workers {
    ($($(#[$doc:meta])* $variant:ident = $name:literal, $unit:ident, $limit:expr;)*) => {
        /// A kind of background work.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum WorkerName {
            $($(#[$doc])* $variant,)*
        }

        impl WorkerName {
            /// All workers, in the order in which they are shown.
            pub const ALL: &[Self] = &[$(Self::$variant),*];

            /// Returns the name that operators use.
            #[must_use]
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $name,)* }
            }

            /// Returns the unit of the worker's rate and limit.
            #[must_use]
            pub const fn unit(self) -> WorkUnit {
                match self { $(Self::$variant => WorkUnit::$unit,)* }
            }

            /// Returns the limit per second and node unless an operator sets one. 0 means none.
            pub(super) const fn default_limit(self) -> u64 {
                match self { $(Self::$variant => $limit,)* }
            }
        }
    };
}

workers! {
    /// Assigns devices to placement groups.
    Placement = "placement", Items, 0;
    /// Moves and re-encodes data after the cluster has changed.
    Move = "move", Bytes, 100 << 20;
    /// Rebuilds missing shards.
    Repair = "repair", Bytes, 200 << 20;
    /// Reads and verifies all stored shards.
    Scrub = "scrub", Bytes, 0;
    /// Compares the replicas of each group.
    ReplicaCheck = "replica-check", Items, 0;
    /// Spreads the leaders of groups over the nodes.
    Leaders = "leaders", Items, 0;
    /// Adds and removes the replicas of groups.
    Membership = "membership", Items, 0;
    /// Retires leaving nodes and devices once they are empty.
    Removal = "removal", Items, 0;
    /// Recognises replaced disks.
    Replacement = "replacement", Items, 0;
    /// Queues repairs for the damage that reads have found.
    Damage = "damage", Items, 0;
    /// Removes expired versions, history, uploads and contents from the metadata.
    Pruning = "pruning", Items, 0;
    /// Copies each day of the audit log to its archive.
    AuditArchive = "audit-archive", Items, 0;
    /// Updates the accounts of connectors, and disables leavers.
    Connectors = "connectors", Items, 0;
    /// Deletes the shards that no content needs any more.
    Collection = "collection", Items, 0;
    /// Deletes orphaned shards.
    Sweep = "sweep", Items, 0;
    /// Frees the space of deleted shards in segment files.
    Compaction = "compaction", Bytes, 0;
    /// Runs the copies, moves and restores of users.
    Jobs = "jobs", Items, 0;
    /// Sends queued mail.
    Mail = "mail", Items, 0;
    /// Keeps the search index up to date.
    Search = "search", Items, 0;
    /// Makes the thumbnails that people ask for.
    Thumbnails = "thumbnails", Items, 0;
    /// Turns changes into notices.
    Activity = "activity", Items, 0;
    /// Finds shares that have stopped working.
    Shares = "shares", Items, 0;
    /// Scans stored contents for malware before anybody reads them.
    Scanning = "scanning", Items, 0;
    /// Posts changes to the receivers of webhooks.
    Webhooks = "webhooks", Items, 0;
    /// Starts the scheduled off-site backups.
    Backup = "backup", Items, 0;
}

/// The unit in which a worker measures its work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WorkUnit {
    /// Bytes of data.
    Bytes,
    /// Pieces of work, such as commands, jobs or mails.
    Items,
}

impl WorkUnit {
    /// Returns the name that the status shows.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Bytes => "bytes",
            Self::Items => "items",
        }
    }
}

/// The error for a name that no worker has.
#[derive(Debug, thiserror::Error)]
#[error("there is no such worker; the workers are {}", all_names())]
pub struct UnknownWorker;

fn all_names() -> String {
    // If LLVM 22 knows the number of names, it unrolls the overflow checks of `join`, and then
    // needs more than ten minutes to analyse them.
    let all = std::hint::black_box(WorkerName::ALL.iter());
    all.map(|name| name.as_str()).collect::<Vec<_>>().join(", ")
}

impl FromStr for WorkerName {
    type Err = UnknownWorker;

    fn from_str(text: &str) -> Result<Self, UnknownWorker> {
        Self::ALL.iter().copied().find(|name| name.as_str() == text).ok_or(UnknownWorker)
    }
}

impl fmt::Display for WorkerName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
