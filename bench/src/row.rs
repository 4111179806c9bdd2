//! A benchmark row: one kind of request, with one size and client count, on one kind of cluster.

mod catalog;
mod work;

use std::fmt;

use serde::{Deserialize, Serialize};

pub use catalog::{all, select};
pub use work::{S3Work, TransferSize, Workload};

/// Rows that share a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Family {
    /// Writes and reads of large files.
    Large,
    /// Writes of small files.
    Put,
    /// Reads of small files with a warm page cache.
    Get,
    /// Reads with a cold page cache, and range reads.
    Parts,
    /// Metadata operations on the tree.
    Tree,
    /// Reads of past states, and batches.
    History,
    /// A mix of reads, writes and stats.
    Mixed,
    /// Memory usage and recovery times.
    Node,
}

impl Family {
    /// All families, in display order.
    pub const ALL: [Self; 8] = [
        Self::Large,
        Self::Put,
        Self::Get,
        Self::Parts,
        Self::Tree,
        Self::History,
        Self::Mixed,
        Self::Node,
    ];

    /// Returns the heading of the family's table.
    pub fn title(self) -> &'static str {
        match self {
            Self::Large => "Large files",
            Self::Put => "Small files written",
            Self::Get => "Small files read, warm",
            Self::Parts => "Cold reads and ranges",
            Self::Tree => "The tree",
            Self::History => "History and batches",
            Self::Mixed => "Mixed: 70 % GET, 20 % PUT, 10 % stat of 16 KiB files",
            Self::Node => "Memory and recovery",
        }
    }
}

/// The unit of a row's result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Unit {
    /// Requests per second.
    Requests,
    /// Content bytes per second.
    Bytes,
    /// Entries per second.
    Entries,
    /// Bytes of memory.
    Memory,
    /// A duration in seconds.
    Seconds,
}

/// The performance target of a row.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Aim {
    /// At least this percentage of the limit program's rate.
    PercentOfLimit(f64),
    /// At most this multiple of the base workload's time.
    TimesOfBase(f64),
    /// At least this many units per second.
    RateAtLeast(f64),
    /// More than this many units per log sync of one node.
    PerLogSyncAbove(f64),
    /// A 99th percentile latency below this many milliseconds.
    P99Below(f64),
    /// A value below this many bytes or seconds.
    Below(f64),
    /// A 99th percentile latency of at most this multiple of the limit program's.
    P99TimesOfLimit(f64),
}

/// The cluster a row runs on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Setting {
    /// Nodes that were started.
    pub nodes: usize,
    /// True if one node is killed before the row runs.
    pub one_dead: bool,
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}n{}", self.nodes, if self.one_dead { "-1" } else { "" })
    }
}

/// The definition of one benchmark row.
#[derive(Clone, Debug)]
pub struct Row {
    /// The cluster to run on.
    pub setting: Setting,
    /// The table that shows the row.
    pub family: Family,
    /// The workload that the clients run.
    pub work: Workload,
    /// The number of concurrent clients.
    pub clients: usize,
    /// The performance target, if any.
    pub aim: Option<Aim>,
    /// True if the row runs only with `--long` or when selected by name.
    pub is_long: bool,
}

impl Row {
    /// Returns the unit of the row's result.
    pub fn unit(&self) -> Unit {
        self.work.unit()
    }

    /// Returns the base row, a plainer workload to compare with, if there is one.
    pub fn base(&self) -> Option<Self> {
        let (work, clients) = self.work.base(self.clients)?;
        Some(Self { work, clients, aim: None, ..self.clone() })
    }

    /// Returns the name that `--rows` matches against.
    pub fn id(&self) -> String {
        let Self { setting, clients, .. } = self;
        match self.work {
            Workload::IdleMemory => format!("{setting}/memory/idle"),
            Workload::LoadedMemory => format!("{setting}/memory/loaded"),
            Workload::TakeOver => format!("{setting}/recovery/take-over"),
            Workload::Restart { .. } | Workload::MemoryWith { .. } => {
                format!("{setting}/{}", self.work)
            }
            Workload::Restore { .. } => format!("{setting}/{}", self.work),
            _requests => format!("{setting}/{}/c{clients}", self.work),
        }
    }
}
